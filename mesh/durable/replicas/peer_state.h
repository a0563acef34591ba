/* peer_state.h - the record of a member, or a former one: its streams, probes and status. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_PEER_STATE_H
#define WEFT_MESH_DURABLE_REPLICAS_PEER_STATE_H

#include "mesh/durable/moves/departure.h"
#include "mesh/durable/moves/member_status.h"
#include "mesh/durable/moves/migration.h"
#include "mesh/durable/named_state.h"
#include "mesh/node/disk_sync.h"

/* An *oust* notifies a node that was considered dead that this one has acted for one of its
 * sessions, by serving the client or emitting the will. It waits here until that node returns,
 * which must then not do the same; see DURABLE_OUSTED. */
struct oust {
    struct name_key key;
    uint64_t number, version;
    struct span record; /* if not empty, it is DURABLE_OVERRIDDEN instead */
    uint64_t stream;    /* that it was last written to; 0: none */
};

/* A member, or a former one. */
struct durable_peer {
    uint64_t instance;
    uint32_t slot;
    bool is_member;
    bool was_member;   /* now or earlier; a peer can also be known only from its frames */
    bool was_linked;   /* before that it gets no replicas, which would stall every commit */
    bool had_replicas; /* here, when it was lost */
    bool is_gone;      /* it never returns */
    uint64_t lost_ns;  /* when it ceased to be a member */
    uint64_t lease_ns; /* of the last request for a routing lease that it has granted */
    struct list_node in_active;
    struct member_status status; /* zeroed until it has published one */
    struct migration_target push;
    struct departure_peer departure;

    struct {
        struct op_writer ops;    /* until they are acknowledged */
        struct op_chunk *unsent; /* the next to send */
        uint64_t stream;
        uint64_t acknowledged, sent; /* indexes of chunks */
        uint64_t progress_ns;        /* of the last acknowledgment, or the first chunk after it */
        struct retry ping;
        uint64_t rewind_ns; /* when that may happen again */
        uint64_t pause_ns;
        uint64_t first_ticket;  /* of this stream; a holder with an earlier one has no replica */
        uint64_t refusals;      /* DURABLE_REFUSED received for this stream */
        uint64_t full_until_ns; /* it gets no further replicas; 0: it does */
        bool refuses_small;     /* until then, it is full even for small inboxes */
        uint64_t hints_full_ns; /* until then, it gets no hint queues */
        uint64_t placement;     /* of the last DURABLE_SWEEP */
        bool has_failed;        /* it gets no replicas until it answers after pause_ns */
        bool needs_sweep;
        bool has_bulk;         /* it has carried slices since it was last idle */
        uint8_t timeouts;      /* of streams since then */
        uint64_t window_extra; /* see peer_stream_has_bulk_space */
        struct chain ousts;    /* until they are acknowledged */
        bool has_new_ousts;
    } out;

    struct {
        struct op_reader ops;
        uint64_t stream, index, probe;
        struct disk_progress saved; /* of `index` */
        bool has_stale;
        uint64_t buckets, placement; /* of its last DURABLE_SWEEP */
        uint32_t replicas;
        uint64_t refusals;        /* DURABLE_REFUSED sent for this stream */
        uint64_t refused_buckets; /* of which it may therefore lack replicas */
        uint64_t copying_ns;      /* of its last DURABLE_COPYING */
        bool must_acknowledge, has_gap, is_broken, is_full;
    } in;

    struct {
        uint64_t probe, answered; /* see peer_sync.h */
        uint64_t answered_ns;
        uint64_t head, view; /* as in struct durable_ack */
        bool is_busy, is_awaited;
    } sync;
};

#endif
