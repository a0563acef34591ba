/* routing.c - the work per message depends on its matches, never on the number of members.
 *
 * A message for many durable sessions, a broadcast, is routed in slices. Later entries of the
 * window wait behind it, so that each route stays in order. It passes three phases:
 *
 *   1. All targets are collected before any is sent. A session accepts a seq only once, so its
 *      overlapping subscriptions and its groups must be known by then.
 *   2. The targets are sent.
 *   3. The nodes receive it for their ordinary subscriptions, which must come last (arrival.c). */
#include "mesh/emit/routing/routing.h"

#include "mesh/emit/delivery/broadcasts.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/publish/retained.h"
#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/emit/routing/groups.h"
#include "mesh/emit/routing/session_routes.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/client_events.h"

enum {
    CONGESTED_HOLD_MS = 1000, /* level 0 publishers wait this long for a link, and then lose */
    INSPECT_MS = 100,
    LOG_INTERVAL_MS = 60000,
    TARGET_BYTES_MAX = 64,
    TARGET_WORK = 3, /* per step of a slice, in units of outbox_charge */
};

static bool is_self(const struct emitter *emitter, const struct emit_peer *peer)
{
    return peer == emitter->tables.peers;
}

static struct emit_peer *live_peer(const struct emitter *emitter,
                                   const struct directory_shard *shard)
{
    return shard->visibility == SHARD_LIVE ? emit_peer_of(emitter, shard->writer) : NULL;
}

static bool is_large(const struct emitter *emitter, const struct audience *audience)
{
    return audience->interests.count > emitter->env.context->config->emit_slice / 2;
}

static bool skips(const struct interest *interest, struct session_id sender)
{
    return interest->skip_own && session_id_equal(interest->session, sender);
}

static bool has_local(const struct selector_node *node)
{
    return node->local != NULL && node->local->listed.count + node->local->following.count > 0;
}

/* -- level 0 -- */

static void note_link_loss(struct emitter *emitter, const struct link *link, struct span path)
{
    struct context *context = emitter->env.context;
    count(context, COUNTER_emit_dropped_link);
    client_events_dropped_in_transit(
        emitter->env.sessions,
        (struct trace_row){.path = path,
                           .reason = span_text("link_congested"),
                           .detail = span_text(link == NULL ? "" : link->name)});
    if (link == NULL || context->now_ns < emitter->routing.link_log_ns)
        return;
    emitter->routing.link_log_ns = context->now_ns + LOG_INTERVAL_MS * MS_NS;
    const uint64_t values[4] = {context->counters[COUNTER_emit_dropped_link]};
    const struct span texts[3] = {span_text(link->name)};
    outbox_notice(context->outbox, NOTICE_LINK_CONGESTED, values, texts);
}

/* Queues a message for a member, or (forward != NULL) for a target there. */
static void forward_once(struct emitter *emitter, struct emit_peer *peer, struct arrival *arrival,
                         const struct emit_forward *forward)
{
    struct context *context = emitter->env.context;
    struct link *link = links_of_instance(context->links, peer->instance);
    const struct shared_message *shared = arrival_share(arrival);
    if (link == NULL || !link->forward_open || shared == NULL ||
        link->forward.bytes >= EMIT_LINK_BYTES_MAX) {
        note_link_loss(emitter, link, arrival->fields->path);
        return;
    }
    if (link->forward.bytes < EMIT_LINK_BYTES_MAX / 2)
        peer->congested_ns = 0;
    const struct outgoing message = {.kind = KIND_EMIT_FORWARD,
                                     .correlation = transfers_next_correlation(&emitter->transfers),
                                     .schema = forward == NULL ? NULL : &emit_forward_schema,
                                     .fields = forward,
                                     .body = span_of(shared->content, shared->bytes),
                                     .is_copied = true,
                                     .is_paced = context->counters[COUNTER_links_paced] != 0};
    if (send_queue_send(&link->forward, &message) == ERROR_OK)
        count(context, COUNTER_emit_forwarded);
    else
        note_link_loss(emitter, link, arrival->fields->path);
    if (link->forward.bytes >= EMIT_LINK_BYTES_MAX) {
        emitter->routing.is_congested = true;
        peer->congested_ns = peer->congested_ns != 0 ? peer->congested_ns : context->now_ns;
    }
}

