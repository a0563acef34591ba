/* copy_window.h - paces the session records that a member gets in bulk, for example after a join.
 *
 *     COPY, COPY, .., and an empty COPY that wants an answer  ->
 *                                                             <-  an empty COPY; the window opens
 *
 * The length of a link's queue cannot do that, because libzmq and the kernel buffer megabytes
 * behind it, and requests would wait for all of them.
 * Memory: in struct node. */
#ifndef WEFT_MESH_FAILOVER_COPY_WINDOW_H
#define WEFT_MESH_FAILOVER_COPY_WINDOW_H

#include "mesh/service_base/peers.h"
#include "proto/message.h"

/* Returns whether the member may get another record. Otherwise requests an acknowledgment, and the
 * caller asks again, which repeats a lost request. */
bool copy_window_admit(const struct peers *peers, uint64_t instance);

/* Accounts for a record that was admitted and sent. */
void copy_window_charge(const struct peers *peers, uint64_t instance, size_t bytes);

/* Handles a COPY that is a request or an acknowledgment. Returns whether the window has opened. */
bool copy_window_receive(const struct peers *peers, struct node *node,
                         const struct message *message);

#endif
