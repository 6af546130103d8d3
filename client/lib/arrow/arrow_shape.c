#include "client/lib/arrow/arrow_shape.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/text/encoding.h"

#define BIT(kind) (1u << (kind))
#define NUMBERS   (BIT(FIELD_FLOAT) | BIT(FIELD_INT) | BIT(FIELD_UINT))

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory for the columns of a result");
}

void arrow_shape_fini(struct arrow_shape *shape)
{
    for (uint32_t i = 0; i < shape->count; i++) {
        arrow_column_fini(&shape->columns[i].data);
        free(shape->columns[i].name);
        free(shape->columns[i].title);
    }
    free(shape->columns);
    free(shape->cells);
    statement_block_fini(&shape->block);
    *shape = (struct arrow_shape){0};
}

/* ---- Items --------------------------------------------------------------------------------- */

static enum err add_column(struct arrow_shape *shape, uint32_t source, struct slice name)
{
    char *copy;

    if (shape->is_settled)
        return err_set(ERR_INVALID,
                       "the column \"%.*s\" first occurs after the start of the result: query one "
                       "table at a time",
                       (int)name.size, name.data);
    if (shape->count == ARROW_SHAPE_COLUMNS_MAX)
        return err_set(ERR_LIMIT, "the result exceeds the limit of %d columns",
                       ARROW_SHAPE_COLUMNS_MAX);
    if (!ARRAY_GROW(shape->columns, shape->capacity, shape->count, 16) ||
        (copy = strndup(name.data, name.size)) == NULL)
        return no_memory();
    shape->columns[shape->count++] = (struct arrow_shape_column){
        .name = copy, .source = source, .is_tag = source != STATEMENT_COLUMN};
    return ERR_OK;
}

/* Names may repeat, so take a column that this series has not used yet. Series mostly have their
 * columns in the same order, so the hint is usually correct. */
static enum err find_column(struct arrow_shape *shape, uint32_t source, struct slice name,
                            struct arrow_shape_column **ret_column)
{
    uint32_t at = shape->count;
    enum err err = ERR_OK;

    name.size = strnlen(name.data, name.size);
    for (uint32_t i = 0; i < shape->count; i++) {
        uint32_t place = (shape->hint + i) % shape->count;
        const struct arrow_shape_column *column = &shape->columns[place];

        if (column->source == source && column->series != shape->series &&
            slice_equal(slice_from_text(column->name), name)) {
            at = place;
            break;
        }
    }
    if (at == shape->count && (err = add_column(shape, source, name)) != ERR_OK)
        return err;
    shape->hint = at + 1;
    shape->columns[at].series = shape->series;
    *ret_column = &shape->columns[at];
    return ERR_OK;
}

static enum err take_head(struct arrow_shape *shape, const struct statement_item *item,
                          struct arrow_shape_column **ret_column)
{
    enum err err;

    if (item->kind == STATEMENT_SERIES) {
        shape->series++;
        shape->cell_count = shape->hint = 0;
        if (shape->hides_table || item->name.size == 0)
            return ERR_OK;
        return find_column(shape, STATEMENT_SERIES, slice_from_text("table"), ret_column);
    }
    if (item->kind != STATEMENT_TAG && item->kind != STATEMENT_COLUMN)
        return ERR_OK;
    /* The schema has the timestamp before the tags, and a field named "time" after them. */
    if (item->kind == STATEMENT_COLUMN && shape->cell_count == 0)
        shape->hint = 0;
    err = find_column(shape, item->kind, item->name, ret_column);
    if (err != ERR_OK || item->kind == STATEMENT_TAG)
        return err;
    if (!ARRAY_GROW(shape->cells, shape->cell_capacity, shape->cell_count, 16))
        return no_memory();
    shape->cells[shape->cell_count++] = (uint32_t)(*ret_column - shape->columns);
    return ERR_OK;
}

