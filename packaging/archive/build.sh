#!/usr/bin/env bash
# build.sh - builds the self-contained archive weft-VERSION-linux-ARCHITECTURE.tar.gz on Debian.
#
#     packaging/archive/build.sh amd64|arm64 [FOLDER]     # default: build/
#
# The programs are compiled against a sysroot of Debian's packages for that architecture, and the
# archive takes its libraries from there. The packages are only unpacked, so that this machine needs
# no foreign architecture. The compiler is unpacked likewise, from Debian 14, the first to have
# GCC 16. A second run reuses build/archive-ARCHITECTURE: remove it to get newer packages. The same
# sources and package versions give the same archive.
set -euo pipefail
export LC_ALL=C
umask 022

case $#:${1:-} in
    [12]:amd64) processor=x86_64 loader=ld-linux-x86-64.so.2 ;;
    [12]:arm64) processor=aarch64 loader=ld-linux-aarch64.so.1 ;;
    *) echo "usage: packaging/archive/build.sh amd64|arm64 [FOLDER]" >&2; exit 2 ;;
esac
architecture=$1 triplet=$processor-linux-gnu
root=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${2:-$root/build}")
work=$root/build/archive-$architecture
sysroot=$work/sysroot toolchain=$work/toolchain
compiler=$toolchain/usr/bin/$triplet-gcc-16
programs=(weftd weftctl weftbench weftsim weft-hooks)
cd "$root"
name=weft-$(sed -n 's/^project(weft VERSION \([^ ]*\).*/\1/p' CMakeLists.txt)-linux-$architecture
tree=$work/$name

private_apt() { # program, arguments: with this machine's sources, but as if nothing were installed
    "$1" -q -o Dir::State="$work/apt" -o Dir::State::status="$work/apt/status" \
        -o Dir::Cache="$work/apt" -o Debug::NoLocking=1 -o APT::Sandbox::User="$(id -un)" \
        -o APT::Architecture="$architecture" -o APT::Architectures="$architecture" "${@:2}"
}

download_packages() {
    mkdir -p "$work"/apt/{lists,archives}/partial
    touch "$work/apt/status"
    private_apt apt-get update --error-on=any
    private_apt apt-get install -y --download-only --no-install-recommends libc6-dev libzmq3-dev \
        libczmq-dev libcjson-dev libsodium-dev libssl-dev libpcre2-dev libsmartcols-dev \
        libcurl4-openssl-dev
    # These are needed without their dependencies. Debian 12 has llhttp only as sources.
    local llhttp=(node-llhttp)
    [ -z "$(private_apt apt-cache search '^libllhttp-dev$')" ] || llhttp=('^libllhttp[-0-9]')
    (cd "$work/apt/archives" && private_apt apt-get download ca-certificates "${llhttp[@]}")
}

