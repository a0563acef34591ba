/* cores.h - the number of cores that this process can use, for sizing its thread pools. */
#ifndef WEFT_DAEMON_BASE_CORES_H
#define WEFT_DAEMON_BASE_CORES_H

/* Returns the number of cores in the affinity mask, which includes a container's cpuset. */
unsigned cores_allowed(void);

/* Returns the lowest CPU quota of a process's cgroup and its ancestors, rounded up to whole cores,
 * or UINT_MAX without one. Supports both versions of cgroups.
 *   membership  the path of the process's `cgroup` file      mount  where cgroups are mounted */
unsigned cores_quota(const char *membership, const char *mount);

/* Returns the lower of both numbers for this process, which is at least 1. */
unsigned cores_usable(void);

#endif
