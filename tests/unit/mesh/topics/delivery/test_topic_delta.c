/* test_topic_delta.c - large values reach capable subscribers as deltas, and stay exact. */
#include <criterion/criterion.h>

#include "proto/delta.h"
#include "proto/hash.h"
#include "tests/unit/mesh/topics/pubsub.h"

enum { DOCUMENT_BYTES = 8000, QUEUE_MESSAGES = 40 };

static uint32_t writer;
static char document[DOCUMENT_BYTES + 1];
static uint8_t policy;

/* A subscriber that applies what it receives, as client libraries do. */
struct subscriber {
    uint32_t client;
    struct topic_version version;
    char value[2 * DOCUMENT_BYTES];
    size_t bytes, wire_bytes, wholes, deltas, gaps;
};
static struct subscriber reader;

static void fill_document(uint64_t seed)
{
    for (size_t i = 0; i < DOCUMENT_BYTES; i++)
        document[i] = (char)('a' + hash_mix(seed << 32 | i) % 26);
}

static uint32_t open_capable(uint32_t node)
{
    uint32_t client = cluster_connect(node);
    const struct client_hello hello = {
        .version_min = 1, .version_max = 1, .takes_pieces = true, .takes_deltas = true};
    struct client_welcome welcome;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cr_assert(welcome.takes_deltas);
    cluster_clients[client].session = welcome.session;
    return client;
}

static void apply_update(struct subscriber *to, const struct message *message)
{
    static char value[sizeof to->value];
    struct topic_update update;
    struct span body = message->body;
    cr_assert_eq(schema_decode(&topic_update_schema, message->fields, &update), ERROR_OK);
    if (!span_equal(update.path, span_text("doc")))
        return;
    const struct topic_version base = {update.base_term, update.base_instance, update.base_n};
    const struct topic_version version = {update.term, update.instance, update.n};
    if (base.term != 0) {
        struct writer out;
        writer_init(&out, value, sizeof value);
        cr_assert_eq(topic_version_compare(&base, &to->version), 0);
        cr_assert_geq(to->bytes, DELTA_VALUE_BYTES_MIN);
        cr_assert(delta_apply(span_of(to->value, to->bytes), body, &out));
        body = span_of(value, sizeof value - out.left);
    }
    cr_assert_lt(topic_version_compare(&to->version, &version), update.is_snapshot ? 1 : 0);
    to->deltas += base.term != 0;
    to->wholes += base.term == 0 && update.from == 0;
    to->gaps += !update.is_snapshot && version.n != to->version.n + 1;
    to->wire_bytes += MESSAGE_HEADER_BYTES + message->fields.bytes + message->body.bytes;
    memcpy(to->value + update.from, body.data, body.bytes);
    to->bytes = update.from + body.bytes;
    to->version = version;
}

static void receive(struct subscriber *to)
{
    const struct cluster_client *client = &cluster_clients[to->client];
    cr_assert_not(client->is_cut);
    for (size_t i = 0; i < client->unacked_count; i++) {
        if (client->letters[i].message.kind == KIND_UPDATE)
            apply_update(to, &client->letters[i].message);
        else if (client->letters[i].message.kind == KIND_UNSUBSCRIBED)
            to->bytes = 0;
    }
    cluster_forget(to->client);
}

static void expect_value(struct subscriber *at, const char *value)
{
    receive(at);
    cr_assert(span_equal(span_of(at->value, at->bytes), span_text(value)));
}

static void write_as(enum topic_set_mode mode, const char *value)
{
    const struct topic_set set = {
        .path = span_text("doc"), .type = VALUE_STRING, .mode = (uint8_t)mode, .policy = policy};
    cluster_forget(writer);
    cr_assert_eq(pubsub_set_as(writer, &set, value).code, ERROR_OK);
}

static void edit(size_t at)
{
    document[at] = document[at] == 'X' ? 'Y' : 'X';
    write_as(TOPIC_SET_ANY, document);
}

static void subscribe(struct subscriber *subscriber, uint32_t client)
{
    *subscriber = (struct subscriber){.client = client};
    cr_assert_eq(pubsub_subscribe(client, "doc"), ERROR_OK);
    expect_value(subscriber, document);
    subscriber->wire_bytes = 0;
}

static void start(enum topic_policy with)
{
    cluster_begin();
    cluster_nodes[1].config.session_queue_messages = QUEUE_MESSAGES;
    pubsub_open();
    policy = (uint8_t)with;
    writer = cluster_open(0, NULL, NULL);
    fill_document(0);
    write_as(TOPIC_SET_ANY, document);
    subscribe(&reader, open_capable(1));
}

TestSuite(topic_delta, .fini = cluster_end);

Test(topic_delta, each_node_encodes_an_edit_once_and_only_for_capable_subscribers)
{
    static struct subscriber second, released, elsewhere;
    start(TOPIC_POLICY_CONFLATE);
    subscribe(&second, open_capable(1));
    subscribe(&released, cluster_open(1, NULL, NULL));
    subscribe(&elsewhere, cluster_open(2, NULL, NULL));
    for (size_t i = 0; i < 10; i++)
        edit(700 * i);
    expect_value(&reader, document);
    expect_value(&second, document);
    expect_value(&released, document);
    expect_value(&elsewhere, document);
    cr_assert_eq(reader.deltas, 10);
    cr_assert_lt(reader.wire_bytes, 1000);
    cr_assert_eq(released.deltas + elsewhere.deltas, 0);
    cr_assert_eq(cluster_count(1, COUNTER_topic_deltas_computed), 10);
    cr_assert_eq(cluster_count(1, COUNTER_topic_deltas_sent), 20);
    cr_assert_eq(cluster_count(2, COUNTER_topic_deltas_computed), 0);
}

