/* login_slots.c - limits the concurrent logins of each local authentication handler.
 *
 * (LS1) a request is in `held` of its record if it is HELD, and otherwise in `running`
 * (LS2) a record outlasts its registration until its last request has ended */
#include "mesh/auth/login_slots.h"

#include "mesh/auth/handler_pace.h"
#include "mesh/queue/outbox.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/local_handlers.h"

/* How long a login waits here before its node looks for a free handler again. */
#define HOLD_NS (20 * MS_NS)

/* A node shares the limit for one to two such periods after its last login. */
#define ORIGINS_NS (1000 * MS_NS)

struct login_slots {
    struct list_node link;
    uint64_t registration; /* its local_handlers_number */
    uint32_t session;      /* slot */
    uint16_t concurrency;
    struct list held, running;
    struct handler_pace pace;
    uint64_t origins[2], origins_ns; /* a bit for each node's hash, in this period and the last */
};

struct held_login {
    size_t bytes; /* of this block */
    struct authenticate fields;
    struct span properties;
    uint8_t data[];
};

static uint64_t step_timeout_ns(const struct auth *auth)
{
    return auth->env.context->config->auth_step_timeout_ms * MS_NS;
}

static struct local_handler *registration_of(const struct auth *auth,
                                             const struct login_slots *slots)
{
    return local_handlers_of_number(auth->requests->local_handlers, slots->registration);
}

static struct login_slots *next_slots(const struct auth *auth, const struct login_slots *after)
{
    return LIST_ITEM(after == NULL ? auth->slots.first : after->link.next, struct login_slots,
                     link);
}

static void free_slots(struct auth *auth, struct login_slots *slots)
{
    list_remove(&auth->slots, &slots->link);
    memory_free(&auth->env.context->memory, MEMORY_TABLES, slots, sizeof *slots);
}

static const struct local_handler *find_registration(const struct auth *auth,
                                                     struct session_id handler, struct span name)
{
    const struct session *session = sessions_find(auth->env.sessions, handler);
    return session == NULL ? NULL
                           : local_handlers_find_above(auth->requests->local_handlers,
                                                       session->slot, HANDLER_AUTHENTICATION, name);
}

struct login_slots *login_slots_find(const struct auth *auth, struct session_id handler,
                                     struct span name)
{
    const struct local_handler *registration = find_registration(auth, handler, name);
    struct login_slots *slots = NULL;
    while (registration != NULL && (slots = next_slots(auth, slots)) != NULL) {
        if (slots->registration == local_handlers_number(registration))
            break;
    }
    return slots;
}

/* Adds a record, and frees those whose registration has ended (LS2). */
static struct login_slots *add_slots(struct auth *auth, struct session_id handler, struct span name)
{
    const struct local_handler *registration = find_registration(auth, handler, name);
    for (struct login_slots *next, *at = next_slots(auth, NULL); at != NULL; at = next) {
        next = next_slots(auth, at);
        if (at->held.count + at->running.count == 0 && registration_of(auth, at) == NULL)
            free_slots(auth, at);
    }
    if (registration == NULL)
        return NULL;
    struct login_slots *slots =
        memory_new(&auth->env.context->memory, MEMORY_TABLES, sizeof *slots);
    if (slots == NULL)
        return NULL;
    *slots = (struct login_slots){.registration = local_handlers_number(registration),
                                  .session = registration->session,
                                  .concurrency = registration->concurrency};
    list_append(&auth->slots, &slots->link);
    return slots;
}

/* ---- limits ---- */

bool login_slots_is_full(const struct auth *auth, const struct login_slots *slots, uint64_t ends_ns)
{
    uint64_t now_ns = auth->env.context->now_ns, timeout_ns = step_timeout_ns(auth);
    if (slots->concurrency > 0 && slots->running.count >= slots->concurrency)
        return true;
    uint64_t patience_ns = handler_pace_patience_ns(&slots->pace, timeout_ns, now_ns);
    return (patience_ns == 0 || ends_ns + patience_ns > now_ns + timeout_ns) &&
           slots->running.count >= handler_pace_limit(&slots->pace, timeout_ns, now_ns);
}

static void record_origin(struct login_slots *slots, uint64_t origin, uint64_t now_ns)
{
    if (now_ns - slots->origins_ns >= ORIGINS_NS) {
        slots->origins[1] = now_ns - slots->origins_ns < 2 * ORIGINS_NS ? slots->origins[0] : 0;
        slots->origins[0] = 0;
        slots->origins_ns = now_ns;
    }
    slots->origins[0] |= UINT64_C(1) << (origin * UINT64_C(0x9e3779b97f4a7c15) >> 58);
}

