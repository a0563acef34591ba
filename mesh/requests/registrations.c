/* registrations.c - keeps local_handlers.h and the directory in step. */
#include "mesh/requests/registrations.h"

#include "mesh/base/strbuf.h"
#include "mesh/requests/affinity.h"
#include "mesh/requests/handler_listing.h"
#include "mesh/requests/handler_value.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/scatter.h"
#include "mesh/requests/split_groups.h"
#include "mesh/service_base/authorize.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_table.h"
#include "proto/directory_entry.h"
#include "proto/path.h"
#include "proto/selector.h"

/* Returns whether other nodes need the registration. For direct requests they only find the
 * session. */
static bool is_replicated(uint8_t kind)
{
    return kind != HANDLER_DIRECT;
}

/* Returns what the directory keeps of the registration. */
static struct span value_of(const struct session *session, const struct registration *registration,
                            uint8_t text[OWNERSHIP_VALUE_BYTES_MAX])
{
    const struct handler_value value = {
        .keys = registration->keys,
        .identity = handler_listing_identity(session),
        .is_shared = registration->is_shared,
        .is_sticky = registration->is_sticky,
        .concurrency = registration->concurrency,
        .share = handler_value_share(registration),
    };
    if (registration->kind == HANDLER_REQUEST)
        return handler_value_encode(&value, text);
    if (registration->kind != HANDLER_AUTHENTICATION)
        return registration->keys;
    struct writer writer;
    writer_init(&writer, text, OWNERSHIP_VALUE_BYTES_MAX);
    writer_span(&writer, span_text(REGISTRATIONS_PRINCIPAL));
    writer_span(&writer, session_table_principal(session));
    return span_of(text, (size_t)(writer.next - text));
}

static enum error add_handler(struct requests *requests, struct session *session,
                              const struct registration *registration, struct span path)
{
    enum handler_kind kind = (enum handler_kind)registration->kind;
    /* Resuming sessions and operators may depend on an authentication handler. */
    if (kind != HANDLER_AUTHENTICATION && !session_capacity_has_memory(requests->env.sessions))
        return ERROR_LIMIT_REACHED;
    if (is_replicated(registration->kind) && !authorize_directory_entry(&requests->env, session))
        return ERROR_LIMIT_REACHED;
    enum error error = local_handlers_add(requests->local_handlers, session->slot, kind, path,
                                          registration->keys, registration->version);
    if (error == ERROR_OK) {
        struct local_handler *added =
            local_handlers_find(requests->local_handlers, session->slot, kind, path);
        added->concurrency = registration->concurrency;
        if (kind == HANDLER_REQUEST)
            added->series =
                request_metrics_of_worker(requests->metrics, path, registration->version,
                                          added->concurrency > 0, requests->env.context->now_ns);
        added->hands_back = registration->hands_back;
        added->has_share = registration->has_share;
        added->share = registration->has_share ? registration->share : 0;
        added->occupied = registration->occupied;
        local_handlers_set_due(requests->local_handlers, added); /* requests may wait for it */
    }
    session->has_served = session->has_served || error == ERROR_OK;
    if (error == ERROR_OK && kind == HANDLER_DIRECT)
        moving_handlers_registered_direct(&requests->moving, session, path);
    if (error != ERROR_OK || !is_replicated(registration->kind))
        return error;
    uint8_t text[OWNERSHIP_VALUE_BYTES_MAX];
    error = directory_handler_registered(requests->env.directory, kind, path, session->id,
                                         value_of(session, registration, text));
    if (error != ERROR_OK)
        (void)local_handlers_remove(requests->local_handlers, session->slot, kind, path);
    return error;
}

/* Handles REGISTER with is_update. The registration may have been revoked meanwhile. */
static void update_occupied(struct requests *requests, const struct session *session,
                            const struct registration *registration)
{
    struct span path;
    if (path_parse(registration->path, &path) != ERROR_OK)
        return;
    struct local_handler *local_handler = local_handlers_find(
        requests->local_handlers, session->slot, (enum handler_kind)registration->kind, path);
    if (local_handler == nullptr)
        return;
    local_handler->occupied = registration->occupied;
    local_handlers_set_due(requests->local_handlers, local_handler);
}

static enum error remove_handler(struct requests *requests, const struct session *session,
                                 enum handler_kind kind, struct span path)
{
    if (!local_handlers_remove(requests->local_handlers, session->slot, kind, path))
        return ERROR_NO_HANDLER;
    moving_handlers_unregistered(&requests->moving, session, kind, path);
    if (is_replicated((uint8_t)kind)) /* a drain may have unlisted it already */
        (void)directory_handler_unregistered(requests->env.directory, kind, path, session->id);
    return ERROR_OK;
}

