/* inbox_limits.c - admits messages to inboxes, and drops or evicts them at the limits.
 *
 * At memory.inboxes, the largest inboxes of the largest tenants count as full, while all others
 * still grow. At EVICTING_QUARTERS, the largest also lose stored messages to make space for that
 * growth. A survey of all inboxes finds the largest, so nothing is kept sorted while memory lasts.
 *
 * (B1) memory.inboxes never refuses a message for an empty inbox.
 * (B2) It costs a subscriber that keeps up nothing, unless such subscribers hold most of it.
 * (B3) An inbox above a lowered limit stops growing, but is not cut down to that limit. */
#include "mesh/emit/delivery/inbox_limits.h"

#include "mesh/emit/delivery/denials.h"
#include "mesh/emit/delivery/losses.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/recovery/hints.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/session_table.h"

enum {
    /* A subscriber keeps up if it acknowledges within this time. Telegraf takes 10 s. */
    LAG_MS = 15000,
    /* A scan is not repeated for this long per inbox or entry that it has visited, which limits
     * scanning to a few percent of the time. */
    SCAN_PAUSE_NS = 2000,
    SURVEY_ENTRIES_MAX = 200000, /* checked for expiry in one survey: a few milliseconds */
    /* Evicting more than one message needs saves surveys, but loses messages early. */
    EVICTED_SHARE = 64, /* of memory.inboxes */
    EVICTED_BYTES_MAX = 4 * 1024 * 1024,
    EVICTION_ROUNDS_MAX = 4, /* each needs a survey; the next message continues */
    /* What costs one unit of outbox_charge in a scan for expiry, and in a survey. */
    POSITIONS_PER_WORK = 8,
    SLOTS_PER_WORK = 2,
};

/* The thresholds of the policy, in quarters of the quantity that each group names. */
enum {
    /* Of memory.inboxes: */
    LOCAL_FLOOR_QUARTERS = 1,   /* local sessions get this, however much the replicas take */
    MODEST_TENANT_QUARTERS = 1, /* a tenant below this is spared .. */
    MODEST_LOCAL_QUARTERS = 2,  /* .. while all local sessions hold less than this .. */
    REPLICAS_FIT_QUARTERS = 6,  /* .. and the node, with its replicas, less than this */
    TIGHT_QUARTERS = 3,         /* see inbox_limits_is_tight */
    EVICTING_QUARTERS = 5,      /* refusing new messages was not enough, so stored ones go */
    /* Of what local sessions hold: above this, those that keep up are no longer spared (B2). */
    PROMPT_SPARED_QUARTERS = 2,
    /* Of the largest inbox or tenant: those of a similar size share the loss with it. */
    AMONG_LARGEST_QUARTERS = 3,
    /* Of an inbox: one round of evictions leaves this, because another is the largest by then. */
    EVICTION_KEEPS_QUARTERS = 3,
    /* Of a tenant's quota: the limit for subscribers that keep up, so that its offline devices do
     * not stop its own live traffic. */
    PROMPT_QUOTA_QUARTERS = 5,
};

/* Returns that many quarters. Even numbers are computed as halves, which rounds less. */
static inline uint64_t quarters_of(uint64_t whole, unsigned quarters)
{
    unsigned rest = quarters % 4;
    return whole * (quarters / 4) + (rest == 2 ? whole / 2 : whole / 4 * rest);
}

/* As survey.largest_bytes: an eviction found no inbox, so none is tried before the next survey. */
#define NOBODY_LOSES UINT64_MAX

enum inbox_limit { LIMIT_NONE, LIMIT_MESSAGES, LIMIT_BYTES, LIMIT_SPAN, LIMIT_QUOTA, LIMIT_NODE };

static const char *const limit_names[] = {
    [LIMIT_MESSAGES] = "sessions.inbox_messages",
    [LIMIT_BYTES] = "sessions.inbox_bytes",
    [LIMIT_SPAN] = "unacknowledged",
    [LIMIT_QUOTA] = "quotas",
    [LIMIT_NODE] = "memory.inboxes",
};

