/* barrier_requests.c - barriers are numbered, and a later one covers all earlier requests. */
#include "mesh/emit/barrier_requests.h"

uint64_t barrier_request(struct emitter *emitter)
{
    return emitter->barrier.wanted = emitter->barrier.started + 1;
}

bool barrier_is_confirmed(const struct emitter *emitter, uint64_t number)
{
    if (!barrier_has_passed(emitter, number) ||
        emit_now_ns(emitter) < emitter->barrier.held_until_ns)
        return false;
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->peers[slot];
        if (peer->instance != 0 && peer->barrier.confirmed < number &&
            features_of_peer(&emitter->env.context->features, peer->instance, FEATURE_EMIT))
            return false;
    }
    return true;
}

void barrier_repeat(struct emitter *emitter)
{
    if (emitter->barrier.passed == emitter->barrier.wanted &&
        emit_now_ns(emitter) - emitter->barrier.started_ns >= BARRIER_RETRY_MS * MS_NS)
        (void)barrier_request(emitter);
}
