/* replies.c - two FIFOs, so that the release of a key never waits behind a barrier. */
#include "mesh/emit/replies.h"

#include "mesh/emit/barrier.h"
#include "mesh/emit/downgrades.h"
#include "mesh/emit/replay.h"

enum { AWAITS_BARRIER, AWAITS_COMMIT };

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
    downgrades_forget(emitter, recipient, emitter->committed);
    bool is_awaited = !reply->is_silent && recipient->connection == reply->recipient.connection;
    if (is_awaited) {
        recipient->unanswered--;
        sessions_send_done(emitter->env.sessions, recipient->session, reply->correlation);
    }
    if (reply->subscription == 0)
        return;
    struct emit_subscription *subscription =
        emit_subscription_of(emitter, recipient, reply->subscription);
    if (subscription != NULL && subscription->replay_serial != reply->serial)
        subscription = NULL;
    replay_start(emitter, recipient, subscription, is_awaited && reply->wants_end);
}

/* Sends a reply that needs no barrier any more, or lets it wait for its ticket. */
static void pass_reply(struct emitter *emitter, const struct reply *reply)
{
    struct chain *committing = &emitter->replies[AWAITS_COMMIT];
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
    recipient->unanswered += !reply.is_silent;
    if (reply.barrier != 0)
        push_reply(emitter, &emitter->replies[AWAITS_BARRIER], &reply);
    else
        pass_reply(emitter, &reply);
}

void replies_update(struct emitter *emitter)
{
    const struct reply *reply;
    while ((reply = chain_front(&emitter->replies[AWAITS_BARRIER])) != NULL &&
           barrier_has_passed(emitter, reply->barrier)) {
        pass_reply(emitter, reply);
        chain_pop(&emitter->chains, &emitter->replies[AWAITS_BARRIER]);
    }
    while ((reply = chain_front(&emitter->replies[AWAITS_COMMIT])) != NULL &&
           reply->ticket <= emitter->committed) {
        send_reply(emitter, reply);
        chain_pop(&emitter->chains, &emitter->replies[AWAITS_COMMIT]);
    }
}
