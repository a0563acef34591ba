/* test_array.c - an array keeps its items while it grows. */
#include <criterion/criterion.h>
#include <stdint.h>

#include "common/array.h"

Test(array, doubles_or_takes_what_is_asked_for_and_keeps_its_items)
{
    uint64_t *items = NULL;
    size_t capacity = 0;
    cr_assert(ARRAY_RESERVE(items, &capacity, 0) && items == NULL);
    for (size_t i = 0; i < 5; i++) {
        cr_assert(ARRAY_RESERVE(items, &capacity, i + 1));
        items[i] = i;
    }
    cr_assert_eq(capacity, 8);
    cr_assert(ARRAY_RESERVE(items, &capacity, 100) && capacity == 100);
    cr_assert(ARRAY_RESERVE(items, &capacity, 3) && capacity == 100);
    for (size_t i = 0; i < 5; i++)
        cr_assert_eq(items[i], i);
    free(items);
}
