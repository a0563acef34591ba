/* mark_expiry.c - a pin is a directory entry with the kind of names, whose path is a letter and the
 * origin. Sweeps run only while there are pins, or marks of nodes that are not members. */
#include "mesh/durable/host/mark_expiry.h"

#include "mesh/durable/name_index.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/service_base/lost_nodes.h"
#include "proto/entry_letters.h"

enum {
    RETURNING_MAX = 8, /* .. unless so many have failed since, as with preemptible machines */
    SLICE_WORK = 4096, /* sessions, marks and inbox entries: about a millisecond */
    PAUSE_MIN_MS = 1000,
    PAUSE_MAX_MS = MARK_PIN_S * 1000 / 3, /* pins are made and renewed well before others expire */
    WORK_PER_PAUSE_MS = 100,              /* sweeps take less than 1% of the time */
};

struct pin {
    struct list_node link;
    uint64_t origin;
    uint32_t expires_s;
    uint32_t returns_until_s; /* 0: the node is not expected back */
};

static uint32_t now_s(const struct durable *durable)
{
    return (uint32_t)(durable_now_ns(durable) / (1000 * MS_NS));
}

/* ---- pins ---- */

static bool is_member(const struct durable *durable, uint64_t origin)
{
    return peers_find(durable->env.peers, origin) != NULL;
}

static bool is_pinned(const struct durable *durable, uint64_t origin)
{
    uint8_t bytes[SESSION_NAMES_NODE_BYTES];
    const struct handler *at = directory_first_name(
        durable->env.directory,
        session_names_node_entry(durable->env.context->instance, LETTER_ORIGIN, origin, bytes)
            .path);
    for (; at != NULL; at = handler_index_next_name(at)) {
        if (at->shard->visibility == SHARD_LIVE)
            return true;
    }
    return false;
}

/* Records whether every node is a member. One that has drained is not expected back, but may have
 * kept its file, so the settings must say how many nodes there are. */
static void review_members(struct durable *durable, bool has_lost_one)
{
    const struct mesh_config *config = durable->env.context->config;
    struct mark_expiry *expiry = &durable->mark_expiry;
    uint32_t nodes =
        config->expect > config->min_members ? config->expect : 2 * config->min_members - 1;
    bool is_whole = !has_lost_one && durable->env.peers->count >= nodes &&
                    lost_nodes_first_expected(&durable->env) == 0;
    if (is_whole != expiry->is_whole || expiry->held_until_s == 0)
        expiry->held_until_s = now_s(durable) + (is_whole ? MARK_REUNION_S : MARK_ABSENCE_S);
    expiry->is_whole = is_whole;
}

static bool holds_all_marks(const struct durable *durable)
{
    return durable->quorum.is_majority && now_s(durable) < durable->mark_expiry.held_until_s;
}

bool mark_expiry_is_kept(const struct durable *durable, uint64_t origin)
{
    return holds_all_marks(durable) || is_member(durable, origin) || is_pinned(durable, origin);
}

static struct pin *pin_at(struct list_node *node)
{
    return LIST_ITEM(node, struct pin, link);
}

/* Makes or renews a pin. Returns NULL without memory; the pins of other nodes then have to do. */
static struct pin *pin_origin(struct durable *durable, uint64_t origin)
{
    struct memory *memory = &durable->env.context->memory;
    struct pin *pin = pin_at(durable->mark_expiry.pins.last);
    while (pin != NULL && pin->origin != origin)
        pin = pin_at(pin->link.previous);
    if (pin == NULL) {
        uint8_t path[SESSION_NAMES_NODE_BYTES];
        const struct directory_entry entry =
            session_names_node_entry(durable->env.context->instance, LETTER_ORIGIN, origin, path);
        pin = memory_new(memory, MEMORY_TABLES, sizeof *pin);
        if (pin == NULL || directory_put(durable->env.directory, &entry) != ERROR_OK) {
            memory_free(memory, MEMORY_TABLES, pin, sizeof *pin);
            return NULL;
        }
        pin->origin = origin;
        list_append(&durable->mark_expiry.pins, &pin->link);
    }
    pin->expires_s = now_s(durable) + MARK_PIN_S;
    return pin;
}

static void free_pin(struct durable *durable, struct pin *pin)
{
    list_remove(&durable->mark_expiry.pins, &pin->link);
    memory_free(&durable->env.context->memory, MEMORY_TABLES, pin, sizeof *pin);
}