void login_slots_report(const struct auth *auth, const struct login_slots *slots,
                        struct decision *decision)
{
    uint64_t now_ns = auth->env.context->now_ns, timeout_ns = step_timeout_ns(auth);
    uint32_t nodes = 0;
    for (uint64_t bits = slots->origins[0] | slots->origins[1]; bits != 0; bits &= bits - 1)
        nodes++;
    uint32_t limit = handler_pace_limit(&slots->pace, timeout_ns, now_ns);
    uint64_t patience_ns = handler_pace_patience_ns(&slots->pace, timeout_ns, now_ns);
    uint64_t latency_ns = handler_pace_latency_ns(&slots->pace, slots->running.count + 1, now_ns);
    decision->window = (uint16_t)(nodes > 1 ? (limit + nodes - 1) / nodes : limit);
    decision->concurrency = slots->concurrency;
    decision->latency_ms = (uint32_t)((latency_ns < timeout_ns ? latency_ns : timeout_ns) / MS_NS);
    decision->patience_ms = (uint32_t)((patience_ns + MS_NS - 1) / MS_NS);
}

/* ---- sending and holding ---- */

static bool send_request(struct auth *auth, struct auth_request *request,
                         const struct authenticate *login, struct span properties)
{
    struct context *context = auth->env.context;
    struct login_slots *slots = request->slots;
    struct session *session = sessions_at(auth->env.sessions, request->handler);
    struct local_handler *registration = registration_of(auth, slots);
    if (registration == NULL || !sessions_is_attached(session) ||
        request->ends_ns < context->now_ns + MS_NS ||
        !dispatch_has_space(auth->requests, session, login->credentials.bytes + properties.bytes))
        return false;
    struct authenticate fields = *login;
    fields.handler = (struct session_id){0};
    fields.timeout_ms = (uint32_t)((request->ends_ns - context->now_ns) / MS_NS);
    const struct outgoing message =
        auth_requests_message(records_number(request), &fields, properties);
    if (send_queue_send(&session->outbound, &message) != ERROR_OK)
        return false;
    count(context, COUNTER_authenticators_asked);
    local_handlers_began(registration, 1);
    list_remove(&slots->held, &request->slot_link);
    list_append(&slots->running, &request->slot_link);
    request->state = AUTH_REQUEST_SENT;
    request->load = slots->running.count;
    request->sent_ns = context->now_ns;
    timer_wheel_set(context->deadlines, &request->deadline, request->ends_ns);
    return true;
}

static struct span append_copy(uint8_t **next, struct span from)
{
    struct span copy = span_of(*next, from.bytes);
    if (from.bytes > 0)
        memcpy(*next, from.data, from.bytes);
    *next += from.bytes;
    return copy;
}

static bool hold_request(struct auth *auth, struct auth_request *request,
                         const struct authenticate *login, struct span properties)
{
    struct context *context = auth->env.context;
    size_t bytes = sizeof(struct held_login) + login->name.bytes + login->principal.bytes +
                   login->credentials.bytes + properties.bytes;
    struct held_login *copy = memory_new(&context->memory, MEMORY_TABLES, bytes);
    if (copy == NULL)
        return false;
    uint8_t *next = copy->data;
    copy->bytes = bytes;
    copy->fields = *login;
    copy->fields.name = append_copy(&next, login->name);
    copy->fields.principal = append_copy(&next, login->principal);
    copy->fields.credentials = append_copy(&next, login->credentials);
    copy->properties = append_copy(&next, properties);
    request->copy = copy;
    struct list_node *before = request->slots->held.last;
    while (before != NULL &&
           CONTAINER_OF(before, struct auth_request, slot_link)->ends_ns > request->ends_ns)
        before = before->previous;
    list_insert_after(&request->slots->held, before, &request->slot_link);
    if (context->now_ns + HOLD_NS < request->ends_ns)
        context_set_timer(context, &request->deadline, HOLD_NS);
    return true;
}

static void free_copy(struct auth *auth, struct auth_request *request)
{
    if (request->copy == NULL)
        return;
    size_t bytes = request->copy->bytes;
    outbox_wipe_bytes(request->copy->data, bytes - sizeof *request->copy);
    memory_free(&auth->env.context->memory, MEMORY_TABLES, request->copy, bytes);
    request->copy = NULL;
}

/* Fills the free slots. A login that cannot be sent stays until its hold ends. */
static void send_held(struct auth *auth, struct login_slots *slots)
{
    while (slots->held.count > 0) {
        struct auth_request *request =
            CONTAINER_OF(slots->held.first, struct auth_request, slot_link);
        if (login_slots_is_full(auth, slots, request->ends_ns) ||
            !sessions_is_permitted(auth->env.sessions,
                                   sessions_at(auth->env.sessions, request->handler),
                                   PERMISSION_AUTHENTICATE, (struct span){0}))
            return;
        require(request->copy != NULL); /* it is freed only after the request has left `held` */
        /* The queue encodes the fields at once, but borrows the body until the pull ends. */
        struct span properties = arena_copy(&auth->env.context->scratch, request->copy->properties);
        if (properties.data == NULL ||
            !send_request(auth, request, &request->copy->fields, properties))
            return;
        free_copy(auth, request);
    }
}

