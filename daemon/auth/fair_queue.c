#include "daemon/auth/fair_queue.h"

#include "daemon/auth/address_limits.h"

struct list *fair_queue_group(struct fair_queue *queue, const union socket_address *address)
{
    return &queue->groups[address_limits_key(address) % FAIR_QUEUE_GROUPS];
}

void fair_queue_append(struct fair_queue *queue, struct fair_queue_node *node,
                       const union socket_address *address)
{
    node->queue = queue;
    node->group = fair_queue_group(queue, address);
    list_append(&queue->all, &node->in_all);
    list_append(node->group, &node->in_group);
}

void fair_queue_remove(struct fair_queue_node *node)
{
    if (node->queue == NULL)
        return;
    list_remove(&node->queue->all, &node->in_all);
    list_remove(node->group, &node->in_group);
    node->queue = NULL;
}

const struct list *fair_queue_largest(const struct fair_queue *queue)
{
    const struct list *largest =
        CONTAINER_OF(queue->all.first, struct fair_queue_node, in_all)->group;
    for (size_t i = 0; i < FAIR_QUEUE_GROUPS; i++) {
        if (queue->groups[i].count > largest->count)
            largest = &queue->groups[i];
    }
    return largest;
}
