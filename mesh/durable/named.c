/* named.c - a session is tracked by counters, and encoded only when a stream needs it. So a change
 * costs O(1), and one that is undone before the next write is never written. */
#include "mesh/durable/named.h"

#include "mesh/durable/name_index.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/replica_state.h"
#include "mesh/durable/storage/unhosted.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/service_base/lost_nodes.h"

static size_t by_slot_bytes(const struct durable *durable)
{
    return sessions_capacity(durable->env.sessions) * sizeof(struct named *);
}

bool named_init_table(struct durable *durable, uint64_t salt)
{
    struct memory *memory = &durable->env.context->memory;
    slots_init(&durable->table.named, memory);
    hashmap_init_trusted(&durable->table.by_handle, memory, MEMORY_TABLES, salt);
    hashmap_init_trusted(&durable->table.by_key, memory, MEMORY_TABLES, salt);
    hashmap_init_trusted(&durable->table.replicas_by_key, memory, MEMORY_TABLES, salt);
    hashmap_init_trusted(&durable->table.offered, memory, MEMORY_TABLES, salt);
    durable->table.by_slot = memory_new(memory, MEMORY_TABLES, by_slot_bytes(durable));
    return durable->table.by_slot != NULL;
}

void named_clear_table(struct durable *durable)
{
    slots_clear(&durable->table.named);
    hashmap_clear(&durable->table.by_handle);
    hashmap_clear(&durable->table.by_key);
    hashmap_clear(&durable->table.replicas_by_key);
    hashmap_clear(&durable->table.offered);
    memory_free(&durable->env.context->memory, MEMORY_TABLES, durable->table.by_slot,
                by_slot_bytes(durable));
}

static struct hashmap_key handle_key(uint64_t source, uint64_t handle)
{
    return (struct hashmap_key){.high = source, .low = handle};
}

static struct hashmap_key own_key(const struct durable *durable, uint64_t handle)
{
    return handle_key(durable->env.context->instance, handle);
}

static struct hashmap_key replica_key(const struct durable_peer *source, uint64_t handle)
{
    return handle_key(source == NULL ? 0 : source->instance, handle);
}

static bool reserve_indexes(struct durable *durable)
{
    return hashmap_reserve(&durable->table.by_handle, durable->table.by_handle.count + 1) &&
           hashmap_reserve(&durable->table.by_key, durable->table.by_key.count + 1);
}

static void wake_session(struct deadline *due)
{
    named_wake(due->owner, CONTAINER_OF(due, struct named, timer));
}

static struct named *allocate(struct durable *durable)
{
    struct memory *memory = &durable->env.context->memory;
    struct named *named =
        reserve_indexes(durable) ? memory_new(memory, MEMORY_TABLES, sizeof *named) : NULL;
    if (named == NULL || !slots_add(&durable->table.named, named, &named->slot)) {
        memory_free(memory, MEMORY_TABLES, named, sizeof *named);
        return NULL;
    }
    named->handle = durable_new_handle(durable);
    named->record_count = named->keys_count = 1;
    named->timer = deadline_make_bulk(wake_session, durable);
    return named;
}

struct named *named_new_replica(struct durable *durable, struct durable_peer *source,
                                uint64_t source_handle)
{
    struct hashmap *by_key = &durable->table.replicas_by_key;
    struct named *named = hashmap_reserve(by_key, by_key->count + 1) ? allocate(durable) : NULL;
    if (named == NULL)
        return NULL;
    named->replica = (struct replica_part){.source = source, .source_handle = source_handle};
    inbox_init(&named->replica.inbox, 1);
    require(
        hashmap_put(&durable->table.by_handle, replica_key(source, source_handle), named->slot));
    if (source != NULL)
        source->in.replicas++;
    else
        named->handle = source_handle; /* later blocks of the file continue it */
    return named;
}

static void index_hosted(struct durable *durable, struct named *named, struct session *session)
{
    named->session = session;
    named->id = session->id;
    named->host = (struct hosted_part){.life = HOST_OFFLINE,
                                       .jumped_ms = durable->env.context->clock.jumped_ms};
    require(hashmap_put(&durable->table.by_handle, own_key(durable, named->handle), named->slot));
    require(hashmap_put(&durable->table.by_key, name_index_hash(&named->key), named->slot));
    durable->table.by_slot[session->slot] = named;
    durable->env.context->counters[COUNTER_sessions_offline]++;
    named_recipient(durable, named)->is_tracked = true;
    named_inbox(durable, named)->marks.drops_gaps = durable->quorum.is_majority;
    named_recipient(durable, named)->link_breaks = durable->emitter->receiver.link_breaks;
    durable_tick_in(durable, 0);
}

