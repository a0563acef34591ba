/* topic_tree.c - a skip list. Wildcard selectors, FETCH pages and snapshots are ordered scans that
 * can stop anywhere and resume from a path.
 *
 * '/' sorts before every other byte and paths contain no NUL, so a path's descendants follow it
 * directly. A subtree is skipped by seeking the path, a '/', and a byte that is invalid in UTF-8.
 *
 * (T1) Each level ascends and holds those entries of the level below that are tall enough.
 * (T2) Topics come first, then the other entries by type. A path's messages are in version
 *      order. */
#include "mesh/topics/index/topic_tree.h"

#include "mesh/base/require.h"
#include "mesh/base/slots.h"
#include "proto/path.h"
#include "proto/selector.h"

enum { BOUND_BYTES = PATH_BYTES_MAX + PATH_SEGMENT_BYTES_MAX + 2 };

struct key {
    uint8_t group; /* 0: topics; else the type */
    struct span path;
    const struct topic_version *version; /* of a message; NULL: any */
};

/* A lower bound at which a scan resumes. */
struct bound {
    size_t bytes;
    uint8_t path[BOUND_BYTES];
};

void topic_tree_init(struct topic_tree *tree, struct memory *memory, uint64_t salt)
{
    *tree = (struct topic_tree){.memory = memory, .salt = salt};
    slots_init(&tree->slots, memory);
}

void topic_tree_clear(struct topic_tree *tree)
{
    require(tree->count == 0);
    slots_clear(&tree->slots);
}

/* A key is the slot plus an 8-bit generation, so that updates of a removed topic in a slow
 * session's queue are not confused with those of its successor. */
void topic_tree_rekey(struct topic_tree *tree, struct topic *topic)
{
    uint32_t life = topic->key == 0 ? ++tree->keys : (topic->key >> TREE_SLOT_BITS) + 1;
    topic->key = life << TREE_SLOT_BITS | topic->slot;
}

struct topic *topic_tree_of_key(const struct topic_tree *tree, uint32_t key)
{
    struct topic *topic = slots_get(&tree->slots, key & ((1U << TREE_SLOT_BITS) - 1));
    return topic != NULL && topic->key == key ? topic : NULL;
}

static const uint8_t *path_of(const struct topic *topic)
{
    return (const uint8_t *)&topic->next[topic->levels];
}

struct span topic_tree_path(const struct topic *topic)
{
    return span_of(path_of(topic), topic->path_bytes);
}

struct span topic_tree_value(const struct topic *topic)
{
    if (topic->rest == NULL)
        return span_of(NULL, 0);
    return span_of(topic->rest + topic->value_at, topic->rest_bytes - topic->value_at);
}

static int rank(uint8_t byte)
{
    return byte == '/' ? 0 : byte;
}

int topic_tree_compare(struct span a, struct span b)
{
    size_t shorter = a.bytes < b.bytes ? a.bytes : b.bytes;
    size_t at = 0;
    while (at < shorter && a.data[at] == b.data[at])
        at++;
    if (at < shorter)
        return rank(a.data[at]) - rank(b.data[at]);
    return (a.bytes > b.bytes) - (a.bytes < b.bytes);
}

static uint8_t group_of(uint8_t type)
{
    return type <= TREE_HISTORY ? 0 : type;
}

static int compare(const struct topic *topic, struct key key)
{
    int order = group_of(topic->type) - key.group;
    if (order == 0)
        order = topic_tree_compare(topic_tree_path(topic), key.path);
    if (order != 0 || key.version == NULL)
        return order;
    return topic_version_compare(&topic->version, key.version);
}

static struct key key_of(const struct topic *topic)
{
    return (struct key){.group = group_of(topic->type),
                        .path = topic_tree_path(topic),
                        .version = topic->type == TOPIC_ENTRY_MESSAGE ? &topic->version : NULL};
}

/* Returns the first topic at or after the key. `links`, if wanted, becomes the pointers that lead
 * there on each level. */
static struct topic *seek(const struct topic_tree *tree, struct key key, struct topic **links[])
{
    struct topic *const *level = tree->first;
    const struct topic *below = NULL;
    for (int i = TREE_LEVELS - 1; i >= 0; i--) {
        while (level[i] != NULL && level[i] != below && compare(level[i], key) < 0)
            level = level[i]->next;
        below = level[i]; /* compared already: not before the key */
        if (links != NULL)
            links[i] = (struct topic **)(uintptr_t)&level[i];
    }
    return level[0];
}

