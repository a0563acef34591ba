#include "mesh/emit/publish/foreign_prefix.h"

#include "mesh/queue/outbox.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"

void foreign_prefix_check(struct context *context, const struct session *session, struct span path)
{
    if (path.data[0] != '$' || session->transport != MESH_TRANSPORT_MQTT ||
        session->terms == NULL || session->terms->has_logged_prefix)
        return;
    struct span rest = path, first = selector_segment(&rest);
    if (!span_equal(first, span_text("$queue")) && !span_equal(first, span_text("$delayed")))
        return;
    session->terms->has_logged_prefix = true;
    outbox_notice(
        context->outbox, NOTICE_FOREIGN_PREFIX, NULL,
        (struct span[3]){session_table_principal(session), session_terms_name(session), path});
}
