#!/usr/bin/env bash
# long_requests.sh - requests under faults, in rows of a hundred, each with one true outcome (I1 to
# I5). The gate checks three million outcomes of fresh seeds, and WEFT_SIZE=full ten million.
#
# Each seed has ten minutes of overlapping faults, and a few fail one of the other checks, or hand
# a request over late. They are printed with the command that replays them, and may be as many as
# chance explains. A missing, repeated or false outcome, a crash and a hang always fail the test.
#
# usage: long_requests.sh [OUTCOMES [FIRST_SEED]]    The first seed is random by default.
set -u

wanted=3000000
[ "${WEFT_SIZE:-}" != full ] || wanted=10000000
wanted=${1:-$wanted} first=${2:-$((1 + SRANDOM % 1000000000))}
failure_rate=0.01 # the share of seeds that fail, rounded up
hang_s=1800       # a seed takes seconds, also with sanitizers

# budget SEEDS - prints the number of failing seeds that chance exceeds in under 1 of 500 series,
# by the Poisson distribution.
budget() {
    awk -v seeds="$1" -v rate="$failure_rate" 'BEGIN {
        term = sum = exp(-seeds * rate)
        for (most = 0; 1 - sum >= 1 / 500; sum += term)
            term *= seeds * rate / ++most
        print most
    }'
}

# is_tolerable CODE - whether the report has a failure that may count against the budget.
is_tolerable() {
    [ "$1" -eq 1 ] && grep -q '^FAIL .* at_s=' "$report" && # a crash has no time
        ! grep -E '^(outcomes|direct): ' "$report" | grep -qv 'behind its deadline$'
}

echo "the first seed is $first"
report=$(mktemp)
trap 'rm -f "$report"' EXIT
outcomes=0 failing=()
for ((seed = first; outcomes < wanted; seed++)); do
    # --sometimes counts the outcomes. One seed never covers everything, so it also exits with 1.
    timeout "$hang_s" "$WEFT_BIN/weftsim" --seed "$seed" --asks 100 --sometimes >"$report" 2>&1
    code=$?
    if ((code > 1)) || grep -qE 'Sanitizer|runtime error:' "$report" ||
        { ! grep -q '^PASS' "$report" && ! is_tolerable "$code"; }; then
        grep -Ev '^(sometimes|obligations): ' "$report" | head -n 40
        echo "FAILED: weftsim --seed $seed --asks 100 ended with $code, which no budget covers"
        exit 1
    fi
    if grep -B 1 -A 1 '^FAIL' "$report"; then
        failing+=("$seed")
    fi
    outcomes=$((outcomes + $(awk '$2 == "outcome" && !/decided/ { sum += $(NF - /NEVER/) }
        END { print sum + 0 }' "$report")))
    (((seed - first) % 20 != 19)) || echo "$outcomes outcomes, seeds up to $seed"
    ((${#failing[@]} < 50)) || wanted=0 # such a series is far beyond its budget
done
most=$(budget $((seed - first)))
echo "$outcomes outcomes; ${#failing[@]} of $((seed - first)) seeds failed, and $most may:" \
    "${failing[*]}"
((${#failing[@]} <= most))
