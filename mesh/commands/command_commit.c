/* command_commit.c - tickets commit in order, so one list suffices: finished results come first,
 * then those with a ticket, and last those whose records are not sent yet. */
#include "mesh/commands/command_commit.h"

#include "mesh/durable/named_control.h"
#include "mesh/emit/subscriptions/barrier_requests.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"

enum {
    WILLS_WAIT_MS = 1000,   /* a will needs a few round trips, unless a node has failed */
    WILLS_SLOTS_MAX = 4096, /* checked per millisecond */
};

struct held_result {
    struct list_node link;
    struct deadline deadline; /* not set: it is overdue, or its wait for wills is over */
    struct commit_needs needs;
    uint64_t unsent; /* of needs.buckets */
    uint64_t ticket, barrier;
    uint64_t wills_until_ns; /* 0: it has not committed */
    struct command_origin origin;
    struct result result;
    size_t rows_bytes;
    uint8_t rows[];
};

/* The last quarter of the timeout is left for the result's way to the coordinator. */
struct commit_needs command_commit_begin(const struct commands *commands, uint32_t timeout_ms)
{
    uint64_t now_ns = commands->env.context->now_ns;
    return (struct commit_needs){.since_ns = now_ns,
                                 .until_ns = now_ns + timeout_ms * MS_NS / 4 * 3};
}

bool command_commit_may_wait(const struct commands *commands, const struct session *session)
{
    return session->terms != NULL || (commands->env.peers->count > 1 && session->is_replica_listed);
}

static void note_will(struct commit_needs *needs, uint32_t slot)
{
    if (needs->wills_to == 0 || slot < needs->wills_from)
        needs->wills_from = slot;
    if (slot >= needs->wills_to)
        needs->wills_to = slot + 1;
}

void command_commit_note(struct commands *commands, struct commit_needs *needs,
                         const struct command_effect *effect, const struct session *session)
{
    if (!command_commit_may_wait(commands, session))
        return;
    if (session->terms != NULL) {
        needs->needs_barrier |= command_apply_needs_barrier(effect, session);
        if (will_state_of(session) != WILL_NONE &&
            (effect->verb == COMMAND_CLOSE || effect->fire_will))
            note_will(needs, session->slot);
        needs->needs_ticket |= named_control_changed(commands->durable, session) ||
                               commands->env.context->config->syncs_always;
        return;
    }
    needs->buckets |= UINT64_C(1) << session_replicas_bucket(session->id);
    if (sessions_extras(session)->handover.until_ns > commands->env.context->now_ns)
        needs->needs_ticket |=
            named_control_fence(commands->durable, sessions_extras(session)->handover.instance);
}

void command_commit_note_ended(const struct commands *commands, struct commit_needs *needs)
{
    needs->needs_ticket |= commands->held.count > 0 || commands->env.context->config->syncs_always;
}

static bool needs_commit(const struct commit_needs *needs)
{
    return needs->needs_ticket || needs->needs_barrier || needs->buckets != 0;
}

static void mark_unconfirmed(struct command_result *reply)
{
    if (session_id_is_none(reply->result.session))
        reply->result.gaps |= RESULT_GAP_UNREPLICATED;
    else
        command_result_refuse(reply, ERROR_OUTCOME_UNKNOWN,
                              "the session's node executed the command, but other nodes have not "
                              "confirmed that, so a failover may undo it; try again");
}

static void unlink_held(struct commands *commands, struct held_result *held)
{
    if (commands->unsent == &held->link)
        commands->unsent = held->link.next;
    bool awaits_wills = held->wills_until_ns != 0 && timer_wheel_is_set(&held->deadline);
    list_remove(awaits_wills ? &commands->committed : &commands->held, &held->link);
}

static void free_held(struct commands *commands, struct held_result *held)
{
    unlink_held(commands, held);
    timer_wheel_cancel(commands->env.context->deadlines, &held->deadline);
    memory_free(&commands->env.context->memory, MEMORY_QUEUES, held,
                sizeof *held + held->rows_bytes);
}

static void expire_held(struct deadline *due)
{
    struct commands *commands = due->owner;
    struct held_result *held = CONTAINER_OF(due, struct held_result, deadline);
    unlink_held(commands, held);
    list_prepend(&commands->held, &held->link);
}

bool command_commit_hold(struct commands *commands, const struct commit_needs *needs,
                         const struct command_origin *origin, struct command_result *reply)
{
    struct context *context = commands->env.context;
    if (reply->result.code != ERROR_OK || (!needs_commit(needs) && needs->wills_to == 0))
        return false;
    struct held_result *held =
        memory_new(&context->memory, MEMORY_QUEUES, sizeof *held + reply->rows.bytes);
    if (held == NULL) {
        if (needs_commit(needs))
            mark_unconfirmed(reply);
        return false;
    }
    *held = (struct held_result){.deadline = deadline_make(expire_held, commands),
                                 .needs = *needs,
                                 .unsent = needs->buckets,
                                 .barrier =
                                     needs->needs_barrier ? barrier_request(commands->emitter) : 0,
                                 .origin = *origin,
                                 .result = reply->result,
                                 .rows_bytes = reply->rows.bytes};
    if (reply->rows.bytes > 0)
        memcpy(held->rows, reply->rows.data, reply->rows.bytes);
    list_append(&commands->held, &held->link);
    if (commands->unsent == NULL)
        commands->unsent = &held->link;
    timer_wheel_set(context->deadlines, &held->deadline, needs->until_ns);
    return true;
}

