/* limit.c - `limit PERCENT PID..` applies the CPU limit of `weftbench --cpu-limit` to running
 * processes, until it is ended. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "bench/cpu_limit.h"

int main(int count, char **words)
{
    pid_t pids[CPU_LIMIT_PROCESSES_MAX];
    double percent = count < 3 ? 0 : strtod(words[1], NULL);
    if (!(percent >= 1 && percent <= 100) || count - 2 > CPU_LIMIT_PROCESSES_MAX) {
        fprintf(stderr, "usage: limit PERCENT PID.., with 1 to 100 percent and up to %d IDs\n",
                CPU_LIMIT_PROCESSES_MAX);
        return 2;
    }
    for (int i = 2; i < count; i++)
        pids[i - 2] = (pid_t)strtol(words[i], NULL, 10);
    pid_t limiter = cpu_limit_begin(pids, (uint32_t)count - 2, percent / 100);
    if (limiter < 0 || waitpid(limiter, NULL, 0) < 0) {
        perror("limit");
        return 1;
    }
    return 0;
}
