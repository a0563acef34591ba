/* http_client.h - concurrent, at-most-once HTTP POST on libcurl.
 *
 *     http_client_send -> queued while all slots of its target are in use; dropped if that leaves
 *                         it too little time
 *                      -> connects, retrying until the deadline -> sent once -> callback
 *
 * If a reused connection breaks while a body is sent, libcurl would resend the body. It cannot,
 * because the body is not rewindable.
 *
 * Memory: a post and its body are one allocation. A response is valid until the callback
 * returns. */
#ifndef WEFT_CLIENT_HOOKS_HTTP_CLIENT_H
#define WEFT_CLIENT_HOOKS_HTTP_CLIENT_H

#include <stddef.h>
#include <stdint.h>

#include "client/hooks/egress_filter.h"
#include "client/hooks/service_time.h"
#include "client/hooks/signature.h"
#include "common/list.h"
#include "proto/span.h"

enum {
    HTTP_CONCURRENCY_DEFAULT = 64, /* to one URL */
    HTTP_QUEUE_MAX = 1024,         /* for one URL */
    HTTP_RESPONSE_BYTES_MAX = 1024 * 1024,
    HTTP_ERRMSG_BYTES = 320,
};

struct http_client;
struct post;

enum http_outcome {
    HTTP_RESPONDED,   /* with any status */
    HTTP_NOT_SENT,    /* no server received the body */
    HTTP_INTERRUPTED, /* a server may have received it */
};

struct http_response {
    enum http_outcome outcome;
    long status;          /* of HTTP */
    const char *type;     /* Content-Type; "": none */
    const char *app_code; /* the header weft-app-code, not validated; NULL: none */
    const char *body;     /* NUL-terminated; `bytes` excludes the NUL */
    size_t bytes;
    const char *errmsg;    /* if there was no response */
    bool is_timed_out;     /* the deadline ended it: in the queue, while connecting, or later */
    bool is_shed;          /* it was dropped from the queue, because too little time was left */
    int64_t retry_after_s; /* from the header Retry-After; 0 or less: none, or in the past */
};

typedef void http_response_fn(const struct http_response *response, void *user);

/* A URL and its queue. Owned by the caller, who zeroes it and sets the first three. */
struct http_target {
    const char *url;
    unsigned concurrency;
    uint32_t grace_ms; /* how long after its deadline a post that was sent awaits the response */
    unsigned running;
    struct service_time service_time;
    struct list queue; /* posts that have not started */
};

/* Options for all posts. Owned by the caller. */
struct http_options {
    const struct signature_secrets *secrets;
    const struct network *networks; /* see egress_filter.h */
    size_t networks_count;
    const char *ca_file; /* a file of certificates (PEM); NULL: the system's */
};

/* Returns NULL if out of memory. http_client_destroy drops pending posts without callbacks. */
struct http_client *http_client_new(const struct http_options *options);
void http_client_destroy(struct http_client **http);

/* Posts a copy of the JSON body. `id` is the webhook-id, which a retry must reuse. What is left
 * of the timeout when the transfer starts is sent as weft-timeout-ms. The callback runs once, in
 * http_client_progress. Returns NULL, without a callback, if the target's queue is full or memory
 * is exhausted. */
struct post *http_client_send(struct http_client *http, struct http_target *target, const char *id,
                              const char *body, uint32_t timeout_ms, http_response_fn *callback,
                              void *user);

/* Adds the trace context among a request's headers to a post that http_client_send has just
 * returned. */
void http_client_set_trace(struct post *post, struct span headers);

/* Returns whether the post is still queued. */
bool http_client_is_queued(const struct post *post);

/* Cancels a post without its callback. A callback must not cancel other posts. */
void http_client_cancel(struct post *post);

/* Performs the I/O that is ready and runs callbacks. */
void http_client_progress(struct http_client *http);

/* Waits until http_client_progress has work, `fd` is readable or the timeout expires. */
void http_client_wait(struct http_client *http, int fd, int timeout_ms);

/* Returns the number of queued and running posts. */
unsigned http_client_count(const struct http_client *http);

#endif
