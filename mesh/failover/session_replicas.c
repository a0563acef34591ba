/* session_replicas.c - replicas and their leases. The owner reports the end of a session. A member
 * may retain a replica that its owner no longer updates, so one counts only while the directory
 * knows the session, which for a lost node is as long as its clients may return.
 *
 * Only the newest record may be used. The owner guarantees that with a lease of some seconds per
 * bucket. If it is lost within the lease, its replicas stay valid until their clients can no longer
 * return. If a lease is missing, for lack of memory or because its message was lost, the replicas
 * count while this node ranks as a replica node.
 *
 * While the owner is lost, commands by filter edit its replicas. A command goes to every member, so
 * after a complete one it does not matter which replica a failover uses. An owner that returns
 * replaces its replicas, and therefore receives the edited ones first. If it was only frozen, it
 * has kept its connections, and cannot know that replicas were edited or dropped meanwhile. This
 * node therefore asks for them again until they arrive.
 *
 * After sessions.reconnect a replica is *overdue*, and no longer makes any result incomplete. A
 * late client can still resume from it until the sweep drops it. Changes therefore still apply to
 * it, and one that cannot be applied drops it, so that no session continues without a confirmed
 * change.
 *
 * (K1) by_id has exactly the replicas in `slots`, and each is in the list of its bucket */
#include "mesh/failover/session_replicas.h"

#include "mesh/base/records.h"
#include "mesh/base/slots.h"
#include "mesh/failover/session_snapshot.h"
#include "mesh/node/peer_clock.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/placement.h"
#include "mesh/service_base/tombstones.h"

static bool is_other(const void *except, uint64_t instance)
{
    return instance != *(const uint64_t *)except;
}

uint32_t session_replicas_rank(const struct failover *failover, uint8_t bucket, uint64_t except,
                               uint64_t instances[], uint32_t limit)
{
    static_assert((int)REPLICAS_RANKED_MAX <= (int)PLACEMENT_RANKED_MAX, "the ranking fits");
    return placement_rank(failover->env.peers, bucket, is_other, &except, instances, limit);
}

/* Returns whether this node ranks as a replica node for the bucket's sessions on `except`. */
static bool is_replica_node(const struct failover *failover, uint8_t bucket, uint64_t except)
{
    uint64_t ranked[REPLICAS_MAX];
    uint32_t found = session_replicas_rank(failover, bucket, except, ranked,
                                           failover->env.context->config->copies_number);
    for (uint32_t i = 0; i < found; i++) {
        if (ranked[i] == failover->env.context->instance)
            return true;
    }
    return false;
}

/* One bucket is swept at a time, and all within a minute. */
#define SWEEP_NS (1000 * MS_NS)

struct session_replica {
    struct list_node link; /* in its bucket */
    struct session_id session;
    uint64_t from; /* the node that sent it */
    uint64_t received_ns;
    uint64_t lost_ns;                 /* when the sweep found the session lost, or gone; 0: not */
    struct session_handover handover; /* only if this node is the sender */
    uint64_t arrived; /* as in struct session: when a command first found it stranded; 0: never */
    bool is_edited;
    uint32_t slot;
    uint32_t epoch, change;
    uint32_t reconnect_ms;
    uint32_t bytes;
    uint8_t group[]; /* the record as it came */
};

/* A node's guarantee that its replicas of a bucket are current. */
struct replica_lease {
    struct replica_lease *next;
    uint64_t from;
    uint64_t until_ns; /* they are valid if the node is not lost later */
    uint64_t lost_ns;  /* when it was lost; 0: it lives */
    bool is_outdated;  /* it was lost, and has not replaced its replicas since */
};

struct session_replicas {
    struct context *context;
    struct replica_lease *leases[RECORD_BUCKETS];
    struct slots slots;
    struct hashmap by_id;
    struct list buckets[RECORD_BUCKETS];
    /* peers.departures when all of the bucket's replicas were last found to be from members */
    uint64_t members_only_at[RECORD_BUCKETS];
    uint8_t next_bucket; /* of the sweep */
    struct deadline deadline;
};

static deadline_fn sweep_replicas;

struct session_replicas *session_replicas_new(struct context *context, struct failover *failover)
{
    struct memory *memory = &context->memory;
    struct session_replicas *replicas = memory_new(memory, MEMORY_TABLES, sizeof *replicas);
    if (replicas == NULL)
        return NULL;
    replicas->context = context;
    replicas->deadline = deadline_make(sweep_replicas, failover);
    slots_init(&replicas->slots, memory);
    hashmap_init_trusted(&replicas->by_id, memory, MEMORY_REPLICAS, context->instance);
    return replicas;
}

