#include "tests/sim/workloads/speech.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/field_cache.h"
#include "proto/pack.h"
#include "tests/sim/simulator/clients.h"

enum { FIELDS_BYTES = 4096, PACK_BYTES = 64 * 1024 };

/* Of one kind, with numbers in a row, and the same fields except for the path of `has_paths`. */
struct speech {
    bool gathers, has_paths;
    uint32_t client, visit;
    uint32_t count; /* messages gathered; 0: none */
    enum kind kind;
    uint64_t first, last, asked;
    size_t fields_bytes, body_bytes;
    uint8_t fields[FIELDS_BYTES], body[PACK_BYTES];
};

struct speech *speech_new(void)
{
    struct speech *speech = calloc(1, sizeof *speech);
    require(speech != NULL);
    return speech;
}

void speech_write(struct writer *writer, struct sim_client *record, const struct saying *saying)
{
    const uint8_t *start = writer->next;
    message_encode(saying->schema, saying->fields, (uint8_t)saying->kind, saying->flags,
                   saying->correlation, saying->body.bytes, writer);
    writer_span(writer, saying->body);
    require(!writer->is_bad);
    if (record->reconnect_ms > 0 && kind_is_numbered(saying->kind))
        unacked_keep(&record->unacked, saying->asked,
                     span_of(start, (size_t)(writer->next - start)));
}

void speech_begin(struct writer *writer, uint8_t *frame)
{
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    writer_init(writer, frame, SPEECH_FRAME_BYTES);
    envelope_encode(&envelope, writer);
}

void speech_send(struct sim_clients *clients, struct world *world, uint32_t client,
                 const struct writer *writer, const uint8_t *frame, uint64_t number)
{
    require(!writer->is_bad);
    clients->all[client].said_ns = world->now_ns;
    clients_send(world, client, frame, SPEECH_FRAME_BYTES - writer->left, number);
}

static void say_now(struct sim_clients *clients, struct world *world, uint32_t client,
                    const struct saying *saying)
{
    static uint8_t frame[SPEECH_FRAME_BYTES];
    struct sim_client *record = &clients->all[client];
    bool is_numbered = kind_is_numbered(saying->kind);
    struct writer writer;
    if (record->state == CLIENT_AWAY || (record->state == CLIENT_APART && !is_numbered))
        return;
    speech_begin(&writer, frame);
    speech_write(&writer, record, saying);
    if (record->state == CLIENT_APART || (record->state == CLIENT_RESUMING && is_numbered))
        return; /* said when it is back */
    speech_send(clients, world, client, &writer, frame, saying->asked);
    for (uint32_t i = 0; i < clients->watchers_count && record->state == CLIENT_OPEN; i++)
        if (is_numbered && clients->watchers[i].on_said != NULL)
            clients->watchers[i].on_said(clients->watchers[i].state, world, client);
}

/* ---- packs -----------------------------------------------------------------------------------*/

/* Says what was gathered; a single message as what it is. */
static void gathered_say(struct sim_clients *clients, struct world *world)
{
    struct speech *speech = clients->speech;
    struct span fields = span_of(speech->fields, speech->fields_bytes);
    struct saying saying = {
        .kind = speech->kind == KIND_REQUEST ? KIND_REQUESTS : KIND_RESPONSES,
        .flags = speech->has_paths ? MESSAGE_HAS_PATHS : 0,
        .correlation = speech->first,
        .schema = &encoded_schema,
        .fields = &fields,
        .body = span_of(speech->body, speech->body_bytes),
        .asked = speech->asked,
    };
    uint32_t count = speech->count;
    speech->count = 0;
    if (count == 0 || clients->all[speech->client].visit != speech->visit)
        return;
    if (count == 1 && !speech->has_paths) {
        saying.kind = speech->kind;
        saying.body =
            span_of(speech->body + PACK_LENGTH_BYTES, speech->body_bytes - PACK_LENGTH_BYTES);
    }
    if (speech->asked != 0)
        saying.asked |= (uint64_t)(count - 1) << 48;
    say_now(clients, world, speech->client, &saying);
}

static bool has_same_fields(const struct speech *speech, struct span fields)
{
    struct span first = span_of(speech->fields, speech->fields_bytes), path;
    if (speech->has_paths)
        require(pack_split_fields(first, &path, &first) &&
                pack_split_fields(fields, &path, &fields));
    return span_equal(fields, first);
}

static bool joins(const struct speech *speech, const struct saying *saying, struct span fields)
{
    return speech->count > 0 && speech->kind == saying->kind &&
           fields.bytes <= PACK_FIELDS_BYTES_MAX &&
           pack_may_follow(speech->last, saying->correlation) &&
           (speech->asked != 0) == (saying->asked != 0) && has_same_fields(speech, fields) &&
           speech->body_bytes + (speech->has_paths ? fields.bytes + PACK_LENGTH_BYTES : 0) +
                   PACK_LENGTH_BYTES + saying->body.bytes <=
               PACK_BYTES;
}

static void gather(struct sim_clients *clients, struct world *world, const struct saying *saying)
{
    struct speech *speech = clients->speech;
    uint8_t fields[FIELDS_BYTES];
    struct writer writer;
    writer_init(&writer, fields, sizeof fields);
    schema_encode(saying->schema, saying->fields, &writer);
    struct span encoded = span_of(fields, sizeof fields - writer.left);
    require(!writer.is_bad);
    if (!joins(speech, saying, encoded)) {
        gathered_say(clients, world);
        speech->visit = clients->all[speech->client].visit;
        speech->kind = saying->kind;
        speech->has_paths = world->mixes_paths && saying->kind == KIND_REQUEST &&
                            encoded.bytes <= PACK_FIELDS_BYTES_MAX;
        speech->first = saying->correlation;
        speech->asked = saying->asked;
        speech->fields_bytes = encoded.bytes;
        speech->body_bytes = 0;
        memcpy(speech->fields, fields, encoded.bytes);
    }
    writer_init(&writer, speech->body + speech->body_bytes, PACK_BYTES - speech->body_bytes);
    if (speech->has_paths) {
        struct span path, others;
        require(pack_split_fields(encoded, &path, &others));
        pack_write(&writer, path);
    }
    pack_write(&writer, saying->body);
    require(!writer.is_bad);
    speech->body_bytes = PACK_BYTES - writer.left;
    speech->last = saying->correlation;
    speech->count++;
}

void speech_gather(struct sim_clients *clients, uint32_t client)
{
    require(!clients->speech->gathers);
    clients->speech->gathers = clients->all[client].takes_packs;
    clients->speech->client = client;
}

void speech_end(struct sim_clients *clients, struct world *world)
{
    clients->speech->gathers = false;
    gathered_say(clients, world);
}

void speech_say(struct sim_clients *clients, struct world *world, uint32_t client,
                const struct saying *saying)
{
    if (clients->all[client].is_frozen && !kind_is_numbered(saying->kind))
        return;
    struct speech *speech = clients->speech;
    bool is_joinable = saying->kind == KIND_REQUEST || saying->kind == KIND_RESPONSE;
    if (speech->gathers && speech->client == client && is_joinable) {
        gather(clients, world, saying);
        return;
    }
    if (speech->gathers && speech->client == client)
        gathered_say(clients, world); /* it was said before this */
    say_now(clients, world, client, saying);
}
