/* test_advice.c - tests negated typos, and warnings. */
#include "mesh/filter/advice.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/mesh/filter/sample_sessions.h"

TestSuite(advice, .init = sample_sessions_start, .fini = sample_sessions_end);

static struct diagnostics found;

static bool is_refused(const char *text)
{
    struct filter *filter = sample_sessions_filter(text);
    filter_destroy(&filter);
    return advice_find_negated_typo(span_text(text), &found);
}

static bool first_has(const char *part)
{
    char message[STRBUF_BYTES + 1];
    if (found.count == 0)
        return false;
    const struct strbuf *first = &found.items[0].message;
    (void)snprintf(message, sizeof message, "%.*s", (int)first->bytes, first->text);
    return strstr(message, part) != NULL;
}

Test(advice, refuses_a_typo_wherever_its_absence_favors_a_match)
{
    static const char *const refused[] = {
        "$Principle ne 'a'",
        "not $Principle is 'a'",
        "not $Principle in ['a', 'b']",
        "NOT has $Principle",
        "not $Principle matches 'a.*'",
        "not not $Principle NE 'a'",
        "not (a is 'b' or (all and $Principle eq 'a'))",
        "not (not (all) and has $Principle)",
        "not (all) or hasRoles 'a' 'b' and $Principle ne 'a'",
        "has not and $Principle ne 'a'",
        "$Principle is 'b' or $Principle ne 'a'",
    };
    static const char *const accepted[] = {
        "$Principal ne 'a'",
        "$Principle is 'a'",
        "not $Principle ne 'a'",
        "not (not has $Principle)",
        "not all and $Principle is 'a'",
        "not (all) and ($Principle in ['a'])",
        "a ne '$Principle'",
        "not hasRoles '$Principle'",
        "principal ne 'a'",
        "Principal ne 'a'",
        "Name ne 'a'",
        "$Tenant ne 'a'",
    };
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        cr_expect(is_refused(refused[i]) && first_has("did you mean $Principal?"), "%s",
                  refused[i]);
    for (size_t i = 0; i < sizeof accepted / sizeof accepted[0]; i++)
        cr_expect(!is_refused(accepted[i]), "%s", accepted[i]);
    cr_assert(is_refused("all and\n not $name is 'a'"));
    cr_expect(found.count == 1 && found.items[0].line == 2 && found.items[0].column == 6);
}

/* tests/web/advice.mjs holds the dashboard to the same table. */
Test(advice, warns_as_the_table_says)
{
    char *table = sample_sessions_file("advice.tsv");
    for (char *line = table, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        *end = '\0';
        char *expected = strchr(line, '\t');
        *expected++ = '\0';
        (void)is_refused(line);
        advice_list_warnings(span_text(line), &found);
        cr_expect(strcmp(expected, "-") == 0 ? found.count == 0
                                             : found.count == 1 && first_has(expected),
                  "%s", line);
    }
    free(table);
}

Test(advice, lists_a_bounded_number_of_warnings)
{
    advice_list_warnings(span_text("has $a or has $b or has $c or has $d or has $e or has $f or "
                                   "has $g or has $h or has $i"),
                         &found);
    cr_expect_eq(found.count, DIAGNOSTICS_MAX);
}
