#!/bin/sh
# timed.sh KIND NAME COMMAND.. - runs a command. If WEFT_TIMES names a file, appends the line
# "KIND CPU_SECONDS ELAPSED_SECONDS NAME" to it. Elapsed time alone would mislead, because
# tests/run.sh runs many commands at once and at different priorities. The CPU time includes all
# descendants that were waited for.
kind=$1 name=$2
shift 2
[ -n "${WEFT_TIMES:-}" ] || exec "$@"
started=$(date +%s)
"$@"
code=$?
ticks=$(cut -d ' ' -f 16,17 "/proc/$$/stat" | tr ' ' +) # cutime and cstime
# shellcheck disable=SC2004 # the variable holds a sum
echo "$kind $((($ticks) / $(getconf CLK_TCK))) $(($(date +%s) - started)) $name" >>"$WEFT_TIMES"
exit "$code"