enum err arrow_shape_take(struct arrow_shape *shape, const struct statement_item *item,
                          struct arrow_shape_column **ret_column)
{
    bool is_cell = item->kind <= STATEMENT_TIME;

    *ret_column = NULL;
    if (is_cell ? shape->cell_count == 0 : shape->cell != 0)
        return err_set(ERR_INVALID, "INFLUXQL_PART: an item of kind %u is out of place",
                       item->kind);
    if (!is_cell)
        return take_head(shape, item, ret_column);
    *ret_column = &shape->columns[shape->cells[shape->cell]];
    shape->cell = shape->cell + 1 < shape->cell_count ? shape->cell + 1 : 0;
    return ERR_OK;
}

/* ---- The survey ---------------------------------------------------------------------------- */

static enum err announce(struct arrow_shape *shape, const struct statement_item *item)
{
    enum err err;

    if (item->kind == STATEMENT_SHAPE) {
        struct arrow_shape kept = {.allows_mixed = shape->allows_mixed, .rows = shape->rows};

        arrow_shape_fini(shape);
        *shape = kept;
        shape->is_announced = true;
        shape->hides_table = item->bits == 0;
        return shape->hides_table ? ERR_OK
                                  : add_column(shape, STATEMENT_SERIES, slice_from_text("table"));
    }
    err = add_column(shape, item->bits == STATEMENT_TAG ? STATEMENT_TAG : STATEMENT_COLUMN,
                     item->name);
    if (err == ERR_OK)
        shape->columns[shape->count - 1].announced = item->bits;
    return err;
}

static void survey_cell(struct arrow_shape_column *column, const struct statement_item *cell)
{
    if (cell->kind != STATEMENT_NULL)
        column->kinds |= BIT(cell->kind);
    column->has_negative |= cell->kind == FIELD_INT && cell->bits > INT64_MAX;
    column->has_huge |= cell->kind == FIELD_UINT && cell->bits > INT64_MAX;
}

static enum err survey_block(struct arrow_shape *shape, const struct statement_item *item)
{
    const struct statement_block *block = &shape->block;
    enum err err = statement_block_get(item, &shape->block);

    if (err == ERR_OK && (shape->cell != 0 || shape->cell_count != block->count))
        return err_set(ERR_INVALID, "INFLUXQL_PART: a block of rows is out of place");
    shape->rows += block->rows;
    if (item->kind == STATEMENT_ENCODED)
        shape->decoded_bytes += (size_t)block->rows * block->count * sizeof(uint64_t);
    for (uint32_t i = 0; i < block->count && err == ERR_OK; i++) {
        const struct statement_block_column *from = &block->columns[i];
        struct arrow_shape_column *column = &shape->columns[shape->cells[i]];
        /* Only the values of integers matter. Of other cells, the first that is not null does. */
        bool is_integer = from->kind == FIELD_INT || from->kind == FIELD_UINT;

        for (uint32_t row = 0; row < block->rows && from->kind != STATEMENT_NULL &&
                               (is_integer || (column->kinds & BIT(from->kind)) == 0);
             row++) {
            struct statement_item cell = statement_block_cell(from, row);

            survey_cell(column, &cell);
        }
    }
    return err;
}

enum err arrow_shape_survey(struct arrow_shape *shape, const struct statement_item *item)
{
    struct arrow_shape_column *column;
    enum err err;

    if (item->kind == STATEMENT_SHAPE || item->kind == STATEMENT_TYPE)
        return announce(shape, item);
    if (statement_block_is(item))
        return survey_block(shape, item);
    err = arrow_shape_take(shape, item, &column);
    if (err == ERR_OK && item->kind <= STATEMENT_TIME) {
        survey_cell(column, item);
        shape->rows += shape->cell == 0;
    }
    return err;
}

/* ---- The schema ---------------------------------------------------------------------------- */

