/* test_tcp_stream.c - buffers keep what was not taken, and no copy of the rest. */
#include <criterion/criterion.h>

#include "client/lib/net/transport.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Tells whether the bytes from `first` to before `end` are zero. */
static bool is_wiped(const struct stream_buffer *buffer, size_t first, size_t end)
{
    while (first < end && buffer->data[first] == 0)
        first++;
    return first == end;
}

Test(tcp_stream, keeps_what_was_not_taken_and_no_copy_of_the_rest)
{
    struct stream_buffer buffer = {0};
    cr_assert(tcp_stream_buffer_reserve(&buffer, 100));
    size_t room = buffer.capacity;
    memset(buffer.data, 'a', room);
    buffer.end = room;
    tcp_stream_buffer_consume(&buffer, room - 5);
    cr_assert(is_wiped(&buffer, 0, room - 5));
    cr_assert(tcp_stream_buffer_reserve(&buffer, 100), "moves the rest to the beginning");
    cr_assert_eq(buffer.capacity, room);
    cr_assert_eq(tcp_stream_buffer_used(&buffer), 5);
    cr_assert(is_wiped(&buffer, 5, room));
    cr_assert(tcp_stream_buffer_reserve(&buffer, 10 * room), "moves it to more memory");
    cr_assert_geq(buffer.capacity, 10 * room + 5);
    cr_assert_eq(memcmp(buffer.data + buffer.begin, "aaaaa", 5), 0);
    free(buffer.data);
}

Test(tcp_stream, reads_what_the_peer_sent_before_a_write_failed)
{
    int fds[2];
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    struct tcp_stream stream = {.fd = fds[0], .epoll = -1, .is_open = true};
    cr_assert_eq(write(fds[1], "goodbye", 7), 7);
    close(fds[1]);
    cr_assert(tcp_stream_write(&stream, "a", 1, "b", 1));
    (void)tcp_stream_read(&stream, 0);
    cr_assert_eq(tcp_stream_buffer_used(&stream.in), 7);
    (void)tcp_stream_read(&stream, 0);
    cr_assert(stream.has_ended);
    tcp_stream_close(&stream, 0);
}
