/* inbox_copy.c - sends a large inbox to a member in slices. Entries only ever leave their positions
 * or become stubs, and the ranges of the final STATE describe both. A slice therefore never needs
 * to be sent again. */
#include "mesh/durable/replicas/inbox_copy.h"

#include "mesh/durable/named.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/state_codec.h"

enum copy_kind {
    COPY_REMOTE,  /* its stage is on the peer */
    COPY_KEEPING, /* its stage is here, and is being filled */
    COPY_KEPT,    /* the handover was sent, and the stage awaits the peer's STATE */
};

struct inbox_copy {
    struct inbox_walk walk;
    struct list_node link;
    enum copy_kind kind;
    bool is_at_keeper; /* the peer has filled the stage itself */
    bool was_ready;
    uint64_t stage, stream;
    uint64_t used_ns;   /* when it was last asked for, or first ready */
    uint64_t end_bytes; /* its last full reference has arrived when the stream has popped so many */
};

static struct inbox_copy *find_copy(const struct named *named, const struct durable_peer *peer,
                                    enum copy_kind kind)
{
    for (struct inbox_walk *walk = named->walks; walk != NULL; walk = walk->next) {
        if (walk->peer != peer->instance)
            continue;
        struct inbox_copy *copy = CONTAINER_OF(walk, struct inbox_copy, walk);
        if (copy->kind == kind && copy->stream == peer->out.stream)
            return copy;
    }
    return NULL;
}

static struct inbox_copy *add_copy(struct durable *durable, struct named *named,
                                   const struct durable_peer *peer, enum copy_kind kind)
{
    struct inbox_copy *copy =
        memory_new(&durable->env.context->memory, MEMORY_INBOXES, sizeof *copy);
    require_memory(copy);
    *copy = (struct inbox_copy){.walk.peer = peer->instance,
                                .kind = kind,
                                .stage = durable_new_handle(durable),
                                .stream = peer->out.stream,
                                .used_ns = durable_now_ns(durable)};
    named_begin_walk(named, &copy->walk);
    list_append(&durable->copies.running, &copy->link);
    return copy;
}

static void free_copy(struct durable *durable, struct inbox_copy *copy)
{
    named_end_walk(&copy->walk);
    list_remove(&durable->copies.running, &copy->link);
    memory_free(&durable->env.context->memory, MEMORY_INBOXES, copy, sizeof *copy);
}

static void cancel_copy(struct durable *durable, struct inbox_copy *copy)
{
    if (copy->kind == COPY_REMOTE)
        peer_stream_send(
            durable, copy->walk.peer,
            &(struct durable_op){.type = DURABLE_SLICE, .stage = copy->stage, .is_whole = true});
    else
        inbox_stage_drop(durable, copy->walk.peer, copy->stage);
    free_copy(durable, copy);
}

static void send_slice(struct durable *durable, struct inbox_copy *copy, struct durable_peer *peer)
{
    struct memory *memory = &durable->env.context->memory;
    const struct inbox *inbox = named_inbox(durable, copy->walk.named);
    uint64_t from = copy->walk.position > inbox->first ? copy->walk.position : inbox->first;
    uint64_t end = inbox_slice_end(inbox, from, durable_slice_bytes(durable));
    size_t bytes = (durable_slice_bytes(durable) / INBOX_MESSAGE_COST + 1) * DURABLE_ENTRY_BYTES;
    uint8_t *buffer = memory_new(memory, MEMORY_INBOXES, bytes);
    struct op_writer *stream = peer_stream_bulk_writer(durable, peer);
    struct durable_op op = {.type = DURABLE_SLICE,
                            .stage = copy->stage,
                            .is_whole = copy->walk.position == 0,
                            .number = inbox->first,
                            .last = end - 1};
    struct writer rows;
    require_memory(buffer);
    writer_init(&rows, buffer, bytes);
    op.entries = state_codec_write_entries(durable, copy->walk.named, from, end, stream, &rows);
    op_stream_write(stream, &op);
    memory_free(memory, MEMORY_INBOXES, buffer, bytes);
    copy->walk.position = end;
}

