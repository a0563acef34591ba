/* permission_explain.c - the texts of denials and of EXPLAIN. */
#include "mesh/sessions/permission_explain.h"

#include "proto/selector.h"

static const char omitted[] = "  ..\n";

static void add_variable(struct strbuf *text, const struct permission_variable *variable)
{
    strbuf_add(text, permissions_source_prefix((enum variable_source)variable->source));
    strbuf_add_span(text, span_of(variable->name, variable->bytes));
}

static bool has_segment(const struct permission_question *question,
                        const struct permission_rule *rule, unsigned variable)
{
    return permissions_has_value(question->permissions, question->set, rule, variable,
                                 permissions_segment(rule, variable, question->path));
}

static bool has_shape(const struct permission_question *question,
                      const struct permission_rule *rule)
{
    return selector_covers(permissions_selector(question->permissions, rule), question->path);
}

/* Returns the first failing claim or grant of the rule with the fewest of them, and its segment.
 * NULL: no rule would match with other claims or grants. */
static const struct permission_variable *find_failing(const struct permission_question *question,
                                                      struct span *segment)
{
    const struct permissions *permissions = question->permissions;
    const struct permission_variable *found = NULL;
    const struct permission_rule *rule;
    uint32_t at = permissions->first[question->permission];
    unsigned fewest = PERMISSIONS_RULE_VARIABLES_MAX + 1;
    while ((rule = permissions_next_rule(permissions, question->set, question->permission, &at)) !=
           NULL) {
        unsigned failing = 0, first = 0;
        bool could_match = rule->variables_count > 0 && has_shape(question, rule);
        for (unsigned i = 0; could_match && i < rule->variables_count; i++) {
            if (has_segment(question, rule, i))
                continue;
            first = failing++ == 0 ? i : first;
            could_match = !permissions_is_builtin(permissions_variable(permissions, rule, i));
        }
        if (!could_match || failing == 0 || failing >= fewest)
            continue;
        fewest = failing;
        found = permissions_variable(permissions, rule, first);
        *segment = permissions_segment(rule, first, question->path);
    }
    return found;
}

void permission_explain_denial(const struct permission_question *question, struct strbuf *message)
{
    /* A longer path is truncated, so that the reason fits behind it. */
    enum { PATH_SHOWN_BYTES = 300 };
    struct span segment = {0}, path = question->path;
    const struct permission_variable *failing = find_failing(question, &segment);
    if (failing == NULL) {
        permissions_format_denied(message, question->permission, path);
        return;
    }
    strbuf_start(message, "the session has no permission ");
    strbuf_add(message, permissions_name(question->permission));
    strbuf_add(message, " for ");
    strbuf_add_span(message, span_truncated(path, PATH_SHOWN_BYTES));
    strbuf_add(message, "; ");
    add_variable(message, failing);
    strbuf_add(message, " lacks ");
    strbuf_add_span(message, segment);
}

static void write_text(struct writer *writer, const char *text)
{
    writer_span(writer, span_text(text));
}

/* Begins the line of an entry with its role and permission. */
static void write_entry(const struct permission_question *question, uint32_t role,
                        struct writer *writer)
{
    const struct permission_role *roles = question->permissions->roles;
    write_text(writer, "  ");
    if (role == PERMISSIONS_ROLES_MAX)
        write_text(writer, "this user");
    else
        writer_span(writer, span_of(roles[role].name, roles[role].bytes));
    write_text(writer, "  ");
    write_text(writer, permissions_name(question->permission));
}

/* Writes the rule's selector as it was configured. */
static void write_selector(const struct permissions *permissions,
                           const struct permission_rule *rule, struct writer *writer)
{
    struct span rest = permissions_selector(permissions, rule);
    unsigned next = 0;
    for (uint16_t position = 1; rest.bytes > 0; position++) {
        struct span segment = selector_segment(&rest);
        struct strbuf text;
        if (next < rule->variables_count && rule->positions[next] == position) {
            const struct permission_variable *variable =
                permissions_variable(permissions, rule, next++);
            bool has_braces = variable->source != VARIABLE_PRINCIPAL;
            strbuf_start(&text, has_braces ? "*{" : "");
            add_variable(&text, variable);
            strbuf_add(&text, has_braces ? "}" : "");
            segment = strbuf_span(&text);
        }
        write_text(writer, position == 1 ? ":" : "/");
        writer_span(writer, segment);
    }
}

