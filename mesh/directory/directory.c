/* directory.c - the directory is the union of the shards that the nodes' logs produce
 * (directory_shard.h); there is no other copy. This file dispatches the inputs:
 *
 *   a local session or handler  -> directory_shard_apply, log_append -> pushed (log.h)
 *   LOG_ENTRIES, LOG_SNAPSHOT   -> the writer's host (directory_host.h)
 *   LOG_PULL, LOG_HEADS         -> answered from a ring or a shard
 *
 * (D1) only local inputs change this node's shard; only its writer's entries change another
 * (D2) instances are never mixed: a restarted node is another host
 * (D3) lookups are local */
#include "mesh/directory/directory.h"

#include "mesh/directory/directory_host.h"
#include "mesh/directory/directory_search.h"
#include "mesh/directory/directory_takeovers.h"
#include "mesh/directory/push_pacing.h"
#include "mesh/directory/registration_acks.h"
#include "mesh/replication/followers.h"
#include "mesh/replication/replica_set.h"
#include "proto/kind.h"
#include "proto/path.h"

enum {
    SESSION_HANDLERS_MAX = 1024,
    /* A follower needs all entries that were written while it read a snapshot, or it must read
     * another one. The ring therefore grows with the shard, to about half of a snapshot's size. */
    RING_BYTES_PER_REGISTRATION = 32,
    /* While a peer is pulling, each new block holds a quarter of what it has missed. The blocks
     * then grow so quickly that the ring drops none of those entries until it has reached this
     * size. */
    RING_BYTES_PER_LAGGING_BYTE = RING_BLOCKS_MAX / 4,
    RING_BYTES_LAGGING_MAX = 256 * 1024 * 1024,
    ENTRY_BYTES_MAX = 32 + PATH_BYTES_MAX + OWNERSHIP_VALUE_BYTES_MAX,
};

struct directory {
    struct context *context;
    struct directory_index index;
    struct log log; /* this node's own */
    struct directory_shard *own;
    struct replica_set replicas; /* the logs of other nodes, each in a host */
    struct registration_acks acks;
    struct deadline scan_pause; /* between two slices of the scan for lost sessions */
};

static void resume_scan(struct deadline *due)
{
    struct directory *directory = due->owner;
    directory->index.scan.visited = 0;
}

static void push_log(struct deadline *due)
{
    struct directory *directory = due->owner;
    log_push(&directory->log);
    registration_acks_request(&directory->acks, &directory->replicas);
}

static void compare_logs(struct deadline *due)
{
    replica_set_compare(due->owner);
}

struct directory *directory_new(struct context *context)
{
    struct directory *directory = memory_new(&context->memory, MEMORY_DIRECTORY, sizeof *directory);
    if (directory == NULL)
        return NULL;
    directory->context = context;
    directory->scan_pause = deadline_make(resume_scan, directory);
    directory_shard_index_init(&directory->index, context, random_u64(&context->random));
    log_init(&directory->log, context, LOG_OWNERSHIP, deadline_make(push_log, directory),
             deadline_make(compare_logs, &directory->replicas), RING_BLOCKS_MAX);
    replica_set_init(&directory->replicas, &directory->log, random_u64(&context->random));
    directory->own = directory_shard_new(&directory->index, context->instance);
    directory->index.own = directory->own;
    if (!registration_acks_init(&directory->acks, &directory->replicas) || directory->own == NULL)
        directory_destroy(&directory);
    else
        directory_shard_show(directory->own, SHARD_LIVE);
    return directory;
}

void directory_destroy(struct directory **holder)
{
    struct directory *directory = *holder;
    *holder = NULL;
    if (directory == NULL)
        return;
    struct replica *replica;
    uint32_t number = 0;
    while ((replica = replica_set_next(&directory->replicas, &number)) != NULL) {
        struct host *host = directory_host_of(replica);
        directory_host_destroy(&host, &directory->replicas);
    }
    replica_set_clear(&directory->replicas);
    directory_shard_destroy(&directory->own);
    registration_acks_clear(&directory->acks, &directory->log);
    log_clear(&directory->log);
    timer_wheel_cancel(directory->context->deadlines, &directory->scan_pause);
    directory_shard_index_clear(&directory->index);
    memory_free(&directory->context->memory, MEMORY_DIRECTORY, directory, sizeof *directory);
}

