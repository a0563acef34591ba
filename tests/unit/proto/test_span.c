/* test_span.c - spans, ids, and what counts as text. */
#include <criterion/criterion.h>

#include "proto/span.h"

#define TEXT(literal) span_of((literal), sizeof(literal) - 1)

Test(span_is_text, takes_every_length_of_character_at_its_limits)
{
    cr_assert(span_is_text((struct span){0}));
    cr_assert(span_is_text(TEXT("a")));
    cr_assert(span_is_text(TEXT("\x01\x7f")));
    cr_assert(span_is_text(TEXT("\xc2\x80\xdf\xbf")));
    cr_assert(span_is_text(TEXT("\xe0\xa0\x80\xed\x9f\xbf\xee\x80\x80\xef\xbf\xbf")));
    cr_assert(span_is_text(TEXT("\xf0\x90\x80\x80\xf4\x8f\xbf\xbf")));
    cr_assert(span_is_text(TEXT("sixteen ascii..\xc3\xa9 and then some more ascii")));
}

Test(span_is_text, refuses_nul_wherever_it_is)
{
    char text[33];
    for (size_t at = 0; at < sizeof text; at++) {
        memset(text, 'a', sizeof text);
        text[at] = '\0';
        cr_assert(!span_is_text(span_of(text, sizeof text)), "NUL at %zu", at);
    }
}

Test(span_is_text, refuses_overlong_forms_surrogates_and_what_lies_above_unicode)
{
    cr_assert(!span_is_text(TEXT("\xc0\x80")));
    cr_assert(!span_is_text(TEXT("\xc1\xbf")));
    cr_assert(!span_is_text(TEXT("\xe0\x9f\xbf")));
    cr_assert(!span_is_text(TEXT("\xed\xa0\x80")));
    cr_assert(!span_is_text(TEXT("\xf0\x8f\xbf\xbf")));
    cr_assert(!span_is_text(TEXT("\xf4\x90\x80\x80")));
    cr_assert(!span_is_text(TEXT("\xf5\x80\x80\x80")));
    cr_assert(!span_is_text(TEXT("\xff")));
}

Test(span_is_text, refuses_cut_characters_and_stray_continuations)
{
    cr_assert(!span_is_text(TEXT("\x80")));
    cr_assert(!span_is_text(TEXT("\xc3")));
    cr_assert(!span_is_text(TEXT("\xe2\x82")));
    cr_assert(!span_is_text(TEXT("\xf0\x9f\xa7")));
    cr_assert(!span_is_text(TEXT("\xc3(")));
    cr_assert(!span_is_text(TEXT("\xe2\x82(")));
    cr_assert(!span_is_text(TEXT("seven..\xe2\x82")));
}

Test(span_equal, compares_length_and_bytes)
{
    cr_assert(span_equal(span_text("weft"), TEXT("weft")));
    cr_assert(span_equal(span_text(NULL), span_text("")));
    cr_assert(!span_equal(span_text("weft"), span_text("wef")));
    cr_assert(!span_equal(span_text("weft"), span_text("warp")));
}

Test(session_id, is_none_only_when_both_halves_are_zero)
{
    struct session_id none = {0};
    struct session_id a = {.instance = 1};
    struct session_id b = {.serial = 1};
    cr_assert(session_id_is_none(none));
    cr_assert(!session_id_is_none(a));
    cr_assert(!session_id_is_none(b));
    cr_assert(!session_id_equal(a, b));
    cr_assert(session_id_equal(a, a));
}

Test(span_truncated, never_splits_a_character)
{
    const struct span text = TEXT("a\xc3\xa9\xf0\x90\x80\x80");
    static const size_t kept[] = {0, 1, 1, 3, 3, 3, 3, 7, 7};
    for (size_t max = 0; max < sizeof kept / sizeof kept[0]; max++)
        cr_assert_eq(span_truncated(text, max).bytes, kept[max], "at most %zu", max);
    cr_assert_eq(span_truncated(TEXT("\x80\x80\x80"), 2).bytes, 0);
    cr_assert_eq(span_truncated((struct span){0}, 0).bytes, 0);
}

Test(span_character_bytes, measures_only_a_whole_and_valid_first_character)
{
    cr_assert_eq(span_character_bytes(TEXT("a\xff")), 1);
    cr_assert_eq(span_character_bytes(TEXT("\xc3\xa9z")), 2);
    cr_assert_eq(span_character_bytes(TEXT("\xf0\x90\x80\x80")), 4);
    cr_assert_eq(span_character_bytes(TEXT("\xf0\x90\x80")), 0);
    cr_assert_eq(span_character_bytes(TEXT("\0a")), 0);
    cr_assert_eq(span_character_bytes((struct span){0}), 0);
}

Test(span_insert, keeps_the_order_and_accepts_a_duplicate_when_full)
{
    static const char *const added[] = {"b", "ab", "c", "b", "a", "c"};
    static const char *const wanted[] = {"a", "ab", "b", "c"};
    struct span sorted[4];
    size_t count = 0, index;
    for (size_t i = 0; i < sizeof added / sizeof added[0]; i++)
        cr_assert(span_insert(sorted, &count, 4, span_text(added[i])));
    cr_assert_not(span_insert(sorted, &count, 4, TEXT("aa")));
    cr_assert_eq(count, 4);
    for (size_t i = 0; i < count; i++)
        cr_assert(span_search(sorted, count, span_text(wanted[i]), &index) && index == i);
    cr_assert(!span_search(sorted, count, TEXT("aa"), &index) && index == 1);
    cr_assert(!span_search(sorted, count, TEXT("d"), &index) && index == 4);
    cr_assert(!span_search(NULL, 0, TEXT("a"), &index) && index == 0);
}
