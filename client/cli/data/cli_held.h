/*
 * cli_held.h - a batch of an import's rows, which is compared with what the site has stored.
 *
 * A *cell* is one value with its *place*: its series, timestamp and field. The series of a table
 * are read in groups. Each scan names the tag values, the fields and the time range of its group,
 * so it reads little beside the batch, whether the input is ordered by series or by time.
 *
 * Memory    About 100 MiB for a full batch, and a page of a scan.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_DATA_CLI_HELD_H
#define CLIENT_CLI_DATA_CLI_HELD_H

#include "client/cli/data/cli_vacancy.h"
#include "client/common/formats/line_protocol.h"
#include "storage/base/key_index.h"

/** What the caller knows about a row. */
struct cli_held_origin {
    uint64_t line;
    uint64_t number;    /* It grows from row to row. */
    bool any_bytes;     /* Its texts need not be UTF-8. */
    bool continues;     /* It has the series of the row with the previous number. */
    bool is_doubtful;   /* It may replace a row of the same import, which it must not. */
    bool has_vague_nan; /* Its NaNs equal any stored NaN, and take over the bits of that. */
};

/** A stored value that the last cell of its place does not have, or an earlier cell that a doubtful
 * one would replace. All is borrowed during the callback. */
struct cli_held_difference {
    const struct line *row; /* The cell that differs, as a row. */
    const struct cli_held_origin *origin;
    struct line_field stored;
};

struct cli_held_sink {
    void *ctx;
    enum err (*differs)(void *ctx, const struct cli_held_difference *difference);
    enum err (*release)(void *ctx, const struct line *row, const struct cli_held_origin *origin);
};

/** A zeroed struct is empty. All members are private, and all pointers are owned. */
struct cli_held {
    struct block_arena arena;                /* The keys, and the strings of the cells. */
    struct key_map series_keys, field_names; /* A name ends with a NUL. */
    struct cli_held_series *series;          /* One for each key. */
    struct cli_held_cell *cells;
    struct cli_held_origin *origins; /* One for each row. */
    uint32_t series_capacity, cell_count, cell_capacity, row_count, row_capacity;
    struct key_index places; /* The first cell of each place. It exists during a comparison. */
    struct line row;
};

void cli_held_fini(struct cli_held *held);
void cli_held_clear(struct cli_held *held);

static inline bool cli_held_is_empty(const struct cli_held *held)
{
    return held->row_count == 0;
}
bool cli_held_is_full(const struct cli_held *held);

/** A hash of a value, which is the same for equal numbers of different types. */
uint64_t cli_held_hash(const struct line_field *field);

/** Copy a row that has a timestamp. Errors: ERR_INVALID or ERR_LIMIT if it has no valid series,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err cli_held_add(struct cli_held *held, const struct line *row,
                                 const struct cli_held_origin *origin);

/** Pass each difference to the sink, in no order. It may be called once for a batch. The errors are
 * those of scans and of the sink. */
MUST_CHECK enum err cli_held_compare(struct cli_held *held, struct millrace *m, uint32_t timeout_ms,
                                     const struct cli_held_sink *sink);

/** Pass the rows to the sink in their order, until that fails. */
MUST_CHECK enum err cli_held_release(struct cli_held *held, const struct cli_held_sink *sink);

#endif
