#include "client/ctl/cmd_rebalance.h"

#include <stdio.h>

#include "client/ctl/coverage.h"
#include "client/weft_nodes.h"
#include "proto/command.h"

enum { POLL_MS = 200, RATE_MAX = 100000, KINDS = 2 };

static const char *const counts[KINDS] = {"clients", "offline"};
static const char *const moves[KINDS] = {"evicted", "migrated"};
static const char *const excesses[KINDS] = {"excess_clients", "excess_offline"};

/* The sums over the serving nodes. */
struct summary {
    uint64_t nodes, totals[KINDS];
    unsigned nodes_by_zone;
    uint64_t state; /* running if any node's is, and otherwise the highest */
    bool is_uneven[KINDS];
};

static uint64_t value_of(const struct weft_node_answer *answer, const char *name)
{
    struct weft_rows rows = answer->rows;
    struct weft_counter_row row;
    while (answer->error == WEFT_OK && weft_next_counter(&rows, &row)) {
        if (span_equal(span_of(row.name.data, row.name.bytes), span_text(name)))
            return row.value;
    }
    return 0;
}

static bool next_serving(struct weft_rows *nodes, struct weft_node_answer *answer)
{
    while (weft_next_node(nodes, answer)) {
        if (value_of(answer, "serving") != 0)
            return true;
    }
    return false;
}

/* With rebalance.by_zone, a node is compared only with those that report the same zone. */
static struct summary sum_zone(const struct weft_result *result, uint64_t zone)
{
    struct summary summary = {.nodes = 0};
    struct weft_node_answer answer;
    for (struct weft_rows nodes = result->nodes; next_serving(&nodes, &answer);) {
        if (value_of(&answer, "zone") != zone)
            continue;
        summary.nodes++;
        for (int kind = 0; kind < KINDS; kind++)
            summary.totals[kind] += value_of(&answer, counts[kind]);
    }
    for (struct weft_rows nodes = result->nodes; next_serving(&nodes, &answer);) {
        for (int kind = 0; kind < KINDS && value_of(&answer, "zone") == zone; kind++)
            summary.is_uneven[kind] |= !command_is_balanced(value_of(&answer, counts[kind]),
                                                            summary.totals[kind], summary.nodes);
    }
    return summary;
}

static struct summary summarize(const struct weft_result *result)
{
    struct summary summary = {.nodes = 0};
    struct weft_node_answer answer;
    for (struct weft_rows nodes = result->nodes; next_serving(&nodes, &answer);) {
        uint64_t state = value_of(&answer, "state");
        summary.nodes++;
        summary.nodes_by_zone += value_of(&answer, "zone") != 0;
        if (summary.state != REBALANCE_RUNNING &&
            (state == REBALANCE_RUNNING || state > summary.state))
            summary.state = state;
        for (int kind = 0; kind < KINDS; kind++)
            summary.totals[kind] += value_of(&answer, counts[kind]);
    }
    return summary;
}

static const char *name_outcome(const struct summary *summary, bool is_dry)
{
    static const char *const names[] = {"idle", "running", "balanced", "stalled", "stopped"};
    if (is_dry && summary->state != REBALANCE_RUNNING)
        return summary->is_uneven[0] || summary->is_uneven[1] ? "unbalanced" : "balanced";
    return summary->state <= REBALANCE_STOPPED ? names[summary->state] : "unknown";
}

/* Also notes in the summary whether the node's zone is uneven. */
static void add_node(cJSON *entry, const struct weft_node_answer *answer,
                     const struct weft_result *result, struct summary *summary, bool is_dry)
{
    const struct summary zone = sum_zone(result, value_of(answer, "zone"));
    for (int kind = 0; kind < KINDS && answer->error == WEFT_OK; kind++) {
        uint64_t count = value_of(answer, counts[kind]);
        uint64_t mean = zone.is_uneven[kind] ? zone.totals[kind] / zone.nodes : count;
        summary->is_uneven[kind] |= zone.is_uneven[kind];
        cJSON_AddNumberToObject(entry, counts[kind], (double)count);
        if (is_dry)
            cJSON_AddNumberToObject(entry, excesses[kind],
                                    count > mean ? (double)(count - mean) : 0);
        else
            cJSON_AddNumberToObject(entry, moves[kind], (double)value_of(answer, moves[kind]));
    }
}

