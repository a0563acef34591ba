#include "daemon/zmq/connection_table.h"
#include "daemon/zmq/guard.h"
#include "daemon/zmq/socket_monitor.h"

#include "tests/unit/daemon/world.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* -- decisions -- */

Test(guard_decisions, the_last_tenth_of_descriptors_is_given_to_nobody)
{
    cr_assert(guard_admits(0, 1000));
    cr_assert(guard_admits(899, 1000));
    cr_assert_not(guard_admits(900, 1000));
    cr_assert_not(guard_admits(5, 0));
}

Test(guard_decisions, no_inspection_of_all_connections_takes_long)
{
    cr_assert_eq(guard_inspection_count(17500, 0, CLOCK_S_NS), 200);
    cr_assert_eq(guard_inspection_count(17500, 17500, CLOCK_MS_NS), 500);
    cr_assert_eq(guard_inspection_count(17500, 3, CLOCK_S_NS), 3);
}

Test(guard_decisions, a_silent_client_has_five_seconds)
{
    cr_assert_not(guard_is_silent(CHANNEL_CLIENT, GUARD_SILENT_NS - 1, false));
    cr_assert(guard_is_silent(CHANNEL_CLIENT, GUARD_SILENT_NS, false));
}

Test(guard_decisions, a_peers_idle_link_is_cut_only_when_descriptors_run_out)
{
    cr_assert_not(guard_is_silent(CHANNEL_FORWARD, 1000 * CLOCK_S_NS, false));
    cr_assert(guard_is_silent(CHANNEL_FORWARD, GUARD_SILENT_NS, true));
    cr_assert_not(guard_is_silent(CHANNEL_GOSSIP, GUARD_SILENT_NS - 1, true));
}

Test(guard_decisions, half_frames_of_all_have_a_limit_and_then_the_largest_go)
{
    const uint64_t mib = UINT64_C(1) << 20;
    cr_assert_not(guard_exceeds_share(2 * mib, 256 * mib, 1000));
    cr_assert(guard_exceeds_share(2 * mib, 256 * mib + 1, 1000));
    cr_assert_not(guard_exceeds_share(mib / 8, 256 * mib + 1, 1000), "less than its share");
}

Test(guard_decisions, four_frames_without_one_delivered_are_endless)
{
    static struct guard guard;
    guard.message_bytes_max = CLIENT_MESSAGE_BYTES_MAX;
    cr_assert_not(guard_is_oversized(&guard, CHANNEL_CLIENT, 4 * CLIENT_FRAME_BYTES_MAX));
    cr_assert(guard_is_oversized(&guard, CHANNEL_CLIENT, 4 * CLIENT_FRAME_BYTES_MAX + 1));
    cr_assert(guard_is_oversized(&guard, CHANNEL_GOSSIP, 4 * GOSSIP_FRAME_BYTES_MAX + 1));
    cr_assert_not(guard_is_oversized(&guard, CHANNEL_FORWARD, 4 * GOSSIP_FRAME_BYTES_MAX + 1));
}

Test(guard_decisions, a_number_is_dealt_only_after_the_first_and_once_a_connection)
{
    cr_assert_not(guard_is_router_assigned(100, 100, 5), "the first is our own");
    cr_assert(guard_is_router_assigned(101, 100, 5));
    cr_assert(guard_is_router_assigned(105, 100, 5));
    cr_assert_not(guard_is_router_assigned(106, 100, 5));
    cr_assert_not(guard_is_router_assigned(99, 100, 5));
    cr_assert(guard_is_router_assigned(2, UINT32_MAX - 1, 5), "it wraps");
    cr_assert_not(guard_is_router_assigned(101, 100, 0));
}

/* -- with sockets -- */

TestSuite(guard, .init = world_open, .fini = world_close);

static bool is_closed_by_peer(int fd)
{
    char byte;
    ssize_t got = recv(fd, &byte, 1, MSG_DONTWAIT);
    return got == 0 || (got < 0 && errno != EAGAIN);
}

