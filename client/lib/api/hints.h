/* hints.h - warns about selectors that use MQTT or NATS wildcards, and suggests the equivalent;
 * also reports refusals for which no callback exists. */
#ifndef WEFT_CLIENT_LIB_API_HINTS_H
#define WEFT_CLIENT_LIB_API_HINTS_H

#include "client/weft_topics.h"
#include "proto/request.h"

enum {
    HINTS_MAX = 10, /* per client: selectors may come from user input */
    HINTS_SELECTOR_BYTES = PATH_BYTES_MAX + 2,
};

struct hints {
    weft_hint_fn *callback; /* NULL: stderr, unless is_chosen */
    void *user;
    bool is_chosen;
    unsigned given;
    uint64_t last; /* hash of the last selector, which paging and polling repeat */
};

/* Emits a hint if the selector has an MQTT or NATS wildcard, or `*` as a segment. */
void hints_selector(struct weft_client *client, struct span selector);

/* Emits any hint, within the limit. */
void hints_report(struct weft_client *client, const char *message);

/* Writes the equivalent weft selector. Returns false if there is nothing to translate. */
bool hints_translate(struct span selector, char own[HINTS_SELECTOR_BYTES]);

#endif
