/* test_requests_packs.c - checks that requests of a pack have the same outcomes as single requests.
 * */
#include <criterion/criterion.h>

#include "mesh/requests/inflight.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(requests_packs, .init = cluster_begin, .fini = cluster_end);

/* Two nodes; all sessions read packs. */
static void begin(void)
{
    cluster_pair();
    cluster_takes_packs = true;
}

enum { VALUES = 5, VALUE_BYTES = 8, PACK_BYTES = 4096 };

/* A body of `count` values, each the number of its request. */
static struct span values_of(uint64_t first, uint32_t count)
{
    static uint8_t values[PACK_BYTES];
    struct writer writer;
    writer_init(&writer, values, sizeof values);
    for (uint32_t i = 0; i < count; i++) {
        writer_u32(&writer, VALUE_BYTES);
        writer_u64(&writer, first + i);
    }
    cr_assert(!writer.is_bad);
    return span_of(values, sizeof values - writer.left);
}

static void ask_for(uint32_t client, uint64_t first, uint32_t count, const char *path,
                    uint32_t timeout_ms)
{
    const struct request request = {
        .path = span_text(path), .type = VALUE_BINARY, .timeout_ms = timeout_ms};
    cluster_say(client, KIND_REQUESTS, first, &request_schema, &request, values_of(first, count));
}

static void ask(uint32_t client, uint64_t first, uint32_t count, const char *path)
{
    ask_for(client, first, count, path, 0);
}

static void answer(uint32_t client, uint64_t first, uint32_t count)
{
    const struct response response = {.outcome = ERROR_OK, .type = VALUE_BINARY};
    cluster_say(client, KIND_RESPONSES, first, &response_schema, &response,
                values_of(first, count));
}

static uint64_t number_in(const struct message *message)
{
    struct reader reader;
    cr_assert_eq(message->body.bytes, VALUE_BYTES);
    reader_init(&reader, message->body);
    return reader_u64(&reader);
}

/* Returns the node's number for the request with that value; 0: the handler did not get it. */
static uint64_t given(uint32_t handler, uint64_t value)
{
    uint64_t number = 0;
    for (size_t i = 0; i < cluster_clients[handler].unacked_count; i++) {
        const struct message *message = &cluster_clients[handler].letters[i].message;
        if (message->kind != KIND_REQUEST || number_in(message) != value)
            continue;
        cr_assert_eq(number, 0, "it was given %lu twice", value);
        number = message->correlation;
    }
    return number;
}

static void expect_outcomes(uint32_t caller, uint64_t first, uint32_t count, enum error outcome)
{
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), count);
    for (uint64_t number = first; number < first + count; number++)
        cr_assert_eq(cluster_outcome(caller, number), outcome, "%lu", number);
}

static void expect_whole(uint32_t handler_node)
{
    begin();
    uint32_t handler = cluster_open(handler_node, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    ask(caller, 64, VALUES, "echo");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), VALUES);
    cr_assert_eq(cluster_clients[handler].packs, 1, "the first leads, the others follow it as one");
    answer(handler, given(handler, 64), 1);
    answer(handler, given(handler, 65), VALUES - 1);
    expect_outcomes(caller, 64, VALUES, ERROR_OK);
    cr_assert_eq(cluster_clients[caller].packs, 1);
    cr_assert_eq(cluster_count(0, COUNTER_requests_ok), VALUES);
    cr_assert_eq(cluster_handler_stats(handler, 9, "echo").requests, VALUES);
}

Test(requests_packs, go_on_and_come_back_as_one)
{
    expect_whole(0);
}

Test(requests_packs, the_same_by_another_node)
{
    expect_whole(1);
    cr_assert_eq(cluster_count(0, COUNTER_requests_forwarded), VALUES);
    cr_assert_eq(cluster_count(1, COUNTER_responses_forwarded), VALUES);
}

Test(requests_packs, are_answered_in_any_order_and_any_parts)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    ask(caller, 128, 8, "echo");
    uint64_t first = given(handler, 129);
    answer(handler, first + 5, 2);
    answer(handler, first + 1, 1);
    answer(handler, first, 3); /* the second request has its answer */
    answer(handler, given(handler, 128), 1);
    answer(handler, first + 2, 3);
    expect_outcomes(caller, 128, 8, ERROR_OK);
    cr_assert_eq(cluster_count(1, COUNTER_responses_late), 2);
}

