/*
 * native_hours.c - counts the values of a record batch in each hour, for the export to Parquet.
 *
 * A staleness marker is no value, but a row without any value counts as one. The cost follows the
 * rows and the values: an empty column is skipped, and other nulls are passed eight at a time.
 *
 * The batch is the package's own, so its layout is trusted.
 */
#include "client/python/native/native.h"

#include <string.h>

#include "storage/base/types.h"
#include "storage/query/marker.h"

#define HOUR_NS INT64_C(3600000000000)

/* The rows of one tag value in one hour. */
struct group {
    struct slice tag; /* Borrowed from the batch. */
    int64_t hour;     /* Since 1970. */
    long long values, first_ns, last_ns;
};

/* Add the values of a column to the counts of their rows. Returns whether it has a marker. */
static bool count_column(const struct ArrowArray *array, bool is_float, uint32_t *counts)
{
    const uint64_t *floats = is_float ? array->buffers[1] : NULL;
    int64_t first = array->offset, end = first + array->length;
    bool has_markers = false;

    for (int64_t at = native_next_value(array, first); at < end;
         at = native_next_value(array, at + 1)) {
        if (floats != NULL && floats[at] == MARKER_BITS)
            has_markers = true;
        else
            counts[at - first]++;
    }
    return has_markers;
}

static struct slice tag_of_row(const struct ArrowArray *tags, int64_t row)
{
    const int64_t *ends = tags != NULL ? (const int64_t *)tags->buffers[1] + tags->offset : NULL;

    if (ends == NULL || ends[row + 1] == ends[row])
        return (struct slice){"", 0};
    return (struct slice){(const char *)tags->buffers[2] + ends[row],
                          (size_t)(ends[row + 1] - ends[row])};
}

/* Merge a run of rows into the dict of groups. False: an exception is set. */
static bool add_run(PyObject *groups, struct group run)
{
    PyObject *key =
        Py_BuildValue("y#L", run.tag.data, (Py_ssize_t)run.tag.size, (long long)run.hour);
    PyObject *known = key != NULL ? PyDict_GetItem(groups, key) : NULL, *merged = NULL;
    struct group old = {.first_ns = run.first_ns, .last_ns = run.last_ns};
    bool is_added;

    if (key != NULL &&
        (known == NULL || PyArg_ParseTuple(known, "LLL", &old.values, &old.first_ns, &old.last_ns)))
        merged = Py_BuildValue("LLL", old.values + run.values,
                               old.first_ns < run.first_ns ? old.first_ns : run.first_ns,
                               old.last_ns > run.last_ns ? old.last_ns : run.last_ns);
    is_added = merged != NULL && PyDict_SetItem(groups, key, merged) == 0;
    Py_XDECREF(merged);
    Py_XDECREF(key);
    return is_added;
}

static PyObject *group_rows(const struct ArrowArray *times, const struct ArrowArray *tags,
                            const uint32_t *counts)
{
    PyObject *groups = PyDict_New();
    struct group run = {0};

    for (int64_t row = 0; groups != NULL && row < times->length; row++) {
        int64_t time_ns = ((const int64_t *)times->buffers[1])[times->offset + row];
        int64_t hour = time_ns / HOUR_NS - (time_ns % HOUR_NS < 0);
        struct slice tag = tag_of_row(tags, row);

        if (row == 0 || hour != run.hour || !slice_equal(tag, run.tag)) {
            if (row > 0 && !add_run(groups, run))
                Py_CLEAR(groups);
            run = (struct group){tag, hour, 0, time_ns, time_ns};
        }
        run.values += counts[row] > 0 ? counts[row] : 1;
        run.first_ns = time_ns < run.first_ns ? time_ns : run.first_ns;
        run.last_ns = time_ns > run.last_ns ? time_ns : run.last_ns;
    }
    if (groups != NULL && run.values > 0 && !add_run(groups, run))
        Py_CLEAR(groups);
    return groups;
}

PyObject *native_hours_count(PyObject *module, PyObject *args)
{
    Py_ssize_t time_at, tag_at, first_field;
    struct ArrowArray *const *columns;
    struct native_batch batch;
    bool has_markers = false;
    PyObject *groups;
    uint32_t *counts;

    (void)module;
    if (!PyArg_ParseTuple(args, "O&nnn", native_batch, &batch, &time_at, &tag_at, &first_field))
        return NULL;
    if ((counts = calloc((size_t)batch.array->length + 1, sizeof *counts)) == NULL)
        return PyErr_NoMemory();
    columns = batch.array->children;
    for (int64_t at = first_field; at < batch.array->n_children; at++)
        has_markers |=
            count_column(columns[at], batch.schema->children[at]->format[0] == 'g', counts);
    groups = group_rows(columns[time_at], tag_at > 0 ? columns[tag_at] : NULL, counts);
    free(counts);
    return Py_BuildValue("NN", groups, PyBool_FromLong(has_markers));
}
