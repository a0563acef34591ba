/* test_amendments.c - erased and replaced messages, for every kind of reader and in any order of
 * arrival. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/internal.h"
#include "tests/unit/mesh/topics/readers.h"
#include "tests/unit/mesh/topics/writers.h"

#define EXPECT(client, text)                                                                       \
    cr_assert_str_eq(readers_heard(client), text, "%s", readers_heard(client))

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */
enum { QUEUE = 32, HEAD_BYTES = 16 };

static const char *path;

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.session_queue_messages = QUEUE;
    messages_open();
    path = (const char *)writers_path(S, T).data;
    const struct topic_rule rule = {.selector = span_text("**"), .last = 100, .authors = true};
    cr_assert_eq(keep(clients[X], &rule), ERROR_OK);
}

TestSuite(amendments, .init = set_up, .fini = cluster_end);

static struct topic_result post(const char *value)
{
    struct topic_result result = pubsub_publish(clients[X], path, value);
    cr_assert_eq(result.code, ERROR_OK);
    cluster_forget(clients[X]);
    return result;
}

static struct topic_set amendment_of(struct topic_result target, const char *value)
{
    return (struct topic_set){.path = span_text(path),
                              .type = VALUE_STRING,
                              .mode = TOPIC_SET_MESSAGE,
                              .term = target.term,
                              .instance = target.instance,
                              .n = target.n,
                              .amends = true,
                              .is_erased = value == NULL};
}

/* Replaces a message, or erases it if the value is NULL. */
static struct topic_result amend(uint32_t node, struct topic_result target, const char *value)
{
    const struct topic_set set = amendment_of(target, value);
    struct topic_result result = pubsub_set_as(clients[node], &set, value == NULL ? "" : value);
    cluster_wait_ms(20);
    cluster_forget(clients[node]);
    return result;
}

static bool contains(struct span file, const char *text)
{
    for (size_t at = 0; at + strlen(text) <= file.bytes; at++) {
        if (memcmp(file.data + at, text, strlen(text)) == 0)
            return true;
    }
    return false;
}

static void expect_in_no_file(const char *text)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(cluster_nodes[i].mesh == NULL || !contains(writers_save(i), text), "node %u", i);
}

static uint32_t open_reader(uint32_t node, uint32_t past, bool wants_amendments)
{
    uint32_t reader = cluster_open(node, NULL, NULL);
    if (wants_amendments)
        readers_subscribe_with_amendments(reader, path, past + 1, NULL);
    else
        readers_subscribe(reader, path, past);
    return reader;
}

Test(amendments, only_subscribers_that_ask_receive_them)
{
    struct pubsub_event event;
    uint32_t asking = open_reader(T, 0, true), other = open_reader(S, 0, false);
    cr_assert_eq(pubsub_subscribe(clients[T], path), ERROR_OK);
    struct topic_result a = post("a"), b = post("b");
    cr_assert_eq(amend(S, a, NULL).number, 3);
    cr_assert_eq(amend(X, b, "B").number, 4);
    (void)post("c");
    cluster_wait_ms(20);
    EXPECT(asking, "a b - =B c");
    EXPECT(other, "a b missed:0@3 missed:0@4 c");
    EXPECT(clients[T], "a b c");
    cr_assert(pubsub_event(asking, 3, &event));
    cr_assert(event.update.amends_term == b.term && event.update.amends_instance == b.instance &&
              event.update.amends_n == b.n);
    cr_assert_eq(cluster_count(S, COUNTER_messages_amended), 2);
}

Test(amendments, history_and_replays_show_the_current_content)
{
    char values[64];
    const struct topic_fetch asked = {.selector = span_text(path), .history = true};
    struct topic_result a = post("first draft"), b = post("a secret");
    (void)post("c");
    struct topic_row before = fetch(clients[X], &asked, values);
    cluster_wait_ms(SECOND);
    cr_assert_eq(amend(T, a, "second draft").code, ERROR_OK);
    cr_assert_eq(amend(T, a, "A").code, ERROR_OK);
    cr_assert_eq(amend(T, b, NULL).code, ERROR_OK);
    expect_history(path, "Ac");
    expect_in_no_file("draft");
    expect_in_no_file("secret");
    struct topic_row row = fetch(clients[T], &asked, values);
    cr_assert(row.n == a.n && row.number == 1 && row.at_ms == before.at_ms);
    cr_assert(session_id_equal(row.session, cluster_clients[clients[X]].session));
    cr_assert(before.amended_ms == 0 && row.amended_ms >= row.at_ms + SECOND);
    struct topic_rows rows;
    cr_assert_eq(
        schema_decode(&topic_rows_schema, cluster_find(clients[T], KIND_TOPICS, 0)->fields, &rows),
        ERROR_OK);
    cr_assert_eq(rows.total, 2);
    uint32_t two = open_reader(X, 2, false), none = open_reader(X, 0, true);
    EXPECT(two, "(A) missed:0@2 (c) missed:0@6");
    EXPECT(none, "missed:0@6");
}

