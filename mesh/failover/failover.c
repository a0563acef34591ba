/* failover.c - finds a session's newest record. The directory, polled every 200 ms, decides whom to
 * query:
 *
 *     the session's node is alive         that node, once the link to it is up
 *     its node is lost                    the replica nodes
 *     the client knows a higher epoch     nobody for 1 s, as the log may lag; then all of these
 *     no node is known to have it         the node in the session id if alive, else the replicas
 *
 * The replicas of an unresponsive owner are not used, because they may be stale. The client is
 * redirected to another node until the owner replies or is declared dead.
 *
 * A replica can be of a later epoch than a live owner's record, if a node was lost before the owner
 * saw its claim. The session then continues from the replica. The owner executes commands until it
 * sees the next claim, so its changes are always merged in.
 *
 * A drain raises a session's epoch without its client. Only the record can therefore tell whether a
 * client of an earlier epoch has been superseded by another one.
 *
 * (A1) an ARRIVING session has an arrival; one that is OPEN or FOLLOWING belongs to an open session
 * (A2) a claim is written only after a frame from the client, in the epoch of its WELCOME, or
 *      after an offer */
#include "mesh/failover/failover.h"

#include "mesh/base/records.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/failover/session_snapshot.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_table.h"
#include "mesh/topics/topics.h"

enum {
    ARRIVALS_MAX = 16384, /* clients of a lost node that come at once; 5 MiB */
    QUERIES_MAX = REPLICAS_QUERIED_MAX + 2,
};

#define POLL_NS (200 * MS_NS)     /* a fifth of what a client notices */
#define LATE_NS (1000 * MS_NS)    /* a log entry or a reply that takes longer is lost */
#define TIMEOUT_NS (3000 * MS_NS) /* libweft waits 5 s for a reply */
/* A client sends a frame when it reads WELCOME. Programs with thousands of clients need seconds. */
#define FRAME_NS (5000 * MS_NS)
#define FOLLOW_NS (3000 * MS_NS)  /* until the former node has seen the claim */
#define REFRESH_NS (3000 * MS_NS) /* half of the time for which a node reports changes */
/* After a long stall a node considers all others dead until it has dialed them, as in topics. */
#define ALONE_NS (5000 * MS_NS)

static const char closed_elsewhere[] = "the session was closed at another node";

enum arrival_state {
    ARRIVAL_QUERYING,
    ARRIVAL_WELCOMED,
    ARRIVAL_OPEN,
    ARRIVAL_FOLLOWING, /* the session has moved away: see failover_follow */
};

struct record_query {
    uint64_t instance;
    bool has_replied;
};

/* A session's record, as one group. */
struct received_record {
    uint8_t *group; /* NULL: none */
    size_t bytes;
    uint64_t at_ns; /* when it came; its `lasts_ms` was this then */
    uint64_t lasts_ms;
};

struct arrival {
    struct record record;
    struct deadline deadline;
    enum arrival_state state;
    uint32_t session; /* slot */
    struct session_id id;
    uint32_t client_epoch; /* of the client's last WELCOME */
    uint32_t epoch;        /* that one, or the highest in the directory */
    uint32_t offered_ms;   /* above 0: there is no client, and this is the reconnect time left */
    bool is_quorum_search; /* the client is still connected to a node that lacks members */
    uint64_t key_owner;
    uint8_t token_hash[SESSION_TOKEN_HASH_BYTES];
    uint64_t began_ns;
    uint64_t queried_ns; /* when the replica nodes were first queried; 0: not yet */
    uint32_t query_count;
    struct record_query queries[QUERIES_MAX];
    uint64_t owner;                /* the node whose changes are followed; 0: none */
    struct received_record hosted; /* the newest from a node that hosts the session */
    struct received_record stored; /* the newest replica */
};

struct arrivals {
    struct context *context;
    struct records *records;
    uint64_t stale_until_ns; /* until then, a node that is alone distrusts its replicas */
};

static deadline_fn wake_arrival;