Test(topic_delta, searches_back_off_after_unrelated_values_but_single_edits_do_not)
{
    start(TOPIC_POLICY_CONFLATE);
    for (uint64_t seed = 1; seed <= 6; seed++) { /* the 1st, 3rd and 6th search, and fail */
        fill_document(seed);
        write_as(TOPIC_SET_ANY, document);
    }
    edit(100);
    expect_value(&reader, document);
    cr_assert_eq(reader.deltas, 1);
    for (size_t i = 0; i < 6; i++) {
        document[i] = 'Z';
        edit(DOCUMENT_BYTES - 1);
        expect_value(&reader, document);
        cr_assert_eq(reader.deltas, i < 4 ? 1 : i - 2);
    }
}

Test(topic_delta, small_and_recreated_values_are_whole)
{
    start(TOPIC_POLICY_CONFLATE);
    document[DELTA_VALUE_BYTES_MIN - 1] = '\0';
    edit(0);
    document[DELTA_VALUE_BYTES_MIN - 1] = 'a';
    edit(1);
    cluster_forget(writer);
    cr_assert_eq(pubsub_remove(writer, "doc").count, 1);
    edit(2);
    expect_value(&reader, document);
    cr_assert_eq(reader.deltas, 0);
    edit(3);
    expect_value(&reader, document);
    cr_assert_eq(reader.deltas, 1);
}

Test(topic_delta, appends_and_edits_alternate_without_resending_the_value)
{
    start(TOPIC_POLICY_CONFLATE);
    for (size_t i = 0; i < 3; i++) {
        write_as(TOPIC_SET_APPEND, "tail");
        write_as(TOPIC_SET_APPEND, "\xe2\x82"); /* an incomplete character, which is held back */
        edit(i);
        expect_value(&reader, document);
    }
    cr_assert_eq(reader.wholes, 1);
}

static void edit_while_stalled(size_t edits)
{
    cluster_tell(reader.client, MESH_CONNECTION_FULL);
    for (size_t i = 0; i < edits; i++)
        edit(i);
    cluster_tell(reader.client, MESH_CONNECTION_WRITABLE);
    expect_value(&reader, document);
}

Test(topic_delta, a_stalled_reader_stays_open_and_returns_to_deltas)
{
    start(TOPIC_POLICY_CONFLATE);
    edit_while_stalled(2 * QUEUE_MESSAGES);
    size_t deltas = reader.deltas;
    cr_assert_gt(reader.gaps, 0);
    edit(0);
    expect_value(&reader, document);
    cr_assert_eq(reader.deltas, deltas + 1);
}

Test(topic_delta, deltas_stay_apart_when_another_topic_fills_the_queue)
{
    start(TOPIC_POLICY_CONFLATE);
    cr_assert_eq(pubsub_subscribe(reader.client, "other"), ERROR_OK);
    cluster_tell(reader.client, MESH_CONNECTION_FULL);
    for (size_t i = 0; i < 3; i++)
        edit(i);
    for (size_t i = 0; i < QUEUE_MESSAGES; i++) {
        cluster_forget(writer);
        cr_assert_eq(pubsub_set(writer, "other", "x").code, ERROR_OK);
    }
    cluster_tell(reader.client, MESH_CONNECTION_WRITABLE);
    expect_value(&reader, document);
    cr_assert_eq(reader.deltas, 3);
}

Test(topic_delta, the_policy_always_queues_one_update)
{
    start(TOPIC_POLICY_ALWAYS);
    edit_while_stalled(5);
    cr_assert(reader.wholes == 2 && reader.deltas == 0);
    edit_while_stalled(1);
    cr_assert_eq(reader.deltas, 1);
}

Test(topic_delta, without_conflation_every_version_is_a_delta)
{
    start(TOPIC_POLICY_OFF);
    edit_while_stalled(QUEUE_MESSAGES / 2);
    cr_assert(reader.deltas == QUEUE_MESSAGES / 2 && reader.gaps == 0);
}

Test(topic_delta, a_new_subscription_begins_with_the_whole_value)
{
    start(TOPIC_POLICY_CONFLATE);
    cr_assert_eq(pubsub_unsubscribe(reader.client, "doc"), ERROR_OK);
    cluster_forget(reader.client);
    edit(0);
    subscribe(&reader, reader.client);
    edit(1);
    expect_value(&reader, document);
    cr_assert(reader.wholes == 1 && reader.deltas == 1);
}

Test(topic_delta, deltas_off_ends_them)
{
    start(TOPIC_POLICY_CONFLATE);
    cluster_say(reader.client, KIND_DELTAS_OFF, 9, NULL, NULL, (struct span){0});
    cr_assert_not_null(cluster_find(reader.client, KIND_DONE, 9));
    edit(0);
    expect_value(&reader, document);
    cr_assert_eq(reader.deltas, 0);
}
