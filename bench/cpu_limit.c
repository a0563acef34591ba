/* cpu_limit.c - limits processes to a share of a core by pausing them. */
#include "bench/cpu_limit.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "bench/machine.h"

/* A process overdraws its credit by up to one interval per thread, and repays that with a pause,
 * which at a share of 5% is twenty times as long. Shorter intervals would cost more wake-ups. */
static const struct timespec INTERVAL = {.tv_nsec = 2000000};

/* Unused credit is kept for this long, like a cgroup's default period. A node that has waited for a
 * paused peer can thus catch up, but an idle one cannot save for a whole measurement. */
static const double BURST_NS = 100e6;

struct limited {
    struct cpu_limit_bucket bucket;
    uint64_t cpu_ns;
    pid_t pid; /* 0: it has ended */
    clockid_t clock;
    bool is_paused;
};

bool cpu_limit_charge(struct cpu_limit_bucket *bucket, uint64_t interval_ns, uint64_t used_ns)
{
    bucket->credit_ns += bucket->share * (double)interval_ns - (double)used_ns;
    if (bucket->credit_ns > bucket->share * BURST_NS)
        bucket->credit_ns = bucket->share * BURST_NS;
    return bucket->credit_ns >= 0;
}

/* Returns the CPU time since the last call. Forgets a process that has ended, whose ID may be
 * reused. */
static uint64_t read_use(struct limited *process)
{
    struct timespec used;
    uint64_t before_ns = process->cpu_ns;
    if (process->pid > 0 && clock_gettime(process->clock, &used) == 0)
        process->cpu_ns = (uint64_t)used.tv_sec * 1000000000u + (uint64_t)used.tv_nsec;
    else
        process->pid = 0;
    return process->cpu_ns - before_ns;
}

static void set_paused(struct limited *process, bool is_paused)
{
    if (process->pid > 0 && process->is_paused != is_paused)
        (void)kill(process->pid, is_paused ? SIGSTOP : SIGCONT);
    process->is_paused = is_paused;
}

/* Runs until one of the `endings` arrives, which are blocked. */
static void enforce_limit(const pid_t *pids, uint32_t count, double share, const sigset_t *endings)
{
    struct limited processes[CPU_LIMIT_PROCESSES_MAX];
    for (uint32_t i = 0; i < count; i++) {
        processes[i] = (struct limited){.bucket.share = share};
        if (pids[i] > 0 && clock_getcpuclockid(pids[i], &processes[i].clock) == 0)
            processes[i].pid = pids[i];
        (void)read_use(&processes[i]);
    }
    for (uint64_t before_ns = machine_now_ns(); sigtimedwait(endings, NULL, &INTERVAL) < 0;) {
        uint64_t now_ns = machine_now_ns();
        for (struct limited *process = processes; process < processes + count; process++)
            set_paused(process,
                       !cpu_limit_charge(&process->bucket, now_ns - before_ns, read_use(process)));
        before_ns = now_ns;
    }
    for (uint32_t i = 0; i < count; i++)
        set_paused(&processes[i], false);
}

pid_t cpu_limit_begin(const pid_t *pids, uint32_t count, double share)
{
    if (count > CPU_LIMIT_PROCESSES_MAX) {
        errno = EINVAL;
        return -1;
    }
    sigset_t endings, before;
    (void)sigemptyset(&endings);
    (void)sigaddset(&endings, SIGTERM);
    (void)sigaddset(&endings, SIGINT);
    (void)sigaddset(&endings, SIGHUP);
    (void)sigaddset(&endings, SIGQUIT);
    (void)sigprocmask(SIG_BLOCK, &endings, &before); /* so that the child misses none */
    pid_t parent = getpid(), limiter = fork();
    if (limiter == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (getppid() == parent)
            enforce_limit(pids, count, share, &endings);
        _exit(0);
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return limiter;
}

void cpu_limit_end(pid_t limiter)
{
    if (limiter <= 0)
        return;
    (void)kill(limiter, SIGTERM);
    while (waitpid(limiter, NULL, 0) < 0 && errno == EINTR)
        continue;
}
