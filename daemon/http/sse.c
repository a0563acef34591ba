#include "daemon/http/sse.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "common/base64.h"
#include "daemon/base/clock.h"
#include "daemon/http/api_emit.h"
#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"
#include "proto/path.h"
#include "proto/selector.h"

#define SSE_HEARTBEAT_NS (UINT64_C(15) * CLOCK_S_NS)

enum {
    ID_VARIANT = sodium_base64_VARIANT_URLSAFE_NO_PADDING,
    GROUPS_BYTES = SSE_ID_BYTES_MAX / 2, /* of an id's cursors */
    RETRY_MS_MIN = 1000,                 /* with jitter, to spread reconnects after a node stops */
    RETRY_JITTER_MS = 4000,
    IDLE_CAPACITY_MAX = 16 * 1024, /* of a buffer after a large event */
};

/* ---- ids ---- */

struct sse_cursor {
    uint64_t term, instance, n, number;
    size_t path_bytes;
    bool is_revoked; /* the core has forgotten it, and replays messages if access returns */
    char path[];
};

/* The id before the first message. With an empty id, a browser would send none. */
static const char id_of_none[] = "0";

static struct span path_of(const struct sse_cursor *cursor)
{
    return span_of((const uint8_t *)cursor->path, cursor->path_bytes);
}

/* Returns the index of a path's cursor; cursors_count if there is none. */
static unsigned find_cursor(const struct sse_stream *stream, struct span path)
{
    unsigned at = 0;
    while (at < stream->cursors_count && !span_equal(path_of(stream->cursors[at]), path))
        at++;
    return at;
}

/* Returns a path's cursor if access to it was revoked; otherwise NULL. */
static const struct sse_cursor *find_revoked_cursor(const struct sse_stream *stream,
                                                    struct span path)
{
    unsigned at = find_cursor(stream, path);
    return at < stream->cursors_count && stream->cursors[at]->is_revoked ? stream->cursors[at]
                                                                         : NULL;
}

static bool is_cursor_before(const struct sse_cursor *cursor, struct topic_version version)
{
    const struct topic_version own = {
        .term = cursor->term, .instance = cursor->instance, .n = cursor->n};
    return topic_version_compare(&own, &version) < 0;
}

/* Removes a path's cursor and returns it; NULL: there is none. */
static struct sse_cursor *remove_cursor(struct sse_stream *stream, struct span path)
{
    unsigned at = find_cursor(stream, path);
    if (at == stream->cursors_count)
        return NULL;
    struct sse_cursor *cursor = stream->cursors[at];
    for (stream->cursors_count--; at < stream->cursors_count; at++)
        stream->cursors[at] = stream->cursors[at + 1];
    return cursor;
}

/* Records a path's last message, evicting the least recently updated cursor. Without memory the
 * path is omitted, and its retained messages are repeated after a reconnect. */
static void update_cursor(struct sse_stream *stream, const struct topic_place *last)
{
    struct sse_cursor *cursor = remove_cursor(stream, last->path);
    if (last->term == 0) { /* the node knows of no message */
        free(cursor);
        return;
    }
    if (stream->cursors_count == SSE_CURSORS_MAX)
        free(remove_cursor(stream, path_of(stream->cursors[0])));
    if (cursor == NULL && (cursor = malloc(sizeof(*cursor) + last->path.bytes)) == NULL)
        return;
    *cursor = (struct sse_cursor){last->term,   last->instance,   last->n,
                                  last->number, last->path.bytes, false};
    memcpy(cursor->path, last->path.data, last->path.bytes);
    stream->cursors[stream->cursors_count++] = cursor;
}

static struct topic_place cursor_at(const struct sse_stream *stream, unsigned at)
{
    const struct sse_cursor *known = stream->cursors[at];
    return (struct topic_place){.path = path_of(known),
                                .term = known->term,
                                .instance = known->instance,
                                .n = known->n,
                                .number = known->number};
}

