/* node_topics.c - the fake node's topics and subscriptions. */
#include "tests/unit/client/node_topics.h"

#include "proto/command.h"
#include "proto/kind.h"
#include "proto/path.h"
#include "proto/selector.h"
#include "tests/unit/client/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct span nothing(void)
{
    return (struct span){0};
}

static struct node_topic *find(struct node *node, struct span path)
{
    for (int i = 0; i < node->topics.count; i++) {
        if (span_equal(span_text(node->topics.topics[i].path), path))
            return &node->topics.topics[i];
    }
    return NULL;
}

static struct span value_of(const struct node_topic *topic)
{
    return span_of(topic->value, topic->value_bytes);
}

static void tell(struct node *node, int session, const struct node_topic *topic, bool is_snapshot,
                 bool is_resync)
{
    const struct topic_update update = {
        .path = span_text(topic->path),
        .type = topic->type,
        .term = 1,
        .instance = NODE_TOPIC_INSTANCE,
        .n = topic->n,
        .is_snapshot = is_snapshot,
        .is_resync = is_resync,
    };
    node_say(node, session, &topic_update_schema, &update, KIND_UPDATE, 0, value_of(topic));
}

static bool is_selected(const struct node *node, int session, struct span path)
{
    for (int i = 0; i < node->topics.selections_count; i++) {
        const struct node_selection *selection = &node->topics.selections[i];
        if (selection->session == session && node->sessions[session].is_open &&
            selector_matches(span_text(selection->selector), path))
            return true;
    }
    return false;
}

static void tell_all(struct node *node, const struct node_topic *topic, bool is_resync)
{
    for (int i = 0; i < node->sessions_count; i++) {
        if (is_selected(node, i, span_text(topic->path)))
            tell(node, i, topic, false, is_resync);
    }
}

static struct node_topic *create(struct node *node, struct span path, uint8_t type, uint8_t policy)
{
    struct node_topic *topic = &node->topics.topics[node->topics.count++];
    *topic = (struct node_topic){.type = type, .policy = policy};
    (void)snprintf(topic->path, sizeof topic->path, "%.*s", (int)path.bytes,
                   (const char *)path.data);
    return topic;
}

static void change(struct node_topic *topic, struct span value)
{
    if (value.bytes > sizeof topic->value)
        abort();
    topic->value_bytes = value.bytes;
    if (value.bytes > 0)
        memcpy(topic->value, value.data, value.bytes);
    topic->n++;
}

void node_topics_put(struct node *node, const char *path, const char *value, bool is_resync)
{
    struct node_topic *topic = find(node, span_text(path));
    if (topic == NULL)
        topic = create(node, span_text(path), VALUE_STRING, TOPIC_POLICY_CONFLATE);
    change(topic, span_text(value));
    tell_all(node, topic, is_resync);
}

void node_topics_end(struct node *node, int session, const char *path, const char *selector,
                     enum unsubscribed_reason reason)
{
    const struct unsubscribed said = {
        .path = span_text(path),
        .selector = span_text(selector),
        .reason = (uint8_t)reason,
    };
    node_say(node, session, &unsubscribed_schema, &said, KIND_UNSUBSCRIBED, 0, nothing());
}

static void refuse(struct node *node, int session, uint64_t correlation, enum error code)
{
    const struct client_error error = {.code = (uint16_t)code, .text = span_text("not that one")};
    node_say(node, session, &client_error_schema, &error, KIND_ERROR, correlation, nothing());
}

void node_topics_answer(struct node *node, int session)
{
    node_say(node, session, NULL, NULL, KIND_DONE, node->topics.unanswered, nothing());
}

void node_topics_message(struct node *node, int session, const char *path, uint64_t number,
                         bool is_snapshot)
{
    char text[24];
    const struct topic_update update = {
        .path = span_text(path),
        .type = VALUE_STRING,
        .term = 1,
        .instance = NODE_TOPIC_INSTANCE,
        .n = number,
        .is_snapshot = is_snapshot,
        .number = number,
        .at_ms = 1000 * number,
        .principal = span_text("ada"),
    };
    (void)snprintf(text, sizeof text, "%d", (int)number);
    node_say(node, session, &topic_update_schema, &update, KIND_UPDATE, 0, span_text(text));
}

