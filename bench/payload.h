/* payload.h - encodes and decodes benchmark payloads: run, sender, sequence, size and checksum.
 * They let a receiver detect lost, duplicated, reordered and corrupted values. */
#ifndef WEFT_BENCH_PAYLOAD_H
#define WEFT_BENCH_PAYLOAD_H

#include <stddef.h>
#include <stdint.h>

enum { PAYLOAD_BYTES_MIN = 32, PAYLOAD_TIMED_BYTES_MIN = 40, PAYLOAD_JSON_BYTES_MIN = 64 };
enum { PAYLOAD_BYTES_MAX = 1000000 };

struct payload {
    uint64_t run;      /* the seed; distinguishes runs */
    uint32_t sender;   /* number of the caller */
    uint64_t sequence; /* of that caller, from 1 */
    uint64_t from_ns;  /* when it was due; only in payloads of at least PAYLOAD_TIMED_BYTES_MIN */
};

/* Fills the buffer (at least PAYLOAD_BYTES_MIN bytes) with the payload, filler and checksum. */
void payload_write(const struct payload *payload, void *buffer, size_t bytes);

/* Reads a payload. Returns false if anything in it was changed. */
bool payload_read(const void *buffer, size_t bytes, struct payload *payload);

/* The same as a JSON object of at least PAYLOAD_JSON_BYTES_MIN bytes. It has no space for the run
 * or an absolute time, so the reader sets payload->run, and both give the time of the start. */
void payload_write_json(const struct payload *payload, uint64_t start_ns, void *buffer,
                        size_t bytes);
bool payload_read_json(const void *buffer, size_t bytes, uint64_t start_ns,
                       struct payload *payload);

#endif
