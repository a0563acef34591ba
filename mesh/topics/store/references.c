/* references.c - encodes and resolves the references that stand for adopted entries in a log. A
 * reference has the TTL, because the later of two copies' deadlines holds. */
#include "mesh/topics/store/references.h"

#include "mesh/topics/index/expiry_index.h"
#include "mesh/topics/index/history.h"

enum { OMITTED_BYTES_MIN = 128 }; /* a smaller value costs about as much as the rest of its entry */

bool references_make(const struct topics *topics, const struct topic *topic,
                     uint8_t parts[TOPIC_PARTS_BYTES_MAX], struct topic_entry *entry)
{
    bool is_message = topic->type == TOPIC_ENTRY_MESSAGE && topic->value_type != 0 &&
                      (topic->marks & (HISTORY_STUB | HISTORY_ERASED)) == 0;
    if (topic->rest_bytes < OMITTED_BYTES_MIN || !(is_message || topic_tree_has_value(topic)))
        return false;
    const struct topic_parts fields = {.type = is_message ? topic->value_type : 0,
                                       .number = topic->version.n,
                                       .ttl_ms = expiry_index_left_ms(topics, topic)};
    struct writer writer;
    writer_init(&writer, parts, TOPIC_PARTS_BYTES_MAX);
    schema_encode(&topic_parts_schema, &fields, &writer);
    *entry = (struct topic_entry){.type = TOPIC_ENTRY_PIECE,
                                  .position = topic->position,
                                  .term = topic->version.term,
                                  .instance = topic->version.instance,
                                  .n = topic->version.n,
                                  .path = topic_tree_path(topic),
                                  .parts = span_of(parts, TOPIC_PARTS_BYTES_MAX - writer.left)};
    return true;
}
