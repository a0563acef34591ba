/* moving_handlers.c - an announcement is a registration of kind OWNERSHIP_KIND_MOVING plus the
 * handler's kind, under a pseudo-session, because the real session may close before it returns. It
 * precedes the handler's removal in the same log, so no node sees neither of them.
 *
 * The path of a direct handler's announcement is a digest of its session and path. The answer is of
 * OWNERSHIP_KIND_RETURNED, and its path is a digest of the announcement's pseudo-session, so that
 * it cannot be mistaken for the answer to a later move. */
#include "mesh/requests/moving_handlers.h"

#include "mesh/base/blake2b.h"
#include "mesh/queue/outbox.h"
#include "mesh/requests/affinity.h"
#include "mesh/requests/handler_value.h"
#include "mesh/service_base/request_access.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "proto/path.h"
#include "proto/reader.h"

#define POLL_NS (50 * MS_NS)

enum { DIGEST_BYTES = 16, KIND_MOVING_DIRECT = OWNERSHIP_KIND_MOVING + HANDLER_DIRECT };

/* A stopping node announces idle sessions only up to this many announcements, so that a large fleet
 * does not delay it. That is four handlers for each client that the default drain is made for. */
enum { IDLE_ANNOUNCEMENTS_MAX = 8000 };

/* An announcement of this node, or its answer to one. */
struct announcement {
    struct list_node node;
    struct directory_entry entry;
    struct session_id session;  /* the handler's */
    struct session_id answered; /* of an answer: the pseudo-session of the announcement */
    uint32_t others;            /* connected handlers of the path at the last poll */
    uint64_t ends_ns;           /* UINT64_MAX: the client is still connected to this node */
    uint8_t value[32]; /* of a request handler: its session ID, identity and share (affinity.h) */
    uint8_t path[];
};

bool moving_handlers_is_connected(const struct handler *handler)
{
    return handler->shard->visibility == SHARD_LIVE &&
           directory_shard_session(handler->shard, handler->session).state != SESSION_DISCONNECTED;
}

/* Returns whether an entry is a direct handler's announcement, or an answer, whose node has just
 * left. Accepts NULL. */
static bool outlives_node(const struct service_env *env, const struct handler *entry)
{
    return entry != NULL && entry->shard->is_gone &&
           (entry->kind == KIND_MOVING_DIRECT || entry->kind == OWNERSHIP_KIND_RETURNED) &&
           env->context->now_ns - entry->shard->lost_ns < HANDLER_RETURN_MS * MS_NS;
}

static bool is_in_force(const struct service_env *env, const struct handler *entry)
{
    return moving_handlers_is_connected(entry) || outlives_node(env, entry);
}

/* Returns a connected handler, or an announcement or answer in force, at exactly that path. */
static const struct handler *find_at(const struct service_env *env, unsigned kind, struct span text)
{
    const struct handler_path *path = directory_registered_at(env->directory, (uint8_t)kind, text);
    for (uint32_t i = 0; path != NULL && i < path->count; i++) {
        if (is_in_force(env, path->at[i]))
            return path->at[i];
    }
    return NULL;
}

static struct span make_digest(struct session_id session, struct span path,
                               uint8_t bytes[DIGEST_BYTES])
{
    struct blake2b hash;
    struct writer writer;
    uint64_t digest[2];
    writer_init(&writer, bytes, DIGEST_BYTES);
    writer_u64(&writer, session.instance);
    writer_u64(&writer, session.serial);
    blake2b_init(&hash);
    blake2b_update(&hash, span_of(bytes, DIGEST_BYTES));
    blake2b_update(&hash, path);
    blake2b_final(&hash, digest);
    writer_init(&writer, bytes, DIGEST_BYTES);
    writer_u64(&writer, digest[0]);
    writer_u64(&writer, digest[1]);
    return span_of(bytes, DIGEST_BYTES);
}

/* A named session without an expiry returns under a new ID, so this stands in for its ID. No
 * request waits for it, but requests to a filter report the session until then (recent_moves.h). */
