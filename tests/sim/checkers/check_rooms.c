#include "tests/sim/checkers/check_rooms.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/command.h"
#include "proto/event.h"
#include "proto/request.h"

static const uint64_t MS = 1000000;
static const char *const rooms[CHECK_ROOMS] = {"r/a", "r/b", "r/b/c"};
static const char *const names[] = {"", "ada", "bob", "eve"};
enum { NAMES = sizeof names / sizeof names[0] };

enum {
    GRACE_MS = 14000, /* a second less than rooms.grace */
    STAYED_MS = 2000, /* who is there for so long has stayed: an older leave is told by now */
    DATA_BYTES = 8,
};

enum question { QUESTION_ENTER, QUESTION_LEAVE, QUESTION_WATCH, QUESTION_USERS, QUESTIONS };

static uint32_t name_of(uint32_t client)
{
    return client % NAMES;
}

static void on_hello(void *state, struct world *world, uint32_t client, struct client_hello *hello)
{
    (void)state;
    (void)world;
    hello->principal = span_text(names[name_of(client)]);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);
static void on_open(void *state, struct world *world, uint32_t client);
static void on_over(void *state, struct world *world, uint32_t client);

void check_rooms_init(struct check_rooms *check, struct world *world, const struct faults *faults,
                      struct sim_clients *clients)
{
    *check = (struct check_rooms){.faults = faults,
                                  .clients = clients,
                                  .stays = calloc(clients->count, sizeof *check->stays),
                                  .watches = calloc(clients->count, sizeof *check->watches),
                                  .must_say = calloc(clients->count, sizeof *check->must_say),
                                  .slow_ns = calloc(clients->count, sizeof *check->slow_ns)};
    require(check->stays != NULL && check->watches != NULL && check->must_say != NULL &&
            check->slow_ns != NULL);
    if (world->subject == SUBJECT_ROOMS)
        sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                                .on_hello = on_hello,
                                                                .on_heard = on_heard,
                                                                .on_open = on_open,
                                                                .on_over = on_over});
}

void check_rooms_clear(struct check_rooms *check)
{
    free(check->stays);
    free(check->watches);
    free(check->must_say);
    free(check->slow_ns);
}

void check_rooms_set_strict(struct check_rooms *check, const struct world *world, bool is_strict)
{
    check->is_strict = is_strict;
    check->strict_ns = world->now_ns;
}

void check_rooms_take(struct check_rooms *check, struct world *world, uint32_t client,
                      uint32_t messages)
{
    check->slow_ns[client] = messages == 0 ? UINT64_MAX : world->now_ns + STAYED_MS * MS;
    sim_clients_take(check->clients, world, client, messages);
}

/* ---- saying ----------------------------------------------------------------------------------*/

static void say(struct check_rooms *check, struct world *world, uint32_t client, enum kind kind,
                enum question question, uint32_t room, const struct schema *schema,
                const void *fields, struct span body)
{
    sim_clients_say(check->clients, world, client, kind,
                    sim_clients_correlation(MATTER_ROOMS, room * QUESTIONS + question), schema,
                    fields, body);
}

static void enter_say(struct check_rooms *check, struct world *world, uint32_t client,
                      uint32_t room)
{
    uint32_t data[2] = {client, check->stays[client][room].number};
    struct registration fields = {
        .kind = HANDLER_ROOM, .path = span_text(rooms[room]), .type = VALUE_BINARY};
    say(check, world, client, KIND_REGISTER, QUESTION_ENTER, room, &registration_schema, &fields,
        span_of(data, sizeof data));
}

static void leave_say(struct check_rooms *check, struct world *world, uint32_t client,
                      uint32_t room)
{
    struct registration fields = {.kind = HANDLER_ROOM, .path = span_text(rooms[room])};
    say(check, world, client, KIND_UNREGISTER, QUESTION_LEAVE, room, &registration_schema, &fields,
        (struct span){0});
}

/* Says all that its node may not know. Returns whether the client has a session. */
static bool catch_up(struct check_rooms *check, struct world *world, uint32_t client)
{
    bool is_open = check->clients->all[client].state == CLIENT_OPEN;
    if (!is_open || !check->must_say[client])
        return is_open;
    check->must_say[client] = false;
    for (uint32_t room = 0; room < CHECK_ROOMS; room++) {
        struct listen fields = {.what = LISTEN_ROOM, .room = span_text(rooms[room])};
        if (check->stays[client][room].is_wanted)
            enter_say(check, world, client, room);
        else if (check->stays[client][room].number > 0)
            leave_say(check, world, client, room);
        say(check, world, client, KIND_LISTEN, QUESTION_WATCH, room, &listen_schema, &fields,
            (struct span){0});
    }
    return true;
}

