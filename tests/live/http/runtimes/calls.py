"""calls.py - makes the calls of a plan with Python's requests. See ../clients.py."""

import pathlib
import sys

import requests

session = requests.Session()
for line in pathlib.Path(sys.argv[1]).read_text(encoding="utf-8").splitlines():
    method, url, token, framing, file = line.split("\t")
    body = pathlib.Path(file).read_bytes()
    response = session.request(method, url, headers={"Authorization": f"Bearer {token}"},
                               data={"none": None, "whole": body, "stream": iter([body])}[framing])
    print(response.status_code, response.text.strip())
