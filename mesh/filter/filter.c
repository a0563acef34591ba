/* filter.c - evaluation of filter programs, and its CPU budgets. */
#include "mesh/filter/filter.h"

#include "mesh/filter/client_ip.h"
#include "mesh/filter/parser.h"
#include "mesh/filter/program.h"
#include "mesh/filter/roles.h"

struct strbuf *filter_diagnostics_add(struct diagnostics *diagnostics, struct span text, size_t at)
{
    if (diagnostics->count == DIAGNOSTICS_MAX)
        return NULL;
    struct diagnostic *item = &diagnostics->items[diagnostics->count++];
    item->line = 1;
    item->column = 1;
    for (size_t i = 0; i < at; i++) {
        bool continues = (text.data[i] & 0xc0) == 0x80; /* a character counts once */
        if (text.data[i] == '\n') {
            item->line++;
            item->column = 1;
        } else if (!continues) {
            item->column++;
        }
    }
    strbuf_start(&item->message, "");
    return &item->message;
}

struct client_error filter_diagnostics_first(const struct diagnostics *diagnostics)
{
    const struct diagnostic *first = &diagnostics->items[0];
    return (struct client_error){
        .code = ERROR_INVALID_FILTER,
        .text = strbuf_span(&first->message),
        .line = first->line,
        .column = first->column,
    };
}

/* Budget for one command's regular expressions, at about 12 ns per step: under 100 ms. Doubling it
 * lets a hostile pattern stall the node twice as long; halving it makes .*x.* fail on the ids of
 * 100,000 sessions. */
#define BUDGET_STEPS (UINT64_C(6) << 20)

/* Budget for a command's other tests, at 3 to 4 ns each; visiting a session counts as one. It is
 * separate so that expensive patterns do not starve plain filters. Without it, 400 listings of 600
 * terms each stall a node with 10,000 sessions for 15 s. */
#define BUDGET_TESTS (UINT64_C(24) << 20)

/* Budget for compiling patterns, in the same steps: twice the cost of the most expensive filter,
 * because the caller's node parses it twice. Only case-insensitive ranges can cost more; see
 * regex_new. Without it, the patterns of a single filter could stall a node for seconds. */
#define BUDGET_COMPILE (UINT64_C(3) << 20)

/* Tests that every command gets regardless of the shared budget. They suffice for a filter that
 * pins ids, and cost no more than decoding the command. */
#define GUARANTEED_TESTS UINT64_C(1024)

/* Refill time of the shared budget, which limits filters to a third of the CPU. Halving it delays
 * pings behind every second command; doubling it rejects legitimate filters sooner. */
#define REFILL_NS (UINT64_C(250) * 1000000)

struct filter_engine {
    struct memory *memory;
    struct patterns *patterns;
    struct program_builder *builder;
    uint64_t shared_steps, shared_tests, shared_reading; /* left of the shared budget */
    uint64_t shared_ns;                                  /* time of the last refill */
};

struct filter_engine *filter_engine_new(struct memory *memory)
{
    struct filter_engine *engine = memory_new(memory, MEMORY_TABLES, sizeof *engine);
    if (engine == NULL)
        return NULL;
    engine->memory = memory;
    engine->shared_steps = BUDGET_STEPS;
    engine->shared_tests = BUDGET_TESTS;
    engine->shared_reading = BUDGET_COMPILE;
    engine->patterns = regex_engine_new(memory);
    engine->builder = memory_new(memory, MEMORY_TABLES, sizeof *engine->builder);
    if (engine->patterns == NULL || engine->builder == NULL)
        filter_engine_destroy(&engine);
    return engine;
}

void filter_engine_destroy(struct filter_engine **engine)
{
    struct filter_engine *old = *engine;
    *engine = NULL;
    if (old == NULL)
        return;
    regex_engine_destroy(&old->patterns);
    memory_free(old->memory, MEMORY_TABLES, old->builder, sizeof *old->builder);
    memory_free(old->memory, MEMORY_TABLES, old, sizeof *old);
}

