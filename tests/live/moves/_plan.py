"""_plan.py - chooses the cases of the matrix, and groups them into runs that share a cluster.

A case's name is CAUSE+SETTING+../CLIENT/KIND+HOLDING+.., and its first part names its run."""

import functools
import itertools
import random

from _causes import CAUSES, SETTINGS
from _covering import combinations, cover, covered
from _device_holdings import DEVICE_HOLDINGS
from _holdings import HOLDINGS, Holding
from _mesh import check

# client -> (agent, the node's port, URL scheme)
CLIENTS = {
    "c-zmq": ("c", "zmq", ""), "c-ws": ("c", "web", "ws://"),
    "python-zmq": ("python", "zmq", ""), "python-ws": ("python", "web", "ws://"),
    "javascript-ws": ("javascript", "web", "ws://"),
    "mqtt5-tcp": ("mqtt", "mqtt", "mqtt://"), "mqtt3-tcp": ("mqtt", "mqtt", "mqtt3://"),
    "mqtt5-ws": ("mqtt", "web", "ws://"),
}
KINDS = {"unnamed": None, "named": 0, "durable": 3600}  # the expiry, if the session has a name

SWITCH = (False, True)
RUN_FACTORS = {"cause": tuple(CAUSES), **dict.fromkeys(SETTINGS, SWITCH)}
FACTORS = {**RUN_FACTORS, "client": tuple(CLIENTS), "kind": tuple(KINDS),
           **dict.fromkeys(HOLDINGS, SWITCH)}
assert len(FACTORS) == 3 + len(SETTINGS) + len(HOLDINGS), "the names are distinct"


@functools.cache
def holdings_of(client: str) -> dict[str, type[Holding]]:
    """Returns what that client can hold, by name."""
    found = {name: each for name, each in HOLDINGS.items() if CLIENTS[client][0] in each.libraries}
    return found | DEVICE_HOLDINGS if client.startswith("mqtt5") else found


def is_valid(row):
    """MQTT has no unnamed sessions, and lacks most holdings. Without permissions, a session rightly
    loses its ephemeral topics, and a ZeroMQ client, which no load balancer holds back, the rest."""
    if "cause" in row and CAUSES[row["cause"]].lacks_permissions and (
            row.get("ephemeral") or row.get("client", "").endswith("-zmq")):
        return False
    if "cause" in row and CAUSES[row["cause"]].has_lag and (
            row.get("kind", "unnamed") != "unnamed" or row.get("client", "").startswith("mqtt")):
        return False
    if "client" not in row:
        return True
    library, possible = CLIENTS[row["client"]][0], holdings_of(row["client"])
    return (library, row.get("kind")) != ("mqtt", "unnamed") and all(
        name in possible for name in row if name in HOLDINGS and row[name])


def run_name(row):
    return "+".join([row["cause"], *filter(row.get, SETTINGS)])


def case_name(row):
    return f"{run_name(row)}/{row['client']}/" + "+".join([row["kind"], *filter(row.get, HOLDINGS)])


def parse(name):
    run, client, session = name.split("/")
    (cause, *settings), (kind, *holdings) = run.split("+"), session.split("+")
    row = {**dict.fromkeys(FACTORS, False), **dict.fromkeys(settings + holdings, True),
           "cause": cause, "client": client, "kind": kind}
    check(is_valid(row) and all(value in FACTORS.get(key, ()) for key, value in row.items()),
          f"{name} is a case")
    return row


def key_triples():
    """The triples on which the manual's table depends, and those with a library's own code."""
    factors = {name: (True,) if name in HOLDINGS else FACTORS[name]
               for name in ("cause", "client", "kind", *HOLDINGS)}
    return {each for each in combinations(factors, 3, is_valid)
            if each[0][0] == "cause" and each[1][0] in ("client", "kind")}


def sparse_cases(run, turn):
    """Sessions that hold one thing or nothing. With more, almost all would stay in place."""
    bare = {**dict.fromkeys(HOLDINGS, False), **run}
    for kind in KINDS:
        rows = [{**bare, "kind": kind, "client": client} for client in CLIENTS]
        yield from filter(is_valid, rows)
        for name in HOLDINGS:
            valid = [{**row, name: True} for row in rows if is_valid({**row, name: True})]
            yield valid[next(turn) % len(valid)]


def fits(row, cases):
    """Returns whether the row may join a run that has these cases."""
    return is_valid(row) and all(
        sum(case[name] for case in cases) < holding.per_run
        for name, holding in HOLDINGS.items() if holding.per_run and row.get(name))


def sample(cause, count):
    """Returns the cases of one run, with random settings, clients and holdings."""
    run = {"cause": cause, **{name: random.choice(SWITCH) for name in SETTINGS}}
    cases = []
    if CAUSES[cause].is_selective:
        cases = random.sample(list(sparse_cases(run, itertools.count())), count // 2)
    while len(cases) < count:
        row = {**dict.fromkeys(HOLDINGS, False), **run, "client": random.choice(list(CLIENTS)),
               "kind": random.choice(list(KINDS))}
        for name in HOLDINGS:
            row[name] = random.choice(SWITCH) and fits({**row, name: True}, cases)
        if is_valid(row):
            cases.append(row)
    return cases


def plan(strength):
    """Returns lists of cases, one for each run, that cover all combinations of that strength."""
    wanted, runs = combinations(FACTORS, strength, is_valid) | key_triples(), []
    bases = list(cover(RUN_FACTORS, combinations(RUN_FACTORS, strength, is_valid), is_valid,
                       attempts=10))
    turn = itertools.count()
    while wanted:
        for base in bases:
            cases = list(sparse_cases(base, turn)) if CAUSES[base["cause"]].is_selective and \
                len(runs) < len(bases) else []
            # However much is covered already, each client and kind holds everything in each run.
            wanted |= {(*base.items(), *each[1:]) for each in key_triples()
                       if len(runs) < len(bases) and each[2][0] in HOLDINGS and
                       each[0][1] == base["cause"]}
            for row in cover(FACTORS, wanted, lambda row: fits(row, cases), base):
                cases.append(row)
            runs += [cases] if cases else []
    return runs


def check_coverage(cases, strength):
    """Returns the number of combinations, all of which the cases must cover."""
    wanted = combinations(FACTORS, strength, is_valid)
    missing = wanted | key_triples()
    for case in cases:
        missing -= covered(case, FACTORS, strength) | covered(case, FACTORS, 3)
    check(not missing, f"{len(missing)} combinations did not run, such as {sorted(missing)[:3]}")
    return len(wanted)
