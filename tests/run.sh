#!/usr/bin/env bash
# run.sh - installs missing packages, builds weft and runs its tests.
#
#   tests/run.sh                the quick suite: unit tests, a few seeds, and the main features
#   tests/run.sh --all          what CI runs: sanitizers, planted bugs, browsers, upgrades
#   tests/run.sh --long         the rest of the release gate: fresh seeds, models, fuzzers
#   tests/run.sh --all --long   the whole release gate
#   tests/run.sh --soak K/N     shard K of N of the full sizes and the remaining sanitizer runs
#   tests/run.sh --benchmarks [REGEX]    times, rates and memory beside their goals
#
# suites/registration.cmake decides which tests a suite has, and suites/report.sh prints the result.
# The exit code is 0 only if nothing failed. Logs stay in build/run/. examples/packages.sh installs
# what is missing. The quick suite lists the tests that it had to skip. The others need Debian 12 or
# 13, because they check the Debian packages, and refuse to start without the needs of needs.sh.
set -u

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd) || exit 1
cd "$root" || exit 1

usage() {
    echo "usage: tests/run.sh [--all | --long | --soak K/N | --benchmarks [REGEX]]" >&2
    exit 2
}

case "$#:$*" in
    0:) scope=quick ;;
    1:--all) scope=all ;;
    1:--long) scope=long ;;
    '2:--all --long') bash tests/run.sh --all && exec bash tests/run.sh --long; exit ;;
    '2:--soak '*)
        scope=soak shard=$2
        [[ $shard =~ ^([1-9][0-9]{0,3})/([1-9][0-9]{0,3})$ ]] &&
            ((BASH_REMATCH[1] <= BASH_REMATCH[2])) || usage ;;
    1:--benchmarks | '2:--benchmarks '[!-]*) scope=benchmarks selection=${2:-.} ;;
    *) usage ;;
esac

started=$SECONDS
. examples/packages.sh
packages="$PACKAGES_TO_BUILD ninja-build git libcurl4-openssl-dev python3
    python3-zmq python3-jwt python3-cryptography python3-jsonschema nodejs node-ws php-cli curl
    ca-certificates openssl procps iproute2 nftables util-linux"
! packages_in_dpkg apt || packages="$packages libcriterion-dev" # tests/runner replaces it elsewhere
# The analysers and the fuzzers' compiler are larger than all the rest, so --all installs them while
# it builds the first profile.
analysers="clang-22 clang-format clang-tidy-22 cppcheck libclang-rt-22-dev mypy flake8 python3-venv
    lintian shellcheck systemd man-db debootstrap mkdocs mkdocs-material"
if [ "$scope" != quick ]; then
    packages="$packages g++ abigail-tools chromium golang-go default-jdk-headless ruby prometheus
        haproxy nginx libnginx-mod-stream python3-requests libwebsockets-dev libwebsockets-evlib-uv
        libuv1-dev python3-yaml mount mosquitto mosquitto-clients python3-paho-mqtt
        libpaho-mqtt-dev valgrind time postgresql pgbouncer python3-psycopg python3-argon2 sqlite3
        python3-pytest python3-pytest-xdist python3-flask python3-gevent gunicorn"
    type -P npm >/dev/null || packages="$packages npm" # Node.js from elsewhere brings its own
    if [[ $scope == @(long|soak) ]] || { [ "$(id -u)" -ne 0 ] && ! sudo -n true 2>/dev/null; }; then
        packages="$packages $analysers" # in the background, sudo could not ask for a password
    fi
fi
[[ $scope != @(long|soak) ]] || packages="$packages spin"
[ "$scope" != soak ] || packages="$packages qemu-system-x86 e2fsprogs dpkg-dev"
# shellcheck disable=SC2086 # a list of words on purpose
install_packages $packages || exit $?
if [ "$scope" != quick ]; then # only the quick suite may skip tests for these
    for need in nodejs python3 namespaces; do
        reason=$(tests/needs.sh "$need") && continue
        echo "tests/run.sh $* cannot run all tests: ${reason#SKIPPED: }" >&2
        exit 2
    done
fi

