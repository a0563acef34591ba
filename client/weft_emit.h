/* weft_emit.h - emitted messages, which travel only to the nodes that have subscribers, and named
 * sessions, which queue them while the program is away.
 * See weft.h for the rules on threads, memory, callbacks and errors.
 *
 *     static void on_job(struct weft_client *client, const struct weft_emitted *job, void *user) ..
 *
 *     const struct weft_emitted_options workers = {.group = "workers",
 *                                                  .delivery = WEFT_AT_LEAST_ONCE};
 *     weft_subscribe_emitted(client, "jobs/+", &workers, on_job, NULL, NULL);
 *
 *     const struct weft_value value = weft_double(21.5);
 *     weft_emit(client, "sensors/7", &value, NULL, NULL, NULL); */
#ifndef WEFT_EMIT_H
#define WEFT_EMIT_H

#include "weft_topics.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The numbers are those of MQTT's QoS. A message is delivered at the lower of its own level and the
 * subscription's. */
enum weft_delivery {
    WEFT_AT_MOST_ONCE = 0,
    WEFT_AT_LEAST_ONCE = 1,
    WEFT_EXACTLY_ONCE = 2,
    WEFT_FORCE_AT_MOST_ONCE = 4 /* only in weft_emitted_options, where zero means the default */
};

/* Headers keep their order, and names may repeat. Both parts are UTF-8 without NUL. Names that
 * begin with ':' hold MQTT's properties; the value of ":correlation" may have any bytes. */
struct weft_header {
    struct weft_text name, value;
};

/* Constructs a header that points to your texts. */
WEFT_EXPORT struct weft_header weft_header_of(const char *name, const char *value);

/* ---- emitting ---- */

/* All zero means the defaults. */
struct weft_emit_options {
    enum weft_delivery delivery;
    /* Also stores the value as the path's topic value; with a NULL value, removes the topic. */
    bool retain;
    const struct weft_header *headers; /* at most 32 KiB, or 3 KiB with retain */
    size_t headers_count;
    /* Discards the message, and a retained value, after this time: 1 s to 10 years. 0: never. */
    uint64_t ttl_ms;
    uint32_t timeout_ms;  /* 0: the client's request_timeout_ms */
    uint64_t reserved[4]; /* must be 0 */
};

/* Emits a message. The messages of one connection arrive in order, even across paths, but level 0
 * may overtake the others. value NULL: an empty binary. options NULL: the defaults.
 *   callback  gets the result: above level 0, once every interested node has the message. Its
 *             `dropped` counts the subscribers whose inbox was full. NULL at level 0 is
 *             fastest: the node sends no result, and refusals become hints (weft_watch_hints).
 * Returns the same errors as weft_request; after WEFT_OVERLOADED, run the client and try again.
 *
 * weft_set_retry also resends levels 1 and 2. Level 1 may then arrive twice. Level 2 is resent only
 * while the node can deduplicate it: in a durable session, or in the same session at the same node.
 * Otherwise it ends with an error for which weft_may_have_run is true. */
WEFT_EXPORT enum weft_error weft_emit(struct weft_client *client, const char *path,
                                      const struct weft_value *value,
                                      const struct weft_emit_options *options,
                                      weft_topic_result_fn *callback, void *user);

/* Like weft_emit, but blocks until the result, also at level 0. Never returns NULL. */
WEFT_EXPORT const struct weft_topic_result *weft_emit_wait(struct weft_client *client,
                                                           const char *path,
                                                           const struct weft_value *value,
                                                           const struct weft_emit_options *options);

/* Emit as above, and the node adds this session's authenticated principal, which subscribers read
 * with weft_emitted_principal. */
WEFT_EXPORT enum weft_error weft_emit_with_sender(struct weft_client *client, const char *path,
                                                  const struct weft_value *value,
                                                  const struct weft_emit_options *options,
                                                  weft_topic_result_fn *callback, void *user);
WEFT_EXPORT const struct weft_topic_result *
weft_emit_with_sender_wait(struct weft_client *client, const char *path,
                           const struct weft_value *value, const struct weft_emit_options *options);

/* ---- receiving ---- */

/* When a subscription begins with the current values of matching topics. With WEFT_REPLAY_ALWAYS, a
 * durable session that reconnects also receives those that have changed meanwhile. */
enum weft_replay { WEFT_REPLAY_ALWAYS = 0, WEFT_REPLAY_IF_NEW = 1, WEFT_REPLAY_NEVER = 2 };

