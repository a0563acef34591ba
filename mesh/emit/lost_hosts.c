/* lost_hosts.c - a node offers a shard that it keeps with a directory entry of the kind of names.
 * Its path is a letter and the lost instance, and its value the head of that node's log and the
 * Unix time at which the window ends. */
#include "mesh/emit/lost_hosts.h"

#include "mesh/emit/barrier_requests.h"
#include "mesh/emit/hints.h"
#include "mesh/emit/session_listing.h"
#include "mesh/service_base/lost_nodes.h"

enum {
    LETTER_LOST = 'l',
    LOG_ROW_BYTES = 17, /* see struct emit_barrier */
    TICK_MS = 100,      /* the unit of continued_sessions.ticks */
    POLL_MS = 20,
    SCANNED_AT_ONCE = 512, /* about a millisecond */
    PAUSE_MS = 1000,       /* between scans, plus a millisecond for every .. */
    SCANNED_PER_PAUSE_MS = 20,
};

struct lost_host {
    struct list_node link;
    uint64_t instance;
    uint64_t lost_ns, until_ns; /* its hint window */
    uint64_t until_ms;          /* its end as stored and offered; 0: the shard is not stored */
    uint64_t due_ns;
    struct hashmap fates;     /* of the sessions that are not unreachable */
    struct session_id cursor; /* of the scan */
    uint32_t scanned, unreachable;
    uint64_t witness, head; /* a member that has its log up to there; 0: none has more of it */
    bool is_pulling, is_offered;
    bool is_lasting;  /* adoptions may not cover all its sessions, so joiners need the shard */
    bool is_settled;  /* its shard is no longer needed */
    bool is_expiring; /* the scan is the last one, and logs the end of the window */
};

static struct hashmap_key key_of(struct session_id session)
{
    return (struct hashmap_key){.high = session.instance, .low = session.serial};
}

static struct lost_host *host_at(struct list_node *node)
{
    return EMIT_ITEM(node, lost_host, link);
}

static struct lost_host *find_host(const struct emitter *emitter, uint64_t instance)
{
    struct lost_host *host = host_at(emitter->lost.hosts.last);
    while (host != NULL && host->instance != instance)
        host = host_at(host->link.previous);
    return host;
}

static void init_map(const struct emitter *emitter, struct hashmap *map)
{
    hashmap_init_trusted(map, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
}

static deadline_fn review_hosts;

/* Returns NULL without memory; the host's sessions are then awaited only for their adoption. */
static struct lost_host *add_host(struct emitter *emitter, uint64_t instance)
{
    struct context *context = emitter->env.context;
    struct lost_host *host = memory_new(&context->memory, MEMORY_TABLES, sizeof *host);
    if (host == NULL)
        return NULL;
    host->instance = instance;
    host->lost_ns = context->now_ns;
    host->until_ns = context->now_ns + context->config->hint_window_ms * MS_NS;
    init_map(emitter, &host->fates);
    list_append(&emitter->lost.hosts, &host->link);
    emit_wake_in(emitter, EMIT_TIMER_LOST_HOSTS, review_hosts, 0);
    return host;
}

static void free_host(struct emitter *emitter, struct lost_host *host)
{
    hashmap_clear(&host->fates);
    list_remove(&emitter->lost.hosts, &host->link);
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, host, sizeof *host);
}

void lost_hosts_init(struct emitter *emitter)
{
    for (int i = 0; i < 2; i++) {
        init_map(emitter, &emitter->lost.continued[i].epochs);
        init_map(emitter, &emitter->lost.continued[i].ticks);
    }
}

static void forget_continued(struct continued_sessions *continued)
{
    hashmap_clear(&continued->epochs);
    hashmap_clear(&continued->ticks);
}

void lost_hosts_clear(struct emitter *emitter)
{
    while (emitter->lost.hosts.first != NULL)
        free_host(emitter, host_at(emitter->lost.hosts.first));
    for (struct session_listing *listing; (listing = session_listing_first(emitter)) != NULL;)
        session_listing_free(emitter, listing);
    forget_continued(&emitter->lost.continued[0]);
    forget_continued(&emitter->lost.continued[1]);
}

