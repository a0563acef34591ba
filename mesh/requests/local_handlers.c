/* local_handlers.c - registrations, indexed by session and by path.
 *
 * (V1) a record is in the list of its session, and is found by session, kind and path
 * (V2) requests = ended + in_flight, for each record */
#include "mesh/requests/local_handlers.h"

#include "mesh/base/require.h"
#include "proto/path.h"

/* Records are in chunks that never move, so that a number leads to its record in O(1). */
enum { CHUNK = 256, CHUNKS_MAX = 16384, P99_PERCENT = 99 };

/* The latency from which a handler is slow; a hop to another node takes a tenth of it. At a tenth,
 * nodes with fast handlers would swap requests, which halves their throughput. */
#define SLOW_US 5000

/* A handler forgets at this interval which nodes have forwarded requests to it. */
#define FORWARDERS_NS (1000 * MS_NS)

struct local_handlers {
    struct context *context;
    struct local_handler *chunks[CHUNKS_MAX];
    uint32_t used, count, first_free; /* slot + 1 */
    uint32_t sessions;
    struct local_handlers_list {
        uint32_t first, count; /* slot + 1 */
    } * of_session;
    struct list due;
    size_t turns_bytes;     /* of a record's `waiting` */
    struct hashmap by_path; /* session, kind and path -> slot of the first under that hash */
};

struct local_handlers *local_handlers_new(struct context *context, uint32_t sessions)
{
    struct memory *memory = &context->memory;
    struct local_handlers *table = memory_new(memory, MEMORY_TABLES, sizeof *table);
    if (table == NULL)
        return NULL;
    table->context = context;
    table->sessions = sessions;
    table->of_session = memory_new(memory, MEMORY_TABLES, sessions * sizeof *table->of_session);
    hashmap_init_trusted(&table->by_path, memory, MEMORY_PROPERTIES, random_u64(&context->random));
    if (table->of_session == NULL)
        local_handlers_destroy(&table);
    return table;
}

static struct local_handler *handler_at(const struct local_handlers *table, uint32_t slot)
{
    return &table->chunks[slot / CHUNK][slot % CHUNK];
}

static void free_content(struct local_handlers *table, struct local_handler *local_handler)
{
    struct memory *memory = &table->context->memory;
    size_t text_bytes = (size_t)local_handler->path_bytes + local_handler->keys_bytes +
                        local_handler->version_bytes;
    memory_free(memory, MEMORY_PROPERTIES, local_handler->text, text_bytes);
    memory_free(memory, MEMORY_PROPERTIES, local_handler->times,
                LOCAL_HANDLERS_BUCKETS * sizeof(uint32_t));
    memory_free(memory, MEMORY_PROPERTIES, local_handler->waiting, table->turns_bytes);
    list_remove(&table->due, &local_handler->due);
    if (local_handler->tuning != NULL) {
        timer_wheel_cancel(table->context->deadlines, &local_handler->tuning->prefetch.stall);
        timer_wheel_cancel(table->context->deadlines, &local_handler->tuning->limit.review);
    }
    memory_free(memory, MEMORY_PROPERTIES, local_handler->tuning, sizeof(struct handler_tuning));
    local_handler->text = NULL;
    local_handler->waiting = NULL;
    local_handler->tuning = NULL;
    local_handler->times = NULL;
}

void local_handlers_destroy(struct local_handlers **table)
{
    struct local_handlers *self = *table;
    if (self == NULL)
        return;
    struct memory *memory = &self->context->memory;
    for (uint32_t slot = 0; slot < self->used; slot++)
        free_content(self, handler_at(self, slot));
    for (uint32_t chunk = 0; chunk < CHUNKS_MAX && self->chunks[chunk] != NULL; chunk++)
        memory_free(memory, MEMORY_PROPERTIES, self->chunks[chunk],
                    CHUNK * sizeof(struct local_handler));
    hashmap_clear(&self->by_path);
    memory_free(memory, MEMORY_TABLES, self->of_session, self->sessions * sizeof *self->of_session);
    memory_free(memory, MEMORY_TABLES, self, sizeof *self);
    *table = NULL;
}