static int write_result(struct ctl *ctl, const struct weft_result *result, bool is_dry)
{
    const char *const *last = is_dry ? excesses : moves;
    const struct output_column columns[] = {
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {counts[0], "CLIENTS", NULL, OUTPUT_NUMBER, false},
        {counts[1], "OFFLINE", NULL, OUTPUT_NUMBER, false},
        {last[0], is_dry ? "EXCESS-CLIENTS" : "EVICTED", NULL, OUTPUT_NUMBER, false},
        {last[1], is_dry ? "EXCESS-OFFLINE" : "MIGRATED", NULL, OUTPUT_NUMBER, false},
    };
    struct summary summary = summarize(result);
    if (ctl_flag(ctl, FLAG_STOP) != NULL && summary.state != REBALANCE_STOPPED)
        summary.state = REBALANCE_IDLE; /* the nodes report the outcome of an earlier round */
    struct weft_node_answer answer = {0};
    cJSON *document = cJSON_CreateObject(), *nodes = cJSON_CreateArray();
    char footer[128];
    while (coverage_next(result, &answer))
        add_node(coverage_add_node(nodes, &answer), &answer, result, &summary, is_dry);
    cJSON_AddStringToObject(document, "outcome", name_outcome(&summary, is_dry));
    coverage_add(document, result, nodes);
    (void)snprintf(footer, sizeof footer, "%s: %llu clients, %llu offline sessions, nodes %u/%u",
                   name_outcome(&summary, is_dry), (unsigned long long)summary.totals[0],
                   (unsigned long long)summary.totals[1], result->nodes_answered,
                   result->nodes_asked);
    const struct output_view view = {
        .list = "nodes", .columns = columns, .columns_count = 5, .footer = footer};
    int code = output_finish(&ctl->output, document, &view);
    if (summary.nodes_by_zone > 0 && summary.nodes_by_zone < summary.nodes)
        output_error_note("note",
                          "rebalance.by_zone is set on only %u of %u nodes, so rounds can end "
                          "before the clients are spread; set it on all nodes or on none",
                          summary.nodes_by_zone, (unsigned)summary.nodes);
    return code == EXIT_COMPLETE ? coverage_check(result) : code;
}

/* Polls until the round has ended. The round may move weftctl's own session, so failed polls are
 * repeated until the timeout. */
static const struct weft_result *await_round(struct ctl *ctl, const struct weft_result *result)
{
    uint64_t end_ms = 0;
    while (result->error == WEFT_OK ? summarize(result).state == REBALANCE_RUNNING
                                    : ctl_now_ms() < end_ms) {
        uint64_t now_ms = ctl_now_ms();
        if (result->error == WEFT_OK)
            end_ms = now_ms + ctl->timeout_ms;
        for (uint64_t next_ms = now_ms + POLL_MS; now_ms < next_ms; now_ms = ctl_now_ms())
            (void)weft_run(ctl->client, (int)(next_ms - now_ms));
        result = weft_rebalance_wait(ctl->client, WEFT_REBALANCE_QUERY, 0, ctl->timeout_ms);
    }
    return result;
}

int cmd_rebalance_run(struct ctl *ctl)
{
    bool is_dry = ctl_flag(ctl, FLAG_DRY_RUN) != NULL, stops = ctl_flag(ctl, FLAG_STOP) != NULL;
    uint64_t rate;
    if (!ctl_count(ctl, FLAG_RATE, "--rate", 1, RATE_MAX, 0, &rate))
        return EXIT_USAGE;
    if (stops && (is_dry || rate != 0))
        return output_error_usage("--stop cannot be combined with --dry-run or --rate");
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    enum weft_rebalance_action action = stops    ? WEFT_REBALANCE_STOP
                                        : is_dry ? WEFT_REBALANCE_QUERY
                                                 : WEFT_REBALANCE_START;
    const struct weft_result *result =
        weft_rebalance_wait(ctl->client, action, (uint32_t)rate, ctl->timeout_ms);
    if (action == WEFT_REBALANCE_START)
        result = await_round(ctl, result);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    code = write_result(ctl, result, is_dry);
    uint64_t state = summarize(result).state;
    if (code == EXIT_ERROR || action != WEFT_REBALANCE_START || state == REBALANCE_BALANCED)
        return code;
    output_error_note("UNSATISFIED_CONSTRAINT", "the cluster stays unbalanced: %s",
                      state == REBALANCE_STALLED
                          ? "clients reconnect to the same nodes or cannot move, or nodes are "
                            "full; check the load balancer and rebalance.exclude"
                          : "the round was stopped");
    return EXIT_ERROR;
}
