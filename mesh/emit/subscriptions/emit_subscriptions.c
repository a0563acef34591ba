/* emit_subscriptions.c - a subscription takes effect here at once, and is acknowledged after a
 * barrier. Only the subscriber's node enforces limits.
 *
 * (S1) A subscription has its directory entry unless it is suspended.
 * (S2) A local selector exists while it has subscriptions or node interest. */
#include "mesh/emit/subscriptions/emit_subscriptions.h"

#include "mesh/emit/delivery/denials.h"
#include "mesh/emit/delivery/following.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/publish/foreign_prefix.h"
#include "mesh/emit/subscriptions/barrier.h"
#include "mesh/emit/subscriptions/cancellations.h"
#include "mesh/emit/subscriptions/downgrades.h"
#include "mesh/emit/subscriptions/replay.h"
#include "mesh/emit/subscriptions/replies.h"
#include "mesh/topics/retained_values.h"
#include "mesh/topics/topics.h"
#include "proto/durable.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    LINGER_MS = 5000,        /* a page reload then changes nothing in the directory */
    WITHDRAWN_AT_ONCE = 512, /* per millisecond */
    OF_NODE_MAX = 2000000,
    VALUE_BYTES_MAX = 48,
};

static const char *const cannot_register =
    "this node has no memory for the subscription; try another node";

void emit_subscriptions_init(struct emitter *emitter)
{
    struct context *context = emitter->env.context;
    emitter->subscriptions.limits =
        (struct subscription_limits){.sessions = emitter->env.sessions, .count_max = OF_NODE_MAX};
    slots_init(&emitter->subscriptions.slots, &context->memory);
    hashmap_init(&emitter->subscriptions.by_id, &context->memory, MEMORY_SUBSCRIPTIONS,
                 random_u64(&context->random));
}

/* -- directory entries -- */

static struct directory_entry node_entry_of(const struct emitter *emitter,
                                            const struct local_selector *selector)
{
    return (struct directory_entry){
        .session = {.instance = emitter->env.context->instance, .serial = selector->id},
        .handler_kind = OWNERSHIP_KIND_NODE_INTEREST,
        .path = emit_selector_text(selector),
    };
}

static struct directory_entry interest_entry_of(struct session_id session, uint64_t id,
                                                struct span group, struct span selector,
                                                uint8_t key[PATH_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, key, PATH_BYTES_MAX);
    writer_span(&writer, group);
    writer_span(&writer, selector);
    return (struct directory_entry){
        .session = {.instance = session.instance, .serial = session.serial ^ id},
        .handler_kind = OWNERSHIP_KIND_SESSION_INTEREST,
        .path = span_of(key, group.bytes + selector.bytes),
    };
}

static struct directory_entry session_entry_of(const struct emit_subscription *subscription,
                                               uint8_t key[PATH_BYTES_MAX])
{
    return interest_entry_of(subscription->recipient->session->id, subscription->id,
                             span_of(subscription->group, subscription->group_bytes),
                             emit_selector_text(subscription->selector), key);
}

