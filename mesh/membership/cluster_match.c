/* cluster_match.c - a contact is a lineage, an instance, the hash of a seed's address, or the hash
 * of a member's name and address. These 64-bit numbers do not collide, so they share one list. */
#include "mesh/membership/cluster_match.h"

#include "mesh/membership/internal.h"
#include "proto/hash.h"

enum { SEEDS_LISTED_MAX = 32 }; /* leaves three quarters of the list for members */

enum { RANDOM_BITS = 20 }; /* of a lineage, below its time */

/* The lowest two bits of a lineage. A higher origin prevails. */
enum origin { ORIGIN_NONE, ORIGIN_BACKUP, ORIGIN_FOUNDED, ORIGIN_RESTORED, ORIGINS };

static enum origin origin_of(uint64_t lineage)
{
    return (enum origin)(lineage % ORIGINS);
}

/* A lineage begins with the time of its creation, so that a new node's is higher. */
void cluster_match_start(struct membership *membership)
{
    const struct context *context = membership->context;
    struct known_peers *own = &membership->join.peers;
    uint64_t fresh =
        context->wall_ms << RANDOM_BITS | context->instance * ORIGINS % (1 << RANDOM_BITS);
    if (own->is_stored && own->lineage < ORIGINS)
        own->lineage = fresh + (own->lineage == ORIGIN_BACKUP ? ORIGIN_BACKUP : ORIGIN_FOUNDED);
}

/* The oldest lineage prevails, because absent members have that one. Of two restores, the later one
 * has replaced the earlier. */
static bool prevails(uint64_t lineage, uint64_t other)
{
    if (origin_of(lineage) != origin_of(other))
        return origin_of(lineage) > origin_of(other);
    return origin_of(lineage) == ORIGIN_RESTORED ? lineage > other : lineage < other;
}

/* Returns whether most expected nodes serve, and this one knows of no files but restored ones. */
static bool serves_restored_files(const struct membership *membership)
{
    uint32_t expect = membership->context->config->expect;
    return origin_of(membership->join.peers.lineage) == ORIGIN_BACKUP &&
           membership->seed_wait.is_ready && expect > 1 &&
           members_live(&membership->members) > expect / 2;
}

/* A starting node that remembers no peers may have been moved from another cluster, and must not
 * pass that one's lineage on. */
void cluster_match_merge(struct membership *membership, const struct gossip_swim *swim)
{
    struct known_peers *own = &membership->join.peers;
    bool is_newcomer = !membership->seed_wait.is_established && own->count == 0;
    if (swim->is_starting)
        return;
    if (swim->lineage == own->lineage && serves_restored_files(membership))
        own->lineage += ORIGIN_RESTORED - ORIGIN_BACKUP;
    else if (is_newcomer || prevails(swim->lineage, own->lineage))
        own->lineage = swim->lineage;
    cluster_match_start(membership); /* the member may have none */
}

uint64_t cluster_match_data_lineage(const struct membership *membership)
{
    const struct known_peers *own = &membership->join.peers;
    /* Gossip takes a moment to confirm the restore. If it does not, a refused node tries again. */
    if (serves_restored_files(membership))
        return own->lineage + (ORIGIN_RESTORED - ORIGIN_BACKUP);
    bool may_have_data = own->had_lineage || membership->seed_wait.is_ready;
    return may_have_data && origin_of(own->lineage) != ORIGIN_BACKUP ? own->lineage : 0;
}

bool cluster_match_spans_restore(const struct membership *membership, uint64_t lineage)
{
    uint64_t own = cluster_match_data_lineage(membership);
    return own != 0 && lineage != 0 && own != lineage &&
           origin_of(own > lineage ? own : lineage) == ORIGIN_RESTORED;
}

static uint64_t identity_of(const struct descriptor *member)
{
    return hash_mix(envelope_mesh_name_hash(descriptors_name(member))) ^
           envelope_mesh_name_hash(span_text(member->gossip_address));
}

static void add_contact(struct writer *writer, uint64_t contact)
{
    if (writer->left >= sizeof contact)
        writer_u64(writer, contact);
}

/* In the order of their value as evidence, because a long table does not fit. */
enum member_rank { RANK_DIALED, RANK_LIVE, RANK_FORMER };

