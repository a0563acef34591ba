/* handler_listing.c - replaces a handler's value, and keeps the options that never change. */
#include "mesh/requests/handler_listing.h"

#include "mesh/requests/affinity.h"
#include "mesh/requests/handler_value.h"

uint64_t handler_listing_identity(const struct session *session)
{
    return session->terms != nullptr ? affinity_identity(session) : 0;
}

void handler_listing_update(struct requests *requests, const struct local_handler *local_handler)
{
    require(local_handler->kind == HANDLER_REQUEST);
    const struct session *session = sessions_at(requests->env.sessions, local_handler->session);
    struct directory_entry entry = {
        .session = session->id,
        .handler_kind = HANDLER_REQUEST,
        .path = local_handlers_path(local_handler),
    };
    const struct handler *listed = directory_find_own(requests->env.directory, &entry);
    if (listed == nullptr)
        return;
    struct handler_value value = handler_value_decode(handler_index_value(listed));
    value.identity = handler_listing_identity(session); /* the last value may have lacked it */
    value.concurrency = local_handler->concurrency;
    value.is_silent = local_handler->is_silent;
    uint8_t text[OWNERSHIP_VALUE_BYTES_MAX];
    entry.value = handler_value_encode(&value, text);
    (void)directory_put(requests->env.directory, &entry);
}
