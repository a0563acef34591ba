/* missing_topics.c - routes and coalesces the notices. A disconnected handler is selected only if
 * there is no other; the notice then waits in its queue.
 *
 * Only a handler's own node knows whether its queue has space. It returns a notice that does not
 * fit, and the subscriber's node then pauses its notices for that handler:
 *
 *     subscriber's node                              handler's node
 *         MISSING_TOPIC                      ------>   the queue is half full
 *         the subscription joins a waitlist  <------   MISSING_TOPIC, with is_returned
 *         MISSING_TOPIC, after PAUSE_NS      ------>   queued for the handler
 *
 * Notices have no answer, so the subscriber's node remembers to which registration it has reported
 * each subscription, until a value arrives. If that registration is lost, they join a waitlist.
 *
 * The handler may fail to create the topic, or the topic may be removed at once. Its node therefore
 * also returns the last notice that it has coalesced, when the quiet second is over.
 *
 * A subscription without a handler, or without the permission to read, is unreported. All of these
 * are reviewed after a change that may have ended that.
 *
 * (M1) While there is a waitlist or a review, the timer is set. The same holds for loss_check with
 *      reports, unreported subscriptions and coalesced notices. */
#include "mesh/requests/missing_topics.h"

#include "mesh/base/strbuf.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_select.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/registrations.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/client_events.h"
#include "mesh/topics/internal.h"
#include "mesh/topics/read/subscribers.h"
#include "proto/missing.h"
#include "proto/path.h"
#include "proto/request.h"
#include "proto/selector.h"

/* Waiting subscriptions are reported at up to 50,000 a second, in slices of about a millisecond. */
#define RETRY_NS (10 * MS_NS)
enum { RETRY_NOTICES = 512 };

/* A handler that has stopped reading costs one slice of returned notices per pause. */
#define PAUSE_NS (200 * MS_NS)

/* Notices have no answer, so a handler that hangs shows only in its queue and its heartbeats. It
 * has stalled if a message has waited this long for credit, or if nothing has followed a notice. */
enum { STALLED_MS = 3000 };
#define STALL_CHECK_NS (1000 * MS_NS)

/* The subscriptions that wait for one handler, oldest first. */
struct waitlist {
    struct list_node node;
    struct session_id handler;
    struct list subscriptions;
    uint64_t paused_until_ns;
    bool is_for_move; /* `handler` is the pseudo-session of an announcement (moving_handlers.h) */
};

/* The subscriptions that were reported to one registration. */
struct report {
    struct list_node node;
    struct session_id handler;
    uint64_t number;    /* see struct handler */
    size_t path_bytes;  /* the registration's path is this much of each selector */
    uint64_t repeat_ns; /* once the registration is lost: when they may be reported again */
    uint64_t since_ns;  /* when it began, or was last repeated after a node's return */
    struct list subscriptions;
};

/* Nodes drop the notices of a member that they consider dead, and learn of its return by then. */
#define REJOIN_NS (1000 * MS_NS)

#define LOSS_CHECK_NS (500 * MS_NS)

struct recent_selector {
    struct hashmap_key key;
    uint64_t notified_ns;
    struct session_id waiting; /* the subscriber of the last merged notice, until it is returned */
    uint32_t coalesced;        /* notices merged since then */
    uint16_t bytes;            /* 0: unused */
    uint8_t text[PATH_BYTES_MAX];
};

struct missing_topics {
    struct context *context;
    struct recent_selector *recent;
    uint32_t next; /* the next one to overwrite */
    struct hashmap by_selector;
    struct list waitlists; /* few, because each stands for a handler with a long queue */
    struct deadline deadline;
    struct deadline stall_check; /* set while notices may be queued for a local handler */
    struct list reports;
    struct deadline loss_check;
    struct list unreported;
    uint32_t unreviewed;       /* so many of the first ones remain in the current review */
    uint64_t reviewed_changes; /* directory_handler_changes when it began; 0: another one is due */
};

static deadline_fn retry_waiting, relieve_stalled, check_reports;

static void free_report(struct missing_topics *missing, struct report *report)
{
    subscription_index_move_waitlist(&report->subscriptions, NULL);
    list_remove(&missing->reports, &report->node);
    memory_free(&missing->context->memory, MEMORY_TABLES, report, sizeof *report);
}

static struct subscription_entry *first_waiting(const struct waitlist *waitlist)
{
    return LIST_ITEM(waitlist->subscriptions.first, struct subscription_entry, in_waitlist);
}

static struct waitlist *find_waitlist(const struct missing_topics *missing,
                                      struct session_id handler)
{
    for (struct list_node *at = missing->waitlists.first; at != NULL; at = at->next) {
        struct waitlist *waitlist = CONTAINER_OF(at, struct waitlist, node);
        if (session_id_equal(waitlist->handler, handler))
            return waitlist;
    }
    return NULL;
}

