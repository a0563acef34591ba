#!/usr/bin/env python3
"""10,000 clients that return at once over TLS: to a node of weft with a certificate, and through
nginx to a node's plain port, turn by turn.

Meanwhile one other client, which is connected all the time by plain HTTP, asks its node something
again and again, and a health check comes ten times a second. Both take the same way as the others:
to the node, or through nginx.

    bench/peers/returning.py                    3 rounds with RSA-2048, 3 with ECDSA
    bench/peers/returning.py --clients 2000 --rounds 1

Needs root, gcc, OpenSSL's headers and nginx.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import enter, new_parser  # noqa: E402
from _servers import Node, Program, Server  # noqa: E402
from _web import HELLO, Other, cpu_s, family, is_ready, resident  # noqa: E402

SYSTEMS = ("weft", "nginx")
KEYS = {"RSA-2048": ["rsa:2048"], "ECDSA": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]}
SECURE, PLAIN = 8443, 8080  # nginx
NGINX = """
daemon off; worker_processes auto; pid {folder}/nginx.pid; error_log stderr crit;
worker_rlimit_nofile 65536;
events {{ worker_connections 32768; }}
http {{
    access_log off;
    upstream weft {{ server {node}; }}
    ssl_certificate {folder}/live.pem; ssl_certificate_key {folder}/live.key;
    ssl_protocols TLSv1.2 TLSv1.3; ssl_session_tickets off;
    proxy_http_version 1.1; proxy_read_timeout 1h;
    proxy_set_header Host $http_host;
    proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade;
    map $http_upgrade $connection_upgrade {{ default upgrade; "" close; }}
    server {{
        listen 127.0.0.1:8443 ssl backlog=16384; listen 127.0.0.1:8080 backlog=16384;
        location / {{ proxy_pass http://weft; }}
    }}
}}
"""
FIGURES = (("all_ms", "all are back, ms"), ("p50_ms", "half of them, ms"),
           ("cut", "connections cut"), ("cpu_us", "CPU of the servers a client, us"),
           ("memory", "memory of the servers a client, KiB"),
           ("other_p50_ms", "others' requests, p50, ms"),
           ("other_p99_ms", "others' requests, p99, ms"),
           ("health_max_ms", "slowest health check, ms"))


def measure(system: str, folder: str, options: argparse.Namespace) -> dict[str, float]:
    words = ["--set", f"web.certificate={folder}/live.pem",
             "--set", f"web.certificate_key={folder}/live.key"] if system == "weft" else []
    node = Node(options, folder, 0, more=words)
    servers: list[Server] = [node]
    secure = plain = int(node.web.rsplit(":", 1)[1])
    if system == "nginx":
        path = os.path.join(folder, "nginx.conf")
        with open(path, "w") as file:
            file.write(NGINX.format(folder=folder, node=node.web))
        servers.append(Server(folder, "nginx", ["nginx", "-c", path, "-p", folder]))
        secure, plain = SECURE, PLAIN
    while not is_ready(plain):
        time.sleep(0.05)
    other = Other(plain)
    time.sleep(0.5)
    pids = [pid for server in servers for pid in family(server.process.pid)]
    cpu, memory = cpu_s(pids), resident(pids)
    clients = subprocess.Popen([options.returning.path, str(secure), str(options.clients),
                                HELLO.hex()], stdout=subprocess.PIPE, text=True)
    assert clients.stdout is not None
    result: dict[str, float] = json.loads(clients.stdout.readline())
    result["cpu_us"] = (cpu_s(pids) - cpu) * 1e6 / options.clients
    result.update(other.stop())
    result["memory"] = (resident(pids) - memory) / 1024 / options.clients
    clients.kill()
    clients.wait()
    for server in reversed(servers):
        server.stop()
    return result


def show(key: str, rounds: list[dict[str, dict[str, float]]]) -> None:
    systems = list(rounds[0])
    print(f"\n| {key} | " + " | ".join(systems) + " |\n|---|" + "---|" * len(systems))
    for figure, title in FIGURES:
        cells = []
        for system in systems:
            values = [one[system][figure] for one in rounds]
            cells.append(f"{statistics.median(values):,.1f} ({min(values):,.1f}-"
                         f"{max(values):,.1f})")
        print(f"| {title} | " + " | ".join(cells) + " |")


def arguments() -> argparse.Namespace:
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--clients", type=int, default=10000, help="default: 10000")
    parser.add_argument("--no-peers", action="store_true", help="measure only weft")
    return parser.parse_args()


def main() -> None:
    options = arguments()
    options.bin = os.path.abspath(options.bin)
    enter("nginx", "openssl", "gcc", "libc6-dev", "libssl-dev", "iproute2", "util-linux")
    systems = SYSTEMS[:1] if options.no_peers else SYSTEMS
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        options.returning = Program(folder, "returning", "-lssl", "-lcrypto")
        for key, words in KEYS.items():
            subprocess.run(["openssl", "req", "-x509", "-newkey", *words, "-nodes", "-days", "2",
                            "-subj", "/CN=localhost", "-out", f"{folder}/live.pem",
                            "-keyout", f"{folder}/live.key"], check=True, capture_output=True)
            rounds = []
            for number in range(options.rounds):
                order = systems if number % 2 == 0 else systems[::-1]
                rounds.append({system: measure(system, folder, options) for system in order})
                print(f"{key}, round {number + 1}: {rounds[-1]}", file=sys.stderr, flush=True)
            show(key, rounds)


main()
