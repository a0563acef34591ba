#include "daemon/mqtt/mqtt_message.h"

#include "daemon/mqtt/mqtt_topic.h"
#include "proto/request.h"
#include "proto/value.h"
#include "proto/word.h"

#include <ctype.h>
#include <float.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static const struct reserved_header {
    const char *name;
    uint8_t id;
} reserved_headers[] = {
    {":text", MQTT_PAYLOAD_FORMAT},
    {":type", MQTT_CONTENT_TYPE},
    {MQTT_MESSAGE_REPLY, MQTT_RESPONSE_TOPIC},
    {MQTT_MESSAGE_CORRELATION, MQTT_CORRELATION_DATA},
};

enum { RESERVED_HEADERS = sizeof(reserved_headers) / sizeof(reserved_headers[0]) };

/* ---- from a client ---- */

/* Returns whether JSON can begin with this byte, which rules out most other text at once. */
static bool may_begin_json(uint8_t byte)
{
    return byte == '{' || (byte >= '0' && byte <= '9') || byte == '[' || byte == '"' ||
           byte == '-' || byte == 't' || byte == 'f' || byte == 'n' || byte_is_blank(byte);
}

static uint8_t detect_type(struct span payload)
{
    if (payload.bytes > 0 && may_begin_json(payload.data[0]) &&
        value_validate(VALUE_JSON, payload) == NULL)
        return VALUE_JSON;
    return span_is_text(payload) ? VALUE_STRING : VALUE_BINARY;
}

static bool is_text_word(struct span word)
{
    static const char *const words[] = {"text",  "string",     "utf",       "utf8", "json",
                                        "jsonl", "ndjson",     "xml",       "yaml", "toml",
                                        "csv",   "javascript", "urlencoded"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (strlen(words[i]) == word.bytes &&
            strncasecmp(words[i], (const char *)word.data, word.bytes) == 0)
            return true;
    }
    return false;
}

/* Returns whether a Content Type names a text format. MQTT does not require a MIME type, and
 * devices also send `JSON` or `utf-8`, so this looks at the first and the last word before any
 * parameters. */
static bool is_text_type(struct span type)
{
    size_t end = 0, first = 0;
    while (end < type.bytes && type.data[end] != ';')
        end++;
    while (end > 0 && byte_is_blank(type.data[end - 1]))
        end--;
    size_t last = end;
    while (first < end && isalnum(type.data[first]))
        first++;
    while (last > 0 && isalnum(type.data[last - 1]))
        last--;
    return end == 0 || is_text_word(span_of(type.data, first)) ||
           is_text_word(span_of(type.data + last, end - last));
}

static bool is_declared_binary(const struct mqtt_publish *publish, struct span type,
                               enum mqtt_payloads payloads)
{
    return span_equal(type, span_text("application/octet-stream")) ||
           (payloads == MQTT_PAYLOADS_CONTENT_TYPE && !is_text_type(type) &&
            mqtt_packet_number(&publish->properties, MQTT_PAYLOAD_FORMAT, 0) == 0);
}

/* Returns the header's name; NULL if the property is not a reserved header. */
static const char *reserved_name(uint8_t id)
{
    for (size_t i = 0; i < RESERVED_HEADERS; i++) {
        if (reserved_headers[i].id == id)
            return reserved_headers[i].name;
    }
    return NULL;
}

/* Appends the header of a property, if it has one.
 *   spare  has space for the property's name and one more byte */
static enum mqtt_reason put_header(const struct mqtt_property *property, uint8_t *spare,
                                   struct writer *writer)
{
    struct mqtt_topic_buffer buffer;
    const char *name = reserved_name(property->id);
    struct emit_header header = {.name = name != NULL ? span_text(name) : property->name,
                                 .value = property->value};
    if (name == NULL && property->id != MQTT_USER_PROPERTY)
        return MQTT_SUCCESS;
    if (property->id == MQTT_PAYLOAD_FORMAT) {
        header.value = span_text(property->number == 0 ? "0" : "1");
    } else if (property->id == MQTT_RESPONSE_TOPIC) {
        enum mqtt_topic_result result = mqtt_topic_to_path(property->value, &buffer, &header.value);
        if (result != MQTT_TOPIC_OK)
            return result == MQTT_TOPIC_INVALID ? MQTT_PROTOCOL_ERROR : MQTT_TOPIC_NAME_INVALID;
    } else if (name == NULL && header.name.bytes > 0 && header.name.data[0] == ':') {
        spare[0] = ':';
        memcpy(spare + 1, header.name.data, header.name.bytes);
        header.name = span_of(spare, header.name.bytes + 1);
    }
    if (header.name.bytes + header.value.bytes <= writer->left)
        schema_group_encode(&emit_header_schema, &header, writer);
    else
        writer->is_bad = true;
    return MQTT_SUCCESS;
}

