/* gossip.c - a frame to a suspect starts with the suspicion itself (Lifeguard's buddy system). Its
 * next reply then carries the refutation, which ends the suspicion everywhere without another node
 * vouching for it.
 * Updates travel in fields and not in the body, because fields are encoded into the queue at once,
 * whereas a body must live until the frame is written. */
#include "mesh/membership/gossip.h"

#include "mesh/base/require.h"
#include "mesh/membership/internal.h"
#include "mesh/membership/member_links.h"

enum { PIGGYBACK_BYTES_MAX = 8 * 1024 }; /* whatever piggyback_bytes is */

void gossip_describe(const struct membership *membership, uint32_t slot, bool is_full,
                     struct gossip_record *record)
{
    members_describe(&membership->members, slot, is_full, &record->record);
    const struct suspicion *suspicion = membership_suspicion(membership, slot);
    if (suspicion == NULL)
        return;
    record->record.accusers = witnesses_encode(&suspicion->accusers, record->accusers);
    record->record.refused = witnesses_encode(&suspicion->refused, record->refused);
}

/* Writes a member's record; false if it is larger than what is left. */
static bool record_write(const struct membership *membership, uint32_t slot, bool is_full,
                         struct writer *writer)
{
    struct gossip_record record;
    gossip_describe(membership, slot, is_full, &record);
    if (schema_measure(&member_record_schema, &record.record) + sizeof(uint32_t) > writer->left)
        return false;
    schema_group_encode(&member_record_schema, &record.record, writer);
    return true;
}

/* Writes the updates for a member: first any about itself, then those being disseminated. */
static void updates_write(struct membership *membership, uint32_t to, struct writer *writer)
{
    uint8_t state = members_entry(&membership->members, to).state;
    if (state == MEMBER_SUSPECT || state == MEMBER_DEAD)
        (void)record_write(membership, to, false, writer);
    struct dissemination *queue = &membership->dissemination;
    uint32_t sends_max = dissemination_sends(membership_config(membership)->resend,
                                             members_live(&membership->members));
    struct dissemination_frame frame;
    dissemination_start(queue, &frame, writer->left);
    const struct gossip_update *update;
    while ((update = dissemination_offer(queue, &frame)) != NULL) {
        if (members_entry(&membership->members, update->slot).state == MEMBER_UNKNOWN) {
            dissemination_remove(queue, update->slot); /* removed from the table meanwhile */
            continue;
        }
        struct gossip_record record;
        gossip_describe(membership, update->slot, update->is_full, &record);
        size_t bytes = schema_measure(&member_record_schema, &record.record) + sizeof(uint32_t);
        if (dissemination_fits(&frame, bytes)) {
            schema_group_encode(&member_record_schema, &record.record, writer);
            dissemination_accept(queue, &frame, update->slot, bytes, sends_max);
        } else {
            dissemination_reject(&frame);
        }
    }
}

void gossip_send_plain(struct membership *membership, uint32_t slot, enum kind kind,
                       uint64_t correlation, const struct gossip_swim *fields)
{
    struct link *link = member_links_get(membership, slot);
    if (link == NULL || context_has_withdrawn(membership->context))
        return;
    struct gossip_swim swim = *fields;
    swim.is_starting = seed_wait_is_starting(membership);
    swim.lineage = membership->join.peers.lineage;
    const struct outgoing message = {
        .kind = (uint8_t)kind,
        .correlation = correlation,
        .schema = &gossip_swim_schema,
        .fields = &swim,
    };
    (void)send_queue_send(&link->gossip,
                          &message); /* if the queue is full, it is lost like any frame */
}

void gossip_send(struct membership *membership, uint32_t slot, enum kind kind, uint64_t correlation,
                 const struct gossip_swim *fields)
{
    const struct link *link = member_links_get(membership, slot);
    struct gossip_swim swim = *fields;
    if (kind == KIND_SWIM_PING || kind == KIND_SWIM_ACK) {
        swim.now_ms = membership->context->now_ns / 1000000;
        swim.view_hash = membership->members.hash;
        swim.log_head = membership->self.log_head;
        swim.sessions = membership->self.sessions;
        swim.lag_us = membership->self.lag_us;
        swim.health = (uint8_t)membership->health.score;
        swim.safety = members_peer(&membership->members, membership->members.self)->safety;
        swim.forward_up = link != NULL && link->forward_up;
        swim.forward_stalled = link != NULL && link->progress.is_stalled;
        const struct peer *peer = members_peer_if_any(&membership->members, slot);
        uint64_t instance = members_descriptor(&membership->members, slot)->instance;
        swim.forward_astray = peer != NULL && member_links_is_misrouted(membership, peer, instance);
    }
    uint8_t updates[PIGGYBACK_BYTES_MAX];
    uint32_t max = membership_config(membership)->piggyback_bytes;
    struct writer writer;
    writer_init(&writer, updates, max < sizeof updates ? max : sizeof updates);
    size_t before = writer.left;
    updates_write(membership, slot, &writer);
    swim.news = span_of(updates, before - writer.left);
    gossip_send_plain(membership, slot, kind, correlation, &swim);
}

