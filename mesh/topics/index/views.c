/* views.c - records are sorted by era. They travel outside the logs, so neither files nor older
 * releases receive them. A missing one can only turn a success into OUTCOME_UNKNOWN. */
#include "mesh/topics/index/views.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"

static size_t record_bytes(uint32_t logs)
{
    return sizeof(struct view_record) + logs * (sizeof(struct log_head) + sizeof(uint64_t));
}

static void drop_oldest(struct topics *topics)
{
    struct views *views = &topics->views;
    struct view_record *oldest = views->records[0];
    if (views->served == oldest) {
        views->served = NULL;
        views->term_limit = 0;
    }
    views->count--;
    for (uint32_t i = 0; i < views->count; i++)
        views->records[i] = views->records[i + 1];
    memory_free(&topics->context->memory, MEMORY_DIRECTORY, oldest,
                record_bytes(oldest->log_count));
}

static const struct view_record *find_record(const struct topics *topics, uint64_t era)
{
    for (uint32_t i = topics->views.count; i > 0; i--) {
        if (topics->views.records[i - 1]->fields.view == era)
            return topics->views.records[i - 1];
    }
    return NULL;
}

bool views_add(struct topics *topics, const struct log_view *fields, struct span cut)
{
    struct views *views = &topics->views;
    struct log_head head;
    enum error error;
    uint32_t logs = 0;
    if (find_record(topics, fields->view) != NULL)
        return true;
    for (struct span rest = cut; replica_set_heads_next(&rest, &head, &error);)
        logs++;
    struct view_record *view =
        memory_new(&topics->context->memory, MEMORY_DIRECTORY, record_bytes(logs));
    if (view == NULL)
        return false;
    view->fields = *fields;
    view->received_ns = topics->context->now_ns;
    view->members = (void *)(view->cut + logs);
    while (replica_set_heads_next(&cut, &head, &error)) {
        view->cut[view->log_count++] = head;
        if (head.is_member)
            view->members[view->member_count++] = head.writer;
    }
    if (views->count == VIEWS_MAX)
        drop_oldest(topics);
    uint32_t at = views->count++;
    for (; at > 0 && views->records[at - 1]->fields.view > fields->view; at--)
        views->records[at] = views->records[at - 1];
    views->records[at] = view;
    eras_learn(topics, fields->view);
    return true;
}

uint64_t views_age_ms(const struct topics *topics, const struct view_record *view)
{
    uint64_t age_ms = view->fields.age_ms + (topics->context->now_ns - view->received_ns) / MS_NS;
    return age_ms < RECEIPT_TTL_MS ? age_ms : RECEIPT_TTL_MS;
}

void views_expire(struct topics *topics)
{
    const struct views *views = &topics->views;
    while (views->count > 1 && views_age_ms(topics, views->records[1]) == RECEIPT_TTL_MS)
        drop_oldest(topics);
}

void views_clear(struct topics *topics)
{
    while (topics->views.count > 0)
        drop_oldest(topics);
}

const struct view_record *views_newest(const struct topics *topics)
{
    return topics->views.count == 0 ? NULL : topics->views.records[topics->views.count - 1];
}

/* A lower setting applies only from the next view on. Until that serves, the acknowledged writes
 * may be on nodes that have left. */
uint32_t views_quorum(const struct topics *topics, const struct view_record *view)
{
    uint32_t own = topics->context->config->min_members;
    return own > view->fields.quorum ? own : view->fields.quorum;
}

bool views_is_installed_at(const struct view_record *view, const struct log_writer *member)
{
    return member != NULL && member->view.installed == view->fields.view &&
           member->view.installed_by == view->fields.proposer;
}

bool views_is_installed_by_quorum(struct topics *topics, const struct view_record *view)
{
    uint32_t installed = 0;
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct log_writer *member = log_writers_find(topics, view->members[i]);
        if (member == NULL || !views_is_installed_at(view, member))
            continue;
        if (member->view.installations >= views_quorum(topics, view))
            return true;
        installed++;
    }
    return installed >= views_quorum(topics, view);
}