static bool put_interest(struct emitter *emitter, struct directory_entry entry,
                         const struct session_interest *value)
{
    uint8_t bytes[VALUE_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(&session_interest_schema, value, &writer);
    entry.value = span_of(bytes, sizeof bytes - writer.left);
    return directory_put(emitter->env.directory, &entry) == ERROR_OK;
}

/* Adds or updates the session interest. Returns false without memory. */
static bool register_session(struct emitter *emitter, const struct emit_subscription *subscription)
{
    const struct session *session = subscription->recipient->session;
    const struct session_interest value = {
        .session = session->id,
        .group_bytes = subscription->group_bytes,
        .delivery = subscription->level,
        .is_durable = session->is_durable,
        .skip_own = subscription->skip_own,
        .is_busy = subscription->group_bytes > 0 &&
                   (subscription->recipient->load.is_busy || subscription->is_withholding)};
    uint8_t key[PATH_BYTES_MAX];
    return put_interest(emitter, session_entry_of(subscription, key), &value);
}

static void withdraw_session(struct emitter *emitter, const struct emit_subscription *subscription)
{
    uint8_t key[PATH_BYTES_MAX];
    const struct directory_entry entry = session_entry_of(subscription, key);
    directory_delete(emitter->env.directory, &entry);
}

static bool hold_node_interest(struct emitter *emitter, struct local_selector *selector)
{
    const struct directory_entry entry = node_entry_of(emitter, selector);
    if (!selector->is_registered && directory_put(emitter->env.directory, &entry) != ERROR_OK)
        return false;
    selector->is_registered = true;
    selector->node_references++;
    list_remove(&emitter->subscriptions.lingering, &selector->lingering);
    return true;
}

static deadline_fn withdraw_lingering;

static void release_node_interest(struct emitter *emitter, struct local_selector *selector)
{
    if (--selector->node_references > 0)
        return;
    selector->withdraw_ns = emit_now_ns(emitter) + LINGER_MS * MS_NS;
    list_append(&emitter->subscriptions.lingering, &selector->lingering);
    emit_wake_at(emitter, EMIT_TIMER_LINGER, withdraw_lingering, selector->withdraw_ns);
}

/* -- local selectors -- */

static struct local_selector *get_selector(struct emitter *emitter, struct span text)
{
    struct selector_node *node = interest_index_get_node(&emitter->index, text);
    if (node == NULL || node->local != NULL)
        return node == NULL ? NULL : node->local;
    struct local_selector *selector = memory_new(
        &emitter->env.context->memory, MEMORY_SUBSCRIPTIONS, sizeof *selector + text.bytes);
    if (selector == NULL) {
        interest_index_prune_node(&emitter->index, node);
        return NULL;
    }
    selector->node = node;
    selector->id = interest_index_id((struct span){0}, text);
    selector->bytes = (uint16_t)text.bytes;
    memcpy(selector->text, text.data, text.bytes);
    return node->local = selector;
}

static void free_if_unused(struct emitter *emitter, struct local_selector *selector)
{
    if (selector == NULL || selector->references > 0 || selector->is_registered)
        return;
    selector->node->local = NULL;
    interest_index_prune_node(&emitter->index, selector->node);
    memory_free(&emitter->env.context->memory, MEMORY_SUBSCRIPTIONS, selector,
                sizeof *selector + selector->bytes);
}

static void end_lingering(struct emitter *emitter, struct local_selector *selector)
{
    list_remove(&emitter->subscriptions.lingering, &selector->lingering);
    selector->is_registered = false;
    free_if_unused(emitter, selector);
}

static struct local_selector *first_lingering(const struct emitter *emitter)
{
    return EMIT_ITEM(emitter->subscriptions.lingering.first, local_selector, lingering);
}

/* Withdraws the node interest that is no longer needed. */
static void withdraw_lingering(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct local_selector *selector;
    for (uint32_t left = WITHDRAWN_AT_ONCE; (selector = first_lingering(emitter)) != NULL; left--) {
        if (left == 0 || selector->withdraw_ns > emit_now_ns(emitter)) {
            emit_wake_at(emitter, EMIT_TIMER_LINGER, withdraw_lingering, selector->withdraw_ns);
            return;
        }
        const struct directory_entry entry = node_entry_of(emitter, selector);
        directory_delete(emitter->env.directory, &entry);
        end_lingering(emitter, selector);
    }
}

void emit_subscriptions_clear(struct emitter *emitter)
{
    while (first_lingering(emitter) != NULL)
        end_lingering(emitter, first_lingering(emitter));
    slots_clear(&emitter->subscriptions.slots);
    hashmap_clear(&emitter->subscriptions.by_id);
}

/* -- subscriptions -- */

static void note_count(struct emitter *emitter, const struct recipient *recipient)
{
    recipient->session->emitted_subscriptions = recipient->subscriptions.count;
    retained_values_observe(emitter->env.topics, emitter->subscriptions.slots.count > 0);
}

/* Frees a subscription that has no directory entry. */
static void free_subscription(struct emitter *emitter, struct emit_subscription *subscription)
{
    struct recipient *recipient = subscription->recipient;
    struct local_selector *selector = subscription->selector;
    replay_cancel(emitter, subscription);
    emit_note_subscription(subscription);
    list_remove(&selector->listed, &subscription->of_selector);
    list_remove(&recipient->subscriptions, &subscription->of_recipient);
    recipient->subscriptions_bytes -= (uint32_t)selector->bytes + subscription->group_bytes;
    hashmap_remove(&emitter->subscriptions.by_id, emit_key_of(recipient, subscription->id));
    slots_remove(&emitter->subscriptions.slots, subscription->number);
    subscription_limits_remove(&emitter->subscriptions.limits, recipient->session,
                               emit_selector_text(selector));
    memory_free(&emitter->env.context->memory, MEMORY_SUBSCRIPTIONS, subscription,
                sizeof *subscription + subscription->group_bytes);
    selector->references--;
    free_if_unused(emitter, selector);
    note_count(emitter, recipient);
}

/* Makes a subscription without options or a directory entry. Returns NULL without memory. */
static struct emit_subscription *new_subscription(struct emitter *emitter,
                                                  struct recipient *recipient, struct span group,
                                                  struct span text, uint64_t id)
{
    struct memory *memory = &emitter->env.context->memory;
    struct subscription_limits *limits = &emitter->subscriptions.limits;
    struct hashmap *by_id = &emitter->subscriptions.by_id;
    size_t bytes = sizeof(struct emit_subscription) + group.bytes;
    if (!hashmap_reserve(by_id, by_id->count + 1) ||
        !subscription_limits_add(limits, recipient->session, text))
        return NULL;
    struct local_selector *selector = get_selector(emitter, text);
    struct emit_subscription *added =
        selector == NULL ? NULL : memory_new(memory, MEMORY_SUBSCRIPTIONS, bytes);
    if (added == NULL || !slots_add(&emitter->subscriptions.slots, added, &added->number)) {
        memory_free(memory, MEMORY_SUBSCRIPTIONS, added, bytes);
        free_if_unused(emitter, selector);
        subscription_limits_remove(limits, recipient->session, text);
        return NULL;
    }
    require(hashmap_put(&emitter->subscriptions.by_id, emit_key_of(recipient, id), added->number));
    added->recipient = recipient;
    added->selector = selector;
    added->id = id;
    added->record_at = UINT32_MAX;
    added->is_addressed = group.bytes > 0 || recipient->session->is_durable;
    added->group_bytes = (uint16_t)group.bytes;
    if (group.bytes > 0)
        memcpy(added->group, group.data, group.bytes);
    else
        list_append(&selector->listed, &added->of_selector);
    selector->references++;
    list_append(&recipient->subscriptions, &added->of_recipient);
    recipient->subscriptions_bytes += (uint32_t)(group.bytes + text.bytes);
    note_count(emitter, recipient);
    return added;
}

static bool may_join(const struct emitter *emitter, const struct session *session, struct span text)
{
    if (emit_is_system(text) && recipient_may_read_events(emitter, session))
        return true;
    if (emit_is_system(text) && !recipient_takes_system(session, false))
        return false;
    return permissions_cover_emitted(sessions_permissions_of(emitter->env.sessions, session),
                                     &session->permissions, text);
}

/* Sets the options and the directory entry. Returns false, with the old options, at a limit. */
static bool apply_options(struct emitter *emitter, struct emit_subscription *subscription,
                          const struct subscription *fields, bool is_new)
{
    const struct emit_subscription before = *subscription;
    emit_note_subscription(subscription);
    subscription->level = fields->delivery;
    subscription->skip_own = fields->skip_own;
    subscription->tag = fields->tag;
    subscription->wants_replay = fields->replay != TOPIC_REPLAY_NEVER && fields->group.bytes == 0;
    bool is_whole = may_join(emitter, subscription->recipient->session, fields->selector);
    subscription->is_withholding =
        fields->group.bytes > 0 && !is_whole && fields->delivery > 0 &&
        denials_spare_subscriptions(emitter, subscription->recipient->session);
    subscription->is_suspended =
        fields->group.bytes > 0 && !is_whole && !subscription->is_withholding;
    if (fields->restores && !is_whole)
        subscription->access = ACCESS_LOST; /* perhaps; only its former node knew */
    else if (is_new)
        subscription->access = is_whole ? ACCESS_WHOLE : ACCESS_PARTIAL;
    if (!subscription->is_addressed)
        return !is_new || hold_node_interest(emitter, subscription->selector);
    if (subscription->is_suspended) {
        withdraw_session(emitter, subscription);
    } else if (!register_session(emitter, subscription)) {
        *subscription = before;
        return false;
    }
    if (subscription->group_bytes > 0 && subscription->level > 0)
        subscription->recipient->has_had_group = true;
    if (!is_new && before.level == 0)
        subscription->raised_until = barrier_request(emitter);
    return true;
}

/* Adds a subscription or replaces its options, and queues the reply. False: a limit is reached.
 *   stamp  of one that is restored, whose reply is silent */
static bool subscribe(struct emitter *emitter, struct session *session,
                      const struct subscription *fields, uint64_t stamp, struct reply reply)
{
    struct recipient *recipient = recipient_get(emitter, session);
    if (recipient == NULL)
        return false;
    uint64_t id = interest_index_id(fields->group, fields->selector);
    struct emit_subscription *subscription = emit_subscription_of(emitter, recipient, id);
    bool is_new = subscription == NULL;
    uint8_t former_level = is_new ? 0 : subscription->level;
    bool replays = fields->group.bytes == 0 && (fields->replay == TOPIC_REPLAY_ALWAYS ||
                                                (fields->replay == TOPIC_REPLAY_IF_NEW && is_new));
    if (replays && !replay_reserve(emitter, recipient))
        return false;
    following_stop(emitter, recipient);
    if (is_new)
        subscription = new_subscription(emitter, recipient, fields->group, fields->selector, id);
    bool is_applied = subscription != NULL && apply_options(emitter, subscription, fields, is_new);
    if (is_applied) {
        subscription->serial = ++recipient->subscribes;
        subscription->stamp = reply.is_silent ? stamp : recipient->last_stamp + 1;
        emit_note_stamp(recipient, subscription->stamp);
        cancellations_remove(recipient, id);
        recipient->skips_level_0 = false;
        if (replays)
            replay_expect(emitter, subscription);
        sessions_changed(emitter->env.sessions, session, SESSION_CHANGED_RECORD);
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_RECORD);
        if (fields->group.bytes == 0 && fields->delivery == 0)
            downgrades_add(emitter, recipient, fields->selector, former_level);
        reply.barrier = barrier_request(emitter);
        if (is_new || fields->delivery != former_level)
            subscription->selector->last_barrier = subscription->first_barrier = reply.barrier;
        /* A durable session's subscription that is restored before its replay has ended is still
         * new: it may have missed a retained message whose write was lost with its node. */
        if (is_new && (!reply.is_silent || (replays && session->is_durable))) {
            subscription->unknown_until = reply.barrier;
            subscription->is_restored = reply.is_silent;
        }
        reply.subscription = id;
        reply.is_new = is_new;
        reply.needs_members = fields->delivery > 0 && !reply.is_silent;
        reply.needs_values = (fields->delivery > 0 || barrier_expects_pause(emitter)) && replays;
        replies_add(emitter, recipient, reply);
    } else if (is_new && subscription != NULL) {
        free_subscription(emitter, subscription);
    }
    following_update(emitter, recipient);
    return is_applied;
}

