/* weft_topics.h - topics and pub/sub messages: publishing, retention and subscriptions. A topic is
 * a path with a type, a policy and a last value. Every node holds all topics. See weft.h for the
 * rules on threads, memory, callbacks and errors.
 *
 *     static void on_value(struct weft_client *client, const struct weft_topic_value *topic,
 *                          void *user) ..
 *
 *     const struct weft_watcher watcher = {.value = on_value};
 *     weft_watch(client, &watcher);
 *     weft_subscribe(client, "prices/+", NULL, NULL);
 *
 *     struct weft_value price = weft_double(101.5);
 *     const struct weft_topic_result *result = weft_set_topic_wait(client, "prices/tea", &price,
 *                                                                  NULL);
 *
 * Selectors: `a/b` means that one topic, and `a/+/c` has any one segment in place of the plus. Two
 * stars as the last segment mean everything at and below the path before them; alone, every
 * topic. */
#ifndef WEFT_TOPICS_H
#define WEFT_TOPICS_H

#include "weft.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- versions ---- */

/* The version of a topic's value. Later values of a topic have higher versions: they are ordered by
 * term, then instance, then n. All zero means none. */
struct weft_version {
    uint64_t term;
    uint64_t instance; /* of the node that gave the version, the topic's sequencer */
    uint64_t n;        /* counts that node's versions of the topic in that term, from 1 */
};

enum { WEFT_VERSION_BYTES = 59 }; /* "term-hhhhhhhhhhhhhhhh-n" and NUL, at most */

/* Compares two versions of one topic. Returns a number below 0 if a is earlier than b, 0 if they
 * are equal, and above 0 if a is later. */
WEFT_EXPORT int weft_version_order(struct weft_version a, struct weft_version b);

/* Writes a version as text and returns `text`. */
WEFT_EXPORT char *weft_version_format(struct weft_version version, char text[WEFT_VERSION_BYTES]);

/* Parses a version. Returns false, with *version unchanged, if the text is malformed. */
WEFT_EXPORT bool weft_version_parse(const char *text, struct weft_version *version);

/* ---- selectors ---- */

/* Selectors with MQTT or NATS wildcards, such as "prices/#" and "prices.>", match nothing. The
 * library then prints a hint with the equivalent selector on stderr, at most ten times per
 * client. */

/* Receives a hint. It runs inside the call with the selector, and must not call the library. */
typedef void weft_hint_fn(const char *sentence, void *user);

/* Redirects hints to a callback; NULL disables them. */
WEFT_EXPORT void weft_watch_hints(struct weft_client *client, weft_hint_fn *callback, void *user);

/* ---- publishing ---- */

/* The backpressure policy for slow subscribers. The numbers are those of the wire. */
enum weft_policy {
    WEFT_POLICY_CONFLATE = 0,    /* on a full queue, keep only the last update of each topic */
    WEFT_POLICY_ALWAYS = 1,      /* a slow watcher skips to the topic's latest value */
    WEFT_POLICY_OFF = 2,         /* every update is kept */
    WEFT_POLICY_UNSUBSCRIBE = 3, /* on a full queue, unsubscribe from the topic */
};

/* Returns the lower-case name, such as "conflate"; "unknown" for others. */
WEFT_EXPORT const char *weft_policy_name(enum weft_policy policy);

enum weft_set_mode {
    WEFT_SET_ANY = 0,    /* set the topic, and create it if it does not exist */
    WEFT_SET_CREATE = 1, /* create the topic. If it exists with the same type, policy and owner, it
                            stays as it is: WEFT_OK. Else WEFT_TOPIC_EXISTS_MISMATCH */
    WEFT_SET_UPDATE = 2, /* set the topic only if it exists; else WEFT_NO_SUCH_TOPIC */
};

/* All zero means the defaults. Set at most one of the three if_* constraints. If it does not hold,
 * the topic is not set, and the error is WEFT_UNSATISFIED_CONSTRAINT. */
struct weft_set_options {
    enum weft_policy policy; /* used when the topic is created */
    enum weft_set_mode mode;
    bool remove_with_session;          /* remove it when the last session that set this flag ends */
    bool if_absent;                    /* only if the topic does not exist */
    const struct weft_value *if_value; /* only if the topic has this value; NULL: any */
    const struct weft_version *if_version; /* only if the topic has this version; NULL: any */
    uint32_t timeout_ms;                   /* 0: the client's request_timeout_ms */
};