/* Five seconds later, without waiting for them. */
static void let_silence_pass(void)
{
    cr_assert(world_until_counted(COUNTER_connections_accepted, 1));
    cr_assert_not_null(world.guard.connections.silent.all.first);
    CONTAINER_OF(world.guard.connections.silent.all.first, struct connection, in_silent.in_all)
        ->accepted_ns -= GUARD_SILENT_NS;
}

/* Reads until the server closes the connection. */
static bool until_closed(int fd)
{
    char bytes[256];
    uint64_t until_ns = 0;
    while (!world_patience_is_over(&until_ns)) {
        world_turn();
        ssize_t got = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
        if (got == 0 || (got < 0 && errno != EAGAIN))
            return true;
    }
    return false;
}

Test(guard, a_connection_that_says_nothing_is_closed)
{
    int fd = world_connect(CHANNEL_CLIENT);
    let_silence_pass();
    cr_assert(until_closed(fd));
    close(fd);
}

Test(guard, a_handshake_without_a_frame_is_cut)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    let_silence_pass();
    cr_assert(world_until_counted(COUNTER_connections_silent, 1));
    cr_assert(world_until_counted(COUNTER_connections_closed, 1));
    cr_assert_eq(fake_core_told(MESH_CONNECTION_LOST), 0, "the core never heard of it");
    world_hang_up(&client);
}

Test(guard, garbage_is_counted_and_nothing_is_told)
{
    int fd = world_connect(CHANNEL_GOSSIP);
    char garbage[80] = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x7f";
    memset(garbage + 10, 'x', sizeof(garbage) - 10);
    cr_assert_gt(send(fd, garbage, sizeof(garbage), MSG_NOSIGNAL), 0);
    cr_assert(world_until_counted(COUNTER_connections_failed, 1));
    cr_assert(until_closed(fd));
    cr_assert_eq(fake_core_told(MESH_FRAME), 0);
    close(fd);
}

/* ZMTP 3.0 by hand: greeting, READY of a DEALER. */
static void shake_hands(int fd)
{
    char greeting[64] = {0}, answer[256];
    memcpy(greeting, "\xff\0\0\0\0\0\0\0\1\x7f\3\0NULL", 16);
    const char ready[] = "\x04\x1c\5READY\x0bSocket-Type\0\0\0\6DEALER";
    cr_assert_eq(send(fd, greeting, sizeof(greeting), 0), 64);
    cr_assert_eq(send(fd, ready, sizeof(ready) - 1, 0), (ssize_t)sizeof(ready) - 1);
    uint64_t until_ns = 0;
    ssize_t got = 0; /* its greeting, and behind it its READY */
    while (got <= 64 && !world_patience_is_over(&until_ns)) {
        world_turn();
        got = recv(fd, answer, sizeof(answer), MSG_DONTWAIT | MSG_PEEK);
    }
    cr_assert_gt(recv(fd, answer, sizeof(answer), MSG_DONTWAIT), 64);
}

#define ENDLESS_BYTES (UINT64_C(400) << 20)

/* Sends parts of one message that never ends, 250 bytes each, as many as the socket takes. */
static uint64_t send_parts(int fd, uint64_t sent_before)
{
    static char parts[252 * 4096];
    for (size_t i = 0; i < sizeof(parts); i += 252) {
        parts[i] = 1; /* short frame, more follow */
        parts[i + 1] = (char)250;
    }
    size_t offset = sent_before % 252;
    ssize_t sent = send(fd, parts + offset, sizeof(parts) - offset, MSG_NOSIGNAL);
    return sent > 0 ? (uint64_t)sent : 0;
}