void check_rooms_enter(struct check_rooms *check, struct world *world, uint32_t client,
                       uint32_t room)
{
    bool is_open = catch_up(check, world, client);
    struct room_stay *stay = &check->stays[client][room];
    stay->is_wanted = true;
    stay->number++;
    if (is_open)
        enter_say(check, world, client, room);
    else
        check->must_say[client] = true;
}

void check_rooms_leave(struct check_rooms *check, struct world *world, uint32_t client,
                       uint32_t room)
{
    bool is_open = catch_up(check, world, client);
    check->stays[client][room].is_wanted = false;
    check->stays[client][room].entered_ns = 0;
    if (is_open)
        leave_say(check, world, client, room);
    else
        check->must_say[client] = true;
}

void check_rooms_ask(struct check_rooms *check, struct world *world, uint32_t client)
{
    check->answers = 0;
    for (uint32_t room = 0; room < CHECK_ROOMS; room++) {
        struct command fields = {
            .verb = COMMAND_ROOM_USERS, .room = span_text(rooms[room]), .limit = UINT32_MAX};
        say(check, world, client, KIND_COMMAND, QUESTION_USERS, room, &command_schema, &fields,
            (struct span){0});
    }
}

/* ---- what was told ---------------------------------------------------------------------------*/

static bool is_same_user(const struct room_person *a, const struct room_person *b)
{
    return a->name == b->name && (a->name != 0 || session_id_equal(a->session, b->session));
}

static struct room_person *person_find(const struct room_people *people,
                                       const struct room_person *person)
{
    for (uint32_t i = 0; i < people->count; i++)
        if (is_same_user(&people->all[i], person))
            return (struct room_person *)(uintptr_t)&people->all[i];
    return NULL;
}

static void person_put(struct room_people *people, const struct room_person *person)
{
    struct room_person *known = person_find(people, person);
    require(known != NULL || people->count < CHECK_ROOMS_USERS);
    *(known != NULL ? known : &people->all[people->count++]) = *person;
}

static void person_drop(struct room_people *people, const struct room_person *person)
{
    struct room_person *known = person_find(people, person);
    if (known != NULL)
        *known = people->all[--people->count];
}

/* Returns whether that client makes the person be in the room without a break. */
static bool has_stayed(const struct check_rooms *check, const struct world *world, uint32_t client,
                       uint32_t room, const struct room_person *person)
{
    const struct sim_client *record = &check->clients->all[client];
    const struct room_stay *stay = &check->stays[client][room];
    bool is_away = record->state == CLIENT_APART || record->state == CLIENT_RESUMING;
    if (name_of(client) != person->name || !stay->is_wanted || stay->entered_ns == 0 ||
        world->now_ns - stay->entered_ns < STAYED_MS * MS)
        return false;
    if (person->name == 0 && !session_id_equal(record->session, person->session))
        return false;
    return record->state == CLIENT_OPEN ||
           (is_away && world->now_ns - record->apart_ns < GRACE_MS * MS);
}

/* A watcher's program is told that a user has left. */
static void left(struct check_rooms *check, struct world *world, uint32_t client, uint32_t room,
                 const struct room_person *person)
{
    world_note(world, "client %u hears that %s left %s", client, names[person->name], rooms[room]);
    if (!check->is_strict || check->slow_ns[client] > world->now_ns ||
        !sim_clients_is_present(check->clients, world, client))
        return; /* a node that is apart for long loses the users of the others */
    for (uint32_t other = check->clients->observers; other < check->clients->count; other++)
        if (has_stayed(check, world, other, room, person))
            world_fail(world, "rooms", "client %u hears that '%s' left %s, where client %u stayed",
                       client, names[person->name], rooms[room], other);
}

static void list_compare(struct check_rooms *check, struct world *world, uint32_t client,
                         uint32_t room, uint32_t grace_ms)
{
    struct room_watch *watch = &check->watches[client][room];
    for (uint32_t i = 0; i < watch->known.count; i++) {
        struct room_person missing = watch->known.all[i];
        if (person_find(&watch->next, &missing) != NULL)
            continue;
        if (grace_ms == 0) {
            left(check, world, client, room, &missing);
            continue;
        }
        if (missing.missing_until_ns == 0)
            missing.missing_until_ns = world->now_ns + grace_ms * MS;
        person_put(&watch->next, &missing);
    }
    watch->known = watch->next;
    watch->has_list = true;
    watch->is_listing = false;
}