struct weft_topic_result {
    enum weft_error error;
    struct weft_text text;       /* human-readable; may be empty */
    struct weft_version version; /* of weft_set_topic: the topic's version now, also after an error;
                                    none if it does not exist */
    union {
        uint32_t removed; /* of weft_remove_topics: how many topics */
        uint32_t dropped; /* of weft_emit: subscribers whose inbox was full */
    };
    uint64_t took_us; /* from the call until the result */
};

typedef void weft_topic_result_fn(struct weft_client *client,
                                  const struct weft_topic_result *result, void *user);

/* Sets a topic. It keeps the type of its first value. value NULL: an empty binary. options NULL:
 * the defaults. Returns the same errors as weft_request. The result's error is:
 *   WEFT_OK                   the topic is set; a fetch of this session finds the value
 *   WEFT_CLUSTER_REPARTITION  nothing was changed; try again
 *   WEFT_OUTCOME_UNKNOWN, WEFT_TIMEOUT, WEFT_SESSION_CLOSED  perhaps it was set
 *   others                    it was not set */
WEFT_EXPORT enum weft_error weft_set_topic(struct weft_client *client, const char *path,
                                           const struct weft_value *value,
                                           const struct weft_set_options *options,
                                           weft_topic_result_fn *callback, void *user);

/* Appends to a topic's value, such as streamed text, a log or a transcript, and creates a missing
 * topic. Only the delta is sent to subscribers, but their watchers see the whole value. Appends
 * within 50 ms are coalesced.
 *   value        a string or binary, of the topic's type. A string may be split anywhere, even
 *                within a character
 *   if_version   only if the topic has this version; NULL: any. This makes it safe to retry an
 *                append after WEFT_OUTCOME_UNKNOWN
 * Returns the same errors as weft_request. The result's error is WEFT_LIMIT_REACHED if the value
 * would reach 1 MiB. */
WEFT_EXPORT enum weft_error weft_append(struct weft_client *client, const char *path,
                                        const struct weft_value *value,
                                        const struct weft_version *if_version, uint32_t timeout_ms,
                                        weft_topic_result_fn *callback, void *user);

/* All zero means the defaults. */
struct weft_write_options {
    struct weft_set_options set; /* as for weft_set_topic */
    bool append;                 /* as weft_append does; set.mode must then be WEFT_SET_ANY */
    /* Removes the topic this long after the write; at most 2^32 s. 0: it does not expire. Each set
     * replaces the TTL. An append keeps it, and sets it only when it creates the topic. */
    uint64_t ttl_ms;
    uint64_t reserved[4]; /* must be 0 */
};

/* Sets or appends to a topic, optionally with a time to live (TTL). Subscribers see its expiry as a
 * removal. options NULL: the defaults. The errors are those of weft_set_topic and weft_append. */
WEFT_EXPORT enum weft_error weft_write(struct weft_client *client, const char *path,
                                       const struct weft_value *value,
                                       const struct weft_write_options *options,
                                       weft_topic_result_fn *callback, void *user);

/* Removes all topics that match the selector and that this session may change. It is not an error
 * if none matches. Returns the same errors as weft_request. */
WEFT_EXPORT enum weft_error weft_remove_topics(struct weft_client *client, const char *selector,
                                               uint32_t timeout_ms, weft_topic_result_fn *callback,
                                               void *user);

/* Enables or disables idempotent retries of weft_set_topic, weft_append, weft_write, weft_publish
 * and weft_amend; they are off by default. Call it before the first write. Each write is then
 * copied, and resent after a lost connection, WEFT_CLUSTER_REPARTITION, WEFT_OUTCOME_UNKNOWN or the
 * delay of a rate limit. It is executed at most once, and the writes to one path keep their order.
 * See also weft_emit.
 * - If one attempt may have run and a later one is refused, even for its condition, the call ends
 *   with the error of the former, for which weft_may_have_run is true.
 * - The call's timeout covers all attempts, and the wait for a session. It then ends with the last
 *   refusal if every attempt was refused, else with WEFT_TIMEOUT.
 * - weft_remove_topics waits for earlier writes, and is not retried. Other calls may overtake them.
 * - A write with remove_with_session is not resent in a new session.
 * - If the node refuses writes for lack of members (writes.min_members), the client fails over to
 *   another node that accepts its session. Until then it stays connected. If the majority has no
 *   replica of the session, the client opens a new one there.
 * - A new subscription, handler or listener that is refused with WEFT_NOT_READY, as by such a node,
 *   is retried too, for up to request_timeout_ms.
 * - Writes return WEFT_OVERLOADED while the copies fill queue_bytes_max.
 * Returns WEFT_OK, WEFT_OVERLOADED (no memory) or WEFT_INTERNAL (no random numbers). */
