/* until_complete.h - repeats a command by filter until one attempt has reached every matching
 * session, or the timeout ends; see weft_set_until_complete. The loop is in the library, so that it
 * outlasts the loss of the client's own node.
 * Memory: the client owns a copy of each command, and frees it before its one callback runs. */
#ifndef WEFT_CLIENT_LIB_API_UNTIL_COMPLETE_H
#define WEFT_CLIENT_LIB_API_UNTIL_COMPLETE_H

#include "client/weft.h"
#include "proto/command.h"

struct until_complete {
    bool is_on;
    struct repetition *first;
};

/* Like query_send_command, for a change by filter. */
enum weft_error until_complete_send(struct weft_client *client, const struct command *command,
                                    struct span body, uint32_t timeout_ms, weft_result_fn *callback,
                                    void *user);

/* Ends the commands that are between attempts. The others end with their attempt. */
void until_complete_end_all(struct weft_client *client, enum weft_error outcome);

/* Frees all, without callbacks. */
void until_complete_clear(struct weft_client *client);

#endif