static void remove_subscription(struct emitter *emitter, struct emit_subscription *subscription,
                                bool keeps_interest)
{
    following_stop(emitter, subscription->recipient);
    if (!subscription->is_addressed)
        release_node_interest(emitter, subscription->selector);
    else if (!keeps_interest)
        withdraw_session(emitter, subscription);
    free_subscription(emitter, subscription);
}

static struct emit_subscription *subscription_at(struct list_node *node)
{
    return EMIT_ITEM(node, emit_subscription, of_recipient);
}

void emit_subscriptions_remove_all(struct emitter *emitter, struct recipient *recipient,
                                   bool keeps_interest)
{
    while (recipient->subscriptions.first != NULL)
        remove_subscription(emitter, subscription_at(recipient->subscriptions.first),
                            keeps_interest);
    replay_clear(emitter, recipient);
}

void emit_subscriptions_reset(struct emitter *emitter, struct recipient *recipient,
                              struct span restored)
{
    struct subscription fields;
    enum error error;
    while (schema_group_next(&subscription_schema, &restored, &fields, &error)) {
        struct emit_subscription *subscription = emit_subscription_of(
            emitter, recipient, interest_index_id(fields.group, fields.selector));
        if (subscription != NULL)
            remove_subscription(emitter, subscription, true);
    }
    emit_subscriptions_remove_all(emitter, recipient, false);
}

