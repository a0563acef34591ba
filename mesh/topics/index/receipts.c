/* receipts.c - each receipt is in a hash map and in up to three lists.
 *
 * (R1) A producer exists while it has receipts. They are listed in order of arrival, which differs
 *      from `seq` only within the writes in flight, so settled ones are dropped from the front.
 * (R2) A log's receipts are listed by position. */
#include "mesh/topics/index/receipts.h"

#include "mesh/topics/index/log_writers.h"

enum { LATER_SCAN_MAX = 8192 }; /* twice the writes that a session may have in flight */

struct producer {
    struct session_id id;
    uint64_t settled;
    struct list receipts;
    uint32_t slot;
    bool is_keyed;
};

/* The monotonic clock, offset so that a time up to RECEIPT_TTL_MS before its start is valid. */
static uint64_t now_ms(const struct topics *topics)
{
    return topics->context->now_ns / MS_NS + RECEIPT_TTL_MS;
}

static uint64_t time_before(const struct topics *topics, uint64_t age_ms)
{
    return now_ms(topics) - (age_ms < RECEIPT_TTL_MS ? age_ms : RECEIPT_TTL_MS);
}

static uint64_t age_of(const struct topics *topics, uint64_t at_ms)
{
    uint64_t age_ms = at_ms < now_ms(topics) ? now_ms(topics) - at_ms : 0;
    return age_ms < RECEIPT_TTL_MS ? age_ms : RECEIPT_TTL_MS;
}

void receipts_init(struct topics *topics)
{
    struct receipts *all = &topics->receipts;
    struct memory *memory = &topics->context->memory;
    uint64_t salt = topics->replicas.by_writer.salt;
    slots_init(&all->slots, memory);
    slots_init(&all->producer_slots, memory);
    hashmap_init(&all->by_write, memory, MEMORY_DIRECTORY, salt);
    hashmap_init_trusted(&all->producers, memory, MEMORY_DIRECTORY, salt);
    all->founded_ms = UINT64_MAX; /* until it has joined */
}

static struct hashmap_key write_key(const struct producer *producer, uint64_t seq)
{
    return (struct hashmap_key){.high = producer->slot, .low = seq};
}

static void *find_record(const struct slots *slots, const struct hashmap *map,
                         struct hashmap_key key)
{
    uint32_t slot = hashmap_get(map, key);
    return slot == HASHMAP_NONE ? NULL : slots_get(slots, slot);
}

static struct producer *find_producer(const struct topics *topics, struct session_id id)
{
    const struct receipts *all = &topics->receipts;
    return find_record(&all->producer_slots, &all->producers, hashmap_key_of_id(id));
}

static struct receipt *find_receipt(const struct topics *topics, const struct producer *producer,
                                    uint64_t seq)
{
    const struct receipts *all = &topics->receipts;
    return find_record(&all->slots, &all->by_write, write_key(producer, seq));
}

/* Allocates a zeroed record and enters it into the map. Returns NULL without memory. */
static void *create_record(struct slots *slots, struct hashmap *map, struct hashmap_key key,
                           size_t bytes, uint32_t *slot)
{
    struct memory *memory = slots->memory;
    void *record = memory_new(memory, MEMORY_DIRECTORY, bytes);
    if (record != NULL && slots_add(slots, record, slot)) {
        if (hashmap_put(map, key, *slot))
            return record;
        slots_remove(slots, *slot);
    }
    memory_free(memory, MEMORY_DIRECTORY, record, bytes);
    return NULL;
}

static void free_producer_if_unused(struct topics *topics, struct producer *producer)
{
    if (producer->receipts.count > 0)
        return;
    hashmap_remove(&topics->receipts.producers, hashmap_key_of_id(producer->id));
    slots_remove(&topics->receipts.producer_slots, producer->slot);
    memory_free(&topics->context->memory, MEMORY_DIRECTORY, producer, sizeof *producer);
}

static struct list *age_list_of(struct topics *topics, const struct producer *producer)
{
    return producer->is_keyed ? &topics->receipts.keyed : &topics->receipts.numbered;
}

/* Frees the receipt, but not its producer. */
static void free_receipt(struct topics *topics, struct receipt *receipt)
{
    struct log_writer *log_writer = receipt->log_writer;
    struct list_node **unpersisted = &topics->receipts.unpersisted[receipt->producer->is_keyed];
    if (*unpersisted == &receipt->by_age)
        *unpersisted = receipt->by_age.next;
    if (log_writer != NULL && log_writer->next_receipt == receipt)
        log_writer->next_receipt = receipts_next_in_log(receipt);
    if (log_writer != NULL)
        list_remove(&log_writer->receipts, &receipt->in_log);
    list_remove(&receipt->producer->receipts, &receipt->of_producer);
    list_remove(age_list_of(topics, receipt->producer), &receipt->by_age);
    hashmap_remove(&topics->receipts.by_write, write_key(receipt->producer, receipt->seq));
    slots_remove(&topics->receipts.slots, receipt->slot);
    memory_free(&topics->context->memory, MEMORY_DIRECTORY, receipt, sizeof *receipt);
}

