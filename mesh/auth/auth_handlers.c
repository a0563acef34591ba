/* auth_handlers.c - routes AUTHENTICATE and DECISION. A disconnected handler is never selected,
 * because credentials would wait in the queue of a client that may never return.
 *
 *     login -> queue -+-> local handler                              (request with origin 0)
 *                ^    +-> AUTHENTICATE -> its node -> local handler  (request with login's node)
 *                +------- returned, if the handler stays full -----+
 *
 * (AT1) a login AT_SESSION has exactly one request, and a request with origin 0 exactly one login
 * (AT2) a decision counts only if both its number and its session are those of the request
 * (AT3) a session with a request has the permission to decide it
 * (AT4) a login that has waited for a handler never finds its step missing, so that the end of a
 *       busy handler does not admit its queue by auth.on_missing */
#include "mesh/auth/auth_handlers.h"

#include "mesh/auth/login_slots.h"
#include "mesh/queue/outbox.h"
#include "mesh/requests/handler_failures.h"
#include "mesh/requests/handler_select.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/sessions/login_result.h"
#include "proto/authentication.h"

enum { TRIES_MAX = 2 };

/* How often waiting logins are examined. A decision serves its queue at once. */
#define TICK_NS (5 * MS_NS)

static deadline_fn expire_request, serve_queues;

/* Ends an undecided request, after its timeout or the end of its login. */
static void drop_request(struct auth *auth, struct auth_request *request)
{
    bool is_timed_out = request->ends_ns <= auth->env.context->now_ns;
    login_slots_end(auth, request, is_timed_out ? ERROR_TIMEOUT : ERROR_CANCELLED);
}

/* Returns the groups that a handler may see: the session's fixed properties, which end with
 * $Transport, then the offered ones except for `$` keys, with which a client could forge the
 * former. A malformed group ends the list. Data NULL: no memory. */
static struct span sanitize_properties(struct auth *auth, struct span groups)
{
    static_assert(KEY_TRANSPORT == KEYS - 1, "$Transport is the last fixed property");
    uint8_t *kept = arena_new(&auth->env.context->scratch, groups.bytes + 1);
    struct property property;
    enum error error;
    size_t bytes = 0;
    bool is_offered = false;
    for (struct span rest = groups;
         kept != NULL && schema_group_next(&property_schema, &rest, &property, &error);
         groups = rest) {
        if (is_offered && property.key.bytes > 0 && property.key.data[0] == '$')
            continue;
        is_offered = is_offered || subject_key_of(property.key) == KEY_TRANSPORT;
        memcpy(kept + bytes, groups.data, groups.bytes - rest.bytes);
        bytes += groups.bytes - rest.bytes;
    }
    return span_of(kept, bytes);
}

/* Returns the session's fixed properties, followed by those that its client offers. Data NULL: no
 * memory. */
static struct span properties_of(struct auth *auth, const struct claim *claim)
{
    static const struct property_keys fixed = {.has_all_fixed = true};
    const struct properties *properties = &claim->session->properties;
    size_t bytes = properties_measure(properties, &fixed);
    struct writer writer;
    uint8_t *all =
        arena_new_writer(&auth->env.context->scratch, bytes + claim->offered.bytes, &writer);
    if (all == NULL)
        return (struct span){0};
    properties_encode(properties, &fixed, &writer);
    writer_span(&writer, claim->offered);
    require(!writer.is_bad && writer.left == 0);
    return sanitize_properties(auth, span_of(all, bytes + claim->offered.bytes));
}

/* Sends the request to the selected handler. Returns false if it could not be queued. */
static bool send_to_chosen(struct auth *auth, struct login *login, struct span name,
                           const struct choice *choice)
{
    struct claim claim = pending_logins_claim(auth->logins, login);
    struct span properties = properties_of(auth, &claim);
    uint64_t left_ms = (login->step_ends_ns - auth->env.context->now_ns) / MS_NS;
    struct authenticate fields = {
        .name = name,
        .principal = claim.principal,
        .credentials = claim.credentials,
        .timeout_ms = left_ms > 0 ? (uint32_t)left_ms : 1,
        .session = claim.session->id,
        .handler = choice->session,
    };
    if (properties.data == NULL)
        return false;
    records_renumber(login); /* a decision of the previous handler is late from now on */
    if (choice->is_local) {
        struct auth_request *request =
            login_slots_submit(auth, 0, records_number(login), &fields, properties, expire_request);
        if (request == NULL)
            return false;
        login->state = LOGIN_AT_SESSION;
        login->request = request->record.slot;
        return true;
    }
    const struct node *node = peers_find(auth->env.peers, choice->instance);
    struct send_queue *queue = node == NULL ? NULL : peers_queue(auth->env.peers, node);
    require(queue != NULL); /* handler_select_find has checked that */
    const struct outgoing message =
        auth_requests_message(records_number(login), &fields, properties);
    if (send_queue_send(queue, &message) != ERROR_OK)
        return false;
    count(auth->env.context, COUNTER_authenticators_asked);
    login->state = LOGIN_AT_NODE;
    return true;
}

