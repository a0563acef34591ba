/* service_time.c - keeps a window of samples, and derives the estimate whenever one is added. */
#include "mesh/requests/service_time.h"

/* An estimate lasts for ten typical jobs after the last sample, but at least for this long. */
constexpr uint64_t LASTS_NS_MIN = 5'000'000'000;

enum {
    LASTS_JOBS = 10,
    DEVIATION_SHARE_MIN = 16, /* of the median, as a margin for jobs that hardly vary */
};

static bool is_outdated(const struct service_window *window, uint64_t now_ns)
{
    uint64_t age_ns = now_ns - window->updated_ns;
    return age_ns > LASTS_NS_MIN &&
           age_ns > window->estimate.typical_us * UINT64_C(1000) * LASTS_JOBS;
}

static struct service_time estimate_of(const struct service_window *window)
{
    uint32_t sorted[SERVICE_TIME_SAMPLES] = {};
    unsigned count = window->count;
    if (count < 2)
        return (struct service_time){};
    for (unsigned i = 0; i < count; i++) {
        unsigned at = i;
        for (; at > 0 && sorted[at - 1] > window->samples_us[i]; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = window->samples_us[i];
    }
    uint32_t median_us = sorted[(count - 1) / 2];
    uint32_t deviation_us = (sorted[count - 2] - median_us) / 2;
    uint32_t least_us = median_us / DEVIATION_SHARE_MIN;
    return (struct service_time){median_us, deviation_us > least_us ? deviation_us : least_us};
}

void service_time_add(struct service_window *window, uint64_t took_ns, uint64_t now_ns)
{
    uint64_t took_us = took_ns / 1000 + 1;
    if (took_ns < now_ns && now_ns - took_ns > window->updated_ns &&
        is_outdated(window, now_ns - took_ns))
        window->count = window->next = 0;
    window->samples_us[window->next] = took_us < INT32_MAX ? (uint32_t)took_us : INT32_MAX;
    window->next = (uint8_t)((window->next + 1) % SERVICE_TIME_SAMPLES);
    if (window->count < SERVICE_TIME_SAMPLES)
        window->count++;
    window->updated_ns = now_ns;
    window->estimate = estimate_of(window);
}

/* A job that was stopped sooner than a typical one ends says nothing. Any other counts double,
 * because requests start with about the estimate left, so that it could otherwise never grow. */
void service_time_add_stopped(struct service_window *window, uint64_t ran_ns, uint64_t now_ns)
{
    if (ran_ns > window->estimate.typical_us * UINT64_C(1000))
        service_time_add(window, 2 * ran_ns, now_ns);
}

struct service_time service_time_get(const struct service_window *window, uint64_t now_ns)
{
    return is_outdated(window, now_ns) ? (struct service_time){} : window->estimate;
}

/* Under lasting overload, a queue that drops only expired requests starts each one just before its
 * deadline, and finishes none in time. Four deviations cover 98% of exponential service times, and
 * an eighth of the timeout allows for a poor estimate. A request may wait for half of its timeout
 * if a typical job fits into the rest. It may always wait for an eighth, because its caller may
 * know that it is much shorter than the recent jobs. */
uint64_t service_time_reserve_ns(struct service_time service, uint64_t timeout_ns)
{
    uint64_t eighth_ns = timeout_ns / 8, typical_ns = service.typical_us * UINT64_C(1000);
    uint64_t needed_ns = typical_ns + service.deviation_us * UINT64_C(4000);
    uint64_t least_ns = typical_ns + typical_ns / 8;
    if (needed_ns > timeout_ns / 2)
        needed_ns = least_ns > timeout_ns / 2 ? least_ns : timeout_ns / 2;
    if (needed_ns > timeout_ns - eighth_ns)
        return timeout_ns - eighth_ns;
    return needed_ns > eighth_ns ? needed_ns : eighth_ns;
}
