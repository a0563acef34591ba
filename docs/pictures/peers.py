#!/usr/bin/env python3
"""Draws peers.svg, which compares weft with NATS and Socket.IO, from the benchmark page.

    docs/pictures/peers.py            redraws the chart after the page has changed
    docs/pictures/peers.py --check    verifies the chart and the README's figures against the page
"""

from __future__ import annotations

import sys
from html import escape
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).resolve().parent
FIGURES = FOLDER.parent / "reference" / "benchmarks.md"
SCALING = FOLDER.parent / "operations" / "scaling.md"
README = FOLDER.parent.parent / "README.md"
PICTURE = FOLDER / "peers.svg"
SECTION = "10,000 WebSockets on one node"
# Labels of the table's rows, with their titles and units in the chart.
ROWS = {
    "CPU per request, µs": ("CPU time per request", "µs"),
    "CPU per delivery, µs": ("CPU time per delivered update", "µs"),
    "Memory per client, KiB": ("Memory per client", "KiB"),
    "Delivery latency, p99, ms": ("Delivery latency, p99", "ms"),
}
WIDTH, MARGIN, HEAD = 880, 24, 74
PANEL_WIDTH, PANEL_HEIGHT, BAR_HEIGHT = 400, 122, 18
NAME_WIDTH, NUMBER_WIDTH = 74, 76

STYLE = """
    .paper { fill: #ffffff; stroke: #d0d7de }
    text { font: 14px system-ui, 'Segoe UI', Roboto, 'Noto Sans', sans-serif; fill: #1f2328 }
    .title { font-size: 17px; font-weight: 600 }
    .quiet { fill: #59636e }
    .weft { fill: #0969da } .peer { fill: #a9b4c0 }
    .strong { font-weight: 600 }
    @media (prefers-color-scheme: dark) {
        .paper { fill: #0d1117; stroke: #30363d } text { fill: #e6edf3 } .quiet { fill: #9198a1 }
        .weft { fill: #4493f8 } .peer { fill: #545d68 }
    }"""


class Panel(NamedTuple):
    title: str
    unit: str
    bars: list[tuple[str, float]]


def cells(line: str) -> list[str]:
    return [cell.strip() for cell in line.strip().strip("|").split("|")]


def read_table(page: str, heading: str) -> list[list[str]]:
    """Returns the rows of the first table after a heading, starting with the header."""
    section = page.split(f"# {heading}\n", 1)[1]
    table = section[section.index("\n|") + 1:].split("\n\n", 1)[0]
    return [cells(line) for line in table.splitlines()]


def read_figure(page: str, heading: str, column: str, *row_start: str) -> str:
    """Returns the cell in the named column of the row that starts with the given cells."""
    header, *rows = read_table(page, heading)
    row = next(row for row in rows if tuple(row[:len(row_start)]) == row_start)
    return row[header.index(column)]


def read_range(page: str, label: str, *cells_within: str) -> str:
    """Returns the range in the row of "Ranges" that has the label. Exits unless the range includes
    the first number of each given cell, so that a new measurement cannot leave it outdated."""
    text = next(row[1] for row in read_table(page, "Ranges") if label in row[0])
    low, high = map(float, text.split(" to "))
    for cell in cells_within:
        if not low <= float(cell.split()[0]) <= high:
            sys.exit(f"{FIGURES} gives the range {text} for '{label}', but {cell} was measured")
    return text


