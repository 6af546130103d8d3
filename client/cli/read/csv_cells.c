#include "client/cli/read/csv_cells.h"

#include <stdlib.h>

#include "client/cli/read/formula.h"

void csv_cells_fini(struct csv_cells *cells)
{
    bytes_fini(&cells->buffer);
    free(cells->texts);
    free(cells->quoted);
    *cells = (struct csv_cells){0};
}

static bool grow(struct csv_cells *cells)
{
    uint32_t capacity = cells->capacity == 0 ? 64 : 2 * cells->capacity;
    struct slice *texts = realloc(cells->texts, capacity * sizeof *texts);
    bool *quoted;

    if (texts == NULL)
        return false;
    cells->texts = texts;
    quoted = realloc(cells->quoted, capacity * sizeof *quoted);
    if (quoted == NULL)
        return false;
    cells->quoted = quoted;
    cells->capacity = capacity;
    return true;
}

static inline char *skip_blanks(char *at, const char *end)
{
    while (at < end && *at == ' ')
        at++;
    return at;
}

/* Cells are too short for memchr(). A separator is ahead, and seven more bytes after it. */
static inline char *find_separator_from(char *at, char separator)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);

    for (uint64_t word;; at += sizeof word) {
        memcpy(&word, at, sizeof word);
        word ^= ones * (uint8_t)separator;
        word = (word - ones) & ~word & ones << 7;
        if (word != 0)
            return at + __builtin_ctzll(word) / 8;
    }
}

/* Remove the quotes in place. Returns the byte after the closing quote, or NULL if there is
 * none. */
static char *unquote(char *start, const char *end, struct slice *ret_text)
{
    char *out = start;

    for (char *at = start + 1; at < end; at++) {
        if (*at == '"' && (++at == end || *at != '"')) {
            *ret_text = (struct slice){start, (size_t)(out - start)};
            return at;
        }
        *out++ = *at;
    }
    return NULL;
}

enum err csv_cells_split(struct csv_cells *cells, struct slice record, char separator)
{
    char *at, *end;

    cells->count = cells->filled = 0;
    bytes_clear(&cells->buffer);
    at = (char *)bytes_add(&cells->buffer, record.size + sizeof(uint64_t));
    if (at == NULL)
        return err_set(ERR_NO_MEMORY, "a record of %zu bytes", record.size);
    memcpy(at, record.data, record.size);
    end = at + record.size;
    for (memset(end, separator, sizeof(uint64_t)); at <= end; at++) {
        char *first = skip_blanks(at, end);
        struct slice text = {at, 0};
        bool quoted = *first == '"';

        if (quoted) {
            at = unquote(first, end, &text);
            if (at == NULL)
                return err_set(ERR_INVALID, "a quote is not closed");
            at = skip_blanks(at, end);
            if (*at != separator)
                return err_set(ERR_INVALID, "unexpected text after a closing quote");
        } else {
            at = find_separator_from(at, separator);
            text.size = (size_t)(at - text.data);
        }
        if (cells->count < CSV_CELLS_MAX) {
            if (cells->count == cells->capacity && !grow(cells))
                return err_set(ERR_NO_MEMORY, "a record of %u cells", (unsigned)cells->count);
            cells->filled += text.size > 0 && (*text.data > ' ' || cell_trim(text).size > 0);
            cells->quoted[cells->count] = quoted;
            cells->texts[cells->count++] = text;
        } else if (text.size > 0) {
            return err_set(ERR_LIMIT, "more than %d columns", CSV_CELLS_MAX);
        }
    }
    return ERR_OK;
}

bool csv_cells_unescape(struct csv_cells *cells)
{
    bool found = false;

    for (uint32_t i = 0; i < cells->count; i++)
        found |= cells->quoted[i] && formula_unescape(&cells->texts[i]);
    return found;
}
