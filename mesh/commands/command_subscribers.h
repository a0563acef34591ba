/* command_subscribers.h - predicts what a message on a path would do at one session. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_SUBSCRIBERS_H
#define WEFT_MESH_COMMANDS_COMMAND_SUBSCRIBERS_H

#include "mesh/commands/commands.h"
#include "proto/trace.h"

struct subscriber_search {
    const struct commands *commands;
    struct span path;     /* parsed */
    bool includes_others; /* a session without a matching subscription gets a row too */
    void (*add)(void *sink, const struct trace_row *row);
    void *sink;
};

/* Adds a copy of `client` with a verdict for each matching subscription. O(subscriptions). */
void command_subscribers_of_session(const struct subscriber_search *search,
                                    const struct session *session, const struct trace_row *client);

#endif
