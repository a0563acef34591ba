#!/usr/bin/env bash
# machine_inside.sh - what machine.sh does in the new system. Its argument says which part.
set -eu
cd /tmp

fail() {
    echo "FAILED: $*"
    cat ./*.log 2>/dev/null
    exit 1
}

wait_for() { # file, text: until the text stands in the file, 30 s at most
    for _ in $(seq 600); do
        ! grep -q -- "$2" "$1" 2>/dev/null || return 0
        sleep 0.05
    done
    fail "waited for '$2' in $1"
}

as_service() { # name, command: runs it with the user, directory and environment of weft-NAME
    local name=$1
    shift
    (cd "/etc/weft-$name" && exec setpriv --reuid "weft-$name" --regid "weft-$name" --clear-groups \
        sh -afec "[ ! -e $name.env ] || . ./$name.env; exec $*")
}

start_service() { # name
    as_service "$1" "$(sed -n '/^ExecStart=/{:a; /\\$/{N; ba}; s/^ExecStart=//p}' \
        "/usr/lib/systemd/system/weft-$1.service")" 2>"$1.log" &
}

eventually() { # command: until it succeeds, 30 s at most
    for _ in $(seq 150); do
        ! "$@" >try.log 2>&1 || return 0
        sleep 0.2
    done
    fail "$*"
}

if [ "$1" = services ]; then # with their configurations as they are installed
    umask 077
    weftctl apikey accounts --role accounts 2>&1 >users | grep -o 'weft_.*' |
        install -o weft-accounts -m 600 /dev/stdin /etc/weft-accounts/password
    cp /packages/examples/weftd.json .
    weftd --memory -c weftd.json --port 7320 --set mqtt.port=1885 2>logins.log &
    weftd --memory --mqtt 2>local.log &
    weftd --memory --port 7330 --set mqtt.port=1884 2>remote.log &
    sed -i s/:7310/:7320/ /etc/weft-accounts/accounts.env
    as_service accounts weft-accounts add pump-7 --role device --generate >pump-7 || fail "add"
    for name in accounts archive bridge; do start_service $name; done
    for port in 7301 7302 7303; do
        eventually python3 -c "from urllib.request import urlopen
urlopen('http://127.0.0.1:$port/healthz')"
    done
    weftctl -s :7320 --user pump-7 --password-file pump-7 topic emit telemetry/pump-7/rpm 900 ||
        fail "the login of an account"
    weftctl topic emit --delivery 1 telemetry/pump-7/rpm 900
    eventually python3 -c "import sqlite3
next(sqlite3.connect('/var/lib/weft-archive/archive.db').execute('SELECT 1 FROM messages'))"
    weftctl topic emit --delivery 1 --retain devices/pump-7 900
    eventually weftctl -s :7330 topic get site7/devices/pump-7
    rm -r /tmp/* /var/lib/weft-bridge/refused.jsonl
    exit
fi

[ "$(weftd -c /etc/weft/weft.json --check-config 2>&1 | grep -v '^weftd: note: ')" = \
    "the configuration is good" ] || fail "the configuration as it is installed"

# The first node runs as the service does: with its command, as its user, in its folder.
command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/weftd.service)
# shellcheck disable=SC2086 # a command line
(cd /etc/weft && exec setpriv --reuid weft --regid weft --clear-groups $command) 2>a.log &
weftd --memory --port 7320 --seed :7311 2>b.log &
weftd --memory --port 7330 --seed :7311 2>c.log &
weftctl -t 30s check cluster --nodes 3 || fail "three nodes"

# What root may read, the service may not.
mkdir keys && weftctl key new --folder keys n >/dev/null
weftd --set curve.key_file=keys/n.key_secret --set curve.peers=keys --set curve.clients=keys \
    -c /etc/weft/weft.json --check-config >check.log 2>&1 || fail "a good configuration"
grep -q "the service's user, weft, is refused: .*Permission denied" check.log || fail "no warning"

if [ "$1" = nodes ]; then
    weftctl reply hello hi 2>reply.log &
    wait_for reply.log 'weftctl: ready'
    [ "$(weftctl -s :7330 req --wait 5s hello)" = hi ] || fail "a request"
    weftctl -s :7320 topic set prices/tea 4.20
    [ "$(weftctl topic get prices/tea)" = 4.20 ] || fail "a topic"
    WEFT_BIN=/usr/bin bash /packages/examples/quickstart.sh >quick.log 2>&1 || fail "quick start"
elif [ "$1" = hooks ]; then # as its service does, with the configuration as it is installed
    weft-hooks --new-secret | install -o weft-hooks -m 600 /dev/stdin /etc/weft-hooks/sign
    SIGN_FILE=/etc/weft-hooks/sign php -S 127.0.0.1:8000 /packages/examples/shop.php 2>shop.log &
    start_service hooks
    [ "$(weftctl -s :7330 req --wait 30s --type json cart/total '{"tea": 2}')" = \
        '{"for":"","eur":8.4}' ] || fail "the shop's answer"
    rm /etc/weft-hooks/sign
else
    # shellcheck disable=SC2046 # a list of words
    for name in caller echo_handler; do
        cc -o $name /packages/examples/$name.c $(pkg-config --cflags --libs weft) || fail "$name"
    done
    ./echo_handler 127.0.0.1:7320 echo >handler.log 2>&1 &
    weftctl req --wait 30s echo ready >/dev/null || fail "a handler built with libweft-dev"
    [ "$(./caller 127.0.0.1:7330 echo hello)" = hello ] || fail "a caller built with libweft-dev"
fi
rm -rf /tmp/*
