/* jwt.h - verifies JSON Web Tokens (RFC 7519), and derives the principal, roles and claims. */
#ifndef WEFT_DAEMON_AUTH_JWT_H
#define WEFT_DAEMON_AUTH_JWT_H

#include "daemon/auth/jwt_policy.h"
#include "mesh/output.h"
#include "proto/client.h"

/* The groups hold 4 KiB of claims even if each value is a few digits, and the properties. */
enum { JWT_GROUPS_BYTES = 32 * 1024, JWT_ERRMSG_BYTES = 200 };

struct jwt_verdict {
    enum mesh_password result;
    char errmsg[JWT_ERRMSG_BYTES];  /* unless VALID: the reason, for the log */
    int64_t left_ms;                /* VALID: until it expires */
    uint64_t fingerprint;           /* VALID: of the key that signed it */
    bool needs_key;                 /* WRONG: a newer key from jwt.jwks_url might verify it */
    bool is_key_known;              /* .. but only if it has replaced the one that was tried */
    char warning[JWT_ERRMSG_BYTES]; /* VALID: which claim has an unusable form; empty: none */
    char principal[PRINCIPAL_BYTES_MAX + 1];
    size_t bytes;                     /* of the groups */
    uint8_t groups[JWT_GROUPS_BYTES]; /* VALID: struct property: $Principal, $Roles, and others */
};

/* Verifies a token at wall_ms.
 *   fetched  the keys from jwt.jwks_url; NULL: there are no valid ones
 *   claimed  the principal that the client names; empty: none */
void jwt_verify(const struct jwt_policy *policy, const struct jwt_keys *fetched, struct span token,
                struct span claimed, uint64_t wall_ms, struct jwt_verdict *verdict);

#endif