static uint64_t clamp_ttl_ms(uint32_t expiry_s)
{
    uint64_t ttl_ms = UINT64_C(1000) * expiry_s;
    if (ttl_ms < EMIT_TTL_MS_MIN)
        return EMIT_TTL_MS_MIN;
    return ttl_ms < EMIT_TTL_MS_MAX ? ttl_ms : EMIT_TTL_MS_MAX;
}

static __attribute__((noinline)) enum mqtt_reason
read_properties(const struct mqtt_publish *publish, enum mqtt_payloads payloads,
                struct bytebuf *scratch, struct emit *emit, bool *is_binary)
{
    size_t bytes_max = publish->retain ? EMIT_RETAINED_HEADERS_BYTES_MAX : EMIT_HEADERS_BYTES_MAX;
    struct span rest = publish->properties.encoded;
    struct mqtt_property property;
    struct writer writer;
    if (!bytebuf_reserve(scratch, bytes_max + UINT16_MAX + 1))
        return MQTT_QUOTA_EXCEEDED;
    writer_init(&writer, scratch->data, bytes_max);
    while (mqtt_packet_next_property(&rest, &property)) {
        enum mqtt_reason reason =
            put_header(&property, (uint8_t *)scratch->data + bytes_max, &writer);
        if (reason != MQTT_SUCCESS)
            return reason;
        if (property.id == MQTT_MESSAGE_EXPIRY)
            emit->ttl_ms = clamp_ttl_ms(property.number);
        if (property.id == MQTT_CONTENT_TYPE)
            *is_binary |= is_declared_binary(publish, property.value, payloads);
    }
    emit->headers = span_of(scratch->data, bytes_max - writer.left);
    return writer.is_bad ? MQTT_QUOTA_EXCEEDED : MQTT_SUCCESS;
}

enum mqtt_reason mqtt_message_to_emit(const struct mqtt_publish *publish,
                                      enum mqtt_payloads payloads, struct bytebuf *scratch,
                                      struct emit *emit)
{
    enum mqtt_reason reason = MQTT_SUCCESS;
    bool is_binary = payloads == MQTT_PAYLOADS_BINARY;
    *emit = (struct emit){.delivery = publish->qos,
                          .is_first = publish->qos == 2 && !publish->is_duplicate,
                          .retain = publish->retain,
                          .clears = publish->retain && publish->payload.bytes == 0};
    if (publish->properties.present != 0)
        reason = read_properties(publish, payloads, scratch, emit, &is_binary);
    emit->type = is_binary ? VALUE_BINARY : detect_type(publish->payload);
    return reason;
}

bool mqtt_message_find_header(struct span headers, const char *name, struct span *value)
{
    struct emit_header header;
    enum error error;
    *value = span_text("");
    while (schema_group_next(&emit_header_schema, &headers, &header, &error)) {
        if (!span_equal(header.name, span_text(name)))
            continue;
        if (header.value.bytes > 0)
            *value = header.value;
        return true;
    }
    return false;
}

struct span mqtt_message_user_headers(struct span headers, struct span payload, size_t bytes_max,
                                      uint8_t *copy)
{
    struct emit_header header;
    enum error error;
    size_t bytes = 0;
    for (struct span rest = headers; schema_group_next(&emit_header_schema, &rest, &header, &error);
         headers = rest) {
        if (request_is_reserved_header(header.name))
            continue;
        memmove(copy + bytes, headers.data, headers.bytes - rest.bytes);
        bytes += headers.bytes - rest.bytes;
    }
    return span_of(copy, bytes + payload.bytes <= bytes_max ? bytes : 0);
}

/* ---- to a client ---- */

void mqtt_message_add_header(struct writer *writer, const char *name, struct span value)
{
    const struct emit_header header = {.name = span_text(name), .value = value};
    schema_group_encode(&emit_header_schema, &header, writer);
}

static bool is_disallowed(uint32_t point)
{
    bool is_control = point < 0x20 || (point >= 0x7f && point <= 0x9f);
    return is_control || point == 0xfeff || (point >= 0xfdd0 && point <= 0xfdef) ||
           (point & 0xfffe) == 0xfffe;
}

/* Decodes the character of valid UTF-8 at *at, and advances past it. */
static uint32_t next_point(struct span text, size_t *at)
{
    uint32_t point = text.data[*at];
    point &= point >= 0xf0 ? 0x07u : point >= 0xe0 ? 0x0fu : point >= 0xc0 ? 0x1fu : 0x7fu;
    for (++*at; *at < text.bytes && (text.data[*at] & 0xc0) == 0x80; ++*at)
        point = point << 6 | (text.data[*at] & 0x3fu);
    return point;
}

static bool is_printable_word(uint64_t word)
{
    return ((word & WORD_HIGH) | word_below(word, ' ') | word_equal(word, 0x7f)) == 0;
}

static bool is_printable_ascii(struct span text)
{
    if (text.bytes < 8)
        return is_printable_word(word_load_short(text) | WORD_OF('a') << 8 * text.bytes);
    for (size_t at = 0; at < text.bytes - 8; at += 8) {
        if (!is_printable_word(word_load(&text.data[at])))
            return false;
    }
    return is_printable_word(word_load(&text.data[text.bytes - 8]));
}

