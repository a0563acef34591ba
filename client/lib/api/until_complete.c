/* until_complete.c - repeats a command by filter until it has reached every matching session. The
 * Python and JavaScript clients follow the same rules. */
#include "client/lib/api/until_complete.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/query.h"
#include "client/lib/core/reactor.h"
#include "client/weft_control.h"

enum {
    PAUSE_MS = 100,         /* after the first attempt; doubles */
    PAUSE_MS_MAX = 1000,    /* each attempt makes every node test all its sessions */
    ATTEMPT_MS_MAX = 10000, /* so that one lost message does not use up a long timeout */
    ATTEMPT_MS_MIN = 200,   /* a shorter one would only hide why the earlier ones have failed */
    CONNECT_POLL_MS = 20,
    REASON_BYTES = 512,
};

struct repetition {
    struct timer timer; /* must be first; set between attempts */
    struct weft_client *client;
    struct repetition *next;
    uint64_t started_ns, until_ns;
    uint32_t pause_ms; /* 0 during the first attempt */
    uint32_t applied;  /* a lower bound of the sessions that all attempts have changed */
    bool was_early;    /* a node has overtaken the caller's writes, which no attempt can repair */
    weft_result_fn *callback;
    void *user;
    struct command command; /* its spans and the body point into `memory` */
    struct span body;
    uint8_t memory[];
};

void weft_set_until_complete(struct weft_client *client, bool is_on)
{
    client->until_complete.is_on = is_on;
}

static void free_repetition(struct weft_client *client, struct repetition *repetition)
{
    struct repetition **link = &client->until_complete.first;
    while (*link != repetition)
        link = &(*link)->next;
    *link = repetition->next;
    timer_heap_remove(&client->context->timers, &repetition->timer);
    timer_heap_release(&client->context->timers, 1);
    free(repetition);
}

static void end_repetition(struct weft_client *client, struct repetition *repetition,
                           struct weft_result verdict)
{
    weft_result_fn *callback = repetition->callback;
    void *user = repetition->user;
    verdict.matched += repetition->applied - verdict.applied;
    verdict.applied = repetition->applied;
    verdict.is_complete = verdict.error == WEFT_OK;
    verdict.took_us = (reactor_now_ns() - repetition->started_ns) / 1000;
    free_repetition(client, repetition);
    callback(client, &verdict, user);
}

static struct weft_result result_of(enum weft_error error)
{
    return (struct weft_result){.error = error,
                                .text = client_text(span_text(weft_error_sentence(error)))};
}

static bool is_transient(enum weft_error error)
{
    return error == WEFT_OVERLOADED || error == WEFT_TIMEOUT || error == WEFT_SESSION_CLOSED ||
           error == WEFT_CLUSTER_ROUTING || error == WEFT_OUTCOME_UNKNOWN ||
           error == WEFT_NOT_READY || error == WEFT_LIMIT_REACHED;
}

/* Returns whether the attempt may have missed a session, and sets *why to the node and the text
 * that explain it. */
static bool find_obstacle(const struct weft_client *client, const struct weft_result *result,
                          struct weft_node_answer *why)
{
    struct weft_rows nodes = result->nodes;
    while (weft_next_node(&nodes, why)) {
        if (why->error != WEFT_OK || (why->failed > 0 && why->text.bytes > 0))
            return true;
    }
    *why = (struct weft_node_answer){.text = result->text};
    return result->error != WEFT_OK || !result->is_complete ||
           result->failed > client->coverage.ended;
}

static bool has_early_node(const struct weft_result *result)
{
    struct weft_node_answer answer;
    for (struct weft_rows nodes = result->nodes; weft_next_node(&nodes, &answer);) {
        if (answer.error == WEFT_OUTCOME_UNKNOWN)
            return true;
    }
    return false;
}

static void time_out(struct repetition *repetition, struct weft_result verdict,
                     const struct weft_node_answer *why)
{
    char reason[REASON_BYTES];
    bool has_node = why->node.bytes > 0;
    struct weft_text text = why->text;
    if (text.bytes == 0)
        text = client_text(span_text("sessions may have been missed"));
    (void)snprintf(reason, sizeof reason, "the command is still incomplete: %.*s%s%.*s",
                   (int)why->node.bytes, has_node ? why->node.data : "", has_node ? ": " : "",
                   (int)text.bytes, text.data);
    verdict.error = WEFT_TIMEOUT;
    verdict.text = client_text(span_text(reason));
    end_repetition(repetition->client, repetition, verdict);
}

