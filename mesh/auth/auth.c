/* auth.c - evaluates the chain. The daemon also verifies unknown names, against a dummy password,
 * so that timing does not reveal which names exist. If a later step may allow the login, that hash
 * is put off until it has failed, so that it does not limit the rate of that step's logins.
 *
 * (AU1) session_open_admit and DONE come only from verdict_admit, which needs a grant. That is made
 *       where the chain returns ALLOWED, or comes with a reply that the login still waits for.
 * (AU2) a claim is admitted, denied or refused exactly once, unless its client is gone
 * (AU3) a reply does not reveal how close a guess was. The log contains the principal only if this
 *       node knows it, because people type passwords into the wrong field.
 * (AU4) a denial is temporary if a handler that might have allowed the login could not decide
 * (AU5) unless auth.on_timeout abstains, only its own program passes the step of a handler that is
 *       lost or overloaded
 * (AU6) after "retry later", only another handler's decision lets the chain continue
 * (AU7) while auth.on_missing is auto, only logins with the permission `authenticate` or
 *       `configure` pass the step of a handler that is not registered */
#include "mesh/auth/auth.h"

#include <string.h>

#include "mesh/auth/auth_handlers.h"
#include "mesh/auth/known_logins.h"
#include "mesh/auth/verdict.h"
#include "mesh/queue/outbox.h"
#include "mesh/requests/requests.h"
#include "mesh/sessions/login_result.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "proto/authentication.h"
#include "proto/kind.h"

/* Submits the next queued logins to the daemon, up to its concurrency limit. */
static void submit_checks(struct auth *auth, enum login_check check)
{
    struct login *login;
    while ((login = pending_logins_next_to_check(auth->logins, check)) != NULL) {
        struct span credentials = span_of(login->credentials, login->credentials_bytes);
        struct mesh_output output = {
            .type = check == LOGIN_TOKEN ? MESH_CHECK_TOKEN : MESH_CHECK_PASSWORD,
            .is_lookup = check == LOGIN_CACHE,
            .number = records_number(login),
            .principal = span_of(login->principal, login->principal_bytes),
            .credentials = check == LOGIN_TOKEN ? auth_chain_token(credentials) : credentials,
        };
        outbox_action(auth->env.context->outbox, &output);
        if (check != LOGIN_CACHE)
            count(auth->env.context,
                  check == LOGIN_TOKEN ? COUNTER_tokens_checked : COUNTER_passwords_checked);
    }
}

static void enqueue_check(struct auth *auth, struct login *login, enum login_check check)
{
    pending_logins_enqueue(auth->logins, login, check);
    submit_checks(auth, check);
}

/* Returns the login whose check has finished, or NULL if it has ended meanwhile. */
static struct login *finish_check(struct auth *auth, enum login_check check, uint64_t number)
{
    struct login *login = pending_logins_of_number(auth->logins, number);
    pending_logins_checked(auth->logins, check);
    if (login == NULL || login->state != LOGIN_AT_CHECK)
        return NULL;
    login->state = LOGIN_BETWEEN_RULES;
    return login;
}

static void login_deny(struct auth *auth, struct login *login, enum mesh_denial denial);
static void login_fail(struct auth *auth, struct login *login, enum login_failure failure);
static bool is_last_chance(struct auth *auth, const struct login *login);

static void allow_password(struct auth *auth, struct login *login, struct span roles,
                           uint64_t credential)
{
    struct login_result result;
    struct span culprit, principal = span_of(login->principal, login->principal_bytes);
    enum error error = login_result_make(&result, principal, roles, (struct span){0}, &culprit);
    result.credential = credential;
    result.has_password = true;
    if (error == ERROR_OK)
        auth_allowed(auth, login, &result);
    else
        login_deny(auth, login, DENIAL_INVALID_ROLES);
}

