/* role_limits.h - parses the settings `limits`, `quotas` and `topics.quotas`:
 *
 *     {"partner": {"calls_per_second": 1000, "bytes_per_second": "4MiB", "inbox_messages": 50000}}
 *     {"member": {"per": "claim.team", "sessions": 100, "inbox_bytes": "64MiB"}}
 *     teams/+=64MiB,logs=1GiB
 *
 * The first matching quota applies, but many tools sort the keys of an object. So `quotas` can also
 * be a list: [{"role": "member", "sessions": 100}].
 * Memory: a struct of fixed size. The core's list points into it, so it must not be copied. */
#ifndef WEFT_DAEMON_CONFIG_ROLE_LIMITS_H
#define WEFT_DAEMON_CONFIG_ROLE_LIMITS_H

#include "mesh/mesh_config.h"
#include "proto/client.h"
#include "proto/selector.h"

enum {
    ROLE_LIMITS_MAX = 64, /* roles; as many as permissions may name */
    ROLE_LIMITS_BYTES = 16 * 1024,
    ROLE_LIMITS_CALLS_MAX = 10000000, /* a second; more than any node can do */
    ROLE_LIMITS_BYTES_MAX = 1024 * 1024 * 1024,
};

struct role_limits {
    char text[ROLE_LIMITS_BYTES]; /* JSON without blanks, to print and to compare */
    bool are_quotas;
    uint32_t count;
    struct role_limit {
        char role[ROLE_BYTES_MAX + 1];
        bool has_calls, has_bytes; /* an unset limit takes the default */
        struct mesh_rate rate;
        bool has_inbox; /* it sets one of these: */
        struct mesh_inbox_limits inbox;
        char claim[SELECTOR_VARIABLE_NAME_BYTES_MAX + 1];
        struct mesh_quota_limits quota;
    } given[ROLE_LIMITS_MAX];
    struct mesh_quota quotas[ROLE_LIMITS_MAX];    /* for the core */
    struct mesh_role_rate rates[ROLE_LIMITS_MAX]; /* for the core */
    uint32_t rates_count;
    struct mesh_role_inbox inboxes[ROLE_LIMITS_MAX]; /* for the core */
};

/* Parses the text. On an error, returns false and changes nothing. `errmsg` then names the role,
 * but not the key. */
bool role_limits_read(struct role_limits *limits, bool are_quotas, const char *text,
                      char errmsg[MESH_CONFIG_ERRMSG_BYTES]);

/* Parses `topics.quotas`; the rules point into the text. *count is the number of valid entries,
 * after which an invalid one follows if it returns false. */
bool role_limits_parse_prefixes(const char *text,
                                struct mesh_prefix_quota rules[MESH_PREFIX_QUOTAS_MAX],
                                uint32_t *count);

/* Fills in `quotas`, `inboxes` and `rates`, using the defaults for unset rates. */
void role_limits_complete(struct role_limits *limits, struct mesh_rate defaults);

#endif
