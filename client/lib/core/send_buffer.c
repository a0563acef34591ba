/* send_buffer.c - each block is one frame: an envelope, then messages. A frame ends at
 * CLIENT_FRAME_BYTES_AIM, 256 KiB; a larger message has its own. Frames have a fixed CPU cost: with
 * 128 KiB, values of 1 KiB cost up to a quarter more.
 *
 *     first .. last --flush--> unacked_first .. unacked_last --acknowledge--> freed
 *            ^------------- rewind -------------'
 *
 * A sent block is retained if it has numbered messages. libzmq may still be reading it, so it is
 * never modified.
 *
 * A request or response joins the previous message in a pack (proto/pack.h) if only its value
 * or path differs and its number is the next. They are joined when queued, because joining at flush
 * time would write everything twice. The pieces of a stream share a message in the same way. No
 * message is delayed for that. */
#include "client/lib/core/send_buffer.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "proto/field_cache.h"
#include "proto/kind.h"
#include "proto/pack.h"
#include "proto/request.h"
#include "proto/response_stream.h"

enum {
    BLOCK_CAPACITY_FIRST = 512,
    COPIED_BYTES_MAX = 4096, /* up to here a copy costs less than a block for libzmq to free */
    /* Prefetch distance. libzmq's thread used the memory last, often on another core, so each small
     * request would otherwise take a cache miss. */
    AHEAD_BYTES = 768,
    /* A node acknowledges every 256 KiB, so that much and one frame may stay unacknowledged. */
    UNACKED_FREE_BYTES = 256 * 1024 + CLIENT_FRAME_BYTES_AIM,
};

static_assert((int)FIELD_CACHE_BYTES_MAX <= (int)PACK_FIELDS_BYTES_MAX,
              "encoded fields fit into a pack");

/* The last message of a block, if another one may join it. */
struct send_tail {
    uint8_t kind; /* its own, or that of the messages in the pack; 0: none may join */
    bool is_pack, has_paths;
    size_t at, fields_bytes, body_bytes;
    uint64_t number; /* of the last in it */
};

struct send_block {
    struct send_block *next;
    size_t used, capacity;
    uint32_t numbered;     /* how many of its messages have a number */
    size_t response_bytes; /* of its responses, about */
    struct send_tail tail;
    bool has_paths;        /* it may have a pack with paths */
    bool is_secret;        /* it has credentials, and is wiped before it is freed */
    atomic_int references; /* the buffer, and libzmq while it sends */
    uint8_t bytes[];
};

void send_buffer_init(struct send_buffer *buffer, size_t bytes_max)
{
    *buffer = (struct send_buffer){
        .bytes_max = bytes_max,
        .capacity_hint = BLOCK_CAPACITY_FIRST,
        .message_bytes_max = CLIENT_MESSAGE_BYTES_MAX,
    };
}

static void block_wipe(struct send_block *block)
{
    if (block->is_secret)
        explicit_bzero(block->bytes, block->used);
}

static void block_drop(struct send_block *block)
{
    if (atomic_fetch_sub(&block->references, 1) > 1)
        return;
    block_wipe(block);
    free(block);
}

static void waiting_drop(struct send_buffer *buffer)
{
    while (buffer->first != NULL) {
        struct send_block *block = buffer->first;
        buffer->first = block->next;
        block_drop(block);
    }
    buffer->last = NULL;
    buffer->bytes = 0;
}

static void unacked_pop(struct send_buffer *buffer)
{
    struct send_block *block = buffer->unacked_first;
    buffer->unacked_first = block->next;
    if (buffer->unacked_first == NULL)
        buffer->unacked_last = NULL;
    buffer->unacked_bytes -= block->used - ENVELOPE_CLIENT_BYTES;
    buffer->unacked_seq += block->numbered;
    block_drop(block);
}

static void unacked_drop(struct send_buffer *buffer)
{
    while (buffer->unacked_first != NULL)
        unacked_pop(buffer);
}

void send_buffer_clear(struct send_buffer *buffer)
{
    waiting_drop(buffer);
    unacked_drop(buffer);
}

