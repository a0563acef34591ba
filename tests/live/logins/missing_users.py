"""A user who disappears from the users file loses access at once, but its sessions only later."""

import signal

from _mesh import check, run_tests, wait_until
from _mqtt import Will, connect, expect_messages, resume
from _user_plant import (HASH, hash_of, is_admitted, login, pair, push, reload, sessions_of, start,
                         users_path, wait_replicated)

METER = f"meter {HASH} staff\n"


def open_devices(mesh, node):
    """Opens an online and an offline session of the user. Both have a will that is still due."""
    terms = login("meter", persistent=True, will=Will("plant/door", properties={"will_delay": 600}))
    online, offline = (connect(node, name, **terms) for name in ("online", "offline"))
    for device in (online, offline):
        device.subscribe("plant/tariff")
    offline.disconnect(0x04)
    wait_replicated(mesh, node)
    mesh.online = online  # a client that nothing refers to closes its socket
    return online


def stay(mesh, a, b):
    return a


def crash(mesh, a, b):
    wait_replicated(mesh, a)
    a.kill()
    wait_until(lambda: len(sessions_of(mesh, b, "meter")) == 2, "b adopts them")
    return b


def drain(mesh, a, b):
    a.signal(signal.SIGTERM)
    a.wait_exit()
    return b


def restart(mesh, a, b):
    for node in (b, a):
        node.signal(signal.SIGINT)
        node.wait_exit()
    mesh.wait_ready(node := start(mesh, "a", ""))
    return node


def survives(move):
    def test(mesh):
        a, b = pair(mesh, METER)
        online = open_devices(mesh, a)
        connect(b, "office").publish("plant/tariff", b"before")
        check(online.message().payload == b"before", "the online device receives it")
        clean = connect(a, "clean", **login("meter", will=Will("plant/door", retain=True)))
        reload(mesh, "", a, b)
        a.wait_log(r" warn users-missing principal=meter sessions=2 ")
        for device in (online, clean):
            device.expect_closed(0x87)
        check(not is_admitted(b, "meter"), "the user has no access")
        node = move(mesh, a, b)
        office = connect(node, "office")
        office.publish("plant/tariff", b"meanwhile")
        reload(mesh, METER, node)
        offline = resume(node, "offline", **login("meter"))
        check([offline.message().payload for _ in "12"] == [b"before", b"meanwhile"], "its queue")
        online = resume(node, "online", **login("meter"))
        while online.message().payload != b"meanwhile":  # its acknowledgement may have been lost
            pass
        office.subscribe("plant/door")
        expect_messages(office, office, [])
        check(mesh.counters(node)["wills_emitted"] == 0, "no will")
    test.__name__ = f"suspended_sessions_return_after_{move.__name__}"
    return test


def one_node_with_an_empty_file_passes_its_sessions_on(mesh):
    a = start(mesh, "a", METER)
    b = start(mesh, "b", f"meter {hash_of('secret')} staff\n", seeds=[a])  # with another salt
    mesh.wait_agreed(a, b)
    online = open_devices(mesh, a)
    reload(mesh, "", a)
    online.expect_closed(0x87)
    connect(b, "office").publish("plant/tariff", b"meanwhile")
    for name in ("online", "offline"):
        check(resume(b, name, **login("meter")).message().payload == b"meanwhile", name)


def a_push_that_has_lost_the_user_is_reverted(mesh):
    mesh.wait_ready(node := start(mesh, "a", ""))
    push(mesh, node, f"user {METER.strip()}")
    device = connect(node, "device", **login("meter", persistent=True))
    device.subscribe("plant/tariff")
    push(mesh, node)
    device.expect_closed(0x87)
    check(not is_admitted(node, "meter"), "the user has no access")
    connect(node, "office").publish("plant/tariff", b"meanwhile")
    version = mesh.ctl(node, "config", "pull")[0].partition("# version ")[2].split()[0]
    mesh.ctl(node, "config", "revert", version)
    check(resume(node, "device", **login("meter")).message().payload == b"meanwhile", "its queue")


