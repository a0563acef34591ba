/* named_login.c - a waiting login polls, and is woken early by what it waits for. It has no claim
 * on its OPENING session, which a lost connection frees at any time. */
#include "mesh/durable/host/named_login.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/hosting.h"
#include "mesh/durable/host/login_state.h"
#include "mesh/durable/host/name_reservation.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/majority/ballot.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/isolation.h"
#include "mesh/durable/recovery/merge.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/node/peer_clock.h"
#include "mesh/queue/outbox.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_named.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/user_changes.h"
#include "mesh/sessions/will_state.h"

enum { SUBSCRIPTIONS_BYTES = 256 * 1024 }; /* per message; the smallest queue holds all of them */

void named_login_init(struct named_logins *logins, struct memory *memory, uint64_t salt)
{
    slots_init(&logins->all, memory);
    hashmap_init_trusted(&logins->by_key, memory, MEMORY_TABLES, salt);
}

void named_login_clear(struct named_logins *logins)
{
    slots_clear(&logins->all);
    hashmap_clear(&logins->by_key);
}

void named_login_destroy(struct durable *durable, struct named_login *login)
{
    struct context *context = durable->env.context;
    name_reservation_withdraw(durable, login);
    timer_wheel_cancel(context->deadlines, &login->timer);
    list_remove(&durable->logins.awake, &login->in_awake);
    hashmap_remove(&durable->logins.by_key, name_index_hash(&login->key));
    slots_remove(&durable->logins.all, login->slot);
    memory_free(&context->memory, MEMORY_TABLES, login, sizeof *login);
}

static bool is_waiting(const struct named_login *login)
{
    return login->session->phase == SESSION_PHASE_OPENING &&
           session_id_equal(login->session->id, login->id);
}

static void refuse(struct durable *durable, struct named_login *login, enum error code,
                   const char *text)
{
    if (is_waiting(login))
        sessions_reject(durable->env.sessions, login->session, code, span_text(text));
    named_login_destroy(durable, login);
}

static void wake_login(struct deadline *due)
{
    named_wake_login(due->owner, &CONTAINER_OF(due, struct named_login, timer)->key);
}

static struct named_login *add_login(struct durable *durable, const struct name_key *key)
{
    struct memory *memory = &durable->env.context->memory;
    struct hashmap *by_key = &durable->logins.by_key;
    struct named_login *login = hashmap_reserve(by_key, by_key->count + 1)
                                    ? memory_new(memory, MEMORY_TABLES, sizeof *login)
                                    : NULL;
    if (login == NULL || !slots_add(&durable->logins.all, login, &login->slot)) {
        memory_free(memory, MEMORY_TABLES, login, sizeof *login);
        return NULL;
    }
    require(hashmap_put(by_key, name_index_hash(key), login->slot));
    login->key = *key;
    login->timer = deadline_make_bulk(wake_login, durable);
    return login;
}

static const char no_memory[] =
    "this node has no memory for another named session; try another one";

void named_login_begin(struct durable *durable, struct session *session)
{
    const struct name_key key = name_index_key(session);
    enum error code;
    const char *errmsg = will_validate(session, &code);
    if (errmsg != NULL) {
        struct strbuf text;
        strbuf_start(&text, "the will is invalid: ");
        strbuf_add(&text, errmsg);
        /* Clients retry after LIMIT_REACHED. */
        sessions_reject(durable->env.sessions, session,
                        code == ERROR_LIMIT_REACHED ? ERROR_INVALID_ARGUMENT : code,
                        strbuf_span(&text));
        return;
    }
    struct named_login *login = named_find_login(durable, &key);
    if (login != NULL)
        refuse(durable, login, ERROR_NOT_READY,
               "a later connection is waiting for the same session name");
    login = add_login(durable, &key);
    if (login == NULL) {
        sessions_reject(durable->env.sessions, session, ERROR_LIMIT_REACHED, span_text(no_memory));
        return;
    }
    login->session = session;
    login->id = session->id;
    login->began_ns = durable_now_ns(durable);
    named_wake_login(durable, &key);
}

/* ---- completing ---- */

/* Returns the number by which a login ranks. Numbers follow the shared clock, so that the later
 * login wins even if a partition hid the earlier one from it. A login counts from its arrival:
 * while it waits, its client may give up and log in elsewhere, and that later connection must not
 * be replaced. */
