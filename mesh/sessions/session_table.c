/* session_table.c - slot allocation, the session indexes and the event queue. */
#include "mesh/sessions/session_table.h"

#include "mesh/sessions/claims.h"
#include "mesh/sessions/session_terms.h"

void session_table_init_queue(struct sessions *sessions, struct session *session)
{
    struct context *context = sessions->context;
    send_queue_init(&session->outbound, context->outbox, MESH_REPLY, session->connection,
                    &sessions->envelope, context->config->session_queue_messages,
                    context->config->session_queue_bytes);
    outbox_allow_eviction(context->outbox, &session->outbound, session->slot);
    (void)conflation_switch(&session->outbound, true);
}

/* Returns the slot that is allocated next, or SESSION_NONE if the table is full. */
static uint32_t next_slot(const struct sessions *sessions)
{
    if (sessions->first_free != SESSION_NONE)
        return sessions->first_free;
    return sessions->used < sessions->capacity ? sessions->used : SESSION_NONE;
}

static struct session *take_slot(struct sessions *sessions, uint32_t slot, uint32_t connection)
{
    struct session *session = &sessions->slots[slot];
    if (slot == sessions->used)
        sessions->used++;
    else
        sessions->first_free = session->next_free;
    *session = (struct session){
        .slot = slot,
        .connection = connection,
        .phase = SESSION_PHASE_OPENING,
        .last_seen_ns = sessions->context->now_ns,
        .stats = {.since_s = context_now_s(sessions->context)},
        .transport = sessions->transport,
        .next_event = SESSION_NONE,
        .deadline = deadline_make(sessions->on_timer, sessions),
    };
    session_table_init_queue(sessions, session);
    sessions->opening++;
    sessions->taken++;
    list_append(&sessions->unparked, &session->unparked);
    return session;
}

struct session *session_table_allocate(struct sessions *sessions, uint32_t connection)
{
    uint32_t slot = next_slot(sessions);
    if (slot == SESSION_NONE)
        return NULL;
    session_table_forget(sessions, connection);
    if (!hashmap_put(&sessions->by_connection, hashmap_key_of_number(connection), slot))
        return NULL;
    return take_slot(sessions, slot, connection);
}

struct session *session_table_allocate_offline(struct sessions *sessions)
{
    uint32_t slot = next_slot(sessions);
    if (slot == SESSION_NONE)
        return NULL;
    struct session *session = take_slot(sessions, slot, 0);
    session_table_set_attachment(sessions, session, SESSION_DETACHED);
    session->transport = MESH_TRANSPORT_ZMQ;
    return session;
}

void session_table_set_attachment(struct sessions *sessions, struct session *session,
                                  enum session_attachment attachment)
{
    if (attachment == SESSION_PARKED)
        list_remove(&sessions->unparked, &session->unparked);
    else if (sessions_is_parked(session))
        list_append(&sessions->unparked, &session->unparked);
    session->attachment = attachment;
}

void session_table_move_connection(struct sessions *sessions, struct session *from,
                                   struct session *to)
{
    require(sessions_is_attached(from) && !sessions_is_attached(to));
    *hashmap_slot(&sessions->by_connection, hashmap_key_of_number(from->connection)) = to->slot;
    to->connection = from->connection;
    session_table_set_attachment(sessions, to, SESSION_ATTACHED);
    session_table_set_attachment(sessions, from, SESSION_DETACHED);
    sessions->disconnected--;
}

void session_table_mark_closing(struct sessions *sessions, uint32_t connection)
{
    hashmap_remove(&sessions->by_connection, hashmap_key_of_number(connection));
    if (sessions->connections_closing < TABLE_CLOSING_MAX + sessions->capacity &&
        hashmap_put(&sessions->by_connection, hashmap_key_of_number(connection), TABLE_CLOSING))
        sessions->connections_closing++;
}

void session_table_free_renewal(struct sessions *sessions, struct renewal **renewal)
{
    struct renewal *self = *renewal;
    *renewal = NULL;
    if (self == NULL)
        return;
    timer_wheel_cancel(sessions->context->deadlines, &self->deadline);
    memory_free(&sessions->context->memory, MEMORY_PROPERTIES, self,
                sizeof *self + self->count * sizeof self->given[0]);
}

void session_table_free_terms(struct sessions *sessions, struct session_terms *terms)
{
    if (terms != NULL)
        memory_free(&sessions->context->memory, MEMORY_PROPERTIES, terms,
                    sizeof *terms + terms->will.bytes + terms->will_value.bytes);
}

