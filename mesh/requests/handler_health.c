/* handler_health.c - a handler's silence is the time since its last answer during which a request
 * waited for it. Idle time does not count. Neither does a request that is older than the last
 * answer, because a healthy handler may hold one request for minutes while it serves the others. */
#include "mesh/requests/handler_health.h"

#include "mesh/sessions/client_events.h"
#include "proto/kind.h"

/* The silence after which a handler is unresponsive if a caller has given up. It is less than the
 * default timeout of an authentication step, so that one failed login is enough. */
#define SILENCE_ABANDONED_NS (1500 * MS_NS)

/* The same while its callers still wait, unless twice its recent latency is longer. */
#define SILENCE_WAITING_NS (3000 * MS_NS)

/* A trial puts a real request at risk, so the interval doubles after each. */
#define TRIAL_NS (5000 * MS_NS)
#define TRIAL_NS_MAX (30000 * MS_NS)

/* The pace is the mean over a window, per PACE_NS, and the peak is the window's best PACE_NS. */
#define PACE_NS (5 * MS_NS)
#define PACE_WINDOW_NS (25 * MS_NS)

#define SCAN_NS (500 * MS_NS)
#define UNUSED_NS (300000 * MS_NS) /* the longest timeout of a request */

enum {
    RECORDS_MAX = 1 << 18, /* 36 MiB; further handlers count as healthy */
    LATENCY_DECAY = 16,    /* each answer lowers the recent maximum by this fraction */
    MEAN_WEIGHT = 16,      /* and makes up this fraction of the mean */
};

struct health_record {
    struct session_id session;
    uint32_t number;
    uint64_t answered_ns;
    uint64_t latency_ns;             /* decaying maximum */
    uint64_t mean_ns;                /* moving average of the latency */
    uint64_t silence_ns, updated_ns; /* the silence is counted up to updated_ns */
    uint64_t tried_ns, interval_ns;  /* of trials; interval 0: the handler is healthy */
    uint64_t window_ns;              /* when counting `answers` began */
    uint32_t answers, pace;
    uint64_t burst_ns; /* when counting `burst` began */
    uint32_t burst, window_peak,
        peak;            /* answers since then; the most of this window, and the last */
    uint64_t excused_ns; /* when an abandoned job last did not count */
};

void handler_health_init(struct handler_health *health, const struct service_env *env)
{
    struct context *context = env->context;
    *health = (struct handler_health){.env = env};
    slots_init(&health->records, &context->memory);
    hashmap_init_trusted(&health->by_session, &context->memory, MEMORY_TABLES, context->instance);
}

static void free_record(struct handler_health *health, struct health_record *record)
{
    health->unresponsive -= record->interval_ns > 0;
    health->last = NULL;
    (void)hashmap_remove(&health->by_session, hashmap_key_of_id(record->session));
    slots_remove(&health->records, record->number);
    memory_free(&health->env->context->memory, MEMORY_TABLES, record, sizeof *record);
}

static void prune_records(struct handler_health *health, uint64_t unused_ns)
{
    struct health_record *record;
    uint32_t cursor = 0;
    while ((record = slots_next(&health->records, &cursor)) != NULL) {
        if (health->env->context->now_ns - record->updated_ns >= unused_ns)
            free_record(health, record);
    }
}

void handler_health_clear(struct handler_health *health)
{
    prune_records(health, 0);
    slots_clear(&health->records);
    hashmap_clear(&health->by_session);
}

static void prune_if_due(struct handler_health *health)
{
    if (health->env->context->now_ns < health->prune_ns)
        return;
    health->prune_ns = health->env->context->now_ns + UNUSED_NS;
    prune_records(health, UNUSED_NS);
}

static struct health_record *find_record(const struct handler_health *health,
                                         struct session_id session)
{
    uint32_t number = hashmap_get(&health->by_session, hashmap_key_of_id(session));
    return number == HASHMAP_NONE ? NULL : slots_get(&health->records, number);
}

__attribute__((noinline)) static struct health_record *
find_or_add_record(struct handler_health *health, struct session_id session)
{
    struct memory *memory = &health->env->context->memory;
    struct health_record *record = find_record(health, session);
    if (record != NULL)
        return record;
    prune_if_due(health);
    if (health->records.count < RECORDS_MAX)
        record = memory_new(memory, MEMORY_TABLES, sizeof *record);
    if (record == NULL || !slots_add(&health->records, record, &record->number)) {
        memory_free(memory, MEMORY_TABLES, record, sizeof *record);
        return NULL;
    }
    record->session = session;
    if (hashmap_put(&health->by_session, hashmap_key_of_id(session), record->number))
        return record;
    free_record(health, record);
    return NULL;
}

