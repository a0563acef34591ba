/* event_receiver.c - reconciles events with the snapshot.
 *
 *     an item of a slice or event  in the snapshot  the client gets
 *     opened, entered              no               opened, entered
 *     opened, entered              yes              the difference, as a resync
 *     updated                      yes              updated, if the properties differ
 *     disconnected, reconnected    yes              the same, if the state differs
 *     closed, left                 yes              the same, and the record is removed
 *     any, of another node         yes              failed_over first; nothing from a former host
 *     none until the last slice    yes              left, or closed without a reason, as a resync
 *
 * Backpressure: events fill at most half of the client's queue, and slices are requested while less
 * than a quarter is full. If an event does not fit, the feed is LAGGING and restarts later, so a
 * slow client is not closed because many other sessions change.
 *
 * Until the last slice, events of another epoch are stale and ignored. A LIVE feed gets none on one
 * link. But a LISTEN from a broken link may arrive after one from the next link, and reset the
 * stream to the older epoch. The feed would then ignore all further events, so it restarts.
 *
 * (E3) each record of the snapshot is in the list of one feed
 * (E4) a feed that is REQUESTED, FULL, LAGGING or LOST, or that sweeps, has a deadline */
#include "mesh/events/event_receiver.h"

#include "mesh/events/event_sender.h"
#include "mesh/events/event_subscriptions.h"
#include "mesh/service_base/caller_filter.h"
#include "mesh/service_base/tombstones.h"

/* A slice usually arrives within milliseconds. A timeout restarts the snapshot, so once that has
 * begun, a slice may also wait behind a value of 1 MiB at 2 Mbit/s. Each timeout doubles both. */
enum { FIRST_SLICE_MS = 2000, NEXT_SLICE_MS = 6000, DOUBLINGS_MAX = 3 };

#define FULL_WAIT_NS (20 * MS_NS)     /* a client reads about 1,000 events meanwhile */
#define LAGGING_WAIT_NS (100 * MS_NS) /* restarting costs all slices: not more often */

/* Overload stretches the timeout of a slice only while it lasts, which is checked this often. */
#define OVERLOADED_WAIT_NS (500 * MS_NS)

/* How long the sessions of a lost node are remembered after `gone`: as long as the directory keeps
 * them. If the node returns later, they are reported as opened. */
#define FORGET_NS (600000 * MS_NS)

enum { SWEEP_AT_ONCE = 256 }; /* sessions in one step of a sweep: about 100 us */

struct event_feed *event_receiver_find(const struct event_subscription *subscription,
                                       uint64_t instance)
{
    struct event_feed *feed = subscription->feeds;
    while (feed != NULL && feed->instance != instance)
        feed = feed->next;
    return feed;
}

static uint8_t copy_name(char text[NAME_BYTES_MAX], struct span from)
{
    memcpy(text, from.data, from.bytes); /* peers.h checks the length */
    return (uint8_t)from.bytes;
}

static deadline_fn wake_feed;

struct event_feed *event_receiver_get(struct event_service *events,
                                      struct event_subscription *subscription, uint64_t instance)
{
    struct event_feed *feed = event_receiver_find(subscription, instance);
    const struct node *node = peers_find(events->env.peers, instance);
    if (feed != NULL || node == NULL)
        return feed;
    feed = memory_new(&events->env.context->memory, MEMORY_TABLES, sizeof *feed);
    if (feed == NULL)
        return NULL;
    *feed = (struct event_feed){
        .deadline = deadline_make(wake_feed, events),
        .next = subscription->feeds,
        .subscription = subscription,
        .instance = instance,
    };
    feed->name_bytes = copy_name(feed->name, peers_name(node));
    feed->zone_bytes = copy_name(feed->zone, peers_zone(node));
    event_snapshot_list_init(&feed->sessions);
    subscription->feeds = feed;
    return feed;
}

