/* retained_values.c - a retained value is an ordinary SET entry with emit fields in its parts. */
#include "mesh/topics/retained_values.h"

#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/delivery/subscriber_state.h"
#include "mesh/topics/index/expiry_index.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/internal.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/removals.h"
#include "mesh/topics/write/sequencer.h"
#include "mesh/topics/write/writes.h"

enum { HEAD_BYTES_MAX = 24 }; /* of a log_head group */

void retained_values_set_observer(struct topics *topics, struct topic_observer observer)
{
    topics->observer = observer;
}

void retained_values_observe(struct topics *topics, bool is_observed)
{
    topics->is_observed = is_observed;
}

static bool is_current(const struct topics *topics, const struct topic *topic)
{
    return topic_tree_has_value(topic) &&
           (!expiry_index_has(topic) || topic->expires_ns > topics->context->now_ns);
}

void retained_values_note_absence(struct topics *topics, uint64_t peer)
{
    topics->own.returned_ns = topics->context->now_ns;
    writes_link_up(topics, peer); /* it has dropped what came from a dead member */
    topics->skipped.missed = topics->skipped.count;
    delivery_report_missed(topics);
}

bool retained_values_is_subscribed(struct topics *topics, const struct session *session,
                                   struct span path)
{
    const struct subscriber *subscriber = subscriber_state_of(topics, session->slot);
    return subscriber->first != NULL && (subscriber->delivered_at == topics->subscribers->changes ||
                                         subscriber_state_receives(topics, session, path));
}

bool retained_values_redefines(const struct topics *topics, const struct retained_value *value)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, value->path);
    return !topic_tree_has_value(topic) || topic->value_type != value->type;
}

const char *retained_values_admit(struct topics *topics, struct span path)
{
    const struct history *history =
        history_at(topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path));
    return history != NULL && history_exists(history)
               ? "the path has published messages, so it cannot retain a value; remove it first"
               : NULL;
}

const char *retained_values_check_space(struct topics *topics, struct span path, size_t bytes)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path);
    return topic_quota_admit(topics, topic, path, bytes);
}

void retained_values_write(struct topics *topics, const struct retained_value *value,
                           bool may_modify, uint64_t token)
{
    struct topic_set set = {
        .path = value->path,
        .type = value->type,
        .rights = TOPIC_PERMISSION_UPDATE | (may_modify ? TOPIC_PERMISSION_MODIFY : 0),
        .ttl_ms = value->ttl_ms,
        .is_emitted = true,
        .delivery = value->level,
        .asker = value->sender,
        .headers = value->headers,
        .principal = value->principal,
        .published_ms = value->published_ms,
    };
    writes_set_own(topics, &set, value->value, token);
}

void retained_values_remove(struct topics *topics, struct span path, uint64_t token)
{
    removals_own(topics, path, token);
}

void retained_values_pass(struct retained_cursor *cursor, struct span path)
{
    memcpy(cursor->path, path.data, path.bytes);
    cursor->bytes = (uint16_t)path.bytes;
}

bool retained_values_has_passed(const struct retained_cursor *cursor, struct span path)
{
    return topic_tree_compare(path, span_of(cursor->path, cursor->bytes)) <= 0;
}

enum retained_scan retained_values_next(struct topics *topics, struct span selector,
                                        struct retained_cursor *cursor, uint32_t *budget,
                                        struct retained_value *value)
{
    struct topic *next, *topic = topic_tree_next_after(&topics->tree, TOPIC_ENTRY_SET,
                                                       span_of(cursor->path, cursor->bytes));
    for (; *budget > 0; topic = next) {
        --*budget;
        if (topic == NULL)
            return RETAINED_END;
        if (topic_tree_step_indexed(&topics->tree, selector, topic, &next) &&
            is_current(topics, topic)) {
            *value = delivery_retained_value(topics, topic);
            return RETAINED_FOUND;
        }
        if (next == NULL)
            return RETAINED_END;
        retained_values_pass(cursor, topic_tree_path(topic));
    }
    return RETAINED_PAUSED;
}

bool retained_values_find(const struct topics *topics, struct span path,
                          struct retained_value *value)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path);
    if (!is_current(topics, topic))
        return false;
    *value = delivery_retained_value(topics, topic);
    return true;
}

uint32_t retained_values_count(const struct topics *topics)
{
    return topics->tree.count;
}

struct span retained_values_heads(const struct topics *topics, uint8_t *buffer, size_t bytes)
{
    struct log_head head = {.writer = topics->own.instance, .have = log_head(&topics->log)};
    const struct replica *replica;
    uint32_t number = 0;
    struct writer writer;
    writer_init(&writer, buffer, bytes);
    schema_group_encode(&log_head_schema, &head, &writer);
    while (writer.left >= HEAD_BYTES_MAX &&
           (replica = replica_set_next(&topics->replicas, &number)) != NULL) {
        head = (struct log_head){.writer = replica->writer, .have = replica->have};
        if (replica->state != REPLICA_UNFOLLOWED)
            schema_group_encode(&log_head_schema, &head, &writer);
    }
    return span_of(buffer, bytes - writer.left);
}

bool retained_values_has_log(const struct topics *topics, uint64_t writer, uint64_t version)
{
    const struct replica *replica = replica_set_find(&topics->replicas, writer);
    return replica == NULL || replica->state == REPLICA_UNFOLLOWED || replica->have >= version;
}
