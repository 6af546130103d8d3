#include "client/python/native/native.h"

#define CLIENT "millrace.client"

/* ---- Calls without the GIL ----------------------------------------------------------------- */

static int check_signals(void *ctx)
{
    PyGILState_STATE state = PyGILState_Ensure();
    int raised = PyErr_Occurred() != NULL || PyErr_CheckSignals() != 0;

    (void)ctx;
    PyGILState_Release(state);
    return raised;
}

PyThreadState *native_begin(struct native_client *client)
{
    if (client != NULL)
        client->busy = true;
    millrace_cancel_when(check_signals, NULL);
    return PyEval_SaveThread();
}

PyObject *native_raise(enum millrace_code code, const char *text, uint64_t rows)
{
    PyObject *errors = PyImport_ImportModule("millrace._errors");
    PyObject *error = errors == NULL
                          ? NULL
                          : PyObject_CallMethod(errors, "make", "syK", millrace_code_name(code),
                                                text, (unsigned long long)rows);

    if (error != NULL)
        PyErr_SetObject((PyObject *)Py_TYPE(error), error);
    Py_XDECREF(error);
    Py_XDECREF(errors);
    return NULL;
}

int native_batch(PyObject *capsules, void *ret_batch)
{
    struct native_batch batch;
    PyObject *schema, *array;

    if (!PyArg_ParseTuple(capsules, "OO", &schema, &array) ||
        (batch.schema = PyCapsule_GetPointer(schema, "arrow_schema")) == NULL ||
        (batch.array = PyCapsule_GetPointer(array, "arrow_array")) == NULL)
        return 0;
    *(struct native_batch *)ret_batch = batch;
    return 1;
}

int native_text(PyObject *object, void *ret_text)
{
    if (PyArg_Parse(object, "s", ret_text))
        return 1;
    if (PyErr_Occurred() == PyExc_ValueError) { /* An error of encoding has a subclass. */
        PyErr_Clear();
        native_raise(MILLRACE_INVALID, "a name, a tag or a query must not contain a NUL byte", 0);
    }
    return 0;
}

bool native_end(struct native_client *client, PyThreadState *state, enum millrace_code code,
                const char *text, uint64_t rows)
{
    PyEval_RestoreThread(state);
    if (client != NULL)
        client->busy = false;
    if (code != MILLRACE_OK && PyErr_Occurred() == NULL)
        native_raise(code, text, rows);
    return PyErr_Occurred() == NULL;
}

/* ---- Clients ------------------------------------------------------------------------------- */

struct native_client *native_client_of(PyObject *capsule)
{
    struct native_client *client = PyCapsule_GetPointer(capsule, CLIENT);

    if (client == NULL || (client->m != NULL && !client->busy))
        return client;
    native_raise(MILLRACE_INVALID,
                 client->busy ? "the client is in a call, so a signal handler or a stream that "
                                "is being written cannot use it"
                              : "the client is closed",
                 0);
    return NULL;
}

static void free_client(PyObject *capsule)
{
    struct native_client *client = PyCapsule_GetPointer(capsule, CLIENT);

    millrace_cancel_when(NULL, NULL);
    if (client->process == getpid())
        (void)millrace_close(client->m);
    free(client);
}

static PyObject *connect_client(PyObject *module, PyObject *args)
{
    struct millrace_options options = {0};
    struct native_client *client;
    enum millrace_code code;
    PyThreadState *state;
    PyObject *capsule;

    (void)module;
    if (!PyArg_ParseTuple(args, "sz", &options.nodes, &options.database))
        return NULL;
    if ((client = calloc(1, sizeof *client)) == NULL)
        return PyErr_NoMemory();
    client->process = getpid();
    if ((capsule = PyCapsule_New(client, CLIENT, free_client)) == NULL) {
        free(client);
        return NULL;
    }
    state = native_begin(NULL);
    code = millrace_open_as(&options, NULL, &client->m);
    if (!native_end(NULL, state, code, millrace_last_error(NULL), 0))
        Py_CLEAR(capsule);
    return capsule;
}