void send_buffer_retain_unacked(struct send_buffer *buffer, bool retains_unacked)
{
    unacked_drop(buffer);
    buffer->retains_unacked = retains_unacked;
    buffer->unacked_seq = 0;
}

void send_buffer_acknowledge(struct send_buffer *buffer, uint64_t received)
{
    while (buffer->unacked_first != NULL &&
           buffer->unacked_seq + buffer->unacked_first->numbered <= received)
        unacked_pop(buffer);
}

static size_t sum_responses(const struct send_block *block)
{
    size_t bytes = 0;
    for (; block != NULL; block = block->next)
        bytes += block->response_bytes;
    return bytes;
}

bool send_buffer_has_responses(const struct send_buffer *buffer, bool counts_unacked)
{
    return sum_responses(buffer->first) > 0 ||
           (counts_unacked && sum_responses(buffer->unacked_first) > 0);
}

static bool has_unanswered_emits(const struct send_block *block)
{
    for (; block != nullptr; block = block->next) {
        struct reader reader;
        struct message message;
        enum error error;
        reader_init(&reader, span_of(block->bytes, block->used));
        (void)reader_span(&reader, ENVELOPE_CLIENT_BYTES);
        while (message_next(&reader, &message, &error)) {
            if (message.kind == KIND_EMIT && message.correlation == SEND_BUFFER_UNANSWERED)
                return true;
        }
    }
    return false;
}

bool send_buffer_has_unanswered_emits(const struct send_buffer *buffer, bool counts_unsent)
{
    return has_unanswered_emits(buffer->unacked_first) ||
           (counts_unsent && has_unanswered_emits(buffer->first));
}

bool send_buffer_has_space(const struct send_buffer *buffer, size_t bytes)
{
    size_t unacked =
        buffer->unacked_bytes > UNACKED_FREE_BYTES ? buffer->unacked_bytes - UNACKED_FREE_BYTES : 0;
    if (bytes > buffer->bytes_max)
        return false;
    size_t used = buffer->bytes + unacked, limit = buffer->bytes_max - bytes;
    return used <= limit ||
           used - limit <= sum_responses(buffer->first) +
                               (unacked > 0 ? sum_responses(buffer->unacked_first) : 0);
}

static void start_frame(struct send_block *block)
{
    struct writer writer;
    writer_init(&writer, block->bytes, block->capacity);
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    envelope_encode(&envelope, &writer);
    block->used = ENVELOPE_CLIENT_BYTES;
    block->numbered = 0;
    block->response_bytes = 0;
    block->tail = (struct send_tail){.kind = 0};
    block->has_paths = block->is_secret = false;
    block->next = NULL;
    atomic_init(&block->references, 1);
}

static struct send_block *block_add(struct send_buffer *buffer, size_t bytes)
{
    size_t capacity = buffer->capacity_hint;
    while (capacity < ENVELOPE_CLIENT_BYTES + bytes)
        capacity *= 2;
    struct send_block *block = malloc(sizeof *block + capacity);
    if (block == NULL)
        return NULL;
    block->capacity = capacity;
    start_frame(block);
    if (buffer->last == NULL)
        buffer->first = block;
    else
        buffer->last->next = block;
    buffer->last = block;
    return block;
}

/* Makes the last block large enough. It may move: only the block before it points to it. */
static struct send_block *block_grow(struct send_buffer *buffer, size_t bytes)
{
    struct send_block *block = buffer->last;
    size_t capacity = block->capacity;
    while (capacity < block->used + bytes)
        capacity *= 2;
    struct send_block **link = &buffer->first;
    while (*link != block)
        link = &(*link)->next;
    block = realloc(block, sizeof *block + capacity);
    if (block == NULL)
        return NULL;
    block->capacity = capacity;
    *link = block;
    buffer->last = block;
    return block;
}

/* Returns a block with space for `bytes`; NULL without memory. A block with credentials is never
 * extended, because realloc could leave a copy of them behind. */
