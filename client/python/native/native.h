/*
 * native.h - what the files of the extension module millrace._native share.
 *
 *    native.c          the module, clients and single rows
 *    native_write.c    Arrow streams and buffers into the site
 *    native_result.c   queries, their batches, and streams for other libraries
 *    native_parts.c    change feeds and scans, for changes() and the export to Parquet
 *    native_hours.c    the counts of values that the export keeps
 *    native_cells.c    the packed rows that it merges
 *
 * The module uses only the stable ABI of Python 3.11 and links libmillrace statically. Its
 * objects are capsules, which the classes of the package wrap; _native.pyi has the signatures.
 *
 * Thread   A function is called with the GIL, and releases it between native_begin() and
 *          native_end(). The package serializes the calls on one client.
 */
#ifndef CLIENT_PYTHON_NATIVE_NATIVE_H
#define CLIENT_PYTHON_NATIVE_NATIVE_H

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030B0000
#include <Python.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/millrace_arrow.h"

#define NATIVE_STREAM "arrow_array_stream" /* The name that Arrow's PyCapsule interface requires. */

struct native_client {
    struct millrace *m; /* Owned; NULL once the client is closed. */
    /* The process that opened it. A forked child lacks the library's thread, and must not use
     * `m`. */
    pid_t process;
    bool busy; /* A call is in progress, during which a signal handler may run. */
};

/** Return the client in a capsule if it is open and idle. Otherwise raise, and return NULL. */
struct native_client *native_client_of(PyObject *capsule);

/** Release the GIL. Until native_end(), the library runs Python's signal handlers when it waits,
 * and is canceled if one raises an exception. `client` may be NULL. */
PyThreadState *native_begin(struct native_client *client);
/** Take the GIL back. Returns false if an exception is set: that of a signal handler, or else one
 * for `code` and `text`, whose attribute `rows_taken` is `rows`. */
bool native_end(struct native_client *client, PyThreadState *state, enum millrace_code code,
                const char *text, uint64_t rows);
/** Raise the exception of an error. Returns NULL. */
PyObject *native_raise(enum millrace_code code, const char *text, uint64_t rows);
/** A converter for the format "O&". It is like "s", but raises InvalidError for a NUL. */
int native_text(PyObject *object, void *ret_text);

/** A record batch, borrowed from the two capsules of Arrow's PyCapsule interface. */
struct native_batch {
    const struct ArrowSchema *schema;
    const struct ArrowArray *array;
};

/** A converter for the format "O&", from those capsules to a struct native_batch. */
int native_batch(PyObject *capsules, void *ret_batch);

/** The first index from `at` on that has a value, or one at or beyond the end of the array. Indexes
 * include the array's offset. Nulls are passed eight at a time. */
static inline int64_t native_next_value(const struct ArrowArray *array, int64_t at)
{
    const uint8_t *valid = array->null_count != 0 ? array->buffers[0] : NULL;
    int64_t end = array->offset + array->length;

    if (array->null_count == array->length)
        return end;
    for (; valid != NULL && at < end; at = (at | 7) + 1) {
        if (valid[at / 8] >> at % 8 != 0)
            return at + __builtin_ctz((unsigned)valid[at / 8] >> at % 8);
    }
    return at;
}

enum { NATIVE_SHARED_MAX = 64 };

/** Arrow takes 8 bytes for a null too, but does not read them. So the sparse columns of a part
 * share buffers, each with others that have no value in any of its rows. */
struct native_shared {
    PyObject *buffers[NATIVE_SHARED_MAX]; /* Owned, or NULL. */
    uint64_t *used; /* Owned: for each row, a bit for each buffer that has a value there. */
};

struct column;

/** Copy a column as native_parts.c describes. NULL: an exception is set. */
PyObject *native_parts_column(const struct column *column, size_t rows,
                              struct native_shared *shared);
/** Release the buffers, which the copies keep. */
void native_parts_unshare(struct native_shared *shared);

PyObject *native_write_stream(PyObject *module, PyObject *args);
PyObject *native_write_columns(PyObject *module, PyObject *args);

PyObject *native_result_query(PyObject *module, PyObject *args);
PyObject *native_result_open(PyObject *module, PyObject *args);
PyObject *native_result_read(PyObject *module, PyObject *args);
PyObject *native_result_close(PyObject *module, PyObject *capsule);
PyObject *native_result_warnings(PyObject *module, PyObject *capsule);
PyObject *native_result_schema(PyObject *module, PyObject *capsule);
PyObject *native_result_batches(PyObject *module, PyObject *capsule);
PyObject *native_result_export(PyObject *module, PyObject *capsule);

PyObject *native_parts_scan(PyObject *module, PyObject *args);
PyObject *native_parts_databases(PyObject *module, PyObject *capsule);
PyObject *native_parts_status(PyObject *module, PyObject *capsule);
PyObject *native_parts_open_feed(PyObject *module, PyObject *args);
PyObject *native_parts_feed_state(PyObject *module, PyObject *capsule);
PyObject *native_parts_catch_up(PyObject *module, PyObject *args);
PyObject *native_parts_read_feed(PyObject *module, PyObject *args);
PyObject *native_parts_commit(PyObject *module, PyObject *capsule);
PyObject *native_parts_positions(PyObject *module, PyObject *capsule);
PyObject *native_parts_drop_position(PyObject *module, PyObject *args);

PyObject *native_hours_count(PyObject *module, PyObject *args);

PyObject *native_cells_pack(PyObject *module, PyObject *args);
PyObject *native_cells_overlay(PyObject *module, PyObject *args);
PyObject *native_cells_unpack(PyObject *module, PyObject *args);

#endif