void auth_password_checked(struct auth *auth, uint64_t number, enum mesh_password password,
                           struct span roles, uint64_t credential)
{
    bool is_lookup = password == MESH_PASSWORD_CACHED || password == MESH_PASSWORD_UNCACHED ||
                     password == MESH_PASSWORD_UNLISTED;
    bool is_valid = password == MESH_PASSWORD_CACHED || password == MESH_PASSWORD_VALID;
    struct login *login = finish_check(auth, is_lookup ? LOGIN_CACHE : LOGIN_PASSWORD, number);
    if (password == MESH_PASSWORD_CACHED)
        count(auth->env.context, COUNTER_passwords_checked);
    if (login != NULL && login->failure != LOGIN_NOT_FAILED &&
        password != MESH_PASSWORD_UNCHECKED) {
        login_fail(auth, login, login->failure);
    } else if (login != NULL && is_valid && login->credentials_bytes <= PASSWORD_BYTES_MAX) {
        allow_password(auth, login, roles, credential);
    } else if (login != NULL && password == MESH_PASSWORD_UNLISTED &&
               !is_last_chance(auth, login)) {
        login->owes_hash = true;
        auth_abstained(auth, login);
    } else if (login != NULL && is_lookup) {
        pending_logins_enqueue(auth->logins, login, LOGIN_PASSWORD);
    } else if (login != NULL && password == MESH_PASSWORD_UNKNOWN) {
        auth_abstained(auth, login);
    } else if (login != NULL && password == MESH_PASSWORD_UNCHECKED) {
        auth_not_checked(auth, login);
    } else if (login != NULL) {
        login->is_known = true;
        login_deny(auth, login, DENIAL_WRONG_PASSWORD);
    }
    submit_checks(auth, LOGIN_PASSWORD);
}

#define MINUTE_NS (60000 * MS_NS)

static const char moved[] =
    "the session has moved to another node; log in again over its new connection";

/* ---- pending logins ---- */

/* Ends the login. Spans of its claim are invalid after that. */
static void login_end(struct auth *auth, struct login *login)
{
    login->state = LOGIN_BETWEEN_RULES;
    pending_logins_release(auth->logins, login);
}

/* Stops waiting for a reply. A late one has the old number, and is ignored. */
static void login_withdraw(struct auth *auth, struct login *login)
{
    if (login->state == LOGIN_QUEUED)
        pending_logins_dequeue(auth->logins, login);
    auth_handlers_withdraw(auth, login);
    records_renumber(login);
}

/* Refuses a login. It is released before that, because refusing may end its session. The log gets
 * what is in the login before it is wiped. */
static void login_refuse(struct auth *auth, struct login *login, enum error code, struct span text)
{
    struct claim claim = pending_logins_claim(auth->logins, login);
    if (code != ERROR_NOT_READY && code != ERROR_CLUSTER_ROUTING) /* not the client's fault */
        verdict_log_failure(auth, &claim, NOTICE_LOGIN_REFUSED, text, NULL);
    auth->refused_for_now += code == ERROR_LIMIT_REACHED;
    login_end(auth, login);
    verdict_refuse_logged(auth, &claim, code, text);
}

/* A handler that has lost its node is usually back within this time. */
enum { RETRY_AFTER_MS = 1000 };

/* Under overload up to so much is added, so that the clients do not return as one wave. */
enum { RETRY_SPREAD_MS = 2000 };

/* Ends a login with a temporary denial (AU4). The code is the one that released clients expect. */
static void login_postpone(struct auth *auth, struct login *login)
{
    const struct claim claim = pending_logins_claim(auth->logins, login);
    struct client_error error = {
        .code = ERROR_ACCESS_DENIED,
        .text = span_text("authentication failed, and no authentication handler is available to "
                          "decide (auth.chain); try again later"),
        .retry_after_ms = RETRY_AFTER_MS,
    };
    if (auth_handlers_are_overloaded(auth))
        error.retry_after_ms += (uint32_t)random_below(&auth->env.context->random, RETRY_SPREAD_MS);
    auth->refused_for_now++;
    login_end(auth, login);
    count(auth->env.context, COUNTER_authentications_denied);
    count(auth->env.context, COUNTER_authentications_undecided);
    verdict_send_error(auth, &claim, &error);
}

static void record_denial(struct auth *auth, const struct claim *claim)
{
    known_logins_remove(&auth->known, claim);
    if (known_logins_add_denial(&auth->denied, claim))
        count(auth->env.context, COUNTER_known_logins_forgotten);
}

/* Replies to a login that has failed, after the dummy hash if it owes one. The failure has been
 * reported already: otherwise a client could guess a handler's passwords without being counted, by
 * leaving whenever no quick reply comes. */