static const struct mesh_config *config_of(const struct emitter *emitter)
{
    return emitter->env.context->config;
}

static const char *name_limit(const struct session *session, enum inbox_limit limit)
{
    if (limit == LIMIT_MESSAGES && session->inbox_limits.messages != 0)
        return "limits.inbox_messages";
    if (limit == LIMIT_BYTES && session->inbox_limits.bytes != 0)
        return "limits.inbox_bytes";
    return limit_names[limit];
}

static bool is_shared_limit(enum inbox_limit limit)
{
    return limit == LIMIT_QUOTA || limit == LIMIT_NODE;
}

/* Raises the limits to what the inbox holds (B3). */
static struct mesh_inbox_limits raise_limits(struct mesh_inbox_limits max,
                                             const struct inbox *inbox)
{
    if (inbox->count - inbox->stubs > max.messages)
        max.messages = inbox->count - inbox->stubs;
    if (inbox->bytes > max.bytes)
        max.bytes = inbox->bytes < INT32_MAX ? (uint32_t)inbox->bytes : INT32_MAX;
    if (max.messages > SETTING_INBOX_MESSAGES_MAX) /* the inbox may have come from a peer */
        max.messages = SETTING_INBOX_MESSAGES_MAX;
    return max;
}

bool inbox_limits_is_dormant(const struct emitter *emitter, const struct session *session)
{
    return emit_offline_ms(emitter, session) > inbox_limits_of(emitter, session).dormant_ms;
}

static void log_drop(struct emitter *emitter, const struct recipient *recipient, struct span name)
{
    const struct session *session = recipient->session;
    bool is_new = session->is_durable && hints_may_log_inbox(emitter, session->id);
    if (!quotas_may_log(&emitter->env.sessions->quotas, session, name) && !is_new)
        return;
    const uint64_t values[4] = {session->id.instance, session->id.serial, recipient->inbox.count};
    const struct span texts[3] = {session_table_principal(session), name};
    client_events_log(emitter->env.sessions, session, NOTICE_INBOX_FULL, values, texts);
}

static void report_drop(struct emitter *emitter, const struct recipient *recipient,
                        enum inbox_limit limit, uint32_t messages)
{
    struct context *context = emitter->env.context;
    const struct session *session = recipient->session;
    struct span name = span_text(name_limit(session, limit));
    context->counters[COUNTER_emit_dropped_inbox] += messages;
    if (!is_shared_limit(limit) && inbox_limits_is_dormant(emitter, session))
        context->counters[COUNTER_emit_dropped_dormant] += messages;
    if (limit == LIMIT_QUOTA)
        context->counters[COUNTER_quota_refusals] += messages;
    if (messages > 0)
        log_drop(emitter, recipient, name);
}

void inbox_limits_count_drop(struct emitter *emitter, const struct recipient *recipient,
                             struct span path)
{
    report_drop(emitter, recipient, LIMIT_NODE, 1);
    client_events_dropped(
        emitter->env.sessions, recipient->session,
        (struct drop){.reason = DROP_INBOX_FULL, .path = path, .limit = limit_names[LIMIT_NODE]});
}

static bool may_read(const struct emitter *emitter, const struct recipient *recipient,
                     const struct emit_message *message)
{
    return recipient_may_read(emitter, recipient, emit_message_path(message), message->is_event);
}

/* Reports a dropped message to the client, now or when it returns. */
static void report_missed(struct emitter *emitter, struct recipient *recipient,
                          const struct emit_message *message)
{
    losses_note_drop(emitter, recipient, emit_message_path(message));
    if (!may_read(emitter, recipient, message))
        denials_report_missed(emitter, recipient, emit_message_path(message));
    else if (!recipient->session->is_durable || sessions_is_attached(recipient->session))
        recipient_report_missed(emitter, recipient, emit_message_path(message), false);
}

