"""The web port with a certificate: it speaks https and wss, takes renewed certificates while it
runs, and thousands of handshakes, begun or never ended, keep nobody waiting."""

import concurrent.futures
import http.client
import os
import signal
import socket
import ssl
import subprocess
import time
import warnings

from _http import OPEN, Api
from _mesh import BIN, check, in_own_network, resident_bytes, run_tests, wait_until
from _tls import ECDSA, NAME, RSA, Pair, openssl
from _topics import SET, SUBSCRIBE
from _web import ask, in_both_modes, metrics, need_port, start
from _websocket import MIB, WebSocket, frame, messages, open_session, wait_message, wire

ELSEWHERE = "192.0.2.1"  # an address for documents, in a network of the test's own


def begin(mesh, pair, *words):
    """A node with that certificate, whose web port says that it is ready."""
    node = start(mesh, "a", *pair.words(), *words)
    wait_until(lambda: ask(node, "/readyz")[0] == 200, "it is ready")
    return node


def one_port_speaks_https_and_to_this_machine_http(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = begin(mesh, pair)
    a.wait_log(rf" info certificate ends=\S+ days=(89|90) names={NAME},localhost\n")
    for page in ("/readyz", "/metrics", "/weft.js"):
        check(pair.ask(a, page)[0] == ask(a, page)[0] == 200, f"{page} both ways")
    ends = metrics(a)["weft_web_certificate_expiry_timestamp_seconds"]
    check(89 < (ends - time.time()) / 86400 <= 90, f"monitoring sees when it ends: {ends}")
    with pair.connect(a) as sock:
        check(sock.version() == "TLSv1.3", f"the newest version: {sock.version()}")
    for offered in (["h2"], ["h2", "http/1.1"]):
        pair.context.set_alpn_protocols(offered)
        with pair.connect(a) as sock:
            check(sock.selected_alpn_protocol() != "h2", "without HTTP/2")
    sock = pair.session(a)
    sock.send(frame(wire.PING, {}, correlation=5))
    wait_message(lambda: sock.receive()[1], wire.PONG)


def clients_refuse_another_name_and_the_node_old_versions(mesh):
    pair = Pair(mesh, "live", RSA)
    a = start(mesh, "a", *pair.words())
    try:
        pair.connect(a, "other.example.org")
        check(False, "the certificate is for another name")
    except ssl.SSLCertVerificationError as why:
        check("mismatch" in str(why), str(why))
    for version, is_good in ((ssl.TLSVersion.TLSv1_1, False), (ssl.TLSVersion.TLSv1_2, True)):
        context = ssl.create_default_context(cafile=pair.certificate)
        context.set_ciphers("ALL:@SECLEVEL=0")
        context.minimum_version = ssl.TLSVersion.TLSv1
        context.maximum_version = version
        try:
            pair.connect(a, context=context).close()
            was_good = True
        except (ssl.SSLError, ConnectionResetError):
            was_good = False
        check(was_good == is_good, f"{version}: {was_good}")


def files_that_do_not_fit_are_named(mesh):
    pair, other = Pair(mesh, "live", RSA), Pair(mesh, "other", RSA)

    def refusal(*words):
        done = subprocess.run([os.path.join(BIN, "weftd"), *pair.words(), *words, "--check-config"],
                              capture_output=True, text=True, check=False)
        check(done.returncode == 2, f"{words}: {done}")
        return done.stderr

    check("is not the key of the first certificate" in
          refusal("--set", f"web.certificate_key={other.key}"), "of two pairs")
    os.chmod(pair.certificate, 0o600)
    check("contains no readable private key" in
          refusal("--set", f"web.certificate_key={pair.certificate}"),
          "the wrong file")
    check("contains no readable certificate" in refusal("--set", f"web.certificate={pair.key}"),
          "as well")
    check("must be set together" in refusal("--set", "web.certificate="), "one alone")
    locked = os.path.join(mesh.folder, "locked")
    openssl("pkey", "-in", pair.key, "-aes256", "-passout", "pass:secret", "-out", locked)
    check("password-protected" in refusal("--set", f"web.certificate_key={locked}"), "locked")
    os.chmod(pair.key, 0o644)
    check("is accessible by others (mode 0644); chmod 600 it" in refusal(), "readable by all")
    os.chmod(pair.key, 0o640)
    check("curve.group_reads_key" in refusal(), "by its group")
    done = subprocess.run([os.path.join(BIN, "weftd"), *pair.words(), "--check-config", "--set",
                           "curve.group_reads_key=true"], capture_output=True, check=False)
    check(done.returncode == 0, f"which may be allowed: {done}")


def a_renewed_certificate_needs_no_restart(mesh):
    """Clients come all the time: each gets the old pair or the new one, and none fails."""
    live, first, second = (Pair(mesh, name, kind) for name, kind in
                           (("live", RSA), ("first", RSA), ("second", ECDSA)))
    first.copy_to(live)
    a = begin(mesh, live)
    for new in (first, second):
        with open(new.certificate) as file, open(live.certificate + ".both", "a") as both:
            both.write(file.read())
    either = ssl.create_default_context(cafile=live.certificate + ".both")
    old = first.session(a)
    is_over = False

    def come():
        count = 0
        while not is_over:
            first.connect(a, context=either).close()
            count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        clients = [pool.submit(come) for _ in range(2)]
        try:
            with open(second.certificate) as file:
                text = file.read()
            for broken in (text[:len(text) // 2], text):  # half written; without its key
                with open(live.certificate, "w") as file:
                    file.write(broken)
                lines = a.log().count(" warn certificate-refused ")
                a.signal(signal.SIGHUP)
                wait_until(lambda lines=lines: a.log().count(" warn certificate-refused ") > lines,
                           "the log says why")
                check(first.is_shown_by(a), "the old pair stays")
            wait_until(lambda: mesh.counters(a)["reloads_failed"] >= 2, "both are counted")
            wait_until(lambda: mesh.counters(a)["config_errors"] == 1, "a restart would fail")
            second.copy_to(live)
            a.signal(signal.SIGHUP)
            wait_until(lambda: second.is_shown_by(a), "new connections get the new one")
            wait_until(lambda: mesh.counters(a)["config_errors"] == 0, "the condition clears")
        finally:
            is_over = True
    counts = [client.result() for client in clients]
    check(min(counts) > 10, f"others came meanwhile: {counts}")
    old.send(frame(wire.PING, {}, correlation=5))
    wait_message(lambda: old.receive()[1], wire.PONG)
    check(a.log().count(" info certificate ") == 2, "each is logged once")


def one_that_ends_soon_is_in_the_log(mesh):
    pair = Pair(mesh, "live", ECDSA)
    asked = os.path.join(mesh.folder, "asked")
    openssl("req", "-new", "-key", pair.key, "-subj", f"/CN={NAME}", "-out", asked)
    openssl("x509", "-req", "-in", asked, "-signkey", pair.key, "-days", "0", "-out",
            pair.certificate)
    a = start(mesh, "a", *pair.words())
    a.wait_log(r" warn certificate-ends ends=\S+ days=0 ")


def set_topic(sock, path, value, number):
    sock.send(frame(SET, {1: path, 2: wire.STRING}, value, correlation=number))


def large_values_pass_both_ways_and_a_slow_reader_holds_up_nobody(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = begin(mesh, pair)
    publisher, reader, slow = pair.session(a), pair.session(a), pair.session(a, room=4096)
    for sock in (reader, slow):
        sock.send(frame(wire.GRANT, {1: 0, 2: 1 << 30, 3: 1 << 30}))
        sock.send(frame(SUBSCRIBE, {1: "large"}, correlation=2))
        wait_message(lambda sock=sock: sock.receive()[1], wire.DONE)
    for number in range(1, 41):
        value = bytes([32 + number]) * (MIB - 4096 - number)
        set_topic(publisher, "large", value, number)
        _, _, body = wait_message(lambda: reader.receive()[1], wire.UPDATE)
        check(body == value, f"{len(body)} bytes come as they were sent")
    if os.environ.get("WEFT_PROFILE") != "dev":  # ASan keeps what is freed: 256 MiB
        check(resident_bytes(a.pid) < 300 * MIB, "what it does not read has a limit")
    last = b""
    while last != value:
        for kind, _, body in messages(slow.receive()[1]):
            last = body if kind == wire.UPDATE else last


def large_calls_and_streams_pass_by_https(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = begin(mesh, pair, *OPEN)
    call, value = Api(a), "x" * (MIB - 4096)
    call.connection = http.client.HTTPSConnection("localhost", a.web, timeout=30,
                                                  context=pair.context)
    curl = mesh.run("curl", ["curl", "-sN", "--cacert", pair.certificate,
                             f"https://localhost:{a.web}/api/events?selector=large"])
    wait_until(lambda: "event: ready" in curl.out(), "the stream is open")
    for number in range(3):
        call.ok("set", path="large", value=f"{number}{value}")
        check(call.get("fetch?selector=large")[1]["topics"][0]["value"] == f"{number}{value}",
              "it is read as it was set")
    wait_until(lambda: f'"2{value}"' in curl.out(), "the stream has the last one, whole")
    # Each ends with a long record of TLS, of which nothing may be left until the next second.
    sizes = list(range(9000, 16000, 50))
    wait_until(lambda: all(call.ok("set", path="medium", value="x" * sizes.pop()) for _ in range(5))
               and not sizes, "140 calls are answered")


def clients_of_a_node_that_stops_are_told(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = begin(mesh, pair)
    sock = pair.session(a)
    a.signal(signal.SIGTERM)
    wait_message(lambda: sock.receive()[1], wire.GOODBYE)
    check(sock.closing_code() in (0, 1000), "and the connection ends")
    check(a.wait_exit() == 0, "as the node does")


def silent_and_slow_handshakes_keep_nobody_waiting(mesh):
    pair = Pair(mesh, "live", RSA)
    a = begin(mesh, pair)
    hello = ssl.MemoryBIO()
    client = pair.context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname=NAME)
    try:
        client.do_handshake()
    except ssl.SSLWantReadError:
        pass
    hello = hello.read()
    socks, distant = [], pair.connect(a)
    for number in range(1500):
        sock = socket.create_connection(("127.0.0.1", a.web), timeout=10)
        sock.sendall(hello[:[0, 1, 7, len(hello) - 1, len(hello)][number % 5]])
        socks.append(sock)
        if number % 100 == 99:
            check(ask(a, "/readyz") == pair.ask(a, "/readyz") == (200, "ready\n"),
                  "health checks get through, both ways")
    began_s = time.process_time()
    with pair.connect(a) as sock:
        check(sock.version() is not None, "a client, too")
    wait_until(lambda: len(os.listdir(f"/proc/{a.pid}/fd")) < 1000, "the first are cut after 5 s")
    with distant:
        distant.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        check(distant.recv(99).startswith(b"HTTP/1.1 200 "), "a handshake may take longer")
    wait_until(lambda: len(os.listdir(f"/proc/{a.pid}/fd")) < 100, "all are cut in the end")
    print(f"  all were cut; {time.process_time() - began_s:.1f} s of CPU here")
    for sock in socks:
        sock.close()


def a_hello_may_come_byte_by_byte(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = start(mesh, "a", *pair.words())
    come, leave = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = pair.context.wrap_bio(come, leave, server_hostname=NAME)
    with socket.create_connection(("127.0.0.1", a.web), timeout=30) as sock:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            try:
                client.do_handshake()
                break
            except ssl.SSLWantReadError:
                for byte in leave.read():
                    sock.sendall(bytes([byte]))
                come.write(sock.recv(65536))
        client.write(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        sock.sendall(leave.read())
        come.write(sock.recv(65536))
        check(client.read().startswith(b"HTTP/1.1 200 "), "and is answered")


def a_bad_hello_ends_its_connection_alone(mesh):
    pair = Pair(mesh, "live", ECDSA)
    a = start(mesh, "a", *pair.words())
    for hello in (b"\x16\x03\x01\x00\x05hello", b"\x16\x03\x01\xff\xff" + b"x" * 70000) * 50:
        with socket.create_connection(("127.0.0.1", a.web), timeout=30) as sock:
            try:
                sock.sendall(hello)
                while sock.recv(65536):
                    pass
            except ConnectionError:
                pass
    check(pair.is_shown_by(a), "others are served")


def plain_calls_from_elsewhere_are_refused(mesh):
    """In a network of its own, where this machine has an address that is not loopback."""
    if not in_own_network(plain_calls_from_elsewhere_are_refused, ELSEWHERE):
        return
    pair = Pair(mesh, "live", ECDSA)
    rules = ["--set", "auth.chain=anonymous", "--set", 'permissions={"*": ["send_to_handler"]}']
    a = begin(mesh, pair, "--set", "web.host=0.0.0.0", *rules)
    check(ask(a, "/readyz", host=ELSEWHERE) == (200, "ready\n"), "health checks may be plain")
    for path in ("/", "/metrics", "/weft"):
        status, text = ask(a, path, host=ELSEWHERE)
        check(status == 403 and "https://" in text, f"{path}: {status} {text}")
    sock = WebSocket(None, sock=socket.create_connection((ELSEWHERE, a.web)), Host=NAME)
    check(sock.status == 403, "nor do sessions begin")
    safe = socket.create_connection((ELSEWHERE, a.web), timeout=30)
    safe = pair.context.wrap_socket(safe, server_hostname=NAME)
    open_session(None, sock=safe, Host=ELSEWHERE)


warnings.simplefilter("ignore", DeprecationWarning)  # old versions are what it tries
need_port()
run_tests([one_port_speaks_https_and_to_this_machine_http,
           clients_refuse_another_name_and_the_node_old_versions,
           files_that_do_not_fit_are_named,
           a_renewed_certificate_needs_no_restart,
           one_that_ends_soon_is_in_the_log,
           *in_both_modes(large_values_pass_both_ways_and_a_slow_reader_holds_up_nobody,
                          clients_of_a_node_that_stops_are_told),
           large_calls_and_streams_pass_by_https,
           a_hello_may_come_byte_by_byte,
           a_bad_hello_ends_its_connection_alone,
           plain_calls_from_elsewhere_are_refused],
          [silent_and_slow_handshakes_keep_nobody_waiting])
