#include "tests/sim/checkers/check_messages.h"

/* A message that a reader did not hear is excused by a MISSED that came after it was asked for, and
 * reaches up to its version. In the end, the counts must cover all that the reader lacks. Every
 * second reader subscribes with `late`.
 * A confirmed message may be lost only under a waiver of durability.h. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/log.h"
#include "proto/topic_entry.h"
#include "tests/sim/checkers/durability.h"

static const char *const paths[CHECK_MESSAGES_PATHS] = {"m/event/a", "m/event/b", "m/kept/a",
                                                        "m/kept/b"};
static const char *const all = "m/**", *const kept = "m/kept/**";

#define HAD_ALL UINT32_MAX

enum { PLACES_BYTES = 512 };

enum question { QUESTION_PUBLISH, QUESTION_SUBSCRIBE, QUESTION_REMOVE, QUESTION_KEEP, QUESTIONS };

static void subscribe(void *state, struct world *world, uint32_t client);
static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

static void on_forward(void *state, struct world *world, uint32_t node,
                       const struct envelope *envelope, const struct message *message);

void check_messages_init(struct check_messages *check, struct world *world,
                         const struct faults *faults, struct sim_clients *clients)
{
    *check = (struct check_messages){.faults = faults,
                                     .clients = clients,
                                     .readers = calloc(clients->count, sizeof *check->readers)};
    require(check->readers != NULL && clients->count - clients->observers <= 32);
    if (world->subject != SUBJECT_MESSAGES)
        return;
    world_watch(world, (struct world_watcher){.state = check, .on_forward = on_forward});
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = check, .on_heard = on_heard, .on_open = subscribe});
}

void check_messages_clear(struct check_messages *check)
{
    free(check->messages);
    free(check->readers);
}

static uint32_t path_find(struct span path)
{
    uint32_t at = 0;
    while (at < CHECK_MESSAGES_PATHS && !span_equal(path, span_text(paths[at])))
        at++;
    return at;
}

/* How many messages of the path stay for later readers. */
static uint32_t kept_of(const struct check_messages *check, uint32_t path)
{
    return check->has_rule && path >= CHECK_MESSAGES_KEPT ? CHECK_MESSAGES_LAST : 0;
}

/* ---- asking ----------------------------------------------------------------------------------*/

static void say(struct check_messages *check, struct world *world, uint32_t client, enum kind kind,
                enum question question, uint32_t number, const struct schema *schema,
                const void *fields, struct span body)
{
    sim_clients_say(check->clients, world, client, kind,
                    sim_clients_correlation(MATTER_MESSAGES, number * QUESTIONS + question), schema,
                    fields, body);
}

void check_messages_publish(struct check_messages *check, struct world *world, uint32_t client,
                            uint32_t path)
{
    const struct topic_set fields = {
        .path = span_text(paths[path]), .type = VALUE_BINARY, .mode = TOPIC_SET_MESSAGE};
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->messages = realloc(check->messages, check->capacity * sizeof *check->messages);
        require(check->messages != NULL);
    }
    check->messages[check->count++] = (struct published){.client = client,
                                                         .visit = check->clients->all[client].visit,
                                                         .path = path,
                                                         .asked_ns = world->now_ns};
    say(check, world, client, KIND_SET, QUESTION_PUBLISH, check->count, &topic_set_schema, &fields,
        span_of(&check->count, sizeof check->count));
}

void check_messages_remove(struct check_messages *check, struct world *world, uint32_t client,
                           uint32_t path)
{
    const struct topic_remove fields = {.selector = span_text(paths[path])};
    check->removal_asked = ++check->numbers;
    check->is_removing = true;
    check->removed_ns[path] = UINT64_MAX;
    say(check, world, client, KIND_REMOVE, QUESTION_REMOVE, check->numbers, &topic_remove_schema,
        &fields, (struct span){0});
}

