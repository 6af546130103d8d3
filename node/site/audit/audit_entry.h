/*
 * audit_entry.h - one entry of the audit trail: who did what, when, from where, with what outcome.
 *
 * TEXTS    All texts pass audit_entry_append(), so they are printable UTF-8 on one line, without
 *          tokens and without the passwords of URLs. One that is too long ends with "...".
 * BYTES    See "The audit spool" in docs/internals/formats.md.
 * Memory   The structures hold no pointers.
 * Thread   Any.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_ENTRY_H
#define NODE_SITE_AUDIT_AUDIT_ENTRY_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

struct block_builder;

/** Who makes a request. */
struct audit_origin {
    char client[72]; /* Its name, or "unix:USER" at the admin socket; empty: it has shown none. */
    char source[48]; /* Its address; empty at the admin socket, and if the connection is gone. */
    char port[16];   /* Such as "native", "http" or "socket". */
};

/** What a request is meant to do. */
struct audit_action {
    char name[40];    /* Such as "delete" or "drop token". */
    char object[320]; /* What it is about, such as a database or a client. */
    char detail[2048];
};

/* These numbers are stored. */
enum audit_outcome { AUDIT_UNKNOWN = 0, AUDIT_OK = 1, AUDIT_DENIED = 2, AUDIT_FAILED = 3 };

struct audit_entry {
    int64_t time_ns; /* It identifies the entry among those of its node. */
    struct audit_origin origin;
    struct audit_action action;
    enum audit_outcome outcome;
    char error[ERR_DETAIL_MAX];
};

/** Append untrusted bytes to the string in a buffer of `capacity` bytes, which is at least 8. */
void audit_entry_append(char *text, size_t capacity, struct slice more);
/** Likewise for formatted text. */
void audit_entry_format(char *text, size_t capacity, const char *format, ...) PRINTF_LIKE(3, 4);

#define AUDIT_APPEND(array, more) audit_entry_append(array, sizeof(array), more)
#define AUDIT_FORMAT(array, ...)  audit_entry_format(array, sizeof(array), __VA_ARGS__)

void audit_entry_put(const struct audit_entry *entry, struct bytes *out);
/** Invalid bytes set reader->bad, and leave `ret_entry` undefined. */
void audit_entry_get(struct reader *reader, struct audit_entry *ret_entry);

/** Add an origin's fields to the row just begun. The errors of block_builder_string(). */
MUST_CHECK enum err audit_entry_add_origin(const struct audit_origin *origin,
                                           struct block_builder *builder);
/** Add an entry as a row of a series. The errors of block_builder_row(). */
MUST_CHECK enum err audit_entry_add_row(const struct audit_entry *entry,
                                        struct block_builder *builder, uint32_t series);

#endif
