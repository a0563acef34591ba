#!/bin/sh
# needs.sh NEED [COMMAND..] - runs the command if this system meets the need. Otherwise, prints the
# reason and exits with 77, which ctest counts as a skipped test.
#
#   nodejs, python3   a version that weft's client supports (examples/packages.sh has the minimum)
#   namespaces        user namespaces, in which a test can mount and configure the network
# shellcheck source=examples/packages.sh
. "$(dirname "$0")/../examples/packages.sh"

reason=
case $1 in
    namespaces)
        error=$(unshare -rnm ip link set lo up 2>&1) ||
            reason="user namespaces are not available ($error)" ;;
    nodejs | python3)
        manager=none
        packages_find_missing "$1"
        reason=$outdated${unpackaged:+$1 is not installed} ;;
    *) echo "usage: tests/needs.sh nodejs|python3|namespaces [COMMAND..]" >&2; exit 2 ;;
esac
[ -z "$reason" ] || { echo "SKIPPED: $reason"; exit 77; }
shift
exec "$@"