static void missing_end(struct check_rooms *check, struct world *world, uint32_t client,
                        uint32_t room)
{
    struct room_people *known = &check->watches[client][room].known;
    for (uint32_t i = 0; i < known->count;) {
        struct room_person person = known->all[i];
        if (person.missing_until_ns == 0 || person.missing_until_ns > world->now_ns) {
            i++;
            continue;
        }
        person_drop(known, &person);
        left(check, world, client, room, &person);
    }
}

void check_rooms_go_on(struct check_rooms *check, struct world *world, uint32_t client)
{
    if (!catch_up(check, world, client))
        return;
    for (uint32_t room = 0; room < CHECK_ROOMS; room++)
        missing_end(check, world, client, room);
}

/* Reads a user, who must be the one whose client gave the data. */
static bool person_read(struct check_rooms *check, struct world *world, struct span *groups,
                        struct room_person *person)
{
    struct room_user user;
    uint32_t data[2];
    enum error error = ERROR_OK;
    if (!schema_group_next(&room_user_schema, groups, &user, &error)) {
        if (error != ERROR_OK)
            world_fail(world, "rooms", "a user that can't be read");
        return false;
    }
    *person = (struct room_person){.session = user.session, .sessions = user.sessions};
    while (person->name < NAMES && !span_equal(user.principal, span_text(names[person->name])))
        person->name++;
    if (user.sessions == 0 && person->name < NAMES)
        return true;
    if (user.data.bytes == sizeof data)
        memcpy(data, user.data.data, sizeof data);
    if (person->name == NAMES || user.data.bytes != sizeof data ||
        data[0] >= check->clients->count || name_of(data[0]) != person->name) {
        fail_unless_forged(check->faults, world, "rooms", "'%.*s' says what another client said",
                           (int)user.principal.bytes, (const char *)user.principal.data);
        return false;
    }
    person->client = data[0];
    person->number = data[1];
    return true;
}

static void event_take(struct check_rooms *check, struct world *world, uint32_t client,
                       const struct message *message)
{
    struct event event;
    struct room_person person;
    struct span groups = message->body;
    uint32_t room = 0;
    if (schema_decode(&event_schema, message->fields, &event) != ERROR_OK ||
        event.what != LISTEN_ROOM)
        return;
    while (room < CHECK_ROOMS && !span_equal(event.room, span_text(rooms[room])))
        room++;
    if (room == CHECK_ROOMS) {
        world_fail(world, "rooms", "an event of a room that nobody watches");
        return;
    }
    struct room_watch *watch = &check->watches[client][room];
    bool is_list = event.event == EVENT_ROOM_LIST;
    if (is_list && event.sequence == 1) {
        watch->is_listing = true;
        watch->parts = 0;
        watch->next.count = 0;
    }
    if (is_list && (!watch->is_listing || event.sequence != ++watch->parts))
        world_fail(world, "rooms", "client %u gets part %" PRIu64 " of a list behind part %u",
                   client, event.sequence, watch->parts - 1);
    while (person_read(check, world, &groups, &person)) {
        struct room_people *people = watch->is_listing ? &watch->next : &watch->known;
        if (person.sessions > 0) {
            person_put(people, &person);
        } else if (person_find(people, &person) != NULL) {
            person_drop(people, &person);
            if (!watch->is_listing)
                left(check, world, client, room, &person);
        }
    }
    if (is_list && event.is_last)
        list_compare(check, world, client, room, event.grace_ms);
}

static void result_take(struct check_rooms *check, struct world *world, uint32_t room,
                        const struct message *message)
{
    struct result result;
    struct room_person person;
    struct span groups = message->body;
    if (schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK)
        world_fail(world, "rooms", "ROOM_USERS is refused");
    check->told[room].count = 0;
    while (person_read(check, world, &groups, &person))
        person_put(&check->told[room], &person);
    if (result.total != check->told[room].count)
        world_fail(world, "rooms", "ROOM_USERS counts %u users and names %u", result.total,
                   check->told[room].count);
    check->answers++;
}

