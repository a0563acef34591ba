/* test_send_buffer.c - which messages share a frame, and which are held after sending. */
#include <criterion/criterion.h>

#include "client/lib/core/send_buffer.h"
#include "proto/envelope.h"
#include "proto/field_cache.h"
#include "proto/kind.h"
#include "proto/pack.h"
#include "proto/request.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void *zmq;
static void *receiver;
static struct transport transport;

/* A transport of ours without its monitor, joined to a PULL-like DEALER over inproc. */
static void join_up(void)
{
    int unlimited = 0;
    zmq = zmq_ctx_new();
    receiver = zmq_socket(zmq, ZMQ_DEALER);
    (void)zmq_setsockopt(receiver, ZMQ_RCVHWM, &unlimited, sizeof unlimited);
    cr_assert_eq(zmq_bind(receiver, "inproc://batch"), 0);
    transport = (struct transport){.state = TRANSPORT_UP, .tcp = -1, .epoll = -1};
    transport.socket = zmq_socket(zmq, ZMQ_DEALER);
    (void)zmq_setsockopt(transport.socket, ZMQ_SNDHWM, &unlimited, sizeof unlimited);
    cr_assert_eq(zmq_connect(transport.socket, "inproc://batch"), 0);
}

static void fall_apart(void)
{
    (void)zmq_close(transport.socket);
    (void)zmq_close(receiver);
    (void)zmq_ctx_term(zmq);
}

TestSuite(send_buffer, .init = join_up, .fini = fall_apart);

/* Reads one frame; counts its messages and checks that correlations go on. */
static int messages_in(zmq_msg_t *frame, uint64_t *correlation)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error = ERROR_OK;
    int count = 0;
    reader_init(&reader, span_of(zmq_msg_data(frame), zmq_msg_size(frame)));
    cr_assert_eq(envelope_decode(&reader, CHANNEL_CLIENT, &envelope), ERROR_OK);
    for (; message_next(&reader, &message, &error); count++)
        cr_assert_eq(message.correlation, (*correlation)++);
    cr_assert_eq(error, ERROR_OK);
    return count;
}

Test(send_buffer, fills_frames_up_to_the_aim_and_keeps_the_order)
{
    enum { MESSAGES = 3000, BODY = 100 };
    static const uint8_t body[BODY];
    struct send_buffer batch;
    zmq_msg_t frame;
    uint64_t correlation = 0;
    send_buffer_init(&batch, SIZE_MAX);
    for (uint64_t i = 0; i < MESSAGES; i++)
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, i, span_of(body, BODY)));
    int frames = send_buffer_flush(&batch, &transport);
    cr_assert(send_buffer_is_empty(&batch));
    cr_assert_eq(frames, (MESSAGES * (BODY + MESSAGE_HEADER_BYTES)) / CLIENT_FRAME_BYTES_AIM + 1);
    (void)zmq_msg_init(&frame);
    for (int i = 0; i < frames; i++) {
        cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
        cr_assert_leq(zmq_msg_size(&frame), CLIENT_FRAME_BYTES_AIM);
        cr_assert_gt(messages_in(&frame, &correlation), 0);
    }
    cr_assert_eq(correlation, MESSAGES);
    cr_assert_eq(send_buffer_flush(&batch, &transport), 0);
    (void)zmq_msg_close(&frame);
    send_buffer_clear(&batch);
}

Test(send_buffer, keeps_everything_while_nobody_takes_it)
{
    struct send_buffer batch;
    zmq_msg_t frame;
    uint64_t correlation = 0;
    static const uint8_t body[20000];
    send_buffer_init(&batch, SIZE_MAX);
    for (uint64_t i = 0; i < 10; i++)
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, i, span_of(body, sizeof body)));
    transport.state = TRANSPORT_FULL;
    cr_assert_eq(send_buffer_flush(&batch, &transport), 0);
    transport.state = TRANSPORT_UP;
    cr_assert_eq(send_buffer_flush(&batch, &transport),
                 10 * sizeof body / CLIENT_FRAME_BYTES_AIM + 1);
    (void)zmq_msg_init(&frame);
    while (zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT) >= 0)
        (void)messages_in(&frame, &correlation);
    cr_assert_eq(correlation, 10);
    (void)zmq_msg_close(&frame);
    send_buffer_clear(&batch);
}

