#!/bin/sh
# modules.sh FOLDER - installs the bridge's npm dependencies as FOLDER/node_modules, for its Debian
# package. Debian has only MQTT.js 4, so the package bundles the versions in package-lock.json.
set -eu
umask 022
here=$(cd "$(dirname "$0")" && pwd)
rm -rf "$1/node_modules" "$1/new"
mkdir -p "$1/new"
cd "$1/new"
cp "$here/package-lock.json" "$here/../../examples/bridge/package.json" .
npm ci --silent --prefer-offline --ignore-scripts --no-audit --no-fund --no-bin-links

# Keep only the licenses and what Node can load.
rm -r node_modules/@types node_modules/mqtt/dist node_modules/.package-lock.json
find node_modules -depth -type d \( -name test -o -name bin -o -name 'example*' \
    -o -name 'benchmark*' -o -name '.*' \) -exec rm -r {} +
find node_modules -type f \( -name '.*' -o ! \( -name '*.js' -o -name '*.[cm]js' \
    -o -name package.json -o -iname 'licen[cs]e*' \) \) -delete
grep -rlZ '^#!/usr/bin/env' node_modules | xargs -0r rm
find node_modules -type d -empty -delete
find node_modules -type f -exec chmod 644 {} +
mv node_modules ..
