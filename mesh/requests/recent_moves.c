/* recent_moves.c - lists the moving sessions that a request to a filter could miss or count twice.
 * A report gives the age of each move, because only the caller's node knows when the request began.
 * A move that had ended by then is irrelevant: the session's new node counts it, and its old node
 * does not. A move in progress has the age 0. */
#include "mesh/requests/recent_moves.h"

#include "mesh/filter/filter.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/request_access.h"
#include "mesh/session_timeouts.h"

#define POLL_NS (50 * MS_NS)
#define RECENT_NS (RECENT_MOVES_MS * MS_NS)

enum { MEMORY_SHARE = 16, REPORT_FIRST = 64 };

struct departed_session {
    struct list_node node;
    struct session_id id;
    uint64_t settled_ns; /* UINT64_MAX: it is pending */
    size_t bytes;
    bool is_named;
    uint64_t subject[]; /* its properties */
};

static struct departed_session *departure_of(struct list_node *node)
{
    return LIST_ITEM(node, struct departed_session, node);
}

static void free_first(struct recent_moves *moves, struct list *list)
{
    struct departed_session *departure = departure_of(list->first);
    list_remove(list, &departure->node);
    moves->bytes -= departure->bytes;
    memory_free(&moves->env->context->memory, MEMORY_QUEUES, departure, departure->bytes);
}

static bool is_pending(const struct recent_moves *moves, const struct departed_session *departure)
{
    const struct service_env *env = moves->env;
    return departure->is_named
               ? moving_handlers_awaits_session(moves->handlers, departure->id)
               : directory_locate(env->directory, departure->id).instance == env->context->instance;
}

static void poll_departures(struct deadline *due)
{
    struct recent_moves *moves = due->owner;
    struct context *context = moves->env->context;
    for (struct list_node *at = moves->pending.first, *next; at != NULL; at = next) {
        next = at->next;
        if (is_pending(moves, departure_of(at)))
            continue;
        departure_of(at)->settled_ns = context->now_ns;
        list_remove(&moves->pending, at);
        list_append(&moves->settled, at);
    }
    while (moves->settled.first != NULL &&
           context->now_ns - departure_of(moves->settled.first)->settled_ns >= RECENT_NS)
        free_first(moves, &moves->settled);
    if (moves->bytes > 0)
        context_set_timer(context, due, POLL_NS);
}

static void note_unlisted(struct recent_moves *moves, uint64_t ends_ns, bool may_have_handlers)
{
    if (ends_ns > moves->unlisted_ns)
        moves->unlisted_ns = ends_ns;
    if (may_have_handlers && ends_ns > moves->missed_ns)
        moves->missed_ns = ends_ns;
}

/* Sessions without handlers get half of the space, so that a fleet of devices cannot take all. */
static void add_departure(struct recent_moves *moves, const struct session *session, bool is_over)
{
    struct context *context = moves->env->context;
    const struct subject *subject = session->properties.subject;
    struct departed_session *departure = NULL;
    part_names_add_session(&moves->names, session);
    if (subject == NULL) {
        note_unlisted(moves, context->now_ns, false);
        return;
    }
    size_t bytes = sizeof *departure + subject->bytes, divisor = session->has_served ? 1 : 2;
    if (moves->pending.count + moves->settled.count < RECENT_MOVES_MAX / divisor &&
        moves->bytes + bytes <= context->memory.limit[MEMORY_QUEUES] / MEMORY_SHARE / divisor)
        departure = memory_new(&context->memory, MEMORY_QUEUES, bytes);
    if (departure == NULL) {
        note_unlisted(moves, context->now_ns + (is_over ? 0 : HANDLER_RETURN_MS * MS_NS),
                      session->has_served);
        return;
    }
    departure->id = session->id;
    departure->settled_ns = is_over ? context->now_ns : UINT64_MAX;
    departure->bytes = bytes;
    departure->is_named = session->terms != NULL;
    memcpy(departure->subject, subject, subject->bytes);
    list_append(is_over ? &moves->settled : &moves->pending, &departure->node);
    moves->bytes += bytes;
    if (!timer_wheel_is_set(&moves->poll))
        context_set_timer(context, &moves->poll, POLL_NS);
}

/* Without a session, this node has handed out a record. On a draining node that is of a pending
 * departure. Otherwise it is a replica, which stops counting as stranded once it is claimed. */
