/* writes.c - what a reply guarantees.
 *
 * (W1) An accepted SET or REMOVE is answered exactly once, unless its session ends.
 * (W2) CLUSTER_REPARTITION means that the write was not executed and never will be: no sequencer
 *      has seen it or will see it, or one refused it. A write that may have left this node is never
 *      rerouted unless the sequencer returned it; in doubt the reply is OUTCOME_UNKNOWN.
 * (W3) OK means that this node's tree has the write or a later version. So does a second node's:
 *      the sequencer's if it was forwarded, and otherwise a peer's, see write_acks.h.
 *      While views apply, a quorum has it, and every later view builds on it. Otherwise the larger
 *      side has a conditional write or an append, see larger_side.h. */
#include "mesh/topics/write/writes.h"

#include "mesh/node/peer_clock.h"
#include "mesh/queue/send_queue.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/retention.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/dedup.h"
#include "mesh/topics/write/larger_side.h"
#include "mesh/topics/write/quorum.h"
#include "mesh/topics/write/removals.h"
#include "mesh/topics/write/sequencer.h"
#include "mesh/topics/write/sequencer_handover.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"
#include "proto/path.h"
#include "proto/selector.h"
#include "proto/value.h"

enum { WATCHED_BYTES_MAX = 16 * 1024 }; /* largest sampled value: about 20 us */

static const char *const no_sequencer = "no node of the cluster sequences topics yet; try again";
static const char *const too_few_members =
    "this node sees fewer members than writes.min_members; nothing was done; try another node";
static const char *const too_many_wait =
    "too many updates are waiting for other nodes: 4,096 per session, 16,384 per node";
static const char *const stalled =
    "the update waited for 5 s: this node was stalled, or subscribers or other nodes were too "
    "slow; nothing was done; try again";
static const char *const is_unsynced =
    "the write was executed, but this node could not sync topics.file in time; it may be lost";
static const char *const is_unknown =
    "the topic's sequencer did not respond or was lost; the update may have been applied";

static void finish_code(struct topics *topics, struct pending_write *operation, enum error code,
                        const char *text)
{
    uint32_t removed = operation->is_remove ? operation->result.count : 0;
    if (removed > 0)
        /* some topics are removed, so "nothing was done" would be wrong */
        code = ERROR_OUTCOME_UNKNOWN;
    operation->result =
        (struct topic_result){.code = (uint16_t)code, .text = span_text(text), .count = removed};
    pending_writes_finish(topics, operation);
}

/* Fails the operation with OUTCOME_UNKNOWN: the sequencer is lost or unresponsive. */
static void fail_unknown(struct topics *topics, struct pending_write *operation)
{
    finish_code(topics, operation, ERROR_OUTCOME_UNKNOWN, is_unknown);
}

static uint8_t write_permissions(const struct topics *topics, const struct session *session,
                                 struct span path)
{
    bool may_update =
        sessions_is_permitted(topics->sessions, session, PERMISSION_UPDATE_TOPIC, path);
    bool may_modify =
        sessions_is_permitted(topics->sessions, session, PERMISSION_MODIFY_TOPIC, path);
    return (uint8_t)((may_update ? TOPIC_PERMISSION_UPDATE : 0) |
                     (may_modify ? TOPIC_PERMISSION_MODIFY : 0));
}

static bool awaits_grants(const struct topics *topics, const struct session *session,
                          const struct topic_set *set)
{
    return session != NULL && session->permissions.awaits_grants &&
           (sessions_awaits_grants(topics->sessions, session, PERMISSION_UPDATE_TOPIC, set->path) ||
            sessions_awaits_grants(topics->sessions, session, PERMISSION_MODIFY_TOPIC, set->path));
}

static void reply_error(struct topics *topics, struct session *session, uint64_t correlation,
                        enum error code, const char *text)
{
    struct topic_result result = {.code = (uint16_t)code, .text = span_text(text)};
    pending_writes_reply(topics, session, correlation, &result);
}

/* Replaces the publisher by the author that it names, if it may. The field is cleared, so that a
 * sequencer of any release records the author like any other principal. */
static bool apply_author(const struct topics *topics, const struct session *session,
                         struct topic_set *set)
{
    if (!sessions_is_permitted(topics->sessions, session, PERMISSION_PUBLISH_AS, set->path))
        return false;
    set->principal = set->author;
    set->author = (struct span){0};
    return true;
}

static void deny(struct topics *topics, struct session *session, uint64_t correlation,
                 enum permission permission, struct span path)
{
    struct strbuf text;
    sessions_format_denied(topics->sessions, session, permission, path, &text);
    struct topic_result result = {.code = ERROR_ACCESS_DENIED, .text = strbuf_span(&text)};
    pending_writes_reply(topics, session, correlation, &result);
}

