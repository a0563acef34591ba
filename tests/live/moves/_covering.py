"""_covering.py - deterministic covering arrays, built greedily.

A row is a dict that gives each factor a value. A combination is a tuple of (factor, value) pairs in
the order of the factors, and a row covers it if it has all of those values."""

import itertools
import random


def combinations(factors, strength, is_valid):
    """Returns the valid combinations of so many factors. is_valid takes a partial row."""
    return {tuple(zip(names, values)) for names in itertools.combinations(factors, strength)
            for values in itertools.product(*(factors[name] for name in names))
            if is_valid(dict(zip(names, values)))}


def covered(row, factors, strength):
    return set(itertools.combinations([(name, row[name]) for name in factors], strength))


def cover(factors, wanted, is_valid, fixed=(), attempts=1):
    """Yields rows with the values of `fixed` until they cover all wanted combinations that agree
    with those values, and removes these from `wanted`. Each row is the best of so many attempts."""
    fixed, dice = dict(fixed), random.Random(len(wanted))
    left = sorted(each for each in wanted if all(fixed.get(name, v) == v for name, v in each))

    def attempt(seed):
        row, alive = {**fixed, **dict(seed)}, left
        for name in sorted(factors, key=lambda name: (name not in row, dice.random())):
            if name not in row:
                # A combination counts for more the closer it is to being covered.
                gain = dict.fromkeys(factors[name], 0.0)
                for each in alive:
                    for factor, value in each:
                        if factor == name:
                            gain[value] += 4.0 ** -sum(other not in row for other, _ in each)
                row[name] = max((v for v in gain if is_valid({**row, name: v})),
                                key=lambda value: (gain[value], dice.random()))
            others = {(name, value) for value in factors[name] if value != row[name]}
            alive = [each for each in alive if others.isdisjoint(each)]
        return row, set(alive)

    while left := [each for each in left if each in wanted]:
        seeds = [each for each in left if is_valid({**fixed, **dict(each)})]
        if not seeds:
            return
        row, gained = max((attempt(dice.choice(seeds)) for _ in range(attempts)),
                          key=lambda pair: len(pair[1]))
        wanted -= gained
        yield row
