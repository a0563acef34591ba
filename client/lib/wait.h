/* wait.h - runs the event loop for the blocking *_wait calls. */
#ifndef WEFT_CLIENT_LIB_WAIT_H
#define WEFT_CLIENT_LIB_WAIT_H

#include <stdint.h>

struct command;
struct weft_client;

/* Returns whether a blocking call may be made now. In a callback, it sets the last error. */
bool wait_is_allowed(const struct weft_client *client);

/* Runs one iteration of up to timeout_ms. Returns false if a callback destroyed the client. */
bool wait_run(struct weft_client *client, int timeout_ms);

/* Sends any command and waits for its result, for weftctl. */
const struct weft_result *wait_command(struct weft_client *client, struct command *command,
                                       uint32_t timeout_ms);

/* Releases the slot of a blocking call that an exception has unwound. */
void wait_abandon(struct weft_client *client);

#endif
