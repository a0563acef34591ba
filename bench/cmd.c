#include "bench/cmd.h"

/* The group has twice --clients sessions. The command's filter selects half `a` of each node's
 * sessions; half `b` must never be touched. `close` opens a new group for each run. The other
 * commands change the same group again, each time to another value. A listing must then find that
 * value on exactly half `a`.
 *
 * With --by, each run addresses one session of half `a`, in turn. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/conn_group.h"
#include "bench/cost.h"
#include "bench/login.h"
#include "bench/machine.h"
#include "bench/report.h"
#include "bench/stop.h"
#include "client/weft_control.h"

static const uint64_t SETTLE_NS = 20000000000; /* for clients to be notified of the change */

enum { FILTER_BYTES = 256, CONNECT_MS = 10000, TIMEOUT_MS = 60000, POLL_MS = 20 };

struct cmd;

/* A command, and how its effect is checked. */
struct command {
    const char *name;
    bool closes_sessions; /* the sessions are gone afterwards */
    /* Without `matching`, it addresses cmd->target by ID. */
    enum weft_error (*begin)(struct cmd *cmd, const struct weft_matching *matching);
    /* A filter that selects exactly the changed sessions; NULL: see `closes_sessions`, or there is
     * nothing to see. */
    void (*effect)(const struct cmd *cmd, char filter[FILTER_BYTES]);
};

struct cmd {
    const struct bench_settings *settings; /* from the command line */
    struct bench_settings group_settings;  /* twice as many sessions */
    const struct command *command;
    struct conn_group *group;
    struct weft_client *client;
    uint32_t run;   /* number of this one, from 1 */
    uint32_t round; /* how many runs have addressed its sessions, including itself */
    struct weft_session_id target;
    bool has_result;
    /* The result of the current command. */
    enum weft_error error;
    bool is_complete;
    uint32_t matched, applied, failed, total;
    struct weft_session_id listed; /* one that the last listing has returned */
    uint64_t took_us, slowest_us;  /* the whole; the node that took longest for its part */
    char problem[256];
    /* Over all runs. */
    uint64_t runs, completes, matched_all, applied_all;
    uint64_t strays; /* sessions wrongly matched, changed or closed, or wrongly left out */
    uint64_t lost;   /* closed sessions: the client saw the connection end, but no reason */
    struct histogram latency, slowest;
    struct meter meter; /* covers the commands, without the logins and checks between them */
    char names[BENCH_NODES_MAX][BENCH_NAME_BYTES];
};

/* ---- the commands ---- */

static uint64_t slowest_of(struct weft_rows nodes)
{
    struct weft_node_answer answer;
    uint64_t slowest_us = 0;
    while (weft_next_node(&nodes, &answer))
        if (answer.took_us > slowest_us)
            slowest_us = answer.took_us;
    return slowest_us;
}

static void take_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct cmd *cmd = user;
    (void)client;
    cmd->has_result = true;
    cmd->error = result->error;
    cmd->is_complete = result->is_complete;
    cmd->matched = result->matched;
    cmd->applied = result->applied;
    cmd->failed = result->failed;
    cmd->total = result->total;
    cmd->took_us = result->took_us;
    cmd->slowest_us = slowest_of(result->nodes);
    snprintf(cmd->problem, sizeof cmd->problem, "%.*s", (int)result->text.bytes, result->text.data);
}

static void take_listing(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct cmd *cmd = user;
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_session_row row;
    take_result(client, result, user);
    while (weft_next_node(&nodes, &answer))
        if (weft_next_session(&answer.rows, &row))
            cmd->listed = row.id;
}

static enum weft_error begin_close(struct cmd *cmd, const struct weft_matching *matching)
{
    if (matching == NULL)
        return weft_close_session(cmd->client, cmd->target, "weftbench", TIMEOUT_MS, take_result,
                                  cmd);
    return weft_close_matching(cmd->client, matching, "weftbench", TIMEOUT_MS, take_result, cmd);
}

