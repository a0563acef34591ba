/* presence_index.c - a registration points to its `presence`. The presences of one user in one
 * room make up an `occupant`, and the occupants of a path a `room`:
 *
 *     handler <-> presence -> occupant -> room          by_user, by_path find the last two
 *
 * (R1) An occupant is there while it has a presence, or a change that was not taken yet. A room is
 *      there while it has an occupant or is watched.
 * (R2) An occupant's `sessions` is the number of its presences that count; a room's `users` is the
 *      number of its occupants with sessions. */
#include "mesh/directory/presence_index.h"

#include "mesh/directory/handler_index.h"

/* A user in a room. */
struct occupant {
    struct room *room;
    struct presence_entry *presences;
    struct presence_entry *newest; /* that counts; NULL: none, or not known: see newest_of */
    struct occupant *next_of_key, *next_changed;
    uint64_t reported_data; /* as data_of gave it when a change was taken last */
    uint32_t reported_sessions;
    uint32_t sessions;
    uint32_t slot, position; /* in rooms->users, and in the room */
    bool is_changed;         /* in the list of its room */
    bool is_anonymous;       /* `name` is a struct session_id */
    uint16_t name_bytes;
    uint8_t name[];
};

struct room {
    struct presence_index *rooms;
    struct occupant **at; /* `count` occupants, also those whose sessions are away */
    uint32_t count, capacity;
    uint32_t users, slot, feed;
    bool is_watched;
    bool is_noted;         /* changes were noted, and not all were taken */
    struct list_node link; /* in rooms->changed */
    struct room *next_of_key;
    struct occupant *changed;
    uint32_t bytes;
    uint8_t text[];
};

/* ---- rooms ---- */

void presence_index_init(struct presence_index *rooms, struct context *context, uint64_t salt)
{
    struct memory *memory = &context->memory;
    *rooms = (struct presence_index){.context = context};
    slots_init(&rooms->slots, memory);
    slots_init(&rooms->users, memory);
    hashmap_init_trusted(&rooms->by_path, memory, MEMORY_DIRECTORY, salt);
    hashmap_init_trusted(&rooms->by_user, memory, MEMORY_DIRECTORY, ~salt);
}

void presence_index_clear(struct presence_index *rooms)
{
    struct room *room;
    uint32_t number = 0;
    while ((room = slots_next(&rooms->slots, &number)) != NULL)
        presence_index_unwatch(rooms, room);
    require(rooms->entries == 0 && rooms->slots.count == 0);
    slots_clear(&rooms->slots);
    slots_clear(&rooms->users);
    hashmap_clear(&rooms->by_path);
    hashmap_clear(&rooms->by_user);
}

static struct room *first_of_path(const struct presence_index *rooms, struct hashmap_key key)
{
    uint32_t slot = hashmap_get(&rooms->by_path, key);
    return slot == HASHMAP_NONE ? NULL : slots_get(&rooms->slots, slot);
}

struct room *presence_index_find(const struct presence_index *rooms, struct span path)
{
    struct room *room = first_of_path(rooms, hashmap_key_of_bytes(&rooms->by_path, path));
    while (room != NULL && !span_equal(presence_index_room_path(room), path))
        room = room->next_of_key;
    return room;
}

uint32_t presence_index_count(const struct presence_index *rooms)
{
    return rooms->slots.count;
}

struct room *presence_index_next(const struct presence_index *rooms, uint32_t *cursor)
{
    struct room *room = slots_next(&rooms->slots, cursor);
    while (room != NULL && room->users == 0)
        room = slots_next(&rooms->slots, cursor);
    return room;
}

struct span presence_index_room_path(const struct room *room)
{
    return span_of(room->text, room->bytes);
}

uint32_t presence_index_room_users(const struct room *room)
{
    return room->users;
}

uint32_t presence_index_room_feed(const struct room *room)
{
    return room->is_watched ? room->feed : ROOM_NO_FEED;
}

