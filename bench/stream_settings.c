/* stream_settings.c - parses the options that describe streams. */
#include "bench/stream_settings.h"

#include "bench/argument.h"
#include "client/weft_streams.h"

enum stream_key { KEY_PIECES = 0x300, KEY_WINDOW };

enum { PIECES_DEFAULT = 1000, PIECES_MAX = 100000000 };

static const struct argp_option options[] = {
    {nullptr, 0, nullptr, 0,
     "Options of stream, whose --size is that of a piece, and whose --timeout covers a stream:", 9},
    {"pieces", KEY_PIECES, "N", 0, "pieces of each stream (default 1000)", 0},
    {"window", KEY_WINDOW, "BYTES", 0,
     "how far a handler may run ahead of its caller: 1 to 4194304 (default 65536)", 0},
    {},
};

static error_t parse_option(int key, char *text, struct argp_state *state)
{
    struct bench_settings *settings = state->input;
    if (key == KEY_PIECES)
        settings->pieces = (uint32_t)argument_number(state, text, "--pieces", 1, PIECES_MAX);
    else if (key == KEY_WINDOW)
        settings->window_bytes =
            (uint32_t)argument_number(state, text, "--window", 1, WEFT_WINDOW_BYTES_MAX);
    else
        return ARGP_ERR_UNKNOWN;
    return 0;
}

const struct argp stream_settings_parser = {.options = options, .parser = parse_option};

const char *stream_settings_complete(struct bench_settings *settings)
{
    if (!bench_is(settings, "stream"))
        return settings->pieces > 0 || settings->window_bytes > 0
                   ? "--pieces and --window are options of stream"
                   : nullptr;
    if (settings->path != nullptr && settings->pieces > 0)
        return "--path calls your own handlers, which decide on their pieces: omit --pieces";
    if (settings->path == nullptr && settings->pieces == 0)
        settings->pieces = PIECES_DEFAULT;
    if (settings->window_bytes == 0)
        settings->window_bytes = WEFT_WINDOW_BYTES_DEFAULT;
    return nullptr;
}
