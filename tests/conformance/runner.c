/* runner.c - the conformance test's runner for libweft. Reads a step a line, has it carried out by
 * the client that it names, and writes the answer. All clients share a context, so that handlers
 * and watchers work while a call waits. */
#include <weft.h>
#include <weft_control.h>
#include <weft_emit.h>
#include <weft_events.h>
#include <weft_nodes.h>
#include <weft_requests.h>
#include <weft_rooms.h>
#include <weft_topics.h>

#include <cjson/cJSON.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/conformance/runner_async.h"
#include "tests/conformance/runner_json.h"
#include "tests/conformance/runner_streams.h"

enum { CLIENTS_MAX = 16, HEADERS_MAX = 4 };

struct client {
    char name[32];
    struct weft_client *weft;
    cJSON *updates, *events; /* arrays of what it has heard and no step has asked for yet */
    cJSON *closed;           /* why its session ended */
};

static struct weft_context *context;
static struct client clients[CLIENTS_MAX];
static size_t clients_count;
static cJSON *answers; /* of the handlers, which use them as long as the program runs */

/* ---- what a client hears ---- */

static void on_value(struct weft_client *weft, const struct weft_topic_value *topic, void *user)
{
    struct client *client = user;
    cJSON *update = cJSON_CreateObject();
    (void)weft;
    add_text(update, "path", topic->path);
    add_value(update, &topic->value);
    cJSON_AddItemToArray(client->updates, update);
}

static void on_removed(struct weft_client *weft, const struct weft_topic_removed *topic, void *user)
{
    struct client *client = user;
    cJSON *update = cJSON_CreateObject();
    (void)weft;
    add_text(update, "path", topic->path);
    cJSON_AddStringToObject(update, "ended", "removed");
    cJSON_AddItemToArray(client->updates, update);
}

static void on_emitted(struct weft_client *weft, const struct weft_emitted *message, void *user)
{
    struct client *client = user;
    struct weft_rows rows = message->headers;
    struct weft_header header;
    cJSON *update = cJSON_CreateObject(), *headers = cJSON_AddArrayToObject(update, "headers");
    (void)weft;
    add_text(update, "path", message->path);
    cJSON_AddNumberToObject(update, "delivery", message->delivery);
    cJSON_AddBoolToObject(update, "is_replay", message->is_replay);
    if (message->is_removed)
        cJSON_AddStringToObject(update, "ended", "removed");
    else
        add_value(update, &message->value);
    while (weft_next_header(&rows, &header)) {
        cJSON *pair = cJSON_CreateArray();
        append_text(pair, header.name);
        append_text(pair, header.value);
        cJSON_AddItemToArray(headers, pair);
    }
    cJSON_AddItemToArray(client->updates, update);
}

static void on_event(struct weft_client *weft, const struct weft_session_event *event, void *user)
{
    struct client *client = user;
    cJSON *heard = cJSON_CreateObject();
    (void)weft;
    cJSON_AddStringToObject(heard, "event", weft_session_happening_name(event->event));
    add_id(heard, "session", event->session);
    cJSON_AddItemToArray(client->events, heard);
}

static void on_closed(struct weft_client *weft, const struct weft_closed *closed, void *user)
{
    struct client *client = user;
    (void)weft;
    client->closed = cJSON_CreateObject();
    cJSON_AddStringToObject(client->closed, "reason", weft_close_reason_name(closed->reason));
    add_text(client->closed, "text", closed->text);
}

/* Waits until the client has heard so much, and moves it into the answer. */
static void take(cJSON *heard, uint32_t count, cJSON *answer, const char *key)
{
    cJSON *taken = cJSON_AddArrayToObject(answer, key);
    while (cJSON_GetArraySize(heard) < (int)count)
        (void)weft_context_run(context, 1000);
    for (uint32_t i = 0; i < count; i++)
        cJSON_AddItemToArray(taken, cJSON_DetachItemFromArray(heard, 0));
}

