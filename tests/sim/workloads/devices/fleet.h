/* fleet.h - the state that the devices of --emit and --mqtt share with their checkers.
 * A device is a publisher and subscriber that speaks the native protocol, MQTT 3.1.1 or MQTT 5. Its
 * members hold only what it has sent and received. Records that end in _ns are compared as in
 * incidents.h.
 *
 *     habits, rounds -> device -> device_native, device_mqtt -> clients.h
 *                          '----> check_* -> scope -> holders -> inspect, fleet, ledger, incidents
 *
 * Memory: workload_devices.c owns it. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEVICES_FLEET_H
#define WEFT_TESTS_SIM_WORKLOADS_DEVICES_FLEET_H

#include "tests/sim/checkers/devices/incidents.h"
#include "tests/sim/checkers/devices/ledger.h"
#include "tests/sim/checkers/devices/promises.h"
#include "tests/sim/workloads/sim_clients.h"

#define MS_NS UINT64_C(1000000)
#define SECOND_NS (1000 * MS_NS)

enum {
    FLEET_INFLIGHT_MAX = 12, /* unanswered messages of a publisher */
    FLEET_HELD_MAX = 4096,   /* deliveries that a subscriber has not acknowledged */
    FLEET_OUTPUT_BYTES = 64 * 1024,
    FLEET_GRACE_MS = WORLD_WILL_GRACE_MS,
    FLEET_HALF_OPEN_MS = 2200, /* a node learns of a broken connection within this time */
};

enum protocol { PROTOCOL_NATIVE, PROTOCOL_MQTT3, PROTOCOL_MQTT5 };
enum device_state { DEVICE_AWAY, DEVICE_CONNECTING, DEVICE_OPEN };
enum slot_state { SLOT_NONE, SLOT_ASKED, SLOT_CONFIRMED, SLOT_LEAVING };

/* What a device knows of a durable session under its name. */
enum session_belief { BELIEF_NONE, BELIEF_HELD, BELIEF_UNSURE };

/* How a connection ended. */
enum ending {
    ENDING_CLEAN,     /* DISCONNECT, which discards the will */
    ENDING_WITH_WILL, /* DISCONNECT, which does not */
    ENDING_BROKEN,    /* by the client, without a word */
    ENDING_TAKEOVER,  /* it stays open, unread, while the client connects again */
    ENDING_BY_NODE,
    ENDING_REPLACED,
};

struct slot {
    bool is_wanted, wants_replay;
    bool is_repeated; /* the request before the current one was not answered */
    uint8_t level;
    enum slot_state state;
    uint32_t visit;   /* in which it was confirmed */
    uint32_t skipped; /* nodes that its barrier may have skipped */
    uint32_t unaware; /* those that its node considered dead, which no level waits for */
    uint64_t asked_ns, confirmed_ns;
    uint64_t renounced_ns; /* the same as the next, unless the session was forfeited */
    uint64_t withdrawn_ns; /* the client gave it up */
    uint64_t ended_ns;     /* the node confirmed that */
    uint64_t destroyed_ns; /* no running node had it, because the last that did had ended */
};

struct inflight {
    uint32_t number;
    uint16_t id;
    bool is_releasing; /* level 2, after the first answer */
};

enum ack_kind { ACK_SETTLE, ACK_RECEIVED, ACK_COMPLETE };

struct held_ack {
    uint64_t position;
    enum ack_kind kind;
};

/* A level 2 delivery whose release has not arrived. */
struct unreleased {
    uint64_t position;
    uint32_t number;
};

struct delivery {
    struct span path, payload, header;
    uint64_t position; /* or packet identifier */
    uint8_t level;
    uint8_t group; /* its slot; 0: none */
    bool is_replay, is_redelivery;
};

/* The numbers of the newest messages that a subscriber has from one publisher. */
struct newest {
    uint32_t queued;          /* delivered at level 1 or 2, in this session */
    uint32_t any, acked;      /* on this connection; published at level 1 or 2 */
    uint64_t live_ns[PATHS];  /* when a retained message last arrived live */
    uint32_t cleared[PATHS];  /* on this connection; an upper bound */
    uint32_t retained[PATHS]; /* on this connection */
};

