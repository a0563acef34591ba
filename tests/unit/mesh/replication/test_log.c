/* test_log.c - pushes are paced and put together, and skip links with long queues. */
#include <criterion/criterion.h>

#include "mesh/node/context.h"
#include "mesh/queue/scheduler.h"
#include "mesh/replication/log.h"
#include "proto/kind.h"

enum { PEERS = 9, MANY = 19 };

static struct mesh_config config;
static struct context context;
static struct log own;
static uint32_t frames, messages;

static void peers_add(uint64_t first, uint64_t last)
{
    for (uint64_t i = first; i <= last; i++) {
        char address[] = "peer0:1";
        address[4] = (char)('0' + i);
        struct link *link = links_open(context.links, span_text(address));
        links_open_forward(context.links, link, span_text(address));
        links_bind(context.links, link, i);
        cr_assert(links_up(context.links, link->number, CHANNEL_FORWARD));
    }
}

static void set_up(void)
{
    mesh_config_defaults(&config);
    config.cluster = "test";
    config.gossip.members_max = 16;
    context = (struct context){0};
    cr_assert(context_init(&context, &config));
    context.now_ns = UINT64_C(1) << 40;
    timer_wheel_init(context.deadlines, context.now_ns);
    log_init(&own, &context, LOG_OWNERSHIP, (struct deadline){0}, (struct deadline){0}, 4);
    peers_add(1, PEERS);
}

static void tear_down(void)
{
    log_clear(&own);
    context_clear(&context);
}

TestSuite(log, .init = set_up, .fini = tear_down);

/* Pulls everything, and counts forward frames and their messages. */
static void pull(void)
{
    static uint8_t frame[1 << 20];
    struct mesh_output output;
    frames = messages = 0;
    while (scheduler_next(context.outbox, &output)) {
        if (output.type != MESH_SEND)
            continue;
        cr_assert_leq(output.bytes, sizeof frame);
        scheduler_write(context.outbox, frame);
        frames++;
        struct reader reader;
        reader_init(&reader, span_of(frame, output.bytes));
        struct envelope envelope;
        cr_assert_eq(envelope_decode(&reader, CHANNEL_FORWARD, &envelope), ERROR_OK);
        struct message message;
        enum error error;
        while (message_next(&reader, &message, &error))
            messages++;
    }
    arena_clear(&context.scratch);
}

static void after_ms(uint64_t ms)
{
    context.now_ns += ms * 1000000;
    struct deadline *due;
    while ((due = timer_wheel_next_due(context.deadlines, context.now_ns)) != NULL) {
        if (due == &own.push)
            log_push(&own);
    }
    pull();
}

Test(log, pushes_the_first_entry_at_once_to_everybody)
{
    pull();
    log_append(&own, span_text("entry"));
    pull();
    cr_assert_eq(frames, PEERS);
    cr_assert_eq(messages, PEERS);
    cr_assert_eq(context.counters[COUNTER_log_entries_out], PEERS);
}

Test(log, pushes_what_follows_together_half_a_millisecond_a_node_later)
{
    pull();
    log_append(&own, span_text("entry"));
    after_ms(2);
    for (int i = 0; i < 100; i++)
        log_append(&own, span_text("entry"));
    after_ms(2);
    cr_assert_eq(frames, 0);
    after_ms(5);
    cr_assert_eq(messages, PEERS);
    cr_assert_eq(log_head(&own), 101);
    after_ms(1000);
    cr_assert_eq(frames, 0);
}

