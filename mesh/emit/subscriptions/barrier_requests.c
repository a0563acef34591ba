/* barrier_requests.c - requests barriers, and reports whether they have passed. Barriers are
 * numbered, and a later one covers all earlier requests. */
#include "mesh/emit/subscriptions/barrier_requests.h"

#include "proto/kind.h"

uint64_t barrier_request(struct emitter *emitter)
{
    emitter->barrier.repeated.attempts = 0;
    return emitter->barrier.wanted = emitter->barrier.started + 1;
}

static bool owes_answer(const struct emit_peer *peer, uint64_t number)
{
    return peer->instance != 0 && peer->barrier.confirmed < number;
}

bool barrier_is_confirmed(const struct emitter *emitter, uint64_t number)
{
    if (!barrier_has_passed(emitter, number) ||
        emit_now_ns(emitter) < emitter->barrier.held_until_ns)
        return false;
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        if (owes_answer(&emitter->tables.peers[slot], number))
            return false;
    }
    return true;
}

void barrier_ask(struct emitter *emitter, struct emit_peer *peer)
{
    const struct emit_barrier fields = {.head = emitter->barrier.head,
                                        .wants_logs = emitter->barrier.wants_logs};
    const struct outgoing message = {.kind = KIND_BARRIER,
                                     .correlation = emitter->barrier.started,
                                     .schema = &emit_barrier_schema,
                                     .fields = &fields};
    struct link *link = emit_link_of(emitter, peer);
    /* A frozen peer's queue must not fill up with requests. */
    if (link == NULL || (peer->barrier.is_silent && link->forward.is_blocked) ||
        !retry_is_due(&peer->barrier.asked, emitter->env.context))
        return;
    (void)send_queue_send(&link->forward, &message);
    retry_sent(&peer->barrier.asked, emitter->env.context, BARRIER_RETRY_MS);
    peer->barrier.asked_number = emitter->barrier.started;
}

void barrier_remind(struct emitter *emitter, uint64_t number)
{
    for (uint32_t slot = 1; slot < emitter->env.peers->used && number <= emitter->barrier.started;
         slot++) {
        if (owes_answer(&emitter->tables.peers[slot], number))
            barrier_ask(emitter, &emitter->tables.peers[slot]);
    }
}

void barrier_repeat(struct emitter *emitter)
{
    if (emitter->barrier.passed != emitter->barrier.wanted ||
        emit_now_ns(emitter) - emitter->barrier.started_ns < BARRIER_RETRY_MS * MS_NS)
        return;
    if (retry_is_due(&emitter->barrier.repeated, emitter->env.context)) {
        retry_sent(&emitter->barrier.repeated, emitter->env.context, BARRIER_RETRY_MS);
        emitter->barrier.wanted++;
    }
}
