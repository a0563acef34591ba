#include "tests/sim/checkers/check_texts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/delta.h"
#include "proto/hash.h"
#include "tests/sim/checkers/durability.h"

static const char *const paths[CHECK_TEXTS_PATHS] = {"x/a", "x/b", "x/c", "x/d"};

enum question { QUESTION_CHANGE, QUESTION_SUBSCRIBE, QUESTIONS };

enum { PIECE_BYTES = 16, DOCUMENT_BYTES_MAX = 6000, NOTED_BYTES_MAX = 200 };

/* Readers that take no pieces, and no deltas: one in so many sessions. */
enum { RELEASED_SHARE = 3, PIECES_ONLY_SHARE = 5 };

static void on_hello(void *state, struct world *world, uint32_t client, struct client_hello *hello)
{
    struct check_texts *check = state;
    uint32_t visit = check->clients->all[client].visit;
    (void)world;
    hello->takes_pieces = (client + visit) % RELEASED_SHARE != 0;
    check->readers[client].takes_pieces = hello->takes_pieces;
    hello->takes_deltas = hello->takes_pieces && (client + visit) % PIECES_ONLY_SHARE != 0;
    check->readers[client].takes_deltas = hello->takes_deltas;
}

static void subscribe(void *state, struct world *world, uint32_t client);
static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

void check_texts_init(struct check_texts *check, struct world *world, const struct faults *faults,
                      struct sim_clients *clients)
{
    *check = (struct check_texts){.faults = faults, .clients = clients};
    if (world->subject != SUBJECT_TEXTS)
        return;
    check->readers = calloc(clients->count, sizeof *check->readers);
    require(check->readers != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_hello = on_hello,
                                                            .on_heard = on_heard,
                                                            .on_open = subscribe});
}

void check_texts_clear(struct check_texts *check)
{
    free(check->readers);
    free(check->changes);
    free(check->seen);
}

/* Returns the array with room for one more. */
static void *enlarged(void *list, uint32_t count, uint32_t *room, size_t item_bytes)
{
    if (count < *room)
        return list;
    *room = *room == 0 ? 256 : 2 * *room;
    list = realloc(list, *room * item_bytes);
    require(list != NULL);
    return list;
}

/* ---- saying ----------------------------------------------------------------------------------*/

static void say(struct check_texts *check, struct world *world, uint32_t client, enum kind kind,
                enum question question, uint32_t number, const struct schema *schema,
                const void *fields, struct span body)
{
    sim_clients_say(check->clients, world, client, kind,
                    sim_clients_correlation(MATTER_TEXTS, number * QUESTIONS + question), schema,
                    fields, body);
}

/* Returns what the change with that number sets on the edited path: the number, and a fixed text
 * with up to four edits. Some texts are rotated, too small for a delta, or unlike all others. */
static struct span document_of(uint32_t number)
{
    static char text[PIECE_BYTES + DOCUMENT_BYTES_MAX];
    uint64_t draw = hash_mix(number), variant = draw % 16;
    size_t start = (size_t)snprintf(text, PIECE_BYTES, "%" PRIu32 ";", number);
    size_t bytes = variant == 0 ? 100 : DOCUMENT_BYTES_MAX - draw / 16 % 2000;
    require(bytes > 0);
    size_t rotation = variant == 1 ? draw % bytes : 0;
    for (size_t i = 0; i < bytes; i++)
        text[start + i] =
            (char)('a' + hash_mix((i + rotation) % bytes + (variant == 2 ? draw : 0)) % 26);
    for (uint64_t edit = 0; edit < variant % 5; edit++)
        text[start + hash_mix(draw + edit) % bytes] = 'X';
    text[start + bytes - 1] = ';';
    return span_of(text, start + bytes);
}

