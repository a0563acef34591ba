/* test_shared_text.c - which texts are documents, what their lines say, and how hashes are hidden
 * and differences shown. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/shared_config/shared_text.h"
#include "proto/topic.h"
#include "tests/unit/mesh/shared_config/texts.h"

static void expect(struct span got, const char *wanted)
{
    cr_assert(span_equal(got, span_text(wanted)), "got %.*s, wanted %s", (int)got.bytes,
              got.bytes == 0 ? "" : (const char *)got.data, wanted);
}

Test(shared_text, lines_have_a_kind_a_name_and_the_rest)
{
    struct span rest = span_text("# desk\n\n\trole  trader read:prices/** view_session \r\n"
                                 "user ada " HASH_A " desk,eu\nuser bob\nkey " KEY_A " ana trader");
    struct shared_line line = {0};
    cr_assert(shared_text_next(&rest, &line) && line.kind == SHARED_LINE_NOTHING);
    cr_assert(shared_text_next(&rest, &line) && line.kind == SHARED_LINE_NOTHING);
    cr_assert(shared_text_next(&rest, &line) && line.kind == SHARED_LINE_ROLE);
    cr_assert_eq(line.number, 3);
    expect(line.whole, "role  trader read:prices/** view_session");
    expect(line.name, "trader");
    expect(line.rest, "read:prices/** view_session");
    expect(shared_text_word(&line.rest), "read:prices/**");
    expect(shared_text_word(&line.rest), "view_session");
    expect(shared_text_word(&line.rest), "");
    cr_assert(shared_text_next(&rest, &line) && line.kind == SHARED_LINE_USER);
    expect(line.proof, HASH_A);
    expect(line.rest, "desk,eu");
    cr_assert(shared_text_next(&rest, &line) && line.kind == SHARED_LINE_USER);
    expect(line.name, "bob");
    expect(line.proof, "");
    cr_assert(shared_text_next(&rest, &line) && line.kind == SHARED_LINE_KEY);
    expect(line.name, KEY_A);
    expect(line.proof, "ana");
    cr_assert_not(shared_text_next(&rest, &line));
    cr_assert_eq(line.number, 6);
}

Test(shared_text, good_ones_are_accepted)
{
    static const char *const texts[] = {
        "",
        "\n\n# nothing\n",
        "role * send_to_handler:public/**\nrole guest\nuser guest\nkey " KEY_A,
        "user ada = desk\nuser bob " HASH_A "\nkey " KEY_A " ana a,b\nkey " KEY_B " ana",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct shared_error fault;
        cr_assert(shared_text_validate(&texts_memory, span_text(texts[i]), &fault), "%s: %.*s",
                  texts[i], (int)fault.message.bytes, fault.message.text);
    }
    texts_check_memory();
}

Test(shared_text, bad_ones_are_refused_with_the_line_and_without_secrets)
{
    static const struct {
        const char *text;
        uint32_t line;
        const char *why;
    } rows[] = {
        {"role a\nusr ada", 2, "must begin with role, user, key"},
        {"user ada\n\nuser bob\nuser ada = desk", 4, "same name"},
        {"role a view_session configure", 1, "local files"},
        {"role a view_sesion", 1, "unknown permission"},
        {"role \"a\"", 1, "a role is"},
        {"role", 1, "a role is"},
        {"user", 1, "expected user"},
        {"user ada secret", 1, "neither an Argon2id hash"},
        {"user ada = a b", 1, "too many words"},
        {"user ada = a,,b", 1, "32 roles"},
        {"key tooshort ana", 1, "40 characters"},
        {"!17-9c41aa02 user ada = desk", 1, "this line is in conflict"},
        {"user \xff", 0, "UTF-8"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct shared_error fault;
        char why[STRBUF_BYTES + 1];
        cr_assert_not(shared_text_validate(&texts_memory, span_text(rows[i].text), &fault), "%s",
                      rows[i].text);
        snprintf(why, sizeof why, "%.*s", (int)fault.message.bytes, fault.message.text);
        cr_assert_eq(fault.line, rows[i].line, "%s: line %u", rows[i].text, fault.line);
        cr_assert(strstr(why, rows[i].why) != NULL, "%s: %s", rows[i].text, why);
        cr_assert(strstr(why, "secret") == NULL, "%s", why);
    }
    texts_check_memory();
}

Test(shared_text, too_large_ones_are_refused)
{
    struct shared_error fault;
    char *text = malloc(SHARED_TEXT_BYTES_MAX + 1);
    memset(text, '\n', SHARED_TEXT_BYTES_MAX + 1);
    cr_assert_not(
        shared_text_validate(&texts_memory, span_of(text, SHARED_TEXT_BYTES_MAX + 1), &fault));
    cr_assert(shared_text_validate(&texts_memory, span_of(text, SHARED_TEXT_BYTES_MAX), &fault));
    size_t bytes = 7;
    memcpy(text, "role a ", 7);
    for (int i = 0; i < 1025; i++)
        bytes += (size_t)snprintf(text + bytes, 12, "read:x%d ", i);
    cr_assert_not(shared_text_validate(&texts_memory, span_of(text, bytes), &fault));
    cr_assert_eq(fault.line, 1);
    free(text);
}

/* -- hashes -- */