static void expire_pins(struct durable *durable)
{
    struct pin *older;
    uint32_t returning = 0;
    for (struct pin *pin = pin_at(durable->mark_expiry.pins.last); pin != NULL; pin = older) {
        older = pin_at(pin->link.previous);
        bool may_return = pin->returns_until_s > now_s(durable) &&
                          !is_member(durable, pin->origin) && returning++ < RETURNING_MAX;
        if (may_return || pin->expires_s > now_s(durable))
            continue;
        uint8_t path[SESSION_NAMES_NODE_BYTES];
        const struct directory_entry entry = session_names_node_entry(
            durable->env.context->instance, LETTER_ORIGIN, pin->origin, path);
        directory_delete(durable->env.directory, &entry);
        free_pin(durable, pin);
    }
}

static void pin_intent(struct durable *durable, uint64_t origin)
{
    durable->mark_expiry.work++;
    if (origin != 0 && !is_member(durable, origin))
        (void)pin_origin(durable, origin);
}

/* ---- the sweep ---- */

/* After a restart of the whole cluster, the nodes that have yet to start pin nothing, although
 * their files may hold unanswered messages. */
static bool knows_all_pins(const struct durable *durable)
{
    const struct context *context = durable->env.context;
    bool awaits_files = context->config->persists_topics && !durable->sync.has_joined_established &&
                        durable_now_ns(durable) - durable->node.restored_ns <
                            context->config->topics_wait_ms * MS_NS;
    return durable->node.stage != DURABLE_STARTING && durable->sync.phase == SYNC_DONE &&
           !awaits_files;
}

/* If a former host of the session returns, its inbox is merged by these marks. They therefore
 * outlast the messages that it may have. Returns false if the next slice must continue.
 *   owner  identifies the inbox, whose slot may have another one by then */
static bool keep_queued_origins(struct durable *durable, struct inbox *inbox, uint64_t owner)
{
    struct mark_expiry *expiry = &durable->mark_expiry;
    bool continues = expiry->owner == owner && expiry->position > inbox->first &&
                     expiry->position <= inbox->next;
    uint64_t at = continues ? expiry->position : inbox->first, last = 0;
    expiry->position = inbox->next - at > ENTRIES_AT_ONCE ? at + ENTRIES_AT_ONCE : inbox->next;
    expiry->owner = expiry->position < inbox->next ? owner : 0;
    expiry->work += expiry->position - at;
    for (; at < expiry->position; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || entry->message == NULL)
            continue;
        struct mark *of_group =
            entry->group == 0 ? NULL
                              : marks_find(&inbox->marks, marks_group_origin(entry->message->origin,
                                                                             entry->group));
        if (of_group != NULL)
            of_group->expires_s = now_s(durable) + MARK_RETRIES_S;
        if (entry->message->origin == last)
            continue;
        last = entry->message->origin;
        struct mark *mark = marks_find(&inbox->marks, last);
        if (mark != NULL && !is_member(durable, last))
            mark->expires_s = now_s(durable) + MARK_QUEUED_S;
    }
    return expiry->owner == 0;
}

static void sweep_marks(struct durable *durable, struct marks *marks)
{
    bool may_expire = knows_all_pins(durable);
    uint32_t soon_s = now_s(durable) + MARK_UNKNOWN_S;
    durable->mark_expiry.work += marks->count;
    for (uint32_t i = 0; i < marks->count; i++) {
        struct mark *mark = &marks->all[i];
        if (is_member(durable, mark->origin)) {
            mark->expires_s = 0;
            continue;
        }
        durable->mark_expiry.needs_sweep = true;
        if (mark->expires_s > soon_s)
            continue;
        if (!may_expire || is_pinned(durable, mark->origin))
            mark->expires_s = 0;
        else if (mark->expires_s == 0)
            mark->expires_s = mark->seq == 0 ? now_s(durable) + MARK_RETRIES_S : soon_s;
    }
    if (!holds_all_marks(durable))
        marks_expire(marks, &durable->env.context->memory, now_s(durable));
}

static void sweep_recipient(struct durable *durable, struct recipient *recipient)
{
    for (struct list_node *at = recipient->keys.first; at != NULL; at = at->next)
        pin_intent(durable, CONTAINER_OF(at, struct window_key, of_recipient)->origin);
    sweep_marks(durable, &recipient->inbox.marks);
}

