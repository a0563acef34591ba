/* routing_pause.c - the survey travels in barriers: a request with `wants_logs` is answered with a
 * row for each log that the member has. */
#include "mesh/emit/recovery/routing_pause.h"

#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/recovery/session_listing.h"
#include "mesh/emit/subscriptions/barrier_requests.h"
#include "mesh/service_base/lost_nodes.h"

enum { LOG_ROW_BYTES = 17 }; /* see struct emit_barrier */

/* Copies the entries of the host's unreachable sessions, before more of its log removes them. */
static void list_unreachable(struct emitter *emitter, const struct lost_host *host)
{
    struct context *context = emitter->env.context;
    if (host->is_settled || !routing_pause_is_active(emitter) || context->now_ns >= host->until_ns)
        return;
    struct session_listing *listing =
        session_listing_new(emitter, host->instance,
                            shared_clock_ms(context) + (host->until_ns - context->now_ns) / MS_NS);
    struct session_id session = {0};
    while (directory_next_session_of(emitter->env.directory, host->instance, &session)) {
        if (lost_hosts_is_unreachable(host, session))
            session_listing_add(emitter, listing, session);
    }
    session_listing_add_interests(emitter, listing);
}

/* Keeps hints for the sessions that have left a returned host's log without appearing elsewhere.
 * Normally such a session has ended, because the survey would have found a new host. But if the
 * returned host is lost again, it may have been the only one to know that new host. Its sessions
 * therefore get a shard of their own, until they reappear or the hint window ends. */
static void keep_vanished(struct emitter *emitter)
{
    struct session_listing *listing;
    while ((listing = session_listing_first(emitter)) != NULL) {
        const struct kept_shard kept = {
            .instance = listing->writer, .head = 1, .until_ms = listing->until_ms};
        if (emit_peer_of(emitter, listing->host) == NULL &&
            session_listing_select_vanished(emitter, listing) &&
            !lost_hosts_restore(emitter, &kept, span_of(listing->entries, listing->bytes)))
            session_listing_report(emitter, listing);
        session_listing_free(emitter, listing);
    }
}

/* Asks all members, again if need be, which logs they have. */
static void begin_survey(struct emitter *emitter)
{
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        emitter->tables.peers[slot].survey.is_surveyed = false;
        emitter->tables.peers[slot].survey.head = 0;
    }
    for (struct list_node *at = emitter->lost.hosts.first; at != NULL; at = at->next)
        CONTAINER_OF(at, struct lost_host, link)->head = 0;
    emitter->pause.barrier = barrier_request(emitter);
}

static bool is_survey_complete(const struct emitter *emitter)
{
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->tables.peers[slot];
        if (peer->instance != 0 && !peer->survey.is_surveyed)
            return false;
    }
    return true;
}

static void write_log(struct emitter *emitter, struct writer *writer, uint64_t instance,
                      bool is_lost)
{
    if (writer->left < LOG_ROW_BYTES)
        return;
    writer_u64(writer, instance);
    writer_u64(writer, directory_keep_lost(emitter->env.directory, instance, is_lost));
    writer_u8(writer, !is_lost && !routing_pause_is_active(emitter));
}

bool routing_pause_encode_logs(struct emitter *emitter, struct span *logs)
{
    enum { ROWS_MAX = 2048 }; /* they must fit the fields of one message */
    size_t rows = (size_t)emitter->env.peers->used + emitter->lost.hosts.count;
    size_t bytes = (rows < ROWS_MAX ? rows : ROWS_MAX) * LOG_ROW_BYTES;
    struct writer writer;
    uint8_t *buffer = arena_new_writer(&emitter->env.context->scratch, bytes, &writer);
    if (buffer == NULL)
        return false;
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        if (emitter->tables.peers[slot].instance != 0)
            write_log(emitter, &writer, emitter->tables.peers[slot].instance, false);
    }
    for (const struct lost_host *host = lost_hosts_at(emitter->lost.hosts.last); host != NULL;
         host = lost_hosts_at(host->link.previous)) {
        if (!host->is_settled)
            write_log(emitter, &writer, host->instance, true);
    }
    *logs = span_of(buffer, bytes - writer.left);
    return true;
}

/* Makes the pause last until a log is here as far as the witness has it. False: no memory. */
static bool await_log(struct emitter *emitter, uint64_t instance, uint64_t head, uint64_t witness)
{
    struct directory *directory = emitter->env.directory;
    struct emit_peer *member = emit_peer_of(emitter, instance);
    if (instance == 0 || head == 0 || member == emitter->tables.peers ||
        directory_has_log(directory, instance, head))
        return true;
    if (member != NULL) {
        member->survey.head = head > member->survey.head ? head : member->survey.head;
        directory_log_head(directory, instance, member->survey.head);
        return true;
    }
    struct lost_host *host = lost_hosts_find(emitter, instance);
    if (host == NULL)
        host = lost_hosts_track(emitter, instance);
    if (host != NULL && head > host->head) {
        if (host->witness == 0)
            list_unreachable(emitter, host);
        host->head = head;
        host->witness = witness;
    }
    return host != NULL;
}