static void resize_ring(struct directory *directory)
{
    size_t usual = (size_t)directory->own->registrations * RING_BYTES_PER_REGISTRATION;
    uint64_t lagging = directory->log.lagging_bytes * RING_BYTES_PER_LAGGING_BYTE;
    if (lagging > RING_BYTES_LAGGING_MAX)
        lagging = RING_BYTES_LAGGING_MAX;
    ring_resize(&directory->log.ring, lagging > usual ? lagging : usual);
}

/* Applies a local entry to this node's shard and appends it to the log. It is encoded first,
 * because its path may point into the directory and be freed with its last handler. */
static enum error record_entry(struct directory *directory, const struct directory_entry *entry)
{
    uint64_t instance = directory->context->instance;
    uint8_t bytes[ENTRY_BYTES_MAX];
    size_t length = directory_entry_measure(entry, instance);
    require(length <= sizeof bytes);
    struct writer writer;
    writer_init(&writer, bytes, length);
    directory_entry_encode(entry, instance, &writer);
    require(!writer.is_bad);
    enum error error = directory_shard_apply(directory->own, entry);
    resize_ring(directory);
    if (error != ERROR_OK)
        return error;
    push_pacing_schedule(&directory->log, entry);
    log_append(&directory->log, span_of(bytes, length));
    return ERROR_OK;
}

enum error directory_session_opened(struct directory *directory, struct session_id id)
{
    return record_entry(directory, &(struct directory_entry){.type = OWNERSHIP_SESSION_OPENED,
                                                             .session = id,
                                                             .state = SESSION_ACTIVE});
}

enum error directory_session_claimed(struct directory *directory, struct session_id id,
                                     uint32_t epoch)
{
    require(epoch > 0);
    /* The client's first frame registers its handlers. If nodes knew the claim before them,
     * requests would find no handler. In a large cluster, push_pacing.c defers the push. */
    if (!context_is_large(directory->context))
        log_push_soon(&directory->log);
    return record_entry(directory, &(struct directory_entry){.type = OWNERSHIP_SESSION_CLAIMED,
                                                             .session = id,
                                                             .state = SESSION_ACTIVE,
                                                             .claim = epoch});
}

bool directory_has_lost(const struct directory *directory)
{
    return directory_takeovers_may_be_lost(&directory->index);
}

bool directory_next_lost(struct directory *directory, struct session_id *session, uint64_t *winner)
{
    const struct context *context = directory->context;
    bool has_found = directory_takeovers_next_lost(&directory->index, session, winner);
    if (directory_takeovers_is_paused(&directory->index) &&
        !timer_wheel_is_set(&directory->scan_pause))
        timer_wheel_set(context->deadlines, &directory->scan_pause, context->now_ns);
    return has_found;
}

void directory_session_changed(struct directory *directory, struct session_id id,
                               enum session_state state)
{
    require(state == SESSION_ACTIVE || state == SESSION_DISCONNECTED);
    uint8_t before = directory_shard_session(directory->own, id).state;
    require(before != 0);
    if (before == (uint8_t)state)
        return;
    enum error error = record_entry(
        directory, &(struct directory_entry){
                       .type = OWNERSHIP_SESSION_STATE, .session = id, .state = (uint8_t)state});
    require(error == ERROR_OK); /* the key exists already, so no memory is needed */
}

/* Marks the session's room entries as moved if another node continues it, so that a node that sees
 * the close before the claim does not report a departure. */
static void rooms_moved(struct directory *directory, struct session_id id)
{
    struct room_entry entry;
    uint32_t cursor = 0;
    if (directory_takeovers_find(&directory->index, id) == directory->own)
        return;
    while (presence_entries_of_session(&directory->index.entries, id, &cursor, &entry)) {
        entry.state = ROOM_MOVED;
        (void)directory_room_entered(directory, id, &entry);
    }
}

void directory_session_closed(struct directory *directory, struct session_id id)
{
    require(directory_shard_session(directory->own, id).state != 0);
    if (directory->index.rooms.entries > 0)
        rooms_moved(directory, id);
    record_entry(directory,
                 &(struct directory_entry){.type = OWNERSHIP_SESSION_CLOSED, .session = id});
}

