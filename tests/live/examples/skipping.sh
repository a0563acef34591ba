#!/usr/bin/env bash
# Without user namespaces, or with an old Node.js or Python, tests are skipped with the reason.
set -u
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$WEFT_SOURCE" || exit 1
python=${WEFT_PYTHON:-/usr/bin/python3} failed=0
export PATH=$scratch:$PATH WEFT_NODE=$scratch/node WEFT_PYTHON=$scratch/python

# fake NAME BODY - replaces a program.
fake() {
    printf '#!/bin/sh\n%s\n' "$2" >"$scratch/$1" && chmod +x "$scratch/$1"
}

# expect CODE TEXT COMMAND.. - checks the command's exit code, and that it prints the text.
expect() {
    local output code
    output=$("${@:3}" 2>&1)
    code=$?
    [[ $code == "$1" && $output == *"$2"* ]] && return
    echo "FAILED: ${*:3} exited with $code: $output"
    failed=1
}

fake node 'echo v26.0.0'
fake python 'echo 3.11.0'
expect 3 ran tests/needs.sh nodejs sh -c 'echo ran; exit 3'
expect 0 ran tests/needs.sh python3 echo ran

fake node 'echo v12.22.9'
fake python 'echo 3.10.12'
expect 77 "needs node 26 or later, but this system has v12.22.9" tests/needs.sh nodejs false
expect 77 "needs python3 3.11 or later, but this system has 3.10.12" tests/needs.sh python3 false
expect 0 "Warning: the client needs node 26" sh -c '. examples/packages.sh; install_packages nodejs'

fake unshare 'echo "Operation not permitted" >&2; exit 1'
full_disk=a_full_disk_stops_nothing_and_gets_all_later
line="$full_disk: SKIPPED: user namespaces are not available (Operation not permitted)"
expect 77 "$line" "$python" -B tests/live/topics/file.py "$full_disk"
expect 0 "$line" "$python" -B tests/live/topics/file.py "$full_disk" \
    a_file_that_vanishes_or_changes_is_written_anew
exit "$failed"
