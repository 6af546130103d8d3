#include <criterion/criterion.h>
#include <stdint.h>
#include <string.h>

#include "client/lib/message_arena.h"
#include "tests/support/seed.h"

struct piece {
    unsigned char *bytes;
    size_t size;
    struct message_page *page;
};

/* Returns how many bytes of the piece differ from `fill`. */
static size_t release(struct piece *piece, size_t fill)
{
    size_t wrong = 0;

    for (size_t i = 0; i < piece->size; i++)
        wrong += piece->bytes[i] != fill;
    if (piece->page)
        message_arena_release(piece->page);
    return wrong;
}

Test(message_arena, pieces_keep_their_bytes_until_they_are_released)
{
    uint64_t state = seed_of_run("message_arena");
    struct message_arena arena = {0};
    struct piece pieces[200] = {0};
    size_t wrong = 0;

    for (unsigned round = 0; round < 5000; round++) {
        size_t at = (size_t)seed_below(&state, 200);
        struct piece *piece = &pieces[at];

        wrong += release(piece, at);
        piece->size = 1 + (size_t)seed_below(&state, round % 50 ? 300 : 40000);
        piece->bytes = message_arena_take(round % 7 ? &arena : NULL, piece->size, &piece->page);
        wrong += (uintptr_t)piece->bytes % _Alignof(uint64_t);
        memset(piece->bytes, (int)at, piece->size);
    }
    message_arena_fini(&arena);
    for (size_t at = 0; at < 200; at++)
        wrong += release(&pieces[at], at);
    cr_assert_eq(wrong, 0);
}

Test(message_arena, small_pieces_fill_a_page_before_the_next_is_allocated)
{
    enum { SIZE = 128, PER_PAGE = MESSAGE_ARENA_PAGE_SIZE / SIZE };
    struct message_page *pages[PER_PAGE + 1];
    struct message_arena arena = {0};

    for (unsigned i = 0; i <= PER_PAGE; i++) {
        cr_assert_not_null(message_arena_take(&arena, SIZE, &pages[i]));
        cr_assert_eq(pages[i] == pages[0], i < PER_PAGE);
    }
    for (unsigned i = 0; i <= PER_PAGE; i++)
        message_arena_release(pages[i]);
    message_arena_fini(&arena);
}

Test(message_arena, an_impossible_size_fails)
{
    struct message_arena arena = {0};
    struct message_page *page = NULL;

    cr_assert_null(message_arena_take(&arena, SIZE_MAX, &page));
    cr_assert_null(page);
}
