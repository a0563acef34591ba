#!/usr/bin/env bash
# archive.sh - unpacks the self-contained archives for amd64 and arm64, and runs archive.py on them.
#
#     tests/install/archive.sh FOLDER [TEST..]      # FOLDER has both; TEST: a function's name
#
# It takes up to 15 minutes, and needs user namespaces but not root. The checks have their own
# network, mounts and process IDs, so fixed ports are free and nothing outlives them.
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
[ -d "${1:-}" ] || { echo "usage: tests/install/archive.sh FOLDER [TEST..]" >&2; exit 2; }

# shellcheck source=examples/packages.sh
. "$source/examples/packages.sh"
install_packages qemu-user-static iproute2 openssl python3-zmq python3-jwt python3-cryptography ||
    exit 2

place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/tmp"
for architecture in amd64 arm64; do
    mkdir "$place/$architecture"
    tar xzf "$1"/weft-*-linux-$architecture.tar.gz -C "$place/$architecture" --strip-components 1
    (cd "$place/$architecture" && sha256sum --check --quiet SHA256SUMS)
done
WEFT_ARCHIVES=$place WEFT_BIN=$place/$(dpkg --print-architecture)/bin WEFT_SOURCE=$source \
    TMPDIR=$place/tmp unshare --map-root-user --net --pid --mount-proc --kill-child \
    sh -c 'ip link set lo up && exec "$@"' sh \
    /usr/bin/python3 -B "$source/tests/install/archive.py" "${@:2}"
