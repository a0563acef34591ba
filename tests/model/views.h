/* views.h - the state, steps and options of the model of views (docs/internals/replication.md).
 *
 * All log entries are in one table, so a node's heads are a set of entries that holds a prefix of
 * each log. A cut is the union of such sets. Entry 0 and view 0 mean "none". */
#ifndef WEFT_TESTS_MODEL_VIEWS_H
#define WEFT_TESTS_MODEL_VIEWS_H

#include <stdint.h>

#ifdef SMALL /* A smaller state makes the exhaustive search faster. */
enum { NODES_MAX = 3, VIEWS_MAX = 5, CALLS_MAX = 3, ENTRIES_MAX = 12 };
typedef uint16_t entry_set;
#else
enum { NODES_MAX = 5, VIEWS_MAX = 10, CALLS_MAX = 6, ENTRIES_MAX = 32 };
typedef uint32_t entry_set;
#endif
typedef uint16_t instance_set;
enum { PATHS_MAX = 2 };

/* The rules and assumptions that "without=NAME" removes. */
#define RULES(X)                                                                                   \
    X(promise_once)     /* a member promises only an era above its own */                          \
    X(promise_quorum)   /* a cut needs Q promises */                                               \
    X(newcomer)         /* a member without a view counts only if all have promised */             \
    X(replaced)         /* a list with a replaced instance is refused */                           \
    X(fence_confirm)    /* no confirmations in an earlier era */                                   \
    X(fence_install)    /* no installation of an earlier era */                                    \
    X(fence_sequence)   /* no sequencing in an earlier era */                                      \
    X(learn_era)        /* merging an entry raises the era */                                      \
    X(reach_cut)        /* installation waits for the cut */                                       \
    X(whole_snapshot)   /* a snapshot covers all logs; without it, one log */                      \
    X(sender_heads)     /* after a snapshot of one log, the sender's heads must be reached */      \
    X(early_entries)    /* a snapshot includes the entries above its sender's heads */             \
    X(backfill)         /* it restarts if its sender inserts an entry below the cursor */          \
    X(one_source)       /* and if it continues at another peer */                                  \
    X(serve)            /* sequencing waits for Q installations */                                 \
    X(write_quorum)     /* a success needs Q confirmations; without it, one fewer */               \
    X(confirm_in_view)  /* only a member that has installed the view confirms */                   \
    X(noop_entry)       /* a call that changes nothing logs a copy of the value */                 \
    X(rewrite)          /* and it rewrites a version of an earlier era */                          \
    X(new_term)         /* a path continues in the view's era */                                   \
    X(cut_test)         /* a receipt must be within the cuts */                                    \
    X(chain)            /* of a chain of views; without it, of the views that are known */         \
    X(late_horizon)     /* using a late or restored entry moves the horizon */                     \
    X(newcomer_horizon) /* so does a view that needs newcomers */                                  \
    X(view_q)           /* a view keeps the Q with which it was proposed */                        \
    X(sync)             /* promises, installations and confirmations wait for the disk */          \
    X(majority)         /* assumption: every Q exceeds half of the nodes */                        \
    X(one_departure)    /* assumption: a view serves between two departures */                     \
    X(few_losses)       /* assumption: fewer than Q nodes lose data before a view serves */        \
    X(all_listed)       /* assumption: a view that needs members without data lists all nodes */

/* The bounds that "NAME=N" sets, with their defaults. */
#define BOUNDS(X)                                                                                  \
    X(nodes, 3)    /* at the start, with a majority as Q */                                        \
    X(paths, 1)    /* that clients append to */                                                    \
    X(views, 3)    /* proposals, including the view that serves at the start */                    \
    X(calls, 2)    /* executions of appends, retries and calls that change nothing */              \
    X(retries, 0)  /* 1: a call may be a retry */                                                  \
    X(noops, 0)    /* 1: a call may change nothing */                                              \
    X(restarts, 0) /* with an intact file */                                                       \
    X(losses, 0)   /* restarts with an outdated file or none */                                    \
    X(resizes, 0)  /* joins and departures; also enables reloading Q */                            \
    X(legacy, 0)   /* writes without a view; the cluster then starts without one */                \
    X(copies, 0)   /* adoptions of another log's entry */                                          \
    X(expiries, 0) /* view records that a node drops */                                            \
    X(chunks, 0)   /* 1: snapshots have several chunks; 2: the last may be delayed */              \
    X(walks, 0)    /* random walks; 0 searches exhaustively */                                     \
    X(script, 0)   /* 1: takes the steps from standard input instead */                            \
    X(table, 23)   /* log2 of the 64-bit hashes of visited states; 28 takes 2 GiB */               \
    X(seed, 1)