/* A share is never dropped to make space, because its handler would get far more requests. */
static enum error validate_share(const struct registration *registration,
                                 const struct property_keys *keys, struct strbuf *text)
{
    if (registration->kind != HANDLER_REQUEST) {
        strbuf_start(text, "only a handler of a path's requests can have a share");
        return ERROR_INVALID_ARGUMENT;
    }
    if (registration->keys.bytes > HANDLER_VALUE_SHARE_KEYS_BYTES_MAX ||
        keys->count == PROPERTY_KEYS_MAX) {
        strbuf_start(text, "the property keys of a handler with a share are limited to ");
        strbuf_add_number(text, HANDLER_VALUE_SHARE_KEYS_BYTES_MAX);
        strbuf_add(text, " bytes and ");
        strbuf_add_number(text, PROPERTY_KEYS_MAX - 1);
        strbuf_add(text, " keys");
        return ERROR_INVALID_ARGUMENT;
    }
    return ERROR_OK;
}

/* Refuses a group too many. If two nodes accept one each at once, one group becomes a standby. */
static enum error admit_share(const struct requests *requests, struct span path, uint64_t share,
                              struct strbuf *text)
{
    const struct handler_path *all =
        directory_registered_at(requests->env.directory, HANDLER_REQUEST, path);
    struct split_groups groups = {};
    for (uint32_t i = 0; all != nullptr && i < all->count; i++) {
        if (moving_handlers_is_connected(all->at[i]))
            split_groups_add(&groups, handler_value_decode(handler_index_value(all->at[i])).share);
    }
    if (groups.count < SPLIT_GROUPS_MAX || handler_value_is_standby(share) ||
        split_groups_find(&groups, share) != SPLIT_STANDBY)
        return ERROR_OK;
    strbuf_start(text, "the limit of ");
    strbuf_add_number(text, SPLIT_GROUPS_MAX);
    strbuf_add(text, " versions with a share is reached; give replicas the same version: ");
    strbuf_add_span(text, path);
    return ERROR_LIMIT_REACHED;
}

/* Checks a registration and sets *path. */
static enum error validate_registration(bool is_new, const struct registration *registration,
                                        struct span *path, struct strbuf *text)
{
    if (registration->kind < HANDLER_REQUEST || registration->kind > HANDLER_DIRECT) {
        strbuf_start(text, "handlers are of kind 1 (requests), 2 (authentication), 3 (missing "
                           "topics) or 4 (requests to this session)");
        return ERROR_INVALID_ARGUMENT;
    }
    enum error error = path_parse(registration->path, path);
    if (error != ERROR_OK) {
        strbuf_start(text, "the path must be segments of 1 to 255 bytes joined by /: ");
        strbuf_add_span(text, registration->path);
        return error;
    }
    if (is_new && !selector_is_path(*path)) {
        strbuf_start(text, "a handler serves its path and everything below it, without + or **: ");
        strbuf_add_span(text, *path);
        return ERROR_INVALID_PATH;
    }
    struct property_keys keys;
    if (properties_keys_parse(&keys, registration->keys) != ERROR_OK) {
        strbuf_start(text, "more property keys than a session can have");
        return ERROR_INVALID_ARGUMENT;
    }
    if (registration->is_shared && registration->keys.bytes > REGISTRATION_SHARED_KEYS_BYTES_MAX) {
        strbuf_start(text, "the property keys of a shared handler are limited to 504 bytes");
        return ERROR_INVALID_ARGUMENT;
    }
    if (registration->kind == HANDLER_REQUEST &&
        (registration->is_sticky || registration->concurrency > 0) &&
        registration->keys.bytes > REGISTRATION_POOL_KEYS_BYTES_MAX) {
        strbuf_start(text, "the property keys of a sticky handler, or of one with a concurrency, "
                           "are limited to 480 bytes");
        return ERROR_INVALID_ARGUMENT;
    }
    return is_new && registration->has_share ? validate_share(registration, &keys, text) : ERROR_OK;
}

/* Checks whether the session may have that handler. Only a session that may authenticate learns
 * which names are in auth.chain. */
static enum error authorize_registration(struct requests *requests, const struct session *session,
                                         enum handler_kind kind, struct span path,
                                         struct strbuf *text)
{
    enum permission permission = authorize_of_handler((uint8_t)kind);
    if (!sessions_is_permitted(requests->env.sessions, session, permission, path))
        return sessions_format_denied(requests->env.sessions, session, permission, path, text);
    if (kind == HANDLER_AUTHENTICATION &&
        !auth_chain_has_handler(sessions_chain(requests->env.sessions), path)) {
        strbuf_start(text, "no step of this node's auth.chain is handler:");
        strbuf_add_span(text, path);
        strbuf_add(text, "; only names that are asked can be registered");
        return ERROR_INVALID_ARGUMENT;
    }
    return ERROR_OK;
}