static bool has_registration(const struct auth *auth, struct span name)
{
    return directory_registered_at(auth->env.directory, HANDLER_AUTHENTICATION, name) != NULL;
}

/* Returns whether the only handlers of that name are moving, and the login has time to wait. */
static bool may_await(const struct auth *auth, const struct login *login, struct span name)
{
    /* A handler that is not in lost_handlers.h or the directory has no known principal, so its own
     * login could not be told from the others. */
    return moving_handlers_find(&auth->requests->moving, HANDLER_AUTHENTICATION, name) != NULL &&
           (login->move_ends_ns == 0 || auth->env.context->now_ns < login->move_ends_ns) &&
           (lost_handlers_has(&auth->lost, name) || has_registration(auth, name));
}

/* ---- selection and queueing ---- */

struct login_search {
    struct auth *auth;
    const struct login *login;
    struct span name;
    bool avoids_crowded; /* a handler that is full with the logins of other nodes counts as busy */
    bool saw_crowded;
};

static bool is_busy(void *user, struct session_id handler, uint64_t instance)
{
    struct login_search *selection = user;
    struct auth *auth = selection->auth;
    uint64_t now_ns = auth->env.context->now_ns;
    struct handler_window *window =
        handler_queue_find_window(&auth->windows, selection->login->rule, handler, instance);
    const struct login_slots *slots = instance == auth->env.context->instance
                                          ? login_slots_find(auth, handler, selection->name)
                                          : NULL;
    if (slots != NULL && window != NULL && !handler_queue_is_crowded(window, now_ns)) {
        struct decision report = {0};
        login_slots_report(auth, slots, &report);
        handler_queue_apply_report(window, &report, now_ns);
    }
    if (!handler_queue_has_room(window, selection->login, auth->env.context))
        return true;
    bool is_crowded = slots != NULL
                          ? login_slots_is_full(auth, slots, selection->login->step_ends_ns)
                          : handler_queue_is_crowded(window, now_ns);
    selection->saw_crowded |= is_crowded;
    return is_crowded && selection->avoids_crowded;
}

/* Selects a free handler, or else one whose node may hold the login until it is free. Returns
 * ERROR_OVERLOADED if the login must wait here. */
static enum error select_handler(struct auth *auth, const struct login *login, struct span name,
                                 struct choice *choice)
{
    struct login_search selection = {auth, login, name, .avoids_crowded = true};
    const struct choice_search search = {
        .kind = HANDLER_AUTHENTICATION,
        .path = name,
        .scope = CHOICE_MESH,
        .except = login->tries > 0 ? login->excluded : (struct session_id){0},
        .except_at = login->excluded_at, /* the same session may have moved to another node */
        .needs_connected = true,
        .is_busy = is_busy,
        .user = &selection,
    };
    for (;; selection.avoids_crowded = false) {
        enum error error = handler_select_find(auth->requests, &search, choice);
        if (error != ERROR_OK || !is_busy(&selection, choice->session, choice->instance))
            return error;
        if (!selection.avoids_crowded || !selection.saw_crowded)
            return ERROR_OVERLOADED;
    }
}

static void set_step_deadline(struct auth *auth, struct login *login)
{
    timer_wheel_set(auth->env.context->deadlines, &login->deadline,
                    login->step_ends_ns < login->ends_ns ? login->step_ends_ns : login->ends_ns);
}