/* Forwards a SET. If the sequencer is unreachable, parks it until the link is back or a
 * failover. */
static void forward_set(struct topics *topics, struct pending_write *operation, uint64_t target,
                        const struct topic_set *set, struct span body)
{
    const struct context *context = topics->context;
    struct topic_set timed = *set;
    timed.until_ms = peer_clock_until_ms(context, links_of_instance(context->links, target),
                                         set->until_ms * MS_NS);
    struct outgoing outgoing = {.kind = KIND_SET,
                                .flags = MESSAGE_WANTS_ANSWER,
                                .correlation = operation->number,
                                .schema = &topic_set_schema,
                                .fields = &timed,
                                .is_copied = set->is_emitted,
                                .body = body};
    operation->until_ms = set->until_ms;
    operation->is_identified = dedup_is_identified(set);
    if (pending_writes_forward(topics, operation, target, &outgoing, set->path)) {
        /* A link may lose the write or its reply. A library then needs time for its retry. */
        if (operation->is_identified && set->key.bytes == 0)
            timer_wheel_set(context->deadlines, &operation->deadline, operation->begin_by_ns);
        return;
    }
    bool is_kept = operation->bytes != NULL ||
                   pending_writes_store_message(topics, operation, &topic_set_schema, set, body);
    if (!is_kept || !pending_writes_park_unsent(topics, operation, target))
        pending_writes_finish_unsent(topics, operation, target);
}

/* Returns whether a SET of one of this node's paths must be parked. */
static bool must_park(struct topics *topics, const struct topic_set *set, uint64_t hash)
{
    return sequencer_map_must_wait(topics, hash) || larger_side_holds_back(topics, set, hash);
}

static bool is_on_smaller_side(const struct topics *topics, const struct topic_set *set)
{
    return larger_side_governs(topics, set) && larger_side_is_smaller(topics);
}

static void execute_set(struct topics *topics, struct pending_write *operation,
                        const struct topic_set *set, struct span body)
{
    if (larger_side_governs(topics, set)) {
        larger_side_execute(topics, operation, set, body);
        return;
    }
    sequencer_set(topics, set, body, &operation->result);
    write_acks_note_executed(topics, operation);
    write_acks_finish(topics, operation);
}

/* Executes a valid SET here, parks it, or forwards it. */
static void route_set(struct topics *topics, struct session *session, const struct topic_set *set,
                      const struct message *message)
{
    uint64_t hash = topic_path_hash(set->path);
    uint64_t target = sequencer_map_find(topics, hash);
    struct topic_result result;
    struct pending_write *operation;
    bool is_behind = pending_writes_has_misrouted(topics, hash);
    bool can_execute =
        target == topics->own.instance && !is_behind && !must_park(topics, set, hash);
    if (!sequencer_map_has_min_members(topics)) {
        reply_error(topics, session, message->correlation, ERROR_CLUSTER_REPARTITION,
                    too_few_members);
    } else if (target == 0) {
        reply_error(topics, session, message->correlation, ERROR_CLUSTER_REPARTITION, no_sequencer);
    } else if (disk_sync_refuses_writes(topics->context)) {
        reply_error(topics, session, message->correlation, ERROR_CLUSTER_REPARTITION,
                    pending_disk_fails);
    } else if (is_on_smaller_side(topics, set)) {
        larger_side_note_refusal(topics);
        reply_error(topics, session, message->correlation, ERROR_CLUSTER_REPARTITION,
                    larger_side_refusal);
    } else if (can_execute && !write_acks_is_needed(topics) &&
               !context_syncs_writes(topics->context)) {
        sequencer_set(topics, set, message->body, &result);
        if (result.code == ERROR_OK)
            count(topics->context, COUNTER_writes_unreplicated);
        pending_writes_reply(topics, session, message->correlation, &result);
    } else if ((operation = pending_writes_take(topics, session, message->correlation)) == NULL) {
        reply_error(topics, session, message->correlation, ERROR_LIMIT_REACHED, too_many_wait);
    } else if (can_execute) {
        execute_set(topics, operation, set, message->body);
    } else if (target != topics->own.instance && !is_behind) {
        forward_set(topics, operation, target, set, message->body);
    } else if (!pending_writes_store_message(topics, operation, &topic_set_schema, set,
                                             message->body) ||
               !(is_behind ? pending_writes_park_behind(topics, operation, set->until_ms)
                           : pending_writes_park(topics, operation))) {
        finish_code(topics, operation, ERROR_CLUSTER_REPARTITION, pending_was_not_sent);
    }
}

