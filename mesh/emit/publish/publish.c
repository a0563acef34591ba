/* publish.c - a refused message reaches no subscriber: all checks precede routing. */
#include "mesh/emit/publish/publish.h"

#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/publish/foreign_prefix.h"
#include "mesh/emit/publish/retained.h"
#include "mesh/emit/publish/window.h"
#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/routing/routing.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/transport_traits.h"
#include "mesh/topics/topics.h"
#include "mesh/write_timeouts.h"
#include "proto/client.h"
#include "proto/path.h"
#include "proto/request.h"
#include "proto/selector.h"

enum {
    NUMBER_BYTES = 8,
    STALLED_LINK_MS = 1000, /* level 0 does not wait for a peer that is silent for this long */
    HOLD_MS = 5000, /* for space in the window, or for a link; then the message is refused */
};

static const char *validate_headers(struct span headers)
{
    struct emit_header header;
    enum error error;
    while (schema_group_next(&emit_header_schema, &headers, &header, &error)) {
        if (!span_is_text(header.value) && !span_equal(header.name, span_text(":correlation")))
            return "a header's value must be UTF-8 without NUL";
    }
    return error == ERROR_OK ? NULL : "a header is malformed";
}

const char *publish_validate(struct emit *emit, struct span value, enum error *code)
{
    *code = ERROR_INVALID_PATH;
    bool is_plain = path_is_plain(emit->path);
    if (!is_plain && path_parse(emit->path, &emit->path) != ERROR_OK)
        return "a path consists of UTF-8 segments of 1 to 255 bytes joined by '/', at most 1,024 "
               "bytes in total";
    if (!is_plain && !selector_is_path(emit->path))
        return "a message's path cannot contain a star or a `+` segment: these are for selectors";
    *code = ERROR_LIMIT_REACHED;
    if (emit->headers.bytes >
        (emit->retain ? EMIT_RETAINED_HEADERS_BYTES_MAX : EMIT_HEADERS_BYTES_MAX))
        return "the headers of a message are limited to 32 KiB, or 3 KiB if it is retained";
    *code = ERROR_INVALID_ARGUMENT;
    if (emit->type < VALUE_JSON || emit->type > VALUE_DOUBLE)
        return "the value's type must be 1 json, 2 string, 3 binary, 4 int64 or 5 double";
    if (emit->delivery >= EMIT_LEVELS)
        return "delivery must be 0, 1 or 2";
    if (emit->key != 0 && emit->delivery != EMIT_EXACTLY_ONCE)
        return "a key requires delivery 2";
    if (emit->ttl_ms != 0 && (emit->ttl_ms < EMIT_TTL_MS_MIN || emit->ttl_ms > EMIT_TTL_MS_MAX))
        return "the TTL of a message must be between 1 second and 10 years";
    if (emit->clears && (!emit->retain || value.bytes > 0))
        return "clears requires retain and an empty value";
    if (emit->type >= VALUE_INT64 && !emit->clears && value.bytes != NUMBER_BYTES)
        return "an int64 or a double has 8 bytes";
    return emit->headers.bytes == 0 ? NULL : validate_headers(emit->headers);
}

static bool needs_window(const struct emit *emit)
{
    return emit->delivery > 0 || emit->retain;
}

static enum error refuse(struct strbuf *text, enum error code, const char *errmsg)
{
    strbuf_start(text, errmsg);
    return code;
}

static bool is_permitted(const struct emitter *emitter, const struct session *session,
                         enum permission permission, struct span path)
{
    return sessions_is_permitted(emitter->env.sessions, session, permission, path);
}

static enum error deny(const struct emitter *emitter, const struct session *session,
                       enum permission permission, struct span path, struct strbuf *text)
{
    return sessions_format_denied(emitter->env.sessions, session, permission, path, text);
}

/* Checks a retained message against this node's copy of the topic. */
static enum error check_retained(struct emitter *emitter, const struct session *session,
                                 const struct emit *emit, struct span value, struct strbuf *text)
{
    const struct retained_value retained = {
        .path = emit->path, .type = emit->type, .value = value, .ttl_ms = emit->ttl_ms};
    struct topics *topics = emitter->env.topics;
    if ((emit->clears || retained_values_redefines(topics, &retained)) &&
        !is_permitted(emitter, session, PERMISSION_MODIFY_TOPIC, emit->path))
        return deny(emitter, session, PERMISSION_MODIFY_TOPIC, emit->path, text);
    const char *errmsg = retained_values_admit(topics, emit->path);
    return errmsg == NULL ? ERROR_OK : refuse(text, ERROR_TOPIC_EXISTS_MISMATCH, errmsg);
}