def headline_results(page: str) -> list[str]:
    """Returns the results that the README's performance table must show, row by row."""
    pools = [float(row[-1].split()[0]) for row in read_table(page, "Pools")[2:]]
    round_trip = read_range(page, "Round trip",
                            read_figure(page, "Latency", "÷ asap", "Two nodes", "WebSocket", "p50"))
    requests = read_range(page, "Requests/s", read_figure(page, SECTION, "÷ NATS", "Requests/s"))
    memory = page.split("an idle client takes ")[1].split()[0]
    crash, freeze = (read_range(page, event, read_figure(
        page, "Failure detection compared with Serf", "weft", f"{event} detected by all, s"))
        for event in ("Dead process", "Silent node"))
    mqtt = read_range(page, "MQTT", read_figure(page, "MQTT", "÷ FlashMQ", "Pipelined", "1"))
    fleet = SCALING.read_text(encoding="utf-8").split("| Each device reconnects")[1]
    longest = read_range(page, "Longest iteration", cells(fleet.splitlines()[0])[-1])
    return [f"{min(pools):.2f} to {max(pools):.2f} of the CPU time of a NATS queue group, "
            "depending on the load; measured on one host",
            f"{round_trip} times as long as with NATS",
            f"{requests} times the requests/s of NATS; {memory} bytes per idle client",
            f"{crash} s for a dead process, {freeze} s for a silent machine",
            f"{mqtt} of FlashMQ's CPU time",
            f"Nothing acknowledged is lost; the longest loop iteration takes {longest} ms "
            "of CPU time"]


def read_panels(page: str) -> list[Panel]:
    """Takes the figures of ROWS out of the section's table."""
    table = read_table(page, SECTION)
    systems = table[0][1:4]
    panels = []
    for start, (title, unit) in ROWS.items():
        row = next(row for row in table if row[0].startswith(start))
        numbers = [float(cell.replace(",", "")) for cell in row[1:4]]
        panels.append(Panel(title, unit, list(zip(systems, numbers))))
    return panels


def draw_panel(panel: Panel, left: int, top: int) -> list[str]:
    most = max(number for _, number in panel.bars)
    room = PANEL_WIDTH - NAME_WIDTH - NUMBER_WIDTH
    lines = [f'<text x="{left}" y="{top + 14}" class="quiet">{escape(panel.title)}</text>']
    for place, (system, number) in enumerate(panel.bars):
        y = top + 28 + place * (BAR_HEIGHT + 9)
        is_weft = system == "weft"
        bar = max(2, round(room * number / most))
        weight = ' class="strong"' if is_weft else ""
        lines += [
            f'<text x="{left}" y="{y + 14}"{weight}>{escape(system)}</text>',
            f'<rect x="{left + NAME_WIDTH}" y="{y}" width="{bar}" height="{BAR_HEIGHT}" rx="3" '
            f'class="{"weft" if is_weft else "peer"}"/>',
            f'<text x="{left + NAME_WIDTH + bar + 8}" y="{y + 14}"{weight}>{number:g} '
            f'{panel.unit}</text>',
        ]
    return lines


def draw(panels: list[Panel]) -> str:
    height = HEAD + (len(panels) + 1) // 2 * PANEL_HEIGHT + MARGIN // 2
    said = "; ".join(f"{panel.title}: " + ", ".join(
        f"{system} {number:g} {panel.unit}" for system, number in panel.bars) for panel in panels)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" role="img">',
        f"<title>{escape(said)}</title>",
        f"<style>{STYLE}\n</style>",
        f'<rect x=".5" y=".5" width="{WIDTH - 1}" height="{height - 1}" rx="8" class="paper"/>',
        f'<text x="{MARGIN}" y="34" class="title">One node with 10,000 WebSocket clients</text>',
        f'<text x="{MARGIN}" y="55" class="quiet">Lower is better.</text>',
    ]
    for place, panel in enumerate(panels):
        left = MARGIN + place % 2 * (PANEL_WIDTH + MARGIN)
        lines += draw_panel(panel, left, HEAD + place // 2 * PANEL_HEIGHT)
    return "\n".join([*lines, "</svg>", ""])


def main() -> int:
    page = FIGURES.read_text(encoding="utf-8")
    picture = draw(read_panels(page))
    if sys.argv[1:] != ["--check"]:
        PICTURE.write_text(picture, encoding="utf-8")
        return 0
    if PICTURE.read_text(encoding="utf-8") != picture:
        print(f"{PICTURE} shows other figures than {FIGURES}: run docs/pictures/peers.py")
        return 1
    quoted = [row[-1] for row in read_table(README.read_text(encoding="utf-8"), "Performance")[2:]]
    if quoted != headline_results(page):
        print(f"{README} quotes {quoted}, but {FIGURES} has {headline_results(page)}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
