#include "client/ctl/cmd_req.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/cmd_emit.h"
#include "client/ctl/coverage.h"
#include "client/ctl/ctl.h"
#include "client/ctl/req_error.h"
#include "client/ctl/req_pieces.h"
#include "client/ctl/values.h"
#include "client/weft_requests.h"
#include "proto/emit.h"
#include "proto/request.h"

const struct argp_option cmd_req_options[] = {
    {"to", FLAG_TO, "ID", 0, "send it to this session, which serves exactly that path", 0},
    {"filter", 'f', "F", 0, "send it to every matching session in the cluster", 0},
    {"type", FLAG_TYPE, "TYPE", 0, "type of VALUE: string (default), json, int64, double, binary",
     0},
    {"wait", FLAG_WAIT, "TIME", 0, "how long to retry while there is no handler", 0},
    {"total-timeout", FLAG_TOTAL_TIMEOUT, "TIME", 0,
     "limit of a whole streamed response (default: none); --timeout covers each gap", 0},
    {"idempotent", FLAG_IDEMPOTENT, NULL, 0,
     "safe to execute twice: retry if the handler's node is lost", 0},
    {"affinity", FLAG_AFFINITY, "KEY", 0, "requests with the same KEY reach the same handler", 0},
    {"header", 'H', "NAME=VALUE", 0, "add a header; may be repeated", 0},
    {0},
};

enum { RETRY_PAUSE_MS = 20 }; /* between two attempts of --wait */

struct req {
    struct input value;
    uint64_t wait_ms, total_ms;
    struct weft_call_options options;
    struct weft_header headers[CTL_REPEATED_MAX];
};

/* One attempt of a request to a path or a session. */
struct req_attempt {
    struct req_pieces pieces;
    uint64_t retry_until_ms;
    struct weft_value value; /* of an ordinary response; its type is 0 until that has come */
    void *memory;            /* of the value */
    bool is_over, is_unserved;
    int code;
};

/* A request to a filter, while its lines come. */
struct req_stream {
    struct ctl *ctl;
    bool is_over;
    int code;
};

int cmd_req_read_headers(const struct ctl *ctl, struct weft_header *headers)
{
    size_t bytes = 0;
    int code = cmd_emit_read_headers(ctl, headers);
    for (size_t i = 0; code == EXIT_COMPLETE && i < ctl->repeated_count; i++) {
        const struct emit_header header = {span_of(headers[i].name.data, headers[i].name.bytes),
                                           span_of(headers[i].value.data, headers[i].value.bytes)};
        bytes += 4 + schema_measure(&emit_header_schema, &header);
        if (!span_is_text(header.name) || !span_is_text(header.value))
            return output_error_usage("--header is not valid UTF-8");
        if (request_is_reserved_header(header.name))
            return output_error_usage(
                "--header %.*s: names that begin with : or weft- are reserved",
                (int)header.name.bytes, headers[i].name.data);
        if (bytes > REQUEST_HEADERS_BYTES_MAX)
            return output_error_usage("--header: the headers exceed %d KiB",
                                      REQUEST_HEADERS_BYTES_MAX / 1024);
    }
    return code;
}

static int check_affinity(const struct ctl *ctl)
{
    struct span key = span_text(ctl_flag(ctl, FLAG_AFFINITY));
    if (key.bytes > 0 && (ctl_flag(ctl, FLAG_TO) != NULL || ctl_flag(ctl, FLAG_FILTER) != NULL))
        return output_error_usage(
            "--affinity chooses a path's handler, so it can't be used with --to or --filter");
    if (key.bytes > REQUEST_AFFINITY_BYTES_MAX || !span_is_text(key))
        return output_error_usage("--affinity takes at most %d bytes of UTF-8",
                                  REQUEST_AFFINITY_BYTES_MAX);
    return EXIT_COMPLETE;
}

static int read_total_timeout(const struct ctl *ctl, uint64_t *total_ms)
{
    const char *text = ctl_flag(ctl, FLAG_TOTAL_TIMEOUT);
    if (text == nullptr)
        return EXIT_COMPLETE;
    if (ctl_flag(ctl, FLAG_FILTER) != nullptr)
        return output_error_usage(
            "--total-timeout limits a streamed response, so it can't be used with --filter");
    if (!values_parse_duration(text, total_ms) || *total_ms == 0 || *total_ms > UINT32_MAX)
        return output_error_usage(
            "--total-timeout takes a time from 1ms to 49 days, such as 30s or 5m, not '%s'", text);
    return EXIT_COMPLETE;
}

