/* sequencer.c - permissions, mode, definition and constraint are checked in this order, so that a
 * constraint reveals nothing about a topic that the client may not change. */
#include "mesh/topics/write/sequencer.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/expiry_index.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/store/history_merge.h"
#include "mesh/topics/store/later_writes.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/dedup.h"
#include "mesh/topics/write/larger_side.h"
#include "mesh/topics/write/pending_writes.h"
#include "proto/kind.h"
#include "proto/value.h"

enum {
    NUMBER_BYTES = 8, /* of an int64 or a double */
    /* A SET of the whole value must fit into a message of 1 MiB: its fields beside the path. */
    GROWN_FIELDS_BYTES = 256,
    /* A smaller value begins a term whole, because a peer that lacks the base needs a snapshot. */
    REBASED_BYTES_MIN = 4096,
};

static struct span value_in(const struct topic_set *set, struct span body)
{
    return span_of(body.data + set->expected_bytes, body.bytes - set->expected_bytes);
}

static const char *validate_ttl_and_amendment(const struct topic_set *set, struct span body)
{
    if (set->ttl_ms > TOPIC_TTL_MS_MAX)
        return "a TTL is limited to 2^32 seconds";
    if (set->ttl_ms != 0 && set->mode == TOPIC_SET_MESSAGE)
        return "only a value has a TTL; messages expire by the age of their retention rule";
    if (set->amends &&
        (set->mode != TOPIC_SET_MESSAGE || set->term == 0 || set->instance == 0 || set->n == 0))
        return "an amendment needs mode 4 and the version of a message";
    if (set->is_erased && (!set->amends || body.bytes > 0))
        return "is_erased requires amends and an empty body";
    return NULL;
}

const char *sequencer_validate(const struct topic_set *set, struct span body, enum error *code)
{
    *code = ERROR_INVALID_ARGUMENT;
    if (set->type < VALUE_JSON || set->type > VALUE_DOUBLE)
        return "the value's type must be 1 json, 2 string, 3 binary, 4 int64 or 5 double";
    if (set->policy >= TOPIC_POLICIES)
        return "the policy must be 0 conflate, 1 always, 2 off or 3 unsubscribe";
    if (set->mode >= TOPIC_SET_MODES || set->constraint >= TOPIC_CONSTRAINTS)
        return "mode must be 0 to 4, and constraint 0 to 3";
    if (set->mode == TOPIC_SET_APPEND && set->type != VALUE_STRING && set->type != VALUE_BINARY)
        return "only a string or a binary value can be appended";
    if (set->mode == TOPIC_SET_MESSAGE &&
        (set->policy != 0 || set->constraint != 0 || set->remove_with_session))
        return "a message is published without policy, constraint and remove_with_session";
    if (set->author.bytes > 0 && (set->mode != TOPIC_SET_MESSAGE || set->amends))
        return "only a new message has an author";
    if (set->expected_bytes > body.bytes ||
        (set->expected_bytes > 0 && set->constraint != TOPIC_CONSTRAINT_VALUE_IS))
        return "expected_bytes requires constraint 2, and counts bytes of the body";
    const char *errmsg = set->ttl_ms != 0 || set->amends || set->is_erased
                             ? validate_ttl_and_amendment(set, body)
                             : NULL;
    if (errmsg != NULL)
        return errmsg;
    bool is_number = set->type == VALUE_INT64 || set->type == VALUE_DOUBLE;
    if (is_number && !set->is_erased && body.bytes - set->expected_bytes != NUMBER_BYTES)
        return "an int64 or a double has 8 bytes";
    *code = ERROR_LIMIT_REACHED;
    if (body.bytes - set->expected_bytes > (set->mode == TOPIC_SET_APPEND
                                                ? (size_t)TOPIC_VALUE_BYTES_MAX
                                                : (size_t)LARGE_MESSAGE_BYTES_MAX))
        return "a topic's value is limited to messages.max_bytes, and to 1 MiB for appends";
    *code = ERROR_OK;
    return NULL;
}

