/* session_routes.c - the receiver drops whatever is not above its high-water mark, so:
 *
 * (O1) The targets of a route ascend by seq, and reach each host in that order.
 * (O2) Either all targets of a route are in transfers to its host, or none is (it is parked).
 *      While it is touched, the newest ones await session_routes_dispatch. */
#include "mesh/emit/session_routes.h"

#include "mesh/emit/groups.h"
#include "mesh/emit/transfers.h"
#include "mesh/emit/window.h"

#define PARKED_NS (10000 * MS_NS)  /* longer than a handover or an adoption may take */
#define REFUSED_NS (70000 * MS_NS) /* longer than a former host lists a session that has moved */
#define RESCAN_NS (250 * MS_NS)

enum {
    POLL_MS = 5,      /* how often parked routes compare the directory's hash */
    TICK_MS = 100,    /* the unit of continued_sessions.ticks */
    VERDICT_MS = 500, /* an adopter learns of a node's death at most this much earlier */
    HOPS_MAX = 8,     /* members that may refuse a message before it is dropped */
};

void session_routes_init(struct emitter *emitter)
{
    struct context *context = emitter->env.context;
    slots_init(&emitter->routes.slots, &context->memory);
    hashmap_init_trusted(&emitter->routes.by_session, &context->memory, MEMORY_INBOXES,
                         random_u64(&context->random));
    for (int i = 0; i < 2; i++) {
        struct continued_sessions *continued = &emitter->routes.continued[i];
        uint64_t salt = emitter->routes.by_session.salt;
        hashmap_init_trusted(&continued->epochs, &context->memory, MEMORY_TABLES, salt);
        hashmap_init_trusted(&continued->ticks, &context->memory, MEMORY_TABLES, salt);
    }
}

static void forget_continued(struct continued_sessions *continued)
{
    hashmap_clear(&continued->epochs);
    hashmap_clear(&continued->ticks);
}

static struct hashmap_key key_of(struct session_id session)
{
    return (struct hashmap_key){.high = session.instance, .low = session.serial};
}

static struct route *find_route(const struct emitter *emitter, struct session_id session)
{
    uint32_t number = hashmap_get(&emitter->routes.by_session, key_of(session));
    return number == HASHMAP_NONE ? NULL : slots_get(&emitter->routes.slots, number);
}

static struct target *first_target(const struct route *route)
{
    return EMIT_ITEM(route->targets.first, target, of_route);
}

static struct target *next_target(const struct target *target)
{
    return EMIT_ITEM(target->of_route.next, target, of_route);
}

static void unlink_route(struct emitter *emitter, struct route *route)
{
    if (route->is_touched || route->parked_ns != 0)
        list_remove(route->is_touched ? &emitter->routes.touched : &emitter->routes.parked,
                    &route->link);
    route->is_touched = false;
}

static void touch_route(struct emitter *emitter, struct route *route)
{
    unlink_route(emitter, route);
    route->is_touched = true;
    list_append(&emitter->routes.touched, &route->link);
}

static void detach_target(struct target *target)
{
    if (target->transfer != NULL)
        list_remove(&target->transfer->targets, &target->of_transfer);
    target->transfer = NULL;
    target->refusal = ERROR_OK;
}

/* Frees a target, and with the last one its route. */
static void free_target(struct emitter *emitter, struct target *target)
{
    struct route *route = target->route;
    detach_target(target);
    list_remove(&route->targets, &target->of_route);
    emitter->window.bytes -= sizeof *target;
    emit_message_pool_release(&emitter->store.pool, target);
    if (route->targets.count > 0)
        return;
    unlink_route(emitter, route);
    hashmap_remove(&emitter->routes.by_session, key_of(route->session));
    slots_remove(&emitter->routes.slots, route->number);
    emit_message_pool_release(&emitter->store.pool, route);
}

void session_routes_clear(struct emitter *emitter)
{
    const struct route *route;
    for (uint32_t number = 0; (route = slots_next(&emitter->routes.slots, &number)) != NULL;) {
        for (unsigned left = route->targets.count; left > 0; left--)
            free_target(emitter, first_target(route));
    }
    slots_clear(&emitter->routes.slots);
    hashmap_clear(&emitter->routes.by_session);
    forget_continued(&emitter->routes.continued[0]);
    forget_continued(&emitter->routes.continued[1]);
}

static struct route *get_route(struct emitter *emitter, struct session_id session)
{
    struct route *route = find_route(emitter, session);
    if (route != NULL)
        return route;
    route = emit_message_pool_take(&emitter->store.pool, sizeof *route);
    route->session = session;
    if (slots_add(&emitter->routes.slots, route, &route->number)) {
        if (!hashmap_put(&emitter->routes.by_session, key_of(session), route->number))
            require_memory_failed();
        return route;
    }
    emit_message_pool_release(&emitter->store.pool, route);
    return NULL;
}

