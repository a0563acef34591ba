/* quotas.c - accounts are found by a salted digest of role and tenant.
 *
 * (Q1) An account other than the fallback exists exactly while it has a session.
 * (Q2) Its usage is the sum over its sessions. */
#include "mesh/sessions/quotas.h"

#include "mesh/sessions/claims.h"
#include "mesh/sessions/client_events.h"
#include "proto/hash.h"

enum {
    /* A tenant's entries are counted once for each such part of a table that it takes. */
    ALLOWANCE_SHARE = 64,
    /* A refusal stands this long per counted item, so that retries cannot keep the node busy. */
    RECOUNT_PAUSE_NS = 500,
    /* Messages name their limit first. Numbers and paths further on must not defeat the limiter. */
    REASON_BYTES = 40,
};

void quotas_init(struct quotas *quotas, struct context *context, uint64_t salt)
{
    *quotas = (struct quotas){.context = context};
    slots_init(&quotas->accounts, &context->memory);
    hashmap_init_trusted(&quotas->by_key, &context->memory, MEMORY_TABLES, salt);
}

void quotas_clear(struct quotas *quotas)
{
    require(quotas->accounts.count == 0);
    slots_clear(&quotas->accounts);
    hashmap_clear(&quotas->by_key);
}

/* Returns the first quota whose role the session has, or else that of the role *, or NULL. */
static const struct mesh_quota *find_quota(const struct quotas *quotas,
                                           const struct session *session)
{
    const struct mesh_config *config = quotas->context->config;
    const struct mesh_quota *of_all = NULL;
    struct span roles = properties_fixed(&session->properties, KEY_ROLES);
    for (uint32_t i = 0; i < config->quotas_count; i++) {
        const struct mesh_quota *quota = &config->quotas[i];
        if (strcmp(quota->role, "*") == 0)
            of_all = quota;
        else if (roles_text_has(roles, span_text(quota->role)))
            return quota;
    }
    return of_all;
}

struct claim_search {
    struct span name;
    uint64_t salt;
    struct hashmap_key key;
    bool is_found;
};

static void match_claim(void *sink, struct span name, struct span value)
{
    struct claim_search *search = sink;
    if (search->is_found || !span_equal(name, search->name))
        return;
    search->is_found = true;
    search->key = hashmap_digest(search->salt, value);
}

/* A session that lacks the claim is limited by its principal, so that it neither escapes the quota
 * nor shares one with strangers. */
static struct hashmap_key compute_key(const struct quotas *quotas, const struct session *session,
                                      const struct mesh_quota *quota)
{
    uint64_t salt = quotas->by_key.salt;
    if (quota != NULL) {
        salt = hashmap_digest(salt, span_text(quota->role)).low;
        struct claim_search search = {.name = span_text(quota->claim), .salt = salt + 1};
        (void)claims_read(NULL, properties_fixed(&session->properties, KEY_CLAIMS), match_claim,
                          &search);
        if (search.is_found)
            return search.key;
    }
    return hashmap_digest(salt, properties_fixed(&session->properties, KEY_PRINCIPAL));
}

static struct quota_account *find_account(const struct quotas *quotas, struct hashmap_key key)
{
    uint32_t number = hashmap_get(&quotas->by_key, key);
    return number == HASHMAP_NONE ? NULL : slots_get(&quotas->accounts, number);
}

static struct quota_account *get_account(struct quotas *quotas, struct hashmap_key key)
{
    struct memory *memory = &quotas->context->memory;
    struct quota_account *account = find_account(quotas, key);
    if (account != NULL)
        return account;
    if (hashmap_reserve(&quotas->by_key, quotas->by_key.count + 1))
        account = memory_new(memory, MEMORY_TABLES, sizeof *account);
    if (account == NULL || !slots_add(&quotas->accounts, account, &account->number)) {
        memory_free(memory, MEMORY_TABLES, account, sizeof *account);
        return &quotas->fallback;
    }
    require(hashmap_put(&quotas->by_key, key, account->number));
    account->key = key;
    return account;
}

void quotas_release(struct quotas *quotas, struct session *session)
{
    struct quota_account *account = session->quota.account;
    if (account == NULL)
        return;
    for (int i = 0; i < QUOTA_RESOURCES; i++) {
        account->used[i] -= session->quota.used[i];
        quotas->used[i] -= session->quota.used[i];
    }
    list_remove(&account->sessions, &session->quota.link);
    session->quota.account = NULL;
    if (account->sessions.count > 0 || account == &quotas->fallback)
        return;
    hashmap_remove(&quotas->by_key, account->key);
    slots_remove(&quotas->accounts, account->number);
    memory_free(&quotas->context->memory, MEMORY_TABLES, account, sizeof *account);
}

