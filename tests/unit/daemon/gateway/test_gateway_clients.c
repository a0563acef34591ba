/* test_gateway_clients.c - to the core, a link is a connection like any other: with a number of its
 * own, full or writable, and lost once. */
#include "daemon/auth/address_limits.h"
#include "daemon/gateway/gateway_clients.h"
#include "daemon/zmq/router.h"

#include "tests/unit/daemon/fake_core.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { FIRST = 1000, PEERS = 600 };

static struct gateway_clients clients;
static struct io_pool_member threads[3] /* two, and the inline loop */;
static struct address_limits address_limits;
static struct core_input core;
static struct core_link peers[PEERS];

static void begin(void)
{
    fake_core_reset();
    memset(threads, 0, sizeof(threads));
    memset(peers, 0, sizeof(peers));
    memset(&core, 0, sizeof(core));
    cr_assert(mailbox_open(&threads[0].box) && mailbox_open(&threads[1].box));
    cr_assert(gateway_clients_open(&clients, threads, 2, &address_limits, FIRST));
}

static void end(void)
{
    gateway_clients_clear(&clients);
    mailbox_close(&threads[0].box);
    mailbox_close(&threads[1].box);
}

TestSuite(gateway_clients, .init = begin, .fini = end);

static void tell(struct thread_message *signal, enum thread_message_kind kind)
{
    struct mailbox_chain chain = {NULL, NULL};
    signal->kind = kind;
    mailbox_add(&chain, &signal->mail);
    mailbox_post(&clients.inbox, &chain);
}

static void open_peer(struct core_link *peer)
{
    peer->address.v4 =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    peer->transport = MESH_TRANSPORT_WEBSOCKET;
    tell(&peer->opened_or_disconnect, MESSAGE_OPENED);
    while (gateway_clients_drain(&clients, &core))
        continue;
}

static struct link_frame *frame_of(const char *text)
{
    struct link_frame *frame = link_frame_new(strlen(text));
    cr_assert_not_null(frame);
    memcpy(frame->data, text, frame->bytes);
    return frame;
}

static void say(struct core_link *peer, const char *text)
{
    struct link_frame *frame = frame_of(text);
    frame->header.link = peer;
    tell(&frame->header.message, MESSAGE_FRAME);
}

static void reply_with(const struct core_link *peer, uint64_t content)
{
    const struct mesh_output output = {.type = MESH_REPLY,
                                       .channel = CHANNEL_CLIENT,
                                       .connection = peer->number,
                                       .bytes = 10,
                                       .content = content};
    fake_core_writes("answer", 10);
    cr_assert(gateway_clients_reply(&clients, &core, &output));
}

static void reply(const struct core_link *peer)
{
    reply_with(peer, 0);
}

/* Returns how many messages of that kind the web thread was told, and frees the frames. */
static unsigned taken(enum thread_message_kind kind)
{
    unsigned count = 0;
    struct mailbox_item *next;
    (void)gateway_clients_flush(&clients, false);
    for (struct mailbox_item *at = mailbox_take(&threads[0].box); at != NULL; at = next) {
        const struct thread_message *message = (const struct thread_message *)at;
        next = at->next;
        count += message->kind == kind;
        if (message->kind == MESSAGE_FRAME)
            link_frame_free((struct link_frame *)at);
    }
    return count;
}

Test(gateway_clients, each_thread_gets_the_frames_of_its_connections)
{
    peers[1].thread = 1;
    open_peer(&peers[0]);
    open_peer(&peers[1]);
    reply(&peers[1]);
    (void)gateway_clients_flush(&clients, false);
    cr_expect_null(mailbox_take(&threads[0].box));
    struct link_frame *frame = (struct link_frame *)mailbox_take(&threads[1].box);
    cr_assert_not_null(frame);
    cr_expect_eq(frame->header.link, &peers[1]);
    link_frame_free(frame);
}

Test(gateway_clients, numbers_go_down_from_those_of_the_client_port)
{
    cr_expect_not(gateway_clients_has(&clients, FIRST - 1), "none is dealt yet");
    for (unsigned i = 0; i < PEERS; i++)
        open_peer(&peers[i]);
    cr_expect_eq(peers[0].number, FIRST - 1);
    cr_expect(gateway_clients_has(&clients, peers[PEERS - 1].number), "also those below 0");
    cr_expect_not(gateway_clients_has(&clients, FIRST), "the client port's");
    cr_expect_not(gateway_clients_has(&clients, FIRST + 5));
    for (unsigned i = 0; i < PEERS; i++)
        reply(&peers[i]);
    cr_expect_eq(taken(MESSAGE_FRAME), PEERS, "each is found in the grown table");
}

Test(gateway_clients, clients_that_get_the_same_share_its_bytes)
{
    static const uint64_t contents[] = {7, 7, 7, 8, 0, 8};
    struct link_payload *commons[6];
    for (unsigned i = 0; i < 6; i++) {
        open_peer(&peers[i]);
        reply_with(&peers[i], contents[i]);
    }
    (void)gateway_clients_flush(&clients, false);
    struct mailbox_item *at = mailbox_take(&threads[0].box);
    for (unsigned i = 0; i < 6; i++) {
        struct link_frame *frame = (struct link_frame *)at;
        cr_assert_not_null(frame);
        cr_expect_eq(frame->header.link, &peers[i]);
        struct span message = link_frame_websocket_bytes(frame);
        cr_expect(span_equal(message, span_of("\x82\x0a"
                                              "answer\0\0\0",
                                              12)));
        commons[i] = frame->payload;
        at = at->next;
        link_frame_free(frame);
    }
    cr_expect(commons[0] != NULL && commons[1] == commons[0] && commons[2] == commons[0]);
    cr_expect(commons[3] != NULL && commons[5] == commons[3]);
    cr_expect_null(commons[4], "its bytes are its own");
}

