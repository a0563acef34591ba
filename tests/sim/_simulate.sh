# _simulate.sh - sourced by the tests that run seeds. They end with: exit "$failed"
failed=0

# simulate OPTIONS.. - runs quietly, and prints each failure with the command that replays it.
# If runs_max is set, it limits --runs. A failure of the check known_check is only reported.
simulate() {
    local output code
    if [[ " $* " != *' --seed '* ]]; then # weftsim would draw one, and the test fail by chance
        failed=1
        echo "weftsim $*: the gate needs a fixed --seed"
        return
    fi
    if [[ -n ${runs_max:-} && $* =~ --runs\ ([0-9]+) ]] && ((BASH_REMATCH[1] > runs_max)); then
        set -- "$@" --runs "$runs_max"
    fi
    output=$("$WEFT_BIN/weftsim" "$@" 2>&1)
    code=$?
    if [ "$code" -eq 1 ] && [[ -n ${known_check:-} && $output == *" check=$known_check "* ]]; then
        echo "weftsim $* meets a known defect"
    elif [ "$code" -ne 0 ]; then
        failed=1
        echo "weftsim $* ended with $code"
        grep -v '^PASS' <<<"$output" | grep -E -B 1 '^replay' | grep -A 1 '^FAIL' | head -n 20
        grep -Ev '^(PASS|FAIL|replay|sometimes: .*[0-9]$)' <<<"$output" | head -n 40
    fi
}
