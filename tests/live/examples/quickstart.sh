#!/usr/bin/env bash
# The quick start does what the README says, with the programs just built, and leaves no process.
set -eu
scratch=$(mktemp -d)
out=$scratch/out
trap 'rm -rf "$scratch"' EXIT
export TMPDIR=$scratch # the quick start ends what an earlier one left; not another test's
# This run goes through a link, with programs that PATH cannot hold, and in a shell that is set up
# for another cluster. A second run must not disturb it.
ln -s "$WEFT_SOURCE/examples/quickstart.sh" "$scratch/demo"
ln -s "$WEFT_BIN" "$scratch/a:b"
WEFT_BIN=$scratch/a:b WEFT_SERVER_KEY=$scratch/none "$scratch/demo" >"$out" 2>&1 &
first=$!
until grep -qs '^Start three' "$out" || ! kill -0 "$first"; do sleep 0.05; done
code=0
second=$("$scratch/demo" 2>&1) || code=$?
wait "$first" || { cat "$out"; exit 1; }
[[ $code == 2 && $second == *"another run is in progress"* ]] ||
    { echo "the second run exited with $code: $second"; exit 1; }
for text in "hi from the handler on b" "value *prices/tea *4.2" "closed_by_controller" \
    "latency us" "PASS" "^balanced: " "drained moved=[1-9]" "^120 of 120 sessions" \
    "--check &" "-- node d joined" "-- node d left" "; 4 nodes"; do
    grep -q -- "$text" "$out" || { cat "$out"; echo "missing: $text"; exit 1; }
done
"$WEFT_SOURCE/examples/quickstart.sh" --keep >"$out" 2>&1 || { cat "$out"; exit 1; }
server=$(sed -n 's/.*weftctl -s \([^ ]*\) cluster status$/\1/p' "$out" | head -n 1)
"$WEFT_BIN/weftctl" -s "$server" check cluster --nodes 3
for page in $(grep -o 'http://[^ ]*' "$out"); do
    python3 -c 'import sys, urllib.request as web; web.urlopen(sys.argv[1]).read()' "$page"
done
"$WEFT_SOURCE/examples/quickstart.sh" --stop
if "$WEFT_BIN/weftctl" -s "$server" -t 3s node ls >"$out" 2>&1; then
    echo "a node still answers after --stop"; exit 1
fi
echo "the quick start works"
