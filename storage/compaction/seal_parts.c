#include "storage/compaction/seal_parts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/huge.h"
#include "storage/base/integers.h"
#include "storage/block/block_reader.h"
#include "storage/block/block_table.h"
#include "storage/block/entry.h"

/* The newest windows of one database. */
struct windows {
    int64_t *numbers; /* Owned, ascending, at most `most`. NULL: no block has the database. */
    uint32_t count;
    bool older; /* There are rows from before the first window. */
};

struct finder {
    const struct catalog_view *series;
    const struct database_map *databases;
    const struct seal_rule *rules;
    struct windows *windows; /* Owned: one for each database. */
    uint32_t most;           /* How many windows a database may have. */
    uint32_t *seen;          /* By database: 1 + the place of the last block that has rows of it. */
    uint32_t *present;       /* Owned: the databases of the current block that are not gone. */
    uint32_t present_count;
    struct huge_scratch times; /* Times of a section. */
};

/* ---- Windows ------------------------------------------------------------------------------- */

static int64_t window_first(int64_t number, int64_t width_ns)
{
    int64_t first_ns;

    return __builtin_mul_overflow(number, width_ns, &first_ns) ? INT64_MIN : first_ns;
}

static int64_t window_last(int64_t number, int64_t width_ns)
{
    int64_t behind_ns;

    return __builtin_mul_overflow(number + 1, width_ns, &behind_ns) ? INT64_MAX : behind_ns - 1;
}

static void note(struct finder *finder, uint32_t database, int64_t time_ns)
{
    struct windows *windows = &finder->windows[database];
    int64_t number = floor_divide(time_ns, finder->rules[database].window_ns);
    uint32_t at = windows->count;

    while (at > 0 && windows->numbers[at - 1] > number)
        at--;
    if (at > 0 && windows->numbers[at - 1] == number)
        return;
    if (windows->count == finder->most) {
        windows->older = true;
        if (at == 0)
            return;
        at--; /* Drop the oldest window to make room. */
        memmove(windows->numbers, windows->numbers + 1, at * sizeof *windows->numbers);
    } else {
        memmove(windows->numbers + at + 1, windows->numbers + at,
                (windows->count - at) * sizeof *windows->numbers);
        windows->count++;
    }
    windows->numbers[at] = number;
}

/* ---- Blocks -------------------------------------------------------------------------------- */

static enum err note_times(struct finder *finder, uint32_t database, struct block *block,
                           uint32_t section)
{
    const struct seal_rule *rule = &finder->rules[database];
    uint32_t rows = block_section(block, section)->rows;
    /* The window of the last row: the next row is usually in it, too. */
    int64_t first_ns = INT64_MAX;
    int64_t last_ns = INT64_MIN;
    const int64_t *times_ns;
    enum err err;

    if (!huge_scratch_reserve(&finder->times, rows * sizeof *times_ns))
        return err_set(ERR_NO_MEMORY, "times of %u rows", rows);
    times_ns = finder->times.bytes;
    err = block_read_times(block, section, finder->times.bytes);
    for (uint32_t i = 0; i < rows && err == ERR_OK; i++) {
        int64_t time_ns = times_ns[i];
        int64_t number;

        if ((time_ns >= first_ns && time_ns <= last_ns) || time_ns < rule->cutoff_ns)
            continue;
        number = floor_divide(time_ns, rule->window_ns);
        first_ns = window_first(number, rule->window_ns);
        last_ns = window_last(number, rule->window_ns);
        note(finder, database, time_ns);
    }
    return err;
}

/* Note the windows of each row. Needed if some database has rows of the block in several
 * windows. */
static enum err note_sections(struct finder *finder, const struct block_view *view)
{
    struct block *block = NULL;
    enum err err = block_load(view, &block);

    for (uint32_t s = 0; err == ERR_OK && s < block_sections(block); s++) {
        const struct block_section *section = block_section(block, s);
        struct slice key = {section->table_key, section->table_key_size};
        uint32_t database = database_map_find(finder->databases, database_map_name(key));

        if (database == DATABASE_NONE)
            err = err_set(ERR_CORRUPT, "section %u is of no database of the catalog", s);
        else if (finder->windows[database].numbers != NULL)
            err = note_times(finder, database, block, s);
    }
    block_free(block);
    return err;
}

/* Whether all times of the block are in one window of each of its databases. */
static bool is_simple(const struct finder *finder, const struct head_block *block)
{
    for (uint32_t i = 0; i < finder->present_count; i++) {
        const struct seal_rule *rule = &finder->rules[finder->present[i]];

        if (block->time_min_ns < rule->cutoff_ns ||
            floor_divide(block->time_min_ns, rule->window_ns) !=
                floor_divide(block->time_max_ns, rule->window_ns))
            return false;
    }
    return true;
}

static enum err see(struct finder *finder, uint32_t database, uint32_t stamp)
{
    struct windows *windows = &finder->windows[database];

    if (finder->seen[database] == stamp || finder->rules[database].gone)
        return ERR_OK;
    finder->seen[database] = stamp;
    finder->present[finder->present_count++] = database;
    if (windows->numbers == NULL)
        windows->numbers = malloc(finder->most * sizeof *windows->numbers);
    return windows->numbers == NULL ? err_set(ERR_NO_MEMORY, "windows of a database") : ERR_OK;
}

/* The database of all series of a block, if that is known without looking at each of them.
 * Otherwise DATABASE_NONE. */
