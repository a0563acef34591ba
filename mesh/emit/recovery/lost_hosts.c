/* lost_hosts.c - a node offers a shard that it keeps with a directory entry of the kind of names.
 * Its path is a letter and the lost instance, and its value the head of that node's log and the
 * time (shared_clock.h) at which the window ends. */
#include "mesh/emit/recovery/lost_hosts.h"

#include "mesh/directory/presence_entries.h"
#include "mesh/emit/recovery/hints.h"
#include "mesh/emit/recovery/session_names.h"
#include "mesh/emit/state.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/tombstones.h"
#include "proto/entry_letters.h"

enum {
    TICK_MS = 100,         /* the unit of continued_sessions.ticks */
    SCANNED_AT_ONCE = 512, /* about a millisecond */
    PAUSE_MS = 1000,       /* between scans, plus a millisecond for every .. */
    SCANNED_PER_PAUSE_MS = 20,
};

struct lost_host *lost_hosts_find(const struct emitter *emitter, uint64_t instance)
{
    struct lost_host *host = lost_hosts_at(emitter->lost.hosts.last);
    while (host != NULL && host->instance != instance)
        host = lost_hosts_at(host->link.previous);
    return host;
}

static void init_map(const struct emitter *emitter, struct hashmap *map)
{
    hashmap_init_trusted(map, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
}

void lost_hosts_review_at(struct emitter *emitter, uint64_t at_ns)
{
    emit_wake_at(emitter, EMIT_TIMER_LOST_HOSTS, emitter->lost.review, at_ns);
}

struct lost_host *lost_hosts_track(struct emitter *emitter, uint64_t instance)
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
    lost_hosts_review_at(emitter, context->now_ns);
    return host;
}

static void free_host(struct emitter *emitter, struct lost_host *host)
{
    hashmap_clear(&host->fates);
    list_remove(&emitter->lost.hosts, &host->link);
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, host, sizeof *host);
}

void lost_hosts_init(struct emitter *emitter, deadline_fn *review)
{
    emitter->lost.review = review;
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
        free_host(emitter, lost_hosts_at(emitter->lost.hosts.first));
    forget_continued(&emitter->lost.continued[0]);
    forget_continued(&emitter->lost.continued[1]);
}

/* ---- fates ---- */

static enum session_fate get_fate(const struct lost_host *host, struct session_id session)
{
    uint32_t fate =
        host == NULL ? HASHMAP_NONE : hashmap_get(&host->fates, hashmap_key_of_id(session));
    return fate == HASHMAP_NONE ? FATE_UNREACHABLE : (enum session_fate)fate;
}

bool lost_hosts_is_unreachable(const struct lost_host *host, struct session_id session)
{
    return get_fate(host, session) == FATE_UNREACHABLE;
}

static void advance_fate(const struct emitter *emitter, struct lost_host *host,
                         struct session_id session, enum session_fate fate)
{
    /* A node that has joined since the loss cannot know whether the session was continued first. */
    if (fate == FATE_REPLACED && host->node.instance != 0 &&
        lost_hosts_is_unreachable(host, session)) {
        struct lost_node *lost = lost_nodes_find(&emitter->env, host->instance);
        if (lost != NULL)
            lost->replaced++;
    }
    if (fate > get_fate(host, session)) /* without memory, its messages keep waiting */
        (void)hashmap_put(&host->fates, hashmap_key_of_id(session), fate);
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
    if (epoch != HASHMAP_NONE && hashmap_put(&maps[0].epochs, hashmap_key_of_id(session), epoch))
        (void)hashmap_put(&maps[0].ticks, hashmap_key_of_id(session),
                          tick_of(emit_now_ns(emitter)));
}

/* Returns whether a host that was lost after this one still had the session. Its copy may have
 * continued the session in a lower epoch, so that the directory does not locate it there. */
static bool is_lost_again(const struct emitter *emitter, const struct lost_host *host,
                          struct session_id session)
{
    while ((host = lost_hosts_at(host->link.next)) != NULL) {
        if (!host->is_settled && get_fate(host, session) == FATE_UNREACHABLE &&
            session_names_find(emitter->env.directory, session, host->instance).name.is_durable)
            return true;
    }
    return false;
}

