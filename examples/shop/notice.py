#!/usr/bin/env python3
"""notice.py - shows a note on all open pages of a shop, at once.

    examples/shop/notice.py tea "Free delivery until six"

It needs no client of weft: one POST to any node is enough, in any language. So the shop's other
software can do this, too."""

import json
import sys
import urllib.error
import urllib.request

from common import NODES, SHOPS, make_token, web_port

if len(sys.argv) != 3 or sys.argv[1] not in SHOPS:
    sys.exit(f'usage: notice.py {"|".join(SHOPS)} "TEXT"')
body = json.dumps({"path": f"{sys.argv[1]}/notice", "value": sys.argv[2]}).encode()
headers = {"Authorization": "Bearer " + make_token("office", "program")}
for node in NODES:
    try:
        url = f"http://127.0.0.1:{web_port(node)}/api/set"
        urllib.request.urlopen(urllib.request.Request(url, body, headers), timeout=5).close()
        sys.exit()
    except urllib.error.HTTPError as error:
        sys.exit(json.load(error)["error"]["message"])
    except OSError:
        print(f"node {node} does not answer; trying the next one", file=sys.stderr)
sys.exit("no node answers: is the shop open?")
