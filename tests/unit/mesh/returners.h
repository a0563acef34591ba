/* returners.h - clients that keep their session's id, token and epoch, and come back at any node;
 * on cluster.h.
 * Memory: static; texts live until the next call. */
#ifndef WEFT_TESTS_UNIT_MESH_RETURNERS_H
#define WEFT_TESTS_UNIT_MESH_RETURNERS_H

#include "proto/session_record.h"
#include "tests/unit/mesh/cluster.h"

enum { RETURNER_RECONNECT_MS = 20000 };

struct returner {
    uint32_t connection;
    struct session_id session;
    uint8_t token[TOKEN_BYTES];
    uint32_t epoch;
    uint32_t unseen_epochs; /* how often returners_move expects it to have been handed over */
    uint64_t received_seq;  /* what it says in HELLO */
};

extern bool returners_take_any_node; /* what they say in HELLO from now on */

/* Starts so many nodes that know each other, with copies on so many members. */
void returners_cluster(uint32_t nodes, uint32_t copies);

/* Opens a session that can move, with the property `desk`. */
struct returner returners_open(uint32_t node, const char *desk);

/* Says HELLO at a node, over a new connection. returners_answer returns ERROR_OK after WELCOME,
 * NOT_READY before any answer, else the code of REFUSED; it learns the epoch. */
void returners_hello(struct returner *returner, uint32_t node);
enum error returners_answer(struct returner *returner);

/* Sends the frame by which the client stays. Returns whether it was answered. */
bool returners_stay(const struct returner *returner);

/* Does all three, and requires that the session goes on there. */
void returners_move(struct returner *returner, uint32_t node);

/* Returns a property of the session, as its own node says through `asker`; NULL: no such session,
 * or no such property. */
const char *returners_property(uint32_t asker, const struct returner *returner, const char *key);

/* Has `asker` change the session: roles to add and to remove, "" for none. */
void returners_change_roles(uint32_t asker, const struct returner *returner, const char *add,
                            const char *remove);
void returners_set_property(uint32_t asker, const struct returner *returner, const char *key,
                            const char *value);
void returners_close(uint32_t asker, const struct returner *returner);

/* Returns how many open sessions the node has. */
uint64_t returners_hosted(uint32_t node);

#endif
