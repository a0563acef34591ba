/* shutdown.h - graceful shutdown of a worker: withdraws its handlers, waits until the node has
 * confirmed that and all requests, logins and held messages are finished, and then detaches.
 *
 *     NONE -> DRAINING -> FINISHED
 *                      -> EXPIRED: at the time limit
 *
 * A client that is closed for another reason stays DRAINING. */
#ifndef WEFT_CLIENT_LIB_SESSION_SHUTDOWN_H
#define WEFT_CLIENT_LIB_SESSION_SHUTDOWN_H

#include "client/lib/core/timer_heap.h"
#include "client/weft.h"

enum shutdown_state { SHUTDOWN_NONE, SHUTDOWN_DRAINING, SHUTDOWN_FINISHED, SHUTDOWN_EXPIRED };

struct shutdown {
    struct timer limit; /* not set without a time limit */
    bool has_timer;
    bool was_open;          /* when it began */
    bool has_lost_requests; /* the client was closed while it held some */
    enum shutdown_state state;
};

/* Closes a DRAINING client if nothing is left to finish. Call it at the end of each poll. */
void shutdown_advance(struct weft_client *client);

/* Closes a DRAINING client whose time is up. No timer fires between the requests of a burst. */
void shutdown_check_limit(struct weft_client *client, uint64_t now_ns);

/* Releases the timer. */
void shutdown_clear(struct weft_client *client);

#endif
