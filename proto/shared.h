/* shared.h - messages that replicate the shared configuration; see
 * docs/operations/shared-configuration.md.
 *
 * A version's high 32 bits count pushes, and its low 32 bits are a hash. Lists of versions have 8
 * bytes each, little-endian.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_SHARED_H
#define WEFT_PROTO_SHARED_H

#include "proto/client.h"

enum {
    SHARED_VERSION_BYTES = 8,
    SHARED_CURRENT_MAX = 8, /* documents that can be current at once after conflicting pushes */
    SHARED_ANCESTORS_MAX = 1024, /* replaced versions that a document names */
    SHARED_VERSIONS_BYTES_MAX = SHARED_CURRENT_MAX * SHARED_VERSION_BYTES,
    SHARED_ANCESTORS_BYTES_MAX = SHARED_ANCESTORS_MAX * SHARED_VERSION_BYTES,
    SHARED_TEXT_BYTES_MAX = 256 * 1024, /* 2,000 users with their hashes */
    SHARED_CHANGES_BYTES_MAX = 64 * 1024,
    SHARED_LINES_BYTES_MAX = 4096,
};

/* KIND_SHARED_HEADS: the sender's current documents. With MESSAGE_WANTS_ANSWER, the receiver
 * replies with its own. */
struct shared_heads {
    struct span versions; /* the highest first; empty: no document */
    /* the sender could not apply them, because they conflict with its local files */
    bool is_refused;
    uint32_t largest_bytes; /* of its documents; 0: unknown */
};

/* KIND_SHARED_PULL requests a document. The answer is SHARED_DOCUMENT, whose body is one group of
 * struct shared_document, or SHARED_HEADS if the node lacks it or declines. */
struct shared_pull {
    uint64_t version; /* of the requested document */
};

/* A group: a document. */
struct shared_document {
    uint64_t version;      /* see shared_versions_make */
    struct span ancestors; /* all versions that it replaces, ascending; the oldest may be missing */
    struct span text;      /* lines; see mesh/shared_config/shared_text.h */
    struct span changes;   /* groups of struct shared_change, the newest first */
};

/* A group: the audit record of a push. */
struct shared_change {
    uint64_t version;      /* of the document that the push created */
    uint64_t at_ms;        /* wall clock of the node that accepted the push */
    struct span principal; /* the pusher */
    struct span node;      /* name of that node */
    struct span comment;   /* the pusher's comment */
    /* removed lines after `-`, added ones after `+`; passwords appear as `=`, keys abridged */
    struct span lines;
};

extern const struct schema shared_heads_schema;
extern const struct schema shared_pull_schema;
extern const struct schema shared_document_schema;
extern const struct schema shared_change_schema;

#endif