struct auth_request *login_slots_submit(struct auth *auth, uint64_t origin, uint64_t number,
                                        const struct authenticate *login, struct span properties,
                                        deadline_fn *expire)
{
    struct context *context = auth->env.context;
    struct login_slots *slots = login_slots_find(auth, login->handler, login->name);
    if (slots == NULL && (slots = add_slots(auth, login->handler, login->name)) == NULL)
        return NULL;
    struct auth_request *request =
        auth_requests_add(auth->pending, origin, number, slots->session,
                          context->now_ns + login->timeout_ms * MS_NS, deadline_make(expire, auth));
    if (request == NULL)
        return NULL;
    request->slots = slots;
    request->local_handler = slots->registration;
    record_origin(slots, origin, context->now_ns);
    if (login_slots_is_full(auth, slots, request->ends_ns)
            ? hold_request(auth, request, login, properties)
            : send_request(auth, request, login, properties))
        return request;
    auth_requests_release(auth->pending, request);
    return NULL;
}

/* ---- the end of a request ---- */

static void release_request(struct auth *auth, struct auth_request *request)
{
    struct login_slots *slots = request->slots;
    list_remove(request->state == AUTH_REQUEST_HELD ? &slots->held : &slots->running,
                &request->slot_link);
    free_copy(auth, request);
    auth_requests_release(auth->pending, request);
}

/* Handles the deadline of a request that is ABANDONED, or the end of the grace of an OVERDUE one.
 * Only a handler with `concurrency` has promised to answer after the deadline. */
static void expire_abandoned(struct deadline *due)
{
    struct auth *auth = due->owner;
    struct context *context = auth->env.context;
    struct auth_request *request = CONTAINER_OF(due, struct auth_request, deadline);
    struct login_slots *slots = request->slots;
    if (request->state == AUTH_REQUEST_ABANDONED)
        handler_pace_timed_out(&slots->pace, request->load, step_timeout_ns(auth), context->now_ns);
    if (request->state == AUTH_REQUEST_ABANDONED && slots->concurrency > 0 &&
        auth_requests_has_spare(auth->pending)) {
        request->state = AUTH_REQUEST_OVERDUE;
        context_set_timer(context, due, REGISTRATION_SLOT_GRACE_MS * MS_NS);
        return;
    }
    release_request(auth, request);
    send_held(auth, slots);
}

void login_slots_end(struct auth *auth, struct auth_request *request, enum error outcome)
{
    struct login_slots *slots = request->slots;
    struct local_handler *registration = registration_of(auth, slots);
    uint64_t took_ns = auth->env.context->now_ns - request->sent_ns;
    bool is_sent = request->state == AUTH_REQUEST_SENT;
    if (is_sent && registration != NULL)
        local_handlers_ended(auth->requests->local_handlers, registration, 1, outcome,
                             (struct span){0}, took_ns);
    if (is_sent && outcome == ERROR_OK) {
        login_slots_answered(auth, request);
    } else if (is_sent && (outcome == ERROR_TIMEOUT || (outcome == ERROR_CANCELLED &&
                                                        auth_requests_has_spare(auth->pending)))) {
        auth_requests_abandon(auth->pending, request);
        request->deadline.expire = expire_abandoned;
        if (outcome == ERROR_TIMEOUT)
            expire_abandoned(&request->deadline);
    } else {
        release_request(auth, request);
    }
}

void login_slots_answered(struct auth *auth, struct auth_request *request)
{
    struct login_slots *slots = request->slots;
    if (request->state != AUTH_REQUEST_OVERDUE)
        handler_pace_decided(&slots->pace, request->load,
                             auth->env.context->now_ns - request->sent_ns);
    release_request(auth, request);
    send_held(auth, slots);
}

void login_slots_connection_lost(struct auth *auth, const struct session *session)
{
    for (struct login_slots *slots = NULL; (slots = next_slots(auth, slots)) != NULL;) {
        struct list_node *next = slots->session == session->slot ? slots->running.first : NULL;
        while (next != NULL) {
            struct auth_request *request = CONTAINER_OF(next, struct auth_request, slot_link);
            next = next->next;
            if (!auth_requests_has_login(request))
                release_request(auth, request);
        }
    }
}

void login_slots_clear(struct auth *auth)
{
    struct login_slots *slots;
    while ((slots = next_slots(auth, NULL)) != NULL) {
        while (slots->held.count > 0)
            release_request(auth, CONTAINER_OF(slots->held.first, struct auth_request, slot_link));
        free_slots(auth, slots);
    }
}
