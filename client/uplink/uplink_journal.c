#include "client/uplink/uplink_journal.h"

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/types.h"

/* Late rows that are at most this far apart share an entry. */
#define NEAR_NS (3600 * (uint64_t)NS_PER_S)

uint64_t uplink_journal_table(const char *name)
{
    uint64_t hash = key_hash(name, strlen(name));

    return UINT64_C(1) << (hash & 63) | UINT64_C(1) << (hash >> 6 & 63) |
           UINT64_C(1) << (hash >> 12 & 63);
}

/* ---- Merging ------------------------------------------------------------------------------- */

static void widen(struct uplink_journal_entry *entry, const struct uplink_journal_entry *other)
{
    entry->stamp = max_u64(entry->stamp, other->stamp);
    entry->since = min_u64(entry->since, other->since);
    entry->tables |= other->tables;
    entry->first_ns = min_i64(entry->first_ns, other->first_ns);
    entry->last_ns = max_i64(entry->last_ns, other->last_ns);
}

static double width_of(const struct uplink_journal_entry *entry)
{
    return (double)((uint64_t)entry->last_ns - (uint64_t)entry->first_ns) + 1;
}

static uint64_t gap_between(const struct uplink_journal_entry *a,
                            const struct uplink_journal_entry *b)
{
    int64_t first_ns = max_i64(a->first_ns, b->first_ns), last_ns = min_i64(a->last_ns, b->last_ns);

    return first_ns > last_ns ? (uint64_t)first_ns - (uint64_t)last_ns : 0;
}

/* Estimate the range of time that a restore would send needlessly after a merge. The gap between
 * the two is always needless. The rows of the older one are needless only if the backup lies
 * between their stamps, which is less likely the longer ago both are. */
static double merge_cost(const struct uplink_journal_entry *older,
                         const struct uplink_journal_entry *newer, uint64_t stamp)
{
    double between = (double)(newer->stamp - older->stamp) / ((double)(stamp - older->stamp) + 1);
    double cost = (double)gap_between(older, newer) + width_of(older) * between;

    return older->tables == newer->tables ? cost : cost + (width_of(older) + width_of(newer)) / 4;
}

static void merge_cheapest(struct uplink_journal_list *list)
{
    struct uplink_journal_entry *all = list->entries;
    uint64_t stamp = all[list->count - 1].stamp;
    uint32_t older = 0, newer = 1;
    double least = merge_cost(&all[0], &all[1], stamp);

    for (uint32_t k = 2; k < list->count; k++) {
        for (uint32_t i = 0; i < k; i++) {
            double cost = merge_cost(&all[i], &all[k], stamp);

            if (cost < least) {
                least = cost;
                older = i;
                newer = k;
            }
        }
    }
    widen(&all[newer], &all[older]);
    memmove(&all[older], &all[older + 1], (--list->count - older) * sizeof *all);
}

/* ---- Adding -------------------------------------------------------------------------------- */

static void add(struct uplink_journal_list *list, uint32_t count_max,
                struct uplink_journal_entry row, bool joins_tables)
{
    /* The stamp goes back only with the center's receipt and the clock. A higher one is safe. */
    if (list->count > 0)
        row.stamp = max_u64(row.stamp, list->entries[list->count - 1].stamp);
    for (uint32_t i = list->count; i-- > 0 && list->entries[i].stamp == row.stamp;) {
        struct uplink_journal_entry *entry = &list->entries[i];

        if ((joins_tables || (row.tables & ~entry->tables) == 0) &&
            gap_between(entry, &row) <= NEAR_NS) {
            widen(entry, &row);
            return;
        }
    }
    list->entries[list->count++] = row;
    if (list->count > count_max)
        merge_cheapest(list);
    DCHECK(list->count <= count_max);
}

bool uplink_journal_note(struct uplink_journal *journal, struct uplink_journal_entry page,
                         const int64_t *times_ns, uint32_t count, int64_t edge_ns)
{
    bool has_live = false, has_late = false;

    for (uint32_t i = 0; i < count; i++) {
        if (times_ns[i] >= edge_ns) {
            has_live = true;
            continue;
        }
        has_late = true;
        page.first_ns = page.last_ns = times_ns[i];
        add(&journal->late, UPLINK_JOURNAL_LATE_MAX, page, false);
    }
    page.first_ns = page.last_ns = 0;
    if (has_live)
        add(&journal->live, UPLINK_JOURNAL_LIVE_MAX, page, true);
    return has_late;
}

uint32_t uplink_journal_after(const struct uplink_journal *journal, uint64_t stamp, int64_t edge_ns,
                              struct uplink_journal_entry ret_entries[UPLINK_JOURNAL_LATE_MAX + 1])
{
    struct uplink_journal_entry live = {.since = UINT64_MAX};
    uint32_t count = 0;

    for (uint32_t i = 0; i < journal->live.count; i++) {
        if (journal->live.entries[i].stamp > stamp)
            widen(&live, &journal->live.entries[i]);
    }
    live.first_ns = edge_ns;
    live.last_ns = INT64_MAX;
    if (live.stamp != 0)
        ret_entries[count++] = live;
    for (uint32_t i = 0; i < journal->late.count; i++) {
        if (journal->late.entries[i].stamp > stamp)
            ret_entries[count++] = journal->late.entries[i];
    }
    return count;
}

/* ---- Encoding ------------------------------------------------------------------------------ */

static void put_list(const struct uplink_journal_list *list, bool has_times, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)list->count);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct uplink_journal_entry *entry = &list->entries[i];

        bytes_put_varint(out, entry->stamp);
        bytes_put_varint(out, entry->since);
        bytes_put_u64(out, entry->tables);
        if (has_times) {
            bytes_put_u64(out, (uint64_t)entry->first_ns);
            bytes_put_u64(out, (uint64_t)entry->last_ns);
        }
    }
}

void uplink_journal_put(const struct uplink_journal *journal, struct bytes *out)
{
    put_list(&journal->live, false, out);
    put_list(&journal->late, true, out);
}

static void get_list(struct reader *reader, uint32_t count_max, bool has_times,
                     struct uplink_journal_list *list)
{
    uint32_t count = reader_u8(reader);

    reader->bad |= count > count_max;
    for (list->count = 0; list->count < count && !reader->bad; list->count++) {
        struct uplink_journal_entry *entry = &list->entries[list->count];

        entry->stamp = reader_varint(reader);
        entry->since = reader_varint(reader);
        entry->tables = reader_u64(reader);
        entry->first_ns = has_times ? (int64_t)reader_u64(reader) : 0;
        entry->last_ns = has_times ? (int64_t)reader_u64(reader) : 0;
        reader->bad |=
            entry->first_ns > entry->last_ns || (list->count > 0 && entry->stamp < entry[-1].stamp);
    }
}

void uplink_journal_get(struct reader *reader, struct uplink_journal *ret_journal)
{
    get_list(reader, UPLINK_JOURNAL_LIVE_MAX, false, &ret_journal->live);
    get_list(reader, UPLINK_JOURNAL_LATE_MAX, true, &ret_journal->late);
}
