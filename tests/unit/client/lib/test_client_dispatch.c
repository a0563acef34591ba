/* test_client_dispatch.c - the client survives any input: randomly mutated frames, long frames. */
#include <criterion/criterion.h>

#include "client/lib/client.h"
#include "client/lib/client_dispatch.h"
#include "proto/command.h"
#include "proto/kind.h"
#include "proto/request.h"
#include "tests/unit/client/node.h"

enum { FRAME_BYTES = 512, ROUNDS = 20000, SAMPLES = 15 };

struct sample {
    uint8_t bytes[FRAME_BYTES];
    size_t used;
};

static void put(struct sample *sample, const struct schema *schema, const void *fields,
                enum kind kind, uint64_t correlation, struct span body)
{
    const struct envelope envelope = {.version = 1, .channel = CHANNEL_CLIENT};
    struct writer writer;
    writer_init(&writer, sample->bytes, sizeof sample->bytes);
    envelope_encode(&envelope, &writer);
    message_encode(schema, fields, (uint8_t)kind, 0, correlation, body.bytes, &writer);
    writer_span(&writer, body);
    sample->used = sizeof sample->bytes - writer.left;
}

static int make_samples(struct sample *samples, uint64_t request, uint64_t command)
{
    static const uint8_t token[TOKEN_BYTES] = {7};
    const struct client_welcome welcome = {
        .version = 1,
        .session = {1, 2},
        .token = span_of(token, sizeof token),
        .node = span_text("n"),
    };
    const struct client_goodbye goodbye = {.reason = 2, .text = span_text("over")};
    const struct client_refused refused = {.code = ERROR_NOT_READY, .text = span_text("wait")};
    const struct client_error error = {.code = ERROR_INTERNAL, .text = span_text("oh")};
    const struct response response = {.outcome = 0, .type = VALUE_INT64};
    const struct request incoming = {.path = span_text("a/b"), .type = VALUE_STRING};
    const struct result result = {.code = 0, .nodes_asked = 1};
    static const uint8_t pack[] = {1, 0, 0, 0, 'a', 0, 0, 0, 0, 2, 0, 0, 0, 'b', 'c'};
    const struct span body = span_text("12345678"), values = span_of(pack, sizeof pack);
    put(&samples[0], &client_welcome_schema, &welcome, KIND_WELCOME, 1, body);
    put(&samples[1], &client_goodbye_schema, &goodbye, KIND_GOODBYE, 0, body);
    put(&samples[2], &client_refused_schema, &refused, KIND_REFUSED, 0, body);
    put(&samples[3], &client_error_schema, &error, KIND_ERROR, request, body);
    put(&samples[4], &response_schema, &response, KIND_RESPONSE, request, body);
    put(&samples[5], &request_schema, &incoming, KIND_REQUEST, 3, body);
    put(&samples[6], &result_schema, &result, KIND_RESULT, command, body);
    put(&samples[7], NULL, NULL, KIND_DONE, request, body);
    put(&samples[8], NULL, NULL, KIND_PING, 5, body);
    put(&samples[9], NULL, NULL, KIND_CANCEL, 3, body);
    put(&samples[10], &response_schema, &response, KIND_RESPONSES, request, values);
    put(&samples[11], &request_schema, &incoming, KIND_REQUESTS, 3, values);
    const struct emit_delivery delivery = {.path = span_text("a/b"),
                                           .headers = values,
                                           .position = 1,
                                           .delivery = 2,
                                           .is_redelivery = true};
    const struct topic_update delta = {
        .path = span_text("a/b"), .type = VALUE_STRING, .term = 1, .n = 2, .base_term = 1};
    static const uint8_t listed[] = {6, 0, 0, 0, 1, 1, 'a', 8, 1, 'g'};
    put(&samples[12], &emit_delivery_schema, &delivery, KIND_DELIVER, 0, body);
    put(&samples[13], &topic_update_schema, &delta, KIND_UPDATE, 0, body);
    put(&samples[14], NULL, NULL, KIND_SUBSCRIPTIONS, 0, span_of(listed, sizeof listed));
    return SAMPLES;
}

