/* presence_entries.c - decides which directory entries count as presence in a room.
 *
 * That depends only on the directory and the time (evaluate_entry). An entry is reevaluated when it
 * changes, when a node claims or ends the session, and when its shard's is_present changes. The
 * last affects all entries of a node, and so runs incrementally.
 *
 * (E1) Of a session's entries for one room, at most one counts, if no node writes two of them. */
#include "mesh/directory/presence_entries.h"

#include "mesh/directory/directory_takeovers.h"
#include "proto/command.h"

enum {
    EVALUATED_AT_ONCE = 512, /* entries in a millisecond: some 200 us */
    HOLDS_AT_FIRST = 16,
};

static deadline_fn continue_work;

static struct presence_entry *presence_of(const struct handler *handler)
{
    return handler->kind == OWNERSHIP_KIND_ROOM ? handler->presence : NULL;
}

void presence_entries_init(struct presence_entries *entries, struct directory_index *directory,
                           struct context *context)
{
    *entries = (struct presence_entries){
        .directory = directory,
        .context = context,
        .work = deadline_make(continue_work, entries),
    };
}

void presence_entries_clear(struct presence_entries *entries)
{
    struct memory *memory = &entries->context->memory;
    struct handler_index *handlers = &entries->directory->handlers;
    struct handler *handler;
    while (entries->discarded != NULL) {
        struct directory_shard *shard = entries->discarded;
        entries->discarded = shard->next;
        (void)directory_shard_free(shard, UINT32_MAX);
    }
    while (entries->moved != NULL &&
           (handler = handler_index_first_of_shard(entries->moved)) != NULL) {
        presence_index_entry_remove(&entries->directory->rooms, handler->presence);
        handler_index_remove(handlers, handler);
    }
    directory_shard_destroy(&entries->moved);
    require(entries->swept == NULL);
    timer_wheel_cancel(entries->context->deadlines, &entries->work);
    memory_free(memory, MEMORY_DIRECTORY, entries->holds,
                entries->holds_capacity * sizeof entries->holds[0]);
}

bool presence_entries_added(struct presence_entries *entries, struct handler *handler,
                            const struct handler *before)
{
    struct room_entry entry;
    if (handler->kind != OWNERSHIP_KIND_ROOM || handler->path_bytes != ENTRIES_PATH_BYTES ||
        schema_decode(&room_entry_schema, handler_index_value(handler), &entry) != ERROR_OK)
        return true; /* of a later version, perhaps: it is kept, and in no room */
    struct presence_entry *presence =
        presence_index_entry_add(&entries->directory->rooms, handler, &entry);
    if (presence == NULL)
        return false;
    if (before != NULL && before->presence != NULL)
        presence_index_entry_count(presence, before->presence->counts);
    return true;
}

/* ---- who counts ---- */

/* Sets when continue_work is called next. */
static void work_plan(struct presence_entries *entries)
{
    struct timer_wheel *deadlines = entries->context->deadlines;
    if (entries->swept != NULL || entries->discarded != NULL)
        timer_wheel_set(deadlines, &entries->work, entries->context->now_ns);
    else if (entries->holds_first < entries->holds_end)
        timer_wheel_set(deadlines, &entries->work, entries->holds[entries->holds_first].until_ns);
}

static bool holds_grow(struct presence_entries *entries)
{
    uint32_t count = entries->holds_end - entries->holds_first;
    if (entries->holds_end < entries->holds_capacity)
        return true;
    if (count <= entries->holds_capacity / 2 && entries->holds_capacity > 0) {
        memmove(entries->holds, entries->holds + entries->holds_first,
                count * sizeof entries->holds[0]);
    } else {
        uint32_t capacity =
            entries->holds_capacity == 0 ? HOLDS_AT_FIRST : 2 * entries->holds_capacity;
        struct entries_hold *holds =
            memory_resize(&entries->context->memory, MEMORY_DIRECTORY, entries->holds,
                          entries->holds_capacity * sizeof holds[0], capacity * sizeof holds[0]);
        if (holds == NULL)
            return false;
        memmove(holds, holds + entries->holds_first, count * sizeof holds[0]);
        entries->holds = holds;
        entries->holds_capacity = capacity;
    }
    entries->holds_first = 0;
    entries->holds_end = count;
    return true;
}

/* Lets an entry count for some seconds more, unless it already has a hold, even an expired one.
 * Returns false if out of memory. */
