/* session_draft.c - unpacks a record, and edits its subscriptions. */
#include "mesh/failover/session_draft.h"

#include "mesh/base/shapes.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/subscription_limits.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "proto/topic.h"

bool session_draft_init(struct session_draft *draft, const struct service_env *env,
                        const struct session_record *record)
{
    struct session *session = &draft->session;
    struct memory *memory = &env->context->memory;
    struct property_set set;
    *draft = (struct session_draft){
        .env = env, .record = *record, .session = {.attachment = SESSION_DETACHED}};
    session->extras = &draft->extras;
    session->outbound.outbox = env->context->outbox; /* the queue stays empty, but has the switch */
    (void)sessions_set_conflated(env->sessions, session, record->is_conflated);
    if (record->pushed.bytes > 0) {
        void *block = memory_new(memory, MEMORY_SUBSCRIPTIONS, record->pushed.bytes);
        if (block == NULL)
            return false;
        memcpy(block, record->pushed.data, record->pushed.bytes);
        draft->extras.pushed = span_of(block, record->pushed.bytes);
    }
    return session_import_read(record, &set) == ERROR_OK &&
           properties_store(&session->properties, memory, &set) == ERROR_OK &&
           session_overrides_load(env->sessions, session, record->overrides);
}

void session_draft_clear(struct session_draft *draft)
{
    permissions_set_clear(&draft->session.permissions);
    properties_clear(&draft->session.properties, &draft->env->context->memory);
    session_table_free_overrides(draft->env->sessions, &draft->extras.overrides);
    session_table_free_pushed(draft->env->sessions, &draft->session);
}

/* Returns the selector's group among groups of struct subscription; empty if there is none. */
static struct span find_group(struct span groups, struct span selector)
{
    struct subscription subscription;
    enum error error;
    for (struct span at = groups;
         schema_group_next(&subscription_schema, &groups, &subscription, &error); at = groups) {
        if (span_equal(subscription.selector, selector))
            return span_of(at.data, at.bytes - groups.bytes);
    }
    return (struct span){0};
}

/* Returns whether the session's limits admit another selector. A pushed one may count twice. */
static bool has_room(const struct session_draft *draft, struct span selector)
{
    struct span groups = draft->record.selectors, rows = draft->extras.pushed, pushed;
    size_t count = 1, bytes = selector.bytes + groups.bytes + rows.bytes;
    struct subscription subscription;
    enum error error;
    while (schema_group_next(&subscription_schema, &groups, &subscription, &error))
        count++;
    while (pushed_subscriptions_next(&rows, &pushed))
        count++;
    return count <= SELECTORS_OF_SESSION_MAX && bytes <= SELECTOR_BYTES_OF_SESSION_MAX;
}

static bool note_pushed(struct session_draft *draft, struct span selector, enum pushed_state state)
{
    if (!pushed_subscriptions_keeps_all(&draft->session, selector))
        return false;
    pushed_subscriptions_note(draft->env->topics, &draft->session, selector, state);
    return true;
}

/* The next host restores the subscription without applying its limits. The number of uncommon
 * wildcard shapes is limited per node, so this node cannot admit one for it. */
bool session_draft_subscribe(struct session_draft *draft, struct span selector)
{
    struct sessions *sessions = draft->env->sessions;
    struct session *session = &draft->session;
    session_table_resolve_permissions(sessions, session);
    return permissions_allow_subscription(sessions_permissions_of(sessions, session),
                                          &session->permissions, selector) &&
           shapes_is_common(selector) && has_room(draft, selector) &&
           note_pushed(draft, selector, PUSHED_ACTIVE);
}

static bool remove_group(struct session_draft *draft, struct span group)
{
    struct span all = draft->record.selectors;
    size_t before = (size_t)(group.data - all.data), bytes = all.bytes - group.bytes;
    uint8_t *kept = arena_new(&draft->env->context->scratch, bytes);
    if (kept == NULL)
        return false;
    memcpy(kept, all.data, before);
    memcpy(kept + before, group.data + group.bytes, bytes - before);
    draft->record.selectors = span_of(kept, bytes);
    return true;
}

bool session_draft_unsubscribe(struct session_draft *draft, struct span selector)
{
    struct span group = find_group(draft->record.selectors, selector);
    bool is_pushed = pushed_subscriptions_is(&draft->session, selector, PUSHED_ACTIVE);
    if (group.bytes == 0 && !is_pushed) /* only its client ends one to emitted messages */
        return find_group(draft->record.emitted, selector).bytes == 0;
    return (group.bytes == 0 || remove_group(draft, group)) &&
           note_pushed(draft, selector, is_pushed ? PUSHED_ENDING : PUSHED_ENDED);
}
