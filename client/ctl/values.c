#include "client/ctl/values.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "client/weft_emit.h"
#include "common/array.h"
#include "common/base64.h"
#include "common/text_file.h"
#include "common/units.h"
#include "proto/span.h"

static const char *const type_names[] = {
    [WEFT_JSON] = "json",   [WEFT_STRING] = "string", [WEFT_BINARY] = "binary",
    [WEFT_INT64] = "int64", [WEFT_DOUBLE] = "double",
};

bool values_parse_type(const char *name, enum weft_value_type *type)
{
    for (int i = WEFT_JSON; i <= WEFT_DOUBLE; i++) {
        if (strcmp(name, type_names[i]) == 0) {
            *type = (enum weft_value_type)i;
            return true;
        }
    }
    return false;
}

const char *values_type_name(enum weft_value_type type)
{
    return type >= WEFT_JSON && type <= WEFT_DOUBLE ? type_names[type] : "unknown";
}

bool values_parse_duration(const char *text, uint64_t *ms)
{
    return units_parse_duration(text, UNITS_DECIMAL_MS, ms);
}

bool values_parse_count(const char *text, uint64_t min, uint64_t max, uint64_t *count)
{
    uint64_t number = 0;
    if (!units_parse_number(text, &number) || number < min || number > max)
        return false;
    *count = number;
    return true;
}

char *values_read(FILE *file, size_t *bytes, const char **errmsg)
{
    char *data = NULL;
    size_t capacity = 0, used = 0;
    do {
        if (!ARRAY_RESERVE(data, &capacity, used + 4096)) {
            free(data);
            *errmsg = "out of memory";
            return NULL;
        }
        used += fread(data + used, 1, capacity - used - 1, file);
    } while (!feof(file) && !ferror(file) && used <= VALUES_BYTES_MAX);
    if (ferror(file) || used > VALUES_BYTES_MAX) {
        *errmsg = ferror(file) ? "it can't be read" : "it is longer than 16 MiB";
        free(data);
        return NULL;
    }
    data[used] = '\0';
    *bytes = used;
    return data;
}

char *values_base64(const void *data, size_t bytes)
{
    size_t size = sodium_base64_encoded_len(bytes, sodium_base64_VARIANT_ORIGINAL);
    char *text = malloc(size);
    if (text != NULL)
        (void)sodium_bin2base64(text, size, data, bytes, sodium_base64_VARIANT_ORIGINAL);
    return text;
}

/* Decodes padded base64; the caller frees the result. Returns NULL if invalid or out of memory.
 * libsodium rejects nonzero trailing bits, so the padding is decoded as digits and then dropped. */
static char *decode_base64(const char *text, size_t bytes, size_t *read)
{
    size_t padding = 0, size = bytes / 4 * 3;
    char *digits = malloc(bytes + 1), *data = malloc(size + 1);
    bool is_valid = digits != NULL && data != NULL && bytes % 4 == 0;
    if (is_valid)
        memcpy(digits, text, bytes);
    while (is_valid && padding < 2 && padding < bytes && text[bytes - padding - 1] == '=')
        digits[bytes - ++padding] = 'A';
    if (!is_valid || base64_decode((unsigned char *)data, size, digits, bytes, NULL, NULL, NULL,
                                   sodium_base64_VARIANT_ORIGINAL_NO_PADDING) != 0) {
        free(data);
        data = NULL;
    }
    free(digits);
    *read = size - padding;
    return data;
}

static const char *number_from_text(enum weft_value_type type, const char *text, size_t bytes,
                                    struct weft_value *value)
{
    char *end = NULL;
    errno = 0;
    bool is_started = bytes > 0 && strchr(" \t\n\v\f\r+", text[0]) == NULL;
    if (type == WEFT_INT64) {
        int64_t number = strtoll(text, &end, 10);
        if (!is_started || end != text + bytes || errno != 0)
            return "not a 64-bit integer";
        *value = weft_int64(number);
    } else {
        double number = strtod(text, &end);
        if (!is_started || end != text + bytes || !isfinite(number))
            return "not a finite number";
        *value = weft_double(number);
    }
    return NULL;
}

/* Returns whether a number that strtod has read is also one in JSON. */
static bool is_json_number(const char *text, size_t bytes)
{
    const char *end = text + bytes;
    text += *text == '-';
    if (text == end || !isdigit((unsigned char)*text))
        return false;
    if (*text == '0' && text + 1 < end && isdigit((unsigned char)text[1]))
        return false;
    while (text < end && isdigit((unsigned char)*text))
        text++;
    return text == end || *text != '.' || (text + 1 < end && isdigit((unsigned char)text[1]));
}