static void write_variable(const struct permission_question *question,
                           const struct permission_rule *rule, unsigned index, struct span record,
                           struct writer *writer)
{
    const struct permission_variable *variable =
        permissions_variable(question->permissions, rule, index);
    bool is_match = has_segment(question, rule, index);
    struct strbuf line;
    strbuf_start(&line, "      ");
    add_variable(&line, variable);
    if (permissions_is_builtin(variable))
        strbuf_add(&line, is_match ? " is " : " is not ");
    else
        strbuf_add(&line, is_match ? " has " : " lacks ");
    strbuf_add_span(&line, permissions_segment(rule, index, question->path));
    if (!is_match && !permissions_is_builtin(variable)) {
        uint32_t values = value_set_count(permissions_values(question->set, variable),
                                          span_of(variable->name, variable->bytes));
        strbuf_add(&line, " (");
        if (variable->source == VARIABLE_GRANT) {
            strbuf_add_span(&line, record);
            strbuf_add(&line, ", ");
        }
        strbuf_add_number(&line, values);
        strbuf_add(&line, values == 1 ? " value)" : " values)");
    }
    writer_span(writer, strbuf_span(&line));
    write_text(writer, "\n");
}

static void write_rule(const struct permission_question *question,
                       const struct permission_rule *rule, struct span record,
                       struct writer *writer)
{
    write_entry(question, rule->role, writer);
    write_selector(question->permissions, rule, writer);
    if (!has_shape(question, rule)) {
        write_text(writer, "  (other paths)\n");
        return;
    }
    bool allows =
        permissions_rule_allows(question->permissions, question->set, rule, question->path);
    write_text(writer, allows ? "  (allows it)\n" : "\n");
    for (unsigned i = 0; i < rule->variables_count; i++)
        write_variable(question, rule, i, record, writer);
}

/* Writes the rules with or without the path's shape. Returns false if one does not fit. */
static bool write_rules(const struct permission_question *question, bool with_shape,
                        struct span record, struct writer *writer)
{
    const struct permissions *permissions = question->permissions;
    const struct permission_rule *rule;
    uint32_t at = permissions->first[question->permission];
    while ((rule = permissions_next_rule(permissions, question->set, question->permission, &at)) !=
           NULL) {
        struct writer before = *writer;
        if (has_shape(question, rule) == with_shape)
            write_rule(question, rule, record, writer);
        if (writer->is_bad || writer->left < sizeof omitted) {
            *writer = before;
            return false;
        }
    }
    return true;
}

void permission_explain_details(const struct permission_question *question, struct span record,
                                struct writer *writer)
{
    const struct permissions *permissions = question->permissions;
    if (!permissions_allow_somewhere(question->set, question->permission)) {
        write_text(writer, "  none of these roles, nor the role *, has ");
        write_text(writer, permissions_name(question->permission));
        write_text(writer, "\n");
    }
    uint32_t bit = 1U << question->permission;
    bool is_by_user = (question->set->granted & bit) != 0;
    for (uint32_t i = 0; i < permissions->roles_count; i++) {
        if ((question->set->roles >> i & 1) == 0 ||
            (permissions->roles[i].summary.granted & bit) == 0)
            continue;
        is_by_user = false;
        write_entry(question, i, writer);
        write_text(writer, "  (allows it)\n");
    }
    if (is_by_user) {
        write_entry(question, PERMISSIONS_ROLES_MAX, writer);
        write_text(writer, "  (allows it)\n");
    }
    if (!write_rules(question, true, record, writer) ||
        !write_rules(question, false, record, writer))
        write_text(writer, omitted);
}
