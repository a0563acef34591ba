#include "client/ctl/cmd_handler.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "client/ctl/cmd_req.h"
#include "client/ctl/ctl.h"
#include "client/ctl/job.h"
#include "client/ctl/values.h"
#include "client/ctl/variables.h"
#include "client/weft_auth.h"
#include "client/weft_requests.h"
#include "common/units.h"
#include "proto/request.h"

/* handler auth, handler missing: logins are printed without their credentials. */

enum { KEY_BYTES = 129 };

struct run {
    struct stream stream; /* first */
    struct weft_client *client;
    enum ctl_flag verdict;   /* of `handler auth` */
    uint64_t lasts_ms;       /* lifetime of an allowed login */
    struct variables claims; /* of an allowed login */
    struct weft_serve_options options;
};

/* Parses --concurrency. Returns false after reporting an invalid value. */
static bool read_concurrency(const struct ctl *ctl, struct weft_serve_options *options)
{
    uint64_t limit = 0;
    bool is_valid = ctl_count(ctl, FLAG_CONCURRENCY, "--concurrency", 0,
                              REGISTRATION_CONCURRENCY_MAX, 0, &limit);
    options->concurrency = (uint32_t)limit;
    return is_valid;
}

static const struct output_column auth_columns[] = {
    {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
    {"verdict", "VERDICT", NULL, OUTPUT_TEXT, false},
};
static const struct output_view auth_view = {OUTPUT_COLUMNS(auth_columns)};

static const struct output_column missing_columns[] = {
    {"selector", "SELECTOR", NULL, OUTPUT_TEXT, false},
    {"path", "PATH", NULL, OUTPUT_TEXT, false},
    {"session", "SESSION", NULL, OUTPUT_TEXT, false},
    {"coalesced", "COALESCED", NULL, OUTPUT_NUMBER, false},
};
static const struct output_view missing_view = {OUTPUT_COLUMNS(missing_columns)};

static void on_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    struct run *run = user;
    struct stream *stream = &run->stream;
    const struct weft_allowance allowance = {.roles = ctl_flag(stream->ctl, FLAG_ROLE)};
    const char *verdict = "abstain";
    enum weft_error error;
    if (run->verdict == FLAG_ALLOW) {
        verdict = "allow";
        error = weft_allow_claims(client, login->responder, &allowance, run->claims.pairs,
                                  run->claims.pairs_count, run->lasts_ms);
    } else if (run->verdict == FLAG_DENY) {
        verdict = "deny";
        error = weft_deny(client, login->responder);
    } else {
        error = weft_abstain(client, login->responder);
    }
    if (error != WEFT_OK) {
        stream->error = error;
        (void)snprintf(stream->errmsg, sizeof stream->errmsg, "%s%s",
                       error == WEFT_INVALID_ARGUMENT ? "--role or --claim: " : "",
                       error == WEFT_INVALID_ARGUMENT ? weft_last_mistake(client) : "");
        return;
    }
    cJSON *line = cJSON_CreateObject();
    values_add_text(line, "principal", login->principal);
    cJSON_AddStringToObject(line, "verdict", verdict);
    ctl_stream_write(stream, line, &auth_view);
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    struct stream *stream = &((struct run *)user)->stream;
    char id[WEFT_SESSION_ID_BYTES];
    struct weft_rows rows = missing->properties;
    struct weft_property_row property;
    (void)client;
    if (ctl_stream_is_full(stream))
        return; /* one frame brought more than --count */
    cJSON *line = cJSON_CreateObject();
    values_add_text(line, "selector", missing->selector);
    cJSON_AddStringToObject(line, "path", stream->ctl->words[0]);
    cJSON_AddStringToObject(line, "session", weft_session_id_format(missing->session, id));
    cJSON *properties = cJSON_AddObjectToObject(line, "properties");
    while (weft_next_property(&rows, &property)) {
        char key[KEY_BYTES];
        (void)snprintf(key, sizeof key, "%.*s", (int)property.key.bytes, property.key.data);
        values_add_text(properties, key, property.value);
    }
    values_add_list(line, "nodes", missing->nodes);
    cJSON_AddNumberToObject(line, "coalesced", missing->coalesced);
    ctl_stream_write(stream, line, &missing_view);
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    ctl_stream_acknowledge(&((struct run *)user)->stream, client, error, text, 0, 0);
}

static bool run_open(struct run *run)
{
    struct weft_options options;
    run->stream.wanted = 1;
    ctl_stream_options(&run->stream, &options);
    ctl_catch_signals(); /* so that the session, and its registration, end at once */
    run->client = ctl_new_client(run->stream.ctl, &options);
    return run->client != NULL;
}

