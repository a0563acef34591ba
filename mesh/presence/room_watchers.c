/* room_watchers.c - a feed debounces changes, so those that cancel out are never sent, and a crowd
 * that arrives at once costs one event. A list goes in parts to all who need one at that time.
 * Changes are sent between the parts, and clients apply them to the partial list, so it needs no
 * copy.
 *
 * (W1) a feed exists exactly while a session watches its room; `states` counts its watchers
 * (W2) `part` is 0 if no watcher is LISTING
 * (W3) a feed with pending work has a deadline */
#include "mesh/presence/room_watchers.h"

#include "mesh/base/records.h"
#include "mesh/base/slots.h"
#include "mesh/directory/presence_index.h"
#include "mesh/sessions/quotas.h"
#include "proto/event.h"
#include "proto/path.h"

/* Imperceptible, and long enough to cover a page reload. */
#define NOTIFY_NS (200 * MS_NS)
/* In crowds someone comes or goes all the time. Then each event costs as much as many changes. */
enum { CROWD_USERS = 100 };
#define NOTIFY_CROWD_NS (1000 * MS_NS)

#define PART_RETRY_NS (20 * MS_NS)  /* a full queue may have space again by then */
#define PART_LATE_NS (3000 * MS_NS) /* then the others do not wait any longer for a slow one */
#define LIST_RETRY_NS (1000 * MS_NS)

enum {
    /* Of an event. With one part a tick, a node sends 30 MB a second to a new watcher. */
    PART_BYTES = 32 * 1024,
    USER_BYTES_MAX = 4 + 64 + PRINCIPAL_BYTES_MAX + OWNERSHIP_VALUE_BYTES_MAX,
    SHRUNK_SHARE = 10, /* hysteresis: a large room is small again a tenth below the limit */
};

#define COUNTS_DIFFER UINT32_MAX

enum watcher_state {
    WATCHER_WAITING, /* for a list or the user count; receives nothing else */
    WATCHER_LISTING, /* has got all parts of the list so far */
    WATCHER_SYNCED,  /* has the list, and gets what changes */
    WATCHER_COUNTED, /* gets the number of users only */
    WATCHER_STATES
};

struct feed;

struct watcher {
    struct feed *feed;
    struct list_node of_feed;
    struct watcher *next_of_session;
    uint32_t session; /* slot */
    enum watcher_state state;
    uint64_t correlation; /* LISTEN's */
    bool is_paused;       /* it keeps waiting, because grants are suspended */
};

struct feed {
    struct room *room;
    uint32_t number; /* in `feeds` */
    struct list watchers;
    uint32_t states[WATCHER_STATES];
    struct deadline deadline;
    uint64_t notify_ns; /* when to send the changes; 0: there are none */
    uint64_t list_ns;   /* when to continue the lists; 0: nobody needs one */
    bool is_large;      /* only sessions with view_session get names */
    uint32_t counted;   /* the user count last sent to COUNTED watchers, or COUNTS_DIFFER */
    uint32_t part;      /* the last part of the list under way; 0: none is */
    uint32_t cursor;    /* where the list continues */
    uint64_t part_ns;   /* when that part was sent */
};

struct room_watchers {
    struct presence_index *rooms;
    struct slots feeds;
    struct watcher **by_session; /* the first watcher of the session in that slot */
    uint32_t count;
    uint64_t started_ns; /* this node's first input; 0: it has had none */
    uint8_t part[PART_BYTES];
};

static size_t by_session_bytes(const struct presence *presence)
{
    return sessions_capacity(presence->env.sessions) * sizeof(struct watcher *);
}

bool room_watchers_init(struct presence *presence)
{
    struct memory *memory = &presence->env.context->memory;
    struct room_watchers *table = memory_new(memory, MEMORY_TABLES, sizeof *table);
    presence->watchers = table;
    if (table == NULL)
        return false;
    table->rooms = directory_rooms(presence->env.directory);
    slots_init(&table->feeds, memory);
    table->by_session = memory_new(memory, MEMORY_TABLES, by_session_bytes(presence));
    return table->by_session != NULL;
}

