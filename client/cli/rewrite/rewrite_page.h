/*
 * rewrite_page.h - a page of selected rows, with the target and the new value of each value.
 *
 *     rewrite_page_read()      rows by series and time; a *run* is the rows of one series
 *     rewrite_page_look_up()   what else is stored at their targets, as flags of the *cells*
 *     rewrite_write()          the cells with REWRITE_WRITE
 *
 * A lookup requests many series of a shard at once, by the sets of their tag values, and joins what
 * comes back with the page.
 *
 * Memory   About four times the page's size, and as much again during a lookup.
 * Thread   The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_PAGE_H
#define CLIENT_CLI_REWRITE_REWRITE_PAGE_H

#include "client/cli/rewrite/rewrite_job.h"

enum rewrite_cell {
    REWRITE_VALUE = 1,  /* The cell has a value. Without this flag, it has none. */
    REWRITE_MISFIT = 2, /* The type of the target's field cannot hold the new value. */
    REWRITE_RIVAL = 4,  /* Another selected value has the same target. */
    REWRITE_FOUND = 8,  /* The target has a value, which is in `found`. */
    REWRITE_STALE = 16, /* It may be replaced: it is an earlier copy, or the user says so. */
    REWRITE_WRITE = 32, /* The caller sets this for rewrite_write(). */
};

/** One field of a page. The arrays have an element for each row; a string counts as its hash. */
struct rewrite_column {
    const struct column *source;
    const char *name;     /* The name of the target's field. Borrowed. */
    enum field_type type; /* Its type, or the one that it is going to get. */
    uint64_t hash;        /* key_hash() of the name of the source. */
    uint64_t *before, *after, *found;
    uint64_t *expected; /* Scratch memory for rewrite_write(). */
    uint8_t *cells;     /* Bits of enum rewrite_cell. */
};

struct rewrite_run {
    uint32_t first, count;       /* Its rows. */
    struct slice source, target; /* Series keys, borrowed from the page. */
    uint64_t hash;               /* key_hash() of `target`. */
    bool stays;                  /* The rewrite changes nothing in it, so its cells are empty. */
};

struct rewrite_sorted_run;

/** A zeroed struct is empty and valid. Everything in it is owned, and valid until the next read. */
struct rewrite_page {
    uint32_t rows;
    const int64_t *times_ns;
    struct rewrite_column *fields;
    struct rewrite_run *runs;
    uint32_t field_count, run_count;
    uint64_t value_count;
    bool has_equal_names; /* Two of the fields have the same target. */
    bool is_written;      /* A lookup then expects the new values. */

    /* The remaining members are private. */
    struct columns columns;
    struct rewrite_sorted_run *sorted;
    uint32_t field_capacity, run_capacity, sorted_capacity;
    struct bytes keys, arrays;
};

void rewrite_page_fini(struct rewrite_page *page);

/**
 * Read and convert the page that begins at *place, as changes_reader_page() does.
 *
 * Errors  ERR_LIMIT: a row is too wide, or a new series key is too long; those of a query
 */
MUST_CHECK enum err rewrite_page_read(struct rewrite_page *page, struct rewrite_job *job,
                                      const struct changes_range *range, struct query_place *place);

/** Read the rows from `place` up to `end` as one page, which they have been before. */
MUST_CHECK enum err rewrite_page_read_again(struct rewrite_page *page, struct rewrite_job *job,
                                            const struct changes_range *range,
                                            struct query_place place, struct query_place end);

/** Set or clear `flag` in all cells. It is REWRITE_FOUND, REWRITE_RIVAL, or REWRITE_STALE, which
 * needs the first one and the job's mark of the page's shard. Unless `since` is 0, values that were
 * certainly written up to that log index are not found. */
MUST_CHECK enum err rewrite_page_look_up(struct rewrite_page *page, struct rewrite_job *job,
                                         enum rewrite_cell flag, uint64_t since);

/** Whether writing a cell would lose a value, or is impossible. */
static inline bool rewrite_page_refuses(const struct rewrite_column *field, uint32_t row)
{
    uint8_t cell = field->cells[row];

    return (cell & (REWRITE_MISFIT | REWRITE_RIVAL)) != 0 ||
           ((cell & (REWRITE_FOUND | REWRITE_STALE)) == REWRITE_FOUND &&
            field->found[row] != field->after[row]);
}

/** Count such a cell in the job, and describe it there if it is the first. */
void rewrite_page_note_refusal(const struct rewrite_page *page, struct rewrite_job *job,
                               const struct rewrite_column *field, uint32_t row);

/** The same for all values of a page, of which an unknown part is converted. */
void rewrite_page_note_doubt(const struct rewrite_page *page, struct rewrite_job *job);

#endif
