"""tracing.py - a trace names the nodes that cannot take part, and they leak no will."""

from _mesh import check
from _traced_plant import wait_event
from _releases import for_releases, run_with_releases, start_mesh


@for_releases(before="0.5.0")
def older_nodes_are_named(mesh, release):
    old, new = start_mesh(mesh, release, ("old", "new"))
    stream = mesh.ctl_stream(new, "trace", "--topic", "a/#")
    stream.wait_log("PARTIAL: a: VERSION_MISMATCH")
    held = mesh.ctl_stream(new, "topic", "sub", "a/b", "--name", "n", "--will", "a/will=last")
    mesh.ctl(old, "topic", "set", "a/b", "7")
    wait_event(stream, event="deliver", node="b", payload="7")
    check("receives" in mesh.ctl(new, "topic", "subscribers", "a/b", code=4)[0], "partial")
    mesh.ctl(old, "trace", "--past", code=1)
    check("will" in mesh.json(new, "session", "get", held.session), "a new node shows the will")
    check("will" not in mesh.json(old, "session", "get", held.session),
          "a node that cannot check read_topic does not get it")


run_with_releases([older_nodes_are_named])