/* Does the same, and traces it. */
static void report_message(struct emitter *emitter, struct recipient *recipient,
                           enum inbox_limit limit, const struct emit_message *message)
{
    if (message == NULL)
        return;
    report_missed(emitter, recipient, message);
    client_events_dropped(emitter->env.sessions, recipient->session,
                          (struct drop){.reason = DROP_INBOX_FULL,
                                        .path = emit_message_path(message),
                                        .limit = name_limit(recipient->session, limit)});
}

/* -- making space in one inbox -- */

/* Returns whether the entry can leave its position. A connected client counts what it was sent
 * toward its window, and any client remembers the position of a level 2 message until its stub. */
static bool is_removable(const struct recipient *recipient, const struct inbox_entry *entry)
{
    const struct session *session = recipient->session;
    if (entry == NULL || entry->is_reassigned)
        return false;
    return !entry->was_sent || (entry->level == EMIT_AT_LEAST_ONCE && session->is_durable &&
                                !sessions_is_attached(session));
}

/* Returns the position of the oldest entry that was never sent, or `next`. Amortized O(1). */
static uint64_t find_unsent(struct inbox *inbox)
{
    if (inbox->unsent < inbox->first)
        inbox->unsent = inbox->first;
    for (; inbox->unsent < inbox->next; inbox->unsent++) {
        const struct inbox_entry *entry = inbox_at(inbox, inbox->unsent);
        if (entry != NULL && !entry->was_sent && !entry->is_reassigned)
            break;
    }
    return inbox->unsent;
}

/* Discards the expired entries; shortly after a full scan, only those at the front. Returns how
 * many positions it has visited. */
static uint64_t discard_expired(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    uint64_t now_ns = emit_now_ns(emitter);
    if (inbox->expires_ns == 0 || inbox->expires_ns > now_ns)
        return 0;
    bool is_full_scan = now_ns >= recipient->next_scan_ns;
    uint64_t from = find_unsent(inbox), at = from;
    if (is_full_scan) {
        inbox->expires_ns = 0;
        recipient->next_scan_ns = now_ns + (inbox->next - from) * SCAN_PAUSE_NS;
    }
    for (; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || entry->was_sent)
            continue;
        if (emit_message_is_expired(entry->message, now_ns)) {
            recipient_note_drop(emitter, recipient, DROP_EXPIRED,
                                emit_message_path(entry->message));
            recipient_settle(emitter, recipient, at);
            count(emitter->env.context, COUNTER_emit_expired);
        } else if (is_full_scan) {
            inbox_note_expiry(inbox, entry->message);
        } else {
            break;
        }
    }
    outbox_charge(emitter->env.context->outbox, (uint32_t)(at - from) / POSITIONS_PER_WORK);
    return at - from;
}

uint64_t inbox_limits_expire(struct emitter *emitter, struct recipient *recipient)
{
    return recipient_is_frozen(recipient) ? 0 : discard_expired(emitter, recipient);
}

void inbox_limits_discard_denied(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    uint64_t at = recipient->unchecked > inbox->first ? recipient->unchecked : inbox->first;
    for (recipient->unchecked = 0; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || entry->message == NULL || entry->was_sent || entry->group != 0 ||
            may_read(emitter, recipient, entry->message) ||
            denials_accept(emitter, recipient, emit_message_path(entry->message), nullptr))
            continue;
        count(emitter->env.context, COUNTER_emit_denied);
        recipient_note_drop(emitter, recipient, DROP_NOT_PERMITTED,
                            emit_message_path(entry->message));
        recipient_settle(emitter, recipient, at);
    }
}

/* Returns whether the inbox has so many gaps that closing them costs little per message. */
static bool is_sparse(const struct inbox *inbox, struct mesh_inbox_limits limits)
{
    uint64_t max = raise_limits(limits, inbox).messages;
    return inbox->next - inbox->first >=
           max + (max < EMIT_POSITIONS_SPAN ? max : EMIT_POSITIONS_SPAN);
}

/* Moves all entries to consecutive new positions, if they can move. One old entry would otherwise
 * keep the positions of all that have expired or were dropped behind it in use. */