void check_messages_keep(struct check_messages *check, struct world *world, uint32_t client)
{
    const struct topic_rule fields = {.selector = span_text(kept), .last = CHECK_MESSAGES_LAST};
    say(check, world, client, KIND_KEEP, QUESTION_KEEP, ++check->numbers, &topic_rule_schema,
        &fields, (struct span){0});
}

/* Returns the newest message of a path below a version that was published in the undisturbed mesh;
 * NULL: none. */
static const struct published *before(const struct check_messages *check, uint32_t path,
                                      const struct topic_version *version)
{
    const struct published *found = NULL;
    for (uint32_t i = check->count; i > 0; i--) {
        const struct published *message = &check->messages[i - 1];
        if (message->asked_ns <= check->strict_ns || message->asked_ns <= check->removed_ns[path])
            break;
        if (message->path == path && message->version.term != 0 &&
            topic_version_compare(&message->version, version) < 0 &&
            (found == NULL || topic_version_compare(&message->version, &found->version) > 0))
            found = message;
    }
    return found;
}

/* Sets what comes to a new subscriber: the past messages that it wants, of a path with a rule. */
static void place_begin(const struct check_messages *check, struct reader_place *place,
                        uint32_t path, uint32_t last, uint64_t now_ns)
{
    const struct published *message = NULL;
    struct topic_version version = {.term = UINT64_MAX}; /* above all */
    uint32_t left = kept_of(check, path) > 0 && check->is_strict ? last : 0;
    for (; left > 0 && (message = before(check, path, &version)) != NULL; left--)
        version = message->version;
    place->since_ns = now_ns;
    if (version.term != UINT64_MAX)
        place->from = version;
    place->is_exact = left == 0;
}

/* Whether the reader subscribed before the message was asked for, or wants it as a past one. */
static bool is_wanted(const struct reader_place *place, const struct published *message)
{
    return message->asked_ns >= place->since_ns ||
           (place->from.term != 0 && message->version.term != 0 &&
            topic_version_compare(&message->version, &place->from) >= 0);
}

void check_messages_forget(struct check_messages *check, uint32_t client, uint32_t last)
{
    uint32_t bit = UINT32_C(1) << (client - check->clients->observers);
    for (uint32_t i = 0; i < check->count; i++)
        check->messages[i].heard &= ~bit;
    check->readers[client] = (struct message_reader){.last = last, .must_subscribe = true};
}

static struct span places_write(const struct message_reader *reader, uint8_t bytes[PLACES_BYTES])
{
    struct writer writer;
    writer_init(&writer, bytes, PLACES_BYTES);
    for (uint32_t path = 0; path < CHECK_MESSAGES_PATHS; path++) {
        const struct reader_place *at = &reader->places[path];
        const struct topic_place place = {.path = span_text(paths[path]),
                                          .term = at->version.term,
                                          .instance = at->version.instance,
                                          .n = at->version.n,
                                          .number = at->number};
        if (at->is_known)
            schema_group_encode(&topic_place_schema, &place, &writer);
    }
    require(!writer.is_bad);
    return span_of(bytes, PLACES_BYTES - writer.left);
}

static void subscribe(void *state, struct world *world, uint32_t client)
{
    struct check_messages *check = state;
    struct message_reader *reader = &check->readers[client];
    uint8_t bytes[PLACES_BYTES];
    struct subscription fields = {
        .selector = span_text(all), .last = reader->last + 1, .late = client % 2 == 1};
    struct span places = {0};
    if (!reader->must_subscribe)
        return;
    if (reader->has_subscribed) {
        fields.last = HAD_ALL;
        places = places_write(reader, bytes);
    }
    reader->must_subscribe = false;
    reader->asked = ++check->numbers;
    say(check, world, client, KIND_SUBSCRIBE, QUESTION_SUBSCRIBE, reader->asked,
        &subscription_schema, &fields, places);
}

/* ---- answers ---------------------------------------------------------------------------------*/

