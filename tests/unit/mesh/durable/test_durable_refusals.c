/* test_durable_refusals.c - limits and refusals cost an MQTT publisher no message and no order. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(refusals, .init = devices_begin, .fini = cluster_end);

/* Opens the session that the front end would. */
static uint32_t open_named(uint32_t node, const char *environment, const char *name)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .closes_at_limit = strcmp(environment, "MQTT 5.0") != 0,
                                       .name = span_text(name),
                                       .expiry_s = DEVICES_HOUR_S};
    uint32_t client = cluster_connect(node);
    cluster_transport = MESH_TRANSPORT_MQTT;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cluster_transport = MESH_TRANSPORT_ZMQ;
    (void)devices_answer(client);
    cluster_forget(client);
    return client;
}

static uint32_t open_mqtt(uint32_t node, const char *environment)
{
    return open_named(node, environment, "source");
}

static const char *const versions[] = {"MQTT 3.1.1", "MQTT 5.0"};

static void publish_one(uint32_t client, const struct emit *emit, uint8_t value, bool wants_answer)
{
    uint8_t frame[128];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = 1, .channel = CHANNEL_CLIENT}, &writer);
    message_encode(&emit_schema, emit, KIND_EMIT, wants_answer ? MESSAGE_WANTS_ANSWER : 0, value, 1,
                   &writer);
    writer_u8(&writer, value);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

/* Publishes one message for each character. Like the front end, it wants answers above level 0. */
static void publish_each(uint32_t client, const char *values, uint8_t level)
{
    for (; *values != '\0'; values++) {
        const struct emit emit = {.path = span_text("jobs/a"),
                                  .type = VALUE_STRING,
                                  .delivery = level,
                                  .key = level == 2 ? (uint8_t)*values : 0};
        publish_one(client, &emit, (uint8_t)*values, level > 0);
    }
}

/* Each kind of limit admits about two of those messages per second. */
static void limit_node_0(unsigned kind)
{
    static const struct mesh_quota quota = {"*", "", {.calls = 2}};
    struct mesh_config *config = &cluster_nodes[0].config;
    config->rate = (struct mesh_rate){.calls = kind == 0 ? 2 : 0, .bytes = kind == 1 ? 64 : 0};
    config->quotas = &quota;
    config->quotas_count = kind == 2;
}

Test(refusals, every_rate_limit_only_delays_what_an_mqtt_client_awaits)
{
    for (unsigned i = 0; i < 3 * 2 * 2; i++) {
        limit_node_0(i / 4);
        devices_start(2);
        uint32_t device = devices_subscriber(1, 1), publisher = open_mqtt(0, versions[i % 2]);
        publish_each(publisher, "123456789", (uint8_t)(1 + i / 2 % 2));
        cluster_wait_ms(1500);
        cr_assert_lt(cluster_letters(publisher, KIND_EMITTED), 7, "case %u is limited", i);
        cluster_wait_ms(6000);
        cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 9, "case %u", i);
        EXPECT_VALUES(device, "1 2 3 4 5 6 7 8 9");
        cr_assert(cluster_heard(0, NOTICE_OVER_LIMIT) && !cluster_heard(0, NOTICE_LIMIT_REACHED));
        cluster_end();
        devices_begin();
    }
}

/* Its publisher awaits nothing, so the delay would grow without bound. */
Test(refusals, qos_0_waits_for_the_rate_limit_only_for_a_second)
{
    limit_node_0(0);
    devices_start(2);
    uint32_t device = devices_subscriber(1, 1), publisher = open_mqtt(0, "MQTT 5.0");
    publish_each(publisher, "123456", 0);
    cluster_wait_ms(1500);
    publish_each(publisher, "7", 1);
    cluster_wait_ms(1500);
    EXPECT_VALUES(device, "1 2 3 4 7");
}

/* "7" would be within the limit again, but the client will resend "5" and "6". */
Test(refusals, the_backlog_of_a_lost_connection_ends_at_once_and_nothing_overtakes_it)
{
    for (unsigned i = 0; i < 2; i++) {
        limit_node_0(0);
        devices_start(2);
        uint32_t device = devices_subscriber(1, 1), publisher = open_mqtt(0, versions[i]);
        publish_each(publisher, "123456", 1);
        cluster_wait_ms(1100);
        publish_each(publisher, "7", 1);
        cluster_disconnect(publisher);
        cluster_wait_ms(600);
        cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
        EXPECT_VALUES(device, "1 2 3 4");
        cr_assert_not(cluster_heard(0, NOTICE_LIMIT_REACHED));
        publish_each(open_mqtt(0, versions[i]), "567", 1);
        cluster_wait_ms(2000);
        EXPECT_VALUES(device, "5 6 7");
        cluster_end();
        devices_begin();
    }
}

