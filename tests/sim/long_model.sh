#!/usr/bin/env bash
# long_model.sh - three million random walks through the model of views, from a fresh seed.
# Each line of the output has the seed, and SEED repeats it.
SEED=${SEED:-$((1 + SRANDOM % 1000000000))} exec sh "$(dirname "$0")/../model/check.sh" walks
