#!/usr/bin/env bash
# stale_builds.sh - the README's scripts recover from a build folder with another compiler. They run
# with the real CMake, on a project that has only weft's presets and its check of the compiler.
set -eu

place=$(mktemp -d "${TMPDIR:-/tmp}/weft-stale-XXXXXX")
trap 'rm -rf "$place"' EXIT
mkdir -p "$place"/{bin,weft}
cd "$WEFT_SOURCE"
cp --parents CMakePresets.json examples/{packages,quickstart}.sh packaging/build.sh \
    tests/{run,timed}.sh tests/suites/report.sh "$place/weft"
{
    printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'set(CMAKE_C_COMPILER_WORKS ON)' \
        'set(CMAKE_C_ABI_COMPILED ON)' 'project(weft LANGUAGES C)'
    sed '/^endif/q' packaging/cmake/WeftOptions.cmake
} >"$place/weft/CMakeLists.txt"
cd "$place/weft"
echo 'install_packages() { :; }; packages_need_debian() { :; }' >>examples/packages.sh
unset "${!WEFT_@}" CC
cc=$(type -P cc) log=$place/log

fail() {
    cat "$log"
    echo "FAILED: $*"
    exit 1
}

fake() { printf '#!/bin/sh\n%s\n' "$2" >"$place/bin/$1" && chmod +x "$place/bin/$1"; }

# The scripts end where they would begin to compile.
fake cmake "[ \"\$1\" != --build ] || { : >'$place/compiles'; exit 1; }
exec '$(type -P cmake)' \"\$@\""
export PATH=$place/bin:$PATH TMPDIR=$place

configure_with_old_compiler() { # the preset
    rm -rf build
    fake old-cc "exec '$cc' -w -U__GNUC__ -D__GNUC__=12 \"\$@\""
    ! CC=old-cc cmake --preset "$1" >"$log" 2>&1 || fail "an old compiler is accepted"
    grep -q -e --fresh "$log" || fail "the error does not say how to change the compiler"
}

expect_build() { # the script, then what it must print; nothing: it must keep the folder
    rm -f "$place/compiles"
    "$1" >"$log" 2>&1 || true
    [ -e "$place/compiles" ] || fail "$1 does not get to compile"
    if [ $# -eq 1 ]; then
        ! grep -q Removing "$log" || fail "$1 removes a good folder"
    else
        grep -q "Removing $2" "$log" || fail "$1 does not print: Removing $2"
    fi
}

for pair in quickstart:examples/quickstart.sh release:examples/quickstart.sh quick:tests/run.sh \
    release:packaging/build.sh; do
    configure_with_old_compiler "${pair%:*}"
    expect_build "${pair#*:}" "build/${pair%:*}, which was configured with another compiler"
    expect_build "${pair#*:}"
done

configure_with_old_compiler release
fake old-cc "exec '$cc' \"\$@\"" # it is upgraded in place
CC=old-cc expect_build packaging/build.sh build/release
CC=old-cc expect_build packaging/build.sh
rm "$place/bin/old-cc" # and then uninstalled
expect_build packaging/build.sh build/release
cp -a "$place/weft" "$place/copy" && cd "$place/copy"
expect_build packaging/build.sh "build/release, which was configured for sources in another"

# shellcheck source=examples/packages.sh
. examples/packages.sh
cmake --preset tsan >"$log" 2>&1
remove_stale_build build/tsan gcc
[ -e build/tsan ] || fail "a preset's own compiler counts as another one"
fake gcc "exec '$cc' \"\$@\""
hash -r
remove_stale_build build/tsan gcc >"$log"
[ ! -e build/tsan ] || fail "a preset's compiler has moved on PATH unnoticed"
echo "stale build folders are replaced"