static bool is_in_number(char c)
{
    return c != '\0' && strchr("0123456789+-.eE", c) != NULL;
}

/* cJSON accepts more than JSON: 01 and 1., a byte-order mark, and control characters, even in
 * strings. Values are printed verbatim, so any of these could break a script's line or control a
 * terminal. */
static bool is_strict(const char *text, size_t bytes)
{
    bool is_in_string = false;
    for (size_t i = 0; i < bytes; i++) {
        unsigned char c = (unsigned char)text[i];
        bool is_number = !is_in_string && (c == '-' || isdigit(c));
        if (is_number && !is_json_number(text + i, bytes - i))
            return false;
        while (is_number && i + 1 < bytes && is_in_number(text[i + 1]))
            i++;
        if (c < ' ' && (is_in_string || (c != '\t' && c != '\r' && c != '\n')))
            return false;
        if (c >= 0x80 && !is_in_string)
            return false;
        if (c == '"')
            is_in_string = !is_in_string;
        i += is_in_string && c == '\\';
    }
    return true;
}

static bool is_json(const char *text, size_t bytes)
{
    const char *end = NULL;
    cJSON *parsed = cJSON_ParseWithLengthOpts(text, bytes, &end, 0);
    cJSON_Delete(parsed);
    if (parsed == NULL)
        return false;
    while (end < text + bytes && strchr(" \t\r\n", *end) != NULL && *end != '\0')
        end++;
    return end == text + bytes && is_strict(text, bytes);
}

const char *values_from_text(enum weft_value_type type, const char *text, size_t bytes,
                             struct weft_value *value, char **memory)
{
    switch (type) {
    case WEFT_JSON:
        if (!is_json(text, bytes))
            return "not valid JSON";
        break;
    case WEFT_STRING:
        break;
    case WEFT_BINARY: {
        size_t read = 0;
        *memory = decode_base64(text, bytes, &read);
        if (*memory == NULL)
            return "not valid base64";
        *value = weft_binary(*memory, read);
        return NULL;
    }
    case WEFT_INT64:
    case WEFT_DOUBLE:
        return number_from_text(type, text, bytes, value);
    }
    *value = (struct weft_value){.type = type, .data = text, .bytes = bytes};
    return NULL;
}

const char *values_format_double(double number, char text[VALUES_DOUBLE_BYTES])
{
    for (int digits = 15; digits <= 17; digits++) {
        (void)snprintf(text, VALUES_DOUBLE_BYTES, "%.*g", digits, number);
        double back = strtod(text, NULL);
        if (!(back < number) && !(back > number))
            break;
    }
    return text;
}

enum escaping {
    ESCAPE_LINE,  /* as \x1b */
    ESCAPE_LINES, /* the same, but tabs and line ends stay */
    ESCAPE_JSON,  /* as \u009b, and tabs and line ends stay: the JSON keeps its meaning */
};

/* Writes a text with its control characters escaped: C0, DEL and C1. A byte in the range of C1 that
 * is no part of a character counts, too, because a terminal in an 8-bit mode obeys it. */
static void write_escaped(FILE *file, const char *text, size_t bytes, enum escaping escaping)
{
    for (size_t i = 0, unit; i < bytes; i += unit) {
        const unsigned char *at = (const unsigned char *)text + i;
        unit = span_character_bytes(span_of(text + i, bytes - i));
        unit += unit == 0;
        unsigned code = at[unit - 1]; /* the code point, if it is a control character */
        bool is_control =
            (unit == 1 || at[0] == 0xc2) && (code < ' ' || (code >= 0x7f && code < 0xa0));
        bool is_layout =
            code == '\t' || code == '\n' || (code == '\r' && i + 1 < bytes && at[1] == '\n');
        if (!is_control || (is_layout && escaping != ESCAPE_LINE))
            (void)fwrite(at, 1, unit, file);
        else if (escaping == ESCAPE_JSON)
            fprintf(file, "\\u%04x", code);
        else if (unit == 2)
            fprintf(file, "\\x%02x\\x%02x", at[0], code);
        else
            fprintf(file, "\\x%02x", code);
    }
}