Test(send_buffer, a_refused_block_is_not_lost)
{
    static const uint8_t body[20000];
    struct send_buffer batch;
    void *lonely = zmq_socket(zmq, ZMQ_DEALER); /* not connected: it takes nothing */
    struct transport alone = {.state = TRANSPORT_UP, .tcp = -1, .epoll = -1, .socket = lonely};
    send_buffer_init(&batch, SIZE_MAX);
    cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, 0, span_of(body, sizeof body)));
    cr_assert_eq(send_buffer_flush(&batch, &alone), 0);
    cr_assert_eq(alone.state, TRANSPORT_FULL);
    cr_assert_not(send_buffer_is_empty(&batch));
    cr_assert_eq(send_buffer_flush(&batch, &transport), 1);
    (void)zmq_close(lonely);
    send_buffer_clear(&batch);
}

static bool keep_even(void *user, uint8_t kind, uint64_t correlation)
{
    int *asked = user;
    ++*asked;
    return kind == KIND_PING && correlation % 2 == 0;
}

Test(send_buffer, can_be_thinned_out)
{
    struct send_buffer batch;
    zmq_msg_t frame;
    int asked = 0;
    static const uint8_t body[20000];
    send_buffer_init(&batch, SIZE_MAX);
    for (uint64_t i = 0; i < 10; i++)
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, i, span_of(body, sizeof body)));
    send_buffer_filter(&batch, keep_even, &asked);
    cr_assert_eq(asked, 10);
    (void)send_buffer_flush(&batch, &transport);
    int count = 0;
    (void)zmq_msg_init(&frame);
    while (zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT) >= 0) {
        struct reader reader;
        struct envelope envelope;
        struct message message;
        enum error error;
        reader_init(&reader, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame)));
        cr_assert_eq(envelope_decode(&reader, CHANNEL_CLIENT, &envelope), ERROR_OK);
        for (; message_next(&reader, &message, &error); count++)
            cr_assert_eq(message.correlation, (uint64_t)count * 2);
    }
    cr_assert_eq(count, 5);
    (void)zmq_msg_close(&frame);
    send_buffer_clear(&batch);
}

Test(send_buffer, has_a_limit_that_is_asked_for)
{
    struct send_buffer batch;
    static const uint8_t body[1000];
    send_buffer_init(&batch, 3000);
    cr_assert(send_buffer_has_space(&batch, 3000));
    cr_assert_not(send_buffer_has_space(&batch, 3001));
    cr_assert_not(send_buffer_has_space(&batch, SIZE_MAX));
    cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, 0, span_of(body, sizeof body)));
    cr_assert_not(send_buffer_has_space(&batch, 2500));
    send_buffer_clear(&batch);
}

/* Reads all frames that came; their messages have correlations that go on from `from`. */
static uint64_t received_from(uint64_t from)
{
    zmq_msg_t frame;
    (void)zmq_msg_init(&frame);
    while (zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT) >= 0)
        (void)messages_in(&frame, &from);
    (void)zmq_msg_close(&frame);
    return from;
}

