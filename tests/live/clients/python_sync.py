"""weft.SyncClient with real nodes: in threads, from its own callbacks, and in the processes of a
program that forks, is interrupted or exits."""

import asyncio
import contextvars
import gc
import inspect
import os
import queue
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from _mesh import LIMIT_S, SOURCE, Failed, check, run_tests, wait_until

sys.path.insert(0, os.path.join(SOURCE, "python"))
import weft  # noqa: E402
from weft import Code  # noqa: E402

PRELUDE = "import os, sys, weft\nclient = weft.SyncClient(sys.argv[1], timeout=60)\n"


def start(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    return node


def connect(node, **options):
    return weft.SyncClient(node.clients, timeout=LIMIT_S, **options)


def program(mesh, address, text):
    return mesh.run("program", [sys.executable, "-B", "-u", "-c", PRELUDE + text, address],
                    env=dict(os.environ, PYTHONPATH=os.path.join(SOURCE, "python")))


def fails(code, call, *given, **named):
    try:
        call(*given, **named)
    except weft.Error as why:
        check(why.code == code, f"{code}, not {why}")
        return why
    raise Failed(f"{call} does not fail with {code}")


def it_has_the_methods_of_the_asynchronous_client(_):
    def public(kind):
        return {name for name in dir(kind) if name[0] != "_"}

    check(public(weft.Client) ^ public(weft.SyncClient) == {"wait_closed"}, "no method is missing")
    for name in "request", "stream", "handle":
        check(inspect.signature(getattr(weft.SyncClient, name)) ==
              inspect.signature(getattr(weft.Client, name)), f"help() shows the options of {name}")


def threads_share_a_session_and_handlers_run_in_parallel(mesh):
    together = threading.Barrier(4, timeout=LIMIT_S)
    node = start(mesh)
    with connect(node) as worker, ThreadPoolExecutor(4) as pool:
        worker.handle("who", lambda request: (together.wait(), str(request.sender))[1], sticky=True)
        caller = connect(node)  # all threads make its first call
        senders = set(pool.map(lambda _: caller.request("who", idempotent=True), range(4)))
        check(senders == {str(caller.session)}, f"one session: {senders}")
        caller = None
        gc.collect()
        wait_until(lambda: len(worker.list_sessions().rows) == 1, "a dropped client closes")
    fails(Code.SESSION_CLOSED, worker.request, "who")
    with worker:
        fails(Code.NO_HANDLER, worker.request, "who")


def an_idempotent_request_survives_the_loss_of_its_node(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    runs, is_lost = [], threading.Event()
    with connect(b) as worker, connect(a) as caller, ThreadPoolExecutor(2) as pool:
        worker.handle("job", lambda request: (runs.append(request.value), is_lost.wait(LIMIT_S))[1])
        twice = pool.submit(caller.request, "job", "twice", idempotent=True, wait=LIMIT_S)
        once = pool.submit(fails, Code.SESSION_CLOSED, caller.request, "job", "once", wait=LIMIT_S)
        wait_until(lambda: len(runs) == 2, "both requests run")
        a.kill()
        is_lost.set()
        check(twice.result() and once.result().may_have_run, "only the idempotent one succeeds")
        check(sorted(runs) == ["once", "twice", "twice"], f"only that is resent: {runs}")


def callbacks_can_call_their_client(mesh):
    user, seen = contextvars.ContextVar("user"), queue.Queue()

    def stock(request):
        raise weft.Reject(f"{request.timeout < 30}", app_code="SOLD_OUT")

    async def blocked(_):
        return fails(Code.INVALID_ARGUMENT, client.request, "stock").text

    async def tag(call, proceed):
        call.headers["user"] = user.get("nobody")
        await proceed()

    client = connect(start(mesh), around_request=tag, opened=lambda _: seen.put(client.node))
    with client:
        check(seen.get(timeout=LIMIT_S) == "a", "an option's callback")
        client.handle("stock", stock)
        client.handle("order", lambda _: client.request("stock", timeout=200))
        why = fails(Code.HANDLER_ERROR, client.request, "order", timeout=29)
        check((why.app_code, why.text, why.may_have_run) == ("SOLD_OUT", "True", True),
              f"the deadline is inherited, and the code passed on: {why}")
        client.handle("async", blocked)
        check("plain function" in client.request("async"), "a deadlock is refused")
        client.handle("exit", lambda _: sys.exit(1))
        fails(Code.HANDLER_ERROR, client.request, "exit")
        client.handle("user", lambda request: dict(request.headers)["user"])
        user.set("ada")
        check(client.request("user") == "ada", "a hook has the caller's context")

        async def in_a_loop():
            return client.request("user")

        check(asyncio.run(in_a_loop()) == "ada", "another event loop may call it")
        stop = client.subscribe("n", lambda update: (client.set("copy", update.value), stop(),
                                                     seen.put(client.fetch("copy")[0].value)))
        client.set("n", 7)
        check(seen.get(timeout=LIMIT_S) == 7, "a callback ends its own subscription")


def streams_and_subscriptions_are_iterators(mesh):
    threads, ended = set(), threading.Event()

    def count(request):
        request.response_headers["unit"] = "1"
        try:
            for number in range(request.value):
                threads.add(threading.get_ident())
                yield number
            raise weft.Fail("no more", app_code="END")
        finally:
            ended.set()

    with connect(start(mesh)) as client, ThreadPoolExecutor(1) as pool:
        fails(Code.NO_HANDLER, client.stream, "count")
        client.handle("none", lambda _: iter(()))
        check(list(client.stream("none")) == [], "a stream may be empty")
        client.handle("count", count)
        stream = client.stream("count", 3)
        check(stream.headers == (("unit", "1"),), "the headers precede the loop")
        check([next(stream) for _ in range(3)] == [0, 1, 2] and len(threads) == 1, "one thread")
        why = fails(Code.HANDLER_ERROR, next, stream)
        check(why.incomplete and why.app_code == "END", why)
        ended.clear()
        stream = client.stream("count", 10 ** 9, window=100)
        for _ in stream:
            break
        check(ended.wait(LIMIT_S), "leaving the loop closes the generator")
        fails(Code.CANCELLED, next, stream)

        updates = client.subscribe("jobs/+", emitted=True, delivery=1)
        fails(Code.TIMEOUT, updates.get, 0.01)
        client.emit("jobs/1", "first", delivery=1)
        check(updates.get(LIMIT_S).value == "first", "it is in effect at once")
        rest = pool.submit(list, updates)
        wait_until(lambda: updates._reader, "another thread waits")
        updates.close()
        check(rest.result(LIMIT_S) == [], "closing ends its loop")
        fails(Code.INVALID_ARGUMENT, client.subscribe, "a", last=-1)
        check(client.room("lobby").count() == 0, "rooms can be read")


def a_cancelled_handler_keeps_its_slot(mesh):
    release, entered = threading.Event(), []
    with connect(start(mesh)) as client:
        client.handle("slow", lambda _: (entered.append(1), release.wait(LIMIT_S))[1], direct=True,
                      concurrency=1)
        while not entered:
            fails(Code.TIMEOUT, client.request, "slow", to=client.session, timeout=0.2)
        fails(Code.TIMEOUT, client.request, "slow", to=client.session, timeout=0.5)
        check(entered == [1], "no second thread runs it")
        release.set()
        check(client.request("slow", to=client.session), "then it serves again")


def a_caller_recovers_and_a_worker_fails(mesh):
    node = start(mesh)
    caller = connect(node)
    worker = program(mesh, node.clients, "client.handle('job', str)\nclient.serve_forever()")
    caller.request("job", wait=LIMIT_S)
    first = caller.session
    with connect(node) as operator:
        operator.close_sessions(weft.Matching("all", until_complete=True), "maintenance")
    check(worker.wait_exit() == 1 and "Closed: SESSION_CLOSED: maintenance" in worker.log(),
          worker.log())
    wait_until(lambda: not caller.is_open and caller._connection.client._session.closed.done(),
               "the caller's session is closed")
    check(caller.session != first, "it opens another")
    caller.close()

    node.kill()
    late = connect(node)
    check(not fails(Code.TIMEOUT, late.request, "job", timeout=0.1).may_have_run, "no node")
    mesh.wait_ready(mesh.start("b", port=node.port("clients")))
    fails(Code.NO_HANDLER, late.request, "job")
    late.close()


def a_worker_finishes_its_requests_at_a_signal(mesh):
    node = start(mesh)
    with connect(node) as client, ThreadPoolExecutor(1) as pool:
        for number in signal.SIGTERM, signal.SIGINT, None:
            release = threading.Event()
            stop = client.handle("inner", lambda _: release.wait(LIMIT_S))
            worker = program(mesh, node.clients, f"""
def job(request):
    print("working")
    if {number is None}:
        client.shutdown(60)
    return client.request("inner") and client.request("inner")
client.handle("job", job)
print("serving")
print(client.serve_forever(60))""")
            result = pool.submit(client.request, "job", wait=LIMIT_S)
            wait_until(lambda: "working" in worker.out() and "serving" in worker.out(), "it works")
            if number:
                wait_until(lambda: catches_sigterm(worker), "it serves")
                worker.signal(number)
            wait_until(lambda: len(client.handlers()) == 1, "it withdraws its handler")
            release.set()
            check(result.result(LIMIT_S) and worker.wait_exit() == 0 and not worker.log() and
                  worker.out().endswith("True\n"), worker.out() + worker.log())
            stop()


def catches_sigterm(process):
    with open(f"/proc/{process.pid}/status", encoding="utf-8") as file:
        caught = int(file.read().split("SigCgt:")[1].split()[0], 16)
    return caught >> (signal.SIGTERM - 1) & 1


def ctrl_c_cancels_a_call_and_exit_delivers_the_rest(mesh):
    node, states = start(mesh), queue.Queue()

    async def wait(_):
        states.put("called")
        try:
            await asyncio.Event().wait()
        finally:
            states.put("cancelled")

    with connect(node) as client, client.subscribe("last", emitted=True) as updates:
        client.handle("wait", wait)
        script = program(mesh, node.clients.replace("127.0.0.1", "localhost"), """
import atexit
atexit.register(client.emit, "last", "at exit")
try:
    client.request("wait", timeout=300)
except KeyboardInterrupt:
    client.request("go", wait=60)
    client.emit("last", "interrupted")""")
        check(states.get(timeout=LIMIT_S) == "called", "it calls")
        script.signal(signal.SIGINT)
        check(states.get(timeout=LIMIT_S) == "cancelled", "the handler is cancelled")
        client.handle("go", str)
        check([updates.get(LIMIT_S).value for _ in "12"] == ["interrupted", "at exit"], "both")
        check(script.wait_exit() == 0 and not script.log(), script.log())
        wait_until(lambda: len(client.list_sessions().rows) == 1, "its session is closed")


def each_process_has_its_own_session(mesh):
    script = program(mesh, start(mesh).clients, """
import threading
client.handle("who", lambda request: str(request.sender))
updates, own, is_done = client.subscribe("n"), client.request("who"), threading.Event()

def keep_busy():
    while not is_done.is_set():
        assert client.request("who") == own

busy = threading.Thread(target=keep_busy, daemon=True)
busy.start()
for n in range(6):
    if (child := os.fork()) == 0:
        assert not client.is_open
        if n % 2:  # the others exit without a call
            assert own != client.request("who") == str(client.session)
            client.set("n", n)
            try:
                next(updates)
            except weft.Error as why:
                print(why.text)
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
is_done.set()
busy.join()
while updates.get(60).value != 5:
    pass
while len(client.list_sessions().rows) > 1:
    pass
print(str(client.session) == own)""")
    check(script.wait_exit() == 0 and "Error" not in script.log() and "Task" not in script.log(),
          script.log())
    check(script.out() == "it belongs to the parent process since fork()\n" * 3 + "True\n",
          script.out())


if __name__ == "__main__":
    run_tests([it_has_the_methods_of_the_asynchronous_client,
               threads_share_a_session_and_handlers_run_in_parallel,
               an_idempotent_request_survives_the_loss_of_its_node,
               callbacks_can_call_their_client, streams_and_subscriptions_are_iterators,
               a_cancelled_handler_keeps_its_slot, a_caller_recovers_and_a_worker_fails,
               a_worker_finishes_its_requests_at_a_signal,
               ctrl_c_cancels_a_call_and_exit_delivers_the_rest, each_process_has_its_own_session],
              needs=["python3"])
