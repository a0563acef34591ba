/* descriptors.c - names come from untrusted peers, so lookups compare the string and not only its
 * hash. Names with equal hashes share a chain, which is slow but correct. */
#include "mesh/membership/descriptors.h"

#include "mesh/base/require.h"
#include "mesh/mesh_config.h"
#include "proto/envelope.h"

static_assert(DESCRIPTORS_MAX >= SETTING_TOMBSTONES_MAX + 2 * SETTING_MEMBERS_MAX,
              "tombstones leave space for members and joiners");

void descriptors_init(struct descriptors *store, struct memory *memory, uint64_t salt)
{
    *store = (struct descriptors){.memory = memory, .first_free = MEMBER_NONE};
    hashmap_init(&store->by_instance, memory, MEMORY_MEMBERS, salt);
    hashmap_init(&store->by_name, memory, MEMORY_MEMBERS, salt);
}

static struct descriptor *row_at(const struct descriptors *store, uint32_t slot)
{
    require(slot < store->count);
    return &store->chunks[slot / DESCRIPTORS_CHUNK][slot % DESCRIPTORS_CHUNK];
}

static void text_free(struct descriptors *store, struct descriptor *descriptor)
{
    memory_free(store->memory, MEMORY_MEMBERS, descriptor->text, descriptor->text_bytes);
}

void descriptors_clear(struct descriptors *store)
{
    for (uint32_t slot = 0; slot < store->count; slot++) {
        if (row_at(store, slot)->instance != 0)
            text_free(store, row_at(store, slot));
    }
    for (uint32_t i = 0; i < DESCRIPTORS_MAX / DESCRIPTORS_CHUNK; i++)
        memory_free(store->memory, MEMORY_MEMBERS, store->chunks[i],
                    DESCRIPTORS_CHUNK * sizeof(struct descriptor));
    hashmap_clear(&store->by_instance);
    hashmap_clear(&store->by_name);
    *store = (struct descriptors){.first_free = MEMBER_NONE};
}

static size_t metadata_bytes(const struct member_record *record)
{
    return record->gossip_address.bytes + record->forward_address.bytes +
           record->client_address.bytes + record->zone.bytes + record->version.bytes;
}

bool descriptors_is_complete(const struct member_record *record)
{
    return record->instance != 0 && record->name.bytes > 0 && record->gossip_address.bytes > 0 &&
           record->forward_address.bytes > 0 && metadata_bytes(record) <= METADATA_BYTES_MAX &&
           envelope_mesh_name_is_valid(record->name) && envelope_mesh_name_is_valid(record->zone) &&
           envelope_mesh_name_is_valid(record->version) &&
           envelope_mesh_name_is_valid(record->gossip_address) &&
           envelope_mesh_name_is_valid(record->forward_address) &&
           envelope_mesh_name_is_valid(record->client_address);
}

/* Copies the six strings, NUL-terminated, into one block. */
static bool text_new(struct descriptors *store, struct descriptor *descriptor,
                     const struct member_record *record)
{
    const struct span parts[DESCRIPTOR_STRINGS] = {
        record->name,           record->gossip_address, record->forward_address,
        record->client_address, record->zone,           record->version,
    };
    const char **strings[DESCRIPTOR_STRINGS] = {
        &descriptor->name,           &descriptor->gossip_address, &descriptor->forward_address,
        &descriptor->client_address, &descriptor->zone,           &descriptor->version,
    };
    size_t bytes = record->name.bytes + metadata_bytes(record) + DESCRIPTOR_STRINGS;
    char *text = memory_new(store->memory, MEMORY_MEMBERS, bytes);
    if (text == NULL)
        return false;
    descriptor->text = text;
    descriptor->text_bytes = (uint32_t)bytes;
    for (size_t i = 0; i < DESCRIPTOR_STRINGS; i++) {
        *strings[i] = text;
        descriptor->lengths[i] = (uint16_t)parts[i].bytes;
        if (parts[i].bytes > 0)
            memcpy(text, parts[i].data, parts[i].bytes);
        text += parts[i].bytes + 1;
    }
    return true;
}

/* Returns a free row, or appends a new one. */
static uint32_t row_new(struct descriptors *store)
{
    if (store->first_free != MEMBER_NONE) {
        uint32_t slot = store->first_free;
        store->first_free = row_at(store, slot)->next_of_name;
        return slot;
    }
    if (store->count == DESCRIPTORS_MAX)
        return MEMBER_NONE;
    struct descriptor **chunk = &store->chunks[store->count / DESCRIPTORS_CHUNK];
    if (*chunk == NULL)
        *chunk = memory_new(store->memory, MEMORY_MEMBERS,
                            DESCRIPTORS_CHUNK * sizeof(struct descriptor));
    if (*chunk == NULL)
        return MEMBER_NONE;
    return store->count++;
}

