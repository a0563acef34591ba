#!/usr/bin/env bash
# first_run.sh - the quick start from fresh sources on a fresh Debian 12 and 13, where it has to
# install everything but the toolchain. Then once more without apt and dpkg, where it has to find
# everything.
set -eu

if [ "$(id -u)" -ne 0 ] || ! type -P debootstrap >/dev/null || ! type -P micromamba >/dev/null; then
    echo "SKIPPED: this needs root, debootstrap and micromamba"
    exit 77
fi
place=$(mktemp -d "${TMPDIR:-/tmp}/weft-first-run-XXXXXX")
trap 'rm -rf --one-file-system "$place"' EXIT
log=$place/last.log toolchain=$place/toolchain

fail() {
    tail -n 60 "$log"
    echo "FAILED: $*"
    exit 1
}

# Runs a shell command in the sources on the new system, in namespaces that end its processes.
inside() {
    # shellcheck disable=SC2016 # the inner shell expands them
    env -i PATH="$toolchain/bin:/usr/sbin:/usr/bin:/sbin:/bin" LC_ALL=C.UTF-8 \
        unshare --pid --mount --fork sh -c '
        mount -t proc proc "$0/proc" && exec chroot "$0" bash -c "cd /weft && $1"' "$root" "$1" \
        >"$log" 2>&1 </dev/null
}

quick_start() { # the system's name
    rm -rf "$root/weft" && mkdir "$root/weft"
    tar -C "$WEFT_SOURCE" --exclude=./build --exclude=./.git -c . | tar -C "$root/weft" -x
    inside 'time examples/quickstart.sh' || fail "$1: the quick start"
    grep -q '^120 of 120 sessions' "$log" || fail "$1: the demonstration is incomplete"
    echo "$1: $(tail -n 3 "$log" | xargs)"
}

"$WEFT_SOURCE/packaging/toolchain.sh" "$toolchain" >"$log" 2>&1 || fail "toolchain.sh"
for release in bookworm trixie; do
    root=$place/$release
    debootstrap --variant=minbase "$release" "$root" >"$log" 2>&1 || fail "debootstrap $release"
    mkdir -p "$root$place" && cp -al "$toolchain" "$root$place/" # it knows its own path
    quick_start "$release"
    inside 'build/release/bin/weftbench req --spawn 3 -d 1s --check' || fail "$release: weftbench"
    printf '#include <print>\nint main() { std::println("{}", 1.5); }\n' >"$root/weft/new.cpp"
    inside 'c++ -std=c++23 new.cpp && ./a.out' || fail "$release: a C++ program"
done

rm -r "$root"/usr/bin/{apt,dpkg}* "$root"/var/lib/{apt,dpkg} "$root/etc/debian_version"
quick_start "without apt and dpkg"
rm "$root"/usr/lib/*/pkgconfig/libczmq.pc
code=0
inside examples/quickstart.sh || code=$?
if [ "$code" -ne 2 ] || ! grep -q 'lacks libczmq .*container image' "$log"; then
    fail "a missing library is not reported (exit code $code)"
fi
echo "the quick start works on fresh systems"