void node_topics_missed(struct node *node, int session, const char *path, uint64_t count,
                        uint64_t number)
{
    const struct topic_missed missed = {
        .path = span_text(path),
        .count = count,
        .term = number > 0,
        .instance = number > 0 ? NODE_TOPIC_INSTANCE : 0,
        .n = number,
        .number = number,
    };
    node_say(node, session, &topic_missed_schema, &missed, KIND_MISSED, 0, nothing());
}

/* Notes what a SUBSCRIBE says of messages. */
static void note_places(struct node_topics *topics, const struct subscription *said,
                        struct span groups)
{
    struct topic_place place;
    enum error error = ERROR_OK;
    size_t used = 0;
    topics->last = said->last;
    topics->late = said->late;
    topics->amendments = said->amendments;
    topics->places[0] = '\0';
    while (schema_group_next(&topic_place_schema, &groups, &place, &error))
        used +=
            (size_t)snprintf(topics->places + used, sizeof topics->places - used, "%.*s %d, ",
                             (int)place.path.bytes, (const char *)place.path.data, (int)place.n);
    if (error != ERROR_OK)
        abort();
}

static void receive_subscribe(struct node *node, int session, const struct message *message)
{
    struct subscription said;
    if (schema_decode(&subscription_schema, message->fields, &said) != ERROR_OK)
        abort();
    node->topics.subscribes++;
    note_places(&node->topics, &said, message->body);
    if (span_equal(said.selector, span_text("forbidden"))) {
        refuse(node, session, message->correlation, ERROR_ACCESS_DENIED);
        return;
    }
    struct node_selection *selection = &node->topics.selections[node->topics.selections_count++];
    selection->session = session;
    (void)snprintf(selection->selector, sizeof selection->selector, "%.*s",
                   (int)said.selector.bytes, (const char *)said.selector.data);
    node->topics.unanswered = message->correlation;
    if (node->topics.is_slow)
        return;
    node_topics_answer(node, session);
    for (int i = 0; i < node->topics.count; i++) {
        if (selector_matches(said.selector, span_text(node->topics.topics[i].path)))
            tell(node, session, &node->topics.topics[i], true, false);
    }
    if (said.wants_end)
        node_say(node, session, NULL, NULL, KIND_SNAPSHOTS_SENT, 0, nothing());
}

static void receive_unsubscribe(struct node *node, int session, const struct message *message)
{
    struct subscription said;
    if (schema_decode(&subscription_schema, message->fields, &said) != ERROR_OK)
        abort();
    node->topics.unsubscribes++;
    for (int i = 0; i < node->topics.selections_count; i++) {
        struct node_selection *selection = &node->topics.selections[i];
        if (selection->session == session &&
            span_equal(span_text(selection->selector), said.selector))
            selection->session = -1;
    }
    node_say(node, session, NULL, NULL, KIND_DONE, message->correlation, nothing());
}

static enum error constraint_holds(const struct topic_set *set, const struct node_topic *topic,
                                   struct span expected)
{
    bool holds = true;
    if (set->constraint == TOPIC_CONSTRAINT_NO_TOPIC)
        holds = topic == NULL;
    if (set->constraint == TOPIC_CONSTRAINT_VALUE_IS)
        holds = topic != NULL && span_equal(value_of(topic), expected);
    if (set->constraint == TOPIC_CONSTRAINT_VERSION_IS)
        holds = topic != NULL && set->term == 1 && set->instance == NODE_TOPIC_INSTANCE &&
                set->n == topic->n;
    return holds ? ERROR_OK : ERROR_UNSATISFIED_CONSTRAINT;
}

static enum error judge(const struct topic_set *set, const struct node_topic *topic,
                        struct span expected)
{
    if (span_equal(set->path, span_text("forbidden")))
        return ERROR_ACCESS_DENIED;
    if (span_equal(set->path, span_text("moving")))
        return ERROR_CLUSTER_REPARTITION;
    if (topic == NULL && set->mode == TOPIC_SET_UPDATE)
        return ERROR_NO_SUCH_TOPIC;
    if (topic != NULL && topic->type != set->type)
        return ERROR_TOPIC_EXISTS_MISMATCH;
    return constraint_holds(set, topic, expected);
}

