"""converter.py - `weftctl migrate mosquitto`, and warnings about other brokers' syntax."""

import json
import os
import pathlib
import re
import subprocess

from _brokers import convert, issue, password_line, read, start_node, write
from _mesh import BIN, SOURCE, check, run_tests
from _mqtt import NOT_AUTHORIZED, connect

LOCAL = "listener 1883 127.0.0.1\npassword_file passwords\nacl_file acl\n"
TLS = "cafile ca.crt\ncertfile server.crt\nkeyfile server.key\n"
PASSWORDS, SEPARATE = "password_file passwords\n", "per_listener_settings true\n"
OPEN = "allow_anonymous true\n"
LATER_OPTIONS = """accept_protocol_versions disable_client_cert_date_checks enable_control_api
    enable_proxy_protocol global_max_clients global_max_connections listener_allow_anonymous
    listener_auto_id_prefix max_topic_alias_broker packet_buffer_size proxy_protocol_v2_require_tls
    retain_expiry_interval websockets_origin""".split()


def check_config(mesh, config="out/weft.json", code=0):
    path = config if isinstance(config, str) else write(mesh, "check.json", json.dumps(config))
    done = subprocess.run([f"{BIN}/weftd", "-c", path, "--check-config"], cwd=mesh.folder,
                          capture_output=True, text=True)
    check(done.returncode == code, f"{done}")
    return done.stdout + done.stderr


def losses(findings):
    return sorted(row["text"] for row in findings if row["result"] in ("omitted", "narrowed"))


def websocket_listeners_can_name_interfaces_of_other_machines(mesh):
    for place, host in (("eth7.100", "*4%eth7.100"), ("enp9s0\nsocket_domain ipv6", "*6%enp9s0"),
                        ("eth0.test", "eth0.test")):
        convert(mesh, f"{OPEN}listener 1 {place}\nprotocol websockets\n")
        result = json.loads(read(mesh, "out/weft.json"))
        check(result["mqtt.ws_address"] == f"{host}:1", f"{result}")


