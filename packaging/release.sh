#!/usr/bin/env bash
# release.sh - makes the files of a release, and tries each outside this checkout.
#
#     packaging/release.sh [FOLDER]       # default: build/release-files
#
#   weft-VERSION.tar.gz                 the last commit's sources; also what `docker build` takes
#   weft_*.deb, weft-hooks_*.deb, ..    Debian packages, built from that archive
#   weft-VERSION-linux-*.tar.gz         self-contained archives for amd64 and arm64, likewise
#   weft-client-VERSION.tgz             for npm
#   weft-VERSION-py3-none-any.whl       for pip
#   SHA256SUMS
#
# Takes up to 45 minutes on two cores, which should be idle because the emulated ARM checks have
# time limits. As root and with debootstrap, it also installs the packages on a fresh Debian. It
# publishes nothing and creates no tag.
# CONTRIBUTING.md says how to publish the files. Exit: 0 all work; 1 one does not; 2 nothing done.
set -eu
cd "$(dirname "$0")/.."

say() { printf '\n%s\n' "$*"; }
fail() { echo "release.sh: $*" >&2; exit 1; }

[ $# -le 1 ] || { echo "usage: packaging/release.sh [FOLDER]" >&2; exit 2; }
refuse() { echo "release.sh: $*" >&2; exit 2; }

[ -z "$(git status --porcelain)" ] || refuse "commit this first: $(git status --short)"
root=$PWD
mkdir -p "${1:-build/release-files}"
out=$(cd "${1:-build/release-files}" && pwd)
[ -z "$(ls "$out")" ] || refuse "$out has files already: remove them, or name another folder"
place=$(mktemp -d)
cleanup() {
    # shellcheck disable=SC2046 # several ids
    [ -z "$(jobs -p)" ] || kill $(jobs -p)
    wait
    rm -rf "$place"
}
trap cleanup EXIT

# shellcheck source=examples/packages.sh
. examples/packages.sh
install_packages git gcc pkg-config python3-venv python3-zmq curl mosquitto-clients || exit 2
type -P npm >/dev/null || install_packages npm || exit 2

version=$(sed -n 's/^project(weft VERSION \([^ ]*\).*/\1/p' CMakeLists.txt)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) # the same commit gives the same files
export SOURCE_DATE_EPOCH

say "Sources of weft $version, and packages built from them (log: $out/build.log)"
git archive --prefix="weft-$version/" HEAD | gzip -9n >"$out/weft-$version.tar.gz"
tar xzf "$out/weft-$version.tar.gz" -C "$place"
# Otherwise assertion messages and build IDs would depend on the temporary directory's name.
CFLAGS="${CFLAGS:-} -ffile-prefix-map=$place/weft-$version=." \
    "$place/weft-$version/packaging/build.sh" >"$out/build.log" 2>&1 ||
    { tail -n 30 "$out/build.log"; fail "the sources do not build"; }
mv "$place/weft-$version"/build/release/packages/*.deb "$out/"
[ -e "$out/weft-bridge_${version}_all.deb" ] || fail "npm failed, so weft-bridge is missing"
for architecture in amd64 arm64; do
    say "The archive for $architecture"
    "$place/weft-$version/packaging/archive/build.sh" $architecture "$out" >"$out/build.log" 2>&1 ||
        { tail -n 30 "$out/build.log"; fail "the archive for $architecture does not build"; }
done
for client in web/client python; do cp LICENSE "$place/weft-$version/$client/"; done
(cd "$out" && npm pack --silent "$place/weft-$version/web/client")
python3 "$place/weft-$version/python/build_wheel.py" "$out"
cp "$root/examples/caller.c" "$place/"
rm -rf "$out/build.log" "${place:?}/weft-$version"

cd "$place"
say "A node of the packages serves the path hello"
for package in "$out"/*.deb; do dpkg-deb -x "$package" installed; done
library=$(dirname "$(find "$place/installed" -name libweft.so)")
export LD_LIBRARY_PATH=$library PATH=$place/installed/usr/bin:$PATH
weftd --port 0 --set web.port=0 --set mqtt.port=0 2>node.log &
for _ in $(seq 300); do
    ! grep -q ' ready$' node.log || break
    sleep 0.1
done
grep -q ' ready$' node.log || fail "weftd does not become ready: $(cat node.log)"
address() { sed -n "s/.* listening.* $1=\([^ ]*\).*/\1/p" node.log; }
clients=$(address clients) web=$(address web) mqtt=$(address mqtt)
export CLIENTS=$clients WEB=$web
weftctl -s "$clients" reply hello 'hi from the release' >reply.log 2>&1 &

answers() { # what was tried, its command: must print the answer
    local name=$1 said
    shift
    said=$("$@" 2>error.log) || true
    [ "$said" = 'hi from the release' ] || fail "$name: $said$(cat error.log)"
    echo "$name works"
}
answers weftctl weftctl -s "$clients" req --wait 30s hello

weftctl -s "$clients" topic emit --delivery 1 --retain hello 'hi from the release' >/dev/null
answers MQTT mosquitto_sub -L "mqtt://$mqtt/hello" -q 1 -C 1 -W 30
[[ $(curl -fsS --noproxy '*' "http://$web/") == *'<title>'* ]] || fail "there is no dashboard"
commit=$(git -C "$root" log -1 --format=%h)
[[ $(weftsim --seed 1 --runs 1 --minutes 0.5) == PASS*"# commit $commit"* ]] ||
    fail "weftsim fails, or does not name the commit"

PKG_CONFIG_SYSROOT_DIR=$place/installed PKG_CONFIG_PATH=$library/pkgconfig \
    sh -c 'cc caller.c $(pkg-config --cflags --libs weft) -o caller'
answers "libweft-dev" ./caller "$clients" hello text

mkdir js && cd js
npm install --silent --no-audit --no-fund "$out"/weft-client-*.tgz react
cat >ask.mjs <<'END'
import { connect } from 'weft-client';
import { WeftProvider } from 'weft-client/react';
const weft = await connect(`ws://${process.env.WEB}/weft`);
console.log(await weft.request('hello'));
await weft.close();
END
answers "the npm package" node ask.mjs
[ -s node_modules/weft-client/LICENSE ] || fail "the npm package has no license"
cd ..

/usr/bin/python3 -m venv --system-site-packages env # it has pyzmq
env/bin/pip install --quiet --disable-pip-version-check "$out"/weft-*.whl
cat >ask.py <<'END'
import asyncio, os, weft
async def main():
    async with weft.Client(os.environ["CLIENTS"]) as client:
        print(await client.request("hello"))
asyncio.run(main())
END
answers "the wheel" env/bin/python ask.py
[ -n "$(find env -path '*/weft-*/LICENSE')" ] || fail "the wheel has no license"
weft-hooks --version

say "The packages on a fresh Debian"
unset LD_LIBRARY_PATH
WEFT_PACKAGES=$out WEFT_SOURCE=$root bash "$root/tests/install/machine.sh" || [ $? = 77 ]

say "The archives in empty chroots"
"$root/tests/install/archive.sh" "$out" || fail "the archives do not work"

cd "$out"
sha256sum -- * >SHA256SUMS
say "$out has"
cat SHA256SUMS
