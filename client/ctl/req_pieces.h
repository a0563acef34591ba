/* req_pieces.h - prints the pieces of a streamed response as they arrive.
 *
 * Output for a pipe is buffered and written only while the pipe has room, and the stream pauses
 * meanwhile. A blocking write would stop the client, which its node would take for dead.
 * Memory: the caller owns the struct; req_pieces_clear frees its buffer. */
#ifndef WEFT_CLIENT_CTL_REQ_PIECES_H
#define WEFT_CLIENT_CTL_REQ_PIECES_H

#include <stdio.h>

#include "client/ctl/ctl.h"
#include "client/weft_streams.h"

/* Zero all but `ctl`. */
struct req_pieces {
    struct ctl *ctl;
    uint64_t stream;
    FILE *file; /* stdout, or one in memory that fills `text`; NULL before the first piece */
    char *text;
    size_t bytes, written;
    bool has_failed; /* the output could not be written, so the stream was cancelled */
};

/* Prints a piece. Call it in the stream's callback. */
void req_pieces_print(struct req_pieces *pieces, const struct weft_piece *piece);

/* Prints the end of the stream, and its error. Call it in the stream's callback. Returns the exit
 * code. */
int req_pieces_end(struct req_pieces *pieces, const struct weft_stream_result *result);

/* Runs the client until *is_over is set and all output is written. Returns false if it could not
 * be written. */
bool req_pieces_follow(struct req_pieces *pieces, const bool *is_over);

void req_pieces_clear(struct req_pieces *pieces);

#endif
