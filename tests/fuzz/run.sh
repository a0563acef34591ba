#!/bin/sh
# run.sh fixed PROGRAM CORPUS FOUND RUNS      - tries the corpus, then so many mutations of it
# run.sh fresh PROGRAM CORPUS FOUND SECONDS   - fuzzes for a while from a random seed
#
# An input that crashes goes to FOUND, and the exit code is 1, because libFuzzer's own 77 means
# "skipped" to ctest. A fresh run also keeps its new inputs there, and the next one builds on them.
set -u
mode=$1 program=$2 corpus=$3 found=$4 limit=$5
mkdir -p "$found" || exit 1
dictionary=${0%/*}/dictionary/${corpus##*/}.txt
[ -f "$dictionary" ] || dictionary=

case $mode in
    fixed)
        # A seed alone does not repeat a run. libFuzzer would also depend on the order of the
        # directory's entries, and on random addresses, which it copies from the operands of
        # comparisons into its inputs (-use_cmp).
        inputs=$(find "$corpus" -type f | LC_ALL=C sort)
        printf %s "$inputs" | tr '\n' , >"$found.inputs"
        set -- -seed=1 -runs=$(($(echo "$inputs" | wc -l) + limit)) -use_cmp=0 -reload=0 \
            -seed_inputs="@$found.inputs" ;;
    fresh) set -- -max_total_time="$limit" "$found" "$corpus" ;;
    *) echo "run.sh: the mode is fixed or fresh, not '$mode'" >&2; exit 2 ;;
esac
exec "$program" ${dictionary:+-dict="$dictionary"} -max_len=65536 -timeout=5 -rss_limit_mb=1024 \
    -print_final_stats=1 -error_exitcode=1 -timeout_exitcode=1 -artifact_prefix="$found/" "$@"
