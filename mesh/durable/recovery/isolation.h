/* isolation.h - without writes.min_members, clients tell a failed peer from a failed network.
 *
 * A node that has lost a replica and hears from nobody may be cut off, while the others serve its
 * clients. They would later receive its wills, which are false, and the level 2 messages that their
 * publishers have retried elsewhere. So it postpones both until it has contact with a member or
 * with a client that uses emitted messages. Clients can reach it before the members do, and would
 * resume outdated sessions, so their logins wait too. Everything else continues.
 *
 * With writes.min_members, nothing commits until that many nodes have answered a probe. After a
 * death, all nodes of a large cluster would probe all others, so they wait for its next view. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_ISOLATION_H
#define WEFT_MESH_DURABLE_RECOVERY_ISOLATION_H

#include "mesh/durable/host/login_state.h"

/* The suspicion that this node is cut off. */
struct isolation {
    uint64_t since_ns;  /* 0: there is none */
    uint64_t until_ns;  /* it outlasts the contact until then */
    uint64_t rejoin_ns; /* after a long silence, members are awaited until then; 0: they are not */
    uint64_t silent_ns; /* wills wait until then while all members are silent */
    uint64_t poll_ns;
    uint64_t death_ns;     /* since when a view is awaited in place of answers; 0: none is */
    uint32_t slot, pinged; /* the next sessions to look at, and to ping */
    bool lacks_contact;
};

/* Call when a member has fallen silent or was declared dead, before any commit without it. */
void isolation_note_silence(struct durable *durable);
void isolation_note_death(struct durable *durable);

/* Clears `lacks_answers` once this node is known to reach writes.min_members. O(members). */
void isolation_count_members(struct durable *durable);

/* Ends the suspicion after a contact. Polls in O(members + sessions). */
void isolation_update(struct durable *durable);

/* Returns whether wills must wait. O(members) for some seconds after a member has fallen silent. */
bool isolation_holds_wills(const struct durable *durable);

static inline bool isolation_is_suspected(const struct isolation *isolation)
{
    return isolation->since_ns != 0;
}

/* A login that arrives during the suspicion is itself a contact, so it cannot wait in vain. */
static inline bool isolation_holds_login(const struct isolation *isolation,
                                         const struct named_login *login)
{
    return isolation->rejoin_ns != 0 ||
           (isolation->lacks_contact && login->began_ns > isolation->since_ns);
}

#endif
