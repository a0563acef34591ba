/* inflight.c - entries, their lists by end, and the indexes by caller and handler.
 *
 * (F1) an entry is in exactly one list for each of its ends, unless that end is INFLIGHT_AT_NONE
 * (F2) `numbers` of the caller's end type contains each entry with a caller's number once
 * (F3) `loads` has the number of requests that each handler session serves; no zeros */
#include "mesh/requests/inflight.h"

#include "proto/trace.h"

static_assert(2 * SETTING_IN_FLIGHT_MAX <= UINT32_MAX / PACK_MESSAGES_MAX,
              "local and forwarded requests all have a number");

enum {
    BUCKETS_MIN = 64,
    BUCKETS_SHARE = 4, /* buckets per entry: most are empty, so a free number shows at once */
};

struct inflight_copy {
    struct payload payload;
    uint8_t content[];
};

/* What a trace shows of a request that has ended. It is apart from the entry, so that it is neither
 * cleared nor loaded with it. */
struct inflight_label {
    union {
        uint8_t path[INFLIGHT_PATH_BYTES];
        uint8_t *long_path;
    };
    uint8_t traceparent[TRACE_PARENT_BYTES];
};

/* Index by the caller's number, for one end type. Entries are chained through `next_of_hash`, so
 * the lookup of a free number, which every new request needs, reads four bytes and no entry.
 * Numbers that may share a pack are adjacent. Clients choose their numbers, so the hash is salted
 * against collisions; even a collision would chain only that client's entries. */
struct numbers {
    struct context *context;
    struct inflight *slots; /* the table of entries */
    uint32_t *buckets;      /* slot + 1 of the first entry; 0: none */
    uint32_t capacity;      /* 0 or a power of two */
    uint32_t count;         /* indexed entries */
    uint32_t packs;         /* of them, those of several requests */
    uint32_t sparse;        /* of those, the ones that are inflight_is_sparse */
    uint64_t salt;
};

/* The requests of a local session. */
struct caller {
    uint64_t highest; /* of their numbers since it last had none */
    uint32_t count;
};

struct inflight_table {
    struct context *context;
    uint64_t copies_bytes;
    struct inflight *slots;
    struct inflight_label *labels;       /* by slot */
    uint32_t capacity, used, first_free; /* free ones are linked by the caller's next */
    uint32_t own, own_max, foreign, foreign_max;
    uint32_t *first[INFLIGHT_SIDES][INFLIGHT_END_TYPES]; /* heads, by slot of the end */
    uint32_t head_counts[INFLIGHT_END_TYPES];            /* how many heads there are */
    struct caller *callers;                              /* by slot of the session */
    struct numbers numbers[INFLIGHT_END_TYPES];          /* of callers AT_SESSION, AT_NODE */
    struct hashmap loads;      /* handler session -> requests that it serves */
    struct session_id load_of; /* the handler looked up last, */
    uint32_t *load;            /* and its cell in `loads`; NULL after the map has changed */
};

static void numbers_init(struct numbers *numbers, struct context *context, struct inflight *slots)
{
    *numbers =
        (struct numbers){.context = context, .slots = slots, .salt = random_u64(&context->random)};
}

static void numbers_clear(struct numbers *numbers)
{
    if (numbers->context != NULL)
        memory_free(&numbers->context->memory, MEMORY_TABLES, numbers->buckets,
                    numbers->capacity * sizeof(uint32_t));
    *numbers = (struct numbers){.context = NULL};
}

/* Returns the same hash for all numbers that may share a pack. */
static uint32_t hash_of(const struct numbers *numbers, uint64_t key, uint64_t correlation)
{
    return hashmap_spread(numbers->salt,
                          (struct hashmap_key){key, correlation / PACK_MESSAGES_MAX});
}

static uint32_t *bucket_of(const struct numbers *numbers, uint32_t hash, uint64_t correlation)
{
    uint32_t at = hash ^ (uint32_t)(correlation % PACK_MESSAGES_MAX);
    return &numbers->buckets[at & (numbers->capacity - 1)];
}

