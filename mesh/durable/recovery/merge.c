/* merge.c - a merge is a union. The marks of the two inboxes show which messages the hosted one has
 * never had, and stamps show which request for a subscription was the last (cancellations.h). */
#include "mesh/durable/recovery/merge.h"

#include "mesh/durable/host/expiry.h"
#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/recovery_audit.h"
#include "mesh/durable/recovery/revision.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_named.h"
#include "mesh/topics/read/pushed_subscriptions.h"

/* ---- subscriptions ---- */

static uint64_t stamp_of_login(uint64_t number)
{
    return number < DURABLE_STAMP_MAX / STAMPS_PER_MS ? number * STAMPS_PER_MS : 0;
}

void merge_note_login(struct durable *durable, struct named *named)
{
    emit_note_stamp(named_recipient(durable, named), stamp_of_login(named->host.name.number));
}

static void apply_cancellations(struct emitter *emitter, struct recipient *recipient,
                                struct span rows)
{
    struct cancellation row;
    while (cancellations_next(&rows, &row))
        emit_subscriptions_cancel(emitter, recipient, row.id, row.stamp);
}

bool merge_restore_subscriptions(struct durable *durable, struct session *session,
                                 const struct durable_record *record)
{
    struct span groups = record->subscriptions;
    struct subscription fields;
    uint64_t stamp;
    if (!session->is_durable)
        return true;
    while (durable_subscription_next(&groups, &fields, &stamp)) {
        enum error error = emit_subscriptions_restore(durable->emitter, session, &fields, stamp);
        if (error != ERROR_OK)
            count(durable->env.context, COUNTER_emit_subscriptions_refused);
        if (error == ERROR_LIMIT_REACHED)
            return false;
    }
    apply_cancellations(durable->emitter, recipient_find(durable->emitter, session),
                        record->cancellations);
    return true;
}

/* Returns the lowest stamp of the replica's subscriptions that the hosted session may take.
 *
 * A client that got a new session, because its old one was unreachable, has subscribed again to
 * what it still wants. It relies only on the requests since then, which it may have made in either
 * session. One that has made no request has probably ignored that the session was new. */
static uint64_t lowest_stamp(const struct durable *durable, const struct named *into,
                             const struct named *replica, const struct durable_record *record)
{
    const struct recipient *recipient = named_recipient(durable, into);
    /* The cancellations that the client has made since such a file was written may be gone. None of
     * them concerns a request that is later than all that the hosted copy knows. */
    bool is_outdated = replica->replica.source == NULL &&
                       durable->file.age_ms > durable->env.context->config->hint_window_ms;
    if (is_outdated && session_id_equal(into->id, replica->id) && recipient->last_stamp != 0)
        return recipient->last_stamp + 1;
    if (is_outdated || record->expiry_s == 0)
        return UINT64_MAX;
    if (session_id_equal(into->id, replica->id) || record->first_number > into->host.first_number)
        return 0;
    if (!cancellations_has_requests(recipient))
        return stamp_of_login(into->host.name.fresh_number);
    return stamp_of_login(into->host.first_number);
}

bool merge_cancel_before(struct durable *durable, struct named *named, uint64_t number)
{
    struct recipient *recipient = named_recipient(durable, named);
    uint32_t count = recipient->subscriptions.count;
    struct list_node *next;
    for (struct list_node *at = recipient->subscriptions.first; at != NULL; at = next) {
        const struct emit_subscription *own =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        next = at->next;
        if (own->stamp != 0)
            emit_subscriptions_cancel(durable->emitter, recipient, own->id, stamp_of_login(number));
    }
    return recipient->subscriptions.count < count;
}

/* Lists a subscription for a connected client, which has not received it with its WELCOME. The MQTT
 * gateway needs its options, and a library holds its messages until the program claims them. */