static struct session_id alias_of(const struct session *session)
{
    struct hashmap_key key = hashmap_digest(hashmap_digest(0, session_table_principal(session)).low,
                                            session_terms_name(session));
    return (struct session_id){key.high, key.low};
}

static bool is_answered(const struct service_env *env, struct session_id announcement)
{
    uint8_t digest[DIGEST_BYTES];
    return find_at(env, OWNERSHIP_KIND_RETURNED,
                   make_digest(announcement, span_text(""), digest)) != NULL;
}

/* Returns an announcement of that direct handler that is in force and has no answer, or NULL. */
static const struct handler *find_unanswered(const struct service_env *env,
                                             struct session_id session, struct span text)
{
    const struct directory *directory = env->directory;
    uint8_t digest[DIGEST_BYTES];
    if (!directory_has_moving_handlers(directory))
        return NULL;
    const struct handler_path *path =
        directory_registered_at(directory, KIND_MOVING_DIRECT, make_digest(session, text, digest));
    for (uint32_t i = 0; path != NULL && i < path->count; i++) {
        if (is_in_force(env, path->at[i]) && !is_answered(env, path->at[i]->session))
            return path->at[i];
    }
    return NULL;
}

static struct list *bucket_of(struct moving_handlers *moving, struct session_id session)
{
    return &moving->own[session.serial % MOVING_HANDLERS_BUCKETS];
}

/* Counts the connected handlers of the path in other sessions. *is_back: its own is connected. */
static uint32_t count_others(const struct moving_handlers *moving, const struct announcement *own,
                             bool *is_back)
{
    const struct directory *directory = moving->env->directory;
    uint8_t kind = (uint8_t)(own->entry.handler_kind - OWNERSHIP_KIND_MOVING);
    const struct handler_path *path = directory_registered_at(directory, kind, own->entry.path);
    uint32_t others = 0;
    *is_back = kind == HANDLER_DIRECT && is_answered(moving->env, own->entry.session);
    for (uint32_t i = 0; path != NULL && i < path->count; i++) {
        if (!moving_handlers_is_connected(path->at[i]))
            continue;
        bool is_same = session_id_equal(path->at[i]->session, own->session);
        *is_back = *is_back || is_same;
        others += !is_same;
    }
    return others;
}

static void free_announcement(struct moving_handlers *moving, struct announcement *own)
{
    list_remove(bucket_of(moving, own->session), &own->node);
    moving->count--;
    memory_free(&moving->env->context->memory, MEMORY_PROPERTIES, own,
                sizeof *own + own->entry.path.bytes);
}

static void end_within(const struct moving_handlers *moving, struct announcement *own, uint64_t ms)
{
    uint64_t ends_ns = moving->env->context->now_ns + ms * MS_NS;
    if (ends_ns < own->ends_ns)
        own->ends_ns = ends_ns;
}

/* A node that has left cannot withdraw its announcement. Callers would wait for the handler again
 * if the answer ended first. */
static bool is_answer_needed(const struct service_env *env, const struct announcement *own)
{
    return own->entry.handler_kind == OWNERSHIP_KIND_RETURNED &&
           outlives_node(env, directory_first_of_session(env->directory, own->answered));
}

/* A client whose session could not be resumed registers under a new one, so an additional handler
 * counts as a return too. One that was there all along does not: it may yet unregister. */
static void poll_bucket(struct moving_handlers *moving, const struct list *bucket)
{
    for (struct list_node *at = bucket->first, *next; at != NULL; at = next) {
        struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        bool is_back;
        uint32_t others = count_others(moving, own, &is_back);
        next = at->next;
        if (is_back || (others > own->others && own->ends_ns != UINT64_MAX))
            end_within(moving, own, HANDLER_OVERLAP_MS);
        own->others = others;
        if (moving->env->context->now_ns < own->ends_ns || is_answer_needed(moving->env, own))
            continue;
        directory_delete(moving->env->directory, &own->entry);
        free_announcement(moving, own);
    }
}

static void poll_announcements(struct deadline *due)
{
    struct moving_handlers *moving = due->owner;
    moving->is_due = true;
    for (uint32_t i = 0; moving->count > 0 && i < MOVING_HANDLERS_BUCKETS; i++)
        poll_bucket(moving, &moving->own[i]);
}

