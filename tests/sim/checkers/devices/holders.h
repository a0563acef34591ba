/* holders.h - records which nodes have sequenced, hosted or replicated each value, grant, will and
 * session, and what has lost its last copy. Checkers build their scopes from it.
 * The cores are sampled, so a node that held something only briefly can be missed. That makes a
 * waiver narrower. Losses are exact, because every node is inspected when one ends.
 * Memory: holders_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_HOLDERS_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_HOLDERS_H

#include "tests/sim/workloads/devices/fleet.h"

void holders_init(struct fleet *fleet);
void holders_clear(struct fleet *fleet);

/* Samples all nodes, now or if the last sample is old. */
void holders_sample(struct fleet *fleet);
void holders_poll(struct fleet *fleet);

/* Records the wills that a node hosts as it forwards a frame, which may publish one of them. */
void holders_note_forward(struct fleet *fleet, uint32_t node);

/* Record what the nodes know when a message is sent, and when it is acknowledged. */
void holders_note_sent(struct fleet *fleet, struct entry *entry);
void holders_note_answer(struct fleet *fleet, struct entry *entry);

/* A watcher's callback: records what is lost with the node. */
void holders_on_ending(void *state, struct world *world, uint32_t node);

/* Returns the nodes that have hosted or replicated a session of the device since then. */
uint32_t holders_of_session(const struct fleet *fleet, const struct device *device,
                            uint64_t since_ns);

/* Returns the session of the device's last connection. */
struct session_id holders_last_session(const struct fleet *fleet, const struct device *device);

/* Returns whether the device's node hosts another session for it than the one that it last used. */
bool holders_has_other_session(const struct fleet *fleet, const struct device *device);

/* Returns the nodes that vanished with a copy of it, and have still been silent since then. */
uint32_t holders_vanished(const struct fleet *fleet, const struct device *device,
                          uint64_t since_ns);

/* Returns the nodes that one of `origins` has taken for the sequencer of the message's path. */
uint32_t holders_sequencers(const struct fleet *fleet, const struct entry *entry, uint32_t origins,
                            uint64_t since_ns);

/* Returns the node that sequenced the current value at the message's path, as a bit. */
uint32_t holders_last_sequencer(const struct fleet *fleet, const struct entry *entry);

/* Returns whether that value is newer than any that a node had when the message was first sent. */
bool holders_is_rewritten(const struct fleet *fleet, const struct entry *entry);

/* Returns whether that value is from a file that was unread when the message was answered. */
bool holders_is_restored(const struct fleet *fleet, const struct entry *entry);

/* Returns whether a newer value has ended with its last node since the message was sent. */
bool holders_is_rolled_back(const struct fleet *fleet, const struct entry *entry);

/* Return the nodes that have lacked the device's latest grant record, and those that have
 * suspended all grants, since then. */
uint32_t holders_lacking_grant(const struct fleet *fleet, const struct device *device,
                               uint64_t since_ns);
uint32_t holders_suspending_grants(const struct fleet *fleet, uint64_t since_ns);

#endif