struct named *named_new_hosted(struct durable *durable, struct session *session,
                               const struct name_key *key)
{
    struct named *named = allocate(durable);
    if (named == NULL)
        return NULL;
    named->key = *key;
    index_hosted(durable, named, session);
    return named;
}

void named_keep(struct durable *durable, struct span *kept, struct span bytes)
{
    struct memory *memory = &durable->env.context->memory;
    memory_free(memory, MEMORY_INBOXES, (void *)(uintptr_t)kept->data, kept->bytes);
    *kept = (struct span){0};
    if (bytes.bytes == 0)
        return;
    uint8_t *copy = memory_new(memory, MEMORY_INBOXES, bytes.bytes);
    require_memory(copy);
    *kept = span_of(memcpy(copy, bytes.data, bytes.bytes), bytes.bytes);
}

static void unlink_replica(struct durable *durable, struct named *named)
{
    struct named *at = named_first_replica(durable, &named->key), *next = named->replica.next;
    named->replica.next = NULL;
    if (at == named) {
        hashmap_remove(&durable->table.replicas_by_key, name_index_hash(&named->key));
        if (next != NULL &&
            !hashmap_put(&durable->table.replicas_by_key, name_index_hash(&named->key), next->slot))
            require_memory_failed();
        return;
    }
    while (at != NULL && at->replica.next != named)
        at = at->replica.next;
    if (at != NULL)
        at->replica.next = next;
}

void named_set_key(struct durable *durable, struct named *named, const struct name_key *key)
{
    if (memcmp(&named->key, key, sizeof *key) == 0)
        return;
    unlink_replica(durable, named);
    named->key = *key;
    named->replica.next = named_first_replica(durable, key);
    if (!hashmap_put(&durable->table.replicas_by_key, name_index_hash(key), named->slot))
        require_memory_failed();
}

/* Frees the replica's part, except its inbox. */
static void clear_replica(struct durable *durable, struct named *named)
{
    struct replica_part *replica = &named->replica;
    unhosted_withdraw(durable, named);
    named_set_replica_state(durable, named, REPLICA_FOLLOWING, 0);
    unlink_replica(durable, named);
    if (replica->offered_ns != 0)
        hashmap_remove(&durable->table.offered, own_key(durable, named->handle));
    adoption_forget_replica(&durable->adoption, replica);
    hint_queues_forget_replica(&durable->hints, replica);
    named_keep(durable, &replica->record, (struct span){0});
    named_keep(durable, &replica->intents, (struct span){0});
    hashmap_remove(&durable->table.by_handle, replica_key(replica->source, replica->source_handle));
    if (replica->source != NULL)
        replica->source->in.replicas--;
}

bool named_promote(struct durable *durable, struct named *named, struct session *session)
{
    if (!reserve_indexes(durable))
        return false;
    struct inbox *inbox = &durable->emitter->recipients.by_slot[session->slot]->inbox;
    inbox_clear(&durable->emitter->store, inbox);
    *inbox = named->replica.inbox;
    recipient_charge(durable->emitter, recipient_find(durable->emitter, session));
    clear_replica(durable, named);
    index_hosted(durable, named, session);
    return true;
}

static void set_dirty(struct named *named, struct list *list)
{
    struct hosted_part *host = &named->host;
    if (host->dirty != NULL)
        list_remove(host->dirty, &host->in_dirty);
    if (list != NULL)
        list_append(list, &host->in_dirty);
    host->dirty = list;
}

bool named_must_release(const struct durable *durable, const struct named *named)
{
    /* A connection that ends before it has passed so many positions leaves the task to the next. */
    enum { RELEASED_MIN = 64 };
    const struct recipient *recipient = named_recipient(durable, named);
    uint64_t until = recipient->releases_until;
    /* The client may have had another session behind a partition, which has ended there. */
    bool was_apart =
        named->host.connected_ns != 0 && named->host.connected_ns < durable->node.reunion_ns;
    return named->host.must_release || was_apart ||
           (until != 0 && recipient->inbox.first < until - EMIT_POSITIONS_SPAN + RELEASED_MIN);
}

uint64_t named_retry_origins(const struct durable *durable, const struct named *named,
                             bool needs_all)
{
    uint64_t origins = 0;
    /* Retries are answered in order, so the search ends soonest from the back. */
    for (struct list_node *at = named_recipient(durable, named)->keys.last;
         at != NULL && durable->env.context->config->min_members > 1; at = at->previous) {
        uint64_t origin = CONTAINER_OF(at, struct window_key, of_recipient)->origin;
        if (origin != 0 && origin != durable->env.context->instance)
            origins |= durable_origin_bit(origin);
        if (origins != 0 && !needs_all)
            break;
    }
    return origins;
}

