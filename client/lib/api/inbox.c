/* inbox.c - delivery and acknowledgement of emitted messages.
 *
 * A message is held, unacknowledged, for one of two reasons:
 * - It is for an unclaimed subscription of a resumed session. Other subscriptions get it at once.
 * - It comes from the new node of a migration, while the former node still delivers the same
 *   messages and may lag. Holding keeps the order, and origin and seq identify the duplicates.
 *
 * (I1) A position joins the pending ACK before its callbacks, so that one which throws or destroys
 *      the client has consumed the message. The ACK is queued only after them.
 * (I2) A job, which is a group's message of level 2, is declined only if no callback has received
 *      it or ever will. The node then passes it to another member.
 * (I3) In a migration, the new node replays retained values while the former one still delivers. A
 *      replay is dropped if the former node has delivered a message for its path since then.
 * (I4) A deferred message is acknowledged only to a node that has sent it, because after a failover
 *      its position may belong to another message. If a resumed session receives it again, no
 *      callback runs, and the program's receipt applies to the new delivery. */
#include "client/lib/api/inbox.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/backlog.h"
#include "client/lib/api/emit_subscriptions.h"
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/reactor.h"
#include "proto/hash.h"

enum { SEEN_MAX = 128 * 1024 }; /* per table; the older one is dropped when the newer is full */
enum { FINISHED_MAX = 4096 };   /* four windows; some messages are never sent again */

/* A value of inbox.received is a message's fingerprint with one of these. The two sides of a
 * partition may have given a position to different messages. */
enum { PROCESSED = 1, DECLINED, OUTCOME_MASK };

/* How long the new node of a migration may still send what the former one has delivered. */
#define SEEN_NS (UINT64_C(30) * 1000000000)

struct inbox_held {
    struct inbox_held *next;
    struct emit_delivery fields; /* its spans point into `bytes` */
    struct span body;
    uint32_t generation;
    uint64_t claims; /* the subscriptions up to this claim have received it */
    uint8_t bytes[];
};

static struct span position_key(const uint64_t *position)
{
    return span_of(position, sizeof *position);
}

static uint32_t fingerprint_of(const struct emit_delivery *fields)
{
    constexpr uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t mixed = (fields->origin * golden_ratio + fields->seq) * golden_ratio;
    return (uint32_t)(mixed >> 32) & ~(uint32_t)OUTCOME_MASK;
}

/* Returns what has become of a level 2 message that is sent again; 0: it is new. */
static uint32_t find_outcome(const struct inbox *inbox, const struct emit_delivery *fields)
{
    uint32_t value = path_map_get(&inbox->received, position_key(&fields->position));
    return (value & ~(uint32_t)OUTCOME_MASK) == fingerprint_of(fields) ? value & OUTCOME_MASK : 0;
}

/* Identifies a delivery across connections. */
struct delivery_key {
    uint64_t generation, position, origin, seq;
    uint64_t replay; /* a hash, because a replay has no origin */
};

static struct delivery_key key_of(const struct emit_delivery *fields, struct span body,
                                  uint32_t generation)
{
    return (struct delivery_key){generation, fields->position, fields->origin, fields->seq,
                                 fields->is_replay ? hash_fnv1a(path_map_hash(fields->path), body)
                                                   : 0};
}

static struct span key_span(const struct delivery_key *key)
{
    return span_of(key, sizeof *key);
}

static uint32_t generation_at(const struct inbox *inbox, enum slot_route route)
{
    return route == SLOT_CURRENT ? inbox->generation : inbox->former_generation;
}

static bool is_job(const struct emit_delivery *fields)
{
    return fields->is_group && fields->delivery == EMIT_EXACTLY_ONCE;
}

static void forget_seen(struct inbox *inbox)
{
    path_map_clear(&inbox->seen[0]);
    path_map_clear(&inbox->seen[1]);
}

void inbox_clear(struct inbox *inbox)
{
    while (inbox->first != NULL) {
        struct inbox_held *held = inbox->first;
        inbox->first = held->next;
        free(held);
    }
    path_map_clear(&inbox->received);
    path_map_clear(&inbox->overtaken);
    path_map_clear(&inbox->deferred);
    path_map_clear(&inbox->offered);
    path_map_clear(&inbox->finished);
    forget_seen(inbox);
}

