"""The scenarios of fleet.py with 10,000 devices, and requests to them with a deadline of 2 s."""

from _fleet import SCENARIOS, Fleet, names_of, with_fleet
from _mesh import check, run_tests

DEADLINE_S, REPEATS = 2, 3


async def all_answer_within_the_deadline(fleet: Fleet) -> None:
    before_s = fleet.devices.call("cpu_s")
    for _ in range(REPEATS):
        fleet.verify_complete(await fleet.ask(DEADLINE_S), fleet.all)
    used_s = fleet.devices.call("cpu_s") - before_s
    print(f"  the devices used {used_s / REPEATS:.2f} s of CPU time per request")


async def only_silent_devices_miss_the_deadline(fleet: Fleet) -> None:
    fleet.devices.call("silence", fleet.third)
    for _ in range(REPEATS):
        result = await fleet.ask(DEADLINE_S)
        fleet.verify_complete(result, fleet.all - fleet.third)
        check(result.names("TIMEOUT") == names_of(fleet.third), f"the silent time out: {result}")


run_tests([with_fleet(10_000, scenario) for scenario in (
    *SCENARIOS, all_answer_within_the_deadline, only_silent_devices_miss_the_deadline)])
