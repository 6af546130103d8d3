/*
 * native_parts.c - change feeds and scans, whose rows arrive in parts.
 *
 * A part is passed to a Python function as (table, rows, columns), without the columns that have no
 * value. A column is (name, kind, type, valid, values, text), with copies of its data: a byte for
 * each row that says whether it has a value, and 8 bytes for each value. Strings have rows + 1
 * offsets into `text` instead. catch_up() passes fields without their data. Names and strings are
 * bytes, because they need not be UTF-8. An exception of the function ends the call.
 */
#include "client/python/native/native.h"

#include <string.h>

#include "client/lib/query.h"
#include "client/lib/result.h"
#include "client/millrace_changes.h"

#define FEED "millrace.feed"

/* A column is sparse if it has at most one value in SPARSE_ROWS rows. */
enum { SPARSE_ROWS = 8 };

/* ---- Parts --------------------------------------------------------------------------------- */

/* `ret_data` gets the bytes, which the caller fills. */
static PyObject *new_bytes(size_t size, char **ret_data)
{
    PyObject *bytes = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size);

    *ret_data = bytes == NULL ? NULL : PyBytes_AsString(bytes);
    return bytes;
}

static PyObject *copy_strings(const struct column *column, size_t rows, PyObject **ret_text)
{
    char *ends, *text;
    PyObject *offsets = new_bytes((rows + 1) * sizeof(uint64_t), &ends);
    uint64_t size = 0;

    for (size_t row = 0; offsets != NULL && row <= rows; row++) {
        memcpy(ends + row * sizeof size, &size, sizeof size);
        size += row < rows && column->present[row] ? column_string_size(column->values[row]) : 0;
    }
    *ret_text = new_bytes((size_t)size, &text);
    for (size_t row = 0; *ret_text != NULL && offsets != NULL && row < rows; row++) {
        struct slice string =
            column->present[row] ? columns_text(column, row) : (struct slice){"", 0};

        memcpy(text, string.data, string.size);
        text += string.size;
    }
    return offsets;
}

static size_t next_value(const struct column *column, size_t row, size_t rows)
{
    const uint8_t *found = memchr(column->present + row, 1, rows - row);

    return found != NULL ? (size_t)(found - column->present) : rows;
}

static PyObject *copy_numbers(const struct column *column, size_t rows,
                              struct native_shared *shared)
{
    size_t size = rows * sizeof *column->values, count = 0, at;
    uint64_t used = 0;
    char *values;

    for (size_t row = next_value(column, 0, rows); row < rows && used != UINT64_MAX;
         row = next_value(column, row + 1, rows))
        used |= ++count > rows / SPARSE_ROWS ? UINT64_MAX : shared->used[row];
    if (count == 0 || used == UINT64_MAX)
        return PyBytes_FromStringAndSize((const char *)column->values, (Py_ssize_t)size);
    at = (size_t)__builtin_ctzll(~used);
    if (shared->buffers[at] == NULL) {
        if ((shared->buffers[at] = new_bytes(size, &values)) == NULL)
            return NULL;
        memset(values, 0, size);
    }
    values = PyBytes_AsString(shared->buffers[at]);
    for (size_t row = next_value(column, 0, rows); row < rows;
         row = next_value(column, row + 1, rows)) {
        memcpy(values + row * sizeof *column->values, &column->values[row], sizeof *column->values);
        shared->used[row] |= UINT64_C(1) << at;
    }
    return Py_NewRef(shared->buffers[at]);
}

PyObject *native_parts_column(const struct column *column, size_t rows,
                              struct native_shared *shared)
{
    PyObject *values, *text;

    if (column->type == FIELD_STRING) {
        values = copy_strings(column, rows, &text);
    } else {
        values = copy_numbers(column, rows, shared);
        text = PyBytes_FromString("");
    }
    return Py_BuildValue("yiiy#NN", column->name, (int)column->kind, (int)column->type,
                         (const char *)column->present, (Py_ssize_t)rows, values, text);
}

void native_parts_unshare(struct native_shared *shared)
{
    for (size_t i = 0; i < NATIVE_SHARED_MAX; i++)
        Py_XDECREF(shared->buffers[i]);
    free(shared->used);
}

/* Append `item`, whose reference is taken. If that fails or `item` is NULL, clear the list. */
static void append(PyObject **list, PyObject *item)
{
    if (item == NULL || PyList_Append(*list, item) != 0)
        Py_CLEAR(*list);
    Py_XDECREF(item);
}

/* The library does not sort the rows of a part, so they are in the order of its columns. */
static PyObject *copy_columns(const struct millrace_result *part, bool has_fields)
{
    size_t rows = millrace_result_rows(part);
    struct native_shared shared = {.used = calloc(rows + 1, sizeof *shared.used)};
    PyObject *columns = shared.used != NULL ? PyList_New(0) : PyErr_NoMemory();

    for (size_t i = 0; columns != NULL && rows > 0 && i < millrace_result_columns(part); i++) {
        const struct column *column = &part->columns.columns[part->order[i]];
        bool has_data = has_fields || column->kind != COLUMN_FIELD;

        if (next_value(column, 0, rows) < rows)
            append(&columns, native_parts_column(column, has_data ? rows : 0, &shared));
    }
    native_parts_unshare(&shared);
    return columns;
}

/* The library calls this without the GIL. */
static int deliver(void *function, const char *table, const struct millrace_result *part,
                   bool has_fields)
{
    PyGILState_STATE state = PyGILState_Ensure();
    PyObject *columns = PyErr_Occurred() == NULL ? copy_columns(part, has_fields) : NULL;
    PyObject *returned = NULL;
    bool failed;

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

    return deliver(scan->function, scan->table, part, true);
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
    PyObject *owner, *table = Py_None, *capsule = NULL;
    enum millrace_code code;
    PyThreadState *state;

    (void)module;
    if (!PyArg_ParseTuple(args, "OO&|O", &owner, native_text, &options.name, &table) ||
        (table != Py_None && !native_text(table, &options.table)) ||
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

static int deliver_changed(void *function, const char *table, const struct millrace_result *part)
{
    return deliver(function, table, part, false);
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
        code = millrace_changes(feed, deliver_changed, function);
    while (code == MILLRACE_OK);
    return finish(client, state, code == MILLRACE_END ? MILLRACE_OK : code);
}

static int deliver_whole(void *function, const char *table, const struct millrace_result *part)
{
    return deliver(function, table, part, true);
}

/* Deliver a few MiB from each shard at most, and return whether the feed has caught up. */
PyObject *native_parts_read_feed(PyObject *module, PyObject *args)
{
    struct native_client *client;
    PyObject *capsule, *function;
    struct millrace_feed *feed;
    enum millrace_code code;
    PyThreadState *state;
    bool is_current;

    (void)module;
    if (!PyArg_ParseTuple(args, "OO", &capsule, &function) ||
        (feed = feed_of(capsule, &client)) == NULL)
        return NULL;
    state = native_begin(client);
    code = millrace_changes(feed, deliver_whole, function);
    is_current = code == MILLRACE_END;
    if (!native_end(client, state, is_current ? MILLRACE_OK : code, millrace_last_error(client->m),
                    0))
        return NULL;
    return PyBool_FromLong(is_current);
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