static void answer_take(struct check_rooms *check, struct world *world, uint32_t client,
                        const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation, room = number / QUESTIONS;
    struct room_stay *stay = &check->stays[client][room];
    struct client_error error = {.code = ERROR_OK};
    if (message->kind == KIND_ERROR &&
        schema_decode(&client_error_schema, message->fields, &error) != ERROR_OK)
        error.code = ERROR_INVALID_MESSAGE;
    if (message->kind == KIND_RESULT)
        result_take(check, world, room, message);
    else if (error.code == ERROR_LIMIT_REACHED && number % QUESTIONS == QUESTION_ENTER)
        check->must_say[client] = true; /* too many changes: later */
    else if (error.code != ERROR_OK)
        world_fail(world, "rooms", "client %u gets %s in %s", client, error_name(error.code),
                   rooms[room]);
    else if (number % QUESTIONS == QUESTION_ENTER && stay->is_wanted && stay->entered_ns == 0)
        stay->entered_ns = world->now_ns;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_rooms *check = state;
    const struct sim_client *record = &check->clients->all[client];
    struct client_welcome welcome;
    if (message->kind == KIND_WELCOME &&
        schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK) {
        bool is_same = record->state == CLIENT_RESUMING && record->dialled == record->node &&
                       record->dialled_life == record->life && welcome.epoch == record->epoch;
        if (!is_same || !welcome.recovered)
            check->must_say[client] = true;
    } else if (message->kind == KIND_EVENT) {
        event_take(check, world, client, message);
    } else if (message->kind == KIND_UNREGISTER) {
        world_fail(world, "rooms", "client %u is put out of a room", client);
    } else if (sim_clients_matter(message->correlation) == MATTER_ROOMS) {
        answer_take(check, world, client, message);
    }
}

static void on_open(void *state, struct world *world, uint32_t client)
{
    (void)catch_up(state, world, client);
}

/* A user with a name stays if its session is lost with its node, and it soon has another one. */
static void on_over(void *state, struct world *world, uint32_t client)
{
    struct check_rooms *check = state;
    const struct sim_client *record = &check->clients->all[client];
    (void)world;
    for (uint32_t room = 0; room < CHECK_ROOMS; room++)
        check->stays[client][room].entered_ns = 0;
    (void)record;
}

/* ---- the truth -------------------------------------------------------------------------------*/

static void truth_make(const struct check_rooms *check, uint32_t room, struct room_people *truth)
{
    truth->count = 0;
    for (uint32_t client = check->clients->observers; client < check->clients->count; client++) {
        const struct room_stay *stay = &check->stays[client][room];
        struct room_person person = {.name = name_of(client),
                                     .session = check->clients->all[client].session,
                                     .sessions = 1,
                                     .client = client,
                                     .number = stay->number};
        const struct room_person *known = person_find(truth, &person);
        if (!stay->is_wanted || check->clients->all[client].state == CLIENT_AWAY)
            continue;
        if (known != NULL)
            person.sessions += known->sessions;
        person_put(truth, &person);
    }
}

/* Says what differs, or returns NULL. A user with several sessions has the data of one of them. Who
 * is held back may have left. */
static const char *compare(const struct check_rooms *check, uint32_t room,
                           const struct room_people *people, const char *who, uint32_t number)
{
    static char line[160];
    struct room_people truth;
    uint32_t count = 0;
    truth_make(check, room, &truth);
    for (uint32_t i = 0; i < people->count; i++) {
        const struct room_person *person = &people->all[i];
        const struct room_person *is = person_find(&truth, person);
        count += person->missing_until_ns == 0;
        if (person->missing_until_ns != 0)
            continue;
        if (is != NULL && is->sessions == person->sessions &&
            check->stays[person->client][room].number == person->number)
            continue;
        snprintf(line, sizeof line,
                 "%s %u takes '%s' to be in %s, with %u sessions and %u.%u; there are %u", who,
                 number, names[person->name], rooms[room], person->sessions, person->client,
                 person->number, is == NULL ? 0 : is->sessions);
        return line;
    }
    if (count == truth.count)
        return NULL;
    snprintf(line, sizeof line, "%s %u knows %u users in %s; there are %u", who, number, count,
             rooms[room], truth.count);
    return line;
}

const char *check_rooms_lacks(const struct check_rooms *check, const struct world *world)
{
    const char *lacks = NULL;
    for (uint32_t client = 0; client < check->clients->count && lacks == NULL; client++) {
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        for (uint32_t room = 0; room < CHECK_ROOMS && lacks == NULL; room++) {
            if (!check->watches[client][room].has_list)
                return "a watcher has no list";
            lacks = compare(check, room, &check->watches[client][room].known, "client", client);
        }
    }
    return lacks;
}

const char *check_rooms_differ(const struct check_rooms *check, const struct world *world)
{
    const char *differ = NULL;
    (void)world;
    for (uint32_t room = 0; room < CHECK_ROOMS && differ == NULL; room++)
        differ = compare(check, room, &check->told[room], "answer to", 0);
    return differ;
}
