/* client_events.c - a problem is logged when it gets an entry in a ring, which merges repetitions.
 * The log thus has one line per minute for each client and problem, however often that occurs. */
#include "mesh/sessions/client_events.h"

#include "mesh/sessions/rate_limits.h"
#include "mesh/sessions/session_terms.h"
#include "proto/emit.h"
#include "proto/hash.h"
#include "proto/kind.h"
#include "proto/pack.h"
#include "proto/path.h"

/* Entries that one session may add per minute: this many with a path, and as many without. */
enum { ENTRIES_MAX = 8 };

/* Until then, $Principal is what the client has sent, which could be a misplaced password. */
static bool is_authenticated(const struct session *session)
{
    return session->phase == SESSION_PHASE_OPEN || session->phase == SESSION_PHASE_ENDED ||
           session->stats.is_admitted;
}

void client_events_identify(const struct sessions *sessions, const struct session *session,
                            struct trace_row *row)
{
    row->at_ms = sessions->context->wall_ms;
    if (session == NULL)
        return;
    row->session = session->id;
    row->principal = properties_fixed(&session->properties, KEY_PRINCIPAL);
    if (!is_authenticated(session) && row->principal.bytes > 0)
        row->principal = span_text("?");
    row->name = properties_fixed(&session->properties, KEY_NAME);
    row->address = properties_fixed(&session->properties, KEY_CLIENT_IP);
    row->transport = properties_fixed(&session->properties, KEY_TRANSPORT);
}

static void log_client(const struct sessions *sessions, const struct trace_row *client,
                       enum mesh_notice_code code, const uint64_t values[4],
                       const struct span texts[3])
{
    struct mesh_notice notice = {.code = code,
                                 .texts = {texts[0], texts[1], texts[2]},
                                 .client = {client->principal, client->name, client->address}};
    if (values != NULL)
        memcpy(notice.values, values, 4 * sizeof values[0]);
    outbox_add_notice(sessions->context->outbox, &notice);
}

void client_events_log(const struct sessions *sessions, const struct session *session,
                       enum mesh_notice_code code, const uint64_t values[4],
                       const struct span texts[3])
{
    struct trace_row client = {.at_ms = 0};
    client_events_identify(sessions, session, &client);
    log_client(sessions, &client, code, values, texts);
}

static void log_row(const struct sessions *sessions, enum mesh_notice_code code,
                    const struct trace_row *row)
{
    log_client(sessions, row, code, (uint64_t[4]){row->session.instance, row->session.serial},
               (struct span[3]){row->path, row->reason, row->detail});
}

static void offer_row(struct sessions *sessions, const struct session *session,
                      const struct trace_row *row)
{
    if (client_events_are_traced(sessions))
        tracer_offer(&sessions->tracer, row,
                     session != NULL && is_authenticated(session) ? session->properties.subject
                                                                  : NULL);
}

void client_events_trace(struct sessions *sessions, const struct session *session,
                         struct trace_row row)
{
    client_events_identify(sessions, session, &row);
    offer_row(sessions, session, &row);
}

/* ---- the rings ---- */

/* A client that reconnects has a new port, and often a new session, but the same name. */
static uint64_t hash_event(const struct sessions *sessions, const struct trace_row *row)
{
    const struct span parts[] = {row->event, row->reason, row->principal, row->name,
                                 trace_host(row->address)};
    uint64_t hash = sessions->by_id.salt ^ (row->name.bytes == 0 ? row->session.serial : 0);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        hash = hash_fnv1a(hash + 1, parts[i]);
    return hash;
}

/* Traces and keeps an event that happens once per connection. Returns false for a repetition. */
static bool record_once(struct sessions *sessions, const struct session *session,
                        enum tracer_ring which, const struct trace_row *row)
{
    struct trace_ring *ring = &sessions->tracer.rings[which];
    uint64_t key = hash_fnv1a(hash_event(sessions, row), row->detail);
    offer_row(sessions, session, row);
    if (trace_buffer_ring_merge(ring, key, sessions->context->now_ns, row))
        return false;
    trace_buffer_ring_add(ring, key, sessions->context->now_ns, row);
    return true;
}