Test(requests_packs, come_singly_to_who_does_not_read_them)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL);
    cluster_takes_packs = true;
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "plain");
    ask(caller, 64, VALUES, "plain");
    cr_assert_eq(cluster_clients[handler].packs, 0);
    for (uint64_t value = 64; value < 64 + VALUES; value++)
        cluster_respond(handler, given(handler, value), "x");
    expect_outcomes(caller, 64, VALUES, ERROR_OK);
}

Test(requests_packs, one_of_them_can_be_cancelled)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    ask(caller, 64, VALUES, "slow");
    cluster_say(caller, KIND_CANCEL, 66, NULL, NULL, (struct span){0});
    cr_assert_eq(cluster_letters(handler, KIND_CANCEL), 1);
    cr_assert_not_null(cluster_find(handler, KIND_CANCEL, given(handler, 66)));
    cr_assert_eq(cluster_outcome(caller, 66), ERROR_CANCELLED);
    for (uint64_t value = 64; value < 64 + VALUES; value++)
        cluster_respond(handler, given(handler, value), "x");
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), VALUES);
    cr_assert_eq(cluster_outcome(caller, 68), ERROR_OK);
}

Test(requests_packs, end_with_timeout_each)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    ask_for(caller, 64, VALUES, "slow", 700);
    uint64_t first = given(handler, 65);
    cluster_respond(handler, first, "in time");
    cluster_wait_ms(900);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), VALUES);
    cr_assert_eq(cluster_outcome(caller, 65), ERROR_OK);
    cr_assert_eq(cluster_outcome(caller, 64), ERROR_TIMEOUT);
    cr_assert_eq(cluster_outcome(caller, 68), ERROR_TIMEOUT);
    cr_assert_eq(cluster_letters(handler, KIND_CANCEL), VALUES - 1);
    answer(handler, first + 1, 3);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), VALUES);
}

Test(requests_packs, of_a_lost_handler_are_lost_each)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    ask(caller, 64, VALUES, "echo");
    cluster_crash(1);
    cluster_wait_ms(10000);
    expect_outcomes(caller, 64, VALUES, ERROR_HANDLER_LOST);
}

Test(requests_packs, that_may_be_repeated_are_asked_again_each)
{
    begin();
    uint32_t far = cluster_open(1, NULL, NULL), near = cluster_open(0, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    const struct request request = {
        .path = span_text("work/hard"), .type = VALUE_BINARY, .is_idempotent = true};
    cluster_register(far, "work/hard");
    cluster_register(near, "work");
    cluster_say(caller, KIND_REQUESTS, 64, &request_schema, &request, values_of(64, VALUES));
    cr_assert_eq(cluster_clients[far].packs, 1);
    answer(far, given(far, 66), 1);
    cluster_crash(1);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_letters(near, KIND_REQUEST), VALUES - 1, "but for the one answered");
    cr_assert_eq(given(near, 66), 0);
    cr_assert_neq(given(near, 68), 0);
    cr_assert_eq(cluster_count(0, COUNTER_requests_retried), VALUES - 1);
    for (uint64_t value = 64; value < 64 + VALUES; value++) {
        if (value != 66)
            cluster_respond(near, given(near, value), "x");
    }
    expect_outcomes(caller, 64, VALUES, ERROR_OK);
}

/* There is memory for a copy of the pack, but not for copies of its requests beside it. */
Test(requests_packs, that_can_not_all_be_kept_are_lost_each)
{
    enum { LARGE_BYTES = 12000, COPIES_BYTES = 80 * 1024 };
    static uint8_t body[VALUES * (PACK_LENGTH_BYTES + LARGE_BYTES)], value[LARGE_BYTES];
    const struct request request = {
        .path = span_text("work/hard"), .type = VALUE_BINARY, .is_idempotent = true};
    struct writer writer;
    cluster_nodes[0].config.queue_memory_max = INFLIGHT_COPIES_SHARE * COPIES_BYTES;
    cluster_start(0);
    cluster_wait_ms(5000);
    cluster_takes_packs = true;
    uint32_t first = cluster_open(0, NULL, NULL), second = cluster_open(0, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(first, "work/hard");
    cluster_register(second, "work");
    writer_init(&writer, body, sizeof body);
    for (uint32_t i = 0; i < VALUES; i++) {
        writer_u32(&writer, LARGE_BYTES);
        writer_span(&writer, span_of(value, sizeof value));
    }
    cluster_say(caller, KIND_REQUESTS, 64, &request_schema, &request, span_of(body, sizeof body));
    cr_assert_eq(cluster_letters(first, KIND_REQUEST), VALUES);
    cluster_disconnect(first);
    size_t again = cluster_letters(second, KIND_REQUEST);
    cr_assert(again > 0 && again < VALUES, "%zu are asked again", again);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), VALUES - again);
    for (size_t i = 0; i < cluster_clients[caller].unacked_count; i++) {
        const struct message *message = &cluster_clients[caller].letters[i].message;
        if (message->kind == KIND_RESPONSE)
            cr_assert_eq(cluster_outcome(caller, message->correlation), ERROR_HANDLER_LOST);
    }
}