static void feed_free(struct event_service *events, struct event_feed *feed)
{
    timer_wheel_cancel(events->env.context->deadlines, &feed->deadline);
    memory_free(&events->env.context->memory, MEMORY_TABLES, feed, sizeof *feed);
}

void event_receiver_clear(struct event_service *events, struct event_subscription *subscription)
{
    while (subscription->feeds != NULL) {
        struct event_feed *feed = subscription->feeds;
        subscription->feeds = feed->next;
        feed_free(events, feed);
    }
}

static const struct send_queue *queue_of(const struct event_service *events,
                                         const struct event_feed *feed)
{
    return &sessions_at(events->env.sessions, feed->subscription->session)->outbound;
}

/* Sends LISTEN. If it cannot be queued, the timer retries. */
static void send_listen(struct event_service *events, struct event_feed *feed)
{
    const struct event_subscription *subscription = feed->subscription;
    uint32_t capacity = send_queue_share_left(queue_of(events, feed), QUEUE_FOR_DEFERRABLE);
    struct listen listen = {
        .what = LISTEN_SESSION,
        .listener = subscription->listener,
        .number = subscription->number,
        .epoch = feed->epoch,
        .slice = feed->slice,
        .most = capacity > 0 ? capacity : 1,
    };
    if (feed->slice == 0) {
        listen.filter = span_of(subscription->text, subscription->filter_bytes);
        listen.keys =
            span_of(subscription->text + subscription->filter_bytes, subscription->keys_bytes);
    }
    feed->state = FEED_REQUESTED;
    uint32_t wait_ms = feed->slice == 0 ? FIRST_SLICE_MS : NEXT_SLICE_MS;
    retry_reset(&feed->request); /* `timeouts` doubles the pause beyond the usual limit */
    retry_sent(&feed->request, events->env.context, wait_ms << feed->timeouts);
    context_set_timer(events->env.context, &feed->deadline, feed->request.pause_ms * MS_NS);
    if (feed->instance == events->env.context->instance) {
        event_sender_listen(events, feed->instance, &listen);
        return;
    }
    const struct node *node = peers_find(events->env.peers, feed->instance);
    struct outgoing message = {.kind = KIND_LISTEN, .schema = &listen_schema, .fields = &listen};
    (void)peers_send(events->env.peers, node, &message);
}

void event_receiver_begin(struct event_service *events, struct event_feed *feed)
{
    if (feed->epoch > 0)
        count(events->env.context, COUNTER_session_event_resyncs);
    feed->epoch++;
    feed->slice = 0;
    feed->sequence = 0;
    feed->sweep = FEED_SWEEP_NONE;
    feed->is_gone_sent = false;
    send_listen(events, feed);
}

static void mark_lagging(struct event_service *events, struct event_feed *feed, uint64_t wait_ns)
{
    feed->state = FEED_LAGGING;
    feed->sweep = FEED_SWEEP_NONE;
    context_set_timer(events->env.context, &feed->deadline, wait_ns);
}

/* Returns whether the client has read enough for the next slice: half of the events' share. */
static bool has_capacity(const struct event_service *events, const struct event_feed *feed)
{
    const struct send_queue *queue = queue_of(events, feed);
    return queue->messages <= send_queue_share(queue->messages_max, QUEUE_FOR_DEFERRABLE) / 2 &&
           queue->bytes <= send_queue_share(queue->bytes_max, QUEUE_FOR_DEFERRABLE) / 2;
}

/* Returns whether one more event may be queued. */
static bool may_deliver(const struct event_service *events, const struct event_feed *feed,
                        size_t bytes)
{
    const struct send_queue *queue = queue_of(events, feed);
    return queue->messages == 0 ||
           (send_queue_share_left(queue, QUEUE_FOR_DEFERRABLE) > 0 &&
            queue->bytes + bytes <= send_queue_share(queue->bytes_max, QUEUE_FOR_DEFERRABLE));
}

/* Returns the event's properties. No node sends any when a node is lost or returns, so such events
 * carry the last ones delivered. */