static void refuse(struct topic_result *result, enum error code, const char *text)
{
    result->code = (uint16_t)code;
    result->text = span_text(text);
}

static void deny(struct topics *topics, const struct topic_set *set, const char *lead,
                 enum permission permission, struct topic_result *result)
{
    result->code = ERROR_ACCESS_DENIED;
    result->text = sessions_describe_required(topics->sessions, lead, permission, set->path);
}

static const char *type_name(unsigned type)
{
    static const char *const names[] = {
        [VALUE_JSON] = "json",   [VALUE_STRING] = "string", [VALUE_BINARY] = "binary",
        [VALUE_INT64] = "int64", [VALUE_DOUBLE] = "double",
    };
    return type >= VALUE_JSON && type <= VALUE_DOUBLE ? names[type] : "of a later version";
}

/* Refuses a SET of another definition. The text lives until the pull ends, and is sent before. */
static void refuse_mismatch(struct topics *topics, const struct topic *topic,
                            const struct topic_set *set, struct topic_result *result)
{
    struct strbuf text;
    refuse(result, ERROR_TOPIC_EXISTS_MISMATCH, error_description(ERROR_TOPIC_EXISTS_MISMATCH));
    if (topic->value_type == set->type)
        return;
    strbuf_start(&text, "the topic has the type ");
    strbuf_add(&text, type_name(topic->value_type));
    strbuf_add(&text, ", and the new value has the type ");
    strbuf_add(&text, type_name(set->type));
    struct span copy = arena_copy(&topics->context->scratch, strbuf_span(&text));
    if (copy.bytes > 0)
        result->text = copy;
}

static bool has_definition(const struct topic *topic, const struct topic_set *set)
{
    const struct session_id no_session = {0};
    struct session_id creator = set->remove_with_session ? set->asker : no_session;
    struct session_id owner = topic->owner == NULL ? no_session : topic->owner->session;
    return topic->value_type == set->type && topic->policy == set->policy &&
           session_id_equal(creator, owner);
}

/* Returns whether the SET writes a topic that exists. If not, `result` is the answer. */
static bool may_update(struct topics *topics, const struct topic *topic,
                       const struct topic_set *set, struct topic_result *result)
{
    uint8_t needed =
        set->mode == TOPIC_SET_CREATE ? TOPIC_PERMISSION_MODIFY : TOPIC_PERMISSION_UPDATE;
    if ((set->rights & needed) == 0) {
        deny(topics, set, "this write requires",
             set->mode == TOPIC_SET_CREATE ? PERMISSION_MODIFY_TOPIC : PERMISSION_UPDATE_TOPIC,
             result);
        return false;
    }
    /* A retained MQTT payload is typed by its content, which a writer of text cannot know. */
    bool is_text_over_message =
        topic->is_emitted && set->type == VALUE_STRING && set->mode != TOPIC_SET_APPEND;
    bool may_retype =
        (set->is_emitted || is_text_over_message) && (set->rights & TOPIC_PERMISSION_MODIFY) != 0;
    if (set->mode == TOPIC_SET_CREATE ? !has_definition(topic, set)
                                      : topic->value_type != set->type && !may_retype) {
        refuse_mismatch(topics, topic, set, result);
        return false;
    }
    if (set->constraint == TOPIC_CONSTRAINT_VALUE_IS &&
        (set->rights & TOPIC_PERMISSION_UPDATE) == 0) {
        deny(topics, set, "comparing the value requires", PERMISSION_UPDATE_TOPIC, result);
        return false;
    }
    return set->mode != TOPIC_SET_CREATE || set->constraint != TOPIC_CONSTRAINT_NONE;
}

