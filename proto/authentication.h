/* authentication.h - messages for authentication handlers, and for reauthenticating an open
 * session.
 * Memory: spans point into the frame or at the caller's bytes. Credentials are secret: code that
 * copies them wipes the copy. */
#ifndef WEFT_PROTO_AUTHENTICATION_H
#define WEFT_PROTO_AUTHENTICATION_H

#include "proto/schema.h"

/* KIND_AUTHENTICATE, to a handler, or to the handler's node. Answered by DECISION. Body: groups of
 * struct property: the session's fixed ones, then those that its client offered. */
struct authenticate {
    struct span name;          /* the handler's name in auth.chain */
    struct span principal;     /* as claimed; may be empty */
    struct span credentials;   /* secret */
    uint32_t timeout_ms;       /* remaining time */
    struct session_id session; /* the session that is being opened */
    struct session_id handler; /* between nodes: the handler session that the sender chose */
};

/* Well above what a session can have, so that too many claims deny the login with a reason. */
enum { DECISION_CLAIMS_BYTES_MAX = 64 * 1024 };

enum decision_code {
    DECISION_ALLOW = 1,
    DECISION_DENY = 2,
    DECISION_ABSTAIN = 3,
    DECISION_LOST = 4, /* between nodes: no handler is available here, or it was lost */
};

/* Qualifies DECISION_DENY, so a node that skips the field denies the login. */
enum decision_retry {
    DECISION_RETRY_NEVER = 0,
    DECISION_RETRY_LATER = 1,  /* the handler cannot decide now */
    DECISION_RETRY_FAILED = 2, /* the handler has failed; so is any unknown value */
};

/* KIND_DECISION, from a handler, or from its node. Body, with ALLOW: groups of struct property that
 * the session gets: user properties, $Principal, $Roles, the geo keys. */
struct decision {
    uint8_t code;       /* enum decision_code */
    uint64_t lasts_ms;  /* ALLOW: lifetime of the login, plus 1; 0: it does not expire */
    struct span claims; /* ALLOW: groups of struct property; a list repeats its key */
    uint8_t retry;      /* DENY: enum decision_retry */
    /* Between nodes: */
    bool is_returned;     /* LOST: the handler is full, and has not seen the login */
    uint16_t window;      /* how many logins the receiver should have there; 0: no report */
    uint16_t concurrency; /* as registered */
    uint32_t latency_ms;  /* how long its next decision is expected to take */
    uint32_t patience_ms; /* a login that has waited this long may exceed the window; 0: none may */
};

/* KIND_REAUTHENTICATE, from an open session. Answered by DONE or ERROR. A node requests one with
 * KIND_RENEW, which has no fields, before the login expires. */
struct reauthenticate {
    struct span principal;
    struct span credentials; /* secret */
    bool is_renewal;         /* answers RENEW; the principal must not change */
};

extern const struct schema authenticate_schema;
extern const struct schema decision_schema;
extern const struct schema reauthenticate_schema;

#endif