static void believe(struct check_messages *check, struct world *world, struct published *message,
                    const struct topic_version *version)
{
    if (message->version.term != 0 && topic_version_compare(&message->version, version) != 0)
        fail_unless_forged(check->faults, world, "messages",
                           "a message of %s has two versions, n %" PRIu64 " and %" PRIu64,
                           paths[message->path], message->version.n, version->n);
    message->version = *version;
}

static void told_published(struct check_messages *check, struct world *world, uint32_t number,
                           const struct message *answer)
{
    struct published *message = &check->messages[number - 1];
    struct topic_result result;
    if (message->is_told || answer->kind != KIND_TOPIC ||
        schema_decode(&topic_result_schema, answer->fields, &result) != ERROR_OK) {
        fail_unless_forged(check->faults, world, "messages", "a message is answered with %s",
                           kind_name(answer->kind));
        return;
    }
    struct topic_version version = {result.term, result.instance, result.n};
    message->is_told = true;
    message->code = (enum error)result.code;
    if (result.code == ERROR_OK)
        believe(check, world, message, &version);
    if (result.code == ERROR_TOPIC_EXISTS_MISMATCH || result.code == ERROR_INVALID_ARGUMENT)
        fail_unless_forged(check->faults, world, "messages", "a message of %s is refused: %.*s",
                           paths[message->path], (int)result.text.bytes,
                           (const char *)result.text.data);
}

/* What was wanted of the past must come, and what is published from now on. */
static void told_subscribed(struct check_messages *check, struct world *world, uint32_t client)
{
    struct message_reader *reader = &check->readers[client];
    for (uint32_t path = 0; path < CHECK_MESSAGES_PATHS && !reader->has_subscribed; path++)
        place_begin(check, &reader->places[path], path, reader->last, world->now_ns);
    reader->has_subscribed = true;
    reader->asked = 0;
}

/* An answer that comes late is no more of interest. */
static void told_removed(struct check_messages *check, const struct world *world, uint32_t number)
{
    if (number != check->removal_asked)
        return;
    for (uint32_t path = 0; path < CHECK_MESSAGES_PATHS; path++)
        if (check->removed_ns[path] == UINT64_MAX)
            check->removed_ns[path] = world->now_ns;
    check->is_removing = false;
}

static void answered(struct check_messages *check, struct world *world, uint32_t client,
                     const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation / QUESTIONS;
    enum question question = (uint32_t)message->correlation % QUESTIONS;
    struct client_error error = {.code = ERROR_OK};
    if (message->kind == KIND_ERROR &&
        schema_decode(&client_error_schema, message->fields, &error) != ERROR_OK)
        error.code = ERROR_INVALID_MESSAGE;
    if (question == QUESTION_PUBLISH)
        told_published(check, world, number, message);
    else if (question == QUESTION_REMOVE)
        told_removed(check, world, number);
    else if (message->kind != KIND_DONE)
        fail_unless_forged(check->faults, world, "messages", "client %u is told %s: %.*s", client,
                           error_name(error.code), (int)error.text.bytes,
                           (const char *)error.text.data);
    else if (question == QUESTION_SUBSCRIBE && number == check->readers[client].asked)
        told_subscribed(check, world, client);
    else if (question == QUESTION_KEEP)
        check->has_rule = true;
}

/* ---- reading ---------------------------------------------------------------------------------*/

/* Whether the reader was told that it missed the message. An unknown version may be a later one. */
static bool is_excused(const struct reader_place *place, const struct published *message)
{
    for (uint32_t i = 0; i < place->missed_count && message->version.term != 0; i++)
        if (place->missed[i].told_ns >= message->asked_ns &&
            topic_version_compare(&message->version, &place->missed[i].version) <= 0)
            return true;
    return false;
}

/* An earlier MISSED is of use only if it reaches further. */
static void excuse(struct reader_place *place, const struct topic_version *version, uint64_t now_ns)
{
    while (place->missed_count > 0 &&
           topic_version_compare(&place->missed[place->missed_count - 1].version, version) <= 0)
        place->missed_count--;
    if (place->missed_count == CHECK_MESSAGES_MISSED)
        place->missed_count--;
    place->missed[place->missed_count++] = (struct missed_until){*version, now_ns};
}