static void enqueue_login(struct auth *auth, struct login *login)
{
    login->state = LOGIN_WAITING;
    list_append(&auth->queues[login->rule].waiting, &login->link);
    set_step_deadline(auth, login);
    if (!login->has_waited)
        count(auth->env.context, COUNTER_logins_queued);
    auth->queues[login->rule].queued += !login->has_waited;
    login->has_waited = true;
    if (timer_wheel_is_set(&auth->tick))
        return;
    auth->tick = deadline_make(serve_queues, auth);
    context_set_timer(auth->env.context, &auth->tick, TICK_NS);
}

static bool hand_over(struct auth *auth, struct login *login, struct span name,
                      const struct choice *choice)
{
    struct context *context = auth->env.context;
    login->tries++;
    login->handler = choice->session;
    login->node = choice->instance;
    login->path_key = choice->path_key;
    login->handed_ns = context->now_ns;
    if (!send_to_chosen(auth, login, name, choice))
        return false;
    login->window = handler_queue_open_window(&auth->windows, login, context);
    if (login->window != NULL)
        login->window->sent++;
    set_step_deadline(auth, login);
    return true;
}

/* Sends a login that is new or WAITING to a handler. After OVERLOADED, its state is unchanged. */
static enum authenticator_outcome try_handlers(struct auth *auth, struct login *login,
                                               struct span name)
{
    struct choice choice;
    bool is_waiting = login->state == LOGIN_WAITING;
    bool is_moving = !login->is_postponed && may_await(auth, login, name);
    enum error error = is_moving || login->tries == TRIES_MAX
                           ? ERROR_NO_HANDLER
                           : select_handler(auth, login, name, &choice);
    if (error == ERROR_OVERLOADED)
        return AUTHENTICATOR_OVERLOADED;
    auth_handlers_withdraw(auth, login);
    if (error == ERROR_OK)
        return hand_over(auth, login, name, &choice) ? AUTHENTICATOR_PENDING
                                                     : AUTHENTICATOR_UNAVAILABLE;
    if (is_moving) {
        if (login->moving_rules == 0)
            login->was_undecided = login->is_undecided;
        login->moving_rules |= UINT32_C(1) << login->rule;
        return AUTHENTICATOR_MOVING;
    }
    if (login->tries > 0)
        return AUTHENTICATOR_UNAVAILABLE;
    return error == ERROR_NO_HANDLER && !is_waiting /* AT4 */ &&
                   !lost_handlers_has(&auth->lost, name)
               ? AUTHENTICATOR_MISSING
               : AUTHENTICATOR_LOST;
}

enum authenticator_outcome auth_handlers_request(struct auth *auth, struct login *login,
                                                 struct span name)
{
    struct context *context = auth->env.context;
    const struct handler_queue *queue = &auth->queues[login->rule];
    enum authenticator_outcome outcome = AUTHENTICATOR_OVERLOADED;
    if (login->step_ends_ns == 0)
        login->step_ends_ns = context->now_ns + context->config->auth_step_timeout_ms * MS_NS;
    if (handler_queue_is_too_late(queue, login, context))
        return AUTHENTICATOR_UNAVAILABLE; /* after "retry later" */
    /* Without a handler there is no turn to wait for, and auth.on_missing applies. */
    if (queue->waiting.count == 0 || !has_registration(auth, name))
        outcome = try_handlers(auth, login, name);
    if (outcome != AUTHENTICATOR_OVERLOADED)
        return outcome;
    enqueue_login(auth, login);
    return AUTHENTICATOR_PENDING;
}

/* Sends the waiting logins of a step to its handlers, until those are busy. */
static void serve_queue(struct auth *auth, uint32_t rule)
{
    struct handler_queue *queue = &auth->queues[rule];
    enum handler_queue_pick pick = HANDLER_QUEUE_ANY;
    while (queue->waiting.count > 0 && pick < HANDLER_QUEUE_PICKS) {
        struct login *login = handler_queue_next(queue, auth->logins, auth->env.context, pick);
        if (login == NULL)
            return;
        struct span name = auth_chain_name(&sessions_chain(auth->env.sessions)->rules[rule]);
        enum authenticator_outcome outcome = try_handlers(auth, login, name);
        if (outcome == AUTHENTICATOR_PENDING) {
            pending_logins_take_turn(auth->logins, login);
            queue->served_guest = login->may_be_program;
        } else if (outcome != AUTHENTICATOR_OVERLOADED) {
            auth_undecided(auth, login, outcome);
        } else {
            pick = pick == HANDLER_QUEUE_ANY && login->tries == 0 ? HANDLER_QUEUE_OLDEST : pick + 1;
        }
    }
}

