#!/usr/bin/env bash
# recorded.sh - replays every seed that once failed (seeds.txt). The sanitizer build is ten times
# slower, so it replays every 16th, and leaves the others to long_series.sh.
set -u

here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/sim/_simulate.sh
. "$here/_simulate.sh"

stride=1 line=0
[ "${WEFT_PROFILE:-release}" = release ] || stride=${WEFT_STRIDE:-16}
while read -r seed nodes minutes faults rest; do
    if [[ $seed =~ ^[0-9]+$ ]] && ((line++ % stride == 0)); then
        [[ $rest =~ ^(--[a-z-]+ +([0-9][0-9.]* )?)* ]] # the options precede the description
        read -ra options <<<"${BASH_REMATCH[0]}"
        simulate --seed "$seed" --nodes "$nodes" --minutes "$minutes" --faults "$faults" \
            "${options[@]}"
    fi
done <"$here/seeds.txt"
exit "$failed"
