"""tracker.py - the tracker on kim's bicycle: a device that speaks only MQTT, with Paho.

It reports its status and mileage, and rings for each sale. If it disappears, the cluster publishes
its will, and keeps the sales for it until it is back. Try: examples/shop/kill.py tracker"""

import itertools
import time

import paho.mqtt.client as mqtt  # type: ignore
from common import NODES, make_token, mqtt_port

OWN, STARTED = "tea/couriers/kim", time.monotonic()


def ride(node: str) -> None:
    """Reports through a node until the connection is lost."""
    client = mqtt.Client(client_id="bicycle-7", clean_session=False)
    client.username_pw_set("kim", make_token("kim", "tracker", "tea"))
    client.will_set(f"{OWN}/status", "offline", qos=1, retain=True)
    client.on_message = lambda _, __, sale: print("ring!", sale.topic, flush=True)
    client.connect("127.0.0.1", mqtt_port(node), keepalive=10)
    client.subscribe("tea/sales/+", qos=1)
    client.publish(f"{OWN}/status", "online", qos=1, retain=True)
    due = 0.0
    while client.loop(timeout=0.2) == mqtt.MQTT_ERR_SUCCESS:
        if (seconds := time.monotonic() - STARTED) >= due:
            client.publish(f"{OWN}/km", f"{seconds / 200:.2f}")  # pages receive a number
            due = seconds + 2


for name in itertools.cycle(NODES):  # its session continues at any node
    try:
        ride(name)
    except OSError as error:
        print(f"node {name}: {error}", flush=True)
    time.sleep(0.5)