void named_note_contest(struct durable *durable, struct named *named, bool is_contested)
{
    struct hosted_part *host = &named->host;
    durable->table.contested -= host->contested_ns != 0;
    if (!is_contested)
        host->contested_ns = 0;
    else if (host->contested_ns == 0)
        host->contested_ns = durable_now_ns(durable);
    durable->table.contested += host->contested_ns != 0;
}

void named_clear_overdue(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    durable->env.context->counters[COUNTER_sessions_overdue] -= host->overdue.since_ns != 0;
    expiry_cancel_wait(&durable->overdue, &host->overdue);
    host->overdue = (struct overdue){0};
    bool was_overdue = named->session->is_overdue;
    named->session->is_overdue = false;
    if (was_overdue && named->session->quota.account != NULL)
        quotas_assign(&durable->env.sessions->quotas, named->session);
}

static void clear_hosted(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    host->is_stored = false;
    durable->table.contested -= host->contested_ns != 0;
    named_update_gauge(durable, named);
    durable->env.context->counters[COUNTER_sessions_offline] -= host->life != HOST_CONNECTED;
    set_dirty(named, NULL);
    replicator_cancel_placement(&durable->replicator, host);
    list_remove(&durable->table.awake, &host->in_awake);
    named_clear_overdue(durable, named);
    hashmap_remove(&durable->table.by_handle, own_key(durable, named->handle));
    hashmap_remove(&durable->table.by_key, name_index_hash(&named->key));
    durable->table.by_slot[named->session->slot] = NULL;
    named_recipient(durable, named)->is_tracked = false;
}

void named_drop_from_file(struct durable *durable, struct named *named)
{
    bool has_moved = named->session != NULL && named->host.reason == CLOSE_REASON_MOVED;
    if (named->is_in_file && durable->departure.is_draining && has_moved) {
        departure_defer_drop(&durable->departure, durable->emitter, named->handle);
    } else if (named->is_in_file) {
        session_file_drop(&durable->file, named->handle);
    }
    session_file_unqueue(&durable->file, named);
    named->is_in_file = false;
    named->saved = (struct state_cursor){0};
}

void named_destroy(struct durable *durable, struct named *named)
{
    struct context *context = durable->env.context;
    if (named->session != NULL) {
        clear_hosted(durable, named);
    } else {
        inbox_stage_discard(durable, &named->replica.inbox);
        clear_replica(durable, named);
    }
    named_drop_from_file(durable, named);
    for (struct inbox_walk *walk = named->walks; walk != NULL; walk = walk->next)
        walk->named = NULL;
    timer_wheel_cancel(context->deadlines, &named->timer);
    slots_remove(&durable->table.named, named->slot);
    memory_free(&context->memory, MEMORY_TABLES, named, sizeof *named);
}

static struct named *find(const struct durable *durable, const struct hashmap *map,
                          struct hashmap_key key)
{
    uint32_t slot = hashmap_get(map, key);
    return slot == HASHMAP_NONE ? NULL : slots_get(&durable->table.named, slot);
}

struct named *named_find_replica(const struct durable *durable, const struct durable_peer *source,
                                 uint64_t source_handle)
{
    return find(durable, &durable->table.by_handle, replica_key(source, source_handle));
}

struct named *named_find_handle(const struct durable *durable, uint64_t handle)
{
    return find(durable, &durable->table.by_handle,
                own_key(durable, handle & ~TRANSFER_HANDLE_BIT));
}

struct named *named_find_key(const struct durable *durable, const struct name_key *key)
{
    return find(durable, &durable->table.by_key, name_index_hash(key));
}

struct named *named_first_replica(const struct durable *durable, const struct name_key *key)
{
    return find(durable, &durable->table.replicas_by_key, name_index_hash(key));
}

struct named *named_find_orphan(const struct durable *durable, const struct name_key *key)
{
    struct named *named = named_first_replica(durable, key);
    while (named != NULL && !replica_state_is_orphan(&named->replica))
        named = named->replica.next;
    return named;
}

bool named_note_offer(struct durable *durable, struct named *named)
{
    if (named->replica.offered_ns == 0 &&
        !hashmap_put(&durable->table.offered, own_key(durable, named->handle), named->slot))
        return false;
    named->replica.offered_ns = durable_now_ns(durable);
    return true;
}

