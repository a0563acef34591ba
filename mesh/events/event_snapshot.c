/* event_snapshot.c - a growing array of records, with a free list and a list per feed.
 *
 * (T1) every number below `used` is in by_id and in one list, or free
 * (T2) a list's count is its length */
#include "mesh/events/event_snapshot.h"

enum { CAPACITY_FIRST = 16 };

void event_snapshot_init(struct event_snapshot *snapshot, struct memory *memory, uint64_t salt,
                         size_t *retained_bytes)
{
    *snapshot = (struct event_snapshot){
        .memory = memory, .first_free = EVENT_SNAPSHOT_NONE, .retained_bytes = retained_bytes};
    hashmap_init(&snapshot->by_id, memory, MEMORY_TABLES, salt);
}

static void drop_properties(struct event_snapshot *snapshot, struct event_snapshot_session *session)
{
    memory_free(snapshot->memory, MEMORY_TABLES, session->retained, session->retained_bytes);
    *snapshot->retained_bytes -= session->retained_bytes;
    session->retained = NULL;
    session->retained_bytes = 0;
}

void event_snapshot_clear(struct event_snapshot *snapshot)
{
    if (snapshot->memory == NULL)
        return;
    for (uint32_t number = 0; number < snapshot->used; number++)
        drop_properties(snapshot, &snapshot->sessions[number]);
    hashmap_clear(&snapshot->by_id);
    memory_free(snapshot->memory, MEMORY_TABLES, snapshot->sessions,
                snapshot->capacity * sizeof snapshot->sessions[0]);
    *snapshot = (struct event_snapshot){0};
}

void event_snapshot_list_init(struct event_snapshot_list *list)
{
    *list = (struct event_snapshot_list){.first = EVENT_SNAPSHOT_NONE, .last = EVENT_SNAPSHOT_NONE};
}

uint32_t event_snapshot_find(const struct event_snapshot *snapshot, struct session_id id)
{
    uint32_t number = hashmap_get(&snapshot->by_id, hashmap_key_of_id(id));
    return number == HASHMAP_NONE ? EVENT_SNAPSHOT_NONE : number;
}

struct event_snapshot_session *event_snapshot_at(const struct event_snapshot *snapshot,
                                                 uint32_t number)
{
    require(number < snapshot->used);
    return &snapshot->sessions[number];
}

static void list_link(struct event_snapshot *snapshot, struct event_snapshot_list *list,
                      uint32_t number)
{
    struct event_snapshot_session *session = &snapshot->sessions[number];
    session->list = list;
    session->next = EVENT_SNAPSHOT_NONE;
    session->previous = list->last;
    if (list->last == EVENT_SNAPSHOT_NONE)
        list->first = number;
    else
        snapshot->sessions[list->last].next = number;
    list->last = number;
    list->count++;
}

uint32_t event_snapshot_add(struct event_snapshot *snapshot, struct event_snapshot_list *list,
                            struct session_id id)
{
    bool is_reused = snapshot->first_free != EVENT_SNAPSHOT_NONE;
    if (!is_reused && !MEMORY_GROW(snapshot->memory, MEMORY_TABLES, snapshot->sessions,
                                   snapshot->used, &snapshot->capacity, CAPACITY_FIRST))
        return EVENT_SNAPSHOT_NONE;
    uint32_t number = is_reused ? snapshot->first_free : snapshot->used;
    if (!hashmap_put(&snapshot->by_id, hashmap_key_of_id(id), number))
        return EVENT_SNAPSHOT_NONE;
    struct event_snapshot_session *session = &snapshot->sessions[number];
    if (is_reused)
        snapshot->first_free = session->next;
    else
        snapshot->used++;
    *session = (struct event_snapshot_session){.id = id};
    list_link(snapshot, list, number);
    return number;
}

static void list_unlink(struct event_snapshot *snapshot, uint32_t number)
{
    struct event_snapshot_session *session = event_snapshot_at(snapshot, number);
    struct event_snapshot_list *list = session->list;
    if (session->previous == EVENT_SNAPSHOT_NONE)
        list->first = session->next;
    else
        snapshot->sessions[session->previous].next = session->next;
    if (session->next == EVENT_SNAPSHOT_NONE)
        list->last = session->previous;
    else
        snapshot->sessions[session->next].previous = session->previous;
    list->count--;
    session->list = NULL;
}

void event_snapshot_move(struct event_snapshot *snapshot, struct event_snapshot_list *list,
                         uint32_t number)
{
    list_unlink(snapshot, number);
    list_link(snapshot, list, number);
}

void event_snapshot_remove(struct event_snapshot *snapshot, uint32_t number)
{
    struct event_snapshot_session *session = event_snapshot_at(snapshot, number);
    list_unlink(snapshot, number);
    drop_properties(snapshot, session);
    hashmap_remove(&snapshot->by_id, hashmap_key_of_id(session->id));
    session->next = snapshot->first_free;
    snapshot->first_free = number;
}

static uint64_t hash_of(const struct event_snapshot *snapshot, struct span properties)
{
    return hashmap_key_of_bytes(&snapshot->by_id, properties).low;
}

void event_snapshot_store(struct event_snapshot *snapshot, uint32_t number, struct span properties)
{
    struct event_snapshot_session *session = event_snapshot_at(snapshot, number);
    drop_properties(snapshot, session);
    session->properties = hash_of(snapshot, properties);
    if (properties.bytes > 0 &&
        properties.bytes <= EVENT_SNAPSHOT_RETAINED_MAX - *snapshot->retained_bytes)
        session->retained = memory_new(snapshot->memory, MEMORY_TABLES, properties.bytes);
    if (session->retained == NULL)
        return;
    memcpy(session->retained, properties.data, properties.bytes);
    session->retained_bytes = (uint32_t)properties.bytes;
    *snapshot->retained_bytes += properties.bytes;
}

bool event_snapshot_is_current(const struct event_snapshot *snapshot, uint32_t number,
                               struct span properties)
{
    return event_snapshot_at(snapshot, number)->properties == hash_of(snapshot, properties);
}

size_t event_snapshot_retained_bytes(const struct event_snapshot *snapshot)
{
    size_t bytes = 0;
    for (uint32_t number = 0; number < snapshot->used; number++)
        bytes += snapshot->sessions[number].retained_bytes;
    return bytes;
}
