/*
 * dump.h - splits a dump of InfluxDB 1.x (influx_inspect export) into its databases and policies.
 *
 *     # DDL
 *     CREATE DATABASE plant WITH NAME autogen
 *     # DML
 *     # CONTEXT-DATABASE:plant
 *     # CONTEXT-RETENTION-POLICY:autogen
 *     pump,hall=north rpm=1450i 1700000000000000000
 *
 * Each of these lines is optional, so plain line protocol passes through unchanged. The DDL is
 * never executed: CREATE DATABASE and CREATE RETENTION POLICY are parsed, and other statements are
 * skipped. A directive inside a string value is data.
 *
 * Line protocol has no NaN, so Millrace's own exports put each staleness marker into a comment. The
 * rest of that comment is a line, whose value means nothing:
 *
 *     # millrace: stale pump,hall=north bar=true 1700000000000000000
 *
 * Memory    Up to 9 MiB for the policies that the DDL declares.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_DUMP_H
#define CLIENT_CLI_READ_DUMP_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

#define DUMP_MARKER "# millrace: stale "

enum { DUMP_DURATION_SIZE = 32, DUMP_POLICIES_MAX = 4096 };
/* The limit for the line of a directive, a statement or a marker. */
enum { DUMP_DIRECTIVE_SIZE_MAX = 8 * NAME_SIZE_MAX };

struct dump_policy {
    char database[NAME_SIZE_MAX + 1];  /* It is empty if the dump does not name it. */
    char name[NAME_SIZE_MAX + 1];      /* It is empty for the default policy. */
    char duration[DUMP_DURATION_SIZE]; /* Letters and digits, or empty if the dump states none. */
    bool is_default;                   /* The DDL says DEFAULT. */
};

/** An error that a function returns ends the dump. All arguments are borrowed during the call. */
struct dump_sink {
    void *ctx;
    /** The DDL has ended, and has declared these policies. */
    enum err (*declare)(void *ctx, const struct dump_policy *policies, size_t count);
    /** The lines that follow belong to this policy. */
    enum err (*select)(void *ctx, const struct dump_policy *policy);
    /** Consume the complete lines of a text, as lines_write() does. */
    enum err (*lines)(void *ctx, struct slice text, bool more, size_t *ret_used);
    /** A line that is not line protocol was consumed. `skipped` is set for an unsupported
     * statement. */
    void (*other)(void *ctx, struct slice line, bool skipped);
    /** Consume what follows DUMP_MARKER in a line, including its newline. */
    enum err (*marker)(void *ctx, struct slice line);
};

/** A zeroed struct is at the start of a text. */
struct dump {
    bool in_ddl;
    bool moved;     /* The sink has not been told of `context` yet. */
    size_t scanned; /* Bytes of an unfinished row that the sink has already seen. */
    struct dump_policy context;
    struct bytes declared; /* Owned: an array of struct dump_policy. */
};

/** Free the memory, and return to the start of a text. */
void dump_reset(struct dump *dump);

/**
 * Read the complete lines of `text`. If `more` is set, the text continues, and its next piece
 * starts at *ret_used.
 *
 * Errors  ERR_CORRUPT: a directive or a CREATE statement is malformed; ERR_NO_MEMORY; the sink's.
 */
MUST_CHECK enum err dump_feed(struct dump *dump, const struct dump_sink *sink, struct slice text,
                              bool more, size_t *ret_used);

#endif
