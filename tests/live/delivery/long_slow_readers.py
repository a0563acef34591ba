"""Slow MQTT subscribers outlast the node's fixed timeouts of 60 and 90 s; silent ones do not."""

import time

from _mesh import check, run_tests
from _mqtt import PINGREQ, Will, cluster, connect, expect_messages, packet


def only_the_keepalive_ends_a_slow_reader(mesh):
    [a] = cluster(mesh, 1)
    watcher, writer = connect(a, keepalive=0), connect(a, keepalive=0)
    watcher.subscribe("gone")
    readers = {name: connect(a, keepalive=keepalive, will=Will("gone", name)) for name, keepalive
               in ((b"patient", 600), (b"unlimited", 0), (b"pinging", 20), (b"silent", 20))}
    for reader in readers.values():
        reader.subscribe("t", 0)
    payloads = [b"%2000d" % number for number in range(3000)]
    writer.publish_many([("t", payload) for payload in payloads])
    silent = readers.pop(b"silent")
    for _ in range(130):
        time.sleep(1)
        readers[b"pinging"].send(packet(PINGREQ))
        for reader in readers.values():
            reader.buffer += reader.sock.recv(200)
    expect_messages(watcher, writer, [b"silent"])
    for reader in readers.values():
        while len(reader.messages) < len(payloads):
            check(reader.step() is not None, "the connection stays open")
        check([got.payload for got in reader.messages] == payloads, "nothing is lost")
    silent.close()


run_tests([only_the_keepalive_ends_a_slow_reader])
