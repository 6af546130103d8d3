#include "storage/range/range_row.h"

#include "storage/codec/column_string.h"
#include "storage/range/range_function.h"
#include "storage/range/range_labels.h"

enum { LABELS, STEPS, COLUMN_COUNT };

static bool has_step(const uint8_t *bitmap, uint32_t step)
{
    return (bitmap[step / 8] >> step % 8 & 1) != 0;
}

/* Return the end of the run of steps that all have a value, or all lack one, like `step`. */
static uint32_t end_of_run(const uint8_t *bitmap, uint32_t step, uint32_t steps)
{
    bool has = has_step(bitmap, step);

    while (step < steps && has_step(bitmap, step) == has)
        step += step % 8 == 0 && bitmap[step / 8] == (has ? 0xff : 0) ? 8 : 1;
    return step < steps ? step : steps;
}

static void fill_bitmap(const double *values, uint32_t steps, uint8_t *bitmap)
{
    for (uint32_t first = 0; first < steps; first += 8) {
        unsigned byte = 0;

        for (uint32_t step = steps - first < 8 ? steps : first + 8; step-- > first;)
            byte = 2 * byte + !range_is_stale(&values[step]);
        bitmap[first / 8] = (uint8_t)byte;
    }
}

static enum err put_steps(struct columns *batch, const double *planes, uint32_t plane_count,
                          uint32_t steps)
{
    struct bytes *text = &batch->columns[STEPS].text;
    size_t start = text->size, bitmap_size = (steps + 7) / 8;
    uint8_t *bitmap = bytes_add(text, bitmap_size + (size_t)plane_count * steps * sizeof *planes);
    uint8_t *at;

    if (bitmap == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a series of %u steps", steps);
    fill_bitmap(planes, steps, bitmap);
    at = bitmap + bitmap_size;
    for (uint32_t plane = 0; plane < plane_count; plane++, planes += steps) {
        for (uint32_t step = 0, end; step < steps; step = end) {
            end = end_of_run(bitmap, step, steps);
            if (!has_step(bitmap, step))
                continue;
            memcpy(at, &planes[step], (end - step) * sizeof *planes);
            at += (end - step) * sizeof *planes;
        }
    }
    text->size = (size_t)(at - text->data);
    columns_set(batch, STEPS, column_string_make((uint32_t)start, (uint32_t)(at - bitmap)));
    return ERR_OK;
}

enum err range_row_put(struct columns *batch, struct slice labels, const double *planes,
                       uint32_t plane_count, uint32_t steps)
{
    static const char *const names[COLUMN_COUNT] = {"labels", "steps"};
    enum err err = ERR_OK;

    for (uint32_t i = batch->count, at; i < COLUMN_COUNT && err == ERR_OK; i++)
        err = columns_column(batch, slice_from_text(names[i]), COLUMN_FIELD, FIELD_STRING, &at);
    if (err == ERR_OK)
        err = columns_row(batch);
    if (err == ERR_OK)
        err = columns_set_string(batch, LABELS, labels.data, labels.size);
    return err == ERR_OK ? put_steps(batch, planes, plane_count, steps) : err;
}

static struct slice cell_of(const struct column *column, uint32_t row)
{
    if (column->type != FIELD_STRING || !column->present[row])
        return (struct slice){"", 0};
    return columns_text(column, row);
}

static bool get_steps(struct slice cell, uint32_t plane_count, uint32_t steps, double *planes)
{
    const uint8_t *bitmap = (const uint8_t *)cell.data, *at;
    size_t bitmap_size = (steps + 7) / 8, left;

    if (cell.size < bitmap_size)
        return false;
    at = bitmap + bitmap_size;
    left = cell.size - bitmap_size;
    for (uint32_t plane = 0; plane < plane_count; plane++, planes += steps) {
        for (uint32_t step = 0, end; step < steps; step = end) {
            size_t size;

            end = end_of_run(bitmap, step, steps);
            if (!has_step(bitmap, step)) {
                for (; step < end; step++)
                    range_set_stale(&planes[step]);
                continue;
            }
            size = (end - step) * sizeof *planes;
            if (size > left)
                return false;
            memcpy(&planes[step], at, size);
            at += size;
            left -= size;
        }
    }
    return left == 0;
}

enum err range_row_get(const struct columns *batch, uint32_t row, uint32_t plane_count,
                       uint32_t steps, struct slice *ret_labels, double *ret_planes)
{
    if (batch->count != COLUMN_COUNT ||
        !range_labels_are_valid(cell_of(&batch->columns[LABELS], row)) ||
        !get_steps(cell_of(&batch->columns[STEPS], row), plane_count, steps, ret_planes))
        return err_set(ERR_INVALID, "a shard returned a malformed series for a range query");
    *ret_labels = cell_of(&batch->columns[LABELS], row);
    return ERR_OK;
}

size_t range_row_labels_size(const struct columns *batch)
{
    return batch->count == COLUMN_COUNT ? batch->columns[LABELS].text.size : 0;
}