static enum error apply_registration(struct requests *requests, struct session *session,
                                     bool is_new, const struct registration *registration,
                                     struct strbuf *text)
{
    struct span path;
    enum error error = validate_registration(is_new, registration, &path, text);
    enum handler_kind kind = (enum handler_kind)registration->kind;
    if (error == ERROR_OK && is_new)
        error = authorize_registration(requests, session, kind, path, text);
    if (error == ERROR_OK && is_new && registration->has_share)
        error = admit_share(requests, path, handler_value_share(registration), text);
    if (error != ERROR_OK)
        return error;
    error = is_new ? add_handler(requests, session, registration, path)
                   : remove_handler(requests, session, kind, path);
    strbuf_start(text, error == ERROR_NO_HANDLER ? "this session has no handler on that path"
                                                 : error_description(error));
    if (error == ERROR_LIMIT_REACHED)
        strbuf_add(text, " (handlers per session, tenant or node, or memory.properties)");
    strbuf_add(text, ": ");
    strbuf_add_span(text, path);
    return error;
}

/* Sends DONE when all nodes know of the registration, in the order of the session's messages. All
 * pending confirmations must fit into the client's queue. */
static void confirm_registration(struct requests *requests, struct session *session,
                                 uint64_t correlation, bool is_new)
{
    bool has_capacity = directory_unconfirmed(requests->env.directory) <
                        send_queue_share_left(&session->outbound, QUEUE_FOR_REPLIES);
    if (!has_capacity ||
        !directory_confirm_later(requests->env.directory, session->id, correlation, is_new))
        sessions_send_done(requests->env.sessions, session, correlation);
}

void registrations_update(struct requests *requests)
{
    struct session_id id;
    uint64_t correlation;
    while (directory_next_confirmed(requests->env.directory, &id, &correlation)) {
        struct session *session = sessions_find(requests->env.sessions, id);
        if (session != NULL)
            sessions_send_done(requests->env.sessions, session, correlation);
    }
}

void registrations_from_session(struct requests *requests, struct session *session,
                                const struct message *message,
                                const struct registration *registration)
{
    struct strbuf text;
    bool is_new = message->kind == KIND_REGISTER;
    if (is_new && registration->is_update) {
        update_occupied(requests, session, registration);
        return;
    }
    enum error error = apply_registration(requests, session, is_new, registration, &text);
    if (error == ERROR_OK)
        confirm_registration(requests, session, message->correlation,
                             is_new && is_replicated(registration->kind));
    else
        sessions_send_error(requests->env.sessions, session, message->correlation, error,
                            strbuf_span(&text));
}

/* Ends a registration and sends UNREGISTER. Copies the path first, because the directory frees
 * it. */
static void revoke_handler(struct requests *requests, struct session *session,
                           enum handler_kind kind, struct span in_directory)
{
    uint8_t text[PATH_BYTES_MAX];
    require(in_directory.bytes <= sizeof text);
    memcpy(text, in_directory.data, in_directory.bytes);
    struct span path = span_of(text, in_directory.bytes);
    struct registration registration = {.kind = (uint8_t)kind, .path = path};
    struct outgoing message = {
        .kind = KIND_UNREGISTER,
        .schema = &registration_schema,
        .fields = &registration,
    };
    sessions_send(requests->env.sessions, session, &message);
    (void)local_handlers_remove(requests->local_handlers, session->slot, kind, path);
    (void)directory_handler_unregistered(requests->env.directory, kind, path, session->id);
}

void registrations_permissions_changed(struct requests *requests, struct session *session)
{
    struct handler_cursor cursor = {0};
    enum handler_kind kind;
    struct span path;
    while (
        session->phase == SESSION_PHASE_OPEN &&
        directory_handler_of_session(requests->env.directory, session->id, &cursor, &kind, &path)) {
        bool is_in_chain = kind != HANDLER_AUTHENTICATION ||
                           auth_chain_has_handler(sessions_chain(requests->env.sessions), path);
        bool is_allowed =
            (unsigned)kind >= OWNERSHIP_KIND_LISTENER ||
            (is_in_chain && sessions_is_permitted(requests->env.sessions, session,
                                                  authorize_of_handler((uint8_t)kind), path));
        if (!is_allowed)
            revoke_handler(requests, session, kind, path);
    }
    scatter_permissions_changed(requests, session);
}
