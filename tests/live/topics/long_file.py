"""Three nodes are killed within a second, again and again, while 500 SETs a second are confirmed.
After each start every topic has a value that is not older than its last one that was confirmed more
than 2 s before, and all nodes agree. Several meshes run at once."""

import threading

from _kept_topics import kill_rounds
from _mesh import Failed, Mesh, run_tests, sized

ROUNDS = sized(12, 1000)  # of all meshes together
MESHES = sized(2, 4)


def all_nodes_are_killed_many_times(_mesh):
    faults = []

    def run(number):
        try:
            with Mesh() as mesh:
                kill_rounds(mesh, (ROUNDS + MESHES - 1 - number) // MESHES, number)
        except Exception as why:  # in a thread nobody else would see it
            faults.append(f"mesh {number}: {why!r}")

    threads = [threading.Thread(target=run, args=(number,)) for number in range(MESHES)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if faults:
        raise Failed("; ".join(faults))


run_tests([all_nodes_are_killed_many_times])
