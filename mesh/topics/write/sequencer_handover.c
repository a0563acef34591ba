/* sequencer_handover.c - a TOPIC result without a correlation announces a retirement. */
#include "mesh/topics/write/sequencer_handover.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/write/collector.h"
#include "proto/kind.h"

/* A larger SET is refused without its value, and the client must retry: the reply shares a
 * frame. */
enum { RETURNED_BYTES_MAX = 512 * 1024 };

static void send_refusal(struct topics *topics, uint64_t instance, uint64_t correlation,
                         struct span body)
{
    struct topic_result result = {
        .code = ERROR_CLUSTER_REPARTITION,
        .text = span_text(pending_was_not_sent),
        .position = log_head(&topics->log),
        .era = eras_current(topics),
        .is_retired = topics->is_retired,
    };
    struct outgoing message = {.kind = KIND_TOPIC,
                               .correlation = correlation,
                               .schema = &topic_result_schema,
                               .fields = &result,
                               .body = body};
    (void)links_send(topics->context->links, instance, &message);
}

bool sequencer_handover_begin(struct topics *topics)
{
    const struct log_writer *log_writer;
    uint32_t number = 0;
    bool has_notified = false;
    /* Also without topics: the first SET or message may be on its way. */
    if (topics->sequencers.state == SEQUENCING_IDLE)
        return false;
    topics->is_retired = true;
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        if (!log_writer->is_live || log_writer->replica.have == 0)
            continue;
        send_refusal(topics, log_writer->instance, 0, (struct span){0});
        has_notified = true;
    }
    return has_notified;
}

void sequencer_handover_seal(struct topics *topics)
{
    const struct log_gather final = {.op = LOG_GATHER_FINAL};
    const struct log_writer *member;
    /* A node that is collecting may itself lack versions of its paths. */
    if (topics->is_sealed || topics->sequencers.state != SEQUENCING_SERVING)
        return;
    topics->is_sealed = true;
    if (topics->log.pushed < log_head(&topics->log))
        log_push(&topics->log);
    struct span heads = collector_encode_heads(topics);
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        if (log_writers_is_serving(member))
            (void)collector_send(topics, member, 0, final, heads); /* otherwise it asks others */
    }
}

void sequencer_handover_final_received(struct topics *topics, struct log_writer *leaver,
                                       struct span heads)
{
    struct log_head head;
    enum error error;
    leaver->has_final_heads = heads.bytes > 0;
    while (replica_set_heads_next(&heads, &head, &error)) {
        if (log_writers_is_needless(topics, &head))
            continue;
        struct log_writer *log_writer = log_writers_find(topics, head.writer);
        /* Only a collection finds a member from which a dead node's log can be pulled. */
        if (log_writer == NULL || (!log_writer->is_live && log_writer->replica.have < head.have))
            leaver->has_final_heads = false;
        else if (log_writers_learn(topics, &head) != NULL && head.have > log_writer->inherited)
            log_writer->inherited = head.have;
    }
}

bool sequencer_handover_is_complete(struct topics *topics)
{
    const struct sequencers *all = &topics->sequencers;
    const struct log_writer *log_writer;
    for (uint32_t i = 0; i < all->lost_count; i++) {
        log_writer = log_writers_find(topics, all->lost[i]);
        if (log_writer == NULL || !log_writer->has_final_heads)
            return false;
    }
    for (uint32_t number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writer->replica.have < log_writer->inherited)
            return false;
    }
    return true;
}

void sequencer_handover_give_back(struct topics *topics, uint64_t instance, uint64_t correlation,
                                  const struct topic_set *set, struct span value)
{
    size_t bytes = 4 + schema_measure(&topic_set_schema, set) + value.bytes;
    uint8_t *copy = bytes > RETURNED_BYTES_MAX ? NULL : arena_new(&topics->context->scratch, bytes);
    struct writer writer;
    if (copy == NULL) {
        send_refusal(topics, instance, correlation, (struct span){0});
        return;
    }
    writer_init(&writer, copy, bytes);
    schema_group_encode(&topic_set_schema, set, &writer);
    writer_span(&writer, value);
    send_refusal(topics, instance, correlation, span_of(copy, bytes));
}

/* Returns whether the SET may be forwarded again. It must not overwrite a later one that has
 * already reached the new sequencer. */
static bool is_in_time(const struct topics *topics, const struct pending_write *operation,
                       struct span path, bool has_left)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path);
    uint64_t sequencer = sequencer_map_find(topics, topic_path_hash(path));
    return has_left || topic == NULL || sequencer == operation->target ||
           topic->version.instance != sequencer;
}

bool sequencer_handover_take_back(struct topics *topics, struct pending_write *operation,
                                  const struct message *message)
{
    struct topic_set set;
    struct span value = message->body;
    enum error error;
    const struct log_writer *log_writer = log_writers_find(topics, operation->target);
    bool is_retired = log_writer != NULL && log_writer->is_retired;
    bool has_left = is_retired && !log_writer->is_live;
    if (!schema_group_next(&topic_set_schema, &value, &set, &error) ||
        !is_in_time(topics, operation, set.path, has_left))
        return false;
    set.until_ms = operation->until_ms;
    if (operation->bytes == NULL &&
        !pending_writes_store_message(topics, operation, &topic_set_schema, &set, value))
        return false;
    /* If that node has left already, later SETs may have gone to the successor. It refuses this one
     * if the topic was changed since. */
    operation->keeps_era = has_left;
    if (is_retired && !has_left ? !pending_writes_park_unsent(topics, operation, operation->target)
                                : !pending_writes_park_briefly(topics, operation))
        return false;
    pending_writes_put_in_order(topics, operation);
    if (has_left || sequencer_map_find(topics, topic_path_hash(set.path)) != operation->target)
        topics->sequencers.has_changed = true; /* forward it at once */
    return true;
}

void sequencer_handover_on_result(struct log_writer *log_writer, const struct topic_result *result)
{
    log_writer->is_retired = log_writer->is_retired || result->is_retired;
}