static bool may_create(struct topics *topics, const struct topic_set *set,
                       struct topic_result *result)
{
    if (set->mode == TOPIC_SET_UPDATE) {
        refuse(result, ERROR_NO_SUCH_TOPIC,
               "there is no such topic, and mode 2 does not create one");
        return false;
    }
    if ((set->rights & TOPIC_PERMISSION_MODIFY) == 0) {
        deny(topics, set, "there is no such topic; creating it requires", PERMISSION_MODIFY_TOPIC,
             result);
        return false;
    }
    return true;
}

/* Refuses to give a value to a path that has messages. */
static void refuse_history(struct topics *topics, const struct topic_set *set,
                           struct topic_result *result)
{
    if ((set->rights & (TOPIC_PERMISSION_UPDATE | TOPIC_PERMISSION_MODIFY)) == 0)
        deny(topics, set, "this write requires", PERMISSION_UPDATE_TOPIC, result);
    else
        refuse(result, ERROR_TOPIC_EXISTS_MISMATCH,
               "the path has messages: use publish, or remove it before you set a value");
}

static bool is_satisfied(const struct topic *topic, const struct topic_set *set, struct span body)
{
    struct topic_version named = {.term = set->term, .instance = set->instance, .n = set->n};
    bool exists = topic_tree_has_value(topic);
    switch ((enum topic_constraint)set->constraint) {
    case TOPIC_CONSTRAINT_NONE:
        return true;
    case TOPIC_CONSTRAINT_NO_TOPIC:
        return !exists;
    case TOPIC_CONSTRAINT_VALUE_IS:
        return exists && value_is_equal(topic->value_type, topic_tree_value(topic),
                                        span_of(body.data, set->expected_bytes));
    case TOPIC_CONSTRAINT_VERSION_IS:
        return exists && topic_version_compare(&topic->version, &named) == 0;
    case TOPIC_CONSTRAINTS:
        break;
    }
    return false;
}

static void report_version(const struct topic *topic, struct topic_result *result)
{
    if (!topic_tree_has_value(topic))
        return;
    result->term = topic->version.term;
    result->instance = topic->version.instance;
    result->n = topic->version.n;
}

/* Returns the session whose end will remove the topic: the last one that set it with that option.
 * Because its end removes the topic, it needs the permission to remove it. */
static struct session_id owner_after(const struct topic *topic, const struct topic_set *set)
{
    struct session_id owner = {0};
    if (set->remove_with_session && (set->rights & TOPIC_PERMISSION_MODIFY) != 0)
        owner = set->asker;
    else if (topic->owner != NULL)
        owner = topic->owner->session;
    return owner;
}

/* Returns whether the delta alone can be logged. One that begins a term has to name its base
 * version, which pays only for a large value. */
static bool can_log_delta(const struct topic *topic, const struct topic_entry *entry)
{
    const struct session_id no_session = {0};
    struct session_id owner = topic->owner == NULL ? no_session : topic->owner->session;
    bool has_base = entry->n > 1 || topic->rest_bytes >= REBASED_BYTES_MIN;
    return has_base && session_id_equal(owner, entry->creator);
}

static struct topic_parts dated_parts(const struct topics *topics, const struct topic_entry *entry,
                                      const struct topic_set *set)
{
    if (!entry->is_dated)
        return (struct topic_parts){};
    return (struct topic_parts){.published_ms = entry->written_ms,
                                .is_unknown = larger_side_governs(topics, set)};
}

static enum error write_entry(struct topics *topics, struct topic_entry *entry,
                              const struct topic_set *set, uint64_t ttl_ms)
{
    if (!dedup_is_identified(set) && ttl_ms == 0 && !set->is_emitted && !entry->is_dated)
        return topic_merge_write(topics, entry);
    struct topic_parts parts = dated_parts(topics, entry, set);
    parts.ttl_ms = ttl_ms;
    if (set->is_emitted) {
        parts.is_emitted = true;
        parts.delivery = set->delivery;
        parts.headers = set->headers;
        parts.principal = set->principal;
        parts.is_retry = set->mode == TOPIC_SET_UPDATE; /* no message accompanies it */
    }
    topic_entry_identify(&parts, set);
    topics->has_logged_parts = true;
    return topic_merge_write_parts(topics, entry, &parts);
}

