/* test_process.c - what a process is said to use grows and shrinks with what it uses. */
#include "daemon/base/process.h"

#include "daemon/base/clock.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

enum { MANY = 600, PLACES = 4096 }; /* more than one slice of a count */

static void open_many(int fds[MANY])
{
    for (int i = 0; i < MANY; i++) {
        fds[i] = open("/dev/null", O_RDONLY | O_CLOEXEC);
        cr_assert_geq(fds[i], 0);
    }
}

static void close_many(const int fds[MANY])
{
    for (int i = 0; i < MANY; i++)
        close(fds[i]);
}

Test(process, is_told_its_memory)
{
    enum { BYTES = 64 << 20 };
    struct process process;
    process_open(&process);
    struct process_use before = process_measure(&process);
    void *block = mmap(NULL, BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    cr_assert_neq(block, MAP_FAILED);
    struct process_use with = process_measure(&process);
    cr_assert_geq(with.resident_bytes, before.resident_bytes + BYTES / 2);
    cr_assert_geq(process_resident_bytes(&process), before.resident_bytes + BYTES / 2);
    munmap(block, BYTES);
    cr_assert_lt(process_measure(&process).resident_bytes, with.resident_bytes);
    process_close(&process);
    cr_assert_eq(process_resident_bytes(&process), 0, "the file is closed");
}

Test(process, is_told_its_descriptors_and_how_many_it_may_have)
{
    int fds[MANY];
    struct rlimit limit;
    struct process process;
    process_open(&process);
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    struct process_use before = process_measure(&process);
    cr_assert_gt(before.descriptors, 0);
    cr_assert_eq(before.descriptors_max, limit.rlim_cur);
    open_many(fds);
    cr_assert_eq(process_measure(&process).descriptors, before.descriptors + MANY);
    close_many(fds);
    cr_assert_eq(process_measure(&process).descriptors, before.descriptors);
    process_close(&process);
}

Test(process, counts_descriptors_itself_where_the_system_does_not)
{
    int fds[MANY];
    struct process process;
    process_open(&process);
    uint32_t told = process_measure(&process).descriptors;
    process_count_descriptors(&process, PLACES);
    cr_assert_eq(process.descriptors, told);
    open_many(fds);
    close(fds[MANY / 2]); /* a gap */
    process_count_descriptors(&process, PLACES);
    cr_assert_eq(process.descriptors, told + MANY - 1);
    fds[MANY / 2] = -1;
    process_count_descriptors(&process, PROCESS_SCAN_MAX + PLACES);
    cr_assert_eq(process.descriptors, told + MANY - 1, "the first of two parts");
    close_many(fds);
    process_count_descriptors(&process, PROCESS_SCAN_MAX + PLACES);
    cr_assert_eq(process.descriptors, told + MANY - 1, "those counted before they were closed");
    process_count_descriptors(&process, PLACES);
    cr_assert_eq(process.descriptors, told);
    process_close(&process);
}

Test(process, is_told_its_cpu_time_and_its_start)
{
    struct process process;
    process_open(&process);
    cr_assert_leq(process.started_ns, clock_now_ns());
    uint64_t cpu_us = process_measure(&process).cpu_us, until_ns = clock_now_ns() + 60 * CLOCK_S_NS;
    while (process_measure(&process).cpu_us < cpu_us + 20000 && clock_now_ns() < until_ns)
        continue;
    cr_assert_geq(process_measure(&process).cpu_us, cpu_us + 20000);
    process_close(&process);
}
