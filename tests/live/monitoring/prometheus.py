"""What examples/monitoring promises: Prometheus reads a mesh, each alert fires when it should, and
the dashboard shows what there is."""

import asyncio
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

from _mesh import BIN, SOURCE, check, run_tests, wait_until
from _python import weft
from _tls import ECDSA, Pair
from _web import ask, need_port, start
from _workers import Worker

FOLDER = os.path.join(SOURCE, "examples", "monitoring")
MINUTES = 20

# A healthy mesh of two nodes: series -> values, as promtool writes them.
HEALTHY = {
    'up{job="weft",instance="a"}': "1x80",
    'weft_ready{job="weft",instance="a"}': "1x80",
    'weft_members{job="weft",instance="a",state="alive"}': "2x80",
    'weft_members{job="weft",instance="b",state="alive"}': "2x80",
    'weft_members{job="weft",instance="a",state="dead"}': "0x80",
    'weft_log_behind_entries{job="weft",instance="a"}': "3x80",
    'weft_loop_turn_seconds_bucket{job="weft",instance="a",le="0.005"}': "0+100x80",
    'weft_loop_turn_seconds_bucket{job="weft",instance="a",le="0.1"}': "0+100x80",
    'weft_loop_turn_seconds_bucket{job="weft",instance="a",le="+Inf"}': "0+100x80",
    'weft_request_outcomes_total{job="weft",instance="a",outcome="ok"}': "0+100x80",
    'weft_request_outcomes_total{job="weft",instance="a",outcome="timeout"}': "0x80",
    'weft_request_duration_seconds_bucket{job="weft",instance="a",le="0.1"}': "0+100x80",
    'weft_request_duration_seconds_bucket{job="weft",instance="a",le="5"}': "0+100x80",
    'weft_request_duration_seconds_bucket{job="weft",instance="a",le="+Inf"}': "0+100x80",
    'weft_memory_bytes{job="weft",instance="a",kind="queues"}': "10x80",
    'weft_memory_limit_bytes{job="weft",instance="a",kind="queues"}': "100x80",
    'weft_topic_bytes{job="weft",instance="a"}': "10x80",
    'weft_topic_limit_bytes{job="weft",instance="a"}': "100x80",
    'process_open_fds{job="weft",instance="a"}': "10x80",
    'process_max_fds{job="weft",instance="a"}': "100x80",
    'weft_authentication_decisions_total{job="weft",instance="a",decision="denied"}': "0+1x80",
    'process_start_time_seconds{job="weft",instance="a"}': "1000x80",
    'weft_shared_versions{job="weft",instance="a"}': "1x80",
    'weft_shared_not_kept_total{job="weft",instance="a"}': "0x80",
    'weft_reloads_failed_total{job="weft",instance="a"}': "0x80",
    'weft_web_certificate_expiry_timestamp_seconds{job="weft",instance="a"}': "8000000x80",
}


def at_a(**values):
    """Returns series of node a. The keywords are metric names without weft_."""
    return {f'weft_{name}{{job="weft",instance="a"}}': text for name, text in values.items()}


HEALTHY |= at_a(
    members_expected="2x80", topics_file_unsaved_seconds="0x70 59x10", topics_file_copies="0x80",
    writes_unreplicated_total="5x80", history_bytes="10x80", history_limit_bytes="100x80",
    history_evicted_total="5x80", history_paths_forgotten_total="5x80", jwks_age_seconds="600x80",
    tokens_deferred_total="5x80", jwks_fetches_failed_total="5x80", sessions_expired_total="0+1x80",
    grants_suspended="0x80", grant_bytes="10x80", grant_limit_bytes="100x80",
    grant_writes_unconfirmed_total="0x70 1x10", grant_writes_refused_total="0x80",
    room_calls_refused_total="0+1x80", calls_over_limit_total="0+1x80",
    sessions_refused_address_total="0+1x80", sessions_refused_rate_total="0x80",
    inbox_bytes="80x80", inbox_limit_bytes="100x80", emit_dropped_inbox_total="5x80",
    links_failed="0x80")

