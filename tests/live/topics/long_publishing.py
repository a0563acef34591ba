"""The same as publishing.py with more of everything."""

import json
import os

from _mesh import BIN, check, run_tests, sized
from _topics import join_with_topics, kill_sequencer, race


def many_subscriptions_race_with_updates(mesh):
    race(mesh, sized(2000, 10000))


def many_subscribers_on_each_of_three_nodes_miss_nothing(mesh):
    nodes, subscribers = mesh.trio(), sized(600, 3000)
    load = mesh.run("weftbench", [
        os.path.join(BIN, "weftbench"), "pubsub", "-s", ",".join(n.clients for n in nodes), "-c",
        str(subscribers), "--procs", "3", "-r", "20", "-d", sized("5s", "20s"), "--json", "-"])
    check(load.wait_exit(240) == 0, "every check holds")
    report = json.loads(load.out())
    check(report["receipts"]["received"] == subscribers * report["sent"] and
          not any(report["checks"].values()), f"no loss, order right: {report}")
    print(f"  {report['receipts']['per_s']:.0f} deliveries/s, p99 "
          f"{report['latency_us']['p99']:.0f} us")


def sequencers_are_killed_many_times(mesh):
    kill_sequencer(mesh, sized(10, 50))


def a_joiner_is_ready_with_many_topics(mesh):
    join_with_topics(mesh, sized(20000, 100000))


run_tests([many_subscriptions_race_with_updates,
           many_subscribers_on_each_of_three_nodes_miss_nothing,
           sequencers_are_killed_many_times, a_joiner_is_ready_with_many_topics])
