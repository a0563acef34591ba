#include "bench/meter.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bench/login.h"

enum { PATH_BYTES = 300, LINE_BYTES = 512, QUERY_TIMEOUT_MS = 2000, THREADS_MAX = 64 };

/* A node updates its counter of CPU time once a second, which is too coarse for shorter runs. */
static const uint64_t REPORTED_CPU_INTERVAL_MIN_NS = 4500000000;

struct thread_use {
    pid_t thread;
    uint64_t cpu_ns;
};

struct meter_reading {
    uint64_t at_ns;
    struct machine_ticks ticks;
    bool has_members; /* the query was answered, so a node that is not listed is no member */
    struct {
        uint64_t instance; /* 0: not listed */
        uint64_t cpu_ns, reported_cpu_ms;
        struct thread_use threads[THREADS_MAX]; /* without further ones */
        bool has_flows;
        struct meter_flow flows[METER_CHANNELS];
    } nodes[BENCH_NODES_MAX];
    uint64_t clients_ns[BENCH_PROCS_MAX];
};

/* ---- processes ---- */

uint64_t meter_cpu_ns(pid_t pid)
{
    clockid_t clock;
    struct timespec used;
    if (pid <= 0 || clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
        return 0;
    return (uint64_t)used.tv_sec * 1000000000u + (uint64_t)used.tv_nsec;
}

/* Reads what each thread of a process has used. The scheduler's own count is exact. */
static void read_threads(pid_t pid, struct thread_use threads[THREADS_MAX])
{
    char path[PATH_BYTES];
    unsigned count = 0;
    snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
    DIR *folder = pid <= 0 ? NULL : opendir(path);
    const struct dirent *entry;
    while (folder != NULL && count < THREADS_MAX && (entry = readdir(folder)) != NULL) {
        pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);
        snprintf(path, sizeof path, "/proc/%d/task/%d/schedstat", (int)pid, (int)thread);
        FILE *file = thread <= 0 ? NULL : fopen(path, "re");
        if (file == NULL)
            continue;
        char line[LINE_BYTES] = "";
        if (fgets(line, sizeof line, file) != NULL)
            threads[count++] = (struct thread_use){thread, strtoull(line, NULL, 10)};
        (void)fclose(file);
    }
    if (folder != NULL)
        (void)closedir(folder);
}

/* A line of the kernel's table: "sl local:port remote:port state .. .. .. .. .. inode ..". The
 * inode if its socket listens on `local`; else 0. */
static uint64_t inode_in(char *line, const char *local)
{
    enum { AT_LOCAL = 1, AT_STATE = 3, AT_INODE = 9, FIELDS = 10, TCP_LISTENING = 0x0a };
    const char *fields[FIELDS];
    char *rest = NULL;
    unsigned count = 0;
    for (char *word = strtok_r(line, " ", &rest); word != NULL && count < FIELDS;
         word = strtok_r(NULL, " ", &rest))
        fields[count++] = word;
    if (count < FIELDS || strcmp(fields[AT_LOCAL], local) != 0 ||
        strtoul(fields[AT_STATE], NULL, 16) != TCP_LISTENING)
        return 0;
    return strtoull(fields[AT_INODE], NULL, 10);
}

/* Returns the inode of the socket that listens on exactly this IP address and port; 0: none. */
static uint64_t listening_inode(const char *host, uint16_t port)
{
    char line[LINE_BYTES], local[48];
    uint32_t words[4] = {0}; /* the kernel prints an address as words in its own byte order */
    uint64_t found = 0;
    bool is_v4 = inet_pton(AF_INET, host, words) == 1;
    if (!is_v4 && inet_pton(AF_INET6, host, words) != 1)
        return 0;
    if (is_v4)
        snprintf(local, sizeof local, "%08X:%04X", words[0], port);
    else
        snprintf(local, sizeof local, "%08X%08X%08X%08X:%04X", words[0], words[1], words[2],
                 words[3], port);
    FILE *table = fopen(is_v4 ? "/proc/net/tcp" : "/proc/net/tcp6", "re");
    while (table != NULL && found == 0 && fgets(line, sizeof line, table) != NULL)
        found = inode_in(line, local);
    if (table != NULL)
        (void)fclose(table);
    return found;
}

