#!/usr/bin/env bash
# toolchain.sh - C++ programs from packaging/toolchain.sh find their runtime, and C programs do not
# depend on its folder. The packages are links to the present compiler; first_run.sh has real ones.
set -eu

type -P c++ >/dev/null || { echo "SKIPPED: this needs a C++ compiler"; exit 77; }
place=$(mktemp -d "${TMPDIR:-/tmp}/weft-toolchain-XXXXXX")
trap 'rm -rf "$place"' EXIT
cd "$place"
folder="$place/tool chain" target=$(uname -m)-conda-linux-gnu

fail() {
    echo "FAILED: $*"
    exit 1
}

mkdir -p bin "$folder"/packages/{bin,"lib/gcc/$target/16"}
ln -s "$(type -P true)" bin/micromamba
for name in cc gcc c++ g++; do
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$(type -P "$name")" >"$folder/packages/bin/$target-$name"
    chmod +x "$folder/packages/bin/$target-$name"
done
for library in libstdc++.so.6 libgcc_s.so.1; do
    ln -s "$(c++ -print-file-name="$library")" "$folder/packages/lib/"
done
PATH=$place/bin:$PATH "$WEFT_SOURCE/packaging/toolchain.sh" "$folder"

echo 'int main() { try { throw 0; } catch (int code) { return code; } }' >throws.cpp
for name in c++ g++; do
    "$folder/bin/$name" -v 2>/dev/null || fail "$name -v"
    "$folder/bin/$name" -Werror -c throws.cpp && "$folder/bin/$name" -o throws throws.o
    ./throws || fail "the program of $name does not run"
    readelf -d throws | grep -E 'R(UN)?PATH' | grep -qF "$folder/lib" ||
        fail "the program of $name would load the system's older runtime"
done
[ -e "$folder/lib/libstdc++.so.6" ] || fail "the runtime is missing"

echo 'int main(void) { return 0; }' >plain.c
"$folder/bin/cc" -o plain plain.c
! readelf -d plain | grep -qF "$folder" || fail "a C program depends on the folder"
echo "C++ programs find their runtime"