/* During a split one side may remove what the other publishes: versions decide. That side may have
 * ended, so in the undisturbed mesh an earlier removal says nothing. */
static bool is_removed(const struct check_messages *check, const struct published *message)
{
    bool is_after = check->is_strict && message->asked_ns > check->strict_ns;
    return message->asked_ns <= check->removed_ns[message->path] ||
           (!is_after && message->version.term != 0 &&
            topic_version_compare(&message->version, &check->removed[message->path]) <= 0);
}

/* Whether the reader neither heard the message nor that it missed it. */
static bool is_new(const struct check_messages *check, const struct message_reader *reader,
                   uint32_t client, const struct published *message)
{
    return (message->heard >> (client - check->clients->observers) & 1) == 0 &&
           !is_excused(&reader->places[message->path], message);
}

/* Whether the message is to come behind what the reader has. */
static bool is_ahead(const struct reader_place *place, const struct published *message)
{
    return message->version.term == 0 ||
           topic_version_compare(&message->version, &place->version) > 0;
}

/* Whether one sequencer gave both versions in a row. After a split numbers are no proof. */
static bool is_line(const struct topic_version *a, const struct topic_version *b)
{
    return a->term == b->term && a->instance == b->instance;
}

static void judge_message(struct check_messages *check, struct world *world, uint32_t client,
                          const struct published *message, const struct topic_update *update)
{
    const struct message_reader *reader = &check->readers[client];
    const struct reader_place *place = &reader->places[message->path];
    const char *name = paths[message->path];
    const struct topic_version version = {update->term, update->instance, update->n};
    uint64_t removed_ns = check->removed_ns[message->path];
    bool was_removed = removed_ns > place->told_ns;
    bool is_back = message->asked_ns <= removed_ns && removed_ns > check->strict_ns;
    if (place->is_known && topic_version_compare(&version, &place->version) <= 0)
        fail_unless_forged(check->faults, world, "messages",
                           "client %u is told message %" PRIu64 " of %s behind %" PRIu64
                           ": again, or late",
                           client, update->number, name, place->number);
    else if (place->is_known && !was_removed && update->number <= place->number)
        fail_unless_forged(check->faults, world, "messages",
                           "client %u gets number %" PRIu64 " of %s after %" PRIu64, client,
                           update->number, name, place->number);
    else if (place->is_known && !was_removed && is_line(&place->version, &version) &&
             version.n > place->version.n + 1 && place->missed_ns == 0)
        fail_unless_forged(check->faults, world, "messages",
                           "client %u is told message %" PRIu64 " of %s behind %" PRIu64
                           ": a hole that it is not told",
                           client, update->number, name, place->number);
    else if (!place->is_known && !was_removed && !update->is_snapshot && update->number != 1)
        fail_unless_forged(check->faults, world, "messages",
                           "client %u is told message %" PRIu64 " of %s first, and nothing before",
                           client, update->number, name);
    else if (check->is_strict && (is_back || (place->is_exact && !is_wanted(place, message))))
        fail_unless_forged(check->faults, world, "messages",
                           "client %u is told message %" PRIu64 " of %s, which %s", client,
                           update->number, name, is_back ? "was removed" : "it did not want");
}

