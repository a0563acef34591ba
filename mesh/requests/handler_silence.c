/* handler_silence.c - examines the watched sessions twice a second. The wait for a PONG is counted
 * in these ticks, so that a pause of this node does not make its workers look silent. */
#include "mesh/requests/handler_silence.h"

#include "mesh/requests/handler_listing.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/keepalive.h"
#include "proto/kind.h"

enum {
    TICK_MS = 500,
    SILENT_TICKS = 10, /* longer than garbage collections and retransmissions */
    JOB_MS = 250,      /* a job that is answered sooner causes no PING */
    OVERTAKE_MS = 250, /* a job that follows a PING so closely may be read together with it */
    /* An idle worker is pinged after this time. Above 500 of them, the interval grows, so that a
     * node sends 250 such PINGs per second at most. */
    IDLE_MS = 2000,
    IDLE_MS_PER_WATCH = 4,
    IDLE_WATCHES_MAX = 4096, /* beyond these, the interval would approach the heartbeat's */
};

enum silence_state : uint8_t { SILENCE_ALIVE, SILENCE_PINGED, SILENCE_SILENT };

struct silence_watch {
    struct session_id id; /* the slot may have passed to another session */
    uint32_t slot;
    uint32_t ticks; /* since the PING */
    enum silence_state state;
    uint64_t pinged_ns;
    uint64_t excused_ns; /* the last deadline of the jobs that may block it */
};

/* What the requests that a session holds say about it. */
struct held_jobs {
    uint64_t first_unheard_ns; /* when it got the first one since its last frame; 0: none */
    uint64_t last_deadline_ns; /* of those that it got until a given time */
};

static struct held_jobs review_jobs(const struct requests *requests, const struct session *session,
                                    uint64_t until_ns)
{
    struct held_jobs jobs = {};
    const struct inflight *at =
        inflight_first(requests->table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, session->slot);
    while (at != nullptr) {
        uint32_t next = at->ends[INFLIGHT_HANDLER].next;
        if (at->handed_ns >= session->last_seen_ns &&
            (jobs.first_unheard_ns == 0 || at->handed_ns < jobs.first_unheard_ns))
            jobs.first_unheard_ns = at->handed_ns;
        if (at->handed_ns <= until_ns && at->deadline.at_ns > jobs.last_deadline_ns)
            jobs.last_deadline_ns = at->deadline.at_ns;
        at = next == INFLIGHT_NONE ? nullptr : inflight_at(requests->table, next);
    }
    return jobs;
}

/* Extends the excuse by the present jobs. It outlasts them, because a blocked handler does not
 * notice a cancellation. */
static void excuse_jobs(const struct requests *requests, const struct session *session,
                        struct silence_watch *watch)
{
    const struct held_jobs jobs =
        review_jobs(requests, session, watch->pinged_ns + OVERTAKE_MS * MS_NS);
    if (jobs.last_deadline_ns > watch->excused_ns)
        watch->excused_ns = jobs.last_deadline_ns;
}

static bool has_substitute(const struct requests *requests, const struct session *session)
{
    const struct local_handler *at = nullptr;
    while ((at = local_handlers_next_of(requests->local_handlers, session->slot, at)) != nullptr) {
        if (at->kind != HANDLER_REQUEST)
            continue;
        const struct handler_path *all = directory_registered_at(
            requests->env.directory, HANDLER_REQUEST, local_handlers_path(at));
        if (all != nullptr && all->count > 1)
            return true;
    }
    return false;
}

static void publish_verdict(struct requests *requests, struct session *session, bool is_silent)
{
    struct local_handlers *table = requests->local_handlers;
    struct span texts[3] = {span_text(requests->env.context->config->name)};
    const struct local_handler *at = nullptr;
    while ((at = local_handlers_next_of(table, session->slot, at)) != nullptr) {
        if (at->kind != HANDLER_REQUEST || at->is_silent == is_silent)
            continue;
        struct local_handler *handler = local_handlers_of_number(table, local_handlers_number(at));
        handler->is_silent = is_silent;
        handler_listing_update(requests, handler);
        texts[1] = local_handlers_path(handler);
    }
    if (texts[1].bytes == 0 || !sessions_is_attached(session))
        return;
    if (is_silent)
        texts[2] = span_text("it answers not even a ping, so other workers get its requests and "
                             "keys; its process may be frozen, or blocked beyond a deadline");
    client_events_log(requests->env.sessions, session,
                      is_silent ? NOTICE_HANDLER_SILENT : NOTICE_HANDLER_RECOVERED,
                      (uint64_t[4]){session->id.instance, session->id.serial}, texts);
}

