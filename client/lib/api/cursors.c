/* cursors.c - per-path message cursors. */
#include "client/lib/api/cursors.h"

#include <stdlib.h>

#include "common/array.h"
#include "proto/path.h"
#include "proto/selector.h"

void cursors_clear(struct cursors *cursors)
{
    path_map_clear(&cursors->paths);
    free(cursors->items);
    *cursors = (struct cursors){0};
}

struct cursor *cursors_find(const struct cursors *cursors, struct span path)
{
    uint32_t index = path_map_get(&cursors->paths, path);
    return index == 0 ? NULL : &cursors->items[index - 1];
}

/* Returns the path's cursor, creating it if necessary; NULL at the limit or without memory. */
static struct cursor *get_cursor(struct cursors *cursors, struct span path)
{
    struct cursor *found = cursors_find(cursors, path);
    if (found != NULL || cursors->count == CURSORS_MAX)
        return found;
    if (!ARRAY_RESERVE(cursors->items, &cursors->capacity, cursors->count + 1))
        return NULL;
    const struct path_entry *topic = path_map_put(&cursors->paths, path, cursors->count + 1);
    if (topic == NULL)
        return NULL;
    cursors->items[cursors->count] = (struct cursor){.topic = topic};
    return &cursors->items[cursors->count++];
}

void cursors_drop(struct cursors *cursors, struct span path)
{
    struct cursor *cursor = cursors_find(cursors, path);
    if (cursor == NULL)
        return;
    path_map_remove(&cursors->paths, path);
    *cursor = cursors->items[--cursors->count]; /* the last one fills the gap */
    if (cursor != &cursors->items[cursors->count])
        (void)path_map_put(&cursors->paths, span_of(cursor->topic->path, cursor->topic->path_bytes),
                           (uint32_t)(cursor - cursors->items) + 1);
}

void cursors_drop_matching(struct cursors *cursors, struct span selector,
                           bool (*stays)(struct span path, void *user), void *user)
{
    for (uint32_t i = cursors->count; i > 0; i--) {
        const struct path_entry *topic = cursors->items[i - 1].topic;
        struct span path = span_of(topic->path, topic->path_bytes);
        if (selector_matches(selector, path) && (stays == NULL || !stays(path, user)))
            cursors_drop(cursors, path);
    }
}

/* A live message is new even if its version is lower, which follows a restart of all nodes. The
 * exception is a migration, when both nodes send it. */
bool cursors_advance(struct cursors *cursors, const struct topic_update *message, bool is_former)
{
    const struct topic_version version = {message->term, message->instance, message->n};
    struct cursor *cursor = get_cursor(cursors, message->path);
    cursors->has_skipped = cursor != NULL && cursor->number != 0 && !cursor->is_revoked &&
                           !message->is_snapshot && message->number != cursor->number + 1;
    if (cursor == NULL)
        return true;
    if ((message->is_snapshot || (cursor->is_former && !is_former)) &&
        topic_version_compare(&version, &cursor->version) <= 0)
        return false;
    cursor->version = version;
    cursor->number = message->number;
    cursor->is_former = is_former;
    cursor->is_revoked = false;
    return true;
}

uint64_t cursors_lost_before(const struct cursors *cursors, const struct topic_update *message)
{
    const struct cursor *cursor = cursors_find(cursors, message->path);
    if (cursor == NULL || !cursor->is_revoked || message->number <= cursor->number)
        return 0;
    return message->number - cursor->number - 1;
}

uint64_t cursors_on_missed(struct cursors *cursors, const struct topic_missed *missed,
                           bool is_former)
{
    const struct topic_version version = {missed->term, missed->instance, missed->n};
    struct cursor *cursor = get_cursor(cursors, missed->path);
    uint64_t count = missed->count;
    if (cursor == NULL)
        return count;
    bool is_ahead = topic_version_compare(&version, &cursor->version) > 0;
    if (cursor->is_revoked && version.n != 0) { /* the node counted from elsewhere */
        if (!is_ahead)
            return 0;
        if (missed->number > cursor->number)
            count = missed->number - cursor->number;
    }
    cursor->is_revoked = false;
    /* The count starts at the cursor in SUBSCRIBE; the former node may have delivered some
     * since. */
    if (is_ahead && cursor->is_former && missed->number > cursor->number &&
        missed->number - cursor->number < count)
        count = missed->number - cursor->number;
    cursor->version = version;
    cursor->number = missed->number;
    cursor->is_former = is_former;
    if (version.n == 0)
        cursors_drop(cursors, missed->path);
    return count;
}

static void encode_cursor(const struct cursor *cursor, struct writer *writer)
{
    const struct topic_place fields = {
        .path = span_of(cursor->topic->path, cursor->topic->path_bytes),
        .term = cursor->version.term,
        .instance = cursor->version.instance,
        .n = cursor->version.n,
        .number = cursor->number,
    };
    if (4 + schema_measure(&topic_place_schema, &fields) <= writer->left)
        schema_group_encode(&topic_place_schema, &fields, writer);
}

uint8_t *cursors_encode(const struct cursors *cursors, struct span selector, size_t bytes_max,
                        size_t *bytes)
{
    enum { CURSOR_BYTES = 64 }; /* upper bound for a group without its path */
    const struct cursor *only = cursors_find(cursors, selector);
    size_t capacity = 0;
    for (uint32_t i = 0; i < cursors->count && only == NULL && capacity < bytes_max; i++)
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a positive count implies items */
        capacity += CURSOR_BYTES + cursors->items[i].topic->path_bytes;
    if (only != NULL)
        capacity = CURSOR_BYTES + only->topic->path_bytes;
    capacity = capacity < bytes_max ? capacity : bytes_max;
    uint8_t *groups = capacity == 0 ? NULL : malloc(capacity);
    if (groups == NULL)
        return NULL;
    struct writer writer;
    writer_init(&writer, groups, capacity);
    if (only != NULL)
        encode_cursor(only, &writer);
    for (uint32_t i = 0; i < cursors->count && only == NULL; i++) {
        const struct path_entry *topic = cursors->items[i].topic;
        if (selector_matches(selector, span_of(topic->path, topic->path_bytes)))
            encode_cursor(&cursors->items[i], &writer);
    }
    *bytes = capacity - writer.left;
    return groups;
}
