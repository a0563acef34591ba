#!/usr/bin/env bash
# seeds.sh - fixed series of seeds for each workload. CI runs only the start of most series.
# With --rest, as in long_series.sh, it runs the seeds that follow; then every fault and every rare
# branch must occur in the first series. The sanitizer build is ten times slower, so it has shorter
# series. CI runs none of them, so there --rest includes their start.
#
# usage: seeds.sh [--rest]
set -u

# shellcheck source=tests/sim/_simulate.sh
. "$(dirname "${BASH_SOURCE[0]}")/_simulate.sh"
ci_runs=6 devices=50

if [ "${WEFT_PROFILE:-release}" = dev ]; then
    devices=3
    simulate --seed 1 --runs 120 --minutes 0.5
    [ "${1:-}" = --rest ] || runs_max=$ci_runs
elif [ "${1:-}" = --rest ]; then
    simulate --seed 101 --runs 1900 --minutes 0.5 --sometimes
    runs_done=$ci_runs
else
    simulate --seed 1 --runs 100 --minutes 0.5
    simulate --seed 3001 --runs 150 --minutes 0.5
    for workload in movers shared rooms texts limits bursts traces retries expiry workers \
        streams; do
        simulate --seed 3001 --runs 20 --minutes 0.5 "--$workload"
    done
    simulate --seed 3001 --runs 10 --minutes 0.5 --emit
    simulate --seed 3001 --runs 10 --minutes 0.5 --mqtt --nodes 3
    simulate --seed 3101 --runs 4 --minutes 0.5 --mqtt --safety --nodes 3
    simulate --seed 1 --runs 5 --minutes 0.5 --splits --nodes 3
    simulate --seed 3001 --runs 5 --minutes 0.5 --control --nodes 3
    simulate --seed 3001 --runs 2 --logins --nodes 3
    simulate --seed 3001 --runs 3 --churn --nodes 3
    simulate --seed 3001 --runs 10 --minutes 0.5 --retries --majority
    for workload in messages disks; do
        simulate --seed 3001 --runs 20 --minutes 0.5 "--$workload" --faults none
    done
    runs_max=$ci_runs
fi

simulate --seed 1 --runs 100 --minutes 0.5 --faults none
simulate --seed 1 --runs 1 --nodes 1 --minutes 0.5
simulate --seed 1 --runs 20 --nodes 2 --minutes 0.5
simulate --seed 1 --runs 60 --minutes 0.5 --topic-memory 48 --faults none
simulate --seed 1 --runs 60 --minutes 1 --renew-topic --faults F5,F17
simulate --seed 1 --runs 100 --minutes 0.5 --movers
simulate --seed 1 --runs 200 --minutes 0.5 --shared
simulate --seed 1 --runs 1 --minutes 0.5 --shared --nodes 50 --faults none
simulate --seed 101 --runs 200 --minutes 0.5 --messages --faults none
simulate --seed 1 --runs 200 --minutes 0.5 --rooms
simulate --seed 1 --runs 200 --minutes 0.5 --disks --faults none
simulate --seed 1 --runs 15 --minutes 0.5 --nodes 3 --disks --fsync --faults none
simulate --seed 1 --runs 15 --minutes 0.5 --nodes 3 --mqtt --fsync --faults none
simulate --seed 17 --runs 1 --minutes 0.5 --nodes 3 --disks --fsync
simulate --seed 77000947 --runs 5 --minutes 0.5 --nodes 3 --mqtt --fsync
simulate --seed 86104713 --runs 1 --minutes 0.5 --nodes 3 --mqtt --fsync
simulate --seed 86004004 --runs 12 --minutes 0.5 --nodes 3 --mqtt --majority
simulate --seed 77000975 --runs 1 --minutes 0.5 --nodes 3 --control --fsync
for seed in 32 61; do
    simulate --seed "$seed" --runs 3 --minutes 0.5 --nodes 3 --control --fsync --faults none