static void drop_oldest(struct topics *topics, const struct list *list)
{
    struct receipt *receipt = CONTAINER_OF(list->first, struct receipt, by_age);
    struct producer *producer = receipt->producer;
    if (!producer->is_keyed)
        receipts_note_gap(topics, age_of(topics, receipt->at_ms));
    free_receipt(topics, receipt);
    free_producer_if_unused(topics, producer);
}

void receipts_clear(struct topics *topics)
{
    struct receipts *all = &topics->receipts;
    while (all->numbered.first != NULL)
        drop_oldest(topics, &all->numbered);
    while (all->keyed.first != NULL)
        drop_oldest(topics, &all->keyed);
    hashmap_clear(&all->by_write);
    hashmap_clear(&all->producers);
    slots_clear(&all->slots);
    slots_clear(&all->producer_slots);
}

static void drop_settled(struct topics *topics, struct producer *producer, uint64_t settled)
{
    if (settled > producer->settled)
        producer->settled = settled;
    while (producer->receipts.first != NULL) {
        struct receipt *first = CONTAINER_OF(producer->receipts.first, struct receipt, of_producer);
        if (first->seq >= producer->settled)
            return;
        free_receipt(topics, first);
    }
}

static struct receipt *receipt_in_log(struct list_node *node)
{
    return node == NULL ? NULL : CONTAINER_OF(node, struct receipt, in_log);
}

/* Receipts arrive in position order, except those that a snapshot brought early. */
static struct list_node *last_until(const struct log_writer *log_writer, uint64_t position)
{
    struct list_node *node = log_writer->receipts.last;
    while (node != NULL && receipt_in_log(node)->position > position)
        node = node->previous;
    return node;
}

static void create_receipt(struct topics *topics, struct producer *producer,
                           struct log_writer *log_writer, const struct topic_receipt *fields,
                           enum error code)
{
    uint32_t slot;
    struct receipts *all = &topics->receipts;
    struct receipt *receipt = create_record(
        &all->slots, &all->by_write, write_key(producer, fields->seq), sizeof *receipt, &slot);
    if (receipt == NULL) {
        receipts_note_gap(topics, 0);
        return;
    }
    *receipt = (struct receipt){
        .producer = producer,
        .seq = fields->seq,
        .path_hash = fields->path_hash,
        .version = {.term = fields->term, .instance = fields->instance, .n = fields->n},
        .number = fields->number,
        .at_ms = time_before(topics, fields->age_ms),
        .log_writer = log_writer,
        .position = fields->position,
        .slot = slot,
        .code = (uint16_t)code,
    };
    list_append(&producer->receipts, &receipt->of_producer);
    list_append(age_list_of(topics, producer), &receipt->by_age);
    if (log_writer == NULL)
        return;
    if (all->unpersisted[producer->is_keyed] == NULL)
        all->unpersisted[producer->is_keyed] = &receipt->by_age;
    log_writers_note_insertion(log_writer, fields->position);
    list_insert_after(&log_writer->receipts, last_until(log_writer, fields->position),
                      &receipt->in_log);
}

static struct producer *get_producer(struct topics *topics, const struct topic_receipt *fields)
{
    uint32_t slot;
    struct producer *producer = find_producer(topics, fields->producer);
    if (producer != NULL)
        return producer;
    producer = create_record(&topics->receipts.producer_slots, &topics->receipts.producers,
                             hashmap_key_of_id(fields->producer), sizeof *producer, &slot);
    if (producer != NULL)
        *producer =
            (struct producer){.id = fields->producer, .slot = slot, .is_keyed = fields->is_keyed};
    return producer;
}

/* A refused write may have succeeded at another sequencer. A write can also have run twice, if its
 * key had expired or its first sequencer was deposed. The higher version then survives. */
static bool is_replaced_by(const struct topics *topics, const struct receipt *known,
                           const struct log_writer *log_writer, const struct topic_receipt *fields)
{
    const struct topic_version version = {fields->term, fields->instance, fields->n};
    if (receipts_is_restored(known) && (fields->path_hash != 0 || log_writer == &topics->own))
        return true;
    return known->log_writer == NULL || topic_version_compare(&version, &known->version) > 0;
}

void receipts_add(struct topics *topics, struct log_writer *log_writer,
                  const struct topic_receipt *fields, enum error code)
{
    struct producer *producer = get_producer(topics, fields);
    if (producer == NULL) {
        receipts_note_gap(topics, 0);
        return;
    }
    struct receipt *known = find_receipt(topics, producer, fields->seq);
    bool is_replaced = known != NULL && is_replaced_by(topics, known, log_writer, fields);
    if (is_replaced)
        free_receipt(topics, known);
    if ((known == NULL || is_replaced) && fields->seq >= producer->settled)
        create_receipt(topics, producer, log_writer, fields, code);
    drop_settled(topics, producer, fields->settled);
    const struct list *list = age_list_of(topics, producer);
    bool is_full = list->count > (producer->is_keyed ? RECEIPT_KEYS_MAX : RECEIPTS_MAX);
    free_producer_if_unused(topics, producer);
    if (is_full) {
        count(topics->context, COUNTER_receipts_evicted);
        drop_oldest(topics, list);
    }
}