static uint64_t next_number(const struct durable *durable, const struct named_login *login,
                            uint64_t highest)
{
    uint64_t waited_ms = (durable_now_ns(durable) - login->began_ns) / MS_NS;
    uint64_t now_ms = shared_clock_ms(durable->env.context);
    return highest + waited_ms >= now_ms ? highest + 1 : now_ms - waited_ms;
}

/* Returns whether a lost node's session is known to have ended. One that is listed only by its
 * reservation may have been opened and replicated since. */
static bool has_ended(const struct durable *durable, const struct name_entry *lost)
{
    return !lost->is_reserved && session_routes_has_ended(durable->emitter, lost->session);
}

/* Returns whether the session's node is lost, and a replica may still adopt it. */
static bool may_be_adopted(const struct durable *durable, const struct named_login *login,
                           const struct name_entry *lost)
{
    /* If an adopter was lost too, the name still ranks highest on the host of the last login. */
    const struct durable_peer *peer = durable_peer_of(durable, lost->instance);
    const struct durable_peer *last =
        durable_peer_of(durable, directory_locate(durable->env.directory, lost->session).instance);
    if (last != NULL && !last->is_member && (peer == NULL || last->lost_ns > peer->lost_ns))
        peer = last;
    uint32_t slot = 0;
    if (lost->name.number <= login->gone_number || durable_replicas_wanted(durable) == 0 ||
        has_ended(durable, lost))
        return false;
    /* A login that began before the loss would time out, so it waits only for the last replica. */
    uint64_t now_ns = durable_now_ns(durable);
    uint64_t wait_ms =
        now_ns - login->began_ns < LOGIN_ENDING_MS * MS_NS ? LOGIN_ADOPTION_MS : LOST_OFFER_MS;
    return (peer != NULL && now_ns - peer->lost_ns < wait_ms * MS_NS) ||
           durable->status.own.is_adopting || member_status_next_adopter(durable, &slot) != NULL;
}

/* Returns whether the login, or the fresh one before it, discards a session with that number. */
static bool discards(const struct named_login *login, uint64_t number)
{
    return login->session->terms->is_fresh ||
           (login->gone_is_fresh && number <= login->gone_number);
}

static bool is_held(const struct named_login *login, const struct name_holders *holders)
{
    return holders->live.instance != 0 && holders->live.name.number > login->gone_number;
}

/* Lists a new session in the directory, unless a valid reservation has done so. Returns the number
 * of its login, or 0 without memory. */
static uint64_t list_session(struct durable *durable, struct named_login *login, uint64_t highest)
{
    uint64_t number =
        next_number(durable, login, highest > login->gone_number ? highest : login->gone_number);
    if (name_reservation_holds(durable, login, number))
        return login->reserved_number;
    name_reservation_withdraw(durable, login);
    return directory_session_opened(durable->env.directory, login->id) == ERROR_OK ? number : 0;
}

