/* main.c - weftbench, the load generator: runs its own clients, measures and verifies. */

#include <malloc.h>
#include <string.h>

#include "bench/cmd.h"
#include "bench/conn.h"
#include "bench/fleet.h"
#include "bench/options.h"
#include "bench/pubsub.h"
#include "bench/req.h"
#include "bench/spawn.h"
#include "bench/stop.h"
#include "bench/traffic.h"

enum {
    MAPPED_BYTES_MIN = 4 * 1024 * 1024, /* larger than any frame */
    KEPT_BYTES_MAX = 32 * 1024 * 1024,
};

/* A new subcommand has a line here and one in options.c. */
static const struct {
    const char *name;
    enum bench_exit (*run)(const struct bench_settings *settings, struct spawn *spawn);
} verbs[] = {
    {"req", req_run},      {"pubsub", pubsub_run}, {"conn", conn_run},
    {"churn", conn_run},   {"cmd", cmd_run},       {"emit", traffic_run},
    {"mqtt", traffic_run}, {"nats", traffic_run},  {"fleet", fleet_run},
};

static enum bench_exit run(const struct bench_settings *settings, struct spawn *spawn)
{
    stop_watch();
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (strcmp(settings->subcommand, verbs[i].name) == 0)
            return verbs[i].run(settings, spawn);
    return BENCH_USAGE; /* options_parse lets no other through */
}

int main(int count, char **words)
{
    static struct bench_settings settings;
    static struct spawn spawn;
    /* Keep freed frame memory instead of faulting it in again each time, so that the generator is
     * not the bottleneck. Child processes inherit this. */
    (void)mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES_MAX);
    options_parse(count, words, &settings);
    enum bench_exit code = BENCH_PASSED;
    if (settings.spawn > 0 && !spawn_begin(&spawn, &settings))
        code = BENCH_NOT_RUN;
    spawn_read_memory(&spawn, false);
    if (code == BENCH_PASSED)
        code = run(&settings, &spawn);
    spawn_end(&spawn);
    return (int)code;
}
