/* logins.c - handles incoming logins, their decisions, and the client's own reauthentication. */
#include "client/lib/api/logins.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/credentials.h"
#include "client/lib/api/handlers.h"
#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/query.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/net/comma_list.h"
#include "proto/authentication.h"

enum { ROLES_VALUE_BYTES = ROLES_MAX * (ROLE_BYTES_MAX + 3) };

static const struct decision retry_later = {.code = DECISION_DENY, .retry = DECISION_RETRY_LATER};

static bool send_decision(struct weft_client *client, enum slot_route route, uint64_t correlation,
                          const struct decision *decision, struct span properties)
{
    reactor_make_ready(client->context, client);
    return send_buffer_put(&client_connection(client, route)->buffer, &decision_schema, decision,
                           KIND_DECISION, correlation, properties);
}

static void start_login(struct weft_client *client, const struct handler *handler,
                        struct slot *slot, const struct authenticate *fields, struct span body)
{
    uint64_t responder = slot_table_number(slot);
    const struct weft_login login = {
        .responder = responder,
        .name = client_text(fields->name),
        .principal = client_text(fields->principal),
        .credentials = fields->credentials.data,
        .credentials_bytes = fields->credentials.bytes,
        .session = client_id(fields->session),
        .properties = client_rows(body),
        .timeout_ms = fields->timeout_ms,
    };
    handler->of.authenticate(client, &login, handler->user);
    if (client->is_destroyed)
        return;
    slot = slot_table_find(&client->slots, responder, SLOT_LOGIN);
    if (slot != NULL) /* otherwise it was answered at once, and needs no timer */
        handlers_set_deadline(slot, fields->timeout_ms);
}

void logins_start_turn(struct weft_client *client, const struct turn *turn)
{
    struct authenticate fields;
    if (schema_decode(&authenticate_schema, turn->fields, &fields) != ERROR_OK)
        return; /* impossible: it was decoded on arrival */
    fields.timeout_ms = turn->timeout_ms;
    start_login(client, handlers_find(&client->handlers, turn->kind, turn->path), turn->slot,
                &fields, turn->body);
}

void logins_on_authenticate(struct weft_client *client, const struct message *message)
{
    struct authenticate decoded;
    /* If the time is over, the node has decided without the handler while earlier callbacks ran. */
    if (schema_decode(&authenticate_schema, message->fields, &decoded) != ERROR_OK ||
        !client_time_left(client, &decoded.timeout_ms)) {
        concurrency_drop(client, SLOT_LOGIN, message->correlation);
        return;
    }
    const struct handler *handler =
        handlers_find(&client->handlers, HANDLER_AUTHENTICATION, decoded.name);
    struct timer_heap *timers = &client->context->timers;
    struct slot *slot = handler == NULL
                            ? NULL
                            : slot_table_acquire(&client->slots, timers, client, SLOT_LOGIN, NULL);
    if (slot == NULL) { /* the handler has just gone, or no slot is free */
        (void)send_decision(client, client->reading_from, message->correlation, &retry_later,
                            (struct span){0});
        return;
    }
    slot->route = client->reading_from;
    slot->of.correlation = message->correlation;
    slot->user = NULL;
    if (handler->limiter != NULL) {
        handlers_set_deadline(slot, decoded.timeout_ms);
        if (!concurrency_admit(handler->limiter, slot, message, decoded.timeout_ms, false))
            return;
    }
    start_login(client, handler, slot, &decoded, message->body);
}

static enum weft_error decide_login(struct weft_client *client, uint64_t responder,
                                    const struct decision *decision, struct span properties)
{
    struct slot *slot = handlers_slot(client, responder, SLOT_LOGIN);
    if (slot == NULL)
        return WEFT_CANCELLED;
    if (!send_decision(client, slot->route, slot->of.correlation, decision, properties))
        return WEFT_LIMIT_REACHED;
    return handlers_answered(&client->slots, slot);
}

enum weft_error weft_deny(struct weft_client *client, uint64_t responder)
{
    static const struct decision denial = {.code = DECISION_DENY};
    return decide_login(client, responder, &denial, (struct span){0});
}

enum weft_error weft_retry_later(struct weft_client *client, uint64_t responder)
{
    return decide_login(client, responder, &retry_later, (struct span){0});
}

