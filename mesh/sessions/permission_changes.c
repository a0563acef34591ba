/* permission_changes.c - a scope's selector is the intersection of a rule and the given selector,
 * with a changed value at its variable. A path belongs to the first rule whose verdict on it has
 * changed, and to the first variable of that rule whose verdict has. */
#include "mesh/sessions/permission_changes.h"

#include "proto/request.h"
#include "proto/selector.h"

/* A variable before the changed one is replaced by each of its values if it has at most this many.
 * A `+` costs a search for each name at that level of the tree, such as each tenant. */
enum { EXPANDED_VALUES_MAX = 8 };

/* A search for the scopes of one rule. */
struct search {
    struct permission_scope scope;
    struct span within;
    /* the segment at each variable: a literal of `within`, a substituted value, or empty for any */
    struct span values[PERMISSIONS_RULE_VARIABLES_MAX];
    uint64_t examined;
    permission_scope_fn *visit;
    void *visitor;
};

/* Iterates over a variable's values: all new ones, then the old ones that are gone. */
struct values {
    const struct value_set *before, *after;
    struct span name;
    uint32_t at_before, at_after;
};

static struct values values_of(const struct search *search, unsigned variable)
{
    const struct permission_change *change = search->scope.change;
    const struct permission_variable *named =
        permissions_variable(change->permissions, search->scope.rule, variable);
    return (struct values){.before = permissions_values(change->before, named),
                           .after = permissions_values(change->after, named),
                           .name = span_of(named->name, named->bytes)};
}

static bool next_value(struct values *values, struct span *value)
{
    if (value_set_next(values->after, values->name, &values->at_after, value))
        return true;
    while (value_set_next(values->before, values->name, &values->at_before, value)) {
        if (!value_set_has(values->after, values->name, *value))
            return true;
    }
    return false;
}

static bool has_few_values(struct values values)
{
    struct span value;
    unsigned count = 0;
    while (count <= EXPANDED_VALUES_MAX && next_value(&values, &value))
        count++;
    return count <= EXPANDED_VALUES_MAX;
}

/* Returns whether the variable matches segments that no set of values lists. */
static bool is_unlisted(const struct search *search, unsigned variable)
{
    const struct permission_variable *named =
        permissions_variable(search->scope.change->permissions, search->scope.rule, variable);
    return permissions_is_builtin(named);
}

static bool has_changed(const struct permission_change *change, const struct permission_rule *rule,
                        unsigned variable, struct span value)
{
    const struct permissions *permissions = change->permissions;
    return permissions_has_value(permissions, change->before, rule, variable, value) !=
           permissions_has_value(permissions, change->after, rule, variable, value);
}

/* Consumes a segment of a selector, in which a final `**` repeats forever. */
static struct span next_segment(struct span *rest)
{
    return selector_is_rest(*rest) ? *rest : selector_segment(rest);
}

/* Visits the intersection of the two selectors, which meet, with the values substituted. */
static void visit_scope(struct search *search)
{
    uint8_t text[PATH_BYTES_MAX + sizeof "/**" - 1];
    const struct permission_rule *rule = search->scope.rule;
    struct span of_rule = permissions_selector(search->scope.change->permissions, rule);
    struct span within = search->within, segment = {0};
    struct writer writer;
    unsigned variable = 0;
    writer_init(&writer, text, sizeof text);
    for (uint16_t position = 1; of_rule.bytes > 0 && within.bytes > 0 && !selector_is_rest(segment);
         position++) {
        struct span other = next_segment(&within);
        segment = next_segment(&of_rule);
        if (selector_is_rest(segment) || (selector_is_any(segment) && !selector_is_rest(other)))
            segment = other;
        if (variable < rule->variables_count && rule->positions[variable] == position) {
            segment = search->values[variable].bytes > 0 ? search->values[variable] : segment;
            variable++;
        }
        writer_span(&writer, span_text(position > 1 ? "/" : ""));
        writer_span(&writer, segment);
    }
    search->scope.selector = span_of(text, sizeof text - writer.left);
    if (!writer.is_bad) /* otherwise no path is long enough to match */
        search->visit(search->visitor, &search->scope);
    search->scope.selector = (struct span){0};
}