static bool may_be_unstored(const struct session *session, const struct emit *emit)
{
    return emit->delivery == 0 && transport_traits_of(session->transport)->delivers_unstored;
}

/* Refuses a retained message that cannot be stored, before its delivery. */
static enum error check_storage(struct emitter *emitter, const struct session *session,
                                const struct emit *emit, struct span value, struct strbuf *text)
{
    if (emit->delivery > 0 && disk_sync_refuses_writes(emitter->env.context))
        return refuse(text, ERROR_CLUSTER_REPARTITION,
                      "this node cannot write topics.file, so it cannot retain a message; nothing "
                      "was delivered");
    if (emit->clears || may_be_unstored(session, emit))
        return ERROR_OK;
    const char *errmsg = retained_values_check_space(emitter->env.topics, emit->path, value.bytes);
    return errmsg == NULL ? ERROR_OK : refuse(text, ERROR_LIMIT_REACHED, errmsg);
}

/* Validates and authorizes a message, whose path it parses in place. */
static enum error check_message(struct emitter *emitter, const struct session *session,
                                struct emit *emit, struct span value, struct strbuf *text)
{
    enum error code;
    const char *errmsg = publish_validate(emit, value, &code);
    if (errmsg != NULL)
        return refuse(text, code, errmsg);
    foreign_prefix_check(emitter->env.context, session, emit->path);
    if (!is_permitted(emitter, session, PERMISSION_UPDATE_TOPIC, emit->path))
        return deny(emitter, session, PERMISSION_UPDATE_TOPIC, emit->path, text);
    if (needs_window(emit) && !topics_has_min_members(emitter->env.topics))
        return refuse(text, ERROR_CLUSTER_REPARTITION,
                      "this node sees fewer members than writes.min_members; nothing was "
                      "delivered; try another node");
    return emit->retain ? check_retained(emitter, session, emit, value, text) : ERROR_OK;
}

/* Checks that the window and the links can take the message. */
static enum error check_capacity(struct emitter *emitter, const struct emit *emit,
                                 struct strbuf *text)
{
    enum routing_obstacle obstacle = OBSTACLE_NONE;
    uint64_t instance = 0;
    if (emit->delivery > 0 && directory_is_incomplete(emitter->env.directory))
        return refuse(text, ERROR_CLUSTER_ROUTING,
                      "this node has no memory for the subscriptions of another node; nothing was "
                      "delivered; try another node");
    if (emit->delivery > 0 && routing_has_obstacles(emitter))
        obstacle = routing_find_obstacle(emitter, interest_index_match(&emitter->index, emit->path),
                                         emit->delivery, &instance);
    if (obstacle == OBSTACLE_FULL || window_is_full(emitter))
        return refuse(text, ERROR_LIMIT_REACHED,
                      "too many messages await the acknowledgement of other nodes (emit.window); "
                      "nothing was delivered; try again");
    if (obstacle != OBSTACLE_NO_LINK)
        return ERROR_OK;
    links_format_unreachable(text, "nothing was delivered",
                             peers_name(peers_find(emitter->env.peers, instance)),
                             "which has a subscriber");
    return ERROR_CLUSTER_ROUTING;
}

/* Gives the message its identity. */
static struct emit_delivery accept_message(struct emitter *emitter, const struct session *session,
                                           const struct emit *emit)
{
    struct span sender = {0};
    if (emit->with_sender)
        sender = session_table_principal(session);
    count(emitter->env.context, COUNTER_emit_accepted);
    return (struct emit_delivery){.path = emit->path,
                                  .type = emit->type,
                                  .headers = emit->headers,
                                  .principal = sender,
                                  .origin = emitter->env.context->instance,
                                  .seq = window_next_seq(emitter),
                                  .ttl_ms = emit->ttl_ms,
                                  .is_retained = emit->retain,
                                  .clears = emit->clears};
}

