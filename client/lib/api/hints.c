/* hints.c - selector hints, worded as in the other clients. */
#include "client/lib/api/hints.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/path_map.h"

/* A selector without '/' is read as dot-separated, as in NATS. */
bool hints_translate(struct span selector, char own[HINTS_SELECTOR_BYTES])
{
    size_t bytes = selector.bytes;
    char between = memchr(selector.data, '/', bytes) == NULL ? '.' : '/';
    bool is_other = false;
    memcpy(own, selector.data, bytes);
    own[bytes] = '\0';
    for (size_t i = 0; i < bytes; i++) {
        bool is_last = i + 1 == bytes;
        bool is_segment = (i == 0 || own[i - 1] == '/') && (is_last || own[i + 1] == between);
        if (own[i] == between) {
            own[i] = '/';
        } else if (is_segment && own[i] == '*') {
            own[i] = '+';
            is_other = true;
        } else if (is_segment && is_last && (own[i] == '#' || own[i] == '>')) {
            memcpy(own + i, "**", sizeof "**");
            is_other = true;
        }
    }
    return is_other;
}

void hints_selector(struct weft_client *client, struct span selector)
{
    char own[HINTS_SELECTOR_BYTES], message[2 * sizeof own + 128];
    struct hints *hints = &client->hints;
    if ((hints->is_chosen && hints->callback == NULL) || hints->given == HINTS_MAX ||
        selector.bytes == 0 || !hints_translate(selector, own))
        return;
    uint64_t hash = path_map_hash(selector);
    if (hash == hints->last)
        return;
    hints->last = hash;
    (void)snprintf(message, sizeof message,
                   "\"%.*s\" does not use weft's wildcards. Use \"%s\": + matches one segment, and "
                   "a final ** matches everything at and below",
                   (int)selector.bytes, (const char *)selector.data, own);
    hints_report(client, message);
}

void hints_report(struct weft_client *client, const char *message)
{
    struct hints *hints = &client->hints;
    if ((hints->is_chosen && hints->callback == NULL) || hints->given == HINTS_MAX)
        return;
    hints->given++;
    if (hints->callback == NULL)
        (void)fprintf(stderr, "weft: %s\n", message);
    else
        hints->callback(message, hints->user);
}

void weft_watch_hints(struct weft_client *client, weft_hint_fn *callback, void *user)
{
    client->hints.callback = callback;
    client->hints.user = user;
    client->hints.is_chosen = true;
}
