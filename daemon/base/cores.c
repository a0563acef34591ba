#include "daemon/base/cores.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LINE_BYTES = 1024 };

static unsigned lower_of(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

unsigned cores_allowed(void)
{
    cpu_set_t cores;
    if (sched_getaffinity(0, sizeof cores, &cores) != 0) /* more than the set has room for */
        return CPU_SETSIZE;
    return (unsigned)CPU_COUNT(&cores);
}

/* Returns the first or second number in a cgroup's file, or 0 if it has none there. */
static long long read_number(const char *root, const char *group, const char *name, bool is_second)
{
    char path[PATH_MAX], text[64];
    int bytes = snprintf(path, sizeof path, "%s%s/%s", root, group, name);
    FILE *file = bytes < (int)sizeof path ? fopen(path, "re") : nullptr;
    if (file == nullptr)
        return 0;
    const char *at = fgets(text, sizeof text, file);
    (void)fclose(file);
    if (at != nullptr && is_second)
        at = strchr(at, ' ');
    return at == nullptr ? 0 : strtoll(at, nullptr, 10);
}

/* A group without a quota has "max" in version 2, and -1 in version 1. */
static unsigned read_quota(const char *root, const char *group, bool is_v2)
{
    long long quota_us = read_number(root, group, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", false);
    long long period_us = read_number(root, group, is_v2 ? "cpu.max" : "cpu.cfs_period_us", is_v2);
    if (quota_us <= 0 || period_us <= 0 || quota_us / period_us >= UINT_MAX)
        return UINT_MAX;
    return (unsigned)((quota_us - 1) / period_us + 1);
}

/* Walks up to the root. That also covers a container without a cgroup namespace, which sees the
 * host's name of its group, but has that group mounted as the root. */
static unsigned read_lowest_quota(const char *mount, char *group, bool is_v2)
{
    char root[LINE_BYTES];
    (void)snprintf(root, sizeof root, "%s%s", mount, is_v2 ? "" : "/cpu");
    unsigned cores = read_quota(root, group, is_v2);
    for (char *slash = strrchr(group, '/'); slash != nullptr; slash = strrchr(group, '/')) {
        *slash = '\0';
        cores = lower_of(cores, read_quota(root, group, is_v2));
    }
    return cores;
}

static bool has_cpu_controller(char *controllers)
{
    while (controllers != nullptr) {
        if (strcmp(strsep(&controllers, ","), "cpu") == 0)
            return true;
    }
    return false;
}

/* Each line is ID:CONTROLLERS:GROUP, and that of version 2 has no controllers. */
unsigned cores_quota(const char *membership, const char *mount)
{
    char line[LINE_BYTES];
    unsigned cores = UINT_MAX;
    FILE *file = fopen(membership, "re");
    if (file == nullptr)
        return cores;
    while (fgets(line, sizeof line, file) != nullptr) {
        char *group = line;
        line[strcspn(line, "\n")] = '\0';
        (void)strsep(&group, ":");
        char *controllers = strsep(&group, ":");
        if (group == nullptr)
            continue;
        bool is_v2 = controllers[0] == '\0';
        if (is_v2 || has_cpu_controller(controllers))
            cores = lower_of(cores, read_lowest_quota(mount, group, is_v2));
    }
    (void)fclose(file);
    return cores;
}

unsigned cores_usable(void)
{
    return lower_of(cores_allowed(), cores_quota("/proc/self/cgroup", "/sys/fs/cgroup"));
}
