#!/usr/bin/env bash
# packages.sh - proves examples/packages.sh on a machine of fakes: what it runs, prints, returns.
# shellcheck disable=SC2016 # the fakes expand their own arguments
set -u

place=$(mktemp -d "${TMPDIR:-/tmp}/weft-packages-XXXXXX")
trap 'rm -rf "$place"' EXIT
mkdir "$place/bin"
cd "$place" || exit 1
unset CC
cases=0 failures=0

# The sources of llhttp that this machine may have must not count.
sed "s|/usr/share/llhttp|$place/llhttp|" "$WEFT_SOURCE/examples/packages.sh" >packages.sh

# fake NAME BODY - a command that writes down how it was called, then does BODY.
fake() {
    printf '#!/bin/sh\nprintf "%%s\\n" "%s $*" >>"%s/calls"\n%s\n' "$1" "$place" "$2" \
        >"$place/bin/$1"
    chmod +x "$place/bin/$1"
}

# case_of CLAIM RETURNS CALLS OUTPUT-HOLDS PACKAGES.. - runs install_packages among the fakes.
case_of() {
    local claim=$1 returns=$2 calls=$3 holds=$4 output code
    shift 4
    : >"$place/calls"
    output=$(PATH=$place/bin:$place/base sh -euc '
        . ./packages.sh
        version=mine
        install_packages "$@" || exit $?
        [ "$version" = mine ]' sh "$@" 2>&1 </dev/null)
    code=$?
    sed -Ei '/^(dpkg-query|id|uname|apt-cache|pkg-config|cmake|cc) /d' "$place/calls"
    cases=$((cases + 1))
    if [ "$code" -ne "$returns" ] || [ "$(cat "$place/calls")" != "$calls" ] ||
        [[ $output != *"$holds"* ]]; then
        failures=$((failures + 1))
        printf 'FAILED: %s\n returned %s, called:\n%s\n printed:\n%s\n' \
            "$claim" "$code" "$(cat "$place/calls")" "$output"
    fi
}

mkdir "$place/base"
for tool in sh head tail env true sed sort; do
    ln -s "$(type -P "$tool")" "$place/base/$tool"
done

update='apt-get -q -o DPkg::Lock::Timeout=120 update'
apt_install='apt-get -q -y -o DPkg::Lock::Timeout=120 install --no-install-recommends'
install="$apt_install lib-a lib-b"

fake uname 'echo Linux'
fake dpkg-query 'case "$*" in
    *here | *apt) echo installed ;;
    *lib-b) echo config-files ;;
    *) exit 1 ;;
esac'
fake apt-get ''
fake id 'echo 0'
case_of "nothing missing: apt is not touched" 0 "" "" here
case_of "root installs what is missing" 0 "$update"$'\n'"$install" \
    "Installing with apt: lib-a lib-b" here lib-a lib-b

# offers PATTERN - apt has these packages, but only after its update, as on a fresh system.
offers() {
    fake apt-cache 'sed -n "/update$/q1" calls && exit
        case $2 in '"$1"') echo "  Candidate: 9.1" ;; *) echo "  Candidate: (none)" ;; esac'
}
offers '*llhttp*'
case_of "Debian 13: the library" 0 "$update"$'\n'"$apt_install libllhttp-dev" "" node-llhttp
offers node-llhttp
case_of "Ubuntu 24.04: the sources" 0 "$update"$'\n'"$apt_install node-llhttp" "" node-llhttp
offers nothing
case_of "Ubuntu 22.04: installs the rest, and names llhttp's sources" 2 \
    "$update"$'\n'"$apt_install make" "nodejs/llhttp '$place/build/llhttp'" node-llhttp make
mkdir -p build/llhttp/src && touch build/llhttp/src/llhttp.c
case_of "those sources are found" 0 "" "" node-llhttp
rm -r build

fake cmake 'echo cmake version 3.16.3' && mv bin/cmake .
fake apt-get "case \$* in *install*) $(type -P mv) cmake bin/ ;; esac"
case_of "what apt installs is too old" 2 "$update"$'\n'"$apt_install cmake" \
    "needs cmake 4.4 or later, but this system has 3.16.3" cmake
fake apt-get ''

fake id 'echo 1000'
case_of "neither root nor sudo: the exact line, and 2" 2 "" \
    "apt-get install -y --no-install-recommends lib-a" lib-a

fake sudo '[ "$1" = -n ] && shift; exec "$@"'
calls=$(printf '%s\n' "sudo -n true" "sudo $update" "$update" \
    "sudo env DEBIAN_FRONTEND=noninteractive $install" "$install")
case_of "sudo without a password is used" 0 "$calls" "" lib-a lib-b

fake sudo 'exit 1'
case_of "sudo that asks for a password without a terminal is none" 2 "sudo -n true" \
    "needs root" lib-a

fake id 'echo 0'
fake apt-get 'echo "apt is broken"; exit 100'
case_of "apt's failure is told" 1 "$update" "apt is broken" lib-a

# From here on, apt-get exists but does not manage the system.
rm "$place/bin/dpkg-query"
fake cc 'echo 14'
case_of "the compiler is too old" 2 "" "needs cc 16 or later, but this system has 14" gcc
fake cc 'echo 16.2.0'
fake cmake 'echo cmake version 4.4.0'
fake pkg-config 'case $2 in openssl) echo 3.0.2 ;; libcurl) echo 7.9.8 ;; *) exit 1 ;; esac'
case_of "all is present without dpkg" 0 "" "" gcc cmake libc6-dev libssl-dev node-llhttp sed
case_of "a library is too old" 2 "" "needs libcurl 7.81 or later, but this system has 7.9.8" \
    libcurl4-openssl-dev
wanted=(cmake make libcjson-dev libczmq-dev)
case_of "an unknown system" 2 "" "lacks make libcjson libczmq and has no apt" "${wanted[@]}"
fake pacman ''
case_of "Arch Linux" 2 "" \
    $'pacman -S --needed make cjson\nNo pacman package is known for: libczmq.' "${wanted[@]}"
fake zypper ''
case_of "openSUSE" 2 "" "zypper install make cJSON-devel czmq-devel" "${wanted[@]}"
fake dnf ''
case_of "Fedora" 2 "" "dnf install make cjson-devel czmq-devel" "${wanted[@]}"
case_of "a name without a row" 2 "" "No dnf package is known for: lib-a." lib-a
fake uname 'echo Darwin'
case_of "macOS" 2 "" "weft runs only on Linux; on Darwin, use the container image" cmake

[ "$failures" -eq 0 ] && echo "$cases cases hold"