/* Returns the bucket of all packs that may contain one of these numbers. */
static uint32_t *bucket_of_packs(const struct numbers *numbers, uint32_t hash)
{
    return &numbers->buckets[~hash & (numbers->capacity - 1)];
}

/* Returns the bucket of the sparse packs that begin in the same span as this number. */
static uint32_t *bucket_of_sparse(const struct numbers *numbers, uint64_t key, uint64_t correlation)
{
    return bucket_of(numbers, hash_of(numbers, ~key, correlation - correlation % PACK_MEMBERS_SPAN),
                     0);
}

static uint32_t *bucket_of_entry(const struct numbers *numbers, const struct inflight *inflight)
{
    if (inflight_is_sparse(inflight))
        return bucket_of_sparse(numbers, inflight->caller_key, inflight->caller_correlation);
    uint32_t hash = hash_of(numbers, inflight->caller_key, inflight->caller_correlation);
    return inflight->count > 1 ? bucket_of_packs(numbers, hash)
                               : bucket_of(numbers, hash, inflight->caller_correlation);
}

static void insert_entry(const struct numbers *numbers, struct inflight *inflight)
{
    uint32_t *bucket = bucket_of_entry(numbers, inflight);
    inflight->next_of_hash = *bucket;
    *bucket = inflight->slot + 1;
}

static void numbers_add(struct numbers *numbers, struct inflight *inflight)
{
    insert_entry(numbers, inflight);
    numbers->count++;
    numbers->packs += inflight->count > 1;
    numbers->sparse += inflight_is_sparse(inflight);
}

static void numbers_remove(struct numbers *numbers, const struct inflight *inflight)
{
    uint32_t *link = bucket_of_entry(numbers, inflight);
    while (*link != inflight->slot + 1) {
        require(*link != 0);
        link = &numbers->slots[*link - 1].next_of_hash;
    }
    *link = inflight->next_of_hash;
    numbers->count--;
    numbers->packs -= inflight->count > 1;
    numbers->sparse -= inflight_is_sparse(inflight);
}

static bool numbers_reserve(struct numbers *numbers)
{
    struct memory *memory = &numbers->context->memory;
    struct numbers larger = *numbers;
    if (numbers->count < numbers->capacity / BUCKETS_SHARE)
        return true;
    larger.capacity = numbers->capacity == 0 ? BUCKETS_MIN : 2 * numbers->capacity;
    larger.buckets = memory_new(memory, MEMORY_TABLES, larger.capacity * sizeof(uint32_t));
    if (larger.buckets == NULL)
        return false;
    for (uint32_t i = 0; i < numbers->capacity; i++) {
        for (uint32_t next = numbers->buckets[i]; next != 0;) {
            struct inflight *inflight = &numbers->slots[next - 1];
            next = inflight->next_of_hash;
            insert_entry(&larger, inflight);
        }
    }
    memory_free(memory, MEMORY_TABLES, numbers->buckets, numbers->capacity * sizeof(uint32_t));
    *numbers = larger;
    return true;
}

/* Returns whether the request at `index`, which may be out of range, is still open. */
static bool is_open_at(const struct inflight *inflight, uint64_t index)
{
    return index < PACK_MESSAGES_MAX && (inflight->open >> index & 1) != 0;
}

static struct inflight *bucket_find(const struct numbers *numbers, const uint32_t *bucket,
                                    uint64_t key, uint64_t correlation)
{
    for (uint32_t next = *bucket; next != 0; next = numbers->slots[next - 1].next_of_hash) {
        struct inflight *inflight = &numbers->slots[next - 1];
        if (inflight->caller_key == key &&
            is_open_at(inflight, inflight_index_of(inflight, correlation)))
            return inflight;
    }
    return NULL;
}

