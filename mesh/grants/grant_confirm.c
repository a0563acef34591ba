/* grant_confirm.c - members keep no state about a check, so the writer repeats it with backoff. The
 * same timer notices changes of the members, which start a new round.
 *
 * (G1) Success requires a confirmation from every member of the current round, and that the members
 *      have not changed since it began.
 * (G2) The timer of a pending write is set. */
#include "mesh/grants/grant_confirm.h"

#include "mesh/base/records.h"
#include "mesh/node/retry.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/reply_tracker.h"
#include "mesh/topics/write/grant_log.h"
#include "proto/grant.h"
#include "proto/hash.h"

enum {
    /* The first check follows the entries on the same link and nearly always succeeds. Repeats are
     * for a member that pulls them or holds them back. */
    RETRY_MS = 10,
    LINK_BACKLOG_BYTES_MAX = 1024 * 1024, /* so that repeats cannot fill a stalled link */
    /* Beyond the principal: an entry's head and empty parts, and a row with a revision. */
    CHECK_ENTRY_BYTES = TOPIC_ENTRY_HEAD_BYTES + 2,
    STALE_ROW_BYTES = 18,
};

struct pending_grants {
    struct record record; /* its number is the correlation of the current round */
    struct session_id requester;
    uint64_t correlation;
    struct deadline retry;
    uint32_t attempts;
    uint64_t started_ns, ends_ns;
    uint64_t head;  /* of this node's log after the write */
    uint64_t batch; /* of disk_sync.h, which includes the write */
    uint32_t applied;
    uint8_t *block; /* the body of GRANTS_CHECK, then the stale rows */
    size_t check_bytes, block_bytes;
    struct writer check, stale;
    uint64_t members_hash; /* of the current round */
    struct reply_tracker replies;
    uint32_t enforcing; /* members that have confirmed with the records */
};

bool grant_confirm_init(struct grants *grants)
{
    grants->pending = records_new(&grants->env.context->memory, sizeof(struct pending_grants),
                                  GRANT_WRITES_PENDING_MAX);
    return grants->pending != NULL;
}

static void release_pending(struct grants *grants, struct pending_grants *pending)
{
    struct context *context = grants->env.context;
    timer_wheel_cancel(context->deadlines, &pending->retry);
    reply_tracker_clear(&pending->replies, &context->memory);
    memory_free(&context->memory, MEMORY_QUEUES, pending->block, pending->block_bytes);
    records_release(grants->pending, pending);
}

void grant_confirm_clear(struct grants *grants)
{
    struct pending_grants *pending = NULL;
    while (grants->pending != NULL && (pending = records_next(grants->pending, pending)) != NULL)
        release_pending(grants, pending);
    records_destroy(&grants->pending);
}

static deadline_fn retry_check;

struct pending_grants *grant_confirm_new(struct grants *grants, const struct session *session,
                                         uint64_t correlation, const struct grant_batch *batch)
{
    struct context *context = grants->env.context;
    size_t principals_bytes = 0;
    for (uint32_t i = 0; i < batch->count; i++)
        principals_bytes += batch->records[i].principal.bytes;
    size_t check_bytes = principals_bytes + (size_t)batch->count * CHECK_ENTRY_BYTES;
    size_t stale_bytes = principals_bytes + (size_t)batch->count * STALE_ROW_BYTES;
    struct pending_grants *pending = records_take(grants->pending);
    if (pending == NULL)
        return NULL;
    *pending = (struct pending_grants){
        .record = pending->record,
        .requester = session->id,
        .correlation = correlation,
        .retry = deadline_make(retry_check, grants),
        .started_ns = context->now_ns,
        .block = memory_new(&context->memory, MEMORY_QUEUES, check_bytes + stale_bytes),
        .check_bytes = check_bytes,
        .block_bytes = check_bytes + stale_bytes,
    };
    if (pending->block == NULL) {
        records_release(grants->pending, pending);
        return NULL;
    }
    writer_init(&pending->check, pending->block, check_bytes);
    writer_init(&pending->stale, pending->block + check_bytes, stale_bytes);
    return pending;
}

void grant_confirm_add(struct pending_grants *pending, const struct stored_grants *record,
                       bool is_stale)
{
    const struct grant_record row = {.principal = record->principal, .revision = record->revision};
    struct topic_entry entry = grant_store_entry_of(record);
    entry.position = 1; /* unused, but 0 is malformed */
    entry.value = (struct span){0};
    topic_entry_encode(&entry, &pending->check);
    if (is_stale)
        schema_group_encode(&grant_record_schema, &row, &pending->stale);
    else
        pending->applied++;
    require(!pending->check.is_bad && !pending->stale.is_bad);
}

void grant_confirm_reply(struct grants *grants, struct session *session, uint64_t correlation,
                         struct command_result *reply)
{
    const struct outgoing message =
        command_result_message(&reply->result, reply->rows, correlation);
    reply->result.node = span_text(grants->env.context->config->name);
    sessions_send(grants->env.sessions, session, &message);
}

