/* check_deletions.h - no node deletes the last copy of a message or subscription that a durable
 * session is still owed (I121). The check runs after each step of a node, so it fails at the faulty
 * one, even if the client never returns or a replica would have brought the item back.
 * Memory: check_deletions_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_DELETIONS_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_CHECK_DELETIONS_H

#include "tests/sim/checkers/devices/losses.h"

void check_deletions_init(struct fleet *fleet);
void check_deletions_clear(struct fleet *fleet);

/* Checks a message whose publisher has received the acknowledgement. Its node has then deleted the
 * routes that it had for it, so each addressee must have it in an inbox or a hint. */
void check_deletions_acknowledged(struct fleet *fleet, const struct entry *entry);

/* Returns why a subscription of the device has no copy left; zeroed if it has one. */
struct loss check_deletions_loss(const struct fleet *fleet, const struct device *device,
                                 uint32_t slot);

#endif