/* Counts a watcher out of its state, and ends the list if nobody gets it any more. */
static void state_leave(struct watcher *watcher)
{
    struct feed *feed = watcher->feed;
    feed->states[watcher->state]--;
    if (feed->states[WATCHER_LISTING] == 0)
        feed->part = 0;
}

static void state_set(struct watcher *watcher, enum watcher_state state)
{
    state_leave(watcher);
    watcher->feed->states[state]++;
    watcher->state = state;
}

static void feed_end(struct presence *presence, struct feed *feed)
{
    struct room_watchers *table = presence->watchers;
    timer_wheel_cancel(presence->env.context->deadlines, &feed->deadline);
    presence_index_unwatch(table->rooms, feed->room);
    slots_remove(&table->feeds, feed->number);
    memory_free(&presence->env.context->memory, MEMORY_TABLES, feed, sizeof *feed);
}

static struct watcher *watcher_of(struct list_node *link)
{
    return LIST_ITEM(link, struct watcher, of_feed);
}

/* Ends the watcher that the link points to; the link then points to the next one. */
static void watcher_end(struct presence *presence, struct watcher **link)
{
    struct watcher *watcher = *link;
    struct feed *feed = watcher->feed;
    *link = watcher->next_of_session;
    list_remove(&feed->watchers, &watcher->of_feed);
    state_leave(watcher);
    presence->watchers->count--;
    memory_free(&presence->env.context->memory, MEMORY_TABLES, watcher, sizeof *watcher);
    if (feed->watchers.count == 0)
        feed_end(presence, feed);
}

void room_watchers_session_ended(struct presence *presence, const struct session *session)
{
    struct watcher **first = &presence->watchers->by_session[session->slot];
    while (*first != NULL)
        watcher_end(presence, first);
}

void room_watchers_clear(struct presence *presence)
{
    struct room_watchers *table = presence->watchers;
    if (table == NULL)
        return;
    for (uint32_t slot = 0;
         table->by_session != NULL && slot < sessions_used(presence->env.sessions); slot++) {
        while (table->by_session[slot] != NULL)
            watcher_end(presence, &table->by_session[slot]);
    }
    struct memory *memory = &presence->env.context->memory;
    memory_free(memory, MEMORY_TABLES, table->by_session,
                table->by_session == NULL ? 0 : by_session_bytes(presence));
    slots_clear(&table->feeds);
    memory_free(memory, MEMORY_TABLES, table, sizeof *table);
    presence->watchers = NULL;
}

/* ---- scheduling ---- */

static void schedule_feed(struct presence *presence, struct feed *feed)
{
    uint64_t at_ns = feed->notify_ns;
    if (at_ns == 0 || (feed->list_ns != 0 && feed->list_ns < at_ns))
        at_ns = feed->list_ns;
    if (at_ns == 0)
        timer_wheel_cancel(presence->env.context->deadlines, &feed->deadline);
    else
        timer_wheel_set(presence->env.context->deadlines, &feed->deadline, at_ns);
}

/* Continues the lists at the next tick, so watchers that arrive until then share the parts. */
static void schedule_list(struct presence *presence, struct feed *feed)
{
    feed->list_ns = presence->env.context->now_ns;
    schedule_feed(presence, feed);
}

void room_watchers_update(struct presence *presence)
{
    struct room_watchers *table = presence->watchers;
    uint64_t now_ns = presence->env.context->now_ns;
    struct room *room;
    if (table->started_ns == 0)
        table->started_ns = now_ns;
    while ((room = presence_index_next_changed(table->rooms)) != NULL) {
        struct feed *feed = slots_get(&table->feeds, presence_index_room_feed(room));
        feed->notify_ns =
            now_ns + (presence_index_room_users(room) > CROWD_USERS ? NOTIFY_CROWD_NS : NOTIFY_NS);
        schedule_feed(presence, feed);
    }
}

/* ---- delivery ---- */

static struct session *session_of(const struct presence *presence, const struct watcher *watcher)
{
    return sessions_at(presence->env.sessions, watcher->session);
}

static bool has_capacity(const struct session *session)
{
    return send_queue_share_left(&session->outbound, QUEUE_FOR_DEFERRABLE) > 0;
}

