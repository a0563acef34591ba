/* _timed_reports.c - an addition to weftd for metrics_cost.py. Whenever the loop reports its
 * figures to the web thread, it appends a line to the file WEFT_NODE_REPORTS with the CPU time that
 * this took, in ns. The linker substitutes it for gateway_report (--wrap). */
#include "daemon/base/clock.h"
#include "daemon/gateway/gateway.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

void __real_gateway_report(struct gateway *web, struct core_input *core,
                           const struct histogram *turns, bool is_stopping);
void __wrap_gateway_report(struct gateway *web, struct core_input *core,
                           const struct histogram *turns, bool is_stopping);

/* CPU time, not time, so that other work on the machine does not count. */
static uint64_t cpu_ns(void)
{
    struct timespec at;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &at);
    return (uint64_t)at.tv_sec * CLOCK_S_NS + (uint64_t)at.tv_nsec;
}

void __wrap_gateway_report(struct gateway *web, struct core_input *core,
                           const struct histogram *turns, bool is_stopping)
{
    static FILE *file;
    uint64_t begun_ns = cpu_ns();
    __real_gateway_report(web, core, turns, is_stopping);
    uint64_t used_ns = cpu_ns() - begun_ns;
    const char *path = getenv("WEFT_NODE_REPORTS");
    if (file == NULL && path != NULL)
        file = fopen(path, "ae");
    if (file == NULL)
        return;
    fprintf(file, "%" PRIu64 "\n", used_ns);
    fflush(file);
}
