/* test_ctl.c - tests that a stream that never became ready fails, also if --for ends it. */
#include <criterion/criterion.h>

#include <stdio.h>
#include <string.h>

#include "client/ctl/ctl.h"
#include "tests/unit/client/ctl/play.h"
#include "tests/unit/client/node.h"

TestSuite(ctl_streams, .init = node_straw_up, .fini = node_straw_down);

static void expect_failure(const char *server, const char *command)
{
    struct play play;
    char words[128];
    (void)snprintf(words, sizeof words, "-s %s %s --for 10ms", server, command);
    play_run(&play, words);
    cr_assert_eq(play.code, EXIT_ERROR, "%s", words);
    cr_assert_not_null(strstr(play.err, "weftctl: CLUSTER_ROUTING: no node"), "%s", play.err);
}

Test(ctl_streams, a_subscriber_fails_without_a_node)
{
    expect_failure("127.0.0.1:1", "topic sub news");
}

Test(ctl_streams, a_listener_fails_with_a_node_that_never_answers)
{
    straw.is_mute = true;
    expect_failure("$S", "events");
}

Test(ctl_streams, a_handler_fails_without_a_node)
{
    expect_failure("127.0.0.1:1", "reply orders accepted");
}

Test(ctl_streams, held_sessions_fail_without_a_node)
{
    expect_failure("127.0.0.1:1", "session open");
}

Test(ctl_streams, the_shortest_stream_has_time_to_become_ready)
{
    struct play play;
    play_run(&play, "-s $S reply orders accepted --for 1ms");
    cr_assert_eq(play.code, EXIT_COMPLETE);
    cr_assert_not_null(strstr(play.err, "weftctl: ready "), "%s", play.err);
}
