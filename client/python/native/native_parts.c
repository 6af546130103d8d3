/*
 * native_parts.c - change feeds and scans, whose rows arrive in parts.
 *
 * A part is passed to a Python function as (table, rows, columns). A column is (name, kind, type,
 * valid, values, text), with copies of its data: a byte for each row that says whether it has a
 * value, and 8 bytes for each value. Strings have rows + 1 offsets into `text` instead. Names and
 * strings are bytes, because they need not be UTF-8. An exception of the function ends the call.
 */
#include "client/python/native/native.h"

#include <string.h>

#include "client/lib/query.h"
#include "client/millrace_changes.h"

#define FEED "millrace.feed"

/* ---- Parts --------------------------------------------------------------------------------- */

static PyObject *copy_text(const struct millrace_result *part, size_t column, size_t size)
{
    PyObject *text = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size);
    char *next = text == NULL ? NULL : PyBytes_AsString(text);
    struct millrace_value value;

    for (size_t row = 0; next != NULL && size > 0 && row < millrace_result_rows(part); row++) {
        if (millrace_result_get(part, row, column, &value) && value.as.s.size > 0) {
            memcpy(next, value.as.s.data, value.as.s.size);
            next += value.as.s.size;
        }
    }
    return text;
}

static PyObject *copy_column(const struct millrace_result *part, size_t column)
{
    size_t rows = millrace_result_rows(part), text_size = 0;
    enum millrace_kind kind = millrace_result_kind(part, column);
    enum millrace_type type = millrace_result_type(part, column);
    uint64_t *values = calloc(rows + 1, sizeof *values);
    char *valid = calloc(rows + 1, 1);
    PyObject *copy;

    for (size_t row = 0; values != NULL && valid != NULL && row < rows; row++) {
        struct millrace_value value;

        valid[row] = (char)millrace_result_get(part, row, column, &value);
        if (type == MILLRACE_STRING_TYPE) {
            text_size += valid[row] ? value.as.s.size : 0;
            values[row + 1] = text_size;
        } else if (valid[row] && type == MILLRACE_BOOL_TYPE) {
            values[row] = value.as.b != 0;
        } else if (valid[row]) {
            memcpy(&values[row], &value.as, sizeof *values);
        }
    }
    copy = values == NULL || valid == NULL
               ? PyErr_NoMemory()
               : Py_BuildValue("yiiy#y#N", millrace_result_name(part, column), (int)kind, (int)type,
                               valid, (Py_ssize_t)rows, (const char *)values,
                               (Py_ssize_t)((rows + 1) * sizeof *values),
                               copy_text(part, column, text_size));
    free(values);
    free(valid);
    return copy;
}

/* Append `item`, whose reference is taken. If that fails or `item` is NULL, clear the list. */
static void append(PyObject **list, PyObject *item)
{
    if (item == NULL || PyList_Append(*list, item) != 0)
        Py_CLEAR(*list);
    Py_XDECREF(item);
}

/* The library calls this without the GIL. */
static int deliver(void *function, const char *table, const struct millrace_result *part)
{
    PyGILState_STATE state = PyGILState_Ensure();
    PyObject *columns = PyErr_Occurred() == NULL ? PyList_New(0) : NULL, *returned = NULL;
    bool failed;

    for (size_t i = 0; columns != NULL && i < millrace_result_columns(part); i++)
        append(&columns, copy_column(part, i));
    if (columns != NULL)
        returned = PyObject_CallFunction(function, "ynO", table,
                                         (Py_ssize_t)millrace_result_rows(part), columns);
    failed = returned == NULL;
    Py_XDECREF(returned);
    Py_XDECREF(columns);
    PyGILState_Release(state);
    return failed;
}

/* ---- Queries ------------------------------------------------------------------------------- */

struct scan {
    PyObject *function;
    const char *table;
};

static int deliver_scanned(void *ctx, const struct millrace_result *part)
{
    const struct scan *scan = ctx;

    return deliver(scan->function, scan->table, part);
}

static PyObject *finish(struct native_client *client, PyThreadState *state, enum millrace_code code)
{
    return native_end(client, state, code, millrace_last_error(client->m), 0) ? Py_NewRef(Py_None)
                                                                              : NULL;
}

PyObject *native_parts_scan(PyObject *module, PyObject *args)
{
    struct millrace_condition where = {0};
    struct millrace_query query = {.where = &where, .consistency = "linearizable"};
    struct native_client *client;
    long long from_ns, to_ns;
    PyThreadState *state;
    PyObject *capsule;
    struct scan scan;

    (void)module;
    if (!PyArg_ParseTuple(args, "OyyyLLO", &capsule, &scan.table, &where.tag, &where.value,
                          &from_ns, &to_ns, &scan.function) ||
        (client = native_client_of(capsule)) == NULL)
        return NULL;
    query.table = scan.table;
    query.where_count = where.tag[0] != '\0';
    query.from_ns = from_ns;
    query.to_ns = to_ns;
    state = native_begin(client);
    return finish(client, state, millrace_scan_verbatim(client->m, &query, deliver_scanned, &scan));
}

