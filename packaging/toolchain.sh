#!/bin/sh
# toolchain.sh FOLDER - installs GCC 16, CMake 4.4 and Node.js 26 from conda-forge, for a Debian
# that has older ones. It needs micromamba, and changes nothing outside FOLDER and its cache.
#
#     packaging/toolchain.sh ~/weft-toolchain && export PATH=~/weft-toolchain/bin:$PATH
set -eu

refuse() { echo "toolchain.sh: $*" >&2; exit 2; }

case $#:${1:-} in 1:[!-]*) ;; *) refuse "usage: packaging/toolchain.sh FOLDER" ;; esac
command -v micromamba >/dev/null || refuse "micromamba is not on PATH"
processor=$(uname -m)
case $processor in
    x86_64) platform=linux-64 ;;
    aarch64) platform=linux-aarch64 ;;
    *) refuse "weft runs only on amd64 and arm64" ;;
esac
mkdir -p "$1/bin" "$1/lib"
folder=$(cd "$1" && pwd)
packages=$folder/packages target=$processor-conda-linux-gnu

micromamba create -q -y -p "$packages" --override-channels -c conda-forge \
    "gcc_impl_$platform=16" "gxx_impl_$platform=16" cmake=4.4 nodejs=26

# C programs must link with the system's libraries and run without this folder. The packaged specs
# would add it to their rpath, and would not search Debian's multiarch directories.
for directory in "$packages/lib/gcc/$target"/*/; do
    rm -f "${directory}specs"
    specs=$("$packages/bin/$target-gcc" -dumpspecs)
    printf '%s\n\n*multilib:\n.:../lib:%s-linux-gnu ;\n\n' "$specs" "$processor" \
        >"${directory}specs"
done
# C++ programs need this compiler's runtime, which is newer than the system's. It gets a directory
# of its own for their rpath, so that they still load all other libraries from the system. A static
# copy would be a second runtime beside the one that libzmq loads.
ln -sf "$packages/lib/libstdc++.so.6" "$packages/lib/libgcc_s.so.1" "$folder/lib/"
printf '*link:\n+ %%{!static:%%{!static-pie:%%{!r:-rpath %s}}}\n\n' \
    "$(printf '%s\n' "$folder/lib" | sed 's/[^[:alnum:]/._-]/\\&/g')" >"$folder/lib/c++.specs"
for name in cc gcc c++ g++; do
    case $name in *++) option="\"-specs=$folder/lib/c++.specs\" " ;; *) option= ;; esac
    printf '#!/bin/sh\nexec "%s" --sysroot=/ %s"$@"\n' "$packages/bin/$target-$name" "$option" \
        >"$folder/bin/$name"
    chmod +x "$folder/bin/$name"
done
# The other programs of these packages, such as openssl, must not hide the system's.
for name in cmake cpack ctest node npm npx; do
    ln -sf "$packages/bin/$name" "$folder/bin/"
done
