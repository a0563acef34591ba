/* safety_notes.c - any node can host a session or sequence a topic, so the cluster is only as safe
 * as the node with the weakest settings. */
#include "client/ctl/safety_notes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/ctl/coverage.h"
#include "proto/command.h"
#include "proto/hash.h"

#define PRINT_NOTE(...) (void)fprintf(stderr, "weftctl: note: " __VA_ARGS__)

enum { VALUE_BYTES = 24, NAMES_BYTES = 512 };

/* Settings with which a client's rights, limits or data would depend on its node. */
static const char equal_settings[] =
    "quotas,limits,topics.quotas,topics.max,writes.min_members,copies.number,rooms.everyone,"
    "writes.require_larger_side,"
    "messages.max_bytes,memory.topics,memory.history,memory.grants,memory.subscriptions,"
    "sessions.calls_per_second,sessions.bytes_per_second,sessions.limits_only_count,"
    "sessions.expiry_max,sessions.inbox_messages,sessions.inbox_bytes,sessions.inbox_overflow,"
    "auth.chain,auth.anonymous_roles,auth.non_mqtt_roles,auth.on_timeout,auth.on_missing,"
    "auth.trust_anonymous,auth.client_properties,jwt.audience,jwt.issuer,jwt.require,jwt.claims,"
    "jwt.principal_claim,jwt.roles_claim,jwt.default_roles,jwt.allowed_roles,rebalance.by_zone";

struct range {
    unsigned lowest, highest;
};

struct survey {
    unsigned nodes;
    unsigned majority; /* nodes on which it is `majority` */
    unsigned syncing;  /* nodes with topics.fsync `always` */
    struct range min_members, copies;
};

/* Reads a node's value of a setting as a hash. Returns false if the node has not reported it. */
typedef bool setting_fn(struct weft_rows rows, struct span name, uint64_t *hash);

static bool find_row(struct weft_rows rows, struct span name, struct weft_setting_row *row)
{
    while (weft_next_setting(&rows, row)) {
        if (span_equal(span_of(row->name.data, row->name.bytes), name))
            return true;
    }
    return false;
}

/* Copies a setting into `value` and returns that. It is empty if the setting is not set. */
static const char *find_setting(struct weft_rows rows, const char *name, char value[VALUE_BYTES])
{
    struct weft_setting_row row;
    value[0] = '\0';
    if (find_row(rows, span_text(name), &row))
        (void)snprintf(value, VALUE_BYTES, "%.*s", (int)row.value.bytes, row.value.data);
    return value;
}

static bool hash_setting(struct weft_rows rows, struct span name, uint64_t *hash)
{
    struct weft_setting_row row;
    if (!find_row(rows, name, &row))
        return false;
    *hash = hash_fnv1a(HASH_FNV1A_SEED, span_of(row.value.data, row.value.bytes));
    return true;
}

/* Unlike the setting, this hash includes the shared configuration, and ignores the order. */
static bool hash_permissions(struct weft_rows status, struct span name, uint64_t *hash)
{
    (void)name;
    *hash = coverage_status(status).rights_hash;
    return *hash != 0;
}

static void append_name(char names[NAMES_BYTES], struct weft_text node)
{
    size_t used = strlen(names);
    (void)snprintf(names + used, NAMES_BYTES - used, "%s%.*s", used == 0 ? "" : ", ",
                   (int)node.bytes, node.data);
}

/* Names the nodes whose value differs from that of the first node, in the order of their names. */
static void print_difference(const struct weft_result *result, struct span name, setting_fn *read)
{
    struct weft_node_answer answer = {0};
    struct weft_text first = {0};
    char others[NAMES_BYTES] = "";
    uint64_t expected = 0, hash = 0;
    while (coverage_next(result, &answer)) {
        if (answer.error != WEFT_OK || !read(answer.rows, name, &hash))
            continue;
        if (first.bytes == 0) {
            first = answer.node;
            expected = hash;
        } else if (hash != expected) {
            append_name(others, answer.node);
        }
    }
    if (others[0] != '\0')
        output_error_note("note", "%.*s on %s differs from %.*s; see `weftctl node config`",
                          (int)name.bytes, (const char *)name.data, others, (int)first.bytes,
                          first.data);
}

