#include "daemon/mqtt/mqtt_aliases.h"

#include <stdlib.h>

struct mqtt_alias {
    uint8_t *data;
    size_t bytes;
};

void mqtt_aliases_clear(struct mqtt_aliases *aliases)
{
    for (size_t i = 0; i < aliases->count; i++)
        free(aliases->names[i].data);
    free(aliases->names);
    *aliases = (struct mqtt_aliases){.names = NULL};
}

bool mqtt_aliases_set(struct mqtt_aliases *aliases, uint16_t alias, struct span name)
{
    uint8_t *copy = malloc(name.bytes);
    struct mqtt_alias *names = aliases->names;
    if (copy != NULL && alias > aliases->count)
        names = realloc(names, alias * sizeof(*names));
    if (copy == NULL || names == NULL) {
        free(copy);
        return false;
    }
    aliases->names = names;
    for (; aliases->count < alias; aliases->count++)
        names[aliases->count] = (struct mqtt_alias){.data = NULL};
    memcpy(copy, name.data, name.bytes);
    free(names[alias - 1].data);
    names[alias - 1] = (struct mqtt_alias){.data = copy, .bytes = name.bytes};
    return true;
}

struct span mqtt_aliases_get(const struct mqtt_aliases *aliases, uint16_t alias)
{
    if (alias == 0 || alias > aliases->count)
        return (struct span){0};
    return span_of(aliases->names[alias - 1].data, aliases->names[alias - 1].bytes);
}

uint16_t mqtt_aliases_find(const struct mqtt_aliases *aliases, struct span name)
{
    for (uint16_t i = 0; i < aliases->count; i++) {
        if (span_equal(name, span_of(aliases->names[i].data, aliases->names[i].bytes)))
            return (uint16_t)(i + 1);
    }
    return 0;
}
