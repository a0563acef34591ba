#!/usr/bin/env bash
# long_false_deaths.sh - among 100 simulated nodes, neither stalling members nor packet loss get a
# healthy node declared dead. A trial lasts ten virtual minutes. There are 2 with stalls and 1 for
# each rate of loss, or 1,000 and 20 with WEFT_SIZE=full.
set -u

stalls=2 losses=1
[ "${WEFT_SIZE:-}" != full ] || stalls=1000 losses=20

# check EXPERIMENT FIRST_SEED TRIALS ROW LIMIT - fails if the table's row has more false deaths.
check() {
    local table count status=0
    table=$("$WEFT_BIN/weftsim" --measure "$1" --alone --seed "$2" --runs "$3") || status=1
    echo "$table"
    count=$(sed -n "s/^ *$4  *\([0-9]*\) healthy nodes held dead.*/\1/p" <<<"$table")
    if [ -z "$count" ] || [ "$count" -gt "$5" ]; then
        echo "FAILED: $4: ${count:-an unknown number of} false deaths, and the limit is $5"
        status=1
    fi
    return "$status"
}

# The trials with stalls take most of the time, so two processes share them.
failed=0 half=$((stalls / 2))
check stall 1 "$half" "nodes that stall" 0 &
check stall $((1 + half)) "$half" "nodes that stall" 0 || failed=1
wait $! || failed=1
# The limit is one in a million node-seconds, of which the full size has 1.2 million.
check loss 1 "$losses" "25 % of segments stalled" 1 || failed=1
exit "$failed"