/* Returns whether any replica node of the buckets will acknowledge. */
static bool fence_buckets(struct commands *commands, uint64_t buckets)
{
    bool is_fenced = false;
    for (; buckets != 0; buckets &= buckets - 1) {
        uint32_t bucket = (uint32_t)__builtin_ctzll(buckets), index = 0;
        uint64_t target;
        while ((target = session_replicator_target(commands->failover, bucket, index++)) != 0)
            is_fenced |= named_control_fence(commands->durable, target);
    }
    return is_fenced;
}

static void assign_tickets(struct commands *commands)
{
    for (; commands->unsent != NULL; commands->unsent = commands->unsent->next) {
        struct held_result *held = CONTAINER_OF(commands->unsent, struct held_result, link);
        held->unsent = session_replicator_expedite(commands->failover, held->unsent);
        if (held->unsent != 0)
            return;
        if (fence_buckets(commands, held->needs.buckets) || held->needs.needs_ticket)
            held->ticket = named_control_ticket(commands->durable);
    }
}

static bool awaits_barrier(const struct commands *commands, const struct held_result *held)
{
    return held->barrier != 0 && !barrier_is_confirmed(commands->emitter, held->barrier);
}

/* Skips the sessions whose wills have finished. Returns true, and sets the timer, if any remain, or
 * if the barrier does. */
static bool poll_wills(struct commands *commands, struct held_result *held)
{
    struct context *context = commands->env.context;
    struct commit_needs *needs = &held->needs;
    uint32_t end = needs->wills_from + WILLS_SLOTS_MAX;
    while (needs->wills_from < needs->wills_to && needs->wills_from < end &&
           !named_control_has_due_will(commands->durable, needs->wills_from, held->wills_until_ns))
        needs->wills_from++;
    if (awaits_barrier(commands, held) && context->now_ns < needs->until_ns)
        barrier_remind(commands->emitter, held->barrier);
    else if (needs->wills_from == needs->wills_to || context->now_ns >= held->wills_until_ns)
        return false;
    timer_wheel_set(context->deadlines, &held->deadline, context->now_ns + MS_NS);
    return true;
}

static void review_wills(struct deadline *due)
{
    struct commands *commands = due->owner;
    struct held_result *held = CONTAINER_OF(due, struct held_result, deadline);
    if (poll_wills(commands, held))
        return;
    list_remove(&commands->committed, &held->link);
    list_prepend(&commands->held, &held->link);
}

/* Marks a result as committed. One that must wait for wills moves out of the way of later ones, and
 * leaves half of its remaining time for further rounds of its command. */
static void finish_commit(struct commands *commands, struct held_result *held)
{
    struct context *context = commands->env.context;
    uint64_t now_ns = context->now_ns, until_ns = held->needs.until_ns;
    uint64_t wait_ns = until_ns > now_ns ? (until_ns - now_ns) / 2 : 0;
    held->wills_until_ns =
        now_ns + (wait_ns < WILLS_WAIT_MS * MS_NS ? wait_ns : WILLS_WAIT_MS * MS_NS);
    timer_wheel_cancel(context->deadlines, &held->deadline);
    held->deadline = deadline_make(review_wills, commands);
    if (!poll_wills(commands, held))
        return;
    list_remove(&commands->held, &held->link);
    list_append(&commands->committed, &held->link);
}

/* Returns the first result that waits for nothing more, or NULL. */
static struct held_result *find_finished(struct commands *commands)
{
    while (commands->held.first != NULL && commands->held.first != commands->unsent) {
        struct held_result *held = CONTAINER_OF(commands->held.first, struct held_result, link);
        if (!timer_wheel_is_set(&held->deadline))
            return held;
        if (!named_control_has_committed(commands->durable, held->ticket))
            return NULL;
        /* If this node was considered dead, the session may have failed over before the change. */
        if (named_control_was_absent(commands->durable, held->needs.since_ns))
            return held;
        finish_commit(commands, held);
    }
    return NULL;
}

bool command_commit_next(struct commands *commands, struct command_origin *origin,
                         struct command_result *reply)
{
    assign_tickets(commands);
    struct held_result *held = find_finished(commands);
    if (held == NULL)
        return false;
    *origin = held->origin;
    reply->result = held->result;
    reply->rows =
        arena_copy(&commands->env.context->scratch, span_of(held->rows, held->rows_bytes));
    if ((held->wills_until_ns == 0 && needs_commit(&held->needs)) ||
        awaits_barrier(commands, held) || reply->rows.bytes < held->rows_bytes)
        mark_unconfirmed(reply);
    free_held(commands, held);
    return true;
}

void command_commit_clear(struct commands *commands)
{
    while (commands->held.first != NULL)
        free_held(commands, CONTAINER_OF(commands->held.first, struct held_result, link));
    while (commands->committed.first != NULL)
        free_held(commands, CONTAINER_OF(commands->committed.first, struct held_result, link));
}
