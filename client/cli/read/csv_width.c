#include "client/cli/read/csv_width.h"

#include <inttypes.h>

#include "storage/base/utf8.h"

enum { SHORT_SHARE = 100 }; /* Fewer short rows than one in so many are taken for truncated. */

static bool has_usual_short_rows(const struct csv_width *width)
{
    return width->has_run || (width->short_rows > 0 && width->short_rows == width->rows) ||
           (width->short_rows > 1 && width->short_rows >= width->rows / SHORT_SHARE);
}

static bool has_usual_surplus(const struct csv_width *width)
{
    return width->surplus > 0 && !width->has_other_surplus && !width->has_exact;
}

/* ---- Separators within values -------------------------------------------------------------- */

static bool is_digits(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (!ascii_is_digit(text.data[i]))
            return false;
    return text.size > 0;
}

/* Whether a cell and its predecessor may be one value that a comma has split. */
static bool may_continue(const struct csv_header *header, const struct csv_cells *cells,
                         uint32_t at)
{
    return !cells->quoted[at - 1] && !cells->quoted[at] && at - 1 != header->time_at;
}

static void see_numbers(struct csv_width *width, const struct draft *draft,
                        const struct csv_header *header, const struct csv_cells *cells)
{
    for (uint32_t at = 0; at < cells->count && !width->has_point; at++) {
        struct slice text = cell_trim(cells->texts[at]);

        if (at != header->time_at && memchr(text.data, '.', text.size) != NULL)
            width->has_point = cell_look(text) == CELL_POINT;
        if (width->pair_line == 0 && at > 0 && may_continue(header, cells, at) &&
            is_digits(cells->texts[at]) && cell_look(csv_cells_at(cells, at - 1)) >= CELL_WHOLE)
            width->pair_line = draft->line;
    }
}

/* Find a cell that goes on with the words of its predecessor. The blank shows that only if the row
 * does not have one after each separator. Returns 0 if there is none. */
static uint32_t find_split_text(const struct csv_header *header, const struct csv_cells *cells)
{
    uint32_t found = 0;
    bool is_padded = true;

    for (uint32_t at = 1; at < cells->count; at++) {
        struct slice text = cells->texts[at];

        if (!cells->quoted[at] && text.size > 0 && *text.data != ' ')
            is_padded = false;
        else if (found == 0 && text.size > 1 && text.data[1] != ' ' &&
                 may_continue(header, cells, at) && cell_look(cell_trim(text)) == CELL_TEXT &&
                 cell_look(csv_cells_at(cells, at - 1)) == CELL_TEXT)
            found = at;
    }
    return is_padded ? 0 : found;
}

/* ---- The survey ---------------------------------------------------------------------------- */

/* Whether the row has a cell for each column that is not left out. */
static bool is_full(const struct csv_header *header, const struct csv_cells *cells)
{
    for (uint32_t at = cells->count; at < header->count; at++)
        if (header->columns[at].role != CSV_OTHER)
            return false;
    return true;
}

static void see_row(struct csv_width *width, const struct draft *draft,
                    const struct csv_header *header, const struct csv_cells *cells, bool is_wide)
{
    bool is_short = cells->count < header->count;

    width->rows++;
    width->short_rows += is_short;
    width->has_run |= is_short && width->was_short;
    width->was_short = is_short;
    width->has_full |= is_full(header, cells);
    if (is_wide) {
        width->wide_line = width->wide_line != 0 ? width->wide_line : draft->line;
    } else if (cells->count <= header->titles.count) {
        width->has_exact |= !is_short;
    } else if (width->surplus == 0) {
        width->surplus = cells->count - header->titles.count;
        width->surplus_line = draft->line;
    } else {
        width->has_other_surplus |= cells->count - header->titles.count != width->surplus;
    }
    if (draft->separator == ',')
        see_numbers(width, draft, header, cells);
}

