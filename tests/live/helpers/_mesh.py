"""_mesh.py - what the live tests share: starting real nodes and clients, waiting for conditions,
reading what they say. A test waits for something to become true, never for time to pass.

    with Mesh() as mesh:
        a = mesh.start("a")
        b = mesh.start("b", seeds=[a])
        mesh.wait_ready(a, b)

Every process is ended, by its id, when the block ends; on a failure all their logs are shown."""

import contextlib
import json
import os
import random
import re
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

BIN = os.environ.get("WEFT_BIN") or sys.exit("WEFT_BIN must name the folder of the programs")
SOURCE = os.environ.get("WEFT_SOURCE") or os.path.join(os.path.dirname(__file__), "../../..")
LIMIT_S = 30  # for a condition; far beyond what is normal, as a sanitizer's build is slow
EXIT_SKIPPED = 77
IS_LONG = os.path.basename(sys.argv[0]).startswith(("long_", "soak_", "benchmark_"))
IS_FULL_SIZE = os.environ.get("WEFT_SIZE") == "full"
IS_SANITIZED = os.environ.get("WEFT_PROFILE") in ("dev", "tsan")

# Sanitizers initialize shadow memory for every table, so small tables cut a node's startup time to
# a third. Long tests keep the defaults, because they need more sessions.
SMALL = ["--set", "sessions.max=12000", "--set", "requests.in_flight=10000",
         "--set", "gossip.members_max=64"]
TABLES = SMALL if IS_SANITIZED and not IS_LONG else []

# A program that loads a sanitized libweft must be linked with the same sanitizer.
SANITIZE = {"dev": ["-fsanitize=address"],
            "tsan": ["-fsanitize=thread", f"{SOURCE}/tests/live/helpers/_load_symbols.c"],
            }.get(os.environ.get("WEFT_PROFILE"), [])

# Tests draw their faults and payloads from the module `random`. In the gate its seed is fixed, so
# that an unrelated change does not meet a new schedule. Long tests get a fresh seed, which
# WEFT_SEED repeats.
SEED = int(os.environ.get("WEFT_SEED") or (random.randrange(1 << 32) if IS_LONG else 1))
random.seed(SEED)

# A shell that runs this in the background lets it ignore SIGINT, and so would all that it starts.
signal.signal(signal.SIGINT, signal.default_int_handler)


class Failed(Exception):
    """The test's claim does not hold."""


class Skipped(Exception):
    """This system cannot run the test; the text gives the reason."""


def need(what: str) -> None:
    """Skips the rest of the current test unless the system meets this need of tests/needs.sh."""
    probe = subprocess.run([os.path.join(SOURCE, "tests", "needs.sh"), what], text=True,
                           env={**os.environ, "WEFT_PYTHON": sys.executable},
                           stdout=subprocess.PIPE, check=False)
    if probe.returncode == EXIT_SKIPPED:
        raise Skipped(probe.stdout.strip().removeprefix("SKIPPED: "))
    probe.check_returncode()


def check(holds, claim):
    if not holds:
        raise Failed(claim)


def sized(gate, full):
    """Returns a long test's size or duration: the first in `--long`, and the second with
    WEFT_SIZE=full, which `--soak` and `--benchmarks` set."""
    return full if IS_FULL_SIZE else gate


def goal(what, result, unit="", *, at_most=None, at_least=None):
    """Prints a time, rate or amount of memory beside its goal, for tests/run.sh to list. Such
    figures depend on the machine and its load, so a missed goal fails no test."""
    def show(number):
        return f"{number:,.0f} {unit}" if abs(number) >= 1000 else f"{number:.3g} {unit}"

    is_met = result <= at_most if at_least is None else result >= at_least
    bound = f"at most {show(at_most)}" if at_least is None else f"at least {show(at_least)}"
    print(f"goal {'met' if is_met else 'MISSED'}: {what}: {show(result).strip()} "
          f"({bound.strip()})", flush=True)


def outlast_cold_start():
    """Ages a new cluster. It refuses retries of writes that might predate it, with a margin of
    250 ms and a sixteenth of the retry's age; this covers retries for 20 s."""
    time.sleep(1.5)


def wait_until(condition, claim, limit_s=LIMIT_S):
    """Returns the condition's first true value. One that runs a program is looked at less often:
    else who waits takes the cores from those whom he waits for."""
    end = time.monotonic() + limit_s
    while True:
        begun = time.monotonic()
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise Failed(f"waited {limit_s:g} s: {claim}")
        time.sleep(min(max(0.02, 3 * (time.monotonic() - begun)), 0.5))


