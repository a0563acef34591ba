/* check_scheduling.c - judges by what callers and workers see: when a request starts or is refused,
 * and which workers had a free slot meanwhile. */
#include "tests/sim/checkers/check_scheduling.h"

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/workloads/movers.h"

constexpr uint64_t MS = 1'000'000;

enum {
    PHASE_MS = 2500,
    OUTLIER_MS = 3000,
    MIX_JOBS_MAX = 4096,
    AVOIDED_MS = 6000, /* a worker that has let requests expire may wait so long for a trial */
    NESTED_MS = 15000, /* far more than the nested jobs take, and far less than their timeout */
};

struct mix {
    struct pool_probe *probe;
    uint32_t from;                /* the number of requests before it */
    bool is_judged[MIX_JOBS_MAX]; /* it has started, or its outcome has been seen */
};

static bool is_idle_for(const struct pool_probe *probe, const struct worker *worker,
                        const struct job *job)
{
    return worker->full_ns + IDLE_MS * MS < probe->world->now_ns &&
           (job->key == 0 || probe->jobs->owners[job->key - 1] == worker->client);
}

/* A worker is owed one outlier, and a margin as long as its next longest job. */
static bool could_finish(const struct pool_probe *probe, const struct worker *worker,
                         const struct job *job)
{
    uint64_t now_ns = probe->world->now_ns;
    return now_ns + (UINT64_C(2) * worker->longest_ms[1] + IDLE_MS) * MS <
               job->sent_ns + job->ask.timeout_ms * MS &&
           worker->expired_ns + AVOIDED_MS * MS < now_ns;
}

/* I152 */
static void judge_job(struct mix *mix, uint32_t index)
{
    const struct pool_probe *probe = mix->probe;
    const struct job *job = &probe->jobs->jobs[mix->from + index];
    bool is_refused = job->ask.is_over && job->ask.outcome == ERROR_OVERLOADED;
    mix->is_judged[index] = job->ask.is_over || job->is_started;
    bool has_waited = !mix->is_judged[index] && job->sent_ns + IDLE_MS * MS < probe->world->now_ns;
    for (uint32_t i = 0; i < WORKERS_OF_POOL && (is_refused || has_waited); i++) {
        const struct worker *worker = &probe->workers->all[i];
        if (is_idle_for(probe, worker, job) && (is_refused || could_finish(probe, worker, job)))
            world_fail(probe->world, "scheduling", "job %u %s, but client %u has a free slot",
                       mix->from + index + 1, is_refused ? "is refused" : "waits", worker->client);
    }
}

static void run_step(struct mix *mix)
{
    world_run_ms(mix->probe->world, STEP_MS);
    for (uint32_t i = 0; mix->from + i < mix->probe->jobs->count; i++) {
        if (!mix->is_judged[i])
            judge_job(mix, i);
    }
}

static void send_job(const struct pool_probe *probe, uint32_t length_ms)
{
    static const uint32_t timeouts_ms[] = {800, 3000, 10000};
    struct world *world = probe->world;
    struct job_options options = {.path = JOB_PATH_POOL, .length_ms = length_ms};
    options.timeout_ms = timeouts_ms[movers_draw(world, 3)];
    options.key = movers_draw(world, 5) == 0 ? 1 + movers_draw(world, JOB_KEYS) : 0;
    check_jobs_send(probe->jobs, world, pool_probe_draw_caller(probe), options);
}

/* Offers between a third and twice the capacity. One job in 16 takes five times as long. */
static void run_phase(struct mix *mix)
{
    const struct pool_probe *probe = mix->probe;
    struct world *world = probe->world;
    uint32_t mean_ms = 60U << movers_draw(world, 4);
    uint32_t percent = (1 + movers_draw(world, 6)) * 33 * probe->slots * STEP_MS / mean_ms;
    for (uint32_t ms = 0; ms < PHASE_MS && !world_has_failed(world); ms += STEP_MS) {
        for (uint32_t count = (percent + movers_draw(world, 100)) / 100; count > 0; count--) {
            uint32_t length_ms = mean_ms / 2 + movers_draw(world, mean_ms);
            send_job(probe, movers_draw(world, 16) == 0 ? 5 * length_ms : length_ms);
        }
        run_step(mix);
    }
}

static void run_mix(struct pool_probe *probe)
{
    struct world *world = probe->world;
    struct mix *mix = calloc(1, sizeof *mix);
    require(mix != nullptr);
    *mix = (struct mix){.probe = probe, .from = probe->jobs->count};
    struct worker *slow = &probe->workers->all[movers_draw(world, WORKERS_OF_POOL)];
    slow->slowness = 1U << movers_draw(world, 4);
    send_job(probe, OUTLIER_MS / slow->slowness);
    run_phase(mix);
    run_phase(mix);
    for (uint32_t ms = 0;
         ms < RECOVERY_MS && !world_has_failed(world) && !pool_probe_is_idle(probe); ms += STEP_MS)
        run_step(mix);
    slow->slowness = 1;
    free(mix);
    pool_probe_await_idle(probe);
}

/* I153. Sends more jobs to each path than it has slots, each with those nested requests. */
static void nest_jobs(struct pool_probe *probe, uint32_t of_pool, uint32_t of_sticky)
{
    struct world *world = probe->world;
    uint32_t from = probe->jobs->count;
    uint64_t begun_ns = world->now_ns;
    bool has_cycle = of_pool != JOB_CALLS_STICKY || of_sticky != JOB_CALLS_NONE;
    for (uint32_t i = 0; i < 2 * probe->slots; i++) {
        struct job_options options = {.timeout_ms = PATIENT_MS, .length_ms = SERVICE_MS};
        options.path = i % 3 == 0 ? JOB_PATH_STICKY : JOB_PATH_POOL;
        options.nesting = i % 3 == 0 ? of_sticky : of_pool;
        check_jobs_send(probe->jobs, world, pool_probe_draw_caller(probe), options);
    }
    while (!world_has_failed(world) && !pool_probe_is_idle(probe)) {
        if (world->now_ns > begun_ns + NESTED_MS * MS)
            world_fail(world, "nesting", "job %u waits for a job that waits for it",
                       probe->jobs->settled + 1);
        world_run_ms(world, STEP_MS);
    }
    for (uint32_t i = from; i < probe->jobs->count && !has_cycle; i++) {
        if (probe->jobs->jobs[i].ask.outcome == ERROR_OVERLOADED)
            world_fail(world, "nesting", "job %u is refused, although no pools call each other",
                       i + 1);
    }
}

void check_scheduling_probe(struct pool_probe *probe)
{
    run_mix(probe);
    if (world_has_failed(probe->world))
        return;
    nest_jobs(probe, JOB_CALLS_STICKY, JOB_CALLS_NONE);
    switch (movers_draw(probe->world, 3)) {
    case 0:
        nest_jobs(probe, JOB_CALLS_POOL, JOB_CALLS_NONE);
        break;
    case 1:
        nest_jobs(probe, JOB_CALLS_STICKY, JOB_CALLS_POOL);
        break;
    default:
        nest_jobs(probe, JOB_CALLS_STICKY + JOB_NESTING_BASE * JOB_CALLS_POOL, JOB_CALLS_NONE);
    }
}