static void login_fail(struct auth *auth, struct login *login, enum login_failure failure)
{
    const struct claim claim = pending_logins_claim(auth->logins, login);
    if (login->owes_hash) {
        login->owes_hash = false;
        login->failure = failure;
        timer_wheel_set(auth->env.context->deadlines, &login->deadline, login->ends_ns);
        enqueue_check(auth, login, LOGIN_PASSWORD);
    } else if (failure == LOGIN_POSTPONED) {
        login_postpone(auth, login);
    } else if (failure == LOGIN_DENIED) {
        record_denial(auth, &claim);
        login_end(auth, login);
        verdict_deny(auth, &claim);
    } else {
        login_end(auth, login);
        returning_clients_record(&auth->returning, claim.session, RETURNING_DENIED);
        count(auth->env.context, COUNTER_authentications_denied);
        verdict_reject(auth, &claim, ERROR_ACCESS_DENIED, span_text("the token has expired"));
    }
}

/* Returns whether the login has passed the step of a lost or missing handler only to find out who
 * it is. That handler might have allowed it, so no denial is final (AU4). */
static bool has_bypassed_handler(const struct login *login)
{
    return (login->lost_rules | login->missing_rules) != 0;
}

/* Denies a login for want of a handler. This does not count for auth.failures_per_address, or
 * clients that retry would lock out their neighbors, and perhaps the handler's program. */
static void login_deny_undecided(struct auth *auth, struct login *login, enum mesh_denial denial)
{
    const struct claim claim = pending_logins_claim(auth->logins, login);
    uint32_t rule = login->rule;
    struct strbuf step;
    if (auth_handlers_await(auth, login))
        return;
    if (login->lost_rules != 0) {
        rule = (uint32_t)__builtin_ctz(login->lost_rules);
        denial = DENIAL_HANDLER_LOST;
    } else if (login->missing_rules != 0) {
        rule = (uint32_t)__builtin_ctz(login->missing_rules);
        denial = DENIAL_HANDLER_MISSING;
    }
    if (login->is_shed)
        denial = DENIAL_HANDLER_BUSY;
    auth_chain_format_step(sessions_chain(auth->env.sessions), rule, &step);
    verdict_log_failure(auth, &claim, NOTICE_LOGIN_DENIED, strbuf_span(&step),
                        (uint64_t[4]){denial});
    login_fail(auth, login, LOGIN_POSTPONED);
}

/* Returns whether a name that the users file lacks would be denied only temporarily. A wrong
 * password must then get the same reply (AU3). */
static bool postpones_unknown_names(struct auth *auth, const struct login *login)
{
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    for (uint32_t i = login->rule; i < chain->count; i++) {
        if (chain->rules[i].step == AUTH_STEP_HANDLER &&
            !auth_handlers_is_available(auth, auth_chain_name(&chain->rules[i])))
            return true;
    }
    return login->is_undecided;
}

/* Returns whether every denial must be temporary (AU3). An overloaded handler denies some unknown
 * names temporarily and others for good, so no single reply to a wrong password would match. */
static bool postpones_all(const struct auth *auth)
{
    return auth_handlers_are_overloaded(auth) &&
           auth_chain_has(sessions_chain(auth->env.sessions), AUTH_STEP_USERS);
}

static void login_deny(struct auth *auth, struct login *login, enum mesh_denial denial)
{
    struct claim claim = pending_logins_claim(auth->logins, login);
    if (auth_handlers_await(auth, login))
        return;
    verdict_report_denial(auth, &claim, login->rule, denial);
    bool is_temporary = has_bypassed_handler(login) || postpones_all(auth) ||
                        (denial == DENIAL_WRONG_PASSWORD && postpones_unknown_names(auth, login));
    login_fail(auth, login, is_temporary ? LOGIN_POSTPONED : LOGIN_DENIED);
}

static bool has_permission(const struct auth *auth, struct span principal, struct span roles,
                           enum permission permission)
{
    const struct permissions *permissions = auth->env.sessions->permissions;
    struct permission_set set = permissions_resolve(permissions, roles, principal);
    bool is_allowed = permissions_allow(permissions, &set, permission, (struct span){0});
    permissions_set_clear(&set);
    return is_allowed;
}

static bool may_register(const struct auth *auth, struct span principal, struct span roles)
{
    return has_permission(auth, principal, roles, PERMISSION_AUTHENTICATE);
}

/* Returns whether a login that a later step allows may stand (AU5, AU7). A program that logs in
 * through a step after its own handler's could otherwise never register again, and no operator
 * could repair a cluster whose handler does not start. */
