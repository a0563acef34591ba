/* node_emit.h - the fake node's side of emitted messages, named sessions and deltas. It records
 * what arrives as lines of text, and leaves deliveries to the test. Memory: part of the node. */
#ifndef WEFT_TESTS_UNIT_CLIENT_NODE_EMIT_H
#define WEFT_TESTS_UNIT_CLIENT_NODE_EMIT_H

#include "proto/client.h"
#include "proto/emit.h"
#include "proto/envelope.h"

struct node;

enum { NODE_EMITS = 64 };

struct node_emit {
    bool has_durable; /* a named HELLO resumes a session */
    bool is_slow;     /* it answers no EMIT, UNSUBSCRIBE or DELTAS_OFF */
    uint32_t dropped; /* in EMITTED */
    /* Such as "EMIT a/b hi delivery=1;ACK 3+1;". Values and headers are text. */
    char log[4096];
    struct {
        uint64_t correlation, key, seq, after;
    } emits[NODE_EMITS];
    int emits_count;
    uint64_t tag;         /* of the last SUBSCRIBE */
    uint64_t released;    /* the last key */
    uint64_t correlation; /* of the last DELTAS_OFF */
};

/* Records a HELLO with a name, and completes its WELCOME. */
void node_emit_welcome(struct node *node, const struct client_hello *hello,
                       struct client_welcome *welcome);

/* Records and answers a message. Returns false for others. The path `forbidden` is refused. */
bool node_emit_receive(struct node *node, int session, const struct message *message);

/* Sends DELIVER with a string to the latest session. */
void node_emit_deliver(struct node *node, const char *path, const char *value,
                       struct emit_delivery fields);

#endif
