#!/bin/sh
# Builds the model in a temporary directory, and runs groups of checks. views.h lists the options
# of the program. In its traces, e3 is an entry, v2 a view, and a hexadecimal number a set.
set -eu
cd "$(dirname "$0")"
build=$(mktemp -d)
trap 'rm -r "$build"' EXIT
${CC:-cc} -O2 -flto -I../.. -o "$build/large" views.c search.c
${CC:-cc} -O2 -flto -I../.. -DSMALL -o "$build/small" views.c search.c
status=0

# expect VERDICTS PROGRAM OPTION...
expect() {
    verdicts=$1 program=$2
    shift 2
    result=$("$build/$program" "$@" | tail -n 1)
    echo "$*: $result"
    echo "$result" | grep -Eq "^($verdicts) " || { echo "FAILED: expected $verdicts"; status=1; }
}

# needs VERDICTS RULE OPTION...
needs() {
    verdicts=$1 rule=$2
    shift 2
    expect "$verdicts" large "without=$rule" "$@" views=7 calls=6 walks=150000
}

# script VERDICT RULE FILE OPTION... - for a counterexample that random walks rarely find
script() {
    verdict=$1 rule=$2 file=$3
    shift 3
    expect "$verdict" large "without=$rule" script=1 "$@" <"$file"
    expect OK large script=1 "$@" <"$file"
}

# holds OPTION...
holds() {
    expect OK large "$@" views=8 calls=6 retries=1 noops=1 copies=2 expiries=1 chunks=2 paths=2 \
        "walks=${WALKS:-250000}" "seed=${SEED:-1}"
}

lost='DESCENT|STALE'
rules() {
    for name in promise_once promise_quorum fence_confirm fence_install fence_sequence reach_cut \
        serve write_quorum new_term cut_test; do
        needs "$lost" "$name"
    done
    needs STUCK whole_snapshot
    needs "$lost" sender_heads without=whole_snapshot
    needs HEADS early_entries chunks=1 paths=2
    needs HEADS one_source chunks=1 paths=2
    script HEADS backfill backfill.txt chunks=1 paths=2 nodes=5 calls=3
    needs "$lost" newcomer losses=1
    needs "$lost" confirm_in_view losses=1
    needs "$lost" noop_entry noops=1
    needs "$lost" rewrite noops=1
    needs "$lost" learn_era noops=1
    needs "$lost" chain restarts=1
    needs "$lost" chain expiries=1
    needs TWICE late_horizon retries=1 restarts=1
    script TWICE late_horizon late_entry.txt retries=1 nodes=5 calls=3
    needs TWICE newcomer_horizon retries=1 restarts=3
    needs "$lost" view_q nodes=5 resizes=2
    needs "$lost" sync restarts=2
    needs "$lost" majority resizes=1
    needs "$lost" one_departure nodes=5 resizes=2
    needs "$lost" few_losses losses=2
    needs "$lost" all_listed losses=1
    needs "$lost" all_listed legacy=1
    script DESCENT replaced stale_promise.txt nodes=5 losses=1
    script DESCENT all_listed growth.txt resizes=2
}

walks() {
    for nodes in 3 5; do
        holds nodes=$nodes
        holds nodes=$nodes restarts=3
        holds nodes=$nodes restarts=1 losses=3
        holds nodes=$nodes restarts=1 losses=1 resizes=4
        holds nodes=$nodes restarts=1 losses=1 legacy=2
        holds nodes=$nodes restarts=1 losses=1
    done
}

# Exhaustive searches with three nodes.
bounded() {
    expect OK small views=1 calls=2 paths=2 chunks=1
    expect OK small views=2 calls=1 paths=2 chunks=1
    expect OK small views=2 calls=2 retries=1 noops=1
}

for group in "${@:?name rules, walks or bounded}"; do
    "$group"
done
[ "$status" = 0 ]