static bool may_admit(const struct auth *auth, const struct login *login, struct span principal,
                      struct span roles)
{
    if (login->lost_rules != 0)
        return may_register(auth, principal, roles) &&
               auth_handlers_is_lost_principal(auth, principal);
    return login->missing_rules == 0 || may_register(auth, principal, roles) ||
           has_permission(auth, principal, roles, PERMISSION_CONFIGURE);
}

static void login_admit(struct auth *auth, struct login *login, struct login_result *result)
{
    struct claim claim = pending_logins_claim(auth->logins, login);
    if (!may_admit(auth, login, login_result_principal(result), login_result_roles(result))) {
        login_deny_undecided(auth, login, DENIAL_HANDLER_LOST);
        return;
    }
    if (claim.is_opening && claim.session->terms != NULL)
        claim.session->terms->was_login_slow =
            auth->env.context->now_ns - login->began_ns >= LOGIN_SLOW_MS * MS_NS;
    if (known_logins_add(&auth->known, &claim))
        count(auth->env.context, COUNTER_known_logins_forgotten);
    verdict_admit(auth, &claim, result);
    login_end(auth, login);
}

static void login_admit_unverified(struct auth *auth, struct login *login)
{
    struct claim claim = pending_logins_claim(auth->logins, login);
    if (!may_admit(auth, login, claim.principal, verdict_unverified_roles(auth, &claim))) {
        login_deny_undecided(auth, login, DENIAL_HANDLER_LOST);
        return;
    }
    verdict_admit_unverified(auth, &claim);
    login_end(auth, login);
}

/* Denies a login because of its token. The log gets the reason. Expired tokens do not count for
 * auth.failures_per_address: all pages of an office may come back with one. */
static void login_deny_token(struct auth *auth, struct login *login, struct span reason,
                             bool is_expired)
{
    struct claim claim = pending_logins_claim(auth->logins, login);
    if (has_bypassed_handler(login)) { /* the token may be meant for the handler */
        login_deny_undecided(auth, login, DENIAL_HANDLER_LOST);
        return;
    }
    verdict_log_failure(auth, &claim, NOTICE_TOKEN_DENIED, reason, NULL);
    if (!is_expired)
        verdict_count_failure(auth, &claim);
    login_fail(auth, login, is_expired ? LOGIN_TOKEN_EXPIRED : LOGIN_DENIED);
}

static void expire_login(struct deadline *due)
{
    auth_due(due->owner, CONTAINER_OF(due, struct login, deadline));
}

/* Starts the rule's check by the daemon or a handler. A handler gets a shorter deadline. */
static enum authenticator_outcome start_step(struct auth *auth, struct login *login)
{
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    const struct auth_chain_rule *rule = &chain->rules[login->rule];
    /* A login that has waited for a moving handler repeats its steps from there. */
    login->missing_rules &= (UINT32_C(1) << login->rule) - 1;
    login->deadline.expire = expire_login;
    login->deadline.owner = auth;
    timer_wheel_set(auth->env.context->deadlines, &login->deadline, login->ends_ns);
    if (rule->step == AUTH_STEP_HANDLER) {
        login->may_be_program =
            login->principal_bytes + login->credentials_bytes == 0 &&
            may_register(auth, (struct span){0}, sessions_anonymous_roles(auth->env.sessions));
        return auth_handlers_request(auth, login, auth_chain_name(rule));
    }
    if (rule->step == AUTH_STEP_JWT)
        enqueue_check(auth, login, LOGIN_TOKEN);
    else
        enqueue_check(auth, login,
                      auth->env.context->config->caches_passwords ? LOGIN_CACHE : LOGIN_PASSWORD);
    return AUTHENTICATOR_PENDING;
}

static bool timeout_abstains(const struct auth *auth)
{
    return auth->env.context->config->auth_timeout_abstains;
}

static void next_rule(struct login *login)
{
    login->rule++;
    login->tries = 0;
    login->step_ends_ns = 0;
}

/* Ends a login that a handler has denied temporarily. */
static void login_deny_for_now(struct auth *auth, struct login *login, bool has_failed)
{
    const struct claim claim = pending_logins_claim(auth->logins, login);
    verdict_log_failure(auth, &claim, NOTICE_LOGIN_REFUSED,
                        span_text(has_failed ? "the authentication handler failed"
                                             : "the authentication handler asked to retry later"),
                        NULL);
    /* Some handlers throw on a wrong password, which must not be free to guess. */
    if (has_failed && !known_logins_match(&auth->known, &claim))
        verdict_count_failure(auth, &claim);
    login_fail(auth, login, LOGIN_POSTPONED);
}

