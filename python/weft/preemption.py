"""preemption.py - distinguishes a handler that has blocked from a process that waited for a CPU.

Both look the same on the wall clock, but need opposite responses. Around blocking handlers, each
response should leave at once. On an overloaded machine, the system calls for that would multiply
the cost of a request, just when CPU time is scarce."""

from __future__ import annotations

import sys
from typing import Any

Usage = Any  # the thread's resource usage, or None where only that of the process is available

if sys.platform == "linux":
    import resource


def thread_usage() -> Usage:
    """Returns a sample for was_only_preempted()."""
    return resource.getrusage(resource.RUSAGE_THREAD) if sys.platform == "linux" else None


def was_only_preempted(since: Usage, cpu_s_max: float) -> bool:
    """Returns whether this thread has lost its CPU since the sample, but has neither slept nor
    computed for longer than the limit. Returns False if that is unknown."""
    if since is None:
        return False
    now = thread_usage()
    cpu_s = now.ru_utime + now.ru_stime - since.ru_utime - since.ru_stime
    return bool(now.ru_nivcsw > since.ru_nivcsw and now.ru_nvcsw == since.ru_nvcsw and
                cpu_s <= cpu_s_max)
