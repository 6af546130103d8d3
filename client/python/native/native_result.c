/*
 * native_result.c - query results, for the package and for other Arrow libraries.
 *
 *     live result     reads its batches from the site, once, over a connection of its own
 *     stored result   holds batches in memory, and can be exported any number of times
 *
 * Other libraries call the streams and arrays that they were given on any thread, with or without
 * the GIL, and even after the interpreter has gone. So a result refers to no Python object.
 */
#include "client/python/native/native.h"

#include <stdatomic.h>

#define RESULT "millrace.result"

struct result {
    atomic_uint
        /* Held by its capsule, by exported streams and arrays, and by results that were read from
         * it. */
        references;
    struct result *origin;      /* For a stored result, the live result that has its schema. */
    struct ArrowArray *batches; /* Owned. */
    size_t count, capacity;

    /* The following members belong to a live result. */
    struct ArrowArrayStream stream;
    struct millrace_cursor *cursor; /* Borrowed from `stream`. */
    /* Owned; NULL if it is closed, or if the query runs on another client's connection. */
    struct millrace *connection;
    pid_t process;
    atomic_bool busy; /* Guards all of these but the stream's schema, which is constant. */
    bool closed;
    atomic_bool started;
};

/* What has gone wrong, for a caller that may not hold the GIL. */
struct failure {
    enum millrace_code code;
    char text[300];
};