static void compact_inbox(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox *inbox = &recipient->inbox;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        if (inbox_at(inbox, at) != NULL && !is_removable(recipient, inbox_at(inbox, at)))
            return;
    }
    for (uint32_t left = inbox->count; left > 0; left--) {
        const struct inbox_entry *first = inbox_at(inbox, inbox->first);
        if (first == NULL)
            return;
        struct inbox_entry moved = *first;
        moved.was_sent = false; /* not at its new position */
        if (moved.message != NULL)
            recipient_append(emitter, recipient, &moved);
        recipient_settle(emitter, recipient, inbox->first);
    }
}

static void drop_entry(struct emitter *emitter, struct recipient *recipient, enum inbox_limit limit,
                       uint64_t position)
{
    const struct inbox_entry *entry = inbox_at(&recipient->inbox, position);
    require(entry != NULL);
    report_message(emitter, recipient, limit, entry->message);
    if (is_removable(recipient, entry))
        recipient_settle(emitter, recipient, position);
    else
        recipient_drop_message(emitter, recipient, position);
}

/* Returns the position of the oldest sent entry that still has its message; 0: none. Amortized
 * O(1). */
static uint64_t find_sent(struct inbox *inbox)
{
    if (inbox->released < inbox->first)
        inbox->released = inbox->first;
    for (uint64_t end = find_unsent(inbox); inbox->released < end; inbox->released++) {
        const struct inbox_entry *entry = inbox_at(inbox, inbox->released);
        if (entry != NULL && entry->message != NULL && entry->was_sent && !entry->is_reassigned)
            return inbox->released;
    }
    return 0;
}

/* Drops the oldest message that can go. Returns false if there is none. A window can cover the
 * whole inbox, and would then leave no space for new messages. So while most are in flight, the
 * oldest of those becomes a stub: it keeps its position, but cannot be sent again. */
static bool drop_oldest(struct emitter *emitter, struct recipient *recipient,
                        enum inbox_limit limit)
{
    struct inbox *inbox = &recipient->inbox;
    uint64_t at = find_unsent(inbox), sent = find_sent(inbox);
    bool is_mostly_sent =
        at == inbox->next || 2 * (inbox->count - inbox->in_flight) < inbox->count - inbox->stubs;
    if (sent != 0 && (is_mostly_sent || is_removable(recipient, inbox_at(inbox, sent))))
        at = sent;
    if (at == inbox->next)
        return false;
    drop_entry(emitter, recipient, limit, at);
    return true;
}

/* Drops the oldest withheld message (denials.h). Returns false if there is none. */
static bool drop_withheld(struct emitter *emitter, struct recipient *recipient,
                          enum inbox_limit limit, bool spares_groups)
{
    uint64_t at = denials_find_withheld(emitter, recipient);
    const struct inbox_entry *entry = inbox_at(&recipient->inbox, at);
    if (entry == nullptr || limit == LIMIT_SPAN || (spares_groups && entry->group != 0))
        return false;
    report_drop(emitter, recipient, limit, 1);
    report_message(emitter, recipient, limit, entry->message);
    recipient_settle(emitter, recipient, at);
    count(emitter->env.context, COUNTER_emit_evicted);
    return true;
}

/* -- memory.inboxes -- */

/* The window has its own limit, spare blocks are reused, and superseded orphans are about to go. */
static uint64_t used_bytes(const struct emitter *emitter)
{
    uint64_t used = emitter->env.context->memory.used[MEMORY_INBOXES];
    uint64_t others = emitter->store.pool.spare_bytes + emitter->window.bytes +
                      emitter->hints.bytes + emitter->hints.replica_bytes +
                      emitter->superseded.bytes +
                      emitter->window.entries.count * sizeof(struct window_entry);
    return used > others ? used - others : 0;
}

/* Returns what the inboxes of this node's own sessions hold, without replicas. */
static uint64_t local_bytes(const struct emitter *emitter)
{
    return emitter->env.sessions->quotas.used[QUOTA_INBOX_BYTES];
}

