/* promises.h - counts the obligations of the checkers, and how many of them were waived.
 * A waiver is a condition under which the manual makes no promise. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_PROMISES_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_PROMISES_H

#include <stdint.h>

/* X(NAME, name of the check) */
#define PROMISE_LIST(X)                                                                            \
    X(WRITE, "write")         /* an acknowledged topic write is kept, by default */                \
    X(SYNCED, "synced")       /* the same with --fsync alone */                                    \
    X(MAJORITY, "majority")   /* the same with --majority */                                       \
    X(APPEND, "append")       /* an acknowledged append is in the value, once */                   \
    X(CONDITION, "condition") /* an acknowledged compare-and-set is an ancestor of the value */    \
    X(REFUSED, "refused")     /* a refused write never takes effect */                             \
    X(DURABLE, "durable")     /* an acknowledged message reaches a durable subscription */         \
    X(CONNECTED, "connected") /* and an ordinary one whose connection lasts */                     \
    X(PROBE, "probe")         /* in a whole cluster, every confirmed subscription works */         \
    X(DELETION, "deletion")   /* no node deletes the last copy of what a session is owed */        \
    X(UNACKED, "unacked")     /* so does a level 0 delivery, without faults */                     \
    X(ORDER, "order")         /* a publisher's messages arrive in order */                         \
    X(ONCE, "once")           /* a repeat has a cause, and never happens at levels 0 and 2 */      \
    X(BOUNDED, "bounded")     /* each cause explains a limited number of repeats */                \
    X(COUNTED, "counted")     /* the metric of dropped hints covers their log lines */             \
    X(WANTED, "wanted")       /* a delivery is intact, unexpired, and has a subscription */        \
    X(WINDOW, "window")       /* unacknowledged deliveries stay within the window */               \
    X(GROUP, "group")         /* an acknowledged message reaches a member of each group */         \
    X(MEMBER, "member")       /* and only one */                                                   \
    X(STORED, "stored")       /* all nodes store the last retained message */                      \
    X(REPLAY, "replay")       /* subscribers have received the stored value */                     \
    X(NEWEST, "newest")       /* no replayed value follows a newer message */                      \
    X(INTEREST, "interest")   /* a message travels only to nodes with a subscriber */              \
    X(ACCESS, "access")       /* nothing is delivered after a revocation */                        \
    X(PRESENT, "present")     /* a session is resumed if and only if it exists */                  \
    X(UNIQUE, "unique")       /* a name has one connection and one session */                      \
    X(CLOSED, "closed")       /* a session that was reported as closed is gone */                  \
    X(CHANGED, "changed")     /* a change that was reported as applied lasts */                    \
    X(SERVICE, "service")     /* calls are answered; errors and disconnects have a cause */        \
    X(WILL, "will")           /* a will that is due is published once, and not early */            \
    X(NO_WILL, "nowill")      /* no other will is published */                                     \
    X(ONLINE, "online")       /* a will does not follow messages of the next connection */

/* X(NAME, text) */
#define WAIVER_LIST(X)                                                                             \
    X(NONE, "")                                                                                    \
    X(STARTED_APART, "started empty in a partition")                                               \
    X(UNRULED, "started without the retention rule")                                               \
    X(CLOCK, "TTL under a wrong clock")                                                            \
    X(BEYOND, "several failures")                                                                  \
    X(PARTITION, "partition")                                                                      \
    X(UNLEARNED, "subscribed across a partition")                                                  \
    X(FORFEITED, "session not present")                                                            \
    X(BARRIER, "skipped by a barrier")                                                             \
    X(IMPAIRED, "impaired node or link")                                                           \
    X(NODE_LOST, "node lost meanwhile")                                                            \
    X(SLOW, "slow consumer")                                                                       \
    X(INBOX_FULL, "counted as dropped")                                                            \
    X(HINT_WINDOW, "reported beyond the hint window")                                              \
    X(EXPIRED, "expired")                                                                          \
    X(REVOKED, "permission revoked")                                                               \
    X(MEMBER_LEFT, "member left")                                                                  \
    X(MOVED, "session changed nodes")                                                              \
    X(RETRIED, "client retried")                                                                   \
    X(CONCURRENT, "concurrent publishers")

/* Known defects: situations in which weft breaks a promise that has no exception for them. They are
 * counted, and fail a run only with --strict. Fixing one removes it from this list.
 * X(NAME, its name in docs/reference/known-limitations.md) */
#define DEFECT_LIST(X)                                                                             \
    X(NONE, "")                                                                                    \
    X(CLOCK, "clock-skew")             /* an error below a minute misorders two logins */          \
    X(NAMESAKE, "reused-node-name")    /* a copy expires after its host's name was taken */        \
    X(IDENTIFIER, "packet-identifier") /* after several failures, two copies share one */

enum promise {
#define PROMISE_ENUM(name, text) PROMISE_##name,
    PROMISE_LIST(PROMISE_ENUM)
#undef PROMISE_ENUM
        PROMISES
};

enum waiver {
#define WAIVER_ENUM(name, text) WAIVER_##name,
    WAIVER_LIST(WAIVER_ENUM)
#undef WAIVER_ENUM
        WAIVERS
};

enum defect {
#define DEFECT_ENUM(name, text) DEFECT_##name,
    DEFECT_LIST(DEFECT_ENUM)
#undef DEFECT_ENUM
        DEFECTS
};

struct promises {
    uint64_t checked[PROMISES];          /* no waiver applied */
    uint64_t kept[PROMISES][WAIVERS];    /* one applied, but was not needed */
    uint64_t excused[PROMISES][WAIVERS]; /* one was needed */
    uint64_t defects[DEFECTS];           /* broken obligations that only --strict reports */
    uint64_t defective_runs[DEFECTS];    /* of a sum: the runs that had any */
};

const char *promises_name(enum promise promise);
const char *promises_waiver_name(enum waiver waiver);
const char *promises_defect_name(enum defect defect);

void promises_add(struct promises *sum, const struct promises *promises);

/* Prints a line for each promise that had obligations, and one that divides those that were waived
 * but kept by waiver. */
void promises_report(const struct promises *promises);

#endif