/* An adopter repeats hints with their original identity. */
static void pin_hints(struct durable *durable, const struct inbox *inbox)
{
    uint64_t last = 0;
    durable->mark_expiry.work += inbox->next - inbox->first;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && entry->message != NULL && entry->message->origin != last)
            pin_intent(durable, last = entry->message->origin);
    }
}

static void sweep_replica(struct durable *durable, struct replica_part *replica)
{
    struct reader intents, intent;
    for (reader_init(&intents, replica->intents); intents.left >= DURABLE_INTENT_BYTES;) {
        reader_init(&intent, reader_span(&intents, DURABLE_INTENT_BYTES));
        (void)reader_u64(&intent); /* its key */
        pin_intent(durable, reader_u64(&intent));
    }
    sweep_marks(durable, &replica->inbox.marks);
}

/* Sweeps one session or replica. Returns false if none is left. */
static bool sweep_next(struct durable *durable)
{
    struct mark_expiry *expiry = &durable->mark_expiry;
    expiry->work++;
    if (expiry->session_slot < sessions_used(durable->env.sessions)) {
        struct recipient *recipient = durable->emitter->recipients.by_slot[expiry->session_slot++];
        if (recipient != NULL &&
            !keep_queued_origins(durable, &recipient->inbox, recipient->number))
            expiry->session_slot--;
        else if (recipient != NULL)
            sweep_recipient(durable, recipient);
        return true;
    }
    struct named *named = slots_next(&durable->table.named, &expiry->named_slot);
    if (named == NULL || named->session != NULL)
        return named != NULL;
    if (name_index_is_queue(&named->key))
        pin_hints(durable, &named->replica.inbox);
    else if (keep_queued_origins(durable, &named->replica.inbox, named->handle))
        sweep_replica(durable, &named->replica);
    else
        expiry->named_slot--;
    return true;
}

static void sweep_in(struct durable *durable, uint64_t ms)
{
    timer_wheel_set(durable->env.context->deadlines, &durable->mark_expiry.timer,
                    durable_now_ns(durable) + ms * MS_NS);
}

static void run_slice(struct deadline *due)
{
    struct durable *durable = due->owner;
    struct mark_expiry *expiry = &durable->mark_expiry;
    if (expiry->work == 0)
        expiry->needs_sweep = false;
    review_members(durable, false);
    for (uint64_t end = expiry->work + SLICE_WORK; sweep_next(durable);) {
        if (expiry->work >= end) {
            sweep_in(durable, 1);
            return;
        }
    }
    sweep_marks(durable, &durable->emitter->marks);
    expire_pins(durable);
    uint64_t pause_ms = PAUSE_MIN_MS + expiry->work / WORK_PER_PAUSE_MS;
    if (expiry->needs_sweep || expiry->pins.count > 0)
        sweep_in(durable, pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
    expiry->work = expiry->session_slot = expiry->named_slot = 0;
}

void mark_expiry_request_sweep(struct durable *durable)
{
    durable->mark_expiry.needs_sweep = true;
    if (!timer_wheel_is_set(&durable->mark_expiry.timer))
        sweep_in(durable, PAUSE_MIN_MS);
}

void mark_expiry_node_gone(struct durable *durable, uint64_t instance, bool is_permanent)
{
    const struct emitter *emitter = durable->emitter;
    if (emitter->index.count == 0 && emitter->marks.count == 0 && durable->table.named.count == 0 &&
        durable->mark_expiry.pins.count == 0)
        return; /* the cluster does not use emitted messages */
    review_members(durable, true);
    struct pin *pin = pin_origin(durable, instance);
    if (pin != NULL)
        pin->returns_until_s = is_permanent ? 0 : now_s(durable) + MARK_RETURN_S;
    mark_expiry_request_sweep(durable);
}

void mark_expiry_init(struct durable *durable)
{
    durable->mark_expiry.timer = deadline_make(run_slice, durable);
}

void mark_expiry_clear(struct durable *durable)
{
    timer_wheel_cancel(durable->env.context->deadlines, &durable->mark_expiry.timer);
    while (durable->mark_expiry.pins.first != NULL)
        free_pin(durable, pin_at(durable->mark_expiry.pins.first));
}