static struct topic *find_entry(const struct topic_tree *tree, struct key key)
{
    struct topic *topic = seek(tree, key, NULL);
    return topic != NULL && compare(topic, key) == 0 ? topic : NULL;
}

struct topic *topic_tree_find(const struct topic_tree *tree, uint8_t type, struct span path)
{
    return find_entry(tree, (struct key){.group = group_of(type), .path = path});
}

struct topic *topic_tree_find_message(const struct topic_tree *tree, struct span path,
                                      const struct topic_version *version)
{
    return find_entry(tree, (struct key){TOPIC_ENTRY_MESSAGE, path, version});
}

struct segment_key {
    unsigned position;
    struct span segment, path;
};

/* Returns a key with an empty segment if the path is too short. */
static struct segment_key segment_key_of(const struct topic *topic, unsigned position)
{
    struct segment_key key = {.position = position, .path = topic_tree_path(topic)};
    struct span rest = key.path;
    for (unsigned i = 0; i <= position; i++)
        key.segment = rest.bytes > 0 ? selector_segment(&rest) : rest;
    return key;
}

static bool is_below_segment(const void *topic, const void *segment_key)
{
    const struct segment_key *key = segment_key, own = segment_key_of(topic, key->position);
    int order = topic_tree_compare(own.segment, key->segment);
    return (order != 0 ? order : topic_tree_compare(own.path, key->path)) < 0;
}

/* Adds a topic to an index that has reached its slot, or removes it. Without memory, the index
 * becomes incomplete from that slot on, so it may already have a topic that is added later. */
static void update_index(struct topic_tree *tree, unsigned position, struct topic *topic,
                         bool is_added)
{
    struct segment_index *index = &tree->by_segment[position];
    if (group_of(topic->type) != 0 ||
        (is_added ? topic->slot >= index->slots : index->topics.count == 0))
        return;
    const struct segment_key key = segment_key_of(topic, position);
    struct sorted_position at = sorted_set_seek(&index->topics, is_below_segment, &key);
    if (key.segment.bytes == 0 || (sorted_set_get(&index->topics, at) == topic) == is_added)
        return;
    if (!is_added)
        sorted_set_remove(&index->topics, tree->memory, at);
    else if (!sorted_set_insert(&index->topics, tree->memory, at, topic))
        index->slots = topic->slot;
}

static void update_indexes(struct topic_tree *tree, struct topic *topic, bool is_added)
{
    for (unsigned i = 1; i < TREE_INDEXED_SEGMENTS && group_of(topic->type) == 0; i++)
        update_index(tree, i, topic, is_added);
}

/* Returns the number of levels: each further one with a chance of one in four. */
static uint8_t height_of(const struct topic_tree *tree, uint64_t hash)
{
    uint64_t bits = topic_weight(hash, tree->salt);
    uint8_t levels = 1;
    for (; levels < TREE_LEVELS && (bits & 3) == 0; bits >>= 2)
        levels++;
    return levels;
}

static size_t bytes_of(size_t levels, size_t path_bytes)
{
    return sizeof(struct topic) + levels * sizeof(struct topic *) + path_bytes;
}

static struct topic *insert_entry(struct topic_tree *tree, uint8_t type, struct key key,
                                  uint64_t height)
{
    struct topic **links[TREE_LEVELS];
    struct span path = key.path;
    uint64_t hash = topic_path_hash(path);
    uint8_t levels = height_of(tree, hash + height);
    const struct topic *successor = seek(tree, key, links);
    require(successor == NULL || compare(successor, key) != 0);
    struct topic *topic = memory_new(tree->memory, MEMORY_TOPICS, bytes_of(levels, path.bytes));
    if (topic == NULL)
        return NULL;
    if (!slots_add(&tree->slots, topic, &topic->slot)) {
        memory_free(tree->memory, MEMORY_TOPICS, topic, bytes_of(levels, path.bytes));
        return NULL;
    }
    topic->type = type;
    topic->levels = levels;
    topic->path_hash = hash;
    topic->path_bytes = (uint16_t)path.bytes;
    memcpy(&topic->next[levels], path.data, path.bytes);
    for (int i = 0; i < levels; i++) {
        topic->next[i] = *links[i];
        *links[i] = topic;
    }
    tree->count++;
    update_indexes(tree, topic, true);
    return topic;
}