static enum weft_error begin_conflate(struct cmd *cmd, const struct weft_matching *matching)
{
    bool is_on = cmd->round % 2 == 1;
    if (matching == NULL)
        return weft_set_conflated(cmd->client, cmd->target, is_on, TIMEOUT_MS, take_result, cmd);
    return weft_set_conflated_matching(cmd->client, matching, is_on, TIMEOUT_MS, take_result, cmd);
}

/* Replaces the last round's role by another one. */
static enum weft_error begin_roles(struct cmd *cmd, const struct weft_matching *matching)
{
    char added[32], removed[32];
    snprintf(added, sizeof added, "bench-%" PRIu32, cmd->round);
    snprintf(removed, sizeof removed, "bench-%" PRIu32, cmd->round - 1);
    if (matching == NULL)
        return weft_change_roles(cmd->client, cmd->target, added, removed, TIMEOUT_MS, take_result,
                                 cmd);
    return weft_change_roles_matching(cmd->client, matching, added, removed, TIMEOUT_MS,
                                      take_result, cmd);
}

static enum weft_error begin_set(struct cmd *cmd, const struct weft_matching *matching)
{
    char value[16];
    snprintf(value, sizeof value, "%" PRIu32, cmd->round);
    const struct weft_property mark = {"bench_mark", value};
    if (matching == NULL)
        return weft_set_properties(cmd->client, cmd->target, &mark, 1, TIMEOUT_MS, take_result,
                                   cmd);
    return weft_set_properties_matching(cmd->client, matching, &mark, 1, TIMEOUT_MS, take_result,
                                        cmd);
}

static enum weft_error begin_list(struct cmd *cmd, const struct weft_matching *matching)
{
    if (matching == NULL)
        return weft_get_properties(cmd->client, cmd->target, "bench_number", TIMEOUT_MS,
                                   take_result, cmd);
    return weft_list_sessions(cmd->client, matching->filter, "bench_number", NULL, 0, TIMEOUT_MS,
                              take_listing, cmd);
}

static void effect_of_roles(const struct cmd *cmd, char filter[FILTER_BYTES])
{
    snprintf(filter, FILTER_BYTES, "hasRoles 'bench-%" PRIu32 "'", cmd->run);
}

static void effect_of_set(const struct cmd *cmd, char filter[FILTER_BYTES])
{
    snprintf(filter, FILTER_BYTES, "bench_mark is '%" PRIu32 "'", cmd->run);
}

static const struct command command_table[] = {
    {"close", true, begin_close, NULL},
    {"conflate", false, begin_conflate, NULL},
    {"roles", false, begin_roles, effect_of_roles},
    {"set", false, begin_set, effect_of_set},
    {"ls", false, begin_list, NULL},
};

static const struct command *find_command(const char *name)
{
    for (size_t i = 0; i < sizeof command_table / sizeof command_table[0]; i++)
        if (strcmp(command_table[i].name, name) == 0)
            return &command_table[i];
    return NULL;
}

/* ---- one run ---- */

/* Waits for the answer, and reads what the mesh and the group report meanwhile. */
static bool wait_for_result(struct cmd *cmd)
{
    while (!cmd->has_result && !stop_is_requested()) {
        (void)weft_run(cmd->client, POLL_MS);
        if (!conn_group_pump(cmd->group, 0))
            return false;
    }
    return cmd->has_result;
}

static bool execute_command(struct cmd *cmd, const struct command *command, const char *filter)
{
    cmd->has_result = false;
    const struct weft_matching matching = {.filter = filter};
    enum weft_error error = command->begin(cmd, filter == NULL ? NULL : &matching);
    if (error != WEFT_OK || !wait_for_result(cmd)) {
        fprintf(stderr, "weftbench: the command was not answered: %s\n", weft_error_name(error));
        return false;
    }
    if (cmd->error == WEFT_OK)
        return true;
    fprintf(stderr, "weftbench: the command failed: %s: %s\n", weft_error_name(cmd->error),
            cmd->problem);
    return false;
}