/* Counts and logs malformed values, which break subscribers in other languages. libweft rejects
 * them, but the protocol lets other clients send them. To bound the cost, at most one value per
 * millisecond is checked. */
static void sample_value(struct topics *topics, const struct session *session,
                         const struct topic_set *set, struct span value)
{
    struct context *context = topics->context;
    if (set->type > VALUE_STRING || context->now_ns - topics->value_checked_ns < MS_NS ||
        value.bytes > WATCHED_BYTES_MAX || set->mode == TOPIC_SET_APPEND || set->is_erased)
        return;
    topics->value_checked_ns = context->now_ns;
    const char *errmsg = value_validate(set->type, value);
    if (errmsg == NULL)
        return;
    count(context, COUNTER_topic_values_unreadable);
    if (topics->value_logged_ns != 0 && context->now_ns - topics->value_logged_ns < 60000 * MS_NS)
        return;
    topics->value_logged_ns = context->now_ns;
    const uint64_t values[4] = {session->id.instance, session->id.serial};
    const struct span texts[3] = {set->path, span_text(errmsg)};
    client_events_log(topics->sessions, session, NOTICE_BAD_VALUE, values, texts);
}

enum error writes_set_from_session(struct topics *topics, struct session *session,
                                   const struct message *message)
{
    const struct span no_principal = {0};
    struct topic_set set;
    enum error error = schema_decode(&topic_set_schema, message->fields, &set);
    if (error != ERROR_OK)
        return error;
    const char *errmsg = NULL;
    if (path_parse(set.path, &set.path) != ERROR_OK) {
        error = ERROR_INVALID_PATH;
        errmsg = "a path consists of UTF-8 segments of 1 to 255 bytes joined by '/', at most 1,024 "
                 "bytes in total";
    } else if (!selector_is_path(set.path)) { /* no FETCH or REMOVE could name it */
        error = ERROR_INVALID_PATH;
        errmsg = "a topic's path cannot contain a star or a `+` segment: these are for selectors";
    } else {
        errmsg = sequencer_validate(&set, message->body, &error);
        set.asker = session->id;
        set.principal =
            set.mode == TOPIC_SET_MESSAGE ? session_table_principal(session) : no_principal;
        set.rights = write_permissions(topics, session, set.path);
    }
    if (errmsg == NULL && (dedup_is_identified(&set) || dedup_is_required(&set)))
        errmsg = dedup_bind(&set, session_table_principal(session), message->body, &error);
    set.until_ms = pending_writes_until_ms(topics, 0);
    set.era = eras_current(topics);
    set.is_emitted = false;
    set.published_ms = 0;
    if (errmsg == NULL && set.until_ms == 0) {
        error = ERROR_CLUSTER_REPARTITION;
        errmsg = stalled;
    }
    if (errmsg != NULL)
        reply_error(topics, session, message->correlation, error, errmsg);
    else if (awaits_grants(topics, session, &set))
        reply_error(topics, session, message->correlation, ERROR_NOT_READY,
                    sessions_grants_suspended);
    else if (set.rights == 0)
        deny(topics, session, message->correlation,
             set.amends ? PERMISSION_MODIFY_TOPIC : PERMISSION_UPDATE_TOPIC, set.path);
    else if (set.author.bytes > 0 && !apply_author(topics, session, &set))
        deny(topics, session, message->correlation, PERMISSION_PUBLISH_AS, set.path);
    else {
        sample_value(topics, session, &set,
                     span_of(message->body.data + set.expected_bytes,
                             message->body.bytes - set.expected_bytes));
        route_set(topics, session, &set, message);
    }
    return ERROR_OK;
}

void writes_set_own(struct topics *topics, struct topic_set *set, struct span value, uint64_t token)
{
    const struct message message = {.correlation = token, .body = value};
    set->until_ms = topics->context->now_ns / MS_NS + SET_BEGIN_MS;
    set->era = eras_current(topics);
    if (pending_writes_count(topics) >= OPERATIONS_OF_NODE_OWN_MAX)
        reply_error(topics, NULL, token, ERROR_CLUSTER_REPARTITION, too_many_wait);
    else
        route_set(topics, NULL, set, &message);
}

