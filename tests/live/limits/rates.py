"""What one session may ask for in a second: a client that asks for more, beside one that does not,
over each transport; and how an operator finds the numbers."""

import asyncio
import http.client
import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import _web
from _http import judge
from _mesh import check, run_tests
from _python import until, weft

LIMIT = 5  # calls a second: any machine asks for more
CALLS = 60
LIMITED = ["--set", "web.api=true", "--set", f"sessions.calls_per_second={LIMIT}"]


async def ask_for_all(client):
    """Returns the numbers of requests that were answered, and the errors of the others."""
    async def ask(number):
        try:
            return await client.request("work", number)
        except weft.Error as why:
            return why
    done = await asyncio.gather(*(ask(number) for number in range(CALLS)))
    errors = [what for what in done if isinstance(what, weft.Error)]
    return [what for what in done if not isinstance(what, weft.Error)], errors


def judge_outcomes(answered, errors, served):
    check(sorted(answered) == sorted(served), "what was answered was done once, the rest never")
    check(len(answered) >= LIMIT and errors, f"{len(answered)} answered, {len(errors)} refused")


def greedy_beside_polite(mesh, address_of):
    a = _web.start(mesh, "a", *LIMITED)
    mesh.wait_ready(a)

    async def run():
        served = []

        async def work(request):
            if request.value != "polite":
                served.append(request.value)
            return request.value

        async with weft.Client(a.clients) as server, weft.Client(address_of(a)) as greedy, \
                weft.Client(address_of(a)) as polite:
            await server.handle("work", work)
            greedy_ends = asyncio.create_task(ask_for_all(greedy))
            for _ in range(LIMIT):
                check(await polite.request("work", "polite") == "polite", "the other is served")
            answered, errors = await greedy_ends
            judge_outcomes(answered, errors, served)
            for error in errors:
                check(error.code == weft.Code.LIMIT_REACHED and not error.may_have_run, f"{error}")
                check(0 < error.retry_after <= 1, f"{error} {error.retry_after}")
            await asyncio.sleep(errors[-1].retry_after)
            check(await greedy.request("work", 0) == 0, "then it may go on")

    asyncio.run(run())
    a.wait_log(r" over-limit address=\S+ why=\"more than 5 calls a second\" session=")


def over_zeromq(mesh):
    greedy_beside_polite(mesh, lambda node: node.clients)


def over_websocket(mesh):
    greedy_beside_polite(mesh, lambda node: f"ws://127.0.0.1:{node.web}")


def over_http(mesh):
    a = _web.start(mesh, "a", *LIMITED)
    mesh.wait_ready(a)

    def ask(number):
        connection = http.client.HTTPConnection("127.0.0.1", a.web, timeout=60)
        connection.request("POST", "/api/request", json.dumps({"path": "work", "value": number}))
        answer = connection.getresponse()
        body = json.loads(answer.read())
        connection.close()
        judge("request", "POST", answer.status, body)
        return answer.status, answer.headers["Retry-After"], body

    async def run():
        served = []
        async with weft.Client(a.clients) as server:
            await server.handle("work", lambda request: served.append(request.value) or True)
            with ThreadPoolExecutor(CALLS) as pool:
                loop = asyncio.get_running_loop()
                done = await asyncio.gather(*(loop.run_in_executor(pool, ask, number)
                                              for number in range(CALLS)))
        refused = [(after, body["error"]) for status, after, body in done if status == 429]
        judge_outcomes([number for number in range(CALLS) if done[number][0] == 200], refused,
                       served)
        for after, error in refused:
            check(error["code"] == "LIMIT_REACHED" and error["mayHaveRun"] is False, f"{error}")
            check(0 < error["retryAfter"] <= 1000 and after == "1", f"{after} {error}")

    asyncio.run(run())


def an_operator_finds_the_numbers(mesh):
    config = os.path.join(mesh.folder, "weftd.json")

    def write(**sessions):
        with open(config, "w") as file:
            json.dump({"sessions": sessions, "limits": {"backend": {"calls_per_second": 0}},
                       "auth": {"chain": "anonymous"}, "permissions": {"*": ["*"]}}, file)

    write(limits_only_count=True)
    a = mesh.start("a", "--config", config)
    mesh.wait_ready(a)

    def busiest():
        return mesh.json(a, "session", "ls", "--sort", "$Calls", "--limit", "1")["sessions"][0]

    async def run():
        served = []
        async with weft.Client(a.clients) as server, weft.Client(a.clients) as greedy:
            await server.handle("work", lambda request: served.append(request.value) or True)
            answered, errors = await ask_for_all(greedy)
            check((len(answered), errors) == (CALLS, []), "nothing is limited")
            row = busiest()
            check(row["id"] == str(greedy.session) and row["peak_calls"] > LIMIT, f"{row}")
            write(calls_per_second=LIMIT)
            a.signal(signal.SIGHUP)
            a.wait_log(r" reloaded changed=\S*sessions.calls_per_second")
            _, errors = await ask_for_all(greedy)
            check(errors, "the new limit holds at once")
            await until(lambda: "over-limit" in a.log(), "the log names it")

    asyncio.run(run())
    counters = mesh.counters(a)
    check(counters["sessions_over_limit"] == 1 and counters["calls_over_limit"] > 0, f"{counters}")


run_tests([over_zeromq, over_websocket, over_http, an_operator_finds_the_numbers],
          needs=["python3"])
