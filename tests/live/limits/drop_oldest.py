"""With drop_oldest, a subscriber whose window covers its whole inbox still gets the newest
messages, whichever limit the inbox reaches."""

import _mqtt
from _emit import Session
from _mesh import check, run_tests
from _topics import turn_until

LARGE = 30000
LIMITS = {  # the setting, and the number and size of the messages
    "messages": ("sessions.inbox_messages=1000", 2500, 1),
    "bytes": ("sessions.inbox_bytes=4MiB", 400, LARGE),
    "quota": ('quotas={"*": {"inbox_bytes": "1MiB"}}', 150, LARGE),
    "node": ("memory.inboxes=1MiB", 150, LARGE),
}


def check_numbers(numbers, count):
    check(numbers == sorted(set(numbers)), "they arrive once and in order")
    check(numbers[-10:] == list(range(count - 10, count)), f"the newest arrive: {numbers[-10:]}")


def publish(node, count, size):
    sender = _mqtt.connect(node)
    sender.publish_many([("t", b"%d " % i + b"x" * size) for i in range(count)])
    return sender


def over_mqtt(node, count, size, version, qos=1, **options):
    device = _mqtt.connect(node, "device", version, persistent=True, user="u", **options)
    device.subscribe("t", qos)
    sender = _mqtt.connect(node)
    for i in range(count) if qos == 2 else ():
        sender.publish("t", b"%d " % i + b"x" * size, qos)
    if qos == 1:
        publish(node, count, size)
    numbers = []
    while count - 1 not in numbers[-1:]:
        numbers.append(int(device.message().payload.split()[0]))
    check_numbers(numbers, count)
    device.ping()


def natively(node, count, size):
    session = Session(node, acknowledges=False)
    session.listen("t", 1)
    publish(node, count, size)
    session.acknowledges = True
    turn_until(lambda: session.delivered and session.delivered[-1].text.startswith(f"{count - 1} "),
               "the newest message arrives", session)
    check_numbers([int(each.text.split()[0]) for each in session.delivered], count)


def case(name, limit, subscriber, *arguments, **options):
    def test(mesh):
        setting, count, size = LIMITS[limit]
        [node] = _mqtt.cluster(mesh, 1, *_mqtt.settings("sessions.inbox_overflow=drop_oldest",
                                                        setting))
        subscriber(node, count, size, *arguments, **options)
        check(mesh.counters(node)["emit_evicted"] > 0, "the inbox was full")
    test.__name__ = f"{name}_at_the_limit_of_{limit}"
    return test


def a_replica_follows(mesh):
    a, b = _mqtt.cluster(mesh, 2, *_mqtt.settings("sessions.inbox_overflow=drop_oldest",
                                                  "sessions.inbox_messages=10"))
    device = _mqtt.connect(a, "device", _mqtt.V3, persistent=True)
    device.subscribe("t")
    sender = _mqtt.connect(b)
    for i in range(2000):
        sender.publish("t", b"%d" % i)
    a.kill()
    got = _mqtt.remaining_messages(_mqtt.resume(b, "device", _mqtt.V3), sender)
    check([int(each.payload) for each in got][-4:] == [1996, 1997, 1998, 1999], f"{got[-4:]}")


run_tests([*(case("mqtt_3", limit, over_mqtt, _mqtt.V3) for limit in LIMITS),
           case("mqtt_5", "messages", over_mqtt, _mqtt.V5, receive_max=65535),
           case("qos_2", "messages", over_mqtt, _mqtt.V5, 2),
           *(case("native", limit, natively) for limit in ("messages", "bytes")),
           a_replica_follows])