static uint64_t differ(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

/* Checks that exactly so many of half `a` were closed, and that their clients were notified. */
static bool check_closed(struct cmd *cmd, uint32_t targets)
{
    uint64_t deadline_ns = machine_now_ns() + SETTLE_NS;
    uint32_t closed = 0, lost = 0;
    while (closed + lost < targets && machine_now_ns() < deadline_ns && !stop_is_requested()) {
        if (!conn_group_pump(cmd->group, POLL_MS))
            return false;
        closed = conn_group_report(cmd->group)->closed[WEFT_CLOSED_BY_CONTROLLER];
        lost = conn_group_report(cmd->group)->closed[WEFT_CLOSED_CONNECTION_LOST];
        (void)weft_progress(cmd->client);
    }
    const struct conn_report *report = conn_group_report(cmd->group);
    cmd->lost += lost;
    cmd->strays += differ(closed, targets) + report->closed_b +
                   differ(report->established, cmd->group_settings.clients - targets);
    return true;
}

/* Checks that all of half `a`, and no other session of the mesh, has the new value. */
static bool check_effect(struct cmd *cmd)
{
    char filter[FILTER_BYTES], own[2 * FILTER_BYTES];
    const struct command *list = find_command("ls");
    cmd->command->effect(cmd, filter);
    if (!execute_command(cmd, list, filter))
        return false;
    cmd->strays += differ(cmd->total, cmd->settings->clients);
    snprintf(own, sizeof own, "$Environment is 'weftbench %" PRIu64 " a' and %s",
             cmd->settings->seed, filter);
    if (!execute_command(cmd, list, own))
        return false;
    cmd->strays += differ(cmd->total, cmd->settings->clients);
    return true;
}

/* Adds the result of a command by filter, which must have matched so many, to the totals. */
static void count_result(struct cmd *cmd, uint32_t targets)
{
    bool is_listing = strcmp(cmd->command->name, "ls") == 0;
    histogram_add(&cmd->latency, cmd->took_us * 1000);
    histogram_add(&cmd->slowest, cmd->slowest_us * 1000);
    cmd->runs++;
    cmd->completes += cmd->is_complete;
    cmd->matched_all += is_listing ? cmd->total : cmd->matched;
    cmd->applied_all += is_listing ? cmd->total : cmd->applied;
    cmd->strays += differ(is_listing ? cmd->total : cmd->matched, targets);
    cmd->strays += is_listing ? 0 : differ(cmd->applied, targets) + cmd->failed;
}

static bool run_once(struct cmd *cmd)
{
    char filter[FILTER_BYTES];
    snprintf(filter, sizeof filter, "$Environment is 'weftbench %" PRIu64 " a'",
             cmd->settings->seed);
    cmd->round = cmd->run;
    meter_read(&cmd->meter, conn_group_procs(cmd->group));
    if (!execute_command(cmd, cmd->command, filter))
        return false;
    meter_read(&cmd->meter, conn_group_procs(cmd->group));
    count_result(cmd, cmd->settings->clients);
    if (cmd->command->closes_sessions)
        return check_closed(cmd, cmd->settings->clients);
    return cmd->command->effect == NULL || check_effect(cmd);
}

/* ---- one session per run ---- */

static void select_session(const struct cmd *cmd, uint32_t number, char filter[FILTER_BYTES])
{
    if (cmd->settings->by == SELECT_NAME)
        snprintf(filter, FILTER_BYTES, "$Name is 'weftbench-%" PRIu64 "-%" PRIu32 "'",
                 cmd->settings->seed, number);
    else
        snprintf(filter, FILTER_BYTES,
                 "bench_run is '%" PRIu64 "' and bench_number is '%" PRIu32 "'",
                 cmd->settings->seed, number);
}

/* Looks up the IDs, and repeats that for --warmup, in which the nodes build their indexes. */
static bool find_targets(struct cmd *cmd, struct weft_session_id *ids, uint32_t targets)
{
    uint64_t until_ns = machine_now_ns() + cmd->settings->warmup_ns;
    char filter[FILTER_BYTES];
    for (uint64_t i = 0; i < targets || machine_now_ns() < until_ns; i++) {
        select_session(cmd, (uint32_t)(i % targets), filter);
        if (!execute_command(cmd, find_command("ls"), filter))
            return false;
        if (cmd->total != 1) {
            fprintf(stderr,
                    "weftbench: %" PRIu32 " sessions match %s; a node with authentication drops "
                    "offered properties, so use --by name there\n",
                    cmd->total, filter);
            return false;
        }
        ids[i % targets] = cmd->listed;
    }
    return true;
}

static bool run_on_target(struct cmd *cmd, const struct weft_session_id *ids, uint32_t targets)
{
    char filter[FILTER_BYTES];
    bool is_by_id = cmd->settings->by == SELECT_ID;
    cmd->round = (cmd->run - 1) / targets + 1;
    cmd->target = ids[(cmd->run - 1) % targets];
    select_session(cmd, (cmd->run - 1) % targets, filter);
    if (!execute_command(cmd, cmd->command, is_by_id ? NULL : filter))
        return false;
    if (is_by_id) { /* its result has no counts */
        cmd->matched = cmd->applied = cmd->total = 1;
        cmd->is_complete = true;
    }
    count_result(cmd, 1);
    return true;
}

/* A reading of the meter costs more than such a command, so there is one pair for all runs. */
static bool run_on_targets(struct cmd *cmd)
{
    const struct bench_settings *settings = cmd->settings;
    uint32_t targets = settings->runs < settings->clients ? settings->runs : settings->clients;
    struct weft_session_id *ids = calloc(targets, sizeof *ids);
    bool is_running = ids != NULL && find_targets(cmd, ids, targets);
    meter_read(&cmd->meter, conn_group_procs(cmd->group));
    for (cmd->run = 1; is_running && cmd->run <= settings->runs && !stop_is_requested(); cmd->run++)
        is_running = run_on_target(cmd, ids, targets);
    meter_read(&cmd->meter, conn_group_procs(cmd->group));
    free(ids);
    return is_running && cmd->runs > 0 &&
           (!cmd->command->closes_sessions || check_closed(cmd, (uint32_t)cmd->runs));
}

/* ---- all runs ---- */

static bool begin_group(struct cmd *cmd)
{
    cmd->group = conn_group_begin(&cmd->group_settings);
    if (cmd->group == NULL || !conn_group_wait(cmd->group, stop_is_requested))
        return false;
    const struct conn_report *report = conn_group_report(cmd->group);
    for (uint32_t i = 0; i < BENCH_NODES_MAX && report->nodes[i].name[0] != '\0'; i++)
        memcpy(cmd->names[report->nodes[i].server], report->nodes[i].name, BENCH_NAME_BYTES);
    if (report->established == cmd->group_settings.clients)
        return true;
    fprintf(stderr, "weftbench: only %" PRIu32 " of %" PRIu32 " sessions could be opened\n",
            report->established, cmd->group_settings.clients);
    return false;
}

static bool begin_client(struct cmd *cmd)
{
    const struct weft_options options = {.servers = cmd->settings->servers[0]};
    cmd->client = login_new_client(cmd->settings, &options);
    if (cmd->client != NULL && weft_connect(cmd->client, CONNECT_MS) == WEFT_OK)
        return true;
    fprintf(stderr, "weftbench: %s: %s\n", cmd->settings->servers[0],
            cmd->client == NULL ? "no session" : weft_last_failure(cmd->client));
    return false;
}

/* Ends the client first, because a forked process must not copy its context. */
static void end_both(struct cmd *cmd)
{
    weft_destroy(&cmd->client);
    meter_disconnect(&cmd->meter);
    if (cmd->group != NULL) {
        conn_group_end(cmd->group);
        conn_group_destroy(&cmd->group);
    }
}

static void show_progress(const struct cmd *cmd)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r%" PRIu32 " of %" PRIu32 " runs, p50 %.1f ms   ", cmd->run,
                cmd->settings->runs, (double)histogram_quantile(&cmd->latency, 0.5) / 1e6);
}

