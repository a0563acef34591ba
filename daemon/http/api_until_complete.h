/* api_until_complete.h - repeats a change by filter that has `untilComplete`, until one attempt has
 * reached every matching session. client/lib/api/until_complete.c has the same rules, and explains
 * the times. */
#ifndef WEFT_DAEMON_HTTP_API_UNTIL_COMPLETE_H
#define WEFT_DAEMON_HTTP_API_UNTIL_COMPLETE_H

#include "daemon/http/api_routes.h"

/* Initially zeroed. */
struct api_attempts {
    uint64_t end_ns;
    uint32_t pause_ms; /* 0 during the first attempt */
    uint32_t applied;  /* a lower bound of the sessions that all attempts have changed */
    bool was_early;    /* a node has overtaken the caller's writes, which no attempt can repair */
};

/* Sets the timeout of the next attempt. */
void api_until_complete_prepare(struct api_attempts *attempts, const struct api_params *params,
                                struct command *command, uint64_t now_ns);

/* Evaluates the reply to an attempt, whose error is in *failure. Returns when to send the next one,
 * or 0 if the call is over. *failure and params->applied_earlier then hold its verdict.
 * errmsg: a buffer for the message. */
uint64_t api_until_complete_evaluate(struct api_attempts *attempts, struct api_params *params,
                                     const struct command *command, const struct message *reply,
                                     uint64_t now_ns, struct api_error *failure,
                                     char errmsg[PARAMS_ERRMSG_BYTES]);

#endif