static struct session_replica *replica_of(struct list_node *link)
{
    return LIST_ITEM(link, struct session_replica, link);
}

static void drop_replica(struct session_replicas *replicas, struct session_replica *replica)
{
    list_remove(&replicas->buckets[session_replicas_bucket(replica->session)], &replica->link);
    hashmap_remove(&replicas->by_id, hashmap_key_of_id(replica->session));
    replicas->context->counters[COUNTER_copies_held] = replicas->by_id.count;
    slots_remove(&replicas->slots, replica->slot);
    memory_free(&replicas->context->memory, MEMORY_REPLICAS, replica,
                sizeof *replica + replica->bytes);
}

static struct replica_lease **find_lease(struct session_replicas *replicas, uint8_t bucket,
                                         uint64_t from)
{
    struct replica_lease **at = &replicas->leases[bucket];
    while (*at != NULL && (*at)->from != from)
        at = &(*at)->next;
    return at;
}

static void drop_lease(struct session_replicas *replicas, struct replica_lease **at)
{
    struct replica_lease *lease = *at;
    *at = lease->next;
    memory_free(&replicas->context->memory, MEMORY_REPLICAS, lease, sizeof *lease);
}

void session_replicas_destroy(struct session_replicas **replicas)
{
    struct session_replicas *self = *replicas;
    *replicas = NULL;
    if (self == NULL)
        return;
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        while (self->buckets[i].count > 0)
            drop_replica(self, replica_of(self->buckets[i].first));
        while (self->leases[i] != NULL)
            drop_lease(self, &self->leases[i]);
    }
    timer_wheel_cancel(self->context->deadlines, &self->deadline);
    hashmap_clear(&self->by_id);
    slots_clear(&self->slots);
    memory_free(&self->context->memory, MEMORY_TABLES, self, sizeof *self);
}

static struct session_replica *find_replica(const struct session_replicas *replicas,
                                            struct session_id session)
{
    uint32_t slot = hashmap_get(&replicas->by_id, hashmap_key_of_id(session));
    return slot == HASHMAP_NONE ? NULL : slots_get(&replicas->slots, slot);
}

/* Adds a replica. False: no memory. */
static bool add_replica(struct session_replicas *replicas, uint64_t from,
                        const struct session_record *record, struct span group)
{
    struct memory *memory = &replicas->context->memory;
    struct session_replica *replica =
        memory_new(memory, MEMORY_REPLICAS, sizeof *replica + group.bytes);
    if (replica == NULL)
        return false;
    replica->session = record->session;
    replica->from = from;
    replica->received_ns = replicas->context->now_ns;
    replica->epoch = record->epoch;
    replica->change = record->change;
    replica->reconnect_ms = record->reconnect_ms;
    replica->bytes = (uint32_t)group.bytes;
    memcpy(replica->group, group.data, group.bytes);
    bool has_slot = slots_add(&replicas->slots, replica, &replica->slot);
    if (!has_slot ||
        !hashmap_put(&replicas->by_id, hashmap_key_of_id(replica->session), replica->slot)) {
        if (has_slot)
            slots_remove(&replicas->slots, replica->slot);
        memory_free(memory, MEMORY_REPLICAS, replica, sizeof *replica + replica->bytes);
        return false;
    }
    list_prepend(&replicas->buckets[session_replicas_bucket(replica->session)], &replica->link);
    replicas->context->counters[COUNTER_copies_held] = replicas->by_id.count;
    if (!timer_wheel_is_set(&replicas->deadline))
        timer_wheel_set_flexible(replicas->context->deadlines, &replicas->deadline,
                                 replicas->context->now_ns + SWEEP_NS);
    return true;
}

/* Sends an edited replica to its owner, which has returned and is about to replace it. If the
 * message is lost, the commands that succeeded still arrive as hints (command_hints.h). */
static void return_edits(struct context *context, const struct session_replica *replica)
{
    if (!replica->is_edited)
        return;
    const struct record_copy fields = {.bucket = session_replicas_bucket(replica->session)};
    const struct outgoing message = {
        .kind = KIND_COPY,
        .schema = &record_copy_schema,
        .fields = &fields,
        .body = arena_copy(&context->scratch, span_of(replica->group, replica->bytes))};
    (void)links_send(context->links, replica->from, &message);
}