static bool fail(struct failure *failure, enum millrace_code code, const char *text)
{
    failure->code = code;
    (void)snprintf(failure->text, sizeof failure->text, "%s", text);
    return false;
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

static struct result *hold(struct result *result)
{
    atomic_fetch_add(&result->references, 1);
    return result;
}

static struct result *new_result(struct result *origin)
{
    struct result *result = calloc(1, sizeof *result);

    if (result == NULL)
        return NULL;
    result->origin = origin != NULL ? hold(origin) : NULL;
    result->process = getpid();
    return hold(result);
}

static void disconnect(struct result *live)
{
    millrace_cancel_when(NULL, NULL);
    (void)millrace_close(live->connection);
    live->connection = NULL;
}

static void drop(struct result *result)
{
    while (result != NULL && atomic_fetch_sub(&result->references, 1) == 1) {
        struct result *origin = result->origin;

        for (size_t i = 0; i < result->count; i++)
            result->batches[i].release(&result->batches[i]);
        if (result->connection != NULL && result->process == getpid())
            disconnect(result);
        if (result->connection == NULL && result->stream.release != NULL)
            result->stream.release(&result->stream);
        free(result->batches);
        free(result);
        result = origin;
    }
}

static void free_capsule(PyObject *capsule)
{
    drop(PyCapsule_GetPointer(capsule, RESULT));
}

/* Wrap a result in a capsule, which takes over one reference. */
static PyObject *wrap(struct result *result)
{
    PyObject *capsule = PyCapsule_New(result, RESULT, free_capsule);

    if (capsule == NULL)
        drop(result);
    return capsule;
}

static struct result *live_of(struct result *result)
{
    return result->origin != NULL ? result->origin : result;
}

/* ---- Reading, without the GIL -------------------------------------------------------------- */

static bool lock(struct result *live, struct failure *failure)
{
    if (live->process != getpid())
        return fail(failure, MILLRACE_INVALID, "the stream belongs to the parent process");
    if (atomic_exchange(&live->busy, true))
        return fail(failure, MILLRACE_INVALID, "another thread is reading the stream");
    return true;
}

/* A stream has one schema, so the results of further statements have nowhere to go. */
static bool finish(struct result *live, struct failure *failure)
{
    struct ArrowArrayStream next;
    enum millrace_code code = millrace_cursor_stream(live->cursor, &next);

    if (code == MILLRACE_OK) {
        next.release(&next);
        fail(failure, MILLRACE_INVALID,
             "a stream has only the first statement's rows: use query_all()");
    } else if (code != MILLRACE_END) {
        fail(failure, code, millrace_last_error(NULL));
    }
    disconnect(live);
    return code == MILLRACE_END;
}

static bool read_batch(struct result *live, struct ArrowArray *ret_batch, struct failure *failure)
{
    bool ok;

    if (!lock(live, failure))
        return false;
    live->started = true;
    if (live->closed)
        ok = fail(failure, MILLRACE_INVALID, "the stream is closed");
    else if (live->stream.get_next(&live->stream, ret_batch) != 0)
        ok = fail(failure, millrace_cursor_code(live->cursor),
                  live->stream.get_last_error(&live->stream));
    else
        ok = ret_batch->release != NULL || live->connection == NULL || finish(live, failure);
    atomic_store(&live->busy, false);
    return ok;
}

/* Read up to `most` batches into a stored result, with one dictionary for each tag. On an error,
 * return NULL and set `failure`. */
static struct result *store(struct result *live, size_t most, struct failure *failure)
{
    struct result *stored = new_result(live);
    bool ok = stored != NULL || fail(failure, MILLRACE_NO_MEMORY, "no memory for a result");
    enum millrace_code code;

    while (ok && stored->count < most) {
        if (stored->count == stored->capacity) {
            void *more =
                realloc(stored->batches, (2 * stored->count + 1) * sizeof *stored->batches);

            if (more == NULL) {
                ok = fail(failure, MILLRACE_NO_MEMORY, "no memory for a result");
                break;
            }
            stored->batches = more;
            stored->capacity = 2 * stored->count + 1;
        }
        ok = read_batch(live, &stored->batches[stored->count], failure);
        if (!ok || stored->batches[stored->count].release == NULL)
            break;
        stored->count++;
    }
    if (ok && (code = millrace_unify_dictionaries(stored->batches, stored->count)) != MILLRACE_OK)
        ok = fail(failure, code, millrace_last_error(NULL));
    if (!ok)
        drop(stored);
    return ok ? stored : NULL;
}

/* Return the next statement's result, or NULL. After the last result, the code of `failure` stays
 * MILLRACE_OK. */
static struct result *next_result(struct millrace_cursor *cursor, struct failure *failure)
{
    struct result *live = new_result(NULL);
    enum millrace_code code;

    if (live == NULL) {
        fail(failure, MILLRACE_NO_MEMORY, "no memory for a result");
        return NULL;
    }
    live->cursor = cursor;
    code = millrace_cursor_stream(cursor, &live->stream);
    if (code == MILLRACE_OK)
        return live;
    if (code != MILLRACE_END)
        fail(failure, code, millrace_last_error(NULL));
    drop(live);
    return NULL;
}

/* ---- Queries ------------------------------------------------------------------------------- */

static PyObject *warnings_of(const struct millrace_cursor *cursor)
{
    const char *text = millrace_cursor_warnings(cursor);

    return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace");
}

/* Start the query that `args` describe. Returns NULL if an exception is set. */
static struct millrace_cursor *start(PyObject *args, struct native_client **ret_client)
{
    struct millrace_text_options options = {.size = sizeof options};
    struct millrace_cursor *cursor = NULL;
    long long start_ns, end_ns, step_ns;
    unsigned long long lookback_ms;
    struct native_client *client;
    enum millrace_code code;
    PyThreadState *state;
    PyObject *capsule;
    const char *text;
    int is_promql;

    if (!PyArg_ParseTuple(args, "O(O&pLLLKzzII)", &capsule, native_text, &text, &is_promql,
                          &start_ns, &end_ns, &step_ns, &lookback_ms, &options.params,
                          &options.consistency, &options.timeout_ms, &options.plain_tags) ||
        (client = native_client_of(capsule)) == NULL)
        return NULL;
    options.lookback_ms = lookback_ms;
    state = native_begin(client);
    code = is_promql
               ? millrace_promql(client->m, text, start_ns, end_ns, step_ns, &options, &cursor)
               : millrace_influxql(client->m, text, &options, &cursor);
    *ret_client = client;
    if (native_end(client, state, code, millrace_last_error(client->m), 0))
        return cursor;
    millrace_cursor_close(cursor);
    return NULL;
}

/* Append the next result and its warnings. Returns false if there is none, or if an exception is
 * set. */
static bool append_result(struct native_client *client, struct millrace_cursor *cursor,
                          PyObject *list)
{
    struct failure failure = {.code = MILLRACE_OK};
    PyThreadState *state = native_begin(client);
    struct result *live = next_result(cursor, &failure);
    struct result *stored = live != NULL ? store(live, SIZE_MAX, &failure) : NULL;
    PyObject *pair;
    bool ok;

    drop(live);
    if (!native_end(client, state, failure.code, failure.text, 0) || stored == NULL) {
        drop(stored);
        return false;
    }
    pair = Py_BuildValue("NN", wrap(stored), warnings_of(cursor));
    ok = pair != NULL && PyList_Append(list, pair) == 0;
    Py_XDECREF(pair);
    return ok;
}

PyObject *native_result_query(PyObject *module, PyObject *args)
{
    struct native_client *client = NULL;
    struct millrace_cursor *cursor = start(args, &client);
    PyObject *list = cursor != NULL ? PyList_New(0) : NULL;

    (void)module;
    while (list != NULL && append_result(client, cursor, list))
        ;
    if (PyErr_Occurred() != NULL)
        Py_CLEAR(list);
    millrace_cursor_close(cursor);
    return list;
}

/* The result takes over the client's connection. */
PyObject *native_result_open(PyObject *module, PyObject *args)
{
    struct failure failure = {.code = MILLRACE_OK};
    struct native_client *client = NULL;
    struct millrace_cursor *cursor = start(args, &client);
    PyThreadState *state;
    struct result *live;

    (void)module;
    if (cursor == NULL)
        return NULL;
    state = native_begin(client);
    live = next_result(cursor, &failure);
    millrace_cursor_close(cursor);
    if (!native_end(client, state, failure.code, failure.text, 0) || live == NULL) {
        drop(live);
        return NULL;
    }
    live->connection = client->m;
    client->m = NULL;
    return wrap(live);
}

PyObject *native_result_read(PyObject *module, PyObject *args)
{
    struct failure failure = {.code = MILLRACE_OK};
    struct result *live, *stored;
    PyThreadState *state;
    PyObject *capsule;
    Py_ssize_t most;

    (void)module;
    if (!PyArg_ParseTuple(args, "On", &capsule, &most) ||
        !(live = PyCapsule_GetPointer(capsule, RESULT)))
        return NULL;
    state = native_begin(NULL);
    stored = store(live, (size_t)most, &failure);
    if (native_end(NULL, state, failure.code, failure.text, 0))
        return wrap(stored);
    drop(stored);
    return NULL;
}

PyObject *native_result_close(PyObject *module, PyObject *capsule)
{
    struct result *live = PyCapsule_GetPointer(capsule, RESULT);
    struct failure failure;

    (void)module;
    if (live == NULL)
        return NULL;
    if (live->process != getpid())
        return Py_NewRef(Py_None);
    if (!lock(live, &failure))
        return native_raise(failure.code, failure.text, 0);
    live->closed = true;
    disconnect(live);
    atomic_store(&live->busy, false);
    return Py_NewRef(Py_None);
}

PyObject *native_result_warnings(PyObject *module, PyObject *capsule)
{
    struct result *live = PyCapsule_GetPointer(capsule, RESULT);
    struct failure failure;
    PyObject *text;

    (void)module;
    if (live == NULL)
        return NULL;
    if (!lock(live, &failure))
        return native_raise(failure.code, failure.text, 0);
    text = warnings_of(live->cursor);
    atomic_store(&live->busy, false);
    return text;
}

/* ---- Columns for the package --------------------------------------------------------------- */

/* Set an element of a new list, or clear the list if there is no element. */
static void set_item(PyObject **list, int64_t at, PyObject *item)
{
    if (item == NULL)
        Py_CLEAR(*list);
    else
        (void)PyList_SetItem(*list, (Py_ssize_t)at, item);
}

PyObject *native_result_schema(PyObject *module, PyObject *capsule)
{
    struct result *result = PyCapsule_GetPointer(capsule, RESULT);
    struct ArrowSchema schema;
    PyObject *list;

    (void)module;
    if (result == NULL)
        return NULL;
    if (live_of(result)->stream.get_schema(&live_of(result)->stream, &schema) != 0)
        return PyErr_NoMemory();
    list = PyList_New((Py_ssize_t)schema.n_children);
    for (int64_t i = 0; list != NULL && i < schema.n_children; i++)
        set_item(&list, i,
                 Py_BuildValue("ss", schema.children[i]->name, schema.children[i]->format));
    schema.release(&schema);
    return list;
}

static PyObject *view(const void *buffer, int64_t size)
{
    if (buffer == NULL)
        return Py_NewRef(Py_None);
    return PyMemoryView_FromMemory((char *)buffer, (Py_ssize_t)size, PyBUF_READ);
}

/* (validity, values, offsets, text), of which the last two are the dictionary's if it has one. */
static PyObject *views_of(const struct ArrowArray *array, char format)
{
    const struct ArrowArray *strings = format == 'i' ? array->dictionary : array;
    const int32_t *offsets = format == 'i' || format == 'u' ? strings->buffers[1] : NULL;
    int64_t bitmap = (array->length + 7) / 8, count = strings->length;
    int64_t size = format == 'b' ? bitmap : array->length * (format == 'i' ? 4 : 8);

    return Py_BuildValue(
        "NNNN", view(array->buffers[0], bitmap),
        view(format == 'u' ? NULL : array->buffers[1], size), view(offsets, (count + 1) * 4),
        view(offsets != NULL ? strings->buffers[2] : NULL, offsets != NULL ? offsets[count] : 0));
}

/* The views are valid while the capsule lives. */
PyObject *native_result_batches(PyObject *module, PyObject *capsule)
{
    struct result *stored = PyCapsule_GetPointer(capsule, RESULT);
    struct ArrowSchema schema;
    PyObject *list;

    (void)module;
    if (stored == NULL)
        return NULL;
    if (live_of(stored)->stream.get_schema(&live_of(stored)->stream, &schema) != 0)
        return PyErr_NoMemory();
    list = PyList_New((Py_ssize_t)stored->count);
    for (size_t at = 0; list != NULL && at < stored->count; at++) {
        const struct ArrowArray *batch = &stored->batches[at];
        PyObject *columns = PyList_New((Py_ssize_t)batch->n_children);

        for (int64_t i = 0; columns != NULL && i < batch->n_children; i++)
            set_item(&columns, i, views_of(batch->children[i], schema.children[i]->format[0]));
        set_item(&list, (int64_t)at, Py_BuildValue("LN", (long long)batch->length, columns));
    }
    schema.release(&schema);
    return list;
}

/* ---- Streams for other libraries ----------------------------------------------------------- */

/* An array that shares the buffers of a stored result. */
struct shared {
    struct result *result;
    struct ArrowArray **pointers;
    struct ArrowArray parts[]; /* The children, then the dictionary. */
};

static void release_shared(struct ArrowArray *array)
{
    struct shared *shared = array->private_data;

    for (int64_t i = 0; i <= array->n_children; i++) {
        if (shared->parts[i].release != NULL)
            shared->parts[i].release(&shared->parts[i]);
    }
    drop(shared->result);
    free(shared->pointers);
    free(shared);
    array->release = NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): batch, column and dictionary are three levels. */
static bool share(struct result *result, const struct ArrowArray *array,
                  struct ArrowArray *ret_array)
{
    size_t count = (size_t)array->n_children;
    struct shared *shared = calloc(1, sizeof *shared + (count + 1) * sizeof *shared->parts);
    struct ArrowArray copy = *array;
    bool ok;

    if (shared == NULL)
        return false;
    shared->result = hold(result);
    copy.children = shared->pointers = calloc(count + 1, sizeof(void *));
    copy.dictionary = array->dictionary != NULL ? &shared->parts[count] : NULL;
    copy.release = release_shared;
    copy.private_data = shared;
    ok = shared->pointers != NULL &&
         (array->dictionary == NULL || share(result, array->dictionary, copy.dictionary));
    for (size_t i = 0; ok && i < count; i++) {
        shared->pointers[i] = &shared->parts[i];
        ok = share(result, array->children[i], &shared->parts[i]);
    }
    if (ok)
        *ret_array = copy;
    else
        release_shared(&copy);
    return ok;
}

struct outlet {
    struct result *result;
    size_t at; /* The next batch of a stored result. */
    struct failure failure;
};

static int raise_later(void *error)
{
    PyErr_SetObject((PyObject *)Py_TYPE((PyObject *)error), error);
    Py_DECREF((PyObject *)error);
    return -1;
}

/* The reader does not expect an exception, so that is raised when Python code runs again. */
static int check_signals(void *ctx)
{
    PyGILState_STATE state = PyGILState_Ensure();
    int raised = PyErr_Occurred() == NULL && PyErr_CheckSignals() != 0;
    PyObject *type, *error, *traceback;

    (void)ctx;
    if (raised) {
        PyErr_Fetch(&type, &error, &traceback);
        PyErr_NormalizeException(&type, &error, &traceback);
        Py_XDECREF(type);
        Py_XDECREF(traceback);
        if (Py_AddPendingCall(raise_later, error) != 0)
            Py_DECREF(error);
    }
    PyGILState_Release(state);
    return raised;
}

/* Issue the warnings of a live result that has ended. If a filter turns one into an exception, the
 * stream fails, since the reader does not expect an exception. */
static bool pass_warnings(const struct result *live, struct failure *failure)
{
    const char *text = millrace_cursor_warnings(live->cursor);
    PyGILState_STATE state;
    bool ok = true;

    if (text[0] == '\0')
        return true;
    state = PyGILState_Ensure();
    if (PyErr_Occurred() == NULL) {
        PyObject *errors = PyImport_ImportModule("millrace._errors");
        PyObject *none = errors == NULL ? NULL
                                        : PyObject_CallMethod(errors, "warn_query", "N",
                                                              warnings_of(live->cursor));

        ok = none != NULL || fail(failure, MILLRACE_INVALID, text);
        PyErr_Clear();
        Py_XDECREF(none);
        Py_XDECREF(errors);
    }
    PyGILState_Release(state);
    return ok;
}

static int export_schema(struct ArrowArrayStream *stream, struct ArrowSchema *ret_schema)
{
    struct result *live = live_of(((struct outlet *)stream->private_data)->result);

    return live->stream.get_schema(&live->stream, ret_schema);
}

static int export_next(struct ArrowArrayStream *stream, struct ArrowArray *ret_batch)
{
    struct outlet *outlet = stream->private_data;
    struct result *result = outlet->result;
    bool is_python = Py_IsInitialized() && PyGILState_GetThisThreadState() != NULL;

    if (result->origin == NULL) {
        millrace_cancel_when(is_python ? check_signals : NULL, NULL);
        if (!read_batch(result, ret_batch, &outlet->failure))
            return EIO;
        if (ret_batch->release != NULL || !is_python)
            return 0;
        return pass_warnings(result, &outlet->failure) ? 0 : EIO;
    }
    *ret_batch = (struct ArrowArray){0};
    if (outlet->at == result->count || share(result, &result->batches[outlet->at++], ret_batch))
        return 0;
    fail(&outlet->failure, MILLRACE_NO_MEMORY, "no memory for a record batch");
    return ENOMEM;
}

static const char *export_error(struct ArrowArrayStream *stream)
{
    return ((const struct outlet *)stream->private_data)->failure.text;
}

static void export_release(struct ArrowArrayStream *stream)
{
    struct outlet *outlet = stream->private_data;

    drop(outlet->result);
    free(outlet);
    stream->release = NULL;
}

static void free_stream(PyObject *capsule)
{
    struct ArrowArrayStream *stream = PyCapsule_GetPointer(capsule, NATIVE_STREAM);

    if (stream->release != NULL)
        stream->release(stream);
    free(stream);
}

/* Some readers want only the schema at first, so a live result may be exported until it is read. */
PyObject *native_result_export(PyObject *module, PyObject *capsule)
{
    struct result *result = PyCapsule_GetPointer(capsule, RESULT);
    struct ArrowArrayStream *stream;
    struct outlet *outlet;

    (void)module;
    if (result == NULL)
        return NULL;
    if (result->started)
        return native_raise(
            MILLRACE_INVALID,
            "a stream can be read only once: use query() for a result that can be read again", 0);
    stream = calloc(1, sizeof *stream);
    outlet = calloc(1, sizeof *outlet);
    capsule = stream != NULL && outlet != NULL ? PyCapsule_New(stream, NATIVE_STREAM, free_stream)
                                               : PyErr_NoMemory();
    if (capsule == NULL || stream == NULL || outlet == NULL) {
        free(stream);
        free(outlet);
        return NULL;
    }
    outlet->result = hold(result);
    *stream =
        (struct ArrowArrayStream){export_schema, export_next, export_error, export_release, outlet};
    return capsule;
}
