/* references.h - a *reference* stands for an adopted value or message in a log or a snapshot.
 *
 * The receiver nearly always has such an entry already, from a dead node's log or from its own
 * file, and needs only its new position. A reference is an empty PIECE that names the entry's
 * version. If the receiver lacks that, its merge fails, and it pulls the entry whole. */
#ifndef WEFT_MESH_TOPICS_STORE_REFERENCES_H
#define WEFT_MESH_TOPICS_STORE_REFERENCES_H

#include "mesh/topics/internal.h"

/* Returns false if the topic is not worth a reference. Otherwise *entry points into both inputs. */
bool references_make(const struct topics *topics, const struct topic *topic,
                     uint8_t parts[TOPIC_PARTS_BYTES_MAX], struct topic_entry *entry);

/* Returns whether a decoded entry is a reference to a message. */
static inline bool references_is_to_message(const struct topic_entry *entry)
{
    return entry->type == TOPIC_ENTRY_PIECE && entry->value_type != 0;
}

#endif