static struct span properties_of(struct event_service *events, const struct event_feed *feed,
                                 enum event_session type, const struct session_item *item)
{
    const struct event_snapshot *snapshot = &feed->subscription->snapshot;
    uint32_t number = event_snapshot_find(snapshot, item->id);
    bool is_of_node = type == EVENT_SESSION_UNREACHABLE || type == EVENT_SESSION_GONE ||
                      type == EVENT_SESSION_REACHABLE || type == EVENT_SESSION_FAILED_OVER;
    if (!is_of_node || number == EVENT_SNAPSHOT_NONE)
        return item->properties;
    const struct event_snapshot_session *session = event_snapshot_at(snapshot, number);
    return arena_copy(&events->env.context->scratch,
                      span_of(session->retained, session->retained_bytes));
}

/* Sends an event to the client. Returns false, and sends nothing, if its queue is too full. */
static bool deliver_event(struct event_service *events, struct event_feed *feed,
                          enum event_session type, const struct session_item *item, bool is_resync)
{
    struct event_subscription *subscription = feed->subscription;
    if (subscription->is_over)
        return true; /* the client has its ERROR */
    struct span properties = properties_of(events, feed, type, item);
    if (!may_deliver(events, feed, properties.bytes))
        return false;
    struct event event = {
        .what = LISTEN_SESSION,
        .event = (uint8_t)type,
        .node = span_of(feed->name, feed->name_bytes),
        .zone = span_of(feed->zone, feed->zone_bytes),
        .instance = feed->instance,
        .sequence = ++subscription->sequence,
        .session = item->id,
        .state = item->state,
        .reason = item->reason,
        .is_resync = is_resync,
    };
    struct outgoing message = {
        .kind = KIND_EVENT,
        .correlation = subscription->correlation,
        .schema = &event_schema,
        .fields = &event,
        .body = properties,
        .consumes_credit = true,
    };
    count(events->env.context, COUNTER_session_events_told);
    sessions_send(events->env.sessions, sessions_at(events->env.sessions, subscription->session),
                  &message);
    return true;
}

static void forget_session(struct event_service *events, struct event_feed *feed, uint32_t number)
{
    if (feed->swept == number)
        feed->swept = event_snapshot_at(&feed->subscription->snapshot, number)->next;
    event_snapshot_remove(&feed->subscription->snapshot, number);
    events->subscriptions->seen--;
}

/* Adds a session to the snapshot. Beyond the limit, ends the subscription and returns false. */
static bool remember_session(struct event_service *events, struct event_feed *feed,
                             const struct session_item *item)
{
    struct event_snapshot *snapshot = &feed->subscription->snapshot;
    uint32_t number = events->subscriptions->seen < EVENT_SUBSCRIPTIONS_SEEN_MAX
                          ? event_snapshot_add(snapshot, &feed->sessions, item->id)
                          : EVENT_SNAPSHOT_NONE;
    if (number == EVENT_SNAPSHOT_NONE) {
        event_subscriptions_fail(events, feed->subscription, ERROR_LIMIT_REACHED,
                                 "the listeners on this node track more sessions than the limit "
                                 "(1,048,576): narrow the filter");
        return false;
    }
    events->subscriptions->seen++;
    struct event_snapshot_session *session = event_snapshot_at(snapshot, number);
    session->state = item->state;
    session->seen = feed->epoch;
    session->hosts = item->hosts;
    event_snapshot_store(&feed->subscription->snapshot, number, item->properties);
    return true;
}

static bool deliver_state(struct event_service *events, struct event_feed *feed, uint32_t number,
                          const struct session_item *item, bool is_resync)
{
    struct event_snapshot_session *session =
        event_snapshot_at(&feed->subscription->snapshot, number);
    bool is_away = item->state == SESSION_DISCONNECTED;
    if (session->state == item->state)
        return true;
    if (!deliver_event(events, feed,
                       is_away ? EVENT_SESSION_DISCONNECTED : EVENT_SESSION_RECONNECTED, item,
                       is_resync))
        return false;
    session->state = item->state;
    return true;
}