static bool run_all(struct cmd *cmd)
{
    if (cmd->settings->by != SELECT_MANY)
        return begin_group(cmd) && begin_client(cmd) && run_on_targets(cmd);
    for (cmd->run = 1; cmd->run <= cmd->settings->runs && !stop_is_requested(); cmd->run++) {
        if (cmd->group == NULL && !(begin_group(cmd) && begin_client(cmd)))
            return false;
        if (!run_once(cmd))
            return false;
        show_progress(cmd);
        if (cmd->command->closes_sessions)
            end_both(cmd);
    }
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r%50s\r", "");
    return cmd->runs > 0;
}

static bool has_passed(const struct cmd *cmd)
{
    return cmd->strays == 0 && cmd->completes == cmd->runs;
}

static void print_table(const struct cmd *cmd)
{
    report_print_machine(cmd->settings);
    printf(", %" PRIu32 " client process%s\n", cmd->settings->procs,
           cmd->settings->procs == 1 ? "" : "es");
    printf("commands   %s: %" PRIu64 " runs, %" PRIu64 " complete; each on %" PRIu32 " of %" PRIu32
           " sessions\n",
           cmd->command->name, cmd->runs, cmd->completes,
           cmd->settings->by == SELECT_MANY ? cmd->settings->clients : 1,
           cmd->group_settings.clients);
    printf("           %" PRIu64 " matched, %" PRIu64 " applied in all\n", cmd->matched_all,
           cmd->applied_all);
    report_print_latency(cmd->settings, &cmd->latency);
    printf("slowest node's part: p50 %.1f ms, max %.1f ms\n",
           (double)histogram_quantile(&cmd->slowest, 0.5) / 1e6, (double)cmd->slowest.max / 1e6);
    if (cmd->lost > 0)
        printf("           %" PRIu64 " clients saw their connection end and not why\n", cmd->lost);
    cost_print(&cmd->meter, cmd->matched_all);
    printf("checks     %" PRIu64 " sessions met that should not be, or missed\n", cmd->strays);
    puts(has_passed(cmd) ? "PASS" : "FAIL");
}