void inbox_on_open(struct inbox *inbox, bool is_same_node, bool is_kept)
{
    inbox->has_overflowed = false;
    inbox->is_releasing = false;
    inbox->seen_ns = reactor_now_ns(); /* a resumption brings the duplicates of the whole absence */
    if (!is_same_node) {
        inbox->run.position = 0;
        inbox->owed = is_kept ? inbox->received.count : 0;
        path_map_clear(&inbox->offered);
    }
    if (is_kept)
        return;
    inbox->generation++;
    inbox->last_job = 0;
    path_map_clear(&inbox->finished);
    path_map_clear(&inbox->received);
}

/* ---- acknowledgements ---- */

void inbox_send_ack(struct weft_client *client)
{
    struct inbox *inbox = &client->inbox;
    if (inbox->run_route == SLOT_CURRENT || client->migration != NULL)
        (void)send_buffer_put(&client_connection(client, inbox->run_route)->buffer,
                              &emit_ack_schema, &inbox->run, KIND_ACK, 0, (struct span){0});
    inbox->run.position = 0;
    reactor_make_ready(client->context, client);
}

static void acknowledge(struct weft_client *client, const struct emit_delivery *fields,
                        enum slot_route route, bool is_declined)
{
    struct inbox *inbox = &client->inbox;
    struct emit_ack *run = &inbox->run;
    bool is_received = fields->delivery == EMIT_EXACTLY_ONCE && !fields->is_stub;
    if (fields->position == 0)
        return;
    if (is_received && route == SLOT_CURRENT)
        (void)path_map_put(&inbox->received, position_key(&fields->position),
                           fingerprint_of(fields) | (is_declined ? DECLINED : PROCESSED));
    if (route == SLOT_CURRENT && is_job(fields) && fields->position > inbox->last_job)
        inbox->last_job = fields->position;
    if (run->position != 0 && fields->position == run->position + run->more + 1 &&
        run->more < UINT16_MAX && run->is_received == is_received &&
        run->is_declined == is_declined && inbox->run_route == route) {
        run->more++;
        return;
    }
    if (run->position != 0)
        inbox_send_ack(client);
    *run = (struct emit_ack){
        .position = fields->position, .is_received = is_received, .is_declined = is_declined};
    inbox->run_route = route;
    inbox->run_ns = client->context->recent_ns;
}

/* Applies the program's receipts to a delivery that it has deferred before (I4). Returns false for
 * any other delivery. */
static bool match_deferred(struct weft_client *client, const struct emit_delivery *fields,
                           struct span body, enum slot_route route)
{
    struct inbox *inbox = &client->inbox;
    if (inbox->deferred.count + inbox->finished.count == 0 || fields->is_stub)
        return false;
    const struct delivery_key key = key_of(fields, body, generation_at(inbox, route));
    bool is_deferred = path_map_get(&inbox->deferred, key_span(&key)) != 0;
    if (!is_deferred && path_map_get(&inbox->finished, key_span(&key)) == 0)
        return false;
    if (route != SLOT_CURRENT)
        return true;
    if (is_job(fields) && fields->position > inbox->last_job) /* I2 */
        inbox->last_job = fields->position;
    path_map_remove(&inbox->finished, key_span(&key));
    if (is_deferred)
        (void)path_map_put(&inbox->offered, key_span(&key), 1);
    else
        acknowledge(client, fields, route, false);
    return true;
}

void inbox_decline_unread(struct weft_client *client, bool detaches)
{
    struct inbox *inbox = &client->inbox;
    if (inbox->last_job == 0 && !(detaches && client->emit_subscriptions.has_had_group))
        return;
    inbox->run = (struct emit_ack){.position = inbox->last_job + 1,
                                   .more = UINT16_MAX,
                                   .is_received = true,
                                   .is_declined = true};
    if (detaches)
        inbox->run = (struct emit_ack){.unread_from = inbox->last_job + 1};
    inbox->run_route = SLOT_CURRENT;
    inbox_send_ack(client);
}

/* ---- duplicates of a migration ---- */

struct identity {
    uint64_t origin, seq, scope;
};

static bool is_seen(const struct inbox *inbox, const struct identity *identity)
{
    const struct span key = span_of(identity, sizeof *identity);
    return path_map_get(&inbox->seen[0], key) != 0 || path_map_get(&inbox->seen[1], key) != 0;
}

