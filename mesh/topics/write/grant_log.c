/* grant_log.c - records bypass the sequencers, because their revisions order them. */
#include "mesh/topics/write/grant_log.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_merge.h"
#include "proto/kind.h"

bool grant_log_is_writable(const struct topics *topics)
{
    return sequencer_map_is_synced(topics) && sequencer_map_has_min_members(topics) &&
           !topics->is_retired;
}

enum error grant_log_write(struct topics *topics, const struct stored_grants *record)
{
    struct topic_entry entry = grant_store_entry_of(record);
    return topic_merge_write(topics, &entry);
}

uint64_t grant_log_push(struct topics *topics)
{
    struct log *log = &topics->log;
    if (log->pushed < log_head(log))
        log_push(log);
    topics->acks.wanted = log_head(log);
    return log_head(log);
}

bool grant_log_is_replicated(const struct topics *topics, uint64_t head)
{
    return topics->confirmed >= head;
}

bool grant_log_is_joining(const struct topics *topics)
{
    return topics->sequencers.state == SEQUENCING_IDLE;
}

bool grant_log_is_collecting(const struct topics *topics)
{
    return sequencer_map_is_collecting(topics);
}

void grant_log_confirmed(struct topics *topics)
{
    struct log_writer *log_writer;
    uint32_t number = 0;
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        if (log_writer->is_live || log_writer == &topics->own)
            continue;
        log_writer->may_lack_grants = true;
        grant_log_warn_member(topics, log_writer->instance); /* its link may still carry entries */
    }
}

void grant_log_member_missed(struct topics *topics, uint64_t instance)
{
    struct log_writer *log_writer = log_writers_find(topics, instance);
    if (topics->context->config->min_members > 1 || log_writer == NULL ||
        log_writer->may_lack_grants)
        return;
    log_writer->may_lack_grants = true;
    grant_log_warn_member(topics, instance);
}

void grant_log_warn_member(struct topics *topics, uint64_t instance)
{
    const struct outgoing message = {.kind = KIND_GRANTS_SUSPEND};
    const struct log_writer *log_writer = log_writers_find(topics, instance);
    if (log_writer != NULL && log_writer->may_lack_grants)
        (void)links_send(topics->context->links, instance, &message);
}