static void announce(struct durable *durable, struct session *session,
                     const struct subscription *fields)
{
    struct writer writer;
    uint8_t *group = durable->emitter->tables.scratch;
    writer_init(&writer, group, EMIT_SCRATCH_BYTES);
    schema_group_encode(&subscription_schema, fields, &writer);
    sessions_send(durable->env.sessions, session,
                  &(struct outgoing){.kind = KIND_SUBSCRIPTIONS,
                                     .body = span_of(group, EMIT_SCRATCH_BYTES - writer.left),
                                     .is_copied = true});
}

static void unite_subscriptions(struct durable *durable, struct named *into,
                                const struct named *replica, const struct durable_record *record)
{
    struct recipient *recipient = named_recipient(durable, into);
    struct span groups = record->subscriptions;
    struct subscription fields;
    uint64_t stamp, lowest = lowest_stamp(durable, into, replica, record);
    if (!into->session->is_durable || into->host.life >= HOST_ENDING)
        return;
    apply_cancellations(durable->emitter, recipient, record->cancellations);
    while (durable_subscription_next(&groups, &fields, &stamp)) {
        if (stamp >= lowest &&
            emit_subscriptions_is_later(durable->emitter, recipient, &fields, stamp) &&
            emit_subscriptions_merge(durable->emitter, into->session, &fields, stamp) &&
            into->host.life == HOST_CONNECTED)
            announce(durable, into->session, &fields);
    }
    if (!session_id_equal(into->id, replica->id) &&
        record->first_number > into->host.revived.merged)
        into->host.revived.merged = record->first_number;
    /* The client had discarded the hosted session, and has then resumed it behind a partition. */
    if (record->is_fresh && !session_id_equal(into->id, replica->id))
        (void)merge_cancel_before(durable, into, record->first_number);
}

/* Returns whether a record has a SUBSCRIBE or UNSUBSCRIBE that would change the hosted copy. */
static bool has_later_request(const struct durable *durable, const struct named *hosted,
                              const struct durable_record *record)
{
    const struct recipient *recipient = named_recipient(durable, hosted);
    struct span groups = record->subscriptions, rows = record->cancellations;
    struct subscription fields;
    struct cancellation row;
    uint64_t stamp;
    /* A release without stamps leaves no cancellations, so its subscription may have ended. */
    while (durable_subscription_next(&groups, &fields, &stamp)) {
        if (stamp != 0 && emit_subscriptions_is_later(durable->emitter, recipient, &fields, stamp))
            return true;
    }
    while (cancellations_next(&rows, &row)) {
        const struct emit_subscription *own =
            emit_subscription_of(durable->emitter, recipient, row.id);
        if (own != NULL && own->stamp < row.stamp)
            return true;
    }
    return false;
}

/* ---- inboxes ---- */

/* Returns whether a node may have a copy that the directory does not show yet. That includes one
 * for which a census no longer waits, because a partition can outlast the hint window. */
static bool may_be_divided(const struct durable *durable)
{
    return !census_has_passed(durable, durable->node.reunion_census) ||
           census_view(durable) == CENSUS_INCOMPLETE || lost_nodes_given_up_ms(&durable->env) != 0;
}

/* The other copy may never merge, so only one cycle of all packet identifiers ends the risk. With a
 * majority, the client can be ahead only by what the first connections release. */
void merge_note_resumption(struct durable *durable, struct named *named)
{
    struct recipient *recipient = named_recipient(durable, named);
    bool must_release = named_must_release(durable, named);
    if (durable->quorum.is_majority)
        recipient->releases_until = 0;
    if (must_release || may_be_divided(durable))
        releases_begin_cycle(recipient);
    named->host.must_release = false;
}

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
 * yet to use. It would discard the messages that later get them, so stubs release them. Returns
 * whether such a position already belongs to a message that has not been sent. */
