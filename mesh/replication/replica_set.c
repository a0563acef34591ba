/* replica_set.c - the hash over all heads is the sum of their hashes, so it is independent of
 * order. */
#include "mesh/replication/replica_set.h"

#include "mesh/base/slots.h"
#include "mesh/replication/replica.h"
#include "proto/hash.h"
#include "proto/kind.h"

static uint64_t hash_head(struct log_head head)
{
    return hash_mix(hash_mix(head.writer) ^ head.have);
}

static void send_heads(struct log *log, uint64_t peer, uint64_t hash, struct span body)
{
    struct log_heads fields = {.stream = (uint8_t)log->stream, .hash = hash};
    struct outgoing message = {
        .kind = KIND_LOG_HEADS, .schema = &log_heads_schema, .fields = &fields, .body = body};
    log_send(log, peer, &message);
}

bool replica_set_heads_encode(struct log *log, const struct log_head *heads, uint32_t count,
                              struct span *encoded)
{
    require(count <= HEADS_MAX);
    size_t capacity = (size_t)count * LOG_HEAD_BYTES_MAX;
    struct writer writer;
    uint8_t *body = arena_new_writer(&log->context->scratch, capacity, &writer);
    if (body == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++)
        schema_group_encode(&log_head_schema, &heads[i], &writer);
    require(!writer.is_bad);
    *encoded = span_of(body, capacity - writer.left);
    return true;
}

void replica_set_heads_send_collected(struct log *log, uint64_t peer, uint64_t correlation,
                                      const struct log_collected *fields,
                                      const struct log_head *heads, uint32_t count)
{
    struct outgoing message = {.kind = KIND_LOG_COLLECTED,
                               .correlation = correlation,
                               .schema = &log_collected_schema,
                               .fields = fields};
    if (replica_set_heads_encode(log, heads, count, &message.body)) /* otherwise the peer retries */
        log_send(log, peer, &message);
}

bool replica_set_heads_next(struct span *body, struct log_head *head, enum error *error)
{
    return schema_group_next(&log_head_schema, body, head, error);
}

bool replica_set_heads_are_valid(struct span body)
{
    struct log_head head;
    enum error error;
    uint32_t count = 0;
    while (replica_set_heads_next(&body, &head, &error))
        count++;
    return error == ERROR_OK && count <= HEADS_MAX;
}

void replica_set_init(struct replica_set *replicas, struct log *log, uint64_t salt)
{
    struct memory *memory = &log->context->memory;
    *replicas = (struct replica_set){.log = log};
    slots_init(&replicas->slots, memory);
    hashmap_init(&replicas->by_writer, memory, MEMORY_DIRECTORY, salt);
}

void replica_set_clear(struct replica_set *replicas)
{
    require(replicas->slots.count == 0);
    slots_clear(&replicas->slots);
    hashmap_clear(&replicas->by_writer);
}

static struct hashmap_key key_of(uint64_t writer)
{
    return (struct hashmap_key){.high = writer};
}

bool replica_set_add(struct replica_set *replicas, struct replica *replica, uint64_t writer)
{
    uint32_t number;
    if (!slots_add(&replicas->slots, replica, &number))
        return false;
    if (!hashmap_put(&replicas->by_writer, key_of(writer), number)) {
        slots_remove(&replicas->slots, number);
        return false;
    }
    replica_init(replica, replicas->log, writer);
    replica->number = number;
    return true;
}

void replica_set_remove(struct replica_set *replicas, struct replica *replica)
{
    replica_unfollow(replica, replicas->log);
    hashmap_remove(&replicas->by_writer, key_of(replica->writer));
    slots_remove(&replicas->slots, replica->number);
}

/* Returns the replica with the number in a deadline's slot; NULL: none. */
static struct replica *replica_set_at(const struct replica_set *replicas, uint32_t number)
{
    return slots_get(&replicas->slots, number);
}

struct replica *replica_set_find(const struct replica_set *replicas, uint64_t writer)
{
    uint32_t number = hashmap_get(&replicas->by_writer, key_of(writer));
    return number == HASHMAP_NONE ? NULL : replica_set_at(replicas, number);
}

struct replica *replica_set_next(const struct replica_set *replicas, uint32_t *number)
{
    return slots_next(&replicas->slots, number);
}

void replica_set_peer_lost(const struct replica_set *replicas, uint64_t peer)
{
    struct replica *replica;
    uint32_t number = 0;
    while ((replica = replica_set_next(replicas, &number)) != NULL)
        replica_peer_lost(replica, replicas->log, peer);
}

bool replica_set_are_synced(const struct replica_set *replicas)
{
    const struct replica *replica;
    uint32_t number = 0;
    while ((replica = replica_set_next(replicas, &number)) != NULL) {
        if (replica->state != REPLICA_UNFOLLOWED && !replica->is_complete)
            return false;
    }
    return true;
}

uint64_t replica_set_lag(const struct replica_set *replicas)
{
    const struct replica *replica;
    uint32_t number = 0;
    uint64_t entries = 0;
    while ((replica = replica_set_next(replicas, &number)) != NULL) {
        if (replica->state != REPLICA_UNFOLLOWED)
            entries += replica->known_head - replica->have;
    }
    return entries;
}