/* Returns the handler's record, which may be new; NULL at the limit or without memory. */
static struct health_record *get_record(struct handler_health *health, struct session_id session)
{
    if (health->last == NULL || !session_id_equal(health->last->session, session))
        health->last = find_or_add_record(health, session);
    return health->last;
}

static void log_change(const struct handler_health *health, const struct health_record *record,
                       enum mesh_notice_code code)
{
    const struct service_env *env = health->env;
    bool is_down;
    const struct node *node =
        peers_find(env->peers, directory_find_session(env->directory, record->session, &is_down));
    struct span texts[3] = {node == NULL ? span_of(NULL, 0) : peers_name(node)}, path;
    enum handler_kind kind;
    struct handler_cursor cursor = {0};
    while (directory_handler_of_session(env->directory, record->session, &cursor, &kind, &path)) {
        if (kind == HANDLER_REQUEST || kind == HANDLER_AUTHENTICATION)
            texts[1] = path;
    }
    if (code == NOTICE_HANDLER_UNRESPONSIVE)
        texts[2] = span_text("it answers no requests, so other handlers are preferred");
    client_events_log(env->sessions, sessions_find(env->sessions, record->session), code,
                      (uint64_t[4]){record->session.instance, record->session.serial}, texts);
}

void handler_health_answered(struct handler_health *health, struct session_id handler,
                             uint64_t sent_ns)
{
    handler_health_served(health, handler, sent_ns, 0);
}

/* The mean would underrate a fast handler that this node uses only now and then, as each node of a
 * large cluster does. The peak lasts for two windows, or two round trips if those are longer. */
uint32_t handler_health_peak(const struct handler_health *health, struct session_id handler)
{
    const struct health_record *record = find_record(health, handler);
    if (record == nullptr)
        return 0;
    uint64_t period_ns = record->latency_ns > PACE_WINDOW_NS ? record->latency_ns : PACE_WINDOW_NS;
    return health->env->context->now_ns - record->window_ns < 2 * period_ns ? record->peak : 0;
}

bool handler_health_outruns(const struct handler_health *health, struct session_id handler,
                            uint32_t pace_min, struct session_id other)
{
    const struct health_record *own = find_record(health, handler);
    const struct health_record *others = find_record(health, other);
    if (own == NULL || others == NULL || own->pace < pace_min)
        return false;
    uint64_t limit_ns = others->mean_ns * 2 / 3;
    return own->mean_ns < limit_ns && health->env->context->now_ns - own->answered_ns < limit_ns;
}

void handler_health_served(struct handler_health *health, struct session_id handler,
                           uint64_t sent_ns, uint32_t count)
{
    struct health_record *record = get_record(health, handler);
    uint64_t now_ns = health->env->context->now_ns;
    if (record == NULL)
        return;
    record->answers += count;
    if (record->answered_ns == now_ns) {
        record->burst += count;
        return;
    }
    if (now_ns - record->burst_ns >= PACE_NS) {
        record->window_peak =
            record->burst > record->window_peak ? record->burst : record->window_peak;
        record->burst = 0;
        record->burst_ns = now_ns;
    }
    record->burst += count;
    if (now_ns - record->window_ns >= PACE_WINDOW_NS) {
        /* After a long pause, the handler may no longer be as fast. */
        bool is_recent = now_ns - record->answered_ns < PACE_WINDOW_NS + 2 * record->latency_ns;
        record->peak = is_recent ? record->window_peak : 0;
        record->window_peak = 0;
        record->pace = (uint32_t)(record->answers * PACE_NS / (now_ns - record->window_ns));
        record->answers = 0;
        record->window_ns = now_ns;
    }
    record->answered_ns = record->updated_ns = now_ns;
    record->silence_ns = 0;
    record->mean_ns = (record->mean_ns * (MEAN_WEIGHT - 1) + now_ns - sent_ns) / MEAN_WEIGHT;
    record->latency_ns -= record->latency_ns / LATENCY_DECAY;
    if (now_ns - sent_ns > record->latency_ns)
        record->latency_ns = now_ns - sent_ns;
    if (record->interval_ns == 0)
        return;
    record->interval_ns = 0;
    health->unresponsive--;
    log_change(health, record, NOTICE_HANDLER_RECOVERED);
}

