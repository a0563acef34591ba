#!/usr/bin/env bash
# long_membership.sh - the views of up to 300 simulated nodes agree again after crashes, outages,
# partitions, joins and restarts. WEFT_SIZE=full runs more trials, and larger clusters.
# benchmark_targets.sh has the times.
set -u

failed=0

# sized GATE FULL
sized() {
    if [ "${WEFT_SIZE:-}" = full ]; then echo "$2"; else echo "$1"; fi
}

# run EXPERIMENT OPTION... - the simulator fails if the views do not agree within a virtual minute.
run() {
    "$WEFT_BIN/weftsim" --measure "$@" --seed 1 || { echo "FAILED: $*"; failed=1; }
}

run crash --runs "$(sized 10 100)"
run vanish --runs "$(sized 10 300)"
run vanish --nodes 300 --alone --runs 10
for nodes in 3 6 16 $(sized "" 100); do
    run outage --nodes "$nodes" --runs "$(sized 3 20)"
done
run split --nodes "$(sized 30 100)" --runs "$(sized 1 20)"
[ "${WEFT_SIZE:-}" != full ] || run split --nodes 300 --runs 2
run join --nodes "$(sized 100 300)" --alone
run restart --nodes "$(sized 100 300)" --alone --runs 3
exit "$failed"
