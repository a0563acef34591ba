/* cmd_hold.c - all sessions share one context. If a session cannot be resumed on any node, the
 * client opens a new one, whose id is printed on a new line. */
#include "client/ctl/cmd_hold.h"

#include <cjson/cJSON.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "client/ctl/cmd_emit.h"
#include "client/ctl/values.h"

enum { HOLD_MAX = 10000 }; /* as many as a context has */

static const struct output_column columns[] = {
    {"id", "ID", NULL, OUTPUT_TEXT, false},
    {"node", "NODE", NULL, OUTPUT_TEXT, false},
    {"closed", "CLOSED", NULL, OUTPUT_TEXT, false},
};
static const struct output_view view = {OUTPUT_COLUMNS(columns)};

struct hold {
    struct ctl *ctl;
    struct weft_client **clients;
    uint32_t wanted, opened, ended;
    uint64_t lines;        /* written */
    bool is_ready;         /* all were open at one time, and `ready` was printed */
    enum weft_error error; /* why a session could not be opened at all */
    char errmsg[256];
};

static bool are_all_open(const struct hold *hold)
{
    bool are_open = hold->opened >= hold->wanted;
    for (uint32_t i = 0; are_open && i < hold->wanted; i++)
        are_open = weft_is_open(hold->clients[i]);
    return are_open;
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct hold *hold = user;
    char id[WEFT_SESSION_ID_BYTES];
    hold->ctl->is_reconnecting = false;
    if (opened->is_resumed && hold->opened > 0) /* the first may continue an earlier run's */
        return;
    if (hold->opened == 0)
        ctl_note_dropped(client); /* once, as the node treats all of them alike */
    cJSON *line = cJSON_CreateObject();
    cJSON_AddStringToObject(line, "id", weft_session_id_format(opened->session, id));
    values_add_text(line, "node", opened->node);
    (void)output_stream(&hold->ctl->output, line, &view);
    cJSON_Delete(line);
    hold->lines++;
    hold->opened++;
    if (!hold->is_ready && are_all_open(hold)) {
        hold->is_ready = true;
        fprintf(stderr, "weftctl: ready %s\n",
                weft_session_id_format(weft_session(hold->clients[0]), id));
    }
}

static void on_lost(struct weft_client *client, struct weft_text errmsg, void *user)
{
    struct hold *hold = user;
    (void)client;
    if (hold->is_ready)
        ctl_note_lost(hold->ctl, errmsg);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    struct hold *hold = user;
    struct weft_session_id session = weft_session(client);
    char id[WEFT_SESSION_ID_BYTES];
    hold->ended++;
    if (session.instance == 0 && session.serial == 0) {
        hold->error = closed->error;
        (void)snprintf(hold->errmsg, sizeof hold->errmsg, "%.*s", (int)closed->text.bytes,
                       closed->text.data);
        return;
    }
    cJSON *line = cJSON_CreateObject();
    cJSON_AddStringToObject(line, "id", weft_session_id_format(session, id));
    cJSON_AddStringToObject(line, "closed", weft_close_reason_name(closed->reason));
    (void)output_stream(&hold->ctl->output, line, &view);
    cJSON_Delete(line);
    hold->lines++;
    if (closed->reason != WEFT_CLOSED_BY_CLIENT)
        output_error_note(
            "SESSION_CLOSED", "%s %s%s%.*s", id, weft_close_reason_name(closed->reason),
            closed->text.bytes > 0 ? ": " : "", (int)closed->text.bytes, closed->text.data);
}

static int open_all(struct hold *hold, struct weft_context *context)
{
    struct weft_options options;
    ctl_options(hold->ctl, &options);
    options.context = context;
    options.opened = on_opened;
    options.lost = on_lost;
    options.closed = on_closed;
    options.user = hold;
    for (uint32_t i = 0; i < hold->wanted; i++) {
        hold->clients[i] = ctl_new_client(hold->ctl, &options);
        if (hold->clients[i] == NULL)
            return ctl_report_no_client(hold->ctl);
        int code = cmd_emit_name_session(hold->ctl, hold->clients[i]);
        if (code != EXIT_COMPLETE)
            return code;
    }
    return EXIT_COMPLETE;
}

/* Runs until the sessions have ended, or the stream must. */
static int hold_sessions(struct hold *hold, struct weft_context *context)
{
    const struct ctl *ctl = hold->ctl;
    uint64_t end_ms = ctl_end_ms(ctl), ready_ms = ctl_ready_ms(ctl);
    while (hold->ended < hold->wanted && !ctl_is_stopped()) {
        uint64_t now_ms = ctl_now_ms();
        if ((hold->is_ready && now_ms >= end_ms) || (ctl->count > 0 && hold->lines >= ctl->count))
            return EXIT_COMPLETE;
        if (!hold->is_ready && now_ms >= ready_ms)
            return ctl_report_no_session(ctl, hold->clients[hold->wanted - 1]);
        (void)weft_context_run(context, 100);
    }
    if (hold->error != WEFT_OK)
        return output_error_weft(hold->error, values_text(hold->errmsg), 0, 0);
    if (hold->ended == 0)
        return EXIT_COMPLETE;
    return output_error_report("SESSION_CLOSED", "%" PRIu32 " of %" PRIu32 " closed from outside",
                               hold->ended, hold->wanted);
}

/* Raises the limit of descriptors as far as possible: each session takes some. */
static void raise_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

/* Ends the open sessions, and prints a line for each. */
static void end_all(const struct hold *hold, struct weft_context *context)
{
    for (uint32_t i = 0; i < hold->wanted; i++)
        if (hold->clients[i] != NULL && weft_is_open(hold->clients[i]))
            weft_detach(hold->clients[i]);
    if (hold->opened > 0) /* otherwise, after a usage error, it would connect */
        (void)weft_context_progress(context);
}

int cmd_hold_open(struct ctl *ctl)
{
    uint64_t wanted = 1;
    if (!ctl_count(ctl, FLAG_NUMBER, "--number", 1, HOLD_MAX, 1, &wanted))
        return EXIT_USAGE;
    if (wanted > 1 && ctl_flag(ctl, FLAG_NAME) != NULL)
        return output_error_usage("--name is for one session: omit --number");
    raise_descriptors();
    struct hold hold = {.ctl = ctl, .wanted = (uint32_t)wanted};
    hold.clients = calloc(wanted, sizeof(struct weft_client *));
    struct weft_context *context = weft_context_new(hold.wanted);
    if (context == NULL || hold.clients == NULL) {
        weft_context_destroy(&context);
        free(hold.clients);
        return output_error_report("INTERNAL", "no memory or descriptors for %" PRIu32 " sessions",
                                   hold.wanted);
    }
    ctl_catch_signals();
    int code = open_all(&hold, context);
    if (code == EXIT_COMPLETE)
        code = hold_sessions(&hold, context);
    end_all(&hold, context);
    weft_context_destroy(&context);
    free(hold.clients);
    return code;
}