/* A request that still waits when its handler goes was never executed. It goes to another
 * handler. */
static void expect_salvage(uint32_t handler_node)
{
    begin();
    uint32_t handler = cluster_open(handler_node, NULL, NULL);
    uint32_t other = cluster_open(1 - handler_node, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "work/hard");
    cluster_register(other, "work");
    cluster_tell(handler, MESH_CONNECTION_FULL);
    ask(caller, 64, VALUES, "work/hard");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 0);
    cluster_disconnect(handler);
    cr_assert_eq(cluster_letters(other, KIND_REQUEST), VALUES);
    for (uint64_t value = 64; value < 64 + VALUES; value++)
        cluster_respond(other, given(other, value), "x");
    expect_outcomes(caller, 64, VALUES, ERROR_OK);
}

Test(requests_packs, that_still_wait_when_the_handler_goes_find_another)
{
    expect_salvage(0);
}

Test(requests_packs, or_are_given_back_by_its_node)
{
    expect_salvage(1);
}

Test(requests_packs, or_find_another_on_the_same_node)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), other = cluster_open(1, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "work/hard");
    cluster_register(other, "work");
    cluster_tell(handler, MESH_CONNECTION_FULL);
    ask(caller, 64, VALUES, "work/hard");
    cluster_disconnect(handler);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 0);
    cr_assert_eq(cluster_letters(other, KIND_REQUEST), VALUES);
}

Test(requests_packs, that_wait_for_a_link_that_breaks_find_another_handler)
{
    begin();
    uint32_t far = cluster_open(1, NULL, NULL), near = cluster_open(0, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(far, "work/hard");
    cluster_register(near, "work");
    cluster_clog_forward(0, 1);
    ask(caller, 64, VALUES, "work/hard");
    cluster_crash(1);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_letters(near, KIND_REQUEST), VALUES);
}

Test(requests_packs, whose_time_is_over_before_they_leave_are_withdrawn)
{
    begin();
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_tell(handler, MESH_CONNECTION_FULL);
    ask_for(caller, 64, VALUES, "slow", 500);
    cluster_wait_ms(700);
    expect_outcomes(caller, 64, VALUES, ERROR_TIMEOUT);
    cluster_tell(handler, MESH_CONNECTION_WRITABLE);
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 0);
    cr_assert_eq(cluster_count(0, COUNTER_requests_withdrawn), VALUES);
}

Test(requests_packs, numbers_in_flight_are_not_taken_twice)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    ask(caller, 64, 3, "slow");
    ask(caller, 66, 3, "slow");
    cr_assert_eq(cluster_letters(caller, KIND_ERROR), 1);
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 66));
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 5);
    cluster_request(caller, 68, "slow", "again");
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 68));
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 5);
}

Test(requests_packs, nor_are_the_highest_numbers_there_are)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    ask(caller, UINT64_MAX - 1, 2, "slow");
    ask(caller, UINT64_MAX - 2, 3, "slow");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 3);
    cr_assert_eq(cluster_letters(caller, KIND_ERROR), 2);
}

Test(requests_packs, nor_are_those_of_requests_to_filters)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    const struct registration listens = {.kind = HANDLER_DIRECT, .path = span_text("chat")};
    const struct request request = {
        .path = span_text("chat"), .type = VALUE_BINARY, .filter = span_text("$ClientType is 'c'")};
    cluster_register(handler, "slow");
    cluster_say(caller, KIND_REGISTER, 7001, &registration_schema, &listens, (struct span){0});
    cluster_say(caller, KIND_REQUEST, 67, &request_schema, &request, (struct span){0});
    ask(caller, 64, VALUES, "slow");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), VALUES - 1);
    cr_assert_eq(cluster_letters(caller, KIND_ERROR), 1);
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 67));
}

Test(requests_packs, that_come_twice_between_nodes_are_handed_over_once)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_repeats = true;
    ask(caller, 64, VALUES, "slow");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), VALUES);
    answer(handler, given(handler, 65), VALUES - 1);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), VALUES - 1);
}

Test(requests_packs, that_are_none_are_refused_once)
{
    begin();
    uint32_t caller = cluster_open(0, NULL, NULL);
    const struct request request = {.path = span_text("a"), .type = VALUE_BINARY};
    cluster_say(caller, KIND_REQUESTS, 1, &request_schema, &request, (struct span){0});
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 1));
    ask(caller, 63, 2, "a"); /* 64 can't be in a pack with it */
    cr_assert_eq(cluster_letters(caller, KIND_ERROR), 2);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 0);
}