enum session_fate lost_hosts_fate(const struct emitter *emitter, struct session_id session,
                                  const struct session_location *at)
{
    const struct lost_host *host = lost_hosts_find(emitter, at->instance);
    enum session_fate fate = get_fate(host, session);
    if (host != NULL && fate == FATE_CONTINUED && is_lost_again(emitter, host, session))
        fate = FATE_UNREACHABLE;
    for (int i = 0; i < 2 && fate == FATE_UNREACHABLE; i++) {
        const struct continued_sessions *continued = &emitter->lost.continued[i];
        uint32_t tick = hashmap_get(&continued->ticks, hashmap_key_of_id(session));
        /* Only an adoption after this loss counts. An earlier one happened during a partition that
         * the host has outlived, so the session may have returned to the host since. */
        if (tick != HASHMAP_NONE &&
            (uint64_t)tick + LOST_VERDICT_MS / TICK_MS >= tick_of(at->lost_ns) &&
            hashmap_get(&continued->epochs, hashmap_key_of_id(session)) >= at->epoch)
            fate = FATE_CONTINUED;
    }
    return fate;
}

/* Returns what a live node's name means for a lost node's session with the same one. */
static enum session_fate compare_names(const struct emitter *emitter,
                                       const struct listed_name *live,
                                       const struct listed_name *lost)
{
    if (live->instance == 0 || live->name.number < lost->name.number)
        return FATE_UNREACHABLE; /* it is an older copy, such as the sender of a handover */
    if (session_id_equal(live->session, lost->session))
        return FATE_CONTINUED;
    if (durable_name_discards(&live->name, lost->name.number))
        return FATE_DISCARDED;
    /* The client may yet go back to the old session, or get its subscriptions in a merge. */
    return live->name.is_heir && lost_nodes_may_return(&emitter->env, lost->instance)
               ? FATE_UNREACHABLE
               : FATE_REPLACED;
}

bool lost_hosts_is_awaited(const struct emitter *emitter, const struct interest *interest)
{
    const struct lost_host *host = lost_hosts_find(emitter, interest->shard->writer);
    enum session_fate fate = get_fate(host, interest->session);
    /* If its next host was lost too, the client may have replaced it since. The new session would
     * then inherit this message, although it has subscriptions of its own. */
    if (fate == FATE_CONTINUED && emitter->lost.hosts.count > 1) {
        uint64_t last = directory_locate(emitter->env.directory, interest->session).instance;
        if (get_fate(lost_hosts_find(emitter, last), interest->session) > FATE_CONTINUED)
            return false;
    }
    /* The shard has never been live here. What has been pulled of it counts at once. */
    if (interest->shard->lost_ns == 0)
        return host != NULL && host->is_pulling && fate == FATE_UNREACHABLE;
    /* An adopter's subscriptions may arrive later than its name. Until they can have, the lost
     * host's stay in use, or messages in between would find no subscriber. */
    if (emit_now_ns(emitter) - interest->shard->lost_ns < LOST_ORPHANED_MS * MS_NS)
        return fate <= FATE_CONTINUED;
    return host != NULL && !host->is_settled && fate == FATE_UNREACHABLE;
}

/* ---- offers ---- */

/* Returns whether some sessions of the host may never be adopted. After a single loss, replicas
 * adopt all of them within seconds, so a node that restarts then need not pull the shard. A node
 * that was lost at about the same time may have had the replicas, even if it had no sessions. */
static bool may_lack_replicas(const struct emitter *emitter, const struct lost_host *host)
{
    const struct lost_host *other = lost_hosts_at(emitter->lost.hosts.first);
    while (other != NULL &&
           (other == host ||
            (other->is_settled && other->lost_ns + LOST_VERDICT_MS * MS_NS < host->lost_ns)))
        other = lost_hosts_at(other->link.next);
    return other != NULL || mesh_config_session_replicas(emitter->env.context->config) == 0 ||
           emit_now_ns(emitter) - host->lost_ns >= LOST_OFFER_MS * MS_NS;
}

/* Makes lost_hosts_next_kept return the shard. */
static void store_shard(struct context *context, struct lost_host *host)
{
    if (host->until_ms == 0)
        host->until_ms = shared_clock_ms(context) + (host->until_ns - context->now_ns) / MS_NS;
}

