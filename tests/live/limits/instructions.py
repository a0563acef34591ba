"""The instructions of a request and of an MQTT message stay within a budget. Unlike a time, that
count hardly depends on the machine's load. bench/peers/instructions.py shows where they go."""

import os
import platform
import runpy
import sys

from _mesh import BIN, check

# The name, the counting function and its last argument, the size of the sample, and the budget.
# Budgets are about a tenth above the counts with Debian 12's gcc.
LOADS = [("a request, with 64 in flight,", "run", 64, 100000, 800),
         ("a message of QoS 0", "run_mqtt", 0, 10000, 5100),
         ("a message of QoS 1", "run_mqtt", 1, 10000, 7850)]
BASELINE = 1000

with open(os.path.join(os.environ["WEFT_BUILD"], "CMakeCache.txt")) as cache:
    if platform.machine() != "x86_64" or "WEFT_LTO:BOOL=ON" not in cache.read():
        print("SKIPPED: the budgets apply to x86-64 with WEFT_LTO")
        sys.exit(77)

counters = runpy.run_path(f"{os.environ['WEFT_SOURCE']}/bench/peers/instructions.py")
for name, counter, argument, sample, budget in LOADS:
    few, many = (counters[counter](BIN, count, argument).total()
                 for count in (BASELINE, BASELINE + sample))
    cost = (many - few) / sample
    print(f"{name} takes {cost:.0f} instructions")
    check(0 < cost <= budget, f"{name} takes at most {budget} instructions")
