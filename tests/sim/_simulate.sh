# _simulate.sh - sourced by the tests that run seeds. They end with: exit "$failed"
# shellcheck shell=bash disable=SC2034
failed=0
open_failures=$(dirname "${BASH_SOURCE[0]}")/../open_failures.txt

# open_seeds - prints the rows of open_failures.txt that replay a seed, without their defects.
open_seeds() {
    awk -F ' [|] ' '/^weftsim / { print $1 " | " $2 }' "$open_failures"
}

# failures_in OUTPUT - prints the failing seeds of weftsim's output in the same form.
failures_in() {
    sed -n '/^FAIL /{N;s/.* check=\([a-z]*\).*\nreplay: \(.*[^ ]\)  *# commit.*/\2 | \1/;p;}' \
        <<<"$1"
}

# has_only_open_failures OUTPUT RUNS - whether listed failures fully explain an exit code of 1.
# A crash, a sanitizer and a gap in the coverage of --sometimes have that exit code too.
has_only_open_failures() {
    local failures
    failures=$(failures_in "$1")
    [ -n "$failures" ] && ! grep -qvxF -f <(open_seeds) <<<"$failures" &&
        [ "$(grep -cE '^(PASS|FAIL) ' <<<"$1")" -eq "$2" ] &&
        ! grep -qE 'check=require|Sanitizer|runtime error:| NEVER$' <<<"$1"
}

# simulate OPTIONS.. - runs quietly, and prints each failure with the command that replays it.
# A failure that open_failures.txt lists is only reported, and sets `is_open`. Of a series of
# --runs, only the first `runs_max` seeds run, without the first `runs_done`, if these are set.
simulate() {
    local output code seed runs=1
    is_open=''
    if [[ ! " $* " =~ \ --seed\ ([0-9]+) ]]; then # weftsim would draw one, and fail by chance
        failed=1
        echo "weftsim $*: the gate needs a fixed --seed"
        return
    fi
    seed=${BASH_REMATCH[1]}
    [[ ! $* =~ --runs\ ([0-9]+) ]] || runs=${BASH_REMATCH[1]}
    if ((runs > ${runs_max:-runs} || ${runs_done:-0} > 0)); then
        runs=$((runs > ${runs_max:-runs} ? runs_max : runs))
        runs=$((runs - ${runs_done:-0}))
        ((runs > 0)) || return 0
        set -- "$@" --seed $((seed + ${runs_done:-0})) --runs "$runs" # the last value counts
    fi
    output=$("$WEFT_BIN/weftsim" "$@" 2>&1)
    code=$?
    if [ "$code" -eq 1 ] && has_only_open_failures "$output" "$runs"; then
        is_open=yes
        failures_in "$output" | sed 's/^/open failure, as listed in open_failures.txt: /'
    elif [ "$code" -ne 0 ]; then
        failed=1
        echo "weftsim $* ended with $code"
        grep -v '^PASS' <<<"$output" | grep -E -B 1 '^replay' | grep -A 1 '^FAIL' | head -n 20
        grep -Ev '^(PASS|FAIL|replay|sometimes: .*[0-9]$)' <<<"$output" | head -n 40
    fi
}