static void heard_message(struct check_messages *check, struct world *world, uint32_t client,
                          const struct message *message)
{
    struct topic_update update;
    uint32_t path = CHECK_MESSAGES_PATHS, number = 0;
    if (schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK)
        path = path_find(update.path);
    if (message->body.bytes == sizeof number)
        memcpy(&number, message->body.data, sizeof number);
    if (number == 0 || number > check->count || check->messages[number - 1].path != path ||
        update.number == 0) {
        fail_unless_forged(check->faults, world, "messages",
                           "client %u hears a message that no client published", client);
        return;
    }
    require(path < CHECK_MESSAGES_PATHS); /* as that of every published message */
    struct published *published = &check->messages[number - 1];
    struct message_reader *reader = &check->readers[client];
    const struct topic_version version = {update.term, update.instance, update.n};
    world_note(world,
               "client %u hears message %" PRIu64 " of %s: term %" PRIu64 " n %" PRIu64 "%s%s",
               client, update.number, paths[path], update.term, update.n,
               update.is_snapshot ? ", past" : "", reader->asked != 0 ? ", ignored" : "");
    believe(check, world, published, &version);
    if (published->is_told && published->code != ERROR_OK &&
        published->code != ERROR_OUTCOME_UNKNOWN)
        fail_unless_forged(check->faults, world, "messages",
                           "message %" PRIu64 " of %s was answered %s, and is told", update.number,
                           paths[path], error_name(published->code));
    if (reader->asked != 0 || reader->must_subscribe)
        return;
    uint32_t bit = UINT32_C(1) << (client - check->clients->observers);
    if (!update.is_late)
        judge_message(check, world, client, published, &update);
    else if (client % 2 == 0 ||
             ((published->heard & bit) != 0 && reader->places[path].missed_total != UINT64_MAX))
        fail_unless_forged(check->faults, world, "messages",
                           "client %u gets late message %" PRIu64 " of %s twice, or unasked",
                           client, update.number, paths[path]);
    published->heard |= bit;
    if (update.is_late)
        return;
    struct reader_place *place = &reader->places[path];
    if (place->missed_ns != 0) /* all before this message were missed */
        excuse(place, &version, place->missed_ns);
    place->missed_ns = 0;
    place->is_known = true;
    place->told_ns = world->now_ns;
    place->version = version;
    place->number = update.number;
}

/* In an undisturbed mesh a reader misses only messages that it did not have, and of a path with a
 * rule only those that are too many. Removed ones may be counted. */
static void judge_missed(struct check_messages *check, struct world *world, uint32_t client,
                         uint32_t path, uint64_t count)
{
    const struct message_reader *reader = &check->readers[client];
    uint64_t due = 0, removed = 0, keeps = kept_of(check, path);
    for (uint32_t i = 0; i < check->count; i++) {
        const struct published *message = &check->messages[i];
        const struct reader_place *place = &reader->places[path];
        if (message->path != path || !is_new(check, reader, client, message) ||
            !(is_wanted(place, message) || is_ahead(place, message)))
            continue;
        due += !is_removed(check, message);
        removed += is_removed(check, message) && message->asked_ns > place->told_ns;
    }
    if (check->is_strict && count > removed + (due > keeps ? due - keeps : 0))
        fail_unless_forged(check->faults, world, "messages",
                           "client %u is told that it missed %" PRIu64 " messages of %s; it lacks "
                           "%" PRIu64 ", and %" PRIu64 " are kept",
                           client, count, paths[path], due, keeps);
}

static void heard_missed(struct check_messages *check, struct world *world, uint32_t client,
                         const struct message *message)
{
    struct message_reader *reader = &check->readers[client];
    struct topic_missed missed;
    uint32_t path = CHECK_MESSAGES_PATHS;
    if (schema_decode(&topic_missed_schema, message->fields, &missed) == ERROR_OK)
        path = path_find(missed.path);
    if (path == CHECK_MESSAGES_PATHS) {
        fail_unless_forged(check->faults, world, "messages", "client %u missed messages of no path",
                           client);
        return;
    }
    world_note(world,
               "client %u missed %" PRIu64 " of %s, up to %" PRIu64 ": term %" PRIu64 " n %" PRIu64
               "%s",
               client, missed.count, paths[path], missed.number, missed.term, missed.n,
               reader->asked != 0 ? ", ignored" : "");
    if (reader->asked != 0 || reader->must_subscribe)
        return;
    const struct topic_version version = {missed.term, missed.instance, missed.n};
    struct reader_place *place = &reader->places[path];
    if (missed.count > 0) {
        judge_missed(check, world, client, path, missed.count);
        excuse(place, &version, world->now_ns);
        place->missed_ns = world->now_ns;
        place->missed_total = missed.is_unknown || place->missed_total == UINT64_MAX
                                  ? UINT64_MAX
                                  : place->missed_total + missed.count;
    } else if (client % 2 == 0 && place->is_known && place->told_ns > check->removed_ns[path] &&
               topic_version_compare(&version, &check->removed[path]) > 0 &&
               !durability_is_removal(world, missed.path, &version) &&
               missed.number > place->number) {
        fail_unless_forged(check->faults, world, "messages",
                           "client %u is moved from message %" PRIu64 " of %s to %" PRIu64
                           ", and has missed none",
                           client, place->number, paths[path], missed.number);
    }
    place->is_known = true;
    place->told_ns = world->now_ns;
    place->version = version;
    place->number = missed.number;
}

