/* checks.h - the checkers of --emit and --mqtt. Devices call them as things happen. Those named
 * _settle run when a period ends, first on trial until nothing is lacking, and then for the
 * verdict. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECKS_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECKS_H

#include "tests/sim/checkers/devices/scope.h"

/* Bits 28 to 31 of an observer's correlation. */
enum checks_question {
    QUESTION_GRANT = 1,
    QUESTION_VALUES,
    QUESTION_NAMES,
    QUESTION_WATCH,
    QUESTION_CONTROL
};
enum { QUESTION_SHIFT = 28, QUESTION_MASK = (1 << QUESTION_SHIFT) - 1 };

/* check_deliveries.c: delivery, order and duplicates outside groups (I61, I62, I67) */

/* Records who is owed a message that is being sent to this node, or a will if there is none. */
void check_deliveries_sent(struct fleet *fleet, struct entry *entry, uint32_t node);
void check_deliveries_received(struct fleet *fleet, struct device *device,
                               const struct delivery *delivery);
void check_deliveries_settle(struct fleet *fleet);

/* check_groups.c: one member of each group receives a message (I63) */

void check_groups_sent(struct fleet *fleet, struct entry *entry, uint32_t node);
void check_groups_received(struct fleet *fleet, const struct device *device, struct entry *entry,
                           const struct delivery *delivery);

/* Record whose session a node has opened, and which session it has chosen for a message. */
void check_groups_opened(struct fleet *fleet, const struct mesh_notice *notice);
void check_groups_assigned(void *state, struct session_id member, uint64_t group, struct span value,
                           bool is_reassigned);

/* Notes that a device's connection ends, and perhaps its session. */
void check_groups_left(struct fleet *fleet, const struct device *device, bool ends_session);

/* Notes that a device closes the line that it had left open, so its node could not know earlier. */
void check_groups_hung_up(struct fleet *fleet, const struct device *device);

/* Returns whether the message needs no further verdict. */
bool check_groups_settle(struct fleet *fleet, struct entry *entry);
/* Returns whether a level 2 message was assigned to a member whose session has ended since. That
 * member may have received it, so MQTT forbids passing it to another. */
bool check_groups_may_have_left(const struct fleet *fleet, uint32_t slot,
                                const struct entry *entry);

/* check_retained.c: stored values and their replay (I64) */

void check_retained_received(struct fleet *fleet, struct device *device, struct entry *entry,
                             const struct delivery *delivery);
void check_retained_cleared(const struct fleet *fleet, struct device *device, struct span path);
void check_retained_ask(struct fleet *fleet);
void check_retained_heard(struct fleet *fleet, uint32_t observer, const struct message *message);
void check_retained_settle(struct fleet *fleet);

/* check_interest.c: no message travels to a node without a subscriber (I65) */

void check_interest_note(struct fleet *fleet, const struct device *device);
void check_interest_forwarded(void *state, struct world *world, uint32_t node,
                              const struct envelope *envelope, const struct message *message);

/* check_access.c: no delivery without permission (I66) */

/* Grants or revokes a device's access to the secret paths, through any observer. */
void check_access_write(struct fleet *fleet, struct device *device, bool is_granted);
void check_access_heard(struct fleet *fleet, const struct message *message);
void check_access_received(struct fleet *fleet, const struct device *device,
                           const struct entry *entry, const struct delivery *delivery);

/* Returns whether the device may have lacked permission for a message since it was sent. */
bool check_access_may_deny(const struct fleet *fleet, const struct device *device,
                           const struct entry *entry);

/* check_names.c: Session Present, and one connection and session per name (I68, I69) */

/* Returns whether a session that should exist is gone. */
bool check_names_opened(struct fleet *fleet, const struct device *device, bool is_resumed);

/* Check that an unanswered login, a refusal, an error or a disconnect has a cause. */
void check_names_unanswered(struct fleet *fleet, const struct device *device);
void check_names_failed(struct fleet *fleet, const struct device *device, const char *what,
                        unsigned code);
void check_names_watch(struct fleet *fleet, struct device *device);
void check_names_replaced(struct fleet *fleet, const struct device *device);
void check_names_ask(struct fleet *fleet);
void check_names_heard(struct fleet *fleet, const struct message *message);
void check_names_settle(struct fleet *fleet);

/* check_wills.c: a will is published once if it is due, and otherwise never (I70) */

/* Notes an attempt to connect. Returns its will, or NULL. */
const struct entry *check_wills_attempt(struct fleet *fleet, struct device *device);
void check_wills_opened(struct fleet *fleet, const struct device *device, bool is_resumed);
void check_wills_ended(struct fleet *fleet, struct device *device, enum ending ending);
void check_wills_received(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, bool is_repeat);
void check_wills_watch(struct fleet *fleet);
void check_wills_settle(struct fleet *fleet);

#endif
