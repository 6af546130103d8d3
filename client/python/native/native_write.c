/*
 * native_write.c - writes the stream of another library, or buffers that are in Arrow's layout.
 *
 * _columns.py describes a column as (name, format, length, buffers, dictionary), where a buffer may
 * be None and the dictionary is such a tuple or None. The columns become a stream of one batch that
 * borrows their buffers.
 */
#include "client/python/native/native.h"

enum { BUFFERS_MAX = 3 };

/* A filter may turn the warning into an exception, which cancels the write. */
static int pass_warning(void *callable, const char *text)
{
    PyGILState_STATE state = PyGILState_Ensure();
    PyObject *result = PyObject_CallFunction(
        callable, "N", PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace"));
    int raised = result == NULL;

    Py_XDECREF(result);
    PyGILState_Release(state);
    return raised;
}

/* `target` is (table, time, tags, unit_ns, in_memory, warn). */
static PyObject *write_stream(PyObject *capsule, PyObject *target, struct ArrowArrayStream *stream)
{
    struct millrace_import options = {.size = sizeof options, .warn = pass_warning};
    struct millrace_layout layout = {.size = sizeof layout};
    struct native_client *client = native_client_of(capsule);
    enum millrace_code code;
    PyThreadState *state;
    PyObject *tags, *warn;
    const char **names;
    long long unit_ns;
    Py_ssize_t count;
    uint64_t rows = 0;
    bool ok = true;

    if (client == NULL ||
        !PyArg_ParseTuple(target, "O&O&OLIO", native_text, &layout.table, native_text, &layout.time,
                          &tags, &unit_ns, &options.in_memory, &warn) ||
        (count = tags == Py_None ? 0 : PyTuple_Size(tags)) < 0)
        return NULL;
    options.unit_ns = unit_ns;
    options.ctx = warn;
    if ((names = calloc((size_t)count + 1, sizeof *names)) == NULL)
        return PyErr_NoMemory();
    for (Py_ssize_t i = 0; ok && i < count; i++)
        ok = native_text(PyTuple_GetItem(tags, i), (void *)&names[i]);
    layout.tags = tags == Py_None ? NULL : names;
    layout.tag_count = (size_t)count;
    if (ok) {
        state = native_begin(client);
        code = millrace_import_arrow(client->m, &layout, &options, stream, &rows);
        ok = native_end(client, state, code, millrace_last_error(client->m), rows);
    }
    free(names);
    return ok ? PyLong_FromUnsignedLongLong(rows) : NULL;
}

PyObject *native_write_stream(PyObject *module, PyObject *args)
{
    PyObject *capsule, *target, *source;
    struct ArrowArrayStream *stream;

    (void)module;
    if (!PyArg_ParseTuple(args, "OOO", &capsule, &target, &source) ||
        (stream = PyCapsule_GetPointer(source, NATIVE_STREAM)) == NULL)
        return NULL;
    return write_stream(capsule, target, stream);
}

/* ---- Buffers as a stream ------------------------------------------------------------------- */

struct column {
    struct ArrowSchema schema;
    struct ArrowArray array;
    Py_buffer views[BUFFERS_MAX];
    const void *buffers[BUFFERS_MAX];
};

struct batch {
    Py_ssize_t count;
    struct column *columns; /* Owned: for each, itself and its dictionary. */
    struct ArrowSchema **schemas;
    struct ArrowArray **arrays;
    bool is_read;
};

static void release_schema(struct ArrowSchema *schema)
{
    schema->release = NULL;
}

static void release_array(struct ArrowArray *array)
{
    array->release = NULL;
}

static void release_stream(struct ArrowArrayStream *stream)
{
    stream->release = NULL;
}

static int get_schema(struct ArrowArrayStream *stream, struct ArrowSchema *ret_schema)
{
    const struct batch *batch = stream->private_data;

    *ret_schema = (struct ArrowSchema){.format = "+s",
                                       .n_children = batch->count,
                                       .children = batch->schemas,
                                       .release = release_schema};
    return 0;
}

static int get_next(struct ArrowArrayStream *stream, struct ArrowArray *ret_array)
{
    static const void *no_nulls[1];
    struct batch *batch = stream->private_data;

    *ret_array = (struct ArrowArray){.length = batch->count > 0 ? batch->arrays[0]->length : 0,
                                     .n_buffers = 1,
                                     .n_children = batch->count,
                                     .buffers = no_nulls,
                                     .children = batch->arrays,
                                     .release = batch->is_read ? NULL : release_array};
    batch->is_read = true;
    return 0;
}

static const char *get_last_error(struct ArrowArrayStream *stream)
{
    (void)stream;
    return NULL;
}

static bool read_column(PyObject *tuple, struct column *column, PyObject **ret_dictionary)
{
    PyObject *buffers[BUFFERS_MAX];
    Py_ssize_t length;

    if (!PyArg_ParseTuple(tuple, "O&sn(OOO)O", native_text, &column->schema.name,
                          &column->schema.format, &length, &buffers[0], &buffers[1], &buffers[2],
                          ret_dictionary))
        return false;
    for (size_t i = 0; i < BUFFERS_MAX; i++) {
        if (buffers[i] != Py_None &&
            PyObject_GetBuffer(buffers[i], &column->views[i], PyBUF_SIMPLE) != 0)
            return false;
        column->buffers[i] = column->views[i].buf;
    }
    column->schema.release = release_schema;
    column->array = (struct ArrowArray){.length = length,
                                        .null_count = -1,
                                        .n_buffers = BUFFERS_MAX,
                                        .buffers = column->buffers,
                                        .release = release_array};
    return true;
}

static bool read_columns(struct batch *batch, PyObject *list)
{
    for (Py_ssize_t i = 0; i < batch->count; i++) {
        struct column *column = &batch->columns[2 * i];
        PyObject *dictionary;

        batch->schemas[i] = &column->schema;
        batch->arrays[i] = &column->array;
        if (!read_column(PyList_GetItem(list, i), column, &dictionary))
            return false;
        if (dictionary == Py_None)
            continue;
        column->schema.dictionary = &column[1].schema;
        column->array.dictionary = &column[1].array;
        if (!read_column(dictionary, &column[1], &dictionary))
            return false;
    }
    return true;
}

PyObject *native_write_columns(PyObject *module, PyObject *args)
{
    PyObject *capsule, *target, *list, *rows = NULL;
    struct batch batch = {0};
    struct ArrowArrayStream stream = {get_schema, get_next, get_last_error, release_stream, &batch};

    (void)module;
    if (!PyArg_ParseTuple(args, "OOO!", &capsule, &target, &PyList_Type, &list))
        return NULL;
    batch.count = PyList_Size(list);
    batch.columns = calloc((size_t)batch.count + 1, 2 * sizeof *batch.columns);
    batch.schemas = calloc((size_t)batch.count + 1, sizeof(void *));
    batch.arrays = calloc((size_t)batch.count + 1, sizeof(void *));
    if (batch.columns == NULL || batch.schemas == NULL || batch.arrays == NULL)
        PyErr_NoMemory();
    else if (read_columns(&batch, list))
        rows = write_stream(capsule, target, &stream);
    for (Py_ssize_t i = 0; batch.columns != NULL && i < 2 * batch.count; i++) {
        for (size_t at = 0; at < BUFFERS_MAX; at++)
            PyBuffer_Release(&batch.columns[i].views[at]);
    }
    free(batch.arrays);
    free(batch.schemas);
    free(batch.columns);
    return rows;
}
