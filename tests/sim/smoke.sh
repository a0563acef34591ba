#!/usr/bin/env bash
# smoke.sh - every seed that once failed (seeds.txt), and a few seeds of each workload.
set -u

here=$(dirname "${BASH_SOURCE[0]}")
. "$here/_simulate.sh"

# The sanitizer build is ten times slower, so it leaves most recorded seeds to long_series.sh.
stride=1 line=0
[ "${WEFT_PROFILE:-release}" = release ] || stride=${WEFT_STRIDE:-16}
while read -r seed nodes minutes faults rest; do
    [[ $seed =~ ^[0-9]+$ ]] && ((line++ % stride == 0)) || continue
    known_check=''
    if [[ $rest =~ \[([a-z-]+)\ fails\ ([a-z]+)\]$ ]] &&
        grep -qF "\`${BASH_REMATCH[1]}\`" "$here/../../docs/reference/known-limitations.md"; then
        known_check=${BASH_REMATCH[2]}
    fi
    [[ $rest =~ ^(--[a-z-]+ +([0-9]\.[0-9.]+ )?)* ]] # the options precede the description
    simulate --seed "$seed" --nodes "$nodes" --minutes "$minutes" --faults "$faults" \
        ${BASH_REMATCH[0]}
done <"$here/seeds.txt"
known_check=''
[ "${WEFT_PROFILE:-release}" = release ] || exit "$failed" # seeds.sh covers the sanitizers

simulate --seed 3001 --runs 150 --minutes 0.5
for workload in movers shared rooms texts limits bursts traces retries expiry; do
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
exit "$failed"