static void open_new(struct durable *durable, struct named_login *login,
                     const struct name_holders *holders)
{
    uint64_t highest = holders->number;
    struct session *session = login->session;
    struct named *predecessor = will_find_predecessor(durable, session);
    const char *errmsg =
        predecessor != NULL ? NULL : quotas_admit_session(&durable->env.sessions->quotas, session);
    if (errmsg != NULL) {
        refuse(durable, login, ERROR_LIMIT_REACHED, errmsg);
        return;
    }
    bool has_unreachable = holders->lost.name.is_durable && !has_ended(durable, &holders->lost);
    struct recipient *recipient = recipient_get(durable->emitter, session);
    struct named *named =
        recipient == NULL ? NULL : named_new_hosted(durable, session, &login->key);
    /* It only carries on an earlier fresh login, so a session that was opened since then stays. */
    bool carries_on = !session->terms->is_fresh && discards(login, highest);
    uint64_t number = named == NULL ? 0 : list_session(durable, login, highest);
    bool is_listed = number != 0, is_reserved = login->reserved_number != 0;
    if (is_listed)
        named->host.name = (struct durable_name){
            .number = number,
            .is_served = true,
            .is_durable = session->is_durable,
            .is_fresh = discards(login, highest),
            .is_heir = has_unreachable && session->is_durable && !discards(login, highest),
            .fresh_number = carries_on ? login->gone_number + 1 : 0};
    if (is_listed && name_index_register(durable, named, &named->host.name)) {
        named->host.login_census = census_next(durable);
        /* The inbox of an unreachable session with this name may be merged into this one much
         * later. Its older messages would then look like repeats, unless the marks record what they
         * have skipped. */
        if (!session->terms->is_fresh &&
            (holders->number != 0 || lost_nodes_any_may_return(&durable->env, 0)))
            marks_list_gaps(&recipient->inbox.marks, durable->env.context);
        /* If the client misses this WELCOME, its next one must not report the session as present.
         * It would rely on the old session's subscriptions, and never receive anything again. */
        named->host.is_substitute = !named->host.name.is_fresh && has_unreachable;
        /* An absent node may have a session with this name, or open one. */
        if (session->is_durable && !durable->quorum.is_majority &&
            (has_unreachable || lost_nodes_any_may_return(&durable->env, 0)))
            releases_skip_positions(durable->emitter, recipient);
        /* The old session, or its adopter, learns only from this name that it has been replaced. If
         * this session ended first, the old one would continue and could emit its will. */
        if (is_held(login, holders) || may_be_adopted(durable, login, &holders->lost))
            named->host.outlast_ns = durable_now_ns(durable) + LOGIN_ADOPTION_MS * MS_NS;
        named->host.first_number = named->host.name.number;
        if (predecessor != NULL) {
            will_drop(durable, predecessor);
            named_wake(durable, predecessor);
        }
        uint64_t barrier = is_reserved ? login->barrier : 0;
        if (is_reserved)
            name_reservation_fulfill(durable, login);
        named_login_destroy(durable, login);
        session_lifecycle_welcome(durable->env.sessions, session);
        durable->hooks.opened(durable->hooks.owner, session);
        hosting_connected(durable, named, barrier);
        return;
    }
    if (is_listed && !is_reserved)
        directory_session_closed(durable->env.directory, session->id);
    if (named != NULL)
        named_destroy(durable, named);
    if (recipient != NULL)
        recipient_free(durable->emitter, recipient);
    refuse(durable, login, ERROR_LIMIT_REACHED, no_memory);
}

static void send_subscriptions(struct durable *durable, struct session *session)
{
    struct memory *memory = &durable->env.context->memory;
    size_t bytes = emit_subscriptions_measure(durable->emitter, session);
    if (bytes == 0)
        return;
    uint8_t *groups = memory_new(memory, MEMORY_INBOXES, bytes);
    struct writer writer;
    struct subscription subscription;
    enum error error;
    require_memory(groups);
    writer_init(&writer, groups, bytes);
    emit_subscriptions_encode(durable->emitter, session, &writer);
    for (struct span rest = span_of(groups, bytes); rest.bytes > 0;) {
        struct span part = rest;
        while (part.bytes - rest.bytes < SUBSCRIPTIONS_BYTES &&
               schema_group_next(&subscription_schema, &rest, &subscription, &error))
            continue;
        const struct outgoing message = {.kind = KIND_SUBSCRIPTIONS,
                                         .body = span_of(part.data, part.bytes - rest.bytes),
                                         .is_copied = true};
        sessions_send(durable->env.sessions, session, &message);
    }
    memory_free(memory, MEMORY_INBOXES, groups, bytes);
}

static void resume(struct durable *durable, struct named_login *login, struct named *named)
{
    struct durable_name *name = &named->host.name;
    uint64_t highest = name_index_find(durable, &named->key, named->id).number;
    if (!session_named_resume(durable->env.sessions, named->session, login->session,
                              !named->host.is_substitute)) {
        refuse(durable, login, ERROR_LIMIT_REACHED,
               "memory.properties is full, or the login and a controller's changes together "
               "exceed 32 roles or 128 properties");
        return;
    }
    will_report_revision(durable, named);
    if (name->is_fresh && name->fresh_number == 0)
        name->fresh_number = name->number;
    name->number = next_number(durable, login, highest > name->number ? highest : name->number);
    named_login_destroy(durable, login);
    name->is_served = true;
    name->is_durable = named->session->terms->expiry_s > 0;
    (void)name_index_register(durable, named,
                              &named->host.name); /* without memory, the old number stays */
    outbox_charge(durable->env.context->outbox, MOVE_WORK);
    send_subscriptions(durable, named->session);
    merge_note_resumption(durable, named);
    hosting_connected(durable, named, 0);
}