static bool write_json(struct cmd *cmd)
{
    cJSON *object = report_json_begin(cmd->settings, cmd->names);
    cJSON_AddStringToObject(object, "command", cmd->command->name);
    if (cmd->settings->by != SELECT_MANY)
        cJSON_AddStringToObject(object, "by", bench_selection_name(cmd->settings->by));
    cJSON *commands = cJSON_AddObjectToObject(object, "commands");
    cJSON_AddNumberToObject(commands, "run", (double)cmd->runs);
    cJSON_AddNumberToObject(commands, "complete", (double)cmd->completes);
    cJSON_AddNumberToObject(commands, "matched", (double)cmd->matched_all);
    cJSON_AddNumberToObject(commands, "applied", (double)cmd->applied_all);
    report_json_latency(object, cmd->settings, &cmd->latency);
    cost_json(object, &cmd->meter, cmd->matched_all, (double)cmd->latency.sum / 1e9);
    cJSON *checks = cJSON_AddObjectToObject(object, "checks");
    cJSON_AddNumberToObject(checks, "strays", (double)cmd->strays);
    return report_json_end(object, cmd->settings, has_passed(cmd));
}

enum bench_exit cmd_run(const struct bench_settings *settings, struct spawn *spawn)
{
    static struct cmd cmd;
    cmd = (struct cmd){.settings = settings,
                       .group_settings = *settings,
                       .command = find_command(settings->command)};
    cmd.group_settings.clients = 2 * settings->clients;
    meter_begin(&cmd.meter, settings, spawn, NULL);
    cmd.meter.is_intermittent = true;
    bool has_run = run_all(&cmd);
    end_both(&cmd);
    meter_end(&cmd.meter);
    if (!has_run)
        return BENCH_NOT_RUN;
    if (report_table_is_wanted(settings))
        print_table(&cmd);
    if (!write_json(&cmd))
        return BENCH_NOT_RUN;
    return has_passed(&cmd) ? BENCH_PASSED : BENCH_FAILED;
}
