/* releases.h - keeps a client from confusing the level 2 deliveries of two copies of its session.
 *
 * An MQTT client knows an unfinished delivery only by its packet identifier, which is the position
 * modulo 65,535. It discards another message with that identifier as a repeat, and some clients
 * pass a message to their program only once a stub has released it. In a partition, each side has a
 * copy of the session that numbers its entries by itself, and the client may alternate between
 * them. Three rules deal with that:
 *
 * - A session that is adopted, or opened while a node is absent, skips some positions, so that the
 *   copies do not count in step. This is the only protection of a redelivery, which must not be
 *   released because it may have arrived.
 * - For one cycle of identifiers, a stub precedes each new message: recipient.c (R4).
 * - After a merge, stubs release the positions that the other copy has left unfinished. Those that
 *   this copy has passed already cannot become entries, and are kept as a range instead.
 *
 * Memory: three numbers in the recipient, which are replicated in its record. */
#ifndef WEFT_MESH_EMIT_DELIVERY_RELEASES_H
#define WEFT_MESH_EMIT_DELIVERY_RELEASES_H

#include "mesh/emit/state.h"

/* How far beyond its first entry an inbox takes over the positions of another copy. It must not
 * span all packet identifiers. */
enum { RELEASES_AHEAD_MAX = 16384 };

/* Makes a stub precede each new level 2 message until every packet identifier has been used. */
void releases_begin_cycle(struct recipient *recipient);

/* Returns whether the session has a subscription of level 2. O(subscriptions). */
bool releases_are_used(const struct recipient *recipient);

/* Skips positions, because another copy may go on with the next ones. It skips none if the inbox
 * has entries and memory is short. O(1) for an empty inbox, otherwise O(skipped). */
void releases_skip_positions(struct emitter *emitter, struct recipient *recipient);

/* Adds the positions from `from` up to `end`, which the inbox has passed, to those that the client
 * is owed stubs for. Of a long range, only the last part is kept. Ignores an invalid range. */
void releases_add_foreign(struct recipient *recipient, uint64_t from, uint64_t end);

/* Sends those stubs once the inbox has no entries among them. False: the queue is full. */
bool releases_send_foreign(struct emitter *emitter, struct recipient *recipient);

/* Handles an acknowledgement, which may confirm those stubs or let them be sent. */
void releases_acknowledge(struct emitter *emitter, struct recipient *recipient,
                          const struct emit_ack *ack);

#endif