WEFT_EXPORT enum weft_error weft_set_retry(struct weft_client *client, bool retry);

/* ---- fetching topics once ---- */

struct weft_fetch_options {
    uint32_t limit;    /* the most rows; 0: 100. A result also ends after 900 KiB, but has at least
                            one row */
    const char *after; /* only paths that sort after this one: the last path of the page before;
                            NULL: from the first */
    bool without_values; /* only paths, types and versions */
    uint32_t timeout_ms; /* 0: the client's request_timeout_ms */
};

struct weft_topics {
    enum weft_error error;
    struct weft_text text;
    uint32_t total; /* how many topics match after `after`, with those that are not in rows */
    struct weft_rows rows; /* for weft_next_topic */
    uint64_t took_us;
};

struct weft_topic_row {
    struct weft_text path;
    struct weft_value value; /* without_values: only its type */
    uint32_t value_bytes;
    enum weft_policy policy;
    struct weft_version version;
    struct weft_session_id creator; /* the topic is removed with this session; none: it stays */
};

typedef void weft_topics_fn(struct weft_client *client, const struct weft_topics *topics,
                            void *user);

/* Fetches the topics that match the selector and that this session may read, as its node has them
 * now. They are sorted by path, segment by segment, each path before those below it. options NULL:
 * the defaults. Returns the same errors as weft_request. The result's error is WEFT_LIMIT_REACHED
 * if 16 fetches of this session are still unanswered. */
WEFT_EXPORT enum weft_error weft_fetch_topics(struct weft_client *client, const char *selector,
                                              const struct weft_fetch_options *options,
                                              weft_topics_fn *callback, void *user);

/* Reads the next topic, as the functions in weft_rows.h do. */
WEFT_EXPORT bool weft_next_topic(struct weft_rows *rows, struct weft_topic_row *row);

/* Like weft_next_topic, and stores the time until the topic expires in *ttl_ms; 0: it does not. */
WEFT_EXPORT bool weft_next_topic_ttl(struct weft_rows *rows, struct weft_topic_row *row,
                                     uint64_t *ttl_ms);

/* ---- messages ---- */

/* A path can carry messages instead of a value: a chat, notifications, a log. Delivery is ordered
 * and at most once, without conflation. A retention rule determines which messages are retained;
 * without one, none are. With a rule and weft_subscribe_with, a subscriber recovers missed messages
 * or learns how many were lost. */

enum { WEFT_MESSAGES_MAX = 10000 }; /* retained per path, or requested by a subscription */

/* Publishes a message. Each has a type of its own. value NULL: an empty binary. Returns the same
 * errors as weft_request. The result has the message's version. Its error is
 * WEFT_TOPIC_EXISTS_MISMATCH if the path has a value, which weft_set_topic sets. */
WEFT_EXPORT enum weft_error weft_publish(struct weft_client *client, const char *path,
                                         const struct weft_value *value, uint32_t timeout_ms,
                                         weft_topic_result_fn *callback, void *user);

/* Replaces the value of a stored message, or erases the message if value is NULL. Erasure is
 * final. weft_history and replays then omit an erased message, and show a replaced one with its
 * original version, number, time and author. Needs the permission modify_topic.
 * The change is published as an amendment: a message that takes a number, and is delivered only
 * with WEFT_SUBSCRIBE_AMENDMENTS. The result has its version.
 * Returns the same errors as weft_request. The result's error is WEFT_NO_SUCH_TOPIC if the message
 * is erased or not retained. */
WEFT_EXPORT enum weft_error weft_amend(struct weft_client *client, const char *path,
                                       struct weft_version version, const struct weft_value *value,
                                       uint32_t timeout_ms, weft_topic_result_fn *callback,
                                       void *user);

