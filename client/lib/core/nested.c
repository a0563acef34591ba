/* nested.c - links the requests that a handler makes to the one that it serves. */
#include "client/lib/core/nested.h"

#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/last_error.h"

/* What weft_set_parent stores in the reserved words of the options. The mark tells it from the
 * contents of a struct that was not zeroed. */
enum { WORD_MARK, WORD_RECEIVER, WORD_RESPONDER, WORDS_USED };
constexpr uint64_t MARK = 0x746e65726170; /* "parent" */

void weft_set_parent(struct weft_call_options *options, struct weft_client *receiver,
                     uint64_t responder)
{
    const void *pointer = receiver;
    options->reserved[WORD_MARK] = MARK;
    memcpy(&options->reserved[WORD_RECEIVER], (const void *)&pointer, sizeof pointer);
    options->reserved[WORD_RESPONDER] = responder;
}

static struct slot *find_incoming(const struct weft_client *client, uint64_t responder)
{
    return client->is_destroyed ? nullptr
                                : slot_table_find(&client->slots, responder, SLOT_INCOMING);
}

struct slot *nested_running_parent(void)
{
    const struct weft_context *context = reactor_running;
    if (context == nullptr || context->received.client == nullptr)
        return nullptr;
    return find_incoming(context->received.client, context->received.responder);
}

enum weft_error nested_find_parent(const struct weft_client *client,
                                   const struct weft_call_options *options, struct slot **parent)
{
    bool is_set = options->reserved[WORD_MARK] == MARK;
    for (size_t i = is_set ? WORDS_USED : 0; i < sizeof options->reserved / sizeof(uint64_t); i++) {
        if (options->reserved[i] != 0)
            return last_error_set(client, WEFT_INVALID_ARGUMENT,
                                  "the reserved call options are not 0; zero the struct first");
    }
    const void *pointer = nullptr;
    memcpy((void *)&pointer, &options->reserved[WORD_RECEIVER], sizeof pointer);
    const struct weft_client *receiver = pointer;
    if (receiver == nullptr)
        *parent = is_set ? nullptr : nested_running_parent();
    else if (receiver->context == client->context)
        *parent = find_incoming(receiver, options->reserved[WORD_RESPONDER]);
    else
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the parent was received by a client of another context");
    return WEFT_OK;
}

enum weft_error nested_inherit(const struct weft_client *client, const struct slot *parent,
                               uint32_t *timeout_ms, struct request *fields)
{
    uint64_t deadline_ns = nested_deadline_ns(parent), now_ns = reactor_now_ns();
    if (now_ns >= deadline_ns)
        return WEFT_TIMEOUT;
    if (parent->is_cancelled)
        return WEFT_CANCELLED;
    uint64_t left_ms = (deadline_ns - now_ns - 1) / 1000000U + 1;
    if (*timeout_ms <= REQUEST_TIMEOUT_MS_MAX && left_ms < *timeout_ms) /* else it is refused */
        *timeout_ms = (uint32_t)left_ms;
    if (parent->client == client && parent->route == SLOT_CURRENT)
        fields->parent = parent->of.correlation;
    return WEFT_OK;
}

void nested_adopt(struct slot *parent, const struct weft_client *client, struct child_link *child,
                  child_cancel_fn *cancel)
{
    *child = (struct child_link){.cancel = cancel};
    if (parent->client->context != client->context)
        return;
    slot_table_link_incoming(parent);
    child->parent = parent;
    list_append(&parent->children, &child->node);
}

void nested_cancel(struct slot *parent)
{
    parent->is_cancelled = true;
    while (parent->is_linked && parent->children.first != nullptr) {
        struct child_link *child = CONTAINER_OF(parent->children.first, struct child_link, node);
        slot_table_unlink_child(child);
        child->cancel(child);
    }
}

void nested_cancel_streams(struct slot *parent)
{
    for (struct list_node *node = parent->children.first, *next; node != nullptr; node = next) {
        struct child_link *child = CONTAINER_OF(node, struct child_link, node);
        next = node->next;
        if (!child->is_stream)
            continue;
        slot_table_unlink_child(child);
        child->cancel(child);
    }
}
