/* world.h - runs N cores in one process and in virtual time: the same loop as the daemon's, with a
 * simulated network, clock, seed look-up and randomness.
 *
 * A test calls world_new, world_start, world_run_ms, world_crash, world_cut, world_heal ...
 * Memory: world_destroy frees all. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_WORLD_H
#define WEFT_TESTS_SIM_SIMULATOR_WORLD_H

#include "daemon/base/stall.h"
#include "mesh/base/random.h"
#include "mesh/mesh.h"
#include "proto/gossip.h"
#include "tests/sim/checkers/views.h"
#include "tests/sim/simulator/addresses.h"
#include "tests/sim/simulator/clients.h"
#include "tests/sim/simulator/clocks.h"
#include "tests/sim/simulator/connections.h"
#include "tests/sim/simulator/core.h"
#include "tests/sim/simulator/event_queue.h"
#include "tests/sim/simulator/network.h"

enum { WORLD_NODES_MAX = 10000, WORLD_WATCHERS_MAX = 24, WORLD_CHECK_BYTES = 32 };

/* Every session has this role at first. The path needs the role and has no handler. */
#define WORLD_DRAIN_MS 15000 /* a node that drains has so long */
#define WORLD_ROLE "trusted"
#define WORLD_ROLE_PATH "vault"

/* The authentication handler that nodes may have in their chain. */
#define WORLD_GATE "gate"
#define WORLD_GRACE_MS 12000 /* sessions outlive their logins for so long */

enum { WORLD_WILL_GRACE_MS = 15000 }; /* sessions.will_grace */

#define WORLD_HINT_WINDOW_MS 60000 /* with --outlast */

/* One stream of randomness for each concern, so that a new fault does not change the others. */
enum world_stream {
    STREAM_NODES = 1,
    STREAM_NETWORK,
    STREAM_PHASES,
    STREAM_CLIENTS,  /* their lines */
    STREAM_VISITORS, /* what they do */
    STREAM_CHECKERS, /* what is looked at */
    STREAM_VISITS,   /* breaks of lines, and resumes */
    STREAM_ROLES,
    STREAM_LISTENERS,
    STREAM_DIRECT,
    STREAM_LOGINS,
    STREAM_MISSING,
    STREAM_TOPICS,
    STREAM_CLOCKS,
    STREAM_RENEW,
    STREAM_TAKEOVERS,
    STREAM_FAULTS = 16,
    STREAM_DISKS = 60,
    STREAM_DEVICES = 61,
    STREAM_MOVERS = 62,
    STREAM_SHARED = 63
};
enum { STREAMS = 64 };

struct world_node {
    struct core *core; /* NULL: not running */
    struct mesh_config config;
    uint32_t life;       /* counts starts and ends */
    uint64_t instance;   /* of this life */
    uint64_t tick_at_ns; /* the planned tick, in the world's time; UINT64_MAX: none */
    uint64_t paused_until_ns;
    struct stall_detector standstill;   /* on its own clock, as in the daemon */
    bool has_paused;                    /* since it last looked at that clock */
    uint64_t service_ns, busy_until_ns; /* time for each input */
    uint64_t behind_until_ns;           /* inputs wait longer than a ping may */
    uint64_t uplink_bytes_per_s, uplink_free_ns;
    uint64_t gossip_wait_ns; /* the longest of a gossip frame, while the uplink is that narrow */
    uint64_t downlink_bytes_per_s, downlink_free_ns; /* for all frames from peers; 0: no limit */
    struct sim_clock clock;
    int32_t drift_ppm;             /* of its clock on a good day */
    uint64_t clock_wrong_until_ns; /* it stood, or ran too fast or slow; UINT64_MAX: still does */
    int64_t wall_offset_ms;
    uint64_t slow_until_ns; /* it was slow, or has to catch up; UINT64_MAX: it still is */
    bool has_vanished;      /* the host is silent: no refusals, no resets */
    bool is_apart;          /* outside the healed part: its views do not count */
    bool is_namesake;       /* a newcomer with a live node's name: to be refused */
    uint64_t renamed;       /* its instance that another node knows by an altered name */
    bool was_told_to_stop;
    bool is_ready, has_stopped;
    uint64_t stepped_out; /* its last instance that has stepped out */
    uint32_t ticks;       /* planned ones; all but the last are void */
    uint32_t address;     /* number of its host */
    uint32_t checked;     /* inputs since the last core_check */
    char name[ADDRESSES_NAME_BYTES];
    char client_address[ADDRESSES_BYTES];
    char gossip_address[ADDRESSES_BYTES];
    char forward_address[ADDRESSES_BYTES];
    uint32_t seeds[MESH_SEEDS_MAX]; /* node numbers */
    struct sim_links links;
};