static void add_members(const struct members *members, struct span address, enum member_rank rank,
                        struct writer *writer)
{
    for (uint32_t slot = members_next(members, MEMBER_NONE);
         slot != MEMBER_NONE && writer->left > 0; slot = members_next(members, slot)) {
        const struct descriptor *member = members_descriptor(members, slot);
        enum member_rank own = members_is_live(members, slot) ? RANK_LIVE : RANK_FORMER;
        if ((span_equal(address, span_text(member->gossip_address)) ? RANK_DIALED : own) != rank)
            continue;
        add_contact(writer, member->instance);
        add_contact(writer, identity_of(member));
    }
}

struct span cluster_match_contacts(const struct membership *membership, struct span address,
                                   uint8_t bytes[CONTACTS_BYTES_MAX])
{
    struct writer writer;
    uint32_t listed = 0;
    writer_init(&writer, bytes, CONTACTS_BYTES_MAX);
    if (membership->join.peers.lineage != 0)
        add_contact(&writer, membership->join.peers.lineage);
    for (uint32_t i = 0; i < MESH_SEEDS_MAX; i++) {
        const struct seed *seed = &membership->seeds.list[i];
        for (uint32_t at = 0; at < seed->others && listed < SEEDS_LISTED_MAX; at++, listed++)
            add_contact(&writer, seed->listed[at]);
    }
    add_members(&membership->members, address, RANK_DIALED, &writer);
    add_members(&membership->members, address, RANK_LIVE, &writer);
    add_members(&membership->members, address, RANK_FORMER, &writer);
    return span_of(bytes, CONTACTS_BYTES_MAX - writer.left);
}

static bool is_seed(const struct membership *membership, uint64_t address)
{
    for (uint32_t i = 0; i < MESH_SEEDS_MAX; i++) {
        const struct seed *seed = &membership->seeds.list[i];
        for (uint32_t at = 0; at < seed->others; at++) {
            if (seed->listed[at] == address)
                return true;
        }
    }
    return false;
}

static bool has_common_contact(const struct membership *membership, struct span contacts)
{
    struct reader reader;
    for (reader_init(&reader, contacts); reader.left >= sizeof(uint64_t);) {
        uint64_t contact = reader_u64(&reader);
        if (members_find(&membership->members, contact) != MEMBER_NONE ||
            is_seed(membership, contact))
            return true;
    }
    return false;
}

static bool has_contact(struct span contacts, uint64_t contact)
{
    struct reader reader;
    for (reader_init(&reader, contacts); reader.left >= sizeof contact;) {
        if (reader_u64(&reader) == contact)
            return true;
    }
    return false;
}

static bool lists_all_members(const struct members *members, struct span contacts)
{
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        if (members_is_live(members, slot) &&
            !has_contact(contacts, identity_of(members_descriptor(members, slot))))
            return false;
    }
    return true;
}

static bool knows_sender(const struct membership *membership, const struct gossip_join *join,
                         const struct member_record *sender)
{
    const struct members *members = &membership->members;
    struct span address = sender->gossip_address;
    uint32_t slot = members_named(members, sender->name);
    bool has_restarted =
        slot != MEMBER_NONE && join->members <= 1 &&
        span_equal(address, span_text(members_descriptor(members, slot)->gossip_address));
    return has_restarted || members_find(members, sender->instance) != MEMBER_NONE ||
           is_seed(membership, envelope_mesh_name_hash(address)) ||
           known_peers_has(&membership->join.peers, address);
}

bool cluster_match_accepts(const struct membership *membership, const struct gossip_join *join,
                           const struct member_record *sender)
{
    if (join->contacts.bytes == 0 || knows_sender(membership, join, sender) ||
        has_common_contact(membership, join->contacts))
        return true;
    /* Host names often derive from addresses, so its name proves nothing about a node whose own
     * seeds may yet lead it into another cluster. */
    if (!membership->seed_wait.is_established)
        return membership->context->config->seeds == 0 && membership->join.peers.count == 0;
    return has_contact(join->contacts, membership->join.peers.lineage) ||
           lists_all_members(&membership->members, join->contacts);
}
