/* webhook_body.h - encodes webhook request bodies and interprets the server's responses. */
#ifndef WEFT_CLIENT_HOOKS_WEBHOOK_BODY_H
#define WEFT_CLIENT_HOOKS_WEBHOOK_BODY_H

#include "client/hooks/failure_log.h"
#include "client/hooks/http_client.h"
#include "client/weft_auth.h"
#include "client/weft_rooms.h"

/* These return JSON that the caller frees, or NULL if out of memory. */

char *webhook_body_of_request(const struct weft_incoming *incoming, struct weft_text affinity,
                              struct weft_rows headers);
char *webhook_body_of_login(const struct weft_login *login);
char *webhook_body_of_missing(const struct weft_missing *missing);
char *webhook_body_of_user(const struct weft_user_row *user);

enum { ROOM_PAGE_USERS_MAX = 100 };

/* The users of one post about a room. */
struct room_page {
    enum weft_room_happening event;
    bool is_first; /* of the pages of a list */
    unsigned users_count;
    const char *users[ROOM_PAGE_USERS_MAX]; /* from webhook_body_of_user */
};

/* count: of all users in the room. */
char *webhook_body_of_room(const char *room, const struct room_page *page, uint32_t count,
                           int64_t sequence);

/* Returns whether the server accepted an event (status 2xx). If not, logs the reason. */
bool webhook_body_response_is_accepted(const struct http_response *response,
                                       struct failure_log *failures);

/* Returns the delay before a rejected event is retried: backoff_ms, or longer if the response has
 * Retry-After. 410 Gone gives the maximum. */
enum { RESPONSE_RETRY_MS_MAX = 3600 * 1000 };
uint32_t webhook_body_response_retry_ms(const struct http_response *response, uint32_t backoff_ms);

/* Returns a 2xx response's body as a value that points into it: JSON, unless typed otherwise. */
struct weft_value webhook_body_response_value(const struct http_response *response);

/* Returns what a response means for a request: WEFT_OK, WEFT_REJECTED, WEFT_OVERLOADED, or
 * WEFT_HANDLER_ERROR. */
enum weft_error webhook_body_response_outcome(const struct http_response *response);

/* Returns whether the body of a response is meant for the request's caller. That of a 5xx may be a
 * stack trace, unless the server has marked it as deliberate with an application code. */
bool webhook_body_response_is_for_caller(const struct http_response *response);

/* Answers a request with such a response. Returns NULL, or why the response is invalid; the caller
 * must then fail the request. */
const char *webhook_body_response_request(struct weft_client *client, uint64_t responder,
                                          const struct http_response *response);

/* Formats the reason for a rejected request: the response's text, or its status. */
enum { RESPONSE_REASON_BYTES = 1025 };
const char *webhook_body_response_reason(const struct http_response *response,
                                         char text[RESPONSE_REASON_BYTES]);

/* Formats the status and the beginning of the body as one line of valid text, for the log. */
enum { RESPONSE_SUMMARY_BYTES = 4096 };
const char *webhook_body_response_summary(const struct http_response *response,
                                          char text[RESPONSE_SUMMARY_BYTES]);

/* Applies the server's decision to a login. Returns NULL, or an error message if the response is
 * invalid; the login is then denied, temporarily after a server error. */
const char *webhook_body_response_login(struct weft_client *client, uint64_t responder,
                                        const struct http_response *response);

#endif
