#include "daemon/log_events.h"

#include "daemon/base/clock.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <unistd.h>

static const uint64_t wall_ms = UINT64_C(1795336801002);
static char written[1 << 14];
static struct log_events log_events;
static struct logger logger;
static int fds[2];

static void begin(void)
{
    cr_assert_eq(pipe2(fds, O_NONBLOCK), 0);
    logger_open(&logger, fds[1]);
    logger.level = LOGGER_DEBUG;
}

static void end(void)
{
    logger_close(&logger);
    close(fds[0]);
    close(fds[1]);
}

TestSuite(log_events, .init = begin, .fini = end);

/* Returns what was logged since the last time, without the first line's time. */
static const char *lines(void)
{
    ssize_t bytes = read(fds[0], written, sizeof(written) - 1);
    written[bytes > 0 ? bytes : 0] = '\0';
    return bytes > 0 ? written + strlen("2026-11-22T08:40:01.002Z ") : written;
}

static const char *logged(const struct mesh_notice *notice)
{
    log_events = (struct log_events){0};
    log_events_write(&log_events, &logger, notice, CLOCK_S_NS, wall_ms);
    return lines();
}

Test(log_events, lines_are_those_of_the_manual)
{
    struct mesh_notice joined = {
        .code = NOTICE_JOINED, .values = {3, 15}, .texts = {span_text("10.0.0.11:7311")}};
    cr_assert_str_eq(logged(&joined), "info joined via=10.0.0.11:7311 members=3 took_ms=15\n");
    struct mesh_notice synced = {.code = NOTICE_SYNCED, .values = {3, 18204, 512, 12}};
    cr_assert_str_eq(logged(&synced),
                     "info synced handlers=3 sessions=18204 topics=512 took_ms=12\n");
    struct mesh_notice ready = {.code = NOTICE_READY};
    cr_assert_str_eq(logged(&ready), "info ready\n");
    struct mesh_notice alone = {.code = NOTICE_ALONE, .values = {2}};
    cr_assert_str_eq(logged(&alone), "info alone seeds=2 hint=\"no other node found yet; to join "
                                     "an existing cluster, set seeds or correct those that "
                                     "seed-failed names\"\n");
    struct mesh_notice member = {
        .code = NOTICE_MEMBER,
        .values = {0x6731a0c19e02b7d4, 1},
        .texts = {span_text("eu-a"), span_text("dead"), span_text("silent")}};
    cr_assert_str_eq(logged(&member),
                     "info member name=eu-a state=dead why=silent instance=6731a0c19e02b7d4\n");
}

Test(log_events, a_denied_login_has_a_hint_only_if_all_steps_abstained)
{
    struct mesh_notice denied = {.code = NOTICE_LOGIN_DENIED, .texts = {[2] = span_text("end")}};
    cr_assert_not_null(strstr(logged(&denied), " hint=\"every step of auth.chain abstained; "));
    denied.texts[2] = span_text("users");
    cr_assert_str_eq(logged(&denied),
                     "info login-denied step=users why=\"wrong password or API key\"\n");
}

Test(log_events, a_session_is_shown_by_its_id)
{
    struct mesh_notice opened = {
        .code = NOTICE_SESSION_OPENED, .values = {1, 0xab}, .texts = {span_text("eve")}};
    cr_assert_str_eq(logged(&opened), "debug session-opened principal=eve "
                                      "session=0000000000000001-00000000000000ab\n");
}

Test(log_events, what_a_command_did_names_who_gave_it)
{
    struct mesh_notice closed = {
        .code = NOTICE_CLOSED,
        .values = {1, 0xab, 2, 0xcd},
        .texts = {span_text("ana"), span_text("eve"), span_text("bye bye")}};
    cr_assert_str_eq(logged(&closed), "info closed by=ana principal=eve reason=\"bye bye\" "
                                      "asker=0000000000000001-00000000000000ab "
                                      "session=0000000000000002-00000000000000cd\n");
    struct mesh_notice matching = {
        .code = NOTICE_CLOSED_MATCHING, .values = {1, 0xab, 12}, .texts = {{0}, span_text("all")}};
    cr_assert_str_eq(logged(&matching), "info closed filter=all sessions=12 "
                                        "asker=0000000000000001-00000000000000ab\n");
}

/* Returns how many lines were written, after logging so many notices at that time. */
static unsigned lines_of(const struct mesh_notice *notice, unsigned count, uint64_t now_ns)
{
    unsigned breaks = 0;
    for (unsigned i = 0; i < count; i++)
        log_events_write(&log_events, &logger, notice, now_ns, wall_ms);
    for (const char *at = lines(); (at = strchr(at, '\n')) != NULL; at++)
        breaks++;
    return breaks;
}

Test(log_events, what_clients_cause_has_a_few_lines_a_minute_and_a_count)
{
    struct mesh_notice denied = {.code = NOTICE_LOGIN_DENIED, .texts = {span_text("eve")}};
    struct mesh_notice full = {.code = NOTICE_QUEUE_FULL};
    struct mesh_notice member = {.code = NOTICE_MEMBER};
    uint64_t now_ns = CLOCK_S_NS;
    cr_assert_eq(lines_of(&denied, LOG_EVENTS_PER_MINUTE + 7, now_ns), LOG_EVENTS_PER_MINUTE);
    cr_assert_eq(lines_of(&full, 1, now_ns), 1, "each has a quota of its own");
    cr_assert_eq(lines_of(&member, LOG_EVENTS_PER_MINUTE + 7, now_ns), LOG_EVENTS_PER_MINUTE + 7);
    log_events_sweep(&log_events, &logger, now_ns + 59 * CLOCK_S_NS, wall_ms);
    cr_assert_str_eq(lines(), "");
    now_ns += 60 * CLOCK_S_NS;
    log_events_sweep(&log_events, &logger, now_ns, wall_ms);
    cr_assert_str_eq(lines(), "info left-out of=login-denied lines=7\n");
    log_events_sweep(&log_events, &logger, now_ns, wall_ms);
    cr_assert_str_eq(lines(), "", "once");
    cr_assert_eq(lines_of(&denied, 1, now_ns), 1);
}

Test(log_events, every_code_has_an_event){
#define NOTICE_CHECK(name, level, event, ...)                                                      \
    {                                                                                              \
        struct mesh_notice notice = {.code = NOTICE_##name};                                       \
        cr_assert_eq(strncmp(logged(&notice), #level " " event, strlen(#level " " event)), 0,      \
                     "%s", written);                                                               \
    }
    NOTICE_LIST(NOTICE_CHECK)
#undef NOTICE_CHECK
}

Test(log_events, being_refused_is_exit_4)
{
    cr_assert_eq(log_events_exit_code(NOTICE_LEFT), 0);
    cr_assert_eq(log_events_exit_code(NOTICE_NAME_LOST), 4);
    cr_assert_eq(log_events_exit_code(NOTICE_MESH_REFUSED), 4);
}
