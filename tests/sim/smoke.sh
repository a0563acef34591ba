#!/usr/bin/env bash
# smoke.sh - a few seeds of each workload, for the quick suite. seeds.sh has longer series.
set -u

# shellcheck source=tests/sim/_simulate.sh
. "$(dirname "${BASH_SOURCE[0]}")/_simulate.sh"
[ "${WEFT_PROFILE:-release}" = release ] || runs_max=1 # sanitizers are ten times slower

simulate --seed 4001 --runs 10 --minutes 0.5
for workload in movers shared messages texts rooms disks limits bursts traces tenants retries \
    grants expiry workers streams; do
    simulate --seed 4001 --runs 2 --minutes 0.5 "--$workload"
done
simulate --seed 4001 --runs 2 --minutes 0.5 --retries --majority
for workload in emit mqtt control splits; do
    simulate --seed 4001 --runs 2 --minutes 0.5 --nodes 3 "--$workload"
done
for workload in movers mqtt; do
    simulate --seed 4001 --runs 2 --minutes 0.5 --nodes 3 "--$workload" --brief-drains
done
simulate --seed 4001 --minutes 0.5 --nodes 3 --mqtt --safety
for workload in logins churn transfers links defaults; do
    simulate --seed 4001 --nodes 3 "--$workload"
done
simulate --seed 4001 --elastic
exit "$failed"
