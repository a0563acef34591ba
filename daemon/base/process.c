#include "daemon/base/process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/clock.h"

void process_open(struct process *process)
{
    *process = (struct process){
        .statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC),
        .page_bytes = (uint64_t)sysconf(_SC_PAGESIZE),
        .started_ns = clock_now_ns(),
    };
    process->has_statm = process->statm >= 0;
}

void process_close(struct process *process)
{
    if (process->has_statm)
        close(process->statm);
    process->has_statm = false;
}

/* Reads the second number of the file, which counts the resident pages. The file stays open,
 * because opening it costs more than reading it. */
uint64_t process_resident_bytes(const struct process *process)
{
    char line[128];
    ssize_t read = process->has_statm ? pread(process->statm, line, sizeof(line) - 1, 0) : 0;
    line[read > 0 ? read : 0] = '\0';
    return strtoull(line + strcspn(line, " "), NULL, 10) * process->page_bytes;
}

/* Returns the size of the descriptor table; 0 if unknown. */
static uint32_t read_fd_table_size(void)
{
    char text[4096];
    int fd = open("/proc/self/status", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t bytes = read(fd, text, sizeof(text) - 1);
    close(fd);
    text[bytes > 0 ? bytes : 0] = '\0';
    const char *line = strstr(text, "\nFDSize:");
    return line == NULL ? 0 : (uint32_t)strtoul(line + strlen("\nFDSize:"), NULL, 10);
}

/* poll() finds closed descriptors 50 times as fast as reading /proc/self/fd. */
void process_count_descriptors(struct process *process, uint32_t positions)
{
    enum { SLICE = 64 }; /* poll() refuses more than the process may have open */
    struct pollfd slice[SLICE];
    for (int scanned = 0; scanned < PROCESS_SCAN_MAX && process->position < positions;
         scanned += SLICE) {
        nfds_t count = 0;
        for (; count < SLICE && process->position < positions; count++)
            slice[count] = (struct pollfd){.fd = (int)process->position++};
        if (poll(slice, count, 0) < 0)
            continue;
        for (nfds_t i = 0; i < count; i++)
            process->counted += (slice[i].revents & POLLNVAL) == 0;
    }
    if (process->position < positions)
        return;
    process->descriptors = process->counted;
    process->counted = process->position = 0;
}

struct process_use process_measure(struct process *process)
{
    struct process_use use = {0};
    struct rlimit limit;
    struct timespec cpu;
    struct stat folder;
    use.resident_bytes = process_resident_bytes(process);
    if (stat("/proc/self/fd", &folder) == 0 && folder.st_size > 0)
        process->descriptors = (uint32_t)folder.st_size;
    else
        process_count_descriptors(process, read_fd_table_size());
    use.descriptors = process->descriptors;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        use.descriptors_max = limit.rlim_cur > UINT32_MAX ? UINT32_MAX : (uint32_t)limit.rlim_cur;
    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0)
        use.cpu_us = (uint64_t)cpu.tv_sec * 1000000 + (uint64_t)cpu.tv_nsec / 1000;
    return use;
}

void process_cpu_timer_open(struct cpu_timer *cpu_timer)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM};
    cpu_timer->is_open = timer_create(CLOCK_PROCESS_CPUTIME_ID, &event, &cpu_timer->timer) == 0;
}

void process_cpu_timer_close(struct cpu_timer *cpu_timer)
{
    if (cpu_timer->is_open)
        timer_delete(cpu_timer->timer);
    cpu_timer->is_open = false;
}

bool process_cpu_timer_arm(struct cpu_timer *cpu_timer, uint64_t work_ns)
{
    const struct itimerspec once = {.it_value = {.tv_sec = (time_t)(work_ns / CLOCK_S_NS),
                                                 .tv_nsec = (long)(work_ns % CLOCK_S_NS)}};
    return cpu_timer->is_open && timer_settime(cpu_timer->timer, 0, &once, NULL) == 0;
}
