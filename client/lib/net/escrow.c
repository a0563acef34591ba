/* escrow.c - passes sockets across fork() as SCM_RIGHTS messages, whose payload has their numbers.
 *
 * libzmq closes its sockets without notice, and a child may close all descriptors and fork again.
 * A registered number is therefore used only while it still has the same inode. */
#include "client/lib/net/escrow.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"

enum { BATCH_MAX = 253 }; /* the kernel's limit of descriptors in one message */

enum slot_state : uint8_t {
    SLOT_UNUSED,
    SLOT_OPEN,      /* a socket */
    SLOT_DEPOSITED, /* a socket that is also in its context's escrow */
    SLOT_REPLACED,  /* in a child: a placeholder for a socket in the escrow */
    SLOT_CONTEXT,   /* the epoll descriptor of a context that has an escrow */
};

struct slot {
    enum slot_state state;
    int epoll;   /* of a socket */
    int escrow;  /* of a context */
    ino_t inode; /* of the socket or the escrow */
};

struct batch {
    int numbers[BATCH_MAX];
    size_t count;
};

struct control {
    alignas(struct cmsghdr) char bytes[CMSG_SPACE(sizeof(int[BATCH_MAX]))];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* also held during a fork */
static struct slot *slots;
static size_t slots_count, slots_capacity;

static bool has_state(int fd, enum slot_state state)
{
    return fd >= 0 && (size_t)fd < slots_count && slots[fd].state == state;
}

/* Returns 0 if the descriptor is no socket. */
static ino_t inode_of(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

static bool has_escrow(int epoll)
{
    return has_state(epoll, SLOT_CONTEXT) && slots[epoll].inode == inode_of(slots[epoll].escrow);
}

void escrow_add(int fd, int epoll)
{
    const size_t count = (size_t)(fd > epoll ? fd : epoll) + 1;
    const ino_t inode = inode_of(fd);
    (void)pthread_mutex_lock(&lock);
    if (inode != 0 && ARRAY_RESERVE(slots, &slots_capacity, count)) {
        while (slots_count < count)
            slots[slots_count++] = (struct slot){};
        slots[fd] = (struct slot){.state = SLOT_OPEN, .epoll = epoll, .inode = inode};
    }
    (void)pthread_mutex_unlock(&lock);
}

void escrow_remove(int fd)
{
    (void)pthread_mutex_lock(&lock);
    const int epoll = has_state(fd, SLOT_DEPOSITED) ? slots[fd].epoll : ESCROW_NO_CONTEXT;
    if (fd >= 0 && (size_t)fd < slots_count)
        slots[fd].state = SLOT_UNUSED;
    (void)pthread_mutex_unlock(&lock);
    escrow_claim(epoll); /* another thread has just forked, and the escrow would keep it open */
}

static void send_batch(int writer, struct batch *batch)
{
    const size_t bytes = batch->count * sizeof(int);
    struct control control = {};
    struct cmsghdr *header = (void *)control.bytes;
    *header = (struct cmsghdr){
        .cmsg_len = CMSG_LEN(bytes), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), batch->numbers, bytes);
    struct iovec payload = {batch->numbers, bytes};
    const struct msghdr message = {.msg_iov = &payload,
                                   .msg_iovlen = 1,
                                   .msg_control = control.bytes,
                                   .msg_controllen = CMSG_SPACE(bytes)};
    if (bytes > 0 && sendmsg(writer, &message, MSG_NOSIGNAL) > 0)
        for (size_t i = 0; i < batch->count; i++)
            slots[batch->numbers[i]].state = SLOT_DEPOSITED;
    batch->count = 0;
}

/* Creates a context's escrow, and deposits its sockets, of which `first` has the lowest number. */
static void deposit_sockets(int epoll, int first)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return;
    struct batch batch = {};
    for (int fd = first; (size_t)fd < slots_count; fd++) {
        if (has_state(fd, SLOT_OPEN) && slots[fd].epoll == epoll && slots[fd].inode == inode_of(fd))
            batch.numbers[batch.count++] = fd;
        if (batch.count == BATCH_MAX)
            send_batch(ends[1], &batch);
    }
    send_batch(ends[1], &batch);
    (void)close(ends[1]);
    slots[epoll] =
        (struct slot){.state = SLOT_CONTEXT, .escrow = ends[0], .inode = inode_of(ends[0])};
}

void escrow_before_fork(void)
{
    (void)pthread_mutex_lock(&lock);
    for (int fd = 0; (size_t)fd < slots_count; fd++)
        if (has_state(fd, SLOT_OPEN) && slots[fd].epoll != ESCROW_NO_CONTEXT &&
            !has_escrow(slots[fd].epoll) && slots[fd].inode == inode_of(fd))
            deposit_sockets(slots[fd].epoll, fd);
}

void escrow_after_fork_in_parent(void)
{
    (void)pthread_mutex_unlock(&lock);
}

void escrow_after_fork_in_child(void)
{
    /* The numbers stay in use, because their streams will close them. */
    const int placeholder = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    for (int fd = 0; placeholder >= 0 && (size_t)fd < slots_count; fd++) {
        const bool is_deposited = has_state(fd, SLOT_DEPOSITED);
        const bool is_lost = has_state(fd, SLOT_OPEN) && slots[fd].epoll == ESCROW_NO_CONTEXT;
        if ((is_deposited || is_lost) && slots[fd].inode == inode_of(fd) &&
            dup3(placeholder, fd, O_CLOEXEC) >= 0)
            slots[fd].state = is_deposited ? SLOT_REPLACED : SLOT_UNUSED;
    }
    if (placeholder >= 0)
        (void)close(placeholder);
    (void)pthread_mutex_unlock(&lock);
}

/* Takes one message out of an escrow. Returns false if that is empty. A socket for which there is
 * no descriptor is lost, so its client reconnects. */
static bool receive_batch(int escrow)
{
    int numbers[BATCH_MAX], sockets[BATCH_MAX];
    struct control control = {};
    struct iovec payload = {numbers, sizeof numbers};
    struct msghdr message = {.msg_iov = &payload,
                             .msg_iovlen = 1,
                             .msg_control = control.bytes,
                             .msg_controllen = sizeof control.bytes};
    const ssize_t bytes = recvmsg(escrow, &message, MSG_CMSG_CLOEXEC);
    if (bytes <= 0)
        return false;
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    const size_t received = header == nullptr ? 0 : (header->cmsg_len - CMSG_LEN(0)) / sizeof(int);
    if (received > 0)
        memcpy(sockets, CMSG_DATA(header), received * sizeof(int));
    for (size_t i = 0; i < (size_t)bytes / sizeof(int); i++) {
        const int fd = numbers[i];
        if (i < received && has_state(fd, SLOT_REPLACED))
            (void)dup3(sockets[i], fd, O_CLOEXEC);
        if (i < received)
            (void)close(sockets[i]);
        if (has_state(fd, SLOT_REPLACED) || has_state(fd, SLOT_DEPOSITED))
            slots[fd].state = SLOT_OPEN;
    }
    return true;
}

static void close_escrow(int epoll, bool is_claimed)
{
    (void)pthread_mutex_lock(&lock);
    if (has_escrow(epoll)) {
        while (is_claimed && receive_batch(slots[epoll].escrow))
            continue;
        (void)close(slots[epoll].escrow);
        slots[epoll].state = SLOT_UNUSED;
    }
    (void)pthread_mutex_unlock(&lock);
}

void escrow_claim(int epoll)
{
    close_escrow(epoll, true);
}

void escrow_renounce(int epoll)
{
    close_escrow(epoll, false);
}