static struct send_block *block_for(struct send_buffer *buffer, size_t bytes)
{
    struct send_block *block = buffer->last;
    if (block == NULL || block->is_secret)
        return block_add(buffer, bytes);
    if (block->used > ENVELOPE_CLIENT_BYTES && block->used + bytes > CLIENT_FRAME_BYTES_AIM)
        return block_add(buffer, bytes);
    if (block->capacity - block->used < bytes)
        return block_grow(buffer, bytes);
    return block;
}

/* Counts a message that was written to the end of the block. */
static void block_commit(struct send_buffer *buffer, struct send_block *block, uint8_t kind,
                         size_t bytes)
{
    block->used += bytes;
    if (kind == KIND_RESPONSE || kind == KIND_RESPONSES || kind == KIND_STREAM_DATA)
        block->response_bytes += bytes;
    block->tail.kind = 0;
    block->numbered += kind_is_numbered(kind);
    block->is_secret = block->is_secret || kind_is_secret(kind);
    buffer->bytes += bytes;
}

/* Returns the flags of a kind. A node that does not know a kind answers it if the sender waits. */
static uint8_t flags_of(uint8_t kind, uint64_t correlation)
{
    bool wants_answer = kind == KIND_HELLO || kind == KIND_REQUEST || kind == KIND_COMMAND ||
                        kind == KIND_REGISTER || kind == KIND_UNREGISTER || kind == KIND_KEEP ||
                        (kind == KIND_EMIT && correlation != SEND_BUFFER_UNANSWERED);
    return wants_answer ? MESSAGE_WANTS_ANSWER : 0;
}

/* Returns the kind of a pack of such messages; 0 if they make none. */
static uint8_t pack_kind(uint8_t kind)
{
    if (kind == KIND_REQUEST)
        return KIND_REQUESTS;
    return kind == KIND_RESPONSE ? KIND_RESPONSES : 0;
}

static struct span tail_fields(const struct send_block *block)
{
    return span_of(block->bytes + block->tail.at + MESSAGE_HEADER_BYTES, block->tail.fields_bytes);
}

/* Returns whether a message may join the last one of the last block. Sets *path if the pack must
 * then have paths. A pack to one path stays as it is, because the node forwards it without a
 * copy. */
static bool can_join(const struct send_buffer *buffer, struct span fields, uint8_t kind,
                     uint64_t correlation, size_t body_bytes, struct span *path)
{
    const struct send_block *block = buffer->last;
    const struct send_tail *tail = &block->tail;
    struct span others, first_path, first_others;
    if (tail->kind != kind || !pack_may_follow(tail->number, correlation) ||
        tail->body_bytes + body_bytes > PACK_BYTES_AIM)
        return false;
    if (!tail->has_paths && span_equal(fields, tail_fields(block)))
        return true;
    return kind == KIND_REQUEST && buffer->mixes_paths && tail->is_pack == tail->has_paths &&
           pack_split_fields(fields, path, &others) &&
           pack_split_fields(tail_fields(block), &first_path, &first_others) &&
           span_equal(others, first_others);
}

static void length_write(uint8_t *at, size_t bytes)
{
    struct writer writer;
    writer_init(&writer, at, PACK_LENGTH_BYTES);
    writer_u32(&writer, (uint32_t)bytes);
}

/* Turns the last message into a pack. */
static void pack_begin(struct send_block *block, bool has_paths)
{
    struct send_tail *tail = &block->tail;
    struct span path = {}, others;
    has_paths = has_paths && pack_split_fields(tail_fields(block), &path, &others);
    size_t added = PACK_LENGTH_BYTES + (has_paths ? PACK_LENGTH_BYTES + path.bytes : 0);
    uint8_t *value = block->bytes + block->used - tail->body_bytes;
    struct writer writer;
    memmove(value + added, value, tail->body_bytes);
    writer_init(&writer, value, added);
    if (has_paths) {
        pack_write(&writer, path);
        block->bytes[tail->at + MESSAGE_FLAGS_AT] |= MESSAGE_HAS_PATHS;
        block->has_paths = tail->has_paths = true;
    }
    writer_u32(&writer, (uint32_t)tail->body_bytes);
    block->bytes[tail->at] = pack_kind(tail->kind);
    block->used += added;
    tail->body_bytes += added;
    tail->is_pack = true;
}

