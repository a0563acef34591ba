/* mqtt_topic.h - maps MQTT topic names and filters to paths and selectors, and back.
 *
 * A name cannot contain `#`, which makes it a free escape character: an empty level is `#e`, and a
 * star is `#s`. Every other name maps to itself.
 * Memory: a result points into the input, or into the caller's buffer. */
#ifndef WEFT_DAEMON_MQTT_MQTT_TOPIC_H
#define WEFT_DAEMON_MQTT_MQTT_TOPIC_H

#include "proto/request.h"

enum mqtt_topic_result {
    MQTT_TOPIC_OK,
    MQTT_TOPIC_INVALID,  /* it violates the specification */
    MQTT_TOPIC_TOO_LONG, /* valid, but over the limit of a path or a segment */
};

struct mqtt_topic_buffer {
    uint8_t data[PATH_BYTES_MAX];
};

/* Maps a topic name, which must be UTF-8 text. */
enum mqtt_topic_result mqtt_topic_to_path(struct span name, struct mqtt_topic_buffer *buffer,
                                          struct span *path);

/* Maps a topic filter. *group is the name in `$share/GROUP/FILTER`, and otherwise empty. */
enum mqtt_topic_result mqtt_topic_to_selector(struct span filter, struct mqtt_topic_buffer *buffer,
                                              struct span *group, struct span *selector);

/* Maps a path. Returns false if no topic name maps to it: it is then invisible to MQTT. */
bool mqtt_topic_of_path(struct span path, struct mqtt_topic_buffer *buffer, struct span *name);

/* Returns whether a selector matches a path. A leading wildcard does not match a leading `$`. */
bool mqtt_topic_matches(struct span selector, struct span path);

/* Returns whether a path's or selector's first segment is `$SYS`. */
bool mqtt_topic_is_system(struct span path);

/* Returns whether no client may publish to a path: it is under `$SYS`, and no bridge's state. */
bool mqtt_topic_is_read_only(struct span path);

#endif
