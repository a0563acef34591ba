/* command_apply.c - the effect of each mutating verb on a session. */
#include "mesh/commands/command_apply.h"

#include "mesh/durable/named_control.h"
#include "mesh/emit/subscriptions/emit_subscriptions.h"
#include "mesh/failover/session_draft.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/transport_traits.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "mesh/topics/topics.h"
#include "proto/path.h"
#include "proto/selector.h"

static bool is_subscription_verb(uint8_t verb)
{
    return verb == COMMAND_SUBSCRIBE || verb == COMMAND_UNSUBSCRIBE;
}

bool command_apply_is_change(uint8_t verb)
{
    return verb == COMMAND_CLOSE || verb == COMMAND_SET_PROPERTIES ||
           verb == COMMAND_CHANGE_ROLES || verb == COMMAND_SET_CONFLATED ||
           verb == COMMAND_DISCONNECT || is_subscription_verb(verb);
}

static enum error reject_role(struct strbuf *errmsg, struct span name, const char *suffix)
{
    strbuf_start(errmsg, "role '");
    strbuf_add_span(errmsg, name);
    strbuf_add(errmsg, suffix);
    return ERROR_INVALID_ARGUMENT;
}

static enum error read_roles(struct roles *roles, struct span groups, struct strbuf *errmsg)
{
    struct role role;
    enum error error;
    roles->count = 0;
    while (schema_group_next(&role_schema, &groups, &role, &error)) {
        enum error verdict = roles_add(roles, role.name);
        if (verdict == ERROR_LIMIT_REACHED)
            return reject_role(errmsg, role.name,
                               "' exceeds the limit: a session has at most 32 roles");
        if (verdict != ERROR_OK)
            return reject_role(errmsg, role.name,
                               "': a role has 1 to 64 bytes without spaces, quotes, backslashes, "
                               "parentheses, brackets and commas, and is not `*`");
    }
    return error;
}

static enum error read_role_change(struct command_effect *effect, const struct command *command,
                                   struct strbuf *errmsg)
{
    enum error error = read_roles(&effect->add, command->add_roles, errmsg);
    if (error == ERROR_OK)
        error = read_roles(&effect->remove, command->remove_roles, errmsg);
    if (error != ERROR_OK)
        return error;
    error = roles_validate_change(&effect->remove, &effect->add);
    if (error != ERROR_OK)
        strbuf_start(errmsg, effect->add.count + effect->remove.count == 0
                                 ? "no role given; specify at least one to add or remove"
                                 : "the same role cannot be both added and removed");
    return error;
}

static enum error read_selector(struct command_effect *effect, struct span text,
                                struct strbuf *errmsg)
{
    if (selector_parse(text, &effect->selector) == ERROR_OK)
        return ERROR_OK;
    strbuf_start(errmsg, "the command needs a selector: a path in which `+` matches one segment "
                         "and a final `**` matches the path and everything below it");
    return ERROR_INVALID_ARGUMENT;
}

enum error command_apply_read(struct command_effect *effect, const struct command *command,
                              struct span body, struct strbuf *errmsg)
{
    require(command_apply_is_change(command->verb));
    effect->verb = command->verb;
    effect->issued_ms = 0;
    effect->text = command->text;
    effect->fire_will = command->fire_will;
    effect->is_conflated = command->is_conflated;
    if (effect->verb == COMMAND_SET_PROPERTIES)
        return properties_changes_read(&effect->properties, body, errmsg);
    if (effect->verb == COMMAND_CHANGE_ROLES)
        return read_role_change(effect, command, errmsg);
    if (is_subscription_verb(effect->verb))
        return read_selector(effect, command->selector, errmsg);
    return ERROR_OK;
}

