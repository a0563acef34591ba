"""By default, third-party MQTT clients return after a disconnect and a drain."""

import shutil
import signal

import _mqtt
from _mesh import check, run_tests, wait_until

DRAINING = _mqtt.settings("drain.limit=25s")


def only_final_reasons_are_sent(mesh):
    a, _ = _mqtt.cluster(mesh, 2, *DRAINING, "--set", "stop.delay=1s")
    for verb, code in (("disconnect", None), ("close", 0x98)):
        device = _mqtt.connect(a, verb)
        mesh.ctl(a, "session", verb, "-f", f"$Name is '{verb}'", "--yes")
        check(device.wait_closed() == code, f"session {verb} sends {code}")
    old, new = _mqtt.connect(a, "twin"), _mqtt.connect(a, "twin")
    check(old.wait_closed() == _mqtt.TAKEN_OVER, "a takeover has its reason")
    a.signal(signal.SIGTERM)
    check(new.wait_closed() is None, "a drain sends no DISCONNECT")


def temporary_refusals_have_no_connack(mesh):
    [a] = _mqtt.cluster(mesh, 1, *DRAINING, *_mqtt.settings(
        "auth.chain=anonymous,handler:absent", "auth.on_missing=deny", 'permissions={"*": ["*"]}'))
    for version in (_mqtt.V3, _mqtt.V5):
        device = _mqtt.Client(a, version)
        device.send(_mqtt.connect_packet(version, "device", user="ada", password="secret"))
        check(device.receive() is None, f"version {version} is closed without a packet")


def mosquitto_sub_returns(mesh):
    a, b = _mqtt.cluster(mesh, 2, *DRAINING)
    devices = [mesh.run(f"sub{version}", [
        "mosquitto_sub", "-h", a.mqtt[0], "-p", str(a.mqtt[1]), "-V", version, "-t", "news",
        "-q", "1", "-c", "-i", version]) for version in ("311", "5")]

    def all_receive(text):
        writer = _mqtt.connect(b)
        writer.publish("news", text.encode(), retain=True)
        writer.disconnect()
        wait_until(lambda: all(text in each.out() or each.process.poll() is not None
                               for each in devices), f"all receive {text}")
        check(all(each.process.poll() is None for each in devices), f"all still run: {text}")

    all_receive("connected")
    mesh.ctl(b, "session", "disconnect", "-f", "has $Name", "--yes")
    all_receive("disconnected")
    a.signal(signal.SIGTERM)
    check(a.wait_exit() == 0, "the node drains")
    mesh.start("a", "--mqtt", *DRAINING, "--set", f"mqtt.port={a.mqtt[1]}", seeds=[b])
    all_receive("drained")


run_tests([only_final_reasons_are_sent, temporary_refusals_have_no_connack] +
          [mosquitto_sub_returns] * bool(shutil.which("mosquitto_sub")))