/* Encodes the newest cursors that fit, oldest first. */
static struct span encode_cursors(const struct sse_stream *stream, uint8_t groups[GROUPS_BYTES])
{
    struct writer writer;
    unsigned first = stream->cursors_count;
    for (size_t bytes = 0; first > 0; first--) {
        const struct topic_place cursor = cursor_at(stream, first - 1);
        bytes += 4 + schema_measure(&topic_place_schema, &cursor);
        if (bytes > GROUPS_BYTES)
            break;
    }
    writer_init(&writer, groups, GROUPS_BYTES);
    for (unsigned i = first; i < stream->cursors_count; i++) {
        const struct topic_place cursor = cursor_at(stream, i);
        schema_group_encode(&topic_place_schema, &cursor, &writer);
    }
    return span_of(groups, GROUPS_BYTES - writer.left);
}

/* Adds the id: the cursors in base64. */
static void add_id(struct sse_stream *stream)
{
    uint8_t memory[GROUPS_BYTES];
    char text[sodium_base64_ENCODED_LEN(sizeof memory, ID_VARIANT)];
    struct span groups = encode_cursors(stream, memory);
    sodium_bin2base64(text, sizeof text, groups.data, groups.bytes, ID_VARIANT);
    bytebuf_printf(&stream->out, "id: %s\n", groups.bytes == 0 ? id_of_none : text);
}

/* Restores the cursors from an id. Returns false if it is malformed. */
static bool read_id(struct sse_stream *stream, struct span id)
{
    uint8_t groups[GROUPS_BYTES];
    size_t bytes = 0;
    struct topic_place cursor;
    enum error error = ERROR_OK;
    if (span_equal(id, span_text(id_of_none)))
        return true;
    if (base64_decode(groups, sizeof groups, (const char *)id.data, id.bytes, NULL, &bytes, NULL,
                      ID_VARIANT) != 0)
        return false;
    struct span rest = span_of(groups, bytes);
    while (schema_group_next(&topic_place_schema, &rest, &cursor, &error)) {
        struct span named = cursor.path;
        if (path_parse(named, &cursor.path) != ERROR_OK)
            return false;
        update_cursor(stream, &cursor);
    }
    return error == ERROR_OK;
}

/* ---- events ---- */

static void empty_buffer(struct bytebuf *buffer)
{
    if (buffer->capacity > IDLE_CAPACITY_MAX)
        bytebuf_clear(buffer);
    bytebuf_reset(buffer);
}

static void add_retry(struct sse_stream *stream)
{
    bytebuf_printf(&stream->out, "retry: %" PRIu32 "\n\n",
                   RETRY_MS_MIN + randombytes_uniform(RETRY_JITTER_MS));
}

static void render_update(struct bytebuf *out, const struct message *message)
{
    struct topic_update update;
    if (schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK)
        return;
    bytebuf_printf(out, update.from > 0 ? "event: added\ndata: " : "data: ");
    size_t from = out->bytes;
    api_routes_add_update(out, &update, message->body);
    json_slice_join_lines(out, from);
    bytebuf_append(out, "\n\n", 2);
}

static void render_emitted(struct bytebuf *out, const struct message *message)
{
    struct emit_delivery emitted;
    if (schema_decode(&emit_delivery_schema, message->fields, &emitted) != ERROR_OK)
        return;
    bytebuf_printf(out, "event: emitted\ndata: ");
    size_t from = out->bytes;
    api_emit_add_delivery(out, &emitted, message->body);
    json_slice_join_lines(out, from);
    bytebuf_append(out, "\n\n", 2);
}

