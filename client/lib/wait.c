/* wait.c - the blocking *_wait calls. Each makes the asynchronous call, runs the loop until it
 * completes, and copies the result, which is only valid during its callback. */
#include "client/lib/wait.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/write_retry.h"
#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/query.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/core/slot_table.h"
#include "client/weft_config.h"
#include "client/weft_control.h"
#include "client/weft_nodes.h"

/* The error text of a blocking call made in a callback. */
#define IN_CALLBACK                                                                                \
    {                                                                                              \
        LAST_ERROR_WAIT_IN_CALLBACK, sizeof LAST_ERROR_WAIT_IN_CALLBACK - 1                        \
    }

/* Makes an asynchronous call and waits for its response, result, topic or topics. It is a macro
 * because the call must not be made in a callback. */
#define WAIT_FOR(kind, client, call)                                                               \
    (wait_is_allowed(client) ? wait_for_##kind(client, call) : &kind##_in_callback)

bool wait_is_allowed(const struct weft_client *client)
{
    if (client->context->is_progressing)
        (void)last_error_set(client, WEFT_INVALID_ARGUMENT, "%s", LAST_ERROR_WAIT_IN_CALLBACK);
    return !client->context->is_progressing;
}

/* Sets the flag that teardown_release raises; NULL: none. */
static void set_gone_flag(struct weft_client *client, bool *is_gone)
{
    client->is_gone = is_gone;
}

bool wait_run(struct weft_client *client, int timeout_ms)
{
    bool is_gone = false;
    set_gone_flag(client, &is_gone);
    (void)weft_context_run(client->context, timeout_ms);
    if (!is_gone)
        set_gone_flag(client, NULL);
    return !is_gone;
}

enum weft_error weft_connect(struct weft_client *client, int timeout_ms)
{
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    uint64_t end_ns =
        timeout_ms < 0 ? UINT64_MAX : reactor_now_ns() + client_ms_to_ns((uint64_t)timeout_ms);
    reactor_claim(client->context);
    while (!weft_is_open(client) && client->state != CLIENT_CLOSED) {
        uint64_t now_ns = reactor_now_ns();
        if (now_ns >= end_ns)
            return WEFT_TIMEOUT;
        /* At most a second at a time: the time left may not fit into an int. */
        uint64_t left_ms = (end_ns - now_ns) / 1000000U + 1;
        if (!wait_run(client, left_ms > 1000 ? 1000 : (int)left_ms))
            return WEFT_SESSION_CLOSED;
    }
    return client->state == CLIENT_OPEN ? WEFT_OK : client->close_error;
}

/* Runs the loop until the call completes. Returns false if the client was destroyed. */
static bool wait_for_answer(struct weft_client *client)
{
    while (!client->wait_result.is_complete) {
        if (!wait_run(client, -1))
            return false;
    }
    return true;
}

/* Frees the last answer and begins a new one. Make the call first: its arguments may point into the
 * last answer. */
static struct wait_result *answer_begin(struct weft_client *client)
{
    free(client->wait_result.memory);
    client->wait_result = (struct wait_result){0};
    return &client->wait_result;
}

/* Copies bytes into the answer's memory, and counts them in *used. */
static const void *copy_bytes(struct wait_result *answer, size_t *used, const void *data,
                              size_t bytes)
{
    if (bytes == 0)
        return NULL;
    char *at = (char *)answer->memory + *used;
    memcpy(at, data, bytes);
    *used += bytes;
    return at;
}

static struct weft_text copy_text(struct wait_result *answer, size_t *used, struct weft_text text)
{
    text.data = copy_bytes(answer, used, text.data, text.bytes);
    return text;
}

static struct weft_rows copy_rows(struct wait_result *answer, size_t *used, struct weft_rows rows)
{
    rows.data = copy_bytes(answer, used, rows.data, rows.bytes);
    return rows;
}

/* Returns a copy of the message for an argument error; empty otherwise. */
static struct weft_text copy_last_error(struct weft_client *client, enum weft_error error)
{
    struct wait_result *answer = &client->wait_result;
    struct weft_text text = last_error_text(client, error);
    size_t used = 0;
    answer->memory = text.bytes == 0 ? NULL : malloc(text.bytes);
    if (answer->memory == NULL)
        text.bytes = 0;
    return copy_text(answer, &used, text);
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    (void)user;
    struct wait_result *answer = &client->wait_result;
    struct weft_rows headers = weft_received_headers(client);
    size_t used = 0;
    answer->is_complete = true;
    answer->response = *response;
    answer->app_code = client->context->app_code;
    answer->memory = malloc(response->value.bytes + response->message.bytes + headers.bytes + 1);
    if (answer->memory == NULL) {
        answer->response = (struct weft_response){.outcome = WEFT_INTERNAL};
        return;
    }
    answer->response.value.data =
        copy_bytes(answer, &used, response->value.data, response->value.bytes);
    answer->response.message = copy_text(answer, &used, response->message);
    answer->headers = copy_rows(answer, &used, headers);
}

static const struct weft_response response_in_callback = {.outcome = WEFT_INVALID_ARGUMENT,
                                                          .message = IN_CALLBACK};

/* Waits for the response, or returns one with the error if the request was not made. */
static const struct weft_response *wait_for_response(struct weft_client *client,
                                                     enum weft_error error)
{
    static const struct weft_response gone = {.outcome = WEFT_SESSION_CLOSED};
    answer_begin(client)->response.outcome = error;
    client->wait_result.response.message = copy_last_error(client, error);
    if (error == WEFT_OK && !wait_for_answer(client))
        return &gone;
    return &client->wait_result.response;
}

const struct weft_response *weft_request_wait(struct weft_client *client, const char *path,
                                              const struct weft_value *value,
                                              const struct weft_request_options *options)
{
    return WAIT_FOR(response, client,
                    weft_request(client, path, value, options, on_response, NULL, NULL));
}

const struct weft_response *weft_request_to_wait(struct weft_client *client,
                                                 struct weft_session_id session, const char *path,
                                                 const struct weft_value *value,
                                                 const struct weft_request_options *options)
{
    return WAIT_FOR(
        response, client,
        weft_request_to(client, session, path, value, options, on_response, NULL, NULL));
}

const struct weft_response *weft_request_with_wait(struct weft_client *client, const char *path,
                                                   const struct weft_value *value,
                                                   const struct weft_call_options *options)
{
    return WAIT_FOR(response, client,
                    weft_request_with(client, path, value, options, on_response, NULL, NULL));
}

static void on_part(struct weft_client *client, const struct weft_part *part, void *user)
{
    if (client->wait_result.part != NULL)
        client->wait_result.part(client, part, user);
}

static void on_end(struct weft_client *client, const struct weft_end *end, void *user)
{
    (void)user;
    struct wait_result *answer = &client->wait_result;
    size_t used = 0;
    answer->is_complete = true;
    answer->end = *end;
    answer->memory = malloc(end->message.bytes + end->nodes.bytes + 1);
    if (answer->memory == NULL) {
        answer->end = (struct weft_end){.outcome = WEFT_INTERNAL};
        return;
    }
    answer->end.message = copy_text(answer, &used, end->message);
    answer->end.nodes = copy_rows(answer, &used, end->nodes);
}

static const struct weft_matching_calls matching_calls = {.part = on_part, .end = on_end};

const struct weft_end *weft_request_matching_with_wait(struct weft_client *client,
                                                       const char *filter, const char *path,
                                                       const struct weft_value *value,
                                                       const struct weft_call_options *options,
                                                       weft_part_fn *part, void *user)
{
    static const struct weft_end in_callback = {.outcome = WEFT_INVALID_ARGUMENT,
                                                .message = IN_CALLBACK};
    static const struct weft_end gone = {.outcome = WEFT_SESSION_CLOSED};
    if (!wait_is_allowed(client))
        return &in_callback;
    enum weft_error error = weft_request_matching_with(client, filter, path, value, options,
                                                       &matching_calls, user, NULL);
    struct wait_result *answer = answer_begin(client);
    answer->part = part;
    answer->end.outcome = error;
    answer->end.message = copy_last_error(client, error);
    return error == WEFT_OK && !wait_for_answer(client) ? &gone : &answer->end;
}

const struct weft_end *weft_request_matching_wait(struct weft_client *client, const char *filter,
                                                  const char *path, const struct weft_value *value,
                                                  const struct weft_request_options *options,
                                                  weft_part_fn *part, void *user)
{
    const struct weft_call_options all = {
        .timeout_ms = options == NULL ? 0 : options->timeout_ms,
        .is_idempotent = options != NULL && options->is_idempotent,
    };
    return weft_request_matching_with_wait(client, filter, path, value, &all, part, user);
}

static void on_stream_end(struct weft_client *client, const struct weft_stream_result *result,
                          void *)
{
    struct wait_result *answer = &client->wait_result;
    struct weft_rows headers = weft_received_headers(client);
    size_t used = 0;
    answer->is_complete = true;
    answer->stream = *result;
    answer->app_code = client->context->app_code;
    answer->memory = malloc(result->message.bytes + headers.bytes + 1);
    if (answer->memory == nullptr) {
        answer->stream.outcome = WEFT_INTERNAL;
        answer->stream.is_incomplete = result->pieces > 0;
        answer->stream.message = (struct weft_text){};
        return;
    }
    answer->stream.message = copy_text(answer, &used, result->message);
    answer->headers = copy_rows(answer, &used, headers);
}

const struct weft_stream_result *weft_stream_wait(struct weft_client *client, const char *path,
                                                  const struct weft_value *value,
                                                  const struct weft_stream_options *options,
                                                  weft_piece_fn *piece, void *user)
{
    static const struct weft_stream_result in_callback = {.outcome = WEFT_INVALID_ARGUMENT,
                                                          .message = IN_CALLBACK};
    static const struct weft_stream_result gone = {.outcome = WEFT_SESSION_CLOSED};
    if (!wait_is_allowed(client))
        return &in_callback;
    enum weft_error error =
        weft_stream(client, path, value, options, piece, on_stream_end, user, nullptr);
    struct wait_result *answer = answer_begin(client);
    answer->stream.outcome = error;
    answer->stream.message = copy_last_error(client, error);
    return error == WEFT_OK && !wait_for_answer(client) ? &gone : &answer->stream;
}

enum weft_error weft_stream_write_wait(struct weft_client *client, uint64_t responder,
                                       const struct weft_value *value)
{
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    for (;;) {
        enum weft_error error = weft_stream_write(client, responder, value, nullptr, nullptr);
        if (!wait_run(client, error == WEFT_OVERLOADED ? -1 : 0))
            return WEFT_SESSION_CLOSED;
        if (error != WEFT_OVERLOADED)
            return error;
    }
}

static void on_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    (void)user;
    struct wait_result *answer = &client->wait_result;
    size_t used = 0;
    answer->is_complete = true;
    answer->result = *result;
    answer->memory = malloc(result->text.bytes + result->node.bytes + result->rows.bytes +
                            result->nodes.bytes + 1);
    if (answer->memory == NULL) {
        answer->result = (struct weft_result){.error = WEFT_INTERNAL};
        return;
    }
    answer->result.text = copy_text(answer, &used, result->text);
    answer->result.node = copy_text(answer, &used, result->node);
    answer->result.rows = copy_rows(answer, &used, result->rows);
    answer->result.nodes = copy_rows(answer, &used, result->nodes);
}