static void on_departure(void *self, const struct session *session)
{
    struct recent_moves *moves = self;
    if (session == NULL) {
        if (moves->pending.count == 0)
            note_unlisted(moves, moves->env->context->now_ns, true);
    } else if (session->phase == SESSION_PHASE_OPEN) {
        add_departure(moves, session, true);
    } else if (!sessions_is_remnant(session)) {
        add_departure(moves, session, session->reason == CLOSE_REASON_MOVED);
    }
}

void recent_moves_init(struct recent_moves *moves, const struct service_env *env,
                       const struct moving_handlers *handlers)
{
    *moves = (struct recent_moves){
        .env = env, .handlers = handlers, .poll = deadline_make(poll_departures, moves)};
    part_names_init(&moves->names, env);
    sessions_watch_departures(env->sessions, on_departure, moves);
}

void recent_moves_clear(struct recent_moves *moves)
{
    sessions_watch_departures(moves->env->sessions, NULL, NULL);
    timer_wheel_cancel(moves->env->context->deadlines, &moves->poll);
    while (moves->pending.first != NULL)
        free_first(moves, &moves->pending);
    while (moves->settled.first != NULL)
        free_first(moves, &moves->settled);
}

void recent_moves_session_ended(struct recent_moves *moves, const struct session *session)
{
    if (session->terms != NULL && !session->is_durable && session->has_served &&
        moving_handlers_awaits_session(moves->handlers, session->id))
        add_departure(moves, session, false);
}

/* ---- reports ---- */

struct move_report {
    const struct recent_moves *moves;
    struct span scope; /* request_access.h */
    struct spread *spread;
    uint8_t (*entries)[SPREAD_MOVE_BYTES];
    uint32_t count, capacity;
    struct writer names; /* of spread->movers */
};

/* Returns the time since then, at most RECENT_MOVES_MS, which also stands for never. */
static uint32_t age_of(const struct recent_moves *moves, uint64_t at_ns)
{
    uint64_t now_ns = moves->env->context->now_ns;
    if (at_ns == 0 || (at_ns < now_ns && now_ns - at_ns >= RECENT_NS))
        return RECENT_MOVES_MS;
    return at_ns >= now_ns ? 0 : (uint32_t)((now_ns - at_ns) / MS_NS);
}

/* Records that a session with a move of that age may have been missed. */
static void note_missed(struct spread *spread, uint32_t age_ms)
{
    if (age_ms == 0)
        spread->gaps |= RESULT_GAP_MOVING;
    if (age_ms < RECENT_MOVES_MS && (spread->departed_ms == 0 || age_ms < spread->departed_ms))
        spread->departed_ms = age_ms + 1;
}

/* Returns false if the report is full. */
static bool add_entry(struct move_report *report, struct session_id id, uint32_t age_ms)
{
    struct writer writer;
    if (report->count == RECENT_MOVES_MAX ||
        !MEMORY_GROW(&report->moves->env->context->memory, MEMORY_QUEUES, report->entries,
                     report->count, &report->capacity, REPORT_FIRST)) {
        if (age_ms < report->spread->listed_ms)
            report->spread->listed_ms = age_ms;
        return false;
    }
    writer_init(&writer, report->entries[report->count++], SPREAD_MOVE_BYTES);
    writer_u64(&writer, id.instance);
    writer_u64(&writer, id.serial);
    writer_u32(&writer, age_ms);
    return true;
}

/* Adds a session's name and principal to the SPREAD, as far as there is space. */
static void name_mover(struct move_report *report, const struct departed_session *departure)
{
    struct span *movers = &report->spread->movers;
    const struct part part =
        part_names_of(departure->id, (const struct subject *)departure->subject);
    if (movers->data == NULL)
        movers->data = arena_new_writer(&report->moves->env->context->scratch,
                                        SPREAD_MOVERS_BYTES_MAX, &report->names);
    if (movers->data == NULL)
        return;
    part_names_write(&part, &report->names);
    movers->bytes = SPREAD_MOVERS_BYTES_MAX - report->names.left;
}