static int decide_logins(const struct ctl *ctl, struct run *run)
{
    if (!run_open(run))
        return ctl_report_no_client(ctl);
    enum weft_error error =
        weft_serve_logins(run->client, ctl->words[0], &run->options, on_login, on_registered, run);
    int code = error == WEFT_OK ? ctl_stream_follow(&run->stream, run->client)
                                : output_error_usage("invalid handler name '%s': expected 1 to 64 "
                                                     "bytes without spaces, quotes, commas and /",
                                                     ctl->words[0]);
    weft_destroy(&run->client);
    return code;
}

int cmd_handler_run_auth(struct ctl *ctl)
{
    struct run run = {.stream.ctl = ctl, .verdict = FLAG_ABSTAIN, .lasts_ms = WEFT_NO_EXPIRY};
    bool allows = ctl_flag(ctl, FLAG_ALLOW) != NULL, denies = ctl_flag(ctl, FLAG_DENY) != NULL;
    bool abstains = ctl_flag(ctl, FLAG_ABSTAIN) != NULL;
    if (allows + denies + abstains != 1)
        return output_error_usage("handler auth takes one of --allow, --deny and --abstain");
    if (ctl_flag(ctl, FLAG_ROLE) != NULL && !allows)
        return output_error_usage("--role needs --allow: only accepted clients get roles");
    if (ctl->repeated_count > 0 && !allows)
        return output_error_usage("--claim needs --allow: only accepted clients get claims");
    const char *lasts = ctl_flag(ctl, FLAG_LASTS);
    if (lasts != NULL && (!allows || !values_parse_duration(lasts, &run.lasts_ms)))
        return output_error_usage("--lasts takes a time such as 1h, with --allow, not '%s'", lasts);
    if (!read_concurrency(ctl, &run.options))
        return EXIT_USAGE;
    if (!abstains)
        run.verdict = allows ? FLAG_ALLOW : FLAG_DENY;
    int code = variables_parse(&run.claims, "claim", ctl->repeated, ctl->repeated_count);
    if (code == EXIT_COMPLETE)
        code = decide_logins(ctl, &run);
    variables_clear(&run.claims);
    return code;
}

int cmd_handler_run_missing(struct ctl *ctl)
{
    struct run run = {.stream.ctl = ctl};
    if (!run_open(&run))
        return ctl_report_no_client(ctl);
    enum weft_error error =
        weft_missing_handler(run.client, ctl->words[0], on_missing, on_registered, &run);
    int code = error == WEFT_OK ? ctl_stream_follow(&run.stream, run.client)
                                : output_error_weft(error, values_text(CTL_PATH_RULE), 0, 0);
    weft_destroy(&run.client);
    return code;
}

/* reply: responds with a fixed value, the request's value, or a shell command's output. At most
 * --jobs commands run at once and --queue requests wait. Further requests are rejected at once, so
 * that their callers need not wait. --concurrency applies before these, in the library. --jobs
 * alone implies it, because nodes would otherwise send requests here while other workers are
 * idle. */

const struct argp_option cmd_handler_reply_options[] = {
    {"direct", FLAG_DIRECT, NULL, 0,
     "serve requests addressed to this session, at exactly that path", 0},
    {"keys", FLAG_KEYS, "K,..", 0,
     "pass these sender properties to the command, as JSON in WEFT_PROPERTIES", 0},
    {"share", FLAG_SHARE, "PERCENT", OPTION_ARG_OPTIONAL,
     "take only this share of the path's requests, such as 10%; without a value, like --shared", 0},
    /* argp lists the first visible option of this name after all others, even the global ones. */
    {"version", FLAG_VERSION, "VERSION", OPTION_HIDDEN, NULL, 0},
    {"    --version=VERSION", 0, NULL, OPTION_DOC,
     "the version that `handler ls` shows; handlers with the same one divide their --share", 0},
    {"shared", FLAG_SHARED, NULL, 0,
     "balance requests over all handlers of the path, without preferring the caller's node", 0},
    {"sticky", FLAG_STICKY, NULL, 0, "keep each calling session with one handler of the path", 0},
    {"concurrency", FLAG_CONCURRENCY, "N", 0,
     "serve at most N requests at a time; the others go to other handlers, or wait", 0},
    {"header", 'H', "NAME=VALUE", 0, "add a header to successful responses; may be repeated", 0},
    {"echo", FLAG_ECHO, NULL, 0, "respond with the request's value", 0},
    {"error", FLAG_ERROR, "OUTCOME", 0,
     "respond with REJECTED, HANDLER_ERROR or OVERLOADED, and VALUE as the text; with --command: "
     "if it exits with 65, and its output as the text",
     0},
    {"app-code", FLAG_APP_CODE, "CODE", 0,
     "with --error: the application's own error code, such as OUT_OF_STOCK", 0},
    {"command", FLAG_COMMAND, "CMD", 0,
     "respond with the output of the shell command CMD; the request is its input", 0},
    {"jobs", FLAG_JOBS, "N", 0,
     "with --command: run at most N at a time (default and maximum: 64); implies --concurrency N "
     "unless --queue is given",
     0},
    {"queue", FLAG_QUEUE, "N", 0,
     "with --command: queue up to N more requests, and reject further ones", 0},
    {"type", FLAG_TYPE, "TYPE", 0,
     "type of the response: string (default), json, int64, double, binary", 0},
    {0},
};