unpack_compiler() {
    local state=$toolchain/apt mirror package program libraries loader
    mkdir -p "$state"/{lists,archives}/partial
    touch "$state/status"
    # shellcheck disable=SC2016 # apt's variable
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror forky main" \
        >"$state/sources.list"
    local apt=(apt-get -q -o Dir::State="$state" -o Dir::State::status="$state/status"
        -o Dir::Cache="$state" -o Debug::NoLocking=1 -o APT::Sandbox::User="$(id -un)"
        -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=-)
    "${apt[@]}" update --error-on=any
    "${apt[@]}" install -y --download-only --no-install-recommends "gcc-16-${triplet/_/-}"
    for package in "$state"/archives/*.deb; do dpkg-deb -x "$package" "$toolchain"; done

    # Its programs need the newer glibc that came with them.
    libraries=$toolchain/usr/lib/$(uname -m)-linux-gnu
    loader=$(echo "$libraries"/ld-linux-*)
    find "$toolchain"/usr/{bin,libexec} -type f -executable | while read -r program; do
        patchelf --print-interpreter "$program" >/dev/null 2>&1 || continue
        patchelf --set-interpreter "$loader" "$program"
        patchelf --force-rpath --set-rpath "$libraries" "$program"
    done
    for program in as ld; do ln -sf "$triplet-$program" "$toolchain/usr/bin/$program"; done
}

unpack_sysroot() { # also lists the files of each package in PACKAGE.deb.list
    local package link
    mkdir -p "$sysroot"/usr/{lib,lib64}
    ln -s usr/lib usr/lib64 "$sysroot/"
    for package in "$work"/apt/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" |
            tar xv --keep-directory-symlink --no-same-owner -C "$sysroot" >"$package.list"
    done
    # An absolute link would lead to this machine's own libraries.
    find "$sysroot" -lname '/*' | while read -r link; do
        ln -sfn "$sysroot$(readlink "$link")" "$link"
    done
}

compile() {
    local libraries=$sysroot/usr/lib/$triplet PATH=$toolchain/usr/bin:$PATH
    PKG_CONFIG_SYSROOT_DIR=$sysroot PKG_CONFIG_PATH='' \
        PKG_CONFIG_LIBDIR=$libraries/pkgconfig:$sysroot/usr/share/pkgconfig \
        cmake -S . -B "$work/cmake" -G Ninja -DWEFT_TESTS=OFF -DWEFT_LINES_ONLY=ON \
        -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR="$processor" \
        -DCMAKE_C_COMPILER="$compiler" -DCMAKE_SYSROOT="$sysroot" \
        -DCMAKE_FIND_ROOT_PATH_MODE_{LIBRARY,INCLUDE}=ONLY \
        -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \
        -DCMAKE_C_FLAGS="-ffile-prefix-map=$root=." \
        -DCMAKE_EXE_LINKER_FLAGS="-s -B$libraries -Wl,-rpath-link,$libraries"
    cmake --build "$work/cmake" -j "$(nproc)" --target "${programs[@]}"

    local cc=("$compiler" --sysroot="$sysroot" -B"$libraries" -std=c23 -D_GNU_SOURCE -O2 -s
        -Wall -Wextra -Wconversion -D_FORTIFY_SOURCE=3 -fstack-protector-strong
        "-Wl,-z,relro,-z,now")
    "${cc[@]}" -static-pie -DLOADER="\"$loader\"" packaging/archive/launcher.c -o "$work/launcher"
    "${cc[@]}" -shared -fPIC packaging/archive/preload.c -o "$tree/lib/libweft-preload.so"
}

add_license() { # the end of a path: adds the license and versions of the package that has this file
    local list package
    list=$(grep -l -- "/$1\$" "$work"/apt/archives/*.list | sed -n 1p)
    package=$(dpkg-deb -f "${list%.list}" Package)
    cp "$sysroot/usr/share/doc/$package/copyright" "$tree/licenses/$package.txt"
    # shellcheck disable=SC2016 # dpkg-deb's variables
    dpkg-deb -W --showformat '${Package}\t${Version}\t${source:Package}\t${source:Version}\n' \
        "${list%.list}" >>"$work/packages"
}

add_library() { # soname
    [ ! -e "$tree/lib/$1" ] || return 0
    install -m 755 "$sysroot/usr/lib/$triplet/$1" "$tree/lib/$1"
    add_license "$1"
    add_dependencies "$tree/lib/$1"
}

add_dependencies() { # ELF file
    local soname
    for soname in $(readelf -d "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do
        add_library "$soname"
    done
}

assemble() {
    local program
    : >"$work/packages"
    for program in "${programs[@]}"; do
        # Hard links, because the launcher finds its program by the name of its own file.
        ln "$work/launcher" "$tree/bin/$program"
        cp "$work/cmake/bin/$program" "$tree/lib/"
        add_dependencies "$tree/lib/$program"
    done
    # The libraries that are loaded with dlopen, by the programs and by glibc.
    for program in libcurl.so.4 libssl.so.3 libcrypto.so.3 libgcc_s.so.1; do
        add_library "$program"
    done
    cat "$sysroot"/usr/share/ca-certificates/mozilla/*.crt >"$tree/lib/ca-certificates.crt"
    add_license ca-certificates/mozilla/
    add_license llhttp.h
    cp -rL /usr/share/common-licenses "$tree/licenses/" # the packages' licenses refer to these
    { printf 'package\tversion\tsource package\tsource version\n' && sort -u "$work/packages"; } \
        >"$tree/licenses/packages.tsv"
    # The manual, and the files that it refers to.
    cp -r --parents LICENSE README.md CHANGELOG.md docs examples python/weft/*.{py,typed} \
        packaging/{container,helm} packaging/*.{service,json,env} "$tree/"
    cp packaging/archive/README.txt "$tree/"
    ln -s examples/quickstart.sh "$tree/"
    chmod a-w "$tree"/lib/* # cp would otherwise overwrite the code of running programs
    (cd "$tree" && find . -type f -printf '%P\0' | sort -z | xargs -0 sha256sum) >"$work/sums"
    mv "$work/sums" "$tree/SHA256SUMS"
}

# shellcheck source=examples/packages.sh
. examples/packages.sh
packages_need_debian || exit 2
install_packages binutils patchelf cmake ninja-build pkg-config || exit 2

if [ ! -e "$work/complete" ]; then
    rm -rf "$work"
    download_packages
    unpack_sysroot
    unpack_compiler
    touch "$work/complete"
fi
rm -rf "$tree"
mkdir -p "$tree"/{bin,lib,licenses} "$out"
compile
assemble
# Outside a repository, the sources come from `git archive`, which gives them the commit's time.
time=$(git log -1 --format=%ct 2>/dev/null) || time=$(stat -c %Y CMakeLists.txt)
tar c -C "$work" --sort=name --mtime="@${SOURCE_DATE_EPOCH:-$time}" --owner=0 --group=0 \
    --numeric-owner --mode=go-w,a+rX "$name" | gzip -9n >"$out/$name.tar.gz"
echo "$out/$name.tar.gz"
