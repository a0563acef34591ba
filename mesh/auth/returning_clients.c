/* returning_clients.c - repeats each request to postpone, because a client is often back before
 * another node has adopted its will, and the will may move again. */
#include "mesh/auth/returning_clients.h"

#include "mesh/durable/host/will.h"
#include "mesh/durable/name_index.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"

enum {
    ENTRIES_MAX = 8192, /* two per client; three threads check as many within two minutes */
    REPEAT_MS = WILL_POSTPONE_MS / 4,
    RETRY_MS = 70000, /* covers a connect timeout and a backoff of 64 s */
};

struct entry {
    struct name_key key;
    uint32_t slot;
    uint32_t attempts; /* that were not denied, so another's wrong password cancels nothing */
    uint64_t attempt_ns;
    struct list_node link;
};

static struct entry *oldest_entry(const struct returning_clients *returning)
{
    return LIST_ITEM(returning->by_age.first, struct entry, link);
}

static void remove_entry(struct returning_clients *returning, struct entry *entry)
{
    list_remove(&returning->by_age, &entry->link);
    hashmap_remove(&returning->by_key, name_index_hash(&entry->key));
    slots_remove(&returning->entries, entry->slot);
    memory_free(&returning->context->memory, MEMORY_TABLES, entry, sizeof *entry);
}

/* Returns NULL without memory. */
static struct entry *add_entry(struct returning_clients *returning, const struct name_key *key)
{
    struct memory *memory = &returning->context->memory;
    if (returning->by_age.count == ENTRIES_MAX)
        remove_entry(returning, oldest_entry(returning));
    struct entry *entry = hashmap_reserve(&returning->by_key, returning->by_key.count + 1)
                              ? memory_new(memory, MEMORY_TABLES, sizeof *entry)
                              : NULL;
    if (entry == NULL || !slots_add(&returning->entries, entry, &entry->slot)) {
        memory_free(memory, MEMORY_TABLES, entry, sizeof *entry);
        return NULL;
    }
    entry->key = *key;
    require(hashmap_put(&returning->by_key, name_index_hash(key), entry->slot));
    return entry;
}

static void arm_timer(struct returning_clients *returning)
{
    struct context *context = returning->context;
    if (returning->by_age.count > 0 && !timer_wheel_is_set(&returning->timer))
        context_set_timer(context, &returning->timer, REPEAT_MS * MS_NS);
}

static void repeat_requests(struct deadline *due)
{
    struct returning_clients *returning = due->owner;
    for (struct entry *entry = oldest_entry(returning), *next; entry != NULL; entry = next) {
        uint64_t age_ms = (returning->context->now_ns - entry->attempt_ns) / MS_NS;
        next = LIST_ITEM(entry->link.next, struct entry, link);
        if (age_ms >= RETRY_MS)
            remove_entry(returning, entry);
        else
            will_request_postponement(returning->durable, &entry->key, age_ms);
    }
    arm_timer(returning);
}

static void record_key(struct returning_clients *returning, struct name_key key,
                       enum returning_event event, bool is_urgent)
{
    uint32_t slot = hashmap_get(&returning->by_key, name_index_hash(&key));
    struct entry *entry = slot == HASHMAP_NONE ? NULL : slots_get(&returning->entries, slot);
    if (event != RETURNING_BEGAN) {
        if (entry != NULL && (event == RETURNING_ALLOWED || --entry->attempts == 0))
            remove_entry(returning, entry);
        return;
    }
    if (entry == NULL && is_urgent)
        will_request_postponement(returning->durable, &key, 0);
    if (entry == NULL)
        entry = add_entry(returning, &key);
    if (entry == NULL)
        return;
    entry->attempts++;
    entry->attempt_ns = returning->context->now_ns;
    list_remove(&returning->by_age, &entry->link);
    list_append(&returning->by_age, &entry->link);
    arm_timer(returning);
}

void returning_clients_record(struct returning_clients *returning, const struct session *session,
                              enum returning_event event)
{
    if (session->phase != SESSION_PHASE_OPENING || session->terms == NULL ||
        !will_awaits_logins(returning->durable))
        return;
    record_key(returning, name_index_key(session), event, true);
    /* A whole fleet may have the same will, so a request for it waits for the timer. */
    if (will_state_of(session) != WILL_NONE)
        record_key(returning, name_index_grace_key(session), event, false);
}

void returning_clients_init(struct returning_clients *returning, const struct service_env *env,
                            struct durable *durable)
{
    *returning = (struct returning_clients){.context = env->context,
                                            .durable = durable,
                                            .timer = deadline_make(repeat_requests, returning)};
    slots_init(&returning->entries, &env->context->memory);
    hashmap_init(&returning->by_key, &env->context->memory, MEMORY_TABLES,
                 durable == NULL ? 0 : durable->table.by_key.salt);
}

void returning_clients_clear(struct returning_clients *returning)
{
    for (struct entry *entry = oldest_entry(returning), *next; entry != NULL; entry = next) {
        next = LIST_ITEM(entry->link.next, struct entry, link);
        remove_entry(returning, entry);
    }
    timer_wheel_cancel(returning->context->deadlines, &returning->timer);
    slots_clear(&returning->entries);
    hashmap_clear(&returning->by_key);
}
