#!/usr/bin/env bash
# model.sh - the model of views holds in short searches, and fails without each of its rules.
set -eu
[ "${WEFT_PROFILE:-release}" = release ] || exit 0 # it contains no product code to sanitize
SEED=1 WALKS=4000 sh "$(dirname "$0")/../model/check.sh" rules walks bounded