/* What clients do in a run. Most subjects are alone: they restart nodes in quiet, or take a session
 * that moves for one. */
enum world_subject {
    SUBJECT_MIXTURE,     /* of all that is not alone */
    SUBJECT_RENEW_TOPIC, /* the same, with one topic that is created and removed in turn */
    SUBJECT_MOVERS,
    SUBJECT_SHARED,
    SUBJECT_MESSAGES,
    SUBJECT_TEXTS,
    SUBJECT_ROOMS,
    SUBJECT_DISKS,
    SUBJECT_LIMITS,
    SUBJECT_LOGINS,
    SUBJECT_BURSTS,
    SUBJECT_TENANTS,
    SUBJECT_TRACES,
    SUBJECT_RETRIES,
    SUBJECT_GRANTS,
    SUBJECT_EXPIRY,
    SUBJECT_CHURN,
    SUBJECT_ELASTIC,
    SUBJECT_TRANSFERS,
    SUBJECT_DEFAULTS,
    SUBJECT_EMIT,
    SUBJECT_MQTT,
    SUBJECT_LINKS,
    SUBJECT_WORKERS,
    SUBJECT_STREAMS,
    SUBJECTS
};

struct world;
struct disks;
struct disk_topics;
struct durability;
struct front_ends;
struct processors;
struct shared_acl;

/* Callbacks for all that leaves the cores. A checker keeps its own books from this alone. */
struct world_watcher {
    void *state;
    void (*on_notice)(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice);
    void (*on_gossip)(void *state, struct world *world, uint32_t node,
                      const struct message *message,
                      const struct gossip_swim *swim); /* as it is sent; swim: NULL if it is none */
    void (*on_forward)(void *state, struct world *world, uint32_t node,
                       const struct envelope *envelope,
                       const struct message *message); /* as it is sent */
    void (*on_client)(void *state, struct world *world, uint32_t connection,
                      const struct message *message); /* as it is sent */
    void (*on_link_lost)(void *state, struct world *world, uint32_t node,
                         uint32_t peer); /* its forward link: what was under way may be lost */
    void (*on_mended)(void *state, struct world *world, uint32_t from,
                      uint32_t to); /* world_mend has ended one cut of that direction */
    void (*on_stopped)(void *state, struct world *world, uint32_t node,
                       enum mesh_notice_code why); /* a core ended by itself */
    void (*on_ending)(void *state, struct world *world,
                      uint32_t node); /* for any reason; its core still exists */
    void (*on_step)(void *state, struct world *world,
                    uint32_t node); /* it has handled an input, and its outputs were pulled */
    void (*on_rights)(void *state, struct world *world, uint32_t node, struct span documents,
                      const struct shared_acl *rights); /* in force from now on */
};

/* Fault schedule: acts on the world when one of its events is due. */
struct world_faults {
    void *state;
    void (*on_due)(void *state, struct world *world, uint32_t number);
};

