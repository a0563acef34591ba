/* pubsub.c - see pubsub.h. */
#include "tests/unit/mesh/topics/pubsub.h"

#include <criterion/criterion.h>
#include <stdio.h>

static uint64_t correlation = 100000;

void pubsub_open(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_start(i);
    cluster_wait_ms(5000);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(cluster_heard(i, NOTICE_READY), "node %u", i);
}

void pubsub_relaunch(uint32_t node, uint32_t seed)
{
    struct cluster_node *self = &cluster_nodes[node];
    self->config.random_seed[1]++;
    self->config.seeds = 1;
    self->seed = seed;
    self->notices_count = 0;
    memset(self->links, 0, sizeof self->links);
    cluster_launch(node);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (i != node && cluster_nodes[i].mesh != NULL && !cluster_nodes[i].is_standing)
            cluster_mend_forward(i, node);
    }
}

uint64_t pubsub_await_ready(uint32_t node)
{
    uint64_t ms = 0;
    for (; !cluster_heard(node, NOTICE_READY); ms += 10) {
        cr_assert_lt(ms, 60000, "node %u does not become ready", node);
        cluster_wait_ms(10);
    }
    return ms;
}

void pubsub_release(uint32_t from, uint32_t to)
{
    cluster_nodes[from].waits_to[to] = 0;
    cluster_release();
}

static struct topic_result result_of(uint32_t client)
{
    struct topic_result result = {.code = UINT16_MAX};
    /* A large value leaves with the next pull, and a second peer confirms after 50 ms. */
    for (int i = 0; i < 12 && cluster_find(client, KIND_TOPIC, correlation) == NULL; i++)
        cluster_wait_ms(5);
    const struct message *message = cluster_find(client, KIND_TOPIC, correlation);
    if (message != NULL)
        cr_assert_eq(schema_decode(&topic_result_schema, message->fields, &result), ERROR_OK);
    return result;
}

struct topic_result pubsub_set_as(uint32_t client, const struct topic_set *set, const char *value)
{
    cluster_say(client, KIND_SET, ++correlation, &topic_set_schema, set, span_text(value));
    return result_of(client);
}

struct topic_result pubsub_set(uint32_t client, const char *path, const char *value)
{
    struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
    return pubsub_set_as(client, &set, value);
}

struct topic_result pubsub_publish(uint32_t client, const char *path, const char *value)
{
    struct topic_set set = {
        .path = span_text(path), .type = VALUE_STRING, .mode = TOPIC_SET_MESSAGE};
    return pubsub_set_as(client, &set, value);
}

void pubsub_fill(const char *prefix, const char *suffix, unsigned count)
{
    char path[64];
    uint32_t publisher = 0;
    for (unsigned i = 0; i < count; i++) {
        if (i % 100 == 0)
            publisher = cluster_open(0, NULL, NULL); /* its credit is for a few hundred answers */
        snprintf(path, sizeof path, "%s/%04u/%s", prefix, i, suffix);
        cr_assert_eq(pubsub_set(publisher, path, "v").code, ERROR_OK);
        cluster_forget(publisher);
    }
}

struct topic_result pubsub_remove(uint32_t client, const char *selector)
{
    struct topic_remove remove = {.selector = span_text(selector)};
    cluster_say(client, KIND_REMOVE, ++correlation, &topic_remove_schema, &remove,
                (struct span){0});
    return result_of(client);
}

static enum error done_or_error(uint32_t client)
{
    const struct message *message = cluster_find(client, KIND_ERROR, correlation);
    struct client_error error;
    if (message == NULL) {
        cr_assert_not_null(cluster_find(client, KIND_DONE, correlation));
        return ERROR_OK;
    }
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    return (enum error)error.code;
}

enum error pubsub_subscribe(uint32_t client, const char *selector)
{
    struct subscription subscription = {.selector = span_text(selector)};
    cluster_say(client, KIND_SUBSCRIBE, ++correlation, &subscription_schema, &subscription,
                (struct span){0});
    return done_or_error(client);
}

size_t pubsub_subscribe_late(uint32_t client, const char *selector)
{
    struct subscription subscription = {.selector = span_text(selector)};
    cluster_say(client, KIND_SUBSCRIBE, ++correlation, &subscription_schema, &subscription,
                (struct span){0});
    return pubsub_event_count(client);
}

