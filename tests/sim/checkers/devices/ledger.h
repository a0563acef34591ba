/* ledger.h - records every message that devices publish, who is owed it, and who has received it.
 * Each device publishes to paths of its own. A payload begins with the message's number.
 * Memory: ledger_clear frees it. Pointers to entries are valid until the next ledger_add. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_LEDGER_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_LEDGER_H

#include "proto/topic.h"

enum { DEVICES_MAX = 10, LEDGER_TEXT_BYTES = 32, LEDGER_PAYLOAD_BYTES_MAX = 20000 };

/* The paths of a device. */
enum ledger_path {
    PATH_A,
    PATH_B,
    PATH_STATUS, /* its will, and "online" */
    PATH_DOLLAR,
    PATH_SECRET, /* readable with a grant */
    PATH_SECRET_JOB,
    PATH_JOB,
    PATH_OTHER_JOB,
    PATHS
};

/* The subscriptions that a device may have. */
enum ledger_slot {
    SLOT_ALL,
    SLOT_A,
    SLOT_B,
    SLOT_NEIGHBOR,
    SLOT_STATUS,
    SLOT_DOLLAR,
    SLOT_JOBS,
    SLOT_GROUP, /* from here on, groups */
    SLOT_EXACT_GROUP,
    SLOT_SECRET_GROUP,
    SLOTS
};
enum { GROUPS = SLOTS - SLOT_GROUP };

/* What became of a message's copies in inboxes and hint queues, when a node last ended or
 * restored one from its file. */
enum copies { COPIES_UNSEEN, COPIES_SURVIVED, COPIES_DESTROYED };

/* What one device or group is owed of a message, and has received. */
struct receipt {
    bool is_owed;     /* it was subscribed when the message was sent; reset by the verdict */
    bool was_owed;    /* the same, never reset */
    bool is_unlisted; /* the publisher's node had started cut off, and did not know the session */
    bool is_unrouted; /* after a partition began, it knew no matching subscription of the session */
    bool is_stranded; /* of a group: a node has counted it as left behind, and has ended with it */
    bool was_reassigned; /* of a group: a node has passed it from one member to another */
    bool is_dropped;     /* a node has counted it as dropped at a full inbox */
    bool has_collided;   /* it came at a position whose release the device still awaited */
    bool is_replayed;    /* it has received the message as a stored value */
    bool is_merged;      /* the same after a partition, when that looks like a live delivery */
    uint8_t slot, level;
    uint8_t device;          /* of the latest delivery */
    uint32_t count;          /* live deliveries */
    uint32_t session, visit; /* of the latest delivery */
    uint32_t skipped;        /* nodes that the subscription's barrier may have skipped */
    uint32_t unaware;        /* those that were on the other side of a partition when it was made */
    uint32_t candidates;     /* of a group: the members that the publisher's nodes knew, as bits */
    uint32_t assignees;      /* of a group: the members that a node has chosen for it */
    enum copies copies;
    uint64_t position;
    uint64_t confirmed_ns; /* of the subscription */
};

enum entry_state { ENTRY_PENDING, ENTRY_ACCEPTED, ENTRY_ABANDONED };

struct entry {
    uint32_t number;
    uint8_t device, path, level;
    bool retain, clears, has_header;
    uint32_t ttl_ms;
    uint32_t will;           /* its record; 0: it is none */
    uint32_t session, visit; /* of the publisher, when it was first sent */
    uint32_t sends, nodes;   /* how often it was sent, and a bit for each node */
    enum entry_state state;
    bool may_be_dropped; /* the answer counted a full inbox, or cannot count */
    bool is_displaced;   /* it was the last retained one, and is not stored under a waiver */
    /* of a retained message, the versions at its path: */
    struct topic_version previous;  /* the newest of any node when it was first sent */
    struct topic_version answered;  /* that of the node that acknowledged it */
    struct topic_version destroyed; /* the newest whose last copy has since ended with a node */
    uint64_t sent_ns, acked_ns;
    struct receipt receipts[DEVICES_MAX], groups[GROUPS];
};

struct ledger {
    struct entry *entries; /* [number - 1] */
    uint32_t count, capacity;
    uint32_t settled; /* so many entries need no further verdict */
};

struct entry *ledger_add(struct ledger *ledger, struct entry entry);
void ledger_clear(struct ledger *ledger);

/* Returns the entry whose payload this is, byte for byte, or NULL. */
struct entry *ledger_find(const struct ledger *ledger, struct span payload);

/* Returns the payload, which is valid until the next call into the ledger. */
struct span ledger_payload(const struct entry *entry);

struct span ledger_path(const struct entry *entry, char text[LEDGER_TEXT_BYTES]);
struct span ledger_selector(uint32_t device, uint32_t slot, char text[LEDGER_TEXT_BYTES]);

/* Returns the name of a slot's group, or an empty text. */
const char *ledger_group(uint32_t slot);

/* Returns whether this subscription of a device matches the message. */
bool ledger_matches(uint32_t device, uint32_t slot, const struct entry *entry);

static inline bool ledger_is_secret(const struct entry *entry)
{
    return entry->path == PATH_SECRET || entry->path == PATH_SECRET_JOB;
}

#endif
