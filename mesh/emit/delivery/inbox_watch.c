/* inbox_watch.c - finds the inboxes that are nearly full. A periodic sweep costs a message nothing,
 * and also notices the inboxes that have become nearly full without one: after a failover, a
 * restart, a reload or a change of roles. */
#include "mesh/emit/delivery/inbox_watch.h"

#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/state.h"
#include "mesh/sessions/session_table.h"

enum {
    WARNING_PERMILLE = 800,
    REARM_PERMILLE = 600, /* lower, so that an inbox that hovers around 80% warns only once */
    /* A visit is a few cache misses, so 100,000 per second take about 1% of the time. */
    SLICE_SLOTS = 1000,
    SLICE_PAUSE_MS = 10,
    ENTRIES_PER_SLOT = 32, /* checking so many for expiry counts as one visit */
};

/* Keeps the sessions that were connected most recently. When a whole fleet has lost its network, a
 * backend that falls behind is therefore logged at once, and not after all the devices. */
static void propose_warning(struct inbox_sweep *sweep, struct inbox_warning warning)
{
    if (sweep->warnings_count < INBOX_WARNINGS_MAX) {
        sweep->warnings[sweep->warnings_count++] = warning;
        return;
    }
    struct inbox_warning *oldest = sweep->warnings;
    for (uint32_t i = 1; i < INBOX_WARNINGS_MAX; i++) {
        if (sweep->warnings[i].offline_ms > oldest->offline_ms)
            oldest = &sweep->warnings[i];
    }
    if (warning.offline_ms < oldest->offline_ms)
        *oldest = warning;
}

static bool is_nearly_full(bool was_nearly_full, uint64_t permille)
{
    return permille >= (was_nearly_full ? REARM_PERMILLE : WARNING_PERMILLE);
}

static uint64_t quota_permille(const struct quota_account *account)
{
    uint64_t quota = account->limits.inbox_bytes;
    return quota == 0 ? 0 : 1000 * account->used[QUOTA_INBOX_BYTES] / quota;
}

/* Expired messages make way for new ones, so they are no reason for a warning. */
static void expire_messages(struct emitter *emitter, struct recipient *recipient)
{
    emitter->watch.sweep.work += inbox_limits_expire(emitter, recipient) / ENTRIES_PER_SLOT;
}

/* The inboxes of dormant sessions count toward the quota, but a tenant that has only such sessions
 * causes no warning. */
static void visit_tenant(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    struct quota_account *account = recipient->session->quota.account;
    if (is_nearly_full(account->is_nearly_full, quota_permille(account)))
        expire_messages(emitter, recipient);
    uint64_t permille = quota_permille(account);
    account->is_nearly_full = is_nearly_full(account->is_nearly_full, permille);
    if (account->is_nearly_full && permille > sweep->tenant_permille &&
        !inbox_limits_is_dormant(emitter, recipient->session)) {
        sweep->tenant_permille = permille;
        sweep->tenant = recipient->session->id;
    }
}

static void visit_inbox(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    const struct session *session = recipient->session;
    uint64_t permille =
        recipient->inbox.count == 0 ? 0 : inbox_limits_use(emitter, recipient).permille;
    if (is_nearly_full(recipient->has_warned, permille) &&
        !inbox_limits_is_dormant(emitter, session)) {
        expire_messages(emitter, recipient);
        permille = inbox_limits_use(emitter, recipient).permille;
    }
    bool is_above = permille >= WARNING_PERMILLE;
    if (permille < REARM_PERMILLE)
        recipient->has_warned = false;
    if (!is_above && !recipient->has_warned && permille <= sweep->fullest_permille)
        return;
    if (inbox_limits_is_dormant(emitter, session)) {
        sweep->dormant += is_above;
        recipient->has_warned = false;
        return;
    }
    if (permille > sweep->fullest_permille) {
        sweep->fullest_permille = permille;
        sweep->fullest = session->id;
    }
    sweep->nearly_full += is_above;
    sweep->warned += recipient->has_warned;
    if (is_above && !recipient->has_warned)
        propose_warning(sweep,
                        (struct inbox_warning){session->id, emit_offline_ms(emitter, session)});
}