/* All zero means the defaults. */
struct weft_emitted_options {
    /* The highest level accepted. Zero means level 1 in a durable session or a group, and otherwise
     * level 0. WEFT_FORCE_AT_MOST_ONCE always means level 0. */
    enum weft_delivery delivery;
    enum weft_replay replay;
    /* Each message goes to one of the sessions that have this group and selector. Groups receive
     * only emitted messages, without replay. NULL: none. */
    const char *group;
    bool skip_own;        /* omits this session's own messages */
    uint64_t reserved[4]; /* must be 0 */
};

/* Later versions may add members at the end. */
struct weft_emitted {
    struct weft_text path;
    struct weft_value value;
    struct weft_rows headers; /* for weft_next_header */
    enum weft_delivery delivery;
    uint64_t ttl_ms;    /* time left; 0: unlimited */
    bool is_emitted;    /* false for a replay, and for what weft_set_topic or weft_publish wrote */
    bool is_replay;     /* the value that the topic had when the subscription began */
    bool is_retained;   /* it was emitted with `retain` */
    bool is_removed;    /* the topic was removed, and there is no value */
    bool is_redelivery; /* it may have been delivered before */
};

/* Receives a message. Above level 0, it is acknowledged after the callback returns, unless that
 * calls weft_manual_ack. If the program dies first, a durable session receives it again, or another
 * member of its group does. */
typedef void weft_emitted_fn(struct weft_client *client, const struct weft_emitted *message,
                             void *user);

/* Returns, within a weft_emitted_fn, the message's sender (see weft_emit_with_sender) or a
 * published message's author. It is empty if unknown, and valid until the callback returns. */
WEFT_EXPORT struct weft_text weft_emitted_principal(const struct weft_client *client);

/* Reads the next header, as the functions in weft_rows.h do. */
WEFT_EXPORT bool weft_next_header(struct weft_rows *rows, struct weft_header *header);

/* Subscribes to emitted messages and, outside groups, to the values and published messages of the
 * same paths. A leading wildcard does not match a leading '$'. The library resubscribes at each new
 * node. A second call with the same selector and group replaces the first; weft_subscribe is
 * independent of it. weft_watch_missed reports level 0 messages that a slow reader has lost. It
 * reports the selector with an estimate of 1 (weft_missed_is_unknown), once the subscription is in
 * effect again, if a lost connection may have lost messages: at levels 1 and 2, with their inbox.
 *   options     NULL: the defaults
 *   subscribed  gets each reply of a node; after WEFT_OK, every message that any node accepts
 *               reaches the subscription. May be NULL
 *   user        is passed to both callbacks
 * Returns the same errors as weft_subscribe, or WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT enum weft_error weft_subscribe_emitted(struct weft_client *client, const char *selector,
                                                   const struct weft_emitted_options *options,
                                                   weft_emitted_fn *callback,
                                                   weft_subscribed_fn *subscribed, void *user);

/* Subscribes and waits for the node's reply, up to the client's request_timeout_ms. After an error
 * there is no subscription; in a durable session, WEFT_TIMEOUT and WEFT_LIMIT_REACHED leave it
 * unclaimed, so that its queue survives. Messages may come before it returns. */
WEFT_EXPORT enum weft_error weft_subscribe_emitted_wait(struct weft_client *client,
                                                        const char *selector,
                                                        const struct weft_emitted_options *options,
                                                        weft_emitted_fn *callback, void *user);

/* Ends the subscription with that selector and group (NULL: none), also an unclaimed one. Its
 * callbacks are not called again. Returns the same errors as weft_unsubscribe. */
WEFT_EXPORT enum weft_error weft_unsubscribe_emitted(struct weft_client *client,
                                                     const char *selector, const char *group);

/* ---- manual acknowledgement and dead letters ---- */

/* Takes over the acknowledgement of the current message, so that returning from the callback does
 * not acknowledge it. Call it in a weft_emitted_fn or weft_dead_letter_fn, and copy what you need
 * of the message. The node stops sending while 1,024 messages are unacknowledged.
 * Returns a receipt for weft_ack or weft_nack. It is 0, which both ignore, at level 0, outside
 * these callbacks, and without memory; in the last case the message stays unacknowledged. */
WEFT_EXPORT uint64_t weft_manual_ack(struct weft_client *client);

/* Acknowledges a message, at any time and in any order, also after a reconnection. Only the first
 * weft_ack or weft_nack of a receipt counts, and none once its subscription or client has ended. */
WEFT_EXPORT void weft_ack(struct weft_client *client, uint64_t receipt);

