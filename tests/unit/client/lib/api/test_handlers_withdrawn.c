/* test_handlers_withdrawn.c - tests that a handler that the node has withdrawn is registered
 * again. */
#include <criterion/criterion.h>

#include "tests/unit/client/scene.h"

TestSuite(handlers_withdrawn, .init = scene_start, .fini = scene_stop);

static void ignore(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)client;
    (void)incoming;
    (void)user;
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    (void)client;
    (void)text;
    (void)user;
    scene_log("%s;", weft_error_name(error));
}

static void withdraw(void)
{
    cr_assert_eq(weft_handle(scene.client, "a", ignore, on_registered, NULL), WEFT_OK);
    scene_expect(scene.log, "OK;");
    node_take_back(&scene.first, 0, "a");
    scene_expect(scene.log, "ACCESS_DENIED;");
}

/* Makes the pending attempts due, and runs until the node has replied. Returns their number. */
static int skip_pause(void)
{
    int count = 0;
    uint32_t at = 0;
    for (struct slot *slot; (slot = slot_table_next(&scene.client->slots, &at)) != NULL;) {
        if (slot->kind != SLOT_REGISTRATION || !slot->timer.is_set)
            continue;
        cr_assert_leq(slot->timer.due_ns, reactor_now_ns() + client_ms_to_ns(5000));
        reactor_set_timer(scene.context, &slot->timer, reactor_now_ns());
        count++;
    }
    scene_settle();
    return count;
}

Test(handlers_withdrawn, is_retried_quietly_until_the_node_accepts_it)
{
    withdraw();
    scene.first.setup_error.code = ERROR_ACCESS_DENIED;
    scene.first.setups_refused = 4;
    for (int i = 0; i < 5 && scene.first.handlers_count < 2; i++)
        (void)skip_pause();
    scene_until(scene.first.handlers_count == 2);
    cr_assert_eq(skip_pause(), 0);
    scene_expect(scene.log, "");
}

Test(handlers_withdrawn, the_programs_registration_replaces_the_librarys)
{
    withdraw();
    (void)skip_pause();
    scene_until(scene.first.handlers_count == 2);
    cr_assert_eq(weft_handle(scene.client, "a", ignore, on_registered, NULL), WEFT_OK);
    scene_expect(scene.log, "OK;");
    cr_assert_eq(weft_handle(scene.client, "a", ignore, NULL, NULL), WEFT_HANDLER_CONFLICT);
}

Test(handlers_withdrawn, stays_away_once_the_program_removes_it)
{
    withdraw();
    cr_assert_eq(weft_unhandle(scene.client, "a"), WEFT_OK);
    scene_settle();
    int registrations = scene.first.registrations;
    (void)skip_pause();
    cr_assert_eq(scene.first.registrations, registrations);
    cr_assert_eq(skip_pause(), 0);
}

Test(handlers_withdrawn, is_retried_at_a_new_node_that_refuses_it)
{
    withdraw();
    scene.second.setup_error.code = ERROR_ACCESS_DENIED;
    scene.second.setups_refused = 1;
    scene_fail_over();
    scene_expect(scene.log, "ACCESS_DENIED;");
    (void)skip_pause();
    scene_until(scene.second.handlers_count == 1);
}
