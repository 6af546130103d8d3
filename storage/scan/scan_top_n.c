/*
 * Collects the first rows of a slice from rows that arrive in any order.
 *
 * PROBLEM
 *
 * A slice returns rows sorted by group, then time, then series. Each group may have a row limit,
 * and the whole slice has a limit in bytes. A scan produces rows by series ID, which is unrelated
 * to that order, and it may produce far more of them than fit into memory. A heap would solve this
 * for one limit, but here every group has its own, and rows differ in size.
 *
 * APPROACH
 *
 * New rows are appended to the store, unsorted. When they exceed the slice's size by half, or the
 * caller has read a window, they are *settled*: their numbers are sorted, and those beyond the
 * limit of their group or beyond the slice's size are dropped. The last settled row of a full
 * group, or of a full slice, is then a *bound*. A row that sorts after it can never be in the
 * result, so it is rejected without being copied. scan_top_n_wanted() turns the bound into a range
 * of ticks, which also lets the caller skip reading those rows.
 *
 * Sorting compares no keys. A radix sort of the series' runs by rank separates the groups, and one
 * of the rows by tick sorts each group whose ticks do not ascend already. Both are stable, so ranks
 * break the ties.
 *
 * EXAMPLE
 *
 * An ascending query has one group, with the series a, b and c, and a limit of 3 rows.
 *
 *     offered          settled rows        afterward
 *     b at 10, 20, 40  b10 b20 b40         a is wanted up to tick 40, and c up to 39
 *     a at 20, 50      b10 a20 b20         a50 was rejected; c is now wanted up to 19
 *     c at 15, 20      b10 c15 a20         c20 was rejected, since it loses the tie with b20
 *
 * The rows are settled after each line. If a slice ends at a20 because of its size, the next one
 * wants the rows of a from tick 21 on, and those of b and c from tick 20 on.
 *
 * INVARIANTS
 *
 *  - The settled rows are sorted, which drop_rows() asserts. The bounds rely on that.
 *  - A full slice has at least one settled row, which is its bound; bound_of() asserts this.
 *  - All rows are settled before they are returned, which scan_top_n_columns() asserts.
 *  - Bounds only tighten, so the result does not depend on when the rows were settled.
 */
#include "storage/scan/scan_top_n.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/radix.h"
#include "storage/codec/column_string.h"

enum { CELL_SIZE = sizeof(uint64_t) + 1 };
enum { KEYS_A_CHECK = 1024 };
enum {
    AHEAD = 8,               /* Rows by which a key is fetched early. */
    CACHED_SERIES = 1 << 16, /* The keys of this many series stay in the CPU's cache. */
};
#define NO_VALUES UINT32_MAX /* The rank of a stored row that has no value. */

static const struct scan_ticks NO_TICKS = {INT64_MAX, INT64_MIN};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for a slice of rows");
}

static uint64_t row_size(const struct scan_top_n *top)
{
    return (uint64_t)(ORDER_FIELDS + top->decode->column_count) * CELL_SIZE;
}

/* The mask that converts a timestamp to a tick, or a tick to a timestamp, by exclusive or. */
static int64_t flip_mask(const struct scan_top_n *top)
{
    return top->descending ? -1 : 0;
}

static struct scan_place place_of(const struct scan_top_n *top, uint32_t row)
{
    uint32_t rank = top->store.ranks[row];

    return (struct scan_place){scan_top_n_group(top, rank), top->store.ticks[row], rank};
}

static bool precedes(struct scan_place a, struct scan_place b)
{
    if (a.group != b.group)
        return a.group < b.group;
    return a.tick != b.tick ? a.tick < b.tick : a.rank < b.rank;
}

static enum err read_key(const struct scan_top_n *top, uint32_t rank, char *buffer,
                         struct order_key *ret_key)
{
    return catalog_sort_key(top->decode->snapshot->series, top->decode->query,
                            scan_top_n_id(top, rank), buffer, ret_key);
}

/* ---- The start ----------------------------------------------------------------------------- */

/* Find the first rank whose key follows `after`. *ret_in_group tells whether the rank before it,
 * and then whether that rank itself, belongs to the group of `after`. */
