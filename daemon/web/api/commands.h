/* commands.h - the calls of the HTTP API that look at sessions and nodes, and change sessions: see
 * calls.h.
 * Functions: make_, tell_, commands_.
 * Memory: as in calls.h. */
#ifndef WEFT_DAEMON_WEB_API_COMMANDS_H
#define WEFT_DAEMON_WEB_API_COMMANDS_H

#include "daemon/web/api/calls.h"

const char *make_members(const struct arguments *given, struct call_message *message);
void tell_members(struct page *page, const struct message *answer, const struct arguments *given);

const char *make_sessions(const struct arguments *given, struct call_message *message);
void tell_sessions(struct page *page, const struct message *answer, const struct arguments *given);

/* Of one session by its id, or of all that match a filter. */
const char *make_close(const struct arguments *given, struct call_message *message);
const char *make_properties(const struct arguments *given, struct call_message *message);
const char *make_roles(const struct arguments *given, struct call_message *message);
const char *make_subscribe(const struct arguments *given, struct call_message *message);
const char *make_unsubscribe(const struct arguments *given, struct call_message *message);
void tell_changed(struct page *page, const struct message *answer, const struct arguments *given);

/* Corrects what calls_judge says of a call that concerns sessions, some of which may have been
 * reached. why: room for a sentence. */
void commands_judge(const struct call_kind *kind, const struct arguments *given,
                    const struct message *answer, struct call_failure *failure,
                    char why[ARGUMENTS_WHY_BYTES]);

#endif
