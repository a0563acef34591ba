/* Counters that are parts of one whole share a name and have labels (metrics_families). Each other
 * counter of COUNTER_LIST has its own name, so none is forgotten. */
#include "daemon/http/metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "daemon/base/thread_load.h"
#include "daemon/http/health.h"
#include "daemon/http/metrics_paths.h"
#include "daemon/http/metrics_text.h"
#include "mesh/mesh.h"
#include "proto/command.h"
#include "proto/envelope.h"

/* -- counters -- */

struct metrics_part {
    enum counter counter;
    const char *labels;
};

enum { METRICS_PARTS_MAX = 12 };

struct metrics_family {
    const char *name, *help;
    struct metrics_part parts[METRICS_PARTS_MAX];
    unsigned count;
};

#define METRICS_BOTH_WAYS(channel, what)                                                           \
    {COUNTER_##channel##_##what##_in, "channel=\"" #channel "\",direction=\"in\""},                \
    {                                                                                              \
        COUNTER_##channel##_##what##_out, "channel=\"" #channel "\",direction=\"out\""             \
    }
#define METRICS_ALL_CHANNELS(what)                                                                 \
    {                                                                                              \
        METRICS_BOTH_WAYS(client, what), METRICS_BOTH_WAYS(gossip, what),                          \
            METRICS_BOTH_WAYS(forward, what)                                                       \
    }
#define METRICS_OUTCOME(outcome)                                                                   \
    {                                                                                              \
        COUNTER_requests_##outcome, "outcome=\"" #outcome "\""                                     \
    }
#define METRICS_DECISION(decision)                                                                 \
    {                                                                                              \
        COUNTER_authentications_##decision, "decision=\"" #decision "\""                           \
    }

static const struct metrics_family metrics_families[] = {
    {"frames", "Frames received and sent, by channel.", METRICS_ALL_CHANNELS(frames), 6},
    {"messages", "Messages received and sent, by channel.", METRICS_ALL_CHANNELS(messages), 6},
    {"traffic_bytes", "Bytes of frames received and sent, by channel.", METRICS_ALL_CHANNELS(bytes),
     6},
    {"frames_bad",
     "Malformed frames received, by channel.",
     {{COUNTER_client_frames_bad, "channel=\"client\""},
      {COUNTER_gossip_frames_bad, "channel=\"gossip\""},
      {COUNTER_forward_frames_bad, "channel=\"forward\""}},
     3},
    {"request_outcomes",
     "Completed requests of this node's clients, by outcome.",
     {METRICS_OUTCOME(ok), METRICS_OUTCOME(rejected), METRICS_OUTCOME(handler_error),
      METRICS_OUTCOME(no_handler), METRICS_OUTCOME(unhandled), METRICS_OUTCOME(no_such_session),
      METRICS_OUTCOME(denied), METRICS_OUTCOME(overloaded), METRICS_OUTCOME(handler_lost),
      METRICS_OUTCOME(timeout), METRICS_OUTCOME(cancelled), METRICS_OUTCOME(other)},
     12},
    {"authentication_decisions",
     "Completed logins, by decision.",
     {METRICS_DECISION(allowed), METRICS_DECISION(denied), METRICS_DECISION(refused),
      METRICS_DECISION(abandoned)},
     4},
};

enum { METRICS_FAMILIES = sizeof(metrics_families) / sizeof(metrics_families[0]) };

/* The counters that are gauges, with their names as metrics. */
static const char *const metrics_gauge_names[COUNTERS] = {
    [COUNTER_sessions_max] = "sessions_limit",
    [COUNTER_logins_pending] = "logins_pending",
    [COUNTER_certificate_ends_s] = "certificate_expiry_timestamp_seconds",
    [COUNTER_client_ca_ends_s] = "mqtt_client_ca_expiry_timestamp_seconds",
    [COUNTER_revocation_list_ends_s] = "mqtt_crl_expiry_timestamp_seconds",
    [COUNTER_emit_drop_age_seconds] = "emit_drop_age_seconds",
    [COUNTER_session_inbox_messages_max] = "session_inbox_limit_messages",
    [COUNTER_session_inbox_bytes_max] = "session_inbox_limit_bytes",
    [COUNTER_mqtt_clients] = "mqtt_clients",
    [COUNTER_output_held_bytes] = "output_held_bytes",
    [COUNTER_topic_bytes] = "topic_bytes",
    [COUNTER_topic_bytes_max] = "topic_limit_bytes",
    [COUNTER_history_bytes] = "history_bytes",
    [COUNTER_history_bytes_max] = "history_limit_bytes",
    [COUNTER_history_eviction_age_seconds] = "history_eviction_age_seconds",
    [COUNTER_topics_file_unsaved_seconds] = "topics_file_unsaved_seconds",
    [COUNTER_config_errors] = "config_errors",
    [COUNTER_topics_file_copies] = "topics_file_copies",
    [COUNTER_restored_shard] = "restored_shard",
    [COUNTER_restored_shards] = "restored_shards",
    [COUNTER_emit_subscriptions] = "emit_subscriptions",
    [COUNTER_emit_interests] = "emit_interests",
    [COUNTER_emit_window_messages] = "emit_window_messages",
    [COUNTER_subscription_bytes] = "subscription_bytes",
    [COUNTER_subscription_bytes_max] = "subscription_limit_bytes",
    [COUNTER_inbox_messages] = "inbox_messages",
    [COUNTER_inbox_bytes] = "inbox_bytes",
    [COUNTER_inbox_bytes_max] = "inbox_limit_bytes",
    [COUNTER_inbox_fullest_permille] = "inbox_fullest_ratio",
    [COUNTER_inboxes_nearly_full] = "inboxes_nearly_full",
    [COUNTER_inboxes_dormant] = "inboxes_dormant",
    [COUNTER_grant_records] = "grant_records",
    [COUNTER_hints] = "hints",
    [COUNTER_grant_bytes] = "grant_bytes",
    [COUNTER_grant_bytes_max] = "grant_limit_bytes",
    [COUNTER_grants_suspended] = "grants_suspended",
    [COUNTER_view_quorum] = "view_quorum",
    [COUNTER_filter_indexes] = "filter_indexes",
    [COUNTER_filter_index_bytes] = "filter_index_bytes",
    [COUNTER_copies_held] = "copies_held",
    [COUNTER_copies_due] = "copies_due",
    [COUNTER_sessions_offline] = "sessions_offline",
    [COUNTER_sessions_unreplicated] = "sessions_unreplicated",
    [COUNTER_sessions_overdue] = "sessions_overdue",
    [COUNTER_nodes_absent] = "nodes_absent",
    [COUNTER_sessions_unhosted] = "sessions_unhosted",
    [COUNTER_capacity_permille] = "capacity_ratio",
    [COUNTER_rebalance_active] = "rebalance_active",
    [COUNTER_timer_stretch] = "timer_stretch",
    [COUNTER_links_failed] = "links_failed",
    [COUNTER_stepped_out] = "stepped_out",
    [COUNTER_sync_active] = "sync_active",
    [COUNTER_sync_behind] = "sync_behind",
    [COUNTER_sync_received_bytes] = "sync_received_bytes",
    [COUNTER_sync_receive_rate] = "sync_receive_bytes_per_second",
    [COUNTER_sync_write_rate] = "sync_write_bytes_per_second",
    [COUNTER_links_paced] = "links_paced",
    [COUNTER_shared_file_unsaved_seconds] = "shared_file_unsaved_seconds",
    [COUNTER_shared_versions] = "shared_versions",
    [COUNTER_jwks_age_s] = "jwks_age_seconds",
};

/* Returns whether the value can fall, or is no number of events. Other functions write these. */
static bool metrics_is_gauge(enum counter counter)
{
    static const bool are_of_process[COUNTERS] = {
        [COUNTER_memory_bytes] = true,    [COUNTER_descriptors] = true,
        [COUNTER_descriptors_max] = true, [COUNTER_cpu_ms] = true,
        [COUNTER_uptime_s] = true,        [COUNTER_longest_turn_us] = true,
    };
    return are_of_process[counter] || counter == COUNTER_longest_turn_cpu_us ||
           counter == COUNTER_filter_scan_ms || metrics_gauge_names[counter] != NULL;
}

/* Writes a counter under its own name. */
static void metrics_counter(struct bytebuf *out, enum counter counter, uint64_t value)
{
    const char *name = counters_name(counter);
    bytebuf_printf(out, "# HELP weft_%s_total %s\n# TYPE weft_%s_total counter\n", name,
                   counters_help(counter), name);
    bytebuf_printf(out, "weft_%s_total %" PRIu64 "\n", name, value);
}

static void metrics_counters(struct bytebuf *out, const uint64_t counters[COUNTERS])
{
    bool is_written[COUNTERS] = {false};
    for (unsigned i = 0; i < METRICS_FAMILIES; i++) {
        const struct metrics_family *family = &metrics_families[i];
        char name[64];
        snprintf(name, sizeof(name), "%s_total", family->name);
        metrics_text_start(out, name, "counter", family->help);
        for (unsigned part = 0; part < family->count; part++) {
            enum counter counter = family->parts[part].counter;
            bytebuf_printf(out, "weft_%s{%s} %" PRIu64 "\n", name, family->parts[part].labels,
                           counters[counter]);
            is_written[counter] = true;
        }
    }
    for (int i = 0; i < COUNTERS; i++) {
        enum counter counter = (enum counter)i;
        if (!is_written[i] && !metrics_is_gauge(counter))
            metrics_counter(out, counter, counters[i]);
    }
    metrics_text_start(out, "filter_scan_seconds_total", "counter",
                       "Time spent scanning sessions for filters. Scans wait at a rate of 1/3.");
    bytebuf_printf(out, "weft_filter_scan_seconds_total %.15g\n",
                   (double)counters[COUNTER_filter_scan_ms] / 1e3);
}

/* -- histograms -- */

static void metrics_durations(struct bytebuf *out, const char *name, const char *help,
                              const struct histogram *durations)
{
    metrics_text_start(out, name, "histogram", help);
    metrics_text_histogram(out, name, (struct span){}, durations);
}

/* -- gauges -- */

static void metrics_gauge(struct bytebuf *out, const char *name, const char *help, double value)
{
    metrics_text_start(out, name, "gauge", help);
    bytebuf_printf(out, "weft_%s %.15g\n", name, value);
}

static void metrics_identity(struct bytebuf *out, const struct node_identity *identity)
{
    metrics_text_start(out, "build_info", "gauge",
                       "Always 1; the labels give the program and wire versions.");
    bytebuf_printf(out, "weft_build_info{version=\"" WEFT_VERSION "\",wire=\"%d\"} 1\n",
                   WIRE_VERSION_MAX);
    metrics_text_start(out, "node_info", "gauge",
                       "Always 1; the labels name the node, zone and cluster.");
    bytebuf_printf(out, "weft_node_info{");
    metrics_text_label(out, "node", span_text(identity->name));
    bytebuf_printf(out, ",");
    metrics_text_label(out, "zone", span_text(identity->zone));
    bytebuf_printf(out, ",");
    metrics_text_label(out, "cluster", span_text(identity->cluster));
    bytebuf_printf(out, "} 1\n");
}

static void metrics_members(struct bytebuf *out, const uint32_t members[MEMBER_LEFT + 1])
{
    metrics_text_start(out, "members", "gauge", "Cluster members known to this node, by state.");
    bytebuf_printf(out, "weft_members{state=\"alive\"} %" PRIu32 "\n", members[MEMBER_ALIVE]);
    bytebuf_printf(out, "weft_members{state=\"suspect\"} %" PRIu32 "\n", members[MEMBER_SUSPECT]);
    bytebuf_printf(out, "weft_members{state=\"dead\"} %" PRIu32 "\n", members[MEMBER_DEAD]);
}

static void metrics_conditions(struct bytebuf *out, const struct mesh_stats *mesh)
{
    metrics_text_start(out, "condition", "gauge",
                       "1 while this node has the condition, otherwise 0.");
    for (unsigned i = 0; i < STATS_CONDITIONS; i++)
        bytebuf_printf(out, "weft_condition{name=\"%s\"} %d\n", mesh_condition_name(i),
                       mesh->conditions[i]);
}

static void metrics_memory(struct bytebuf *out, const struct mesh_stats *mesh)
{
    metrics_text_start(out, "memory_bytes", "gauge", "Memory used by the core, by purpose.");
    for (int i = 0; i < STATS_MEMORY_KINDS; i++)
        bytebuf_printf(out, "weft_memory_bytes{kind=\"%s\"} %" PRIu64 "\n", mesh->memory[i].kind,
                       mesh->memory[i].used);
    metrics_text_start(out, "memory_limit_bytes", "gauge",
                       "Limit for each kind in weft_memory_bytes that has one.");
    for (int i = 0; i < STATS_MEMORY_KINDS; i++) {
        if (mesh->memory[i].limit != UINT64_MAX)
            bytebuf_printf(out, "weft_memory_limit_bytes{kind=\"%s\"} %" PRIu64 "\n",
                           mesh->memory[i].kind, mesh->memory[i].limit);
    }
}

static void metrics_gauges(struct bytebuf *out, const struct node_stats *stats, uint64_t now_ns)
{
    const struct mesh_stats *mesh = &stats->mesh;
    const uint64_t *counters = mesh->counters;
    char text[HEALTH_TEXT_BYTES];
    metrics_gauge(out, "ready", "1 while /readyz returns 200, otherwise 0.",
                  health_is_ready(stats, now_ns, text) ? 1 : 0);
    metrics_conditions(out, mesh);
    metrics_members(out, mesh->members);
    metrics_gauge(out, "members_expected", "Members that must be alive before a node is ready.",
                  mesh->expect);
    metrics_gauge(out, "sessions", "Sessions on this node, including disconnected ones.",
                  mesh->sessions);
    metrics_gauge(out, "directory_sessions", "Sessions in the cluster.", mesh->directory_sessions);
    metrics_gauge(out, "directory_handlers", "Handler registrations in the cluster.",
                  mesh->directory_handlers);
    metrics_gauge(out, "topics", "Topics in the cluster; every node holds all of them.",
                  mesh->topics);
    metrics_gauge(out, "rooms", "Rooms that are occupied in the cluster or watched on this node.",
                  mesh->rooms);
    metrics_gauge(out, "log_behind_entries",
                  "Replication lag: known log entries of other nodes that are not yet applied.",
                  (double)mesh->behind);
    for (int i = 0; i < COUNTERS; i++) {
        bool is_permille = i == COUNTER_capacity_permille || i == COUNTER_inbox_fullest_permille;
        if (metrics_gauge_names[i] != NULL)
            metrics_gauge(out, metrics_gauge_names[i], counters_help((enum counter)i),
                          (double)counters[i] / (is_permille ? 1000 : 1));
    }
    metrics_gauge(out, "loop_turn_longest_seconds", "Longest event loop iteration since the start.",
                  (double)counters[COUNTER_longest_turn_us] / 1e6);
    metrics_gauge(out, "loop_turn_longest_cpu_seconds",
                  "Most CPU time that one event loop iteration took.",
                  (double)counters[COUNTER_longest_turn_cpu_us] / 1e6);
    if (stats->certificate_ends_s != 0)
        metrics_gauge(out, "web_certificate_expiry_timestamp_seconds",
                      "Expiry of the TLS certificate as Unix time; absent without one.",
                      (double)stats->certificate_ends_s);
    if (stats->mqtt_certificate_ends_s != 0)
        metrics_gauge(out, "mqtt_certificate_expiry_timestamp_seconds",
                      "Expiry of mqtt.certificate as Unix time; absent without one.",
                      (double)stats->mqtt_certificate_ends_s);
    metrics_memory(out, mesh);
}

static void metrics_threads(struct bytebuf *out)
{
    struct thread_load loads[THREAD_LOADS_MAX];
    size_t count = thread_load_measure(loads);
    metrics_text_start(
        out, "thread_cpu_seconds_total", "counter",
        "CPU time by thread: main, zmq, zmq-gossip, web-N, with CURVE also zmq-N, zmq-peers and "
        "zmq-peers-N, and the sums passwords and other. A single thread is saturated at a rate of "
        "1.");
    for (size_t i = 0; i < count; i++)
        bytebuf_printf(out, "weft_thread_cpu_seconds_total{thread=\"%s\"} %.15g\n", loads[i].name,
                       loads[i].cpu_s);
}

/* -- the process, under the names that all exporters use -- */

static void metrics_process_row(struct bytebuf *out, const char *name, const char *type,
                                const char *help, double value)
{
    bytebuf_printf(out, "# HELP process_%s %s\n# TYPE process_%s %s\nprocess_%s %.15g\n", name,
                   help, name, type, name, value);
}

static void metrics_process(struct bytebuf *out, const uint64_t counters[COUNTERS],
                            uint64_t started_ms)
{
    metrics_process_row(out, "cpu_seconds_total", "counter",
                        "CPU time used by the process, in seconds.",
                        (double)counters[COUNTER_cpu_ms] / 1e3);
    metrics_process_row(out, "resident_memory_bytes", "gauge", counters_help(COUNTER_memory_bytes),
                        (double)counters[COUNTER_memory_bytes]);
    metrics_process_row(out, "open_fds", "gauge", counters_help(COUNTER_descriptors),
                        (double)counters[COUNTER_descriptors]);
    metrics_process_row(out, "max_fds", "gauge", counters_help(COUNTER_descriptors_max),
                        (double)counters[COUNTER_descriptors_max]);
    metrics_process_row(out, "start_time_seconds", "gauge", "Start of the process as Unix time.",
                        (double)started_ms / 1e3);
}

void metrics_write(struct bytebuf *out, const struct node_identity *identity,
                   const struct node_stats *stats, uint64_t now_ns, bool has_token)
{
    metrics_identity(out, identity);
    metrics_gauges(out, stats, now_ns);
    metrics_durations(out, "request_duration_seconds",
                      "Time from the arrival of a client's request at this node to its outcome.",
                      &stats->mesh.requests);
    metrics_durations(out, "loop_turn_seconds",
                      "Duration of event loop iterations, which bounds how long new input waits.",
                      &stats->iterations);
    metrics_counters(out, stats->mesh.counters);
    metrics_paths_write(out, &stats->mesh, has_token || stats->mesh.has_public_paths);
    metrics_threads(out);
    metrics_process(out, stats->mesh.counters, identity->started_ms);
}
