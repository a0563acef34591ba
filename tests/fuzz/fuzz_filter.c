/* fuzz_filter.c - parses any bytes as a filter. An error must name a place inside the text. An
 * accepted filter is tested on a few sessions, printed, parsed again and tested again: text and
 * answers must be the same. What the filter claims to fix must be true of all matches. */
#include "mesh/filter/filter_pins.h"

#include <stdlib.h>

#include "mesh/filter/advice.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SUBJECTS = 3, SUBJECT_BYTES = 1024 };

static struct memory memory;
static struct filter_engine *engine;
static struct diagnostics complaints;
static alignas(8) uint8_t subjects[SUBJECTS][SUBJECT_BYTES];

static void need(bool holds)
{
    if (!holds)
        abort();
}

static struct property property(const char *key, const char *value)
{
    return (struct property){.key = span_text(key), .value = span_text(value)};
}

static void subject_put(size_t i, const struct property *properties, size_t count)
{
    size_t bytes = subject_measure(properties, count);
    need(bytes > 0 && bytes <= SUBJECT_BYTES);
    subject_write((struct subject *)(void *)subjects[i], properties, count);
}

static void start(void)
{
    const struct property properties[] = {
        property("$SessionId", "s1"),      property("$Principal", ""),
        property("$Roles", "\"b\",\"a\""), property("tier", "gold"),
        property("v", "aaaaaaaaaaaa"),
    };
    const struct property others[] = {property("$Principal", "alice"), property("tier", "")};
    memory = (struct memory){.limit = {[MEMORY_TABLES] = UINT64_C(256) << 20}};
    engine = filter_engine_new(&memory);
    need(engine != NULL);
    subject_put(0, properties, 5);
    subject_put(1, others, 2);
    subject_put(2, NULL, 0);
}

static bool matches(const struct filter *filter, const struct subject *subject)
{
    struct filter_budget budget;
    filter_budget_start(&budget, engine);
    bool is_match = filter_matches(filter, subject, &budget);
    need(!(is_match && budget.is_spent));
    return is_match;
}

static uint64_t cost_of_values(const void *unusable, const struct filter_pins *pins)
{
    return pins->key == *(const enum key *)unusable ? FILTER_PINS_UNUSABLE : pins->count;
}

static void need_pinned(const struct filter *filter, enum key unusable,
                        const struct subject *subject)
{
    struct filter_cover cover;
    bool is_among = false;
    if (!filter_pins_cover(filter, cost_of_values, &unusable, &cover))
        return;
    for (uint32_t term = 0; term < cover.count; term++) {
        const struct filter_pins pins = filter_pins_at(&cover, term);
        struct span value = {0};
        bool is_there = subject_get(subject, pins.key_text, &value);
        for (uint32_t i = 0; i < pins.count && is_there; i++)
            is_among = is_among || span_equal(filter_pins_value(&pins, i), value);
    }
    need(is_among);
}

static void need_same(const struct filter *filter)
{
    struct filter *again;
    struct span canonical = filter_print(filter);
    enum error error = filter_parse(engine, canonical, &again, &complaints);
    need(error == ERROR_OK && span_equal(filter_print(again), canonical));
    for (size_t i = 0; i < SUBJECTS; i++) {
        const struct subject *subject = (const struct subject *)(const void *)subjects[i];
        bool is_match = matches(filter, subject);
        need(is_match == matches(again, subject));
        if (is_match) {
            need_pinned(filter, KEY_USER, subject);
            need_pinned(filter, KEY_PRINCIPAL, subject);
        }
    }
    filter_destroy(&again);
}

static void need_advice_as_text(struct span text)
{
    bool is_refused = advice_find_negated_typo(text, &complaints);
    advice_list_warnings(text, &complaints);
    need(!is_refused || complaints.count > 0);
    for (uint32_t i = 0; i < complaints.count; i++)
        need(span_is_text(strbuf_span(&complaints.items[i].message)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct filter *filter;
    if (engine == NULL)
        start();
    enum error error = filter_parse(engine, span_of(data, size), &filter, &complaints);
    need(error == ERROR_OK || error == ERROR_INVALID_FILTER);
    need((error == ERROR_OK) == (complaints.count == 0) && (filter != NULL) == (error == ERROR_OK));
    for (uint32_t i = 0; i < complaints.count; i++)
        need(complaints.items[i].line + complaints.items[i].column <= size + 2 &&
             span_is_text(strbuf_span(&complaints.items[i].message)));
    if (filter != NULL) {
        need_same(filter);
        need_advice_as_text(span_of(data, size));
    }
    filter_destroy(&filter);
    return 0;
}
