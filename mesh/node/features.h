/* features.h - what the releases of the live members support. It follows from the version in the
 * member record, which all releases gossip, so it is known from the moment that a member joins.
 * A release is identified by the N of its version 0.N, and has the features of all earlier ones.
 * Memory: a hash map entry for each member of an older release. */
#ifndef WEFT_MESH_NODE_FEATURES_H
#define WEFT_MESH_NODE_FEATURES_H

#include "mesh/base/hashmap.h"

/* The value of a feature is the release that introduced it. */
enum feature {
    FEATURE_TOPIC_LIMITS = 2, /* announces its topic limits, and merges beyond them */

    FEATURE_HISTORIES = 3,   /* stores message histories */
    FEATURE_PIECES = 3,      /* reads appended pieces, and entries with parts */
    FEATURE_LENIENT_ACL = 3, /* skips unknown permissions instead of refusing the document */

    FEATURE_RECEIPTS = 4, /* write deduplication, TTLs and amendments */
    FEATURE_GRANTS = 4,
    FEATURE_EMIT = 4, /* emitted messages and named sessions */

    FEATURE_EXACT_EXPIRY = 5,     /* a value supersedes a removal of the same version */
    FEATURE_ORIGIN_PINS = 5,      /* registers the origins whose marks are still needed */
    FEATURE_SHARED_MERGE = 5,     /* merges concurrent shared documents */
    FEATURE_PAGES = 5,            /* lists sessions after a cursor */
    FEATURE_MIGRATION = 5,        /* member status, DURABLE_REFUSED and DURABLE_CONFIRM */
    FEATURE_RETURNED_NOTICES = 5, /* repeats a missing-topic notice that is returned */
    FEATURE_RECORD_DELTAS = 5,    /* reads `kept_bytes` of a durable session's STATE */
    FEATURE_VIEWS = 5,            /* views, and snapshots of all topic logs */
    FEATURE_HINTS = 5,            /* stores and adopts hint queues */
    FEATURE_LARGE_MESSAGES = 5,   /* accepts values of up to 16 MiB from its peers */
    FEATURE_SYSTEM_EVENTS = 5,    /* requires view_session under $SYS/brokers */
    FEATURE_UNCOUNTED_EDITS = 5,  /* retains amendments in addition to a rule's `last` */

    FEATURE_DIRECT_MOVES = 6, /* waits for moving direct handlers, and reports their return */
    FEATURE_TOMBSTONES = 6,   /* enforces and inherits the tombstones of names */
    FEATURE_BALLOTS = 6,      /* votes on sessions and leases, and keeps its copies for a quorum */
    FEATURE_OFFERS = 6,       /* hosts disconnected unnamed sessions, and reads `unseen_epochs` */

    FEATURE_REPLICA_EDITS = 7,  /* stores a change by filter on replicas of lost nodes */
    FEATURE_COLLECTOR = 7,      /* reads LOG_GATHER, and repeats LOG_COLLECT with backoff */
    FEATURE_INBOX_SLICES = 7,   /* reads DURABLE_SLICE */
    FEATURE_REFERENCES = 7,     /* reads references, and a piece that begins a term */
    FEATURE_COPY_WINDOW = 7,    /* answers a COPY that requests it */
    FEATURE_FOLLOWED_PARTS = 7, /* lists moving sessions in SPREAD, and counts again */
    FEATURE_LINK_CHECKS = 7,    /* confirms frames, and reads LINK_TEST and LINK_SURVEY */
    FEATURE_RESERVATIONS = 7,   /* its logins treat a reserved session name as taken */

    FEATURE_HAND_BACK = 8, /* queues the requests that a busy handler returns, and reads OFFER */
    FEATURE_OPTIONAL_MOVES = 8, /* refuses a HELLO that is meant for other nodes */
    FEATURE_LATE_RETURNS = 8,   /* answers the announcements of a node that has left */
    FEATURE_ANY_PORT = 8,       /* matches $ClientIP with an address that has no port */
};

/* This build's release. Later ones count as this one, because it knows no later feature. */
enum { FEATURES_RELEASE = 9 };

struct features {
    uint32_t own_release;    /* below FEATURES_RELEASE when a test runs this node as an older one */
    uint32_t oldest_release; /* among the live members, including this node */
    struct hashmap older_peers;              /* their releases, by instance */
    uint32_t older_counts[FEATURES_RELEASE]; /* of those peers, by release */
};

void features_init(struct features *features, struct memory *memory, const char *version,
                   uint64_t salt);
void features_clear(struct features *features);

/* Record a change of the members. Call them before any other module learns of it. */
void features_member_joined(struct features *features, uint64_t instance, const char *version);
void features_member_gone(struct features *features, uint64_t instance);

/* Returns whether a node of this version supports the feature. An unreadable version does. */
bool features_of_version(const char *version, enum feature feature);

/* Returns whether this node supports the feature. */
static inline bool features_of_self(const struct features *features, enum feature feature)
{
    return features->own_release >= (uint32_t)feature;
}

/* Returns whether this node and that live member both support the feature. */
bool features_of_peer(const struct features *features, uint64_t instance, enum feature feature);

/* Returns whether all live members, including this node, support the feature. */
static inline bool features_of_all(const struct features *features, enum feature feature)
{
    return features->oldest_release >= (uint32_t)feature;
}

#endif
