/*
 * changes_reader.h - reads the rows that one shard has stored after a log index.
 *
 * Timestamps cannot tell which rows are new, because rows arrive late and are overwritten. A reader
 * therefore moves through the shard's log indexes in *passes*:
 *
 *     changes_reader_tables(range with upto 0)     which tables have such rows; fixes `upto`
 *     changes_reader_page(range, table, place)     for each of them, until the place is at its end
 *     since = upto                                 the pass is complete
 *
 * A pass returns every value in the time range whose latest version has an index in (since, upto],
 * and possibly others (struct query_changes). It can be resumed at any place and at any later time,
 * whichever replica leads then. Reads are linearizable.
 *
 * Errors   Those of a query. A call retries through changes of leader until its timeout.
 * Thread   The one that uses the struct millrace. All calls block.
 */
#ifndef CLIENT_LIB_CHANGES_CHANGES_READER_H
#define CLIENT_LIB_CHANGES_CHANGES_READER_H

#include "client/lib/continuity.h"
#include "client/lib/result.h"
#include "storage/query/query.h"

#define CHANGES_PLACE_FIRST ((struct query_place){.series = 0, .time_ns = INT64_MIN})

struct changes_range {
    const char *storage; /* The database's storage name, from client_policy_resolve(). */
    uint32_t shard;
    uint64_t since;                /* Exclusive; 0 to read from the beginning. */
    uint64_t upto;                 /* Inclusive; 0 for no bound. */
    int64_t from_ns, to_ns;        /* As in a query: INT64_MIN and INT64_MAX mean no bound. */
    uint32_t timeout_ms;           /* For each request; 0 for 30 s. */
    struct continuity *continuity; /* Borrowed. It vouches for the indexes, and may be NULL. */
};

struct changes_table {
    const char *name;
    uint64_t values; /* An estimate from metadata; at least 1. */
    /* Inclusive bounds on the timestamps of its rows in the range. */
    int64_t time_min_ns, time_max_ns;
};

/** A zeroed struct is empty and valid. */
struct changes_tables {
    struct changes_table *tables; /* Owned, together with their names, and sorted by strcmp(). */
    uint32_t count;
    uint64_t values;          /* The sum over all tables, which is the backlog. */
    int64_t time_min_ns;      /* The minimum over all tables; INT64_MAX if there are none. */
    struct query_state state; /* The shard's applied index, and the database's cutoff. */
};

/**
 * Replace `tables` with the tables that may have rows in the range. This decodes no rows.
 *
 * An applied index below `since` means that the site was restored or recovered, and that the
 * position is obsolete. With `since` set to UINT64_MAX, this is the cheapest way to get the shard's
 * state.
 */
MUST_CHECK enum err changes_reader_tables(struct millrace *m, const struct changes_range *range,
                                          struct changes_tables *tables);
void changes_reader_fini(struct changes_tables *tables);

/** What to read. All of it is borrowed during the call. */
struct changes_page {
    const char *table;
    const struct query_match *where; /* Conditions on tags, at most QUERY_TAGS_MAX. */
    uint32_t where_count;
    const char *const *fields; /* At most QUERY_FIELDS_MAX. An empty list selects all fields. */
    uint32_t field_count;
    struct slice filter; /* As in row_filter.h. It may name fields only if `since` is 0. */
    /* The page ends with the row that reaches this size; 0 for 1 MiB. A row counts 9 bytes for its
     * time, and 9 for each tag and field. */
    uint32_t bytes;
    /* An empty cell of a sparse table counts only 1 byte, as it does if `bytes` is odd. The decoded
     * parts may then take nine times the size of the page. */
    bool by_values;
    uint32_t series_end; /* Only series with a lower ID are read; 0 for no bound. */
    /* Called for each batch of the page, which usually has one, and never for an empty page.
     * part->columns has the rows by series and time. The fields of a very wide row are spread over
     * several batches. A result other than 0 ends the call with ERR_CANCELED. */
    millrace_part_cb on_part;
    void *ctx;
};

/** Read the page that begins at *place, and advance *place. After the table's last page, which
 * alone may be empty, its series is QUERY_PLACE_END. After an error, *place is unchanged. */
MUST_CHECK enum err changes_reader_page(struct millrace *m, const struct changes_range *range,
                                        const struct changes_page *page, struct query_place *place);

/** Build a query for one table in a range, to which the caller adds an aggregate. It borrows both
 * names, and the caller must free() it. Returns NULL, with the error's detail set, if there is no
 * memory. */
struct query *changes_reader_query(const struct changes_range *range, const char *table);

#endif