/* Names the nodes without a setting that another node has. Returns whether there are any. */
static bool print_lacking(const struct weft_result *settings, const char *name,
                          const char *consequence)
{
    struct weft_node_answer answer = {0};
    char lacking[NAMES_BYTES] = "", value[VALUE_BYTES];
    bool is_used = false;
    while (coverage_next(settings, &answer)) {
        if (*find_setting(answer.rows, name, value) != '\0')
            is_used = true;
        else if (answer.error == WEFT_OK)
            append_name(lacking, answer.node);
    }
    if (!is_used || lacking[0] == '\0')
        return false;
    output_error_note("note", "%s is not set on %s, so %s", name, lacking, consequence);
    return true;
}

static void print_unequal(const struct weft_result *settings, const char *name,
                          const char *consequence)
{
    if (!print_lacking(settings, name, consequence))
        print_difference(settings, span_text(name), hash_setting);
}

/* Names the nodes on which a session without `read` receives requests that other nodes protect. */
static void print_unprotected(const struct weft_result *settings)
{
    struct weft_node_answer answer = {0};
    char off[NAMES_BYTES] = "", value[VALUE_BYTES];
    bool is_required = false;
    while (coverage_next(settings, &answer)) {
        if (answer.error != WEFT_OK)
            continue;
        if (strcmp(find_setting(answer.rows, "requests.require_read", value), "true") == 0)
            is_required = true;
        else
            append_name(off, answer.node);
    }
    if (is_required && off[0] != '\0')
        output_error_note("note",
                          "requests.require_read is off on %s, so sessions there receive requests "
                          "on paths that they may not read",
                          off);
}

static void widen_range(struct range *range, const char *value)
{
    unsigned number = (unsigned)strtoul(value, NULL, 10);
    range->lowest = MIN(range->lowest, number);
    range->highest = MAX(range->highest, number);
}

static void survey_node(struct survey *survey, struct weft_rows rows)
{
    char value[VALUE_BYTES];
    survey->nodes++;
    survey->majority += strcmp(find_setting(rows, "sessions.safety", value), "majority") == 0;
    survey->syncing += strcmp(find_setting(rows, "topics.fsync", value), "always") == 0;
    widen_range(&survey->min_members, find_setting(rows, "writes.min_members", value));
    widen_range(&survey->copies, find_setting(rows, "copies.number", value));
}

/* Counts only the replicas that every acknowledgement waits for. Further ones may lag. */
static void print_tolerance(const struct survey *survey)
{
    unsigned topics = MIN(MAX(survey->min_members.lowest, 2), survey->nodes) - 1;
    unsigned sessions =
        survey->majority == survey->nodes ? topics : MIN(topics, survey->copies.lowest);
    PRINT_NOTE("%u of %u nodes can be lost at once without losing acknowledged data\n", sessions,
               survey->nodes);
    if (survey->nodes <= survey->min_members.highest)
        PRINT_NOTE("writes.min_members is %u, so the loss of one more node stops all writes\n",
                   survey->min_members.highest);
    if (sessions < topics)
        PRINT_NOTE("topics tolerate the loss of %u, but durable sessions have copies.number %u; "
                   "sessions.safety majority protects both alike, with up to seven nodes\n",
                   topics, survey->copies.lowest);
}

static void print_contradictions(const struct survey *survey)
{
    if (survey->majority == 0)
        return;
    if (survey->majority < survey->nodes)
        PRINT_NOTE("sessions.safety is majority on only %u of %u nodes\n", survey->majority,
                   survey->nodes);
    if (survey->syncing == 0)
        PRINT_NOTE("sessions.safety is majority, but topics.fsync is not always, so a power cut "
                   "can lose acknowledged data\n");
}