def unsearched():
    """The environment of a short weftctl: the search for leaks is two thirds of what it costs under
    that sanitizer; nodes, and what clients allocate, are searched elsewhere."""
    return dict(os.environ, ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0")


VERBS_OF_TWO = ("cluster", "check", "node", "session", "handler", "topic", "filter", "key",
                "config", "room", "grant", "auth")
VERBS_OF_ONE = ("trace", "req", "reply", "events", "passwd")
verbs_judged = set()


def short_ctl(words):
    """The weftctl to run these words with. Under ASan it takes several times as long to start, and
    tests start it hundreds of times: there it has the first call of each verb in a test, and the
    one that WEFT_CTL names, if set, the others."""
    at = next(at for at, word in enumerate(words) if word in VERBS_OF_TWO + VERBS_OF_ONE)
    verb = tuple(words[at:at + (2 if words[at] in VERBS_OF_TWO else 1)])
    is_repeat = verb in verbs_judged
    verbs_judged.add(verb)
    own = os.path.join(BIN, "weftctl")
    return os.environ.get("WEFT_CTL", own) if is_repeat else own


class Process:
    """One program with its output in files."""

    def __init__(self, folder, name, words, **options):
        self.name = name
        self.words = words
        self.out_path = os.path.join(folder, name + ".out")
        self.log_path = os.path.join(folder, name + ".log")
        with open(self.out_path, "ab") as out, open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=out,
                                            stderr=log, **options)
        self.pid = self.process.pid
        self.is_paused = False
        self.is_stopping = False

    def out(self):
        with open(self.out_path, errors="replace") as file:
            return file.read()

    def log(self):
        with open(self.log_path, errors="replace") as file:
            return file.read()

    def signal(self, number):
        if number in (signal.SIGSTOP, signal.SIGCONT):
            self.is_paused = number == signal.SIGSTOP
        self.is_stopping |= number in (signal.SIGTERM, signal.SIGINT)
        self.process.send_signal(number)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def wait_exit(self, limit_s=LIMIT_S):
        try:
            return self.process.wait(limit_s)
        except subprocess.TimeoutExpired:
            raise Failed(f"{self.name} has not ended after {limit_s:g} s") from None

    def wait_log(self, pattern, limit_s=LIMIT_S):
        def found():
            # Poll first, because the process may log the line and exit right after the read.
            has_ended = self.process.poll() is not None
            match = re.search(pattern, self.log())
            if match is None and has_ended:
                raise Failed(f"{self.name} ended with {self.process.returncode} before it said "
                             f"{pattern!r}")
            return match
        return wait_until(found, f"{self.name} says {pattern!r}", limit_s)


class Node(Process):
    def wait_listening(self):
        match = self.wait_log(r" listening clients=(\S+) gossip=(\S+) forward=(\S+)")
        self.clients, self.gossip, self.forward = match.groups()

    def port(self, which):
        return int(getattr(self, which).rsplit(":", 1)[1])


def configures_topics_file(words, folder):
    """Returns whether the configuration file among these flags of weftd sets topics.file."""
    for flag, path in zip(words, words[1:]):
        if flag in ("-c", "--config"):
            with contextlib.suppress(OSError), open(os.path.join(folder or "", path), "rb") as file:
                if re.search(rb'"topics(\.file"|"\s*:\s*\{[^}]*"file")', file.read()):
                    return True
    return False


# GCC 16's runtime prints this if a signal interrupts its probe of ptrace at a program's exit, as
# when a test stops a program that is already ending. The leak check still runs, and reports.
INTERRUPTED_LEAK_CHECK = "(is seccomp enabled?). LeakSanitizer may hang."


