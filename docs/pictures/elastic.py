"""Draws the samples of tests/live/soak/long_scaling.py: elastic.py <SAMPLES >elastic.svg"""

import json
import sys

WIDTH, HEIGHT, LEFT, TOP = 700, 240, 50, 40
COLORS = ("#1f77b4", "#ff7f0e", "#2ca02c", "#d62728", "#9467bd", "#8c564b", "#e377c2", "#17becf")


def draw(samples: list[tuple[float, dict[str, int]]]) -> None:
    seconds = samples[-1][0]
    most = (max(max(counts.values()) for _, counts in samples) // 100 + 1) * 100

    def x_of(at: float) -> int:
        return round(LEFT + WIDTH * at / seconds)

    def y_of(count: int) -> int:
        return round(TOP + HEIGHT * (1 - count / most))

    print('<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 780 320" font-size="12"'
          ' font-family="sans-serif">\n<rect width="780" height="320" fill="white"/>\n'
          f'<text x="{LEFT}" y="22">Sessions per node, connected and offline</text>')
    for count in range(0, most + 1, 100):
        print(f'<path d="M{LEFT} {y_of(count)}h{WIDTH}" stroke="#ddd"/>\n'
              f'<text x="{LEFT - 8}" y="{y_of(count) + 4}" text-anchor="end">{count}</text>')
    for at in range(0, int(seconds), 300):
        print(f'<text x="{x_of(at)}" y="300" text-anchor="middle">{at // 60} min</text>')
    for index, node in enumerate(dict.fromkeys(name for _, counts in samples for name in counts)):
        points = " ".join(f"{x_of(at)},{y_of(counts[node])}"
                          for at, counts in samples if node in counts)
        print(f'<polyline fill="none" stroke="{COLORS[index % len(COLORS)]}" points="{points}"/>')
    print("</svg>")


draw(json.load(sys.stdin))
