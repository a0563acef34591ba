/* list.h - intrusive doubly linked list. Lists and nodes are valid and empty when zeroed.
 * Memory: nodes are embedded in their items; the list allocates nothing. */
#ifndef WEFT_COMMON_LIST_H
#define WEFT_COMMON_LIST_H

#include <stddef.h>

/* Returns the struct that embeds the member at `pointer`. */
#define CONTAINER_OF(pointer, type, member)                                                        \
    ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

struct list_node {
    struct list_node *next, *previous;
};

struct list {
    struct list_node *first, *last;
    unsigned count;
};

static inline void *list_item_at(struct list_node *node, size_t offset)
{
    return node == NULL ? NULL : (char *)node - offset;
}

/* Like CONTAINER_OF, but returns NULL for NULL, so that it accepts `first` and `next`. */
#define LIST_ITEM(node, type, member) ((type *)list_item_at(node, offsetof(type, member)))

/* Returns whether the node is in the list. It must not be in any other list. */
static inline bool list_has(const struct list *list, const struct list_node *node)
{
    return node->previous != NULL || list->first == node;
}

/* Inserts the node after `previous`, or at the front if that is NULL. */
static inline void list_insert_after(struct list *list, struct list_node *previous,
                                     struct list_node *node)
{
    struct list_node **link = previous != NULL ? &previous->next : &list->first;
    *node = (struct list_node){.next = *link, .previous = previous};
    *(node->next != NULL ? &node->next->previous : &list->last) = node;
    *link = node;
    list->count++;
}

static inline void list_append(struct list *list, struct list_node *node)
{
    list_insert_after(list, list->last, node);
}

static inline void list_prepend(struct list *list, struct list_node *node)
{
    list_insert_after(list, NULL, node);
}

/* Removes the node if it is in the list. */
static inline void list_remove(struct list *list, struct list_node *node)
{
    if (list->first == node)
        list->first = node->next;
    else if (node->previous != NULL)
        node->previous->next = node->next;
    else
        return;
    if (node->next != NULL)
        node->next->previous = node->previous;
    else
        list->last = node->previous;
    *node = (struct list_node){0};
    list->count--;
}

#endif