/* Serves all queues, and denies the logins that have too little time left. If auth.on_timeout
 * abstains, they wait for their deadline instead: a flood must not be a shortcut past the step. */
static void serve_queues(struct deadline *due)
{
    struct auth *auth = due->owner;
    struct context *context = auth->env.context;
    struct login *login = NULL;
    bool has_waiting = false;
    for (uint32_t rule = 0; rule < AUTH_CHAIN_STEPS_MAX; rule++)
        serve_queue(auth, rule);
    while ((login = pending_logins_next(auth->logins, login)) != NULL) {
        if (login->state != LOGIN_WAITING)
            continue;
        if (context->config->auth_timeout_abstains ||
            !handler_queue_is_too_late(&auth->queues[login->rule], login, context)) {
            has_waiting = true;
            continue;
        }
        auth_handlers_withdraw(auth, login);
        auth_undecided(auth, login, AUTHENTICATOR_OVERLOADED);
    }
    if (has_waiting)
        context_set_timer(context, &auth->tick, TICK_NS);
}

static void leave_window(struct login *login)
{
    if (login->window != NULL)
        login->window->sent--;
    login->window = NULL;
    login->state = LOGIN_BETWEEN_RULES;
}

void auth_handlers_withdraw(struct auth *auth, struct login *login)
{
    if (login->state == LOGIN_WAITING)
        list_remove(&auth->queues[login->rule].waiting, &login->link);
    else if (login->state == LOGIN_AT_SESSION)
        drop_request(auth, auth_requests_at(auth->pending, login->request));
    leave_window(login);
}

bool auth_handlers_are_overloaded(const struct auth *auth)
{
    bool is_overloaded = false;
    for (uint32_t rule = 0; rule < AUTH_CHAIN_STEPS_MAX; rule++)
        is_overloaded |=
            handler_queue_is_overloaded(&auth->queues[rule], auth->env.context->now_ns);
    return is_overloaded;
}

bool auth_handlers_next_queue(const void *self, uint32_t *step, struct handler_row *row)
{
    const struct auth *auth = self;
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    while (*step < chain->count) {
        const struct auth_chain_rule *rule = &chain->rules[*step];
        const struct handler_queue *queue = &auth->queues[(*step)++];
        if (rule->step != AUTH_STEP_HANDLER ||
            queue->queued + queue->shed + queue->waiting.count == 0)
            continue;
        *row = (struct handler_row){.subject = HANDLER_ROW_QUEUE,
                                    .kind = HANDLER_AUTHENTICATION,
                                    .path = auth_chain_name(rule),
                                    .waiting = queue->waiting.count,
                                    .queued = queue->queued,
                                    .refused = queue->shed};
        return true;
    }
    return false;
}

void auth_handlers_clear(struct auth *auth)
{
    timer_wheel_cancel(auth->env.context->deadlines, &auth->tick);
    login_slots_clear(auth);
}

/* ---- moving handlers ---- */

bool auth_handlers_is_lost_principal(const struct auth *auth, struct span principal)
{
    const struct auth_chain *chain = sessions_chain(auth->env.sessions);
    for (uint32_t i = 0; i < chain->count; i++) {
        if (chain->rules[i].step == AUTH_STEP_HANDLER &&
            lost_handlers_has_principal(&auth->lost, auth_chain_name(&chain->rules[i]), principal))
            return true;
    }
    return false;
}

bool auth_handlers_await(struct auth *auth, struct login *login)
{
    enum { PENDING_MAX = LOGINS_OF_ADDRESS_MAX / 2 }; /* the rest is for the handler's program */
    struct context *context = auth->env.context;
    const struct claim claim = pending_logins_claim(auth->logins, login);
    bool names_principal = claim.principal.bytes > 0 || claim.credentials.bytes == 0; /* no token */
    if (login->moving_rules == 0 || pending_logins_count(auth->logins) > PENDING_MAX ||
        (names_principal && auth_handlers_is_lost_principal(auth, claim.principal)))
        return false;
    if (login->move_ends_ns == 0) {
        uint64_t ends_ns = context->now_ns + context->config->auth_step_timeout_ms * MS_NS;
        login->move_ends_ns = ends_ns < login->ends_ns ? ends_ns : login->ends_ns;
        count(context, COUNTER_handler_move_waits);
    }
    login->state = LOGIN_AT_MOVE;
    login->rule = (uint32_t)__builtin_ctz(login->moving_rules);
    timer_wheel_set(context->deadlines, &login->deadline, login->move_ends_ns);
    return true;
}

