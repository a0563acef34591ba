/* req_error.h - shows the error of a request with the application's code, if it has one. Call both
 * in the callback that has received the error. */
#ifndef WEFT_CTL_REQ_ERROR_H
#define WEFT_CTL_REQ_ERROR_H

#include <cjson/cJSON.h>

#include "client/weft.h"

/* Adds the member `app_code`. */
void req_error_add_app_code(cJSON *object, const struct weft_client *client);

/* Prints the error on stderr. Returns EXIT_ERROR. */
int req_error_report(const struct weft_client *client, enum weft_error outcome,
                     struct weft_text message);

#endif
