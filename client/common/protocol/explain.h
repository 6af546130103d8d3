/*
 * explain.h - what a client and a node agree on about the EXPLAIN of a statement that removes rows.
 *
 * EXPLAIN also counts the rows that the statement removes, which takes as long as reading them. A
 * text that begins with EXPLAIN_READERS skips that. The hint is a comment, so that a node of any
 * release accepts it.
 *
 * The response ends with a series EXPLAIN_CENTERS for each uplink whose rows can be selected at its
 * center. It has the tag `uplink` and one row. Like all series of the response, it has six columns
 * and ends with a text, because the CLI of release 0.14.0 prints every sixth cell.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_EXPLAIN_H
#define CLIENT_COMMON_PROTOCOL_EXPLAIN_H

#define EXPLAIN_READERS "EXPLAIN /* readers */ "
#define EXPLAIN_CENTERS "centers"

/** The format that introduces a command. It takes the uplink's name and the command. */
#define EXPLAIN_REMEDY "to finish, run at the center of uplink \"%s\": %.*s"

/** Some columns of the series "readers", which comes first and has the findings. */
enum { EXPLAIN_READER_KIND = 0, EXPLAIN_READER_EFFECT = 3, EXPLAIN_READER_MESSAGE = 5 };

/** The columns of EXPLAIN_CENTERS. */
enum {
    EXPLAIN_INTO,    /* The center's database or policy. */
    EXPLAIN_TAG,     /* NAME=VALUE */
    EXPLAIN_KEEPS,   /* "all", "older" or "none" */
    EXPLAIN_CUTOFF,  /* The site no longer has the rows before this time. It may be null. */
    EXPLAIN_GUARDED, /* As `guarded_ns` in uplink_destination.h. It may be null. */
    EXPLAIN_COMMAND, /* It deletes what the center keeps, and is empty for "none". */
    EXPLAIN_COLUMNS
};

#endif
