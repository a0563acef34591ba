/* sequencer.h - executes writes on the topics that this node sequences: checks and versions
 * them. */
#ifndef WEFT_MESH_TOPICS_WRITE_SEQUENCER_H
#define WEFT_MESH_TOPICS_WRITE_SEQUENCER_H

#include "mesh/topics/internal.h"

/* Validates a SET without regard to its topic. Returns NULL, or an error message and *code. */
const char *sequencer_validate(const struct topic_set *set, struct span body, enum error *code);

/* Executes a SET with a parsed path, unless dedup.h decides otherwise. The result's text is valid
 * until the outbox pull ends. */
void sequencer_set(struct topics *topics, const struct topic_set *set, struct span body,
                   struct topic_result *result);

/* Removes a topic or history. `until_ms` is a peer's deadline, or 0. On ERROR_NO_SUCH_TOPIC,
 * ERROR_CLUSTER_REPARTITION and ERROR_LIMIT_REACHED nothing has changed. */
enum error sequencer_remove(struct topics *topics, struct span path, uint64_t until_ms);

/* The same for a value whose TTL or session has ended. The removal supersedes only this version,
 * and none that was written where this node cannot see it. */
enum error sequencer_expire(struct topics *topics, const struct topic *topic);

/* Lets the topic outlive its owner, by rewriting its value unless it has changed in the
 * meantime. */
void sequencer_clear_owner(struct topics *topics, const struct topic *topic);

#endif