/* ---- fates ---- */

static enum session_fate get_fate(const struct lost_host *host, struct session_id session)
{
    uint32_t fate = host == NULL ? HASHMAP_NONE : hashmap_get(&host->fates, key_of(session));
    return fate == HASHMAP_NONE ? FATE_UNREACHABLE : (enum session_fate)fate;
}

static void advance_fate(struct lost_host *host, struct session_id session, enum session_fate fate)
{
    if (fate > get_fate(host, session)) /* without memory, its messages keep waiting */
        (void)hashmap_put(&host->fates, key_of(session), fate);
}

/* Returns a time as a hashmap value, which wraps after 13 years. */
static uint32_t tick_of(uint64_t ns)
{
    return (uint32_t)(ns / (TICK_MS * MS_NS) % HASHMAP_NONE);
}

/* Remembers an adoption for some seconds. The adopted session may end again before this node has
 * declared its former host dead. */
static void note_continued(struct emitter *emitter, struct session_id session, uint32_t epoch)
{
    struct continued_sessions *maps = emitter->lost.continued;
    if (emit_now_ns(emitter) >= emitter->lost.continued_ns) {
        const struct continued_sessions newer = maps[0];
        forget_continued(&maps[1]);
        maps[0] = maps[1];
        maps[1] = newer;
        emitter->lost.continued_ns = emit_now_ns(emitter) + LOST_CONTINUED_MS * MS_NS;
    }
    if (epoch != HASHMAP_NONE && hashmap_put(&maps[0].epochs, key_of(session), epoch))
        (void)hashmap_put(&maps[0].ticks, key_of(session), tick_of(emit_now_ns(emitter)));
}

/* Returns whether a host that was lost after this one still had the session. Its copy may have
 * continued the session in a lower epoch, so that the directory does not locate it there. */
static bool is_lost_again(const struct emitter *emitter, const struct lost_host *host,
                          struct session_id session)
{
    while ((host = host_at(host->link.next)) != NULL) {
        if (!host->is_settled && get_fate(host, session) == FATE_UNREACHABLE &&
            session_names_find(emitter->env.directory, session, host->instance).name.is_durable)
            return true;
    }
    return false;
}

enum session_fate lost_hosts_fate(const struct emitter *emitter, struct session_id session,
                                  const struct session_location *at)
{
    const struct lost_host *host = find_host(emitter, at->instance);
    enum session_fate fate = get_fate(host, session);
    if (host != NULL && fate == FATE_CONTINUED && is_lost_again(emitter, host, session))
        fate = FATE_UNREACHABLE;
    for (int i = 0; i < 2 && fate == FATE_UNREACHABLE; i++) {
        const struct continued_sessions *continued = &emitter->lost.continued[i];
        uint32_t tick = hashmap_get(&continued->ticks, key_of(session));
        /* An adoption before this loss happened in a partition, which the host has outlived. */
        if (tick != HASHMAP_NONE &&
            (uint64_t)tick + LOST_VERDICT_MS / TICK_MS >= tick_of(at->lost_ns) &&
            hashmap_get(&continued->epochs, key_of(session)) >= at->epoch)
            fate = FATE_CONTINUED;
    }
    return fate;
}

/* Returns what a live node's name means for a lost node's session with the same one. */
static enum session_fate compare_names(const struct listed_name *live,
                                       const struct listed_name *lost)
{
    if (live->instance == 0 || live->name.number < lost->name.number)
        return FATE_UNREACHABLE; /* it is an older copy, such as the sender of a handover */
    if (session_id_equal(live->session, lost->session))
        return FATE_CONTINUED;
    return durable_name_discards(&live->name, lost->name.number) ? FATE_DISCARDED : FATE_REPLACED;
}