static int ended;

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    (void)client;
    (void)response;
    (void)user;
    ended++;
}

static void on_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_session_row row;
    (void)client;
    (void)user;
    while (weft_next_node(&nodes, &answer)) {
        while (weft_next_session(&answer.rows, &row)) {
        }
    }
    ended++;
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)user;
    if (incoming->timeout_ms % 2 == 0)
        (void)weft_respond(client, incoming->responder, &incoming->value);
}

static void on_emitted(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    struct weft_rows rows = message->headers;
    (void)client;
    (void)user;
    for (struct weft_header header; weft_next_header(&rows, &header);)
        cr_assert_leq(header.name.bytes + header.value.bytes, message->headers.bytes);
}

/* Gives one frame to a client whose session is set up by hand. */
static void receive_one(struct weft_context *context, uint64_t *random)
{
    struct sample samples[SAMPLES];
    uint64_t request = 0;
    const struct weft_options options = {.context = context, .servers = "127.0.0.1:1"};
    struct weft_client *client = weft_new(&options);
    client->state = CLIENT_OPEN;
    ended = 0;
    cr_assert_eq(weft_handle(client, "a", on_request, NULL, NULL), WEFT_OK);
    cr_assert_eq(weft_request(client, "x", NULL, NULL, on_response, NULL, &request), WEFT_OK);
    cr_assert_eq(weft_status(client, 0, on_result, NULL), WEFT_OK);
    cr_assert_eq(weft_subscribe_emitted(client, "a/+", NULL, on_emitted, NULL, NULL), WEFT_OK);
    int count = make_samples(samples, request, 1ULL << 32 | 2);
    *random = *random * 6364136223846793005U + 1442695040888963407U;
    struct sample *sample = &samples[*random % (unsigned)count];
    for (uint64_t flips = *random >> 60; flips > 0; flips--) {
        *random = *random * 6364136223846793005U + 1442695040888963407U;
        sample->bytes[(*random >> 20) % sample->used] = (uint8_t)(*random >> 40);
    }
    if (*random >> 62 == 0)
        sample->used = (*random >> 30) % (sample->used + 1);
    client_dispatch_frame(client, span_of(sample->bytes, sample->used));
    weft_destroy(&client);
    cr_assert_leq(ended, 2);
}

Test(client_dispatch, no_frame_breaks_a_client, .timeout = 60)
{
    uint64_t random = 42;
    struct weft_context *context = weft_context_new(2);
    for (int i = 0; i < ROUNDS; i++)
        receive_one(context, &random);
    weft_context_destroy(&context);
}

/* ---- packs ---------------------------------------------------------------------------------- */

/* Sets up a client's session by hand, as with a node that takes packs, and messages of that
 * length. */
static struct weft_client *open_by_hand(struct weft_context *context, uint32_t message_bytes_max)
{
    struct sample sample;
    const struct client_welcome welcome = {
        .version = 1,
        .session = {1, 2},
        .message_bytes_max = message_bytes_max,
        .takes_packs = true,
    };
    const struct weft_options options = {.context = context, .servers = "127.0.0.1:1"};
    struct weft_client *client = weft_new(&options);
    client->state = CLIENT_GREETING;
    put(&sample, &client_welcome_schema, &welcome, KIND_WELCOME, 1, span_of(NULL, 0));
    client_dispatch_frame(client, span_of(sample.bytes, sample.used));
    cr_assert(weft_is_open(client));
    return client;
}

