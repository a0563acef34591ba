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

[ "$(weftd -c /etc/weft/weft.json --check-config 2>&1)" = "the configuration is good" ] ||
    fail "the configuration as it is installed"

# The first node runs as the service does: with its command, as its user, in its folder.
command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/weftd.service)
# shellcheck disable=SC2086 # a command line
(cd /etc/weft && exec setpriv --reuid weft --regid weft --clear-groups $command) 2>a.log &
weftd --port 7320 --seed :7311 2>b.log &
weftd --port 7330 --seed :7311 2>c.log &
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
    command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/weft-hooks.service)
    # shellcheck disable=SC2086 # a command line
    (cd /etc/weft-hooks &&
        exec setpriv --reuid weft-hooks --regid weft-hooks --clear-groups $command) 2>hooks.log &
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
