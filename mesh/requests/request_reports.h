/* request_reports.h - what a handler's node knows about a request, for the trace and the history of
 * the caller's node: who the worker is, and how long the request waited and ran there.
 *
 *     caller's node                 handler's node
 *       REQUEST ------------------------>
 *       <------------------------- SERVED    only if traced, failed, or among the slowest
 *       <----------------------- RESPONSE
 *
 * SERVED is a message of its own, so that responses still pass unchanged, and neither a caller can
 * read it nor a handler forge it. After a timeout or a cancellation it arrives without a RESPONSE,
 * usually when the request has ended, and then completes the request's record in the history.
 * Memory: fixed, in struct requests. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_REPORTS_H
#define WEFT_MESH_REQUESTS_REQUEST_REPORTS_H

#include "mesh/requests/inflight.h"
#include "mesh/sessions/request_history.h"

struct node;
struct requests;

enum { REQUEST_REPORTS_KEPT = 64, REQUEST_REPORTS_BUDGETS = 256 };

struct request_reports {
    /* The last ones received. Most are used by the very next message. */
    struct received_report {
        struct served served;
        uint64_t instance;
        uint8_t texts[2 * SERVED_TEXT_BYTES_MAX];
    } received[REQUEST_REPORTS_KEPT];
    /* By a hash of the worker, its path, the outcome and the caller's node. */
    struct report_budget {
        uint64_t tat_ns, period;
        uint64_t slowest_us[REQUEST_HISTORY_SLOWEST];
    } budgets[REQUEST_REPORTS_BUDGETS];
};

/* Returns whether the caller's node is likely to keep another node's request in its history. */
bool request_reports_is_due(struct requests *requests, const struct inflight *inflight,
                            enum error outcome, uint64_t took_us);

/* Sends a report about the entry's open requests, unless the link is congested. */
void request_reports_send(struct requests *requests, const struct inflight *inflight,
                          struct served served);

/* Corrects the record of a request that has timed out or was cancelled, when its local worker
 * answers that it had waited there. `instance` is that of the caller's node. */
void request_reports_correct(struct requests *requests, uint64_t instance, uint64_t trace_key,
                             uint32_t wait_us);

/* Handles SERVED. An error is a protocol violation. */
enum error request_reports_from_node(struct requests *requests, const struct node *node,
                                     const struct message *message);

/* Returns what the entry's handler's node has reported about it, or nullptr. */
const struct served *request_reports_find(const struct requests *requests,
                                          const struct inflight *inflight);

/* Returns any recent report about that worker, for its principal and name, or nullptr. */
const struct served *request_reports_find_worker(const struct requests *requests,
                                                 struct session_id worker);

/* Discards the report about an attempt that has failed, because the next may go elsewhere. */
void request_reports_discard(struct requests *requests, const struct inflight *inflight);

/* Completes a row, which has took_us and what it waited before it was handed on. */
void request_reports_apply(const struct served *served, struct trace_row *row);

#endif
