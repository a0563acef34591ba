#include "daemon/auth/jwks.h"

#include <stdio.h>
#include <stdlib.h>

#define BACKOFF_MIN_NS CLOCK_S_NS
#define BACKOFF_MAX_NS (60 * CLOCK_S_NS)
#define LOG_NS (60 * CLOCK_S_NS)

struct jwks_job {
    struct jwks_source source;
    uint32_t algorithms;
    struct jwks_set *set; /* NULL: the fetch failed */
    char errmsg[JWKS_FETCH_ERRMSG_BYTES];
};

void jwks_release(struct jwks_set *set)
{
    if (set == NULL || --set->references > 0)
        return;
    jwt_keys_clear(&set->keys);
    free(set);
}

/* Runs in the thread. */
static void fetch_set(void *job_in)
{
    struct jwks_job *job = job_in;
    struct jwks_set *set = calloc(1, sizeof(*set));
    if (set == NULL)
        return;
    set->references = 1;
    set->keys.algorithms = job->algorithms;
    if (jwks_fetch_keys(&job->source, &set->keys, job->errmsg))
        job->set = set;
    else
        jwks_release(set);
}

bool jwks_open(struct jwks *jwks, struct poller *poller, struct logger *logger)
{
    struct jwks_job *job = calloc(1, sizeof(*job));
    jwks->logger = logger;
    jwks->worker = (struct worker){
        .work = fetch_set, .jobs = (uint8_t *)job, .bytes = sizeof(*job), .count = 1};
    return job != NULL && worker_open(&jwks->worker, poller, POLLER_JWT);
}

bool jwks_clear(struct jwks *jwks)
{
    if (jwks->is_fetching)
        return false;
    worker_clear(&jwks->worker);
    free(jwks->worker.jobs);
    jwks_release(jwks->set);
    *jwks = (struct jwks){.set = NULL};
    return true;
}

void jwks_configure(struct jwks *jwks, const struct jwks_source *source, uint32_t algorithms)
{
    if (strcmp(source->url, jwks->source.url) != 0)
        jwks->fetched_ns = jwks->expires_ns = jwks->backoff_ns = 0;
    if (source->url[0] == '\0') {
        jwks_release(jwks->set);
        jwks->set = NULL;
    }
    jwks->source = *source;
    jwks->algorithms = algorithms;
    jwks->due_ns = jwks->log_ns = 0;
}

struct jwks_set *jwks_valid_set(const struct jwks *jwks, uint64_t now_ns)
{
    return now_ns < jwks->expires_ns ? jwks->set : NULL;
}

static uint64_t age_s(const struct jwks *jwks, uint64_t now_ns)
{
    return jwks->fetched_ns == 0 ? 0 : (now_ns - jwks->fetched_ns) / CLOCK_S_NS;
}

/* -- results -- */

static void record_failure(struct jwks *jwks, struct core_input *core, const char *errmsg)
{
    const struct jwks_set *set = jwks_valid_set(jwks, core->now_ns);
    struct logger_line line;
    core_input_count(core, COUNTER_jwks_fetches_failed, 1);
    jwks->backoff_ns = jwks->backoff_ns == 0 ? BACKOFF_MIN_NS : 2 * jwks->backoff_ns;
    if (jwks->backoff_ns > BACKOFF_MAX_NS)
        jwks->backoff_ns = BACKOFF_MAX_NS;
    if (jwks->due_ns != 0) /* 0: a reload has asked for another fetch meanwhile */
        jwks->due_ns = core->now_ns + jwks->backoff_ns;
    if (core->now_ns < jwks->log_ns)
        return;
    jwks->log_ns = core->now_ns + LOG_NS;
    logger_begin(jwks->logger, &line, LOGGER_WARN, "jwks-failed", core->wall_ms);
    logger_text(&line, "url", jwks->source.url);
    logger_text(&line, "why", errmsg);
    logger_number(&line, "keys", set == NULL ? 0 : set->keys.count);
    logger_number(&line, "age_s", age_s(jwks, core->now_ns));
    logger_end(&line);
}

