/* losses.c - the summary has a Bloom filter of the subscriptions instead of paths, so that a fleet
 * of offline devices with full inboxes costs neither memory nor larger records. */
#include "mesh/emit/delivery/losses.h"

#include "mesh/queue/outbox.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_terms.h"
#include "proto/hash.h"

enum {
    LOSSES_MAX = 256, /* paths per session; losses on further ones count for the last of them */
    SUMMARY_BITS = 63,
    BITS_EACH = 3, /* one affected subscription then implicates another in 1 of 10,000 cases */
};

static constexpr uint64_t UNCERTAIN_BIT = UINT64_C(1) << SUMMARY_BITS;

struct loss {
    struct list_node link;
    uint64_t hash;
    uint64_t count;
    bool is_selector;
    uint16_t bytes;
    uint8_t path[];
};

void losses_add(struct emitter *emitter, struct recipient *recipient, struct span path,
                bool is_selector, uint64_t count)
{
    uint64_t hash = hash_fnv1a(HASH_FNV1A_SEED, path) + is_selector;
    struct loss *loss = EMIT_ITEM(recipient->losses.last, loss, link);
    while (loss != nullptr &&
           (loss->hash != hash || !span_equal(span_of(loss->path, loss->bytes), path)))
        loss = EMIT_ITEM(loss->link.previous, loss, link);
    if (loss == nullptr && recipient->losses.count == LOSSES_MAX)
        loss = EMIT_ITEM(recipient->losses.last, loss, link);
    if (loss == nullptr) {
        loss = emit_message_pool_take(&emitter->store.pool, sizeof *loss + path.bytes);
        loss->hash = hash;
        loss->is_selector = is_selector;
        loss->bytes = (uint16_t)path.bytes;
        memcpy(loss->path, path.data, path.bytes);
        list_append(&recipient->losses, &loss->link);
    }
    if (!is_selector)
        loss->count += count;
    else if (count > loss->count)
        loss->count = count;
    outbox_charge(emitter->env.context->outbox, 1 + recipient->losses.count / 32);
}

static void free_loss(struct emitter *emitter, struct recipient *recipient, struct loss *loss)
{
    list_remove(&recipient->losses, &loss->link);
    emit_message_pool_release(&emitter->store.pool, loss);
}

static void await_confirmation(struct recipient *recipient)
{
    recipient->reported.count = recipient->inbox.drops.count;
    recipient->reported.position = recipient->inbox.cursor;
}

static uint8_t mqtt_version_of(const struct recipient *recipient)
{
    const struct session_terms *terms = recipient->session->terms;
    return terms == nullptr ? 0 : terms->mqtt_version;
}

/* MQTT 3.1.1 cannot report a loss, and most programs will not look for it in MQTT 5. */
static void log_mqtt_loss(struct emitter *emitter, struct recipient *recipient,
                          const struct topic_missed *missed)
{
    const struct session *session = recipient->session;
    if (recipient->has_logged_losses || mqtt_version_of(recipient) == 0)
        return;
    recipient->has_logged_losses = true;
    client_events_log(emitter->env.sessions, session, NOTICE_MQTT_MISSED,
                      (uint64_t[4]){session->id.instance, session->id.serial, missed->count},
                      (struct span[3]){session_table_principal(session), missed->path});
}

/* It may go a little beyond half of the queue, which live messages would otherwise keep filled. */
void losses_send(struct emitter *emitter, struct recipient *recipient)
{
    const struct send_queue *queue = &recipient->session->outbound;
    struct loss *loss;
    while ((loss = EMIT_ITEM(recipient->losses.first, loss, link)) != nullptr) {
        if (send_queue_must_wait(queue) && send_queue_share_left(queue, QUEUE_FOR_DEFERRABLE) == 0)
            return;
        if (queue->messages >= queue->messages_max / 8 * 5 ||
            queue->bytes >= queue->bytes_max / 8 * 7)
            return;
        const struct topic_missed missed = {.path = span_of(loss->path, loss->bytes),
                                            .count = loss->count,
                                            .is_selector = loss->is_selector};
        const struct outgoing message = {
            .kind = KIND_MISSED, .schema = &topic_missed_schema, .fields = &missed};
        sessions_send(emitter->env.sessions, recipient->session, &message);
        log_mqtt_loss(emitter, recipient, &missed);
        free_loss(emitter, recipient, loss);
    }
    if (recipient->reported.count == 0)
        await_confirmation(recipient);
}

void losses_clear(struct emitter *emitter, struct recipient *recipient)
{
    while (recipient->losses.first != nullptr)
        free_loss(emitter, recipient, EMIT_ITEM(recipient->losses.first, loss, link));
    recipient->reported.count = 0;
    recipient->has_logged_losses = false;
}

/* ---- the summary ---- */

