/* last_error.c - messages for argument errors. */
#include "client/lib/core/last_error.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"

enum weft_error last_error_set(const struct weft_client *client, enum weft_error error,
                               const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(client->context->last_error, sizeof client->context->last_error, format,
                    arguments);
    va_end(arguments);
    return error;
}

enum weft_error last_error_path(const struct weft_client *client, const char *path)
{
    static const char rule[] = "segments of 1 to 255 bytes of UTF-8 are joined by '/'";
    static_assert(PATH_SEGMENT_BYTES_MAX == 255, "the rule names the limit");
    if (path == NULL || !span_is_text(span_text(path)))
        return last_error_set(client, WEFT_INVALID_PATH, "the path is %s: %s",
                              path == NULL ? "NULL" : "not valid UTF-8", rule);
    if (strlen(path) > PATH_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_PATH,
                              "the path '%.60s..' has more than %d bytes", path, PATH_BYTES_MAX);
    return last_error_set(client, WEFT_INVALID_PATH, "invalid path '%.100s': %s", path, rule);
}

enum weft_error last_error_callback(const struct weft_client *client)
{
    return last_error_set(client, WEFT_INVALID_ARGUMENT, "the callback is NULL");
}

enum weft_error last_error_timeout(const struct weft_client *client, uint32_t timeout_ms)
{
    return last_error_set(client, WEFT_INVALID_ARGUMENT,
                          "a timeout of %u ms exceeds the maximum of %d", timeout_ms,
                          REQUEST_TIMEOUT_MS_MAX);
}

enum weft_error last_error_session(const struct weft_client *client)
{
    return last_error_set(client, WEFT_INVALID_ARGUMENT, "the session id is all zero");
}

enum weft_error last_error_null(const struct weft_client *client, const char *name)
{
    return last_error_set(client, WEFT_INVALID_ARGUMENT, "`%s` is NULL, but its size is not 0",
                          name);
}

enum weft_error last_error_filter(const struct weft_client *client, enum weft_error error)
{
    return last_error_set(client, error,
                          "a filter must be 1 byte to %d KiB of UTF-8; `all` matches every session",
                          FILTER_BYTES_MAX / 1024);
}

void last_error_store_reason(char **reason, struct span text)
{
    free(*reason);
    *reason = text.bytes == 0 ? NULL : strndup((const char *)text.data, text.bytes);
}

enum weft_error last_error_explain(const struct weft_client *client, enum weft_error error,
                                   const char *reason)
{
    if (error == WEFT_OK)
        return error;
    return last_error_set(client, error, "%s",
                          reason != NULL ? reason : weft_error_sentence(error));
}

struct weft_text last_error_text(const struct weft_client *client, enum weft_error error)
{
    if (client->is_disowned && error == WEFT_SESSION_CLOSED)
        return client_text(span_text(client->failure));
    bool is_argument_error = error == WEFT_INVALID_ARGUMENT || error == WEFT_INVALID_PATH ||
                             error == WEFT_INVALID_FILTER;
    return client_text(span_text(is_argument_error ? client->context->last_error : NULL));
}

const char *weft_last_mistake(const struct weft_client *client)
{
    return client->context->last_error;
}