void check_texts_change(struct check_texts *check, struct world *world, uint32_t client,
                        uint32_t path, enum text_way way)
{
    const struct topic_remove removal = {.selector = span_text(paths[path])};
    const struct topic_set set = {.path = span_text(paths[path]),
                                  .type = VALUE_STRING,
                                  .mode = way == TEXT_GROWS ? TOPIC_SET_APPEND : TOPIC_SET_ANY};
    char piece[PIECE_BYTES];
    check->changes = enlarged(check->changes, check->changes_count, &check->changes_room,
                              sizeof *check->changes);
    check->changes[check->changes_count++] =
        (struct text_change){.client = client,
                             .visit = check->clients->all[client].visit,
                             .path = path,
                             .way = way,
                             .sent_ns = world->now_ns};
    snprintf(piece, sizeof piece, "%" PRIu32 ";", check->changes_count);
    world_note(world, "client %u changes %s: %s %s", client, paths[path], piece,
               way == TEXT_GROWS     ? "is added"
               : way == TEXT_REMOVED ? "is its removal"
                                     : "begins it anew");
    if (way == TEXT_REMOVED)
        say(check, world, client, KIND_REMOVE, QUESTION_CHANGE, check->changes_count,
            &topic_remove_schema, &removal, (struct span){0});
    else
        say(check, world, client, KIND_SET, QUESTION_CHANGE, check->changes_count,
            &topic_set_schema, &set,
            path == CHECK_TEXTS_EDITED && way == TEXT_BEGINS_ANEW
                ? document_of(check->changes_count)
                : span_text(piece));
}

static void subscribe(void *state, struct world *world, uint32_t client)
{
    struct check_texts *check = state;
    struct text_reader *reader = &check->readers[client];
    const struct subscription fields = {.selector = span_text("x/**")};
    if (!reader->must_subscribe)
        return;
    reader->must_subscribe = false;
    reader->asked = ++check->numbers;
    say(check, world, client, KIND_SUBSCRIBE, QUESTION_SUBSCRIBE, reader->asked,
        &subscription_schema, &fields, (struct span){0});
}

/* ---- hearing ---------------------------------------------------------------------------------*/

static void answered(struct check_texts *check, const struct world *world, uint32_t client,
                     const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation / QUESTIONS;
    struct topic_result result;
    if ((uint32_t)message->correlation % QUESTIONS == QUESTION_SUBSCRIBE) {
        if (number == check->readers[client].asked)
            check->readers[client].asked = 0;
    } else if (message->kind == KIND_TOPIC && number > 0 && number <= check->changes_count &&
               schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK) {
        check->changes[number - 1].is_told = true;
        check->changes[number - 1].told_ns = world->now_ns;
        check->changes[number - 1].code = (enum error)result.code;
        check->changes[number - 1].version =
            (struct topic_version){result.term, result.instance, result.n};
    }
}

/* All readers have the same text at a version, whatever pieces it came in. */
static void compare(struct check_texts *check, struct world *world, uint32_t client, uint32_t path)
{
    const struct reader_text *has = &check->readers[client].texts[path];
    uint64_t hash = topic_path_hash(span_of(has->text, has->bytes));
    for (uint32_t i = check->seen_count; i > 0; i--) {
        const struct text_seen *seen = &check->seen[i - 1];
        if (seen->path != path || topic_version_compare(&seen->version, &has->version) != 0)
            continue;
        if (seen->hash != hash)
            fail_unless_forged(check->faults, world, "texts",
                               "client %u has another text of %s than others at term %" PRIu64
                               " n %" PRIu64 ": %.*s",
                               client, paths[path], has->version.term, has->version.n,
                               (int)has->bytes, has->text);
        return;
    }
    check->seen = enlarged(check->seen, check->seen_count, &check->seen_room, sizeof *check->seen);
    check->seen[check->seen_count++] =
        (struct text_seen){.path = path, .version = has->version, .hash = hash};
}

/* A text that begins with a document has exactly the bytes that were set. */
static void verify_document(struct check_texts *check, struct world *world, uint32_t client)
{
    const struct reader_text *has = &check->readers[client].texts[CHECK_TEXTS_EDITED];
    uint32_t number = 0;
    for (uint32_t i = 0; i < has->bytes && has->text[i] >= '0' && has->text[i] <= '9'; i++)
        number = 10 * number + (uint32_t)(has->text[i] - '0');
    bool is_known = number > 0 && number <= check->changes_count;
    if (is_known && check->changes[number - 1].way == TEXT_GROWS)
        return;
    struct span document = document_of(number);
    if (!is_known || has->bytes < document.bytes ||
        !span_equal(document, span_of(has->text, document.bytes)))
        fail_unless_forged(check->faults, world, "texts",
                           "client %u has a document that change %" PRIu32 " did not set", client,
                           number);
}