static size_t room_bytes(size_t text_bytes)
{
    return sizeof(struct room) + text_bytes;
}

static struct room *room_add(struct presence_index *rooms, struct span path)
{
    struct memory *memory = &rooms->context->memory;
    struct room *room = memory_new(memory, MEMORY_DIRECTORY, room_bytes(path.bytes));
    if (room == NULL)
        return NULL;
    room->rooms = rooms;
    room->bytes = (uint32_t)path.bytes;
    memcpy(room->text, path.data, path.bytes);
    struct hashmap_key key = hashmap_key_of_bytes(&rooms->by_path, path);
    room->next_of_key = first_of_path(rooms, key);
    bool is_numbered = slots_add(&rooms->slots, room, &room->slot);
    if (is_numbered && hashmap_put(&rooms->by_path, key, room->slot))
        return room;
    if (is_numbered)
        slots_remove(&rooms->slots, room->slot);
    memory_free(memory, MEMORY_DIRECTORY, room, room_bytes(path.bytes));
    return NULL;
}

/* Frees the room if nobody needs it. */
static void room_release(struct room *room)
{
    struct presence_index *rooms = room->rooms;
    if (room->count > 0 || room->is_watched)
        return;
    struct hashmap_key key = hashmap_key_of_bytes(&rooms->by_path, presence_index_room_path(room));
    struct room *first = first_of_path(rooms, key);
    if (first != room) {
        while (first->next_of_key != room)
            first = first->next_of_key;
        first->next_of_key = room->next_of_key;
    } else if (room->next_of_key == NULL) {
        hashmap_remove(&rooms->by_path, key);
    } else {
        require(hashmap_put(&rooms->by_path, key, room->next_of_key->slot)); /* no new key */
    }
    slots_remove(&rooms->slots, room->slot);
    struct memory *memory = &rooms->context->memory;
    memory_free(memory, MEMORY_DIRECTORY, room->at, room->capacity * sizeof room->at[0]);
    memory_free(memory, MEMORY_DIRECTORY, room, room_bytes(room->bytes));
}

/* ---- users ---- */

static struct span occupant_name(const struct occupant *occupant)
{
    return span_of(occupant->name, occupant->name_bytes);
}

/* Returns the key of a user in a room. Different ones may share a key. */
static struct hashmap_key user_key(const struct room *room, bool is_anonymous, struct span name)
{
    struct hashmap_key key = hashmap_key_of_bytes(&room->rooms->by_user, name);
    key.high ^= (uint64_t)room->slot << 32;
    key.low ^= is_anonymous ? 1 : 0;
    return key;
}

static struct occupant *first_of_user(const struct presence_index *rooms, struct hashmap_key key)
{
    uint32_t slot = hashmap_get(&rooms->by_user, key);
    return slot == HASHMAP_NONE ? NULL : slots_get(&rooms->users, slot);
}

static struct occupant *occupant_find(const struct room *room, bool is_anonymous, struct span name)
{
    struct occupant *occupant = first_of_user(room->rooms, user_key(room, is_anonymous, name));
    while (occupant != NULL && (occupant->room != room || occupant->is_anonymous != is_anonymous ||
                                !span_equal(occupant_name(occupant), name)))
        occupant = occupant->next_of_key;
    return occupant;
}

static size_t occupant_bytes(size_t name_bytes)
{
    return sizeof(struct occupant) + name_bytes;
}