def listeners_never_gain_access(mesh):
    issue(mesh, "ca")
    issue(mesh, "server", "ca")
    write(mesh, "passwords", password_line("ada"))
    write(mesh, "others", password_line("bob"))
    write(mesh, "conf.d/a.conf", OPEN)
    write(mesh, "conf.d/B.conf", "allow_anonymous false\n")
    write(mesh, "conf.d/c.conf.example", OPEN)
    closed = {"auth.chain": None, "auth.users_file": "users", "auth.anonymous_roles": None}
    for text, expected, lost in (
            ("", {"mqtt.plain_host": "*%lo", "insecure": None}, []),
            ("bind_interface eth0\n", {"mqtt.plain_host": "*%lo"}, []),
            ("queue_qos0_messages true\nupgrade_outgoing_qos false\n", {}, ["queue_qos0_messages"]),
            ("port 1884\ninclude_dir /no/such/conf.d\n", {**closed, "mqtt.port": 1884}, []),
            (f"{PASSWORDS}listener 1883 localhost\nlistener 8883\n{TLS}",
             {**closed, "mqtt.client_ca": None, "insecure": None, "mqtt.host": "*"}, []),
            (f"{PASSWORDS}listener 8883\n{TLS}require_certificate true\n",
             {"auth.chain": ["users"], "mqtt.require_certificate": True, "mqtt.plain_host": "none"},
             []),
            (f"{OPEN}listener 8883\n{TLS}require_certificate true\nuse_identity_as_username true\n",
             {**closed, "mqtt.client_ca": "client-ca.crt"}, []),
            (f"listener 9002\nprotocol websockets\n{TLS}require_certificate true\n",
             {"mqtt.wss_address": None}, ["listener 9002"]),
            (f"{SEPARATE}listener 1 ::1\n{OPEN}listener 2\nprotocol websockets\n{PASSWORDS}",
             {**closed, "mqtt.ws_address": "*:2"}, ["listener 1 ::1"]),
            (f"{SEPARATE}listener 1\n{PASSWORDS}listener 2\n{TLS}password_file others\n",
             {"mqtt.certificate": None}, ["listener 2"]),
            (f"{OPEN}listener 1\nmount_point a/\nlistener 0 socket\nlistener 2\nlistener 3\n",
             {"mqtt.port": 2}, ["listener 0 socket", "listener 1", "listener 3"]),
            (f"{OPEN}listener 1\nplugin auth.so\nplugin_opt_key hunter2\n", closed, ["plugin"]),
            ("connection c\nremote_password hunter2\npersistent_client_expiration 2w\n"
             "max_queued_messages 0\n", {"sessions.expiry_max": "336h"}, ["connection"]),
            (f"{OPEN}listener 1 0.0.0.0\nlistener 1 ::\n", {"mqtt.plain_host": "*"}, []),
            *((f"{OPEN}listener 1 {place}\nprotocol websockets\n", {"mqtt.ws_address": address}, [])
              for place, address in (("lo", "127.0.0.1:1"),
                                     ("lo\nbind_interface eth0", "127.0.0.1:1"))),
            (f"{OPEN}listener 1 lo\nprotocol websockets\n{TLS}",
             {"mqtt.wss_address": "127.0.0.1:1"}, []),
            (f"{OPEN}listener 1 # at 10:00\n", {"mqtt.plain_host": "*"}, []),
            (f"{OPEN}listener 1 broker.test\nsocket_domain ipv4\nlistener 2\nsocket_domain unix\n",
             {"mqtt.plain_host": "none"}, ["listener 1 broker.test", "listener 2"]),
            (f"{SEPARATE}listener 1\nlistener_allow_anonymous true\nallow_anonymous false\n",
             closed, []),
            (f"{SEPARATE}per_listener_settings false\nlistener 1\n{OPEN}", closed,
             ["per_listener_settings"]),
            (f"{OPEN}listener 1\nacl_file a\nplugin mosquitto_acl_file.so\nplugin_opt_acl_file b\n",
             closed, ["plugin"]),
            (f"{OPEN}listener 1\nport 2\nprotocol websockets\n", closed, ["protocol"]),
            (f"listener 1\n{TLS}", {"mqtt.ciphers": "DEFAULT"}, []),
            (f"listener 1\n{TLS}ciphers HIGH:!SHA1\n", {"mqtt.ciphers": "HIGH:!SHA1"}, []),
            (f"listener 1\n{TLS}tls_version tlsv1.1\n", {}, ["listener 1"]),
            (f"listener 1\n{TLS}listener 2\nprotocol websockets\n{TLS}tls_version tlsv1.3\n",
             {"mqtt.ciphers": "none"}, ["listener 2"]),
            ("message_size_limit 0\nmax_packet_size 2000000\n",
             {"messages.max_bytes": 2008192}, [])):
        findings = convert(mesh, text)
        result = json.loads(read(mesh, "out/weft.json"))
        check({key: result.get(key) for key in expected} == expected, f"{text}{result}")
        check(losses(findings) == lost and "hunter2" not in str(findings), f"{text}{findings}")
        check_config(mesh)
    write(mesh, "acl", "user ada\ntopic read a\x1a\nuser b\x1a\ntopic read $SYS/#\n"
                       'user PLANT\\"bob"\ntopic a\n')
    check(len(losses(convert(mesh, LOCAL))) == 2, "rules with control characters are reported")
    check_config(mesh)
    check("later_option" in str(convert(mesh, "later_option 1\n")), "unknown options are listed")


def the_service_can_write_the_topics_file(mesh):
    service = pathlib.Path(SOURCE, "packaging/weftd.service").read_text()
    state = re.search(r"^StateDirectory=(.*)", service, re.M)
    for text in ("persistence true\n", "global_plugin /lib/mosquitto_persist_sqlite.so\n"):
        check(not losses(convert(mesh, text)), text)
        path = json.loads(read(mesh, "out/weft.json"))["topics.file"]
        check(os.path.dirname(path) == f"/var/lib/{state[1]}", path)
    done = subprocess.run([f"{BIN}/weftctl", "migrate", "mosquitto", "mosquitto.conf", "--out",
                           "2"], cwd=mesh.folder, capture_output=True, text=True)
    words = re.search("weftd -c weft.json (.*)", done.stdout + done.stderr)[1].split()
    mesh.wait_ready(start_node(mesh, "2/weft.json", *words))


def every_option_of_mosquitto_is_known(mesh):
    """An unknown one would lock out all clients. The installed example lists the options."""
    example = pathlib.Path("/usr/share/doc/mosquitto/examples/mosquitto.conf")
    text = example.read_text() if example.exists() else ""
    keys = {*re.findall(r"^#([a-z][a-z_0-9.]+)(?: |$)", text, re.M), *LATER_OPTIONS}
    for key in keys - {"include_dir", "clientid_prefixes", "listener", "port", "acl_file",
                       "password_file", "persistent_client_expiration"}:
        if "plugin" not in key and "_opt_" not in key:
            findings = convert(mesh, f"{key} 1\n")
            check("may restrict access" not in str(findings), f"{findings}")


