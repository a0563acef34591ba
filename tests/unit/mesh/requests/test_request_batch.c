/* test_request_batch.c - checks that a node sorts a frame's requests into one pack for each
 * handler, and that each of them still has the outcome that it would have alone. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/pack.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(request_batch, .init = cluster_begin, .fini = cluster_end);

/* A request's value is its number, as one byte. */
struct ask {
    uint8_t number;
    const char *path;
};

#define ASKS(...)                                                                                  \
    (const struct ask[])                                                                           \
    {                                                                                              \
        __VA_ARGS__,                                                                               \
        {                                                                                          \
        }                                                                                          \
    }

static struct request fields;
static uint32_t caller, first, second;
static uint8_t frame[16384];

static void begin_frame(struct writer *writer)
{
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    writer_init(writer, frame, sizeof frame);
    envelope_encode(&envelope, writer);
}

static void send_frame(uint32_t client, const struct writer *writer)
{
    cr_assert(!writer->is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer->left);
}

static void write_singles(struct writer *writer, const struct ask *asks)
{
    for (; asks->path != nullptr; asks++) {
        fields.path = span_text(asks->path);
        message_encode(&request_schema, &fields, KIND_REQUEST, 0, asks->number, 1, writer);
        writer_span(writer, span_of(&asks->number, 1));
    }
}

static void send_singles(const struct ask *asks)
{
    struct writer writer;
    begin_frame(&writer);
    write_singles(&writer, asks);
    send_frame(caller, &writer);
}

static void send_labelled(uint32_t client, enum kind kind, uint8_t flags, uint64_t number,
                          const struct ask *asks)
{
    const struct response ok = {.type = VALUE_BINARY};
    uint8_t bytes[4096];
    struct writer body, writer;
    fields.path = span_text("a");
    writer_init(&body, bytes, sizeof bytes);
    for (; asks->path != nullptr; asks++) {
        if (flags != 0)
            pack_write(&body, span_text(asks->path));
        pack_write(&body, span_of(&asks->number, 1));
    }
    begin_frame(&writer);
    message_encode(kind == KIND_REQUESTS ? &request_schema : &response_schema,
                   kind == KIND_REQUESTS ? (const void *)&fields : &ok, (uint8_t)kind, flags,
                   number, sizeof bytes - body.left, &writer);
    writer_span(&writer, span_of(bytes, sizeof bytes - body.left));
    send_frame(client, &writer);
}

static void send_pack(const struct ask *asks)
{
    send_labelled(caller, KIND_REQUESTS, MESSAGE_HAS_PATHS, asks->number, asks);
}

/* `first` serves a on that node, and `second` serves b on the other one. */
static void begin(uint32_t node)
{
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    cluster_takes_packs = cluster_takes_paths = true;
    fields = (struct request){.type = VALUE_BINARY};
    first = cluster_open(node, nullptr, nullptr);
    second = cluster_open(1 - node, nullptr, nullptr);
    caller = cluster_open(0, nullptr, nullptr);
    cluster_register(first, "a");
    cluster_register(second, "b");
}

/* Requires that the handler has received these requests, as "NUMBER PATH;", in so many packs. */
static void expect_received(uint32_t handler, const char *expected, size_t packs)
{
    char text[2048] = "";
    size_t used = 0;
    for (size_t i = 0; i < cluster_clients[handler].unacked_count; i++) {
        const struct message *message = &cluster_clients[handler].letters[i].message;
        struct request request;
        if (message->kind != KIND_REQUEST)
            continue;
        cr_assert_eq(request_read(message, &request), ERROR_OK);
        cr_assert(session_id_equal(request.sender, cluster_clients[caller].session));
        used += (size_t)snprintf(text + used, sizeof text - used, "%u %.*s;", message->body.data[0],
                                 (int)request.path.bytes, request.path.data);
    }
    cr_assert_str_eq(text, expected);
    cr_assert_eq(cluster_clients[handler].packs, packs, "%zu", cluster_clients[handler].packs);
}

/* Returns the node's number for the request that the handler has received. */
static uint64_t given(uint32_t handler, uint8_t number)
{
    for (size_t i = 0; i < cluster_clients[handler].unacked_count; i++) {
        const struct message *message = &cluster_clients[handler].letters[i].message;
        if (message->kind == KIND_REQUEST && message->body.data[0] == number)
            return message->correlation;
    }
    cr_assert_fail("request %u has not arrived", number);
    return 0;
}

static void echo_pack(uint32_t handler, const struct ask *asks)
{
    send_labelled(handler, KIND_RESPONSES, 0, given(handler, asks->number), asks);
}

static void expect_echoes(const struct ask *asks)
{
    size_t count = 0;
    for (; asks->path != nullptr; asks++, count++) {
        cr_assert_eq(cluster_outcome(caller, asks->number), ERROR_OK);
        cr_assert(span_equal(cluster_find(caller, KIND_RESPONSE, asks->number)->body,
                             span_of(&asks->number, 1)));
    }
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), count);
}

