"""ciphers.py - mqtt.ciphers admits older cipher suites on the MQTT listeners, and only there."""

import json
import re
import socket
import ssl

from _brokers import reload, start_node, write
from _mesh import LIMIT_S, check, run_tests, wait_until
from _tls import ECDSA, RSA, Pair

MODERN, OLD, SHA_1 = "ECDHE-RSA-AES128-GCM-SHA256", "AES128-SHA256", "AES128-SHA"
DHE = "DHE-RSA-AES128-SHA"
TLS_1_3 = None


def openssl_suites():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ciphers("ALL:@SECLEVEL=0")
    return {suite["name"] for suite in context.get_ciphers()}


# Some systems have an OpenSSL without DHE, so neither the node nor the client can offer it there.
ALL = [MODERN, OLD, SHA_1]
if DHE in openssl_suites():
    ALL.append(DHE)
else:
    print(f"{DHE} is not checked, because this system's OpenSSL lacks it")


def configure(pair, ciphers):
    files = {"certificate": pair.certificate, "certificate_key": pair.key}
    return {"mqtt": {**files, "wss_address": "127.0.0.1", "ciphers": ciphers}, "web": files}


def accepts(address, suite):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if suite is not TLS_1_3:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(f"{suite}:@SECLEVEL=0")
    try:
        with context.wrap_socket(socket.create_connection(address, LIMIT_S)):
            return True
    except (ssl.SSLError, ConnectionError):
        return False


def accepted(address):
    suites = *ALL, "eNULL", "aNULL", TLS_1_3
    return [suite for suite in suites if accepts(address, suite)]


def a_reload_applies_the_list(mesh):
    pair = Pair(mesh, "node", RSA)
    mesh.wait_ready(node := start_node(mesh, configure(pair, "")))
    web = "127.0.0.1", int(re.search(r" web=\S+:(\d+)", node.log())[1])
    for ciphers, expected in (("", [MODERN]), ([MODERN, OLD], [MODERN, OLD]), ("none", []),
                              ("ALL:eNULL:@SECLEVEL=0", ALL), ("", [MODERN])):
        write(mesh, "weft.json", json.dumps(configure(pair, ciphers)))
        reload(node)
        wait_until(lambda: accepted(node.mqtts) == accepted(node.wss) == [*expected, TLS_1_3],
                   f"{ciphers!r} applies to both listeners")
        check(accepted(web) == [MODERN, TLS_1_3], "the web port keeps its suites")
    write(mesh, "weft.json", json.dumps(configure(pair, "AES129")))
    reload(node)
    node.wait_log("certificate-refused .*mqtt.ciphers")
    check(accepted(node.mqtts) == [MODERN, TLS_1_3], "an unusable list changes nothing")


def an_unusable_list_is_an_error(mesh):
    pair = Pair(mesh, "node", ECDSA)
    for ciphers in ("AES129", "eNULL:aNULL", OLD, "TLS_AES_128_GCM_SHA256"):
        config = configure(pair, ciphers)
        for mqtt in (config["mqtt"], {"wss_address": "127.0.0.1", "ciphers": ciphers}):
            path = write(mesh, "weft.json", json.dumps({**config, "mqtt": mqtt}))
            node = mesh.spawn("a", "-c", path, "--check-config")
            check(node.wait_exit() == 2 and "no usable TLS 1.2 suite" in node.log(), node.log())


run_tests([a_reload_applies_the_list, an_unusable_list_is_an_error])