#define RULE_FIELD(name) bool name;
#define BOUND_FIELD(name, value) int name;
extern struct rules {
    RULES(RULE_FIELD)
} rule;
extern struct bounds {
    BOUNDS(BOUND_FIELD)
} bound;

enum entry_kind { ENTRY_WRITE = 1, ENTRY_COPY, ENTRY_FILE, ENTRY_VIEW };

struct entry {
    entry_set lineage; /* the writes that this value descends from, including itself */
    uint8_t kind, path;
    uint8_t log;            /* 0: a view record, which is in no log */
    uint8_t era, writer, n; /* the version */
    uint8_t append;         /* the identity in its receipt; 0: none */
    uint8_t original;       /* the write of which it is a copy, or itself */
    uint8_t horizon;        /* appends up to this one may lack their receipts */
};

/* What a node has merged, and a snapshot transfers. */
struct store {
    entry_set heads;
    entry_set known;          /* receipts and view records */
    uint8_t value[PATHS_MAX]; /* each path's entry; superseded ones are gone */
    uint8_t horizon;
};

struct node {
    struct store store;
    entry_set cursor;       /* what the chunks from `source` have covered */
    entry_set owed;         /* see sender_heads */
    instance_set replaced;  /* the instances that it knows to have restarted */
    instance_set former;    /* its own earlier instances */
    instance_set never_met; /* the instances that had ended before its start */
    uint8_t instance;       /* 0: not part of the cluster */
    uint8_t q, era, view, source;
    uint8_t last_era; /* of the installed view, or else of the file */
    uint8_t disk_era, disk_value[PATHS_MAX];
    bool is_legacy;
    bool has_data; /* for the assumptions only: it has installed a view and lost nothing since */
};

struct view {
    entry_set cut;
    instance_set list, replaced, promised, installed;
    uint8_t era, q, previous, proposer, sequencer[PATHS_MAX], entry, horizon;
    uint8_t veterans;  /* promises of members that have installed a view since their start */
    uint8_t with_data; /* this and the next two are for the assumptions only */
    uint8_t changes;
    bool lists_all;
};

/* A call that waits for confirmations. */
struct call {
    entry_set log;   /* the sequencer's log at execution */
    entry_set acked; /* what had been acknowledged by then */
    instance_set confirmed;
    uint8_t view, entry; /* the entry that it has logged, or else found */
};

struct state {
    struct node node[NODES_MAX];
    struct view view[VIEWS_MAX];
    struct call call[CALLS_MAX];
    struct entry entry[ENTRIES_MAX];
    struct store delayed; /* a snapshot in transit */
    entry_set acked, viewless;
    uint8_t delayed_from;
    uint8_t entries, views, calls, appends, instances;
    uint8_t restarts, losses, resizes, legacy, copies, expiries;
    uint8_t unsettled; /* losses and departures since which no view was proposed and has served */
} __attribute__((aligned(8)));

/* A kind of step, taken by a node, with two arguments below a_max and b_max. If the step is not
 * enabled, `take` returns false and changes nothing. */
struct step_kind {
    const char *name;
    bool (*take)(struct state *s, struct node *node, int a, int b);
    int a_max, b_max;
    int weight; /* in random walks */
};

enum { STEP_PUSH, STEP_SNAPSHOT, STEP_CHUNK, STEP_KINDS = 22 };
extern struct step_kind step_kinds[STEP_KINDS];
extern const char *violation; /* the property that has failed, or NULL */
extern bool is_tracing;

void views_init(struct state *s);

/* Acknowledges every receipt that is valid, and checks the properties. Called after each step. */
void views_check(struct state *s);

/* Checks that these nodes can install a new view if all others stay silent. */
void views_check_recovery(struct state *s, int nodes);

#endif