/* Escapes only for a terminal. Printable ASCII needs no system call to find that out. */
static void write_for_device(FILE *file, const char *text, size_t bytes, enum escaping escaping)
{
    size_t plain = 0;
    while (plain < bytes && text[plain] >= ' ' && text[plain] <= '~')
        plain++;
    if (plain < bytes && isatty(fileno(file)))
        write_escaped(file, text, bytes, escaping);
    else if (bytes > 0)
        (void)fwrite(text, 1, bytes, file);
}

void values_write(FILE *file, const char *text, size_t bytes)
{
    write_for_device(file, text, bytes, ESCAPE_LINES);
}

bool values_write_json(FILE *file, const cJSON *item, bool is_one_line)
{
    char *text = is_one_line ? cJSON_PrintUnformatted(item) : cJSON_Print(item);
    if (text == NULL)
        return false;
    write_for_device(file, text, strlen(text), ESCAPE_JSON);
    (void)fputc('\n', file);
    cJSON_free(text);
    return true;
}

void values_print(FILE *file, const struct weft_value *value, bool is_raw)
{
    char digits[VALUES_DOUBLE_BYTES];
    char *text = NULL;
    switch (value->type) {
    case WEFT_INT64:
        fprintf(file, "%" PRId64, value->int64);
        break;
    case WEFT_DOUBLE:
        fputs(values_format_double(value->number, digits), file);
        break;
    case WEFT_BINARY:
        text = is_raw ? NULL : values_base64(value->data, value->bytes);
        if (is_raw)
            (void)fwrite(value->data, 1, value->bytes, file);
        else
            fputs(text == NULL ? "" : text, file);
        free(text);
        break;
    case WEFT_JSON:
    case WEFT_STRING:
        if (is_raw)
            (void)fwrite(value->data, 1, value->bytes, file);
        else
            values_write(file, value->data, value->bytes);
        break;
    }
    if (!is_raw)
        (void)fputc('\n', file);
}

void values_show(FILE *file, const char *text)
{
    write_escaped(file, text, strlen(text), ESCAPE_LINE);
}

/* Returns a copy with U+FFFD for NUL and invalid bytes (caller frees); NULL if out of memory. */
static char *copy_valid_text(struct weft_text text)
{
    static const char replacement[] = "\xEF\xBF\xBD";
    char *copy = malloc(3 * text.bytes + 1);
    if (copy == NULL)
        return NULL;
    size_t used = 0;
    for (size_t i = 0; i < text.bytes;) {
        size_t unit = span_character_bytes(span_of(text.data + i, text.bytes - i));
        bool is_text = unit > 0;
        memcpy(copy + used, is_text ? text.data + i : replacement, is_text ? unit : 3);
        used += is_text ? unit : 3;
        i += is_text ? unit : 1;
    }
    copy[used] = '\0';
    return copy;
}

cJSON *values_add_row(cJSON *array)
{
    cJSON *row = cJSON_CreateObject();
    cJSON_AddItemToArray(array, row);
    return row;
}

void values_add_text(cJSON *object, const char *name, struct weft_text text)
{
    char *copy = copy_valid_text(text);
    if (copy != NULL)
        cJSON_AddStringToObject(object, name, copy);
    free(copy);
}

void values_append_text(cJSON *array, struct weft_text text)
{
    char *copy = copy_valid_text(text);
    if (copy != NULL)
        cJSON_AddItemToArray(array, cJSON_CreateString(copy));
    free(copy);
}

void values_add_list(cJSON *object, const char *name, struct weft_text names)
{
    cJSON *array = cJSON_AddArrayToObject(object, name);
    while (names.bytes > 0) {
        const char *comma = memchr(names.data, ',', names.bytes);
        size_t bytes = comma == NULL ? names.bytes : (size_t)(comma - names.data);
        values_append_text(array, (struct weft_text){names.data, bytes});
        names.data += bytes + (comma != NULL);
        names.bytes -= bytes + (comma != NULL);
    }
}

static bool is_plain_text(const struct weft_value *value)
{
    return span_is_text(span_of(value->data, value->bytes));
}

static void add_base64(cJSON *object, const struct weft_value *value)
{
    char *text = values_base64(value->data, value->bytes);
    if (text != NULL)
        cJSON_AddStringToObject(object, "value", text);
    free(text);
    cJSON_AddStringToObject(object, "encoding", "base64");
}