/* Returns how long the client's current message has waited here, for example at a rate limit. */
static uint64_t held_ms(const struct emitter *emitter)
{
    return emitter->env.context->held_ns / MS_NS;
}

/* Returns when the client's current message expires; 0: never. */
static uint64_t expiry_ns(const struct emitter *emitter, uint64_t ttl_ms)
{
    return ttl_ms == 0 ? 0 : emit_message_expiry_ns(emit_now_ns(emitter), ttl_ms, held_ms(emitter));
}

/* Level 0 carries no age, so the whole seconds that the message has waited come off its TTL. */
static void send_once(struct emitter *emitter, const struct session *session,
                      struct emit_delivery *fields, struct span value)
{
    if (fields->ttl_ms != 0) {
        if (held_ms(emitter) >= fields->ttl_ms) {
            count(emitter->env.context, COUNTER_emit_expired);
            return;
        }
        fields->ttl_ms -= held_ms(emitter) / 1000 * 1000;
    }
    struct arrival arrival = {.emitter = emitter,
                              .fields = fields,
                              .value = value,
                              .sender = session->id,
                              .matches = interest_index_match(&emitter->index, fields->path)};
    routing_send_once(emitter, &arrival);
    arrival_clear(&arrival);
}

static struct window_entry *add_entry(struct emitter *emitter, const struct session *session,
                                      const struct emit *emit, const struct emit_delivery *fields,
                                      struct span value, uint64_t expires_ns)
{
    struct emit_message *message =
        emit_message_new(&emitter->store.pool, fields, value, emit->delivery, expires_ns);
    struct window_entry *entry = window_add(emitter, message, emitter->window.seq);
    emit_message_release(&emitter->store.pool, message);
    entry->sender = session->id;
    entry->may_be_unstored = emit->retain && may_be_unstored(session, emit);
    entry->may_modify =
        emit->retain && is_permitted(emitter, session, PERMISSION_MODIFY_TOPIC, emit->path);
    return entry;
}

enum error publish_internal(struct emitter *emitter, const struct session *session,
                            const struct emit *emit, struct span value, uint64_t token)
{
    struct emit parsed = *emit;
    struct strbuf text MEMORY_UNINITIALIZED;
    enum error code = check_message(emitter, session, &parsed, value, &text);
    if (code != ERROR_OK) {
        client_events_publish_refused(emitter->env.sessions, session, emit->path, code,
                                      strbuf_span(&text));
        return code;
    }
    client_events_trace(emitter->env.sessions, session,
                        (struct trace_row){.event = span_text("publish"),
                                           .reason = span_text("will"),
                                           .path = parsed.path,
                                           .bytes = value.bytes});
    const struct emit_delivery fields = accept_message(emitter, session, &parsed);
    struct window_entry *entry =
        add_entry(emitter, session, &parsed, &fields, value,
                  emit_message_expiry_ns(emit_now_ns(emitter), parsed.ttl_ms, 0));
    entry->token = token;
    entry->may_be_unstored = true; /* nobody could learn that a will was refused */
    window_enqueue(emitter, entry);
    return ERROR_OK;
}

/* Answers a level 2 retry like the first attempt, once that has ended. */
static enum error answer_retry(struct emitter *emitter, struct recipient *recipient,
                               struct window_key *key, uint64_t correlation, struct strbuf *text)
{
    if (key->entry != NULL && window_is_full(emitter))
        return refuse(text, ERROR_OUTCOME_UNKNOWN,
                      "the first attempt is still pending, and emit.window is full; try again");
    count(emitter->env.context, COUNTER_emit_deduplicated);
    if (key->entry == NULL) {
        window_send_result(emitter, recipient->session, correlation,
                           (struct emit_result){.dropped = key->dropped});
        return ERROR_OK;
    }
    struct window_entry *retry = window_add(emitter, NULL, 0);
    window_set_owner(retry, recipient, correlation, true);
    retry->key = key->key;
    key->entry->parent = retry;
    key->entry = retry;
    return ERROR_OK;
}

static bool is_awaited(const struct message *message, const struct emit *emit)
{
    return emit->delivery > 0 || (message->flags & MESSAGE_WANTS_ANSWER) != 0;
}

