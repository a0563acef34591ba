/* command_dedup.c - a table indexed by command id, with the answered commands in order of time.
 *
 * (A1) an entry stays until it has its result
 * (A2) memory for the result is reserved first: without it, the command is refused and has no
 *      effect */
#include "mesh/commands/command_dedup.h"

#include "mesh/base/hashmap.h"

/* No command lives for a minute. A coordinator never sends an id again, so a duplicate is a
 * repeated frame, which follows the original long before 16,384 other commands have evicted it. */
#define RETENTION_NS (UINT64_C(60) * 1000000000)
enum {
    COMMAND_DEDUP_MAX = 16384,
    COMMAND_DEDUP_BYTES_MAX =
        64 * 1024 * 1024, /* 4 KiB each: only results with previous values are longer */
};

struct entry {
    struct list_node link; /* in `answered` or `unused`; in neither while it runs */
    struct hashmap_key id;
    uint64_t at_ns;
    bool has_reply;
    uint8_t *reply; /* fields, then rows */
    size_t fields_bytes, reply_bytes, capacity;
};

struct command_dedup {
    struct context *context;
    struct list answered, unused;
    uint32_t touched; /* entries from here on were never used */
    size_t bytes;     /* reserved for all results */
    struct hashmap by_id;
    struct entry entries[COMMAND_DEDUP_MAX];
};

struct command_dedup *command_dedup_new(struct context *context)
{
    struct command_dedup *dedup = memory_new(&context->memory, MEMORY_TABLES, sizeof *dedup);
    if (dedup == NULL)
        return NULL;
    dedup->context = context;
    hashmap_init(&dedup->by_id, &context->memory, MEMORY_TABLES, random_u64(&context->random));
    return dedup;
}

static void evict_oldest(struct command_dedup *dedup)
{
    struct entry *entry = CONTAINER_OF(dedup->answered.first, struct entry, link);
    list_remove(&dedup->answered, &entry->link);
    hashmap_remove(&dedup->by_id, entry->id);
    memory_free(&dedup->context->memory, MEMORY_QUEUES, entry->reply, entry->capacity);
    dedup->bytes -= entry->capacity;
    *entry = (struct entry){0};
    list_append(&dedup->unused, &entry->link);
}

void command_dedup_destroy(struct command_dedup **dedup)
{
    struct command_dedup *self = *dedup;
    if (self == NULL)
        return;
    for (uint32_t i = 0; i < self->touched; i++)
        memory_free(&self->context->memory, MEMORY_QUEUES, self->entries[i].reply,
                    self->entries[i].capacity);
    hashmap_clear(&self->by_id);
    memory_free(&self->context->memory, MEMORY_TABLES, self, sizeof *self);
    *dedup = NULL;
}

static void evict_expired(struct command_dedup *dedup)
{
    uint64_t now_ns = dedup->context->now_ns;
    const struct entry *oldest;
    while ((oldest = LIST_ITEM(dedup->answered.first, struct entry, link)) != NULL &&
           now_ns - oldest->at_ns >= RETENTION_NS)
        evict_oldest(dedup);
}

/* Evicts answered commands until there is space for another. Returns the buffer for its result, or
 * NULL. */
static uint8_t *make_space(struct command_dedup *dedup, size_t reply_bytes)
{
    for (;;) {
        bool fits = dedup->by_id.count < COMMAND_DEDUP_MAX &&
                    reply_bytes <= COMMAND_DEDUP_BYTES_MAX - dedup->bytes;
        uint8_t *buffer =
            fits ? memory_new(&dedup->context->memory, MEMORY_QUEUES, reply_bytes) : NULL;
        if (buffer != NULL || dedup->answered.count == 0)
            return buffer;
        evict_oldest(dedup);
    }
}

static struct hashmap_key command_key(struct span id)
{
    struct reader reader;
    reader_init(&reader, id);
    struct hashmap_key key = {.high = reader_u64(&reader)};
    key.low = reader_u64(&reader);
    return key;
}

enum command_dedup_verdict command_dedup_begin(struct command_dedup *dedup, struct span id,
                                               size_t reply_bytes, uint32_t *entry)
{
    struct memory *memory = &dedup->context->memory;
    evict_expired(dedup);
    struct hashmap_key key = command_key(id);
    *entry = hashmap_get(&dedup->by_id, key);
    if (*entry != HASHMAP_NONE)
        return dedup->entries[*entry].has_reply ? COMMAND_DEDUP_DONE : COMMAND_DEDUP_RUNNING;
    uint8_t *buffer = make_space(dedup, reply_bytes);
    struct entry *unused = LIST_ITEM(dedup->unused.first, struct entry, link);
    *entry = unused != NULL ? (uint32_t)(unused - dedup->entries) : dedup->touched;
    if (buffer == NULL || !hashmap_put(&dedup->by_id, key, *entry)) {
        memory_free(memory, MEMORY_QUEUES, buffer, reply_bytes);
        return COMMAND_DEDUP_FULL;
    }
    if (unused != NULL)
        list_remove(&dedup->unused, &unused->link);
    else
        dedup->touched++;
    dedup->entries[*entry] = (struct entry){
        .id = key,
        .at_ns = dedup->context->now_ns,
        .reply = buffer,
        .capacity = reply_bytes,
    };
    dedup->bytes += reply_bytes;
    return COMMAND_DEDUP_FRESH;
}

bool command_dedup_has(struct command_dedup *dedup, struct span id)
{
    evict_expired(dedup);
    return hashmap_get(&dedup->by_id, command_key(id)) != HASHMAP_NONE;
}

void command_dedup_store(struct command_dedup *dedup, uint32_t entry, const struct result *result,
                         struct span rows)
{
    struct entry *own = &dedup->entries[entry];
    struct writer writer;
    require(entry < COMMAND_DEDUP_MAX && own->reply != NULL && !own->has_reply);
    writer_init(&writer, own->reply, own->capacity);
    schema_encode(&result_schema, result, &writer);
    own->fields_bytes = own->capacity - writer.left;
    writer_span(&writer, rows);
    require(!writer.is_bad);
    own->reply_bytes = own->capacity - writer.left;
    own->has_reply = true;
    list_append(&dedup->answered, &own->link);
}

void command_dedup_recall(struct command_dedup *dedup, uint32_t entry, struct outgoing *message)
{
    struct entry *own = &dedup->entries[entry];
    require(entry < COMMAND_DEDUP_MAX && own->has_reply);
    size_t rows_bytes = own->reply_bytes - own->fields_bytes;
    *message = (struct outgoing){
        .encoded_fields = span_of(own->reply, own->fields_bytes),
        .body = span_of(own->reply + own->fields_bytes, rows_bytes),
    };
}

void command_dedup_check(const struct command_dedup *dedup)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < dedup->touched; i++)
        bytes += dedup->entries[i].capacity;
    require(bytes == dedup->bytes && dedup->touched - dedup->unused.count == dedup->by_id.count);
}