/* Adds a message to the last one. Returns false if they cannot be joined. */
static bool put_joined(struct send_buffer *buffer, struct span fields, uint8_t kind,
                       uint64_t correlation, struct span body)
{
    struct send_block *block = buffer->last;
    struct span path = {};
    if (block == NULL || !can_join(buffer, fields, kind, correlation, body.bytes, &path))
        return false;
    size_t before = block->used, bytes = 2 * PACK_LENGTH_BYTES + body.bytes;
    if (path.bytes > 0) /* its own path, and at most as much for the first one */
        bytes += 2 * PACK_LENGTH_BYTES + path.bytes + block->tail.fields_bytes;
    if (before + bytes > CLIENT_FRAME_BYTES_AIM ||
        before + bytes - block->tail.at > buffer->message_bytes_max)
        return false;
    if (block->capacity - before < bytes && (block = block_grow(buffer, bytes)) == NULL)
        return false;
    struct send_tail *tail = &block->tail;
    if (!tail->is_pack)
        pack_begin(block, path.bytes > 0);
    if (path.bytes > 0) {
        length_write(block->bytes + block->used, path.bytes);
        memcpy(block->bytes + block->used + PACK_LENGTH_BYTES, path.data, path.bytes);
        block->used += PACK_LENGTH_BYTES + path.bytes;
        tail->body_bytes += PACK_LENGTH_BYTES + path.bytes;
    }
    length_write(block->bytes + block->used, body.bytes);
    if (body.bytes > 0)
        memcpy(block->bytes + block->used + PACK_LENGTH_BYTES, body.data, body.bytes);
    if (block->capacity - block->used > AHEAD_BYTES)
        __builtin_prefetch(block->bytes + block->used + AHEAD_BYTES, 1);
    block->used += PACK_LENGTH_BYTES + body.bytes;
    tail->body_bytes += PACK_LENGTH_BYTES + body.bytes;
    tail->number = correlation;
    length_write(block->bytes + tail->at + MESSAGE_BODY_BYTES_AT, tail->body_bytes);
    buffer->bytes += block->used - before;
    if (kind == KIND_RESPONSE)
        block->response_bytes += block->used - before;
    return true;
}

/* Does send_buffer_put for encoded fields, as most requests and responses have. */
static bool put_encoded(struct send_buffer *buffer, struct span fields, uint8_t kind,
                        uint64_t correlation, struct span body)
{
    size_t bytes = MESSAGE_HEADER_BYTES + fields.bytes + body.bytes;
    if (put_joined(buffer, fields, kind, correlation, body))
        return true;
    struct send_block *block = block_for(buffer, bytes);
    if (block == NULL)
        return false;
    struct writer writer;
    writer_init(&writer, block->bytes + block->used, bytes);
    message_forward(kind, flags_of(kind, correlation), correlation, fields, body.bytes, &writer);
    writer_span(&writer, body);
    if (writer.is_bad)
        return false;
    block_commit(buffer, block, kind, bytes);
    block->tail = (struct send_tail){
        .kind = buffer->makes_packs && pack_kind(kind) != 0 ? kind : 0,
        .at = block->used - bytes,
        .fields_bytes = fields.bytes,
        .body_bytes = body.bytes,
        .number = correlation,
    };
    return true;
}

bool send_buffer_put(struct send_buffer *buffer, const struct schema *schema, const void *fields,
                     uint8_t kind, uint64_t correlation, struct span body)
{
    if (schema == &encoded_schema) {
        const struct span *encoded = fields;
        return put_encoded(buffer, *encoded, kind, correlation, body);
    }
    size_t bytes = message_measure(schema, fields) + body.bytes;
    struct send_block *block = block_for(buffer, bytes);
    if (block == NULL)
        return false;
    struct writer writer;
    writer_init(&writer, block->bytes + block->used, bytes);
    message_encode(schema, fields, kind, flags_of(kind, correlation), correlation, body.bytes,
                   &writer);
    writer_span(&writer, body);
    if (writer.is_bad)
        return false;
    block_commit(buffer, block, kind, bytes);
    return true;
}

static_assert((int)STREAM_LENGTH_BYTES == (int)PACK_LENGTH_BYTES, "length_write serves both");

