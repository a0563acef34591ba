/* fanout.h - delivers topic updates to many subscribers through shared batches, and detects slow
 * consumers.
 *
 * A queue that receives everything a selector matches is a follower of that selector. Followers
 * form two groups: ready ones, which can send, and slow ones, which must wait. An update is
 * appended once to each group's open batch, without touching any queue. The batch closes at the
 * next pull, or for a slow group when it is full, and each queue then gets one record for it. A
 * pull serves about a thousand queues, so that the daemon soon regains control. A queue catches up
 * (fanout_catch_up) before any other operation on it, so no client can observe that a batch came
 * late.
 *
 *   update -> [open] -> [closing: handed to one queue after another] -> freed when all sent it
 *
 * Memory: MEMORY_QUEUES. A batch lives as long as a queue references it. */
#ifndef WEFT_MESH_QUEUE_FANOUT_H
#define WEFT_MESH_QUEUE_FANOUT_H

#include "mesh/queue/conflation.h"
#include "mesh/queue/send_queue.h"

/* Backpressure for slow consumers. Batches make updates so cheap that a publisher can fill the
 * queues of all its subscribers before they have read a tenth, and updates that may not merge would
 * then end their sessions. So further updates wait (mesh/topics/read/subscribers.h) while many of
 * their receivers are LAGGING. A few slow queues delay nothing and simply fill up. Stalled queues
 * delay updates once, for SET_STALLED_MS. */
struct readers {
    uint32_t lagging;     /* queues in the list */
    struct queues queues; /* LAGGING ones, least recently served first */
};

/* Reclassifies a queue after its backlog changed or (has_sent) it sent a frame. O(1). */
void fanout_slow_update(struct readers *readers, struct send_queue *queue, bool has_sent);

/* Backpressure needs this many lagging followers, and one in this many. For fewer, batches save
 * nothing, and other readers should not wait for them. */
enum { READERS_LAGGING_MIN = 64, READERS_LAGGING_SHARE = 8 };

/* Returns whether this many lagging followers trigger backpressure. */
static inline bool fanout_needs_backpressure(uint32_t lagging, uint32_t followers)
{
    return lagging >= READERS_LAGGING_MIN && lagging >= followers / READERS_LAGGING_SHARE;
}

/* Returns the ms until that may change without any input; UINT32_MAX: never. */
uint32_t fanout_slow_wait_ms(const struct readers *readers, uint32_t now_ms);

/* One update of a batch. */
struct batch_update {
    struct shared_message *message; /* holds a reference */
    uint32_t key;
    uint32_t end; /* bytes of the batch up to here, this update included */
    uint32_t queued_ms;
    uint8_t policy;
    bool is_deferrable, is_end;
};

struct batch {
    uint32_t references, count, capacity;
    uint64_t source, first; /* ids of its updates, see batch_part; source 0: none */
    uint32_t content_bytes; /* 0: the updates have no common copy */
    bool has_off;           /* has an update that never merges and is not deferrable */
    bool has_deferrable;    /* has a deferrable update: see conflation_next_deferred */
    bool is_merged;         /* each topic is in it once, but for what never merges */
    struct batch_update *updates;
    uint8_t *content; /* all messages as they are written, made when the batch closes */
};

struct follower;

struct group {
    struct follower *followers;
    uint32_t count;               /* of followers */
    bool is_slow;                 /* its queues have to wait */
    uint32_t round;               /* number of the open batch */
    uint32_t closed;              /* the pull in which `closing` was closed */
    struct batch *open;           /* NULL: nothing came since the last one closed */
    struct batch *closing;        /* NULL, or the batch that queues are getting now */
    struct follower *next_behind; /* gets it next; NULL: all have it */
    struct group *next, **link;   /* in one of the outbox's lists; NULL: in none */
};

/* The followers of one selector. Zeroed, there are none. */
struct groups {
    struct group ready, slow;
    uint32_t lagging;         /* followers whose queues are LAGGING */
    uint64_t behind;          /* the last pull after which the node had a backlog for them */
    uint64_t source, updates; /* its number, from 1, and how many updates it has had */
};

struct follower {
    struct groups *groups; /* NULL: it follows nothing */
    struct group *group;   /* one of the two */
    struct send_queue *queue;
    struct follower *next, **link; /* in the group */
    struct follower *next_of_queue;
    uint32_t round, taken; /* has the first `taken` updates of that round's batch */
};

/* Subscribes the queue to all updates that the selector matches. */
void fanout_follow(struct groups *groups, struct follower *follower, struct send_queue *queue);

/* Unsubscribes the queue, after it has caught up. */
void fanout_unfollow(struct follower *follower);

/* Sends an update to all followers. It must have no marks. */
void fanout_append(struct outbox *outbox, struct groups *groups, const struct update *update);

/* The outbox's state for all groups. */
struct batches {
    struct group *open;       /* with an open batch and no closing one, without slow ones */
    struct group *closing[2]; /* with a closing batch: [0] others, [1] slow ones */
    struct queues woken;      /* slow queues that may be able to send again */
    struct readers readers;
    uint64_t sources; /* number of the last one */
    bool is_flushed;  /* in this pull */
    uint64_t pull;    /* number of the last one that ended */
    /* Something in batches_lag may be true. */
    bool is_behind;
    bool is_behind_alone; /* because of a queue that receives updates individually */
};

