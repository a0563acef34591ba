#include "daemon/base/resolver.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/base/clock.h"

enum {
    RESOLVER_ADDRESSES_MAX = 1024, /* over three times the members of the largest cluster */
    RESOLVER_LINE_BYTES = 64,      /* enough for a numeric IPv6 address with a port */
    RESOLVER_TEXT_BYTES = RESOLVER_ADDRESSES_MAX * RESOLVER_LINE_BYTES,
};

/* Writes all addresses of the name, one per line. If there are none, returns the reason. */
static const char *resolve_name(const struct address *name, char text[RESOLVER_TEXT_BYTES])
{
    struct address *found = calloc(RESOLVER_ADDRESSES_MAX, sizeof *found);
    const char *reason = "";
    size_t used = 0;
    text[0] = '\0';
    if (found == NULL)
        return "out of memory";
    size_t count = address_resolve(name, found, RESOLVER_ADDRESSES_MAX, &reason);
    for (size_t i = 0; i < count && used + ADDRESS_TEXT_BYTES < RESOLVER_TEXT_BYTES; i++) {
        char one[ADDRESS_TEXT_BYTES];
        address_format(&found[i], one);
        int wanted =
            snprintf(text + used, RESOLVER_TEXT_BYTES - used, "%s%s", i > 0 ? "\n" : "", one);
        used += wanted > 0 ? (size_t)wanted : 0;
    }
    free(found);
    return reason;
}

struct resolver_job {
    uint32_t seed;
    struct address name;
    char addresses[RESOLVER_TEXT_BYTES];
    const char *errmsg; /* if there are none */
};

/* Runs in the thread. */
static void resolver_work(void *job_in)
{
    struct resolver_job *job = job_in;
    job->errmsg = resolve_name(&job->name, job->addresses);
}

bool resolver_open(struct resolver *resolver, struct poller *poller, struct logger *logger,
                   const struct address *seeds)
{
    struct resolver_job *jobs = calloc(MESH_SEEDS_MAX, sizeof *jobs);
    *resolver = (struct resolver){
        .worker = {.work = resolver_work,
                   .jobs = (uint8_t *)jobs,
                   .bytes = sizeof(struct resolver_job),
                   .count = MESH_SEEDS_MAX},
        .logger = logger,
        .seeds = seeds,
    };
    return resolver->worker.jobs != NULL && worker_open(&resolver->worker, poller, POLLER_RESOLVER);
}

bool resolver_clear(struct resolver *resolver)
{
    if (resolver->pending > 0)
        return false;
    worker_clear(&resolver->worker);
    free(resolver->worker.jobs);
    resolver->worker.jobs = NULL;
    return true;
}

static void report_addresses(struct core_input *core, struct input_batch *batch, uint32_t seed,
                             const char *addresses)
{
    struct span found = core_input_batch_copy(batch, span_text(addresses));
    core_input_count(core, found.bytes > 0 ? COUNTER_seeds_resolved : COUNTER_seeds_failed, 1);
    core_input_seed(core, seed, found);
}

void resolver_submit(struct resolver *resolver, struct core_input *core, struct input_batch *batch,
                     uint32_t seed, const struct address *name)
{
    char text[ADDRESS_TEXT_BYTES];
    if (address_is_numeric(name->host)) {
        address_format(name, text);
        report_addresses(core, batch, seed, text);
        return;
    }
    struct resolver_job *job = worker_idle_job(&resolver->worker);
    if (job != NULL) {
        job->seed = seed;
        job->name = *name;
    }
    if (job == NULL || !worker_submit(&resolver->worker, job)) {
        report_addresses(core, batch, seed, "");
        return;
    }
    resolver->pending++;
    resolver_on_complete(resolver, core, batch);
}

/* Logs a warning at most once a minute for each seed, because the core retries forever. */
static void resolver_warn(struct resolver *resolver, uint32_t seed, const char *errmsg)
{
    uint64_t now_ns = clock_now_ns();
    if (seed >= MESH_SEEDS_MAX || now_ns < resolver->quiet_until_ns[seed])
        return;
    resolver->quiet_until_ns[seed] = now_ns + 60 * CLOCK_S_NS;
    LOGGER_LOG(resolver->logger, LOGGER_WARN, "link-failed", "address", resolver->seeds[seed].host,
               "why", errmsg);
}

void resolver_on_complete(struct resolver *resolver, struct core_input *core,
                          struct input_batch *batch)
{
    const struct resolver_job *job;
    while ((job = worker_next_done(&resolver->worker)) != NULL) {
        resolver->pending--;
        if (job->addresses[0] == '\0')
            resolver_warn(resolver, job->seed, job->errmsg);
        report_addresses(core, batch, job->seed, job->addresses);
    }
}