void emit_subscriptions_undo(struct emitter *emitter, struct emit_subscription *subscription)
{
    struct recipient *recipient = subscription->recipient;
    uint64_t group = subscription->group_bytes > 0 ? subscription->id : 0;
    remove_subscription(emitter, subscription, false);
    if (group != 0)
        recipient_reassign(emitter, recipient, group, REASSIGN_ALL);
    following_update(emitter, recipient);
    sessions_changed(emitter->env.sessions, recipient->session, SESSION_CHANGED_RECORD);
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_RECORD);
}

/* Returns false if the session has no such subscription. */
static bool cancel_subscription(struct emitter *emitter, struct recipient *recipient,
                                const struct subscription *fields)
{
    uint64_t id = interest_index_id(fields->group, fields->selector);
    struct emit_subscription *subscription = emit_subscription_of(emitter, recipient, id);
    /* Another copy of the session may have the subscription even if this one does not. */
    if (recipient->session->is_durable) {
        cancellations_add(emitter, recipient, (struct cancellation){id, recipient->last_stamp + 1});
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_RECORD);
    }
    if (subscription == NULL)
        return false;
    uint8_t former_level = subscription->level;
    emit_subscriptions_undo(emitter, subscription);
    if (fields->group.bytes == 0)
        downgrades_add(emitter, recipient, fields->selector, former_level);
    return true;
}