struct span local_handlers_path(const struct local_handler *local_handler)
{
    return span_of(local_handler->text, local_handler->path_bytes);
}

struct span local_handlers_keys(const struct local_handler *local_handler)
{
    return span_of(local_handler->text + local_handler->path_bytes, local_handler->keys_bytes);
}

struct span local_handlers_version(const struct local_handler *local_handler)
{
    return span_of(local_handler->text + local_handler->path_bytes + local_handler->keys_bytes,
                   local_handler->version_bytes);
}

/* Makes the hash key. Two registrations may share one, so paths are compared after the lookup. */
static struct hashmap_key key_of(const struct local_handlers *table, uint32_t session, uint8_t kind,
                                 struct span path)
{
    struct hashmap_key key = hashmap_key_of_bytes(&table->by_path, path);
    key.high ^= (uint64_t)session << 8 | kind;
    return key;
}

static uint32_t first_of_key(const struct local_handlers *table, struct hashmap_key key)
{
    uint32_t slot = hashmap_get(&table->by_path, key);
    return slot == HASHMAP_NONE ? 0 : slot + 1;
}

struct local_handler *local_handlers_find(const struct local_handlers *table, uint32_t session,
                                          enum handler_kind kind, struct span path)
{
    const struct local_handlers_list *list = &table->of_session[session];
    bool is_only = list->count <= 1; /* the usual case: there is nothing to search */
    uint32_t next =
        is_only ? list->first : first_of_key(table, key_of(table, session, (uint8_t)kind, path));
    while (next != 0) {
        struct local_handler *local_handler = handler_at(table, next - 1);
        if (local_handler->session == session && local_handler->kind == (uint8_t)kind &&
            span_equal(local_handlers_path(local_handler), path))
            return local_handler;
        next = is_only ? 0 : local_handler->next_of_key;
    }
    return NULL;
}

struct local_handler *local_handlers_find_above(const struct local_handlers *table,
                                                uint32_t session, enum handler_kind kind,
                                                struct span path)
{
    for (; path.bytes > 0; path = path_parent(path)) {
        struct local_handler *local_handler = local_handlers_find(table, session, kind, path);
        if (local_handler != NULL)
            return local_handler;
    }
    return NULL;
}

/* Takes a free record. Returns NULL if there is no memory, or there are CHUNK * CHUNKS_MAX
 * records. */
static struct local_handler *alloc_slot(struct local_handlers *table)
{
    if (table->first_free != 0) {
        struct local_handler *free = handler_at(table, table->first_free - 1);
        table->first_free = free->next;
        return free;
    }
    uint32_t slot = table->used;
    if (slot == CHUNK * CHUNKS_MAX)
        return NULL;
    if (table->chunks[slot / CHUNK] == NULL)
        table->chunks[slot / CHUNK] = memory_new(&table->context->memory, MEMORY_PROPERTIES,
                                                 CHUNK * sizeof(struct local_handler));
    if (table->chunks[slot / CHUNK] == NULL)
        return NULL;
    table->used++;
    handler_at(table, slot)->slot = slot;
    return handler_at(table, slot);
}

static void free_slot(struct local_handlers *table, struct local_handler *local_handler)
{
    free_content(table, local_handler);
    local_handler->is_used = false;
    local_handler->next = table->first_free;
    table->first_free = local_handler->slot + 1;
}

static void session_link(struct local_handlers *table, struct local_handler *local_handler)
{
    struct local_handlers_list *list = &table->of_session[local_handler->session];
    local_handler->previous = 0;
    local_handler->next = list->first;
    if (list->first != 0)
        handler_at(table, list->first - 1)->previous = local_handler->slot + 1;
    list->first = local_handler->slot + 1;
    list->count++;
}