Test(send_buffer, says_again_over_another_connection_what_did_not_arrive)
{
    static const uint8_t small[10], large[30000];
    struct send_buffer batch;
    send_buffer_init(&batch, 1024 * 1024);
    send_buffer_retain_unacked(&batch, true);
    for (uint64_t i = 0; i < 12; i++) { /* small ones are copied, large ones handed over */
        struct span body = i < 6 ? span_of(small, sizeof small) : span_of(large, sizeof large);
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_REQUEST, i, body));
        if (i % 3 == 2)
            cr_assert_gt(send_buffer_flush(&batch, &transport), 0);
    }
    cr_assert_eq(received_from(0), 12);
    size_t held = batch.unacked_bytes;
    send_buffer_acknowledge(&batch, 4); /* the middle of a frame: it is held to its end */
    cr_assert_lt(batch.unacked_bytes, held);
    cr_assert_eq(batch.unacked_seq, 3);
    cr_assert(send_buffer_has_space(&batch, 1024 * 1024 - 100),
              "a node need not say so soon what it has");
    batch.unacked_bytes += 1024 * 1024;
    cr_assert_not(send_buffer_has_space(&batch, 1024 * 1024 - 100), "what is held beyond counts");
    batch.unacked_bytes -= 1024 * 1024;
    cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, 77, (struct span){0}));
    cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_REQUEST, 12, (struct span){0}));
    send_buffer_rewind(&batch, 5);
    cr_assert_eq(batch.unacked_bytes, 0);
    cr_assert_gt(send_buffer_flush(&batch, &transport), 0);
    cr_assert_eq(received_from(5), 13, "and the PING was for the old connection");
    send_buffer_acknowledge(&batch, 13);
    cr_assert_eq(batch.unacked_bytes, 0);
    send_buffer_clear(&batch);
}

/* Messages that are a few too many for one frame are spread over two. What was in each is still
 * known. */
Test(send_buffer, two_frames_have_about_the_same)
{
    enum { BODY = 1000, MESSAGES = CLIENT_FRAME_BYTES_AIM / (BODY + MESSAGE_HEADER_BYTES) + 5 };
    static const uint8_t body[BODY];
    struct send_buffer batch;
    zmq_msg_t frame;
    uint64_t correlation = 0;
    send_buffer_init(&batch, SIZE_MAX);
    send_buffer_retain_unacked(&batch, true);
    for (uint64_t i = 0; i < MESSAGES; i++)
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_CANCEL, i, span_of(body, BODY)));
    cr_assert_eq(send_buffer_flush(&batch, &transport), 2);
    (void)zmq_msg_init(&frame);
    cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
    int first = messages_in(&frame, &correlation);
    cr_assert_leq(abs(2 * first - MESSAGES), 2, "%d of %d", first, MESSAGES);
    cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
    cr_assert_eq(messages_in(&frame, &correlation), MESSAGES - first);
    (void)zmq_msg_close(&frame);
    send_buffer_acknowledge(&batch, (uint64_t)first);
    cr_assert_eq(batch.unacked_bytes, (size_t)(MESSAGES - first) * (BODY + MESSAGE_HEADER_BYTES));
    send_buffer_rewind(&batch, (uint64_t)first + 1);
    cr_assert_eq(send_buffer_flush(&batch, &transport), 1);
    cr_assert_eq(received_from((uint64_t)first + 1), MESSAGES);
    send_buffer_clear(&batch);
}

Test(send_buffer, frames_that_wait_for_the_node_stay_full)
{
    enum { BODY = 1000, MESSAGES = 2000, AT_ONCE = 10 };
    static const uint8_t body[BODY];
    struct send_buffer batch;
    send_buffer_init(&batch, SIZE_MAX);
    transport.state = TRANSPORT_FULL;
    for (uint64_t i = 0; i < MESSAGES; i++) {
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, i, span_of(body, BODY)));
        if (i % AT_ONCE == 0)
            cr_assert_eq(send_buffer_flush(&batch, &transport), 0);
    }
    transport.state = TRANSPORT_UP;
    cr_assert_leq(send_buffer_flush(&batch, &transport),
                  MESSAGES * (BODY + MESSAGE_HEADER_BYTES) / CLIENT_FRAME_BYTES_AIM + 2);
    cr_assert_eq(received_from(0), MESSAGES);
    send_buffer_clear(&batch);
}

/* ---- credentials ---- */

enum { SECRET_BYTES = 48, HAYSTACK_BYTES = 64 * 1024 * 1024 };

