#!/usr/bin/env bash
# report.sh SUITE SECONDS LOGS LANE.. - prints the result of tests/run.sh.
#
# LOGS/LANE.results has a line "VERDICT PROFILE/TEST LOG NUMBER" for each test, and then "done".
# The last line of the report is "N passed, N failed", with ", N skipped" if any were. A test that
# fails exactly as open_failures.txt describes is reported, but counts as neither passed nor failed.
# The exit code is 0 only if a test passed and none failed.
set -u
suite=$1 seconds=$2 logs=$3
shift 3
open_failures=${WEFT_OPEN_FAILURES:-$(dirname "$0")/../open_failures.txt}
passed=0 skipped=0 failures=()

# output_of NUMBER LOG - prints what a test printed, without ctest's own lines.
output_of() {
    sed -n "s/^$1: //p" "$2" | sed '/^Test command: /,/^Test timeout/d'
}

# costliest KIND COUNT - prints the phases or tests that took the most CPU time.
costliest() {
    printf '\n%7s %9s  %s\n' "CPU s" "elapsed s" "$1"
    grep -s "^$1 " "$logs/times.log" | sort -k 2,2nr | head -n "$2" |
        while read -r _ cpu elapsed name; do
            printf '%7d %9d  %s\n' "$cpu" "$elapsed" "$name"
        done
}

# find_defects NAME NUMBER LOG - prints the defects of open_failures.txt that explain a failed test.
# Fails unless they explain each line with FAILED, and the test has otherwise ended normally. The
# quick suite and CI have no such rows, because a test that fails by chance must not gate a change.
find_defects() {
    local test=${1#*/} output line row expression is_listed
    [[ $suite != @(quick|all) ]] || return 1
    grep -aqE "Test +#$2: .*\*\*\*Failed +[0-9.]+ sec" "$3" || return 1 # a timeout, for example
    output=$(output_of "$2" "$3")
    [[ $output == *FAILED* && $output != *"Traceback (most recent call last)"* ]] || return 1
    while IFS= read -r line; do
        is_listed=''
        while IFS= read -r row; do
            [[ $row == "${test%_full} | "* ]] || continue
            expression=${row#* | }
            expression=${expression% | *}
            [[ $line =~ $expression ]] && is_listed=yes && echo "${row##* | }"
        done <"$open_failures"
        [ -n "$is_listed" ] || return 1
    done < <(grep -a FAILED <<<"$output")
}

# report_failure NAME LOG [NUMBER]
report_failure() {
    local defects
    if [ -n "$3" ] && defects=$(find_defects "$1" "$3" "$2"); then
        printf 'OPEN FAILURE %s: %s\n' "$1" "$(sort -u <<<"$defects" | paste -sd ';')"
        return
    fi
    failures+=("$1")
    printf '\nFAILED %s (all of it: %s)\n' "$1" "$2"
    [ -n "$3" ] || return
    output_of "$3" "$2" | grep -aE 'FAILED|[cC]heck failed|Sanitizer:' | tail -n 5
    output_of "$3" "$2" | tail -n 40
}

# report_skip NAME LOG NUMBER - a test may be skipped only with a reason.
report_skip() {
    local reason
    if reason=$(output_of "$3" "$2" | grep -a -m 1 SKIPPED); then
        skipped=$((skipped + 1))
        printf 'SKIPPED %s: %s\n' "$1" "${reason#*SKIPPED: }"
    else
        failures+=("$1")
        printf '\nFAILED %s: skipped without a reason\n' "$1"
        output_of "$3" "$2" | tail -n 40
    fi
}

# report_pass NAME LOG NUMBER - lists the single cases that a live test has skipped.
report_pass() {
    local part reason
    passed=$((passed + 1))
    while read -r part _ reason; do
        skipped=$((skipped + 1))
        printf 'SKIPPED %s, case %s %s\n' "$1" "$part" "$reason"
    done < <(grep -aE "^$3: \w+: SKIPPED: " "$2" | cut -d ' ' -f 2-)
}

# report_figures NAME LOG NUMBER - repeats the figures that are a result even if the test passed.
# Goals mean something only where a test had its full size and the machine to itself.
report_figures() {
    local figures=''
    if [[ $1 == */sim_long_seeds* ]]; then
        figures=$(output_of "$3" "$2" | sed -n '/^Simulator report/,$p')
    elif [[ $suite == @(soak|benchmarks) && $1 == release/* ]]; then
        figures=$(output_of "$3" "$2" | grep -aoE 'goal (met|MISSED): .*')
    fi
    [ -z "$figures" ] || printf '\n%s:\n%s\n' "$1" "$figures"
}

costliest phase 20
costliest test "$([ "$suite" = quick ] && echo 5 || echo 25)"
echo
for lane in "$@"; do
    grep -qsx 'done' "$logs/$lane.results" ||
        echo "failed $lane-ended-early $logs" >>"$logs/$lane.results"
    while read -r verdict name log number; do
        case $verdict in
            passed) report_pass "$name" "$log" "$number" ;;
            skipped) report_skip "$name" "$log" "$number" ;;
            failed) report_failure "$name" "$log" "$number" ;;
        esac
        [ -z "$number" ] || report_figures "$name" "$log" "$number"
    done <"$logs/$lane.results"
done

# The names once more, because the reports above can be long.
[ "${#failures[@]}" -eq 0 ] || { echo; printf 'FAILED %s\n' "${failures[@]}"; }
printf '\n%d s\n' "$seconds"
printf '%d passed, %d failed' "$passed" "${#failures[@]}"
[ "$skipped" -eq 0 ] || printf ', %d skipped' "$skipped"
printf '\n'
[ "${#failures[@]}" -eq 0 ] && [ "$passed" -gt 0 ]