static bool holds_socket(const char *process, uint64_t inode)
{
    char path[PATH_BYTES], wanted[LINE_BYTES], target[LINE_BYTES];
    bool holds = false;
    snprintf(path, sizeof path, "/proc/%s/fd", process);
    snprintf(wanted, sizeof wanted, "socket:[%" PRIu64 "]", inode);
    DIR *descriptors = opendir(path);
    const struct dirent *entry;
    while (descriptors != NULL && !holds && (entry = readdir(descriptors)) != NULL) {
        ssize_t bytes = readlinkat(dirfd(descriptors), entry->d_name, target, sizeof target - 1);
        target[bytes < 0 ? 0 : bytes] = '\0';
        holds = strcmp(target, wanted) == 0;
    }
    if (descriptors != NULL)
        (void)closedir(descriptors);
    return holds;
}

pid_t meter_listener(const char *host, uint16_t port)
{
    char mapped[PATH_BYTES];
    snprintf(mapped, sizeof mapped, "::ffff:%s", host);
    /* In the order in which the kernel chooses a socket for a connection. */
    const char *hosts[] = {host, mapped, strchr(host, ':') == NULL ? "0.0.0.0" : "::", "::"};
    uint64_t inode = 0;
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0] && inode == 0; i++)
        inode = listening_inode(hosts[i], port);
    pid_t pid = 0;
    DIR *processes = inode == 0 ? NULL : opendir("/proc");
    const struct dirent *entry;
    while (processes != NULL && pid == 0 && (entry = readdir(processes)) != NULL)
        if (isdigit((unsigned char)entry->d_name[0]) && holds_socket(entry->d_name, inode))
            pid = (pid_t)strtol(entry->d_name, NULL, 10);
    if (processes != NULL)
        (void)closedir(processes);
    return pid;
}

static pid_t pid_of_server(const char *address)
{
    const char *server = bench_server_name(address);
    const char *colon = strrchr(server, ':');
    char host[INET_ADDRSTRLEN];
    if (colon == NULL)
        return 0;
    uint16_t port = (uint16_t)strtoul(colon + 1, NULL, 10);
    snprintf(host, sizeof host, "%.*s", (int)(colon - server), server);
    if (strncmp(host, "127.", 4) == 0)
        return meter_listener(host, port);
    bool is_name = strcmp(host, "localhost") == 0;
    pid_t pid = is_name ? meter_listener("127.0.0.1", port) : 0;
    return pid == 0 && (is_name || strcmp(host, "[::1]") == 0) ? meter_listener("::1", port) : pid;
}

/* ---- counters ---- */

static bool is_text(struct weft_text text, const char *string)
{
    return strlen(string) == text.bytes && memcmp(string, text.data, text.bytes) == 0;
}

static void add_counter(struct meter_flow flows[METER_CHANNELS], const struct weft_counter_row *row)
{
    static const struct {
        const char *name;
        enum meter_channel channel;
        bool is_frames;
    } counted[] = {
        {"client_frames_in", METER_CLIENTS, true},    {"client_frames_out", METER_CLIENTS, true},
        {"client_messages_in", METER_CLIENTS, false}, {"client_messages_out", METER_CLIENTS, false},
        {"forward_frames_in", METER_PEERS, true},     {"forward_frames_out", METER_PEERS, true},
        {"forward_messages_in", METER_PEERS, false},  {"forward_messages_out", METER_PEERS, false},
        {"forward_frames_out", METER_SENT, true},     {"forward_messages_out", METER_SENT, false},
        {"gossip_frames_out", METER_SENT, true},      {"gossip_messages_out", METER_SENT, false},
    };
    for (size_t i = 0; i < sizeof counted / sizeof counted[0]; i++) {
        struct meter_flow *flow = &flows[counted[i].channel];
        if (!is_text(row->name, counted[i].name))
            continue;
        if (counted[i].is_frames)
            flow->frames += row->value;
        else
            flow->messages += row->value;
    }
}

static uint32_t server_of(const struct meter *meter, struct weft_text name)
{
    uint32_t server = 0;
    for (; server < meter->settings->servers_count; server++) {
        const char *own =
            meter->spawn->count > 0 ? meter->spawn->nodes[server].name : meter->names[server];
        if (is_text(name, own))
            break;
    }
    return server;
}