void session_table_free_overrides(struct sessions *sessions, struct span *overrides)
{
    memory_free(&sessions->context->memory, MEMORY_PROPERTIES, (void *)(uintptr_t)overrides->data,
                overrides->bytes);
    *overrides = (struct span){0};
}

void session_table_free_pushed(struct sessions *sessions, struct session *session)
{
    if (session->extras == NULL)
        return;
    memory_free(&sessions->context->memory, MEMORY_SUBSCRIPTIONS,
                (void *)(uintptr_t)session->extras->pushed.data, session->extras->pushed.bytes);
    session->extras->pushed = (struct span){0};
}

void session_table_release(struct sessions *sessions, struct session *session, bool is_closing)
{
    uint32_t connection = session->connection;
    timer_wheel_cancel(sessions->context->deadlines, &session->deadline);
    send_queue_clear(&session->outbound);
    quotas_release(&sessions->quotas, session);
    properties_clear(&session->properties, &sessions->context->memory);
    permissions_set_clear(&session->permissions);
    session_table_free_renewal(sessions, &session->renewal);
    session_table_free_terms(sessions, session->terms);
    session->terms = NULL;
    if (session->extras != NULL)
        session_table_free_overrides(sessions, &session->extras->overrides);
    session_table_free_pushed(sessions, session);
    session_extras_release(sessions, session);
    if (sessions_is_attached(session))
        hashmap_remove(&sessions->by_connection, hashmap_key_of_number(connection));
    if (!session_id_is_none(session->id))
        hashmap_remove(&sessions->by_id, hashmap_key_of_id(session->id));
    if (is_closing)
        session_table_mark_closing(sessions, connection);
    sessions->opening -= session->phase == SESSION_PHASE_OPENING;
    sessions->arriving -= session->phase == SESSION_PHASE_ARRIVING;
    sessions->operators -= session->has_operator_slot;
    sessions->taken--;
    list_remove(&sessions->unparked, &session->unparked);
    session->phase = SESSION_PHASE_FREE;
    session->next_free = sessions->first_free;
    sessions->first_free = session->slot;
}

void session_table_detach(struct sessions *sessions, struct session *session)
{
    require(sessions_is_attached(session));
    hashmap_remove(&sessions->by_connection, hashmap_key_of_number(session->connection));
    session_table_set_attachment(sessions, session, SESSION_DETACHED);
    sessions->disconnected++;
}

bool session_table_attach(struct sessions *sessions, struct session *session, uint32_t connection)
{
    session_table_forget(sessions, connection);
    if (!hashmap_put(&sessions->by_connection, hashmap_key_of_number(connection), session->slot))
        return false;
    if (!sessions_is_attached(session))
        sessions->disconnected--;
    else
        hashmap_remove(&sessions->by_connection, hashmap_key_of_number(session->connection));
    session_table_set_attachment(sessions, session, SESSION_ATTACHED);
    session->connection = connection;
    session->transport = sessions->transport;
    return true;
}

static void close_connection(struct sessions *sessions, uint32_t connection, bool is_abrupt)
{
    struct mesh_output order = {
        .type = MESH_DISCONNECT,
        .channel = CHANNEL_CLIENT,
        .connection = connection,
        .is_abrupt = is_abrupt,
    };
    outbox_action(sessions->context->outbox, &order);
    session_table_mark_closing(sessions, connection);
}

void session_table_close_connection(struct sessions *sessions, uint32_t connection)
{
    close_connection(sessions, connection, false);
}

void session_table_abort_connection(struct sessions *sessions, uint32_t connection)
{
    close_connection(sessions, connection, true);
}

bool session_table_is_closing(const struct sessions *sessions, uint32_t connection)
{
    return hashmap_get(&sessions->by_connection, hashmap_key_of_number(connection)) ==
           TABLE_CLOSING;
}

void session_table_forget(struct sessions *sessions, uint32_t connection)
{
    if (session_table_is_closing(sessions, connection)) {
        hashmap_remove(&sessions->by_connection, hashmap_key_of_number(connection));
        sessions->connections_closing--;
    }
}

struct value_set *session_table_read_grants(const struct sessions *sessions, struct span principal)
{
    const struct grant_source *source = &sessions->grant_source;
    if (source->read == NULL || sessions->are_grants_suspended || principal.bytes == 0)
        return NULL;
    return value_set_new(&sessions->context->memory, sessions->by_id.salt, source->read,
                         source->self, principal);
}

