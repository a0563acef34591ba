/* session_replicator.c - each bucket lists its sessions, those with a due record first. A session
 * moves to the front when it changes, and to the end when its record is sent. A new round makes a
 * whole bucket due without a walk.
 *
 * Only the newest record may be used. A former replica node therefore receives each change until
 * its successor has had all records for a while, and is then released. Leases are renewed
 * periodically, so the stale replicas of an unreachable member expire.
 *
 * (P1) in a list, no session whose record is due comes after one whose record is not
 * (P2) nor does one that has changed come after one that is only due for a new round */
#include "mesh/failover/session_replicator.h"

#include "mesh/failover/copy_window.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_snapshot.h"
#include "mesh/node/peer_clock.h"
#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_resume.h"

enum {
    SLICE_RECORDS = 256, /* about half a millisecond of work before requests continue */
    SLICE_BYTES = 256 * 1024,
    LINK_BYTES_MAX = 1024 * 1024, /* more would delay requests behind them */
    TARGETS_MAX = REPLICAS_MAX + REPLICAS_JOINED_MAX,
    /* A lease outlasts the longest suspicion, because members must detect this node's loss before
     * its replicas expire. The rest covers two lost renewals and a stalled member. */
    VALID_PERIODS = 3, /* the shortest suspicion of up to 100 nodes, times gossip.suspicion_max */
    VALID_MS = 6000,
    CONFIRMED_TIMES = 5, /* renewals in that time */
    /* A node whose links break can renew nothing, but stays a member until it steps out, which
     * takes about 10 s. Only then does the suspicion begin, so a lease lasts this much longer. */
    STEP_OUT_MS = 12000,
};

static_assert(REPLICAS_MAX >= (int)SETTING_COPIES_MAX, "a bucket has space for all replicas");

/* A frame costs a member as much as 30 records, so changes are batched for this long. */
#define BATCH_NS (20 * MS_NS)
#define RETRY_NS (100 * MS_NS) /* until a link may be up, or have space */
/* Former replica nodes are released this long after their successors are complete, because members
 * that have just joined or returned are the likeliest to fail. */
#define FORMER_NS (30000 * MS_NS)

struct replica_node {
    uint64_t instance;
    bool has_begun; /* was reset, and has received each record since */
    bool is_former; /* its successor may not have all replicas yet */
};

struct bucket {
    struct list members;
    uint32_t count, due;
    uint32_t round;      /* a record that was sent in an earlier one is due */
    uint64_t settled_ns; /* when all targets had all records of the round; 0: not yet */
    uint32_t target_count;
    struct replica_node targets[TARGETS_MAX]; /* the former ones come last */
};

struct session_replicator {
    struct context *context;
    struct bucket buckets[RECORD_BUCKETS];
    uint8_t next_bucket; /* where the next slice starts, for fairness */
    bool has_pending;    /* something is due that no slice has seen */
    bool has_new_members;
    uint64_t confirmed_ns; /* when the leases were last renewed */
    struct deadline deadline;
};

static deadline_fn wake_replicator;

struct session_replicator *session_replicator_new(struct context *context,
                                                  struct failover *failover)
{
    struct session_replicator *replicator =
        memory_new(&context->memory, MEMORY_TABLES, sizeof *replicator);
    if (replicator == NULL)
        return NULL;
    replicator->context = context;
    replicator->has_new_members = true;
    replicator->deadline = deadline_make(wake_replicator, failover);
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++)
        replicator->buckets[i] = (struct bucket){.round = 1};
    return replicator;
}

void session_replicator_destroy(struct session_replicator **replicator)
{
    struct session_replicator *self = *replicator;
    *replicator = NULL;
    if (self == NULL)
        return;
    timer_wheel_cancel(self->context->deadlines, &self->deadline);
    memory_free(&self->context->memory, MEMORY_TABLES, self, sizeof *self);
}

static struct bucket *bucket_of(const struct failover *failover, const struct session *session)
{
    return &failover->replicator->buckets[session_replicas_bucket(session->id)];
}

static bool has_changed(const struct session *session)
{
    return session->replica.change != session->change;
}