static bool hold_entry(struct presence_entries *entries, struct presence_entry *presence)
{
    if (presence->until_ns != 0)
        return true;
    if (!holds_grow(entries))
        return false;
    presence->until_ns = entries->context->now_ns + ENTRIES_MOVE_MS * MS_NS;
    entries->holds[entries->holds_end++] = (struct entries_hold){
        .session = presence->handler->session,
        .until_ns = presence->until_ns,
    };
    work_plan(entries);
    return true;
}

/* Returns whether the entry has a hold that has not expired. */
static bool is_held(const struct presence_entries *entries, const struct presence_entry *presence)
{
    return entries->context->now_ns < presence->until_ns;
}

/* Keeps an entry for rooms.grace while its moved session waits for the client. That takes several
 * holds, because the queue stays sorted only if all are equally long. A client that returns gets a
 * whole hold to reenter its rooms. */
static void renew_hold(struct presence_entries *entries, struct presence_entry *presence,
                       bool is_offline)
{
    if (!is_offline && presence->grace_ms > 0) {
        presence->grace_ms = 0;
        presence->until_ns = 0;
    } else if (presence->grace_ms > ENTRIES_MOVE_MS &&
               entries->context->now_ns >= presence->until_ns) {
        presence->grace_ms -= ENTRIES_MOVE_MS;
        presence->until_ns = 0;
    }
}

static bool is_at_host(const struct presence_entry *presence, const struct directory_shard *host)
{
    return presence->handler->shard == host && presence->state != ROOM_MOVED;
}

/* Returns whether the session's host has an entry for the same room. */
static bool has_arrived(const struct presence_entry *presence, const struct handler *handler,
                        const struct directory_shard *host)
{
    for (; handler != NULL; handler = handler_index_next_of_session(handler)) {
        const struct presence_entry *other = presence_of(handler);
        if (other != NULL && presence_index_entry_shares_room(other, presence) &&
            is_at_host(other, host))
            return true;
    }
    return false;
}

enum entry_verdict {
    ENTRY_GONE,
    ENTRY_COUNTS,
    ENTRY_COUNTS_WHILE_HELD, /* its session may be about to enter the room on another node */
};

static enum entry_verdict counts_if(bool condition)
{
    return condition ? ENTRY_COUNTS : ENTRY_GONE;
}

/* Updates is_outdated, ends a hold that is no longer needed, and decides whether an entry counts.
 *   host   the shard of the node that has the session; NULL: none
 *   first  of the session's registrations */
static enum entry_verdict evaluate_entry(struct presence_entries *entries,
                                         struct presence_entry *presence,
                                         const struct directory_shard *host,
                                         const struct handler *first)
{
    const struct directory_shard *shard = presence->handler->shard;
    if (is_at_host(presence, host)) {
        /* A named session may have been adopted only for its will, and then been replaced by its
         * client's next session, which is about to enter the room. */
        presence->is_outdated = presence->is_outdated && shard->visibility == SHARD_LOST;
        if (presence->is_outdated)
            return presence->counts ? ENTRY_COUNTS_WHILE_HELD : ENTRY_GONE;
        presence->until_ns = 0;
        /* A node that returns still lists the sessions that have failed over and closed since. */
        return counts_if(presence->state == ROOM_HERE && host->is_present &&
                         (presence->counts || entries->has_ended == NULL ||
                          !entries->has_ended(entries->owner, presence->handler->session)));
    }
    /* If a later host ends the session, it is over, and not back at this node. */
    struct session_id session = presence->handler->session;
    presence->is_outdated = host != NULL && shard->visibility == SHARD_LOST &&
                            directory_shard_session(host, session).claim >
                                directory_shard_session(shard, session).claim;
    if (!presence->counts || has_arrived(presence, first, host))
        return ENTRY_GONE;
    if (!presence->is_outdated)
        return ENTRY_COUNTS_WHILE_HELD;
    bool is_offline = directory_shard_session(host, session).state != SESSION_ACTIVE;
    if (shard == entries->moved) {
        renew_hold(entries, presence, is_offline);
    } else if (is_offline) {
        /* It was adopted, and its client may take longer to notice the lost machine. */
        presence->until_ns = 0;
        return counts_if(shard->is_present);
    }
    return ENTRY_COUNTS_WHILE_HELD;
}