struct value_set *session_table_share_grants(struct sessions *sessions, struct span principal)
{
    /* Bounds the search among the sessions of a principal whose roles mostly use no grants. */
    enum { CANDIDATES_MAX = 8 };
    const struct session *other = NULL;
    for (unsigned i = 0; i < CANDIDATES_MAX && !sessions->are_grants_suspended; i++) {
        other = session_table_principals_next(sessions, principal, other);
        if (other == NULL)
            break;
        if (other->permissions.grants != NULL)
            return value_set_retain(other->permissions.grants);
    }
    return session_table_read_grants(sessions, principal);
}

struct permission_set session_table_resolve(struct sessions *sessions, struct span principal,
                                            struct span roles, struct span claims)
{
    struct permission_set set = permissions_resolve(sessions->permissions, roles, principal);
    if (set.uses_claims)
        set.claims = value_set_new(&sessions->context->memory, sessions->by_id.salt, claims_read,
                                   NULL, claims);
    if (set.uses_grants)
        set.grants = session_table_share_grants(sessions, principal);
    set.awaits_grants = set.uses_grants && sessions->are_grants_suspended;
    return set;
}

static uint32_t more_generous(uint32_t a, uint32_t b)
{
    if (a == 0 || b == 0)
        return 0;
    return a > b ? a : b;
}

/* Applies the most generous rate limits of the session's roles. */
static void update_rate_limits(const struct sessions *sessions, struct session *session)
{
    const struct mesh_config *config = sessions->context->config;
    struct mesh_rate limit = config->rate;
    struct span roles = {0};
    bool has_own = false;
    properties_find(&session->properties, subject_key_text(KEY_ROLES), &roles);
    for (uint32_t i = 0; i < config->role_rates_count; i++) {
        const struct mesh_role_rate *given = &config->role_rates[i];
        if (!roles_text_has(roles, span_text(given->role)))
            continue;
        limit.calls = has_own ? more_generous(limit.calls, given->rate.calls) : given->rate.calls;
        limit.bytes = has_own ? more_generous(limit.bytes, given->rate.bytes) : given->rate.bytes;
        has_own = true;
    }
    if (limit.calls != session->rate.limit.calls || limit.bytes != session->rate.limit.bytes)
        session->is_over_rate = false;
    session->rate.limit = limit;
    bool is_free = limit.calls == 0 && limit.bytes == 0 && !config->only_counts_rates &&
                   session->quota.account->limits.calls == 0;
    session->admission_threshold = is_free ? session->outbound.messages_max / 4 : 0;
}

/* Applies the highest value of each inbox limit among the session's roles that set it. */
static void update_inbox_limits(const struct sessions *sessions, struct session *session)
{
    const struct mesh_config *config = sessions->context->config;
    struct mesh_inbox_limits *own = &session->inbox_limits;
    struct span roles = properties_fixed(&session->properties, KEY_ROLES);
    *own = (struct mesh_inbox_limits){0};
    for (uint32_t i = 0; i < config->role_inboxes_count; i++) {
        const struct mesh_inbox_limits *given = &config->role_inboxes[i].limits;
        if (!roles_text_has(roles, span_text(config->role_inboxes[i].role)))
            continue;
        if (given->messages > own->messages)
            own->messages = given->messages;
        if (given->bytes > own->bytes)
            own->bytes = given->bytes;
        if (given->dormant_ms > own->dormant_ms)
            own->dormant_ms = given->dormant_ms;
    }
}

void session_table_resolve_permissions(struct sessions *sessions, struct session *session)
{
    struct span roles = {0}, claims = {0}, name = {0};
    properties_find(&session->properties, subject_key_text(KEY_NAME), &name);
    properties_find(&session->properties, subject_key_text(KEY_ROLES), &roles);
    properties_find(&session->properties, subject_key_text(KEY_CLAIMS), &claims);
    permissions_set_clear(&session->permissions);
    session->permissions =
        session_table_resolve(sessions, session_table_principal(session), roles, claims);
    permissions_set_name(sessions->permissions, &session->permissions, name);
    session->reloads = sessions->reloads;
}

void session_table_update_permissions(struct sessions *sessions, struct session *session)
{
    session_table_resolve_permissions(sessions, session);
    quotas_assign(&sessions->quotas, session);
    update_rate_limits(sessions, session);
    update_inbox_limits(sessions, session);
}

void session_table_link(struct sessions *sessions, struct session *session)
{
    list_append(&sessions->open, &session->link);
    sessions->positions[session->slot] = ++sessions->last_position;
    session_table_principals_add(sessions, session);
    property_index_update(sessions, session);
}