struct device {
    uint32_t index;
    enum protocol protocol;
    const char *name; /* empty: none */
    char principal[8];
    bool is_steady; /* it never leaves of its own accord */
    bool is_twin;   /* another device has its name and principal */
    bool skips_own, reuses_ids, has_will, is_publisher;
    uint8_t retained_level;
    uint16_t window;
    uint32_t expiry_s, will_delay_s;

    /* the connection */
    enum device_state state;
    uint32_t line; /* of its two; the other may hold a connection that is being taken over */
    uint32_t node, life;
    uint32_t visit; /* counts attempts */
    bool is_fresh, is_durable;
    bool must_refresh; /* it asks for a fresh session until it has one */
    bool is_asleep;    /* it stays away when the others return */
    enum ending ending;
    uint64_t attempt_ns, opened_ns, ended_ns, return_ns;
    uint64_t former_attempt_ns; /* the one before attempt_ns */
    uint64_t stale_ns;          /* it gave up an attempt, which a node may still execute */
    uint64_t received, granted;
    uint64_t slow_ns;    /* it withheld credit */
    uint64_t lazy_ns;    /* it withheld acknowledgements */
    uint64_t wake_ns;    /* until then */
    uint64_t backlog_ns; /* it received a message from before its login */
    uint32_t will;       /* the record of this attempt; 0: none */

    /* the session */
    enum session_belief belief;
    uint32_t session;                      /* counts them */
    uint64_t session_ns;                   /* when it began */
    uint64_t changed_ns;                   /* when it began, or its subscriptions changed */
    uint64_t discarded_ns;                 /* when the last durable one was discarded */
    bool is_discard_unsure;                /* a failure coincided with that */
    uint64_t left_ns[INCIDENTS_NODES_MAX]; /* when it last turned from that node to another */
    uint64_t orphaned_ns;                  /* a node that may have hosted it was lost */
    uint64_t lapsed_ns;                    /* when it was last resumed after its expiry interval */
    uint64_t fresh_ns;                     /* when it last asked for a fresh one */
    uint64_t forfeited_ns;                 /* when one was lost under a waiver */
    struct slot slots[SLOTS];
    struct inflight inflight[FLEET_INFLIGHT_MAX];
    uint32_t inflight_count;
    uint16_t last_id;
    struct held_ack held[FLEET_HELD_MAX];
    struct unreleased unreleased[FLEET_HELD_MAX];
    uint32_t held_count, unreleased_count;
    struct newest newest[DEVICES_MAX];

    /* its retained messages */
    uint32_t latest[PATHS];
    uint64_t raced_ns[PATHS]; /* an earlier one may be stored after a later one */

    /* its grant */
    bool is_granted;
    uint32_t revision;
    uint32_t grant_node;                     /* at which that revision was written */
    uint64_t grant_asked_ns, grant_acked_ns; /* the latter is 0 until the answer */
    uint64_t ungranted_ns;
};

enum will_verdict { WILL_OPEN, WILL_REQUIRED, WILL_FORBIDDEN, WILL_OPTIONAL };

/* The will of one connection attempt. */
struct will {
    uint32_t number; /* of its message */
    uint32_t node, life;
    uint32_t successors; /* nodes at which the client has tried to return */
    uint32_t hosts;      /* nodes that have hosted its session with it, and may publish it */
    uint32_t holders;    /* those, and the nodes that have had a replica of it */
    uint32_t witnesses;  /* devices that received it twice or late */
    uint32_t delay_ms;   /* at most the session's expiry */
    bool was_open, has_returned_fresh, has_attempted_fresh;
    bool is_orphaned; /* the node failed while the connection was open */
    bool is_vague;    /* a failure coincided with the connection's end */
    bool is_repeated, has_overtaken;
    enum ending ending;
    enum will_verdict verdict;
    uint64_t ended_ns, failed_ns, attempted_ns, returned_ns, seen_ns; /* 0: not yet */
    uint64_t replugged_ns; /* when its unplugged node returns; 0: it was not unplugged */
    uint64_t frozen_ns;    /* when its node last froze before it was due; 0: it has not */
    bool is_protected;     /* that freeze was the only fault, and hit the open connection */
};

