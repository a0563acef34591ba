#include "daemon/zmq/router.h"

#include "tests/unit/daemon/world.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

TestSuite(router, .init = world_open, .fini = world_close);

static void reply(uint32_t connection, enum channel channel, const char *text, size_t bytes)
{
    fake_core_writes(text, bytes);
    struct mesh_output output = {
        .type = MESH_REPLY, .channel = channel, .connection = connection, .bytes = bytes};
    cr_assert(router_reply(&world.routers[channel], &world.guard, &world.core, &output));
}

Test(router, a_frame_is_told_with_channel_connection_and_address)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    world_send(client, "hello", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    const struct fake_input *fact = fake_core_last(MESH_FRAME);
    cr_assert_str_eq(fact->text, "hello");
    cr_assert_eq(fact->input.channel, CHANNEL_CLIENT);
    cr_assert_eq(strncmp(fact->address, "127.0.0.1:", 10), 0, "%s", fact->address);
    cr_assert_eq(fake_core_counted(COUNTER_connections_accepted), 1);
    world_hang_up(&client);
}

Test(router, each_channel_has_its_own_connections)
{
    static const enum channel channels[] = {CHANNEL_CLIENT, CHANNEL_GOSSIP, CHANNEL_FORWARD};
    void *peers[3];
    for (unsigned i = 0; i < 3; i++) {
        peers[i] = world_dial(channels[i], NULL);
        world_send(peers[i], "x", 0);
        cr_assert(world_until_told(MESH_FRAME, i + 1));
        cr_assert_eq(fake_core_last(MESH_FRAME)->input.channel, channels[i]);
    }
    for (unsigned i = 0; i < 3; i++)
        world_hang_up(&peers[i]);
}

Test(router, a_reply_reaches_its_connection)
{
    void *one = world_dial(CHANNEL_CLIENT, NULL), *two = world_dial(CHANNEL_CLIENT, NULL);
    world_send(one, "one", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    uint32_t number = fake_core_last(MESH_FRAME)->input.connection;
    world_send(two, "two", 0);
    cr_assert(world_until_told(MESH_FRAME, 2));
    reply(number, CHANNEL_CLIENT, "for one", 7);
    reply(fake_core_last(MESH_FRAME)->input.connection, CHANNEL_CLIENT, "for two", 7);
    cr_assert_str_eq(world_receive(one), "for one");
    cr_assert_str_eq(world_receive(two), "for two");
    world_hang_up(&one);
    world_hang_up(&two);
}

static void reply_content(uint32_t connection, uint64_t content, const char *text)
{
    fake_core_writes(text, 100);
    struct mesh_output output = {.type = MESH_REPLY,
                                 .channel = CHANNEL_CLIENT,
                                 .connection = connection,
                                 .bytes = 100,
                                 .content = content};
    cr_assert(router_reply(&world.routers[CHANNEL_CLIENT], &world.guard, &world.core, &output));
}

/* The core says which frames are the same, and is not asked to write these again. */
Test(router, frames_with_the_same_content_are_written_once)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    world_send(client, "hello", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    uint32_t number = fake_core_last(MESH_FRAME)->input.connection;
    reply_content(number, 1, "first");
    reply_content(number, 1, "not written");
    reply_content(number, 0, "other");
    reply_content(number, 1, "not written");
    reply_content(number, 2, "second");
    reply_content(number, 2, "not written");
    static const char *const expected[] = {"first", "first", "other", "first", "second", "second"};
    for (int i = 0; i < 6; i++)
        cr_assert_str_eq(world_receive(client), expected[i]);
    world_hang_up(&client);
}

Test(router, a_client_that_goes_is_lost_after_its_last_frame)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    int second = 1000;
    zmq_setsockopt(client, ZMQ_LINGER, &second, sizeof(second));
    world_send(client, "first", 0);
    cr_assert(world_until_told(MESH_FRAME, 1)); /* a client that leaves earlier gets no record */
    for (int i = 0; i < 39; i++)
        world_send(client, "frame", 0);
    world_send(client, "last", 0);
    world_hang_up(&client);
    cr_assert(world_until_told(MESH_CONNECTION_LOST, 1));
    cr_assert_eq(fake_core_told(MESH_FRAME), 41);
    cr_assert_str_eq(fake_core_last(MESH_FRAME)->text, "last");
    cr_assert_eq(fake_core_inputs[fake_core_count - 1].input.type, MESH_CONNECTION_LOST);
    cr_assert_eq(fake_core_last(MESH_CONNECTION_LOST)->input.connection,
                 fake_core_last(MESH_FRAME)->input.connection);
    cr_assert_eq(world.guard.connections.numbered, 0);
}

