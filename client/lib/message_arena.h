/*
 * message_arena.h - memory for messages, which are freed in about the order of their allocation.
 *
 * Calling malloc() and free() for each message takes about as long as encoding it, and scatters the
 * messages of a batch. An arena hands out consecutive pieces of a page instead, and the page is
 * freed with its last piece. One piece that stays keeps its whole page, so only messages that
 * finish together should share an arena: those of one shard.
 *
 * Thread   One at a time, for an arena together with all of its pages.
 */
#ifndef CLIENT_LIB_MESSAGE_ARENA_H
#define CLIENT_LIB_MESSAGE_ARENA_H

#include <stddef.h>

enum { MESSAGE_ARENA_PAGE_SIZE = 16 * 1024 };

struct message_page;

/** A zeroed arena is empty and valid. */
struct message_arena {
    struct message_page *page; /* Counted: the page of the next piece, or NULL. */
    size_t used;               /* The bytes of that page that were handed out. */
};

/** Release the arena's current page. Pieces that are still in use stay valid. */
void message_arena_fini(struct message_arena *arena);

/**
 * Allocate a piece of `size` bytes, aligned for 64-bit numbers.
 *
 * arena    NULL: the piece gets a page of its own, as large pieces always do
 * Owner    The caller, who passes *ret_page to message_arena_release() once
 * Returns  NULL: there is no memory
 */
void *message_arena_take(struct message_arena *arena, size_t size, struct message_page **ret_page);

/** Free one piece of this page. */
void message_arena_release(struct message_page *page);

#endif