void session_table_unlink(struct sessions *sessions, struct session *session)
{
    list_remove(&sessions->open, &session->link);
    session_table_principals_remove(sessions, session);
    property_index_remove(sessions, session);
    if (!sessions_is_attached(session))
        sessions->disconnected--;
}

void session_table_note_properties(struct sessions *sessions, struct session *session)
{
    if (session->is_as_arrived && !list_has(&sessions->changed, &session->extras->changed))
        list_append(&sessions->changed, &session->extras->changed);
    session->is_as_arrived = false;
    property_index_update(sessions, session);
}

uint32_t session_table_changed_arrivals(struct sessions *sessions, uint64_t since_ns,
                                        uint64_t *slots)
{
    uint32_t found = 0;
    for (struct list_node *at = sessions->changed.first, *next; at != NULL; at = next) {
        const struct session_extras *extras = CONTAINER_OF(at, struct session_extras, changed);
        next = at->next;
        if (extras->arrived_ns < since_ns)
            list_remove(&sessions->changed, at);
        else if (extras->session->phase == SESSION_PHASE_OPEN)
            slots[found++] = extras->session->slot;
    }
    return found;
}

void session_table_announce(struct sessions *sessions, struct session *session)
{
    if (session->is_announced)
        return;
    session->is_announced = true;
    session->next_event = SESSION_NONE;
    if (sessions->last_event == SESSION_NONE)
        sessions->first_event = session->slot;
    else
        sessions->slots[sessions->last_event].next_event = session->slot;
    sessions->last_event = session->slot;
}

/* Sessions are chained by the hash of $Principal. Deliberate collisions make a lookup only as slow
 * as the scan that it replaces. A hash map would allocate when a session opens, and could fail. */

struct principals_chain {
    uint32_t first; /* slot + 1; 0: none. Its previous_of_principal is the last one */
    uint32_t count;
};

bool session_table_principals_init(struct sessions *sessions)
{
    size_t count = 1;
    while (count < sessions->capacity)
        count *= 2;
    sessions->principals_mask = (uint32_t)(count - 1);
    sessions->principals =
        memory_new(&sessions->context->memory, MEMORY_TABLES, count * sizeof *sessions->principals);
    return sessions->principals != NULL;
}

void session_table_principals_clear(struct sessions *sessions)
{
    memory_free(&sessions->context->memory, MEMORY_TABLES, sessions->principals,
                (sessions->principals_mask + (size_t)1) * sizeof *sessions->principals);
    sessions->principals = NULL;
}

static struct principals_chain *chain_of(const struct sessions *sessions, struct span principal)
{
    return &sessions->principals[subject_hash(principal) & sessions->principals_mask];
}

struct span session_table_principal(const struct session *session)
{
    return properties_fixed(&session->properties, KEY_PRINCIPAL);
}

void session_table_principals_add(struct sessions *sessions, struct session *session)
{
    struct principals_chain *chain = chain_of(sessions, session_table_principal(session));
    session->next_of_principal = 0;
    if (chain->count++ == 0) {
        chain->first = session->previous_of_principal = session->slot + 1;
        return;
    }
    struct session *first = &sessions->slots[chain->first - 1];
    session->previous_of_principal = first->previous_of_principal;
    sessions->slots[first->previous_of_principal - 1].next_of_principal = session->slot + 1;
    first->previous_of_principal = session->slot + 1;
}

void session_table_principals_remove(struct sessions *sessions, struct session *session)
{
    struct principals_chain *chain = chain_of(sessions, session_table_principal(session));
    uint32_t next = session->next_of_principal, previous = session->previous_of_principal;
    sessions->slots[(next != 0 ? next : chain->first) - 1].previous_of_principal = previous;
    if (chain->first == session->slot + 1)
        chain->first = next;
    else
        sessions->slots[previous - 1].next_of_principal = next;
    chain->count--;
}

uint32_t session_table_principals_count(const struct sessions *sessions, struct span principal)
{
    return chain_of(sessions, principal)->count;
}

struct session *session_table_principals_next(struct sessions *sessions, struct span principal,
                                              const struct session *after)
{
    uint32_t next = after != NULL ? after->next_of_principal : chain_of(sessions, principal)->first;
    for (; next != 0; next = sessions->slots[next - 1].next_of_principal) {
        struct session *session = &sessions->slots[next - 1];
        if (span_equal(session_table_principal(session), principal))
            return session;
    }
    return NULL;
}
