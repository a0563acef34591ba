"""references.py - generates the configuration, metrics, log event and command references, and the
table of the production checklist.

    cmake --build build/release --target references

Each page keeps its handwritten introduction; everything below MARK is replaced. With --check,
nothing is written, and the exit code is 1 if a page is out of date."""

import argparse
import difflib
import itertools
import pathlib
import re
import subprocess
import sys
import textwrap
from collections.abc import Iterable, Sequence

import help_text

ROOT = pathlib.Path(__file__).resolve().parents[1]
MARK = "<!-- Generated below this line by the build target `references`. Do not edit. -->\n"
PROGRAMS = ("weftd", "weftctl", "weftbench", "weftsim", "weft-hooks")
SKIPPED = 77
# Flags that are not spelled like their setting.
DERIVED = dict.fromkeys(("topics.file", "shared.file"), "see description")
FLAGS = {"seeds": "--seed", "web.on": "--web", "curve.key_file": "--key",
         "curve.peers": "--peers", "curve.clients": "--clients"}
# Sections by the first part of a setting's name. All other settings go into the first one.
SECTIONS = {
    "Node and network": (),
    "Web port": ("web",),
    "Encryption": ("curve",),
    "Authentication and authorization": ("auth", "jwt", "permissions", "shared"),
    "Sessions and requests": ("sessions", "limits", "copies", "requests", "stop", "drain"),
    "Topics and presence": ("topics", "rooms"),
    "Memory": ("memory",),
    "Gossip": ("gossip",),
}


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def plain(text: str) -> str:
    """Escapes what Markdown would interpret outside code spans."""
    parts = re.split(r"(`[^`]*`)", text)
    parts[::2] = [re.sub(r"[*\[\\]", r"\\\g<0>", part).replace("<", "&lt;") for part in parts[::2]]
    return "".join(parts)


def table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |"
             for row in (heads, *rows)]
    return "\n".join([lines[0], "|---" * len(heads) + "|", *lines[1:]])


def rows_of(data: str, kind: str) -> list[list[str]]:
    return [line.split("\t")[1:] for line in data.splitlines() if line.startswith(kind + "\t")]


def setting_range(kind: str, least: str, most: str) -> str:
    if kind in ("SWITCH", "LEVEL"):
        return ""
    if kind in ("TEXT", "PATH", "LIST_OF", "LISTS", "RATES"):
        return f"{'List, ' if kind == 'LIST_OF' else ''}{least} to {most} bytes"
    return f"{least} to {most}"


def configuration(data: str, weftd: help_text.Help) -> list[str]:
    flags = {option.long for _, options in weftd.groups for option in options}
    sections: dict[str, list[list[str]]] = {title: [] for title in SECTIONS}
    for key, kind, default, least, most, reloads, description in rows_of(data, "setting"):
        flag = FLAGS.get(key, "--" + key.replace(".", "-"))
        title = next((title for title, parts in SECTIONS.items() if key.split(".")[0] in parts),
                     next(iter(SECTIONS)))
        sections[title].append([code(key) + (f", {code(flag)}" if flag in flags else ""),
                                DERIVED.get(key) or code(default),
                                setting_range(kind, least, most), reloads, description])
    heads = ("Setting, flag", "Default", "Range", "Reloadable", "Description")
    return [f"## {title}\n\n{table(heads, rows)}" for title, rows in sections.items()]


def checklist(data: str) -> list[str]:
    known = {key: (code(default) or "none", reloads or "no")
             for key, _, default, _, _, reloads, _ in rows_of(data, "setting")}
    rows = [[code(f'"{key}": {value},'), *known[key], consequence]
            for key, value, consequence in rows_of(data, "deployment")]
    heads = ("Line", "Default", "Reloadable", "Consequence of the default")
    return ["## Deployment settings", table(heads, rows)]


def labels(data: str, metric: str) -> str:
    """Lists a metric's labels, with their values if there is a fixed choice."""
    found: dict[str, dict[str, None]] = {}
    for series in re.findall(rf"^{metric}(?:_count)?{{(.*)}}", data, re.MULTILINE):
        for name, value in re.findall(r'(\w+)="(.*?)"', series):
            found.setdefault(name, {})["" if name == "path" else value] = None
    return "; ".join(code(name) + (f" ({', '.join(values)})" if len(values) > 1 else "")
                     for name, values in found.items())