/* Returns whether that much memory is in use. Replicas count, but only their hosts can reduce them,
 * so local sessions always get LOCAL_FLOOR_QUARTERS. Otherwise a large tenant on another node
 * would cost the small ones here all their messages. */
static bool has_reached(const struct emitter *emitter, uint64_t bytes)
{
    return local_bytes(emitter) >=
               quarters_of(config_of(emitter)->inbox_memory_max, LOCAL_FLOOR_QUARTERS) &&
           used_bytes(emitter) >= bytes;
}

bool inbox_limits_is_tight(const struct emitter *emitter)
{
    return has_reached(emitter, quarters_of(config_of(emitter)->inbox_memory_max, TIGHT_QUARTERS));
}

uint64_t inbox_limits_memory_permille(const struct emitter *emitter)
{
    uint64_t max = config_of(emitter)->inbox_memory_max;
    return has_reached(emitter, 0) ? 1000 * used_bytes(emitter) / max : 0;
}

static bool keeps_up(const struct emitter *emitter, const struct recipient *recipient)
{
    return sessions_is_attached(recipient->session) &&
           (recipient->inbox.first > recipient->timed_position || recipient->inbox.count == 0 ||
            emit_now_ns(emitter) - recipient->timed_ns < LAG_MS * MS_NS);
}

static bool is_ranked(const struct emitter *emitter, const struct recipient *recipient)
{
    return recipient != NULL && recipient->inbox.bytes > 0 &&
           !(emitter->survey.spares_prompt && keeps_up(emitter, recipient));
}

/* Adds an inbox to the survey's figures of its tenant. One that is being handed over cannot lose
 * messages, but still counts for its tenant, or a small tenant would seem the largest meanwhile. */
static void survey_inbox(struct emitter *emitter, const struct recipient *recipient)
{
    struct quota_account *account = recipient->session->quota.account;
    uint64_t bytes = inbox_cost(&recipient->inbox);
    if (account->survey.number != emitter->survey.number) {
        account->survey.number = emitter->survey.number;
        account->survey.bytes = account->survey.largest_bytes = 0;
    }
    account->survey.bytes += bytes;
    if (bytes > account->survey.largest_bytes && !recipient_is_frozen(recipient))
        account->survey.largest_bytes = bytes;
    if (account->survey.bytes > emitter->survey.largest_bytes)
        emitter->survey.largest_bytes = account->survey.bytes;
}

/* Discards expired messages, and finds the largest tenant and the largest inbox of each. */
static void survey_inboxes(struct emitter *emitter)
{
    uint32_t slots = sessions_used(emitter->env.sessions);
    uint64_t visited = 0, prompt_bytes = 0;
    for (uint32_t slot = 0; slot < slots; slot++) {
        struct recipient *recipient = emitter->recipients.by_slot[slot];
        if (recipient == NULL || recipient->inbox.count == 0 || recipient_is_frozen(recipient))
            continue;
        if (visited < SURVEY_ENTRIES_MAX)
            visited += discard_expired(emitter, recipient);
        if (keeps_up(emitter, recipient))
            prompt_bytes += inbox_cost(&recipient->inbox);
    }
    emitter->survey.spares_prompt =
        prompt_bytes <= quarters_of(local_bytes(emitter), PROMPT_SPARED_QUARTERS);
    emitter->survey.number++;
    emitter->survey.largest_bytes = 0;
    emitter->survey.next_ns = emit_now_ns(emitter) + (uint64_t)slots * SCAN_PAUSE_NS;
    for (uint32_t slot = 0; slot < slots; slot++) {
        if (is_ranked(emitter, emitter->recipients.by_slot[slot]))
            survey_inbox(emitter, emitter->recipients.by_slot[slot]);
    }
    outbox_charge(emitter->env.context->outbox, slots / SLOTS_PER_WORK);
}

/* Returns whether a modest tenant may seem the largest only because most of the memory holds
 * replicas, whose tenants are not known. It is spared while more replicas would still fit. */