static void store_record(struct failover *failover, uint64_t from,
                         const struct session_record *record, struct span group)
{
    struct session_replicas *replicas = failover->replicas;
    struct session_replica *replica = find_replica(replicas, record->session);
    if (replica != NULL) {
        const struct session_record before = {.epoch = replica->epoch, .change = replica->change};
        if (record->is_closed ? record->epoch < replica->epoch
                              : session_snapshot_compare(record, &before) < 0)
            return;
        if (replica->from == from)
            return_edits(replicas->context, replica);
        drop_replica(replicas, replica);
    }
    if (record->is_closed)
        return;
    if (!add_replica(replicas, from, record, group))
        count(failover->env.context, COUNTER_copies_refused);
}

static void drop_from_sender(struct session_replicas *replicas, uint8_t bucket, uint64_t from)
{
    struct session_replica *replica = replica_of(replicas->buckets[bucket].first);
    while (replica != NULL) {
        struct session_replica *next = replica_of(replica->link.next);
        if (replica->from == from) {
            return_edits(replicas->context, replica);
            drop_replica(replicas, replica);
        }
        replica = next;
    }
}

static void request_bucket(const struct context *context, uint64_t owner, uint8_t bucket)
{
    const struct record_copy fields = {.bucket = bucket, .wants_all = true};
    const struct outgoing message = {
        .kind = KIND_COPY, .schema = &record_copy_schema, .fields = &fields};
    (void)links_send(context->links, owner, &message); /* the next renewal repeats it */
}

/* Records a node's lease for a bucket. Without memory for that, there is none for replicas
 * either. */
static void renew_lease(struct session_replicas *replicas, uint64_t from,
                        const struct record_copy *fields)
{
    const struct context *context = replicas->context;
    struct replica_lease **at = find_lease(replicas, fields->bucket, from), *lease = *at;
    if (fields->is_first && lease != NULL)
        drop_lease(replicas, at); /* the replicas that it covered are gone */
    if (fields->valid_ms == 0)
        return;
    lease = *(at = find_lease(replicas, fields->bucket, from));
    if (lease == NULL) {
        lease = *at = memory_new(&replicas->context->memory, MEMORY_REPLICAS, sizeof *lease);
        if (lease == NULL)
            return;
        lease->is_outdated = !fields->is_first; /* the sweep has dropped it with its replicas */
    }
    if (lease->is_outdated)
        request_bucket(context, from, fields->bucket);
    uint32_t left_ms = peer_clock_left_ms(context, fields->valid_ms, fields->until_ms);
    uint64_t until_ns = context->now_ns + left_ms * MS_NS;
    lease->from = from;
    if (left_ms > 0 && until_ns > lease->until_ns)
        lease->until_ns = until_ns;
}

void session_replicas_members_changed(struct failover *failover)
{
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        for (struct replica_lease *lease = failover->replicas->leases[i]; lease != NULL;
             lease = lease->next) {
            bool is_lost = peers_find(failover->env.peers, lease->from) == NULL;
            if (is_lost == (lease->lost_ns != 0))
                continue;
            lease->lost_ns = is_lost ? failover->env.context->now_ns : 0;
            lease->is_outdated = true;
            if (!is_lost)
                request_bucket(failover->env.context, lease->from, (uint8_t)i);
        }
    }
}

/* Returns whether the replica is the session's newest record, according to its owner's lease. */
static bool is_valid(const struct failover *failover, const struct session_replica *replica)
{
    uint8_t bucket = session_replicas_bucket(replica->session);
    const struct replica_lease *lease = *find_lease(failover->replicas, bucket, replica->from);
    if (replica->from == failover->env.context->instance)
        return true;
    if (lease == NULL)
        return peers_find(failover->env.peers, replica->from) == NULL ||
               is_replica_node(failover, bucket, replica->from);
    return (lease->lost_ns != 0 ? lease->lost_ns : failover->env.context->now_ns) <=
           lease->until_ns;
}