/* Prints nothing unless every node has reported its settings. Returns as safety_notes_print. */
static const char *print_settings_notes(const struct weft_result *settings)
{
    struct survey survey = {.min_members.lowest = UINT32_MAX, .copies.lowest = UINT32_MAX};
    struct weft_rows nodes = settings->nodes;
    struct weft_node_answer answer;
    if (settings->error != WEFT_OK || !settings->is_complete)
        return NULL;
    while (weft_next_node(&nodes, &answer)) {
        if (answer.error != WEFT_OK)
            return NULL;
        survey_node(&survey, answer.rows);
    }
    print_tolerance(&survey);
    print_contradictions(&survey);
    if (survey.majority > 0 && survey.majority < survey.nodes)
        return "sessions.safety is majority on only some nodes";
    return NULL;
}

/* After a full shutdown, `expect` nodes would serve without the sessions in the others' files.
 * The default, which nodes report as 1, waits for all members that were alive. */
static void print_low_expect(const struct weft_result *settings)
{
    struct weft_node_answer answer;
    char value[VALUE_BYTES];
    for (struct weft_rows nodes = settings->nodes; weft_next_node(&nodes, &answer);) {
        unsigned long expect = strtoul(find_setting(answer.rows, "expect", value), NULL, 10);
        if (expect > 1 && expect < settings->nodes_asked &&
            *find_setting(answer.rows, "topics.file", value) != '\0') {
            PRINT_NOTE(
                "expect is %lu with %u nodes; raise it, as with `weftctl cluster expect %u`, "
                "or a restart of all nodes can lose messages for durable sessions\n",
                expect, settings->nodes_asked, settings->nodes_asked);
            return;
        }
    }
}

const char *safety_notes_print(const struct ctl *ctl, const struct weft_result *status)
{
    struct weft_rows nodes = status->nodes;
    struct weft_node_answer answer;
    uint32_t members = 0, syncing = 0, lowest = UINT32_MAX, highest = 0;
    for (; weft_next_node(&nodes, &answer); members++) {
        if (answer.error != WEFT_OK)
            continue;
        struct status_row row = coverage_status(answer.rows);
        lowest = MIN(lowest, row.min_members);
        highest = MAX(highest, row.min_members);
        syncing += row.syncs_always;
    }
    if (syncing > 0 && syncing < members)
        (void)fprintf(stderr, "weftctl: warning: topics.fsync is always on only %u of %u nodes\n",
                      syncing, members);
    if (highest > 1 && lowest <= members / 2)
        (void)fprintf(stderr,
                      "weftctl: warning: writes.min_members %u is no majority of %u nodes\n",
                      lowest, members);
    print_difference(status, span_text("permissions"), hash_permissions);
    const struct weft_result *settings = weft_settings_wait(ctl->client, NULL, ctl->timeout_ms);
    print_unprotected(settings);
    if (members == 1 && highest <= 1)
        return NULL;
    for (struct span rest = span_text(equal_settings); rest.bytes > 0;)
        print_difference(settings, span_split(&rest, ','), hash_setting);
    print_unequal(settings, "mqtt.requests",
                  "MQTT clients there receive no requests, publishers can pose as callers, and "
                  "other clients need no permission to receive those requests");
    print_unequal(settings, "mqtt.calls", "MQTT clients there cannot call handlers");
    bool is_strict = ctl_flag(ctl, FLAG_STRICT) != NULL;
    print_low_expect(settings);
    const char *weakness = highest > 1 ? print_settings_notes(settings) : NULL;
    if (is_strict && print_lacking(settings, "topics.file",
                                   "a restart of all nodes can lose their durable sessions"))
        return "topics.file is set on only some nodes";
    return highest > 1 && lowest == 1 ? "writes.min_members is above 1 on only some nodes"
                                      : weakness;
}
