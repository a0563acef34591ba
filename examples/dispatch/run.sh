#!/usr/bin/env bash
# run.sh - builds the dispatch example, runs it on a cluster of its own, and explains each step.
# It listens on free loopback ports, and removes everything when it ends.
#
# It needs cc, pkg-config and an installed weft. For an installation below PREFIX, first set
#     PATH=PREFIX/bin:$PATH PKG_CONFIG_PATH=PREFIX/lib/pkgconfig
# CC and CFLAGS are honored. Exit: 0 all steps worked; 1 a step failed; 2 weft is not installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
unset "${!WEFT_@}" # they may hold the servers, keys and settings of another cluster
if ! pkg-config --exists weft || ! hash weftd weftctl; then
    echo "run.sh: needs pkg-config, weftd, weftctl and libweft; see docs/guides/c.md" >&2
    exit 2
fi

# Relative entries of the search paths would be lost with the change of directory below.
absolute() {
    tr : '\n' <<<"$1" | while read -r entry; do realpath -ms -- "${entry:-.}"; done | paste -sd:
}
PATH=$(absolute "$PATH")
[ -z "${PKG_CONFIG_PATH:-}" ] || PKG_CONFIG_PATH=$(absolute "$PKG_CONFIG_PATH")

declare -A pid address # of each program and node, by its name
work=$(mktemp -d)
cleanup() {
    { jobs -p | xargs -r kill -KILL; wait; } 2>/dev/null || true
    rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 1' INT TERM
cd "$work"

step() { printf '\n== %s\n' "$1"; }

await() { # NAME PATTERN: waits until that program has printed a matching line, and prints it
    for _ in {1..1500}; do
        grep -s -m 1 -- "$2" "$1.log" && return
        sleep 0.02
    done
    echo "run.sh: $1 has not printed '$2' within 30 s, but:" >&2
    cat "$1.log" >&2
    exit 1
}

show() { await "$@" | sed "s/^/$1: /"; }

start() { # NAME COMMAND..: runs a program in the background
    "${@:2}" >"$1.log" 2>&1 &
    pid[$1]=$!
}

start_node() { # NAME [OPTION..]
    start "$1" weftd -c weftd.json --name "$1" --port 0 "${@:2}"
    address[$1]=$(await "$1" ' listening ' | sed 's/.* clients=\([^ ]*\).*/\1/')
    await "$1" ' ready' >/dev/null
    echo "node $1 is ready"
}

await_cluster() { # COUNT: until that many nodes agree on members, sessions and handlers
    weftctl -s "${address[c]}" --user controller --password-file password -t 30s \
        check cluster --nodes "$1" >check.log 2>&1 || { cat check.log >&2; exit 1; }
}

start_courier() { # NAME PIN NODE ZONE
    PASSWORD=$2 start "$1" ./courier "${address[$3]}" "$1" "zones/$4"
    show office "admits $1"
    show "$1" ready
}

controller() { # NODE ARGUMENT..
    echo "controller on $1: ${*:2}"
    ./controller "${address[$1]}" "${@:2}" | sed 's/^/    /'
}

step "Build the four programs against the installed library."
for program in office worker courier controller; do
    # shellcheck disable=SC2046,SC2086 # lists of words
    ${CC:-cc} -Wall -Wextra ${CFLAGS:-} "$here/$program.c" -o $program \
        $(pkg-config --cflags --libs weft) -Wl,-rpath,"$(pkg-config --variable=libdir weft)"
done

step "Start three nodes. The backend logs in with passwords from a file."
cp "$here/weftd.json" .
export PASSWORD
PASSWORD=$(head -c 18 /dev/urandom | base64 | tee password)
for user in office worker controller; do weftctl passwd $user --role $user <password; done >users
start_node a
seed=$(await a ' listening ' | sed 's/.* gossip=\([^ ]*\).*/\1/')
start_node b --seed "$seed"
start_node c --seed "$seed"

step "The office connects to node a, and decides the logins on every node."
start office ./office "${address[a]},${address[b]}"
show office ready
await_cluster 3
start_courier ada 1111 b north
start_courier bob 2222 c north
start_courier cy 3333 b south
PASSWORD=0000 start mallory ./courier "${address[c]}" mallory zones/north
show office "denies mallory"
show mallory "cannot log in"
wait "${pid[mallory]}" || [ $? = 1 ]

step "The couriers have subscribed to topics that did not exist. The office creates them."
show office zones/north
show ada zones/north
show bob zones/north
show office zones/south
show cy zones/south

step "Workers start on nodes b and c. The controller is on c, whose own worker is preferred."
for node in b c; do
    start worker-$node ./worker "${address[$node]}"
    show worker-$node ready
done
await_cluster 3
controller c order 1

step "Each worker takes one order at a time, so a burst spreads over both."
controller c order {2..5}

step "The worker on c is stopped during a burst. No order fails."
controller c order {6..13} &
await worker-c 'plans order 6' >/dev/null
kill -TERM "${pid[worker-c]}"
wait $!
wait "${pid[worker-c]}"
show worker-c stopped

step "By session ID, the controller on c reaches ada on b: it asks her, adds a role, sets a
   property, turns conflation off, and reads the result."
ada=$(await ada ready | sed 's/.* //')
for command in ask show promote assign unconflate show; do controller c $command id "$ada"; done

step "By filter, it does the same to the northern couriers on all nodes. cy is unchanged."
for command in ask promote assign unconflate; do
    controller c $command filter "zone is 'north'"
done
controller c show filter "has zone"

step "Add node d. It has no office and no worker, and serves a courier and an order anyway."
start_node d --seed "$seed"
await_cluster 4
start_courier dee 4444 d east
show dee zones/east
controller d order 14

step "Kill node a. The office fails over with its handlers, so logins and new topics continue."
{ kill -KILL "${pid[a]}" && wait "${pid[a]}"; } 2>/dev/null || true
show office resumed
await_cluster 3
start_courier eve 5555 d west
show eve zones/west
controller c ask filter "has zone"

step "Close ada's session by ID, and the other couriers' by filter."
controller c close id "$ada"
show ada closed
controller c close filter "has zone"
for name in bob cy dee eve; do show $name closed; done

step "Stop the backend, and then the nodes."
for name in worker-b office; do
    kill -TERM "${pid[$name]}"
    show $name stopped
done
for name in ada bob cy dee eve worker-b office; do wait "${pid[$name]}"; done
kill -TERM "${pid[b]}" "${pid[c]}" "${pid[d]}"
for node in b c d; do wait "${pid[$node]}"; done