/* Does the same for a problem that a session can have with every message, on any number of paths.
 * `key` is a hash of everything but the path. */
static bool record_frequent(struct sessions *sessions, struct session *session, uint64_t key,
                            struct trace_row row)
{
    struct trace_ring *ring = &sessions->tracer.rings[RING_PROBLEMS];
    struct session_stats *stats = &session->stats;
    uint64_t now_ns = sessions->context->now_ns, path_key = hash_fnv1a(key, row.path);
    uint8_t minute = (uint8_t)(now_ns / (60000 * MS_NS));
    offer_row(sessions, session, &row);
    if (trace_buffer_ring_merge(ring, path_key, now_ns, &row))
        return false;
    if (stats->minute != minute)
        stats->entries = 0;
    stats->minute = minute;
    if (stats->entries < ENTRIES_MAX)
        key = path_key;
    else if (trace_buffer_ring_merge(ring, key, now_ns, &row) || stats->entries == 2 * ENTRIES_MAX)
        return false;
    else
        row.path.bytes = 0;
    stats->entries++;
    trace_buffer_ring_add(ring, key, now_ns, &row);
    return true;
}

/* ---- connections ---- */

static bool is_clean(const struct session *session)
{
    return session->terms != NULL && session->terms->expiry_s == 0;
}

static const char clean_session[] = "clean session: nothing is kept while the client is offline";

void client_events_connected(struct sessions *sessions, struct session *session, const char *how)
{
    struct trace_row row = {.event = span_text("connected"),
                            .reason = span_text(how),
                            .detail = span_text(is_clean(session) ? clean_session : "")};
    client_events_disconnected(sessions, session, CLOSE_REASON_CONNECTION_LOST,
                               span_text("the client resumed the session over a new connection"));
    session->stats.is_connected = true;
    session->stats.active_ms = sessions->context->wall_ms;
    client_events_identify(sessions, session, &row);
    offer_row(sessions, session, &row);
    if (sessions->context->config->logs_connections)
        log_row(sessions, NOTICE_CLIENT_CONNECTED, &row);
}

/* Returns whether the node has ended the connection for a reason that has no other log line. */
static bool is_abnormal(unsigned reason)
{
    return reason == CLOSE_REASON_REPLACED || reason == CLOSE_REASON_INVALID_MESSAGE ||
           reason == CLOSE_REASON_MESSAGE_TOO_LARGE || reason == CLOSE_REASON_ACCESS_DENIED ||
           reason == DISCONNECT_KEEPALIVE_TIMEOUT || reason == DISCONNECT_STALLED ||
           reason == DISCONNECT_REFUSED;
}

/* Every run of weftctl would otherwise leave an entry in what the operator is searching. */
static bool is_finished_command(const struct session *session, unsigned reason)
{
    return reason == CLOSE_REASON_CLOSED_BY_CLIENT && session->terms == NULL &&
           span_equal(properties_fixed(&session->properties, KEY_CLIENT_TYPE), span_text("cli"));
}

void client_events_disconnected(struct sessions *sessions, struct session *session, unsigned reason,
                                struct span detail)
{
    if (!session->stats.is_connected)
        return;
    session->stats.is_connected = false;
    session->stats.disconnect_reason = (uint8_t)reason;
    struct strbuf text;
    strbuf_start(&text, "");
    strbuf_add_span(&text, detail);
    if (is_clean(session)) {
        strbuf_add(&text, detail.bytes > 0 ? "; " : "");
        strbuf_add(&text, clean_session);
    }
    struct trace_row row = {.event = span_text(TRACE_DISCONNECTED),
                            .reason = span_text(trace_reason_name(reason)),
                            .detail = strbuf_span(&text)};
    client_events_identify(sessions, session, &row);
    if (is_finished_command(session, reason))
        offer_row(sessions, session, &row);
    else if (record_once(sessions, session, RING_DISCONNECTS, &row) && is_abnormal(reason))
        log_row(sessions, NOTICE_CONNECTION_CLOSED, &row);
    if (sessions->context->config->logs_connections)
        log_row(sessions, NOTICE_CLIENT_DISCONNECTED, &row);
}