/* Counts a login for which the handlers have had no time. Returns whether later steps must find out
 * if it is a handler's program, which may have to get in to add capacity (AU5). */
static bool shed_login(struct auth *auth, struct login *login)
{
    const struct claim claim = pending_logins_claim(auth->logins, login);
    bool is_token = claim.principal.bytes == 0 && claim.credentials.bytes > 0;
    count(auth->env.context, COUNTER_logins_shed);
    auth->queues[login->rule].shed_ns = auth->env.context->now_ns;
    auth->queues[login->rule].shed++;
    login->is_shed = true;
    return auth->env.context->config->auth_on_missing != MESH_MISSING_DENIES &&
           (is_token || auth_handlers_is_lost_principal(auth, claim.principal));
}

/* Applies auth.on_missing or auth.on_timeout to a step without a decision. Returns false if that
 * has ended the login. */
static bool skip_rule(struct auth *auth, struct login *login, enum authenticator_outcome outcome)
{
    bool is_missing = outcome == AUTHENTICATOR_MISSING;
    enum mesh_on_missing on_missing = auth->env.context->config->auth_on_missing;
    bool denies = is_missing ? on_missing == MESH_MISSING_DENIES : !timeout_abstains(auth);
    if (outcome == AUTHENTICATOR_OVERLOADED && shed_login(auth, login))
        outcome = AUTHENTICATOR_LOST;
    if (login->is_postponed) { /* AU6 */
        login_deny_for_now(auth, login, false);
        return false;
    }
    if (outcome == AUTHENTICATOR_MOVING) {
        denies = true; /* auth_handlers_await prevents the denial */
    } else if (denies && outcome != AUTHENTICATOR_LOST) {
        login_deny_undecided(auth, login,
                             is_missing ? DENIAL_HANDLER_MISSING : DENIAL_HANDLER_SILENT);
        return false;
    }
    if (denies) /* later steps find out whether this is the handler's program */
        login->lost_rules |= UINT32_C(1) << login->rule;
    else if (is_missing && on_missing == MESH_MISSING_AUTO)
        login->missing_rules |= UINT32_C(1) << login->rule;
    login->is_undecided = true;
    next_rule(login);
    return true;
}

/* Returns what the chain decides on. After a handler's step was skipped, credentials may be a token
 * for that handler, and their user must not silently become a guest. If guests may register
 * handlers, however, this may be the handler's program, which could otherwise never start. */
static struct auth_chain_input proof_of(struct auth *auth, const struct claim *claim,
                                        bool is_undecided)
{
    bool needs_handler =
        is_undecided && claim->principal.bytes == 0 && claim->credentials.bytes > 0 &&
        !may_register(auth, claim->principal, verdict_unverified_roles(auth, claim));
    const struct session *session = claim->session;
    bool is_cookie = session->has_cookie && (claim->is_opening || claim->renewal.is_resumed);
    const struct transport_traits *traits = transport_traits_of(session->transport);
    return (struct auth_chain_input){
        .principal = claim->principal,
        .credentials = claim->credentials,
        .owner = claim->owner,
        .is_certified = traits->has_certificates,
        .needs_verification = claim->credentials.bytes > 0 && !is_cookie &&
                              (needs_handler || traits->requires_valid_credentials),
    };
}

/* Returns whether no rule after the present one can allow the login. */
static bool is_last_chance(struct auth *auth, const struct login *login)
{
    const struct claim claim = pending_logins_claim(auth->logins, login);
    const struct auth_chain_input proof = proof_of(auth, &claim, login->is_undecided);
    uint32_t rule = login->rule + 1;
    return auth_chain_evaluate(sessions_chain(auth->env.sessions), &proof, &rule) ==
           AUTH_CHAIN_DENIED;
}

