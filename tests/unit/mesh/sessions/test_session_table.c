/* test_session_table.c - closing connections are remembered until the daemon confirms them. */
#include <criterion/criterion.h>

#include "mesh/sessions/session_table.h"

#include "mesh/sessions/session_lifecycle.h"

enum { SESSIONS = 8 };

/* Besides the connections that were cut before, every session may wait for its GOODBYE. */
Test(session_table, knows_all_who_are_cut_when_every_session_ends)
{
    struct mesh_config config;
    mesh_config_defaults(&config);
    config.sessions_max = SESSIONS;
    struct context context = {.now_ns = 1};
    cr_assert(context_init(&context, &config));
    struct sessions *sessions = sessions_new(&context, session_lifecycle_due);
    for (uint32_t i = 0; i < TABLE_CLOSING_MAX + SESSIONS; i++) {
        struct session *session = session_table_allocate(sessions, i);
        cr_assert_not_null(session);
        session_table_release(sessions, session, true);
        cr_assert(session_table_is_closing(sessions, i), "%u", i);
    }
    sessions_destroy(&sessions);
    context_clear(&context);
}