/* ---- sessions ---- */

static void do_where(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)step;
    (void)weft_context_run(context, 0);
    add_id(answer, "session", weft_session(client->weft));
    cJSON_AddStringToObject(answer, "node", weft_node(client->weft));
    cJSON_AddStringToObject(answer, "principal", weft_principal(client->weft));
    cJSON_AddBoolToObject(answer, "resumed", weft_is_resumed(client->weft));
}

static enum weft_error set_name(struct weft_client *weft, const cJSON *step)
{
    const cJSON *will = cJSON_GetObjectItemCaseSensitive(step, "will");
    const struct weft_emit_options options = {.delivery = WEFT_AT_LEAST_ONCE};
    const struct weft_value value = value_of(will, "value");
    enum weft_error error =
        weft_set_name(weft, text_of(step, "name"), number_of(step, "expiry_s"), false);
    if (error != WEFT_OK || will == NULL)
        return error;
    return weft_set_will(weft, text_of(will, "path"), &value, &options, 0);
}

static void do_open(struct client *client, const cJSON *step, cJSON *answer)
{
    const cJSON *property = cJSON_GetObjectItemCaseSensitive(step, "properties")->child;
    const struct weft_property own = {property->string, property->valuestring};
    const struct weft_options options = {
        .context = context,
        .servers = text_of(step, "address"),
        .properties = &own,
        .properties_count = 1,
        .closed = on_closed,
        .user = client,
    };
    const struct weft_watcher watcher = {.value = on_value, .removed = on_removed, .user = client};
    (void)snprintf(client->name, sizeof client->name, "%s", text_of(step, "client"));
    client->updates = cJSON_CreateArray();
    client->events = cJSON_CreateArray();
    client->weft = weft_new(&options);
    weft_watch(client->weft, &watcher);
    if (has(step, "name") && has_failed(answer, set_name(client->weft, step)))
        return;
    if (!has_failed(answer, weft_connect(client->weft, 10000)))
        do_where(client, step, answer);
}

static void do_close(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)step;
    (void)answer;
    if (client->weft != NULL)
        weft_close(client->weft);
    if (client->weft != NULL)
        runner_streams_forget(client->weft);
    weft_destroy(&client->weft);
}

static void do_detach(struct client *client, const cJSON *step, cJSON *answer)
{
    weft_detach(client->weft);
    do_close(client, step, answer);
}

static void do_closed(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)step;
    while (client->closed == NULL)
        (void)weft_context_run(context, 1000);
    cJSON_AddStringToObject(answer, "reason", text_of(client->closed, "reason"));
    cJSON_AddStringToObject(answer, "text", text_of(client->closed, "text"));
}

/* ---- requests ---- */

static void respond_with_error(struct weft_client *weft, uint64_t responder, const cJSON *answer,
                               const char *key, enum weft_error outcome)
{
    struct weft_response_options options = {.outcome = outcome, .message = text_of(answer, key)};
    weft_set_app_code(&options, text_of(answer, "app_code"));
    (void)weft_respond_with(weft, responder, nullptr, &options);
}

/* Answers as the step said: `user` is a copy of its `answer`. */
static void on_request(struct weft_client *weft, const struct weft_incoming *incoming, void *user)
{
    const cJSON *answer = user;
    struct weft_value value = value_of(answer, "value");
    if (cJSON_IsString(answer) && strcmp(answer->valuestring, "echo") == 0)
        (void)weft_respond(weft, incoming->responder, &incoming->value);
    else if (has(answer, "pieces"))
        runner_streams_answer(weft, incoming->responder, answer);
    else if (has(answer, "reject"))
        respond_with_error(weft, incoming->responder, answer, "reject", WEFT_REJECTED);
    else if (has(answer, "fail"))
        respond_with_error(weft, incoming->responder, answer, "fail", WEFT_HANDLER_ERROR);
    else if (has(answer, "overloaded"))
        respond_with_error(weft, incoming->responder, answer, "overloaded", WEFT_OVERLOADED);
    else if (has(answer, "value"))
        (void)weft_respond(weft, incoming->responder, &value);
}

