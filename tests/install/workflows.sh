#!/usr/bin/env bash
# workflows.sh - no workflow uses an action that is older than the major version known here. Older
# ones run on versions of Node.js that GitHub retires. Raise these numbers with the workflows.
set -eu

declare -A majors=([actions/checkout]=7 [actions/upload-artifact]=7 [azure/setup-helm]=5
    [mamba-org/setup-micromamba]=3)
count=0
while IFS=@ read -r action version; do
    if [[ ! $version =~ ^v([0-9]+) ]] || ((BASH_REMATCH[1] < ${majors[$action]:-999})); then
        echo "FAILED: $action@$version; the current major version is ${majors[$action]:-unknown}"
        exit 1
    fi
    count=$((count + 1))
done < <(sed -n 's/^[ -]*uses: *\([^ ]*\).*/\1/p' "$WEFT_SOURCE"/.github/workflows/*.yml)
((count > 0)) || { echo "FAILED: no action was found"; exit 1; }
echo "$count actions are current"