/* Records the intent to emit a message. It is routed once the session's replicas have that, so that
 * a retry through another node has the same identity, and the same members of groups. */
static void record_intent(struct emitter *emitter, struct recipient *recipient,
                          struct window_key *key, struct window_entry *entry)
{
    if (key->origin == 0 && recipient->session->is_durable)
        routing_choose_members(emitter, entry, key);
    /* An attempt that stayed behind may choose other members, so it is repeated only if lost. */
    key->has_served_groups = key->has_served_groups && emit_peer_of(emitter, key->origin) != NULL;
    entry->skips_groups = key->has_served_groups;
    key->entry = entry;
    key->origin = entry->message->origin;
    key->seq = entry->message->seq;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_KEYS);
    key->version = recipient->version;
    entry->ticket = recipient->session->is_durable ? recipient->ticket : 0;
}

static uint64_t digest_message(struct span path, struct span value)
{
    return hashmap_digest(hashmap_digest(0, path).low, value).low | 1;
}

/* Returns the key of an earlier attempt of this message, or NULL. A key from another connection may
 * have been released on a node that has crashed or is cut off. The client would never release it
 * again, and its next message with that key would be taken for a retry. */
static struct window_key *find_attempt(struct emitter *emitter, struct recipient *recipient,
                                       const struct emit *emit, struct span value)
{
    struct window_key *key = window_find_key(emitter, recipient, emit->key);
    struct span path;
    if (key == NULL || key->connection == recipient->connection)
        return key;
    bool differs = key->digest != 0 && (path_parse(emit->path, &path) != ERROR_OK ||
                                        key->digest != digest_message(path, value));
    if (!differs && !(key->may_be_released && emit->is_first))
        return key;
    window_remove_key(emitter, recipient, key);
    return NULL;
}

/* Returns whether a level 1 message was delivered and answered without the window. */
static bool publish_directly(struct emitter *emitter, struct session *session,
                             const struct message *message, const struct emit_delivery *fields)
{
    uint32_t dropped;
    struct arrival arrival = {.emitter = emitter,
                              .fields = fields,
                              .value = message->body,
                              .level = EMIT_AT_LEAST_ONCE,
                              .expires_ns = expiry_ns(emitter, fields->ttl_ms),
                              .origin = fields->origin,
                              .seq = fields->seq,
                              .sender = session->id};
    if (!routing_deliver_directly(emitter, &arrival, &dropped))
        return false;
    window_send_result(emitter, session, message->correlation,
                       (struct emit_result){.dropped = dropped});
    return true;
}

/* `key` is set if an earlier attempt has had an unknown outcome. */
static enum error publish_in_window(struct emitter *emitter, struct session *session,
                                    const struct message *message, const struct emit *emit,
                                    struct window_key *key, struct strbuf *text)
{
    enum error code = check_capacity(emitter, emit, text);
    if (code == ERROR_LIMIT_REACHED && key != NULL)
        return refuse(
            text, ERROR_OUTCOME_UNKNOWN,
            "the first attempt may have been delivered, and emit.window is full; try again");
    if (code != ERROR_OK)
        return code;
    struct recipient *recipient = recipient_get(emitter, session);
    if (key == NULL && recipient != NULL && emit->key != 0)
        key = window_add_key(emitter, recipient, emit->key);
    if (recipient == NULL || (emit->key != 0 && key == NULL))
        return refuse(text, ERROR_LIMIT_REACHED,
                      "the session has 65,536 unreleased keys, or the node has no memory for it");

    struct emit_delivery fields = accept_message(emitter, session, emit);
    lost_hosts_note_accepted(&emitter->lost, emit->delivery);
    recipient->has_published = true;
    if (emit->delivery == EMIT_AT_LEAST_ONCE && !emit->retain &&
        publish_directly(emitter, session, message, &fields))
        return ERROR_OK;
    if (key != NULL && key->origin != 0) {
        fields.origin = key->origin;
        fields.seq = key->seq;
    }
    struct window_entry *entry =
        add_entry(emitter, session, emit, &fields, message->body, expiry_ns(emitter, emit->ttl_ms));
    window_set_owner(entry, recipient, message->correlation, is_awaited(message, emit));
    entry->key = emit->key;
    if (key != NULL) {
        key->connection = recipient->connection;
        key->digest = session->is_durable ? digest_message(emit->path, message->body) : 0;
        record_intent(emitter, recipient, key, entry);
    }
    if (emit->delivery > 0) {
        recipient->emitted_seq = entry->seq;
        window_enqueue(emitter, entry);
        return ERROR_OK;
    }
    /* It takes the route of the publisher's other level 0 messages, to stay in order. */
    send_once(emitter, session, &fields, message->body);
    retained_add(emitter, entry);
    window_release(emitter, entry);
    return ERROR_OK;
}

