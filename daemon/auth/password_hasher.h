/* password_hasher.h - verifies passwords on low-priority worker threads.
 * The core queues logins and submits at most MESH_PASSWORDS_AT_ONCE per thread, so a client that
 * leaves the queue costs nothing. If it leaves during its check, the cache serves its next attempt.
 * Memory: that many jobs, locked and excluded from core dumps. Passwords are wiped after the
 * check. */
#ifndef WEFT_DAEMON_AUTH_PASSWORD_HASHER_H
#define WEFT_DAEMON_AUTH_PASSWORD_HASHER_H

#include "daemon/auth/password_cache.h"
#include "daemon/auth/users.h"
#include "daemon/base/core_input.h"
#include "daemon/base/worker.h"
#include "mesh/shared_config/shared_acl.h"

struct password_hasher {
    struct worker *workers;
    uint32_t threads;
    struct password_cache *cache;
};

/* Starts the threads: see worker_open. */
bool password_hasher_open(struct password_hasher *hasher, struct poller *poller, uint32_t threads);

/* Ends the threads after their current checks. */
void password_hasher_clear(struct password_hasher *hasher);

/* Executes MESH_CHECK_PASSWORD. MESH_PASSWORD_CHECKED follows, immediately or later; its result is
 * MESH_PASSWORD_UNCHECKED if the job cannot be submitted. shared: see users_login. */
void password_hasher_submit(struct password_hasher *hasher, struct core_input *core,
                            struct input_batch *batch, const struct users *users,
                            const struct shared_acl *shared, const struct mesh_output *output);

/* Submits the finished checks to the core. */
void password_hasher_on_complete(struct password_hasher *hasher, struct core_input *core,
                                 struct input_batch *batch);

#endif