/* Returns the value that a delta yields. It is empty if the reader lacks the base, which is only
 * right while it awaits the whole value. */
static struct span apply_delta(struct check_texts *check, struct world *world, uint32_t client,
                               const struct reader_text *has, const struct topic_update *update,
                               struct span delta)
{
    static char value[CHECK_TEXTS_BYTES];
    const struct topic_version base = {update->base_term, update->base_instance, update->base_n};
    struct writer writer;
    writer_init(&writer, value, sizeof value);
    if (topic_version_compare(&base, &has->version) == 0 && has->bytes >= DELTA_VALUE_BYTES_MIN &&
        delta_apply(span_of(has->text, has->bytes), delta, &writer))
        return span_of(value, sizeof value - writer.left);
    if (has->version.term != 0)
        fail_unless_forged(check->faults, world, "texts", "client %u lacks the base of a delta",
                           client);
    return (struct span){0};
}

static uint32_t path_find(struct span path)
{
    uint32_t at = 0;
    while (at < CHECK_TEXTS_PATHS && !span_equal(path, span_text(paths[at])))
        at++;
    return at;
}

static void heard_value(struct check_texts *check, struct world *world, uint32_t client,
                        const struct message *message)
{
    struct text_reader *reader = &check->readers[client];
    struct topic_update update;
    uint32_t path = CHECK_TEXTS_PATHS;
    if (schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK)
        path = path_find(update.path);
    if (path == CHECK_TEXTS_PATHS || update.from + message->body.bytes > CHECK_TEXTS_BYTES ||
        (!reader->takes_pieces && (update.from > 0 || update.grows)) ||
        (!reader->takes_deltas && update.base_term != 0)) {
        fail_unless_forged(check->faults, world, "texts", "client %u hears what it can't read",
                           client);
        return;
    }
    struct reader_text *has = &reader->texts[path];
    const struct topic_version version = {update.term, update.instance, update.n};
    struct span body = message->body;
    if (update.base_term != 0) {
        body = apply_delta(check, world, client, has, &update, body);
        if (body.bytes == 0)
            return;
    }
    world_note(world, "client %u hears of %s: term %" PRIu64 " n %" PRIu64 " from %" PRIu32 " %.*s",
               client, paths[path], update.term, update.n, update.from,
               (int)(body.bytes < NOTED_BYTES_MAX ? body.bytes : NOTED_BYTES_MAX), body.data);
    if (update.from > 0 && topic_version_compare(&version, &has->version) <= 0)
        return;
    if (update.from > has->bytes) {
        /* It has forgotten what it had, and the whole value follows. */
        if (has->version.term != 0)
            fail_unless_forged(check->faults, world, "texts",
                               "client %u lacks what is before a piece of %s", client, paths[path]);
        return;
    }
    memcpy(has->text + update.from, body.data, body.bytes);
    has->bytes = update.from + (uint32_t)body.bytes;
    has->version = version;
    compare(check, world, client, path);
    if (path == CHECK_TEXTS_EDITED && update.from == 0)
        verify_document(check, world, client);
}

static void heard_end(struct check_texts *check, uint32_t client, const struct message *message)
{
    struct unsubscribed ended;
    if (schema_decode(&unsubscribed_schema, message->fields, &ended) == ERROR_OK &&
        path_find(ended.path) < CHECK_TEXTS_PATHS)
        check->readers[client].texts[path_find(ended.path)] = (struct reader_text){.bytes = 0};
}