/* Queries the counters of all nodes at once. */
static void read_flows(struct meter *meter, struct meter_reading *reading)
{
    struct weft_node_answer answer;
    meter_connect(meter);
    if (meter->client == NULL || !weft_is_open(meter->client))
        return;
    const struct weft_result *result = weft_counters_wait(meter->client, NULL, QUERY_TIMEOUT_MS);
    struct weft_rows nodes = result->nodes;
    while (weft_next_node(&nodes, &answer)) {
        uint32_t server = server_of(meter, answer.node);
        struct weft_counter_row row;
        reading->has_members = true;
        if (server == meter->settings->servers_count)
            continue;
        reading->nodes[server].instance = answer.instance;
        if (answer.error != WEFT_OK)
            continue;
        reading->nodes[server].has_flows = true;
        while (weft_next_counter(&answer.rows, &row)) {
            add_counter(reading->nodes[server].flows, &row);
            if (is_text(row.name, "cpu_ms"))
                reading->nodes[server].reported_cpu_ms = row.value;
        }
    }
}

/* ---- readings ---- */

static void mark_repeated(struct meter *meter, uint32_t server)
{
    struct meter_node *node = &meter->nodes[server];
    for (uint32_t i = 0; i < server; i++)
        if (meter->nodes[i].pid == node->pid && strcmp(meter->names[i], meter->names[server]) == 0)
            *node = (struct meter_node){.is_repeated = true};
}

/* Returns the first server that has answered a worker, or else the first one. */
static uint32_t choose_server(const struct bench_settings *settings,
                              char names[BENCH_NODES_MAX][BENCH_NAME_BYTES])
{
    for (uint32_t i = 0; names != NULL && i < settings->servers_count; i++)
        if (names[i][0] != '\0')
            return i;
    return 0;
}

void meter_begin(struct meter *meter, const struct bench_settings *settings,
                 const struct spawn *spawn, char names[BENCH_NODES_MAX][BENCH_NAME_BYTES])
{
    *meter = (struct meter){.settings = settings, .spawn = spawn};
    bool is_spawned = spawn->count > 0;
    for (uint32_t i = 0; i < settings->servers_count; i++) {
        const char *name =
            is_spawned ? spawn->nodes[i].name : bench_server_name(settings->servers[i]);
        snprintf(meter->names[i], BENCH_NAME_BYTES, "%s",
                 names != NULL && names[i][0] != '\0' ? names[i] : name);
        meter->nodes[i].pid =
            is_spawned ? spawn->nodes[i].pid : pid_of_server(settings->servers[i]);
        mark_repeated(meter, i);
    }
    if (settings->protocol == PROTOCOL_WEFT && (names != NULL || is_spawned))
        meter->server = settings->servers[choose_server(settings, names)];
    else if (is_spawned)
        meter->server = spawn->nodes[0].clients;
}

void meter_identify_remote_nodes(struct meter *meter)
{
    const struct bench_settings *settings = meter->settings;
    for (uint32_t i = 0; i < settings->servers_count; i++) {
        if (meter->nodes[i].pid > 0 || meter->nodes[i].is_repeated)
            continue;
        const struct weft_options options = {.servers = settings->servers[i], .no_reconnect = true};
        struct weft_client *client = login_new_client(settings, &options);
        if (client != NULL && weft_connect(client, QUERY_TIMEOUT_MS) == WEFT_OK) {
            snprintf(meter->names[i], BENCH_NAME_BYTES, "%s", weft_node(client));
            meter->server = settings->servers[i];
        }
        weft_destroy(&client);
    }
}

void meter_connect(struct meter *meter)
{
    if (meter->server == NULL || meter->client != NULL)
        return;
    const struct weft_options options = {.servers = meter->server};
    meter->client = login_new_client(meter->settings, &options);
    if (meter->client != NULL)
        (void)weft_connect(meter->client, QUERY_TIMEOUT_MS);
}

void meter_disconnect(struct meter *meter)
{
    weft_destroy(&meter->client);
}

/* Returns the CPU time between two readings; a process that has exited has none. */
static uint64_t used_ns(uint64_t before_ns, uint64_t now_ns)
{
    return now_ns > before_ns ? now_ns - before_ns : 0;
}

uint64_t meter_since(uint64_t before, uint64_t now)
{
    return now >= before ? now - before : now;
}

/* Returns what the thread that used most has used between two readings. */
static uint64_t busiest_thread_ns(const struct thread_use *before, const struct thread_use *now)
{
    uint64_t most_ns = 0;
    for (unsigned i = 0; i < THREADS_MAX && now[i].thread != 0; i++) {
        unsigned j = 0;
        while (j < THREADS_MAX && before[j].thread != now[i].thread)
            j++;
        uint64_t thread_ns = used_ns(j < THREADS_MAX ? before[j].cpu_ns : 0, now[i].cpu_ns);
        if (thread_ns > most_ns)
            most_ns = thread_ns;
    }
    return most_ns;
}