/* All zero means the defaults. */
struct weft_publish_options {
    /* Of a new message: the principal that a rule with `authors` records instead of the session's.
     * Needs the permission publish_as. */
    const char *author;
    const struct weft_version *amends; /* replaces or erases that message, as weft_amend does */
    /* With amends: succeeds even if the message is no longer retained, so that subscribers which
     * still show it receive the amendment. */
    bool notify;
    uint32_t timeout_ms;  /* 0: the client's request_timeout_ms */
    uint64_t reserved[4]; /* must be 0 */
};

/* Like weft_publish or weft_amend, with further options. options NULL: the defaults. */
WEFT_EXPORT enum weft_error weft_publish_with(struct weft_client *client, const char *path,
                                              const struct weft_value *value,
                                              const struct weft_publish_options *options,
                                              weft_topic_result_fn *callback, void *user);

/* Sets the retention rule of a selector. If several match a path, the longest selector applies.
 * Needs the permission modify_topic for the whole selector.
 *   last      messages retained per path. 0: with age_ms, all that are young enough; else none
 *   age_ms    maximum age of a message; 0: unlimited
 *   authors   messages include their publisher, visible to everybody who may read the path
 * Returns the same errors as weft_request. */
WEFT_EXPORT enum weft_error weft_keep(struct weft_client *client, const char *selector,
                                      uint32_t last, uint64_t age_ms, bool authors,
                                      uint32_t timeout_ms, weft_topic_result_fn *callback,
                                      void *user);

/* Removes the retention rule of exactly that selector. It is not an error if there is none. */
WEFT_EXPORT enum weft_error weft_unkeep(struct weft_client *client, const char *selector,
                                        uint32_t timeout_ms, weft_topic_result_fn *callback,
                                        void *user);

/* What weft_next_message and weft_next_rule fill in. */
struct weft_message_row {
    struct weft_text path;
    struct weft_value value;
    struct weft_version version;
    uint64_t number;                /* counts the messages of the path, from 1 */
    uint64_t at_ms;                 /* when it was published, since 1970, by the clock of a node */
    struct weft_text principal;     /* the publisher if the rule has `authors`; else empty */
    struct weft_session_id session; /* the same */
    union {
        uint64_t reserved[4];
        uint64_t amended_ms; /* in weft_history: when its value was last replaced; 0: never */
    };
};

struct weft_rule_row {
    struct weft_text selector;
    uint32_t last;
    uint64_t age_ms;
    bool authors;
    uint64_t reserved[4];
};

/* Fetches the message history of a path, oldest first.
 *   before   only messages before this version: that of the first row, for the page before. NULL:
 *            the newest ones
 *   limit    maximum rows; 0: 100. A result also ends after 900 KiB, but has at least one row
 * `total` counts all messages before that version. Returns the same errors as weft_request. */
WEFT_EXPORT enum weft_error weft_history(struct weft_client *client, const char *path,
                                         const struct weft_version *before, uint32_t limit,
                                         uint32_t timeout_ms, weft_topics_fn *callback, void *user);

/* Fetches all retention rules, sorted by selector. */
WEFT_EXPORT enum weft_error weft_rules(struct weft_client *client, uint32_t timeout_ms,
                                       weft_topics_fn *callback, void *user);

/* Read the next row of weft_history or weft_rules, as the functions in weft_rows.h do. */
WEFT_EXPORT bool weft_next_message(struct weft_rows *rows, struct weft_message_row *row);
WEFT_EXPORT bool weft_next_rule(struct weft_rows *rows, struct weft_rule_row *row);

/* ---- watching topics ---- */

struct weft_topic_value {
    struct weft_text path;
    struct weft_value value;
    struct weft_version version;
    bool is_snapshot; /* the value that the topic had when the subscription began */
    bool is_resync;   /* versions between the last value and this one may be missing */
};

struct weft_topic_removed {
    struct weft_text path;
    struct weft_version version; /* of the removal; 0: it was removed while the client was away */
};

/* The numbers are those of the wire. */
enum weft_unsubscribed_reason {
    WEFT_UNSUBSCRIBED_REQUESTED = 1,     /* another session ended the subscription */
    WEFT_UNSUBSCRIBED_AUTHORIZATION = 2, /* the session may no longer read the topic */
    /* The session's queue was full: the topic is not delivered until you subscribe again. */
    WEFT_UNSUBSCRIBED_BACK_PRESSURE = 3,
};