static struct occupant *occupant_add(struct room *room, bool is_anonymous, struct span name)
{
    struct presence_index *rooms = room->rooms;
    struct memory *memory = &rooms->context->memory;
    if (!MEMORY_GROW(memory, MEMORY_DIRECTORY, room->at, room->count, &room->capacity, 1))
        return NULL;
    struct occupant *occupant = memory_new(memory, MEMORY_DIRECTORY, occupant_bytes(name.bytes));
    if (occupant == NULL)
        return NULL;
    occupant->room = room;
    occupant->is_anonymous = is_anonymous;
    occupant->name_bytes = (uint16_t)name.bytes;
    memcpy(occupant->name, name.data, name.bytes);
    struct hashmap_key key = user_key(room, is_anonymous, name);
    occupant->next_of_key = first_of_user(rooms, key);
    bool is_numbered = slots_add(&rooms->users, occupant, &occupant->slot);
    if (is_numbered && hashmap_put(&rooms->by_user, key, occupant->slot)) {
        occupant->position = room->count++;
        room->at[occupant->position] = occupant;
        return occupant;
    }
    if (is_numbered)
        slots_remove(&rooms->users, occupant->slot);
    memory_free(memory, MEMORY_DIRECTORY, occupant, occupant_bytes(name.bytes));
    return NULL;
}

static void occupant_free(struct presence_index *rooms, struct occupant *occupant)
{
    if (occupant != NULL)
        memory_free(&rooms->context->memory, MEMORY_DIRECTORY, occupant,
                    occupant_bytes(occupant->name_bytes));
}

/* Takes the occupant out of its room and the index. */
static void occupant_remove(struct occupant *occupant)
{
    struct room *room = occupant->room;
    struct presence_index *rooms = room->rooms;
    struct hashmap_key key = user_key(room, occupant->is_anonymous, occupant_name(occupant));
    struct occupant *first = first_of_user(rooms, key);
    if (first != occupant) {
        while (first->next_of_key != occupant)
            first = first->next_of_key;
        first->next_of_key = occupant->next_of_key;
    } else if (occupant->next_of_key == NULL) {
        hashmap_remove(&rooms->by_user, key);
    } else {
        require(hashmap_put(&rooms->by_user, key, occupant->next_of_key->slot)); /* no new key */
    }
    slots_remove(&rooms->users, occupant->slot);
    struct occupant *last = room->at[--room->count];
    room->at[occupant->position] = last;
    last->position = occupant->position;
}

/* Frees the occupant if nobody needs it, and then perhaps its room. */
static void occupant_release(struct occupant *occupant)
{
    struct room *room = occupant->room;
    if (occupant->presences != NULL || occupant->is_changed)
        return;
    occupant_remove(occupant);
    occupant_free(room->rooms, occupant);
    room_release(room);
}

static bool is_newer(const struct presence_entry *presence, const struct presence_entry *other)
{
    struct session_id a = presence->handler->session;
    if (other == NULL || presence->number != other->number)
        return other == NULL || presence->number > other->number;
    struct session_id b = other->handler->session; /* so that all nodes choose the same one */
    return a.instance != b.instance ? a.instance > b.instance : a.serial > b.serial;
}

/* Returns the most recently updated presence that counts, or NULL. */
static const struct presence_entry *newest_of(struct occupant *occupant)
{
    struct presence_entry *presence = occupant->newest == NULL ? occupant->presences : NULL;
    for (; occupant->sessions > 0 && presence != NULL; presence = presence->next) {
        if (presence->counts && is_newer(presence, occupant->newest))
            occupant->newest = presence;
    }
    return occupant->newest;
}

bool presence_index_entry_is_newest(const struct presence_entry *presence)
{
    return newest_of(presence->occupant) == presence;
}

bool presence_index_entry_shares_room(const struct presence_entry *presence,
                                      const struct presence_entry *other)
{
    return presence->occupant->room == other->occupant->room;
}

/* Returns a fingerprint of the user's data. Nodes keep an entry's `number` while its data is
 * unchanged, and serials are random. */
static uint64_t data_of(struct occupant *occupant)
{
    const struct presence_entry *newest = newest_of(occupant);
    return newest == NULL ? 0 : newest->number ^ newest->handler->session.serial;
}