/* Returns whether the other node of a migration has delivered the message, and records it. */
static bool is_duplicate(struct weft_client *client, struct identity identity)
{
    struct inbox *inbox = &client->inbox;
    if (client->migration == NULL && inbox->seen[0].count == 0)
        return false;
    if (is_seen(inbox, &identity))
        return true;
    if (client->migration == NULL) {
        if (client->last_seen_ns > inbox->seen_ns + SEEN_NS)
            forget_seen(inbox);
        return false;
    }
    if (inbox->seen[0].count == SEEN_MAX) {
        path_map_clear(&inbox->seen[1]);
        inbox->seen[1] = inbox->seen[0];
        inbox->seen[0] = (struct path_map){0};
    }
    (void)path_map_put(&inbox->seen[0], span_of(&identity, sizeof identity), 1);
    inbox->seen_ns = client->last_seen_ns;
    return false;
}

static struct emit_audience audience_of(const struct emit_delivery *fields)
{
    return (struct emit_audience){.path = fields->path,
                                  .is_tagged = fields->is_group || fields->is_replay,
                                  .is_group = fields->is_group,
                                  .tag = fields->tag};
}

/* Returns whether a job has arrived for a subscription that the program has ended. */
static bool is_unwanted(const struct weft_client *client, const struct emit_delivery *fields)
{
    return is_job(fields) &&
           !emit_subscriptions_has_callback(&client->emit_subscriptions, audience_of(fields));
}

/* Returns whether both nodes of a migration may send the message. */
static bool is_sent_by_both(const struct emit_delivery *fields)
{
    return !fields->is_group && !fields->is_replay;
}

static struct identity identity_of(const struct emit_delivery *fields)
{
    return (struct identity){fields->origin, fields->seq, 0};
}

static bool has_former(const struct weft_client *client)
{
    return client->migration != NULL && client->migration->scout == NULL &&
           !client->inbox.has_overflowed;
}

/* ---- delivery ---- */

struct weft_text weft_emitted_principal(const struct weft_client *client)
{
    return client_text(client->inbox.principal);
}

/* Delivers the path's conflated values. Returns false if a callback has destroyed the client. */
static bool flush_values(struct weft_client *client, struct span path)
{
    return client->backlog.count == 0 || emit_subscriptions_flush(client, path);
}

static bool run_callbacks(struct weft_client *client, const struct emit_audience *audience,
                          const struct weft_emitted *message, struct span principal,
                          uint64_t after_claim)
{
    const struct span outer = client->inbox.principal;
    client->inbox.principal = principal;
    bool has_any = emit_subscriptions_deliver(client, audience, message, after_claim);
    client->inbox.principal = outer;
    return has_any;
}

static struct weft_emitted message_of(const struct emit_delivery *fields, struct span body)
{
    struct weft_emitted message = {
        .path = client_text(fields->path),
        .headers = client_rows(fields->headers),
        .delivery = (enum weft_delivery)fields->delivery,
        .ttl_ms = fields->ttl_ms > fields->age_ms ? fields->ttl_ms - fields->age_ms
                                                  : (uint64_t)(fields->ttl_ms > 0),
        .is_emitted = !fields->is_replay,
        .is_replay = fields->is_replay,
        .is_retained = fields->is_retained,
        .is_removed = fields->clears,
        .is_redelivery = fields->is_redelivery,
    };
    calls_value_decode(&message.value, fields->type, body);
    return message;
}

static void end_delivery(struct inbox **inbox)
{
    (*inbox)->delivery = NULL;
}

static void deliver(struct weft_client *client, struct inbox_delivery delivery,
                    uint64_t after_claim)
{
    __attribute__((cleanup(end_delivery))) struct inbox *inbox = &client->inbox;
    const struct emit_audience audience = audience_of(delivery.fields);
    const struct weft_emitted message = message_of(delivery.fields, delivery.body);
    inbox->delivery = &delivery;
    (void)run_callbacks(client, &audience, &message, delivery.fields->principal, after_claim);
    /* Slow callbacks are acknowledged one by one, so that a crash repeats few of them. */
    if (!client->is_destroyed && client->inbox.run.position != 0 &&
        reactor_recent_ns(client->context) != client->inbox.run_ns)
        inbox_send_ack(client);
}

static size_t measure_copy(const struct emit_delivery *fields, struct span body)
{
    return fields->path.bytes + fields->headers.bytes + fields->principal.bytes + body.bytes;
}

