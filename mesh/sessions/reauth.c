/* reauth.c - renewal timers, and the difference between successive logins.
 *
 * A login's principal, roles and properties are remembered as hashes, so a renewal finds additions
 * and removals without the old values.
 *
 * (N1) a session's expiry changes only by a login, a revocation, or another node's record
 * (N2) a session outlives its expiry only during a login, for at most LOGIN_NS, or while many
 *      others expire */
#include "mesh/sessions/reauth.h"

#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "proto/hash.h"
#include "proto/kind.h"

/* RENEW is sent after this many thousandths of the lifetime. The jitter spreads simultaneous logins
 * over 5 % of it. Renewing earlier uses up tokens faster; renewing later leaves an identity
 * provider less time to recover from an outage. */
enum { RENEW_AT_PERMILLE = 700, RENEW_JITTER_PERMILLE = 51 };

/* Delay before the next RENEW if the reply is slow or has the old credentials; at least two fit
 * into auth.grace. After a login that extended the expiry, the minimum is one second. */
#define RETRY_NS (10000 * MS_NS)
#define EXTENDED_RETRY_NS (1000 * MS_NS)
#define LOGIN_NS (30000 * MS_NS) /* the longest that an authentication takes: see mesh/auth */
#define RECHECK_NS (1000 * MS_NS)
/* Thousands of tokens may expire together, and closing a session costs 0.1 ms of CPU. */
enum { EXPIRIES_AT_ONCE = 32 };
#define LONGEST_MS UINT64_C(3155760000000) /* 100 years: a sum with now_ns can't overflow */

static_assert(((int)PROPERTIES_ALL_MAX + (int)ROLES_MAX) * sizeof(uint64_t) <=
                  (int)RECORD_GRANT_BYTES_MAX,
              "a hash for each");

/* ---- grants ---- */

/* Part of the node protocol: see `grant` in proto/session_record.h. */
static uint64_t hash_of(struct span key, struct span value)
{
    const uint8_t zero = 0;
    uint64_t hash = hash_fnv1a(HASH_FNV1A_SEED, key);
    return hash_fnv1a(hash_fnv1a(hash, span_of(&zero, 1)), value);
}

static bool was_granted(const struct renewal *renewal, struct span key, struct span value)
{
    uint64_t hash = hash_of(key, value);
    for (uint32_t i = 0; renewal != NULL && i < renewal->count; i++) {
        if (renewal->given[i] == hash)
            return true;
    }
    return false;
}

/* Removes the roles that only the previous login granted, and adds the new ones. A
 * controller's changes prevail over both. */
static enum error renew_roles(const struct session *session, struct span given, struct span *roles,
                              char text[ROLES_TEXT_BYTES_MAX])
{
    const struct renewal *renewal = session->renewal;
    struct span key = subject_key_text(KEY_ROLES), now = {0};
    struct roles had, gets, result = {.count = 0};
    enum error error = ERROR_OK;
    (void)properties_find(&session->properties, key, &now);
    require(roles_parse(&had, now) == ERROR_OK && roles_parse(&gets, given) == ERROR_OK);
    for (size_t i = 0; i < had.count && error == ERROR_OK; i++) {
        if (roles_has(&gets, had.names[i]) || !was_granted(renewal, key, had.names[i]))
            error = roles_add(&result, had.names[i]);
    }
    for (size_t i = 0; i < gets.count && error == ERROR_OK; i++) {
        if (!was_granted(renewal, key, gets.names[i]))
            error = roles_add(&result, gets.names[i]);
    }
    if (error == ERROR_OK && !session_overrides_adjust_roles(session, &result))
        error = ERROR_LIMIT_REACHED;
    *roles = roles_print(&result, text);
    return error;
}

enum error reauth_compare(const struct session *session, const struct login_result *login,
                          struct renewal_changes *changes)
{
    const struct property_set *given = &login->changes.set;
    struct property_set *set = &changes->set;
    struct property property;
    enum error error = ERROR_OK;
    unsigned at = 0;
    set->count = set->user_count = 0;
    for (size_t i = 0; i < given->count && error == ERROR_OK; i++) {
        property = given->items[i];
        if (span_equal(property.key, subject_key_text(KEY_ROLES)) && session->renewal != NULL)
            error = renew_roles(session, property.value, &property.value, changes->roles_text);
        else if (was_granted(session->renewal, property.key, property.value))
            continue;
        require(properties_set_add(set, &property));
    }
    while (subject_next(session->properties.subject, &at, &property)) {
        property = (struct property){.key = property.key, .is_absent = property.is_granted};
        if (property.is_absent && !properties_set_has(given, property.key))
            (void)properties_set_add(set, &property);
    }
    return error;
}

/* ---- expiry ---- */

static struct renewal *allocate_renewal(struct sessions *sessions, uint32_t count)
{
    struct renewal *renewal = memory_new(&sessions->context->memory, MEMORY_PROPERTIES,
                                         sizeof *renewal + count * sizeof renewal->given[0]);
    if (renewal != NULL)
        renewal->count = count;
    return renewal;
}

