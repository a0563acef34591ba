/* session_snapshot.c - writes, reads and checks session records. */
#include "mesh/failover/session_snapshot.h"

#include "mesh/emit/subscriptions/emit_subscriptions.h"
#include "mesh/service_base/request_access.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_resume.h"
#include "mesh/topics/index/subscription_index.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "mesh/topics/topics.h"
#include "proto/command.h"
#include "proto/path.h"
#include "proto/selector.h"
#include "proto/topic.h"

static_assert((int)PROPERTIES_ALL_MAX <= 8 * (int)RECORD_GRANTED_BYTES_MAX, "a bit for each");

static const struct property_keys all_keys = {.has_all_fixed = true, .has_all_user = true};

static size_t measure_selectors(const struct failover *failover, const struct session *session)
{
    const struct subscription_entry *at = NULL;
    struct subscription subscription = {.selector = {0}};
    size_t bytes = 0;
    while (topics_next_selector(failover->env.topics, session, &at, &subscription.selector))
        bytes += 4 + schema_measure(&subscription_schema, &subscription);
    return bytes;
}

static void write_selectors(const struct failover *failover, const struct session *session,
                            struct writer *writer)
{
    const struct subscription_entry *at = NULL;
    struct subscription subscription = {.selector = {0}};
    while (topics_next_selector(failover->env.topics, session, &at, &subscription.selector))
        schema_group_encode(&subscription_schema, &subscription, writer);
}

/* Writes a bit for each property, in the order of properties_encode. */
static struct span write_granted(const struct session *session,
                                 uint8_t bits[RECORD_GRANTED_BYTES_MAX])
{
    struct property property;
    unsigned at = 0;
    size_t bytes = 0;
    memset(bits, 0, RECORD_GRANTED_BYTES_MAX);
    while (subject_next(session->properties.subject, &at, &property)) {
        unsigned i = at - 1;
        if (property.is_granted) {
            bits[i / 8] |= (uint8_t)(1U << i % 8);
            bytes = i / 8 + 1;
        }
    }
    return span_of(bits, bytes);
}

static struct span encode_record(struct arena *scratch, const struct session_record *record)
{
    struct writer writer;
    size_t bytes = 4 + schema_measure(&session_record_schema, record);
    uint8_t *group = arena_new_writer(scratch, bytes, &writer);
    if (group == NULL)
        return (struct span){0};
    schema_group_encode(&session_record_schema, record, &writer);
    require(!writer.is_bad && writer.left == 0);
    return span_of(group, bytes);
}

static struct span write_session(struct failover *failover, const struct session *session,
                                 uint32_t edits)
{
    struct arena *scratch = &failover->env.context->scratch;
    size_t properties_bytes = properties_measure(&session->properties, &all_keys);
    size_t selectors_bytes = measure_selectors(failover, session);
    size_t emitted_bytes = emit_subscriptions_measure(failover->emitter, session);
    if (selectors_bytes + emitted_bytes + sessions_extras(session)->pushed.bytes >
        RECORD_SELECTORS_BYTES_MAX)
        emitted_bytes = 0; /* the record must fit into a message */
    struct writer writer;
    uint8_t *parts =
        arena_new_writer(scratch, properties_bytes + selectors_bytes + emitted_bytes, &writer);
    if (parts == NULL)
        return (struct span){0};
    uint8_t bits[RECORD_GRANTED_BYTES_MAX], hashes[RECORD_GRANT_BYTES_MAX];
    properties_encode(&session->properties, &all_keys, &writer);
    write_selectors(failover, session, &writer);
    if (emitted_bytes > 0)
        emit_subscriptions_encode(failover->emitter, session, &writer);
    const struct session_holdings holdings = restoration_holdings(session);
    struct session_record record = {
        .session = session->id,
        .epoch = session->epoch,
        .unseen_epochs = session->unseen_epochs,
        .change = session->change,
        .token_hash = span_of(session->token_hash, SESSION_TOKEN_HASH_BYTES),
        .key_owner = session->owner,
        .credential = session->credential,
        .reconnect_ms = session->reconnect_ms,
        .is_conflated = session->outbound.merging != MERGING_OFF,
        .properties = span_of(parts, properties_bytes),
        .selectors = span_of(parts + properties_bytes, selectors_bytes),
        .emitted = span_of(parts + properties_bytes + selectors_bytes, emitted_bytes),
        .overrides = sessions_extras(session)->overrides,
        .pushed = sessions_extras(session)->pushed,
        .granted = write_granted(session, bits),
        .held_subscriptions = holdings.subscriptions,
        .held_registrations = holdings.registrations,
        .restored_ms = holdings.tat_ms,
        .edits = edits,
    };
    reauth_write(failover->env.sessions, session, &record, hashes);
    return encode_record(scratch, &record);
}

struct span session_snapshot_write(struct failover *failover, const struct session *session)
{
    return write_session(failover, session, 0);
}

struct span session_snapshot_write_edits(struct failover *failover, const struct session *session)
{
    return write_session(failover, session, 1);
}