PyObject *native_parts_databases(PyObject *module, PyObject *capsule)
{
    struct native_client *client = native_client_of(capsule);
    struct millrace_database *databases = NULL;
    enum millrace_code code;
    PyThreadState *state;
    PyObject *list = NULL;
    size_t count = 0;

    (void)module;
    if (client == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_databases(client->m, &databases, &count);
    if (native_end(client, state, code, millrace_last_error(client->m), 0))
        list = PyList_New(0);
    for (size_t i = 0; list != NULL && i < count; i++)
        append(&list, Py_BuildValue("yKK", databases[i].name,
                                    (unsigned long long)databases[i].retention_ns,
                                    (unsigned long long)databases[i].retention_bytes));
    free(databases);
    return list;
}

PyObject *native_parts_status(PyObject *module, PyObject *capsule)
{
    struct native_client *client = native_client_of(capsule);
    enum millrace_code code;
    PyThreadState *state;
    PyObject *text = NULL;
    char *json = NULL;

    (void)module;
    if (client == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_status(client->m, 0, &json);
    if (native_end(client, state, code, millrace_last_error(client->m), 0))
        text = PyBytes_FromString(json);
    free(json);
    return text;
}

/* ---- Feeds --------------------------------------------------------------------------------- */

/* The context of a feed's capsule is a reference to the capsule of its client. */
static void free_feed(PyObject *capsule)
{
    millrace_changes_close(PyCapsule_GetPointer(capsule, FEED));
    Py_XDECREF((PyObject *)PyCapsule_GetContext(capsule));
}

/* Return the feed in a capsule if its client is open and idle. Otherwise raise, and return NULL. */
static struct millrace_feed *feed_of(PyObject *capsule, struct native_client **ret_client)
{
    struct millrace_feed *feed = PyCapsule_GetPointer(capsule, FEED);

    *ret_client = feed == NULL ? NULL : native_client_of(PyCapsule_GetContext(capsule));
    return *ret_client == NULL ? NULL : feed;
}

PyObject *native_parts_open_feed(PyObject *module, PyObject *args)
{
    struct millrace_feed_options options = {.size = sizeof options};
    struct millrace_feed *feed = NULL;
    struct native_client *client;
    PyObject *owner, *capsule = NULL;
    enum millrace_code code;
    PyThreadState *state;

    (void)module;
    if (!PyArg_ParseTuple(args, "Os", &owner, &options.name) ||
        (client = native_client_of(owner)) == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_changes_open(client->m, &options, &feed);
    if (native_end(client, state, code, millrace_last_error(client->m), 0))
        capsule = PyCapsule_New(feed, FEED, free_feed);
    if (capsule == NULL) {
        millrace_changes_close(feed);
        return NULL;
    }
    (void)PyCapsule_SetContext(capsule, Py_NewRef(owner));
    return Py_BuildValue("NII", capsule, millrace_changes_state(feed)->is_new,
                         millrace_changes_state(feed)->generation);
}

PyObject *native_parts_feed_state(PyObject *module, PyObject *capsule)
{
    const struct millrace_feed *feed = PyCapsule_GetPointer(capsule, FEED);

    (void)module;
    if (feed == NULL)
        return NULL;
    return Py_BuildValue("KI", (unsigned long long)millrace_changes_state(feed)->version,
                         millrace_changes_state(feed)->interruptions);
}

PyObject *native_parts_catch_up(PyObject *module, PyObject *args)
{
    struct native_client *client;
    PyObject *capsule, *function;
    struct millrace_feed *feed;
    enum millrace_code code;
    PyThreadState *state;

    (void)module;
    if (!PyArg_ParseTuple(args, "OO", &capsule, &function) ||
        (feed = feed_of(capsule, &client)) == NULL)
        return NULL;
    state = native_begin(client);
    do
        code = millrace_changes(feed, deliver, function);
    while (code == MILLRACE_OK);
    return finish(client, state, code == MILLRACE_END ? MILLRACE_OK : code);
}

PyObject *native_parts_commit(PyObject *module, PyObject *capsule)
{
    struct native_client *client;
    struct millrace_feed *feed = feed_of(capsule, &client);
    enum millrace_code code;
    PyThreadState *state;

    (void)module;
    if (feed == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_changes_commit(feed);
    return native_end(client, state, code, millrace_last_error(client->m), 0)
               ? PyBool_FromLong(millrace_changes_state(feed)->lost != 0)
               : NULL;
}

PyObject *native_parts_positions(PyObject *module, PyObject *capsule)
{
    struct native_client *client = native_client_of(capsule);
    struct millrace_position *positions = NULL;
    enum millrace_code code;
    PyThreadState *state;
    PyObject *list = NULL;
    size_t count = 0;

    (void)module;
    if (client == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_changes_list(client->m, &positions, &count);
    if (native_end(client, state, code, millrace_last_error(client->m), 0))
        list = PyList_New(0);
    for (size_t i = 0; list != NULL && i < count; i++)
        append(&list, PyUnicode_FromString(positions[i].name));
    free(positions);
    return list;
}

PyObject *native_parts_drop_position(PyObject *module, PyObject *args)
{
    struct native_client *client;
    PyThreadState *state;
    PyObject *capsule;
    const char *name;

    (void)module;
    if (!PyArg_ParseTuple(args, "Os", &capsule, &name) ||
        (client = native_client_of(capsule)) == NULL)
        return NULL;
    state = native_begin(client);
    return finish(client, state, millrace_changes_drop(client->m, name));
}