static void add_differences(struct meter *meter, const struct meter_reading *now)
{
    const struct meter_reading *before = meter->before;
    uint64_t busiest_ns = 0;
    meter->queries++;
    meter->took_ns += now->at_ns - before->at_ns;
    meter->ticks.idle += used_ns(before->ticks.idle, now->ticks.idle);
    meter->ticks.all += used_ns(before->ticks.all, now->ticks.all);
    for (uint32_t i = 0; i < meter->settings->servers_count; i++) {
        struct meter_node *node = &meter->nodes[i];
        node->cpu_ns += used_ns(before->nodes[i].cpu_ns, now->nodes[i].cpu_ns);
        node->busiest_thread_ns +=
            busiest_thread_ns(before->nodes[i].threads, now->nodes[i].threads);
        node->has_ended |= now->nodes[i].cpu_ns < before->nodes[i].cpu_ns;
        uint64_t was = before->nodes[i].instance, is = now->nodes[i].instance;
        node->has_ended |= node->pid == 0 && was != 0 && is == 0 && now->has_members;
        node->has_restarted |= was != 0 && is != 0 && is != was;
        node->has_flows = now->nodes[i].has_flows && before->nodes[i].has_flows;
        bool is_reported = node->pid == 0 && node->has_flows &&
                           now->at_ns - before->at_ns >= REPORTED_CPU_INTERVAL_MIN_NS;
        if (is_reported)
            node->cpu_ns += 1000000 * meter_since(before->nodes[i].reported_cpu_ms,
                                                  now->nodes[i].reported_cpu_ms);
        node->has_cpu = is_reported || (node->pid > 0 && !node->has_ended);
        for (unsigned j = 0; node->has_flows && j < METER_CHANNELS; j++) {
            const struct meter_flow *from = &before->nodes[i].flows[j];
            const struct meter_flow *to = &now->nodes[i].flows[j];
            node->flows[j].messages += meter_since(from->messages, to->messages);
            node->flows[j].frames += meter_since(from->frames, to->frames);
        }
    }
    for (uint32_t i = 0; i < BENCH_PROCS_MAX; i++) {
        uint64_t client_ns = used_ns(before->clients_ns[i], now->clients_ns[i]);
        meter->clients_cpu_ns += client_ns;
        if (client_ns > busiest_ns)
            busiest_ns = client_ns;
    }
    meter->busiest_cpu_ns += busiest_ns;
}

void meter_read(struct meter *meter, const struct procs *clients)
{
    struct meter_reading *reading = calloc(1, sizeof *reading);
    if (reading == NULL)
        return;
    /* Under continuous load, CPU time is read first, because the query may be slow. Otherwise the
     * query comes first, so that its cost is not attributed to a short interval. */
    bool queries_first = meter->before == NULL && meter->is_intermittent;
    if (queries_first)
        read_flows(meter, reading);
    reading->at_ns = machine_now_ns();
    reading->ticks = machine_read_ticks();
    for (uint32_t i = 0; i < meter->settings->servers_count; i++) {
        reading->nodes[i].cpu_ns = meter_cpu_ns(meter->nodes[i].pid);
        read_threads(meter->nodes[i].pid, reading->nodes[i].threads);
    }
    for (uint32_t i = 0; clients != NULL && i < procs_count(clients); i++)
        reading->clients_ns[i] = meter_cpu_ns(procs_pid(clients, i));
    if (!queries_first)
        read_flows(meter, reading);
    if (meter->before == NULL) {
        meter->before = reading;
        return;
    }
    add_differences(meter, reading);
    free(reading);
    free(meter->before);
    meter->before = NULL;
}

void meter_keepalive(struct meter *meter)
{
    if (meter->client != NULL)
        (void)weft_progress(meter->client);
}

void meter_end(struct meter *meter)
{
    meter_disconnect(meter);
    free(meter->before);
    meter->before = NULL;
}

double meter_us_each(uint64_t cpu_ns, uint64_t requests)
{
    return requests == 0 ? 0 : (double)cpu_ns / 1e3 / (double)requests;
}

double meter_batch(const struct meter_flow *flow)
{
    return flow->frames == 0 ? 0 : (double)flow->messages / (double)flow->frames;
}
