"""A released node and its weftctl reach the devices of today's node, and cannot pose as callers."""

import json
import os

from _responders import SELECTORS, answer, device
import _mqtt
import _releases
from _mesh import check


def requests_pass_and_messages_do_not(mesh, release):
    a = _mqtt.start(mesh, "a", *SELECTORS)
    old = _releases.start(mesh, release, "old", "b", seeds=[a])
    mesh.wait_agreed(a, old)
    meter = device(a, "meter")
    mesh.ctl(old, "topic", "set", "rpc/x", "false")
    a.wait_log("mqtt-withheld")
    for node in (old, a):
        caller = mesh.run("req", [os.path.join(release.programs, "weftctl"), "-s", node.clients,
                                  "-o", "jsonl", "req", "-f", "$Transport is 'mqtt'", "rpc/x", "?"])
        request = meter.message()
        check(request.payload == b"?", request)
        answer(meter, request)
        check(caller.wait_exit() == 0, caller.log())
        check(json.loads(caller.out().splitlines()[0])["value"] == "done", caller.out())


_releases.run_with_release([requests_pass_and_messages_do_not])
