/* history_fetch.c - a page holds the newest messages before a version, oldest first. To page
 * backwards, at any node, a client passes the version of the previous page's first row. */
#include "mesh/topics/read/history_fetch.h"

#include "mesh/topics/delivery/live_delivery.h"
#include "mesh/topics/delivery/subscriber_state.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/index/retention_rules.h"
#include "mesh/topics/index/scan_budget.h"
#include "proto/kind.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    ROWS_BY_DEFAULT = 100,
    PAGE_BYTES_MAX = 900 * 1024, /* as of topics */
    GROUP_HEAD_BYTES = 4,
};

static void reply(struct topics *topics, struct session *session, uint64_t correlation,
                  const struct topic_rows *rows, struct span body)
{
    struct outgoing message = {.kind = KIND_TOPICS,
                               .correlation = correlation,
                               .schema = &topic_rows_schema,
                               .fields = rows,
                               .body = body};
    const struct topic_rows dropped = {.code = ERROR_LIMIT_REACHED,
                                       .text = span_text(SESSIONS_REPLY_DROPPED)};
    if (!sessions_admit_reply(topics->sessions, session, body.bytes, 0)) {
        message.fields = &dropped;
        message.body = (struct span){0};
    }
    sessions_send(topics->sessions, session, &message);
}

static void refuse(struct topics *topics, struct session *session, uint64_t correlation,
                   enum error code, struct span text)
{
    struct topic_rows rows = {.code = (uint16_t)code, .text = text};
    reply(topics, session, correlation, &rows, (struct span){0});
}

static struct topic_row row_of(const struct topic *message, bool without_value)
{
    struct topic_update update;
    struct span value = topic_tree_value(message);
    const struct span nothing = {0};
    history_message_fields(message, &update);
    return (struct topic_row){
        .path = update.path,
        .type = update.type,
        .term = update.term,
        .instance = update.instance,
        .n = update.n,
        .value = without_value ? nothing : value,
        .value_bytes = (uint32_t)value.bytes,
        .number = update.number,
        .at_ms = update.at_ms,
        .principal = update.principal,
        .session = update.session,
        .amended_ms = message->history->has_amendments ? history_parts(message).amended_ms : 0};
}

/* A page, built from its last row backwards. */
struct page {
    const struct topic *first, *last;
    uint32_t rows;
    size_t bytes;
};

/* Returns the newest message from that entry backwards. */
static const struct topic *skip_hidden(const struct topic *entry)
{
    while (entry != NULL && !history_is_listed(entry))
        entry = entry->older_message;
    return entry;
}

static uint32_t count_until(const struct topic *last)
{
    uint32_t count = 0;
    for (; last != NULL; last = skip_hidden(last->older_message))
        count++;
    return count;
}

/* Returns the newest delivered message before that version. */
static const struct topic *last_before(const struct topics *topics, const struct history *history,
                                       const struct topic_version *before)
{
    bool is_limited =
        before->term != 0 && topic_version_compare(before, &history->delivered.version) <= 0;
    const struct topic_version *limit = is_limited ? before : &history->delivered.version;
    const struct topic *message = history_message_after(topics, history, limit);
    message = message == NULL ? history->newest : message->older_message;
    bool is_itself =
        message != NULL && is_limited && topic_version_compare(&message->version, before) == 0;
    return skip_hidden(is_itself ? message->older_message : message);
}

static void page_find(struct page *page, const struct topic *last, uint32_t rows_max,
                      bool without_values)
{
    page->last = last;
    for (const struct topic *at = last; at != NULL && page->rows < rows_max;
         at = skip_hidden(at->older_message)) {
        struct topic_row row = row_of(at, without_values);
        size_t bytes = GROUP_HEAD_BYTES + schema_measure(&topic_row_schema, &row);
        if (page->rows > 0 && page->bytes + bytes > PAGE_BYTES_MAX)
            return;
        page->bytes += bytes;
        page->first = at;
        page->rows++;
    }
}

/* Encodes the page into the scratch arena. Returns false without memory. */
static bool page_encode(struct topics *topics, const struct page *page, bool without_values,
                        struct span *body)
{
    struct writer writer;
    uint8_t *bytes = arena_new_writer(&topics->context->scratch, page->bytes, &writer);
    if (bytes == NULL)
        return false;
    for (const struct topic *at = page->first;; at = at->newer_message) {
        if (!history_is_listed(at))
            continue;
        struct topic_row row = row_of(at, without_values);
        schema_group_encode(&topic_row_schema, &row, &writer);
        if (at == page->last)
            break;
    }
    require(!writer.is_bad && writer.left == 0);
    *body = span_of(bytes, page->bytes);
    return true;
}

