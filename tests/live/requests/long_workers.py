#!/usr/bin/env python3
"""Measures a pool of slow workers under overload, at high load, with a failing worker, and while it
is replaced. Three nodes have 12 workers that do one job at a time, for 50 ms on average. Each case
runs two such pools side by side, of which one declares its concurrency. Times and shares are goals;
the verdict is that every request has one truthful outcome, and runs at most once."""

import json
import os

from _mesh import BIN, SEED, check, goal, run_tests, sized
from _proxy import Delay

WORKERS = 12
CAPACITY = 240  # requests a second
POOL = f"--pool {WORKERS} --service-time exp:50ms -c 12"
UNDER_LOAD = {"OK", "OVERLOADED", "TIMEOUT"}


def measure_both(mesh, words, outcomes):
    """Returns the "pool" objects of the reports with and without concurrency."""
    servers = ",".join(node.clients for node in mesh.trio())
    runs = [mesh.run(f"weftbench-{number}", [
        os.path.join(BIN, "weftbench"), "req", "-s", servers, *f"{POOL} {words} {more}".split(),
        "--seed", str(SEED % 2**48 * 2 + number), "--json", "-"])
        for number, more in enumerate(("--concurrency", ""))]
    pools = []
    for run in runs:
        check(run.wait_exit(300) == 0, f"no check of weftbench fails: {run.out()}{run.log()}")
        report = json.loads(run.out())
        counts, pool = report["outcomes"], report["pool"]
        print(f"concurrency {pool['concurrency']}: {counts}", flush=True)
        check(set(counts) <= outcomes, f"only {outcomes} occur: {counts}")
        check(counts["OK"] <= sum(pool["executions"]) <= report["sent"] -
              counts.get("OVERLOADED", 0), f"a refused request is not executed: {report}")
        pools.append(pool)
    return pools


def overload(mesh, factor):
    phases = f"{factor * CAPACITY}:{sized(5, 30)}s,{CAPACITY // 2}:7s"
    limited, unlimited = measure_both(mesh, f"--phases {phases} --warmup 0s --timeout 2s",
                                      UNDER_LOAD)
    name = f"{factor} times the capacity"
    spike, calm = limited["phases"]
    goal(f"{name}, successes in time", 100 * spike["capacity_share"], "% of it", at_least=85)
    goal(f"{name}, executions that start after their deadline",
         100 * spike["late_starts"] / max(spike["executions"], 1), "%", at_most=1)
    goal(f"{name}, recovery", calm["recovery_s"], "s", at_most=2)
    spike, calm = unlimited["phases"]
    print(f"without concurrency, {spike['late_starts']} of {spike['executions']} start late")
    goal(f"{name}, successes without concurrency", 100 * spike["capacity_share"], "% of it",
         at_least=85)
    goal(f"{name}, recovery without concurrency", calm["recovery_s"], "s", at_most=4)


def twice_the_capacity(mesh):
    overload(mesh, 2)


def ten_times_the_capacity(mesh):
    overload(mesh, 10)


def latency_at_80_percent_load_from_one_node(mesh):
    words = f"-r {0.8 * CAPACITY:g} -d {sized(6, 60)}s --caller-nodes 1 --timeout 2s"
    limited, unlimited = (pool["phases"][0] for pool in measure_both(mesh, words, UNDER_LOAD))
    for name, phase in ("with", limited), ("without", unlimited):
        print(f"{name} concurrency: p99 {phase['p99_us'] / 1e3:.0f} ms, in an ideal queue "
              f"{phase['ideal_p99_us'] / 1e3:.0f} ms")
    goal("80% load, p99", limited["p99_us"] / limited["ideal_p99_us"], "times the ideal",
         at_most=1.5)
    goal("80% load, requests that fail", limited["sent"] - limited["in_time"], at_most=0)


def short_jobs_hide_the_round_trip(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    with Delay(node.clients, 0.001, ("127.0.0.1", 0)) as proxy:
        words = (f"req -s {proxy.address} --pool 2 --service-time 2ms --concurrency -c 1 "
                 f"-r 1200 -d {sized(4, 10)}s --timeout 2s --json -")
        run = mesh.run("weftbench", [os.path.join(BIN, "weftbench"), *words.split()])
        check(run.wait_exit(300) == 0, f"no check of weftbench fails: {run.out()}{run.log()}")
    report = json.loads(run.out())
    check(set(report["outcomes"]) <= UNDER_LOAD, f"only {UNDER_LOAD} occur: {report['outcomes']}")
    goal("jobs of 2 ms at a round trip of 2 ms, successes in time",
         100 * report["pool"]["phases"][0]["capacity_share"], "% of the capacity", at_least=90)


def a_failing_worker_is_avoided(mesh):
    words = f"-r {0.6 * CAPACITY:g} -d {sized(6, 12)}s --failing 1 --timeout 2s"
    for pool in measure_both(mesh, words, UNDER_LOAD | {"HANDLER_ERROR"}):
        shares = pool["failing_shares"]
        print("the failing worker's share in each second:", *(f"{each:.1%}" for each in shares))
        goal(f"{'with' if pool['concurrency'] else 'without'} concurrency, a failing worker's "
             "highest share after 3 s", 100 * max(shares[3:]), "%", at_most=5)


def replacing_all_workers_fails_no_request(mesh):
    """The timeout is long, so that a slow machine fails none either."""
    words = f"-r {0.6 * CAPACITY:g} -d {sized(4, 13)}s --replace {sized(300, 1000)}ms --timeout 2m"
    for pool in measure_both(mesh, words, {"OK"}):
        check(pool["replaced"] == WORKERS, f"all are replaced: {pool}")


run_tests([twice_the_capacity, ten_times_the_capacity, latency_at_80_percent_load_from_one_node,
           short_jobs_hide_the_round_trip, a_failing_worker_is_avoided,
           replacing_all_workers_fails_no_request])
