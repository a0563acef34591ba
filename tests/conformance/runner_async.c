/* runner_async.c - executes steps with libweft's callbacks, and prints what those receive. */
#include "tests/conformance/runner_async.h"

#include <weft_control.h>
#include <weft_emit.h>
#include <weft_events.h>
#include <weft_requests.h>
#include <weft_rooms.h>

#include <stdlib.h>
#include <string.h>

#include "tests/conformance/runner_streams.h"

/* A step that has started. It is the `user` of its callbacks. */
struct call {
    struct call *next;
    cJSON *step;
    struct weft_client *weft; /* of `open` */
    struct call *end;         /* the `close` of an `open`, or the `stop_handler` of a `handle` */
    bool is_answered;
};

static struct call *calls;

static bool is_step(const cJSON *step, const char *name)
{
    return strcmp(text_of(step, "do"), name) == 0;
}

/* Returns the latest call of that name which has the same `key` as the step, or NULL. */
static struct call *find_call(const char *name, const cJSON *step, const char *key)
{
    struct call *call = calls;
    while (call != NULL && (!is_step(call->step, name) ||
                            strcmp(text_of(call->step, key), text_of(step, key)) != 0))
        call = call->next;
    return call;
}

/* Prints a line for the call's client, and frees it. value may be NULL. */
static void report(const struct call *call, cJSON *line, const struct weft_value *value)
{
    cJSON_AddStringToObject(line, "client", text_of(call->step, "client"));
    if (value != NULL)
        add_value(line, value);
    print_line(line);
    cJSON_Delete(line);
}

/* ---- outcomes ---- */

static void report_outcome(struct call *call, enum weft_error error, const struct weft_value *value)
{
    cJSON *line = cJSON_CreateObject();
    call->is_answered = true;
    cJSON_AddNumberToObject(line, "id", number_of(call->step, "id"));
    report(call, line, has_failed(line, error) ? NULL : value);
}

static void on_response(struct weft_client *weft, const struct weft_response *response, void *user)
{
    (void)weft;
    report_outcome(user, response->outcome, &response->value);
}

static void report_result(cJSON *result, void *user)
{
    struct call *call = user;
    call->is_answered = true;
    cJSON_AddNumberToObject(result, "id", number_of(call->step, "id"));
    report(call, result, NULL);
}

static void on_written(struct weft_client *weft, const struct weft_topic_result *result, void *user)
{
    (void)weft;
    report_outcome(user, result->error, NULL);
}

static void on_result(struct weft_client *weft, const struct weft_result *result, void *user)
{
    (void)weft;
    report_outcome(user, result->error, NULL);
}

/* Reports the first reply. The library calls it again at each new node. */
static void on_registered(struct weft_client *weft, enum weft_error error, struct weft_text text,
                          void *user)
{
    struct call *call = user;
    (void)weft;
    (void)text;
    if (!call->is_answered)
        report_outcome(call, error, NULL);
}

static void on_subscribed(struct weft_client *weft, struct weft_text selector,
                          enum weft_error error, struct weft_text text, void *user)
{
    (void)selector;
    on_registered(weft, error, text, user);
}

static void on_listening(struct weft_client *weft, const struct weft_listening *reply, void *user)
{
    on_registered(weft, reply->error, reply->text, user);
}

static void on_stopped(struct weft_client *weft, enum weft_error error, struct weft_text text,
                       void *user)
{
    const struct call *call = user;
    (void)weft;
    (void)text;
    report_outcome(call->end, error, NULL);
}

static void on_opened(struct weft_client *weft, const struct weft_opened *opened, void *user)
{
    on_registered(weft, WEFT_OK, opened->node, user);
}

static void on_closed(struct weft_client *weft, const struct weft_closed *closed, void *user)
{
    struct call *call = user;
    (void)weft;
    if (call->end == NULL) {
        report_outcome(call, closed->error, NULL);
        return;
    }
    runner_streams_forget(call->weft);
    weft_destroy(&call->weft);
    report_outcome(call->end, WEFT_OK, NULL);
}

/* ---- callbacks ---- */

static cJSON *begin_callback(const char *name, struct weft_text path)
{
    cJSON *line = cJSON_CreateObject();
    cJSON_AddStringToObject(line, "callback", name);
    if (path.bytes > 0)
        add_text(line, "path", path);
    return line;
}

static void on_request(struct weft_client *weft, const struct weft_incoming *incoming, void *user)
{
    const struct call *call = user;
    const cJSON *answer = cJSON_GetObjectItemCaseSensitive(call->step, "answer");
    report(call, begin_callback("request", incoming->path), &incoming->value);
    if (has(answer, "pieces"))
        runner_streams_answer(weft, incoming->responder, answer);
    else
        (void)weft_respond(weft, incoming->responder, &incoming->value);
}

static void on_value(struct weft_client *weft, const struct weft_topic_value *topic, void *user)
{
    cJSON *line = begin_callback("update", topic->path);
    (void)weft;
    cJSON_AddBoolToObject(line, "is_replay", topic->is_snapshot);
    cJSON_AddBoolToObject(line, "is_resync", topic->is_resync);
    report(user, line, &topic->value);
}

static void on_removed(struct weft_client *weft, const struct weft_topic_removed *topic, void *user)
{
    cJSON *line = begin_callback("update", topic->path);
    (void)weft;
    cJSON_AddStringToObject(line, "ended", "removed");
    report(user, line, NULL);
}

static void on_missed(struct weft_client *weft, struct weft_text path, uint64_t count, void *user)
{
    cJSON *line = begin_callback("update", path);
    (void)weft;
    cJSON_AddNumberToObject(line, "missed", (double)count);
    report(user, line, NULL);
}