static void log_warning(struct emitter *emitter, struct session_id id)
{
    const struct session *session = sessions_find(emitter->env.sessions, id);
    struct recipient *recipient = session == NULL ? NULL : recipient_find(emitter, session);
    if (recipient == NULL)
        return;
    const struct inbox_use use = inbox_limits_use(emitter, recipient);
    if (use.permille < WARNING_PERMILLE)
        return;
    const uint64_t values[4] = {id.instance, id.serial, recipient->inbox.count, use.permille / 10};
    const struct span texts[3] = {session_table_principal(session), span_text(use.limit)};
    client_events_log(emitter->env.sessions, session, NOTICE_INBOX_NEARLY_FULL, values, texts);
    recipient->has_warned = true;
}

static bool is_memory_nearly_full(const struct emitter *emitter)
{
    return is_nearly_full(emitter->watch.is_memory_nearly_full,
                          inbox_limits_memory_permille(emitter));
}

static void finish_sweep(struct emitter *emitter)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    uint64_t *counters = emitter->env.context->counters;
    counters[COUNTER_inbox_fullest_permille] = sweep->fullest_permille;
    counters[COUNTER_inboxes_nearly_full] = sweep->nearly_full;
    counters[COUNTER_inboxes_dormant] = sweep->dormant;
    emitter->watch.fullest = sweep->fullest;
    emitter->watch.tenant = sweep->tenant;
    emitter->watch.is_inbox_nearly_full = sweep->nearly_full > 0 || sweep->warned > 0;
    emitter->watch.is_memory_nearly_full = is_memory_nearly_full(emitter);
    for (uint32_t i = 0; i < sweep->warnings_count; i++)
        log_warning(emitter, sweep->warnings[i].session);
    *sweep = (struct inbox_sweep){0};
}

static deadline_fn continue_sweep;

static void sweep_slice(struct emitter *emitter)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    uint32_t slots = sessions_used(emitter->env.sessions);
    bool has_quotas = emitter->env.context->config->quotas_count > 0;
    bool needs_memory = is_memory_nearly_full(emitter);
    for (sweep->work = 0; sweep->work < SLICE_SLOTS && sweep->slot < slots; sweep->work++) {
        struct recipient *recipient = emitter->recipients.by_slot[sweep->slot++];
        if (recipient == NULL)
            continue;
        if (needs_memory)
            expire_messages(emitter, recipient);
        if (has_quotas)
            visit_tenant(emitter, recipient);
        visit_inbox(emitter, recipient);
    }
    if (sweep->slot < slots)
        emit_wake_in(emitter, EMIT_TIMER_WATCH, continue_sweep, SLICE_PAUSE_MS);
    else
        finish_sweep(emitter);
}

static void continue_sweep(struct deadline *due)
{
    sweep_slice(due->owner);
}

void inbox_watch_start(struct emitter *emitter)
{
    const uint64_t *counters = emitter->env.context->counters;
    bool is_idle = emitter->store.entries == 0 && counters[COUNTER_inbox_fullest_permille] == 0 &&
                   counters[COUNTER_inboxes_dormant] == 0 && !emitter->watch.is_memory_nearly_full;
    if (!is_idle && emitter->watch.sweep.slot == 0)
        sweep_slice(emitter);
}

const struct session *inbox_watch_fullest(const struct emitter *emitter)
{
    return sessions_find(emitter->env.sessions, emitter->watch.fullest);
}

const struct session *inbox_watch_fullest_tenant(const struct emitter *emitter, uint64_t *permille)
{
    const struct session *session = sessions_find(emitter->env.sessions, emitter->watch.tenant);
    const struct quota_account *account = session == NULL ? NULL : session->quota.account;
    *permille = account == NULL ? 0 : quota_permille(account);
    return account != NULL && account->is_nearly_full && *permille >= REARM_PERMILLE ? session
                                                                                     : NULL;
}