void auth_continue(struct auth *auth, struct login *login)
{
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    const struct claim claim = pending_logins_claim(auth->logins, login);
    for (;;) {
        const struct auth_chain_input proof = proof_of(auth, &claim, login->is_undecided);
        switch (auth_chain_evaluate(chain, &proof, &login->rule)) {
        case AUTH_CHAIN_ALLOWED:
            login_admit_unverified(auth, login);
            return;
        case AUTH_CHAIN_DENIED:
            if (login->is_undecided)
                login_deny_undecided(auth, login, verdict_denial_by_chain(auth, &proof));
            else
                login_deny(auth, login, verdict_denial_by_chain(auth, &proof));
            return;
        case AUTH_CHAIN_DEFERRED:
            break;
        }
        /* Released handlers cannot decode more, and abstaining would let padding bypass one. */
        if (chain->rules[login->rule].step == AUTH_STEP_HANDLER &&
            login->credentials_bytes > PASSWORD_BYTES_MAX) {
            login_deny(auth, login, DENIAL_TOO_LONG);
            return;
        }
        /* The handler's program must not queue behind passwords that cannot admit anyone. */
        if (chain->rules[login->rule].step == AUTH_STEP_USERS && login->lost_rules != 0 &&
            !auth_handlers_is_lost_principal(auth, claim.principal)) {
            login_deny_undecided(auth, login, DENIAL_HANDLER_LOST);
            return;
        }
        enum authenticator_outcome outcome = start_step(auth, login);
        if (outcome == AUTHENTICATOR_PENDING || !skip_rule(auth, login, outcome))
            return;
    }
}

/* Refuses another login if the table is full, and this claim has the better right to its place. */
static void make_room(struct auth *auth, const struct claim *claim)
{
    struct login *victim = pending_logins_victim(auth->logins, claim);
    if (victim == NULL)
        return;
    bool is_shed = pending_logins_may_shed(auth->logins, victim);
    login_withdraw(auth, victim);
    if (is_shed)
        auth_undecided(auth, victim, AUTHENTICATOR_OVERLOADED);
    else
        login_refuse(auth, victim, ERROR_LIMIT_REACHED, span_text(LOGINS_OF_ADDRESS_TEXT));
}

static void begin_login(struct auth *auth, const struct claim *claim, bool is_limited)
{
    uint32_t at = 0;
    const char *reason = NULL;
    count(auth->env.context, COUNTER_authentications_begun);
    returning_clients_record(&auth->returning, claim->session, RETURNING_BEGAN);
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    const struct auth_chain_input proof = proof_of(auth, claim, false);
    enum auth_chain_verdict verdict = auth_chain_evaluate(chain, &proof, &at);
    bool must_wait =
        verdict != AUTH_CHAIN_ALLOWED && !claim->renewal.is_uncounted &&
        known_logins_must_wait(&auth->denied, claim, is_limited, context_now_s(auth->env.context));
    if (verdict == AUTH_CHAIN_ALLOWED && chain->rules[at].step == AUTH_STEP_CURVE) {
        verdict_admit_by_key(auth, claim, claim->owner_roles);
    } else if (verdict == AUTH_CHAIN_ALLOWED && chain->rules[at].step == AUTH_STEP_CERTIFICATE) {
        verdict_admit_by_key(auth, claim, span_text(AUTH_CHAIN_CERTIFICATE_ROLE));
    } else if (verdict == AUTH_CHAIN_ALLOWED) {
        verdict_admit_unverified(auth, claim);
    } else if (verdict == AUTH_CHAIN_DENIED) {
        /* This needs no check, so it is not refused. If it counted all the same, banned devices
         * would run up a debt that blocks their address long after they have stopped. */
        struct claim denied = *claim;
        denied.renewal.is_uncounted |= must_wait;
        verdict_report_denial(auth, &denied, at, verdict_denial_by_chain(auth, &proof));
        record_denial(auth, claim);
        verdict_deny(auth, claim);
    } else if (must_wait && !known_logins_match(&auth->known, claim)) {
        returning_clients_record(&auth->returning, claim->session, RETURNING_DENIED);
        count(auth->env.context, COUNTER_authentications_refused_address);
        verdict_refuse(auth, claim, ERROR_LIMIT_REACHED,
                       span_text("too many failed logins from your address "
                                 "(auth.failures_per_address); try again later"));
    } else {
        uint64_t ends_ns = auth->env.context->now_ns + AUTHENTICATION_NS;
        make_room(auth, claim);
        struct login *login = pending_logins_add(auth->logins, claim, ends_ns, &reason);
        auth->refused_for_now += login == NULL && claim->offered.bytes <= LOGIN_OFFERED_BYTES_MAX;
        if (login != NULL)
            auth_continue(auth, login);
        else
            verdict_refuse(auth, claim, ERROR_LIMIT_REACHED, span_text(reason));
    }
}