static void on_emitted(struct weft_client *weft, const struct weft_emitted *message, void *user)
{
    cJSON *line = begin_callback("update", message->path);
    (void)weft;
    cJSON_AddBoolToObject(line, "is_replay", message->is_replay);
    if (message->is_removed)
        cJSON_AddStringToObject(line, "ended", "removed");
    report(user, line, message->is_removed ? NULL : &message->value);
}

static void on_event(struct weft_client *weft, const struct weft_session_event *event, void *user)
{
    cJSON *line = begin_callback("event", (struct weft_text){0});
    (void)weft;
    cJSON_AddStringToObject(line, "event", weft_session_happening_name(event->event));
    report(user, line, NULL);
}

/* ---- steps ---- */

static enum weft_error open_client(struct weft_context *context, struct call *call)
{
    const cJSON *step = call->step;
    const struct weft_watcher watcher = {.value = on_value, .removed = on_removed, .user = call};
    const struct weft_options options = {
        .context = context,
        .servers = text_of(step, "address"),
        .request_timeout_ms = number_of(step, "timeout_ms"),
        .silence_ms = 5000, /* the default, but without trusting the other clients' traffic */
        .opened = on_opened,
        .closed = on_closed,
        .user = call,
    };
    call->weft = weft_new(&options);
    if (call->weft == NULL)
        return WEFT_LIMIT_REACHED;
    weft_watch(call->weft, &watcher);
    weft_watch_missed(call->weft, on_missed, call);
    enum weft_error error = weft_set_retry(call->weft, has(step, "retry"));
    if (error != WEFT_OK || !has(step, "name"))
        return error;
    return weft_set_name(call->weft, text_of(step, "name"), number_of(step, "expiry_s"), false);
}

static enum weft_error change_registration(struct weft_client *weft, struct call *call)
{
    const cJSON *step = call->step;
    const char *path = text_of(step, "path"), *selector = text_of(step, "selector");
    const struct weft_emitted_options options = {
        .delivery = (enum weft_delivery)number_of(step, "delivery")};
    struct call *handler = is_step(step, "stop_handler") ? find_call("handle", step, "path") : NULL;
    if (handler != NULL) {
        handler->end = call;
        return weft_stop_handler(weft, WEFT_HANDLER_REQUEST, path, on_stopped);
    }
    if (is_step(step, "handle")) {
        const struct weft_serve_options serving = runner_streams_serve_options(step);
        return weft_serve(weft, path, &serving, on_request, on_registered, call);
    }
    if (is_step(step, "subscribe") && has(step, "last"))
        return weft_subscribe_with(weft, selector, number_of(step, "last"), NULL, on_subscribed,
                                   call);
    if (is_step(step, "subscribe"))
        return weft_subscribe(weft, selector, on_subscribed, call);
    if (is_step(step, "subscribe_emitted"))
        return weft_subscribe_emitted(weft, selector, &options, on_emitted, on_subscribed, call);
    if (is_step(step, "enter_room"))
        return weft_enter_room(weft, text_of(step, "room"), NULL, on_registered, call);
    if (is_step(step, "listen_sessions"))
        return weft_listen_sessions(weft, text_of(step, "filter"), NULL, on_event, on_listening,
                                    call);
    if (is_step(step, "unsubscribe"))
        report_outcome(call, weft_unsubscribe(weft, selector), NULL);
    else if (is_step(step, "leave_room"))
        report_outcome(call, weft_leave_room(weft, text_of(step, "room")), NULL);
    return call->is_answered ? WEFT_OK : WEFT_INVALID_ARGUMENT;
}

static enum weft_error start_call(struct call *client, struct call *call)
{
    const cJSON *step = call->step;
    const char *path = text_of(step, "path");
    const struct weft_value value = value_of(step, "value");
    if (is_step(step, "close")) {
        client->end = call;
        weft_close(client->weft);
        return WEFT_OK;
    }
    if (is_step(step, "request")) {
        const struct weft_request_options options = {.timeout_ms = number_of(step, "timeout_ms")};
        return weft_request(client->weft, path, &value, &options, on_response, call, NULL);
    }
    if (is_step(step, "stream")) {
        runner_streams_call(client->weft, step, report_result, call);
        return WEFT_OK;
    }
    if (is_step(step, "open_streams")) {
        cJSON *result = cJSON_CreateObject();
        cJSON_AddNumberToObject(result, "count", runner_streams_count(client->weft));
        report_result(result, call);
        return WEFT_OK;
    }
    if (is_step(step, "append"))
        return weft_append(client->weft, path, &value, NULL, 0, on_written, call);
    if (is_step(step, "emit")) {
        const struct weft_emit_options options = {
            .delivery = (enum weft_delivery)number_of(step, "delivery")};
        return weft_emit(client->weft, path, &value, &options, on_written, call);
    }
    if (is_step(step, "set_properties")) {
        const cJSON *item = cJSON_GetObjectItemCaseSensitive(step, "properties")->child;
        const struct weft_property property = {item->string, item->valuestring};
        return weft_set_properties(client->weft, id_of(step, "session"), &property, 1, 0, on_result,
                                   call);
    }
    return change_registration(client->weft, call);
}

bool runner_async_start(struct weft_context *context, cJSON *step)
{
    struct call *call = malloc(sizeof *call);
    if (call == NULL)
        abort();
    *call = (struct call){.next = calls, .step = step};
    calls = call;
    struct call *client = find_call("open", step, "client");
    if (client == NULL)
        return false;
    enum weft_error error = client == call ? open_client(context, call) : start_call(client, call);
    if (error != WEFT_OK)
        report_outcome(call, error, NULL);
    return true;
}

void runner_async_clear(void)
{
    while (calls != NULL) {
        struct call *call = calls;
        calls = call->next;
        cJSON_Delete(call->step);
        free(call);
    }
}