static void send_to_member(struct emitter *emitter, struct arrival *arrival,
                           struct interest_group *group)
{
    const struct member_query query = {.sender = arrival->sender, .rank_min = MEMBER_REFUSING};
    const struct interest *member = groups_choose(emitter, group, &query);
    struct emit_peer *peer = member == NULL ? NULL : live_peer(emitter, member->shard);
    if (peer == NULL)
        return;
    const struct emit_target target = {
        .session = member->session,
        .epoch = directory_shard_session(member->shard, member->session).claim,
        .group = group->id,
    };
    if (is_self(emitter, peer)) {
        (void)arrival_deliver_target(arrival, &target);
        return;
    }
    uint8_t bytes[TARGET_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&emit_target_schema, &target, &writer);
    const struct emit_forward forward = {.is_addressed = true,
                                         .targets = span_of(bytes, sizeof bytes - writer.left)};
    forward_once(emitter, peer, arrival, &forward);
}

static void send_to_shard(struct emitter *emitter, struct arrival *arrival,
                          const struct directory_shard *shard, uint64_t stamp)
{
    struct emit_peer *peer = live_peer(emitter, shard);
    if (peer == NULL || peer->stamp == stamp)
        return;
    peer->stamp = stamp;
    forward_once(emitter, peer, arrival, NULL);
}

void routing_send_once(struct emitter *emitter, struct arrival *arrival)
{
    uint64_t stamp = emitter->tables.peers->stamp = arrival_next_stamp(&emitter->walks);
    bool is_local = false;
    for (const struct selector_node *node = arrival->matches; node != NULL;
         node = node->trie.next) {
        const struct audience *audience = node->audience;
        is_local = is_local || has_local(node);
        if (node->sole != NULL)
            send_to_shard(emitter, arrival, node->sole->shard, stamp);
        if (audience == NULL)
            continue;
        for (uint32_t i = 0; i < audience->shards.count; i++)
            send_to_shard(emitter, arrival, audience->shards.all[i].shard, stamp);
        for (struct list_node *at = audience->groups.first; at != NULL; at = at->next)
            send_to_member(emitter, arrival, interest_group_of(at));
    }
    if (is_local)
        (void)arrival_deliver_node(arrival);
}

void routing_send_to_returned(struct emitter *emitter, const struct emit_message *message,
                              uint64_t since_ns)
{
    struct emit_delivery fields;
    struct arrival arrival = {.emitter = emitter,
                              .fields = &fields,
                              .value = emit_message_decode(message, &fields),
                              .encoded = emit_message_encoded(message)};
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        struct emit_peer *peer = &emitter->tables.peers[slot];
        if (peer->instance != 0 && peer->returned_ns > since_ns)
            forward_once(emitter, peer, &arrival, NULL);
    }
    arrival_clear(&arrival);
}

bool routing_deliver_directly(struct emitter *emitter, struct arrival *arrival, uint32_t *dropped)
{
    bool is_wanted = false;
    if (emitter->window.entries.first != NULL || routing_pause_holds_messages(emitter))
        return false;
    arrival->matches = interest_index_match(&emitter->index, arrival->fields->path);
    for (const struct selector_node *node = arrival->matches; node != NULL;
         node = node->trie.next) {
        const struct interest *sole = node->sole;
        if (node->audience != NULL ||
            (sole != NULL &&
             (!session_id_is_none(sole->session) || sole->shard->writer != arrival->origin)) ||
            (node->local != NULL && broadcasts_is_large(emitter, node->local)))
            return false;
        is_wanted =
            is_wanted || sole != NULL || (has_local(node) && node->local->node_references > 0);
    }
    *dropped = is_wanted ? arrival_deliver_node(arrival) : 0;
    arrival_clear(arrival);
    return true;
}

