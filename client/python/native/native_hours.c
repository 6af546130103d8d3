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

#include "client/lib/arrow/arrow_input.h"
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
    const uint8_t *valid = array->null_count != 0 ? array->buffers[0] : NULL;
    const uint64_t *floats = is_float ? array->buffers[1] : NULL;
    int64_t first = array->offset, end = first + array->length;
    bool has_markers = false;

    for (int64_t at = first; at < end && array->null_count != array->length; at++) {
        if (valid != NULL && valid[at / 8] >> at % 8 == 0)
            at |= 7;
        else if (!arrow_input_is_valid(array, at))
            continue;
        else if (floats != NULL && floats[at] == MARKER_BITS)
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
    PyObject *schema_capsule, *batch_capsule, *groups;
    Py_ssize_t time_at, tag_at, first_field;
    const struct ArrowSchema *schema;
    const struct ArrowArray *batch;
    bool has_markers = false;
    uint32_t *counts;

    (void)module;
    if (!PyArg_ParseTuple(args, "(OO)nnn", &schema_capsule, &batch_capsule, &time_at, &tag_at,
                          &first_field) ||
        (schema = PyCapsule_GetPointer(schema_capsule, "arrow_schema")) == NULL ||
        (batch = PyCapsule_GetPointer(batch_capsule, "arrow_array")) == NULL)
        return NULL;
    if ((counts = calloc((size_t)batch->length + 1, sizeof *counts)) == NULL)
        return PyErr_NoMemory();
    for (int64_t at = first_field; at < batch->n_children; at++)
        has_markers |=
            count_column(batch->children[at], schema->children[at]->format[0] == 'g', counts);
    groups =
        group_rows(batch->children[time_at], tag_at > 0 ? batch->children[tag_at] : NULL, counts);
    free(counts);
    return Py_BuildValue("NN", groups, PyBool_FromLong(has_markers));
}
