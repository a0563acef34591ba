"""_agent_mqtt.py - runs the matrix's MQTT clients, on Paho. _agents.py lists the commands and
events. Like any careful MQTT program, a client subscribes again unless its session is present."""

import itertools
import os
import sys
import threading
import urllib.parse

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

RETRY_S, PATIENCE_S = 0.3, 120
MAY_HAVE_RUN = ("DISCONNECTED", "HANDLER_ERROR", "HANDLER_LOST", "TIMEOUT", "CANCELLED",
                "SESSION_CLOSED", "OUTCOME_UNKNOWN")


def publish_properties(**values: object) -> Properties:
    properties = Properties(PacketTypes.PUBLISH)
    for name, value in values.items():
        setattr(properties, name, value)
    return properties


class Session:
    def __init__(self, label):
        self.label, self.filters, self.sessions = label, [], 0
        self.is_subscribed, self.serials = False, itertools.count()
        self.held: list[paho.MQTTMessage] = []
        self.calls: dict[bytes, str] = {}  # Correlation Data -> the event for its outcome
        self.responded: set[bytes] = set()  # on this connection
        self.sent: dict[int, str] = {}  # packet identifier -> the topic of a call at QoS 1
        self.acknowledged: set[int] = set()

    def report(self, *words):
        os.write(1, " ".join(map(str, [self.label, *words])).encode() + b"\n")

    def on_connect(self, client, _, flags, code, *__):
        if code == 0:
            self.sessions += not flags["session present"]
            self.is_subscribed = bool(flags["session present"])
            self.report("open", "-", self.sessions)
            for identifier in set(self.sent) - self.acknowledged:
                self.report("resent", self.sent[identifier])
            if self.filters and not flags["session present"]:
                client.subscribe(self.filters)

    def on_subscribe(self, client, _, __, codes, *___):
        if any(getattr(code, "value", code) >= 0x80 for code in codes):
            threading.Timer(RETRY_S, client.subscribe, [self.filters]).start()
        else:
            self.is_subscribed = True
            self.report("done")

    def on_disconnect(self, *_: object) -> None:
        self.is_subscribed = False
        self.responded.clear()
        for correlation in list(self.calls):
            self.end_call(correlation, "DISCONNECTED")

    def on_message(self, _: paho.Client, __: None, got: paho.MQTTMessage) -> None:
        number = got.payload[:20].decode().strip()
        if got.topic.startswith("responses/"):
            self.on_response(got)
        elif not hasattr(getattr(got, "properties", None), "ResponseTopic"):
            self.report("value", got.topic, number, len(got.payload))
        elif got.topic.endswith("/hold"):
            self.held.append(got)
            self.report("holding")
        else:
            self.report("asked", got.topic, number)
            self.answer(got)

    def on_response(self, got: paho.MQTTMessage) -> None:
        correlation = got.properties.CorrelationData
        if correlation in self.responded:
            self.report("failed", "a second response on", got.topic)
        self.responded.add(correlation)
        code = dict(getattr(got.properties, "UserProperty", ())).get("weft-error", "OK")
        self.end_call(correlation, code, len(got.payload))

    def answer(self, request: paho.MQTTMessage) -> None:
        """Uses each QoS in turn, so Paho resends some answers on the next connection."""
        self.client.publish(
            request.properties.ResponseTopic, request.payload, next(self.serials) % 3,
            properties=publish_properties(CorrelationData=request.properties.CorrelationData))

    def begin_call(self, event: str, path: str, topic: str, qos: int) -> None:
        correlation = str(next(self.serials)).encode()
        self.calls[correlation] = event  # first, because Paho's thread may be in on_disconnect
        if self.is_subscribed:
            sent = self.client.publish(topic, b"?", qos, properties=publish_properties(
                ResponseTopic=f"responses/{path}", CorrelationData=correlation,
                MessageExpiryInterval=PATIENCE_S))
            if qos > 0:
                self.sent[sent.mid] = topic
        else:
            self.end_call(correlation, "DISCONNECTED")

    def end_call(self, correlation: bytes, code: str, size: int = 0) -> None:
        if event := self.calls.pop(correlation, None):
            self.report(event, code, size if code == "OK" else int(code in MAY_HAVE_RUN))

    def open(self, server, principal, name, expiry, _):
        url, is_clean = urllib.parse.urlsplit(server), expiry == "0"
        is_v5, more = url.scheme != "mqtt3", {}
        if is_v5:
            more = {"clean_start": is_clean, "properties": Properties(PacketTypes.CONNECT)}
            more["properties"].SessionExpiryInterval = int(expiry)
        self.client = client = paho.Client(
            name, None if is_v5 else is_clean, protocol=paho.MQTTv5 if is_v5 else paho.MQTTv311,
            transport="websockets" if url.scheme == "ws" else "tcp")
        client.on_connect, client.on_subscribe = self.on_connect, self.on_subscribe
        client.on_message, client.on_disconnect = self.on_message, self.on_disconnect
        client.on_publish = lambda _, __, identifier: self.acknowledged.add(identifier)
        client.username_pw_set(principal, principal)
        client.reconnect_delay_set(RETRY_S, RETRY_S)
        client.connect_async(url.hostname, url.port, **more)
        client.loop_start()
        self.report("done")

    def close(self):
        self.client.disconnect()
        self.report("done")

    def emitted(self, path):
        self.filters.append((path, 1))
        self.client.subscribe(path, 1)

    subscribe = direct = emitted

    def responses(self, path: str) -> None:
        self.subscribe(f"responses/{path}")

    def call(self, path: str) -> None:
        self.begin_call("called", path, path, 0)

    def ask(self, path: str, number: str, qos: str) -> None:
        self.begin_call(f"outcome {number}", path, f"{path}/{number}", int(qos))

    def release(self) -> None:
        while self.held:
            self.answer(self.held.pop())


sessions = {}
for line in sys.stdin:
    label, command, *words = line.split()
    getattr(sessions.setdefault(label, Session(label)), command)(*words)
os._exit(0)