/* Sets the timer for the next attempt. Returns false if too little time is left. */
static bool schedule_attempt(struct repetition *repetition)
{
    uint64_t now_ns = reactor_now_ns(), needed_ns = client_ms_to_ns(ATTEMPT_MS_MIN);
    if (now_ns + needed_ns >= repetition->until_ns)
        return false;
    uint32_t pause_ms = repetition->pause_ms == 0 ? PAUSE_MS : 2 * repetition->pause_ms;
    repetition->pause_ms = pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX;
    uint64_t next_ns = now_ns + client_ms_to_ns(repetition->pause_ms);
    uint64_t last_ns = repetition->until_ns - needed_ns;
    reactor_set_timer(repetition->client->context, &repetition->timer,
                      next_ns < last_ns ? next_ns : last_ns);
    return true;
}

static void on_attempt(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct repetition *repetition = user;
    struct weft_result verdict = *result;
    struct weft_node_answer why;
    bool is_closed = client->state == CLIENT_CLOSED || client->is_closing;
    if (repetition->command.verb == COMMAND_CLOSE) /* no session is closed twice */
        repetition->applied += result->applied;
    else if (result->applied > repetition->applied)
        repetition->applied = result->applied;
    repetition->was_early |= has_early_node(result);
    if (result->error != WEFT_OK && (is_closed || !is_transient(result->error))) {
        if (repetition->pause_ms > 0 && !weft_may_have_run(result->error))
            verdict.error = WEFT_OUTCOME_UNKNOWN; /* an earlier attempt may have run */
        end_repetition(client, repetition, verdict);
    } else if (!find_obstacle(client, result, &why)) {
        if (repetition->was_early) {
            verdict.error = WEFT_OUTCOME_UNKNOWN;
            verdict.text = client_text(span_text("the command is complete, but a node lagged, so "
                                                 "sessions may have missed the earlier writes"));
        }
        end_repetition(client, repetition, verdict);
    } else if (!schedule_attempt(repetition)) {
        time_out(repetition, verdict, &why);
    }
}

/* A close spares the caller's session, which the next attempt needs. Its ID is certain only while
 * the client is connected, so the attempt waits for that. */
static enum weft_error send_close(struct repetition *repetition, uint32_t timeout_ms)
{
    struct weft_client *client = repetition->client;
    if (client_accepts_calls(client) && client->state != CLIENT_OPEN) {
        reactor_set_timer(client->context, &repetition->timer,
                          reactor_now_ns() + client_ms_to_ns(CONNECT_POLL_MS));
        return WEFT_OK;
    }
    struct command command = repetition->command;
    char id[WEFT_SESSION_ID_BYTES];
    size_t bytes = command.filter.bytes + sizeof "() and $SessionId ne ''" + sizeof id;
    char *others = malloc(bytes);
    if (others == NULL)
        return WEFT_OVERLOADED;
    (void)snprintf(others, bytes, "(%.*s) and $SessionId ne '%s'", (int)command.filter.bytes,
                   (const char *)command.filter.data,
                   weft_session_id_format(client_id(client->session), id));
    command.filter = span_text(others);
    enum weft_error error =
        query_send_command(client, &command, repetition->body, timeout_ms, on_attempt, repetition);
    free(others);
    return error;
}

static enum weft_error send_attempt(struct repetition *repetition, uint64_t now_ns)
{
    if (now_ns >= repetition->until_ns)
        return WEFT_TIMEOUT;
    uint64_t left_ms = (repetition->until_ns - now_ns + 999999) / 1000000;
    uint32_t timeout_ms = left_ms < ATTEMPT_MS_MAX ? (uint32_t)left_ms : ATTEMPT_MS_MAX;
    if (repetition->command.verb == COMMAND_CLOSE)
        return send_close(repetition, timeout_ms);
    return query_send_command(repetition->client, &repetition->command, repetition->body,
                              timeout_ms, on_attempt, repetition);
}

