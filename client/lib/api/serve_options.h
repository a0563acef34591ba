/* serve_options.h - validates the options of a handler, including those that weft_set_share and
 * weft_set_version store in their reserved words.
 * Memory: owns nothing. */
#ifndef WEFT_CLIENT_LIB_API_SERVE_OPTIONS_H
#define WEFT_CLIENT_LIB_API_SERVE_OPTIONS_H

#include "client/weft_requests.h"
#include "proto/request.h"

/* A handler's share and version, as struct registration has them. */
struct rollout {
    bool has_share;
    uint16_t share;
    char version[REGISTRATION_VERSION_BYTES_MAX + 1];
};

/* Converts the options of weft_handle_with, which may be NULL. */
struct weft_serve_options serve_options_from(const struct weft_handler_options *options);

/* Validates the options, and sets *rollout. Sets the last error on failure. */
enum weft_error serve_options_check(const struct weft_client *client,
                                    const struct weft_serve_options *options,
                                    struct rollout *rollout);

static inline bool serve_options_has_rollout(const struct rollout *rollout)
{
    return rollout->has_share || rollout->version[0] != '\0';
}

#endif