/* ---- waiting ---- */

static bool may_resume(const struct durable *durable, const struct named_login *login,
                       const struct named *named)
{
    const struct hosted_part *host = &named->host;
    bool is_released_here =
        host->taker.may_resume && host->taker.instance == durable->env.context->instance;
    return !login->session->terms->is_fresh && is_released_here &&
           host_state_is_at_rest(durable, named);
}

/* Returns whether another step has allowed a login under the name of a missing user, and then makes
 * it a fresh one. That step may give the name to anybody, who must not get the user's messages. */
static bool is_other_owner(const struct durable *durable, struct named_login *login,
                           const struct named *named)
{
    struct session_terms *terms = login->session->terms;
    terms->is_fresh = !terms->has_password &&
                      user_changes_status(durable->env.context, named->session) != USER_VALID;
    return terms->is_fresh;
}

static void send_take(struct durable *durable, struct named_login *login, uint64_t instance,
                      uint64_t number)
{
    struct context *context = durable->env.context;
    const struct durable_op take = {
        .type = DURABLE_TAKE,
        .bytes = name_key_span(&login->key),
        .number = number,
        .is_fresh = login->session->terms->is_fresh,
        .until_ms = peer_clock_until_ms(context, links_of_instance(context->links, instance),
                                        context->now_ns + TAKE_VALID_MS * MS_NS),
    };
    login->take_ns = context->now_ns;
    peer_stream_send(durable, instance, &take);
}

/* Requests the session from its node. Returns false if the login goes ahead without it. */
static bool request_from(struct durable *durable, struct named_login *login,
                         const struct name_entry *entry)
{
    struct context *context = durable->env.context;
    const struct durable_peer *peer = durable_peer_of(durable, entry->instance);
    bool is_fresh = login->session->terms->is_fresh;
    uint64_t now_ns = context->now_ns;
    bool is_responsive = peer != NULL && !peer_stream_is_silent(durable, peer, LOGIN_SILENT_MS);
    if ((is_fresh || !entry->name.is_durable) &&
        (!is_responsive || now_ns - login->began_ns >= LOGIN_ENDING_MS * MS_NS))
        return false;
    /* A node ignores a TAKE until it has opened the session, so its name gets another at once. */
    uint64_t taken_number = entry->is_reserved ? 0 : entry->name.number;
    if (!is_responsive ||
        (login->taken_from == entry->instance && login->taken_number == taken_number &&
         now_ns - login->take_ns < TAKE_RETRY_MS * MS_NS))
        return true;
    login->taken_from = entry->instance;
    login->taken_number = taken_number;
    send_take(durable, login, entry->instance, entry->name.number);
    return true;
}

/* A large node's sessions take longer to adopt than a client waits, so its session goes first. Only
 * the holder knows that it has the replica, so all adopters get the request. */
static void request_adoption(struct durable *durable, struct named_login *login,
                             const struct name_entry *lost)
{
    const struct durable_peer *peer;
    named_expedite_orphan(durable, &login->key);
    if (durable_now_ns(durable) - login->take_ns < TAKE_RETRY_MS * MS_NS)
        return;
    for (uint32_t slot = 0; (peer = member_status_next_adopter(durable, &slot)) != NULL;) {
        if (durable_is_reachable(durable, peer) && !peer->out.has_failed)
            send_take(durable, login, peer->instance, lost->name.number);
    }
}

static bool awaits_adoption(const struct durable *durable, const struct named_login *login,
                            const struct name_entry *lost)
{
    return lost->name.is_durable && !login->session->terms->is_fresh &&
           may_be_adopted(durable, login, lost);
}

/* Returns whether this node has a replica with the name that no directory lists. A replica can
 * arrive before its directory entry, which a partition then holds back. The login waits for its
 * adoption, because it would otherwise get a new session although its own is right here. */