bool lost_hosts_is_awaited(const struct emitter *emitter, const struct interest *interest)
{
    const struct lost_host *host = find_host(emitter, interest->shard->writer);
    enum session_fate fate = get_fate(host, interest->session);
    /* If its next host was lost too, the client may have replaced it since. The new session would
     * then inherit this message, although it has subscriptions of its own. */
    if (fate == FATE_CONTINUED && emitter->lost.hosts.count > 1) {
        uint64_t last = directory_locate(emitter->env.directory, interest->session).instance;
        if (get_fate(find_host(emitter, last), interest->session) > FATE_CONTINUED)
            return false;
    }
    /* An adopter's subscriptions may arrive later than its name. */
    if (emit_now_ns(emitter) - interest->shard->lost_ns < LOST_ORPHANED_MS * MS_NS)
        return fate <= FATE_CONTINUED;
    return host != NULL && !host->is_settled && fate == FATE_UNREACHABLE;
}

/* ---- offers ---- */

/* After a single loss, replicas adopt all sessions, so a restarting node need not pull a shard. */
static bool may_lack_replicas(const struct emitter *emitter, const struct lost_host *host)
{
    const struct lost_host *other = host_at(emitter->lost.hosts.first);
    while (other != NULL && (other == host || other->is_settled))
        other = host_at(other->link.next);
    return other != NULL || emitter->env.context->config->copies_number == 0 ||
           emit_now_ns(emitter) - host->lost_ns >= LOST_OFFER_MS * MS_NS;
}

/* Makes lost_hosts_next_kept return the shard. */
static void store_shard(const struct context *context, struct lost_host *host)
{
    if (host->until_ms == 0)
        host->until_ms = context->wall_ms + (host->until_ns - context->now_ns) / MS_NS;
}

static void offer_shard(struct emitter *emitter, struct lost_host *host, uint64_t head)
{
    const struct context *context = emitter->env.context;
    uint8_t path[SESSION_NAMES_NODE_BYTES], value[2 * sizeof(uint64_t)];
    struct writer writer;
    if (host->is_offered || context->now_ns >= host->until_ns ||
        (!host->is_lasting && !may_lack_replicas(emitter, host)))
        return;
    host->is_lasting = true;
    store_shard(context, host);
    writer_init(&writer, value, sizeof value);
    writer_u64(&writer, head);
    writer_u64(&writer, host->until_ms);
    struct directory_entry offer =
        session_names_node_entry(emitter->env.context->instance, LETTER_LOST, host->instance, path);
    offer.value = span_of(value, sizeof value);
    host->is_offered = directory_put(emitter->env.directory, &offer) == ERROR_OK;
}

static void release_shard(struct emitter *emitter, struct lost_host *host)
{
    uint8_t path[SESSION_NAMES_NODE_BYTES];
    const struct directory_entry offer =
        session_names_node_entry(emitter->env.context->instance, LETTER_LOST, host->instance, path);
    directory_delete(emitter->env.directory, &offer);
    (void)directory_keep_lost(emitter->env.directory, host->instance, false);
    host->is_settled = true;
}

static uint64_t offered_head(const struct handler *offer)
{
    struct reader reader;
    reader_init(&reader, handler_index_value(offer));
    return reader_u64(&reader);
}

static void note_offer(struct emitter *emitter, const struct handler *offer)
{
    const struct span path = handler_index_path(offer);
    struct reader reader;
    reader_init(&reader, path);
    bool is_joining = emitter->synced_ns == 0 ||
                      emit_now_ns(emitter) - emitter->synced_ns < LOST_JOINING_MS * MS_NS;
    if (!is_joining || path.bytes != SESSION_NAMES_NODE_BYTES || reader_u8(&reader) != LETTER_LOST)
        return;
    uint64_t instance = reader_u64(&reader);
    if (instance == 0 || emit_peer_of(emitter, instance) != NULL)
        return;
    struct lost_host *host = find_host(emitter, instance);
    if (host == NULL && (host = add_host(emitter, instance)) != NULL)
        host->is_pulling = true;
    if (host != NULL && host->is_lasting && !host->is_settled &&
        !directory_has_log(emitter->env.directory, instance, offered_head(offer)))
        host->is_pulling = true; /* this node's file had less of the log */
}