enum error session_replicas_from_node(struct failover *failover, const struct node *node,
                                      const struct message *message)
{
    struct record_copy fields;
    struct session_record record;
    struct span rest = message->body, group;
    enum error error = schema_decode(&record_copy_schema, message->fields, &fields);
    if (error != ERROR_OK)
        return error;
    if (fields.is_first)
        drop_from_sender(failover->replicas, fields.bucket, node->instance);
    if (fields.is_first || fields.valid_ms > 0)
        renew_lease(failover->replicas, node->instance, &fields);
    while (session_snapshot_next(&rest, &record, &group, &error)) {
        if (session_replicas_bucket(record.session) != fields.bucket)
            return ERROR_INVALID_MESSAGE;
        if (record.edits > 0)
            session_snapshot_merge_edits(failover, &record);
        else
            store_record(failover, node->instance, &record, group);
    }
    return error;
}

/* Returns whether this node offers the replica for a failover. It withholds one that predates a
 * lost node's claim, because commands skip it, and later joiners do not learn of that claim. */
static bool is_usable(const struct failover *failover, const struct session_replica *replica,
                      struct session_location location)
{
    bool is_outdated = location.is_host_down && location.epoch_highest > replica->epoch;
    return location.instance != 0 && !is_outdated && is_valid(failover, replica);
}

struct span session_replicas_find(const struct failover *failover, struct session_id session,
                                  uint64_t *age_ms)
{
    const struct session_replica *replica = find_replica(failover->replicas, session);
    bool is_there =
        replica != NULL &&
        is_usable(failover, replica, directory_locate(failover->env.directory, session));
    *age_ms = is_there ? (failover->env.context->now_ns - replica->received_ns) / MS_NS + 1 : 0;
    return is_there ? span_of(replica->group, replica->bytes) : (struct span){0};
}

void session_replicas_keep_own(struct failover *failover, const struct session *session)
{
    struct span rest = session_snapshot_write(failover, session), group;
    struct session_record record;
    enum error error;
    if (rest.bytes > 0 && session_snapshot_next(&rest, &record, &group, &error))
        store_record(failover, failover->env.context->instance, &record, group);
    struct session_handover *handover = session_replicas_handover(failover, session->id);
    if (handover != NULL &&
        sessions_extras(session)->handover.until_ns > failover->env.context->now_ns)
        *handover = sessions_extras(session)->handover;
}

bool session_replicas_next_own(const struct failover *failover, uint32_t *cursor,
                               struct session_record *record, uint64_t *age_ms)
{
    const struct context *context = failover->env.context;
    const struct session_replica *replica;
    while ((replica = slots_next(&failover->replicas->slots, cursor)) != NULL) {
        struct span rest = span_of(replica->group, replica->bytes), group;
        enum error error;
        *age_ms = (context->now_ns - replica->received_ns) / MS_NS;
        if (replica->from == context->instance &&
            directory_locate(failover->env.directory, replica->session).instance == replica->from &&
            session_snapshot_next(&rest, record, &group, &error))
            return true;
    }
    return false;
}

struct session_handover *session_replicas_handover(const struct failover *failover,
                                                   struct session_id session)
{
    struct session_replica *replica = find_replica(failover->replicas, session);
    return replica != NULL && replica->from == failover->env.context->instance ? &replica->handover
                                                                               : NULL;
}

void session_replicas_end(struct failover *failover, struct session_id session)
{
    struct session_replica *replica = find_replica(failover->replicas, session);
    if (replica != NULL)
        drop_replica(failover->replicas, replica);
}

/* Returns whether a failover would use the replica. Otherwise the session has ended, or continues
 * on a live node, where it may no longer match a filter. */
static bool awaits_client(const struct failover *failover, const struct session_replica *replica)
{
    struct session_location location = directory_locate(failover->env.directory, replica->session);
    return location.is_host_down && is_usable(failover, replica, location) &&
           !tombstones_has_ended(&failover->env, replica->session);
}

static bool has_reconnect_ended(const struct failover *failover, uint64_t lost_ns)
{
    const struct context *context = failover->env.context;
    return context->now_ns - lost_ns >= context->config->session_reconnect_ms * MS_NS;
}

/* Returns whether a replica that awaits its client is overdue. */
static bool is_overdue(const struct failover *failover, const struct session_replica *replica)
{
    return has_reconnect_ended(failover,
                               directory_locate(failover->env.directory, replica->session).lost_ns);
}

/* Handles a replica that awaits its client, but does not get a change. Returns the gap. */
static uint8_t miss_replica(struct failover *failover, struct session_replica *replica)
{
    if (!is_overdue(failover, replica))
        return RESULT_GAP_STRANDED;
    drop_replica(failover->replicas, replica);
    return 0;
}

