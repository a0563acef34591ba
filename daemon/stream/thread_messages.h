/* thread_messages.h - the messages between the core's thread and the I/O threads. Each kind's
 * struct begins with a struct thread_message.
 * Memory: a message belongs to its receiver once it is posted. Those about a link, a connection or
 * an API request are embedded in it, so that they cannot fail for lack of memory. */
#ifndef WEFT_DAEMON_STREAM_THREAD_MESSAGES_H
#define WEFT_DAEMON_STREAM_THREAD_MESSAGES_H

#include "daemon/base/mailbox.h"

enum thread_message_kind {
    /* About a link; see core_link.h. */
    MESSAGE_FRAME,      /* in both directions */
    MESSAGE_OPENED,     /* to the core */
    MESSAGE_WRITABLE,   /* to the core, which had asked for it: all frames were written */
    MESSAGE_EVENT,      /* to the core: a link_frame with a trace_row; its link may be NULL */
    MESSAGE_LOST,       /* to the core: the thread's last message about the link */
    MESSAGE_DISCONNECT, /* from the core: close after the frames that were sent */
    MESSAGE_FORGOTTEN,  /* from the core: its last message about the link */
    /* From the core; see io_thread.h. */
    MESSAGE_STATS,
    MESSAGE_TOKENS,
    MESSAGE_CERTIFICATE,
    MESSAGE_STOP,
    /* Between I/O threads. */
    MESSAGE_CONNECTION, /* a connection moves to the receiver; see connection.h */
    MESSAGE_API_CALL,   /* these four: see api.c */
    MESSAGE_API_PULL,
    MESSAGE_API_CANCEL,
    MESSAGE_API_RETURN,
};

struct thread_message {
    struct mailbox_item mail;
    enum thread_message_kind kind;
};

#endif
