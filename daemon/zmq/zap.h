/* zap.h - authorizes CURVE keys at each handshake: ZeroMQ Authentication Protocol (RFC 27).
 * The handler has its own thread, so that handshakes and the loop do not wait for each other. The
 * owner calls all functions, and the thread shares only what the lock guards.
 * Memory: the keyring is borrowed until the next zap_set_keyring. */
#ifndef WEFT_DAEMON_ZMQ_ZAP_H
#define WEFT_DAEMON_ZMQ_ZAP_H

#include <pthread.h>

#include "daemon/auth/keyring.h"
#include "proto/envelope.h"

enum { ZAP_KEY_BYTES = 32, ZAP_ADDRESS_BYTES = 64 };

/* The frames of a ZAP request. */
struct zap_request {
    struct span version, domain, address, mechanism, credentials;
};

enum zap_status {
    ZAP_ACCEPTED = 200,
    ZAP_REFUSED = 400,
    ZAP_BROKEN = 500, /* a request that libzmq never sends */
};

struct zap {
    void *socket; /* the thread's while it runs */
    pthread_t thread;
    bool is_running;
    pthread_mutex_t lock; /* of all members below; never held during a call that waits */
    const struct keyring *keyring;
    char probe[KEYFILE_KEY_BYTES]; /* the self-test's key, always refused; empty: none */
    uint64_t refused;              /* refused keys, without the self-test's */
    uint64_t probed;               /* how often the self-test's was refused */
    char refused_key[KEYFILE_KEY_BYTES], refused_address[ZAP_ADDRESS_BYTES]; /* the last one */
};

struct zap_refusals {
    uint64_t refused;
    char key[KEYFILE_KEY_BYTES], address[ZAP_ADDRESS_BYTES]; /* of the last one */
};

/* Returns the ZAP domain of a channel's sockets. */
const char *zap_domain(enum channel channel);

/* Authorizes one request. user_id receives the key as Z85 if the request has one. */
enum zap_status zap_authorize(const struct keyring *keyring, const char *probe,
                              const struct zap_request *request, char user_id[KEYFILE_KEY_BYTES]);

/* Starts the handler in that context. Call it before a socket with keys is bound. Returns false
 * with errno. */
bool zap_start(struct zap *zap, void *context, const struct keyring *keyring);

/* Switches to another keyring. The caller may then free the old one. */
void zap_set_keyring(struct zap *zap, const struct keyring *keyring);

/* For the self-test: sets a key that is refused whatever the keyring says; returns how often it was
 * refused since. */
void zap_set_probe(struct zap *zap, const char *public_key);
uint64_t zap_probed(struct zap *zap);

/* Returns what was refused since the last call. */
void zap_take_refusals(struct zap *zap, struct zap_refusals *refusals);

/* Waits for the thread, which ends when its context is terminated. */
void zap_join(struct zap *zap);

/* Detaches the thread, for a process that exits before its context ends. */
void zap_abandon(struct zap *zap);

#endif
