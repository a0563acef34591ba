/* bytebuf.h - a growable byte buffer with a sticky error flag, for building responses.
 * Memory: one heap block, which bytebuf_reset keeps. */
#ifndef WEFT_DAEMON_BASE_BYTEBUF_H
#define WEFT_DAEMON_BASE_BYTEBUF_H

#include <stddef.h>

struct bytebuf {
    char *data;
    size_t capacity, bytes;
    bool has_failed; /* memory ran out, so the content is incomplete */
};

/* Empties the buffer. Call it before the first use of a zeroed one. */
void bytebuf_reset(struct bytebuf *buffer);
void bytebuf_clear(struct bytebuf *buffer);

/* Grows the capacity to at least `bytes`. Returns false without memory. */
bool bytebuf_reserve(struct bytebuf *buffer, size_t bytes);

void bytebuf_printf(struct bytebuf *buffer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void bytebuf_append(struct bytebuf *buffer, const void *bytes, size_t count);

#endif
