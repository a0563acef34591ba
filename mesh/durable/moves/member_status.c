/* member_status.c - the entry has the kind of names. Its path is a letter and the node's
 * instance. */
#include "mesh/durable/moves/member_status.h"

#include "mesh/durable/durable_state.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/sessions/session_capacity.h"
#include "proto/entry_letters.h"

enum {
    PATH_BYTES = SESSION_NAMES_NODE_BYTES,
    WORDS = sizeof(struct member_status) / sizeof(uint32_t),
    CAPACITY_STEP_PERMILLE = 10, /* so that ordinary traffic does not change the entry */
};

static struct directory_entry entry_of(uint64_t instance, uint8_t path[PATH_BYTES])
{
    return session_names_node_entry(instance, LETTER_STATUS, instance, path);
}

uint64_t member_status_capacity_ppm(const struct durable *durable)
{
    const struct context *context = durable->env.context;
    uint64_t bytes =
        context->memory.used[MEMORY_INBOXES] - durable->emitter->store.pool.spare_bytes;
    uint64_t of_memory = bytes * PPM / context->config->inbox_memory_max;
    uint64_t of_table =
        session_capacity_hosted(durable->env.sessions) * PPM / context->config->sessions_max;
    return of_memory > of_table ? of_memory : of_table;
}

void member_status_init(struct durable *durable, void (*review)(struct deadline *due))
{
    durable->status.timer = deadline_make(review, durable);
}

void member_status_clear(struct durable *durable)
{
    timer_wheel_cancel(durable->env.context->deadlines, &durable->status.timer);
}

void member_status_review_in(struct durable *durable, uint64_t ms)
{
    durable_arm(durable, &durable->status.timer, durable_now_ns(durable) + ms * MS_NS);
}

void member_status_enter_state(struct durable *durable, uint32_t state)
{
    durable->status.own.state = state;
}

void member_status_note_names(struct durable *durable)
{
    if (!durable->status.has_seen_names)
        member_status_review_in(durable, 0);
    durable->status.has_seen_names = true;
}

void member_status_count_push(struct durable *durable)
{
    durable->status.own.moved[LOAD_OFFLINE]++;
}

static bool is_needed(const struct durable *durable)
{
    return durable->status.has_seen_names || durable->table.named.count > 0 ||
           durable->status.own.round != 0 || member_status_is_stopping(&durable->status.own) ||
           durable->status.next_ns != 0;
}

void member_status_publish(struct durable *durable)
{
    struct member_status *own = &durable->status.own, *published = &durable->status.published;
    uint8_t path[PATH_BYTES], value[sizeof *own];
    uint32_t words[WORDS];
    struct writer writer;
    if (!is_needed(durable))
        return;
    if (durable_now_ns(durable) >= durable->status.next_ns || own->state != published->state ||
        own->round_state != published->round_state || own->is_adopting != published->is_adopting) {
        uint32_t permille = (uint32_t)(member_status_capacity_ppm(durable) / 1000);
        own->capacity_permille = permille - permille % CAPACITY_STEP_PERMILLE;
        own->sessions_max = durable->env.context->config->sessions_max;
        own->is_full = !session_capacity_has_room(durable->env.sessions);
        own->has_overflow = durable->table.overflow > 0;
        memcpy(words, own, sizeof words);
        writer_init(&writer, value, sizeof value);
        for (int i = 0; i < WORDS; i++)
            writer_u32(&writer, words[i]);
        struct directory_entry entry = entry_of(durable->env.context->instance, path);
        entry.value = span_of(value, sizeof value);
        if (directory_put(durable->env.directory, &entry) == ERROR_OK)
            *published = *own;
        durable->status.next_ns = durable_now_ns(durable) + STATUS_PUBLISH_MS * MS_NS;
    }
    durable_arm(durable, &durable->status.timer, durable->status.next_ns);
}

void member_status_report_adopting(struct durable *durable, bool is_adopting)
{
    if (durable->status.own.is_adopting == is_adopting)
        return;
    durable->status.own.is_adopting = is_adopting;
    member_status_publish(durable);
}

void member_status_read(struct durable *durable, const struct handler *handler)
{
    struct span path = handler_index_path(handler), value = handler_index_value(handler);
    uint32_t words[WORDS];
    struct reader reader;
    if (path.bytes != PATH_BYTES || path.data[0] != LETTER_STATUS || value.bytes < sizeof words)
        return;
    struct durable_peer *peer = durable_peer_of(durable, handler->shard->writer);
    if (peer == NULL)
        return;
    const struct member_status before = peer->status;
    reader_init(&reader, value);
    for (int i = 0; i < WORDS; i++)
        words[i] = reader_u32(&reader);
    memcpy(&peer->status, words, sizeof words);
    if (peer->status.state == STATUS_LEAVING && before.state != STATUS_LEAVING) {
        replicator_peers_changed(&durable->replicator);
        durable_request_update(durable);
    }
    if (peer->status.round != before.round || peer->status.round_state != before.round_state)
        member_status_review_in(durable, 0);
}

void member_status_load(struct durable *durable, const struct durable_peer *peer)
{
    uint8_t path[PATH_BYTES];
    const struct handler *handler =
        directory_first_name(durable->env.directory, entry_of(peer->instance, path).path);
    if (handler != NULL)
        member_status_read(durable, handler);
}

bool member_status_is_staying(const struct durable_peer *peer)
{
    return peer->is_member && peer->status.state != STATUS_LEAVING;
}

const struct durable_peer *member_status_next_adopter(const struct durable *durable, uint32_t *slot)
{
    const struct durable_peer *peer = slots_next(&durable->peers.all, slot);
    while (peer != NULL && !(peer->is_member && peer->status.is_adopting))
        peer = slots_next(&durable->peers.all, slot);
    return peer;
}