static bool has_unlisted_orphan(const struct durable *durable, const struct named_login *login,
                                const struct name_holders *holders)
{
    if (holders->number != 0 || login->session->terms->is_fresh)
        return false;
    const struct named *orphan = named_find_orphan(durable, &login->key);
    return orphan != NULL && orphan->replica.state == REPLICA_ORPHANED &&
           !orphan->replica.is_overflow;
}

/* Returns whether the client's session may be an orphan for which its holder has no room. A new
 * session would hide it from the client. */
static bool may_be_overflow(const struct durable *durable, const struct named_login *login,
                            const struct name_entry *lost)
{
    const struct named *orphan = named_find_orphan(durable, &login->key);
    const struct durable_peer *peer;
    if (login->session->terms->is_fresh)
        return false;
    if ((orphan != NULL && orphan->replica.is_overflow) ||
        session_names_has_stub(durable->env.directory, STUB_UNHOSTED, name_key_span(&login->key)))
        return true;
    if (!lost->name.is_durable || lost->name.number <= login->gone_number ||
        has_ended(durable, lost))
        return false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && peer->status.has_overflow)
            return true;
    }
    return false;
}

/* Returns whether the directory might still lack a session that the client wants to resume. With
 * a majority, a ballot decides that instead, and waits for no silent member. */
static bool is_in_doubt(struct durable *durable, struct named_login *login,
                        const struct name_holders *holders)
{
    struct emitter *emitter = durable->emitter;
    if (login->barrier == 0)
        login->doubt_ns = durable_now_ns(durable);
    if (login->session->terms->is_fresh || durable->quorum.is_majority ||
        durable->env.peers->count == 1 ||
        durable_now_ns(durable) - login->doubt_ns >= LOGIN_DOUBT_MS * MS_NS)
        return false;
    /* The session's next host may be no member here yet, so that no barrier brings its entries. */
    bool has_moved =
        holders->live.instance == 0 &&
        session_names_has_stub(durable->env.directory, STUB_MOVED, name_key_span(&login->key));
    if (login->barrier != 0 && (has_moved || !barrier_has_passed(emitter, login->barrier)))
        return true;
    if (login->barrier > emitter->barrier.incomplete)
        return false;
    if (login->barrier == 0 && holders->number == 0 && !has_moved && !login->has_slot)
        name_reservation_make(durable, login, next_number(durable, login, login->gone_number));
    else
        name_reservation_withdraw(durable, login);
    login->barrier = barrier_request(emitter);
    return true;
}

/* Returns whether the login may continue, and otherwise ends it. A full node decides this before it
 * requests the name, which would end the client's session on another node. */
static bool check_capacity(struct durable *durable, struct named_login *login,
                           const struct name_holders *holders)
{
    struct sessions *sessions = durable->env.sessions;
    bool resumes = is_held(login, holders)
                       ? holders->live.name.is_durable && !login->session->terms->is_fresh
                       : awaits_adoption(durable, login, &holders->lost);
    if (login->has_slot || (resumes && session_capacity_has_transit(sessions)) ||
        will_find_predecessor(durable, login->session) != NULL ||
        session_capacity_admit(sessions, login->session))
        return true;
    named_login_destroy(durable, login);
    return false;
}

