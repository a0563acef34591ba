#!/usr/bin/env bash
# open_failures.sh - the rows of tests/open_failures.txt are well formed and name known defects,
# and a listed failure of the simulator hides no other.
set -u

here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=tests/sim/_simulate.sh
. "$here/_simulate.sh"
manual=$here/../../docs/reference/known-limitations.md
replay='^weftsim --seed [0-9]+ --nodes [0-9]+ --minutes [0-9.]+ --faults [^ ]+'
replay+='( --[a-z-]+( [0-9.]+)?)*$'
status=0

fail() {
    echo "FAILED: $*"
    status=1
}

# error_in ROW - prints what is wrong with a row, if anything.
error_in() {
    local columns what how defect
    mapfile -t columns <<<"${1// | /$'\n'}"
    what=${columns[0]} how=${columns[1]:-} defect=${columns[2]:-}
    defect=${defect%%: *}
    if [ "${#columns[@]}" -ne 3 ] || [ -z "$how" ]; then
        echo "expected three columns, separated by ' | '"
    elif [[ $what == 'weftsim '* && ! $what =~ $replay ]]; then
        echo "expected the command as weftsim prints it after 'replay:'"
    elif [[ $what == 'weftsim '* && (! $how =~ ^[a-z]+$ || $how == require) ]]; then
        echo "expected the name of a check; a crash cannot be listed"
    elif [[ $what != 'weftsim '* && ! $what =~ ^[a-z0-9_]+$ ]]; then
        echo "expected a weftsim command or the name of a test"
    elif grep -Eq -- "$how" <<<FAILED 2>/dev/null || [ $? -ne 1 ]; then
        echo "the regular expression is invalid, or matches every failure"
    elif [ "$defect" != undiagnosed ] && ! grep -qE "^\| \**\`$defect\`\**:" "$manual"; then
        echo "known-limitations.md has no defect named '$defect'"
    fi
}

while IFS= read -r row; do
    error=$(error_in "$row")
    [ -z "$error" ] || fail "$row: $error"
done < <(grep -Ev '^(#|$)' "$open_failures")
twice=$(open_seeds | cut -d '|' -f 1 | sort | uniq -d)
[ -z "$twice" ] || fail "listed twice: $twice"

listed='weftsim --seed 14 --nodes 5 --minutes 0.5 --faults swarm --splits'
for row in "$listed | present" "$listed | present | no-such-defect" \
    "$listed | require | undiagnosed" 'weftsim --seed 14 | present | undiagnosed' \
    'live_a | ( | undiagnosed' 'live_a | .* | undiagnosed' 'live a | late | undiagnosed'; do
    [ -n "$(error_in "$row")" ] || fail "a malformed row is accepted: $row"
done

# The rest tests `simulate` with one listed seed, and a stand-in for weftsim that prints a file.
WEFT_BIN=$(mktemp -d)
trap 'rm -r "$WEFT_BIN"' EXIT
open_failures=$WEFT_BIN/open_failures.txt
echo "$listed | present | undiagnosed" >"$open_failures"
cat >"$WEFT_BIN/weftsim" <<'END'
#!/bin/sh
echo "$*" >"$0.options"
cat "$0.output"
exit "$CODE"
END
chmod +x "$WEFT_BIN/weftsim"

# verdict SEED [CHECK [OPTIONS]] - prints what weftsim prints for a seed.
verdict() {
    local word=PASS
    [ -z "${2:-}" ] || word=FAIL
    echo "$word seed=$1 nodes=5 minutes=0.5 faults=swarm${2:+ check=$2 at_s=1.000} events=1"
    echo "replay: ${listed/14/$1}${3:+ $3}   # commit 0123abcd"
}

# expect FAILED CASE [CODE] - runs a series of three seeds, whose output is the standard input.
expect() {
    cat >"$WEFT_BIN/weftsim.output"
    failed=0
    CODE=${3:-1} simulate --seed 13 --runs 3 --minutes 0.5 --splits >"$WEFT_BIN/report"
    [ "$failed" -eq "$1" ] || fail "$2: failed=$failed, expected $1"
}

series=$(verdict 13 && verdict 14 present && verdict 15)
expect 0 'the listed failure' <<<"$series"
grep -qF "$listed | present" "$WEFT_BIN/report" || fail 'the listed failure is not reported'
expect 0 'the listed seed passes' 0 < <(verdict 13 && verdict 14 && verdict 15)
expect 1 'another check' < <(verdict 13 && verdict 14 durable && verdict 15)
expect 1 'another seed' < <(verdict 13 && verdict 14 && verdict 15 present)
expect 1 'another seed as well' < <(verdict 13 && verdict 14 present && verdict 15 present)
expect 1 'other options' < <(verdict 13 && verdict 14 present --reject && verdict 15)
expect 1 'the series ends early' < <(verdict 13 && verdict 14 present)
expect 1 'no failing seed' < <(verdict 13 && verdict 14 && verdict 15)
expect 1 'a signal' 139 <<<"$series"
expect 1 'a leak' <<<"$series"$'\nSUMMARY: AddressSanitizer: 8 byte(s) leaked'
expect 1 'a gap in the coverage' <<<"$series"$'\nsometimes: fault loss 0  NEVER'

runs_done=1 runs_max=2 expect 0 'a part of the series' < <(verdict 14 present)
grep -q -- '--seed 14 --runs 1$' "$WEFT_BIN/weftsim.options" || fail 'the wrong part has run'
exit "$status"