/* An MQTT connection is about to end. Any other stays fenced for the messages that its client must
 * have sent without knowing of the last refusal. */
static bool is_fenced(const struct emitter *emitter, const struct recipient *recipient,
                      const struct emit *emit)
{
    const struct context *context = emitter->env.context;
    if (transport_traits_of(recipient->session->transport)->closes_after_refusal)
        return true;
    return emit->delivery > 0 && (context->now_ns < recipient->fenced_ns + context->late_ns ||
                                  recipient->session->outbound.sent_total < recipient->fence_reply);
}

static enum error publish(struct emitter *emitter, struct session *session,
                          const struct message *message, struct emit *emit, struct strbuf *text)
{
    struct recipient *recipient = recipient_find(emitter, session);
    struct window_key *key = recipient == NULL || emit->delivery != EMIT_EXACTLY_ONCE
                                 ? NULL
                                 : find_attempt(emitter, recipient, emit, message->body);
    if (key != NULL && (key->entry != NULL || key->origin == 0))
        return answer_retry(emitter, recipient, key, message->correlation, text);
    if (recipient != NULL && recipient->fence != ERROR_OK && is_fenced(emitter, recipient, emit))
        return refuse(text, (enum error)recipient->fence,
                      "an earlier message has failed; nothing was delivered");
    if (emit->after > (recipient == NULL ? 0 : recipient->accepted_seq))
        return refuse(text, ERROR_CLUSTER_ROUTING,
                      "an earlier message has been refused; nothing was delivered");
    if (emit->retain && recipient != NULL && recipient->hangup == HANGUP_ABANDONED)
        return refuse(text, ERROR_NOT_READY,
                      "the connection ended while this node was stalled; nothing was delivered");
    enum error code = check_message(emitter, session, emit, message->body, text);
    if (code == ERROR_OK && emit->retain)
        code = check_storage(emitter, session, emit, message->body, text);
    if (key != NULL && code != ERROR_OK && code != ERROR_CLUSTER_REPARTITION &&
        code != ERROR_NOT_READY)
        window_remove_key(emitter, recipient, key);
    if (code != ERROR_OK)
        return code;
    if (needs_window(emit))
        return publish_in_window(emitter, session, message, emit, key, text);
    struct emit_delivery fields = accept_message(emitter, session, emit);
    send_once(emitter, session, &fields, message->body);
    if (is_awaited(message, emit))
        window_send_result(emitter, session, message->correlation, (struct emit_result){0});
    return ERROR_OK;
}

/* Returns whether the client may resend a message of level 1 or 2 after this refusal. The client of
 * a durable session resends if it misses the error. */
static bool may_be_resent(const struct session *session, enum error code)
{
    if (transport_traits_of(session->transport)->closes_after_refusal)
        return emit_refusal_closes(code, session->closes_at_limit);
    return session->is_durable && (code == ERROR_CLUSTER_ROUTING ||
                                   code == ERROR_CLUSTER_REPARTITION || code == ERROR_NOT_READY);
}

void publish_fence(struct emitter *emitter, struct session *session, const struct emit *refused,
                   enum error code)
{
    if (refused->delivery == 0 || !may_be_resent(session, code))
        return;
    struct recipient *recipient = recipient_get(emitter, session);
    if (recipient == NULL)
        return;
    /* The messages behind the fence meet no limit, so they must not be logged as if they did. */
    recipient->fence = (uint16_t)(code == ERROR_LIMIT_REACHED ? ERROR_NOT_READY : code);
    recipient->fenced_ns = emit_now_ns(emitter);
    recipient->fence_reply = session->outbound.queued_total;
}

