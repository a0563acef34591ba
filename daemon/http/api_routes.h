/* api_routes.h - the routes of the HTTP API: their parameters, the message that each one sends, and
 * its JSON response.
 * Memory: a message points into the params. */
#ifndef WEFT_DAEMON_HTTP_API_ROUTES_H
#define WEFT_DAEMON_HTTP_API_ROUTES_H

#include "daemon/base/bytebuf.h"
#include "daemon/http/api_params.h"
#include "proto/emit.h"
#include "proto/envelope.h"
#include "proto/kind.h"
#include "proto/request.h"
#include "proto/room.h"

struct api_message {
    uint8_t kind;
    const struct schema *schema;
    union {
        struct topic_set set;
        struct topic_remove remove;
        struct topic_fetch fetch;
        struct topic_rule rule;
        struct emit emit;
        struct request request;
        struct command command;
    } of;
    struct span body;
    uint8_t number[8];  /* the body of a number */
    uint8_t *memory;    /* an allocated body, or NULL */
    uint8_t *headers;   /* the allocated headers, or NULL */
    bool is_repeatable; /* a retry must run again, even with an Idempotency-Key */
};

struct api_route {
    const char *name;         /* the path after /api/ */
    bool reads;               /* read-only, so GET is allowed too */
    uint64_t needed, allowed; /* bits of enum param */
    /* Builds the message. Returns NULL, or an error message that lives as long as the message. */
    const char *(*encode)(const struct api_params *params, struct api_message *message);
    /* Writes the members of the response object. */
    void (*render)(struct bytebuf *out, const struct message *reply,
                   const struct api_params *params);
};

/* Why a call failed, and what its client may do. */
struct api_error {
    int status; /* of HTTP */
    enum error code;
    struct span errmsg; /* empty: the code's default message */
    bool may_have_run;
    bool is_final;           /* no retry can resolve this OUTCOME_UNKNOWN */
    uint32_t retry_after_ms; /* 0: not known */
    uint32_t line, column;   /* of a syntax error in a filter; 0: none */
    struct span headers;     /* of a handler's response */
    struct span app_code;    /* likewise */
};

/* The responses to a request to a filter. Initially zeroed. */
struct api_parts {
    struct bytebuf json;
    size_t headers_bytes; /* how much of it is headers */
};

/* Makes the message a command with that verb, and returns its fields. */
static inline struct command *api_routes_command(struct api_message *message,
                                                 enum command_verb verb)
{
    message->kind = KIND_COMMAND;
    message->schema = &command_schema;
    message->of.command.verb = (uint8_t)verb;
    return &message->of.command;
}

/* Returns the route with that name, or NULL. */
const struct api_route *api_routes_find(const char *name);

/* Iterates over the routes, starting from NULL; returns NULL at the end. */
const struct api_route *api_routes_next(const struct api_route *route);

/* Render a topic update, a room's user, or an error as a JSON object. An update of an appended
 * value may have only what follows the first `from` bytes, as `added`. */
void api_routes_add_update(struct bytebuf *out, const struct topic_update *update,
                           struct span value);
void api_routes_add_user(struct bytebuf *out, const struct room_user *user);
void api_routes_add_error(struct bytebuf *out, const struct api_error *failure);

/* Adds only the member `error` to an object. */
void api_routes_add_reason(struct bytebuf *out, const struct api_error *failure);

/* Collect the sessions' responses to a filter request, and render them as an object's last
 * member. */
void api_routes_collect_part(struct api_parts *parts, const struct message *message);
void api_routes_add_parts(struct bytebuf *out, const struct api_parts *parts);

/* Maps an error code to its HTTP status, and to whether the call may have run. */
struct api_error api_routes_error(unsigned code, struct span errmsg);

/* Extracts the error from the core's response. Its code is ERROR_OK on success. */
struct api_error api_routes_error_of(const struct message *reply);

void api_routes_clear(struct api_message *message);

#endif