struct arrivals *failover_new(struct context *context)
{
    struct arrivals *arrivals = memory_new(&context->memory, MEMORY_TABLES, sizeof *arrivals);
    if (arrivals == NULL)
        return NULL;
    *arrivals = (struct arrivals){
        .context = context,
        .records = records_new(&context->memory, sizeof(struct arrival), ARRIVALS_MAX),
    };
    if (arrivals->records == NULL)
        failover_destroy(&arrivals);
    return arrivals;
}

static void free_received(struct context *context, struct received_record *received)
{
    memory_free(&context->memory, MEMORY_QUEUES, received->group, received->bytes);
    *received = (struct received_record){0};
}

static void free_records(struct context *context, struct arrival *arrival)
{
    free_received(context, &arrival->hosted);
    free_received(context, &arrival->stored);
}

void failover_destroy(struct arrivals **arrivals)
{
    struct arrivals *self = *arrivals;
    struct arrival *arrival = NULL;
    *arrivals = NULL;
    if (self == NULL)
        return;
    while (self->records != NULL && (arrival = records_next(self->records, arrival)) != NULL) {
        timer_wheel_cancel(self->context->deadlines, &arrival->deadline);
        free_records(self->context, arrival);
    }
    records_destroy(&self->records);
    memory_free(&self->context->memory, MEMORY_TABLES, self, sizeof *self);
}

static struct session *session_of(struct failover *failover, const struct arrival *arrival)
{
    return sessions_at(failover->env.sessions, arrival->session);
}

static void release_arrival(struct failover *failover, struct arrival *arrival)
{
    session_of(failover, arrival)->arrival = 0;
    timer_wheel_cancel(failover->env.context->deadlines, &arrival->deadline);
    free_records(failover->env.context, arrival);
    records_release(failover->arrivals->records, arrival);
}

static struct arrival *arrival_of(const struct failover *failover, const struct session *session)
{
    return session->arrival == 0 ? NULL
                                 : records_at(failover->arrivals->records, session->arrival - 1);
}

/* Closes the connection without a reply. The client reconnects, here or elsewhere. */
static void drop_arrival(struct failover *failover, struct arrival *arrival)
{
    struct session *session = session_of(failover, arrival);
    release_arrival(failover, arrival);
    session_import_drop(failover->env.sessions, session);
}

/* Gives the session an arrival with the fields of `init`. Returns NULL if the table is full. */
static struct arrival *begin_arrival(struct failover *failover, struct session *session,
                                     struct arrival init)
{
    struct arrival *arrival = records_take(failover->arrivals->records);
    if (arrival == NULL)
        return NULL;
    init.record = arrival->record;
    init.deadline = deadline_make(wake_arrival, failover);
    init.session = session->slot;
    init.began_ns = failover->env.context->now_ns;
    *arrival = init;
    session->arrival = arrival->record.slot + 1;
    return arrival;
}

static void refuse_arrival(struct failover *failover, struct arrival *arrival, enum error code,
                           const char *reason)
{
    struct session *session = session_of(failover, arrival);
    count(failover->env.context,
          code == ERROR_NO_SUCH_SESSION ? COUNTER_sessions_not_resumed : COUNTER_takeovers_refused);
    release_arrival(failover, arrival);
    sessions_reject(failover->env.sessions, session, code, span_text(reason));
}

static void refuse_permanently(struct failover *failover, struct arrival *arrival)
{
    /* Clients look for the setting's name: only a majority is worth giving up a session for. */
    bool offers_majority =
        arrival->is_quorum_search && topics_has_min_members(failover->env.topics);
    refuse_arrival(failover, arrival, ERROR_NO_SUCH_SESSION,
                   offers_majority
                       ? "this node has writes.min_members, but not the session; open a new session"
                       : "no node has such a session, or the token or key does not match it; open "
                         "a new session");
}

/* Sends the client the reason if a controller has closed its session. Returns whether it did. */
static bool refuse_if_closed(struct failover *failover, struct arrival *arrival)
{
    struct session *session = session_of(failover, arrival);
    struct client_refused refused;
    if (!tombstones_refusal(&failover->env, arrival->id, arrival->token_hash, &refused))
        return false;
    count(failover->env.context, COUNTER_sessions_not_resumed);
    release_arrival(failover, arrival);
    sessions_reject_with(failover->env.sessions, session, &refused);
    return true;
}

