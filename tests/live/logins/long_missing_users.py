"""The largest users file is emptied and restored on two nodes, which have 20,000 durable sessions
at full size."""

from _mesh import check, run_tests, sized, wait_until
from _mqtt import Will, connect, resume
from _user_plant import HASH, login, pair, reload

USERS, SESSIONS = 100000, sized(2000, 20000)


def a_fleet_survives_an_empty_file(mesh):
    users = "".join(f"d{i} {HASH} staff\n" for i in range(USERS))
    a, b = pair(mesh, users)
    will = Will("plant/door", properties={"will_delay": 3000})
    for i in range(SESSIONS):
        device = connect(a, "device", **login(f"d{i}", persistent=True, will=will))
        device.subscribe("plant/tariff")
        device.disconnect(0x04)
    reload(mesh, "", a, b)
    a.wait_log(rf" users-missing principal=d\d+ sessions={SESSIONS} ")
    wait_until(lambda: mesh.counters(a)["sessions_suspended"] == SESSIONS, "all are suspended")
    connect(b, "office").publish("plant/tariff", b"meanwhile")
    reload(mesh, users, a, b)
    for i in range(SESSIONS):
        device = resume(b, "device", **login(f"d{i}"))
        check(device.message().payload == b"meanwhile", f"d{i} has its message")
        device.disconnect()
    for node in (a, b):
        check(mesh.counters(node)["wills_emitted"] == 0, "no will")


run_tests([a_fleet_survives_an_empty_file])