static void offer_shard(struct emitter *emitter, struct lost_host *host, uint64_t head)
{
    struct context *context = emitter->env.context;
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
    bool is_joining = emitter->status.synced_ns == 0 ||
                      emit_now_ns(emitter) - emitter->status.synced_ns < LOST_JOINING_MS * MS_NS;
    if (path.bytes != SESSION_NAMES_NODE_BYTES || reader_u8(&reader) != LETTER_LOST)
        return;
    uint64_t instance = reader_u64(&reader);
    if (instance == 0 || emit_peer_of(emitter, instance) != NULL)
        return;
    struct lost_host *host = lost_hosts_find(emitter, instance);
    if (host == NULL && is_joining && (host = lost_hosts_track(emitter, instance)) != NULL)
        host->is_pulling = true;
    /* This node has less of the log, because it comes from its file, or because its link to that
     * host failed first. The rest may list sessions that had moved there. */
    if (host != NULL && !host->is_pulling &&
        !directory_has_log(emitter->env.directory, instance, offered_head(offer))) {
        host->is_pulling = true;
        host->due_ns = emit_now_ns(emitter);
        lost_hosts_rescan(emitter, host);
        lost_hosts_review_at(emitter, host->due_ns);
    }
}

static void limit_window(struct context *context, struct lost_host *host, uint64_t until_ms)
{
    uint64_t left_ms =
        until_ms > shared_clock_ms(context) ? until_ms - shared_clock_ms(context) : 0;
    if (left_ms < context->config->hint_window_ms)
        host->until_ns = context->now_ns + left_ms * MS_NS;
}

static void pull_shard(struct emitter *emitter, struct lost_host *host)
{
    struct context *context = emitter->env.context;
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
    host->due_ns = context->now_ns + LOST_HOSTS_POLL_MS * MS_NS;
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
    const struct lost_host *host = lost_hosts_at(emitter->lost.hosts.first);
    while (host != NULL &&
           (!host->is_pulling || emit_now_ns(emitter) - host->lost_ns >= LOST_PULL_MS * MS_NS))
        host = lost_hosts_at(host->link.next);
    return host == NULL;
}

/* ---- restarts ---- */