static struct session_record read_received(const struct failover *failover,
                                           const struct received_record *received)
{
    struct span rest = span_of(received->group, received->bytes), group;
    struct session_record record;
    enum error error;
    require(session_snapshot_next(&rest, &record, &group, &error)); /* it was read when it came */
    record.lasts_ms = received->lasts_ms;
    reauth_age(failover->env.context, &record,
               (failover->env.context->now_ns - received->at_ns) / MS_NS + RECORD_AGE_NONE);
    return record;
}

static bool has_record(const struct arrival *arrival)
{
    return arrival->hosted.group != NULL || arrival->stored.group != NULL;
}

/* Returns the newest record. There must be one. */
static struct session_record read_best(const struct failover *failover,
                                       const struct arrival *arrival)
{
    if (arrival->hosted.group == NULL)
        return read_received(failover, &arrival->stored);
    struct session_record hosted = read_received(failover, &arrival->hosted);
    struct session_record stored =
        arrival->stored.group == NULL ? hosted : read_received(failover, &arrival->stored);
    return session_snapshot_compare(&stored, &hosted) > 0 ? stored : hosted;
}

/* Retains the record if it is the newest so far. Its lifetime is relative to now. */
static void keep_if_newer(struct failover *failover, struct received_record *received,
                          const struct session_record *record, struct span group)
{
    struct context *context = failover->env.context;
    if (received->group != NULL) {
        struct session_record before = read_received(failover, received);
        if (session_snapshot_compare(record, &before) <= 0)
            return;
    }
    uint8_t *copy = memory_new(&context->memory, MEMORY_QUEUES, group.bytes);
    if (copy == NULL)
        return; /* as if that node had not replied */
    memcpy(copy, group.data, group.bytes);
    free_received(context, received);
    *received = (struct received_record){.group = copy,
                                         .bytes = group.bytes,
                                         .at_ns = context->now_ns,
                                         .lasts_ms = record->lasts_ms};
}

/* ---- queries ---- */

static struct record_query *find_query(struct arrival *arrival, uint64_t instance)
{
    for (uint32_t i = 0; i < arrival->query_count; i++) {
        if (arrival->queries[i].instance == instance)
            return &arrival->queries[i];
    }
    return NULL;
}

static bool send_take(struct failover *failover, const struct arrival *arrival, uint64_t instance)
{
    const struct node *node = peers_find(failover->env.peers, instance);
    const struct link *link = node == NULL ? NULL : peers_link(failover->env.peers, node);
    struct record_take take = {
        .session = arrival->id,
        .token_hash = span_of(arrival->token_hash, sizeof arrival->token_hash),
        .key_owner = arrival->key_owner,
        .accepts_offer = arrival->offered_ms > 0,
    };
    struct outgoing message = {
        .kind = KIND_TAKE,
        .flags = MESSAGE_WANTS_ANSWER,
        .correlation = records_number(arrival),
        .schema = &record_take_schema,
        .fields = &take,
    };
    return link != NULL && link->forward_up && peers_send(failover->env.peers, node, &message);
}

/* Requests the record from a member, once. Returns whether it has replied. */
static bool query_node(struct failover *failover, struct arrival *arrival, uint64_t instance)
{
    const struct record_query *before = find_query(arrival, instance);
    if (before != NULL)
        return before->has_replied;
    if (arrival->query_count < QUERIES_MAX && send_take(failover, arrival, instance))
        arrival->queries[arrival->query_count++] = (struct record_query){.instance = instance};
    return false;
}

static bool query_owner(struct failover *failover, struct arrival *arrival, uint64_t instance)
{
    arrival->owner = instance;
    return query_node(failover, arrival, instance);
}

/* Uses a local record as if another node had sent it. */
static void use_local_record(struct failover *failover, const struct arrival *arrival,
                             struct received_record *received, struct span groups, uint64_t age_ms)
{
    struct session_record record;
    struct span group;
    enum error error;
    if (groups.bytes > 0 && session_snapshot_next(&groups, &record, &group, &error) &&
        session_snapshot_is_of(&record, span_of(arrival->token_hash, sizeof arrival->token_hash),
                               arrival->key_owner)) {
        reauth_age(failover->env.context, &record, age_ms);
        keep_if_newer(failover, received, &record, group);
    }
}

