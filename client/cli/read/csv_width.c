#include "client/cli/read/csv_width.h"

#include <inttypes.h>

#include "storage/base/utf8.h"

enum { SHORT_SHARE = 100 };    /* Fewer short rows than one in so many are taken for truncated. */
enum { REGULAR_ROWS = 10000 }; /* After so many rows without a short one, shapes await the first. */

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

/* ---- Shapes -------------------------------------------------------------------------------- */

/* A number with three digits before its end or its point may be the rest of 1,234.5. */
enum shape { SHAPE_EMPTY, SHAPE_TEXT, SHAPE_WHOLE, SHAPE_POINT, SHAPE_WHOLE_3, SHAPE_POINT_3 };

static enum shape shape_of(struct slice text)
{
    size_t first = text.size > 0 && *text.data == '-', end = first;

    while (end < text.size && ascii_is_digit(text.data[end]))
        end++;
    if (end == first || (end < text.size && text.data[end] != '.'))
        return cell_look(text) == CELL_MISSING ? SHAPE_EMPTY : SHAPE_TEXT;
    if (end < text.size)
        return end == 3 && first == 0 ? SHAPE_POINT_3 : SHAPE_POINT;
    return end == 3 && first == 0 ? SHAPE_WHOLE_3 : SHAPE_WHOLE;
}

static bool may_be_one_value(enum shape left, enum shape right)
{
    if (left != SHAPE_WHOLE && left != SHAPE_WHOLE_3)
        return left == SHAPE_TEXT && right != SHAPE_EMPTY;
    return right >= SHAPE_WHOLE_3 || right == SHAPE_WHOLE;
}

static void begin_narrowest(struct csv_width *width, uint32_t count)
{
    width->narrowest = count;
    for (uint32_t at = 0; at < count && at < CSV_WIDTH_COLUMNS; at++) {
        struct csv_width_column *column = &width->columns[at];

        column->shapes = 0;
        for (size_t shape = 0; shape < CSV_WIDTH_SHAPES; shape++)
            column->wide[shape] |= column->narrow[shape];
    }
}

/* A shift before the time would make that invalid, so only the cells after it count. */
static void see_shapes(struct csv_width *width, const struct csv_header *header,
                       const struct csv_cells *cells)
{
    enum shape next = shape_of(csv_cells_at(cells, header->time_at + 1));
    bool may_have_shifted = false;

    if (width->narrowest == 0 || cells->count < width->narrowest)
        begin_narrowest(width, cells->count);
    for (uint32_t at = header->time_at + 1; at < width->narrowest && at < CSV_WIDTH_COLUMNS; at++) {
        struct csv_width_column *column = &width->columns[at];
        bool is_narrowest = cells->count == width->narrowest;
        enum shape shape = next;

        next = shape_of(csv_cells_at(cells, at + 1));
        may_have_shifted |= at + 1 < cells->count && may_continue(header, cells, at + 1) &&
                            may_be_one_value(shape, next);
        if (is_narrowest)
            column->shapes |= (uint8_t)(1U << shape);
        if (may_have_shifted && next != SHAPE_EMPTY)
            (is_narrowest ? column->narrow : column->wide)[shape] |= (uint8_t)(1U << next);
    }
}

/* Returns the number of the first column that a wider row seems to have shifted, from 1, or 0. */
static uint32_t find_shift(const struct csv_width *width)
{
    for (uint32_t at = 0; at < width->narrowest && at < CSV_WIDTH_COLUMNS; at++) {
        const struct csv_width_column *column = &width->columns[at];

        for (unsigned shape = SHAPE_TEXT; shape < CSV_WIDTH_SHAPES; shape++)
            if (!(column->shapes >> shape & 1) && (column->wide[shape] & column->shapes) != 0)
                return at + 1;
    }
    return 0;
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
    if (draft->separator == ',' && !header->ours) {
        see_numbers(width, draft, header, cells);
        if (width->short_rows > 0 || width->rows <= REGULAR_ROWS)
            see_shapes(width, header, cells);
    }
}

enum err csv_width_check(const struct csv_width *width, const struct draft *draft)
{
    bool reads_short = has_usual_short_rows(width);
    /* Among few rows, a single short one may be the only one that has not shifted. */
    bool has_short = reads_short || (width->short_rows > 0 && width->rows < SHORT_SHARE);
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
    if ((has_short || has_usual_surplus(width)) && width->pair_line != 0 && !width->has_point &&
        draft->options->decimal != '.')
        return err_set(
            ERR_CANCELED,
            "line %" PRIu64 ": the rows are not as wide as the header, and decimal commas "
            "may have shifted their cells: quote such numbers, or confirm that there are "
            "none with --decimal point",
            width->pair_line);
    if (has_short && draft->options->decimal != '.' && find_shift(width) != 0)
        return err_set(ERR_CANCELED,
                       "the longer rows have other values in column %u than the short ones, so a "
                       "comma within a value may have shifted their cells: quote such values, or, "
                       "if there are none, confirm that with --decimal point",
                       find_shift(width));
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
