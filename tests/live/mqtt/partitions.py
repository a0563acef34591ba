"""MQTT clients that change sides in a partition, or that subscribe during one."""

import _partitions
from _mesh import Mesh, check, run_tests, wait_until
from _mqtt import PUBREC, PUBREL, Client, ack_packet, connect
from _mqtt_nodes import mqtt_cluster, return_to


def receive(client: Client, held: set[int], until: bytes) -> bool:
    """Receives as MQTT specifies it, but leaves the message `until` unfinished. Returns whether
    that one has reached the program."""
    while True:
        got = client.message()
        if got.kind == PUBREL:
            held.discard(got.id)
            client.acknowledge(got)
            continue
        is_new = got.id not in held
        held.add(got.id)
        client.send(ack_packet(PUBREC, got.id))
        if got.payload == until:
            return is_new


def no_message_is_discarded_and_a_loss_is_reported(mesh: Mesh) -> None:
    a, b = nodes = mqtt_cluster(mesh, 2)
    device = connect(a, "device", persistent=True, acknowledges=False)
    device.subscribe("data", 2)
    nodes.wait_replicated()
    _partitions.cut([a], [b])
    wait_until(lambda: mesh.counters(b)["sessions_adopted"] > 0, "b adopts the session")
    late = connect(a, "late", persistent=True)
    late.subscribe("news")
    writers = [connect(a), connect(b)]
    writers[0].publish("data", b"first", 2)  # its connection is broken, so it is never read
    held: set[int] = set()
    device = return_to(b, "device", acknowledges=False)
    writers[1].publish("data", b"second", 2)
    check(receive(device, held, b"second"), "the message of b arrives")
    device = return_to(a, "device", acknowledges=False)
    check(receive(device, held, b"first"), "the redelivery of a is not taken for a repeat")

    writers[1].publish("news", b"lost")
    _partitions.heal()
    mesh.wait_agreed(a, b)
    wait_until(lambda: mesh.counters(a)["mqtt_messages_missed"] > 0, "the loss is counted")
    writers[1].publish("news", b"next")
    got = late.message()
    check(got.payload == b"next" and got.properties.get("user") == [("weft-missed", "1")],
          f"the next message reports it: {got}")
    a.wait_log(" mqtt-missed .* name=late")


_partitions.enter_own_network()
run_tests([no_message_is_discarded_and_a_loss_is_reported])
