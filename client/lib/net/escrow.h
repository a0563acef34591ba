/* escrow.h - keeps forked children from holding their parent's connections open.
 *
 * While a child has a copy of a socket, the node does not notice that the parent has died. So each
 * child replaces its copies with an unconnected socket. It may still be a daemon that wants to
 * continue the connections, however. Before a fork, the sockets of each context are therefore sent
 * into a Unix socket, the escrow, and the process that claims the context takes them out. If that
 * is the parent, nothing remains in the child.
 *
 * A context is identified by its epoll descriptor. All functions are thread-safe. Without memory or
 * descriptors, a socket is inherited as usual.
 * Memory: one table for the process, indexed by descriptor, which is never freed. */
#ifndef WEFT_CLIENT_LIB_NET_ESCROW_H
#define WEFT_CLIENT_LIB_NET_ESCROW_H

enum { ESCROW_NO_CONTEXT = -1 }; /* for a socket of libzmq, which no child can continue */

/* Registers a socket, and unregisters it before it is closed. */
void escrow_add(int fd, int epoll);
void escrow_remove(int fd);

/* The handlers for pthread_atfork. */
void escrow_before_fork(void);
void escrow_after_fork_in_parent(void);
void escrow_after_fork_in_child(void);

/* Empties a context's escrow for all processes, and restores the sockets that this one lacks. */
void escrow_claim(int epoll);

/* Leaves a context's escrow to the other processes. */
void escrow_renounce(int epoll);

#endif
