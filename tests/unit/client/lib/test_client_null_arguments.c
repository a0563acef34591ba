/* test_client_null_arguments.c - a NULL in place of data is an error, and no crash. */
#include <criterion/criterion.h>

#include <errno.h>

#include "client/weft_auth.h"
#include "client/weft_config.h"
#include "client/weft_topics.h"
#include "tests/unit/client/node.h"

TestSuite(null_arguments, .init = node_straw_up, .fini = node_straw_down);

Test(null_arguments, without_a_client)
{
    struct weft_session_id id;
    struct weft_version version;
    char errmsg[256];
    const struct weft_options no_credentials = {.servers = straw.address, .credentials_bytes = 1};
    const struct weft_options no_properties = {.servers = straw.address, .properties_count = 1};
    const struct weft_options *invalid[] = {NULL, &no_credentials, &no_properties};
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        cr_assert_null(weft_new(invalid[i]));
        cr_assert_eq(errno, EINVAL);
        cr_assert_not(weft_check_options(invalid[i], errmsg, sizeof errmsg));
        cr_assert_not_null(strstr(errmsg, "NULL"));
    }
    cr_assert_not(weft_check_keys(NULL, errmsg, sizeof errmsg));
    cr_assert_not(weft_session_id_parse(NULL, &id));
    cr_assert_not(weft_version_parse(NULL, &version));
    weft_destroy(NULL);
    weft_context_destroy(NULL);
}

Test(null_arguments, with_a_size)
{
    struct weft_client *client = node_straw_session();
    const struct weft_text text = {"{}", 2}, no_text = {NULL, 2};
    cr_assert_eq(weft_reauthenticate(client, "a", NULL, 1, 0, NULL, NULL), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_give_credentials(client, NULL, 1), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_push_config_wait(client, text, "", NULL, 1, 0)->error, WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_push_config_wait(client, no_text, "", NULL, 0, 0)->error,
                 WEFT_INVALID_ARGUMENT);
    weft_destroy(&client);
}