static bool gets_names(const struct presence *presence, const struct watcher *watcher)
{
    return !watcher->feed->is_large ||
           sessions_is_permitted(presence->env.sessions, session_of(presence, watcher),
                                 PERMISSION_VIEW_SESSION, (struct span){0});
}

static struct event event_of(const struct feed *feed, enum event_room type)
{
    return (struct event){
        .what = LISTEN_ROOM,
        .event = (uint8_t)type,
        .room = presence_index_room_path(feed->room),
        .users = presence_index_room_users(feed->room),
    };
}

/* Sends the event to all watchers in either state. Those with a full queue wait for a new list. */
static void broadcast_event(struct presence *presence, struct feed *feed, const struct event *event,
                            struct span users, enum watcher_state state, enum watcher_state other)
{
    struct outbox *outbox = presence->env.context->outbox;
    struct outgoing message = {
        .kind = KIND_EVENT, .schema = &event_schema, .fields = event, .body = users};
    if (feed->states[state] + feed->states[other] == 0)
        return;
    /* A pseudo topic update that is never conflated. */
    struct update update = {.message = conflation_share(outbox, &message),
                            .key = UINT32_MAX,
                            .policy = TOPIC_POLICY_OFF,
                            .is_end = true};
    for (struct watcher *watcher = watcher_of(feed->watchers.first); watcher != NULL;
         watcher = watcher_of(watcher->of_feed.next)) {
        struct session *session = session_of(presence, watcher);
        if (watcher->state != state && watcher->state != other)
            continue;
        if (update.message != NULL && has_capacity(session))
            sessions_send_update(presence->env.sessions, session, &update);
        else
            state_set(watcher, WATCHER_WAITING);
    }
    conflation_unshare(outbox, &update.message);
    if (feed->states[WATCHER_WAITING] > 0 && feed->list_ns == 0)
        feed->list_ns = presence->env.context->now_ns + LIST_RETRY_NS;
}

/* Updates whether the room is too large for names. Watchers whose view changes start waiting. */
static void update_size_class(struct presence *presence, struct feed *feed)
{
    uint32_t limit = presence->env.context->config->rooms_users_max;
    bool was_large = feed->is_large;
    feed->is_large =
        presence_index_room_users(feed->room) > (was_large ? limit - limit / SHRUNK_SHARE : limit);
    if (feed->is_large == was_large)
        return;
    for (struct watcher *watcher = watcher_of(feed->watchers.first); watcher != NULL;
         watcher = watcher_of(watcher->of_feed.next)) {
        if (gets_names(presence, watcher) == (watcher->state == WATCHER_COUNTED))
            state_set(watcher, WATCHER_WAITING);
    }
    feed->list_ns = presence->env.context->now_ns;
}

/* Encodes users who have changed, as many as fit into an event. Returns whether there may be
 * more. */
static bool encode_changes(struct room_watchers *table, struct feed *feed, struct span *users)
{
    struct writer writer;
    struct room_user user;
    bool is_more = true;
    writer_init(&writer, table->part, sizeof table->part);
    while (writer.left >= USER_BYTES_MAX &&
           (is_more = presence_index_room_next_change(feed->room, &user)))
        schema_group_encode(&room_user_schema, &user, &writer);
    *users = span_of(table->part, sizeof table->part - writer.left);
    return is_more;
}

static void send_changes(struct presence *presence, struct feed *feed)
{
    struct span users;
    bool is_more = encode_changes(presence->watchers, feed, &users);
    struct event event = event_of(feed, EVENT_ROOM_CHANGED);
    if (users.bytes > 0)
        broadcast_event(presence, feed, &event, users, WATCHER_SYNCED, WATCHER_LISTING);
    event.event = EVENT_ROOM_COUNTED;
    if (!is_more && event.users != feed->counted) {
        broadcast_event(presence, feed, &event, (struct span){0}, WATCHER_COUNTED, WATCHER_COUNTED);
        feed->counted = event.users;
    }
    feed->notify_ns = is_more ? presence->env.context->now_ns : 0;
}

/* ---- lists ---- */

