/* main.c - weftctl, the command-line client of a weft mesh. */

#include <locale.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "client/ctl/cmd_cluster_check.h"
#include "client/ctl/cmd_filter.h"
#include "client/ctl/cmd_key.h"
#include "client/ctl/command_line.h"
#include "client/ctl/ctl.h"
#include "client/ctl/subcommands.h"
#include "client/ctl/values.h"

/* Sleeps until that time or a signal. */
static void sleep_until(uint64_t at_ms)
{
    uint64_t now_ms = ctl_now_ms();
    if (now_ms >= at_ms || ctl_is_stopped())
        return;
    uint64_t ms = at_ms - now_ms;
    struct timespec rest = {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    (void)nanosleep(&rest, NULL);
}

/* Repeats a listing, and continues while no node is reachable. */
static int watch_listing(struct ctl *ctl)
{
    uint64_t next_ms = ctl_now_ms();
    uint64_t end_ms = ctl->for_ms == 0 ? UINT64_MAX : next_ms + ctl->for_ms;
    int code = EXIT_COMPLETE;
    ctl_catch_signals();
    for (uint64_t shown = 1;; shown++) {
        output_restart(&ctl->output);
        code = ctl->subcommand->run(ctl);
        next_ms += ctl->watch_ms;
        bool is_over = code == EXIT_USAGE || shown == ctl->count || next_ms >= end_ms;
        if (is_over)
            return code;
        sleep_until(next_ms);
        if (ctl_is_stopped())
            return EXIT_COMPLETE;
    }
}

/* Returns whether the subcommand is `check cluster`, also if a wrong option has stopped the
 * parser. */
static bool is_check_cluster(const struct ctl *ctl, int count, char **words)
{
    if (ctl->subcommand != NULL)
        return strcmp(ctl->subcommand->noun, "check") == 0;
    for (int i = 1; i + 1 < count; i++) {
        if (strcmp(words[i], "check") == 0 && strcmp(words[i + 1], "cluster") == 0)
            return true;
    }
    return false;
}

/* Paths ignore a leading slash, but to MQTT clients it makes another topic. */
static void hint_at_leading_slash(const struct ctl *ctl)
{
    if (ctl->subcommand != NULL && strcmp(ctl->subcommand->noun, "topic") == 0 &&
        strcmp(ctl->subcommand->name, "import") != 0 && ctl->words_count > 0 &&
        ctl->words[0][0] == '/')
        output_error_note("HINT", "a leading slash is ignored; for that MQTT topic, use '#e%.200s'",
                          ctl->words[0]);
}

/* With a filter, every subcommand of `session` but `ls` changes sessions. */
static int check_filter(const struct ctl *ctl)
{
    const char *filter = ctl_flag(ctl, FLAG_FILTER);
    if (filter == NULL)
        return EXIT_COMPLETE;
    return cmd_filter_advise(filter, strcmp(ctl->subcommand->noun, "session") == 0 &&
                                         strcmp(ctl->subcommand->name, "ls") != 0);
}

static int run_subcommand(int count, char **words, struct ctl *ctl)
{
    int code = command_line_read(count, words, ctl);
    bool is_check = is_check_cluster(ctl, count, words);
    if (code != EXIT_COMPLETE) /* for Nagios, 2 would mean CRITICAL; 3 is UNKNOWN */
        return is_check ? 3 : code;
    hint_at_leading_slash(ctl);
    if (ctl->wants_help && ctl->noun != NULL)
        command_line_help_noun(ctl->noun, stdout);
    else if (ctl->wants_help)
        command_line_help(ctl->subcommand, stdout);
    else if (ctl->wants_version)
        printf("weftctl %s\n", WEFT_VERSION);
    else if (ctl->password_file != NULL)
        code = values_read_password(ctl->password_file, ctl->password, &ctl->password_bytes);
    if (code != EXIT_COMPLETE)
        return is_check ? cmd_cluster_check_abort(ctl) : code;
    if (ctl->wants_help || ctl->wants_version)
        return code;
    code = check_filter(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    return ctl->watch_ms > 0 ? watch_listing(ctl) : ctl->subcommand->run(ctl);
}

int main(int count, char **words)
{
    static struct ctl ctl;
    (void)setlocale(LC_CTYPE, "");               /* tables need the width of characters */
    (void)setvbuf(stderr, NULL, _IOLBF, BUFSIZ); /* else each character is a system call */
    int code = run_subcommand(count, words, &ctl);
    ctl_clear(&ctl);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        if (!ctl_is_stdout_closed()) /* else the reader closed the pipe on purpose */
            output_error_note("INTERNAL", "the result could not be written to standard output");
        return EXIT_ERROR;
    }
    return code;
}
