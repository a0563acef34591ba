/* check_links.h - checks what nodes report of their links to live members (I36).
 * Both ends report a link that is cut for long, also while other nodes reach both. No working
 * link is reported. After the heal no report remains.
 * Memory: check_links_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_LINKS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_LINKS_H

#include "tests/sim/simulator/faults.h"

struct check_links {
    const struct faults *faults;
    struct said_link { /* [by * nodes + of] */
        uint64_t by,
            of; /* instances; the one has said that its link to the other failed; 0: none */
        uint64_t cut_since_ns; /* a way between them is cut, and both are awake; 0: not so */
    } * links;
    uint64_t failed; /* how often it was said */
};

void check_links_init(struct check_links *check, struct world *world, const struct faults *faults);
void check_links_clear(struct check_links *check);

void check_links_look(struct check_links *check, struct world *world); /* once a second */

/* In quiet, after members agree: runs the world until every link is reported to work. */
void check_links_converge(struct check_links *check, struct world *world);

#endif
