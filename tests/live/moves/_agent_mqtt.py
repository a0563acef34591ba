"""_agent_mqtt.py - runs the matrix's MQTT clients, on Paho. _agents.py lists the commands and
events. Like any careful MQTT program, a client subscribes again unless its session is present."""

import os
import sys
import threading
import urllib.parse

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

RETRY_S = 0.3


class Session:
    def __init__(self, label):
        self.label, self.filters, self.sessions = label, [], 0

    def report(self, *words):
        os.write(1, " ".join(map(str, [self.label, *words])).encode() + b"\n")

    def on_connect(self, client, _, flags, code, *__):
        if code == 0:
            self.sessions += not flags["session present"]
            self.report("open", "-", self.sessions)
            if self.filters and not flags["session present"]:
                client.subscribe(self.filters)

    def on_subscribe(self, client, _, __, codes, *___):
        if any(getattr(code, "value", code) >= 0x80 for code in codes):
            threading.Timer(RETRY_S, client.subscribe, [self.filters]).start()
        else:
            self.report("done")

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
        client.on_message = lambda _, __, got: self.report(
            "value", got.topic, got.payload[:20].decode().strip(), len(got.payload))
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

    subscribe = emitted


sessions = {}
for line in sys.stdin:
    label, command, *words = line.split()
    getattr(sessions.setdefault(label, Session(label)), command)(*words)
os._exit(0)
