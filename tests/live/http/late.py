"""Event streams with and without `late`, across a partition."""

import jsonschema

import _partitions
from _http import DESCRIBED, Api, Stream, resolved
from _mesh import check, run_tests, wait_until
from _web import need_port

PATH, EACH = "chat/7", 3


def missed(stream):
    return sum(data["missed"] for name, data, _ in stream.events if name == "missed")


def late_messages_are_marked_and_have_no_id(mesh):
    nodes = _partitions.cluster(mesh, 2)
    calls, late, plain = [], [], []
    for node in nodes:
        node.web = _partitions.WEB_PORT
        calls.append(Api(node, host=node.host))
        for streams, query in ((late, "&late=true"), (plain, "")):
            streams.append(Stream(node, f"selector={PATH}{query}", host=node.host).wait_ready())
    calls[0].ok("keep", selector=PATH, last=100)
    wait_until(lambda: calls[1].ok("rules")["rules"], "both nodes have the rule")
    _partitions.cut(nodes[:1], nodes[1:])
    for node, call in zip(nodes, calls):
        wait_until(lambda node=node: "dead" in mesh.members(node).values(), "the other is dead")
        for n in range(EACH):
            call.ok("publish", path=PATH, value=f"{node.node_name}{n}")
    _partitions.heal()
    for stream in late + plain:
        wait_until(lambda stream=stream: len(stream.values()) + missed(stream) >= 2 * EACH,
                   "each message is delivered or counted")
    check([missed(stream) for stream in late] == [0, 0], "streams with `late` miss nothing")
    check(sorted(missed(stream) for stream in plain) == [0, EACH], "one of the others does")
    marked = [(data, name) for stream in late + plain for _, data, name in stream.events
              if data and data.get("isLate")]
    check([name for _, name in marked] == EACH * [None], f"late events have no id: {marked}")
    jsonschema.validate(marked[0][0], resolved(DESCRIBED["components"]["schemas"]["Update"]))


if __name__ == "__main__":
    need_port()
    _partitions.enter_own_network()
    run_tests([late_messages_are_marked_and_have_no_id])
