/* session_import.c - restores a session from its record. */
#include "mesh/sessions/session_import.h"

#include "mesh/sessions/rate_limits.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/user_changes.h"

bool session_import_is_elsewhere(struct sessions *sessions, const struct client_hello *hello)
{
    const struct session *session = sessions_find(sessions, hello->session);
    return hello->can_move && hello->token.bytes == TOKEN_BYTES &&
           (session == NULL || session->epoch != hello->epoch || session->unseen_epochs > 0);
}

void session_import_begin(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_OPENING);
    session->phase = SESSION_PHASE_ARRIVING;
    sessions->opening--;
    sessions->arriving++;
    send_queue_keep_sent(&session->outbound); /* only resumable sessions are imported */
}

struct session *session_import_begin_offline(struct sessions *sessions)
{
    struct session *session =
        session_capacity_has_transit(sessions) ? session_table_allocate_offline(sessions) : NULL;
    if (session == NULL) {
        (void)session_capacity_report(sessions, NULL, span_text("?"), (struct span){0});
        return NULL;
    }
    session->can_move = true;
    session_import_begin(sessions, session);
    return session;
}

void session_import_welcome(struct sessions *sessions, struct session *session,
                            struct session_id id, uint32_t epoch,
                            const struct session_record *record)
{
    require(session->phase == SESSION_PHASE_ARRIVING);
    struct client_welcome welcome = {.session = id};
    /* The session gets its properties only after WELCOME. */
    struct span principal = subject_find_encoded(record->properties, KEY_PRINCIPAL);
    if (principal.bytes <= PRINCIPAL_BYTES_MAX)
        welcome.principal = principal;
    session->epoch = epoch;
    session->reconnect_ms = record->reconnect_ms;
    sessions_send_welcome(sessions, session, &welcome);
}

void session_import_announce(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_ARRIVING);
    session_table_announce(sessions, session);
}

/* The record comes from another node, so its roles and keys are checked. */
enum error session_import_read(const struct session_record *record, struct property_set *set)
{
    struct span groups = record->properties;
    struct property property;
    struct roles roles;
    enum error error;
    set->count = set->user_count = 0;
    for (size_t i = 0; schema_group_next(&property_schema, &groups, &property, &error); i++) {
        property.is_granted =
            i / 8 < record->granted.bytes && (record->granted.data[i / 8] >> i % 8 & 1) != 0;
        enum key key = subject_key_of(property.key);
        bool is_valid =
            !property.is_absent && (key != KEY_USER || properties_key_is_valid(property.key));
        if (key == KEY_ROLES && roles_parse(&roles, property.value) != ERROR_OK)
            return ERROR_INVALID_MESSAGE;
        if (is_valid && properties_set_add(set, &property))
            set->user_count += key == KEY_USER;
    }
    return error != ERROR_OK || set->user_count > PROPERTIES_MAX ? ERROR_INVALID_MESSAGE : ERROR_OK;
}

