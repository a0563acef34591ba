/* session_named.c - moves a named session between connections. */
#include "mesh/sessions/session_named.h"

#include "mesh/sessions/reauth.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"

/* Opens a session that has no connection. */
static void open_offline(struct sessions *sessions, struct session *session)
{
    session->phase = SESSION_PHASE_OPEN;
    sessions->disconnected++;
    session_table_link(sessions, session);
    session_table_set_attachment(sessions, session, SESSION_PARKED);
    send_queue_block(&session->outbound);
}

void session_named_park(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_ENDED && session->terms != NULL);
    uint64_t deliveries = session->outbound.deliveries;
    if (sessions_is_attached(session)) {
        sessions_send_goodbye(session);
        session_table_mark_closing(sessions, session->connection);
    }
    send_queue_clear(&session->outbound);
    session_table_init_queue(sessions, session);
    session->outbound.deliveries = deliveries;
    session_overrides_restore_conflation(session);
    session_table_free_renewal(sessions, &session->renewal);
    session->credential = 0;
    if (session->extras != NULL) {
        session->extras->goodbye = (struct span){0};
        session->extras->reconnect_deadline_ns = session->extras->leaving_since_ns = 0;
    }
    session_extras_trim(sessions, session);
    memset(&session->leaving, 0, sizeof session->leaving);
    open_offline(sessions, session);
    sessions_changed(sessions, session, SESSION_CHANGED_STATE);
}

/* Gives the login's properties the session's identity. */
static bool keep_identity(struct sessions *sessions, const struct session *session,
                          struct session *login)
{
    static const enum key kept[] = {KEY_SESSION_ID, KEY_START_TIME};
    struct property_set changes = {.count = 0};
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        struct property property = {.key = subject_key_text(kept[i])};
        if (properties_find(&session->properties, property.key, &property.value))
            (void)properties_set_add(&changes, &property);
    }
    return properties_change(&login->properties, &sessions->context->memory, &changes) == ERROR_OK;
}

/* Exchanges what belongs to a login, so that releasing it frees the session's old parts. */
static void take_login(struct sessions *sessions, struct session *session, struct session *login)
{
    const struct properties properties = session->properties;
    struct session_terms *terms = session->terms;
    session->properties = login->properties;
    session->terms = login->terms;
    login->properties = properties;
    login->terms = terms;
    if (login->renewal != NULL)
        timer_wheel_cancel(sessions->context->deadlines, &login->renewal->deadline);
    reauth_begin(sessions, session, login->renewal);
    login->renewal = NULL;
    session->transport = login->transport;
    session->window = login->window;
    session->closes_at_limit = login->closes_at_limit;
    session->credential = login->credential;
    session->owner = login->owner;
    session->stats.keepalive_s = login->stats.keepalive_s;
    session->hello_correlation = login->hello_correlation;
    session->large_bytes_max = login->large_bytes_max;
    session->supports_packs = login->supports_packs;
    session->supports_paths = login->supports_paths;
    session->supports_pieces = login->supports_pieces;
    session->supports_deltas = login->supports_deltas;
    session->outbound.marks_mergeable = login->outbound.marks_mergeable;
    session->can_move = login->can_move;
    session->takes_addresses = login->takes_addresses;
    session->takes_any_node = login->takes_any_node;
    session->takes_rechecks = login->takes_rechecks;
    session->has_cookie = login->has_cookie;
    session->resends_calls = login->resends_calls;
    session->returns_at_once = login->returns_at_once;
    session->received_seq = session->acknowledged_seq = session->unacknowledged_bytes = 0;
    session->has_missed = false;
    struct session_extras *extras = session_extras_edit(sessions, session);
    extras->invalid_ns[0] = extras->invalid_ns[1] = 0;
    memcpy(extras->dropped, sessions_extras(login)->dropped, sizeof extras->dropped);
    session_extras_trim(sessions, session);
}