void moving_handlers_init(struct moving_handlers *moving, const struct service_env *env,
                          const struct local_handlers *local)
{
    memset(moving, 0, sizeof *moving);
    moving->env = env;
    moving->local = local;
    moving->poll = deadline_make(poll_announcements, moving);
}

void moving_handlers_clear(struct moving_handlers *moving)
{
    timer_wheel_cancel(moving->env->context->deadlines, &moving->poll);
    for (uint32_t i = 0; i < MOVING_HANDLERS_BUCKETS; i++) {
        while (moving->own[i].first != NULL)
            free_announcement(moving,
                              CONTAINER_OF(moving->own[i].first, struct announcement, node));
    }
}

/* Returns the share of the session's request handler at that path, as the directory lists it. */
static uint64_t listed_share(const struct moving_handlers *moving, const struct session *session,
                             struct span path)
{
    const struct directory_entry entry = {
        .session = session->id, .handler_kind = HANDLER_REQUEST, .path = path};
    const struct handler *listed = directory_find_own(moving->env->directory, &entry);
    return listed == nullptr ? 0 : handler_value_decode(handler_index_value(listed)).share;
}

/* Adds a registration of that kind to the directory. Returns NULL if there is no memory. */
static struct announcement *publish_entry(struct moving_handlers *moving,
                                          const struct session *session, unsigned kind,
                                          struct span path)
{
    struct context *context = moving->env->context;
    struct announcement *own =
        memory_new(&context->memory, MEMORY_PROPERTIES, sizeof *own + path.bytes);
    bool is_back;
    if (own == NULL)
        return NULL;
    *own = (struct announcement){
        .entry = {.session = {context->instance, UINT64_MAX - moving->serials++},
                  .handler_kind = (uint8_t)kind,
                  .path = span_of(own->path, path.bytes),
                  .value = span_of(own->value, kind == OWNERSHIP_KIND_MOVING + HANDLER_REQUEST
                                                   ? sizeof own->value
                                                   : 0)},
        .session = session->id,
        .ends_ns = UINT64_MAX,
    };
    memcpy(own->path, path.data, path.bytes);
    struct writer writer;
    writer_init(&writer, own->value, sizeof own->value);
    writer_u64(&writer, session->id.instance);
    writer_u64(&writer, session->id.serial);
    writer_u64(&writer, affinity_identity(session));
    if (own->entry.value.bytes > 0)
        writer_u64(&writer, listed_share(moving, session, path));
    own->others = count_others(moving, own, &is_back);
    if (sessions_state(session) != SESSION_ACTIVE)
        end_within(moving, own, HANDLER_RETURN_MS);
    list_append(bucket_of(moving, session->id), &own->node);
    moving->count++;
    if (directory_put(moving->env->directory, &own->entry) == ERROR_OK)
        return own;
    free_announcement(moving, own);
    return NULL;
}

void moving_handlers_announce(struct moving_handlers *moving, const struct session *session)
{
    struct directory *directory = moving->env->directory;
    struct handler_cursor cursor = {0};
    enum handler_kind kind;
    struct span path;
    if (!session->has_served)
        return;
    while (directory_handler_of_session(directory, session->id, &cursor, &kind, &path)) {
        if (kind <= HANDLER_MISSING_TOPIC)
            (void)publish_entry(moving, session, OWNERSHIP_KIND_MOVING + kind, path);
    }
}

static void announce_direct_as(struct moving_handlers *moving, struct session *session,
                               struct session_id id)
{
    const struct local_handler *at = NULL;
    uint8_t digest[DIGEST_BYTES];
    while ((at = local_handlers_next_of(moving->local, session->slot, at)) != NULL) {
        /* A request that waited for a session without the permission would reveal it. */
        if (at->kind != HANDLER_DIRECT ||
            !request_access_may_receive(moving->env, session, local_handlers_path(at)))
            continue;
        session->leaving.is_direct_announced = true;
        (void)publish_entry(moving, session, KIND_MOVING_DIRECT,
                            make_digest(id, local_handlers_path(at), digest));
    }
    if (session->leaving.is_direct_announced) /* the next node must have them before the client */
        moving_handlers_flush(moving);
}