/* -- through the window -- */

/* Adds a peer to those whose transfers are sent when the current entry is complete. */
static void select_peer(struct emitter *emitter, struct emit_peer *peer)
{
    if (peer->is_selected)
        return;
    peer->is_selected = true;
    peer->next = emitter->routing.selected;
    emitter->routing.selected = peer;
}

/* Returns the next member of a group, if any, that can take the entry; otherwise no session. */
static struct window_choice choose_member(struct emitter *emitter, const struct window_entry *entry,
                                          struct interest_group *group)
{
    /* A member that has just refused another message is tried only if this one would be lost. */
    bool spares_refusing = (entry->is_after_overflow && !entry->is_dropped) || entry->position != 0;
    const struct member_query query = {
        .sender = entry->sender,
        .omits_sender = entry->group != 0 && !entry->is_dropped,
        .rank_min = spares_refusing ? MEMBER_ORPHANED : MEMBER_REFUSING,
    };
    const struct interest *member = group == NULL ? NULL : groups_choose(emitter, group, &query);
    if (member == NULL)
        return (struct window_choice){0};
    return (struct window_choice){.group = group->id,
                                  .member = member->session,
                                  .level = emit_lower_level(entry->level, member->level)};
}

void routing_choose_members(struct emitter *emitter, const struct window_entry *entry,
                            struct window_key *key)
{
    const struct selector_node *node =
        emitter->index.groups.count == 0
            ? NULL
            : interest_index_match(&emitter->index, emit_message_path(entry->message));
    for (; node != NULL; node = node->trie.next) {
        struct list_node *at = node->audience == NULL ? NULL : node->audience->groups.first;
        for (; at != NULL; at = at->next) {
            struct interest_group *group = interest_group_of(at);
            if (window_find_choice(key, group->id) != NULL)
                continue;
            const struct window_choice choice = choose_member(emitter, entry, group);
            if (!session_id_is_none(choice.member))
                window_add_choice(emitter, key, choice);
        }
    }
}

static bool is_first_attempt(const struct emitter *emitter, const struct window_entry *entry)
{
    return entry->seq == entry->message->seq &&
           entry->message->origin == emitter->env.context->instance;
}

/* Chooses members of the groups that have appeared while an entry waited for its replicas. Returns
 * whether it must wait again, because a retry could otherwise go to other members. */
static bool choose_late(struct emitter *emitter, struct window_entry *entry)
{
    if (entry->ticket == 0 || emitter->index.groups.count == 0 || entry->is_left_behind)
        return false;
    struct window_key *key = window_key_of(emitter, entry);
    struct recipient *owner = emit_deref(emitter, entry->owner);
    if (key == NULL || !is_first_attempt(emitter, entry) || recipient_is_frozen(owner))
        return false;
    uint32_t earlier = key->choices.count;
    routing_choose_members(emitter, entry, key);
    if (key->choices.count == earlier)
        return false;
    emit_note_change(emitter, owner, RECIPIENT_CHANGED_KEYS);
    entry->ticket = owner->ticket > entry->ticket ? owner->ticket : entry->ticket;
    return true;
}

/* Returns the entry to route next, or NULL. Those that need late choices share one commit. */
static struct window_entry *next_entry(struct emitter *emitter)
{
    struct window_entry *entry = window_next_routable(emitter);
    if (entry == NULL || !choose_late(emitter, entry))
        return entry;
    for (struct list_node *at = entry->queued.next; at != NULL; at = at->next)
        (void)choose_late(emitter, CONTAINER_OF(at, struct window_entry, queued));
    return window_next_routable(emitter);
}