static void limit_window(const struct context *context, struct lost_host *host, uint64_t until_ms)
{
    uint64_t left_ms = until_ms > context->wall_ms ? until_ms - context->wall_ms : 0;
    if (left_ms < context->config->hint_window_ms)
        host->until_ns = context->now_ns + left_ms * MS_NS;
}

static void pull_shard(struct emitter *emitter, struct lost_host *host)
{
    const struct context *context = emitter->env.context;
    struct directory *directory = emitter->env.directory;
    uint8_t path[SESSION_NAMES_NODE_BYTES];
    const struct handler *offer = NULL;
    bool is_staged = false;
    for (const struct handler *at = directory_first_name(
             directory, session_names_node_entry(emitter->env.context->instance, LETTER_LOST,
                                                 host->instance, path)
                            .path);
         at != NULL; at = handler_index_next_name(at)) {
        is_staged = is_staged || at->shard->visibility == SHARD_STAGED;
        if (at->shard->visibility == SHARD_LIVE && at->shard->writer != context->instance &&
            (offer == NULL || offered_head(at) > offered_head(offer)))
            offer = at;
    }
    host->due_ns = context->now_ns + POLL_MS * MS_NS;
    if (offer == NULL) { /* unless it is still on its way, it was withdrawn */
        host->is_pulling = is_staged || context->now_ns - host->lost_ns < LOST_VERDICT_MS * MS_NS ||
                           !directory_pull_lost(directory, host->instance, 0, 0);
        return;
    }
    struct reader reader;
    reader_init(&reader, handler_index_value(offer));
    uint64_t head = reader_u64(&reader);
    limit_window(context, host, reader_u64(&reader));
    host->is_pulling = !directory_pull_lost(directory, host->instance, offer->shard->writer, head);
}

bool lost_hosts_are_pulled(const struct emitter *emitter)
{
    const struct lost_host *host = host_at(emitter->lost.hosts.first);
    while (host != NULL &&
           (!host->is_pulling || emit_now_ns(emitter) - host->lost_ns >= LOST_PULL_MS * MS_NS))
        host = host_at(host->link.next);
    return host == NULL;
}

/* ---- restarts ---- */

bool lost_hosts_next_kept(const struct emitter *emitter, struct kept_shard *kept)
{
    const struct lost_host *next = NULL;
    for (const struct lost_host *host = host_at(emitter->lost.hosts.first); host != NULL;
         host = host_at(host->link.next)) {
        if (host->until_ms != 0 && !host->is_settled && host->instance > kept->instance &&
            (next == NULL || host->instance < next->instance) &&
            directory_has_log(emitter->env.directory, host->instance, 1))
            next = host;
    }
    if (next == NULL)
        return false;
    *kept = (struct kept_shard){
        .instance = next->instance,
        .head = directory_keep_lost(emitter->env.directory, next->instance, true),
        .until_ms = next->until_ms,
        .may_return = lost_nodes_may_return(&emitter->env, next->instance)};
    return true;
}

bool lost_hosts_restore(struct emitter *emitter, const struct kept_shard *kept, struct span entries)
{
    const struct context *context = emitter->env.context;
    if (kept->until_ms <= context->wall_ms ||
        !directory_restore_lost(emitter->env.directory, kept->instance, kept->head, entries))
        return false;
    struct lost_host *host = find_host(emitter, kept->instance);
    if (host == NULL && (host = add_host(emitter, kept->instance)) == NULL)
        return false;
    host->is_lasting = true;
    host->until_ms = kept->until_ms;
    limit_window(context, host, kept->until_ms);
    if (kept->may_return)
        lost_nodes_restore(&emitter->env, kept->instance);
    offer_shard(emitter, host, kept->head); /* before a member without it can become ready */
    return true;
}

/* Returns whether a session has existed unknown to this node while it accepted messages. That is
 * so if it started during a partition and found the shard nowhere, or if the session was in a file
 * that no node had read. A session that has merely moved is still listed by its former host. */
