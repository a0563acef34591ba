/* membership.h - cluster membership and failure detection: SWIM with the Lifeguard extensions, over
 * TCP links. Probes serve as heartbeats. Changes are reported as events, which mesh.c passes to the
 * other modules in a fixed order.
 * Memory: a bounded member table. */
#ifndef WEFT_MESH_MEMBERSHIP_MEMBERSHIP_H
#define WEFT_MESH_MEMBERSHIP_MEMBERSHIP_H

#include "mesh/base/timer_wheel.h"
#include "mesh/node/context.h"
#include "proto/command.h"
#include "proto/gossip.h"

struct membership;

/* The view of a member for other modules. Strings are NUL-terminated. */
struct member {
    uint64_t instance;
    uint64_t incarnation;
    enum member_state state;
    const char *name, *zone, *version;
    const char *gossip_address, *forward_address, *client_address;
    uint32_t link;     /* MESH_LINK_NONE for this node itself and for dead members */
    uint32_t sessions; /* as it published them; for this node see membership_publish */
    uint64_t lag_us, rtt_us;
    uint32_t message_bytes_max; /* 0: unknown */
    uint32_t health;            /* its local health score; 0 is healthy */
    uint8_t safety;             /* bits of enum gossip_safety, as it reports; 0: unknown */
    bool forward_up;            /* its forward link to this node is up, as it reports */
    bool is_link_failed;        /* it is alive, but the link between it and this node is broken */
    bool is_self;
};

enum member_event_kind {
    MEMBER_EVENT_JOINED, /* an unknown or dead instance is alive */
    MEMBER_EVENT_SUSPECTED,
    MEMBER_EVENT_REFUTED,   /* it was suspected, and is alive */
    MEMBER_EVENT_FAILED,    /* declared dead */
    MEMBER_EVENT_LEFT,      /* it left gracefully */
    MEMBER_EVENT_REPLACED,  /* by a newer instance of its name; it never returns */
    MEMBER_EVENT_HELD_DEAD, /* this node was declared dead, or may have been during a stall */
    MEMBER_EVENT_SILENT,    /* it is alive and its link is up, but nothing arrives */
    MEMBER_EVENT_LOG_HEAD,  /* its directory log has reached log_head */
    MEMBER_EVENT_STALLED,   /* it answers pings, but confirms nothing on the forward link */
};

struct member_event {
    enum member_event_kind kind;
    uint64_t instance;
    uint64_t log_head;
};

/* Findings about a member, for `weftctl node why`: X(NAME, as shown) */
#define VERDICT_LIST(X)                                                                            \
    X(JOINED, "joined") /* or is back */                                                           \
    X(LINK_LOST, "link-lost")                                                                      \
    X(REFUSED, "refused")                 /* by its host, when this node dialed it */              \
    X(UNANSWERED, "unanswered")           /* no ping was answered within a period */               \
    X(ANSWERED, "answered")               /* while it was suspected */                             \
    X(ANSWERED_HELPER, "answered-helper") /* only an indirect probe succeeded */                   \
    X(SUSPECTED, "suspected")                                                                      \
    X(CONFIRMED, "confirmed") /* another node suspects it too */                                   \
    X(REFUTED, "refuted")                                                                          \
    X(DEAD, "dead")                                                                                \
    X(LEFT, "left")

enum verdict_event {
#define VERDICT_ENUM(name, text) VERDICT_##name,
    VERDICT_LIST(VERDICT_ENUM)
#undef VERDICT_ENUM
};

enum { VERDICT_HELPERS_MAX = 8 };

struct member_verdict {
    uint64_t at_ms; /* wall clock, for display */
    uint64_t by;    /* the instance that found or reported it */
    uint64_t incarnation;
    uint64_t helpers[VERDICT_HELPERS_MAX]; /* instances */
    uint32_t helpers_count;
    uint32_t rtt_us;        /* of the answer */
    uint32_t confirmations; /* of the suspicion */
    enum verdict_event event;
};

/* Creates a membership. `admission` tracks which peers have incoming connections; it may be
 * NULL. */
struct admission;
struct membership *membership_new(struct context *context, const struct admission *admission);

/* Creates a membership whose names and addresses are in a store that several simulated nodes share.
 * So 10,000 nodes that know each other fit into one process. NULL: a store of its own. */
struct descriptors;
struct membership *membership_new_sharing(struct context *context, struct descriptors *descriptors);
void membership_destroy(struct membership **membership);

/* Adds the node of `other` as a long-known member, without gossip, event or link. For large
 * simulated meshes, before membership_start. */
void membership_preload(struct membership *membership, const struct membership *other);

/* See mesh_persist_peers and mesh_restore_peers. */
size_t membership_persist_peers(const struct membership *membership, char *text);
void membership_restore_peers(struct membership *membership, struct span text);

/* Returns whether that text named a cluster. It does not after a restore from a backup, or if an
 * operator has detached the node by deleting its state file. */
bool membership_had_cluster(const struct membership *membership);

/* Dials the seeds and restored peers, or listens for members. Call it once, at the first input. */
void membership_start(struct membership *membership);