/* Starts a list for the waiting watchers, or sends them the user count. */
static void begin_lists(struct presence *presence, struct feed *feed)
{
    struct event event = event_of(feed, EVENT_ROOM_COUNTED);
    struct outgoing message = {
        .kind = KIND_EVENT, .schema = &event_schema, .fields = &event, .consumes_credit = true};
    for (struct watcher *watcher = watcher_of(feed->watchers.first); watcher != NULL;
         watcher = watcher_of(watcher->of_feed.next)) {
        struct session *session = session_of(presence, watcher);
        if (watcher->state != WATCHER_WAITING || watcher->is_paused || !has_capacity(session))
            continue;
        if (gets_names(presence, watcher)) {
            state_set(watcher, WATCHER_LISTING);
            continue;
        }
        state_set(watcher, WATCHER_COUNTED);
        sessions_send(presence->env.sessions, session, &message);
        if (feed->counted != event.users)
            feed->counted = COUNTS_DIFFER;
    }
    feed->cursor = 0;
    feed->part_ns = presence->env.context->now_ns;
}

/* Returns whether all recipients of the list have space for its next part, or have timed out. */
static bool part_is_due(const struct presence *presence, const struct feed *feed)
{
    const struct watcher *watcher = watcher_of(feed->watchers.first);
    if (presence->env.context->now_ns - feed->part_ns >= PART_LATE_NS)
        return true;
    while (watcher != NULL &&
           (watcher->state != WATCHER_LISTING || has_capacity(session_of(presence, watcher))))
        watcher = watcher_of(watcher->of_feed.next);
    return watcher == NULL;
}

/* Returns for how long users of a lost node may be missing here: this node has not seen them. */
static uint32_t grace_ms(const struct presence *presence)
{
    uint64_t age_ms = (presence->env.context->now_ns - presence->watchers->started_ns) / MS_NS;
    uint32_t whole_ms = presence->env.context->config->rooms_grace_ms;
    return age_ms < whole_ms ? whole_ms - (uint32_t)age_ms : 0;
}

static void send_part(struct presence *presence, struct feed *feed)
{
    struct room_watchers *table = presence->watchers;
    struct event event = event_of(feed, EVENT_ROOM_LIST);
    struct writer writer;
    struct room_user user;
    writer_init(&writer, table->part, sizeof table->part);
    while (writer.left >= USER_BYTES_MAX && !event.is_last) {
        event.is_last = !presence_index_room_next_user(feed->room, &feed->cursor, &user);
        if (!event.is_last)
            schema_group_encode(&room_user_schema, &user, &writer);
    }
    event.sequence = ++feed->part;
    event.grace_ms = event.is_last ? grace_ms(presence) : 0;
    feed->part_ns = presence->env.context->now_ns;
    broadcast_event(presence, feed, &event, span_of(table->part, sizeof table->part - writer.left),
                    WATCHER_LISTING, WATCHER_LISTING);
    if (!event.is_last)
        return;
    for (struct watcher *watcher = watcher_of(feed->watchers.first); watcher != NULL;
         watcher = watcher_of(watcher->of_feed.next)) {
        if (watcher->state == WATCHER_LISTING)
            state_set(watcher, WATCHER_SYNCED);
    }
}

static void continue_lists(struct presence *presence, struct feed *feed)
{
    uint64_t now_ns = presence->env.context->now_ns;
    if (feed->part == 0)
        begin_lists(presence, feed);
    if (feed->states[WATCHER_LISTING] == 0) {
        feed->list_ns = feed->states[WATCHER_WAITING] > 0 ? now_ns + LIST_RETRY_NS : 0;
        return;
    }
    if (!part_is_due(presence, feed)) {
        feed->list_ns = now_ns + PART_RETRY_NS;
        return;
    }
    send_part(presence, feed);
    bool is_over = feed->states[WATCHER_LISTING] + feed->states[WATCHER_WAITING] == 0;
    feed->list_ns = is_over ? 0 : now_ns;
}

static void wake_feed(struct deadline *due)
{
    struct presence *presence = due->owner;
    struct feed *feed = CONTAINER_OF(due, struct feed, deadline);
    uint64_t now_ns = presence->env.context->now_ns;
    update_size_class(presence, feed);
    if (feed->notify_ns != 0 && feed->notify_ns <= now_ns)
        send_changes(presence, feed);
    if (feed->list_ns != 0 && feed->list_ns <= now_ns)
        continue_lists(presence, feed);
    schedule_feed(presence, feed);
}

