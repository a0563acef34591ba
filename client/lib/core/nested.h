/* nested.h - passes an incoming request's deadline and cancellation on to its children: the
 * requests that its handler makes before it answers.
 *
 * A client of another context inherits only the deadline, because another thread may run that
 * context by the time of a cancellation.
 * Memory: the links are embedded in slots and retries (struct child_link in slot_table.h). */
#ifndef WEFT_CLIENT_LIB_CORE_NESTED_H
#define WEFT_CLIENT_LIB_CORE_NESTED_H

#include "client/lib/core/reactor.h"
#include "client/lib/core/slot_table.h"
#include "proto/request.h"

/* Returns the unanswered request whose handler this thread is running, or NULL. */
struct slot *nested_running_parent(void);

/* Sets *parent to the unanswered request that the options select, or to NULL. Also validates their
 * reserved words. Sets the last error on failure. */
enum weft_error nested_find_parent(const struct weft_client *client,
                                   const struct weft_call_options *options, struct slot **parent);

/* Returns the limit of the gaps in the stream that answers an incoming request. */
static inline uint32_t nested_gap_ms(const struct slot *parent)
{
    return parent->gap_ms > 0 ? parent->gap_ms : REQUEST_TIMEOUT_MS_MAX;
}

/* Returns the deadline that a child inherits now. UINT64_MAX: the parent streams, and has none. */
static inline uint64_t nested_deadline_ns(const struct slot *parent)
{
    return parent->deadline_ns != SLOT_DEADLINE_STREAMING ? parent->deadline_ns : UINT64_MAX;
}

/* Limits a child's timeout, and sets its field `parent`. Returns WEFT_TIMEOUT or WEFT_CANCELLED if
 * nobody waits for the result any more. */
enum weft_error nested_inherit(const struct weft_client *client, const struct slot *parent,
                               uint32_t *timeout_ms, struct request *fields);

/* Links a child of this client to its parent, until either ends. */
void nested_adopt(struct slot *parent, const struct weft_client *client, struct child_link *child,
                  child_cancel_fn *cancel);

/* Cancels the children of an incoming request, and refuses further ones. Runs no callback. */
void nested_cancel(struct slot *parent);

/* Cancels the streams among the children of a linked request that was answered, because no deadline
 * would end them. Runs no callback. */
void nested_cancel_streams(struct slot *parent);

#endif
