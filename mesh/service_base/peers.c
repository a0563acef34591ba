/* peers.c - slots with a free list, and an index by instance. */
#include "mesh/service_base/peers.h"

bool peers_init(struct peers *peers, struct context *context)
{
    uint32_t capacity = context->config->gossip.members_max + 1;
    *peers = (struct peers){
        .context = context,
        .slots = memory_new(&context->memory, MEMORY_TABLES, capacity * sizeof(struct node)),
        .capacity = capacity,
        .first_free = NODE_NONE,
    };
    hashmap_init_trusted(&peers->by_instance, &context->memory, MEMORY_TABLES,
                         random_u64(&context->random));
    return peers->slots != NULL &&
           peers_joined(peers, context->instance, span_text(context->config->name),
                        span_text(context->config->zone));
}

void peers_clear(struct peers *peers)
{
    if (peers->context == NULL)
        return;
    hashmap_clear(&peers->by_instance);
    memory_free(&peers->context->memory, MEMORY_TABLES, peers->slots,
                peers->capacity * sizeof(struct node));
    *peers = (struct peers){0};
}

static struct node *alloc_slot(struct peers *peers)
{
    uint32_t slot = peers->first_free;
    if (slot == NODE_NONE && peers->used == peers->capacity)
        return NULL;
    if (slot == NODE_NONE)
        slot = peers->used++;
    else
        peers->first_free = peers->slots[slot].next_free;
    peers->slots[slot].slot = slot;
    return &peers->slots[slot];
}

static void free_slot(struct peers *peers, struct node *node)
{
    node->instance = 0;
    node->next_free = peers->first_free;
    peers->first_free = node->slot;
}

static uint8_t copy_name(char text[NAME_BYTES_MAX], struct span from)
{
    size_t bytes = from.bytes < NAME_BYTES_MAX ? from.bytes : NAME_BYTES_MAX;
    if (bytes > 0)
        memcpy(text, from.data, bytes);
    return (uint8_t)bytes;
}

bool peers_joined(struct peers *peers, uint64_t instance, struct span name, struct span zone)
{
    struct node *node = peers_find(peers, instance);
    if (node == NULL) {
        node = alloc_slot(peers);
        if (node == NULL)
            return false;
        if (!hashmap_put(&peers->by_instance, hashmap_key_of_number(instance), node->slot)) {
            free_slot(peers, node);
            return false;
        }
        node->instance = instance;
        node->joined_ns = peers->context->now_ns;
        node->is_retired = false;
        node->copies = (struct copy_window){0};
        peers->count++;
    }
    struct span own_zone = span_text(peers->context->config->zone);
    node->is_in_zone = own_zone.bytes > 0 && span_equal(zone, own_zone);
    node->is_suspected = false;
    node->refused_ns = node->returned_ns = 0;
    node->name_bytes = copy_name(node->name, name);
    node->zone_bytes = copy_name(node->zone, zone);
    return true;
}

void peers_set_address(struct node *node, struct span address)
{
    size_t bytes = address.bytes < sizeof node->gossip_address ? address.bytes : 0;
    if (bytes > 0)
        memcpy(node->gossip_address, address.data, bytes);
    node->gossip_address[bytes] = '\0';
}

void peers_gone(struct peers *peers, uint64_t instance)
{
    struct node *node = peers_find(peers, instance);
    if (node == NULL)
        return;
    hashmap_remove(&peers->by_instance, hashmap_key_of_number(instance));
    free_slot(peers, node);
    peers->departures++;
    peers->count--;
}

struct node *peers_find(const struct peers *peers, uint64_t instance)
{
    uint32_t slot = hashmap_get(&peers->by_instance, hashmap_key_of_number(instance));
    return slot == HASHMAP_NONE ? NULL : &peers->slots[slot];
}

struct node *peers_named(const struct peers *peers, struct span name)
{
    struct node *node = NULL;
    while ((node = peers_next(peers, node)) != NULL) {
        if (span_equal(peers_name(node), name))
            return node;
    }
    return NULL;
}

struct node *peers_next(const struct peers *peers, const struct node *after)
{
    for (uint32_t slot = after == NULL ? 0 : after->slot + 1; slot < peers->used; slot++) {
        if (peers->slots[slot].instance != 0)
            return &peers->slots[slot];
    }
    return NULL;
}

struct link *peers_link(const struct peers *peers, const struct node *node)
{
    struct link *link = links_of_instance(peers->context->links, node->instance);
    return link == NULL || !link->forward_open ? NULL : link;
}

struct send_queue *peers_queue(const struct peers *peers, const struct node *node)
{
    struct link *link = peers_link(peers, node);
    return link == NULL ? NULL : &link->forward;
}

bool peers_send(const struct peers *peers, const struct node *node, const struct outgoing *message)
{
    return node != NULL && links_send(peers->context->links, node->instance, message);
}

struct span peers_name(const struct node *node)
{
    return span_of(node->name, node->name_bytes);
}

struct span peers_zone(const struct node *node)
{
    return span_of(node->zone, node->zone_bytes);
}

struct node *peers_sender(struct peers *peers, uint64_t instance)
{
    /* All messages of a frame have one sender. A free slot has no instance. */
    if (peers->last_sender == NULL || instance == 0 || peers->last_sender->instance != instance)
        peers->last_sender = peers_find(peers, instance);
    return peers->last_sender;
}

bool peers_shares_zone(const struct peers *peers, const struct node *node)
{
    return span_equal(peers_zone(node), span_text(peers->context->config->zone));
}