enum {
    JOBS_MAX = 64,     /* each has three descriptors and its memory */
    QUEUE_MAX = 10000, /* about a client's limit of concurrent requests */
    POLL_MS = 100,     /* how late a signal or the end of --for may be seen */
    PROPERTY_KEY_BYTES = 129,
    REASON_BYTES = 256,
    VARIABLE_BYTES_MAX = 128 * 1024 - 32, /* Linux starts no command with a longer variable */
};

/* A request for a command. */
struct call {
    struct call *next;
    uint64_t responder;
    uint64_t end_ms; /* its deadline */
    struct weft_session_id sender;
    const char *type;
    char *path, *properties, *affinity, *headers; /* as the command's environment has them */
    char *input;
    size_t input_bytes;
    bool is_cancelled; /* with --concurrency */
};

struct task {
    struct job job;
    struct call *call;
    bool is_late;
};

struct reply {
    struct stream stream; /* the state of the session */
    struct weft_client *client;
    enum weft_value_type type;
    struct weft_serve_options options;
    struct weft_header headers[CTL_REPEATED_MAX]; /* of responses */
    enum weft_error outcome;                      /* of --error; else WEFT_OK */
    bool is_echo;
    const char *command; /* NULL: none */
    struct weft_value value;
    char *memory; /* what the value points to */
    struct task tasks[JOBS_MAX];
    uint64_t jobs, queue; /* their limits */
    struct call *first, **last;
    uint64_t waiting;
    uint64_t answered;
    uint64_t stopping_until_ms; /* while the node has not confirmed the handler's end */
};

static const struct output_column reply_columns[] = {
    {"path", "PATH", NULL, OUTPUT_TEXT, false},
    {"sender", "SENDER", NULL, OUTPUT_TEXT, false},
    {"outcome", "OUTCOME", NULL, OUTPUT_TEXT, false},
};
static const struct output_view view = {OUTPUT_COLUMNS(reply_columns)};

/* Prints a request's outcome. headers: as JSON; NULL or "[]": none. */
static void write_line(struct reply *reply, struct weft_text path, struct weft_session_id sender,
                       struct weft_text affinity, const char *headers, enum weft_error outcome)
{
    char id[WEFT_SESSION_ID_BYTES];
    cJSON *line = cJSON_CreateObject();
    values_add_text(line, "path", path);
    cJSON_AddStringToObject(line, "sender", weft_session_id_format(sender, id));
    cJSON_AddStringToObject(line, "outcome", weft_error_name(outcome));
    if (affinity.bytes > 0)
        values_add_text(line, "affinity", affinity);
    if (headers != NULL && strcmp(headers, "[]") != 0)
        cJSON_AddRawToObject(line, "headers", headers);
    (void)output_stream(&reply->stream.ctl->output, line, &view);
    cJSON_Delete(line);
    reply->answered++;
}

/* Does the same for a request that is answered in its callback. */
static void write_incoming(struct reply *reply, const struct weft_incoming *incoming,
                           enum weft_error outcome)
{
    struct weft_rows rows = weft_received_headers(reply->client);
    char *headers = rows.bytes == 0 ? NULL : values_format_headers(rows);
    write_line(reply, incoming->path, incoming->sender, weft_received_affinity(reply->client),
               headers, outcome);
    cJSON_free(headers);
}

/* Responds with the value, or fails the request if that is refused. Returns the caller's
 * outcome. */
