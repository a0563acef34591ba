/* test_replay_long.c - a slow subscriber, many retained messages, and live traffic meanwhile. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/mesh/emit/emitters.h"

/* The replay exceeds the queue many times over, as 20,000 topics do with the default queue. */
enum { TOPICS = 1000, QUEUE_MESSAGES = 32, STRIDE = 379 };

static unsigned stored[TOPICS], received[TOPICS]; /* versions, from 1 */
static unsigned replayed;
static uint64_t received_seq;

TestSuite(long_replay, .init = cluster_begin, .fini = cluster_end);

static void retain_next(uint32_t publisher, unsigned topic)
{
    char path[16], value[32];
    (void)snprintf(path, sizeof path, "r/%u", topic);
    (void)snprintf(value, sizeof value, "%u %u", topic, ++stored[topic]);
    EMIT(publisher, path, value, .retain = true);
}

static void take_delivery(const struct message *message)
{
    struct emit_delivery fields;
    char value[32] = "", *rest;
    cr_assert(schema_decode(&emit_delivery_schema, message->fields, &fields) == ERROR_OK &&
              message->body.bytes < sizeof value);
    if (!fields.is_retained)
        return;
    memcpy(value, message->body.data, message->body.bytes);
    unsigned long topic = strtoul(value, &rest, 10), version = strtoul(rest, NULL, 10);
    cr_assert(topic < TOPICS && version > received[topic], "%s", value);
    received[topic] = (unsigned)version;
    replayed += fields.is_replay;
}

/* Lets the reader take what its queue holds, and returns whether the replay has ended. */
static bool read_once(uint32_t reader)
{
    const struct cluster_client *client = &cluster_clients[reader];
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    bool has_ended = cluster_letters(reader, KIND_SNAPSHOTS_SENT) > 0;
    for (size_t i = 0; i < client->unacked_count; i++) {
        received_seq += kind_is_numbered(client->letters[i].message.kind);
        if (client->letters[i].message.kind == KIND_DELIVER)
            take_delivery(&client->letters[i].message);
    }
    cluster_forget(reader);
    const struct client_grant grant = {
        .received_seq = received_seq, .messages_limit = UINT32_MAX, .bytes_limit = UINT32_MAX};
    cluster_say(reader, KIND_GRANT, 0, &client_grant_schema, &grant, (struct span){0});
    return has_ended;
}

Test(long_replay, a_slow_level_0_subscriber_receives_every_latest_value_under_live_traffic)
{
    cluster_nodes[0].config.session_queue_messages = QUEUE_MESSAGES;
    cluster_start(0);
    uint32_t publisher = emitters_open(0), reader = emitters_open(0);
    for (unsigned topic = 0; topic < TOPICS; topic++)
        retain_next(publisher, topic);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    emitters_request(reader, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("r/**"), .wants_end = true});

    /* Values change ahead of the replay and behind it, and plain messages overflow the queue. */
    for (unsigned round = 0; !read_once(reader); round++) {
        cr_assert_lt(round, TOPICS);
        for (unsigned i = 0; round % 8 == 0 && i < QUEUE_MESSAGES; i++)
            EMIT(publisher, "r/plain", "", .delivery = 0);
        retain_next(publisher, round * STRIDE % TOPICS);
        cluster_wait_ms(10);
    }
    (void)read_once(reader);
    for (unsigned topic = 0; topic < TOPICS; topic++)
        cr_assert_eq(received[topic], stored[topic], "r/%u", topic);
    cr_assert(replayed > TOPICS / 2 && replayed < TOPICS, "%u", replayed);
    cr_assert_gt(cluster_count(0, COUNTER_emit_dropped_queue), 0);
}