static const struct ask MIXED[] = {{1, "a/7"}, {2, "b"}, {3, "/a/9/"}, {4, "b"}, {5, "a"}, {}};

static void expect_sorted(void (*send)(const struct ask *), uint32_t node)
{
    begin(node);
    send(MIXED);
    expect_received(first, "1 a/7;3 a/9;5 a;", 1);
    expect_received(second, "2 b;4 b;", 1);
    echo_pack(first, ASKS({1, ""}, {3, ""}, {5, ""}));
    echo_pack(second, ASKS({2, ""}, {4, ""}));
    expect_echoes(MIXED);
    cr_assert_eq(cluster_clients[caller].packs, 2);
    cr_assert_eq(cluster_count(0, COUNTER_requests_received), 5);
    cr_assert_eq(cluster_count(0, COUNTER_requests_packed), 5);
    cr_assert_eq(cluster_count(0, COUNTER_requests_ok), 5);
    cr_assert_eq(cluster_handler_stats(first, 9, "a").requests, 3);
}

Test(request_batch, single_requests_become_one_pack_for_each_handler)
{
    expect_sorted(send_singles, 0);
}

Test(request_batch, a_pack_with_paths_becomes_one_pack_for_each_handler)
{
    expect_sorted(send_pack, 1);
}

Test(request_batch, the_paths_of_one_session_keep_their_order)
{
    begin(1);
    cluster_register(first, "c");
    send_singles(ASKS({1, "a"}, {2, "b"}, {3, "a"}, {4, "c"}, {5, "b"}, {6, "a"}, {7, "c"}));
    expect_received(first, "1 a;3 a;4 c;6 a;7 c;", 1);
    expect_received(second, "2 b;5 b;", 1);
}

Test(request_batch, a_more_specific_handler_gets_its_paths)
{
    begin(1);
    cluster_register(second, "a/9");
    send_pack(ASKS({1, "a/7"}, {2, "a/9"}, {3, "a/8"}, {4, "a/9/x"}, {5, "a/99"}));
    expect_received(first, "1 a/7;3 a/8;5 a/99;", 1);
    expect_received(second, "2 a/9;4 a/9/x;", 1);
}

Test(request_batch, clients_without_takes_paths_get_only_uniform_packs)
{
    cluster_pair();
    cluster_takes_packs = true;
    fields = (struct request){.type = VALUE_BINARY};
    first = cluster_open(0, nullptr, nullptr);
    second = cluster_open(1, nullptr, nullptr);
    caller = cluster_open(0, nullptr, nullptr);
    cluster_register(first, "a");
    cluster_register(second, "b");
    send_singles(ASKS({1, "a/1"}, {2, "b/1"}, {3, "a/1"}, {4, "b/2"}, {5, "a/2"}));
    expect_received(first, "1 a/1;3 a/1;5 a/2;", 1);
    expect_received(second, "2 b/1;4 b/2;", 0);
    echo_pack(first, ASKS({1, ""}, {3, ""}));
    expect_echoes(ASKS({1, ""}, {3, ""}));
    cr_assert_eq(cluster_clients[caller].packs, 0);
}

Test(request_batch, a_request_that_cannot_be_sent_keeps_its_place)
{
    begin(1);
    send_pack(ASKS({1, "a"}, {2, "a/1"}, {3, "nobody"}, {4, "a//1"}, {5, "a/\xff"}, {6, "a/2"}));
    expect_received(first, "1 a;2 a/1;6 a/2;", 1);
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_NO_HANDLER);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_INVALID_PATH);
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 5));
}

static void begin_with_permissions(void)
{
    static const struct mesh_permission entries[] = {{"*", "send_to_handler:a/open"},
                                                     {"*", "register_handler"}};
    for (int node = 0; node < 2; node++) {
        cluster_nodes[node].config.permissions = entries;
        cluster_nodes[node].config.permissions_count = 2;
    }
    begin(1);
}

Test(request_batch, each_path_needs_the_permission)
{
    begin_with_permissions();
    send_pack(ASKS({1, "a/open"}, {2, "a/open"}, {3, "a/shut"}, {4, "a/open"}, {5, "b"}));
    expect_received(first, "1 a/open;2 a/open;4 a/open;", 1);
    expect_received(second, "", 0);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 2);
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_DENIED);
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_DENIED);
}

/* The first request ends the batch, and the second caches the route of the pack's own fields. */
Test(request_batch, a_cached_route_serves_no_other_path)
{
    uint8_t bytes[64];
    struct writer writer, body;
    begin_with_permissions();
    begin_frame(&writer);
    write_singles(&writer, ASKS({1, "nobody"}, {2, "a/open"}));
    writer_init(&body, bytes, sizeof bytes);
    for (int i = 0; i < 4; i++)
        pack_write(&body, span_text("a/shut"));
    message_encode(&request_schema, &fields, KIND_REQUESTS, MESSAGE_HAS_PATHS, 3,
                   sizeof bytes - body.left, &writer);
    writer_span(&writer, span_of(bytes, sizeof bytes - body.left));
    send_frame(caller, &writer);
    expect_received(first, "2 a/open;", 0);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 3);
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_DENIED);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_DENIED);
}