static enum weft_error send_response(const struct reply *reply, uint64_t responder,
                                     const struct weft_value *value)
{
    const struct weft_response_options options = {
        .headers = reply->headers, .headers_count = reply->stream.ctl->repeated_count};
    enum weft_error error = weft_respond_with(reply->client, responder, value, &options);
    if (error == WEFT_LIMIT_REACHED) {
        error = weft_fail(reply->client, responder, "the response exceeds the node's size limit");
        return error == WEFT_OK ? WEFT_HANDLER_ERROR : error;
    }
    return error;
}

static enum weft_error fail_request(const struct reply *reply, uint64_t responder, const char *text)
{
    enum weft_error error = weft_fail(reply->client, responder, text);
    return error == WEFT_OK ? WEFT_HANDLER_ERROR : error;
}

/* Responds with the error of --error. Returns the caller's outcome. */
static enum weft_error send_error(const struct reply *reply, uint64_t responder,
                                  const struct weft_value *text)
{
    char message[TEXT_BYTES_MAX + 1] = "";
    struct span fitting = span_truncated(span_of(text->data, text->bytes), TEXT_BYTES_MAX);
    struct weft_response_options options = {.outcome = reply->outcome, .message = message};
    if (fitting.bytes > 0)
        memcpy(message, fitting.data, fitting.bytes);
    weft_set_app_code(&options, ctl_flag(reply->stream.ctl, FLAG_APP_CODE));
    enum weft_error error = weft_respond_with(reply->client, responder, nullptr, &options);
    if (error == WEFT_INVALID_ARGUMENT) /* the text is not UTF-8 */
        return WEFT_HANDLER_ERROR;
    return error == WEFT_OK ? reply->outcome : error;
}

/* ---- commands ---- */

/* Returns a value as a command reads it. A number is written into `digits`. */
static struct weft_text bytes_of(const struct weft_value *value, char digits[VALUES_DOUBLE_BYTES])
{
    switch (value->type) {
    case WEFT_INT64:
        (void)snprintf(digits, VALUES_DOUBLE_BYTES, "%" PRId64, value->int64);
        return values_text(digits);
    case WEFT_DOUBLE:
        return values_text(values_format_double(value->number, digits));
    case WEFT_JSON:
    case WEFT_STRING:
    case WEFT_BINARY:
        break;
    }
    return (struct weft_text){value->data, value->bytes};
}

/* Returns the sender's properties as a JSON object. */
static char *properties_text(struct weft_rows properties)
{
    cJSON *object = cJSON_CreateObject();
    struct weft_property_row property;
    char key[PROPERTY_KEY_BYTES];
    while (weft_next_property(&properties, &property)) {
        (void)snprintf(key, sizeof key, "%.*s", (int)property.key.bytes, property.key.data);
        values_add_text(object, key, property.value);
    }
    char *text = cJSON_PrintUnformatted(object);
    cJSON_Delete(object);
    return text;
}

static void call_destroy(struct call **call)
{
    free((*call)->path);
    free((*call)->input);
    free((*call)->affinity);
    cJSON_free((*call)->properties);
    cJSON_free((*call)->headers);
    free(*call);
    *call = NULL;
}

/* Keeps what the command needs. Returns NULL if there is no memory. */
static struct call *call_new(const struct weft_client *client, const struct weft_incoming *incoming)
{
    struct weft_text affinity = weft_received_affinity(client);
    char digits[VALUES_DOUBLE_BYTES];
    struct weft_text input = bytes_of(&incoming->value, digits);
    struct call *call = calloc(1, sizeof *call);
    if (call == NULL)
        return NULL;
    call->responder = incoming->responder;
    call->end_ms = ctl_now_ms() + incoming->timeout_ms;
    call->sender = incoming->sender;
    call->type = values_type_name(incoming->value.type);
    call->path = strndup(incoming->path.data, incoming->path.bytes);
    call->properties = properties_text(incoming->properties);
    call->affinity = strndup(affinity.bytes == 0 ? "" : affinity.data, affinity.bytes);
    call->headers = values_format_headers(weft_received_headers(client));
    call->input = malloc(input.bytes + 1);
    call->input_bytes = input.bytes;
    if (call->path == NULL || call->properties == NULL || call->affinity == NULL ||
        call->headers == NULL || call->input == NULL)
        call_destroy(&call);
    else if (input.bytes > 0)
        memcpy(call->input, input.data, input.bytes);
    return call;
}

/* Prints the outcome of a call and frees it. */
static void call_end(struct reply *reply, struct call **call, enum weft_error outcome)
{
    write_line(reply, values_text((*call)->path), (*call)->sender, values_text((*call)->affinity),
               (*call)->headers, outcome);
    call_destroy(call);
}

