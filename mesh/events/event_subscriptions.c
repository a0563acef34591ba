/* event_subscriptions.c - creates subscriptions and routes events to their feeds.
 *
 *     LISTEN -> validate keys, filter and limits -> entry in the log -> DONE
 *     EVENT with epoch 0: the node requests the filter -> its feed starts
 *     EVENT                                            -> its feed
 *
 * (E1) a subscription that is not over is in the log, under its number, and belongs to an open
 *      local session
 * (E2) nothing is freed while a feed runs: a failed subscription is only marked, and released
 *      between two inputs */
#include "mesh/events/event_subscriptions.h"

#include "mesh/filter/filter.h"

bool event_subscriptions_init(struct event_service *events)
{
    struct memory *memory = &events->env.context->memory;
    struct event_subscriptions *all = memory_new(memory, MEMORY_TABLES, sizeof *all);
    events->subscriptions = all;
    if (all != NULL)
        all->records =
            records_new(memory, sizeof(struct event_subscription), EVENT_SUBSCRIPTIONS_MAX);
    return all != NULL && all->records != NULL;
}

static void free_text(struct event_service *events, struct event_subscription *subscription)
{
    size_t bytes = (size_t)subscription->filter_bytes + subscription->keys_bytes;
    memory_free(&events->env.context->memory, MEMORY_TABLES, subscription->text, bytes);
}

static void release_subscription(struct event_service *events,
                                 struct event_subscription *subscription)
{
    event_receiver_clear(events, subscription);
    events->subscriptions->seen -= subscription->snapshot.by_id.count;
    event_snapshot_clear(&subscription->snapshot);
    free_text(events, subscription);
    records_release(events->subscriptions->records, subscription);
}

static struct event_subscription *subscription_next(const struct event_service *events,
                                                    const struct event_subscription *after)
{
    return records_next(events->subscriptions->records, after);
}

void event_subscriptions_clear(struct event_service *events)
{
    struct event_subscriptions *all = events->subscriptions;
    struct event_subscription *subscription = NULL;
    if (all == NULL)
        return;
    while (all->records != NULL && (subscription = subscription_next(events, subscription)) != NULL)
        release_subscription(events, subscription);
    records_destroy(&all->records);
    memory_free(&events->env.context->memory, MEMORY_TABLES, all, sizeof *all);
    events->subscriptions = NULL;
}

struct event_subscription *event_subscriptions_find(const struct event_service *events,
                                                    const struct session *session)
{
    struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        if (subscription->session == session->slot && !subscription->is_over)
            return subscription;
    }
    return NULL;
}

static struct event_subscription *subscription_of(const struct event_service *events,
                                                  struct session_id listener, uint64_t number)
{
    struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        if (subscription->number == number && !subscription->is_over)
            return session_id_equal(subscription->listener, listener) ? subscription : NULL;
    }
    return NULL;
}

static void set_refusal(struct client_error *refusal, enum error code, const char *text)
{
    *refusal = (struct client_error){.code = (uint16_t)code, .text = span_text(text)};
}

static void validate_filter(struct event_service *events, struct span text,
                            struct client_error *refusal)
{
    struct filter *filter = NULL;
    struct diagnostics diagnostics;
    if (filter_parse_shared(events->env.filters, events->env.context->now_ns, text, &filter,
                            &diagnostics) == ERROR_INVALID_FILTER) {
        *refusal = filter_diagnostics_first(&diagnostics);
        refusal->text = arena_copy(&events->env.context->scratch, refusal->text);
    } else if (filter == NULL) {
        set_refusal(refusal, ERROR_LIMIT_REACHED,
                    "the node lacks the memory or CPU budget for the filter now; try again");
    }
    filter_destroy(&filter);
}

/* Sets *refusal if the LISTEN is refused. */
static void validate_listen(struct event_service *events, bool is_another,
                            const struct listen *listen, struct client_error *refusal)
{
    struct property_keys keys;
    if (properties_keys_parse(&keys, listen->keys) != ERROR_OK)
        set_refusal(refusal, ERROR_INVALID_ARGUMENT, "more property keys than a session can have");
    else if (is_another && records_count(events->subscriptions->records) == EVENT_SUBSCRIPTIONS_MAX)
        set_refusal(
            refusal, ERROR_LIMIT_REACHED,
            "this node has reached its limit of 256 session event listeners; use another node");
    else if (is_another &&
             directory_listeners(events->env.directory) >= EVENT_SUBSCRIPTIONS_MESH_MAX)
        set_refusal(refusal, ERROR_LIMIT_REACHED,
                    "the cluster has reached its limit of 1,024 session event listeners");
    else
        validate_filter(events, listen->filter, refusal);
}

/* Copies filter and keys. Returns false if memory is used up. */
static bool copy_text(struct event_service *events, struct event_subscription *subscription,
                      const struct listen *listen)
{
    size_t bytes = listen->filter.bytes + listen->keys.bytes;
    subscription->text = memory_new(&events->env.context->memory, MEMORY_TABLES, bytes);
    if (subscription->text == NULL)
        return false;
    subscription->filter_bytes = (uint32_t)listen->filter.bytes;
    subscription->keys_bytes = (uint32_t)listen->keys.bytes;
    memcpy(subscription->text, listen->filter.data, listen->filter.bytes);
    if (listen->keys.bytes > 0)
        memcpy(subscription->text + listen->filter.bytes, listen->keys.data, listen->keys.bytes);
    return true;
}

/* Makes the subscription and writes it into the log. Returns false if memory is used up, or if the
 * session has as many entries there as it may. */