enum err csv_width_check(const struct csv_width *width, const struct draft *draft)
{
    bool reads_short = has_usual_short_rows(width);
    uint64_t wide_line =
        width->wide_line != 0 || has_usual_surplus(width) ? width->wide_line : width->surplus_line;

    if (reads_short && !width->has_full)
        return err_set(ERR_CANCELED,
                       "all rows have fewer columns than the header, so its titles may not match "
                       "their cells: quote titles that contain the separator, or, if the last "
                       "columns are just empty, name them with --omit");
    if (reads_short && wide_line != 0)
        return err_set(ERR_CANCELED,
                       "line %" PRIu64
                       ": the row has more columns than the header, and others have "
                       "fewer, so the cells of any row may have shifted: quote values that contain "
                       "the separator",
                       wide_line);
    if ((reads_short || has_usual_surplus(width)) && width->pair_line != 0 && !width->has_point &&
        draft->options->decimal != '.')
        return err_set(
            ERR_CANCELED,
            "line %" PRIu64 ": the rows are not as wide as the header, and decimal commas "
            "may have shifted their cells: quote such numbers, or confirm that there are "
            "none with --decimal point",
            width->pair_line);
    return ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* Totals and legends say nothing about the rows. */
static bool has_time(const struct csv_header *header, const struct csv_cells *cells)
{
    struct slice time = csv_cells_at(cells, header->time_at);

    for (size_t i = 0; i < time.size; i++)
        if (ascii_is_digit(time.data[i]))
            return true;
    return false;
}

/* The survey reads the irregular rows that may turn out to be usual, to count their values. */
static enum err check_irregular(const struct csv_width *width, const struct draft *draft,
                                const struct csv_header *header, const struct csv_cells *cells)
{
    if (cells->count < header->count && (header->ours || !has_time(header, cells) ||
                                         !(draft->surveying || has_usual_short_rows(width))))
        return err_set(ERR_INVALID,
                       "the row has fewer columns than the header, which has %u, and may be "
                       "truncated; if it is complete, add the missing separators",
                       header->count);
    if (cells->count > header->titles.count &&
        !(has_usual_surplus(width) && cells->count == header->titles.count + width->surplus))
        return err_set(ERR_INVALID,
                       "the row has more columns than the header, which has %u, so its cells may "
                       "have shifted; quote values that contain the separator, or, if none does, "
                       "end the header with more separators",
                       header->count);
    return ERR_OK;
}

enum err csv_width_row(struct csv_width *width, const struct draft *draft,
                       const struct csv_header *header, const struct csv_cells *cells,
                       bool is_ended)
{
    uint32_t count = cells->count, split_at;
    enum err err;

    if (count < header->count && !is_ended)
        return err_set(ERR_INVALID,
                       "the last line has fewer columns than the header and no line ending, so "
                       "the file may be truncated; if it is complete, add the line ending");
    /* A HOBO export omits the empty cells of its event columns, even from all rows. */
    if (count < header->count && draft->logger.kind == LOGGER_HOBO)
        return ERR_OK;
    while (count > header->count && csv_cells_at(cells, count - 1).size == 0)
        count--;
    if (draft->surveying && has_time(header, cells) && !(header->ours && count < header->count))
        see_row(width, draft, header, cells, count > header->count);
    if (count > header->count)
        return err_set(ERR_INVALID,
                       "the row has more columns than the header, which has %u; quote values that "
                       "contain the separator",
                       header->count);
    err = check_irregular(width, draft, header, cells);
    if (err != ERR_OK || draft->separator != ',' ||
        !(has_usual_short_rows(width) || has_usual_surplus(width)))
        return err;
    split_at = find_split_text(header, cells);
    if (split_at == 0)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "\"%s,%s\" may be one value that has shifted the cells: quote it, or else "
                   "remove the blank after the comma",
                   quote(cells->texts[split_at - 1]).text, quote(cells->texts[split_at]).text);
}