/* A sparse pack begins in the span of the number, or in the one before. */
static struct inflight *sparse_find(const struct numbers *numbers, uint64_t key,
                                    uint64_t correlation)
{
    struct inflight *inflight =
        bucket_find(numbers, bucket_of_sparse(numbers, key, correlation), key, correlation);
    if (inflight != nullptr)
        return inflight;
    return bucket_find(numbers, bucket_of_sparse(numbers, key, correlation - PACK_MEMBERS_SPAN),
                       key, correlation);
}

static bool numbers_has(const struct numbers *numbers, const struct inflight *inflight)
{
    uint32_t next = *bucket_of_entry(numbers, inflight);
    while (next != 0 && next != inflight->slot + 1)
        next = numbers->slots[next - 1].next_of_hash;
    return next != 0;
}

static bool heads_new(struct inflight_table *table)
{
    struct memory *memory = &table->context->memory;
    size_t callers_bytes = table->head_counts[INFLIGHT_AT_SESSION] * sizeof(struct caller);
    table->callers = memory_new(memory, MEMORY_TABLES, callers_bytes);
    if (table->callers == NULL)
        return false;
    for (int side = 0; side < INFLIGHT_SIDES; side++) {
        for (int end_type = INFLIGHT_AT_SESSION; end_type < INFLIGHT_END_TYPES; end_type++) {
            size_t bytes = table->head_counts[end_type] * sizeof(uint32_t);
            uint32_t *heads = memory_new(memory, MEMORY_TABLES, bytes);
            table->first[side][end_type] = heads;
            if (heads == NULL)
                return false;
        }
    }
    return true;
}

struct inflight_table *inflight_new(struct context *context, uint32_t own_max, uint32_t foreign_max,
                                    uint32_t sessions, uint32_t nodes, uint32_t shares)
{
    struct memory *memory = &context->memory;
    struct inflight_table *table = memory_new(memory, MEMORY_TABLES, sizeof *table);
    if (table == NULL)
        return NULL;
    uint32_t capacity = own_max + foreign_max + 1; /* inflight_split needs one more for a moment */
    require(capacity <= UINT32_MAX / PACK_MESSAGES_MAX); /* for inflight_number */
    *table = (struct inflight_table){
        .context = context,
        .slots = memory_new(memory, MEMORY_TABLES, capacity * sizeof(struct inflight)),
        .labels = memory_new(memory, MEMORY_TABLES, capacity * sizeof(struct inflight_label)),
        .capacity = capacity,
        .first_free = INFLIGHT_NONE,
        .own_max = own_max,
        .foreign_max = foreign_max,
        .head_counts = {[INFLIGHT_AT_SESSION] = sessions,
                        [INFLIGHT_AT_NODE] = nodes,
                        [INFLIGHT_AT_SHARE] = shares,
                        [INFLIGHT_AT_SCATTER] = shares,
                        [INFLIGHT_AT_MOVE] = INFLIGHT_MOVE_PARTS + 1,
                        [INFLIGHT_AT_QUEUE] = 1},
    };
    numbers_init(&table->numbers[INFLIGHT_AT_SESSION], context, table->slots);
    numbers_init(&table->numbers[INFLIGHT_AT_NODE], context, table->slots);
    hashmap_init_trusted(&table->loads, memory, MEMORY_TABLES, random_u64(&context->random));
    if (table->slots == NULL || table->labels == nullptr || !heads_new(table))
        inflight_destroy(&table);
    return table;
}

static size_t copy_bytes(const struct payload *payload)
{
    return sizeof(struct inflight_copy) + payload_bytes(payload);
}

void inflight_drop_copy(struct inflight_table *table, struct inflight *inflight)
{
    struct inflight_copy *copy = inflight->copy;
    if (copy == NULL)
        return;
    size_t bytes = copy_bytes(&copy->payload);
    table->copies_bytes -= bytes;
    memory_free(&table->context->memory, MEMORY_QUEUES, copy, bytes);
    inflight->copy = NULL;
}