enum error publish_from_session(struct emitter *emitter, struct session *session,
                                const struct message *message)
{
    struct emit emit;
    struct strbuf text MEMORY_UNINITIALIZED;
    enum error code = schema_decode(&emit_schema, message->fields, &emit);
    if (code != ERROR_OK)
        return code;
    code = publish(emitter, session, message, &emit, &text);
    struct recipient *recipient = emit.seq == 0 ? NULL : recipient_find(emitter, session);
    if (code == ERROR_OK && recipient != NULL && emit.seq > recipient->accepted_seq)
        recipient->accepted_seq = emit.seq;
    if (code == ERROR_OK)
        return ERROR_OK;
    count(emitter->env.context, COUNTER_emit_refused);
    if (is_awaited(message, &emit) || window_may_report(emitter, recipient_get(emitter, session)))
        sessions_send_error(emitter->env.sessions, session, message->correlation, code,
                            strbuf_span(&text));
    else
        client_events_call_failed(emitter->env.sessions, session, code, strbuf_span(&text));
    publish_fence(emitter, session, &emit, code);
    return ERROR_OK;
}

/* Returns whether the node has much to send to the local subscribers, as for a SET. */
static bool are_subscribers_behind(const struct emitter *emitter,
                                   const struct selector_node *matches, uint64_t waited_ns)
{
    static const struct groups no_followers;
    struct batches_lag lag = {.followers = 0};
    for (; matches != NULL; matches = matches->trie.next) {
        const struct local_selector *local = matches->local;
        if (local != NULL)
            fanout_add_lag(emitter->env.context->outbox,
                           local->batches != NULL ? local->batches : &no_followers,
                           local->listed.count > 0, &lag);
    }
    return lag.is_full || fanout_has_laggards(&lag) ||
           (lag.is_behind && waited_ns < SET_SUBSCRIBERS_MS * MS_NS);
}

/* Returns whether a message up to that seq awaits its routing, or space on a link that is up. */
static bool has_unsent(const struct emitter *emitter, uint64_t seq)
{
    const struct window_entry *unrouted =
        EMIT_ITEM(emitter->window.unrouted.first, window_entry, queued);
    const struct window_entry *oldest =
        emitter->window.routing != NULL ? emitter->window.routing : unrouted;
    if (oldest != NULL && oldest->seq <= seq)
        return true;
    for (struct list_node *at = emitter->transfers.sending.first; at != NULL; at = at->next) {
        const struct emit_peer *peer = CONTAINER_OF(at, struct emit_peer, out.active);
        if (peer->out.unsent != NULL && peer->out.unsent->seq <= seq &&
            emit_now_ns(emitter) - peer->out.acknowledged_ns < STALLED_LINK_MS * MS_NS &&
            emit_link_of(emitter, peer) != NULL)
            return true;
    }
    return false;
}

bool publish_would_overtake(const struct emitter *emitter, const struct recipient *publisher,
                            const struct message *message, uint64_t waited_ns)
{
    struct emit emit;
    /* A takeover discards held input, perhaps with the DISCONNECT that cancels a will. */
    return !publisher->is_being_replaced && has_unsent(emitter, publisher->emitted_seq) &&
           waited_ns < HOLD_MS * MS_NS &&
           schema_decode(&emit_schema, message->fields, &emit) == ERROR_OK && emit.delivery == 0;
}

bool publish_must_wait(struct emitter *emitter, const struct message *message, uint64_t waited_ns)
{
    bool is_behind = outbox_batches(emitter->env.context->outbox)->is_behind;
    bool has_obstacles = routing_has_obstacles(emitter);
    if ((!is_behind && !has_obstacles && !window_is_full(emitter)) || waited_ns >= HOLD_MS * MS_NS)
        return false;
    struct emit emit;
    uint64_t instance;
    if (schema_decode(&emit_schema, message->fields, &emit) != ERROR_OK ||
        path_parse(emit.path, &emit.path) != ERROR_OK)
        return false;
    if (needs_window(&emit) && window_is_full(emitter))
        return true;
    const struct selector_node *matches = interest_index_match(&emitter->index, emit.path);
    return (is_behind && are_subscribers_behind(emitter, matches, waited_ns)) ||
           (has_obstacles &&
            routing_find_obstacle(emitter, matches, emit.delivery, &instance) != OBSTACLE_NONE);
}
