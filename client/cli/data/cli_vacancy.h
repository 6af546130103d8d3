/*
 * cli_vacancy.h - the range of time in which each table of an import had no rows.
 *
 * A row in such a *vacancy* can replace nothing, so it needs no comparison. The caller says which
 * times it wants, and then probes the site for all of them at once. A vacancy only grows, by ranges
 * that the import has not written yet, so the import's own rows never end it.
 *
 * Memory    The name of each table, and about 100 bytes.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_DATA_CLI_VACANCY_H
#define CLIENT_CLI_DATA_CLI_VACANCY_H

#include "client/millrace.h"
#include "storage/base/bytes.h"
#include "storage/block/key_map.h"

/** Both ends are included. It is empty if first_ns > last_ns. */
struct cli_vacancy_range {
    int64_t first_ns, last_ns;
};

#define CLI_VACANCY_NEVER ((struct cli_vacancy_range){INT64_MAX, INT64_MIN})

struct cli_vacancy_table {
    struct cli_vacancy_range vacant;
    struct cli_vacancy_range wanted; /* The times outside of `vacant` since the last probe. */
    bool has_rows;                   /* A probe has found rows, at whatever time. */
};

/** A zeroed struct knows no table. */
struct cli_vacancy {
    struct block_arena arena;
    struct key_map names;             /* The scope and the name of each table, and a NUL. */
    struct cli_vacancy_table *tables; /* Owned: one for each name. */
    uint32_t capacity;
    uint32_t last;       /* The table of the last lookup. */
    struct bytes wanted; /* Owned: the numbers of the tables that await a probe, as uint32_t. */
};

void cli_vacancy_fini(struct cli_vacancy *vacancy);

/** Widen a range so that it includes another. */
void cli_vacancy_widen(struct cli_vacancy_range *range, struct cli_vacancy_range more);

/** Restrict a query to a range that is not empty, or to a little more. */
void cli_vacancy_restrict(struct millrace_query *query, struct cli_vacancy_range range);

/** Find out whether a range is known to be vacant. If not, it is wanted. `scope` stands for the
 * database. Errors: ERR_LIMIT if the name is too long, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_vacancy_want(struct cli_vacancy *vacancy, uint64_t scope,
                                     struct slice table, struct cli_vacancy_range range,
                                     bool *ret_is_vacant);

/** Query all wanted ranges, whose scope must be the database of `m`. *ret_are_vacant is set if
 * none has a row. The errors are those of queries. */
MUST_CHECK enum err cli_vacancy_probe(struct cli_vacancy *vacancy, struct millrace *m,
                                      uint32_t timeout_ms, bool *ret_are_vacant);

#endif