static void session_unlink(struct local_handlers *table, const struct local_handler *local_handler)
{
    struct local_handlers_list *list = &table->of_session[local_handler->session];
    if (local_handler->previous != 0)
        handler_at(table, local_handler->previous - 1)->next = local_handler->next;
    else
        list->first = local_handler->next;
    if (local_handler->next != 0)
        handler_at(table, local_handler->next - 1)->previous = local_handler->previous;
    list->count--;
}

enum error local_handlers_add(struct local_handlers *table, uint32_t session,
                              enum handler_kind kind, struct span path, struct span keys,
                              struct span version)
{
    require(session < table->sessions && path.bytes > 0);
    if (local_handlers_find(table, session, kind, path) != NULL)
        return ERROR_HANDLER_CONFLICT;
    struct local_handler *local_handler =
        table->of_session[session].count < HANDLERS_PER_SESSION_MAX ? alloc_slot(table) : NULL;
    if (local_handler == NULL)
        return ERROR_LIMIT_REACHED;
    uint32_t slot = local_handler->slot, generation = local_handler->generation + 1;
    struct hashmap_key key = key_of(table, session, (uint8_t)kind, path);
    *local_handler = (struct local_handler){
        .slot = slot,
        .generation = generation == 0 ? 1 : generation,
        .session = session,
        .next_of_key = first_of_key(table, key),
        .kind = (uint8_t)kind,
        .path_bytes = (uint16_t)path.bytes,
        .keys_bytes = (uint16_t)keys.bytes,
        .version_bytes = (uint8_t)version.bytes,
        .text = memory_new(&table->context->memory, MEMORY_PROPERTIES,
                           path.bytes + keys.bytes + version.bytes),
    };
    if (local_handler->text == NULL || !hashmap_put(&table->by_path, key, slot)) {
        free_slot(table, local_handler);
        return ERROR_LIMIT_REACHED;
    }
    memcpy(local_handler->text, path.data, path.bytes);
    if (keys.bytes > 0)
        memcpy(local_handler->text + path.bytes, keys.data, keys.bytes);
    if (version.bytes > 0)
        memcpy(local_handler->text + path.bytes + keys.bytes, version.data, version.bytes);
    local_handler->is_used = true;
    session_link(table, local_handler);
    table->count++;
    return ERROR_OK;
}

static void key_unlink(struct local_handlers *table, const struct local_handler *local_handler)
{
    struct hashmap_key key = key_of(table, local_handler->session, local_handler->kind,
                                    local_handlers_path(local_handler));
    uint32_t next = first_of_key(table, key);
    if (next == local_handler->slot + 1 && local_handler->next_of_key == 0) {
        hashmap_remove(&table->by_path, key);
    } else if (next == local_handler->slot + 1) {
        require(hashmap_put(&table->by_path, key, local_handler->next_of_key - 1)); /* no new key */
    } else {
        while (handler_at(table, next - 1)->next_of_key != local_handler->slot + 1)
            next = handler_at(table, next - 1)->next_of_key;
        handler_at(table, next - 1)->next_of_key = local_handler->next_of_key;
    }
}

static void remove_handler(struct local_handlers *table, struct local_handler *local_handler)
{
    key_unlink(table, local_handler);
    session_unlink(table, local_handler);
    free_slot(table, local_handler);
    table->count--;
}

bool local_handlers_remove(struct local_handlers *table, uint32_t session, enum handler_kind kind,
                           struct span path)
{
    struct local_handler *local_handler = local_handlers_find(table, session, kind, path);
    if (local_handler != NULL)
        remove_handler(table, local_handler);
    return local_handler != NULL;
}

void local_handlers_session_ended(struct local_handlers *table, uint32_t session)
{
    while (table->of_session[session].first != 0)
        remove_handler(table, handler_at(table, table->of_session[session].first - 1));
}

uint64_t local_handlers_number(const struct local_handler *local_handler)
{
    return (uint64_t)local_handler->generation << 32 | local_handler->slot;
}

struct local_handler *local_handlers_of_number(struct local_handlers *table, uint64_t number)
{
    uint32_t slot = (uint32_t)number;
    if (number == LOCAL_HANDLERS_NONE || slot >= table->used)
        return NULL;
    struct local_handler *local_handler = handler_at(table, slot);
    return local_handler->is_used && local_handlers_number(local_handler) == number ? local_handler
                                                                                    : NULL;
}

