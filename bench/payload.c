#include "bench/payload.h"

#include <string.h>

/* run u64, sender u32, size u32, sequence u64, checksum u64, due at u64, filler. Both ends are this
 * program on this machine, so the machine's byte order will do. The filler is a fixed pattern:
 * making it must not cost what is to be measured. */

enum { AT_SENDER = 8, AT_SIZE = 12, AT_SEQUENCE = 16, AT_CHECKSUM = 24, AT_FROM = 32 };

static uint64_t word_at(const uint8_t *bytes)
{
    uint64_t word;
    memcpy(&word, bytes, sizeof word);
    return word;
}

/* Mixes one word into the sum. The step is bijective in both arguments, so one corrupted word
 * always changes the result. The rotation moves high bits down for the next multiplication to
 * spread. */
static inline uint64_t mix(uint64_t sum, uint64_t word)
{
    uint64_t product = (sum ^ word) * 0x9e3779b97f4a7c15u;
    return product << 29 | product >> 35;
}

/* Uses four independent lanes, so that the multiplications pipeline. */
static uint64_t checksum(const uint8_t *buffer, size_t bytes)
{
    const uint8_t *at = buffer + PAYLOAD_BYTES_MIN;
    size_t left = bytes - PAYLOAD_BYTES_MIN;
    uint64_t a = mix(1, word_at(buffer));
    uint64_t b = mix(2, word_at(buffer + 8));
    uint64_t c = mix(3, word_at(buffer + 16));
    uint64_t d = 4;
    for (; left >= 32; at += 32, left -= 32) {
        a = mix(a, word_at(at));
        b = mix(b, word_at(at + 8));
        c = mix(c, word_at(at + 16));
        d = mix(d, word_at(at + 24));
    }
    for (; left >= 8; at += 8, left -= 8)
        a = mix(a, word_at(at));
    for (; left > 0; at++, left--)
        a = mix(a, *at);
    return mix(mix(mix(a, b), c), d);
}

void payload_write(const struct payload *payload, void *buffer, size_t bytes)
{
    uint8_t *out = buffer;
    uint32_t size = (uint32_t)bytes;
    memset(out + PAYLOAD_BYTES_MIN, 0x5a, bytes - PAYLOAD_BYTES_MIN);
    memcpy(out, &payload->run, 8);
    memcpy(out + AT_SENDER, &payload->sender, 4);
    memcpy(out + AT_SIZE, &size, 4);
    memcpy(out + AT_SEQUENCE, &payload->sequence, 8);
    if (bytes >= PAYLOAD_TIMED_BYTES_MIN)
        memcpy(out + AT_FROM, &payload->from_ns, 8);
    uint64_t sum = checksum(out, bytes);
    memcpy(out + AT_CHECKSUM, &sum, 8);
}

bool payload_read(const void *buffer, size_t bytes, struct payload *payload)
{
    const uint8_t *in = buffer;
    uint32_t size;
    uint64_t sum;
    if (bytes < PAYLOAD_BYTES_MIN)
        return false;
    memcpy(&payload->run, in, 8);
    memcpy(&payload->sender, in + AT_SENDER, 4);
    memcpy(&size, in + AT_SIZE, 4);
    memcpy(&payload->sequence, in + AT_SEQUENCE, 8);
    memcpy(&sum, in + AT_CHECKSUM, 8);
    payload->from_ns = 0;
    if (bytes >= PAYLOAD_TIMED_BYTES_MIN)
        memcpy(&payload->from_ns, in + AT_FROM, 8);
    return size == bytes && sum == checksum(in, bytes);
}

/* ---- JSON ---- */

/* The leading ones give the numbers a fixed width. The filler extends the last string. */
static const char json_template[] =
    "{\"id\":1000000,\"n\":10000000000,\"t\":1000000000000000,\"sum\":\"0000";

static const struct digits {
    uint8_t at, count;
} json_sender = {7, 6}, json_sequence = {19, 10}, json_time = {35, 15}, json_sum = {58, 4};

static void write_digits(uint8_t *text, struct digits digits, uint64_t number)
{
    for (size_t i = digits.count; i > 0 && number > 0; number /= 10)
        text[digits.at + --i] = (uint8_t)('0' + number % 10);
}

static uint64_t read_digits(const uint8_t *text, struct digits digits)
{
    uint64_t number = 0;
    for (size_t i = 0; i < digits.count; i++)
        number = 10 * number + (uint8_t)(text[digits.at + i] - '0');
    return number;
}

static uint64_t json_checksum(uint64_t run, const uint8_t *text, size_t bytes)
{
    uint64_t sum = mix(run, word_at(text + json_sum.at - 8));
    for (size_t at = 0; at + 8 <= json_sum.at; at += 8)
        sum = mix(sum, word_at(text + at));
    for (size_t at = sizeof json_template - 1; at < bytes; at++)
        sum = mix(sum, text[at]);
    return sum % 10000;
}

void payload_write_json(const struct payload *payload, uint64_t start_ns, void *buffer,
                        size_t bytes)
{
    uint8_t *text = buffer;
    memset(text, 'x', bytes);
    memcpy(text, json_template, sizeof json_template - 1);
    text[bytes - 2] = '"';
    text[bytes - 1] = '}';
    write_digits(text, json_sender, payload->sender);
    write_digits(text, json_sequence, payload->sequence);
    write_digits(text, json_time, payload->from_ns > start_ns ? payload->from_ns - start_ns : 0);
    write_digits(text, json_sum, json_checksum(payload->run, text, bytes));
}

bool payload_read_json(const void *buffer, size_t bytes, uint64_t start_ns, struct payload *payload)
{
    if (bytes < PAYLOAD_JSON_BYTES_MIN)
        return false;
    payload->sender = (uint32_t)read_digits(buffer, json_sender);
    payload->sequence = read_digits(buffer, json_sequence);
    payload->from_ns = start_ns + read_digits(buffer, json_time);
    return read_digits(buffer, json_sum) == json_checksum(payload->run, buffer, bytes);
}
