"""Requests by filter to 300 MQTT devices, while some are silent or their node is lost."""

from _fleet import SCENARIOS, with_fleet
from _mesh import run_tests

run_tests([with_fleet(300, scenario) for scenario in SCENARIOS])
