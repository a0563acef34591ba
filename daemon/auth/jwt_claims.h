/* jwt_claims.h - reads the claims that the `jwt.*` settings name, and checks jwt.require.
 *
 *     realm_access.roles         a dot leads into an object, unless it is part of a claim's name
 *     roles.*                    the keys of an object whose values are true or nonempty objects
 *     authorities.*.authority    a member of each element of a list or object; it may end in .*
 *
 * Memory: results point into the parsed claims. */
#ifndef WEFT_DAEMON_AUTH_JWT_CLAIMS_H
#define WEFT_DAEMON_AUTH_JWT_CLAIMS_H

#include <cjson/cJSON.h>

#include "daemon/config/config.h"
#include "proto/span.h"

enum { JWT_CLAIMS_NUMBER_BYTES = 32, JWT_CLAIMS_SHOWN_BYTES = 65 };

/* Returns the claim at a path without asterisks; NULL: it is missing. */
const cJSON *jwt_claims_find(const cJSON *claims, struct span path);

/* Formats a string, number or boolean claim. Returns NULL for other types, for a missing claim, and
 * for integers beyond 2^53, which could collide. */
const char *jwt_claims_text(const cJSON *claim, char number[JWT_CLAIMS_NUMBER_BYTES]);

/* Formats any claim, or NULL, for the log. */
const char *jwt_claims_show(const cJSON *claim, char shown[JWT_CLAIMS_SHOWN_BYTES]);

/* Receives a value, which is an element of a list or object, or else the whole claim. Returns false
 * if its type is unusable. */
typedef bool jwt_claims_value_fn(void *sink, const cJSON *value, bool is_element);

/* Passes each value at the path to `add`. A missing or null claim has none. Returns false if a
 * value was unusable; the others are still passed. */
bool jwt_claims_each(const cJSON *claims, struct span path, jwt_claims_value_fn *add, void *sink);

/* Returns whether the claims meet one condition of jwt.require. */
bool jwt_claims_meet(const cJSON *claims, struct span condition);

/* Returns the name of a claim or header parameter that marks a refresh or offline token. Returns
 * NULL if there is none, or if a condition in `require` (jwt.require) names such a mark's value. */
const char *jwt_claims_refresh_marker(const cJSON *header, const cJSON *claims,
                                      struct span require);

/* Validates the syntax of jwt.require and jwt.claims. */
bool jwt_claims_validate_settings(const struct config *config, struct config_error *error);

#endif