static bool is_due(const struct bucket *bucket, const struct session *session)
{
    return session->replica.round != bucket->round || has_changed(session);
}

static void schedule_send(struct session_replicator *replicator, bool is_urgent)
{
    struct context *context = replicator->context;
    uint64_t at_ns = context->now_ns + BATCH_NS;
    if (is_urgent)
        replicator->has_pending = true;
    else if (!timer_wheel_is_set(&replicator->deadline) || replicator->deadline.at_ns > at_ns)
        timer_wheel_set(context->deadlines, &replicator->deadline, at_ns);
}

void session_replicator_changed(struct failover *failover, struct session *session, bool is_urgent)
{
    struct bucket *bucket = bucket_of(failover, session);
    bool was_due = session->is_replica_listed && is_due(bucket, session);
    bool had_changed = was_due && has_changed(session);
    session->change++;
    if (!session->can_move || session->reconnect_ms == 0)
        return;
    schedule_send(failover->replicator, is_urgent);
    if (had_changed)
        return;
    if (session->is_replica_listed)
        list_remove(&bucket->members, &session->replica.link);
    else
        bucket->count++;
    session->is_replica_listed = true;
    list_prepend(&bucket->members, &session->replica.link);
    bucket->due += !was_due;
}

static void begin_round(struct session_replicator *replicator, struct bucket *bucket)
{
    bucket->round++;
    bucket->settled_ns = 0;
    bucket->due = bucket->count;
    replicator->has_pending = true;
}

void session_replicator_members_changed(struct failover *failover)
{
    failover->replicator->has_new_members = true;
}

/* Replaces a member's replicas of a bucket. The lease of a former replica node expires instead. */
static void reset_target(struct session_replicator *replicator, uint32_t number, uint64_t instance)
{
    struct bucket *bucket = &replicator->buckets[number];
    for (uint32_t i = 0; i < bucket->target_count; i++) {
        if (bucket->targets[i].instance != instance || !bucket->targets[i].has_begun)
            continue;
        bucket->targets[i].has_begun = false;
        if (!bucket->targets[i].is_former)
            begin_round(replicator, bucket);
    }
}

void session_replicator_link_lost(struct failover *failover, uint64_t instance)
{
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++)
        reset_target(failover->replicator, i, instance);
}

static const struct replica_node *find_target(const struct replica_node *targets, uint32_t count,
                                              uint64_t instance)
{
    for (uint32_t i = 0; i < count; i++) {
        if (targets[i].instance == instance)
            return &targets[i];
    }
    return NULL;
}

/* Selects a bucket's replica nodes. Those that stay keep their state, and the others become former
 * ones. If there are too many, the leases of the last ones expire. */
static void choose_targets(struct failover *failover, uint8_t number)
{
    struct bucket *bucket = &failover->replicator->buckets[number];
    uint64_t instances[REPLICAS_MAX];
    struct replica_node chosen[TARGETS_MAX];
    uint32_t count = session_replicas_rank(failover, number, failover->env.context->instance,
                                           instances, failover->env.context->config->copies_number);
    for (uint32_t i = 0; i < count; i++) {
        const struct replica_node *before =
            find_target(bucket->targets, bucket->target_count, instances[i]);
        chosen[i] = (struct replica_node){.instance = instances[i],
                                          .has_begun = before != NULL && before->has_begun};
        if (!chosen[i].has_begun)
            begin_round(failover->replicator, bucket);
    }
    for (uint32_t i = 0; i < bucket->target_count && count < TARGETS_MAX; i++) {
        uint64_t before = bucket->targets[i].instance;
        bool is_there = peers_find(failover->env.peers, before) != NULL;
        if (is_there && find_target(chosen, count, before) == NULL)
            chosen[count++] = (struct replica_node){
                .instance = before, .has_begun = bucket->targets[i].has_begun, .is_former = true};
    }
    memcpy(bucket->targets, chosen, count * sizeof *chosen);
    bucket->target_count = count;
}

/* ---- sending ---- */

static const struct link *link_to(const struct failover *failover,
                                  const struct replica_node *target)
{
    const struct link *link = links_of_instance(failover->env.context->links, target->instance);
    return link != NULL && link->forward_up ? link : NULL;
}

