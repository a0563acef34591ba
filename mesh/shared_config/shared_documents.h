/* shared_documents.h - the set of current shared documents.
 *
 * A document is current until another one lists it as an ancestor. Nodes that have seen the same
 * documents therefore converge in any order of arrival, and a replaced document never returns.
 * Memory: MEMORY_TABLES, one block per document. */
#ifndef WEFT_MESH_SHARED_CONFIG_SHARED_DOCUMENTS_H
#define WEFT_MESH_SHARED_CONFIG_SHARED_DOCUMENTS_H

#include "mesh/base/memory.h"
#include "proto/shared.h"

/* A document with its encoded group, into which the spans point. */
struct shared_held {
    struct shared_document document;
    size_t group_bytes;
    uint8_t group[];
};

struct shared_documents {
    struct memory *memory;
    uint32_t count;
    struct shared_held *held[SHARED_CURRENT_MAX]; /* the highest version first */
    /* The latest replaced document that had a user whom its successor lacks, or NULL. It holds the
     * passwords that a revert needs, and is neither stored nor sent to other nodes. */
    struct shared_held *before_deletion;
};

void shared_documents_clear(struct shared_documents *documents);

/* Copies a document. Returns NULL without memory. */
struct shared_held *shared_documents_copy(struct memory *memory,
                                          const struct shared_document *document);
void shared_documents_free(struct memory *memory, struct shared_held **held);

/* Returns the current document of that version; NULL: it is not current here. */
const struct shared_held *shared_documents_find(const struct shared_documents *documents,
                                                uint64_t version);

/* Returns the change that created the document; all zero if it has none. */
struct shared_change shared_documents_change(const struct shared_document *document);

/* Returns whether a document lists the version as an ancestor. If its list is full, older versions
 * count as listed. */
bool shared_documents_replaces(const struct shared_document *document, uint64_t version);

/* Returns whether a document of that version would become current. It would not if it is current or
 * replaced, or if there are SHARED_CURRENT_MAX higher ones. */
bool shared_documents_lack(const struct shared_documents *documents, uint64_t version);

/* Fills `after` with the documents that would be current after adding `held`; NULL ends a list that
 * is not full. Changes nothing. */
void shared_documents_with(const struct shared_documents *documents, struct shared_held *held,
                           struct shared_held *after[SHARED_CURRENT_MAX]);

/* Takes ownership of a document and frees those that are no longer current, possibly itself. */
void shared_documents_take(struct shared_documents *documents, struct shared_held *held);

/* Writes the current versions, the highest first, and returns them. */
struct span shared_documents_versions(const struct shared_documents *documents,
                                      uint8_t versions[SHARED_VERSIONS_BYTES_MAX]);

#endif
