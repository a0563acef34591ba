/* handler_failures.c - detects the handlers that fail far more often than others of their path.
 * Each record has a window of its handler's last outcomes. A handler with many failures is a
 * suspect, and is avoided while the others of its path do far better, or are unknown. It is logged
 * only on the evidence of requests that the others have answered since then, because their older
 * outcomes say nothing about an outage that all of them share. */
#include "mesh/requests/handler_failures.h"

#include "mesh/sessions/client_events.h"
#include "proto/hash.h"

/* A trial puts a real request at risk, so the interval doubles after each. */
#define TRIAL_NS (2000 * MS_NS)
#define TRIAL_NS_MAX (30000 * MS_NS)

/* A suspect that has had no request for so long while another one had may have recovered. */
#define STALE_NS (5000 * MS_NS)

#define RECENT_NS (1000 * MS_NS)
#define UNUSED_NS (300000 * MS_NS)

enum {
    WINDOW = 32,
    SUSPECT_FAILURES = 5,  /* and at least a quarter of the window */
    EVIDENCE = 8,          /* outcomes of the others that a verdict needs */
    RECORDS_MAX = 1 << 17, /* 20 MiB; further handlers count as healthy */
};

enum failure_state { FAILURES_HEALTHY, FAILURES_SAMPLING, FAILURES_FAILING };

struct tally {
    uint32_t outcomes, failures;
};

/* The record without a session stands for the path, and only has `total`. */
struct failure_record {
    struct keyed_record header;
    enum failure_state state;
    bool is_counted;    /* in `suspects` */
    uint32_t window;    /* a bit for each outcome, set for a failure; the lowest is the newest */
    struct tally last;  /* of the window */
    struct tally total; /* of the path's healthy handlers; SAMPLING: its value at the start */
    uint64_t updated_ns;
    uint64_t changed_ns;            /* when it began or ceased to be avoided */
    uint64_t tried_ns, interval_ns; /* of trials */
};

void handler_failures_init(struct handler_failures *failures, const struct service_env *env)
{
    *failures = (struct handler_failures){.env = env};
    keyed_init(&failures->records, &env->context->memory, env->context->instance);
}

void handler_failures_clear(struct handler_failures *failures)
{
    keyed_clear(&failures->records);
}

uint32_t handler_failures_path_key(enum handler_kind kind, struct span path)
{
    return (uint32_t)hash_mix(hash_fnv1a(HASH_FNV1A_SEED + kind, path)) | 1;
}

static struct hashmap_key key_of(struct session_id handler, uint32_t path_key)
{
    return (struct hashmap_key){handler.instance ^ hash_mix(path_key), handler.serial};
}

static struct failure_record *find_record(const struct handler_failures *failures,
                                          struct session_id handler, uint32_t path_key)
{
    return keyed_find(&failures->records, key_of(handler, path_key));
}

static bool is_suspect(const struct failure_record *record)
{
    return record->last.failures >= SUSPECT_FAILURES &&
           4 * record->last.failures >= record->last.outcomes;
}

static void update_count(struct handler_failures *failures, struct failure_record *record)
{
    failures->suspects -= record->is_counted;
    record->is_counted = record->state != FAILURES_HEALTHY || is_suspect(record);
    failures->suspects += record->is_counted;
}

/* Removes unused records, and all of them if nothing has failed for as long. */
static void prune_if_due(struct handler_failures *failures, uint64_t now_ns)
{
    struct failure_record *record;
    if (now_ns < failures->prune_ns)
        return;
    failures->prune_ns = now_ns + UNUSED_NS;
    for (uint32_t cursor = 0; (record = keyed_next(&failures->records, &cursor)) != NULL;) {
        if (now_ns - record->updated_ns < UNUSED_NS && now_ns - failures->failed_ns < UNUSED_NS)
            continue;
        failures->suspects -= record->is_counted;
        keyed_remove(&failures->records, record);
    }
}

