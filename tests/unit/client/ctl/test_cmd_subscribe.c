/* test_cmd_subscribe.c - each change of a topic is a line with every field, until --count or
 * --for. */
#include <criterion/criterion.h>

#include <string.h>

#include "client/ctl/cmd_subscribe.h"
#include "tests/unit/client/ctl/play.h"
#include "tests/unit/client/node.h"

TestSuite(cmd_subscribe, .init = node_straw_up, .fini = node_straw_down);

static void put(const char *path, const char *value)
{
    node_join(&straw);
    node_topics_put(&straw, path, value, false);
    node_run(&straw);
}

Test(cmd_subscribe, snapshots_are_lines_with_every_field)
{
    struct play play;
    put("prices/tea", "4.2");
    put("other", "x");
    play_run(&play, "-s $S topic sub prices/** -o jsonl --count 1");
    cr_assert_eq(play.code, EXIT_COMPLETE);
    cr_assert_str_eq(play.out, "{\"event\":\"value\",\"path\":\"prices/tea\","
                               "\"version\":\"1-0000000000000007-1\",\"type\":\"string\","
                               "\"value\":\"4.2\",\"reason\":null,\"snapshot\":true}\n");
    cr_assert_eq(strncmp(play.err, "weftctl: ready ", 15), 0);
    play_run(&play, "-s $S topic sub prices/** --count 1");
    cr_assert_not_null(strstr(play.out, "prices/tea"));
    cr_assert_not_null(strstr(play.out, "4.2"));
}

Test(cmd_subscribe, the_same_selector_twice_is_one)
{
    struct play play;
    put("a", "1");
    play_run(&play, "-s $S topic sub a /a/ b -o jsonl --for 300ms");
    cr_assert_eq(play.code, EXIT_COMPLETE);
    cr_assert_eq(straw.topics.subscribes, 2);
    cr_assert_eq(strncmp(play.err, "weftctl: ready ", 15), 0);
}

Test(cmd_subscribe, a_group_is_at_level_1_unless_it_names_a_level)
{
    struct play play;
    play_run(&play, "-s $S topic sub a --group g --for 300ms");
    play_run(&play, "-s $S topic sub b --group g --delivery 0 --for 300ms");
    cr_assert_not_null(strstr(straw.emit.log, "SUBSCRIBE a group=g delivery=1;"));
    cr_assert_not_null(strstr(straw.emit.log, "SUBSCRIBE b group=g;"));
}

Test(cmd_subscribe, a_refusal_ends_it)
{
    struct play play;
    play_run(&play, "-s $S topic sub forbidden");
    cr_assert_eq(play.code, EXIT_ERROR);
    cr_assert_str_eq(play.err, "weftctl: ACCESS_DENIED: not that one\n");
    play_run(&play, "-s $S topic sub a//b");
    cr_assert_eq(play.code, EXIT_ERROR);
    cr_assert_eq(strncmp(play.err, "weftctl: INVALID_PATH: ", 23), 0);
}

Test(cmd_subscribe, with_last_asks_for_past_messages)
{
    struct play play;
    put("a", "1");
    play_run(&play, "-s $S topic sub a --last 7 -o csv --count 1");
    cr_assert_eq(play.code, EXIT_COMPLETE);
    cr_assert_eq(straw.topics.last, 8);
    cr_assert_str_eq(play.out,
                     "event,path,number,principal,value,missed,reason,time,session,type,version\n"
                     "value,a,,,1,,,,,string,1-0000000000000007-1\n");
}

Test(cmd_subscribe, late_implies_last)
{
    struct play play;
    put("a", "1");
    play_run(&play, "-s $S topic sub a --late -o csv --count 1");
    cr_assert_eq(play.code, EXIT_COMPLETE);
    cr_assert(straw.topics.late);
    cr_assert_eq(straw.topics.last, 1);
    cr_assert_not_null(strstr(play.out, ",missed,"));
}
