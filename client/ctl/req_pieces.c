/* req_pieces.c - the output of `weftctl req` for a streamed response. */
#include "client/ctl/req_pieces.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/ctl/req_error.h"
#include "client/ctl/values.h"

enum { BUFFERED_BYTES_MAX = 64 * 1024 }; /* the stream pauses at a pipe's usual capacity */

static void open_output(struct req_pieces *pieces)
{
    const struct output *output = &pieces->ctl->output;
    struct stat status;
    (void)signal(SIGPIPE, SIG_IGN);
    if ((output->format == OUTPUT_TABLE || output_is_json(output)) &&
        fstat(STDOUT_FILENO, &status) == 0 &&
        (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode)))
        pieces->file = open_memstream(&pieces->text, &pieces->bytes);
    if (pieces->file == nullptr)
        pieces->file = stdout;
}

static bool is_buffered(const struct req_pieces *pieces)
{
    return pieces->file != nullptr && pieces->file != stdout;
}

/* Cancels the stream, because its output is lost. error: an errno value. */
static void abandon(struct req_pieces *pieces, int error)
{
    if (!pieces->has_failed && error != EPIPE && !ferror(stdout)) /* main reports the last case */
        output_error_note("INTERNAL", "the stream is incomplete: cannot write its pieces: %s",
                          strerror(error));
    pieces->has_failed = true;
    (void)weft_cancel(pieces->ctl->client, pieces->stream);
}

/* Writes a line, and frees it. */
static void write_line(struct req_pieces *pieces, cJSON *line, bool has_headers)
{
    static const struct output_column columns[] = {
        {"index", "INDEX", nullptr, OUTPUT_NUMBER, false},
        {"type", "TYPE", nullptr, OUTPUT_TEXT, false},
        {"value", "VALUE", nullptr, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {OUTPUT_COLUMNS(columns)};
    struct ctl *ctl = pieces->ctl;
    if (has_headers && weft_received_headers(ctl->client).bytes > 0)
        values_add_headers(line, weft_received_headers(ctl->client));
    if (!(output_is_json(&ctl->output) ? values_write_json(pieces->file, line, true)
                                       : output_stream(&ctl->output, line, &view)))
        abandon(pieces, ENOMEM);
    cJSON_Delete(line);
}

void req_pieces_print(struct req_pieces *pieces, const struct weft_piece *piece)
{
    const struct ctl *ctl = pieces->ctl;
    pieces->stream = piece->stream;
    if (pieces->file == nullptr)
        open_output(pieces);
    if (ctl->output.format == OUTPUT_TABLE) {
        values_print(pieces->file, &piece->value, ctl->output.is_raw);
    } else {
        cJSON *line = cJSON_CreateObject();
        cJSON_AddNumberToObject(line, "index", (double)piece->index);
        values_add(line, &piece->value);
        write_line(pieces, line, piece->index == 0);
    }
    if (is_buffered(pieces) && ftell(pieces->file) >= BUFFERED_BYTES_MAX)
        (void)weft_stream_pause(ctl->client, piece->stream);
}

/* Writes buffered output while the pipe has room. Once it has all, the stream continues. */
static void write_buffered(struct req_pieces *pieces, int timeout_ms)
{
    struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};
    while (pieces->written < pieces->bytes) {
        size_t bytes = pieces->bytes - pieces->written;
        if (poll(&out, 1, timeout_ms) == 0)
            return;
        /* A pipe that polls as writable takes PIPE_BUF bytes without blocking. */
        ssize_t written = write(STDOUT_FILENO, pieces->text + pieces->written,
                                bytes < PIPE_BUF ? bytes : PIPE_BUF);
        if (written < 0 && errno != EINTR && errno != EAGAIN) {
            abandon(pieces, errno);
            return;
        }
        pieces->written += written > 0 ? (size_t)written : 0;
    }
    if (fseek(pieces->file, 0, SEEK_SET) != 0)
        abandon(pieces, errno);
    pieces->bytes = pieces->written = 0;
    (void)weft_stream_resume(pieces->ctl->client, pieces->stream);
}

/* Writes what has been printed. timeout_ms: how long to wait for room in a pipe; -1: forever. */
static void flush_output(struct req_pieces *pieces, int timeout_ms)
{
    if (pieces->file == nullptr || pieces->has_failed)
        return;
    if (fflush(pieces->file) != 0 || ferror(pieces->file))
        abandon(pieces, errno);
    else if (is_buffered(pieces))
        write_buffered(pieces, timeout_ms);
}

int req_pieces_end(struct req_pieces *pieces, const struct weft_stream_result *result)
{
    if (pieces->has_failed)
        return EXIT_ERROR;
    if (pieces->file == nullptr)
        open_output(pieces);
    if (output_is_json(&pieces->ctl->output)) {
        cJSON *line = cJSON_CreateObject();
        cJSON_AddBoolToObject(line, "end", true);
        cJSON_AddStringToObject(line, "outcome", weft_error_name(result->outcome));
        cJSON_AddBoolToObject(line, "incomplete", result->is_incomplete);
        cJSON_AddNumberToObject(line, "pieces", (double)result->pieces);
        cJSON_AddNumberToObject(line, "took_us", (double)result->took_us);
        values_add_text(line, "message", result->message);
        req_error_add_app_code(line, pieces->ctl->client);
        write_line(pieces, line, true);
    }
    flush_output(pieces, -1); /* the node has nothing more to send, and the error comes last */
    if (result->outcome == WEFT_OK)
        return EXIT_COMPLETE;
    return req_error_report(pieces->ctl->client, result->outcome, result->message);
}

bool req_pieces_follow(struct req_pieces *pieces, const bool *is_over)
{
    struct weft_client *client = pieces->ctl->client;
    while (!*is_over) {
        /* An ordinary request runs to its end even without a reader, so only a stream is watched.
         * poll reports a closed pipe whatever the events. */
        bool is_watched = pieces->file != nullptr && !pieces->has_failed;
        struct pollfd ready[] = {
            {.fd = weft_fd(client), .events = POLLIN},
            {.fd = is_watched ? STDOUT_FILENO : -1,
             .events = pieces->written < pieces->bytes ? POLLOUT : 0},
        };
        if (poll(ready, 2, -1) > 0 && (ready[1].revents & (POLLERR | POLLHUP | POLLNVAL)) != 0)
            abandon(pieces, (ready[1].revents & POLLNVAL) != 0 ? EBADF : EPIPE);
        (void)weft_progress(client);
        flush_output(pieces, 0);
    }
    return !pieces->has_failed;
}

void req_pieces_clear(struct req_pieces *pieces)
{
    if (is_buffered(pieces))
        (void)fclose(pieces->file);
    free(pieces->text);
}