static bool was_unknown(const struct emitter *emitter, const struct handler *name,
                        const struct listed_name *listed)
{
    const struct emit_peer *peer = emit_peer_of(emitter, listed->instance);
    if (peer == NULL || !listed->name.is_durable || listed->name.number >= peer->rejoin.unknown_ms)
        return false;
    for (const struct hosted *table = session_index_origins_first(&name->shard->directory->origins,
                                                                  listed->session.instance);
         table != NULL; table = table->next) {
        if (table->shard != name->shard && table->shard->visibility != SHARD_STAGED &&
            directory_shard_session(table->shard, listed->session).state != 0)
            return false;
    }
    for (const struct handler *other =
             directory_first_of_session(emitter->env.directory, listed->session);
         other != NULL; other = handler_index_next_of_session(other)) {
        if (other->shard != name->shard ||
            (other != name && session_names_decode(other).instance != 0))
            return false;
    }
    return true;
}

/* Handles a name in the rest of a lost host's log, which arrives after a partition. The session may
 * have returned to that host after the member that seemed to have continued it. */
static void note_late_name(struct emitter *emitter, const struct listed_name *listed)
{
    struct lost_host *host = find_host(emitter, listed->instance);
    if (host != NULL && get_fate(host, listed->session) == FATE_CONTINUED)
        hashmap_remove(&host->fates, key_of(listed->session));
}

struct session_id lost_hosts_note_name(struct emitter *emitter, const struct handler *handler)
{
    const struct listed_name live = session_names_decode(handler);
    struct session_id replaced = {0};
    if (live.instance == 0)
        note_offer(emitter, handler);
    else if (was_unknown(emitter, handler, &live))
        hints_note_loss(emitter, live.session, HINTS_UNKNOWN, 0);
    if (handler->shard->visibility != SHARD_LIVE)
        note_late_name(emitter, &live);
    if (live.instance == 0 || handler->shard->visibility != SHARD_LIVE)
        return replaced;
    if (!live.name.is_served)
        note_continued(emitter, live.session, live.name.base_epoch);
    if (emitter->lost.hosts.count == 0)
        return replaced;
    for (const struct handler *other = directory_first_name(emitter->env.directory, live.key);
         other != NULL; other = handler_index_next_name(other)) {
        const struct listed_name lost = session_names_decode(other);
        struct lost_host *host = find_host(emitter, lost.instance);
        enum session_fate fate = compare_names(&live, &lost);
        /* A session that was continued and has ended there leaves nothing to inherit. */
        if (host == NULL || !lost.name.is_durable ||
            (fate == FATE_REPLACED && get_fate(host, lost.session) != FATE_UNREACHABLE))
            continue;
        advance_fate(host, lost.session, fate);
        replaced = fate == FATE_REPLACED ? lost.session : replaced;
    }
    return replaced;
}

/* ---- scans ---- */

/* Returns whether a session of the host is durable, and nothing has taken its place. */
static bool scan_session(struct emitter *emitter, struct lost_host *host, struct session_id session)
{
    const struct directory *directory = emitter->env.directory;
    if (get_fate(host, session) != FATE_UNREACHABLE)
        return false;
    const struct listed_name lost = session_names_find(directory, session, host->instance);
    const struct session_location at = directory_locate(directory, session);
    if (!lost.name.is_durable)
        return false;
    const struct listed_name live = session_names_find_later(directory, lost.key, 0);
    enum session_fate fate = at.epoch == at.epoch_highest ? FATE_CONTINUED : FATE_UNREACHABLE;
    if (at.is_host_down)
        fate = lost_hosts_fate(emitter, session, &at);
    if (fate == FATE_UNREACHABLE)
        fate = compare_names(&live, &lost);
    advance_fate(host, session, fate);
    return fate == FATE_UNREACHABLE;
}