static void finish(struct grants *grants, struct pending_grants *pending,
                   struct command_result *reply)
{
    struct session *session = sessions_find(grants->env.sessions, pending->requester);
    reply->result.took_us = (grants->env.context->now_ns - pending->started_ns) / 1000;
    if (session != NULL)
        grant_confirm_reply(grants, session, pending->correlation, reply);
    release_pending(grants, pending);
}

void grant_confirm_fail(struct grants *grants, struct pending_grants *pending, struct span reason)
{
    struct strbuf text;
    strbuf_start(&text, "the write is not confirmed: ");
    strbuf_add_span(&text, reason);
    strbuf_add(&text, "; it may still take effect; repeat it at any node");
    count(grants->env.context, COUNTER_grant_writes_unconfirmed);
    struct command_result reply = {
        .result = {.code = ERROR_OUTCOME_UNKNOWN, .text = strbuf_span(&text)}};
    finish(grants, pending, &reply);
}

static void succeed(struct grants *grants, struct pending_grants *pending)
{
    size_t stale_bytes = pending->block_bytes - pending->check_bytes - pending->stale.left;
    struct command_result reply = {
        .result = {.applied = pending->applied},
        .rows = arena_copy(&grants->env.context->scratch,
                           span_of(pending->block + pending->check_bytes, stale_bytes))};
    if (reply.rows.data == NULL)
        grant_confirm_fail(grants, pending, span_text("memory.queues is full"));
    else
        finish(grants, pending, &reply);
}

static const struct tracked_node *next_awaited(const struct pending_grants *pending,
                                               const struct tracked_node *at)
{
    while ((at = reply_tracker_next(&pending->replies, at)) != NULL && at->state != REPLY_PENDING)
        ;
    return at;
}

static bool is_synced(const struct grants *grants, const struct pending_grants *pending)
{
    return disk_sync_is_done(grants->env.context, MESH_FILE_TOPICS, pending->batch);
}

static void time_out(struct grants *grants, struct pending_grants *pending)
{
    struct strbuf reason;
    const struct tracked_node *first = next_awaited(pending, NULL);
    const struct node *node = first == NULL ? NULL : peers_find(grants->env.peers, first->instance);
    if (!is_synced(grants, pending)) {
        grant_confirm_fail(grants, pending, span_text("topics.file was not synced in time"));
        return;
    }
    if (node == NULL) {
        grant_confirm_fail(grants, pending, span_text("the cluster's members are changing"));
        return;
    }
    strbuf_start(&reason, "no confirmation from node ");
    strbuf_add_span(&reason, peers_name(node));
    if (pending->replies.waiting > 1) {
        strbuf_add(&reason, " and ");
        strbuf_add_number(&reason, pending->replies.waiting - 1);
        strbuf_add(&reason, " more");
    }
    grant_confirm_fail(grants, pending, strbuf_span(&reason));
}

static uint64_t hash_members(const struct grants *grants)
{
    const struct node *node = NULL;
    uint64_t hash = 0;
    while ((node = peers_next(grants->env.peers, node)) != NULL)
        hash += hash_mix(node->instance);
    return hash;
}

/* Forgets all confirmations and awaits the current members. Returns false without memory. */
static bool begin_round(struct grants *grants, struct pending_grants *pending)
{
    struct context *context = grants->env.context;
    reply_tracker_clear(&pending->replies, &context->memory);
    if (!reply_tracker_init(&pending->replies, grants->env.peers, NULL,
                            sizeof(struct tracked_node)))
        return false;
    (void)reply_tracker_end(&pending->replies, context->instance, ERROR_OK);
    records_renumber(pending);
    pending->members_hash = hash_members(grants);
    pending->enforcing = 0;
    pending->attempts = 0;
    return true;
}

static void send_checks(struct grants *grants, const struct pending_grants *pending)
{
    const struct grants_check fields = {.members_hash = pending->members_hash};
    struct outgoing message = {.kind = KIND_GRANTS_CHECK,
                               .correlation = records_number(pending),
                               .schema = &grants_check_schema,
                               .fields = &fields};
    for (const struct tracked_node *at = NULL; (at = next_awaited(pending, at)) != NULL;) {
        const struct node *node = peers_find(grants->env.peers, at->instance);
        const struct link *link = node == NULL ? NULL : peers_link(grants->env.peers, node);
        if (link == NULL || !link->forward_up || link->forward.bytes > LINK_BACKLOG_BYTES_MAX)
            continue;
        if (message.body.data == NULL) /* the write may end before the outbox is pulled */
            message.body = arena_copy(&grants->env.context->scratch,
                                      span_of(pending->block, pending->check_bytes));
        if (message.body.data != NULL)
            (void)peers_send(grants->env.peers, node, &message);
    }
}

/* A node that was stalled has no members until its collection finds them, so it must not conclude
 * that it is alone. */