static bool add_subscription(struct event_service *events, const struct session *session,
                             uint64_t correlation, const struct listen *listen)
{
    struct event_subscriptions *all = events->subscriptions;
    struct event_subscription *subscription = records_take(all->records);
    require(subscription != NULL); /* see validate_listen */
    *subscription = (struct event_subscription){
        .record = subscription->record,
        .session = session->slot,
        .listener = session->id,
        .correlation = correlation,
        .number = all->numbers + 1,
    };
    if (!copy_text(events, subscription, listen) ||
        directory_listener_registered(events->env.directory, session->id, subscription->number) !=
            ERROR_OK) {
        free_text(events, subscription);
        records_release(all->records, subscription);
        return false;
    }
    all->numbers++;
    event_snapshot_init(&subscription->snapshot, &events->env.context->memory,
                        random_u64(&events->env.context->random), &all->retained_bytes);
    return true;
}

void event_subscriptions_listen(struct event_service *events, struct session *session,
                                uint64_t correlation, const struct listen *listen)
{
    struct client_error refusal = {.code = ERROR_OK};
    validate_listen(events, event_subscriptions_find(events, session) == NULL, listen, &refusal);
    if (refusal.code == ERROR_OK)
        event_subscriptions_forget(events, session);
    if (refusal.code == ERROR_OK && !add_subscription(events, session, correlation, listen))
        set_refusal(&refusal, ERROR_LIMIT_REACHED, "no memory for one more listener");
    if (refusal.code == ERROR_OK)
        sessions_send_done(events->env.sessions, session, correlation);
    else
        sessions_send_error_at(events->env.sessions, session, correlation, &refusal);
}

void event_subscriptions_forget(struct event_service *events, const struct session *session)
{
    struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        if (subscription->session != session->slot)
            continue;
        if (!subscription->is_over)
            directory_listener_removed(events->env.directory, subscription->listener);
        release_subscription(events, subscription);
    }
}

void event_subscriptions_fail(struct event_service *events, struct event_subscription *subscription,
                              enum error code, const char *text)
{
    struct session *session = sessions_at(events->env.sessions, subscription->session);
    if (subscription->is_over)
        return;
    subscription->is_over = true;
    count(events->env.context, COUNTER_session_listeners_ended);
    directory_listener_removed(events->env.directory, subscription->listener);
    sessions_send_error(events->env.sessions, session, subscription->correlation, code,
                        span_text(text));
}

void event_subscriptions_update(struct event_service *events)
{
    struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        if (subscription->is_over)
            release_subscription(events, subscription);
    }
}

/* The node cannot evaluate the filter. */
static void handle_refusal(struct event_service *events, struct event_subscription *subscription,
                           uint16_t code)
{
    if (code == ERROR_INVALID_FILTER)
        event_subscriptions_fail(
            events, subscription, ERROR_INVALID_FILTER,
            "a node of the cluster does not support the filter; it may run an older version");
    else
        event_subscriptions_fail(
            events, subscription, ERROR_LIMIT_REACHED,
            "a node of the cluster can't serve another listener, or its filter is too expensive");
}

enum error event_subscriptions_event(struct event_service *events, uint64_t instance,
                                     const struct event *event, struct span items)
{
    struct event_subscription *subscription =
        subscription_of(events, event->session, event->number);
    if (event->what != LISTEN_SESSION)
        return ERROR_INVALID_MESSAGE;
    if (subscription == NULL)
        return ERROR_OK; /* sent before the node knew that it ended */
    if (event->code != ERROR_OK) {
        handle_refusal(events, subscription, event->code);
        return ERROR_OK;
    }
    struct event_feed *feed = event_receiver_find(subscription, instance);
    if (event->epoch != 0 && feed != NULL)
        return event_receiver_event(events, feed, event, items);
    /* The node requests the filter, or continues a stream whose feed was removed here. */
    feed = event_receiver_get(events, subscription, instance);
    if (feed == NULL)
        event_subscriptions_fail(events, subscription, ERROR_LIMIT_REACHED,
                                 "no memory to follow one more node");
    else if (feed->state != FEED_REQUESTED || feed->epoch == 0)
        event_receiver_begin(events, feed); /* else the filter is on its way */
    return ERROR_OK;
}

void event_subscriptions_node_joined(struct event_service *events, uint64_t instance)
{
    struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        struct event_feed *feed =
            subscription->is_over ? NULL : event_receiver_find(subscription, instance);
        if (feed != NULL && feed->state == FEED_LOST)
            event_receiver_begin(events, feed);
    }
}

void event_subscriptions_node_gone(struct event_service *events, uint64_t instance)
{
    struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        struct event_feed *feed =
            subscription->is_over ? NULL : event_receiver_find(subscription, instance);
        if (feed != NULL)
            event_receiver_lost(events, feed);
    }
}

void event_subscriptions_check(const struct event_service *events)
{
    uint32_t seen = 0;
    size_t retained_bytes = 0;
    const struct event_subscription *subscription = NULL;
    while ((subscription = subscription_next(events, subscription)) != NULL) {
        uint32_t listed = 0;
        for (const struct event_feed *feed = subscription->feeds; feed != NULL; feed = feed->next)
            listed += feed->sessions.count;
        require(listed == subscription->snapshot.by_id.count);
        require(!subscription->is_over && subscription->number <= events->subscriptions->numbers);
        seen += listed;
        retained_bytes += event_snapshot_retained_bytes(&subscription->snapshot);
    }
    require(seen == events->subscriptions->seen);
    require(retained_bytes == events->subscriptions->retained_bytes);
    records_check(events->subscriptions->records);
}

bool event_subscriptions_has(struct event_service *events, const struct session *session)
{
    return event_subscriptions_find(events, session) != NULL;
}
