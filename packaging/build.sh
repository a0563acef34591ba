#!/bin/sh
# build.sh - makes the Debian packages of weft, in build/release/packages/. Installs what is missing
# to build them, as root or with sudo. Three to five minutes on two cores.
#
#     packaging/build.sh && sudo apt install ./build/release/packages/weft_*.deb
set -eu
cd "$(dirname "$0")/.."

. examples/packages.sh
packages_need_debian || exit 2
# shellcheck disable=SC2086 # a list of words on purpose
install_packages $PACKAGES_TO_BUILD libcurl4-openssl-dev dpkg-dev file python3 || exit $?
remove_stale_build build/release
cmake --preset release -DWEFT_TESTS=OFF
cmake --build --preset release
cmake --build --preset release --target weft_bridge_modules ||
    echo "Leaving out weft-bridge, which needs npm and its registry." >&2
cpack --config build/release/CPackConfig.cmake
