"""selector_index.py - finds the subscriptions whose selectors match a path, in a time that does not
depend on the number of others.

Selectors form a trie with one level per segment. A lookup follows both the path's segment and `+`
at each level, and collects the `**` that it passes:

    devices -+- 7 --- +        devices/7/+
             +- + --- state    devices/+/state
             +- **             devices/**"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from typing import Generic, TypeVar

from .paths import has_wildcard

ROUTES_MAX = 16384  # paths whose result is cached; more than a session may have selectors

Item = TypeVar("Item")
_Rank = tuple[bool, int]  # whether the selector has a wildcard, and when the item was added


class _Node(Generic[Item]):
    """A segment. It exists only while a selector ends at it or below."""

    __slots__ = ("children", "items")

    def __init__(self) -> None:
        self.children: dict[str, _Node[Item]] = {}
        self.items: dict[Item, _Rank] = {}  # of the selector that ends here


class SelectorIndex(Generic[Item]):
    """Hashable items by their selectors, which several items may share."""

    def __init__(self) -> None:
        self._root: _Node[Item] = _Node()
        self._serials = count()
        self._routes: dict[str, tuple[Item, ...]] = {}

    def add(self, selector: str, item: Item) -> None:
        """Adds an item that the index does not have."""
        node = self._root
        for segment in selector.split("/"):
            node = node.children.get(segment) or node.children.setdefault(segment, _Node())
        node.items[item] = has_wildcard(selector), next(self._serials)
        self._routes.clear()

    def remove(self, selector: str, item: Item) -> None:
        """Removes an item that was added with this selector."""
        segments, trail = selector.split("/"), [self._root]
        for segment in segments:
            trail.append(trail[-1].children[segment])
        del trail[-1].items[item]
        while segments and not (trail[-1].items or trail[-1].children):
            trail.pop()
            del trail[-1].children[segments.pop()]
        self._routes.clear()

    def get(self, selector: str) -> list[Item]:
        """Returns the items of exactly this selector, oldest first."""
        node = self._find(selector)
        return [] if node is None else list(node.items)

    def matching(self, path: str) -> tuple[Item, ...]:
        """Returns the items whose selectors match: those without a wildcard first, and otherwise
        the oldest first."""
        found = self._routes.get(path)
        if found is None:
            if len(self._routes) >= ROUTES_MAX:
                self._routes.clear()
            found = self._routes[path] = self._match(path)
        return found

    def overlaps_another(self, selector: str) -> bool:
        """Returns whether some path matches both this selector and a different one in the index."""
        own = self._find(selector)
        return any(node is not own for node in self._overlapping(selector.split("/")))

    def _find(self, selector: str) -> _Node[Item] | None:
        node = self._root
        for segment in selector.split("/"):
            if segment not in node.children:
                return None
            node = node.children[segment]
        return node

    def _match(self, path: str) -> tuple[Item, ...]:
        ranks: dict[Item, _Rank] = {}
        level = [self._root]
        for segment in path.split("/"):
            parents, level = level, []
            for node in parents:
                children = node.children
                if "**" in children:
                    ranks.update(children["**"].items)
                if segment in children:
                    level.append(children[segment])
                if "+" in children and segment != "+":
                    level.append(children["+"])
        for node in level:
            ranks.update(node.items)
            if "**" in node.children:
                ranks.update(node.children["**"].items)
        return tuple(sorted(ranks, key=ranks.__getitem__) if len(ranks) > 1 else ranks)

    def _overlapping(self, segments: list[str]) -> Iterator[_Node[Item]]:
        """Yields the ends of the selectors that share a path with these segments. The search is
        depth first, so that the first result does not wait for the others."""
        stack = [(iter((self._root,)), 0)]
        while stack:
            siblings, depth = stack[-1]
            node = next(siblings, None)
            if node is None:
                stack.pop()
                continue
            children = node.children
            segment = segments[depth] if depth < len(segments) else None
            if node.items and segment in (None, "**"):
                yield node
            if "**" in children and children["**"].items:
                yield children["**"]
            if segment in ("+", "**"):
                stack.append((iter(children.values()), depth + (segment == "+")))
            elif segment is not None:
                stack.append((filter(None, (children.get(segment), children.get("+"))), depth + 1))
