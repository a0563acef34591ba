/* inbox_watch.c - a periodic sweep costs a message nothing, and also notices the inboxes that have
 * become nearly full without one: after a failover, a restart, a reload or a change of roles. */
#include "mesh/emit/delivery/inbox_watch.h"

#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/sessions/session_table.h"

enum {
    WARNING_PERMILLE = 800,
    REARM_PERMILLE = 600, /* lower, so that an inbox that hovers around 80% is logged once */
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

static void visit_inbox(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    const struct session *session = recipient->session;
    uint64_t permille =
        recipient->inbox.count == 0 ? 0 : inbox_limits_use(emitter, recipient).permille;
    /* Expired messages make way for new ones, so they are no reason for a warning. */
    if (permille >= WARNING_PERMILLE && !inbox_limits_is_dormant(emitter, session)) {
        sweep->work += inbox_limits_expire(emitter, recipient) / ENTRIES_PER_SLOT;
        permille = inbox_limits_use(emitter, recipient).permille;
    }
    bool is_nearly_full = permille >= WARNING_PERMILLE;
    if (permille < REARM_PERMILLE)
        recipient->has_warned = false;
    if (!is_nearly_full && permille <= sweep->fullest_permille)
        return;
    if (inbox_limits_is_dormant(emitter, session)) {
        sweep->dormant += is_nearly_full;
        recipient->has_warned = false;
        return;
    }
    if (permille > sweep->fullest_permille) {
        sweep->fullest_permille = permille;
        sweep->fullest = session->id;
    }
    sweep->nearly_full += is_nearly_full;
    if (is_nearly_full && !recipient->has_warned)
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

static void finish_sweep(struct emitter *emitter)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    uint64_t *counters = emitter->env.context->counters;
    counters[COUNTER_inbox_fullest_permille] = sweep->fullest_permille;
    counters[COUNTER_inboxes_nearly_full] = sweep->nearly_full;
    counters[COUNTER_inboxes_dormant] = sweep->dormant;
    emitter->watch.fullest = sweep->fullest;
    for (uint32_t i = 0; i < sweep->warnings_count; i++)
        log_warning(emitter, sweep->warnings[i].session);
    *sweep = (struct inbox_sweep){0};
}

static deadline_fn continue_sweep;

static void sweep_slice(struct emitter *emitter)
{
    struct inbox_sweep *sweep = &emitter->watch.sweep;
    uint32_t slots = sessions_used(emitter->env.sessions);
    for (sweep->work = 0; sweep->work < SLICE_SLOTS && sweep->slot < slots; sweep->work++) {
        struct recipient *recipient = emitter->recipients[sweep->slot++];
        if (recipient != NULL)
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
                   counters[COUNTER_inboxes_dormant] == 0;
    if (!is_idle && emitter->watch.sweep.slot == 0)
        sweep_slice(emitter);
}

const struct session *inbox_watch_fullest(const struct emitter *emitter)
{
    return sessions_find(emitter->env.sessions, emitter->watch.fullest);
}
