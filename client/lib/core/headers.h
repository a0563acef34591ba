/* headers.h - validates and encodes the headers of emitted messages, requests and responses. */
#ifndef WEFT_CLIENT_LIB_CORE_HEADERS_H
#define WEFT_CLIENT_LIB_CORE_HEADERS_H

#include "client/weft_emit.h"
#include "proto/span.h"

/* The encoded headers of a request or response. Free it with headers_clear. */
struct header_block {
    struct span groups; /* of struct emit_header, in `small` or `memory` */
    uint8_t *memory;
    uint8_t small[256]; /* holds a trace context without an allocation */
};

/* Validates the texts of headers, and sets *bytes to their encoded size. Returns WEFT_OK, or
 * WEFT_INVALID_ARGUMENT with the last error set. */
enum weft_error headers_measure(const struct weft_client *client, const struct weft_header *headers,
                                size_t count, size_t *bytes);

/* Encodes headers into as many bytes as headers_measure has reported, and returns these. */
struct span headers_write(const struct weft_header *headers, size_t count, uint8_t *to,
                          size_t bytes);

/* Encodes the headers of a request or response. Returns WEFT_OK, WEFT_OVERLOADED without memory, or
 * WEFT_INVALID_ARGUMENT with the last error set. After an error there is nothing to free. */
enum weft_error headers_encode(const struct weft_client *client, struct header_block *block,
                               const struct weft_header *headers, size_t count);

void headers_clear(struct header_block *block);

#endif