# What is different when an alert must fire.
ILL = {
    "WeftNodeDown": {'up{job="weft",instance="a"}': "0x80"},
    "WeftNodeNotReady": {'weft_ready{job="weft",instance="a"}': "0x80"},
    "WeftNodeCannotCatchUp": at_a(sync_behind="1x80"),
    "WeftMemberDead": {'weft_members{job="weft",instance="a",state="dead"}': "1x80"},
    "WeftMeshSplit": {'weft_members{job="weft",instance="b",state="alive"}': "1x80"},
    "WeftLinkFailed": at_a(links_failed="1x80"),
    "WeftNodeBehind": {'weft_log_behind_entries{job="weft",instance="a"}': "5000x80"},
    "WeftLoopSlow": {'weft_loop_turn_seconds_bucket{job="weft",instance="a",le="0.005"}': "0x80"},
    "WeftRequestsFail": {
        'weft_request_outcomes_total{job="weft",instance="a",outcome="timeout"}': "0+2x80"},
    "WeftWorkersOverloaded": at_a(handler_requests_refused_total="0+1x80"),
    "WeftRequestsSlow": {
        'weft_request_duration_seconds_bucket{job="weft",instance="a",le="0.1"}': "0x80"},
    "WeftMemoryNearLimit": {'weft_memory_bytes{job="weft",instance="a",kind="queues"}': "81x80"},
    "WeftTopicsNearLimit": {'weft_topic_bytes{job="weft",instance="a"}': "81x80"},
    "WeftDescriptorsNearLimit": {'process_open_fds{job="weft",instance="a"}': "81x80"},
    "WeftLoginsFail": {
        'weft_authentication_decisions_total{job="weft",instance="a",decision="denied"}':
            "0+30x80"},
    "WeftNodeRestarts": {'process_start_time_seconds{job="weft",instance="a"}': "1000+50x80"},
    "WeftConfigConflict": {'weft_shared_versions{job="weft",instance="a"}': "2x80"},
    "WeftConfigNotKept": {'weft_shared_not_kept_total{job="weft",instance="a"}': "0x70 1x10"},
    "WeftUsersMissing": {'weft_sessions_suspended_total{job="weft",instance="a"}': "0x70 1x10"},
    "WeftReloadFailed": {'weft_reloads_failed_total{job="weft",instance="a"}': "0x70 1x10"},
    "WeftCertificateEnds": {
        'weft_web_certificate_expiry_timestamp_seconds{job="weft",instance="a"}': "800000x80"},
    "WeftClientAuthorityEnds": at_a(mqtt_client_ca_expiry_timestamp_seconds="800000x80"),
    "WeftRevocationListEnds": at_a(mqtt_crl_expiry_timestamp_seconds="80000x80"),
    "WeftHandshakesFail": at_a(tls_handshakes_failed_total="0+30x80"),
    "WeftTopicsNotSaved": at_a(topics_file_unsaved_seconds="0x70 0+15x10"),
    "WeftTopicsFileSetAside": at_a(topics_file_copies="1x80"),
    "WeftWritesUnreplicated": at_a(writes_unreplicated_total="0+1x80"),
    "WeftSessionsUnhosted": at_a(sessions_unhosted="3x80"),
    "WeftNodeNearCapacity": at_a(capacity_ratio="0.9x80"),
    "WeftSessionsUnreplicated": at_a(sessions_unreplicated="3x80"),
    "WeftInboxesNearLimit": at_a(inbox_bytes="81x80"),
    "WeftHintsDropped": at_a(hints_dropped_total="0x70 1x10"),
    "WeftHintGaps": at_a(hint_gaps_total="_x70 7x10"),
    "WeftInboxFull": at_a(emit_dropped_inbox_total="0x70 1x10"),
    "WeftSessionsFull": at_a(sessions="100x80", sessions_limit="100x80"),
    "WeftHistoryNearLimit": at_a(history_bytes="81x80"),
    "WeftHistoryEvicted": at_a(history_evicted_total="0x70 1x10"),
    "WeftJwksStale": at_a(jwks_age_seconds="3000+15x80"),
    "WeftTokensDeferred": at_a(tokens_deferred_total="0+1x80", jwks_fetches_failed_total="0+1x80"),
    "WeftSessionsExpire": at_a(sessions_expired_total="0+15x80"),
    "WeftGrantsSuspended": at_a(grants_suspended="1x80"),
    "WeftGrantsNearLimit": at_a(grant_bytes="81x80"),
    "WeftGrantWritesFail": at_a(grant_writes_unconfirmed_total="0+1x80"),
    "WeftPresenceLimited": at_a(room_calls_refused_total="0+3x80"),
    "WeftCallsThrottled": at_a(calls_over_limit_total="0+30x80"),
    "WeftClientsRefused": at_a(sessions_refused_address_total="0+3x80"),
}