void session_routes_add(struct emitter *emitter, struct window_entry *entry,
                        struct session_id session, uint64_t group, uint8_t level)
{
    struct route *route = get_route(emitter, session);
    if (route == NULL) {
        entry->dropped++;
        return;
    }
    struct target *target = EMIT_ITEM(route->targets.last, target, of_route);
    bool is_continued = target != NULL && target->entry == entry;
    /* An entry chooses one member of each group, so only other subscriptions can overlap. */
    for (; group == 0 && target != NULL && target->entry == entry;
         target = EMIT_ITEM(target->of_route.previous, target, of_route)) {
        if (target->group == group) { /* overlapping subscriptions */
            target->level = level > target->level ? level : target->level;
            return;
        }
    }
    target = emit_message_pool_take(&emitter->store.pool, sizeof *target);
    *target = (struct target){.entry = entry,
                              .route = route,
                              .group = group,
                              .level = level,
                              .is_continued = is_continued};
    list_append(&route->targets, &target->of_route);
    entry->pending++;
    emitter->window.bytes += sizeof *target;
    touch_route(emitter, route);
}

static void end_target(struct emitter *emitter, struct target *target)
{
    struct window_entry *entry = target->entry;
    free_target(emitter, target);
    window_release(emitter, entry);
}

/* Passes a group's message to another member. Its publisher waits for that one. */
static void reassign_target(struct emitter *emitter, const struct target *target)
{
    struct window_entry *entry = target->entry;
    if (entry->hops >= HOPS_MAX) {
        entry->dropped++;
        count(emitter->env.context, COUNTER_emit_dropped_inbox);
        return;
    }
    struct window_entry *reassigned = window_reassign(emitter, entry->message, target->group,
                                                      entry->level, target->route->session);
    reassigned->hops = (uint8_t)(entry->hops + 1);
    reassigned->parent = entry;
    reassigned->is_after_overflow =
        entry->is_after_overflow || target->refusal == ERROR_LIMIT_REACHED;
    entry->pending++;
}

/* Ends the targets of a route whose session has ended or (is_unreached) has not accepted them. With
 * may_wait, it ends only those that another member can take. */
static void give_up(struct emitter *emitter, struct route *route, bool is_unreached, bool may_wait)
{
    struct target *next;
    for (struct target *target = first_target(route); target != NULL; target = next) {
        next = next_target(target);
        if (target->group != 0 && (target->level < EMIT_EXACTLY_ONCE || !target->may_have_arrived))
            reassign_target(emitter, target);
        else if (may_wait)
            continue;
        else if (is_unreached || target->group != 0)
            count(emitter->env.context, COUNTER_emit_unreached);
        end_target(emitter, target);
    }
}

/* Takes all targets out of their transfers. is_refused: the host has accepted none of them. */
static void detach_all(struct route *route, bool is_refused)
{
    for (struct target *target = first_target(route); target != NULL;
         target = next_target(target)) {
        if (!is_refused && target->transfer != NULL && target->transfer->was_sent)
            target->may_have_arrived = true;
        detach_target(target);
    }
}

static deadline_fn review_parked;

static void park_route(struct emitter *emitter, struct route *route, bool is_refused)
{
    unlink_route(emitter, route);
    if (route->parked_ns == 0) {
        detach_all(route, is_refused);
        route->parked_ns = emit_now_ns(emitter) + 1;
        emitter->routes.scanned_ns = 0;
    }
    list_append(&emitter->routes.parked, &route->link);
    emit_wake_in(emitter, EMIT_TIMER_ROUTES, review_parked, POLL_MS);
}

/* Puts the targets that are not on their way into transfers. */
static void send_targets(struct emitter *emitter, struct route *route, struct emit_peer *peer)
{
    struct target *target = NULL;
    for (struct target *at = EMIT_ITEM(route->targets.last, target, of_route);
         at != NULL && at->transfer == NULL;
         at = EMIT_ITEM(at->of_route.previous, target, of_route))
        target = at;
    for (; target != NULL; target = next_target(target)) {
        target->transfer = transfers_open(emitter, peer, target->entry);
        list_append(&target->transfer->targets, &target->of_transfer);
    }
}

/* Returns a time as a hashmap value, which wraps after 13 years. */
static uint32_t tick_of(uint64_t ns)
{
    return (uint32_t)(ns / (TICK_MS * MS_NS) % HASHMAP_NONE);
}

