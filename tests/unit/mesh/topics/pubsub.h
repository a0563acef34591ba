/* pubsub.h - lets tests publish and subscribe in a cluster of three nodes, and shows what each
 * subscriber was told.
 * Memory: the cluster's. */
#ifndef WEFT_TESTS_UNIT_MESH_PUBSUB_H
#define WEFT_TESTS_UNIT_MESH_PUBSUB_H

#include "proto/topic_entry.h"
#include "tests/unit/mesh/cluster.h"

/* Starts three nodes and waits until they are ready. Call cluster_begin first, with their
 * configurations. */
void pubsub_open(void);

/* Starts a crashed node as a new instance that joins through `seed`, and lets no time pass. */
void pubsub_relaunch(uint32_t node, uint32_t seed);

/* Waits until the node is ready, for a minute at most. Returns how many milliseconds that took. */
uint64_t pubsub_await_ready(uint32_t node);

/* Ends every cluster_hold from one node to another, and delivers the frames that have waited. */
void pubsub_release(uint32_t from, uint32_t to);

/* Send SET or REMOVE, and return what TOPIC said. */
struct topic_result pubsub_set(uint32_t client, const char *path, const char *value);
struct topic_result pubsub_set_as(uint32_t client, const struct topic_set *set, const char *value);
struct topic_result pubsub_remove(uint32_t client, const char *selector);

/* Publishes a message. */
struct topic_result pubsub_publish(uint32_t client, const char *path, const char *value);

/* Sets that many topics at node 0: prefix/0000/suffix and so on. */
void pubsub_fill(const char *prefix, const char *suffix, unsigned count);

/* Send SUBSCRIBE or UNSUBSCRIBE. Return ERROR_OK for DONE, or the ERROR's code. */
enum error pubsub_subscribe(uint32_t client, const char *selector);
size_t pubsub_subscribe_late(uint32_t client, const char *selector); /* does not wait */
enum error pubsub_unsubscribe(uint32_t client, const char *selector);

/* Returns the index-th UPDATE or UNSUBSCRIBED that the client was sent since cluster_forget. False:
 * there are not so many. */
struct pubsub_event {
    bool is_end;
    char path[64], value[64];
    struct topic_update update;
    struct unsubscribed ended;
};
bool pubsub_event(uint32_t client, size_t index, struct pubsub_event *event);
size_t pubsub_event_count(uint32_t client);

/* Sends FETCH. Returns how many topics the selector matches at that client's node; *value is the
 * first one's. */
uint32_t pubsub_fetch(uint32_t client, const char *selector, char value[64]);

/* Returns a path that this node (0..2) sequences while all `alive` ones (bits) live; each `n` gives
 * another one. */
const char *pubsub_path_of(uint32_t node, unsigned alive, unsigned n);

/* Whether these nodes (bits) have the same topics, by their STATUS; `client` asks them. */
bool pubsub_is_same(uint32_t client, unsigned nodes);

#endif