enum weft_error weft_fail_login(struct weft_client *client, uint64_t responder)
{
    static const struct decision failure = {.code = DECISION_DENY, .retry = DECISION_RETRY_FAILED};
    return decide_login(client, responder, &failure, (struct span){0});
}

enum weft_error weft_abstain(struct weft_client *client, uint64_t responder)
{
    static const struct decision abstention = {.code = DECISION_ABSTAIN};
    return decide_login(client, responder, &abstention, (struct span){0});
}

/* ---- allow ---- */

/* Writes the roles as $Roles has them, each in quotes. Returns false if a name breaks the rules. */
static bool quote_roles(const char *names, char text[ROLES_VALUE_BYTES], size_t *bytes)
{
    size_t used = 0, count = 0;
    while (names != NULL && *names != '\0') {
        struct span name = comma_list_next(&names);
        if (count++ == ROLES_MAX || !client_role_is_valid(name))
            return false;
        if (used > 0)
            text[used++] = ',';
        text[used++] = '"';
        memcpy(text + used, name.data, name.bytes);
        used += name.bytes;
        text[used++] = '"';
    }
    *bytes = used;
    return true;
}

/* Writes one property, or only measures it if writer is NULL. Returns its bytes. */
static size_t put_property(struct writer *writer, struct span key, struct span value)
{
    const struct property property = {.key = key, .value = value};
    if (writer != NULL)
        schema_group_encode(&property_schema, &property, writer);
    return 4 + schema_measure(&property_schema, &property);
}

static size_t put_allowance(struct writer *writer, const struct weft_allowance *allowance,
                            struct span roles)
{
    size_t bytes = 0;
    if (allowance->principal != NULL)
        bytes += put_property(writer, span_text("$Principal"), span_text(allowance->principal));
    if (roles.bytes > 0)
        bytes += put_property(writer, span_text("$Roles"), roles);
    for (size_t i = 0; i < allowance->properties_count; i++)
        bytes += put_property(writer, span_text(allowance->properties[i].key),
                              span_text(allowance->properties[i].value));
    return bytes;
}

/* Returns whether an earlier property has the same key as the one at that index. */
static bool is_duplicate(const struct weft_property *properties, size_t at)
{
    for (size_t i = 0; i < at; i++) {
        if (strcmp(properties[i].key, properties[at].key) == 0)
            return true;
    }
    return false;
}

static enum weft_error check_allowance(const struct weft_client *client,
                                       const struct weft_allowance *allowance)
{
    char errmsg[ARGUMENTS_ERRMSG_BYTES];
    if (allowance->properties == NULL && allowance->properties_count > 0)
        return last_error_null(client, "properties");
    for (size_t i = 0; i < allowance->properties_count; i++) {
        const struct weft_property *property = &allowance->properties[i];
        if (!arguments_property_is_valid(property, true, errmsg))
            return last_error_set(client, WEFT_INVALID_ARGUMENT, "%s", errmsg);
        if (is_duplicate(allowance->properties, i))
            return last_error_set(client, WEFT_INVALID_ARGUMENT, "duplicate property '%s'",
                                  property->key);
    }
    return arguments_check_principal(client, allowance->principal);
}

static enum weft_error allow_login(struct weft_client *client, uint64_t responder,
                                   const struct weft_allowance *allowance,
                                   const struct decision *decision)
{
    static const struct weft_allowance plain = {.principal = NULL};
    char roles[ROLES_VALUE_BYTES];
    size_t roles_bytes = 0;
    allowance = allowance == NULL ? &plain : allowance;
    if (allowance->properties_count > PROPERTIES_MAX)
        return WEFT_LIMIT_REACHED;
    enum weft_error error = check_allowance(client, allowance);
    if (error != WEFT_OK)
        return error;
    if (!quote_roles(allowance->roles, roles, &roles_bytes))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "'%.150s' is not a comma-separated list of at most %d roles",
                              allowance->roles, ROLES_MAX);
    struct span quoted = span_of(roles, roles_bytes);
    size_t bytes = put_allowance(NULL, allowance, quoted);
    uint8_t *groups = malloc(bytes + 1);
    if (groups == NULL)
        return WEFT_LIMIT_REACHED;
    struct writer writer;
    writer_init(&writer, groups, bytes);
    (void)put_allowance(&writer, allowance, quoted);
    error = decide_login(client, responder, decision, span_of(groups, bytes));
    free(groups);
    return error;
}

