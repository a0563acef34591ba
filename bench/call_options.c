/* call_options.c - sends requests as --affinity, --header and --subpaths ask. */
#include "bench/call_options.h"

#include <inttypes.h>
#include <stdio.h>

#include "bench/draw.h"
#include "client/weft_requests.h"

uint32_t call_options_key_index(const struct bench_settings *settings, uint64_t number)
{
    return (uint32_t)(draw_uniform(settings->seed, DRAW_KEY, number) * settings->keys);
}

enum weft_error call_options_request(const struct bench_settings *settings, uint64_t number,
                                     struct weft_client *client, const char *path,
                                     const struct weft_value *value, weft_response_fn *callback,
                                     void *user)
{
    char subpath[2048] __attribute__((uninitialized)); /* twice the longest path */
    if (settings->subpaths > 0) {
        double draw = draw_uniform(settings->seed, DRAW_SUBPATH, number);
        snprintf(subpath, sizeof subpath, "%s/%" PRIu32, path,
                 (uint32_t)(draw * settings->subpaths));
        path = subpath;
    }
    if (settings->affinity == NULL && settings->headers_count == 0)
        return weft_request(client, path, value, NULL, callback, user, NULL);
    char key[16];
    if (settings->keys > 0)
        snprintf(key, sizeof key, "key-%" PRIu32, call_options_key_index(settings, number));
    const struct weft_call_options options = {.affinity =
                                                  settings->keys > 0 ? key : settings->affinity,
                                              .headers = settings->headers,
                                              .headers_count = settings->headers_count};
    return weft_request_with(client, path, value, &options, callback, user, NULL);
}
