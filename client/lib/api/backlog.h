/* backlog.h - conflation in the client: the updates that wait for a slow watcher.
 *
 * A watcher normally runs as soon as its update is read. While it runs, newer values of its topic
 * collect in the socket, where nothing can merge them. So once watchers have spent too much time on
 * mergeable updates (MESSAGE_MERGEABLE), delivery pauses for a moment, and the client only reads.
 * A mergeable update then replaces the waiting one of its topic, in that one's position. Other
 * updates queue behind those that wait, which keeps the order.
 *
 * A merged update leaves a spare turn at the end of the queue, which goes to the oldest
 * mergeable update that is the only waiting one of its topic. Otherwise a topic would get only
 * one call for each pass through a backlog that cannot be merged. Only the turns of skipped
 * values are used, so no update waits for more calls than it would without merging.
 * Memory: none unless updates wait; then at most a flow control window of them, or one value. */
#ifndef WEFT_CLIENT_LIB_API_BACKLOG_H
#define WEFT_CLIENT_LIB_API_BACKLOG_H

#include "client/lib/api/subscriptions.h"
#include "client/lib/core/path_map.h"
#include "client/lib/core/timer_heap.h"

enum backlog_kind { BACKLOG_PLAIN, BACKLOG_MERGEABLE, BACKLOG_REMOVAL };

/* One call of a watcher. The value is whole, and a removal has only a path and a version. */
struct backlog_call {
    const struct subscriber *subscriber;
    enum backlog_kind kind;
    const struct topic_update *fields;
    const struct weft_topic_value *topic;
};

/* Valid and empty when zeroed. */
struct backlog {
    struct timer pause; /* set while delivery pauses, and whenever updates wait */
    bool has_timer;
    uint64_t lag_ns;             /* time in watchers, less an allowance for each update */
    uint64_t measured_ns;        /* when lag_ns was last updated */
    uint32_t unmeasured;         /* mergeable updates that were delivered directly since then */
    struct backlog_entry **ring; /* an entry is NULL if its subscriber has ended, or it moved */
    uint32_t first, count;
    size_t bytes;
    struct path_map open; /* subscriber and path -> 1 + the index of the entry to merge into */
};

/* Calls the watcher now, or queues a copy of the call. Without memory, the update is lost if others
 * wait. */
void backlog_deliver(struct weft_client *client, const struct backlog_call *call);

/* Adds the time of the `unmeasured` updates to the lag, and begins a pause if that is too high.
 * Call it at the end of a frame; reading the clock for each update would slow fast watchers. */
void backlog_measure(struct weft_client *client);

/* Delivers the oldest updates while more than a window waits. */
void backlog_trim(struct weft_client *client);

/* Delivers all updates, before a callback that must follow them. Returns false if a watcher has
 * destroyed the client. */
bool backlog_flush(struct weft_client *client);

/* Delivers the subscriber's mergeable update of the path now, if one waits. The watcher may destroy
 * the client. */
void backlog_flush_path(struct weft_client *client, const struct subscriber *subscriber,
                        struct span path);

/* Discards the updates of a subscriber that ends. */
void backlog_forget(struct backlog *backlog, const struct subscriber *subscriber);

/* Discards all updates, and releases the timer. */
void backlog_clear(struct weft_client *client);

#endif