/* Takes the frames that the client sends. Returns the length of the longest message. */
static size_t longest_message(struct weft_client *client)
{
    size_t longest = 0;
    void *zmq = zmq_ctx_new();
    void *receiver = zmq_socket(zmq, ZMQ_DEALER);
    struct transport dealer = {.state = TRANSPORT_UP, .tcp = -1, .epoll = -1};
    struct reader reader;
    struct envelope envelope;
    enum error error;
    zmq_msg_t frame;
    dealer.socket = zmq_socket(zmq, ZMQ_DEALER);
    cr_assert_eq(zmq_bind(receiver, "inproc://hear"), 0);
    cr_assert_eq(zmq_connect(dealer.socket, "inproc://hear"), 0);
    cr_assert_eq(send_buffer_flush(&client->connection.buffer, &dealer), 1);
    (void)zmq_msg_init(&frame);
    cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
    reader_init(&reader, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame)));
    cr_assert_eq(envelope_decode(&reader, CHANNEL_CLIENT, &envelope), ERROR_OK);
    for (size_t bytes; message_skip(&reader, &bytes, &error);)
        longest = bytes > longest ? bytes : longest;
    (void)zmq_msg_close(&frame);
    (void)zmq_close(dealer.socket);
    (void)zmq_close(receiver);
    (void)zmq_ctx_term(zmq);
    return longest;
}

Test(client_dispatch, no_pack_is_longer_than_the_node_takes)
{
    enum { MESSAGE_BYTES_MAX = 200, REQUESTS = 50 };
    struct weft_context *context = weft_context_new(1);
    struct weft_client *client = open_by_hand(context, MESSAGE_BYTES_MAX);
    const struct weft_value value = weft_string("fifteen letters");
    for (int i = 0; i < REQUESTS; i++)
        cr_assert_eq(weft_request(client, "x", &value, NULL, on_response, NULL, NULL), WEFT_OK);
    size_t longest = longest_message(client);
    cr_assert_leq(longest, MESSAGE_BYTES_MAX);
    cr_assert_gt(longest, MESSAGE_BYTES_MAX / 2, "they are packs all the same");
    weft_context_destroy(&context);
}

Test(client_dispatch, nothing_of_a_pack_that_is_malformed_is_used)
{
    static const uint8_t body[] = {1, 0, 0, 0, 'a', 9, 0, 0, 0, 'b'};
    const struct response response = {.outcome = ERROR_OK, .type = VALUE_STRING};
    struct sample sample;
    uint64_t request;
    struct weft_context *context = weft_context_new(1);
    struct weft_client *client = open_by_hand(context, 0);
    ended = 0;
    cr_assert_eq(weft_request(client, "x", NULL, NULL, on_response, NULL, &request), WEFT_OK);
    cr_assert_eq(weft_request(client, "x", NULL, NULL, on_response, NULL, NULL), WEFT_OK);
    put(&sample, &response_schema, &response, KIND_RESPONSES, request, span_of(body, sizeof body));
    client_dispatch_frame(client, span_of(sample.bytes, sample.used));
    cr_assert_eq(ended, 0);
    cr_assert_not(weft_is_open(client), "nor is the connection");
    weft_context_destroy(&context);
}

/* ---- long frames ---------------------------------------------------------------------------- */

enum { PINGS_BYTES = 64 * 1024 };

/* Sends thousands of PINGs in one frame. Returns in how many frames the PONGs come. */
static int frames_of_pongs(struct node *node, struct weft_client *client)
{
    static uint8_t frame[PINGS_BYTES];
    const struct envelope envelope = {.version = 1, .channel = CHANNEL_CLIENT};
    struct writer writer;
    int pings = 0, before = node->frames;
    node->pongs = 0;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (; writer.left >= MESSAGE_HEADER_BYTES; pings++)
        message_encode(NULL, NULL, KIND_PING, 0, (uint64_t)pings, 0, &writer);
    node_send_raw(node, 0, frame, sizeof frame - writer.left);
    node_until(node, weft_context_of(client), node->pongs == pings);
    return node->frames - before;
}

Test(client_dispatch, a_long_frame_is_answered_in_one)
{
    struct node node = {.zmq = NULL};
    node_start(&node);
    const struct weft_options options = {.servers = node.address};
    struct weft_client *client = weft_new(&options);
    node_until(&node, weft_context_of(client), node.sessions[0].grants == 1);
    cr_assert_eq(frames_of_pongs(&node, client), 1);
    weft_destroy(&client);
    node_stop(&node);
}