static void row_free(struct descriptors *store, uint32_t slot)
{
    *row_at(store, slot) = (struct descriptor){.next_of_name = store->first_free};
    store->first_free = slot;
}

static bool row_index(struct descriptors *store, uint32_t slot)
{
    struct descriptor *descriptor = row_at(store, slot);
    struct hashmap_key name = hashmap_key_of_bytes(&store->by_name, descriptors_name(descriptor));
    descriptor->next_of_name = hashmap_get(&store->by_name, name); /* HASHMAP_NONE is MEMBER_NONE */
    if (!hashmap_put(&store->by_instance, hashmap_key_of_number(descriptor->instance), slot))
        return false;
    if (hashmap_put(&store->by_name, name, slot))
        return true;
    hashmap_remove(&store->by_instance, hashmap_key_of_number(descriptor->instance));
    return false;
}

uint32_t descriptors_hold(struct descriptors *store, const struct member_record *record)
{
    require(descriptors_is_complete(record));
    uint32_t slot = descriptors_find(store, record->instance);
    if (slot != MEMBER_NONE) {
        if (!span_equal(record->name, descriptors_name(row_at(store, slot))))
            return MEMBER_NONE;
        row_at(store, slot)->references++;
        return slot;
    }
    slot = row_new(store);
    if (slot == MEMBER_NONE)
        return MEMBER_NONE;
    struct descriptor *descriptor = row_at(store, slot);
    *descriptor = (struct descriptor){
        .instance = record->instance,
        .references = 1,
        .wire_min = record->wire_min,
        .wire_max = record->wire_max,
        .message_bytes_max = record->message_bytes_max,
    };
    if (!text_new(store, descriptor, record)) {
        row_free(store, slot);
        return MEMBER_NONE;
    }
    if (!row_index(store, slot)) {
        text_free(store, descriptor);
        row_free(store, slot);
        return MEMBER_NONE;
    }
    return slot;
}

/* Takes the row out of the chain of its name. */
static void row_unchain(struct descriptors *store, uint32_t slot)
{
    struct descriptor *gone = row_at(store, slot);
    struct hashmap_key name = hashmap_key_of_bytes(&store->by_name, descriptors_name(gone));
    uint32_t first = hashmap_get(&store->by_name, name);
    if (first == slot && gone->next_of_name == MEMBER_NONE) {
        hashmap_remove(&store->by_name, name);
        return;
    }
    if (first == slot) {
        require(hashmap_put(&store->by_name, name, gone->next_of_name)); /* the key is there */
        return;
    }
    struct descriptor *before = row_at(store, first);
    while (before->next_of_name != slot)
        before = row_at(store, before->next_of_name);
    before->next_of_name = gone->next_of_name;
}

void descriptors_drop(struct descriptors *store, uint32_t slot)
{
    struct descriptor *descriptor = row_at(store, slot);
    require(descriptor->references > 0);
    if (--descriptor->references > 0)
        return;
    row_unchain(store, slot);
    hashmap_remove(&store->by_instance, hashmap_key_of_number(descriptor->instance));
    text_free(store, descriptor);
    row_free(store, slot);
}

uint32_t descriptors_find(const struct descriptors *store, uint64_t instance)
{
    return hashmap_get(&store->by_instance, hashmap_key_of_number(instance));
}

uint32_t descriptors_named(const struct descriptors *store, struct span name)
{
    return hashmap_get(&store->by_name, hashmap_key_of_bytes(&store->by_name, name));
}

struct span descriptors_name(const struct descriptor *descriptor)
{
    return span_of(descriptor->name, descriptor->lengths[0]);
}

const struct descriptor *descriptors_at(const struct descriptors *store, uint32_t slot)
{
    return row_at(store, slot);
}

void descriptors_describe(const struct descriptors *store, uint32_t slot, bool is_full,
                          struct member_record *record)
{
    const struct descriptor *descriptor = row_at(store, slot);
    *record = (struct member_record){
        .name = descriptors_name(descriptor),
        .instance = descriptor->instance,
    };
    if (!is_full)
        return;
    const uint16_t *lengths = descriptor->lengths;
    record->gossip_address = span_of(descriptor->gossip_address, lengths[1]);
    record->forward_address = span_of(descriptor->forward_address, lengths[2]);
    record->client_address = span_of(descriptor->client_address, lengths[3]);
    record->zone = span_of(descriptor->zone, lengths[4]);
    record->version = span_of(descriptor->version, lengths[5]);
    record->wire_min = descriptor->wire_min;
    record->wire_max = descriptor->wire_max;
    record->message_bytes_max = descriptor->message_bytes_max;
}
