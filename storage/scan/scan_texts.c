#include "storage/scan/scan_texts.h"

#include <stdlib.h>

enum { UNSORTED_BYTES = 32 * 1024 }; /* So much may always wait for the next sort. */

void scan_texts_init(struct scan_texts *texts, const struct query_list *page, uint64_t memory_bytes)
{
    *texts = (struct scan_texts){.page = *page, .memory_bytes = memory_bytes};
}

void scan_texts_fini(struct scan_texts *texts)
{
    free(texts->texts);
    block_arena_fini(&texts->arena);
}

static enum err no_memory(const struct scan_texts *texts)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for a list of %u texts", texts->count);
}

static uint64_t memory_of(uint32_t count, uint64_t size)
{
    return size + (uint64_t)count * SCAN_TEXTS_ITEM_BYTES;
}

/* Whether a page with these texts takes no further one. */
static bool is_full(const struct scan_texts *texts, uint32_t count, uint64_t size)
{
    return count > 0 && (count >= texts->page.count || size >= texts->page.bytes ||
                         memory_of(count, size) >= texts->memory_bytes);
}

/* Free the bytes of dropped texts, by moving the others. */
static enum err compact(struct scan_texts *texts)
{
    struct block_arena arena = {0};
    char *buffer = block_arena_take(&arena, (size_t)texts->size + 1);

    if (buffer == NULL)
        return no_memory(texts);
    for (uint32_t i = 0; i < texts->count; i++) {
        texts->texts[i].data = memcpy(buffer, texts->texts[i].data, texts->texts[i].size);
        buffer += texts->texts[i].size;
    }
    block_arena_fini(&texts->arena);
    texts->arena = arena;
    return ERR_OK;
}

enum err scan_texts_settle(struct scan_texts *texts)
{
    uint32_t kept = 0;
    enum err err = ERR_OK;

    if (texts->sorted < texts->count) {
        struct slice *scratch = malloc((texts->count / 2 + 1) * sizeof *scratch);

        if (scratch == NULL)
            return no_memory(texts);
        texts->count = list_text_sort(texts->texts, texts->count, texts->page.descending, scratch);
        free(scratch);
    }
    for (texts->size = 0; kept < texts->count && !is_full(texts, kept, texts->size); kept++)
        texts->size += texts->texts[kept].size;
    texts->cuts += kept < texts->count;
    texts->count = texts->sorted = kept;
    texts->settled_bytes = memory_of(kept, texts->size);
    if (texts->arena.used > texts->settled_bytes + UNSORTED_BYTES)
        err = compact(texts);
    if (texts->cuts > 0)
        texts->last = texts->texts[kept - 1];
    return err;
}

/* Whether a text is known to be there already. If not, expect it at the next position. */
static bool is_recent(struct scan_texts *texts, struct slice text)
{
    uint32_t *at = &texts->recent[key_hash(text.data, text.size) % SCAN_TEXTS_RECENT];

    if (*at < texts->count && slice_equal_short(texts->texts[*at], text))
        return true;
    *at = texts->count;
    return false;
}

enum err scan_texts_add(struct scan_texts *texts, struct slice text)
{
    const struct query_list *page = &texts->page;
    uint32_t count = texts->count;
    bool is_next =
        texts->sorted == count &&
        (count == 0 || list_text_precedes(texts->texts[count - 1], text, page->descending));
    bool overflows = is_next && is_full(texts, count, texts->size);
    char *copy;

    if (page->resumes && (!is_next || count == 0) &&
        !list_text_precedes(page->after, text, page->descending))
        return ERR_OK;
    if (scan_texts_is_beyond(texts, text) || (!is_next && is_recent(texts, text)))
        return ERR_OK;
    copy = block_arena_take(&texts->arena, text.size + 1);
    if (copy == NULL || !ARRAY_GROW(texts->texts, texts->capacity, count, 16))
        return no_memory(texts);
    if (text.size > 0)
        memcpy(copy, text.data, text.size);
    texts->texts[texts->count++] = (struct slice){copy, text.size};
    texts->size += text.size;
    texts->sorted += is_next;
    if (overflows ||
        (!is_next && memory_of(count, texts->size) >= 2 * texts->settled_bytes + UNSORTED_BYTES))
        return scan_texts_settle(texts);
    return ERR_OK;
}
