/* session_record.h - messages for session replication and failover.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_SESSION_RECORD_H
#define WEFT_PROTO_SESSION_RECORD_H

#include "proto/client.h"

enum {
    RECORD_BUCKETS = 64, /* The lowest bits of a session's serial are its bucket. */
    /* A session's selectors have up to 1 MiB of text, plus a few bytes for each of up to 10,000. */
    RECORD_SELECTORS_BYTES_MAX = 2 * 1024 * 1024,
    RECORD_GRANTED_BYTES_MAX = 32, /* of bits: more properties than a session can have */
    RECORD_GRANT_BYTES_MAX = 2048, /* of hashes: more than roles and properties of a session */
    RECORD_AGE_NONE = 1,           /* `age_ms` of a record that was just written */
};

/* A group: the state that another node needs to host the session. Records are ordered by epoch,
 * then by change, then by edits. */
struct session_record {
    struct session_id session; /* the session's id */
    uint32_t epoch;  /* counts the session's hosts, from 0; the claim in the ownership log */
    uint32_t change; /* counts the changes of the record within an epoch */
    bool is_closed;  /* in COPY: the session is over; only its id and epoch are set */
    /* the first 32 bytes of the ChaCha20 key stream with the token as key and stream number
     * 0x656d75736572; the token itself never travels between nodes */
    struct span token_hash;
    uint64_t key_owner;     /* envelope_mesh_name_hash of the owner of the client's key; 0: none */
    uint32_t reconnect_ms;  /* the granted reconnect timeout */
    bool is_conflated;      /* the session's conflation switch */
    struct span properties; /* groups of struct property, $Principal and $Roles among them */
    struct span selectors;  /* groups of struct subscription */
    struct span emitted;    /* likewise, with `emitted` */
    struct span overrides;  /* what controllers have changed, as in struct durable_record */
    /* one bit per property, from the lowest bit of the first byte: an authentication handler
     * granted it, so it ends with the principal */
    struct span granted;
    /* time until the session closes without a renewal, including auth.grace, plus 1; 0: never */
    uint64_t lasts_ms;
    /* with lasts_ms, 8 bytes per property and role of the last login: FNV-1a of the key, a zero
     * byte and the value. Roles have the key $Roles */
    struct span grant;
    /* fingerprint of the last login's credential; a node that has revoked it refuses the session;
     * 0: none. For a user: SipHash-2-4, with a zero key, of the principal, a zero byte and the
     * password hash. For a JWT key: the first 8 bytes of BLAKE2b-128 of its DER form or of the
     * secret. Both are little-endian */
    uint64_t credential;
    /* Of a session with a rate limit or quota: how much its client may restore outside of them.
     * Registrations are handlers, listeners, rooms and watched rooms. */
    uint32_t held_subscriptions, held_registrations;
    uint64_t restored_ms;   /* Unix time; each such restoration advances it by a minute */
    struct span pushed;     /* the subscriptions that controllers have ended; see durable_record */
    uint32_t unseen_epochs; /* the last epochs, in which drains moved it without its client */
    uint32_t edits; /* counts the commands that a replica has stored since its host was lost */
};

/* KIND_TAKE: the sender wants to continue this session. KIND_RECORD answers. */
struct record_take {
    struct session_id session; /* the session to resume */
    struct span token_hash;    /* of the client's token, as in struct session_record */
    uint64_t key_owner;        /* of the client's key, as in struct session_record */
    /* Above 0: the message is an offer instead. The sender drains, and asks the receiver to take
     * the session, whose client may return for this long. */
    uint32_t offered_ms;
    bool accepts_offer; /* it answers an offer, so no client waits at the sender */
};

/* KIND_RECORD. Body of OK: one group of session_record. Until the receiver has claimed the session,
 * its node sends later changes in the same way, with the same correlation. */
struct record_answer {
    uint16_t code; /* OK, or NO_SUCH_SESSION: no such record, or the session is closed */
    /* how long the sender has held the record, plus 1; the receiver subtracts it from lasts_ms. 0:
     * unknown, so the login counts as expired and only auth.grace remains */
    uint64_t age_ms;
};

/* KIND_COPY replicates sessions. Body: groups of session_record, all of one bucket. */
struct record_copy {
    uint8_t bucket; /* the lowest 6 bits of the sessions' serials */
    bool is_first;  /* the receiver drops the sender's other records of the bucket */
    /* Lease: for this long, the sender's records of the bucket count as its newest. 0: unchanged.
     * They are not used if the sender is lost after that. */
    uint32_t valid_ms;
    uint64_t until_ms; /* the same lease on the receiver's clock (peer_clock.h); 0: unknown */
    bool wants_all;    /* from a replica node: the receiver should send the whole bucket again */
};

extern const struct schema session_record_schema;
extern const struct schema record_take_schema;
extern const struct schema record_answer_schema;
extern const struct schema record_copy_schema;

#endif
