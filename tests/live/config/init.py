"""`weftctl init` writes valid files and never overwrites, and cluster key settings are checked.
tests/install/hosts.py runs the cluster."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import yaml

from _mesh import BIN, SOURCE, check, run_tests

NAME = ("--dns-name", "live.example.org")


def run(program, *words, code=0, **options):
    done = subprocess.run([shutil.which(program, path=f"{BIN}:{os.defpath}"), *words],
                          capture_output=True, text=True, check=False, **options)
    check(done.returncode == code, f"{program} exits with {code}: {done}")
    return done.stdout + done.stderr


def contents(folder):
    return {path: path.read_text() for path in folder.rglob("*") if path.is_file()}


def the_files_are_valid_and_private(mesh):
    folder = pathlib.Path(mesh.folder, "it's $new")
    words = ("init", folder, "--hosts", "127.0.0.1,localhost,::1", *NAME, "--data-dir", ".")
    run("weftctl", *words, "--min-members", "2", umask=0)
    out = run("weftd", "-c", "weft.json", "--check-config", "--advertise", "127.0.0.1",
              cwd=folder / "node")
    check(all(" environment " in line or line.startswith("weftd: note: ")
              for line in out.splitlines()[1:]), f"no warning: {out}")
    check("auth.chain follows from the other settings, and is curve,users. " in out, out)
    files = contents(folder)
    password = run("sh", "-c", '. "$0/admin/env"; cat "$WEFT_PASSWORD_FILE"', folder).strip()
    for path, text in files.items():
        is_admins = password in text or files[folder / "admin/ca.key"] in text
        check(not is_admins or path.parent.name == "admin", f"nodes do not get {path}")
        if is_admins or any(word in text for word in ("secret-key", "PRIVATE KEY", "$argon2")):
            check(path.stat().st_mode & 0o077 == 0, f"{path} is private")
        # That file is one value, which a program may put into a header as it is.
        check(text.endswith("\n") != (path.name == "metrics-token"), f"the last line of {path}")
    check("new or empty" in run("weftctl", *words, code=1) and contents(folder) == files, "kept")
    manual = pathlib.Path(SOURCE, "docs/operations/deployment.md").read_text()
    run("sh", "-c", re.search("openssl x509[^`]*", manual)[0], cwd=folder)
    for name in (("-verify_hostname", NAME[1]), ("-verify_ip", "::1")):
        run("openssl", "verify", "-x509_strict", "-purpose", "sslserver", *name, "-CAfile",
            "admin/ca.crt", "node/tls.crt", "new.crt", cwd=folder)


def one_option_selects_majority_safety(mesh):
    for count, members in ((3, 2), (4, 3), (7, 4)):
        folder = pathlib.Path(mesh.folder, str(count))
        run("weftctl", "init", folder, "--safety", "majority", *NAME, "--data-dir", ".",
            "--hosts", ",".join(f"127.0.0.{1 + index}" for index in range(count)))
        settings = json.loads(run("weftd", "-c", "weft.json", "--print-config",
                                  cwd=folder / "node", env={}))
        found = [settings[key]["value"]
                 for key in ("expect", "writes.min_members", "sessions.safety", "topics.fsync")]
        check(found == [count, members, "majority", "always"], f"{count} hosts: {found}")
    run("weftctl", "init", "helm", "--safety", "majority", "--helm", "weft", *NAME, cwd=mesh.folder)
    values = pathlib.Path(mesh.folder, "helm/values.yaml").read_text()
    check("\nsafety: majority\n" in values and "min_members" not in values, values)


def every_kind_of_output_has_the_recommended_settings(mesh):
    for more in ((), ("--safety", "majority"), ("--min-members", "2")):
        hosts, helm = (pathlib.Path(mesh.folder, kind + "".join(more)) for kind in "ab")
        run("weftctl", "init", hosts, "--hosts", "127.0.0.1,127.0.0.2,127.0.0.3", *NAME, *more)
        run("weftctl", "init", helm, "--helm", "weft", *NAME, *more)
        settings = json.loads(run("weftd", "-c", "weft.json", "--print-config", cwd=hosts / "node",
                                  env={}))
        config = yaml.safe_load((helm / "values.yaml").read_text())["config"]
        check(settings["rebalance.auto"]["value"] and config["rebalance"] == {"auto": True}, config)
        check(settings["expect_strict"]["value"] and config["expect_strict"], config)
        check("sessions" not in config and settings["sessions.will_grace"]["from"] == "default",
              "the default suits every keepalive")
        secret = next(yaml.safe_load_all((helm / "secrets.yaml").read_text()))["stringData"]
        check(secret["tokens"] == (helm / "admin/metrics-token").read_text(), "only the token")


def invalid_options_write_nothing(mesh):
    for expected, *words in (
            ("either --hosts", *NAME), ("either --hosts", "--hosts", "a", "--helm", "b", *NAME),
            ("--dns-name", "--hosts", "a"), ("--dns-name", "--hosts", "a", "--dns-name", "a,b"),
            ("twice", "--hosts", "a,b,A", *NAME), ("--helm takes", "--helm", "Weft", *NAME),
            ("--helm takes", "--helm", "", *NAME), ("--helm takes", "--helm", "/a", *NAME),
            ("at most 64", "--hosts", ",".join(f"h{i}" for i in range(65)), *NAME),
            ("--min-members", "--hosts", "a,b", "--min-members", "3", *NAME),
            ("--safety takes", "--hosts", "a,b,c", "--safety", "quorum", *NAME),
            ("omit", "--hosts", "a,b,c", "--safety", "majority", "--min-members", "2", *NAME),
            *(("3 to 7 hosts", "--hosts", ",".join(hosts), "--safety", "majority", *NAME)
              for hosts in ("ab", "abcdefgh")),
            ("--data-dir", "--hosts", "a", "--data-dir", 'a"b', *NAME),
            *(("--hosts takes", "--hosts", hosts, *NAME)
              for hosts in ("", "a,,b", "a:7311", 'a"', "10.0.0.256", "0.0.0.0", "a." * 200))):
        out = run("weftctl", "init", f"{mesh.folder}/new", *words, code=2)
        check(expected in out and not os.listdir(mesh.folder), f"{words}: {out}")


def cluster_key_settings_are_checked(mesh):
    def weftd(action, curve, code):
        return run("weftd", action, "--web", "-c", "-", input=json.dumps({"curve": curve}),
                   cwd=mesh.folder, code=code)

    run("weftctl", "key", "new", "cluster", cwd=mesh.folder)
    valid = {"cluster_key_file": "cluster.key_secret", "clients": "any"}
    settings = json.loads(weftd("--print-config", valid, 0))
    check(not settings["web.clients"]["value"], "browsers do not bypass the clients' keys")
    for change, expected in (({"key_file": "cluster.key_secret"}, "exclude each other"),
                             ({"clients": ""}, "requires curve.clients"),
                             ({"cluster_keys": ["cluster.key"]}, "not a public key"),
                             ({"cluster_keys": ["#" * 40]}, "not a public key"),
                             ({"cluster_keys": ["a" * 40], "cluster_key_file": ""}, "requires"),
                             ({"peers": "."}, "also in curve.peers")):
        out = weftd("--check-config", {**valid, **change}, 2)
        check(expected in out, f"{change}: {out}")


run_tests([the_files_are_valid_and_private, invalid_options_write_nothing,
           every_kind_of_output_has_the_recommended_settings,
           one_option_selects_majority_safety, cluster_key_settings_are_checked])
