"""The headers of requests and responses pass between HTTP, MQTT 5 and handlers, across nodes."""

import json
import queue
import subprocess

import paho.mqtt.client as paho

from _responders import answer, begin_request, cluster, device, session_of
import _http
from _mesh import LIMIT_S, Mesh, check, run_tests

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


def curl_and_paho_exchange_headers(mesh: Mesh) -> None:
    a, b = cluster(mesh)
    subscribed: queue.Queue[int] = queue.Queue()

    def on_request(client: paho.Client, _: None, request: paho.MQTTMessage) -> None:
        properties = request.properties  # returns what it has received
        properties.UserProperty = [("firmware", "2.4"), ("weft-own", "x"), (":own", "x")]
        client.publish(properties.ResponseTopic, "900", properties=properties)

    pump = paho.Client(client_id="pump", protocol=paho.MQTTv5)
    pump.on_message, pump.on_subscribe = on_request, lambda *_: subscribed.put(1)
    pump.connect(*b.mqtt)
    pump.subscribe("rpc/#")
    pump.loop_start()
    subscribed.get(timeout=LIMIT_S)
    sent = [["traceparent", TRACE], ["tag", "é"], ["tag", ""]]
    for target in ({"session": session_of(a, "pump")}, {"filter": "$Name is 'pump'"}):
        body = json.dumps({"path": "rpc/status", "headers": [*sent, ["note", "a\nb"]], **target})
        reply = json.loads(subprocess.run(
            ["curl", "-sS", "--noproxy", "*", f"http://127.0.0.1:{a.web}/api/request", "-d", body,
             "-H", "tracestate: a=b"], capture_output=True, text=True, check=True).stdout)
        [part] = reply.get("answers", [reply])
        check((part["value"], part["headers"]) == (900, [*sent, ["firmware", "2.4"]]), reply)
    pump.disconnect()
    pump.loop_stop()


def rejections_have_headers_and_small_devices_are_reached(mesh: Mesh) -> None:
    a, b = cluster(mesh)
    meter = device(b, "meter", packet_max=200)
    for target in ({"session": session_of(a, "meter")}, {"filter": "$Name is 'meter'"}):
        result = begin_request(a, "rpc/x", headers={"large": "x" * 200}, **target)
        got = meter.message()
        check("user" not in got.properties and got.payload == b"go", got)
        answer(meter, got, user=[("weft-error", "BUSY"), ("retry", "5")])
        [part] = result.result().get("answers", [result.result()])
        check((part["error"]["code"], part["headers"]) == ("REJECTED", [["retry", "5"]]), part)
    for fields, words in (({"headers": {"weft-error": "x"}}, "reserved"),
                          ({"headers": {"a": "x" * 32768}}, "32 KiB"),
                          ({"affinity": "x" * 257}, "affinity is limited to 256 bytes")):
        error = _http.Api(a).fails(400, "INVALID_ARGUMENT", "request", path="rpc/x", **fields)
        check(words in error["message"], error)


run_tests([curl_and_paho_exchange_headers, rejections_have_headers_and_small_devices_are_reached])