static bool has_all_keys(const struct jwt_keys *keys, const struct jwt_keys *others)
{
    for (uint32_t i = 0; i < others->count; i++) {
        uint32_t at = 0;
        while (at < keys->count && keys->list[at].fingerprint != others->list[i].fingerprint)
            at++;
        if (at == keys->count)
            return false;
    }
    return true;
}

static void replace_set(struct jwks *jwks, const struct core_input *core, struct jwks_set *set)
{
    const struct jwt_keys *keys = &set->keys;
    struct logger_line line;
    bool is_same = jwks->set != NULL && has_all_keys(&jwks->set->keys, keys) &&
                   has_all_keys(keys, &jwks->set->keys);
    if (!is_same || jwks->backoff_ns != 0 || jwks->expires_ns == 0) {
        logger_begin(jwks->logger, &line, keys->count > 0 ? LOGGER_INFO : LOGGER_WARN, "jwks-keys",
                     core->wall_ms);
        logger_text(&line, "url", jwks->source.url);
        logger_number(&line, "keys", keys->count);
        logger_number(&line, "left_out", keys->left_out);
        logger_end(&line);
    }
    jwks_release(jwks->set);
    set->fetch = jwks->fetches;
    jwks->set = set;
    jwks->has_changed = jwks->has_changed || !is_same;
    jwks->fetched_ns = core->now_ns;
    jwks->expires_ns = core->now_ns + JWKS_VALID_NS;
    jwks->backoff_ns = 0;
}

/* Applies a finished fetch, unless the URL has changed since. Returns false if there is none. */
static bool finish_fetch(struct jwks *jwks, struct core_input *core)
{
    struct jwks_job *job = jwks->is_fetching ? worker_next_done(&jwks->worker) : NULL;
    if (job == NULL)
        return false;
    jwks->is_fetching = false;
    if (strcmp(job->source.url, jwks->source.url) != 0)
        jwks_release(job->set);
    else if (job->set != NULL)
        replace_set(jwks, core, job->set);
    else
        record_failure(jwks, core, job->errmsg);
    return true;
}

/* -- the schedule -- */

static void start_fetch(struct jwks *jwks, struct core_input *core)
{
    struct jwks_job *job = worker_idle_job(&jwks->worker);
    if (job == NULL)
        return;
    *job = (struct jwks_job){
        .source = jwks->source, .algorithms = jwks->algorithms, .errmsg = "out of memory"};
    jwks->fetches++;
    jwks->due_ns = core->now_ns + JWKS_REFRESH_NS;
    core_input_count(core, COUNTER_jwks_fetches, 1);
    jwks->is_fetching = worker_submit(&jwks->worker, job);
    if (!jwks->is_fetching)
        record_failure(jwks, core, job->errmsg);
}

bool jwks_demand(struct jwks *jwks, struct core_input *core)
{
    if (jwks->source.url[0] == '\0')
        return false;
    if (!jwks->is_fetching && core->now_ns >= jwks->demand_ns) {
        jwks->demand_ns = core->now_ns + JWKS_DEMAND_NS;
        start_fetch(jwks, core);
    }
    return jwks->is_fetching;
}

bool jwks_poll(struct jwks *jwks, struct core_input *core)
{
    bool has_url = jwks->source.url[0] != '\0';
    if (has_url && jwks->fetched_ns == 0)
        jwks->fetched_ns = core->now_ns;
    if (has_url && !jwks->is_fetching && core->now_ns >= jwks->due_ns)
        start_fetch(jwks, core);
    bool has_ended = finish_fetch(jwks, core);
    uint64_t age = age_s(jwks, core->now_ns);
    if (age != jwks->reported_age_s) /* the core adds to counters modulo 2^64 */
        core_input_count(core, COUNTER_jwks_age_s, age - jwks->reported_age_s);
    jwks->reported_age_s = age;
    return has_ended;
}