enum error writes_keep_from_session(struct topics *topics, struct session *session,
                                    const struct message *message)
{
    struct pending_write *operation = NULL;
    bool is_written = false;
    if (!sequencer_map_has_min_members(topics))
        sessions_send_error(topics->sessions, session, message->correlation,
                            ERROR_CLUSTER_REPARTITION, span_text(too_few_members));
    else if ((operation = pending_writes_take(topics, session, message->correlation)) == NULL)
        sessions_send_error(topics->sessions, session, message->correlation, ERROR_LIMIT_REACHED,
                            span_text(too_many_wait));
    if (operation == NULL)
        return ERROR_OK;
    operation->is_keep = true;
    enum error error = retention_from_session(topics, session, message, &is_written);
    if (is_written)
        write_acks_finish(topics, operation);
    else
        pending_writes_release(topics, operation);
    return error;
}

static bool is_applied(const struct topics *topics, const struct pending_write *operation)
{
    if (operation->is_remove)
        return removals_are_applied(topics, operation);
    const struct topic_result *result = &operation->result;
    struct topic_version version = {
        .term = result->term, .instance = result->instance, .n = result->n};
    struct span path = span_of(operation->forwarded, operation->forwarded_bytes);
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path);
    return topic != NULL && topic_version_compare(&topic->version, &version) >= 0;
}

/* Completes an operation once the local tree has it (W3). Reaching `position` in the sequencer's
 * log does not prove that: relayed by a third node, the log may omit an entry that another log has
 * superseded. The operation then waits for that other log. */
static void complete_or_await(struct topics *topics, struct pending_write *operation)
{
    struct log_writer *log_writer = log_writers_find(topics, operation->target);
    if (log_writer != NULL && log_writer->replica.have < operation->position) {
        pending_writes_await_log(topics, operation, log_writer);
    } else if (!is_applied(topics, operation)) {
        if (!pending_writes_await_others(topics, operation))
            fail_unknown(topics, operation);
    } else if (operation->is_remove) {
        removals_continue(topics, operation);
    } else {
        pending_writes_finish(topics, operation);
    }
}

