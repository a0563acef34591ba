"""Requests and calls across nodes with mosquitto_rr, Paho, weftctl and the Python client."""

import asyncio
import json
import pathlib
import queue

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from _responders import cluster, session_of
from _mesh import LIMIT_S, SOURCE, check, run_tests
from _python import weft

STATUS = {"rpm": 900}  # what the device of the guide answers


def mosquitto_rr_calls_a_handler(mesh):
    a, b = cluster(mesh)
    mesh.ctl_stream(b, "reply", "services/time", "noon")
    for topic, expected in (("services/time", "noon"), ("services/x", "weft-error:NO_HANDLER")):
        tool = mesh.run("rr", ["mosquitto_rr", "-h", a.mqtt[0], "-p", str(a.mqtt[1]), "-t", topic,
                               "-e", "replies/1", "-m", "?", "-F", "%p%P"])
        check(tool.wait_exit() == 0 and tool.out().startswith(expected), tool.out())


def paho_answers_and_calls(mesh):
    a, b = cluster(mesh)
    received = queue.Queue()

    async def ask():
        async with weft.Client(a.clients) as client:
            [part] = (await client.request_matching("has $Name", "rpc/status", "ab")).parts
            check((part.name, part.value) == ("pump", STATUS), part)
            check(await client.request("rpc/status", 4, to=part.session) == STATUS, "by ID")

    pump = paho.Client(client_id="pump", protocol=paho.MQTTv5)
    pump.on_message = lambda _, __, message: received.put(message.payload)
    pump.connect(*b.mqtt)
    guide = pathlib.Path(SOURCE, "docs/guides/devices.md").read_text()
    exec(guide.split("```python")[1].split("```")[0],
         {"client": pump, "Properties": Properties, "PacketTypes": PacketTypes})
    pump.subscribe("replies")
    pump.loop_start()
    mesh.ctl_stream(a, "reply", "services/time", "noon")
    properties = Properties(PacketTypes.PUBLISH)
    properties.ResponseTopic = "replies"
    pump.publish("services/time", properties=properties)
    check(received.get(timeout=LIMIT_S) == b"noon", "the call is answered")
    asyncio.run(ask())
    out = mesh.ctl(a, "req", "--to", session_of(a, "pump"), "rpc/status", "x")[0]
    check(json.loads(out) == STATUS, out)
    words = "req", "-f", "has $Name", "rpc/status", "y"
    part = json.loads(mesh.ctl(a, "-o", "jsonl", *words)[0].splitlines()[0])
    check((part["name"], part["value"]) == ("pump", STATUS), part)
    check("pump" in mesh.ctl(a, *words)[0], "the table has the name")
    pump.disconnect()
    pump.loop_stop()


run_tests([mosquitto_rr_calls_a_handler, paho_answers_and_calls])