/* Uses the local replica, and a local session of an older epoch. */
static void query_local(struct failover *failover, struct arrival *arrival)
{
    struct session *session = sessions_find(failover->env.sessions, arrival->id);
    uint64_t age_ms;
    struct span copy = session_replicas_find(failover, arrival->id, &age_ms);
    use_local_record(failover, arrival, &arrival->stored, copy, age_ms);
    if (session != NULL && session->reconnect_ms > 0)
        use_local_record(failover, arrival, &arrival->hosted,
                         session_snapshot_write(failover, session), RECORD_AGE_NONE);
}

/* Queries the replica nodes. Returns whether all have replied: any one may have a newer record. */
static bool query_replicas(struct failover *failover, struct arrival *arrival, uint64_t owner)
{
    uint64_t now_ns = failover->env.context->now_ns, self = failover->env.context->instance;
    uint64_t ranked[REPLICAS_QUERIED_MAX];
    uint32_t copies = failover->env.context->config->copies_number;
    uint32_t limit = copies == 0 ? 0 : copies + REPLICAS_JOINED_MAX;
    uint32_t found =
        session_replicas_rank(failover, session_replicas_bucket(arrival->id), self, ranked, limit);
    if (failover->env.peers->count == 1 && now_ns < failover->arrivals->stale_until_ns)
        return false;
    bool has_owner_replied = owner == self || (owner != 0 && query_owner(failover, arrival, owner));
    bool is_known = owner == 0 || has_owner_replied;
    if (arrival->queried_ns == 0) {
        arrival->queried_ns = now_ns;
        query_local(failover, arrival);
    }
    for (uint32_t i = 0; i < found; i++)
        is_known = query_node(failover, arrival, ranked[i]) && is_known;
    return is_known ||
           (has_owner_replied && has_record(arrival) && now_ns >= arrival->queried_ns + LATE_NS);
}

/* Queries by the directory. Returns whether the newest record, or its absence, is known. */
static bool query_record(struct failover *failover, struct arrival *arrival,
                         const struct session_location *location)
{
    uint64_t self = failover->env.context->instance;
    bool is_owner_there = location->instance != 0 && !location->is_host_down;
    if (location->instance == self && location->epoch == arrival->epoch) {
        query_local(failover, arrival);
        return sessions_find(failover->env.sessions, arrival->id) != NULL;
    }
    if (is_owner_there && location->epoch == arrival->epoch)
        return query_owner(failover, arrival, location->instance);
    if (is_owner_there || location->epoch_highest < arrival->epoch)
        return failover->env.context->now_ns >= arrival->began_ns + LATE_NS &&
               query_replicas(failover, arrival, is_owner_there ? location->instance : 0);
    uint64_t creator = location->instance == 0 ? arrival->id.instance : 0;
    if (creator != self && creator != 0 && peers_find(failover->env.peers, creator) != NULL)
        return query_owner(failover, arrival, creator);
    return query_replicas(failover, arrival, 0);
}

static void send_welcome(struct failover *failover, struct arrival *arrival)
{
    struct session_record record = read_best(failover, arrival);
    uint32_t epoch = arrival->epoch + 1;
    arrival->state = ARRIVAL_WELCOMED;
    context_set_timer(failover->env.context, &arrival->deadline, FRAME_NS);
    session_import_welcome(failover->env.sessions, session_of(failover, arrival), arrival->id,
                           epoch, &record);
}

/* Opens an offered session once its record is here. After TIMEOUT_NS, its node could give it to a
 * client before it has seen this node's claim. */
static void advance_offer(struct failover *failover, struct arrival *arrival)
{
    struct session *session = session_of(failover, arrival);
    uint32_t epoch = has_record(arrival) ? read_best(failover, arrival).epoch : UINT32_MAX;
    if (epoch == UINT32_MAX || failover->env.context->now_ns >= arrival->began_ns + TIMEOUT_NS ||
        directory_locate(failover->env.directory, arrival->id).epoch_highest > epoch) {
        drop_arrival(failover, arrival);
        return;
    }
    arrival->state = ARRIVAL_WELCOMED;
    session->epoch = epoch + 1;
    session_import_announce(failover->env.sessions, session);
}

