/* action_queue.c - two chains of actions, each followed by copies of its strings. */
#include "mesh/queue/action_queue.h"

#include <string.h>

#include "proto/writer.h"

enum { TEXT_MAX = 255, NOTICES_MAX = 65536 };

/* A queued action, followed by its strings. */
struct order {
    struct mesh_output output;
    uint8_t texts[];
};

void action_queue_init(struct action_queue *actions, struct memory *memory)
{
    *actions = (struct action_queue){0};
    chain_pool_init(&actions->pool, memory, MEMORY_TABLES);
}

void action_queue_clear(struct action_queue *actions)
{
    chain_clear(&actions->pool, &actions->early);
    chain_clear(&actions->pool, &actions->late);
    chain_pool_trim(&actions->pool);
}

static bool is_late(enum mesh_output_type action)
{
    return action == MESH_DISCONNECT || action == MESH_STOPPED;
}

static struct span text_truncate(struct span text)
{
    text.bytes = text.bytes > TEXT_MAX ? TEXT_MAX : text.bytes;
    return text;
}

/* Copies a string after the action and returns the copy. */
static struct span text_copy(struct writer *writer, struct span text)
{
    struct span copy = span_of(writer->next, text_truncate(text).bytes);
    writer_span(writer, text_truncate(text));
    return copy;
}

void action_queue_add(struct action_queue *actions, const struct mesh_output *action)
{
    require(action->type != MESH_SEND && action->type != MESH_REPLY);
    size_t bytes = text_truncate(action->address).bytes + text_truncate(action->name).bytes;
    for (size_t i = 0; i < 3; i++)
        bytes += text_truncate(action->notice.texts[i]).bytes +
                 text_truncate(action->notice.client[i]).bytes;
    struct chain *chain = is_late(action->type) ? &actions->late : &actions->early;
    struct order *waiting = chain_push(&actions->pool, chain, sizeof *waiting + bytes);
    require(waiting != NULL); /* not even MESH_STOPPED could be queued */
    waiting->output = *action;
    struct writer writer;
    writer_init(&writer, waiting->texts, bytes);
    waiting->output.address = text_copy(&writer, action->address);
    waiting->output.name = text_copy(&writer, action->name);
    for (size_t i = 0; i < 3; i++) {
        waiting->output.notice.texts[i] = text_copy(&writer, action->notice.texts[i]);
        waiting->output.notice.client[i] = text_copy(&writer, action->notice.client[i]);
    }
    require(!writer.is_bad && writer.left == 0);
    actions->notices += action->type == MESH_NOTICE;
    if (action->type == MESH_STOPPED)
        actions->is_stopping = true;
}

bool action_queue_add_notice(struct action_queue *actions, const struct mesh_notice *notice)
{
    if (actions->notices >= NOTICES_MAX)
        return false;
    action_queue_add(actions, &(struct mesh_output){.type = MESH_NOTICE, .notice = *notice});
    return true;
}

static bool peek_action(struct action_queue *actions, struct chain *chain,
                        struct mesh_output *output)
{
    const struct order *action = chain_front(chain);
    if (action == NULL)
        return false;
    actions->returned = chain;
    if (action->output.type == MESH_NOTICE)
        actions->notices--;
    *output = action->output;
    return true;
}

bool action_queue_next_early(struct action_queue *actions, struct mesh_output *output)
{
    if (actions->returned != NULL)
        chain_pop(&actions->pool, actions->returned);
    actions->returned = NULL;
    return peek_action(actions, &actions->early, output);
}

bool action_queue_next_late(struct action_queue *actions, bool may_stop, struct mesh_output *output)
{
    const struct order *action = chain_front(&actions->late);
    if (action != NULL && action->output.type == MESH_STOPPED && !may_stop)
        return false;
    return peek_action(actions, &actions->late, output);
}

bool action_queue_is_empty(const struct action_queue *actions)
{
    return chain_is_empty(&actions->early) && chain_is_empty(&actions->late);
}