static bool is_outweighed_by_replicas(const struct emitter *emitter,
                                      const struct quota_account *account)
{
    uint64_t max = config_of(emitter)->inbox_memory_max;
    return account->used[QUOTA_INBOX_BYTES] < quarters_of(max, MODEST_TENANT_QUARTERS) &&
           local_bytes(emitter) < quarters_of(max, MODEST_LOCAL_QUARTERS) &&
           used_bytes(emitter) < quarters_of(max, REPLICAS_FIT_QUARTERS);
}

/* Returns whether both the inbox and its tenant are nearly as large as the largest. */
static bool is_among_largest(const struct emitter *emitter, const struct recipient *recipient)
{
    if (!is_ranked(emitter, recipient) || recipient_is_frozen(recipient))
        return false;
    const struct quota_account *account = recipient->session->quota.account;
    return account->survey.number == emitter->survey.number &&
           !is_outweighed_by_replicas(emitter, account) &&
           account->survey.bytes >=
               quarters_of(emitter->survey.largest_bytes, AMONG_LARGEST_QUARTERS) &&
           inbox_cost(&recipient->inbox) >=
               quarters_of(account->survey.largest_bytes, AMONG_LARGEST_QUARTERS);
}

/* Evicts a part of an inbox, from the end that sessions.inbox_overflow names. */
static void evict_from(struct emitter *emitter, struct recipient *recipient, uint64_t target_bytes)
{
    struct inbox *inbox = &recipient->inbox;
    uint64_t first = inbox->first, span = inbox->next - first;
    uint64_t kept = quarters_of(inbox_cost(inbox), EVICTION_KEEPS_QUARTERS);
    uint32_t evicted = 0;
    for (uint64_t i = 0; i < span && inbox_cost(inbox) > kept && has_reached(emitter, target_bytes);
         i++) {
        uint64_t at = first + (config_of(emitter)->inbox_drops_oldest ? i : span - 1 - i);
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || entry->message == NULL || entry->is_reassigned)
            continue;
        drop_entry(emitter, recipient, LIMIT_NODE, at);
        evicted++;
    }
    emitter->env.context->counters[COUNTER_emit_evicted] += evicted;
    outbox_charge(emitter->env.context->outbox, evicted);
    report_drop(emitter, recipient, LIMIT_NODE, evicted);
}

/* Frees somewhat more than `bytes`. */
static void evict_largest(struct emitter *emitter, uint64_t bytes)
{
    uint64_t extra = config_of(emitter)->inbox_memory_max / EVICTED_SHARE;
    uint64_t wanted = bytes + (extra < EVICTED_BYTES_MAX ? extra : EVICTED_BYTES_MAX);
    uint64_t target = used_bytes(emitter) > wanted ? used_bytes(emitter) - wanted : 0;
    for (int round = 0; round < EVICTION_ROUNDS_MAX && has_reached(emitter, target) &&
                        emitter->survey.largest_bytes != NOBODY_LOSES;
         round++) {
        bool has_found = false;
        survey_inboxes(emitter);
        for (uint32_t slot = 0;
             slot < sessions_used(emitter->env.sessions) && has_reached(emitter, target); slot++) {
            if (!is_among_largest(emitter, emitter->recipients.by_slot[slot]))
                continue;
            evict_from(emitter, emitter->recipients.by_slot[slot], target);
            has_found = true;
        }
        if (!has_found)
            emitter->survey.largest_bytes = NOBODY_LOSES;
    }
}

/* -- admission -- */

/* Returns how many entries count toward the limit of messages. */
static uint32_t count_messages(const struct emitter *emitter, const struct inbox *inbox)
{
    return inbox->count - (config_of(emitter)->inbox_drops_oldest ? inbox->stubs : 0);
}

static inline enum inbox_limit find_own_limit(const struct emitter *emitter,
                                              const struct inbox *inbox,
                                              struct mesh_inbox_limits max, size_t bytes)
{
    uint64_t span = inbox->next - inbox->first;
    if (span >= max.messages) {
        if (span >= (uint64_t)raise_limits(max, inbox).messages + EMIT_POSITIONS_SPAN)
            return LIMIT_SPAN;
        if (count_messages(emitter, inbox) >= max.messages)
            return LIMIT_MESSAGES;
    }
    return inbox->bytes + bytes > max.bytes ? LIMIT_BYTES : LIMIT_NONE;
}

