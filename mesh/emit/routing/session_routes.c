/* session_routes.c - the receiver drops whatever is not above its high-water mark, so:
 *
 * (O1) The targets of a route ascend by seq, and reach each host in that order. Hints that come
 *      from another node or session have no seq, and do not raise the mark.
 * (O2) The targets before `unsent` are in transfers to the route's host. A parked route has no
 *      such targets, and only one that is touched or has hints has both kinds. */
#include "mesh/emit/routing/session_routes.h"

#include "mesh/emit/publish/window.h"
#include "mesh/emit/recovery/hints.h"
#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/emit/routing/groups.h"
#include "mesh/emit/routing/transfers.h"
#include "mesh/emit/state.h"
#include "mesh/service_base/lost_nodes.h"

#define RESCAN_NS (250 * MS_NS)
#define RENEWAL_NS (10000 * MS_NS) /* an address may expire this much earlier than its route */

enum {
    POLL_MS = 5,    /* how often parked routes compare the directory's hash */
    SWEEP_MS = 250, /* between sweeps, plus a millisecond for every .. */
    SWEPT_PER_PAUSE_MS = 100,
    REVIEWED_AT_ONCE = 1024, /* routes; about a millisecond if their targets become hints */
    RESUMED_AT_ONCE = 256,   /* hints of one route */
    HOPS_MAX = 8,            /* members that may refuse a message before it is dropped */
};

static deadline_fn poll_routes, sweep_routes;

void session_routes_init(struct emitter *emitter)
{
    struct context *context = emitter->env.context;
    slots_init(&emitter->routes.slots, &context->memory);
    hashmap_init_trusted(&emitter->routes.by_session, &context->memory, MEMORY_INBOXES,
                         random_u64(&context->random));
}

static struct target *first_target(const struct route *route)
{
    return EMIT_ITEM(route->targets.first, target, of_route);
}

static struct target *next_target(const struct target *target)
{
    return EMIT_ITEM(target->of_route.next, target, of_route);
}

/* Returns the oldest target that is not a hint. O(the targets from there on). */
static struct target *first_in_window(const struct route *route)
{
    struct target *target = NULL;
    struct list_node *at = route->targets.last;
    for (uint32_t left = route->targets.count - route->hints; left > 0; at = at->previous) {
        target = CONTAINER_OF(at, struct target, of_route);
        left -= target->entry != NULL;
    }
    return target;
}

static void move_route(struct route *route, struct list *list)
{
    if (route->list != NULL)
        list_remove(route->list, &route->link);
    if (list != NULL)
        list_append(list, &route->link);
    route->list = list;
}

static void touch_route(struct emitter *emitter, struct route *route)
{
    move_route(route, &emitter->routes.touched);
}

static void poll_route(struct emitter *emitter, struct route *route)
{
    move_route(route, &emitter->routes.polled);
    if (!emit_timers_is_set(&emitter->timers, EMIT_TIMER_ROUTES))
        emit_wake_in(emitter, EMIT_TIMER_ROUTES, poll_routes, POLL_MS);
}

static void append_target(struct route *route, struct target *target)
{
    target->route = route;
    list_append(&route->targets, &target->of_route);
    if (route->unsent == NULL)
        route->unsent = target;
}

static void detach_target(struct target *target)
{
    if (target->transfer != NULL)
        list_remove(&target->transfer->targets, &target->of_transfer);
    target->transfer = NULL;
    target->refusal = ERROR_OK;
}

static void unlink_target(struct target *target)
{
    struct route *route = target->route;
    detach_target(target);
    if (route->unsent == target)
        route->unsent = next_target(target);
    list_remove(&route->targets, &target->of_route);
}

static void free_target(struct emitter *emitter, struct target *target)
{
    unlink_target(target);
    if (target->queue != NULL)
        hints_remove(emitter, target);
    else
        window_discharge_target(emitter);
    emit_message_pool_release(&emitter->store.pool, target);
}

