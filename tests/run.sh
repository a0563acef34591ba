#!/usr/bin/env bash
# run.sh - installs missing packages, builds weft and runs its tests.
#
#   tests/run.sh          unit tests, lints, simulator seeds and live tests of each main feature
#   tests/run.sh --all    everything that CI runs: sanitizers, planted bugs, browsers, releases
#   tests/run.sh --long   --all, then all releases, fuzzers and the tests labelled long: hours
#
# Only --long draws fresh seeds. It ends with the simulator's failure rates and waived obligations.
# The last line is "N passed, N failed", with ", N skipped" if any were. The exit code is 0 only if
# nothing failed. Logs stay in build/run/. examples/packages.sh installs what is missing. --all and
# --long need Debian 12 or 13, because they check the Debian packages. They refuse to start
# without the needs of tests/needs.sh, whereas a plain run lists the tests that it had to skip.
set -u

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd) || exit 1
cd "$root" || exit 1

case "$*" in
    '') scope=quick ;;
    --all) scope=all ;;
    --long | '--all --long') scope=long ;;
    *) echo "usage: tests/run.sh [--all | --long]" >&2; exit 2 ;;
esac

started=$SECONDS
. examples/packages.sh
packages="$PACKAGES_TO_BUILD ninja-build binutils git libcurl4-openssl-dev python3
    python3-zmq python3-jwt python3-cryptography python3-jsonschema nodejs node-ws php-cli curl
    ca-certificates openssl procps iproute2 nftables util-linux"
! packages_in_dpkg apt || packages="$packages libcriterion-dev" # tests/runner replaces it elsewhere
# The analysers and the fuzzers' compiler are larger than all the rest: lane_build installs them
# while it builds the first profile.
analysers="clang clang-format clang-tidy cppcheck libclang-rt-dev mypy flake8 python3-venv lintian
    shellcheck systemd man-db debootstrap mkdocs mkdocs-material"
if [ "$scope" != quick ]; then
    packages="$packages g++ abigail-tools chromium golang-go default-jdk-headless ruby prometheus
        haproxy nginx libnginx-mod-stream python3-requests libwebsockets-dev libwebsockets-evlib-uv
        libuv1-dev python3-yaml mount mosquitto mosquitto-clients python3-paho-mqtt
        libpaho-mqtt-dev valgrind postgresql python3-psycopg python3-argon2"
    type -P npm >/dev/null || packages="$packages npm" # Node.js from elsewhere brings its own
    if [ "$(id -u)" -ne 0 ] && ! sudo -n true 2>/dev/null; then # sudo will ask for a password
        packages="$packages $analysers"
    fi
