/* subscription_limits.c - the limits of the node have a reserve beyond them for small tenants, so
 * that the tenant that has reached one does not keep the others from subscribing. */
#include "mesh/sessions/subscription_limits.h"

#include "mesh/sessions/session_table.h"

enum {
    RESERVE_SHARE = 4, /* a quarter of the limit .. */
    SMALL_SHARE = 64,  /* .. for tenants below this part of it, so at least 16 of them fit */
    /* Tenants share trie nodes and hash tables, so each one's part of the memory is an estimate. */
    SUBSCRIPTION_BYTES = 384,
    SEGMENT_BYTES = 128,
};

static uint64_t estimate_bytes(struct span selector)
{
    uint64_t bytes = SUBSCRIPTION_BYTES + 2 * selector.bytes;
    for (size_t i = 0; i < selector.bytes; i++)
        bytes += selector.data[i] == '/' ? SEGMENT_BYTES : 0;
    return bytes;
}

static bool is_small(uint64_t of_tenant, uint64_t limit)
{
    return of_tenant < limit / SMALL_SHARE;
}

static bool is_within(uint64_t used, uint64_t of_tenant, uint64_t limit)
{
    return used < limit + (of_tenant < limit / SMALL_SHARE ? limit / RESERVE_SHARE : 0);
}

/* Returns the memory that counts toward memory.subscriptions. Peers admit subscriptions at the same
 * time, or with a higher limit, and this node must store them all. That excess must not use up the
 * reserve, so beyond the limit only what the small tenants of this node have added counts. */
static uint64_t counted_bytes(const struct quotas *quotas)
{
    uint64_t used = quotas->context->memory.used[MEMORY_SUBSCRIPTIONS];
    uint64_t most = quotas->context->config->subscription_memory_max + quotas->reserve_used_bytes;
    return used < most ? used : most;
}

/* Records an addition before it is charged to the tenant, or a removal afterwards. */
static void update_reserve(struct quotas *quotas, const struct session *session, uint64_t added,
                           uint64_t removed)
{
    uint64_t limit = quotas->context->config->subscription_memory_max;
    uint64_t *used = &quotas->reserve_used_bytes;
    if (quotas->context->memory.used[MEMORY_SUBSCRIPTIONS] < limit)
        *used = 0;
    else if (is_small(session->quota.account->used[QUOTA_SUBSCRIPTION_BYTES], limit))
        *used = *used + added > removed ? *used + added - removed : 0;
}

static struct shape_owner owner_of(const struct session *session)
{
    return (struct shape_owner){.session = session->id.instance ^ session->id.serial,
                                .tenant = session->quota.account->key.low};
}

const char *subscription_limits_admit(const struct subscription_limits *limits,
                                      const struct session *session, struct span selector,
                                      uint32_t held, size_t held_bytes)
{
    struct context *context = limits->sessions->context;
    const struct quota_account *account = session->quota.account;
    uint64_t of_tenant = account->used[QUOTA_SUBSCRIPTIONS];
    if (held >= SELECTORS_OF_SESSION_MAX ||
        held_bytes + selector.bytes > SELECTOR_BYTES_OF_SESSION_MAX)
        return "too many selectors: the limits are 10,000 and 1 MiB per session";
    if (account->limits.subscriptions != 0 &&
        session->quota.used[QUOTA_RESERVED_SUBSCRIPTIONS] == 0 &&
        of_tenant + account->used[QUOTA_RESERVED_SUBSCRIPTIONS] >= account->limits.subscriptions) {
        count(context, COUNTER_quota_refusals);
        return "the quota of subscriptions is used up on this node (quotas)";
    }
    if (!is_within(limits->count, of_tenant, limits->count_max))
        return "this node has too many subscriptions: the limits are 1,048,576 to values and "
               "2,000,000 to emitted messages; try another node";
    if (!is_within(counted_bytes(&limits->sessions->quotas),
                   account->used[QUOTA_SUBSCRIPTION_BYTES],
                   context->config->subscription_memory_max))
        return "memory.subscriptions is full; remove subscriptions or offline sessions, or raise "
               "it";
    if (!shapes_admit(&limits->shapes, owner_of(session), selector))
        return "too many wildcard shapes: selectors with several `+`, one of them beyond segment "
               "8, may use 32 distinct sets of positions per session, 128 per node; no `+` may lie "
               "beyond segment 64";
    return NULL;
}

bool subscription_limits_add(struct subscription_limits *limits, struct session *session,
                             struct span selector)
{
    struct quotas *quotas = &limits->sessions->quotas;
    const uint64_t *used = session->quota.used;
    if (!shapes_add(&limits->shapes, &quotas->context->memory, owner_of(session), selector))
        return false;
    limits->count++;
    quotas_use_reserved(quotas, session, QUOTA_RESERVED_SUBSCRIPTIONS);
    update_reserve(quotas, session, estimate_bytes(selector), 0);
    quotas_set_usage(quotas, session, QUOTA_SUBSCRIPTIONS, used[QUOTA_SUBSCRIPTIONS] + 1);
    quotas_set_usage(quotas, session, QUOTA_SUBSCRIPTION_BYTES,
                     used[QUOTA_SUBSCRIPTION_BYTES] + estimate_bytes(selector));
    return true;
}

void subscription_limits_remove(struct subscription_limits *limits, struct session *session,
                                struct span selector)
{
    struct quotas *quotas = &limits->sessions->quotas;
    const uint64_t *used = session->quota.used;
    shapes_remove(&limits->shapes, &quotas->context->memory, selector);
    limits->count--;
    quotas_set_usage(quotas, session, QUOTA_SUBSCRIPTIONS, used[QUOTA_SUBSCRIPTIONS] - 1);
    quotas_set_usage(quotas, session, QUOTA_SUBSCRIPTION_BYTES,
                     used[QUOTA_SUBSCRIPTION_BYTES] - estimate_bytes(selector));
    update_reserve(quotas, session, 0, estimate_bytes(selector));
}