static void free_if_empty(struct emitter *emitter, struct route *route)
{
    if (route->targets.count > 0)
        return;
    move_route(route, NULL);
    emit_message_release(&emitter->store.pool, route->address);
    hashmap_remove(&emitter->routes.by_session, hashmap_key_of_id(route->session));
    slots_remove(&emitter->routes.slots, route->number);
    emit_message_pool_release(&emitter->store.pool, route);
}

void session_routes_clear(struct emitter *emitter)
{
    struct route *route;
    for (uint32_t number = 0; (route = slots_next(&emitter->routes.slots, &number)) != NULL;) {
        for (unsigned left = route->targets.count; left > 0; left--)
            free_target(emitter, first_target(route));
        free_if_empty(emitter, route);
    }
    slots_clear(&emitter->routes.slots);
    hashmap_clear(&emitter->routes.by_session);
}

static struct route *get_route(struct emitter *emitter, struct session_id session)
{
    struct route *route = emit_route_of(emitter, session);
    if (route != NULL)
        return route;
    route = emit_message_pool_take(&emitter->store.pool, sizeof *route);
    route->session = session;
    if (slots_add(&emitter->routes.slots, route, &route->number)) {
        if (!hashmap_put(&emitter->routes.by_session, hashmap_key_of_id(session), route->number))
            require_memory_failed();
        if (!emit_timers_is_set(&emitter->timers, EMIT_TIMER_SWEEP))
            emit_wake_in(emitter, EMIT_TIMER_SWEEP, sweep_routes, SWEEP_MS);
        return route;
    }
    emit_message_pool_release(&emitter->store.pool, route);
    return NULL;
}

void session_routes_add(struct emitter *emitter, struct window_entry *entry,
                        struct session_id session, uint64_t group, uint8_t level, bool is_repeat)
{
    struct route *route = get_route(emitter, session);
    if (route == NULL) {
        entry->dropped++;
        return;
    }
    struct target *target = EMIT_ITEM(route->targets.last, target, of_route);
    while (target != NULL && target->seq == 0) /* it has come between two slices of a broadcast */
        target = EMIT_ITEM(target->of_route.previous, target, of_route);
    bool is_continued = target != NULL && target->entry == entry;
    /* An entry chooses one member of each group, so only other subscriptions can overlap. */
    for (; group == 0 && target != NULL && target->entry == entry;
         target = EMIT_ITEM(target->of_route.previous, target, of_route)) {
        if (target->group == group) { /* overlapping subscriptions */
            target->level = level > target->level ? level : target->level;
            return;
        }
        if (target->is_continued && target->of_route.previous == NULL)
            return; /* the overlapping one may have been acknowledged already */
    }
    target = emit_message_pool_take(&emitter->store.pool, sizeof *target);
    *target = (struct target){.entry = entry,
                              .message = entry->message,
                              .seq = entry->seq,
                              .group = group,
                              .level = level,
                              .is_continued = is_continued,
                              .is_repeat = is_repeat};
    append_target(route, target);
    entry->pending++;
    window_charge_target(emitter);
    touch_route(emitter, route);
}

static void end_target(struct emitter *emitter, struct target *target)
{
    struct window_entry *entry = target->entry;
    free_target(emitter, target);
    window_release(emitter, entry);
}