static bool send_copy(struct failover *failover, uint64_t instance,
                      const struct record_copy *fields, struct span group)
{
    struct outgoing message = {
        .kind = KIND_COPY, .schema = &record_copy_schema, .fields = fields, .body = group};
    return links_send(failover->env.context->links, instance, &message);
}

/* Returns how long a lease must last if this node falls silent. */
static uint32_t silence_ms(const struct failover *failover)
{
    const struct gossip_config *gossip = &failover->env.context->config->gossip;
    return VALID_MS + VALID_PERIODS * gossip->suspicion_max * gossip->period_ms;
}

/* Renews a member's lease for a bucket; with is_first, it drops its replicas first. */
static bool send_lease(struct failover *failover, uint8_t number, uint64_t instance, bool is_first)
{
    const struct context *context = failover->env.context;
    uint32_t valid = silence_ms(failover) + STEP_OUT_MS;
    const struct record_copy fields = {
        .bucket = number,
        .is_first = is_first,
        .valid_ms = valid,
        .until_ms = peer_clock_until_ms(context, links_of_instance(context->links, instance),
                                        context->now_ns + valid * MS_NS),
    };
    return send_copy(failover, instance, &fields, (struct span){0});
}

/* Reports a session's end to its replica nodes. If it has moved before, any queried node, including
 * this one, may have an older replica, and the directory an entry of an older node. */
static void send_closed(struct failover *failover, struct bucket *bucket,
                        const struct session *session)
{
    const struct session_record record = {
        .session = session->id, .epoch = session->epoch, .is_closed = true};
    const struct record_copy fields = {.bucket = session_replicas_bucket(session->id)};
    uint64_t ranked[REPLICAS_RANKED_MAX];
    uint8_t group[64];
    uint32_t limit = failover->env.context->config->copies_number + REPLICAS_JOINED_MAX + 1;
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&session_record_schema, &record, &writer);
    struct span copy =
        arena_copy(&failover->env.context->scratch, span_of(group, sizeof group - writer.left));
    for (uint32_t i = 0; i < bucket->target_count; i++) {
        struct replica_node *target = &bucket->targets[i];
        if (!send_copy(failover, target->instance, &fields, copy))
            target->has_begun = false; /* it gets the other ones again */
    }
    if (session->epoch == 0)
        return;
    session_replicas_end(failover, session->id);
    limit = session_replicas_rank(failover, fields.bucket, failover->env.context->instance, ranked,
                                  limit);
    for (uint32_t i = 0; i < limit; i++) {
        if (find_target(bucket->targets, bucket->target_count, ranked[i]) == NULL)
            (void)send_copy(failover, ranked[i], &fields, copy);
    }
}

/* Prepares the targets whose links are up. Returns their number, or 0 if one link has more than
 * link_bytes_max queued. A former target that has missed records gets no more. */
static uint32_t prepare_targets(struct failover *failover, uint8_t number, size_t link_bytes_max)
{
    struct bucket *bucket = &failover->replicator->buckets[number];
    uint32_t ready = 0;
    for (uint32_t i = 0; i < bucket->target_count; i++) {
        struct replica_node *target = &bucket->targets[i];
        const struct link *link = link_to(failover, target);
        if (link == NULL || (target->is_former && !target->has_begun))
            continue;
        if (link->forward.bytes > link_bytes_max)
            return 0;
        if (!target->has_begun) {
            if (!send_lease(failover, number, target->instance, true))
                return 0;
            if (bucket->due < bucket->count)
                begin_round(failover->replicator, bucket);
            target->has_begun = true;
        }
        ready++;
    }
    return ready;
}

/* Sends a record to its replica nodes. Returns its size, or 0 without memory. */
static size_t send_record(struct failover *failover, const struct session *session)
{
    const struct record_copy fields = {.bucket = session_replicas_bucket(session->id)};
    struct bucket *bucket = bucket_of(failover, session);
    struct span group = session_snapshot_write(failover, session);
    for (uint32_t i = 0; group.bytes > 0 && i < bucket->target_count; i++) {
        struct replica_node *target = &bucket->targets[i];
        if (target->has_begun && !send_copy(failover, target->instance, &fields, group))
            target->has_begun = false; /* it gets all of them again */
    }
    return group.bytes;
}