enum weft_error weft_allow(struct weft_client *client, uint64_t responder,
                           const struct weft_allowance *allowance)
{
    return weft_allow_claims(client, responder, allowance, NULL, 0, WEFT_NO_EXPIRY);
}

enum weft_error weft_allow_for(struct weft_client *client, uint64_t responder,
                               const struct weft_allowance *allowance, uint64_t lasts_ms)
{
    return weft_allow_claims(client, responder, allowance, NULL, 0, lasts_ms);
}

enum weft_error weft_allow_claims(struct weft_client *client, uint64_t responder,
                                  const struct weft_allowance *allowance,
                                  const struct weft_property *claims, size_t claims_count,
                                  uint64_t lasts_ms)
{
    uint8_t *groups;
    size_t bytes;
    enum weft_error error = arguments_encode_claims(client, claims, claims_count, &groups, &bytes);
    if (error != WEFT_OK)
        return error;
    const struct decision decision = {
        .code = DECISION_ALLOW,
        .lasts_ms = lasts_ms + 1, /* WEFT_NO_EXPIRY wraps to 0 */
        .claims = span_of(groups, bytes),
    };
    error = allow_login(client, responder, allowance, &decision);
    free(groups);
    return error;
}

/* ---- registrations ---- */

enum weft_error weft_serve_logins(struct weft_client *client, const char *name,
                                  const struct weft_serve_options *options,
                                  weft_authenticate_fn *callback, weft_registered_fn *registered,
                                  void *user)
{
    static const struct weft_serve_options defaults;
    options = options == NULL ? &defaults : options;
    const struct handler handler = {
        .kind = HANDLER_AUTHENTICATION,
        .concurrency = (uint16_t)options->concurrency,
        .of.authenticate = callback,
        .registered = registered,
        .user = user,
    };
    if (callback == NULL)
        return last_error_callback(client);
    if (name == NULL || strchr(name, '/') != NULL || strlen(name) > NAME_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the handler's name is missing, contains '/', or exceeds %d bytes",
                              NAME_BYTES_MAX);
    struct rollout rollout = {};
    enum weft_error error = serve_options_check(client, options, &rollout);
    if (options->is_direct || options->is_shared || options->is_sticky || options->keys != NULL ||
        serve_options_has_rollout(&rollout))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "an authentication handler has no option but `concurrency`");
    return error != WEFT_OK ? error : handlers_add(client, name, NULL, handler);
}

enum weft_error weft_authenticate_handler(struct weft_client *client, const char *name,
                                          weft_authenticate_fn *callback,
                                          weft_registered_fn *registered, void *user)
{
    return weft_serve_logins(client, name, NULL, callback, registered, user);
}

enum weft_error weft_authenticate_unhandle(struct weft_client *client, const char *name)
{
    return handlers_remove(client, HANDLER_AUTHENTICATION, name);
}

/* ---- reauthentication ---- */

enum weft_error weft_reauthenticate(struct weft_client *client, const char *principal,
                                    const void *credentials, size_t credentials_bytes,
                                    uint32_t timeout_ms, weft_result_fn *callback, void *user)
{
    if (credentials == NULL && credentials_bytes > 0)
        return last_error_null(client, "credentials");
    const struct reauthenticate fields = {
        .principal = span_text(principal),
        .credentials = span_of(credentials, credentials_bytes),
    };
    timeout_ms = timeout_ms > 0 ? timeout_ms : client->options.request_timeout_ms;
    if (credentials_bytes > CREDENTIALS_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the credentials have more than %d bytes", CREDENTIALS_BYTES_MAX);
    enum weft_error error = arguments_check_principal(client, principal);
    if (error != WEFT_OK)
        return error;
    struct call call = {
        .kind = KIND_REAUTHENTICATE,
        .schema = &reauthenticate_schema,
        .fields = &fields,
        .body = client->hello_properties,
        .timeout_ms = timeout_ms,
        .user = user,
    };
    uint64_t number = 0;
    error = query_send(client, &call, callback, &number);
    if (error == WEFT_OK)
        credentials_begin_login(client, number, fields.principal, fields.credentials);
    return error;
}
