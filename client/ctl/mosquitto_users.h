/* mosquitto_users.h - reads a mosquitto password file for `weftctl migrate`.
 * Memory: the conversion's. */
#ifndef WEFT_CLIENT_CTL_MOSQUITTO_USERS_H
#define WEFT_CLIENT_CTL_MOSQUITTO_USERS_H

#include "client/ctl/conversion.h"

struct mosquitto_users {
    struct mosquitto_user {
        const char *name, *hash;
        unsigned line;
    } * rows; /* sorted by name */
    size_t count;
};

/* Parses the text in place. Lines that a node would refuse are reported and left out. */
struct mosquitto_users mosquitto_users_parse(struct conversion *conversion, const char *file,
                                             char *text);

bool mosquitto_users_contain(const struct mosquitto_users *users, const char *name);

/* Returns their lines for a node's users file. */
const char *mosquitto_users_format(struct conversion *conversion,
                                   const struct mosquitto_users *users);

#endif
