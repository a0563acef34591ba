/* moving_handlers.c - an announcement is a registration of kind OWNERSHIP_KIND_MOVING plus the
 * handler's kind, under a pseudo-session, because the real session may close before it returns. It
 * precedes the handler's removal in the same log, so no node sees neither of them. */
#include "mesh/requests/moving_handlers.h"

#include "mesh/queue/outbox.h"
#include "mesh/session_timeouts.h"
#include "proto/path.h"

#define POLL_NS (50 * MS_NS)

struct announcement {
    struct list_node node;
    struct directory_entry entry;
    enum handler_kind kind;
    struct session_id session; /* the handler's */
    uint32_t others;           /* connected handlers of the path at the last poll */
    uint64_t ends_ns;          /* UINT64_MAX: the client is still connected to this node */
    uint8_t path[];
};

bool moving_handlers_is_connected(const struct handler *handler)
{
    return handler->shard->visibility == SHARD_LIVE &&
           directory_shard_session(handler->shard, handler->session).state != SESSION_DISCONNECTED;
}

/* Counts the connected handlers of the path in other sessions. *is_back: its own is connected. */
static uint32_t count_others(const struct moving_handlers *moving, const struct announcement *own,
                             bool *is_back)
{
    const struct handler_path *path =
        directory_registered_at(moving->env->directory, (uint8_t)own->kind, own->entry.path);
    uint32_t others = 0;
    *is_back = false;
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
    list_remove(&moving->own, &own->node);
    memory_free(&moving->env->context->memory, MEMORY_PROPERTIES, own,
                sizeof *own + own->entry.path.bytes);
}

static void end_within(const struct moving_handlers *moving, struct announcement *own, uint64_t ms)
{
    uint64_t ends_ns = moving->env->context->now_ns + ms * MS_NS;
    if (ends_ns < own->ends_ns)
        own->ends_ns = ends_ns;
}

/* A client whose session could not be resumed registers under a new one, so an additional handler
 * counts as a return too. One that was there all along does not: it may yet unregister. */
static void poll_announcements(struct deadline *due)
{
    struct moving_handlers *moving = due->owner;
    moving->is_due = true;
    for (struct list_node *at = moving->own.first, *next; at != NULL; at = next) {
        struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        bool is_back;
        uint32_t others = count_others(moving, own, &is_back);
        next = at->next;
        if (is_back || (others > own->others && own->ends_ns != UINT64_MAX))
            end_within(moving, own, HANDLER_OVERLAP_MS);
        own->others = others;
        if (moving->env->context->now_ns < own->ends_ns)
            continue;
        directory_delete(moving->env->directory, &own->entry);
        free_announcement(moving, own);
    }
}

void moving_handlers_init(struct moving_handlers *moving, const struct service_env *env)
{
    *moving =
        (struct moving_handlers){.env = env, .poll = deadline_make(poll_announcements, moving)};
}

void moving_handlers_clear(struct moving_handlers *moving)
{
    timer_wheel_cancel(moving->env->context->deadlines, &moving->poll);
    while (moving->own.first != NULL)
        free_announcement(moving, CONTAINER_OF(moving->own.first, struct announcement, node));
}

static void announce_path(struct moving_handlers *moving, const struct session *session,
                          enum handler_kind kind, struct span path)
{
    struct context *context = moving->env->context;
    struct announcement *own =
        memory_new(&context->memory, MEMORY_PROPERTIES, sizeof *own + path.bytes);
    bool is_back;
    if (own == NULL)
        return;
    *own = (struct announcement){
        .entry = {.session = {context->instance, UINT64_MAX - moving->serials++},
                  .handler_kind = (uint8_t)(OWNERSHIP_KIND_MOVING + kind),
                  .path = span_of(own->path, path.bytes)},
        .kind = kind,
        .session = session->id,
        .ends_ns = UINT64_MAX,
    };
    memcpy(own->path, path.data, path.bytes);
    own->others = count_others(moving, own, &is_back);
    if (sessions_state(session) != SESSION_ACTIVE)
        end_within(moving, own, HANDLER_RETURN_MS);
    list_append(&moving->own, &own->node);
    if (directory_put(moving->env->directory, &own->entry) != ERROR_OK)
        free_announcement(moving, own);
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
            announce_path(moving, session, kind, path);
    }
}

void moving_handlers_flush(const struct moving_handlers *moving)
{
    if (directory_has_moving_handlers(moving->env->directory))
        directory_push(moving->env->directory);
}

void moving_handlers_disconnected(struct moving_handlers *moving, const struct session *session)
{
    bool is_sent_away = session->leaving.cause != GOODBYE_CAUSE_NONE &&
                        (session->phase == SESSION_PHASE_OPEN || !session->is_connection_lost);
    bool is_expected = is_sent_away || session->reason == CLOSE_REASON_NODE_STOPPING ||
                       session->reason == CLOSE_REASON_MOVED;
    if (!session->has_served)
        return;
    if (is_sent_away || (is_expected && session->leaving.state == SESSION_UNLISTED))
        moving_handlers_announce(moving, session);
    for (struct list_node *at = moving->own.first; at != NULL; at = at->next) {
        struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        if (session_id_equal(own->session, session->id))
            end_within(moving, own, is_expected ? HANDLER_RETURN_MS : 0);
    }
}

void moving_handlers_unregistered(struct moving_handlers *moving, const struct session *session,
                                  enum handler_kind kind, struct span path)
{
    for (struct list_node *at = moving->own.first; at != NULL; at = at->next) {
        struct announcement *own = CONTAINER_OF(at, struct announcement, node);
        if (session_id_equal(own->session, session->id) && own->kind == kind &&
            span_equal(own->entry.path, path))
            end_within(moving, own, 0);
    }
}

/* Returns a connected handler, or an announcement of a live node, at exactly that path. */
static const struct handler *find_at(const struct directory *directory, unsigned kind,
                                     struct span text)
{
    const struct handler_path *path = directory_registered_at(directory, (uint8_t)kind, text);
    for (uint32_t i = 0; path != NULL && i < path->count; i++) {
        if (moving_handlers_is_connected(path->at[i]))
            return path->at[i];
    }
    return NULL;
}

const struct handler *moving_handlers_find(const struct moving_handlers *moving,
                                           enum handler_kind kind, struct span path)
{
    const struct directory *directory = moving->env->directory;
    const struct handler *found = NULL;
    if (!directory_has_moving_handlers(directory))
        return NULL;
    for (; found == NULL && path.bytes > 0 && find_at(directory, kind, path) == NULL;
         path = path_parent(path))
        found = find_at(directory, OWNERSHIP_KIND_MOVING + kind, path);
    return found;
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
        timer_wheel_set(context->deadlines, &moving->poll, context->now_ns + POLL_NS);
    return was_polling;
}

void moving_handlers_report_timeout(const struct moving_handlers *moving, enum handler_kind kind,
                                    struct span path)
{
    static const char *const names[] = {[HANDLER_REQUEST] = "request",
                                        [HANDLER_AUTHENTICATION] = "authentication",
                                        [HANDLER_MISSING_TOPIC] = "missing-topic"};
    struct context *context = moving->env->context;
    count(context, COUNTER_handler_move_timeouts);
    outbox_notice(context->outbox, NOTICE_HANDLER_MOVE_TIMEOUT, NULL,
                  (struct span[3]){span_text(names[kind]), path});
}