/* Replaces the session's properties by the record's, except those that this node sets. */
static enum error restore_properties(struct sessions *sessions, struct session *session,
                                     const struct session_record *record)
{
    struct memory *memory = &sessions->context->memory;
    struct properties restored = {0};
    struct property_set set;
    if (session_import_read(record, &set) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    for (struct property *item = set.items; item < set.items + set.count; item++) {
        enum key key = subject_key_of(item->key);
        if (key == KEY_SERVER_NAME)
            item->value = span_text(sessions->context->config->name);
        else if (key == KEY_CLIENT_IP || key == KEY_CONNECTOR) /* absent without a connection */
            (void)properties_find(&session->properties, item->key, &item->value);
    }
    if (properties_store(&restored, memory, &set) != ERROR_OK)
        return ERROR_LIMIT_REACHED;
    struct properties former = session->properties;
    struct session_extras *extras = session_extras_edit(sessions, session);
    struct span overrides = extras->overrides;
    extras->overrides = (struct span){0};
    if (!session_overrides_load(sessions, session, record->overrides)) {
        extras->overrides = overrides;
        properties_clear(&restored, memory);
        return ERROR_LIMIT_REACHED;
    }
    session->properties = restored;
    /* The former node's record lacks what a controller has changed here meanwhile. */
    if (!sessions_drain_has_moved(session) &&
        !session_overrides_merge(sessions, session, overrides, &former)) {
        properties_clear(&session->properties, memory);
        session_table_free_overrides(sessions, &extras->overrides);
        session->properties = former;
        extras->overrides = overrides;
        return ERROR_LIMIT_REACHED;
    }
    properties_clear(&former, memory);
    session_table_free_overrides(sessions, &overrides);
    return ERROR_OK;
}

enum error session_import_prepare(struct sessions *sessions, struct session *session,
                                  uint32_t epoch, const struct session_record *record)
{
    require(session->phase == SESSION_PHASE_ARRIVING);
    require(record->token_hash.bytes == SESSION_TOKEN_HASH_BYTES);
    struct hashmap_key key = {.high = record->session.instance, .low = record->session.serial};
    require(hashmap_get(&sessions->by_id, key) == HASHMAP_NONE);
    enum error error = restore_properties(sessions, session, record);
    if (error != ERROR_OK || !reauth_read(sessions, session, record) ||
        !hashmap_put(&sessions->by_id, key, session->slot))
        return ERROR_LIMIT_REACHED;
    session->id = record->session;
    session->epoch = epoch;
    session->unseen_epochs = sessions_is_attached(session) ? 0 : record->unseen_epochs + 1;
    session->change = record->change;
    session->owner = record->key_owner;
    session->credential = record->credential;
    session->reconnect_ms = record->reconnect_ms;
    memcpy(session->token_hash, record->token_hash.data, SESSION_TOKEN_HASH_BYTES);
    (void)sessions_set_conflated(sessions, session, record->is_conflated);
    return ERROR_OK;
}

void session_import_open(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_ARRIVING && !session_id_is_none(session->id));
    user_changes_apply_roles(sessions, session);
    sessions->arriving--;
    sessions->disconnected += !sessions_is_attached(session);
    sessions_note_arrival(sessions, session);
    session_lifecycle_open(sessions, session);
    rate_limits_on_import(sessions, session);
}

void session_import_update(struct sessions *sessions, struct session *session,
                           const struct session_record *record)
{
    require(session->phase == SESSION_PHASE_OPEN);
    session_table_principals_remove(sessions, session); /* indexed by its old principal */
    enum error error = restore_properties(sessions, session, record);
    session_table_principals_add(sessions, session);
    if (error != ERROR_OK) {
        if (!sessions_drain_has_moved(session))
            session_overrides_close_unmerged(sessions, session);
        return;
    }
    session->credential = record->credential;
    if (mesh_config_is_revoked(sessions->context->config, session->credential))
        reauth_revoke(sessions, session, 0);
    (void)sessions_set_conflated(sessions, session, record->is_conflated);
    session_overrides_restore_conflation(session);
    session_table_update_permissions(sessions, session);
    sessions_changed(sessions, session, SESSION_CHANGED_PROPERTIES);
    sessions_changed(sessions, session, SESSION_CHANGED_ROLES);
    user_changes_apply_roles(sessions, session);
}

bool session_import_merge(struct sessions *sessions, struct session *session,
                          const struct session_record *record)
{
    struct memory *memory = &sessions->context->memory;
    struct properties values = {0};
    struct property_set set;
    struct span principal = {0};
    bool is_read = session_import_read(record, &set) == ERROR_OK &&
                   properties_store(&values, memory, &set) == ERROR_OK;
    (void)properties_find(&values, subject_key_text(KEY_PRINCIPAL), &principal);
    bool is_same_user = span_equal(principal, session_table_principal(session));
    if (!is_read ||
        (is_same_user && !session_overrides_merge(sessions, session, record->overrides, &values)))
        session_overrides_close_unmerged(sessions, session);
    properties_clear(&values, memory);
    return is_same_user;
}

void session_import_drop(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_ARRIVING);
    uint32_t connection = session->connection;
    bool is_connected = sessions_is_attached(session);
    session_table_release(sessions, session, false);
    if (is_connected)
        session_table_close_connection(sessions, connection);
}

uint32_t session_import_count(const struct sessions *sessions)
{
    return sessions->arriving;
}

bool session_import_continues_elsewhere(const struct sessions *sessions,
                                        const struct session *session)
{
    bool can_fail_over = session->can_move && session->reconnect_ms > 0 &&
                         sessions->context->config->copies_number > 0;
    return session->reason == CLOSE_REASON_MOVED ||
           (session->reason == CLOSE_REASON_NODE_STOPPING && can_fail_over);
}
