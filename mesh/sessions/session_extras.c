/* session_extras.c - allocates a session's rarely used state on demand. The pool hands out the
 * records that were used before first, so its resident size follows the highest number of sessions
 * that had extras at the same time. */
#include "mesh/sessions/session_extras.h"

#include "mesh/sessions/session_table.h"

/* The members from `goodbye` on are the state; those before it belong to the pool. */
enum {
    STATE_OFFSET = offsetof(struct session_extras, goodbye),
    STATE_BYTES = sizeof(struct session_extras) - STATE_OFFSET,
};

struct session_extras *session_extras_edit(struct sessions *sessions, struct session *session)
{
    if (session->extras == NULL) {
        session->extras = records_take(sessions->extras);
        require(session->extras != NULL);
        session->extras->session = session;
        memset((uint8_t *)session->extras + STATE_OFFSET, 0, STATE_BYTES);
    }
    return session->extras;
}

void session_extras_trim(struct sessions *sessions, struct session *session)
{
    static const uint8_t zeros[STATE_BYTES];
    if (session->extras != NULL &&
        memcmp((const uint8_t *)session->extras + STATE_OFFSET, zeros, STATE_BYTES) == 0)
        session_extras_release(sessions, session);
}

void session_extras_release(struct sessions *sessions, struct session *session)
{
    if (session->extras == NULL)
        return;
    timer_wheel_cancel(sessions->context->deadlines, &session->extras->restoration.deadline);
    if (list_has(&sessions->changed, &session->extras->changed))
        list_remove(&sessions->changed, &session->extras->changed);
    records_release(sessions->extras, session->extras);
    session->extras = NULL;
}
