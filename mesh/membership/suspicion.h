/* suspicion.h - suspicion timeouts, observers and crash detection: decides when a suspect is dead.
 *
 * Independent confirmations shorten a suspicion (Lifeguard, arXiv 1707.00788, IV.B). A suspect that
 * does not refute in time is declared dead.
 * Memory: MEMORY_MEMBERS, a small record per suspect. */
#ifndef WEFT_MESH_MEMBERSHIP_SUSPICION_H
#define WEFT_MESH_MEMBERSHIP_SUSPICION_H

#include "mesh/base/hashmap.h"
#include "mesh/base/timer_wheel.h"
#include "mesh/membership/members.h"
#include "mesh/membership/witnesses.h"
#include "mesh/mesh_config.h"
#include "proto/gossip.h"

enum { SUSPICION_CONFIRMATIONS = 3 }; /* this many give the minimum timeout */

struct suspicion {
    uint64_t started_ns;
    uint64_t stalled_ns; /* local stalls since then, which do not count against the suspect */
    struct witnesses accusers, refused;
    uint64_t timeout_max_ns; /* set by suspicion_shorten; 0: none */
    bool is_doubtful;        /* it began while suspicions kept being refuted */
};

/* Returns the minimum suspicion timeout for this number of live members. */
uint64_t suspicion_min_ns(const struct gossip_config *config, uint32_t members);

/* Returns when the suspect is declared dead, given the current confirmations. */
uint64_t suspicion_ends_ns(const struct suspicion *suspicion, const struct gossip_config *config,
                           uint32_t members);

/* Returns 1,000 x log10 of a number, at most 2 too low; 0 for 0 and 1. O(1). */
uint32_t suspicion_log10_milli(uint32_t number);

struct membership;

struct suspect {
    uint32_t slot;
    struct suspicion suspicion;
};

struct suspects {
    struct suspect *list; /* in no order */
    uint32_t count, capacity;
    struct hashmap by_slot;
    uint64_t refuted_ns;      /* the last refutation that counted */
    uint64_t bucket_empty_ns; /* of the leaky bucket of refutations */
    struct deadline deadline;
};

void suspicion_init(struct membership *membership, uint64_t salt);
void suspicion_clear(struct membership *membership);

/* Starts the timeout of a new suspect, or restarts it for a new incarnation. If out of memory the
 * suspicion has no local timeout, and other nodes disseminate the result. */
void suspicion_start(struct membership *membership, uint32_t slot);

/* Merges the witnesses of a record. Returns whether any was new. */
bool suspicion_merge(struct membership *membership, uint32_t slot,
                     const struct member_record *record);

/* Records that a suspicion was false. While that keeps happening, new ones last longer. */
void suspicion_refuted(struct membership *membership);

/* Ends a suspicion after the minimum timeout from now at the latest, because too few members may be
 * left to confirm it. */
void suspicion_shorten(struct membership *membership, uint32_t slot);

void suspicion_remove(struct membership *membership, uint32_t slot);

/* Extends all suspicions by a local stall. */
void suspicion_extend(struct membership *membership, uint64_t stalled_ns);

void suspicion_due(struct deadline *due);

/* As in Rapid, each member has a few observers, on which all nodes with the same view agree. They
 * probe a suspect at once, so that confirmations do not wait for the regular round. */

enum { OBSERVERS_MAX = 8 };

/* Fills in up to `max` live observers of a member. Returns how many. O(members x most). */
uint32_t suspicion_observers_of(const struct members *members, uint32_t slot, uint32_t max,
                                uint32_t observers[OBSERVERS_MAX]);

bool suspicion_is_observer(const struct members *members, uint32_t slot, uint32_t max,
                           uint32_t candidate);

/* Returns whether this node is among the OBSERVERS_MAX members that follow up on evidence which all
 * have, such as the lost links after a crash. In a small cluster, every node is. */
bool suspicion_is_checked_here(const struct membership *membership, uint32_t slot);

/* Crash detection. Refused connections reveal a dead process far sooner than timeouts.
 *   a lost link      proves nothing
 *   a refused redial is evidence: the member is suspected
 *   three refusals   on different nodes or 100 ms apart, and no ack for crash_wait_ms: the member
 *                    is dead */

enum { CRASHES_MAX = 64 };

struct crash {
    uint64_t instance;
    uint64_t redial_ns;
    uint64_t verdict_ns; /* 0: not enough evidence yet */
    uint32_t slot;
    uint32_t redials, refusals; /* of this node */
};

struct crashes {
    struct crash list[CRASHES_MAX];
    uint32_t count;
    struct deadline deadline;
};

/* Starts a crash check of a member whose link broke or that refused other nodes: probes it directly
 * and indirectly, and dials it. */
void suspicion_crash_suspected(struct membership *membership, uint32_t slot);

/* Records that a plain connect to the member was refused. */
void suspicion_crash_refused(struct membership *membership, uint32_t slot);

/* Checks whether refusals on other nodes complete the evidence. */
void suspicion_crash_witnessed(struct membership *membership, uint32_t slot);

/* Ends the check: the member answers, has refuted, or its link is up again. */
void suspicion_crash_answered(struct membership *membership, uint32_t slot);

void suspicion_crash_due(struct deadline *due);
void suspicion_crash_cancel_all(struct membership *membership);

/* Continues the checks after a short stall, which has canceled their probes. The refusals still
 * count, but each member gets the full time to answer again. */
void suspicion_crash_resume_all(struct membership *membership);

#endif