void auth_handlers_resume(struct auth *auth, struct login *login)
{
    struct span name = auth_chain_name(&sessions_chain(auth->env.sessions)->rules[login->rule]);
    if (may_await(auth, login, name))
        return;
    if (!auth_handlers_is_available(auth, name))
        moving_handlers_report_timeout(&auth->requests->moving, HANDLER_AUTHENTICATION, name);
    login->state = LOGIN_BETWEEN_RULES;
    login->lost_rules &= (UINT32_C(1) << login->rule) - 1;
    login->is_undecided = login->was_undecided;
    login->moving_rules = login->tries = 0;
    login->step_ends_ns = 0;
    auth_continue(auth, login);
}

void auth_handlers_resume_waiting(struct auth *auth)
{
    struct login *login = NULL;
    while ((login = pending_logins_next(auth->logins, login)) != NULL) {
        if (login->state == LOGIN_AT_MOVE)
            auth_handlers_resume(auth, login);
    }
}

/* ---- a handler here, for another node ---- */

static const struct decision lost = {.code = DECISION_LOST};

static void reply_to_node(struct auth *auth, uint64_t instance, uint64_t number,
                          struct decision decision, struct span properties)
{
    const struct node *node = peers_find(auth->env.peers, instance);
    struct outgoing message = {
        .kind = KIND_DECISION,
        .correlation = number,
        .schema = &decision_schema,
        .fields = &decision,
        .body = properties,
    };
    if (decision.code == DECISION_LOST && !decision.is_returned)
        moving_handlers_flush(&auth->requests->moving);
    /* If it cannot be sent, the login's node times the request out. */
    (void)peers_send(auth->env.peers, node, &message);
}

/* Chooses the handler that the login's node chose, if it still is one, or else another one here. */
static bool select_local(struct auth *auth, struct authenticate *decoded)
{
    const struct choice_search search = {
        .kind = HANDLER_AUTHENTICATION,
        .path = decoded->name,
        .scope = CHOICE_LOCAL,
        .needs_connected = true,
    };
    const struct session *session = sessions_find(auth->env.sessions, decoded->handler);
    struct choice choice;
    bool is_there = session != NULL && sessions_is_attached(session) &&
                    directory_session_serves(auth->env.directory, HANDLER_AUTHENTICATION,
                                             decoded->name, decoded->handler);
    if (is_there)
        return true;
    if (handler_select_find(auth->requests, &search, &choice) != ERROR_OK)
        return false;
    decoded->handler = choice.session;
    return true;
}

enum error auth_handlers_from_node(struct auth *auth, struct node *node,
                                   const struct message *message)
{
    struct authenticate decoded;
    outbox_wipe_input(auth->env.context->outbox);
    enum error error = schema_decode(&authenticate_schema, message->fields, &decoded);
    if (error != ERROR_OK)
        return error;
    if (decoded.name.bytes == 0 || decoded.timeout_ms == 0)
        return ERROR_INVALID_MESSAGE;
    uint64_t number = message->correlation;
    if (auth_requests_of_origin(auth->pending, node->instance, number) != NULL)
        return ERROR_OK; /* a duplicate frame */
    if (!select_local(auth, &decoded) || login_slots_submit(auth, node->instance, number, &decoded,
                                                            message->body, expire_request) == NULL)
        reply_to_node(auth, node->instance, number, lost, (struct span){0});
    return ERROR_OK;
}

/* ---- decisions ---- */

/* Records what a decision shows about its handler. */
static void record_decision(struct auth *auth, const struct login *login,
                            const struct decision *decision)
{
    struct handler_queue *queue = &auth->queues[login->rule];
    bool is_failure = decision->code == DECISION_DENY && decision->retry != DECISION_RETRY_NEVER;
    handler_health_answered(&auth->requests->health, login->handler, login->handed_ns);
    handler_failures_record(&auth->requests->failures, login->handler, login->path_key, is_failure,
                            login->handed_ns);
    if (!is_failure)
        queue->latency_ns = (3 * queue->latency_ns + decision->latency_ms * MS_NS) / 4;
}