void command_apply_close(struct commands *commands, struct session *session, struct span text)
{
    const uint8_t *proof = named_control_proof(commands->durable, session);
    if (proof != NULL)
        tombstones_add(&commands->env, session->id, proof, text);
    named_control_end_grace(commands->durable, session);
    sessions_close(commands->env.sessions, session, CLOSE_REASON_CLOSED_BY_CONTROLLER, text);
}

/* A session that was adopted or read from a file has its transport only as a property. */
static bool is_mqtt(const struct session *session)
{
    return span_equal(properties_fixed(&session->properties, KEY_TRANSPORT),
                      span_text(transport_traits_of(MESH_TRANSPORT_MQTT)->name));
}

bool command_apply_needs_barrier(const struct command_effect *effect, const struct session *session)
{
    return effect->verb == COMMAND_SUBSCRIBE && is_mqtt(session);
}

/* Only a client can end its own subscription to emitted messages, because MQTT has no way to notify
 * it. A command that finds only such a subscription fails, since messages would keep arriving. */
static enum error unsubscribe_session(struct commands *commands, struct session *session,
                                      struct span selector)
{
    size_t bytes = emit_subscriptions_measure(commands->emitter, session);
    if (bytes == 0 || emit_subscriptions_end_pushed(commands->emitter, session, selector) ||
        topics_is_subscribed(commands->env.topics, session, selector) ||
        pushed_subscriptions_is(session, selector, PUSHED_ACTIVE)) {
        pushed_subscriptions_end(commands->env.topics, session, selector);
        return ERROR_OK;
    }
    struct writer writer;
    void *groups = arena_new_writer(&commands->env.context->scratch, bytes, &writer);
    struct subscription subscription;
    enum error error;
    if (groups == NULL)
        return ERROR_LIMIT_REACHED;
    emit_subscriptions_encode(commands->emitter, session, &writer);
    struct span rest = span_of(groups, bytes);
    while (schema_group_next(&subscription_schema, &rest, &subscription, &error)) {
        if (span_equal(subscription.selector, selector))
            return ERROR_INVALID_ARGUMENT;
    }
    pushed_subscriptions_end(commands->env.topics, session, selector);
    return ERROR_OK;
}

static enum error subscribe_session(struct commands *commands, struct session *session,
                                    struct span selector)
{
    struct sessions *sessions = commands->env.sessions;
    if (!permissions_allow_subscription(sessions_permissions_of(sessions, session),
                                        &session->permissions, selector))
        return ERROR_ACCESS_DENIED;
    if (sessions_is_parked(session)) /* a reload must recheck this at once */
        session_table_set_attachment(sessions, session, SESSION_DETACHED);
    if (!is_mqtt(session))
        return topics_subscribe(commands->env.topics, session, selector);
    enum error error = emit_subscriptions_push(commands->emitter, session, selector);
    if (error == ERROR_OK)
        pushed_subscriptions_note(commands->env.topics, session, selector, PUSHED_SUPERSEDED);
    return error;
}

const char *command_apply_errmsg(uint8_t verb, enum error error)
{
    if (error == ERROR_ACCESS_DENIED)
        return "the target session has no permission read_topic for that selector, so it would "
               "receive nothing; it is unchanged";
    if (error == ERROR_INVALID_ARGUMENT)
        return "only its client can end a subscription to emitted messages that it has made; "
               "remove the session's permission, or close it; it is unchanged";
    if (verb == COMMAND_CHANGE_ROLES)
        return "the session would have more than 32 roles; it is unchanged";
    if (verb == COMMAND_SUBSCRIBE)
        return "the session would have more than 10,000 selectors, its node more than 1,048,576, "
               "or `+` in too many different positions; the session is unchanged";
    return "the session would have more than 128 properties, memory.properties is full, or large "
           "properties were changed too often at once; the session is unchanged";
}

