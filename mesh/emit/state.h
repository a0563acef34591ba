/* state.h - struct emitter, the list of the parts that the modules of mesh/emit own.
 *
 * A module declares its part in its header, or in foo_state.h if foo.h has inline functions that
 * need the whole struct. Any file may read a part, but only its module writes it.
 *
 *     EMIT -> publish -> routing ---- level 0 ----------------------> arrival -> recipient
 *                \-> window -> routing -> routes -> transfers -> link_receiver -/    | inbox
 *                                 \-> retained -> mesh/topics -> replay ----------->/
 *
 * Lower files do not call higher ones. They put work into lists that emitter_update processes. */
#ifndef WEFT_MESH_EMIT_STATE_H
#define WEFT_MESH_EMIT_STATE_H

#include "mesh/emit/commit_gate.h"
#include "mesh/emit/delivery/arrival.h"
#include "mesh/emit/delivery/broadcasts_state.h"
#include "mesh/emit/delivery/holdback.h"
#include "mesh/emit/delivery/inbox_limits_state.h"
#include "mesh/emit/delivery/inbox_watch.h"
#include "mesh/emit/delivery/recipient_state.h"
#include "mesh/emit/emit_hooks.h"
#include "mesh/emit/emit_timers.h"
#include "mesh/emit/emitter.h"
#include "mesh/emit/publish/retained.h"
#include "mesh/emit/publish/window_state.h"
#include "mesh/emit/records.h"
#include "mesh/emit/recovery/absence.h"
#include "mesh/emit/recovery/hints.h"
#include "mesh/emit/recovery/last_retained.h"
#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/recovery/routing_pause_state.h"
#include "mesh/emit/recovery/session_listing.h"
#include "mesh/emit/routing/group_load.h"
#include "mesh/emit/routing/link_receiver.h"
#include "mesh/emit/routing/routing_state.h"
#include "mesh/emit/routing/session_routes.h"
#include "mesh/emit/routing/transfers.h"
#include "mesh/emit/subscriptions/barrier_state.h"
#include "mesh/emit/subscriptions/emit_subscriptions_state.h"
#include "mesh/emit/subscriptions/replay.h"
#include "mesh/emit/subscriptions/replies.h"
#include "mesh/session_timeouts.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    EMIT_SCRATCH_BYTES = 128 * 1024,
    EMIT_WINDOW_BYTES_MAX = 64 * 1024 * 1024,
    EMIT_LINK_BYTES_MAX = 4 * 1024 * 1024, /* a link with more queued is congested */
};

struct emitter {
    struct service_env env; /* written by emitter.c */
    struct interest_index index;
    struct chain_pool chains;
    struct commit_gate gate;
    struct emit_hooks hooks;
    struct emit_observer observer;
    struct emitter_status status;
    struct emitter_tables tables;
    struct emit_timers timers;

    /* The allocator of all messages and records. Replicas use it for their inboxes too. */
    struct inbox_store store; /* written by emit_message.c, op_stream.c, state_codec.c */

    /* Of the messages for ordinary subscriptions. */
    struct marks marks; /* written by arrival.c, mark_expiry.c */

    /* publish/ */
    struct window window;
    struct retained retained;

    /* routing/ */
    struct group_load group_load;
    struct link_receiver receiver;
    struct transfers transfers;
    struct routing routing;
    struct session_routes routes;

    /* delivery/ */
    struct arrival_walks walks;
    struct broadcasts broadcasts;
    struct holdback holdback;
    struct recipients recipients;
    struct inbox_survey survey;
    struct superseded_inboxes superseded;
    struct inbox_watch watch;

    /* subscriptions/ */
    struct barrier barrier; /* written by barrier.c, barrier_requests.c */
    struct emit_subscriptions subscriptions;
    struct replays replays;
    struct replies replies;

    /* recovery/ */
    struct hints hints;
    struct absences absence;
    struct last_retained_ring last_retained;
    struct lost_hosts lost;
    struct session_listings listings;
    struct routing_pause pause;
};

static inline void emit_note_refusal(const struct emitter *emitter, const struct session *session,
                                     const struct emit_message *message)
{
    if (emitter->observer.on_refused != NULL)
        emitter->observer.on_refused(emitter->observer.observer,
                                     session == NULL ? span_text("")
                                                     : session_table_principal(session),
                                     emit_message_value(message));
}

static inline uint64_t emit_now_ns(const struct emitter *emitter)
{
    return emitter->env.context->now_ns;
}

static inline void emit_note_change(struct emitter *emitter, struct recipient *recipient,
                                    unsigned change)
{
    if (recipient->is_tracked)
        emitter->hooks.on_changed(emitter->hooks.owner, recipient, change);
}

/* Records that a subscription changes or ends, so replicas need it and all later ones again. */
static inline void emit_note_subscription(const struct emit_subscription *subscription)
{
    if (subscription->record_at < subscription->recipient->kept_bytes)
        subscription->recipient->kept_bytes = subscription->record_at;
}