static int read_request(const struct ctl *ctl, struct req *request)
{
    const char *wait = ctl_flag(ctl, FLAG_WAIT), *to = ctl_flag(ctl, FLAG_TO);
    request->options = (struct weft_call_options){
        .timeout_ms = ctl->timeout_ms,
        .is_idempotent = ctl_flag(ctl, FLAG_IDEMPOTENT) != NULL,
        .affinity = ctl_flag(ctl, FLAG_AFFINITY),
        .headers = request->headers,
        .headers_count = ctl->repeated_count,
    };
    if (to != NULL && !weft_session_id_parse(to, &request->options.to))
        return output_error_usage("--to takes a session ID, as shown by `session ls`, not '%s'",
                                  to);
    if (to != NULL && ctl_flag(ctl, FLAG_FILTER) != NULL)
        return output_error_usage("req takes one of --to and --filter");
    if (ctl->output.is_raw && ctl->output.format != OUTPUT_CSV &&
        ctl_flag(ctl, FLAG_FILTER) != NULL)
        return output_error_usage(
            "--raw writes a single response, so it can't be used with --filter");
    if (wait != NULL && !values_parse_duration(wait, &request->wait_ms))
        return output_error_usage("--wait takes a time such as 500ms, 10s or 5m, not '%s'", wait);
    if (check_affinity(ctl) != EXIT_COMPLETE ||
        read_total_timeout(ctl, &request->total_ms) != EXIT_COMPLETE ||
        cmd_req_read_headers(ctl, request->headers) != EXIT_COMPLETE)
        return EXIT_USAGE;
    return values_input_read(ctl, 1, &request->value);
}

static const struct weft_value *value_of(const struct req *request)
{
    return request->value.is_present ? &request->value.value : NULL;
}

/* Returns the response's text, or the error's generic message. */
static struct weft_text response_message(const struct weft_response *response)
{
    if (response->message.bytes > 0 || response->outcome == WEFT_OK)
        return response->message;
    if (response->outcome == WEFT_LIMIT_REACHED) /* found by the library, before it was sent */
        return values_text("the VALUE exceeds the node's size limit");
    if (response->outcome == WEFT_INVALID_PATH)
        return values_text(CTL_PATH_RULE);
    return values_text(weft_error_sentence(response->outcome));
}

/* Adds the headers of the response or part just received, if it has any. */
static void add_headers(cJSON *object, const struct weft_client *client)
{
    if (weft_received_headers(client).bytes > 0)
        values_add_headers(object, weft_received_headers(client));
}

