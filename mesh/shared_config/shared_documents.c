/* shared_documents.c - ancestry and ordering of shared documents.
 *
 * (SD1) no current document is an ancestor of another one
 * (SD2) they are sorted, the highest version first */
#include "mesh/shared_config/shared_documents.h"

#include "mesh/shared_config/shared_index.h"
#include "mesh/shared_config/shared_versions.h"

void shared_documents_clear(struct shared_documents *documents)
{
    for (uint32_t i = 0; i < documents->count; i++)
        shared_documents_free(documents->memory, &documents->held[i]);
    shared_documents_free(documents->memory, &documents->before_deletion);
    documents->count = 0;
}

struct shared_held *shared_documents_copy(struct memory *memory,
                                          const struct shared_document *document)
{
    size_t bytes = 4 + schema_measure(&shared_document_schema, document);
    struct shared_held *held = memory_new(memory, MEMORY_TABLES, sizeof *held + bytes);
    struct writer writer;
    enum error error;
    if (held == NULL)
        return NULL;
    held->group_bytes = bytes;
    writer_init(&writer, held->group, bytes);
    schema_group_encode(&shared_document_schema, document, &writer);
    struct span group = span_of(held->group, bytes);
    require(schema_group_next(&shared_document_schema, &group, &held->document, &error));
    return held;
}

void shared_documents_free(struct memory *memory, struct shared_held **held)
{
    if (*held != NULL)
        memory_free(memory, MEMORY_TABLES, *held, sizeof **held + (*held)->group_bytes);
    *held = NULL;
}

const struct shared_held *shared_documents_find(const struct shared_documents *documents,
                                                uint64_t version)
{
    for (uint32_t i = 0; i < documents->count; i++) {
        if (documents->held[i]->document.version == version)
            return documents->held[i];
    }
    return NULL;
}

struct shared_change shared_documents_change(const struct shared_document *document)
{
    struct span changes = document->changes;
    struct shared_change change;
    enum error error;
    if (!schema_group_next(&shared_change_schema, &changes, &change, &error))
        change = (struct shared_change){0};
    return change;
}

bool shared_documents_replaces(const struct shared_document *document, uint64_t version)
{
    struct span ancestors = document->ancestors;
    size_t count = shared_versions_count(ancestors);
    size_t rank = shared_versions_rank(ancestors, version);
    return (rank < count && shared_versions_at(ancestors, rank) == version) ||
           (rank == 0 && count == SHARED_ANCESTORS_MAX);
}

bool shared_documents_lack(const struct shared_documents *documents, uint64_t version)
{
    uint32_t higher = 0;
    for (uint32_t i = 0; i < documents->count; i++) {
        const struct shared_document *document = &documents->held[i]->document;
        if (document->version == version || shared_documents_replaces(document, version))
            return false;
        higher += document->version > version;
    }
    return higher < SHARED_CURRENT_MAX;
}

void shared_documents_with(const struct shared_documents *documents, struct shared_held *held,
                           struct shared_held *after[SHARED_CURRENT_MAX])
{
    uint32_t count = 0;
    bool is_new = shared_documents_lack(documents, held->document.version);
    for (uint32_t i = 0; i < documents->count && count < SHARED_CURRENT_MAX; i++) {
        struct shared_held *other = documents->held[i];
        if (is_new && other->document.version < held->document.version) {
            after[count++] = held;
            is_new = false;
        }
        bool is_replaced = shared_documents_replaces(&held->document, other->document.version);
        if (!is_replaced && count < SHARED_CURRENT_MAX)
            after[count++] = other;
    }
    if (is_new && count < SHARED_CURRENT_MAX)
        after[count++] = held;
    if (count < SHARED_CURRENT_MAX)
        after[count] = NULL;
}

static bool is_among(struct shared_held *const after[SHARED_CURRENT_MAX],
                     const struct shared_held *held)
{
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX && after[i] != NULL; i++) {
        if (after[i] == held)
            return true;
    }
    return false;
}

static bool deletes_user(struct memory *memory, struct span old, struct span text)
{
    struct shared_line line = {0}, found;
    struct shared_index index;
    bool deletes = false;
    shared_index_init(&index, memory, text);
    for (bool has_index = shared_index_fill(&index);
         has_index && !deletes && shared_text_next(&old, &line);)
        deletes = line.kind == SHARED_LINE_USER && line.proof.bytes > 0 &&
                  !shared_index_find(&index, line.kind, line.name, &found);
    shared_index_clear(&index);
    return deletes;
}

void shared_documents_take(struct shared_documents *documents, struct shared_held *held)
{
    struct shared_held *after[SHARED_CURRENT_MAX] = {NULL};
    shared_documents_with(documents, held, after);
    for (uint32_t i = 0; i < documents->count; i++) {
        struct shared_held *old = documents->held[i];
        if (is_among(after, old))
            continue;
        if (deletes_user(documents->memory, old->document.text, held->document.text)) {
            shared_documents_free(documents->memory, &documents->before_deletion);
            documents->before_deletion = old;
        } else {
            shared_documents_free(documents->memory, &old);
        }
    }
    if (!is_among(after, held))
        shared_documents_free(documents->memory, &held);
    documents->count = 0;
    while (documents->count < SHARED_CURRENT_MAX && after[documents->count] != NULL) {
        documents->held[documents->count] = after[documents->count];
        documents->count++;
    }
}

struct span shared_documents_versions(const struct shared_documents *documents,
                                      uint8_t versions[SHARED_VERSIONS_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, versions, SHARED_VERSIONS_BYTES_MAX);
    for (uint32_t i = 0; i < documents->count; i++)
        writer_u64(&writer, documents->held[i]->document.version);
    return span_of(versions, SHARED_VERSIONS_BYTES_MAX - writer.left);
}