static void start_command(struct reply *reply, struct task *task, struct call *call)
{
    char id[WEFT_SESSION_ID_BYTES], text[REASON_BYTES];
    (void)setenv("WEFT_PROPERTIES", call->properties, 1);
    (void)setenv("WEFT_PATH", call->path, 1);
    (void)setenv("WEFT_SENDER", weft_session_id_format(call->sender, id), 1);
    (void)setenv("WEFT_TYPE", call->type, 1);
    (void)setenv("WEFT_AFFINITY", call->affinity, 1);
    (void)setenv("WEFT_HEADERS", strlen(call->headers) > VARIABLE_BYTES_MAX ? "[]" : call->headers,
                 1);
    const char *errmsg = job_start(&task->job, reply->command, call->input, call->input_bytes);
    if (errmsg != NULL) {
        (void)snprintf(text, sizeof text, "the command could not be started: %s", errmsg);
        call_end(reply, &call, fail_request(reply, call->responder, text));
        return;
    }
    task->call = call;
    task->is_late = false;
}

/* Ends a call without a result. With --concurrency it must still be answered, to free its place,
 * but only after its cancellation: an earlier failure could overtake the caller's TIMEOUT. */
static enum weft_error abandon_call(const struct reply *reply, const struct call *call)
{
    if (call->is_cancelled)
        (void)weft_fail(reply->client, call->responder, "the request has ended");
    return ctl_now_ms() >= call->end_ms ? WEFT_TIMEOUT : WEFT_CANCELLED;
}

/* Marks the call of a cancelled request, or answers the request if its call has ended. */
static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    struct reply *reply = user;
    struct call *call = reply->first;
    while (call != NULL && call->responder != responder)
        call = call->next;
    for (size_t i = 0; call == NULL && i < JOBS_MAX; i++) {
        if (reply->tasks[i].call != NULL && reply->tasks[i].call->responder == responder)
            call = reply->tasks[i].call;
    }
    if (call != NULL)
        call->is_cancelled = true;
    else
        (void)weft_fail(client, responder, "the request has ended");
}

/* Starts queued calls while job slots are free. */
static void start_waiting(struct reply *reply)
{
    for (size_t i = 0; i < reply->jobs && reply->first != NULL; i++) {
        while (reply->tasks[i].job.pid == 0 && reply->first != NULL) {
            struct call *call = reply->first;
            reply->first = call->next;
            reply->last = reply->first == NULL ? &reply->first : reply->last;
            reply->waiting--;
            if (call->is_cancelled || ctl_now_ms() >= call->end_ms)
                call_end(reply, &call, abandon_call(reply, call));
            else
                start_command(reply, &reply->tasks[i], call);
        }
    }
}

static uint64_t count_running(const struct reply *reply)
{
    uint64_t count = 0;
    for (size_t i = 0; i < JOBS_MAX; i++)
        count += reply->tasks[i].job.pid != 0;
    return count;
}

static void reject_request(struct reply *reply, const struct weft_incoming *incoming,
                           const char *errmsg)
{
    enum weft_error error = weft_reject(reply->client, incoming->responder, errmsg);
    write_incoming(reply, incoming, error == WEFT_OK ? WEFT_REJECTED : error);
}

static void accept_call(struct reply *reply, const struct weft_incoming *incoming)
{
    char text[REASON_BYTES];
    if (count_running(reply) + reply->waiting >= reply->jobs + reply->queue) {
        (void)snprintf(text, sizeof text,
                       "%" PRIu64 " commands are already running, and %" PRIu64
                       " requests are queued; try again later",
                       reply->jobs, reply->queue);
        reject_request(reply, incoming, text);
        return;
    }
    uint64_t count = reply->stream.ctl->count;
    if (count > 0 && reply->answered + count_running(reply) + reply->waiting >= count) {
        reject_request(reply, incoming, "this handler has reached its request count");
        return;
    }
    struct call *call = call_new(reply->client, incoming);
    if (call == NULL) {
        reject_request(reply, incoming, "out of memory");
        return;
    }
    *reply->last = call;
    reply->last = &call->next;
    reply->waiting++;
    start_waiting(reply);
}

