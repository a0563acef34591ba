/* removals.c - a round scans from the cursor. The first topic of another sequencer selects the
 * target; the round takes all topics of that node, and the next one begins at the first topic left
 * out. Each round thus makes progress, and each topic is forwarded once. Topics that do not match
 * count as scanned, because a selector with `+` may match none. */
#include "mesh/topics/write/removals.h"

#include "mesh/node/peer_clock.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/index/scan_budget.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/write/sequencer.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    ROUND_AT_ONCE = 64, /* topics scanned in the first round, which each message may cost */
    ROUND_LATER = 1024, /* and in later ones */
    BATCH_BYTES = 32 * 1024,
    GROUP_BYTES = 4 + 4 + PATH_BYTES_MAX
};

struct round {
    uint64_t target;
    uint8_t *batch; /* in the scratch arena */
    struct writer writer;
    uint32_t *keys; /* keys of the topics in the batch */
    uint32_t count;
    bool has_left_out;
    bool is_late; /* the client may have set the topics again, so none may be removed any more */
    bool is_over; /* all topics are done, or `code` says why not */
    enum error code;
};

static struct span selector_of(const struct pending_write *operation)
{
    return span_of(operation->bytes, operation->first_bytes);
}

static struct span cursor_of(const struct pending_write *operation)
{
    return span_of(operation->bytes + PATH_BYTES_MAX, operation->cursor_bytes);
}

static void cursor_set(struct pending_write *operation, struct span path)
{
    memcpy(operation->bytes + PATH_BYTES_MAX, path.data, path.bytes);
    operation->cursor_bytes = (uint16_t)path.bytes;
}

static void finish(struct topics *topics, struct pending_write *operation, enum error code)
{
    bool is_partly = operation->result.count > 0;
    if (code != ERROR_OK && is_partly)
        /* `count` topics are removed, so "nothing was done" would be wrong */
        code = ERROR_OUTCOME_UNKNOWN;
    operation->result.code = (uint16_t)code;
    operation->result.text =
        code == ERROR_OK ? span_of(NULL, 0) : span_text(error_description(code));
    write_acks_finish(topics, operation);
}

/* Adds another node's topic to the batch. False: the round is for another node, or the batch is
 * full. */
static bool batch_add(struct topics *topics, struct round *round, uint64_t target, struct span path,
                      uint32_t key)
{
    struct topic_path group = {.path = path};
    if (round->target == 0) {
        round->batch = arena_new(&topics->context->scratch, BATCH_BYTES);
        round->keys = arena_new(&topics->context->scratch, ROUND_LATER * sizeof round->keys[0]);
        if (round->batch == NULL || round->keys == NULL) {
            round->is_over = true;
            round->code = ERROR_LIMIT_REACHED;
            return false;
        }
        writer_init(&round->writer, round->batch, BATCH_BYTES);
        round->target = target;
    }
    if (round->target != target || round->writer.left < GROUP_BYTES)
        return false;
    schema_group_encode(&topic_path_schema, &group, &round->writer);
    round->keys[round->count++] = key;
    return true;
}

/* Returns the node that removes the path, or 0 if none may. */
static uint64_t find_target(const struct topics *topics, const struct round *round, uint64_t hash)
{
    return round->is_late ? 0 : sequencer_map_find(topics, hash);
}

/* Removes the topic, or adds it to the batch. False: a later round must take it. */
static bool topic_take(struct topics *topics, struct pending_write *operation, struct round *round,
                       const struct topic *topic)
{
    const struct session *session = pending_writes_session(topics, operation);
    struct span path = topic_tree_path(topic);
    const struct history *history = history_at(topic);
    bool exists = history == NULL ? topic_tree_has_value(topic) : history_exists(history);
    if (!exists || (session != NULL && !sessions_is_permitted(topics->sessions, session,
                                                              PERMISSION_MODIFY_TOPIC, path)))
        return true;
    uint64_t target = find_target(topics, round, topic->path_hash);
    if (target != 0 && target != topics->own.instance)
        return batch_add(topics, round, target, path, topic->key);
    enum error error = target == 0 ? ERROR_CLUSTER_REPARTITION : sequencer_remove(topics, path, 0);
    if (error == ERROR_OK) {
        operation->result.count++;
        return true;
    }
    round->is_over = true;
    round->code = error;
    return false;
}

bool removals_has_history(const struct topics *topics, struct span path)
{
    const struct history *history =
        history_at(topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path));
    return history != NULL && history_exists(history);
}

