#!/usr/bin/env bash
# debian.sh - makes the Debian packages, and judges them: lintian, the service, man pages,
# completions. WEFT_BUILD is the build to make them of. machine.sh installs them.
set -eu

for tool in lintian systemd-analyze man; do
    type -P $tool >/dev/null || { echo "SKIPPED: $tool is not installed"; exit 77; }
done
place=$(mktemp -d "${TMPDIR:-/tmp}/weft-debian-XXXXXX")
trap 'rm -rf "$place"' EXIT
cd "$place"

fail() {
    echo "FAILED: $*"
    exit 1
}

"$WEFT_SOURCE/packaging/bridge/modules.sh" "$WEFT_BUILD/packaging/weft-bridge"
cpack --config "$WEFT_BUILD/CPackConfig.cmake" -B packages >cpack.log 2>&1 ||
    fail "$(cat cpack.log)"
for package in weft weft-{hooks,accounts,archive,bridge} python3-weft libweft0 libweft-dev; do
    dpkg-deb -x packages/${package}_*.deb root || fail "there is no package $package"
done

# What lintian may say stands in packaging/debian/*.lintian-overrides, with the reason.
said=$(lintian --allow-root --fail-on error,warning packages/*.deb) || fail "lintian: $said"

# Below 2.0 systemd calls a service well protected. It must find the program, so the path is ours.
for program in weftd weft-{hooks,accounts,archive,bridge}; do
    unit=root/usr/lib/systemd/system/$program.service
    sed -i "s:/usr/bin/weft:$place/root&:; /^Documentation/d" $unit
    said=$(systemd-analyze verify --man=no $unit 2>&1) || fail "$program.service: $said"
    systemd-analyze security --offline=true --threshold=20 $unit >security.log ||
        fail "$program.service: $(grep ✗ security.log)"
done
root/usr/bin/weftd -c root/etc/weft/weft.json --check-config >/dev/null || fail "the configuration"

for page in root/usr/share/man/man*/*; do
    said=$(LC_ALL=C.UTF-8 man --warnings -l "$page" 2>&1 >page.txt) || fail "$page: $said"
    [ -z "$said" ] || fail "$page: $said"
done
LC_ALL=C.UTF-8 man -l root/usr/share/man/man8/weftd.8.gz >page.txt
grep -q 'drain.limit' page.txt || fail "weftd(8) does not explain the configuration"
for chapter in "$WEFT_SOURCE"/docs/operations/*.md; do
    if grep -q '^This page has moved to ' "$chapter"; then continue; fi
    title=$(sed -n '1s/^# //p' "$chapter")
    grep -qxF "${title^^}" page.txt || fail "weftd(8) lacks $chapter; see packaging/documents.py"
done

completes() { # words that complete the last one of a command line, as far as it is written
    local wanted=$1
    shift
    # shellcheck disable=SC2034 # bash's names
    (
        . root/usr/share/bash-completion/completions/weftctl
        COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
        _weft
        [ "${COMPREPLY[*]}" = "$wanted" ] || fail "$* completes to '${COMPREPLY[*]}', not '$wanted'"
    )
}

completes "topic" weftctl to
completes "set sub subscribers" weftctl -s : 7320 topic s
completes "--if-absent --if-value --if-version" weftctl topic set --i
completes "packages" weftctl --key = pack
completes "packages" weftd --peers pack
completes "" weftctl --server to
completes "--check-config --check-token" weftd --check
completes "close conflate" weftbench cmd c
completes "broadcast" weftbench scale b
echo "the packages are clean"