static void advance_arrival(struct failover *failover, struct arrival *arrival)
{
    struct session_location location = directory_locate(failover->env.directory, arrival->id);
    uint64_t now_ns = failover->env.context->now_ns;
    if (arrival->offered_ms > 0) {
        advance_offer(failover, arrival);
        return;
    }
    if (refuse_if_closed(failover, arrival))
        return;
    if (location.epoch_highest > arrival->epoch) { /* it has moved, so the search starts again */
        free_records(failover->env.context, arrival);
        arrival->epoch = location.epoch_highest;
        arrival->owner = arrival->queried_ns = arrival->query_count = 0;
    }
    bool is_known = query_record(failover, arrival, &location);
    struct session_record best = {.epoch = 0};
    if (has_record(arrival))
        best = read_best(failover, arrival);
    if (best.epoch > arrival->epoch && now_ns >= arrival->began_ns + LATE_NS)
        arrival->epoch = best.epoch; /* its node was lost before its claim had arrived here */
    /* A record from before the last node that is known to have had the session is old. */
    bool is_old = best.epoch < location.epoch_highest;
    bool is_useless =
        !has_record(arrival) || is_old || session_snapshot_is_expired(failover->env.context, &best);
    bool has_other_client = best.epoch - best.unseen_epochs > arrival->client_epoch;
    if (has_other_client || arrival->epoch == UINT32_MAX || (is_known && is_useless))
        refuse_permanently(failover, arrival);
    else if (is_known && best.epoch <= arrival->epoch)
        send_welcome(failover, arrival);
    else if (now_ns >= arrival->began_ns + TIMEOUT_NS)
        refuse_arrival(
            failover, arrival, ERROR_CLUSTER_ROUTING,
            "the node that hosts the session can't be reached from here; try another node");
    else
        context_set_timer(failover->env.context, &arrival->deadline, POLL_NS);
}

void failover_hello(struct failover *failover, const struct opening *opening)
{
    struct session *session = opening->session;
    bool is_quorum_search = opening->hello.received_seq == UINT64_MAX;
    /* A move within the minority would only cost the client its calls and messages in flight. */
    if (is_quorum_search && !topics_has_min_members(failover->env.topics)) {
        count(failover->env.context, COUNTER_takeovers_refused);
        sessions_reject(
            failover->env.sessions, session, ERROR_NOT_READY,
            span_text("this node sees fewer members than writes.min_members; try another node"));
        return;
    }
    struct arrival *arrival = begin_arrival(failover, session,
                                            (struct arrival){.id = opening->hello.session,
                                                             .client_epoch = opening->hello.epoch,
                                                             .epoch = opening->hello.epoch,
                                                             .is_quorum_search = is_quorum_search,
                                                             .key_owner = session->owner});
    if (arrival == NULL) {
        count(failover->env.context, COUNTER_takeovers_refused);
        sessions_reject(failover->env.sessions, session, ERROR_LIMIT_REACHED,
                        span_text("16,384 session failovers are pending on this node; try another "
                                  "node, or try again"));
        return;
    }
    session_resume_hash(opening->hello.token, arrival->token_hash);
    advance_arrival(failover, arrival);
}

/* Requests the record of an offered session. A declined offer needs no reply, because its node
 * repeats it to the next member. Half of the table is left to clients. */
static void accept_offer(struct failover *failover, const struct node *node,
                         const struct record_take *offer)
{
    struct sessions *sessions = failover->env.sessions;
    if (!sessions->is_ready || records_count(failover->arrivals->records) >= ARRIVALS_MAX / 2)
        return;
    struct session *session = session_import_begin_offline(sessions);
    if (session == NULL)
        return;
    struct arrival *arrival = begin_arrival(failover, session,
                                            (struct arrival){.id = offer->session,
                                                             .offered_ms = offer->offered_ms,
                                                             .key_owner = offer->key_owner});
    require(arrival != NULL);
    memcpy(arrival->token_hash, offer->token_hash.data, sizeof arrival->token_hash);
    (void)query_owner(failover, arrival, node->instance);
    context_set_timer(failover->env.context, &arrival->deadline, TIMEOUT_NS);
}