/* Visits the scope for each combination of the values of the variables before the changed one. */
static void visit_expanded(struct search *search)
{
    struct span choices[PERMISSIONS_RULE_VARIABLES_MAX][EXPANDED_VALUES_MAX];
    unsigned counts[PERMISSIONS_RULE_VARIABLES_MAX] = {0}, combinations = 1;
    for (unsigned i = 0; i < search->scope.variable; i++) {
        struct values values = values_of(search, i);
        struct span value;
        if (search->values[i].bytes > 0 || is_unlisted(search, i) || !has_few_values(values))
            continue;
        while (counts[i] < EXPANDED_VALUES_MAX && next_value(&values, &value))
            choices[i][counts[i]++] = value;
        combinations *= counts[i];
    }
    for (unsigned combination = 0; combination < combinations; combination++) {
        struct search expanded = *search;
        for (unsigned i = 0, rest = combination; i < search->scope.variable; i++) {
            if (counts[i] == 0)
                continue;
            expanded.values[i] = choices[i][rest % counts[i]];
            rest /= counts[i];
        }
        visit_scope(&expanded);
    }
    search->examined += combinations;
}

/* Visits the scopes of the changed values of one variable. */
static void visit_variable(struct search *search, unsigned variable)
{
    const struct permission_scope *scope = &search->scope;
    struct span *value = &search->values[variable];
    struct values values = values_of(search, variable);
    search->scope.variable = variable;
    if (values.before == values.after)
        return;
    if (value->bytes > 0) {
        if (has_changed(scope->change, scope->rule, variable, *value))
            visit_expanded(search);
        return;
    }
    for (; next_value(&values, value); search->examined++) {
        if (has_changed(scope->change, scope->rule, variable, *value))
            visit_expanded(search);
    }
    *value = (struct span){0};
}

/* Fills in the segments that the caller's selector or the principal determine. */
static void fix_values(struct search *search)
{
    const struct permission_change *change = search->scope.change;
    const struct permission_rule *rule = search->scope.rule;
    for (unsigned i = 0; i < rule->variables_count; i++) {
        struct span segment = permissions_segment(rule, i, search->within);
        if (!selector_is_any(segment) && !selector_is_rest(segment))
            search->values[i] = segment;
        else if (permissions_variable(change->permissions, rule, i)->source == VARIABLE_PRINCIPAL &&
                 selector_is_literal(change->principal))
            search->values[i] = change->principal;
    }
}

uint64_t permission_changes_visit(const struct permission_change *change, struct span within,
                                  permission_scope_fn *visit, void *visitor)
{
    const struct permissions *permissions = change->permissions;
    const struct permission_rule *rule;
    uint32_t at = permissions->first[change->permission];
    uint64_t examined = 0;
    while ((rule = permissions_next_rule(permissions, change->after, change->permission, &at)) !=
           NULL) {
        if (!selector_meets(permissions_selector(permissions, rule), within))
            continue;
        struct search search = {.scope = {.change = change, .rule = rule},
                                .within = within,
                                .visit = visit,
                                .visitor = visitor};
        fix_values(&search);
        for (unsigned i = 0; i < rule->variables_count; i++)
            visit_variable(&search, i);
        examined += search.examined;
    }
    return examined;
}

bool permission_changes_is_in_scope(const struct permission_scope *scope, struct span path)
{
    const struct permission_change *change = scope->change;
    const struct permissions *permissions = change->permissions;
    const struct permission_rule *rule;
    uint32_t at = permissions->first[change->permission];
    do {
        rule = permissions_next_rule(permissions, change->after, change->permission, &at);
    } while (rule != NULL && permissions_rule_allows(permissions, change->before, rule, path) ==
                                 permissions_rule_allows(permissions, change->after, rule, path));
    if (rule != scope->rule)
        return false;
    for (unsigned i = 0; i < scope->variable; i++) {
        if (has_changed(change, scope->rule, i, permissions_segment(scope->rule, i, path)))
            return false;
    }
    return true;
}