/* What has happened to a device while it was in a group. */
struct member_history {
    uint64_t churn_ns; /* its connection ended */
    uint64_t left_ns;  /* its session ended */
    uint64_t ghost_ns; /* the cluster may still have had such a session */
    bool is_unread;    /* its session ended while its line stayed open */
};

struct device_login {
    struct session_id session;
    uint32_t device;
};

struct fleet {
    struct world *world;
    struct sim_clients *clients; /* the observers */
    struct incidents incidents;
    struct ledger ledger;
    struct control *control; /* see check_control.h */
    struct holders *holders; /* see holders.h */
    struct session_copies *session_copies;
    struct bound *bound;             /* see check_bound.h */
    struct hint_window *hint_window; /* see check_hint_window.h */
    struct deletions *deletions;     /* see check_deletions.h */
    struct name_trace *name_trace;   /* see name_trace.h */
    struct promises promises;
    struct device devices[DEVICES_MAX];
    uint32_t count, first_line;
    struct member_history members[GROUPS][DEVICES_MAX];
    struct device_login *logins;
    uint32_t logins_count;
    struct will *wills; /* [record - 1] */
    uint32_t wills_count, wills_capacity, wills_settled;

    bool has_grants;
    bool is_busy; /* devices publish, subscribe and move, although the run is in quiet */
    uint32_t pause_ms, churn_percent;
    uint32_t vacant; /* a node that devices avoid; UINT32_MAX: none */

    /* While `is_trial`, fleet_verify counts nothing and only sets `lacks`. */
    bool is_trial, lacks;

    /* answers to the observers' questions */
    uint32_t question, unanswered;
    uint32_t stored[INCIDENTS_NODES_MAX][DEVICES_MAX][PATHS];
    uint32_t hosts[DEVICES_MAX]; /* sessions under the device's name */

    uint64_t interest_ns[INCIDENTS_NODES_MAX][DEVICES_MAX][SLOTS];
    uint8_t output[FLEET_OUTPUT_BYTES];
    struct writer writer;
};

/* Draws a number below that one. */
uint32_t fleet_draw(struct fleet *fleet, uint32_t below);

static inline bool fleet_chance(struct fleet *fleet, uint32_t percent)
{
    return fleet_draw(fleet, 100) < percent;
}

/* Brings the incidents and their effects on sessions up to date. */
void fleet_update(struct fleet *fleet);

/* Counts one obligation, and fails the world if it is not kept and has no waiver. */
void fleet_verify(struct fleet *fleet, enum promise promise, bool is_kept, enum waiver waiver,
                  const char *format, ...) __attribute__((format(printf, 5, 6)));

/* Returns the nodes that the device has used since then, or since the period began. */
uint32_t fleet_nodes_of(const struct fleet *fleet, const struct device *device, uint64_t since_ns);

/* Returns whether the device changed its session and moved during a partition, so that the copy
 * which prevails may lack the change. */
bool fleet_is_unsettled(const struct fleet *fleet, const struct device *device);

/* Returns whether the node of the device's connection has ended, is stopping or is unplugged. */
bool fleet_has_node_failed(const struct fleet *fleet, uint32_t node, uint32_t life);

/* Returns `ns` less some milliseconds, and at least 1, which no empty record reaches. */
static inline uint64_t fleet_before(uint64_t ns, uint64_t ms)
{
    return ns > ms * MS_NS ? ns - ms * MS_NS : 1;
}

static inline struct entry *fleet_entry(const struct fleet *fleet, uint32_t number)
{
    return &fleet->ledger.entries[number - 1];
}

/* Returns whether everything that was acknowledged is on a disk, so that no crash destroys it. */
static inline bool fleet_syncs_files(const struct fleet *fleet)
{
    return fleet->world->syncs_always && fleet->world->disk_topics != NULL;
}

/* Returns the nodes that may have published a message or a will. */
static inline uint32_t fleet_origins(const struct fleet *fleet, const struct entry *entry)
{
    return entry->will != 0 ? fleet->wills[entry->will - 1].hosts : entry->nodes;
}

/* Sends a question through an observer. Its correlation has the matter MATTER_DEVICES. */
void fleet_ask(struct fleet *fleet, uint32_t observer, enum kind kind, uint32_t number,
               const struct schema *schema, const void *fields, struct span body);

#endif