/* Returns the accepted descriptor of the only client that is connected, or -1. */
static int accepted_fd(void)
{
    for (int fd = 3; fd < 1024; fd++) {
        struct sockaddr_in own = {0}, peer = {0};
        socklen_t size = sizeof own, peer_size = sizeof peer;
        if (getsockname(fd, (struct sockaddr *)&own, &size) == 0 && own.sin_family == AF_INET &&
            ntohs(own.sin_port) == world.ports.listen.port &&
            getpeername(fd, (struct sockaddr *)&peer, &peer_size) == 0)
            return fd;
    }
    return -1;
}

static int await_fd(bool is_open)
{
    uint64_t until_ns = 0;
    while ((accepted_fd() >= 0) != is_open && !world_patience_is_over(&until_ns))
        usleep(1000);
    return accepted_fd();
}

static int count_open_fds(void)
{
    int count = 0;
    for (int fd = 0; fd < 1024; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

/* Waits until libzmq's reaper thread has closed the descriptors of a closed socket. */
static void await_open_fds(int count)
{
    uint64_t until_ns = 0;
    while (count_open_fds() != count && !world_patience_is_over(&until_ns))
        usleep(1000);
    cr_assert_eq(count_open_fds(), count);
}

/* The first client's frame is read when the second one already has its descriptor. */
Test(router, a_client_is_heard_whose_descriptor_belonged_to_one_that_went)
{
    int second = 1000, open_fds = count_open_fds();
    void *gone = world_dial(CHANNEL_CLIENT, NULL);
    int fd = await_fd(true);
    zmq_setsockopt(gone, ZMQ_LINGER, &second, sizeof(second));
    world_send(gone, "first", 0);
    world_hang_up(&gone);
    cr_assert_lt(await_fd(false), 0);
    await_open_fds(open_fds);
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    cr_assert_eq(await_fd(true), fd, "the system gives the lowest free one");
    cr_assert(world_until_told(MESH_FRAME, 1));
    uint64_t until_ns = 0;
    while (fake_core_told(MESH_CONNECTION_LOST) == 0 && !world_patience_is_over(&until_ns)) {
        reply(fake_core_last(MESH_FRAME)->input.connection, CHANNEL_CLIENT, "answer", 6);
        world_turn();
    }
    world_send(client, "second", 0);
    cr_assert(world_until_told(MESH_FRAME, 2));
    cr_assert_str_eq(fake_core_last(MESH_FRAME)->text, "second");
    world_hang_up(&client);
}

Test(router, a_peer_that_goes_is_lost_too)
{
    void *peer = world_dial(CHANNEL_FORWARD, NULL);
    world_send(peer, "x", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    world_hang_up(&peer);
    cr_assert(world_until_told(MESH_CONNECTION_LOST, 1));
    cr_assert_eq(fake_core_last(MESH_CONNECTION_LOST)->input.channel, CHANNEL_FORWARD);
}

Test(router, a_client_that_stays_is_not_said_to_be_lost)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    world_send(client, "x", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    world_turn_for(400);
    cr_assert_eq(fake_core_told(MESH_CONNECTION_LOST), 0);
    world_hang_up(&client);
}

Test(router, more_than_one_part_is_dropped_counted_and_cut)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    world_send(client, "one", ZMQ_SNDMORE);
    world_send(client, "two", ZMQ_SNDMORE);
    world_send(client, "three", 0);
    cr_assert(world_until_counted(COUNTER_frames_multipart, 1));
    cr_assert(world_until_told(MESH_CONNECTION_LOST, 1));
    cr_assert_eq(fake_core_told(MESH_FRAME), 0);
    cr_assert_eq(fake_core_counted(COUNTER_connections_cut), 1);
    world_hang_up(&client);
}

Test(router, a_routing_id_of_ones_own_is_dropped_counted_and_cut)
{
    void *client = world_dial(CHANNEL_CLIENT, "it's me");
    world_send(client, "x", 0);
    cr_assert(world_until_counted(COUNTER_frames_routing_id, 1));
    cr_assert(world_until_counted(COUNTER_connections_closed, 1));
    cr_assert_eq(fake_core_told(MESH_FRAME), 0);
    world_hang_up(&client);
}

Test(router, a_routing_id_that_looks_as_if_dealt_is_cut_all_the_same)
{
    void *client = world_socket(ZMQ_DEALER);
    char endpoint[64];
    uint32_t chosen = world.routers[CHANNEL_CLIENT].first + 1000;
    uint8_t id[5] = {0, (uint8_t)(chosen >> 24), (uint8_t)(chosen >> 16), (uint8_t)(chosen >> 8),
                     (uint8_t)chosen};
    zmq_setsockopt(client, ZMQ_ROUTING_ID, id, sizeof(id));
    snprintf(endpoint, sizeof(endpoint), "tcp://127.0.0.1:%u", (unsigned)world.ports.listen.port);
    zmq_connect(client, endpoint);
    world_send(client, "x", 0);
    cr_assert(world_until_counted(COUNTER_frames_routing_id, 1));
    cr_assert(world_until_counted(COUNTER_connections_closed, 1));
    cr_assert_eq(fake_core_told(MESH_FRAME), 0);
    world_hang_up(&client);
}

/* Returns a client that keeps little of what it does not read, and its number. */
static void *dial_slow(uint32_t *number)
{
    int few = 1;
    void *client = world_socket(ZMQ_DEALER);
    char endpoint[64];
    zmq_setsockopt(client, ZMQ_RCVHWM, &few, sizeof(few));
    snprintf(endpoint, sizeof(endpoint), "tcp://127.0.0.1:%u", (unsigned)world.ports.listen.port);
    zmq_connect(client, endpoint);
    world_send(client, "x", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    *number = fake_core_last(MESH_FRAME)->input.connection;
    return client;
}

/* Sends large frames until the connection stays full. Returns how many. */
static unsigned fill_up(uint32_t number)
{
    unsigned sent = 0;
    for (unsigned full = 0, iterations = 0; iterations < 20;
         iterations = full == 0 ? 0 : iterations + 1) {
        full = fake_core_told(MESH_CONNECTION_FULL) - fake_core_told(MESH_CONNECTION_WRITABLE);
        cr_assert_leq(full, 1);
        if (full == 0)
            reply(number, CHANNEL_CLIENT, "big", 60000), sent++;
        else
            world_turn(); /* perhaps only the pipe is full for a moment */
        cr_assert_lt(sent, 20000);
    }
    return sent;
}

Test(router, a_client_that_does_not_read_fills_up_and_goes_on_later)
{
    uint32_t number;
    void *client = dial_slow(&number);
    unsigned sent = fill_up(number), writable = fake_core_told(MESH_CONNECTION_WRITABLE);
    for (unsigned received = 0; received < sent; received++)
        cr_assert_str_eq(world_receive(client), "big", "%u of %u", received, sent);
    cr_assert(world_until_told(MESH_CONNECTION_WRITABLE, writable + 1));
    reply(number, CHANNEL_CLIENT, "again", 6);
    cr_assert_str_eq(world_receive(client), "again");
    world_hang_up(&client);
}

/* The core blocks the queue of a full connection, but a session that ends still says goodbye. */
Test(router, a_client_that_fills_up_hears_the_last_word)
{
    uint32_t number;
    void *client = dial_slow(&number);
    unsigned sent = fill_up(number);
    reply(number, CHANNEL_CLIENT, "goodbye", 7);
    for (unsigned received = 0; received < sent; received++)
        cr_assert_str_eq(world_receive(client), "big", "%u of %u", received, sent);
    cr_assert_str_eq(world_receive(client), "goodbye");
    world_hang_up(&client);
}

Test(router, large_frames_take_turns_by_their_bytes)
{
    enum { FRAMES = 40, BYTES = 512 * 1024, OF_A_TURN = ROUTER_BUDGET_BYTES / BYTES };
    static char bulk[BYTES];
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    int none = 0;
    zmq_setsockopt(client, ZMQ_SNDHWM, &none, sizeof(none));
    for (int i = 0; i < FRAMES; i++)
        cr_assert_eq(zmq_send(client, bulk, sizeof(bulk), 0), BYTES);
    unsigned before = 0;
    while (before < FRAMES) {
        world_turn();
        unsigned now = fake_core_told(MESH_FRAME);
        cr_assert_leq(now - before, OF_A_TURN);
        before = now;
    }
    world_hang_up(&client);
}

Test(router, a_slow_frame_ends_the_iteration)
{
    enum { FRAMES = 4 };
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    fake_core_frame_ns = ROUTER_BUDGET_NS;
    for (int i = 0; i < FRAMES; i++)
        world_send(client, "slow", 0);
    for (unsigned before = 0; before < FRAMES; before = fake_core_told(MESH_FRAME)) {
        world_turn();
        cr_assert_leq(fake_core_told(MESH_FRAME) - before, 1);
    }
    cr_assert(world.routers[CHANNEL_CLIENT].is_ready, "the loop must check for more frames");
    world_hang_up(&client);
}

Test(router, a_reply_to_nobody_is_counted)
{
    reply(12345, CHANNEL_CLIENT, "x", 1);
    cr_assert_eq(fake_core_counted(COUNTER_sends_refused), 1);
}

Test(router, a_flood_takes_turns_of_at_most_the_budget)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    int none = 0;
    zmq_setsockopt(client, ZMQ_SNDHWM, &none, sizeof(none));
    for (int i = 0; i < 2000; i++)
        world_send(client, "x", 0);
    unsigned before = 0;
    while (before < 2000) {
        world_turn();
        unsigned now = fake_core_told(MESH_FRAME);
        cr_assert_leq(now - before, ROUTER_BUDGET);
        before = now;
    }
    world_hang_up(&client);
}
