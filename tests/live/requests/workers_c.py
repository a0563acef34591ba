#!/usr/bin/env python3
"""Workers that use libweft survive spikes, deployments and a withdrawn permission."""

import asyncio
import json
import os
import signal
import subprocess

from _mesh import LIMIT_S, SANITIZE, SOURCE, check, run_tests, wait_until
from _python import until, weft

LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")
ENVIRONMENT = dict(os.environ, LD_LIBRARY_PATH=LIBRARY)


def build(mesh, source):
    program = os.path.join(mesh.folder, "worker")
    if not os.path.exists(program):
        subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", *SANITIZE, "-o", program,
                        "-I", os.path.join(SOURCE, "client"), source,
                        os.path.join(LIBRARY, "libweft.so"), "-pthread"], check=True)
    return program


def start_worker(mesh, node, concurrency=0):
    program = build(mesh, os.path.join(os.path.dirname(__file__), "_workers.c"))
    worker = mesh.run("worker", [program, node.clients, mesh.folder, str(concurrency)],
                      env=ENVIRONMENT)
    worker.wait_log("registered OK")
    return worker


def start_node(mesh, *words):
    node = mesh.start("a", *words)
    mesh.wait_ready(node)
    return node


def open_gate(mesh, name):
    with open(os.path.join(mesh.folder, name), "w", encoding="utf-8"):
        pass


def with_caller(node, scenario):
    """Runs scenario(ask). ask(text) returns a task for the response, or for the error's name."""
    async def main():
        async with weft.Client(node.clients) as caller:
            async def request(text, timeout):
                try:
                    return await caller.request("jobs", text, timeout=timeout)
                except weft.Error as error:
                    return error.code.name

            def ask(text, timeout=LIMIT_S):
                return asyncio.create_task(request(text, timeout))
            await scenario(ask)
    asyncio.run(main())


def expired_requests_are_dropped_and_responses_leave_during_a_burst(mesh):
    node = start_node(mesh)
    worker = start_worker(mesh, node)

    async def scenario(ask):
        first = ask("gate 1")
        await until(lambda: "gate 1" in worker.out(), "the first one is started")
        late = await asyncio.gather(*(ask("late", 0.2) for _ in range(20)))
        check(set(late) == {"TIMEOUT"}, f"they expire behind it: {late}")
        second, third = ask("gate 2"), ask("gate 3")
        await asyncio.to_thread(mesh.members, node)  # the node has sent the CANCELs by then
        open_gate(mesh, "1")
        check(await first == "gate 1", "the response leaves while the next handler blocks")
        open_gate(mesh, "2")
        check(await second == "gate 2", "and so does the next one")
        open_gate(mesh, "3")
        await third
    with_caller(node, scenario)
    check("late" not in worker.out(), f"no expired request is started: {worker.out()}")


def hung_requests_do_not_fill_the_window(mesh):
    node = start_node(mesh)
    start_worker(mesh, node)

    async def scenario(ask):
        await asyncio.gather(*(ask("hang", 0.3) for _ in range(200)))
        check(await ask("hello") == "hello", "the worker still serves")
    with_caller(node, scenario)


def a_cancelled_job_keeps_its_place_until_its_thread_answers(mesh):
    node = start_node(mesh)
    worker = start_worker(mesh, node, concurrency=2)

    async def scenario(ask):
        first, second = ask("thread 1"), ask("thread 2")
        await until(lambda: worker.out().count("thread") == 2, "both places are taken")
        first.cancel()
        rest = [ask(f"job {number}") for number in range(5)]
        await asyncio.sleep(0)
        await asyncio.to_thread(mesh.members, node)  # gives the node time to send too much
        check("job" not in worker.out(), f"the others wait: {worker.out()}")
        open_gate(mesh, "1")
        check(await asyncio.gather(*rest) == [f"job {number}" for number in range(5)],
              "the late answer frees the place, in the node and in the library")
        open_gate(mesh, "2")
        check(await second == "thread 2", "the other job was not disturbed")
    with_caller(node, scenario)


def replacing_workers_under_load_fails_no_request(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    workers = [start_worker(mesh, b)]

    def replace():
        for node in a, b, b:
            wait_until(workers[-1].out, "the worker has load")
            workers.append(start_worker(mesh, node))
            workers[-2].signal(signal.SIGTERM)
            check(workers[-2].wait_exit() == 0, f"all is finished: {workers[-2].log()}")

    async def scenario(ask):
        deployment = asyncio.create_task(asyncio.to_thread(replace))

        async def load():
            while not deployment.done():
                outcome = await ask("job")
                check(outcome == "job", f"no request fails: {outcome}")
        await asyncio.gather(deployment, *(load() for _ in range(16)))
    with_caller(a, scenario)


def a_handler_returns_with_its_permission(mesh):
    path = os.path.join(mesh.folder, "node.json")

    def permit(name):
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"permissions": {"*": ["send_to_handler", "view_mesh",
                                             f"register_handler:{name}"]}}, file)

    permit("jobs")
    node = mesh.start("a", "--config", path)
    worker = start_worker(mesh, node)
    permit("other")
    node.signal(signal.SIGHUP)
    worker.wait_log("registered ACCESS_DENIED")
    permit("jobs")
    node.signal(signal.SIGHUP)
    check(mesh.ctl(node, "req", "--wait", "20s", "jobs", "back")[0] == "back\n", "it serves again")
    worker.signal(signal.SIGUSR1)
    wait_until(lambda: worker.log().count("\n") >= 3, "the program registers the path, too")
    check(worker.log().split()[1::2] == ["OK", "ACCESS_DENIED", "OK"],
          f"one notification, and no conflict: {worker.log()}")
    check(mesh.ctl(node, "req", "jobs", "own")[0] == "own\n", "its own registration serves")


if __name__ == "__main__":
    run_tests([
        expired_requests_are_dropped_and_responses_leave_during_a_burst,
        hung_requests_do_not_fill_the_window,
        a_cancelled_job_keeps_its_place_until_its_thread_answers,
        replacing_workers_under_load_fails_no_request,
        a_handler_returns_with_its_permission,
    ])