Test(log, passes_over_a_link_that_is_down_or_backed_up)
{
    pull();
    struct link *link = links_of_instance(context.links, 1);
    cr_assert(links_lost(context.links, link->number, CHANNEL_FORWARD));
    static uint8_t bulk[LOG_BACKLOG_BYTES_MAX + 1];
    link = links_of_instance(context.links, 2);
    cr_assert(links_full(context.links, link->number, CHANNEL_FORWARD));
    struct outgoing message = {.kind = KIND_RESPONSE, .body = span_of(bulk, sizeof bulk)};
    cr_assert_eq(send_queue_send(&link->forward, &message), ERROR_OK);
    pull();
    log_append(&own, span_text("entry"));
    after_ms(2);
    cr_assert_eq(frames, PEERS - 2);
    cr_assert(!log_can_respond(&own, 1));
    cr_assert(!log_can_respond(&own, 2));
    cr_assert(!log_can_respond(&own, 12345));
    cr_assert(log_can_respond(&own, 3));
}

Test(log, answers_a_pull_from_the_ring_or_says_that_nothing_is_missing)
{
    pull();
    for (int i = 0; i < 20000; i++)
        log_append(&own, span_text("entry"));
    after_ms(1000);
    struct log_pull ask = {.writer = context.instance, .stream = LOG_OWNERSHIP, .have = 19990};
    cr_assert(log_serve_pull(&own, &own.ring, 3, 1, &ask));
    pull();
    cr_assert_eq(messages, 1);
    ask.have = 20000;
    cr_assert(log_serve_pull(&own, &own.ring, 3, 1, &ask));
    pull();
    cr_assert_eq(messages, 1);
    ask.have = 10;
    cr_assert(!log_serve_pull(&own, &own.ring, 3, 1, &ask), "below the floor");
    ask.have = 19990;
    ask.cursor = span_text("x");
    cr_assert(!log_serve_pull(&own, &own.ring, 3, 1, &ask), "in the middle of a snapshot");
}

Test(log, announces_a_large_answer_in_an_earlier_frame)
{
    static uint8_t large[40000];
    const struct log_pull ask = {.writer = context.instance, .stream = LOG_OWNERSHIP};
    log_append(&own, span_of(large, sizeof large));
    pull();
    cr_assert(log_serve_pull(&own, &own.ring, 3, 1, &ask));
    pull();
    cr_assert_eq(messages, 2);
    cr_assert_eq(frames, 2);
    cr_assert_eq(links_of_instance(context.links, 3)->forward.frame_bytes_aim,
                 FORWARD_FRAME_BYTES_AIM);
}

Test(log, goes_on_without_memory_for_its_ring)
{
    context.memory.limit[MEMORY_DIRECTORY] = 0;
    log_append(&own, span_text("entry"));
    cr_assert_eq(log_head(&own), 1);
    struct log_pull ask = {.writer = context.instance, .stream = LOG_OWNERSHIP};
    cr_assert(!log_serve_pull(&own, &own.ring, 3, 1, &ask));
    after_ms(10);
    cr_assert_eq(context.counters[COUNTER_log_entries_out], 0);
}

Test(log, compares_often_after_a_change_and_seldom_in_quiet)
{
    for (uint64_t hash = 7; hash < 10; hash++) {
        uint32_t often = 0, seldom = 0;
        for (int i = 0; i < 4; i++)
            often += log_should_compare(&own, hash);
        for (int i = 0; i < 40; i++)
            seldom += log_should_compare(&own, hash);
        cr_assert_eq(often, 4);
        cr_assert_eq(seldom, 10);
    }
}

TestSuite(log_of_topics, .init = set_up, .fini = tear_down);

/* The same log, of topics: it is pushed when the module calls log_flush, and then at once. */
Test(log_of_topics, pushes_when_the_room_says_so)
{
    own.stream = LOG_TOPICS;
    own.is_paced = false;
    pull();
    for (int i = 0; i < 5; i++)
        log_append(&own, span_text("entry"));
    after_ms(100);
    cr_assert_eq(frames, 0);
    log_flush(&own);
    pull();
    cr_assert_eq(frames, PEERS);
    cr_assert_eq(messages, PEERS, "five entries are one message");
    log_flush(&own);
    pull();
    cr_assert_eq(frames, 0);
}

