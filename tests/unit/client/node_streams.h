/* node_streams.h - the fake node's side of streamed responses. It records what arrives as text, and
 * leaves the other end to the test. Memory: part of the node. */
#ifndef WEFT_TESTS_UNIT_CLIENT_NODE_STREAMS_H
#define WEFT_TESTS_UNIT_CLIENT_NODE_STREAMS_H

#include "proto/envelope.h"

struct node;

struct node_streams {
    /* Such as "DATA@0 a,b k=v;ACK 74;CANCEL;END@74 OK;". A long piece appears as its size, and a
     * RESPONSE without is_stream as PLAIN. */
    char log[4096];
    uint32_t window, total_ms; /* of the last request */
};

/* Records a message if it concerns streams. */
void node_streams_note(struct node *node, const struct message *message);

/* Sends a STREAM_DATA to session 0, with each character of the text as a string. Returns the offset
 * after it. */
uint64_t node_streams_send(struct node *node, uint64_t correlation, uint64_t offset,
                           const char *text);

/* Sends the RESPONSE that ends a stream. */
void node_streams_end(struct node *node, uint64_t correlation, uint64_t offset, unsigned outcome);

#endif
