#include "bench/compare.h"

#include <fcntl.h>
#include <math.h>
#include <string.h>
#include <unistd.h>

#include "bench/result.h"

/* The metrics of all subcommands; those missing from a result are skipped. `better` gives the
 * direction. */
static const struct {
    const char *path, *name, *better;
} metrics[] = {
    {"rate_done", "done a second", "more"},
    {"latency_us.mean", "latency mean, us", "less"},
    {"latency_us.p50", "latency p50, us", "less"},
    {"latency_us.p90", "latency p90, us", "less"},
    {"latency_us.p99", "latency p99, us", "less"},
    {"latency_us.p99_9", "latency p99.9, us", "less"},
    {"latency_us.max", "latency max, us", "less"},
    {"cost.cpu_us_per_request", "nodes' CPU a request, us", "less"},
    {"receipts.per_s", "receipts a second", "more"},
    {"cost.cpu_us_per_receipt", "nodes' CPU a receipt, us", "less"},
    {"cost.messages_per_frame.clients", "messages a frame, clients", "more"},
    {"cost.messages_per_frame.peers", "messages a frame, peers", "more"},
};

static const char *const settings[] = {
    "settings.loop",         "settings.rate",
    "settings.clients",      "settings.handlers",
    "settings.procs",        "settings.pipeline",
    "settings.route",        "settings.size_bytes",
    "settings.transport",    "settings.duration_s",
    "settings.warmup_s",     "settings.check",
    "receipts.publishers",   "receipts.topics",
    "receipts.conflate",     "receipts.shape",
    "receipts.qos",          "receipts.persistent",
    "receipts.mqtt_version", "settings.one_handler",
    "settings.path",         "command",
};

enum {
    METRICS = sizeof metrics / sizeof metrics[0],
    SETTINGS = sizeof settings / sizeof settings[0],
};

cJSON *compare_load(const char *file, const char *subcommand)
{
    int fd = open(file, O_RDONLY | O_CLOEXEC);
    cJSON *result = fd < 0 ? NULL : result_read(fd);
    if (fd >= 0)
        close(fd);
    const cJSON *measured = cJSON_GetObjectItemCaseSensitive(result, "bench");
    if (cJSON_IsString(measured) && strcmp(measured->valuestring, subcommand) == 0)
        return result;
    fprintf(stderr, "weftbench: %s contains no result of `%s --json`\n", file, subcommand);
    cJSON_Delete(result);
    return NULL;
}

bool compare_ratio(const cJSON *older, const cJSON *newer, const char *path, double *ratio)
{
    const cJSON *before = result_item(older, path), *after = result_item(newer, path);
    if (!cJSON_IsNumber(before) || !cJSON_IsNumber(after) || before->valuedouble <= 0)
        return false;
    *ratio = after->valuedouble / before->valuedouble;
    return true;
}

static void print_setting(FILE *out, const cJSON *older, const cJSON *newer, const char *path)
{
    const cJSON *before = result_item(older, path), *after = result_item(newer, path);
    if (before == NULL || after == NULL || cJSON_Compare(before, after, true))
        return;
    const char *dot = strchr(path, '.');
    char *was = cJSON_PrintUnformatted(before), *is = cJSON_PrintUnformatted(after);
    if (was != NULL && is != NULL)
        fprintf(out, "           asked differently: %s was %s, is %s\n",
                dot == NULL ? path : dot + 1, was, is);
    cJSON_free(was);
    cJSON_free(is);
}

static void print_metric(FILE *out, const char *name, double before, double after,
                         const char *better)
{
    fprintf(out, "           %-26s %12.1f %12.1f %8.2f  (%s is better)\n", name, before, after,
            after / before, better);
}

/* CPU time per operation of the whole cluster; 0: unknown. */
struct node_costs {
    double busiest_us, mean_us;
};

static struct node_costs read_node_costs(const cJSON *result)
{
    static const char prefix[] = "cpu_us_per_";
    const cJSON *nodes = result_item(result, "cost.nodes"), *node;
    struct node_costs costs = {0, 0};
    cJSON_ArrayForEach(node, nodes)
    {
        const cJSON *cost = cJSON_IsObject(node) ? node->child : NULL;
        while (cost != NULL && strncmp(cost->string, prefix, sizeof prefix - 1) != 0)
            cost = cost->next;
        if (cost == NULL)
            return (struct node_costs){0, 0};
        costs.busiest_us = fmax(costs.busiest_us, cost->valuedouble);
        costs.mean_us += cost->valuedouble / cJSON_GetArraySize(nodes);
    }
    return costs;
}

static void print_nodes(FILE *out, const cJSON *older, const cJSON *newer)
{
    const struct node_costs before = read_node_costs(older), after = read_node_costs(newer);
    int was = cJSON_GetArraySize(result_item(older, "placement.nodes"));
    int is = cJSON_GetArraySize(result_item(newer, "placement.nodes"));
    bool has_costs = before.mean_us > 0 && after.mean_us > 0;
    if (has_costs) {
        print_metric(out, "mean node's CPU, us", before.mean_us, after.mean_us, "less");
        print_metric(out, "busiest node's CPU, us", before.busiest_us, after.busiest_us, "less");
    }
    if (was > 0 && was != is)
        fprintf(out, "           the number of nodes was %d, is %d%s\n", was, is,
                has_costs ? ": the busiest node limits capacity, not the total" : "");
}

void compare_print(FILE *out, const cJSON *older, const cJSON *newer)
{
    const cJSON *time = result_item(older, "time");
    fprintf(out, "compared   with the run of %s\n",
            cJSON_IsString(time) ? time->valuestring : "(unknown)");
    fprintf(out, "           %-26s %12s %12s %8s\n", "", "old", "new", "new:old");
    for (unsigned i = 0; i < SETTINGS; i++)
        print_setting(out, older, newer, settings[i]);
    for (unsigned i = 0; i < METRICS; i++) {
        double ratio;
        if (!compare_ratio(older, newer, metrics[i].path, &ratio))
            continue;
        print_metric(out, metrics[i].name, result_number(older, metrics[i].path),
                     result_number(newer, metrics[i].path), metrics[i].better);
    }
    print_nodes(out, older, newer);
}
