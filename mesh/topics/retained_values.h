/* retained_values.h - what mesh/emit needs of topics: it stores retained messages as values, reads
 * current values for replay, and observes changes.
 * Memory: spans point into the topic, and are valid until it changes. */
#ifndef WEFT_MESH_TOPICS_RETAINED_VALUES_H
#define WEFT_MESH_TOPICS_RETAINED_VALUES_H

#include "mesh/topics/topic_observer.h"
#include "mesh/topics/topics.h"
#include "proto/path.h"

void retained_values_set_observer(struct topics *topics, struct topic_observer observer);

/* Turns the observer's `changed` on or off. */
void retained_values_observe(struct topics *topics, bool is_observed);

/* Reports that a member had declared this node dead. The values that it catches up on, and up to
 * 4,096 that it has just merged, are passed to the observer as missed. Own writes that await
 * that member fail, so that they are retried. */
void retained_values_note_absence(struct topics *topics, uint64_t peer);

/* Returns whether an ordinary subscription of the session receives the path's changes. */
bool retained_values_is_subscribed(struct topics *topics, const struct session *session,
                                   struct span path);

/* Returns whether the value would create its topic or change its type. */
bool retained_values_redefines(const struct topics *topics, const struct retained_value *value);

/* Returns NULL if the path can retain a value, or a message for TOPIC_EXISTS_MISMATCH. */
const char *retained_values_admit(struct topics *topics, struct span path);

/* Returns NULL if the topic store has space for the value, or a message for LIMIT_REACHED. */
const char *retained_values_check_space(struct topics *topics, struct span path, size_t bytes);

/* Start a write of this node itself. The observer's `written` reports the outcome exactly once,
 * perhaps before these return. */
void retained_values_write(struct topics *topics, const struct retained_value *value,
                           bool may_modify, uint64_t token);
void retained_values_remove(struct topics *topics, struct span path, uint64_t token);

/* The last path that a scan has passed; zero bytes: none. */
struct retained_cursor {
    uint16_t bytes;
    uint8_t path[PATH_BYTES_MAX];
};

enum retained_scan { RETAINED_FOUND, RETAINED_PAUSED, RETAINED_END };

/* Finds the next unexpired value that the selector matches, and takes one from *budget for each
 * topic visited. The cursor stays before a found value until retained_values_pass. */
enum retained_scan retained_values_next(struct topics *topics, struct span selector,
                                        struct retained_cursor *cursor, uint32_t *budget,
                                        struct retained_value *value);
void retained_values_pass(struct retained_cursor *cursor, struct span path);
bool retained_values_has_passed(const struct retained_cursor *cursor, struct span path);

/* Writes how much this node has of each live writer's log, as groups of log_head. */
struct span retained_values_heads(const struct topics *topics, uint8_t *buffer, size_t bytes);

/* Returns whether this node has a writer's log up to that version, or does not follow it. */
bool retained_values_has_log(const struct topics *topics, uint64_t writer, uint64_t version);

/* Finds the current value at a path. Returns false if there is none. */
bool retained_values_find(const struct topics *topics, struct span path,
                          struct retained_value *value);

/* Returns an upper bound of the topics that a scan visits. */
uint32_t retained_values_count(const struct topics *topics);

#endif
