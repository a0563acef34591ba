"""What backends use with weft, from the npm registry: a library that signs tokens, one that checks
posts of weft-hooks, and a generator of clients for openapi.json. npm/ has the programs."""

import json
import os
import pathlib
import shutil
import subprocess
import sys

import _hooks as hooks
import tokens
from _http import OPEN, Api, Stream, api_key
from _mesh import BIN, SOURCE, check, run_tests
from _web import ask, need_port, start

sys.path.insert(0, os.path.join(SOURCE, "tests", "lint"))
from npm import install  # noqa: E402

FOLDER = pathlib.Path(BIN).parent / "npm"


def run(*words):
    done = subprocess.run(words, cwd=FOLDER, capture_output=True, text=True, check=False)
    check(done.returncode == 0, f"{words}:\n{done.stdout}{done.stderr}")
    return done.stdout


def tokens_of_jose_open_sessions_and_make_calls(mesh):
    made = json.loads(run("node", "tokens.mjs"))
    tokens.write(mesh, "keys", made["keys"])
    tokens.write(mesh, "users", "", 0o600)
    a = start(mesh, "a", *OPEN, "-c", tokens.configure(mesh))
    mesh.wait_ready(a)
    for name, token in made["good"].items():
        check(tokens.enters(mesh, a, token), f"{name} is taken")
        Api(a, token).fails(404, "NO_HANDLER", "request", path="nobody")
    for name, token in {**made["forged"], "a secret": made["bySecret"]}.items():
        check(not tokens.enters(mesh, a, token), f"{name} is not")
        Api(a, token).fails(401, "ACCESS_DENIED", "request", path="nobody")
    tokens.write(mesh, "keys", made["secret"] + "\n", 0o600)
    tokens.reload(a)
    check(tokens.enters(mesh, a, made["bySecret"]), "HS256 with its secret")


def the_library_of_standard_webhooks_believes_only_what_was_posted(mesh):
    """With two secrets, as while one replaces the other."""
    secrets = [run(hooks.HOOKS, "--new-secret").strip() for _ in range(2)]
    hooks.write(mesh, "sign", "\n".join(secrets))
    a = mesh.start("a")
    shops = [mesh.run("shop", ["node", str(FOLDER / "shop.mjs"), secret]) for secret in secrets]
    urls = {f"request cart{i}": "http://127.0.0.1:" + shop.wait_log(r"port (\d+)\n").group(1)
            for i, shop in enumerate(shops)}
    hooks.serve(mesh, None, a, urls)
    for path in ("cart0", "cart1"):
        said = json.loads(mesh.ctl(a, "req", "--type", "string", path, "tea f\u00fcr 2 \u20ac")[0])
        check(said == [True, False, False, False], f"{path}: {said}")


def a_generated_client_compiles_and_publishes(mesh):
    key, users = api_key(mesh, "shop")
    a = start(mesh, "a", *OPEN, "--set", "auth.chain=users", "--set", f"auth.users_file={users}",
              "--set", 'permissions={"shop": ["*"]}')
    mesh.wait_ready(a)
    (FOLDER / "openapi.json").write_text(ask(a, "/api/openapi.json")[1])
    shutil.rmtree(FOLDER / "generated", ignore_errors=True)
    run("node_modules/.bin/openapi-ts", "-i", "./openapi.json", "-o", "generated")
    run("node_modules/.bin/tsc", "--strict", "--target", "es2022", "--module", "commonjs",
        "--outDir", mesh.folder, "publish.ts")
    stream = Stream(a, "selector=chat/7", key=key).wait_ready()
    said = json.loads(run("node", os.path.join(mesh.folder, "publish.js"),
                          f"http://127.0.0.1:{a.web}", key))
    stream.wait(1, "a subscriber has the message")
    check(stream.values() == [{"text": "hello"}], f"{stream.events}")
    check([update["version"] for update in said["kept"]] == [said["version"]], f"{said}")
    check(said["code"] == "NO_HANDLER", f"errors have their type: {said}")


if __name__ == "__main__":
    need_port()
    why = install(pathlib.Path(__file__).parent / "npm", FOLDER)
    if why is not None:
        print(f"SKIPPED: {why}")
        sys.exit(77)
    tests = [tokens_of_jose_open_sessions_and_make_calls, a_generated_client_compiles_and_publishes]
    if os.path.exists(hooks.HOOKS):  # it needs libcurl
        tests.append(the_library_of_standard_webhooks_believes_only_what_was_posted)
    run_tests(tests)