enum error failover_take_from_node(struct failover *failover, const struct node *node,
                                   const struct message *message)
{
    struct record_take take;
    enum error error = schema_decode(&record_take_schema, message->fields, &take);
    if (error != ERROR_OK || take.token_hash.bytes != SESSION_TOKEN_HASH_BYTES)
        return ERROR_INVALID_MESSAGE;
    if (take.offered_ms > 0)
        accept_offer(failover, node, &take);
    else
        session_replicator_handover(failover, node->instance, message->correlation, &take);
    return ERROR_OK;
}

/* ---- the client is here ---- */

bool failover_frame(struct failover *failover, struct session *session)
{
    struct arrival *arrival = arrival_of(failover, session);
    if (arrival == NULL || arrival->state != ARRIVAL_WELCOMED)
        return false;
    struct session *before = sessions_find(failover->env.sessions, arrival->id);
    if (before != NULL) {               /* in an older epoch */
        query_local(failover, arrival); /* it may have changed since WELCOME */
        sessions_close(failover->env.sessions, before, CLOSE_REASON_MOVED,
                       span_text("the client resumed this session over another connection"));
    }
    session_import_announce(failover->env.sessions, session);
    return true;
}

static void log_opened(struct failover *failover, struct session *session)
{
    struct sessions *sessions = failover->env.sessions;
    sessions_log(sessions, NOTICE_SESSION_OPENED, session, session_table_principal(session));
    if (sessions_is_attached(session))
        client_events_connected(sessions, session, "moved");
}

/* Applies a record of the former owner to the session, which has opened from its newest one. */
static void apply_hosted(struct failover *failover, struct arrival *arrival,
                         const struct session_record *record)
{
    struct session *session = session_of(failover, arrival);
    bool applies = true;
    if (session->phase != SESSION_PHASE_OPEN)
        return;
    const struct session_record opened = read_best(failover, arrival);
    if (record->epoch >= opened.epoch)
        session_import_update(failover->env.sessions, session, record);
    else
        applies = session_import_merge(failover->env.sessions, session, record);
    if (session->phase != SESSION_PHASE_OPEN) /* the former owner may never see the claim now */
        tombstones_add(&failover->env, session->id, session->token_hash,
                       sessions_extras(session)->goodbye);
    else if (applies)
        session_snapshot_merge_pushed(failover->env.topics, session, record);
}

bool failover_open(struct failover *failover, struct session *session)
{
    struct arrival *arrival = arrival_of(failover, session);
    require(arrival != NULL && arrival->state == ARRIVAL_WELCOMED);
    struct session_record record = read_best(failover, arrival);
    if (sessions_find(failover->env.sessions, arrival->id) != NULL ||
        tombstones_has(&failover->env, arrival->id) ||
        session_snapshot_is_expired(failover->env.context, &record) ||
        session_import_prepare(failover->env.sessions, session, session->epoch, &record) !=
            ERROR_OK ||
        directory_session_claimed(failover->env.directory, session->id, session->epoch) !=
            ERROR_OK) {
        drop_arrival(failover, arrival);
        return false;
    }
    session_import_open(failover->env.sessions, session);
    log_opened(failover, session);
    count(failover->env.context, COUNTER_sessions_taken);
    if (arrival->queried_ns != 0) /* its owner could not be queried */
        count(failover->env.context, COUNTER_sessions_failed_over);
    arrival->state = ARRIVAL_OPEN;
    context_set_timer(failover->env.context, &arrival->deadline, FOLLOW_NS);
    session_snapshot_subscribe(failover, session, &record);
    restoration_reserve(failover->env.sessions, session, RESTORATION_HOLDINGS_OF(record));
    if (arrival->offered_ms > 0)
        session_resume_wait(failover->env.sessions, session, arrival->offered_ms);
    else
        restoration_begin(failover->env.sessions, session);
    if (arrival->hosted.group != NULL && arrival->stored.group != NULL) {
        struct session_record hosted = read_received(failover, &arrival->hosted);
        if (hosted.epoch < record.epoch)
            apply_hosted(failover, arrival, &hosted);
    }
    return true;
}

