/* topics.c - writes, removes and fetches topics; publishes and amends messages; sets retention. */
#include "client/lib/api/topics.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/hints.h"
#include "client/lib/api/write_retry.h"
#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/connection.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/slot_table.h"

/* The public numbers are those of the wire. */
#define POLICY_SAME(name)                                                                          \
    static_assert((int)WEFT_POLICY_##name == (int)TOPIC_POLICY_##name, #name " differs")
POLICY_SAME(CONFLATE);
POLICY_SAME(ALWAYS);
POLICY_SAME(OFF);
POLICY_SAME(UNSUBSCRIBE);

#define MODE_SAME(name)                                                                            \
    static_assert((int)WEFT_SET_##name == (int)TOPIC_SET_##name, #name " differs")
MODE_SAME(ANY);
MODE_SAME(CREATE);
MODE_SAME(UPDATE);

/* ---- answers ---- */

static uint64_t took_us(const struct slot *slot)
{
    return (reactor_now_ns() - slot->started_ns) / 1000;
}

void topics_end_write(struct slot *slot, struct weft_topic_result *result)
{
    struct weft_client *client = slot->client;
    weft_topic_result_fn *callback = slot->of.topic;
    void *user = slot->user;
    result->took_us = took_us(slot);
    if (slot->route == SLOT_FORMER)
        connection_on_former_write_done(client);
    slot_table_release(&client->slots, slot);
    if (!client->is_destroyed)
        callback(client, result, user);
}

static void end_topics(struct slot *slot, struct weft_topics *topics)
{
    struct weft_client *client = slot->client;
    weft_topics_fn *callback = slot->of.topics;
    void *user = slot->user;
    topics->took_us = took_us(slot);
    slot_table_release(&client->slots, slot);
    if (!client->is_destroyed)
        callback(client, topics, user);
}

static void on_write_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_topic_result result = {
        .error = (enum weft_error)reply->code,
        .text = client_text(reply->text),
    };
    topics_end_write(slot, &result);
}

static void on_fetch_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_topics topics = {
        .error = (enum weft_error)reply->code,
        .text = client_text(reply->text),
    };
    end_topics(slot, &topics);
}

void topics_on_result(struct weft_client *client, const struct message *message)
{
    struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_TOPIC);
    struct topic_result decoded;
    if (slot == NULL)
        return;
    if (schema_decode(&topic_result_schema, message->fields, &decoded) != ERROR_OK) {
        calls_end(slot, WEFT_INVALID_MESSAGE);
        return;
    }
    struct weft_topic_result result = {
        .error = (enum weft_error)decoded.code,
        .text = client_text(decoded.text),
        .version = {decoded.term, decoded.instance, decoded.n},
        .removed = decoded.count,
    };
    if (decoded.is_final)
        write_retry_mark_final(slot);
    topics_end_write(slot, &result);
}

void topics_on_fetched(struct weft_client *client, const struct message *message)
{
    struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_TOPICS);
    struct topic_rows decoded;
    if (slot == NULL)
        return;
    if (schema_decode(&topic_rows_schema, message->fields, &decoded) != ERROR_OK) {
        calls_end(slot, WEFT_INVALID_MESSAGE);
        return;
    }
    struct weft_topics topics = {
        .error = (enum weft_error)decoded.code,
        .text = client_text(decoded.text),
        .total = decoded.total,
        .rows = {.data = message->body.data, .bytes = message->body.bytes},
    };
    end_topics(slot, &topics);
}

/* ---- setting ---- */

/* The fields of a SET and its body: the expected value, if there is one, then the new value. */
struct setting {
    struct topic_set fields;
    struct span value, expected;
    uint8_t value_scratch[8], expected_scratch[8];
};

static void put_version(struct topic_set *fields, const struct weft_version *version)
{
    fields->constraint = TOPIC_CONSTRAINT_VERSION_IS;
    fields->term = version->term;
    fields->instance = version->instance;
    fields->n = version->n;
}

static enum weft_error put_constraint(const struct weft_client *client, struct setting *setting,
                                      const struct weft_set_options *options)
{
    struct topic_set *fields = &setting->fields;
    uint8_t expected_type = 0;
    if (options->if_absent + (options->if_value != NULL) + (options->if_version != NULL) > 1)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "set only one of if_absent, if_value and if_version");
    if (options->if_absent)
        fields->constraint = TOPIC_CONSTRAINT_NO_TOPIC;
    if (options->if_version != NULL)
        put_version(fields, options->if_version);
    if (options->if_value == NULL)
        return WEFT_OK;
    fields->constraint = TOPIC_CONSTRAINT_VALUE_IS;
    if (!calls_value_encode(options->if_value, setting->expected_scratch, &expected_type,
                            &setting->expected) ||
        expected_type != fields->type || setting->expected.bytes > LARGE_MESSAGE_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "if_value has a different type than the new value, or is too large");
    fields->expected_bytes = (uint32_t)setting->expected.bytes;
    return WEFT_OK;
}