/* Answers the request of a command that has ended. Returns the caller's outcome. */
static enum weft_error answer_command(const struct reply *reply, struct task *task)
{
    struct job *job = &task->job;
    struct weft_value value;
    char text[REASON_BYTES];
    char *memory = NULL;
    if (task->is_late)
        return abandon_call(reply, task->call);
    if (job->is_too_long)
        return fail_request(reply, task->call->responder, "the command printed more than 1 MiB");
    if (WIFSIGNALED(job->status))
        (void)snprintf(text, sizeof text, "the command was killed by signal %d",
                       WTERMSIG(job->status));
    else
        (void)snprintf(text, sizeof text, "the command exited with %d", WEXITSTATUS(job->status));
    size_t bytes = job->output_bytes;
    bytes -= bytes > 0 && job->output[bytes - 1] == '\n';
    value = weft_string_of(job->output, bytes);
    /* No crash produces this status; two of the outcomes promise that nothing was done. */
    if (reply->outcome != WEFT_OK && WIFEXITED(job->status) &&
        WEXITSTATUS(job->status) == EX_DATAERR)
        return send_error(reply, task->call->responder, &value);
    if (!WIFEXITED(job->status) || WEXITSTATUS(job->status) != 0)
        return fail_request(reply, task->call->responder, text);
    value = weft_binary(job->output, job->output_bytes);
    if (reply->type == WEFT_BINARY)
        return send_response(reply, task->call->responder, &value);
    char *copy = strndup(job->output, bytes); /* ends with NUL, for the numbers */
    const char *errmsg =
        copy == NULL
            ? "out of memory"
            : values_from_text(reply->type, reply->type == WEFT_STRING ? job->output : copy, bytes,
                               &value, &memory);
    (void)snprintf(text, sizeof text, "the command's output is not of type %s: %s",
                   values_type_name(reply->type), errmsg == NULL ? "" : errmsg);
    enum weft_error outcome = errmsg == NULL ? send_response(reply, task->call->responder, &value)
                                             : fail_request(reply, task->call->responder, text);
    free(copy);
    free(memory);
    return outcome;
}

static void progress_commands(struct reply *reply)
{
    for (size_t i = 0; i < JOBS_MAX; i++) {
        struct task *task = &reply->tasks[i];
        if (task->job.pid == 0)
            continue;
        if (job_progress(&task->job)) {
            call_end(reply, &task->call, answer_command(reply, task));
            job_clear(&task->job);
        } else if (ctl_now_ms() >= task->call->end_ms) {
            task->is_late = true;
            job_stop(&task->job);
        }
    }
    start_waiting(reply);
}

/* Waits for the mesh or for a command. */
static void wait_for_work(const struct reply *reply)
{
    struct pollfd polls[1 + JOBS_MAX * JOB_POLLS];
    nfds_t count = 1;
    polls[0] = (struct pollfd){.fd = weft_fd(reply->client), .events = POLLIN};
    for (size_t i = 0; i < JOBS_MAX; i++) {
        if (reply->tasks[i].job.pid == 0)
            continue;
        job_polls(&reply->tasks[i].job, &polls[count]);
        count += JOB_POLLS;
    }
    (void)poll(polls, count, POLL_MS);
}

/* ---- the session ---- */

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct reply *reply = user;
    (void)client;
    if (reply->command != NULL) {
        accept_call(reply, incoming);
        return;
    }
    const struct weft_value *value = reply->is_echo ? &incoming->value : &reply->value;
    write_incoming(reply, incoming,
                   reply->outcome == WEFT_OK ? send_response(reply, incoming->responder, value)
                                             : send_error(reply, incoming->responder, value));
}

static void reply_on_registered(struct weft_client *client, enum weft_error error,
                                struct weft_text text, void *user)
{
    struct reply *reply = user;
    reply->stream.acknowledged = 0; /* each registration prints the session's ID */
    ctl_stream_acknowledge(&reply->stream, client, error, text, 0, 0);
}

static void on_stopped(struct weft_client *client, enum weft_error error, struct weft_text text,
                       void *user)
{
    struct reply *reply = user;
    (void)client;
    (void)error;
    (void)text;
    reply->stopping_until_ms = 0;
}

/* Graceful shutdown: unregisters and completes the accepted requests. Ends early if the connection
 * is lost or a second signal arrives. */
static void drain_requests(struct reply *reply)
{
    bool is_direct = reply->options.is_direct;
    enum { CONFIRM_MS = 1000 };                       /* a hung node must not hold up the exit */
    bool serves_more = reply->stream.ctl->count == 0; /* requests in transit could exceed --count */
    if (serves_more &&
        weft_stop_handler(reply->client, is_direct ? WEFT_HANDLER_DIRECT : WEFT_HANDLER_REQUEST,
                          reply->stream.ctl->words[0], on_stopped) == WEFT_OK)
        reply->stopping_until_ms = ctl_now_ms() + CONFIRM_MS;
    else if (count_running(reply) > 0)
        (void)(is_direct ? weft_unhandle_direct : weft_unhandle)(reply->client,
                                                                 reply->stream.ctl->words[0]);
    while ((count_running(reply) > 0 || ctl_now_ms() < reply->stopping_until_ms) &&
           weft_is_open(reply->client) && !ctl_has_second_signal()) {
        wait_for_work(reply);
        progress_commands(reply);
        (void)weft_progress(reply->client); /* last, as it starts what waits in the library */
    }
}

