#!/usr/bin/env bash
# quickstart.sh - starts three nodes on free ports (fixed ones could be in use), and shows a
# request, a topic and a command crossing the cluster. Under load, it then adds a node and
# removes it again. In the sources, it first installs what is missing and builds weft. In a release
# archive, or if the programs are in the directory $WEFT_BIN, it uses those.
#
#   quickstart.sh           everything, then cleans up
#   quickstart.sh --keep    leaves the three nodes running, until the next run
#   quickstart.sh --stop    ends nodes left running by --keep
#
# Exit: 0 all steps worked; 1 a step failed (its log is shown); 2 a dependency is too old, or is
# missing and can't be installed, another run is in progress, or a wrong option.
set -u
[ -n "${BASH_VERSION:-}" ] || { echo "quickstart.sh: this script needs bash" >&2; exit 2; }
script=$(readlink -f "$0" 2>/dev/null) || script=$0
root=$(cd "$(dirname "$script")/.." && pwd)
bin=${WEFT_BIN:-}
[ -n "$bin" ] || [ ! -e "$root/bin/weftd" ] || bin=$root/bin
unset "${!WEFT_@}" # they may hold the servers, keys and settings of another cluster
state=${TMPDIR:-/tmp}/weft-quickstart-$EUID
keep=no

usage() { sed -n '2,/^set -u/s/^# \{0,1\}//p' "$0"; }

is_node() { # true when the process of that id is a weftd
    case $(tr '\0' ' ' 2>/dev/null <"/proc/$1/cmdline") in
        weftd\ * | */weftd\ *) return 0 ;;
    esac
    return 1
}

stop_nodes() { # ends the nodes that a run with --keep left, by their ids, and waits until they have
    [ -r "$state/pids" ] || return 0
    while read -r pid; do
        is_node "$pid" && kill -TERM "$pid" 2>/dev/null
    done <"$state/pids"
    while read -r pid; do
        for _ in {1..200}; do
            is_node "$pid" || break
            sleep 0.05
        done
    done <"$state/pids"
    rm -rf "$state"
}

case ${1:-} in
    "") ;;
    --keep) keep=yes ;;
    --stop)
        if [ -r "$state/pids" ]; then
            stop_nodes && echo "stopped"
        else
            echo "nothing is running"
        fi
        exit 0
        ;;
    -h | --help) usage; exit 0 ;;
    *) echo "quickstart.sh: unknown option $1; try --help" >&2; exit 2 ;;
esac
[ $# -le 1 ] || { echo "quickstart.sh: one option at most; try --help" >&2; exit 2; }

start_time() { cut -d ' ' -f 22 "/proc/$1/stat" 2>/dev/null; } # an ID alone can be reused

if read -r other since 2>/dev/null <"$state/run" &&
    [ "$(start_time "$other")" = "${since:-?}" ]; then
    echo "quickstart.sh: another run is in progress, as process $other" >&2
    exit 2
fi

say() { printf '\n%s\n' "$*"; }

started=() # ids of the processes this run started

cleanup() {
    rm -f "$state/run"
    if [ "$keep" = no ] || [ "${failed:-no}" = yes ] || [ ! -e "$state/pids" ]; then
        for pid in "${started[@]:-}"; do kill -TERM "$pid" 2>/dev/null; done
        for pid in "${started[@]:-}"; do wait "$pid" 2>/dev/null; done
        rm -rf "$state"
    else
        for pid in "${helpers[@]:-}"; do
            [ -n "$pid" ] && kill -TERM "$pid" 2>/dev/null && wait "$pid" 2>/dev/null
        done
    fi
}
trap cleanup EXIT
trap 'exit 1' INT TERM

fail() { # message, then the file that tells more
    failed=yes
    printf '\nquickstart.sh: %s\n' "$1" >&2
    [ -r "${2:-}" ] && { echo "--- the end of its log:" >&2; tail -n 40 "$2" >&2; }
    exit 1
}

run() { # prints a command as a user would type it, then runs it
    local word shown=
    for word in "$@"; do
        case $word in
            *[!A-Za-z0-9_.,:/=-]*) shown="$shown '$word'" ;;
            *) shown="$shown $word" ;;
        esac
    done
    printf '$%s\n' "$shown"
    "$@" || fail "that command failed with exit code $?" "$state/log"
}