/* Appends entry->value to the topic, logging either the delta or the full value. */
static enum error write_append(struct topics *topics, const struct topic *topic,
                               struct topic_entry *entry, const struct topic_set *set)
{
    struct span before = topic_tree_value(topic), delta = entry->value;
    struct writer writer;
    if (can_log_delta(topic, entry)) {
        struct topic_parts parts = dated_parts(topics, entry, set);
        parts.from = (uint32_t)before.bytes;
        entry->type = TOPIC_ENTRY_PIECE;
        if (entry->n == 1) {
            parts.amends_term = topic->version.term;
            parts.amends_instance = topic->version.instance;
            parts.amends_n = topic->version.n;
        }
        topics->has_logged_parts = true;
        topic_entry_identify(&parts, set);
        return topic_merge_write_parts(topics, entry, &parts);
    }
    size_t bytes = before.bytes + delta.bytes;
    uint8_t *whole = arena_new(&topics->context->scratch, bytes + 1);
    if (whole == NULL)
        return ERROR_LIMIT_REACHED;
    writer_init(&writer, whole, bytes);
    writer_span(&writer, before);
    writer_span(&writer, delta);
    entry->value = span_of(whole, bytes);
    return write_entry(topics, entry, set, expiry_index_left_ms(topics, topic));
}

/* A file that predates a forgotten removal is recognized by its term, but sequencer_expire may
 * begin none. That is harmless if the file's version of the value ends no later than the expired
 * one. Otherwise, the write that brings the end forward begins the term. */
static bool shortens_lifetime(const struct topics *topics, const struct topic *topic,
                              const struct topic_set *set)
{
    if (set->remove_with_session && topic->owner == NULL)
        return true;
    return set->ttl_ms != 0 && set->mode != TOPIC_SET_APPEND &&
           (!expiry_index_has(topic) || set->ttl_ms < expiry_index_left_ms(topics, topic));
}

/* Returns the time of a SET. A retained message may bring its own, and sequencer_clear_owner writes
 * nothing new. Neither precedes the version that it replaces. */
static uint64_t time_of(struct topics *topics, const struct topic *topic,
                        const struct topic_set *set)
{
    uint64_t last_ms = later_writes_latest_ms(topic);
    if (set->published_ms == 0)
        return later_writes_time_ms(topics, topic, set->until_ms);
    return set->published_ms > last_ms ? set->published_ms : last_ms;
}

static void write_value(struct topics *topics, const struct topic *topic,
                        const struct topic_set *set, struct span body, struct topic_result *result)
{
    struct topic_entry entry = {.type = TOPIC_ENTRY_SET,
                                .path = set->path,
                                .value_type = set->type,
                                .policy = set->policy,
                                .written_ms = time_of(topics, topic, set),
                                .value = value_in(set, body)};
    entry.is_dated = later_writes_are_dated(topics, topic); /* after time_of has read the era */
    bool is_append = set->mode == TOPIC_SET_APPEND && topic_tree_has_value(topic);
    size_t bytes = entry.value.bytes + (is_append ? topic_tree_value(topic).bytes : 0);
    if (is_append && bytes + entry.path.bytes + GROWN_FIELDS_BYTES > TOPIC_VALUE_BYTES_MAX) {
        refuse(
            result, ERROR_LIMIT_REACHED,
            "the value would reach the 1 MiB limit; append to another topic or replace the value");
        return;
    }
    const char *errmsg = topic_quota_admit(topics, topic, entry.path, bytes);
    if (errmsg != NULL) {
        refuse(result, ERROR_LIMIT_REACHED, errmsg);
        return;
    }
    if (topic_tree_has_value(topic)) {
        entry.policy = topic->policy;
        entry.creator = owner_after(topic, set);
    } else {
        if (set->remove_with_session)
            entry.creator = set->asker;
        topic = NULL; /* a created topic begins a new term */
    }
    bool is_regained =
        topic != NULL && sequencer_map_has_regained(topics, set->path, topic->version.term);
    bool is_shortened = topic != NULL && shortens_lifetime(topics, topic, set) &&
                        eras_has_begun_since(topics, topic->version.term);
    topic_merge_next_version(topics, is_regained || is_shortened ? NULL : topic, &entry);
    enum error error = is_append ? write_append(topics, topic, &entry, set)
                                 : write_entry(topics, &entry, set, set->ttl_ms);
    if (error != ERROR_OK) {
        refuse(result, ERROR_LIMIT_REACHED, "the node has no memory for the topic");
        return;
    }
    result->term = entry.term;
    result->instance = topics->own.instance;
    result->n = entry.n;
    count(topics->context, COUNTER_topic_updates);
}

