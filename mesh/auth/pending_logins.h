/* pending_logins.h - the table of logins that wait for a password or token check, a local handler,
 * or another node. Their clients are unauthenticated, so it is fixed and limited per address.
 * Memory: LOGINS_MAX records, touched as used. Credentials are wiped when the login ends. */
#ifndef WEFT_MESH_AUTH_PENDING_LOGINS_H
#define WEFT_MESH_AUTH_PENDING_LOGINS_H

#include "mesh/base/records.h"
#include "mesh/sessions/sessions.h"

enum {
    LOGINS_MAX = 1024, /* 21 MiB at most; 100 s of work for one thread that checks passwords */
    LOGINS_OF_ADDRESS_MAX = 256, /* a quarter: one address cannot keep the others out */
    LOGIN_OFFERED_BYTES_MAX = 4096,
    LOGIN_SLOW_MS = 1000, /* clients usually give up after a few seconds */
};

#define LOGINS_OF_ADDRESS_TEXT "too many pending logins from your address on this node; try again"

/* A client's claimed identity. The spans point into its frame or its login. */
struct claim {
    struct session *session;
    bool is_opening;      /* HELLO; else REAUTHENTICATE of an open session */
    uint64_t correlation; /* of REAUTHENTICATE */
    struct claim_renewal {
        bool is_one;       /* it is a renewal: the principal stays */
        bool is_uncounted; /* its failures do not count for the client's address */
        bool is_resumed;   /* HELLO brought the credentials; no reply is expected */
    } renewal;
    bool is_known; /* the users file has a line for the principal */
    struct span principal, credentials, offered;
    struct span owner,
        owner_roles; /* of the key of HELLO's connection; a login does not keep them */
};

/* What the daemon verifies. Each has a queue of logins. */
enum login_check { LOGIN_CACHE, LOGIN_PASSWORD, LOGIN_TOKEN, LOGIN_CHECKS };

enum login_state {
    LOGIN_BETWEEN_RULES, /* only while a call lasts */
    LOGIN_QUEUED,        /* in the queue of `check` */
    LOGIN_AT_CHECK,      /* the daemon checks the password or token */
    LOGIN_WAITING,       /* in the handler_queue of `rule` */
    LOGIN_AT_SESSION,    /* sent to a local handler: `request` */
    LOGIN_AT_NODE,       /* sent to a handler on another node: `node` */
    LOGIN_AT_MOVE,       /* waits for the moving handler of `rule` */
};

/* The reply to a login that has failed. */
enum login_failure { LOGIN_NOT_FAILED, LOGIN_DENIED, LOGIN_POSTPONED, LOGIN_TOKEN_EXPIRED };

struct login {
    struct record record;
    enum login_state state;
    enum login_check check;    /* the last one */
    uint32_t session;          /* slot */
    bool is_opening, is_known; /* as in struct claim */
    uint64_t correlation;
    struct claim_renewal renewal;
    uint32_t rule;                 /* of the chain: the present one */
    uint8_t tries;                 /* handlers tried for this rule */
    struct session_id handler;     /* the last of them */
    uint64_t handed_ns;            /* when the login was sent to it */
    uint32_t path_key;             /* of its selection, for handler_failures.h */
    struct handler_window *window; /* in which it counts; NULL: none */
    struct session_id excluded;    /* the handler of the first try, once that has ended */
    uint64_t excluded_at;          /* its instance */
    uint64_t step_ends_ns;         /* auth.step_timeout, including the wait; 0: it has not begun */
    bool has_waited;               /* it was WAITING, in any rule */
    bool is_postponed;             /* "retry later" stands, unless another handler decides */
    bool is_shed;                  /* a rule's handlers had no time for it */
    bool may_be_program;           /* it is a guest, and guests may register handlers */
    bool is_undecided;          /* an earlier rule's handler was missing, unreachable or silent */
    bool was_undecided;         /* the same, before the first of moving_rules */
    bool owes_hash;             /* the step `users` has abstained without the dummy hash */
    enum login_failure failure; /* which waits for that hash */
    uint32_t lost_rules;    /* a bit for each rule that only its lost handler's program may pass */
    uint32_t moving_rules;  /* those of them whose handler is moving */
    uint32_t missing_rules; /* a bit for each rule that only programs and operators may pass */
    uint64_t move_ends_ns;  /* when it stops waiting for such handlers; 0: it has not waited */
    uint64_t node;          /* the instance of `handler` */
    uint32_t request;       /* AT_SESSION: slot */
    uint64_t ends_ns;       /* the end of all rules together */
    struct deadline deadline; /* that, or the end of the present rule */
    uint64_t address;         /* a hash of the client's */
    uint64_t began_ns;
    uint32_t flow;         /* see pending_logins.c */
    uint8_t transport;     /* of its session */
    struct list_node link; /* QUEUED, WAITING: in its queue */
    uint16_t principal_bytes, credentials_bytes, offered_bytes;
    uint8_t principal[PRINCIPAL_BYTES_MAX];
    uint8_t offered[LOGIN_OFFERED_BYTES_MAX];
    uint8_t credentials[CREDENTIALS_BYTES_MAX]; /* only long tokens touch its last pages */
};