static struct session_record read_replica(const struct session_replica *replica)
{
    struct span rest = span_of(replica->group, replica->bytes), group;
    struct session_record record;
    enum error error;
    require(session_snapshot_next(&rest, &record, &group, &error)); /* it was read when it came */
    return record;
}

/* Replaces a replica's record, and keeps its age. Without memory, changes nothing. */
static bool rewrite_replica(struct session_replicas *replicas, struct session_replica *replica,
                            struct span group)
{
    struct list *bucket = &replicas->buckets[session_replicas_bucket(replica->session)];
    list_remove(bucket, &replica->link);
    struct session_replica *resized =
        memory_resize(&replicas->context->memory, MEMORY_REPLICAS, replica,
                      sizeof *replica + replica->bytes, sizeof *replica + group.bytes);
    list_prepend(bucket, resized == NULL ? &replica->link : &resized->link);
    count(replicas->context, resized == NULL ? COUNTER_copies_refused : COUNTER_copies_edited);
    if (resized == NULL)
        return false;
    slots_set(&replicas->slots, resized->slot, resized);
    resized->is_edited = true;
    resized->bytes = (uint32_t)group.bytes;
    memcpy(resized->group, group.data, group.bytes);
    return true;
}

size_t session_replicas_edit(struct failover *failover, struct session_id session,
                             session_edit_fn *edit, const void *change, uint8_t *gaps)
{
    struct session_replica *replica = find_replica(failover->replicas, session);
    if (replica == NULL || peers_find(failover->env.peers, replica->from) != NULL) {
        *gaps |= RESULT_GAP_MOVING;
        return 0;
    }
    const struct session_record record = read_replica(replica);
    struct session_draft draft;
    struct span group = {0};
    if (session_draft_init(&draft, &failover->env, &record) && edit(&draft, change))
        group = session_snapshot_write_draft(&draft);
    session_draft_clear(&draft);
    if (group.bytes > 0 && rewrite_replica(failover->replicas, replica, group))
        return group.bytes;
    if (awaits_client(failover, replica))
        *gaps |= miss_replica(failover, replica);
    return 0;
}

/* Lists a matching replica even if no failover would use it now, because that can change with the
 * loss of another node. A follow-up round skips those that an earlier one has tested. */
static void list_stranded(struct failover *failover, struct session_replica *replica,
                          struct stranded_command *command)
{
    struct service_env *env = &failover->env;
    if (replica->arrived == 0)
        replica->arrived = sessions_count_arrival(env->sessions);
    if (replica->arrived <= command->to_edit->arrived_after)
        return;
    const struct session_record record = read_replica(replica);
    if (!session_snapshot_matches(failover, &record, command))
        return;
    bool is_newest = awaits_client(failover, replica);
    bool is_listed = !command->budget.is_spent && !(command->is_pinned && is_newest) &&
                     session_match_append(env, command->to_edit, replica->session);
    command->has_reached |= is_newest && is_listed;
    /* The coordinator may have joined too late to know that the owner can still be running. */
    if (is_newest && lost_nodes_is_silent(env, lost_nodes_find(env, replica->from)))
        command->gaps |= RESULT_GAP_STRANDED;
    if (is_newest && !is_listed)
        command->gaps |= miss_replica(failover, replica);
}

static void match_stranded(struct failover *failover, struct session_replica *replica,
                           struct stranded_command *command)
{
    bool is_newest = awaits_client(failover, replica);
    bool is_late = is_newest && is_overdue(failover, replica);
    if (is_late && !command->changes)
        return;
    if (is_newest && command->replicas_max > 0 && ++command->replicas > command->replicas_max)
        command->gaps |= RESULT_GAP_STRANDED;
    if (!is_newest && !command->revokes)
        return;
    const struct session_record record = read_replica(replica);
    if (!session_snapshot_matches(failover, &record, command))
        return;
    bool is_closed = command->closes && is_newest && !command->budget.is_spent;
    command->has_reached |= is_closed;
    if (is_closed)
        tombstones_add(&failover->env, replica->session, record.token_hash.data, command->text);
    else if (is_newest && !is_late)
        command->gaps |= RESULT_GAP_STRANDED;
    /* Dropping it would give the client a new session, without the changes of earlier commands. */
    bool is_kept = is_newest && !is_closed;
    if (is_late || (!is_kept && session_snapshot_is_revoked(&record, command)))
        drop_replica(failover->replicas, replica);
}