struct world {
    uint64_t seed, now_ns;
    uint32_t nodes_count;
    uint32_t spare; /* the slot of a newcomer that takes another's name; UINT32_MAX: none */
    struct world_node *nodes;
    struct core_store *store; /* NULL: nodes are whole */
    struct views *views;
    uint8_t *cuts;              /* [from * nodes + to]: how many faults cut that way */
    uint8_t *holds;             /* the same: frames wait, nothing is lost */
    const uint8_t *path_faults; /* enum path_fault, by network_path; NULL: none */
    struct network_settings network;
    enum network_cut cut_kind;
    bool detects_flips; /* a corrupted frame breaks its link instead of arriving */
    struct event_queue events;
    struct random random[STREAMS];
    uint64_t hash;                        /* of everything that happened, in order */
    uint64_t steps;                       /* events worked on */
    uint64_t gossip_bytes, forward_bytes; /* sent by all nodes */
    uint64_t frames_orphaned;             /* left in closed connections behind a cut */
    uint64_t frames_stalled, frames_vanished, frames_repeated, frames_flipped, links_reset;
    uint64_t losses;             /* processes that have ended or were set apart */
    uint64_t counters[COUNTERS]; /* of cores that have ended */
    struct connections connections;
    struct world_watcher watchers[WORLD_WATCHERS_MAX];
    uint32_t watchers_count;
    struct world_faults faults;
    struct clients *clients;         /* NULL: none */
    struct disks *disks;             /* NULL: no node takes part in a shared configuration */
    struct disk_topics *disk_topics; /* NULL: topics end with the last node */
    struct durability *durability;   /* NULL: no checker asks which writes may be lost */
    struct front_ends *front_ends;   /* NULL: no client speaks MQTT */
    uint32_t copies;                 /* replicas of each session; 0: the default */
    bool has_splits;                 /* --splits */
    bool outlasts_hints;             /* --outlast */
    uint32_t inbox_messages;         /* of each session at most; 0: the default */
    void (*set_limits)(void *state, struct mesh_config *config); /* at each start; may be NULL */
    void *limits_state;
    uint32_t expect;                      /* of nodes that start; 0: one */
    char failed_check[WORLD_CHECK_BYTES]; /* empty: none */
    uint64_t failed_ns;
    void *trace;            /* FILE, or NULL */
    const char *auth_chain; /* of all nodes, and how long a handler may think */
    uint32_t auth_step_ms;  /* 0: the default */
    bool auth_silence_abstains;
    bool mixes_paths;        /* the requests of a pack go to different paths */
    uint32_t asks_in_a_row;  /* of a client that asks a path; 0: one */
    uint32_t queue_messages; /* of each session at most; 0: the default */
    uint32_t queue_bytes;    /* likewise */
    uint32_t sessions_max;   /* of each node; 0: more than a run needs */
    uint32_t will_grace_ms;  /* 0: WORLD_WILL_GRACE_MS */
    bool drains_briefly;     /* --brief-drains, for world_stop */
    bool flaps;              /* --flap, for workload_grants.c */
    bool syncs_always;       /* --fsync: nodes that have files wait for them */
    bool is_strict;          /* --strict: see checkers/devices/promises.h */
    bool has_zones;          /* the nodes are in three zones, by their numbers */
    uint64_t topic_memory;   /* of each node, in bytes; 0: the default, which is never full */
    enum world_subject subject;
    bool has_controllers; /* SUBJECT_MQTT: see checkers/devices/check_control.h */
    bool is_safe;         /* sessions.safety is majority */
    uint32_t min_members; /* of each node; 0: the default */
    const struct mesh_permission *permissions; /* of each node; NULL: nearly everything */
    uint32_t permissions_count;
    struct mesh_rate rate; /* of each session; 0: no limit */
    bool only_counts_rates;
    bool ignores_wall;             /* wall clocks never jump, whatever the faults say */
    bool spares_shared_clock;      /* see run_options */
    struct processors *processors; /* NULL: only slow nodes need time for their inputs */
};

/* Creates a world of stopped nodes, each with three others as seeds. */
struct world *world_new(uint64_t seed, uint32_t nodes);

/* The same with membership alone: up to WORLD_NODES_MAX nodes fit into a few gigabytes. */
struct world *world_new_alone(uint64_t seed, uint32_t nodes);
void world_destroy(struct world **world);
void world_watch(struct world *world, struct world_watcher watcher);

/* Gives a node its seeds, as node numbers, before it starts. */
void world_set_seeds(struct world *world, uint32_t node, const uint32_t *seeds, uint32_t count);