/* Completes a SET that has changed nothing, because it was refused or its topic exists already. */
static void keep_value(struct topics *topics, const struct topic *topic,
                       struct topic_result *result)
{
    if (result->code != ERROR_OK || !views_is_serving(topics))
        return;
    if (topic_merge_reaffirm(topics, topic) != ERROR_OK)
        refuse(result, ERROR_LIMIT_REACHED, "the node has no memory for the topic");
    report_version(topic, result);
}

static void execute_set(struct topics *topics, const struct topic_set *set, struct span body,
                        struct topic_result *result)
{
    enum error code;
    *result = (struct topic_result){0};
    const char *errmsg = sequencer_validate(set, body, &code);
    if (errmsg != NULL) {
        refuse(result, code, errmsg);
        return;
    }
    if (set->mode == TOPIC_SET_MESSAGE) {
        history_merge_publish(topics, set, body, result);
        return;
    }
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path);
    bool exists = topic_tree_has_value(topic);
    const struct history *history = history_at(topic);
    if (history != NULL && history_exists(history)) {
        refuse_history(topics, set, result);
        return;
    }
    report_version(topic, result);
    if (exists ? !may_update(topics, topic, set, result) : !may_create(topics, set, result)) {
        keep_value(topics, topic, result);
        return;
    }
    if (!is_satisfied(topic, set, body))
        refuse(result, ERROR_UNSATISFIED_CONSTRAINT,
               error_description(ERROR_UNSATISFIED_CONSTRAINT));
    else if (!exists || (set->mode != TOPIC_SET_CREATE && !topic_merge_is_outdated(topic, set)))
        write_value(topics, topic, set, body, result);
    else
        keep_value(topics, topic, result);
}

/* Returns whether a producer's attempt was so long on its way that it may have been repeated at a
 * successor, and whether a later write has overtaken it. It would inherit that write's time, and
 * with it replace what the successor has acknowledged since the repetition. */
static bool is_overtaken(struct topics *topics, const struct topic_set *set)
{
    enum { DELAYED_MS = 500 };
    if (set->key.bytes > 0 || set->mode == TOPIC_SET_MESSAGE || topics->views.is_enabled)
        return false;
    uint64_t delayed_ms = later_writes_time_ms(topics, nullptr, set->until_ms) + DELAYED_MS;
    if (delayed_ms >= later_writes_time_ms(topics, nullptr, 0))
        return false;
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path);
    return later_writes_latest_ms(topic) > delayed_ms;
}

void sequencer_set(struct topics *topics, const struct topic_set *set, struct span body,
                   struct topic_result *result)
{
    if (views_is_serving(topics))
        views_prepare_use(topics, topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path));
    if (!dedup_is_identified(set)) {
        execute_set(topics, set, body, result);
        return;
    }
    uint64_t head = log_head(&topics->log);
    if (!dedup_admit(topics, set, result))
        return;
    if (is_overtaken(topics, set)) {
        *result = (struct topic_result){
            .code = ERROR_CLUSTER_REPARTITION,
            .text = span_text("the update was delayed, and the topic has been changed meanwhile; "
                              "nothing was done; try again")};
        return;
    }
    execute_set(topics, set, body, result);
    dedup_record(topics, set, result, head);
}