static uint32_t only_database(const struct finder *finder, const struct block_view *view)
{
    char buffer[BLOCK_TABLE_BUFFER_SIZE];
    struct slice key;

    if (finder->databases->count == 1)
        return 0;
    if (!block_table_key_of_all(view, buffer, &key))
        return DATABASE_NONE;
    return database_map_find(finder->databases, database_map_name(key));
}

static enum err see_databases(struct finder *finder, const struct block_view *view, uint32_t stamp)
{
    uint32_t places = view->header.known + view->header.fresh;
    uint32_t only = only_database(finder, view);
    enum err err = ERR_OK;

    finder->present_count = 0;
    if (only != DATABASE_NONE)
        return see(finder, only, stamp);
    for (uint32_t place = 0; place < places && err == ERR_OK; place++) {
        uint32_t id = block_view_id(view, place);

        if (id >= finder->series->count)
            return err_set(ERR_CORRUPT, "series %u of %u", id, finder->series->count);
        err = see(finder,
                  catalog_view_database(finder->series, catalog_view_table(finder->series, id)),
                  stamp);
    }
    return err;
}

static enum err note_block(struct finder *finder, const struct head_block *block, uint32_t stamp)
{
    struct block_view view;
    enum err err = block_view_intact(block->entry->bytes + sizeof(struct entry_header), block->size,
                                     false, &view);

    if (err == ERR_OK)
        err = see_databases(finder, &view, stamp);
    if (err == ERR_OK && !is_simple(finder, block))
        return note_sections(finder, &view);
    for (uint32_t i = 0; err == ERR_OK && i < finder->present_count; i++)
        note(finder, finder->present[i], block->time_min_ns);
    return err;
}

/* ---- Parts --------------------------------------------------------------------------------- */

/* The windows beyond the newest of each database, if each may have `most`. */
static uint32_t count_further(const struct finder *finder, uint32_t most)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < finder->databases->count; i++)
        if (finder->windows[i].count > 0)
            count += min_u32(finder->windows[i].count, most) - 1;
    return count;
}

/* SHARED in seal_parts.h. A single window in excess stays, since it needs a part anyway. */
static void share_windows(struct finder *finder)
{
    uint32_t most = finder->most;

    while (count_further(finder, most) > SEAL_PARTS_MAX)
        most--;
    for (uint32_t i = 0; i < finder->databases->count; i++) {
        struct windows *windows = &finder->windows[i];

        if (windows->count + windows->older <= most + 1)
            continue;
        memmove(windows->numbers, windows->numbers + windows->count - most,
                most * sizeof *windows->numbers);
        windows->count = most;
        windows->older = true;
    }
}

static uint32_t list_parts(const struct finder *finder, struct seal_part *parts)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < finder->databases->count; i++) {
        const struct windows *windows = &finder->windows[i];
        int64_t width_ns = finder->rules[i].window_ns;

        if (windows->older) {
            int64_t first_ns = window_first(windows->numbers[0], width_ns);

            parts[count++] = (struct seal_part){i, INT64_MIN, first_ns - 1};
        }
        for (uint32_t w = 0; w < windows->count; w++)
            parts[count++] = (struct seal_part){i, window_first(windows->numbers[w], width_ns),
                                                window_last(windows->numbers[w], width_ns)};
    }
    return count;
}

static enum err finder_init(struct finder *finder, bool shared)
{
    uint32_t count = finder->databases->count;

    finder->most = SEAL_WINDOWS_MAX;
    if (!shared && count > 0)
        finder->most = min_u32(max_u32(SEAL_PARTS_MAX / count, 1), SEAL_WINDOWS_MAX);
    finder->windows = calloc((size_t)count + 1, sizeof *finder->windows);
    finder->seen = calloc((size_t)count + 1, sizeof *finder->seen);
    finder->present = malloc(((size_t)count + 1) * sizeof *finder->present);
    if (finder->windows == NULL || finder->seen == NULL || finder->present == NULL)
        return err_set(ERR_NO_MEMORY, "windows of %u databases", count);
    return ERR_OK;
}

static void finder_fini(struct finder *finder)
{
    for (uint32_t i = 0; finder->windows != NULL && i < finder->databases->count; i++)
        free(finder->windows[i].numbers);
    free(finder->windows);
    free(finder->present);
    free(finder->seen);
    huge_scratch_fini(&finder->times);
}

enum err seal_parts_find(const struct head_block *blocks, uint32_t count,
                         const struct catalog_view *series, const struct database_map *databases,
                         const struct seal_rule *rules, bool shared, struct seal_part **ret_parts,
                         uint32_t *ret_count)
{
    struct finder finder = {.series = series, .databases = databases, .rules = rules};
    struct seal_part *parts = NULL;
    enum err err = finder_init(&finder, shared);

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (blocks[i].rows == 0)
            continue;
        err = note_block(&finder, &blocks[i], i + 1);
        if (err != ERR_OK)
            err = err_wrap(err, "block of log index %" PRIu64, blocks[i].index);
    }
    if (err == ERR_OK && shared)
        share_windows(&finder);
    if (err == ERR_OK) {
        size_t most = count_further(&finder, finder.most) + 2 * (size_t)databases->count;

        parts = malloc((most + 1) * sizeof *parts);
        if (parts == NULL)
            err = err_set(ERR_NO_MEMORY, "parts of a seal");
    }
    if (err == ERR_OK) {
        *ret_count = list_parts(&finder, parts);
        *ret_parts = parts;
    }
    finder_fini(&finder);
    return err;
}