def unreadable_input_writes_nothing(mesh):
    write(mesh, "passwords", "")
    for text, acl in (("acl_file missing\n", ""), ("include_dir missing\n", ""), ("listener x", ""),
                      ("allow_anonymous no", ""), ("acl_file=acl", ""), (LOCAL, "topic Deny a"),
                      (LOCAL, "topic deny a/#/b"), (LOCAL, "User ada"), (LOCAL, "user")):
        write(mesh, "acl", acl)
        error = convert(mesh, text, code=1)
        check(", line 1: " in error and not os.path.exists(f"{mesh.folder}/out"), error)


def hundreds_of_users_keep_their_own_rules(mesh):
    windows = {"encoding": "utf-16", "newline": "\r\n"}

    def convert_users(count):
        write(mesh, "acl", "user u0\ntopic read $SYS/#\n" + "".join(
            f"user u{i}\ntopic site/{i}/#\ntopic read /plan/{i % 7}\n" for i in range(count)),
            **windows)
        return losses(convert(mesh, LOCAL, **windows))

    write(mesh, "passwords", password_line("u0") + password_line("u1499"), **windows)
    check(convert_users(2100), "rules beyond a node's limits are reported")
    check_config(mesh)
    check(not convert_users(1500), "all rules fit")
    mesh.wait_ready(node := start_node(mesh, "out/weft.json", "--set", "shared.file=shared"))
    first, last = (connect(node, user=user, password="secret") for user in ("u0", "u1499"))
    last.publish("site/1499/a", retain=True)
    check(first.try_publish("site/1499/a") == NOT_AUTHORIZED, "others cannot write there")
    filters = [("$SYS/#", 0), ("/plan/1", 0), ("plan/1", 0)]
    check(first.try_subscribe(filters) == [0, 0x80, 0x80], "u0 reads only the statistics")
    check(last.try_subscribe(filters) == [0x80, 0, 0x80], "u1499 reads only its plan")
    admin = "--user", "weft-admin", "--password-file", f"{mesh.folder}/out/admin-password"
    out, _ = mesh.ctl(node, *admin, "auth", "can-i", "read", "site/9", "--as", "u9")
    check("this user  read_topic:site/9/**" in out, out)
    mesh.ctl(node, "--user", "u1499", "--password-file", write(mesh, "password", "secret"),
             "topic", "get", "site/1499/a", code=1)
    node.wait_log("login-denied .*auth.non_mqtt_roles")


def exposed_listeners_need_protection(mesh):
    access = {"auth.chain": ["deny"], "permissions": {"a": ["read"]}}
    for key, value in (("mqtt.plain_host", "0.0.0.0"), ("mqtt.ws_address", "0.0.0.0:9001")):
        check("not encrypted" in check_config(mesh, {key: value, **access}, 2), key)
        check("anyone who" in check_config(mesh, {key: value, "insecure": True}, 2), key)
    for key, value in (("mqtt.wss_address", ":9002"), ("mqtt.require_certificate", True)):
        check("also requires" in check_config(mesh, {key: value}, 2), key)


def foreign_syntax_causes_warnings(mesh):
    forms = {"read:/plant/**": "read:#e/plant/**", "read:a/": "read:a/#e", "read:a/#": "read:a/**",
             "read:%u/%c": "read:$Principal/*{name}", "read:d-%u": "as a whole segment",
             "read:$queue/a": "$share/GROUP/TOPIC", "update:$delayed/**": "delays nothing"}
    mesh.wait_ready(node := start_node(mesh, {"permissions": {"*": list(forms)}}))
    check(all(form in node.log() for form in forms.values()), "each warning names the right form")
    check("#e" not in check_config(mesh, {"permissions": {"*": ["read:/a"]}}), "not without MQTT")
    codes = connect(node, "c1").try_subscribe([("/plant/a", 0), ("plant/a", 0), ("$queue/a", 0)])
    check(codes == [0x80, 0, 0], f"the rules keep their meaning: {codes}")
    connect(node, "c2").publish("$delayed/5/a")
    node.wait_log(r"(?s)mqtt-prefix [^\n]*name=c1 .*mqtt-prefix [^\n]*name=c2 ")


def bridges_and_plugins_point_to_their_guides(mesh):
    found = str(convert(mesh, "listener 1\nplugin auth.so\nconnection cloud\naddress a:1\n"))
    check("guides/bridge.md" in found and "guides/accounts.md" in found, found)


run_tests([websocket_listeners_can_name_interfaces_of_other_machines,
           listeners_never_gain_access, the_service_can_write_the_topics_file,
           every_option_of_mosquitto_is_known, unreadable_input_writes_nothing,
           hundreds_of_users_keep_their_own_rules, exposed_listeners_need_protection,
           foreign_syntax_causes_warnings, bridges_and_plugins_point_to_their_guides])
