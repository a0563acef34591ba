/* replies.c - separate FIFOs, so that the release of a key never waits behind a barrier. */
#include "mesh/emit/subscriptions/replies.h"

#include "mesh/emit/delivery/losses.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/state.h"
#include "mesh/emit/subscriptions/barrier.h"
#include "mesh/emit/subscriptions/downgrades.h"
#include "mesh/emit/subscriptions/replay.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/topics/topics.h"

enum { AWAITS_BARRIER, AWAITS_MEMBERS, AWAITS_COMMIT };
enum { POLL_MS = 100 };

static void push_reply(struct emitter *emitter, struct chain *chain, const struct reply *reply)
{
    struct reply *stored = chain_push(&emitter->chains, chain, sizeof *stored);
    require_memory(stored);
    *stored = *reply;
}

static void send_reply(struct emitter *emitter, const struct reply *reply)
{
    struct recipient *recipient = emit_deref(emitter, reply->recipient);
    if (recipient == NULL)
        return;
    downgrades_forget(emitter, recipient, emitter->gate.committed);
    bool is_awaited = !reply->is_silent && recipient->connection == reply->recipient.connection;
    if (is_awaited) {
        recipient->unanswered--;
        sessions_send_done(emitter->env.sessions, recipient->session, reply->correlation);
    }
    if (reply->subscription == 0)
        return;
    struct emit_subscription *subscription =
        emit_subscription_of(emitter, recipient, reply->subscription);
    /* Nodes that lack members accept no messages of levels 1 and 2. */
    if (subscription != NULL && reply->is_new && reply->needs_members &&
        recipient->session->is_durable && emitter->env.context->config->min_members <= 1 &&
        lost_nodes_any_may_return(&emitter->env, 0))
        losses_note_unannounced(emitter, subscription);
    if (subscription != NULL && subscription->replay_serial != reply->serial)
        subscription = NULL;
    replay_start(emitter, recipient, subscription, is_awaited && reply->wants_end);
}

/* Sends a reply that needs no barrier any more, or lets it wait for its ticket. */
static void pass_reply(struct emitter *emitter, const struct reply *reply)
{
    struct chain *committing = &emitter->replies.queues[AWAITS_COMMIT];
    const struct recipient *recipient = emit_deref(emitter, reply->recipient);
    /* A session that was never replicated has no earlier reply there to overtake. */
    if (recipient == NULL || recipient->ticket == 0)
        send_reply(emitter, reply);
    else
        push_reply(emitter, committing, reply);
}

void replies_add(struct emitter *emitter, struct recipient *recipient, struct reply reply)
{
    reply.recipient = emit_ref_of(recipient);
    reply.serial = recipient->subscribes;
    reply.ticket = recipient->ticket;
    reply.deadline_ns =
        emit_now_ns(emitter) + emitter->env.context->config->emit_timeout_ms * MS_NS;
    recipient->unanswered += !reply.is_silent;
    if (reply.barrier != 0)
        push_reply(emitter, &emitter->replies.queues[AWAITS_BARRIER], &reply);
    else
        pass_reply(emitter, &reply);
}

static bool awaits_values(const struct emitter *emitter, const struct reply *reply)
{
    uint64_t timeout_ns = emitter->env.context->config->emit_timeout_ms * MS_NS;
    return reply->needs_values && emitter->barrier.complete < reply->barrier &&
           emit_now_ns(emitter) + timeout_ns / 3 * 2 < reply->deadline_ns;
}

static bool is_confirmed(const struct emitter *emitter, const struct reply *reply)
{
    if (awaits_values(emitter, reply))
        return false;
    return !reply->needs_members || (barrier_is_confirmed(emitter, reply->barrier) &&
                                     topics_has_min_members(emitter->env.topics));
}

/* A subscription that had existed stays, and so does one that the client has requested again. */
static void fail_reply(struct emitter *emitter, struct recipient *recipient, struct reply reply,
                       replies_undo_fn *undo)
{
    struct emit_subscription *subscription =
        emit_subscription_of(emitter, recipient, reply.subscription);
    count(emitter->env.context, COUNTER_emit_subscriptions_refused);
    if (reply.is_new && subscription != NULL && subscription->serial == reply.serial &&
        !recipient_is_frozen(recipient))
        undo(emitter, subscription);
    if (recipient->connection == reply.recipient.connection) {
        recipient->unanswered--;
        sessions_send_error(emitter->env.sessions, recipient->session, reply.correlation,
                            ERROR_CLUSTER_ROUTING,
                            span_text("not all members have confirmed the subscription within "
                                      "emit.timeout; subscribe again, or try another node"));
    }
    reply.is_silent = true;
    pass_reply(emitter, &reply);
}

static void repeat_barrier(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    const struct reply *reply = chain_front(&emitter->replies.queues[AWAITS_MEMBERS]);
    if (reply == NULL)
        return;
    if (!barrier_is_confirmed(emitter, reply->barrier))
        barrier_remind(emitter, reply->barrier);
    else if (awaits_values(emitter, reply))
        barrier_repeat(emitter);
}

static void await_members(struct emitter *emitter, replies_undo_fn *undo)
{
    const struct reply *reply;
    while ((reply = chain_front(&emitter->replies.queues[AWAITS_MEMBERS])) != NULL) {
        struct recipient *recipient = emit_deref(emitter, reply->recipient);
        bool passes = recipient == NULL || is_confirmed(emitter, reply);
        if (!passes && emit_now_ns(emitter) < reply->deadline_ns) {
            emit_wake_in(emitter, EMIT_TIMER_MEMBERS, repeat_barrier, POLL_MS);
            return;
        }
        if (recipient != NULL)
            recipient->unconfirmed--;
        if (passes)
            pass_reply(emitter, reply);
        else
            fail_reply(emitter, recipient, *reply, undo);
        chain_pop(&emitter->chains, &emitter->replies.queues[AWAITS_MEMBERS]);
    }
}

void replies_update(struct emitter *emitter, replies_undo_fn *undo)
{
    const struct reply *reply;
    while ((reply = chain_front(&emitter->replies.queues[AWAITS_BARRIER])) != NULL &&
           barrier_has_passed(emitter, reply->barrier)) {
        struct recipient *recipient = emit_deref(emitter, reply->recipient);
        if (recipient == NULL || (recipient->unconfirmed == 0 && is_confirmed(emitter, reply))) {
            pass_reply(emitter, reply);
        } else {
            recipient->unconfirmed++;
            push_reply(emitter, &emitter->replies.queues[AWAITS_MEMBERS], reply);
        }
        chain_pop(&emitter->chains, &emitter->replies.queues[AWAITS_BARRIER]);
    }
    await_members(emitter, undo);
    while ((reply = chain_front(&emitter->replies.queues[AWAITS_COMMIT])) != NULL &&
           reply->ticket <= emitter->gate.committed) {
        send_reply(emitter, reply);
        chain_pop(&emitter->chains, &emitter->replies.queues[AWAITS_COMMIT]);
    }
}

void replies_clear(struct emitter *emitter)
{
    struct replies *replies = &emitter->replies;
    for (size_t i = 0; i < sizeof replies->queues / sizeof replies->queues[0]; i++)
        chain_clear(&emitter->chains, &replies->queues[i]);
}