static void address_member(struct emitter *emitter, struct window_entry *entry,
                           struct interest_group *group)
{
    const struct window_choice *earlier =
        group == NULL ? NULL : window_find_choice(window_key_of(emitter, entry), group->id);
    struct window_choice choice = earlier != NULL ? *earlier : choose_member(emitter, entry, group);
    if (session_id_is_none(choice.member) && entry->is_after_overflow && entry->position == 0) {
        entry->is_dropped = true; /* one member must receive `missed` for it */
        choice = choose_member(emitter, entry, group);
    }
    if (!session_id_is_none(choice.member)) {
        if (emitter->observer.on_assigned != NULL && !entry->is_dropped)
            emitter->observer.on_assigned(emitter->observer.observer, choice.member, choice.group,
                                          emit_message_value(entry->message), entry->group != 0);
        session_routes_add(emitter, entry, choice.member, choice.group, choice.level,
                           earlier != NULL && !is_first_attempt(emitter, entry));
    } else if (entry->position != 0) {
        entry->dropped++; /* which returns it to its inbox */
    } else if (entry->is_after_overflow) {
        window_drop_for_group(emitter, entry);
        emit_note_refusal(emitter, NULL, entry->message);
    } else if (entry->group != 0) {
        count(emitter->env.context, COUNTER_emit_unreached);
    }
}

static void address_node(struct emitter *emitter, struct emit_peer *peer)
{
    peer->wants_entry = true;
    select_peer(emitter, peer);
}

static void collect_interest(struct emitter *emitter, struct window_entry *entry,
                             const struct interest *interest)
{
    struct emit_peer *peer = live_peer(emitter, interest->shard);
    uint8_t level = emit_lower_level(entry->level, interest->level);
    if (skips(interest, entry->sender))
        return;
    if (level > 0 && (peer != NULL || groups_is_orphaned(emitter, interest)))
        session_routes_add(emitter, entry, interest->session, 0, level, false);
    else if (peer != NULL)
        address_node(emitter, peer);
}

void routing_interest_added(struct emitter *emitter, const struct interest *interest)
{
    struct window_entry *entry = emitter->window.routing;
    if (entry == NULL || interest->is_member || entry->level == 0 || interest->level == 0)
        return;
    const struct emit_peer *peer = live_peer(emitter, interest->shard);
    if (peer == NULL || (!peer->wants_entry && emitter->index.walk.first == NULL))
        return; /* that node has no level 0 subscription for it */
    const struct selector_node *node =
        interest_index_match(&emitter->index, emit_message_path(entry->message));
    while (node != NULL && node != interest->node)
        node = node->trie.next;
    if (node != NULL)
        collect_interest(emitter, entry, interest);
}

/* Addresses the sessions and nodes of a selector, but leaves a large audience to the walk. */
static void collect_node(struct emitter *emitter, struct window_entry *entry,
                         const struct selector_node *node)
{
    struct audience *audience = node->audience;
    if (has_local(node) && (node->local->node_references > 0 || entry->level == 0))
        address_node(emitter, emitter->tables.peers);
    if (node->sole != NULL)
        collect_interest(emitter, entry, node->sole);
    if (audience == NULL)
        return;
    if (is_large(emitter, audience)) {
        interest_index_walk_add(&emitter->index, audience);
    } else {
        for (struct list_node *at = audience->interests.first; at != NULL; at = at->next)
            collect_interest(emitter, entry, interest_of(at));
    }
    /* The node of the earlier attempt may have been lost while this retry was waiting. */
    if (entry->skips_groups && emit_peer_of(emitter, entry->message->origin) != NULL)
        return;
    for (struct list_node *at = audience->groups.first; at != NULL; at = at->next)
        address_member(emitter, entry, interest_group_of(at));
}