static bool write_document(const struct ctl *ctl, const struct weft_response *response)
{
    static const struct output_column columns[] = {
        {"outcome", "OUTCOME", NULL, OUTPUT_STATE, false},
        {"type", "TYPE", NULL, OUTPUT_TEXT, false},
        {"value", "VALUE", NULL, OUTPUT_TEXT, false},
        {"took_us", "TOOK", NULL, OUTPUT_US, false},
        {"message", "MESSAGE", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {OUTPUT_COLUMNS(columns)};
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "outcome", weft_error_name(response->outcome));
    if (response->outcome == WEFT_OK)
        values_add(document, &response->value);
    cJSON_AddNumberToObject(document, "took_us", (double)response->took_us);
    values_add_text(document, "message", response_message(response));
    req_error_add_app_code(document, ctl->client);
    add_headers(document, ctl->client);
    bool is_written = output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    return is_written;
}

static int show_response(const struct ctl *ctl, const struct weft_response *response)
{
    bool is_ok = response->outcome == WEFT_OK;
    if (ctl->output.format != OUTPUT_TABLE) {
        if (!write_document(ctl, response))
            return output_error_report("INTERNAL", "out of memory");
    } else if (is_ok) {
        values_print(stdout, &response->value, ctl->output.is_raw);
    }
    if (is_ok)
        return EXIT_COMPLETE;
    return req_error_report(ctl->client, response->outcome, response_message(response));
}

/* Prints a piece, but keeps an ordinary response for the end, which completes its document. */
static void on_piece(struct weft_client *, const struct weft_piece *piece, void *user)
{
    struct req_attempt *attempt = user;
    if (!piece->is_plain) {
        req_pieces_print(&attempt->pieces, piece);
        return;
    }
    attempt->value = piece->value;
    attempt->value.data = attempt->memory = malloc(piece->value.bytes + 1);
    if (attempt->memory != nullptr && piece->value.bytes > 0)
        memcpy(attempt->memory, piece->value.data, piece->value.bytes);
}

static void on_stream_end(struct weft_client *, const struct weft_stream_result *result, void *user)
{
    struct req_attempt *attempt = user;
    bool is_plain = attempt->value.type != 0;
    bool may_come = result->outcome == WEFT_NO_HANDLER || result->outcome == WEFT_OFFLINE ||
                    result->outcome == WEFT_CLUSTER_ROUTING;
    const struct weft_response response = {.outcome = result->outcome,
                                           .value = attempt->value,
                                           .message = result->message,
                                           .took_us = result->took_us};
    attempt->is_over = true;
    if (may_come && ctl_now_ms() + RETRY_PAUSE_MS <= attempt->retry_until_ms)
        attempt->is_unserved = true;
    else if (result->is_incomplete || (result->outcome == WEFT_OK && !is_plain))
        attempt->code = req_pieces_end(&attempt->pieces, result);
    else if (is_plain && attempt->memory == nullptr)
        attempt->code = output_error_report("INTERNAL", "out of memory");
    else
        attempt->code = show_response(attempt->pieces.ctl, &response);
}

static void run_attempt(struct req_attempt *attempt, const struct req *request)
{
    const struct ctl *ctl = attempt->pieces.ctl;
    const struct weft_stream_options options = {.call = request->options,
                                                .total_timeout_ms = (uint32_t)request->total_ms};
    struct weft_response refusal = {.outcome = weft_stream(ctl->client, ctl->words[0],
                                                           value_of(request), &options, on_piece,
                                                           on_stream_end, attempt, nullptr)};
    if (refusal.outcome == WEFT_INVALID_ARGUMENT || refusal.outcome == WEFT_INVALID_PATH)
        refusal.message = values_text(weft_last_mistake(ctl->client));
    if (refusal.outcome != WEFT_OK)
        attempt->code = show_response(ctl, &refusal);
    else if (!req_pieces_follow(&attempt->pieces, &attempt->is_over))
        attempt->code = EXIT_ERROR;
    req_pieces_clear(&attempt->pieces);
    free(attempt->memory);
}

/* Sends the request, retrying until there is a handler or --wait expires, and prints the response.
 * Returns the exit code. */
static int send_request(struct ctl *ctl, const struct req *request, uint64_t end_ms)
{
    for (;;) {
        struct req_attempt attempt = {.pieces.ctl = ctl, .retry_until_ms = end_ms};
        run_attempt(&attempt, request);
        if (!attempt.is_unserved)
            return attempt.code;
        uint64_t now_ms = ctl_now_ms();
        for (uint64_t next_ms = now_ms + RETRY_PAUSE_MS; now_ms < next_ms; now_ms = ctl_now_ms())
            (void)weft_run(ctl->client, (int)(next_ms - now_ms));
    }
}

/* ---- to all that match ---- */

static const struct output_column part_columns[] = {
    {"session", "SESSION", NULL, OUTPUT_TEXT, false},
    {"outcome", "OUTCOME", NULL, OUTPUT_STATE, false},
    {"type", "TYPE", NULL, OUTPUT_TEXT, true},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},
    {"message", "MESSAGE", NULL, OUTPUT_TEXT, false},
};
static const struct output_view part_view = {
    OUTPUT_COLUMNS(part_columns),
};

/* Tables also show who answered. Scripts rely on the columns of CSV, so those stay as they are. */
static const struct output_column named_part_columns[] = {
    {"session", "SESSION", NULL, OUTPUT_TEXT, false},
    {"outcome", "OUTCOME", NULL, OUTPUT_STATE, false},
    {"type", "TYPE", NULL, OUTPUT_TEXT, true},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},
    {"name", "NAME", NULL, OUTPUT_TEXT, false},
    {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
    {"app_code", "APP_CODE", NULL, OUTPUT_TEXT, true},
    {"message", "MESSAGE", NULL, OUTPUT_TEXT, false},
};
static const struct output_view named_part_view = {
    OUTPUT_COLUMNS(named_part_columns),
};

static void on_part(struct weft_client *client, const struct weft_part *part, void *user)
{
    struct req_stream *stream = user;
    char id[WEFT_SESSION_ID_BYTES];
    cJSON *line = cJSON_CreateObject();
    cJSON_AddStringToObject(line, "session", weft_session_id_format(part->session, id));
    cJSON_AddStringToObject(line, "outcome", weft_error_name(part->outcome));
    if (part->outcome == WEFT_OK)
        values_add(line, &part->value);
    values_add_text(line, "message", part->message);
    req_error_add_app_code(line, client);
    if (weft_part_name(client).bytes > 0)
        values_add_text(line, "name", weft_part_name(client));
    if (weft_part_principal(client).bytes > 0)
        values_add_text(line, "principal", weft_part_principal(client));
    add_headers(line, client);
    (void)output_stream(&stream->ctl->output, line,
                        stream->ctl->output.format == OUTPUT_CSV ? &part_view : &named_part_view);
    cJSON_Delete(line);
}