/* Makes the session's later stamps exceed this one, whatever this node's clock shows. */
static inline void emit_note_stamp(struct recipient *recipient, uint64_t stamp)
{
    if (stamp > recipient->last_stamp)
        recipient->last_stamp = stamp;
}

/* Returns how long a durable session has been offline, on any node; 0 for all other sessions. */
static inline uint64_t emit_offline_ms(const struct emitter *emitter, const struct session *session)
{
    return emitter->hooks.offline_ms == NULL
               ? 0
               : emitter->hooks.offline_ms(emitter->hooks.owner, session);
}

/* Makes a timer expire at that time or earlier. */
static inline void emit_wake_at(struct emitter *emitter, enum emit_timer timer, deadline_fn *expire,
                                uint64_t at_ns)
{
    emit_timers_advance(&emitter->timers, &emitter->env, timer, expire, emitter, at_ns);
}

static inline void emit_wake_in(struct emitter *emitter, enum emit_timer timer, deadline_fn *expire,
                                uint64_t ms)
{
    emit_wake_at(emitter, timer, expire, emit_now_ns(emitter) + ms * MS_NS);
}

/* Returns a live member, or this node; NULL for any other instance. */
static inline struct emit_peer *emit_peer_of(const struct emitter *emitter, uint64_t instance)
{
    const struct node *node = peers_sender(emitter->env.peers, instance);
    return node == NULL ? NULL : &emitter->tables.peers[node->slot];
}

/* Returns the link to a member if it is up. */
static inline struct link *emit_link_of(const struct emitter *emitter, const struct emit_peer *peer)
{
    struct link *link = links_of_instance(emitter->env.context->links, peer->instance);
    return link != NULL && link->forward_up ? link : NULL;
}

static inline struct recipient_ref emit_ref_of(const struct recipient *recipient)
{
    return (struct recipient_ref){.number = recipient->number,
                                  .slot = recipient->session->slot,
                                  .connection = recipient->connection};
}

static inline struct recipient *emit_deref(const struct emitter *emitter, struct recipient_ref ref)
{
    struct recipient *recipient = ref.number == 0 ? NULL : emitter->recipients.by_slot[ref.slot];
    return recipient != NULL && recipient->number == ref.number ? recipient : NULL;
}

static inline struct hashmap_key emit_key_of(const struct recipient *recipient, uint64_t id)
{
    return (struct hashmap_key){.high = recipient->number, .low = id};
}

/* Returns the recipient's subscription with that interest_index_id; NULL: none. */
static inline struct emit_subscription *
emit_subscription_of(const struct emitter *emitter, const struct recipient *recipient, uint64_t id)
{
    uint32_t number = hashmap_get(&emitter->subscriptions.by_id, emit_key_of(recipient, id));
    return number == HASHMAP_NONE ? NULL : slots_get(&emitter->subscriptions.slots, number);
}

/* Returns the route of a session; NULL: nothing is pending for it. */
static inline struct route *emit_route_of(const struct emitter *emitter, struct session_id session)
{
    uint32_t number = hashmap_get(&emitter->routes.by_session, hashmap_key_of_id(session));
    return number == HASHMAP_NONE ? NULL : slots_get(&emitter->routes.slots, number);
}

static inline struct span emit_selector_text(const struct local_selector *selector)
{
    return span_of(selector->text, selector->bytes);
}

/* Returns whether a message may be copied into a queue now. Copying a large one for all of its
 * receivers at once would keep the node from answering probes. Other input stops at the work
 * budget, so it cannot use up twice that and starve these. */
static inline bool emit_admit_copy(struct emitter *emitter, const struct emit_message *message)
{
    enum { BYTES_PER_WORK = 40 }; /* it is copied again on its way to the socket */
    struct context *context = emitter->env.context;
    if (message == NULL || message->bytes <= CLIENT_MESSAGE_BYTES_MAX)
        return true;
    if (outbox_work(context->outbox) > 2 * (uint64_t)context->config->work_budget)
        return false;
    outbox_charge(context->outbox, message->bytes / BYTES_PER_WORK);
    return true;
}

#define EMIT_SYSTEM_PREFIX "$SYS/brokers/"

/* Returns whether a path or selector is among those of system_events.h. */
static inline bool emit_is_system(struct span path)
{
    const size_t bytes = sizeof EMIT_SYSTEM_PREFIX - 1;
    return path.data[0] == '$' && path.bytes > bytes &&
           memcmp(path.data, EMIT_SYSTEM_PREFIX, bytes) == 0;
}

/* Returns whether MQTT clients expect only nodes to write the path: it is among those events, or
 * under $SYS/broker with the statistics, and is not the state of a bridge. */
static inline bool emit_is_reserved(struct span path)
{
    return path.data[0] == '$' &&
           (emit_is_system(path) || path_is_at_or_above(span_text("$SYS/broker"), path)) &&
           !selector_matches(span_text(EMIT_BRIDGE_STATES), path);
}

static inline uint8_t emit_lower_level(uint8_t a, uint8_t b)
{
    return a < b ? a : b;
}

#endif