/* Returns NULL without memory. */
static struct inbox_held *copy_message(const struct emit_delivery *fields, struct span body,
                                       uint32_t generation)
{
    size_t bytes = measure_copy(fields, body);
    struct inbox_held *held = malloc(sizeof *held + bytes);
    if (held == NULL)
        return NULL;
    *held = (struct inbox_held){.fields = *fields, .body = body, .generation = generation};
    struct span *const spans[] = {&held->fields.path, &held->fields.headers,
                                  &held->fields.principal, &held->body};
    struct writer writer;
    writer_init(&writer, held->bytes, bytes);
    for (size_t i = 0; i < sizeof spans / sizeof spans[0]; i++) {
        const uint8_t *copy = writer.next;
        writer_span(&writer, *spans[i]);
        spans[i]->data = copy;
    }
    return held;
}

/* Appends a copy to the held messages. Returns false without memory. */
static bool hold(struct inbox *inbox, const struct emit_delivery *fields, struct span body,
                 uint64_t claims)
{
    struct inbox_held *held = copy_message(fields, body, inbox->generation);
    if (held == NULL)
        return false;
    held->claims = claims;
    *(inbox->last == NULL ? &inbox->first : &inbox->last->next) = held;
    inbox->last = held;
    inbox->held_bytes += sizeof *held + measure_copy(fields, body);
    return true;
}

/* Unlinks the held message after `previous` (NULL: the first), and acknowledges it. */
static void settle_held(struct weft_client *client, struct inbox_held *previous,
                        const struct inbox_held *held)
{
    struct inbox *inbox = &client->inbox;
    *(previous == NULL ? &inbox->first : &previous->next) = held->next;
    if (inbox->last == held)
        inbox->last = previous;
    inbox->held_bytes -= sizeof *held + measure_copy(&held->fields, held->body);
    if (held->generation == inbox->generation &&
        !match_deferred(client, &held->fields, held->body, SLOT_CURRENT))
        acknowledge(client, &held->fields, SLOT_CURRENT, is_unwanted(client, &held->fields));
}

static void free_held(struct inbox_held **held)
{
    free(*held);
}

void inbox_release(struct weft_client *client)
{
    struct inbox *inbox = &client->inbox;
    struct inbox_held *previous = NULL;
    struct inbox_held *held = has_former(client) ? NULL : inbox->first;
    inbox->is_releasing = true;
    while (held != NULL && !client->is_destroyed && !client->is_closing) {
        __attribute__((cleanup(free_held))) struct inbox_held *settled = NULL;
        const struct emit_audience audience = audience_of(&held->fields);
        const struct inbox_delivery delivery = {.fields = &held->fields,
                                                .body = held->body,
                                                .generation = held->generation,
                                                .route = SLOT_CURRENT};
        uint64_t claims = held->claims;
        held->claims = client->emit_subscriptions.claims;
        if (held->generation == inbox->generation &&
            emit_subscriptions_has_unclaimed(&client->emit_subscriptions, &audience))
            previous = held;
        else
            settled = held;
        if (settled != NULL)
            settle_held(client, previous, settled);
        if (!is_sent_by_both(&held->fields) || !is_duplicate(client, identity_of(&held->fields)))
            deliver(client, delivery, claims);
        held = held->next;
    }
    inbox->is_releasing = false;
}

/* Drops the held messages that the former node has delivered, so that the new node's window moves
 * on. */
static void drop_seen(struct weft_client *client)
{
    struct inbox_held *held;
    while ((held = client->inbox.first) != NULL) {
        const struct identity identity = identity_of(&held->fields);
        if (!is_seen(&client->inbox, &identity))
            return;
        settle_held(client, NULL, held);
        free(held);
    }
}

static bool is_held(const struct inbox *inbox, const struct emit_delivery *fields)
{
    const struct inbox_held *held = inbox->first;
    while (held != NULL &&
           (held->fields.position != fields->position || held->generation != inbox->generation ||
            held->fields.origin != fields->origin || held->fields.seq != fields->seq))
        held = held->next;
    return held != NULL;
}

/* Holds a message of a migration's new node. Returns false if it is to be delivered now. */
static bool hold_for_former(struct weft_client *client, const struct emit_delivery *fields,
                            struct span body)
{
    struct inbox *inbox = &client->inbox;
    if (inbox->held_bytes < MERGE_BYTES_MAX && hold(inbox, fields, body, 0)) {
        drop_seen(client);
        return true;
    }
    inbox->has_overflowed = true; /* nothing is lost, but the order may change */
    inbox_release(client);
    return client->is_destroyed || client->is_closing;
}