bool send_buffer_put_piece(struct send_buffer *buffer, const struct stream_data *fields,
                           uint64_t correlation, struct span piece)
{
    size_t body_bytes = STREAM_LENGTH_BYTES + piece.bytes;
    size_t bytes = message_measure(&stream_data_schema, fields) + body_bytes;
    struct send_block *block = block_for(buffer, bytes);
    if (block == nullptr)
        return false;
    struct writer writer;
    writer_init(&writer, block->bytes + block->used, bytes);
    message_encode(&stream_data_schema, fields, KIND_STREAM_DATA, 0, correlation, body_bytes,
                   &writer);
    writer_u32(&writer, (uint32_t)piece.bytes);
    writer_span(&writer, piece);
    if (writer.is_bad)
        return false;
    block_commit(buffer, block, KIND_STREAM_DATA, bytes);
    block->tail = (struct send_tail){
        .kind = KIND_STREAM_DATA,
        .at = block->used - bytes,
        .body_bytes = body_bytes,
        .number = correlation,
    };
    return true;
}

bool send_buffer_join_piece(struct send_buffer *buffer, uint64_t correlation, struct span piece)
{
    struct send_block *block = buffer->last;
    if (block == nullptr || block->tail.kind != KIND_STREAM_DATA ||
        block->tail.number != correlation || piece.bytes > STREAM_BATCH_BYTES_MAX)
        return false;
    size_t bytes = STREAM_LENGTH_BYTES + piece.bytes, end = block->used + bytes;
    if (end - block->tail.at > STREAM_BATCH_BYTES_MAX ||
        end - block->tail.at > buffer->message_bytes_max || end > CLIENT_FRAME_BYTES_AIM)
        return false;
    if (end > block->capacity && (block = block_grow(buffer, bytes)) == nullptr)
        return false;
    length_write(block->bytes + block->used, piece.bytes);
    if (piece.bytes > 0)
        memcpy(block->bytes + block->used + STREAM_LENGTH_BYTES, piece.data, piece.bytes);
    block->used = end;
    block->response_bytes += bytes;
    block->tail.body_bytes += bytes;
    length_write(block->bytes + block->tail.at + MESSAGE_BODY_BYTES_AT, block->tail.body_bytes);
    buffer->bytes += bytes;
    return true;
}

/* Releases a block that libzmq has sent. Usually called in a thread of libzmq. */
static void block_release(void *data, void *hint)
{
    (void)data;
    block_drop(hint);
}

/* Moves the first block, which was sent, to the unacknowledged list, or drops it. */
static void block_sent(struct send_buffer *buffer)
{
    struct send_block *block = buffer->first;
    buffer->bytes -= block->used - ENVELOPE_CLIENT_BYTES;
    buffer->first = block->next;
    if (buffer->first == NULL)
        buffer->last = NULL;
    if (!buffer->retains_unacked || block->numbered == 0) {
        block_drop(block);
        return;
    }
    block->next = NULL;
    if (buffer->unacked_last == NULL)
        buffer->unacked_first = block;
    else
        buffer->unacked_last->next = block;
    buffer->unacked_last = block;
    buffer->unacked_bytes += block->used - ENVELOPE_CLIENT_BYTES;
}

/* Hands the first block to libzmq without a copy. If libzmq refuses it, it stays first. */
static bool hand_over(struct send_buffer *buffer, struct transport *transport)
{
    struct send_block *block = buffer->first;
    atomic_fetch_add(&block->references, 1);
    if (!transport_send(transport, span_of(block->bytes, block->used), block_release, block))
        return false;
    buffer->capacity_hint =
        block->capacity > 2 * CLIENT_FRAME_BYTES_AIM ? BLOCK_CAPACITY_FIRST : block->capacity;
    block_sent(buffer);
    return true;
}