bool local_handlers_are_slow(const struct local_handlers *table,
                             struct local_handler *local_handler)
{
    uint64_t now_ns = table->context->now_ns;
    if (local_handler->sampled_ns != 0 && now_ns - local_handler->sampled_ns < SLOW_US * 1000)
        return local_handler->is_slow;
    uint64_t ended = local_handler->ended - local_handler->sampled_ended;
    uint64_t took_us = local_handler->sum_us - local_handler->sampled_sum_us;
    local_handler->sampled_ns = now_ns;
    local_handler->sampled_ended = local_handler->ended;
    local_handler->sampled_sum_us = local_handler->sum_us;
    local_handler->is_slow = took_us >= ended * SLOW_US; /* also if none has ended since */
    return local_handler->is_slow;
}

static uint64_t bit_of_node(uint64_t instance)
{
    return (uint64_t)1 << (instance % 64);
}

void local_handlers_add_forwarder(struct local_handler *local_handler, uint64_t instance,
                                  uint64_t now_ns)
{
    if (now_ns - local_handler->forwarders_ns >= FORWARDERS_NS) {
        local_handler->forwarders = 0;
        local_handler->forwarders_ns = now_ns;
    }
    local_handler->forwarders |= bit_of_node(instance);
}

bool local_handlers_has_forwarder(const struct local_handler *local_handler, uint64_t instance,
                                  uint64_t now_ns)
{
    return now_ns - local_handler->forwarders_ns < FORWARDERS_NS &&
           (local_handler->forwarders & bit_of_node(instance)) != 0;
}

void local_handlers_began(struct local_handler *local_handler, uint32_t count)
{
    local_handler->requests += count;
    local_handler->in_flight += count;
}

bool local_handlers_tune(struct local_handlers *table, struct local_handler *local_handler)
{
    if (local_handler->tuning != NULL)
        return true;
    local_handler->tuning =
        memory_new(&table->context->memory, MEMORY_PROPERTIES, sizeof(struct handler_tuning));
    if (local_handler->tuning != NULL)
        local_handler->tuning->handler = local_handlers_number(local_handler);
    return local_handler->tuning != NULL;
}

struct service_time local_handlers_service(const struct local_handler *local_handler,
                                           uint64_t now_ns)
{
    const struct handler_tuning *tuning = local_handler->tuning;
    if (tuning == NULL)
        return (struct service_time){};
    struct service_time service = service_time_get(&tuning->jobs, now_ns);
    if (service.typical_us != 0)
        service.typical_us += tuning->prefetch.round_trip_us;
    return service;
}

void local_handlers_set_due(struct local_handlers *table, struct local_handler *local_handler)
{
    if (local_handler->concurrency > 0 && local_handler->kind == HANDLER_REQUEST &&
        !list_has(&table->due, &local_handler->due))
        list_append(&table->due, &local_handler->due);
}

struct local_handler *local_handlers_take_due(struct local_handlers *table)
{
    struct local_handler *first = LIST_ITEM(table->due.first, struct local_handler, due);
    if (first != NULL)
        list_remove(&table->due, &first->due);
    return first;
}

bool local_handlers_reserve_turns(struct local_handlers *table, struct local_handler *local_handler)
{
    table->turns_bytes =
        table->context->config->gossip.members_max * sizeof(uint16_t) + sizeof(uint16_t);
    if (local_handler->waiting == NULL)
        local_handler->waiting =
            memory_new(&table->context->memory, MEMORY_PROPERTIES, table->turns_bytes);
    return local_handler->waiting != NULL;
}

void local_handlers_set_away(struct local_handlers *table, uint32_t session, bool is_away)
{
    for (uint32_t next = table->of_session[session].first; next != 0;
         next = handler_at(table, next - 1)->next)
        handler_at(table, next - 1)->is_away = is_away;
}