/* Returns whether a message stays unacknowledged, for the next program or another member. */
static bool is_left_to_successor(const struct weft_client *client,
                                 const struct emit_delivery *fields)
{
    return client->is_closing ||
           (client->shutdown.state != SHUTDOWN_NONE && fields->position != 0 &&
            (client->hello.expiry_s > 0 || fields->is_group));
}

void inbox_on_deliver(struct weft_client *client, const struct message *message)
{
    struct inbox *inbox = &client->inbox;
    const enum slot_route route = client->reading_from;
    struct emit_delivery fields;
    if (schema_decode(&emit_delivery_schema, message->fields, &fields) != ERROR_OK ||
        !flush_values(client, fields.path) || match_deferred(client, &fields, message->body, route))
        return;
    bool is_current = route == SLOT_CURRENT, is_repeat = is_current && fields.is_redelivery;
    uint32_t known = is_repeat ? find_outcome(inbox, &fields) : 0;
    if (fields.is_stub && is_current) {
        size_t count = inbox->received.count;
        path_map_remove(&inbox->received, position_key(&fields.position));
        inbox->owed -= inbox->owed > 0 && inbox->received.count < count;
    }
    if (fields.is_stub || known != 0) {
        acknowledge(client, &fields, route, !fields.is_stub && known == DECLINED);
        return;
    }
    if (is_left_to_successor(client, &fields) || (is_repeat && is_held(inbox, &fields)) ||
        (is_current && has_former(client) && is_sent_by_both(&fields) &&
         hold_for_former(client, &fields, message->body)))
        return;
    const struct emit_audience audience = audience_of(&fields);
    const struct inbox_delivery delivery = {.fields = &fields,
                                            .body = message->body,
                                            .generation = generation_at(inbox, route),
                                            .route = route};
    if (fields.position != 0 &&
        emit_subscriptions_has_unclaimed(&client->emit_subscriptions, &audience))
        (void)hold(inbox, &fields, message->body, client->emit_subscriptions.claims);
    else
        acknowledge(client, &fields, route, is_unwanted(client, &fields));
    if (!is_current && fields.is_retained && is_sent_by_both(&fields))
        (void)path_map_put(&inbox->overtaken, fields.path,
                           (uint32_t)client->emit_subscriptions.claims);
    if (!is_sent_by_both(&fields) || !is_duplicate(client, identity_of(&fields)))
        deliver(client, delivery,
                fields.is_replay ? path_map_get(&inbox->overtaken, fields.path) : 0);
    if (!is_current && !client->is_destroyed)
        drop_seen(client);
}

/* ---- deferred acknowledgements (I4) ---- */

struct inbox_held *inbox_defer(struct weft_client *client)
{
    struct inbox *inbox = &client->inbox;
    const struct inbox_delivery *delivery = inbox->delivery;
    const struct delivery_key key = key_of(delivery->fields, delivery->body, delivery->generation);
    struct emit_ack *run = &inbox->run;
    bool is_live = delivery->generation == generation_at(inbox, delivery->route);
    /* The position is the last of the pending ACK (I1), unless it is already held or deferred. */
    if (is_live && run->position != 0 && inbox->run_route == delivery->route &&
        run->position + run->more == key.position) {
        if (run->more > 0)
            run->more--;
        else
            run->position = 0;
    }
    if (is_live && delivery->route == SLOT_CURRENT) {
        path_map_remove(&inbox->received, position_key(&key.position));
        (void)path_map_put(&inbox->offered, key_span(&key), 1);
    }
    uint32_t count = path_map_get(&inbox->deferred, key_span(&key));
    if (path_map_put(&inbox->deferred, key_span(&key), count + 1) == NULL)
        return NULL;
    return copy_message(delivery->fields, delivery->body, delivery->generation);
}

/* Queues an ACK apart from the pending one, which may cover a callback that is still running. */
static void send_single_ack(struct weft_client *client, const struct emit_delivery *fields,
                            enum slot_route route)
{
    const struct emit_ack ack = {.position = fields->position,
                                 .is_received = fields->delivery == EMIT_EXACTLY_ONCE};
    if (ack.is_received && route == SLOT_CURRENT)
        (void)path_map_put(&client->inbox.received, position_key(&ack.position),
                           fingerprint_of(fields) | PROCESSED);
    if (route == SLOT_CURRENT && !client_is_in_session(client))
        return;
    (void)send_buffer_put(&client_connection(client, route)->buffer, &emit_ack_schema, &ack,
                          KIND_ACK, 0, (struct span){0});
    reactor_make_ready(client->context, client);
}

