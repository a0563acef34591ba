/* seed_report.h - names the seeds that fail while a node starts, with the reason for each.
 *
 * A node with a mistyped seed serves as a cluster of its own, and one whose other seeds work joins
 * as if nothing were wrong. The outcome of each attempt is therefore recorded, and logged when the
 * node stops waiting or becomes ready.
 * Memory: a bounded list of MEMORY_MEMBERS, freed when the node is ready. */
#ifndef WEFT_MESH_MEMBERSHIP_SEED_REPORT_H
#define WEFT_MESH_MEMBERSHIP_SEED_REPORT_H

#include "proto/span.h"

struct membership;

/* How far the attempts at an address have come. A later value replaces an earlier one. */
enum seed_outcome {
    SEED_DIALED,
    SEED_PORT_CLOSED,
    SEED_CONNECTED,
    SEED_CHALLENGED,
    SEED_KEY_REJECTED,
    SEED_REFUSED,
};

enum {
    SEED_REPORT_ADDRESS_BYTES = 64, /* a numeric IPv6 address with a port */
    SEED_REPORT_ADDRESSES_MAX = 1024,
    SEED_REPORT_LINES_MAX = 16, /* per seed, because a name may list many machines that are gone */
};

struct seed_attempt {
    char address[SEED_REPORT_ADDRESS_BYTES];
    uint32_t seed;
    enum seed_outcome outcome;
    bool is_probed;
    bool is_logged; /* with this outcome */
};

struct seed_report {
    struct seed_attempt *list;
    uint32_t count, capacity;
    uint64_t unresolved; /* bits of the seeds that were logged for having no address */
};

void seed_report_clear(struct membership *membership);

/* Records that an address of this seed is being dialed. Does nothing once the node is ready. */
void seed_report_dialed(struct membership *membership, uint32_t seed, struct span address);

/* Records an outcome, if the link leads to a seed's address. */
void seed_report_note(struct membership *membership, uint32_t link, enum seed_outcome outcome);

/* Tests once for each seed that is not connected whether its port is closed, which the daemon's
 * links do not report. */
void seed_report_probe(struct membership *membership);

/* Logs the seeds that lead to no member, except those that were logged with the same reason. */
void seed_report_log(struct membership *membership);

/* Returns the address of a seed that leads to no member, or NULL. */
const char *seed_report_first_failed(const struct membership *membership);

/* Returns whether every address of the seeds was dialed, and leads to a member. */
bool seed_report_are_all_members(const struct membership *membership);

#endif
