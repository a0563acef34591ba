"""Durable sessions with sessions.safety `majority`, on 3 and 5 nodes behind a load balancer. No
fault may lose a message, subscription or session, repeat QoS 2, or cause a false will.

Each cluster has its own process and network, and ends after its faults or at its first violation.
The seed fixes its size and its faults, but not the timing. At full size, 30 clusters suffer ten
faults each. In the gate, each kind of fault occurs once, in one of three clusters."""

import argparse
import asyncio
import collections
import concurrent.futures
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile

import _balancers
import _partitions
from _devices import Lost
from _fleet import Fleet, Violated
from _mesh import IS_FULL_SIZE, SEED, Failed, Mesh, sized
from _outages import FAULTS, MajoritySoak

CLUSTER_FAULTS = sized(4, 10)
TIMELINE_LINES = 60


async def strike(cluster, fleet, kinds):
    await cluster.recover()
    await fleet.start(cluster)
    for kind in kinds:
        await fleet.prepare()
        await cluster.rush()
        fleet.counts.update(["faults", kind])
        cluster.note(f"FAULT {fleet.counts['faults']}: {kind}")
        fleet.begin_outage()
        await FAULTS[kind](cluster)
        cluster.note("ends the fault")
        await cluster.recover()
        await fleet.verify()
    await fleet.finish()


def timeline(story, name, text):
    """Selects the faults, the connections of a device, and the message that the text names."""
    message = re.match(r"m\d+ ", text)
    lines, attempts = [], 0
    for line in story:
        if re.search(r" m\d+ ", line):
            lines += [line] if message and f" {message[0]}" in line else []
        elif re.search(rf"^\S+ cluster |[ =\"]{name}\b", line):
            attempts = attempts + 1 if re.search("connects to|disconnected: closed", line) else 0
            lines += [line] if attempts < 4 else ["..."] if attempts == 4 else []
    return [line[:200] for line in lines[-TIMELINE_LINES:]]


def report(mesh, fleet, found, folder):
    """Prints the first violation of each kind. Keeps the files, and all events in one story."""
    logged = [f"{moment} [{process.name}] {text}" for process in mesh.processes
              for moment, text in re.findall(r"(?m)^\S+T([\d:.]{12})\S* (.*)", process.log())]
    story = sorted([*fleet.story, *logged], key=lambda line: line.split()[0])
    groups = collections.defaultdict(list)
    for kind, device, text in found:
        groups[kind].append((device.name if device else "cluster", text))
    for kind, [(name, text), *others] in groups.items():
        fleet.counts[f"clusters with {kind}"] = 1
        print(f"VIOLATION: {kind}: {name}: {text} (and {len(others)} more)",
              *timeline(story, name, text), sep="\n    ")
    shutil.copytree(mesh.folder, folder, dirs_exist_ok=True)
    summary = [f"{kind}: {name}: {text}" for kind in groups for name, text in groups[kind]]
    pathlib.Path(folder, "story").write_text("\n".join([*summary, *story, ""]))
    print(f"the logs, the files and the whole story are in {folder}")


def run_cluster(options):
    """Returns whether all promises held. The last line of its output has the counts."""
    kinds = random.Random(options.seed).sample(options.kinds, len(options.kinds)) * options.faults
    fleet, found = Fleet(options.seed), []
    with Mesh() as mesh:
        cluster = MajoritySoak(mesh, 5 if options.seed % 2 else 3, options.seed, fleet)
        try:
            asyncio.run(strike(cluster, fleet, kinds[:options.faults]))
        except Violated as violated:
            found = violated.args[0]
        except (Failed, Lost, OSError, subprocess.SubprocessError) as why:
            found = [("no result", None, str(why)), *fleet.violations()]
        finally:
            for process in mesh.processes:
                process.kill()
        dealt = "" if IS_FULL_SIZE else f" --kinds {' '.join(options.kinds)}"
        print(f"--seed {options.seed} --faults {fleet.counts['faults']}{dealt}: "
              f"{cluster.size} nodes:", "FAILED" if found else "ok")
        if found:
            report(mesh, fleet, found, os.path.join(options.keep, f"weft-majority-{options.seed}"))
        print(json.dumps(fleet.counts))
    return not found


def deal_kinds(options, first):
    """Returns the kinds that a cluster draws from. The few faults of the gate would miss some kinds
    if all clusters drew from all of them."""
    if IS_FULL_SIZE:
        return options.kinds
    deck = random.Random(options.seed).sample(options.kinds, len(options.kinds))
    return sorted({deck[at % len(deck)] for at in range(first, first + CLUSTER_FAULTS)})


def run_clusters(options):
    def run(first):
        return subprocess.run(
            [sys.executable, "-B", __file__, *sys.argv[1:], "--one-cluster",
             f"--seed={options.seed + first // CLUSTER_FAULTS}",
             f"--faults={min(CLUSTER_FAULTS, options.faults - first)}",
             "--kinds", *deal_kinds(options, first)],
            stdout=subprocess.PIPE, text=True, check=False)

    counts = collections.Counter()
    with concurrent.futures.ThreadPoolExecutor(options.lanes) as lanes:
        runs = [lanes.submit(run, first) for first in range(0, options.faults, CLUSTER_FAULTS)]
        for done in concurrent.futures.as_completed(runs):
            counts["failed clusters"] += done.result().returncode != 0
            for line in done.result().stdout.splitlines():
                if line.startswith("{"):
                    counts.update(json.loads(line))
                else:
                    print(line, flush=True)
    print(", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
    return counts["failed clusters"] == 0


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--faults", type=int, default=sized(len(FAULTS), 300))
parser.add_argument("--kinds", nargs="+", choices=list(FAULTS), default=list(FAULTS))
parser.add_argument("--lanes", type=int, default=10, help="clusters that run side by side")
parser.add_argument("--seed", type=int, default=SEED,
                    help="of the first cluster; the others count up, and odd ones have 5 nodes")
parser.add_argument("--keep", metavar="FOLDER", default=tempfile.gettempdir(),
                    help="for the logs and files of failed clusters")
parser.add_argument("--one-cluster", action="store_true", help="strike one cluster with all faults")
arguments = parser.parse_args()
_balancers.need(_balancers.HAPROXY)
_partitions.enter_own_network()
sys.exit(0 if (run_cluster if arguments.one_cluster else run_clusters)(arguments) else 1)
