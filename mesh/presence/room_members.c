/* room_members.c - the directory stores the entries. This file holds only the local state: how long
 * a client has been away, and its rate limit. */
#include "mesh/presence/room_members.h"

#include "mesh/base/strbuf.h"
#include "mesh/service_base/authorize.h"
#include "mesh/sessions/keepalive.h"
#include "mesh/sessions/session_table.h"
#include "proto/path.h"
#include "proto/selector.h"

/* Absence is counted in steps of this length, so a process stall counts as one step at most. */
#define STEP_MS 1000

/* One change a second, after ROOM_MEMBER_CHANGES_MAX. */
#define CHANGE_NS (1000 * MS_NS)

struct attendance {
    struct deadline poll;
    uint64_t changes_ns; /* the session has used up its changes until then */
    uint32_t away_ms;    /* for how long its client has been away */
    bool is_in;          /* in some room, perhaps */
    bool is_away;        /* as published in its entries */
    bool has_left_all;   /* it is not in rooms.everyone until it enters again */
    bool is_automatic;   /* it is in rooms.everyone without a REGISTER .. */
    uint8_t everyone;    /* .. under the name with this index */
};

struct room_members {
    struct context *context;
    struct attendance *sessions; /* by slot */
    uint32_t capacity, used;     /* from `used` on none was touched */
    /* The values of rooms.everyone after the last reload, and before it. */
    char everyone[2][PATH_BYTES_MAX + 1];
    uint8_t latest;
};

static void copy_everyone(struct room_members *members)
{
    struct span room = span_text(members->context->config->rooms_everyone);
    require(room.bytes <= PATH_BYTES_MAX); /* checked by mesh_config_validate */
    if (span_equal(room, span_text(members->everyone[members->latest])))
        return;
    members->latest = !members->latest;
    memcpy(members->everyone[members->latest], members->context->config->rooms_everyone,
           room.bytes + 1);
}

struct room_members *room_members_new(struct context *context, uint32_t sessions_max)
{
    struct memory *memory = &context->memory;
    struct room_members *members = memory_new(memory, MEMORY_TABLES, sizeof *members);
    if (members == NULL)
        return NULL;
    *members = (struct room_members){.context = context, .capacity = sessions_max};
    members->sessions =
        memory_new(memory, MEMORY_TABLES, sessions_max * sizeof members->sessions[0]);
    if (members->sessions == NULL)
        room_members_destroy(&members);
    else
        copy_everyone(members);
    return members;
}

void room_members_destroy(struct room_members **members)
{
    struct room_members *self = *members;
    *members = NULL;
    if (self == NULL)
        return;
    struct memory *memory = &self->context->memory;
    for (uint32_t i = 0; i < self->used; i++)
        timer_wheel_cancel(self->context->deadlines, &self->sessions[i].poll);
    memory_free(memory, MEMORY_TABLES, self->sessions, self->capacity * sizeof self->sessions[0]);
    memory_free(memory, MEMORY_TABLES, self, sizeof *self);
}

static struct attendance *attendance_of(const struct presence *presence,
                                        const struct session *session)
{
    return &presence->members->sessions[session->slot];
}

static bool next_entry(const struct presence *presence, const struct session *session,
                       uint32_t *cursor, struct room_entry *entry)
{
    return presence_entries_of_session(directory_entries(presence->env.directory), session->id,
                                       cursor, entry);
}

static bool find_entry(const struct presence *presence, const struct session *session,
                       struct span room, struct room_entry *entry)
{
    uint32_t cursor = 0;
    while (next_entry(presence, session, &cursor, entry)) {
        if (span_equal(entry->room, room))
            return true;
    }
    return false;
}

/* ---- presence ---- */

static deadline_fn poll_attendance;

static void schedule_poll(struct presence *presence, struct session *session, uint64_t wait_ns)
{
    struct attendance *attendance = attendance_of(presence, session);
    attendance->poll.expire = poll_attendance;
    attendance->poll.owner = presence;
    if (session->slot >= presence->members->used)
        presence->members->used = session->slot + 1;
    context_set_timer(presence->env.context, &attendance->poll, wait_ns);
}

/* Writes into all entries of the session whether its client is away. */
static void set_away(struct presence *presence, struct session *session, bool is_away)
{
    struct room_entry entry;
    uint32_t cursor = 0;
    attendance_of(presence, session)->is_away = is_away;
    while (next_entry(presence, session, &cursor, &entry)) {
        entry.state = is_away ? ROOM_AWAY : ROOM_HERE;
        (void)directory_room_entered(presence->env.directory, session->id, &entry);
    }
}