void client_events_closed(struct sessions *sessions, struct session *session)
{
    bool was_waiting = session->reconnect_ms > 0 && !sessions_is_attached(session);
    if (session->reason == CLOSE_REASON_MOVED || (!session->is_durable && !was_waiting))
        return;
    struct trace_row row = {
        .event = span_text("closed"),
        .reason = span_text(trace_reason_name(session->reason)),
        .detail = span_text(session->reason == CLOSE_REASON_REPLACED
                                ? "a clean session with this name has discarded the subscriptions "
                                  "and queued messages"
                                : "the session has ended on this node, with its subscriptions")};
    client_events_identify(sessions, session, &row);
    (void)record_once(sessions, session, RING_DISCONNECTS, &row);
}

/* ---- logins ---- */

void client_events_login_failed(struct sessions *sessions, struct session *session,
                                enum mesh_notice_code code, const uint64_t values[4],
                                const struct span texts[3])
{
    struct trace_row row = {
        .event = span_text(TRACE_LOGIN_REFUSED),
        .reason = span_text(code == NOTICE_LOGIN_REFUSED ? "unavailable" : "denied"),
        .detail = code == NOTICE_LOGIN_DENIED ? span_text(mesh_denial_text(values[0])) : texts[2]};
    client_events_identify(sessions, session, &row);
    row.principal = texts[0];
    if (session->phase == SESSION_PHASE_OPENING)
        row.session = (struct session_id){0};
    session->stats.has_failed_login = true;
    (void)record_once(sessions, session, RING_PROBLEMS, &row);
    log_client(sessions, &row, code, values, texts);
}

bool client_events_skip_probe(struct session *login, struct span offered)
{
    struct property first;
    enum error error;
    login->stats.has_failed_login = true;
    return schema_group_next(&property_schema, &offered, &first, &error) &&
           subject_key_of(first.key) == KEY_ENVIRONMENT &&
           span_equal(first.value, span_text("dashboard"));
}

static void record_refusal(struct sessions *sessions, const struct session *login,
                           const struct trace_row *row, bool is_logged)
{
    if (record_once(sessions, login, RING_PROBLEMS, row) && is_logged)
        log_client(sessions, row, NOTICE_LOGIN_REFUSED, NULL,
                   (struct span[3]){row->principal, row->address, row->detail});
}

void client_events_login_refused(struct sessions *sessions, struct session *login,
                                 const struct client_refused *refused)
{
    const struct tracer *tracer = &sessions->tracer;
    struct client_hello hello;
    struct trace_row row = {.event = span_text(TRACE_LOGIN_REFUSED),
                            .reason = span_text(error_name(refused->code)),
                            .detail = refused->text};
    if (login != NULL ? login->stats.has_failed_login : tracer->call == NULL)
        return;
    client_events_identify(sessions, login, &row);
    row.session = (struct session_id){0};
    if (login == NULL) {
        row.address = tracer->address;
        row.transport = span_text(transport_traits_of(sessions->transport)->name);
        if (schema_decode(&client_hello_schema, tracer->call->fields, &hello) == ERROR_OK)
            row.name = hello.name;
    }
    /* Clients meet these whenever a node starts or stops, and then try another. */
    bool is_routine = refused->code == ERROR_NOT_READY || refused->code == ERROR_LEAVING ||
                      refused->code == ERROR_NO_SUCH_SESSION;
    record_refusal(sessions, login, &row, !is_routine);
}

/* ---- messages ---- */

static bool is_event(const struct trace_row *row, const char *event)
{
    return span_equal(row->event, span_text(event));
}

static void record_failure(struct sessions *sessions, struct session *session,
                           const struct trace_row *row, bool is_logged)
{
    if (!record_frequent(sessions, session, hash_event(sessions, row), *row) || !is_logged)
        return;
    if (is_event(row, TRACE_PUBLISH_REFUSED))
        log_row(sessions, NOTICE_PUBLISH_REFUSED, row);
    else if (is_event(row, TRACE_SUBSCRIBE_REFUSED))
        log_row(sessions, NOTICE_SUBSCRIBE_REFUSED, row);
}

