/* test_emit.c - which refusals close an MQTT connection. */
#include <criterion/criterion.h>

#include "proto/emit.h"

Test(emit, every_code_closes_unless_it_is_permanent_or_a_limit_that_can_be_reported)
{
    const bool is_acknowledged[256] = {[ERROR_OK] = true,
                                       [ERROR_ACCESS_DENIED] = true,
                                       [ERROR_DENIED] = true,
                                       [ERROR_INVALID_PATH] = true,
                                       [ERROR_TOPIC_EXISTS_MISMATCH] = true,
                                       [ERROR_INVALID_ARGUMENT] = true,
                                       [ERROR_VERSION_MISMATCH] = true};
    for (unsigned code = 0; code < 256; code++) { /* including those of later releases */
        bool is_limit = code == ERROR_LIMIT_REACHED || code == ERROR_OVERLOADED;
        cr_assert_eq(emit_refusal_closes(code, true), !is_acknowledged[code], "%u", code);
        cr_assert_eq(emit_refusal_closes(code, false), !is_acknowledged[code] && !is_limit, "%u",
                     code);
    }
}
