/*
 * native_cells.c - packs the fields of each row into one binary value, for the export to Parquet.
 *
 * A merge filters, sorts and compares rows many times. With a column for each field, every such
 * step would cost rows times columns, even in a sparse table. Packed rows cost their values.
 *
 *     row    = { cell }                   in ascending order of their fields
 *     cell   = u32 field, u32 size, its bytes
 *
 * A number or a boolean has 8 bytes, and a staleness marker has the size MARKER and none. Two rows
 * have the same bytes exactly if a file would hold the same values for them.
 *
 * The batches are the package's own, so their layout is trusted. Packed rows are the last column
 * of a batch, have the type large_binary, and are never null.
 */
#include "client/python/native/native.h"

#include <math.h>
#include <string.h>

#include "storage/query/columns.h"
#include "storage/query/marker.h"

#define MARKER UINT32_MAX

struct cell {
    uint32_t field, size;
};

static size_t size_of_cell(struct cell cell)
{
    return sizeof cell + (cell.size == MARKER ? 0 : cell.size);
}

static struct cell cell_at(const char *at)
{
    struct cell cell;

    memcpy(&cell, at, sizeof cell);
    return cell;
}

static struct slice packed_row(const struct ArrowArray *rows, int64_t row)
{
    const int64_t *ends = (const int64_t *)rows->buffers[1] + rows->offset;

    if (ends[row + 1] == ends[row])
        return (struct slice){"", 0};
    return (struct slice){(const char *)rows->buffers[2] + ends[row],
                          (size_t)(ends[row + 1] - ends[row])};
}

/* Return the offsets and the data of packed rows, and free both. NULL stands for no memory. */
static PyObject *finish_rows(int64_t *ends, int64_t rows, char *data)
{
    PyObject *buffers = ends == NULL || data == NULL
                            ? PyErr_NoMemory()
                            : Py_BuildValue("y#y#", ends, (Py_ssize_t)((rows + 1) * 8), data,
                                            (Py_ssize_t)ends[rows]);

    free(data);
    free(ends);
    return buffers;
}

/* ---- Packing ------------------------------------------------------------------------------- */

/* The bytes of a value, which may be in *bits. Their data is NULL for a marker. */
static struct slice value_at(const struct ArrowArray *array, char format, int64_t at,
                             uint64_t *bits)
{
    const uint8_t *values = array->buffers[1];
    const int32_t *ends = array->buffers[1];

    if (format == 'u' && ends[at + 1] == ends[at])
        return (struct slice){"", 0};
    if (format == 'u')
        return (struct slice){(const char *)array->buffers[2] + ends[at],
                              (size_t)(ends[at + 1] - ends[at])};
    if (format == 'b')
        *bits = values[at / 8] >> at % 8 & 1;
    else /* A decimal is an unsigned integer, so its high half is 0. */
        memcpy(bits, values + at * (format == 'd' ? 16 : 8), sizeof *bits);
    if (format == 'g' && *bits == MARKER_BITS)
        return (struct slice){NULL, 0};
    if (format == 'g' && isnan(float_from_bits(*bits))) /* Parquet does not keep its bits. */
        *bits = float_to_bits(NAN);
    return (struct slice){(const char *)bits, sizeof *bits};
}

/* Advance places[row] by the cell of each value, and write it there unless `data` is NULL. */
static void pack_column(const struct ArrowArray *array, char format, uint32_t field,
                        int64_t *places, char *data)
{
    int64_t end = array->offset + array->length;

    for (int64_t at = native_next_value(array, array->offset); at < end;
         at = native_next_value(array, at + 1)) {
        uint64_t bits;
        struct slice value = value_at(array, format, at, &bits);
        struct cell cell = {field, value.data != NULL ? (uint32_t)value.size : MARKER};
        int64_t *place = &places[at - array->offset];

        if (data != NULL)
            memcpy(data + *place, &cell, sizeof cell);
        if (data != NULL && value.data != NULL)
            memcpy(data + *place + sizeof cell, value.data, value.size);
        *place += (int64_t)size_of_cell(cell);
    }
}

static void pack_fields(struct native_batch batch, int64_t first, int64_t *places, char *data)
{
    for (int64_t at = first; at < batch.array->n_children; at++)
        pack_column(batch.array->children[at], batch.schema->children[at]->format[0],
                    (uint32_t)(at - first), places, data);
}

PyObject *native_cells_pack(PyObject *module, PyObject *args)
{
    struct native_batch batch;
    Py_ssize_t first_field;
    int64_t *ends, rows;
    char *data;

    (void)module;
    if (!PyArg_ParseTuple(args, "O&n", native_batch, &batch, &first_field))
        return NULL;
    rows = batch.array->length;
    if ((ends = calloc((size_t)rows + 2, sizeof *ends)) == NULL)
        return PyErr_NoMemory();
    /* Sizes go one place further than the ends, since writing advances each start to its end. */
    pack_fields(batch, first_field, ends + 2, NULL);
    for (int64_t row = 1; row <= rows; row++)
        ends[row + 1] += ends[row];
    data = malloc((size_t)ends[rows + 1] + 1);
    if (data != NULL)
        pack_fields(batch, first_field, ends + 1, data);
    return finish_rows(ends, rows, data);
}

/* ---- Overlaying ---------------------------------------------------------------------------- */