/* Takes the one path of an own removal, unless an earlier round has. The sequencer decides whether
 * it has a value, because an acknowledged one may not have reached this node yet. */
static void gather_own(struct topics *topics, struct pending_write *operation, struct round *round)
{
    struct span path = selector_of(operation);
    round->is_over = true;
    if (operation->cursor_bytes > 0 || removals_has_history(topics, path))
        return;
    uint64_t target = find_target(topics, round, topic_path_hash(path));
    if (target != 0 && target != topics->own.instance) {
        if (batch_add(topics, round, target, path, 0)) /* removals_are_applied needs no key */
            cursor_set(operation, path);
        return;
    }
    enum error error = target == 0 ? ERROR_CLUSTER_REPARTITION : sequencer_remove(topics, path, 0);
    if (error == ERROR_OK)
        operation->result.count++;
    else if (error != ERROR_NO_SUCH_TOPIC)
        round->code = error;
}

static void round_gather(struct topics *topics, struct pending_write *operation,
                         struct round *round)
{
    const struct topic_tree *tree = &topics->tree;
    if (operation->session == SESSION_NONE) {
        gather_own(topics, operation, round);
        return;
    }
    bool is_first = operation->cursor_bytes == 0 && !operation->is_walking;
    uint32_t scans = is_first ? scan_budget_take(topics, ROUND_AT_ONCE) : ROUND_LATER;
    struct topic *next, *topic = topic_tree_next_after(tree, TOPIC_ENTRY_SET, cursor_of(operation));
    for (; topic != NULL && scans > 0 && !round->is_over; scans--, topic = next) {
        bool is_match = topic_tree_is_selected(tree, selector_of(operation), topic, &next);
        if (!is_match && next == NULL) {
            topic = NULL;
            break;
        }
        bool is_taken = !is_match || topic_take(topics, operation, round, topic);
        if (is_match)
            next =
                topic_tree_next(tree, topic); /* its messages, which may have followed, are gone */
        round->has_left_out = round->has_left_out || !is_taken;
        if (!round->has_left_out)
            cursor_set(operation, topic_tree_path(topic));
    }
    if (is_first)
        scan_budget_return(topics, scans);
    if (topic == NULL && !round->is_over)
        round->is_over = !round->has_left_out;
}

bool removals_are_applied(const struct topics *topics, const struct pending_write *operation)
{
    const uint32_t *keys = (const void *)operation->forwarded;
    size_t count = operation->forwarded_bytes / sizeof keys[0];
    for (size_t i = 0; i < count; i++) {
        const struct topic *topic =
            operation->session == SESSION_NONE
                ? topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, selector_of(operation))
                : topic_tree_of_key(&topics->tree, keys[i]);
        const struct history *history = history_at(topic);
        if (topic_tree_has_value(topic) && topic->version.term <= operation->term)
            return false;
        if (history != NULL && history->oldest != NULL &&
            history->oldest->version.term < operation->term)
            return false;
    }
    return true;
}

/* Later SETs of a single topic are parked behind its REMOVE. With a wildcard, some topics could be
 * set in the meantime and would be removed again. */
bool removals_restart(struct pending_write *operation)
{
    if (!selector_is_path(selector_of(operation)) || operation->result.count > 0)
        return false;
    operation->cursor_bytes = 0;
    return true;
}

/* Sends the round's topics to the node that sequences them. */
static void round_forward(struct topics *topics, struct pending_write *operation,
                          struct round *round)
{
    const struct context *context = topics->context;
    uint64_t end_ns = context->now_ns + SET_BEGIN_MS * MS_NS;
    struct topic_remove fields = {
        .until_ms =
            peer_clock_until_ms(context, links_of_instance(context->links, round->target), end_ns),
        .era = eras_current(topics),
        .values_only = operation->session == SESSION_NONE};
    struct outgoing message = {.kind = KIND_REMOVE,
                               .flags = MESSAGE_WANTS_ANSWER,
                               .correlation = pending_writes_renumber(topics, operation),
                               .schema = &topic_remove_schema,
                               .fields = &fields,
                               .body = span_of(round->batch, BATCH_BYTES - round->writer.left)};
    struct span keys = span_of(round->keys, round->count * sizeof round->keys[0]);
    if (!pending_writes_forward(topics, operation, round->target, &message, keys) &&
        !(removals_restart(operation) &&
          pending_writes_park_unsent(topics, operation, round->target)))
        pending_writes_finish_unsent(topics, operation, round->target);
}

