/* pool_probe.c - sends requests to a quiet pool, and waits for conditions. */
#include "tests/sim/checkers/pool_probe.h"

#include "tests/sim/workloads/movers.h"

bool pool_probe_is_present(const struct pool_probe *probe, uint32_t client)
{
    return sim_clients_is_present(probe->clients, probe->world, client);
}

/* The first node is never apart. */
uint32_t pool_probe_draw_caller(const struct pool_probe *probe)
{
    uint32_t client = movers_draw(probe->world, probe->clients->count);
    while (client > 0 &&
           (sim_workers_find(probe->workers, client) || !pool_probe_is_present(probe, client)))
        client--;
    return client;
}

void pool_probe_send_jobs(struct pool_probe *probe, uint32_t client, uint32_t count,
                          enum job_path path, uint32_t key)
{
    for (uint32_t i = 0; i < count; i++)
        check_jobs_send(
            probe->jobs, probe->world, client,
            (struct job_options){
                .path = path, .timeout_ms = PATIENT_MS, .key = key, .headers = probe->jobs->count});
}

void pool_probe_await_that(struct pool_probe *probe, bool (*holds)(struct pool_probe *),
                           const char *claim)
{
    for (uint32_t ms = 0; !world_has_failed(probe->world) && !holds(probe); ms += STEP_MS) {
        if (ms >= RECOVERY_MS)
            world_fail(probe->world, "pools", "after %u ms, it is not true that %s", ms, claim);
        world_run_ms(probe->world, STEP_MS);
    }
}

bool pool_probe_is_idle(struct pool_probe *probe)
{
    uint32_t tasks = 0;
    for (uint32_t i = 0; i < WORKERS; i++)
        tasks += probe->workers->all[i].count;
    check_jobs_look(probe->jobs, probe->world);
    return tasks == 0 && probe->jobs->settled == probe->jobs->count;
}

void pool_probe_await_idle(struct pool_probe *probe)
{
    pool_probe_await_that(probe, pool_probe_is_idle, "all requests have ended");
}
