#include "mesh/base/shapes.h"

#include "mesh/base/require.h"

/* Computes the shape as a bit mask. Returns false if a `+` lies beyond SHAPES_SEGMENTS_MAX. */
static bool parse_wildcards(struct span selector, uint64_t *wildcards)
{
    size_t segment = 0;
    bool is_first = true, is_valid = true;
    *wildcards = 0;
    for (size_t i = 0; i < selector.bytes; i++) {
        bool is_last = i + 1 == selector.bytes || selector.data[i + 1] == '/';
        if (is_first && is_last && selector.data[i] == '+') {
            is_valid = is_valid && segment < SHAPES_SEGMENTS_MAX;
            *wildcards |= is_valid ? UINT64_C(1) << segment : 0;
        }
        is_first = selector.data[i] == '/';
        segment += is_first;
    }
    return is_valid;
}

/* Returns whether there is at most one `+`. Such shapes are not counted. */
static bool has_no_shape(uint64_t wildcards)
{
    return (wildcards & (wildcards - 1)) == 0;
}

static struct shape *find_shape(struct shapes *shapes, uint64_t wildcards)
{
    for (uint32_t i = 0; i < shapes->count; i++) {
        if (shapes->list[i].wildcards == wildcards)
            return &shapes->list[i];
    }
    return NULL;
}

static uint32_t count_session_shapes(const struct shapes *shapes, uint32_t session)
{
    uint32_t share = 0;
    for (uint32_t i = 0; i < shapes->count; i++)
        share += shapes->list[i].session == session;
    return share;
}

bool shapes_add(struct shapes *shapes, uint32_t session, struct span selector)
{
    uint64_t wildcards;
    if (!parse_wildcards(selector, &wildcards))
        return false;
    if (has_no_shape(wildcards))
        return true;
    struct shape *shape = find_shape(shapes, wildcards);
    if (shape == NULL) {
        if (shapes->count == SHAPES_MAX ||
            count_session_shapes(shapes, session) == SHAPES_OF_SESSION_MAX)
            return false;
        shape = &shapes->list[shapes->count++];
        *shape = (struct shape){.wildcards = wildcards, .session = session};
    }
    shape->users++;
    return true;
}

void shapes_remove(struct shapes *shapes, struct span selector)
{
    uint64_t wildcards;
    require(parse_wildcards(selector, &wildcards));
    if (has_no_shape(wildcards))
        return;
    struct shape *shape = find_shape(shapes, wildcards);
    require(shape != NULL);
    if (--shape->users == 0)
        *shape = shapes->list[--shapes->count];
}

void shapes_session_left(struct shapes *shapes, uint32_t session)
{
    for (uint32_t i = 0; i < shapes->count; i++) {
        if (shapes->list[i].session == session)
            shapes->list[i].session = SHAPES_NO_SESSION;
    }
}
