"""delta.py - rebuilds a value from its base and a delta: docs/reference/protocol/topics.md."""

from __future__ import annotations

VALUE_BYTES_MAX = 1024 * 1024
_BAD = 1 << 62  # fails every bound


def _read_integer(delta: bytes, at: int) -> tuple[int, int]:
    """Reads LEB128 of at most 4 bytes. Returns it, or _BAD, and the position behind it."""
    value = 0
    for count, byte in enumerate(delta[at:at + 4]):
        value |= (byte & 127) << 7 * count
        if byte < 128:
            return value, at + count + 1
    return _BAD, len(delta)


def apply_delta(base: bytes, delta: bytes) -> bytes | None:
    """Returns the new value, or None if the delta is malformed or was made for a base of another
    size."""
    base_bytes, at = _read_integer(delta, 0)
    value_bytes, at = _read_integer(delta, at)
    if base_bytes != len(base) or value_bytes > VALUE_BYTES_MAX:
        return None
    parts, written = [], 0
    while at < len(delta):
        instruction, at = _read_integer(delta, at)
        length = instruction >> 1
        if instruction & 1:
            source, (start, at) = base, _read_integer(delta, at)
        else:
            source, start, at = delta, at, at + length
        written += length
        if length == 0 or written > value_bytes or start + length > len(source):
            return None
        parts.append(memoryview(source)[start:start + length])
    return b"".join(parts) if written == value_bytes else None
