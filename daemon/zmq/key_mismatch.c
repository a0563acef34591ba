#include "daemon/zmq/key_mismatch.h"

#include "daemon/base/clock.h"

enum {
    FAILURES_MIN = 3,
    FAILING_S = 3, /* longer than a round of keys and its backoff */
    UNKNOWN_S = 9, /* gives further attempts the time to reveal an address */
    FORGET_S = 15, /* a node with a wrong key redials sooner */
    LOG_S = 60,
};

void key_mismatch_succeeded(struct key_mismatch *mismatch)
{
    *mismatch = (struct key_mismatch){.next_log_ns = mismatch->next_log_ns};
}

void key_mismatch_failed(struct key_mismatch *mismatch, const union socket_address *peer,
                         uint64_t now_ns)
{
    struct address address;
    address_of_socket(peer, &address);
    if (mismatch->failures == 0 || now_ns - mismatch->last_ns >= FORGET_S * CLOCK_S_NS)
        *mismatch = (struct key_mismatch){.first_ns = now_ns, .next_log_ns = mismatch->next_log_ns};
    mismatch->failures++;
    mismatch->last_ns = now_ns;
    if (address.port != 0)
        mismatch->peer = address;
}

void key_mismatch_log(struct key_mismatch *mismatch, struct logger *logger, uint64_t now_ns)
{
    bool is_known = mismatch->peer.port != 0;
    uint64_t failing_s = (mismatch->last_ns - mismatch->first_ns) / CLOCK_S_NS;
    if (mismatch->failures < FAILURES_MIN || failing_s < (is_known ? FAILING_S : UNKNOWN_S) ||
        now_ns < mismatch->next_log_ns)
        return;
    LOGGER_LOG(logger, LOGGER_WARN, "key-mismatch", "address",
               is_known ? mismatch->peer.host : "unknown");
    *mismatch = (struct key_mismatch){.next_log_ns = now_ns + LOG_S * CLOCK_S_NS};
}
