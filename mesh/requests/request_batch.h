/* request_batch.h - sorts the requests of a client's frame into one pack for each handler.
 *
 * A request that travels alone costs each node about four times as much as one in a pack, and
 * applications rarely send many in a row to one path. A batch takes consecutive requests whose
 * fields differ only in the path, and keeps a route for each registered path among them:
 *
 *     1 orders/7   2 stock   3 orders/9   4 stock   ->   worker A: {1 orders/7, 3 orders/9}
 *                                                        worker B: {2 stock, 4 stock}
 *
 * No request waits for a later frame. The requests to one session keep their order, because at most
 * one route to it has unsent requests. A batch takes only what can be sent at once, so each refusal
 * and each wait is still decided in requests.c.
 * Memory: the caller's. It points into the frame and the directory, so nothing else may happen
 * between request_batch_begin and request_batch_end. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_BATCH_H
#define WEFT_MESH_REQUESTS_REQUEST_BATCH_H

#include "mesh/requests/handler_select.h"
#include "proto/kind.h"

enum {
    REQUEST_BATCH_REQUESTS_MAX = 256,
    REQUEST_BATCH_ROUTES_MAX = 64,
    /* A pack copies its values, which for larger ones costs more than it saves. */
    REQUEST_BATCH_VALUE_BYTES_MAX = 4096,
    /* A longer pack to one path is cheaper to forward as it is (request_packs.h). */
    REQUEST_BATCH_UNIFORM_MAX = 7,
};

struct batch_request {
    uint64_t number;
    struct span path, value;
    uint8_t next; /* of the same route */
};

struct batch_route {
    struct span registered; /* its handlers' path, in the directory */
    struct span last_path;  /* which is valid, permitted, and leads here */
    struct choice choice;
    uint32_t room;         /* how many more requests the choice is good for; 0: none is made */
    size_t path_bytes_max; /* with a longer path, the fields could exceed those of a pack */
    bool takes_paths;
    /* Its unsent requests: */
    bool has_paths; /* they differ in their paths */
    uint8_t count, first, last;
    uint32_t paths_bytes, values_bytes;
};

struct request_batch {
    struct requests *requests;
    struct session *session;
    struct span fields, shared_fields; /* of the first message; the same without the path */
    struct request request;            /* those fields */
    uint64_t last_number;
    uint32_t count, count_max, routes_count;
    struct batch_route *leaf; /* found last, if it serves all paths below its own; else nullptr */
    uint8_t recent[REQUEST_BATCH_ROUTES_MAX]; /* by a hash of `last_path`: 1 + index of a route */
    struct batch_route routes[REQUEST_BATCH_ROUTES_MAX];
    struct batch_request items[REQUEST_BATCH_REQUESTS_MAX];
};

/* Returns whether a batch may gain by beginning with that message, which the rest of its frame
 * follows. */
bool request_batch_is_worthwhile(const struct message *message, struct reader rest);

/* Begins an empty batch with the fields of a REQUEST or REQUESTS. Returns false if they ask for
 * more than a plain request to a path.
 *   count_max  how many requests it may hold; at least those of that message */
bool request_batch_begin(struct request_batch *batch, struct requests *requests,
                         struct session *session, const struct message *message,
                         uint32_t count_max);

/* Returns how many requests the message has if it may continue the batch, and otherwise 0. */
uint32_t request_batch_fit(const struct request_batch *batch, const struct message *message);

/* Adds a single request of a message that fits. Returns false if it cannot be sent at once. The
 * caller then ends the batch, and passes the request to requests_from_session. */
bool request_batch_add(struct request_batch *batch, const struct message *request);

/* Sends what is unsent. */
void request_batch_end(struct request_batch *batch);

#endif
