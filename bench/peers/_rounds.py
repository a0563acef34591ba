"""_rounds.py - lets systems take turns in rounds, and prints the rounds' figures as a table."""

import statistics
from collections.abc import Iterator


def turns(names: list[str], rounds: int) -> Iterator[tuple[int, list[str]]]:
    for number in range(rounds):
        first = number % len(names)
        yield number + 1, names[first:] + names[:first]


def summary(values: list[float], digits: int = 2) -> str:
    median = f"{statistics.median(values):,.{digits}f}"
    return median if len(values) == 1 else \
        f"{median} ({min(values):,.{digits}f}-{max(values):,.{digits}f})"


def print_table(heads: list[str], rows: list[list[str]]) -> None:
    print(f"\n| {' | '.join(heads)} |\n|" + "---|" * len(heads))
    for row in rows:
        print(f"| {' | '.join(row)} |")


def numbers(text: str) -> list[int]:
    return [int(word) for word in text.split(",")]