wait_for() { # file, text: until the text stands in the file, 15 s at most
    local tries=0
    until grep -q -- "$2" "$1" 2>/dev/null; do
        tries=$((tries + 1))
        [ "$tries" -lt 300 ] || fail "waited 15 s for '$2'" "$1"
        sleep 0.05
    done
}

[ ! -r "$state/pids" ] || say "Stopping the nodes that an earlier run has left."
stop_nodes
mkdir -p "$state" && echo "$$ $(start_time $$)" >"$state/run" || exit 1
helpers=()
programs=(weftd weftctl weftbench)

# ---- install and build -------------------------------------------------------------------------

# A release build takes three times as long, so it is used only if it is configured already.
# Otherwise build/release/bin gets links, which a later release build replaces with its programs.
build() {
    local preset=quickstart program
    [ ! -e build/release/CMakeFiles ] || preset=release
    cmake --preset "$preset" -DWEFT_TESTS=OFF &&
        cmake --build "build/$preset" -j "$(nproc)" --target "${programs[@]}" || return 1
    [ "$preset" = quickstart ] || return 0
    mkdir -p "$bin" || return 1
    for program in "${programs[@]}"; do
        ln -sf "../../quickstart/bin/$program" "$bin/" || return 1
    done
}

if [ -z "$bin" ]; then
    bin=$root/build/release/bin log=$root/build/quickstart.log
    cd "$root" || exit 1
    # shellcheck source=examples/packages.sh
    . examples/packages.sh
    # shellcheck disable=SC2086 # a list of words on purpose
    PACKAGES_LOG=$state/log install_packages $PACKAGES_TO_BUILD || exit $?
    remove_stale_build build/quickstart && remove_stale_build build/release || exit 1
    say "Building, which takes one to four minutes the first time. The log is in $log"
    { mkdir -p build && build >"$log" 2>&1; } || fail "the build failed" "$log"
    [ ! -L "$bin/weftd" ] || printf '%s\n' "This quick build is less optimized. For benchmarks:" \
        "  cmake --preset release -DWEFT_TESTS=OFF && cmake --build --preset release"
    cd "$OLDPWD" || exit 1
fi
for program in "${programs[@]}"; do
    hash -p "$bin/$program" "$program" # PATH cannot hold a directory with a colon
    "$program" --version >/dev/null || fail "$bin/$program does not run on this machine"
done

# ---- three nodes -------------------------------------------------------------------------------

address_of() { # name, what (clients|gossip|web): where a node listens, from its log
    sed -n "s/.* listening .*$2=\([^ ]*\).*/\1/p" "$state/$1.log" | head -n 1
}

start_node() { # name, more arguments
    local name=$1
    shift
    printf '$ weftd --name %s --port 0%s &\n' "$name" "${*:+ $*}"
    # A node that stays must not keep this script's output open: a pipe would never end.
    weftd --name "$name" --port 0 "$@" >/dev/null 2>"$state/$name.log" &
    started+=($!)
    echo $! >>"$state/pids"
    wait_for "$state/$name.log" " listening "
}

say "Start three nodes. The second and third join through the first one's address."
start_node a --set web.port=0
seed=$(address_of a gossip)
start_node b --seed "$seed" --set web.port=0
start_node c --seed "$seed"
for name in a b c; do wait_for "$state/$name.log" " ready"; done
a=$(address_of a clients) b=$(address_of b clients) c=$(address_of c clients)
web_a=$(address_of a web) web_b=$(address_of b web)

say "Wait until all three agree, then ask any of them who is in the cluster."
run weftctl -s "$a" check cluster --nodes 3
run weftctl -s "$c" node ls

# ---- a request, node to node -------------------------------------------------------------------

say "A handler on node b serves the path 'hello' for the whole cluster."
printf '$ weftctl -s %s reply hello "hi from the handler on b" &\n' "$b"
weftctl -s "$b" reply hello "hi from the handler on b" >"$state/reply.out" 2>"$state/reply.err" &
started+=($!) helpers+=($!)
wait_for "$state/reply.err" "weftctl: ready"

say "A client of node a sends a request, and the handler on b responds."
run weftctl -s "$a" req --wait 5s hello "who is there?"