/* Returns how long it takes until the client may be away; 0: it is. */
static uint64_t quiet_ns(const struct presence *presence, const struct session *session)
{
    uint64_t ping_ns = keepalive_next_ping_ns(session);
    uint64_t now_ns = presence->env.context->now_ns;
    return !sessions_is_attached(session) || now_ns >= ping_ns ? 0 : ping_ns - now_ns;
}

/* Updates the away state of the session, and schedules the next poll. */
static void poll_client(struct presence *presence, struct session *session, uint32_t passed_ms)
{
    struct attendance *attendance = attendance_of(presence, session);
    uint64_t wait_ns = quiet_ns(presence, session);
    attendance->away_ms = wait_ns > 0 ? 0 : attendance->away_ms + passed_ms;
    bool is_away =
        wait_ns == 0 && attendance->away_ms >= presence->env.context->config->rooms_grace_ms;
    if (is_away != attendance->is_away)
        set_away(presence, session, is_away);
    if (!is_away || sessions_is_attached(session)) /* else SESSION_CHANGED_STATE signals it */
        schedule_poll(presence, session, wait_ns + STEP_MS * MS_NS);
}

static void poll_attendance(struct deadline *due)
{
    struct presence *presence = due->owner;
    struct attendance *attendance = CONTAINER_OF(due, struct attendance, poll);
    struct session *session =
        sessions_at(presence->env.sessions, (uint32_t)(attendance - presence->members->sessions));
    struct room_entry entry;
    uint32_t cursor = 0;
    attendance->is_in =
        !sessions_drain_has_moved(session) && next_entry(presence, session, &cursor, &entry);
    if (attendance->is_in)
        poll_client(presence, session, STEP_MS);
}

/* ---- entering and leaving ---- */

static enum error write_entry(struct presence *presence, struct session *session,
                              struct room_entry *entry)
{
    struct attendance *attendance = attendance_of(presence, session);
    entry->principal = session_table_principal(session);
    entry->state = attendance->is_away ? ROOM_AWAY : ROOM_HERE;
    enum error error = directory_room_entered(presence->env.directory, session->id, entry);
    if (error == ERROR_OK && !attendance->is_in) {
        attendance->is_in = true;
        poll_client(presence, session, 0);
    }
    return error;
}

/* Applies the rate limit to one change. Returns false if it is exceeded. */
static bool consume_change(struct presence *presence, const struct session *session)
{
    struct attendance *attendance = attendance_of(presence, session);
    uint64_t now_ns = presence->env.context->now_ns;
    uint64_t from_ns = attendance->changes_ns > now_ns ? attendance->changes_ns : now_ns;
    if (from_ns - now_ns > (ROOM_MEMBER_CHANGES_MAX - 1) * CHANGE_NS)
        return false;
    attendance->changes_ns = from_ns + CHANGE_NS;
    return true;
}

/* Returns whether the session belongs in rooms.everyone automatically. */
static bool auto_joins(const struct presence *presence, const struct session *session,
                       struct span room)
{
    return room.bytes > 0 && session->phase == SESSION_PHASE_OPEN &&
           !sessions_drain_has_moved(session) &&
           !(session->terms != NULL && !sessions_is_attached(session)) &&
           session->unseen_epochs == 0 && /* its client has never been here */
           transport_traits_of(session->transport)->joins_everyone &&
           !attendance_of(presence, session)->has_left_all &&
           session_table_principal(session).bytes > 0 &&
           sessions_is_permitted(presence->env.sessions, session, PERMISSION_ENTER_ROOM, room);
}

/* Adds the session to rooms.everyone or removes it, unless it has entered that room explicitly. */
static void follow_everyone(struct presence *presence, struct session *session)
{
    const struct room_members *members = presence->members;
    struct attendance *attendance = attendance_of(presence, session);
    struct span room = span_text(members->everyone[members->latest]);
    struct span before = span_text(members->everyone[attendance->everyone]);
    bool is_in = auto_joins(presence, session, room);
    struct room_entry entry;
    if (attendance->is_automatic && (!is_in || !span_equal(room, before))) {
        directory_room_left(presence->env.directory, session->id, before);
        attendance->is_automatic = false;
    }
    if (is_in && !attendance->is_automatic && !find_entry(presence, session, room, &entry)) {
        entry = (struct room_entry){.room = room};
        attendance->is_automatic = write_entry(presence, session, &entry) == ERROR_OK;
        attendance->everyone = members->latest;
    }
}