def metrics(data: str) -> list[str]:
    found = re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)$", data, re.MULTILINE)
    blocks = []
    for kind in ("gauge", "histogram", "counter"):
        rows = [[code(name), f"{text} Labels: {named}." if (named := labels(data, name)) else text]
                for name, text, its_kind in sorted(found) if its_kind == kind]
        blocks += [f"## {kind.title()}s", table(("Metric", "Description"), rows)]
    names = {name for name, _, _ in found}
    rows = [[code(name), text] for name, text in sorted(rows_of(data, "counter"))
            if f"weft_{name}_total" not in names]
    return [*blocks, "## Other names in node stats", table(("Counter", "Description"), rows)]


def log_events(data: str) -> list[str]:
    events = rows_of(data, "event")
    listed = {(level, event) for event, level, *_ in events}
    for path in sorted((ROOT / "daemon").rglob("*.c")):
        for level, event in re.findall(r'LOGGER_(ERROR|WARN|INFO|DEBUG),\s+"([\w-]+)"',
                                       path.read_text(encoding="utf-8")):
            if (level.lower(), event) not in listed:
                sys.exit(f"{path}: add the event {event} to LOG_CATALOG_LIST")
    rows = []
    for event, level, keys, meaning, hint in sorted(events, key=lambda row: row[0]):
        if level in ("warn", "error") and not hint and "why" not in keys.split():
            sys.exit(f"the event {event} needs a hint or a why field")
        rows.append([code(event), level, code(keys),
                     f"{meaning} Hint: {plain(hint)}." if hint else meaning])
    return ["## Events", table(("Event", "Level", "Fields", "Meaning"), rows)]


def option_row(option: help_text.Option) -> list[str]:
    argument = f"={option.argument}" if option.argument else ""
    long = option.long + (f"[{argument}]" if option.is_optional else argument)
    return [", ".join(code(name) for name in (option.short, long) if name), plain(option.text)]


def command(heading: str, own: help_text.Help, inherited: set[help_text.Option]) -> list[str]:
    """Renders one --help text without the options in `inherited`."""
    blocks = [heading, textwrap.fill(plain(own.summary), 100, break_on_hyphens=False),
              "\n".join(["```text", *own.usage, "```"])]
    for title, options in own.groups:
        rows = [option_row(option) for option in options if option not in inherited]
        if rows:
            blocks.append(table(("Option", title[:1].upper() + title[1:] or "Description"), rows))
    for is_example, lines in itertools.groupby(own.rest, lambda line: line.startswith("  ")):
        if is_example:
            blocks.append("\n".join(["```text", *(line[2:] for line in lines), "```"]))
        else:
            blocks += [textwrap.fill(plain(line), 100, break_on_hyphens=False)
                       for line in lines if line]
    return blocks


def cli(programs: pathlib.Path) -> list[str]:
    blocks = []
    for name in PROGRAMS:
        own = help_text.read(programs / name)
        blocks += command(f"## {name}", own, set())
        common = {option for _, options in own.groups for option in options}
        for words, _ in own.verbs:
            verb = help_text.read(programs / name, *words.split())
            blocks += command(f"### {name} {words}", verb, common)
    return blocks


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("programs", type=pathlib.Path, help="directory of the built programs")
    parser.add_argument("data", help="the program reference_data")
    parser.add_argument("--check", action="store_true")
    arguments = parser.parse_args()
    data = subprocess.run([arguments.data], check=True, capture_output=True, text=True).stdout
    weftd = help_text.read(arguments.programs / "weftd")
    pages = {"reference/configuration": configuration(data, weftd),
             "reference/metrics": metrics(data), "reference/log-events": log_events(data),
             "operations/production-checklist": checklist(data)}
    missing = [name for name in PROGRAMS if not (arguments.programs / name).exists()]
    if not missing:
        pages["reference/cli"] = cli(arguments.programs)
    is_stale = False
    for name, blocks in pages.items():
        path = ROOT / "docs" / f"{name}.md"
        old = path.read_text(encoding="utf-8")
        new = old[:old.index(MARK)] + "\n".join([MARK, "\n\n".join(blocks)]) + "\n"
        if not arguments.check:
            path.write_text(new, encoding="utf-8")
        elif new != old:
            is_stale = True
            print(*difflib.unified_diff(old.splitlines(), new.splitlines(), n=0, lineterm=""),
                  f"{path} is out of date: build the target `references`", sep="\n")
    if missing and not is_stale:
        print(f"SKIPPED: cli.md needs {', '.join(missing)}")
        return SKIPPED if arguments.check else 0
    return int(is_stale)


if __name__ == "__main__":
    sys.exit(main())
