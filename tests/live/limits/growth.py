"""Costs that must not grow with the number of subscriptions, or much with the size of a value. They
are counted in instructions, which hardly depend on the machine's load."""

import asyncio
import base64
import json
import os
import signal
import urllib.request

from _mesh import BIN, check, run_tests
from _python import weft
from _web import need_port

LIMIT_S = 120  # valgrind makes a program fifty times slower
MESSAGES = 1000
VALUE_BYTES, CALLS = 300_000, 4


def run_counted(mesh, program, *words):
    return mesh.run(program, ["valgrind", "--tool=cachegrind", "--cache-sim=no",
                              "--cachegrind-out-file=/dev/null", os.path.join(BIN, program),
                              *map(str, words)])


def instructions_of(process):
    check(process.wait_exit(LIMIT_S) == 0, f"it succeeds: {process.log()}")
    return int(process.wait_log(r"I\s+refs:\s+([\d,]+)").group(1).replace(",", ""))


async def publish_to_devices(node, devices):
    async with weft.Client(node.clients) as client:
        await asyncio.gather(*(client.publish(f"devices/{number % devices}/state", number,
                                              timeout=LIMIT_S) for number in range(MESSAGES)))


def a_message_costs_libweft_the_same_among_many_subscriptions(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    for kind in "--last=0", "--emitted":
        counts = []
        for devices in 4, 120:
            reader = run_counted(mesh, "weftctl", "-s", node.clients, "-t", f"{LIMIT_S}s", "topic",
                                 "sub", kind, "--count", MESSAGES,
                                 *(f"devices/{device}/+" for device in range(devices)))
            reader.wait_log(r"weftctl: ready", LIMIT_S)
            asyncio.run(publish_to_devices(node, devices))
            counts.append(instructions_of(reader))
            mesh.ctl(node, "topic", "rm", "devices/**")
        print(f"{kind}: {counts[0]:,} instructions with 4 selectors, and {counts[1]:,} with 120")
        check(counts[1] < 1.3 * counts[0], "subscribing is all that takes longer")


def count_http_calls(mesh, fields, calls):
    """Counts the instructions of a node at which a value is set and fetched so many times."""
    node = run_counted(mesh, "weftd", "--port", "0", "--web", "--set", "web.port=0", "--set",
                       "web.api=true")
    web = node.wait_log(r" listening .*web=(\S+)", LIMIT_S).group(1)
    node.wait_log(r" ready\b", LIMIT_S)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def post(call, body):
        request = urllib.request.Request(f"http://{web}/api/{call}", json.dumps(body).encode(),
                                         {"Content-Type": "application/json"})
        with opener.open(request, timeout=LIMIT_S) as response:
            return json.load(response)

    for _ in range(calls):
        post("set", {"path": "large", **fields})
        check(post("fetch", {"selector": "large"})["topics"][0]["value"] == fields["value"],
              "the value comes back")
    node.signal(signal.SIGINT)
    return instructions_of(node)


def large_values_cost_the_http_api_few_instructions_per_byte(mesh):
    line = 'He said "the quick brown fox jumps over the lazy dog", and left the room.\n'
    values = {"binary": base64.b64encode(bytes(range(250)) * (VALUE_BYTES // 250)).decode(),
              "string": line * (VALUE_BYTES // len(line))}
    idle = count_http_calls(mesh, {}, 0)
    for kind, budget in ("binary", 100), ("string", 60):
        busy = count_http_calls(mesh, {"value": values[kind], "type": kind}, CALLS)
        cost = (busy - idle) / CALLS / VALUE_BYTES
        print(f"setting and fetching a {kind} value takes {cost:.1f} instructions per byte")
        check(cost < budget, f"that is less than {budget}")


need_port()
run_tests([a_message_costs_libweft_the_same_among_many_subscriptions,
           large_values_cost_the_http_api_few_instructions_per_byte])