static void mark_sent(struct bucket *bucket, struct session *session)
{
    session->replica.round = bucket->round;
    session->replica.change = session->change;
    bucket->due--;
    list_remove(&bucket->members, &session->replica.link);
    list_append(&bucket->members, &session->replica.link);
}

/* Drops the changes of a bucket without targets. Its first target gets them in a paced round. */
static void skip_changes(struct bucket *bucket)
{
    struct session *session;
    while ((session = LIST_ITEM(bucket->members.first, struct session, replica.link)) != NULL &&
           has_changed(session))
        mark_sent(bucket, session);
}

/* Returns whether the windows of all targets admit another record. */
static bool admit_record(const struct failover *failover, const struct bucket *bucket)
{
    bool is_admitted = true;
    for (uint32_t i = 0; i < bucket->target_count; i++) {
        const struct replica_node *target = &bucket->targets[i];
        if (target->has_begun && !copy_window_admit(failover->env.peers, target->instance))
            is_admitted = false;
    }
    return is_admitted;
}

/* Sends the bucket's first record, and returns its size, or 0 if it must wait. A change never waits
 * for a window, because the leases promise that the replicas are current. */
static size_t send_first_due(struct failover *failover, struct bucket *bucket)
{
    struct session *session = CONTAINER_OF(bucket->members.first, struct session, replica.link);
    bool is_bulk = !has_changed(session);
    if (is_bulk && !admit_record(failover, bucket))
        return 0;
    size_t bytes = send_record(failover, session);
    if (bytes == 0)
        return 0;
    for (uint32_t i = 0; is_bulk && i < bucket->target_count; i++) {
        if (bucket->targets[i].has_begun)
            copy_window_charge(failover->env.peers, bucket->targets[i].instance, bytes);
    }
    mark_sent(bucket, session);
    return bytes;
}

/* Sends the record of a session that ends because this node stops. No later slice will see it, so
 * this cannot wait for one to prepare the targets, nor for a congested link. A target is unprepared
 * if this is the bucket's first session, or if the member or its link is new. */
static void send_last_record(struct failover *failover, const struct session *session)
{
    (void)prepare_targets(failover, session_replicas_bucket(session->id), SIZE_MAX);
    if (is_due(bucket_of(failover, session), session))
        (void)send_record(failover, session);
}

void session_replicator_ended(struct failover *failover, struct session *session)
{
    struct bucket *bucket = bucket_of(failover, session);
    if (session_import_continues_elsewhere(failover->env.sessions, session)) {
        sessions_note_departure(failover->env.sessions, session);
        if (session->has_served)
            failover->handler_left_ns = failover->env.context->now_ns;
    }
    if (!session->is_replica_listed)
        return;
    if (!session_import_continues_elsewhere(failover->env.sessions, session))
        send_closed(failover, bucket, session);
    else if (session->reason == CLOSE_REASON_NODE_STOPPING)
        send_last_record(failover, session);
    bucket->due -= is_due(bucket, session);
    bucket->count--;
    list_remove(&bucket->members, &session->replica.link);
    session->is_replica_listed = false;
}

/* Returns whether all targets have all records of the bucket. */
static bool is_settled(const struct bucket *bucket)
{
    bool is_whole = bucket->due == 0;
    for (uint32_t i = 0; i < bucket->target_count; i++)
        is_whole = is_whole && (bucket->targets[i].has_begun || bucket->targets[i].is_former);
    return is_whole || bucket->count == 0 || bucket->target_count == 0;
}

/* Makes the former targets drop their replicas. If the message is lost, their lease expires. */
static void release_former(struct failover *failover, uint8_t number)
{
    const struct record_copy fields = {.bucket = number, .is_first = true};
    struct bucket *bucket = &failover->replicator->buckets[number];
    while (bucket->target_count > 0 && bucket->targets[bucket->target_count - 1].is_former) {
        bucket->target_count--;
        (void)send_copy(failover, bucket->targets[bucket->target_count].instance, &fields,
                        (struct span){0});
    }
}

