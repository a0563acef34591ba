/* mqtt_aliases.h - the topic aliases of one direction of a connection.
 * Memory: an array up to the highest alias in use, and a copy of each name. */
#ifndef WEFT_DAEMON_MQTT_MQTT_ALIASES_H
#define WEFT_DAEMON_MQTT_MQTT_ALIASES_H

#include "proto/span.h"

struct mqtt_aliases {
    struct mqtt_alias *names; /* by alias - 1 */
    uint16_t count;           /* the highest alias in use */
    uint16_t max;             /* the highest that is allowed */
};

void mqtt_aliases_clear(struct mqtt_aliases *aliases);

/* Assigns an alias from 1 to `max` to a name that is not empty. Returns false without memory. */
bool mqtt_aliases_set(struct mqtt_aliases *aliases, uint16_t alias, struct span name);

/* Returns the name of an alias; empty: it has none. */
struct span mqtt_aliases_get(const struct mqtt_aliases *aliases, uint16_t alias);

/* Returns the alias of a name; 0: it has none. O(count). */
uint16_t mqtt_aliases_find(const struct mqtt_aliases *aliases, struct span name);

#endif