/* Notes on stderr why a node's sessions did not all answer. */
static void node_note(const struct weft_node_answer *answer)
{
    if (answer->error == WEFT_CLUSTER_ROUTING && answer->instance == 0)
        coverage_report_missed(answer);
    else if (answer->matched == 0 && answer->text.bytes > 0) /* it has not counted its sessions */
        output_error_note("PARTIAL", "%.*s: %s: %.*s", (int)answer->node.bytes, answer->node.data,
                          weft_error_name(answer->error), (int)answer->text.bytes,
                          answer->text.data);
    else
        output_error_note("PARTIAL", "%.*s: %s: of %u sessions there, %u did not respond",
                          (int)answer->node.bytes, answer->node.data,
                          weft_error_name(answer->error), answer->matched, answer->failed);
}

static void write_end(const struct req_stream *stream, const struct weft_end *end)
{
    struct weft_result reached = {
        .nodes_asked = end->nodes_asked,
        .nodes_answered = end->nodes_answered,
        .is_complete = end->nodes_asked == end->nodes_answered,
        .nodes = end->nodes,
    };
    struct weft_node_answer answer = {0};
    cJSON *line = cJSON_CreateObject(), *nodes = cJSON_CreateArray();
    cJSON_AddBoolToObject(line, "end", true);
    cJSON_AddStringToObject(line, "outcome", weft_error_name(end->outcome));
    cJSON_AddNumberToObject(line, "sent", end->sent);
    cJSON_AddNumberToObject(line, "answered", end->answered);
    cJSON_AddNumberToObject(line, "took_us", (double)end->took_us);
    while (coverage_next(&reached, &answer)) {
        cJSON *node = coverage_add_node(nodes, &answer);
        cJSON_AddNumberToObject(node, "sent", answer.matched);
        cJSON_AddNumberToObject(node, "answered", answer.applied);
        cJSON_AddNumberToObject(node, "failed", answer.failed);
    }
    coverage_add(line, &reached, nodes);
    coverage_report_unreached(stream->ctl, line);
    if (output_is_json(&stream->ctl->output))
        (void)output_stream(&stream->ctl->output, line, &part_view);
    cJSON_Delete(line);
}

static void on_end(struct weft_client *client, const struct weft_end *end, void *user)
{
    struct req_stream *stream = user;
    struct weft_rows nodes = end->nodes;
    struct weft_node_answer answer;
    (void)client;
    stream->is_over = true;
    if (end->nodes_asked == 0) { /* it was refused, or ended by the library */
        stream->code = output_error_weft(end->outcome, end->message, end->line, end->column);
        return;
    }
    write_end(stream, end);
    if (end->sent == 0 && end->outcome == WEFT_OK && !output_is_json(&stream->ctl->output))
        output_error_note("NO_SUCH_SESSION", "no session matches, on %u of %u nodes",
                          end->nodes_answered, end->nodes_asked);
    while (weft_next_node(&nodes, &answer))
        if (answer.error != WEFT_OK)
            node_note(&answer);
    stream->code = end->outcome != WEFT_OK ? EXIT_PARTIAL
                   : end->sent == 0        ? EXIT_NOTHING
                                           : EXIT_COMPLETE;
}

static int send_to_filter(struct ctl *ctl, const struct req *request, const char *filter)
{
    static const struct weft_matching_calls calls = {.part = on_part, .end = on_end};
    struct req_stream stream = {.ctl = ctl};
    if (filter[0] == '\0') /* the library would report an invalid argument */
        return output_error_weft(WEFT_INVALID_FILTER, values_text(""), 0, 0);
    enum weft_error error =
        weft_request_matching_with(ctl->client, filter, ctl->words[0], value_of(request),
                                   &request->options, &calls, &stream, NULL);
    if (error != WEFT_OK)
        return output_error_weft(
            error, values_text(error == WEFT_INVALID_PATH ? CTL_PATH_RULE : ""), 0, 0);
    while (!stream.is_over)
        (void)weft_run(ctl->client, -1);
    return stream.code;
}

int cmd_req_run(struct ctl *ctl)
{
    struct req request = {.wait_ms = 0};
    uint64_t started_ms = ctl_now_ms();
    int code = read_request(ctl, &request);
    if (code == EXIT_COMPLETE) {
        ctl->keeps_dialing = request.wait_ms > 0; /* the node may start as late as the handler */
        code = ctl_connect(ctl);
    }
    const char *filter = ctl_flag(ctl, FLAG_FILTER);
    if (code == EXIT_COMPLETE)
        code = filter == NULL ? send_request(ctl, &request, started_ms + request.wait_ms)
                              : send_to_filter(ctl, &request, filter);
    values_input_clear(&request.value);
    return code;
}
