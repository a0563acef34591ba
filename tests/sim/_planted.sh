#!/usr/bin/env bash
# _planted.sh - every bug that is planted on purpose must be found, by the checker of the invariant
# that it breaks: a checker that has never found anything may be blind. Seeds are tried in order
# until one finds the bug, a few at a time and then more: most are found by the first ones. Each is
# tried in the weather that it draws, and in two where what is rare there is common: frames that
# come twice, nodes that start again behind a split. Without a bug the same build must pass
# in each of them.
# A few bugs are rare, and took most of the time: planted_bugs.txt says where one was found last.
# That is tried first, then its weather. What changes the core's chances makes it old, never wrong.
#
# usage: _planted.sh [--update] [--checkers | --rest | BUG..]
# With --update, the seeds that were found are written to the table. Without names, all bugs run.
# --checkers selects one bug for each checker, as CI does: those with a `proves` line.
# --rest selects all others, as tests/run.sh --long does.
set -u

here=$(dirname "$0") update='' checkers='' rest=''
[ "${1:-}" != --update ] || { update=yes; shift; }
[ "${1:-}" != --checkers ] || { checkers=yes; shift; }
[ "${1:-}" != --rest ] || { rest=yes; shift; }
simulator=${WEFT_BIN:-$here/../../build/release/bin}/weftsim_bugs
[ -x "$simulator" ] || { echo "$simulator is missing: build it, or set WEFT_BIN" >&2; exit 2; }
bugs=$(/usr/bin/python3 -B "$here/_plant.py" list "$@") || exit 2
most=1200 least=4 largest=64 failed=0
weathers=(swarm F2 F5,F13)

# try BUG SEED RUNS FAULTS [OPTION] - whether one of so many seeds fails, and passes without the
# bug; sets `by` to its check, seed and weather. If `check` is set, other checks do not count.
try() {
    by=$("$simulator" --bug "$1" --seed "$2" --runs "$3" --minutes 0.5 --faults "$4" ${5:-} 2>&1 |
        sed -n "s/^FAIL seed=\([0-9]*\) .* check=\([a-z]*\).*/\2 seed \1 $4/p" |
        grep "^${check:+$check }" | head -n 1)
    [ -n "$by" ] || return 1
    local seed=${by#* seed }
    "$simulator" --seed "${seed%% *}" --minutes 0.5 --faults "$4" ${5:-} >/dev/null 2>&1 && return 0
    echo "FAILS WITHOUT A BUG: weftsim --seed ${seed%% *} --minutes 0.5 --faults $4 ${5:-}"
    failed=1
    return 1
}

# found BUG OPTIONS [SEED FAULTS] - whether one of the seeds fails; this one is tried first.
found() {
    local seed=${3:-} faults own=${4:-} batch=$least
    [ -n "$seed" ] && try "$1" "$seed" 1 "$own" "$2" && return 0
    for ((seed = 1; seed <= most; seed += batch, batch *= batch < largest ? 2 : 1)); do
        [ -n "$own" ] && try "$1" "$seed" "$batch" "$own" "$2" && return 0
        for faults in "${weathers[@]}"; do
            [ "$faults" != "$own" ] && try "$1" "$seed" "$batch" "$faults" "$2" && return 0
        done
    done
    return 1
}

while IFS='|' read -r bug invariant check proves options last what; do
    [ -z "$checkers" ] || [ -n "$proves" ] || continue
    [ -z "$rest" ] || [ -z "$proves" ] || continue
    if found "$bug" "$options" $last; then
        echo "bug $bug, $invariant, $what: found by $by"
        [ -z "$update" ] || /usr/bin/python3 -B "$here/_plant.py" found "$bug" "${by#* seed }" ||
            failed=1
    else
        echo "bug $bug, $invariant, $what: NOT FOUND in $most seeds"
        failed=1
    fi
done <<<"$bugs"
[ -z "$checkers" ] || exit "$failed" # each seed above has also passed without its bug
for faults in "${weathers[@]}"; do
    if ! "$simulator" --seed 1 --runs 20 --minutes 0.5 --faults "$faults" >/dev/null 2>&1; then
        echo "the build with bugs fails without one: $faults"
        failed=1
    fi
done
exit "$failed"
