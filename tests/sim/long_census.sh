#!/usr/bin/env bash
# long_census.sh - the models in tests/model/*.pml hold in Spin, and fail without each rule.
# The searches with four and five nodes run only with WEFT_SIZE=full.
set -eu
[ "${WEFT_PROFILE:-release}" = release ] || exit 0 # it contains no product code to sanitize
model=$(cd "$(dirname "$0")/../model" && pwd)/census.pml
build=$(mktemp -d)
trap 'rm -r "$build"' EXIT
cd "$build"
status=0 storage=-DHC4

# expect ERRORS OPTION...
expect() {
    errors=$1
    shift
    spin "$@" -a "$model"
    ${CC:-cc} -O1 -w -DSAFETY -DNOREDUCE "$storage" -o pan pan.c
    ./pan -m100000 -w26 -E -n >result
    echo "$*: $(grep -Eo 'errors: [0-9]+|[0-9.e+]+ states, stored' result | xargs)"
    if ! grep -q "errors: $errors\$" result || grep -Eq 'too small|out of memory' result; then
        echo "FAILED: expected $errors errors"
        status=1
    fi
}

expect 0 -DN=3
for rule in ORPHAN_RULE DROP_RULE STUB PROOF_OF_END RESTART LISTING_RULE NEW_LISTING_RULE TIME_LIMIT
do
    expect 1 -DN=3 "-DNO_$rule"
done
expect 1 -DN=3 -DREACH
[ "${WEFT_SIZE:-}" != full ] || expect 0 -DN=4 -DMOVES=1

model=$(dirname "$model")/majority.pml
expect 0 -DN=3
for rule in QUORUM BALLOT DROP_RULE REVISION LATER_INBOX; do
    expect 1 -DN=3 "-DNO_$rule"
done
expect 1 -DN=3 -DREACH
[ "${WEFT_SIZE:-}" != full ] || expect 0 -DN=5 -DMESSAGES=1 -DLOGINS=2

model=$(dirname "$model")/larger_side.pml
expect 0 -DN=2
expect 0 -DN=3
for rule in CONFIRMATION AGREEMENT SILENCE DEATHS ERAS; do
    expect 1 -DN=3 "-DNO_$rule"
done
expect 1 -DN=3 -DREACH

model=$(dirname "$model")/collection.pml
storage=-DCOLLAPSE # these states fit without hash compaction, which can miss some
expect 0 -DN=2
for rule in NEXT_ROUND ROUND_NUMBER EPOCH REPORTERS ENDORSEMENT; do
    expect 1 "-DNO_$rule"
done
expect 1 -DREACH
expect 0 -DLEAVE
expect 1 -DLEAVE -DNO_SEAL
expect 1 -DLEAVE -DNO_ALL_HEADS
[ "$status" = 0 ]
