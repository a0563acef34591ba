/* last_error.h - the message that explains an argument error or a failed blocking registration
 * (weft_last_mistake), one per context. */
#ifndef WEFT_CLIENT_LIB_CORE_LAST_ERROR_H
#define WEFT_CLIENT_LIB_CORE_LAST_ERROR_H

#include "client/weft.h"
#include "proto/span.h"

/* Sets the message and returns `error`. */
__attribute__((format(printf, 3, 4))) enum weft_error
last_error_set(const struct weft_client *client, enum weft_error error, const char *format, ...);

/* Report an invalid path or selector, a NULL callback, a timeout too long, or a zero session id. */
enum weft_error last_error_path(const struct weft_client *client, const char *path);
enum weft_error last_error_callback(const struct weft_client *client);
enum weft_error last_error_timeout(const struct weft_client *client, uint32_t timeout_ms);
enum weft_error last_error_session(const struct weft_client *client);

/* Reports that the argument `name` is NULL although its count or size is above 0. */
enum weft_error last_error_null(const struct weft_client *client, const char *name);

/* Reports a filter that is empty, too long or not UTF-8. The error code depends on the call. */
enum weft_error last_error_filter(const struct weft_client *client, enum weft_error error);

/* Replaces *reason with a copy of a node's text, which the caller frees; NULL if it is empty. */
void last_error_store_reason(char **reason, struct span text);

/* Sets the message to `reason`, or to the error's description if that is NULL. Returns `error`, and
 * does nothing else for WEFT_OK. */
enum weft_error last_error_explain(const struct weft_client *client, enum weft_error error,
                                   const char *reason);

#define LAST_ERROR_WAIT_IN_CALLBACK                                                                \
    "a blocking call was made from a callback; use the variant without _wait there"

/* Returns the message for the error that a call just returned; empty if it is no argument error. */
struct weft_text last_error_text(const struct weft_client *client, enum weft_error error);

#endif