fi
[ "$scope" != long ] || packages="$packages spin"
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
mkdir -p "$logs" && rm -f "$logs"/*.log "$logs"/*.results "$logs"/*.built || exit 1
export WEFT_TIMES=$logs/times.log # see tests/timed.sh
nicely=() # what a lane puts before its commands

say() {
    printf '[%4ds] %-7s %s\n' $((SECONDS - started)) "$lane" "$*"
}

# build PRESET [TARGET..] - configures and builds; a failure counts as one failed test. Make
# starts another program for each file only to say its name: a new folder is ninja's. Nor has it
# debug information that no test reads; -DWEFT_LINES_ONLY=OFF is for who looks with a debugger.
build() {
    local profile=$1 log=$logs/build-$1.log before=$SECONDS
    local options=(-DWEFT_TESTS=ON)
    shift
    [ "$profile" = quick ] || options+=(-DWEFT_WERROR=ON) # a user's compiler may have new warnings
    [ "$profile" != release ] || options+=(-DWEFT_LTO=ON) # as it is shipped, whatever the cache has
    [ -e "build/$profile/CMakeCache.txt" ] || options+=(-G Ninja -DWEFT_LINES_ONLY=ON)
    say "building $profile"
    if "${nicely[@]}" cmake --preset "$profile" "${options[@]}" >"$log" 2>&1 &&
        "${nicely[@]}" tests/timed.sh phase "build-$profile" \
            cmake --build --preset "$profile" ${1:+--target} "$@" >>"$log" 2>&1; then
        say "built $profile in $((SECONDS - before)) s"
        echo yes >"$logs/$profile.built"
        return 0
    fi
    say "BUILD FAILED: $profile"
    grep -E -A5 'error:|warning:|FAILED|CMake Error' "$log" | head -n 60
    echo "failed build-$profile $log" >>"$logs/$lane.results"
    echo no >"$logs/$profile.built"
    return 1
}

# built PROFILE - waits until the builder has come to it; whether it could be built.
built() {
    until [ -s "$logs/$1.built" ] || ! kill -0 "$builder" 2>/dev/null; do
        sleep 1
    done
    grep -qsx yes "$logs/$1.built"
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
    # 0: all passed, 8: some failed; anything else means that tests were not even run.
    case $? in
        0 | 8) ;;
        *) say "CTEST FAILED: $name"; tail -n 20 "$log"
           echo "failed ctest-$name $log" >>"$logs/$lane.results" ;;
    esac
}

# Tests of real processes wait much, and then must get a core at once. So they run from the first
# build to the end, several at a time, and all that only computes is nicer than they are, and than
# the thread of a node that checks passwords (3): it has what they leave of both cores. Nicest is
# what nobody waits for: the live tests wait for builds.
lane_build() {
    lane=build
    nicely=(nice -n 15)
    # shellcheck disable=SC2086 # a list of words on purpose
    (renice -n 15 "$BASHPID" && install_packages $analysers) >"$logs/install.log" 2>&1 &
    local installing=$!
    build release
    if ! wait "$installing"; then
        say "INSTALLING FAILED: $analysers"
        tail -n 5 "$logs/install.log"
        echo "failed install $logs/install.log" >>"$logs/$lane.results"
    fi
    build dev
    # Only the daemon and the library have threads, so the tools need no ThreadSanitizer.
    mkdir -p build/tsan/bin && cp build/release/bin/weft{ctl,bench} build/tsan/bin/
    build tsan quick_programs
    echo done >>"$logs/$lane.results"
}

# run_sanitized NAME [ctest options] - runs live tests with sanitizers. All of them have run in the
# release build, so --all repeats only those labelled quick, and --long the others.
run_sanitized() {
    WEFT_CTL=$root/build/release/bin/weftctl run_tests dev "$@" -L '^live$' -j5
}

lane_live() {
    lane=live
    built release && run_tests release live -L '^live$' -j5
    built dev && run_sanitized live -L '^quick$'
    built tsan && run_tests tsan short -L '^quick$' -j4
    echo done >>"$logs/$lane.results"
}

lane_offline() {
    lane=offline
    nicely=(nice -n 19)
    built release && run_tests release offline -LE '^(long|live|text)$' -j2
    built dev && run_tests dev offline -LE '^(long|live)$' -j2
    echo done >>"$logs/$lane.results"
}

# The same three lanes for a plain run: the tests labelled quick, in a folder of their own, so that
# programs without LTO never replace those of a release build.
quick_build() {
    lane=build
    build quick && link_as_release
    echo done >>"$logs/$lane.results"
}

# The manual's commands use build/release. As in the quick start, it gets links until a release
# build replaces them.
link_as_release() {
    [ ! -e build/release/CMakeFiles ] || return 0
    mkdir -p build/release/{bin,lib} &&
        ln -sfr build/quick/bin/* build/release/bin/ &&
        ln -sfr build/quick/lib/libweft.a build/release/lib/
}

quick_live() {
    lane=live
    built quick && run_tests quick live -L '^quick$' -L '^live$' -j4
    echo done >>"$logs/$lane.results"
}

quick_offline() {
    lane=offline
    nicely=(nice -n 4) # any nicer, and other work on the machine would starve it
    built quick && run_tests quick offline -L '^quick$' -LE '^live$' -j2
    echo done >>"$logs/$lane.results"
}

lane_long() {
    lane=long
    export WEFT_RELEASES=all # --all builds and mixes only the oldest and the newest
    run_tests release releases -R '^release_|^live_compatibility_' -LE '^long$' -j5
    build tsan unit_daemon runner_planted && run_tests tsan rest -LE '^(long|quick)$' -j4
    build fuzz && run_tests fuzz all -j2
    run_tests release long -L '^long$'
    run_sanitized live-rest -LE '^quick$'
    run_tests dev long -L '^long$'
    echo done >>"$logs/$lane.results"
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

kind=lane
[ "$scope" != quick ] || kind=quick
"${kind}_build" </dev/null & lanes+=($!)
builder=$!
"${kind}_live" </dev/null & lanes+=($!)
"${kind}_offline" </dev/null & lanes+=($!)
wait
names="build live offline"
if [ "$scope" = long ]; then
    lanes=()
    lane_long </dev/null & lanes+=($!)
    wait
    names="$names long"
fi

# What test NUMBER printed, without what ctest says about it.
output_of() {
    sed -n "s/^$1: //p" "$2" | sed '/^Test command: /,/^Test timeout/d'
}

# costliest KIND COUNT - prints the phases or tests that took the most CPU time.
costliest() {
    printf '\n%7s %9s  %s\n' "CPU s" "elapsed s" "$1"
    grep -s "^$1 " "$WEFT_TIMES" | sort -k 2,2nr | head -n "$2" |
        while read -r _ cpu elapsed name; do
            printf '%7d %9d  %s\n' "$cpu" "$elapsed" "$name"
        done
}

costliest phase 20
costliest test "$([ "$scope" = quick ] && echo 5 || echo 25)"
[ ! -L build/release/bin/weftd ] || printf '%s\n' "" \
    "build/release/bin has links to a less optimized build. For benchmarks:" \
    "  cmake --preset release -DWEFT_TESTS=OFF && cmake --build --preset release"

echo
passed=0 failed=0 skipped=0
for lane in $names; do
    if ! grep -qx done "$logs/$lane.results" 2>/dev/null; then
        echo "failed $lane-ended-early $logs" >>"$logs/$lane.results"
    fi
    while read -r verdict name log number; do
        case $verdict in
            passed)
                passed=$((passed + 1))
                while read -r part _ reason; do # single cases of a live test
                    skipped=$((skipped + 1))
                    printf 'SKIPPED %s, case %s %s\n' "$name" "$part" "$reason"
                done < <(grep -aE "^$number: \w+: SKIPPED: " "$log" | cut -d ' ' -f 2-) ;;
            skipped)
                reason=$(output_of "$number" "$log" | grep -m 1 SKIPPED)
                if [ -n "$reason" ]; then
                    skipped=$((skipped + 1))
                    printf 'SKIPPED %s: %s\n' "$name" "${reason#*SKIPPED: }"
                else
                    failed=$((failed + 1))
                    printf '\nFAILED %s: skipped without a reason\n' "$name"
                    output_of "$number" "$log" | tail -n 40
                fi ;;
            failed)
                failed=$((failed + 1))
                printf '\nFAILED %s (all of it: %s)\n' "$name" "$log"
                if [ -n "${number:-}" ]; then
                    output_of "$number" "$log" | grep -E 'FAILED|[cC]heck failed|Sanitizer:' |
                        tail -n 5
                    output_of "$number" "$log" | tail -n 40
                fi ;;
        esac
    done <"$logs/$lane.results"
done

# The rates of the fresh seeds are a result of the run, also if no seed has failed. The release
# build has run the most seeds, so its report comes last.
for profile in dev release; do
    while read -r verdict name log number; do
        [ "$name" = "$profile/sim_long_seeds" ] || continue
        printf '\n%s:\n' "$name"
        output_of "$number" "$log" | sed -n '/^Simulator report/,$p'
    done < <(cat "$logs"/*.results)
done

# The names once more, because the reports above can be long.
[ "$failed" -eq 0 ] || { echo; sed -n 's/^failed \([^ ]*\).*/FAILED \1/p' "$logs"/*.results; }
printf '\n%d s\n' $((SECONDS - started))
printf '%d passed, %d failed' "$passed" "$failed"
[ "$skipped" -eq 0 ] || printf ', %d skipped' "$skipped"
printf '\n'
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
