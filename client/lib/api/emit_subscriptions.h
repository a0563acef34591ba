/* emit_subscriptions.h - subscriptions to emitted messages, renewed at each new node, and the
 * search for the callbacks that a message reaches.
 * Memory: owns the list; a slot until the node has answered. */
#ifndef WEFT_CLIENT_LIB_API_EMIT_SUBSCRIPTIONS_H
#define WEFT_CLIENT_LIB_API_EMIT_SUBSCRIPTIONS_H

#include "client/lib/core/path_map.h"
#include "client/lib/core/restoration.h"
#include "client/lib/core/selector_index.h"
#include "client/weft_emit.h"
#include "proto/topic.h"

struct emit_subscription {
    struct subscription fields; /* its texts are in `memory`, each with NUL */
    char *memory;
    weft_emitted_fn *callback; /* NULL: unclaimed or ending */
    weft_subscribed_fn *subscribed;
    weft_dead_letter_fn *dead_letter;
    uint32_t max_attempts; /* 0: unlimited */
    uint8_t level;         /* as last sent; fields.delivery is the program's option */
    void *user;
    struct emit_conflation *conflation; /* NULL: its callback gets every value */
    uint64_t claim;                     /* numbers the claims, from 1; 0: its messages are held */
    uint64_t slot;                      /* of the SUBSCRIBE or UNSUBSCRIBE whose reply counts */
    bool is_pattern;
    bool is_ending; /* until the node has answered UNSUBSCRIBE */
    bool has_begun; /* a node has accepted it */
    bool has_gap;   /* it may have missed messages, which the next reply reports */
    struct restoration restoration;
    bool is_answered;
    enum weft_error answer;
    char *reason;               /* the node's text for a refusal, or NULL */
    struct path_map retained;   /* path of a retained message -> `round` when it was last seen */
    struct path_map digests[2]; /* path -> the halves of its last value's digest (S5) */
    uint32_t round;             /* counts its interruptions, from 1 */
    uint32_t unseen;            /* paths of `retained` from earlier rounds */
};

struct emit_subscriptions {
    struct emit_subscription *entries;
    uint32_t count;
    size_t capacity;
    struct path_map tags;             /* each value is an index into entries, from 1 */
    uint32_t patterns;                /* entries with wildcards, outside groups */
    uint32_t unclaimed;               /* entries whose `claim` is 0, unless they are ending */
    struct selector_index by_pattern; /* of the patterns, with the same values as `tags` */
    uint64_t claims;
    uint64_t called_tag; /* of the subscription that received the latest message */
    void (*ended)(struct weft_client *client, uint64_t tag); /* after an unsubscribe; may be NULL */
    bool has_had_group;
    struct path_map missed[2]; /* path -> losses that wait for a callback; [1]: estimates */
    /* The search for retained messages that were cleared during an interruption. */
    struct {
        uint32_t number; /* its timer and its fetch do nothing in a later one */
        bool is_running;
        uint64_t tag; /* of the subscription that is being fetched */
        char *after;  /* the last path of its previous page; NULL: none */
    } comparison;
};

/* The subscriptions that a message is for. */
struct emit_audience {
    struct span path;
    bool is_tagged; /* only the one with `tag`; else all outside groups that match the path */
    bool is_group;
    bool is_published; /* a published message, which is not the value of its path */
    uint64_t tag;
    const struct backlog_call *mergeable; /* for those with conflation; NULL: it is no such value */
};

void emit_subscriptions_clear(struct emit_subscriptions *all);

/* How the subscriptions continue after a WELCOME. */
enum emit_renewal {
    EMIT_RENEW_AFTER_GAP, /* messages may be lost, so current values are replayed */
    EMIT_RENEW_MOVED,     /* the former node still delivers, and a replay could be older */
    EMIT_RENEW_RESUMED,   /* a durable session has kept them */
};

/* Sends all subscriptions, and all unconfirmed ends, again. Runs no callback. */
void emit_subscriptions_renew(struct weft_client *client, enum emit_renewal renewal);

/* Notes that messages may be lost: those of level 0, and the others with their inbox. Each affected
 * subscription reports that once it is in effect, so that a program that reloads its state then
 * misses nothing in between. Only emit_subscriptions_report_gaps runs callbacks. */
void emit_subscriptions_note_gap(struct emit_subscriptions *all, bool is_inbox_kept);
void emit_subscriptions_report_gaps(struct weft_client *client);

/* Handles MISSED. A resumed session can receive it before the program has set its callback, so it
 * is then kept until a subscription is answered. A callback may have destroyed the client. */
void emit_subscriptions_on_missed(struct weft_client *client, const struct topic_missed *missed);

/* Handles SUBSCRIPTIONS: adds those that the program has not made as unclaimed. */
void emit_subscriptions_on_list(struct weft_client *client, struct span groups);

/* Returns whether the node has answered the subscription; *answer is then its answer.
 * A refusal also sets the last error. */
bool emit_subscriptions_is_answered(const struct weft_client *client, const char *selector,
                                    const char *group, enum weft_error *answer);

/* Gives up a subscription after an error. In a durable session it may have existed before, with
 * queued messages, so a transient error leaves it unclaimed instead of ending it. */
void emit_subscriptions_abandon(struct weft_client *client, const char *selector, const char *group,
                                enum weft_error error);

/* Returns the subscription with this tag if it has a callback, or else NULL. */
const struct emit_subscription *emit_subscriptions_find(const struct emit_subscriptions *all,
                                                        uint64_t tag);

/* Returns whether an unclaimed subscription is among the audience. */
bool emit_subscriptions_has_unclaimed(const struct emit_subscriptions *all,
                                      const struct emit_audience *audience);

/* Returns whether the subscription of a tagged message has a callback. */
bool emit_subscriptions_has_callback(const struct emit_subscriptions *all,
                                     struct emit_audience audience);

/* Delivers the values of the path that wait for subscriptions with conflation, so that what follows
 * does not overtake them. Returns false if a callback has destroyed the client. */
bool emit_subscriptions_flush(struct weft_client *client, struct span path);

/* Calls the callbacks of the audience that were claimed after `after_claim`. message NULL: calls
 * none. Returns whether the audience has any subscription, even an ending one. A callback may have
 * destroyed the client. */
bool emit_subscriptions_deliver(struct weft_client *client, const struct emit_audience *audience,
                                const struct weft_emitted *message, uint64_t after_claim);

#endif
