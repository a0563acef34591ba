/* mailbox.h - an unbounded, lock-free FIFO queue from several threads to one. A sender collects a
 * iteration's messages in a chain and posts it with one atomic operation. It wakes the receiver
 * only if that one is asleep.
 *
 *     sender:    mailbox_add(&chain, &message->mail) .. mailbox_post(&box, &chain)
 *     receiver:  epoll on box.fd, then
 *                do { handle each of mailbox_take(&box) } while (!mailbox_may_sleep(&box))
 *
 * Memory: a message begins with a struct mailbox_item, and belongs to the receiver once posted. */
#ifndef WEFT_DAEMON_BASE_MAILBOX_H
#define WEFT_DAEMON_BASE_MAILBOX_H

#include <stdatomic.h>

struct mailbox_item {
    struct mailbox_item *next;
};

struct mailbox_chain { /* one thread's own, until it is posted */
    struct mailbox_item *newest, *oldest;
};

struct mailbox {
    _Atomic(struct mailbox_item *) newest;
    atomic_bool is_asleep; /* the receiver waits for fd */
    int fd;                /* an eventfd */
};

/* Returns false with errno. mailbox_close frees no messages: take them before. */
bool mailbox_open(struct mailbox *box);
void mailbox_close(struct mailbox *box);

void mailbox_add(struct mailbox_chain *chain, struct mailbox_item *mail);

/* Posts the chain, which is empty afterwards. */
void mailbox_post(struct mailbox *box, struct mailbox_chain *chain);

/* Empties a chain without posting it. Returns its messages as mailbox_take does. */
struct mailbox_item *mailbox_take_chain(struct mailbox_chain *chain);

/* Returns all messages that have come, the oldest first, linked by `next`. NULL: none. */
struct mailbox_item *mailbox_take(struct mailbox *box);

/* Returns whether the receiver may wait for fd; false if more messages have arrived. */
bool mailbox_may_sleep(struct mailbox *box);

#endif