# ---- a topic, the same on every node -----------------------------------------------------------

say "A client of node c subscribes to topics. One is set on node a, and every node has it."
printf '$ weftctl -s %s topic sub "prices/**" &\n' "$c"
weftctl -s "$c" topic sub 'prices/**' >"$state/sub.out" 2>"$state/sub.err" &
started+=($!) helpers+=($!)
wait_for "$state/sub.err" "weftctl: ready"
run weftctl -s "$a" topic set prices/tea 4.20 --type double --retry
wait_for "$state/sub.out" "prices/tea"
echo "The subscriber on c received:"
cat "$state/sub.out"

# ---- a session on c, closed from a -------------------------------------------------------------

say "A session on node c ..."
printf '$ weftctl -s %s session open &\n' "$c"
weftctl -s "$c" session open -o jsonl >"$state/open.out" 2>"$state/open.err" &
opener=$!
started+=("$opener") helpers+=("$opener")
wait_for "$state/open.err" "weftctl: ready"
id=$(sed -n 's/^weftctl: ready //p' "$state/open.err" | head -n 1)

say "... is seen and closed from node a."
run weftctl -s "$a" session ls
run weftctl -s "$a" session close "$id" --reason "the quick start is over"
wait "$opener" 2>/dev/null
wait_for "$state/open.out" "closed_by_controller"
echo "The client on c received: $(grep closed_by "$state/open.out")"

# ---- scaling under load ------------------------------------------------------------------------

say "A load follows the cluster, checks every answer, and prints a line each second."
words=(req -s "$a" --follow --timeline -r 1000 -d 5m --warmup 0s --check)
printf '$ weftbench %s &\n' "${words[*]}"
weftbench "${words[@]}" 2> >(tee "$state/load.err") >"$state/load.out" &
load=$!
started+=("$load")
wait_for "$state/load.err" "following"

say "120 further clients connect."
for server in "$a" "$b" "$c"; do
    printf '$ weftctl -s %s session open --number 40 --prop demo=yes &\n' "$server"
    weftctl -s "$server" session open --number 40 --prop demo=yes >/dev/null \
        2>"$state/$server.err" &
    started+=($!) helpers+=($!)
    wait_for "$state/$server.err" "weftctl: ready"
done
wait_for "$state/load.err" "busiest node"

say "Add a fourth node. Rebalancing gives it its share of the sessions."
start_node d --seed "$seed" --set drain.limit=25s
fourth=$!
wait_for "$state/d.log" " ready"
run weftctl -s "$a" check cluster --nodes 4
run weftctl -s "$a" node rebalance
wait_for "$state/load.err" " 4  " # a line with four members

say "Remove it again. It drains, so its sessions continue on the other nodes."
run kill -TERM "$fourth"
wait "$fourth" || fail "node d could not drain" "$state/d.log"
grep -o "drained .*" "$state/d.log"
run weftctl -s "$a" check cluster --nodes 3
run weftctl -s "$a" node rebalance --dry-run
wait_for "$state/load.err" "node d left"

say "End the load. It passes only if no request has failed."
run kill -TERM "$load"
wait "$load" || fail "the load did not pass" "$state/load.out"
cat "$state/load.out"
echo "$(weftctl -s "$a" session ls -f 'has demo' -o jsonl | grep -c .) of 120 sessions are open."

if [ "$keep" = yes ]; then
    say "The nodes keep running. Some commands to try:"
    echo "  PATH=$(printf %q "$bin"):\$PATH"
    echo "  weftctl -s $b cluster status"
    echo "  weftctl -s $b session open &"
    echo "  weftctl -s $c session ls"
    echo "  weftbench req -s $a,$b,$c -c 50 -d 10s --check"
    say "To stop the nodes: $(printf %q "$0") --stop"
    say "To chat from one node to another, open both:"
    echo "  http://$web_a/examples/chat.html"
    echo "  http://$web_b/examples/chat.html"
    say "To see the cluster, open http://$web_a/"
else
    say "That was weft. Some commands to try:"
    printf '  %q --keep    # and explore the cluster that it leaves running\n' "$0"
    printf '  %q --help\n' "$bin/weftctl" "$bin/weftbench"
fi