const struct receipt *receipts_find(const struct topics *topics, struct session_id producer,
                                    uint64_t seq)
{
    const struct producer *found = find_producer(topics, producer);
    return found == NULL ? NULL : find_receipt(topics, found, seq);
}

bool receipts_have_producer(const struct topics *topics, struct session_id producer)
{
    return find_producer(topics, producer) != NULL;
}

bool receipts_is_settled(const struct topics *topics, struct session_id producer, uint64_t seq)
{
    const struct producer *found = find_producer(topics, producer);
    return found != NULL && seq < found->settled;
}

bool receipts_have_later(const struct topics *topics, struct session_id producer, uint64_t seq,
                         uint64_t path_hash)
{
    const struct producer *found = find_producer(topics, producer);
    struct list_node *node = found == NULL ? NULL : found->receipts.last;
    for (uint32_t i = 0; node != NULL && i < LATER_SCAN_MAX; i++, node = node->previous) {
        const struct receipt *receipt = CONTAINER_OF(node, struct receipt, of_producer);
        if (receipt->seq > seq && receipt->path_hash == path_hash && receipt->log_writer != NULL)
            return true;
    }
    return false;
}

static void expire_list(struct topics *topics, const struct list *list)
{
    while (list->first != NULL &&
           age_of(topics, CONTAINER_OF(list->first, struct receipt, by_age)->at_ms) ==
               RECEIPT_TTL_MS)
        drop_oldest(topics, list);
}

void receipts_expire(struct topics *topics)
{
    expire_list(topics, &topics->receipts.numbered);
    expire_list(topics, &topics->receipts.keyed);
}

struct receipt *receipts_first_above(const struct log_writer *log_writer, uint64_t position)
{
    struct receipt *first = receipt_in_log(log_writer->receipts.first);
    struct receipt *next = log_writer->next_receipt;
    if (first == NULL || first->position > position)
        return first;
    const struct receipt *before = next == NULL ? NULL : receipt_in_log(next->in_log.previous);
    if (before != NULL && before->position <= position && next->position > position)
        return next;
    const struct list_node *last = last_until(log_writer, position);
    require(last != NULL); /* the first one is not above the position */
    return receipt_in_log(last->next);
}

struct receipt *receipts_next_in_log(const struct receipt *receipt)
{
    return receipt_in_log(receipt->in_log.next);
}

struct topic_receipt receipts_fields_of(const struct topics *topics, const struct receipt *receipt)
{
    return (struct topic_receipt){.producer = receipt->producer->id,
                                  .seq = receipt->seq,
                                  .settled = receipt->producer->settled,
                                  .is_keyed = receipt->producer->is_keyed,
                                  .path_hash = receipt->path_hash,
                                  .position = receipt->position,
                                  .term = receipt->version.term,
                                  .instance = receipt->version.instance,
                                  .n = receipt->version.n,
                                  .number = receipt->number,
                                  .age_ms = age_of(topics, receipt->at_ms)};
}

const struct receipt *receipts_take_unpersisted(struct topics *topics, uint64_t age_ms)
{
    for (int is_keyed = 0; is_keyed <= 1; is_keyed++) {
        struct list_node **next = &topics->receipts.unpersisted[is_keyed];
        if (*next == NULL)
            continue;
        const struct receipt *receipt = CONTAINER_OF(*next, struct receipt, by_age);
        if (receipt->at_ms <= time_before(topics, age_ms)) {
            *next = receipt->by_age.next;
            return receipt;
        }
    }
    return NULL;
}

uint64_t receipts_gapless_ms(const struct topics *topics)
{
    return age_of(topics, topics->receipts.gap_ms);
}

uint64_t receipts_complete_ms(const struct topics *topics)
{
    uint64_t founded_ms = age_of(topics, topics->receipts.founded_ms);
    uint64_t gapless_ms = receipts_gapless_ms(topics);
    return founded_ms < gapless_ms ? founded_ms : gapless_ms;
}

void receipts_note_gap(struct topics *topics, uint64_t age_ms)
{
    uint64_t at_ms = time_before(topics, age_ms);
    if (at_ms > topics->receipts.gap_ms)
        topics->receipts.gap_ms = at_ms;
}

void receipts_inherit(struct topics *topics, uint64_t complete_ms)
{
    uint64_t at_ms = time_before(topics, complete_ms);
    if (at_ms < topics->receipts.founded_ms)
        topics->receipts.founded_ms = at_ms;
}

void receipts_check(const struct topics *topics)
{
    const struct receipts *all = &topics->receipts;
    require(all->by_write.count == all->numbered.count + all->keyed.count);
    require(all->slots.count == all->by_write.count &&
            all->producer_slots.count == all->producers.count);
    require(all->producers.count <= all->by_write.count);
    require(all->numbered.count <= RECEIPTS_MAX && all->keyed.count <= RECEIPT_KEYS_MAX);
}