/* Renews the leases of all targets that are up to date. */
static void renew_leases(struct failover *failover)
{
    struct session_replicator *replicator = failover->replicator;
    uint64_t now_ns = failover->env.context->now_ns;
    for (uint32_t at = 0; at < RECORD_BUCKETS; at++) {
        uint8_t number = (uint8_t)at;
        struct bucket *bucket = &replicator->buckets[at];
        if (bucket->settled_ns != 0 && now_ns >= bucket->settled_ns + FORMER_NS)
            release_former(failover, number);
        for (uint32_t i = 0; i < bucket->target_count; i++) {
            const struct replica_node *target = &bucket->targets[i];
            const struct link *link = link_to(failover, target);
            if (target->has_begun && link != NULL && link->forward.bytes <= LINK_BYTES_MAX)
                (void)send_lease(failover, number, target->instance, false);
        }
    }
    replicator->confirmed_ns = now_ns;
}

static void run_slice(struct failover *failover)
{
    struct session_replicator *replicator = failover->replicator;
    uint64_t now_ns = failover->env.context->now_ns;
    uint64_t every_ns = silence_ms(failover) * MS_NS / CONFIRMED_TIMES;
    uint32_t records = 0, waiting = 0, sessions = 0;
    size_t bytes = 0;
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        uint8_t number = (uint8_t)((replicator->next_bucket + i) % RECORD_BUCKETS);
        struct bucket *bucket = &replicator->buckets[number];
        if (bucket->target_count == 0)
            skip_changes(bucket);
        bool is_ready =
            !is_settled(bucket) && prepare_targets(failover, number, LINK_BYTES_MAX) > 0;
        while (is_ready && bucket->due > 0 && records < SLICE_RECORDS && bytes < SLICE_BYTES) {
            size_t sent = send_first_due(failover, bucket);
            is_ready = sent > 0;
            bytes += sent;
            records += is_ready;
        }
        waiting += !is_settled(bucket);
        sessions += bucket->count;
        if (bucket->settled_ns == 0 && is_settled(bucket))
            bucket->settled_ns = now_ns;
    }
    replicator->next_bucket = (uint8_t)((replicator->next_bucket + 1) % RECORD_BUCKETS);
    bool is_slice_full = records == SLICE_RECORDS || bytes >= SLICE_BYTES;
    if (now_ns >= replicator->confirmed_ns + every_ns)
        renew_leases(failover);
    if (waiting > 0)
        timer_wheel_set(failover->env.context->deadlines, &replicator->deadline,
                        now_ns + (is_slice_full ? 0 : RETRY_NS));
    else if (sessions > 0)
        timer_wheel_set_flexible(failover->env.context->deadlines, &replicator->deadline,
                                 replicator->confirmed_ns + every_ns);
    else
        timer_wheel_cancel(failover->env.context->deadlines, &replicator->deadline);
}

void session_replicator_update(struct failover *failover)
{
    struct session_replicator *replicator = failover->replicator;
    if (replicator->has_new_members)
        session_replicas_members_changed(failover);
    for (uint8_t i = 0; replicator->has_new_members && i < RECORD_BUCKETS; i++)
        choose_targets(failover, i);
    replicator->has_new_members = false;
    if (!replicator->has_pending)
        return;
    replicator->has_pending = false;
    run_slice(failover);
    failover->env.context->counters[COUNTER_copies_due] = session_replicator_waiting(failover);
}

void session_replicator_from_node(struct failover *failover, struct node *node,
                                  const struct message *message)
{
    struct record_copy fields;
    if (copy_window_receive(failover->env.peers, node, message))
        failover->replicator->has_pending = true;
    if (message->body.bytes == 0 &&
        schema_decode(&record_copy_schema, message->fields, &fields) == ERROR_OK &&
        fields.wants_all)
        reset_target(failover->replicator, fields.bucket, node->instance);
}

static void wake_replicator(struct deadline *due)
{
    struct failover *failover = due->owner;
    failover->replicator->has_pending = true;
}

uint32_t session_replicator_count(const struct failover *failover, const struct session *session)
{
    const struct bucket *bucket = bucket_of(failover, session);
    uint32_t count = 0;
    if (!session->is_replica_listed || is_due(bucket, session))
        return 0;
    for (uint32_t i = 0; i < bucket->target_count; i++)
        count += bucket->targets[i].has_begun;
    return count;
}

