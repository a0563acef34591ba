#!/usr/bin/env bash
# long_scale.sh - the budgets of scale.sh also hold for 300 nodes. That is too slow with sanitizers.
set -eu
[ "${WEFT_PROFILE:-release}" != release ] ||
    "$WEFT_BIN/weftsim" --measure scale --seed 1 --nodes 300
