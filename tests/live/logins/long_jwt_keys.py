"""A jwt.keys file that is replaced without HUP revokes the old key for HTTP calls and event
streams. The node reads the file once a minute."""

import os

import tokens
from _http import Api, Stream
from _mesh import check, run_tests, wait_until
from _web import need_port


def a_replaced_file_revokes_the_old_key(mesh):
    old, kept = tokens.Service(), tokens.Service()
    a = tokens.begin(mesh, old, web={"api": True})
    mesh.wait_ready(a)
    tokens.write(mesh, "keys", old.public + kept.public)
    tokens.reload(a)
    call = Api(a, old.token())
    call.ok("fetch", selector="users/ada/**")
    ended, stays = (Stream(a, "selector=users/ada/**", key=service.token()).wait_ready()
                    for service in (old, kept))
    os.rename(tokens.write(mesh, "new", kept.public), os.path.join(mesh.folder, "keys"))
    wait_until(lambda: call("fetch", selector="users/ada/**")[0] == 401, "calls are refused", 90)
    ended.wait_ended("the stream of the old key ends")
    check(stays.reader.is_alive(), "that of the other key stays")


if __name__ == "__main__":
    need_port()
    run_tests([a_replaced_file_revokes_the_old_key])