static uint64_t find_unsent(const struct failover *failover, uint64_t buckets)
{
    uint64_t unsent = 0;
    for (; buckets != 0; buckets &= buckets - 1) {
        int number = __builtin_ctzll(buckets);
        const struct bucket *bucket = &failover->replicator->buckets[number];
        for (uint32_t i = 0; bucket->due > 0 && i < bucket->target_count; i++) {
            if (!bucket->targets[i].is_former && link_to(failover, &bucket->targets[i]) != NULL)
                unsent |= UINT64_C(1) << number;
        }
    }
    return unsent;
}

uint64_t session_replicator_expedite(struct failover *failover, uint64_t buckets)
{
    if (find_unsent(failover, buckets) == 0)
        return 0;
    schedule_send(failover->replicator, true);
    session_replicator_update(failover);
    return find_unsent(failover, buckets);
}

uint64_t session_replicator_target(const struct failover *failover, uint32_t bucket, uint32_t index)
{
    const struct bucket *of = &failover->replicator->buckets[bucket];
    return index < of->target_count ? of->targets[index].instance : 0;
}

uint32_t session_replicator_waiting(const struct failover *failover)
{
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        const struct bucket *bucket = &failover->replicator->buckets[i];
        waiting += bucket->target_count > 0 ? bucket->due : 0;
    }
    return waiting;
}

void session_replicator_check(const struct failover *failover)
{
    for (uint32_t i = 0; i < RECORD_BUCKETS; i++) {
        const struct bucket *bucket = &failover->replicator->buckets[i];
        uint32_t count = 0, due = 0, changed = 0;
        for (struct list_node *at = bucket->members.first; at != NULL; at = at->next, count++) {
            const struct session *session = CONTAINER_OF(at, struct session, replica.link);
            require(session->phase == SESSION_PHASE_OPEN && bucket_of(failover, session) == bucket);
            require(!is_due(bucket, session) || due == count);  /* P1 */
            require(!has_changed(session) || changed == count); /* P2 */
            changed += has_changed(session);
            due += is_due(bucket, session);
        }
        require(count == bucket->count && due == bucket->due);
    }
}

/* Within this time the client has sent its first frame there (5 s), or has gone. */
#define FOLLOW_NS (6000 * MS_NS)

static void send_handover(struct failover *failover, uint64_t instance, uint64_t correlation,
                          struct span record, uint64_t age_ms)
{
    struct record_answer fields = {
        .code = record.bytes > 0 ? ERROR_OK : ERROR_NO_SUCH_SESSION,
        .age_ms = record.bytes > 0 ? age_ms : 0,
    };
    struct outgoing message = {
        .kind = KIND_RECORD,
        .correlation = correlation,
        .schema = &record_answer_schema,
        .fields = &fields,
        .body = record,
    };
    /* If it cannot be sent, the other node retries, or redirects the client. */
    (void)peers_send(failover->env.peers, peers_find(failover->env.peers, instance), &message);
}

static bool is_record_of(struct span group, const struct record_take *take,
                         struct session_record *record)
{
    enum error error;
    struct span one;
    return group.bytes > 0 && session_snapshot_next(&group, record, &one, &error) &&
           session_snapshot_is_of(record, take->token_hash, take->key_owner);
}

/* Returns the record that TAKE requests: that of the local session if there is one, or else a
 * replica. It is empty if there is none, or if the token or the key is wrong. */
static struct span find_requested(struct failover *failover, const struct session *session,
                                  const struct record_take *take, struct session_record *record,
                                  uint64_t *age_ms)
{
    struct span group = {0};
    if (session == NULL)
        group = session_replicas_find(failover, take->session, age_ms);
    else if (session->reconnect_ms > 0)
        group = session_snapshot_write(failover, session);
    return is_record_of(group, take, record) ? group : (struct span){0};
}

