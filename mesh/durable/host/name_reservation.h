/* name_reservation.h - lets the first login with a name do with one barrier instead of two.
 *
 * A login for an unknown name needs a barrier to prove that no member has that name, and all
 * members must know of its session before WELCOME. It cannot register the name ahead of the proof,
 * because an existing session would give way to it. It therefore lists its session's ID with a
 * reservation, which the barrier carries to all members. Logins treat a reservation as the name
 * itself, and hosted sessions ignore it.
 *
 *     this node                                      each member
 *     the reservation, BARRIER                 ->
 *                                              <-    BARRIER_DONE
 *     opens the session, and pushes its name   ->
 *     WELCOME, after the commit
 *
 * If the barrier is incomplete or reveals a rival, the reservation is withdrawn, and a session that
 * is opened later waits for a barrier of its own.
 * Memory: one directory entry per node. */
#ifndef WEFT_MESH_DURABLE_HOST_NAME_RESERVATION_H
#define WEFT_MESH_DURABLE_HOST_NAME_RESERVATION_H

#include "mesh/durable/name_index.h"

/* Reserves the name under that login number, if that can save a barrier. Call it just before the
 * login requests its first one. */
void name_reservation_make(struct durable *durable, struct named_login *login, uint64_t number);

/* Returns whether all members have the login's reservation, and it can stand for a name that would
 * get that number now. */
bool name_reservation_holds(const struct durable *durable, const struct named_login *login,
                            uint64_t number);

/* Removes a reservation after its name has been registered. The session stays listed. */
void name_reservation_fulfill(struct durable *durable, struct named_login *login);

/* Removes the login's reservation and the listing of its session, if it has them. */
void name_reservation_withdraw(struct durable *durable, struct named_login *login);

/* Returns what name_index_find does, but counts the reservations of other nodes as names. */
struct name_holders name_reservation_find_holders(const struct durable *durable,
                                                  const struct named_login *login);

#endif
