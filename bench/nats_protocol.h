/* nats_protocol.h - the part of the NATS client protocol that all its workloads need. */
#ifndef WEFT_BENCH_NATS_PROTOCOL_H
#define WEFT_BENCH_NATS_PROTOCOL_H

#include "bench/sockets.h"

enum nats_protocol_kind { NATS_OTHER, NATS_MESSAGE, NATS_PONG };

/* What a server has sent. It points into the input. */
struct nats_protocol_event {
    enum nats_protocol_kind kind;
    const uint8_t *line, *payload; /* of a message */
    size_t line_bytes, payload_bytes;
};

/* Opens a connection as sockets_open does, and logs in. */
void nats_protocol_open(struct sockets *sockets, struct connection *socket, uint32_t server,
                        void *owner, const struct bench_settings *settings);

/* Parses the first operation of the input. Answers a PING, and fails the connection on an error.
 * Returns the operation's size, or 0 if it is incomplete. */
size_t nats_protocol_receive(struct connection *socket, const uint8_t *input, size_t bytes,
                             struct nats_protocol_event *event);

/* Copies a message's reply subject. Returns false if it has none, or one that does not fit. */
bool nats_protocol_reply_subject(const struct nats_protocol_event *message, char *subject,
                                 size_t capacity);

#endif