static void do_handle(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_serve_options options = runner_streams_serve_options(step);
    cJSON *copy = cJSON_Duplicate(cJSON_GetObjectItemCaseSensitive(step, "answer"), true);
    cJSON_AddItemToArray(answers, copy);
    (void)has_failed(
        answer, weft_serve_wait(client->weft, text_of(step, "path"), &options, on_request, copy));
}

static void do_unhandle(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)has_failed(answer, weft_unhandle(client->weft, text_of(step, "path")));
}

static void do_request(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_request_options options = {.timeout_ms = number_of(step, "timeout_ms")};
    const char *path = text_of(step, "path");
    struct weft_value value = value_of(step, "value");
    const struct weft_response *response =
        has(step, "to")
            ? weft_request_to_wait(client->weft, id_of(step, "to"), path, &value, &options)
            : weft_request_wait(client->weft, path, &value, &options);
    if (!failed(answer, response->outcome, response->message))
        add_value(answer, &response->value);
    add_app_code(answer, client->weft);
}

static void on_streamed(cJSON *result, void *answer)
{
    while (result->child != NULL) {
        cJSON *item = cJSON_DetachItemViaPointer(result, result->child);
        cJSON_AddItemToObject(answer, item->string, item);
    }
    cJSON_Delete(result);
}

static void do_stream(struct client *client, const cJSON *step, cJSON *answer)
{
    runner_streams_call(client->weft, step, on_streamed, answer);
    while (!has(answer, "pieces"))
        (void)weft_context_run(context, 1000);
}

static void do_open_streams(struct client *client, const cJSON *, cJSON *answer)
{
    cJSON_AddNumberToObject(answer, "count", runner_streams_count(client->weft));
}

static void on_part(struct weft_client *weft, const struct weft_part *part, void *user)
{
    cJSON *row = cJSON_CreateObject();
    add_id(row, "session", part->session);
    add_app_code(row, weft);
    if (!failed(row, part->outcome, part->message))
        add_value(row, &part->value);
    cJSON_AddItemToArray(cJSON_GetObjectItem(user, "parts"), row);
}

static void on_end(struct weft_client *weft, const struct weft_end *end, void *user)
{
    (void)weft;
    if (!failed(user, end->outcome, end->message))
        cJSON_AddNumberToObject(user, "sent", end->sent);
    cJSON_AddTrueToObject(user, "is_over");
}

static void do_request_matching(struct client *client, const cJSON *step, cJSON *answer)
{
    static const struct weft_matching_calls calls = {.part = on_part, .end = on_end};
    struct weft_value value = value_of(step, "value");
    cJSON_AddArrayToObject(answer, "parts");
    if (has_failed(answer, weft_request_matching(client->weft, text_of(step, "filter"),
                                                 text_of(step, "path"), &value, NULL, &calls,
                                                 answer, NULL)))
        return;
    while (!has(answer, "is_over"))
        (void)weft_context_run(context, 1000);
}

/* ---- topics ---- */

static void do_set(struct client *client, const cJSON *step, cJSON *answer)
{
    struct weft_value expected = value_of(step, "if_value");
    struct weft_value value = value_of(step, "value");
    const struct weft_set_options options = {
        .if_absent = has(step, "if_absent"),
        .if_value = has(step, "if_value") ? &expected : NULL,
    };
    const struct weft_topic_result *result =
        weft_set_topic_wait(client->weft, text_of(step, "path"), &value, &options);
    (void)failed(answer, result->error, result->text);
}

static void do_append(struct client *client, const cJSON *step, cJSON *answer)
{
    struct weft_value value = value_of(step, "value");
    const struct weft_topic_result *result =
        weft_append_wait(client->weft, text_of(step, "path"), &value, NULL, 0);
    (void)failed(answer, result->error, result->text);
}

