/*
 * payload_ties.h - keeps different readings that have the same series and timestamp.
 *
 * The store replaces a value by a later one of the same field and time, and many devices have only
 * whole seconds. So a row moves if the row at its timestamp T has another value in one of its
 * fields:
 *
 *     T             T + 1 us + h        T + 2 us + h'      h: 1 to 999 ns, by the row's content
 *     temp=1,hum=9  temp=2              temp=3
 *
 * REPEATS    A row whose values are at one of these times already goes there again, so placing is
 *            idempotent. Rows with disjoint fields share a time.
 * RETURNS    In on, off, on, the third row is no repeat. It goes after the second if its source
 *            says that it is new, and has itself added the latest moved row at T. Any other source
 *            may be sending old rows again.
 * KNOWLEDGE  This remembers the latest values of each series. A row is placed only if all that is
 *            stored in its millisecond is known. Otherwise the caller reads that from the store
 *            (payload_history.h). A new source makes a series unknown, since its device may have
 *            used another node meanwhile. No read is needed for a timestamp that is more than a
 *            minute after the source began.
 * SHARING    Two nodes that write one series at once would both take T. The one that comes second
 *            finds recent rows that it has not placed. The device may only have moved, so the node
 *            watches the series: it has it read again after 1, 4, 16, 64 and 256 s. If such rows
 *            appear in two of these reviews, or one replaces a value, the series is shared. Then
 *            this node leaves T to the other, and begins 1 to 256 us later, by the row's content.
 *            A new source watches it again, and it is no longer shared if no more rows appear.
 *            A series that is new to this node gets one review, in case both nodes began at once.
 * CLOCKS     Rows that are not the newest of their series pass through payload_clock.h, since a
 *            failed clock makes new readings look like repeats.
 * LIMITS     Only timestamps of whole seconds are watched, in about 256 series of a source. Values
 *            may be replaced until the series counts as shared. Beyond 999 rows or
 *            PAYLOAD_TIES_GROUP_MAX values, a row goes anywhere in the next second, by its content.
 * Memory     It grows with the series, by about 350 bytes for one with a single field, up to about
 *            `bytes_max`. Series that were not used lately are forgotten first.
 * Thread     Any. The newest row of a known series locks only that series (payload_table.h).
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_TIES_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_TIES_H

#include "client/common/payload/payload.h"

enum { PAYLOAD_TIES_SPAN_NS = 1000000, PAYLOAD_TIES_GROUP_MAX = 8192, PAYLOAD_TIES_NAMES = 8 };

struct payload_ties;

/** NULL: there is no memory. */
struct payload_ties *payload_ties_new(size_t bytes_max);
void payload_ties_free(struct payload_ties *ties);
/** The memory that counts toward `bytes_max`. */
size_t payload_ties_bytes(const struct payload_ties *ties);

/** A connection, or anything else that receives all messages of its devices from now on. */
struct payload_ties_source {
    struct payload_ties *ties; /* Borrowed. */
    uint64_t number;           /* Later sources have higher ones. */
    int64_t since_ns;
    bool watches;   /* The owner sets it if other nodes may write the same series. */
    bool is_new;    /* The owner sets it for a row that is not known to have been sent before. */
    bool is_live;   /* Likewise for a row whose message is not known to have been sent before. */
    bool is_repeat; /* With `doubt`: all values of the row were stored there already. */
    /* Placing a live row sets this if payload_clock.h doubts it. The owner resets it. */
    enum payload_doubt doubt;
    /* How many of its own timestamps had digits below a microsecond, and how many had none. */
    uint64_t precise_count, round_count;
};

struct payload_ties_source payload_ties_begin(struct payload_ties *ties, int64_t now_ns);

/** Count a timestamp of the source, and say whether it is a whole microsecond only by chance. That
 * happens to one in a thousand from a clock with nanoseconds, and reading the series for each of
 * them would halve a busy connection's rate. Such a row need not be placed, like all others of that
 * clock. This never holds for a whole millisecond, or unless nearly all timestamps are precise. */
static inline bool payload_ties_is_chance(struct payload_ties_source *source, int64_t time_ns)
{
    if (time_ns % PAYLOAD_TIE_UNIT_NS != 0) {
        source->precise_count++;
        return false;
    }
    return source->precise_count / 64 >= ++source->round_count &&
           time_ns % PAYLOAD_TIES_SPAN_NS != 0;
}

/** Whether a row of the message that was just decoded has to be placed. */
bool payload_ties_concern(const struct payload *payload, uint32_t at);

/** What identifies the series of a row here. */
uint64_t payload_ties_series(struct slice database, const struct line *row);

enum payload_ties_verdict {
    PAYLOAD_TIES_PLACED,
    PAYLOAD_TIES_UNKNOWN,
    PAYLOAD_TIES_FORGOTTEN, /* Also unknown, and rows that are still in flight may matter. */
    PAYLOAD_TIES_WATCHED,   /* It is known, but payload_ties_review() is due. */
};

/** Set the row's final time and remember its values. Any verdict other than PAYLOAD_TIES_PLACED
 * changes nothing. */
enum payload_ties_verdict payload_ties_place(struct payload_ties_source *source, uint64_t series,
                                             int64_t arrival_ns, struct line *row);

/** Load these series into the processor's cache together, before their rows are placed. */
void payload_ties_fetch(struct payload_ties *ties, const uint64_t *series, uint32_t count);

/** What payload_ties_place() would return for a row at this time. */
enum payload_ties_verdict payload_ties_check(const struct payload_ties_source *source,
                                             uint64_t series, int64_t arrival_ns, int64_t time_ns);

/** One value of a series. */
struct payload_ties_cell {
    int64_t time_ns;
    uint64_t name, value; /* Hashes. The name 0 conflicts with every row. */
};

/** The cell is the same before and after payload_retype(). */
struct payload_ties_cell payload_ties_cell(const struct line_field *field, int64_t time_ns);

/** A row that waits for a read, as far as it tells whether another node competes with it. */
struct payload_ties_rival {
    int64_t time_ns;
    uint64_t names[PAYLOAD_TIES_NAMES]; /* Those of its first cells; 0: it has no more. */
    int64_t before_ns; /* The latest cell before the range that competes with it; 0: none. */
};

/** Whether a stored cell may be from a device with whole seconds and the fields of this row. */
bool payload_ties_competes(const struct payload_ties_rival *rival,
                           const struct payload_ties_cell *cell);

/** All that is stored of a series in a range of time. */
struct payload_ties_range {
    int64_t from_ns, until_ns;       /* INT64_MAX: without an end. */
    int64_t arrival_ns;              /* That of the row for which it was read. */
    struct payload_ties_cell *cells; /* In any order. */
    uint32_t count;
    bool is_guess; /* The cells count only at times of which nothing is remembered. */
    bool is_old;   /* It may lack values that were in flight, and are forgotten by now. */
    const struct payload_ties_rival *rival; /* NULL: the series is not to be watched. */
};

/** Make a range known. This reorders its cells. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err payload_ties_learn(const struct payload_ties_source *source, uint64_t series,
                                       const struct payload_ties_range *range);

/** Review a watched series with whatever was read. The range needs a rival, and its cells are
 * reordered. Returns true if the series has just turned out to be shared. */
bool payload_ties_review(const struct payload_ties_source *source, uint64_t series,
                         const struct payload_ties_range *range);

#endif