Test(shared_hashes, hidden_ones_come_back_with_the_same_text)
{
    static const char text[] = "# a\r\nuser  ada\t" HASH_A " desk\nuser bob\nrole = read\n"
                               "key " KEY_A " ana\nuser eva " HASH_B;
    static const char wanted[] = "# a\r\nuser  ada\t= desk\nuser bob\nrole = read\n"
                                 "key " KEY_A " ana\nuser eva =";
    uint8_t hidden[sizeof text];
    struct span shown = shared_text_hashes_hide(span_text(text), hidden), filled;
    const struct span replaced = span_text(text);
    struct shared_error fault;
    expect(shown, wanted);
    cr_assert(shared_text_hashes_fill(&texts_memory, shown, &replaced, 1, (struct span){0}, &filled,
                                      &fault));
    expect(filled, text);
    cr_assert_eq(filled.data[filled.bytes], '\0');
    memory_free(&texts_memory, MEMORY_QUEUES, (void *)(uintptr_t)filled.data, filled.bytes + 1);
    texts_check_memory();
}

Test(shared_hashes, of_deleted_users_return_only_on_request)
{
    const struct span replaced = span_text("user ada " HASH_A);
    const struct span former = span_text("user ada " HASH_B "\nuser bob " HASH_B);
    struct shared_error fault;
    struct span filled;
    cr_assert_not(shared_text_hashes_fill(&texts_memory, span_text("user bob ="), &replaced, 1,
                                          former, &filled, &fault));
    cr_assert_not(shared_text_hashes_fill(&texts_memory, span_text("user eva =deleted"), &replaced,
                                          1, former, &filled, &fault));
    cr_assert(shared_text_hashes_fill(&texts_memory, span_text("user bob =deleted x\nuser ada ="),
                                      &replaced, 1, former, &filled, &fault));
    expect(filled, "user bob " HASH_B " x\nuser ada " HASH_A);
    memory_free(&texts_memory, MEMORY_QUEUES, (void *)(uintptr_t)filled.data, filled.bytes + 1);
    texts_check_memory();
}

Test(shared_hashes, none_or_two_are_refused)
{
    const struct span replaced[] = {span_text("user ada " HASH_A "\nuser bob " HASH_A),
                                    span_text("user ada " HASH_B "\nuser bob " HASH_A)};
    struct shared_error fault;
    struct span filled;
    cr_assert_not(shared_text_hashes_fill(&texts_memory, span_text("user bob =\nuser ada ="),
                                          replaced, 2, (struct span){0}, &filled, &fault));
    cr_assert_eq(fault.line, 2);
    cr_assert_not(shared_text_hashes_fill(&texts_memory, span_text("user eva ="), replaced, 2,
                                          (struct span){0}, &filled, &fault));
    cr_assert_eq(fault.line, 1);
    cr_assert(shared_text_hashes_fill(&texts_memory, span_text("user bob ="), replaced, 2,
                                      (struct span){0}, &filled, &fault));
    expect(filled, "user bob " HASH_A);
    memory_free(&texts_memory, MEMORY_QUEUES, (void *)(uintptr_t)filled.data, filled.bytes + 1);
    texts_check_memory();
}

/* -- differences -- */

Test(shared_text_diff, shows_lines_without_hashes_and_keys)
{
    char lines[SHARED_LINES_BYTES_MAX];
    struct span before = span_text("# old\nrole a read\nuser ada " HASH_A " desk\nuser bob " HASH_A
                                   "\nkey " KEY_A " ana trader\nuser same " HASH_A);
    struct span after = span_text("user same  " HASH_A "\nuser ada\nuser bob " HASH_B
                                  "\n# new\nrole b\nrole a read");
    expect(
        shared_text_diff(&texts_memory, before, after, lines),
        "-user ada = desk\n+user ada\n-user bob =\n+user bob =\n+role b\n-key rq:rM.. ana trader");
    expect(shared_text_diff(&texts_memory, before, before, lines), "");
    texts_check_memory();
}

