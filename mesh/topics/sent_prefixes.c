/* sent_prefixes.c - records how much of each value a snapshot has sent to a peer. A record's key
 * includes the version from which the value has only grown, so a value that is replaced has no
 * record. */
#include "mesh/topics/sent_prefixes.h"

#include "mesh/topics/delivery/topic_append.h"
#include "proto/hash.h"

enum {
    /* A smaller value gets a record only once it has been appended to, and may be sent twice. */
    RECORDED_BYTES_MIN = 4096,
    IDLE_MS = 60000,
};

uint64_t sent_prefixes_receiver(uint64_t peer, const struct log_pull *pull)
{
    return pull->suffixes == 0 ? 0 : peer ^ hash_mix(pull->suffixes);
}

static uint64_t base_of(const struct topic *topic)
{
    return topic->append == NULL ? topic->version.n : topic->append->base_n;
}

static struct hashmap_key key_of(uint64_t receiver, const struct topic *topic)
{
    uint64_t hash =
        hash_mix(hash_mix(topic->version.term ^ topic->version.instance) ^ base_of(topic));
    return (struct hashmap_key){.high = receiver ^ hash, .low = topic->slot};
}

void sent_prefixes_record(struct topics *topics, uint64_t receiver, const struct topic *topic)
{
    if (receiver == 0 || !topic_tree_has_value(topic) ||
        (topic->append == NULL && topic->rest_bytes < RECORDED_BYTES_MIN))
        return;
    topics->prefixes.recorded_ns = topics->context->now_ns;
    (void)hashmap_put(&topics->prefixes.bytes, key_of(receiver, topic),
                      (uint32_t)topic_tree_value(topic).bytes);
}

bool sent_prefixes_make_suffix(const struct topics *topics, uint64_t receiver,
                               const struct topic *topic, uint8_t parts[TOPIC_MERGE_TTL_BYTES],
                               struct topic_entry *entry)
{
    if (!topic_tree_has_value(topic) || base_of(topic) == topic->version.n)
        return false;
    struct span value = topic_tree_value(topic);
    const struct topic_parts fields = {
        .from = hashmap_get(&topics->prefixes.bytes, key_of(receiver, topic)),
        .number = base_of(topic),
        .is_unknown = topic->is_unconfirmed,
        .published_ms = topic->is_dated ? topic->written_ms : 0};
    if (fields.from == HASHMAP_NONE || fields.from >= value.bytes)
        return false;
    struct writer writer;
    writer_init(&writer, parts, TOPIC_MERGE_TTL_BYTES);
    schema_encode(&topic_parts_schema, &fields, &writer);
    *entry =
        (struct topic_entry){.type = TOPIC_ENTRY_PIECE,
                             .position = topic->position,
                             .term = topic->version.term,
                             .instance = topic->version.instance,
                             .n = topic->version.n,
                             .path = topic_tree_path(topic),
                             .parts = span_of(parts, TOPIC_MERGE_TTL_BYTES - writer.left),
                             .value = span_of(value.data + fields.from, value.bytes - fields.from)};
    return true;
}

void sent_prefixes_expire(struct topics *topics)
{
    uint64_t useful_max = (uint64_t)topics->context->peers * topics->topic_count;
    if (topics->prefixes.bytes.count > 4 * useful_max ||
        topics->context->now_ns - topics->prefixes.recorded_ns >= IDLE_MS * MS_NS)
        hashmap_clear(&topics->prefixes.bytes);
}