logs=$root/build/run
mkdir -p "$logs" && rm -f "$logs"/*.log "$logs"/*.results "$logs"/*.ready || exit 1
export WEFT_TIMES=$logs/times.log # see tests/timed.sh
nicely=() # what a lane puts before its commands

say() {
    printf '[%4ds] %-7s %s\n' $((SECONDS - started)) "$lane" "$*"
}

# fail NAME LOG - counts a step that is no test as one failed test.
fail() {
    echo "failed $1 $2" >>"$logs/$lane.results"
}

# configure PRESET - a new build folder uses Ninja, which starts fewer processes than Make, and has
# no debug information that no test reads. Use -DWEFT_LINES_ONLY=OFF for a debugger.
configure() {
    local profile=$1 log=$logs/configure-$1.log options=(-DWEFT_TESTS=ON)
    local -A compilers=([tsan]=gcc [fuzz]=clang-22) # as in CMakePresets.json
    remove_stale_build "build/$profile" "${compilers[$profile]:-}"
    [ "$profile" = quick ] || options+=(-DWEFT_WERROR=ON) # a user's compiler may have new warnings
    [ "$profile" = quick ] || options+=(-DWEFT_UNITS_ONCE=ON)
    [ "$profile" != release ] || options+=(-DWEFT_LTO=ON) # as it is shipped, whatever the cache has
    [ -e "build/$profile/CMakeCache.txt" ] || options+=(-G Ninja -DWEFT_LINES_ONLY=ON)
    "${nicely[@]}" cmake --preset "$profile" "${options[@]}" >"$log" 2>&1 && return
    say "CONFIGURING FAILED: $profile"
    grep -A8 'CMake Error' "$log" | head -n 60
    fail "configure-$profile" "$log"
    return 1
}

# build PRESET [TARGET] - builds a configured preset, or only one target of it.
build() {
    local name=$1${2:+-$2} before=$SECONDS
    local log=$logs/build-$name.log
    say "building $name"
    if "${nicely[@]}" tests/timed.sh phase "build-$name" \
        cmake --build --preset "$1" ${2:+--target "$2"} >"$log" 2>&1; then
        say "built $name in $((SECONDS - before)) s"
        return 0
    fi
    say "BUILD FAILED: $name"
    grep -E -A5 'error:|warning:|FAILED|CMake Error' "$log" | head -n 60
    fail "build-$name" "$log"
    return 1
}

# ready NAME - lets the lanes go on that await this step of the build lane.
ready() {
    : >"$logs/$1.ready"
}

# await NAME - waits for a step of the build lane. Fails if that lane has ended without it.
await() {
    until [ -e "$logs/$1.ready" ] || ! kill -0 "$builder" 2>/dev/null; do
        sleep 0.2
    done
    [ -e "$logs/$1.ready" ]
}

# run_tests PROFILE NAME [ctest options] - runs tests; each verdict is told as it comes.
run_tests() {
    local profile=$1 log=$logs/$1-$2.log name=$1-$2 line verdict test
    shift 2
    say "testing $name"
    : >"$log" # there before tail looks for it
    "${nicely[@]}" tests/timed.sh phase "$name" \
        ctest --test-dir "build/$profile" -V --no-tests=error "$@" >"$log" 2>&1 </dev/null &
    local ctest=$!
    tail -n +1 -s 0.2 -f --pid="$ctest" "$log" | while IFS= read -r line; do
        [[ $line =~ ^\ *[0-9]+/[0-9]+\ Test\ +\#([0-9]+):\ ([^ ]+)\ \.*(.*)$ ]] || continue
        test=${BASH_REMATCH[1]} verdict=failed
        case "${BASH_REMATCH[3]}" in
            *"***Skipped"*) verdict=skipped ;;
            *Passed*) verdict=passed ;;
        esac
        echo "$verdict $profile/${BASH_REMATCH[2]} $log $test" >>"$logs/$lane.results"
        say "$verdict $profile/${BASH_REMATCH[2]}$(sed 's/.*[^0-9.]\([0-9.]* sec\).*/ \1/' \
            <<<"${BASH_REMATCH[3]}")"
    done
    wait "$ctest"
    # ctest exits with 8 if a test has failed, but also if it has found none.
    [[ $? == @(0|8) ]] && grep -aq '% tests passed' "$log" && return
    say "CTEST FAILED: $name"
    tail -n 20 "$log"
    fail "ctest-$name" "$log"
}

# build_tsan TARGET - only the daemon and the library have threads, so the tools are copied from the
# release build.
build_tsan() {
    configure tsan && mkdir -p build/tsan/bin &&
        cp build/release/bin/weft{ctl,bench} build/tsan/bin/ && build tsan "$1"
}

# weftctl starts slowly with sanitizers, so live tests use this one for repeated calls.
release_ctl=$root/build/release/bin/weftctl

# A suite has up to three lanes, which run side by side: SUITE_build, SUITE_live and SUITE_offline.
# Tests of real processes mostly wait, and then must get a core at once. So several of them run at
# a time, and all that only computes is nicer than they are, and than the thread of a node that
# checks passwords (3). Nicest is what nobody waits for: the live tests wait for builds.

# The quick suite has a folder of its own, so that programs without LTO never replace those of a
# release build. Its lanes are less nice, or other work on the machine would starve them.
quick_build() {
    configure quick && build quick live_programs && ready live || return
    nicely=(nice -n 4)
    build quick && link_as_release && ready offline
}

