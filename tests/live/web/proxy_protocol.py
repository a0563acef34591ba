"""proxy_protocol.py - the PROXY protocol, versions 1 and 2: TCP load balancers pass on the
address of each client."""

import contextlib
import ipaddress
import struct
import types

from _balancers import (HAPROXY, HAPROXY_DEFAULTS, NGINX, NGINX_STREAM, PROXY, free_port,
                        free_ports, need, run_haproxy, run_nginx_stream)
from _http import OPEN, Connection, encode
from _mesh import check, run_tests, wait_until
from _tls import ECDSA, Pair
from _web import ask, in_both_modes, need_port, start, wait_metric
from _websocket import HELLO, WebSocket, frame, wait_message, wire

SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
LOCAL = SIGNATURE + b"\x20\0\0\0"  # the proxy's own connection, such as a health check
BEHIND = ["--set", f"web.proxies={PROXY}", "--set", 'permissions={"*": ["*"]}']
ENABLED = [*BEHIND, "--set", "web.proxy_protocol=true"]


def v1(source):
    family, target = ("TCP6", "2001:db8::1") if ":" in source else ("TCP4", "192.0.2.1")
    return f"PROXY {family} {source} {target} 4711 443\r\n".encode()


def v2(source, extensions=b""):
    packed = ipaddress.ip_address(source).packed
    rest = packed + bytes(len(packed)) + struct.pack(">HH", 4711, 443) + extensions
    return SIGNATURE + struct.pack(">BBH", 0x21, 0x11 if len(packed) == 4 else 0x21,
                                   len(rest)) + rest


def begin(mesh, *words):
    node = start(mesh, "a", *OPEN, *words)
    wait_until(lambda: ask(node, "/readyz")[0] == 200, "it is ready")
    return node


def login(connection, **headers):
    """Opens a WebSocket. Returns whether it got a session."""
    sock = WebSocket(None, sock=connection.sock, Host="127.0.0.1", **headers)
    check(sock.status == 101, f"a WebSocket: {sock.status}")
    sock.send(frame(wire.HELLO, HELLO, correlation=1))
    return wait_message(lambda: sock.receive()[1], wire.WELCOME, wire.REFUSED)[0] == wire.WELCOME


def addresses(mesh, node, transport):
    """Returns the client addresses of the sessions, without ports."""
    rows = mesh.json(node, "session", "ls", "--filter", f"$Transport is '{transport}'", "--keys",
                     "$ClientIP")["sessions"]
    found = (row["properties"]["$ClientIP"] for row in rows)
    return {text.rsplit(":", 1)[0].strip("[]") if "]" in text or text.count(":") == 1 else text
            for text in found}


def the_source_becomes_the_client_address(mesh):
    a = begin(mesh, *ENABLED)
    headers = {"203.0.113.1": v1("203.0.113.1"), "2001:db8::2": v1("2001:db8::2"),
               "203.0.113.3": v2("203.0.113.3"), "2001:db8:4::4": v2("2001:db8:4::4"),
               "203.0.113.5": v2("203.0.113.5", b"\x04\x01\x00" + bytes(256))}  # with padding
    kept = []
    for header in headers.values():
        # A TCP balancer passes the client's own headers on, so they prove nothing.
        kept += [Connection(a, PROXY), Connection(a, PROXY)]
        response = kept[-2].exchange(header + encode("GET", "/api/rules",
                                                     "X-Forwarded-For: 198.51.100.9"))
        check(response.status == 200, f"{header} in one packet with the request: {response}")
        for byte in header:
            kept[-1].send(bytes([byte]))
        check(login(kept[-1], **{"X-Forwarded-For": "198.51.100.9"}), f"{header} byte by byte")
    for transport in ("http", "websocket"):
        found = addresses(mesh, a, transport)
        check(found == set(headers), f"{transport}: {found}")


def each_client_has_its_own_limits(mesh):
    a = begin(mesh, *ENABLED, "--set", "sessions.per_address=2")
    connections = [Connection(a, PROXY, header) for header in (
        v1("203.0.113.9"), v2("203.0.113.9"), v2("203.0.113.9"), v2("203.0.113.10"))]
    check([login(one) for one in connections] == [True, True, False, True], "two of one address")


