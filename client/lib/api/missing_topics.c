/* missing_topics.c - handlers of subscriptions to topics that do not exist. */
#include "client/lib/api/missing_topics.h"

#include "client/lib/api/handlers.h"
#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "proto/missing.h"
#include "proto/path.h"
#include "proto/selector.h"

enum weft_error weft_missing_handler(struct weft_client *client, const char *path,
                                     weft_missing_fn *callback, weft_registered_fn *registered,
                                     void *user)
{
    const struct handler handler = {
        .kind = HANDLER_MISSING_TOPIC,
        .of.missing = callback,
        .registered = registered,
        .user = user,
    };
    return callback == NULL ? last_error_callback(client)
                            : handlers_add(client, path, NULL, handler);
}

enum weft_error weft_missing_unhandle(struct weft_client *client, const char *path)
{
    return handlers_remove(client, HANDLER_MISSING_TOPIC, path);
}

void missing_topics_on_notice(struct weft_client *client, const struct message *message)
{
    struct missing_topic decoded;
    if (schema_decode(&missing_topic_schema, message->fields, &decoded) != ERROR_OK)
        return;
    const struct handler *handler = NULL;
    struct span path = selector_prefix(decoded.selector);
    for (; handler == NULL && path.bytes > 0; path = path_parent(path))
        handler = handlers_find(&client->handlers, HANDLER_MISSING_TOPIC, path);
    if (handler == NULL)
        return; /* the handler has just gone */
    const struct weft_missing missing = {
        .selector = client_text(decoded.selector),
        .session = client_id(decoded.session),
        .properties = {message->body.data, message->body.bytes},
        .nodes = client_text(decoded.nodes),
        .coalesced = decoded.coalesced,
    };
    handler->of.missing(client, &missing, handler->user);
}
