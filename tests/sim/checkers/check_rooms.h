/* check_rooms.h - checks that each node knows who is in each room, and that watchers hear of nobody
 * who left but stayed (I49, I50).
 * Clients do what client libraries do: they enter again where their session goes on, remember what
 * they were told, compare each list with it, and hold back who is missing in the list of a node
 * that has just started.
 * A user's data is the number of the client that gave it, and how often it has done so.
 * Memory: check_rooms_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_ROOMS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_ROOMS_H

#include "proto/room.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_ROOMS = 3, CHECK_ROOMS_USERS = 48 };

/* A user as a watcher or the truth has it. */
struct room_person {
    uint32_t name;             /* 0: anonymous */
    struct session_id session; /* of an anonymous one */
    uint32_t sessions;
    uint32_t client, number;   /* the data */
    uint64_t missing_until_ns; /* not in the list of a young node: gone then; 0: in it */
};

struct room_people {
    uint32_t count;
    struct room_person all[CHECK_ROOMS_USERS];
};

/* What a client says of itself in a room. */
struct room_stay {
    bool is_wanted;
    uint32_t number;
    uint64_t entered_ns; /* when its node said so; 0: it is not in the room, or not for sure */
};

/* What a client was told of a room. */
struct room_watch {
    bool has_list, is_listing;
    uint32_t parts;
    struct room_people known, next; /* next: the list that is coming */
};

struct check_rooms {
    const struct faults *faults;
    struct sim_clients *clients;
    struct room_stay (*stays)[CHECK_ROOMS]; /* by client */
    struct room_watch (*watches)[CHECK_ROOMS];
    bool *must_say;     /* in which rooms it is and which it watches, as its node may not know */
    uint64_t *slow_ns;  /* until when what a client hears may be old */
    bool is_strict;     /* nothing disturbs the mesh but what is done on purpose */
    uint64_t strict_ns; /* since when */
    struct room_people told[CHECK_ROOMS]; /* the last answers to ROOM_USERS */
    uint32_t answers;
};

void check_rooms_init(struct check_rooms *check, struct world *world, const struct faults *faults,
                      struct sim_clients *clients);
void check_rooms_clear(struct check_rooms *check);

/* Enters a room, or says other data there; leaves it. */
void check_rooms_enter(struct check_rooms *check, struct world *world, uint32_t client,
                       uint32_t room);
void check_rooms_leave(struct check_rooms *check, struct world *world, uint32_t client,
                       uint32_t room);

/* Says all that its node may not know, and tells who is missing for too long. Call it often. */
void check_rooms_go_on(struct check_rooms *check, struct world *world, uint32_t client);

/* Sets for how many messages at a time the client gives credit; 0: none. */
void check_rooms_take(struct check_rooms *check, struct world *world, uint32_t client,
                      uint32_t messages);

void check_rooms_set_strict(struct check_rooms *check, const struct world *world, bool is_strict);

/* Says which present watcher does not know who is where, or returns NULL. */
const char *check_rooms_lacks(const struct check_rooms *check, const struct world *world);

/* Asks the client's node who is in each room. check->answers counts up; then the comparison. */
void check_rooms_ask(struct check_rooms *check, struct world *world, uint32_t client);
const char *check_rooms_differ(const struct check_rooms *check, const struct world *world);

#endif
