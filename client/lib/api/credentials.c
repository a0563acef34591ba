/* credentials.c - login credentials. During a migration the scout uses those of its client. */
#include "client/lib/api/credentials.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/query.h"
#include "client/lib/core/reactor.h"
#include "proto/authentication.h"

/* Pauses before a denied reconnect is retried. After a sleep, login libraries return the expired
 * token until they have refreshed it. Retries are few, so that a revoked user is logged out soon
 * and does not use up auth.failures_per_address. */
enum { DENIED_RETRIES = 3 };
static const uint32_t denied_pauses_ms[DENIED_RETRIES] = {1000, 3000, 9000};

static void login_clear(struct credentials_login *login)
{
    if (login->memory != NULL)
        explicit_bzero(login->memory, login->principal.bytes + login->credentials.bytes);
    free(login->memory);
    *login = (struct credentials_login){.memory = NULL};
}

/* Replaces a login by a copy. Returns false without memory. */
static bool login_set(struct credentials_login *login, struct span principal,
                      struct span credentials)
{
    uint8_t *memory = malloc(principal.bytes + credentials.bytes + 1);
    if (memory == NULL)
        return false;
    if (principal.bytes > 0)
        memcpy(memory, principal.data, principal.bytes);
    if (credentials.bytes > 0)
        memcpy(memory + principal.bytes, credentials.data, credentials.bytes);
    login_clear(login);
    *login = (struct credentials_login){
        .memory = memory,
        .principal = span_of(memory, principal.bytes),
        .credentials = span_of(memory + principal.bytes, credentials.bytes),
    };
    return true;
}

void credentials_clear(struct credentials *credentials)
{
    login_clear(&credentials->given);
    login_clear(&credentials->pending);
    login_clear(&credentials->current);
    free(credentials->principal);
}

static struct weft_client *owner_of(struct weft_client *client)
{
    return client->scouts_for != NULL ? client->scouts_for : client;
}

/* ---- before each connection ---- */

enum credentials_state credentials_prepare(struct weft_client *client)
{
    struct weft_client *owner = owner_of(client);
    struct credentials *credentials = &owner->credentials;
    if (credentials->provider == NULL || credentials->is_fresh)
        return CREDENTIALS_READY;
    if (credentials->is_awaited)
        return CREDENTIALS_LATE;
    credentials->is_awaited = true;
    reactor_set_client_timer(client, reactor_now_ns() +
                                         client_ms_to_ns(client->options.connect_timeout_ms));
    credentials->provider(owner, credentials->user);
    bool is_ready = !owner->is_destroyed && !client->is_destroyed && credentials->is_fresh;
    return is_ready ? CREDENTIALS_READY : CREDENTIALS_AWAITED;
}

void credentials_expire(struct weft_client *client)
{
    struct credentials *credentials = &owner_of(client)->credentials;
    credentials->is_fresh = credentials->is_awaited = false;
}

void credentials_accepted(struct credentials *credentials)
{
    credentials->retries_left = DENIED_RETRIES;
}

uint32_t credentials_denied(struct credentials *credentials)
{
    if (credentials->provider == NULL || credentials->retries_left == 0)
        return 0;
    return denied_pauses_ms[DENIED_RETRIES - credentials->retries_left--];
}

/* Selects the principal and credentials that the program supplied last. */
static void choose_login(const struct weft_client *client, struct span *principal,
                         struct span *secret)
{
    const struct credentials *credentials = &client->credentials;
    bool continues = client->has_session || client->hello.expiry_s > 0; /* by token, or by name */
    bool has_other = continues && credentials->current.memory != NULL;
    *principal = has_other ? credentials->current.principal : client->hello.principal;
    *secret = has_other ? credentials->current.credentials : client->hello.credentials;
    if (credentials->given.memory != NULL)
        *secret = credentials->given.credentials;
}

void credentials_fill_hello(struct weft_client *client, struct client_hello *hello)
{
    struct weft_client *owner = owner_of(client);
    choose_login(owner, &hello->principal, &hello->credentials);
    owner->credentials.owes_renewal = false;
}

void credentials_set_principal(struct weft_client *client, struct span reported)
{
    struct credentials *credentials = &client->credentials;
    free(credentials->principal);
    credentials->principal =
        reported.bytes == 0 ? NULL : strndup((const char *)reported.data, reported.bytes);
}