static bool inherit_positions(struct emitter *emitter, struct recipient *recipient,
                              const struct inbox *from)
{
    struct inbox *inbox = &recipient->inbox;
    const uint64_t end = inbox->first + RELEASES_AHEAD_MAX;
    bool is_taken = false;
    for (uint64_t at = from->first; at < from->next && at <= from->sent && at < end; at++) {
        const struct inbox_entry *entry = inbox_at(from, at);
        if (entry == NULL || entry->level != EMIT_EXACTLY_ONCE)
            continue;
        if (at < inbox->next) {
            const struct inbox_entry *own = inbox_at(inbox, at);
            is_taken |= own != NULL && !own->was_sent;
            continue;
        }
        inbox_skip_to(&emitter->store, inbox, at);
        recipient_append(emitter, recipient,
                         &(struct inbox_entry){.level = EMIT_EXACTLY_ONCE, .was_sent = true});
    }
    return is_taken;
}

/* Has stubs sent for the other copy's unfinished level 2 positions that this one has passed, or
 * skipped. Returns whether that copy has such positions, or others that are too far ahead. */
static bool note_foreign_positions(struct recipient *recipient, const struct inbox *from,
                                   const struct durable_record *record)
{
    const struct inbox *inbox = &recipient->inbox;
    bool is_any = record->foreign_end != 0;
    releases_add_foreign(recipient, record->foreign_from, record->foreign_end);
    for (uint64_t at = from->first; at < from->next && at <= from->sent; at++) {
        const struct inbox_entry *entry = inbox_at(from, at), *own = inbox_at(inbox, at);
        if (entry == NULL || entry->level != EMIT_EXACTLY_ONCE ||
            (own != NULL && own->level == EMIT_EXACTLY_ONCE))
            continue;
        const struct emit_message *message = entry->message;
        /* Most are from before the copies parted, and the client has finished them here. */
        if (message != NULL && !entry->is_replay && at < inbox->next &&
            !marks_lack_of(&inbox->marks, &from->marks, message->origin, message->seq,
                           entry->group))
            continue;
        releases_add_foreign(recipient, at, at + 1);
        is_any = true;
    }
    return is_any;
}

/* Returns whether an entry of the other inbox is, or was, another message than this one. */
static bool is_other_message(const struct inbox *inbox, const struct inbox_entry *own,
                             const struct inbox *from, const struct inbox_entry *other)
{
    const struct emit_message *message = own->message;
    uint64_t origin = message->origin, seq = message->seq; /* a replayed value has no origin */
    if (other->message != NULL)
        return other->message->origin != origin || (origin != 0 && other->message->seq != seq);
    return origin != 0 && marks_lack_of(&from->marks, &inbox->marks, origin, seq, 0) &&
           marks_lack_of(&from->marks, &inbox->marks, origin, seq, own->group);
}

/* Returns whether the client may hold this entry (NULL: none) as a level 2 message. */
static bool is_sent_level_2(const struct inbox_entry *entry)
{
    return entry != NULL && entry->message != NULL && entry->was_sent && !entry->is_reassigned &&
           entry->level == EMIT_EXACTLY_ONCE;
}

/* If the sides of a partition have sent different level 2 messages at one position, the client may
 * hold it for the other side's, and would discard the redelivery of this side's. That message moves
 * to a new position, at the risk of a repeat. Returns whether there was one.
 *   sent  the other inbox's last position that was really sent */
static bool move_contested(struct emitter *emitter, struct recipient *recipient,
                           const struct inbox *from, uint64_t sent)
{
    struct inbox *inbox = &recipient->inbox;
    const uint64_t end = inbox->next;
    for (uint64_t at = inbox->first; at < end && at <= sent; at++) {
        const struct inbox_entry *own = inbox_at(inbox, at), *other = inbox_at(from, at);
        if (!is_sent_level_2(own) || other == NULL || other->level != own->level ||
            !is_other_message(inbox, own, from, other))
            continue;
        struct inbox_entry moved = *own;
        moved.was_sent = false;
        recipient_append(emitter, recipient, &moved);
        recipient_drop_message(emitter, recipient, at);
    }
    return inbox->next > end;
}