static const struct handler *handler_of(const struct directory *directory, enum handler_kind kind,
                                        struct span path, struct session_id session)
{
    return handler_index_find(directory->own, (uint8_t)kind, path, session);
}

/* Counts the session's registrations at this node. Those at a node that it has left stay in the
 * index for minutes, and its client repeats them here, so they must not count toward its limit. */
static uint32_t handlers_of(const struct directory *directory, struct session_id session)
{
    const struct handler *handler =
        handler_index_of_session(&directory->index.handlers, directory->own, session);
    uint32_t count = 0;
    for (; handler != NULL; handler = handler_index_next_of_session(handler))
        count += handler->shard == directory->own;
    return count;
}

enum error directory_handler_registered(struct directory *directory, enum handler_kind kind,
                                        struct span path, struct session_id session,
                                        struct span value)
{
    require(value.bytes <= OWNERSHIP_VALUE_BYTES_MAX);
    require(path.bytes > 0 && path.bytes <= PATH_BYTES_MAX);
    if (directory_shard_session(directory->own, session).state == 0)
        return ERROR_NO_SUCH_SESSION;
    if (handler_of(directory, kind, path, session) != NULL)
        return ERROR_HANDLER_CONFLICT;
    if (handlers_of(directory, session) >= SESSION_HANDLERS_MAX)
        return ERROR_LIMIT_REACHED;
    return record_entry(directory, &(struct directory_entry){.type = OWNERSHIP_HANDLER_REGISTERED,
                                                             .session = session,
                                                             .handler_kind = (uint8_t)kind,
                                                             .path = path,
                                                             .value = value});
}

enum error directory_handler_unregistered(struct directory *directory, enum handler_kind kind,
                                          struct span path, struct session_id session)
{
    if (handler_of(directory, kind, path, session) == NULL)
        return ERROR_NO_HANDLER;
    return record_entry(directory, &(struct directory_entry){.type = OWNERSHIP_HANDLER_REMOVED,
                                                             .session = session,
                                                             .handler_kind = (uint8_t)kind,
                                                             .path = path});
}

const struct handler *directory_find_own(const struct directory *directory,
                                         const struct directory_entry *entry)
{
    return handler_index_find(directory->own, entry->handler_kind, entry->path, entry->session);
}

enum error directory_put(struct directory *directory, const struct directory_entry *entry)
{
    const struct handler *before = directory_find_own(directory, entry);
    struct directory_entry registered = *entry;
    registered.type = OWNERSHIP_HANDLER_REGISTERED;
    bool is_same = before != NULL && span_equal(handler_index_value(before), entry->value);
    return is_same ? ERROR_OK : record_entry(directory, &registered);
}

void directory_delete(struct directory *directory, const struct directory_entry *entry)
{
    struct directory_entry removed = *entry;
    removed.type = OWNERSHIP_HANDLER_REMOVED;
    if (directory_find_own(directory, entry) != NULL)
        (void)record_entry(directory, &removed);
}

const struct handler_path *directory_registered_at(const struct directory *directory, uint8_t kind,
                                                   struct span path)
{
    return handler_index_at(&directory->index.handlers, kind, path);
}

const struct handler_path *directory_next_path(const struct directory *directory, uint32_t *cursor)
{
    return slots_next(&directory->index.handlers.paths, cursor);
}

const struct handler *directory_first_name(const struct directory *directory, struct span path)
{
    return handler_index_first_name(&directory->index.handlers, path);
}

uint32_t directory_count_own(const struct directory *directory, const struct session_id *session)
{
    const struct directory_shard *own = directory->own;
    return session != NULL ? handlers_of(directory, *session) : own->registrations - own->pseudo;
}

bool directory_is_incomplete(struct directory *directory)
{
    const struct replica *replica;
    bool is_any_behind = false;
    if (!directory->index.may_be_incomplete)
        return false;
    for (uint32_t at = 0; (replica = replica_set_next(&directory->replicas, &at)) != NULL;) {
        const struct host *host = directory_host_of(replica);
        if (replica->have >= host->unstored_version)
            continue;
        if (host->shard->visibility == SHARD_LIVE)
            return true;
        is_any_behind = true;
    }
    directory->index.may_be_incomplete = is_any_behind;
    return false;
}