Test(shared_text_diff, shows_directives_after_a_separator)
{
    char lines[SHARED_LINES_BYTES_MAX], joined[SHARED_LINES_BYTES_MAX];
    struct span before = span_text("#+ jwt k1 AAAA\n#+ keep a last=1\n");
    struct span after =
        span_text("#+ keep a last=1\n#+ jwt k1 BBBB\n#+ jwt k1 BBBB\n#+ later\nrole b\n");
    struct span shown = shared_text_diff(&texts_memory, before, after, lines);
    expect(shown, "+role b\n.\n-#+ jwt k1 AAAA\n+#+ jwt k1 BBBB");
    expect(span_of(joined, shared_text_diff_join(shown, joined)),
           "+role b -#+ jwt k1 AAAA +#+ jwt k1 BBBB");
    expect(shared_text_diff(&texts_memory, after, after, lines), "");
    texts_check_memory();
}

Test(shared_text, mistyped_directives_are_recognized)
{
    static const char *const mistyped[] = {"#+keep a last=1", "#+ Keep a last=1", "#+ kep a",
                                           "# + jwt k1 AAAA", "#+\xc2\xa0keep a last=1"};
    static const char *const others[] = {
        "", "#", "#+", "#+----+", "# + an item", "# keep a last=1", "#+ keep a last=1", "role a"};
    for (size_t i = 0; i < sizeof mistyped / sizeof mistyped[0]; i++)
        cr_expect(shared_text_is_unknown_directive(span_text(mistyped[i])), "%s", mistyped[i]);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        cr_expect_not(shared_text_is_unknown_directive(span_text(others[i])), "%s", others[i]);
}

Test(shared_text_diff, says_that_lines_lack)
{
    char *text = malloc(64 * 1024), lines[SHARED_LINES_BYTES_MAX];
    size_t bytes = 0;
    for (int i = 0; i < 2000; i++)
        bytes += (size_t)snprintf(text + bytes, 32, "user name-%d\n", i);
    struct span shown =
        shared_text_diff(&texts_memory, (struct span){0}, span_of(text, bytes), lines);
    cr_assert(shown.bytes <= sizeof lines && shown.bytes > sizeof lines - 64);
    cr_assert(memcmp(shown.data + shown.bytes - 3, "\n..", 3) == 0);
    free(text);
}

Test(shared_text, rules_for_messages_are_comments)
{
    struct topic_rule rule;
    const char *fault;
    cr_assert(
        shared_text_rule(span_text("#+ keep chat/** last=1000 age=1d authors"), &rule, &fault));
    expect(rule.selector, "chat/**");
    cr_assert(rule.last == 1000 && rule.age_ms == 86400000 && rule.authors && fault == NULL);
    cr_assert(shared_text_rule(span_text("#+ keep a/+ last=0"), &rule, &fault));
    cr_assert_not(shared_text_rule(span_text("# keep chat/** last=1"), &rule, &fault));
    cr_assert_null(fault);
    cr_assert_not(shared_text_rule(span_text("#+ later sub"), &rule, &fault));
    cr_assert_null(fault, "of a later version");
}

Test(shared_text, expect_is_a_directive_with_one_number)
{
    static const char *const invalid[] = {"#+ set expect", "#+ set expect 0", "#+ set expect 10001",
                                          "#+ set expect 3 4", "#+ set expect 4294967299"};
    uint32_t nodes = 0;
    const char *fault;
    cr_assert(shared_text_expect(span_text("#+ set  expect 5"), &nodes, &fault) && nodes == 5);
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        cr_assert_not(shared_text_expect(span_text(invalid[i]), &nodes, &fault), "%s", invalid[i]);
        cr_assert(fault != NULL && shared_text_is_directive(span_text(invalid[i])));
    }
    cr_assert(shared_text_is_unknown_directive(span_text("#+ set later 5")));
}

Test(shared_text, keys_of_tokens_are_comments)
{
    struct span kid, key;
    const char *fault;
    cr_assert(shared_text_token_key(span_text("#+ jwt  k1 MCow="), &kid, &key, &fault));
    cr_assert_null(fault);
    expect(kid, "k1");
    expect(key, "MCow=");
    cr_assert_not(shared_text_token_key(span_text("# jwt k1 MCow="), &kid, &key, &fault));
    cr_assert_null(fault);
}

Test(shared_text, bad_rules_for_messages_are_refused)
{
    static const char *const bad[] = {
        "#+ keep",           "#+ keep a//b last=1",    "#+ keep a",
        "#+ keep a last=",   "#+ keep a last=10001",   "#+ keep a last=1d",
        "#+ keep a age=1w",  "#+ keep a age=0s",       "#+ keep a age=5",
        "#+ keep a last",    "#+ keep a last=1 autor", "#+ jwt k1",
        "#+ jwt k1 MCow= x",
    };
    struct memory memory = {.limit = {[MEMORY_QUEUES] = 1 << 20}};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct shared_error fault;
        cr_assert_not(shared_text_validate(&memory, span_text(bad[i]), &fault), "%s", bad[i]);
        cr_assert_eq(fault.line, 1);
    }
}