/* Returns the position below which the peer's replica has all entries by the time that it reads
 * the next operation of its stream, or 0 if it is no holder. */
static uint64_t replicated_end(const struct named *named, const struct durable_peer *peer)
{
    for (uint32_t i = 0; named->session != NULL && i < named->host.holder_count; i++) {
        const struct holder *holder = &named->host.holders[i];
        if (holder->peer == peer && holder->ticket != 0 && holder->ticket >= peer->out.first_ticket)
            return named->host.replicated.position;
    }
    return 0;
}

/* Lets a holder take the next slice from its replica. Returns false if that lacks the slice. A
 * reference is too small for the window to pace it, so a full one awaits its acknowledgment. */
static bool send_reference(struct durable *durable, struct inbox_copy *copy,
                           struct durable_peer *peer)
{
    enum { BYTES_PER_ENTRY = 4 }; /* a slice of the usual size then has ENTRIES_AT_ONCE */
    struct named *named = copy->walk.named;
    const struct inbox *inbox = named_inbox(durable, named);
    uint64_t from = copy->walk.position > inbox->first ? copy->walk.position : inbox->first;
    uint64_t end = replicated_end(named, peer);
    uint64_t limit = from + durable_slice_bytes(durable) / BYTES_PER_ENTRY;
    if (end <= from)
        return false;
    end = end < limit ? end : limit;
    op_stream_write(peer_stream_writer(durable, peer, false),
                    &(struct durable_op){.type = DURABLE_SLICE,
                                         .handle = named->handle,
                                         .stage = copy->stage,
                                         .is_whole = copy->walk.position == 0,
                                         .number = inbox->first,
                                         .last = end - 1});
    copy->walk.position = end;
    if (end == limit)
        copy->end_bytes = peer->out.ops.popped_bytes + peer->out.ops.bytes;
    return true;
}

/* Adds entries to the stage on this node. */
static void keep_entries(struct durable *durable, struct inbox_copy *copy, bool needs_all)
{
    const struct inbox *inbox = named_inbox(durable, copy->walk.named);
    struct inbox_stage *stage = inbox_stage_find(durable, copy->walk.peer, copy->stage);
    if (stage == NULL || copy->walk.position != stage->inbox.next)
        stage = inbox_stage_new(durable, copy->walk.peer, copy->stage);
    struct inbox *kept = &stage->inbox;
    while (kept->count > 0 && kept->first < inbox->first)
        inbox_settle(&durable->emitter->store, kept, kept->first);
    uint64_t at = kept->next > inbox->first ? kept->next : inbox->first;
    for (; at < inbox->next && (needs_all || durable_admit_entry(durable)); at++)
        inbox_stage_share(durable, stage, inbox, at);
    inbox_skip_to(&durable->emitter->store, kept, at);
    copy->walk.position = at;
}

/* Returns whether the rest fits into the STATE. */
static bool advance_copy(struct durable *durable, struct inbox_copy *copy,
                         struct durable_peer *peer)
{
    const struct inbox *inbox = named_inbox(durable, copy->walk.named);
    if (copy->kind == COPY_KEEPING)
        keep_entries(durable, copy, false);
    while (!durable_fits_step(durable, inbox, copy->walk.position)) {
        if (copy->kind != COPY_REMOTE || peer->out.ops.popped_bytes < copy->end_bytes)
            return false;
        if (send_reference(durable, copy, peer))
            continue;
        if (!peer_stream_has_bulk_space(durable, peer))
            return false;
        send_slice(durable, copy, peer);
    }
    return true;
}

static bool prepare_copy(struct durable *durable, struct named *named, struct durable_peer *peer,
                         enum copy_kind kind)
{
    if (durable_fits_step(durable, named_inbox(durable, named), 0))
        return true;
    struct inbox_copy *copy = find_copy(named, peer, kind);
    if (copy == NULL)
        copy = add_copy(durable, named, peer, kind);
    copy->used_ns = durable_now_ns(durable);
    return advance_copy(durable, copy, peer);
}

bool inbox_copy_prepare(struct durable *durable, struct named *named, struct durable_peer *peer)
{
    return prepare_copy(durable, named, peer, COPY_REMOTE);
}