static struct waitlist *pop_waitlist(struct missing_topics *missing)
{
    struct list_node *first = missing->waitlists.first;
    require(first != NULL);
    list_remove(&missing->waitlists, first);
    return CONTAINER_OF(first, struct waitlist, node);
}

struct missing_topics *missing_topics_new(struct requests *requests)
{
    struct context *context = requests->env.context;
    struct memory *memory = &context->memory;
    struct missing_topics *missing = memory_new(memory, MEMORY_TABLES, sizeof *missing);
    if (missing == NULL)
        return NULL;
    *missing = (struct missing_topics){
        .context = context,
        .stall_check = deadline_make(relieve_stalled, requests),
        .loss_check = deadline_make(check_reports, requests),
        .deadline = deadline_make(retry_waiting, requests),
        .recent = memory_new(memory, MEMORY_TABLES, MISSING_MAX * sizeof(struct recent_selector)),
    };
    hashmap_init(&missing->by_selector, memory, MEMORY_TABLES, random_u64(&context->random));
    if (missing->recent == NULL || !hashmap_reserve(&missing->by_selector, MISSING_MAX))
        missing_topics_destroy(&missing);
    return missing;
}

void missing_topics_destroy(struct missing_topics **missing)
{
    struct missing_topics *self = *missing;
    if (self == NULL)
        return;
    struct memory *memory = &self->context->memory;
    timer_wheel_cancel(self->context->deadlines, &self->deadline);
    timer_wheel_cancel(self->context->deadlines, &self->stall_check);
    timer_wheel_cancel(self->context->deadlines, &self->loss_check);
    subscription_index_move_waitlist(&self->unreported, NULL);
    while (self->reports.first != NULL)
        free_report(self, CONTAINER_OF(self->reports.first, struct report, node));
    while (self->waitlists.count > 0) {
        struct waitlist *waitlist = pop_waitlist(self);
        subscription_index_move_waitlist(&waitlist->subscriptions, NULL);
        memory_free(memory, MEMORY_TABLES, waitlist, sizeof *waitlist);
    }
    hashmap_clear(&self->by_selector);
    memory_free(memory, MEMORY_TABLES, self->recent, MISSING_MAX * sizeof(struct recent_selector));
    memory_free(memory, MEMORY_TABLES, self, sizeof *self);
    *missing = NULL;
}

/* Returns the record of that selector; makes a new one if there is none. */
static struct recent_selector *get_recent(struct missing_topics *missing, struct span selector,
                                          bool *is_new)
{
    struct hashmap_key key = hashmap_key_of_bytes(&missing->by_selector, selector);
    uint32_t slot = hashmap_get(&missing->by_selector, key);
    struct recent_selector *recent = slot == HASHMAP_NONE ? NULL : &missing->recent[slot];
    *is_new = slot == HASHMAP_NONE || !span_equal(span_of(recent->text, recent->bytes), selector);
    if (!*is_new)
        return recent;
    if (slot == HASHMAP_NONE) {
        slot = missing->next;
        missing->next = slot + 1 == MISSING_MAX ? 0 : slot + 1;
        recent = &missing->recent[slot];
        if (recent->bytes > 0)
            (void)hashmap_remove(&missing->by_selector, recent->key);
        require(hashmap_put(&missing->by_selector, key, slot)); /* reserved for all */
    }
    *recent = (struct recent_selector){.key = key, .bytes = (uint16_t)selector.bytes};
    memcpy(recent->text, selector.data, selector.bytes);
    return recent;
}

static enum error send_notice(struct send_queue *queue, const struct missing_topic *fields,
                              struct span properties)
{
    struct outgoing message = {
        .kind = KIND_MISSING_TOPIC,
        .schema = &missing_topic_schema,
        .fields = fields,
        .body = properties,
        .consumes_credit = true,
    };
    return send_queue_send(queue, &message);
}

/* Sets a timer unless it is running. */
static void arm_timer(struct context *context, struct deadline *deadline, uint64_t wait_ns)
{
    if (!timer_wheel_is_set(deadline))
        context_set_timer(context, deadline, wait_ns);
}

static void keep_unreported(struct missing_topics *missing, struct subscription_entry *subscription)
{
    if (subscription == NULL)
        return;
    subscription_index_set_waitlist(subscription, &missing->unreported);
    arm_timer(missing->context, &missing->loss_check, LOSS_CHECK_NS);
}