static bool deliver_properties(struct event_service *events, struct event_feed *feed,
                               uint32_t number, const struct session_item *item, bool is_resync)
{
    if (event_snapshot_is_current(&feed->subscription->snapshot, number, item->properties))
        return true;
    if (!deliver_event(events, feed, EVENT_SESSION_UPDATED, item, is_resync))
        return false;
    event_snapshot_store(&feed->subscription->snapshot, number, item->properties);
    return true;
}

/* Reports that a session is back, if it was reported unreachable or gone. */
static bool deliver_reachable(struct event_service *events, struct event_feed *feed,
                              uint32_t number, const struct session_item *item)
{
    struct event_snapshot_session *session =
        event_snapshot_at(&feed->subscription->snapshot, number);
    struct session_item plain = {.id = item->id, .state = item->state};
    if (session->reach == EVENT_SNAPSHOT_REACHABLE)
        return true;
    if (!deliver_event(events, feed, EVENT_SESSION_REACHABLE, &plain, false))
        return false;
    session->reach = EVENT_SNAPSHOT_REACHABLE;
    return true;
}

/* Reports a failover to this feed's node, and moves the session from its former feed. */
static bool deliver_failover(struct event_service *events, struct event_feed *feed, uint32_t number,
                             const struct session_item *item)
{
    struct event_snapshot *snapshot = &feed->subscription->snapshot;
    struct session_item plain = {.id = item->id, .state = item->state};
    if (!deliver_event(events, feed, EVENT_SESSION_FAILED_OVER, &plain, false))
        return false;
    event_snapshot_at(snapshot, number)->reach = EVENT_SNAPSHOT_REACHABLE;
    event_snapshot_move(snapshot, &feed->sessions, number);
    return true;
}

/* Applies an item for a session that is in the snapshot. */
static bool update_known(struct event_service *events, struct event_feed *feed, uint32_t number,
                         const struct session_item *item)
{
    bool is_resync = item->event == EVENT_SESSION_OPENED || item->event == EVENT_SESSION_ENTERED;
    if (!deliver_reachable(events, feed, number, item))
        return false;
    event_snapshot_at(&feed->subscription->snapshot, number)->seen = feed->epoch;
    event_snapshot_at(&feed->subscription->snapshot, number)->hosts = item->hosts;
    return deliver_state(events, feed, number, item, is_resync) &&
           deliver_properties(events, feed, number, item, is_resync);
}

/* Returns whether the item comes from a node that the session has left. Both nodes report a session
 * while it moves, and their feeds are not ordered. */
static bool is_outdated(const struct event_snapshot_session *session,
                        const struct session_item *item)
{
    return item->hosts != 0 && item->hosts < session->hosts &&
           CONTAINER_OF(session->list, struct event_feed, sessions)->state != FEED_LOST;
}

