/* failure_log.h - rate-limited logging of a hook's failures to stderr. */
#ifndef WEFT_CLIENT_HOOKS_FAILURE_LOG_H
#define WEFT_CLIENT_HOOKS_FAILURE_LOG_H

#include <stdint.h>

#include "client/hooks/settings.h"

/* Per period. Callers do not receive the reasons, so a frequent one must not hide the others. */
enum { FAILURE_LOG_LINES_MAX = 5 };

struct failure_log {
    const struct hook_setting *hook;
    uint64_t begin_ms;                      /* of the present period; 0: there was none yet */
    uint64_t hashes[FAILURE_LOG_LINES_MAX]; /* of the messages that were logged in it */
    unsigned lines;
    unsigned suppressed; /* failures since the last line */
};

/* Counts a failure, and logs it unless the present period of 10 s has had the same message, or
 * FAILURE_LOG_LINES_MAX others. */
void failure_log_record(struct failure_log *failures, const char *errmsg);

#endif
