"""limits.py - timeouts of the web port, and that guests cannot exhaust the memory or the
sessions that authenticated callers need."""

import concurrent.futures
import contextlib
import resource
import select
import signal
import time

from _balancers import PROXY
from _http import OPEN, Api, Connection, Stream, api_key, encode, hold, judge
from _mesh import LIMIT_S, check, descriptors, run_tests, wait_until
from _web import need_port, start, wait_metric
from _websocket import MIB

CUT = "weft_web_cut_total"
BODY = b'{"path": "prices/tea", "value": 1}'.ljust(MIB)
POST = encode("POST", "/api/set", "Content-Length: 1000")

# name -> (first bytes, bytes that keep trickling in, statuses until the close, seconds)
STALLS = {
    "silent": (b"", b"", [], 5),
    "partial PROXY header": (b"PROXY TCP4 ", b"", [], 5),
    "partial head": (b"GET /readyz HT", b"", [408], 5),
    "trickling head": (b"GET /readyz HTTP/1.1\r\nX: ", b"x", [408], 5),
    "partial second head": (encode("GET", "/readyz") + b"GET /", b"", [200, 408], 5),
    "partial body": (POST + b"{", b"", [408], 15),
    "trickling body": (POST, b" ", [408], 15),
    "trickling chunks": (encode("POST", "/api/set", "Transfer-Encoding: chunked"), b"1\r\n \r\n",
                         [408], 15),
    "idle after a page": (encode("GET", "/readyz"), b"", [200], 15),
    "idle after a call": (encode("GET", "/api/rules"), b"", [200], 15),
}


def stall(node, name):
    """Returns the responses until the node closes the connection, and the seconds until then."""
    first, trickle, _, _ = STALLS[name]
    begun, responses = time.monotonic(), []
    connection = Connection(node, PROXY if "PROXY" in name else "127.0.0.1").send(first)
    while trickle and not select.select([connection.sock], [], [], 0.5)[0]:
        check(time.monotonic() - begun < 2 * LIMIT_S, f"{name}: new bytes extend no deadline")
        connection.send(trickle)
    while connection.file.peek(1):
        responses.append(connection.response())
    return responses, time.monotonic() - begun


def stalled_connections_time_out_and_busy_ones_do_not(mesh):
    """All cases wait concurrently. A loaded machine only makes them later, so only lower bounds
    and their order are checked."""
    a = start(mesh, "a", *OPEN, "--set", f"web.proxies={PROXY}", "--set", "web.proxy_protocol=true")
    mesh.wait_ready(a)
    stream, release = Stream(a, "selector=a").wait_ready(), hold(mesh, a, Api(a))
    with concurrent.futures.ThreadPoolExecutor(len(STALLS)) as pool:
        results = dict(zip(STALLS, pool.map(lambda name: stall(a, name), STALLS)))
    for name, (responses, seconds) in results.items():
        _, _, statuses, limit = STALLS[name]
        check([one.status for one in responses] == statuses and seconds > limit - 1,
              f"{name}: {responses} after {seconds:.1f} s")
        check(limit == 15 or seconds < results["partial body"][1], f"{name} has the short timeout")
    for name in ("partial head", "partial body"):
        judge("set", "POST", 408, results[name][0][0].json())
    stalled = sum("idle" not in name for name in STALLS)
    wait_metric(a, CUT, lambda count: count >= stalled, "timeouts are counted")
    check(release() == (200, {"value": "done"}), "a call that waits for its handler stays")
    Api(a).ok("set", path="a", value=1)
    stream.wait(1, "and so does a quiet stream")


def start_with_guests(mesh, *words):
    """Returns a node that accepts guests, and a key that has logged in."""
    key, users = api_key(mesh, "shop")
    node = start(mesh, "a", *OPEN, *words, "--set", "auth.chain=users,anonymous",
                 "--set", f"auth.users_file={users}", "--set", 'permissions={"*": ["*"]}')
    mesh.wait_ready(node)
    Api(node, key).ok("members")
    return node, key


