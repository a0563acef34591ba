/* test_session_extras.c - tests that rarely used state is taken on demand, and even without free
 * memory. */
#include "mesh/sessions/session_extras.h"

#include <criterion/criterion.h>

#include "mesh/queue/internal.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_table.h"

static struct mesh_config config;
static struct context context;
static struct sessions *sessions;

static void begin(void)
{
    mesh_config_defaults(&config);
    config.sessions_max = 8;
    context = (struct context){.now_ns = 1};
    cr_assert(context_init(&context, &config));
    sessions = sessions_new(&context, session_lifecycle_due);
    cr_assert_not_null(sessions);
}

static void end(void)
{
    sessions_destroy(&sessions);
    context_clear(&context);
}

TestSuite(session_extras, .init = begin, .fini = end);

Test(session_extras, a_new_session_is_small)
{
    const struct session *session = session_table_allocate(sessions, 1);
    cr_assert_null(session->extras);
    cr_assert_null(session->outbound.congestion);
    cr_assert_leq(sizeof *session, 912, "rarely used members belong in struct session_extras");
}

Test(session_extras, every_slot_gets_clean_records_when_memory_is_exhausted)
{
    memset(context.memory.limit, 0, sizeof context.memory.limit);
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < sessions_capacity(sessions); i++) {
            struct session *session = session_table_allocate_offline(sessions);
            struct session_extras *extras = session_extras_edit(sessions, session);
            struct queue_congestion *congestion = send_queue_edit_congestion(&session->outbound);
            cr_assert(extras->arrived == 0 && congestion->conflated_total == 0);
            extras->arrived = congestion->conflated_total = 1;
        }
        for (uint32_t i = 0; i < sessions_capacity(sessions); i++)
            session_table_release(sessions, sessions_at(sessions, i), false);
    }
}

Test(session_extras, only_empty_extras_are_trimmed)
{
    struct session *session = session_table_allocate(sessions, 1);
    session_extras_edit(sessions, session)->leaving_since_ns = 1;
    session_extras_trim(sessions, session);
    cr_assert_eq(sessions_extras(session)->leaving_since_ns, 1);
    session_extras_edit(sessions, session)->leaving_since_ns = 0;
    session_extras_trim(sessions, session);
    cr_assert_null(session->extras);
}