void quotas_assign(struct quotas *quotas, struct session *session)
{
    const struct mesh_quota *quota = session->is_overdue ? NULL : find_quota(quotas, session);
    struct quota_account *account = session->is_overdue
                                        ? &quotas->fallback
                                        : get_account(quotas, compute_key(quotas, session, quota));
    if (quota != NULL && account != &quotas->fallback) {
        account->has_quota = true;
        account->limits = quota->limits;
        account->rate.limit.calls = quota->limits.calls;
    }
    if (account == session->quota.account)
        return;
    quotas_release(quotas, session);
    session->quota.account = account;
    list_append(&account->sessions, &session->quota.link);
    for (int i = 0; i < QUOTA_RESOURCES; i++) {
        account->used[i] += session->quota.used[i];
        quotas->used[i] += session->quota.used[i];
    }
}

const char *quotas_admit_session(struct quotas *quotas, const struct session *login)
{
    static const char why[] = "the quota of sessions is used up on this node (quotas); offline "
                              "sessions count until they expire";
    const struct mesh_quota *quota = find_quota(quotas, login);
    if (quota == NULL || quota->limits.sessions == 0)
        return NULL;
    const struct quota_account *account = find_account(quotas, compute_key(quotas, login, quota));
    if (account == NULL ||
        account->sessions.count - (login->quota.account == account) < quota->limits.sessions)
        return NULL;
    count(quotas->context, COUNTER_quota_refusals);
    quotas_report_refusal(quotas, login, span_text(why));
    return why;
}

bool quotas_take_share(struct context *context, const struct session *session,
                       const struct quota_share *share, uint32_t entries)
{
    struct quota_account *account = session->quota.account;
    uint32_t *allowance = &account->allowance[share->table];
    if (!account->has_quota)
        return true;
    bool is_restorable =
        share->table == QUOTA_TABLE_REGISTRATIONS || share->table == QUOTA_TABLE_WATCHERS;
    uint64_t reserved = is_restorable ? account->used[QUOTA_RESERVED_REGISTRATIONS] : 0;
    if (share->used + reserved < share->max / 2 ||
        (is_restorable && session->quota.used[QUOTA_RESERVED_REGISTRATIONS] > 0))
        return true;
    if (*allowance >= entries) {
        *allowance -= entries;
        return true;
    }
    if (account->refused_table != share->table || context->now_ns >= account->refused_until_ns) {
        uint64_t held = 0;
        for (struct list_node *at = account->sessions.first; at != NULL; at = at->next)
            held += share->count_held(share->owner, CONTAINER_OF(at, struct session, quota.link));
        if (share->used + reserved + held + reserved < share->max) {
            *allowance = (share->max - share->used) / ALLOWANCE_SHARE;
            return true;
        }
        account->refused_table = share->table;
        account->refused_until_ns =
            context->now_ns + (held + account->sessions.count) * RECOUNT_PAUSE_NS;
    }
    count(context, COUNTER_quota_refusals);
    return false;
}

bool quotas_may_log(struct quotas *quotas, const struct session *session, struct span why)
{
    struct hashmap_key key = {0};
    if (session != NULL && session->quota.account != NULL)
        key = session->quota.account->key;
    else if (session != NULL)
        key = compute_key(quotas, session, find_quota(quotas, session));
    why.bytes = why.bytes < REASON_BYTES ? why.bytes : REASON_BYTES;
    return log_limiter_admit(&quotas->logged, hash_fnv1a(key.low, why) | 1,
                             quotas->context->now_ns);
}

void quotas_report_refusal(struct quotas *quotas, const struct session *session, struct span why)
{
    count(quotas->context, COUNTER_limit_refusals);
    if (!quotas_may_log(quotas, session, why))
        return;
    const uint64_t values[4] = {session->id.instance, session->id.serial};
    const struct span texts[3] = {properties_fixed(&session->properties, KEY_PRINCIPAL),
                                  properties_fixed(&session->properties, KEY_CLIENT_IP), why};
    client_events_log(CONTAINER_OF(quotas, struct sessions, quotas), session, NOTICE_LIMIT_REACHED,
                      values, texts);
}

void quotas_check(const struct quotas *quotas)
{
    const struct quota_account *account;
    for (uint32_t number = 0; (account = slots_next(&quotas->accounts, &number)) != NULL;) {
        uint64_t used[QUOTA_RESOURCES] = {0};
        require(account->sessions.count > 0); /* Q1 */
        for (struct list_node *at = account->sessions.first; at != NULL; at = at->next) {
            for (int i = 0; i < QUOTA_RESOURCES; i++)
                used[i] += CONTAINER_OF(at, struct session, quota.link)->quota.used[i];
        }
        require(memcmp(used, account->used, sizeof used) == 0); /* Q2 */
    }
}
