/* thread_load.c - measures the CPU time of the node's threads. It reads /proc/self/task, which is
 * the only way to find libzmq's threads. */
#include "daemon/base/thread_load.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FIELDS_BEFORE_TIMES = 12 }; /* spaces in a task's `stat` between its name and utime */

/* Names libzmq's threads by the table in daemon/zmq/socket_threads.h. */
static void label_zmq_thread(uint8_t index, char label[THREAD_LOAD_NAME_BYTES])
{
    static const char *const first[] = {"zmq", "zmq-gossip", "zmq-peers"};
    if (index < sizeof first / sizeof first[0])
        (void)snprintf(label, THREAD_LOAD_NAME_BYTES, "%s", first[index]);
    else
        (void)snprintf(label, THREAD_LOAD_NAME_BYTES, "zmq%s-%d", index % 2 == 0 ? "-peers" : "",
                       (index + 1) / 2);
}

static void label_thread(const char *name, long id, char label[THREAD_LOAD_NAME_BYTES])
{
    static const char zmq_prefix[] = "ZMQbg/IO/";
    if (strncmp(name, zmq_prefix, strlen(zmq_prefix)) == 0) {
        label_zmq_thread((uint8_t)strtoul(name + strlen(zmq_prefix), nullptr, 10), label);
        return;
    }
    bool is_named = strncmp(name, THREAD_LOAD_WEB_PREFIX, strlen(THREAD_LOAD_WEB_PREFIX)) == 0 ||
                    strcmp(name, THREAD_LOAD_PASSWORDS) == 0;
    const char *text = is_named ? name : "other";
    (void)snprintf(label, THREAD_LOAD_NAME_BYTES, "%.15s", id == getpid() ? "main" : text);
}

/* Returns false if the thread's file cannot be read. */
static bool read_thread(int tasks, long id, struct thread_load *load)
{
    char path[32], text[512];
    (void)snprintf(path, sizeof path, "%ld/stat", id);
    int fd = openat(tasks, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t bytes = read(fd, text, sizeof text - 1);
    close(fd);
    text[bytes > 0 ? bytes : 0] = '\0';
    char *name = strchr(text, '('), *name_end = strrchr(text, ')'), *at = name_end;
    for (int i = 0; i < FIELDS_BEFORE_TIMES && at != NULL; i++)
        at = strchr(at + 1, ' ');
    if (name == NULL || at == NULL)
        return false;
    *name_end = '\0';
    label_thread(name + 1, id, load->name);
    unsigned long long user_ticks = strtoull(at, &at, 10), system_ticks = strtoull(at, NULL, 10);
    load->cpu_s = (double)(user_ticks + system_ticks) / (double)sysconf(_SC_CLK_TCK);
    return true;
}

size_t thread_load_measure(struct thread_load loads[THREAD_LOADS_MAX])
{
    const struct dirent *entry;
    size_t count = 0;
    DIR *tasks = opendir("/proc/self/task");
    if (tasks == NULL)
        return 0;
    while ((entry = readdir(tasks)) != NULL && count < THREAD_LOADS_MAX) {
        struct thread_load load;
        long id = strtol(entry->d_name, NULL, 10);
        if (id == 0)
            continue;
        if (!read_thread(dirfd(tasks), id, &load)) {
            count = 0; /* a partial sum would look like the reset of a counter */
            break;
        }
        size_t i = 0;
        while (i < count && strcmp(loads[i].name, load.name) != 0)
            i++;
        if (i == count)
            loads[count++] = load;
        else
            loads[i].cpu_s += load.cpu_s;
    }
    closedir(tasks);
    return count;
}
