"""_exceptions.py - the manual's table of what a move does not keep."""

import os
import re
from typing import NamedTuple

from _mesh import SOURCE, check
from _plan import CAUSES, KINDS

PAGE = "docs/reference/guarantees.md"
HEADER = "| Lost | Sessions | Causes | Reported by |"
# The manual does not distinguish one drain from several, nor the kinds of restart.
CAUSE_WORDS = {"drain": {"drain", "lagging-drain", "overlapping-drains"},
               "restart": {"restart", "outdated-restart"} & set(CAUSES)}


class Row(NamedTuple):
    what: str
    kinds: frozenset
    causes: frozenset
    reports: frozenset

    def excuses(self, case, what, reports):
        return (what.lower() == self.what and case["kind"] in self.kinds and
                case["cause"] in self.causes and
                not self.reports.isdisjoint(report.lower() for report in reports))


def read():
    """Returns the table, with a row for each of the things that one of its rows lists."""
    with open(os.path.join(SOURCE, PAGE)) as file:
        lines = file.read().partition(HEADER)[2].partition("\n\n")[0].strip().splitlines()[1:]
    rows = []
    for line in lines:
        cells = re.sub(r"\[(.*?)\]\(.*?\)", r"\1", line).lower().strip("| ").split(" | ")
        lost, kinds, causes, reports = (re.split(r", or |, | or ", cell) for cell in cells)
        kinds = frozenset(KINDS if kinds == ["all"] else kinds)
        causes = frozenset(CAUSES if causes == ["all"] else
                           (each for word in causes for each in CAUSE_WORDS.get(word, [word])))
        check(kinds <= set(KINDS) and causes <= set(CAUSES), f"{PAGE} has a valid row: {line}")
        rows += [Row(what, kinds, causes, frozenset(reports)) for what in lost]
    check(rows, f"{PAGE} has the table")
    return rows
