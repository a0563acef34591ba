/* events.c - member and session listeners. A LISTEN keeps its slot while events arrive, so those
 * still in transit after an unlisten find no slot and are dropped. */
#include "client/lib/api/events.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/rooms.h"
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/slot_table.h"

/* The public numbers are those of the wire. */
#define LISTEN_SAME(name)                                                                          \
    static_assert((int)WEFT_MEMBER_##name == (int)EVENT_MEMBER_##name, #name " differs")
LISTEN_SAME(JOINED);
LISTEN_SAME(SUSPECTED);
LISTEN_SAME(REFUTED);
LISTEN_SAME(FAILED);
LISTEN_SAME(REPLACED);
static_assert((int)WEFT_MEMBER_GONE == (int)EVENT_MEMBER_LEFT, "LEFT differs");

#define SESSION_SAME(public, name)                                                                 \
    static_assert((int)WEFT_SESSION_##public == (int)EVENT_SESSION_##name, #name " differs")
SESSION_SAME(OPENED, OPENED);
SESSION_SAME(UPDATED, UPDATED);
SESSION_SAME(WENT_AWAY, DISCONNECTED);
SESSION_SAME(CAME_BACK, RECONNECTED);
SESSION_SAME(ENDED, CLOSED);
SESSION_SAME(ENTERED, ENTERED);
SESSION_SAME(LEFT, LEFT);
SESSION_SAME(UNREACHABLE, UNREACHABLE);
SESSION_SAME(REACHABLE, REACHABLE);
SESSION_SAME(FAILED_OVER, FAILED_OVER);
SESSION_SAME(GONE, GONE);

static const uint8_t whats[LISTENINGS] = {LISTEN_MEMBER, LISTEN_SESSION};

static void slot_end(struct weft_client *client, struct listening *listening)
{
    struct slot *slot = slot_table_find(&client->slots, listening->number, SLOT_LISTENING);
    if (slot != NULL)
        slot_table_release(&client->slots, slot);
    listening->number = 0;
}

/* Returns the listening with that number, or NULL if it has ended. */
static struct listening *listening_of(struct weft_client *client, uint64_t number)
{
    if (number == 0 || slot_table_find(&client->slots, number, SLOT_LISTENING) == NULL)
        return NULL;
    for (size_t i = 0; i < LISTENINGS; i++) {
        if (client->listening[i].number == number)
            return &client->listening[i];
    }
    return NULL;
}

static uint64_t send_listen(struct weft_client *client, size_t which,
                            const struct listening *listening, enum kind kind);

static void on_retry(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct listening *listening = listening_of(client, slot_table_number(slot));
    (void)now_ns;
    if (restoration_is_due(slot, false) && listening != NULL)
        listening->number =
            send_listen(client, (size_t)(listening - client->listening), listening, KIND_LISTEN);
}

/* Handles the node's answer to LISTEN or UNLISTEN, or its later end of a LISTEN. */
static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_client *client = slot->client;
    struct listening *listening = listening_of(client, slot_table_number(slot));
    if (listening == NULL) {
        slot_table_release(&client->slots, slot);
        return;
    }
    enum restoration_outcome outcome =
        restoration_on_reply(&listening->restoration, slot, reply, on_retry);
    if (outcome == RESTORATION_RETRYING)
        return;
    listening->is_refused = outcome == RESTORATION_FINAL && reply->code != ERROR_OK;
    if (listening->is_refused)
        slot_end(client, listening);
    if (listening->sessions != NULL) {
        known_sessions_restart(&client->known_sessions);
        if (reply->code == ERROR_OK)
            known_sessions_reconcile(client);
    }
    const struct weft_listening changed = {
        .error = (enum weft_error)reply->code,
        .text = client_text(reply->text),
        .line = reply->line,
        .column = reply->column,
    };
    if (listening->changed != NULL)
        listening->changed(client, &changed, listening->user);
}

/* Sends LISTEN or UNLISTEN. Returns the slot's number, or 0 without a slot or memory. */
static uint64_t send_listen(struct weft_client *client, size_t which,
                            const struct listening *listening, enum kind kind)
{
    const struct listen fields = {
        .what = whats[which],
        .filter = span_text(listening->filter),
        .keys = span_text(listening->keys),
    };
    const struct slot *slot = calls_send_untimed(client, SLOT_LISTENING, on_reply, kind,
                                                 &listen_schema, &fields, (struct span){0});
    return slot == NULL ? 0 : slot_table_number(slot);
}

static void listen_again(struct weft_client *client, size_t which)
{
    struct listening *listening = &client->listening[which];
    restoration_begin(&listening->restoration);
    listening->is_refused = false;
    listening->number = send_listen(client, which, listening, KIND_LISTEN);
}

void events_restart(struct weft_client *client)
{
    for (size_t i = 0; i < LISTENINGS; i++) {
        if (client->listening[i].number != 0 &&
            client->listening[i].restoration.state != RESTORATION_UNCONFIRMED) {
            slot_end(client, &client->listening[i]);
            listen_again(client, i);
        }
    }
}

void events_resubscribe(struct weft_client *client)
{
    for (size_t i = 0; i < LISTENINGS; i++) {
        if (client->listening[i].is_wanted)
            listen_again(client, i);
    }
    rooms_resubscribe(client);
}

static void deliver_member_event(struct weft_client *client, const struct listening *listening,
                                 const struct event *fields)
{
    const struct weft_member_event event = {
        .event = (enum weft_member_happening)fields->event,
        .node = client_text(fields->node),
        .zone = client_text(fields->zone),
        .instance = fields->instance,
        .sequence = fields->sequence,
    };
    listening->members(client, &event, listening->user);
}

static void deliver_session_event(struct weft_client *client, const struct listening *listening,
                                  const struct event *fields, struct span properties)
{
    const struct weft_session_event event = {
        .event = (enum weft_session_happening)fields->event,
        .session = client_id(fields->session),
        .node = client_text(fields->node),
        .zone = client_text(fields->zone),
        .instance = fields->instance,
        .sequence = fields->sequence,
        .state = fields->state,
        .reason = (enum weft_close_reason)fields->reason,
        .is_resync = fields->is_resync,
        .properties = {.data = properties.data, .bytes = properties.bytes},
    };
    known_sessions_note(&client->known_sessions, &event);
    listening->sessions(client, &event, listening->user);
}

void events_on_event(struct weft_client *client, const struct message *message)
{
    struct event decoded;
    if (schema_decode(&event_schema, message->fields, &decoded) != ERROR_OK)
        return;
    if (decoded.what == LISTEN_ROOM) {
        rooms_on_event(client, &decoded, message->body);
        return;
    }
    const struct listening *listening = listening_of(client, message->correlation);
    if (listening == NULL || decoded.what != whats[listening - client->listening])
        return;
    if (listening->members != NULL)
        deliver_member_event(client, listening, &decoded);
    else
        deliver_session_event(client, listening, &decoded, message->body);
}

static void clear_listening(struct listening *listening)
{
    free(listening->filter);
    free(listening->keys);
    *listening = (struct listening){0};
}

void events_clear(struct weft_client *client)
{
    for (size_t i = 0; i < LISTENINGS; i++)
        clear_listening(&client->listening[i]);
    known_sessions_clear(&client->known_sessions);
}

static void forget_listening(struct weft_client *client, size_t which)
{
    slot_end(client, &client->listening[which]);
    clear_listening(&client->listening[which]);
    if (which == LISTENING_SESSIONS)
        known_sessions_clear(&client->known_sessions);
}

/* Begins to listen. After an error the copies in `wanted` are freed. */
static enum weft_error begin_listening(struct weft_client *client, size_t which,
                                       struct listening *wanted)
{
    enum weft_error error = WEFT_OK;
    if (!client_accepts_calls(client))
        error = WEFT_SESSION_CLOSED;
    else if (client->listening[which].is_wanted && !client->listening[which].is_refused)
        error = WEFT_HANDLER_CONFLICT;
    if (error == WEFT_OK && client_is_in_session(client)) {
        wanted->number = send_listen(client, which, wanted, KIND_LISTEN);
        error = wanted->number == 0 ? WEFT_LIMIT_REACHED : WEFT_OK;
    }
    if (error != WEFT_OK) {
        clear_listening(wanted);
        return error;
    }
    forget_listening(client, which);
    client->listening[which] = *wanted;
    return WEFT_OK;
}

static enum weft_error end_listening(struct weft_client *client, size_t which)
{
    static const struct listening nothing;
    if (!client->listening[which].is_wanted)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "there is no such listener");
    if (client_is_in_session(client) && send_listen(client, which, &nothing, KIND_UNLISTEN) == 0)
        return WEFT_LIMIT_REACHED;
    forget_listening(client, which);
    return WEFT_OK;
}

