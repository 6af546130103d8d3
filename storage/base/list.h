/*
 * list.h - an intrusive, circular, doubly linked list.
 *
 * One structure is both the head of a list and the link that an item embeds. A head needs
 * list_init(), and a zeroed link is in no list. Neither may move while it is linked. All operations
 * take constant time and allocate nothing.
 *
 * Thread  One at a time.
 */
#ifndef STORAGE_BASE_LIST_H
#define STORAGE_BASE_LIST_H

#include <stdbool.h>
#include <stddef.h>

#include "storage/base/check.h"

struct list {
    struct list *next, *previous; /* In a head, these are the first and the last item. */
};

static inline void list_init(struct list *head)
{
    head->next = head->previous = head;
}

static inline bool list_is_empty(const struct list *head)
{
    return head->next == head;
}

static inline bool list_is_linked(const struct list *item)
{
    return item->next != NULL;
}

/** Append an item that is in no list. */
static inline void list_append(struct list *head, struct list *item)
{
    DCHECK(!list_is_linked(item));
    *item = (struct list){head, head->previous};
    head->previous->next = item;
    head->previous = item;
}

/** Remove an item from its list, if it is in one. */
static inline void list_remove(struct list *item)
{
    if (!list_is_linked(item))
        return;
    item->previous->next = item->next;
    item->next->previous = item->previous;
    *item = (struct list){0};
}

/** Remove and return the first item of a list that is not empty. */
static inline struct list *list_pop(struct list *head)
{
    struct list *item = head->next;

    DCHECK(item != head);
    head->next = item->next;
    head->next->previous = head;
    *item = (struct list){0};
    return item;
}

/** Move all items of `from` to the end of `head`. */
static inline void list_splice(struct list *head, struct list *from)
{
    if (list_is_empty(from))
        return;
    from->next->previous = head->previous;
    head->previous->next = from->next;
    from->previous->next = head;
    head->previous = from->previous;
    list_init(from);
}

#endif