/* Applies one item. Returns false if the client's queue is too full. */
static bool apply_item(struct event_service *events, struct event_feed *feed,
                       const struct session_item *item, bool is_resync)
{
    struct event_snapshot *snapshot = &feed->subscription->snapshot;
    uint32_t number = event_snapshot_find(snapshot, item->id);
    bool is_there = number != EVENT_SNAPSHOT_NONE;
    bool is_over = item->event == EVENT_SESSION_CLOSED || item->event == EVENT_SESSION_LEFT;
    if (is_there && event_snapshot_at(snapshot, number)->list != &feed->sessions) {
        const struct event_snapshot_session *known = event_snapshot_at(snapshot, number);
        bool has_arrived = item->event == EVENT_SESSION_LEFT && item->hosts > known->hosts;
        if ((is_over && !has_arrived) || is_outdated(known, item))
            return true; /* it has moved to another node, and lives there */
        if (!deliver_failover(events, feed, number, item))
            return false;
    }
    switch ((enum event_session)item->event) {
    case EVENT_SESSION_OPENED:
    case EVENT_SESSION_ENTERED:
    case EVENT_SESSION_UPDATED:
        if (is_there)
            return update_known(events, feed, number, item);
        if (is_resync && tombstones_has(&events->env, item->id))
            return true; /* a node that has returned lists its copy until it sees the close */
        if (!deliver_event(events, feed,
                           item->event == EVENT_SESSION_UPDATED ? EVENT_SESSION_ENTERED
                                                                : (enum event_session)item->event,
                           item, is_resync))
            return false;
        (void)remember_session(events, feed, item);
        return true;
    case EVENT_SESSION_DISCONNECTED:
    case EVENT_SESSION_RECONNECTED:
        return !is_there || update_known(events, feed, number, item);
    case EVENT_SESSION_CLOSED:
    case EVENT_SESSION_LEFT:
        if (is_there && !deliver_event(events, feed, (enum event_session)item->event, item, false))
            return false;
        if (is_there)
            forget_session(events, feed, number);
        return true;
    case EVENT_SESSION_UNREACHABLE: /* only this node makes these */
    case EVENT_SESSION_REACHABLE:
    case EVENT_SESSION_FAILED_OVER:
    case EVENT_SESSION_GONE:
        return true;
    }
    return true; /* of a later version */
}

/* Applies the items of an event. Returns false if they are malformed. */
static bool apply_items(struct event_service *events, struct event_feed *feed, struct span items,
                        bool is_resync)
{
    struct session_item item;
    enum error error;
    while (schema_group_next(&session_item_schema, &items, &item, &error)) {
        if (feed->subscription->is_over)
            return true;
        if (!apply_item(events, feed, &item, is_resync)) {
            mark_lagging(events, feed, LAGGING_WAIT_NS);
            return true;
        }
    }
    return error == ERROR_OK;
}

static void sweep_begin(struct event_service *events, struct event_feed *feed,
                        enum event_feed_sweep sweep)
{
    feed->sweep = sweep;
    feed->swept = feed->sessions.first;
    context_set_timer(events->env.context, &feed->deadline, 0);
}

/* Requests the next slice, or goes LIVE after the last one. */
static void slice_done(struct event_service *events, struct event_feed *feed, bool is_last)
{
    if (is_last) {
        feed->state = FEED_LIVE;
        feed->timeouts = 0;
        timer_wheel_cancel(events->env.context->deadlines, &feed->deadline);
        if (feed->epoch > 1)
            sweep_begin(events, feed, FEED_SWEEP_UNSEEN);
        return;
    }
    feed->slice++;
    bool is_here = feed->instance == events->env.context->instance;
    if (has_capacity(events, feed) && !is_here) {
        send_listen(events, feed);
        return;
    }
    feed->state = FEED_FULL;
    context_set_timer(events->env.context, &feed->deadline,
                      0); /* from this node one slice a tick; see also has_capacity */
}

enum error event_receiver_event(struct event_service *events, struct event_feed *feed,
                                const struct event *event, struct span items)
{
    bool is_current =
        event->epoch == feed->epoch && feed->state != FEED_LAGGING && feed->state != FEED_LOST;
    if (!is_current && feed->state == FEED_LIVE)
        mark_lagging(events, feed, LAGGING_WAIT_NS); /* set back to an older epoch: see above */
    if (!is_current)
        return ERROR_OK; /* sent before the stream restarted */
    if (event->sequence != feed->sequence + 1) {
        mark_lagging(events, feed, 0);
        return ERROR_OK;
    }
    feed->sequence = event->sequence;
    if (!apply_items(events, feed, items, event->is_slice && feed->epoch > 1)) {
        mark_lagging(events, feed, LAGGING_WAIT_NS);
        return ERROR_INVALID_MESSAGE;
    }
    bool is_active = !feed->subscription->is_over && feed->state != FEED_LAGGING;
    if (event->is_slice && is_active)
        slice_done(events, feed, event->is_last);
    return ERROR_OK;
}

