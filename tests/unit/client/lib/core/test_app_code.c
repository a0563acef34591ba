/* test_app_code.c - tests an application's error code, from its handler to its caller. */
#include <criterion/criterion.h>

#include "client/weft_requests.h"
#include "tests/unit/client/scene.h"

#define LONGEST "0123456789012345678901234567890123456789012345678901234567_.-aZz"

static struct weft_response_options options;
static enum weft_error responded;

static void respond(struct weft_client *client, const struct weft_incoming *incoming, void *)
{
    cr_assert_str_eq(weft_received_app_code(client), "", "the last code does not linger");
    responded = weft_respond_with(client, incoming->responder, nullptr, &options);
}

static void up(void)
{
    scene_start();
    cr_assert_eq(weft_handle(scene.client, "a", respond, nullptr, nullptr), WEFT_OK);
    scene_until(scene.first.registrations == 1);
}

TestSuite(app_code, .init = up, .fini = scene_stop);

static void on_response(struct weft_client *client, const struct weft_response *response, void *)
{
    scene_log("%s %s;", weft_error_name(response->outcome), weft_received_app_code(client));
}

static void expect(enum weft_error outcome, const char *code, const char *log)
{
    options = (struct weft_response_options){.outcome = outcome};
    weft_set_app_code(&options, code);
    cr_assert_eq(weft_request(scene.client, "a", nullptr, nullptr, on_response, nullptr, nullptr),
                 WEFT_OK);
    scene_expect(scene.log, log);
}

Test(app_code, belongs_to_its_own_response)
{
    expect(WEFT_REJECTED, "A", "REJECTED A;");
    expect(WEFT_REJECTED, "B", "REJECTED B;"); /* the cached fields must not be reused */
    expect(WEFT_REJECTED, nullptr, "REJECTED ;");
    expect(WEFT_HANDLER_ERROR, LONGEST, "HANDLER_ERROR " LONGEST ";");
    expect(WEFT_OK, "", "OK ;");
    cr_assert_eq(responded, WEFT_OK);
}

Test(app_code, a_mistake_fails_the_request_and_is_reported_to_the_handler)
{
    static const struct {
        enum weft_error outcome;
        const char *code, *mistake;
    } cases[] = {{WEFT_REJECTED, "out of stock", "1 to 64"},
                 {WEFT_REJECTED, LONGEST "x", "1 to 64"},
                 {WEFT_REJECTED, "\xc3\xa9", "1 to 64"},
                 {WEFT_OK, "A", "needs the outcome"},
                 {WEFT_OVERLOADED, "A", "needs the outcome"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect(cases[i].outcome, cases[i].code, "HANDLER_ERROR ;");
        cr_assert_eq(responded, WEFT_INVALID_ARGUMENT);
        cr_assert_not_null(strstr(weft_last_mistake(scene.client), cases[i].mistake));
    }
}

Test(app_code, options_that_were_not_zeroed_are_not_taken_for_a_code)
{
    for (size_t i = 0; i < sizeof options.reserved / sizeof *options.reserved; i++) {
        struct span code;
        options = (struct weft_response_options){.outcome = WEFT_REJECTED};
        options.reserved[i] = 1;
        cr_assert_eq(app_code_of_options(scene.client, &options, &code), WEFT_INVALID_ARGUMENT);
    }
}

Test(app_code, an_invalid_one_from_an_older_node_counts_as_none)
{
    struct app_code code = {"A"};
    app_code_store(&code, span_text("a\nb"));
    cr_assert_str_eq(code.text, "");
}
