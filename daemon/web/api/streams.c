/* streams.c - see streams.h. */
#include "daemon/web/api/streams.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/clock.h"
#include "daemon/web/api/json.h"
#include "mesh/base/path.h"

#define STREAM_SILENCE_NS (UINT64_C(15) * CLOCK_S_NS)

enum {
    ID_VARIANT = sodium_base64_VARIANT_URLSAFE_NO_PADDING,
    GROUPS_BYTES = STREAM_ID_BYTES_MAX / 2, /* of an id's places */
    RETRY_MS_MIN = 1000, /* clients of a node that ends come back over some seconds */
    RETRY_MS_MORE = 4000,
};

/* ---- ids ---- */

/* Of a stream that has had no message. An empty id would tell a browser to send none. */
static const char id_of_none[] = "0";

static struct span path_of(const struct stream_place *place)
{
    return span_of((const uint8_t *)place->path, place->path_bytes);
}

static void place_forget(struct stream *stream, struct span path)
{
    unsigned at = 0;
    while (at < stream->places_count && !span_equal(path_of(&stream->places[at]), path))
        at++;
    if (at == stream->places_count)
        return;
    stream->places_count--;
    memmove(stream->places + at, stream->places + at + 1,
            (stream->places_count - at) * sizeof *stream->places);
}

/* Notes the last message of a path. The path that was quiet for longest makes room. */
static void place_note(struct stream *stream, const struct topic_place *last)
{
    place_forget(stream, last->path);
    if (last->term == 0) /* the node knows of no message */
        return;
    if (stream->places_count == STREAM_PLACES)
        place_forget(stream, path_of(&stream->places[0]));
    struct stream_place *place = &stream->places[stream->places_count++];
    place->term = last->term;
    place->instance = last->instance;
    place->n = last->n;
    place->number = last->number;
    place->path_bytes = (uint16_t)last->path.bytes;
    memcpy(place->path, last->path.data, last->path.bytes);
}

static struct topic_place place_at(const struct stream *stream, unsigned at)
{
    const struct stream_place *known = &stream->places[at];
    return (struct topic_place){.path = path_of(known),
                                .term = known->term,
                                .instance = known->instance,
                                .n = known->n,
                                .number = known->number};
}

/* Encodes the newest places that fit, the oldest of them first. */
static struct span places_encode(const struct stream *stream, uint8_t groups[GROUPS_BYTES])
{
    struct writer writer;
    unsigned first = stream->places_count;
    for (size_t bytes = 0; first > 0; first--) {
        const struct topic_place place = place_at(stream, first - 1);
        bytes += 4 + schema_measure(&topic_place_schema, &place);
        if (bytes > GROUPS_BYTES)
            break;
    }
    writer_init(&writer, groups, GROUPS_BYTES);
    for (unsigned i = first; i < stream->places_count; i++) {
        const struct topic_place place = place_at(stream, i);
        group_encode(&topic_place_schema, &place, &writer);
    }
    return span_of(groups, GROUPS_BYTES - writer.left);
}

/* Adds the id: the places in base64. */
static void add_id(struct stream *stream)
{
    uint8_t memory[GROUPS_BYTES];
    char text[sodium_base64_ENCODED_LEN(sizeof memory, ID_VARIANT)];
    struct span groups = places_encode(stream, memory);
    sodium_bin2base64(text, sizeof text, groups.data, groups.bytes, ID_VARIANT);
    page_add(&stream->out, "id: %s\n", groups.bytes == 0 ? id_of_none : text);
}

/* Takes the places of an id. False: it is none. */
static bool read_id(struct stream *stream, struct span id)
{
    uint8_t groups[GROUPS_BYTES];
    size_t bytes = 0;
    struct topic_place place;
    enum error error = ERROR_OK;
    if (span_equal(id, span_text(id_of_none)))
        return true;
    if (sodium_base642bin(groups, sizeof groups, (const char *)id.data, id.bytes, NULL, &bytes,
                          NULL, ID_VARIANT) != 0)
        return false;
    struct span rest = span_of(groups, bytes);
    while (group_next(&topic_place_schema, &rest, &place, &error)) {
        struct span named = place.path;
        if (path_parse(named, &place.path) != ERROR_OK)
            return false;
        place_note(stream, &place);
    }
    return error == ERROR_OK;
}

/* ---- events ---- */

static void add_update(struct stream *stream, const struct message *message)
{
    struct topic_update update;
    if (schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK)
        return;
    if (update.number > 0) {
        place_note(stream, &(struct topic_place){.path = update.path,
                                                 .term = update.term,
                                                 .instance = update.instance,
                                                 .n = update.n,
                                                 .number = update.number});
        add_id(stream);
    }
    page_add(&stream->out, update.from > 0 ? "event: added\ndata: " : "data: ");
    size_t from = stream->out.bytes;
    calls_add_update(&stream->out, &update, message->body);
    json_join_lines(&stream->out, from);
    page_add(&stream->out, "\n\n");
}

static void add_gone(struct stream *stream, const struct message *message)
{
    struct unsubscribed said;
    if (schema_decode(&unsubscribed_schema, message->fields, &said) != ERROR_OK ||
        said.path.bytes == 0)
        return;
    place_forget(stream, said.path);
    add_id(stream);
    page_add(&stream->out, "event: gone\ndata: {\"path\":");
    json_add_text(&stream->out, said.path);
    page_add(&stream->out, ",\"reason\":\"%s\"}\n\n", topic_unsubscribed_name(said.reason));
}