void auth_hello(struct auth *auth, const struct opening *opening, bool is_limited)
{
    bool is_resumed = opening->session->phase == SESSION_PHASE_OPEN;
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    struct claim claim = {
        .session = opening->session,
        .is_opening = !is_resumed,
        .principal = opening->hello.principal,
        .credentials = opening->hello.credentials,
        .offered = opening->offered,
        .owner = opening->owner,
        .owner_roles = opening->owner_roles,
        .renewal = {.is_one = is_resumed, .is_uncounted = is_resumed, .is_resumed = is_resumed},
    };
    const struct transport_traits *traits = transport_traits_of(claim.session->transport);
    if (traits->has_default_credentials && chain->count == 1 &&
        auth_chain_has(chain, AUTH_STEP_ANONYMOUS))
        claim.principal = claim.credentials = (struct span){0};
    if (traits->has_certificates && claim.owner.bytes > 0 &&
        auth->env.context->config->prefers_certificates)
        claim.principal = claim.owner;
    begin_login(auth, &claim, is_limited);
}

enum error auth_from_session(struct auth *auth, struct session *session,
                             const struct message *message, bool is_limited)
{
    struct reauthenticate decoded;
    outbox_wipe_input(auth->env.context->outbox);
    enum error error = schema_decode(&reauthenticate_schema, message->fields, &decoded);
    if (error != ERROR_OK)
        return error;
    const struct claim claim = {
        .session = session,
        .correlation = message->correlation,
        .principal = decoded.principal,
        .credentials = decoded.credentials,
        /* An anonymous session may have opened with more, and must still be able to log in. */
        .offered =
            message->body.bytes <= LOGIN_OFFERED_BYTES_MAX ? message->body : (struct span){0},
        .renewal = {.is_one = decoded.is_renewal,
                    .is_uncounted =
                        decoded.is_renewal && reauth_consume_permit(session, decoded.principal)},
    };
    if (sessions_drain_has_moved(session))
        sessions_send_error(auth->env.sessions, session, message->correlation,
                            ERROR_CLUSTER_ROUTING, span_text(moved));
    else if (pending_logins_of_session(auth->logins, session) == NULL)
        begin_login(auth, &claim, is_limited);
    else
        sessions_send_error(
            auth->env.sessions, session, message->correlation, ERROR_LIMIT_REACHED,
            span_text(
                "authentication of the session is already in progress; wait for it to finish"));
    return ERROR_OK;
}

/* ---- replies ---- */

void auth_token_checked(struct auth *auth, uint64_t number, enum mesh_password token,
                        struct span bytes, int64_t left_ms, uint64_t credential)
{
    struct login *login = finish_check(auth, LOGIN_TOKEN, number);
    struct login_result result;
    if (login != NULL && token == MESH_PASSWORD_VALID) {
        enum error error = login_result_read(&result, bytes, (struct span){0});
        if (error == ERROR_OK)
            error = login_result_set_claims(&result, bytes, CLAIMS_KEY_PREFIX);
        result.has_end = true;
        result.left_ms = left_ms;
        result.credential = credential;
        if (error == ERROR_OK)
            auth_allowed(auth, login, &result);
        else
            login_deny_token(auth, login, span_text("its properties are invalid"), false);
    } else if (login != NULL && token == MESH_PASSWORD_UNKNOWN) {
        auth_abstained(auth, login);
    } else if (login != NULL && token == MESH_PASSWORD_UNCHECKED) {
        auth_not_checked(auth, login);
    } else if (login != NULL && token == MESH_PASSWORD_NOT_READY) {
        login_refuse(auth, login, ERROR_NOT_READY, bytes);
    } else if (login != NULL) {
        login_deny_token(auth, login, bytes, token == MESH_PASSWORD_EXPIRED);
    }
    submit_checks(auth, LOGIN_TOKEN);
}

void auth_allowed(struct auth *auth, struct login *login, struct login_result *result)
{
    require(login->state == LOGIN_BETWEEN_RULES);
    if (result->has_too_many_claims)
        login_deny(auth, login, DENIAL_TOO_MANY_CLAIMS);
    else
        login_admit(auth, login, result);
}

void auth_denied(struct auth *auth, struct login *login, uint8_t retry)
{
    require(login->state == LOGIN_BETWEEN_RULES);
    if (retry == DECISION_RETRY_NEVER) {
        login_deny(auth, login, DENIAL_BY_HANDLER);
    } else if (retry == DECISION_RETRY_LATER) {
        login->is_postponed = true;
        auth_continue(auth, login); /* with the same rule: another handler is tried, if any */
    } else {
        login_deny_for_now(auth, login, true);
    }
}

