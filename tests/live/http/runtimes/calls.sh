#!/usr/bin/env bash
# calls.sh - makes the calls of a plan with curl. See ../clients.py.
set -eu
while IFS=$'\t' read -r method url token framing file || [ -n "$method" ]; do
    case $framing in
        whole) body=(--data-binary "@$file") ;;
        stream) body=(--upload-file -) ;;
        *) body=() ;;
    esac
    response=$(curl -sS -X "$method" -H "Authorization: Bearer $token" -w '%{http_code}' \
        "${body[@]}" "$url" <"$file")
    echo "${response: -3} ${response%$'\n'*}"
done <"$1"
