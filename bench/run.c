/* run.c - runs a workload once, and spawns nodes for it if the settings ask for them. */
#include "bench/run.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/cmd.h"
#include "bench/conn.h"
#include "bench/fleet.h"
#include "bench/follow.h"
#include "bench/pool.h"
#include "bench/pubsub.h"
#include "bench/req.h"
#include "bench/result.h"
#include "bench/stop.h"
#include "bench/traffic.h"
#include "bench/workload.h"

static enum bench_exit (*const engines[])(const struct bench_settings *, struct spawn *) = {
    [ENGINE_CALLS] = req_run,   [ENGINE_PUBSUB] = pubsub_run, [ENGINE_TRAFFIC] = traffic_run,
    [ENGINE_FLEET] = fleet_run, [ENGINE_CONN] = conn_run,     [ENGINE_CMD] = cmd_run,
    [ENGINE_POOL] = pool_run,
};

enum bench_exit run_once(struct bench_settings *settings)
{
    static struct spawn spawn;
    enum bench_exit code = BENCH_NOT_RUN;
    if (settings->spawn > 0 ? spawn_begin(&spawn, settings)
                            : !settings->follows || follow_discover(settings))
        code = engines[settings->workload->engine](settings, &spawn);
    spawn_end(&spawn);
    return code;
}

static _Noreturn void become_run(const struct bench_settings *settings, int output)
{
    struct bench_settings own = *settings;
    own.json_file = "-";
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    enum bench_exit code = dup2(output, STDOUT_FILENO) < 0 ? BENCH_NOT_RUN : run_once(&own);
    (void)fflush(stdout);
    _exit((int)code);
}

cJSON *run_in_child(const struct bench_settings *settings)
{
    int output = memfd_create("result", MFD_CLOEXEC), status = 0;
    (void)fflush(stdout);
    pid_t child = output < 0 ? -1 : fork();
    if (child == 0)
        become_run(settings, output);
    if (child < 0)
        perror("weftbench: cannot start a run");
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        (void)kill(child, SIGTERM);
    if (WIFSIGNALED(status))
        fprintf(stderr, "weftbench: a run was ended by signal %d\n", WTERMSIG(status));
    if (output < 0)
        return NULL;
    cJSON *result = NULL;
    if (!stop_is_requested() && lseek(output, 0, SEEK_SET) == 0)
        result = result_read(output);
    close(output);
    return result;
}