/* ---- LISTEN and UNLISTEN ---- */

/* Returns the link to the session's watcher of that room; it points to NULL if there is none. */
static struct watcher **watcher_find(const struct presence *presence, const struct session *session,
                                     struct span path, uint32_t *others)
{
    struct watcher **link = &presence->watchers->by_session[session->slot];
    *others = 0;
    while (*link != NULL && !span_equal(presence_index_room_path((*link)->feed->room), path)) {
        link = &(*link)->next_of_session;
        ++*others;
    }
    return link;
}

/* Returns the feed of that room, and makes it if there is none. NULL: the node has too many, or no
 * memory. */
static struct feed *feed_get(struct presence *presence, struct span path)
{
    struct room_watchers *table = presence->watchers;
    struct memory *memory = &presence->env.context->memory;
    const struct room *room = presence_index_find(table->rooms, path);
    if (room != NULL && presence_index_room_feed(room) != ROOM_NO_FEED)
        return slots_get(&table->feeds, presence_index_room_feed(room));
    struct feed *feed = table->feeds.count == WATCHED_ROOMS_OF_NODE_MAX
                            ? NULL
                            : memory_new(memory, MEMORY_TABLES, sizeof *feed);
    if (feed == NULL)
        return NULL;
    if (slots_add(&table->feeds, feed, &feed->number)) {
        feed->room = presence_index_watch(table->rooms, path, feed->number);
        feed->deadline = deadline_make(wake_feed, presence);
        if (feed->room != NULL)
            return feed;
        slots_remove(&table->feeds, feed->number);
    }
    memory_free(memory, MEMORY_TABLES, feed, sizeof *feed);
    return NULL;
}

/* Counts the rooms that the session has been watching longest, so that each room counts once. */
static uint32_t count_feeds(const void *owner, const struct session *session)
{
    const struct room_watchers *table = owner;
    const struct watcher *watcher = table->by_session[session->slot];
    uint32_t held = 0;
    for (; watcher != NULL; watcher = watcher->next_of_session)
        held += watcher->feed->watchers.last == &watcher->of_feed;
    return held;
}

/* Adds a watcher at that link. False: the node has too many, or no memory. */
static bool watcher_add(struct presence *presence, const struct session *session,
                        struct watcher **link, struct span path)
{
    struct memory *memory = &presence->env.context->memory;
    const struct quota_share share = {QUOTA_TABLE_WATCHERS, presence->watchers->feeds.count,
                                      WATCHED_ROOMS_OF_NODE_MAX, count_feeds, presence->watchers};
    if (!quotas_take_share(presence->env.context, session, &share, 1))
        return false;
    struct watcher *watcher = presence->watchers->count == WATCHERS_OF_NODE_MAX
                                  ? NULL
                                  : memory_new(memory, MEMORY_TABLES, sizeof *watcher);
    struct feed *feed = watcher == NULL ? NULL : feed_get(presence, path);
    if (feed == NULL) {
        memory_free(memory, MEMORY_TABLES, watcher, watcher == NULL ? 0 : sizeof *watcher);
        return false;
    }
    *watcher = (struct watcher){.feed = feed, .session = session->slot};
    list_prepend(&feed->watchers, &watcher->of_feed);
    feed->states[watcher->state]++;
    presence->watchers->count++;
    *link = watcher;
    return true;
}

static void deny_watch(struct presence *presence, struct session *session, uint64_t correlation,
                       struct span path)
{
    struct strbuf text;
    enum error code =
        sessions_format_denied(presence->env.sessions, session, PERMISSION_VIEW_ROOM, path, &text);
    sessions_send_error(presence->env.sessions, session, correlation, code, strbuf_span(&text));
}

