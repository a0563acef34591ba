/* filter.h - compiles and evaluates session filters.
 *
 * A filter is parsed once into a branching program. Each test jumps forward to a later test or to
 * the verdict, so evaluation needs no recursion.
 *
 *    or(and(not(a), b), c)    0 a  true -> 2   false -> 1
 *                             1 b  true -> MET false -> 2
 *                             2 c  true -> MET false -> UNMET
 *
 * Memory: a filter is one block of MEMORY_TABLES plus its compiled regular expressions. Evaluation
 * allocates nothing, except that the regex workspace grows once to fit the deepest match. */
#ifndef WEFT_MESH_FILTER_FILTER_H
#define WEFT_MESH_FILTER_FILTER_H

#include "mesh/base/memory.h"
#include "mesh/base/strbuf.h"
#include "mesh/filter/filter_pacer.h"
#include "mesh/filter/subject.h"
#include "proto/client.h"
#include "proto/command.h"

enum { DIAGNOSTICS_MAX = 8 }; /* more would help nobody */

struct diagnostic {
    uint32_t line, column; /* from 1; a character is one column */
    struct strbuf message; /* without the position */
};

struct diagnostics {
    uint32_t count;
    struct diagnostic items[DIAGNOSTICS_MAX];
};

/* Adds a diagnostic for byte `at` of the text (0..text.bytes) and returns its message for the
 * caller to write, or NULL if the list is full. O(at). */
struct strbuf *filter_diagnostics_add(struct diagnostics *diagnostics, struct span text, size_t at);

/* Returns the first diagnostic of a nonempty list as a client error, whose text points into it. */
struct client_error filter_diagnostics_first(const struct diagnostics *diagnostics);

/* FILTER_BYTES_MAX, a wire limit, bounds the text and its canonical form. List elements do not
 * count as terms: lists are binary-searched, so 5,000 ids in one `in` cost as much as 13 tests. */
enum {
    FILTER_NESTING_MAX = 64, /* around a term; each `not` counts too */
    FILTER_TERMS_MAX = 1024,
    FILTER_PATTERN_BYTES_MAX = 512 * 1024, /* of compiled regular expressions */
};

/* The workspace for parsing and regex matching that all filters of a node share. */
struct filter_engine;

/* Creates an engine of about 250 KiB of MEMORY_TABLES, touched as used. Returns NULL without
 * memory. `memory` must outlive the engine, and the engine its filters. */
struct filter_engine *filter_engine_new(struct memory *memory);
void filter_engine_destroy(struct filter_engine **engine);

/* Returns the account of the time that this engine's filters take. */
struct filter_pacer *filter_engine_pacer(struct filter_engine *engine);

struct filter;

/* Parses a filter; the text may be freed afterwards. O(text) plus regex compilation. Returns
 * ERROR_INVALID_FILTER with at least one diagnostic, or ERROR_LIMIT_REACHED without memory; *filter
 * is then NULL. */
enum error filter_parse(struct filter_engine *engine, struct span text, struct filter **filter,
                        struct diagnostics *diagnostics);
void filter_destroy(struct filter **filter);

/* Like filter_parse, for clients and peers, which share a budget for compiling patterns. Also
 * returns ERROR_LIMIT_REACHED if that budget is too low; it refills within 250 ms. */
enum error filter_parse_shared(struct filter_engine *engine, uint64_t now_ns, struct span text,
                               struct filter **filter, struct diagnostics *diagnostics);

/* The remaining CPU budget of one command's filter on this node. */
struct filter_budget {
    struct filter_engine *engine;
    uint64_t steps;    /* for regular expressions */
    uint64_t tests;    /* for everything else */
    uint32_t exceeded; /* matches that hit their own limit and failed; for a counter */
    uint32_t visit_ns; /* the estimate for reaching a session */
    bool is_spent;     /* answer the command with an error, and apply nothing */
    bool is_shared;    /* the pacer is charged */
    bool is_short;     /* it was less than a full budget: a retry may succeed */
};

/* Starts a full budget, whose use is not charged to the pacer. */
void filter_budget_start(struct filter_budget *budget, struct filter_engine *engine);

/* Starts a full budget, whose use is charged to the pacer. now_ns must be monotonic. */
void filter_budget_share(struct filter_budget *budget, struct filter_engine *engine,
                         uint64_t now_ns);

/* Does the same for testing one session that has just changed, which cannot wait. While the pacer
 * is overdrawn, the budget is short: it then covers only ordinary patterns. */
void filter_budget_share_event(struct filter_budget *budget, struct filter_engine *engine,
                               uint64_t now_ns);

/* Returns whether the session matches, or false once the budget is spent; check is_spent, which is
 * sticky, at the end. O(tests); each test is O(1), except hasRoles and matches. */
bool filter_matches(const struct filter *filter, const struct subject *subject,
                    struct filter_budget *budget);

/* Returns whether testing even a few sessions may take long: it has patterns, or many terms. */
bool filter_is_costly(const struct filter *filter);

/* Return whether the verdict may depend on that property, or on that valid role. O(filter). */
bool filter_tests_key(const struct filter *filter, struct span key);
bool filter_tests_role(const struct filter *filter, struct span role);

/* Returns the canonical text, which lives as long as the filter and parses to the same program. */
struct span filter_print(const struct filter *filter);

#endif