struct topic *topic_tree_add(struct topic_tree *tree, uint8_t type, struct span path)
{
    return insert_entry(tree, type, (struct key){.group = group_of(type), .path = path}, 0);
}

struct topic *topic_tree_add_message(struct topic_tree *tree, struct span path,
                                     const struct topic_version *version)
{
    struct key key = {TOPIC_ENTRY_MESSAGE, path, version};
    /* Each message has a height of its own: a million at one path must not make a list. */
    uint64_t height = topic_weight(topic_weight(version->term, version->instance), version->n);
    struct topic *topic = insert_entry(tree, TOPIC_ENTRY_MESSAGE, key, height);
    if (topic != NULL)
        topic->version = *version;
    return topic;
}

void topic_tree_remove(struct topic_tree *tree, struct topic *topic)
{
    struct topic **links[TREE_LEVELS];
    require(seek(tree, key_of(topic), links) == topic);
    for (int i = 0; i < topic->levels; i++)
        *links[i] = topic->next[i];
    tree->count--;
    update_indexes(tree, topic, false);
    slots_remove(&tree->slots, topic->slot);
    memory_free(tree->memory, MEMORY_TOPICS, topic, bytes_of(topic->levels, topic->path_bytes));
}

struct topic *topic_tree_next(const struct topic_tree *tree, const struct topic *topic)
{
    return topic == NULL ? tree->first[0] : topic->next[0];
}

struct topic *topic_tree_first(const struct topic_tree *tree, uint8_t type)
{
    return seek(tree, (struct key){.group = group_of(type)}, NULL);
}

struct topic *topic_tree_next_after(const struct topic_tree *tree, uint8_t type, struct span path)
{
    struct key key = {.group = path.bytes == 0 ? 0 : group_of(type), .path = path};
    struct topic *topic = seek(tree, key, NULL);
    bool is_itself = topic != NULL && path.bytes > 0 && compare(topic, key) == 0;
    return is_itself ? topic->next[0] : topic;
}

struct topic *topic_tree_next_after_message(const struct topic_tree *tree, struct span path,
                                            const struct topic_version *version)
{
    struct key key = {TOPIC_ENTRY_MESSAGE, path, version};
    struct topic *topic = seek(tree, key, NULL);
    return topic != NULL && compare(topic, key) == 0 ? topic->next[0] : topic;
}

static void bound_set(struct bound *bound, struct span path, struct span tail)
{
    require(path.bytes + tail.bytes <= sizeof bound->path);
    if (path.bytes > 0)
        memcpy(bound->path, path.data, path.bytes);
    if (tail.bytes > 0)
        memcpy(bound->path + path.bytes, tail.data, tail.bytes);
    bound->bytes = path.bytes + tail.bytes;
}

/* Sets the bound after all paths below this one. */
static void bound_skip(struct bound *bound, struct span path)
{
    bound_set(bound, path, span_text("/\xff"));
}

static struct span segment_at(struct span text, size_t at)
{
    const uint8_t *slash = memchr(text.data + at, '/', text.bytes - at);
    return span_of(text.data + at,
                   slash == NULL ? text.bytes - at : (size_t)(slash - text.data) - at);
}

enum fit { FIT, FIT_LATER, FIT_NEVER };

/* Returns whether the selector matches the path. FIT_LATER: it does not, and the next match can't
 * be before `bound`. */
static enum fit match_selector(struct span selector, struct span path, struct bound *bound)
{
    size_t in_selector = 0;
    size_t at = 0;
    bool is_literal = true; /* no `+` so far: a smaller path can't match any more */
    while (in_selector <= selector.bytes) {
        struct span wanted = segment_at(selector, in_selector);
        if (selector_is_rest(wanted))
            return FIT;
        is_literal = is_literal && !selector_is_any(wanted);
        if (at > path.bytes) { /* the path ends above a possible match: the paths below it follow */
            bound_set(bound, path, span_text("/"));
            return FIT_LATER;
        }
        struct span found = segment_at(path, at);
        int order = selector_is_any(wanted) ? 0 : topic_tree_compare(found, wanted);
        if (order < 0) {
            bound_set(bound, span_of(path.data, at), wanted);
            return FIT_LATER;
        }
        if (order > 0 && is_literal)
            return FIT_NEVER;
        if (order > 0) {
            bound_skip(bound, span_of(path.data, at - 1));
            return FIT_LATER;
        }
        in_selector += wanted.bytes + 1;
        at += found.bytes + 1;
    }
    if (at > path.bytes)
        return FIT;
    bound_skip(bound, span_of(path.data, at - 1));
    return FIT_LATER;
}

