"""MQTT 5 devices call handlers on the topics of mqtt.calls."""

import signal

from _responders import cluster, device, secured
import _hooks
import _mqtt
from _mesh import Mesh, check, run_tests

REPLIES = "devices/meter/replies"


def call(client, topic, qos=1, **properties):
    client.publish(topic, b"tea", qos, response_topic=REPLIES, **properties)
    return client.message()


def error_of(response):
    check(response.payload == b"", response)
    return dict(response.properties["user"])["weft-error"]


def the_response_reaches_only_the_caller(mesh):
    a, b = cluster(mesh)
    mesh.ctl_stream(b, "reply", "services/shop", "accepted")
    meter, spy = device(a, "meter", "devices/meter/#"), device(a, "spy", "#")
    for qos, data in enumerate(({}, {"correlation": b""}, {"correlation": bytes(30000)})):
        got = call(meter, "services/shop/order", qos, **data)
        check((got.topic, got.payload, got.properties) == (REPLIES, b"accepted", data), got)
    for is_resent in (False, True):
        meter.send(_mqtt.publish_packet(_mqtt.V5, "services/shop", b"", 2, 99, dup=is_resent,
                                        response_topic=REPLIES, correlation=b"once"))
        meter.expect(_mqtt.PUBREC, 99)
    check(meter.release(99).code == 0, "the exchange ends")
    check(call(meter, "services/shop").properties == {"correlation": b"once"}, "it ran")
    check(meter.message().properties == {}, "its repetition did not")
    meter.publish("services/shop", b"no response topic")
    meter.publish("other", b"not listed", response_topic=REPLIES)
    _mqtt.expect_messages(spy, meter, [b"no response topic", b"not listed"])


def errors_are_responses(mesh):
    a, b = cluster(mesh)
    mesh.ctl_stream(b, "reply", "services/large", "x" * 200)
    frozen = mesh.ctl_stream(a, "reply", "services/slow", "late")
    frozen.signal(signal.SIGSTOP)
    meter = device(a, "meter", REPLIES, packet_max=100)
    check(error_of(call(meter, "services/none")) == "NO_HANDLER", "no handler")
    check(error_of(call(meter, "services/large")) == "OUTCOME_UNKNOWN", "too large a response")
    check(error_of(call(meter, "services/slow", message_expiry=2)) == "TIMEOUT", "the deadline")
    options = {"response_topic": REPLIES, "message_expiry": 3600}
    meter.publish_many([("services/slow", b"")] * 1024, **options)
    check(meter.try_publish("services/slow", correlation=b"over", **options) == 0x97, "the limit")
    got = meter.message()
    check(error_of(got) == "OVERLOADED" and got.properties["correlation"] == b"over", got)
    a.wait_log("mqtt-rejected .*1,024 open calls")
    frozen.signal(signal.SIGCONT)
    check(all(meter.message().payload == b"late" for _ in range(1024)), "all others are answered")
    check(call(meter, "services/slow").payload == b"late", "there is space again")


def a_resent_call_needs_no_subscription_but_the_permission(mesh: Mesh) -> None:
    """MQTT.js subscribes again only after its resent messages are acknowledged."""
    a, keys = secured(mesh)
    meter = _mqtt.connect(a, "meter", user="meter", password=keys["meter"])
    for qos in (1, 2):
        got = call(meter, "services/open", qos, dup=True)
        check((got.topic, error_of(got)) == (REPLIES, "NO_HANDLER"), got)
    check(meter.try_publish("services/open", response_topic="secret", dup=True) == 0x87,
          "not readable")
    check(meter.try_publish("services/open", response_topic=REPLIES) == 0x87, "not resent")


def a_webhook_sees_the_principal_of_permitted_calls(mesh):
    a, keys = secured(mesh)
    shop = _hooks.open_shop(mesh)
    shop.answers["/who"] = lambda _, post: (200, "text/plain", post["principal"])
    _hooks.serve(mesh, shop, a, {"request services": "/who"}, principal="admin",
                 password_file=_hooks.write(mesh, "password", keys["admin"]))
    meter = _mqtt.connect(a, "meter", user="meter", password=keys["meter"])
    check(meter.try_publish("services/open", response_topic=REPLIES) == 0x87, "not subscribed")
    meter.subscribe("#")
    check(meter.try_publish("services/open", response_topic="secret") == 0x87, "not readable")
    check(error_of(call(meter, "services/secret")) == "DENIED", "not permitted")
    check(call(meter, "services/open").payload == b"meter", "the principal")
    meter.unsubscribe("#")
    check(meter.try_publish("services/open", response_topic=REPLIES) == 0x87, "unsubscribed")
    check(len(shop.posts) == 1, shop.posts)
    a.wait_log("mqtt-rejected .*response topic")
    meter.subscribe(REPLIES)
    shop.answers["/who"] = 404, "text/plain", "one\ntwo\x85é\uffff€\U0001fffe😀"
    got = call(meter, "services/open")
    check(dict(got.properties["user"])["weft-message"] == "one two é € 😀", got)


_hooks.need_hooks()
run_tests([the_response_reaches_only_the_caller, errors_are_responses,
           a_resent_call_needs_no_subscription_but_the_permission,
           a_webhook_sees_the_principal_of_permitted_calls])
