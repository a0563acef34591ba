#include "tests/unit/client/scene.h"

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define TEXT(text) (int)(text).bytes, (text).bytes == 0 ? "" : (const char *)(text).data

enum { OTHER_EPOCH = 9 };

struct scene scene;

void scene_log(const char *format, ...)
{
    size_t used = strlen(scene.log);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(scene.log + used, sizeof scene.log - used, format, arguments);
    va_end(arguments);
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    (void)client;
    (void)opened;
    (void)user;
    scene.opened++;
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    (void)user;
    scene.closed = closed->reason;
}

static void on_hint(const char *message, void *user)
{
    (void)user;
    scene_log("%s;", message);
}

void scene_start(void)
{
    scene.first = (struct node){.can_resume = true};
    scene.second = (struct node){.can_resume = true, .epoch = OTHER_EPOCH};
    node_start(&scene.first);
    node_start(&scene.second);
    (void)snprintf(scene.first.others, sizeof scene.first.others, "%s\n%s", scene.first.address,
                   scene.second.address);
    scene.context = weft_context_new(0);
    const struct weft_options options = {.context = scene.context,
                                         .servers = scene.first.address,
                                         .principal = "ada",
                                         .opened = on_opened,
                                         .closed = on_closed};
    scene.client = weft_new(&options);
    weft_watch_hints(scene.client, on_hint, NULL);
}

void scene_stop(void)
{
    if (scene.client != NULL) /* a durable one would search a node for its GOODBYE */
        scene.client->options.no_reconnect = true;
    node_stop(&scene.first);
    node_stop(&scene.second);
    weft_context_destroy(&scene.context);
}

void scene_step(void)
{
    node_step(&scene.first);
    node_turn(&scene.second, scene.context);
}

static void on_members(struct weft_client *client, const struct weft_result *result, void *user)
{
    (void)client;
    (void)result;
    *(bool *)user = true;
}

void scene_settle(void)
{
    for (int round = 0; round < 2 && scene.client != NULL; round++) {
        bool is_answered = false;
        if (weft_members(scene.client, false, 0, on_members, &is_answered) == WEFT_OK)
            scene_until(is_answered || scene.client == NULL);
    }
}

void scene_expect(char *log, const char *text)
{
    for (int step = 0; step < 10000 && strlen(log) < strlen(text); step++)
        scene_step();
    scene_settle();
    cr_assert_str_eq(log, text, "got '%s', not '%s'", log, text);
    log[0] = '\0';
}

void scene_fail_over(void)
{
    int opened = scene.opened;
    node_stop(&scene.first);
    scene_until(scene.opened > opened);
}

void scene_move(void)
{
    int opened = scene.opened;
    node_say(&scene.first, 0, NULL, NULL, KIND_MOVE, 0, (struct span){0});
    scene_until(scene.opened > opened);
}

void scene_end_move(void)
{
    node_goodbye(&scene.first, 0, CLOSE_REASON_MOVED, NULL);
    scene_until(scene.client->migration == NULL);
}

void scene_on_emitted(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    struct weft_rows rows = message->headers;
    (void)client;
    scene_log("%s %.*s %.*s%s%s%s%s", user == NULL ? "-" : (const char *)user, TEXT(message->path),
              TEXT(message->value),
              message->is_replay    ? " replay"
              : message->is_emitted ? ""
                                    : " written",
              message->is_retained ? " retained" : "", message->is_removed ? " removed" : "",
              message->is_redelivery ? " again" : "");
    if (message->ttl_ms > 0)
        scene_log(" ttl=%" PRIu64, message->ttl_ms);
    for (struct weft_header header; weft_next_header(&rows, &header);)
        scene_log(" %.*s:%.*s", TEXT(header.name), TEXT(header.value));
    scene_log(";");
}

void scene_on_result(struct weft_client *client, const struct weft_topic_result *result, void *user)
{
    (void)client;
    scene_log("%s %s", user == NULL ? "-" : (const char *)user, weft_error_name(result->error));
    if (result->dropped > 0)
        scene_log(" dropped=%u", result->dropped);
    scene_log(";");
}