[[gnu::cold]] static void label_long_path(struct inflight_table *table, struct inflight *inflight,
                                          struct span path)
{
    struct inflight_label *label = &table->labels[inflight->slot];
    label->long_path = memory_new(&table->context->memory, MEMORY_TABLES, path.bytes);
    if (label->long_path == nullptr)
        path = span_truncated(path, INFLIGHT_PATH_BYTES);
    inflight->path_bytes = (uint16_t)path.bytes;
    memcpy(label->long_path == nullptr ? label->path : label->long_path, path.data, path.bytes);
}

void inflight_label(struct inflight_table *table, struct inflight *inflight, struct span path,
                    struct span traceparent)
{
    struct inflight_label *label = &table->labels[inflight->slot];
    if (traceparent.bytes > 0) {
        inflight->has_traceparent = true;
        memcpy(label->traceparent, traceparent.data, TRACE_PARENT_BYTES);
    }
    inflight->path_bytes = (uint16_t)path.bytes;
    if (path.bytes > INFLIGHT_PATH_BYTES)
        label_long_path(table, inflight, path);
    else
        memcpy(label->path, path.data, path.bytes);
}

struct span inflight_path(const struct inflight_table *table, const struct inflight *inflight)
{
    const struct inflight_label *label = &table->labels[inflight->slot];
    return span_of(inflight->path_bytes > INFLIGHT_PATH_BYTES ? label->long_path : label->path,
                   inflight->path_bytes);
}

struct span inflight_path_at(const struct inflight_table *table, const struct inflight *inflight,
                             uint32_t index)
{
    return pack_members_have_paths(inflight->members) ? pack_members_path(inflight->members, index)
                                                      : inflight_path(table, inflight);
}

struct span inflight_traceparent(const struct inflight_table *table,
                                 const struct inflight *inflight)
{
    return span_of(table->labels[inflight->slot].traceparent,
                   inflight->has_traceparent ? TRACE_PARENT_BYTES : 0);
}

static void drop_long_path(struct inflight_table *table, struct inflight *inflight)
{
    if (inflight->path_bytes <= INFLIGHT_PATH_BYTES)
        return;
    memory_free(&table->context->memory, MEMORY_TABLES, table->labels[inflight->slot].long_path,
                inflight->path_bytes);
    inflight->path_bytes = 0;
}

void inflight_destroy(struct inflight_table **table)
{
    struct inflight_table *self = *table;
    if (self == NULL)
        return;
    struct memory *memory = &self->context->memory;
    for (uint32_t slot = 0; self->slots != NULL && slot < self->used; slot++) {
        timer_wheel_cancel(self->context->deadlines, &self->slots[slot].deadline);
        inflight_drop_copy(self, &self->slots[slot]);
        drop_long_path(self, &self->slots[slot]);
        pack_members_destroy(memory, &self->slots[slot].members);
    }
    for (int side = 0; side < INFLIGHT_SIDES; side++) {
        for (int end_type = INFLIGHT_AT_SESSION; end_type < INFLIGHT_END_TYPES; end_type++)
            memory_free(memory, MEMORY_TABLES, self->first[side][end_type],
                        self->head_counts[end_type] * sizeof(uint32_t));
    }
    memory_free(memory, MEMORY_TABLES, self->callers,
                self->head_counts[INFLIGHT_AT_SESSION] * sizeof(struct caller));
    numbers_clear(&self->numbers[INFLIGHT_AT_SESSION]);
    numbers_clear(&self->numbers[INFLIGHT_AT_NODE]);
    hashmap_clear(&self->loads);
    memory_free(memory, MEMORY_TABLES, self->slots, self->capacity * sizeof(struct inflight));
    memory_free(memory, MEMORY_TABLES, self->labels,
                self->capacity * sizeof(struct inflight_label));
    memory_free(memory, MEMORY_TABLES, self, sizeof *self);
    *table = NULL;
}

/* Returns the head of a list. It holds slot + 1, so that zeroed memory is an empty list. */
static uint32_t *head_of(struct inflight_table *table, enum inflight_side side,
                         const struct inflight_end *end)
{
    require(end->slot < table->head_counts[end->end_type]);
    return &table->first[side][end->end_type][end->slot];
}

