/* denials.h - what becomes of a message of level 1 or 2 that its session may not read.
 *
 * Normally it passes the session by, or leaves its inbox with MISSED. But if one of a durable
 * session's roles appears in no permission, the denial is in doubt: the role may be misspelled,
 * renamed since the last login, or missing from this node's configuration alone. The inbox then
 * *withholds* the message until the session may read it, or until all its roles are defined.
 *
 * (D1) Withheld messages never keep a readable one from the client. The cursor passes them, and a
 *      full inbox drops them first. A role may be a mere label, so the doubt need never end.
 * (D2) The client does not learn their paths. MISSED names its own selector instead.
 * (D3) Withholding is not replicated. Each connection, on any node, reviews the whole inbox.
 * Memory: none beyond the inbox. */
#ifndef WEFT_MESH_EMIT_DELIVERY_DENIALS_H
#define WEFT_MESH_EMIT_DELIVERY_DENIALS_H

#include "mesh/emit/state.h"

/* Returns whether the session's inbox withholds what the session may not read. */
bool denials_are_in_doubt(const struct emitter *emitter, const struct session *session);

/* Returns whether it also accepts all new messages for subscriptions that it could read before.
 * With grants it does not, because a later grant would reveal what was sent without it. */
bool denials_spare_subscriptions(const struct emitter *emitter, const struct session *session);

/* Returns whether the inbox accepts a new message that the session may not read.
 *   matches  the selectors that match the path; nullptr: unknown */
bool denials_accept(struct emitter *emitter, const struct recipient *recipient, struct span path,
                    const struct selector_node *matches);

enum entry_verdict : uint8_t { ENTRY_SENDABLE, ENTRY_DISCARDED, ENTRY_WITHHELD, ENTRY_WAITING };

/* Decides on the entry at the cursor, which the session may not read. The entry is then settled,
 * or the cursor has passed it, or the whole inbox waits. */
enum entry_verdict denials_review(struct emitter *emitter, struct recipient *recipient);

/* Sends MISSED for a lost message that the session may not read (D2). O(subscriptions). */
void denials_report_missed(struct emitter *emitter, struct recipient *recipient, struct span path);

/* Returns the position of the oldest entry that is or will be withheld; 0: none. Amortized O(1). */
uint64_t denials_find_withheld(const struct emitter *emitter, struct recipient *recipient);

/* Moves the withheld entries behind the readable ones, because the cursor is EMIT_POSITIONS_SPAN
 * beyond the oldest. Returns what the recipient has to wait for. */
enum recipient_wait denials_free_positions(struct emitter *emitter, struct recipient *recipient);

/* Returns whether the inbox withholds the messages of one of its groups. O(subscriptions). */
bool denials_hold_jobs(const struct emitter *emitter, const struct recipient *recipient);

/* Passes the withheld messages of groups to members that can take them now. group_load.h repeats
 * this while the inbox has entries. */
void denials_pass_on(struct emitter *emitter, struct recipient *recipient);

/* Reviews the withheld entries again if the change affects any of them. O(inbox). */
void denials_permissions_changed(struct emitter *emitter, struct recipient *recipient);

#endif