static void watch_room(struct presence *presence, struct session *session, uint64_t correlation,
                       struct span path)
{
    uint32_t others;
    struct watcher **link = watcher_find(presence, session, path, &others);
    if (!sessions_is_permitted(presence->env.sessions, session, PERMISSION_VIEW_ROOM, path)) {
        deny_watch(presence, session, correlation, path);
        return;
    }
    if (*link == NULL && others == WATCHED_ROOMS_MAX) {
        presence->env.context->counters[COUNTER_room_calls_refused]++;
        sessions_send_error(presence->env.sessions, session, correlation, ERROR_LIMIT_REACHED,
                            span_text("the session has reached its limit of 256 watched rooms"));
        return;
    }
    if (*link == NULL && !watcher_add(presence, session, link, path)) {
        presence->env.context->counters[COUNTER_room_calls_refused]++;
        sessions_send_error(
            presence->env.sessions, session, correlation, ERROR_LIMIT_REACHED,
            span_text("this node has reached its limit of watched rooms; use another node"));
        return;
    }
    struct watcher *watcher = *link;
    watcher->correlation = correlation;
    state_set(watcher, WATCHER_WAITING);
    sessions_send_done(presence->env.sessions, session, correlation);
    schedule_list(presence, watcher->feed);
}

void room_watchers_from_session(struct presence *presence, struct session *session,
                                const struct message *message, const struct listen *listen)
{
    struct span path;
    uint32_t others;
    if (path_parse(listen->room, &path) != ERROR_OK) {
        sessions_send_error(presence->env.sessions, session, message->correlation,
                            ERROR_INVALID_PATH, span_text("`room` must be a path, such as chat/7"));
        return;
    }
    if (message->kind == KIND_LISTEN) {
        watch_room(presence, session, message->correlation, path);
        return;
    }
    struct watcher **link = watcher_find(presence, session, path, &others);
    if (*link != NULL)
        watcher_end(presence, link);
    sessions_send_done(presence->env.sessions, session, message->correlation);
}

void room_watchers_permissions_changed(struct presence *presence, struct session *session)
{
    struct watcher **link = &presence->watchers->by_session[session->slot];
    while (*link != NULL) {
        struct watcher *watcher = *link;
        struct span path = presence_index_room_path(watcher->feed->room);
        bool was_paused = watcher->is_paused;
        watcher->is_paused =
            sessions_awaits_grants(presence->env.sessions, session, PERMISSION_VIEW_ROOM, path);
        if (!watcher->is_paused &&
            !sessions_is_permitted(presence->env.sessions, session, PERMISSION_VIEW_ROOM, path)) {
            deny_watch(presence, session, watcher->correlation, path);
            watcher_end(presence, link);
            continue;
        }
        if (watcher->is_paused != was_paused ||
            gets_names(presence, watcher) == (watcher->state == WATCHER_COUNTED)) {
            state_set(watcher, WATCHER_WAITING);
            schedule_list(presence, watcher->feed);
        }
        link = &watcher->next_of_session;
    }
}

void room_watchers_session_lossy(struct presence *presence, const struct session *session)
{
    struct watcher *watcher = presence->watchers->by_session[session->slot];
    for (; watcher != NULL; watcher = watcher->next_of_session) {
        state_set(watcher, WATCHER_WAITING);
        schedule_list(presence, watcher->feed);
    }
}

void room_watchers_check(const struct presence *presence)
{
    const struct feed *feed;
    uint32_t number = 0, watchers = 0;
    while ((feed = slots_next(&presence->watchers->feeds, &number)) != NULL) {
        uint32_t states[WATCHER_STATES] = {0};
        for (const struct watcher *at = watcher_of(feed->watchers.first); at != NULL;
             at = watcher_of(at->of_feed.next), watchers++)
            states[at->state]++;
        require(feed->watchers.count > 0 && presence_index_room_feed(feed->room) == feed->number);
        require(memcmp(states, feed->states, sizeof states) == 0);
        require(feed->part == 0 || states[WATCHER_LISTING] > 0);
        require(states[WATCHER_WAITING] + states[WATCHER_LISTING] == 0 || feed->list_ns != 0);
        bool is_busy = feed->notify_ns != 0 || feed->list_ns != 0;
        require(is_busy == timer_wheel_is_set(&feed->deadline));
    }
    require(watchers == presence->watchers->count);
}

uint32_t room_watchers_count_of(const struct presence *presence, const struct session *session)
{
    uint32_t rooms;
    (void)watcher_find(presence, session, (struct span){0}, &rooms); /* no room has that path */
    return rooms;
}
