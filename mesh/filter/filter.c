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

/* Budget for a command's other tests; visiting a session counts as one. It is separate so that
 * the patterns of a filter do not reduce the number of its terms. */
#define BUDGET_TESTS (UINT64_C(24) << 20)

/* Budget for compiling patterns, in the same steps: twice the cost of the most expensive filter,
 * because the caller's node parses it twice. Only case-insensitive ranges can cost more; see
 * regex_new. Without it, the patterns of a single filter could stall a node for seconds. */
#define BUDGET_COMPILE (UINT64_C(3) << 20)

/* The tests and the steps that a listener gets for one event while scans have overdrawn the node's
 * time. They suffice for any filter without patterns, and for a few ordinary patterns. */
#define SPARE_TESTS (UINT64_C(1) + FILTER_TERMS_MAX)
#define SPARE_STEPS UINT64_C(1024)

/* Refill time of the budget for compiling. */
#define REFILL_NS (UINT64_C(250) * 1000000)

/* Up to this many terms, testing a session costs about as much as finding it. */
enum { CHEAP_TERMS_MAX = 64 };

struct filter_engine {
    struct memory *memory;
    struct patterns *patterns;
    struct program_builder *builder;
    uint64_t compile_steps; /* left of BUDGET_COMPILE */
    uint64_t refilled_ns;
    struct filter_pacer pacer;
};

struct filter_engine *filter_engine_new(struct memory *memory)
{
    struct filter_engine *engine = memory_new(memory, MEMORY_TABLES, sizeof *engine);
    if (engine == NULL)
        return NULL;
    engine->memory = memory;
    engine->compile_steps = BUDGET_COMPILE;
    filter_pacer_init(&engine->pacer);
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

enum error filter_parse_shared(struct filter_engine *engine, uint64_t now_ns, struct span text,
                               struct filter **filter, struct diagnostics *diagnostics)
{
    uint64_t steps = refill(engine->compile_steps, BUDGET_COMPILE, now_ns - engine->refilled_ns);
    engine->compile_steps = steps;
    engine->refilled_ns = now_ns;
    regex_engine_pay_from(engine->patterns, &engine->compile_steps);
    enum error error = filter_parse(engine, text, filter, diagnostics);
    regex_engine_pay_from(engine->patterns, NULL);
    filter_pacer_advance(&engine->pacer, now_ns);
    filter_pacer_charge(&engine->pacer, (steps - engine->compile_steps) * FILTER_PACER_STEP_NS);
    return error;
}

struct filter_pacer *filter_engine_pacer(struct filter_engine *engine)
{
    return &engine->pacer;
}

void filter_budget_share(struct filter_budget *budget, struct filter_engine *engine,
                         uint64_t now_ns)
{
    filter_pacer_advance(&engine->pacer, now_ns);
    filter_budget_start(budget, engine);
    budget->is_shared = true;
    budget->visit_ns = FILTER_PACER_VISIT_NS;
}

void filter_budget_share_event(struct filter_budget *budget, struct filter_engine *engine,
                               uint64_t now_ns)
{
    filter_budget_share(budget, engine, now_ns);
    budget->visit_ns = 0; /* the session is in the cache */
    budget->is_short = filter_pacer_is_overdrawn(&engine->pacer);
    if (budget->is_short) {
        budget->steps = SPARE_STEPS;
        budget->tests = SPARE_TESTS;
    }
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
    uint64_t steps = budget->steps;
    enum pattern_verdict verdict =
        regex_match(budget->engine->patterns, filter->patterns[step->first],
                    subject_value(subject, entry), &budget->steps);
    budget->exceeded += verdict == PATTERN_EXCEEDED;
    budget->is_spent = budget->is_spent || verdict == PATTERN_SPENT;
    if (budget->is_shared)
        filter_pacer_charge(&budget->engine->pacer, (steps - budget->steps) * FILTER_PACER_STEP_NS);
    return verdict == PATTERN_YES;
}

static inline void charge_tests(struct filter_budget *budget, uint32_t tests)
{
    if (budget->tests < tests) {
        budget->is_spent = true;
        tests = (uint32_t)budget->tests;
    }
    budget->tests -= tests;
    if (budget->is_shared)
        filter_pacer_charge(&budget->engine->pacer,
                            budget->visit_ns + (uint64_t)tests * FILTER_PACER_TEST_NS);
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

bool filter_is_costly(const struct filter *filter)
{
    return filter->patterns_count > 0 || filter->steps_count > CHEAP_TERMS_MAX;
}

bool filter_tests_key(const struct filter *filter, struct span key)
{
    for (uint32_t i = 0; i < filter->steps_count; i++) {
        const struct program_step *step = &filter->steps[i];
        if (step->test != PROGRAM_HAS_ROLES &&
            span_equal(span_of(filter->strings + step->key_at, step->key_bytes), key))
            return true;
    }
    return false;
}

bool filter_tests_role(const struct filter *filter, struct span role)
{
    for (uint32_t i = 0; i < filter->steps_count; i++) {
        const struct program_step *step = &filter->steps[i];
        for (uint32_t j = 0; step->test == PROGRAM_HAS_ROLES && j < step->count; j++) {
            if (span_equal(value_span(filter, step->first + j), role))
                return true;
        }
    }
    return filter_tests_key(filter, subject_key_text(KEY_ROLES));
}

struct span filter_print(const struct filter *filter)
{
    return filter->canonical;
}
