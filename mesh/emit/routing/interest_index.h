/* interest_index.h - a trie of the selectors that any node subscribes to with `emitted`. One walk
 * finds the local subscriptions, the interested nodes, the addressed sessions and the groups of a
 * path. The index follows the directory, and never refuses a peer's entry while memory lasts.
 * Memory: MEMORY_SUBSCRIPTIONS; a node per distinct prefix, and a record per directory entry. */
#ifndef WEFT_MESH_EMIT_ROUTING_INTEREST_INDEX_H
#define WEFT_MESH_EMIT_ROUTING_INTEREST_INDEX_H

#include "common/list.h"
#include "mesh/base/selector_trie.h"
#include "mesh/directory/directory.h"
#include "mesh/directory/directory_shard.h"

struct local_selector;

/* Most selectors of a fleet belong to one device, so a single interest needs no struct audience. */
struct selector_node {
    struct trie_node trie;
    struct local_selector *local; /* NULL: no session of this node has the selector */
    struct interest *sole;        /* NULL if there is an audience */
    struct audience *audience;
};

/* How many interests of a list each shard has, so that finding the nodes needs no walk. */
struct shard_counts {
    struct shard_count {
        const struct directory_shard *shard;
        uint32_t interests;
    } * all;
    uint32_t count, capacity;
};

struct audience {
    struct list interests; /* outside groups, oldest first */
    struct shard_counts shards;
    struct list groups;
    struct list_node of_walk; /* in index->walk .. */
    struct interest *cursor;  /* .. while this one is still to be visited */
};

/* The subscriptions with one group name and selector. */
struct interest_group {
    struct list_node of_node;
    struct list members, offline; /* the next to be chosen first; see interest_index_set_offline */
    struct shard_counts shards;
    struct selector_node *node;
    uint64_t id;
    uint32_t number;
};

/* A directory entry: the interest of a node, or of a session. */
struct interest {
    struct list_node link;               /* in its audience or its group */
    const struct directory_shard *shard; /* of the node that registered it */
    struct selector_node *node;
    struct session_id session; /* none: it is a node's */
    uint8_t level;
    bool is_durable, skip_own, is_busy;
    bool is_member; /* it is part of a struct group_member */
};

struct group_member {
    struct interest interest;
    struct interest_group *group;
    struct offline_session *offline; /* NULL: it is in group->members */
    struct list_node of_session;
    uint64_t avoided_until_ns; /* after it has refused a message */
};

struct interest_index {
    struct context *context;
    struct selector_trie trie;
    struct slots groups;
    struct hashmap by_group;
    struct hashset offline; /* sessions with memberships in a group's `offline` */
    struct list walk;       /* audiences */
    uint32_t count;         /* of interests */
};

/* Initializes the index, which the directory must have no interest for yet. False: no memory. */
bool interest_index_init(struct interest_index *index, struct context *context);
void interest_index_clear(struct interest_index *index); /* no node may have `local` */

/* Returns the id of a group, or with an empty name of a selector. It is equal on all nodes, and
 * never 0. */
uint64_t interest_index_id(struct span group, struct span selector);

/* Indexes a registration of either kind of interest. *interest stays NULL if there is nothing to
 * index. Returns false without memory. */
bool interest_index_add(struct interest_index *index, const struct handler *handler,
                        struct interest **interest);
void interest_index_remove(struct interest_index *index, struct interest *interest);

/* Returns the nodes whose selectors match a parsed path, linked by `trie.next` and valid until the
 * next call. A leading wildcard does not match a leading `$`. */
struct selector_node *interest_index_match(struct interest_index *index, struct span path);

/* Returns whether a selector that matches the path is subject to that exception. */
bool interest_index_is_hidden(struct span selector, struct span path);

struct interest_group *interest_index_group(const struct interest_index *index, uint64_t id);

/* Moves a member whose session is not connected to its group's `offline`, where searches for a
 * connected one skip it, until interest_index_set_online. Without memory it stays. */
void interest_index_set_offline(struct interest_index *index, struct group_member *member);
void interest_index_set_online(struct interest_index *index, struct session_id session);

/* Adds the interests of an audience to a walk that may be spread over many iterations. Those that
 * are added before it reaches the audience's end are included, so a session that moves to another
 * node meanwhile is visited at least once. */
void interest_index_walk_add(struct interest_index *index, struct audience *audience);

/* Returns the next interest of that walk, or NULL at its end. */
const struct interest *interest_index_walk_next(struct interest_index *index);

static inline struct group_member *group_member_of(struct list_node *link)
{
    return LIST_ITEM(link, struct group_member, interest.link);
}

static inline struct interest *interest_of(struct list_node *link)
{
    return link == NULL ? NULL : CONTAINER_OF(link, struct interest, link);
}

static inline struct interest_group *interest_group_of(struct list_node *link)
{
    return link == NULL ? NULL : CONTAINER_OF(link, struct interest_group, of_node);
}

/* Returns the node for a local selector, which it creates if necessary; NULL without memory. */
static inline struct selector_node *interest_index_get_node(struct interest_index *index,
                                                            struct span selector)
{
    return selector_trie_get(&index->trie, selector);
}

/* Frees such a node, unless it is still in use. */
static inline void interest_index_prune_node(struct interest_index *index,
                                             struct selector_node *node)
{
    selector_trie_prune(&index->trie, node);
}

#endif
