/* recovery_audit.c - asserts what adoptions and merges must preserve. The audit only reads, so that
 * tests run the same history as a node does. */
#include "mesh/durable/recovery/recovery_audit.h"

#include "mesh/durable/named.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/emit/api/subscriptions.h"

static bool is_enabled(const struct durable *durable)
{
    return durable->env.context->config->audits_recovery;
}

/* Returns the message at a position, or NULL if there is none or it has expired. */
static const struct emit_message *find_message(const struct durable *durable,
                                               const struct inbox *inbox, uint64_t position)
{
    const struct inbox_entry *entry = inbox_at(inbox, position);
    if (entry == NULL || entry->message == NULL)
        return NULL;
    return emit_message_is_expired(entry->message, durable_now_ns(durable)) ? NULL : entry->message;
}

/* ---- adoptions ---- */

static uint64_t digest_inbox(const struct durable *durable, const struct inbox *inbox)
{
    const uint64_t prime = UINT64_C(0x100000001b3); /* of FNV-1 */
    uint64_t digest = inbox->next;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct emit_message *message = find_message(durable, inbox, at);
        if (message != NULL)
            digest = ((digest * prime + at) * prime + message->origin) * prime + message->seq;
    }
    return digest;
}

uint64_t recovery_audit_begin_adoption(const struct durable *durable, const struct named *replica,
                                       const struct session *session)
{
    if (!is_enabled(durable))
        return 0;
    struct durable_record record = state_codec_record(durable, replica);
    const struct recipient *recipient = durable->emitter->recipients.by_slot[session->slot];
    struct subscription fields;
    uint64_t stamp;
    require(session_id_equal(session->id, replica->id) && session->epoch > record.epoch); /* (A1) */
    while (session->is_durable &&
           durable_subscription_next(&record.subscriptions, &fields, &stamp)) {
        uint64_t id = interest_index_id(fields.group, fields.selector);
        require(emit_subscription_of(durable->emitter, recipient, id) != NULL); /* (A2) */
    }
    return digest_inbox(durable, &replica->replica.inbox);
}

void recovery_audit_end_adoption(const struct durable *durable, const struct named *hosted,
                                 uint64_t digest)
{
    const struct inbox *inbox = &named_recipient(durable, hosted)->inbox;
    require(!is_enabled(durable) || digest_inbox(durable, inbox) == digest); /* (A3) */
}

/* ---- merges ---- */

static struct hashmap_key key_of(const struct emit_message *message)
{
    return (struct hashmap_key){.high = message->origin, .low = message->seq};
}

static uint64_t count_drops(const struct durable *durable)
{
    return durable->env.context->counters[COUNTER_emit_dropped_inbox];
}

/* Adds an inbox's messages to those owed, except for the ones that these marks have seen. */
static void add_owed(struct merge_audit *audit, const struct durable *durable,
                     const struct inbox *inbox, const struct marks *seen)
{
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct emit_message *message = find_message(durable, inbox, at);
        if (message == NULL || inbox_slot(inbox, at)->group != 0 ||
            inbox_slot(inbox, at)->is_replay)
            continue;
        if (marks_lack(seen, message->origin, message->seq) &&
            !hashmap_put(&audit->owed, key_of(message), 0))
            require_memory_failed();
    }
}

void recovery_audit_begin_merge(struct merge_audit *audit, const struct durable *durable,
                                const struct named *into, const struct inbox *from)
{
    const struct inbox *inbox = &named_recipient(durable, into)->inbox;
    *audit = (struct merge_audit){.epoch = into->session->epoch,
                                  .number = into->host.name.number,
                                  .drops = count_drops(durable),
                                  .memory.limit[MEMORY_TABLES] = UINT64_MAX};
    if (!is_enabled(durable))
        return;
    hashmap_init_trusted(&audit->owed, &audit->memory, MEMORY_TABLES, durable->table.by_key.salt);
    add_owed(audit, durable, inbox, &(struct marks){0});
    add_owed(audit, durable, from, &inbox->marks);
}

static void check_marks(const struct marks *merged, const struct marks *from)
{
    for (uint32_t i = 0; i < merged->count; i++) {
        const struct mark *mark = &merged->all[i];
        for (uint32_t k = 0; k < from->count; k++)
            require(from->all[k].origin != mark->origin || from->all[k].seq <= mark->seq);
    }
}

void recovery_audit_end_merge(struct merge_audit *audit, const struct durable *durable,
                              const struct named *into, const struct inbox *from)
{
    const struct inbox *inbox = &named_recipient(durable, into)->inbox;
    require(into->session->epoch >= audit->epoch); /* (M1) */
    require(into->host.name.number >= audit->number);
    if (!is_enabled(durable))
        return;
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct emit_message *message = find_message(durable, inbox, at);
        if (message != NULL)
            hashmap_remove(&audit->owed, key_of(message));
    }
    require(audit->owed.count == 0 || count_drops(durable) > audit->drops); /* (M2) */
    check_marks(&inbox->marks, &from->marks);                               /* (M3) */
    hashmap_clear(&audit->owed);
}
