"""_delay.py LISTEN TARGET SECONDS - a proxy for a node's peer ports that delays both directions.

It replaces netem, which many kernels lack. Unlike netem, it does not delay TCP's acknowledgements.
"""

import signal
import sys

from _partitions import CLIENT_PORT
from _proxy import Delay

LISTEN, TARGET, DELAY_S = sys.argv[1], sys.argv[2], float(sys.argv[3])

for port in (CLIENT_PORT + 1, CLIENT_PORT + 2):
    Delay(f"{TARGET}:{port}", DELAY_S, listen=(LISTEN, port))
print("ready", file=sys.stderr, flush=True)
signal.pause()