static enum error result_from_node(struct topics *topics, struct log_writer *log_writer,
                                   const struct message *message)
{
    struct topic_result result;
    if (schema_decode(&topic_result_schema, message->fields, &result) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    sequencer_handover_on_result(log_writer, &result);
    struct pending_write *operation = pending_writes_find(topics, message->correlation);
    if (operation == NULL || operation->state != OPERATION_FORWARDED ||
        operation->target != log_writer->instance)
        return ERROR_OK; /* late */
    if (result.code == ERROR_OK)
        result.text = span_of(NULL, 0); /* the frame has the text, and may be gone soon */
    if (result.code != ERROR_OK && !topics->views.is_enabled) /* it could not promise that era */
        eras_learn(topics, result.era);
    pending_writes_activate(topics, operation);
    if (message->body.bytes > 0 && !operation->is_remove &&
        sequencer_handover_take_back(topics, operation, message))
        return ERROR_OK;
    operation->position = result.position;
    operation->term = result.term;
    if (operation->is_remove) {
        removals_on_result(topics, operation, &result);
        if (result.code != ERROR_OK)
            return ERROR_OK;
    } else {
        operation->result = result;
    }
    if (result.code == ERROR_OK)
        complete_or_await(topics, operation);
    else
        pending_writes_finish(topics, operation);
    return ERROR_OK;
}

/* A peer's write is parked while this node collects, or while the sequencer in this node's view is
 * unreachable: the sender may already know that it is lost and that this node succeeds it. */

/* The sender's own copy is enough for a success, unless views apply. */
static void reply_to_node(struct topics *topics, uint64_t instance, uint64_t correlation,
                          struct topic_result *result)
{
    if (result->code != ERROR_OK || !topics->views.is_enabled) {
        pending_writes_reply_to_node(topics, instance, correlation, result,
                                     result->code == ERROR_OK);
        return;
    }
    struct pending_write *operation = pending_writes_take(topics, NULL, correlation);
    if (operation == NULL)
        return; /* a REMOVE without paths; refusal_reason has refused anything else */
    operation->from = instance;
    operation->result = *result;
    write_acks_note_executed(topics, operation);
    write_acks_finish(topics, operation);
}

static void refuse_node(struct topics *topics, uint64_t instance, uint64_t correlation,
                        const char *reason)
{
    struct topic_result result = {
        .code = ERROR_CLUSTER_REPARTITION, .text = span_text(reason), .era = eras_current(topics)};
    reply_to_node(topics, instance, correlation, &result);
}

/* Returns why a parked or forwarded write must be refused for that topic, or NULL. */
static const char *refusal_reason(struct topics *topics, uint64_t sender, struct span path,
                                  uint64_t until_ms, uint64_t era)
{
    if (until_ms <= topics->context->now_ns / MS_NS)
        return pending_waited_too_long;
    if (!sequencer_map_has_min_members(topics))
        return too_few_members;
    if (disk_sync_refuses_writes(topics->context))
        return pending_disk_fails;
    if (topics->views.is_enabled && pending_writes_count(topics) == OPERATIONS_MAX)
        return too_many_wait;
    return eras_is_superseded(topics, sender, path, era) ? pending_was_superseded : NULL;
}

/* Returns the node that must first finish collecting, or be reached or lost; 0: none. */
static uint64_t awaited_for(struct topics *topics, const struct topic_set *set)
{
    uint64_t path_hash = topic_path_hash(set->path), target = sequencer_map_find(topics, path_hash);
    bool must_wait = target == topics->own.instance ? must_park(topics, set, path_hash)
                                                    : pending_writes_may_await(topics, target);
    return must_wait ? target : 0;
}

static uint64_t awaited_for_any(struct topics *topics, struct span paths, enum error *error)
{
    struct topic_path path;
    uint64_t awaited = 0;
    while (schema_group_next(&topic_path_schema, &paths, &path, error)) {
        if (awaited == 0)
            awaited = awaited_for(topics, &(struct topic_set){.path = path.path});
    }
    return awaited;
}

static bool park_for(struct topics *topics, struct pending_write *operation, uint64_t awaited)
{
    return awaited == topics->own.instance ? pending_writes_park(topics, operation)
                                           : pending_writes_park_unsent(topics, operation, awaited);
}

/* Parks a SET or REMOVE of another node, or refuses it. */
static void park_from_node(struct topics *topics, uint64_t instance, uint64_t awaited,
                           const struct schema *schema, const void *fields,
                           const struct message *message)
{
    struct pending_write *operation = pending_writes_take(topics, NULL, message->correlation);
    if (operation != NULL) {
        operation->from = instance;
        operation->is_remove = message->kind == KIND_REMOVE;
        if (pending_writes_store_message(topics, operation, schema, fields, message->body) &&
            park_for(topics, operation, awaited))
            return;
        pending_writes_release(topics, operation);
    }
    refuse_node(topics, instance, message->correlation, pending_was_not_sent);
}

/* Executes a peer's SET, or returns it if this node is not the sequencer. If it were forwarded, the
 * sender's later SETs could overtake it. */
static void set_for_node(struct topics *topics, uint64_t instance, uint64_t correlation,
                         const struct topic_set *set, struct span body)
{
    struct topic_result result;
    const char *reason = refusal_reason(topics, instance, set->path, set->until_ms, set->era);
    /* A node whose clock stood still in a pause reads old input without knowing its age. */
    if (reason == NULL && topics->observer.is_replaced != NULL &&
        topics->observer.is_replaced(topics->observer.self, set->asker, instance))
        reason = "the client has logged in with this session's name on another node";
    if (reason == NULL &&
        (topics->is_retired ||
         sequencer_map_find(topics, topic_path_hash(set->path)) != topics->own.instance)) {
        sequencer_handover_give_back(topics, instance, correlation, set, body);
        return;
    }
    if (reason == NULL && is_on_smaller_side(topics, set)) {
        larger_side_note_refusal(topics);
        reason = larger_side_refusal;
    }
    struct pending_write *operation = NULL;
    if (reason == NULL && larger_side_governs(topics, set) &&
        (operation = pending_writes_take(topics, NULL, correlation)) == NULL)
        reason = too_many_wait;
    if (reason != NULL) {
        refuse_node(topics, instance, correlation, reason);
    } else if (operation != NULL) {
        operation->from = instance;
        larger_side_execute(topics, operation, set, body);
    } else {
        sequencer_set(topics, set, body, &result);
        reply_to_node(topics, instance, correlation, &result);
    }
}

static enum error set_received(struct topics *topics, uint64_t instance,
                               const struct message *message)
{
    struct topic_set set;
    if (schema_decode(&topic_set_schema, message->fields, &set) != ERROR_OK ||
        path_parse(set.path, &set.path) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    set.until_ms = pending_writes_until_ms(topics, set.until_ms);
    if (topics->views.is_enabled || !topics->sequencers.is_open)
        eras_learn(topics, set.era); /* the sender may serve a view that is not here yet */
    uint64_t awaited = awaited_for(topics, &set);
    if (awaited != 0 && refusal_reason(topics, instance, set.path, set.until_ms, set.era) == NULL)
        park_from_node(topics, instance, awaited, &topic_set_schema, &set, message);
    else
        set_for_node(topics, instance, message->correlation, &set, message->body);
    return ERROR_OK;
}

/* Removes the topics that another node named. */
static void remove_for_node(struct topics *topics, uint64_t instance, uint64_t correlation,
                            const struct topic_remove *fields, struct span body)
{
    struct topic_result result = {0};
    struct topic_path path;
    enum error error;
    while (schema_group_next(&topic_path_schema, &body, &path, &error)) {
        const char *reason =
            refusal_reason(topics, instance, path.path, fields->until_ms, fields->era);
        if (reason == NULL && fields->values_only && removals_has_history(topics, path.path))
            continue;
        enum error verdict = reason != NULL ? ERROR_CLUSTER_REPARTITION
                                            : sequencer_remove(topics, path.path, fields->until_ms);
        if (verdict == ERROR_OK)
            result.count++;
        else if (verdict != ERROR_NO_SUCH_TOPIC)
            result.code = (uint16_t)verdict;
        const struct topic *removed = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path.path);
        if (removed != NULL && removed->version.term > result.term)
            result.term = removed->version.term;
    }
    if (result.code != ERROR_OK) {
        result.text = span_text(error_description(result.code));
        result.era = eras_current(topics);
    }
    reply_to_node(topics, instance, correlation, &result);
}

static enum error remove_received(struct topics *topics, uint64_t instance,
                                  const struct message *message)
{
    struct topic_remove fields;
    enum error error;
    if (schema_decode(&topic_remove_schema, message->fields, &fields) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    uint64_t awaited = awaited_for_any(topics, message->body, &error);
    if (error != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    fields.until_ms = pending_writes_until_ms(topics, fields.until_ms);
    if (awaited != 0 && fields.until_ms != 0)
        park_from_node(topics, instance, awaited, &topic_remove_schema, &fields, message);
    else
        remove_for_node(topics, instance, message->correlation, &fields, message->body);
    return ERROR_OK;
}

static enum error handle_peer_write(struct topics *topics, uint64_t instance,
                                    const struct message *message)
{
    return message->kind == KIND_SET ? set_received(topics, instance, message)
                                     : remove_received(topics, instance, message);
}

static void refuse_peer_write(struct topics *topics, struct pending_write *operation,
                              const char *reason)
{
    refuse_node(topics, operation->from, operation->correlation, reason);
    pending_writes_release(topics, operation);
}

static void unpark_peer_write(struct topics *topics, struct pending_write *operation)
{
    struct topic_set set = {0};
    struct topic_remove fields = {0};
    struct span body;
    enum error error;
    uint64_t awaited;
    if (operation->is_remove) {
        pending_writes_load_message(operation, &topic_remove_schema, &fields, &body);
        awaited = awaited_for_any(topics, body, &error);
    } else {
        pending_writes_load_message(operation, &topic_set_schema, &set, &body);
        awaited = awaited_for(topics, &set);
    }
    uint64_t until_ms = operation->is_remove ? fields.until_ms : set.until_ms;
    if (awaited != 0 && until_ms > topics->context->now_ns / MS_NS &&
        park_for(topics, operation, awaited))
        return;
    if (operation->is_remove)
        remove_for_node(topics, operation->from, operation->correlation, &fields, body);
    else
        set_for_node(topics, operation->from, operation->correlation, &set, body);
    pending_writes_release(topics, operation);
}

enum error writes_from_node(struct topics *topics, struct log_writer *log_writer,
                            const struct message *message)
{
    if (message->kind == KIND_TOPIC)
        return result_from_node(topics, log_writer, message);
    if (message->correlation <= log_writer->last_number)
        return ERROR_OK; /* a duplicate, already executed and answered */
    log_writer->last_number = message->correlation;
    return handle_peer_write(topics, log_writer->instance, message);
}

/* Executes, forwards or refuses a local session's parked SET, or parks it again. */
static void unpark_set(struct topics *topics, struct pending_write *operation)
{
    struct topic_set set;
    struct span body;
    pending_writes_load_message(operation, &topic_set_schema, &set, &body);
    /* its permissions may have changed since */
    if (operation->session != SESSION_NONE)
        set.rights = write_permissions(topics, pending_writes_session(topics, operation), set.path);
    uint64_t hash = topic_path_hash(set.path);
    uint64_t target = sequencer_map_find(topics, hash);
    bool is_own = target == topics->own.instance;
    if (set.until_ms <= topics->context->now_ns / MS_NS) {
        finish_code(topics, operation, ERROR_CLUSTER_REPARTITION, pending_waited_too_long);
    } else if (!sequencer_map_has_min_members(topics)) {
        finish_code(topics, operation, ERROR_CLUSTER_REPARTITION, too_few_members);
    } else if (target == 0) {
        finish_code(topics, operation, ERROR_CLUSTER_REPARTITION, no_sequencer);
    } else if (awaits_grants(topics, pending_writes_session(topics, operation), &set)) {
        finish_code(topics, operation, ERROR_NOT_READY, sessions_grants_suspended);
    } else if (is_on_smaller_side(topics, &set)) {
        larger_side_note_refusal(topics);
        finish_code(topics, operation, ERROR_CLUSTER_REPARTITION, larger_side_refusal);
    } else if (pending_writes_has_misrouted(topics, hash)) {
        require(pending_writes_park_behind(topics, operation, set.until_ms)); /* as below */
    } else if (!is_own) {
        if (!operation->keeps_era)
            set.era = eras_current(topics); /* it leaves only now */
        (void)pending_writes_renumber(topics, operation);
        forward_set(topics, operation, target, &set, body);
    } else if (must_park(topics, &set, hash)) {
        /* it was parked a moment ago, so it fits */
        require(pending_writes_park(topics, operation));
    } else if (eras_is_superseded(topics, topics->own.instance, set.path, set.era)) {
        finish_code(topics, operation, ERROR_CLUSTER_REPARTITION, pending_was_superseded);
    } else {
        execute_set(topics, operation, &set, body);
    }
}

void writes_unpark(struct topics *topics)
{
    if (topics->sequencers.has_moved)
        pending_writes_mark_misrouted(topics);
    topics->sequencers.has_changed = topics->sequencers.has_moved = false;
    larger_side_release_paths(topics);
    for (uint32_t count = pending_writes_parked_count(topics); count > 0; count--) {
        struct pending_write *operation = pending_writes_first_parked(topics);
        if (operation->from != 0)
            unpark_peer_write(topics, operation);
        else if (operation->is_remove)
            removals_continue(topics, operation);
        else
            unpark_set(topics, operation);
    }
}

void writes_log_advanced(struct topics *topics, struct log_writer *log_writer, uint64_t before)
{
    struct pending_write *operation;
    if (before == 0 && log_writer->replica.have > 0) {
        sequencer_map_members_changed(topics);
        topic_quota_members_changed(topics);
        write_acks_update(topics);
    }
    quorum_answer(topics, log_writer);
    while ((operation = pending_writes_next_applied(topics, log_writer)) != NULL)
        complete_or_await(topics, operation);
}

/* Stores an operation whose message was not sent, so that it can be forwarded again. */
static bool store_unsent(struct topics *topics, struct pending_write *operation,
                         const struct message *message)
{
    struct topic_set set;
    if (operation->is_remove)
        return removals_restart(operation);
    if (operation->bytes != NULL)
        return true;
    enum error error = schema_decode(&topic_set_schema, message->fields, &set);
    require(error == ERROR_OK); /* it was encoded here */
    set.until_ms = operation->until_ms;
    return pending_writes_store_message(topics, operation, &topic_set_schema, &set, message->body);
}

/* Takes unsent operations back out of the link's queue, in order, and leaves no-op messages in
 * their place. They are parked until the node is reachable or their topics fail over. */
static void reclaim_unsent(struct topics *topics, uint64_t instance, bool is_lost)
{
    struct link *link = links_of_instance(topics->context->links, instance);
    struct waiting walk = {.position = 0};
    struct message message;
    if (link == NULL || pending_writes_count(topics) == 0)
        return;
    while (send_queue_waiting_next(&link->forward, &walk, &message)) {
        struct pending_write *operation = message.kind == KIND_SET || message.kind == KIND_REMOVE
                                              ? pending_writes_find(topics, message.correlation)
                                              : NULL;
        if (operation == NULL || operation->state != OPERATION_FORWARDED ||
            send_queue_waiting_is_resend(&link->forward, &walk))
            continue;
        pending_writes_activate(topics, operation);
        bool is_kept = store_unsent(topics, operation, &message);
        send_queue_waiting_replace_this(&link->forward, &walk, operation->number, KIND_REMOVE);
        if (!is_kept || !(is_lost ? pending_writes_park(topics, operation)
                                  : pending_writes_park_unsent(topics, operation, instance)))
            pending_writes_finish_unsent(topics, operation, instance);
    }
}

/* Returns whether the operation must wait although its sequencer is lost. That node may be alive
 * behind a partition and execute it later. If the client got OUTCOME_UNKNOWN now and set the topic
 * again, the old value could win, so the operation waits until it has expired there. If the node
 * has left gracefully, its result may still be in transit. An identified write need not wait: its
 * retry takes its place in the successor's era. */
static bool must_wait(struct topics *topics, struct pending_write *operation, bool is_permanent)
{
    const struct log_writer *log_writer = log_writers_find(topics, operation->target);
    uint64_t now_ns = topics->context->now_ns;
    bool is_over =
        is_permanent ? log_writer == NULL || !log_writer->is_retired : operation->is_identified;
    if (is_over || operation->state != OPERATION_FORWARDED || operation->begin_by_ns <= now_ns)
        return false;
    bool is_soon = is_permanent && operation->begin_by_ns > now_ns + SET_LEFT_REPLY_MS * MS_NS;
    timer_wheel_set(topics->context->deadlines, &operation->deadline,
                    is_soon ? now_ns + SET_LEFT_REPLY_MS * MS_NS : operation->begin_by_ns);
    return true;
}

/* The sequencer executed the operation and left. Other nodes have the end of its log. */
static void log_await_others(struct topics *topics, struct pending_write *operation)
{
    pending_writes_activate(topics, operation);
    operation->position = 0;
    complete_or_await(topics, operation);
}

void writes_node_lost(struct topics *topics, uint64_t instance, bool is_permanent)
{
    struct pending_write *operation;
    uint32_t slot = 0;
    topics->sequencers.has_changed = true; /* writes parked for it need a new sequencer */
    reclaim_unsent(topics, instance, true);
    /* After a crash, the end of its log may exist nowhere, and a later version of the topic does
     * not show that its successor had the write. With views, a majority has confirmed a result. */
    const struct log_writer *log_writer = log_writers_find(topics, instance);
    bool has_passed_log_on = is_permanent && (topics->views.is_enabled ||
                                              (log_writer != NULL && log_writer->is_retired));
    while ((operation = pending_writes_next_forwarded(topics, instance, &slot)) != NULL) {
        if (has_passed_log_on && operation->state == OPERATION_AWAITS_LOG)
            log_await_others(topics, operation);
        else if (!must_wait(topics, operation, is_permanent))
            fail_unknown(topics, operation);
    }
}

void writes_link_lost(struct topics *topics, uint64_t instance)
{
    reclaim_unsent(topics, instance, false);
}

/* The sequencer drops an attempt that a later one has overtaken, so the retry need not wait. */
void writes_link_up(struct topics *topics, uint64_t instance)
{
    struct pending_write *operation;
    uint32_t slot = 0;
    while ((operation = pending_writes_next_forwarded(topics, instance, &slot)) != NULL) {
        struct span path = operation->is_remove
                               ? span_of(operation->bytes, operation->first_bytes)
                               : span_of(operation->forwarded, operation->forwarded_bytes);
        if (operation->session == SESSION_NONE && operation->state == OPERATION_FORWARDED &&
            sequencer_map_find(topics, topic_path_hash(path)) == instance)
            fail_unknown(topics, operation);
    }
}

void writes_session_ended(struct topics *topics, const struct session *session)
{
    struct pending_write *operation;
    uint32_t slot = 0;
    /* Thousands of sessions may end at once, and each search costs 20 us. */
    while (session->operations > 0 &&
           (operation = pending_writes_next_of_session(topics, session->slot, &slot)) != NULL)
        pending_writes_release(topics, operation);
}

/* Fails a parked operation that has timed out. Later ones fail at once until a link is up. */
static void expire_parked(struct topics *topics, struct pending_write *operation)
{
    struct log_writer *log_writer = log_writers_find(topics, operation->target);
    if (log_writer != NULL)
        log_writer->is_unreachable = true;
    if (operation->from == 0)
        pending_writes_finish_unsent(topics, operation, operation->target);
    else
        refuse_peer_write(topics, operation, pending_was_not_sent);
}

void writes_on_timer(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct pending_write *operation = CONTAINER_OF(due, struct pending_write, deadline);
    if (operation->is_remove && operation->state == OPERATION_ACTIVE)
        removals_continue(topics, operation);
    else if (operation->state == OPERATION_AWAITS_OTHERS)
        complete_or_await(topics, operation);
    else if (operation->state == OPERATION_PARKED)
        expire_parked(topics, operation);
    else if (operation->state == OPERATION_AWAITS_PEER || operation->state == OPERATION_AWAITS_SIDE)
        pending_writes_finish_unconfirmed(topics, operation);
    else if (operation->state == OPERATION_AWAITS_DISK)
        finish_code(topics, operation, ERROR_OUTCOME_UNKNOWN, is_unsynced);
    else
        fail_unknown(topics, operation);
}