/* Returns the lower-case name, such as "back_pressure"; "unknown" for others. */
WEFT_EXPORT const char *weft_unsubscribed_reason_name(enum weft_unsubscribed_reason reason);

struct weft_topic_unsubscribed {
    struct weft_text path;     /* of one topic that ends; the subscription continues */
    struct weft_text selector; /* with REQUESTED: of the subscription that has ended */
    enum weft_unsubscribed_reason reason;
};

/* The callbacks for topics; each may be NULL. */
struct weft_watcher {
    void (*value)(struct weft_client *client, const struct weft_topic_value *topic, void *user);
    void (*removed)(struct weft_client *client, const struct weft_topic_removed *topic, void *user);
    void (*unsubscribed)(struct weft_client *client, const struct weft_topic_unsubscribed *topic,
                         void *user);
    void *user;
};

/* Sets the callbacks for all topics that this session is subscribed to, by itself or by others
 * (<weft_control.h>). Call it before the first weft_subscribe. A topic that matches several
 * selectors is delivered once. The struct is copied. watcher NULL: no callbacks. */
WEFT_EXPORT void weft_watch(struct weft_client *client, const struct weft_watcher *watcher);

/* Enables or disables delta updates; they are on by default. Nodes then send only the changes to
 * values of 4 KiB or more, and the library keeps a copy of each such value to rebuild it. Watchers
 * see whole values either way. The library turns deltas off once its copies exceed 32 MiB. Turning
 * them on takes effect with the next session. */
WEFT_EXPORT void weft_set_deltas(struct weft_client *client, bool deltas);

/* Called when the session has received the snapshots of all topics that match its selectors. */
typedef void weft_snapshots_fn(struct weft_client *client, void *user);

/* Sets the callback for the end of the snapshots: after weft_subscribe, and after each
 * resubscription. Subscriptions in quick succession share one call. Call this before
 * weft_subscribe. callback NULL: none. */
WEFT_EXPORT void weft_watch_snapshots(struct weft_client *client, weft_snapshots_fn *callback,
                                      void *user);

/* Reports the node's reply to a subscription: after weft_subscribe, and when the library
 * resubscribes after lost messages or at a new node. Snapshots follow each time; then the watcher's
 * `removed` is called for topics that were removed meanwhile. An error, such as WEFT_ACCESS_DENIED,
 * is final for that session. */
typedef void weft_subscribed_fn(struct weft_client *client, struct weft_text selector,
                                enum weft_error error, struct weft_text text, void *user);

/* Subscribes to all topics that match the selector, including future ones, until weft_unsubscribe.
 * Delivers each topic's value with is_snapshot, then its changes. The library resubscribes at each
 * new node. Subscribing again repeats the snapshots and replaces the callback. Topics that another
 * selector already matches get no new snapshot; a component that starts later can use
 * weft_fetch_topics. `subscribed` may be NULL. Returns WEFT_OK, WEFT_INVALID_PATH,
 * WEFT_LIMIT_REACHED (4096 selectors) or WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_subscribe(struct weft_client *client, const char *selector,
                                           weft_subscribed_fn *subscribed, void *user);

/* Ends the subscription to exactly that selector. Values in transit are still delivered. Returns
 * WEFT_OK, WEFT_INVALID_PATH, WEFT_INVALID_ARGUMENT (no such subscription) or
 * WEFT_LIMIT_REACHED. */
WEFT_EXPORT enum weft_error weft_unsubscribe(struct weft_client *client, const char *selector);

/* Like weft_subscribe, with history and recovery of stored messages:
 *   last      first delivers this many past messages per path, with is_snapshot; at most 10,000
 *   watcher   receives what this selector matches, even if another matches it too. The struct is
 *             copied. NULL: the watcher of weft_watch, which also receives all other topics
 * After a reconnect the library resumes after the last message that the watcher received. A second
 * call for the same selector replaces the first. Returns the same errors as weft_subscribe, and
 * WEFT_INVALID_ARGUMENT if `last` is too high. */
WEFT_EXPORT enum weft_error weft_subscribe_with(struct weft_client *client, const char *selector,
                                                uint32_t last, const struct weft_watcher *watcher,
                                                weft_subscribed_fn *subscribed, void *user);

