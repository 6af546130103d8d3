/*
 * catalog.h - the series of a shard: canonical key <-> id, ids 0, 1, 2, ... in log order.
 *
 *     | run (mapped file) | run | run | young (memory), being sealed | young          |
 *     0 ................................................................ count .. total
 *                         applied: views see them                          tentative
 *
 * PARTS      A seal turns the young part into a run, a file of its own (catalog_run.h), and merges
 *            it with runs before it that are not much larger, so there are few (catalog_file.h).
 *            A run codes a key in a few bytes, and writes it out in full when it is asked for.
 * TABLES     have numbers of their own, 0, 1, 2, ... in the order of their first series.
 * FORGETTING Series without rows are forgotten, and with them their tables and databases. Ids and
 *            table numbers are never used again, so both have holes. Arrays are therefore indexed
 *            by *positions*, which count what a view has, in ascending order (README.md).
 * PENDING    A forgotten series keeps its position and its key in views until a seal has rewritten
 *            its run. Its table may be gone by then.
 * TENTATIVE  A leader adds a key when it gives it an id, and confirms it when the entry with it is
 *            applied. The series between count and total can be taken back, newest first.
 * MEMORY     Of a run, the pages of its file that are used: 10 to 15 bytes a series, if keys of 86
 *            bytes have four tags. Postings take up to a byte a series. Series since the last seal
 *            take their keys and about 25 bytes each.
 *
 * Thread     The worker's. It makes a view and hands it over (which orders the memory). Then any
 *            one thread may read the view while the worker goes on adding: what is below the view's
 *            counts is never written again, and the view keeps the parts.
 */
#ifndef STORAGE_CATALOG_CATALOG_H
#define STORAGE_CATALOG_CATALOG_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/block/block.h"

struct buf;
struct catalog;
struct catalog_orders;
struct catalog_run;
struct catalog_young;

#define CATALOG_NONE BLOCK_ID_NONE /* No such series; no such table. */

enum {
    CATALOG_TABLES_MAX = 1 << 20,         /* Tables of a shard, without forgotten ones. */
    CATALOG_KEY_ROOM = KEY_SIZE_MAX + 16, /* Bytes of the buffer for catalog_view_key(). */
};

#define CATALOG_SERIES_MAX 0xfffffff0u /* Ids of a shard. Retire commands reach none above. */

MUST_CHECK enum err catalog_new(struct catalog **ret_catalog);
/** No view may be in use any more. NULL is allowed. */
void catalog_free(struct catalog *catalog);

/** The id after those that are applied. Ids never change. */
uint32_t catalog_count(const struct catalog *catalog);
/** The id after those that are applied or tentative. */
uint32_t catalog_total(const struct catalog *catalog);
/** How many series there are, with tentative ones and without forgotten ones. */
uint32_t catalog_series(const struct catalog *catalog);
/** How many tables there are, likewise. */
uint32_t catalog_tables(const struct catalog *catalog);
/** Whether any series was ever forgotten. If not, every id is its own position. */
bool catalog_has_holes(const struct catalog *catalog);
/** Whether an id is below catalog_total(), and not forgotten. */
bool catalog_knows(const struct catalog *catalog, uint32_t id);
/** The position that an id has in a view that is made now, or CATALOG_NONE. */
uint32_t catalog_position(const struct catalog *catalog, uint32_t id);
/** Memory of the series that no run has yet, tentative ones too. */
uint64_t catalog_new_bytes(const struct catalog *catalog);

/** The id of a key, tentative ones too, or CATALOG_NONE. `hash` is key_hash() of it. */
uint32_t catalog_find(const struct catalog *catalog, const void *key, size_t size, uint64_t hash);

enum { CATALOG_BATCH = 32 };

/** As catalog_find(), for up to CATALOG_BATCH keys. That is several times faster than one by one,
 * because their memory is fetched at the same time. */
void catalog_find_batch(const struct catalog *catalog, const struct slice *keys,
                        const uint64_t *hashes, uint32_t count, uint32_t *ret_ids);

/** The id of a key that was added since the last seal; of any other, CATALOG_NONE. */
uint32_t catalog_find_new(const struct catalog *catalog, struct slice key, uint64_t hash);

/** Whether series `id` has this key: cheap if it is new. Any id may be asked for. */
bool catalog_has(const struct catalog *catalog, uint32_t id, struct slice key);