/* The secret is computed, so that it is nowhere in memory except where it was put. */
static uint8_t secret_byte(size_t at)
{
    return (uint8_t)(at * 37 + 113);
}

static bool is_secret_at(const uint8_t *bytes)
{
    size_t at = 0;
    while (at < SECRET_BYTES && bytes[at] == secret_byte(at))
        at++;
    return at == SECRET_BYTES;
}

/* Returns how often the secret is in a piece of this process's memory. Memory that can't be read
 * counts as empty. */
static int found_between(int memory, uint64_t from, uint64_t to)
{
    static uint8_t piece[65536];
    int found = 0;
    for (uint64_t at = from; at + SECRET_BYTES <= to; at += sizeof piece - SECRET_BYTES + 1) {
        size_t wanted = to - at < sizeof piece ? to - at : sizeof piece;
        ssize_t got = pread(memory, piece, wanted, (off_t)at);
        size_t places = got < SECRET_BYTES ? 0 : (size_t)got - SECRET_BYTES + 1;
        const uint8_t *next = piece, *end = piece + places;
        while ((next = memchr(next, secret_byte(0), (size_t)(end - next))) != NULL)
            found += is_secret_at(next++);
        memset(piece, 0, sizeof piece);
    }
    return found;
}

/* Returns how often the secret is in this process's writable memory, without the sanitizers' huge
 * shadows. Adjacent maps count as one, since it may lie across a border. */
static int secrets_in_memory(void)
{
    FILE *maps = fopen("/proc/self/maps", "r");
    int memory = open("/proc/self/mem", O_RDONLY | O_CLOEXEC), found = 0;
    uint64_t from, to, run_from = 0, run_to = 0;
    char rights[5];
    cr_assert(maps != NULL && memory >= 0);
    while (fscanf(maps, "%" SCNx64 "-%" SCNx64 " %4s%*[^\n]", &from, &to, rights) == 3) {
        if (rights[1] != 'w' || to - from > HAYSTACK_BYTES)
            continue;
        if (from != run_to) {
            found += found_between(memory, run_from, run_to);
            run_from = from;
        }
        run_to = to;
    }
    found += found_between(memory, run_from, run_to);
    close(memory);
    (void)fclose(maps);
    return found;
}

/* REAUTHENTICATE as the batch has it: fields made of the secret, so many bytes before it. */
static void put_secret(struct send_buffer *batch, uint64_t correlation, size_t before)
{
    uint8_t *body = calloc(1, before + SECRET_BYTES);
    for (size_t i = 0; i < SECRET_BYTES; i++)
        body[before + i] = secret_byte(i);
    cr_assert(send_buffer_put(batch, NULL, NULL, KIND_REAUTHENTICATE, correlation,
                              span_of(body, before + SECRET_BYTES)));
    explicit_bzero(body, before + SECRET_BYTES);
    free(body);
}

/* Receives the frame and wipes it, as a receiver must. */
static int receive_and_wipe(void)
{
    zmq_msg_t frame;
    int frames = 0;
    (void)zmq_msg_init(&frame);
    for (; zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT) >= 0; frames++)
        explicit_bzero(zmq_msg_data(&frame), zmq_msg_size(&frame));
    (void)zmq_msg_close(&frame);
    return frames;
}

/* All calls that follow were made once: the dynamic linker, when it binds one, saves registers on
 * the stack, and in them may be what was copied last. */
static void warm_up(void)
{
    static const uint8_t large[20000];
    for (size_t bytes = SECRET_BYTES; bytes <= sizeof large; bytes = bytes * 400) {
        struct send_buffer batch;
        send_buffer_init(&batch, SIZE_MAX);
        cr_assert(
            send_buffer_put(&batch, NULL, NULL, KIND_REAUTHENTICATE, 1, span_of(large, bytes)));
        cr_assert_eq(send_buffer_flush(&batch, &transport), 1);
        cr_assert_eq(receive_and_wipe(), 1);
        send_buffer_clear(&batch);
    }
    cr_assert_eq(secrets_in_memory(), 0);
}

