/* test_cmd_emit.c - `topic emit`, and the options of named sessions. */
#include <criterion/criterion.h>

#include <string.h>

#include "client/ctl/cmd_emit.h"
#include "tests/unit/client/ctl/play.h"
#include "tests/unit/client/node.h"

TestSuite(cmd_emit, .init = node_straw_up, .fini = node_straw_down);

static void support_emit(uint32_t dropped)
{
    node_join(&straw);
    straw.emit.dropped = dropped;
    node_run(&straw);
}

static void expect_received(const char *text)
{
    node_join(&straw);
    cr_assert_not_null(strstr(straw.emit.log, text), "%s", straw.emit.log);
    node_run(&straw);
}

Test(cmd_emit, sends_its_options_and_reports_full_inboxes)
{
    struct play play;
    support_emit(0);
    play_run(&play,
             "-s $S topic emit a hi -H k=v=w --header k= --delivery 2 --retain --ttl 2s -o jsonl");
    cr_assert_eq(play.code, EXIT_COMPLETE, "%s", play.err);
    cr_assert_str_eq(play.out, "{\"path\":\"a\",\"dropped\":0}\n");
    expect_received("EMIT a hi delivery=2 ttl=2000 retain k:v=w k:;");
    support_emit(2);
    play_run(&play, "-s $S topic emit a --retain");
    cr_assert_eq(play.code, EXIT_PARTIAL);
    expect_received("EMIT a  clears;");
}

Test(cmd_emit, names_the_session)
{
    struct play play;
    support_emit(0);
    play_run(&play, "-s $S session open --name n --expiry 1h --fresh --will state/n=off --count 1");
    cr_assert_eq(play.code, EXIT_COMPLETE, "%s", play.err);
    expect_received("HELLO n expiry=3600 fresh ping=60 delay=0 will=state/n off delivery=1;");
}

Test(cmd_emit, usage_errors_come_before_any_connection)
{
    static const char *const cases[][2] = {
        {"-s $S topic emit a", "missing VALUE"},
        {"-s $S topic emit a/+ x", "wildcard"},
        {"-s $S topic emit a x -H k", "NAME=VALUE"},
        {"-s $S topic emit a x --delivery 3", "from 0 to 2"},
        {"-s $S topic emit a x --ttl 5ms", "from 1s"},
        {"-s $S topic emit a x --retry", "--delivery 1 or 2"},
        {"-s $S topic sub a --emitted --last 3", "no history"},
        {"-s $S topic sub a --group=", "needs a name"},
        {"-s $S topic sub a --expiry 1h", "require --name"},
        {"-s $S topic sub a --name=", "1 to 256 bytes"},
        {"-s $S session open --name n --will x", "PATH=VALUE"},
        {"-s $S session open --name n --will a//b=x", "invalid path"},
        {"-s $S session open --name n --number 2", "one session"},
    };
    struct play play;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        play_run(&play, cases[i][0]);
        cr_assert_eq(play.code, EXIT_USAGE, "%s", cases[i][0]);
        cr_assert_not_null(strstr(play.err, cases[i][1]), "%s", play.err);
    }
    node_join(&straw);
    cr_assert_eq(straw.sessions_count, 0);
    node_run(&straw);
}
