#!/usr/bin/env bash
# long_model.sh - random walks through the model of views, from a fresh seed: 300,000, or three
# million with WEFT_SIZE=full. Each line of the output has the seed, and SEED repeats it.
[ "${WEFT_SIZE:-}" = full ] || export WALKS=25000 # for each of twelve configurations
SEED=${SEED:-$((1 + SRANDOM % 1000000000))} exec sh "$(dirname "$0")/../model/check.sh" walks
