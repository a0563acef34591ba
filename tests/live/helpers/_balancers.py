"""_balancers.py - haproxy and nginx as Debian has them, on loopback, with the lines that the
operator's manual tells."""

import contextlib
import os
import re
import shutil
import socket
import sys

from _mesh import SOURCE, check, wait_until

HAPROXY, NGINX = (shutil.which(name, path=os.environ.get("PATH", "") + ":/usr/sbin") or name
                  for name in ("haproxy", "nginx"))
NGINX_STREAM = "/usr/lib/nginx/modules/ngx_stream_module.so"
PROXY = "127.0.0.5"  # a source address that distinguishes a proxy from direct clients
HAPROXY_DEFAULTS = """
defaults
    timeout connect 10s
    timeout client 2m
    timeout server 2m
"""


def need(program):
    """Ends the test as skipped if the program is not installed."""
    if not os.path.exists(program):
        print(f"SKIPPED: {program} is not installed")
        sys.exit(77)


def free_ports(count):
    """Returns distinct ports."""
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
                for _ in range(count)]


def free_port():
    return free_ports(1)[0]


def manual(first_line, places):
    """The manual's configuration that begins with that line, with this test's ports and files in
    the places of the manual's."""
    with open(os.path.join(SOURCE, "docs", "operations", "load-balancing.md")) as file:
        text = re.search(rf"```\w+\n({re.escape(first_line)}\n.*?)```", file.read(),
                         re.DOTALL).group(1)
    for theirs, ours in places.items():
        check(theirs in text, f"the manual names {theirs}")
        text = text.replace(theirs, str(ours))
    return text


def run(mesh, name, configuration, port, *words):
    """Starts a program with that configuration, and waits until it listens."""
    path = os.path.join(mesh.folder, name + ".conf")
    with open(path, "w") as file:
        file.write(configuration)
    process = mesh.run(name, [word.format(path=path) for word in words])

    def is_open():
        check(process.process.poll() is None, f"{name} runs:\n{process.log()}")
        with socket.socket() as sock:
            return sock.connect_ex(("127.0.0.1", port)) == 0
    wait_until(is_open, f"{name} listens")
    return process


def run_haproxy(mesh, port, configuration):
    return run(mesh, "haproxy", configuration, port, HAPROXY, "-db", "-f", "{path}")


def run_nginx(mesh, port, configuration):
    """configuration: of the site. What stands around it is Debian's, but for paths and users."""
    around = f"""
daemon off;
pid {mesh.folder}/nginx.pid;
error_log stderr;
events {{ worker_connections 768; }}
http {{
    access_log off;
    client_body_temp_path {mesh.folder}/body;
    proxy_temp_path {mesh.folder}/proxy;
    fastcgi_temp_path {mesh.folder}/fastcgi;
    uwsgi_temp_path {mesh.folder}/uwsgi;
    scgi_temp_path {mesh.folder}/scgi;
{configuration}
}}
"""
    return run(mesh, "nginx", around, port, NGINX, "-e", "stderr", "-c", "{path}")


def run_nginx_stream(mesh, port, configuration):
    """configuration: of the stream module, which passes TCP connections on."""
    around = f"""
load_module {NGINX_STREAM};
daemon off;
pid {mesh.folder}/nginx-stream.pid;
error_log stderr;
events {{}}
stream {{
{configuration}
}}
"""
    return run(mesh, "nginx-stream", around, port, NGINX, "-e", "stderr", "-c", "{path}")


def run_http_proxies(mesh, nodes, pair):
    """Starts nginx and HAProxy in front of the nodes, with default settings where they have them.
    Both connect from PROXY. Returns name -> URL, for http and for https with that certificate."""
    both = os.path.join(mesh.folder, "both.pem")
    with open(both, "w") as file, open(pair.certificate) as first, open(pair.key) as second:
        file.write(first.read() + second.read())
    plain, secure = free_ports(2)
    urls = {"nginx": f"http://127.0.0.1:{plain}", "nginx-tls": f"https://127.0.0.1:{secure}"}
    servers = "".join(f"server 127.0.0.1:{node.web} max_fails=0; " for node in nodes)
    run_nginx(mesh, secure, f"""
upstream weft {{ {servers}}}
server {{
    listen 127.0.0.1:{plain};
    listen 127.0.0.1:{secure} ssl;
    ssl_certificate {pair.certificate};
    ssl_certificate_key {pair.key};
    client_body_buffer_size 1m;
    location /api/ {{
        proxy_pass http://weft;
        proxy_bind {PROXY};
        proxy_set_header Host $http_host;
        proxy_set_header X-Forwarded-For $remote_addr;
    }}
}}""")
    plain, secure = free_ports(2)
    servers = "".join(f"    server {node.node_name} 127.0.0.1:{node.web}\n" for node in nodes)
    run_haproxy(mesh, secure, f"""{HAPROXY_DEFAULTS}
listen weft
    mode http
    bind 127.0.0.1:{plain}
    bind 127.0.0.1:{secure} ssl crt {both}
    balance roundrobin
    option forwardfor
    option redispatch 1
    source {PROXY}
{servers}""")
    return {**urls, "haproxy": f"http://127.0.0.1:{plain}",
            "haproxy-tls": f"https://127.0.0.1:{secure}"}
