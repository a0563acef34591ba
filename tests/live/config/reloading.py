"""reload.interval applies a changed file, including the settings that follow a cluster's size."""

import json
import pathlib

from _mesh import check, run_tests, wait_until


def a_changed_file_is_reloaded(mesh):
    path = pathlib.Path(mesh.folder, "weft.json")

    def write(settings):
        path.with_suffix(".new").write_text(json.dumps({"reload.interval": "100ms", **settings}))
        path.with_suffix(".new").rename(path)

    def reloads():
        return [node.log().count(" reloaded ") for node in nodes]

    def change(settings):
        """Waits for both nodes. Each polls once per second at its own time, and either may be the
        sequencer that refuses a write, so a write's result does not show that both have read."""
        expected = [count + 1 for count in reloads()]
        write(settings)
        wait_until(lambda: reloads() == expected, f"both nodes reload {settings}")

    def write_error():
        return mesh.ctl(nodes[0], "topic", "set", "t", "1", code=None)[1]

    write({"expect": 3, "writes.min_members": 3})
    nodes = [mesh.start("a", "-c", str(path))]
    nodes.append(mesh.start("b", "-c", str(path), seeds=nodes))
    change({"expect": 2, "writes.min_members": 2})
    mesh.wait_agreed(*nodes)
    nodes[0].wait_log(r" reloaded changed=expect,writes.min_members\n")
    for members in (3, 1, 3, 2):
        change({"writes.min_members": members})
        wait_until(lambda: "min_members" in write_error() if members == 3 else not write_error(),
                   f"writes follow a minimum of {members}")
        if members == 3:
            rows = mesh.json(nodes[0], "cluster", "status")["nodes"]
            check(not any(row["ready"] for row in rows), f"as /readyz reports: {rows}")
    write({"writes.min_members": 0})
    for node in nodes:
        node.wait_log(" reload-failed ")
    check(not write_error(), "an invalid file changes nothing")
    check(reloads() == [5, 5], "each change is reloaded once")


run_tests([a_changed_file_is_reloaded])
