/* quorum.c - all members are queried at once, so a slow minority delays no write. Every success
 * logs an entry, so a confirmation of its position cannot predate its execution. */
#include "mesh/topics/write/quorum.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/views.h"

void quorum_query(struct topics *topics)
{
    const struct log_view query = {.op = LOG_VIEW_QUERY, .position = log_head(&topics->log)};
    if (!views_is_serving(topics))
        return; /* the next view begins with a query */
    if (topics->log.pushed < query.position)
        log_push(&topics->log);
    views_broadcast(topics, query);
}

void quorum_query_received(struct topics *topics, struct log_writer *sequencer, uint64_t position)
{
    sequencer->view.queried = position;
    sequencer->view.answered = 0; /* the last answer may have been lost */
    quorum_answer(topics, sequencer);
}

void quorum_answer(struct topics *topics, struct log_writer *sequencer)
{
    struct view_peer *peer = &sequencer->view;
    uint64_t have = sequencer->replica.have, installed = topics->own.view.installed;
    if (peer->answered >= peer->queried || peer->answered >= have)
        return;
    if (installed != peer->installed || installed != eras_current(topics))
        return;
    peer->answered = have;
    views_send(topics, sequencer, (struct log_view){.op = LOG_VIEW_CONFIRM, .position = have},
               (struct span){0});
}

/* Returns how many members have more than `position`, and in *least what all of those have. */
static uint32_t count_above(const struct topics *topics, uint64_t position, uint64_t *least)
{
    const struct log_writer *member;
    uint32_t members = 1;
    *least = UINT64_MAX;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        if (member->view.confirmed <= position)
            continue;
        members++;
        *least = member->view.confirmed < *least ? member->view.confirmed : *least;
    }
    return members;
}

uint64_t quorum_confirmed(struct topics *topics, struct log_writer *member,
                          const struct log_view *fields)
{
    const struct view_record *view = topics->views.served;
    uint64_t position = topics->confirmed, next;
    if (view == NULL || fields->position <= position || fields->position > log_head(&topics->log))
        return position;
    if (fields->installed != view->fields.view || fields->installed_by != view->fields.proposer)
        return position;
    member->view.confirmed = fields->position;
    while (count_above(topics, position, &next) >= views_quorum(topics, view))
        position = next;
    return position;
}
