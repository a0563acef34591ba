/* test_local_handlers.c - checks the records of registrations. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/requests/local_handlers.h"

enum { SESSIONS = 8, MS = 1000000 };

static struct context context;
static struct local_handlers *table;

static void set_up(void)
{
    context = (struct context){
        .memory = {.limit = {[MEMORY_TABLES] = 16 << 20, [MEMORY_PROPERTIES] = 4 << 20}}};
    static const uint8_t seed[32] = {7};
    random_init(&context.random, seed, 0);
    table = local_handlers_new(&context, SESSIONS);
}

static void tear_down(void)
{
    local_handlers_check(table);
    local_handlers_destroy(&table);
    cr_assert_eq(context.memory.used[MEMORY_PROPERTIES], 0);
    cr_assert_eq(context.memory.used[MEMORY_TABLES], 0);
}

TestSuite(local_handlers, .init = set_up, .fini = tear_down);

static struct local_handler *add(uint32_t session, enum handler_kind kind, const char *path)
{
    cr_assert_eq(local_handlers_add(table, session, kind, span_text(path), span_text("tier"),
                                    (struct span){}),
                 ERROR_OK);
    return local_handlers_find(table, session, kind, span_text(path));
}

Test(local_handlers, is_found_by_session_kind_and_exact_path)
{
    struct local_handler *local_handler = add(3, HANDLER_DIRECT, "a/b");
    cr_assert_not_null(local_handler);
    cr_assert(span_equal(local_handlers_path(local_handler), span_text("a/b")));
    cr_assert(span_equal(local_handlers_keys(local_handler), span_text("tier")));
    cr_assert_null(local_handlers_find(table, 3, HANDLER_REQUEST, span_text("a/b")));
    cr_assert_null(local_handlers_find(table, 3, HANDLER_DIRECT, span_text("a")));
    cr_assert_null(local_handlers_find(table, 2, HANDLER_DIRECT, span_text("a/b")));
}

Test(local_handlers, above_finds_the_most_specific_one)
{
    struct local_handler *upper = add(0, HANDLER_REQUEST, "a");
    struct local_handler *lower = add(0, HANDLER_REQUEST, "a/b");
    cr_assert_eq(local_handlers_find_above(table, 0, HANDLER_REQUEST, span_text("a/b/c")), lower);
    cr_assert_eq(local_handlers_find_above(table, 0, HANDLER_REQUEST, span_text("a/x")), upper);
    cr_assert_null(local_handlers_find_above(table, 0, HANDLER_REQUEST, span_text("ab")));
}

Test(local_handlers, once_only_and_again_after_it_was_removed)
{
    struct local_handler *local_handler = add(1, HANDLER_DIRECT, "a");
    uint64_t number = local_handlers_number(local_handler);
    cr_assert_eq(local_handlers_of_number(table, number), local_handler);
    cr_assert_eq(local_handlers_add(table, 1, HANDLER_DIRECT, span_text("a"), span_text(""),
                                    (struct span){}),
                 ERROR_HANDLER_CONFLICT);
    cr_assert(local_handlers_remove(table, 1, HANDLER_DIRECT, span_text("a")));
    cr_assert(!local_handlers_remove(table, 1, HANDLER_DIRECT, span_text("a")));
    add(1, HANDLER_DIRECT, "a");
    cr_assert_null(local_handlers_of_number(table, number), "a late outcome finds no stranger");
    cr_assert_null(local_handlers_of_number(table, LOCAL_HANDLERS_NONE));
}

Test(local_handlers, of_a_session_goes_with_it)
{
    add(1, HANDLER_DIRECT, "a");
    add(1, HANDLER_REQUEST, "a");
    add(2, HANDLER_DIRECT, "a");
    local_handlers_session_ended(table, 1);
    cr_assert_eq(local_handlers_count(table), 1);
    cr_assert_not_null(local_handlers_find(table, 2, HANDLER_DIRECT, span_text("a")));
}

Test(local_handlers, counts_what_was_handed_over_and_what_became_of_it)
{
    struct local_handler *local_handler = add(0, HANDLER_REQUEST, "a");
    for (int i = 0; i < 103; i++)
        local_handlers_began(local_handler, 1);
    local_handlers_withdrawn(table, local_handler);
    for (int i = 0; i < 99; i++)
        local_handlers_ended(table, local_handler, 1, ERROR_OK, span_text(""), 2 * MS);
    local_handlers_ended(table, local_handler, 1, ERROR_REJECTED, span_text("out of stock"),
                         50 * MS);
    cr_assert_eq(local_handler->requests, 102);
    cr_assert_eq(local_handler->in_flight, 2);
    cr_assert_eq(local_handler->errors, 1);
    cr_assert_eq(local_handlers_mean_us(local_handler), 2480);
    cr_assert_geq(local_handlers_p99_us(local_handler), 2000);
    cr_assert_leq(local_handlers_p99_us(local_handler), 2250);
    cr_assert_eq(local_handler->last_error, ERROR_REJECTED);
    cr_assert(span_equal(span_of(local_handler->last_errmsg, local_handler->last_bytes),
                         span_text("out of stock")));
}

Test(local_handlers, keeps_whole_characters_of_long_words)
{
    struct local_handler *local_handler = add(0, HANDLER_REQUEST, "a");
    char words[LOCAL_HANDLERS_ERROR_BYTES + 8];
    memset(words, 'x', sizeof words);
    memcpy(words + LOCAL_HANDLERS_ERROR_BYTES - 1, "\xc3\xa9",
           2); /* the limit cuts this character */
    local_handlers_began(local_handler, 1);
    local_handlers_ended(table, local_handler, 1, ERROR_HANDLER_ERROR, span_of(words, sizeof words),
                         0);
    cr_assert_eq(local_handler->last_bytes, LOCAL_HANDLERS_ERROR_BYTES - 1);
}

Test(local_handlers, has_a_limit_for_each_session_and_for_memory)
{
    char path[16];
    enum error error = ERROR_OK;
    uint32_t added = 0;
    for (; error == ERROR_OK; added++) {
        snprintf(path, sizeof path, "p%u", added);
        error = local_handlers_add(table, 0, HANDLER_DIRECT, span_text(path), span_text(""),
                                   (struct span){});
    }
    cr_assert_eq(error, ERROR_LIMIT_REACHED);
    cr_assert_eq(added - 1, HANDLERS_PER_SESSION_MAX);
    add(1, HANDLER_DIRECT, "another session has its own");
    context.memory.limit[MEMORY_PROPERTIES] = context.memory.used[MEMORY_PROPERTIES];
    cr_assert_eq(local_handlers_add(table, 1, HANDLER_DIRECT, span_text("x"), span_text(""),
                                    (struct span){}),
                 ERROR_LIMIT_REACHED);
}