/* Ends the login, or requests what it has to wait for. Returns its next state. */
static enum login_wait try_login(struct durable *durable, struct named_login *login)
{
    struct named *named = named_find_key(durable, &login->key);
    uint64_t discarded = name_tombstones_find(durable, &login->key);
    if (discarded != 0 && discarded >= login->gone_number) {
        login->gone_number = discarded;
        login->gone_is_fresh = true;
    }
    login->has_slot = login->has_slot || named != NULL;
    const struct name_holders holders = name_reservation_find_holders(durable, login);
    /* Two logins that kept their reservations would wait for each other. */
    if (named != NULL || holders.number != 0 || holders.has_pending)
        name_reservation_withdraw(durable, login);
    if (named != NULL && may_resume(durable, login, named) &&
        !is_other_owner(durable, login, named)) {
        if (!ballot_admits_login(durable, login, named)) {
            named->host.taker.until_ns = durable_now_ns(durable) + TAKEOVER_LEASE_MS * MS_NS;
            will_postpone(durable, named->id, 0);
            return LOGIN_AWAITS_BALLOT;
        }
        resume(durable, login, named);
        return LOGIN_ENDED;
    }
    if (named != NULL && !host_state_is_released(durable, named)) {
        hosting_request(durable, named, durable->env.context->instance,
                        discards(login, named->host.name.number));
        return LOGIN_AWAITS_LOCAL;
    }
    if (!check_capacity(durable, login, &holders))
        return LOGIN_ENDED;
    if (has_unlisted_orphan(durable, login, &holders))
        return LOGIN_AWAITS_ADOPTION;
    if (!is_held(login, &holders) && awaits_adoption(durable, login, &holders.lost)) {
        request_adoption(durable, login, &holders.lost);
        return LOGIN_AWAITS_ADOPTION;
    }
    /* A silent holder's entry may be outdated: it can show a session that is not durable, although
     * the client has since opened a durable one there. So even a login that need not wait for the
     * holder waits while the directory is in doubt. */
    if (is_held(login, &holders) && request_from(durable, login, &holders.live))
        return LOGIN_AWAITS_HANDOVER;
    if (is_in_doubt(durable, login, &holders))
        return LOGIN_AWAITS_DIRECTORY;
    if (!is_held(login, &holders) && may_be_overflow(durable, login, &holders.lost)) {
        refuse(durable, login, ERROR_LIMIT_REACHED,
               "no node has room to host the session (sessions.max); it is kept, so try again");
        return LOGIN_ENDED;
    }
    if (!login->session->terms->is_fresh && !ballot_admits_login(durable, login, NULL))
        return LOGIN_AWAITS_BALLOT;
    if (named != NULL)
        handover_close(durable, named, CLOSE_REASON_MOVED);
    else
        open_new(durable, login, &holders);
    return named == NULL ? LOGIN_ENDED : LOGIN_AWAITS_LOCAL;
}

/* Returns whether a token claims the session of a device with a certificate. Users may choose the
 * subjects of their tokens, and nodes have no list of the names in certificates. */
static bool impersonates_device(struct durable *durable, const struct named_login *login)
{
    const struct session *session = login->session;
    bool has_token = session->credential != 0 && !session->terms->has_password;
    if (!has_token || session_terms_is_certified(session))
        return false;
    const struct named *named = named_find_key(durable, &login->key);
    const struct name_holders holders = name_reservation_find_holders(durable, login);
    return (named != NULL && session_terms_is_certified(named->session)) ||
           holders.live.name.is_certified ||
           (holders.lost.name.is_certified && may_be_adopted(durable, login, &holders.lost));
}

static void deny_impersonation(struct durable *durable, struct named_login *login)
{
    static const char why[] = "a client with a certificate has this principal and session name";
    struct span texts[3] = {[2] = span_text(why)};
    (void)properties_find(&login->session->properties, subject_key_text(KEY_PRINCIPAL), &texts[0]);
    (void)properties_find(&login->session->properties, subject_key_text(KEY_CLIENT_IP), &texts[1]);
    client_events_login_failed(durable->env.sessions, login->session, NOTICE_TOKEN_DENIED, NULL,
                               texts);
    refuse(durable, login, ERROR_ACCESS_DENIED, why);
}

/* Returns whether the login may have waited in the kernel during a short stall of this node, while
 * its client has logged in elsewhere. Completing it would replace that connection and cause its
 * will. A client that has given up has also closed its socket, so the login waits until this node
 * has read its backlog. One with a will of its own waits in any case, because the later connection
 * may have ended without a trace. It waits only half as long, so that the grace period of the stall
 * still applies if its WELCOME crosses the client's timeout. Further stalls do not prolong that. */
static bool may_be_abandoned(const struct durable *durable, const struct named_login *login)
{
    if (durable->node.resumed_ns == 0 ||
        durable_now_ns(durable) >= durable->node.resumed_ns + STALL_BACKLOG_MS * MS_NS)
        return false;
    uint64_t from_ns =
        login->began_ns < durable->node.resumed_ns ? login->began_ns : durable->node.resumed_ns;
    if (will_state_of(login->session) != WILL_NONE && durable->peers.all.count > 0 &&
        durable_now_ns(durable) < from_ns + STALL_BACKLOG_MS / 2 * MS_NS)
        return true;
    uint64_t since_ms = (durable_now_ns(durable) - durable->node.stalled_ns) / MS_NS;
    const struct name_entry live = name_reservation_find_holders(durable, login).live;
    return live.instance != 0 && live.name.is_served &&
           live.name.number + since_ms > shared_clock_ms(durable->env.context) + DURABLE_TICK_MS;
}

