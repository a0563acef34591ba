"""Plants the bugs of planted_bugs.txt, where the form of that table is explained.

    _plant.py check            checks the table: the lines to find stand once in their file, and
                               each simulated invariant and each checker has a bug
    _plant.py copy FILE COPY   writes a copy of a source with all its bugs
    _plant.py names COPY       writes what takes the place of planted.c: the bugs' names
    _plant.py list [BUG..]     prints the table for _planted.sh, a line for each bug
    _plant.py found BUG TEXT   records in the table the seed and faults that find a bug
"""

from __future__ import annotations

import pathlib
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field

TABLE = "tests/sim/planted_bugs.txt"
MANUAL = "tests/invariants.md"
FIELDS = ("breaks", "check", "proves", "options", "found")


@dataclass
class Place:
    """Lines of a file that are replaced by others."""

    file: str
    line: int  # in the table
    old: str = ""
    new: str = ""


@dataclass
class Bug:
    """A block of the table. Numbers count from 1."""

    name: str
    number: int
    line: int
    what: str
    fields: dict[str, str] = field(default_factory=dict)
    places: list[Place] = field(default_factory=list)


def read_table(root: pathlib.Path) -> list[Bug]:
    """Returns the bugs. Raises ValueError at a line that has no meaning where it stands."""
    bugs: dict[str, Bug] = {}
    bug: Bug | None = None
    place: Place | None = None
    for number, line in enumerate((root / TABLE).read_text().splitlines(), 1):
        word, _, rest = line.partition(" ")
        if place and line and line[0] in " -+":
            place.old += line[1:] + "\n" if line[0] != "+" else ""
            place.new += line[1:] + "\n" if line[0] != "-" else ""
            continue
        place = None
        named = re.fullmatch(r"bug (\w+): (.+)", line)
        if named and named[1] not in bugs:
            bug = bugs[named[1]] = Bug(named[1], len(bugs) + 1, number, named[2])
        elif bug and re.fullmatch(r"in \S+\.c", line):
            place = Place(rest, number)
            bug.places.append(place)
        elif bug and word in FIELDS:
            bug.fields[word] = rest
        elif line and word != "#":
            raise ValueError(f"{TABLE}:{number}: this line has no meaning here, or its name is "
                             "taken; the top of the file explains the form")
    return list(bugs.values())


def plant(root: pathlib.Path, bugs: list[Bug], file: str) -> tuple[str, list[str]]:
    """Returns the file's text with all its bugs, and an error for each place that is not found."""
    text = "\n" + (root / file).read_text() if (root / file).exists() else ""
    errors = []
    for bug in bugs:
        for place in [place for place in bug.places if place.file == file]:
            times = text.count("\n" + place.old) if place.old else 0
            if times == 1:
                new = re.sub(r"\bPLANTED\b", f"(planted_bug == {bug.number})", place.new)
                text = text.replace("\n" + place.old, "\n" + new)
            else:
                errors.append(f"{TABLE}:{place.line}: the lines to find stand {times} times in "
                              f"{file}; write them as they are there now, with enough of their "
                              "neighbours that they stand there once")
    return text[1:], errors


def read_invariants(manual: str) -> dict[str, str]:
    """Returns the column "Checkers" of the invariants by label. It is empty for an invariant
    that is not simulated. A row may have several labels, as in "I8, I9 S" and "I11 to I15"."""
    checkers: dict[str, str] = {}
    for labels, cell in re.findall(r"^\| (I\d[^|]*)\|[^|]*\|([^|]*)\|", manual, re.MULTILINE):
        for first, last in re.findall(r"I(\d+)(?: to I(\d+))?", labels):
            for number in range(int(first), int(last or first) + 1):
                checkers[f"I{number}"] = cell.strip()
    return {label: checkers.get(cell.removeprefix("As "), cell) for label, cell in checkers.items()}