static uint64_t time_after(const struct context *context, uint64_t ms)
{
    return context->now_ns + (ms < LONGEST_MS ? ms : LONGEST_MS) * MS_NS;
}

/* Returns when a session closes whose login expires in left_ms, which may be negative. */
static uint64_t end_of(const struct context *context, int64_t left_ms)
{
    uint64_t grace_ms = context->config->auth_grace_ms;
    if (left_ms >= 0)
        return time_after(context, (uint64_t)left_ms) + grace_ms * MS_NS;
    uint64_t past_ms = 0 - (uint64_t)left_ms;
    return time_after(context, past_ms < grace_ms ? grace_ms - past_ms : 0);
}

bool reauth_new(struct sessions *sessions, const struct login_result *login,
                struct renewal **renewal)
{
    const struct property_set *set = &login->changes.set;
    uint64_t given[RECORD_GRANT_BYTES_MAX / sizeof(uint64_t)];
    uint32_t count = 0;
    *renewal = NULL;
    if (!login->has_end)
        return true;
    for (size_t i = 0; i < set->count; i++) {
        const struct property *item = &set->items[i];
        struct span rest = item->value, role;
        if (!span_equal(item->key, subject_key_text(KEY_ROLES)))
            given[count++] = hash_of(item->key, item->value);
        else
            while (roles_set_next(&rest, &role))
                given[count++] = hash_of(item->key, role);
    }
    *renewal = allocate_renewal(sessions, count);
    if (*renewal == NULL)
        return false;
    memcpy((*renewal)->given, given, count * sizeof given[0]);
    (*renewal)->end_ns = end_of(sessions->context, login->left_ms);
    return true;
}

/* Schedules the next RENEW. */
static void schedule_renewal(struct sessions *sessions, struct renewal *renewal)
{
    struct context *context = sessions->context;
    uint64_t now_ns = context->now_ns, grace_ns = context->config->auth_grace_ms * MS_NS;
    uint64_t left_ns =
        renewal->end_ns > now_ns + grace_ns ? renewal->end_ns - now_ns - grace_ns : 0;
    uint64_t wait_ns = left_ns / 1000 *
                       (RENEW_AT_PERMILLE + random_below(&context->random, RENEW_JITTER_PERMILLE));
    uint64_t next_ns = now_ns + wait_ns;
    if (next_ns < renewal->not_before_ns)
        next_ns = renewal->not_before_ns;
    timer_wheel_set(context->deadlines, &renewal->deadline,
                    next_ns < renewal->end_ns ? next_ns : renewal->end_ns);
}

static deadline_fn wake_renewal;

void reauth_begin(struct sessions *sessions, struct session *session, struct renewal *renewal)
{
    if (session->renewal == NULL && renewal == NULL)
        return;
    if (session->renewal != NULL && renewal != NULL)
        renewal->not_before_ns = renewal->end_ns > session->renewal->end_ns + EXTENDED_RETRY_NS
                                     ? sessions->context->now_ns + EXTENDED_RETRY_NS
                                     : session->renewal->not_before_ns;
    session_table_free_renewal(sessions, &session->renewal);
    session->renewal = renewal;
    sessions_changed(sessions, session, SESSION_CHANGED_RECORD);
    if (renewal == NULL)
        return;
    renewal->slot = session->slot;
    renewal->deadline = deadline_make(wake_renewal, sessions);
    schedule_renewal(sessions, renewal);
}

/* Drops the session's connection without GOODBYE. */
static void drop_connection(struct sessions *sessions, struct session *session)
{
    if (!sessions_is_attached(session))
        return;
    session_table_detach(sessions, session);
    session_table_close_connection(sessions, session->connection);
}

/* Requests a renewal. A disconnected client gets the request when it resumes. */
static void request_renewal(struct sessions *sessions, struct session *session)
{
    const struct outgoing message = {.kind = KIND_RENEW};
    struct renewal *renewal = session->renewal;
    renewal->not_before_ns = sessions->context->now_ns + RETRY_NS;
    renewal->may_answer = true;
    schedule_renewal(sessions, renewal);
    if (!sessions_is_attached(session))
        return;
    count(sessions->context, COUNTER_renewals_asked);
    if (session->has_cookie && session->reconnect_ms > 0) {
        drop_connection(sessions, session);
        session_lifecycle_client_lost(sessions, session);
    } else {
        sessions_send(sessions, session, &message);
    }
}

/* Returns whether one more session may expire at this timestamp. */
static bool may_expire(struct sessions *sessions)
{
    if (sessions->expired_ns != sessions->context->now_ns)
        sessions->expired = 0;
    sessions->expired_ns = sessions->context->now_ns;
    return ++sessions->expired <= EXPIRIES_AT_ONCE;
}

/* Closes a session whose login has expired or was revoked. */
static void expire_session(struct sessions *sessions, struct session *session, bool is_revoked)
{
    count(sessions->context, is_revoked ? COUNTER_sessions_revoked : COUNTER_sessions_expired);
    struct span text = {0};
    if (transport_traits_of(session->transport)->receives_login_end)
        text = span_text(is_revoked ? "the credentials were revoked" : "the login has expired");
    else
        drop_connection(sessions, session);
    sessions_close(sessions, session,
                   is_revoked ? CLOSE_REASON_ACCESS_DENIED : CLOSE_REASON_EXPIRED, text);
}

