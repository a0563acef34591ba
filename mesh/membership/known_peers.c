/* known_peers.c - departed members are remembered too, because the nodes of a cluster that is shut
 * down leave one after another. */
#include "mesh/membership/known_peers.h"

#include "mesh/base/strbuf.h"

static uint32_t find_address(const struct known_peers *peers, struct span address)
{
    uint32_t at = 0;
    while (at < peers->count && !span_equal(peers->addresses[at], address))
        at++;
    return at;
}

static void add_address(struct known_peers *peers, struct span address)
{
    bool is_valid = address.bytes > 0 && address.bytes < MESH_PEERS_BYTES_MAX / MESH_PEERS_MAX;
    if (is_valid && peers->count < MESH_PEERS_MAX && find_address(peers, address) == peers->count)
        peers->addresses[peers->count++] = address;
}

void known_peers_init(struct known_peers *peers, struct span text)
{
    size_t start = 0;
    *peers = (struct known_peers){.is_stored = true};
    for (size_t end = 0; end < text.bytes; end++) {
        if (text.data[end] != '\n')
            continue;
        add_address(peers, span_of(text.data + start, end - start));
        start = end + 1;
    }
    for (; start < text.bytes; start++)
        peers->lineage = 10 * peers->lineage + (uint8_t)(text.data[start] - '0');
    peers->had_lineage = peers->lineage > 1;
}

bool known_peers_has(const struct known_peers *peers, struct span address)
{
    return find_address(peers, address) < peers->count;
}

void known_peers_remove(struct known_peers *peers, struct span address)
{
    uint32_t at = find_address(peers, address);
    if (at < peers->count)
        peers->addresses[at] = peers->addresses[--peers->count];
}

static void add_members(struct known_peers *peers, const struct members *members, bool are_live)
{
    struct span own = span_text(members_descriptor(members, members->self)->gossip_address);
    for (uint32_t slot = members_next(members, MEMBER_NONE);
         slot != MEMBER_NONE && peers->count < MESH_PEERS_MAX; slot = members_next(members, slot)) {
        struct span address = span_text(members_descriptor(members, slot)->gossip_address);
        if (members_is_live(members, slot) == are_live && !span_equal(address, own))
            add_address(peers, address);
    }
}

size_t known_peers_encode(const struct known_peers *earlier, const struct members *members,
                          char text[MESH_PEERS_BYTES_MAX])
{
    struct known_peers peers = {.count = 0};
    struct strbuf lineage;
    size_t bytes = 0;
    strbuf_start(&lineage, "");
    if (earlier->lineage != 0)
        strbuf_add_number(&lineage, earlier->lineage);
    const struct span last = strbuf_span(&lineage);
    add_members(&peers, members, true);
    add_members(&peers, members, false);
    for (uint32_t i = 0; i < earlier->count; i++)
        add_address(&peers, earlier->addresses[i]);
    for (uint32_t i = 0; i < peers.count; i++) {
        if (bytes + peers.addresses[i].bytes + last.bytes >= MESH_PEERS_BYTES_MAX)
            break;
        memcpy(text + bytes, peers.addresses[i].data, peers.addresses[i].bytes);
        bytes += peers.addresses[i].bytes;
        text[bytes++] = '\n';
    }
    memcpy(text + bytes, last.data, last.bytes);
    return bytes + last.bytes;
}