/* Unlike other strings, an appended part may begin or end within a character. */
static enum weft_error put_delta(const struct weft_client *client, struct setting *setting,
                                 const struct weft_value *value)
{
    uint8_t *type = &setting->fields.type;
    if (calls_value_encode(value, setting->value_scratch, type, &setting->value) &&
        (*type == VALUE_STRING || *type == VALUE_BINARY))
        return WEFT_OK;
    return last_error_set(client, WEFT_INVALID_ARGUMENT,
                          "only a string or a binary value can be appended");
}

/* Completes a setting that has its mode and TTL. */
static enum weft_error put_setting(const struct weft_client *client, struct setting *setting,
                                   const char *path, const struct weft_value *value,
                                   const struct weft_set_options *options)
{
    setting->fields.policy = (uint8_t)options->policy;
    setting->fields.remove_with_session = options->remove_with_session;
    if (!arguments_normalize_path(path, &setting->fields.path))
        return last_error_path(client, path);
    if ((unsigned)options->policy >= TOPIC_POLICIES || (unsigned)options->mode > TOPIC_SET_UPDATE)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "unknown policy or mode");
    enum weft_error error = setting->fields.mode == TOPIC_SET_APPEND
                                ? put_delta(client, setting, value)
                                : calls_value_check(client, value, setting->value_scratch,
                                                    &setting->fields.type, &setting->value);
    if (error == WEFT_OK)
        error = put_constraint(client, setting, options);
    if (error != WEFT_OK)
        return error;
    return setting->value.bytes > LARGE_MESSAGE_BYTES_MAX ? WEFT_LIMIT_REACHED : WEFT_OK;
}

static void discard_result(struct weft_client *client, const struct weft_topic_result *result,
                           void *user)
{
    (void)client;
    (void)result;
    (void)user;
}

enum weft_error topics_send_write(struct weft_client *client, struct call *call,
                                  weft_topic_result_fn *callback)
{
    struct slot *slot = NULL;
    call->slot_kind = SLOT_TOPIC;
    if (call->on_reply == NULL)
        call->on_reply = on_write_reply;
    if (call->timeout_ms == 0)
        call->timeout_ms = client->options.request_timeout_ms;
    if (callback == NULL)
        callback = discard_result;
    if (write_retry_applies(client, call))
        return write_retry_add(client, call, callback);
    enum weft_error error = calls_send_in(client, connection_write_buffer(client), call, &slot);
    if (error == WEFT_OK)
        slot->of.topic = callback;
    return error;
}

/* Sends a SET whose body has the expected value before the new one. Only that needs memory. */
static enum weft_error send_compare_and_set(struct weft_client *client,
                                            const struct setting *setting, struct call *call,
                                            weft_topic_result_fn *callback)
{
    size_t bytes = setting->expected.bytes + setting->value.bytes;
    uint8_t *body = malloc(bytes + 1);
    if (body == NULL)
        return WEFT_OVERLOADED;
    struct writer writer;
    writer_init(&writer, body, bytes);
    writer_span(&writer, setting->expected);
    writer_span(&writer, setting->value);
    call->body = span_of(body, bytes);
    enum weft_error error = topics_send_write(client, call, callback);
    free(body);
    return error;
}

/* Sends a SET of a value, in the given mode instead of that of the options. */
static enum weft_error send_setting(struct weft_client *client, const char *path,
                                    const struct weft_value *value,
                                    const struct weft_set_options *options, unsigned mode,
                                    uint64_t ttl_ms, weft_topic_result_fn *callback, void *user)
{
    struct setting setting = {.fields = {.mode = (uint8_t)mode, .ttl_ms = ttl_ms}};
    enum weft_error error = put_setting(client, &setting, path, value, options);
    if (error != WEFT_OK)
        return error;
    struct call call = {
        .kind = KIND_SET,
        .schema = &topic_set_schema,
        .fields = &setting.fields,
        .body = setting.value,
        .timeout_ms = options->timeout_ms,
        .user = user,
    };
    if (setting.expected.bytes > 0)
        return send_compare_and_set(client, &setting, &call, callback);
    return topics_send_write(client, &call, callback);
}