/* Each request of the pack would cost the node as much as the length of the filter or path. */
Test(requests_packs, with_long_fields_are_none)
{
    begin();
    uint32_t caller = cluster_open(0, NULL, NULL);
    char path[PACK_FIELDS_BYTES_MAX + 1] = "";
    for (size_t i = 0; i < sizeof path - 1; i++)
        path[i] = i % 2 == 0 ? 'a' : '/';
    path[sizeof path - 2] = 'a';
    ask(caller, 64, VALUES, path);
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 64));
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 0);
}

Test(requests_packs, share_the_limit_of_requests)
{
    cluster_nodes[0].config.requests_in_flight_max = 7;
    cluster_start(0);
    cluster_wait_ms(5000);
    cluster_takes_packs = true;
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    ask(caller, 64, VALUES, "slow");
    ask(caller, 70, VALUES, "slow");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 7);
    expect_outcomes(caller, 72, 3, ERROR_OVERLOADED);
    answer(handler, given(handler, 65), VALUES - 1);
    ask(caller, 80, VALUES - 1, "slow");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 7 + VALUES - 1);
}

/* Node 1 answers "moved" to a request of node 0, with an invalid path. */
static void say_moved_badly(uint64_t number)
{
    const struct response response = {.outcome = ERROR_MOVED, .message = span_text("//")};
    const struct envelope envelope = {
        .version = WIRE_VERSION_MAX,
        .channel = CHANNEL_FORWARD,
        .mesh = envelope_mesh_name_hash(span_text(cluster_nodes[0].config.cluster)),
        .sender = mesh_instance(cluster_nodes[1].mesh),
        .receiver = mesh_instance(cluster_nodes[0].mesh),
        .sequence = 1,
    };
    uint8_t frame[256];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    message_encode(&response_schema, &response, KIND_RESPONSE, 0, number, 0, &writer);
    const struct mesh_input input = {.type = MESH_FRAME,
                                     .channel = CHANNEL_FORWARD,
                                     .connection = cluster_forward_connection(1, 0),
                                     .now_ns = cluster_now_ns,
                                     .bytes = span_of(frame, sizeof frame - writer.left),
                                     .address = span_text("h:21")};
    mesh_receive(cluster_nodes[0].mesh, &input);
    cluster_settle();
}

Test(requests_packs, wait_on_when_an_answer_can_not_be_read)
{
    begin();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    ask(caller, 64, VALUES, "slow");
    for (uint64_t slot = 0; slot < 2; slot++) /* node 0's first flights: the leader, the others */
        say_moved_badly((UINT64_C(1) << 32) + slot * PACK_MESSAGES_MAX);
    answer(handler, given(handler, 64), 1);
    answer(handler, given(handler, 65), VALUES - 1);
    expect_outcomes(caller, 64, VALUES, ERROR_OK);
}

enum { STEPS = 8, SEEDS = 20, NUMBERS = STEPS * PACK_MESSAGES_MAX };

/* Per request, by its number: which handlers got it, in which order, and its outcome. */
struct fate {
    uint32_t handler, order;
    enum error outcome;
    uint64_t value;
};

/* Handles the requests that the handler got since the last call: it answers some of them. */
static void serve(uint32_t handler, bool is_packed, uint32_t *order, struct fate fates[NUMBERS])
{
    struct cluster_client *client = &cluster_clients[handler];
    uint64_t given_numbers[CLUSTER_INBOX], values[CLUSTER_INBOX];
    size_t count = 0;
    for (size_t i = 0; i < client->unacked_count; i++) {
        const struct message *message = &client->letters[i].message;
        if (message->kind != KIND_REQUEST)
            continue;
        values[count] = number_in(message);
        given_numbers[count++] = message->correlation;
        fates[values[count - 1]].handler = handler;
        fates[values[count - 1]].order = ++*order;
    }
    cluster_forget(handler);
    for (size_t i = 0, in_a_row; i < count; i += in_a_row) {
        in_a_row = 1;
        while (is_packed && i + in_a_row < count && values[i + in_a_row] % 5 != 0 &&
               pack_may_follow(given_numbers[i + in_a_row - 1], given_numbers[i + in_a_row]))
            in_a_row++;
        if (values[i] % 5 != 0)
            answer(handler, given_numbers[i], (uint32_t)in_a_row);
        else
            in_a_row = 1;
    }
}

