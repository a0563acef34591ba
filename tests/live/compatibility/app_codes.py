"""An application's error codes and a handler's overload, beside the latest release."""

import json
import subprocess
from typing import Any

from _mesh import LIMIT_S, Mesh, check
from _releases import run_with_release, start_mesh


def older_nodes_pass_codes_on(mesh: Mesh, release: Any) -> None:
    old, new = start_mesh(mesh, release, ["old", "new"])
    for node, name in (old, "old"), (new, "new"):
        mesh.ctl_stream(node, "reply", f"stock/{name}", "no tea", "--error", "REJECTED",
                        "--app-code", "OUT_OF_STOCK")
        mesh.ctl_stream(node, "reply", f"busy/{name}", "full", "--error", "OVERLOADED")
    for node in old, new:
        for name in "old", "new":
            got = mesh.json(node, "req", "--wait", "1m", f"stock/{name}", code=1)
            check((got["outcome"], got["app_code"]) == ("REJECTED", "OUT_OF_STOCK"), got)
            got = mesh.json(node, "req", "--wait", "1m", f"busy/{name}", code=1)
            wanted = "REJECTED" if node is old and name == "old" else "OVERLOADED"
            check((got["outcome"], got["message"]) == (wanted, "full"), f"{name}: {got}")
    for path, wanted in ("stock/new", ("REJECTED", "no tea")), ("busy/new", ("OVERLOADED", "full")):
        done = subprocess.run([f"{release.programs}/weftctl", "-s", new.clients, "-o", "json",
                               "req", path], capture_output=True, timeout=LIMIT_S, check=False)
        got = json.loads(done.stdout)
        check((got["outcome"], got["message"]) == wanted, f"an older library: {got}")


if __name__ == "__main__":
    run_with_release([older_nodes_pass_codes_on])