void routing_pause_note_answer(struct emitter *emitter, struct emit_peer *peer, uint64_t barrier,
                               const struct emit_barrier *answer)
{
    struct reader reader;
    if (!routing_pause_is_active(emitter) || barrier < emitter->pause.barrier ||
        is_survey_complete(emitter))
        return;
    for (reader_init(&reader, answer->logs); reader.left >= LOG_ROW_BYTES;) {
        uint64_t instance = reader_u64(&reader);
        struct emit_peer *member = emit_peer_of(emitter, instance);
        if (!await_log(emitter, instance, reader_u64(&reader), peer->instance))
            return;
        /* A member that this node cannot reach need not answer if it has answered that peer. */
        if (reader_u8(&reader) != 0 && member != NULL && emitter->pause.is_overdue)
            member->survey.is_surveyed = true;
    }
    peer->survey.is_surveyed = await_log(emitter, peer->instance, answer->head, peer->instance);
}

/* Pulls what a complete survey has shown to be missing. Returns whether all of it is here. */
static bool pull_logs(struct emitter *emitter)
{
    struct directory *directory = emitter->env.directory;
    bool has_all = true;
    for (struct lost_host *host = lost_hosts_at(emitter->lost.hosts.first); host != NULL;
         host = lost_hosts_at(host->link.next)) {
        if (host->witness == 0)
            continue;
        if (directory_pull_lost(directory, host->instance, host->witness, host->head))
            host->witness = 0;
        lost_hosts_rescan(emitter, host);
        has_all = has_all && host->witness == 0;
    }
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->tables.peers[slot];
        /* Without memory for a member's entries, this node refuses messages anyway. */
        if (peer->instance != 0 && peer->survey.head != 0 &&
            !directory_has_log(directory, peer->instance, peer->survey.head) &&
            !directory_stay_incomplete(directory, peer->instance, peer->survey.head))
            has_all = false;
    }
    return has_all;
}

void routing_pause_review(struct emitter *emitter)
{
    if (!routing_pause_is_active(emitter))
        return;
    if (emit_now_ns(emitter) >= emitter->pause.survey_ns) {
        emitter->pause.survey_ns = emit_now_ns(emitter) + PAUSE_REJOIN_MS * MS_NS;
        emitter->pause.is_overdue = true;
        /* The answers are old by now: sessions may have moved on, or a witness may have dropped the
         * shard that is being pulled. */
        begin_survey(emitter);
    }
    /* The nodes behind a cut return one by one. Routing also waits for the others, for a limited
     * time, because messages for their sessions would otherwise become hints and lose their
     * order. */
    bool expects_more = !emitter->pause.is_overdue &&
                        (lost_nodes_any_may_return(&emitter->env, emitter->pause.divided_ns) ||
                         !barrier_is_confirmed(emitter, emitter->pause.barrier) ||
                         directory_lag(emitter->env.directory) != 0);
    if (is_survey_complete(emitter) && pull_logs(emitter) && !expects_more) {
        keep_vanished(emitter);
        emitter->pause.survey_ns = 0;
        return;
    }
    barrier_repeat(emitter);
    lost_hosts_review_at(emitter, emit_now_ns(emitter) + LOST_HOSTS_POLL_MS * MS_NS);
}

void routing_pause_begin(struct emitter *emitter, uint64_t lost_ns)
{
    uint64_t divided_ns =
        lost_ns > PAUSE_PARTITION_MS * MS_NS ? lost_ns - PAUSE_PARTITION_MS * MS_NS : 0;
    if (!routing_pause_is_active(emitter) || divided_ns < emitter->pause.divided_ns)
        emitter->pause.divided_ns = divided_ns;
    if (!routing_pause_is_active(emitter) && emitter->index.count == 0 && !emitter->lost.has_names)
        return;
    if (!routing_pause_is_active(emitter)) {
        emitter->pause.survey_ns = emit_now_ns(emitter) + PAUSE_REJOIN_MS * MS_NS;
        emitter->pause.is_overdue = false;
    }
    begin_survey(emitter);
    lost_hosts_review_at(emitter, emit_now_ns(emitter) + LOST_HOSTS_POLL_MS * MS_NS);
}

void routing_pause_node_gone(struct emitter *emitter)
{
    /* That node may have been the only one with a log that is awaited, or the writer of one. */
    if (routing_pause_is_active(emitter))
        begin_survey(emitter);
}

/* Returns whether a host with unreachable sessions was lost together with another. If both restart,
 * they adopt the sessions from their files, and may move them before this node knows both. */
static bool awaits_several(const struct emitter *emitter)
{
    const struct lost_host *next, *host = lost_hosts_at(emitter->lost.hosts.first);
    for (; host != NULL && (next = lost_hosts_at(host->link.next)) != NULL; host = next) {
        if (next->lost_ns - host->lost_ns < PAUSE_PARTITION_MS * MS_NS &&
            !(host->is_settled && next->is_settled))
            return true;
    }
    return false;
}

void routing_pause_node_joined(struct emitter *emitter, uint64_t instance)
{
    const struct lost_host *host = lost_hosts_find(emitter, instance);
    if (host == NULL && emitter->status.synced_ns != 0 && awaits_several(emitter))
        routing_pause_begin(emitter, UINT64_MAX);
    if (host != NULL && !host->is_settled) {
        routing_pause_begin(emitter, host->lost_ns);
        list_unreachable(emitter, host);
    }
}

void routing_pause_clear(struct emitter *emitter)
{
    for (struct session_listing *listing; (listing = session_listing_first(emitter)) != NULL;)
        session_listing_free(emitter, listing);
}