uint32_t directory_registrations(const struct directory *directory)
{
    return directory->own->registrations;
}

void directory_set_observer(struct directory *directory, struct registration_observer observer)
{
    directory->index.handlers.observer = observer;
}

bool directory_confirm_later(struct directory *directory, struct session_id session,
                             uint64_t correlation, bool is_new)
{
    const struct registration_ack ack = {
        .session = session,
        .correlation = correlation,
        .version = is_new ? log_head(&directory->log) : 0,
        .since_ns = directory->context->now_ns,
    };
    return registration_acks_add(&directory->acks, &directory->replicas, &ack);
}

bool directory_next_confirmed(struct directory *directory, struct session_id *session,
                              uint64_t *correlation)
{
    struct registration_ack ack;
    if (!registration_acks_next(&directory->acks, &directory->replicas, &ack))
        return false;
    *session = ack.session;
    *correlation = ack.correlation;
    return true;
}

uint32_t directory_unconfirmed(const struct directory *directory)
{
    return directory->acks.count;
}

bool directory_handler_of_session(const struct directory *directory, struct session_id session,
                                  struct handler_cursor *cursor, enum handler_kind *kind,
                                  struct span *path)
{
    const struct handler *handler =
        cursor->has_started
            ? cursor->next
            : handler_index_of_session(&directory->index.handlers, directory->own, session);
    if (handler == NULL)
        return false;
    /* Removing this one may also remove the session's room entries in other shards. */
    const struct handler *next = handler_index_next_of_session(handler);
    while (next != NULL && next->shard != directory->own)
        next = handler_index_next_of_session(next);
    *cursor = (struct handler_cursor){.has_started = true, .next = next};
    *kind = (enum handler_kind)handler->kind;
    *path = handler_index_path(handler);
    return true;
}

/* Returns the path of all listeners: they have one, so that they are found together. */
static struct span listeners_path(void)
{
    return span_text("sessions");
}

static const struct handler *listener_of(const struct directory *directory,
                                         struct session_id session)
{
    return handler_index_find(directory->own, OWNERSHIP_KIND_LISTENER, listeners_path(), session);
}

enum error directory_listener_registered(struct directory *directory, struct session_id session,
                                         uint64_t number)
{
    uint8_t value[sizeof number];
    struct writer writer;
    require(directory_shard_session(directory->own, session).state != 0);
    if (listener_of(directory, session) == NULL &&
        handlers_of(directory, session) >= SESSION_HANDLERS_MAX)
        return ERROR_LIMIT_REACHED;
    writer_init(&writer, value, sizeof value);
    writer_u64(&writer, number);
    return record_entry(directory,
                        &(struct directory_entry){.type = OWNERSHIP_HANDLER_REGISTERED,
                                                  .session = session,
                                                  .handler_kind = OWNERSHIP_KIND_LISTENER,
                                                  .path = listeners_path(),
                                                  .value = span_of(value, sizeof value)});
}

void directory_listener_removed(struct directory *directory, struct session_id session)
{
    if (listener_of(directory, session) == NULL)
        return;
    (void)record_entry(directory, &(struct directory_entry){.type = OWNERSHIP_HANDLER_REMOVED,
                                                            .session = session,
                                                            .handler_kind = OWNERSHIP_KIND_LISTENER,
                                                            .path = listeners_path()});
}

bool directory_next_listener(const struct directory *directory, uint32_t *cursor,
                             struct listener_entry *entry)
{
    const struct handler_path *path =
        handler_index_at(&directory->index.handlers, OWNERSHIP_KIND_LISTENER, listeners_path());
    while (path != NULL && *cursor < path->count) {
        const struct handler *handler = path->at[(*cursor)++];
        struct reader reader;
        reader_init(&reader, handler_index_value(handler));
        *entry = (struct listener_entry){.instance = handler->shard->writer,
                                         .session = handler->session,
                                         .number = reader_u64(&reader)};
        if (handler->shard->visibility == SHARD_LIVE && !reader.is_bad)
            return true;
    }
    return false;
}

uint64_t directory_listeners_changes(const struct directory *directory)
{
    return directory->index.handlers.listeners_changes;
}

