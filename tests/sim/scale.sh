#!/usr/bin/env bash
# scale.sh - recovery stays within its budget of frames per node (scale.h). long_scale.sh runs the
# largest cluster.
set -eu
"$WEFT_BIN/weftsim" --measure scale --seed 1 --nodes 10 --runs 3
[ "${WEFT_PROFILE:-release}" = release ] || exit 0
"$WEFT_BIN/weftsim" --measure scale --seed 1 --nodes 50
"$WEFT_BIN/weftsim" --measure scale --seed 1 --nodes 50 --majority
