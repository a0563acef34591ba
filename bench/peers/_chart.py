"""_chart.py - draws a line chart as SVG. It has its own background, so it suits any page theme."""

import math
from html import escape

WIDTH, HEIGHT = 640, 360
LEFT, RIGHT, TOP, BOTTOM = 56, 584, 96, 304
LINE_HEIGHT = 15
COLORS = ("#0b6bcb", "#b45309", "#333333")  # distinct with color blindness


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {style}>{escape(words)}</text>'


def grid_step(highest: float) -> float:
    """Returns a round step of which at most five reach `highest`."""
    unit = 10.0 ** math.floor(math.log10(highest / 5))
    return next(unit * factor for factor in (1, 2, 5, 10) if 5 * unit * factor >= highest)


def spread_labels(baselines: dict[str, float]) -> dict[str, float]:
    """Moves each label up until it clears the one below it."""
    spread, limit = {}, math.inf
    for name in sorted(baselines, key=lambda name: -baselines[name]):
        spread[name] = min(baselines[name], limit)
        limit = spread[name] - LINE_HEIGHT
    return spread


def line_chart(title: str, subtitle: str, x_label: str,
               series: dict[str, list[tuple[int, float]]]) -> str:
    """Returns a chart of up to three lines with the same x values. The y axis begins at 0. Only
    the last values get labels, beside the plot, where they cover no line."""
    xs = [x for x, _ in next(iter(series.values()))]
    highest = 1.1 * max(y for points in series.values() for _, y in points)
    step = grid_step(highest)
    steps = math.ceil(highest / step)

    def locate(x: float, y: float) -> tuple[float, float]:
        return (LEFT + 24 + (RIGHT - LEFT - 24) * (x - min(xs)) / (max(xs) - min(xs)),
                BOTTOM - (BOTTOM - TOP) * y / (steps * step))

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" '
             f'width="{WIDTH}" role="img" font-family="sans-serif" font-size="13" fill="#444">',
             f"<title>{escape(title)}</title>",
             f'<rect width="{WIDTH}" height="{HEIGHT}" rx="6" fill="#fff"/>',
             text(20, 30, title, 'font-size="16" font-weight="bold" fill="#111"'),
             text(20, 50, subtitle),
             text((LEFT + RIGHT) / 2, BOTTOM + 42, x_label, 'text-anchor="middle"')]
    for line in range(steps + 1):
        level = locate(xs[0], line * step)[1]
        parts += [f'<path d="M{LEFT} {level:.0f}H{RIGHT}" stroke="{"#ddd" if line else "#888"}"/>',
                  text(LEFT - 8, level + 4, f"{line * step:g}", 'text-anchor="end"')]
    parts += [text(locate(x, 0)[0], BOTTOM + 20, str(x), 'text-anchor="middle"') for x in xs]
    baselines = spread_labels({name: locate(*points[-1])[1] + 4 for name, points in series.items()})
    for index, (name, points) in enumerate(series.items()):
        color, dashes = COLORS[index], ' stroke-dasharray="7 4"' if index == 1 else ""
        path = " ".join("{:.1f},{:.1f}".format(*locate(*point)) for point in points)
        parts.append(f'<polyline points="{path}" fill="none" stroke="{color}" '
                     f'stroke-width="2.5"{dashes}/>')
        parts += [f'<circle cx="{left:.1f}" cy="{top:.1f}" r="4" fill="{color}"/>'
                  for left, top in (locate(*point) for point in points)]
        parts.append(text(RIGHT + 10, baselines[name],
                          f"{points[-1][1]:.{0 if highest > 100 else 1}f}",
                          f'font-weight="bold" fill="{color}"'))
        legend = 20 + sum(56 + 8 * len(before) for before in list(series)[:index])
        parts += [f'<path d="M{legend} 68h24" stroke="{color}" stroke-width="2.5"{dashes}/>',
                  text(legend + 30, 72, name, f'font-weight="bold" fill="{color}"')]
    return "\n".join([*parts, "</svg>"])