/* Sends the notice to the handler, unless it got the same one within MISSING_QUIET_NS. */
static void notify_handler(struct requests *requests, struct session_id handler,
                           const struct missing_topic *notice, struct span properties)
{
    struct context *context = requests->env.context;
    struct session *session = sessions_find(requests->env.sessions, handler);
    bool is_new;
    require(session != NULL); /* handler_select_find checked it */
    struct recent_selector *recent = get_recent(requests->missing, notice->selector, &is_new);
    bool is_quiet = !is_new && context->now_ns - recent->notified_ns < MISSING_QUIET_NS;
    if (is_quiet) {
        recent->coalesced += recent->coalesced < UINT32_MAX;
        recent->waiting = notice->session;
        count(context, COUNTER_missing_topics_coalesced);
        arm_timer(context, &requests->missing->loss_check, LOSS_CHECK_NS);
        return;
    }
    struct missing_topic fields = *notice;
    fields.handler = (struct session_id){0};
    fields.coalesced = recent->coalesced;
    if (!dispatch_has_space(requests, session, properties.bytes) ||
        send_notice(&session->outbound, &fields, properties) != ERROR_OK) {
        count(context, COUNTER_missing_topics_unheard);
        sessions_log_congested(requests->env.sessions, session,
                               "its missing-topic handler is behind, and notices are dropped");
        return;
    }
    struct local_handler *local_handler =
        local_handlers_find_above(requests->local_handlers, session->slot, HANDLER_MISSING_TOPIC,
                                  selector_prefix(notice->selector));
    if (local_handler != NULL) {
        local_handlers_notified(local_handler);
        local_handler->notified_ns = context->now_ns;
    }
    recent->notified_ns = context->now_ns;
    recent->coalesced = 0;
    recent->waiting = (struct session_id){0};
    count(context, COUNTER_missing_topics_told);
    arm_timer(context, &requests->missing->stall_check, STALL_CHECK_NS);
}

static enum error find_handler(struct requests *requests, struct span selector,
                               enum choice_scope scope, struct choice *choice)
{
    const struct choice_search search = {
        .kind = HANDLER_MISSING_TOPIC, .path = selector_prefix(selector), .scope = scope};
    return handler_select_find(requests, &search, choice);
}

static const struct handler *find_move(const struct requests *requests, struct span selector)
{
    return moving_handlers_find(&requests->moving, HANDLER_MISSING_TOPIC,
                                selector_prefix(selector));
}

/* Selects a handler on any node. ERROR_CLUSTER_ROUTING: it is moving or unreachable. */
static enum error choose_handler(struct requests *requests, struct span selector,
                                 struct choice *choice)
{
    return find_move(requests, selector) != NULL
               ? ERROR_CLUSTER_ROUTING
               : find_handler(requests, selector, CHOICE_MESH, choice);
}

static bool has_other_handler(struct requests *requests, struct session_id handler,
                              struct span selector)
{
    const struct choice_search search = {.kind = HANDLER_MISSING_TOPIC,
                                         .path = selector_prefix(selector),
                                         .except = handler,
                                         .needs_connected = true};
    struct choice other;
    return handler_select_find(requests, &search, &other) == ERROR_OK;
}

static bool is_stalled(const struct send_queue *queue)
{
    return queue->others > 0 && send_queue_lag_ms(queue) >= STALLED_MS;
}

/* Returns whether a local handler has space for a notice, and logs it if not. */
static bool admit_notice(struct requests *requests, struct session_id handler, struct span selector)
{
    const struct session *session = sessions_find(requests->env.sessions, handler);
    require(session != NULL); /* handler_select_find checked it */
    const struct send_queue *queue = &session->outbound;
    /* Updates do not count, or a handler that also follows a busy feed would never be notified. */
    if (queue->others < send_queue_share(queue->messages_max, QUEUE_FOR_DEFERRABLE) &&
        send_queue_admits(queue, QUEUE_FOR_DEFERRABLE, 0, 0) &&
        dispatch_has_space(requests, session, REQUEST_PROPERTIES_BYTES_MAX) &&
        !(is_stalled(queue) && has_other_handler(requests, handler, selector)))
        return true;
    sessions_log_congested(requests->env.sessions, session,
                           "its missing-topic handler is behind, so further notices wait");
    return false;
}

/* Returns the queue to a remote handler's node; NULL if notices for that handler must wait. */
static struct send_queue *find_link_queue(struct requests *requests, const struct choice *choice)
{
    const struct waitlist *waitlist = find_waitlist(requests->missing, choice->session);
    const struct node *node = peers_find(requests->env.peers, choice->instance);
    struct send_queue *queue = node == NULL ? NULL : peers_queue(requests->env.peers, node);
    require(queue != NULL); /* handler_select_find checked it */
    bool is_paused = waitlist != NULL && requests->env.context->now_ns < waitlist->paused_until_ns;
    return is_paused || send_queue_share_left(queue, QUEUE_FOR_DEFERRABLE) == 0 ? NULL : queue;
}