struct pending_logins;

struct pending_logins *pending_logins_new(struct context *context, struct sessions *sessions);
void pending_logins_destroy(struct pending_logins **logins);

/* Returns the key under which clients count as one address: an IPv4 address, or an IPv6 /64, which
 * one customer usually owns; daemon/zmq/guard.c does the same with binary addresses. Accepts any
 * text; $ClientIP is `[2001:db8::1]:7` or `192.0.2.1:7`, without a port behind a proxy. */
uint64_t pending_logins_address_key(struct span address);

/* Creates a login from a copy of the claim, and sets its session's `login`. Returns NULL with
 * *reason if too many are pending, in all or from this address, or too many properties are
 * offered. */
struct login *pending_logins_add(struct pending_logins *logins, const struct claim *claim,
                                 uint64_t ends_ns, const char **reason);

/* Returns whether a login (NULL: none) waits for a handler and can be denied at once, which wastes
 * no work. That is not so if auth.on_timeout abstains, or if it owes the dummy hash. */
bool pending_logins_may_shed(const struct pending_logins *logins, const struct login *login);

/* Returns the login that must end before the claim is added: the oldest of the address with the
 * most, and preferably one that may be shed. Returns NULL if there is room, or if the claim itself
 * is to be refused. O(logins). */
struct login *pending_logins_victim(struct pending_logins *logins, const struct claim *claim);

/* Wipes and releases a login, which must be BETWEEN_RULES. */
void pending_logins_release(struct pending_logins *logins, struct login *login);

/* Returns the login of a session, or NULL. O(1). */
struct login *pending_logins_of_session(struct pending_logins *logins,
                                        const struct session *session);

/* Finds a login by its records_number. NULL: it has ended, or no longer waits for that reply. */
struct login *pending_logins_of_number(struct pending_logins *logins, uint64_t number);

/* Iterates over the logins, from NULL to NULL. The current one may be released. */
struct login *pending_logins_next(struct pending_logins *logins, const struct login *after);

struct claim pending_logins_claim(struct pending_logins *logins, const struct login *login);

/* Append a login to the queue of a check, and remove it from any position. */
void pending_logins_enqueue(struct pending_logins *logins, struct login *login,
                            enum login_check check);
void pending_logins_dequeue(struct pending_logins *logins, struct login *login);

/* Ranks a login by how long ago its transport had a turn, and then its address. The highest is
 * next, for a password check as for a handler. */
uint64_t pending_logins_rank(const struct pending_logins *logins, const struct login *login);
void pending_logins_take_turn(struct pending_logins *logins, const struct login *login);

/* Dequeues the next login, which is then AT_CHECK. Returns NULL if the queue is empty or the
 * daemon is at its limit. Call pending_logins_checked for each later. */
struct login *pending_logins_next_to_check(struct pending_logins *logins, enum login_check check);
void pending_logins_checked(struct pending_logins *logins, enum login_check check);

uint32_t pending_logins_count(const struct pending_logins *logins);
void pending_logins_check(const struct pending_logins *logins);

#endif