Test(request_batch, the_path_of_the_fields_counts_for_nothing)
{
    begin(1);
    send_pack(ASKS({1, "nobody"}, {2, "a"}, {3, "b"}, {4, "b"}, {5, "nobody"}));
    expect_received(first, "2 a;", 0);
    expect_received(second, "3 b;4 b;", 0);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_NO_HANDLER);
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_NO_HANDLER);
}

Test(request_batch, each_number_must_have_its_size)
{
    begin(1);
    fields.type = VALUE_INT64;
    send_singles(ASKS({1, "a"}, {2, "a"}));
    expect_received(first, "", 0);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_INVALID_ARGUMENT);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_INVALID_ARGUMENT);
}

Test(request_batch, one_request_can_be_cancelled_and_no_number_is_reused)
{
    begin(1);
    send_singles(ASKS({60, "a/1"}, {61, "b"}, {62, "b"}, {63, "b"}, {64, "b"}, {200, "a/2"}));
    send_singles(ASKS({200, "b"}, {201, "b"}));
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 200));
    cluster_say(caller, KIND_CANCEL, 199, nullptr, nullptr, (struct span){});
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 0);
    cluster_say(caller, KIND_CANCEL, 200, nullptr, nullptr, (struct span){});
    cluster_say(caller, KIND_CANCEL, 64, nullptr, nullptr, (struct span){});
    cr_assert_eq(cluster_outcome(caller, 200), ERROR_CANCELLED);
    cr_assert_eq(cluster_outcome(caller, 64), ERROR_CANCELLED);
    cr_assert_not_null(cluster_find(first, KIND_CANCEL, given(first, 200)));
    cr_assert_not_null(cluster_find(second, KIND_CANCEL, given(second, 64)));
    cluster_forget(caller);
    echo_pack(second, ASKS({61, ""}, {62, ""}, {63, ""}));
    echo_pack(first, ASKS({60, ""}, {200, ""}));
    expect_echoes(ASKS({60, ""}, {61, ""}, {62, ""}, {63, ""}));
}

Test(request_batch, each_request_times_out_under_its_own_number)
{
    begin(1);
    fields.timeout_ms = 700;
    send_singles(MIXED);
    cluster_wait_ms(900);
    for (uint64_t number = 1; number <= 5; number++)
        cr_assert_eq(cluster_outcome(caller, number), ERROR_TIMEOUT);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 5);
}

Test(request_batch, a_retried_request_keeps_its_path)
{
    begin(1);
    cluster_register(first, "b/deep");
    fields.is_idempotent = true;
    send_singles(ASKS({1, "b/deep/1"}, {2, "b/deep/2"}, {4, "b/deep/3"}));
    expect_received(first, "1 b/deep/1;2 b/deep/2;4 b/deep/3;", 1);
    cluster_crash(1);
    cluster_wait_ms(10000);
    expect_received(second, "1 b/deep/1;2 b/deep/2;4 b/deep/3;", 0);
    cluster_respond(second, given(second, 4), "\4");
    expect_echoes(ASKS({4, ""}));
}

static void expect_reclaimed(uint32_t node)
{
    begin(node);
    cluster_register(first, "b/deep");
    cluster_tell(first, MESH_CONNECTION_FULL);
    send_singles(ASKS({1, "b/deep/1"}, {2, "b/deep/2"}, {4, "b/deep/3"}));
    cluster_disconnect(first);
    expect_received(second, "1 b/deep/1;2 b/deep/2;4 b/deep/3;", 0);
    cluster_respond(second, given(second, 4), "\4");
    expect_echoes(ASKS({4, ""}));
}

Test(request_batch, an_unsent_request_keeps_its_path)
{
    expect_reclaimed(0);
}

Test(request_batch, a_request_that_a_node_returns_keeps_its_path)
{
    expect_reclaimed(1);
}

Test(request_batch, the_limit_of_requests_in_flight_counts_each)
{
    begin(1);
    send_singles(MIXED);
    cr_assert_eq(cluster_nodes[0].config.requests_in_flight_max, 8);
    send_singles(ASKS({6, "a"}, {7, "b"}, {8, "a"}, {9, "b"}));
    cr_assert_eq(cluster_letters(first, KIND_REQUEST) + cluster_letters(second, KIND_REQUEST), 8);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_OVERLOADED);
}

/* Read as a uniform pack, it would answer twice as many of the caller's requests. */
Test(request_batch, a_handler_cannot_label_its_responses_with_paths)
{
    begin(0);
    send_singles(ASKS({1, "a"}, {2, "a"}, {3, "b"}, {4, "b"}));
    send_labelled(first, KIND_RESPONSES, MESSAGE_HAS_PATHS, given(first, 1),
                  ASKS({1, "x"}, {2, "y"}));
    cr_assert_eq(cluster_letters(first, KIND_ERROR), 1);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 0);
}