/* Adds a delivery's event. One that other streams receive too is rendered only once. */
static void add_rendered(struct sse_stream *stream, const struct local_delivery *delivery,
                         void (*render)(struct bytebuf *out, const struct message *message))
{
    if (delivery->payload_id == 0) {
        render(&stream->out, &delivery->message);
        return;
    }
    struct sse_rendered *entry = &stream->cache->entries[delivery->index % SSE_CACHE_ENTRIES];
    if (entry->payload_id != delivery->payload_id || entry->index != delivery->index) {
        entry->payload_id = delivery->payload_id;
        entry->index = delivery->index;
        empty_buffer(&entry->json);
        render(&entry->json, &delivery->message);
    }
    stream->out.has_failed |= entry->json.has_failed;
    bytebuf_append(&stream->out, entry->json.data, entry->json.bytes);
}

static void add_loss(struct sse_stream *stream, struct span path, uint64_t count, bool is_unknown)
{
    bytebuf_printf(&stream->out, "event: missed\ndata: {\"path\":");
    json_write_text(&stream->out, NULL, path);
    bytebuf_printf(&stream->out, ",\"missed\":%" PRIu64 "%s}\n\n", count,
                   is_unknown ? ",\"isUnknown\":true" : "");
}

static void add_update(struct sse_stream *stream, const struct local_delivery *delivery)
{
    const struct message *message = &delivery->message;
    struct topic_update update;
    if (schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK)
        return;
    if (update.is_late && !stream->late) {
        add_loss(stream, update.path, 1, false);
        return;
    }
    if (update.number > 0 && !update.is_late) {
        const struct sse_cursor *revoked = find_revoked_cursor(stream, update.path);
        const struct topic_version version = {
            .term = update.term, .instance = update.instance, .n = update.n};
        if (revoked != NULL && update.is_snapshot && !is_cursor_before(revoked, version))
            return;
        if (revoked != NULL && update.number > revoked->number + 1)
            add_loss(stream, update.path, update.number - revoked->number - 1, false);
        update_cursor(stream, &(struct topic_place){.path = update.path,
                                                    .term = update.term,
                                                    .instance = update.instance,
                                                    .n = update.n,
                                                    .number = update.number});
        add_id(stream);
    }
    add_rendered(stream, delivery, render_update);
}

static void add_gone(struct sse_stream *stream, const struct message *message)
{
    struct unsubscribed decoded;
    if (schema_decode(&unsubscribed_schema, message->fields, &decoded) != ERROR_OK ||
        decoded.path.bytes == 0)
        return;
    unsigned at = find_cursor(stream, decoded.path);
    if (at < stream->cursors_count && decoded.reason == UNSUBSCRIBED_AUTHORIZATION)
        stream->cursors[at]->is_revoked = true;
    else
        free(remove_cursor(stream, decoded.path));
    add_id(stream);
    bytebuf_printf(&stream->out, "event: gone\ndata: {\"path\":");
    json_write_text(&stream->out, NULL, decoded.path);
    bytebuf_printf(&stream->out, ",\"reason\":\"%s\"}\n\n",
                   topic_unsubscribed_name(decoded.reason));
}

static void add_missed(struct sse_stream *stream, const struct message *message)
{
    struct topic_missed decoded;
    if (schema_decode(&topic_missed_schema, message->fields, &decoded) != ERROR_OK)
        return;
    if (decoded.term == 0 && decoded.count > 0 && !decoded.is_unknown) { /* emitted messages */
        add_loss(stream, decoded.path, decoded.count, false);
        return;
    }
    const struct sse_cursor *revoked =
        decoded.term == 0 ? NULL : find_revoked_cursor(stream, decoded.path);
    const struct topic_version version = {
        .term = decoded.term, .instance = decoded.instance, .n = decoded.n};
    if (revoked != NULL && !is_cursor_before(revoked, version))
        return;
    if (revoked != NULL && decoded.number > revoked->number && !decoded.is_unknown)
        decoded.count = decoded.number - revoked->number; /* the core did not count from there */
    update_cursor(stream, &(struct topic_place){.path = decoded.path,
                                                .term = decoded.term,
                                                .instance = decoded.instance,
                                                .n = decoded.n,
                                                .number = decoded.number});
    if (decoded.count == 0) /* the next id has it; that of `ready` at the latest */
        return;
    add_id(stream);
    add_loss(stream, decoded.path, decoded.count, decoded.is_unknown);
}