static void do_publish(struct client *client, const cJSON *step, cJSON *answer)
{
    struct weft_value value = value_of(step, "value");
    const struct weft_topic_result *result =
        weft_publish_wait(client->weft, text_of(step, "path"), &value, 0);
    (void)failed(answer, result->error, result->text);
}

static void do_keep(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_topic_result *result =
        weft_keep_wait(client->weft, text_of(step, "selector"), number_of(step, "last"), 0,
                       cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(step, "authors")), 0);
    (void)failed(answer, result->error, result->text);
}

static void do_history(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_topics *topics =
        weft_history_wait(client->weft, text_of(step, "path"), NULL, 0, 0);
    struct weft_rows rows = topics->rows;
    struct weft_message_row row;
    if (failed(answer, topics->error, topics->text))
        return;
    cJSON *list = cJSON_AddArrayToObject(answer, "messages");
    while (weft_next_message(&rows, &row)) {
        char place[16];
        cJSON *message = cJSON_CreateObject();
        (void)snprintf(place, sizeof place, "%d", cJSON_GetArraySize(list) + 1);
        cJSON_AddStringToObject(message, "path", place);
        cJSON_AddNumberToObject(message, "number", (double)row.number);
        add_value(message, &row.value);
        cJSON_AddItemToArray(list, message);
    }
}

static void do_remove(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_topic_result *result =
        weft_remove_topics_wait(client->weft, text_of(step, "selector"), 0);
    if (!failed(answer, result->error, result->text))
        cJSON_AddNumberToObject(answer, "removed", result->removed);
}

static void do_fetch(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_topics *topics =
        weft_fetch_topics_wait(client->weft, text_of(step, "selector"), NULL);
    struct weft_rows rows = topics->rows;
    struct weft_topic_row row;
    if (failed(answer, topics->error, topics->text))
        return;
    cJSON *list = cJSON_AddArrayToObject(answer, "topics");
    while (weft_next_topic(&rows, &row)) {
        cJSON *topic = cJSON_CreateObject();
        add_text(topic, "path", row.path);
        add_value(topic, &row.value);
        cJSON_AddItemToArray(list, topic);
    }
}

static void do_subscribe(struct client *client, const cJSON *step, cJSON *answer)
{
    const char *selector = text_of(step, "selector");
    if (has(step, "last"))
        (void)has_failed(answer, weft_subscribe_with(client->weft, selector,
                                                     number_of(step, "last"), NULL, NULL, NULL));
    else
        (void)has_failed(answer, weft_subscribe_wait(client->weft, selector));
}

static void do_unsubscribe(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)has_failed(answer, weft_unsubscribe(client->weft, text_of(step, "selector")));
}

static void do_updates(struct client *client, const cJSON *step, cJSON *answer)
{
    take(client->updates, number_of(step, "count"), answer, "updates");
}

/* ---- emitted messages ---- */

static void do_emit(struct client *client, const cJSON *step, cJSON *answer)
{
    struct weft_header headers[HEADERS_MAX];
    const struct weft_value value = value_of(step, "value");
    struct weft_emit_options options = {
        .delivery = (enum weft_delivery)number_of(step, "delivery"),
        .retain = has(step, "retain"),
        .headers = headers,
    };
    const cJSON *pairs = cJSON_GetObjectItemCaseSensitive(step, "headers");
    for (const cJSON *pair = pairs == NULL ? NULL : pairs->child;
         pair != NULL && options.headers_count < HEADERS_MAX; pair = pair->next)
        headers[options.headers_count++] =
            weft_header_of(pair->child->valuestring, pair->child->next->valuestring);
    const struct weft_topic_result *result = weft_emit_wait(
        client->weft, text_of(step, "path"), has(step, "value") ? &value : NULL, &options);
    if (!failed(answer, result->error, result->text))
        cJSON_AddNumberToObject(answer, "dropped", result->dropped);
}

static const char *group_of(const cJSON *step)
{
    return has(step, "group") ? text_of(step, "group") : NULL;
}

