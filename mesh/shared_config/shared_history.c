/* shared_history.c - joins the ancestors and change logs of the replaced documents. */
#include "mesh/shared_config/shared_history.h"

#include "mesh/shared_config/shared_versions.h"

/* A list of versions or changes that is being merged, newest first. */
struct run {
    struct span rest;
    uint64_t version;   /* the next one; 0: the end */
    struct span change; /* its group */
};

/* Returns the run with the highest version, or NULL at the end of all. */
static struct run *run_highest(struct run *runs, size_t count)
{
    struct run *highest = NULL;
    for (size_t i = 0; i < count; i++) {
        if (runs[i].version != 0 && (highest == NULL || runs[i].version > highest->version))
            highest = &runs[i];
    }
    return highest;
}

static void ancestor_next(struct run *run)
{
    size_t left = shared_versions_count(run->rest);
    run->version = left == 0 ? 0 : shared_versions_at(run->rest, left - 1);
    run->rest.bytes = left == 0 ? 0 : (left - 1) * SHARED_VERSION_BYTES;
}

/* Merges the replaced versions and their ancestors without duplicates; the oldest may not fit. */
static struct span ancestors_join(const struct shared_draft *draft,
                                  uint8_t buffer[SHARED_ANCESTORS_BYTES_MAX])
{
    struct run runs[SHARED_CURRENT_MAX] = {0}, *run;
    size_t at = SHARED_ANCESTORS_BYTES_MAX;
    uint64_t last = 0;
    for (size_t i = 0; i < draft->replaced_count; i++) {
        runs[i].version = draft->replaced[i]->document.version; /* higher than its ancestors */
        runs[i].rest = draft->replaced[i]->document.ancestors;
    }
    while (at > 0 && (run = run_highest(runs, draft->replaced_count)) != NULL) {
        if (run->version != last) {
            struct writer writer;
            at -= SHARED_VERSION_BYTES;
            writer_init(&writer, &buffer[at], SHARED_VERSION_BYTES);
            writer_u64(&writer, run->version);
        }
        last = run->version;
        ancestor_next(run);
    }
    return span_of(&buffer[at], SHARED_ANCESTORS_BYTES_MAX - at);
}

static void change_next(struct run *run)
{
    struct shared_change change;
    struct span before = run->rest;
    enum error error;
    bool is_there = schema_group_next(&shared_change_schema, &run->rest, &change, &error);
    run->version = is_there ? change.version : 0;
    run->change = span_of(before.data, before.bytes - run->rest.bytes);
}

/* Writes the new change, then those of the replaced documents, newest first. The oldest are omitted
 * if they do not fit. */
static struct span changes_join(const struct shared_draft *draft,
                                const struct shared_change *change, uint8_t *buffer)
{
    struct run runs[SHARED_CURRENT_MAX] = {0}, *run;
    struct writer writer;
    uint64_t last = 0;
    writer_init(&writer, buffer, SHARED_CHANGES_BYTES_MAX);
    schema_group_encode(&shared_change_schema, change, &writer);
    for (size_t i = 0; i < draft->replaced_count; i++) {
        runs[i].rest = draft->replaced[i]->document.changes;
        change_next(&runs[i]);
    }
    while ((run = run_highest(runs, draft->replaced_count)) != NULL &&
           run->change.bytes <= writer.left) {
        if (run->version != last)
            writer_span(&writer, run->change);
        last = run->version;
        change_next(run);
    }
    return span_of(buffer, SHARED_CHANGES_BYTES_MAX - writer.left);
}

struct shared_held *shared_history_extend(struct memory *memory, const struct shared_draft *draft,
                                          struct shared_change change)
{
    const size_t bytes = SHARED_ANCESTORS_BYTES_MAX + SHARED_CHANGES_BYTES_MAX;
    uint8_t *buffer = memory_new(memory, MEMORY_QUEUES, bytes);
    if (buffer == NULL)
        return NULL;
    struct shared_document document = {.text = draft->text,
                                       .ancestors = ancestors_join(draft, buffer)};
    change.version = document.version = shared_versions_make(document.ancestors, document.text);
    document.changes = changes_join(draft, &change, buffer + SHARED_ANCESTORS_BYTES_MAX);
    struct shared_held *held = shared_documents_copy(memory, &document);
    memory_free(memory, MEMORY_QUEUES, buffer, bytes);
    return held;
}