/* Learns the version of a removal that no reader was subscribed to see. */
static void on_forward(void *state, struct world *world, uint32_t node,
                       const struct envelope *envelope, const struct message *message)
{
    struct check_messages *check = state;
    struct log_entries fields;
    struct topic_entry entry;
    struct topic_parts parts;
    struct span body = message->body;
    enum error error;
    (void)world, (void)node, (void)envelope;
    if (message->kind != KIND_LOG_ENTRIES ||
        schema_decode(&log_entries_schema, message->fields, &fields) != ERROR_OK ||
        fields.stream != LOG_TOPICS)
        return;
    while (topic_entry_next(&body, &entry, &error)) {
        const struct topic_version version = {entry.term, entry.instance, entry.n};
        uint32_t path = path_find(entry.path);
        if (entry.type == TOPIC_ENTRY_FLOOR && path != CHECK_MESSAGES_PATHS &&
            check->removed_ns[path] != 0 &&
            schema_decode(&topic_parts_schema, entry.parts, &parts) == ERROR_OK &&
            parts.is_removed && topic_version_compare(&version, &check->removed[path]) > 0)
            check->removed[path] = version;
    }
}

static void heard_end(struct check_messages *check, struct world *world, uint32_t client,
                      const struct message *message)
{
    struct message_reader *reader = &check->readers[client];
    struct unsubscribed ended = {.reason = 0};
    uint32_t path = CHECK_MESSAGES_PATHS;
    if (schema_decode(&unsubscribed_schema, message->fields, &ended) == ERROR_OK)
        path = path_find(ended.path);
    if (path == CHECK_MESSAGES_PATHS || ended.reason != UNSUBSCRIBED_REMOVED ||
        check->removed_ns[path] == 0) {
        fail_unless_forged(check->faults, world, "messages", "client %u is told %s of a path",
                           client, topic_unsubscribed_name(ended.reason));
        return;
    }
    world_note(world, "client %u is told that %s was removed: term %" PRIu64 " n %" PRIu64, client,
               paths[path], ended.term, ended.n);
    const struct topic_version version = {ended.term, ended.instance, ended.n};
    if (topic_version_compare(&version, &check->removed[path]) > 0)
        check->removed[path] = version;
    if (reader->asked != 0 || reader->must_subscribe)
        return;
    reader->places[path].is_known = true;
    reader->places[path].told_ns = 0; /* the next message may have any number */
    reader->places[path].version = version;
}