void replica_set_add_progress(const struct replica_set *replicas, struct mesh_sync_stats *stats)
{
    const struct log *log = replicas->log;
    const struct replica *replica;
    uint64_t now_ns = log->context->now_ns;
    stats->received_bytes += log->received.total;
    stats->receive_rate += rate_per_second(&log->received, now_ns);
    for (uint32_t number = 0; (replica = replica_set_next(replicas, &number)) != NULL;) {
        uint64_t reported = replica_write_rate(replica, log);
        if (replica->state == REPLICA_CURRENT && now_ns - replica->write_rate_ns > 11000 * MS_NS)
            reported = 0; /* pushes carry no rate, and a joiner on trial asks more often */
        stats->write_rate += reported > 0 ? reported : rate_per_second(&replica->pushed, now_ns);
        stats->is_active |= replica->state != REPLICA_UNFOLLOWED &&
                            replica->have < replica->known_head &&
                            now_ns - replica->behind_ns >= 1000 * MS_NS;
    }
}

static struct log_head own_head(const struct replica_set *replicas)
{
    return (struct log_head){.writer = replicas->log->context->instance,
                             .have = log_head(replicas->log)};
}

static struct log_head head_of(const struct replica *replica)
{
    return (struct log_head){.writer = replica->writer, .have = replica->have};
}

static uint64_t hash_all(const struct replica_set *replicas)
{
    uint64_t hash = hash_head(own_head(replicas));
    const struct replica *replica;
    uint32_t number = 0;
    while ((replica = replica_set_next(replicas, &number)) != NULL) {
        if (replica->state != REPLICA_UNFOLLOWED)
            hash += hash_head(head_of(replica));
    }
    return hash;
}

uint32_t replica_set_heads(const struct replica_set *replicas, bool with_dead,
                           struct log_head **heads)
{
    uint32_t all = replicas->slots.count + 1;
    uint32_t limit = all < HEADS_MAX ? all : HEADS_MAX;
    *heads = arena_new(&replicas->log->context->scratch, limit * sizeof(struct log_head));
    if (*heads == NULL)
        return 0;
    uint32_t filled = 0;
    (*heads)[filled++] = own_head(replicas);
    const struct replica *replica;
    uint32_t number = 0;
    while (filled < limit && (replica = replica_set_next(replicas, &number)) != NULL) {
        if (replica->state != REPLICA_UNFOLLOWED || with_dead)
            (*heads)[filled++] = head_of(replica);
    }
    return filled;
}

static void heads_answer(const struct replica_set *replicas, uint64_t peer, uint64_t hash)
{
    struct log_head *heads;
    if (!log_can_respond(replicas->log, peer))
        return;
    uint32_t count = replica_set_heads(replicas, false, &heads);
    struct span body;
    if (count > 0 && replica_set_heads_encode(replicas->log, heads, count, &body))
        send_heads(replicas->log, peer, hash, body);
}

/* Returns whether some writer's new entries may show only in a comparison. */
static bool has_unreachable_writer(const struct replica_set *replicas)
{
    const struct replica *replica;
    for (uint32_t number = 0; (replica = replica_set_next(replicas, &number)) != NULL;) {
        if (replica->state != REPLICA_UNFOLLOWED && !replica->writer_can_reply)
            return true;
    }
    return false;
}

void replica_set_compare(const struct replica_set *replicas)
{
    uint64_t hash = hash_all(replicas);
    log_schedule_compare(replicas->log);
    bool is_due = log_should_compare(replicas->log, hash) || has_unreachable_writer(replicas);
    uint64_t peer = is_due ? log_any_peer(replicas->log, 0) : 0;
    if (peer != 0)
        send_heads(replicas->log, peer, hash, (struct span){0});
}

enum error replica_set_heads_received(const struct replica_set *replicas, uint64_t peer,
                                      const struct message *message)
{
    struct log_heads fields;
    if (schema_decode(&log_heads_schema, message->fields, &fields) != ERROR_OK ||
        fields.stream != replicas->log->stream)
        return ERROR_INVALID_MESSAGE;
    if (message->body.bytes == 0) {
        uint64_t hash = hash_all(replicas);
        if (hash != fields.hash)
            heads_answer(replicas, peer, hash);
        return ERROR_OK;
    }
    struct log_head head;
    struct span body = message->body;
    enum error error;
    while (replica_set_heads_next(&body, &head, &error)) {
        struct replica *replica = replica_set_find(replicas, head.writer);
        if (replica != NULL)
            replica_witnessed(replica, replicas->log, peer, head.have);
    }
    return error == ERROR_OK ? ERROR_OK : ERROR_INVALID_MESSAGE;
}

enum pull_verdict replica_set_pull_received(const struct replica_set *replicas, uint64_t peer,
                                            const struct message *message, struct log_pull *pull,
                                            struct replica **replica)
{
    struct log *log = replicas->log;
    if (schema_decode(&log_pull_schema, message->fields, pull) != ERROR_OK ||
        pull->stream != log->stream || message->correlation == 0)
        return PULL_REFUSED;
    bool is_own = pull->writer == log->context->instance;
    *replica = is_own ? NULL : replica_set_find(replicas, pull->writer);
    if (!is_own && *replica == NULL) {
        log_respond_head(log, peer, message->correlation, pull->writer, 0);
        return PULL_DONE;
    }
    const struct ring *ring = is_own ? &log->ring : (*replica)->recent;
    if (ring != NULL)
        return log_serve_pull(log, ring, peer, message->correlation, pull) ? PULL_DONE : PULL_CHUNK;
    if (pull->have < (*replica)->have)
        return PULL_CHUNK;
    log_respond_head(log, peer, message->correlation, pull->writer, (*replica)->have);
    return PULL_DONE;
}
