/* shared_config.h - replicates the shared configuration, and has the daemon apply it.
 *
 *     a push, or another node's document -> MESH_SHARED -> the daemon derives the ACL
 *                                        <- applied, or rejected with a reason
 *                                        <- persisted
 *
 * A node that does not participate (config.is_shared) responds with VERSION_MISMATCH.
 * Memory: see shared_documents.h, plus fixed tables. */
#ifndef WEFT_MESH_SHARED_CONFIG_SHARED_CONFIG_H
#define WEFT_MESH_SHARED_CONFIG_SHARED_CONFIG_H

#include "mesh/base/hashmap.h"
#include "mesh/base/records.h"
#include "mesh/membership/membership.h"
#include "mesh/sessions/sessions.h"
#include "mesh/shared_config/shared_documents.h"

/* ---- private to mesh/shared_config ---- */

/* A live member other than this node. */
struct shared_member {
    struct record record;
    uint64_t instance;
    bool has_answered;   /* it has reported its versions, or that it cannot */
    bool is_unsupported; /* it does not participate */
    bool is_refused;     /* it could not apply its documents */
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    uint8_t versions_bytes;
    uint32_t largest_bytes; /* as in struct shared_heads */
    uint64_t confirmed;     /* a bit for the slot of each waiting push that it has applied */
    struct shared_answer {
        uint64_t version; /* of a large document that was sent to it; 0: none */
        uint64_t sent_ns;
        uint32_t repeats;
    } answers[SHARED_CURRENT_MAX];
};

/* A document that is being fetched. */
struct shared_wanted {
    uint64_t version; /* 0: none */
    uint64_t source;  /* instance of the member that was last asked for it */
    uint64_t due_ns;  /* until then, its answer may be crossing a slow link; 0: none is expected */
    uint32_t timeouts;
};

/* A push that awaits its result. */
struct shared_push {
    struct record record;
    struct deadline deadline;
    uint32_t requester; /* session slot */
    uint64_t correlation;
    uint64_t version;
    uint64_t number; /* of the MESH_SHARED that has the document */
};

struct shared_config {
    struct context *context;
    struct sessions *sessions;
    struct membership *membership;
    /* Returns whether an operator has removed that dead member. A push does not count it then. */
    bool (*is_removed)(const void *owner, uint64_t instance);
    const void *owner;
    struct shared_documents documents;
    /* What the daemon last validated; advertised to other nodes. */
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    size_t versions_bytes;
    bool is_refused;
    /* What it is validating. */
    uint64_t number; /* of the last MESH_SHARED */
    bool is_validating;
    uint8_t *submission; /* the documents, as groups */
    size_t submission_bytes;
    uint8_t submitted[SHARED_VERSIONS_BYTES_MAX]; /* their versions */
    size_t submitted_bytes;
    struct shared_held *pushed; /* NULL: not a push */
    char pusher[PRINCIPAL_BYTES_MAX];
    /* Persistence. */
    uint64_t persisted; /* number of the newest MESH_SHARED whose documents are on disk */
    bool has_persist_failed;
    uint64_t conflict_next_ns; /* when the next warning is due; 0: no conflict */
    struct deadline merge;     /* set while another member is expected to merge the documents */
    /* Other members. */
    struct records *members;
    struct hashmap by_instance;
    struct shared_wanted wanted[SHARED_CURRENT_MAX];
    struct deadline round, poll, fetch;
    uint64_t answers_since_ns; /* rate limit on documents served to peers */
    uint32_t answers;
    /* Readiness. */
    bool is_synced;
    struct random random;
    uint64_t sync_deadline_ns; /* 0: the node has not joined yet */
    struct records *pushes;
};

/* Submits the current documents to the daemon, unless it has validated them or is busy. Includes
 * `pushed`, if any, and takes ownership of it. Without memory, frees it and returns false. */
bool shared_config_submit(struct shared_config *config, struct shared_held *pushed,
                          struct span pusher, uint32_t connection);

static inline bool shared_config_awaits_merge(const struct shared_config *config)
{
    return timer_wheel_is_set(&config->merge);
}

bool shared_config_members_init(struct shared_config *config); /* false: no memory */
void shared_config_members_clear(struct shared_config *config);

/* Returns a live member, or NULL if it is unknown or this node. */
struct shared_member *shared_config_members_find(const struct shared_config *config,
                                                 uint64_t instance);

/* Sends the current versions to all members. */
void shared_config_advertise(struct shared_config *config);

/* Updates is_synced, which gates the node's readiness. */
void shared_config_update_synced(struct shared_config *config);

bool shared_push_init(struct shared_config *config); /* false: no memory */
void shared_push_clear(struct shared_config *config);

/* Handles the daemon's result for the last submission; errmsg is empty if it was applied. */
void shared_push_on_validated(struct shared_config *config, struct span errmsg, uint32_t line);

/* Replies to the pushes that have completed. */
void shared_push_complete_ready(struct shared_config *config);

/* ---- interface ---- */

struct shared_config *shared_config_new(struct context *context, struct sessions *sessions,
                                        struct membership *membership);
void shared_config_destroy(struct shared_config **config);

/* Returns whether this node participates. */
bool shared_config_is_on(const struct shared_config *config);

/* Handle the daemon's reports that submission `number` was validated, and persisted. */
void shared_config_on_validated(struct shared_config *config, uint64_t number, struct span errmsg,
                                uint32_t line);
void shared_config_on_persisted(struct shared_config *config, uint64_t number, struct span errmsg);

/* Returns the applied or rejected versions, as in SHARED_HEADS; valid until they change. */
struct span shared_config_versions(const struct shared_config *config, bool *is_refused);

void shared_config_check(const struct shared_config *config);

/* Handle membership events. */
void shared_config_members_joined(struct shared_config *config, uint64_t instance);
void shared_config_members_gone(struct shared_config *config, uint64_t instance);
void shared_config_members_link_up(struct shared_config *config, uint64_t instance);

/* Handles SHARED_HEADS, SHARED_PULL or SHARED_DOCUMENT. An error is a protocol violation. */
enum error shared_config_members_from_node(struct shared_config *config, uint64_t sender,
                                           const struct message *message);

/* Handles ERROR from a node that lacks these messages. Returns false if it is unrelated. */
bool shared_config_members_error_from_node(struct shared_config *config, uint64_t sender,
                                           const struct message *message);

/* Starts the initial sync. shared_config_members_are_synced becomes true once all members have
 * replied and their documents are applied, or after 3 s. */
void shared_config_members_start(struct shared_config *config);
bool shared_config_members_are_synced(const struct shared_config *config);

#endif