/* Serves until something ends it. */
static int serve_requests(struct reply *reply)
{
    const struct ctl *ctl = reply->stream.ctl;
    uint64_t end_ms = ctl_end_ms(ctl), ready_ms = ctl_ready_ms(ctl);
    while (!ctl_is_stopped() && (!reply->stream.is_ready || ctl_now_ms() < end_ms)) {
        (void)weft_progress(reply->client);
        progress_commands(reply);
        if (reply->stream.is_closed || reply->stream.error != WEFT_OK)
            return output_error_weft(reply->stream.error, values_text(reply->stream.errmsg), 0, 0);
        if (ctl->count > 0 && reply->answered >= ctl->count)
            break;
        if (!reply->stream.is_ready && ctl_now_ms() >= ready_ms)
            return ctl_report_no_session(ctl, reply->client);
        wait_for_work(reply);
    }
    drain_requests(reply);
    return EXIT_COMPLETE;
}

#define NOT_DIRECT "%s can't be used with --direct: direct requests are addressed to one session"

/* Parses --share PERCENT and --version. Returns false after reporting an invalid value. */
static bool read_rollout(const struct ctl *ctl, struct weft_serve_options *options)
{
    const char *share = ctl_flag(ctl, FLAG_SHARE), *version = ctl_flag(ctl, FLAG_VERSION);
    bool has_share = share != nullptr && *share != '\0';
    uint16_t parts = 0;
    if (options->is_direct && (has_share || version != nullptr)) {
        (void)output_error_usage(NOT_DIRECT, has_share ? "--share" : "--version");
        return false;
    }
    if (has_share && !units_parse_percent(share, &parts)) {
        (void)output_error_usage("--share takes %s, not '%s'", UNITS_PERCENT_RULE, share);
        return false;
    }
    if (version != nullptr &&
        (strlen(version) > REGISTRATION_VERSION_BYTES_MAX || !span_is_text(span_text(version)))) {
        (void)output_error_usage("--version takes at most %d bytes of UTF-8",
                                 REGISTRATION_VERSION_BYTES_MAX);
        return false;
    }
    if (has_share)
        weft_set_share(options, (double)parts / REGISTRATION_SHARE_ALL);
    weft_set_version(options, version);
    return true;
}

static int read_options(struct reply *reply)
{
    const struct ctl *ctl = reply->stream.ctl;
    struct weft_serve_options *options = &reply->options;
    options->is_direct = ctl_flag(ctl, FLAG_DIRECT) != NULL;
    options->is_shared = ctl_flag(ctl, FLAG_SHARED) != NULL || ctl_has_bare_share(ctl);
    options->is_sticky = ctl_flag(ctl, FLAG_STICKY) != NULL;
    options->keys = ctl_flag(ctl, FLAG_KEYS);
    if (options->is_direct && (options->is_shared || options->is_sticky))
        return output_error_usage(NOT_DIRECT, options->is_sticky        ? "--sticky"
                                              : ctl_has_bare_share(ctl) ? "--share"
                                                                        : "--shared");
    return read_rollout(ctl, options) && read_concurrency(ctl, options)
               ? cmd_req_read_headers(ctl, reply->headers)
               : EXIT_USAGE;
}

/* Parses --error and --app-code. */
static int read_error(struct reply *reply)
{
    static const enum weft_error outcomes[] = {WEFT_REJECTED, WEFT_HANDLER_ERROR, WEFT_OVERLOADED};
    const struct ctl *ctl = reply->stream.ctl;
    const char *name = ctl_flag(ctl, FLAG_ERROR), *code = ctl_flag(ctl, FLAG_APP_CODE);
    for (size_t i = 0; name != nullptr && i < sizeof outcomes / sizeof *outcomes; i++) {
        if (strcasecmp(name, weft_error_name(outcomes[i])) == 0)
            reply->outcome = outcomes[i];
    }
    if (name != nullptr && reply->outcome == WEFT_OK)
        return output_error_usage("--error takes REJECTED, HANDLER_ERROR or OVERLOADED, not '%s'",
                                  name);
    if (name != nullptr &&
        (reply->is_echo || (reply->command == nullptr && reply->type != WEFT_STRING)))
        return output_error_usage("--error takes VALUE as its text, without --echo or --type");
    if (code != nullptr && (name == nullptr || reply->outcome == WEFT_OVERLOADED))
        return output_error_usage("--app-code needs --error REJECTED or --error HANDLER_ERROR");
    if (code != nullptr && !request_is_app_code(span_text(code)))
        return output_error_usage("--app-code takes 1 to %d ASCII letters, digits, _ . and -",
                                  RESPONSE_APP_CODE_BYTES_MAX);
    return EXIT_COMPLETE;
}