static void hear(uint32_t caller, struct fate fates[NUMBERS])
{
    for (size_t i = 0; i < cluster_clients[caller].unacked_count; i++) {
        const struct message *message = &cluster_clients[caller].letters[i].message;
        struct response response;
        if (message->kind != KIND_RESPONSE)
            continue;
        struct fate *fate = &fates[message->correlation];
        cr_assert_eq(schema_decode(&response_schema, message->fields, &response), ERROR_OK);
        cr_assert_eq(fate->value, 0, "%lu has two outcomes", message->correlation);
        fate->outcome = (enum error)response.outcome;
        fate->value = message->body.bytes == 0 ? UINT64_MAX : 1;
    }
    cluster_forget(caller);
}

/* Sends the same requests, as packs or one by one. */
static void live_through(uint32_t seed, bool is_packed, struct fate fates[NUMBERS])
{
    static const char *const paths[] = {"a", "a/b", "c", "nobody"};
    uint32_t order = 0;
    begin();
    uint32_t near = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(near, "a");
    cluster_register(far, "a/b");
    cluster_register(far, "c");
    for (uint64_t step = 0; step < STEPS; step++) {
        seed = seed * 1664525 + 1013904223;
        uint64_t first = step * PACK_MESSAGES_MAX + 1;
        uint32_t count = 1 + (seed >> 20) % 12;
        const char *path = paths[(seed >> 26) % 4];
        for (uint32_t i = 0; i < count && !is_packed; i++)
            ask(caller, first + i, 1, path);
        if (is_packed)
            ask(caller, first, count, path);
        if ((seed >> 28) % 2 == 0)
            cluster_say(caller, KIND_CANCEL, first + count / 2, NULL, NULL, (struct span){0});
        serve(near, is_packed, &order, fates);
        serve(far, is_packed, &order, fates);
        hear(caller, fates);
    }
    cluster_wait_ms(11000);
    hear(caller, fates);
    cluster_end();
}

Test(requests_packs, mean_what_their_messages_mean)
{
    static struct fate packed[NUMBERS], alone[NUMBERS];
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        memset(packed, 0, sizeof packed);
        memset(alone, 0, sizeof alone);
        live_through(seed, true, packed);
        live_through(seed, false, alone);
        for (uint64_t number = 0; number < NUMBERS; number++)
            cr_assert_eq(memcmp(&packed[number], &alone[number], sizeof alone[number]), 0,
                         "seed %u, request %lu: %s, %s alone", seed, number,
                         error_name(packed[number].outcome), error_name(alone[number].outcome));
    }
}

/* Answers all that a handler holds, and returns how many requests that were. */
static size_t answer_held(uint32_t handler)
{
    uint64_t numbers[CLUSTER_INBOX];
    size_t count = 0;
    for (size_t i = 0; i < cluster_clients[handler].unacked_count; i++) {
        if (cluster_clients[handler].letters[i].message.kind == KIND_REQUEST)
            numbers[count++] = cluster_clients[handler].letters[i].message.correlation;
    }
    cluster_forget(handler);
    for (size_t i = 0; i < count; i++)
        cluster_respond(handler, numbers[i], "y");
    return count;
}

Test(requests_packs, only_handlers_that_have_just_been_fast_get_runs)
{
    for (uint32_t node = 0; node < 2; node++) {
        cluster_nodes[node].config.requests_in_flight_max = 64;
        cluster_start(node);
    }
    cluster_wait_ms(5000);
    cluster_takes_packs = true;
    uint32_t caller = cluster_open(0, NULL, NULL);
    uint32_t pool[] = {cluster_open(1, NULL, NULL), cluster_open(1, NULL, NULL)};
    cluster_register(pool[0], "pool");
    cluster_register(pool[1], "pool");
    for (uint64_t round = 1; round <= 20; round++) {
        cluster_wait_ms(round == 20 ? 100 : 3);
        cluster_clients[pool[0]].packs = cluster_clients[pool[1]].packs = 0;
        cluster_forget(caller);
        ask(caller, 64 * round, 48, "pool");
        size_t packs = cluster_clients[pool[0]].packs + cluster_clients[pool[1]].packs;
        size_t first = answer_held(pool[0]), second = answer_held(pool[1]);
        cr_assert(first + second == 48 && cluster_letters(caller, KIND_RESPONSE) == 48, "round %lu",
                  round);
        if (round == 19)
            cr_assert(packs == 2 && (first == 32 || second == 32), "a run is at most 32");
        if (round == 1 || round == 20)
            cr_assert(packs == 0 && first == second, "round %lu", round);
    }
}
