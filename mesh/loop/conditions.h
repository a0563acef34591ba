/* conditions.h - the states in which a cluster serves, but is about to lose data or has just lost
 * some. conditions.c has the one list, from which the metrics, the log, the dashboard and `weftctl
 * check cluster` take their texts. A node evaluates only what it knows, and queries no other.
 *
 *               its test holds              for settle_ms
 *      CLEAR -------------------> PENDING ---------------> ACTIVE
 *        ^                           |                        |
 *        +---------------------------+------------------------+  its test no longer holds
 *
 * A pending condition may be a normal failover, so only `check cluster --strict` considers it.
 * Memory: fixed size, inside struct mesh. */
#ifndef WEFT_MESH_LOOP_CONDITIONS_H
#define WEFT_MESH_LOOP_CONDITIONS_H

#include "mesh/base/strbuf.h"
#include "mesh/stats.h"

struct mesh;

enum condition_state { CONDITION_CLEAR, CONDITION_PENDING, CONDITION_ACTIVE };

struct condition {
    enum condition_state state;
    uint64_t since_ns; /* when it ceased to be clear */
    bool is_logged;    /* the last line about it has reported it as raised */
};

struct conditions {
    struct condition all[STATS_CONDITIONS];
    uint64_t drops, dropped_ns; /* the dropped messages at the last test, and when they changed */
    uint64_t earlier_drops;     /* those from before the condition was raised */
    uint64_t given_up_ns;       /* when the hint window of stranded sessions last ended; 0: never */
    uint64_t gives_up_ns;       /* when the next one ends; 0: no session is stranded */
    struct strbuf stranded, given_up; /* their nodes at the last test, and when a window ended */
    struct refused_logins {
        uint64_t began_ns;                 /* of the present period */
        uint64_t begun, refused;           /* the counts at that time */
        uint64_t last_begun, last_refused; /* within the last period */
        uint32_t periods;                  /* consecutive ones with many refusals */
    } logins;
};

/* Evaluates all conditions, and logs their changes. Call it about once a second. From the first
 * call on, STATUS reports them too. The cost depends on the number of members and lost nodes, and
 * not on that of sessions. */
void conditions_review(struct mesh *mesh);

/* Returns the name of a condition, by its index in mesh_stats.conditions. */
const char *conditions_name(unsigned number);

#endif
