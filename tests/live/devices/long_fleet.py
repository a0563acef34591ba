"""The scenarios of fleet.py with thousands of devices, which should answer within 2 s."""

from _fleet import SCENARIOS, Fleet, names_of, with_fleet
from _mesh import check, goal, run_tests, sized

DEVICES = sized(3000, 10_000)  # more responses than the caller's queue admits at once
REPEATS = sized(1, 3)
GOAL_S = 2
DEADLINE_S = 10  # long enough for a busy machine, so that only silent devices miss it


def report_last_answer(fleet: Fleet, what: str) -> None:
    goal(what, max(result.answered_s for result in fleet.results), "s", at_most=GOAL_S)


async def all_answer_within_the_deadline(fleet: Fleet) -> None:
    before_s = fleet.devices.call("cpu_s")
    for _ in range(REPEATS):
        fleet.verify_complete(await fleet.ask(DEADLINE_S), fleet.all)
    used_s = fleet.devices.call("cpu_s") - before_s
    print(f"  the devices used {used_s / REPEATS:.2f} s of CPU time per request")
    report_last_answer(fleet, f"last answer of {DEVICES} devices")


async def only_silent_devices_miss_the_deadline(fleet: Fleet) -> None:
    fleet.devices.call("silence", fleet.third)
    for _ in range(REPEATS):
        result = await fleet.ask(DEADLINE_S)
        fleet.verify_complete(result, fleet.all - fleet.third)
        check(result.names("TIMEOUT") == names_of(fleet.third), f"the silent time out: {result}")
    report_last_answer(fleet, f"last answer of {DEVICES} devices, a third of them silent")


run_tests([with_fleet(DEVICES, scenario) for scenario in (
    *SCENARIOS, all_answer_within_the_deadline, only_silent_devices_miss_the_deadline)])
