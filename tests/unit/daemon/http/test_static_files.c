/* test_static_files.c - which file a browser gets for a path. */
#include "daemon/http/static_files.h"

#include <criterion/criterion.h>
#include <string.h>

Test(static_files, are_found_by_their_path_below_web)
{
    cr_assert_str_eq(static_files_find("/")->name, "web/index.html");
    cr_assert_str_eq(static_files_find("/weft.js")->name, "web/weft.js");
    cr_assert_str_eq(static_files_find("/examples/chat.html")->name, "examples/chat.html");
    static const char *const none[] = {"", "x", "//", "/web/weft.js", "/chat.html", "/weft.js/"};
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++)
        cr_assert_null(static_files_find(none[i]), "%s", none[i]);
}

Test(static_files, have_a_type_and_a_policy_that_lets_no_other_site_in)
{
    for (const struct static_file *file = static_files; file->name != NULL; file++) {
        cr_assert_str_neq(static_files_type(file), "application/octet-stream", "%s", file->name);
        const char *policy = static_files_policy(file);
        cr_assert(strstr(policy, "default-src 'self'") == policy ||
                  strstr(policy, "default-src 'none'") == policy);
        cr_assert_not_null(strstr(policy, "base-uri 'none'"), "%s", file->name);
        cr_assert_null(strstr(policy, "http"), "%s", file->name);
        cr_assert_lt(strlen(policy), STATIC_FILES_POLICY_BYTES, "%s", file->name);
        cr_assert_gt(file->bytes, 0);
    }
}

/* Its address names other nodes: chat.html?node=ws://HOST:8310/weft. */
Test(static_files, let_only_the_chat_connect_to_other_nodes_and_only_by_websocket)
{
    for (const struct static_file *file = static_files; file->name != NULL; file++) {
        const char *policy = static_files_policy(file);
        bool is_chat = strcmp(file->name, "examples/chat.html") == 0;
        cr_assert_eq(strstr(policy, "connect-src ws: wss:;") != NULL, is_chat, "%s", file->name);
        cr_assert_eq(strstr(policy, "ws:") != NULL, is_chat, "%s", file->name);
    }
}
