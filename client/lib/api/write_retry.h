/* write_retry.h - idempotent retries of topic writes (weft_set_retry).
 * Memory: nothing without the option. With it, a copy of each unanswered write, up to the client's
 * queue_bytes_max and in_flight_max. */
#ifndef WEFT_CLIENT_LIB_API_WRITE_RETRY_H
#define WEFT_CLIENT_LIB_API_WRITE_RETRY_H

#include "client/lib/core/calls.h"
#include "client/weft_topics.h"

struct write_retry;

/* Returns whether a call must go through write_retry_add: a SET or an EMIT above level 0 while the
 * option is on, or a REMOVE that has earlier writes to wait for. */
bool write_retry_applies(const struct weft_client *client, const struct call *call);

/* Copies a SET, EMIT or REMOVE, and sends it now or when its turn comes. Returns the errors of
 * calls_send; after an error the callback is never called. */
enum weft_error write_retry_add(struct weft_client *client, const struct call *call,
                                weft_topic_result_fn *callback);

/* Notes that no retry can resolve the OUTCOME_UNKNOWN with which this call is about to end. */
void write_retry_mark_final(const struct slot *slot);

/* Queues the unsent and lost writes in order, after WELCOME. Runs no callback. */
void write_retry_on_open(struct weft_client *client);

/* Returns whether a write waits to be sent. */
bool write_retry_has_waiting(const struct weft_client *client);

/* Queues the waiting writes of a closing client, which ignores their replies. */
void write_retry_flush(struct weft_client *client);

/* Ends the waiting writes of a closing client. The others end with their attempt. */
void write_retry_end_all(struct weft_client *client, enum weft_error outcome);

/* Frees all, without callbacks. */
void write_retry_clear(struct weft_client *client);

/* Returns whether a node's error message names writes.min_members. */
bool write_retry_names_min_members(struct span text);

#endif
