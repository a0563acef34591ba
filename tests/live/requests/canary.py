"""A worker with a share gets that share of the requests and keys from every node, and weftctl shows
which worker is which."""

import asyncio
import pathlib
import signal

import _http
from _mesh import check, run_tests
from _pools import send, with_pool

KEYS = [f"customer-{n}" for n in range(1000)]


async def owners(caller):
    """Returns the name of each key's worker."""
    names = []
    for at in range(0, len(KEYS), 200):
        names += await asyncio.gather(*(send(caller, "x", affinity=key)
                                        for key in KEYS[at:at + 200]))
    return names


def start_canary(mesh, node, share, *words):
    return mesh.ctl_stream(node, "reply", "job", "canary", "--share", share, "--version", "2.0",
                           *words)


@with_pool
async def a_canary_gets_its_share_from_every_node(pool):
    mesh = pool.mesh
    nodes = mesh.trio()
    for node in nodes:
        await pool.worker(node, version="1.9")
    callers = [await pool.client(node) for node in nodes]
    plain = await owners(callers[0])
    canary = start_canary(mesh, nodes[0], "10%")
    low = await owners(callers[0])
    check(80 <= low.count("canary") <= 120, f"its keys: {low.count('canary')}")
    for caller in callers:
        slowly = [await send(caller, "x") for _ in range(100)].count("canary")
        at_once = (await asyncio.gather(*(send(caller, "x") for _ in range(300)))).count("canary")
        print(f"from {caller.node}: {slowly}% one by one, {at_once / 3:.1f}% at once, "
              f"{low.count('canary') / 10}% of the keys")
        check(8 <= slowly <= 12 and 24 <= at_once <= 36, f"{caller.node}: {slowly}, {at_once}")
        check(await owners(caller) == low, f"{caller.node} gives it the same keys")

    canary.signal(signal.SIGTERM)
    canary.wait_exit()
    start_canary(mesh, nodes[1], "50%")
    high = await owners(callers[2])
    check(450 <= high.count("canary") <= 550, f"its keys: {high.count('canary')}")
    for before, after in (plain, low), (low, high):
        check(all(new in (old, "canary") for old, new in zip(before, after)),
              "no other key moves")

    for worker in pool.workers:
        await worker.client.shutdown()
    check(set(await owners(callers[0])) == {await send(callers[0], "x")} == {"canary"},
          "alone, it serves everything")


@with_pool
async def listings_show_each_worker(pool):
    mesh = pool.mesh
    a, b = pool.pair()
    await pool.worker(a)
    start_canary(mesh, b, "12.5%")
    for verb in "ls", "stats":
        rows = {row["node"]: row for row in mesh.json(a, "handler", verb)["handlers"]}
        check(not {"share", "version"} & set(rows["a"]), rows)
        check((rows["b"]["share"], rows["b"]["version"]) == (0.125, "2.0") and
              rows["b"]["address"].startswith("127."), rows)
        out, _ = mesh.ctl(a, "handler", verb)
        check("12.5%" in out and "CONCURRENCY" not in out, out)
    rows = (await pool.clients[0].handler_stats()).rows
    check({(row.share, row.version) for row in rows} == {(None, ""), (0.125, "2.0")}, rows)


def principals_and_addresses_need_view_session(mesh):
    key, users = _http.api_key(mesh, "shop")
    password = pathlib.Path(mesh.folder, "password")
    password.write_text(key)
    password.chmod(0o600)
    login = "--user", "shop", "--password-file", str(password)
    words = ("--set", "auth.chain=users,anonymous", "--set", f"auth.users_file={users}",
             "--set", 'permissions={"*": ["view_mesh"], "shop": ["*"]}')
    a = mesh.start("a", *words)
    b = mesh.start("b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    for node in a, b:
        start_canary(mesh, node, "0%", *login)
    for verb in "ls", "stats":
        rows = mesh.json(a, "handler", verb)["handlers"]
        check([(row["share"], row["version"]) for row in rows] == [(0, "2.0")] * 2, rows)
        check(not any({"principal", "address"} & set(row) for row in rows), rows)
        rows = mesh.json(a, *login, "handler", verb)["handlers"]
        check([row["principal"] for row in rows if row["address"]] == ["shop"] * 2, rows)


def mistakes_are_explained(mesh):
    a = mesh.start("a")
    for words, text in ((["x", "--share", "10"], "needs a percent sign"),
                        (["--share", "0.1", "--echo"], "needs a percent sign"),
                        (["x", "--share=10"], "from 0% to 100%"),
                        (["x", "--share="], "lacks its percentage"),
                        (["x", "--share", "100.5%"], "from 0% to 100%"),
                        (["x", "--share", "-1%"], "from 0% to 100%"),
                        (["x", "--share", "0.001%"], "two decimals"),
                        (["x", "--share", "10%", "--direct"], "--share can't be used"),
                        (["x", "--version", "v" * 65], "at most 64 bytes")):
        _, err = mesh.ctl(a, "reply", "job", *words, code=2)
        check(text in err, f"{words}: {err}")


if __name__ == "__main__":
    run_tests([a_canary_gets_its_share_from_every_node, listings_show_each_worker,
               principals_and_addresses_need_view_session, mistakes_are_explained])