/* JSON goes in as it came, its numbers untouched; on one line, as a stream's lines must be.
 * cJSON_Minify misses the end of a string that ends with a backslash, and alters later ones. */
static void add_json(cJSON *object, const struct weft_value *value)
{
    char *copy = malloc(value->bytes + 1);
    if (copy == NULL)
        return;
    const char *text = value->data;
    size_t used = 0;
    bool is_in_string = false;
    for (size_t i = 0; i < value->bytes; i++) {
        if (is_in_string || !isspace((unsigned char)text[i]))
            copy[used++] = text[i];
        if (text[i] == '"')
            is_in_string = !is_in_string;
        else if (text[i] == '\\')
            copy[used++] = text[++i]; /* the JSON is valid, so a character follows */
    }
    copy[used] = '\0';
    cJSON_AddRawToObject(object, "value", copy);
    free(copy);
}

void values_add(cJSON *object, const struct weft_value *value)
{
    char digits[VALUES_DOUBLE_BYTES];
    cJSON_AddStringToObject(object, "type", values_type_name(value->type));
    switch (value->type) {
    case WEFT_JSON:
        if (is_plain_text(value) && is_json(value->data, value->bytes)) {
            add_json(object, value);
            return;
        }
        break;
    case WEFT_STRING:
        if (is_plain_text(value)) {
            values_add_text(object, "value", (struct weft_text){value->data, value->bytes});
            return;
        }
        break;
    case WEFT_INT64:
        (void)snprintf(digits, sizeof digits, "%" PRId64, value->int64);
        cJSON_AddStringToObject(object, "value", digits);
        return;
    case WEFT_DOUBLE:
        if (isfinite(value->number))
            cJSON_AddRawToObject(object, "value", values_format_double(value->number, digits));
        else /* JSON has no number for it */
            cJSON_AddStringToObject(object, "value", values_format_double(value->number, digits));
        return;
    case WEFT_BINARY:
        break;
    }
    add_base64(object, value);
}

void values_add_hex(cJSON *object, const char *name, uint64_t number)
{
    char digits[17];
    (void)snprintf(digits, sizeof digits, "%016" PRIx64, number);
    cJSON_AddStringToObject(object, name, digits);
}

void values_add_decimal(cJSON *object, const char *name, uint64_t number)
{
    char digits[21];
    (void)snprintf(digits, sizeof digits, "%" PRIu64, number);
    cJSON_AddStringToObject(object, name, digits);
}

void values_add_time(cJSON *object, const char *name, uint64_t at_ms)
{
    char day[32] = "", text[48];
    time_t seconds = (time_t)(at_ms / 1000);
    struct tm utc;
    if (gmtime_r(&seconds, &utc) != NULL)
        (void)strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &utc);
    (void)snprintf(text, sizeof text, "%s.%03uZ", day, (unsigned)(at_ms % 1000));
    cJSON_AddStringToObject(object, name, text);
}

const char *values_input_convert(struct input *input, enum weft_value_type type)
{
    const char *text = input->text, *encoding = NULL;
    size_t bytes = input->bytes;
    free(input->memory);
    input->memory = NULL;
    if (input->from_stdin != NULL && type == WEFT_BINARY) { /* as it is, not as base64 */
        input->value = weft_binary(text, bytes);
        return NULL;
    }
    if (input->from_stdin != NULL && type != WEFT_STRING) { /* as editors save it */
        size_t mark = text_file_bom_bytes(text, bytes, &encoding);
        if (encoding != NULL)
            return encoding;
        text += mark;
        bytes -= mark;
        bytes -= bytes > 0 && text[bytes - 1] == '\n';
        bytes -= bytes > 0 && text[bytes - 1] == '\r';
    }
    return values_from_text(type, text, bytes, &input->value, &input->memory);
}

int values_input_read(const struct ctl *ctl, size_t at, struct input *input)
{
    enum weft_value_type type = WEFT_STRING;
    const char *name = ctl_flag(ctl, FLAG_TYPE), *errmsg = NULL;
    *input = (struct input){0};
    if (name != NULL && !values_parse_type(name, &type))
        return output_error_usage("--type takes string, json, int64, double or binary, not '%s'",
                                  name);
    if (ctl->words_count <= at)
        return name == NULL ? EXIT_COMPLETE
                            : output_error_usage("--type %s requires a VALUE", name);
    input->is_present = true;
    input->text = ctl->words[at];
    input->bytes = strlen(input->text);
    if (strcmp(input->text, "-") == 0) {
        input->text = input->from_stdin = values_read(stdin, &input->bytes, &errmsg);
        if (input->text == NULL)
            return output_error_usage("standard input: %s", errmsg);
    }
    errmsg = values_input_convert(input, type);
    return errmsg == NULL
               ? EXIT_COMPLETE
               : output_error_usage("VALUE '%.40s' with --type %s: %s", input->text, name, errmsg);
}

