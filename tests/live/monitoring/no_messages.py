"""no_messages.py - stages ten causes of "this device gets no messages". The commands on the
troubleshooting page, run on another node, must name each in the words that the page explains."""

import contextlib
import pathlib
import re
import shlex
import socket
import ssl

from _mesh import LIMIT_S, check, run_tests, wait_until
from _mqtt import V3, connect_packet
from _traced_plant import device, listed, open_plant
from _tls import ECDSA, Pair, openssl

PAGE = pathlib.Path(__file__).parents[3] / "docs/operations/troubleshooting.md"
SECTION = PAGE.read_text().split("## A client gets no messages")[1].split("\n## ")[0]
SUBSCRIBERS, OF_CLIENT, OF_TOPIC = re.findall(r"(?m)^weftctl (.*)", SECTION)
PAST = "20200101000000Z", "20200102000000Z"


def expect_cause(mesh, node, name, cause, second=OF_CLIENT, path=None):
    values = {"NAME": name, "TOPIC": path or f"plant/{name}"}

    def run(line):
        words = [values.get(word, word) for word in shlex.split(line, comments=True)]
        return mesh.ctl(node, *words, code=None)[0]

    check(f"`{cause}`" in SECTION, f"the page explains {cause}")
    wait_until(lambda: cause in run(SUBSCRIBERS) or cause in run(second), f"{name}: {cause}")


def the_causes_in_sessions_are_named(mesh):
    a, b = open_plant(mesh, **{"sessions.inbox_messages": 16, "mqtt.inflight_max": 4})
    writer = device(a, "writer")
    held = [device(b, "d0", "plant/d0"), device(b, "d1", "plant/dl")]
    expect_cause(mesh, a, "d0", "receives")
    check(not listed(mesh, a, "trace", "--past"), "a healthy cluster has no recent events")
    expect_cause(mesh, a, "d1", "no_match")

    held.append(device(b, "d2"))
    held[-1].try_subscribe([("office/d2", 1)])
    expect_cause(mesh, a, "d2", "subscribe_refused", path="office/d2")
    b.wait_log(r"subscribe-refused path=office/d2 .*read_topic.* principal=device name=d2 address=")

    held.append(device(b, "d3", "+/d3"))
    writer.publish("office/d3")  # 3.1.1 acknowledges it
    expect_cause(mesh, b, "d3", "not_permitted", path="office/d3")
    expect_cause(mesh, b, "d3", "publish_refused", OF_TOPIC, "office/d3")
    a.wait_log(r"publish-refused path=office/d3 .*update_topic.* name=writer ")

    held += [device(node, "d4", "plant/d4") for node in (b, a)]
    expect_cause(mesh, a, "d4", "replaced")
    b.wait_log(r"connection-closed reason=replaced .* name=d4 ")

    device(b, "d5", "plant/d5", persistent=True).disconnect()
    held.append(device(b, "d6", "plant/d6", acknowledges=False))
    writer.publish_many([("plant/d5", b"x")] * 20 + [("plant/d6", b"x")] * 6)
    expect_cause(mesh, a, "d5", "inbox_full")
    expect_cause(mesh, a, "d6", "unacknowledged")
    writer.subscribe("plant/d6", 1)
    held[0].subscribe("plant/d6", 1)
    [first] = listed(mesh, a, "topic", "subscribers", "plant/d6", "--limit", "1")
    check(first["name"] == "d6", "a fault comes before the healthy subscribers")
    [drop] = listed(mesh, a, "trace", "--past", "--topic", "plant/#")
    check((drop["name"], drop["count"]) == ("d5", 4), f"{drop}")

    device(b, "d7", "plant/d7").disconnect()
    expect_cause(mesh, a, "d7", "clean session")
    held.append(device(a, "d5"))  # discards the persistent session
    expect_cause(mesh, a, "d5", "clean session")

    held += [device(node, name, "$share/g/plant/d8") for node, name in ((a, "d9"), (b, "d8"))]
    expect_cause(mesh, a, "d8", "shared")
    members = listed(mesh, a, "topic", "subscribers", "plant/d8")
    check([(row["name"], row["group"]) for row in members] == [("d8", "g"), ("d9", "g")],
          f"{members}")


