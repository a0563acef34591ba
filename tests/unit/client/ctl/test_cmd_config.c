/* test_cmd_config.c - the shared configuration on the command line. */
#include <criterion/criterion.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/ctl/output.h"
#include "tests/unit/client/ctl/play.h"
#include "tests/unit/client/node.h"

TestSuite(cmd_config, .init = node_straw_up, .fini = node_straw_down);

/* Runs the words with a file: FILE in them is its path. */
static void run_with(struct play *play, const char *content, const char *words)
{
    char path[] = "/tmp/weft-config-XXXXXX", line[256];
    int fd = mkstemp(path);
    cr_assert_geq(fd, 0);
    cr_assert_eq(write(fd, content, strlen(content)), (ssize_t)strlen(content));
    (void)close(fd);
    const char *at = strstr(words, "FILE");
    (void)snprintf(line, sizeof line, "-s $S %.*s%s%s", (int)(at - words), words, path, at + 4);
    play_run(play, line);
    (void)unlink(path);
}

Test(cmd_config, a_pulled_text_begins_with_its_version)
{
    struct play play;
    play_run(&play, "-s $S config pull");
    cr_assert_eq(play.code, EXIT_COMPLETE, "%s", play.err);
    cr_assert_str_eq(play.out, "# version 3-0000000a\n" NODE_CONFIG_TEXT);
    play_run(&play, "-s $S config pull -o csv");
    cr_assert_str_eq(play.out, "line\nrole guest view_mesh\nuser ada = desk\n");
    straw.config.has_none = true;
    play_run(&play, "-s $S config pull");
    cr_assert_eq(strncmp(play.out, "# version 0\n# role NAME", 23), 0, "%s", play.out);
    cr_assert_not_null(strstr(play.err, "config import"));
}

Test(cmd_config, a_push_says_where_it_is_in_force)
{
    struct play play;
    run_with(&play, "# version 3-0000000a\nrole  a\n", "config push -m why FILE");
    cr_assert_eq(play.code, EXIT_PARTIAL, "%s", play.err);
    cr_assert_str_eq(play.out, "4-0000000b in force on 1 of 2 nodes; missing: hay (dead)\n");
    cr_assert_str_eq(straw.config.text, "role a\n");
    cr_assert_str_eq(straw.config.comment, "why");
    cr_assert_eq(straw.config.replaced_count, 1);
    straw.config.has_conflict = true;
    run_with(&play, "role a", "config push --force FILE");
    cr_assert_not_null(strstr(play.out, "\n4-0000000b conflicts with 3-0000000c (eva, us-a): pull, "
                                        "decide, push\n"));
}

Test(cmd_config, a_fault_has_the_line_of_the_file)
{
    struct play play;
    run_with(&play, "# version 3-0000000a\nrole a\nwrong\n", "config push FILE");
    cr_assert_eq(play.code, EXIT_ERROR);
    cr_assert_not_null(strstr(play.err, ":3: this is wrong\n"), "%s", play.err);
    run_with(&play, "role a\n!3-0000000a user b\n", "config push FILE");
    cr_assert_eq(play.code, EXIT_ERROR);
    cr_assert_not_null(strstr(play.err, ":2: unresolved conflict mark"), "%s", play.err);
    play_run(&play, "-s $S config set role wrong");
    cr_assert_not_null(strstr(play.err, "ARGUMENT: user ada: this is wrong"), "%s", play.err);
}

Test(cmd_config, a_text_must_say_what_it_replaces)
{
    struct play play;
    run_with(&play, "role a\n", "config push FILE");
    cr_assert_eq(play.code, EXIT_USAGE);
    cr_assert_not_null(strstr(play.err, "--force"));
    run_with(&play, "\n", "config push --force FILE");
    cr_assert_eq(play.code, EXIT_USAGE);
    cr_assert_not_null(strstr(play.err, "is empty"));
    cr_assert_eq(straw.config.pushes, 0);
}

Test(cmd_config, one_line_is_set_again_if_another_push_came_first)
{
    struct play play;
    straw.config.came_first = 2;
    play_run(&play, "-s $S config set user~~ada~");
    cr_assert_eq(play.code, EXIT_PARTIAL, "%s", play.err);
    cr_assert_eq(straw.config.pushes, 3);
    cr_assert_str_eq(straw.config.text, "role guest view_mesh\nuser ada\n");
    straw.config.came_first = 1;
    run_with(&play, "# version 3-0000000a\nrole a\n", "config push FILE");
    cr_assert_eq(play.code, EXIT_ERROR);
    cr_assert_not_null(strstr(play.err, "UNSATISFIED_CONSTRAINT: 3-0000000c came first"));
}

Test(cmd_config, no_hash_is_taken_from_the_command_line)
{
    struct play play;
    play_run(&play, "-s $S config set user~ada~$argon2id$x");
    cr_assert_eq(play.code, EXIT_USAGE);
    cr_assert_not_null(strstr(play.err, "passwd ada"));
    cr_assert_null(strstr(play.err, "argon2id"));
    cr_assert_eq(straw.config.pushes, 0);
}

Test(cmd_config, the_log_has_who_and_what)
{
    struct play play;
    play_run(&play, "-s $S config log -o jsonl");
    cr_assert_str_eq(play.out, "{\"version\":\"3-0000000a\",\"time\":\"2026-11-22T19:14:27.123Z\","
                               "\"principal\":\"eva\",\"node\":\"us-a\",\"comment\":\"new desk\","
                               "\"change\":\"-user ada = +user ada = desk\"}\n");
}

Test(cmd_config, a_push_that_lacks_a_user_warns)
{
    struct play play;
    run_with(&play, "role a\n", "config push --force FILE");
    cr_assert_not_null(strstr(play.err, "deletes the user ada and 0 more"), "%s", play.err);
    run_with(&play, "# version 3-0000000a\nrole ada\nuser bob\n", "config push FILE");
    cr_assert_not_null(strstr(play.err, "deletes the user ada and 0 more"), "%s", play.err);
    run_with(&play, "user ada = other\n", "config push --force FILE");
    cr_assert_null(strstr(play.err, "deletes"), "%s", play.err);
    cr_assert_eq(straw.config.pushes, 3);
}