bool lost_hosts_next_kept(const struct emitter *emitter, struct kept_shard *kept)
{
    const struct lost_host *next = NULL;
    for (const struct lost_host *host = lost_hosts_at(emitter->lost.hosts.first); host != NULL;
         host = lost_hosts_at(host->link.next)) {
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
    struct context *context = emitter->env.context;
    if (kept->until_ms <= shared_clock_ms(context) ||
        !directory_restore_lost(emitter->env.directory, kept->instance, kept->head, entries))
        return false;
    struct lost_host *host = lost_hosts_find(emitter, kept->instance);
    if (host == NULL && (host = lost_hosts_track(emitter, kept->instance)) == NULL)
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
    if (peer == NULL || !listed->name.is_durable || listed->name.number >= peer->unknown_ms)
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
    struct lost_host *host = lost_hosts_find(emitter, listed->instance);
    if (host == NULL)
        return;
    host->stranded = (struct session_id){0};
    if (get_fate(host, listed->session) == FATE_CONTINUED)
        hashmap_remove(&host->fates, hashmap_key_of_id(listed->session));
}

struct session_id lost_hosts_note_name(struct emitter *emitter, const struct handler *handler)
{
    const struct listed_name live = session_names_decode(handler);
    struct session_id replaced = {0};
    emitter->lost.has_names = emitter->lost.has_names || live.name.is_durable;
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
    if (emitter->lost.hosts.count == 0 && directory_rooms(emitter->env.directory)->entries == 0)
        return replaced;
    for (const struct handler *other = directory_first_name(emitter->env.directory, live.key);
         other != NULL; other = handler_index_next_name(other)) {
        const struct listed_name lost = session_names_decode(other);
        struct lost_host *host = lost_hosts_find(emitter, lost.instance);
        enum session_fate fate = compare_names(emitter, &live, &lost);
        if (live.name.number > lost.name.number && !session_id_equal(live.session, lost.session))
            presence_entries_replaced(directory_entries(emitter->env.directory), lost.session);
        /* A session that was continued and has ended there leaves nothing to inherit. */
        if (host == NULL || !lost.name.is_durable ||
            (fate == FATE_REPLACED && get_fate(host, lost.session) != FATE_UNREACHABLE))
            continue;
        advance_fate(emitter, host, lost.session, fate);
        replaced = fate == FATE_REPLACED || live.name.is_heir ? lost.session : replaced;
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
        fate = compare_names(emitter, &live, &lost);
    /* The client's next session would otherwise inherit the hints of the one that it has ended. */
    if (fate != FATE_CONTINUED &&
        lost.name.number <= session_names_find_tombstone(directory, lost.key, 0))
        fate = FATE_DISCARDED;
    advance_fate(emitter, host, session, fate);
    return fate == FATE_UNREACHABLE;
}

bool lost_hosts_has_unreachable(struct emitter *emitter, struct lost_host *host)
{
    if (host->is_settled || host->is_pulling || emit_now_ns(emitter) >= host->until_ns)
        return false;
    while (!scan_session(emitter, host, host->stranded) ||
           tombstones_has(&emitter->env, host->stranded)) {
        if (!directory_next_session_of(emitter->env.directory, host->instance, &host->stranded))
            return false;
    }
    return true;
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
        host->closed += is_unreachable && tombstones_has(&emitter->env, host->cursor);
        if (++host->scanned % SCANNED_AT_ONCE == 0)
            return false;
    }
    return true;
}

/* Returns false once the directory has dropped the host's shard. */
static bool review_host(struct emitter *emitter, struct lost_host *host)
{
    if (host->witness != 0) { /* routing_pause.c is pulling its log */
        host->due_ns = emit_now_ns(emitter) + LOST_HOSTS_POLL_MS * MS_NS;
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
    host->missing = host->unreachable - host->closed;
    host->is_counted = true;
    if (host->unreachable == 0 || host->is_expiring) {
        release_shard(emitter, host);
        lost_nodes_forget_restored(&emitter->env, host->instance);
    } else {
        offer_shard(emitter, host, head);
    }
    host->due_ns += (PAUSE_MS + host->scanned / SCANNED_PER_PAUSE_MS) * MS_NS;
    host->cursor = (struct session_id){0};
    host->scanned = host->unreachable = host->closed = 0;
    return true;
}

void lost_hosts_rescan(struct emitter *emitter, struct lost_host *host)
{
    (void)directory_keep_lost(emitter->env.directory, host->instance, true);
    host->is_settled = host->is_offered = false;
    host->cursor = (struct session_id){0};
    host->scanned = host->unreachable = host->closed = 0;
}

void lost_hosts_review(struct emitter *emitter)
{
    struct lost_host *next;
    for (struct lost_host *host = lost_hosts_at(emitter->lost.hosts.first); host != NULL;
         host = next) {
        next = lost_hosts_at(host->link.next);
        if (emit_now_ns(emitter) >= host->due_ns && !review_host(emitter, host))
            free_host(emitter, host);
        else
            lost_hosts_review_at(emitter, host->due_ns);
    }
}

void lost_hosts_add(struct emitter *emitter, uint64_t instance)
{
    /* A joiner may never have reached that member. It then needs the shard from the others. */
    bool lacks_shard =
        emitter->status.synced_ns == 0 && !directory_has_log(emitter->env.directory, instance, 1);
    if (emitter->index.count == 0 && !emitter->lost.has_names && !lacks_shard)
        return; /* no session is durable, and none has a subscription */
    struct lost_host *host = lost_hosts_track(emitter, instance);
    if (host == NULL)
        return;
    host->node = *peers_find(emitter->env.peers, instance);
    host->is_pulling = lacks_shard;
    /* It may have had the replicas of an earlier one, whose shard a joiner needs from now on. */
    for (struct lost_host *other = lost_hosts_at(emitter->lost.hosts.first); other != host;
         other = lost_hosts_at(other->link.next)) {
        if (!other->is_settled && !other->is_offered)
            other->due_ns = emit_now_ns(emitter);
    }
    /* This node may stop before a scan shows that the shard is needed. A drain does, because this
     * verdict ends its wait for the member. */
    if (!lacks_shard && lost_nodes_may_return(&emitter->env, instance))
        store_shard(emitter->env.context, host);
}

void lost_hosts_remove(struct emitter *emitter, uint64_t instance)
{
    struct lost_host *host = lost_hosts_find(emitter, instance);
    struct emit_peer *peer = emit_peer_of(emitter, instance);
    if (peer != NULL && emitter->lost.has_accepted &&
        !directory_has_log(emitter->env.directory, instance, 1))
        peer->unknown_ms = shared_clock_ms(emitter->env.context);
    if (host == NULL)
        return;
    release_shard(emitter, host);
    free_host(emitter, host);
}