static bool is_new_message(const struct durable *durable, struct marks *marks,
                           const struct inbox *from, const struct inbox_entry *entry,
                           enum durable_offer offer)
{
    uint64_t origin = entry->message->origin, seq = entry->message->seq;
    if (offer != DURABLE_CAUTIOUS_OFFER)
        return marks_lack_of(marks, &from->marks, origin, seq, entry->group);
    /* The record of a group's arrival expires early, and a level 2 message must not repeat. */
    uint64_t group = entry->level == EMIT_EXACTLY_ONCE ? 0 : entry->group;
    return marks_lack_of(marks, &from->marks, origin, seq, group) &&
           (marks_find(marks, origin) != NULL || mark_expiry_is_kept(durable, origin));
}

/* Returns whether the client must continue from the replica's inbox instead of the hosted one. */
static bool has_later_revision(const struct durable *durable, const struct named *hosted,
                               const struct named *replica)
{
    if (!durable->quorum.is_majority || hosted->host.life != HOST_OFFLINE ||
        !session_id_equal(hosted->id, replica->id))
        return false;
    const struct durable_record record = state_codec_record(durable, replica);
    return record.expiry_s > 0 &&
           revision_is_later(revision_of_replica(replica, &record), revision_of_hosted(hosted));
}

bool merge_has_later_login(const struct durable *durable, const struct named *hosted,
                           const struct named *replica)
{
    if (!durable->quorum.is_majority || hosted->host.life != HOST_CONNECTED ||
        !session_id_equal(hosted->id, replica->id))
        return false;
    const struct durable_record record = state_codec_record(durable, replica);
    return record.expiry_s > 0 &&
           revision_of_replica(replica, &record).number > hosted->host.name.number;
}

/* Reads a row of intents, and returns the session's key with that number, or NULL. */
static struct window_key *read_key(struct emitter *emitter, const struct recipient *recipient,
                                   struct reader *rows, bool *is_same_attempt)
{
    struct reader row;
    reader_init(&row, reader_span(rows, DURABLE_INTENT_BYTES));
    require(row.left == DURABLE_INTENT_BYTES); /* state_codec.c accepts only whole rows */
    struct window_key *key = window_find_key(emitter, recipient, reader_u64(&row));
    *is_same_attempt = key != NULL && reader_u64(&row) == key->origin &&
                       key->origin == emitter->env.context->instance &&
                       reader_u64(&row) == key->seq;
    return key;
}

/* Takes over the level 2 keys of a later revision. A message that has not been routed is cancelled,
 * because its client retries it, unless that revision knows it: its retry would then look like a
 * duplicate. The keys of routed messages stay, so that their retries are still recognized. */
static void take_keys(struct durable *durable, struct recipient *recipient, struct span intents)
{
    struct emitter *emitter = durable->emitter;
    struct window_key *key;
    struct reader rows;
    bool is_same_attempt;
    for (reader_init(&rows, intents); rows.left > 0;) {
        if ((key = read_key(emitter, recipient, &rows, &is_same_attempt)) != NULL &&
            is_same_attempt)
            key->version = 0;
    }
    window_cancel_unrouted(emitter, recipient, 0);
    for (reader_init(&rows, intents); rows.left > 0;) {
        if ((key = read_key(emitter, recipient, &rows, &is_same_attempt)) != NULL)
            window_remove_key(emitter, recipient, key);
    }
    for (struct list_node *at = recipient->keys.first; at != NULL; at = at->next)
        CONTAINER_OF(at, struct window_key, of_recipient)->may_be_released = true;
    state_codec_restore_intents(durable, recipient, intents, false);
}

/* Exchanges the two inboxes, so that the merge appends the hosted one to the replica's. Otherwise
 * the client would receive again what it has acknowledged, or under other packet identifiers. */
