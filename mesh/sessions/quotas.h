/* quotas.h - what each tenant uses on this node, and the quotas that limit it.
 *
 * Every open session is charged to one account. A quota of one of its roles selects the account by
 * principal or by a claim. Without a quota, the account is that of its principal and has no limits;
 * it then only decides who loses first when a limit of the whole node is reached.
 *
 * Quotas refuse what is new. A session that arrives from another node, and whatever exceeds a
 * lowered quota, is counted and stays. So does what its client restores (restoration.h).
 * Memory: an account per tenant in MEMORY_TABLES. */
#ifndef WEFT_MESH_SESSIONS_QUOTAS_H
#define WEFT_MESH_SESSIONS_QUOTAS_H

#include "mesh/base/hashmap.h"
#include "mesh/base/slots.h"
#include "mesh/node/log_limiter.h"
#include "mesh/sessions/sessions.h"

/* The tables of fixed size that all sessions of a node share; see quotas_take_share. */
enum quota_table {
    QUOTA_TABLE_REQUESTS,
    QUOTA_TABLE_SCATTERS,
    QUOTA_TABLE_FETCHES,
    QUOTA_TABLE_WRITES,
    QUOTA_TABLE_REMOVALS,
    QUOTA_TABLE_WATCHERS,
    QUOTA_TABLE_REGISTRATIONS,
    QUOTA_TABLES
};

struct quota_account {
    struct hashmap_key key;
    uint32_t number;
    bool has_quota;
    bool is_nearly_full; /* its inbox_bytes; used by mesh/emit/delivery/inbox_watch.c */
    struct list sessions;
    struct mesh_quota_limits limits;
    uint64_t used[QUOTA_RESOURCES];
    struct session_rate rate;         /* used by rate_limits.c */
    uint32_t allowance[QUOTA_TABLES]; /* entries that it may take before they are counted again */
    enum quota_table refused_table;   /* the last count has refused it these entries .. */
    uint64_t refused_until_ns;        /* .. and is valid until then */
    struct {
        uint64_t number, bytes, largest_bytes;
    } survey; /* used by mesh/emit/delivery/inbox_limits.c */
};

struct quotas {
    struct context *context;
    struct slots accounts;
    struct hashmap by_key;
    struct quota_account fallback;  /* of overdue sessions, and if there is no memory for one */
    uint64_t used[QUOTA_RESOURCES]; /* by all accounts */
    uint64_t reserve_used_bytes;    /* used by subscription_limits.c */
    struct log_limiter logged;
};

void quotas_init(struct quotas *quotas, struct context *context, uint64_t salt);
void quotas_clear(struct quotas *quotas); /* no session may have an account */

/* Moves the session and its usage to the account that its principal, roles and claims select. Call
 * it when the session opens, and when these or the configuration change. */
void quotas_assign(struct quotas *quotas, struct session *session);

/* Removes the session and its usage from its account, if it has one. */
void quotas_release(struct quotas *quotas, struct session *session);

/* Returns NULL if an authenticated login may open a new session. Otherwise counts and logs the
 * refusal, and returns a static message for LIMIT_REACHED. */
const char *quotas_admit_session(struct quotas *quotas, const struct session *login);

/* Sets how much of a resource the session uses. */
static inline void quotas_set_usage(struct quotas *quotas, struct session *session,
                                    enum quota_resource resource, uint64_t amount)
{
    uint64_t change = amount - session->quota.used[resource]; /* a decrease wraps around */
    session->quota.used[resource] = amount;
    session->quota.account->used[resource] += change;
    quotas->used[resource] += change;
}

/* Lowers a reservation by one, if there is any, because the session has restored that much. */
static inline void quotas_use_reserved(struct quotas *quotas, struct session *session,
                                       enum quota_resource reserved)
{
    if (session->quota.used[reserved] > 0)
        quotas_set_usage(quotas, session, reserved, session->quota.used[reserved] - 1);
}

/* Returns whether quotas_take_share could refuse, for callers on a hot path. */
static inline bool quotas_apply(const struct session *session)
{
    return session->quota.account->has_quota;
}

/* The state of a shared table. */
struct quota_share {
    enum quota_table table;
    uint32_t used, max;
    uint32_t (*count_held)(const void *owner, const struct session *session);
    const void *owner;
};

/* Returns whether the session may take `entries` more. A tenant with a quota may do so only while
 * it holds fewer than remain free, so that any number of greedy tenants leave some for the next.
 * O(1) until the table is half full; then up to O(sessions of the tenant). */
bool quotas_take_share(struct context *context, const struct session *session,
                       const struct quota_share *share, uint32_t entries);

/* Returns whether that reason may be logged for the session's tenant: once a minute. All calls
 * without a session count as one tenant. */
bool quotas_may_log(struct quotas *quotas, const struct session *session, struct span why);

/* Counts a call or login that any limit has refused, and logs it with the client. */
void quotas_report_refusal(struct quotas *quotas, const struct session *session, struct span why);

void quotas_check(const struct quotas *quotas);

#endif
