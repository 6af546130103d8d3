/*
 * uplink_journal.h - what an uplink has sent from one shard, and when; a part of its mark.
 *
 * A restored center lacks what it was sent after its backup, and may have corrected anything older.
 * Its shards have a *receipt* (target.h), which names the last *stamp* whose pages they all have.
 * The journal says which rows the later pages had, so that only those are sent again:
 *
 *     stamp   log index   timestamps              tables
 *     1200    after 9120  from the receipt's edge  pump, valve    live rows
 *     1320    after 9164  March 3, 10:00 to 12:00  pump           late rows
 *
 * A log index alone would not do. A compaction joins a late row with the old ones of its day, and a
 * reader of changes then gets them all. So rows before the *edge*, a time shortly before the last
 * receipt, are listed with their timestamps.
 *
 * INVARIANT  Each row that was sent with a stamp is covered by an entry with at least that stamp.
 *            Entries are merged but never dropped, so old ones cover more rows than were sent.
 * BYTES      For the live and then the late entries: u8 count, and for each: varint stamp,
 *            varint since, u64 tables, and only in a late one: i64 first, i64 last
 * Thread     Any. Nothing here does I/O.
 */
#ifndef CLIENT_UPLINK_UPLINK_JOURNAL_H
#define CLIENT_UPLINK_UPLINK_JOURNAL_H

#include "storage/base/bytes.h"

enum { UPLINK_JOURNAL_LIVE_MAX = 6, UPLINK_JOURNAL_LATE_MAX = 12 };

#define UPLINK_JOURNAL_ALL_TABLES UINT64_MAX

struct uplink_journal_entry {
    uint64_t stamp;
    uint64_t since;            /* The rows were read after this log index. */
    uint64_t tables;           /* The union of uplink_journal_table() for their tables. */
    int64_t first_ns, last_ns; /* Both inclusive. They are 0 in a live entry. */
};

struct uplink_journal_list {
    uint32_t count;
    /* In the order of their stamps. The last element is only used during an addition. */
    struct uplink_journal_entry entries[UPLINK_JOURNAL_LATE_MAX + 1];
};

/** A zeroed journal is empty and valid. */
struct uplink_journal {
    struct uplink_journal_list live, late;
};

/** Return the bits of a table. A set that has them all may contain the table. */
uint64_t uplink_journal_table(const char *name);

static inline bool uplink_journal_has_table(uint64_t tables, const char *name)
{
    return (uplink_journal_table(name) & ~tables) == 0;
}

/** Record rows with the stamp, log index and table of `page`. Returns whether any of them is before
 * `edge_ns`. */
bool uplink_journal_note(struct uplink_journal *journal, struct uplink_journal_entry page,
                         const int64_t *times_ns, uint32_t count, int64_t edge_ns);

/** List the rows that were sent after a receipt, and return the number of entries. */
uint32_t uplink_journal_after(const struct uplink_journal *journal, uint64_t stamp, int64_t edge_ns,
                              struct uplink_journal_entry ret_entries[UPLINK_JOURNAL_LATE_MAX + 1]);

void uplink_journal_put(const struct uplink_journal *journal, struct bytes *out);
/** Decode untrusted bytes. Invalid ones set reader->bad. */
void uplink_journal_get(struct reader *reader, struct uplink_journal *ret_journal);

#endif