static void take_revision(struct durable *durable, struct named *into, struct named *replica,
                          const struct durable_record *record)
{
    struct emitter *emitter = durable->emitter;
    struct recipient *recipient = named_recipient(durable, into);
    struct hosted_part *host = &into->host;
    window_detach_reassignments(emitter, recipient);
    const struct inbox earlier = recipient->inbox;
    recipient->inbox = replica->replica.inbox;
    replica->replica.inbox = earlier;
    recipient->inbox.marks.drops_gaps = true;
    marks_open_gaps(&recipient->inbox.marks);
    marks_list_gaps(&recipient->inbox.marks, durable->env.context);
    recipient_restart(emitter, recipient);
    recipient->has_stranded = true;
    take_keys(durable, recipient, replica->replica.intents);
    if (record->will.bytes == 0 || host->name.is_served)
        will_drop(durable, into);
    host->revision = revision_of_replica(replica, record);
    host->name.is_served = false;
    host->name.retry_origins = named_retry_origins(durable, into, true);
    if (host->name.is_fresh && host->name.fresh_number == 0)
        host->name.fresh_number = host->name.number;
    host->name.number = record->number > host->name.number ? record->number : host->name.number;
    (void)name_index_register(durable, into, &host->name); /* without memory, it ranks lower */
    named_rewrite(durable, into);
}

/* A merge is recorded as a retry, with the losing session's serial as a made-up origin. */
bool merge_continues(const struct durable *durable, const struct named *hosted,
                     const struct named *replica)
{
    return session_id_equal(hosted->id, replica->id) ||
           marks_have_retry(&named_recipient(durable, hosted)->inbox.marks, replica->id.serial, 1);
}

bool merge_would_add(const struct durable *durable, const struct named *hosted,
                     const struct named *replica, enum durable_offer offer)
{
    struct marks *marks = &named_recipient(durable, hosted)->inbox.marks;
    const struct inbox *from = &replica->replica.inbox;
    if (host_state_ends_here(durable, hosted))
        return false;
    if (has_later_revision(durable, hosted, replica) ||
        merge_has_later_login(durable, hosted, replica))
        return true;
    for (uint64_t at = from->first; at < from->next; at++) {
        const struct inbox_entry *entry = inbox_at(from, at);
        if (entry != NULL && entry->message != NULL && !entry->is_replay &&
            is_new_message(durable, marks, from, entry, offer))
            return true;
    }
    /* With a majority, the latest revision has all confirmed requests. */
    if (durable->quorum.is_majority && offer == DURABLE_CAUTIOUS_OFFER)
        return false;
    const struct durable_record record = state_codec_record(durable, replica);
    return has_later_request(durable, hosted, &record);
}

void merge_overrides(struct durable *durable, struct session *session,
                     const struct durable_record *record)
{
    pushed_subscriptions_merge(durable->env.topics, session, record->pushed);
    session_named_merge(durable->env.sessions, session, record);
}

static struct hashmap_key key_of_job(const struct inbox_entry *entry)
{
    return (struct hashmap_key){.high = marks_group_origin(entry->message->origin, entry->group),
                                .low = entry->message->seq};
}

enum { JOB_IS_HELD, JOB_IS_LEAVING };

/* Collects an inbox's messages of groups. Copies can have the same one at different positions. */
static void index_jobs(struct emitter *emitter, const struct inbox *inbox, struct hashmap *jobs)
{
    hashmap_init_trusted(jobs, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && entry->message != NULL && entry->group != 0 &&
            !hashmap_put(jobs, key_of_job(entry),
                         entry->is_reassigned ? JOB_IS_LEAVING : JOB_IS_HELD))
            require_memory_failed();
    }
}

/* Removes the messages of groups that another copy of the session has had, and has since passed to
 * another member. This one would otherwise pass them on a second time. Those in flight stay,
 * because the client counts them toward its window. */
static void settle_passed_on(struct emitter *emitter, struct recipient *recipient,
                             const struct inbox *from)
{
    const struct inbox *inbox = &recipient->inbox;
    struct hashmap kept;
    index_jobs(emitter, from, &kept);
    for (uint64_t at = inbox->cursor; at < inbox->next && at < from->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && recipient_may_reassign(entry) && inbox_at(from, at) == NULL &&
            hashmap_get(&kept, key_of_job(entry)) == HASHMAP_NONE &&
            !marks_lack_of(&from->marks, &inbox->marks, entry->message->origin, entry->message->seq,
                           entry->group))
            recipient_settle(emitter, recipient, at);
    }
    hashmap_clear(&kept);
}

