"""tables.py - generates python/weft/numbers.py and fields.py from the protocol reference and the
project's version. Without arguments it is a test that compares them. After a protocol change run

    python3 tests/python/tables.py --write"""

import os
import re
import sys

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(SOURCE, "tests", "unit", "proto"))
import vectors  # noqa: E402

TARGET = os.path.join(SOURCE, "python", "weft")
PAGES = dict.fromkeys([*vectors.CLIENT_PAGES, vectors.PROTOCOL / "grants.md",
                       vectors.PROTOCOL.parent / "errors.md"])
PAGE = "\n".join(page.read_text(encoding="utf-8") for page in PAGES)

LIMITS = {"": 0, "2^32-1": 2**32 - 1, "2^64-1": 2**64 - 1}

MADE = "tests/python/tables.py makes it\nfrom the tables in docs/reference/: do not edit it."
NUMBERS = f'''"""numbers.py - the wire's numbers. {MADE}"""

from __future__ import annotations

from enum import IntEnum
from typing import TypeVar

VERSION = "{{version}}"


class Number(IntEnum):
    \"""A number with a name, which str() gives.\"""

    def __str__(self) -> str:
        return self.name


class Event(Number):
    \"""What happened. It equals its name, too: event == "opened".\"""

    def __eq__(self, other: object) -> bool:
        return other == self.name.lower() if isinstance(other, str) else int.__eq__(self, other)

    __hash__ = int.__hash__


Named = TypeVar("Named", bound=Number)


def named(numbers: type[Named], number: int) -> Named | int:
    \"""The number with its name. One that this version does not know stays as it is.\"""
    try:
        return numbers(number)
    except ValueError:
        return number
'''
FIELDS = f'''"""fields.py - the fields of the wire's messages. {MADE}"""

# schema -> its fields: tag, name, type, is required, must be understood, greatest value or most
# bytes
FIELDS: dict[str, list[tuple[int, str, str, bool, bool, int]]] = {{
'''


def section(heading):
    """The page's text below a heading, up to the next one."""
    return PAGE[PAGE.index(f"\n{heading}\n") + 1:].split("\n#")[0]


def table(header):
    """The rows of the table whose first line begins so."""
    return PAGE[PAGE.index(f"\n{header}") + 1:].split("\n\n")[0].split("\n", 2)[2]


def numbered(text, pattern):
    """Rows that name a number: [(name, number)], in the page's order."""
    return [(match["name"], int(match["number"]))
            for match in re.finditer(pattern, text, re.MULTILINE)]


def enum(name, sentence, rows):
    """One class of numbers."""
    base = "Event" if name.endswith("Event") else "Number"
    lines = [f"\n\nclass {name}({base}):", f'    """{sentence}"""\n']
    return "\n".join(lines + [f"    {key.upper()} = {number}" for key, number in rows]) + "\n"


def events(column):
    """Events of members (1) or sessions (2): the first word of their column."""
    rows = []
    for line in table("| Number | Member event |").split("\n"):
        cells = [cell.strip() for cell in line.split("|")]
        if cells[column + 1]:
            rows.append((re.match(r"`?(\w+)", cells[column + 1])[1], int(cells[1])))
    return rows


def told_in(schema, field):
    """The numbers that a field's meaning lists, such as `1 active, 2 disconnected`."""
    below = PAGE[PAGE.index(f"Fields `{schema}`:"):]
    meaning = re.search(rf"^\| \d+ \| `{field}` \|.*$", below, re.MULTILINE)[0].split("|")[-2]
    return numbered(meaning, r"(?P<number>\d+) (?P<name>\w+)")


def enums():
    """All classes of numbers that a client meets."""
    ticked = r"^\| (?P<number>\d+) \| `(?P<name>\w+)` \|"
    first = r"^\| (?P<number>\d+) (?P<name>\w+)"
    verb = r"^\| (?P<number>\d+) (?P<name>[A-Z_]+) \|"
    out = [
        ("Code", "The result of a call; 0 to 10 are outcomes of requests.",
         numbered(section("## Outcomes and errors"), ticked)),
        ("Reason", "Why a session ended.", numbered(section("## Close reasons"), ticked)),
        ("Verb", "What a COMMAND does.", numbered(PAGE, verb)),
        ("Type", "The type of a value.", numbered(table("| Value type |"), first)),
        ("Policy", "How a topic's updates are conflated for a slow subscriber.",
         numbered(table("| Policy |"), first)),
        ("Ended", "Why the delivery of a topic or selector has ended.",
         numbered(table("| Reason |"), r"^\| (?P<number>\d+) `(?P<name>\w+)`")),
        ("SessionState", "Whether a session's client is connected.",
         told_in("session_row", "state")),
        ("MemberState", "A member's state, as a node sees it.", told_in("member_row", "state")),
        ("MemberEvent", "What happened to a node.", events(1)),
        ("SessionEvent", "What happened to a session.", events(2)),
    ]
    return "".join(enum(*each) for each in out)


def fields():
    """The fields of all messages and groups on the client channel."""
    out = [FIELDS]
    for name in re.findall(r"Fields `(\w+)`:", PAGE):
        rows = []
        for line in PAGE.split(f"Fields `{name}`:")[1].split("\n\n")[1].split("\n")[2:]:
            tag, field, kind, need, limit = (cell.strip() for cell in line.split("|")[1:6])
            most = LIMITS[limit] if limit in LIMITS else int(limit)
            rows.append(f'({tag}, {field.replace("`", chr(34))}, "{kind}", {need == "required"}, '
                        f'{need == "must understand"}, {most})')
        out.append(f'    "{name}": [' + ",\n        ".join(["", *rows]).lstrip(",") + "],\n")
    return "".join(out) + "}\n"


def kinds():
    """The kinds on the client channel, and the schema of each."""
    names = re.findall(r"^### ([A-Z_]+) \((\d+)\)$", PAGE, re.MULTILINE)
    rows = sorted(((name, int(number)) for name, number in names), key=lambda row: row[1])
    out = [enum("Kind", "What a message is.", rows), "\n\n# kind -> the schema of its fields\n",
           "SCHEMAS: dict[int, str] = {\n"]
    for name, number in rows:
        schema = vectors.KINDS[name][1]
        out.append(f'    {number}: "{schema}",\n' if schema else "")
    return "".join(out) + "}\n"


def sentences():
    """What each error means, for people."""
    rows = re.findall(r"^\| (\d+) \| `\w+` \| (.+?) \|", section("## Outcomes and errors"),
                      re.MULTILINE)
    return "\n\n# code -> what it means\nSENTENCES: dict[int, str] = {\n" + \
        "".join(f'    {number}: "{text}",\n' for number, text in rows) + "}\n"


def made():
    """The files: {name: text}."""
    with open(os.path.join(SOURCE, "CMakeLists.txt"), encoding="utf-8") as file:
        version = re.search(r"project\(weft VERSION ([\d.]+)", file.read())[1]
    return {"numbers.py": NUMBERS.format(version=version) + enums() + kinds() + sentences(),
            "fields.py": fields()}


def main():
    """Writes or compares."""
    for name, text in made().items():
        path = os.path.join(TARGET, name)
        if sys.argv[1:] == ["--write"]:
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
            continue
        with open(path, encoding="utf-8") as file:
            if file.read() != text:
                sys.exit(f"python/weft/{name} differs from the protocol reference: run "
                         "python3 tests/python/tables.py --write")
    print("the Python client's tables match the protocol reference")


if __name__ == "__main__":
    main()
