/* lost_nodes.h - the former members, and which of them are *expected* back. A node that was
 * declared dead may only be paused or cut off, and then it still has sessions. It has ended only if
 * it has left, if a later instance has served under its name, or if an operator has removed it.
 * Otherwise it is expected for sessions.hint_window after its loss.
 *
 *                 declared dead             `weftctl node remove`
 *      member -------------------> EXPECTED ----------------------> REMOVED
 *        |                            |                                ^
 *        | leaves                     | is known to have left,         | `weftctl node remove`
 *        |                            v or to have a successor         |
 *        +------------------------> ENDED -----------------------------+
 *
 * A node that has left can still have sessions in its file, for which commands by filter wait. That
 * is why it can be removed too.
 *
 * A record of any state is deleted when a member has its name. lost_reports.h passes the records on
 * to the nodes that have not seen the loss.
 * Memory: MEMORY_MEMBERS, up to LOST_NODES_MAX records. */
#ifndef WEFT_MESH_SERVICE_BASE_LOST_NODES_H
#define WEFT_MESH_SERVICE_BASE_LOST_NODES_H

#include "mesh/base/timer_wheel.h"
#include "mesh/service_base/service_env.h"
#include "mesh/service_base/side_roster.h"

enum { LOST_NODES_MAX = 1024 }; /* three times the largest supported cluster */

/* These numbers are in directory entries and files. */
enum lost_state { LOST_EXPECTED = 1, LOST_REMOVED = 2, LOST_ENDED = 3 };

/* What the witnesses of a loss have seen. For one absence, it only rises. These numbers are in
 * directory entries. */
enum lost_evidence {
    LOST_UNJUDGED = 0, /* it is known only from a file */
    LOST_SILENT = 1,   /* no answer: the node may be paused or cut off */
    LOST_REFUSING = 2, /* its host refuses connections: a crash, or a firewall that rejects them */
};

/* How this node knows of an absence. */
enum lost_source {
    LOST_WITNESSED, /* it has declared the node dead, so membership has a tombstone */
    LOST_LEARNED,   /* in any other way that members may rely on */
    /* A file may be outdated, so the rest is not reported to members. See lost_nodes_settle. */
    LOST_FILE_ABSENT, /* the sessions file lists the node as absent */
    LOST_FILE_MEMBER, /* it lists the node as a member, which it probably still is */
    LOST_UNNAMED,     /* a file has recorded only the instance, which serves as name */
};

/* What nodes exchange about one absence. */
struct lost_report {
    uint64_t instance;
    uint64_t incarnation; /* at the loss; a node that returns has a higher one. 0: unknown */
    uint64_t lost_ms; /* shared_clock.h. It is passed on unchanged, so relaying extends no window */
    enum lost_state state;
    struct span name;
    enum lost_evidence evidence;
    bool has_stopped; /* as in struct lost_node */
};

struct lost_node {
    struct node node; /* of a witnessed loss, as it was in peers.h; otherwise instance and name */
    enum lost_state state;
    enum lost_source source;
    uint64_t incarnation, lost_ms;
    uint64_t lost_ns; /* 1 if that was before the clock began */
    uint64_t age_ns;  /* of the loss at lost_ns, which is not 0 only in that case */
    enum lost_evidence evidence;
    /* It has left, or its port on this machine is vacant. It may return with its files, but it is
     * on no side of a partition. */
    bool has_stopped;
    /* It was alive when this node's previous run stopped, and has not been met since. It no longer
     * counts this node, so it may be the larger side whatever the numbers are here. */
    bool saw_leave;
    uint64_t list_ns;  /* when lost_reports.c lists it in the directory; 0: it need not */
    uint32_t replaced; /* its durable sessions whose clients have had to take new ones since */
    bool
        has_stranded; /* set by conditions.c: it has left with sessions, so joiners need its name */
};

struct lost_nodes {
    struct lost_node *all; /* in no order; a change of the table moves them */
    uint32_t count, capacity;
    uint64_t changes;     /* counts those of the table and of the members */
    uint64_t published;   /* `changes` at the last lost_nodes_publish */
    uint64_t returned_ns; /* when a lost node last became a member again; 0: never */
    uint64_t declared_ns; /* when a member was last declared dead; 0: never */
    bool is_unreplaced;   /* a member was declared dead, and none has joined since */
    bool is_shared;       /* the cluster has had named sessions, so absences matter to others */
    bool has_file_list;   /* the sessions file had a list of nodes */
    struct side_roster roster;
    struct deadline review; /* of lost_reports.c; it follows every change */
};

/* Returns whether nothing suggests that the node's process has ended. Accepts NULL. */
static inline bool lost_node_is_presumed_running(const struct lost_node *lost)
{
    return lost != NULL && lost->state == LOST_EXPECTED && lost->evidence == LOST_SILENT;
}

/* Returns whether only refused connections suggest that it has ended. Accepts NULL. */
static inline bool lost_node_is_presumed_crashed(const struct lost_node *lost)
{
    return lost != NULL && lost->state == LOST_EXPECTED && lost->evidence == LOST_REFUSING;
}

