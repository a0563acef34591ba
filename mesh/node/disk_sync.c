/* disk_sync.c - a held message is stored with its encoded fields and its body. */
#include "mesh/node/disk_sync.h"

#include "mesh/node/context.h"

struct held_message {
    struct list_node in_held;
    uint64_t batch, peer;
    size_t bytes; /* of this allocation */
    struct outgoing message;
    uint8_t data[];
};

static struct held_message *oldest_held(const struct context *context)
{
    struct list_node *first = context->disk.held.first;
    return first == NULL ? NULL : CONTAINER_OF(first, struct held_message, in_held);
}

static void free_held(struct context *context, struct held_message *held)
{
    list_remove(&context->disk.held, &held->in_held);
    memory_free(&context->memory, MEMORY_QUEUES, held, held->bytes);
}

void disk_sync_clear(struct context *context)
{
    struct held_message *held;
    while ((held = oldest_held(context)) != NULL)
        free_held(context, held);
}

static bool is_pending(const struct context *context, enum mesh_file file)
{
    return context->disk.files[file].is_awaited ||
           context->disk.files[file].synced < context->disk.files[file].sealed;
}

uint64_t disk_sync_delay_ns(const struct context *context, enum mesh_file file)
{
    return is_pending(context, file) ? context->now_ns - context->disk.files[file].progress_ns : 0;
}

uint64_t disk_sync_force(struct context *context, enum mesh_file file)
{
    if (!context->config->persists_topics)
        return 0;
    if (!is_pending(context, file))
        context->disk.files[file].progress_ns = context->now_ns;
    context->disk.files[file].is_awaited = true;
    return context->disk.files[file].sealed + 1;
}

uint64_t disk_sync_request(struct context *context, enum mesh_file file)
{
    return context_syncs_writes(context) ? disk_sync_force(context, file) : 0;
}

bool disk_sync_is_done(const struct context *context, enum mesh_file file, uint64_t batch)
{
    return batch <= context->disk.files[file].synced;
}

uint64_t disk_sync_track(struct context *context, enum mesh_file file,
                         struct disk_progress *progress, uint64_t value)
{
    if (!context->config->syncs_always)
        return progress->synced = value;
    return disk_sync_track_forced(context, file, progress, value);
}

uint64_t disk_sync_track_forced(struct context *context, enum mesh_file file,
                                struct disk_progress *progress, uint64_t value)
{
    bool is_new = true;
    for (int i = 0; i < 2; i++) {
        if (progress->pending[i].value > progress->synced &&
            disk_sync_is_done(context, file, progress->pending[i].batch))
            progress->synced = progress->pending[i].value;
        is_new = is_new && value > progress->pending[i].value;
    }
    if (is_new) {
        uint64_t batch = disk_sync_force(context, file);
        progress->pending[batch % 2].batch = batch;
        progress->pending[batch % 2].value = value;
    }
    return progress->synced;
}

void disk_sync_send(struct context *context, uint64_t peer, const struct outgoing *message)
{
    if (!context->config->syncs_always) {
        (void)links_send(context->links, peer, message);
        return;
    }
    size_t fields_bytes = schema_measure(message->schema, message->fields);
    size_t bytes = sizeof(struct held_message) + fields_bytes + message->body.bytes;
    struct held_message *held =
        disk_sync_is_failing(context) ? NULL : memory_new(&context->memory, MEMORY_QUEUES, bytes);
    if (held == NULL)
        return; /* the peer asks again, or reports an unknown outcome */
    struct writer writer;
    writer_init(&writer, held->data, fields_bytes + message->body.bytes);
    schema_encode(message->schema, message->fields, &writer);
    writer_span(&writer, message->body);
    held->batch = disk_sync_force(context, MESH_FILE_TOPICS);
    held->peer = peer;
    held->bytes = bytes;
    held->message =
        (struct outgoing){.kind = message->kind,
                          .flags = message->flags,
                          .correlation = message->correlation,
                          .encoded_fields = span_of(held->data, fields_bytes),
                          .body = span_of(held->data + fields_bytes, message->body.bytes),
                          .is_copied = true};
    list_append(&context->disk.held, &held->in_held);
}

bool disk_sync_is_failing(const struct context *context)
{
    return context->config->syncs_always &&
           context->counters[COUNTER_topics_file_unsaved_seconds] > 0;
}

bool disk_sync_refuses_writes(const struct context *context)
{
    return context->counters[COUNTER_topics_file_unsaved_seconds] > 0 &&
           context_syncs_writes(context);
}

uint64_t disk_sync_seal(struct context *context, enum mesh_file file)
{
    context->disk.files[file].sealed += context->disk.files[file].is_awaited;
    context->disk.files[file].is_awaited = false;
    return context->disk.files[file].sealed;
}

void disk_sync_complete(struct context *context, enum mesh_file file, uint64_t batch)
{
    struct held_message *held;
    require(batch >= context->disk.files[file].synced && batch <= context->disk.files[file].sealed);
    context->disk.files[file].synced = batch;
    context->disk.files[file].progress_ns = context->now_ns;
    while ((held = oldest_held(context)) != NULL &&
           disk_sync_is_done(context, MESH_FILE_TOPICS, held->batch)) {
        (void)links_send(context->links, held->peer, &held->message);
        free_held(context, held);
    }
}
