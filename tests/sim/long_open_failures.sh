#!/usr/bin/env bash
# long_open_failures.sh - replays the seeds of tests/open_failures.txt, and reports whether each
# still fails as listed or now passes. Only a crash or the failure of another check fails the test.
# A cluster of more than 20 nodes takes minutes, so such seeds run only with WEFT_SIZE=full.
set -u

# shellcheck source=tests/sim/_simulate.sh
. "$(dirname "${BASH_SOURCE[0]}")/_simulate.sh"

status=0
while IFS='|' read -r command _; do
    read -ra words <<<"$command"
    if [[ ${WEFT_SIZE:-} != full && $command =~ --nodes\ ([0-9]+) ]] && ((BASH_REMATCH[1] > 20))
    then
        echo "left to WEFT_SIZE=full: ${words[*]}"
        continue
    fi
    failed=0
    simulate "${words[@]:1}"
    if ((failed)); then
        status=1
    elif [ -z "$is_open" ]; then
        echo "now passes, so its row can be removed: ${words[*]}"
    fi
done < <(open_seeds)
exit "$status"