/* Returns the session's registration with that number (0: its newest) at the path, if its node is
 * live; otherwise NULL. */
static const struct handler *find_registration(const struct requests *requests,
                                               struct session_id session, struct span text,
                                               uint64_t number)
{
    const struct handler_path *path =
        directory_registered_at(requests->env.directory, HANDLER_MISSING_TOPIC, text);
    const struct handler *newest = NULL;
    for (uint32_t i = 0; path != NULL && i < path->count; i++) {
        const struct handler *at = path->at[i];
        if (session_id_equal(at->session, session) && at->shard->visibility == SHARD_LIVE &&
            (number == 0 || at->number == number) &&
            (newest == NULL || at->number > newest->number))
            newest = at;
    }
    return newest;
}

/* Adds a subscription to the report of the chosen registration. Without memory, the subscription is
 * not reported again. */
static void remember_report(struct requests *requests, const struct session *subscriber,
                            struct span selector, const struct choice *choice)
{
    struct missing_topics *missing = requests->missing;
    struct subscription_entry *subscription =
        subscribers_find(requests->env.topics, subscriber, selector);
    const struct handler *handler = find_registration(requests, choice->session, choice->path, 0);
    if (subscription == NULL || handler == NULL)
        return;
    struct report *report = LIST_ITEM(missing->reports.first, struct report, node);
    while (report != NULL && (report->number != handler->number ||
                              !session_id_equal(report->handler, choice->session)))
        report = LIST_ITEM(report->node.next, struct report, node);
    if (report == NULL) {
        if ((report = memory_new(&missing->context->memory, MEMORY_TABLES, sizeof *report)) == NULL)
            return;
        *report = (struct report){.handler = choice->session,
                                  .number = handler->number,
                                  .path_bytes = choice->path.bytes,
                                  .since_ns = missing->context->now_ns};
        list_prepend(&missing->reports, &report->node);
    }
    subscription_index_set_waitlist(subscription, &report->subscriptions);
    arm_timer(missing->context, &missing->loss_check, LOSS_CHECK_NS);
}

/* Sends the notice to the chosen handler or its node. Returns false if it must wait. */
static bool offer_notice(struct requests *requests, const struct session *subscriber,
                         struct span selector, const struct choice *choice)
{
    struct context *context = requests->env.context;
    struct send_queue *queue = choice->is_local ? NULL : find_link_queue(requests, choice);
    if (choice->is_local ? !admit_notice(requests, choice->session, selector) : queue == NULL)
        return false;
    const struct missing_topic notice = {
        .selector = selector,
        .session = subscriber->id,
        .nodes = span_text(context->config->name),
        .handler = choice->session,
    };
    struct span properties = arena_copy(
        &context->scratch, dispatch_properties(requests, subscriber, span_text("*F,*U")));
    if (choice->is_local) {
        remember_report(requests, subscriber, selector, choice);
        notify_handler(requests, choice->session, &notice, properties);
        return true;
    }
    if (send_notice(queue, &notice, properties) != ERROR_OK)
        return false;
    remember_report(requests, subscriber, selector, choice);
    count(context, COUNTER_missing_topics_forwarded);
    return true;
}

/* Selects another connected handler of exactly that path. Returns false if there is none. */
static bool find_substitute(struct requests *requests, struct session_id handler, struct span path,
                            struct choice *other)
{
    const struct choice_search search = {
        .kind = HANDLER_MISSING_TOPIC,
        .path = path,
        .scope = CHOICE_MESH,
        .except = handler,
        .needs_connected = true,
    };
    return handler_select_find(requests, &search, other) == ERROR_OK &&
           span_equal(other->path, path);
}

/* Returns whether the subscriber could read a topic that is created for the selector. */
static bool may_report(const struct requests *requests, const struct session *subscriber,
                       struct span selector)
{
    return permissions_allow_within(sessions_permissions_of(requests->env.sessions, subscriber),
                                    &subscriber->permissions, PERMISSION_READ_TOPIC, selector);
}