void values_input_clear(struct input *input)
{
    free(input->from_stdin);
    free(input->memory);
    *input = (struct input){0};
}

/* Switches a terminal's echo off. `before`: the settings to restore. */
static bool disable_echo(struct termios *before)
{
    struct termios now;
    if (!isatty(STDIN_FILENO) || tcgetattr(STDIN_FILENO, before) != 0)
        return false;
    now = *before;
    now.c_lflag &= ~(tcflag_t)ECHO;
    return tcsetattr(STDIN_FILENO, TCSAFLUSH, &now) == 0;
}

/* Reads one line without stdio, whose buffers are not wiped. Returns false if nothing could be
 * read. */
static bool read_line(int fd, char password[CREDENTIALS_BYTES_MAX], size_t *bytes,
                      bool *is_too_long)
{
    size_t used = 0;
    char next = '\0';
    ssize_t got;
    bool has_return = false; /* a '\r' has followed the longest possible line */
    *is_too_long = false;
    while ((got = read(fd, &next, 1)) == 1 && next != '\n') {
        *is_too_long = used == CREDENTIALS_BYTES_MAX && (next != '\r' || has_return);
        if (*is_too_long)
            break;
        has_return = used == CREDENTIALS_BYTES_MAX;
        if (!has_return)
            password[used++] = next;
    }
    if (!has_return && used > 0 && password[used - 1] == '\r')
        used--;
    *bytes = used;
    return got >= 0;
}

int values_read_password(const char *path, char password[CREDENTIALS_BYTES_MAX], size_t *bytes)
{
    bool is_input = strcmp(path, "-") == 0, is_too_long = false;
    struct termios before;
    FILE *file = is_input ? NULL : fopen(path, "re");
    if (!is_input && file == NULL)
        return output_error_usage("--password-file %s: %s", path, strerror(errno));
    bool is_hidden = is_input && disable_echo(&before);
    if (is_hidden) {
        fputs("password: ", stderr);
        (void)fflush(stderr);
    }
    bool is_read = read_line(is_input ? STDIN_FILENO : fileno(file), password, bytes, &is_too_long);
    int errmsg = errno;
    if (is_hidden) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
        fputc('\n', stderr);
    }
    if (file != NULL)
        fclose(file);
    if (!is_read)
        return output_error_usage("the password can't be read: %s", strerror(errmsg));
    if (is_too_long)
        return output_error_usage("a password has at most %d bytes, and a token %d",
                                  PASSWORD_BYTES_MAX, CREDENTIALS_BYTES_MAX);
    const char *encoding = NULL;
    size_t mark = text_file_bom_bytes(password, *bytes, &encoding);
    if (encoding != NULL)
        return output_error_usage("the password %s", encoding);
    *bytes -= mark;
    memmove(password, password + mark, *bytes);
    return EXIT_COMPLETE;
}

char *values_format_headers(struct weft_rows rows)
{
    static const char binary[] = ":correlation";
    cJSON *headers = cJSON_CreateArray();
    for (struct weft_header header; weft_next_header(&rows, &header);) {
        bool is_binary = header.name.bytes == sizeof binary - 1 &&
                         memcmp(header.name.data, binary, sizeof binary - 1) == 0;
        char *base64 = is_binary ? values_base64(header.value.data, header.value.bytes) : NULL;
        cJSON *pair = cJSON_CreateArray();
        values_append_text(pair, header.name);
        values_append_text(pair, base64 == NULL ? header.value : values_text(base64));
        cJSON_AddItemToArray(headers, pair);
        free(base64);
    }
    char *text = cJSON_PrintUnformatted(headers);
    cJSON_Delete(headers);
    return text;
}

void values_add_headers(cJSON *object, struct weft_rows rows)
{
    char *text = values_format_headers(rows); /* raw, so that tables and CSV show it too */
    cJSON_AddRawToObject(object, "headers", text == NULL ? "[]" : text);
    cJSON_free(text);
}