done
simulate --seed 1 --runs 100 --minutes 0.5 --texts
simulate --seed 1 --runs 100 --minutes 0.5 --limits
simulate --seed 1 --runs 60 --minutes 0.5 --bursts
simulate --seed 1 --runs 100 --minutes 0.5 --workers
simulate --seed 1 --runs 40 --minutes 0.5 --workers --nodes 3 --faults none
simulate --seed 1 --runs 100 --minutes 0.5 --streams
simulate --seed 1 --runs 100 --minutes 0.5 --mixed-paths
simulate --seed 1 --runs 20 --minutes 0.5 --traces
simulate --seed 1 --runs 40 --minutes 0.5 --tenants
simulate --seed 1 --runs 100 --minutes 0.5 --retries
simulate --seed 1 --runs 30 --minutes 0.5 --retries --nodes 2 --faults none
simulate --seed 1 --runs 30 --minutes 0.5 --retries --nodes 3 --faults none
simulate --seed 1 --runs 45 --minutes 0.5 --retries --nodes 3 --fsync --faults none
simulate --seed 1 --runs 15 --minutes 0.5 --retries --nodes 3 --fsync --majority
for workload in '' --retries '--retries --nodes 3' --texts --expiry; do
    simulate --seed 1 --runs 20 --minutes 0.5 --majority $workload
done
simulate --seed 1 --runs 20 --minutes 0.5 --grants
simulate --seed 53 --runs 8 --minutes 0.5 --nodes 3 --grants --flap
for failure in '81003837 --disks' '81004193 --disks --fsync' '81004361 --disks --fsync' \
    '81004643 --disks --fsync --majority' 8100{6901,6927,6939,7043,7065}' --grants' \
    '81008025 --bursts' 81{102771,103246,303123}' --retries --majority'; do
    simulate --seed ${failure%% *} --runs 1 --minutes 0.5 --nodes 3 ${failure#* }
done
simulate --seed 1 --runs 60 --minutes 0.5 --expiry
simulate --seed 1 --runs 10 --logins --nodes 2
simulate --seed 1 --runs "$devices" --churn --nodes 3
simulate --seed 78008367 --runs 1 --churn --nodes 3
simulate --seed 1 --runs 16 --elastic
simulate --seed 1 --runs 8 --transfers --nodes 3
simulate --seed 101 --runs 4 --transfers
simulate --seed 1 --runs 12 --links --nodes 3
simulate --seed 101 --runs 6 --links
for nodes in 1 2 3 4 5; do
    simulate --seed 1 --runs "$devices" --defaults --nodes "$nodes"
done
simulate --seed 1 --runs "$devices" --minutes 0.5 --emit
for nodes in 2 3 5; do
    simulate --seed 1 --runs "$devices" --minutes 0.5 --mqtt --nodes "$nodes"
    simulate --seed 1 --runs 10 --minutes 0.5 --control --nodes "$nodes"
done
simulate --seed 1 --runs 30 --minutes 0.5 --splits
for workload in '--mqtt --nodes 3' --mqtt '--splits --nodes 3'; do
    simulate --seed 1 --runs $((devices / 5 + 1)) --minutes 0.5 --safety $workload
done
for workload in --mqtt --splits; do
    simulate --seed 1 --runs $((devices / 3)) --minutes 0.5 --nodes 3 --faults F25 --forge $workload
    simulate --seed 1 --runs $((devices / 5 + 1)) --minutes 0.5 --nodes 3 --reject $workload
    for ((seed = 1; seed <= devices / 10 + 1; seed++)); do
        simulate --seed "$seed" --runs 1 --minutes 0.5 --nodes 3 --outlast $workload
    done
done
simulate --seed 1 --runs 30 --minutes 0.5 --reject --faults F5,F6,F7,F11
simulate --seed 1 --runs 5 --nodes 20 --minutes 1
exit "$failed"