/* A view change pauses all paths, so any REMOVE waits for it, and continues from its cursor. */
static bool park_removal(struct topics *topics, struct pending_write *operation)
{
    if (!topics->views.is_enabled &&
        !(sequencer_map_is_collecting(topics) && removals_restart(operation)))
        return false;
    if (operation->begin_by_ns == 0)
        operation->begin_by_ns = topics->context->now_ns + SET_UNBEGUN_MS * MS_NS;
    return pending_writes_park(topics, operation);
}

void removals_continue(struct topics *topics, struct pending_write *operation)
{
    struct round round = {.is_late = operation->begin_by_ns != 0 &&
                                     operation->begin_by_ns <= topics->context->now_ns};
    if (!sequencer_map_has_min_members(topics)) {
        finish(topics, operation, ERROR_CLUSTER_REPARTITION);
        return;
    }
    if (disk_sync_refuses_writes(topics->context) && operation->result.count == 0) {
        operation->result = (struct topic_result){.code = ERROR_CLUSTER_REPARTITION,
                                                  .text = span_text(pending_disk_fails)};
        pending_writes_finish(topics, operation);
        return;
    }
    if (write_acks_is_superseded(topics, operation)) {
        pending_writes_finish_unconfirmed(topics, operation);
        return;
    }
    uint64_t head = log_head(&topics->log);
    round_gather(topics, operation, &round);
    if (round.is_late) { /* it has still succeeded if only the last reply was slow */
        finish(topics, operation, round.is_over ? round.code : ERROR_CLUSTER_REPARTITION);
        return;
    }
    if (log_head(&topics->log) > head)
        write_acks_note_executed(topics, operation);
    if (round.target == 0) {
        if (round.code == ERROR_CLUSTER_REPARTITION && park_removal(topics, operation))
            return;
        if (round.is_over)
            finish(topics, operation, round.code);
        else if (!pending_writes_yield(topics, operation))
            finish(topics, operation, ERROR_LIMIT_REACHED);
        return;
    }
    round_forward(topics, operation, &round);
}

void removals_on_result(struct topics *topics, struct pending_write *operation,
                        const struct topic_result *result)
{
    operation->result.count += result->count;
    if (result->code != ERROR_OK)
        finish(topics, operation, (enum error)result->code);
}

enum error removals_from_session(struct topics *topics, struct session *session,
                                 const struct message *message)
{
    struct topic_remove remove;
    struct topic_result refused = {0}; /* OK, none removed: if the session may not remove any */
    enum error error = schema_decode(&topic_remove_schema, message->fields, &remove);
    if (error != ERROR_OK)
        return error;
    struct pending_write *operation = NULL;
    if (peer_clock_left_ms(topics->context, SET_BEGIN_MS, 0) == 0)
        refused = (struct topic_result){
            .code = ERROR_CLUSTER_REPARTITION,
            .text = span_text("this node was stalled, and the removal may have waited for 5 s; "
                              "nothing was done; try again")};
    else if (selector_parse(remove.selector, &remove.selector) != ERROR_OK)
        refused = (struct topic_result){
            .code = ERROR_INVALID_PATH,
            .text = span_text(
                "a selector is a path in which a segment may be `+`, and the last one `**`")};
    else if (sessions_awaits_grants(topics->sessions, session, PERMISSION_MODIFY_TOPIC,
                                    remove.selector))
        refused = (struct topic_result){.code = ERROR_NOT_READY,
                                        .text = span_text(sessions_grants_suspended)};
    else if (permissions_allow_somewhere(&session->permissions, PERMISSION_MODIFY_TOPIC) &&
             (operation = pending_writes_take_removal(topics, session, message->correlation,
                                                      remove.selector)) == NULL)
        refused = (struct topic_result){
            .code = ERROR_LIMIT_REACHED,
            .text = span_text(
                "too many pending updates: 4,096 per session, 16,384 per node; try again")};
    if (operation != NULL)
        removals_continue(topics, operation);
    else
        pending_writes_reply(topics, session, message->correlation, &refused);
    return ERROR_OK;
}

void removals_own(struct topics *topics, struct span path, uint64_t token)
{
    struct pending_write *operation = pending_writes_count(topics) >= OPERATIONS_OF_NODE_OWN_MAX
                                          ? NULL
                                          : pending_writes_take_removal(topics, NULL, token, path);
    if (operation != NULL)
        removals_continue(topics, operation);
    else
        pending_writes_reply(topics, NULL, token,
                             &(struct topic_result){.code = ERROR_CLUSTER_REPARTITION});
}
