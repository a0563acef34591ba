/* argument.c - parses the values of command-line options. */
#include "bench/argument.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "common/units.h"

double argument_number(struct argp_state *state, const char *text, const char *what, double least,
                       double most)
{
    char *end = NULL;
    errno = 0;
    double value = strtod(text, &end);
    if (errno != 0 || end == text || *end != '\0' || !isfinite(value) || value < least ||
        value > most)
        argp_error(state, "%s takes a number from %.0f to %.0f, not '%s'", what, least, most, text);
    return value;
}

uint64_t argument_time_ns(struct argp_state *state, const char *text, const char *what)
{
    uint64_t ns = 0;
    if (!units_parse_duration(text, UNITS_FLOAT_NS, &ns))
        argp_error(state, "%s takes a time such as 500ms, 10s or 5m, not '%s'", what, text);
    return ns;
}
