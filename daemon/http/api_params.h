/* api_params.h - parses the parameters of an API call from a JSON object or a query string.
 * Memory: one block for decoded strings, as large as the input; api_params_clear frees it. */
#ifndef WEFT_DAEMON_HTTP_API_PARAMS_H
#define WEFT_DAEMON_HTTP_API_PARAMS_H

#include "common/trace_context.h"
#include "proto/command.h"
#include "proto/span.h"
#include "proto/topic.h"

enum param_type {
    PARAM_TYPE_TEXT,    /* struct span */
    PARAM_TYPE_NUMBER,  /* uint64_t, below 2^32 as on the wire */
    PARAM_TYPE_TIME,    /* uint64_t: milliseconds, or a text such as 5s */
    PARAM_TYPE_SWITCH,  /* bool */
    PARAM_TYPE_VERSION, /* struct topic_version */
    PARAM_TYPE_SESSION, /* struct session_id */
    PARAM_TYPE_JSON,    /* struct span: the raw JSON */
};

/* X(NAME, "name in a call", kind, member). The names are those of the JavaScript client. */
#define PARAMS_LIST(X)                                                                             \
    X(PATH, "path", TEXT, path)                                                                    \
    X(VALUE, "value", JSON, value)                                                                 \
    X(TYPE, "type", TEXT, type)                                                                    \
    X(SELECTOR, "selector", TEXT, selector)                                                        \
    X(FILTER, "filter", TEXT, filter)                                                              \
    X(SESSION, "session", SESSION, session)                                                        \
    X(ROOM, "room", TEXT, room)                                                                    \
    X(PROPERTIES, "properties", JSON, properties)                                                  \
    X(ADD, "add", JSON, add)                                                                       \
    X(REMOVE, "remove", JSON, remove)                                                              \
    X(KEYS, "keys", TEXT, keys)                                                                    \
    X(SORT, "sort", TEXT, sort)                                                                    \
    X(REASON, "reason", TEXT, reason)                                                              \
    X(AFTER, "after", TEXT, after)                                                                 \
    X(LIMIT, "limit", NUMBER, limit)                                                               \
    X(LAST, "last", NUMBER, last)                                                                  \
    X(EXPECT_MAX, "expectMax", NUMBER, expect_max)                                                 \
    X(AGE, "age", TIME, age_ms)                                                                    \
    X(TIMEOUT, "timeout", TIME, timeout_ms)                                                        \
    X(WAIT, "wait", TIME, wait_ms)                                                                 \
    X(AUTHORS, "authors", SWITCH, authors)                                                         \
    X(PIECES, "pieces", SWITCH, pieces)                                                            \
    X(LATE, "late", SWITCH, late)                                                                  \
    X(DRY_RUN, "dryRun", SWITCH, dry_run)                                                          \
    X(IF_ABSENT, "ifAbsent", SWITCH, if_absent)                                                    \
    X(IF_VERSION, "ifVersion", VERSION, if_version)                                                \
    X(BEFORE, "before", VERSION, before)                                                           \
    X(LAST_EVENT_ID, "lastEventId", TEXT, last_event_id)                                           \
    X(TTL, "ttl", TIME, ttl_ms)                                                                    \
    X(VERSION, "version", VERSION, version)                                                        \
    X(AMENDMENTS, "amendments", SWITCH, amendments)                                                \
    X(PRINCIPAL, "principal", TEXT, principal)                                                     \
    X(RECORDS, "records", JSON, records)                                                           \
    X(HEADERS, "headers", JSON, headers)                                                           \
    X(DELIVERY, "delivery", NUMBER, delivery)                                                      \
    X(RETAIN, "retain", SWITCH, retain)                                                            \
    X(EMITTED, "emitted", SWITCH, emitted)                                                         \
    X(AUTHOR, "author", TEXT, author)                                                              \
    X(NOTIFY, "notify", SWITCH, notify)                                                            \
    X(WITH_SENDER, "withSender", SWITCH, with_sender)                                              \
    X(WRITES, "writes", JSON, writes)                                                              \
    X(OP, "op", TEXT, op)                                                                          \
    X(AFFINITY, "affinity", TEXT, affinity)                                                        \
    X(UNTIL_COMPLETE, "untilComplete", SWITCH, until_complete)                                     \
    X(IS_CONFLATED, "isConflated", SWITCH, is_conflated)                                           \
    X(FIRE_WILL, "fireWill", SWITCH, fire_will)                                                    \
    X(STREAM, "stream", SWITCH, stream)                                                            \
    X(RAW, "raw", SWITCH, raw)                                                                     \
    X(TOTAL_TIMEOUT, "totalTimeout", TIME, total_timeout_ms)                                       \
    X(IDEMPOTENT, "idempotent", SWITCH, is_idempotent)                                             \
    X(WINDOW, "window", NUMBER, window_bytes)