/* Returns whether the bucket has replicas of a lost node that concern the command. */
static bool has_lost_lease(const struct failover *failover, uint32_t bucket,
                           const struct stranded_command *command)
{
    const struct replica_lease *lease = failover->replicas->leases[bucket];
    while (lease != NULL && (lease->lost_ns == 0 ||
                             (!command->changes && has_reconnect_ended(failover, lease->lost_ns))))
        lease = lease->next;
    return lease != NULL;
}

void session_replicas_match_stranded(struct failover *failover, struct stranded_command *command)
{
    bool visits_all = command->revokes || command->to_edit != NULL;
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        if (failover->replicas->members_only_at[i] == failover->env.peers->departures)
            continue; /* otherwise each revocation would cost O(replicas) */
        if (!command->revokes && !has_lost_lease(failover, i, command))
            continue; /* a revocation must also find replicas whose lease is missing */
        struct session_replica *next, *replica = replica_of(failover->replicas->buckets[i].first);
        bool has_stranded = false;
        for (; replica != NULL && (visits_all || command->gaps == 0); replica = next) {
            next = replica_of(replica->link.next);
            if (peers_find(failover->env.peers, replica->from) != NULL)
                continue;
            has_stranded = true;
            if (command->to_edit != NULL)
                list_stranded(failover, replica, command);
            else
                match_stranded(failover, replica, command);
        }
        if (replica == NULL && !has_stranded)
            failover->replicas->members_only_at[i] = failover->env.peers->departures;
    }
}

static bool is_needed(const struct failover *failover, struct session_replica *replica)
{
    struct session_location location = directory_locate(failover->env.directory, replica->session);
    uint64_t now_ns = failover->env.context->now_ns;
    if (!is_valid(failover, replica))
        return false;
    if (location.instance != 0 && !location.is_host_down) {
        replica->lost_ns = 0;
        return location.epoch <= replica->epoch;
    }
    if (replica->lost_ns == 0)
        replica->lost_ns = now_ns; /* the log may lag the replica: the next sweep decides */
    return now_ns - replica->lost_ns <=
           (location.instance == 0 ? 0 : replica->reconnect_ms * MS_NS);
}

/* Drops the leases of lost nodes that have no replicas left in the bucket. */
static void prune_leases(struct session_replicas *replicas, uint8_t bucket)
{
    struct replica_lease **at = &replicas->leases[bucket];
    while (*at != NULL) {
        const struct session_replica *replica = replica_of(replicas->buckets[bucket].first);
        while ((*at)->lost_ns != 0 && replica != NULL && replica->from != (*at)->from)
            replica = replica_of(replica->link.next);
        if ((*at)->lost_ns != 0 && replica == NULL)
            drop_lease(replicas, at);
        else
            at = &(*at)->next;
    }
}

/* Drops the replicas that no node will request. */
static void sweep_replicas(struct deadline *due)
{
    struct failover *failover = due->owner;
    struct session_replicas *replicas = failover->replicas;
    struct session_replica *replica = replica_of(replicas->buckets[replicas->next_bucket].first);
    while (replica != NULL) {
        struct session_replica *next = replica_of(replica->link.next);
        if (!is_needed(failover, replica))
            drop_replica(replicas, replica);
        replica = next;
    }
    prune_leases(replicas, replicas->next_bucket);
    replicas->next_bucket = (uint8_t)((replicas->next_bucket + 1) % RECORD_BUCKETS);
    if (replicas->by_id.count > 0)
        timer_wheel_set_flexible(replicas->context->deadlines, &replicas->deadline,
                                 replicas->context->now_ns + SWEEP_NS);
}

void session_replicas_check(const struct failover *failover)
{
    const struct session_replicas *replicas = failover->replicas;
    uint32_t listed = 0;
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        for (const struct session_replica *replica = replica_of(replicas->buckets[i].first);
             replica != NULL; replica = replica_of(replica->link.next)) {
            require(find_replica(replicas, replica->session) == replica);
            require(session_replicas_bucket(replica->session) == i);
            require(replicas->members_only_at[i] != failover->env.peers->departures ||
                    peers_find(failover->env.peers, replica->from) != NULL);
            listed++;
        }
    }
    require(listed == replicas->by_id.count && listed == replicas->slots.count);
}