static void end_link(struct inflight_table *table, struct inflight *inflight,
                     enum inflight_side side, enum inflight_end_type end_type, uint32_t slot)
{
    struct inflight_end *end = &inflight->ends[side];
    *end = (struct inflight_end){.end_type = end_type, .slot = slot, .previous = INFLIGHT_NONE};
    end->next = INFLIGHT_NONE;
    if (end_type == INFLIGHT_AT_NONE)
        return;
    uint32_t *head = head_of(table, side, end);
    if (*head != 0) {
        end->next = *head - 1;
        table->slots[end->next].ends[side].previous = inflight->slot;
    }
    *head = inflight->slot + 1;
}

static void end_unlink(struct inflight_table *table, struct inflight *inflight,
                       enum inflight_side side)
{
    struct inflight_end *end = &inflight->ends[side];
    if (end->end_type == INFLIGHT_AT_NONE)
        return;
    if (end->previous != INFLIGHT_NONE)
        table->slots[end->previous].ends[side].next = end->next;
    else
        *head_of(table, side, end) = end->next == INFLIGHT_NONE ? 0 : end->next + 1;
    if (end->next != INFLIGHT_NONE)
        table->slots[end->next].ends[side].previous = end->previous;
    end->end_type = INFLIGHT_AT_NONE;
}

static bool loads_reserve(struct inflight_table *table, uint32_t count)
{
    const struct hashmap_cell *before = table->loads.cells;
    bool is_reserved = hashmap_reserve(&table->loads, count);
    if (table->loads.cells != before)
        table->load = NULL;
    return is_reserved;
}

/* Reserves space in the hash tables. They grow with the load, not with the limit, because a lookup
 * in a table that fits the cache costs a tenth of a cache miss. */
static bool reserve_capacity(struct inflight_table *table, enum inflight_end_type end_type,
                             uint32_t count)
{
    bool is_own = end_type == INFLIGHT_AT_SESSION;
    if (count > (is_own ? table->own_max - table->own : table->foreign_max - table->foreign))
        return false;
    /* Each request of a pack may end up at a handler of its own. */
    return loads_reserve(table, table->own + table->foreign + count) &&
           (inflight_is_part(end_type) || numbers_reserve(&table->numbers[end_type]));
}

void inflight_renumber(struct inflight *inflight)
{
    inflight->generation = (inflight->generation + 1) & (UINT32_MAX >> 1);
    if (inflight->generation == 0)
        inflight->generation = 1;
}

/* Takes a slot and advances its generation; the rest of the entry is unchanged. */
static struct inflight *alloc_slot(struct inflight_table *table)
{
    uint32_t slot = table->first_free;
    if (slot == INFLIGHT_NONE)
        slot = table->used++;
    else
        table->first_free = table->slots[slot].ends[INFLIGHT_CALLER].next;
    struct inflight *inflight = &table->slots[slot];
    inflight->slot = slot;
    inflight_renumber(inflight);
    return inflight;
}

/* Adds `count` requests to the caller's, or subtracts them if it is a negative number. */
static void begun_add(struct inflight_table *table, const struct inflight_end *caller,
                      uint32_t count)
{
    if (caller->end_type != INFLIGHT_AT_SESSION) {
        table->foreign += count;
        return;
    }
    table->own += count;
    table->callers[caller->slot].count += count;
}

static void note_number(struct caller *caller, uint64_t number)
{
    if (caller->count == 0 || number > caller->highest)
        caller->highest = number;
}

struct inflight *inflight_alloc(struct inflight_table *table, enum inflight_end_type end_type,
                                uint32_t slot, uint64_t key, uint64_t correlation, uint32_t count)
{
    return inflight_alloc_pack(table, end_type, slot, key, correlation, count, nullptr);
}