static enum err find_rank(const struct scan_top_n *top, struct order_key after, uint32_t *ret_rank,
                          bool ret_in_group[2])
{
    uint32_t low = 0, high = top->series->count;
    char buffer[ORDER_KEY_MAX];

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        struct order_key key = {0};
        enum err err = read_key(top, middle, buffer, &key);
        bool follows;

        if (err != ERR_OK)
            return err;
        follows = (top->descending ? -1 : 1) * order_key_compare(key, after) > 0;
        ret_in_group[follows] = order_key_compare_groups(key, after) == 0;
        if (follows)
            high = middle;
        else
            low = middle + 1;
    }
    *ret_rank = low;
    return ERR_OK;
}

uint32_t scan_top_n_group_start(const struct scan_top_n *top, uint32_t group)
{
    uint32_t low = 0, high = top->series->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (scan_top_n_group(top, middle) < group)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum err scan_top_n_init(struct scan_top_n *top, const struct scan_decode *decode,
                         const struct catalog_sorted *series, uint64_t bytes_max)
{
    const struct query_slice *slice = &decode->query->slice;
    bool in_group[2] = {false, false};
    enum err err;

    *top = (struct scan_top_n){
        .decode = decode,
        .series = series,
        .descending = slice->descending,
        .bytes_max = bytes_max,
        .key_size = series->key_bytes / series->count,
        .resumed = SCAN_TOP_N_NO_GROUP,
        .floor = {.group = SCAN_TOP_N_NO_GROUP},
    };
    if (slice->after == NULL || slice->after[0] == '\0')
        return ERR_OK;
    err = find_rank(top, order_key_of(slice_from_text(slice->after)), &top->first_rank, in_group);
    if (err != ERR_OK || (!in_group[0] && !in_group[1]))
        return err;
    top->resumed = scan_top_n_group(top, top->first_rank - in_group[0]);
    top->floor =
        (struct scan_place){top->resumed, slice->after_ns ^ flip_mask(top), top->first_rank};
    top->first_rank =
        scan_top_n_group_start(top, top->resumed + (scan_top_n_group_left(top, top->resumed) == 0));
    return ERR_OK;
}

void scan_top_n_fini(struct scan_top_n *top)
{
    scan_store_fini(&top->store);
    free(top->order);
}

/* ---- Bounds -------------------------------------------------------------------------------- */

/* How many rows of a group the slice may have. */
static uint64_t group_limit(const struct scan_top_n *top, uint32_t group)
{
    const struct query *query = top->decode->query;
    uint64_t limit = query->limit > 0 ? query->limit : UINT64_MAX;

    return group == top->resumed ? limit - min_u64(limit, query->slice.after_count) : limit;
}

/* The number of settled rows that precede a place. */
static uint32_t count_before(const struct scan_top_n *top, struct scan_place place)
{
    uint32_t low = 0, high = top->settled;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (precedes(place_of(top, top->order[middle]), place))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The number of settled rows in the groups before this one. */
static uint32_t count_before_group(const struct scan_top_n *top, uint32_t group)
{
    return count_before(top, (struct scan_place){group, INT64_MIN, 0});
}

uint64_t scan_top_n_group_left(const struct scan_top_n *top, uint32_t group)
{
    return group_limit(top, group) -
           (count_before_group(top, group + 1) - count_before_group(top, group));
}

/* Find the row before which a new row of a group has to sort. That is the last row of a full slice,
 * or the last row of a group that has reached its limit. False: there is no bound yet. */
static bool bound_of(const struct scan_top_n *top, uint32_t group, uint64_t limit,
                     struct scan_place *ret_bound)
{
    uint32_t end;

    DCHECK(!top->full || top->settled > 0);
    if (top->full) {
        *ret_bound = place_of(top, top->order[top->settled - 1]);
        if (ret_bound->group <= group)
            return true;
    }
    if (limit > top->settled)
        return false;
    end = count_before_group(top, group + 1);
    if (end < limit || place_of(top, top->order[end - limit]).group != group)
        return false;
    *ret_bound = place_of(top, top->order[end - 1]);
    return true;
}

/* The ticks that are wanted of some series of a group, whose ranks go from `low` to `high`. */
static struct scan_ticks wanted_of(const struct scan_top_n *top, uint32_t group, uint32_t low,
                                   uint32_t high)
{
    struct scan_ticks ticks = {INT64_MIN, INT64_MAX};
    uint64_t limit = group_limit(top, group);
    struct scan_place bound;

    if (limit == 0)
        return NO_TICKS;
    if (group == top->floor.group &&
        __builtin_add_overflow(top->floor.tick, high < top->floor.rank ? 1 : 0, &ticks.first))
        return NO_TICKS;
    if (bound_of(top, group, limit, &bound) &&
        (bound.group != group ||
         __builtin_sub_overflow(bound.tick, low >= bound.rank ? 1 : 0, &ticks.last)))
        return NO_TICKS;
    return ticks;
}

struct scan_ticks scan_top_n_wanted(const struct scan_top_n *top, uint32_t rank)
{
    return wanted_of(top, scan_top_n_group(top, rank), rank, rank);
}

struct scan_ticks scan_top_n_group_wanted(const struct scan_top_n *top, uint32_t group)
{
    return wanted_of(top, group, 0, UINT32_MAX);
}

/* A scan of all fields has no columns before its first rows. Taking its rows for narrow ones would
 * make each slice of a wide table read all the rest of it. A block of the head does not tell its
 * fields, but a reader lists them unless they are too many. */
static uint64_t guess_row_size(const struct scan_top_n *top)
{
    const struct snapshot *snapshot = top->decode->snapshot;
    uint32_t fields = 0;

    for (uint32_t i = 0; top->decode->column_count == 0 && i < snapshot->source_count; i++) {
        const struct snapshot_source *source = &snapshot->sources[i];

        fields = max_u32(fields, source->segment != NULL ? source->fields : QUERY_FIELDS_MAX);
    }
    return row_size(top) + (uint64_t)fields * CELL_SIZE;
}

uint64_t scan_top_n_rows_left(const struct scan_top_n *top, double series_rows)
{
    uint64_t key_share = top->key_size / (uint64_t)(series_rows > 1 ? series_rows : 1);
    uint64_t size = top->settled > 0 ? top->bytes / top->settled : guess_row_size(top) + key_share;

    return top->bytes < top->bytes_max ? (top->bytes_max - top->bytes) / size + 1 : 1;
}

/* ---- Adding -------------------------------------------------------------------------------- */

/* The bytes that the store may still take before its rows have to be settled. */
static uint64_t space_left(const struct scan_top_n *top)
{
    uint64_t most = top->bytes_max + top->bytes_max / 2;

    return most - min_u64(most, top->store.rows * row_size(top) + top->store.text_bytes);
}

enum err scan_top_n_expect(struct scan_top_n *top, double rows)
{
    double most = (double)space_left(top) / (double)row_size(top);

    return scan_store_reserve(&top->store, (uint32_t)(rows < most ? rows : most));
}

/* Narrow the rows from *first up to *end to those whose ticks are wanted. */
static void clip(const struct scan_top_n *top, uint32_t rank, const int64_t *times_ns,
                 uint32_t *first, uint32_t *end)
{
    struct scan_ticks ticks = scan_top_n_wanted(top, rank);
    int64_t from_ns = top->descending ? ~ticks.last : ticks.first;
    int64_t last_ns = top->descending ? ~ticks.first : ticks.last;

    if (from_ns > last_ns) {
        *end = *first;
        return;
    }
    if (times_ns[*end - 1] > last_ns)
        *end = *first + scan_decode_find_time(times_ns + *first, *end - *first, last_ns + 1);
    if (*first < *end && times_ns[*first] < from_ns)
        *first += scan_decode_find_time(times_ns + *first, *end - *first, from_ns);
}

/* How many rows to store next, in the direction of the query: at least one, and at most one more
 * than fit. */
static uint32_t rows_that_fit(const struct scan_top_n *top, const struct scan_chunk *chunk,
                              uint32_t first, uint32_t end)
{
    uint64_t space = space_left(top), size = row_size(top), used = 0;
    uint32_t rows = end - first;
    bool has_strings = false;

    if (rows * size > space)
        rows = (uint32_t)(space / size) + 1;
    for (uint32_t f = 0; f < chunk->field_count; f++)
        has_strings |= chunk->fields[f].text != NULL;
    for (uint32_t i = 0; i < rows && has_strings; i++) {
        uint32_t at = top->descending ? end - 1 - i : first + i;

        used += size;
        for (uint32_t f = 0; f < chunk->field_count; f++) {
            if (chunk->fields[f].text != NULL && chunk->fields[f].present[at])
                used += column_string_size(chunk->fields[f].bits[at]);
        }
        if (used > space)
            return i + 1;
    }
    return rows;
}

/* Set the ticks and ranks of the rows that were just stored. Returns how many have a value. */
static uint32_t number_rows(struct scan_top_n *top, uint32_t rank, const struct scan_chunk *chunk,
                            uint32_t start, uint32_t rows)
{
    int64_t *ticks = top->store.ticks + top->store.rows - rows, mask = flip_mask(top);
    uint32_t *ranks = top->store.ranks + top->store.rows - rows, count = rows;
    const int64_t *times_ns = chunk->times_ns + start;

    for (uint32_t i = 0; i < rows; i++) {
        ticks[i] = times_ns[i] ^ mask;
        ranks[i] = rank;
    }
    if (chunk->field_count > 0 && memchr(chunk->fields[0].present + start, 0, rows) == NULL)
        return rows;
    for (uint32_t i = 0; i < rows; i++) {
        if (!scan_collect_has_value(chunk, start + i)) {
            ranks[i] = NO_VALUES;
            count--;
        }
    }
    return count;
}

/* Settle the rows, and free the space of those that are dropped. */
static enum err free_space(struct scan_top_n *top)
{
    enum err err = scan_top_n_settle(top);

    if (err != ERR_OK || top->settled == top->store.rows)
        return err;
    err = scan_store_compact(&top->store, top->order, top->settled);
    for (uint32_t i = 0; i < top->settled; i++)
        top->order[i] = i;
    top->settled_end = top->settled;
    return err;
}

enum err scan_top_n_add(struct scan_top_n *top, uint32_t rank, const struct scan_chunk *chunk,
                        uint32_t start, uint32_t rows)
{
    uint64_t limit = top->decode->query->limit;
    uint32_t first = start, end = start + rows;
    uint32_t left = limit > 0 && limit < rows ? (uint32_t)limit : rows;
    enum err err = ERR_OK;

    while (first < end && left > 0 && err == ERR_OK) {
        clip(top, rank, chunk->times_ns, &first, &end);
        if (first == end)
            break;
        rows = min_u32(left, rows_that_fit(top, chunk, first, end));
        start = top->descending ? end - rows : first;
        err = scan_store_append(&top->store, chunk, start, rows);
        if (err != ERR_OK)
            return err;
        left -= number_rows(top, rank, chunk, start, rows);
        if (top->descending)
            end -= rows;
        else
            first += rows;
        if (space_left(top) == 0)
            err = free_space(top);
    }
    return err;
}

/* ---- Settling ------------------------------------------------------------------------------ */

/* Ticks as small numbers that sort in the same way: (tick - least) / unit. Timestamps are often
 * whole seconds or multiples of an interval, so this saves most passes of a radix sort. */
struct scale {
    uint64_t unit;
    unsigned shift;   /* The unit is an odd number, shifted left by this. */
    uint64_t inverse; /* Multiplying by it divides a multiple of that odd number. */
    uint64_t quotient_max;
};

static struct scale scale_of(uint64_t unit)
{
    struct scale scale = {.unit = unit, .shift = (unsigned)__builtin_ctzll(unit)};
    uint64_t odd = unit >> scale.shift;

    scale.inverse = odd; /* It has 3 correct bits, and each step of Newton's method doubles them. */
    for (int i = 0; i < 5; i++)
        scale.inverse *= 2 - odd * scale.inverse;
    scale.quotient_max = UINT64_MAX / unit;
    return scale;
}

/* The quotient of a multiple of the unit. For any other number it is above `quotient_max`. */
static inline uint64_t divide(const struct scale *scale, uint64_t number)
{
    uint64_t product = number * scale->inverse;

    return product >> scale->shift | product << (-scale->shift & 63);
}

/* The greatest common divisor of the distances from `least`, of which `most` is the largest. */
static struct scale find_scale(const int64_t *ticks, const uint32_t *rows, uint32_t count,
                               uint64_t least, uint64_t most)
{
    struct scale scale = scale_of(most);

    for (uint32_t i = 0; i < count && scale.unit > 1; i++) {
        uint64_t distance = (uint64_t)ticks[rows[i]] - least, unit = scale.unit;

        if (divide(&scale, distance) <= scale.quotient_max)
            continue;
        while (distance != 0) {
            uint64_t rest = unit % distance;

            unit = distance;
            distance = rest;
        }
        scale = scale_of(unit);
    }
    return scale;
}

/* Sort the rows of one group, unless their ticks ascend. `pairs` holds twice as many. */
static void sort_by_tick(const int64_t *ticks, uint32_t *rows, uint32_t count, uint64_t *pairs)
{
    int64_t least = ticks[rows[0]], most = least;
    uint64_t distance;
    struct scale scale;
    uint32_t at = 1;

    for (; at < count && ticks[rows[at]] >= most; at++)
        most = ticks[rows[at]];
    if (at == count)
        return;
    for (; at < count; at++) {
        least = min_i64(least, ticks[rows[at]]);
        most = max_i64(most, ticks[rows[at]]);
    }
    distance = (uint64_t)most - (uint64_t)least;
    scale = find_scale(ticks, rows, count, (uint64_t)least, distance);
    for (unsigned shift = 0; shift < 64 && divide(&scale, distance) >> shift != 0; shift += 32) {
        const uint64_t *sorted;

        for (uint32_t i = 0; i < count; i++)
            pairs[i] = radix_pair(
                (uint32_t)(divide(&scale, (uint64_t)ticks[rows[i]] - (uint64_t)least) >> shift),
                rows[i]);
        sorted = radix_sort_pairs(pairs, count, pairs + count);
        for (uint32_t i = 0; i < count; i++)
            rows[i] = (uint32_t)sorted[i];
    }
}

/* List the rows to sort as runs of one series, each as a pair of its rank and its first row in the
 * direction of the query. A settled row is a run by itself. Returns their number. */
static uint32_t list_runs(const struct scan_top_n *top, uint32_t unmoved, uint64_t *pairs)
{
    const uint32_t *ranks = top->store.ranks, added = top->store.rows - top->settled_end;
    uint32_t row = top->descending ? top->store.rows - 1 : top->settled_end;
    uint32_t step = top->descending ? UINT32_MAX : 1, count = 0, before = NO_VALUES;

    for (uint32_t i = unmoved; i < top->settled; i++)
        pairs[count++] = radix_pair(ranks[top->order[i]], top->order[i]);
    for (uint32_t i = 0; i < added; i++, row += step) {
        if (ranks[row] != before && ranks[row] != NO_VALUES)
            pairs[count++] = radix_pair(ranks[row], row);
        before = ranks[row];
    }
    return count;
}

/* Write the rows of a run to `rows`, and return their number. */
static uint32_t expand_run(const struct scan_top_n *top, uint64_t run, uint32_t *rows)
{
    const uint32_t *ranks = top->store.ranks, rank = (uint32_t)(run >> 32);
    uint32_t first = top->settled_end, added = top->store.rows - first;
    uint32_t row = (uint32_t)run, step = top->descending ? UINT32_MAX : 1, count = 0;

    if (row < first)
        added = 0;
    do {
        rows[count++] = row;
        row += step;
    } while (row - first < added && ranks[row] == rank);
    return count;
}

/* Sort the new rows and the settled ones from `unmoved` on, and write them to the order there.
 * Returns their number. `pairs` holds three times as many. */
static uint32_t sort_rows(struct scan_top_n *top, uint32_t unmoved, uint64_t *pairs)
{
    uint32_t run_count = list_runs(top, unmoved, pairs), *rows = top->order + unmoved;
    uint32_t count = 0, group_first = 0, series = 0;

    if (radix_sort_pairs(pairs, run_count, pairs + run_count) != pairs)
        memcpy(pairs, pairs + run_count, run_count * sizeof *pairs);
    for (uint32_t i = 0; i < run_count; i++) {
        uint32_t rank = (uint32_t)(pairs[i] >> 32);
        uint32_t next = i + 1 < run_count ? (uint32_t)(pairs[i + 1] >> 32) : NO_VALUES;

        count += expand_run(top, pairs[i], rows + count);
        series += next != rank;
        if (next != NO_VALUES && scan_top_n_group(top, next) == scan_top_n_group(top, rank))
            continue;
        sort_by_tick(top->store.ticks, rows + group_first, count - group_first, pairs + run_count);
        group_first = count;
    }
    if (count > 0)
        top->key_share = top->key_size * series / count;
    return count;
}

/* The number of settled rows that precede all new ones, and so need not be sorted again. */
static uint32_t count_unmoved(const struct scan_top_n *top)
{
    struct scan_place least = {.tick = INT64_MAX, .rank = NO_VALUES};

    for (uint32_t row = top->settled_end; row < top->store.rows && top->settled > 0; row++) {
        least.tick = min_i64(least.tick, top->store.ticks[row]);
        least.rank = min_u32(least.rank, top->store.ranks[row]);
    }
    if (least.rank == NO_VALUES)
        return top->settled;
    least.group = scan_top_n_group(top, least.rank);
    return count_before(top, least);
}

/* Keep the sorted rows that are within their group's limit, until the slice is full. */
static void drop_rows(struct scan_top_n *top, uint32_t count)
{
    uint64_t left = 0, bytes = 0, size = row_size(top) + top->key_share;
    uint32_t group = SCAN_TOP_N_NO_GROUP, kept = 0;

    for (uint32_t i = 1; i < count; i++)
        DCHECK(precedes(place_of(top, top->order[i - 1]), place_of(top, top->order[i])));
    if (top->decode->query->limit == 0 && top->store.text_bytes == 0) {
        kept = (uint32_t)min_u64(count, (top->bytes_max - 1) / size + 1);
        bytes = kept * size;
    }
    for (uint32_t i = kept; i < count && bytes < top->bytes_max; i++) {
        uint32_t row = top->order[i], own = scan_top_n_group(top, top->store.ranks[row]);

        if (own != group)
            left = group_limit(top, own);
        group = own;
        if (left == 0)
            continue;
        bytes += size + top->store.text_sizes[row];
        top->order[kept++] = row;
        left--;
    }
    top->settled = kept;
    top->bytes = bytes;
    top->full |= bytes >= top->bytes_max;
}

enum err scan_top_n_settle(struct scan_top_n *top)
{
    uint32_t added = top->store.rows - top->settled_end, unmoved, count;
    uint64_t *pairs;

    if (added == 0)
        return ERR_OK;
    if (!ARRAY_RESERVE(top->order, top->order_capacity, top->settled + added))
        return no_memory();
    unmoved = count_unmoved(top);
    pairs = reallocarray(NULL, top->settled - unmoved + added, 3 * sizeof *pairs);
    if (pairs == NULL)
        return no_memory();
    count = sort_rows(top, unmoved, pairs);
    free(pairs);
    drop_rows(top, unmoved + count);
    top->settled_end = top->store.rows;
    return ERR_OK;
}

/* ---- The result ---------------------------------------------------------------------------- */

static enum err put_key(const struct scan_top_n *top, uint32_t rank, struct column *keys,
                        uint32_t at, char *buffer)
{
    struct order_key key = {0};
    enum err err = read_key(top, rank, buffer, &key);

    if (err != ERR_OK)
        return err;
    keys->present[at] = 1;
    keys->values[at] = column_string_make((uint32_t)keys->text.size, key.size);
    bytes_put(&keys->text, key.data, key.size);
    return keys->text.failed ? no_memory() : ERR_OK;
}

/* Fill the columns before the fields, with as many rows as fit. */
static enum err put_sort_columns(struct scan_top_n *top, struct columns *columns)
{
    const struct scan_store store = top->store;
    const uint32_t *order = top->order, count = top->settled;
    struct column *all = columns->columns, *keys = &all[ORDER_KEY];
    uint64_t *times = all[ORDER_TIME].values, *series = all[ORDER_SERIES].values;
    uint64_t bytes = 0, size = row_size(top), bytes_max = top->bytes_max;
    uint32_t *ends; /* By rank, counted from `least`: its first row plus 1. */
    uint32_t least = store.ranks[order[0]], most = least;
    int64_t mask = flip_mask(top);
    char buffer[ORDER_KEY_MAX];
    uint32_t at = 0, key_count = 0;
    uint32_t fetch_end = top->series->count > CACHED_SERIES ? count : 0;
    enum err err = ERR_OK;

    /* This loop is separate so that its cache misses overlap. */
    for (uint32_t i = 0; i < count; i++) {
        times[i] = (uint64_t)(store.ticks[order[i]] ^ mask);
        series[i] = store.ranks[order[i]];
        least = min_u32(least, (uint32_t)series[i]);
        most = max_u32(most, (uint32_t)series[i]);
    }
    ends = calloc((size_t)(most - least) + 1, sizeof *ends);
    if (ends == NULL)
        return no_memory();
    for (; at < count && bytes < bytes_max && err == ERR_OK; at++) {
        uint32_t rank = (uint32_t)series[at];

        if (at + AHEAD < fetch_end && ends[series[at + AHEAD] - least] == 0)
            catalog_sort_prefetch(top->decode->snapshot->series,
                                  scan_top_n_id(top, (uint32_t)series[at + AHEAD]));
        if (ends[rank - least] == 0) {
            ends[rank - least] = at + 1;
            err = put_key(top, rank, keys, at, buffer);
            bytes += column_string_size(keys->values[at]);
            if (err == ERR_OK && ++key_count % KEYS_A_CHECK == 0)
                err = scan_check(top->decode->limits);
        }
        series[at] = ends[rank - least] - 1;
        bytes += size + (store.text_bytes > 0 ? store.text_sizes[order[at]] : 0);
    }
    free(ends);
    memset(all[ORDER_TIME].present, 1, at);
    memset(all[ORDER_SERIES].present, 1, at);
    top->full |= at < count;
    columns->rows = at;
    return err;
}

/* A scan of all fields may meet more than a result can have. End the slice before the row that
 * would exceed that limit, unless it is the first. */
static enum err fit_columns(struct scan_top_n *top, struct columns *columns)
{
    uint32_t *begun = calloc(columns->rows + 1, sizeof *begun); /* The fields that each row adds. */
    uint32_t rows = 1, count;

    if (begun == NULL)
        return no_memory();
    for (uint32_t i = 0; i < top->decode->column_count; i++)
        begun[scan_store_first(&top->store, i, top->order, columns->rows)]++;
    for (count = ORDER_FIELDS + begun[0];
         rows < columns->rows && count + begun[rows] <= COLUMNS_MAX; rows++)
        count += begun[rows];
    free(begun);
    top->full |= rows < columns->rows;
    columns->rows = rows;
    return ERR_OK;
}

enum err scan_top_n_columns(struct scan_top_n *top, struct columns *columns)
{
    const struct scan_column *fields = top->decode->columns;
    bool is_wide = ORDER_FIELDS + top->decode->column_count > COLUMNS_MAX;
    struct columns_names names = {0};
    uint32_t at = 0;
    enum err err;

    DCHECK(top->settled_end == top->store.rows);
    columns->rows = columns->capacity = top->settled;
    err = columns_column(columns, (struct slice){"time", 4}, COLUMN_TIME, FIELD_INT, &at);
    if (err == ERR_OK)
        err = columns_column(columns, (struct slice){"series", 6}, COLUMN_TIME, FIELD_INT, &at);
    if (err == ERR_OK)
        err = columns_column(columns, (struct slice){"key", 3}, COLUMN_TAG, FIELD_STRING, &at);
    if (err == ERR_OK)
        err = put_sort_columns(top, columns);
    if (err == ERR_OK && is_wide)
        err = fit_columns(top, columns);
    for (uint32_t i = 0; i < top->decode->column_count && err == ERR_OK; i++) {
        if (fields[i].type == 0 || (fields[i].is_marker && !scan_store_has(&top->store, i)) ||
            (is_wide &&
             scan_store_first(&top->store, i, top->order, columns->rows) == columns->rows))
            continue;
        err = columns_column_among(columns, &names, fields[i].name, COLUMN_FIELD, fields[i].type,
                                   &at);
        if (err == ERR_OK)
            err =
                scan_store_gather(&top->store, i, top->order, columns->rows, &columns->columns[at]);
    }
    return err;
}