def condition(values: str, *names: str) -> dict[str, str]:
    return {f'weft_condition{{job="weft",instance="a",name="{name}"}}': values for name in names}


# The manual's table of conditions and their alerts, which is compared with a node's gauges below.
with open(os.path.join(SOURCE, "docs", "operations", "monitoring.md")) as page:
    CONDITIONS = dict(re.findall(r"^\| \[`(.*?)`.* `(Weft\w+)`", page.read(), re.MULTILINE))
ILL |= {alert: condition("1x80", name) for name, alert in CONDITIONS.items()}

# Neither node knows of another member.
ALONE = {f'weft_members{{job="weft",instance="{name}",state="alive"}}': "1x80" for name in "ab"}

# The other halves of sums, and conditions that alone are harmless.
FURTHER = [
    (condition("1x70 0x10", *CONDITIONS), []),  # all have cleared
    (condition("0x40 1x40", "expect-too-high"), []),  # a node reboots
    (at_a(emit_dropped_inbox_total="5+1x80", emit_dropped_dormant_total="0+1x80"), []),
    (at_a(emit_dropped_inbox_total="_x60 0+1x20", emit_dropped_dormant_total="_x60 0+1x20"), []),
    (at_a(emit_dropped_inbox_total="0+2x80", emit_dropped_dormant_total="0+1x80"),
     ["WeftInboxFull"]),
    (at_a(history_paths_forgotten_total="0x70 1x10"), ["WeftHistoryEvicted"]),
    (at_a(grant_writes_refused_total="0+1x80"), ["WeftGrantWritesFail"]),
    (at_a(sessions_refused_rate_total="0+3x80"), ["WeftClientsRefused"]),
    (at_a(writes_unreplicated_total="0+1x80", members_expected="1x80"), []),  # a single node
    (at_a(sessions_unreplicated="3x80", members_expected="1x80"), ["WeftSessionsUnreplicated"]),
    (at_a(sessions_unreplicated="3x80", members_expected="1x80") | ALONE, []),
    (at_a(sessions_unreplicated="3x80") | ALONE, ["WeftSessionsUnreplicated"]),
    (at_a(sessions_unreplicated="0x75 3 0x5"), []),  # replicas are rebuilt after a failover
    (at_a(inbox_bytes="10x70 99x4 10x6"), []),  # a burst that subscribers catch up with
    (at_a(handler_requests_refused_total="0x66 900x14"), []),  # one spike
    (at_a(tokens_deferred_total="0+1x80"), []),  # tokens with unknown key ids
    (at_a(jwks_fetches_failed_total="0+1x80"), []),  # the cached keys suffice
    # A node that has joined since a loss does not list the dead member.
    ({'weft_members{job="weft",instance="b",state="dead"}': "1x80"}, ["WeftMemberDead"]),
    # A split into equal halves.
    (ALONE | {'weft_ready{job="weft",instance="b"}': "1x80",
              'weft_members{job="weft",instance="a",state="dead"}': "1x80"}, ["WeftMeshSplit"]),
    # A node that has withdrawn because of its disk is no split.
    (at_a(topics_file_unsaved_seconds="60+15x80")
     | {'weft_members{job="weft",instance="a",state="alive"}': "1x80"}, ["WeftTopicsNotSaved"]),
]

# Each part of a split mesh holds the other one dead, though all nodes run.
SPLIT = {'weft_members{job="weft",instance="b",state="alive"}': "1x80",
         'weft_members{job="weft",instance="a",state="dead"}': "1x80"}

# Somebody tries a path that nobody serves.
BY_HAND = {'weft_request_outcomes_total{job="weft",instance="a",outcome="ok"}': "0x80",
           'weft_request_outcomes_total{job="weft",instance="a",outcome="timeout"}': "0+1x80"}


def promtool(*words, code=0):
    done = subprocess.run(["promtool", *words], capture_output=True, text=True, check=False)
    check(done.returncode == code, f"promtool {words}: {done.stdout}{done.stderr}")
    return done.stdout


def case(changes, firing):
    """A test of promtool's: with these series, exactly these alerts fire."""
    series = {**HEALTHY, **changes}
    return {
        "interval": "15s",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
            "eval_time": f"{MINUTES - 1}m",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in firing],
        }],
    }