static void user_fill(struct occupant *occupant, struct room_user *user)
{
    const struct presence_entry *newest = newest_of(occupant);
    struct room_entry entry;
    *user = (struct room_user){.sessions = occupant->sessions};
    if (occupant->is_anonymous)
        memcpy(&user->session, occupant->name, sizeof user->session);
    else
        user->principal = occupant_name(occupant);
    if (newest == NULL)
        return;
    enum error error =
        schema_decode(&room_entry_schema, handler_index_value(newest->handler), &entry);
    require(error == ERROR_OK); /* it was decoded when it came */
    user->type = entry.type;
    user->data = entry.data;
}

bool presence_index_room_next_user(const struct room *room, uint32_t *cursor,
                                   struct room_user *user)
{
    /* Iterates backward, because a removed occupant is replaced by the last one, which was already
     * visited. *cursor is one more than the number of remaining positions. */
    uint32_t left = *cursor == 0 || *cursor - 1 > room->count ? room->count : *cursor - 1;
    for (; left > 0; left--) {
        struct occupant *occupant = room->at[left - 1];
        if (occupant->is_changed) /* the caller sees a state not yet reported */
            occupant->reported_sessions = UINT32_MAX;
        if (occupant->sessions == 0)
            continue;
        user_fill(occupant, user);
        *cursor = left;
        return true;
    }
    *cursor = 1;
    return false;
}

/* ---- changes ---- */

static void note_change(struct occupant *occupant)
{
    struct room *room = occupant->room;
    if (!room->is_watched || occupant->is_changed)
        return;
    occupant->is_changed = true;
    occupant->next_changed = room->changed;
    room->changed = occupant;
    if (!room->is_noted)
        list_prepend(&room->rooms->changed, &room->link);
    room->is_noted = true;
}

struct room *presence_index_watch(struct presence_index *rooms, struct span path, uint32_t feed)
{
    struct room *room = presence_index_find(rooms, path);
    if (room == NULL)
        room = room_add(rooms, path);
    if (room == NULL)
        return NULL;
    require(!room->is_watched);
    room->is_watched = true;
    room->feed = feed;
    for (uint32_t i = 0; i < room->count; i++) {
        room->at[i]->reported_sessions = room->at[i]->sessions;
        room->at[i]->reported_data = data_of(room->at[i]);
    }
    return room;
}

static void gone_free(struct presence_index *rooms)
{
    occupant_free(rooms, rooms->gone);
    rooms->gone = NULL;
}

void presence_index_unwatch(struct presence_index *rooms, struct room *room)
{
    struct room_user user;
    while (presence_index_room_next_change(room, &user))
        continue;
    require(room->is_watched && room->rooms == rooms);
    list_remove(&room->rooms->changed, &room->link);
    room->is_watched = false;
    room_release(room);
}

struct room *presence_index_next_changed(struct presence_index *rooms)
{
    struct room *room = LIST_ITEM(rooms->changed.first, struct room, link);
    if (room != NULL)
        list_remove(&room->rooms->changed, &room->link);
    return room;
}

/* Records the user's state as reported. Returns false if it was reported already. */
static bool take_change(struct occupant *occupant, struct room_user *user)
{
    uint64_t data = data_of(occupant);
    bool differs =
        occupant->reported_sessions != occupant->sessions || occupant->reported_data != data;
    occupant->reported_sessions = occupant->sessions;
    occupant->reported_data = data;
    if (differs)
        user_fill(occupant, user);
    return differs;
}

bool presence_index_room_next_change(struct room *room, struct room_user *user)
{
    struct presence_index *rooms = room->rooms;
    gone_free(rooms);
    while (room->changed != NULL) {
        struct occupant *occupant = room->changed;
        room->changed = occupant->next_changed;
        occupant->is_changed = false;
        bool differs = take_change(occupant, user);
        if (occupant->presences == NULL) {
            occupant_remove(occupant);
            rooms->gone = occupant; /* *user has its name */
        }
        if (differs)
            return true;
        gone_free(rooms);
    }
    room->is_noted = false;
    return false;
}