def answered(connections):
    poll = select.poll()
    for connection in connections:
        poll.register(connection.sock, select.POLLIN)
    ready = {fd for fd, _ in poll.poll(0)}
    return [connection for connection in connections if connection.sock.fileno() in ready]


def announced_bodies_take_nothing_from_the_budget(mesh):
    a, key = start_with_guests(mesh)
    waiting = [Connection(a) for _ in range(200)]
    for connection in waiting:
        response = connection.request("POST", "/api/set", f"Content-Length: {MIB}",
                                      "Expect: 100-continue")
        check(response.status == 100, f"{response}")
    for caller in (Api(a, key), Api(a)):
        check(caller.send("set", BODY)[0] == 200, "200 MiB are announced")
    check(waiting[0].exchange(BODY).status == 200, "the oldest one was not evicted")


def incomplete_bodies_of_guests_are_evicted_first(mesh):
    a, key = start_with_guests(mesh, "--set", "web.threads=1")  # threads split the budget

    def begin(*headers):
        connection = Connection(a)
        with contextlib.suppress(ConnectionError):
            connection.send(encode("POST", "/api/set", *headers, body=BODY)[:-1])
        return connection

    verified = begin(f"Authorization: Bearer {key}")
    guests = [begin(*["Authorization: Bearer weft_nobody_x"] * (number % 2))
              for number in range(80)]
    wait_until(lambda: len(answered(guests)) >= 16, "at most 64 MiB of them stay")
    for connection in guests[:2]:
        response = connection.response()
        check(response.status == 503, f"of equally large ones, the oldest go: {response}")
        judge("set", "POST", 503, response.json())
    wait_metric(a, CUT, lambda count: 16 <= count < 40, "evictions are counted")
    check(verified.exchange(BODY[-1:]).status == 200, "an older one with a verified token stays")
    check(Api(a, key).send("set", BODY)[0] == 200, "and a new one gets through")
    for connection in guests:
        connection.close()
    wait_until(lambda: descriptors(a) < 60, "the guests are gone")
    again = [begin() for _ in range(20)]
    check({one.exchange(BODY[-1:]).status for one in again} == {200}, "their memory is free again")


def calls_of_guests_have_a_budget_of_their_own(mesh):
    a, key = start_with_guests(mesh)
    waits = encode("POST", "/api/request", body=b'{"path": "nobody", "wait": "1m"}'.ljust(MIB))
    guests = [Connection(a, f"127.0.0.{2 + number % 4}").send(waits) for number in range(80)]
    wait_until(lambda: len(answered(guests)) >= 16, "at most 64 MiB of them wait")
    check(Api(a, key).send("set", BODY)[0] == 200, "a call with a key gets through")
    refused = [connection.response().status for connection in answered(guests)]
    check(set(refused) == {503} and len(refused) < 48, f"{refused}")
    for connection in guests:
        connection.close()
    wait_until(lambda: Api(a).send("set", BODY)[0] == 200, "cancelled calls free their memory")


def streams_of_guests_leave_room_for_keys(mesh):
    a, _ = start_with_guests(mesh)
    key, _ = api_key(mesh, "late")
    a.signal(signal.SIGHUP)
    a.wait_log(" reloaded ")
    streams = []
    while len(streams) < 4200:
        batch = [Connection(a).send(encode("GET", "/api/events?selector=prices/tea"))
                 for _ in range(100)]
        check({one.response().status for one in batch} == {200}, f"after {len(streams)} streams")
        streams += batch
    Api(a, key).ok("set", path="prices/tea", value=4.2)
    for connection in streams:
        check(any(b'"value":4.2' in line for line in connection.file), "each gets the update")
        connection.close()


if __name__ == "__main__":
    need_port()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    run_tests([announced_bodies_take_nothing_from_the_budget,
               incomplete_bodies_of_guests_are_evicted_first,
               calls_of_guests_have_a_budget_of_their_own],
              loads=[stalled_connections_time_out_and_busy_ones_do_not,
                     streams_of_guests_leave_room_for_keys])
