/* log.h - the sending side of log replication: pushes this node's log of one stream to all peers
 * and serves their pulls. replica.h is the receiving side. Entries are opaque here; the owning
 * module (directory or topics) passes in messages and timers. See docs/internals/replication.md.
 * Memory: a ring of recent entries. The struct is embedded in its module and must not move. */
#ifndef WEFT_MESH_REPLICATION_LOG_H
#define WEFT_MESH_REPLICATION_LOG_H

#include "mesh/base/rate.h"
#include "mesh/node/context.h"
#include "mesh/replication/ring.h"
#include "proto/log.h"

/* A chunk takes 150 us to build and 450 us to apply, which a request may have to wait. Four times
 * the size would take 2 ms; a quarter would limit a log to 0.1 Gb/s at a round trip of 1 ms.
 * followers.c adapts the size to distant and slow links. */
enum {
    LOG_CHUNK_BYTES = 64 * 1024,
    LOG_BACKLOG_BYTES_MAX = 1024 * 1024, /* a link with more queued gets no push, and pulls later */
};

struct log {
    struct context *context;
    enum log_stream stream;
    struct ring ring; /* its head is this node's version */
    uint64_t pushed;  /* the newest version that was pushed */
    uint64_t pushed_at_ns;
    struct deadline push;
    struct deadline notice;  /* when to send the head to the peers that pushes have skipped */
    struct deadline compare; /* when to compare heads with a random peer */
    uint64_t compared;       /* the hash of all heads at the last comparison */
    uint32_t unchanged;      /* consecutive comparisons with the same hash */
    struct list pulling;     /* replicas that wait for an answer to a pull, see replica.h */
    bool is_held;            /* no pulls: a stream of higher priority is not complete */
    uint64_t correlation;    /* of this node's newest pull */
    uint8_t reads;           /* sent with each pull: struct log_pull */
    uint8_t scope;           /* likewise */
    uint32_t suffixes;       /* likewise */
    bool has_copies;         /* likewise, except for the next `whole_pulls` */
    uint32_t whole_pulls;
    bool has_orphans;     /* sent with each answer: struct log_entries */
    bool is_paced;        /* pushed by a timer; otherwise by log_flush */
    uint64_t direct_peer; /* last peer of log_push_to, and the newest version sent to it */
    uint64_t direct_head;
    uint64_t horizon_position, horizon_ns; /* see log_move_horizon */
    struct rate written;                   /* to this log */
    struct rate received;                  /* of the other nodes' logs */
    uint64_t lagging_bytes;                /* written since the pushes to any peer were suspended */
};

/* Initializes the log of a stream. The handler of `push` must call log_push, and that of `compare`
 * replica_set_compare. For ring_blocks see ring_init. */
void log_init(struct log *log, struct context *context, enum log_stream stream,
              struct deadline push, struct deadline compare, uint32_t ring_blocks);
void log_clear(struct log *log);

/* Appends one entry, with version head + 1. Ownership is pushed at once, or N/2 ms after the last
 * push in a mesh of N nodes. Topics are pushed by log_flush. Never fails: without memory the ring
 * is emptied, and peers get a snapshot. */
void log_append(struct log *log, struct span entry);

/* Schedules a push for after the current input, so that the next appends leave together. */
void log_push_soon(struct log *log);

/* Sends that time, or a later one of an earlier call, as `horizon_ms` with the entries up to the
 * next one, so that no peer applies that entry without it. */
void log_move_horizon(struct log *log, uint64_t at_ns);

uint64_t log_head(const struct log *log);

/* Pushes new entries to every connected peer that is not pulling; see followers.h. */
void log_push(struct log *log);

/* Pushes new topic entries: now, or within 50 ms if nodes are many and entries few. */
void log_flush(struct log *log);

/* Empties the ring, so that lagging peers get a snapshot. Delayed entries are pushed first. */
void log_empty_ring(struct log *log);

/* Sends the entries that log_flush is delaying to one peer that is waiting for them. */
void log_push_to(struct log *log, uint64_t peer);

/* Sends this log's head to a peer whose link has come up. */
void log_announce_head(struct log *log, uint64_t peer);

/* Responds to a pull with only the local head of a writer's log; 0: the writer is unknown. */
void log_respond_head(struct log *log, uint64_t peer, uint64_t correlation, uint64_t writer,
                      uint64_t head);

/* Asks a peer for only the head of its own log; for `suspends` see struct log_pull. Returns whether
 * the request was sent. */
bool log_request_head(struct log *log, uint64_t peer, uint64_t correlation, bool suspends);

/* Counts bytes of another node's log that are new here. */
void log_count_received(struct log *log, size_t bytes, bool is_pulled);

/* Serves a pull from a ring, with only the head if the peer is current. Returns false if the peer
 * is below the ring's floor or within a snapshot; the module must then send a chunk. */
bool log_serve_pull(struct log *log, const struct ring *ring, uint64_t peer, uint64_t correlation,
                    const struct log_pull *pull);

/* Suspends or resumes pulls in favor of a stream of higher priority. Pushes are still accepted. */
void log_hold(struct log *log, bool is_held);

/* Returns whether the link to the peer is up and not congested. */
bool log_can_respond(const struct log *log, uint64_t peer);

/* Responds to a pull with a snapshot chunk. The body must stay valid until the outbox pull ends. */
void log_respond_chunk(struct log *log, uint64_t peer, uint64_t correlation,
                       const struct log_snapshot *snapshot, struct span body);

/* Sends a message on a peer's forward link. Returns false if that is absent, down or congested. */
bool log_send(struct log *log, uint64_t peer, const struct outgoing *message);

/* Schedules the next comparison of heads, in about gossip.sync_ms, and expires old entries. */
void log_schedule_compare(struct log *log);

/* Returns true if the hash of all heads changed recently, otherwise one time in four. */
bool log_should_compare(struct log *log, uint64_t hash);

/* Returns a random peer other than `except` for which log_can_respond holds, or 0. O(links). */
uint64_t log_any_peer(struct log *log, uint64_t except);

/* Returns how long to wait between two pushes, N/2 ms among N nodes. */
uint64_t log_push_interval_ns(const struct log *log);

/* Returns `has_copies` for a pull that is about to be sent. */
bool log_claim_copies(struct log *log);

#endif