static void list_departures(struct move_report *report, const struct list *list,
                            const struct filter *filter)
{
    const struct service_env *env = report->moves->env;
    struct filter_budget budget;
    if (list->first == NULL)
        return;
    filter_budget_share(&budget, env->filters, env->context->now_ns);
    for (struct list_node *at = list->first; at != NULL; at = at->next) {
        const struct departed_session *departure = departure_of(at);
        uint32_t age_ms = age_of(report->moves, departure->settled_ns);
        const struct subject *subject = (const struct subject *)departure->subject;
        if (!request_access_matches(env, report->scope, filter, subject, &budget))
            continue;
        if (add_entry(report, departure->id, age_ms))
            name_mover(report, departure);
        else
            note_missed(report->spread, age_ms);
    }
    if (budget.is_spent)
        note_missed(report->spread, 0);
}

/* Returns whether another node may have opened the session, although this one has yet to see that.
 * The claim can lag behind, so a handover counts for longer than it is valid. */
static bool may_be_claimed(const struct recent_moves *moves, const struct session *session)
{
    if (session->terms != NULL)
        return moves->is_in_handover(moves->owner, session);
    return sessions_extras(session)->handover.instance != 0 &&
           moves->env->context->now_ns <
               sessions_extras(session)->handover.until_ns + DETECTION_MAX_MS * MS_NS;
}

/* The former node has the properties from before the move. If a command or a login has changed them
 * since, that node's match must not count. */
static void list_session(void *self, const struct session *session, bool is_match)
{
    struct move_report *report = self;
    uint32_t age_ms = age_of(report->moves, sessions_extras(session)->arrived_ns);
    bool is_leaving = is_match && may_be_claimed(report->moves, session);
    bool has_arrived = age_ms < RECENT_MOVES_MS;
    if (!is_leaving && !has_arrived)
        return;
    if (is_match)
        (void)add_entry(report, session->id, is_leaving ? 0 : age_ms);
    else if (has_arrived && !session->is_as_arrived)
        (void)add_entry(report, session->id, SPREAD_MOVE_NO_MATCH);
}

/* A node that was declared dead may still run, with copies of the sessions that have failed over.
 * It has handed none of them over, so neither side lists them. */
static bool may_have_rivals(const struct service_env *env)
{
    uint64_t returned_ns = env->lost_nodes->returned_ns;
    return session_match_silent_node(env) != NULL ||
           (returned_ns != 0 && env->context->now_ns - returned_ns < DETECTION_MAX_MS * MS_NS);
}

bool recent_moves_match(const struct recent_moves *moves, const struct filter *filter,
                        struct span scope, struct matching *matching, struct spread *spread,
                        struct span *report, struct command_result *reply)
{
    struct service_env env = *moves->env;
    struct move_report found = {.moves = moves, .scope = scope, .spread = spread};
    spread->listed_ms = may_have_rivals(&env) ? 0 : age_of(moves, moves->unlisted_ns);
    note_missed(spread, age_of(moves, moves->missed_ns));
    list_departures(&found, &moves->pending, filter);
    list_departures(&found, &moves->settled, filter);
    matching->on_tested = list_session;
    matching->user = &found;
    matching->changed_since_ns =
        env.context->now_ns > RECENT_NS ? env.context->now_ns - RECENT_NS : 1;
    bool is_found = session_match_find(&env, filter, matching, reply);
    matching->on_tested = NULL;
    matching->user = NULL;
    if (found.count > 0) {
        *report = arena_copy(&env.context->scratch,
                             span_of(found.entries, found.count * sizeof *found.entries));
        if (report->data == NULL) {
            *report = (struct span){0};
            spread->listed_ms = 0;
            note_missed(spread, 0);
        }
    }
    memory_free(&env.context->memory, MEMORY_QUEUES, found.entries,
                found.capacity * sizeof *found.entries);
    return is_found;
}

void recent_moves_report_unlisted(const struct recent_moves *moves, struct spread *spread)
{
    note_missed(spread, age_of(moves, moves->unlisted_ns));
}

static void recall_names(struct recent_moves *moves, const struct list *list)
{
    for (struct list_node *at = list->first; at != NULL; at = at->next) {
        const struct departed_session *departure = departure_of(at);
        const struct part part =
            part_names_of(departure->id, (const struct subject *)departure->subject);
        part_names_add(&moves->names, &part);
    }
}

void recent_moves_recall_names(struct recent_moves *moves)
{
    recall_names(moves, &moves->pending);
    recall_names(moves, &moves->settled);
}