/* ---- sessions ---- */

static void presence_link(struct presence_entry *presence, struct occupant *occupant)
{
    presence->occupant = occupant;
    presence->next = occupant->presences;
    if (presence->next != NULL)
        presence->next->previous = presence;
    occupant->presences = presence;
}

void presence_index_entry_count(struct presence_entry *presence, bool counts)
{
    struct occupant *occupant = presence->occupant;
    struct room *room = occupant->room;
    if (presence->counts == counts)
        return;
    presence->counts = counts;
    if (counts) {
        bool is_known = occupant->sessions == 0 || occupant->newest != NULL;
        room->users += occupant->sessions == 0;
        occupant->sessions++;
        if (is_known && is_newer(presence, occupant->newest))
            occupant->newest = presence;
    } else {
        occupant->sessions--;
        room->users -= occupant->sessions == 0;
        if (occupant->newest == presence)
            occupant->newest = NULL;
    }
    note_change(occupant);
}

struct presence_entry *presence_index_entry_add(struct presence_index *rooms,
                                                struct handler *handler,
                                                const struct room_entry *entry)
{
    struct memory *memory = &rooms->context->memory;
    struct presence_entry *presence = memory_new(memory, MEMORY_DIRECTORY, sizeof *presence);
    bool is_anonymous = entry->principal.bytes == 0;
    struct span name =
        is_anonymous ? span_of(&handler->session, sizeof handler->session) : entry->principal;
    struct room *room = presence_index_find(rooms, entry->room);
    if (room == NULL)
        room = room_add(rooms, entry->room);
    struct occupant *occupant = room == NULL ? NULL : occupant_find(room, is_anonymous, name);
    if (room != NULL && occupant == NULL)
        occupant = occupant_add(room, is_anonymous, name);
    if (presence == NULL || occupant == NULL) {
        memory_free(memory, MEMORY_DIRECTORY, presence, sizeof *presence);
        if (occupant != NULL)
            occupant_release(occupant);
        else if (room != NULL)
            room_release(room);
        return NULL;
    }
    *presence =
        (struct presence_entry){.handler = handler, .number = entry->number, .state = entry->state};
    presence_link(presence, occupant);
    handler->presence = presence;
    rooms->entries++;
    if (entry->number > rooms->number)
        rooms->number = entry->number;
    return presence;
}

void presence_index_entry_remove(struct presence_index *rooms, struct presence_entry *presence)
{
    struct occupant *occupant = presence->occupant;
    presence_index_entry_count(presence, false);
    *(presence->previous == NULL ? &occupant->presences : &presence->previous->next) =
        presence->next;
    if (presence->next != NULL)
        presence->next->previous = presence->previous;
    presence->handler->presence = NULL;
    memory_free(&rooms->context->memory, MEMORY_DIRECTORY, presence, sizeof *presence);
    rooms->entries--;
    occupant_release(occupant);
}

void presence_index_check(const struct presence_index *rooms)
{
    const struct room *room;
    uint32_t number = 0, entries = 0, occupants = 0;
    while ((room = slots_next(&rooms->slots, &number)) != NULL) {
        uint32_t users = 0;
        require(room->count > 0 || room->is_watched);
        for (uint32_t i = 0; i < room->count; i++) {
            const struct occupant *occupant = room->at[i];
            uint32_t sessions = 0;
            require(occupant->room == room && occupant->position == i);
            require(occupant->presences != NULL || occupant->is_changed);
            for (const struct presence_entry *at = occupant->presences; at != NULL; at = at->next) {
                require(at->handler->presence == at && at->occupant == occupant);
                sessions += at->counts;
                entries++;
            }
            require(sessions == occupant->sessions);
            users += sessions > 0;
            occupants++;
        }
        require(users == room->users);
    }
    require(entries == rooms->entries && occupants == rooms->users.count);
}