void merge_settle_passed_on(struct durable *durable, struct named *hosted)
{
    for (const struct named *other = named_first_replica(durable, &hosted->key); other != NULL;
         other = other->replica.next) {
        if (session_id_equal(other->id, hosted->id))
            settle_passed_on(durable->emitter, named_recipient(durable, hosted),
                             &other->replica.inbox);
    }
}

/* Returns whether a message was for a subscription that only another session of the name has. While
 * both were listed, later messages have raised this one's mark past it. */
static bool was_for_other(struct emitter *emitter, const struct recipient *recipient,
                          const struct emit_message *message)
{
    return !marks_have_retry(&recipient->inbox.marks, message->origin, message->seq) &&
           emit_subscriptions_level(
               emitter, recipient,
               interest_index_match(&emitter->index, emit_message_path(message))) < 1;
}

/* Returns whether the hosted inbox must take an entry of the other one. */
static bool is_missing(struct emitter *emitter, const struct recipient *recipient,
                       const struct hashmap *jobs, const struct inbox *from,
                       const struct inbox_entry *entry, bool is_unrelated)
{
    const struct marks *marks = &recipient->inbox.marks;
    uint64_t origin = entry->message->origin, seq = entry->message->seq;
    bool is_lacking = marks_lack_of(marks, &from->marks, origin, seq, entry->group);
    if (entry->group == 0)
        return is_lacking || (is_unrelated && was_for_other(emitter, recipient, entry->message));
    /* Marks record a first attempt and its retry differently, so the inbox itself is asked first.
     * A job that is leaving it may have come back to the other copy already. */
    uint32_t job = hashmap_get(jobs, key_of_job(entry));
    if (job != HASHMAP_NONE)
        return job == JOB_IS_LEAVING && is_lacking;
    /* A group's message goes to one session, so another one has had it only if it was passed on,
     * wherever its mark stands. Marks remember only so many messages that were passed on. At level
     * 1, such a message is therefore repeated in doubt. */
    return is_lacking || entry->level != EMIT_EXACTLY_ONCE ||
           (is_unrelated &&
            !marks_have_retry(marks, marks_group_origin(origin, entry->group), seq));
}

/* The marks of an unrelated session must not hide what has yet to arrive for this one. */
static void merge_marks(struct emitter *emitter, struct recipient *recipient,
                        const struct named *replica, struct span subscriptions, bool is_unrelated)
{
    struct context *context = emitter->env.context;
    struct marks *marks = &recipient->inbox.marks;
    const struct marks *from = &replica->replica.inbox.marks;
    struct subscription fields;
    uint64_t stamp;
    uint32_t shared = 0;
    while (is_unrelated && durable_subscription_next(&subscriptions, &fields, &stamp))
        shared += emit_subscription_of(emitter, recipient,
                                       interest_index_id(fields.group, fields.selector)) != NULL;
    if (is_unrelated && shared < recipient->subscriptions.count)
        marks_list_overtaken(marks, context, from, false);
    if (is_unrelated && recipient->has_had_group)
        marks_list_overtaken(marks, context, from, true);
    marks_merge(marks, context, from);
    if (is_unrelated)
        marks_add_retry(marks, context, replica->id.serial, 1);
}

/* Makes sure that the client gives up the level 2 positions that it holds from the other copy.
 *   sent  the other inbox's last position that was really sent */