/* Does that for its client, and queues the reply. */
static bool unsubscribe(struct emitter *emitter, struct session *session,
                        const struct subscription *fields, uint64_t correlation)
{
    struct recipient *recipient = recipient_find(emitter, session);
    if (recipient == NULL || !cancel_subscription(emitter, recipient, fields))
        return false;
    /* It follows the replies to earlier SUBSCRIBEs, but needs no barrier of its own. */
    uint64_t barrier = recipient->unanswered > 0 ? emitter->barrier.wanted : 0;
    replies_add(emitter, recipient, (struct reply){.correlation = correlation, .barrier = barrier});
    return true;
}

/* Parses the selector in place. Returns NULL, or an error message and *code. */
static const char *validate(struct subscription *fields, enum error *code)
{
    *code = ERROR_INVALID_PATH;
    if (selector_parse(fields->selector, &fields->selector) != ERROR_OK)
        return "a selector is a path in which `+` matches one segment and a final `**` matches the "
               "path and everything below it";
    *code = ERROR_INVALID_ARGUMENT;
    if (fields->delivery >= EMIT_LEVELS || fields->replay >= TOPIC_REPLAYS)
        return "delivery and replay must be 0, 1 or 2";
    if (fields->group.bytes + fields->selector.bytes > PATH_BYTES_MAX)
        return "a group's name and its selector are limited to 1,024 bytes together";
    if (fields->last != 0)
        return "a subscription to emitted messages has no history; use `last` in an ordinary one";
    return NULL;
}

enum error emit_subscriptions_restore(struct emitter *emitter, struct session *session,
                                      const struct subscription *fields, uint64_t stamp)
{
    struct subscription parsed = *fields;
    enum error code;
    if (validate(&parsed, &code) != NULL)
        return code;
    return subscribe(emitter, session, &parsed, stamp, (struct reply){.is_silent = true})
               ? ERROR_OK
               : ERROR_LIMIT_REACHED;
}

bool emit_subscriptions_list_unhosted(struct emitter *emitter, struct session_id id,
                                      struct span groups, bool is_listed)
{
    const struct session *session = sessions_find(emitter->env.sessions, id);
    const struct recipient *recipient = session == NULL ? NULL : recipient_find(emitter, session);
    uint8_t key[PATH_BYTES_MAX];
    struct subscription fields;
    enum error error;
    while (schema_group_next(&subscription_schema, &groups, &fields, &error)) {
        if (fields.delivery == 0 || validate(&fields, &error) != NULL)
            continue;
        uint64_t interest = interest_index_id(fields.group, fields.selector);
        if (recipient != NULL && emit_subscription_of(emitter, recipient, interest) != NULL)
            continue;
        const struct directory_entry entry =
            interest_entry_of(id, interest, fields.group, fields.selector, key);
        const struct session_interest value = {.session = id,
                                               .group_bytes = (uint16_t)fields.group.bytes,
                                               .delivery = fields.delivery,
                                               .is_durable = true,
                                               .skip_own = fields.skip_own};
        if (!is_listed)
            directory_delete(emitter->env.directory, &entry);
        else if (!put_interest(emitter, entry, &value))
            return false;
    }
    return true;
}

bool emit_subscriptions_is_listed(const struct recipient *recipient,
                                  const struct selector_node *matches, struct span path)
{
    uint8_t text[PATH_BYTES_MAX], key[PATH_BYTES_MAX];
    for (const struct selector_node *node = matches; node != NULL; node = node->trie.next) {
        struct writer writer;
        writer_init(&writer, text, sizeof text);
        selector_trie_write(node, path, &writer);
        const struct span selector = span_of(text, sizeof text - writer.left);
        uint64_t id = interest_index_id((struct span){0}, selector);
        const struct directory_entry entry =
            interest_entry_of(recipient->session->id, id, (struct span){0}, selector, key);
        if (cancellations_find(recipient, id) != 0)
            continue;
        if (node->sole != NULL && session_id_equal(node->sole->session, recipient->session->id))
            return true;
        for (uint32_t i = 0; node->audience != NULL && i < node->audience->shards.count; i++) {
            if (handler_index_find(node->audience->shards.all[i].shard, entry.handler_kind,
                                   entry.path, entry.session) != NULL)
                return true;
        }
    }
    return false;
}

static bool is_for_stats(const struct session *session, const struct subscription *fields)
{
    return session->transport == MESH_TRANSPORT_MQTT && (fields->tag & EMIT_TAG_MQTT_STATS) != 0;
}