static const struct weft_result result_in_callback = {.error = WEFT_INVALID_ARGUMENT,
                                                      .text = IN_CALLBACK};

/* Waits for the result, or returns one with the error if the command was not sent. */
static const struct weft_result *wait_for_result(struct weft_client *client, enum weft_error error)
{
    static const struct weft_result gone = {.error = WEFT_SESSION_CLOSED};
    answer_begin(client)->result.error = error;
    client->wait_result.result.text = copy_last_error(client, error);
    if (error == WEFT_OK && !wait_for_answer(client))
        return &gone;
    return &client->wait_result.result;
}

const struct weft_result *weft_close_session_wait(struct weft_client *client,
                                                  struct weft_session_id session,
                                                  const char *reason, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_close_session(client, session, reason, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_get_properties_wait(struct weft_client *client,
                                                   struct weft_session_id session, const char *keys,
                                                   uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_get_properties(client, session, keys, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_list_sessions_after_wait(struct weft_client *client,
                                                        const char *filter, const char *keys,
                                                        struct weft_session_id after,
                                                        uint32_t limit, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_list_sessions_after(client, filter, keys, after, limit, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_get_session_wait(struct weft_client *client,
                                                struct weft_session_id session, const char *keys,
                                                uint32_t selectors_max, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_get_session(client, session, keys, selectors_max, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_list_sessions_wait(struct weft_client *client, const char *filter,
                                                  const char *keys, const char *sort,
                                                  uint32_t limit, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_list_sessions(client, filter, keys, sort, limit, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_set_properties_wait(struct weft_client *client,
                                                   struct weft_session_id session,
                                                   const struct weft_property *properties,
                                                   size_t count, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_set_properties(client, session, properties, count, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_change_roles_wait(struct weft_client *client,
                                                 struct weft_session_id session, const char *add,
                                                 const char *remove, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_change_roles(client, session, add, remove, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_set_conflated_wait(struct weft_client *client,
                                                  struct weft_session_id session, bool is_conflated,
                                                  uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_set_conflated(client, session, is_conflated, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_disconnect_session_wait(struct weft_client *client,
                                                       struct weft_session_id session,
                                                       const char *reason, bool fires_will,
                                                       uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_disconnect_session(client, session, reason, fires_will, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_disconnect_matching_wait(struct weft_client *client,
                                                        const struct weft_matching *matching,
                                                        const char *reason, bool fires_will,
                                                        uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_disconnect_matching(client, matching, reason, fires_will, timeout_ms,
                                             on_result, NULL));
}

const struct weft_result *wait_command(struct weft_client *client, struct command *command,
                                       uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        query_send_command(client, command, (struct span){0}, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_rebalance_wait(struct weft_client *client,
                                              enum weft_rebalance_action action, uint32_t rate,
                                              uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_rebalance(client, action, rate, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_close_matching_wait(struct weft_client *client,
                                                   const struct weft_matching *matching,
                                                   const char *reason, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_close_matching(client, matching, reason, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_set_properties_matching_wait(struct weft_client *client,
                                                            const struct weft_matching *matching,
                                                            const struct weft_property *properties,
                                                            size_t count, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_set_properties_matching(client, matching, properties, count, timeout_ms,
                                                 on_result, NULL));
}

const struct weft_result *weft_change_roles_matching_wait(struct weft_client *client,
                                                          const struct weft_matching *matching,
                                                          const char *add, const char *remove,
                                                          uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_change_roles_matching(client, matching, add, remove, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_set_conflated_matching_wait(struct weft_client *client,
                                                           const struct weft_matching *matching,
                                                           bool is_conflated, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_set_conflated_matching(client, matching, is_conflated, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_subscribe_session_wait(struct weft_client *client,
                                                      struct weft_session_id session,
                                                      const char *selector, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_subscribe_session(client, session, selector, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_subscribe_matching_wait(struct weft_client *client,
                                                       const struct weft_matching *matching,
                                                       const char *selector, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_subscribe_matching(client, matching, selector, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_unsubscribe_session_wait(struct weft_client *client,
                                                        struct weft_session_id session,
                                                        const char *selector, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_unsubscribe_session(client, session, selector, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_unsubscribe_matching_wait(struct weft_client *client,
                                                         const struct weft_matching *matching,
                                                         const char *selector, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_unsubscribe_matching(client, matching, selector, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_members_wait(struct weft_client *client, bool also_gone,
                                            uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_members(client, also_gone, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_room_users_wait(struct weft_client *client, const char *room,
                                               uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_room_users(client, room, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_room_count_wait(struct weft_client *client, const char *room,
                                               uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_room_count(client, room, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_rooms_wait(struct weft_client *client, const char *selector,
                                          uint32_t limit, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_rooms(client, selector, limit, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_handlers_wait(struct weft_client *client, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_handlers(client, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_handler_stats_wait(struct weft_client *client, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_handler_stats(client, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_status_wait(struct weft_client *client, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_status(client, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_counters_wait(struct weft_client *client, const char *node,
                                             uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_counters(client, node, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_verdicts_wait(struct weft_client *client, const char *node,
                                             uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_verdicts(client, node, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_settings_wait(struct weft_client *client, const char *node,
                                             uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_settings(client, node, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_log_lines_wait(struct weft_client *client, const char *node,
                                              uint64_t age_ms, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_log_lines(client, node, age_ms, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_pull_config_wait(struct weft_client *client, uint64_t version,
                                                uint32_t timeout_ms)
{
    return WAIT_FOR(result, client, weft_pull_config(client, version, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_push_config_wait(struct weft_client *client, struct weft_text text,
                                                const char *comment, const uint64_t *replaced,
                                                size_t count, uint32_t timeout_ms)
{
    return WAIT_FOR(
        result, client,
        weft_push_config(client, text, comment, replaced, count, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_reauthenticate_wait(struct weft_client *client,
                                                   const char *principal, const void *credentials,
                                                   size_t credentials_bytes, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_reauthenticate(client, principal, credentials, credentials_bytes,
                                        timeout_ms, on_result, NULL));
}

const struct weft_result *weft_set_grants_wait(struct weft_client *client,
                                               const struct weft_grant_record *records,
                                               size_t count, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_set_grants(client, records, count, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_grants_wait(struct weft_client *client, const char *principal,
                                           const char *after, uint32_t limit, uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_grants(client, principal, after, limit, timeout_ms, on_result, NULL));
}

const struct weft_result *weft_explain_wait(struct weft_client *client, const char *permission,
                                            const char *path, const struct weft_subject *subject,
                                            uint32_t timeout_ms)
{
    return WAIT_FOR(result, client,
                    weft_explain(client, permission, path, subject, timeout_ms, on_result, NULL));
}

/* ---- topics ---- */

static void on_topic(struct weft_client *client, const struct weft_topic_result *result, void *user)
{
    (void)user;
    struct wait_result *answer = &client->wait_result;
    size_t used = 0;
    answer->is_complete = true;
    answer->topic = *result;
    answer->memory = malloc(result->text.bytes + 1);
    if (answer->memory == NULL)
        answer->topic.text = (struct weft_text){0};
    else
        answer->topic.text = copy_text(answer, &used, result->text);
}

static void on_topics(struct weft_client *client, const struct weft_topics *topics, void *user)
{
    (void)user;
    struct wait_result *answer = &client->wait_result;
    size_t used = 0;
    answer->is_complete = true;
    answer->topics = *topics;
    answer->memory = malloc(topics->text.bytes + topics->rows.bytes + 1);
    if (answer->memory == NULL) {
        answer->topics = (struct weft_topics){.error = WEFT_INTERNAL};
        return;
    }
    answer->topics.text = copy_text(answer, &used, topics->text);
    answer->topics.rows = copy_rows(answer, &used, topics->rows);
}

static const struct weft_topic_result topic_in_callback = {.error = WEFT_INVALID_ARGUMENT,
                                                           .text = IN_CALLBACK};

static const struct weft_topic_result *wait_for_topic(struct weft_client *client,
                                                      enum weft_error error)
{
    static const struct weft_topic_result gone = {.error = WEFT_SESSION_CLOSED};
    answer_begin(client)->topic.error = error;
    client->wait_result.topic.text = copy_last_error(client, error);
    if (error == WEFT_OK && !wait_for_answer(client))
        return &gone;
    return &client->wait_result.topic;
}

const struct weft_topic_result *weft_set_topic_wait(struct weft_client *client, const char *path,
                                                    const struct weft_value *value,
                                                    const struct weft_set_options *options)
{
    return WAIT_FOR(topic, client, weft_set_topic(client, path, value, options, on_topic, NULL));
}

const struct weft_topic_result *weft_remove_topics_wait(struct weft_client *client,
                                                        const char *selector, uint32_t timeout_ms)
{
    return WAIT_FOR(topic, client,
                    weft_remove_topics(client, selector, timeout_ms, on_topic, NULL));
}

const struct weft_topic_result *weft_append_wait(struct weft_client *client, const char *path,
                                                 const struct weft_value *value,
                                                 const struct weft_version *if_version,
                                                 uint32_t timeout_ms)
{
    return WAIT_FOR(topic, client,
                    weft_append(client, path, value, if_version, timeout_ms, on_topic, NULL));
}

const struct weft_topic_result *weft_publish_wait(struct weft_client *client, const char *path,
                                                  const struct weft_value *value,
                                                  uint32_t timeout_ms)
{
    return WAIT_FOR(topic, client, weft_publish(client, path, value, timeout_ms, on_topic, NULL));
}

const struct weft_topic_result *weft_write_wait(struct weft_client *client, const char *path,
                                                const struct weft_value *value,
                                                const struct weft_write_options *options)
{
    return WAIT_FOR(topic, client, weft_write(client, path, value, options, on_topic, NULL));
}

const struct weft_topic_result *weft_emit_wait(struct weft_client *client, const char *path,
                                               const struct weft_value *value,
                                               const struct weft_emit_options *options)
{
    return WAIT_FOR(topic, client, weft_emit(client, path, value, options, on_topic, NULL));
}

const struct weft_topic_result *weft_emit_with_sender_wait(struct weft_client *client,
                                                           const char *path,
                                                           const struct weft_value *value,
                                                           const struct weft_emit_options *options)
{
    return WAIT_FOR(topic, client,
                    weft_emit_with_sender(client, path, value, options, on_topic, NULL));
}

const struct weft_topic_result *weft_publish_with_wait(struct weft_client *client, const char *path,
                                                       const struct weft_value *value,
                                                       const struct weft_publish_options *options)
{
    return WAIT_FOR(topic, client, weft_publish_with(client, path, value, options, on_topic, NULL));
}

const struct weft_topic_result *weft_amend_wait(struct weft_client *client, const char *path,
                                                struct weft_version version,
                                                const struct weft_value *value, uint32_t timeout_ms)
{
    return WAIT_FOR(topic, client,
                    weft_amend(client, path, version, value, timeout_ms, on_topic, NULL));
}

const struct weft_topic_result *weft_keep_wait(struct weft_client *client, const char *selector,
                                               uint32_t last, uint64_t age_ms, bool authors,
                                               uint32_t timeout_ms)
{
    return WAIT_FOR(topic, client,
                    weft_keep(client, selector, last, age_ms, authors, timeout_ms, on_topic, NULL));
}

const struct weft_topic_result *weft_unkeep_wait(struct weft_client *client, const char *selector,
                                                 uint32_t timeout_ms)
{
    return WAIT_FOR(topic, client, weft_unkeep(client, selector, timeout_ms, on_topic, NULL));
}

static const struct weft_topics topics_in_callback = {.error = WEFT_INVALID_ARGUMENT,
                                                      .text = IN_CALLBACK};

static const struct weft_topics *wait_for_topics(struct weft_client *client, enum weft_error error)
{
    static const struct weft_topics gone = {.error = WEFT_SESSION_CLOSED};
    answer_begin(client)->topics.error = error;
    client->wait_result.topics.text = copy_last_error(client, error);
    if (error == WEFT_OK && !wait_for_answer(client))
        return &gone;
    return &client->wait_result.topics;
}

const struct weft_topics *weft_fetch_topics_wait(struct weft_client *client, const char *selector,
                                                 const struct weft_fetch_options *options)
{
    return WAIT_FOR(topics, client, weft_fetch_topics(client, selector, options, on_topics, NULL));
}

const struct weft_topics *weft_history_wait(struct weft_client *client, const char *path,
                                            const struct weft_version *before, uint32_t limit,
                                            uint32_t timeout_ms)
{
    return WAIT_FOR(topics, client,
                    weft_history(client, path, before, limit, timeout_ms, on_topics, NULL));
}

const struct weft_topics *weft_rules_wait(struct weft_client *client, uint32_t timeout_ms)
{
    return WAIT_FOR(topics, client, weft_rules(client, timeout_ms, on_topics, NULL));
}

/* ---- closing ---- */

void wait_abandon(struct weft_client *client)
{
    uint32_t at = 0;
    client->is_gone = NULL;
    stream_reader_abandon(client, on_stream_end);
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;) {
        if ((slot->kind == SLOT_REQUEST && slot->of.response == on_response) ||
            (slot->kind == SLOT_MATCHING && slot->of.matching == &matching_calls) ||
            (slot->kind == SLOT_COMMAND && slot->of.result == on_result) ||
            (slot->kind == SLOT_TOPIC && slot->of.topic == on_topic) ||
            (slot->kind == SLOT_TOPICS && slot->of.topics == on_topics))
            slot_table_release(&client->slots, slot);
    }
}

enum weft_error weft_close_wait(struct weft_client *client, int timeout_ms)
{
    uint64_t until_ns =
        timeout_ms < 0 ? UINT64_MAX : reactor_now_ns() + client_ms_to_ns((uint64_t)timeout_ms);
    bool has_data = client->has_session || !send_buffer_is_empty(&client->connection.buffer) ||
                    write_retry_has_waiting(client) ||
                    (client->named.name != NULL && client->node[0] != '\0');
    enum weft_error error = WEFT_OK;
    reactor_claim(client->context);
    if (client->context->is_progressing || weft_is_closed(client) ||
        (has_data && !client->is_closing))
        error = weft_connect(client, timeout_ms);
    if (error == WEFT_INVALID_ARGUMENT || error == WEFT_SESSION_CLOSED)
        return error;
    client->closing.ignores_idle = true;
    client->closing.until_ns = until_ns;
    weft_close(client);
    while (client->state != CLIENT_CLOSED) {
        if (!wait_run(client, -1))
            return WEFT_SESSION_CLOSED;
    }
    if (error != WEFT_OK)
        return error;
    if (client->closing.has_lost_emits)
        return WEFT_TIMEOUT;
    return client->closing.is_delivered || !has_data ? WEFT_OK : WEFT_TIMEOUT;
}

enum weft_error weft_shutdown_wait(struct weft_client *client, int timeout_ms)
{
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    weft_shutdown(client, timeout_ms);
    while (client->state != CLIENT_CLOSED) {
        if (!wait_run(client, -1))
            return WEFT_SESSION_CLOSED;
    }
    return client->shutdown.state == SHUTDOWN_FINISHED ? WEFT_OK : WEFT_TIMEOUT;
}
