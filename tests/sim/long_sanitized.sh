#!/usr/bin/env bash
# long_sanitized.sh - the whole series of seeds.sh, of which CI runs only the start with sanitizers.
WEFT_RUNS_MAX=2000 exec bash "$(dirname "${BASH_SOURCE[0]}")/seeds.sh"
