/* emit_node.h - node messages for emitted messages, and their entries in the directory.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_EMIT_NODE_H
#define WEFT_PROTO_EMIT_NODE_H

#include "proto/emit.h"

/* KIND_EMIT_FORWARD. Body: a whole DELIVER message without its per-receiver fields. With a link_seq
 * and no body, it asks for an EMIT_ACK of everything up to that number. Without a link_seq, the
 * correlation ascends, and the receiver drops whatever is out of order. */
struct emit_forward {
    uint64_t link_seq;   /* counts the acknowledged messages of the link; 0: at most once */
    uint64_t link_floor; /* the sender's lowest unacknowledged link_seq */
    uint64_t seq;        /* in the sender's window, for high-water marks; 0: a hint out of order */
    uint64_t age_ms;     /* how much of the message's TTL has passed */
    uint8_t delivery;    /* enum emit_level */
    bool is_addressed;   /* only for `targets`; otherwise also for ordinary subscriptions */
    struct span targets; /* groups of emit_target */
};

/* A group: a session that receives the message by address. */
struct emit_target {
    struct session_id session;
    uint32_t epoch;    /* a node that does not host this epoch refuses the target */
    uint8_t delivery;  /* enum emit_level */
    uint64_t group;    /* id of the group that chose the session; 0: none */
    bool is_continued; /* the previous target with this seq was the same session */
    bool is_inherited; /* from an earlier session with its name, so it needs no subscription */
    bool is_repeat;    /* the publisher's first attempt chose the same member of the group */
    bool is_dropped;   /* no member of the group had space, so this one only learns of the loss */
};

/* KIND_EMIT_ACK: the receiver has the messages above `after`, up to link_seq. Body: groups of
 * emit_exception for that range, ascending. */
struct emit_link_ack {
    uint64_t after, link_seq;
    bool has_gap; /* a later message arrived out of order, so the sender goes back */
};

/* A group: a target that was refused, or deliveries to ordinary subscriptions that were dropped. */
struct emit_exception {
    uint64_t link_seq;
    struct session_id session; /* with group, the target; none: see dropped */
    uint64_t group;
    uint16_t code;    /* MOVED, LIMIT_REACHED (inbox full) or UNHANDLED (no subscription) */
    uint32_t dropped; /* ordinary subscribers whose inbox was full */
};

/* KIND_BARRIER, and KIND_BARRIER_DONE with the same correlation. Body of BARRIER_DONE: groups of
 * log_head for the topics logs, if the sender has recently stored retained messages. */
struct emit_barrier {
    uint64_t head; /* of the sender's directory log */
    /* In a BARRIER: the sender had declared the receiver dead, and routed nothing to it meanwhile.
     * Unless the correlation is 0, a BARRIER_DONE with the same fields confirms this report. */
    bool was_absent;
    bool was_dead; /* the same, even if it had no interest: sessions may have moved without it */
    uint64_t topics_known; /* with those: how much of the receiver's topics log it then had */
    bool has_dropped;      /* with those: it has not kept all messages for durable sessions */
    bool wants_logs;       /* BARRIER: the sender is catching up after a partition */
    /* The answer to that. For each other member, and each lost node with unreachable sessions: its
     * instance (u64), how much of its directory log the sender has (u64), and whether it is a
     * member with which the sender has caught up (u8). */
    struct span logs;
    bool expects_retry; /* BARRIER_DONE: a message that the sender routed may be stored late */
};

/* The value of a registration of kind OWNERSHIP_KIND_SESSION_INTEREST, whose path is the group's
 * name followed by the selector. */
struct session_interest {
    struct session_id session;
    uint16_t group_bytes;
    uint8_t delivery; /* enum emit_level */
    bool is_durable;
    bool skip_own;
    bool is_busy; /* it is a member of a group, and is falling behind */
};

extern const struct schema emit_forward_schema;
extern const struct schema emit_target_schema;
extern const struct schema emit_link_ack_schema;
extern const struct schema emit_exception_schema;
extern const struct schema emit_barrier_schema;
extern const struct schema session_interest_schema;

#endif