static void deliver_locally(struct emitter *emitter, struct transfer *transfer)
{
    struct emit_delivery fields;
    struct arrival arrival =
        arrival_of_message(emitter, emit_message_hold(transfer->message), &fields);
    arrival.level = transfer->level;
    arrival.origin = emitter->env.context->instance;
    arrival.seq = transfer->seq;
    arrival.matches = interest_index_match(&emitter->index, fields.path);
    for (struct list_node *at = transfer->targets.first; at != NULL; at = at->next) {
        struct target *target = CONTAINER_OF(at, struct target, of_transfer);
        const struct emit_target described = transfers_describe(target);
        target->refusal = (uint16_t)arrival_deliver_target(&arrival, &described);
    }
    if (transfer->entry != NULL) {
        arrival.sender = transfer->entry->sender;
        transfer->dropped = arrival_deliver_node(&arrival);
    }
    transfer->ticket = arrival.ticket;
    transfer->was_sent = true;
    arrival_clear(&arrival);
}

/* Sends the transfers of the selected peers. Those that want it get the entry, if there
 * is one, for their ordinary subscriptions. */
static void send_selected(struct emitter *emitter, struct window_entry *entry)
{
    struct emit_peer *peer, *self = emitter->tables.peers;
    while ((peer = emitter->routing.selected) != NULL) {
        emitter->routing.selected = peer->next;
        peer->is_selected = false;
        if (entry != NULL && peer->wants_entry) {
            peer->wants_entry = false;
            transfers_open(emitter, peer, entry)->entry = entry;
            entry->pending++;
        }
        if (peer != self)
            transfers_send(emitter, peer);
    }
    for (; self->out.unsent != NULL;
         self->out.unsent = EMIT_ITEM(self->out.unsent->of_peer.next, transfer, of_peer))
        deliver_locally(emitter, self->out.unsent);
}

static void begin_entry(struct emitter *emitter, struct window_entry *entry)
{
    window_begin_routing(emitter, entry);
    if (entry->group != 0) {
        address_member(emitter, entry, interest_index_group(&emitter->index, entry->group));
    } else {
        const struct selector_node *node =
            interest_index_match(&emitter->index, emit_message_path(entry->message));
        for (; node != NULL; node = node->trie.next)
            collect_node(emitter, entry, node);
    }
    /* A subscription that comes too late for the message must wait for its value. */
    if (entry->group == 0 && entry->message->is_retained)
        retained_add(emitter, entry);
}

/* Continues the entry that is being routed, if any, and sends the routes that are touched. */
static void route_slice(struct emitter *emitter, uint32_t *budget)
{
    struct window_entry *entry = emitter->window.routing;
    for (; *budget > 0 && entry != NULL && emitter->index.walk.first != NULL; --*budget)
        collect_interest(emitter, entry, interest_index_walk_next(&emitter->index));
    session_routes_dispatch(emitter, select_peer, budget);
    if (emitter->index.walk.first != NULL || emitter->routes.touched.first != NULL) {
        send_selected(emitter, NULL);
        return;
    }
    window_end_routing(emitter);
    send_selected(emitter, entry);
    window_release(emitter, entry);
}

static void finish_transfer(struct emitter *emitter, struct emit_peer *peer)
{
    struct transfer *transfer = transfers_first(peer);
    struct window_entry *entry = transfer->entry;
    session_routes_acknowledged(emitter, transfer);
    if (entry != NULL)
        entry->dropped += transfer->dropped;
    transfers_pop(emitter, peer);
    window_release(emitter, entry);
}

static void resume_routing(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    for (uint32_t slot = 0; slot < emitter->env.peers->used; slot++) {
        if (emitter->tables.peers[slot].instance != 0 && emitter->tables.peers[slot].wants_entry)
            select_peer(emitter, &emitter->tables.peers[slot]);
    }
    routing_update(emitter);
}

