/* collect_answers.c - answers LOG_COLLECT with this node's log heads. An answer has the heads of
 * the time at which it is sent, so it is never stale. */
#include "mesh/topics/write/collect_answers.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/store/persist.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/sequencer_takeover.h"

static void send_heads(struct topics *topics, const struct log_writer *member)
{
    struct log_head *heads;
    uint32_t count = log_writers_heads(topics, &heads);
    struct topic_limits own = topic_quota_own(topics);
    struct log_collected response = {.stream = LOG_TOPICS,
                                     .bytes_max = own.bytes,
                                     .entries_max = own.count,
                                     .forgotten = topics->persist.forgotten,
                                     .is_provisional = !topics->persist.is_confirmed,
                                     .horizon_ms = receipts_complete_ms(topics),
                                     .term = topics->sequencers.is_open ? topics->term : 0,
                                     .has_crashed = !topics->sequencers.is_open &&
                                                    topics->context->config->has_crashed,
                                     .awaits_members = topics->sequencers.awaits_members,
                                     .deaths = member->side.deaths,
                                     .reads = TOPIC_ENTRY_TYPES - 1};
    if (topics->histories.count > 0 || topics->context->config->persists_topics)
        response.wall_ms = topics->context->wall_ms;
    if (count > 0)
        replica_set_heads_send_collected(&topics->log, member->instance, member->held.correlation,
                                         &response, heads, count);
}

static void answer_if_possible(struct topics *topics, struct log_writer *member)
{
    struct held_collect *held = &member->held;
    if (member->replica.have < held->fields.head ||
        !log_can_respond(&topics->log, member->instance))
        return;
    if (held->fields.term == 0 && persist_is_in_doubt(topics, held->fields.forgotten))
        return; /* this node's own collection decides first */
    list_remove(&topics->held_collects, &held->in_held);
    sequencer_takeover_request_received(topics, member, &held->fields);
    send_heads(topics, member);
}

enum error collect_answers_request_received(struct topics *topics, uint64_t peer,
                                            const struct message *message)
{
    struct log_collect fields;
    if (schema_decode(&log_collect_schema, message->fields, &fields) != ERROR_OK ||
        fields.stream != LOG_TOPICS || message->correlation == 0)
        return ERROR_INVALID_MESSAGE;
    struct log_writer *member = log_writers_find(topics, peer);
    if (member == NULL || !member->is_live)
        return ERROR_OK; /* it asks again when this node has connected to it */
    struct held_collect *held = &member->held;
    topic_quota_limits_received(topics, member, fields.bytes_max, fields.entries_max);
    held->fields = fields;
    held->correlation = message->correlation;
    if (!list_has(&topics->held_collects, &held->in_held))
        list_append(&topics->held_collects, &held->in_held);
    answer_if_possible(topics, member);
    return ERROR_OK;
}

void collect_answers_advance(struct topics *topics)
{
    struct list_node *next;
    for (struct list_node *at = topics->held_collects.first; at != NULL; at = next) {
        next = at->next;
        answer_if_possible(topics, CONTAINER_OF(at, struct log_writer, held.in_held));
    }
}
