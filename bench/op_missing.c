/* op_missing.c - runs the workload `missing`: subscriptions to topics that a handler creates. */
#include "bench/op_missing.h"

/* A topic's value is its path, so the subscriber can verify it. */

#include <inttypes.h>
#include <stdio.h>

#include "bench/machine.h"
#include "bench/requesters.h"
#include "bench/responders.h"
#include "client/weft_auth.h"
#include "client/weft_topics.h"

enum { TOPIC_BYTES = 2 * REQUESTERS_PATH_BYTES };

static const char *format_topic(const struct call *call, char topic[TOPIC_BYTES])
{
    snprintf(topic, TOPIC_BYTES, "%s/%" PRIu32 "-%" PRIu64,
             call->requester->requesters->paths[call->node], call->requester->number,
             call->sequence);
    return topic;
}

/* Prints a process's first failure, which a subscriber would otherwise see only as a timeout. */
static void on_written(struct weft_client *client, const struct weft_topic_result *result,
                       void *user)
{
    static bool is_printed;
    (void)client;
    (void)user;
    if (result->error == WEFT_OK || is_printed)
        return;
    is_printed = true;
    fprintf(stderr, "weftbench: a topic could not be written: %s: %.*s\n",
            weft_error_name(result->error), (int)result->text.bytes, result->text.data);
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    const struct weft_set_options options = {.remove_with_session = true};
    char topic[TOPIC_BYTES];
    (void)user;
    snprintf(topic, sizeof topic, "%.*s", (int)missing->selector.bytes, missing->selector.data);
    const struct weft_value value = weft_string(topic);
    (void)weft_set_topic(client, topic, &value, &options, on_written, NULL);
}

static enum weft_error serve_topics(struct responder *responder)
{
    char path[REQUESTERS_PATH_BYTES];
    requesters_path(responder->responders->settings, responder->server, path);
    return weft_missing_handler(responder->client, path, on_missing, responders_on_registered,
                                responder);
}

static void on_value(struct weft_client *client, const struct weft_topic_value *update, void *user)
{
    struct call *call = user;
    char topic[TOPIC_BYTES];
    (void)client;
    if (update->value.bytes != strlen(format_topic(call, topic)) ||
        memcmp(update->value.data, topic, update->value.bytes) != 0)
        call->requester->requesters->tally->checks.corrupt++;
    requesters_complete(call, WEFT_OK, machine_now_ns());
}

static void on_subscribed(struct weft_client *client, struct weft_text selector,
                          enum weft_error error, struct weft_text text, void *user)
{
    (void)client;
    (void)selector;
    (void)text;
    if (error != WEFT_OK)
        requesters_complete(user, error, machine_now_ns());
}

static enum weft_error subscribe_topic(struct call *call, const struct weft_value *payload)
{
    const struct weft_watcher watcher = {.value = on_value, .user = call};
    char topic[TOPIC_BYTES];
    (void)payload;
    return weft_subscribe_with(call->requester->client, format_topic(call, topic), 0, &watcher,
                               on_subscribed, call);
}

static void remove_topic(struct call *call)
{
    char topic[TOPIC_BYTES];
    (void)weft_unsubscribe(call->requester->client, format_topic(call, topic));
    (void)weft_remove_topics(call->requester->client, topic, 0, on_written, NULL);
}

const struct operation op_missing_topic = {.probes = PROBES_PER_PAIR,
                                           .send = subscribe_topic,
                                           .release = remove_topic,
                                           .serve = serve_topics};
