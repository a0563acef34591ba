/* app_code.h - the application's own code of an error, in a handler's response and at its caller.
 * Memory: struct app_code is fixed-size. */
#ifndef WEFT_CLIENT_LIB_CORE_APP_CODE_H
#define WEFT_CLIENT_LIB_CORE_APP_CODE_H

#include "client/weft_requests.h"
#include "proto/request.h"

struct app_code {
    char text[RESPONSE_APP_CODE_BYTES_MAX + 1]; /* "": none */
};

/* Stores a received code. An invalid one, which nodes up to 0.8.0 pass on, counts as none. */
void app_code_store(struct app_code *code, struct span received);

static inline void app_code_clear(struct app_code *code)
{
    code->text[0] = '\0';
}

/* Validates the reserved words of the options, and sets *code to that of weft_set_app_code, or to
 * an empty span. Returns WEFT_OK, or WEFT_INVALID_ARGUMENT and sets the last error. */
enum weft_error app_code_of_options(const struct weft_client *client,
                                    const struct weft_response_options *options, struct span *code);

#endif