/* Returns NULL past the last topic. A scan must not hold a pointer to a message, which may be freed
 * when the scan changes a topic. */
static struct topic *if_topic(struct topic *topic)
{
    return topic != NULL && group_of(topic->type) == 0 ? topic : NULL;
}

bool topic_tree_is_selected(const struct topic_tree *tree, struct span selector,
                            const struct topic *topic, struct topic **next)
{
    struct bound bound;
    *next = NULL;
    if (group_of(topic->type) != 0)
        return false; /* neither does it match what follows */
    switch (match_selector(selector, topic_tree_path(topic), &bound)) {
    case FIT:
        *next = if_topic(topic->next[0]);
        return true;
    case FIT_NEVER:
        return false;
    case FIT_LATER:
        break;
    }
    *next = if_topic(seek(tree, (struct key){.path = span_of(bound.path, bound.bytes)}, NULL));
    return false;
}

/* Counts a step that an incomplete index might have saved. Once such steps have cost about as much
 * as building it does, each of them adds a topic. */
static void extend_index(struct topic_tree *tree, unsigned position)
{
    enum { MISSES_MIN = 1024 };
    struct segment_index *index = &tree->by_segment[position];
    if (index->misses < MISSES_MIN + 2 * tree->count) {
        index->misses++;
        return;
    }
    struct topic *topic = slots_next(&tree->slots, &index->slots);
    if (topic == NULL)
        index->slots = UINT32_MAX;
    else
        update_index(tree, position, topic, true);
}

/* Returns the first topic from this one on that has that segment at the position; NULL: none. */
static struct topic *seek_segment(const struct topic_tree *tree, unsigned position,
                                  struct span segment, const struct topic *from)
{
    const struct sorted_set *topics = &tree->by_segment[position].topics;
    const struct segment_key key = {position, segment, topic_tree_path(from)};
    struct topic *found = sorted_set_get(topics, sorted_set_seek(topics, is_below_segment, &key));
    if (found == NULL || !span_equal(segment_key_of(found, position).segment, segment))
        return NULL;
    return found;
}

bool topic_tree_step_indexed(struct topic_tree *tree, struct span selector,
                             const struct topic *topic, struct topic **next)
{
    if (topic_tree_is_selected(tree, selector, topic, next))
        return true;
    bool follows_any = false;
    for (unsigned i = 0; i < TREE_INDEXED_SEGMENTS && selector.bytes > 0 && *next != NULL; i++) {
        struct span wanted = selector_segment(&selector);
        follows_any = follows_any || selector_is_any(wanted);
        if (!follows_any || selector_is_any(wanted) || selector_is_rest(wanted) ||
            span_equal(segment_key_of(*next, i).segment, wanted))
            continue;
        if (tree->by_segment[i].slots == UINT32_MAX)
            *next = seek_segment(tree, i, wanted, *next);
        else
            extend_index(tree, i);
    }
    return false;
}

/* Returns the first topic from this one on that the selector matches. */
static struct topic *selected_from(const struct topic_tree *tree, struct span selector,
                                   struct topic *topic)
{
    struct topic *next;
    while (topic != NULL && !topic_tree_is_selected(tree, selector, topic, &next))
        topic = next;
    return topic;
}

struct topic *topic_tree_next_selected(const struct topic_tree *tree, struct span selector,
                                       struct span after)
{
    return selected_from(tree, selector, topic_tree_next_after(tree, TOPIC_ENTRY_SET, after));
}

struct topic *topic_tree_next_selected_after(const struct topic_tree *tree, struct span selector,
                                             const struct topic *topic)
{
    return selected_from(tree, selector, topic->next[0]);
}

void topic_tree_check(const struct topic_tree *tree)
{
    uint32_t count = 0;
    for (int i = 0; i < TREE_LEVELS; i++) {
        const struct topic *topic = tree->first[i];
        for (; topic != NULL; topic = topic->next[i]) {
            const struct topic *next = topic->next[i];
            require(topic->levels > i);
            count += i == 0 ? 1 : 0;
            require(next == NULL || compare(topic, key_of(next)) < 0);
        }
    }
    require(count == tree->count);
}