def check_invariants(bugs: list[Bug], manual: str) -> Iterator[str]:
    """Finds simulated invariants without a bug, and bugs whose invariant is not simulated."""
    simulated = [label for label, checkers in read_invariants(manual).items() if checkers]
    broken = set()
    for bug in bugs:
        for label in bug.fields.get("breaks", "").replace(",", " ").split():
            broken.add(label)
            if label not in simulated:
                yield (f"{TABLE}:{bug.line}: {bug.name} breaks {label}, for which {MANUAL} lists "
                       "no checker")
    for label in simulated:
        if label not in broken:
            yield f"{MANUAL}: {label} has a checker, but no bug of {TABLE} breaks it; plant one"


def check_checkers(root: pathlib.Path, bugs: list[Bug]) -> Iterator[str]:
    """Finds checkers for which CI runs no bug. A checker is a source of the simulator that is named
    check_* or that is listed for an invariant."""
    listed = " ".join(read_invariants((root / MANUAL).read_text()).values())
    proven = {bug.fields.get("proves") for bug in bugs if "check" in bug.fields}
    for name in sorted(path.stem for path in (root / TABLE).parent.rglob("*.c")):
        if (name.startswith("check_") or f"`{name}`" in listed) and name not in proven:
            yield f"{TABLE}: no bug has both `proves {name}` and a `check` of that checker"


def check(root: pathlib.Path) -> Iterator[str]:
    """Finds what is wrong in the table."""
    try:
        bugs = read_table(root)
    except ValueError as error:
        yield str(error)
        return
    for bug in bugs:
        if not bug.places or "breaks" not in bug.fields:
            yield f"{TABLE}:{bug.line}: {bug.name} needs a place and the invariant that it breaks"
    for file in sorted({place.file for bug in bugs for place in bug.places}):
        yield from plant(root, bugs, file)[1]
    yield from check_invariants(bugs, (root / MANUAL).read_text())
    yield from check_checkers(root, bugs)


def write_copy(copy: str, text: str) -> None:
    """Writes a source of weftsim_bugs, unless it is there: then ninja need not compile it again."""
    path = pathlib.Path(copy)
    text = f'#include "tests/sim/simulator/planted.h"\n{text}'
    if not path.exists() or path.read_text() != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def record_seed(root: pathlib.Path, name: str, found: str) -> None:
    """Replaces the bug's `found` line, or adds one before its first place."""
    bug = next(bug for bug in read_table(root) if bug.name == name)
    lines = (root / TABLE).read_text().splitlines(keepends=True)
    head = slice(bug.line, bug.places[0].line - 1)
    kept = [line for line in lines[head] if not line.startswith("found ")]
    lines[head] = [*kept, f"found {found}\n"]
    (root / TABLE).write_text("".join(lines))


def main(arguments: list[str]) -> int:
    """Does what the first argument says; returns the exit code."""
    root = pathlib.Path(__file__).resolve().parents[2]
    errors: list[str] = []
    if arguments == ["check"]:
        errors = list(check(root))
    elif arguments[:1] == ["list"]:
        bugs = {bug.name: bug for bug in read_table(root)}
        errors = [f"{TABLE} has no bug {name}" for name in arguments[1:] if name not in bugs]
        for bug in (bugs[name] for name in arguments[1:] or bugs if name in bugs):
            print("|".join([bug.name, *(bug.fields.get(name, "") for name in FIELDS), bug.what]))
    elif len(arguments) == 3 and arguments[0] == "found":
        record_seed(root, arguments[1], arguments[2])
    elif len(arguments) == 3 and arguments[0] == "copy":
        text, errors = plant(root, read_table(root), arguments[1])
        if not errors:
            write_copy(arguments[2], text)
    elif len(arguments) == 2 and arguments[0] == "names":
        names = "".join(f'    "{bug.name}",\n' for bug in read_table(root))
        write_copy(arguments[1], "\nuint32_t planted_bug;\n"
                                 f"const char *const planted_bugs[] = {{\n{names}    0,\n}};\n")
    else:
        errors = [__doc__ or ""]
    print("\n".join(errors), end="\n" if errors else "", file=sys.stderr)
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