/* Scans a slice of the host's sessions. Returns whether that was the last. */
static bool scan_slice(struct emitter *emitter, struct lost_host *host)
{
    uint64_t now_ns = emit_now_ns(emitter);
    if (host->scanned == 0)
        host->is_expiring =
            now_ns >= host->until_ns && now_ns - host->lost_ns >= LOST_ORPHANED_MS * MS_NS;
    while (directory_next_session_of(emitter->env.directory, host->instance, &host->cursor)) {
        bool is_unreachable = scan_session(emitter, host, host->cursor);
        if (is_unreachable && host->is_expiring)
            hints_note_loss(emitter, host->cursor, HINTS_EXPIRED, 0);
        host->unreachable += is_unreachable;
        if (++host->scanned % SCANNED_AT_ONCE == 0)
            return false;
    }
    return true;
}

/* Returns false once the directory has dropped the host's shard. */
static bool review_host(struct emitter *emitter, struct lost_host *host)
{
    if (host->witness != 0) { /* review_rejoin is pulling its log */
        host->due_ns = emit_now_ns(emitter) + POLL_MS * MS_NS;
        return true;
    }
    if (host->is_pulling)
        pull_shard(emitter, host);
    if (host->is_pulling)
        return true;
    uint64_t head = directory_keep_lost(emitter->env.directory, host->instance, !host->is_settled);
    host->due_ns = emit_now_ns(emitter) + (host->is_settled ? LOST_CONTINUED_MS * MS_NS : MS_NS);
    if (host->is_settled)
        return head != 0;
    if (!scan_slice(emitter, host))
        return true;
    if (host->unreachable == 0 || host->is_expiring) {
        release_shard(emitter, host);
        lost_nodes_forget_restored(&emitter->env, host->instance);
    } else {
        offer_shard(emitter, host, head);
    }
    host->due_ns += (PAUSE_MS + host->scanned / SCANNED_PER_PAUSE_MS) * MS_NS;
    host->cursor = (struct session_id){0};
    host->scanned = host->unreachable = 0;
    return true;
}

/* ---- the end of a partition ---- */

/* A session may have moved between two nodes behind the cut. If the log of the old host arrives
 * first, the session seems to have ended. Routing therefore pauses until this node has every log as
 * far as its members have it. That includes the log of a new host that has not returned, whose
 * sessions then get hints. No timeout ends the pause, so publishers may get OUTCOME_UNKNOWN. */

/* Copies the entries of the host's unreachable sessions, before more of its log removes them. */
static void list_unreachable(struct emitter *emitter, const struct lost_host *host)
{
    const struct context *context = emitter->env.context;
    if (host->is_settled || emitter->lost.rejoin_ns == 0 || context->now_ns >= host->until_ns)
        return;
    struct session_listing *listing = session_listing_new(
        emitter, host->instance, context->wall_ms + (host->until_ns - context->now_ns) / MS_NS);
    struct session_id session = {0};
    while (directory_next_session_of(emitter->env.directory, host->instance, &session)) {
        if (get_fate(host, session) == FATE_UNREACHABLE)
            session_listing_add(emitter, listing, session);
    }
    session_listing_add_interests(emitter, listing);
}

/* A session that has left the log of a member has ended, or else the survey has found its new host.
 * If that node is lost again, though, no other may know that host. Such sessions therefore
 * get a shard of their own, and hints until they reappear or the window ends. */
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
        emitter->peers[slot].rejoin.is_surveyed = false;
        emitter->peers[slot].rejoin.head = 0;
    }
    for (struct list_node *at = emitter->lost.hosts.first; at != NULL; at = at->next)
        CONTAINER_OF(at, struct lost_host, link)->head = 0;
    emitter->lost.barrier = barrier_request(emitter);
}

static bool is_survey_complete(const struct emitter *emitter)
{
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->peers[slot];
        if (peer->instance != 0 && !peer->rejoin.is_surveyed &&
            features_of_peer(&emitter->env.context->features, peer->instance, FEATURE_EMIT))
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
    writer_u8(writer, !is_lost && emitter->lost.rejoin_ns == 0);
}

