"""passwords.py - a login storm wastes no password checks, and causes no wills."""

import signal

from _fleet import stop_node_of_fleet
from _mesh import check, run_tests, wait_until
from _mqtt import (BAD_LOGIN, CONNACK, DISCONNECT, V5, Client, WebSocketStream, cluster, connect,
                   connect_packet, packet, publish_packet, settings)
from _users import hash_of, write_users
from _websocket import WebSocket


def begin_login(node, user, more=b"", sock=None):
    client = Client(node, sock=sock)
    client.send(connect_packet(V5, "", user=user, password="secret") + more)
    return client


def logins_of_closed_connections_are_dropped(mesh):
    slow = hash_of("secret", 65536, 6)
    [a] = cluster(mesh, 1, *write_users(mesh, {f"d{number}": slow for number in range(151)}))
    reader = connect(a)
    reader.subscribe("readings")
    clients = [begin_login(a, f"d{number}") for number in range(50)]
    clients += [begin_login(a, f"d{number}", packet(DISCONNECT)) for number in range(50, 100)]
    clients += [begin_login(a, f"d{number}", sock=WebSocketStream(WebSocket(a, "/", "mqtt")))
                for number in range(100, 150)]
    clients += [begin_login(a, "d150", publish_packet(V5, "readings", b"21") + packet(DISCONNECT))]
    for client in clients:
        client.close()
    check(reader.message().payload == b"21", "a client may publish and close before CONNACK")
    wait_until(lambda: mesh.counters(a)["logins_pending"] == 0, "all logins end")
    check(mesh.counters(a)["authentications_abandoned"] > 100, "logins of each kind are abandoned")


def a_password_is_cached_until_its_hash_changes(mesh):
    def login(user, password):
        return Client(a).login("", user=user, password=password).code

    hashes = {name: hash_of("secret") for name in ("kept", "changed", "removed")}
    [a] = cluster(mesh, 1, *write_users(mesh, hashes))
    check([login(name, "secret") for name in [*hashes] * 3] == [0] * 9, "all log in")
    check(login("kept", "wrong") == BAD_LOGIN, "the cache accepts no other password")
    write_users(mesh, {"kept": hashes["kept"], "changed": hash_of("new")})
    a.signal(signal.SIGHUP)
    a.wait_log(" reloaded")
    connect(a, user="kept", password="secret").publish("has/its/role")
    check(mesh.counters(a)["passwords_hashed"] == 4, "each password is hashed once")
    check(login("changed", "secret") == login("removed", "secret") == BAD_LOGIN, "old ones end")
    check(login("changed", "new") == 0, "the new one works")


def several_threads_serve_a_fleet_with_one_password(mesh):
    users = write_users(mesh, {"fleet": hash_of("secret", 65536)})
    [a] = cluster(mesh, 1, *users, *settings("auth.threads=3"))
    for client in [begin_login(a, "fleet") for _ in range(200)]:
        check(client.expect(CONNACK).code == 0, "each device gets in")
    check(mesh.counters(a)["passwords_hashed"] <= 6, "queued logins use the first result")


def waiting_for_a_check_causes_no_will(mesh):
    stop_node_of_fleet(mesh, 40, "sessions.will_grace=3s")


run_tests([logins_of_closed_connections_are_dropped, a_password_is_cached_until_its_hash_changes,
           several_threads_serve_a_fleet_with_one_password], [waiting_for_a_check_causes_no_will])