enum param {
#define PARAMS_ENUM(NAME, name, kind, member) PARAM_##NAME,
    PARAMS_LIST(PARAMS_ENUM)
#undef PARAMS_ENUM
        PARAMS
};

static_assert(PARAMS < 64, "sets of parameters are 64-bit masks");

#define PARAM_BIT(name) (UINT64_C(1) << PARAM_##name)

struct api_params {
    uint64_t names; /* a bit for each enum param */
    struct span path, value, type, selector, filter, room, properties, keys, sort, reason, after;
    struct span add, remove, last_event_id, principal, records, headers, writes, op, author;
    struct span affinity;
    uint64_t limit, last, expect_max, age_ms, timeout_ms, wait_ms, ttl_ms, delivery,
        total_timeout_ms, window_bytes;
    struct session_id session;
    struct topic_version if_version, before, version;
    bool authors, dry_run, if_absent, pieces, late, amendments, retain, emitted;
    bool notify, with_sender, until_complete, is_conflated, fire_will, stream, raw, is_idempotent;
    const struct trace_context *trace; /* from the HTTP headers; may be NULL */
    uint32_t applied_earlier; /* untilComplete: what earlier attempts add to the last one's count */
    enum value_type value_type; /* if `value` is the value itself; else 0 */
    uint8_t *texts;             /* decoded */
};

static inline bool api_params_have(const struct api_params *params, enum param name)
{
    return (params->names >> name & 1) != 0;
}

enum { PARAMS_ERRMSG_BYTES = 512 };

/* Parses the fields in the mask `allowed`. Returns false for unknown, duplicate or mistyped
 * ones. */
bool api_params_read_object(struct api_params *params, struct span json, uint64_t allowed,
                            char errmsg[PARAMS_ERRMSG_BYTES]);

/* Parses one query parameter. The text must live as long as the params. */
bool api_params_read_argument(struct api_params *params, struct span name, struct span text,
                              uint64_t allowed, char errmsg[PARAMS_ERRMSG_BYTES]);

enum { SELECTORS_MAX = 32 };

struct selectors {
    struct span list[SELECTORS_MAX];
    unsigned count;
};

/* Parses a query string, which is decoded in place and must live as long as the params. selectors:
 * NULL, or collects each `selector`. */
bool api_params_read_query(struct api_params *params, char *query, uint64_t allowed,
                           struct selectors *selectors, char errmsg[PARAMS_ERRMSG_BYTES]);

/* Sets a value that is the whole request body. */
void api_params_take_value(struct api_params *params, enum value_type type, struct span value);

/* Formats a message that lists the missing required fields, and returns `errmsg`. */
const char *api_params_missing(const struct api_params *params, uint64_t needed,
                               char errmsg[PARAMS_ERRMSG_BYTES]);

void api_params_clear(struct api_params *params);

/* Parses a printed session ID. Returns false if it is malformed. */
bool api_params_parse_session(struct span text, struct session_id *id);

#endif