enum weft_error weft_listen_members(struct weft_client *client, weft_member_event_fn *callback,
                                    weft_listening_fn *listening, void *user)
{
    struct listening wanted = {
        .is_wanted = true, .members = callback, .changed = listening, .user = user};
    if (callback == NULL)
        return last_error_callback(client);
    return begin_listening(client, LISTENING_MEMBERS, &wanted);
}

enum weft_error weft_listen_sessions(struct weft_client *client, const char *filter,
                                     const char *keys, weft_session_event_fn *callback,
                                     weft_listening_fn *listening, void *user)
{
    struct span text = span_text(filter);
    if (callback == NULL)
        return last_error_callback(client);
    if (filter == NULL || text.bytes > FILTER_BYTES_MAX || !span_is_text(text))
        return last_error_filter(client, WEFT_INVALID_ARGUMENT);
    if (span_text(keys).bytes > KEYS_BYTES_MAX || !span_is_text(span_text(keys)))
        return last_error_set(
            client, WEFT_INVALID_ARGUMENT,
            "the list of property keys is not valid UTF-8, or has more than %d bytes",
            KEYS_BYTES_MAX);
    struct listening wanted = {
        .is_wanted = true,
        .sessions = callback,
        .changed = listening,
        .user = user,
        .filter = strdup(filter),
        .keys = strdup(keys == NULL ? "" : keys),
    };
    if (wanted.filter == NULL || wanted.keys == NULL) {
        clear_listening(&wanted);
        return WEFT_LIMIT_REACHED;
    }
    return begin_listening(client, LISTENING_SESSIONS, &wanted);
}

enum weft_error weft_unlisten_members(struct weft_client *client)
{
    return end_listening(client, LISTENING_MEMBERS);
}

enum weft_error weft_unlisten_sessions(struct weft_client *client)
{
    return end_listening(client, LISTENING_SESSIONS);
}

const char *weft_member_happening_name(enum weft_member_happening event)
{
    return event_member_name((unsigned)event);
}

const char *weft_session_happening_name(enum weft_session_happening event)
{
    return event_session_name((unsigned)event);
}