/* ---- the client has gone ---- */

/* Queries the session's new owner, which then reports each change for 6 s. */
static void poll_new_owner(struct failover *failover, struct arrival *arrival)
{
    struct session *session = session_of(failover, arrival);
    struct session_location location = directory_locate(failover->env.directory, arrival->id);
    if (location.epoch_highest <= session->epoch) {
        sessions_close(failover->env.sessions, session, CLOSE_REASON_MOVED,
                       span_text(closed_elsewhere));
        return;
    }
    arrival->owner = location.instance; /* this node, if the other one is lost */
    (void)send_take(failover, arrival, location.instance);
    context_set_timer(failover->env.context, &arrival->deadline, REFRESH_NS);
}

void failover_follow(struct failover *failover, struct session *session)
{
    const struct arrival init = {
        .state = ARRIVAL_FOLLOWING, .id = session->id, .key_owner = session->owner};
    struct arrival *arrival = session->arrival == 0 ? begin_arrival(failover, session, init) : NULL;
    if (arrival == NULL)
        return;
    memcpy(arrival->token_hash, session->token_hash, sizeof arrival->token_hash);
    context_set_timer(failover->env.context, &arrival->deadline, 0);
}

/* ---- replies ---- */

/* Applies a record of a moved session. If that node no longer has it, the directory is polled. */
static void follow_new_owner(struct failover *failover, struct arrival *arrival,
                             const struct session_record *record)
{
    if (record != NULL)
        session_import_update(failover->env.sessions, session_of(failover, arrival), record);
    else
        context_set_timer(failover->env.context, &arrival->deadline, POLL_NS);
}

/* Applies a later record from the session's former node, or its end there. */
static void follow_former_owner(struct failover *failover, struct arrival *arrival,
                                const struct session_record *record, struct span group)
{
    struct session *session = session_of(failover, arrival);
    if (arrival->state == ARRIVAL_WELCOMED && record == NULL) {
        drop_arrival(failover, arrival);
    } else if (arrival->state == ARRIVAL_WELCOMED) {
        keep_if_newer(failover, &arrival->hosted, record, group);
    } else if (record == NULL) {
        sessions_close(failover->env.sessions, session, CLOSE_REASON_CLOSED_BY_CONTROLLER,
                       span_text(closed_elsewhere));
    } else {
        apply_hosted(failover, arrival, record);
    }
}

enum error failover_record_from_node(struct failover *failover, const struct node *node,
                                     const struct message *message)
{
    struct arrival *arrival = records_find(failover->arrivals->records, message->correlation);
    struct record_answer reply;
    struct session_record record;
    struct span rest = message->body, group;
    enum error error = schema_decode(&record_answer_schema, message->fields, &reply);
    if (error != ERROR_OK)
        return error;
    bool is_found = reply.code == ERROR_OK;
    if (is_found && !session_snapshot_next(&rest, &record, &group, &error))
        return ERROR_INVALID_MESSAGE;
    if (is_found)
        reauth_age(failover->env.context, &record, reply.age_ms);
    if (arrival != NULL && arrival->state == ARRIVAL_FOLLOWING &&
        arrival->owner == node->instance) {
        follow_new_owner(failover, arrival, is_found ? &record : NULL);
        return ERROR_OK;
    }
    struct record_query *query = arrival == NULL ? NULL : find_query(arrival, node->instance);
    if (query == NULL || (is_found && !session_id_equal(record.session, arrival->id)))
        return ERROR_OK; /* it is late, or answers an older HELLO */
    if (arrival->state == ARRIVAL_QUERYING) {
        query->has_replied = true;
        if (is_found)
            keep_if_newer(failover,
                          node->instance == arrival->owner ? &arrival->hosted : &arrival->stored,
                          &record, group);
        advance_arrival(failover, arrival);
    } else if (node->instance == arrival->owner && query->has_replied) {
        follow_former_owner(failover, arrival, is_found ? &record : NULL, group);
    }
    return ERROR_OK;
}