/* A session that is new, went on elsewhere, or lost something, must subscribe anew. */
static void welcomed(struct check_messages *check, uint32_t client, const struct message *message)
{
    const struct sim_client *record = &check->clients->all[client];
    struct message_reader *reader = &check->readers[client];
    struct client_welcome welcome;
    bool is_same = record->state == CLIENT_RESUMING &&
                   schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK &&
                   welcome.recovered && welcome.epoch == record->epoch;
    if (is_same)
        return;
    reader->must_subscribe = true;
    reader->asked = 0;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_messages *check = state;
    if (sim_clients_matter(message->correlation) == MATTER_MESSAGES)
        answered(check, world, client, message);
    else if (client < check->clients->observers)
        return;
    else if (message->kind == KIND_UPDATE)
        heard_message(check, world, client, message);
    else if (message->kind == KIND_MISSED)
        heard_missed(check, world, client, message);
    else if (message->kind == KIND_UNSUBSCRIBED)
        heard_end(check, world, client, message);
    else if (message->kind == KIND_WELCOME)
        welcomed(check, client, message);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

void check_messages_set_strict(struct check_messages *check, const struct world *world,
                               bool is_strict)
{
    check->is_strict = is_strict;
    check->strict_ns = world->now_ns;
    for (uint32_t i = 0; i < check->count; i++)
        check->messages[i].is_everywhere = false;
    if (check->is_removing) /* its answer was lost with a session */
        told_removed(check, world, check->removal_asked);
}

void check_messages_settle(struct check_messages *check)
{
    for (uint32_t i = 0; i < check->count; i++)
        check->messages[i].is_everywhere = check->messages[i].asked_ns > check->strict_ns;
}

uint32_t check_messages_open(const struct check_messages *check, uint32_t client)
{
    uint32_t open = 0;
    for (uint32_t i = 0; i < check->count; i++) {
        const struct published *message = &check->messages[i];
        open += !message->is_told && message->client == client &&
                message->visit == check->clients->all[client].visit;
    }
    return open;
}

static bool is_there(const struct world *world, uint64_t instance)
{
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (world_is_running(world, node) && !world->nodes[node].is_apart &&
            world->nodes[node].instance == instance)
            return true;
    return false;
}

static enum waiver waiver_of(const struct world *world, const struct published *message)
{
    return message->is_everywhere || is_there(world, message->version.instance)
               ? WAIVER_NONE
               : durability_waiver(world, DURABILITY_MESSAGE, span_text(paths[message->path]),
                                   &message->version);
}

static bool is_due(const struct check_messages *check, const struct published *message)
{
    return message->is_told && message->code == ERROR_OK && !is_removed(check, message);
}

void check_messages_count(struct check_messages *check, const struct world *world)
{
    for (; check->counted < check->count; check->counted++) {
        const struct published *message = &check->messages[check->counted];
        bool is_lacked = false;
        for (uint32_t client = check->clients->observers; client < check->clients->count;
             client++) {
            const struct message_reader *reader = &check->readers[client];
            is_lacked |= sim_clients_is_present(check->clients, world, client) &&
                         is_wanted(&reader->places[message->path], message) &&
                         is_new(check, reader, client, message);
        }
        if (is_due(check, message))
            durability_count(world, waiver_of(world, message), !is_lacked);
    }
}

const char *check_messages_lacks(const void *state, const struct world *world)
{
    const struct check_messages *check = state;
    static char line[160];
    for (uint32_t client = check->clients->observers; client < check->clients->count; client++) {
        const struct message_reader *reader = &check->readers[client];
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        if (reader->asked != 0 || reader->must_subscribe) {
            snprintf(line, sizeof line, "client %u has no answer to SUBSCRIBE", client);
            return line;
        }
        uint64_t lacked[CHECK_MESSAGES_PATHS] = {0};
        for (uint32_t i = 0; i < check->count; i++) {
            const struct published *message = &check->messages[i];
            const struct reader_place *place = &reader->places[message->path];
            if (!is_due(check, message) || !is_wanted(place, message) ||
                (message->heard >> (client - check->clients->observers) & 1) != 0 ||
                waiver_of(world, message) != WAIVER_NONE)
                continue;
            if (is_excused(place, message) && ++lacked[message->path] <= place->missed_total)
                continue;
            snprintf(line, sizeof line,
                     "client %u lacks the message of %s with term %" PRIu64 " n %" PRIu64
                     "; MISSED counted %" PRIu64,
                     client, paths[message->path], message->version.term, message->version.n,
                     place->missed_total);
            return line;
        }
    }
    return NULL;
}