static void send_ping(struct requests *requests, struct session *session,
                      struct silence_watch *watch)
{
    const struct outgoing ping = {
        .kind = KIND_PING, .correlation = HANDLER_SILENCE_PING, .is_urgent = true};
    if (send_queue_send(&session->outbound, &ping) != ERROR_OK)
        return; /* the next tick tries again */
    uint64_t now_ns = requests->env.context->now_ns;
    /* A worker that was not watched may have missed a heartbeat before it got its job. */
    uint64_t heartbeat_ns = keepalive_next_ping_ns(session) + TICK_MS * MS_NS;
    watch->state = SILENCE_PINGED;
    watch->pinged_ns = heartbeat_ns < now_ns ? heartbeat_ns : now_ns;
    watch->ticks = 0;
    watch->excused_ns = 0;
    excuse_jobs(requests, session, watch);
}

/* Pings the session if that is due. Returns false if it need not be watched any longer. */
static bool examine_alive(struct requests *requests, struct session *session,
                          struct silence_watch *watch)
{
    uint64_t now_ns = requests->env.context->now_ns, quiet_ns = now_ns - session->last_seen_ns;
    uint64_t watches = requests->silence.count;
    if (quiet_ns < JOB_MS * MS_NS)
        return true;
    uint64_t unheard_ns = review_jobs(requests, session, 0).first_unheard_ns;
    if (unheard_ns != 0) {
        if (now_ns - unheard_ns >= JOB_MS * MS_NS)
            send_ping(requests, session, watch);
        return true;
    }
    if (watches > IDLE_WATCHES_MAX)
        return false;
    if (quiet_ns < IDLE_MS * MS_NS)
        return true;
    if (!has_substitute(requests, session))
        return false;
    if (quiet_ns >= watches * IDLE_MS_PER_WATCH * MS_NS)
        send_ping(requests, session, watch);
    return true;
}

static void examine_pinged(struct requests *requests, struct session *session,
                           struct silence_watch *watch)
{
    if (++watch->ticks == 1)
        excuse_jobs(requests, session, watch);
    if (watch->ticks < SILENT_TICKS || requests->env.context->now_ns < watch->excused_ns)
        return;
    watch->state = SILENCE_SILENT;
    publish_verdict(requests, session, true);
}

/* Returns false if the session need not be watched any longer. */
static bool examine_watch(struct requests *requests, struct silence_watch *watch)
{
    struct session *session = sessions_at(requests->env.sessions, watch->slot);
    if (session->phase != SESSION_PHASE_OPEN)
        return false;
    if (!session_id_equal(session->id, watch->id))
        *watch = (struct silence_watch){.id = session->id, .slot = watch->slot};
    bool is_attached = sessions_is_attached(session);
    if (!is_attached || session->last_seen_ns >= watch->pinged_ns) {
        if (watch->state == SILENCE_SILENT)
            publish_verdict(requests, session, false);
        watch->state = SILENCE_ALIVE;
    }
    if (watch->state == SILENCE_PINGED)
        examine_pinged(requests, session, watch);
    return is_attached &&
           (watch->state != SILENCE_ALIVE || examine_alive(requests, session, watch));
}

static void examine_all(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct handler_silence *silence = &requests->silence;
    for (uint32_t i = silence->count; i-- > 0;) {
        struct silence_watch *watch = &silence->watches[i];
        if (examine_watch(requests, watch))
            continue;
        silence->is_watched[watch->slot / 64] &= ~(UINT64_C(1) << watch->slot % 64);
        *watch = silence->watches[--silence->count];
    }
    if (silence->count > 0)
        context_set_timer(requests->env.context, due, TICK_MS * MS_NS);
}

void handler_silence_add(struct handler_silence *silence, uint32_t slot)
{
    struct context *context = CONTAINER_OF(silence, struct requests, silence)->env.context;
    if (!MEMORY_GROW(&context->memory, MEMORY_TABLES, silence->watches, silence->count,
                     &silence->capacity, 64))
        return;
    silence->watches[silence->count++] = (struct silence_watch){.slot = slot};
    silence->is_watched[slot / 64] |= UINT64_C(1) << slot % 64;
    if (!timer_wheel_is_set(&silence->tick))
        context_set_timer(context, &silence->tick, TICK_MS * MS_NS);
}

static size_t bitmap_bytes(const struct requests *requests)
{
    return (sessions_capacity(requests->env.sessions) / 64 + 1) * sizeof(uint64_t);
}

bool handler_silence_init(struct requests *requests)
{
    requests->silence = (struct handler_silence){
        .is_watched =
            memory_new(&requests->env.context->memory, MEMORY_TABLES, bitmap_bytes(requests)),
        .tick = deadline_make(examine_all, requests),
    };
    return requests->silence.is_watched != nullptr;
}

void handler_silence_clear(struct requests *requests)
{
    struct context *context = requests->env.context;
    struct handler_silence *silence = &requests->silence;
    if (silence->is_watched == nullptr)
        return;
    timer_wheel_cancel(context->deadlines, &silence->tick);
    memory_free(&context->memory, MEMORY_TABLES, silence->is_watched, bitmap_bytes(requests));
    memory_free(&context->memory, MEMORY_TABLES, silence->watches,
                silence->capacity * sizeof *silence->watches);
}
