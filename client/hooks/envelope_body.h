/* envelope_body.h - parses a server's response that has headers beside its value:
 *
 *     Content-Type: application/vnd.weft.response+json
 *
 *     {"value": {"eur": 8.4}, "headers": {"cache": "hit"}}
 *
 * It needs a type of its own, because any JSON body of another type is the value itself.
 * Memory: the value may point into the body. envelope_body_clear frees the rest. */
#ifndef WEFT_CLIENT_HOOKS_ENVELOPE_BODY_H
#define WEFT_CLIENT_HOOKS_ENVELOPE_BODY_H

#include <cjson/cJSON.h>

#include "client/weft_emit.h"
#include "proto/span.h"

#define ENVELOPE_BODY_TYPE "application/vnd.weft.response+json"

struct envelope_body {
    struct weft_value value; /* as in the HTTP API; a string is NUL-terminated */
    struct weft_header *headers;
    size_t headers_count;
    cJSON *root; /* owns the strings */
};

/* Returns whether a Content-Type is that of an envelope. */
bool envelope_body_has_type(const char *type);

/* Returns NULL, or an error message. The struct must be cleared in both cases. */
const char *envelope_body_parse(struct envelope_body *envelope, struct span json);
void envelope_body_clear(struct envelope_body *envelope);

/* Returns whether valid JSON has an escaped NUL, at which cJSON would cut its string short. */
bool envelope_body_has_escaped_nul(struct span json);

#endif
