"""The settings quotas and topics.quotas, as an operator uses them."""

import _mqtt
import _tenants
from _mesh import check, run_tests
from _tenants import QUOTA_EXCEEDED, bob, eve, go_offline, reload, retain, start


def of_team(**limits):
    return {"quotas": {"member": {"per": "claim.team", **limits}}}


def sessions(mesh):
    a, = start(mesh, 1, of_team(sessions=5))
    check(_tenants.fill_sessions(a) == 5, "the users of a team share its quota")
    a.wait_log(r"limit-reached .*principal=eve5 .*quota of sessions")
    check(eve(a, "a-random0", "eve0", persistent=True).connack.is_present, "a session resumes")
    eve(a, "a-random1", "eve1", session_expiry=60).disconnect()  # a clean start replaces one
    bob(a)
    reload(mesh, a, {"quotas": {"member": {"sessions": 1}}})
    check(_tenants.fill_sessions(a, 10) == 10, "now each principal has a quota")


def the_first_entry_of_a_list_applies(mesh):
    quotas = [{"role": role, "per": "claim.team", "sessions": sessions}
              for role, sessions in (("service", 4), ("member", 2))]
    roles = {"jwt": {"keys": f"{mesh.folder}/secret", "audience": "live", "claims": ["team"],
                     "default_roles": "member,service"}}
    a, = start(mesh, 1, {**roles, "quotas": quotas[::-1]})
    check(_tenants.fill_sessions(a) == 2, "the quota of member applies")
    reload(mesh, a, {**roles, "quotas": quotas})
    clients = [bob(a) for _ in range(4)]
    check(len(clients) == 4, "after a reload, that of service does")


def subscriptions_survive_a_move_and_a_reload(mesh):
    a, b = start(mesh, 2, of_team(subscriptions=2))
    filters = [(f"t/acme/{i}", 1) for i in range(3)]
    for node in (a, b):
        client = eve(node, node.node_name, persistent=True)
        for _ in range(2):
            check(client.try_subscribe(filters) == [1, 1, QUOTA_EXCEEDED], "two on each node")
        client.disconnect()
    moved = eve(b, "a", persistent=True)
    reload(mesh, b, of_team(subscriptions=1))
    eve(a).publish("t/acme/1", b"kept")
    check(moved.message().payload == b"kept", "it keeps its subscriptions beyond the quota")
    reload(mesh, b, {})
    moved.subscribe("t/acme/2")


def inbox_bytes(mesh):
    a, = start(mesh, 1, of_team(inbox_bytes="1MiB"))
    go_offline(eve(a, "truck", persistent=True), "t/acme/#")
    reader, writer = eve(a), eve(a)
    reader.subscribe("t/acme/#")
    for _ in range(15):
        writer.publish("t/acme/map", b"x" * 100000)
        reader.message()
        reader.ping()
    a.wait_log(r"inbox-full .*principal=eve limit=quotas")
    got = _mqtt.remaining_messages(eve(a, "truck", persistent=True), writer)
    check(len(got) in (9, 10), f"the offline session has what fits: {len(got)}")


def stored_bytes_per_prefix(mesh):
    a, = start(mesh, 1, {})
    client, value = eve(a), b"x" * 40000
    check(not retain(client, "t/acme/1", value), "there is no quota yet")
    reload(mesh, a, {"topics.quotas": ["t/+=64KiB"]})
    check(retain(client, "t/acme/2", value), "what was stored before counts")
    a.wait_log(r"prefix-full .*prefix=t/acme bytes=40150 bytes_max=65536")
    check(not retain(bob(a), "t/beta/1", value), "each team has its own quota")
    check(not retain(client, "t/acme/1", value), "a value can be replaced")
    retain(client, "t/acme/1", b"")
    check(not retain(client, "t/acme/2", value), "a removal frees space")
    reload(mesh, a, {"topics.quotas": ["t/+=64KiB", "t/acme=0", "t=150KiB"]})
    check(not retain(client, "t/acme/3", value), "the more specific rule applies")
    check(retain(client, "t/acme/4", value), "so does the rule of a shorter prefix")


def invalid_settings(mesh):
    for i, (settings, text) in enumerate([
            (of_team(session=1), "session is unknown"), (of_team(sessions=-1), "sessions must be"),
            (of_team(per="team"), "per must be"), (of_team(inbox_bytes="much"), "inbox_bytes must"),
            ({"topics.quotas": ["a=1", "t/**=1MiB"]}, "entry 2"),
            ({"topics.quotas": "t"}, "entry 1"),
            ({"sessions.inbox_overflow": "oldest"}, "drop_newest or drop_oldest")]):
        node = mesh.spawn(f"n{i}", "-c", _tenants.configure(mesh, settings))
        check(node.wait_exit() != 0 and text in node.log(), f"{settings}: {node.log()}")


run_tests([sessions, subscriptions_survive_a_move_and_a_reload, inbox_bytes,
           the_first_entry_of_a_list_applies, stored_bytes_per_prefix, invalid_settings])
