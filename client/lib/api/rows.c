/* rows.c - the row iterators of weft_rows.h. Each decodes one wire group into its public struct. */
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/query.h"
#include "client/weft_auth.h"
#include "client/weft_config.h"
#include "client/weft_control.h"
#include "client/weft_nodes.h"
#include "client/weft_rows.h"
#include "proto/grant.h"

bool weft_next_node(struct weft_rows *nodes, struct weft_node_answer *answer)
{
    struct node_answer row;
    if (!query_next_row(&node_answer_schema, nodes, &row))
        return false;
    *answer = (struct weft_node_answer){
        .node = client_text(row.node),
        .instance = row.instance,
        .error = (enum weft_error)row.code,
        .text = client_text(row.text),
        .matched = row.matched,
        .applied = row.applied,
        .failed = row.failed,
        .total = row.total,
        .removed = row.removed,
        .took_us = row.took_us,
        .rows = client_rows(row.rows),
    };
    return true;
}

static_assert(sizeof(struct weft_session_row) ==
                  offsetof(struct weft_session_row, lag_ms) + alignof(struct weft_session_row),
              "programs that are already built give a row no more room than that");

enum { KIB_MAX = UINT16_MAX };

bool weft_next_session(struct weft_rows *rows, struct weft_session_row *session)
{
    struct session_row row;
    if (!query_next_row(&session_row_schema, rows, &row))
        return false;
    *session = (struct weft_session_row){
        .id = client_id(row.id),
        .state = (enum weft_session_state)row.state,
        .node = client_text(row.node),
        .properties = client_rows(row.properties),
        .is_conflated = row.is_conflated,
        .queue_messages = row.queue_messages,
        .queue_bytes = row.queue_bytes,
        .conflated_total = row.conflated_total,
        .lag_ms = row.lag_ms,
        .copies = row.copies < UINT8_MAX ? (uint8_t)row.copies : UINT8_MAX,
        .peak_kib =
            (uint16_t)(row.peak_bytes < KIB_MAX * 1024 ? (row.peak_bytes + 1023) / 1024 : KIB_MAX),
        .peak_calls = row.peak_calls,
        .epoch = row.epoch,
    };
    return true;
}

bool weft_next_inbox(struct weft_rows *rows, struct weft_inbox_row *inbox)
{
    struct session_row row;
    if (!query_next_row(&session_row_schema, rows, &row))
        return false;
    *inbox = (struct weft_inbox_row){
        .messages = row.inbox_messages, .expiry_s = row.expiry_s, .bytes = row.inbox_bytes};
    return true;
}

bool weft_next_subscriptions(struct weft_rows *rows, struct weft_subscriptions_row *subscriptions)
{
    struct session_row row;
    if (!query_next_row(&session_row_schema, rows, &row))
        return false;
    *subscriptions = (struct weft_subscriptions_row){
        .selectors = client_rows(row.selectors),
        .rooms = client_rows(row.rooms),
        .selectors_total = row.selectors_total,
    };
    return true;
}

bool weft_next_selector(struct weft_rows *rows, struct weft_text *selector)
{
    struct subscription row;
    if (!query_next_row(&subscription_schema, rows, &row))
        return false;
    *selector = client_text(row.selector);
    return true;
}

bool weft_next_property(struct weft_rows *rows, struct weft_property_row *property)
{
    struct property row;
    if (!query_next_row(&property_schema, rows, &row))
        return false;
    *property = (struct weft_property_row){
        .key = client_text(row.key),
        .value = client_text(row.value),
        .is_absent = row.is_absent,
    };
    return true;
}

bool weft_find_property(struct weft_rows properties, const char *key, struct weft_text *value)
{
    struct weft_property_row row;
    bool is_found = false;
    while (!is_found && weft_next_property(&properties, &row))
        is_found = !row.is_absent && weft_text_equals(row.key, key);
    if (value != NULL)
        *value = is_found && row.value.bytes > 0 ? row.value : (struct weft_text){"", 0};
    return is_found;
}