const char *weft_principal(const struct weft_client *client)
{
    return client->credentials.principal == NULL ? "" : client->credentials.principal;
}

/* ---- renewal ---- */

/* Ignores the result: the node sends RENEW again if it rejected the credentials. */
static void on_renewed(struct weft_client *client, const struct weft_result *result, void *user)
{
    (void)client;
    (void)result;
    (void)user;
}

static void renew_now(struct weft_client *client)
{
    struct reauthenticate fields = {.is_renewal = true};
    struct call call = {
        .kind = KIND_REAUTHENTICATE,
        .schema = &reauthenticate_schema,
        .fields = &fields,
        .body = client->hello_properties,
        .timeout_ms = client->options.request_timeout_ms,
    };
    choose_login(client, &fields.principal, &fields.credentials);
    client->credentials.owes_renewal = false;
    (void)query_send(client, &call, on_renewed, NULL);
}

void credentials_renew(struct weft_client *client)
{
    struct credentials *credentials = &client->credentials;
    credentials->owes_renewal = true;
    if (credentials->provider == NULL)
        renew_now(client);
    else
        credentials->provider(client, credentials->user);
}

void weft_watch_credentials(struct weft_client *client, weft_credentials_fn *callback, void *user)
{
    client->credentials.provider = callback;
    client->credentials.user = user;
}

/* Resumes a client that was waiting for credentials to dial. */
static void wake_client(struct weft_client *client)
{
    if (client->state == CLIENT_WAITING)
        reactor_set_client_timer(client, reactor_now_ns());
}

enum weft_error weft_give_credentials(struct weft_client *client, const void *credentials,
                                      size_t credentials_bytes)
{
    struct credentials *own = &client->credentials;
    if (credentials == NULL && credentials_bytes > 0)
        return last_error_null(client, "credentials");
    if (credentials_bytes > CREDENTIALS_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the credentials have more than %d bytes", CREDENTIALS_BYTES_MAX);
    if (client->state == CLIENT_CLOSED)
        return WEFT_SESSION_CLOSED;
    if (!login_set(&own->given, (struct span){0}, span_of(credentials, credentials_bytes)))
        return WEFT_OVERLOADED;
    own->is_fresh = true;
    if (own->is_awaited) {
        own->is_awaited = false;
        wake_client(client);
        if (client->migration != NULL && client->migration->scout != NULL)
            wake_client(client->migration->scout);
    }
    if (own->owes_renewal && client->state == CLIENT_OPEN)
        renew_now(client);
    return WEFT_OK;
}

/* ---- reauthentication ---- */

void credentials_begin_login(struct weft_client *client, uint64_t number, struct span principal,
                             struct span credentials)
{
    if (login_set(&client->credentials.pending, principal, credentials))
        client->credentials.login = number;
}

void credentials_on_done(struct weft_client *client, uint64_t number, struct span principal)
{
    struct credentials *credentials = &client->credentials;
    if (credentials->login == 0 || credentials->login != number)
        return;
    login_clear(&credentials->current);
    credentials->current = credentials->pending;
    credentials->pending = (struct credentials_login){.memory = NULL};
    credentials->login = 0;
    if (credentials->provider == NULL)
        login_clear(&credentials->given); /* they were for the last login */
    credentials_set_principal(client, principal);
}

void credentials_forget_login(struct weft_client *client)
{
    if (client->hello.expiry_s == 0)
        login_clear(&client->credentials.current);
}

void credentials_store_dropped(struct weft_client *client, struct span bits)
{
    struct span groups = client->hello_properties;
    struct property property;
    enum error error;
    struct writer writer;
    free(client->dropped);
    client->dropped = bits.bytes == 0 ? NULL : malloc(groups.bytes + 1);
    if (client->dropped == NULL)
        return;
    writer_init(&writer, client->dropped, groups.bytes); /* a group is longer than key and comma */
    for (size_t i = 0;
         i < bits.bytes * 8 && schema_group_next(&property_schema, &groups, &property, &error);
         i++) {
        if ((bits.data[i / 8] >> i % 8 & 1) == 0)
            continue;
        if (writer.next != (uint8_t *)client->dropped)
            writer_span(&writer, span_text(","));
        writer_span(&writer, property.key);
    }
    *writer.next = '\0';
}