Test(send_buffer, credentials_are_nowhere_when_they_have_left)
{
    warm_up();
    static const size_t before[] = {0, 20000}; /* copied, and handed over */
    static const uint8_t more[2000];
    for (size_t i = 0; i < sizeof before / sizeof before[0]; i++) {
        struct send_buffer batch;
        send_buffer_init(&batch, SIZE_MAX);
        put_secret(&batch, 1, before[i]);
        cr_assert_eq(secrets_in_memory(), 1, "it is found where it is");
        cr_assert(send_buffer_put(&batch, NULL, NULL, KIND_PING, 2, span_of(more, sizeof more)));
        cr_assert_eq(send_buffer_flush(&batch, &transport), 2);
        cr_assert_eq(receive_and_wipe(), 2);
        cr_assert_eq(secrets_in_memory(), 0);
        put_secret(&batch, 3, before[i]);
        cr_assert_eq(send_buffer_flush(&batch, &transport), 1);
        cr_assert_eq(receive_and_wipe(), 1);
        cr_assert_eq(secrets_in_memory(), 0, "the block is used again, but not with that");
        send_buffer_clear(&batch);
    }
}

Test(send_buffer, credentials_that_are_held_go_with_their_acknowledgement)
{
    struct send_buffer batch;
    warm_up();
    send_buffer_init(&batch, SIZE_MAX);
    send_buffer_retain_unacked(&batch, true);
    put_secret(&batch, 1, 0);
    put_secret(&batch, 2, 0);
    cr_assert_eq(send_buffer_flush(&batch, &transport), 2);
    cr_assert_eq(receive_and_wipe(), 2);
    cr_assert_eq(secrets_in_memory(), 2);
    send_buffer_rewind(&batch, 1);
    cr_assert_eq(secrets_in_memory(), 1, "one has arrived, one is to be said again");
    cr_assert_eq(send_buffer_flush(&batch, &transport), 1);
    cr_assert_eq(receive_and_wipe(), 1);
    send_buffer_acknowledge(&batch, 2);
    cr_assert_eq(secrets_in_memory(), 0);
    send_buffer_clear(&batch);
}

/* ---- packs -----------------------------------------------------------------------------------*/

static bool put(struct send_buffer *batch, uint8_t kind, uint64_t number, const char *fields,
                const char *value)
{
    const struct span encoded = span_text(fields);
    return send_buffer_put(batch, &encoded_schema, &encoded, kind, number, span_text(value));
}

/* Writes what the frame has: kind, number and values of each message. */
static void expect_frame(struct send_buffer *batch, const char *expected)
{
    char text[1024] = "";
    struct reader reader;
    struct envelope envelope;
    struct message message, first;
    enum error error;
    zmq_msg_t frame;
    (void)zmq_msg_init(&frame);
    cr_assert_eq(send_buffer_flush(batch, &transport), 1);
    cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
    reader_init(&reader, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame)));
    cr_assert_eq(envelope_decode(&reader, CHANNEL_CLIENT, &envelope), ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        size_t at = strlen(text);
        at += (size_t)snprintf(text + at, sizeof text - at,
                               "%s %" PRIu64 " %.*s:", kind_name(message.kind), message.correlation,
                               (int)message.fields.bytes, (const char *)message.fields.data);
        bool is_pack = message.kind == KIND_REQUESTS || message.kind == KIND_RESPONSES;
        while (is_pack && pack_next(&message, KIND_REQUEST, &first))
            at += (size_t)snprintf(text + at, sizeof text - at, " %.*s", (int)first.body.bytes,
                                   (const char *)first.body.data);
        (void)snprintf(text + at, sizeof text - at, is_pack ? "; " : " %.*s; ",
                       (int)message.body.bytes, (const char *)message.body.data);
    }
    cr_assert_eq(error, ERROR_OK);
    cr_assert_str_eq(text, expected);
    (void)zmq_msg_close(&frame);
}

