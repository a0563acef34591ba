/* service_time.h - estimates how long a worker's jobs take, from quantiles of its last jobs. Unlike
 * a moving average, they ignore a single outlier, and still follow a lasting change quickly.
 * Memory: fixed, and the caller's. A zeroed window has no samples. */
#ifndef WEFT_MESH_REQUESTS_SERVICE_TIME_H
#define WEFT_MESH_REQUESTS_SERVICE_TIME_H

#include <stdint.h>

struct service_time {
    uint32_t typical_us;   /* the median; 0: unknown */
    uint32_t deviation_us; /* half the distance from it to the second longest job */
};

enum { SERVICE_TIME_SAMPLES = 16 };

struct service_window {
    uint32_t samples_us[SERVICE_TIME_SAMPLES];
    uint8_t count, next;
    uint64_t updated_ns;
    struct service_time estimate;
};

/* Adds a job that has finished. */
void service_time_add(struct service_window *window, uint64_t took_ns, uint64_t now_ns);

/* Adds a job that was stopped after that time, and so would have taken longer. */
void service_time_add_stopped(struct service_window *window, uint64_t ran_ns, uint64_t now_ns);

/* Returns the estimate. It is unknown before the second job, and again after a long pause, because
 * a worker that gets no requests for being slow could otherwise never show that it has
 * recovered. */
struct service_time service_time_get(const struct service_window *window, uint64_t now_ns);

/* Returns whether most such jobs finish in that time. Those of unknown length do. */
static inline bool service_time_fits(struct service_time service, uint64_t left_ns)
{
    return (service.typical_us + UINT64_C(2) * service.deviation_us) * 1000 <= left_ns;
}

/* Returns the time that must be left when a waiting request with that timeout starts. */
uint64_t service_time_reserve_ns(struct service_time service, uint64_t timeout_ns);

#endif
