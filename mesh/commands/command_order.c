/* command_order.c - logs rarely lag behind a command, so held ones are simply polled. */
#include "mesh/commands/command_order.h"

#include "mesh/node/fixed_limits.h"
#include "mesh/service_base/peers.h"
#include "mesh/topics/retained_values.h"
#include "proto/log.h"

enum {
    POLL_MS = 2,
    HEAD_BYTES_MAX = 24, /* of a log_head group */
    RUN_AT_ONCE = 64,    /* a few milliseconds of work */
};

struct held_command {
    struct list_node link;
    command_order_fn *run;
    uint64_t sender, until_ns;
    struct session_id asker;
    struct span heads;
    struct message message;
    size_t bytes;
    uint8_t content[]; /* of `heads` and the message */
};

static bool can_end_delivery(const struct command *command)
{
    return command->verb == COMMAND_CLOSE || command->verb == COMMAND_DISCONNECT ||
           command->verb == COMMAND_UNSUBSCRIBE ||
           (command->verb == COMMAND_CHANGE_ROLES && command->remove_roles.bytes > 0);
}

struct span command_order_heads(struct commands *commands, const struct command *command)
{
    struct writer writer;
    size_t bytes = (size_t)(commands->env.peers->count + 1) * HEAD_BYTES_MAX;
    /* An earlier round has waited for the pinned sessions. */
    if (!can_end_delivery(command) || command->dry_run || command->phase == COMMAND_APPLY_PINNED)
        return (struct span){0};
    bytes = bytes < COMMAND_HEADS_BYTES_MAX ? bytes : COMMAND_HEADS_BYTES_MAX;
    uint8_t *buffer = arena_new_writer(&commands->env.context->scratch, bytes, &writer);
    return buffer == nullptr ? (struct span){0}
                             : retained_values_heads(commands->env.topics, buffer, bytes);
}

static bool has_logs(const struct commands *commands, struct span heads)
{
    struct log_head head;
    enum error error;
    while (schema_group_next(&log_head_schema, &heads, &head, &error)) {
        if (!retained_values_has_log(commands->env.topics, head.writer, head.have))
            return false;
    }
    return true;
}

bool command_order_is_early(const struct commands *commands, const struct command *command)
{
    return command->issued_ms == 0 && !has_logs(commands, command->heads);
}

void command_order_report(struct command_result *reply)
{
    if (reply->result.code != ERROR_OK || reply->result.applied == 0)
        return;
    reply->result.code = ERROR_OUTCOME_UNKNOWN;
    reply->result.text =
        span_text("the command was executed, but its node lags behind the topic "
                  "writes, so the sessions may not have received the earlier ones");
    reply->rows = (struct span){};
}

static struct held_command *held_of(struct list_node *link)
{
    return LIST_ITEM(link, struct held_command, link);
}

static void free_held(struct commands *commands, struct held_command *held)
{
    memory_free(&commands->env.context->memory, MEMORY_QUEUES, held, sizeof *held + held->bytes);
}

/* One queue serves all members, because their heads lack the same entries of a lagging log. */
static void release_commands(struct deadline *due)
{
    struct commands *commands = due->owner;
    struct context *context = commands->env.context;
    struct held_command *held;
    uint32_t left = RUN_AT_ONCE;
    for (; left > 0 && (held = held_of(commands->ordered.first)) != nullptr; left--) {
        const struct node *node = peers_find(commands->env.peers, held->sender);
        if (node != nullptr && !has_logs(commands, held->heads)) {
            if (context->now_ns < held->until_ns)
                break;
            fixed_limits_report(context, FIXED_LIMIT_COMMAND_ORDER, (struct span){0});
        }
        list_remove(&commands->ordered, &held->link);
        /* A result can refer to its command until the pull ends. */
        struct message message = held->message;
        message.fields = arena_copy(&context->scratch, message.fields);
        message.body = arena_copy(&context->scratch, message.body);
        if (node != nullptr && message.fields.bytes > 0 &&
            message.body.bytes == held->message.body.bytes)
            held->run(commands, node, &message);
        free_held(commands, held);
    }
    if (commands->ordered.count > 0)
        context_set_timer(context, due, left == 0 ? 0 : POLL_MS * MS_NS);
}

static bool has_held_of(const struct commands *commands, struct session_id asker)
{
    struct held_command *held = held_of(commands->ordered.last);
    while (held != nullptr && !session_id_equal(held->asker, asker))
        held = held_of(held->link.previous);
    return held != nullptr;
}

static struct span append_span(struct writer *writer, struct span span)
{
    const struct span copy = span_of(writer->next, span.bytes);
    writer_span(writer, span);
    return copy;
}

bool command_order_hold(struct commands *commands, const struct node *node,
                        const struct command *command, const struct message *message,
                        command_order_fn *run)
{
    struct context *context = commands->env.context;
    /* A hint must not wait at all, because topic logs are held back until it has run. */
    if (command->issued_ms != 0 ||
        (has_logs(commands, command->heads) && !has_held_of(commands, command->asker)))
        return false;
    size_t bytes = command->heads.bytes + message->fields.bytes + message->body.bytes;
    struct held_command *held = memory_new(&context->memory, MEMORY_QUEUES, sizeof *held + bytes);
    if (held == nullptr) {
        fixed_limits_report(context, FIXED_LIMIT_COMMAND_ORDER, (struct span){0});
        return false;
    }
    uint32_t wait_ms = command->timeout_ms / 2;
    wait_ms = wait_ms < COMMAND_ORDER_WAIT_MS ? wait_ms : COMMAND_ORDER_WAIT_MS;
    *held = (struct held_command){.run = run,
                                  .sender = node->instance,
                                  .until_ns = context->now_ns + wait_ms * MS_NS,
                                  .asker = command->asker,
                                  .message = *message,
                                  .bytes = bytes};
    struct writer writer;
    writer_init(&writer, held->content, bytes);
    held->heads = append_span(&writer, command->heads);
    held->message.fields = append_span(&writer, message->fields);
    held->message.body = append_span(&writer, message->body);
    if (commands->ordered.count == 0) {
        commands->order_poll = deadline_make(release_commands, commands);
        context_set_timer(context, &commands->order_poll, POLL_MS * MS_NS);
    }
    list_append(&commands->ordered, &held->link);
    return true;
}

void command_order_clear(struct commands *commands)
{
    struct held_command *held;
    if (commands->ordered.count > 0)
        timer_wheel_cancel(commands->env.context->deadlines, &commands->order_poll);
    while ((held = held_of(commands->ordered.first)) != nullptr) {
        list_remove(&commands->ordered, &held->link);
        free_held(commands, held);
    }
}
