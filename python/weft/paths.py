"""paths.py - what is a path, and which selectors match it."""

from __future__ import annotations

import re
from functools import lru_cache

from .callbacks import LOG
from .errors import Error
from .numbers import Code

PATH_BYTES, SEGMENT_BYTES = 1024, 255


def normal_path(path: str) -> str:
    """Returns the path or selector without `/` at its ends. Raises Error INVALID_PATH."""
    # Most paths pass this test, which is about as fast as a cache, and also when they never repeat.
    if (type(path) is str and 0 < len(path) <= SEGMENT_BYTES and path.isascii() and
            path[0] != "/" != path[-1] and "//" not in path and "\0" not in path):
        return path
    _check_text(path)
    normal = path.strip("/")
    if not normal:
        raise Error(Code.INVALID_PATH, "the path is empty")
    if len(normal.encode()) > PATH_BYTES or "\0" in normal:
        raise Error(Code.INVALID_PATH, f"a path has at most {PATH_BYTES} bytes, and no NUL")
    for segment in normal.split("/"):
        if not 0 < len(segment.encode()) <= SEGMENT_BYTES:
            raise Error(Code.INVALID_PATH, f"{path[:100]!r} has a segment that is empty or longer "
                        f"than {SEGMENT_BYTES} bytes")
    return normal


def _check_text(path: object) -> None:
    if not isinstance(path, str):
        raise Error(Code.INVALID_PATH, f"{path!r:.60} is not a path such as 'orders/new'")
    if not path.isascii() and re.search("[\ud800-\udfff]", path):
        raise Error(Code.INVALID_PATH, f"{path!r:.60} has an unpaired surrogate")


@lru_cache(maxsize=4096)
def normal_selector(selector: str) -> str:
    """Returns the selector without `/` at its ends. Warns of wildcards of other systems."""
    _check_text(selector)
    own = translated(selector)
    if own != selector:
        LOG.warning("%r does not use weft's wildcards. Use %r: + matches one segment, and a final "
                    "** matches everything at and below", selector, own)
    return normal_path(selector)


def translated(selector: str) -> str:
    """Returns what a selector of MQTT or NATS, or with `*`, is here."""
    *parts, last = selector.split("/" if "/" in selector else ".")
    own = ["+" if part == "*" else part for part in (*parts, "**" if last in ("#", ">") else last)]
    return selector if own == [*parts, last] else "/".join(own)


def has_wildcard(selector: str) -> bool:
    """Tells whether a selector can mean several topics."""
    segments = selector.split("/")
    return "+" in segments or segments[-1] == "**"


def is_match(selector: str, path: str) -> bool:
    """Tells whether a selector means a topic: `+` is any one segment, `**` at the end is everything
    at and below the path before it."""
    wanted, segments = selector.split("/"), path.split("/")
    if wanted[-1] == "**":
        wanted.pop()
        if len(segments) < len(wanted):
            return False
    elif len(segments) != len(wanted):
        return False
    return all(each in ("+", segment) for each, segment in zip(wanted, segments))
