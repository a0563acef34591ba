/* calls.h - which calls the HTTP API has: their fields, the message that each one sends, and what
 * its answer says.
 * Functions: calls_.
 * Memory: a message points into the fields. */
#ifndef WEFT_DAEMON_WEB_API_CALLS_H
#define WEFT_DAEMON_WEB_API_CALLS_H

#include "daemon/web/api/arguments.h"
#include "daemon/web/pages.h"
#include "proto/envelope.h"
#include "proto/request.h"
#include "proto/room.h"

struct call_message {
    uint8_t kind;
    const struct schema *schema;
    union {
        struct topic_set set;
        struct topic_remove remove;
        struct topic_fetch fetch;
        struct topic_rule rule;
        struct request request;
        struct command command;
    } of;
    struct span body;
    uint8_t number[8]; /* the body of a number */
    uint8_t *memory;   /* a body that was made, for free() */
};

struct call_kind {
    const char *name;         /* in the address, behind /api/ */
    bool reads;               /* it changes nothing, so GET works, too */
    uint32_t needed, allowed; /* bits of enum argument */
    /* Makes the message. Returns NULL, or what is wrong with the fields. */
    const char *(*make)(const struct arguments *given, struct call_message *message);
    /* Writes the members of the answer. */
    void (*tell)(struct page *page, const struct message *answer, const struct arguments *given);
};

/* Why a call failed, and what its client may do. */
struct call_failure {
    int status; /* of HTTP */
    enum error code;
    struct span why; /* empty: the code's own sentence */
    bool may_have_run;
    uint32_t retry_after_ms; /* 0: not known */
    uint32_t line, column;   /* of the mistake in a filter; 0: there is none */
};

/* Finds the call of an address; NULL: there is none. */
const struct call_kind *calls_find(const char *name);

/* Walks all calls; NULL: the end. */
const struct call_kind *calls_next(const struct call_kind *call);

/* Write an update of a topic, a user in a room, or why a call failed, as a JSON object. Of a value
 * that grows, an update may have only what follows the first `from` bytes, as `added`. */
void calls_add_update(struct page *page, const struct topic_update *update, struct span value);
void calls_add_user(struct page *page, const struct room_user *user);
void calls_add_error(struct page *page, const struct call_failure *failure);

/* Note what one session has answered to a request to a filter, and write all as the last member of
 * an object. parts: zeroed at first. */
void calls_take_part(struct page *parts, const struct message *message);
void calls_add_parts(struct page *page, const struct page *parts);

/* Returns what an error means for a call: its status, and whether it was perhaps carried out. */
struct call_failure calls_failure(unsigned code, struct span why);

/* Returns the same for what the node has answered. Its code is ERROR_OK if the call was done. */
struct call_failure calls_judge(const struct message *answer);

void calls_clear(struct call_message *message);

#endif