/* Reports a session that the last slices lacked as left or closed, according to the directory. The
 * event with the reason was lost. */
static bool deliver_unseen(struct event_service *events, struct event_feed *feed, uint32_t number)
{
    const struct event_snapshot_session *session =
        event_snapshot_at(&feed->subscription->snapshot, number);
    struct session_item item = {.id = session->id, .state = SESSION_CLOSED};
    bool is_host_down;
    if (session->seen == feed->epoch)
        return true;
    bool is_there =
        directory_find_session(events->env.directory, item.id, &is_host_down) != 0 && !is_host_down;
    if (is_there)
        item.state = session->state;
    if (!deliver_event(events, feed, is_there ? EVENT_SESSION_LEFT : EVENT_SESSION_CLOSED, &item,
                       true))
        return false;
    forget_session(events, feed, number);
    return true;
}

static bool deliver_lost(struct event_service *events, struct event_feed *feed, uint32_t number,
                         enum event_snapshot_reach reach)
{
    struct event_snapshot_session *session =
        event_snapshot_at(&feed->subscription->snapshot, number);
    struct session_item item = {.id = session->id, .state = session->state};
    if (tombstones_has(&events->env, item.id)) { /* no feed may have had it when it was closed */
        item.state = SESSION_CLOSED;
        item.reason = CLOSE_REASON_CLOSED_BY_CONTROLLER;
        if (!deliver_event(events, feed, EVENT_SESSION_CLOSED, &item, true))
            return false;
        forget_session(events, feed, number);
        return true;
    }
    if (session->reach >= reach) /* already reported when the node was first lost */
        return true;
    if (!deliver_event(events, feed,
                       reach == EVENT_SNAPSHOT_GONE ? EVENT_SESSION_GONE
                                                    : EVENT_SESSION_UNREACHABLE,
                       &item, false))
        return false;
    session->reach = (uint8_t)reach;
    return true;
}

/* Reports a lost node's session as gone, unless the directory has it on a live node. That node's
 * report was then overtaken by one without an epoch, or the session does not match the filter
 * there. A resync of its feed settles which. */
static bool deliver_gone(struct event_service *events, struct event_feed *feed, uint32_t number)
{
    struct event_snapshot_session *session =
        event_snapshot_at(&feed->subscription->snapshot, number);
    struct event_feed *host = event_receiver_find(
        feed->subscription, directory_locate(events->env.directory, session->id).instance);
    uint32_t next = session->next;
    if (host == NULL || host->state == FEED_LOST)
        return deliver_lost(events, feed, number, EVENT_SNAPSHOT_GONE);
    if (!deliver_failover(events, host, number,
                          &(struct session_item){.id = session->id, .state = session->state}))
        return false;
    session->seen = 0;
    feed->swept = next;
    mark_lagging(events, host, LAGGING_WAIT_NS);
    return true;
}

static bool sweep_session(struct event_service *events, struct event_feed *feed, uint32_t number)
{
    switch (feed->sweep) {
    case FEED_SWEEP_UNSEEN:
        return deliver_unseen(events, feed, number);
    case FEED_SWEEP_UNREACHABLE:
        return deliver_lost(events, feed, number, EVENT_SNAPSHOT_UNREACHABLE);
    case FEED_SWEEP_GONE:
        return deliver_gone(events, feed, number);
    case FEED_SWEEP_NONE:
        break;
    }
    return true;
}

/* The lost node would have closed its sessions by then, if it has the same configuration. */
static uint64_t gone_after_ns(const struct event_service *events)
{
    return events->env.context->config->session_reconnect_ms * MS_NS;
}