/* Reports a waiting subscription if that is still necessary. Returns false if it must wait on. */
static bool retry_subscription(struct requests *requests, const struct waitlist *waitlist,
                               struct subscription_entry *subscription, struct topic_search *search)
{
    const struct session *subscriber = sessions_at(requests->env.sessions, subscription->session);
    struct span selector = subscription_index_text(subscription);
    struct choice choice, other;
    if (subscriber->phase != SESSION_PHASE_OPEN ||
        subscribers_has_topic(requests->env.topics, subscription, search))
        return true;
    if (!may_report(requests, subscriber, selector)) {
        keep_unreported(requests->missing, subscription);
        return true;
    }
    enum error error = choose_handler(requests, selector, &choice);
    if (error == ERROR_NO_HANDLER) {
        if (waitlist->is_for_move)
            moving_handlers_report_timeout(&requests->moving, HANDLER_MISSING_TOPIC, selector);
        count(requests->env.context, COUNTER_missing_topics_unheard);
        keep_unreported(requests->missing, subscription);
        return true;
    }
    return error == ERROR_OK && (offer_notice(requests, subscriber, selector, &choice) ||
                                 (find_substitute(requests, choice.session, choice.path, &other) &&
                                  offer_notice(requests, subscriber, selector, &other)));
}

/* Returns the handler's waitlist, a new one if it has none; NULL without memory. */
static struct waitlist *get_waitlist(struct missing_topics *missing, struct session_id handler)
{
    struct context *context = missing->context;
    struct waitlist *waitlist = find_waitlist(missing, handler);
    if (waitlist != NULL ||
        (waitlist = memory_new(&context->memory, MEMORY_TABLES, sizeof *waitlist)) == NULL)
        return waitlist;
    waitlist->handler = handler;
    list_append(&missing->waitlists, &waitlist->node);
    arm_timer(context, &missing->deadline, RETRY_NS);
    return waitlist;
}

/* Adds a subscription, unless it has ended, to the waitlist of the notice's handler, or to that of
 * the move that it must wait for. */
static void defer_notice(struct requests *requests, const struct missing_topic *notice)
{
    struct context *context = requests->env.context;
    const struct session *subscriber = sessions_find(requests->env.sessions, notice->session);
    struct subscription_entry *subscription =
        subscriber == NULL ? NULL
                           : subscribers_find(requests->env.topics, subscriber, notice->selector);
    if (subscription == NULL)
        return;
    const struct handler *move = find_move(requests, notice->selector);
    struct waitlist *waitlist =
        get_waitlist(requests->missing, move != NULL ? move->session : notice->handler);
    if (waitlist == NULL) {
        count(context, COUNTER_missing_topics_unheard);
        return;
    }
    waitlist->is_for_move = move != NULL;
    if (notice->is_returned)
        waitlist->paused_until_ns = context->now_ns + PAUSE_NS;
    subscription_index_set_waitlist(subscription, &waitlist->subscriptions);
    count(context, move != NULL ? COUNTER_handler_move_waits : COUNTER_missing_topics_deferred);
}

/* Continues the review for one slice. A subscription that can be reported now joins its handler's
 * waitlist, and the others move to the end. */
static void review_unreported(struct requests *requests)
{
    struct missing_topics *missing = requests->missing;
    if (missing->unreviewed > missing->unreported.count) /* subscriptions have ended */
        missing->unreviewed = missing->unreported.count;
    for (uint32_t i = 0; i < RETRY_NOTICES && missing->unreviewed > 0; i++) {
        struct subscription_entry *first =
            CONTAINER_OF(missing->unreported.first, struct subscription_entry, in_waitlist);
        const struct session *subscriber = sessions_at(requests->env.sessions, first->session);
        struct span selector = subscription_index_text(first);
        struct choice choice = {.is_local = false};
        bool is_reportable = choose_handler(requests, selector, &choice) != ERROR_NO_HANDLER &&
                             may_report(requests, subscriber, selector);
        struct waitlist *waitlist = is_reportable ? get_waitlist(missing, choice.session) : NULL;
        subscription_index_set_waitlist(first, waitlist != NULL ? &waitlist->subscriptions
                                                                : &missing->unreported);
        missing->unreviewed--;
    }
}

/* Serves the waitlists round-robin, and frees the empty ones. */
static void retry_waiting(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct missing_topics *missing = requests->missing;
    struct context *context = requests->env.context;
    uint32_t budget = RETRY_NOTICES;
    struct topic_search search = {.steps = 0};
    for (uint32_t left = missing->waitlists.count; left > 0 && budget > 0; left--) {
        struct waitlist *waitlist = pop_waitlist(missing);
        struct subscription_entry *first;
        if (waitlist->subscriptions.count == 0) {
            memory_free(&context->memory, MEMORY_TABLES, waitlist, sizeof *waitlist);
            continue;
        }
        list_append(&missing->waitlists, &waitlist->node);
        while (budget > 0 && (first = first_waiting(waitlist)) != NULL &&
               retry_subscription(requests, waitlist, first, &search)) {
            if (first == first_waiting(waitlist)) /* otherwise it is in another list now */
                subscription_index_set_waitlist(first, NULL);
            budget = search.steps < TOPIC_SEARCH_STEPS_MAX ? budget - 1 : 0;
        }
    }
    review_unreported(requests);
    if (missing->waitlists.count > 0 || missing->unreviewed > 0)
        arm_timer(context, due, RETRY_NS);
}

