"""Backup, verification, restore and the following start keep all of up to 1,000,000 topics. Their
goal is linear growth in CPU time and memory. Also, a disk that fails for a minute makes the storage
check CRITICAL. Needs GNU time."""

import os
import shutil
import subprocess

from _mesh import BIN, check, goal, run_tests, sized, wait_until

SIZES = sized((10_000, 100_000), (100_000, 1_000_000))
GROWTH_MAX = 20  # for ten times the topics, with a margin for caches; quadratic growth is 100
CPU_FLOOR_S = 0.02  # twice the resolution of the measurement
ROOM = ("--set", "memory.topics=1GiB")


def measure_tool(*words):
    """Returns the CPU seconds and peak MiB of weftd. A child of Python would inherit its peak."""
    done = subprocess.run(["time", "-f", "%U %S %M", os.path.join(BIN, "weftd"), *words],
                          capture_output=True, text=True, check=False)
    check(done.returncode == 0, done.stderr)
    user, system, peak = map(float, done.stderr.split()[-3:])
    return user + system, peak / 1024


def measure_node(node):
    with open(f"/proc/{node.pid}/stat") as stat, open(f"/proc/{node.pid}/status") as status:
        ticks = sum(map(int, stat.read().split()[13:15]))
        peak = next(int(line.split()[1]) for line in status if line.startswith("VmHWM"))
    return ticks / os.sysconf("SC_CLK_TCK"), peak / 1024


def measure(mesh, count):
    old, new, backup, lines = (f"{mesh.folder}/{name}-{count}"
                               for name in ("old", "new", "backup", "lines"))
    with open(lines, "w") as file:
        for n in range(count):
            file.write(f'{{"path":"items/{n // 1000}/{n}","type":"string","value":"{n:0100}"}}\n')
    node = mesh.start("old", "--set", f"topics.file={old}", *ROOM)
    mesh.wait_ready(node)
    tool = mesh.run("import", [os.path.join(BIN, "weftctl"), "-s", node.clients, "-t", "60s",
                               "topic", "import", lines])
    check(tool.wait_exit(900) == 0, "all topics are set")
    costs = {"backup": measure_tool("--set", f"topics.file={old}", "--backup", backup)}
    node.kill()
    costs["verify"] = measure_tool("--verify", backup)
    costs["restore"] = measure_tool("--set", f"topics.file={new}", "--restore", backup)
    node = mesh.start("new", "--set", f"topics.file={new}", *ROOM)
    node.wait_log(r" ready\b", 300)
    costs["start"] = measure_node(node)
    found = mesh.json(node, "cluster", "status")["topics"]
    check(found == count, f"{found} of {count} topics are restored")
    node.kill()
    print(f"  {count} topics, {os.path.getsize(backup) / 2**20:.0f} MiB:", ", ".join(
        f"{name} {cpu:.2f} s and {peak:.0f} MiB" for name, (cpu, peak) in costs.items()))
    return costs


def costs_grow_linearly(mesh):
    small, large = (measure(mesh, count) for count in SIZES)
    for name, (cpu, peak) in small.items():
        goal(f"CPU time of {name} for ten times the topics",
             large[name][0] / max(cpu, CPU_FLOOR_S), "times", at_most=GROWTH_MAX)
        goal(f"memory of {name} for ten times the topics", large[name][1] / peak, "times",
             at_most=10 if name == "start" else 1.5)


def a_minute_without_saving_is_critical(mesh):
    disk = f"{mesh.folder}/disk"
    os.mkdir(disk)
    a = mesh.start("a", "--set", f"topics.file={disk}/topics")
    mesh.wait_ready(a)
    shutil.rmtree(disk)
    mesh.ctl(a, "topic", "set", "price", "4", code=1)  # no peer and no disk can confirm it
    wait_until(lambda: mesh.counters(a)["topics_file_unsaved_seconds"] >= 60, "a minute", 120)
    mesh.ctl(a, "check", "cluster", "--nodes", "1", "--storage", code=2)
    os.mkdir(disk)
    wait_until(lambda: mesh.counters(a)["topics_file_unsaved_seconds"] == 0, "it recovers", 120)
    mesh.ctl(a, "check", "cluster", "--nodes", "1", "--storage")


run_tests([costs_grow_linearly, a_minute_without_saving_is_critical])
