/* logins.h - authentication handlers and their decisions. Each login is decided at most once, and
 * occupies a slot until then. */
#ifndef WEFT_CLIENT_LIB_API_LOGINS_H
#define WEFT_CLIENT_LIB_API_LOGINS_H

#include "client/lib/api/concurrency.h"
#include "client/weft.h"
#include "proto/envelope.h"

/* Dispatches AUTHENTICATE. Denies the login if there is no handler or no free slot. */
void logins_on_authenticate(struct weft_client *client, const struct message *message);

/* Passes a login that has waited in a limiter to its handler. */
void logins_start_turn(struct weft_client *client, const struct turn *turn);

#endif