/* Sets the time of the next trial. A local handler is also pinged, because a trial is pointless
 * while its whole process hangs. */
static void schedule_trial(struct handler_health *health, struct health_record *record,
                           uint64_t interval_ns)
{
    struct session *session = sessions_find(health->env->sessions, record->session);
    record->tried_ns = health->env->context->now_ns;
    record->interval_ns = interval_ns < TRIAL_NS_MAX ? interval_ns : TRIAL_NS_MAX;
    if (session != NULL) /* sessions_send could close it in the middle of a selection */
        (void)send_queue_send(&session->outbound,
                              &(struct outgoing){.kind = KIND_PING, .is_urgent = true});
}

/* Adds the wait of one request to the silence. Overlapping waits count once. */
static void add_silence(struct handler_health *health, struct session_id handler, uint64_t sent_ns,
                        bool is_abandoned)
{
    struct context *context = health->env->context;
    struct health_record *record = get_record(health, handler);
    /* A caller that gives up sooner than the handler has lately needed shows nothing. */
    if (record == NULL || sent_ns < record->answered_ns ||
        (is_abandoned && context->now_ns - sent_ns < record->mean_ns))
        return;
    record->silence_ns +=
        context->now_ns - (sent_ns > record->updated_ns ? sent_ns : record->updated_ns);
    record->updated_ns = context->now_ns;
    bool is_unresponsive = is_abandoned ? record->silence_ns >= SILENCE_ABANDONED_NS
                                        : record->silence_ns >= SILENCE_WAITING_NS &&
                                              record->silence_ns >= 2 * record->latency_ns;
    if (!is_unresponsive || record->interval_ns > 0)
        return;
    health->unresponsive++;
    count(context, COUNTER_handlers_unresponsive);
    log_change(health, record, NOTICE_HANDLER_UNRESPONSIVE);
    schedule_trial(health, record, TRIAL_NS);
}

void handler_health_abandoned(struct handler_health *health, struct session_id handler,
                              uint64_t sent_ns)
{
    add_silence(health, handler, sent_ns, true);
}

void handler_health_job_abandoned(struct handler_health *health, struct session_id handler,
                                  uint64_t sent_ns)
{
    struct health_record *record = get_record(health, handler);
    if (record != NULL && record->excused_ns <= record->answered_ns)
        record->excused_ns = health->env->context->now_ns;
    else
        add_silence(health, handler, sent_ns, true);
}

void handler_health_scan(struct handler_health *health, struct inflight_table *table)
{
    uint64_t now_ns = health->env->context->now_ns;
    if (now_ns < health->scan_ns)
        return;
    health->scan_ns = now_ns + SCAN_NS;
    prune_if_due(health);
    for (uint32_t slot = 0; slot < inflight_used(table); slot++) {
        const struct inflight *inflight = inflight_at(table, slot);
        /* A handler with a concurrency runs long jobs, and cannot attract many while it hangs. */
        if (handler_health_applies(inflight) && !inflight->selection.is_limited &&
            now_ns - inflight->handed_ns >= SCAN_NS)
            add_silence(health, inflight->handler, inflight->handed_ns, false);
    }
}

static struct health_record *find_unresponsive(const struct handler_health *health,
                                               struct session_id handler)
{
    struct health_record *record = find_record(health, handler);
    return record != NULL && record->interval_ns > 0 ? record : NULL;
}

static bool is_trial_due(const struct handler_health *health, const struct health_record *record)
{
    const struct session *session = sessions_find(health->env->sessions, record->session);
    return health->env->context->now_ns - record->tried_ns >= record->interval_ns &&
           (session == NULL || session->last_seen_ns >= record->tried_ns);
}

bool handler_health_is_avoided(const struct handler_health *health, struct session_id handler)
{
    const struct health_record *record = find_unresponsive(health, handler);
    return record != NULL && !is_trial_due(health, record);
}

bool handler_health_begin_trial(struct handler_health *health, struct session_id handler)
{
    struct health_record *record = find_unresponsive(health, handler);
    if (record == NULL || !is_trial_due(health, record))
        return false;
    schedule_trial(health, record, 2 * record->interval_ns);
    return true;
}