static bool is_clean_text(struct span text)
{
    if (is_printable_ascii(text))
        return true;
    for (size_t at = 0; at < text.bytes;) {
        if (is_disallowed(next_point(text, &at)))
            return false;
    }
    return span_is_text(text);
}

struct span mqtt_message_clean_text(struct span text, uint8_t copy[TEXT_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, copy, TEXT_BYTES_MAX);
    for (size_t at = 0, end = 0; at < text.bytes; at = end) {
        uint32_t point = next_point(text, &end);
        writer_span(&writer,
                    is_disallowed(point) ? span_text(" ") : span_of(text.data + at, end - at));
    }
    return span_of(copy, TEXT_BYTES_MAX - writer.left);
}

/* Returns false if MQTT cannot represent the header, or a device may disconnect at it. */
static bool property_of_header(const struct emit_header *header, struct mqtt_topic_buffer *buffer,
                               struct mqtt_property *property)
{
    struct span name = header->name;
    *property =
        (struct mqtt_property){.id = MQTT_USER_PROPERTY, .name = name, .value = header->value};
    if (name.bytes >= 2 && name.data[0] == ':' && name.data[1] == ':') {
        property->name = span_of(name.data + 1, name.bytes - 1);
    } else if (name.bytes > 0 && name.data[0] == ':') {
        size_t i = 0;
        while (i < RESERVED_HEADERS && !span_equal(name, span_text(reserved_headers[i].name)))
            i++;
        if (i == RESERVED_HEADERS)
            return false;
        property->id = reserved_headers[i].id;
        property->number = !span_equal(header->value, span_text("0"));
    }
    if (property->id == MQTT_USER_PROPERTY &&
        (!is_clean_text(name) || span_equal(name, span_text(MQTT_MESSAGE_MISSED))))
        return false;
    if (property->id != MQTT_CORRELATION_DATA && !is_clean_text(header->value))
        return false;
    return property->id != MQTT_RESPONSE_TOPIC ||
           mqtt_topic_of_path(header->value, buffer, &property->value);
}

void mqtt_message_put_properties(const struct emit_delivery *delivery, struct writer *writer)
{
    struct span rest = delivery->headers;
    struct mqtt_properties written = {.present = 0};
    struct mqtt_topic_buffer buffer;
    struct emit_header header;
    enum error error;
    if (delivery->ttl_ms > 0) {
        uint64_t left_ms =
            delivery->ttl_ms > delivery->age_ms ? delivery->ttl_ms - delivery->age_ms : 0;
        uint64_t left_s = left_ms / 1000 + (left_ms % 1000 != 0);
        mqtt_packet_put_property(
            writer,
            &(struct mqtt_property){.id = MQTT_MESSAGE_EXPIRY,
                                    .number = left_s < UINT32_MAX ? (uint32_t)left_s : UINT32_MAX});
    }
    while (schema_group_next(&emit_header_schema, &rest, &header, &error)) {
        struct mqtt_property property;
        if (!property_of_header(&header, &buffer, &property) ||
            (property.id != MQTT_USER_PROPERTY && mqtt_packet_has(&written, property.id)))
            continue;
        written.present |= UINT64_C(1) << property.id;
        mqtt_packet_put_property(writer, &property);
    }
}

void mqtt_message_put_user_properties(struct span headers, struct writer *writer)
{
    struct emit_header header;
    enum error error;
    while (schema_group_next(&emit_header_schema, &headers, &header, &error)) {
        const struct mqtt_property property = {
            .id = MQTT_USER_PROPERTY, .name = header.name, .value = header.value};
        if (!request_is_reserved_header(header.name) && is_clean_text(header.name) &&
            is_clean_text(header.value))
            mqtt_packet_put_property(writer, &property);
    }
}

/* Writes the shortest of 15 to 17 digits that reads back as the same number. */
static void format_double(double number, char text[MQTT_MESSAGE_NUMBER_BYTES])
{
    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, MQTT_MESSAGE_NUMBER_BYTES, "%.*g", digits, number);
        double parsed = strtod(text, NULL);
        if (parsed >= number && parsed <= number)
            return;
    }
}

struct span mqtt_message_payload(unsigned type, struct span value,
                                 char text[MQTT_MESSAGE_NUMBER_BYTES])
{
    struct reader reader;
    double number;
    if ((type != VALUE_INT64 && type != VALUE_DOUBLE) || value.bytes != sizeof(uint64_t))
        return value;
    reader_init(&reader, value);
    uint64_t bits = reader_u64(&reader);
    memcpy(&number, &bits, sizeof(number));
    if (type == VALUE_INT64)
        snprintf(text, MQTT_MESSAGE_NUMBER_BYTES, "%" PRId64, (int64_t)bits);
    else
        format_double(number, text);
    return span_text(text);
}
