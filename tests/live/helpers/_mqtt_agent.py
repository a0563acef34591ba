"""_mqtt_agent.py HOST PORT - runs Paho clients for _mqtt_soak.py, which describes the commands on
standard input and the reports on standard output. mqttjs/agent.mjs does the same with MQTT.js."""

import json
import os
import select
import sys
import time
from typing import Any

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

RECONNECT_S = 0.3


def report(*words: Any) -> None:
    sys.stdout.write(json.dumps(words) + "\n")


class Agent:
    def __init__(self, name: str, options: dict[str, Any]) -> None:
        self.name, self.options, self.is_v5 = name, options, options["version"] == 5
        self.client = paho.Client(name, None if self.is_v5 else not options["persistent"],
                                  protocol=options["version"])
        self.client.max_inflight_messages_set(0)
        self.client.on_connect, self.client.on_disconnect = self.on_connect, self.on_disconnect
        self.client.on_subscribe = lambda *_: report("subscribed", name)
        self.client.on_publish = lambda _, __, id: report("acked", name, self.payloads.pop(id))
        self.client.on_message = lambda _, __, got: report("message", name, got.payload.decode())
        self.payloads: dict[int, str] = {}
        self.is_connected = self.is_wanted = self.reconnects = False
        self.next_dial = 0.0

    def on_connect(self, _: Any, __: Any, flags: dict[str, int], code: Any, *___: Any) -> None:
        if code == 0:
            self.is_connected = True
            report("connected", self.name, bool(flags["session present"]))

    def on_disconnect(self, *_: Any) -> None:
        if self.is_connected:
            self.is_wanted &= self.reconnects
            report("closed", self.name)
        self.is_connected, self.next_dial = False, time.monotonic() + RECONNECT_S

    def open(self, will: str, reconnects: bool) -> None:
        if will:
            self.client.will_set(f"will/{self.name}", will, 2)
        more = {}
        if self.is_v5:
            properties = Properties(PacketTypes.CONNECT)
            properties.SessionExpiryInterval = 3600 if self.options["persistent"] else 0
            more = {"clean_start": not self.options["persistent"], "properties": properties}
        self.client.connect_async(sys.argv[1], int(sys.argv[2]), self.options["keepalive"], **more)
        self.is_wanted, self.reconnects = True, reconnects

    def dial(self) -> None:
        # After two attempts in a row, Paho 1.6.1 resends PUBLISH where PUBREL is due. That is a new
        # message to any broker, so the state is restored before each attempt.
        for message in self.client._out_messages.values():
            if message.state == paho.mqtt_ms_resend_pubrel:
                message.state = paho.mqtt_ms_wait_for_pubcomp
        self.next_dial = time.monotonic() + RECONNECT_S
        try:
            self.client.reconnect()
        except OSError:
            pass

    def subscribe(self, text: str) -> None:
        self.client.subscribe(text, 2)

    def publish(self, topic: str, payload: str, qos: int) -> None:
        if self.is_connected:  # before CONNACK, Paho would send it ahead of its retransmissions
            report("published", self.name, payload)
            self.payloads[self.client.publish(topic, payload, qos).mid] = payload

    def disconnect(self) -> None:
        self.client.disconnect()
        self.drop()

    def drop(self) -> None:
        self.is_wanted = False
        self.client._sock_close()
        self.on_disconnect()


def main() -> None:
    agents: dict[str, Agent] = {}
    pending, next_tick = b"", 0.0
    while True:
        by_socket = {sock: agent for agent in agents.values() if (sock := agent.client.socket())}
        for ready in select.select([0, *by_socket], [], [], 0.1)[0]:
            if ready != 0:
                by_socket[ready].client.loop_read()
                continue
            if not (data := os.read(0, 1 << 16)):
                return
            *lines, pending = (pending + data).split(b"\n")
            for verb, name, *words in map(json.loads, lines):
                if verb == "create":
                    agents[name] = Agent(name, *words)
                else:
                    getattr(agents[name], verb)(*words)
        is_tick = (now := time.monotonic()) >= next_tick
        next_tick = now + 0.1 if is_tick else next_tick
        for agent in agents.values():
            if agent.client.want_write():
                agent.client.loop_write()
            if is_tick and agent.client.socket():
                agent.client.loop_misc()
            elif is_tick and agent.is_wanted and now >= agent.next_dial:
                agent.dial()
        sys.stdout.flush()


main()