void session_replicator_handover(struct failover *failover, uint64_t instance, uint64_t correlation,
                                 const struct record_take *take)
{
    struct context *context = failover->env.context;
    struct session_record record = {.epoch = 0};
    struct session *session = sessions_find(failover->env.sessions, take->session);
    if (session != NULL && sessions_drain_has_moved(session))
        session = NULL;
    struct session_location location = directory_locate(failover->env.directory, take->session);
    struct session_handover *handover =
        session != NULL ? &session_extras_edit(failover->env.sessions, session)->handover
                        : session_replicas_handover(failover, take->session);
    bool is_pending = handover != NULL && handover->until_ns > context->now_ns;
    uint64_t age_ms = RECORD_AGE_NONE;
    /* A client and a member that accepts an offer would claim the same epoch, so only the first one
     * gets the record. The client's node then finds the new owner in its directory. */
    if (take->accepts_offer && (is_pending || location.instance != context->instance)) {
        send_handover(failover, instance, correlation, (struct span){0}, 0);
        return;
    }
    if (is_pending && handover->is_offer)
        return;
    struct span group = find_requested(failover, session, take, &record, &age_ms);
    if (group.bytes > 0 && handover != NULL)
        *handover = (struct session_handover){.instance = instance,
                                              .correlation = correlation,
                                              .until_ns = context->now_ns + FOLLOW_NS,
                                              .is_offer = take->accepts_offer};
    if (group.bytes > 0 && session == NULL)
        sessions_note_departure(failover->env.sessions, NULL);
    if (group.bytes > 0 && take->accepts_offer) {
        failover->has_given_offline = true;
        count(context, COUNTER_sessions_migrated);
    } else if (group.bytes > 0 && session != NULL) {
        session_resume_extend(failover->env.sessions, session);
    }
    /* Without a reply, the replica nodes are queried once this node has stopped. */
    bool is_leaving = session == NULL && location.instance == context->instance &&
                      (group.bytes == 0 || record.epoch != location.epoch); /* not its own record */
    /* A denial would end the session if the other node has yet to see the claim. */
    bool may_be_given = failover->has_given_offline && session == NULL && group.bytes == 0 &&
                        location.instance != 0 && !location.is_host_down;
    if (!is_leaving && !may_be_given)
        send_handover(failover, instance, correlation, group, age_ms);
}

/* Returns whether a handover is pending. After the move, the new node reports to this one. */
static bool is_followed(const struct failover *failover, const struct session *session)
{
    return sessions_extras(session)->handover.until_ns > failover->env.context->now_ns &&
           !sessions_drain_has_moved(session);
}

void session_replicator_handover_changed(struct failover *failover, struct session *session)
{
    if (sessions_extras(session)->handover.instance != 0)
        session_extras_edit(failover->env.sessions, session)->handover.has_changed = true;
    if (!is_followed(failover, session))
        return;
    struct span group = session_snapshot_write(failover, session);
    if (group.bytes > 0)
        send_handover(failover, sessions_extras(session)->handover.instance,
                      sessions_extras(session)->handover.correlation, group, RECORD_AGE_NONE);
}

void session_replicator_handover_claimed(struct failover *failover, const struct session *session)
{
    if (!sessions_extras(session)->handover.has_changed || !session_overrides_exist(session) ||
        sessions_drain_has_moved(session))
        return;
    const struct record_copy fields = {.bucket = session_replicas_bucket(session->id)};
    (void)send_copy(failover, directory_locate(failover->env.directory, session->id).instance,
                    &fields, session_snapshot_write_edits(failover, session));
}

/* Returns whether the session was ended on purpose, not because its node could not keep it. */
static bool is_deliberate(enum close_reason reason)
{
    return reason == CLOSE_REASON_CLOSED_BY_CONTROLLER || reason == CLOSE_REASON_CLOSED_BY_CLIENT ||
           reason == CLOSE_REASON_ACCESS_DENIED || reason == CLOSE_REASON_EXPIRED;
}

void session_replicator_handover_ended(struct failover *failover, const struct session *session)
{
    if (session->reason == CLOSE_REASON_MOVED)
        count(failover->env.context, COUNTER_sessions_given);
    else if (is_followed(failover, session) && is_deliberate(session->reason))
        send_handover(failover, sessions_extras(session)->handover.instance,
                      sessions_extras(session)->handover.correlation, (struct span){0}, 0);
}
