/* views.h - records what nodes last reported of each other, and decides whether all are right
 * (I20). It sees the nodes' notices only.
 * Memory: one table of nodes x nodes. */
#ifndef WEFT_TESTS_SIM_CHECKERS_VIEWS_H
#define WEFT_TESTS_SIM_CHECKERS_VIEWS_H

#include "mesh/mesh.h"

struct world;

enum view_state { VIEW_UNKNOWN, VIEW_ALIVE, VIEW_SUSPECT, VIEW_DEAD, VIEW_LEFT };

struct view {
    uint64_t instance;
    uint64_t since_ns : 61; /* 73 years */
    uint64_t state : 3;     /* enum view_state */
};

struct views {
    uint32_t nodes;
    uint64_t wrong; /* how many of them are */
    struct view *table;
};

struct views *views_new(uint32_t nodes);
void views_destroy(struct views **views);

const struct view *views_at(const struct views *views, uint32_t node, uint32_t of);

/* Records a node's NOTICE_MEMBER about another node (of). */
void views_note(struct world *world, uint32_t node, uint32_t of, const struct mesh_notice *notice);

/* To be called before and after each change of whether a node runs, where it belongs, or its
 * instance. */
void views_before(struct world *world, uint32_t node);
void views_after(struct world *world, uint32_t node);

/* Excludes views of this life of a node, and by it, because its name was changed on the way to
 * another node. */
void views_renamed(struct world *world, uint32_t node);

/* Resets a node's views at its start: it knows itself alone. To be called between views_before
 * and views_after. */
void views_start(struct world *world, uint32_t node);

/* Sets all views to right: all nodes run and know each other. */
void views_start_all(struct world *world);

/* Returns whether a node's view of another is right. */
bool views_is_right(const struct world *world, uint32_t node, uint32_t of);

/* Prints the first differences on stderr. */
void views_tell(const struct world *world);

const char *views_word(enum view_state state);

/* Returns the state that a notice's word means, or VIEW_UNKNOWN. */
enum view_state views_state(struct span word);

#endif