uint64_t directory_handler_changes(const struct directory *directory)
{
    return directory->index.handlers.handler_changes;
}

bool directory_has_moving_handlers(const struct directory *directory)
{
    return directory->index.handlers.moving > 0;
}

uint32_t directory_listeners(const struct directory *directory)
{
    const struct handler_path *path =
        handler_index_at(&directory->index.handlers, OWNERSHIP_KIND_LISTENER, listeners_path());
    return path == NULL ? 0 : path->count;
}

/* Returns the host of that instance; NULL: not known, or this node itself. O(1). */
static struct host *host_find(const struct directory *directory, uint64_t instance)
{
    const struct replica *replica = replica_set_find(&directory->replicas, instance);
    return replica == NULL ? NULL : directory_host_of(replica);
}

bool directory_stay_incomplete(struct directory *directory, uint64_t instance, uint64_t version)
{
    struct host *host = host_find(directory, instance);
    if (host == NULL || host->replica.have >= host->unstored_version)
        return false;
    if (version > host->unstored_version)
        host->unstored_version = version;
    return true;
}

bool directory_has_lost_interest(const struct directory *directory, uint64_t instance)
{
    const struct host *host = host_find(directory, instance);
    return host != NULL && host->shard->lost_ns != 0 && host->shard->pseudo > 0;
}

const struct handler *directory_first_of_session(const struct directory *directory,
                                                 struct session_id session)
{
    return handler_index_first(&directory->index.handlers, session);
}

uint64_t directory_keep_lost(struct directory *directory, uint64_t instance, bool keeps)
{
    struct host *host = host_find(directory, instance);
    if (host == NULL)
        return 0;
    host->is_kept = keeps;
    return host->replica.have;
}

bool directory_pull_lost(struct directory *directory, uint64_t instance, uint64_t member,
                         uint64_t head)
{
    struct host *host = host_find(directory, instance);
    if (host == NULL && head != 0)
        host = directory_host_new(&directory->index, &directory->replicas, instance);
    if (host == NULL || host->shard->visibility == SHARD_LIVE)
        return true;
    if (host->replica.have < head) {
        replica_follow_dead(&host->replica, &directory->log, member, head);
        return false;
    }
    host->shard->lost_ns = directory->context->now_ns;
    directory_host_gone(host, &directory->log);
    return true;
}

const struct directory_shard *directory_find_shard(const struct directory *directory,
                                                   uint64_t instance)
{
    const struct host *host = host_find(directory, instance);
    return host == NULL ? NULL : host->shard;
}

bool directory_restore_lost(struct directory *directory, uint64_t instance, uint64_t head,
                            struct span entries)
{
    struct directory_entry entry;
    enum error error = ERROR_OK;
    if (instance == 0 || instance == directory->context->instance ||
        host_find(directory, instance) != NULL)
        return false;
    struct host *host = directory_host_new(&directory->index, &directory->replicas, instance);
    if (host == NULL)
        return false;
    host->shard->is_present = false;
    while (error == ERROR_OK && directory_entry_next(&entries, instance, &entry, &error))
        error = directory_shard_apply(host->shard, &entry);
    replica_skip_to(&host->replica, &directory->log, head);
    if (error != ERROR_OK || host->replica.have == 0) {
        directory_host_destroy(&host, &directory->replicas);
        return false;
    }
    ring_restart(&host->ring, head);
    host->shard->lost_ns = directory->context->now_ns;
    directory_host_gone(host, &directory->log);
    return true;
}

void directory_push(struct directory *directory)
{
    if (directory->log.pushed < log_head(&directory->log))
        log_push(&directory->log);
}

bool directory_is_pushing(const struct directory *directory)
{
    return directory->log.pushed_at_ns == directory->context->now_ns;
}

void directory_advance_push(struct directory *directory)
{
    if (!timer_wheel_is_set(&directory->log.push))
        return;
    timer_wheel_cancel(directory->context->deadlines, &directory->log.push);
    push_log(&directory->log.push);
}

void directory_push_to(struct directory *directory, uint64_t peer)
{
    struct log *log = &directory->log;
    const struct log_pull pull = {.writer = directory->context->instance, .have = log->pushed};
    if (log->pushed < log_head(log) && !followers_is_pulling(log, peer))
        (void)log_serve_pull(log, &log->ring, peer, 0, &pull);
}

