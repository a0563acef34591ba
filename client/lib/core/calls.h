/* calls.h - sends requests, commands and topic operations, and completes each exactly once: with
 * its reply, at its deadline, or when the session ends. Each call occupies a slot. */
#ifndef WEFT_CLIENT_LIB_CORE_CALLS_H
#define WEFT_CLIENT_LIB_CORE_CALLS_H

#include "client/lib/core/headers.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/core/slot_table.h"
#include "client/weft.h"
#include "proto/envelope.h"
#include "proto/kind.h"
#include "proto/request.h"

/* A message that the node answers. */
struct call {
    enum slot_kind slot_kind;
    uint8_t kind;
    bool is_by_id; /* a command for one session, which a migration keeps in order with the writes */
    const struct schema *schema;
    const void *fields;
    struct span body;
    uint8_t number[8];       /* storage for a numeric body */
    uint32_t timeout_ms;     /* within which the node answers */
    slot_reply_fn *on_reply; /* completes the call, also from calls_end */
    void *user;
    struct slot *parent; /* of a request: nested.h. NULL: none */
};

/* Queues the message and acquires a slot for its reply. Returns WEFT_INVALID_ARGUMENT if timeout_ms
 * is too long, WEFT_OVERLOADED without a free slot, and the errors of calls_check. After an error
 * nothing is queued, and *slot is not set. */
enum weft_error calls_send(struct weft_client *client, const struct call *call, struct slot **slot);

/* Like calls_send, but queues into the given buffer. */
enum weft_error calls_send_in(struct weft_client *client, struct send_buffer *buffer,
                              const struct call *call, struct slot **slot);

/* Queues a registration, subscription or LISTEN, which has no deadline and ignores the queue limit.
 * Returns its slot, or NULL without a free slot or memory. */
struct slot *calls_send_untimed(struct weft_client *client, enum slot_kind slot_kind,
                                slot_reply_fn *on_reply, enum kind kind,
                                const struct schema *schema, const void *fields, struct span body);

/* Does the same on the connection that the route names. */
struct slot *calls_send_untimed_on(struct weft_client *client, enum slot_route route,
                                   enum slot_kind slot_kind, slot_reply_fn *on_reply,
                                   enum kind kind, const struct schema *schema, const void *fields,
                                   struct span body);

/* Validates the options of a request, finds their parent, and encodes their headers as
 * headers_encode does. */
enum weft_error calls_prepare(const struct weft_client *client,
                              const struct weft_call_options *options, bool is_scatter,
                              struct slot **parent, struct header_block *headers);

/* Ends the request that a RESPONSE answers. Returns false if there is none of that number. */
bool calls_on_response(struct weft_client *client, const struct message *message);

/* Completes a call locally with the error and its standard message. */
void calls_end(struct slot *slot, enum weft_error outcome);

/* Checks whether a message of this size may be queued now. Returns WEFT_OK, WEFT_SESSION_CLOSED,
 * WEFT_LIMIT_REACHED (over the node's size limit) or WEFT_OVERLOADED (the queue is full). */
enum weft_error calls_check(const struct weft_client *client, size_t bytes);

/* Encodes a value as type and body; a number goes into `scratch`. Returns false if it is
 * invalid. */
bool calls_value_encode(const struct weft_value *value, uint8_t scratch[8], uint8_t *type,
                        struct span *body);

/* Encodes a value and validates UTF-8 and JSON. WEFT_INVALID_ARGUMENT sets the last error. */
enum weft_error calls_value_check(const struct weft_client *client, const struct weft_value *value,
                                  uint8_t scratch[8], uint8_t *type, struct span *body);

/* Decodes a body into *value; a number that is not 8 bytes long becomes binary. It writes in place
 * because copying a struct that was just written stalls store forwarding. */
void calls_value_decode(struct weft_value *value, unsigned type, struct span body);

/* Scatter-gather requests to a filter: the caller gets the number of recipients, each session's
 * outcome, and exactly one end callback. */

/* Deliver SPREAD and PART to the caller's callbacks, unless the request has ended. */
void calls_scatter_on_spread(struct weft_client *client, const struct message *message);
void calls_scatter_on_part(struct weft_client *client, const struct message *message);

/* Ends the request that a RESPONSE answers, if there is one. */
void calls_scatter_on_response(struct weft_client *client, const struct message *message);

/* A weft_request_when_handled call, which is retried with backoff while its path has no handler.
 * The client owns it and frees it before its one callback runs. */

struct retry;

enum {
    CALLS_RETRY_PAUSE_MS = 20, /* after the first attempt; doubles */
    /* The longest that a new handler waits for its first requests. Half of this would double the
     * load of thousands of callers that wait for the same service. */
    CALLS_RETRY_PAUSE_MAX_MS = 320,
};

/* Ends the retries that are between attempts. The others end with their attempt. */
void calls_retry_end_all(struct weft_client *client, enum weft_error outcome);

/* Frees all, without callbacks. */
void calls_retry_clear(struct weft_client *client);

#endif
