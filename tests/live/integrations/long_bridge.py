"""long_bridge.py - the throughput of examples/bridge over 50 ms, failures, and throttling."""

import signal
import time

from _bridge import CLOUD, Site, Stream, start_bridge
from _cloud import Cloud, expect_backlogs, start_copy
from _mesh import Mesh, check, in_own_network, run_tests, sized, wait_until
from _mqtt import cluster, connect
from _brokers import issue, need_mosquitto, start_mosquitto

COUNT = sized(2000, 20000)  # more than the 1,024 messages that may be in flight


def throughput_and_failures(mesh: Mesh) -> None:
    site = Site(mesh)
    for stream, broker, reader in ((site.up, site.nodes[2], site.backend),
                                   (site.down, site.cloud, site.device)):
        started = time.monotonic()
        stream.send(broker, COUNT)
        stream.expect(reader)
        print(f"  {stream.topic}: {COUNT / (time.monotonic() - started):.0f} messages/s")
    for number in (signal.SIGKILL, signal.SIGSTOP):
        active, site.bridge = site.bridge, site.start_copy(f"after-{number.name}")
        site.bridge.wait_log("standing by")
        site.up.send(site.nodes[2], COUNT)
        site.down.send(site.cloud, COUNT)
        active.signal(number)
        site.expect_all(f"{number.name} for the bridge")
        active.kill()
    site.fail_everything(COUNT)


def an_untrusted_broker_gets_nothing_and_its_messages_wait(mesh: Mesh) -> None:
    if not in_own_network(an_untrusted_broker_gets_nothing_and_its_messages_wait):
        return
    nodes, stream = cluster(mesh, 1), Stream("devices/1")
    issue(mesh, "ca")
    issue(mesh, "cloud", "ca")
    backend = connect(start_mosquitto(
        mesh, f"{CLOUD}listener 8883 localhost\ncertfile cloud.crt\nkeyfile cloud.key\n"))
    backend.subscribe("site7/#")
    remote = {"urls": ["mqtts://localhost:8883"], "version": "3.1.1"}
    bridge = start_bridge(mesh, nodes, remote=remote)
    bridge.wait_log("not forwarding: remote .*certificate")
    bridge.wait_log('set "ca_file" of remote')
    stream.send(nodes[0], 3000)
    bridge.kill()
    backend.ping()
    check(not backend.messages, "nothing was forwarded")
    start_bridge(mesh, nodes, "trusting", remote={**remote, "ca_file": "ca.crt"})
    stream.expect(backend)


def a_backlog_passes_brokers_that_throttle(mesh: Mesh) -> None:
    expect_backlogs(mesh, topics=200, count=sized(600, 20000), rates=[None, 95])


def a_broker_that_ends_a_long_upload_is_asked_for_more_time(mesh: Mesh) -> None:
    cloud, (node,) = Cloud(), cluster(mesh, 1)
    bridge = start_copy(mesh, node, "site", cloud)
    bridge.wait_log("forwarding;")
    cloud.cuts_next_publish = True
    connect(node).publish("site/picture", bytes(400000))
    wait_until(lambda: cloud.accepted, "the picture arrives")
    check(cloud.keepalives == [15, 115], f"the keepalive covers the upload: {cloud.keepalives}")
    cloud.is_frozen = True
    bridge.wait_log("Keepalive timeout", 100)  # sooner than the longer keepalive would


need_mosquitto()
run_tests([throughput_and_failures, an_untrusted_broker_gets_nothing_and_its_messages_wait,
           a_backlog_passes_brokers_that_throttle,
           a_broker_that_ends_a_long_upload_is_asked_for_more_time], needs=["namespaces"])
