/* known_sessions.c - a pass asks for one session at a time, so that it cannot crowd out the
 * program's calls. Its timer and its commands carry the round, and do nothing in a later one. */
#include "client/lib/api/known_sessions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/reactor.h"

enum { PAUSE_MS = 500, PAUSE_MAX_MS = 8000 }; /* nodes report their sessions within milliseconds */

static struct span key_of(const struct weft_session_id *id)
{
    return span_of(id, sizeof *id);
}

void known_sessions_restart(struct known_sessions *known)
{
    free(known->unnamed);
    *known = (struct known_sessions){
        .rounds = known->rounds, .round = known->round + 1, .pause_ms = PAUSE_MS};
}

void known_sessions_clear(struct known_sessions *known)
{
    path_map_clear(&known->rounds);
    known_sessions_restart(known);
}

void known_sessions_note(struct known_sessions *known, const struct weft_session_event *event)
{
    if (event->event == WEFT_SESSION_ENDED || event->event == WEFT_SESSION_LEFT ||
        event->event == WEFT_SESSION_GONE)
        path_map_remove(&known->rounds, key_of(&event->session));
    else
        (void)path_map_put(&known->rounds, key_of(&event->session), known->round);
}

static bool is_unnamed(const struct known_sessions *known, const struct weft_session_id *id)
{
    uint32_t round = path_map_get(&known->rounds, key_of(id));
    return round != 0 && round != known->round;
}

static weft_result_fn on_found;

/* Asks for the next session of the pass, or schedules another pass. */
static void ask_next(struct weft_client *client)
{
    struct known_sessions *known = &client->known_sessions;
    for (; known->unnamed_count > 0; known->unnamed_count--) {
        const struct weft_session_id *id = &known->unnamed[known->unnamed_count - 1];
        if (is_unnamed(known, id) &&
            weft_get_properties(client, *id, "$SessionId", 0, on_found,
                                (void *)(uintptr_t)known->round) == WEFT_OK)
            return;
    }
    known_sessions_reconcile(client);
}

/* Reports the end of the session that was asked for, if it has ended, and continues the pass. */
static void conclude(struct weft_client *client, bool has_ended, enum weft_session_happening how)
{
    struct known_sessions *known = &client->known_sessions;
    const struct listening *listening = &client->listening[LISTENING_SESSIONS];
    const struct weft_session_event event = {
        .event = how,
        .session = known->unnamed[--known->unnamed_count],
        .node = client_text(span_text("")),
        .zone = client_text(span_text("")),
        .state = how == WEFT_SESSION_ENDED ? SESSION_CLOSED : SESSION_ACTIVE,
        .is_resync = true,
    };
    ask_next(client); /* first, because the callback may end the listener or the client */
    if (has_ended && is_unnamed(known, &event.session)) {
        known_sessions_note(known, &event);
        listening->sessions(client, &event, listening->user);
    }
}

static void on_matched(struct weft_client *client, const struct weft_result *result, void *round)
{
    if ((uintptr_t)round == client->known_sessions.round)
        conclude(client, result->error == WEFT_OK && result->is_complete && result->matched == 0,
                 WEFT_SESSION_LEFT);
}

/* Asks whether the session that exists still matches the filter. Returns false if it cannot. */
static bool ask_filter(struct weft_client *client, void *round)
{
    const struct known_sessions *known = &client->known_sessions;
    const char *filter = client->listening[LISTENING_SESSIONS].filter;
    char id[WEFT_SESSION_ID_BYTES];
    size_t bytes = strlen(filter) + sizeof "() and $SessionId is ''" + sizeof id;
    char *both = malloc(bytes);
    if (both == NULL)
        return false;
    (void)snprintf(both, bytes, "(%s) and $SessionId is '%s'", filter,
                   weft_session_id_format(known->unnamed[known->unnamed_count - 1], id));
    enum weft_error error =
        weft_list_sessions(client, both, "$SessionId", NULL, 1, 0, on_matched, round);
    free(both);
    return error == WEFT_OK;
}

/* Any other error leaves the question open: the session's node may be lost only for now. */
static void on_found(struct weft_client *client, const struct weft_result *result, void *round)
{
    if ((uintptr_t)round != client->known_sessions.round)
        return;
    if (client->coverage.is_gone)
        conclude(client, true, WEFT_SESSION_GONE);
    else if (result->error != WEFT_OK || !ask_filter(client, round))
        conclude(client, result->error == WEFT_NO_SUCH_SESSION, WEFT_SESSION_ENDED);
}

static bool collect_unnamed(const struct path_entry *entry, void *user)
{
    struct known_sessions *known = user;
    if (entry->value != known->round)
        memcpy(&known->unnamed[known->unnamed_count++], entry->path, sizeof *known->unnamed);
    return false;
}

static void begin_pass(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct known_sessions *known = &client->known_sessions;
    bool is_current = (uintptr_t)slot->user == known->round;
    (void)now_ns;
    slot_table_release(&client->slots, slot);
    if (!is_current)
        return;
    free(known->unnamed);
    known->unnamed = malloc((known->rounds.count + 1) * sizeof *known->unnamed);
    if (known->unnamed != NULL)
        (void)path_map_extract(&known->rounds, collect_unnamed, known);
    if (known->unnamed == NULL || known->unnamed_count > 0)
        ask_next(client);
}

void known_sessions_reconcile(struct weft_client *client)
{
    struct known_sessions *known = &client->known_sessions;
    if (known->rounds.count == 0 || !client_is_in_session(client) || client->is_closing)
        return;
    struct slot *slot =
        slot_table_acquire(&client->slots, &client->context->timers, client, SLOT_LISTENING, NULL);
    if (slot == NULL)
        return;
    slot->user = (void *)(uintptr_t)known->round;
    slot->timer.fire = begin_pass;
    reactor_set_timer(client->context, &slot->timer,
                      reactor_now_ns() + client_ms_to_ns(known->pause_ms));
    known->pause_ms *= known->pause_ms < PAUSE_MAX_MS ? 2 : 1;
}
