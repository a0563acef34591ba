"""The instructions of an MQTT message stay within a budget. Unlike a time, that count hardly
depends on the machine's load. tests/bench/instructions.py shows where they are spent."""

import os
import platform
import runpy
import sys

from _mesh import BIN, check

# By QoS: about a tenth above the counts with Debian 12's gcc.
BUDGETS = {0: 5100, 1: 7850}
FEW, MANY = 1000, 11000

with open(os.path.join(os.environ["WEFT_BUILD"], "CMakeCache.txt")) as cache:
    if platform.machine() != "x86_64" or "WEFT_LTO:BOOL=ON" not in cache.read():
        print("SKIPPED: the budgets apply to x86-64 with WEFT_LTO")
        sys.exit(77)

count = runpy.run_path(f"{os.environ['WEFT_SOURCE']}/tests/bench/instructions.py")["run_mqtt"]
for qos, budget in BUDGETS.items():
    cost = (count(BIN, MANY, qos).total() - count(BIN, FEW, qos).total()) / (MANY - FEW)
    print(f"QoS {qos}: {cost:.0f} instructions per message")
    check(0 < cost <= budget, f"a message of QoS {qos} takes at most {budget} instructions")