static void merge_positions(struct durable *durable, struct named *into,
                            const struct named *replica, const struct durable_record *record,
                            uint64_t sent)
{
    struct emitter *emitter = durable->emitter;
    struct recipient *recipient = named_recipient(durable, into);
    const struct inbox *from = &replica->replica.inbox;
    bool must_release = inherit_positions(emitter, recipient, from) ||
                        !session_id_equal(into->id, replica->id) || record->must_release;
    /* With a majority, only one side has sent messages. */
    if (!durable->quorum.is_majority) {
        must_release |= note_foreign_positions(recipient, from, record);
        must_release |= record->releases_until != 0 && recipient->releases_until == 0;
    }
    /* A crash alone must repeat nothing. */
    if (!durable->quorum.is_majority && durable->node.reunion_ns != 0 &&
        durable_now_ns(durable) - durable->node.reunion_ns < PEER_LOST_MS * MS_NS)
        must_release |= move_contested(emitter, recipient, from, sent);
    if (!must_release)
        return;
    releases_begin_cycle(recipient);
    into->host.must_release = true;
    named_changed(durable, into, RECIPIENT_CHANGED_RECORD);
    if (recipient->foreign.end != 0)
        recipient_wake(emitter, recipient);
}

void merge_replica(struct durable *durable, struct named *into, struct named *replica)
{
    struct emitter *emitter = durable->emitter;
    struct recipient *recipient = named_recipient(durable, into);
    const struct inbox *from = &replica->replica.inbox;
    const struct durable_record record = state_codec_record(durable, replica);
    const uint64_t sent = from->sent;
    merge_mark_sent(&replica->replica.inbox, &record);
    if (has_later_revision(durable, into, replica)) {
        expiry_merge(durable, into, &record);
        take_revision(durable, into, replica, &record);
    }
    struct merge_audit audit;
    recovery_audit_begin_merge(&audit, durable, into, from);
    merge_positions(durable, into, replica, &record, sent);
    if (session_id_equal(into->id, replica->id))
        settle_passed_on(emitter, recipient, from);
    struct hashmap jobs;
    index_jobs(emitter, &recipient->inbox, &jobs);
    bool is_unrelated = !merge_continues(durable, into, replica) &&
                        !marks_have_retry(&from->marks, into->id.serial, 1);
    for (uint64_t at = from->first; at < from->next; at++) {
        const struct inbox_entry *entry = inbox_at(from, at);
        const struct emit_message *message = entry == NULL ? NULL : entry->message;
        if (message == NULL || entry->is_replay ||
            !is_missing(emitter, recipient, &jobs, from, entry, is_unrelated))
            continue;
        if (!inbox_limits_admit_from(emitter, recipient, message, from))
            emit_note_refusal(emitter, entry->group == 0 ? into->session : NULL, message);
        else
            recipient_append(emitter, recipient,
                             &(struct inbox_entry){.message = entry->message,
                                                   .tag = entry->tag,
                                                   .group = entry->group,
                                                   .level = entry->level});
    }
    hashmap_clear(&jobs);
    merge_marks(emitter, recipient, replica, record.subscriptions, is_unrelated);
    unite_subscriptions(durable, into, replica, &record);
    if (losses_merge(emitter, recipient, from->drops))
        recipient_wake(emitter, recipient);
    uint32_t epoch = record.epoch;
    merge_overrides(durable, into->session, &record);
    if (!durable->quorum.is_majority && session_id_equal(into->id, replica->id) &&
        epoch == into->host.name.base_epoch && into->host.name.base_version != 0 &&
        replica->version > into->host.name.base_version)
        release_keys(durable, recipient, replica->replica.intents);
    /* Publishers' nodes send their pending messages again only when the epoch rises. They may have
     * last sent them for the other copy's epoch, so this one must exceed that. */
    if (session_id_equal(into->id, replica->id) && epoch >= into->session->epoch &&
        into->session->phase == SESSION_PHASE_OPEN)
        (void)handover_reclaim(durable, into, epoch);
    named_note_absent_copy(durable, into, record.absent_copy); /* a third one */
    expiry_merge(durable, into, &record);
    into->host.adopted_from = 0;
    count(durable->env.context, COUNTER_sessions_merged);
    recovery_audit_end_merge(&audit, durable, into, from);
    named_destroy(durable, replica);
}