enum weft_subscribe_flags {
    /* Late messages: those published on the other side of a network partition that has healed.
     * Their versions and numbers may be lower than earlier ones. Other subscriptions count them as
     * missed, and so does this one if it was disconnected then. */
    WEFT_SUBSCRIBE_LATE = 1,
    /* Amendments, made by weft_amend. Other subscriptions skip their numbers. */
    WEFT_SUBSCRIBE_AMENDMENTS = 2,
};

/* Like weft_subscribe_with, but the watcher's `value` also receives what `flags` selects: any
 * combination of enum weft_subscribe_flags. weft_told_marks identifies those messages. */
WEFT_EXPORT enum weft_error weft_subscribe_messages(struct weft_client *client,
                                                    const char *selector, uint32_t last,
                                                    unsigned flags,
                                                    const struct weft_watcher *watcher,
                                                    weft_subscribed_fn *subscribed, void *user);

/* All zero for a topic's value and for an ordinary message. */
struct weft_marks {
    bool is_late;
    bool is_amendment;
    bool is_erased; /* the amendment erases its target and has no value; else it has the new one */
    struct weft_version amends; /* of an amendment: the version of its target */
};

/* Returns the marks of what is being delivered, never NULL. Call it in the `value` callback. */
WEFT_EXPORT const struct weft_marks *weft_told_marks(const struct weft_client *client);

/* Returns the message being delivered, with its number, time and author. Call it in the `value`
 * callback. Returns NULL if the topic has a value instead of messages. */
WEFT_EXPORT const struct weft_message_row *weft_told_message(const struct weft_client *client);

/* Reports that a subscription of weft_subscribe_with has lost `count` messages of a path, because
 * they were no longer retained. weft_history may have some. */
typedef void weft_missed_fn(struct weft_client *client, struct weft_text path, uint64_t count,
                            void *user);

/* Sets the callback. Call this before weft_subscribe_with. NULL: none. */
WEFT_EXPORT void weft_watch_missed(struct weft_client *client, weft_missed_fn *callback,
                                   void *user);

/* Returns whether `count` is only an estimate, because the cluster lost the end of the path's
 * history, or a subscriber's inbox (weft_subscribe_emitted). Call it in the callback of
 * weft_watch_missed. */
WEFT_EXPORT bool weft_missed_is_unknown(const struct weft_client *client);

/* ---- blocking variants ---- */

/* They never return NULL. If nothing could be sent, `error` is the asynchronous call's error. */
WEFT_EXPORT const struct weft_topic_result *
weft_set_topic_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                    const struct weft_set_options *options);
WEFT_EXPORT const struct weft_topic_result *
weft_remove_topics_wait(struct weft_client *client, const char *selector, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topics *
weft_fetch_topics_wait(struct weft_client *client, const char *selector,
                       const struct weft_fetch_options *options);
WEFT_EXPORT const struct weft_topic_result *
weft_append_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                 const struct weft_version *if_version, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topic_result *weft_publish_wait(struct weft_client *client,
                                                              const char *path,
                                                              const struct weft_value *value,
                                                              uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topic_result *
weft_publish_with_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                       const struct weft_publish_options *options);
WEFT_EXPORT const struct weft_topic_result *
weft_write_wait(struct weft_client *client, const char *path, const struct weft_value *value,
                const struct weft_write_options *options);
WEFT_EXPORT const struct weft_topic_result *
weft_amend_wait(struct weft_client *client, const char *path, struct weft_version version,
                const struct weft_value *value, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topic_result *weft_keep_wait(struct weft_client *client,
                                                           const char *selector, uint32_t last,
                                                           uint64_t age_ms, bool authors,
                                                           uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topic_result *
weft_unkeep_wait(struct weft_client *client, const char *selector, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topics *weft_history_wait(struct weft_client *client,
                                                        const char *path,
                                                        const struct weft_version *before,
                                                        uint32_t limit, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_topics *weft_rules_wait(struct weft_client *client,
                                                      uint32_t timeout_ms);

/* Subscribes and waits for the node's answer, up to the client's request_timeout_ms. After an error
 * there is no subscription. Values may come before it returns. */
WEFT_EXPORT enum weft_error weft_subscribe_wait(struct weft_client *client, const char *selector);

#ifdef __cplusplus
}
#endif

#endif
