"""Output for slow clients is shared among their connections, and limited by memory.queues."""

from concurrent.futures import ThreadPoolExecutor

import zmq.auth

import _mqtt
from _keys import Keys
from _mesh import check, run_tests, wait_until
from _subscribers import KINDS, MIB, Response, ZeroMq, connect, payload, peak_bytes, start
from _tls import ECDSA, NAME, Pair
from _web import in_both_modes, wait_metric

SIZE = 900000
WHY = "unsent output has used up memory.queues"


def wait_released(mesh, node):
    """The daemon keeps the latest shared frame of the client port, and that of the other ports."""
    wait_until(lambda: mesh.counters(node)["output_held_bytes"] < 2 * MIB, "all is released")


def slow_subscribers_share_large_messages(mesh):
    """Subscribers with a second subscription get their messages outside of batches."""
    node = start(mesh, "memory.queues=32MiB")
    readers = [kind(node, "picture", *["other"] * (i % 2)) for kind in KINDS for i in range(40)]
    sender, before = _mqtt.connect(node), peak_bytes(node)
    pictures = [payload(SIZE) for _ in range(6)]  # more than the kernel takes from ZeroMQ
    for picture in pictures:
        sender.publish("picture", picture)
    sender.publish("stored", pictures[0], retain=True)
    responses = [Response(node, "stored") for _ in range(40)]

    def read_all(reader):
        for picture in pictures[:1] if reader in responses else pictures:
            check(reader.read() == picture, f"{type(reader).__name__} receives each message")
    sample = readers[::40] + readers[1::40] + responses[:2]
    with ThreadPoolExecutor(len(sample)) as pool:  # at once, so that none counts as stalled
        list(pool.map(read_all, sample))
    grown = (peak_bytes(node) - before) // MIB
    check(grown < 64, f"the node grows by less than twice memory.queues, not {grown} MiB")
    check("connections-evicted" not in node.log(), "no connection is closed")
    for reader in readers + responses:
        reader.close()
    wait_released(mesh, node)


def unshared_output_closes_the_slowest(kind):
    def test(mesh):
        node = start(mesh, "memory.queues=16MiB")
        prompt, sender = kind(node, "prompt"), _mqtt.connect(node)
        readers = [kind(node, f"own/{i}", "common") for i in range(70)]
        before = peak_bytes(node)
        for _ in range(8 if kind is ZeroMq else 0):  # the kernel takes several from libzmq
            sender.publish("common", payload(SIZE))
        for i in range(len(readers)):
            sender.publish(f"own/{i}", payload(SIZE))
            if i % 4 == 0:
                sender.publish("prompt", picture := payload(SIZE))
                check(prompt.read() == picture, "a subscriber that reads stays connected")
        grown = (peak_bytes(node) - before) // MIB
        check(grown < 56, f"the node grows by little more than its budgets, not {grown} MiB")
        node.wait_log(f" connections-evicted .*address=127.0.0.1 .*{WHY}")
        for reader in readers:
            reader.close()
        wait_released(mesh, node)
        counter = "connections_cut" if kind is ZeroMq else \
            "mqtt_evicted" if kind.__name__ in ("Mqtt", "MqttTls") else "web_cut"
        check(mesh.counters(node)[counter] > 0, f"{counter} counts them")
    test.__name__ = f"unshared_output_closes_the_slowest_{kind.__name__}"
    return test


def unread_responses_close_their_connections(mesh):
    node = start(mesh, "memory.queues=16MiB")
    sender, responses = _mqtt.connect(node), []
    for _ in range(80):
        sender.publish("stored", payload(SIZE), retain=True)
        responses.append(Response(node, "stored"))
    node.wait_log(WHY)
    wait_metric(node, "weft_output_held_bytes", lambda held: 8 * MIB < held <= 16 * MIB,
                "the metric shows what the others hold")


def ciphertext_of_curve_counts(mesh):
    """Each connection has its own copy of the frame that libzmq is sending."""
    keys = Keys(mesh, "a")
    node = start(mesh, "memory.queues=16MiB", words=keys.words("a", clients="any"))
    curve = (*zmq.auth.load_certificate(keys.secret("ops")),
             zmq.auth.load_certificate(keys.public("a"))[0])
    readers = [ZeroMq(node, "picture", curve=curve) for _ in range(60)]
    sender, before = _mqtt.connect(node), peak_bytes(node)
    for _ in range(8):
        sender.publish("picture", payload(SIZE))
    node.wait_log(WHY)
    grown = (peak_bytes(node) - before) // MIB
    check(grown < 48, f"the node grows by little more than twice memory.queues, not {grown} MiB")
    for reader in readers:
        reader.close()
    wait_released(mesh, node)


def a_zeromq_client_is_slowed_down_before_it_is_closed(mesh):
    """Its pipe alone has space for 64 of these messages."""
    node = start(mesh, "memory.queues=16MiB")
    reader, sender = ZeroMq(node, "picture"), _mqtt.connect(node)
    pictures = [payload(SIZE) for _ in range(40)]
    for picture in pictures:
        sender.publish("picture", picture)
    check(all(reader.read() == picture for picture in pictures[:16]), "it receives the first ones")
    check(mesh.counters(node)["emit_dropped_queue"] > 0, "the others are dropped from its queue")
    check(WHY not in node.log(), "it stays connected")


def tls_ends_after_a_large_response(mesh):
    pair = Pair(mesh, "web", ECDSA)
    node = _mqtt.start(mesh, "a", *pair.words(), "--set", "web.api=true")
    mesh.wait_ready(node)
    _mqtt.connect(node).publish("stored", picture := payload(SIZE), retain=True)
    sock = pair.context.wrap_socket(connect(node.web), server_hostname=NAME,
                                    suppress_ragged_eofs=False)
    sock.sendall(f"GET /api/fetch?selector=stored HTTP/1.1\r\nHost: {NAME}\r\n"
                 "Connection: close\r\n\r\n".encode())
    wait_until(lambda: mesh.counters(node)["output_held_bytes"] > SIZE // 2, "the response waits")
    check(picture in sock.makefile("rb").read(), "all of it precedes close_notify")


run_tests([unread_responses_close_their_connections, tls_ends_after_a_large_response,
           a_zeromq_client_is_slowed_down_before_it_is_closed],
          loads=[*in_both_modes(slow_subscribers_share_large_messages),
                 *map(unshared_output_closes_the_slowest, KINDS),
                 ciphertext_of_curve_counts])  # last, because its keys stay in the environment
