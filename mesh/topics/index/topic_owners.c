/* topic_owners.c - owners are polled in the directory while any exist. */
#include "mesh/topics/index/topic_owners.h"

#include "mesh/base/slots.h"

/* The polling interval. A session's end reaches all nodes in tens of milliseconds; its topics may
 * outlive it a little longer. */
#define CHECK_NS (250 * MS_NS)

/* A topic may arrive before its owner, because directory pushes are paced and topic pushes are
 * not. */
#define MISSING_NS (1000 * MS_NS)

/* Returns whether this node is joining or was partitioned. Incoming topics may then be owned by
 * sessions of lost nodes that its directory never had. */
static bool is_catching_up(const struct topics *topics)
{
    return topics->sequencers.state < SEQUENCING_SERVING || topics->sequencers.gained_all;
}

void topic_owners_init(struct topics *topics)
{
    struct memory *memory = &topics->context->memory;
    slots_init(&topics->owners_slots, memory);
    hashmap_init(&topics->owners_by_id, memory, MEMORY_DIRECTORY,
                 random_u64(&topics->context->random));
}

void topic_owners_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->owners_deadline);
    slots_clear(&topics->owners_slots);
    hashmap_clear(&topics->owners_by_id);
}

struct topic_owner *topic_owners_find(const struct topics *topics, struct session_id session)
{
    uint32_t slot = hashmap_get(&topics->owners_by_id, hashmap_key_of_id(session));
    return slot == HASHMAP_NONE ? NULL : slots_get(&topics->owners_slots, slot);
}

struct topic_owner *topic_owners_next(const struct topics *topics, uint32_t *cursor)
{
    return slots_next(&topics->owners_slots, cursor);
}

static void schedule_check(struct topics *topics)
{
    struct context *context = topics->context;
    if (!timer_wheel_is_set(&topics->owners_deadline))
        context_set_timer(context, &topics->owners_deadline, CHECK_NS);
}

static void free_owner(struct topics *topics, struct topic_owner *owner)
{
    memory_free(&topics->context->memory, MEMORY_TOPICS, owner, sizeof *owner);
}

struct topic_owner *topic_owners_get(struct topics *topics, struct session_id session)
{
    struct topic_owner *owner = topic_owners_find(topics, session);
    if (owner != NULL)
        return owner;
    owner = memory_new(&topics->context->memory, MEMORY_TOPICS, sizeof *owner);
    if (owner == NULL)
        return NULL;
    owner->session = session;
    owner->is_inherited = is_catching_up(topics);
    if (!slots_add(&topics->owners_slots, owner, &owner->slot)) {
        free_owner(topics, owner);
        return NULL;
    }
    if (!hashmap_put(&topics->owners_by_id, hashmap_key_of_id(session), owner->slot)) {
        slots_remove(&topics->owners_slots, owner->slot);
        free_owner(topics, owner);
        return NULL;
    }
    schedule_check(topics);
    return owner;
}

static void free_if_unused(struct topics *topics, struct topic_owner *owner)
{
    if (owner->topics > 0)
        return;
    hashmap_remove(&topics->owners_by_id, hashmap_key_of_id(owner->session));
    slots_remove(&topics->owners_slots, owner->slot);
    free_owner(topics, owner);
}

void topic_owners_release(struct topics *topics, struct topic_owner *owner)
{
    if (owner == NULL)
        return;
    owner->topics--;
    free_if_unused(topics, owner);
}

void topic_owners_note_removal(struct topics *topics, const struct topic *topic)
{
    const struct topic_owner *owner = topic_owners_of(topic);
    /* An entry does not state its cause. But a sequencer waits for MISSING_NS, so this node has
     * noticed the session's end too, unless it was cut off or stalled. */
    if (owner != NULL && (owner->missing_ns != 0 || owner->is_inherited || topics->is_catching_up ||
                          topics->context->late_ns >= MISSING_NS - 2 * CHECK_NS))
        subscription_index_mark_orphaned(&topics->subscriptions, topic_tree_path(topic));
}

bool topic_owners_update(struct topics *topics, struct topic_owner *owner,
                         enum topic_owner_state state, uint32_t epoch, bool is_minority)
{
    uint64_t now_ns = topics->context->now_ns;
    uint64_t resume_ns = topics->context->config->session_reconnect_ms * MS_NS;
    bool was_gone = owner->is_gone;
    schedule_check(topics);
    /* A lost node still lists a session that has failed over, and then ended on its next host. */
    if (state == TOPIC_OWNER_NODE_LOST && epoch < owner->epoch)
        state = TOPIC_OWNER_GONE;
    owner->epoch = state == TOPIC_OWNER_PRESENT ? epoch : owner->epoch;
    if (state == TOPIC_OWNER_PRESENT)
        owner->missing_ns = 0;
    else if (owner->missing_ns == 0)
        owner->missing_ns = now_ns;
    owner->is_inherited = state == TOPIC_OWNER_GONE ? owner->is_inherited
                                                    : state == TOPIC_OWNER_NODE_LOST && is_minority;
    if (owner->is_inherited && is_minority)
        owner->missing_ns = 0;
    bool may_return = state == TOPIC_OWNER_NODE_LOST || owner->is_inherited;
    owner->is_gone = owner->missing_ns != 0 &&
                     now_ns - owner->missing_ns >= (may_return ? resume_ns : MISSING_NS);
    return owner->is_gone && !was_gone;
}

void topic_owners_check(const struct topics *topics)
{
    const struct topic *topic = NULL;
    uint64_t tied = 0;
    while ((topic = topic_tree_next(&topics->tree, topic)) != NULL)
        tied += topic_owners_of(topic) != NULL ? 1 : 0;
    const struct topic_owner *owner;
    uint32_t cursor = 0;
    while ((owner = topic_owners_next(topics, &cursor)) != NULL) {
        require(owner->topics > 0);
        tied -= owner->topics;
    }
    require(tied == 0);
}