bool inbox_copy_prepare_kept(struct durable *durable, struct named *named,
                             struct durable_peer *peer)
{
    return prepare_copy(durable, named, peer, COPY_KEEPING);
}

bool inbox_copy_exists(const struct named *named, const struct durable_peer *peer)
{
    return find_copy(named, peer, COPY_REMOTE) != NULL;
}

void inbox_copy_write(struct durable *durable, struct named *named, struct op_writer *writer,
                      const struct state_cursor *since, uint8_t rank,
                      enum durable_transfer transfer)
{
    const struct durable_peer *peer =
        named->walks == NULL ? NULL : durable_peer_of(durable, writer->peer);
    struct state_cursor rest = *since;
    struct state_prefix prefix = {0};
    struct inbox_copy *copy = peer == NULL ? NULL : find_copy(named, peer, COPY_REMOTE);
    if (copy != NULL && since->record == 0 && copy->walk.position != 0) {
        rest.position = copy->walk.position;
        prefix.stage = copy->stage;
        free_copy(durable, copy);
    }
    copy = peer == NULL ? NULL : find_copy(named, peer, COPY_KEEPING);
    if (copy != NULL && transfer == DURABLE_HANDOVER) {
        keep_entries(durable, copy, true);
        copy->kind = COPY_KEPT;
        copy->used_ns = durable_now_ns(durable);
        prefix.kept_stage = copy->stage;
    }
    state_codec_write_rest(durable, named, writer, &rest, rank, transfer, prefix);
}

void inbox_copy_note_kept(struct durable *durable, struct named *named, uint64_t stage)
{
    struct inbox_copy *copy = add_copy(durable, named, named->replica.source, COPY_REMOTE);
    copy->stage = stage;
    copy->walk.position = named->replica.inbox.next;
    copy->is_at_keeper = true;
}

struct durable_peer *inbox_copy_keeper(const struct durable *durable, const struct named *named)
{
    for (const struct inbox_walk *walk = named->walks; walk != NULL; walk = walk->next) {
        struct durable_peer *peer = durable_peer_of(durable, walk->peer);
        const struct inbox_copy *copy = peer == NULL ? NULL : find_copy(named, peer, COPY_REMOTE);
        if (copy != NULL && copy->is_at_keeper)
            return peer;
    }
    return NULL;
}

static bool is_useless(const struct durable *durable, const struct inbox_copy *copy,
                       const struct durable_peer *peer)
{
    /* A keeper drops its stage when it is released, so only the first placement can use that. */
    if (copy->is_at_keeper && copy->walk.named->session != NULL)
        return true;
    if (copy->kind != COPY_KEPT && copy->stream != peer->out.stream)
        return true;
    return (copy->was_ready || copy->kind == COPY_KEPT) &&
           durable_now_ns(durable) - copy->used_ns >= COPY_UNUSED_MS * MS_NS;
}

void inbox_copy_update(struct durable *durable)
{
    struct list_node *next;
    for (struct list_node *at = durable->copies.running.first; at != NULL; at = next) {
        struct inbox_copy *copy = CONTAINER_OF(at, struct inbox_copy, link);
        struct durable_peer *peer = durable_peer_of(durable, copy->walk.peer);
        struct named *named = copy->walk.named;
        next = at->next;
        if (named == NULL || peer == NULL || is_useless(durable, copy, peer)) {
            cancel_copy(durable, copy);
        } else if (copy->kind != COPY_KEPT &&
                   (copy->kind != COPY_REMOTE || peer_stream_has_bulk_space(durable, peer)) &&
                   advance_copy(durable, copy, peer) && !copy->was_ready) {
            copy->was_ready = true;
            copy->used_ns = durable_now_ns(durable);
            if (named->session != NULL)
                durable_arm(durable, &named->timer, copy->used_ns);
        }
    }
}

void inbox_copy_clear(struct durable *durable)
{
    while (durable->copies.running.first != NULL)
        free_copy(durable, CONTAINER_OF(durable->copies.running.first, struct inbox_copy, link));
}