/**
 * Add a key that catalog_find() does not find: tentative, with the id catalog_total().
 *
 * key      canonical (checked by the caller), copied
 * Errors   ERR_LIMIT: CATALOG_SERIES_MAX or CATALOG_TABLES_MAX; ERR_NO_MEMORY. Nothing is changed.
 */
MUST_CHECK enum err catalog_add(struct catalog *catalog, struct slice key, size_t table_key_size,
                                uint64_t hash);

/** Apply the oldest tentative key. */
void catalog_confirm(struct catalog *catalog);
/** Take back tentative keys, newest first, until catalog_total() is `total`. */
void catalog_retract(struct catalog *catalog, uint32_t total);

/** The table number of an id below catalog_total(); CATALOG_NONE if it has no position. */
uint32_t catalog_table(const struct catalog *catalog, uint32_t id);
/** The database number of such an id; CATALOG_NONE if it has no position or no table. */
uint32_t catalog_database(const struct catalog *catalog, uint32_t id);
/** The number of a table, or CATALOG_NONE. */
uint32_t catalog_find_table(const struct catalog *catalog, struct slice table_key);
/** Series of a database, tentative ones too. */
uint32_t catalog_database_series(const struct catalog *catalog, struct slice name);

/* ---- Views --------------------------------------------------------------------------------- */

/** The series of a part are in its *slots* 0, 1, 2, ..., in ascending order of their ids. */
struct catalog_part {
    /** Its ids are at least this, and below the next part's `first`, or the view's count. */
    uint32_t first;
    uint32_t position;           /* That of slot 0. */
    const uint32_t *ids;         /* Borrowed: the id in each slot. NULL: `first` plus the slot. */
    struct catalog_run *run;     /* NULL: the part is in memory, as `young`. */
    struct catalog_young *young; /* NULL: the part is a run. */
};

static inline uint32_t catalog_part_id(const struct catalog_part *part, uint32_t slot)
{
    return part->ids != NULL ? part->ids[slot] : part->first + slot;
}

/** The slot of an id of the part. For another id from `first` on, it is the slot of the next higher
 * one, or no less than the part's size. */
uint32_t catalog_part_slot(const struct catalog_part *part, uint32_t id);

struct catalog_parts;

/** The series that are applied when the view is made. Borrows the catalog, which must outlive it.
 * Holds its parts until catalog_view_fini(). */
struct catalog_view {
    const struct catalog *catalog;
    struct catalog_parts *parts;
    uint32_t count;     /* All ids are below it. */
    uint32_t series;    /* Positions of series are 0 to series - 1. */
    uint32_t tables;    /* Positions of tables are 0 to tables - 1. */
    uint32_t table_end; /* All table numbers are below it. */
};

/** Make a view of the applied series. Only on the worker's thread. */
struct catalog_view catalog_view(const struct catalog *catalog);
/** The same with the tentative series. It must end before any of them is taken back. */
struct catalog_view catalog_view_tentative(const struct catalog *catalog);
/** Make another view of the same series. Any thread. */
struct catalog_view catalog_view_share(const struct catalog_view *view);
/** Give back the view's parts. Any thread. May be called for a zeroed view, and twice. */
void catalog_view_fini(struct catalog_view *view);

/* The next two functions in a view that has holes. */
uint32_t catalog_view_find_position(const struct catalog_view *view, uint32_t id);
uint32_t catalog_view_find_id(const struct catalog_view *view, uint32_t position);

/** The position of any id, or CATALOG_NONE. */
static inline uint32_t catalog_view_position(const struct catalog_view *view, uint32_t id)
{
    if (id >= view->count)
        return CATALOG_NONE;
    return view->series == view->count ? id : catalog_view_find_position(view, id);
}

/** The id at a position below view->series. */
static inline uint32_t catalog_view_id(const struct catalog_view *view, uint32_t position)
{
    return view->series == view->count ? position : catalog_view_find_id(view, position);
}

/** The first position whose id is at least `id`; view->series if there is none. */
uint32_t catalog_view_seek(const struct catalog_view *view, uint32_t id);
/** Views of one catalog that have the same layout agree on the positions of their series. */
uint32_t catalog_view_layout(const struct catalog_view *view);
/** Whether the series at a position is forgotten: PENDING, above. */
bool catalog_view_is_forgotten(const struct catalog_view *view, uint32_t position);
/** How many positions are such. */
uint32_t catalog_view_pending(const struct catalog_view *view);

/** The canonical key of an id below view->count. It is borrowed from the view, or written into
 * `room`, which has CATALOG_KEY_ROOM bytes. Size 0: the id has no position, or the file of its run
 * is damaged. */