bool directory_next_session_of(const struct directory *directory, uint64_t instance,
                               struct session_id *id)
{
    const struct host *host = host_find(directory, instance);
    struct session_value value;
    for (uint32_t i = 0; host != NULL && i < host->shard->tables_count; i++) {
        const struct hosted *table = host->shard->tables[i]; /* they are sorted by origin */
        uint32_t at =
            table->origin == id->instance ? session_index_seek(&table->serials, id->serial) : 0;
        if (table->origin >= id->instance &&
            session_index_next(&table->serials, &at, &id->serial, &value)) {
            id->instance = table->origin;
            return true;
        }
    }
    return false;
}

bool directory_has_log(const struct directory *directory, uint64_t instance, uint64_t version)
{
    const struct host *host = host_find(directory, instance);
    return host != NULL && host->replica.have >= version;
}

static enum error entries_received(struct directory *directory, uint64_t peer,
                                   const struct message *message)
{
    struct log_entries entries;
    if (schema_decode(&log_entries_schema, message->fields, &entries) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    struct host *host = host_find(directory, peer);
    if (entries.writer == directory->context->instance && host != NULL &&
        entries.head <= log_head(&directory->log)) /* its position in this node's log */
        registration_acks_answered(&directory->acks, host, entries.head);
    return directory_host_entries_received(host_find(directory, entries.writer), &directory->log,
                                           peer, message, &entries);
}

static enum error chunk_received(struct directory *directory, uint64_t peer,
                                 const struct message *message)
{
    struct log_snapshot snapshot;
    if (schema_decode(&log_snapshot_schema, message->fields, &snapshot) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    return directory_host_chunk_received(host_find(directory, snapshot.writer), &directory->log,
                                         peer, message, &snapshot);
}

static enum error chunk_send(struct log *log, uint64_t peer, uint64_t correlation,
                             const struct log_pull *pull, const struct directory_shard *shard,
                             uint64_t head)
{
    struct directory_entry cursor;
    bool has_cursor = pull->cursor.bytes > 0;
    if (has_cursor && !directory_shard_snapshot_cursor(pull->cursor, pull->writer, &cursor))
        return ERROR_INVALID_MESSAGE;
    size_t bytes_max = followers_begin_answer(log, peer, false);
    uint8_t *chunk = bytes_max > 0 ? arena_new(&log->context->scratch, bytes_max) : NULL;
    if (chunk == NULL)
        return ERROR_OK; /* the peer retries later or elsewhere */
    struct log_snapshot snapshot = {
        .writer = pull->writer, .stream = (uint8_t)log->stream, .head = head};
    size_t bytes = directory_shard_snapshot_write(shard, has_cursor ? &cursor : NULL, chunk,
                                                  bytes_max, &snapshot.is_last);
    log_respond_chunk(log, peer, correlation, &snapshot, span_of(chunk, bytes));
    return ERROR_OK;
}

/* Answers a LOG_PULL for any node's log with entries, a chunk or the head. Returns ERROR_OK or
 * ERROR_INVALID_MESSAGE. */
static enum error directory_pull_received(const struct directory_index *index,
                                          const struct replica_set *replicas, uint64_t peer,
                                          const struct message *message)
{
    struct log_pull pull;
    struct replica *replica;
    struct log *log = replicas->log;
    enum pull_verdict verdict = replica_set_pull_received(replicas, peer, message, &pull, &replica);
    if (verdict != PULL_CHUNK)
        return verdict == PULL_REFUSED ? ERROR_INVALID_MESSAGE : ERROR_OK;
    if (replica == NULL)
        return chunk_send(log, peer, message->correlation, &pull, index->own, log_head(log));
    const struct host *host = directory_host_of(replica);
    return chunk_send(log, peer, message->correlation, &pull, host->shard, host->ring.head);
}

enum error directory_receive(struct directory *directory, uint64_t peer,
                             const struct message *message)
{
    enum error error = ERROR_INVALID_MESSAGE;
    if (message->kind == KIND_LOG_ENTRIES)
        error = entries_received(directory, peer, message);
    else if (message->kind == KIND_LOG_PULL)
        error = directory_pull_received(&directory->index, &directory->replicas, peer, message);
    else if (message->kind == KIND_LOG_SNAPSHOT)
        error = chunk_received(directory, peer, message);
    else if (message->kind == KIND_LOG_HEADS)
        error = replica_set_heads_received(&directory->replicas, peer, message);
    if (error != ERROR_OK)
        count(directory->context, COUNTER_log_rejected);
    return error;
}

void directory_member_joined(struct directory *directory, uint64_t instance)
{
    if (instance == directory->context->instance)
        return;
    struct host *host = host_find(directory, instance);
    if (host == NULL)
        host = directory_host_new(&directory->index, &directory->replicas, instance);
    if (host != NULL)
        directory_host_joined(host, &directory->log);
    else
        count(directory->context, COUNTER_log_rejected);
}

void directory_member_failed(struct directory *directory, uint64_t instance)
{
    struct host *host = host_find(directory, instance);
    if (host != NULL && host->replica.state != REPLICA_UNFOLLOWED)
        directory_host_failed(host, &directory->log);
    replica_set_peer_lost(&directory->replicas, instance);
}

void directory_member_gone(struct directory *directory, uint64_t instance)
{
    struct host *host = host_find(directory, instance);
    if (host != NULL)
        directory_host_gone(host, &directory->log);
    replica_set_peer_lost(&directory->replicas, instance);
}

void directory_link_up(struct directory *directory, uint64_t instance)
{
    log_announce_head(&directory->log, instance);
    struct host *host = host_find(directory, instance);
    if (host == NULL)
        return;
    host->is_broken = false;
    replica_link_up(&host->replica, &directory->log);
}

void directory_link_lost(struct directory *directory, uint64_t instance)
{
    struct host *host = host_find(directory, instance);
    if (host != NULL)
        host->is_broken = true;
}

void directory_log_head(struct directory *directory, uint64_t instance, uint64_t version)
{
    struct host *host = host_find(directory, instance);
    if (host != NULL)
        replica_head_announced(&host->replica, &directory->log, version);
}

uint64_t directory_log_version(const struct directory *directory)
{
    return log_head(&directory->log);
}

bool directory_is_synced(const struct directory *directory)
{
    return replica_set_are_synced(&directory->replicas);
}

uint64_t directory_find_session(const struct directory *directory, struct session_id id,
                                bool *is_host_down)
{
    const struct directory_shard *shard = directory_takeovers_find(&directory->index, id);
    *is_host_down = shard != NULL && shard->visibility == SHARD_LOST;
    return shard == NULL ? 0 : shard->writer;
}

struct session_location directory_locate(const struct directory *directory, struct session_id id)
{
    struct session_location location = {
        .epoch_highest = directory_takeovers_highest(&directory->index, id),
    };
    const struct directory_shard *shard = directory_takeovers_find(&directory->index, id);
    if (shard == NULL)
        return location;
    const struct session_value value = directory_shard_session(shard, id);
    location.instance = shard->writer;
    location.is_host_down = shard->visibility == SHARD_LOST;
    location.is_kept = location.is_host_down && host_find(directory, shard->writer)->is_kept;
    location.is_disconnected = value.state == SESSION_DISCONNECTED;
    location.lost_ns = shard->lost_ns;
    location.epoch = value.claim;
    return location;
}

size_t directory_find_handlers(struct directory *directory, enum handler_kind kind,
                               struct span path, struct handler_entry *entries, size_t max)
{
    return directory_search_path(&directory->index, &directory->context->random, kind, path,
                                 entries, max);
}

const struct handler_path *directory_find_path(struct directory *directory, struct span path,
                                               bool *is_leaf)
{
    return directory_search_nearest(&directory->index, path, is_leaf);
}

bool directory_find_worker(const struct directory *directory, struct span path,
                           struct session_id session, struct handler_entry *entry)
{
    const struct handler *at = handler_index_first(&directory->index.handlers, session);
    while (at != nullptr && (at->kind != HANDLER_REQUEST || at->shard->visibility != SHARD_LIVE ||
                             !span_equal(handler_index_path(at), path)))
        at = handler_index_next_of_session(at);
    if (at != nullptr)
        *entry = directory_search_entry(at);
    return at != nullptr;
}

bool directory_session_serves(const struct directory *directory, enum handler_kind kind,
                              struct span path, struct session_id session)
{
    for (; path.bytes > 0; path = path_parent(path)) {
        if (handler_of(directory, kind, path, session) != NULL)
            return true;
    }
    return false;
}

bool directory_next_handler(const struct directory *directory, uint64_t *cursor,
                            enum handler_kind *kind, struct handler_entry *entry)
{
    return directory_search_next(directory->own->directory, cursor, kind, entry);
}

uint64_t directory_lag(const struct directory *directory)
{
    return replica_set_lag(&directory->replicas);
}

const struct replica_set *directory_replicas(const struct directory *directory)
{
    return &directory->replicas;
}

uint32_t directory_session_count(const struct directory *directory)
{
    return directory->index.live.sessions;
}

uint32_t directory_handler_count(const struct directory *directory)
{
    return directory->index.live.handlers;
}

enum error directory_room_entered(struct directory *directory, struct session_id session,
                                  const struct room_entry *entry)
{
    struct room_entry written = *entry;
    uint8_t path[ENTRIES_PATH_BYTES], value[OWNERSHIP_VALUE_BYTES_MAX];
    struct writer writer;
    require(directory_shard_session(directory->own, session).state != 0);
    if (!presence_entries_path(&directory->index.entries, session, &written, path))
        return ERROR_LIMIT_REACHED;
    size_t bytes = schema_measure(&room_entry_schema, &written);
    if (bytes > sizeof value)
        return ERROR_LIMIT_REACHED;
    writer_init(&writer, value, bytes);
    schema_encode(&room_entry_schema, &written, &writer);
    const struct directory_entry registered = {.type = OWNERSHIP_HANDLER_REGISTERED,
                                               .session = session,
                                               .handler_kind = OWNERSHIP_KIND_ROOM,
                                               .path = span_of(path, sizeof path),
                                               .value = span_of(value, bytes)};
    const struct handler *before =
        handler_index_find(directory->own, OWNERSHIP_KIND_ROOM, registered.path, session);
    bool is_same = before != NULL && span_equal(handler_index_value(before), registered.value);
    return is_same ? ERROR_OK : record_entry(directory, &registered);
}

void directory_room_left(struct directory *directory, struct session_id session, struct span room)
{
    struct room_entry entry = {.room = room};
    uint8_t path[ENTRIES_PATH_BYTES];
    if (!presence_entries_path(&directory->index.entries, session, &entry, path))
        return;
    const struct directory_entry removed = {.type = OWNERSHIP_HANDLER_REMOVED,
                                            .session = session,
                                            .handler_kind = OWNERSHIP_KIND_ROOM,
                                            .path = span_of(path, sizeof path)};
    if (handler_index_find(directory->own, OWNERSHIP_KIND_ROOM, removed.path, session) != NULL)
        (void)record_entry(directory, &removed);
}

struct presence_index *directory_rooms(struct directory *directory)
{
    return &directory->index.rooms;
}

struct presence_entries *directory_entries(struct directory *directory)
{
    return &directory->index.entries;
}

uint64_t directory_content_hash(const struct directory *directory)
{
    return directory->index.live.hash;
}

void directory_check(const struct directory *directory)
{
    struct directory_totals sum = {0};
    presence_index_check(&directory->index.rooms);
    directory_shard_check(directory->own);
    directory_shard_totals_add(&sum, &directory->own->totals);
    const struct replica *replica;
    uint32_t number = 0;
    while ((replica = replica_set_next(&directory->replicas, &number)) != NULL) {
        const struct host *host = directory_host_of(replica);
        directory_shard_check(host->shard);
        require(host->replica.have <= host->replica.known_head);
        require(host->replica.in_snapshot == (host->staged != NULL));
        require(host->replica.have == host->ring.head);
        if (host->shard->visibility == SHARD_LIVE)
            directory_shard_totals_add(&sum, &host->shard->totals);
    }
    require(sum.sessions == directory->index.live.sessions);
    require(sum.handlers == directory->index.live.handlers);
    require(sum.hash == directory->index.live.hash);
}