/* Applies a change of roles, properties or conflation. */
static enum error override_session(struct sessions *sessions, const struct command_effect *effect,
                                   struct session *session, uint32_t *removed)
{
    if (effect->verb == COMMAND_SET_PROPERTIES)
        return session_overrides_change_properties(sessions, session, &effect->properties.set,
                                                   effect->issued_ms);
    if (effect->verb == COMMAND_CHANGE_ROLES)
        return session_overrides_change_roles(sessions, session, &effect->remove, &effect->add,
                                              effect->issued_ms);
    return session_overrides_set_conflated(sessions, session, effect->is_conflated,
                                           effect->issued_ms, removed);
}

/* Applies a hint's change of a subscription, unless the session may not read the selector. */
static void merge_subscription(struct commands *commands, const struct command_effect *effect,
                               struct session *session)
{
    struct sessions *sessions = commands->env.sessions;
    struct topics *topics = commands->env.topics;
    const struct span selector = effect->selector;
    bool subscribes = effect->verb == COMMAND_SUBSCRIBE;
    if (subscribes && (!permissions_allow_subscription(sessions_permissions_of(sessions, session),
                                                       &session->permissions, selector) ||
                       !pushed_subscriptions_admit(session, selector)))
        return;
    enum pushed_state state = !subscribes        ? PUSHED_ENDED
                              : is_mqtt(session) ? PUSHED_SUPERSEDED
                                                 : PUSHED_ACTIVE;
    bool is_later =
        pushed_subscriptions_merge_one(topics, session, selector, state, effect->issued_ms);
    if (is_later && state == PUSHED_SUPERSEDED)
        (void)emit_subscriptions_push(commands->emitter, session, selector);
    if (is_later && state == PUSHED_ENDED)
        (void)emit_subscriptions_end_pushed(commands->emitter, session, selector);
    /* A disconnected session without a name resumes without the login that would subscribe it. */
    if (session->terms == NULL && pushed_subscriptions_is(session, selector, PUSHED_ACTIVE) &&
        !topics_is_subscribed(topics, session, selector))
        (void)topics_restore_subscription(topics, session, selector);
}

enum error command_apply(struct commands *commands, const struct command_effect *effect,
                         struct session *session, uint32_t *removed)
{
    struct sessions *sessions = commands->env.sessions;
    enum error error = ERROR_OK;
    if (effect->verb == COMMAND_CLOSE)
        command_apply_close(commands, session, effect->text);
    else if (effect->verb == COMMAND_DISCONNECT)
        session_lifecycle_disconnect(sessions, session, GOODBYE_CAUSE_CONTROLLER,
                                     !effect->fire_will, effect->text);
    else if (is_subscription_verb(effect->verb) && effect->issued_ms != 0)
        merge_subscription(commands, effect, session);
    else if (effect->verb == COMMAND_SUBSCRIBE)
        error = subscribe_session(commands, session, effect->selector);
    else if (effect->verb == COMMAND_UNSUBSCRIBE)
        error = unsubscribe_session(commands, session, effect->selector);
    else
        error = override_session(sessions, effect, session, removed);
    if (error != ERROR_OK && effect->issued_ms != 0) { /* its command has already succeeded */
        session_overrides_close_unmerged(sessions, session);
        return ERROR_OK;
    }
    if (error == ERROR_OK)
        count(commands->env.context, COUNTER_commands_applied);
    return error;
}

bool command_apply_to_draft(struct session_draft *draft, const void *change)
{
    const struct command_effect *effect = change;
    uint32_t removed = 0;
    switch (effect->verb) {
    case COMMAND_SET_PROPERTIES:
    case COMMAND_CHANGE_ROLES:
    case COMMAND_SET_CONFLATED:
        return override_session(draft->env->sessions, effect, &draft->session, &removed) ==
               ERROR_OK;
    case COMMAND_SUBSCRIBE:
        return session_draft_subscribe(draft, effect->selector);
    case COMMAND_UNSUBSCRIBE:
        return session_draft_unsubscribe(draft, effect->selector);
    default:
        return false;
    }
}