# The manual's commands use build/release. As in the quick start, it gets links until a release
# build replaces them.
link_as_release() {
    remove_stale_build build/release
    [ ! -e build/release/CMakeFiles ] || return 0
    mkdir -p build/release/{bin,lib} &&
        ln -sfr build/quick/bin/* build/release/bin/ &&
        ln -sfr build/quick/lib/libweft.a build/release/lib/
}

quick_live() {
    await live && run_tests quick live -L '^quick$' -L '^live$' -j4
}

quick_offline() {
    nicely=(nice -n 4)
    await offline && run_tests quick offline -L '^quick$' -LE '^live$' -j3
}

all_build() {
    nicely=(nice -n 15)
    # shellcheck disable=SC2086 # a list of words on purpose
    (renice -n 15 "$BASHPID" && install_packages $analysers) >"$logs/install.log" 2>&1 &
    local installing=$!
    configure release && build release && ready release
    if ! wait "$installing"; then
        say "INSTALLING FAILED: $analysers"
        tail -n 5 "$logs/install.log"
        fail install "$logs/install.log"
    fi
    ready analysers
    configure dev && build dev && ready dev
    build_tsan live_programs && ready tsan
}

all_live() {
    await release && run_tests release live -L '^ci$' -L '^live$' -j5
    await dev && WEFT_CTL=$release_ctl run_tests dev live -L '^ci$' -L '^live$' -j5
    await tsan && run_tests tsan short -L '^ci$' -j4
}

all_offline() {
    nicely=(nice -n 19)
    await release && await analysers && run_tests release offline -L '^ci$' -LE '^live$' -j2
    await dev && run_tests dev offline -L '^ci$' -LE '^live$' -j2
}

long_build() {
    nicely=(nice -n 15)
    configure release && build release && ready release
    configure dev && ready dev # the analyzers need only its compilation database
    configure fuzz && build fuzz && ready fuzz
}

# The fuzzers follow the live tests, because they have a time limit for each input, and so must
# not be starved.
long_live() {
    await release && run_tests release live -L '^long$' -L '^live$' -j4
    await fuzz && run_tests fuzz all -L '^long$' -j2
}

long_offline() {
    nicely=(nice -n 19)
    await release && run_tests release offline -L '^long$' -LE '^live$' -j2
    await dev && run_tests dev offline -L '^long$' -j2
}

# Full sizes and measurements need the whole machine, so the soak and the benchmarks have one lane.
soak_build() {
    local profile numbers
    for profile in release dev tsan fuzz; do
        configure "$profile" || return
    done
    /usr/bin/python3 -B tests/suites/shard.py "$shard" build/{release,dev,tsan,fuzz} \
        >"$logs/shard.txt" || { fail shard "$logs/shard.txt"; return; }
    build release || return # the other profiles use its tools
    while read -r profile numbers <&3; do
        case $profile in
            release) build release soak_programs || continue ;;
            tsan) build_tsan all || continue ;;
            dev) { build dev && build dev soak_programs; } || continue ;;
            *) build "$profile" || continue ;;
        esac
        WEFT_CTL=$release_ctl run_tests "$profile" soak -I "0,0,0,$numbers" -j2
    done 3<"$logs/shard.txt"
}

benchmarks_build() {
    configure release || return
    if ! ctest --test-dir build/release -N -L '^benchmark$' -R "$selection" | grep ' Test *#'; then
        say "No benchmark matches '$selection'. These exist:"
        ctest --test-dir build/release -N -L '^benchmark$' -FA '.*' | grep ' Test *#'
        return
    fi
    build release && run_tests release benchmarks -L '^benchmark$' -R "$selection"
}

# Each lane is a process group of its own, so that an interrupt ends what it started.
set -m
lanes=()
end_lanes() {
    for pid in "${lanes[@]}"; do
        kill -TERM -- "-$pid" 2>/dev/null
    done
    exit 130
}
trap end_lanes INT TERM HUP

names=()
for lane in build live offline; do
    declare -F "${scope}_$lane" >/dev/null || continue
    { "${scope}_$lane"; echo done >>"$logs/$lane.results"; } </dev/null &
    lanes+=($!) names+=("$lane")
    [ "$lane" != build ] || builder=$!
done
wait

[ ! -L build/release/bin/weftd ] || printf '%s\n' "" \
    "build/release/bin has links to a less optimized build. For benchmarks:" \
    "  cmake --preset release -DWEFT_TESTS=OFF && cmake --build --preset release"
exec bash tests/suites/report.sh "$scope" $((SECONDS - started)) "$logs" "${names[@]}"