static struct failure_record *get_record(struct handler_failures *failures,
                                         struct session_id handler, uint32_t path_key)
{
    struct failure_record *record = find_record(failures, handler, path_key);
    if (record != NULL || keyed_count(&failures->records) == RECORDS_MAX)
        return record;
    return keyed_add(&failures->records, key_of(handler, path_key), sizeof *record);
}

/* Returns whether a success shows that the failures in the window are over. */
static bool is_fresh_start(const struct failure_record *record, uint64_t sent_ns, uint64_t now_ns)
{
    return record->state != FAILURES_HEALTHY
               ? sent_ns > record->changed_ns
               : is_suspect(record) && now_ns - record->updated_ns >= STALE_NS;
}

void handler_failures_record(struct handler_failures *failures, struct session_id handler,
                             uint32_t path_key, bool is_failure, uint64_t sent_ns)
{
    uint64_t now_ns = failures->env->context->now_ns;
    if (is_failure)
        failures->failed_ns = now_ns;
    prune_if_due(failures, now_ns);
    if (path_key == 0 || (!is_failure && keyed_count(&failures->records) == 0))
        return;
    struct failure_record *path = get_record(failures, (struct session_id){0}, path_key);
    struct failure_record *record = get_record(failures, handler, path_key);
    if (path == NULL || record == NULL)
        return;
    if (!is_failure && is_fresh_start(record, sent_ns, now_ns))
        record->window = record->last.outcomes = record->last.failures = 0;
    record->last.failures += is_failure - (record->window >> (WINDOW - 1));
    record->window = record->window << 1 | is_failure;
    record->last.outcomes += record->last.outcomes < WINDOW;
    record->updated_ns = path->updated_ns = now_ns;
    if (record->state == FAILURES_HEALTHY) {
        path->total.outcomes++;
        path->total.failures += is_failure;
    }
    update_count(failures, record);
}

/* Returns whether one failure rate is at least twice the other, plus 20 percentage points. */
static bool is_far_worse(struct tally own, struct tally others)
{
    return (uint64_t)5 * own.failures * others.outcomes >=
           ((uint64_t)10 * others.failures + others.outcomes) * own.outcomes;
}

static void log_change(const struct handler_failures *failures, const struct handler_entry *entry,
                       enum mesh_notice_code code, struct span why)
{
    const struct service_env *env = failures->env;
    const struct node *node = peers_find(env->peers, entry->instance);
    client_events_log(
        env->sessions, sessions_find(env->sessions, entry->session), code,
        (uint64_t[4]){entry->session.instance, entry->session.serial},
        (struct span[3]){node == NULL ? span_of(NULL, 0) : peers_name(node), entry->path, why});
}

static void schedule_trial(struct failure_record *record, uint64_t interval_ns, uint64_t now_ns)
{
    record->tried_ns = now_ns;
    record->interval_ns = interval_ns < TRIAL_NS_MAX ? interval_ns : TRIAL_NS_MAX;
}

/* Declares a handler FAILING if the others have done far better since it has been avoided. */
static void confirm_failing(struct handler_failures *failures, struct failure_record *record,
                            const struct handler_entry *entry, struct tally total)
{
    const struct tally since = {total.outcomes - record->total.outcomes,
                                total.failures - record->total.failures};
    struct strbuf why;
    /* Its own failures must be recent too. Otherwise a trial decides. */
    if (since.outcomes < EVIDENCE || record->updated_ns + RECENT_NS < record->changed_ns)
        return;
    record->total = total;
    if (!is_far_worse(record->last, since))
        return;
    record->state = FAILURES_FAILING;
    count(failures->env->context, COUNTER_handlers_failing);
    strbuf_start(&why, "it failed ");
    strbuf_add_number(&why, record->last.failures);
    strbuf_add(&why, " of its last ");
    strbuf_add_number(&why, record->last.outcomes);
    strbuf_add(&why, " requests, far more than the other handlers, so those are preferred");
    log_change(failures, entry, NOTICE_HANDLER_FAILING, strbuf_span(&why));
}