static_assert(sizeof(struct weft_member_row) ==
                  offsetof(struct weft_member_row, is_self) + alignof(struct weft_member_row),
              "programs that are already built give a row no more room than that");

bool weft_next_member(struct weft_rows *rows, struct weft_member_row *member)
{
    struct member_row row;
    if (!query_next_row(&member_row_schema, rows, &row))
        return false;
    *member = (struct weft_member_row){
        .name = client_text(row.name),
        .zone = client_text(row.zone),
        .version = client_text(row.version),
        .address = client_text(row.address),
        .instance = row.instance,
        .incarnation = row.incarnation,
        .state = (enum weft_member_state)row.state,
        .sessions = row.sessions,
        .lag_us = row.lag_us,
        .rtt_us = row.rtt_us,
        .is_self = row.is_self,
        .is_link_failed = row.is_link_failed,
    };
    return true;
}

bool weft_next_handler(struct weft_rows *rows, struct weft_handler_row *handler)
{
    struct handler_row row;
    if (!query_next_row(&handler_row_schema, rows, &row))
        return false;
    *handler = (struct weft_handler_row){
        .kind = (enum weft_handler_kind)row.kind,
        .path = client_text(row.path),
        .node = client_text(row.node),
        .session = client_id(row.session),
        .state = (enum weft_session_state)row.state,
        .in_flight = row.in_flight,
        .requests = row.requests,
        .errors = row.errors,
        .mean_us = row.mean_us,
        .p99_us = row.p99_us,
        .last_error = client_text(row.last_error),
    };
    return true;
}

bool weft_next_status(struct weft_rows *rows, struct weft_status_row *status)
{
    struct status_row row;
    if (!query_next_row(&status_row_schema, rows, &row))
        return false;
    *status = (struct weft_status_row){
        .is_ready = row.is_ready,
        .members = row.members,
        .sessions = row.sessions,
        .handlers = row.handlers,
        .topics = row.topics,
        .topics_full = row.topics_full < UINT8_MAX ? (uint8_t)row.topics_full : UINT8_MAX,
        .sessions_here = row.sessions_here,
        .members_hash = row.members_hash,
        .directory_hash = row.directory_hash,
        .topics_hash = row.topics_hash,
        .behind = row.behind,
    };
    return true;
}

bool weft_next_counter(struct weft_rows *rows, struct weft_counter_row *counter)
{
    struct counter_row row;
    if (!query_next_row(&counter_row_schema, rows, &row))
        return false;
    *counter = (struct weft_counter_row){.name = client_text(row.name), .value = row.value};
    return true;
}

bool weft_next_setting(struct weft_rows *rows, struct weft_setting_row *setting)
{
    struct setting_row row;
    if (!query_next_row(&setting_row_schema, rows, &row))
        return false;
    *setting = (struct weft_setting_row){.name = client_text(row.name),
                                         .value = client_text(row.value),
                                         .from = client_text(row.from)};
    return true;
}

bool weft_next_log_line(struct weft_rows *rows, struct weft_log_line_row *line)
{
    struct log_line_row row;
    if (!query_next_row(&log_line_row_schema, rows, &row))
        return false;
    *line = (struct weft_log_line_row){
        .number = row.number,
        .at_ms = row.at_ms,
        .level = row.level,
        .event = client_text(row.event),
        .fields = client_text(row.fields),
    };
    return true;
}

bool weft_next_config(struct weft_rows *rows, struct weft_config_row *config)
{
    struct shared_document row;
    if (!query_next_row(&shared_document_schema, rows, &row))
        return false;
    *config = (struct weft_config_row){
        .version = row.version, .text = client_text(row.text), .changes = client_rows(row.changes)};
    return true;
}

bool weft_next_config_change(struct weft_rows *rows, struct weft_config_change_row *change)
{
    struct shared_change row;
    if (!query_next_row(&shared_change_schema, rows, &row))
        return false;
    *change = (struct weft_config_change_row){
        .version = row.version,
        .at_ms = row.at_ms,
        .principal = client_text(row.principal),
        .node = client_text(row.node),
        .comment = client_text(row.comment),
        .lines = client_text(row.lines),
    };
    return true;
}