void moving_handlers_announce_direct(struct moving_handlers *moving, struct session *session)
{
    if (!session->leaving.is_direct_announced)
        announce_direct_as(moving, session, session->id);
}

static void answer_direct_as(struct moving_handlers *moving, const struct session *session,
                             struct session_id id, struct span path)
{
    const struct handler *move;
    uint8_t digest[DIGEST_BYTES];
    while ((move = find_unanswered(moving->env, id, path)) != NULL) {
        const struct session_id answered = move->session;
        struct announcement *answer = publish_entry(moving, session, OWNERSHIP_KIND_RETURNED,
                                                    make_digest(answered, span_text(""), digest));
        if (answer == NULL)
            return; /* callers wait until the announcement expires */
        answer->answered = answered;
        end_within(moving, answer, HANDLER_ANSWER_MS);
    }
}

void moving_handlers_registered_direct(struct moving_handlers *moving,
                                       const struct session *session, struct span path)
{
    answer_direct_as(moving, session, session->id, path);
    if (session->terms != NULL)
        answer_direct_as(moving, session, alias_of(session), path);
}

void moving_handlers_resumed(struct moving_handlers *moving, struct session *session)
{
    const struct local_handler *at = NULL;
    session->leaving.is_direct_announced = false;
    while ((at = local_handlers_next_of(moving->local, session->slot, at)) != NULL) {
        if (at->kind == HANDLER_DIRECT)
            moving_handlers_registered_direct(moving, session, local_handlers_path(at));
    }
}

void moving_handlers_flush(const struct moving_handlers *moving)
{
    if (directory_has_moving_handlers(moving->env->directory))
        directory_push(moving->env->directory);
}

/* The default drain leaves idle durable sessions alone until the node stops. Without an
 * announcement, they would seem to have no handlers until their clients have logged in again. */
static bool awaits_idle_session(const struct moving_handlers *moving, const struct session *session)
{
    return session->is_durable && moving->env->context->config->drain_limit_ms == MESH_DRAIN_AUTO &&
           moving->count < IDLE_ANNOUNCEMENTS_MAX;
}

void moving_handlers_disconnected(struct moving_handlers *moving, struct session *session)
{
    bool is_sent_away = session->leaving.cause != GOODBYE_CAUSE_NONE &&
                        (session->phase == SESSION_PHASE_OPEN || sessions_is_attached(session));
    bool is_expected = is_sent_away || session->reason == CLOSE_REASON_NODE_STOPPING ||
                       session->reason == CLOSE_REASON_MOVED;
    if (!session->has_served)
        return;
    if (is_sent_away || (is_expected && session->leaving.state == SESSION_UNLISTED))
        moving_handlers_announce(moving, session);
    bool keeps_id =
        session->reconnect_ms > 0 || (session->terms != NULL && session->terms->expiry_s > 0);
    bool is_drained =
        session->reason == CLOSE_REASON_NODE_STOPPING &&
        (session->leaving.state == SESSION_UNLISTED || awaits_idle_session(moving, session));
    if (keeps_id && (is_sent_away || is_drained))
        moving_handlers_announce_direct(moving, session);
    for (struct list_node *at = bucket_of(moving, session->id)->first; at != NULL; at = at->next) {
        struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        bool may_return =
            is_expected && (keeps_id || own->entry.handler_kind != KIND_MOVING_DIRECT);
        if (session_id_equal(own->session, session->id))
            end_within(moving, own, may_return ? HANDLER_RETURN_MS : 0);
    }
    if (!keeps_id && session->terms != NULL && (is_sent_away || is_drained))
        announce_direct_as(moving, session, alias_of(session));
}