static int read_answer(struct reply *reply)
{
    const struct ctl *ctl = reply->stream.ctl;
    const char *name = ctl_flag(ctl, FLAG_TYPE);
    reply->type = WEFT_STRING;
    reply->is_echo = ctl_flag(ctl, FLAG_ECHO) != NULL;
    reply->command = ctl_flag(ctl, FLAG_COMMAND);
    if (name != NULL && !values_parse_type(name, &reply->type))
        return output_error_usage("--type takes string, json, int64, double or binary, not '%s'",
                                  name);
    bool has_value = ctl->words_count > 1;
    if (read_error(reply) != EXIT_COMPLETE || read_options(reply) != EXIT_COMPLETE)
        return EXIT_USAGE;
    if (has_value + reply->is_echo + (reply->command != NULL) != 1)
        return output_error_usage("reply takes one of VALUE, --echo and --command CMD%s",
                                  has_value && ctl_has_bare_share(ctl) ? CTL_SHARE_HINT : "");
    if (!ctl_count(ctl, FLAG_JOBS, "--jobs", 1, JOBS_MAX, JOBS_MAX, &reply->jobs) ||
        !ctl_count(ctl, FLAG_QUEUE, "--queue", 0, QUEUE_MAX, 0, &reply->queue))
        return EXIT_USAGE;
    if (reply->command == NULL &&
        (ctl_flag(ctl, FLAG_JOBS) != NULL || ctl_flag(ctl, FLAG_QUEUE) != NULL))
        return output_error_usage("--jobs and --queue require --command");
    if (ctl_flag(ctl, FLAG_JOBS) != nullptr && ctl_flag(ctl, FLAG_QUEUE) == nullptr &&
        ctl_flag(ctl, FLAG_CONCURRENCY) == nullptr)
        reply->options.concurrency = (uint32_t)reply->jobs;
    if (!has_value)
        return EXIT_COMPLETE;
    const char *text = ctl->words[1];
    const char *errmsg =
        values_from_text(reply->type, text, strlen(text), &reply->value, &reply->memory);
    return errmsg == NULL
               ? EXIT_COMPLETE
               : output_error_usage("VALUE '%.40s' with --type %s: %s", text, name, errmsg);
}

static int open_and_serve(struct reply *reply)
{
    struct weft_options options;
    ctl_stream_options(&reply->stream, &options);
    reply->client = ctl_new_client(reply->stream.ctl, &options);
    if (reply->client == NULL)
        return ctl_report_no_client(reply->stream.ctl);
    if (reply->options.concurrency > 0)
        weft_watch_cancelled(reply->client, on_cancelled, reply);
    enum weft_error error = weft_serve(reply->client, reply->stream.ctl->words[0], &reply->options,
                                       on_request, reply_on_registered, reply);
    int code = error == WEFT_OK
                   ? serve_requests(reply)
                   : output_error_weft(
                         error, values_text(error == WEFT_INVALID_PATH ? CTL_PATH_RULE : ""), 0, 0);
    for (size_t i = 0; i < JOBS_MAX; i++) {
        if (reply->tasks[i].job.pid == 0)
            continue;
        job_clear(&reply->tasks[i].job);
        call_destroy(&reply->tasks[i].call);
    }
    while (reply->first != NULL) {
        struct call *call = reply->first;
        reply->first = call->next;
        call_destroy(&call);
    }
    weft_destroy(&reply->client);
    return code;
}

int cmd_handler_reply(struct ctl *ctl)
{
    struct reply *reply = calloc(1, sizeof *reply);
    if (reply == NULL)
        return output_error_report("INTERNAL", "out of memory");
    reply->stream = (struct stream){.ctl = ctl, .wanted = 1};
    reply->last = &reply->first;
    int code = read_answer(reply);
    if (code == EXIT_COMPLETE) {
        ctl_catch_both_signals();
        code = open_and_serve(reply);
    }
    free(reply->memory);
    free(reply);
    return code;
}
