/* units.h - parses and formats durations (250ms 2s 5m 1h), sizes (128 4KiB 1MiB) and numbers. */
#ifndef WEFT_COMMON_UNITS_H
#define WEFT_COMMON_UNITS_H

#include <stdint.h>

enum { UNITS_TEXT_BYTES = 32 };

/* The released duration grammars. All have the units ms, s, m and h. */
enum units_syntax {
    UNITS_INTEGER_MS, /* settings: an integer with a unit (also d), or a bare 0 */
    UNITS_DECIMAL_MS, /* weftctl: a decimal with a unit (also d), at most a year; rounds up */
    UNITS_FLOAT_NS,   /* weftbench: strtod's syntax with a unit, 0 to under 10^6 s; rounds down */
};

/* These parse the whole text. If it is malformed or out of range, they return false and leave
 * *value unchanged. Except with UNITS_FLOAT_NS, numbers have no sign, exponent or whitespace. */
bool units_parse_number(const char *text, uint64_t *value);
bool units_parse_size(const char *text, uint64_t *value); /* B, KiB, MiB, GiB or no unit */
bool units_parse_real(const char *text, double *value);   /* digits, at most one point */
bool units_parse_duration(const char *text, enum units_syntax syntax, uint64_t *value);

/* Parses a percentage into hundredths of a percent, likewise. */
bool units_parse_percent(const char *text, uint16_t *value);
#define UNITS_PERCENT_RULE "a percentage from 0% to 100% with at most two decimals, such as 10%"

static inline bool units_parse_duration_ms(const char *text, uint64_t *value)
{
    return units_parse_duration(text, UNITS_INTEGER_MS, value);
}

/* Write the shortest exact form: 1500 -> 1500ms, 60000 -> 1m; 4096 -> 4KiB. */
void units_format_duration_ms(uint64_t value, char text[UNITS_TEXT_BYTES]);
void units_format_size(uint64_t value, char text[UNITS_TEXT_BYTES]);

#endif
