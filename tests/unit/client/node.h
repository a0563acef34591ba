/* node.h - a fake node for tests of the client. It speaks the client's protocol over a real ROUTER
 * on loopback, and does what the test asks. Memory: the struct is the caller's. The test steps it,
 * or it runs in a thread of its own. */
#ifndef WEFT_TESTS_UNIT_CLIENT_NODE_H
#define WEFT_TESTS_UNIT_CLIENT_NODE_H

#include "client/weft.h"
#include "proto/authentication.h"
#include "proto/client.h"
#include "proto/kind.h"
#include "proto/schema.h"
#include "tests/unit/client/node_auth.h"
#include "tests/unit/client/node_config.h"
#include "tests/unit/client/node_emit.h"
#include "tests/unit/client/node_streams.h"
#include "tests/unit/client/node_topics.h"

#include <pthread.h>
#include <stdatomic.h>

enum { NODE_SESSIONS = 32, NODE_HANDLERS = 32, NODE_PENDING = 256 };

#define NODE_HELD_FILTER "has held" /* the test answers a command with this filter itself */

struct node_session {
    bool is_open;
    unsigned char routing[16];
    size_t routing_bytes;
    struct session_id id;
    uint64_t grants; /* GRANT messages received */
    uint64_t granted_seq;
};

struct node_handler {
    int session;
    char path[64];
};

struct node_pending {
    int caller;
    uint64_t correlation;
};

struct node {
    void *zmq;
    void *router;
    char address[64]; /* host:port */
    char others[256]; /* addresses in WELCOME, one a line */
    struct node_session sessions[NODE_SESSIONS];
    int sessions_count;
    struct node_handler handlers[NODE_HANDLERS];
    int handlers_count;
    struct node_pending pending[NODE_PENDING];
    int pending_count;
    int idempotent; /* of the requests */
    int frames, requests, responses, registrations, pings, pongs, goodbyes, cancels;
    char data[64];        /* the body of the last registration */
    uint16_t concurrency; /* of the last registration */
    bool is_sticky, hands_back;
    char rollout[96];    /* "SHARE VERSION" of the last registration; the share is -1 without one */
    char occupied[64];   /* "COUNT;" of each REGISTER with a concurrency; "uCOUNT;": an update */
    uint64_t parent;     /* of the last request */
    uint32_t timeout_ms; /* of the last request */
    uint32_t run_us, wait_us; /* of the last response */
    char
        answers[256]; /* "NUMBER OUTCOME;" of the first responses; decisions have their own words */
    int listens;      /* LISTEN messages received */
    uint64_t listen;  /* correlation of the last one to sessions */
    char filter[64], keys[64];
    uint64_t held_command; /* correlation of the last command with NODE_HELD_FILTER */
    int setups_refused;    /* so many REGISTER, LISTEN and SUBSCRIBE get setup_error */
    struct client_error setup_error;
    bool is_mute;           /* receives, but sends nothing */
    bool is_link_failed;    /* it reports so in its list of members */
    bool can_resume;        /* HELLO with a session and its token resumes it */
    uint32_t epoch;         /* of its sessions; it takes over those of another epoch */
    bool has_lost_messages; /* but some of its messages were lost */
    bool is_deaf;           /* numbered messages to it are lost */
    uint64_t numbered;      /* numbered messages received since the session began here */
    unsigned refuse_with;   /* answers HELLO with REFUSED and this code */
    int refusals;           /* REFUSED messages sent */
    unsigned outcome;       /* of requests to paths without a handler; default NO_HANDLER */
    char principal[64];     /* of the last HELLO */
    char login[96];         /* principal:credentials of the last HELLO or REAUTHENTICATE */
    int renewals;           /* REAUTHENTICATE messages that answer RENEW */
    int offers;             /* REAUTHENTICATE messages with properties */
    uint64_t lasts_ms;      /* of the last DECISION */
    char property[64];      /* the first one it offered, key=value */
    uint8_t dropped;        /* bits for WELCOME: properties that a new session does not have */
    int decisions;          /* DECISION messages received; the last one: */
    unsigned decision;
    uint64_t decision_number;
    uint8_t decision_body[1024];
    size_t decision_bytes;
    struct node_topics topics;
    struct node_config config;
    struct node_auth auth;
    struct node_emit emit;
    struct node_streams streams;
    pthread_t thread;
    atomic_bool is_stopping;
};

/* Listen on a free port, or again on the same one. */
void node_start(struct node *node);
void node_start_at(struct node *node, const char *address);

/* Cuts all connections without a goodbye, as kill -9 does. */
void node_stop(struct node *node);

/* Handles all frames that have come, in the test's thread. */
void node_step(struct node *node);

/* Handles frames in a thread of its own until node_join. */
void node_run(struct node *node);
void node_join(struct node *node);

/* Ends a session: GOODBYE with a reason and a text. */
void node_goodbye(struct node *node, int session, enum close_reason reason, const char *text);

/* Sends UNREGISTER: the session may no longer serve the path. */
void node_take_back(struct node *node, int session, const char *path);

/* Send an EVENT for the last LISTEN to sessions, or an ERROR that ends it. */
void node_session_event(struct node *node, int session, unsigned event, uint64_t sequence);
void node_end_listening(struct node *node, int session);

/* Sends one message to a session, in a frame of its own. */
void node_say(struct node *node, int session, const struct schema *schema, const void *fields,
              enum kind kind, uint64_t correlation, struct span body);

/* Sends raw bytes to a session. */
void node_send_raw(struct node *node, int session, const void *bytes, size_t count);

/* Gives the node, then the context, time to do all their work. */
void node_turn(struct node *node, struct weft_context *context);

/* A node in a thread of its own for tests that wait: init and fini of their suites. */
extern struct node straw;
void node_straw_up(void);
void node_straw_down(void);

/* Make a client of the node: without a session yet, or with one. */
struct weft_client *node_straw_client(void);
struct weft_client *node_straw_session(void);

/* Gives both turns until the condition holds; fails the test after 5 s. */
#define node_until(node, context, condition)                                                       \
    do {                                                                                           \
        for (int turn_ = 0; turn_ < 5000 && !(condition); turn_++)                                 \
            node_turn(node, context);                                                              \
        cr_assert(condition);                                                                      \
    } while (0)

#endif