/* Reports a failed attempt. The callback gets the message again after 1 s, and the delay doubles
 * up to 30 s. If failed messages fill the window, a hint reports that (weft_watch_hints).
 *   error  for the dead letter callback, which gets its first 255 bytes; may be NULL */
WEFT_EXPORT void weft_nack(struct weft_client *client, uint64_t receipt, const char *error);

/* Receives a message whose attempts have all failed, with the last error and the subscription's
 * `user`. Returning acknowledges the message, unless it has called weft_manual_ack. After a
 * weft_nack or a C++ exception, it is called again. */
typedef void weft_dead_letter_fn(struct weft_client *client, const struct weft_emitted *message,
                                 const char *error, void *user);

/* Passes a message to dead_letter after max_attempts failed attempts; 0 and NULL: no limit. Call it
 * after each weft_subscribe_emitted or weft_subscribe_emitted_wait, with the same selector and
 * group. Returns WEFT_OK or WEFT_INVALID_ARGUMENT (see weft_last_mistake). */
WEFT_EXPORT enum weft_error weft_set_max_attempts(struct weft_client *client, const char *selector,
                                                  const char *group, uint32_t max_attempts,
                                                  weft_dead_letter_fn *dead_letter);

/* ---- conflation ---- */

/* Lets a slow callback skip to the latest value that was set in a topic with the policy `always`,
 * as a watcher does. Messages are never skipped. It applies to the subscription with this selector
 * outside a group, until weft_unsubscribe_emitted. Returns WEFT_OK, WEFT_INVALID_ARGUMENT (see
 * weft_last_mistake) or WEFT_OVERLOADED (no memory). */
WEFT_EXPORT enum weft_error weft_conflate_emitted(struct weft_client *client, const char *selector);

/* ---- named sessions ---- */

/* Names the session. Call it right after weft_new. A principal has at most one session of a name:
 * the client that had it closes for good, with WEFT_CLOSED_REPLACED. After a lost connection the
 * library reconnects by name at any node, and calls in flight end with WEFT_SESSION_CLOSED.
 *   expiry_s  above 0, the session is durable: it outlives its connection and its program by this
 *             time, keeps its subscriptions to emitted messages, and queues levels 1 and 2
 *   fresh     discards an existing session at the first connection, instead of continuing it
 * Returns WEFT_OK, WEFT_INVALID_ARGUMENT (see weft_last_mistake) or WEFT_OVERLOADED (no memory). */
WEFT_EXPORT enum weft_error weft_set_name(struct weft_client *client, const char *name,
                                          uint32_t expiry_s, bool fresh);

/* Sets the will: a message of at most 32 KiB that the cluster emits if the connection is lost and
 * the client does not return within delay_s, or before the session ends. weft_close, weft_detach
 * and weft_destroy discard it. Call it right after weft_set_name. Returns the same errors as that,
 * or WEFT_INVALID_PATH. */
WEFT_EXPORT enum weft_error weft_set_will(struct weft_client *client, const char *path,
                                          const struct weft_value *value,
                                          const struct weft_emit_options *options,
                                          uint32_t delay_s);

/* Returns whether the last connection has continued a durable session. */
WEFT_EXPORT bool weft_is_resumed(const struct weft_client *client);

/* Like weft_close, but leaves a durable session in the cluster, as weft_shutdown and weft_destroy
 * do. Only weft_close and weft_close_wait discard it with its queue, unless the client is closing
 * already. So weft_close_wait may follow at once. */
WEFT_EXPORT void weft_detach(struct weft_client *client);

/* Gets an unclaimed subscription: one that a resumed session has, but that this program has not
 * made. Its messages stay unacknowledged until the program subscribes or unsubscribes, and 1,024 of
 * them stop all deliveries above level 0. They are known once any call of the session has been
 * answered. Returns false if there are no more than `index`. The texts are valid until the next
 * progress call; *group is NULL outside a group. */
WEFT_EXPORT bool weft_unclaimed(const struct weft_client *client, size_t index,
                                const char **selector, const char **group);

struct weft_inbox_row {
    uint32_t messages; /* unacknowledged */
    uint32_t expiry_s; /* of a durable session; while it is disconnected, the time left */
    uint64_t bytes;
    uint64_t reserved[4];
};

/* Reads a session's inbox from the same rows as weft_next_session does. */
WEFT_EXPORT bool weft_next_inbox(struct weft_rows *rows, struct weft_inbox_row *row);

#ifdef __cplusplus
}
#endif

#endif