bool lost_hosts_encode_logs(struct emitter *emitter, struct span *logs)
{
    enum { ROWS_MAX = 2048 }; /* they must fit the fields of one message */
    size_t rows = (size_t)emitter->env.peers->used + emitter->lost.hosts.count;
    size_t bytes = (rows < ROWS_MAX ? rows : ROWS_MAX) * LOG_ROW_BYTES;
    uint8_t *buffer = arena_new(&emitter->env.context->scratch, bytes);
    struct writer writer;
    if (buffer == NULL)
        return false;
    writer_init(&writer, buffer, bytes);
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        if (emitter->peers[slot].instance != 0)
            write_log(emitter, &writer, emitter->peers[slot].instance, false);
    }
    for (const struct lost_host *host = host_at(emitter->lost.hosts.last); host != NULL;
         host = host_at(host->link.previous)) {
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
    if (instance == 0 || head == 0 || member == emitter->peers ||
        directory_has_log(directory, instance, head))
        return true;
    if (member != NULL) {
        member->rejoin.head = head > member->rejoin.head ? head : member->rejoin.head;
        directory_log_head(directory, instance, member->rejoin.head);
        return true;
    }
    struct lost_host *host = find_host(emitter, instance);
    if (host == NULL)
        host = add_host(emitter, instance);
    if (host != NULL && head > host->head) {
        if (host->witness == 0)
            list_unreachable(emitter, host);
        host->head = head;
        host->witness = witness;
    }
    return host != NULL;
}

void lost_hosts_note_answer(struct emitter *emitter, struct emit_peer *peer, uint64_t barrier,
                            const struct emit_barrier *answer)
{
    struct reader reader;
    if (emitter->lost.rejoin_ns == 0 || barrier < emitter->lost.barrier ||
        is_survey_complete(emitter))
        return;
    for (reader_init(&reader, answer->logs); reader.left >= LOG_ROW_BYTES;) {
        uint64_t instance = reader_u64(&reader);
        struct emit_peer *member = emit_peer_of(emitter, instance);
        if (!await_log(emitter, instance, reader_u64(&reader), peer->instance))
            return;
        /* A member that this node cannot reach need not answer if it has answered that peer. */
        if (reader_u8(&reader) != 0 && member != NULL && emitter->lost.is_overdue)
            member->rejoin.is_surveyed = true;
    }
    peer->rejoin.is_surveyed = await_log(emitter, peer->instance, answer->head, peer->instance);
}

/* Pulls what a complete survey has shown to be missing. Returns whether all of it is here. */
static bool pull_logs(struct emitter *emitter)
{
    struct directory *directory = emitter->env.directory;
    bool has_all = true;
    for (struct lost_host *host = host_at(emitter->lost.hosts.first); host != NULL;
         host = host_at(host->link.next)) {
        if (host->witness == 0)
            continue;
        if (directory_pull_lost(directory, host->instance, host->witness, host->head))
            host->witness = 0;
        (void)directory_keep_lost(directory, host->instance, true);
        host->is_settled = host->is_offered = false;
        host->cursor = (struct session_id){0};
        host->scanned = host->unreachable = 0;
        has_all = has_all && host->witness == 0;
    }
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->peers[slot];
        /* Without memory for a member's entries, this node refuses messages anyway. */
        if (peer->instance != 0 && peer->rejoin.head != 0 &&
            !directory_has_log(directory, peer->instance, peer->rejoin.head) &&
            !directory_stay_incomplete(directory, peer->instance, peer->rejoin.head))
            has_all = false;
    }
    return has_all;
}

static void review_rejoin(struct emitter *emitter)
{
    if (emit_now_ns(emitter) >= emitter->lost.rejoin_ns) {
        emitter->lost.rejoin_ns = emit_now_ns(emitter) + PAUSE_REJOIN_MS * MS_NS;
        emitter->lost.is_overdue = true;
        begin_survey(emitter); /* sessions may have moved on, or a witness has dropped a shard */
    }
    /* Messages stay in order, and need no hints, if the rest of that side returns in time. */
    bool expects_more = !emitter->lost.is_overdue &&
                        (lost_nodes_any_may_return(&emitter->env, emitter->lost.divided_ns) ||
                         !barrier_is_confirmed(emitter, emitter->lost.barrier) ||
                         directory_lag(emitter->env.directory) != 0);
    if (is_survey_complete(emitter) && pull_logs(emitter) && !expects_more) {
        keep_vanished(emitter);
        emitter->lost.rejoin_ns = 0;
        return;
    }
    barrier_repeat(emitter);
    emit_wake_in(emitter, EMIT_TIMER_LOST_HOSTS, review_hosts, POLL_MS);
}

