/* receipts.h - manual acknowledgement of emitted messages, their retries, and dead letters.
 * Memory: a copy of each unfinished message per subscription, which the node's window limits. */
#ifndef WEFT_CLIENT_LIB_API_RECEIPTS_H
#define WEFT_CLIENT_LIB_API_RECEIPTS_H

#include "client/lib/core/path_map.h"

struct receipt;
struct weft_client;

struct receipts {
    struct receipt **entries;
    uint32_t count;
    size_t capacity;
    struct path_map numbers; /* a receipt's ID -> its index in entries, from 1 */
    uint64_t last_id;
    struct receipt *running; /* the one whose retry or dead letter callback is running */
    uint32_t failed;         /* entries with a failed attempt */
    bool is_blockage_logged;
};

/* Returns whether the program holds a message of a durable session or a group, for which a shutdown
 * waits. One that awaits a retry does not count. O(receipts). */
bool receipts_has_work(const struct weft_client *client);

/* Frees all receipts of a client that is being destroyed. Held and failed messages stay
 * unacknowledged. */
void receipts_clear(struct weft_client *client);

#endif