static void add_users(struct sse_stream *stream, const struct message *message)
{
    struct event event;
    if (schema_decode(&event_schema, message->fields, &event) == ERROR_OK)
        sse_presence_on_event(&stream->users, &stream->out, &event, message->body);
}

/* ---- the session ---- */

/* Subscribes with the client's cursors. A path that matches several selectors is named only once,
 * or its messages would be delivered twice. */
static void subscribe(struct sse_stream *stream, unsigned number)
{
    const struct span *selectors = stream->selectors.list;
    const struct subscription subscription = {
        .selector = selectors[number],
        .wants_end = number + 1 == stream->selectors.count, /* of all of them */
        .last = stream->last,
        .late = stream->late,
        .amendments = stream->amendments};
    uint8_t groups[GROUPS_BYTES]; /* they came in an id */
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    for (unsigned i = 0; i < stream->cursors_count; i++) {
        const struct topic_place cursor = cursor_at(stream, i);
        unsigned first = 0;
        while (first <= number && !selector_matches(selectors[first], cursor.path))
            first++;
        if (first == number)
            schema_group_encode(&topic_place_schema, &cursor, &writer);
    }
    (void)local_session_send(stream->session, KIND_SUBSCRIBE, &subscription_schema, &subscription,
                             span_of(groups, sizeof groups - writer.left));
}

/* Adds emitted messages. Values and their recovery remain with the ordinary subscription. */
static void subscribe_emitted(struct sse_stream *stream, struct span selector)
{
    const struct subscription subscription = {
        .selector = selector, .emitted = true, .replay = TOPIC_REPLAY_NEVER};
    stream->unanswered++;
    (void)local_session_send(stream->session, KIND_SUBSCRIBE, &subscription_schema, &subscription,
                             (struct span){0});
}

static void on_opened(void *user, const struct message *welcome)
{
    struct sse_stream *stream = user;
    (void)welcome;
    const struct listen listen = {.what = LISTEN_ROOM, .room = stream->room};
    stream->unanswered = stream->selectors.count + (stream->room.bytes > 0);
    if (stream->room.bytes > 0)
        (void)local_session_send(stream->session, KIND_LISTEN, &listen_schema, &listen,
                                 (struct span){0});
    for (unsigned i = 0; i < stream->selectors.count; i++)
        subscribe(stream, i);
    for (unsigned i = 0; stream->emitted && i < stream->selectors.count; i++)
        subscribe_emitted(stream, stream->selectors.list[i]);
}

void sse_fail(struct sse_stream *stream, const struct api_error *error)
{
    if (stream->session != NULL)
        local_session_close(stream->session);
    stream->session = NULL;
    stream->is_over = true;
    if (!stream->is_open) {
        stream->status = error->status;
        bytebuf_reset(&stream->out); /* other selectors may have added events */
        api_routes_add_error(&stream->out, error);
        bytebuf_append(&stream->out, "\n", 1);
    }
    stream->output(stream);
}

static void on_ended(void *user, enum error code, struct span errmsg)
{
    struct api_error error = api_routes_error(code, errmsg);
    if (code == ERROR_ACCESS_DENIED) /* of the login; a subscription is denied with KIND_ERROR */
        error.status = 401;
    sse_fail(user, &error);
}

