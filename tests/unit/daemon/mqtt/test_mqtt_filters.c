/* test_mqtt_filters.c - compares the search that skips with a test of every selector. */
#include "daemon/mqtt/mqtt_filters.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/hash.h"

#include <criterion/criterion.h>
#include <stdio.h>

/* Some segments sort before the wildcards or the slash, and some are prefixes of others. */
static const char *const segments[] = {"!", "$a", "a", "a-", "ab", "+", "**"};

enum { LITERALS = 5, BASE = 8, NUMBERS = BASE * BASE * BASE, TEXT_BYTES = 16 };

/* Returns the selector whose segments are the digits of the number; empty if there is none. */
static struct span format_selector(unsigned number, unsigned highest, char text[TEXT_BYTES])
{
    size_t bytes = 0;
    for (; number > 0; number /= BASE) {
        unsigned digit = number % BASE;
        if (digit == 0 || digit > highest || (digit == BASE - 1 && number >= BASE))
            return span_of(text, 0);
        bytes += (size_t)snprintf(text + bytes, TEXT_BYTES - bytes, "%s/", segments[digit - 1]);
    }
    return span_of(text, bytes - 1);
}

Test(mqtt_filters, finds_exactly_the_selectors_that_match)
{
    static char texts[NUMBERS][TEXT_BYTES];
    for (uint64_t round = 1; round <= 12; round++) {
        struct mqtt_filters filters = {0};
        struct span selectors[NUMBERS] = {0};
        unsigned wrong = 0;
        for (unsigned i = 1; i < NUMBERS; i++) {
            if (hash_mix(round * NUMBERS + i) % round == 0)
                selectors[i] = format_selector(i, BASE, texts[i]);
            wrong += selectors[i].bytes > 0 && !mqtt_filters_set(&filters, selectors[i], i, 0);
        }
        for (unsigned number = 1; number < NUMBERS; number++) {
            struct span path = format_selector(number, LITERALS, texts[0]);
            unsigned found[NUMBERS] = {0};
            for (uint32_t cursor = 0; path.bytes > 0 && found[0] == 0;)
                found[mqtt_filters_next(&filters, path, &cursor)]++;
            for (unsigned i = 1; path.bytes > 0 && i < NUMBERS; i++)
                wrong +=
                    found[i] != (selectors[i].bytes > 0 && mqtt_topic_matches(selectors[i], path));
        }
        cr_assert_eq(wrong, 0);
        mqtt_filters_clear(&filters);
    }
}
