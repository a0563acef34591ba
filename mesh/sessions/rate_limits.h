/* rate_limits.h - per-session rate limiting (GCRA) with a one-second burst.
 *
 *     enforced       a message over the limit waits up to a second, then gets LIMIT_REACHED
 *     MQTT           one that its client awaits waits as long as the connection lasts
 *     count only     every message is accepted
 *
 * A message is accepted as soon as any byte allowance is left, so one of any size eventually passes
 * and delays those after it. Messages that cause no work are exempt: responses, cancellations,
 * unsubscriptions, reauthentication and acknowledgments.
 *
 * Calls must also conform to the quota of the session's tenant (quotas.h), which works alike.
 * Memory: none of its own; see struct session_rate. */
#ifndef WEFT_MESH_SESSIONS_RATE_LIMITS_H
#define WEFT_MESH_SESSIONS_RATE_LIMITS_H

#include "mesh/sessions/sessions.h"

enum {
    /* How long a message may be delayed. A client that awaits its replies, with up to a second's
     * worth in flight, is throttled to its limit without errors. */
    RATE_WAIT_MS = 1000,
};

enum rate_verdict {
    RATE_ACCEPT,
    RATE_WAIT,
    RATE_SPLIT,  /* a pack over the limit: check each of its requests separately */
    RATE_REJECT, /* answer with rate_limits_reject */
};

/* By kind: whether a message counts as a call. */
extern const bool rate_limits_is_call[256];

/* Returns the highest demand of any second, including rejected messages. Calls are always counted
 * (message_tap.h), and bytes only with a limit. */
static inline struct mesh_rate rate_limits_peak(const struct session_rate *rate)
{
    const struct mesh_rate now = rate->now, peak = rate->peak;
    return (struct mesh_rate){.calls = now.calls > peak.calls ? now.calls : peak.calls,
                              .bytes = now.bytes > peak.bytes ? now.bytes : peak.bytes};
}

/* Begins a new second if one is due. Once per frame suffices, which keeps counting cheap. */
static inline void rate_limits_advance(struct session_rate *rate, uint32_t second)
{
    if (second == rate->second)
        return;
    rate->peak = rate_limits_peak(rate);
    rate->now = (struct mesh_rate){0};
    rate->second = second;
}

/* Empties the burst allowance of an imported session, so that a client gains nothing by changing
 * nodes. */
void rate_limits_on_import(const struct sessions *sessions, struct session *session);

/* Returns whether the message is delayed for any time instead of being rejected. MQTT clients never
 * retry after a refusal, but a late acknowledgment slows them down. At QoS 0 it would not. */
bool rate_limits_is_paced(const struct session *session, const struct message *message);

/* Checks a message, and charges it if it is accepted. Rejects a message that would have to be
 * delayed beyond until_ns. */
enum rate_verdict rate_limits_check(struct sessions *sessions, struct session *session,
                                    const struct message *message, uint64_t until_ns);

/* Returns the error for a rejected message: LIMIT_REACHED, or NOT_READY for a paced one. The front
 * end then closes the connection, so that the client resends the message. */
enum error rate_limits_error(const struct session *session, const struct message *message);

/* Answers a rejected message with that error. */
void rate_limits_reject(struct sessions *sessions, struct session *session,
                        const struct message *message);

#endif