static void on_message(void *user, const struct local_delivery *delivery)
{
    struct sse_stream *stream = user;
    const struct message *message = &delivery->message;
    struct api_error error;
    local_session_acknowledge(stream->session, delivery->sequence);
    switch (message->kind) {
    case KIND_DONE:
        if (stream->unanswered > 0 && --stream->unanswered == 0) {
            stream->is_open = true;
            add_retry(stream);
        }
        break;
    case KIND_ERROR:
        error = api_routes_error_of(message);
        sse_fail(stream, &error);
        return;
    case KIND_EVENT:
        add_users(stream, message);
        break;
    case KIND_UPDATE:
        add_update(stream, delivery);
        break;
    case KIND_DELIVER:
        add_rendered(stream, delivery, render_emitted);
        break;
    case KIND_SNAPSHOTS_SENT:
        add_id(stream); /* from here on nothing is missed, also before the first message */
        bytebuf_printf(&stream->out, "event: ready\ndata:\n\n");
        break;
    case KIND_UNSUBSCRIBED:
        add_gone(stream, message);
        break;
    case KIND_MISSED:
        add_missed(stream, message);
        break;
    default:
        break;
    }
    if (stream->is_open && delivery->is_last && (stream->out.bytes > 0 || stream->out.has_failed))
        stream->output(stream);
}

static bool is_blocked(void *user)
{
    const struct sse_stream *stream = user;
    return stream->is_open && stream->is_blocked(stream);
}

struct api_error sse_open(struct sse_stream *stream, struct io_context *io,
                          const struct sse_client *client)
{
    static const struct local_session_handler handler = {
        .opened = on_opened, .receive = on_message, .ended = on_ended, .is_blocked = is_blocked};
    struct client_hello hello =
        api_sessions_hello(client->token.bytes > 0 ? client->token : client->cookie, "HTTP events");
    const struct local_session_options options = {.transport = MESH_TRANSPORT_HTTP,
                                                  .address = client->address,
                                                  .hello = &hello,
                                                  .cookie = client->cookie,
                                                  .handler = &handler,
                                                  .user = stream};
    hello.credentials = client->token;
    hello.takes_pieces = stream->takes_pieces;
    sse_written(stream);
    if (client->last_id.bytes > 0 && !read_id(stream, client->last_id))
        return api_routes_error(
            ERROR_INVALID_ARGUMENT,
            span_text("Last-Event-ID must be the last id of an earlier stream"));
    if (client->last_id.bytes > 0) /* all that follows what the id names */
        stream->last = UINT32_MAX;
    /* The id does not cover values, so topics that were removed meanwhile get no `gone`. */
    if (client->last_id.bytes > 0 && stream->selectors.count > 0)
        bytebuf_printf(&stream->out, "event: reset\ndata:\n\n");
    stream->session = local_session_open(io, &options);
    if (stream->session == NULL)
        return api_routes_error(ERROR_OVERLOADED,
                                span_text("the node has no memory for the stream"));
    return api_routes_error(ERROR_OK, (struct span){0});
}

void sse_set_retry_only(struct sse_stream *stream)
{
    bytebuf_reset(&stream->out);
    add_retry(stream);
}

void sse_written(struct sse_stream *stream)
{
    stream->written_ns = clock_now_ns();
    empty_buffer(&stream->out);
}

void sse_resume(struct sse_stream *stream)
{
    if (stream->session != NULL)
        local_session_resume(stream->session);
}

void sse_heartbeat(struct sse_stream *stream, uint64_t now_ns)
{
    if (!stream->is_open || stream->is_over || now_ns < stream->written_ns + SSE_HEARTBEAT_NS)
        return;
    bytebuf_printf(&stream->out, ":\n\n");
    stream->output(stream);
}

void sse_close(struct sse_stream *stream)
{
    if (stream->session != NULL)
        local_session_close(stream->session);
    stream->session = NULL;
    bytebuf_clear(&stream->out);
    sse_presence_clear(&stream->users);
    while (stream->cursors_count > 0)
        free(stream->cursors[--stream->cursors_count]);
}

void sse_clear_cache(struct sse_cache *cache)
{
    for (size_t i = 0; i < SSE_CACHE_ENTRIES; i++)
        bytebuf_clear(&cache->entries[i].json);
}