/* Sets the event and the path if the call is a publish or a subscription. */
static bool describe_call(const struct message *call, struct trace_row *row)
{
    struct emit emit;
    struct topic_set set;
    struct subscription subscription;
    if (call->kind == KIND_EMIT && schema_decode(&emit_schema, call->fields, &emit) == ERROR_OK)
        row->path = emit.path;
    else if (call->kind == KIND_SET &&
             schema_decode(&topic_set_schema, call->fields, &set) == ERROR_OK)
        row->path = set.path;
    else if (call->kind == KIND_SUBSCRIBE &&
             schema_decode(&subscription_schema, call->fields, &subscription) == ERROR_OK)
        row->path = subscription.selector;
    else
        return false;
    row->event =
        span_text(call->kind == KIND_SUBSCRIBE ? TRACE_SUBSCRIBE_REFUSED : TRACE_PUBLISH_REFUSED);
    return true;
}

struct request_category client_events_classify_caller(const struct session *caller,
                                                      enum error outcome)
{
    return (struct request_category){
        outcome,
        hash_fnv1a(~HASH_FNV1A_SEED, properties_fixed(&caller->properties, KEY_PRINCIPAL))};
}

/* Records the arrival and the end of a request, or of each in a pack, that gets no entry. */
static void record_refused_requests(struct sessions *sessions, const struct session *session,
                                    enum error outcome, struct span why)
{
    struct tracer *tracer = &sessions->tracer;
    const struct request_category category = client_events_classify_caller(session, outcome);
    struct message rest = *tracer->call, first = rest;
    uint32_t left = rest.kind == KIND_REQUESTS ? pack_count(&rest) : 1;
    bool is_kept = request_history_admit(tracer->history, category, 0, left);
    struct request request;
    if ((!is_kept && !tracer_is_active(tracer)) ||
        schema_decode(&request_schema, rest.fields, &request) != ERROR_OK)
        return;
    struct trace_row arrival = {.event = span_text(TRACE_REQUEST),
                                .traceparent = trace_find_parent(request.headers)};
    if (!trace_is_valid_parent(arrival.traceparent))
        arrival.traceparent.bytes = 0;
    client_events_identify(sessions, session, &arrival);
    struct trace_row end = arrival;
    end.event = span_text(TRACE_CALL_FAILED);
    end.reason = span_text(error_name(outcome));
    end.detail = why;
    arrival.count = 1;
    while (left-- > 0) {
        if (rest.kind == KIND_REQUESTS)
            (void)pack_next(&rest, KIND_REQUEST, &first);
        struct span path = first.path.bytes > 0 ? first.path : request.path;
        if (path_parse(path, &arrival.path) != ERROR_OK)
            arrival.path = path.bytes <= PATH_BYTES_MAX && span_is_text(path) ? path : request.path;
        end.path = arrival.path;
        /* The keys of entries count up from the instance, less its lowest six bits. */
        arrival.request = end.request =
            trace_request_id(sessions->context->instance - PACK_MESSAGES_MAX - tracer->refusals++);
        arrival.bytes = first.body.bytes;
        offer_row(sessions, session, &arrival);
        offer_row(sessions, session, &end);
        if (is_kept)
            request_history_add(tracer->history, category, &end);
        is_kept = is_kept && left > 0 && request_history_admit(tracer->history, category, 0, left);
    }
}

void client_events_call_failed(struct sessions *sessions, const struct session *session,
                               unsigned code, struct span why)
{
    const struct tracer *tracer = &sessions->tracer;
    if (tracer->caller == session &&
        (tracer->call->kind == KIND_REQUEST || tracer->call->kind == KIND_REQUESTS)) {
        record_refused_requests(sessions, session, (enum error)code, why);
        return;
    }
    struct trace_row row = {.event = span_text(TRACE_CALL_FAILED),
                            .reason = span_text(error_name(code)),
                            .detail = why};
    bool is_known = tracer->caller == session && describe_call(tracer->call, &row);
    client_events_identify(sessions, session, &row);
    /* A failed condition is an ordinary result, and limits have log events of their own. */
    if (code == ERROR_ACCESS_DENIED || code == ERROR_LIMIT_REACHED ||
        (is_known && code != ERROR_UNSATISFIED_CONSTRAINT && code != ERROR_NO_SUCH_TOPIC))
        record_failure(sessions, &sessions->slots[session->slot], &row,
                       code != ERROR_LIMIT_REACHED);
    else
        offer_row(sessions, session, &row);
}