static void fetch_messages(struct topics *topics, struct session *session, uint64_t correlation,
                           const struct topic_fetch *request, struct span path)
{
    struct topic_version before = {
        .term = request->term, .instance = request->instance, .n = request->n};
    uint32_t wanted = request->limit == 0                     ? ROWS_BY_DEFAULT
                      : request->limit > HISTORY_MESSAGES_MAX ? HISTORY_MESSAGES_MAX
                                                              : request->limit;
    struct history *history = history_find(topics, path);
    if (history != NULL) /* a message that has just arrived late may duplicate its retry */
        live_delivery_report_late(topics, history);
    const struct topic *last =
        history == NULL || !history->retains ? NULL : last_before(topics, history, &before);
    struct topic_rows rows = {0};
    struct page page = {0};
    struct span body = {0};
    if (last != NULL) {
        uint32_t rows_max = scan_budget_take(topics, wanted);
        page_find(&page, last, rows_max, request->without_values);
        scan_budget_return(topics, rows_max - page.rows);
        bool is_all = last == history->newest && !history->has_retries && !history->has_amendments;
        rows.total = is_all ? history->count : count_until(last);
    }
    if (last != NULL &&
        (page.rows == 0 || !page_encode(topics, &page, request->without_values, &body)))
        refuse(topics, session, correlation, ERROR_LIMIT_REACHED,
               span_text("too many messages were requested at once: try again"));
    else
        reply(topics, session, correlation, &rows, body);
}

/* Returns whether the rule applies to a path that the session may read, or the session may change
 * the rule. The selector of any other rule would reveal paths of other users. */
static bool may_see_rule(const struct topics *topics, const struct session *session,
                         const struct topic_rule *rule)
{
    const struct permissions *permissions = sessions_permissions_of(topics->sessions, session);
    return permissions_allow_within(permissions, &session->permissions, PERMISSION_READ_TOPIC,
                                    rule->selector) ||
           permissions_cover(permissions, &session->permissions, PERMISSION_MODIFY_TOPIC,
                             rule->selector);
}

static void fetch_rules(struct topics *topics, struct session *session, uint64_t correlation,
                        struct span selector)
{
    const struct topic_rule *rule;
    struct topic_rows rows = {0};
    size_t bytes = 0;
    for (uint32_t i = 0; (rule = retention_rules_at(topics, i)) != NULL; i++)
        bytes += GROUP_HEAD_BYTES + rule->selector.bytes + 64;
    struct writer writer;
    uint8_t *page = arena_new_writer(&topics->context->scratch, bytes, &writer);
    for (uint32_t i = 0; page != NULL && (rule = retention_rules_at(topics, i)) != NULL; i++) {
        struct topic_row row = {.path = rule->selector,
                                .last = rule->last,
                                .age_ms = rule->age_ms,
                                .authors = rule->authors};
        if (!selector_covers(selector, rule->selector) || !may_see_rule(topics, session, rule))
            continue;
        schema_group_encode(&topic_row_schema, &row, &writer);
        rows.total++;
    }
    require(!writer.is_bad);
    reply(topics, session, correlation, &rows, span_of(page, bytes - writer.left));
}

void history_fetch(struct topics *topics, struct session *session, uint64_t correlation,
                   const struct topic_fetch *request)
{
    struct strbuf denied;
    struct span selector;
    bool is_valid = selector_parse(request->selector, &selector) == ERROR_OK;
    if (!is_valid || (request->history && !selector_is_path(selector))) {
        refuse(topics, session, correlation, ERROR_INVALID_PATH,
               span_text(request->history ? "history requires a single path, without wildcards"
                                          : "invalid selector"));
    } else if (request->history &&
               !sessions_is_permitted(topics->sessions, session, PERMISSION_READ_TOPIC, selector)) {
        enum error code = sessions_format_denied(topics->sessions, session, PERMISSION_READ_TOPIC,
                                                 selector, &denied);
        refuse(topics, session, correlation, code, strbuf_span(&denied));
    } else if (request->history) {
        fetch_messages(topics, session, correlation, request, selector);
    } else if (!permissions_allow_somewhere(&session->permissions, PERMISSION_READ_TOPIC)) {
        refuse(topics, session, correlation, ERROR_OK, (struct span){0}); /* as of topics */
    } else {
        fetch_rules(topics, session, correlation, selector);
    }
}