void sequencer_clear_owner(struct topics *topics, const struct topic *topic)
{
    struct context *context = topics->context;
    uint64_t target = sequencer_map_find(topics, topic->path_hash);
    /* The last session that sets the topic with that option counts; here it is none. */
    struct topic_set set = {
        .path = topic_tree_path(topic),
        .type = topic->value_type,
        .policy = topic->policy,
        .constraint = TOPIC_CONSTRAINT_VERSION_IS,
        .term = topic->version.term,
        .instance = topic->version.instance,
        .n = topic->version.n,
        .remove_with_session = true,
        .rights = TOPIC_PERMISSION_UPDATE | TOPIC_PERMISSION_MODIFY,
        .era = eras_current(topics),
        .ttl_ms = expiry_index_left_ms(topics, topic),
        .published_ms = 1, /* the value keeps its time */
    };
    struct topic_result result;
    if (target == topics->own.instance) {
        if (!sequencer_map_must_wait(topics, topic->path_hash))
            sequencer_set(topics, &set, topic_tree_value(topic), &result);
        return;
    }
    struct pending_write *operation = pending_writes_take(topics, NULL, 0);
    if (operation == NULL)
        return;
    struct outgoing message = {.kind = KIND_SET,
                               .correlation = operation->number,
                               .schema = &topic_set_schema,
                               .fields = &set,
                               .body = topic_tree_value(topic)};
    (void)links_send(context->links, target, &message); /* nobody waits for the answer */
    pending_writes_release(topics, operation);
}

static enum error remove_topic(struct topics *topics, struct span path, const struct topic *topic,
                               uint64_t time_ms)
{
    uint64_t hash = topic_path_hash(path);
    if (sequencer_map_find(topics, hash) != topics->own.instance ||
        sequencer_map_must_wait(topics, hash))
        return ERROR_CLUSTER_REPARTITION; /* also if the topic is not here: it may still come */
    struct history *history = history_at(topic);
    if (history != NULL && history_exists(history))
        return history_merge_remove(topics, history);
    views_prepare_use(topics, topic);
    if (topic != NULL && topic->type == TOPIC_ENTRY_REMOVED && views_is_serving(topics) &&
        topic_merge_reaffirm(topics, topic) != ERROR_OK)
        return ERROR_LIMIT_REACHED;
    if (!topic_tree_has_value(topic))
        return ERROR_NO_SUCH_TOPIC;
    return topic_merge_write_removal(topics, topic, time_ms, later_writes_are_dated(topics, topic));
}

enum error sequencer_remove(struct topics *topics, struct span path, uint64_t until_ms)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, path);
    return remove_topic(topics, path, topic, later_writes_time_ms(topics, topic, until_ms));
}

/* A new term would outrank what another side of a partition has written, or a cluster that this
 * node has not reached since it started. The removal therefore takes the very next version, and
 * yields to a value that has the same. If this node wrote the value in the current era, any other
 * sequencer's writes are in a later one. */
enum error sequencer_expire(struct topics *topics, const struct topic *topic)
{
    const struct topic_version *version = &topic->version;
    bool is_latest =
        version->instance == topics->own.instance && !eras_has_begun_since(topics, version->term);
    if (is_latest || version->n == UINT64_MAX)
        return remove_topic(topics, topic_tree_path(topic), topic, topic->written_ms);
    if (sequencer_map_must_wait(topics, topic->path_hash))
        return ERROR_CLUSTER_REPARTITION;
    struct topic_entry entry = {.type = TOPIC_ENTRY_REMOVED,
                                .path = topic_tree_path(topic),
                                .term = version->term,
                                .instance = version->instance,
                                .n = version->n + 1};
    return topic_merge_write(topics, &entry);
}
