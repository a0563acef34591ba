/* test_serve_options.c - tests a handler's share and version. */
#include <criterion/criterion.h>

#include <math.h>

#include "client/weft_auth.h"
#include "tests/unit/client/scene.h"

TestSuite(serve_options, .init = scene_start, .fini = scene_stop);

static void on_request(struct weft_client *, const struct weft_incoming *, void *)
{
}

static void on_login(struct weft_client *, const struct weft_login *, void *)
{
}

static void expect_registered(const char *path, struct weft_serve_options options, const char *text)
{
    int registrations = scene.first.registrations;
    cr_assert_eq(weft_serve(scene.client, path, &options, on_request, nullptr, nullptr), WEFT_OK);
    scene_until(scene.first.registrations > registrations);
    cr_assert_str_eq(scene.first.rollout, text);
}

static void expect_refused(struct weft_serve_options options, const char *text)
{
    cr_assert_eq(weft_serve(scene.client, "a", &options, on_request, nullptr, nullptr),
                 WEFT_INVALID_ARGUMENT);
    cr_assert_not_null(strstr(weft_last_mistake(scene.client), text), "%s",
                       weft_last_mistake(scene.client));
}

static struct weft_serve_options with_share(double share)
{
    struct weft_serve_options options = {};
    weft_set_share(&options, share);
    return options;
}

Test(serve_options, a_share_is_rounded_and_zero_differs_from_none)
{
    expect_registered("a", (struct weft_serve_options){}, "-1 ");
    expect_registered("b", with_share(0), "0 ");
    expect_registered("c", with_share(0.57), "5700 ");
    expect_registered("d", with_share(0.0001), "1 ");
    expect_registered("e", with_share(1), "10000 ");
}

Test(serve_options, share_and_version_are_copied_and_reach_the_next_node)
{
    char version[] = "1.4.2";
    struct weft_serve_options options = with_share(0.1);
    weft_set_version(&options, version);
    expect_registered("a", options, "1000 1.4.2");
    version[0] = '9';
    scene_fail_over();
    scene_until(scene.second.registrations > 0);
    cr_assert_str_eq(scene.second.rollout, "1000 1.4.2");
}

Test(serve_options, invalid_shares_and_versions_are_explained)
{
    char version[66] = {};
    struct weft_serve_options options = {};
    expect_refused(with_share(10), "for 10%, pass 0.1");
    expect_refused(with_share(-0.1), "from 0 to 1");
    expect_refused(with_share((double)NAN), "from 0 to 1");
    expect_refused(with_share(0.00001), "0.0001");
    weft_set_version(&options, memset(version, 'v', 65));
    expect_refused(options, "more than 64 bytes");
    weft_set_version(&options, "\xff");
    expect_refused(options, "UTF-8");
    options = with_share(0.5);
    cr_assert_eq(weft_serve_logins(scene.client, "a", &options, on_login, nullptr, nullptr),
                 WEFT_INVALID_ARGUMENT);
    options.is_direct = true;
    expect_refused(options, "a direct handler");
    for (size_t i = 0; i < 6; i++) {
        options = (struct weft_serve_options){};
        options.reserved[i] = 1;
        expect_refused(options, "reserved");
    }
}