def each_alert_fires_when_it_should_and_alone(mesh):
    rules = os.path.join(FOLDER, "alerts.yml")
    promtool("check", "rules", rules)
    with open(rules) as file:
        alerts = re.findall(r"- alert: (\w+)", file.read())
    check(sorted(alerts) == sorted(ILL), f"each alert has a case here: {alerts}")
    path = os.path.join(mesh.folder, "test.yml")
    with open(path, "w") as file:
        json.dump({"rule_files": [rules], "evaluation_interval": "1m",
                   "tests": [case({}, []), case(SPLIT, ["WeftMeshSplit"]), case(BY_HAND, []),
                             *(case(ILL[name], [name]) for name in ILL),
                             *(case(*further) for further in FURTHER)]}, file)
    promtool("test", "rules", path)


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as sock:
        return sock.getsockname()[1]


def start_prometheus(mesh, nodes, is_secure=False):
    """Prometheus with the example's configuration, but for targets and times. Returns its port."""
    with open(os.path.join(FOLDER, "prometheus.yml")) as file:
        text = file.read()
    targets = json.dumps([f"127.0.0.1:{node.web}" for node in nodes])
    text = text.replace('["127.0.0.1:8310"]', targets).replace("15s", "1s")
    check(targets in text, "the example names the port of a node")
    if is_secure:
        text = re.sub(r"# (?= *\w+:(?: |$))", "", text, flags=re.MULTILINE)
    shutil.copy(os.path.join(FOLDER, "alerts.yml"), mesh.folder)
    path, port = os.path.join(mesh.folder, "prometheus.yml"), free_port()
    with open(path, "w") as file:
        file.write(text)
    mesh.run("prometheus", ["prometheus", "--config.file", path, "--storage.tsdb.path",
                            os.path.join(mesh.folder, "data"), "--web.listen-address",
                            f"127.0.0.1:{port}"])
    return port


def query(port, expression):
    """[(labels, value)]; nothing while Prometheus is starting. A wrong expression is an error."""
    url = f"http://127.0.0.1:{port}/api/v1/query?" + urllib.parse.urlencode({"query": expression})
    try:
        with urllib.request.urlopen(url, timeout=10) as answer:
            rows = json.load(answer)["data"]["result"]
    except urllib.error.HTTPError as why:
        check(why.code == 503, f"{expression}: {why.read().decode()}")
        return []
    except OSError:
        return []
    return [(row["metric"], float(row["value"][1])) for row in rows]


def dashboard_expressions(title=None, window="1m"):
    with open(os.path.join(FOLDER, "grafana.json")) as file:
        board = json.load(file)
    for panel in board["panels"]:
        for target in panel.get("targets", ()) if title in (None, panel["title"]) else ():
            yield target["expr"].replace("$job", "weft").replace("$instance", ".*").replace(
                "$__rate_interval", window)


def prometheus_reads_three_nodes_and_all_names_exist(mesh):
    pair = Pair(mesh, "live", ECDSA)
    nodes = [start(mesh, "a", *pair.words(), "--mqtt", "--set", "mqtt.port=0", "--set",
                   "mqtt.tls_port=0", "--set", f"mqtt.certificate={pair.certificate}", "--set",
                   f"mqtt.certificate_key={pair.key}")]
    nodes += [start(mesh, name, seeds=nodes[:1]) for name in "bc"]
    mesh.wait_agreed(*nodes)
    port = start_prometheus(mesh, nodes)
    wait_until(lambda: query(port, 'sum(up{job="weft"})') == [({}, 3)], "three nodes are up")
    wait_until(lambda: query(port, "sum(weft_ready)") == [({}, 3)], "and ready")
    names = {labels["__name__"] for labels, _ in query(port, '{job="weft"}')}
    with open(os.path.join(FOLDER, "alerts.yml")) as file:
        texts = [*re.findall(r"expr: (.*(?:\n {10}.*)*)", file.read()), *dashboard_expressions()]
    for text in texts:
        wanted = set(re.findall(r"\b(?:weft|process)_\w+", text))
        check(wanted <= names, f"{wanted - names} of {text!r} is told by no node")
    for text in dashboard_expressions():
        query(port, text)
    conditions = {labels["name"] for labels, _ in query(port, "weft_condition == 0")}
    check(conditions == set(CONDITIONS), f"each condition has an alert: {conditions}")
    nodes[2].kill()
    pending = 'ALERTS{alertname="WeftNodeDown"}'
    wait_until(lambda: len(query(port, pending)) == 1, "a killed node is noticed")