Test(amendments, invalid_ones_are_refused)
{
    static const struct mesh_permission fewer[] = {{"*", "update_topic"}};
    struct topic_result a = post("a"), b = post("b"), erasure = amend(X, a, NULL);
    cr_assert_eq(amend(X, a, NULL).code, ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(amend(X, a, "back").code, ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(amend(X, erasure, NULL).code, ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(amend(X, (struct topic_result){0}, NULL).code, ERROR_INVALID_ARGUMENT);
    struct topic_set set = amendment_of(b, NULL);
    cr_assert_eq(pubsub_set_as(clients[X], &set, "body").code, ERROR_INVALID_ARGUMENT);
    set.amends = false;
    cr_assert_eq(pubsub_set_as(clients[X], &set, "").code, ERROR_INVALID_ARGUMENT);
    set = amendment_of(b, "v");
    set.mode = TOPIC_SET_ANY;
    cr_assert_eq(pubsub_set_as(clients[X], &set, "v").code, ERROR_INVALID_ARGUMENT);
    set = amendment_of(b, "v");
    set.path = span_text("elsewhere");
    cr_assert_eq(pubsub_set_as(clients[X], &set, "v").code, ERROR_NO_SUCH_TOPIC);
    cluster_nodes[T].config.permissions = fewer;
    cluster_nodes[T].config.permissions_count = 1;
    cluster_tell(clients[T], MESH_RECONFIGURED);
    cr_assert_eq(amend(T, b, NULL).code, ERROR_ACCESS_DENIED);
    cr_assert_eq(keep_last(clients[X], "**", 0), ERROR_OK);
    cr_assert_eq(amend(X, post("c"), NULL).code, ERROR_NO_SUCH_TOPIC);
}

Test(amendments, a_retried_erasure_gets_its_original_result)
{
    struct topic_set set = amendment_of(post("a"), NULL);
    set.producer = (struct session_id){.instance = 1, .serial = 2};
    set.seq = set.settled = 1;
    cr_assert_eq(pubsub_set_as(clients[X], &set, "").number, 2);
    set.age_ms = 1;
    cr_assert_eq(pubsub_set_as(clients[T], &set, "").number, 2);
}

Test(amendments, an_absent_reader_gets_the_erasure_and_an_old_file_restores_nothing)
{
    uint32_t reader = open_reader(X, 0, true);
    struct topic_result secret = post("a secret"), draft = post("a draft");
    cluster_wait_ms(20);
    struct topic_place place = readers_place(reader);
    struct span file = writers_save(T);
    cr_assert(contains(file, "secret"));
    writers_kill(T);
    cr_assert_eq(amend(X, secret, NULL).code, ERROR_OK);
    cr_assert_eq(amend(X, draft, "B").code, ERROR_OK);
    (void)post("c");
    writers_restart_with(T, file);
    expect_history(path, "Bc");
    reader = cluster_open(T, NULL, NULL);
    readers_subscribe_with_amendments(reader, path, UINT32_MAX, &place);
    EXPECT(reader, "(-) (=B) (c)");
    reader = cluster_open(T, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    EXPECT(reader, "missed:0@4 (c)");
    expect_in_no_file("secret");
    expect_in_no_file("draft");
}

static void amend_on_both_sides(const char *alone, const char *other)
{
    struct topic_result target = post("a secret");
    (void)post("b");
    cluster_cut_off(S);
    cluster_wait_ms(20 * SECOND);
    cr_assert_eq(amend(S, target, alone).code, ERROR_OK);
    cr_assert_eq(amend(X, target, other).code, ERROR_OK);
    cluster_heal(S);
    cluster_wait_ms(30 * SECOND);
    expect_history(path, "b");
    expect_in_no_file("secret");
}

Test(amendments, an_erasure_beats_a_later_replacement_across_a_partition)
{
    amend_on_both_sides(NULL, "another secret");
}

Test(amendments, an_erasure_beats_an_earlier_replacement_across_a_partition)
{
    amend_on_both_sides("another secret", NULL);
}

Test(amendments, a_slow_reader_skips_no_message_because_of_them)
{
    char value[8], all[256] = "";
    uint32_t reader = open_reader(X, 0, false);
    struct topic_result target = post("a");
    cluster_forget(reader);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    for (uint32_t i = 0; i < QUEUE; i++) {
        snprintf(value, sizeof value, "%u", i);
        (void)post(value);
        snprintf(all + strlen(all), sizeof all - strlen(all), i < QUEUE / 2 ? "%u " : "(%u) ", i);
    }
    for (uint32_t i = 0; i < QUEUE; i++)
        cr_assert_eq(amend(T, target, "A").code, ERROR_OK);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    snprintf(all + strlen(all), sizeof all - strlen(all), "missed:0@%u", 1 + 2 * QUEUE);
    EXPECT(reader, all);
}

Test(amendments, they_evict_no_message_even_after_a_restart)
{
    cr_assert_eq(keep_last(clients[X], "**", 3), ERROR_OK);
    (void)post("a");
    struct topic_result b = post("b"), c = post("c");
    for (uint32_t i = 0; i < 10; i++)
        cr_assert_eq(amend(X, b, "B").code, ERROR_OK);
    cr_assert_eq(amend(X, c, NULL).code, ERROR_OK);
    expect_history(path, "aB");
    struct span file = writers_save(T);
    writers_kill(T);
    writers_restart_with(T, file);
    expect_history(path, "aB");
    publish(path, "d");
    expect_history(path, "Bd");
    publish(path, "efg");
    expect_history(path, "efg");
    cr_assert_eq(cluster_nodes[T].mesh->topics->histories.amendments.count, 0);
}

Test(amendments, unconfirmed_messages_and_edits_evict_nothing_yet)
{
    const struct topic_set message = {.path = span_text(path), .mode = TOPIC_SET_MESSAGE};
    cr_assert_eq(keep_last(clients[X], "**", 1), ERROR_OK);
    struct topic_result a = post("a");
    cluster_wait_ms(100);
    writers_silence(S, true);
    (void)writers_send(clients[S], amendment_of(a, "a"), "a");
    (void)writers_send(clients[S], message, "b");
    (void)writers_send(clients[S], message, "c");
    expect_history(path, "a");
    writers_silence(S, false);
    cluster_release();
    cluster_wait_ms(100);
    expect_history(path, "c");
}

static unsigned notify(struct topic_result target, const char *value)
{
    struct topic_set set = amendment_of(target, value);
    set.notify = true;
    return pubsub_set_as(clients[X], &set, value == NULL ? "" : value).code;
}

Test(amendments, notify_reaches_subscribers_without_a_retained_target)
{
    cr_assert_eq(keep_last(clients[X], "**", 1), ERROR_OK);
    uint32_t reader = open_reader(T, 0, true);
    struct topic_result a = post("a"), future = post("b");
    future.n += 100;
    cr_assert_eq(amend(X, a, NULL).code, ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(notify(a, "secret"), ERROR_OK);
    cr_assert_eq(notify(a, NULL), ERROR_OK);
    cr_assert_eq(notify(a, "back"), ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(notify(future, NULL), ERROR_NO_SUCH_TOPIC);
    cluster_wait_ms(20);
    EXPECT(reader, "a b =secret -");
    expect_history(path, "b");
    expect_in_no_file("secret");
}

/* Returns a block with only the entry of that version. */
static struct span entry_in(struct span file, struct topic_result of, uint8_t block[256])
{
    struct span rest = span_of(file.data + HEAD_BYTES, file.bytes - HEAD_BYTES);
    struct topic_entry entry;
    struct writer writer;
    enum error error;
    writer_init(&writer, block, 256);
    writer_span(&writer, span_of(file.data, HEAD_BYTES));
    while (topic_entry_next(&rest, &entry, &error)) {
        if (entry.term == of.term && entry.n == of.n)
            topic_entry_encode(&entry, &writer);
    }
    cr_assert(!writer.is_bad && writer.left < 256 - HEAD_BYTES);
    return span_of(block, 256 - writer.left);
}

/* Merges the first `count` blocks in every order. */
static void restore_in_all_orders(const struct span *blocks, uint32_t count, const char *stays)
{
    static uint8_t file[MESH_PERSIST_BYTES_MAX];
    for (uint32_t order = 0; order < (count == 3 ? 6u : 24u); order++) {
        uint32_t left[] = {0, 1, 2, 3}, cursor = 0;
        struct mesh *mesh = mesh_new(&cluster_nodes[T].config);
        for (uint32_t n = count, digits = order; n > 0; digits /= n--) {
            cr_assert(mesh_restore(mesh, &(struct mesh_input){0}, blocks[left[digits % n]]));
            left[digits % n] = left[n - 1];
        }
        mesh_check(mesh);
        struct span saved = span_of(file, mesh_persist_all(mesh, file, &cursor));
        cr_assert(!contains(saved, "draft"), "order %u", order);
        cr_assert_eq(contains(saved, "final"), stays != NULL, "order %u", order);
        mesh_destroy(&mesh);
    }
}

Test(amendments, the_order_of_arrival_does_not_matter)
{
    static const char *const values[] = {"second draft", "final", NULL};
    uint8_t bytes[4][256];
    struct span blocks[4];
    struct topic_result target = post("first draft");
    blocks[0] = entry_in(writers_save(X), target, bytes[0]);
    for (uint32_t i = 0; i < 3; i++) {
        struct topic_result amendment = amend(X, target, values[i]);
        blocks[1 + i] = entry_in(writers_save(X), amendment, bytes[1 + i]);
    }
    restore_in_all_orders(blocks, 3, "final");
    restore_in_all_orders(blocks, 4, NULL);
}