static bool return_notice(struct requests *requests, const struct node *node,
                          struct missing_topic notice)
{
    struct send_queue *queue = peers_queue(requests->env.peers, node);
    notice.is_returned = true;
    moving_handlers_flush(&requests->moving);
    return queue != NULL && send_notice(queue, &notice, (struct span){0}) == ERROR_OK;
}

/* Finds the node to which a subscriber's notice can be returned; *origin NULL: this one. */
static bool find_origin(const struct requests *requests, struct session_id subscriber,
                        const struct node **origin)
{
    *origin = NULL;
    if (sessions_find(requests->env.sessions, subscriber) != NULL)
        return true;
    *origin = peers_find(requests->env.peers, directory_find_session(requests->env.directory,
                                                                     subscriber, &(bool){false}));
    return *origin != NULL;
}

/* Returns the last coalesced notice of a selector. It names no handler, so that it pauses none. */
static void return_coalesced(struct requests *requests, struct recent_selector *recent)
{
    const struct missing_topic notice = {.selector = span_of(recent->text, recent->bytes),
                                         .session = recent->waiting};
    const struct node *origin;
    recent->waiting = (struct session_id){0};
    if (!find_origin(requests, notice.session, &origin))
        return;
    recent->coalesced--;
    if (origin == NULL)
        defer_notice(requests, &notice);
    else
        (void)return_notice(requests, origin, notice);
}

/* Returns whether the subscriptions must be reported again: their registration has ended or its
 * client is disconnected, and a connected handler can take them; or a partition has ended. */
static bool check_report(struct requests *requests, struct report *report)
{
    uint64_t now_ns = requests->env.context->now_ns;
    const struct subscription_entry *first =
        CONTAINER_OF(report->subscriptions.first, struct subscription_entry, in_waitlist);
    struct span path = span_of(subscription_index_text(first).data, report->path_bytes);
    /* A later registration of the same session does not count. Its client may have lost the former
     * connection, with the notices that were on their way or queued there. */
    const struct handler *handler =
        find_registration(requests, report->handler, path, report->number);
    if (handler != NULL && moving_handlers_is_connected(handler)) {
        report->repeat_ns = 0;
        uint64_t returned_ns = requests->env.lost_nodes->returned_ns;
        if (returned_ns == 0 || report->since_ns >= returned_ns + REJOIN_NS ||
            now_ns < returned_ns + REJOIN_NS)
            return false;
        report->since_ns = now_ns;
        return sessions_find(requests->env.sessions, report->handler) == NULL;
    }
    if (report->repeat_ns == 0) /* an earlier repeat could be coalesced with the lost notice */
        report->repeat_ns = now_ns + MISSING_QUIET_NS;
    return now_ns >= report->repeat_ns && has_other_handler(requests, (struct session_id){0}, path);
}

static void check_reports(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct missing_topics *missing = requests->missing;
    uint64_t changes = directory_handler_changes(requests->env.directory);
    for (struct list_node *at = missing->reports.first, *next; at != NULL; at = next) {
        struct report *report = CONTAINER_OF(at, struct report, node);
        next = at->next;
        struct waitlist *waitlist;
        if (report->subscriptions.first == NULL)
            free_report(missing, report);
        else if (check_report(requests, report) &&
                 (waitlist = get_waitlist(missing, report->handler)) != NULL)
            subscription_index_move_waitlist(&report->subscriptions, &waitlist->subscriptions);
    }
    for (uint32_t i = 0; i < MISSING_MAX && missing->recent[i].bytes > 0; i++) {
        struct recent_selector *recent = &missing->recent[i];
        if (session_id_is_none(recent->waiting))
            continue;
        if (missing->context->now_ns - recent->notified_ns < MISSING_QUIET_NS)
            arm_timer(missing->context, due, LOSS_CHECK_NS);
        else
            return_coalesced(requests, recent);
    }
    if (changes != missing->reviewed_changes && missing->unreported.count > 0) {
        missing->reviewed_changes = changes;
        missing->unreviewed = missing->unreported.count;
        arm_timer(missing->context, &missing->deadline, 0);
    }
    if (missing->reports.first != NULL || missing->unreported.count > 0)
        arm_timer(missing->context, due, LOSS_CHECK_NS);
}

