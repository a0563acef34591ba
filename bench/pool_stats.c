/* pool_stats.c - collects the statistics of a run with a pool. */
#include "bench/pool_stats.h"

#include <sys/mman.h>

#include "bench/pool_model.h"

static const uint64_t SECOND_NS = 1000000000;

struct pool_stats *pool_stats_new(void)
{
    void *memory = mmap(NULL, sizeof(struct pool_stats), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return memory == MAP_FAILED ? NULL : memory;
}

void pool_stats_destroy(struct pool_stats **stats)
{
    if (*stats != NULL)
        (void)munmap(*stats, sizeof **stats);
    *stats = NULL;
}

bool pool_stats_outcome(struct pool_stats *stats, const struct bench_settings *settings,
                        enum weft_error outcome, uint64_t due_ns, uint64_t now_ns)
{
    bool is_late = now_ns - due_ns > bench_timeout_ns(settings);
    bool is_in_time = outcome == WEFT_OK && !is_late;
    bool has_latency = outcome == WEFT_OK || outcome == WEFT_TIMEOUT || is_late;
    uint32_t current = pool_model_phase_at(settings, now_ns);
    if (current < settings->pool.phases_count)
        stats->phases[current].completed += is_in_time;
    uint32_t number = pool_model_phase_at(settings, due_ns);
    if (number == settings->pool.phases_count)
        return has_latency;
    struct pool_stats_phase *phase = &stats->phases[number];
    uint64_t offset_ns = due_ns - pool_model_phase_start_ns(settings, number);
    phase->sent++;
    phase->in_time += is_in_time;
    if (!is_in_time && offset_ns > phase->recovery_ns)
        phase->recovery_ns = offset_ns;
    if (has_latency)
        histogram_add(&phase->latency, now_ns - due_ns);
    return has_latency;
}

void pool_stats_execution(struct pool_stats *stats, const struct bench_settings *settings,
                          uint32_t worker, uint64_t due_ns, uint64_t now_ns)
{
    uint32_t number = pool_model_phase_at(settings, due_ns);
    if (number == settings->pool.phases_count)
        return;
    stats->phases[number].executions++;
    stats->phases[number].late_starts += now_ns > due_ns + bench_timeout_ns(settings);
    stats->executions[worker]++;
    uint64_t second = (due_ns - settings->warmup_ns) / SECOND_NS;
    if (second < POOL_STATS_SECONDS) {
        stats->seconds[second].all++;
        stats->seconds[second].failing += worker < settings->pool.failing;
    }
}

uint32_t pool_stats_seconds(const struct bench_settings *settings)
{
    uint64_t seconds = settings->duration_ns / SECOND_NS;
    return seconds < POOL_STATS_SECONDS ? (uint32_t)seconds : POOL_STATS_SECONDS;
}

double pool_stats_failing_share(const struct pool_stats *stats, uint32_t second)
{
    uint64_t all = stats->seconds[second].all;
    return all == 0 ? 0 : (double)stats->seconds[second].failing / (double)all;
}