static void leave_all(struct presence *presence, const struct session *session)
{
    struct attendance *attendance = attendance_of(presence, session);
    struct room_entry entry;
    uint32_t cursor = 0;
    for (; next_entry(presence, session, &cursor, &entry); cursor = 0)
        directory_room_left(presence->env.directory, session->id, entry.room);
    attendance->has_left_all = true;
    attendance->is_automatic = false;
}

/* Returns NULL for a valid entry, else an error message and *code. */
static const char *validate_entry(const struct session *session, const struct room_entry *entry,
                                  enum error *code)
{
    size_t bytes = entry->room.bytes + session_table_principal(session).bytes + entry->data.bytes;
    *code = ERROR_INVALID_PATH;
    if (!selector_is_path(entry->room))
        return "a room is a single path, without + or **";
    *code = ERROR_LIMIT_REACHED;
    if (bytes > ROOM_MEMBER_BYTES_MAX)
        return "the room, user name and data are limited to 490 bytes in total; keep the rest in a "
               "topic";
    return NULL;
}

/* Enters a room, or changes the session's data there. */
static enum error enter_room(struct presence *presence, struct session *session,
                             struct room_entry *entry, struct strbuf *text)
{
    enum error error;
    const char *errmsg = validate_entry(session, entry, &error);
    if (errmsg != NULL) {
        strbuf_start(text, errmsg);
        return error;
    }
    if (!sessions_is_permitted(presence->env.sessions, session, PERMISSION_ENTER_ROOM,
                               entry->room)) {
        return sessions_format_denied(presence->env.sessions, session, PERMISSION_ENTER_ROOM,
                                      entry->room, text);
    }
    entry->principal = session_table_principal(session);
    if (presence_entries_has(directory_entries(presence->env.directory), session->id, entry))
        return ERROR_OK;
    if (!consume_change(presence, session)) { /* web/client/presence.js matches "once a second" */
        strbuf_start(text, "a session may enter rooms or change its data in a burst of 64, then "
                           "once a second; use topics for data that changes more often");
        return ERROR_LIMIT_REACHED;
    }
    error = authorize_directory_entry(&presence->env, session)
                ? write_entry(presence, session, entry)
                : ERROR_LIMIT_REACHED;
    strbuf_start(text, "the session is in 64 rooms, or this node has too many sessions in rooms; "
                       "leave one, or try another node");
    return error;
}

static enum error apply_registration(struct presence *presence, struct session *session,
                                     bool is_new, struct span body,
                                     const struct registration *registration, struct strbuf *text)
{
    struct attendance *attendance = attendance_of(presence, session);
    struct room_entry entry = {.type = registration->type, .data = body};
    enum error error = ERROR_OK;
    if (attendance->is_away)
        poll_client(presence, session, 0);
    if (registration->path.bytes == 0 && !is_new) {
        leave_all(presence, session);
        return ERROR_OK;
    }
    if (registration->path.bytes > 0 && path_parse(registration->path, &entry.room) != ERROR_OK) {
        strbuf_start(text, "the room must be segments of 1 to 255 bytes joined by /: ");
        strbuf_add_span(text, registration->path);
        return ERROR_INVALID_PATH;
    }
    bool is_everyone =
        span_equal(entry.room, span_text(presence->env.context->config->rooms_everyone));
    if (!is_new) {
        directory_room_left(presence->env.directory, session->id, entry.room);
        attendance->has_left_all = attendance->has_left_all || is_everyone;
    } else if (entry.room.bytes > 0) {
        error = enter_room(presence, session, &entry, text);
    }
    attendance->is_automatic = attendance->is_automatic && !is_everyone;
    if (is_new && error == ERROR_OK) {
        attendance->has_left_all = false;
        follow_everyone(presence, session);
    }
    return error;
}