static void do_subscribe_emitted(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_emitted_options options = {
        .delivery = (enum weft_delivery)number_of(step, "delivery"),
        .group = group_of(step),
        .skip_own = has(step, "skip_own"),
    };
    (void)has_failed(answer, weft_subscribe_emitted_wait(client->weft, text_of(step, "selector"),
                                                         &options, on_emitted, client));
}

static void do_unsubscribe_emitted(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)has_failed(
        answer, weft_unsubscribe_emitted(client->weft, text_of(step, "selector"), group_of(step)));
    (void)weft_fetch_topics_wait(client->weft, "nothing", NULL); /* the node has it afterwards */
}

static void do_drop_stale(struct client *client, const cJSON *step, cJSON *answer)
{
    const char *selector = NULL, *group = NULL;
    cJSON *list = cJSON_AddArrayToObject(answer, "dropped");
    (void)step;
    while (weft_unclaimed(client->weft, 0, &selector, &group)) {
        cJSON *row = cJSON_CreateObject();
        cJSON_AddStringToObject(row, "selector", selector);
        cJSON_AddStringToObject(row, "group", group == NULL ? "" : group);
        cJSON_AddItemToArray(list, row);
        if (has_failed(answer, weft_unsubscribe_emitted(client->weft, selector, group)))
            return;
    }
}

/* ---- events and control ---- */

static void do_listen_sessions(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)has_failed(answer, weft_listen_sessions(client->weft, text_of(step, "filter"), NULL,
                                                  on_event, NULL, client));
}

static void do_session_events(struct client *client, const cJSON *step, cJSON *answer)
{
    take(client->events, number_of(step, "count"), answer, "events");
}

static void do_set_properties(struct client *client, const cJSON *step, cJSON *answer)
{
    const cJSON *property = cJSON_GetObjectItemCaseSensitive(step, "properties")->child;
    const struct weft_property set = {property->string, property->valuestring};
    const struct weft_result *result =
        weft_set_properties_wait(client->weft, id_of(step, "session"), &set, 1, 0);
    if (failed(answer, result->error, result->text))
        return;
    cJSON_AddBoolToObject(answer, "is_complete", result->is_complete);
    cJSON_AddNumberToObject(answer, "applied", result->applied);
}

static void do_change_roles(struct client *client, const cJSON *step, cJSON *answer)
{
    const char *role = cJSON_GetObjectItemCaseSensitive(step, "add")->child->valuestring;
    const struct weft_result *result =
        weft_change_roles_wait(client->weft, id_of(step, "session"), role, NULL, 0);
    (void)failed(answer, result->error, result->text);
}

static cJSON *add_properties(cJSON *to, struct weft_rows rows)
{
    struct weft_property_row row;
    cJSON *properties = cJSON_AddObjectToObject(to, "properties");
    while (weft_next_property(&rows, &row)) {
        char *key = strndup(row.key.data, row.key.bytes);
        add_text(properties, key, row.value);
        free(key);
    }
    return to;
}

static void do_get_properties(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_result *result =
        weft_get_properties_wait(client->weft, id_of(step, "session"), text_of(step, "keys"), 0);
    struct weft_rows rows = result->rows;
    struct weft_session_row row;
    if (!failed(answer, result->error, result->text) && weft_next_session(&rows, &row))
        (void)add_properties(answer, row.properties);
}

static void do_session(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_result *result =
        weft_get_session_wait(client->weft, id_of(step, "session"), NULL, 10, 0);
    struct weft_rows rows = result->rows;
    struct weft_subscriptions_row row;
    struct weft_text selector;
    struct weft_room_row room;
    if (failed(answer, result->error, result->text) || !weft_next_subscriptions(&rows, &row))
        return;
    cJSON *list = cJSON_AddArrayToObject(answer, "subscriptions");
    while (weft_next_selector(&row.selectors, &selector))
        append_text(list, selector);
    list = cJSON_AddArrayToObject(answer, "rooms");
    while (weft_next_room(&row.rooms, &room))
        append_text(list, room.room);
    cJSON_AddNumberToObject(answer, "subscriptions_total", row.selectors_total);
}