void world_start(struct world *world, uint32_t node); /* a new life */

/* Starts all nodes with membership alone at once. They know each other for long and need no
 * seeds. For meshes that are too large to simulate their joining. */
void world_start_acquainted(struct world *world);

void world_move(struct world *world, uint32_t node);   /* its next life has another address */
void world_stop(struct world *world, uint32_t node);   /* SIGTERM, with drain.limit 0 or auto */
void world_drain(struct world *world, uint32_t node);  /* the same, with WORLD_DRAIN_MS of time */
void world_crash(struct world *world, uint32_t node);  /* as by SIGKILL: links break at once */
void world_vanish(struct world *world, uint32_t node); /* the host is gone without a word */

/* Stops a node for a while, as SIGSTOP does. With is_suspended its clock stands still meanwhile. */
void world_pause(struct world *world, uint32_t node, uint64_t ms, bool is_suspended);

/* Sets the time that a node needs for each input; 0: hardly any. Waiting inputs then come now. */
void world_slow(struct world *world, uint32_t node, uint64_t service_ns);

/* Limits the node's uplink to so many bytes a second; 0: no limit. */
void world_narrow(struct world *world, uint32_t node, uint64_t bytes_per_s);

/* Changes the speed of the node's monotonic clock from now on, relative to its normal speed. */
void world_drift(struct world *world, uint32_t node, int32_t permille);

/* One direction. Cuts and holds are counted: each needs its own end. */
void world_cut(struct world *world, uint32_t from, uint32_t to);
void world_mend(struct world *world, uint32_t from, uint32_t to);
void world_hold(struct world *world, uint32_t from, uint32_t to);
void world_release(struct world *world, uint32_t from, uint32_t to);

/* Ends all cuts and holds. Makes the network calm, and all nodes awake, fast and on time. */
void world_heal(struct world *world);

/* Sets whether a node is apart: then it need not agree with the others. */
void world_set_apart(struct world *world, uint32_t node, bool is_apart);

/* Handles events until virtual time has passed or a check has failed. */
void world_run_ms(struct world *world, uint64_t ms);

/* Runs until the condition holds, which is tested every 10 virtual ms. Returns false after
 * limit_ms, or if a check failed. */
bool world_run_until(struct world *world, bool (*holds)(struct world *), uint64_t limit_ms);

bool world_is_running(const struct world *world, uint32_t node);
bool world_has_namesake(const struct world *world, uint32_t node); /* or is one */
bool world_is_paused(const struct world *world, uint32_t node);

/* Returns whether the node could know since then how much time passes: its clock was right,
 * others had time to compare theirs with it, and it kept up with its inputs. */
bool world_could_tell_time(const struct world *world, uint32_t node, uint64_t since_ns);

/* Returns whether every running node sees exactly the running nodes alive, with their present
 * instances. O(1). */
bool world_agrees(struct world *world);

/* Reports a failed check. The first one ends the run. The reason goes to stderr. */
void world_fail(struct world *world, const char *check, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool world_has_failed(const struct world *world);

/* Returns the sum of a counter over all lives of all nodes. */
uint64_t world_counter(const struct world *world, enum counter counter);

/* For the loop, the network, the fault schedule and the checkers. */
void world_end(struct world *world, uint32_t node, bool says_so); /* the process is gone */
void world_mix(struct world *world, uint64_t value);              /* into the trace hash */
void world_note(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));                              /* a line of the trace */
uint32_t world_node_at(const struct world *world, uint32_t host);       /* UINT32_MAX: none */
uint32_t world_node_named(const struct world *world, struct span name); /* the same */

static inline bool world_has_devices(const struct world *world)
{
    return world->subject == SUBJECT_EMIT || world->subject == SUBJECT_MQTT;
}

static inline bool world_is_cut(const struct world *world, uint32_t from, uint32_t to)
{
    return world->cuts[(size_t)from * world->nodes_count + to] != 0;
}

static inline bool world_is_held(const struct world *world, uint32_t from, uint32_t to)
{
    return world->holds[(size_t)from * world->nodes_count + to] != 0;
}

#endif