Test(log_of_topics, tells_where_it_stands_to_whom_a_push_passed_over)
{
    own.stream = LOG_TOPICS;
    own.is_paced = false;
    pull();
    static uint8_t large[LOG_BACKLOG_BYTES_MAX * 3 / 4]; /* topics stop at half */
    struct link *full = links_of_instance(context.links, 3);
    cr_assert(links_full(context.links, full->number, CHANNEL_FORWARD));
    struct outgoing other = {.kind = KIND_REQUEST, .body = span_of(large, sizeof large)};
    cr_assert_eq(send_queue_send(&full->forward, &other), ERROR_OK);
    log_append(&own, span_text("entry"));
    log_flush(&own);
    pull();
    cr_assert_eq(frames, PEERS - 1);
    cr_assert(links_writable(context.links, full->number, CHANNEL_FORWARD));
    pull();
    cr_assert_eq(messages, 2, "the other message, and the head that reveals the gap");
    cr_assert_eq(context.counters[COUNTER_log_entries_out], PEERS - 1);
    after_ms(1000);
    cr_assert_eq(frames, 0);
}

static void flush_one(void)
{
    log_append(&own, span_text("entry"));
    log_flush(&own);
    pull();
}

Test(log_of_topics, pushes_lone_updates_together_among_many_nodes)
{
    own.stream = LOG_TOPICS;
    own.is_paced = false;
    peers_add(PEERS + 1, MANY);
    pull();
    flush_one();
    cr_assert_eq(frames, MANY, "the first one does not wait");
    uint32_t sent = 0;
    for (int ms = 0; ms < 100; ms++) {
        flush_one();
        sent += frames;
        after_ms(1);
        sent += frames;
    }
    cr_assert_leq(sent, 11 * MANY, "every 10 ms among 20 nodes");
    cr_assert_geq(sent, 9 * MANY);
    after_ms(50);
    cr_assert_eq(own.pushed, log_head(&own));
}

static void delay_one_entry(void)
{
    own.stream = LOG_TOPICS;
    own.is_paced = false;
    peers_add(PEERS + 1, MANY);
    flush_one();
    flush_one();
    cr_assert_eq(frames, 0);
}

Test(log_of_topics, pushes_a_delayed_entry_before_a_join_empties_the_ring)
{
    delay_one_entry();
    log_empty_ring(&own);
    pull();
    cr_assert_eq(context.counters[COUNTER_log_entries_out], 2 * MANY);
}

Test(log_of_topics, announces_its_head_if_the_ring_has_lost_the_last_entries)
{
    delay_one_entry();
    ring_skip(&own.ring);
    log_flush(&own);
    after_ms(150);
    cr_assert_eq(frames, MANY);
}

Test(log_of_topics, pushes_at_once_what_fills_a_message)
{
    static uint8_t large[4096];
    own.stream = LOG_TOPICS;
    own.is_paced = false;
    peers_add(PEERS + 1, MANY);
    flush_one();
    log_append(&own, span_of(large, sizeof large));
    log_flush(&own);
    pull();
    cr_assert_eq(frames, MANY);
}

Test(log_of_topics, a_node_whose_client_waits_gets_each_entry_once_and_at_once)
{
    own.stream = LOG_TOPICS;
    own.is_paced = false;
    peers_add(PEERS + 1, MANY);
    flush_one();
    uint64_t before = context.counters[COUNTER_log_entries_out];
    for (uint32_t i = 1; i <= 5; i++) {
        log_append(&own, span_text("entry"));
        log_push_to(&own, 3);
        log_push_to(&own, 3);
        log_flush(&own);
        pull();
        cr_assert_eq(frames, 1);
        cr_assert_eq(context.counters[COUNTER_log_entries_out], before + i);
    }
    after_ms(50);
    cr_assert_eq(frames, MANY);
    log_push_to(&own, 3);
    pull();
    cr_assert_eq(frames, 0, "it has all");
}