struct named *named_find_offered(const struct durable *durable, uint64_t handle)
{
    return find(durable, &durable->table.offered, own_key(durable, handle));
}

struct named_login *named_find_login(const struct durable *durable, const struct name_key *key)
{
    uint32_t slot = hashmap_get(&durable->logins.by_key, name_index_hash(key));
    return slot == HASHMAP_NONE ? NULL : slots_get(&durable->logins.all, slot);
}

void named_continue_scan(struct durable *durable, struct named_scan *scan,
                         void (*visit)(struct durable *durable, struct named *named))
{
    enum { VISITED_AT_ONCE = 1024 }; /* up to two milliseconds of work */
    bool is_admitted = scan->is_running && durable_admit_slice(durable, &scan->round);
    for (uint32_t left = VISITED_AT_ONCE; is_admitted && scan->is_running && left > 0; left--) {
        outbox_charge(durable->env.context->outbox, VISIT_WORK);
        struct named *named = slots_next(&durable->table.named, &scan->slot);
        scan->is_running = named != NULL;
        if (named != NULL)
            visit(durable, named);
    }
    if (scan->is_running)
        durable_tick_in(durable, 0);
}

/* ---- changes ---- */

void named_mark_unsaved(struct durable *durable, struct named *named)
{
    if (durable->env.context->config->persists_topics)
        session_file_queue(&durable->file, named);
}

void named_changed(struct durable *durable, struct named *named, unsigned change)
{
    struct hosted_part *host = &named->host;
    struct recipient *recipient = named_recipient(durable, named);
    recipient->version = ++named->version;
    named->record_count += (change & RECIPIENT_CHANGED_RECORD) != 0;
    named->keys_count += (change & RECIPIENT_CHANGED_KEYS) != 0;
    if (!host->is_stored)
        return;
    named_mark_unsaved(durable, named);
    const struct mesh_config *config = durable->env.context->config;
    if (host->holder_count == 0 && !host->must_place && !named_commit_is_blocked(durable) &&
        !config->syncs_always && !(config->syncs_alone && named->session->is_durable) &&
        durable->quorum.replicas == 0)
        return;
    if ((change & RECIPIENT_CHANGED_LAZILY) == 0) {
        if (host->dirty != &durable->table.urgent)
            set_dirty(named, &durable->table.urgent);
        recipient->ticket = durable_take_ticket(durable);
    } else if (host->dirty == NULL) {
        if (durable->table.lazy.count == 0) {
            durable->table.lazy_ns = durable_now_ns(durable) + REPLICA_LAZY_MS * MS_NS;
            durable_tick_in(durable, REPLICA_LAZY_MS);
        }
        set_dirty(named, &durable->table.lazy);
    }
}

void named_begin_walk(struct named *named, struct inbox_walk *walk)
{
    walk->named = named;
    walk->next = named->walks;
    named->walks = walk;
}

void named_end_walk(struct inbox_walk *walk)
{
    if (walk->named == NULL)
        return;
    struct inbox_walk **at = &walk->named->walks;
    while (*at != walk)
        at = &(*at)->next;
    *at = walk->next;
    walk->named = NULL;
}

void named_restart_walks(struct named *named)
{
    named->saved = (struct state_cursor){0};
    for (struct inbox_walk *walk = named->walks; walk != NULL; walk = walk->next)
        walk->position = 0;
}

void named_rewrite(struct durable *durable, struct named *named)
{
    named_restart_walks(named);
    named->host.replicated = (struct state_cursor){0};
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_KEYS);
}

static bool has_departed(const struct durable *durable, uint64_t instance)
{
    const struct durable_peer *peer = durable_peer_of(durable, instance);
    return peer != NULL ? peer->is_gone : !lost_nodes_may_return(&durable->env, instance);
}

void named_note_absent_copy(const struct durable *durable, struct named *named, uint64_t instance)
{
    if (instance == 0 || has_departed(durable, instance))
        return;
    named->host.must_release = true; /* it may serve the client, and end before any merge */
    if (!lost_nodes_may_return(&durable->env, named->host.absent_copy))
        named->host.absent_copy = instance;
}

void named_review_absent_copy(struct durable *durable, struct named *named)
{
    if (named->host.absent_copy == 0 || !has_departed(durable, named->host.absent_copy))
        return;
    named->host.absent_copy = 0;
    named_note_absent_copy(durable, named, named->host.adopted_from);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
}

void named_store(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    host->is_stored = true;
    host->must_place =
        host->holder_count == 0 && durable->replicator.targets[named_bucket(named)].count > 0;
    named_update_gauge(durable, named);
}