/* Returns whether a broadcast must wait for a member. Everything else on that link queues behind
 * its transfers, and their acknowledgments could all arrive in one iteration. A member that has
 * stopped acknowledging is not awaited. */
static bool is_far_ahead(const struct emitter *emitter)
{
    enum { AHEAD_TRANSFERS = 8, SILENT_MS = 500 };
    const struct window_entry *entry = emitter->window.routing;
    for (uint32_t slot = 0; entry != NULL && slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->tables.peers[slot];
        const struct transfer *first = transfers_first(peer);
        if (first != NULL && first->seq == entry->seq &&
            peer->out.transfers.count >= AHEAD_TRANSFERS &&
            emit_now_ns(emitter) - first->opened_ns < SILENT_MS * MS_NS)
            return true;
    }
    return false;
}

void routing_update(struct emitter *emitter)
{
    struct emit_peer *self = emitter->tables.peers;
    uint32_t slice = is_far_ahead(emitter) ? 0 : emitter->env.context->config->emit_slice;
    uint32_t budget = slice;
    if (emitter->window.routing != NULL || emitter->routes.touched.first != NULL)
        route_slice(emitter, &budget);
    for (;;) {
        while (transfers_first(self) != NULL &&
               transfers_first(self)->ticket <= emitter->gate.committed)
            finish_transfer(emitter, self);
        struct window_entry *entry = budget == 0 ? NULL : next_entry(emitter);
        if (entry == NULL)
            break;
        begin_entry(emitter, entry);
        route_slice(emitter, &budget);
        budget -= budget > 0;
    }
    outbox_charge(emitter->env.context->outbox, (slice - budget) * TARGET_WORK);
    if (budget > 0)
        return;
    emitter->routing.is_congested =
        emitter->routing.is_congested || emitter->window.routing != NULL;
    emit_wake_in(emitter, EMIT_TIMER_ROUTING, resume_routing, 0);
}

/* Finishes the transfers below a link_seq that were sent. */
static void finish_below(struct emitter *emitter, struct emit_peer *peer, uint64_t link_seq)
{
    const struct transfer *first;
    while ((first = transfers_first(peer)) != NULL && first->link_seq < link_seq && first->was_sent)
        finish_transfer(emitter, peer);
}

static bool are_exceptions_valid(struct span body)
{
    struct emit_exception exception;
    enum error error;
    while (schema_group_next(&emit_exception_schema, &body, &exception, &error))
        continue;
    return error == ERROR_OK;
}

enum error routing_acknowledged(struct emitter *emitter, struct emit_peer *peer,
                                const struct message *message)
{
    struct emit_link_ack ack;
    struct emit_exception exception;
    struct span body = message->body;
    enum error error = schema_decode(&emit_link_ack_schema, message->fields, &ack);
    if (error != ERROR_OK || !are_exceptions_valid(body) || ack.link_seq > peer->out.link_seq)
        return ERROR_INVALID_MESSAGE;
    if (ack.after > peer->out.acknowledged) { /* an earlier one is lost, with its exceptions */
        transfers_probe(emitter, peer);
        return ERROR_OK;
    }
    while (schema_group_next(&emit_exception_schema, &body, &exception, &error) &&
           exception.link_seq <= ack.link_seq) {
        finish_below(emitter, peer, exception.link_seq);
        struct transfer *transfer = transfers_first(peer);
        if (transfer == NULL || transfer->link_seq != exception.link_seq)
            continue;
        if (session_id_is_none(exception.session))
            transfer->dropped = exception.dropped;
        else
            session_routes_refuse(emitter, transfer, &exception);
    }
    finish_below(emitter, peer, ack.link_seq + 1);
    if (ack.has_gap)
        transfers_rewind(emitter, peer);
    else
        transfers_send(emitter, peer);
    return ERROR_OK;
}

