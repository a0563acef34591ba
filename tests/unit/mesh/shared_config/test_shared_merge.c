/* test_shared_merge.c - which concurrent documents merge, and into what. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/shared_config/shared_history.h"
#include "mesh/shared_config/shared_merge.h"
#include "mesh/shared_config/shared_text.h"
#include "tests/unit/mesh/shared_config/texts.h"

static const struct mesh_config config = {.name = "a"};
static struct context context;
static struct shared_documents documents;
static bool is_forced;

static void begin(void)
{
    context = (struct context){.config = &config, .memory = texts_memory};
    documents = (struct shared_documents){.memory = &context.memory};
}

static void end(void)
{
    shared_documents_clear(&documents);
    texts_memory = context.memory;
    texts_check_memory();
}

TestSuite(shared_merge, .init = begin, .fini = end);

static struct shared_held *edit(const struct shared_held *base, const char *text)
{
    char lines[SHARED_LINES_BYTES_MAX];
    const struct shared_draft draft = {span_text(text), {base}, base != NULL};
    struct span before = base == NULL ? span_text("") : base->document.text;
    const struct shared_change change = {
        .lines = shared_text_diff(&context.memory, before, draft.text, lines)};
    return shared_history_extend(&context.memory, &draft, change);
}

static void diverge(const char *base, const char *one, const char *other)
{
    struct shared_held *root = edit(NULL, base);
    shared_documents_clear(&documents);
    shared_documents_take(&documents, edit(root, one));
    shared_documents_take(&documents, edit(root, other));
    shared_documents_free(&context.memory, &root);
}

static bool merge(void)
{
    struct shared_held *merged = shared_merge_next(&context, &documents, &is_forced);
    if (merged == NULL)
        return false;
    shared_documents_take(&documents, merged);
    return true;
}

static bool has_line(struct span wanted)
{
    struct shared_line line = {0};
    for (struct span rest = documents.held[0]->document.text; shared_text_next(&rest, &line);) {
        if (span_equal(line.whole, wanted))
            return true;
    }
    return false;
}

/* Requires exactly these lines, in any order. */
static void expect_text(const char *text)
{
    struct shared_line line = {0};
    cr_assert_eq(documents.count, 1);
    cr_assert_eq(documents.held[0]->document.text.bytes, strlen(text), "%s", text);
    for (struct span rest = span_text(text); shared_text_next(&rest, &line);)
        cr_assert(has_line(line.whole), "%s", text);
}

Test(shared_merge, takes_each_line_from_the_side_that_changed_it)
{
    static const char *const rows[][4] = {
        {"", "user a", "user b", "user a\nuser b\n"},
        {"user a", "", "user a\nuser b", "user b\n"},
        {"user a\nuser b", "user a", "user b", ""},
        {"", "user a\nuser b", "user a\nrole a", "user a\nuser b\nrole a\n"},
        {"user a " HASH_A "\nrole r read", "user a " HASH_B "\nrole r read",
         "user a " HASH_A "\nrole r", "user a " HASH_B "\nrole r\n"},
        {"key " KEY_A " ada", "key " KEY_A, "key " KEY_A " ada\nkey " KEY_B " bob",
         "key " KEY_A "\nkey " KEY_B " bob\n"},
        {"#+ jwt k1 A\n#+ keep a last=1", "#+ keep a last=1", "#+ jwt k1 A\n#+ keep a last=2",
         "#+ keep a last=2\n"},
        {"# old", "# old\n# one", "# old\n# two", "# old\n# one\n# two\n"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        diverge(rows[i][0], rows[i][1], rows[i][2]);
        cr_assert(merge() && !is_forced, "row %zu", i);
        expect_text(rows[i][3]);
    }
}

Test(shared_merge, leaves_changes_of_one_line_in_conflict)
{
    static const char *const rows[][3] = {
        {"user a " HASH_A, "user a", "user a " HASH_B}, {"user a " HASH_A, "user a", ""},
        {"", "user a " HASH_A, "user a " HASH_B},       {"", "#+ jwt k1 A", "#+ jwt k1 B"},
        {"#+ later x", "", "#+ later x\nuser a"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        diverge(rows[i][0], rows[i][1], rows[i][2]);
        cr_assert_not(merge(), "row %zu", i);
    }
}

Test(shared_merge, a_merge_is_not_the_author_of_its_lines)
{
    diverge("", "user a", "user b");
    bool is_a = has_line(span_text("user a"));
    struct shared_held *lifted = edit(documents.held[is_a ? 0 : 1], "user c");
    cr_assert(merge());
    shared_documents_take(&documents, lifted);
    cr_assert(merge());
    expect_text("user b\nuser c\n");
}

Test(shared_merge, a_truncated_log_hides_no_ban)
{
    static char many[16384];
    size_t bytes = 0;
    for (int i = 0; i < 1000; i++)
        bytes += (size_t)snprintf(many + bytes, sizeof many - bytes, "user u%d\n", i);
    diverge("", many, "user a");
    cr_assert(merge() && has_line(span_text("user a")) && has_line(span_text("user u999")));
    diverge("", many, "user u999 " HASH_A);
    cr_assert_not(merge());
    diverge("user u999 " HASH_A, many, "");
    cr_assert_not(merge());
}

Test(shared_merge, two_documents_that_exceed_a_limit_together_stay_apart)
{
    static char texts[2][1024];
    for (size_t side = 0; side < 2; side++) {
        for (size_t i = 0, at = 0; i < 40; i++)
            at += (size_t)snprintf(texts[side] + at, 1024 - at, "role r%zu read\n", 2 * i + side);
    }
    diverge("", texts[0], texts[1]);
    cr_assert_not(merge());
}

Test(shared_merge, a_ban_is_merged_by_force_before_it_counts_as_replaced)
{
    diverge("user a " HASH_A, "user a", "user a " HASH_B);
    const struct shared_held *base = documents.held[has_line(span_text("user a")) ? 1 : 0];
    while (!merge()) {
        shared_documents_take(&documents, edit(base, "user a " HASH_B "\nuser b"));
        cr_assert_eq(documents.count, 2);
        base = documents.held[0];
    }
    cr_assert(is_forced);
    expect_text("user a\nuser b\n");
}