void session_routes_note_continued(struct emitter *emitter, struct session_id session,
                                   uint32_t epoch)
{
    struct continued_sessions *maps = emitter->routes.continued;
    if (emit_now_ns(emitter) >= emitter->routes.continued_ns) {
        const struct continued_sessions newer = maps[0];
        forget_continued(&maps[1]);
        maps[0] = maps[1];
        maps[1] = newer;
        emitter->routes.continued_ns = emit_now_ns(emitter) + PARKED_NS;
    }
    /* Without memory, its routes wait. */
    if (epoch != HASHMAP_NONE && hashmap_put(&maps[0].epochs, key_of(session), epoch))
        (void)hashmap_put(&maps[0].ticks, key_of(session), tick_of(emit_now_ns(emitter)));
}

bool session_routes_has_ended(const struct emitter *emitter, struct session_id session)
{
    struct session_location at = directory_locate(emitter->env.directory, session);
    for (int i = 0; i < 2 && at.is_host_down; i++) {
        const struct continued_sessions *continued = &emitter->routes.continued[i];
        uint32_t tick = hashmap_get(&continued->ticks, key_of(session));
        /* An adoption before this loss happened in a partition, which the host has outlived. */
        if (tick != HASHMAP_NONE && (uint64_t)tick + VERDICT_MS / TICK_MS >= tick_of(at.lost_ns) &&
            hashmap_get(&continued->epochs, key_of(session)) >= at.epoch)
            return true;
    }
    return at.instance == 0;
}

/* Returns the peer to which targets were sent, or NULL if the route is parked or has ended. */
static struct emit_peer *dispatch_route(struct emitter *emitter, struct route *route)
{
    struct session_location at = directory_locate(emitter->env.directory, route->session);
    struct emit_peer *peer = at.is_host_down ? NULL : emit_peer_of(emitter, at.instance);
    bool has_moved = at.instance != route->instance || at.epoch != route->epoch;
    if (peer != NULL && (has_moved || route->parked_ns == 0)) {
        unlink_route(emitter, route);
        if (has_moved)
            detach_all(route, false);
        route->instance = at.instance;
        route->epoch = at.epoch;
        route->parked_ns = 0;
        send_targets(emitter, route, peer);
        return peer;
    }
    park_route(emitter, route, false);
    if (peer == NULL)
        route->instance = 0; /* if the same host returns, it is sent everything again */
    uint64_t since_ns = at.is_host_down ? at.lost_ns : route->parked_ns;
    bool has_ended = session_routes_has_ended(emitter, route->session);
    if (has_ended || emit_now_ns(emitter) >= since_ns + PARKED_NS)
        give_up(emitter, route, !has_ended,
                peer != NULL && emit_now_ns(emitter) < since_ns + REFUSED_NS);
    return NULL;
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
    const struct route *route = find_route(emitter, exception->session);
    struct target *target = route == NULL ? NULL : first_target(route);
    for (; target != NULL && target->transfer == transfer; target = next_target(target)) {
        if (target->group == exception->group)
            target->refusal = exception->code;
    }
}

void session_routes_acknowledged(struct emitter *emitter, struct transfer *transfer)
{
    struct target *target;
    while ((target = EMIT_ITEM(transfer->targets.first, target, of_transfer)) != NULL) {
        if (target->refusal == ERROR_MOVED) {
            park_route(emitter, target->route, true);
            continue;
        }
        if (target->refusal != ERROR_OK && target->group != 0) {
            groups_avoid(emitter, target->group, target->route->session);
            reassign_target(emitter, target);
        } else if (target->refusal == ERROR_LIMIT_REACHED) {
            target->entry->dropped++;
        }
        end_target(emitter, target);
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

/* Reviews the parked routes, before session_routes_dispatch. */
static void review_parked(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct list *parked = &emitter->routes.parked;
    uint64_t hash = directory_content_hash(emitter->env.directory), now_ns = emit_now_ns(emitter);
    if (parked->count == 0)
        return;
    /* A scan takes about a millisecond for 10,000 routes. */
    emit_wake_in(emitter, EMIT_TIMER_ROUTES, review_parked, POLL_MS + parked->count / 1000);
    if (hash == emitter->routes.directory_hash && emitter->routes.scanned_ns != 0 &&
        now_ns - emitter->routes.scanned_ns < RESCAN_NS)
        return;
    emitter->routes.directory_hash = hash;
    emitter->routes.scanned_ns = now_ns;
    while (parked->first != NULL)
        touch_route(emitter, EMIT_ITEM(parked->first, route, link));
}