def other_members_get_the_messages_of_its_groups(mesh):
    a, b = pair(mesh, METER)
    worker = connect(a, "worker", acknowledges=False, **login("meter", persistent=True))
    worker.subscribe("$share/g/plant/jobs")
    office = connect(b, "office")
    office.publish("plant/jobs", b"job")
    worker.message()
    office.subscribe("$share/g/plant/jobs")
    reload(mesh, "", a, b)
    worker.expect_closed(0x87)
    office.message()  # the one that the worker has not acknowledged
    office.publish_many([("plant/jobs", b"job")] * 6)
    expect_messages(office, office, [b"job"] * 6)


def a_file_that_ends_within_a_hash_is_refused(mesh):
    mesh.wait_ready(node := start(mesh, "a", METER))
    for cut in range(1, 23):
        users_path(mesh, "a").write_text(f"meter {HASH[:-cut]}")
        node.signal(signal.SIGHUP)
        wait_until(lambda: node.log().count(" reload-failed ") == cut, f"{cut} bytes are missing")
    check(is_admitted(node, "meter"), "the former file still applies")


def a_new_salt_causes_no_will_of_a_device_that_returns(mesh):
    mesh.wait_ready(node := start(mesh, "a", METER, "sessions.will_grace=1m"))
    kinds = {"clean": False, "durable": True}
    terms = login("meter", will=Will("plant/door"))
    devices = [connect(node, name, persistent=kinds[name], **terms) for name in kinds]
    reload(mesh, f"meter {hash_of('secret')} staff\n", node)
    for device in devices:
        device.expect_closed(0x87)
    devices = [connect(node, name, persistent=kinds[name], **terms) for name in kinds]
    check(mesh.counters(node)["wills_emitted"] == 0, "no will")


def a_banned_user_is_logged_as_such(mesh):
    mesh.wait_ready(node := start(mesh, "a", METER))
    push(mesh, node, "user meter")
    check(not is_admitted(node, "meter"), "the ban holds")
    node.wait_log(r" principal=meter .*the shared configuration denies the principal")


def ends_with(name, *steps, settings=()):
    def test(mesh):
        a, b = pair(mesh, METER, *settings)
        open_devices(mesh, a)
        node = a
        for step in steps:
            node = step(mesh, a, b) or node
        wait_until(lambda: not sessions_of(mesh, node, "meter"), "the sessions end")
        check(mesh.counters(node)["wills_emitted"] == 0, "without their wills")
    test.__name__ = f"sessions_end_with_{name}"
    return test


def empty_files(mesh, a, b):
    reload(mesh, "", a, b)
    a.wait_log(" users-missing ")


def another_step_does_not_get_the_session(mesh):
    a, b = pair(mesh, METER, chain="users,anonymous,allow")
    open_devices(mesh, a)
    empty_files(mesh, a, b)
    for node, name in ((a, "online"), (b, "offline")):
        stranger = connect(node, name, user="meter", password="unknown", persistent=True)
        check(not stranger.connack.is_present, f"{name} is not resumed")


run_tests([
    *map(survives, (stay, crash, drain, restart)),
    one_node_with_an_empty_file_passes_its_sessions_on,
    a_push_that_has_lost_the_user_is_reverted,
    other_members_get_the_messages_of_its_groups,
    another_step_does_not_get_the_session,
    a_file_that_ends_within_a_hash_is_refused,
    a_new_salt_causes_no_will_of_a_device_that_returns,
    a_banned_user_is_logged_as_such,
    ends_with("the_grace_period", empty_files, settings=["auth.users_grace=1s"]),
    ends_with("the_grace_period_on_a_node_that_never_had_the_user", empty_files, restart,
              settings=["auth.users_grace=4s"]),
    ends_with("another_password", empty_files,
              lambda mesh, a, b: reload(mesh, f"meter {hash_of('other')} staff\n", a, b)),
    ends_with("a_ban", empty_files, lambda mesh, a, b: push(mesh, b, "user meter")),
    ends_with("the_grace_period_after_a_deletion_in_the_shared_configuration",
              lambda mesh, a, b: push(mesh, a, f"user {METER.strip()}"),
              lambda mesh, a, b: reload(mesh, "", a, b), lambda mesh, a, b: push(mesh, a, ""),
              settings=["auth.users_grace=1s"]),
])