struct inflight *inflight_alloc_pack(struct inflight_table *table, enum inflight_end_type end_type,
                                     uint32_t slot, uint64_t key, uint64_t correlation,
                                     uint32_t count, struct pack_members *members)
{
    if (!reserve_capacity(table, end_type, count)) {
        pack_members_destroy(&table->context->memory, &members);
        return NULL;
    }
    struct inflight *inflight = alloc_slot(table);
    *inflight = (struct inflight){
        .slot = inflight->slot,
        .generation = inflight->generation,
        .caller_key = key,
        .caller_correlation = correlation,
        .count = (uint8_t)count,
        .left = (uint8_t)count,
        .open = inflight_mask(0, count),
        .begun_ns = table->context->now_ns,
        .members = members,
    };
    if (end_type == INFLIGHT_AT_SESSION)
        note_number(&table->callers[slot], inflight_caller_number(inflight, count - 1));
    end_link(table, inflight, INFLIGHT_CALLER, end_type, slot);
    end_link(table, inflight, INFLIGHT_HANDLER, INFLIGHT_AT_NONE, 0);
    if (correlation != 0)
        numbers_add(&table->numbers[end_type], inflight);
    begun_add(table, &inflight->ends[INFLIGHT_CALLER], count);
    return inflight;
}

/* Copies one request from a pack's copy into the request's own entry. */
static void copy_part(struct inflight_table *table, const struct inflight *pack,
                      struct inflight *part, uint32_t index)
{
    struct payload payload = pack->copy->payload;
    struct message rest = {.flags = inflight_pack_flags(pack), .body = payload.body}, first = {0};
    for (uint32_t i = 0; i <= index; i++)
        require(pack_next(&rest, rest.kind, &first));
    payload.body = first.body;
    payload.path = first.path.bytes > 0 ? first.path : payload.path;
    if (!inflight_copy(table, part, &payload))
        count(table->context, COUNTER_requests_not_copied);
}

struct inflight *inflight_split(struct inflight_table *table, struct inflight *pack, uint32_t index)
{
    const struct inflight_end caller = pack->ends[INFLIGHT_CALLER];
    const struct inflight_end handler = pack->ends[INFLIGHT_HANDLER];
    require((pack->open >> index & 1) != 0);
    if (pack->count == 1)
        return pack;
    struct inflight *part = alloc_slot(table);
    uint32_t slot = part->slot, generation = part->generation;
    *part = *pack;
    part->slot = slot;
    part->generation = generation;
    part->caller_correlation = inflight_caller_number(pack, index);
    part->members = nullptr;
    part->trace_key += index;
    inflight_label(table, part, inflight_path_at(table, pack, index),
                   inflight_traceparent(table, pack));
    part->open = part->count = part->left = 1;
    part->copy = NULL;
    if (pack->copy != NULL)
        copy_part(table, pack, part, index);
    part->deadline = deadline_make(pack->deadline.expire, pack->deadline.owner);
    timer_wheel_set(table->context->deadlines, &part->deadline, pack->deadline.at_ns);
    end_link(table, part, INFLIGHT_CALLER, caller.end_type, caller.slot);
    end_link(table, part, INFLIGHT_HANDLER, handler.end_type, handler.slot);
    (void)numbers_reserve(
        &table->numbers[caller.end_type]); /* without memory the chains are only longer */
    numbers_add(&table->numbers[caller.end_type], part);
    pack->open &= ~(UINT64_C(1) << index);
    pack->left--;
    if (pack->left == 0)
        inflight_release(table, pack);
    return part;
}

uint32_t inflight_load(const struct inflight_table *table, struct session_id handler)
{
    uint32_t load = hashmap_get(&table->loads, hashmap_key_of_id(handler));
    return load == HASHMAP_NONE ? 0 : load;
}

/* Finds the load of a handler, or NULL. Caches it: consecutive requests mostly share a handler. */
static uint32_t *load_find(struct inflight_table *table, struct session_id handler)
{
    if (table->load == NULL || !session_id_equal(table->load_of, handler)) {
        table->load = hashmap_slot(&table->loads, hashmap_key_of_id(handler));
        table->load_of = handler;
    }
    return table->load;
}

