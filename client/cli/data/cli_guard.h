/*
 * cli_guard.h - keeps an import from replacing a stored value with another (docs/adr/files.md).
 *
 * A stored value is safe if the input's last value for its series and timestamp is the same. So an
 * import can be repeated even if its own rows replace each other. Files are read in passes, and
 * each pass that is not needed is skipped:
 *
 *     SURVEY    finds the time range of each table. Mostly the site has no rows there.
 *     COMPARE   compares batches of rows with the site. Each difference is a *suspect*.
 *     CONFIRM   clears the suspects whose stored value is the last one of a later batch.
 *     STORE     releases the rows to the sink.
 *
 * If the suspects fill their table, COMPARE and CONFIRM take turns. A pipe has only STORE, in which
 * each batch is compared before it is released. A difference then ends the import, and the earlier
 * batches stay. Only if later rows may replace earlier ones, the values that differ are *withheld*
 * instead, until the pipe ends or the suspects fill their table.
 *
 * In STORE, a doubtful row (intake.h) is always compared, and so meets the import's own rows. A
 * value that another client writes after the comparison is not noticed.
 *
 * Errors    ERR_CANCELED: the import is refused. Unless `differences` and `refusal` are set,
 *           err_detail() says why.
 *           Others are those of the site and the sink.
 * Memory    A batch (cli_held.h), a range for each table, and up to 48 MiB of suspects.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_DATA_CLI_GUARD_H
#define CLIENT_CLI_DATA_CLI_GUARD_H

#include "client/cli/data/cli_held.h"

enum cli_guard_pass { CLI_GUARD_SURVEY, CLI_GUARD_COMPARE, CLI_GUARD_CONFIRM, CLI_GUARD_STORE };

enum { CLI_GUARD_TEXT_SIZE = 2048 };

/** Zeroed except for what the caller sets, it is in the survey. */
struct cli_guard {
    /* Set by the caller, once. */
    enum err (*release)(void *ctx, const struct line *row, const struct cli_held_origin *origin);
    void (*reject)(void *ctx, uint64_t line); /* `release` has rejected a row that was held. */
    void *ctx;
    uint32_t timeout_ms;

    /* Set by the caller after a flush. All is borrowed. */
    struct millrace *m; /* NULL: the destination needs no guard. */
    uint64_t scope;     /* The number of the destination. */
    const char *name;   /* Of the input. */
    bool is_pipe;       /* The input has had no earlier pass. */
    bool was_empty;     /* The destination has only rows of this import. */
    bool may_withhold;  /* The input is a pipe whose rows may replace each other. */

    /* Read by the caller. */
    enum cli_guard_pass pass;
    bool has_enough;                   /* The rest of this pass may be skipped. */
    uint64_t held_since_ns;            /* When the oldest row of the batch came, or 0. */
    char refusal[CLI_GUARD_TEXT_SIZE]; /* Where and what the first difference is. */
    uint64_t differences;              /* After a refusal: their number, at least. */

    /* Private. */
    bool has_overlap;  /* The survey has found stored rows in its ranges, or has missed a part. */
    bool has_doubtful; /* The batch has such a row. */
    struct line kept;  /* A row without its withheld values. */
    uint64_t rows;     /* Those of this pass so far. */
    uint64_t first_row, end_row; /* The numbers of the rows that the last COMPARE has covered. */
    uint64_t described_row, described_key; /* Of the difference in `refusal`. */
    uint64_t wanted_key;                   /* A suspect that needs only its description, or 0. */
    struct cli_guard_suspect *suspects;    /* Owned: one for each number in `index`. */
    uint32_t suspect_capacity;
    struct key_index index;
    struct cli_vacancy vacancy;
    struct cli_held held;
};

void cli_guard_fini(struct cli_guard *guard);

/** Set the error for a client that may not read. Returns ERR_CANCELED. */
enum err cli_guard_refuse_blind(void);

/** In the survey: a table will get rows in this range. */
void cli_guard_expect(struct cli_guard *guard, struct slice table, struct cli_vacancy_range range);
/** In the survey: a part of the files was not seen. */
void cli_guard_expect_anything(struct cli_guard *guard);

/** In the other passes: take a row. The guard sets origin.number. ERR_INVALID and ERR_LIMIT reject
 * only that row. */
MUST_CHECK enum err cli_guard_row(struct cli_guard *guard, const struct line *row,
                                  struct cli_held_origin origin);

/** Deal with all that was expected or taken so far. */
MUST_CHECK enum err cli_guard_flush(struct cli_guard *guard);

/** The same at the end of an input, where withheld values refuse the import. */
MUST_CHECK enum err cli_guard_end(struct cli_guard *guard);

/** After the flush that ends a pass before STORE, go to the next pass. */
MUST_CHECK enum err cli_guard_advance(struct cli_guard *guard);

#endif