Test(guard, an_endless_multipart_message_is_cut_and_other_clients_stay)
{
    void *honest = world_dial(CHANNEL_CLIENT, NULL);
    world_send(honest, "x", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    int fd = world_connect(CHANNEL_CLIENT);
    shake_hands(fd);
    cr_assert_eq(send(fd, "\0\1x", 3, 0), 3); /* else a slow machine cuts it for its silence */
    cr_assert(world_until_told(MESH_FRAME, 2));
    fcntl(fd, F_SETFL, O_NONBLOCK);
    uint64_t sent = 0;
    while (sent < ENDLESS_BYTES && !is_closed_by_peer(fd)) {
        sent += send_parts(fd, sent);
        world_turn();
    }
    cr_assert_lt(sent, ENDLESS_BYTES);
    cr_assert_eq(fake_core_counted(COUNTER_connections_cut), 1);
    cr_assert_eq(fake_core_counted(COUNTER_frames_multipart), 1);
    world_send(honest, "still here", 0);
    cr_assert(world_until_told(MESH_FRAME, 3));
    close(fd);
    world_hang_up(&honest);
}

Test(guard, looks_rest_until_the_process_works)
{
    struct guard *guard = &world.guard;
    world_turn();
    cr_assert_eq(guard->inspect_ns, guard->inspected_ns + GUARD_INSPECT_NS, "no timer, no rest");
    sigset_t alarm; /* libzmq's threads block all signals */
    sigemptyset(&alarm);
    sigaddset(&alarm, SIGALRM);
    cr_assert_eq(sigprocmask(SIG_BLOCK, &alarm, NULL), 0);
    process_cpu_timer_open(&guard->cpu_timer);
    world.core.now_ns = guard->inspect_ns;
    guard_inspect(guard, &world.core);
    cr_assert_eq(guard->inspect_ns, guard->inspected_ns + GUARD_INSPECT_IDLE_NS);
    guard_on_cpu_timer(guard);
    cr_assert_eq(guard->inspect_ns, guard->inspected_ns + GUARD_INSPECT_NS);
}

Test(guard, past_nine_tenths_of_the_descriptors_newcomers_are_shut)
{
    world.guard.fds_max = 10; /* all in use by now */
    int fd = world_connect(CHANNEL_CLIENT);
    cr_assert(until_closed(fd));
    cr_assert_geq(fake_core_counted(COUNTER_connections_cut), 1);
    cr_assert_geq(world.guard.rejected, 1);
    cr_assert_eq(world.guard.connections.open, 0);
    world.guard.fds_max = 1024;
    close(fd);
}

Test(guard, who_is_told_to_go_may_hang_up_itself_unless_descriptors_are_few)
{
    cr_assert_not(guard_is_linger_over(GUARD_LINGER_MAX_NS - 1, true, false));
    cr_assert(guard_is_linger_over(GUARD_LINGER_MAX_NS, false, false));
    cr_assert_not(guard_is_linger_over(GUARD_LINGER_MIN_NS - 1, true, true));
    cr_assert(guard_is_linger_over(GUARD_LINGER_MIN_NS, true, true));
    cr_assert_not(guard_is_linger_over(GUARD_LINGER_MIN_NS, false, true),
                  "the last words are still here");
    cr_assert(guard_is_linger_over(GUARD_LINGER_MAX_NS, false, true));
}

Test(guard, a_cut_lets_out_what_was_sent_before)
{
    void *client = world_dial(CHANNEL_CLIENT, NULL);
    world_send(client, "x", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    uint32_t number = fake_core_last(MESH_FRAME)->input.connection;
    struct connection *connection =
        connection_table_find(&world.guard.connections, CHANNEL_CLIENT, number);
    fake_core_writes("goodbye", 7);
    struct mesh_output output = {
        .type = MESH_REPLY, .channel = CHANNEL_CLIENT, .connection = number, .bytes = 7};
    router_reply(&world.routers[CHANNEL_CLIENT], &world.guard, &world.core, &output);
    guard_shut_soon(&world.guard, connection, world.core.now_ns);
    world_send(client, "not heard any more", 0);
    cr_assert_str_eq(world_receive(client), "goodbye");
    cr_assert(world_until_told(MESH_CONNECTION_LOST, 1));
    cr_assert_eq(fake_core_told(MESH_FRAME), 1);
    world_hang_up(&client);
}

/* -- descriptors that another port has reused -- */

TestSuite(guard_reuse, .init = world_open, .fini = world_close);

/* Lets the guard read one event as if it came from the monitor of the client port. */
static void report_client_event(uint16_t event, int fd)
{
    void *context = zmq_ctx_new(), *monitor = world.guard.monitors[CHANNEL_CLIENT];
    void *sender = zmq_socket(context, ZMQ_PAIR), *receiver = zmq_socket(context, ZMQ_PAIR);
    uint8_t bytes[sizeof event + sizeof fd];
    memcpy(bytes, &event, sizeof event);
    memcpy(bytes + sizeof event, &fd, sizeof fd);
    cr_assert(zmq_bind(sender, "inproc://late") == 0 &&
              zmq_connect(receiver, "inproc://late") == 0);
    cr_assert(zmq_send(sender, bytes, sizeof bytes, ZMQ_SNDMORE) > 0);
    cr_assert(zmq_send(sender, "", 0, 0) == 0);
    world.guard.monitors[CHANNEL_CLIENT] = receiver;
    guard_drain(&world.guard, &world.core);
    world.guard.monitors[CHANNEL_CLIENT] = monitor;
    zmq_close(sender);
    zmq_close(receiver);
    zmq_ctx_term(context);
}

Test(guard_reuse, late_events_of_a_client_leave_the_connection_of_a_peer_alone)
{
    world_send(world_dial(CHANNEL_GOSSIP, NULL), "ping", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    const struct connection *peer = connection_table_find(
        &world.guard.connections, CHANNEL_GOSSIP, fake_core_last(MESH_FRAME)->input.connection);
    int fd = peer->fd;
    report_client_event(ZMQ_EVENT_ACCEPTED, fd);
    report_client_event(ZMQ_EVENT_DISCONNECTED, fd);
    cr_assert_eq(fake_core_counted(COUNTER_connections_closed), 1);
    cr_assert(connection_table_at(&world.guard.connections, fd) == peer && peer->check_ns == 0);
}

/* -- a port with several I/O threads, whose listener reports late -- */

TestSuite(guard_threads, .init = world_open_threads, .fini = world_close);

Test(guard_threads, a_connection_that_ends_before_it_is_reported_leaves_no_record)
{
    int reused = world_connect(CHANNEL_GOSSIP); /* another socket has the descriptor by now */
    cr_assert(world_until_counted(COUNTER_connections_accepted, 1));
    report_client_event(ZMQ_EVENT_DISCONNECTED, reused);
    report_client_event(ZMQ_EVENT_ACCEPTED, reused);
    cr_assert_null(connection_table_at(&world.guard.connections, reused));
    cr_assert_eq(fake_core_counted(COUNTER_connections_closed), 1);
    report_client_event(ZMQ_EVENT_ACCEPTED, reused);
    cr_assert_not_null(connection_table_at(&world.guard.connections, reused), "a later one stays");
    close(reused);
}

Test(guard_threads, only_an_unreported_connection_of_the_port_is_awaited)
{
    const struct accept_order *order = &world.guard.orders[CHANNEL_CLIENT];
    struct socket_monitor_event event;
    uint64_t until_ns = 0;
    int client = world_connect(CHANNEL_CLIENT);
    while (!socket_monitor_next(world.guard.monitors[CHANNEL_CLIENT], &event))
        cr_assert_not(world_patience_is_over(&until_ns));
    cr_assert(accept_order_is_outstanding(order, event.value));
    cr_assert_not(accept_order_is_outstanding(order, client));
    cr_assert_not(accept_order_is_outstanding(order, -1));
    cr_assert_not(accept_order_is_outstanding(&world.guard.orders[CHANNEL_GOSSIP], event.value));
    report_client_event(event.event, event.value);
    cr_assert_not(accept_order_is_outstanding(order, event.value));
    close(client);
}

Test(guard_threads, a_failed_handshake_is_not_blamed_on_a_client_that_leaves_meanwhile)
{
    world_send(world_dial(CHANNEL_CLIENT, NULL), "hello", 0);
    cr_assert(world_until_told(MESH_FRAME, 1));
    const struct connection *client = connection_table_find(
        &world.guard.connections, CHANNEL_CLIENT, fake_core_last(MESH_FRAME)->input.connection);
    report_client_event(ZMQ_EVENT_HANDSHAKE_FAILED_AUTH, 400);
    report_client_event(ZMQ_EVENT_DISCONNECTED, client->fd);
    cr_assert_eq(world.guard.failed[CHANNEL_CLIENT], 1);
}
