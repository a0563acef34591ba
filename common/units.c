#include "common/units.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct unit {
    const char *name;
    uint64_t factor;
};

static const struct unit durations[] = {{"h", 3600000},
                                        {"m", 60000},
                                        {"s", 1000},
                                        {"ms", 1},
                                        {"d", 86400000}}; /* `d` is parsed, but never formatted */
static const struct unit sizes[] = {
    {"GiB", UINT64_C(1) << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}, {"", 1}};

enum { DURATIONS = sizeof(durations) / sizeof(durations[0]) };
enum { SIZES = sizeof(sizes) / sizeof(sizes[0]) };

/* Parses leading digits. Returns the rest, or NULL if there are none or they overflow. */
static const char *parse_digits(const char *text, uint64_t *value)
{
    const char *at = text;
    uint64_t number = 0;
    for (; *at >= '0' && *at <= '9'; at++) {
        unsigned digit = (unsigned)(*at - '0');
        if (number > (UINT64_MAX - digit) / 10)
            return NULL;
        number = number * 10 + digit;
    }
    if (at == text)
        return NULL;
    *value = number;
    return at;
}

static const struct unit *find_unit(const char *name, const struct unit *units, size_t count)
{
    for (size_t i = 0; name != NULL && i < count; i++) {
        if (strcmp(name, units[i].name) == 0)
            return &units[i];
    }
    return NULL;
}

static bool parse_integer(const char *text, const struct unit *units, size_t count, uint64_t *value)
{
    uint64_t number = 0;
    const struct unit *unit = find_unit(parse_digits(text, &number), units, count);
    if (unit == NULL || number > UINT64_MAX / unit->factor)
        return false;
    *value = number * unit->factor;
    return true;
}

bool units_parse_number(const char *text, uint64_t *value)
{
    return parse_integer(text, &(const struct unit){"", 1}, 1, value);
}

bool units_parse_duration(const char *text, enum units_syntax syntax, uint64_t *value)
{
    if (syntax == UNITS_INTEGER_MS)
        return parse_integer(strcmp(text, "0") == 0 ? "0ms" : text, durations, DURATIONS, value);
    char *end = NULL;
    double number = strtod(text, &end);
    const struct unit *unit = find_unit(end, durations, DURATIONS);
    if (end == text || unit == NULL)
        return false;
    bool is_ns = syntax == UNITS_FLOAT_NS;
    double exact = number * ((double)unit->factor * (is_ns ? 1e6 : 1));
    bool is_valid = is_ns ? strcmp(end, "d") != 0 && number >= 0 && exact < 1e15
                          : end == text + strspn(text, "0123456789.") && exact <= 365 * 86400e3;
    if (!is_valid)
        return false;
    *value = (uint64_t)exact;
    *value += !is_ns && (double)*value < exact;
    return true;
}

bool units_parse_percent(const char *text, uint16_t *value)
{
    uint64_t whole = 0, decimals = 0;
    const char *rest = parse_digits(text, &whole);
    if (rest != NULL && *rest == '.') {
        const char *first = rest + 1;
        rest = parse_digits(first, &decimals);
        if (rest == NULL || rest - first > 2)
            return false;
        decimals *= rest - first == 1 ? 10 : 1;
    }
    if (rest == NULL || strcmp(rest, "%") != 0 || whole > 100 || (whole == 100 && decimals > 0))
        return false;
    *value = (uint16_t)(whole * 100 + decimals);
    return true;
}

bool units_parse_size(const char *text, uint64_t *value)
{
    return parse_integer(text, sizes, SIZES, value);
}

bool units_parse_real(const char *text, double *value)
{
    size_t digits = strspn(text, "0123456789.");
    const char *point = strchr(text, '.');
    bool is_plain = digits > 0 && digits <= 20 && text[digits] == '\0' && text[0] != '.' &&
                    text[digits - 1] != '.' && (point == NULL || strchr(point + 1, '.') == NULL);
    if (!is_plain)
        return false;
    *value = strtod(text, NULL);
    return true;
}

static void format_integer(uint64_t value, const struct unit *units, size_t count,
                           char text[UNITS_TEXT_BYTES])
{
    for (size_t i = 0; i < count; i++) {
        if (value >= units[i].factor && value % units[i].factor == 0) {
            snprintf(text, UNITS_TEXT_BYTES, "%" PRIu64 "%s", value / units[i].factor,
                     units[i].name);
            return;
        }
    }
    snprintf(text, UNITS_TEXT_BYTES, "0");
}

void units_format_duration_ms(uint64_t value, char text[UNITS_TEXT_BYTES])
{
    format_integer(value, durations, DURATIONS, text);
}

void units_format_size(uint64_t value, char text[UNITS_TEXT_BYTES])
{
    format_integer(value, sizes, SIZES, text);
}
