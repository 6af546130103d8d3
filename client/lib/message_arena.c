#include "client/lib/message_arena.h"

#include <stdint.h>
#include <stdlib.h>

#include "storage/base/attrs.h"
#include "storage/base/check.h"

/* Larger pieces would leave too much of a page unused. */
enum { SHARED_SIZE_MAX = MESSAGE_ARENA_PAGE_SIZE / 16 };

enum { AHEAD = 512 }; /* How many bytes ahead a page is prefetched. */

struct message_page {
    size_t references; /* Its pieces in use, plus 1 while it is the current page of an arena. */
    _Alignas(uint64_t) char bytes[];
};

static struct message_page *page_new(size_t size)
{
    struct message_page *page =
        size <= SIZE_MAX - sizeof *page ? malloc(sizeof *page + size) : NULL;

    if (page)
        page->references = 1;
    return page;
}

void message_arena_release(struct message_page *page)
{
    DCHECK(page->references > 0);
    if (--page->references == 0)
        free(page);
}

void message_arena_fini(struct message_arena *arena)
{
    if (arena->page)
        message_arena_release(arena->page);
    *arena = (struct message_arena){0};
}

void *message_arena_take(struct message_arena *arena, size_t size, struct message_page **ret_page)
{
    struct message_page *page;

    if (!arena || size > SHARED_SIZE_MAX) {
        if (!(page = page_new(size)))
            return NULL;
        *ret_page = page;
        return page->bytes;
    }
    size = (size + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t);
    if (!arena->page || size > MESSAGE_ARENA_PAGE_SIZE - arena->used) {
        if (!(page = page_new(MESSAGE_ARENA_PAGE_SIZE)))
            return NULL;
        message_arena_fini(arena);
        arena->page = page;
    }
    page = arena->page;
    /* The memory of a page was last used by an earlier one, and has left the cache since. */
    for (size_t at = arena->used + AHEAD; at < arena->used + AHEAD + size; at += CACHE_LINE)
        __builtin_prefetch((const void *)((uintptr_t)page->bytes + at), 1);
    page->references++;
    arena->used += size;
    *ret_page = page;
    return page->bytes + arena->used - size;
}