void auth_abstained(struct auth *auth, struct login *login)
{
    require(login->state == LOGIN_BETWEEN_RULES);
    next_rule(login);
    auth_continue(auth, login);
}

void auth_not_checked(struct auth *auth, struct login *login)
{
    struct context *context = auth->env.context;
    const struct span texts[3] = {span_text("no memory to verify a password: give the node more "
                                            "memory, or use cheaper password hashes")};
    if (auth->password_logged_ns == 0 || context->now_ns - auth->password_logged_ns > MINUTE_NS) {
        auth->password_logged_ns = context->now_ns;
        outbox_notice(context->outbox, NOTICE_PASSWORD_UNCHECKED, NULL, texts);
    }
    login_refuse(auth, login, ERROR_LIMIT_REACHED,
                 span_text("this node has no memory to verify a password now; try again in a "
                           "moment, or try another node"));
}

void auth_lost(struct auth *auth, struct login *login)
{
    require(login->state == LOGIN_BETWEEN_RULES);
    count(auth->env.context, COUNTER_authenticators_lost);
    if (!login->is_postponed)
        login->step_ends_ns = 0; /* the next handler gets a timeout of its own */
    auth_continue(auth, login);  /* with the same rule: another handler is tried, if any */
}

void auth_due(struct auth *auth, struct login *login)
{
    bool is_over = auth->env.context->now_ns >= login->ends_ns;
    if (login->state == LOGIN_AT_MOVE && !is_over) {
        auth_handlers_resume(auth, login);
        return;
    }
    bool is_waiting = login->state == LOGIN_WAITING;
    if (login->state == LOGIN_AT_SESSION || login->state == LOGIN_AT_NODE)
        handler_health_abandoned(&auth->requests->health, login->handler, login->handed_ns);
    login_withdraw(auth, login);
    if (is_over) {
        login_refuse(
            auth, login, ERROR_LIMIT_REACHED,
            span_text("authentication timed out after 30 s; try again, or try another node"));
        return;
    }
    if (!is_waiting)
        count(auth->env.context, COUNTER_authenticators_silent);
    auth_undecided(auth, login, is_waiting ? AUTHENTICATOR_OVERLOADED : AUTHENTICATOR_UNAVAILABLE);
}

void auth_undecided(struct auth *auth, struct login *login, enum authenticator_outcome outcome)
{
    require(login->state == LOGIN_BETWEEN_RULES);
    if (skip_rule(auth, login, outcome))
        auth_continue(auth, login);
}

void auth_abandon(struct auth *auth, struct session *session)
{
    struct login *login = pending_logins_of_session(auth->logins, session);
    if (login == NULL)
        return;
    count(auth->env.context, COUNTER_authentications_abandoned);
    login_withdraw(auth, login);
    login_end(auth, login);
}

void auth_session_moved(struct auth *auth, struct session *session)
{
    struct login *login = pending_logins_of_session(auth->logins, session);
    if (login == NULL)
        return;
    login_withdraw(auth, login);
    login_refuse(auth, login, ERROR_CLUSTER_ROUTING, span_text(moved));
}

void auth_reconfigured(struct auth *auth)
{
    struct login *login = NULL;
    while ((login = pending_logins_next(auth->logins, login)) != NULL) {
        login_withdraw(auth, login);
        login->rule = login->lost_rules = login->moving_rules = login->missing_rules = 0;
        login->is_undecided = login->owes_hash = login->is_postponed = login->is_shed = false;
        login->failure = LOGIN_NOT_FAILED;
        login->step_ends_ns = 0;
        login->tries = 0;
        auth_continue(auth, login);
    }
}

void auth_stop(struct auth *auth)
{
    struct login *login = NULL;
    while ((login = pending_logins_next(auth->logins, login)) != NULL) {
        login_withdraw(auth, login);
        login_refuse(auth, login, ERROR_NOT_READY,
                     span_text("this node is leaving the cluster; try another one"));
    }
}

void auth_check(const struct auth *auth)
{
    const uint64_t *counters = auth->env.context->counters;
    require(counters[COUNTER_authentications_begun] ==
            counters[COUNTER_authentications_allowed] + counters[COUNTER_authentications_denied] +
                counters[COUNTER_authentications_refused] +
                counters[COUNTER_authentications_abandoned] + pending_logins_count(auth->logins));
    pending_logins_check(auth->logins);
}