/* Sends a copy of the first block, and reuses it if it is the only one and is not retained. */
static bool send_copy(struct send_buffer *buffer, struct transport *transport)
{
    struct send_block *block = buffer->first;
    if (!transport_send(transport, span_of(block->bytes, block->used), NULL, NULL))
        return false;
    buffer->capacity_hint = BLOCK_CAPACITY_FIRST;
    if (block == buffer->last && (!buffer->retains_unacked || block->numbered == 0)) {
        buffer->bytes = 0;
        block_wipe(block);
        start_frame(block);
        return true;
    }
    block_sent(buffer);
    return true;
}

static bool send_first(struct send_buffer *buffer, struct transport *transport)
{
    return buffer->first->used > COPIED_BYTES_MAX ? hand_over(buffer, transport)
                                                  : send_copy(buffer, transport);
}

/* Returns where the message ends that reaches this many bytes of the block, or the last one.
 * *numbered: how many messages with a number are before that. */
static size_t messages_within(const struct send_block *block, size_t bytes, uint32_t *numbered)
{
    struct reader reader;
    struct message message;
    enum error error;
    *numbered = 0;
    reader_init(&reader, span_of(block->bytes, block->used));
    (void)reader_span(&reader, ENVELOPE_CLIENT_BYTES);
    while (block->used - reader.left < bytes && message_next(&reader, &message, &error))
        *numbered += kind_is_numbered(message.kind);
    return block->used - reader.left;
}

/* Moves messages from the first of two blocks to the last one, if that is small: a small frame
 * costs almost as much as a full one. */
static void balance_frames(struct send_buffer *buffer)
{
    struct send_block *before = buffer->first, *last = buffer->last;
    uint32_t numbered;
    if (before->is_secret || last->is_secret || last->used > before->used / 2)
        return;
    size_t kept = messages_within(before, (before->used + last->used) / 2, &numbered);
    size_t moved = before->used - kept, its_own = last->used - ENVELOPE_CLIENT_BYTES;
    if (last->capacity - last->used < moved)
        last = block_grow(buffer, moved);
    if (last == NULL)
        return;
    uint8_t *first = last->bytes + ENVELOPE_CLIENT_BYTES;
    memmove(first + moved, first, its_own);
    memcpy(first, before->bytes + kept, moved);
    last->used += moved;
    last->tail.at += moved;
    last->has_paths |= before->has_paths;
    last->numbered += before->numbered - numbered;
    before->used = kept;
    before->numbered = numbered;
}

static bool keep_all(void *, uint8_t, uint64_t)
{
    return true;
}

/* Takes apart the packs with paths that were made for an earlier node, since this one has not
 * announced them. */
static void unmix_paths(struct send_buffer *buffer)
{
    const struct send_block *block = buffer->first;
    while (block != nullptr && !block->has_paths)
        block = block->next;
    if (block != nullptr)
        send_buffer_filter(buffer, keep_all, nullptr);
}

int send_buffer_flush(struct send_buffer *buffer, struct transport *transport)
{
    int frames = 0;
    if (!buffer->mixes_paths)
        unmix_paths(buffer);
    while (buffer->bytes > 0) {
        if (buffer->first != buffer->last && buffer->first->next == buffer->last)
            balance_frames(buffer); /* only now: earlier, more messages might have followed */
        if (!send_first(buffer, transport))
            break;
        frames++;
    }
    return frames;
}

/* Appends an encoded message: header, fields and body. */
static void put_raw(struct send_buffer *buffer, uint8_t kind, struct span message)
{
    struct send_block *block = block_for(buffer, message.bytes);
    if (block == NULL)
        return;
    struct writer writer;
    writer_init(&writer, block->bytes + block->used, message.bytes);
    writer_span(&writer, message);
    block_commit(buffer, block, kind, message.bytes);
    block->has_paths |=
        kind == KIND_REQUESTS && (message.data[MESSAGE_FLAGS_AT] & MESSAGE_HAS_PATHS) != 0;
}

/* Decides which messages of some blocks stay. */
struct choice {
    bool (*keep)(void *user, uint8_t kind, uint64_t correlation);
    void *user;
    bool opens_packs; /* apply `keep` to each message of a pack */
};