void room_members_from_session(struct presence *presence, struct session *session,
                               const struct message *message,
                               const struct registration *registration)
{
    struct strbuf text;
    bool is_new = message->kind == KIND_REGISTER;
    enum error error =
        apply_registration(presence, session, is_new, message->body, registration, &text);
    presence->env.context->counters[COUNTER_room_changes] += is_new && error == ERROR_OK;
    presence->env.context->counters[COUNTER_room_calls_refused] += error == ERROR_LIMIT_REACHED;
    if (error == ERROR_OK)
        sessions_send_done(presence->env.sessions, session, message->correlation);
    else
        sessions_send_error(presence->env.sessions, session, message->correlation, error,
                            strbuf_span(&text));
}

/* ---- session events ---- */

void room_members_session_opened(struct presence *presence, struct session *session)
{
    follow_everyone(presence, session);
}

/* Removes the session's entry, and notifies the client. */
static void evict_from_room(struct presence *presence, struct session *session,
                            struct span in_directory)
{
    struct span room = arena_copy(&presence->env.context->scratch, in_directory);
    struct registration registration = {.kind = HANDLER_ROOM, .path = room};
    struct outgoing message = {
        .kind = KIND_UNREGISTER,
        .schema = &registration_schema,
        .fields = &registration,
    };
    directory_room_left(presence->env.directory, session->id, in_directory);
    if (room.data != NULL)
        sessions_send(presence->env.sessions, session, &message);
}

/* Gives the session's entries the principal that it has now. */
static void update_principal(struct presence *presence, struct session *session)
{
    struct room_entry entry;
    uint32_t cursor = 0;
    while (session->phase == SESSION_PHASE_OPEN && next_entry(presence, session, &cursor, &entry)) {
        if (span_equal(entry.principal, session_table_principal(session)))
            continue;
        entry.principal = session_table_principal(session);
        if (directory_room_entered(presence->env.directory, session->id, &entry) != ERROR_OK) {
            evict_from_room(presence, session, entry.room); /* the new name is too long for it */
            cursor = 0;
        }
    }
}

void room_members_session_changed(struct presence *presence, struct session *session,
                                  unsigned changes)
{
    struct attendance *attendance = attendance_of(presence, session);
    if (session->phase != SESSION_PHASE_OPEN)
        return;
    if ((changes & SESSION_CHANGED_PROPERTIES) != 0) {
        if (attendance->is_in)
            update_principal(presence, session);
        follow_everyone(presence, session);
    }
    if ((changes & (SESSION_CHANGED_STATE | SESSION_CHANGED_BACK)) != 0 && attendance->is_in)
        poll_client(presence, session, 0);
}

void room_members_permissions_changed(struct presence *presence, struct session *session)
{
    struct room_entry entry;
    uint32_t cursor = 0;
    follow_everyone(presence, session);
    while (session->phase == SESSION_PHASE_OPEN && attendance_of(presence, session)->is_in &&
           next_entry(presence, session, &cursor, &entry)) {
        if (!sessions_is_permitted(presence->env.sessions, session, PERMISSION_ENTER_ROOM,
                                   entry.room) &&
            !sessions_awaits_grants(presence->env.sessions, session, PERMISSION_ENTER_ROOM,
                                    entry.room)) {
            evict_from_room(presence, session, entry.room);
            cursor = 0;
        }
    }
}

void room_members_reconfigured(struct presence *presence)
{
    copy_everyone(presence->members);
}

void room_members_connection_ending(struct presence *presence, const struct session *session)
{
    enum close_reason reason = session->reason;
    bool is_expected_back = reason == CLOSE_REASON_CONNECTION_LOST ||
                            reason == CLOSE_REASON_NODE_STOPPING || reason == CLOSE_REASON_MOVED ||
                            reason == CLOSE_REASON_REPLACED;
    struct room_entry entry;
    uint32_t cursor = 0;
    if (!is_expected_back || !attendance_of(presence, session)->is_in)
        return;
    while (next_entry(presence, session, &cursor, &entry)) {
        entry.state = ROOM_MOVED;
        (void)directory_room_entered(presence->env.directory, session->id, &entry);
    }
}

void room_members_session_ended(struct presence *presence, const struct session *session)
{
    struct attendance *attendance = attendance_of(presence, session);
    timer_wheel_cancel(presence->env.context->deadlines, &attendance->poll);
    *attendance = (struct attendance){0};
}

uint32_t room_members_count_of(struct presence *presence, const struct session *session)
{
    struct room_entry entry;
    uint32_t cursor = 0, rooms = 0;
    while (next_entry(presence, session, &cursor, &entry))
        rooms++;
    return rooms - (rooms > 0 && attendance_of(presence, session)->is_automatic);
}
