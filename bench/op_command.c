/* op_command.c - runs the workload `session`: commands to a session by its ID. */
#include "bench/op_command.h"

/* Each requester is the only one to change its target, so it knows the state that the target must
 * have. Once one of its commands has failed, that state is uncertain, and is no longer checked. */

#include <inttypes.h>
#include <stdio.h>

#include "bench/machine.h"
#include "bench/requesters.h"
#include "client/weft_control.h"

enum { MARK_BYTES = 32 };

/* Formats the property value or role that the command of this sequence number sets. */
static const char *format_mark(uint64_t sequence, char mark[MARK_BYTES])
{
    snprintf(mark, MARK_BYTES, "bench-%" PRIu64, sequence);
    return mark;
}

static bool is_first_value(struct weft_rows properties, const char *value)
{
    struct weft_property_row row;
    return weft_next_property(&properties, &row) && row.value.bytes == strlen(value) &&
           memcmp(row.value.data, value, row.value.bytes) == 0;
}

static void on_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    (void)client;
    requesters_complete(user, result->error, machine_now_ns());
}

/* Reads the target after the run. Returns false if there is nothing to check. */
static bool read_target(struct requester *requester, struct weft_session_row *row)
{
    if (requester->has_failed || requester->sent == 0)
        return false;
    struct weft_rows rows =
        weft_get_properties_wait(requester->client, weft_session(requester->target), "$Roles", 0)
            ->rows;
    bool is_read = weft_next_session(&rows, row);
    requester->requesters->tally->checks.no_outcome += !is_read;
    return is_read;
}

/* ---- get ---- */

static void on_properties(struct weft_client *client, const struct weft_result *result, void *user)
{
    const struct requester *requester = ((struct call *)user)->requester;
    struct weft_rows rows = result->rows;
    struct weft_session_row row;
    char id[WEFT_SESSION_ID_BYTES];
    weft_session_id_format(weft_session(requester->target), id);
    if (result->error == WEFT_OK &&
        !(weft_next_session(&rows, &row) && is_first_value(row.properties, id)))
        requester->requesters->tally->checks.corrupt++;
    on_result(client, result, user);
}

static enum weft_error send_get(struct call *call, const struct weft_value *payload)
{
    (void)payload;
    return weft_get_properties(call->requester->client, weft_session(call->requester->target),
                               "$SessionId", 0, on_properties, call);
}

/* ---- set ---- */

/* The result has the previous value, which shows whether the previous command took effect. */
static void on_set(struct weft_client *client, const struct weft_result *result, void *user)
{
    const struct call *call = user;
    char mark[MARK_BYTES];
    if (result->error == WEFT_OK && call->sequence > 1 && !call->requester->has_failed &&
        !is_first_value(result->rows, format_mark(call->sequence - 1, mark)))
        call->requester->requesters->tally->checks.lost++;
    on_result(client, result, user);
}

static enum weft_error send_set(struct call *call, const struct weft_value *payload)
{
    char mark[MARK_BYTES];
    const struct weft_property property = {"bench_mark", format_mark(call->sequence, mark)};
    (void)payload;
    return weft_set_properties(call->requester->client, weft_session(call->requester->target),
                               &property, 1, 0, on_set, call);
}

/* ---- roles ---- */

static enum weft_error send_roles(struct call *call, const struct weft_value *payload)
{
    char added[MARK_BYTES], removed[MARK_BYTES];
    (void)payload;
    return weft_change_roles(call->requester->client, weft_session(call->requester->target),
                             format_mark(call->sequence, added),
                             format_mark(call->sequence - 1, removed), 0, on_result, call);
}

static uint32_t count_occurrences(struct weft_text text, const char *part)
{
    uint32_t count = 0;
    for (size_t at = 0; at + strlen(part) <= text.bytes; at++)
        count += memcmp(text.data + at, part, strlen(part)) == 0;
    return count;
}

/* Each command removes the role of the one before, so a lost command leaves a role behind. */
static void audit_roles(struct requester *requester)
{
    struct weft_session_row row;
    struct weft_property_row roles;
    char mark[MARK_BYTES];
    if (!read_target(requester, &row))
        return;
    if (!weft_next_property(&row.properties, &roles) ||
        count_occurrences(roles.value, "\"bench-") != 1 ||
        count_occurrences(roles.value, format_mark(requester->sent, mark)) != 1)
        requester->requesters->tally->checks.lost++;
}

/* ---- conflate ---- */

static enum weft_error send_conflate(struct call *call, const struct weft_value *payload)
{
    (void)payload;
    return weft_set_conflated(call->requester->client, weft_session(call->requester->target),
                              call->sequence % 2 == 1, 0, on_result, call);
}

/* The last value may equal the initial one, so the opposite value is checked as well. */
static void audit_conflate(struct requester *requester)
{
    struct weft_session_row row;
    bool expected = requester->sent % 2 == 1;
    for (int i = 0; i < 2 && read_target(requester, &row); i++) {
        requester->requesters->tally->checks.lost += row.is_conflated != expected;
        expected = !expected;
        (void)weft_set_conflated_wait(requester->client, weft_session(requester->target), expected,
                                      0);
    }
}

/* ---- close ----
 * Each call opens a session, and ends when that session's client learns of the close. */

static void on_close_result(struct weft_client *client, const struct weft_result *result,
                            void *user)
{
    struct requester *requester = user;
    (void)client;
    if (result->error != WEFT_OK) /* the call times out, with this as its outcome */
        requester->timeout_cause = result->error;
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct call *call = user;
    enum weft_error error = weft_close_session(call->requester->client, opened->session,
                                               "weftbench", 0, on_close_result, call->requester);
    (void)client;
    if (error != WEFT_OK)
        requesters_complete(call, error, machine_now_ns());
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    requesters_complete(user, closed->reason == WEFT_CLOSED_BY_CONTROLLER ? WEFT_OK : closed->error,
                        machine_now_ns());
}

static enum weft_error send_close(struct call *call, const struct weft_value *payload)
{
    const struct weft_options options = {.opened = on_opened, .closed = on_closed};
    (void)payload;
    return requesters_open_session(call, call->node, &options);
}

const struct operation *op_command_find(const char *name)
{
    static const struct {
        const char *name;
        struct operation operation;
    } commands[] = {
        {"get", {PROBES_PER_NODE, .has_target = true, .send = send_get}},
        {"set", {PROBES_PER_NODE, .has_target = true, .send = send_set}},
        {"roles", {PROBES_PER_NODE, .has_target = true, .send = send_roles, .audit = audit_roles}},
        {"conflate",
         {PROBES_PER_NODE, .has_target = true, .send = send_conflate, .audit = audit_conflate}},
        {"close", {PROBES_PER_NODE, .send = send_close, .release = requesters_close_session}},
    };
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        if (strcmp(commands[i].name, name) == 0)
            return &commands[i].operation;
    return NULL;
}