enum error filter_parse(struct filter_engine *engine, struct span text, struct filter **filter,
                        struct diagnostics *diagnostics)
{
    struct program_builder *builder = engine->builder;
    diagnostics->count = 0;
    *filter = NULL;
    enum error error = parser_run(builder, engine->patterns, text, diagnostics);
    if (error == ERROR_OK) {
        *filter = program_pack(builder, engine->memory);
        error = *filter == NULL ? ERROR_LIMIT_REACHED : ERROR_OK;
    }
    if (*filter != NULL)
        (*filter)->engine = engine;
    program_clear(builder);
    return error;
}

void filter_destroy(struct filter **filter)
{
    struct filter *old = *filter;
    *filter = NULL;
    if (old == NULL)
        return;
    for (uint32_t i = 0; i < old->patterns_count; i++)
        regex_destroy(&old->patterns[i]);
    memory_free(old->engine->memory, MEMORY_TABLES, old, old->bytes);
}

void filter_budget_start(struct filter_budget *budget, struct filter_engine *engine)
{
    *budget = (struct filter_budget){
        .engine = engine,
        .steps = BUDGET_STEPS,
        .tests = BUDGET_TESTS,
    };
}

/* Returns the remaining budget after a refill, capped at `most`. */
static uint64_t refill(uint64_t left, uint64_t most, uint64_t passed_ns)
{
    uint64_t back = passed_ns < REFILL_NS ? passed_ns * most / REFILL_NS : most;
    return back < most - left ? left + back : most;
}

static void shared_refill(struct filter_engine *engine, uint64_t now_ns)
{
    uint64_t passed_ns = now_ns - engine->shared_ns;
    engine->shared_steps = refill(engine->shared_steps, BUDGET_STEPS, passed_ns);
    engine->shared_tests = refill(engine->shared_tests, BUDGET_TESTS, passed_ns);
    engine->shared_reading = refill(engine->shared_reading, BUDGET_COMPILE, passed_ns);
    engine->shared_ns = now_ns;
}

enum error filter_parse_shared(struct filter_engine *engine, uint64_t now_ns, struct span text,
                               struct filter **filter, struct diagnostics *diagnostics)
{
    shared_refill(engine, now_ns);
    regex_engine_pay_from(engine->patterns, &engine->shared_reading);
    enum error error = filter_parse(engine, text, filter, diagnostics);
    regex_engine_pay_from(engine->patterns, NULL);
    return error;
}

void filter_budget_share(struct filter_budget *budget, struct filter_engine *engine,
                         uint64_t now_ns)
{
    shared_refill(engine, now_ns);
    *budget = (struct filter_budget){
        .engine = engine,
        .steps = engine->shared_steps,
        .tests = engine->shared_tests > GUARANTEED_TESTS ? engine->shared_tests : GUARANTEED_TESTS,
        .is_shared = true,
        .is_short = engine->shared_steps < BUDGET_STEPS || engine->shared_tests < BUDGET_TESTS,
    };
}

static inline const struct subject_entry *entry_find(const struct filter *filter,
                                                     const struct program_step *step,
                                                     const struct subject *subject)
{
    if (step->key != KEY_USER)
        return subject_fixed(subject, (enum key)step->key);
    return subject_find(subject, span_of(filter->strings + step->key_at, step->key_bytes),
                        step->key_hash);
}

static inline struct span value_span(const struct filter *filter, uint32_t i)
{
    return span_of(filter->strings + filter->values[i].at, filter->values[i].bytes);
}

static inline bool entry_is(const struct filter *filter, const struct program_step *step,
                            const struct subject *subject, const struct subject_entry *entry)
{
    return entry->value_hash == (uint32_t)step->sieve &&
           span_equal(subject_value(subject, entry), value_span(filter, step->first));
}