Test(gateway_clients, a_frame_comes_with_number_and_address_and_a_loss_comes_last)
{
    open_peer(&peers[0]);
    say(&peers[0], "hello");
    tell(&peers[0].lost_or_forgotten, MESSAGE_LOST);
    while (gateway_clients_drain(&clients, &core))
        continue;
    const struct fake_input *frame = fake_core_last(MESH_FRAME);
    cr_assert_not_null(frame);
    cr_expect_str_eq(frame->text, "hello");
    cr_expect_str_eq(frame->address, "127.0.0.1");
    cr_expect_eq(frame->input.transport, MESH_TRANSPORT_WEBSOCKET);
    cr_expect_eq(frame->input.connection, FIRST - 1);
    const struct fake_input *lost = fake_core_last(MESH_CONNECTION_LOST);
    cr_assert_not_null(lost);
    cr_expect_gt(lost, frame);
    reply(&peers[0]);
    cr_expect_eq(taken(MESSAGE_FORGOTTEN), 1, "then the thread may free it");
    cr_expect_eq(fake_core_counted(COUNTER_sends_refused), 1, "and nothing more is sent there");
}

Test(gateway_clients, a_slow_frame_ends_the_iteration)
{
    open_peer(&peers[0]);
    fake_core_frame_ns = ROUTER_BUDGET_NS;
    say(&peers[0], "first");
    say(&peers[0], "second");
    cr_expect(gateway_clients_drain(&clients, &core), "the second frame is waiting");
    cr_expect_eq(fake_core_told(MESH_FRAME), 1);
    cr_expect_not(gateway_clients_drain(&clients, &core));
    cr_expect_eq(fake_core_told(MESH_FRAME), 2);
}

Test(gateway_clients, a_cookie_comes_with_the_first_frame_alone)
{
    open_peer(&peers[0]);
    open_peer(&peers[1]);
    peers[0].cookie = frame_of("secret");
    peers[1].cookie = frame_of("never used");
    say(&peers[0], "first");
    while (gateway_clients_drain(&clients, &core))
        continue;
    const struct fake_input *frame = fake_core_last(MESH_FRAME);
    cr_assert_not_null(frame);
    cr_expect(span_equal(frame->input.credentials, span_text("secret")));
    (void)taken(MESSAGE_FRAME);
    say(&peers[0], "second");
    tell(&peers[1].lost_or_forgotten, MESSAGE_LOST);
    while (gateway_clients_drain(&clients, &core))
        continue;
    frame = fake_core_last(MESH_FRAME);
    cr_assert_not_null(frame);
    cr_expect_eq(frame->input.credentials.bytes, 0);
}

Test(gateway_clients, a_slow_client_is_full_until_all_is_written)
{
    open_peer(&peers[0]);
    for (int i = 0; i < 4; i++) {
        cr_expect_eq(fake_core_told(MESH_CONNECTION_FULL), 0);
        reply(&peers[0]);
    }
    cr_expect_eq(fake_core_told(MESH_CONNECTION_FULL), 1);
    cr_expect(atomic_load(&peers[0].wants_writable));
    cr_expect_eq(taken(MESSAGE_FRAME), 4);
    tell(&peers[0].writable, MESSAGE_WRITABLE);
    while (gateway_clients_drain(&clients, &core))
        continue;
    cr_expect_eq(fake_core_told(MESH_CONNECTION_WRITABLE), 1);
}

Test(gateway_clients, a_connection_is_cut_once_and_gets_nothing_more)
{
    open_peer(&peers[0]);
    reply(&peers[0]);
    gateway_clients_disconnect(&clients, peers[0].number);
    gateway_clients_disconnect(&clients, peers[0].number);
    reply(&peers[0]);
    say(&peers[0], "late");
    while (gateway_clients_drain(&clients, &core))
        continue;
    cr_expect_eq(fake_core_told(MESH_FRAME), 0);
    cr_expect_eq(taken(MESSAGE_DISCONNECT), 1);
}

Test(gateway_clients, the_inline_loop_exchanges_frames_without_a_mailbox)
{
    static struct mailbox_chain outbox; /* the suite reads it once more at its end */
    struct link_frame *hello = frame_of("hello");
    clients.inline_inbox = &outbox;
    peers[0].thread = 2;
    open_peer(&peers[0]);
    hello->header = (struct link_message){.message = {.kind = MESSAGE_FRAME}, .link = &peers[0]};
    mailbox_add(&outbox, &hello->header.message.mail);
    cr_expect_not(gateway_clients_drain(&clients, &core));
    cr_expect_eq(fake_core_told(MESH_FRAME), 1);
    reply(&peers[0]);
    struct link_frame *frame = (struct link_frame *)gateway_clients_flush(&clients, false);
    cr_assert_not_null(frame);
    cr_expect_eq(frame->header.link, &peers[0]);
    cr_expect_eq(atomic_load(&threads[2].consumed_bytes), sizeof(*frame) + strlen("hello"));
    link_frame_free(frame);
}