enum weft_error weft_set_topic(struct weft_client *client, const char *path,
                               const struct weft_value *value,
                               const struct weft_set_options *options,
                               weft_topic_result_fn *callback, void *user)
{
    static const struct weft_set_options defaults;
    if (options == NULL)
        options = &defaults;
    return send_setting(client, path, value, options, options->mode, 0, callback, user);
}

enum weft_error weft_append(struct weft_client *client, const char *path,
                            const struct weft_value *value, const struct weft_version *if_version,
                            uint32_t timeout_ms, weft_topic_result_fn *callback, void *user)
{
    const struct weft_set_options options = {.if_version = if_version, .timeout_ms = timeout_ms};
    return send_setting(client, path, value, &options, TOPIC_SET_APPEND, 0, callback, user);
}

enum weft_error weft_write(struct weft_client *client, const char *path,
                           const struct weft_value *value, const struct weft_write_options *options,
                           weft_topic_result_fn *callback, void *user)
{
    static const struct weft_write_options defaults;
    if (options == NULL)
        options = &defaults;
    if (memcmp(options->reserved, defaults.reserved, sizeof defaults.reserved) != 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the reserved write options are not 0; zero the struct first");
    if (options->append && options->set.mode != WEFT_SET_ANY)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "append needs the mode WEFT_SET_ANY");
    if (options->ttl_ms > TOPIC_TTL_MS_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a TTL of %" PRIu64 " ms exceeds the maximum of 2^32 s",
                              options->ttl_ms);
    unsigned mode = options->append ? TOPIC_SET_APPEND : (unsigned)options->set.mode;
    return send_setting(client, path, value, &options->set, mode, options->ttl_ms, callback, user);
}

enum weft_error weft_remove_topics(struct weft_client *client, const char *selector,
                                   uint32_t timeout_ms, weft_topic_result_fn *callback, void *user)
{
    struct topic_remove fields = {0};
    if (!arguments_normalize_path(selector, &fields.selector))
        return last_error_path(client, selector);
    hints_selector(client, fields.selector);
    struct call call = {
        .kind = KIND_REMOVE,
        .schema = &topic_remove_schema,
        .fields = &fields,
        .timeout_ms = timeout_ms,
        .user = user,
    };
    return topics_send_write(client, &call, callback);
}

/* ---- messages ---- */

static enum weft_error send_message(struct weft_client *client, const char *path,
                                    struct topic_set *fields, const struct weft_value *value,
                                    uint32_t timeout_ms, weft_topic_result_fn *callback, void *user)
{
    struct call call = {
        .kind = KIND_SET,
        .schema = &topic_set_schema,
        .fields = fields,
        .timeout_ms = timeout_ms,
        .user = user,
    };
    enum weft_error error =
        calls_value_check(client, value, call.number, &fields->type, &call.body);
    if (error != WEFT_OK)
        return error;
    if (!arguments_normalize_path(path, &fields->path))
        return last_error_path(client, path);
    return call.body.bytes > LARGE_MESSAGE_BYTES_MAX ? WEFT_LIMIT_REACHED
                                                     : topics_send_write(client, &call, callback);
}

enum weft_error weft_publish(struct weft_client *client, const char *path,
                             const struct weft_value *value, uint32_t timeout_ms,
                             weft_topic_result_fn *callback, void *user)
{
    struct topic_set fields = {.mode = TOPIC_SET_MESSAGE};
    return send_message(client, path, &fields, value, timeout_ms, callback, user);
}