static bool is_being_delivered(const struct inbox *inbox, const struct delivery_key *key)
{
    const struct inbox_delivery *delivery = inbox->delivery;
    if (delivery == NULL || delivery->generation != generation_at(inbox, delivery->route))
        return false;
    const struct delivery_key own = key_of(delivery->fields, delivery->body, delivery->generation);
    return span_equal(key_span(&own), key_span(key));
}

void inbox_finish(struct weft_client *client, const struct inbox_held *copy, bool is_processed)
{
    struct inbox *inbox = &client->inbox;
    const struct emit_delivery *fields = &copy->fields;
    const struct delivery_key key = key_of(fields, copy->body, copy->generation);
    uint32_t count = path_map_get(&inbox->deferred, key_span(&key));
    if (count > 1) {
        (void)path_map_put(&inbox->deferred, key_span(&key), count - 1);
        return;
    }
    bool is_offered = path_map_get(&inbox->offered, key_span(&key)) != 0;
    bool is_current = copy->generation == inbox->generation;
    path_map_remove(&inbox->deferred, key_span(&key));
    path_map_remove(&inbox->offered, key_span(&key));
    if (client->closing.is_begun || client->state == CLIENT_CLOSED ||
        (is_current && is_held(inbox, fields)))
        return;
    if (is_being_delivered(inbox, &key)) { /* the next subscription can still defer it */
        acknowledge(client, fields, inbox->delivery->route, false);
        return;
    }
    bool is_at_former = !is_current && copy->generation == inbox->former_generation &&
                        client->migration != NULL && client->migration->scout == NULL;
    /* The former node gets no UNSUBSCRIBE, so an ACK would take the message from its group. */
    if (is_offered || (is_at_former && (is_processed || !fields->is_group)))
        send_single_ack(client, fields, is_offered ? SLOT_CURRENT : SLOT_FORMER);
    if (!is_current || (is_offered && client->state == CLIENT_OPEN))
        return;
    if (inbox->finished.count == FINISHED_MAX)
        path_map_clear(&inbox->finished);
    (void)path_map_put(&inbox->finished, key_span(&key), 1);
    inbox->owed += !is_offered && fields->delivery == EMIT_EXACTLY_ONCE;
}

struct weft_emitted inbox_repeat(const struct inbox_held *copy, struct span *principal)
{
    struct weft_emitted message = message_of(&copy->fields, copy->body);
    message.is_redelivery = true;
    *principal = copy->fields.principal;
    return message;
}

/* ---- values and published messages ---- */

bool inbox_on_update(struct weft_client *client, const struct topic_update *fields,
                     const struct weft_topic_value *topic, bool is_mergeable)
{
    const struct backlog_call call = {NULL, BACKLOG_MERGEABLE, fields, topic};
    const struct emit_audience audience = {.path = fields->path,
                                           .is_published = fields->number > 0,
                                           .mergeable = is_mergeable ? &call : NULL};
    const struct weft_emitted message = {.path = client_text(fields->path), .value = topic->value};
    /* Snapshots, late messages and amendments are for the session's other subscriptions. */
    bool is_wanted =
        !fields->is_emitted && !fields->is_snapshot && !fields->is_late && fields->amends_term == 0;
    if (is_wanted && fields->number > 0) /* the merge has removed duplicate values */
        is_wanted =
            !is_duplicate(client, (struct identity){fields->instance + fields->term, fields->n,
                                                    path_map_hash(fields->path)});
    if (!is_mergeable && !flush_values(client, fields->path))
        return true;
    if (!run_callbacks(client, &audience, is_wanted ? &message : NULL, fields->principal, 0))
        return false;
    if (client->backlog.count > 0)
        backlog_trim(client);
    return true;
}

bool inbox_on_removal(struct weft_client *client, struct span path)
{
    const struct emit_audience audience = {.path = path};
    const struct weft_emitted message = {
        .path = client_text(path), .value.type = WEFT_BINARY, .is_removed = true};
    return !flush_values(client, path) ||
           run_callbacks(client, &audience, &message, (struct span){0}, 0);
}