static bool entry_in(const struct filter *filter, const struct program_step *step,
                     const struct subject *subject, const struct subject_entry *entry)
{
    uint32_t low = step->first, high = step->first + step->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        uint32_t hash = filter->values[middle].hash;
        int order = (hash > entry->value_hash) - (hash < entry->value_hash);
        if (order == 0)
            order = span_compare(value_span(filter, middle), subject_value(subject, entry));
        if (order == 0)
            return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

/* An address without a port matches every port. */
static bool has_address(const struct filter *filter, const struct program_step *step,
                        const struct subject *subject, const struct subject_entry *entry)
{
    struct span host = client_ip_host(subject_value(subject, entry));
    struct subject_entry part = *entry;
    part.at = (uint32_t)(host.data - (const uint8_t *)subject) & SUBJECT_AT_MAX;
    part.value_bytes = (uint16_t)host.bytes;
    part.value_hash = subject_value_hash(host);
    return entry_in(filter, step, subject, &part) || entry_in(filter, step, subject, entry);
}

static bool entry_matches(const struct filter *filter, const struct program_step *step,
                          const struct subject *subject, const struct subject_entry *entry,
                          struct filter_budget *budget)
{
    enum pattern_verdict verdict =
        regex_match(budget->engine->patterns, filter->patterns[step->first],
                    subject_value(subject, entry), &budget->steps);
    budget->exceeded += verdict == PATTERN_EXCEEDED;
    budget->is_spent = budget->is_spent || verdict == PATTERN_SPENT;
    if (budget->is_shared)
        budget->engine->shared_steps = budget->steps;
    return verdict == PATTERN_YES;
}

static inline void charge_tests(struct filter_budget *budget, uint32_t tests)
{
    if (budget->tests < tests) {
        budget->is_spent = true;
        tests = (uint32_t)budget->tests;
    }
    budget->tests -= tests;
    if (budget->is_shared && budget->tests < budget->engine->shared_tests)
        budget->engine->shared_tests = budget->tests;
}

/* Checks roles. Both lists have the same order, so one walk is enough. */
static bool has_roles(const struct filter *filter, const struct program_step *step,
                      const struct subject *subject)
{
    if ((subject->roles & step->sieve) != step->sieve)
        return false;
    const struct subject_entry *entry = subject_fixed(subject, KEY_ROLES);
    struct span held = {0};
    struct span role;
    uint32_t found = 0;
    if (entry != NULL)
        held = subject_value(subject, entry);
    while (found < step->count && roles_set_next(&held, &role))
        found += span_equal(role, value_span(filter, step->first + found));
    return found == step->count;
}

static inline bool step_holds(const struct filter *filter, const struct program_step *step,
                              const struct subject *subject, struct filter_budget *budget)
{
    enum program_test test = (enum program_test)step->test;
    if (test == PROGRAM_ALL)
        return true;
    if (test == PROGRAM_HAS_ROLES)
        return has_roles(filter, step, subject);
    const struct subject_entry *entry = entry_find(filter, step, subject);
    if (entry == NULL)
        return false;
    if (step->key == KEY_CLIENT_IP && (test == PROGRAM_IS || test == PROGRAM_IN))
        return has_address(filter, step, subject, entry);
    switch (test) {
    case PROGRAM_IS:
        return entry_is(filter, step, subject, entry);
    case PROGRAM_IN:
        return entry_in(filter, step, subject, entry);
    case PROGRAM_MATCHES:
        return entry_matches(filter, step, subject, entry, budget);
    case PROGRAM_ALL:
    case PROGRAM_HAS:
    case PROGRAM_HAS_ROLES:
        break;
    }
    return true;
}

bool filter_budget_charge(struct filter_budget *budget, uint64_t tests)
{
    if (tests > BUDGET_TESTS / 2)
        tests = BUDGET_TESTS / 2;
    if (tests > budget->tests)
        return false;
    charge_tests(budget, (uint32_t)tests);
    return true;
}

bool filter_matches(const struct filter *filter, const struct subject *subject,
                    struct filter_budget *budget)
{
    uint32_t at = budget->is_spent ? PROGRAM_UNMET : 0, tests = 1;
    for (; at < PROGRAM_MET; tests++) {
        const struct program_step *step = &filter->steps[at];
        at = step_holds(filter, step, subject, budget) ? step->if_true : step->if_false;
    }
    charge_tests(budget, tests);
    return at == PROGRAM_MET && !budget->is_spent;
}

struct span filter_print(const struct filter *filter)
{
    return filter->canonical;
}