static void apply_decision(struct auth *auth, struct login *login, const struct decision *decision,
                           struct login_result *result)
{
    enum decision_code code = (enum decision_code)decision->code;
    struct handler_window *window = login->window;
    leave_window(login);
    if (window != NULL)
        handler_queue_apply_report(window, decision, auth->env.context->now_ns);
    if (code == DECISION_LOST && decision->is_returned) {
        login->tries--;
        enqueue_login(auth, login);
        return;
    }
    login->excluded = login->handler;
    login->excluded_at = login->node;
    if (code != DECISION_LOST) {
        login->is_postponed = false;
        record_decision(auth, login, decision);
    }
    switch (code) {
    case DECISION_ALLOW:
        auth_allowed(auth, login, result);
        break;
    case DECISION_DENY:
        auth_denied(auth, login, decision->retry);
        break;
    case DECISION_ABSTAIN:
        auth_abstained(auth, login);
        break;
    case DECISION_LOST:
        auth_lost(auth, login);
        break;
    }
}

/* Reads DECISION. After ERROR_OK its code is at most code_max; for ALLOW the grant is filled in. */
static enum error read_decision(const struct message *message, struct span claimed,
                                enum decision_code code_max, struct decision *decision,
                                struct login_result *result)
{
    enum error error = schema_decode(&decision_schema, message->fields, decision);
    if (error != ERROR_OK)
        return error;
    if (decision->code < DECISION_ALLOW || decision->code > (unsigned)code_max)
        return ERROR_INVALID_MESSAGE;
    if (decision->code != DECISION_ALLOW)
        return ERROR_OK;
    error = login_result_read(result, message->body, claimed);
    if (error == ERROR_OK)
        error = login_result_set_claims(result, decision->claims, "");
    result->has_end = decision->lasts_ms > 0;
    if (result->has_end)
        result->left_ms =
            (int64_t)(decision->lasts_ms <= INT64_MAX ? decision->lasts_ms - 1 : INT64_MAX);
    return error;
}

static void count_late(struct auth *auth)
{
    count(auth->env.context, COUNTER_authentication_answers_late);
}

/* Ends a request, and passes the decision to its login, with a report on the handler. */
static void answer_request(struct auth *auth, struct auth_request *request,
                           struct decision *decision, struct span properties,
                           struct login_result *result)
{
    uint64_t origin = request->origin, number = request->number;
    const struct login_slots *slots = request->slots;
    login_slots_end(auth, request, ERROR_OK);
    login_slots_report(auth, slots, decision);
    if (origin != 0) {
        reply_to_node(auth, origin, number, *decision, properties);
        return;
    }
    struct login *login = pending_logins_of_number(auth->logins, number);
    require(login != NULL && login->state == LOGIN_AT_SESSION); /* AT1 */
    uint32_t rule = login->rule;
    apply_decision(auth, login, decision, result);
    serve_queue(auth, rule);
}

enum error auth_handlers_decision_from_session(struct auth *auth, const struct session *session,
                                               const struct message *message)
{
    struct login_result result;
    struct decision decision;
    struct auth_request *request = auth_requests_of_number(auth->pending, message->correlation);
    bool is_its =
        request != NULL && request->handler == session->slot && request->state != AUTH_REQUEST_HELD;
    bool is_pending = is_its && auth_requests_has_login(request);
    struct login *login = is_pending && request->origin == 0
                              ? pending_logins_of_number(auth->logins, request->number)
                              : NULL;
    struct span claimed = {0};
    if (login != NULL)
        claimed = span_of(login->principal, login->principal_bytes);
    enum error error = read_decision(message, claimed, DECISION_ABSTAIN, &decision, &result);
    if (error != ERROR_OK)
        return error;
    decision.is_returned = false; /* only a node may set it */
    if (is_pending)
        answer_request(auth, request, &decision,
                       decision.code == DECISION_ALLOW ? message->body : (struct span){0}, &result);
    else
        count_late(auth);
    if (is_its && !is_pending)
        login_slots_answered(auth, request);
    return ERROR_OK;
}

