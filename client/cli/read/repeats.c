#include "client/cli/read/repeats.h"

#include <stdlib.h>

#include "storage/base/huge.h"

enum { BITS_MIN = 10, BITS_MAX = 20, GROUP = 8, TURN_BITS = 16, SAMPLE_MAX = 1 << 17 };
/* The low bits of a key. Four groups of a row differ only in these, so they are neighbors. */
enum { NEIGHBOR_BITS = 2, NEIGHBOR_MASK = (1 << NEIGHBOR_BITS) - 1 };

enum { RANGE_BITS = 19, RANGE_MASK = (1 << RANGE_BITS) - 1 };

#define MULTIPLIER UINT64_C(0x9e3779b97f4a7c15)

/* The values of one row in one group of fields. Entries with equal keys share no `live` bit. */
struct repeats_entry {
    uint64_t key;           /* It is 0 if the slot is free. */
    uint16_t prints[GROUP]; /* The hashes in the order of `fields`: two each for up to 4 fields. */
    uint32_t line;          /* The low 32 bits of the line number. */
    uint16_t turn;          /* The higher bits of repeats.added when it was written. */
    uint8_t fields, live;   /* A bit for each field that the row had, and that it still has. */
};

/* Timestamps are counted from the lowest one up, and from the highest one down, so that a zeroed
 * range is empty. */
struct repeats_range {
    uint64_t up_max, down_max;
};

struct group {
    uint64_t number;
    unsigned fields;
    uint32_t hashes[GROUP];
};

void repeats_clear(struct repeats *repeats)
{
    huge_free(repeats->entries, sizeof *repeats->entries << repeats->bits);
    huge_free(repeats->log, sizeof *repeats->log * REPEATS_EXACT);
    free(repeats->ranges);
    *repeats = (struct repeats){0};
}

static uint64_t mix(uint64_t hash, uint64_t more)
{
    hash = (hash ^ more) * MULTIPLIER;
    return (hash ^ hash >> 32) * MULTIPLIER;
}

static uint64_t mix_text(uint64_t hash, struct slice text)
{
    return mix(hash, key_hash(text.data, text.size));
}

uint64_t repeats_series_hash(const struct line *row, struct slice extra)
{
    uint64_t hash = mix_text(extra.size > 0 ? mix_text(0, extra) : 0, row->table);

    /* The hashes are added, because JSON members may come in any order. */
    for (uint32_t i = 0; i < row->tag_count; i++)
        hash += mix_text(mix_text(0, row->tags[i].name), row->tags[i].value);
    return hash;
}

/* ---- The table ----------------------------------------------------------------------------- */

static void place(struct repeats *repeats, const struct repeats_entry *entry)
{
    size_t at = (size_t)(entry->key >> (64 - repeats->bits));

    while (repeats->entries[at].key != 0)
        at = (at + 1) & (((size_t)1 << repeats->bits) - 1);
    repeats->entries[at] = *entry;
    repeats->used++;
}

/* The number of entries that a table may have. */
static uint32_t capacity_of(unsigned bits)
{
    return (uint32_t)((uint64_t)REPEATS_EXACT << bits >> BITS_MAX);
}

/* Move the entries of the log or of a full table into a larger table. */
static enum err grow(struct repeats *repeats)
{
    struct repeats_entry *old = repeats->log != NULL ? repeats->log : repeats->entries, *entries;
    size_t capacity = repeats->log != NULL ? REPEATS_EXACT : (size_t)1 << repeats->bits;
    size_t count = repeats->log != NULL ? repeats->used : capacity;
    unsigned bits = BITS_MIN;

    while (bits < BITS_MAX && repeats->used >= capacity_of(bits))
        bits += 2;
    entries = huge_alloc(sizeof *entries << bits);
    if (entries == NULL)
        return err_set(ERR_NO_MEMORY, "the hashes of recent rows");
    repeats->entries = memset(entries, 0, sizeof *entries << bits);
    repeats->log = NULL;
    repeats->bits = bits;
    repeats->used = 0;
    for (size_t i = 0; i < count; i++)
        if (old[i].key != 0)
            place(repeats, &old[i]);
    huge_free(old, capacity * sizeof *old);
    return ERR_OK;
}