Test(refusals, without_memory_for_the_delay_an_mqtt_5_client_is_made_to_resend)
{
    static char large[64 * 1024];
    struct client_error error;
    memset(large, 'x', sizeof large - 1);
    limit_node_0(0);
    cluster_nodes[0].config.queue_memory_max = 16 * 1024 * 1024;
    devices_start(1);
    uint32_t other = emitters_open(0), publisher = open_mqtt(0, "MQTT 5.0");
    for (int i = 0; i < 20; i++)
        EMIT(other, "other", large, .delivery = 0);
    publish_each(publisher, "123", 1);
    const struct message *refusal = cluster_find(publisher, KIND_ERROR, '3');
    cr_assert_not_null(refusal);
    cr_assert_eq(schema_decode(&client_error_schema, refusal->fields, &error), ERROR_OK);
    cr_assert(emit_refusal_closes(error.code, false));
}

Test(refusals, the_backlog_of_one_session_does_not_starve_the_others_of_its_tenant)
{
    limit_node_0(2);
    devices_start(1);
    uint32_t busy = open_mqtt(0, "MQTT 5.0"), other = open_named(0, "MQTT 5.0", "other");
    publish_each(busy, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", 1);
    publish_each(other, "12", 1);
    cluster_wait_ms(4000);
    cr_assert_eq(cluster_letters(other, KIND_EMITTED), 2);
}

Test(refusals, nothing_overtakes_a_message_beyond_the_window_that_mqtt_3_will_resend)
{
    cluster_nodes[0].config.emit_window = 4; /* of which one node may hold up half */
    devices_start(2);
    uint32_t reader = emitters_open(1), publisher = open_mqtt(0, "MQTT 3.1.1");
    SUBSCRIBE(reader, "jobs/+", .delivery = 1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    for (char value[] = "1"; value[0] <= '3'; value[0]++)
        EMIT(publisher, "jobs/a", value, .delivery = 1);
    cluster_wait_ms(4000);
    EMIT(publisher, "jobs/a", "4", .delivery = 1);
    cluster_wait_ms(1100);
    EXPECT(publisher, "LIMIT_REACHED");
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    EXPECT_VALUES(reader, "1 2");
    cr_assert_eq(cluster_count(0, COUNTER_limit_refusals), 1, "only the first one met a limit");
}

Test(refusals, nothing_overtakes_a_retry_that_the_window_of_the_next_node_cannot_take)
{
    cluster_nodes[0].config.emit_window = 4;
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t reader = emitters_open(2), other = emitters_open(0);
    uint32_t publisher = open_mqtt(1, "MQTT 5.0");
    SUBSCRIBE(reader, "jobs/+", .delivery = 2);
    cluster_hold(0, 1, CHANNEL_FORWARD); /* the replicas get the intent, and nothing is routed */
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_crash(1);
    publisher = open_mqtt(0, "MQTT 5.0");
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(other, "jobs/a", "a", .delivery = 1);
    EMIT(other, "jobs/a", "b", .delivery = 1);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(4000);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(1100);
    EXPECT(publisher, "OUTCOME_UNKNOWN");
    cluster_nodes[0].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    EXPECT_VALUES(reader, "a b");
}

Test(refusals, a_refusal_at_qos_0_does_not_silence_a_connection_that_stays_open)
{
    cluster_nodes[0].config.min_members = 2;
    devices_start(2);
    uint32_t device = devices_subscriber(0, 0), publisher = open_mqtt(0, "MQTT 3.1.1");
    cluster_cut_off(1);
    for (int i = 0; i < 30 && !mesh_lacks_members(cluster_nodes[0].mesh); i++)
        cluster_wait_ms(500);
    EMIT(publisher, "jobs/a", "1", .retain = true);
    EXPECT(publisher, "CLUSTER_REPARTITION");
    cluster_heal(1);
    cluster_wait_ms(8000);
    EMIT(publisher, "jobs/a", "2", .delivery = 0);
    cr_assert_eq(devices_closed(publisher), 0);
    EXPECT_VALUES(device, "2");
}

Test(refusals, a_retained_message_without_space_is_refused_or_removes_the_outdated_value)
{
    static char large[2048];
    char value[64];
    memset(large, 'x', sizeof large - 1);
    for (uint32_t node = 0; node < 3; node++)
        cluster_nodes[node].config.topic_memory_max = 1024;
    devices_start(3);
    uint32_t publisher = open_mqtt(0, "MQTT 5.0"), reader = emitters_open(1);
    for (uint32_t sequencer = 0; sequencer < 3; sequencer++) {
        const char *path = pubsub_path_of(sequencer, 7, 0);
        EMIT(publisher, path, "old", .retain = true);
        EMIT(publisher, path, large, .delivery = 1, .retain = true);
        cluster_wait_ms(100);
        EXPECT(publisher, "LIMIT_REACHED");
        cr_assert_eq(pubsub_fetch(reader, path, value), 1, "a refused message outdates nothing");
        EMIT(publisher, path, large, .retain = true);
        cluster_wait_ms(100);
        cr_assert_eq(pubsub_fetch(reader, path, value), 0, "%s has %s", path, value);
        EMIT(publisher, path, large, .retain = true);
        EMIT(publisher, path, "new", .retain = true);
        cluster_wait_ms(100);
        cr_assert_eq(pubsub_fetch(reader, path, value), 1, "a removal overtakes no later value");
        EXPECT(publisher, "");
    }
    cr_assert_eq(cluster_count(0, COUNTER_emit_retain_failed), 3 * 2);
}

/* It could not create the topic again. */
Test(refusals, a_publisher_that_may_only_update_a_topic_does_not_remove_it)
{
    static const struct mesh_permission permissions[] = {{"*", "update_topic"},
                                                         {"*", "read_topic"}};
    static char large[2048];
    char value[64];
    memset(large, 'x', sizeof large - 1);
    cluster_nodes[0].config.topic_memory_max = 1024;
    cluster_nodes[0].config.permissions = permissions;
    cluster_nodes[0].config.permissions_count = 2;
    devices_start(2);
    uint32_t owner = emitters_open(1), publisher = open_mqtt(0, "MQTT 5.0");
    cr_assert_eq(pubsub_set(owner, "a", "old").code, ERROR_OK);
    cluster_wait_ms(100);
    EMIT(publisher, "a", large, .retain = true);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_emit_retain_failed), 1);
    cr_assert_eq(pubsub_fetch(owner, "a", value), 1);
}

