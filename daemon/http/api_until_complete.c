/* api_until_complete.c - repeats a change by filter until it has reached every matching session. */
#include "daemon/http/api_until_complete.h"

#include <inttypes.h>
#include <stdio.h>

#include "daemon/base/clock.h"

enum {
    TIMEOUT_MS = 10000,
    PAUSE_MS = 100,
    PAUSE_MS_MAX = 1000,
    ATTEMPT_MS_MAX = 10000,
    ATTEMPT_MS_MIN = 200,
    REASON_BYTES_MAX = 300,
};

void api_until_complete_prepare(struct api_attempts *attempts, const struct api_params *params,
                                struct command *command, uint64_t now_ns)
{
    uint64_t timeout_ms = params->timeout_ms > 0 ? params->timeout_ms : TIMEOUT_MS;
    if (attempts->end_ns == 0)
        attempts->end_ns = now_ns + timeout_ms * CLOCK_MS_NS;
    uint64_t left_ms = attempts->end_ns > now_ns ? (attempts->end_ns - now_ns) / CLOCK_MS_NS : 0;
    if (left_ms < ATTEMPT_MS_MIN && attempts->pause_ms > 0) /* the pause has ended late */
        left_ms = ATTEMPT_MS_MIN;
    command->timeout_ms = left_ms < ATTEMPT_MS_MAX ? (uint32_t)left_ms : ATTEMPT_MS_MAX;
}

static bool is_transient(enum error code)
{
    return code == ERROR_OVERLOADED || code == ERROR_TIMEOUT || code == ERROR_CLUSTER_ROUTING ||
           code == ERROR_OUTCOME_UNKNOWN || code == ERROR_NOT_READY || code == ERROR_LIMIT_REACHED;
}

/* Returns whether the attempt may have missed a session, and sets *why to the node and the text
 * that explain it. */
static bool find_obstacle(const struct result *result, struct span nodes,
                          const struct api_error *failure, struct node_answer *why)
{
    enum error error;
    while (schema_group_next(&node_answer_schema, &nodes, why, &error)) {
        if (why->code != ERROR_OK || (why->failed > 0 && why->text.bytes > 0))
            return true;
    }
    *why = (struct node_answer){.text = failure->errmsg};
    return failure->code != ERROR_OK || !result->is_complete || result->failed > result->ended;
}

static bool has_early_node(struct span nodes)
{
    struct node_answer answer;
    enum error error;
    while (schema_group_next(&node_answer_schema, &nodes, &answer, &error)) {
        if (answer.code == ERROR_OUTCOME_UNKNOWN)
            return true;
    }
    return false;
}

/* Returns the time of the next attempt, or 0 if too little is left. */
static uint64_t schedule_attempt(struct api_attempts *attempts, uint64_t now_ns)
{
    uint64_t last_ns = attempts->end_ns - ATTEMPT_MS_MIN * CLOCK_MS_NS;
    if (now_ns + ATTEMPT_MS_MIN * CLOCK_MS_NS >= attempts->end_ns)
        return 0;
    uint32_t pause_ms = attempts->pause_ms == 0 ? PAUSE_MS : 2 * attempts->pause_ms;
    attempts->pause_ms = pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
    uint64_t next_ns = now_ns + attempts->pause_ms * CLOCK_MS_NS;
    return next_ns < last_ns ? next_ns : last_ns;
}

static struct api_error time_out(const struct api_attempts *attempts, const struct node_answer *why,
                                 char errmsg[PARAMS_ERRMSG_BYTES])
{
    bool has_node = why->node.bytes > 0;
    struct span text = why->text.bytes > 0 ? span_truncated(why->text, REASON_BYTES_MAX)
                                           : span_text("sessions may have been missed");
    (void)snprintf(
        errmsg, PARAMS_ERRMSG_BYTES,
        "the command is still incomplete, and has changed %" PRIu32 " sessions: %.*s%s%.*s",
        attempts->applied, (int)why->node.bytes, has_node ? (const char *)why->node.data : "",
        has_node ? ": " : "", (int)text.bytes, (const char *)text.data);
    return api_routes_error(ERROR_TIMEOUT, span_text(errmsg));
}

uint64_t api_until_complete_evaluate(struct api_attempts *attempts, struct api_params *params,
                                     const struct command *command, const struct message *reply,
                                     uint64_t now_ns, struct api_error *failure,
                                     char errmsg[PARAMS_ERRMSG_BYTES])
{
    struct result result = {0};
    struct span nodes = {0};
    struct node_answer why;
    if (reply->kind == KIND_RESULT &&
        schema_decode(&result_schema, reply->fields, &result) == ERROR_OK)
        nodes = reply->body;
    if (command->verb == COMMAND_CLOSE) /* no session is closed twice */
        attempts->applied += result.applied;
    else if (result.applied > attempts->applied)
        attempts->applied = result.applied;
    params->applied_earlier = attempts->applied - result.applied;
    if (failure->code != ERROR_OK && !is_transient(failure->code)) {
        if (attempts->pause_ms > 0 || attempts->applied > 0) /* an attempt may have run */
            *failure = api_routes_error(ERROR_OUTCOME_UNKNOWN, failure->errmsg);
        return 0;
    }
    attempts->was_early |= has_early_node(nodes);
    if (!find_obstacle(&result, nodes, failure, &why)) {
        if (attempts->was_early)
            *failure = api_routes_error(ERROR_OUTCOME_UNKNOWN,
                                        span_text("the command is complete, but a node lagged, so "
                                                  "sessions may have missed the earlier writes"));
        return 0;
    }
    uint64_t next_ns = schedule_attempt(attempts, now_ns);
    if (next_ns == 0)
        *failure = time_out(attempts, &why, errmsg);
    return next_ns;
}
