/* test_options.c - options that can't be used are named. */
#include <criterion/criterion.h>

#include "client/weft.h"
#include "tests/unit/client/node.h"

#include <errno.h>
#include <string.h>

/* Checks that weft_new refuses the options, and that the sentence has the text. */
static void refuses(const struct weft_options *options, const char *text)
{
    char why[512] = "";
    errno = 0;
    cr_assert_null(weft_new(options), "%s", text);
    cr_assert_eq(errno, EINVAL);
    cr_assert(!weft_check_options(options, why, sizeof why));
    cr_assert_not_null(strstr(why, text), "'%s' must have '%s'", why, text);
}

Test(options, a_wrong_server_is_named_with_what_is_wrong)
{
    static const char *const cases[][2] = {
        {"", "the list of servers is empty"},
        {"a,,b", "an extra comma"},
        {"a:1,", "an extra comma"},
        {"a:1 b", "'a:1 b' contains a space"},
        {"a:1, ", "an extra comma"},
        {"a:1,udp://b:7310", "'udp://b:7310' must be HOST:PORT, without 'udp://'"},
        {"tcp://", "'tcp://' is not HOST:PORT"},
        {"tcp://b:7310/x", "'tcp://b:7310/x' is not HOST:PORT"},
        {"tcp://tcp://b", "is not HOST:PORT"},
        {"http://b", "without 'http://'"},
        {"a:0", "'a:0' is not HOST:PORT with a port from 1 to 65535"},
        {"b,a:65536,c", "'a:65536' is not"},
        {"wss://a:0/x", "'wss://a:0/x' is not ws[s]://HOST:PORT/PATH with a port from 1 to"},
        {"ws://a/b c", "contains a space"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct weft_options options = {.servers = cases[i][0]};
        refuses(&options, cases[i][1]);
    }
    const struct weft_options keyed = {.servers = "wss://a,ws://b", .server_keys = "keys"};
    refuses(&keyed, "'ws://b' is not encrypted, but keys were given");
}

Test(options, a_wrong_property_is_named)
{
    static char long_key[300], long_value[5000];
    memset(long_key, 'k', sizeof long_key - 1);
    memset(long_value, 'v', sizeof long_value - 1);
    const struct {
        struct weft_property property;
        const char *text;
    } cases[] = {
        {{"$Principal", "x"}, "'$Principal' begins with '$'"},
        {{"$Country", "x"}, "'$Country' begins with '$'"},
        {{"", "x"}, "a property has no key"},
        {{"my seat", "x"}, "'my seat' contains a space"},
        {{"seat", NULL}, "'seat' has no value"},
        {{"seat", "\xe9"}, "'seat' is not valid UTF-8"},
        {{long_key, "x"}, "the property key 'kkkk"},
        {{"seat", long_value}, "the value of the property 'seat' has more than 4096 bytes"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct weft_options options = {.properties = &cases[i].property,
                                             .properties_count = 1};
        refuses(&options, cases[i].text);
    }
}

Test(options, other_texts_and_numbers_are_named)
{
    const struct weft_options options[] = {
        {.mesh = "\xff"},
        {.principal = "\xff"},
        {.request_timeout_ms = 300001},
        {.credentials = "", .credentials_bytes = 1 << 20},
    };
    static const char *const texts[] = {"cluster name is not valid UTF-8",
                                        "principal is not valid UTF-8",
                                        "request_timeout_ms is 300001", "credentials"};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        refuses(&options[i], texts[i]);
}

Test(options, keys_are_checked_too)
{
    char why[512] = "";
    const struct weft_options good = {.servers = "a,b:1"}, bad = {.server_keys = "/nowhere/key"};
    cr_assert(weft_check_options(&good, why, sizeof why));
    cr_assert(!weft_check_options(&bad, why, sizeof why));
    cr_assert_not_null(strstr(why, "/nowhere/key"));
}

Test(options, names_the_properties_that_a_node_dropped)
{
    struct node node = {.dropped = 5};
    node_start(&node);
    const struct weft_property properties[] = {{"tier", "gold"}, {"color", "red"}, {"desk", ""}};
    const struct weft_options options = {
        .servers = node.address, .properties = properties, .properties_count = 3};
    struct weft_client *client = weft_new(&options);
    cr_assert_str_eq(weft_dropped_properties(client), "");
    node_until(&node, weft_context_of(client), weft_is_open(client));
    cr_assert_str_eq(weft_dropped_properties(client), "tier,desk");
    weft_destroy(&client);
    node_stop(&node);
}