def issue(folder, name, certificate_dates=(), list_dates=()):
    """Creates an authority with one device. Returns its certificate and revocation list."""
    at = f"{folder}/{name}"
    pathlib.Path(f"{at}.db").touch()
    pathlib.Path(f"{at}.cnf").write_text(
        f"[ca]\ndefault_ca=d\n[d]\ndatabase={at}.db\ndefault_md=sha256\ndefault_days=9\n"
        f"default_crl_days=9\ncertificate={at}.ca\nprivate_key={at}.cakey\nrand_serial=yes\n"
        f"new_certs_dir={folder}\npolicy=p\n[p]\ncommonName=supplied\n")
    key = "-newkey", *ECDSA, "-nodes", "-keyout"
    openssl("req", "-x509", *key, f"{at}.cakey", "-subj", f"/CN={name} CA", "-out", f"{at}.ca")
    openssl("req", *key, f"{at}.key", "-subj", f"/CN={name}", "-out", f"{at}.csr")
    authority = "ca", "-batch", "-config", f"{at}.cnf"
    openssl(*authority, "-in", f"{at}.csr", "-out", f"{at}.pem", *certificate_dates)
    openssl(*authority, "-gencrl", "-out", f"{at}.crl", *list_dates)
    return "".join(pathlib.Path(f"{at}.{ending}").read_text() for ending in ("ca", "crl"))


def the_causes_in_handshakes_are_named(mesh):
    server, authorities = Pair(mesh, "server", ECDSA), pathlib.Path(mesh.folder, "devices.pem")
    authorities.write_text(
        issue(mesh.folder, "d1", ("-startdate", PAST[0], "-enddate", PAST[1])) +
        issue(mesh.folder, "d2", (), ("-crl_lastupdate", PAST[0], "-crl_nextupdate", PAST[1])))
    a, b = open_plant(mesh, **{"auth.chain": ["certificate", "anonymous"]}, mqtt={
        "tls_port": 0, "certificate": server.certificate, "certificate_key": server.key,
        "client_ca": str(authorities)})
    address = "127.0.0.1", int(b.wait_log(r" listening .* mqtts=\S+:(\d+)").group(1))

    def attempt(context):
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            sock = socket.create_connection(address, LIMIT_S)
            sock = context.wrap_socket(sock, server_hostname="localhost") if context else sock
            sock.sendall(connect_packet(V3, "any"))
            check(sock.recv(4) == b"", "there is no CONNACK")

    for name, cause in (("d1", "certificate_expired"), ("d2", "revocation_list_expired")):
        context = ssl.create_default_context(cafile=server.certificate)
        context.load_cert_chain(f"{mesh.folder}/{name}.pem", f"{mesh.folder}/{name}.key")
        attempt(context)
        expect_cause(mesh, a, name, cause)
        b.wait_log(f"handshake-failed reason={cause} .* principal={name} address=127.0.0.1")
    b.wait_log("warn config .*a revocation list has expired")
    attempt(None)
    b.wait_log("handshake-failed reason=not_tls")
    attempt(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))  # trusts no authority
    b.wait_log("handshake-failed reason=rejected_by_client .*unknown ca")
    check(mesh.counters(b)["tls_handshakes_failed"] == 4, "each failure is counted")
    counters = wait_until(lambda: (found := mesh.counters(b))["certificate_ends_s"] and found,
                          "the expiries are reported")
    check(1577923200 == counters["revocation_list_ends_s"] < counters["client_ca_ends_s"] <
          counters["certificate_ends_s"], f"{counters}")
    mesh.run("check", [*b.words, "--check-config"]).wait_log("warning: .*expired")


run_tests([the_causes_in_sessions_are_named, the_causes_in_handshakes_are_named])