static PyObject *close_client(PyObject *module, PyObject *capsule)
{
    struct native_client *client = native_client_of(capsule);
    enum millrace_code code;
    PyThreadState *state;

    (void)module;
    if (client == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_close(client->m);
    client->m = NULL;
    return native_end(client, state, code, millrace_last_error(NULL), 0) ? Py_NewRef(Py_None)
                                                                         : NULL;
}

static PyObject *flush(PyObject *module, PyObject *args)
{
    struct native_client *client;
    enum millrace_code code;
    PyThreadState *state;
    PyObject *capsule;
    unsigned timeout_ms;

    (void)module;
    if (!PyArg_ParseTuple(args, "OI", &capsule, &timeout_ms) ||
        !(client = native_client_of(capsule)))
        return NULL;
    state = native_begin(client);
    code = millrace_flush(client->m, timeout_ms);
    return native_end(client, state, code, millrace_last_error(client->m), 0) ? Py_NewRef(Py_None)
                                                                              : NULL;
}

static PyObject *counts(PyObject *module, PyObject *capsule)
{
    const struct native_client *client = native_client_of(capsule);
    struct millrace_counts got;

    (void)module;
    if (client == NULL)
        return NULL;
    millrace_counts(client->m, &got);
    return Py_BuildValue("KKK", (unsigned long long)got.rows_written,
                         (unsigned long long)got.rows_acknowledged,
                         (unsigned long long)got.rows_failed);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* An unsigned integer is wrapped in a tuple, to distinguish it from a signed one. */
static bool read_value(PyObject *pair, struct millrace_value *value)
{
    PyObject *object;
    Py_ssize_t size = 0;

    if (!PyArg_ParseTuple(pair, "O&O", native_text, &value->name, &object))
        return false;
    if (PyFloat_Check(object)) {
        *value = millrace_double(value->name, PyFloat_AsDouble(object));
    } else if (PyBool_Check(object)) {
        *value = millrace_bool(value->name, object == Py_True);
    } else if (PyLong_Check(object)) {
        *value = millrace_int(value->name, PyLong_AsLongLong(object));
    } else if (PyTuple_Check(object) && PyTuple_Size(object) == 1) {
        *value = millrace_uint(value->name, PyLong_AsUnsignedLongLong(PyTuple_GetItem(object, 0)));
    } else if (PyArg_Parse(object, "s#", &value->as.s.data, &size)) {
        value->type = MILLRACE_STRING_TYPE;
        value->as.s.size = (size_t)size;
    }
    return PyErr_Occurred() == NULL;
}

struct row {
    const char *table;
    long long time_ns;
    struct millrace_tag *tags;
    struct millrace_value *values;
    Py_ssize_t tag_count, value_count;
};

static bool write_row(struct native_client *client, const struct row *row)
{
    PyThreadState *state = native_begin(client);
    uint32_t series = 0;
    enum millrace_code code =
        millrace_series(client->m, row->table, row->tags, (size_t)row->tag_count, &series);

    if (code == MILLRACE_OK)
        code =
            millrace_write(client->m, series, row->time_ns, row->values, (size_t)row->value_count);
    return native_end(client, state, code, millrace_last_error(client->m), 0);
}

/* The lists are the package's own, so no thread changes them while their texts are borrowed. */
static PyObject *write_one(PyObject *module, PyObject *args)
{
    PyObject *capsule, *tags, *values;
    struct native_client *client;
    struct row row;
    bool ok = true;

    (void)module;
    if (!PyArg_ParseTuple(args, "OO&O!O!L", &capsule, native_text, &row.table, &PyList_Type, &tags,
                          &PyList_Type, &values, &row.time_ns) ||
        (client = native_client_of(capsule)) == NULL)
        return NULL;
    row.tag_count = PyList_Size(tags);
    row.value_count = PyList_Size(values);
    row.tags = calloc((size_t)row.tag_count + 1, sizeof *row.tags);
    row.values = calloc((size_t)row.value_count + 1, sizeof *row.values);
    if (row.tags == NULL || row.values == NULL) {
        PyErr_NoMemory();
        ok = false;
    }
    for (Py_ssize_t i = 0; ok && i < row.tag_count; i++)
        ok = PyArg_ParseTuple(PyList_GetItem(tags, i), "O&O&", native_text, &row.tags[i].name,
                              native_text, &row.tags[i].value);
    for (Py_ssize_t i = 0; ok && i < row.value_count; i++)
        ok = read_value(PyList_GetItem(values, i), &row.values[i]);
    ok = ok && write_row(client, &row);
    free(row.tags);
    free(row.values);
    return ok ? Py_NewRef(Py_None) : NULL;
}

static PyObject *reserve_time(PyObject *module, PyObject *unused)
{
    (void)module;
    (void)unused;
    return PyLong_FromLongLong(millrace_now());
}

static PyObject *write_lines(PyObject *module, PyObject *args)
{
    struct native_client *client;
    enum millrace_code code;
    PyThreadState *state;
    PyObject *capsule;
    const char *text;
    Py_ssize_t size;
    long long unit_ns;
    uint64_t rows = 0;

    (void)module;
    if (!PyArg_ParseTuple(args, "Os#L", &capsule, &text, &size, &unit_ns) ||
        (client = native_client_of(capsule)) == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_write_lines(client->m, text, (size_t)size, unit_ns, &rows, NULL);
    if (!native_end(client, state, code, millrace_last_error(client->m), rows))
        return NULL;
    return PyLong_FromUnsignedLongLong(rows);
}

/* ---- The module ---------------------------------------------------------------------------- */

static PyObject *version(PyObject *module, PyObject *unused)
{
    (void)module;
    (void)unused;
    return PyUnicode_FromString(millrace_version());
}

#ifdef __GLIBC__
static void replace_success(int status, void *process)
{
    if ((status & 0xff) != 0 || (intptr_t)process != getpid())
        return;
    (void)fflush(NULL);
    _exit(1);
}
#endif

/* Turn this process's exit status 0 into 1. Returns whether the C library offers that. */
static PyObject *fail_at_exit(PyObject *module, PyObject *unused)
{
    (void)module;
    (void)unused;
#ifdef __GLIBC__
    return PyBool_FromLong(on_exit(replace_success, (void *)(intptr_t)getpid()) == 0);
#else
    return Py_NewRef(Py_False);
#endif
}

static PyMethodDef methods[] = {
    {"version", version, METH_NOARGS, NULL},
    {"fail_at_exit", fail_at_exit, METH_NOARGS, NULL},
    {"reserve_time", reserve_time, METH_NOARGS, NULL},
    {"connect", connect_client, METH_VARARGS, NULL},
    {"close", close_client, METH_O, NULL},
    {"flush", flush, METH_VARARGS, NULL},
    {"counts", counts, METH_O, NULL},
    {"write", write_one, METH_VARARGS, NULL},
    {"write_lines", write_lines, METH_VARARGS, NULL},
    {"write_stream", native_write_stream, METH_VARARGS, NULL},
    {"write_columns", native_write_columns, METH_VARARGS, NULL},
    {"query", native_result_query, METH_VARARGS, NULL},
    {"open_stream", native_result_open, METH_VARARGS, NULL},
    {"read", native_result_read, METH_VARARGS, NULL},
    {"close_stream", native_result_close, METH_O, NULL},
    {"warnings", native_result_warnings, METH_O, NULL},
    {"schema", native_result_schema, METH_O, NULL},
    {"batches", native_result_batches, METH_O, NULL},
    {"export", native_result_export, METH_O, NULL},
    {"scan", native_parts_scan, METH_VARARGS, NULL},
    {"databases", native_parts_databases, METH_O, NULL},
    {"status", native_parts_status, METH_O, NULL},
    {"open_feed", native_parts_open_feed, METH_VARARGS, NULL},
    {"feed_state", native_parts_feed_state, METH_O, NULL},
    {"catch_up", native_parts_catch_up, METH_VARARGS, NULL},
    {"read_feed", native_parts_read_feed, METH_VARARGS, NULL},
    {"commit", native_parts_commit, METH_O, NULL},
    {"positions", native_parts_positions, METH_O, NULL},
    {"drop_position", native_parts_drop_position, METH_VARARGS, NULL},
    {"count_hours", native_hours_count, METH_VARARGS, NULL},
    {"pack", native_cells_pack, METH_VARARGS, NULL},
    {"overlay", native_cells_overlay, METH_VARARGS, NULL},
    {"unpack", native_cells_unpack, METH_VARARGS, NULL},
    {NULL, NULL, 0, NULL},
};

PyMODINIT_FUNC PyInit__native(void);

PyMODINIT_FUNC PyInit__native(void)
{
    static struct PyModuleDef module = {PyModuleDef_HEAD_INIT, .m_name = "millrace._native",
                                        .m_size = -1, .m_methods = methods};

    return PyModule_Create(&module);
}
