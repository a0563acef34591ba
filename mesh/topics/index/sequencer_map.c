/* sequencer_map.c - the member with the highest weight for a path wins; ties go to the higher
 * instance. */
#include "mesh/topics/index/sequencer_map.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/views.h"

enum { MEMBERS_AT_FIRST = 16 };

static bool add_member(struct topics *topics, uint64_t instance)
{
    struct sequencers *all = &topics->sequencers;
    if (!MEMORY_GROW(&topics->context->memory, MEMORY_DIRECTORY, all->members, all->count,
                     &all->capacity, MEMBERS_AT_FIRST))
        return false;
    all->members[all->count++] = instance;
    return true;
}

void sequencer_map_members_changed(struct topics *topics)
{
    struct sequencers *all = &topics->sequencers;
    const struct log_writer *log_writer;
    uint32_t number = 0;
    all->count = topics->context->syncing = 0;
    all->has_changed = all->has_moved = topics->views.has_work = true;
    bool is_complete = all->state == SEQUENCING_IDLE || add_member(topics, topics->own.instance);
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        if (log_writers_is_serving(log_writer))
            is_complete = add_member(topics, log_writer->instance) && is_complete;
        else
            topics->context->syncing += log_writer->is_live;
    }
    if (!is_complete)
        all->count = 0; /* a partial list could select the wrong sequencer */
}

static uint64_t highest_weight(const uint64_t *members, uint32_t count, uint64_t path_hash,
                               uint64_t best, uint64_t *weight)
{
    for (uint32_t i = 0; i < count; i++) {
        uint64_t other = topic_weight(path_hash, members[i]);
        if (best == 0 || other > *weight || (other == *weight && members[i] > best)) {
            best = members[i];
            *weight = other;
        }
    }
    return best;
}

/* Returns the path's sequencer in the serving view, or 0 if none serves. */
static uint64_t find_in_view(const struct topics *topics, uint64_t path_hash)
{
    const struct view_record *view = topics->views.served;
    uint64_t weight = 0;
    return views_is_serving(topics)
               ? highest_weight(view->members, view->member_count, path_hash, 0, &weight)
               : 0;
}

uint64_t sequencer_map_find(const struct topics *topics, uint64_t path_hash)
{
    const struct sequencers *all = &topics->sequencers;
    uint64_t weight = 0;
    if (!topics->views.is_enabled)
        return highest_weight(all->members, all->count, path_hash, 0, &weight);
    const struct replica *peer =
        replica_set_find(&topics->replicas, find_in_view(topics, path_hash));
    return peer != NULL && log_writers_of(peer)->is_live ? peer->writer : topics->own.instance;
}

bool sequencer_map_has_regained(const struct topics *topics, struct span path, uint64_t term)
{
    const struct former_sequencer *former = topics->sequencers.former;
    if (term > former->term || topics->views.is_enabled) /* each view has terms of its own */
        return false;
    uint64_t hash = topic_path_hash(path), own = topic_weight(hash, topics->own.instance);
    for (uint32_t i = 0; i < FORMER_SEQUENCERS_MAX && term <= former[i].term; i++) {
        if (topic_weight(hash, former[i].instance) > own)
            return true;
    }
    return false;
}

bool sequencer_map_must_wait(const struct topics *topics, uint64_t path_hash)
{
    const struct sequencers *all = &topics->sequencers;
    uint64_t weight = 0;
    if (topics->is_sealed)
        return true;
    if (topics->views.is_enabled && find_in_view(topics, path_hash) != topics->own.instance)
        return true;
    if (!sequencer_map_is_collecting(topics) || all->gained_all)
        return sequencer_map_is_collecting(topics);
    uint64_t best = highest_weight(all->members, all->count, path_hash, 0, &weight);
    return highest_weight(all->lost, all->lost_count, path_hash, best, &weight) !=
           topics->own.instance;
}