static bool is_within_cut(const struct view_record *view, uint64_t writer, uint64_t position)
{
    for (uint32_t i = 0; i < view->log_count; i++) {
        if (view->cut[i].writer == writer)
            return position <= view->cut[i].have;
    }
    return false;
}

bool views_has_kept(const struct topics *topics, uint64_t era, uint64_t writer, uint64_t position)
{
    const struct view_record *view = topics->views.served;
    if (view != NULL && view->fields.view == era)
        return writer == topics->own.instance; /* a path has one sequencer in a view */
    while (view != NULL && view->fields.view > era && is_within_cut(view, writer, position))
        view = find_record(topics, view->fields.previous);
    return view != NULL && view->fields.view == era;
}

bool views_is_inherited(const struct topics *topics, const struct topic *topic)
{
    return views_is_serving(topics) && eras_of_term(topic->version.term) < eras_current(topics);
}

void views_prepare_use(struct topics *topics, const struct topic *topic)
{
    const struct log_writer *source = topic == NULL ? NULL : topic->log_writer;
    if (!views_is_serving(topics) || source == NULL || source == &topics->own)
        return;
    if (topic->type == TOPIC_ENTRY_RULE || topic->type == TOPIC_ENTRY_GRANT ||
        topic->type == TOPIC_ENTRY_AGE)
        return; /* any node writes these in any view, and they have no receipts */
    bool is_file = log_writers_is_file(topics, source);
    if (!is_file && is_within_cut(topics->views.served, source->instance, topic->position))
        return;
    /* A file has no write from after this node first saw it, however late its entries are used. */
    uint64_t now_ns = topics->context->now_ns;
    uint64_t at_ns = is_file && source->lost_ns != 0 ? source->lost_ns : now_ns;
    receipts_note_gap(topics, (now_ns - at_ns) / MS_NS);
    log_move_horizon(&topics->log, at_ns);
}

bool views_has_lost_coordinator(struct topics *topics)
{
    const struct log_writer *coordinator = log_writers_find(topics, topics->views.coordinator);
    return coordinator == NULL || !coordinator->is_live ||
           topics->context->now_ns - topics->views.polled_ns >= VIEW_SILENCE_MS * MS_NS;
}

void views_send(struct topics *topics, const struct log_writer *peer, struct log_view fields,
                struct span body)
{
    struct context *context = topics->context;
    const struct view_record *newest = views_newest(topics);
    const struct link *link = links_of_instance(context->links, peer->instance);
    if (link == NULL || !link->forward_up || !peer->is_live)
        return;
    fields.min_members = context->config->min_members;
    fields.era = eras_current(topics);
    fields.known = newest == NULL ? 0 : newest->fields.view;
    fields.installed = topics->own.view.installed;
    fields.installed_by = topics->own.view.installed_by;
    fields.installations = topics->own.view.installations;
    fields.supports = topics->views.is_enabled && (peer->instance == topics->views.coordinator ||
                                                   views_has_lost_coordinator(topics));
    const struct outgoing message = {
        .kind = KIND_LOG_VIEW, .schema = &log_view_schema, .fields = &fields, .body = body};
    if (fields.op == LOG_VIEW_PROMISE || fields.op == LOG_VIEW_CONFIRM ||
        fields.op == LOG_VIEW_SIDE_CONFIRM)
        disk_sync_send(context, peer->instance, &message);
    else
        (void)links_send(context->links, peer->instance, &message); /* all requests are repeated */
}

void views_broadcast(struct topics *topics, struct log_view fields)
{
    const struct log_writer *peer;
    for (uint32_t number = 0; (peer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writers_is_serving(peer))
            views_send(topics, peer, fields, (struct span){0});
    }
}

void views_send_records(struct topics *topics, const struct log_writer *peer)
{
    for (uint32_t i = 0; i < topics->views.count; i++) {
        const struct view_record *view = topics->views.records[i];
        struct log_view fields = view->fields;
        struct span cut;
        fields.age_ms = (uint32_t)views_age_ms(topics, view);
        if (fields.view > peer->view.known &&
            replica_set_heads_encode(&topics->log, view->cut, view->log_count, &cut))
            views_send(topics, peer, fields, cut);
    }
}
