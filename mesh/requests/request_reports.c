/* request_reports.c - the budgets of the handler's node, and the reports that the caller's node has
 * received. */
#include "mesh/requests/request_reports.h"

#include "mesh/requests/requests.h"
#include "mesh/sessions/session_table.h"
#include "proto/hash.h"

/* The budget for successes that are not among the slowest here. They may still be on the caller's
 * node, where they have waited. */
enum { SUCCESS_BURST = 20, SUCCESS_INTERVAL_MS = 200 };

static bool is_among_slowest(struct report_budget *budget, uint64_t period, uint64_t took_us)
{
    uint64_t *fastest = budget->slowest_us;
    if (budget->period != period)
        *budget = (struct report_budget){.tat_ns = budget->tat_ns, .period = period};
    for (int i = 1; i < REQUEST_HISTORY_SLOWEST; i++)
        fastest = budget->slowest_us[i] < *fastest ? &budget->slowest_us[i] : fastest;
    if (took_us <= *fastest)
        return false;
    *fastest = took_us;
    return true;
}

bool request_reports_is_due(struct requests *requests, const struct inflight *inflight,
                            enum error outcome, uint64_t took_us)
{
    const struct context *context = requests->env.context;
    uint64_t hash = hash_mix(inflight->local_handler + inflight->caller_key) + outcome;
    struct report_budget *budget = &requests->reports.budgets[hash % REQUEST_REPORTS_BUDGETS];
    bool is_ok = outcome == ERROR_OK;
    uint64_t interval_ns = (is_ok ? SUCCESS_INTERVAL_MS : REQUEST_HISTORY_INTERVAL_MS + 0) * MS_NS;
    uint64_t burst_ns = (is_ok ? SUCCESS_BURST : REQUEST_HISTORY_BURST + 0) * interval_ns;
    if (is_ok && took_us >= REQUEST_HISTORY_SLOW_MS * 1000 &&
        is_among_slowest(budget, context->wall_ms / REQUEST_HISTORY_PERIOD_MS, took_us))
        return true;
    if (budget->tat_ns >= context->now_ns + burst_ns)
        return false;
    budget->tat_ns =
        (budget->tat_ns > context->now_ns ? budget->tat_ns : context->now_ns) + interval_ns;
    return true;
}

static uint64_t block_of(const struct inflight *inflight)
{
    return inflight->trace_key - inflight->trace_key % PACK_MESSAGES_MAX;
}

static uint64_t mask_of(const struct inflight *inflight)
{
    return inflight->open << inflight->trace_key % PACK_MESSAGES_MAX;
}

static void send_report(const struct requests *requests, const struct node *node,
                        const struct served *served)
{
    const struct peers *peers = requests->env.peers;
    const struct send_queue *queue = peers_queue(peers, node);
    if (queue == nullptr || !features_are_all_current(&requests->env.context->features) ||
        send_queue_share_left(queue, QUEUE_FOR_DEFERRABLE) == 0 ||
        !send_queue_admits(queue, QUEUE_FOR_DEFERRABLE, sizeof(struct received_report), 0))
        return;
    (void)peers_send(
        peers, node,
        &(struct outgoing){.kind = KIND_SERVED, .schema = &served_schema, .fields = served});
}

void request_reports_send(struct requests *requests, const struct inflight *inflight,
                          struct served served)
{
    served.trace_key = block_of(inflight);
    served.which = mask_of(inflight);
    send_report(requests, &requests->env.peers->slots[inflight->ends[INFLIGHT_CALLER].slot],
                &served);
}

void request_reports_apply(const struct served *served, struct trace_row *row)
{
    /* The other node may have ended the request later than this one. */
    uint64_t left_us = row->took_us > row->waited_us ? row->took_us - row->waited_us : 0;
    uint64_t waited_us = served->waited_us < left_us ? served->waited_us : left_us;
    left_us -= waited_us;
    row->waited_us += waited_us;
    row->ran_us = served->ran_us < left_us ? served->ran_us : left_us;
    row->travelled_us = left_us - row->ran_us;
    row->is_timed = true;
    if (session_id_is_none(served->worker))
        return;
    row->worker = served->worker;
    row->worker_principal = served->principal;
    row->worker_name = served->name;
    row->ahead = served->ahead;
}

static void amend_history(struct requests *requests, const struct node *node,
                          const struct served *served)
{
    struct request_history *history = requests->env.sessions->tracer.history;
    struct trace_row row;
    for (uint64_t which = served->which; which != 0; which &= which - 1) {
        uint64_t id = trace_request_id(served->trace_key + (uint64_t)__builtin_ctzll(which));
        if (!request_history_find(history, id, &row) || row.is_timed != served->is_correction ||
            !span_equal(row.worker_node, peers_name(node)))
            continue;
        if (served->is_correction) {
            uint64_t waited_us = served->waited_us < row.ran_us ? served->waited_us : row.ran_us;
            row.waited_us += waited_us;
            row.ran_us -= waited_us;
        } else {
            request_reports_apply(served, &row);
        }
        request_history_amend(history, &row);
    }
}

void request_reports_correct(struct requests *requests, uint64_t instance, uint64_t trace_key,
                             uint32_t wait_us)
{
    const struct node *node = peers_find(requests->env.peers, instance);
    const struct served served = {.trace_key = trace_key - trace_key % PACK_MESSAGES_MAX,
                                  .which = UINT64_C(1) << trace_key % PACK_MESSAGES_MAX,
                                  .waited_us = wait_us,
                                  .is_correction = true};
    if (instance == requests->env.context->instance)
        amend_history(requests, node, &served);
    else if (node != nullptr)
        send_report(requests, node, &served);
}

static size_t index_of(uint64_t block)
{
    return hash_mix(block) % REQUEST_REPORTS_KEPT;
}

enum error request_reports_from_node(struct requests *requests, const struct node *node,
                                     const struct message *message)
{
    struct served served;
    enum error error = schema_decode(&served_schema, message->fields, &served);
    if (error != ERROR_OK)
        return error;
    amend_history(requests, node, &served);
    if (served.is_correction)
        return ERROR_OK;
    struct received_report *kept = &requests->reports.received[index_of(served.trace_key)];
    struct writer writer;
    writer_init(&writer, kept->texts, sizeof kept->texts);
    writer_span(&writer, served.principal);
    served.principal.data = kept->texts;
    writer_span(&writer, served.name);
    served.name.data = kept->texts + served.principal.bytes;
    kept->served = served;
    kept->instance = node->instance;
    return ERROR_OK;
}

const struct served *request_reports_find(const struct requests *requests,
                                          const struct inflight *inflight)
{
    const struct received_report *kept = &requests->reports.received[index_of(block_of(inflight))];
    const struct node *node = &requests->env.peers->slots[inflight->ends[INFLIGHT_HANDLER].slot];
    return kept->instance == node->instance && kept->served.trace_key == block_of(inflight) &&
                   (kept->served.which & mask_of(inflight)) != 0
               ? &kept->served
               : nullptr;
}

const struct served *request_reports_find_worker(const struct requests *requests,
                                                 struct session_id worker)
{
    for (int i = 0; i < REQUEST_REPORTS_KEPT; i++) {
        if (session_id_equal(requests->reports.received[i].served.worker, worker))
            return &requests->reports.received[i].served;
    }
    return nullptr;
}

void request_reports_discard(struct requests *requests, const struct inflight *inflight)
{
    struct served *served = &requests->reports.received[index_of(block_of(inflight))].served;
    if (served->trace_key == block_of(inflight))
        served->which &= ~mask_of(inflight);
}