static void sweep_done(struct event_service *events, struct event_feed *feed)
{
    enum event_feed_sweep done = feed->sweep;
    feed->sweep = FEED_SWEEP_NONE;
    if (done == FEED_SWEEP_UNREACHABLE) {
        uint64_t gone_ns = feed->lost_ns + gone_after_ns(events);
        uint64_t now_ns = events->env.context->now_ns;
        context_set_timer(events->env.context, &feed->deadline,
                          gone_ns > now_ns ? gone_ns - now_ns : 0);
    } else if (done == FEED_SWEEP_GONE) {
        feed->is_gone_sent = true;
        context_set_timer(events->env.context, &feed->deadline, FORGET_NS);
    } else {
        /* While this feed lagged, its node may have adopted and closed sessions of a lost one. */
        for (struct event_feed *lost = feed->subscription->feeds; lost != NULL; lost = lost->next) {
            if (lost->state == FEED_LOST && !lost->is_gone_sent && lost->sweep != FEED_SWEEP_GONE)
                sweep_begin(events, lost, FEED_SWEEP_UNREACHABLE);
        }
    }
}

static void sweep_step(struct event_service *events, struct event_feed *feed)
{
    struct event_snapshot *snapshot = &feed->subscription->snapshot;
    for (int i = 0; i < SWEEP_AT_ONCE && feed->swept != EVENT_SNAPSHOT_NONE; i++) {
        uint32_t number = feed->swept;
        if (event_snapshot_at(snapshot, number)->list !=
            &feed->sessions) { /* it has moved to another node */
            feed->swept = feed->sessions.first;
            continue;
        }
        if (!sweep_session(events, feed, number)) {
            context_set_timer(events->env.context, &feed->deadline, LAGGING_WAIT_NS);
            return;
        }
        if (feed->swept == number)
            feed->swept = event_snapshot_at(snapshot, number)->next;
    }
    if (feed->swept == EVENT_SNAPSHOT_NONE)
        sweep_done(events, feed);
    else
        context_set_timer(events->env.context, &feed->deadline, 0);
}

void event_receiver_lost(struct event_service *events, struct event_feed *feed)
{
    if (feed->state == FEED_LOST)
        return;
    feed->lost_ns = events->env.context->now_ns;
    feed->state = FEED_LOST;
    sweep_begin(events, feed, FEED_SWEEP_UNREACHABLE);
}

static void feed_remove(struct event_service *events, struct event_feed *feed)
{
    struct event_feed **at = &feed->subscription->feeds;
    while (feed->sessions.first != EVENT_SNAPSHOT_NONE)
        forget_session(events, feed, feed->sessions.first);
    while (*at != feed)
        at = &(*at)->next;
    *at = feed->next;
    feed_free(events, feed);
}

static void feed_due(struct event_service *events, struct event_feed *feed)
{
    if (feed->sweep != FEED_SWEEP_NONE) {
        sweep_step(events, feed);
        return;
    }
    switch (feed->state) {
    case FEED_REQUESTED: /* no reply came */
        if (!retry_is_due(&feed->request, events->env.context)) {
            context_set_timer(events->env.context, &feed->deadline, OVERLOADED_WAIT_NS);
            break;
        }
        feed->timeouts += feed->timeouts < DOUBLINGS_MAX;
        event_receiver_begin(events, feed);
        break;
    case FEED_FULL:
        if (has_capacity(events, feed))
            send_listen(events, feed);
        else
            context_set_timer(events->env.context, &feed->deadline, FULL_WAIT_NS);
        break;
    case FEED_LAGGING:
        if (has_capacity(events, feed))
            event_receiver_begin(events, feed);
        else
            context_set_timer(events->env.context, &feed->deadline, LAGGING_WAIT_NS);
        break;
    case FEED_LOST:
        if (feed->is_gone_sent)
            feed_remove(events, feed);
        else
            sweep_begin(events, feed, FEED_SWEEP_GONE);
        break;
    case FEED_LIVE:
        break;
    }
}

static void wake_feed(struct deadline *due)
{
    struct event_feed *feed = CONTAINER_OF(due, struct event_feed, deadline);
    if (!feed->subscription->is_over)
        feed_due(due->owner, feed);
}