static uint32_t load_add(struct inflight_table *table, struct session_id handler, uint32_t count)
{
    uint32_t *load = load_find(table, handler);
    if (load != NULL)
        return *load += count;
    require(
        hashmap_put(&table->loads, hashmap_key_of_id(handler), count)); /* see reserve_capacity */
    table->load = NULL;
    return count;
}

static void load_subtract(struct inflight_table *table, struct session_id handler, uint32_t count)
{
    uint32_t *load = load_find(table, handler);
    require(load != NULL && *load >= count);
    *load -= count;
    if (*load > 0)
        return;
    hashmap_remove(&table->loads, hashmap_key_of_id(handler));
    table->load = NULL;
}

uint32_t inflight_assign(struct inflight_table *table, struct inflight *inflight,
                         enum inflight_end_type end_type, uint32_t slot, struct session_id handler)
{
    if (inflight->ends[INFLIGHT_HANDLER].end_type != INFLIGHT_AT_NONE && inflight->left > 0)
        load_subtract(table, inflight->handler, inflight->left);
    end_unlink(table, inflight, INFLIGHT_HANDLER);
    end_link(table, inflight, INFLIGHT_HANDLER, end_type, slot);
    inflight->handler = handler;
    return end_type == INFLIGHT_AT_NONE ? 0 : load_add(table, handler, inflight->left);
}

void inflight_release(struct inflight_table *table, struct inflight *inflight)
{
    begun_add(table, &inflight->ends[INFLIGHT_CALLER], -(uint32_t)inflight->left);
    (void)inflight_assign(table, inflight, INFLIGHT_AT_NONE, 0, (struct session_id){0});
    if (inflight->caller_correlation != 0)
        numbers_remove(&table->numbers[inflight->ends[INFLIGHT_CALLER].end_type], inflight);
    end_unlink(table, inflight, INFLIGHT_CALLER);
    timer_wheel_cancel(table->context->deadlines, &inflight->deadline);
    inflight_drop_copy(table, inflight);
    drop_long_path(table, inflight);
    if (inflight->members != nullptr)
        pack_members_destroy(&table->context->memory, &inflight->members);
    inflight->ends[INFLIGHT_CALLER].next = table->first_free;
    table->first_free = inflight->slot;
}

uint64_t inflight_copies_left(const struct inflight_table *table)
{
    uint64_t limit = table->context->memory.limit[MEMORY_QUEUES] / INFLIGHT_COPIES_SHARE;
    return limit > table->copies_bytes ? limit - table->copies_bytes : 0;
}

bool inflight_copy(struct inflight_table *table, struct inflight *inflight,
                   const struct payload *payload)
{
    size_t bytes = copy_bytes(payload);
    require(inflight->copy == NULL);
    if (bytes > inflight_copies_left(table))
        return false;
    struct inflight_copy *copy = memory_new(&table->context->memory, MEMORY_QUEUES, bytes);
    if (copy == NULL)
        return false;
    copy->payload = payload_copy(payload, copy->content);
    inflight->copy = copy;
    table->copies_bytes += bytes;
    return true;
}

const struct payload *inflight_copied(const struct inflight *inflight)
{
    return &inflight->copy->payload;
}

uint64_t inflight_number(const struct inflight *inflight)
{
    return (uint64_t)inflight->generation << 32 | (uint64_t)inflight->slot * PACK_MESSAGES_MAX;
}

struct inflight *inflight_of_number(struct inflight_table *table, uint64_t number)
{
    uint32_t slot = (uint32_t)number / PACK_MESSAGES_MAX;
    if (slot >= table->used)
        return NULL;
    struct inflight *inflight = &table->slots[slot];
    bool is_over = inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_NONE;
    return is_over || !is_open_at(inflight, number - inflight_number(inflight)) ? NULL : inflight;
}