/* Write the values of `newer`, and those of `older` in its other fields. Returns their end. */
static char *overlay_row(struct slice newer, struct slice older, char *out)
{
    while (newer.size > 0 || older.size > 0) {
        uint32_t new_field = newer.size > 0 ? cell_at(newer.data).field : UINT32_MAX;
        uint32_t old_field = older.size > 0 ? cell_at(older.data).field : UINT32_MAX;
        struct slice *from = old_field <= new_field ? &older : &newer;
        struct cell cell = cell_at(from->data);
        size_t size = size_of_cell(cell);

        if (old_field != new_field && cell.size != MARKER)
            out = mempcpy(out, from->data, size);
        *from = (struct slice){from->data + size, from->size - size};
    }
    return out;
}

PyObject *native_cells_overlay(PyObject *module, PyObject *args)
{
    const struct ArrowArray *newer, *older;
    struct native_batch batch;
    size_t size = 1;
    int64_t *ends;
    char *data;

    (void)module;
    if (!PyArg_ParseTuple(args, "O&", native_batch, &batch))
        return NULL;
    newer = batch.array->children[0];
    older = batch.array->children[1];
    for (int64_t row = 0; row < newer->length; row++)
        size += packed_row(newer, row).size + packed_row(older, row).size;
    ends = calloc((size_t)newer->length + 1, sizeof *ends);
    data = malloc(size);
    for (int64_t row = 0; ends != NULL && data != NULL && row < newer->length; row++)
        ends[row + 1] =
            overlay_row(packed_row(newer, row), packed_row(older, row), data + ends[row]) - data;
    return finish_rows(ends, newer->length, data);
}

/* ---- Unpacking ----------------------------------------------------------------------------- */

/* Where a value is: its row, and its cell in that row. */
struct placed {
    uint32_t row;
    const char *cell;
};

/* Advance places[field] for each value, and list it there unless `list` is NULL. */
static void list_values(const struct ArrowArray *rows, size_t *places, struct placed *list)
{
    for (uint32_t row = 0; row < rows->length; row++) {
        struct slice packed = packed_row(rows, row);

        for (const char *at = packed.data; at < packed.data + packed.size;
             at += size_of_cell(cell_at(at))) {
            struct cell cell = cell_at(at);

            if (list != NULL && cell.size != MARKER)
                list[places[cell.field]] = (struct placed){row, at};
            places[cell.field] += cell.size != MARKER;
        }
    }
}

/* Make a column hold the listed values and no others. Its text is borrowed from their cells. */
static void fill_column(struct column *column, uint32_t rows, const struct placed *list,
                        const struct placed *end)
{
    const char *text = list->cell + sizeof(struct cell);

    memset(column->present, 0, rows);
    column->text.data = (uint8_t *)(uintptr_t)text;
    for (; list < end; list++) {
        const char *value = list->cell + sizeof(struct cell);

        column->present[list->row] = 1;
        if (column->type == FIELD_STRING)
            column->values[list->row] =
                column_string_make((uint32_t)(value - text), cell_at(list->cell).size);
        else
            memcpy(&column->values[list->row], value, sizeof *column->values);
    }
}

/* `starts` has the start of each field in the list, and then its end. */
static PyObject *unpack_fields(uint32_t rows, struct slice types, const size_t *starts,
                               const struct placed *list)
{
    char name[] = "";
    struct column column = {.name = name,
                            .kind = COLUMN_FIELD,
                            .present = malloc(rows + 1),
                            .values = calloc(rows + 1, sizeof *column.values)};
    struct native_shared shared = {.used = calloc(rows + 1, sizeof *shared.used)};
    bool has_memory = column.present != NULL && column.values != NULL && shared.used != NULL;
    PyObject *columns = has_memory ? PyList_New((Py_ssize_t)types.size) : PyErr_NoMemory();

    for (size_t i = 0; columns != NULL && i < types.size; i++) {
        PyObject *item;

        column.type = (enum field_type)types.data[i];
        if (starts[i] < starts[i + 1]) {
            fill_column(&column, rows, list + starts[i], list + starts[i + 1]);
            item = native_parts_column(&column, rows, &shared);
        } else {
            item = Py_NewRef(Py_None);
        }
        if (item == NULL || PyList_SetItem(columns, (Py_ssize_t)i, item) != 0)
            Py_CLEAR(columns);
    }
    native_parts_unshare(&shared);
    free(column.values);
    free(column.present);
    return columns;
}

PyObject *native_cells_unpack(PyObject *module, PyObject *args)
{
    const struct ArrowArray *rows;
    struct native_batch batch;
    Py_ssize_t field_count;
    struct placed *list;
    const char *types;
    PyObject *columns;
    size_t *starts;

    (void)module;
    if (!PyArg_ParseTuple(args, "O&y#", native_batch, &batch, &types, &field_count))
        return NULL;
    rows = batch.array->children[batch.array->n_children - 1];
    if ((starts = calloc((size_t)field_count + 2, sizeof *starts)) == NULL)
        return PyErr_NoMemory();
    list_values(rows, starts + 2, NULL);
    for (Py_ssize_t i = 1; i <= field_count; i++)
        starts[i + 1] += starts[i];
    list = calloc(starts[field_count + 1] + 1, sizeof *list);
    if (list != NULL)
        list_values(rows, starts + 1, list);
    columns = list == NULL
                  ? PyErr_NoMemory()
                  : unpack_fields((uint32_t)rows->length,
                                  (struct slice){types, (size_t)field_count}, starts, list);
    free(list);
    free(starts);
    return columns;
}
