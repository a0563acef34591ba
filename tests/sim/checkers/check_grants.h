/* check_grants.h - checks that an acknowledged revocation holds (I57), and that grant records
 * converge to the highest revision (I58).
 *
 * Observers write records and publish; visitors are users who subscribe. Each revision of a user
 * grants a random set of channels. An acknowledgement sets a *floor*, a revision below which a node
 * must not fall, on
 *   - every ready node that the acknowledging node considers alive;
 *   - with `writes.min_members`, a node that ends a suspension, unless a process was lost since;
 *   - in quiet, every node, including those that start later.
 * The other ready nodes also get a floor, for what is published through a confirming node: it can
 * reach them only after a partition has healed.
 * A user must not receive anything that was published after a floor was set on the user's node,
 * unless that revision or a higher one grants the channel.
 * Memory: check_grants_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_GRANTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_GRANTS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum {
    CHECK_GRANTS_USERS = 3,
    CHECK_GRANTS_CHANNELS = 4, /* the even ones have messages, the odd ones values */
    CHECK_GRANTS_ALL = (1 << CHECK_GRANTS_CHANNELS) - 1,
};

struct grant_write {
    uint32_t user, revision;
    uint32_t node, life; /* where it was sent */
    uint8_t channels;    /* a bit for each */
    uint64_t losses;     /* world.losses at that time */
};

struct grant_floor {
    uint32_t node, life; /* node UINT32_MAX: all */
    uint32_t user, revision;
    uint64_t since_ns;
    uint64_t publishers; /* a bit for each node whose publications it concerns; 0: all */
    uint64_t losses;     /* with publishers: world.losses, which must not change */
};

/* What a node listed for a user; revision 0: no record. */
struct grant_listed {
    uint32_t revision;
    uint8_t channels;
};

struct check_grants {
    const struct faults *faults;
    struct sim_clients *clients;
    struct grant_write *writes; /* [number] */
    uint32_t writes_count, writes_capacity;
    struct grant_floor *floors;
    uint32_t floors_count, floors_capacity;
    uint32_t newest[CHECK_GRANTS_USERS]; /* the highest revision sent */
    uint32_t acknowledged[CHECK_GRANTS_USERS];
    uint64_t losses[CHECK_GRANTS_USERS]; /* world.losses when that write was sent */
    bool covers_all;                     /* acknowledgements set floors on all nodes */
    struct grant_listed (*listed)[CHECK_GRANTS_USERS]; /* [observer] */
    uint32_t listings_open;
    uint64_t *received_ns; /* [client]: when the newest that it received was published */
};

void check_grants_init(struct check_grants *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients);
void check_grants_clear(struct check_grants *check);

/* Lets an observer write a user's next revision, or repeat a recent write of any observer. */
void check_grants_write(struct check_grants *check, struct world *world, uint32_t observer,
                        uint32_t user, uint8_t channels);
void check_grants_repeat(struct check_grants *check, struct world *world, uint32_t observer);

void check_grants_publish(struct check_grants *check, struct world *world, uint32_t observer,
                          uint32_t channel);

/* Lets a user subscribe: by wildcard, or to each channel so that it joins fan-out groups. */
void check_grants_subscribe(struct check_grants *check, struct world *world, uint32_t client);

/* Starts or ends a period in which floors apply to all nodes. */
void check_grants_cover_all(struct check_grants *check, bool covers_all);

/* Lets every present observer list the records. */
void check_grants_list(struct check_grants *check, struct world *world);

/* Returns how the listings differ from each other or from the floors; NULL: they do not. */
const char *check_grants_difference(const struct check_grants *check, const struct world *world);

#endif