def the_panels_show_a_first_spike_a_long_job_and_a_canary(mesh):
    """The callers' node has no worker, and each kind of request comes in one burst."""
    a = start(mesh, "a")
    b = start(mesh, "b", seeds=[a])
    mesh.wait_agreed(a, b)
    port, caller = start_prometheus(mesh, [a, b]), Worker(mesh, a)

    def panel(title, *labels, window="5m"):
        rows = query(port, [*dashboard_expressions(title, window)][-1])
        return {" ".join(row.get(name, "") for name in labels): value for row, value in rows}

    def burst(path, count, **options):
        async def call_all():
            calls = [caller.client.request(path, **options) for _ in range(count)]
            return await asyncio.gather(*calls, return_exceptions=True)
        return caller.run(call_all())

    async def canary(_):
        await asyncio.sleep(0.6)
        raise weft.Error(weft.Code.HANDLER_ERROR, "a bug")

    worker, other = Worker(mesh, b), Worker(mesh, b)
    worker.handle("reports", lambda _: asyncio.sleep(3600), concurrency=1)
    stop = worker.handle("prices", lambda _: 1, version="1")
    other.run(other.handle("prices", canary, version="2")())  # leaves its series at 0
    zeros = ('count(weft_worker_requests_total{path="prices",outcome="ok"}) + '
             'count(weft_path_requests_total{path=~"prices|reports",outcome="ok"})')
    wait_until(lambda: query(port, zeros) == [({}, 6)], "all series exist before any request")

    asyncio.run_coroutine_threadsafe(caller.client.request("reports/1", timeout=300), caller.loop)
    wait_until(lambda: 0.7 < panel("Utilization of workers with a concurrency", "path",
                                   window="5s").get("reports", 0) < 1.3, "a long job is seen")
    burst("reports/2", 20, timeout=1)
    burst("prices", 10)
    worker.run(stop())
    stop = other.handle("prices", canary, version="2")
    burst("prices", 10)
    other.run(stop())
    burst("prices", 3)
    burst("invented", 3)
    errors = {"reports overloaded", "prices handler_error", "prices no_handler",
              "/unknown no_handler"}
    wait_until(lambda: set(panel("Errors by path", "path", "outcome")) == errors, f"{errors}")
    wait_until(lambda: panel("Refused requests", "path")["reports"] > 0, "the spike is seen")
    wait_until(lambda: panel("Failures by version", "path", "version") ==
               {"prices 1": 0, "prices 2": 1}, "only the canary fails")
    check(set(panel("Requests by path", "path")) == {"prices", "reports", "/unknown"}, "the paths")
    check(0.3 < panel("Share of requests by version", "version")["2"] < 0.7, "it had half")
    check(panel("Worker time by version, 99 %", "version")["2"] > 0.5, "it is slow")
    check(panel("Request time by path", "path")["prices"] > 0.5, "and so is its path")


def prometheus_reads_a_node_from_init(mesh):
    folder = os.path.join(mesh.folder, "prod")
    subprocess.run([f"{BIN}/weftctl", "init", folder, "--hosts", "localhost", "--dns-name",
                    "live.example.org", "--data-dir", mesh.folder], check=True, capture_output=True)
    for name in ("ca.crt", "metrics-token"):
        shutil.copy(f"{folder}/admin/{name}", mesh.folder)
    a = start(mesh, "a", "-c", f"{folder}/node/weft.json", "--host", "127.0.0.1", "--set", "seeds=",
              "--set", "web.host=127.0.0.1", "--set", "mqtt.on=false")
    port = start_prometheus(mesh, [a], is_secure=True)
    wait_until(lambda: query(port, "sum(weft_ready)") == [({}, 1)], "it is scraped")


def presence_has_metrics(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "room", "enter", "chat/7")
    _, error = mesh.ctl(a, "room", "enter", "/".join(["x" * 250] * 2), code=1)
    check("LIMIT_REACHED" in error, error)
    lines = {"weft_rooms 1", "weft_room_changes_total 1", "weft_room_calls_refused_total 1"}
    wait_until(lambda: lines <= set(ask(a, "/metrics")[1].splitlines()), f"{lines}")


need_port()
if shutil.which("prometheus") is None or shutil.which("promtool") is None:
    print("SKIPPED: prometheus is not installed")
    sys.exit(77)
run_tests([each_alert_fires_when_it_should_and_alone, presence_has_metrics,
           prometheus_reads_three_nodes_and_all_names_exist, prometheus_reads_a_node_from_init,
           the_panels_show_a_first_spike_a_long_job_and_a_canary])