enum weft_error weft_publish_with(struct weft_client *client, const char *path,
                                  const struct weft_value *value,
                                  const struct weft_publish_options *options,
                                  weft_topic_result_fn *callback, void *user)
{
    static const struct weft_publish_options defaults;
    if (options == NULL)
        options = &defaults;
    struct topic_set fields = {.mode = TOPIC_SET_MESSAGE, .notify = options->notify};
    if (memcmp(options->reserved, defaults.reserved, sizeof defaults.reserved) != 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the reserved publish options are not 0; zero the struct first");
    if (options->author != NULL) {
        fields.author = span_text(options->author);
        if (fields.author.bytes == 0 || fields.author.bytes > PRINCIPAL_BYTES_MAX ||
            !span_is_text(fields.author))
            return last_error_set(client, WEFT_INVALID_ARGUMENT,
                                  "author must have 1 to 256 bytes of UTF-8");
    }
    if (options->amends != NULL) {
        fields.amends = true;
        fields.is_erased = value == NULL;
        fields.term = options->amends->term;
        fields.instance = options->amends->instance;
        fields.n = options->amends->n;
        if (fields.term == 0 || fields.n == 0)
            return last_error_set(client, WEFT_INVALID_ARGUMENT,
                                  "the version is not that of a message: its term or n is 0");
    }
    return send_message(client, path, &fields, value, options->timeout_ms, callback, user);
}

enum weft_error weft_amend(struct weft_client *client, const char *path,
                           struct weft_version version, const struct weft_value *value,
                           uint32_t timeout_ms, weft_topic_result_fn *callback, void *user)
{
    const struct weft_publish_options options = {.amends = &version, .timeout_ms = timeout_ms};
    return weft_publish_with(client, path, value, &options, callback, user);
}

/* ---- retention rules ---- */

static enum weft_error send_rule(struct weft_client *client, const char *selector,
                                 struct topic_rule *rule, uint32_t timeout_ms,
                                 weft_topic_result_fn *callback, void *user)
{
    struct call call = {
        .kind = KIND_KEEP,
        .schema = &topic_rule_schema,
        .fields = rule,
        .timeout_ms = timeout_ms,
        .user = user,
    };
    if (!arguments_normalize_path(selector, &rule->selector))
        return last_error_path(client, selector);
    if (!rule->is_removed)
        hints_selector(client, rule->selector);
    return topics_send_write(client, &call, callback);
}

enum weft_error weft_keep(struct weft_client *client, const char *selector, uint32_t last,
                          uint64_t age_ms, bool authors, uint32_t timeout_ms,
                          weft_topic_result_fn *callback, void *user)
{
    struct topic_rule rule = {.last = last, .age_ms = age_ms, .authors = authors};
    enum weft_error error = arguments_check_last(client, last);
    return error != WEFT_OK ? error
                            : send_rule(client, selector, &rule, timeout_ms, callback, user);
}

enum weft_error weft_unkeep(struct weft_client *client, const char *selector, uint32_t timeout_ms,
                            weft_topic_result_fn *callback, void *user)
{
    struct topic_rule rule = {.is_removed = true};
    return send_rule(client, selector, &rule, timeout_ms, callback, user);
}

/* ---- fetching ---- */

static void discard_topics(struct weft_client *client, const struct weft_topics *topics, void *user)
{
    (void)client;
    (void)topics;
    (void)user;
}

enum weft_error topics_fetch(struct weft_client *client, const struct topic_fetch *fields,
                             uint32_t timeout_ms, weft_topics_fn *callback, void *user)
{
    struct slot *slot = NULL;
    const struct call call = {
        .slot_kind = SLOT_TOPICS,
        .kind = KIND_FETCH,
        .schema = &topic_fetch_schema,
        .fields = fields,
        .timeout_ms = timeout_ms > 0 ? timeout_ms : client->options.request_timeout_ms,
        .on_reply = on_fetch_reply,
        .user = user,
    };
    enum weft_error error = calls_send(client, &call, &slot);
    if (error == WEFT_OK)
        slot->of.topics = callback == NULL ? discard_topics : callback;
    return error;
}

enum weft_error weft_fetch_topics(struct weft_client *client, const char *selector,
                                  const struct weft_fetch_options *options,
                                  weft_topics_fn *callback, void *user)
{
    static const struct weft_fetch_options defaults;
    if (options == NULL)
        options = &defaults;
    struct topic_fetch fields = {.limit = options->limit,
                                 .without_values = options->without_values};
    if (!arguments_normalize_path(selector, &fields.selector))
        return last_error_path(client, selector);
    hints_selector(client, fields.selector);
    if (options->after != NULL && !arguments_normalize_path(options->after, &fields.after))
        return last_error_path(client, options->after);
    return topics_fetch(client, &fields, options->timeout_ms, callback, user);
}

enum weft_error weft_history(struct weft_client *client, const char *path,
                             const struct weft_version *before, uint32_t limit, uint32_t timeout_ms,
                             weft_topics_fn *callback, void *user)
{
    struct topic_fetch fields = {.limit = limit, .history = true};
    if (!arguments_normalize_path(path, &fields.selector))
        return last_error_path(client, path);
    if (before != NULL) {
        fields.term = before->term;
        fields.instance = before->instance;
        fields.n = before->n;
    }
    return topics_fetch(client, &fields, timeout_ms, callback, user);
}

enum weft_error weft_rules(struct weft_client *client, uint32_t timeout_ms,
                           weft_topics_fn *callback, void *user)
{
    const struct topic_fetch fields = {
        .selector = span_text("**"), .limit = UINT32_MAX, .rules = true};
    return topics_fetch(client, &fields, timeout_ms, callback, user);
}