static void set_avoided(struct handler_failures *failures, struct failure_record *record,
                        const struct handler_entry *entry, bool is_avoided, struct tally total)
{
    uint64_t now_ns = failures->env->context->now_ns;
    if (is_avoided && record->state == FAILURES_SAMPLING)
        confirm_failing(failures, record, entry, total);
    if (is_avoided == (record->state != FAILURES_HEALTHY))
        return;
    /* A handler that fails only some requests passes its trials, so the backoff continues. */
    bool is_relapse = record->interval_ns > 0 && now_ns - record->changed_ns < TRIAL_NS_MAX;
    if (is_avoided)
        schedule_trial(record, is_relapse ? record->interval_ns : TRIAL_NS, now_ns);
    else if (record->state == FAILURES_FAILING && !is_suspect(record))
        log_change(failures, entry, NOTICE_HANDLER_RECOVERED, (struct span){0});
    record->state = is_avoided ? FAILURES_SAMPLING : FAILURES_HEALTHY;
    record->changed_ns = now_ns;
    record->total = total;
    update_count(failures, record);
}

/* Returns whether the handler is a suspect by recent outcomes. newest_ns is that of its path. */
static bool is_known_suspect(const struct failure_record *record, uint64_t newest_ns)
{
    return record != NULL && is_suspect(record) &&
           (record->state != FAILURES_HEALTHY || record->updated_ns + STALE_NS > newest_ns);
}

/* Returns the outcomes to compare a suspect with: those of all other handlers, or those of the best
 * one if all are suspects. They are too few for a verdict if the others are unknown. */
static struct tally find_baseline(const struct handler_failures *failures, uint32_t path_key,
                                  const struct handler_entry *const *entries, size_t count,
                                  uint64_t newest_ns)
{
    struct tally sum = {0}, best = {1, 1};
    bool has_others = false;
    for (size_t i = 0; i < count; i++) {
        const struct failure_record *record = find_record(failures, entries[i]->session, path_key);
        if (!is_known_suspect(record, newest_ns)) {
            has_others = true;
            sum.outcomes += record == NULL || is_suspect(record) ? 0 : record->last.outcomes;
            sum.failures += record == NULL || is_suspect(record) ? 0 : record->last.failures;
        } else if (record->last.failures * best.outcomes < best.failures * record->last.outcomes) {
            best = record->last;
        }
    }
    return has_others ? sum : (struct tally){EVIDENCE * best.outcomes, EVIDENCE * best.failures};
}

static bool is_trial_due(const struct failure_record *record, uint64_t now_ns)
{
    return record->state != FAILURES_HEALTHY && now_ns - record->tried_ns >= record->interval_ns;
}

void handler_failures_compare(struct handler_failures *failures, uint32_t path_key,
                              const struct handler_entry *const *entries, size_t count,
                              bool *is_avoided)
{
    const struct failure_record *path = find_record(failures, (struct session_id){0}, path_key);
    memset(is_avoided, 0, count * sizeof *is_avoided);
    if (path == NULL)
        return;
    struct tally baseline = find_baseline(failures, path_key, entries, count, path->updated_ns);
    for (size_t i = 0; i < count; i++) {
        struct failure_record *record = find_record(failures, entries[i]->session, path_key);
        if (record == NULL || !record->is_counted)
            continue;
        bool is_outlier = is_known_suspect(record, path->updated_ns) &&
                          (baseline.outcomes < EVIDENCE || is_far_worse(record->last, baseline));
        set_avoided(failures, record, entries[i], is_outlier, path->total);
        is_avoided[i] = is_outlier && !is_trial_due(record, failures->env->context->now_ns);
    }
}

bool handler_failures_begin_trial(struct handler_failures *failures, struct session_id handler,
                                  uint32_t path_key)
{
    struct failure_record *record = find_record(failures, handler, path_key);
    uint64_t now_ns = failures->env->context->now_ns;
    if (record == NULL || !is_trial_due(record, now_ns))
        return false;
    schedule_trial(record, 2 * record->interval_ns, now_ns);
    return true;
}

bool handler_failures_is_failing(const struct handler_failures *failures, struct session_id handler,
                                 uint32_t path_key)
{
    const struct failure_record *record = find_record(failures, handler, path_key);
    return record != NULL && record->state == FAILURES_FAILING;
}
