/* jwt_verifier.h - verifies clients' tokens on a worker thread, and reloads the keys.
 *
 * A token whose key may be new waits for a fetch of jwt.jwks_url. It is denied if a fetch that
 * began after its arrival lacks the key. If the fetch is throttled, fails or takes too long, the
 * result is NOT_READY.
 * Memory: MESH_TOKENS_AT_ONCE jobs, and the waiting tokens. Tokens are wiped after the check. */
#ifndef WEFT_DAEMON_AUTH_JWT_VERIFIER_H
#define WEFT_DAEMON_AUTH_JWT_VERIFIER_H

#include "daemon/auth/jwks.h"
#include "daemon/auth/jwt.h"
#include "daemon/auth/keyring.h"
#include "daemon/auth/users.h"
#include "daemon/base/core_input.h"
#include "daemon/base/logger.h"
#include "daemon/base/worker.h"

/* The principals that have a password or key. A token must not claim one of them, because a
 * provider may let its users choose their names. */
struct jwt_local_principals {
    const struct users *users;
    const struct shared_acl *shared; /* NULL: there are none */
    const struct keyring *keyring;   /* NULL: no keys are in use */
};

/* Waiting tokens count toward the core's limit, so the rest remains for those with known keys. */
enum { JWT_VERIFIER_WAITING_MAX = MESH_TOKENS_AT_ONCE / 2 };

struct jwt_request;

struct jwt_verifier {
    struct worker worker;
    struct logger *logger;
    struct jwt_policy *policy;   /* current; NULL: auth.chain has no step `jwt` */
    uint64_t poll_ns;            /* when to check the file again */
    struct config_error refused; /* the last logged error; empty: none */
    struct jwks jwks;
    struct jwt_request *waiting[JWT_VERIFIER_WAITING_MAX];
    uint32_t waiting_count;
    uint64_t warning_ns; /* the earliest next warning about a claim */
};

/* Starts the threads: see worker_open. `policy` may be set already. */
bool jwt_verifier_open(struct jwt_verifier *verifier, struct poller *poller, struct logger *logger);

/* Stops the threads, and releases the policy. Returns false if a fetch is still in progress. */
bool jwt_verifier_clear(struct jwt_verifier *verifier);

/* Reads jwt.keys into a new policy, which is NULL if auth.chain has no step `jwt`. documents: see
 * jwt_policy_new. Returns false if the file or a setting is invalid. */
bool jwt_verifier_read(const struct config *config, struct span documents,
                       struct jwt_policy **policy, struct config_error *error);

/* Takes ownership of a policy for future logins, and schedules a fetch of its URL. */
void jwt_verifier_set(struct jwt_verifier *verifier, struct jwt_policy *policy);

/* Logs the number of keys, if JWT is enabled. */
void jwt_verifier_log_keys(const struct jwt_verifier *verifier);

/* Reloads the key file if it has changed, checking once a minute. An invalid file is logged once,
 * and the old keys stay. Returns whether the keys were replaced. */
bool jwt_verifier_poll_file(struct jwt_verifier *verifier, const struct config *config,
                            struct span documents, uint64_t now_ns);

/* Rebuilds the policy from new shared documents and the cached key file. */
void jwt_verifier_set_shared(struct jwt_verifier *verifier, const struct config *config,
                             struct span documents);

/* Executes MESH_CHECK_TOKEN. MESH_TOKEN_CHECKED follows, immediately or later. */
void jwt_verifier_submit(struct jwt_verifier *verifier, struct core_input *core,
                         struct input_batch *batch, const struct jwt_local_principals *locals,
                         const struct mesh_output *output);

/* Submits the finished checks to the core, and polls jwt.jwks_url. Call it on POLLER_JWT and every
 * second. Afterwards, and after jwt_verifier_submit, jwks.has_changed may be set. */
void jwt_verifier_on_complete(struct jwt_verifier *verifier, struct core_input *core,
                              struct input_batch *batch, const struct jwt_local_principals *locals);

/* Denies a valid token if its principal has a password or key. */
void jwt_verifier_deny_local(const struct jwt_local_principals *locals,
                             struct jwt_verdict *verdict);

#endif