/* ---- the gauge ---- */

/* Publishes sessions_unreplicated. An orphan that awaits its adoption counts too, because operators
 * take 0 to mean that another node may be stopped. */
static void publish_gauge(struct durable *durable)
{
    durable->env.context->counters[COUNTER_sessions_unreplicated] =
        (uint64_t)durable->table.unreplicated + durable->table.unhosted;
}

void named_set_overflow(struct durable *durable, struct named *named, bool is_overflow)
{
    durable->table.overflow = durable->table.overflow - named->replica.is_overflow + is_overflow;
    durable->env.context->counters[COUNTER_sessions_unhosted] = durable->table.overflow;
    named->replica.is_overflow = is_overflow;
}

void named_set_replica_state(struct durable *durable, struct named *named, enum replica_life state,
                             uint64_t seen_at)
{
    struct replica_part *replica = &named->replica;
    bool is_orphan = state != REPLICA_FOLLOWING, was_orphan = replica_state_is_orphan(replica);
    if (is_orphan && name_index_is_queue(&named->key))
        return;
    require(state != REPLICA_SUPERSEDED || was_orphan);
    durable->table.unhosted -= replica->state == REPLICA_ORPHANED;
    if (state != REPLICA_ORPHANED)
        named_set_overflow(durable, named, false);
    if (is_orphan && !was_orphan) {
        list_append(&durable->table.orphans, &replica->in_orphans);
        replica->ballot.id = 0;
    } else if (!is_orphan && was_orphan) {
        list_remove(&durable->table.orphans, &replica->in_orphans);
    }
    /* An orphan that another node has continued leaves the file. After a restart nothing would show
     * that the session has since ended there, and the file would bring it back. As part of a
     * quorum, it must stay until the session has committed there. */
    if (state == REPLICA_SUPERSEDED && durable->quorum.replicas == 0)
        named_drop_from_file(durable, named);
    else if (state != REPLICA_SUPERSEDED && replica->state == REPLICA_SUPERSEDED)
        named_mark_unsaved(durable, named);
    /* Its successor's replica may be here too, and holding both must not cost any messages. */
    inbox_limits_end_exemption(durable->emitter, replica->superseded_bytes);
    replica->superseded_bytes = state == REPLICA_SUPERSEDED ? inbox_cost(&replica->inbox) : 0;
    inbox_limits_exempt(durable->emitter, replica->superseded_bytes);
    replica->seen_at = seen_at;
    replica->state = (uint8_t)state;
    durable->table.unhosted += state == REPLICA_ORPHANED;
    publish_gauge(durable);
}

void named_update_gauge(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    durable->table.unreplicated -= host->is_unreplicated;
    uint32_t copies = 0;
    for (uint32_t i = 0; i < host->holder_count; i++)
        copies += named_has_copy(durable, &host->holders[i]);
    host->is_unreplicated = host->is_stored && (copies == 0 || copies < durable->quorum.replicas);
    durable->table.unreplicated += host->is_unreplicated;
    publish_gauge(durable);
}

/* ---- waking ---- */

void named_wake(struct durable *durable, struct named *named)
{
    if (!list_has(&durable->table.awake, &named->host.in_awake))
        list_append(&durable->table.awake, &named->host.in_awake);
    durable_request_update(durable);
}

static void wake_if_hosted(struct durable *durable, struct named *named)
{
    if (named->session != NULL)
        named_wake(durable, named);
}

void named_continue_waking(struct durable *durable)
{
    named_continue_scan(durable, &durable->table.wake_scan, wake_if_hosted);
}

void named_wake_all(struct durable *durable)
{
    durable->table.wake_scan = (struct named_scan){.is_running = true};
    named_continue_waking(durable);
}

void named_requeue_orphan(struct durable *durable, struct named *named)
{
    list_remove(&durable->table.orphans, &named->replica.in_orphans);
    list_append(&durable->table.orphans, &named->replica.in_orphans);
}

void named_expedite_orphan(struct durable *durable, const struct name_key *key)
{
    struct named *named = named_find_orphan(durable, key);
    if (named == NULL || !durable->status.own.is_adopting)
        return;
    list_remove(&durable->table.orphans, &named->replica.in_orphans);
    list_prepend(&durable->table.orphans, &named->replica.in_orphans);
    adoption_extend_review(&durable->adoption); /* the review may have passed it already */
}

void named_wake_login(struct durable *durable, const struct name_key *key)
{
    struct named_login *login = named_find_login(durable, key);
    if (login != NULL && named_login_wake(&durable->logins, login))
        durable_request_update(durable);
}
