/* main.c - weftbench, the load generator: runs its own clients, measures and verifies. */

#include <malloc.h>
#include <stdio.h>

#include "bench/capacity.h"
#include "bench/options.h"
#include "bench/run.h"
#include "bench/scale.h"
#include "bench/stop.h"

enum {
    MAPPED_BYTES_MIN = 4 * 1024 * 1024, /* larger than any frame */
    KEPT_BYTES_MAX = 32 * 1024 * 1024,
};

int main(int count, char **words)
{
    static struct bench_settings settings;
    /* Keep freed frame memory instead of faulting it in again each time, so that the generator is
     * not the bottleneck. Child processes inherit this. */
    (void)mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES_MAX);
    options_parse(count, words, &settings);
    stop_watch();
    if (settings.mode != MODE_SINGLE)
        return (int)(settings.mode == MODE_SCALE ? scale_run(&settings) : capacity_run(&settings));
    enum bench_exit code = run_once(&settings);
    if (code == BENCH_NOT_RUN && stop_is_requested())
        fputs("weftbench: interrupted before the end of the run, so there is no report\n", stderr);
    return (int)code;
}