void missing_topics_report_orphaned(struct requests *requests)
{
    struct subscription_index *index = &requests->env.topics->subscriptions;
    struct waitlist *waitlist =
        index->orphaned.count == 0 ? NULL : get_waitlist(requests->missing, (struct session_id){0});
    if (waitlist != NULL)
        subscription_index_take_orphaned(index, &waitlist->subscriptions);
}

void missing_topics_review(struct requests *requests)
{
    requests->missing->reviewed_changes = 0;
}

void missing_topics_subscribed(struct requests *requests, const struct session *subscriber,
                               struct span selector)
{
    struct choice choice = {.is_local = false};
    bool may_read = may_report(requests, subscriber, selector);
    enum error error = may_read ? choose_handler(requests, selector, &choice) : ERROR_NO_HANDLER;
    if (error == ERROR_NO_HANDLER) {
        requests->env.context->counters[COUNTER_missing_topics_unheard] += may_read;
        keep_unreported(requests->missing,
                        subscribers_find(requests->env.topics, subscriber, selector));
        return;
    }
    /* New subscriptions must not overtake waiting ones, which would starve under constant load. */
    if (error != ERROR_OK || find_waitlist(requests->missing, choice.session) != NULL ||
        !offer_notice(requests, subscriber, selector, &choice))
        defer_notice(requests, &(struct missing_topic){.selector = selector,
                                                       .session = subscriber->id,
                                                       .handler = choice.session});
}

struct reclaimed_notice {
    struct reclaimed_notice *next;
    const struct node *origin; /* NULL: this node */
    struct missing_topic notice;
};

/* Copies a queued notice to scratch memory. Returns NULL if it must stay in its queue. */
static struct reclaimed_notice *reclaim_notice(struct requests *requests, struct session_id handler,
                                               const struct message *message)
{
    struct arena *scratch = &requests->env.context->scratch;
    struct missing_topic notice;
    if (schema_decode(&missing_topic_schema, message->fields, &notice) != ERROR_OK)
        return NULL;
    const struct node *origin;
    if (!find_origin(requests, notice.session, &origin) ||
        !has_other_handler(requests, handler, notice.selector))
        return NULL;
    struct reclaimed_notice *copy = arena_new(scratch, sizeof *copy);
    struct span selector = arena_copy(scratch, notice.selector);
    if (copy == NULL || selector.data == NULL)
        return NULL;
    *copy = (struct reclaimed_notice){
        .origin = origin,
        .notice = {.selector = selector, .session = notice.session, .handler = handler}};
    return copy;
}

void missing_topics_handler_lost(struct requests *requests, struct session *handler)
{
    struct send_queue *queue = &handler->outbound;
    struct reclaimed_notice *first = NULL, **end = &first;
    struct waiting walk = {.position = 0};
    struct message message;
    uint32_t left = 0;
    while (handler->has_served && send_queue_waiting_next(queue, &walk, &message)) {
        if (message.kind != KIND_MISSING_TOPIC || send_queue_waiting_is_resend(queue, &walk))
            continue;
        *end = reclaim_notice(requests, handler->id, &message);
        if (*end == NULL) {
            left++;
            continue;
        }
        end = &(*end)->next;
        send_queue_waiting_replace_this(queue, &walk, 0, KIND_CANCEL); /* cancels nothing */
    }
    if (left > 0 && handler->phase != SESSION_PHASE_OPEN) {
        requests->env.context->counters[COUNTER_missing_topics_unheard] += left;
        client_events_log(
            requests->env.sessions, handler, NOTICE_QUEUE_CONGESTED,
            (uint64_t[4]){handler->id.instance, handler->id.serial},
            (struct span[3]){[2] = span_text("it ended with unsent missing-topic notices, "
                                             "which no other handler could take")});
    }
    /* Only now, because sending may evict the handler's queue. */
    for (; first != NULL; first = first->next) {
        bool is_new;
        get_recent(requests->missing, first->notice.selector, &is_new)->notified_ns =
            requests->env.context->now_ns - MISSING_QUIET_NS; /* the repeat must not be coalesced */
        if (first->origin == NULL)
            defer_notice(requests, &first->notice);
        else if (!return_notice(requests, first->origin, first->notice))
            count(requests->env.context, COUNTER_missing_topics_unheard);
    }
}