struct inbox_use inbox_limits_use(const struct emitter *emitter, const struct recipient *recipient)
{
    const struct session *session = recipient->session;
    const struct mesh_inbox_limits max = inbox_limits_of(emitter, session);
    uint64_t of_messages =
        UINT64_C(1000) * count_messages(emitter, &recipient->inbox) / max.messages;
    uint64_t of_bytes = 1000 * recipient->inbox.bytes / max.bytes;
    if (of_bytes > of_messages)
        return (struct inbox_use){of_bytes, name_limit(session, LIMIT_BYTES)};
    return (struct inbox_use){of_messages, name_limit(session, LIMIT_MESSAGES)};
}

static bool exceeds_quota(const struct emitter *emitter, const struct recipient *recipient,
                          size_t bytes)
{
    const struct quota_account *account = recipient->session->quota.account;
    uint64_t quota = account->limits.inbox_bytes;
    uint64_t needed = account->used[QUOTA_INBOX_BYTES] + bytes + INBOX_MESSAGE_COST;
    return quota != 0 && needed > quota &&
           (needed > quarters_of(quota, PROMPT_QUOTA_QUARTERS) || !keeps_up(emitter, recipient));
}

/* Makes what space it can without a loss to this inbox. Returns the limit that remains. */
static enum inbox_limit make_space(struct emitter *emitter, struct recipient *recipient,
                                   struct mesh_inbox_limits own, size_t bytes)
{
    uint64_t max = config_of(emitter)->inbox_memory_max;
    if (find_own_limit(emitter, &recipient->inbox, own, bytes) != LIMIT_NONE) {
        (void)discard_expired(emitter, recipient);
        if (is_sparse(&recipient->inbox, own))
            compact_inbox(emitter, recipient);
        enum inbox_limit limit = find_own_limit(emitter, &recipient->inbox, own, bytes);
        if (limit != LIMIT_NONE)
            return limit;
    }
    if (!exceeds_quota(emitter, recipient, bytes) && !has_reached(emitter, max))
        return LIMIT_NONE;
    if (emit_now_ns(emitter) >= emitter->survey.next_ns)
        survey_inboxes(emitter);
    if (exceeds_quota(emitter, recipient, bytes))
        return LIMIT_QUOTA;
    if (has_reached(emitter, max) && is_among_largest(emitter, recipient))
        return LIMIT_NODE;
    if (has_reached(emitter, quarters_of(max, EVICTING_QUARTERS)))
        evict_largest(emitter, bytes);
    return LIMIT_NONE;
}

bool inbox_limits_has_space(struct emitter *emitter, struct recipient *recipient, size_t bytes)
{
    const struct mesh_inbox_limits max = inbox_limits_of(emitter, recipient->session);
    enum inbox_limit limit;
    /* A group's message can go elsewhere, so it displaces no other one of a group. */
    while ((limit = make_space(emitter, recipient, max, bytes)) != LIMIT_NONE) {
        if (is_shared_limit(limit) || !drop_withheld(emitter, recipient, limit, true))
            return false;
    }
    return true;
}

void inbox_limits_report_group_drop(struct emitter *emitter, struct recipient *recipient,
                                    const struct emit_message *message)
{
    const struct mesh_inbox_limits max = inbox_limits_of(emitter, recipient->session);
    enum inbox_limit limit = make_space(emitter, recipient, max, message->bytes);
    if (limit != LIMIT_NONE)
        log_drop(emitter, recipient, span_text(name_limit(recipient->session, limit)));
    report_missed(emitter, recipient, message);
}