static bool is_node_in_doubt(struct durable *durable, const struct named_login *login)
{
    return durable->sync.phase != SYNC_DONE || isolation_holds_login(&durable->isolation, login);
}

static void poll_login(struct durable *durable, struct named_login *login)
{
    bool awaits_node = is_node_in_doubt(durable, login) || may_be_abandoned(durable, login);
    enum login_wait state = awaits_node ? LOGIN_AWAITS_NODE : try_login(durable, login);
    if (state == LOGIN_ENDED)
        return;
    login_state_set(login, state);
    if (durable_now_ns(durable) - login->began_ns >= LOGIN_TIMEOUT_MS * MS_NS) {
        count(durable->env.context, COUNTER_takeovers_refused);
        refuse(durable, login, ERROR_CLUSTER_ROUTING,
               "the node that hosts the session can't be reached from here; try another node");
        return;
    }
    if (is_node_in_doubt(durable, login))
        peer_sync_note_held_login(durable);
    durable_arm(durable, &login->timer, durable_poll_ns(durable, login->began_ns));
}

void named_login_advance(struct durable *durable, struct named_login *login)
{
    struct client_refused closed;
    if (!is_waiting(login)) {
        named_login_destroy(durable, login);
    } else if (tombstones_refusal(&durable->env, login->session->terms->previous, login->key.bytes,
                                  &closed)) {
        sessions_reject_with(durable->env.sessions, login->session, &closed);
        named_login_destroy(durable, login);
    } else if (impersonates_device(durable, login)) {
        deny_impersonation(durable, login);
    } else if (durable->node.stage >= DURABLE_LEAVING) {
        refuse(durable, login, ERROR_NOT_READY,
               "this node is leaving the cluster; try another one");
    } else if (login->state == LOGIN_OVER_LIMIT) {
        count(durable->env.context, COUNTER_takeovers_refused);
        refuse(durable, login, ERROR_LIMIT_REACHED,
               "the session does not fit on this node (sessions.max or memory.inboxes); try "
               "another node");
    } else if (login->began_ns < durable->node.stale_ns) {
        /* This login has waited in the kernel while the node was stalled. Its client has probably
         * given up and connected elsewhere, and completing it would replace that connection. */
        refuse(durable, login, ERROR_NOT_READY, "this node was stalled; connect again");
    } else if (durable->sync.lacks_members) {
        refuse(durable, login, ERROR_CLUSTER_REPARTITION,
               context_has_stepped_out(durable->env.context)
                   ? "this node has stepped out because of broken links; try another node"
                   : "this node sees fewer members than writes.min_members; try another node");
    } else if (durable_is_disk_stalled(durable)) {
        /* The session would move here, and hold up everyone who publishes to it. */
        refuse(durable, login, ERROR_NOT_READY, "this node's disk is stalled; try another node");
    } else {
        poll_login(durable, login);
    }
}

/* ---- messages ---- */

void named_login_take(struct durable *durable, uint64_t instance, const struct durable_op *op)
{
    struct name_key key;
    if (!name_index_parse(op->bytes, &key) ||
        peer_clock_left_ms(durable->env.context, TAKE_VALID_MS, op->until_ms) == 0)
        return;
    named_expedite_orphan(durable, &key);
    /* If the name has another number by now, the sender's directory is behind, and the request
     * could end a later connection. The sender repeats it once its directory has caught up. */
    struct named *named = named_find_key(durable, &key);
    if (named != NULL && named->host.name.number == op->number &&
        !host_state_is_released(durable, named))
        hosting_request(durable, named, instance, op->is_fresh);
}

void named_login_gone(struct durable *durable, const struct durable_op *op)
{
    struct name_key key;
    struct named_login *login =
        name_index_parse(op->bytes, &key) ? named_find_login(durable, &key) : NULL;
    if (login == NULL || op->number < login->gone_number || op->number > INT64_MAX)
        return;
    login->gone_number = op->number;
    login->gone_is_fresh = op->is_fresh;
    named_wake_login(durable, &key);
}
