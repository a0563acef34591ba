#!/usr/bin/env bash
# guest_services.sh - configures the five services inside the guest of guest.py, and starts what
# they talk to. Accounts uses SQLite and the archive PostgreSQL, so both are used from a sandbox.
set -eu

cat >/etc/weft/weft.json <<'END'
{
  "auth": { "users_file": "users", "chain": ["users", "handler:accounts"] },
  "permissions": { "admin": ["*"], "device": ["update:devices/**", "modify:devices/**"] },
  "web": { "on": true },
  "mqtt": { "on": true },
  "topics": { "file": "/var/lib/weft/topics" }
}
END
install -o weft -m 600 /dev/null /etc/weft/users
add_user() { # name, owner of its password, file for it
    weftctl apikey "$1" --role admin 2>&1 >>/etc/weft/users | grep -o 'weft_.*' |
        install -o "$2" -m 600 /dev/stdin "$3"
}
add_user admin root password
for name in hooks accounts archive bridge; do
    add_user $name weft-$name /etc/weft-$name/password
done

sed -i 's|//   "principal"|"principal"|' /etc/weft-hooks/hooks.json
weft-hooks --new-secret | install -o weft-hooks -m 600 /dev/stdin /etc/weft-hooks/sign
systemd-run --unit=shop python3 -c '
import http.server
class Shop(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n8.4")
http.server.HTTPServer(("127.0.0.1", 8000), Shop).serve_forever()'

(
    set -a
    # shellcheck source=/dev/null
    . /etc/weft-accounts/accounts.env
    cd / && runuser -u weft-accounts -- weft-accounts add pump-7 --role device --generate
) >device-password

systemctl start postgresql
# shellcheck disable=SC2016 # the inner shell expands it
(cd / && runuser -u postgres -- sh -ec 'createuser $0; createdb -O $0 $0' weft-archive)
cat >>/etc/weft-archive/archive.env <<'END'
WEFT_USER=archive
WEFT_PASSWORD_FILE=/etc/weft-archive/password
ARCHIVE_ARGUMENTS="devices/**"
ARCHIVE_DATABASE=postgresql:///weft-archive
END

sed -i '/"local"/s/ }/, "username": "bridge", "password_file": "password" }/' \
    /etc/weft-bridge/bridge.json
systemd-run --unit=broker mosquitto -p 1884