class Mesh:
    def __init__(self):
        self.processes = []
        self.expected_exits = {}
        self.proxies = []  # closed after the processes, so that the next test can use their ports

    def __enter__(self):
        self.folder = tempfile.mkdtemp(prefix="weft-live-")
        os.environ.update(STATE_DIRECTORY="", XDG_STATE_HOME=os.path.join(self.folder, "state"))
        return self

    def __exit__(self, kind, error, trace):
        if kind is Skipped:  # a crash in the part that has run still fails the test
            kind = error = None
        faults = []
        for process in self.processes:
            # A second signal would end a program before its leak check. Nodes block signals.
            if process.is_stopping and not isinstance(process, Node):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.process.wait(5)
            if process.process.poll() is None:
                # CONT takes back a STOP on its way: the one that the search for leaks waits for.
                if process.is_paused:
                    process.signal(signal.SIGCONT)
                process.signal(signal.SIGTERM)
        for process in self.processes:
            try:
                process.process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                faults.append(f"{process.name} did not end within 10 s of SIGTERM")
        for proxy in self.proxies:
            proxy.close()
        for process in self.processes:
            log = process.log().replace(INTERRUPTED_LEAK_CHECK, "")
            if "Sanitizer" in log or "runtime error:" in log or \
                    process.process.returncode in (99, -signal.SIGABRT, -signal.SIGSEGV):
                faults.append(f"{process.name}: a sanitizer or an assertion spoke")
        if faults and error is None:
            error = Failed(faults.pop(0))
        for fault in faults:  # on lines of their own, so that no open failure can hide them
            print(f"FAILED: {fault}", flush=True)
        if error is not None:
            for process in self.processes:
                print(f"--- {process.name}: {' '.join(process.words)} -> "
                      f"{process.process.returncode}\n{process.log()[-6000:]}"
                      f"{process.out()[-2000:]}", file=sys.stderr)
        subprocess.run(["rm", "-rf", self.folder], check=False)
        if kind is None and error is not None:
            raise error

    def run(self, name, words, **options):
        process = Process(self.folder, f"{len(self.processes):02d}-{name}", words, **options)
        self.processes.append(process)
        return process

    def library(self, source):
        """Builds a file of this folder for LD_PRELOAD. Returns the library's path."""
        path = os.path.join(self.folder, source.replace(".c", ".so"))
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-D_GNU_SOURCE", "-fno-builtin", "-o",
                        path, os.path.join(os.path.dirname(__file__), source)], check=True)
        return path

    def spawn(self, name, *words, seeds=(), port=0, programs=BIN, **options):
        """A node that may or may not come up. programs: the folder of its weftd.
        It has files only if the test names them, also on a fixed port."""
        line = [os.path.join(programs, "weftd"), "--name", name, "--port", str(port), *TABLES]
        if (port != 0 or "--port" in words) and \
                not configures_topics_file(words, options.get("cwd")):
            line += ["--set", "topics.file="]  # as --memory, which earlier releases lack
        if seeds:
            line += ["--seed", ",".join(s if isinstance(s, str) else s.gossip for s in seeds)]
        node = Node(self.folder, f"{len(self.processes):02d}-{name}", line + list(words), **options)
        node.node_name = name
        self.processes.append(node)
        return node

    def start(self, name, *words, **options):
        """A node that listens."""
        node = self.spawn(name, *words, **options)
        node.wait_listening()
        return node

    def trio(self, *words):
        """Three nodes, b and c told of a, all ready and agreed."""
        a = self.start("a", *words)
        b, c = (self.start(name, *words, seeds=[a]) for name in "bc")
        self.wait_agreed(a, b, c)
        return a, b, c

    def ctl(self, node, *words, code=0):
        """Runs weftctl to its end; returns (stdout, stderr). code None: any."""
        server = node if isinstance(node, str) else node.clients
        line = [short_ctl(words), "-s", server, *words]
        done = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=LIMIT_S * 2, check=False, env=unsearched())
        check("Sanitizer" not in done.stderr, f"{line} is clean:\n{done.stderr}")
        if code is not None:
            check(done.returncode == code, f"{' '.join(line)} exits {code}, not "
                  f"{done.returncode}:\n{done.stdout}{done.stderr}")
        return done.stdout, done.stderr

    def json(self, node, *words, code=0):
        return json.loads(self.ctl(node, "-o", "json", *words, code=code)[0])

    def ctl_stream(self, node, *words, programs=BIN):
        """Starts weftctl with a verb that goes on, waits until it stands; .session is its id.
        programs: the folder of that weftctl."""
        stream = self.run("weftctl-" + words[0],
                          [os.path.join(programs, "weftctl"), "-s", node.clients, "-o", "jsonl",
                           *words])
        stream.session = stream.wait_log(r"weftctl: ready (\S+)").group(1)
        return stream

    def members(self, node):
        """name -> state, as the node sees it."""
        return {m["name"]: m["state"] for m in self.json(node, "node", "ls", "--all")["nodes"]}

    def wait_members(self, node, states, limit_s=LIMIT_S):
        wait_until(lambda: self.members(node) == states, f"{node.name} sees {states}", limit_s)

    def wait_ready(self, *nodes):
        for node in nodes:
            node.wait_log(r" ready\b")

    def wait_agreed(self, *nodes):
        self.wait_ready(*nodes)
        out, _ = self.ctl(nodes[0], "-t", f"{LIMIT_S}s", "check", "cluster", "--nodes",
                          str(len(nodes)))
        return out

    def counters(self, node):
        for entry in self.json(node, "node", "stats", node.node_name)["nodes"]:
            return entry["counters"]
        raise Failed(f"no counters of {node.name}")