/* Handles a gossip message whose frame passed admission. A JOIN arrives with any receiver, mesh
 * hash and version, so that a refusal can give the reason. Returns ERROR_OK, or
 * ERROR_INVALID_MESSAGE: a violation by the sender, and nothing has changed. */
enum error membership_receive(struct membership *membership, const struct envelope *envelope,
                              uint32_t connection, struct span address,
                              const struct message *message);

/* Handles CHALLENGE or REFUSED, which come back on our own gossip link (MESH_LINK_FRAME). The
 * caller has checked the envelope's mesh hash, and that this instance is the receiver. */
enum error membership_receive_answer(struct membership *membership, const struct envelope *envelope,
                                     uint32_t link, const struct message *message);

/* Answers a frame that was meant for another instance, such as this node's predecessor. */
void membership_misaddressed(struct membership *membership, const struct envelope *envelope,
                             uint32_t connection);

/* Report changes of a link. Call the function of links.h first. */
void membership_link_up(struct membership *membership, uint32_t link, enum channel channel);
void membership_link_lost(struct membership *membership, uint32_t link, enum channel channel);
void membership_link_refused(struct membership *membership, uint32_t link);
void membership_link_rejected(struct membership *membership, uint32_t link);

/* Handles the addresses of a seed: host:port, one per line; empty if resolution failed. */
void membership_seed_resolved(struct membership *membership, uint32_t seed, struct span addresses);

/* Reports that the node had no input for idle_ns. MEMBER_EVENT_HELD_DEAD follows if it may have
 * stalled and been declared dead. */
void membership_was_idle(struct membership *membership, uint64_t idle_ns);

/* Declares all other members dead. Call it after setting context->withdrawal, which keeps
 * this node from sending or reading gossip, so that they do the same with it. */
void membership_withdraw(struct membership *membership, const char *reason);

/* Starts a graceful leave by sending `left` to all members; see membership_has_left. */
void membership_stop(struct membership *membership);
bool membership_has_left(const struct membership *membership);

/* Returns whether the node must stop because the mesh refused it or it lost its name, and if so
 * fills in the notice. */
bool membership_is_refused(const struct membership *membership, enum mesh_notice_code *code,
                           struct span texts[2]);

/* Sets the status that this node's pings and acks carry. */
void membership_publish(struct membership *membership, uint32_t sessions, uint32_t lag_us,
                        uint64_t log_head);

/* Sets the bits of enum gossip_safety that they carry too. */
void membership_publish_safety(struct membership *membership, uint8_t safety);

/* Returns whether an event may be pending. */
bool membership_has_event(const struct membership *membership);

/* Takes the next event; false if there is none. */
bool membership_next_event(struct membership *membership, struct member_event *event);

/* Finds a member; NULL if it is not known. The result is valid until the next call that changes the
 * membership. O(1). */
const struct member *membership_find(const struct membership *membership, uint64_t instance);
const struct member *membership_self(const struct membership *membership);

/* Finds the member with that name, in any state; NULL if there is none. */
const struct member *membership_named(const struct membership *membership, struct span name);

/* Iterates over all members: this node first, then by name. Starts and ends with NULL. */
const struct member *membership_next(const struct membership *membership,
                                     const struct member *after);

/* Returns the n-th of the last 64 findings about an instance and earlier ones of its name. 0 is the
 * oldest; NULL after the last. The result is valid until the next call that changes the
 * membership. */
const struct member_verdict *membership_verdict(const struct membership *membership,
                                                uint64_t instance, uint32_t n);
const char *membership_verdict_name(enum verdict_event event);

/* Return whether a starting node still waits for its seeds, and whether all of them have been
 * members; see seed_wait.h. */
bool membership_awaits_seeds(const struct membership *membership);
bool membership_has_found_seeds(const struct membership *membership);

/* Returns whether a seed or a remembered peer has yet to become a member. Unlike the above, this
 * does not wait for the next lookup of the seeds' names. */
bool membership_lacks_seeds(const struct membership *membership);

/* Returns the address of a seed that leads to no member; empty if none is known, or once the node
 * is ready. */
const char *membership_silent_seed(const struct membership *membership);

/* Logs the seeds that lead to no member, each once per reason; see seed_report.h. */
void membership_log_failed_seeds(struct membership *membership);

/* Returns the address of a seed that has refused this node since it last gained a member; NULL:
 * none. */
const char *membership_refusing_seed(const struct membership *membership);

/* Returns whether another node has just refused this one because it cannot connect back. */
bool membership_is_being_refused(const struct membership *membership);

/* Records that this node serves clients, so that joiners need not wait for other seeds. Logs the
 * seeds that have failed. */
void membership_set_ready(struct membership *membership);

uint32_t membership_alive(const struct membership *membership); /* or suspect; with this node */
uint32_t membership_in_state(const struct membership *membership, enum member_state state);
bool membership_has_joined(const struct membership *membership); /* or is alone, and serves */
uint64_t membership_hash(const struct membership *membership);   /* equal views, equal hashes */
void membership_check(const struct membership *membership);

/* Call before the handler of each expired timer. If one of this module's timers is very late, the
 * process was paused, and the handler must not blame peers for their silence. */
void membership_before_timer(struct membership *membership, const struct deadline *due);

#endif
