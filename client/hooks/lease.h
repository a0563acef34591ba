/* lease.h - lease-based leader election among weft-hooks processes: only the leader sends presence
 * webhooks, so that each event is sent once.
 *
 * The lease is a topic that the leader writes every 5 s. After 15 s without a write, another
 * process takes over. If both sides of a partition accept conditional writes, it can leave two
 * leaders. A leader that sees another one's write steps down and writes once more, so that the
 * other steps down too; 15 s later one of them takes over.
 *
 * The topic holds the last sequence number used, so that numbers only increase. A negative value
 * means that the leader has released the lease, which can be acquired at once.
 *
 * Memory: owned by the caller, initially zeroed. */
#ifndef WEFT_CLIENT_HOOKS_LEASE_H
#define WEFT_CLIENT_HOOKS_LEASE_H

#include "client/hooks/failure_log.h"
#include "client/weft.h"
#include "client/weft_topics.h"

struct lease {
    struct weft_client *client;
    struct failure_log *failures;
    unsigned failure_count; /* since a call worked, or another process wrote */
    char path[40];          /* of the topic */
    bool is_held, is_call_pending;
    bool has_taken_over;      /* the lease had expired: the previous holder may still be running */
    int64_t number;           /* the last one that was used */
    int64_t written, before;  /* this process's last two writes */
    struct weft_version seen; /* the topic's version at the last poll */
    uint64_t changed_ms;      /* when that version was first seen */
    uint64_t confirmed_ms;    /* start time of our last successful write */
    uint64_t begun_ms, next_ms;
};

/* Joins the election. `name` identifies the lease and is the same in all processes. */
void lease_begin(struct lease *lease, struct weft_client *client, const char *name,
                 struct failure_log *failures);

/* Acquires or renews the lease. Returns true while this process holds it. Call it every second. */
bool lease_poll(struct lease *lease);

/* Returns the next sequence number: Unix time in ms, or the last number + 1 if that is greater. */
int64_t lease_next_number(struct lease *lease);

/* Releases the lease, so that another process can take over at once. */
void lease_release(struct lease *lease);

#endif