void reauth_revoke(struct sessions *sessions, struct session *session, uint32_t delay_ms)
{
    uint64_t end_ns = time_after(sessions->context, delay_ms);
    if (session->renewal != NULL && session->renewal->end_ns < end_ns)
        end_ns = session->renewal->end_ns;
    struct renewal *renewal = allocate_renewal(sessions, 0);
    if (renewal == NULL) { /* no memory for a deadline */
        if (session->phase == SESSION_PHASE_OPEN)
            expire_session(sessions, session, true);
        return;
    }
    renewal->end_ns = end_ns;
    reauth_begin(sessions, session, renewal);
    timer_wheel_set(sessions->context->deadlines, &renewal->deadline, end_ns);
}

/* Handles the timer: requests a renewal or closes the session. */
static void wake_renewal(struct deadline *due)
{
    struct sessions *sessions = due->owner;
    struct session *session = &sessions->slots[CONTAINER_OF(due, struct renewal, deadline)->slot];
    struct context *context = sessions->context;
    struct renewal *renewal = session->renewal;
    bool is_over = context->now_ns >= renewal->end_ns;
    bool is_revoked = mesh_config_is_revoked(context->config, session->credential);
    bool is_deciding =
        !is_revoked && session->login != 0 && context->now_ns < renewal->end_ns + LOGIN_NS;
    bool is_here = session->phase == SESSION_PHASE_OPEN && !sessions_drain_has_moved(session);
    if (!is_here || (is_over && (is_deciding || !may_expire(sessions)))) {
        timer_wheel_set(context->deadlines, &renewal->deadline,
                        context->now_ns + random_below(&context->random, RECHECK_NS));
    } else if (is_over) {
        expire_session(sessions, session, is_revoked);
    } else {
        request_renewal(sessions, session);
    }
}

bool reauth_consume_permit(struct session *session, struct span principal)
{
    struct renewal *renewal = session->renewal;
    bool is_own = principal.bytes == 0 || span_equal(principal, session_table_principal(session));
    if (renewal == NULL || !renewal->may_answer || !is_own)
        return false;
    renewal->may_answer = false;
    return true;
}

bool reauth_resumed(struct sessions *sessions, const struct opening *opening)
{
    struct session *session = opening->session;
    const struct client_hello *hello = &opening->hello;
    /* After a login by REAUTHENTICATE, the cookie may still belong to the previous user. */
    bool is_foreign = opening->has_cookie && !session->has_cookie;
    session->has_cookie = session->has_cookie && opening->has_cookie;
    if (session->renewal == NULL || !session->renewal->may_answer || session->login != 0)
        return false;
    if (hello->credentials.bytes > 0 && !is_foreign &&
        reauth_consume_permit(session, hello->principal))
        return true;
    if (!session->has_cookie)
        request_renewal(sessions, session);
    return false;
}

/* ---- records ---- */

void reauth_write(const struct sessions *sessions, const struct session *session,
                  struct session_record *record, uint8_t hashes[RECORD_GRANT_BYTES_MAX])
{
    const struct renewal *renewal = session->renewal;
    uint64_t now_ns = sessions->context->now_ns;
    struct writer writer;
    if (renewal == NULL)
        return;
    record->lasts_ms = (renewal->end_ns > now_ns ? (renewal->end_ns - now_ns) / MS_NS : 0) + 1;
    writer_init(&writer, hashes, RECORD_GRANT_BYTES_MAX);
    for (uint32_t i = 0; i < renewal->count; i++)
        writer_u64(&writer, renewal->given[i]);
    record->grant = span_of(hashes, renewal->count * sizeof renewal->given[0]);
}

bool reauth_read(struct sessions *sessions, struct session *session,
                 const struct session_record *record)
{
    struct renewal *renewal = NULL;
    struct reader reader;
    if (record->lasts_ms > 0) {
        renewal =
            allocate_renewal(sessions, (uint32_t)(record->grant.bytes / sizeof renewal->given[0]));
        if (renewal == NULL)
            return false;
        renewal->end_ns = time_after(sessions->context, record->lasts_ms - 1);
        reader_init(&reader, record->grant);
        for (uint32_t i = 0; i < renewal->count; i++)
            renewal->given[i] = reader_u64(&reader);
    }
    reauth_begin(sessions, session, renewal);
    return true;
}

void reauth_age(const struct context *context, struct session_record *record, uint64_t age_ms)
{
    uint64_t grace_ms = context->config->auth_grace_ms;
    if (record->lasts_ms == 0)
        return;
    uint64_t left_ms = record->lasts_ms - 1;
    if (age_ms == 0)
        left_ms = left_ms < grace_ms ? left_ms : grace_ms;
    else
        left_ms = left_ms > age_ms - 1 ? left_ms - (age_ms - 1) : 0;
    record->lasts_ms = left_ms + 1;
}
