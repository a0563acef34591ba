/* anti_entropy.c - the exchange:
 *     A: hashes of 64 buckets ------------------> B
 *     A <------- B's members in those that differ, with a request for A's
 *     A: its own members in those --------------> B
 *
 * Equal tables cost 8 bytes in each ping and ACK. A table is sent in parts of 24 KiB at most, so
 * that a frame stays below the channel's limit with all else that is in it. */
#include "mesh/membership/anti_entropy.h"

#include "mesh/membership/internal.h"

enum {
    PART_BYTES_MAX = 24 * 1024,
    DIFFERS_MS = 1000, /* time for gossip to make the tables equal */
    PULL_FROM = 3,
};

void anti_entropy_start(struct membership *membership)
{
    uint64_t every_ns = membership_config(membership)->sync_ms * MS_NS;
    membership_set_periodic(membership, &membership->anti_entropy.deadline, anti_entropy_due,
                            every_ns);
}

static bool is_in(uint64_t mask, uint64_t instance)
{
    return mask == 0 || (mask >> instance % VIEW_BUCKETS & 1) != 0;
}

/* Sends the members of some buckets, in parts. Tombstones go along, because the other side may not
 * know that a member is gone. mask 0: all live members, without tombstones. */
static void table_send(struct membership *membership, uint32_t to, uint64_t mask, bool wants_table)
{
    uint8_t part[PART_BYTES_MAX];
    struct writer writer;
    struct gossip_swim swim = {.bucket_mask = mask, .has_more = true};
    writer_init(&writer, part, sizeof part);
    for (uint32_t slot = members_next(&membership->members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(&membership->members, slot)) {
        bool is_live = members_is_live(&membership->members, slot);
        if (!is_in(mask, members_descriptor(&membership->members, slot)->instance) ||
            (mask == 0 && !is_live))
            continue;
        struct gossip_record record;
        gossip_describe(membership, slot, is_live, &record);
        if (schema_measure(&member_record_schema, &record.record) + sizeof(uint32_t) >
            writer.left) {
            swim.news = span_of(part, sizeof part - writer.left);
            gossip_send_plain(membership, to, KIND_SWIM_SYNC, 0, &swim);
            writer_init(&writer, part, sizeof part);
        }
        schema_group_encode(&member_record_schema, &record.record, &writer);
    }
    swim.news = span_of(part, sizeof part - writer.left);
    swim.has_more = false;
    swim.wants_table = wants_table;
    gossip_send_plain(membership, to, KIND_SWIM_SYNC, 0, &swim);
}

void anti_entropy_send_table(struct membership *membership, uint32_t slot, bool to_mesh)
{
    table_send(membership, slot, to_mesh ? UINT64_MAX : 0, to_mesh);
}

/* Returns the buckets whose hashes differ from the other side's. */
static uint64_t buckets_compare(const struct membership *membership, struct span buckets)
{
    struct reader reader;
    reader_init(&reader, buckets);
    uint64_t mask = 0;
    for (uint32_t i = 0; i < VIEW_BUCKETS; i++) {
        if (reader_u64(&reader) != membership->members.buckets[i])
            mask |= UINT64_C(1) << i;
    }
    return mask;
}

void anti_entropy_received(struct membership *membership, uint32_t slot,
                           const struct gossip_swim *swim)
{
    if (swim->buckets.bytes == VIEW_BUCKETS_BYTES) {
        uint64_t mask = buckets_compare(membership, swim->buckets);
        if (mask != 0)
            table_send(membership, slot, mask, true);
    } else if (!swim->has_more && swim->wants_table) {
        table_send(membership, slot, swim->bucket_mask, false);
    }
}

void anti_entropy_record_hash(struct membership *membership, uint64_t instance, uint64_t view_hash)
{
    struct anti_entropy *state = &membership->anti_entropy;
    bool is_equal = view_hash == membership->members.hash;
    if (is_equal && state->partner == instance) {
        state->partner = 0;
    } else if (!is_equal && state->partner == 0) {
        state->partner = instance;
        state->differs_since_ns = membership->context->now_ns;
    }
}

static void buckets_send(struct membership *membership, uint32_t to)
{
    uint8_t bytes[VIEW_BUCKETS_BYTES];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    for (uint32_t i = 0; i < VIEW_BUCKETS; i++)
        writer_u64(&writer, membership->members.buckets[i]);
    const struct gossip_swim swim = {.buckets = span_of(bytes, sizeof bytes)};
    gossip_send_plain(membership, to, KIND_SWIM_SYNC, 0, &swim);
}

void anti_entropy_pull(struct membership *membership)
{
    for (uint32_t i = 0; i < PULL_FROM; i++) {
        uint32_t slot = members_random(&membership->members, &membership->random);
        if (slot != MEMBER_NONE)
            buckets_send(membership, slot);
    }
}

void anti_entropy_due(struct deadline *due)
{
    struct membership *membership = due->owner;
    struct anti_entropy *state = &membership->anti_entropy;
    anti_entropy_start(membership);
    if (state->partner == 0 ||
        membership->context->now_ns - state->differs_since_ns < DIFFERS_MS * MS_NS)
        return;
    uint32_t slot = members_find(&membership->members, state->partner);
    state->partner = 0;
    if (slot != MEMBER_NONE && members_is_live(&membership->members, slot))
        buckets_send(membership, slot);
}