void routing_peer_lost(struct emitter *emitter, struct emit_peer *peer)
{
    struct transfer *transfer;
    while ((transfer = transfers_first(peer)) != NULL) {
        session_routes_lost(emitter, transfer);
        if (transfer->entry != NULL)
            count(emitter->env.context, COUNTER_emit_unreached);
        finish_transfer(emitter, peer);
    }
}

/* -- backpressure -- */

static enum routing_obstacle obstacle_at(const struct emitter *emitter,
                                         const struct emit_peer *peer, uint8_t level)
{
    if (level > 0 && transfers_is_full(emitter, peer))
        return OBSTACLE_FULL;
    if (is_self(emitter, peer))
        return OBSTACLE_NONE;
    const struct link *link = emit_link_of(emitter, peer);
    if (level > 0)
        return link == NULL ? OBSTACLE_NO_LINK : OBSTACLE_NONE;
    bool is_congested = link != NULL && link->forward.bytes >= EMIT_LINK_BYTES_MAX &&
                        emit_now_ns(emitter) - peer->congested_ns < CONGESTED_HOLD_MS * MS_NS;
    return is_congested ? OBSTACLE_CONGESTED : OBSTACLE_NONE;
}

bool routing_has_obstacles(struct emitter *emitter)
{
    if (!emitter->routing.is_congested ||
        emit_now_ns(emitter) - emitter->routing.inspected_ns < INSPECT_MS * MS_NS)
        return emitter->routing.is_congested;
    emitter->routing.inspected_ns = emit_now_ns(emitter);
    for (uint32_t slot = 0; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->tables.peers[slot];
        if (peer->instance != 0 && (obstacle_at(emitter, peer, 0) != OBSTACLE_NONE ||
                                    obstacle_at(emitter, peer, 1) != OBSTACLE_NONE))
            return true;
    }
    return emitter->routing.is_congested = emitter->window.routing != NULL;
}

/* Returns the obstacle of the first shard that has one. With is_group, returns none unless every
 * live one has. */
static enum routing_obstacle search_shards(const struct emitter *emitter,
                                           const struct shard_counts *shards, bool is_group,
                                           uint8_t level, uint64_t *instance)
{
    enum routing_obstacle obstacle = OBSTACLE_NONE;
    for (uint32_t i = 0; i < shards->count; i++) {
        const struct emit_peer *peer = live_peer(emitter, shards->all[i].shard);
        if (peer == NULL)
            continue;
        *instance = peer->instance;
        obstacle = obstacle_at(emitter, peer, level);
        if ((obstacle == OBSTACLE_NONE) == is_group)
            break;
    }
    return obstacle;
}

static enum routing_obstacle search_audience(const struct emitter *emitter,
                                             const struct audience *audience, uint8_t level,
                                             uint64_t *instance)
{
    /* Level 0 bypasses the window, and would overtake a broadcast to the same sessions. */
    if (level == 0 && emitter->window.routing != NULL && is_large(emitter, audience))
        return OBSTACLE_CONGESTED;
    enum routing_obstacle found = search_shards(emitter, &audience->shards, false, level, instance);
    for (struct list_node *at = audience->groups.first; at != NULL && found == OBSTACLE_NONE;
         at = at->next)
        found = search_shards(emitter, &interest_group_of(at)->shards, true, level, instance);
    return found;
}

enum routing_obstacle routing_find_obstacle(struct emitter *emitter,
                                            const struct selector_node *matches, uint8_t level,
                                            uint64_t *instance)
{
    enum routing_obstacle found = OBSTACLE_NONE;
    for (; matches != NULL && found == OBSTACLE_NONE; matches = matches->trie.next) {
        if (matches->audience != NULL) {
            found = search_audience(emitter, matches->audience, level, instance);
        } else if (matches->sole != NULL) {
            struct shard_count sole = {.shard = matches->sole->shard};
            const struct shard_counts shards = {.all = &sole, .count = 1};
            found = search_shards(emitter, &shards, false, level, instance);
        }
    }
    return found;
}
