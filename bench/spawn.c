#include "bench/spawn.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "bench/cpu_limit.h"
#include "bench/machine.h"
#include "bench/stop.h"

static const uint64_t READY_LIMIT_NS = 30000000000;

enum { PATH_BYTES = 512, WORD_BYTES = 96, LOG_BYTES = 4096, WORDS = 20 };

static void log_path(const struct spawn *spawn, uint32_t number, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/%u", spawn->folder, number);
}

/* weftd lies beside this program. */
static bool daemon_path(char path[PATH_BYTES])
{
    ssize_t bytes = readlink("/proc/self/exe", path, PATH_BYTES - sizeof "weftd");
    if (bytes <= 0)
        return false;
    path[bytes] = '\0';
    char *slash = strrchr(path, '/');
    if (slash == NULL)
        return false;
    memcpy(slash + 1, "weftd", sizeof "weftd");
    return true;
}

/* In the child. The node ends with this program, however that ends. */
static void become_node(const struct spawn *spawn, uint32_t number, const char *program)
{
    char log[PATH_BYTES], cluster[WORD_BYTES];
    log_path(spawn, number, log);
    const char *name = spawn->nodes[number].name;
    snprintf(cluster, sizeof cluster, "weftbench-%ld", (long)getppid());
    int out = open(log, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int in = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (out < 0 || in < 0 || dup2(in, 0) < 0 || dup2(out, 1) < 0 || dup2(out, 2) < 0)
        _exit(127);
    /* A node would stay paused, with SIGTERM pending, if its limiter were killed as well. */
    (void)prctl(PR_SET_PDEATHSIG, spawn->is_limited ? SIGKILL : SIGTERM);
    const char *seed = number > 0 ? spawn->nodes[0].gossip : NULL;
    const char *words[WORDS] = {program, "--port", "0", "--name", name, "--cluster", cluster};
    uint32_t count = 7;
    if (spawn->has_web) {
        words[count++] = "--set";
        words[count++] = "web.port=0";
    }
    if (spawn->has_mqtt) {
        words[count++] = "--mqtt";
        words[count++] = "--set";
        words[count++] = "mqtt.port=0";
    }
    if (spawn->has_handler) {
        words[count++] = "--set";
        words[count++] = "auth.chain=handler:weftbench,anonymous";
        words[count++] = "--set";
        words[count++] = "permissions={\"*\":[\"*\"]}"; /* as without a chain */
    }
    if (seed != NULL) {
        words[count++] = "--seed";
        words[count] = seed;
    }
    char *arguments[WORDS];
    memcpy(arguments, words, sizeof arguments); /* execv lacks const, but does not write */
    (void)execv(program, arguments);
    perror(program);
    _exit(127);
}

/* Reads the value after `key` in the log. Returns false if it is not there yet. */
static bool find_word(const char *text, const char *key, char *word, size_t bytes)
{
    const char *at = strstr(text, key);
    if (at == NULL)
        return false;
    at += strlen(key);
    snprintf(word, bytes, "%.*s", (int)strcspn(at, " \n"), at);
    return true;
}

static void read_log(const struct spawn *spawn, uint32_t number, char text[LOG_BYTES])
{
    char path[PATH_BYTES];
    log_path(spawn, number, path);
    FILE *file = fopen(path, "re");
    size_t bytes = file == NULL ? 0 : fread(text, 1, LOG_BYTES - 1, file);
    text[bytes] = '\0';
    if (file != NULL)
        fclose(file);
}

static bool wait_ready(struct spawn *spawn, uint32_t number)
{
    static const char scheme[] = "ws://";
    char text[LOG_BYTES] = "", *address = spawn->nodes[number].address;
    size_t before = spawn->has_web ? sizeof scheme - 1 : 0;
    const char *key = spawn->has_mqtt ? " mqtt=" : spawn->has_web ? " web=" : " clients=";
    memcpy(address, scheme, before);
    const struct timespec pause = {.tv_sec = 0, .tv_nsec = 10000000};
    uint64_t deadline_ns = machine_now_ns() + READY_LIMIT_NS;
    while (machine_now_ns() < deadline_ns) {
        read_log(spawn, number, text);
        if (find_word(text, key, address + before, sizeof spawn->nodes[number].address - before) &&
            find_word(text, " gossip=", spawn->nodes[number].gossip,
                      sizeof spawn->nodes[number].gossip) &&
            find_word(text, " clients=", spawn->nodes[number].clients,
                      sizeof spawn->nodes[number].clients) &&
            strstr(text, " ready\n") != NULL)
            return true;
        if (waitpid(spawn->nodes[number].pid, NULL, WNOHANG) != 0) {
            spawn->nodes[number].pid = 0;
            break;
        }
        nanosleep(&pause, NULL);
    }
    if (!stop_is_requested())
        fprintf(stderr, "weftbench: spawned node %u did not become ready; its log:\n%s", number + 1,
                text);
    return false;
}

static bool limit_nodes(struct spawn *spawn, double share)
{
    pid_t pids[BENCH_NODES_MAX] = {0};
    for (uint32_t i = 0; i < spawn->count; i++)
        pids[i] = spawn->nodes[i].pid;
    spawn->limiter = cpu_limit_begin(pids, spawn->count, share);
    if (spawn->limiter < 0)
        perror("weftbench: cannot limit the nodes' CPU time");
    return spawn->limiter > 0;
}

bool spawn_begin(struct spawn *spawn, struct bench_settings *settings)
{
    char program[PATH_BYTES];
    *spawn = (struct spawn){.folder = "/tmp/weftbench-XXXXXX"};
    if (mkdtemp(spawn->folder) == NULL || !daemon_path(program)) {
        perror("weftbench: cannot create a directory for the nodes' logs");
        return false;
    }
    spawn->has_web = settings->transport == TRANSPORT_WEBSOCKET;
    spawn->has_mqtt = settings->protocol == PROTOCOL_MQTT;
    spawn->has_handler = bench_is(settings, "auth");
    spawn->is_limited = settings->cpu_limit > 0;
    settings->servers_count = settings->spawn;
    for (uint32_t i = 0; i < settings->spawn; i++) {
        snprintf(spawn->nodes[i].name, sizeof spawn->nodes[i].name, "bench-%u", (uint8_t)(i + 1));
        spawn->nodes[i].pid = fork();
        if (spawn->nodes[i].pid == 0)
            become_node(spawn, i, program);
        if (spawn->nodes[i].pid < 0) {
            perror("weftbench: can't start a node");
            return false;
        }
        spawn->count = i + 1;
        if (!wait_ready(spawn, i) || stop_is_requested())
            return false;
        settings->servers[i] = spawn->nodes[i].address;
    }
    return !spawn->is_limited || limit_nodes(spawn, settings->cpu_limit);
}

/* Returns the resident size from statm's second field (in pages), or 0 if unavailable. */
static uint64_t resident_bytes(pid_t pid)
{
    char path[WORD_BYTES];
    char line[WORD_BYTES] = "";
    snprintf(path, sizeof path, "/proc/%ld/statm", (long)pid);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return 0;
    const char *text = fgets(line, sizeof line, file);
    fclose(file);
    const char *second = text == NULL ? NULL : strchr(text, ' ');
    return second == NULL ? 0 : strtoull(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

void spawn_read_memory(struct spawn *spawn, bool is_full)
{
    for (uint32_t i = 0; i < spawn->count; i++) {
        uint64_t bytes = resident_bytes(spawn->nodes[i].pid);
        if (is_full)
            spawn->nodes[i].full_bytes = bytes;
        else
            spawn->nodes[i].empty_bytes = bytes;
    }
}

void spawn_end(struct spawn *spawn)
{
    cpu_limit_end(spawn->limiter);
    spawn->limiter = 0;
    for (uint32_t i = 0; i < spawn->count; i++) {
        if (spawn->nodes[i].pid <= 0)
            continue;
        (void)kill(spawn->nodes[i].pid, SIGTERM);
        if (spawn->is_limited) /* the limiter may have been killed during a pause */
            (void)kill(spawn->nodes[i].pid, SIGCONT);
    }
    for (uint32_t i = 0; i < spawn->count; i++) {
        char path[PATH_BYTES];
        if (spawn->nodes[i].pid > 0)
            (void)waitpid(spawn->nodes[i].pid, NULL, 0);
        log_path(spawn, i, path);
        (void)unlink(path);
    }
    if (spawn->folder[0] != '\0')
        (void)rmdir(spawn->folder);
    spawn->count = 0;
}