static void receive_publish(struct node *node, int session, const struct topic_set *set,
                            uint64_t correlation)
{
    struct topic_result result = {.code = ERROR_TOPIC_EXISTS_MISMATCH};
    if (find(node, set->path) == NULL) {
        uint64_t number = (uint64_t)++node->topics.messages;
        result = (struct topic_result){
            .term = 1, .instance = NODE_TOPIC_INSTANCE, .n = number, .number = number};
    }
    node_say(node, session, &topic_result_schema, &result, KIND_TOPIC, correlation, nothing());
}

static void record_write(struct node *node, int session, const struct message *message)
{
    if (node->topics.writes_count == NODE_WRITES)
        return;
    struct node_write *write = &node->topics.writes[node->topics.writes_count++];
    *write = (struct node_write){
        .set = node->topics.set, .session = session, .correlation = message->correlation};
    (void)snprintf(write->value, sizeof write->value, "%.*s", (int)message->body.bytes,
                   (const char *)message->body.data);
}

void node_topics_result(struct node *node, int index, enum error code)
{
    const struct node_write *write = &node->topics.writes[index];
    char text[64];
    (void)snprintf(text, sizeof text, "%s here", error_name(code));
    const struct topic_result result = {.code = (uint16_t)code, .text = span_text(text)};
    node_say(node, write->session, &topic_result_schema, &result, KIND_TOPIC, write->correlation,
             nothing());
}

static void receive_set(struct node *node, int session, const struct message *message)
{
    struct topic_set set;
    struct span body = message->body;
    if (schema_decode(&topic_set_schema, message->fields, &set) != ERROR_OK ||
        set.expected_bytes > body.bytes)
        abort();
    node->topics.set = set;
    if (selector_matches(span_text("silent/**"), set.path)) {
        record_write(node, session, message);
        return;
    }
    if (set.mode == TOPIC_SET_MESSAGE) {
        receive_publish(node, session, &set, message->correlation);
        return;
    }
    struct node_topic *topic = find(node, set.path);
    struct topic_result result = {
        .code = (uint16_t)judge(&set, topic, span_of(body.data, set.expected_bytes)),
    };
    bool is_kept = topic != NULL && set.mode == TOPIC_SET_CREATE;
    if (result.code == ERROR_OK && !is_kept) {
        if (topic == NULL)
            topic = create(node, set.path, set.type, set.policy);
        change(topic, span_of(body.data + set.expected_bytes, body.bytes - set.expected_bytes));
        topic->ttl_ms = set.ttl_ms;
        tell_all(node, topic, false);
    }
    if (topic != NULL) {
        result.term = 1;
        result.instance = NODE_TOPIC_INSTANCE;
        result.n = topic->n;
    }
    node_say(node, session, &topic_result_schema, &result, KIND_TOPIC, message->correlation,
             nothing());
}

static void receive_remove(struct node *node, int session, const struct message *message)
{
    struct topic_remove said;
    struct topic_result result = {.code = ERROR_OK};
    if (schema_decode(&topic_remove_schema, message->fields, &said) != ERROR_OK)
        abort();
    if (said.until_ms != 0 || said.era != 0 || said.values_only) /* only nodes send these */
        abort();
    for (int i = node->topics.count; i > 0; i--) {
        struct node_topic *topic = &node->topics.topics[i - 1];
        if (!selector_matches(said.selector, span_text(topic->path)))
            continue;
        for (int to = 0; to < node->sessions_count; to++) {
            if (is_selected(node, to, span_text(topic->path)))
                node_topics_end(node, to, topic->path, NULL, UNSUBSCRIBED_REMOVED);
        }
        *topic = node->topics.topics[--node->topics.count];
        result.count++;
    }
    node_say(node, session, &topic_result_schema, &result, KIND_TOPIC, message->correlation,
             nothing());
}

static void receive_keep(struct node *node, int session, const struct message *message)
{
    struct node_topics *topics = &node->topics;
    if (schema_decode(&topic_rule_schema, message->fields, &topics->rule) != ERROR_OK)
        abort();
    (void)snprintf(topics->rule_selector, sizeof topics->rule_selector, "%.*s",
                   (int)topics->rule.selector.bytes, (const char *)topics->rule.selector.data);
    if (strcmp(topics->rule_selector, "forbidden") == 0)
        refuse(node, session, message->correlation, ERROR_ACCESS_DENIED);
    else
        node_say(node, session, NULL, NULL, KIND_DONE, message->correlation, nothing());
}