struct inflight *inflight_of_caller(struct inflight_table *table, enum inflight_end_type end_type,
                                    uint64_t key, uint64_t correlation)
{
    const struct numbers *numbers = &table->numbers[end_type];
    if (numbers->count == 0)
        return NULL;
    uint32_t hash = hash_of(numbers, key, correlation);
    struct inflight *inflight =
        bucket_find(numbers, bucket_of(numbers, hash, correlation), key, correlation);
    if (inflight == NULL && numbers->packs > 0)
        inflight = bucket_find(numbers, bucket_of_packs(numbers, hash), key, correlation);
    if (inflight == nullptr && numbers->sparse > 0)
        inflight = sparse_find(numbers, key, correlation);
    return inflight;
}

bool inflight_are_free(const struct inflight_table *table, enum inflight_end_type end_type,
                       uint64_t key, uint64_t correlation, uint32_t count)
{
    const struct numbers *numbers = &table->numbers[end_type];
    if (numbers->count == 0)
        return true;
    uint32_t hash = hash_of(numbers, key, correlation);
    const uint32_t *packs = bucket_of_packs(numbers, hash);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t number = correlation + i;
        const uint32_t *bucket = bucket_of(numbers, hash, number);
        if ((*bucket != 0 && bucket_find(numbers, bucket, key, number) != NULL) ||
            (*packs != 0 && bucket_find(numbers, packs, key, number) != NULL) ||
            (numbers->sparse > 0 && sparse_find(numbers, key, number) != nullptr))
            return false;
    }
    return true;
}

uint32_t inflight_used(const struct inflight_table *table)
{
    return table->used;
}

struct inflight *inflight_at(struct inflight_table *table, uint32_t slot)
{
    require(slot < table->used);
    return &table->slots[slot];
}

struct inflight *inflight_first(struct inflight_table *table, enum inflight_side side,
                                enum inflight_end_type end_type, uint32_t slot)
{
    struct inflight_end end = {.end_type = end_type, .slot = slot};
    uint32_t head = *head_of(table, side, &end);
    return head == 0 ? NULL : &table->slots[head - 1];
}

uint32_t inflight_of_session(const struct inflight_table *table, uint32_t slot)
{
    require(slot < table->head_counts[INFLIGHT_AT_SESSION]);
    return table->callers[slot].count;
}

uint64_t inflight_highest_number(const struct inflight_table *table, uint32_t slot)
{
    return table->callers[slot].count == 0 ? 0 : table->callers[slot].highest;
}

uint32_t inflight_own(const struct inflight_table *table)
{
    return table->own;
}

void inflight_check(const struct inflight_table *table)
{
    uint32_t own = 0, foreign = 0, numbered = 0;
    for (uint32_t slot = 0; slot < table->used; slot++) {
        const struct inflight *inflight = &table->slots[slot];
        enum inflight_end_type caller = inflight->ends[INFLIGHT_CALLER].end_type;
        if (caller == INFLIGHT_AT_NONE)
            continue;
        require(inflight->left > 0 && inflight->left <= inflight->count && inflight->open != 0);
        if (caller == INFLIGHT_AT_SESSION) {
            const struct caller *session = &table->callers[inflight->ends[INFLIGHT_CALLER].slot];
            require(session->count >= inflight->left &&
                    session->highest >= inflight_caller_number(inflight, inflight->count - 1U));
        }
        *(caller == INFLIGHT_AT_SESSION ? &own : &foreign) += inflight->left;
        require(inflight->ends[INFLIGHT_HANDLER].end_type != INFLIGHT_AT_NONE);
        numbered += inflight->caller_correlation != 0;
        require(inflight->caller_correlation == 0 ||
                numbers_has(&table->numbers[caller], inflight));
        require(timer_wheel_is_set(&inflight->deadline));
        require(inflight_load(table, inflight->handler) >= inflight->left);
    }
    require(own == table->own && own <= table->own_max);
    require(foreign == table->foreign && foreign <= table->foreign_max);
    require(numbered ==
            table->numbers[INFLIGHT_AT_SESSION].count + table->numbers[INFLIGHT_AT_NODE].count);
}