void client_events_publish_refused(struct sessions *sessions, const struct session *session,
                                   struct span path, unsigned code, struct span why)
{
    struct trace_row row = {.event = span_text(TRACE_PUBLISH_REFUSED),
                            .path = path,
                            .reason = span_text(error_name(code)),
                            .detail = why};
    if (path.bytes == 0 && sessions->tracer.caller == session)
        (void)describe_call(sessions->tracer.call, &row);
    client_events_identify(sessions, session, &row);
    record_failure(sessions, &sessions->slots[session->slot], &row, true);
}

void client_events_dropped(struct sessions *sessions, struct session *session, struct drop drop)
{
    static const char *const texts[][2] = {
#define DROP_TEXTS(name, reason, detail) {(reason), (detail)},
        DROP_LIST(DROP_TEXTS)
#undef DROP_TEXTS
    };
    if (drop.reason == DROP_NOT_PERMITTED && !client_events_are_traced(sessions))
        return;
    struct strbuf detail MEMORY_UNINITIALIZED;
    struct trace_row row = {.event = span_text(TRACE_DROPPED),
                            .path = drop.path,
                            .reason = span_text(texts[drop.reason][0]),
                            .detail = span_text(texts[drop.reason][1]),
                            .count = drop.count == 0 ? 1 : drop.count};
    if (drop.limit != NULL) {
        strbuf_start(&detail, texts[drop.reason][1]);
        strbuf_add(&detail, drop.limit);
        row.detail = strbuf_span(&detail);
    }
    client_events_identify(sessions, session, &row);
    if (drop.reason == DROP_NOT_PERMITTED) {
        offer_row(sessions, session, &row);
        return;
    }
    session->stats.dropped += row.count;
    (void)record_frequent(sessions, session, session->id.serial + drop.reason, row);
}

void client_events_dropped_in_transit(struct sessions *sessions, struct trace_row row)
{
    row.event = span_text(TRACE_DROPPED);
    client_events_identify(sessions, NULL, &row);
    (void)record_once(sessions, NULL, RING_PROBLEMS, &row);
}

/* Corrects the statistics for a message that a front end has not passed on, in either direction. */
static void count_withheld(struct sessions *sessions, struct session *session,
                           const struct trace_row *row)
{
    if (is_event(row, TRACE_DROPPED)) {
        session->stats.dropped++;
        session->outbound.deliveries -= session->outbound.deliveries > 0;
        return;
    }
    rate_limits_advance(&session->rate, context_now_s(sessions->context));
    session->rate.now.calls++;
    session->stats.active_ms = row->at_ms;
    if (!is_event(row, TRACE_PUBLISH_REFUSED))
        return;
    session->stats.received++;
    client_events_trace(sessions, session,
                        (struct trace_row){.event = span_text("publish"), .path = row->path});
}

void client_events_from_front_end(struct sessions *sessions, struct session *session,
                                  struct span fields)
{
    struct trace_row row;
    if (schema_decode(&trace_row_schema, fields, &row) != ERROR_OK)
        return;
    client_events_identify(sessions, session, &row);
    if (is_event(&row, TRACE_HANDSHAKE_FAILED)) {
        count(sessions->context, COUNTER_tls_handshakes_failed);
        if (record_once(sessions, NULL, RING_PROBLEMS, &row))
            log_row(sessions, NOTICE_HANDSHAKE_FAILED, &row);
    } else if (is_event(&row, TRACE_LOGIN_REFUSED)) {
        record_refusal(sessions, session, &row, true);
    } else if (session != NULL && is_event(&row, TRACE_DISCONNECTED)) {
        client_events_disconnected(sessions, session, row.cause, row.detail);
    } else if (session != NULL) {
        count_withheld(sessions, session, &row);
        record_failure(sessions, session, &row, true);
    }
}