Test(send_buffer, joins_what_differs_in_number_and_value_only)
{
    struct send_buffer batch;
    send_buffer_init(&batch, SIZE_MAX);
    batch.makes_packs = true;
    cr_assert(put(&batch, KIND_REQUEST, 62, "a", "one"));
    cr_assert(put(&batch, KIND_REQUEST, 63, "a", ""));
    cr_assert(put(&batch, KIND_REQUEST, 64, "a", "three")); /* another six bits */
    cr_assert(put(&batch, KIND_REQUEST, 65, "b", "four"));  /* another path */
    cr_assert(put(&batch, KIND_REQUEST, 67, "b", "five"));  /* a number is left out */
    cr_assert(put(&batch, KIND_RESPONSE, 68, "b", "six"));
    cr_assert(put(&batch, KIND_RESPONSE, 69, "b", "seven"));
    cr_assert(put(&batch, KIND_RESPONSE, 70, "b", "eight"));
    cr_assert(put(&batch, KIND_PING, 71, "b", "nine"));
    cr_assert(put(&batch, KIND_RESPONSE, 71, "b", "ten"));
    expect_frame(&batch, "REQUESTS 62 a: one ; REQUEST 64 a: three; REQUEST 65 b: four; "
                         "REQUEST 67 b: five; RESPONSES 68 b: six seven eight; PING 71 b: nine; "
                         "RESPONSE 71 b: ten; ");
    cr_assert(put(&batch, KIND_RESPONSE, 72, "b", "eleven")); /* the last frame has left */
    expect_frame(&batch, "RESPONSE 72 b: eleven; ");
    send_buffer_clear(&batch);
}

Test(send_buffer, joins_nothing_for_a_node_that_reads_no_packs)
{
    struct send_buffer batch;
    send_buffer_init(&batch, SIZE_MAX);
    cr_assert(put(&batch, KIND_REQUEST, 1, "a", "one"));
    cr_assert(put(&batch, KIND_REQUEST, 2, "a", "two"));
    expect_frame(&batch, "REQUEST 1 a: one; REQUEST 2 a: two; ");
    send_buffer_clear(&batch);
}

static bool keep_odd(void *user, uint8_t kind, uint64_t correlation)
{
    (void)user;
    return kind == KIND_REQUEST && correlation % 2 == 1;
}

Test(send_buffer, packs_can_be_thinned_out_and_sent_again)
{
    struct send_buffer batch;
    send_buffer_init(&batch, SIZE_MAX);
    batch.makes_packs = true;
    send_buffer_retain_unacked(&batch, true);
    for (uint64_t number = 1; number <= 4; number++)
        cr_assert(put(&batch, KIND_REQUEST, number, "a", "x"));
    send_buffer_filter(&batch, keep_odd, NULL);
    cr_assert(put(&batch, KIND_REQUEST, 4, "a", "y"));
    expect_frame(&batch, "REQUEST 1 a: x; REQUESTS 3 a: x y; ");
    send_buffer_rewind(&batch, 1); /* a pack is one message */
    expect_frame(&batch, "REQUESTS 3 a: x y; ");
    send_buffer_acknowledge(&batch, 2);
    cr_assert_null(batch.unacked_first);
    send_buffer_clear(&batch);
}

static bool keep_each(void *, uint8_t, uint64_t)
{
    return true;
}

/* Queues requests whose value is their path, numbered from 1. */
static void put_paths(struct send_buffer *batch, const char *paths)
{
    for (uint64_t i = 0; paths[i] != '\0'; i++) {
        const uint8_t encoded[] = {1, 1, (uint8_t)paths[i], 2, 1, VALUE_STRING};
        const struct span fields = span_of(encoded, sizeof encoded);
        cr_assert(send_buffer_put(batch, &encoded_schema, &fields, KIND_REQUEST, 1 + i,
                                  span_of(&paths[i], 1)));
    }
}