/* Passes a group's message to a member other than `omitted`. Its publisher waits for that one. */
static void reassign_target(struct emitter *emitter, const struct target *target,
                            struct session_id omitted)
{
    struct window_entry *entry = target->entry;
    if (entry == NULL) {
        entry = window_reassign(emitter, target->message, target->group, target->level, omitted);
        entry->is_after_overflow = target->refusal == ERROR_LIMIT_REACHED;
        return;
    }
    window_revoke_choice(emitter, entry, target->group);
    if (entry->is_dropped || (entry->hops >= HOPS_MAX && target->refusal != ERROR_LIMIT_REACHED)) {
        window_drop_for_group(emitter, entry);
        emit_note_refusal(emitter, NULL, entry->message);
        return;
    }
    struct window_entry *reassigned =
        window_reassign(emitter, entry->message, target->group, entry->level, omitted);
    reassigned->hops = (uint8_t)(entry->hops + 1);
    reassigned->parent = entry;
    reassigned->is_dropped = entry->hops >= HOPS_MAX;
    reassigned->is_after_overflow =
        entry->is_after_overflow || target->refusal == ERROR_LIMIT_REACHED;
    entry->pending++;
}

static bool may_reassign(const struct target *target)
{
    return target->group != 0 && (target->level < EMIT_EXACTLY_ONCE || !target->may_have_arrived);
}

/* Ends the targets of a session that has ended. Its groups' messages go to other members. */
static void end_targets(struct emitter *emitter, struct route *route)
{
    struct target *target;
    while ((target = first_target(route)) != NULL) {
        if (may_reassign(target))
            reassign_target(emitter, target, route->session);
        else if (target->group != 0)
            count(emitter->env.context, COUNTER_emit_unreached);
        end_target(emitter, target);
    }
}

/* ---- hints ---- */

/* Passes the messages that a member on a live node can take to that one. Its route may be parked
 * too, and pass them back. They therefore stay well before HOPS_MAX, which would drop them.
 * It may also have left by the time they are routed, for example if its node has just returned with
 * an outdated listing. The lost session, which ranks below it, must then get them back. */
static void reassign_to_live(struct emitter *emitter, struct route *route)
{
    const struct session_id nobody = {0};
    const struct member_query query = {
        .sender = route->session, .omits_sender = true, .rank_min = MEMBER_OFFLINE};
    struct target *next, *target = route->is_swept && route->has_group_hints
                                       ? first_target(route)
                                       : first_in_window(route);
    for (uint64_t deserted = 0; target != NULL; target = next) {
        next = next_target(target);
        if (!may_reassign(target) || target->group == deserted ||
            (target->entry == NULL ? window_is_full(emitter) : target->entry->hops >= HOPS_MAX / 2))
            continue;
        if (groups_has_member(emitter, target->group, &query)) {
            reassign_target(emitter, target, route->instance == 0 ? nobody : route->session);
            end_target(emitter, target);
        } else {
            deserted = target->group;
        }
    }
}

static bool is_retained(const struct target *target)
{
    return target->message->is_retained && target->group == 0;
}