struct slice catalog_view_key(const struct catalog_view *view, uint32_t id, char *room);
/** The table number of an id below view->count: cheap, for filtering. CATALOG_NONE: as size 0. */
uint32_t catalog_view_table(const struct catalog_view *view, uint32_t id);

/** The position of any table number, or CATALOG_NONE. */
uint32_t catalog_view_table_position(const struct catalog_view *view, uint32_t table);
/** The table number at a position below view->tables. */
uint32_t catalog_view_table_number(const struct catalog_view *view, uint32_t position);
/** The table key of any table number, borrowed from the view. Size 0: there is no such table. */
struct slice catalog_view_table_key(const struct catalog_view *view, uint32_t table);
/** The database number of any table number, or CATALOG_NONE. A new database gets the lowest number
 * that no other has. */
uint32_t catalog_view_database(const struct catalog_view *view, uint32_t table);
/** The number of a table, or CATALOG_NONE. Looks at every table: once a scan, not once a series. */
uint32_t catalog_view_find_table(const struct catalog_view *view, struct slice table_key);

/** A number that changes whenever the parts of the catalog are replaced. */
uint64_t catalog_view_generation(const struct catalog_view *view);
/** The catalog's cache of sorted series (catalog_order.h). Borrowed. */
struct catalog_orders *catalog_view_orders(const struct catalog_view *view);

/** The view's parts, in the order of their ids. Borrowed. */
const struct catalog_part *catalog_view_parts(const struct catalog_view *view, uint32_t *ret_count);
/** How many series part `at` has in the view. */
uint32_t catalog_view_part_size(const struct catalog_view *view, uint32_t at);

/* ---- Forgetting ------------------------------------------------------------------------------ */

/** The id after those of the last catalog_freeze(). Only lower ones can be forgotten. */
uint32_t catalog_frozen(const struct catalog *catalog);

/**
 * Forget series, and the tables and databases that have no others. No series may be tentative.
 *
 * positions   borrowed: a bit for each position, lowest first; those beyond its end count as 0. The
 *             series must be frozen, and not forgotten yet.
 * Errors      ERR_NO_MEMORY, ERR_CORRUPT: nothing is changed
 */
MUST_CHECK enum err catalog_drop(struct catalog *catalog, const struct buf *positions);

/** Convert a set of the view's positions, or NULL, to those that remain once the pending series are
 * gone. The result is counted, and may be NULL if it is empty. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_view_squeeze(const struct catalog_view *view, struct buf *positions,
                                         struct buf **ret_positions);

/* ---- Seals --------------------------------------------------------------------------------- */

/** Make a view for a seal. Series that are applied later go into a new part. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_freeze(struct catalog *catalog, struct catalog_view *ret_view);

/** What a seal has written. A zeroed struct changes nothing. */
struct catalog_change {
    uint32_t first, end;     /* The parts with the ids from `first` up to `end` are replaced. */
    struct catalog_run *run; /* Counted. NULL: all of their series were forgotten. */
};

/**
 * Replace parts by a run that has all their series, except for some forgotten ones.
 *
 * positions   a counted set of positions, or NULL; it is converted to the new ones
 * Errors      ERR_NO_MEMORY: the old parts stay in use, and nothing is lost
 */
MUST_CHECK enum err catalog_replace(struct catalog *catalog, const struct catalog_change *change,
                                    struct buf **positions);
/** The same for a run that lacks none of their series. */
MUST_CHECK enum err catalog_adopt(struct catalog *catalog, struct catalog_run *run);

/** At start, add the next run to a catalog that has only runs so far. It is counted. ERR_CORRUPT:
 * it does not follow the run before; ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_load(struct catalog *catalog, struct catalog_run *run);
/** After the last run: skip the forgotten ids below `count`, and the table numbers below
 * `table_end`. ERR_CORRUPT: the runs have higher ones; ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_load_end(struct catalog *catalog, uint32_t count, uint32_t table_end);

/* ---- The widest label ------------------------------------------------------------------------ */

/*
 * The label with the most values, which is named when too many series are
 * refused.
 */

struct catalog_label {
    char name[64];   /* Cut if it is longer; "" if no series has a label. */
    uint32_t values; /* How many different values it has, at least. */
};

/** The label of the database with the most values in one part of the catalog. An empty name means
 * all databases. Looks at a few hundred keys at most, so it can be called for each refusal. */
struct catalog_label catalog_label_widest(const struct catalog_view *view, struct slice database);

#endif