bool session_named_resume(struct sessions *sessions, struct session *session, struct session *login,
                          bool is_present)
{
    require(session->phase == SESSION_PHASE_OPEN && !sessions_is_attached(session));
    require(login->phase == SESSION_PHASE_OPENING && login->terms != NULL);
    if (!keep_identity(sessions, session, login) ||
        !session_overrides_carry(sessions, session, &login->properties))
        return false;
    uint32_t connection = login->connection;
    take_login(sessions, session, login);
    session_table_move_connection(sessions, login, session);
    session_table_release(sessions, login, false);
    (void)send_queue_rewind(&session->outbound, 0, connection);
    send_queue_unblock(&session->outbound);
    count(sessions->context, COUNTER_sessions_resumed);
    session_lifecycle_start(sessions, session);
    restoration_begin(sessions, session);
    session_lifecycle_send_welcome(sessions, session, is_present);
    sessions_changed(sessions, session,
                     SESSION_CHANGED_STATE | SESSION_CHANGED_BACK | SESSION_CHANGED_PROPERTIES |
                         SESSION_CHANGED_ROLES);
    return true;
}

static bool restore_properties(struct sessions *sessions, struct properties *properties,
                               struct span groups)
{
    const struct session_record record = {.properties = groups};
    struct property_set set;
    if (session_import_read(&record, &set) != ERROR_OK)
        return false;
    for (size_t i = 0; i < set.count; i++) {
        if (subject_key_of(set.items[i].key) == KEY_SERVER_NAME)
            set.items[i].value = span_text(sessions->context->config->name);
    }
    return properties_store(properties, &sessions->context->memory, &set) == ERROR_OK;
}

static void restore_user(const struct sessions *sessions, struct session_terms *terms,
                         const struct durable_record *record)
{
    terms->has_password = record->has_password;
    terms->missing_password = record->missing_password;
    if (record->missing_password != 0)
        terms->missing_until_ns = sessions->context->now_ns + record->missing_ms * MS_NS;
}

struct session *session_named_restore(struct sessions *sessions,
                                      const struct durable_record *record,
                                      const struct client_hello *terms)
{
    const struct session_id id = record->session;
    const struct hashmap_key key = {.high = id.instance, .low = id.serial};
    if (session_id_is_none(id) || hashmap_get(&sessions->by_id, key) != HASHMAP_NONE ||
        !session_capacity_has_transit(sessions))
        return NULL;
    struct session *session = session_table_allocate_offline(sessions);
    if (session == NULL)
        return NULL;
    if (!restore_properties(sessions, &session->properties, record->properties) ||
        !session_overrides_load(sessions, session, record->overrides) ||
        !session_terms_set(sessions, session, terms) ||
        !hashmap_put(&sessions->by_id, key, session->slot)) {
        session_table_release(sessions, session, false);
        return NULL;
    }
    session->id = id;
    restore_user(sessions, session->terms, record);
    sessions->opening--;
    session_table_update_permissions(sessions, session);
    open_offline(sessions, session);
    return session;
}

bool session_named_update(struct sessions *sessions, struct session *session,
                          const struct durable_record *record, const struct client_hello *terms)
{
    struct memory *memory = &sessions->context->memory;
    struct session_terms *former = session->terms;
    struct properties restored = {0};
    require(session->phase == SESSION_PHASE_OPEN && !sessions_is_attached(session));
    if (!restore_properties(sessions, &restored, record->properties) ||
        !session_overrides_load(sessions, session, record->overrides) ||
        !session_terms_set(sessions, session, terms)) {
        properties_clear(&restored, memory);
        return false;
    }
    session_table_free_terms(sessions, former);
    restore_user(sessions, session->terms, record);
    session_table_principals_remove(sessions, session);
    properties_clear(&session->properties, memory);
    session->properties = restored;
    session_table_principals_add(sessions, session);
    property_index_update(sessions, session);
    session_table_update_permissions(sessions, session);
    return true;
}

void session_named_merge(struct sessions *sessions, struct session *session,
                         const struct durable_record *record)
{
    struct properties values = {0};
    if (record->overrides.bytes == 0)
        return;
    bool is_merged = restore_properties(sessions, &values, record->properties) &&
                     session_overrides_merge(sessions, session, record->overrides, &values);
    properties_clear(&values, &sessions->context->memory);
    if (!is_merged)
        session_overrides_close_unmerged(sessions, session);
}

void session_named_discard(struct sessions *sessions, struct session *session)
{
    require(!sessions_is_attached(session) && !session->is_announced);
    session_table_unlink(sessions, session);
    session_table_release(sessions, session, false);
}
