#include "daemon/log_events.h"

#include <inttypes.h>
#include <stdio.h>

#include "daemon/base/clock.h"
#include "daemon/exit_code.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/hash.h"
#include "proto/trace.h"

enum { NOTICES_FIELDS = 5, NOTICES_LINES_BYTES = 2048 };

struct notice_form {
    enum logger_level level;
    const char *event, *hint;
    const char *texts[3];               /* in the order of the line: texts first, */
    const char *values[NOTICES_FIELDS]; /* then values; NULL: not shown */
    bool is_rate_limited;               /* triggered by clients; also omits empty texts */
    bool is_per_connection;             /* not kept for LOG_LINES; also omits empty texts */
};

static const struct notice_form forms[] = {
#define NOTICES_FORM(name, level_, event_, keys, meaning, hint_)                                   \
    [NOTICE_##name] = {                                                                            \
        .level = LOGGER_LEVEL_##level_, .event = (event_), .hint = (hint_), NOTICES_##name},
#define NOTICES_JOINED .texts = {"via"}, .values = {"members", "took_ms"}
#define NOTICES_ALONE .values = {"seeds"}
#define NOTICES_SEED_FAILED .texts = {"seed", "address", "why"}
#define NOTICES_SEED_MISSING NOTICES_SEED_FAILED
#define NOTICES_STILL_ALONE .values = {"seeds"}
#define NOTICES_SYNCED .values = {"handlers", "sessions", "topics", "took_ms"}
#define NOTICES_FEW_MEMBERS .values = {"alive", "expect"}
#define NOTICES_AWAITING_MEMBERS .texts = {"names", "why"}, .values = {"limit_s"}
#define NOTICES_UNREADY .texts = {"why", "seed"}, NOTICES_FEW_MEMBERS
#define NOTICES_USERS_MISSING                                                                      \
    .texts = {"principal"}, .values = {"sessions"}, .is_rate_limited = true
#define NOTICES_SYNCING .values = {"received_bytes", "receive_rate", "write_rate"}
#define NOTICES_SYNC_BEHIND .values = {"receive_rate", "write_rate"}
#define NOTICES_SYNC_BLOCKED .texts = {"name", "address"}
#define NOTICES_INCOMPLETE .texts = {"why", "seed"}
#define NOTICES_BACKUP_STARTED .texts = {"by"}
#define NOTICES_BACKUP_FAILED .texts = {"why"}
#define NOTICES_READY .values = {NULL}
#define NOTICES_MEMBER .texts = {"name", "state", "why"}
#define NOTICES_LINK_FAILED .texts = {"name", "address", "why"}
#define NOTICES_LINK_RESTORED .texts = {"name", "address"}
#define NOTICES_REFUSED_PEER .texts = {"name", "why", "address"}
#define NOTICES_REFUSED_BY .texts = {"by", "why"}
#define NOTICES_PEER_STRUCK .texts = {"name"}
#define NOTICES_CLOSED .texts = {"by", "principal", "reason"}, .is_rate_limited = true
#define NOTICES_CLOSED_MATCHING                                                                    \
    .texts = {"by", "filter", "reason"}, .values = {NULL, NULL, "sessions"}, .is_rate_limited = true
#define NOTICES_ROLES_CHANGED .texts = {"by", "principal", "roles"}, .is_rate_limited = true
#define NOTICES_ROLES_CHANGED_MATCHING                                                             \
    .texts = {"by", "filter", "roles"}, .values = {NULL, NULL, "sessions"}, .is_rate_limited = true
#define NOTICES_QUEUE_FULL                                                                         \
    .texts = {"principal", "address", "why"}, .values = {NULL, NULL, "messages"},                  \
    .is_rate_limited = true
#define NOTICES_COMMAND_FORGOTTEN .texts = {"why"}, .is_rate_limited = true
#define NOTICES_SCAN_REFUSED NOTICES_COMMAND_FORGOTTEN
#define NOTICES_COMMAND_REFUSED NOTICES_OVER_LIMIT
#define NOTICES_MESSAGE_TOO_LARGE .texts = {"principal", "address", "why"}, .is_rate_limited = true
#define NOTICES_QUEUE_CONGESTED .texts = {"principal", "address", "why"}, .is_rate_limited = true
#define NOTICES_HANDLER_UNRESPONSIVE .texts = {"node", "path", "why"}, .is_rate_limited = true
#define NOTICES_HANDLER_FAILING NOTICES_HANDLER_UNRESPONSIVE
#define NOTICES_HANDLER_SILENT NOTICES_HANDLER_UNRESPONSIVE
#define NOTICES_HANDLERS_OVERLOADED .texts = {"path", "why"}, .is_rate_limited = true
#define NOTICES_STREAM_OVERFLOWED NOTICES_HANDLERS_OVERLOADED
#define NOTICES_HANDLER_LIMITED NOTICES_HANDLERS_OVERLOADED, .values = {"concurrency"}
#define NOTICES_HANDLER_MOVE_TIMEOUT .texts = {"kind", "path"}, .is_rate_limited = true
#define NOTICES_HANDLER_RECOVERED .texts = {"node", "path"}, .is_rate_limited = true
#define NOTICES_OVER_LIMIT .texts = {"principal", "address", "why"}, .is_rate_limited = true
#define NOTICES_SESSION_OPENED .texts = {"principal"}
#define NOTICES_SESSION_CLOSED .texts = {"reason"}
#define NOTICES_CLIENT_CONNECTED .texts = {NULL, "state", "why"}, .is_per_connection = true
#define NOTICES_CLIENT_DISCONNECTED .texts = {NULL, "reason", "why"}, .is_per_connection = true
#define NOTICES_CONNECTION_CLOSED .texts = {NULL, "reason", "why"}, .is_rate_limited = true
#define NOTICES_HANDSHAKE_FAILED NOTICES_CONNECTION_CLOSED
#define NOTICES_PUBLISH_REFUSED .texts = {"path", "reason", "why"}, .is_rate_limited = true
#define NOTICES_SUBSCRIBE_REFUSED NOTICES_PUBLISH_REFUSED
#define NOTICES_TRACE_STARTED .texts = {"filter", "client", "topic"}, .is_rate_limited = true
#define NOTICES_LOGIN_DENIED .texts = {"principal", "address", "step"}, .is_rate_limited = true
#define NOTICES_TOKEN_DENIED .texts = {"principal", "address", "why"}, .is_rate_limited = true
#define NOTICES_LOGIN_REFUSED .texts = {"principal", "address", "why"}, .is_rate_limited = true
#define NOTICES_FOREIGN_PREFIX .texts = {"principal", "name", "topic"}, .is_rate_limited = true
#define NOTICES_CLAIMS_DROPPED                                                                     \
    .texts = {"principal", "claim"}, .values = {"count"}, .is_rate_limited = true
#define NOTICES_SESSIONS_FULL                                                                      \
    .texts = {"principal", "address"}, .values = {"limit", "offline"}, .is_rate_limited = true
#define NOTICES_PASSWORD_UNCHECKED .texts = {"why"}
#define NOTICES_BAD_VALUE .texts = {"path", "why"}
#define NOTICES_BAD_FRAME .texts = {"address"}
#define NOTICES_PAUSED .values = {"ms"}
#define NOTICES_TOPICS_FULL .values = {"topics", "bytes", "bytes_max", "refused"}
#define NOTICES_AMENDMENTS_OVER_LIMIT .texts = {"path", "principal"}
#define NOTICES_HISTORY_EVICTED .values = {"messages", "paths", "path_bytes_max", "bytes_max"}
#define NOTICES_LIMIT_REACHED NOTICES_OVER_LIMIT
#define NOTICES_RETAIN_FAILED .texts = {"principal", "path"}, .is_rate_limited = true
#define NOTICES_WILL_UNREPORTED .texts = {"principal"}
#define NOTICES_PREFIX_FULL                                                                        \
    .texts = {"prefix"}, .values = {"bytes", "bytes_max"}, .is_rate_limited = true
#define NOTICES_INBOX_FULL                                                                         \
    .texts = {"principal", "limit"}, .values = {NULL, NULL, "messages"}, .is_rate_limited = true
#define NOTICES_INBOX_NEARLY_FULL                                                                  \
    .texts = {"principal", "limit"}, .values = {NULL, NULL, "messages", "percent"}
#define NOTICES_LINK_CONGESTED .texts = {"name"}, .values = {"dropped"}
#define NOTICES_HINTS_DROPPED .texts = {"reason"}, .values = {NULL, NULL, "messages"}
#define NOTICES_LINK_STALLED .texts = {"name", "address"}, .values = {"ms"}
#define NOTICES_STEPPED_OUT .values = {"members"}
#define NOTICES_STEPPING_IN .texts = {"why"}, .values = {"ms"}
#define NOTICES_MINORITY .values = {"clients", "min_members"}
#define NOTICES_REPLICA_SILENT .texts = {"name"}, .is_rate_limited = true
#define NOTICES_MESSAGES_ABANDONED                                                                 \
    .texts = {"principal"}, .values = {NULL, NULL, "messages"}, .is_rate_limited = true
#define NOTICES_MQTT_MISSED                                                                        \
    .texts = {"principal", "path"}, .values = {NULL, NULL, "messages"}, .is_rate_limited = true
#define NOTICES_MESSAGES_DENIED .texts = {"principal", "path"}, .is_rate_limited = true
#define NOTICES_MESSAGES_WITHHELD NOTICES_MESSAGES_DENIED
#define NOTICES_RECIPIENT_DENIED .texts = {"principal", "path", "why"}, .is_rate_limited = true
#define NOTICES_MESSAGES_LEFT_BEHIND .values = {NULL, NULL, "messages"}, .is_rate_limited = true
#define NOTICES_TOPICS_OUTDATED .values = {"entries"}
#define NOTICES_GRANTS_SUSPENDED .values = {"members", "min_members"}
#define NOTICES_GRANTS_RESUMED .values = {"members", "min_members"}
#define NOTICES_VIEW_INSTALLED .values = {"era", "members", "quorum"}
#define NOTICES_VIEW_RECOVERED .values = {"era", "members", "quorum"}
#define NOTICES_WRITES_DISCARDED .texts = {"path"}
#define NOTICES_FIXED_LIMIT                                                                        \
    .texts = {"counter", "selector", "why"}, .values = {"total"}, .is_rate_limited = true
#define NOTICES_SHARED .texts = {"principal", "node"}
#define NOTICES_SHARED_CONFLICT .texts = {"versions"}
#define NOTICES_AUTH_HANDLER_LOST .texts = {"name", "state", "step"}
#define NOTICES_SHARED_FORCED .texts = {"what"}
#define NOTICES_SHARED_REFUSED .texts = {"why"}
#define NOTICES_SHARED_NOT_KEPT .texts = {"why"}
#define NOTICES_DISCONNECTED NOTICES_CLOSED
#define NOTICES_DISCONNECTED_MATCHING NOTICES_CLOSED_MATCHING
#define NOTICES_SESSIONS_UNHOSTED .values = {NULL, NULL, "sessions"}
#define NOTICES_NODE_REMOVED .texts = {"name", "by"}
#define NOTICES_NODE_FORGOTTEN .texts = {"name"}, .is_rate_limited = true
#define NOTICES_CONDITION_RAISED .texts = {"name", "why", "remedy"}
#define NOTICES_CONDITION_CLEARED .texts = {"name"}
#define NOTICES_REBALANCE_STARTED .values = {"clients", "offline", "rate"}
#define NOTICES_CLIENTS_UNEVEN .values = {"clients"}, .texts = {"why", "remedy"}
#define NOTICES_REBALANCE_FINISHED                                                                 \
    .texts = {"outcome"}, .values = {"clients", "offline", "evicted", "migrated"}
#define NOTICES_DRAINED .values = {"moved", "finished", "cut", "took_ms", "migrated"}
#define NOTICES_DRAIN_INCOMPLETE .values = {"sessions"}
#define NOTICES_DRAIN_ALONE .values = {"sessions"}
#define NOTICES_STOP_UNCONFIRMED .texts = {"member"}, .values = {"sessions"}
#define NOTICES_LEFT .values = {NULL}
#define NOTICES_NAME_LOST .texts = {"name"}
#define NOTICES_MESH_REFUSED .texts = {"by", "why"}
    NOTICE_LIST(NOTICES_FORM)
#undef NOTICES_FORM
};

static const char *channel_name(uint64_t channel)
{
    switch (channel) {
    case CHANNEL_CLIENT:
        return "client";
    case CHANNEL_GOSSIP:
        return "gossip";
    case CHANNEL_FORWARD:
        return "forward";
    default:
        return "unknown";
    }
}

static void add_session_id(struct logger_line *line, const char *key, const uint64_t id[2])
{
    char text[36];
    snprintf(text, sizeof(text), "%016" PRIx64 "-%016" PRIx64, id[0], id[1]);
    logger_text(line, key, text);
}

/* Adds the lines that a push changed. A long diff is truncated at a line break, because a field
 * that does not fit would be omitted. */
static void add_changed_lines(struct logger_line *line, struct span lines)
{
    char text[NOTICES_LINES_BYTES + sizeof(" ..")];
    size_t bytes = lines.bytes;
    while (bytes > 0 &&
           (bytes > NOTICES_LINES_BYTES || (bytes < lines.bytes && lines.data[bytes] != '\n')))
        bytes--;
    size_t joined = shared_text_diff_join(span_of(lines.data, bytes), text);
    snprintf(text + joined, sizeof(" .."), "%s", bytes < lines.bytes ? " .." : "");
    logger_text(line, "lines", text);
}

/* Returns whether the first two values are a session's id. */
static bool has_session(enum mesh_notice_code code)
{
    switch ((int)code) {
    case NOTICE_QUEUE_FULL:
    case NOTICE_MESSAGE_TOO_LARGE:
    case NOTICE_QUEUE_CONGESTED:
    case NOTICE_HANDLER_UNRESPONSIVE:
    case NOTICE_HANDLER_FAILING:
    case NOTICE_HANDLER_SILENT:
    case NOTICE_HANDLER_RECOVERED:
    case NOTICE_INBOX_FULL:
    case NOTICE_INBOX_NEARLY_FULL:
    case NOTICE_LIMIT_REACHED:
    case NOTICE_RETAIN_FAILED:
    case NOTICE_MQTT_MISSED:
    case NOTICE_MESSAGES_ABANDONED:
    case NOTICE_MESSAGES_DENIED:
    case NOTICE_MESSAGES_WITHHELD:
    case NOTICE_RECIPIENT_DENIED:
    case NOTICE_MESSAGES_LEFT_BEHIND:
    case NOTICE_COMMAND_FORGOTTEN:
    case NOTICE_HINTS_DROPPED:
    case NOTICE_COMMAND_REFUSED:
    case NOTICE_SCAN_REFUSED:
    case NOTICE_OVER_LIMIT:
    case NOTICE_SESSION_OPENED:
    case NOTICE_SESSION_CLOSED:
    case NOTICE_CLIENT_CONNECTED:
    case NOTICE_CLIENT_DISCONNECTED:
    case NOTICE_CONNECTION_CLOSED:
    case NOTICE_PUBLISH_REFUSED:
    case NOTICE_SUBSCRIBE_REFUSED:
    case NOTICE_TRACE_STARTED:
    case NOTICE_SESSIONS_UNHOSTED:
    case NOTICE_BAD_VALUE:
    case NOTICE_WILL_UNREPORTED:
        return true;
    default:
        return false;
    }
}

/* Adds the fields that are neither plain texts nor plain numbers. */
static void add_special_fields(struct logger_line *line, const struct mesh_notice *notice)
{
    char version[SHARED_VERSION_PRINTED_BYTES];
    if (has_session(notice->code))
        add_session_id(line, "session", notice->values);
    switch ((int)notice->code) { /* most notices have none */
    case NOTICE_MEMBER:
    case NOTICE_PEER_STRUCK:
        logger_hex(line, "instance", notice->values[0]);
        break;
    case NOTICE_CLOSED:
    case NOTICE_DISCONNECTED:
    case NOTICE_ROLES_CHANGED:
        add_session_id(line, "asker", notice->values);
        add_session_id(line, "session", notice->values + 2);
        break;
    case NOTICE_CLOSED_MATCHING:
    case NOTICE_DISCONNECTED_MATCHING:
    case NOTICE_ROLES_CHANGED_MATCHING:
        add_session_id(line, "asker", notice->values);
        break;
    case NOTICE_LOGIN_DENIED:
        logger_text(line, "why", mesh_denial_text(notice->values[0]));
        if (!span_equal(notice->texts[2], span_text("end")) || notice->values[0] == DENIAL_BANNED)
            line->hint = ""; /* a step denied the login, so `why` is the whole explanation */
        break;
    case NOTICE_TOKEN_DENIED:
        logger_text(line, "step", "jwt");
        break;
    case NOTICE_SHARED:
        add_changed_lines(line, notice->texts[2]);
        logger_text(line, "version", shared_versions_print(notice->values[0], version));
        break;
    case NOTICE_SHARED_REFUSED:
    case NOTICE_SHARED_NOT_KEPT:
        logger_text(line, "version", shared_versions_print(notice->values[0], version));
        break;
    case NOTICE_TOPICS_OUTDATED:
        logger_text(line, "why",
                    "other nodes have forgotten removals that are newer than this node's file; it "
                    "stays beside the new one, and the topics come from the other nodes");
        break;
    case NOTICE_BAD_FRAME:
        logger_text(line, "channel", channel_name(notice->values[0]));
        break;
    default:
        break;
    }
}

static void log_suppressed(struct log_events *log_events, struct logger *logger,
                           enum mesh_notice_code code, uint64_t wall_ms)
{
    struct logger_line line;
    logger_begin(logger, &line, LOGGER_INFO, "left-out", wall_ms);
    logger_text(&line, "of", forms[code].event);
    logger_number(&line, "lines", log_events->quotas[code].suppressed);
    logger_end(&line);
    log_events->quotas[code].suppressed = 0;
}

void log_events_sweep(struct log_events *log_events, struct logger *logger, uint64_t now_ns,
                      uint64_t wall_ms)
{
    for (unsigned code = 0; code < NOTICES_CODES; code++) {
        if (log_events->quotas[code].suppressed > 0 && now_ns >= log_events->quotas[code].ends_ns)
            log_suppressed(log_events, logger, (enum mesh_notice_code)code, wall_ms);
    }
}

/* Returns whether the notice's client is new in this window, and there was space to note that. */
static bool note_client(struct log_events *log_events, const struct mesh_notice *notice)
{
    uint32_t *clients = log_events->quotas[notice->code].clients;
    uint32_t *count = &log_events->quotas[notice->code].clients_count;
    uint64_t hash = hash_fnv1a(HASH_FNV1A_SEED, notice->client[0]);
    hash = hash_fnv1a(hash_fnv1a(hash + 1, notice->client[1]) + 1, trace_host(notice->client[2]));
    for (uint32_t i = 0; i < *count; i++) {
        if (clients[i] == (uint32_t)hash)
            return false;
    }
    if (*count == LOG_EVENTS_CLIENTS_MAX)
        return false;
    clients[(*count)++] = (uint32_t)hash;
    return true;
}

/* Applies the rate limit of the notice's code, and counts a suppressed line. */
static bool admit_line(struct log_events *log_events, const struct mesh_notice *notice,
                       uint64_t now_ns)
{
    enum mesh_notice_code code = notice->code;
    if (now_ns >= log_events->quotas[code].ends_ns) {
        log_events->quotas[code].ends_ns = now_ns + 60 * CLOCK_S_NS;
        log_events->quotas[code].lines = log_events->quotas[code].clients_count = 0;
    }
    bool is_admitted =
        note_client(log_events, notice) || log_events->quotas[code].lines < LOG_EVENTS_PER_MINUTE;
    log_events->quotas[code].lines += is_admitted;
    log_events->quotas[code].suppressed += !is_admitted;
    return is_admitted;
}

/* Names the client, as far as the event's own texts do not. */
static void add_client(struct logger_line *line, const struct mesh_notice *notice)
{
    static const char *const keys[] = {"principal", "name", "address"};
    const char *const *texts = forms[notice->code].texts;
    for (size_t i = 0; i < 3; i++) {
        bool is_needed = notice->client[i].bytes > 0;
        for (size_t j = 0; j < 3 && is_needed; j++)
            is_needed =
                texts[j] == NULL || notice->texts[j].bytes == 0 || strcmp(texts[j], keys[i]) != 0;
        if (is_needed)
            logger_span(line, keys[i], notice->client[i]);
    }
}

void log_events_write(struct log_events *log_events, struct logger *logger,
                      const struct mesh_notice *notice, uint64_t now_ns, uint64_t wall_ms)
{
    const struct notice_form *form = &forms[notice->code];
    struct logger_line line;
    if (form->is_rate_limited && !admit_line(log_events, notice, now_ns))
        return;
    logger_begin(logger, &line, form->level, form->event, wall_ms);
    line.hint = form->hint;
    if (form->is_per_connection)
        line.fields.capacity = 0; /* they would displace all other lines of the copy */
    bool omits_empty = form->is_rate_limited || form->is_per_connection;
    for (size_t i = 0; i < sizeof(form->texts) / sizeof(form->texts[0]); i++) {
        if (form->texts[i] != NULL && (!omits_empty || notice->texts[i].bytes > 0))
            logger_span(&line, form->texts[i], notice->texts[i]);
    }
    for (size_t i = 0; i < NOTICES_FIELDS; i++) {
        if (form->values[i] != NULL)
            logger_number(&line, form->values[i], notice->values[i]);
    }
    add_special_fields(&line, notice);
    add_client(&line, notice);
    logger_end(&line);
}

int log_events_exit_code(enum mesh_notice_code code)
{
    if (code == NOTICE_DRAIN_INCOMPLETE || code == NOTICE_DRAIN_ALONE)
        return EXIT_INTERNAL;
    return code == NOTICE_NAME_LOST || code == NOTICE_MESH_REFUSED ? EXIT_REFUSED : EXIT_STOPPED;
}
