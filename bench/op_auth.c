/* op_auth.c - runs the workload `auth`: logins through an authentication handler. */
#include "bench/op_auth.h"

/* The credentials contain the secret of this run. The handler derives the principal from them, so
 * the client can verify that the handler has decided this very login. It grants no roles, and
 * abstains from all other logins, which a running cluster may have meanwhile. */

#include <inttypes.h>
#include <stdio.h>

#include "bench/machine.h"
#include "bench/payload.h"
#include "bench/requesters.h"
#include "bench/responders.h"
#include "client/weft_auth.h"

enum { PRINCIPAL_BYTES = 48 };

static const char *format_principal(uint32_t sender, uint64_t sequence, char text[PRINCIPAL_BYTES])
{
    snprintf(text, PRINCIPAL_BYTES, "weftbench-%" PRIu32 "-%" PRIu64, sender, sequence);
    return text;
}

static void on_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    const struct responder *responder = user;
    struct payload payload;
    char principal[PRINCIPAL_BYTES];
    if (!payload_read(login->credentials, login->credentials_bytes, &payload) ||
        payload.run != responder->responders->settings->secret) {
        (void)weft_abstain(client, login->responder);
        return;
    }
    const struct weft_allowance allowance = {
        .principal = format_principal(payload.sender, payload.sequence, principal)};
    (void)weft_allow(client, login->responder, &allowance);
}

static enum weft_error serve_logins(struct responder *responder)
{
    return weft_authenticate_handler(responder->client, "weftbench", on_login,
                                     responders_on_registered, responder);
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct call *call = user;
    char principal[PRINCIPAL_BYTES];
    (void)opened;
    format_principal(call->requester->number, call->sequence, principal);
    if (strcmp(weft_principal(client), principal) != 0)
        call->requester->requesters->tally->checks.corrupt++;
    requesters_complete(call, WEFT_OK, machine_now_ns());
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    const struct call *call = user;
    /* A node denies the login until it knows the handler. */
    bool is_early = call->is_probe && closed->error == WEFT_ACCESS_DENIED;
    (void)client;
    requesters_complete(user, is_early ? WEFT_NO_HANDLER : closed->error, machine_now_ns());
}

static enum weft_error send_login(struct call *call, const struct weft_value *payload)
{
    const struct requester *requester = call->requester;
    const struct payload proof = {.run = requester->requesters->settings->secret,
                                  .sender = requester->number,
                                  .sequence = call->sequence};
    uint8_t credentials[PAYLOAD_BYTES_MIN];
    const struct weft_options options = {.principal = "weftbench-login",
                                         .credentials = credentials,
                                         .credentials_bytes = sizeof credentials,
                                         .opened = on_opened,
                                         .closed = on_closed};
    (void)payload;
    payload_write(&proof, credentials, sizeof credentials);
    return requesters_open_session(call, requester->node, &options);
}

const struct operation op_auth_login = {.probes = PROBES_PER_NODE,
                                        .send = send_login,
                                        .release = requesters_close_session,
                                        .serve = serve_logins};