void local_handlers_withdrawn(struct local_handlers *table, struct local_handler *local_handler)
{
    local_handlers_set_due(table, local_handler);
    require(local_handler->in_flight > 0);
    local_handler->requests--;
    local_handler->in_flight--;
}

void local_handlers_notified(struct local_handler *local_handler)
{
    local_handler->requests++;
    local_handler->ended++;
}

static void record_error(struct local_handler *local_handler, uint32_t count, enum error outcome,
                         struct span errmsg)
{
    size_t bytes = span_truncated(errmsg, LOCAL_HANDLERS_ERROR_BYTES).bytes;
    local_handler->errors += count;
    local_handler->last_error = (uint16_t)outcome;
    local_handler->last_bytes = (uint8_t)bytes;
    if (bytes > 0)
        memcpy(local_handler->last_errmsg, errmsg.data, bytes);
}

void local_handlers_ended(struct local_handlers *table, struct local_handler *local_handler,
                          uint32_t count, enum error outcome, struct span errmsg, uint64_t took_ns)
{
    require(local_handler->in_flight >= count);
    uint64_t took_us = took_ns / 1000;
    local_handler->in_flight -= count;
    local_handler->ended += count;
    local_handler->sum_us += count * took_us;
    if (local_handler->times == NULL)
        local_handler->times = memory_new(&table->context->memory, MEMORY_PROPERTIES,
                                          LOCAL_HANDLERS_BUCKETS * sizeof(uint32_t));
    if (local_handler->times != NULL)
        local_handler
            ->times[loglinear_bucket(LOCAL_HANDLERS_BITS, LOCAL_HANDLERS_BUCKETS, took_us)] +=
            count;
    local_handlers_set_due(table, local_handler);
    if (outcome != ERROR_OK)
        record_error(local_handler, count, outcome, errmsg);
}

uint64_t local_handlers_mean_us(const struct local_handler *local_handler)
{
    return local_handler->ended == 0 ? 0 : local_handler->sum_us / local_handler->ended;
}

uint64_t local_handlers_p99_us(const struct local_handler *local_handler)
{
    uint64_t counted = 0, seen = 0;
    for (uint32_t i = 0; local_handler->times != NULL && i < LOCAL_HANDLERS_BUCKETS; i++)
        counted += local_handler->times[i];
    uint64_t wanted = counted - counted * (100 - P99_PERCENT) / 100;
    for (uint32_t i = 0; counted > 0 && i < LOCAL_HANDLERS_BUCKETS; i++) {
        seen += local_handler->times[i];
        if (seen >= wanted)
            return loglinear_top(LOCAL_HANDLERS_BITS, i);
    }
    return 0;
}

const struct local_handler *local_handlers_next(const struct local_handlers *table,
                                                const struct local_handler *after)
{
    for (uint32_t slot = after == NULL ? 0 : after->slot + 1; slot < table->used; slot++) {
        if (handler_at(table, slot)->is_used)
            return handler_at(table, slot);
    }
    return NULL;
}

const struct local_handler *local_handlers_next_of(const struct local_handlers *table,
                                                   uint32_t session,
                                                   const struct local_handler *after)
{
    uint32_t next = after == NULL ? table->of_session[session].first : after->next;
    return next == 0 ? NULL : handler_at(table, next - 1);
}

uint32_t local_handlers_count_of(const struct local_handlers *table, uint32_t session)
{
    return table->of_session[session].count;
}

uint32_t local_handlers_count(const struct local_handlers *table)
{
    return table->count;
}

void local_handlers_check(const struct local_handlers *table)
{
    uint32_t count = 0;
    const struct local_handler *local_handler = NULL;
    while ((local_handler = local_handlers_next(table, local_handler)) != NULL) {
        count++;
        require(local_handler->requests == local_handler->ended + local_handler->in_flight);
        require(local_handlers_find(table, local_handler->session,
                                    (enum handler_kind)local_handler->kind,
                                    local_handlers_path(local_handler)) == local_handler);
    }
    require(count == table->count && count <= table->used);
}
