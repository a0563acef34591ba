/* span.h - non-owning byte slices, and session ids.
 * Memory: a function that returns a span documents the lifetime of its bytes. */
#ifndef WEFT_PROTO_SPAN_H
#define WEFT_PROTO_SPAN_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct span {
    const uint8_t *data; /* may be NULL only when bytes is 0 */
    size_t bytes;
};

/* A session's id, unique across nodes and restarts. All zero means none. */
struct session_id {
    uint64_t instance; /* of the node that created the session: a hint to its owner */
    uint64_t serial;   /* unpredictable, never repeated by that instance */
};

static inline struct span span_of(const void *data, size_t bytes)
{
    return (struct span){.data = data, .bytes = bytes};
}

/* Returns the characters of a C string, without its NUL. The string must outlive the span. */
static inline struct span span_text(const char *text)
{
    return span_of(text, text == NULL ? 0 : strlen(text));
}

static inline bool span_equal(struct span a, struct span b)
{
    return a.bytes == b.bytes && (a.bytes == 0 || memcmp(a.data, b.data, a.bytes) == 0);
}

/* Compares lexicographically like memcmp; a prefix sorts first. */
static inline int span_compare(struct span a, struct span b)
{
    size_t shorter = a.bytes < b.bytes ? a.bytes : b.bytes;
    int order = shorter == 0 ? 0 : memcmp(a.data, b.data, shorter);
    return order != 0 ? order : (a.bytes > b.bytes) - (a.bytes < b.bytes);
}

/* Consumes and returns the part of *rest before the first separator, or all of it. */
static inline struct span span_split(struct span *rest, uint8_t separator)
{
    const uint8_t *found = rest->bytes == 0 ? NULL : memchr(rest->data, separator, rest->bytes);
    size_t bytes = found == NULL ? rest->bytes : (size_t)(found - rest->data);
    struct span part = span_of(rest->data, bytes);
    size_t taken = found == NULL ? bytes : bytes + 1;
    *rest = span_of(rest->data + taken, rest->bytes - taken);
    return part;
}

/* Returns whether the byte is a space, tab, CR or LF. */
static inline bool byte_is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

/* Searches sorted spans for the key. *index is its position, or where it would be inserted. */
bool span_search(const struct span *sorted, size_t count, struct span key, size_t *index);

/* Inserts the key into sorted spans, unless it is there. Returns false if the array is full. */
bool span_insert(struct span *sorted, size_t *count, size_t count_max, struct span key);

/* Returns the text without blanks at both ends. */
struct span span_trimmed(struct span text);

/* Returns at most the first `bytes_max` bytes of the text, without splitting a UTF-8 character. */
struct span span_truncated(struct span text, size_t bytes_max);

/* Returns the bytes of the first character; 0 if there is none, or it is NUL or invalid UTF-8. */
size_t span_character_bytes(struct span text);

/* Returns whether the bytes are well-formed UTF-8 without NUL. An empty span is. O(bytes). */
bool span_is_text(struct span text);

/* Parses at most 16 lower-case hexadecimal digits. Returns false if there is any other byte. */
bool span_parse_hex(struct span text, uint64_t *number);

static inline bool session_id_equal(struct session_id a, struct session_id b)
{
    return a.instance == b.instance && a.serial == b.serial;
}

static inline bool session_id_is_none(struct session_id id)
{
    return id.instance == 0 && id.serial == 0;
}

#endif
