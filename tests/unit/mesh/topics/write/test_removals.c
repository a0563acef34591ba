/* test_removals.c - a REMOVE whose round was answered late, as by a node with a slow disk. */
#include <criterion/criterion.h>

#include "mesh/write_timeouts.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2, REMOVAL = 9000 };

static void set_value(struct span path)
{
    uint64_t correlation = writers_send(clients[X], (struct topic_set){.path = path}, "v");
    cr_assert_eq(writers_result(clients[X], correlation).code, ERROR_OK);
}

static void set_up(void)
{
    cluster_begin();
    messages_open();
    set_value(writers_path(S, T));
}

TestSuite(removals, .init = set_up, .fini = cluster_end);

static struct topic_result remove_with_late_reply(void)
{
    const struct topic_remove all = {.selector = span_text("**")};
    writers_silence(S, true);
    writers_silence(T, true);
    cluster_say(clients[X], KIND_REMOVE, REMOVAL, &topic_remove_schema, &all, (struct span){0});
    cluster_wait_ms(SET_UNBEGUN_MS + 100);
    writers_silence(S, false);
    writers_silence(T, false);
    cluster_release();
    cluster_wait_ms(SECOND);
    return writers_result(clients[X], REMOVAL);
}

Test(removals, succeed_late_if_nothing_is_left)
{
    struct topic_result result = remove_with_late_reply();
    cr_assert(result.code == ERROR_OK && result.count == 1);
}

Test(removals, begin_no_late_round)
{
    set_value(writers_path(T, S));
    struct topic_result result = remove_with_late_reply();
    cr_assert(result.code == ERROR_OUTCOME_UNKNOWN && result.count == 1);
}
