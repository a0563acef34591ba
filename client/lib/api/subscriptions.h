/* subscriptions.h - subscriptions, renewed at each new node, and delivery of updates to watchers.
 * Memory: owns the list of selectors; a slot until the node has answered. */
#ifndef WEFT_CLIENT_LIB_API_SUBSCRIPTIONS_H
#define WEFT_CLIENT_LIB_API_SUBSCRIPTIONS_H

#include "client/lib/api/cursors.h"
#include "client/lib/core/path_map.h"
#include "client/lib/core/restoration.h"
#include "client/lib/core/selector_index.h"
#include "client/weft.h"
#include "client/weft_topics.h"
#include "proto/envelope.h"
#include "proto/topic.h"

/* Replies are matched by linear search. */
enum { SUBSCRIPTIONS_MAX = 4096 };

/* A watcher and its message cursors. */
struct subscriber {
    struct weft_watcher watcher;
    struct cursors cursors;
    uint64_t round; /* the last search that returned it: see next_subscriber */
};

struct subscription_entry {
    char *selector;  /* normalized, with NUL */
    bool is_pattern; /* it can match other paths than itself */
    uint64_t number; /* identifies it while the list changes */
    weft_subscribed_fn *subscribed;
    void *user;
    struct subscriber *own; /* NULL: the common one */
    uint32_t last;          /* past messages that it wants, plus 1; 0: made by weft_subscribe */
    unsigned flags;         /* enum weft_subscribe_flags */
    bool has_begun;         /* accepted once, so later nodes resume from the cursors */
    bool is_at_former;      /* the session's former node has accepted it */
    bool is_answered;       /* by the node, since it was sent last */
    enum weft_error answer;
    char *reason; /* the node's text for a refusal, or NULL */
    struct restoration restoration;
    uint64_t answered_seq; /* the answer's number among the messages of the connection */
};

struct subscriptions {
    struct subscription_entry *entries;
    uint32_t count;
    size_t capacity;
    struct path_map selectors;      /* each value is an index into entries, from 1 */
    struct selector_index patterns; /* likewise, of those with wildcards */
    uint64_t last_number;
    struct subscriber common;        /* its watcher is that of weft_watch */
    uint32_t made_with;              /* entries made by weft_subscribe_with */
    uint32_t removed_wanted;         /* own subscribers with a `removed` callback */
    uint64_t search_round;           /* counts searches for subscribers */
    struct weft_message_row message; /* the one being delivered; number 0: none */
    struct weft_marks marks;         /* of that message */
    bool is_unknown;                 /* of the loss being reported */
    weft_missed_fn *missed;          /* of weft_watch_missed */
    void *missed_user;
    weft_snapshots_fn *snapshots_sent; /* of weft_watch_snapshots */
    void *snapshots_user;
    struct path_map known; /* topic -> round last seen, if removals are watched */
    uint32_t round;        /* counts resubscriptions */
    uint32_t compared;     /* the last round checked for vanished topics */
    bool compares_pushed;  /* in this round, the node sends the controllers' topics again */
};

void subscriptions_clear(struct subscriptions *subscriptions);

/* Resubscribes to all selectors, at a new node or after messages were lost.
 * resends_pushed: the node restores the subscriptions of controllers, with their current values. */
void subscriptions_renew(struct weft_client *client, bool resends_pushed);

/* Records which subscriptions the node has accepted, when a migration makes it the former one. */
void subscriptions_mark_former(struct subscriptions *subscriptions);

/* Returns whether the node has answered the subscription; *answer is then its answer.
 * A refusal also sets the last error. */
bool subscriptions_is_answered(const struct weft_client *client, const char *selector,
                               enum weft_error *answer);

/* Delivers UPDATE, UNSUBSCRIBED or MISSED to the watchers. SNAPSHOTS_SENT reports vanished topics
 * and the end of the snapshots. seq: the message's number on the current connection; 0: former. */
void subscriptions_deliver(struct weft_client *client, const struct message *message, uint64_t seq);

/* Stores an UPDATE's value as the base for later deltas, without delivering it. */
void subscriptions_buffer_value(struct weft_client *client, const struct message *message);

/* Delivers a decoded UPDATE. seq: as in subscriptions_deliver. */
void subscriptions_on_update(struct weft_client *client, const struct topic_update *fields,
                             struct span body, uint64_t seq, bool is_mergeable);

/* Returns whether a watcher's cursor for the path is before this version. */
bool subscriptions_is_lagging(struct weft_client *client, struct span path,
                              const struct topic_version *version);

/* Returns whether the common watcher may be owed that message of the path, and lacks it. Only it
 * can have subscriptions for which a new node replays nothing. */
bool subscriptions_lacks_message(const struct weft_client *client, struct span path,
                                 uint64_t number);

/* Records that a topic still exists, without delivering anything. */
void subscriptions_mark_seen(struct weft_client *client, struct span path);

/* Calls the callback of weft_watch_missed, unless the count is 0. */
void subscriptions_report_missed(struct weft_client *client, struct span path, uint64_t count,
                                 bool is_unknown);

#endif
