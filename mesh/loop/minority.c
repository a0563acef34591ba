#include "mesh/loop/minority.h"

#include "mesh/emit/recovery/session_names.h"
#include "mesh/loop/core.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/session_grants.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_table.h"
#include "proto/entry_letters.h"

enum {
    /* The majority's grace period for wills has been running for the seconds that this node took
     * to notice, and clients need the rest of it to log in there. */
    PATIENCE_MS = 2000,
    SWEEP_MS = 1000, /* sessions can still arrive by failover, or change their roles */
    SWEPT_AT_ONCE = 512,
    /* Disks that hold the same data fill up together. If their nodes withdrew before they had seen
     * each other's entries, the cluster would also stop serving what needs no disk. */
    WITHDRAWAL_MS = 1500,
};

/* A resumable session only loses its connection, so that its client can continue it anywhere. */
static void disconnect_client(struct mesh *mesh, struct session *session)
{
    mesh->minority.disconnected++;
    if (session->terms == NULL && session->reconnect_ms > 0) {
        session_table_detach(mesh->sessions, session);
        session_table_close_connection(mesh->sessions, session->connection);
        session_lifecycle_client_lost(mesh->sessions, session);
    } else {
        sessions_close(mesh->sessions, session, CLOSE_REASON_NODE_STOPPING,
                       span_text(session_grants_refusal(mesh->sessions, session)));
    }
}

static void sweep_sessions(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct minority *minority = &mesh->minority;
    struct context *context = &mesh->context;
    uint32_t used = sessions_used(mesh->sessions);
    session_grants_set_minority(mesh->sessions, !topics_has_min_members(mesh->topics));
    if (topics_has_min_members(mesh->topics))
        return; /* the setting was lowered */
    for (uint32_t i = 0; i < SWEPT_AT_ONCE && minority->slot < used; i++) {
        struct session *session = sessions_at(mesh->sessions, minority->slot++);
        if (session->phase == SESSION_PHASE_OPEN && sessions_is_attached(session) &&
            session_grants_refusal(mesh->sessions, session) != NULL)
            disconnect_client(mesh, session);
    }
    context_set_timer(context, due, (minority->slot < used ? 1 : SWEEP_MS) * MS_NS);
    if (minority->slot < used)
        return;
    const uint64_t values[4] = {minority->disconnected, context->config->min_members};
    if (!minority->is_logged &&
        context->withdrawal == WITHDRAWAL_NONE) /* or it has its own event */
        outbox_notice(context->outbox, NOTICE_MINORITY, values, NULL);
    minority->is_logged = true;
    minority->slot = 0;
}

void minority_update(struct mesh *mesh)
{
    struct deadline *timer = &mesh->minority.timer;
    bool lacks_members = mesh->stage == MESH_READY && !topics_has_min_members(mesh->topics);
    if (lacks_members == timer_wheel_is_set(timer))
        return;
    timer_wheel_cancel(mesh->context.deadlines, timer);
    mesh->minority = (struct minority){.timer = deadline_make(sweep_sessions, mesh)};
    session_grants_set_minority(mesh->sessions, false);
    if (lacks_members)
        context_set_timer(&mesh->context, timer, PATIENCE_MS * MS_NS);
}

/* Counts the other members that serve, and that are not known to have a failing disk. */
static uint32_t count_healthy(const struct mesh *mesh)
{
    uint8_t path[SESSION_NAMES_NODE_BYTES];
    uint32_t healthy = 0;
    for (const struct node *node = NULL;
         (node = peers_next(&mesh->services->peers, node)) != NULL;) {
        const struct directory_entry entry =
            session_names_node_entry(node->instance, LETTER_FAILING, node->instance, path);
        healthy += !node->is_suspected && topics_peer_is_serving(mesh->topics, node->instance) &&
                   directory_first_name(mesh->directory, entry.path) == NULL;
    }
    return healthy;
}

void minority_review_disk(struct mesh *mesh)
{
    struct context *context = &mesh->context;
    struct disk_sync *disk = &context->disk;
    uint8_t path[SESSION_NAMES_NODE_BYTES];
    const struct directory_entry entry =
        session_names_node_entry(context->instance, LETTER_FAILING, context->instance, path);
    if (!disk_sync_is_failing(context) || context->config->min_members <= 1) {
        directory_delete(mesh->directory, &entry);
        disk->failing_ns = 0;
        if (context->withdrawal == WITHDRAWAL_DISK)
            context->withdrawal = WITHDRAWAL_NONE;
    } else if (disk->failing_ns == 0) {
        (void)directory_put(mesh->directory, &entry); /* without memory, it counts as healthy */
        disk->failing_ns = context->now_ns;
    } else if (context->now_ns - disk->failing_ns >= WITHDRAWAL_MS * MS_NS &&
               context->withdrawal == WITHDRAWAL_NONE &&
               count_healthy(mesh) >= context->config->min_members) {
        context->withdrawal = WITHDRAWAL_DISK;
        membership_withdraw(mesh->membership, "this node cannot write topics.file");
    }
}
