#!/usr/bin/env bash
# long_series.sh - all of smoke.sh and seeds.sh, of which CI runs only a part.
here=$(dirname "${BASH_SOURCE[0]}") failed=0
WEFT_STRIDE=1 bash "$here/smoke.sh" || failed=1
WEFT_RUNS_MAX=2000 bash "$here/seeds.sh" || failed=1
exit "$failed"