static void do_log(struct client *client, const cJSON *step, cJSON *answer)
{
    static const char *const levels[] = {"error", "warn", "info"};
    const struct weft_result *result = weft_log_lines_wait(client->weft, NULL, 60000, 0);
    const char *event = text_of(step, "event");
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer node;
    struct weft_log_line_row row;
    if (failed(answer, result->error, result->text))
        return;
    cJSON *list = cJSON_AddArrayToObject(answer, "lines");
    while (weft_next_node(&nodes, &node)) {
        while (weft_next_log_line(&node.rows, &row)) {
            if (row.event.bytes != strlen(event) || strncmp(row.event.data, event, row.event.bytes))
                continue;
            cJSON *line = cJSON_CreateObject();
            add_text(line, "node", node.node);
            cJSON_AddStringToObject(line, "level", levels[row.level]);
            cJSON_AddItemToObject(line, "fields",
                                  cJSON_ParseWithLength(row.fields.data, row.fields.bytes));
            cJSON_AddItemToArray(list, line);
        }
    }
}

/* ---- rooms ---- */

static void do_enter_room(struct client *client, const cJSON *step, cJSON *answer)
{
    char *text = cJSON_PrintUnformatted(cJSON_GetObjectItemCaseSensitive(step, "data"));
    const struct weft_value data = weft_json(text);
    (void)has_failed(answer,
                     weft_enter_room(client->weft, text_of(step, "room"), &data, NULL, NULL));
    free(text);
}

static void do_leave_room(struct client *client, const cJSON *step, cJSON *answer)
{
    (void)has_failed(answer, weft_leave_room(client->weft, text_of(step, "room")));
}

static void do_room_users(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_result *result = weft_room_users_wait(client->weft, text_of(step, "room"), 0);
    struct weft_rows rows = result->rows;
    struct weft_user_row row;
    if (failed(answer, result->error, result->text))
        return;
    cJSON_AddNumberToObject(answer, "count", result->total);
    cJSON *list = cJSON_AddArrayToObject(answer, "users");
    while (weft_next_user(&rows, &row)) {
        cJSON *user = cJSON_CreateObject();
        cJSON_AddNumberToObject(user, "sessions", row.sessions);
        cJSON_AddItemToObject(user, "data", cJSON_ParseWithLength(row.data.data, row.data.bytes));
        cJSON_AddItemToArray(list, user);
    }
}

static void do_rooms(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_result *result =
        weft_rooms_wait(client->weft, text_of(step, "selector"), 0, 0);
    struct weft_rows rows = result->rows;
    struct weft_room_row row;
    if (failed(answer, result->error, result->text))
        return;
    cJSON_AddNumberToObject(answer, "total", result->total);
    cJSON *list = cJSON_AddArrayToObject(answer, "rooms");
    while (weft_next_room(&rows, &row)) {
        cJSON *room = cJSON_CreateObject();
        add_text(room, "path", row.room);
        cJSON_AddNumberToObject(room, "users", row.users);
        cJSON_AddItemToArray(list, room);
    }
}

static void do_list_sessions(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_result *result = weft_list_sessions_wait(
        client->weft, text_of(step, "filter"), text_of(step, "keys"), NULL, 0, 0);
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer node;
    struct weft_session_row row;
    if (failed(answer, result->error, result->text))
        return;
    cJSON *list = cJSON_AddArrayToObject(answer, "sessions");
    while (weft_next_node(&nodes, &node)) {
        while (weft_next_session(&node.rows, &row)) {
            cJSON *session = cJSON_CreateObject();
            add_id(session, "session", row.id);
            add_text(session, "node", row.node);
            cJSON_AddItemToArray(list, add_properties(session, row.properties));
        }
    }
}

