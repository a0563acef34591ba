/* revocation.h - tracks which passwords, API keys and JWT keys this node has stopped accepting.
 *
 * Each credential has a 64-bit fingerprint, which a session keeps from its login. After a change of
 * the users or keys, the fingerprints that disappeared are passed to the core, which ends those
 * sessions. A list of revoked credentials, rather than of valid ones, lets a session move to a node
 * whose own files never had its user. Each user also has a fingerprint of its name alone, by which
 * the core distinguishes a deletion from a new password. A user whose line only disappears is not
 * deleted, but stays in the list of users as missing: see mesh/sessions/user_changes.h.
 * Memory: 8 bytes for each accepted and each revoked credential and 40 per user, on the heap. */
#ifndef WEFT_DAEMON_AUTH_REVOCATION_H
#define WEFT_DAEMON_AUTH_REVOCATION_H

#include "daemon/auth/jwt_policy.h"
#include "daemon/auth/users.h"

/* Earlier revocations only keep replicas of ended sessions from being resumed. Beyond this number
 * they are dropped at the next change. */
enum { REVOCATION_KEPT_MAX = 2 * USERS_MAX };

struct revocation {
    struct mesh_user *users;      /* ascending */
    uint64_t *accepted, *revoked; /* ascending */
    size_t users_count, accepted_count, revoked_count;
};

/* Compares the credentials with those of the last call, and sets config->revoked and config->users,
 * which points into `users` and `shared`. `shared`, `jwt` and `fetched` may be NULL. The caller
 * then submits MESH_RECONFIGURED. Aborts without memory, because a revoked credential must not stay
 * valid. O(n log n). */
void revocation_update(struct revocation *revocation, const struct users *users,
                       const struct shared_acl *shared, const struct jwt_policy *jwt,
                       const struct jwt_keys *fetched, struct mesh_config *config);

void revocation_clear(struct revocation *revocation);

#endif
