"""The sessions of a fleet expire at once, because the whole cluster was suspended."""

import signal
import time

import _partitions
from _growth import Growth
from _machines import metrics
from _mesh import check, goal, outlast_cold_start, run_tests, sized

DEVICES, CONNECTED, EXPIRY_S = sized((8000, 2000, 25), (100000, 27000, 120))


def is_any_device_connected(fleet):
    return any(each["weft_sessions"] > each["weft_sessions_offline"]
               for each in map(metrics, fleet.nodes))


def mass_expiry_stalls_no_node(mesh):
    fleet = Growth(mesh, DEVICES, CONNECTED, 2, f"sessions.expiry_max={EXPIRY_S}s")
    outlast_cold_start()
    began = time.monotonic()
    with fleet.phase("connecting"):
        bench = fleet.start_bench()
        bench.wait_log("running", fleet.limit_s)
    with fleet.phase("offline"):
        bench.kill()
        fleet.wait(lambda: not is_any_device_connected(fleet), "all are offline")
    # On a slow machine, the first sessions expire while the last devices are still connecting.
    offline = sum(fleet.values("sessions_offline"))
    check(offline >= DEVICES or time.monotonic() - began >= EXPIRY_S,
          f"no session ends early: {offline} are left")
    check(offline > 0, "some sessions are left to expire")
    goal("sessions that expire at once", offline, at_least=DEVICES)
    for node in fleet.nodes:
        node.signal(signal.SIGSTOP)
    time.sleep(EXPIRY_S)
    with fleet.phase("expiry"):
        for node in fleet.nodes:
            node.signal(signal.SIGCONT)
        fleet.wait(lambda: not any(fleet.values("sessions_offline")), "all have expired")
    goal("CPU time of the longest iteration", fleet.longest_ms, "ms", at_most=50)


_partitions.enter_own_network()
run_tests([mass_expiry_stalls_no_node])
