/* check_roles.h - checks that a session's permissions follow its roles (I15).
 * After a confirmed removal of a role, nothing that needs it is accepted until a command gives
 * it back. A session with the role is not denied. Clients ask a path that needs the role and has
 * no handler.
 * Memory: check_roles_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_ROLES_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_ROLES_H

#include "tests/sim/checkers/check_commands.h"

struct role_ask {
    uint32_t client, visit;
    uint64_t said_ns;
};

struct check_roles {
    const struct check_commands *commands;
    struct role_ask *asks; /* [number - 1] */
    uint32_t count, capacity;
    uint64_t denied, accepted, certain; /* answers; those that could not be otherwise */
};

void check_roles_init(struct check_roles *check, const struct check_commands *commands);
void check_roles_clear(struct check_roles *check);

/* Makes a client send such a request. */
void check_roles_ask(struct check_roles *check, struct world *world, uint32_t client);

#endif
