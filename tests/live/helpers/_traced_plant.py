"""_traced_plant.py - an MQTT cluster in which anonymous clients are operators, and users are
devices."""

import json
import pathlib

from _mesh import wait_until
from _mqtt import V3, cluster, connect

DEVICE = ["read:plant/**", "update:plant/**", "modify:plant/**"]


def open_plant(mesh, count=2, **settings):
    config = pathlib.Path(mesh.folder, "weftd.json")
    config.write_text(json.dumps({
        "auth.chain": ["anonymous", "allow"], "auth.anonymous_roles": ["operator"],
        "permissions": {"operator": ["*"], "*": DEVICE}, **settings}))
    return cluster(mesh, count, "--config", str(config))


def device(node, name, *selectors, version=V3, **options):
    client = connect(node, name, version, user="device", password=b"s3cret", **options)
    for selector in selectors:
        client.subscribe(selector, 1)
    return client


def rows(text):
    return [json.loads(line) for line in text.split("\n")[:-1]]


def listed(mesh, node, *words):
    return rows(mesh.ctl(node, "-o", "jsonl", *words, code=None)[0])


def wait_event(stream, **members):
    return wait_until(lambda: next((row for row in rows(stream.out())
                                    if members.items() <= row.items()), None), f"{members}")
