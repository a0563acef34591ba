/* retention.c - validates and writes rules. */
#include "mesh/topics/store/retention.h"

#include "mesh/topics/index/retention_rules.h"
#include "mesh/topics/store/history_merge.h"
#include "mesh/topics/store/topic_merge.h"
#include "proto/path.h"
#include "proto/selector.h"

/* As for topic tombstones. A node partitioned for longer resurrects a removed rule. */
#define TOMBSTONE_TTL_S (UINT32_C(24) * 3600)

static size_t config_bytes(const struct topic_rule *config_rules, uint32_t count)
{
    size_t bytes = count * sizeof *config_rules;
    for (uint32_t i = 0; i < count; i++)
        bytes += config_rules[i].selector.bytes;
    return bytes;
}

static void free_config(struct topics *topics)
{
    struct retention *rules = &topics->rules;
    memory_free(&topics->context->memory, MEMORY_TOPICS, rules->config_rules,
                config_bytes(rules->config_rules, rules->config_count));
    rules->config_rules = NULL;
    rules->config_count = 0;
}

/* Copies the rules and their selectors into one block. */
void retention_configure(struct topics *topics, const struct topic_rule *config_rules,
                         uint32_t count)
{
    struct retention *rules = &topics->rules;
    free_config(topics);
    if (count > 0)
        rules->config_rules =
            memory_new(&topics->context->memory, MEMORY_TOPICS, config_bytes(config_rules, count));
    if (rules->config_rules != NULL) {
        uint8_t *text = (uint8_t *)(rules->config_rules + count);
        memcpy(rules->config_rules, config_rules, count * sizeof *config_rules);
        rules->config_count = count;
        for (uint32_t i = 0; i < count; i++) {
            memcpy(text, config_rules[i].selector.data, config_rules[i].selector.bytes);
            rules->config_rules[i].selector.data = text;
            text += config_rules[i].selector.bytes;
        }
    }
    history_merge_rules_changed(topics);
}

void retention_clear(struct topics *topics)
{
    free_config(topics);
    memory_free(&topics->context->memory, MEMORY_TOPICS, topics->rules.list,
                RULES_MAX * sizeof topics->rules.list[0]);
    topics->rules.list = NULL;
}

/* Frees expired tombstones of rules. Returns how many RULE entries remain. */
static uint32_t prune_removed_rules(struct topics *topics)
{
    uint32_t now_s = (uint32_t)(topics->context->now_ns / UINT64_C(1000000000));
    uint32_t count = 0;
    struct topic *next, *topic = retention_rules_next_entry(topics, NULL);
    for (; topic != NULL; topic = next) {
        next = retention_rules_next_entry(topics, topic);
        if (retention_rules_decode(topic).is_removed && now_s - topic->arrived_s > TOMBSTONE_TTL_S)
            topic_merge_drop(topics, topic);
        else
            count++;
    }
    return count;
}

/* Returns why the rule can't be set, or NULL. */
static const char *validate_rule(struct topics *topics, const struct topic_rule *rule,
                                 enum error *code)
{
    bool is_new = topic_tree_find(&topics->tree, TOPIC_ENTRY_RULE, rule->selector) == NULL;
    *code = ERROR_INVALID_ARGUMENT;
    if (rule->last > HISTORY_MESSAGES_MAX)
        return "a retention rule keeps at most 10,000 messages per path";
    if (retention_rules_is_configured(&topics->rules, rule->selector))
        return "the shared configuration has a rule for that selector: change it there";
    *code = ERROR_NOT_READY;
    if (log_head(&topics->log) == 0)
        return "the node has not synchronised yet: try another node or try again";
    *code = ERROR_LIMIT_REACHED;
    if (is_new && !rule->is_removed && prune_removed_rules(topics) >= RULES_MAX)
        return "the cluster has reached its limit of 1,024 retention rules: use selectors with "
               "wildcards";
    *code = ERROR_OK;
    return NULL;
}

static enum error write_rule(struct topics *topics, const struct topic_rule *rule)
{
    struct topic_parts parts = {.last = rule->last,
                                .age_ms = rule->age_ms,
                                .authors = rule->authors,
                                .is_removed = rule->is_removed};
    struct topic_entry entry = {.type = TOPIC_ENTRY_RULE, .path = rule->selector};
    topic_merge_next_version(topics, NULL, &entry);
    return topic_merge_write_parts(topics, &entry, &parts);
}

enum error retention_from_session(struct topics *topics, struct session *session,
                                  const struct message *message, bool *is_written)
{
    struct topic_rule rule;
    struct strbuf denied;
    enum error error = schema_decode(&topic_rule_schema, message->fields, &rule);
    if (error != ERROR_OK)
        return error;
    const char *errmsg = NULL;
    if (selector_parse(rule.selector, &rule.selector) != ERROR_OK) {
        error = ERROR_INVALID_PATH;
        errmsg = "a selector is a path in which `+` matches one segment and a final `**` matches "
                 "the path and everything below it";
    } else if (!permissions_cover(sessions_permissions_of(topics->sessions, session),
                                  &session->permissions, PERMISSION_MODIFY_TOPIC, rule.selector)) {
        error = sessions_format_denied(topics->sessions, session, PERMISSION_MODIFY_TOPIC,
                                       rule.selector, &denied);
        sessions_send_error(topics->sessions, session, message->correlation, error,
                            strbuf_span(&denied));
        return ERROR_OK;
    } else {
        errmsg = validate_rule(topics, &rule, &error);
    }
    if (errmsg == NULL && write_rule(topics, &rule) != ERROR_OK) {
        error = ERROR_LIMIT_REACHED;
        errmsg = "the node has no memory for the rule";
    }
    *is_written = errmsg == NULL;
    if (errmsg != NULL)
        sessions_send_error(topics->sessions, session, message->correlation, error,
                            span_text(errmsg));
    return ERROR_OK;
}