const char *inbox_limits_reached(const struct emitter *emitter, const struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    size_t bytes = inbox->count == 0 ? 0 : inbox->bytes / inbox->count;
    enum inbox_limit limit =
        find_own_limit(emitter, inbox, inbox_limits_of(emitter, recipient->session), bytes);
    if (limit == LIMIT_NONE && exceeds_quota(emitter, recipient, bytes))
        limit = LIMIT_QUOTA;
    if (limit == LIMIT_NONE && has_reached(emitter, config_of(emitter)->inbox_memory_max) &&
        is_among_largest(emitter, recipient))
        limit = LIMIT_NODE;
    return name_limit(recipient->session, limit);
}

static bool admit_within(struct emitter *emitter, struct recipient *recipient,
                         struct mesh_inbox_limits max, const struct emit_message *message)
{
    size_t bytes = message->bytes;
    const struct inbox *inbox = &recipient->inbox;
    uint64_t needed = bytes + INBOX_MESSAGE_COST, freed = 0;
    enum inbox_limit limit;
    while ((limit = make_space(emitter, recipient, max, bytes)) != LIMIT_NONE) {
        /* At a limit that it shares with others, it is enough that the inbox does not grow. */
        bool is_shared = is_shared_limit(limit);
        uint64_t before = inbox_cost(inbox);
        if (is_shared && freed >= needed)
            break;
        bool is_withheld = denials_are_in_doubt(emitter, recipient->session) &&
                           !may_read(emitter, recipient, message);
        if ((!is_withheld || config_of(emitter)->inbox_drops_oldest) &&
            drop_withheld(emitter, recipient, limit, false)) {
            freed += before - inbox_cost(inbox);
            continue;
        }
        report_drop(emitter, recipient, limit, 1);
        if (!config_of(emitter)->inbox_drops_oldest || limit == LIMIT_SPAN || is_withheld ||
            (is_shared && freed + before < needed) || !drop_oldest(emitter, recipient, limit)) {
            report_message(emitter, recipient, limit, message);
            return false;
        }
        count(emitter->env.context, COUNTER_emit_evicted);
        freed += before - inbox_cost(inbox);
    }
    return true;
}

/* Admits a message that may need space. With drop_oldest, an inbox above its limits exchanges old
 * messages for new ones at its current size (B3). Sizes differ, so an exchange usually frees a few
 * bytes too many. The next one may use them, or the inbox would shrink with every message. */
static __attribute__((noinline)) bool admit_at_limit(struct emitter *emitter,
                                                     struct recipient *recipient,
                                                     const struct emit_message *message,
                                                     const struct inbox *copy)
{
    const struct inbox *inbox = &recipient->inbox;
    struct mesh_inbox_limits max = inbox_limits_of(emitter, recipient->session);
    if (copy != NULL)
        max = raise_limits(max, copy);
    if (!config_of(emitter)->inbox_drops_oldest)
        return admit_within(emitter, recipient, max, message);
    bool is_above = inbox->bytes > max.bytes;
    max = raise_limits(max, inbox);
    max.bytes += is_above ? recipient->spare_bytes : 0;
    if (!admit_within(emitter, recipient, max, message))
        return false;
    uint64_t spare = is_above ? max.bytes - inbox->bytes - message->bytes : 0;
    uint32_t spare_max = config_of(emitter)->message_bytes_max;
    recipient->spare_bytes = spare < spare_max ? (uint32_t)spare : spare_max;
    return true;
}

bool inbox_limits_admit_from(struct emitter *emitter, struct recipient *recipient,
                             const struct emit_message *message, const struct inbox *copy)
{
    return admit_at_limit(emitter, recipient, message, copy);
}

bool inbox_limits_admit(struct emitter *emitter, struct recipient *recipient,
                        const struct emit_message *message)
{
    const struct mesh_inbox_limits max = inbox_limits_of(emitter, recipient->session);
    bool fits = find_own_limit(emitter, &recipient->inbox, max, message->bytes) == LIMIT_NONE &&
                !exceeds_quota(emitter, recipient, message->bytes) &&
                !has_reached(emitter, config_of(emitter)->inbox_memory_max);
    return fits || admit_at_limit(emitter, recipient, message, NULL);
}