/* Drops the retained hints that a later one of the same path has superseded. O(targets). */
static void conflate_hints(struct emitter *emitter, struct route *route)
{
    struct hashmap paths;
    struct target *previous, *target = EMIT_ITEM(route->targets.last, target, of_route);
    hashmap_init_trusted(&paths, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
    for (; target != NULL; target = previous) {
        previous = EMIT_ITEM(target->of_route.previous, target, of_route);
        if (!is_retained(target))
            continue;
        struct hashmap_key path = hashmap_key_of_bytes(&paths, emit_message_path(target->message));
        if (hashmap_get(&paths, path) != HASHMAP_NONE)
            free_target(emitter, target);
        else
            (void)hashmap_put(&paths, path, 0); /* without memory, the earlier ones stay */
    }
    hashmap_clear(&paths);
    route->overflowed = 0;
}

/* Drops the targets that are in the window, and with HINTS_EXPIRED all. When memory.hints is full,
 * retained messages still become hints, and take the place of their paths' earlier ones. Those are
 * searched for only when the hints have grown by a sixteenth, so the cost is amortized O(1). */
static void drop_targets(struct emitter *emitter, struct route *route, enum hints_loss loss)
{
    struct target *next,
        *target = loss == HINTS_EXPIRED ? first_target(route) : first_in_window(route);
    uint32_t before = route->targets.count;
    for (; target != NULL; target = next) {
        next = next_target(target);
        if (target->entry == NULL && loss != HINTS_EXPIRED)
            continue;
        if (loss == HINTS_NO_MEMORY && is_retained(target)) {
            route->overflowed++;
            if (hints_store(emitter, target, route->address, 0, HINTS_SHARE_RETAINED))
                continue;
        }
        if (target->entry != NULL)
            target->entry->dropped++;
        end_target(emitter, target);
    }
    if (route->overflowed > route->hints / 16)
        conflate_hints(emitter, route);
    emitter->env.context->counters[COUNTER_emit_unreached] += before - route->targets.count;
    if (route->targets.count < before)
        hints_note_loss(emitter, route->session, loss, before - route->targets.count);
}

static void set_address(struct emitter *emitter, struct route *route, struct emit_message *address)
{
    emit_message_release(&emitter->store.pool, route->address);
    route->address = address;
}

static struct listed_name find_unhosted(const struct emitter *emitter, const struct route *route)
{
    return session_names_find_stub(emitter->env.directory, STUB_UNHOSTED, route->session);
}

/* The session may no longer be listed, or only by a former host that has given up its name. */
static void renew_address(struct emitter *emitter, struct route *route, uint64_t instance)
{
    struct listed_name listed =
        session_names_find(emitter->env.directory, route->session, instance);
    if (listed.instance == 0)
        listed = find_unhosted(emitter, route);
    if (listed.instance == 0 && route->address != NULL)
        listed = hints_decode_address(route->address);
    listed.session = route->session;
    listed.instance = instance != 0 ? instance : listed.instance;
    set_address(emitter, route, hints_encode_address(emitter, &listed, route->expires_ns));
}

static uint64_t end_of_window(const struct emitter *emitter, uint64_t since_ns)
{
    return since_ns + emitter->env.context->config->hint_window_ms * MS_NS;
}

/* Turns the targets in the window into hints, as far as the limits allow. */
static void store_hints(struct emitter *emitter, struct route *route,
                        const struct session_location *at)
{
    struct target *target = first_in_window(route);
    if (route->hints == 0)
        route->expires_ns =
            end_of_window(emitter, at->is_host_down ? at->lost_ns : emit_now_ns(emitter));
    if (target == NULL || emit_now_ns(emitter) >= route->expires_ns)
        return;
    if (route->address == NULL || route->address->expires_ns + RENEWAL_NS < route->expires_ns)
        renew_address(emitter, route, at->instance);
    for (; target != NULL; target = next_target(target)) {
        if (target->entry != NULL &&
            !hints_store(emitter, target, route->address, 0, HINTS_SHARE_NEW))
            return;
        route->has_group_hints = route->has_group_hints || target->group != 0;
    }
}

void session_routes_adopt(struct emitter *emitter, const struct inbox_entry *address,
                          const struct inbox_entry *hint)
{
    const struct session_id session = hints_decode_address(address->message).session;
    struct route *route = session_id_is_none(session) ? NULL : get_route(emitter, session);
    if (route == NULL) {
        hints_note_loss(emitter, session, HINTS_NO_MEMORY, 1);
        return;
    }
    if (route->hints == 0 || route->expires_ns < address->message->expires_ns) {
        route->expires_ns = address->message->expires_ns;
        set_address(emitter, route, emit_message_hold(address->message));
    }
    struct target *target = emit_message_pool_take(&emitter->store.pool, sizeof *target);
    *target = (struct target){.message = hint->message, .group = hint->tag, .level = hint->level};
    append_target(route, target);
    window_charge_target(emitter);
    route->has_group_hints = route->has_group_hints || target->group != 0;
    touch_route(emitter, route);
    if (hints_store(emitter, target, address->message, address->tag, HINTS_SHARE_ADOPTED))
        return;
    hints_note_loss(emitter, session, HINTS_NO_MEMORY, 1);
    free_target(emitter, target);
    free_if_empty(emitter, route);
}

/* Moves the targets to the session that the client has opened in place of this one. */
static void pass_to_heir(struct emitter *emitter, struct route *route,
                         const struct listed_name *heir)
{
    struct route *into = get_route(emitter, heir->session);
    struct target *target;
    if (into == NULL)
        return;
    while ((target = first_target(route)) != NULL) {
        unlink_target(target);
        target->seq = 0;
        target->is_inherited = true;
        append_target(into, target);
    }
    into->hints += route->hints;
    into->has_group_hints = into->has_group_hints || route->has_group_hints;
    into->expires_ns = end_of_window(emitter, emit_now_ns(emitter));
    renew_address(emitter, into, heir->instance);
    route->hints = 0;
    touch_route(emitter, into);
}

/* ---- following the session ---- */

/* Takes all targets out of their transfers. is_refused: the host has accepted none of them. */
static void detach_all(struct route *route, bool is_refused)
{
    for (struct target *target = first_target(route); target != NULL && target->transfer != NULL;
         target = next_target(target)) {
        if (!is_refused && target->transfer->was_sent)
            target->may_have_arrived = true;
        detach_target(target);
    }
    route->unsent = first_target(route);
}

static void park_route(struct emitter *emitter, struct route *route, bool is_refused)
{
    if (route->parked_ns == 0) {
        detach_all(route, is_refused);
        route->parked_ns = emit_now_ns(emitter) + 1;
        emitter->routes.scanned_ns = 0;
    }
    poll_route(emitter, route);
}

static void send_next(struct emitter *emitter, struct route *route, struct emit_peer *peer)
{
    struct target *target = route->unsent;
    target->transfer = transfers_open_for(emitter, peer, target);
    list_append(&target->transfer->targets, &target->of_transfer);
    route->unsent = next_target(target);
}

/* Returns whether the session outlives its node. Any other is addressed only for its groups. */
static bool is_durable(const struct emitter *emitter, const struct route *route, uint64_t instance)
{
    const struct target *target = first_target(route);
    while (route->hints == 0 && target != NULL && target->group != 0)
        target = next_target(target);
    return target != NULL || find_unhosted(emitter, route).instance != 0 ||
           session_names_find(emitter->env.directory, route->session, instance).name.is_durable;
}

/* Puts the unsent targets into transfers. Hints go in slices that leave the link to publishers.
 * Newer messages must not overtake them (O1), and become hints too instead of waiting. */
static void send_targets(struct emitter *emitter, struct route *route, struct emit_peer *peer,
                         const struct session_location *at)
{
    for (uint32_t left = RESUMED_AT_ONCE; route->unsent != NULL; left--) {
        if (route->unsent->entry == NULL && (left == 0 || transfers_is_busy(emitter, peer)))
            break;
        /* A host that has returned may lack a subscription that was made on a lost one. It must
         * keep the message until the copies merge, because its mark will cover it from then on. */
        if (route->unsent->seq != 0 && route->unsent->group == 0)
            route->unsent->is_inherited = at->epoch < at->epoch_highest;
        send_next(emitter, route, peer);
    }
    bool is_stalled = route->idle_ms >= ROUTE_PARKED_MS;
    if ((route->unsent != NULL || is_stalled) && is_durable(emitter, route, at->instance))
        store_hints(emitter, route, at);
    if (is_stalled && route->hints > 0 && emit_now_ns(emitter) >= route->expires_ns) {
        drop_targets(emitter, route, HINTS_EXPIRED);
    } else if (route->unsent != NULL) {
        emitter->routes.scanned_ns = 0;
        poll_route(emitter, route);
    }
}

bool session_routes_has_ended(const struct emitter *emitter, struct session_id session)
{
    const struct session_location at = directory_locate(emitter->env.directory, session);
    return at.instance == 0 ||
           (at.is_host_down && lost_hosts_fate(emitter, session, &at) != FATE_UNREACHABLE);
}

/* Returns whether a session with hints has ended, given that no node lists it. That proves little:
 * it may have moved behind a partition, or be in the file of a node that has yet to start. After a
 * restart, its host is a new member, whose log shows no lag until its first answer. */
static bool was_seen_to_end(const struct emitter *emitter, const struct route *route,
                            const struct listed_name *addressee)
{
    return (route->was_resumed || emit_peer_of(emitter, addressee->instance) != NULL) &&
           !lost_nodes_any_may_return(&emitter->env, 0) &&
           emit_now_ns(emitter) >= route->parked_ns + RESCAN_NS &&
           directory_is_synced(emitter->env.directory) &&
           directory_lag(emitter->env.directory) == 0;
}

/* Returns whether a former host lists the session, and its client has since asked for a fresh one.
 * No other session may inherit from such a listing, which can have outlived the session. */
static bool is_discarded_stub(const struct directory *directory, struct session_id session)
{
    const struct listed_name stub = session_names_find_stub(directory, STUB_MOVED, session);
    const struct listed_name later =
        session_names_find_later(directory, stub.key, stub.name.number);
    return !session_id_equal(later.session, session) &&
           durable_name_discards(&later.name, stub.name.number);
}

/* Ends or moves the targets of a session without a live host, if its fate is known. */
static void follow_fate(struct emitter *emitter, struct route *route,
                        const struct session_location *at)
{
    const struct directory *directory = emitter->env.directory;
    enum session_fate fate =
        at->is_host_down ? lost_hosts_fate(emitter, route->session, at) : FATE_UNREACHABLE;
    struct listed_name addressee = find_unhosted(emitter, route);
    bool is_unlisted = at->instance == 0 && addressee.instance == 0;
    if (route->hints > 0 || (route->is_merging && (is_unlisted || fate == FATE_CONTINUED)))
        addressee = hints_decode_address(route->address);
    else if (fate == FATE_REPLACED ||
             (at->is_host_down && fate == FATE_UNREACHABLE && addressee.instance == 0))
        addressee = session_names_find(directory, route->session, at->instance);
    const struct listed_name heir =
        session_names_find_later(directory, addressee.key, addressee.name.number);
    bool has_heir = heir.instance != 0 && !session_id_equal(heir.session, route->session) &&
                    (route->hints > 0 || !at->is_host_down || fate != FATE_UNREACHABLE ||
                     addressee.name.is_durable);
    /* With a majority, the old session had ended before the new one began. A file has only brought
     * its listing back, and the new one gets the message for its own subscriptions. */
    bool is_outdated = emitter->gate.lease_ns != 0 && route->hints == 0 && !heir.name.is_heir;
    /* The fresh session that discarded it may have ended too, and left only a tombstone. */
    if (has_heir && !is_outdated && !durable_name_discards(&heir.name, addressee.name.number) &&
        fate != FATE_DISCARDED &&
        session_names_find_tombstone(directory, addressee.key, 0) < addressee.name.number) {
        reassign_to_live(emitter, route);
        pass_to_heir(emitter, route, &heir);
    } else if (has_heir || fate != FATE_UNREACHABLE ||
               (addressee.key.bytes == 0 && is_discarded_stub(directory, route->session)) ||
               (is_unlisted &&
                (route->hints == 0 || was_seen_to_end(emitter, route, &addressee)))) {
        end_targets(emitter, route);
    }
}

/* Takes the targets of a parked route out of the window, once they have waited long enough. */
static void review_parked(struct emitter *emitter, struct route *route,
                          const struct session_location *at, bool is_refused)
{
    uint64_t now_ns = emit_now_ns(emitter);
    uint64_t since_ns = at->is_host_down ? at->lost_ns : route->parked_ns;
    bool may_wait = is_refused && now_ns < since_ns + ROUTE_REFUSED_MS * MS_NS;
    if (route->hints == 0 && now_ns < since_ns + ROUTE_PARKED_MS * MS_NS &&
        (at->instance != 0 || find_unhosted(emitter, route).instance == 0))
        return;
    reassign_to_live(emitter, route);
    if (!is_durable(emitter, route, at->instance)) {
        if (!may_wait)
            end_targets(emitter, route);
        return;
    }
    store_hints(emitter, route, at);
    if (!may_wait)
        drop_targets(emitter, route, now_ns < route->expires_ns ? HINTS_NO_MEMORY : HINTS_EXPIRED);
    /* Nobody waits for hints, so the sweep is enough. A refusal ends within moments, however, and
     * the session then accepts what their publishers have sent through other nodes since. */
    if (route->hints == route->targets.count && !may_wait)
        move_route(route, NULL);
}

/* Returns the peer to which targets were sent, or NULL if the route is parked or has ended. */
static struct emit_peer *dispatch_route(struct emitter *emitter, struct route *route)
{
    struct session_location at = directory_locate(emitter->env.directory, route->session);
    if (at.is_host_down && at.lost_ns == 0) /* its shard is still being pulled */
        at.lost_ns = emit_now_ns(emitter);
    struct emit_peer *peer = at.is_host_down ? NULL : emit_peer_of(emitter, at.instance);
    bool has_moved = at.instance != route->instance || at.epoch != route->epoch;
    bool flows = peer != NULL && (has_moved || route->parked_ns == 0);
    if (flows) {
        move_route(route, NULL);
        if (has_moved) {
            detach_all(route, false);
            route->idle_ms = 0;
        }
        route->instance = at.instance;
        route->epoch = at.epoch;
        route->parked_ns = 0;
        route->was_resumed = route->hints > 0;
        send_targets(emitter, route, peer, &at);
    } else {
        park_route(emitter, route, false);
        route->was_resumed = route->was_resumed && !at.is_host_down;
        if (peer == NULL)
            route->instance = 0; /* if the same host returns, it is sent everything again */
        if (peer == NULL && !routing_pause_is_active(emitter))
            follow_fate(emitter, route, &at);
        review_parked(emitter, route, &at, peer != NULL);
    }
    route->is_swept = false;
    free_if_empty(emitter, route);
    return flows ? peer : NULL;
}

void session_routes_wake(struct emitter *emitter, struct session_id session)
{
    struct route *route = emit_route_of(emitter, session);
    if (route != NULL)
        touch_route(emitter, route);
}

void session_routes_dispatch(struct emitter *emitter, session_routes_peer_fn *opened,
                             uint32_t *budget)
{
    struct route *route;
    while (*budget > 0 && (route = EMIT_ITEM(emitter->routes.touched.first, route, link)) != NULL) {
        --*budget;
        struct emit_peer *peer = dispatch_route(emitter, route);
        if (peer != NULL)
            opened(emitter, peer);
    }
}

void session_routes_refuse(struct emitter *emitter, const struct transfer *transfer,
                           const struct emit_exception *exception)
{
    const struct route *route = emit_route_of(emitter, exception->session);
    struct target *target = route == NULL ? NULL : first_target(route);
    for (; target != NULL && target->transfer == transfer; target = next_target(target)) {
        if (target->group == exception->group)
            target->refusal = exception->code;
    }
}

void session_routes_note_merge(struct emitter *emitter, struct session_id session, uint64_t host)
{
    const struct directory *directory = emitter->env.directory;
    struct route *route = emit_route_of(emitter, session);
    const struct listed_name own = session_names_find(directory, session, host);
    const struct listed_name rival = session_names_find_later(directory, own.key, own.name.number);
    if (route == NULL || route->hints > 0 || !own.name.is_durable || rival.instance == 0 ||
        session_id_equal(rival.session, session))
        return;
    route->is_merging = true;
    route->expires_ns = end_of_window(emitter, emit_now_ns(emitter));
    renew_address(emitter, route, host);
}

void session_routes_acknowledged(struct emitter *emitter, struct transfer *transfer)
{
    struct target *target;
    while ((target = EMIT_ITEM(transfer->targets.first, target, of_transfer)) != NULL) {
        struct route *route = target->route;
        if (target->refusal == ERROR_MOVED) {
            session_routes_note_merge(emitter, route->session, route->instance);
            park_route(emitter, route, true);
            continue;
        }
        if (target->refusal != ERROR_OK && target->group != 0) {
            groups_avoid(emitter, target->group, route->session);
            reassign_target(emitter, target, route->session);
        } else if (target->refusal != ERROR_OK && target->entry == NULL) {
            bool is_full = target->refusal == ERROR_LIMIT_REACHED;
            hints_note_loss(emitter, route->session, is_full ? HINTS_INBOX_FULL : HINTS_UNWANTED,
                            1);
        } else if (target->refusal == ERROR_LIMIT_REACHED) {
            target->entry->dropped++;
        }
        route->idle_ms = 0;
        if (route->hints > 0)
            route->expires_ns = end_of_window(emitter, emit_now_ns(emitter));
        end_target(emitter, target);
        free_if_empty(emitter, route);
    }
}

void session_routes_lost(struct emitter *emitter, struct transfer *transfer)
{
    const struct target *target;
    while ((target = EMIT_ITEM(transfer->targets.first, target, of_transfer)) != NULL) {
        target->route->instance = 0;
        park_route(emitter, target->route, false);
    }
}

/* Touches a slice of the polled routes, if the directory has changed or some time has passed. */
static void poll_routes(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct list *polled = &emitter->routes.polled;
    uint32_t *left = &emitter->routes.poll_left;
    uint64_t hash = directory_content_hash(emitter->env.directory), now_ns = emit_now_ns(emitter);
    uint64_t pause_ms = POLL_MS + polled->count / 1000;
    *left = *left < polled->count ? *left : polled->count;
    if (polled->count == 0)
        return;
    if (*left == 0 && (hash != emitter->routes.directory_hash || emitter->routes.scanned_ns == 0 ||
                       now_ns - emitter->routes.scanned_ns >= RESCAN_NS)) {
        emitter->routes.directory_hash = hash;
        emitter->routes.scanned_ns = now_ns;
        *left = polled->count;
    }
    for (uint32_t i = 0; *left != 0 && i < REVIEWED_AT_ONCE; i++, --*left)
        touch_route(emitter, CONTAINER_OF(polled->first, struct route, link));
    emit_wake_in(emitter, EMIT_TIMER_ROUTES, poll_routes, *left > 0 ? 1 : pause_ms);
}

/* Visits a slice of all routes, and touches those that are stalled or have hints. Idle time is
 * counted in sweeps, so that a pause of this node does not add to it. */
static void sweep_routes(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    const struct slots *routes = &emitter->routes.slots;
    uint32_t pause_ms = SWEEP_MS + routes->count / SWEPT_PER_PAUSE_MS;
    struct route *route = NULL;
    for (uint32_t i = 0; i < REVIEWED_AT_ONCE && routes->count > 0 &&
                         (route = slots_next(routes, &emitter->routes.sweep_cursor)) != NULL;
         i++) {
        route->is_swept = route->hints > 0 || route->idle_ms >= ROUTE_PARKED_MS;
        route->idle_ms += route->idle_ms < ROUTE_PARKED_MS ? pause_ms : 0;
        if (route->is_swept)
            touch_route(emitter, route);
    }
    if (route == NULL)
        emitter->routes.sweep_cursor = 0;
    if (routes->count > 0)
        emit_wake_in(emitter, EMIT_TIMER_SWEEP, sweep_routes, route == NULL ? pause_ms : 1);
}