void presence_entries_replaced(struct presence_entries *entries, struct session_id session)
{
    const struct handler *handler = handler_index_first(&entries->directory->handlers, session);
    for (; handler != NULL; handler = handler_index_next_of_session(handler)) {
        struct presence_entry *presence = presence_of(handler);
        if (presence != NULL && presence->counts && handler->shard->visibility == SHARD_LOST)
            presence->is_outdated = hold_entry(entries, presence);
    }
}

void presence_entries_evaluate(struct presence_entries *entries, struct session_id session)
{
    struct handler_index *handlers = &entries->directory->handlers;
    struct handler *next, *handler = entries->directory->rooms.entries == 0
                                         ? NULL
                                         : handler_index_first(handlers, session);
    const struct directory_shard *host =
        handler == NULL ? NULL : directory_takeovers_find(entries->directory, session);
    for (; handler != NULL; handler = next) {
        struct presence_entry *presence = presence_of(handler);
        next = handler_index_next_of_session(handler);
        if (presence == NULL || handler->shard->visibility == SHARD_STAGED)
            continue;
        enum entry_verdict verdict =
            evaluate_entry(entries, presence, host, handler_index_first(handlers, session));
        if (verdict == ENTRY_COUNTS_WHILE_HELD)
            verdict = counts_if(hold_entry(entries, presence) && is_held(entries, presence));
        presence_index_entry_count(presence, verdict == ENTRY_COUNTS);
        if (!presence->counts && handler->shard == entries->moved) {
            presence_index_entry_remove(&entries->directory->rooms, presence);
            handler_index_remove(handlers, handler);
        }
    }
}

/* Makes the shard of entries that their nodes have ended. Returns false if out of memory. */
static bool moved_make(struct presence_entries *entries)
{
    if (entries->moved == NULL)
        entries->moved = directory_shard_new(entries->directory, 0);
    if (entries->moved != NULL)
        entries->moved->visibility = SHARD_LOST; /* its sessions are not hosted there */
    return entries->moved != NULL;
}

bool presence_entries_ended(struct presence_entries *entries, struct handler *handler,
                            enum entries_end reason)
{
    struct presence_entry *presence = presence_of(handler);
    if (presence == NULL)
        return false;
    bool is_moving = reason == ENTRIES_CLOSED || presence->state == ROOM_MOVED;
    bool may_stay = reason == ENTRIES_FORGOTTEN || (is_moving && presence->until_ns > 0);
    if (presence->counts && may_stay && moved_make(entries) && hold_entry(entries, presence) &&
        handler_index_move(&entries->directory->handlers, handler, entries->moved)) {
        if (reason == ENTRIES_CLOSED)
            presence->grace_ms = entries->context->config->rooms_grace_ms;
        return true;
    }
    presence_index_entry_remove(&entries->directory->rooms, presence);
    return false;
}

/* ---- sessions of this node ---- */

/* Decodes the registration's value. False: it is no entry. */
static bool entry_read(const struct handler *handler, struct room_entry *entry)
{
    return presence_of(handler) != NULL &&
           schema_decode(&room_entry_schema, handler_index_value(handler), entry) == ERROR_OK;
}

bool presence_entries_of_session(const struct presence_entries *entries, struct session_id session,
                                 uint32_t *cursor, struct room_entry *entry)
{
    const struct handler *handler = handler_index_first(&entries->directory->handlers, session);
    uint32_t skipped = 0;
    for (; handler != NULL; handler = handler_index_next_of_session(handler)) {
        if (handler->shard == entries->directory->own && skipped++ >= *cursor &&
            entry_read(handler, entry)) {
            *cursor = skipped;
            return true;
        }
    }
    return false;
}

/* Returns whether the entry keeps the number of an older one: their data is equal, and the older
 * one comes from another node or is what others see of the user anyway. */
static bool keeps_number(const struct room_entry *entry, const struct room_entry *older,
                         const struct presence_entry *presence, bool is_own)
{
    return older->type == entry->type && span_equal(older->data, entry->data) &&
           (!is_own || presence_index_entry_is_newest(presence));
}