/* The backlog of the followers that receive an update. */
struct batches_lag {
    uint32_t followers, lagging;
    bool is_behind; /* the node has much to send to one of them */
    bool is_full;   /* their open batch takes no more */
};

/* Adds the followers of one selector. has_others: other sessions receive its updates
 * individually. */
void fanout_add_lag(const struct outbox *outbox, const struct groups *groups, bool has_others,
                    struct batches_lag *lag);

/* Returns whether enough of them lag to trigger backpressure. */
static inline bool fanout_has_laggards(const struct batches_lag *lag)
{
    return fanout_needs_backpressure(lag->lagging, lag->followers);
}

/* Hands closing batches to queues at the start of a pull, within a work budget. A queue without
 * space becomes OVERFULL and is flagged (outbox_next_flagged). */
void fanout_flush(struct outbox *outbox);

/* Records at the end of a pull for which selectors the node has a backlog. `next` is the next queue
 * that holds only updates, or NULL. */
void fanout_pull_ended(struct outbox *outbox, const struct send_queue *next);

/* Returns whether the next pull has batches to hand out. */
static inline bool fanout_has_more(const struct batches *batches)
{
    return batches->open != NULL || batches->closing[0] != NULL || batches->closing[1] != NULL ||
           batches->woken.first != NULL;
}

/* Appends all pending batch updates to the queue. */
void fanout_catch_up(struct send_queue *queue);

/* Called when the queue's session has ended, before fanout_unfollow. A waiting or slow queue
 * receives nothing more, because merging a long batch takes a millisecond and a stopping node ends
 * thousands of sessions in one loop iteration. */
void fanout_session_ended(struct send_queue *queue);

/* Marks a queue that may be able to send again. It leaves the slow groups when a pull has budget,
 * because catching up takes a millisecond and thousands of clients may grant credit at once. A
 * grant itself stays cheap and does not delay the requests that follow it. */
void fanout_wake(struct send_queue *queue);

/* Removes a queue that ends or no longer follows anything. */
void fanout_forget(struct send_queue *queue);

/* The rest is internal to mesh/queue.
 * fanout_bytes measures and fanout_write writes the updates from .. to. fanout_release drops a
 * reference to the batch. */
static inline uint32_t fanout_bytes(const struct batch *batch, uint32_t from, uint32_t to)
{
    return (to == 0 ? 0 : batch->updates[to - 1].end) -
           (from == 0 ? 0 : batch->updates[from - 1].end);
}
void fanout_write(const struct batch *batch, uint32_t from, uint32_t to, struct writer *writer);
void fanout_release(struct outbox *outbox, struct batch *batch);

/* Ends the waiting part of a record. Returns true if the record stays in the chain, because its
 * other part is held for resending. */
bool fanout_end_waiting(struct send_queue *queue, struct queued *record);

/* Identifies a range of a selector's updates. Queues with equal ranges hold equal updates, so work
 * done for one serves the others. Adjacent ranges coalesce, so batch boundaries do not matter. */
struct batch_part {
    uint64_t source; /* number of the selector */
    uint64_t from, to;
};

enum { BATCH_PARTS_MAX = 16 }; /* a queue has one for each selector and burst */

struct batch_parts {
    uint32_t count;
    struct batch_part list[BATCH_PARTS_MAX];
};

/* The last numbered frame; initially zero. Recognizing identical frames spares the daemon from
 * copying the same updates for each of thousands of subscribers. */
struct common_frame {
    uint64_t number;
    uint8_t version; /* of the envelope */
    struct batch_parts parts;
};

/* Returns a number for the next frame of the queue, which holds so many messages. Frames with the
 * same number have the same bytes. 0: it holds other things than batches. */
uint64_t fanout_frame_id(struct common_frame *last, const struct send_queue *queue,
                         uint32_t messages);

/* Thousands of slow subscribers fill up together, so queues with the same waiting updates share one
 * merge. This covers queues that hold only batches; others merge individually (conflation.h).
 *
 *   queue a: [A1 B1 A2] [B2 C1] --.
 *                                  >-- [A2 B2 C1], held by both
 *   queue b: [A1 B1] [A2 B2 C1] --'
 *
 * Memory: MEMORY_QUEUES for the latest merges, while batches are being handed out. */
struct common_merge {
    struct batch_parts parts;
    struct batch *merged; /* holds a reference */
};

enum { COMMON_MERGES_MAX = 16 }; /* queues that became slow together hold the same */

/* The outbox's cache of merges; empty when zeroed. */
struct common_merges {
    struct common_merge list[COMMON_MERGES_MAX];
    uint32_t count; /* in the list */
    uint64_t made;  /* merges since the start; the oldest is replaced first */
};

/* Merges everything that waits in the queue and reports the number of updates eliminated. Returns
 * false and changes nothing if anything but batches waits, or if out of memory. */
bool fanout_merge_queue(struct send_queue *queue, uint32_t *merged_away);

/* Merges the updates from .. to of a batch into a queue that merges on arrival. Returns false as
 * above, or if the queue has no space. */
bool fanout_merge_batch(struct send_queue *queue, const struct batch *batch, uint32_t from,
                        uint32_t to);

/* Clears the cache of merges. Returns false if it was empty. */
bool fanout_clear_merges(struct outbox *outbox);

#endif
