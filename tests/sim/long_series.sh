#!/usr/bin/env bash
# long_series.sh - the fixed seeds that CI leaves out: the rest of the series of seeds.sh, and with
# sanitizers also all recorded seeds.
here=$(dirname "${BASH_SOURCE[0]}") failed=0
[ "${WEFT_PROFILE:-release}" = release ] || WEFT_STRIDE=1 bash "$here/recorded.sh" || failed=1
bash "$here/seeds.sh" --rest || failed=1
exit "$failed"
