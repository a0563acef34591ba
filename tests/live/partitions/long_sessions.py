"""Durable sessions through many partitions and freezes, on clusters of 3 and 5 nodes in the default
mode. The seed fixes the faults and the devices' choices, but not their timing."""

import argparse
import random
import sys

import _partitions
from _mesh import BIN, SEED, sized
from _runs import PARTITIONS, Plan, play

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--partitions", type=int, default=sized(len(PARTITIONS), 100))
parser.add_argument("--freezes", type=int, default=sized(2, 50))
parser.add_argument("--upgrades", type=int, default=0,
                    help="rolling upgrades from the first of --programs, each with its rollback")
parser.add_argument("--kinds", nargs="+", choices=PARTITIONS, default=PARTITIONS)
parser.add_argument("--programs", nargs="+", default=[BIN], metavar="FOLDER",
                    help="where the nodes find weftd; several make a mixed cluster")
parser.add_argument("--lanes", type=int, default=12, help="clusters that run side by side")
parser.add_argument("--seed", type=int, default=SEED, help="of the first run; the others count up")
parser.add_argument("--keep", metavar="FOLDER", help="for the stories and logs of failed runs")
options = parser.parse_args()
_partitions.enter_own_network()


def draw_plan(kind, seed):
    """Some faults end before a node is declared dead, and some after all timeouts of a login."""
    draw = random.Random(f"plan {seed}")
    short, long = (draw.uniform(1.2, 5), draw.uniform(5, 22)) if kind == "freeze" else \
        (draw.uniform(2, 10), draw.uniform(10, 30))
    return Plan(kind, draw.choice([3, 5]), short if draw.random() < 0.3 else long, seed,
                tuple(options.programs))


kinds = [options.kinds[index % len(options.kinds)] for index in range(options.partitions)]
kinds += ["freeze"] * options.freezes + ["upgrade"] * options.upgrades
print(f"--seed {options.seed}", flush=True)
plans = [draw_plan(kind, options.seed + index) for index, kind in enumerate(kinds)]
random.Random(options.seed).shuffle(plans)
sys.exit(0 if play(plans, options.lanes, options.keep) else 1)
