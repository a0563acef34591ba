"""An authentication handler that fails, or asks to retry later, refuses logins temporarily."""

import asyncio
import logging
import os

import _mqtt
from _hooks import HOOKS, open_shop, serve
from _mesh import check, run_tests
from _python import until, weft

BAD_CREDENTIALS, UNAVAILABLE = 0x86, 0x88


def start(mesh, count):
    """The step `allow` admits every login that gets past the handler."""
    return _mqtt.cluster(mesh, count, *_mqtt.WITH_REASONS, *_mqtt.settings(
        "auth.chain=anonymous,handler:shop,allow", "auth.on_timeout=abstain",
        "auth.step_timeout=25s", 'permissions={"*": ["*"]}'))


def connack(node, user):
    client = _mqtt.Client(node)
    code = client.login("device", user=user, password="secret").code
    client.close()
    return code


async def clients_outlast_a_failing_handler(mesh):
    a, b = start(mesh, 2)
    answers, asked = {}, []

    def decide(login):
        asked.append(login.principal)
        return answers.get(login.principal, weft.Login.allow)(login)

    async with weft.Client(b.clients) as handler:
        await handler.handle_logins("shop", decide)
        mesh.wait_agreed(a, b)
        async with weft.Client(a.clients, principal="ada", name="app", expiry=600) as ada, \
                weft.Client(a.clients, principal="bob", name="app") as bob:
            answers.update(ada=lambda _: 1 // 0, bob=weft.Login.retry_later)
            asked.clear()
            result = await handler.disconnect_sessions(
                weft.Matching("$Principal is 'ada' or $Principal is 'bob'"), expect_max=2)
            check(result.applied == 2, f"both are disconnected: {result}")
            await until(lambda: min(map(asked.count, answers)) >= 2, "both keep trying")
            check(not ada.is_open and not bob.is_open, "no later step admits them")
            answers.clear()
            await until(lambda: ada.is_open and bob.is_open, "both are back")


def a_webhook_refuses_temporarily(mesh):
    [a] = start(mesh, 1)
    shop = open_shop(mesh)
    answers = {"later": (200, "application/json", '{"decision": "retry_later"}'),
               "crash": (500, "text/plain", ""), "eve": (403, "text/plain", "")}
    shop.answers = {"/login": lambda _, post: answers[post["principal"]]}
    serve(mesh, shop, a, {"login shop": "/login"})
    codes = [connack(a, user) for user in answers]
    check(codes == [UNAVAILABLE, UNAVAILABLE, BAD_CREDENTIALS], f"only 403 is final: {codes}")
    a.wait_log("login-refused .*the authentication handler asked to retry later")
    a.wait_log("login-refused .*the authentication handler failed")


def a_failing_handler_keeps_its_clients(mesh):
    logging.disable()  # the handler's tracebacks
    asyncio.run(clients_outlast_a_failing_handler(mesh))


run_tests([a_failing_handler_keeps_its_clients] +
          [a_webhook_refuses_temporarily] * os.path.exists(HOOKS))