/* A wildcard needs read_topic at some path that it matches, and a group at all of them. A filter
 * that matches statistics gets the verdict that the MQTT front end reports for it. */
static bool is_permitted(const struct emitter *emitter, const struct session *session,
                         const struct subscription *fields)
{
    if (fields->group.bytes == 0 && is_for_stats(session, fields))
        return permissions_allow_somewhere(&session->permissions, PERMISSION_VIEW_MESH) ||
               permissions_allow_somewhere(&session->permissions, PERMISSION_VIEW_STATS);
    if (fields->group.bytes > 0 ||
        (emit_is_system(fields->selector) && !recipient_takes_system(session, false)))
        return may_join(emitter, session, fields->selector);
    return permissions_allow_subscription(sessions_permissions_of(emitter->env.sessions, session),
                                          &session->permissions, fields->selector);
}

/* Returns NULL, or the message for LIMIT_REACHED. Repeating a subscription needs no capacity. */
static const char *check_limits(struct emitter *emitter, struct session *session,
                                const struct subscription *fields)
{
    const struct recipient *recipient = recipient_get(emitter, session);
    if (recipient == NULL)
        return cannot_register;
    uint64_t id = interest_index_id(fields->group, fields->selector);
    if (emit_subscription_of(emitter, recipient, id) != NULL)
        return NULL;
    return subscription_limits_admit(&emitter->subscriptions.limits, session, fields->selector,
                                     recipient->subscriptions.count,
                                     recipient->subscriptions_bytes + fields->group.bytes);
}

static void subscribe_or_refuse(struct emitter *emitter, struct session *session,
                                const struct subscription *fields, uint64_t correlation)
{
    const struct reply reply = {.correlation = correlation, .wants_end = fields->wants_end};
    const char *errmsg = check_limits(emitter, session, fields);
    if (errmsg == NULL && subscribe(emitter, session, fields, 0, reply))
        return;
    count(emitter->env.context, COUNTER_emit_subscriptions_refused);
    sessions_send_error(emitter->env.sessions, session, correlation, ERROR_LIMIT_REACHED,
                        span_text(errmsg != NULL ? errmsg : cannot_register));
}

/* Returns whether a client repeats a subscription that has moved with its session. It needs no
 * permission for that, because it would have kept the subscription without the move. */
static bool is_continued(const struct emitter *emitter, const struct session *session,
                         const struct subscription *fields)
{
    const struct recipient *recipient = recipient_find(emitter, session);
    return fields->restores && recipient != NULL &&
           emit_subscription_of(emitter, recipient,
                                interest_index_id(fields->group, fields->selector)) != NULL;
}

void emit_subscriptions_from_session(struct emitter *emitter, struct session *session,
                                     const struct message *message,
                                     const struct subscription *fields)
{
    struct sessions *sessions = emitter->env.sessions;
    struct subscription parsed = *fields;
    uint64_t correlation = message->correlation;
    enum error code;
    const char *errmsg = validate(&parsed, &code);
    if (errmsg == NULL)
        foreign_prefix_check(emitter->env.context, session, parsed.selector);
    if (errmsg != NULL) {
        sessions_send_error(sessions, session, correlation, code, span_text(errmsg));
    } else if (message->kind == KIND_UNSUBSCRIBE) {
        if (!unsubscribe(emitter, session, &parsed, correlation))
            sessions_send_error(sessions, session, correlation, ERROR_NO_SUCH_TOPIC,
                                span_text("the session is not subscribed to that selector"));
    } else if (!is_continued(emitter, session, &parsed) &&
               !is_permitted(emitter, session, &parsed)) {
        struct strbuf denied;
        code = is_for_stats(session, &parsed)
                   ? sessions_format_denied(sessions, session, PERMISSION_VIEW_STATS,
                                            (struct span){0}, &denied)
                   : sessions_format_denied(sessions, session, PERMISSION_READ_TOPIC,
                                            parsed.selector, &denied);
        sessions_send_error(sessions, session, correlation, code, strbuf_span(&denied));
    } else {
        subscribe_or_refuse(emitter, session, &parsed, correlation);
    }
}

/* Sends MISSED when a subscription of level 1 or 2 regains the access that it had lost, because
 * acknowledged messages have passed it by meanwhile. */
static void update_access(struct emitter *emitter, struct emit_subscription *subscription,
                          bool is_whole)
{
    if (is_whole && subscription->access == ACCESS_LOST && subscription->level > 0)
        recipient_report_missed(emitter, subscription->recipient,
                                emit_selector_text(subscription->selector), true);
    if (is_whole || subscription->access == ACCESS_WHOLE)
        subscription->access = is_whole ? ACCESS_WHOLE : ACCESS_LOST;
}