/* Returns whether the node may be serving on another side of a partition. No time ends that. */
static inline bool lost_node_is_absent(const struct lost_node *lost)
{
    return lost->state == LOST_EXPECTED && !lost->has_stopped && lost->source <= LOST_LEARNED;
}

void lost_nodes_clear(const struct service_env *env);

/* Record membership changes. Call both while peers.h has the node. One that has stopped is
 * expected back only if it keeps its sessions file. */
void lost_nodes_gone(const struct service_env *env, uint64_t instance, uint64_t incarnation,
                     bool has_stopped, bool keeps_file);
void lost_nodes_returned(const struct service_env *env, uint64_t instance);

/* Records that a node's host has refused a connection. Commands then no longer wait for its unnamed
 * sessions. It stays expected, because firewalls and proxies refuse connections too. */
void lost_nodes_refused(const struct service_env *env, uint64_t instance);

/* Returns whether the node is on this machine, and nothing listens on its port. */
bool lost_nodes_is_port_vacant(const struct service_env *env, const struct node *node);

/* Notes which absent nodes have stopped, by their ports. */
void lost_nodes_probe_ports(const struct service_env *env);

/* Adds what last_members.h knows to the record of that instance, if there is one. */
void lost_nodes_recall(const struct service_env *env, uint64_t instance, struct span address,
                       bool has_stopped, bool saw_leave);

/* Passes the absent nodes on to topics, and begins or ends the roster. Call it before they execute
 * a write, if `changes` has passed `published`. */
void lost_nodes_publish(const struct service_env *env);

/* Merges what a member or the file reports, unless this node knows better. */
void lost_nodes_merge(const struct service_env *env, const struct lost_report *report,
                      enum lost_source source);

/* Forgets the absences that were dated by a wrong clock. The next review learns them again. */
void lost_nodes_forget_learned(const struct service_env *env);

/* Ends the startup. The file's absences become this node's own knowledge, unless it is outdated.
 * That is so if this node has joined an established cluster, which knows better, or if the file is
 * older than sessions.hint_window. Nobody would then remember which of its members have left. */
void lost_nodes_settle(const struct service_env *env, bool is_file_outdated);

/* Records a node that was lost before this one restarted, if the file has no list of nodes. */
void lost_nodes_restore(const struct service_env *env, uint64_t instance);

/* Forgets such a node, whose replacement membership would never report. */
void lost_nodes_forget_restored(const struct service_env *env, uint64_t instance);

/* Declares the lost nodes of that name ended, unless is_dry. Returns whether there is one, even if
 * it was removed before. *is_changed: it was not. */
bool lost_nodes_remove(const struct service_env *env, struct span name, bool is_dry,
                       bool *is_changed);

/* Deletes the records that no report and no tombstone of membership can refer to any more. The
 * smaller side of a partition keeps its absent nodes, or time would make it a larger side too. */
void lost_nodes_expire(const struct service_env *env);

/* Schedules a review for that time, unless one is due earlier. */
void lost_nodes_review_at(const struct service_env *env, uint64_t at_ns);

/* All queries take O(records), and a cluster that is whole usually has none. */

struct lost_node *lost_nodes_find(const struct service_env *env, uint64_t instance);
bool lost_nodes_is_expected(const struct service_env *env, const struct lost_node *lost);

/* Returns whether the node was lost less than sessions.reconnect ago. */
bool lost_nodes_is_recent(const struct service_env *env, const struct lost_node *lost);

/* Returns whether the node may only be paused or cut off, and so may have sessions that no other
 * node knows of. After sessions.reconnect they count as gone, as they do for listeners. */
bool lost_nodes_is_silent(const struct service_env *env, const struct lost_node *lost);

/* Returns whether a node is lost, or has returned, since that time. */
bool lost_nodes_any_since(const struct service_env *env, uint64_t lost_ns, uint64_t returned_ns);

/* Return whether that node, or any that was lost since then, is expected. */
bool lost_nodes_may_return(const struct service_env *env, uint64_t instance);
bool lost_nodes_any_may_return(const struct service_env *env, uint64_t since_ns);

/* Returns whether the members may be the smaller side of a partition. Nodes that are presumed
 * crashed count for the other side, because a rejecting firewall looks the same. */
bool lost_nodes_outnumber_members(const struct service_env *env);

/* Counts those for which lost_node_is_absent holds, including the ones from before a restart. */
uint32_t lost_nodes_count_absent(const struct service_env *env);

/* Returns for how much longer lost_nodes_may_return holds, up to UINT32_MAX. */
uint64_t lost_nodes_left_ms(const struct service_env *env, uint64_t instance);

/* Returns the instance of any expected node, or 0. Unlike the functions above, it also considers
 * the members in the file that a starting node has not met yet. */
uint64_t lost_nodes_first_expected(const struct service_env *env);

/* Returns whether an operator has declared that node ended, and it has not returned since. */
bool lost_nodes_is_removed(const struct service_env *env, uint64_t instance);

/* Returns the latest shared time at which sessions.hint_window has ended for a node that has
 * neither returned nor ended since; 0: there is no such node. */
uint64_t lost_nodes_given_up_ms(const struct service_env *env);

#endif