/* Requires a frame with these paths, in which a comma ends each message. */
static void expect_paths(struct send_buffer *batch, const char *expected)
{
    char text[64] = "", *end = text;
    struct reader reader;
    struct message message, first;
    struct request request;
    enum error error;
    zmq_msg_t frame;
    uint64_t number = 1;
    (void)zmq_msg_init(&frame);
    cr_assert_eq(send_buffer_flush(batch, &transport), 1);
    cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
    reader_init(&reader, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame)));
    (void)reader_span(&reader, ENVELOPE_CLIENT_BYTES);
    for (; message_next(&reader, &message, &error); *end++ = ',') {
        bool is_pack = message.kind == KIND_REQUESTS;
        first = message;
        for (uint32_t left = is_pack ? pack_count(&message) : 1; left > 0; left--) {
            cr_assert(!is_pack || pack_next(&message, KIND_REQUEST, &first));
            cr_assert_eq(request_read(&first, &request), ERROR_OK);
            cr_assert(span_equal(request.path, first.body) && first.correlation == number++);
            *end++ = (char)request.path.data[0];
        }
    }
    cr_assert_str_eq(text, expected);
    (void)zmq_msg_close(&frame);
}

Test(send_buffer, requests_to_different_paths_share_a_pack)
{
    struct send_buffer batch;
    send_buffer_init(&batch, SIZE_MAX);
    batch.makes_packs = batch.mixes_paths = true;
    put_paths(&batch, "aaabcca");
    expect_paths(&batch, "aaa,bcca,");
    put_paths(&batch, "abba");
    send_buffer_filter(&batch, keep_each, nullptr);
    expect_paths(&batch, "abba,");
    send_buffer_clear(&batch);
}

Test(send_buffer, a_pack_with_paths_is_taken_apart_for_a_node_that_lacks_them)
{
    struct send_buffer batch, held;
    send_buffer_init(&batch, SIZE_MAX);
    send_buffer_init(&held, SIZE_MAX);
    batch.makes_packs = held.makes_packs = held.mixes_paths = true;
    put_paths(&held, "abba");
    send_buffer_append(&batch, &held);
    expect_paths(&batch, "a,bb,a,");
    send_buffer_clear(&batch);
}

Test(send_buffer, a_pack_has_a_limit_and_grows_with_its_block)
{
    enum { MESSAGES = 60 };
    static char value[2001];
    struct send_buffer batch;
    zmq_msg_t frame;
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    uint64_t number = 64;
    memset(value, 'v', sizeof value - 1);
    send_buffer_init(&batch, SIZE_MAX);
    batch.makes_packs = true;
    for (uint64_t i = 0; i < MESSAGES; i++)
        cr_assert(put(&batch, KIND_REQUEST, number + i, "a", value));
    cr_assert_eq(send_buffer_flush(&batch, &transport), 1);
    (void)zmq_msg_init(&frame);
    cr_assert_geq(zmq_msg_recv(&frame, receiver, ZMQ_DONTWAIT), 0);
    reader_init(&reader, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame)));
    cr_assert_eq(envelope_decode(&reader, CHANNEL_CLIENT, &envelope), ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        cr_assert_eq(message.kind, KIND_REQUESTS);
        cr_assert_eq(message.correlation, number);
        cr_assert_leq(message.body.bytes, 33 * 1024);
        number += pack_count(&message);
    }
    cr_assert_eq(number, 64 + MESSAGES);
    (void)zmq_msg_close(&frame);
    send_buffer_clear(&batch);
}

Test(send_buffer, responses_leave_room_for_calls)
{
    struct send_buffer batch;
    send_buffer_init(&batch, 1000);
    batch.makes_packs = true;
    for (uint64_t i = 0; i < 1000; i++)
        cr_assert(put(&batch, KIND_RESPONSE, 64 + i, "a", "a response"));
    cr_assert(send_buffer_has_space(&batch, 1000));
    cr_assert(put(&batch, KIND_REQUEST, 1, "a", "a request"));
    cr_assert_not(send_buffer_has_space(&batch, 1000));
    send_buffer_clear(&batch);
}
