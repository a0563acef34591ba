"""The sessions of 100,000 devices expire at once, because the whole cluster was suspended."""

import signal
import time

import _partitions
from _growth import Growth
from _mesh import check, outlast_cold_start, run_tests

DEVICES, EXPIRY_S = 100000, 120


def mass_expiry_stalls_no_node(mesh):
    fleet = Growth(mesh, DEVICES, 27000, 2, f"sessions.expiry_max={EXPIRY_S}s")
    outlast_cold_start()
    with fleet.phase("connecting"):
        bench = fleet.start_bench()
        bench.wait_log("running", fleet.limit_s)
    with fleet.phase("offline"):
        bench.kill()
        fleet.wait(lambda: sum(fleet.values("sessions_offline")) >= DEVICES, "all are offline")
    for node in fleet.nodes:
        node.signal(signal.SIGSTOP)
    time.sleep(EXPIRY_S)
    with fleet.phase("expiry"):
        for node in fleet.nodes:
            node.signal(signal.SIGCONT)
        fleet.wait(lambda: not any(fleet.values("sessions_offline")), "all have expired")
    check(fleet.longest_ms <= 50, f"no iteration took over 50 ms of CPU time: {fleet.longest_ms}")


_partitions.enter_own_network()
run_tests([mass_expiry_stalls_no_node])