void gossip_notify(struct membership *membership, uint32_t slot)
{
    gossip_send(membership, slot, KIND_SWIM_NEWS, 0, &(struct gossip_swim){0});
}

void gossip_forward(struct membership *membership, uint32_t slot,
                    const struct member_record *record)
{
    uint8_t bytes[METADATA_BYTES_MAX * 2 + WITNESSES_BYTES_MAX * 3];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&member_record_schema, record, &writer);
    if (writer.is_bad)
        return; /* larger than any record of a correct node */
    const struct gossip_swim swim = {.news = span_of(bytes, sizeof bytes - writer.left)};
    gossip_send_plain(membership, slot, KIND_SWIM_NEWS, 0, &swim);
}

/* Urgent updates are sent with the next tick, but rounds have a minimum interval. During a burst
 * each round therefore carries a full frame instead of one update. */

enum {
    ROUND_INTERVAL_MIN_MS = 10, /*  100 rounds a second at most */
    PICK_TRIES = 4,             /* a small mesh has fewer members than fanout */
};

/* A larger cluster has more updates at once, so its rounds wait a millisecond per member. */
static uint32_t round_interval_ms(const struct membership *membership, enum update_class class)
{
    uint32_t usual_ms = membership_config(membership)->interval_ms;
    uint32_t members = members_live(&membership->members);
    if (class != UPDATE_URGENT && class != UPDATE_JOIN)
        return usual_ms;
    uint32_t urgent_ms = members < usual_ms ? members : usual_ms;
    return urgent_ms > ROUND_INTERVAL_MIN_MS ? urgent_ms : ROUND_INTERVAL_MIN_MS;
}

void gossip_put(struct membership *membership, uint32_t slot, enum update_class class, bool is_full)
{
    dissemination_put(&membership->dissemination, slot, class, is_full);
    uint64_t now_ns = membership->context->now_ns;
    uint64_t interval_ms = round_interval_ms(membership, class);
    /* Verdicts and refutations end work, and writes wait for them, so overload delays only the
     * rest. */
    if (class != UPDATE_URGENT || members_entry(&membership->members, slot).state == MEMBER_SUSPECT)
        interval_ms *= context_stretch(membership->context);
    uint64_t at_ns = membership->gossip.sent_ns + interval_ms * MS_NS;
    at_ns = at_ns > now_ns ? at_ns : now_ns;
    struct deadline *deadline = &membership->gossip.deadline;
    if (!timer_wheel_is_set(deadline) || deadline->at_ns > at_ns)
        membership_set_deadline(membership, deadline, gossip_due, at_ns);
}

static bool is_among(const uint32_t *list, uint32_t count, uint32_t slot)
{
    for (uint32_t i = 0; i < count; i++) {
        if (list[i] == slot)
            return true;
    }
    return false;
}

void gossip_due(struct deadline *due)
{
    struct membership *membership = due->owner;
    const struct gossip_config *config = membership_config(membership);
    uint32_t fanout = config->fanout < FANOUT_MAX ? config->fanout : FANOUT_MAX;
    uint32_t chosen[FANOUT_MAX];
    uint32_t count = 0;
    for (uint32_t tries = 0; count < fanout && tries < fanout * PICK_TRIES; tries++) {
        uint32_t slot = members_random(&membership->members, &membership->random);
        if (slot == MEMBER_NONE)
            break;
        if (!is_among(chosen, count, slot))
            chosen[count++] = slot;
    }
    for (uint32_t i = 0; i < count && !dissemination_is_empty(&membership->dissemination); i++)
        gossip_send(membership, chosen[i], KIND_SWIM_NEWS, 0, &(struct gossip_swim){0});
    membership->gossip.sent_ns = membership->context->now_ns;
    if (count == 0)
        return; /* alone: updates wait for the first member */
    if (!dissemination_is_empty(&membership->dissemination))
        membership_set_deadline(membership, &membership->gossip.deadline, gossip_due,
                                membership->context->now_ns +
                                    context_stretch_ns(membership->context, config->interval_ms));
}