static void review_hosts(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    struct lost_host *next;
    if (emitter->lost.rejoin_ns != 0)
        review_rejoin(emitter);
    for (struct lost_host *host = host_at(emitter->lost.hosts.first); host != NULL; host = next) {
        next = host_at(host->link.next);
        if (emit_now_ns(emitter) >= host->due_ns && !review_host(emitter, host))
            free_host(emitter, host);
        else
            emit_wake_at(emitter, EMIT_TIMER_LOST_HOSTS, review_hosts, host->due_ns);
    }
}

void lost_hosts_add(struct emitter *emitter, uint64_t instance)
{
    if (emitter->lost.rejoin_ns != 0) /* it may have been a witness, or its own log is awaited */
        begin_survey(emitter);
    /* A joiner may never have reached that member. It then needs the shard from the others. */
    bool lacks_shard =
        emitter->synced_ns == 0 && !directory_has_log(emitter->env.directory, instance, 1);
    if (emitter->index.count == 0 && !lacks_shard) /* no session has a subscription */
        return;
    struct lost_host *host = add_host(emitter, instance);
    if (host == NULL)
        return;
    host->is_pulling = lacks_shard;
    /* This node may stop before a scan shows that the shard is needed. A drain does, because this
     * verdict ends its wait for the member. */
    if (!lacks_shard && lost_nodes_may_return(&emitter->env, instance))
        store_shard(emitter->env.context, host);
}

/* Returns whether a host with unreachable sessions was lost together with another. If both restart,
 * they adopt the sessions from their files, and may move them before this node knows both. */
static bool awaits_several(const struct emitter *emitter)
{
    const struct lost_host *next, *host = host_at(emitter->lost.hosts.first);
    for (; host != NULL && (next = host_at(host->link.next)) != NULL; host = next) {
        if (next->lost_ns - host->lost_ns < PAUSE_PARTITION_MS * MS_NS &&
            !(host->is_settled && next->is_settled))
            return true;
    }
    return false;
}

void lost_hosts_remove(struct emitter *emitter, uint64_t instance)
{
    struct lost_host *host = find_host(emitter, instance);
    struct emit_peer *peer = emit_peer_of(emitter, instance);
    if (peer != NULL && emitter->lost.has_accepted &&
        !directory_has_log(emitter->env.directory, instance, 1))
        peer->rejoin.unknown_ms = emitter->env.context->wall_ms;
    if (host == NULL && emitter->synced_ns != 0 && awaits_several(emitter))
        lost_hosts_await_rejoin(emitter, UINT64_MAX); /* no lost instance is expected with it */
    if (host == NULL)
        return;
    if (!host->is_settled)
        lost_hosts_await_rejoin(emitter, host->lost_ns);
    list_unreachable(emitter, host);
    release_shard(emitter, host);
    free_host(emitter, host);
}

void lost_hosts_await_rejoin(struct emitter *emitter, uint64_t lost_ns)
{
    uint64_t divided_ns =
        lost_ns > PAUSE_PARTITION_MS * MS_NS ? lost_ns - PAUSE_PARTITION_MS * MS_NS : 0;
    if (emitter->lost.rejoin_ns == 0 || divided_ns < emitter->lost.divided_ns)
        emitter->lost.divided_ns = divided_ns;
    if (emitter->lost.rejoin_ns == 0 && emitter->index.count == 0)
        return;
    if (emitter->lost.rejoin_ns == 0) {
        emitter->lost.rejoin_ns = emit_now_ns(emitter) + PAUSE_REJOIN_MS * MS_NS;
        emitter->lost.is_overdue = false;
    }
    begin_survey(emitter);
    emit_wake_in(emitter, EMIT_TIMER_LOST_HOSTS, review_hosts, POLL_MS);
}
