/* key_mismatch.h - detects a node that dials this one with the wrong server key. Its handshake
 * cannot be decrypted, so it never reaches the ZAP handler. Legitimate nodes fail in the same way
 * while they try their keys, but succeed moments later.
 * Memory: a struct that is initially zeroed. */
#ifndef WEFT_DAEMON_ZMQ_KEY_MISMATCH_H
#define WEFT_DAEMON_ZMQ_KEY_MISMATCH_H

#include "daemon/base/address.h"
#include "daemon/base/logger.h"

struct key_mismatch {
    uint32_t failures; /* since the last success */
    uint64_t first_ns, last_ns;
    /* The last known. libzmq often closes such a connection before its address can be read. */
    struct address peer;
    uint64_t next_log_ns;
};

/* Record the outcome of a handshake on the gossip port. */
void key_mismatch_failed(struct key_mismatch *mismatch, const union socket_address *peer,
                         uint64_t now_ns);
void key_mismatch_succeeded(struct key_mismatch *mismatch);

/* Logs handshakes that keep failing, at most once a minute. */
void key_mismatch_log(struct key_mismatch *mismatch, struct logger *logger, uint64_t now_ns);

#endif
