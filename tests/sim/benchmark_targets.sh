#!/usr/bin/env bash
# benchmark_targets.sh - measures in virtual time how fast membership detects failures and recovers,
# and what it sends when idle. Prints the simulator's tables, and each figure beside its goal. It
# fails only if an experiment does not end; long_membership.sh has the verdicts.
# Without WEFT_SIZE=full, it runs only a few trials, and smaller clusters.
set -u

failed=0

# sized GATE FULL
sized() {
    if [ "${WEFT_SIZE:-}" = full ]; then echo "$2"; else echo "$1"; fi
}

# measure EXPERIMENT OPTION... - prints the table and leaves it in `table`.
measure() {
    table=$("$WEFT_BIN/weftsim" --measure "$@" --seed 1) || failed=1
    echo "$table"
}

# goal WHAT ROW FIELD LIMIT UNIT - compares the largest number behind FIELD, in the table's lines
# that contain ROW, with its goal.
goal() {
    local value
    value=$(grep -F "$2" <<<"$table" | sed -n "s/.* $3  *\([0-9.]*\).*/\1/p" | sort -g | tail -n 1)
    if [ -z "$value" ]; then
        echo "FAILED: the table has no figure for: $1"
        failed=1
    elif awk -v value="$value" -v limit="$4" 'BEGIN { exit !(value <= limit) }'; then
        echo "goal met: $1: $value $5 (at most $4 $5)"
    else
        echo "goal MISSED: $1: $value $5 (at most $4 $5)"
    fi
}

measure crash --runs "$(sized 10 100)"
goal "all of 100 nodes know of a crash, median" "known to all" p50 350 ms
measure vanish --runs "$(sized 5 300)" # with only 100 trials, p99 would be the slowest one
goal "all of 100 nodes know of a silent host, p99" "known to all" p99 5000 ms
measure vanish --nodes 300 --alone --runs "$(sized 2 10)"
goal "all of 300 nodes know of a silent host, p99" "known to all" p99 8000 ms
for nodes in 3 6 16 $(sized "" 100); do
    measure outage --nodes "$nodes" --runs "$(sized 1 20)"
    goal "the survivors of $nodes nodes agree after an outage, slowest" "known to all" max 10 s
done
for nodes in $(sized 16 "100 300"); do
    measure split --nodes "$nodes" --runs "$(sized 1 $((nodes == 100 ? 20 : 2)))"
    goal "$nodes nodes agree after a partition has healed, slowest" " s " max 15 s
done
nodes=$(sized 30 300)
measure join --nodes "$nodes" --alone
goal "$nodes nodes agree after joining at once" "one view after" max 15 s
measure restart --nodes "$nodes" --alone --runs 3
goal "$nodes nodes agree after restarting at once, slowest" "one view after" max 15 s
for nodes in 3 10 30 $(sized "" "100 300"); do
    measure idle --nodes "$nodes"
    goal "idle gossip per node among $nodes" "nodes:" gossip 600 bytes/s
done
exit "$failed"