static enum err choose_kind(struct arrow_shape_column *column, bool plain_tags, bool allows_mixed)
{
    uint64_t announced = column->announced;
    bool is_cell = announced == STATEMENT_TIME || (announced > 0 && announced < FIELD_TYPE_END);
    uint32_t kinds = column->kinds, expected = is_cell ? BIT(announced) : 0;

    column->is_tag |= announced == STATEMENT_TAG_COLUMN && (kinds & ~BIT(FIELD_STRING)) == 0;
    if (kinds == 0 || ((kinds | expected) & ~NUMBERS) == 0)
        kinds |= expected;
    if (column->is_tag)
        column->data.kind = plain_tags ? (unsigned)FIELD_STRING : STATEMENT_TAG;
    else if (kinds != 0 && (kinds & (kinds - 1)) == 0)
        column->data.kind = (unsigned)__builtin_ctz(kinds);
    else if (kinds == (BIT(FIELD_INT) | BIT(FIELD_UINT)) &&
             !(column->has_negative && column->has_huge))
        column->data.kind = column->has_negative ? FIELD_INT : FIELD_UINT;
    else if ((kinds & ~NUMBERS) == 0)
        column->data.kind = FIELD_FLOAT;
    else if (allows_mixed)
        column->data.kind = (unsigned)__builtin_ctz(kinds);
    else
        return err_set(ERR_TYPE_CONFLICT,
                       "the column \"%.100s\" has values of several types: cast it, or query one "
                       "table at a time",
                       column->name);
    return ERR_OK;
}

static unsigned rank_of(const struct arrow_shape_column *column)
{
    if (column->data.kind == STATEMENT_TIME)
        return 0;
    return column->source == STATEMENT_SERIES ? 1 : column->source == STATEMENT_TAG ? 2 : 3;
}

static enum err sort_columns(struct arrow_shape *shape)
{
    struct arrow_shape_column *sorted = calloc(shape->count + 1, sizeof *sorted);
    uint32_t count = 0;

    if (sorted == NULL)
        return no_memory();
    for (unsigned rank = 0; count < shape->count; rank++) {
        for (uint32_t i = 0; i < shape->count; i++) {
            if (rank_of(&shape->columns[i]) == rank)
                sorted[count++] = shape->columns[i];
        }
    }
    free(shape->columns);
    shape->columns = sorted;
    shape->capacity = count + 1;
    return ERR_OK;
}

static bool is_taken(const struct arrow_shape *shape, uint32_t count, const char *title)
{
    for (uint32_t i = 0; i < count; i++) {
        if (strcmp(shape->columns[i].title, title) == 0)
            return true;
    }
    return false;
}

/* Data frames need distinct names. */
static enum err choose_title(struct arrow_shape *shape, uint32_t at)
{
    struct arrow_shape_column *column = &shape->columns[at];
    struct bytes title = {0};
    unsigned number = 0;

    for (uint32_t i = 0; i < at; i++)
        number += strcmp(shape->columns[i].name, column->name) == 0;
    do {
        char suffix[16] = "";

        if (number++ > 0)
            (void)snprintf(suffix, sizeof suffix, "_%u", number - 1);
        bytes_clear(&title);
        encoding_put_utf8(&title, slice_from_text(column->name));
        bytes_put(&title, suffix, strlen(suffix) + 1);
    } while (!title.failed && is_taken(shape, at, (const char *)title.data));
    column->title = (char *)title.data;
    return title.failed ? no_memory() : ERR_OK;
}

enum err arrow_shape_settle(struct arrow_shape *shape, bool plain_tags)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < shape->count && err == ERR_OK; i++)
        err = choose_kind(&shape->columns[i], plain_tags, shape->allows_mixed);
    if (err == ERR_OK)
        err = sort_columns(shape);
    for (uint32_t i = 0; i < shape->count && err == ERR_OK; i++)
        err = choose_title(shape, i);
    shape->series++;
    shape->cell = shape->cell_count = 0;
    shape->is_settled = true;
    return err;
}