void emit_subscriptions_recheck(struct emitter *emitter, struct recipient *recipient)
{
    struct emit_subscription *member = subscription_at(recipient->subscriptions.first);
    for (; member != NULL; member = subscription_at(member->of_recipient.next)) {
        if (member->group_bytes == 0 && member->level == 0)
            continue;
        bool is_whole = may_join(emitter, recipient->session, emit_selector_text(member->selector));
        bool withholds = !is_whole && member->level > 0 && !member->is_suspended &&
                         denials_spare_subscriptions(emitter, recipient->session);
        if (!withholds && !recipient_is_paused(emitter, recipient)) /* else nothing passes it by */
            update_access(emitter, member, is_whole);
        if (member->group_bytes > 0 && member->is_withholding != withholds) {
            member->is_withholding = withholds;
            (void)register_session(emitter, member);
        }
        if (member->group_bytes == 0 || withholds || member->is_suspended != is_whole)
            continue;
        if (member->is_suspended) {
            member->is_suspended = !register_session(emitter, member);
            continue;
        }
        /* While grants are suspended, its inbox keeps what no other member might receive. */
        if (member->level > 0 && recipient->session->is_durable &&
            recipient_is_paused(emitter, recipient))
            continue;
        member->is_suspended = true;
        withdraw_session(emitter, member);
        recipient_reassign(emitter, recipient, member->id, REASSIGN_IF_CONNECTED);
    }
}

void emit_subscriptions_announce_load(struct emitter *emitter, const struct recipient *recipient)
{
    const struct emit_subscription *member = subscription_at(recipient->subscriptions.first);
    for (; member != NULL; member = subscription_at(member->of_recipient.next)) {
        if (member->group_bytes > 0 && !member->is_suspended)
            (void)register_session(emitter, member);
    }
}

/* -- controllers -- */

static struct emit_subscription *find_ungrouped(const struct emitter *emitter,
                                                const struct session *session, struct span selector)
{
    const struct recipient *recipient = recipient_find(emitter, session);
    uint64_t id = interest_index_id((struct span){}, selector);
    return recipient == nullptr ? nullptr : emit_subscription_of(emitter, recipient, id);
}

enum error emit_subscriptions_push(struct emitter *emitter, struct session *session,
                                   struct span selector)
{
    const struct subscription fields = {.selector = selector,
                                        .emitted = true,
                                        .delivery = EMIT_AT_LEAST_ONCE,
                                        .replay = TOPIC_REPLAY_IF_NEW,
                                        .tag = EMIT_TAG_MQTT_PUSHED};
    const struct emit_subscription *known = find_ungrouped(emitter, session, selector);
    if (!is_permitted(emitter, session, &fields))
        return ERROR_ACCESS_DENIED;
    if (known != nullptr && known->tag != EMIT_TAG_MQTT_PUSHED)
        return ERROR_OK;
    const char *errmsg = check_limits(emitter, session, &fields);
    if (errmsg != nullptr ||
        !subscribe(emitter, session, &fields, recipient_find(emitter, session)->last_stamp + 1,
                   (struct reply){.is_silent = true})) {
        count(emitter->env.context, COUNTER_emit_subscriptions_refused);
        sessions_note_failure(emitter->env.sessions, session, ERROR_LIMIT_REACHED,
                              span_text(errmsg != nullptr ? errmsg : cannot_register));
        return ERROR_LIMIT_REACHED;
    }
    if (known == nullptr) { /* unlike a restored subscription, no other node knows it yet */
        struct emit_subscription *added = find_ungrouped(emitter, session, selector);
        added->unknown_until = added->first_barrier;
        added->is_restored = false;
    }
    return ERROR_OK;
}

bool emit_subscriptions_end_pushed(struct emitter *emitter, struct session *session,
                                   struct span selector)
{
    const struct emit_subscription *known = find_ungrouped(emitter, session, selector);
    if (known == nullptr || known->tag != EMIT_TAG_MQTT_PUSHED)
        return false;
    struct recipient *recipient = known->recipient;
    (void)cancel_subscription(emitter, recipient, &(struct subscription){.selector = selector});
    /* The former level is forgotten when a reply is due. */
    replies_add(emitter, recipient, (struct reply){.is_silent = true});
    return true;
}

/* -- merges -- */