void moving_handlers_unregistered(struct moving_handlers *moving, const struct session *session,
                                  enum handler_kind kind, struct span path)
{
    uint8_t digest[DIGEST_BYTES];
    if (kind == HANDLER_DIRECT)
        path = make_digest(session->id, path, digest);
    for (struct list_node *at = bucket_of(moving, session->id)->first; at != NULL; at = at->next) {
        struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        if (session_id_equal(own->session, session->id) &&
            own->entry.handler_kind == OWNERSHIP_KIND_MOVING + kind &&
            span_equal(own->entry.path, path))
            end_within(moving, own, 0);
    }
}

const struct handler *moving_handlers_find(const struct moving_handlers *moving,
                                           enum handler_kind kind, struct span path)
{
    const struct directory *directory = moving->env->directory;
    const struct handler *found = NULL;
    if (!directory_has_moving_handlers(directory))
        return NULL;
    for (; found == NULL && path.bytes > 0 && find_at(moving->env, kind, path) == NULL;
         path = path_parent(path))
        found = find_at(moving->env, OWNERSHIP_KIND_MOVING + kind, path);
    return found;
}

struct session *moving_handlers_find_local(const struct moving_handlers *moving, struct span path)
{
    const struct handler *move = moving_handlers_find(moving, HANDLER_REQUEST, path);
    const struct handler_path *all =
        move == NULL
            ? NULL
            : directory_registered_at(moving->env->directory, move->kind, handler_index_path(move));
    for (uint32_t i = 0; all != NULL && i < all->count; i++) {
        struct reader reader;
        if (all->at[i]->shard->writer != moving->env->context->instance)
            continue;
        reader_init(&reader, handler_index_value(all->at[i]));
        struct session_id id = {.instance = reader_u64(&reader)};
        id.serial = reader_u64(&reader);
        struct session *session = sessions_find(moving->env->sessions, id);
        if (session != NULL && sessions_state(session) == SESSION_ACTIVE)
            return session;
    }
    return NULL;
}

bool moving_handlers_awaits_direct(const struct moving_handlers *moving, struct session_id session,
                                   struct span path)
{
    return find_unanswered(moving->env, session, path) != NULL;
}

bool moving_handlers_awaits_session(const struct moving_handlers *moving, struct session_id session)
{
    const struct list *bucket = &moving->own[session.serial % MOVING_HANDLERS_BUCKETS];
    for (struct list_node *at = bucket->first; at != NULL; at = at->next) {
        const struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        if (session_id_equal(own->session, session) &&
            own->entry.handler_kind == KIND_MOVING_DIRECT &&
            own->ends_ns > moving->env->context->now_ns &&
            !is_answered(moving->env, own->entry.session))
            return true;
    }
    return false;
}

bool moving_handlers_has_returned(const struct moving_handlers *moving, struct session_id session,
                                  struct span path)
{
    uint8_t digest[DIGEST_BYTES];
    return find_at(moving->env, KIND_MOVING_DIRECT, make_digest(session, path, digest)) != NULL;
}

bool moving_handlers_update(struct moving_handlers *moving)
{
    struct context *context = moving->env->context;
    uint64_t changes = directory_handler_changes(moving->env->directory);
    if (changes == moving->changes && !moving->is_due)
        return false;
    bool was_polling = moving->is_due || timer_wheel_is_set(&moving->poll);
    moving->changes = changes;
    moving->is_due = false;
    if (directory_has_moving_handlers(moving->env->directory) && !timer_wheel_is_set(&moving->poll))
        context_set_timer(context, &moving->poll, POLL_NS);
    return was_polling;
}

void moving_handlers_report_timeout(const struct moving_handlers *moving, enum handler_kind kind,
                                    struct span path)
{
    static const char *const names[] = {[HANDLER_REQUEST] = "request",
                                        [HANDLER_AUTHENTICATION] = "authentication",
                                        [HANDLER_MISSING_TOPIC] = "missing-topic",
                                        [HANDLER_DIRECT] = "direct"};
    struct context *context = moving->env->context;
    count(context, COUNTER_handler_move_timeouts);
    outbox_notice(context->outbox, NOTICE_HANDLER_MOVE_TIMEOUT, NULL,
                  (struct span[3]){span_text(names[kind]), path});
}