def a_proxy_must_send_a_valid_header(mesh):
    a = begin(mesh, *ENABLED)
    good = v2("203.0.113.9")
    wrong = (b"", b"PROXY TCP4 203.0.113.9\r\n", b"PROXY TCP4 203.0.113.999 192.0.2.1 1 2\r\n",
             b"PROXY TCP4 2001:db8::2 2001:db8::1 1 2\r\n", b"PROXY " + b"x" * 200,
             b"PROXY TCP4 203.0.113.9 192.0.2.1 65536 2\r\n", b"\x16\x03\x01\x02\x00" * 4,
             SIGNATURE + b"\x31" + good[13:], SIGNATURE + b"\x22" + good[13:],
             SIGNATURE + b"\x21\x11\x00\x04" + bytes(4))
    for header in wrong:
        with contextlib.suppress(ConnectionResetError):
            check(Connection(a, PROXY, header + encode("GET", "/healthz")).is_closed(),
                  f"no response after {header}")
    wait_metric(a, "weft_web_refused_total", lambda count: count == len(wrong), "each is counted")
    for header in (LOCAL, b"PROXY UNKNOWN\r\n"):
        check(Connection(a, PROXY, header).is_usable(), f"a health check with {header}")


def nobody_else_may_send_one(mesh):
    a, off = begin(mesh, *ENABLED), begin(mesh, *BEHIND)
    for header in (v1("203.0.113.9"), v2("203.0.113.9")):
        for name, connection in (("another address", Connection(a, "127.0.0.2")),
                                 ("off by default", Connection(off, PROXY)),
                                 ("a second header", Connection(a, PROXY, header))):
            response = connection.exchange(header + encode("GET", "/healthz"))
            check(response.status == 400, f"{name}, {header}: {response}")
    check(login(Connection(a, "127.0.0.2")), "other addresses are served without one")
    node = mesh.spawn("b", "--web", "--set", "web.proxy_protocol=true", "--check-config")
    check(node.wait_exit() == 2 and "web.proxies" in node.log(), f"it needs them: {node.log()}")


def proxied_connections_are_never_local(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a, secure = begin(mesh, *ENABLED), begin(mesh, *ENABLED, *pair.words())
    check(ask(a, "/metrics")[0] == ask(secure, "/api/rules")[0] == 200, "a local client")
    for header in (v1("127.0.0.1"), v2("::1"), v2("203.0.113.9"), LOCAL, b"PROXY UNKNOWN\r\n"):
        check(Connection(a, PROXY, header).request("GET", "/metrics").status == 403, f"{header}")
        for target, plain, encrypted in (("/healthz", 200, 200), ("/readyz", 200, 200),
                                         ("/weft.js", 403, 200), ("/api/rules", 403, 200),
                                         ("/metrics", 403, 403)):
            found = [Connection(secure, PROXY, header, tls).request("GET", target).status
                     for tls in (None, pair)]
            check(found == [plain, encrypted], f"{header} {target} with a certificate: {found}")
        sock = WebSocket(None, sock=Connection(secure, PROXY, header).sock, Host="127.0.0.1")
        check(sock.status == 403, f"{header}: WebSockets need TLS, too")


def haproxy_and_nginx_pass_tls_through(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = begin(mesh, *ENABLED, *pair.words())
    ports = free_ports(2)
    haproxy = run_haproxy(mesh, ports[1], HAPROXY_DEFAULTS + "".join(f"""
listen {option}
    bind 127.0.0.1:{port}
    option httpchk GET /readyz
    option log-health-checks
    server a 127.0.0.1:{a.web} source {PROXY} {option} check inter 1s
""" for port, option in zip(ports, ("send-proxy", "send-proxy-v2"))))
    for option in ("send-proxy", "send-proxy-v2"):
        haproxy.wait_log(f"Health check for server {option}/a succeeded")
    ports.append(free_port())
    run_nginx_stream(mesh, ports[2], f"""server {{ listen 127.0.0.1:{ports[2]}; proxy_protocol on;
        proxy_bind {PROXY}; proxy_pass 127.0.0.1:{a.web}; }}""")
    sources, kept = [f"127.0.0.{number}" for number in (11, 12, 13)], []
    for port, source in zip(ports, sources):
        kept.append(Connection(types.SimpleNamespace(web=port), source, tls=pair))
        check(kept[-1].request("GET", "/api/rules").status == 200 and login(kept[-1]), source)
    for transport in ("http", "websocket"):
        found = addresses(mesh, a, transport)
        check(found == set(sources), f"{transport}: {found}")


if __name__ == "__main__":
    need_port()
    for program in (HAPROXY, NGINX, NGINX_STREAM):
        need(program)
    run_tests([*in_both_modes(the_source_becomes_the_client_address),
               each_client_has_its_own_limits,
               a_proxy_must_send_a_valid_header,
               nobody_else_may_send_one,
               proxied_connections_are_never_local,
               haproxy_and_nginx_pass_tls_through])