bool emit_subscriptions_is_later(const struct emitter *emitter, const struct recipient *recipient,
                                 const struct subscription *fields, uint64_t stamp)
{
    uint64_t id = interest_index_id(fields->group, fields->selector);
    const struct emit_subscription *own = emit_subscription_of(emitter, recipient, id);
    uint64_t cancelled = own != NULL ? 0 : cancellations_find(recipient, id);
    return own != NULL ? stamp > own->stamp : stamp >= cancelled;
}

bool emit_subscriptions_merge(struct emitter *emitter, struct session *session,
                              const struct subscription *fields, uint64_t stamp)
{
    if (check_limits(emitter, session, fields) == NULL &&
        emit_subscriptions_restore(emitter, session, fields, stamp) == ERROR_OK)
        return true;
    count(emitter->env.context, COUNTER_emit_subscriptions_refused);
    return false;
}

void emit_subscriptions_cancel(struct emitter *emitter, struct recipient *recipient, uint64_t id,
                               uint64_t stamp)
{
    struct emit_subscription *own = emit_subscription_of(emitter, recipient, id);
    if (stamp <= (own != NULL ? own->stamp : cancellations_find(recipient, id)))
        return;
    cancellations_add(emitter, recipient, (struct cancellation){id, stamp});
    if (own != NULL)
        emit_subscriptions_undo(emitter, own);
    else
        emit_note_change(emitter, recipient, RECIPIENT_CHANGED_RECORD);
}

/* -- records -- */

static struct subscription describe(const struct emit_subscription *subscription)
{
    bool replays = subscription->recipient->session->is_durable
                       ? subscription->replay_state != REPLAY_NONE
                       : subscription->wants_replay;
    return (struct subscription){.selector = emit_selector_text(subscription->selector),
                                 .emitted = true,
                                 .delivery = subscription->level,
                                 .group = span_of(subscription->group, subscription->group_bytes),
                                 .skip_own = subscription->skip_own,
                                 .replay = replays ? TOPIC_REPLAY_ALWAYS : TOPIC_REPLAY_NEVER,
                                 .tag = subscription->tag};
}

static struct list_node *first_from(const struct recipient *recipient, uint32_t kept_bytes)
{
    if (recipient == NULL || kept_bytes == 0)
        return recipient == NULL ? NULL : recipient->subscriptions.first;
    struct list_node *first = NULL, *at = recipient->subscriptions.last;
    for (; at != NULL && subscription_at(at)->record_at >= kept_bytes; at = at->previous)
        first = at;
    return first;
}

static size_t measure_subscription(const struct emit_subscription *subscription)
{
    const struct subscription fields = describe(subscription);
    return durable_subscription_measure(&fields, subscription->stamp);
}

size_t emit_subscriptions_measure_from(const struct emitter *emitter, const struct session *session,
                                       uint32_t kept_bytes)
{
    size_t bytes = 0;
    struct list_node *at = first_from(recipient_find(emitter, session), kept_bytes);
    for (; at != NULL; at = at->next)
        bytes += measure_subscription(subscription_at(at));
    return bytes;
}

void emit_subscriptions_encode_from(const struct emitter *emitter, const struct session *session,
                                    uint32_t kept_bytes, struct writer *writer)
{
    struct list_node *at = first_from(recipient_find(emitter, session), kept_bytes);
    for (; at != NULL; at = at->next) {
        const struct subscription fields = describe(subscription_at(at));
        durable_subscription_encode(&fields, subscription_at(at)->stamp, writer);
    }
}

size_t emit_subscriptions_measure(const struct emitter *emitter, const struct session *session)
{
    size_t bytes = 0;
    struct list_node *at = first_from(recipient_find(emitter, session), 0);
    for (; at != NULL; at = at->next) {
        const struct subscription fields = describe(subscription_at(at));
        bytes += durable_subscription_measure(&fields, 0);
    }
    return bytes;
}

void emit_subscriptions_encode(const struct emitter *emitter, const struct session *session,
                               struct writer *writer)
{
    struct list_node *at = first_from(recipient_find(emitter, session), 0);
    for (; at != NULL; at = at->next) {
        const struct subscription fields = describe(subscription_at(at));
        schema_group_encode(&subscription_schema, &fields, writer);
    }
}

void emit_subscriptions_replicated(struct recipient *recipient)
{
    if (!recipient->session->is_durable) { /* it would describe them differently if it became so */
        recipient->kept_bytes = 0;
        return;
    }
    struct list_node *at = first_from(recipient, recipient->kept_bytes);
    for (; at != NULL; at = at->next) {
        subscription_at(at)->record_at = recipient->kept_bytes;
        recipient->kept_bytes += (uint32_t)measure_subscription(subscription_at(at));
    }
}