Test(refusals, a_rate_limit_delays_no_acknowledgement)
{
    cluster_nodes[0].config.rate.calls = 2;
    devices_start(1);
    uint32_t device = open_mqtt(0, "MQTT 5.0"), backend = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    const struct emit reading = {.path = span_text("reading"), .type = VALUE_STRING, .delivery = 1};
    for (int i = 0; i < 20; i++) {
        const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
        uint8_t frame[128];
        struct writer writer;
        writer_init(&writer, frame, sizeof frame);
        envelope_encode(&envelope, &writer);
        message_encode(&emit_schema, &reading, KIND_EMIT, MESSAGE_WANTS_ANSWER, 1, 0, &writer);
        cluster_say_bytes(device, frame, sizeof frame - writer.left);
    }
    devices_emit(backend, 2, "unlock");
    cluster_wait_ms(10);
    cluster_forget(device);
    emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    cluster_wait_ms(10);
    EXPECT(device, "stub@1");
    cluster_wait_ms(12000);
    cr_assert_eq(cluster_count(0, COUNTER_emit_accepted), 21);
    cr_assert_eq(cluster_letters(device, KIND_DELIVER), 0, "the ACK is not applied again");
}

/* The message waits for 3 s behind eight others, and then has used up a TTL of 2 s. */
Test(refusals, the_wait_at_a_rate_limit_counts_toward_the_ttl)
{
    for (unsigned i = 0; i < 3 * 2 * 2 * 2; i++) {
        const struct emit emit = {.path = span_text("status"),
                                  .type = VALUE_STRING,
                                  .delivery = (uint8_t)(i / 8),
                                  .retain = i / 4 % 2,
                                  .ttl_ms = i / 2 % 2 == 0 ? 2000 : 10000};
        struct emit_delivery got;
        limit_node_0(0);
        devices_start(2);
        uint32_t witness = devices_witness(i % 2), publisher = open_mqtt(0, "MQTT 5.0");
        publish_each(publisher, "12345678", 1);
        publish_one(publisher, &emit, 'x', true);
        cluster_wait_ms(6000);
        cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 9, "case %u", i);
        cr_assert_eq(cluster_letters(witness, KIND_DELIVER), i / 2 % 2, "case %u", i);
        if (i / 2 % 2 == 1) {
            struct span fields = cluster_find(witness, KIND_DELIVER, 0)->fields;
            cr_assert_eq(schema_decode(&emit_delivery_schema, fields, &got), ERROR_OK);
            cr_assert(got.ttl_ms - got.age_ms > 6000 && got.ttl_ms - got.age_ms <= 7000, "case %u",
                      i);
        }
        cluster_end();
        devices_begin();
    }
}