/* Removes a registration from the directory, or restores it. */
static void set_unlisted(struct requests *requests, struct session *session,
                         struct local_handler *handler, bool is_unlisted)
{
    struct service_env *env = &requests->env;
    struct span texts[3] = {span_text(env->context->config->name), local_handlers_path(handler)};
    enum error error =
        is_unlisted ? directory_handler_unregistered(env->directory, HANDLER_MISSING_TOPIC,
                                                     texts[1], session->id)
                    : directory_handler_registered(env->directory, HANDLER_MISSING_TOPIC, texts[1],
                                                   session->id, local_handlers_keys(handler));
    if (error != ERROR_OK)
        return; /* the next check tries again */
    handler->is_unlisted = is_unlisted;
    if (is_unlisted) {
        count(env->context, COUNTER_handlers_unresponsive);
        texts[2] = span_text("its client is silent, so other handlers get the notices");
    }
    client_events_log(env->sessions, session,
                      is_unlisted ? NOTICE_HANDLER_UNRESPONSIVE : NOTICE_HANDLER_RECOVERED,
                      (uint64_t[4]){session->id.instance, session->id.serial}, texts);
    if (!is_unlisted) /* a check of its permissions has not seen it meanwhile */
        registrations_permissions_changed(requests, session);
}

/* Pings a client that has sent nothing since its last notice. One that does not answer is unlisted
 * while it has a substitute, so that every node reports its subscriptions again. Returns whether
 * another check is needed. */
static bool check_heartbeat(struct requests *requests, struct session *session,
                            struct local_handler *handler)
{
    uint64_t now_ns = requests->env.context->now_ns;
    struct choice other;
    if (session->last_seen_ns >= handler->pinged_ns)
        handler->pinged_ns = 0;
    if (handler->pinged_ns == 0 && handler->is_unlisted) {
        if (session->leaving.state == SESSION_STAYS) /* a move has removed all its handlers */
            set_unlisted(requests, session, handler, false);
        return true;
    }
    if (handler->pinged_ns == 0 && handler->notified_ns >= session->last_seen_ns) {
        handler->pinged_ns = now_ns;
        (void)send_queue_send(&session->outbound,
                              &(struct outgoing){.kind = KIND_PING, .is_urgent = true});
    }
    if (handler->pinged_ns != 0 && !handler->is_unlisted &&
        now_ns + STALL_CHECK_NS >= handler->pinged_ns + STALLED_MS * MS_NS &&
        find_substitute(requests, session->id, local_handlers_path(handler), &other))
        set_unlisted(requests, session, handler, true);
    return handler->pinged_ns != 0;
}

static void relieve_stalled(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct local_handlers *handlers = requests->local_handlers;
    const struct local_handler *at = NULL;
    const struct session *relieved = NULL;
    while ((at = local_handlers_next(handlers, at)) != NULL) {
        struct session *session = sessions_at(requests->env.sessions, at->session);
        if (at->kind != HANDLER_MISSING_TOPIC || at->requests == 0 ||
            session->phase != SESSION_PHASE_OPEN)
            continue;
        if (session != relieved && is_stalled(&session->outbound) &&
            has_other_handler(requests, session->id, local_handlers_path(at))) {
            missing_topics_handler_lost(requests, session);
            relieved = session;
        }
        if (check_heartbeat(requests, session,
                            local_handlers_of_number(handlers, local_handlers_number(at))) ||
            session->outbound.others > 0)
            arm_timer(requests->env.context, due, STALL_CHECK_NS);
    }
}

enum error missing_topics_from_node(struct requests *requests, const struct node *node,
                                    const struct message *message)
{
    struct missing_topic notice;
    struct strbuf nodes;
    enum error error = schema_decode(&missing_topic_schema, message->fields, &notice);
    if (error != ERROR_OK || selector_parse(notice.selector, &notice.selector) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    const struct span selector = notice.selector;
    if (notice.is_returned) {
        defer_notice(requests, &notice);
        return ERROR_OK;
    }
    struct span prefix = selector_prefix(selector);
    struct choice choice = {.session = notice.handler};
    bool is_there = sessions_find(requests->env.sessions, notice.handler) != NULL &&
                    directory_session_serves(requests->env.directory, HANDLER_MISSING_TOPIC, prefix,
                                             notice.handler);
    if (!is_there && find_handler(requests, selector, CHOICE_LOCAL, &choice) != ERROR_OK) {
        /* The handler may have moved while the notice was in transit. */
        bool is_served = find_move(requests, selector) != NULL ||
                         has_other_handler(requests, (struct session_id){0}, selector);
        if (!is_served || !return_notice(requests, node, notice))
            count(requests->env.context, COUNTER_missing_topics_unheard);
        return ERROR_OK;
    }
    if (!admit_notice(requests, choice.session, selector) && return_notice(requests, node, notice))
        return ERROR_OK;
    strbuf_start(&nodes, "");
    strbuf_add_span(&nodes, notice.nodes);
    strbuf_add(&nodes, ",");
    strbuf_add(&nodes, requests->env.context->config->name);
    notice.nodes = strbuf_span(&nodes);
    notify_handler(requests, choice.session, &notice, message->body);
    return ERROR_OK;
}