enum error auth_handlers_decision_from_node(struct auth *auth, const struct node *node,
                                            const struct message *message)
{
    struct login_result result;
    struct decision decision;
    struct login *login = pending_logins_of_number(auth->logins, message->correlation);
    bool is_pending =
        login != NULL && login->state == LOGIN_AT_NODE && login->node == node->instance;
    struct span claimed =
        is_pending ? span_of(login->principal, login->principal_bytes) : (struct span){0};
    enum error error = read_decision(message, claimed, DECISION_LOST, &decision, &result);
    if (error != ERROR_OK)
        return error;
    if (!is_pending) {
        count_late(auth);
        return ERROR_OK;
    }
    uint32_t rule = login->rule;
    apply_decision(auth, login, &decision, &result);
    serve_queue(auth, rule);
    return ERROR_OK;
}

/* ---- losses ---- */

/* Ends a request whose handler is lost. The login's node tries another one. */
static void lose_request(struct auth *auth, struct auth_request *request)
{
    uint64_t origin = request->origin, number = request->number;
    login_slots_end(auth, request, ERROR_HANDLER_LOST);
    if (origin != 0) {
        reply_to_node(auth, origin, number, lost, (struct span){0});
        return;
    }
    struct login *login = pending_logins_of_number(auth->logins, number);
    require(login != NULL && login->state == LOGIN_AT_SESSION); /* AT1 */
    apply_decision(auth, login, &lost, NULL);
}

/* Returns whether a connected handler has the same name. */
static bool has_other_handler(struct auth *auth, const struct auth_request *request)
{
    const struct local_handler *local_handler =
        local_handlers_of_number(auth->requests->local_handlers, request->local_handler);
    return local_handler != NULL &&
           auth_handlers_is_available(auth, local_handlers_path(local_handler));
}

bool auth_handlers_is_available(struct auth *auth, struct span name)
{
    return handler_select_has_connected(auth->requests, HANDLER_AUTHENTICATION, name);
}

void auth_handlers_connection_lost(struct auth *auth, const struct session *session)
{
    struct auth_request *request = NULL;
    login_slots_connection_lost(auth, session);
    if (auth_requests_of_handler(auth->pending, session->slot) == NULL)
        return;
    while ((request = auth_requests_next(auth->pending, request)) != NULL) {
        if (request->handler == session->slot && has_other_handler(auth, request))
            lose_request(auth, request);
    }
}

void auth_handlers_session_ended(struct auth *auth, const struct session *session)
{
    struct auth_request *request;
    login_slots_connection_lost(auth, session);
    while ((request = auth_requests_of_handler(auth->pending, session->slot)) != NULL)
        lose_request(auth, request);
}

static bool may_decide(const struct auth *auth, const struct session *session)
{
    return sessions_is_permitted(auth->env.sessions, session, PERMISSION_AUTHENTICATE,
                                 (struct span){0});
}

void auth_handlers_permissions_changed(struct auth *auth, const struct session *session)
{
    struct auth_request *request = NULL;
    if (session != NULL && !may_decide(auth, session))
        auth_handlers_session_ended(auth, session);
    while (session == NULL && (request = auth_requests_next(auth->pending, request)) != NULL) {
        if (!may_decide(auth, sessions_at(auth->env.sessions, request->handler)))
            lose_request(auth, request);
    }
}

void auth_handlers_link_lost(struct auth *auth, uint64_t instance)
{
    struct login *login = NULL;
    while ((login = pending_logins_next(auth->logins, login)) != NULL) {
        if (login->state == LOGIN_AT_NODE && login->node == instance)
            apply_decision(auth, login, &lost, NULL);
    }
}

void auth_handlers_node_gone(struct auth *auth, uint64_t instance)
{
    struct auth_request *request = NULL;
    lost_handlers_node_gone(&auth->lost, instance);
    auth_handlers_link_lost(auth, instance);
    while ((request = auth_requests_next(auth->pending, request)) != NULL) {
        if (request->origin == instance)
            drop_request(auth, request);
    }
}

static void expire_request(struct deadline *due)
{
    struct auth *auth = due->owner;
    struct auth_request *request = CONTAINER_OF(due, struct auth_request, deadline);
    if (request->state == AUTH_REQUEST_HELD) {
        struct decision returned = {.code = DECISION_LOST, .is_returned = true};
        answer_request(auth, request, &returned, (struct span){0}, NULL);
        return;
    }
    if (request->origin != 0) { /* its node has the same deadline */
        drop_request(auth, request);
        return;
    }
    struct login *login = pending_logins_of_number(auth->logins, request->number);
    require(login != NULL && login->state == LOGIN_AT_SESSION); /* AT1 */
    auth_due(auth, login);
}