static void on_pause_end(struct timer *timer, uint64_t now_ns)
{
    struct repetition *repetition = (struct repetition *)timer;
    const struct weft_result unsent = result_of(send_attempt(repetition, now_ns));
    if (unsent.error != WEFT_OK)
        on_attempt(repetition->client, &unsent, repetition);
}

static struct span copy_span(uint8_t **at, struct span span)
{
    if (span.bytes > 0)
        span.data = memcpy(*at, span.data, span.bytes);
    *at += span.bytes;
    return span;
}

/* Copies the command with all the fields that a change can have. Returns NULL without memory. */
static struct repetition *copy_command(struct command command, struct span body)
{
    struct span *spans[] = {&body,
                            &command.filter,
                            &command.text,
                            &command.selector,
                            &command.add_roles,
                            &command.remove_roles,
                            NULL};
    size_t bytes = 0;
    for (size_t i = 0; spans[i] != NULL; i++)
        bytes += spans[i]->bytes;
    struct repetition *repetition = calloc(1, sizeof *repetition + bytes);
    if (repetition == NULL)
        return NULL;
    uint8_t *at = repetition->memory;
    for (size_t i = 0; spans[i] != NULL; i++)
        *spans[i] = copy_span(&at, *spans[i]);
    repetition->command = command;
    repetition->body = body;
    return repetition;
}

/* Returns whether a ')' outside of strings has no '(' before it. send_close would turn such a
 * filter, like `A) or (B`, into a valid one. The node finds all other syntax errors. */
static bool has_unmatched_parenthesis(struct span filter)
{
    int depth = 0;
    uint8_t quote = 0;
    for (size_t i = 0; i < filter.bytes && depth >= 0; i++) {
        uint8_t byte = filter.data[i];
        if (quote == 0 && (byte == '\'' || byte == '"'))
            quote = byte;
        else if (quote == 0)
            depth += (byte == '(') - (byte == ')');
        else if (byte == quote)
            quote = 0;
        else if (byte == '\\')
            i++;
    }
    return depth < 0;
}

static void discard_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    (void)client;
    (void)result;
    (void)user;
}

enum weft_error until_complete_send(struct weft_client *client, const struct command *command,
                                    struct span body, uint32_t timeout_ms, weft_result_fn *callback,
                                    void *user)
{
    if (command->verb == COMMAND_DISCONNECT || command->expect_max > 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a disconnect, or a command with expect_max, must not be repeated; "
                              "turn weft_set_until_complete off for it");
    if (command->verb == COMMAND_CLOSE && has_unmatched_parenthesis(command->filter))
        return last_error_set(client, WEFT_INVALID_FILTER, "the filter has an unmatched ')'");
    struct repetition *repetition = copy_command(*command, body);
    if (repetition == NULL || !timer_heap_reserve(&client->context->timers, 1)) {
        free(repetition);
        return WEFT_OVERLOADED;
    }
    timeout_ms = timeout_ms > 0 ? timeout_ms : client->options.request_timeout_ms;
    repetition->timer.fire = on_pause_end;
    repetition->client = client;
    repetition->started_ns = reactor_now_ns();
    repetition->until_ns = repetition->started_ns + client_ms_to_ns(timeout_ms);
    repetition->callback = callback == NULL ? discard_result : callback;
    repetition->user = user;
    repetition->next = client->until_complete.first;
    client->until_complete.first = repetition;
    enum weft_error error = send_attempt(repetition, repetition->started_ns);
    if (error != WEFT_OK)
        free_repetition(client, repetition);
    return error;
}

void until_complete_end_all(struct weft_client *client, enum weft_error outcome)
{
    struct repetition *repetition = client->until_complete.first;
    while (repetition != NULL && !client->is_destroyed) {
        bool pauses = repetition->timer.is_set;
        struct repetition *next = repetition->next;
        bool is_accurate = repetition->pause_ms == 0 || weft_may_have_run(outcome);
        if (pauses)
            end_repetition(client, repetition,
                           result_of(is_accurate ? outcome : WEFT_OUTCOME_UNKNOWN));
        repetition = pauses ? client->until_complete.first : next; /* the callback may end others */
    }
}

void until_complete_clear(struct weft_client *client)
{
    for (struct repetition *at = client->until_complete.first, *next; at != NULL; at = next) {
        next = at->next;
        free_repetition(client, at);
    }
}
