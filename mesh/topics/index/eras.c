/* eras.c - arithmetic on topics.term, the highest term seen. */
#include "mesh/topics/index/eras.h"

#include "mesh/topics/index/log_writers.h"

/* A sequencer begins a term for each topic that it creates or takes over; after 2^20 of them it
 * continues in the next era. There are 2^43 eras and 2^23 ages. */
enum { ERA_BITS = 20, AGE_BITS = 40 };

uint64_t eras_of_term(uint64_t term)
{
    return 1 + (term >> ERA_BITS);
}

uint64_t eras_first_term(uint64_t era)
{
    return era == 0 ? 0 : (era - 1) << ERA_BITS;
}

uint64_t eras_current(const struct topics *topics)
{
    return eras_of_term(topics->term);
}

bool eras_has_begun_since(const struct topics *topics, uint64_t term)
{
    return eras_of_term(term) < eras_of_term(topics->term + 1);
}

void eras_begin(struct topics *topics)
{
    topics->term |= (UINT64_C(1) << ERA_BITS) - 1;
}

void eras_learn(struct topics *topics, uint64_t era)
{
    uint64_t first = eras_first_term(era);
    if (first > topics->term && first <= TOPICS_TERM_MAX)
        topics->term = first;
}

uint64_t eras_first_term_after(uint64_t term)
{
    return ((term + 1) | ((UINT64_C(1) << AGE_BITS) - 1)) + 1;
}

bool eras_is_of_earlier_age(const struct topics *topics, uint64_t term)
{
    return term >> AGE_BITS < (topics->term + 1) >> AGE_BITS;
}

bool eras_begin_age(struct topics *topics, uint64_t term)
{
    uint64_t last = eras_first_term_after(term) - 1;
    if (last <= topics->term || last >= TOPICS_TERM_MAX)
        return false;
    topics->term = last;
    return true;
}

void eras_compare_age(struct topics *topics, const struct topic *local, uint64_t term)
{
    if (topics->has_joined && local->log_writer->instance == topics->persist.writer &&
        local->version.term >> AGE_BITS == term >> AGE_BITS)
        topics->sequencers.is_age_reused = true;
}

void eras_learn_age(struct topics *topics, uint64_t term)
{
    if (topics->sequencers.is_open)
        return; /* the age is already known */
    topics->sequencers.knows_age = topics->sequencers.knows_age || term != 0;
    if (term > topics->term && term <= TOPICS_TERM_MAX)
        topics->term = term;
}

/* Fences a sender that was declared dead. Its retry passes, with the next era from the refusal. */
static bool fence_lost_sender(struct topics *topics, uint64_t sender, const struct topic *topic,
                              uint64_t era)
{
    const struct log_writer *log_writer = log_writers_find(topics, sender);
    if (log_writer == NULL || era > log_writer->lost_era || topic->log_writer != &topics->own ||
        topic->position <= log_writer->lost_head)
        return false;
    eras_learn(topics, log_writer->lost_era + 1);
    return true;
}

bool eras_is_superseded(struct topics *topics, uint64_t sender, struct span path, uint64_t era)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path);
    if (!topics->sequencers.is_open) /* the sender may have begun an age since this one joined */
        eras_learn(topics, era);
    if (era != 0 && topic != NULL && fence_lost_sender(topics, sender, topic, era))
        return true;
    if (era == 0 || topic == NULL || eras_of_term(topic->version.term) <= era)
        return false;
    if (topics->views.is_enabled) /* every join begins an era, and must not fail writes */
        return era < topics->views.rejoined_era;
    bool is_own = topic->version.instance == topics->own.instance;
    return !is_own || !topics->sequencers.stayed_connected;
}