/* A session that is new, went on elsewhere, or lost something, subscribes anew. */
static void welcomed(struct check_texts *check, uint32_t client, const struct message *message)
{
    const struct sim_client *record = &check->clients->all[client];
    struct text_reader *reader = &check->readers[client];
    struct client_welcome welcome;
    if (record->state == CLIENT_RESUMING &&
        schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK &&
        welcome.recovered && welcome.epoch == record->epoch)
        return;
    reader->must_subscribe = true;
    reader->asked = 0;
    memset(reader->texts, 0, sizeof reader->texts);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_texts *check = state;
    if (sim_clients_matter(message->correlation) == MATTER_TEXTS)
        answered(check, world, client, message);
    else if (client < check->clients->observers)
        return;
    else if (message->kind == KIND_UPDATE)
        heard_value(check, world, client, message);
    else if (message->kind == KIND_UNSUBSCRIBED)
        heard_end(check, client, message);
    else if (message->kind == KIND_WELCOME)
        welcomed(check, client, message);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

uint32_t check_texts_open(const struct check_texts *check, uint32_t client)
{
    uint32_t open = 0;
    for (uint32_t i = 0; i < check->changes_count; i++) {
        const struct text_change *change = &check->changes[i];
        open += !change->is_told && change->client == client &&
                change->visit == check->clients->all[client].visit;
    }
    return open;
}

/* Returns how often the text has the piece. */
static uint32_t occurrences(const struct reader_text *has, uint32_t number)
{
    char piece[PIECE_BYTES];
    uint32_t found = 0;
    size_t bytes = (size_t)snprintf(piece, sizeof piece, "%" PRIu32 ";", number);
    for (uint32_t at = 0; at + bytes <= has->bytes; at++)
        found += (at == 0 || has->text[at - 1] == ';') && memcmp(has->text + at, piece, bytes) == 0;
    return found;
}

static bool is_acknowledged(const struct text_change *change)
{
    return change->is_told && change->code == ERROR_OK;
}

/* Looks for the acknowledged pieces that no later value or removal can have replaced. Returns the
 * number of one that the reader lacks without a waiver, or 0. */
static uint32_t find_lost(const struct check_texts *check, const struct world *world,
                          const struct text_reader *reader, bool counts)
{
    uint64_t replaced_ns[CHECK_TEXTS_PATHS] = {0};
    for (uint32_t i = check->counted; i < check->changes_count; i++) {
        const struct text_change *change = &check->changes[i];
        uint64_t done_ns = is_acknowledged(change) ? change->told_ns : UINT64_MAX;
        if (change->way != TEXT_GROWS && done_ns > replaced_ns[change->path])
            replaced_ns[change->path] = done_ns;
    }
    for (uint32_t i = check->counted; i < check->changes_count; i++) {
        const struct text_change *change = &check->changes[i];
        if (!is_acknowledged(change) || change->sent_ns <= replaced_ns[change->path])
            continue;
        bool is_kept = occurrences(&reader->texts[change->path], i + 1) > 0;
        if (is_kept && !counts)
            continue;
        enum waiver waiver = check->strict != 0 ? WAIVER_NONE
                                                : durability_waiver(world, DURABILITY_VALUE,
                                                                    span_text(paths[change->path]),
                                                                    &change->version);
        if (counts)
            durability_count(world, waiver, is_kept);
        if (!is_kept && waiver == WAIVER_NONE)
            return i + 1;
    }
    return 0;
}

void check_texts_count(struct check_texts *check, const struct world *world)
{
    uint32_t client = check->clients->observers;
    while (client < check->clients->count && !sim_clients_is_present(check->clients, world, client))
        client++;
    if (client < check->clients->count)
        (void)find_lost(check, world, &check->readers[client], true);
    check->counted = check->changes_count;
}

const char *check_texts_lacks(const void *state, const struct world *world)
{
    const struct check_texts *check = state;
    static char line[160];
    for (uint32_t client = check->clients->observers; client < check->clients->count; client++) {
        const struct text_reader *reader = &check->readers[client];
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        if (reader->asked != 0 || reader->must_subscribe) {
            snprintf(line, sizeof line, "client %u has no answer to SUBSCRIBE", client);
            return line;
        }
        uint32_t lost = check->strict == 0 ? find_lost(check, world, reader, false) : 0;
        if (lost != 0) {
            snprintf(line, sizeof line, "client %u lacks the acknowledged piece %" PRIu32, client,
                     lost);
            return line;
        }
        for (uint32_t i = check->strict == 0 ? check->changes_count : check->strict - 1;
             i < check->changes_count; i++) {
            const struct text_change *change = &check->changes[i];
            const struct reader_text *has = &reader->texts[change->path];
            /* A later edit replaces this one. */
            uint32_t found = change->path == CHECK_TEXTS_EDITED
                                 ? topic_version_compare(&has->version, &change->version) >= 0
                                 : occurrences(has, i + 1);
            if (found > 1 || (is_acknowledged(change) && found == 0)) {
                snprintf(line, sizeof line, "client %u has piece %" PRIu32 " of %s %u times",
                         client, i + 1, paths[change->path], found);
                return line;
            }
        }
    }
    return NULL;
}
