/* host_state.c - a closed session is freed only after its event has been dispatched. Until then, a
 * second RELEASE in the same frame can close or release it again, so those states may repeat. */
#include "mesh/durable/host/host_state.h"
#include "mesh/sessions/will_state.h"

#define BIT(state) (1U << (state))

void host_state_set_life(struct durable *durable, struct named *named, enum host_life life)
{
    static const unsigned sources[] = {
        [HOST_OFFLINE] = BIT(HOST_CONNECTED),
        [HOST_CONNECTED] = BIT(HOST_OFFLINE),
        [HOST_ENDING] = BIT(HOST_OFFLINE),
        [HOST_OVER] = BIT(HOST_OFFLINE) | BIT(HOST_ENDING) | BIT(HOST_OVER),
    };
    uint64_t *offline = &durable->env.context->counters[COUNTER_sessions_offline];
    bool is_frozen = host_state_is_frozen(durable, named);
    require((sources[life] & BIT(named->host.life)) != 0);
    require(life != HOST_CONNECTED || !is_frozen); /* (S1) */
    require(life != HOST_OVER || named->host.life != HOST_OFFLINE || is_frozen);
    *offline = *offline + (named->host.life == HOST_CONNECTED) - (life == HOST_CONNECTED);
    named->host.life = life;
}

void host_state_set_handover(struct durable *durable, struct named *named,
                             enum recipient_handover handover)
{
    enum { UNANSWERED = BIT(HANDOVER_SENT) | BIT(HANDOVER_ADOPTED) };
    static const unsigned sources[] = {
        [HANDOVER_NONE] = UNANSWERED,
        [HANDOVER_SENT] = UNANSWERED | BIT(HANDOVER_NONE),
        [HANDOVER_ADOPTED] = UNANSWERED,
        [HANDOVER_RELEASED] = UNANSWERED | BIT(HANDOVER_RELEASED),
    };
    require((sources[handover] & BIT(host_state_handover(durable, named))) != 0);
    require(handover != HANDOVER_SENT || named->host.life == HOST_OFFLINE); /* (S1), (S2) */
    durable->emitter->recipients.by_slot[named->session->slot]->handover = (uint8_t)handover;
}

void host_state_check(const struct durable *durable, const struct named *named)
{
    const struct hosted_part *host = &named->host;
    bool is_connected = host->life == HOST_CONNECTED;
    require(host->life != HOST_OVER && named->session->phase == SESSION_PHASE_OPEN);
    require(is_connected == sessions_is_attached(named->session));
    require(!is_connected || (!host_state_is_frozen(durable, named) && host->adopted_from == 0));
    require(!is_connected || will_state_of(named->session) != WILL_EMITTING); /* (W2) */
    require(is_connected ||
            !durable->emitter->recipients.by_slot[named->session->slot]->holds_welcome);
    require(!host_state_is_released(durable, named) || /* (S3) */
            (!host->is_stored && host->holder_count == 0 && named->session->is_retired));
}
