/* commands_replies.c - sends results to sessions and to other nodes, and repeats those of commands
 * that have already run. */
#include "mesh/commands/commands.h"

#include "mesh/commands/command_dedup.h"
#include "mesh/service_base/peers.h"

void commands_reply(struct commands *commands, struct session *session, uint64_t correlation,
                    const struct command_result *reply)
{
    struct command_result dropped = {.rows = {0}};
    if (!sessions_admit_reply(commands->env.sessions, session, reply->rows.bytes, 0)) {
        command_result_refuse(&dropped, ERROR_OUTCOME_UNKNOWN, SESSIONS_REPLY_DROPPED);
        reply = &dropped;
    }
    struct outgoing message = command_result_message(&reply->result, reply->rows, correlation);
    sessions_send(commands->env.sessions, session, &message);
}

void commands_refuse(struct commands *commands, struct session *session, uint64_t correlation,
                     enum error code, const char *text)
{
    struct command_result reply;
    command_result_refuse(&reply, code, text);
    commands_reply(commands, session, correlation, &reply);
}

void commands_refuse_strbuf(struct commands *commands, struct session *session,
                            uint64_t correlation, enum error code, const struct strbuf *errmsg)
{
    struct command_result reply = {.result = {.code = (uint16_t)code, .text = strbuf_span(errmsg)}};
    commands_reply(commands, session, correlation, &reply);
}

void commands_reply_to_node(struct commands *commands, const struct node *node,
                            uint64_t correlation, const struct command_result *reply)
{
    struct outgoing message = command_result_message(&reply->result, reply->rows, correlation);
    /* If it cannot be sent, the requester's node times the command out. */
    (void)peers_send(commands->env.peers, node, &message);
}

static void resend_reply(struct commands *commands, const struct node *node, uint64_t correlation,
                         uint32_t entry)
{
    struct outgoing message;
    command_dedup_recall(commands->dedup, entry, &message);
    message.kind = KIND_RESULT;
    message.correlation = correlation;
    message.body = arena_copy(&commands->env.context->scratch, message.body);
    if (message.body.data != NULL)
        (void)peers_send(commands->env.peers, node, &message);
}

bool commands_begin_once(struct commands *commands, const struct node *node, uint64_t correlation,
                         struct span id, size_t reply_bytes, uint32_t *entry)
{
    struct command_result reply;
    switch (command_dedup_begin(commands->dedup, id, reply_bytes, entry)) {
    case COMMAND_DEDUP_FRESH:
        return true;
    case COMMAND_DEDUP_DONE:
        resend_reply(commands, node, correlation, *entry);
        return false;
    case COMMAND_DEDUP_RUNNING:
        return false;
    case COMMAND_DEDUP_FULL:
        command_result_refuse(
            &reply, ERROR_LIMIT_REACHED,
            "16,384 commands are running on this node, or memory.queues is full; nothing was done");
        commands_reply_to_node(commands, node, correlation, &reply);
        return false;
    }
    return false;
}