def raw_connect(node, which):
    sock = socket.create_connection(("127.0.0.1", node.port(which)), timeout=10)
    return sock


def zmtp_handshake(sock, kind=b"DEALER"):
    """A NULL-mechanism ZMTP 3.0 greeting and READY, by hand; returns when the peer's came."""
    sock.sendall(b"\xff" + b"\0" * 8 + b"\x7f\x03\x00" + b"NULL".ljust(20, b"\0") + b"\0" * 32)
    read_exactly(sock, 64)
    ready = b"\x05READY" + b"\x0bSocket-Type" + struct.pack(">I", len(kind)) + kind
    sock.sendall(bytes([4, len(ready)]) + ready)
    head = read_exactly(sock, 2)
    read_exactly(sock, head[1])


def read_exactly(sock, count):
    data = b""
    while len(data) < count:
        more = sock.recv(count - len(data))
        if not more:
            raise Failed("the peer closed the connection during the handshake")
        data += more
    return data


def is_closed(sock, limit_s=20):
    """True when the other side ends the connection."""
    sock.settimeout(limit_s)
    try:
        while sock.recv(65536):
            pass
        return True
    except ConnectionError:
        return True
    except socket.timeout:
        return False


def resident_bytes(pid):
    with open(f"/proc/{pid}/statm") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGESIZE")


def descriptors(node):
    """The current count. The node's own metric can be a second old."""
    return len(os.listdir(f"/proc/{node.pid}/fd"))


def in_own_network(test, *addresses):
    """Runs the test again in a network namespace whose loopback interface has these addresses, so
    that nothing leaves this machine. What it mounts is its own, too. Returns True there, and False
    when that run has passed. Skips the test on a system without namespaces."""
    if "WEFT_OWN_NETWORK" in os.environ:
        return True
    need("namespaces")
    adds = "".join(f" && ip addr add {address}/32 dev lo" for address in addresses)
    inside = ["unshare", "-rnm", "sh", "-c", f'ip link set lo up{adds} && exec "$@"', "sh"]
    done = subprocess.run([*inside, sys.executable, "-B", sys.argv[0], test.__name__], text=True,
                          capture_output=True, env=dict(os.environ, WEFT_OWN_NETWORK="1"),
                          check=False)
    check(done.returncode == 0 and f"{test.__name__}: ok" in done.stdout, done.stdout + done.stderr)
    return False


def run_tests(tests, loads=(), needs=()):
    """Runs each function; prints a line for each; the exit code says whether all held. Loads judge
    what becomes of many at once: not under ASan, whose own speed that would be; under TSan threads
    have to meet. `needs` are those that all the functions have; see need()."""
    tests, loads = list(tests), list(loads)  # an iterator would be used up by the check below
    passed = failed = skipped = 0
    chosen = sys.argv[1:]
    if unknown := sorted(set(chosen) - {test.__name__ for test in [*tests, *loads]}):
        sys.exit(f"{sys.argv[0]} has no test named {' or '.join(unknown)}")
    is_slow = os.environ.get("WEFT_PROFILE") == "dev"
    if IS_LONG:
        print(f"WEFT_SEED={SEED}", flush=True)
    for test in [*tests, *loads]:
        if test in loads and is_slow and not chosen:
            continue
        if chosen and test.__name__ not in chosen:
            continue
        random.seed(SEED)  # the same input, whichever tests have run before
        started = time.monotonic()
        try:
            for what in needs:
                need(what)
            with Mesh() as mesh:
                test(mesh)
            verdict = "ok"
            passed += 1
        except Skipped as why:
            print(f"{test.__name__}: SKIPPED: {why}", flush=True)  # tests/run.sh lists these
            skipped += 1
            continue
        except (Failed, OSError, ValueError, KeyError, IndexError,
                subprocess.SubprocessError) as why:
            verdict = f"FAILED: {why!r}"
            failed += 1
        print(f"{test.__name__}: {verdict} ({time.monotonic() - started:.1f} s)", flush=True)
    sys.exit(1 if failed else EXIT_SKIPPED if skipped and not passed else 0)
