/* test_cores.c - CPU quotas, read from a directory that stands for the mounted cgroups. */
#include "daemon/base/cores.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[32];

static void begin(void)
{
    (void)snprintf(directory, sizeof directory, "/tmp/weft-cores-XXXXXX");
    cr_assert_not_null(mkdtemp(directory));
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static void end(void)
{
    (void)nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(cores, .init = begin, .fini = end);

static void write_file(const char *name, const char *text)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    for (char *at = strchr(path + strlen(directory) + 1, '/'); at != nullptr;
         at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "w");
    cr_assert(file != nullptr && fputs(text, file) >= 0 && fclose(file) == 0);
}

static unsigned quota_of(const char *membership)
{
    char path[64];
    write_file("membership", membership);
    (void)snprintf(path, sizeof path, "%s/membership", directory);
    return cores_quota(path, directory);
}

Test(cores, the_lowest_quota_of_all_ancestors_counts)
{
    write_file("pod/node/cpu.max", "max 100000\n");
    cr_assert_eq(quota_of("0::/pod/node\n"), UINT_MAX);
    write_file("pod/cpu.max", "250000 100000\n");
    cr_assert_eq(quota_of("0::/pod/node\n"), 3);
    write_file("pod/node/cpu.max", "5000 50000\n");
    cr_assert_eq(quota_of("0::/pod/node\n"), 1);
    cr_assert_eq(quota_of("0::/other\n"), UINT_MAX);
}

Test(cores, a_container_finds_its_group_at_the_root)
{
    write_file("cpu.max", "200000 100000\n");
    cr_assert_eq(quota_of("0::/\n"), 2);
    cr_assert_eq(quota_of("0::/docker/1234\n"), 2);
}

Test(cores, version_1_has_a_directory_for_the_controller)
{
    write_file("cpu/cpu.cfs_quota_us", "-1\n");
    write_file("cpu/cpu.cfs_period_us", "100000\n");
    write_file("cpu/node/cpu.cfs_quota_us", "400000\n");
    write_file("cpu/node/cpu.cfs_period_us", "100000\n");
    cr_assert_eq(quota_of("3:cpuset:/\n2:cpuacct,cpu:/node\n0::/\n"), 4);
    cr_assert_eq(quota_of("3:cpuset:/node\n2:cpu:/\n"), UINT_MAX);
}

Test(cores, damaged_or_missing_files_mean_no_quota)
{
    static const char *const texts[] = {"", "100000", "100000 0\n", "x y\n",
                                        "99999999999999999999999 1\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        write_file("cpu.max", texts[i]);
        cr_assert_eq(quota_of("0::/\n"), UINT_MAX, "%s", texts[i]);
    }
    cr_assert_eq(quota_of("\n0\n0:\n"), UINT_MAX);
    cr_assert_eq(cores_quota("/nonexistent", directory), UINT_MAX);
    cr_assert(cores_usable() >= 1 && cores_usable() <= cores_allowed());
}