static bool is_confirmed(const struct grants *grants, const struct pending_grants *pending)
{
    const struct topics *topics = grants->env.topics;
    if (pending->replies.waiting > 0)
        return false;
    return 1 + pending->enforcing >= grants->env.context->config->min_members &&
           !grant_log_is_collecting(topics) && !grant_store_is_suspended(topics) &&
           (pending->enforcing > 0 || grant_log_is_replicated(topics, pending->head));
}

static void note_confirmed(struct grants *grants)
{
    grants->confirmed_ns = grants->env.context->now_ns;
    grant_log_confirmed(grants->env.topics);
}

void grant_confirm_node_joined(struct grants *grants, uint64_t instance)
{
    const struct lost_node *lost = lost_nodes_find(&grants->env, instance);
    if (lost != NULL && grant_store_count(grants->env.topics) > 0 &&
        (lost->source == LOST_LEARNED || grants->confirmed_ns >= lost->lost_ns))
        grant_log_member_missed(grants->env.topics, instance);
}

/* Ends the write, or queries the awaited members and sets the timer. */
static void advance(struct grants *grants, struct pending_grants *pending)
{
    struct context *context = grants->env.context;
    if (pending->batch == 0) /* the last peer may have been lost since the write began */
        pending->batch = disk_sync_request(grants->env.context, MESH_FILE_TOPICS);
    bool is_new_round =
        pending->replies.nodes == NULL || hash_members(grants) != pending->members_hash;
    if (is_new_round && !begin_round(grants, pending)) {
        grant_confirm_fail(grants, pending, span_text("memory.queues is full"));
        return;
    }
    if (is_confirmed(grants, pending) && is_synced(grants, pending)) {
        note_confirmed(grants);
        succeed(grants, pending);
    } else if (context->now_ns >= pending->ends_ns) {
        time_out(grants, pending);
    } else {
        uint64_t at_ns = context->now_ns + retry_pause_ns(context, RETRY_MS, pending->attempts++);
        send_checks(grants, pending);
        timer_wheel_set(context->deadlines, &pending->retry,
                        at_ns < pending->ends_ns ? at_ns : pending->ends_ns);
    }
}

void grant_confirm_begin(struct grants *grants, struct pending_grants *pending, uint32_t timeout_ms)
{
    uint64_t wait_ms = timeout_ms < GRANT_CONFIRM_MS ? timeout_ms : GRANT_CONFIRM_MS;
    pending->ends_ns = pending->started_ns + wait_ms * MS_NS;
    pending->head = grant_log_push(grants->env.topics);
    advance(grants, pending);
}

static void retry_check(struct deadline *due)
{
    advance(due->owner, CONTAINER_OF(due, struct pending_grants, retry));
}

static enum error check_received(struct grants *grants, const struct node *node,
                                 const struct message *message, uint64_t members_hash)
{
    bool is_joining = grant_log_is_joining(grants->env.topics);
    const struct grants_check fields = {.is_joining = is_joining};
    const struct outgoing reply = {.kind = KIND_GRANTS_CHECKED,
                                   .correlation = message->correlation,
                                   .schema = &grants_check_schema,
                                   .fields = &fields};
    struct topic_entry entry;
    struct span body = message->body;
    enum error error = ERROR_OK;
    if (!is_joining && members_hash != hash_members(grants))
        return ERROR_OK;
    while (!is_joining && topic_entry_next(&body, &entry, &error)) {
        if (entry.type != TOPIC_ENTRY_GRANT)
            return ERROR_INVALID_MESSAGE;
        if (!grant_store_enforces(grants->env.topics, &entry))
            return ERROR_OK;
    }
    if (error != ERROR_OK)
        return error;
    note_confirmed(grants);
    disk_sync_send(grants->env.context, node->instance, &reply);
    return ERROR_OK;
}

enum error grant_confirm_from_node(struct grants *grants, const struct node *node,
                                   const struct message *message)
{
    struct grants_check fields;
    enum error error = schema_decode(&grants_check_schema, message->fields, &fields);
    if (error != ERROR_OK)
        return error;
    if (message->kind == KIND_GRANTS_CHECK)
        return check_received(grants, node, message, fields.members_hash);
    struct pending_grants *pending = records_find(grants->pending, message->correlation);
    if (pending == NULL || !reply_tracker_end(&pending->replies, node->instance, ERROR_OK))
        return ERROR_OK; /* a duplicate, or the write or the round has ended */
    pending->enforcing += fields.is_joining ? 0 : 1;
    if (pending->replies.waiting == 0)
        advance(grants, pending);
    return ERROR_OK;
}

uint32_t grant_confirm_in_flight(const struct grants *grants, const struct session *session)
{
    const struct pending_grants *pending = NULL;
    uint32_t count = 0;
    while ((pending = records_next(grants->pending, pending)) != NULL)
        count += session_id_equal(pending->requester, session->id) ? 1 : 0;
    return count;
}
