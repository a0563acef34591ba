/* members.h - watches a cluster during a run: which nodes are members, and the CPU time of each.
 * It polls, because the session of a listener to member events would miss some while it moves.
 * Memory: a plain struct, which must outlive the client's outstanding commands. */
#ifndef WEFT_BENCH_MEMBERS_H
#define WEFT_BENCH_MEMBERS_H

#include "bench/bench.h"

enum { MEMBERS_MAX = 512 }; /* names in one run; a cluster has at most 300 members at a time */

/* A node that restarts under the same name continues its entry. */
struct members_node {
    char name[BENCH_NAME_BYTES], host[BENCH_NAME_BYTES];
    uint64_t instance;
    bool is_live;
    bool has_counters;          /* of this instance: */
    uint64_t cpu_ms, uptime_s;  /* their latest values */
    uint64_t used_ms, served_s; /* their increase while it was watched */
    double load;                /* share of a core between the last two values; negative: unknown */
};

/*   event  "joined", "left", "died" or "replaced"; or "contact_lost", whose name is NULL */
typedef void members_event_fn(void *user, const char *event, const char *name);

struct members {
    struct weft_client *client; /* NULL: the cluster is not watched */
    members_event_fn *on_event;
    void *user;
    uint64_t list_due_ns, counters_due_ns;
    uint64_t unanswered_ns; /* since when a list has been due and has not arrived; 0: none is */
    bool awaits_list, awaits_counters;
    bool has_lost_contact; /* the nodes are those of the last list, which may be outdated */
    uint32_t counter_queries;
    uint32_t count;
    struct members_node nodes[MEMBERS_MAX];
};

/* Reads the first list of members. Returns the error if that fails, as it does without the
 * permission view_mesh; nothing is watched then. */
enum weft_error members_begin(struct members *members, struct weft_client *client,
                              members_event_fn *on_event, void *user);

/* Sends the queries that are due. Their results arrive while the caller runs the client. */
void members_poll(struct members *members, uint64_t now_ns);

/* Reads the members and their counters a last time, and stops watching. */
void members_end(struct members *members);

/* Returns 0 while the members are unknown. */
uint32_t members_count_live(const struct members *members);

/* Returns the live node with the highest load, or NULL if no load is known. */
const struct members_node *members_find_busiest(const struct members *members);

#endif