/* Appends the chosen messages of a pack. Returns false if it is no pack. */
static bool put_opened(struct send_buffer *buffer, const struct message *message,
                       struct choice choice)
{
    struct message pack = *message, first;
    if (message->kind != KIND_REQUESTS && message->kind != KIND_RESPONSES)
        return false;
    uint8_t kind = message->kind == KIND_REQUESTS ? KIND_REQUEST : KIND_RESPONSE;
    uint8_t bytes[REQUEST_UNPACKED_FIELDS_BYTES_MAX];
    while (pack_next(&pack, kind, &first)) {
        struct span fields = first.fields;
        if (!choice.keep(choice.user, kind, first.correlation))
            continue;
        if (first.path.bytes > 0) {
            struct writer writer;
            writer_init(&writer, bytes, sizeof bytes);
            request_write_fields(&first, &writer);
            fields = span_of(bytes, sizeof bytes - writer.left);
        }
        (void)put_encoded(buffer, fields, kind, first.correlation, first.body);
    }
    return true;
}

/* Appends the chosen messages of the blocks. */
static void put_chosen(struct send_buffer *buffer, const struct send_block *block,
                       struct choice choice)
{
    for (; block != NULL; block = block->next) {
        struct reader reader;
        struct message message;
        enum error error;
        reader_init(&reader, span_of(block->bytes, block->used));
        (void)reader_span(&reader, ENVELOPE_CLIENT_BYTES);
        struct span rest = reader_rest(&reader);
        while (message_next(&reader, &message, &error)) {
            size_t bytes = rest.bytes - reader_rest(&reader).bytes;
            bool is_opened = choice.opens_packs && put_opened(buffer, &message, choice);
            if (!is_opened && choice.keep(choice.user, message.kind, message.correlation))
                put_raw(buffer, message.kind, span_of(rest.data, bytes));
            rest = reader_rest(&reader);
        }
    }
}

void send_buffer_filter(struct send_buffer *buffer,
                        bool (*keep)(void *user, uint8_t kind, uint64_t correlation), void *user)
{
    struct send_block *before = buffer->first;
    struct send_buffer old = {.first = before};
    buffer->first = buffer->last = NULL;
    buffer->bytes = 0;
    put_chosen(buffer, before, (struct choice){keep, user, true});
    waiting_drop(&old);
}

void send_buffer_copy(struct send_buffer *buffer, const struct send_buffer *from,
                      bool (*keep)(void *user, uint8_t kind, uint64_t correlation), void *user)
{
    put_chosen(buffer, from->unacked_first, (struct choice){keep, user, true});
    put_chosen(buffer, from->first, (struct choice){keep, user, true});
}

void send_buffer_append(struct send_buffer *buffer, struct send_buffer *from)
{
    if (buffer->bytes == 0)
        waiting_drop(buffer); /* an empty block would be a frame without a message */
    if (from->bytes == 0) {
        waiting_drop(from);
        return;
    }
    if (buffer->last == NULL)
        buffer->first = from->first;
    else
        buffer->last->next = from->first;
    buffer->last = from->last;
    buffer->bytes += from->bytes;
    from->first = from->last = NULL;
    from->bytes = 0;
}

/* Keeps the messages with a number, except the next *user ones. */
static bool is_missing(void *user, uint8_t kind, uint64_t correlation)
{
    uint64_t *arrived = user;
    (void)correlation;
    if (!kind_is_numbered(kind))
        return false;
    if (*arrived == 0)
        return true;
    --*arrived;
    return false;
}

void send_buffer_rewind(struct send_buffer *buffer, uint64_t received)
{
    send_buffer_acknowledge(buffer, received);
    uint64_t arrived = received > buffer->unacked_seq ? received - buffer->unacked_seq : 0;
    struct send_buffer unacked = {.first = buffer->unacked_first},
                       waiting = {.first = buffer->first};
    buffer->first = buffer->last = buffer->unacked_first = buffer->unacked_last = NULL;
    buffer->bytes = buffer->unacked_bytes = 0;
    put_chosen(buffer, unacked.first, (struct choice){is_missing, &arrived, false});
    arrived = 0;
    put_chosen(buffer, waiting.first, (struct choice){is_missing, &arrived, false});
    buffer->unacked_seq = received;
    waiting_drop(&unacked);
    waiting_drop(&waiting);
}