bool presence_entries_has(const struct presence_entries *entries, struct session_id session,
                          const struct room_entry *entry)
{
    const struct handler *handler = handler_index_first(&entries->directory->handlers, session);
    struct room_entry older;
    for (; handler != NULL; handler = handler_index_next_of_session(handler)) {
        if (handler->shard == entries->directory->own && entry_read(handler, &older) &&
            span_equal(older.room, entry->room))
            return span_equal(older.principal, entry->principal) && older.state == entry->state &&
                   keeps_number(entry, &older, handler->presence, true);
    }
    return false;
}

bool presence_entries_path(const struct presence_entries *entries, struct session_id session,
                           struct room_entry *entry, uint8_t path[ENTRIES_PATH_BYTES])
{
    const struct handler *handler = handler_index_first(&entries->directory->handlers, session);
    const struct handler *before = NULL;
    uint64_t taken = 0, number = entries->directory->rooms.number == UINT64_MAX
                                     ? UINT64_MAX
                                     : entries->directory->rooms.number + 1;
    struct room_entry older;
    for (; handler != NULL; handler = handler_index_next_of_session(handler)) {
        if (!entry_read(handler, &older))
            continue;
        bool is_own = handler->shard == entries->directory->own;
        bool is_same_room = span_equal(older.room, entry->room);
        taken |= is_own ? UINT64_C(1) << handler->data[0] % ENTRIES_OF_SESSION_MAX : 0;
        before = is_own && is_same_room ? handler : before;
        if (is_same_room && keeps_number(entry, &older, handler->presence, is_own))
            number = older.number;
    }
    bool has_capacity = taken != UINT64_MAX &&
                        entries->directory->rooms.entries < ENTRIES_OF_MESH_MAX &&
                        entries->directory->own->registrations - entries->directory->own->pseudo <
                            ENTRIES_OF_NODE_MAX;
    if (before == NULL && !has_capacity)
        return false;
    entry->number = entry->number == 0 ? number : entry->number;
    path[0] = before != NULL ? before->data[0] : (uint8_t)__builtin_ctzll(~taken);
    path[1] = (uint8_t)session.serial;
    return true;
}

/* ---- incremental work ---- */

void presence_entries_shard_changed(struct presence_entries *entries, struct directory_shard *shard)
{
    if (entries->directory->rooms.entries == 0 || shard->registrations == 0)
        return;
    if (!shard->is_swept) {
        shard->next = entries->swept;
        entries->swept = shard;
    }
    shard->is_swept = true;
    shard->swept = handler_index_first_of_shard(shard);
    work_plan(entries);
}

void presence_entries_shard_ended(struct presence_entries *entries, struct directory_shard *shard)
{
    struct directory_shard **at = &entries->swept;
    while (shard->is_swept && *at != shard)
        at = &(*at)->next;
    if (shard->is_swept)
        *at = shard->next;
    shard->is_swept = false;
}

void presence_entries_discard(struct presence_entries *entries, struct directory_shard *shard)
{
    shard->next = entries->discarded;
    entries->discarded = shard;
    work_plan(entries);
}

/* Reevaluates the next entries of a shard. */
static void sweep_shard(struct presence_entries *entries)
{
    struct directory_shard *shard = entries->swept;
    for (uint32_t i = 0; i < EVALUATED_AT_ONCE && shard->swept != NULL; i++) {
        struct session_id session = shard->swept->session;
        bool is_past_rooms = shard->swept->kind > OWNERSHIP_KIND_ROOM;
        shard->swept = is_past_rooms ? NULL : handler_index_next_of_shard(shard->swept);
        presence_entries_evaluate(entries, session);
    }
    if (shard->swept == NULL)
        presence_entries_shard_ended(entries, shard);
}

static void free_some(struct presence_entries *entries)
{
    struct directory_shard *shard = entries->discarded, *next = shard->next;
    if (directory_shard_free(shard, SHARD_FREED_AT_ONCE))
        entries->discarded = next;
}

static void continue_work(struct deadline *due)
{
    struct presence_entries *entries = due->owner;
    uint64_t now_ns = entries->context->now_ns;
    for (uint32_t i = 0; i < EVALUATED_AT_ONCE && entries->holds_first < entries->holds_end; i++) {
        struct entries_hold held = entries->holds[entries->holds_first];
        if (held.until_ns > now_ns)
            break;
        entries->holds_first++;
        presence_entries_evaluate(entries, held.session);
    }
    if (entries->swept != NULL)
        sweep_shard(entries);
    if (entries->discarded != NULL)
        free_some(entries);
    work_plan(entries);
}