size_t command_apply_weight(const struct command_effect *effect, const struct session *session)
{
    if (is_subscription_verb(effect->verb))
        return sessions_extras(session)->pushed.bytes;
    return effect->verb == COMMAND_SET_PROPERTIES ? properties_bytes(&session->properties) : 0;
}

bool command_apply_previous(struct commands *commands, const struct command_effect *effect,
                            const struct session *session, struct span *previous)
{
    struct property_set set;
    *previous = (struct span){0};
    if (effect->verb != COMMAND_SET_PROPERTIES)
        return true;
    properties_compare(&session->properties, &effect->properties.set, &set);
    size_t bytes = properties_set_measure(&set);
    struct writer writer;
    void *memory = arena_new_writer(&commands->env.context->scratch, bytes, &writer);
    if (memory == NULL)
        return false;
    properties_set_encode(&set, &writer);
    *previous = span_of(memory, bytes);
    return true;
}

static struct span principal_of(const struct session *session)
{
    struct span principal = {0};
    (void)properties_find(&session->properties, subject_key_text(KEY_PRINCIPAL), &principal);
    return principal;
}

struct command_author command_apply_author(const struct session *session)
{
    return (struct command_author){.session = session->id, .principal = principal_of(session)};
}

struct command_author command_apply_remote_author(const struct command *command)
{
    return (struct command_author){.session = command->asker, .principal = command->principal};
}

static void format_roles(struct strbuf *text, const char *sign, const struct roles *roles)
{
    for (size_t i = 0; i < roles->count; i++) {
        strbuf_add(text, text->bytes > 0 ? "," : "");
        strbuf_add(text, sign);
        strbuf_add_span(text, roles->names[i]);
    }
}

/* Returns what is done, for the log: the reason of a close, or +ROLE,-ROLE. */
static struct span format_detail(const struct command_effect *effect, struct strbuf *text)
{
    if (effect->verb != COMMAND_CHANGE_ROLES)
        return effect->text;
    strbuf_start(text, "");
    format_roles(text, "+", &effect->add);
    format_roles(text, "-", &effect->remove);
    return strbuf_span(text);
}

/* Finds the log event of a verb. Returns false if it has none. */
static bool find_notice(uint8_t verb, bool has_filter, enum mesh_notice_code *code)
{
    if (verb == COMMAND_CLOSE)
        *code = has_filter ? NOTICE_CLOSED_MATCHING : NOTICE_CLOSED;
    else if (verb == COMMAND_DISCONNECT)
        *code = has_filter ? NOTICE_DISCONNECTED_MATCHING : NOTICE_DISCONNECTED;
    else if (verb == COMMAND_CHANGE_ROLES)
        *code = has_filter ? NOTICE_ROLES_CHANGED_MATCHING : NOTICE_ROLES_CHANGED;
    else
        return false;
    return true;
}

void command_apply_audit_one(struct commands *commands, const struct command_author *author,
                             const struct command_effect *effect, const struct session *session)
{
    struct strbuf text;
    struct session_id by = author->session, of = session->id;
    enum mesh_notice_code code;
    if (!find_notice(effect->verb, false, &code))
        return;
    client_events_log(
        commands->env.sessions, session, code,
        (uint64_t[4]){by.instance, by.serial, of.instance, of.serial},
        (struct span[3]){author->principal, principal_of(session), format_detail(effect, &text)});
}

void command_apply_audit_matching(struct commands *commands, const struct command_author *author,
                                  const struct command_effect *effect, struct span filter,
                                  uint32_t applied)
{
    struct strbuf text;
    struct session_id by = author->session;
    enum mesh_notice_code code;
    if (applied == 0 || !find_notice(effect->verb, true, &code))
        return;
    outbox_notice(commands->env.context->outbox, code,
                  (uint64_t[4]){by.instance, by.serial, applied},
                  (struct span[3]){author->principal, filter, format_detail(effect, &text)});
}