static void do_close_session(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_result *result =
        weft_close_session_wait(client->weft, id_of(step, "session"), text_of(step, "text"), 0);
    (void)failed(answer, result->error, result->text);
}

static void do_close_matching(struct client *client, const cJSON *step, cJSON *answer)
{
    const struct weft_matching matching = {.filter = text_of(step, "filter"),
                                           .expect_max = number_of(step, "expect_max")};
    const struct weft_result *result = weft_close_matching_wait(client->weft, &matching, NULL, 0);
    if (!failed(answer, result->error, result->text))
        cJSON_AddNumberToObject(answer, "matched", result->matched);
}

/* ---- steps ---- */

#define STEP(name)                                                                                 \
    {                                                                                              \
#name, do_##name                                                                           \
    }
static const struct {
    const char *name;
    void (*carry_out)(struct client *client, const cJSON *step, cJSON *answer);
} steps[] = {
    STEP(open),
    STEP(where),
    STEP(close),
    STEP(detach),
    STEP(closed),
    STEP(handle),
    STEP(unhandle),
    STEP(request),
    STEP(stream),
    STEP(open_streams),
    STEP(request_matching),
    STEP(set),
    STEP(append),
    STEP(publish),
    STEP(keep),
    STEP(history),
    STEP(remove),
    STEP(fetch),
    STEP(subscribe),
    STEP(unsubscribe),
    STEP(updates),
    STEP(emit),
    STEP(subscribe_emitted),
    STEP(unsubscribe_emitted),
    STEP(drop_stale),
    STEP(listen_sessions),
    STEP(session_events),
    STEP(set_properties),
    STEP(change_roles),
    STEP(get_properties),
    STEP(session),
    STEP(log),
    STEP(enter_room),
    STEP(leave_room),
    STEP(room_users),
    STEP(rooms),
    STEP(list_sessions),
    STEP(close_session),
    STEP(close_matching),
};

static struct client *find_client(const char *name)
{
    for (size_t i = 0; i < clients_count; i++) {
        if (strcmp(clients[i].name, name) == 0)
            return &clients[i];
    }
    return clients_count < CLIENTS_MAX ? &clients[clients_count++] : NULL;
}

static bool carry_out(const char *line)
{
    cJSON *step = cJSON_Parse(line);
    if (has(step, "id"))
        return runner_async_start(context, step);
    cJSON *answer = cJSON_CreateObject();
    struct client *client = find_client(text_of(step, "client"));
    size_t at = 0, count = sizeof steps / sizeof *steps;
    while (at < count && strcmp(steps[at].name, text_of(step, "do")) != 0)
        at++;
    bool is_known = at < count && client != NULL;
    if (is_known) {
        steps[at].carry_out(client, step, answer);
        print_line(answer);
    } else {
        (void)fprintf(stderr, "no such step, or too many clients: %s", line);
    }
    cJSON_Delete(step);
    cJSON_Delete(answer);
    return is_known;
}

int main(void)
{
    static char line[STEP_BYTES];
    bool goes_on = true;
    context = weft_context_new(0);
    answers = cJSON_CreateArray();
    struct pollfd ready[2] = {{.fd = STDIN_FILENO, .events = POLLIN},
                              {.fd = weft_context_fd(context), .events = POLLIN}};
    (void)setvbuf(stdin, NULL, _IONBF, 0); /* so that poll sees each line that is left */
    while (goes_on && poll(ready, 2, -1) >= 0) {
        (void)weft_context_progress(context);
        if (ready[0].revents != 0)
            goes_on = fgets(line, sizeof line, stdin) != NULL && carry_out(line);
    }
    weft_context_destroy(&context);
    runner_streams_forget(NULL);
    runner_async_clear();
    for (size_t i = 0; i < clients_count; i++) {
        cJSON_Delete(clients[i].updates);
        cJSON_Delete(clients[i].events);
        cJSON_Delete(clients[i].closed);
    }
    cJSON_Delete(answers);
    return 0;
}