void failover_error_from_node(struct failover *failover, uint64_t instance,
                              const struct message *message)
{
    struct arrival *arrival = records_find(failover->arrivals->records, message->correlation);
    struct record_query *query = arrival == NULL ? NULL : find_query(arrival, instance);
    if (query == NULL || arrival->state != ARRIVAL_QUERYING)
        return;
    query->has_replied = true;
    advance_arrival(failover, arrival);
}

void failover_match_stranded(struct failover *failover, struct stranded_command *command)
{
    struct arrival *arrival = NULL;
    struct session_record closed;
    uint32_t cursor = 0;
    filter_budget_share(&command->budget, failover->env.filters, failover->env.context->now_ns);
    session_replicas_match_stranded(failover, command);
    /* A session that a drain has closed is about to continue elsewhere, so a command waits. */
    while (!failover->env.sessions->is_ready && command->replicas_max == 0 &&
           (command->gaps & RESULT_GAP_SETTLING) == 0 &&
           session_replicas_next_own(failover, &cursor, &closed, &(uint64_t){0})) {
        if (session_snapshot_matches(failover, &closed, command))
            command->gaps |= RESULT_GAP_SETTLING;
    }
    while ((arrival = records_next(failover->arrivals->records, arrival)) != NULL) {
        /* A replica that is on its way here may have been sent before it was edited. */
        if (command->to_edit != NULL && arrival->state == ARRIVAL_QUERYING &&
            arrival->queried_ns != 0)
            command->gaps |= RESULT_GAP_MOVING;
        /* A live owner applies the command itself, and sends the new record. */
        if (arrival->state > ARRIVAL_WELCOMED || !has_record(arrival) ||
            (arrival->queried_ns == 0 && peers_find(failover->env.peers, arrival->owner) != NULL))
            continue;
        struct session_record record = read_best(failover, arrival);
        if (!session_snapshot_matches(failover, &record, command))
            continue;
        if (command->to_edit == NULL && session_snapshot_is_revoked(&record, command))
            drop_arrival(failover, arrival); /* its client reconnects, and finds no replica */
        else
            command->gaps |= RESULT_GAP_MOVING;
    }
}

void failover_held_dead(struct failover *failover)
{
    failover->arrivals->stale_until_ns = failover->env.context->now_ns + ALONE_NS;
}

void failover_abandon(struct failover *failover, struct session *session)
{
    struct arrival *arrival = arrival_of(failover, session);
    if (arrival != NULL)
        release_arrival(failover, arrival);
}

void failover_stop(struct failover *failover, bool all)
{
    struct arrival *arrival = NULL;
    while ((arrival = records_next(failover->arrivals->records, arrival)) != NULL) {
        if (arrival->state > (all ? ARRIVAL_WELCOMED : ARRIVAL_QUERYING))
            continue;
        if (arrival->offered_ms == 0)
            refuse_arrival(failover, arrival, ERROR_NOT_READY,
                           "this node is leaving the cluster; try another one");
        else if (all) /* a drain opens it, and offers it in turn */
            drop_arrival(failover, arrival);
    }
}

static void wake_arrival(struct deadline *due)
{
    struct failover *failover = due->owner;
    struct arrival *arrival = CONTAINER_OF(due, struct arrival, deadline);
    if (arrival->state == ARRIVAL_QUERYING)
        advance_arrival(failover, arrival);
    else if (arrival->state == ARRIVAL_WELCOMED)
        drop_arrival(failover, arrival);
    else if (arrival->state == ARRIVAL_FOLLOWING)
        poll_new_owner(failover, arrival);
    else
        release_arrival(failover, arrival);
}

void failover_check(const struct failover *failover)
{
    struct arrival *arrival = NULL;
    uint32_t arriving = 0;
    records_check(failover->arrivals->records);
    while ((arrival = records_next(failover->arrivals->records, arrival)) != NULL) {
        const struct session *session = sessions_at(failover->env.sessions, arrival->session);
        require(session->arrival == arrival->record.slot + 1);
        require(timer_wheel_is_set(&arrival->deadline));
        require(session->phase ==
                (arrival->state >= ARRIVAL_OPEN ? SESSION_PHASE_OPEN : SESSION_PHASE_ARRIVING));
        arriving += arrival->state < ARRIVAL_OPEN;
    }
    require(arriving == session_import_count(failover->env.sessions));
}