/* Whether an entry is recent, or in a sample of one in so many. */
static bool is_kept(const struct repeats *repeats, const struct repeats_entry *entry,
                    uint64_t one_in)
{
    return (uint16_t)((repeats->added >> TURN_BITS) - entry->turn) <= 1 ||
           (entry->key >> (NEIGHBOR_BITS + 1) & (one_in - 1)) == 0;
}

/* Each entry is placed again, starting from a free slot, so that no gap lies between an entry and
 * its home. */
static void thin_table(struct repeats *repeats, uint64_t one_in)
{
    size_t count = (size_t)1 << repeats->bits, start = 0;

    while (repeats->entries[start].key != 0)
        start++;
    for (size_t i = 1; i < count; i++) {
        struct repeats_entry *slot = &repeats->entries[(start + i) & (count - 1)], entry = *slot;

        slot->key = 0;
        if (entry.key != 0 && is_kept(repeats, &entry, one_in))
            place(repeats, &entry);
    }
}

static void thin(struct repeats *repeats)
{
    uint64_t one_in = 1;

    while (repeats->added / one_in > SAMPLE_MAX)
        one_in *= 2;
    repeats->used = 0;
    repeats->has_forgotten = true;
    if (repeats->log == NULL)
        thin_table(repeats, one_in);
    for (size_t i = 0; repeats->log != NULL && i < REPEATS_EXACT; i++)
        if (is_kept(repeats, &repeats->log[i], one_in))
            repeats->log[repeats->used++] = repeats->log[i];
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static bool holds(const struct repeats_entry *entry, unsigned field, uint32_t hash)
{
    size_t rank = (size_t)__builtin_popcount(entry->fields & ((1U << field) - 1));

    if (__builtin_popcount(entry->fields) > GROUP / 2)
        return entry->prints[rank] == (uint16_t)hash;
    return entry->prints[2 * rank] == (uint16_t)hash && entry->prints[2 * rank + 1] == hash >> 16;
}

static void write_entry(struct repeats_entry *entry, const struct group *group)
{
    bool is_wide = __builtin_popcount(group->fields) <= GROUP / 2;
    uint16_t *print = entry->prints;

    entry->fields = entry->live = (uint8_t)group->fields;
    for (unsigned left = group->fields; left != 0; left &= left - 1) {
        uint32_t hash = group->hashes[__builtin_ctz(left)];

        *print++ = (uint16_t)hash;
        if (is_wide)
            *print++ = (uint16_t)(hash >> 16);
    }
}

static uint64_t key_of(const struct repeats *repeats, uint64_t group)
{
    return (mix(repeats->row_hash, group >> NEIGHBOR_BITS) & ~(uint64_t)NEIGHBOR_MASK) |
           (NEIGHBOR_MASK + 1) | (group & NEIGHBOR_MASK);
}

/* Each series has two places, since both are rarely shared. */
static struct repeats_range *range_of(const struct repeats *repeats, unsigned which)
{
    return &repeats->ranges[repeats->series_hash >> (which == 0 ? 64 - RANGE_BITS : RANGE_BITS) &
                            RANGE_MASK];
}

void repeats_begin(struct repeats *repeats, const struct line *row, uint64_t column)
{
    repeats->series_hash = repeats_series_hash(row, (struct slice){0});
    if (repeats->ranges != NULL) {
        __builtin_prefetch(range_of(repeats, 0), 1);
        __builtin_prefetch(range_of(repeats, 1), 1);
    }
    repeats_continue(repeats, row, column);
}

void repeats_continue(struct repeats *repeats, const struct line *row, uint64_t column)
{
    repeats->row_hash = mix(repeats->series_hash, (uint64_t)row->time_ns);
    if (repeats->entries != NULL) {
        size_t at = (size_t)(key_of(repeats, column / GROUP) >> (64 - repeats->bits));

        __builtin_prefetch(&repeats->entries[at], 1);
        __builtin_prefetch(&repeats->entries[(at + 2) & (((size_t)1 << repeats->bits) - 1)], 1);
    }
}

static struct repeats_entry *begin_entry(struct repeats *repeats, struct repeats_entry *entry,
                                         uint64_t key)
{
    entry->key = key;
    entry->turn = (uint16_t)(repeats->added++ >> TURN_BITS);
    repeats->used++;
    return entry;
}

/* Compare a group with its predecessors in the table. Returns the entry that it may take. */
static struct repeats_entry *meet(struct repeats *repeats, uint64_t key, const struct group *group,
                                  uint64_t line, struct repeats_result *result)
{
    size_t mask = ((size_t)1 << repeats->bits) - 1, at = (size_t)(key >> (64 - repeats->bits));
    struct repeats_entry *target = NULL;

    for (; repeats->entries[at].key != 0; at = (at + 1) & mask) {
        struct repeats_entry *entry = &repeats->entries[at];

        if (entry->key != key)
            continue;
        for (unsigned both = entry->live & group->fields; both != 0; both &= both - 1) {
            unsigned field = (unsigned)__builtin_ctz(both);

            if (holds(entry, field, group->hashes[field])) {
                result->same++;
            } else {
                result->changed++;
                result->line = line - (uint32_t)(line - entry->line);
            }
        }
        entry->live &= (uint8_t)~group->fields;
        if (entry->live == 0)
            target = entry;
    }
    return target != NULL ? target : begin_entry(repeats, &repeats->entries[at], key);
}

static void add_group(struct repeats *repeats, const struct group *group, uint64_t line,
                      struct repeats_result *result)
{
    uint64_t key = key_of(repeats, group->number);
    struct repeats_entry *entry = repeats->log != NULL
                                      ? begin_entry(repeats, &repeats->log[repeats->used], key)
                                      : meet(repeats, key, group, line, result);

    entry->line = (uint32_t)line;
    write_entry(entry, group);
}

/* Make space for an entry. A row that may have a predecessor needs the table. */
static enum err reserve(struct repeats *repeats, bool is_within)
{
    if (repeats->used == REPEATS_EXACT)
        thin(repeats);
    if (repeats->log != NULL ? is_within : repeats->used == capacity_of(repeats->bits))
        return grow(repeats);
    return ERR_OK;
}

/* Widen a range to a timestamp. Returns whether it had that already. */
static bool widen(struct repeats_range *range, int64_t time_ns)
{
    uint64_t up = (uint64_t)time_ns ^ UINT64_C(1) << 63;
    bool is_within = up <= range->up_max && ~up <= range->down_max;

    range->up_max = up > range->up_max ? up : range->up_max;
    range->down_max = ~up > range->down_max ? ~up : range->down_max;
    return is_within;
}

enum err repeats_add(struct repeats *repeats, const struct line *row,
                     const struct repeats_value *values, uint64_t line,
                     struct repeats_result *ret_result)
{
    struct repeats_result result = {0};

    if (repeats->ranges == NULL)
        repeats->ranges = calloc(RANGE_MASK + 1, sizeof *repeats->ranges);
    if (repeats->entries == NULL && repeats->log == NULL)
        repeats->log = huge_alloc(sizeof *repeats->log * REPEATS_EXACT);
    if (repeats->ranges == NULL || (repeats->entries == NULL && repeats->log == NULL))
        return err_set(ERR_NO_MEMORY, "the hashes and time ranges of recent rows");
    result.is_within = widen(range_of(repeats, 0), row->time_ns);
    result.is_within &= widen(range_of(repeats, 1), row->time_ns);
    for (uint32_t i = 0; i < row->field_count;) {
        struct group group = {.number = values[i].column / GROUP};
        enum err err = reserve(repeats, result.is_within);

        if (err != ERR_OK)
            return err;
        for (; i < row->field_count && values[i].column / GROUP == group.number; i++) {
            group.fields |= 1U << (values[i].column % GROUP);
            group.hashes[values[i].column % GROUP] = (uint32_t)(mix(0, values[i].hash) >> 32);
        }
        add_group(repeats, &group, line, &result);
    }
    *ret_result = result;
    return ERR_OK;
}