enum error pubsub_unsubscribe(uint32_t client, const char *selector)
{
    struct subscription subscription = {.selector = span_text(selector)};
    cluster_say(client, KIND_UNSUBSCRIBE, ++correlation, &subscription_schema, &subscription,
                (struct span){0});
    return done_or_error(client);
}

static void text_copy(char text[64], struct span span)
{
    size_t bytes = span.bytes < 63 ? span.bytes : 63;
    memset(text, 0, 64);
    if (bytes > 0)
        memcpy(text, span.data, bytes);
}

static bool is_news(const struct message *message)
{
    return message->kind == KIND_UPDATE || message->kind == KIND_UNSUBSCRIBED;
}

bool pubsub_event(uint32_t client, size_t index, struct pubsub_event *event)
{
    const struct cluster_client *self = &cluster_clients[client];
    memset(event, 0, sizeof *event);
    for (size_t i = 0; i < self->unacked_count; i++) {
        const struct message *message = &self->letters[i].message;
        if (!is_news(message) || index-- > 0)
            continue;
        event->is_end = message->kind == KIND_UNSUBSCRIBED;
        if (event->is_end)
            cr_assert_eq(schema_decode(&unsubscribed_schema, message->fields, &event->ended),
                         ERROR_OK);
        else
            cr_assert_eq(schema_decode(&topic_update_schema, message->fields, &event->update),
                         ERROR_OK);
        text_copy(event->path, event->is_end ? event->ended.path : event->update.path);
        text_copy(event->value, message->body);
        return true;
    }
    return false;
}

size_t pubsub_event_count(uint32_t client)
{
    return cluster_letters(client, KIND_UPDATE) + cluster_letters(client, KIND_UNSUBSCRIBED);
}

uint32_t pubsub_fetch(uint32_t client, const char *selector, char value[64])
{
    struct topic_fetch fetch = {.selector = span_text(selector)};
    struct topic_rows rows;
    struct topic_row row;
    enum error error;
    cluster_say(client, KIND_FETCH, ++correlation, &topic_fetch_schema, &fetch, (struct span){0});
    if (cluster_find(client, KIND_TOPICS, correlation) == NULL)
        cluster_wait_ms(50); /* many topics are walked along in slices */
    const struct message *message = cluster_find(client, KIND_TOPICS, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&topic_rows_schema, message->fields, &rows), ERROR_OK);
    cr_assert_eq(rows.code, ERROR_OK);
    struct span body = message->body;
    text_copy(value, (struct span){0});
    if (schema_group_next(&topic_row_schema, &body, &row, &error))
        text_copy(value, row.value);
    return rows.total;
}

const char *pubsub_path_of(uint32_t node, unsigned alive, unsigned n)
{
    static char path[32];
    for (unsigned i = 0;; i++) {
        uint32_t best = CLUSTER_NODES;
        snprintf(path, sizeof path, "path/%u", i);
        uint64_t hash = topic_path_hash(span_text(path));
        for (uint32_t m = 0; m < CLUSTER_NODES; m++) {
            if ((alive & 1U << m) != 0 &&
                (best == CLUSTER_NODES ||
                 topic_weight(hash, mesh_instance(cluster_nodes[m].mesh)) >
                     topic_weight(hash, mesh_instance(cluster_nodes[best].mesh))))
                best = m;
        }
        if (best == node && n-- == 0)
            return path;
    }
}

bool pubsub_is_same(uint32_t client, unsigned nodes)
{
    struct command command = {.verb = COMMAND_STATUS};
    struct node_answer answers[CLUSTER_NODES];
    struct status_row row;
    enum error error;
    uint64_t hash = 0;
    (void)cluster_command(client, &command, ++correlation);
    size_t count = cluster_answers(client, correlation, answers, CLUSTER_NODES);
    cr_assert_eq(count, (size_t)__builtin_popcount(nodes));
    for (size_t i = 0; i < count; i++) {
        cr_assert(schema_group_next(&status_row_schema, &answers[i].rows, &row, &error));
        if (i > 0 && row.topics_hash != hash)
            return false;
        hash = row.topics_hash;
    }
    return true;
}
