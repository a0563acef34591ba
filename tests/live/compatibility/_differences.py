"""_differences.py - how this build differs from the latest release on purpose. Whatever a program
that follows the release's manual can notice also belongs in CHANGELOG.md. A release empties these
tables."""

from typing import Any

# Settings with another default, as `weftd --print-config` shows them (files.py), such as
# "drain.limit": ("0", "auto"). None as the second value means that the setting is gone.
DEFAULTS: dict[str, tuple[Any, Any]] = {
    "auth.chain": ("anonymous", "auto"),
    "auth.on_missing": ("abstain", "auto"),
    "expect": (1, "auto"),
    "mqtt.payloads": ("auto", "content_type"),
    "mqtt.silent_close": (False, True),
    "rebalance.auto": (False, "default"),
    "requests.require_read": (False, True),
    "sessions.will_grace": ("15s", "auto"),
    "shared.file": ("", "/state/weft_127.0.0.1_7310/shared"),
    "topics.file": ("", "/state/weft_127.0.0.1_7310/topics"),
    "topics.fsync": ("interval", "auto"),
}

# Long flags that a help no longer lists (tools.py), such as "weftctl topic set": {"--policy"}.
FLAGS: dict[str, set[str]] = {}

# Keys of weftctl's JSON output, and counters of `node stats`, that are gone (tools.py).
KEYS: set[str] = {"filter_rewrites_skipped"}

# Lines of COMMANDS in tools.py whose output or exit code differs otherwise, each with the reason.
OUTPUT: dict[str, str] = {}