static const struct emit_subscription *subscription_at(struct list_node *at)
{
    return CONTAINER_OF(at, struct emit_subscription, of_recipient);
}

static uint64_t bits_of(const struct emit_subscription *subscription)
{
    uint64_t bits = 0, hash = subscription->id;
    for (int i = 0; i < BITS_EACH && subscription->level > 0; i++, hash /= SUMMARY_BITS)
        bits |= UINT64_C(1) << hash % SUMMARY_BITS;
    return bits;
}

static bool is_affected(const struct emit_subscription *subscription, uint64_t summary)
{
    return subscription->level > 0 && (bits_of(subscription) & ~summary) == 0;
}

void losses_note_drop(struct emitter *emitter, struct recipient *recipient, struct span path)
{
    struct inbox_drops *drops = &recipient->inbox.drops;
    if (!recipient->session->is_durable)
        return;
    drops->count++;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    if (recipient->subscriptions.count > SUMMARY_BITS) {
        drops->subscriptions = UINT64_MAX;
        return;
    }
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        const struct emit_subscription *own = subscription_at(at);
        if ((bits_of(own) & ~drops->subscriptions) != 0 &&
            selector_matches(emit_selector_text(own->selector), path))
            drops->subscriptions |= bits_of(own);
    }
}

void losses_note_unannounced(struct emitter *emitter, const struct emit_subscription *subscription)
{
    subscription->recipient->inbox.drops.unannounced |= bits_of(subscription);
    emit_note_change(emitter, subscription->recipient,
                     RECIPIENT_CHANGED_INBOX | RECIPIENT_CHANGED_LAZILY);
}

static void add_doubt(struct inbox_drops *drops, uint64_t subscriptions)
{
    drops->count += subscriptions != 0;
    drops->subscriptions |= subscriptions != 0 ? subscriptions | UNCERTAIN_BIT : 0;
}

bool losses_note_absence(struct emitter *emitter, struct recipient *recipient, bool has_dropped)
{
    struct inbox_drops *drops = &recipient->inbox.drops;
    uint64_t affected = has_dropped ? UINT64_MAX : drops->unannounced;
    if (affected == 0)
        return false;
    add_doubt(drops, affected);
    if (!lost_nodes_any_may_return(&emitter->env, 0))
        drops->unannounced = 0;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    if (sessions_is_attached(recipient->session))
        losses_report_summary(emitter, recipient);
    return true;
}

static void clear_summary(struct inbox_drops *drops)
{
    drops->count = drops->subscriptions = 0;
}

void losses_report_summary(struct emitter *emitter, struct recipient *recipient)
{
    const struct inbox_drops drops = recipient->inbox.drops;
    uint32_t affected = 0;
    if (drops.count == 0)
        return;
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next)
        affected += is_affected(subscription_at(at), drops.subscriptions);
    if (affected == 0)
        clear_summary(&recipient->inbox.drops);
    bool is_exact = affected == 1 && (drops.subscriptions & UNCERTAIN_BIT) == 0;
    for (struct list_node *at = recipient->subscriptions.first; at != nullptr; at = at->next) {
        const struct span selector = emit_selector_text(subscription_at(at)->selector);
        if (is_affected(subscription_at(at), drops.subscriptions))
            losses_add(emitter, recipient, selector, !is_exact || !selector_is_path(selector),
                       is_exact ? drops.count : 1);
    }
}

bool losses_merge(struct emitter *emitter, struct recipient *recipient, struct inbox_drops other)
{
    struct inbox_drops *drops = &recipient->inbox.drops;
    add_doubt(&other, other.unannounced); /* that copy ends before its node's next report */
    if (other.count <= drops->count && (other.subscriptions & ~drops->subscriptions) == 0)
        return false;
    /* Both copies may have counted the same messages. */
    drops->count = other.count > drops->count ? other.count : drops->count;
    drops->subscriptions |= other.subscriptions;
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX);
    if (sessions_is_attached(recipient->session))
        losses_report_summary(emitter, recipient);
    return true;
}

/* If nothing follows the report, the acknowledgement of the last message has to do instead. An
 * MQTT 5 client receives the report only with a later message. */
void losses_confirm(struct emitter *emitter, struct recipient *recipient)
{
    struct inbox_drops *drops = &recipient->inbox.drops;
    bool is_last = recipient->inbox.count == 0 && mqtt_version_of(recipient) < 5;
    bool is_all_sent = recipient->losses.first == nullptr;
    if (recipient->acknowledged < recipient->reported.position && !is_last)
        return;
    if (recipient->reported.count >= drops->count || (is_last && is_all_sent))
        clear_summary(drops);
    else
        drops->count -= recipient->reported.count;
    recipient->reported.count = 0;
    if (is_all_sent)
        await_confirmation(recipient);
    emit_note_change(emitter, recipient, RECIPIENT_CHANGED_INBOX | RECIPIENT_CHANGED_LAZILY);
}