/* Writes the last rule as a row. Returns how many there are. */
static uint32_t put_rules(const struct node_topics *topics, struct writer *writer)
{
    const struct topic_row row = {
        .path = span_text(topics->rule_selector),
        .last = topics->rule.last,
        .age_ms = topics->rule.age_ms,
        .authors = topics->rule.authors,
    };
    if (row.path.bytes == 0 || topics->rule.is_removed)
        return 0;
    schema_group_encode(&topic_row_schema, &row, writer);
    return 1;
}

/* Writes the newest messages before a version. Returns how many there are. */
static uint32_t put_history(const struct node_topics *topics, const struct topic_fetch *said,
                            struct writer *writer)
{
    uint32_t count = said->n > 0 && said->n < 4 ? (uint32_t)said->n - 1 : 3;
    uint32_t shown = said->limit > 0 && said->limit < count ? said->limit : count;
    for (uint32_t number = count - shown + 1; number <= count; number++) {
        char text[16];
        (void)snprintf(text, sizeof text, "%u", number);
        const struct topic_row row = {
            .path = said->selector,
            .type = VALUE_STRING,
            .term = 1,
            .instance = NODE_TOPIC_INSTANCE,
            .n = number,
            .value = span_text(text),
            .number = number,
            .at_ms = 1000 * number,
            .principal = span_text("ada"),
            .session = {5, 6},
            .amended_ms = topics->amended_ms,
        };
        schema_group_encode(&topic_row_schema, &row, writer);
    }
    return count;
}

static int by_path(const void *one, const void *other)
{
    const struct node_topic *a = one, *b = other;
    return strcmp(a->path, b->path);
}

static void receive_fetch(struct node *node, int session, const struct message *message)
{
    struct topic_fetch said;
    struct topic_rows rows = {.code = ERROR_OK};
    uint8_t buffer[4096];
    struct writer writer;
    uint32_t taken = 0;
    if (schema_decode(&topic_fetch_schema, message->fields, &said) != ERROR_OK)
        abort();
    qsort(node->topics.topics, (size_t)node->topics.count, sizeof *node->topics.topics, by_path);
    writer_init(&writer, buffer, sizeof buffer);
    if (said.rules)
        rows.total = put_rules(&node->topics, &writer);
    if (said.history)
        rows.total = put_history(&node->topics, &said, &writer);
    for (int i = 0; i < node->topics.count && !said.rules && !said.history; i++) {
        const struct node_topic *topic = &node->topics.topics[i];
        char after[64];
        (void)snprintf(after, sizeof after, "%.*s", (int)said.after.bytes,
                       (const char *)said.after.data);
        if (!selector_matches(said.selector, span_text(topic->path)) ||
            strcmp(topic->path, after) <= 0)
            continue;
        rows.total++;
        if (taken++ >= (said.limit == 0 ? 100 : said.limit))
            continue;
        const struct topic_row row = {
            .path = span_text(topic->path),
            .type = topic->type,
            .policy = topic->policy,
            .term = 1,
            .instance = NODE_TOPIC_INSTANCE,
            .n = topic->n,
            .value = said.without_values ? nothing() : value_of(topic),
            .value_bytes = (uint32_t)topic->value_bytes,
            .ttl_ms = topic->ttl_ms,
        };
        schema_group_encode(&topic_row_schema, &row, &writer);
    }
    node_say(node, session, &topic_rows_schema, &rows, KIND_TOPICS, message->correlation,
             span_of(buffer, sizeof buffer - writer.left));
}

bool node_topics_hear(struct node *node, int session, const struct message *message)
{
    switch (message->kind) {
    case KIND_SUBSCRIBE:
        receive_subscribe(node, session, message);
        return true;
    case KIND_UNSUBSCRIBE:
        receive_unsubscribe(node, session, message);
        return true;
    case KIND_SET:
        receive_set(node, session, message);
        return true;
    case KIND_REMOVE:
        receive_remove(node, session, message);
        return true;
    case KIND_KEEP:
        receive_keep(node, session, message);
        return true;
    case KIND_FETCH:
        receive_fetch(node, session, message);
        return true;
    default:
        return false;
    }
}
