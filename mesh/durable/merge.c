/* merge.c - the marks of the two inboxes show which messages the hosted one has never had. */
#include "mesh/durable/merge.h"

#include "mesh/durable/handover.h"
#include "mesh/durable/named.h"
#include "mesh/durable/state_codec.h"
#include "mesh/emit/inbox_limits.h"
#include "mesh/emit/recipient.h"
#include "mesh/emit/window.h"
#include "mesh/sessions/session_named.h"
#include "mesh/topics/read/pushed_subscriptions.h"

void merge_mark_sent(struct inbox *inbox, const struct durable_record *record)
{
    uint32_t left = !record->is_connected ? 0
                    : record->window == 0 ? RECIPIENT_WINDOW_DEFAULT
                                          : record->window;
    for (uint64_t at = inbox->first; at < inbox->next && (left > 0 || at <= inbox->sent); at++) {
        struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL)
            continue;
        entry->was_sent = true;
        left -= left > 0;
        inbox->sent = at > inbox->sent ? at : inbox->sent;
    }
}

/* Removes the level 2 keys that came with an older replica, and that the client has since released
 * on the other host. The client may reuse such a key, and its new message would be dropped as a
 * retry. */
static void release_keys(struct durable *durable, struct recipient *recipient, struct span intents)
{
    struct list_node *next;
    struct reader reader;
    for (reader_init(&reader, intents); reader.left > 0;) {
        struct window_key *key = window_find_key(durable->emitter, recipient, reader_u64(&reader));
        (void)reader_span(&reader, DURABLE_INTENT_BYTES - sizeof(uint64_t));
        if (key != NULL && key->version == 0)
            key->version = 1;
    }
    for (struct list_node *at = recipient->keys.first; at != NULL; at = next) {
        struct window_key *key = CONTAINER_OF(at, struct window_key, of_recipient);
        next = at->next;
        if (key->version == 0)
            window_remove_key(durable->emitter, recipient, key);
    }
}

/* The client may still hold level 2 messages from the other copy, at positions that this one has
 * yet to use. It would discard the messages that later get them, so stubs release them. */
static void inherit_positions(struct emitter *emitter, struct recipient *recipient,
                              const struct inbox *from)
{
    enum { SKIPPED_MAX = 16384 }; /* an inbox must not span all 65,535 packet identifiers */
    struct inbox *inbox = &recipient->inbox;
    const uint64_t end = inbox->first + SKIPPED_MAX;
    for (uint64_t at = from->first; at < from->next && at <= from->sent && at < end; at++) {
        const struct inbox_entry *entry = inbox_at(from, at);
        if (entry == NULL || entry->level != EMIT_EXACTLY_ONCE || at < inbox->next)
            continue;
        inbox_skip_to(&emitter->store, inbox, at);
        recipient_append(emitter, recipient,
                         &(struct inbox_entry){.level = EMIT_EXACTLY_ONCE, .was_sent = true});
    }
}

void merge_replica(struct durable *durable, struct named *into, struct named *replica)
{
    struct emitter *emitter = durable->emitter;
    struct recipient *recipient = named_recipient(durable, into);
    const struct inbox *from = &replica->replica.inbox;
    const struct durable_record record = state_codec_record(durable, replica);
    merge_mark_sent(&replica->replica.inbox, &record);
    if (session_id_equal(into->id, replica->id))
        inherit_positions(emitter, recipient, from);
    for (uint64_t at = from->first; at < from->next; at++) {
        const struct inbox_entry *entry = inbox_at(from, at);
        const struct emit_message *message = entry == NULL ? NULL : entry->message;
        if (message == NULL || entry->is_replay)
            continue;
        /* At level 1, the marks don't cover a message from another member of its group. */
        if (!marks_lack_of(&recipient->inbox.marks, &from->marks, message->origin, message->seq,
                           entry->group) &&
            (entry->group == 0 || entry->level == EMIT_EXACTLY_ONCE))
            continue;
        if (!inbox_limits_admit(emitter, recipient, message))
            emit_note_refusal(emitter, entry->group == 0 ? into->session : NULL, message);
        else
            recipient_append(emitter, recipient,
                             &(struct inbox_entry){.message = entry->message,
                                                   .tag = entry->tag,
                                                   .group = entry->group,
                                                   .level = entry->level});
    }
    marks_merge(&recipient->inbox.marks, &durable->env.context->memory, &from->marks);
    uint32_t epoch = record.epoch;
    if (session_id_equal(into->id, replica->id)) {
        pushed_subscriptions_merge(durable->env.topics, into->session, record.pushed);
        session_named_merge(durable->env.sessions, into->session, &record);
    }
    if (session_id_equal(into->id, replica->id) && epoch == into->host.name.base_epoch &&
        into->host.name.base_version != 0 && replica->version > into->host.name.base_version)
        release_keys(durable, recipient, replica->replica.intents);
    /* Publishers' nodes send their pending messages again only when the epoch rises. They may have
     * last sent them for the other copy's epoch, so this one must exceed that. */
    if (session_id_equal(into->id, replica->id) && epoch >= into->session->epoch &&
        into->session->phase == SESSION_PHASE_OPEN)
        (void)handover_reclaim(durable, into, epoch);
    named_note_absent_copy(durable, into, record.absent_copy); /* a third one */
    into->host.adopted_from = 0;
    count(durable->env.context, COUNTER_sessions_merged);
    named_destroy(durable, replica);
}
