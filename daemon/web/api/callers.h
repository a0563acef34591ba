/* callers.h - decides which session makes a call of the HTTP API. All calls with the same token
 * share one, so that a call costs no login.
 * Functions: callers_, call_.
 *
 *     [callers_get] -> OPENING --WELCOME--> OPEN --idle, or the node ends it--> ENDED -> forgotten
 *                             \--REFUSED------------------------------------^
 *
 * For the loop a caller is a connection like that of a WebSocket.
 * Memory: a record for each token in use, and one for each call. */
#ifndef WEFT_DAEMON_WEB_API_CALLERS_H
#define WEFT_DAEMON_WEB_API_CALLERS_H

#include "daemon/web/api/calls.h"
#include "daemon/web/messages.h"
#include "proto/kinds.h"

enum {
    CALLERS_MAX = 4096,
    CALLERS_BUCKETS = 1024,
    CALLERS_CALLS_MAX = 1024, /* of one at a time; a session has as much credit */
    CALLERS_KEY_BYTES = 32,
    CALLERS_PAUSE_MS = 200, /* between the tries of a request that waits for a handler */
};

struct caller;

/* A call that waits for its answer. The web server has it from the request's first byte on. */
struct call {
    struct caller *caller; /* NULL: it waits for none */
    uint32_t slot;         /* among the caller's calls */
    const struct call_kind *kind;
    struct arguments given;
    struct call_message message;
    uint64_t wait_end_ns;                      /* until then a request waits for a handler */
    struct call *next_paused, **before_paused; /* NULL: it does not wait so */
    int status;                                /* of HTTP; 0: there is no answer yet */
    bool has_not_run;                          /* nothing was done, so it may be done again .. */
    uint32_t retry_after_ms;                   /* .. then; 0: not known */
    struct page answer;
    struct page parts; /* of a request to a filter: what each session answered */
    void (*answered)(struct call *call);
    struct repeat *repeat;     /* see repeats.h */
    struct call *next_waiting; /* for the same answer */
};

/* What a session of its own is told. `take` gets all messages but those about the connection. */
struct caller_events {
    void (*opened)(void *user);
    void (*take)(void *user, const struct message *message);
    void (*ended)(void *user, const struct call_failure *failure); /* the last */
    bool (*is_choked)(void *user); /* what comes must wait until caller_go_on */
};

struct callers_common {                /* to all web threads */
    atomic_uint count;                 /* in the buckets of all */
    uint8_t secret[CALLERS_KEY_BYTES]; /* for the keys of tokens */
};

struct callers { /* of one thread; the first one has those with tokens, all have streams */
    struct callers_common *common;
    uint8_t thread;
    struct mail_chain *told; /* what the turn has for the loop */
    struct caller *buckets[CALLERS_BUCKETS];
    struct call *paused; /* requests that have found no handler, and wait for one */
};

/* Returns the caller with that token, a new one if there is none. Empty: the anonymous one of that
 * address. NULL: too many, or no memory. */
struct caller *callers_get(struct callers *callers, struct span token,
                           const union socket_address *address);

/* Opens a session that no other call uses. NULL: as above. takes_pieces: of values that grow, it is
 * told what is new. */
struct caller *callers_open(struct callers *callers, struct span token,
                            const union socket_address *address, bool takes_pieces,
                            const struct caller_events *events, void *user);

/* Sends a message of such a session. */
void caller_say(struct caller *caller, const struct schema *schema, const void *fields,
                enum kind kind, struct span body);

/* Takes what has waited. */
void caller_go_on(struct caller *caller);

/* Ends such a session. Nothing is told any more. */
void caller_close(struct caller *caller);

/* Sends the call's message. `answered` follows, perhaps at once, unless call_forget comes first. */
void call_send(struct call *call, struct caller *caller);

/* Writes an answer that says what is wrong. */
void call_refuse(struct call *call, enum error code, const char *why);

/* The answer is of no use any more. A request is cancelled. */
void call_forget(struct call *call);

/* Take what the loop says about a caller's connection. */
void callers_take_frame(struct web_frame *frame);
void callers_take_cut(struct web_peer *peer);
void callers_take_forgotten(struct web_peer *peer);

/* Sends the paused requests again. Call it every CALLERS_PAUSE_MS while there are some. */
void callers_try_again(struct callers *callers);

/* Has each token log in again at its next call: users or rights may have changed. */
void callers_renew(struct callers *callers);

/* Ends callers without a call for some minutes. Call it once a second. */
void callers_sweep(struct callers *callers, uint64_t now_ns);

/* Ends all. The loop frees them with what it has not read. */
void callers_end(struct callers *callers);

#endif