bool weft_next_verdict(struct weft_rows *rows, struct weft_verdict_row *verdict)
{
    struct verdict_row row;
    if (!query_next_row(&verdict_row_schema, rows, &row))
        return false;
    *verdict = (struct weft_verdict_row){
        .at_ms = row.at_ms,
        .by = client_text(row.by),
        .event = client_text(row.event),
        .helpers = client_text(row.helpers),
        .rtt_us = row.rtt_us,
        .confirmations = row.confirmations,
        .incarnation = row.incarnation,
    };
    return true;
}

bool weft_next_topic(struct weft_rows *rows, struct weft_topic_row *topic)
{
    uint64_t ttl_ms;
    return weft_next_topic_ttl(rows, topic, &ttl_ms);
}

bool weft_next_topic_ttl(struct weft_rows *rows, struct weft_topic_row *topic, uint64_t *ttl_ms)
{
    struct topic_row row;
    if (!query_next_row(&topic_row_schema, rows, &row))
        return false;
    *ttl_ms = row.ttl_ms;
    *topic = (struct weft_topic_row){
        .path = client_text(row.path),
        .value_bytes = row.value_bytes,
        .policy = (enum weft_policy)row.policy,
        .version = {row.term, row.instance, row.n},
        .creator = client_id(row.creator),
    };
    calls_value_decode(&topic->value, row.type, row.value);
    bool is_number = row.type == VALUE_INT64 || row.type == VALUE_DOUBLE;
    if (is_number && row.value.bytes == 0) /* without_values: only the type is there */
        topic->value.type = (enum weft_value_type)row.type;
    return true;
}

bool weft_next_message(struct weft_rows *rows, struct weft_message_row *message)
{
    struct topic_row row;
    if (!query_next_row(&topic_row_schema, rows, &row))
        return false;
    *message = (struct weft_message_row){
        .path = client_text(row.path),
        .version = {row.term, row.instance, row.n},
        .number = row.number,
        .at_ms = row.at_ms,
        .principal = client_text(row.principal),
        .session = client_id(row.session),
    };
    message->amended_ms = row.amended_ms;
    calls_value_decode(&message->value, row.type, row.value);
    return true;
}

bool weft_next_rule(struct weft_rows *rows, struct weft_rule_row *rule)
{
    struct topic_row row;
    if (!query_next_row(&topic_row_schema, rows, &row))
        return false;
    *rule = (struct weft_rule_row){
        .selector = client_text(row.path),
        .last = row.last,
        .age_ms = row.age_ms,
        .authors = row.authors,
    };
    return true;
}

bool weft_next_grant_record(struct weft_rows *rows, struct weft_grant_record_row *record)
{
    struct grant_record row;
    if (!query_next_row(&grant_record_schema, rows, &row))
        return false;
    *record = (struct weft_grant_record_row){
        .principal = client_text(row.principal),
        .revision = row.revision,
        .grants = client_rows(row.grants),
    };
    return true;
}

bool weft_next_grant(struct weft_rows *rows, struct weft_grant_row *grant)
{
    struct grant_list row;
    if (!query_next_row(&grant_list_schema, rows, &row))
        return false;
    *grant =
        (struct weft_grant_row){.name = client_text(row.name), .values = client_rows(row.values)};
    return true;
}

bool weft_next_grant_value(struct weft_rows *rows, struct weft_text *value)
{
    struct grant_value row;
    if (!query_next_row(&grant_value_schema, rows, &row))
        return false;
    *value = client_text(row.value);
    return true;
}

bool weft_next_explanation(struct weft_rows *rows, struct weft_explanation_row *explanation)
{
    struct explanation row;
    if (!query_next_row(&explanation_schema, rows, &row))
        return false;
    *explanation = (struct weft_explanation_row){
        .is_allowed = row.is_allowed,
        .principal = client_text(row.principal),
        .roles = client_text(row.roles),
        .details = client_text(row.details),
    };
    return true;
}