static void add_missed(struct stream *stream, const struct message *message)
{
    struct topic_missed said;
    if (schema_decode(&topic_missed_schema, message->fields, &said) != ERROR_OK)
        return;
    place_note(stream, &(struct topic_place){.path = said.path,
                                             .term = said.term,
                                             .instance = said.instance,
                                             .n = said.n,
                                             .number = said.number});
    if (said.count == 0) /* the next id has it; that of `ready` at the latest */
        return;
    add_id(stream);
    page_add(&stream->out, "event: missed\ndata: {\"path\":");
    json_add_text(&stream->out, said.path);
    page_add(&stream->out, ",\"missed\":%" PRIu64 "}\n\n", said.count);
}

static void add_users(struct stream *stream, const struct message *message)
{
    struct event event;
    if (schema_decode(&event_schema, message->fields, &event) == ERROR_OK)
        room_events_take(&stream->users, &stream->out, &event, message->body);
}

/* ---- the session ---- */

/* Subscribes, and says up to where the client has the messages of each path. A path that several
 * selectors match is named once: else its messages would come twice. */
static void subscribe(struct stream *stream, unsigned number)
{
    const struct span *selectors = stream->selectors.list;
    const struct subscription subscription = {
        .selector = selectors[number],
        .wants_end = number + 1 == stream->selectors.count, /* of all of them */
        .last = stream->last};
    uint8_t groups[GROUPS_BYTES]; /* they came in an id */
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    for (unsigned i = 0; i < stream->places_count; i++) {
        const struct topic_place place = place_at(stream, i);
        unsigned first = 0;
        while (first <= number && !selector_matches(selectors[first], place.path))
            first++;
        if (first == number)
            group_encode(&topic_place_schema, &place, &writer);
    }
    caller_say(stream->caller, &subscription_schema, &subscription, KIND_SUBSCRIBE,
               span_of(groups, sizeof groups - writer.left));
}

static void opened(void *user)
{
    struct stream *stream = user;
    const struct listen listen = {.what = LISTEN_ROOM, .room = stream->room};
    stream->unanswered = stream->selectors.count + (stream->room.bytes > 0);
    if (stream->room.bytes > 0)
        caller_say(stream->caller, &listen_schema, &listen, KIND_LISTEN, (struct span){0});
    for (unsigned i = 0; i < stream->selectors.count; i++)
        subscribe(stream, i);
}

static void ended(void *user, const struct call_failure *failure)
{
    struct stream *stream = user;
    stream->caller = NULL;
    stream->is_over = true;
    if (!stream->is_open) {
        stream->status = failure->status;
        page_start(&stream->out); /* other selectors may have brought something */
        calls_add_error(&stream->out, failure);
        page_add(&stream->out, "\n");
    }
    stream->wants_out(stream);
}

static void refused(struct stream *stream, const struct message *message)
{
    const struct call_failure failure = calls_judge(message);
    struct caller *caller = stream->caller;
    ended(stream, &failure);
    caller_close(caller);
}

static void take(void *user, const struct message *message)
{
    struct stream *stream = user;
    switch (message->kind) {
    case KIND_DONE:
        if (stream->unanswered == 0 || --stream->unanswered > 0)
            return;
        stream->is_open = true;
        page_add(&stream->out, "retry: %" PRIu32 "\n\n",
                 RETRY_MS_MIN + randombytes_uniform(RETRY_MS_MORE));
        break;
    case KIND_ERROR:
        refused(stream, message);
        return;
    case KIND_EVENT:
        add_users(stream, message);
        break;
    case KIND_UPDATE:
        add_update(stream, message);
        break;
    case KIND_SNAPSHOTS_SENT:
        add_id(stream); /* from here on nothing is missed, also before the first message */
        page_add(&stream->out, "event: ready\ndata:\n\n");
        break;
    case KIND_UNSUBSCRIBED:
        add_gone(stream, message);
        break;
    case KIND_MISSED:
        add_missed(stream, message);
        break;
    default:
        return;
    }
    if (stream->is_open)
        stream->wants_out(stream);
}

static bool is_choked(void *user)
{
    const struct stream *stream = user;
    return stream->is_open && stream->out.bytes > 0;
}

struct call_failure stream_open(struct stream *stream, struct callers *callers, struct span token,
                                const union socket_address *address, struct span id)
{
    static const struct caller_events events = {opened, take, ended, is_choked};
    page_start(&stream->out);
    stream->wrote_ns = clock_now_ns();
    stream->places = calloc(STREAM_PLACES, sizeof *stream->places);
    if (stream->places == NULL)
        return calls_failure(ERROR_OVERLOADED, span_text("the node has no memory for the stream"));
    if (id.bytes > 0 && !read_id(stream, id))
        return calls_failure(ERROR_INVALID_ARGUMENT, span_text(STREAM_ID_IS_NONE));
    if (id.bytes > 0) /* all that follows what the id names */
        stream->last = UINT32_MAX;
    stream->caller = callers_open(callers, token, address, stream->takes_pieces, &events, stream);
    if (stream->caller == NULL)
        return calls_failure(ERROR_OVERLOADED, span_text("too many sessions are open; try again"));
    return calls_failure(ERROR_OK, (struct span){0});
}

void stream_written(struct stream *stream, uint64_t now_ns)
{
    stream->wrote_ns = now_ns;
    page_start(&stream->out);
    if (stream->caller != NULL)
        caller_go_on(stream->caller);
}

void stream_keep(struct stream *stream, uint64_t now_ns)
{
    if (!stream->is_open || stream->out.bytes > 0 || now_ns - stream->wrote_ns < STREAM_SILENCE_NS)
        return;
    page_add(&stream->out, ":\n\n");
    stream->wants_out(stream);
}

void stream_close(struct stream *stream)
{
    if (stream->caller != NULL)
        caller_close(stream->caller);
    stream->caller = NULL;
    page_clear(&stream->out);
    room_events_clear(&stream->users);
    free(stream->places);
}