struct span session_snapshot_write_draft(const struct session_draft *draft)
{
    const struct session *session = &draft->session;
    struct arena *scratch = &draft->env->context->scratch;
    struct session_record record = draft->record;
    size_t bytes = properties_measure(&session->properties, &all_keys);
    struct writer writer;
    uint8_t bits[RECORD_GRANTED_BYTES_MAX], *properties = arena_new_writer(scratch, bytes, &writer);
    if (properties == NULL ||
        record.selectors.bytes + record.emitted.bytes + sessions_extras(session)->pushed.bytes >
            RECORD_SELECTORS_BYTES_MAX)
        return (struct span){0};
    properties_encode(&session->properties, &all_keys, &writer);
    record.properties = span_of(properties, bytes);
    record.granted = write_granted(session, bits);
    record.overrides = sessions_extras(session)->overrides;
    record.pushed = sessions_extras(session)->pushed;
    record.is_conflated = session->outbound.merging != MERGING_OFF;
    record.edits++;
    return encode_record(scratch, &record);
}

bool session_snapshot_next(struct span *groups, struct session_record *record, struct span *group,
                           enum error *error)
{
    struct span before = *groups;
    if (!schema_group_next(&session_record_schema, groups, record, error))
        return false;
    *group = span_of(before.data, before.bytes - groups->bytes);
    if (record->is_closed ||
        (record->token_hash.bytes == SESSION_TOKEN_HASH_BYTES && record->reconnect_ms > 0))
        return true;
    *error = ERROR_INVALID_MESSAGE;
    return false;
}

int session_snapshot_compare(const struct session_record *a, const struct session_record *b)
{
    if (a->epoch != b->epoch)
        return a->epoch > b->epoch ? 1 : -1;
    if (a->change != b->change)
        return a->change > b->change ? 1 : -1;
    return (a->edits > b->edits) - (a->edits < b->edits);
}

bool session_snapshot_is_of(const struct session_record *record, struct span token_hash,
                            uint64_t key_owner)
{
    return !record->is_closed && token_hash.bytes == SESSION_TOKEN_HASH_BYTES &&
           session_resume_hash_equal(record->token_hash.data, token_hash.data) &&
           record->key_owner == key_owner;
}

bool session_snapshot_is_expired(const struct context *context, const struct session_record *record)
{
    const struct mesh_config *config = context->config;
    return reauth_is_expired(record) || mesh_config_is_revoked(config, record->credential) ||
           mesh_config_lists(config->banned, config->banned_count,
                             subject_find_encoded(record->properties, KEY_PRINCIPAL));
}

bool session_snapshot_is_revoked(const struct session_record *record,
                                 const struct stranded_command *command)
{
    struct span rest = command->roles;
    struct role role;
    enum error error;
    bool is_affected = rest.bytes == 0;
    while (!is_affected && schema_group_next(&role_schema, &rest, &role, &error))
        is_affected =
            roles_text_has(subject_find_encoded(record->properties, KEY_ROLES), role.name);
    return command->revokes && is_affected;
}

bool session_snapshot_matches(struct failover *failover, const struct session_record *record,
                              struct stranded_command *command)
{
    struct memory *memory = &failover->env.context->memory;
    struct filter_budget *budget = &command->budget;
    struct properties properties = {0};
    struct property_set set;
    if (session_import_read(record, &set) != ERROR_OK ||
        properties_store(&properties, memory, &set) != ERROR_OK) {
        budget->is_spent = true;
        return true;
    }
    bool matches = request_access_matches(&failover->env, command->scope, command->filter,
                                          properties.subject, budget) ||
                   budget->is_spent;
    properties_clear(&properties, memory);
    return matches;
}

void session_snapshot_merge_pushed(struct topics *topics, struct session *session,
                                   const struct session_record *record)
{
    pushed_subscriptions_merge(topics, session, record->pushed);
    /* That merge leaves a disconnected session's new subscriptions to a login, but an unnamed
     * session resumes without one. */
    struct span rest = sessions_extras(session)->pushed, selector;
    while (!sessions_is_attached(session) && pushed_subscriptions_next(&rest, &selector)) {
        if (!topics_is_subscribed(topics, session, selector))
            (void)topics_restore_subscription(topics, session, selector);
    }
}

void session_snapshot_subscribe(struct failover *failover, struct session *session,
                                const struct session_record *record)
{
    struct topics *topics = failover->env.topics;
    struct span rest = record->selectors, selector;
    struct subscription subscription = {.selector = {0}};
    enum error error;
    while (schema_group_next(&subscription_schema, &rest, &subscription, &error)) {
        if (selector_parse(subscription.selector, &selector) == ERROR_OK &&
            !topics_is_subscribed(topics, session, selector) &&
            !pushed_subscriptions_has_ended(session, selector))
            (void)topics_restore_subscription(topics, session, selector);
    }
    session_snapshot_merge_pushed(topics, session, record);
    rest = record->emitted;
    while (schema_group_next(&subscription_schema, &rest, &subscription, &error)) {
        if (subscription.replay == TOPIC_REPLAY_ALWAYS)
            subscription.replay = TOPIC_REPLAY_IF_NEW;
        (void)emit_subscriptions_restore(failover->emitter, session, &subscription, 0);
    }
}

void session_snapshot_merge_edits(struct failover *failover, const struct session_record *record)
{
    struct session *session = sessions_find(failover->env.sessions, record->session);
    if (session != NULL && session->is_replica_listed && session->epoch >= record->epoch &&
        session_import_merge(failover->env.sessions, session, record) &&
        session->phase == SESSION_PHASE_OPEN)
        session_snapshot_merge_pushed(failover->env.topics, session, record);
}
