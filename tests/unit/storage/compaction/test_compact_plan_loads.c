/*
 * The planner under steady loads: the number of segments follows the live data and not the number
 * of seals, and a byte is rewritten only a few times. A segment is modeled by its bytes per day.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/integers.h"
#include "storage/compaction/compact_plan.h"
#include "tests/support/seed.h"

#define DAY_NS SEAL_WINDOW_DEFAULT_NS

enum {
    DAYS = 5000,
    FIRST_TODAY = 1000, /* Day 0 is that of a device whose clock was never set. */
    DATABASES = 12,
    SEGMENTS_MAX = 50000,
    FANOUT = 8,
    FILE_BYTES = 400,   /* The fixed parts of a segment. */
    BLOCK_BYTES = 4096, /* What a file takes on a disk, at least. */
    CUTS = 2,
};

/* The rows of one day. Those of a forecast replace earlier ones, and all others add to them. */
struct day {
    uint32_t number, added, replacing;
};

struct rows {
    struct day *days; /* Ascending. */
    uint32_t count;
};

struct database {
    struct compact_retention retention;
    uint32_t cutoff_day;
    uint64_t cuts[CUTS];
};

static struct {
    struct compact_segment segments[SEGMENTS_MAX];
    struct rows rows[SEGMENTS_MAX];
    uint32_t count;
    struct database databases[DATABASES];
    uint64_t index, next_number;
    uint64_t sealed_bytes, rewritten_bytes, plans;
    uint32_t today;
} shard;

static struct day head[DAYS]; /* The rows of the next seal or merge. */
static uint32_t head_first = DAYS, head_last;

static void clear_shard(void)
{
    while (shard.count > 0)
        free(shard.rows[--shard.count].days);
    for (uint32_t i = 0; i < DATABASES; i++)
        shard.databases[i] = (struct database){.retention.allows_spans = true};
    shard.sealed_bytes = shard.rewritten_bytes = shard.plans = 0;
    shard.today = FIRST_TODAY;
}

TestSuite(compact_plan_loads, .init = clear_shard, .fini = clear_shard, .timeout = 600);

/* ---- The model ----------------------------------------------------------------------------- */

static void put(uint32_t day, uint32_t added, uint32_t replacing)
{
    cr_assert_lt(day, DAYS);
    head[day] = (struct day){day, head[day].added + added, max_u32(head[day].replacing, replacing)};
    head_first = min_u32(head_first, day);
    head_last = max_u32(head_last, day);
}

/* Empty the head, and return its rows that have not expired. */
static struct rows take_head(uint32_t database)
{
    struct rows rows = {
        malloc((head_last - min_u32(head_first, head_last) + 1) * sizeof(struct day)), 0};

    for (uint32_t day = head_first; day <= head_last; day++) {
        if (head[day].added + head[day].replacing > 0 &&
            day >= shard.databases[database].cutoff_day)
            rows.days[rows.count++] = head[day];
        head[day] = (struct day){0};
    }
    head_first = DAYS;
    head_last = 0;
    return rows;
}

/* Insert a segment with a copy of the days, and return what that writes. */
static uint64_t insert(struct compact_segment segment, const struct day *days, uint32_t count)
{
    uint32_t at = shard.count;

    if (count == 0)
        return 0;
    cr_assert_lt(shard.count, SEGMENTS_MAX);
    segment.number = ++shard.next_number;
    segment.time_min_ns = days[0].number * DAY_NS;
    segment.time_max_ns = (days[count - 1].number + 1) * DAY_NS - 1;
    segment.bytes = FILE_BYTES;
    for (uint32_t i = 0; i < count; i++)
        segment.bytes += days[i].added + days[i].replacing;
    for (; at > 0 && shard.segments[at - 1].last_index > segment.last_index; at--) {
        shard.segments[at] = shard.segments[at - 1];
        shard.rows[at] = shard.rows[at - 1];
    }
    shard.segments[at] = segment;
    shard.rows[at] =
        (struct rows){memcpy(malloc(count * sizeof *days), days, count * sizeof *days), count};
    shard.count++;
    return max_u64(segment.bytes, BLOCK_BYTES);
}

static void remove_at(uint32_t at)
{
    free(shard.rows[at].days);
    shard.count--;
    memmove(shard.segments + at, shard.segments + at + 1,
            (shard.count - at) * sizeof *shard.segments);
    memmove(shard.rows + at, shard.rows + at + 1, (shard.count - at) * sizeof *shard.rows);
}

/* Seal the head as seal_parts.h does, if the database gets this many windows. */
static void seal(uint32_t database, uint32_t windows)
{
    struct compact_segment part = {.database = database, .last_index = shard.index};
    struct rows rows = take_head(database);
    uint32_t older = rows.count > windows ? rows.count - windows : 0;

    if (older > 0) {
        part.window_first_ns = INT64_MIN;
        part.window_last_ns = rows.days[older].number * DAY_NS - 1;
        shard.sealed_bytes += insert(part, rows.days, older);
    }
    for (uint32_t i = older; i < rows.count; i++) {
        part.window_first_ns = rows.days[i].number * DAY_NS;
        part.window_last_ns = part.window_first_ns + DAY_NS - 1;
        shard.sealed_bytes += insert(part, &rows.days[i], 1);
    }
    free(rows.days);
}

/* Drop what has expired, and tell the planner about the rest. */
static void describe(void)
{
    for (uint32_t i = shard.count; i-- > 0;) {
        struct compact_segment *segment = &shard.segments[i];
        struct database *database = &shard.databases[segment->database];
        int64_t cutoff_ns = database->cutoff_day * DAY_NS;

        segment->retention = database->retention;
        segment->expired_ns = (uint64_t)max_i64(cutoff_ns - segment->time_min_ns, 0);
        segment->stretch = 0;
        for (uint32_t cut = 0; cut < CUTS; cut++)
            segment->stretch += database->cuts[cut] < segment->last_index;
        if (segment->time_max_ns < cutoff_ns)
            remove_at(i);
    }
}

/* An earlier compaction of the same plan may have made this one invalid. */
static bool merge(const struct seal_compaction *compaction)
{
    struct compact_segment merged = {.window_first_ns = INT64_MAX, .window_last_ns = INT64_MIN};
    uint32_t at[SEAL_INPUTS_MAX];
    bool hides_another = false;
    struct rows rows;

    if (!compact_plan_allows(shard.segments, shard.count, compaction, at))
        return false;
    for (uint32_t i = compaction->count; i-- > 0;) {
        const struct compact_segment *input = &shard.segments[at[i]];
        const struct rows *own = &shard.rows[at[i]];

        merged.database = input->database;
        merged.last_index = max_u64(merged.last_index, input->last_index);
        merged.window_first_ns = min_i64(merged.window_first_ns, input->window_first_ns);
        merged.window_last_ns = max_i64(merged.window_last_ns, input->window_last_ns);
        for (uint32_t d = 0; d < own->count; d++)
            put(own->days[d].number, own->days[d].added, own->days[d].replacing);
        if (input->dead) /* A delete has to rewrite it anyway. */
            shard.sealed_bytes += max_u64(input->bytes, BLOCK_BYTES);
        remove_at(at[i]);
    }
    for (uint32_t i = 0; i < shard.count; i++) {
        const struct compact_segment *other = &shard.segments[i];

        if (other->database == merged.database && other->last_index == merged.last_index)
            hides_another |= other->window_first_ns <= merged.window_last_ns &&
                             other->window_last_ns >= merged.window_first_ns;
    }
    cr_assert_not(hides_another, "an earlier segment of the same seal could never be rewritten");
    rows = take_head(merged.database);
    shard.rewritten_bytes += insert(merged, rows.days, rows.count);
    free(rows.days);
    return true;
}

/* Plan and merge once. The last `unquiet` seals are recent. False: there was nothing to do. */
static bool compact(uint64_t unquiet)
{
    static struct seal_compaction compactions[SEAL_COMPACTIONS_MAX];
    struct compact_rules rules = {.fanout = FANOUT,
                                  .bytes_max = 64 << 20,
                                  .now_ns = shard.today * DAY_NS,
                                  .quiet_index = shard.index - min_u64(unquiet, shard.index)};
    uint32_t count = 0;

    describe();
    cr_assert_eq(compact_plan(shard.segments, shard.count, &rules, SEAL_COMPACTIONS_MAX,
                              compactions, &count),
                 ERR_OK);
    for (uint32_t i = 0; i < count; i++)
        cr_assert(merge(&compactions[i]) || i > 0, "a plan must make progress");
    shard.plans += count > 0;
    return count > 0;
}

static void settle(void)
{
    for (int plans = 0; compact(0); plans++)
        cr_assert_lt(plans, 1000, "the planner never comes to rest");
    for (uint32_t i = 0; i < shard.count; i++) {
        const struct compact_segment *segment = &shard.segments[i];

        cr_assert_not(segment->dead, "deleted rows are never erased");
        cr_assert_leq(segment->expired_ns, segment->retention.age_ns / 8);
    }
}

static void set_today(uint32_t today)
{
    shard.today = today;
    for (uint32_t i = 0; i < DATABASES; i++) {
        struct database *database = &shard.databases[i];
        uint32_t days = (uint32_t)(database->retention.age_ns / DAY_NS);

        if (days > 0 && today > days)
            database->cutoff_day = max_u32(database->cutoff_day, today - days);
    }
}

/* ---- Random loads -------------------------------------------------------------------------- */

enum kind { LIVE, FORECAST, UNSET_CLOCK, FAST_CLOCK, RANDOM_CLOCK, LATE, CORRECTION, KINDS };

struct source {
    uint32_t period; /* It writes before one in so many seals; 0: never. */
    uint32_t bytes, days;
};

struct load {
    struct source sources[KINDS];
    uint32_t windows;
    uint32_t mark_period, delete_period; /* In seals; 0: never. */
};

static uint32_t below(uint64_t *seed, uint32_t limit)
{
    return (uint32_t)seed_below(seed, limit);
}

static struct load make_load(uint64_t *seed, struct database *database)
{
    static const uint32_t windows[] = {1, 2, 11, 64}, retention_days[] = {0, 0, 10, 100, 4000};
    struct load load = {.windows = windows[below(seed, 4)],
                        .mark_period = below(seed, 2) * (1 + below(seed, 200)),
                        .delete_period = below(seed, 2) * (1 + below(seed, 50))};

    for (uint32_t kind = 0; kind < KINDS; kind++)
        if (below(seed, 5) < 2)
            load.sources[kind] =
                (struct source){1 + below(seed, 3), 16u << below(seed, 14), 2 + below(seed, 14)};
    database->retention.age_ns = (uint64_t)DAY_NS * retention_days[below(seed, 5)];
    return load;
}

static void write_source(uint64_t *seed, enum kind kind, const struct source *source)
{
    uint32_t elapsed = shard.today - FIRST_TODAY;

    if (kind == LIVE || kind == UNSET_CLOCK || kind == FAST_CLOCK)
        put(elapsed + (kind == LIVE         ? FIRST_TODAY
                       : kind == FAST_CLOCK ? 3000
                                            : 0),
            source->bytes, 0);
    else if (kind == LATE)
        put(shard.today - below(seed, source->days), source->bytes, 0);
    else if (kind == CORRECTION)
        put(FIRST_TODAY - 100 + below(seed, source->days), 0, 1 + below(seed, source->bytes));
    for (uint32_t i = 0; kind == FORECAST && i < source->days; i++)
        put(shard.today + i, 0, source->bytes);
    for (uint32_t i = 0; kind == RANDOM_CLOCK && i < 3; i++)
        put(below(seed, source->days) * 300, 16, 0);
}

static void run_seal(uint64_t *seed, const struct load *load, uint32_t database)
{
    uint64_t *cuts = shard.databases[database].cuts;

    for (uint32_t kind = 0; kind < KINDS; kind++)
        if (load->sources[kind].period > 0 && below(seed, load->sources[kind].period) == 0)
            write_source(seed, kind, &load->sources[kind]);
    seal(database, load->windows);
    if (load->mark_period > 0 && shard.index % load->mark_period == 0) {
        cuts[0] = cuts[1];
        cuts[1] = shard.index;
    }
    if (load->delete_period > 0 && shard.count > 0 && below(seed, load->delete_period) == 0)
        shard.segments[below(seed, shard.count)].dead = true;
}

/* The days of all databases that have rows. */
static uint32_t count_days(void)
{
    uint32_t count = 0;

    for (uint32_t database = 0; database < DATABASES; database++) {
        struct rows rows;

        for (uint32_t i = 0; i < shard.count; i++)
            for (uint32_t d = 0; shard.segments[i].database == database && d < shard.rows[i].count;
                 d++)
                put(shard.rows[i].days[d].number, 1, 0);
        rows = take_head(database);
        count += rows.count;
        free(rows.days);
    }
    return count;
}

Test(compact_plan_loads, files_and_rewriting_are_bounded_under_any_steady_load)
{
    enum { ROUNDS = 40, SEALS = 2000, SEALS_PER_DAY = 400 };
    uint64_t seed = seed_of_run("compact_plan_loads");

    for (int round = 0; round < seed_rounds(ROUNDS); round++) {
        uint32_t databases = 1 + below(&seed, 2), unquiet = below(&seed, 2) * 60, most = 0, days;
        uint32_t neglected = below(&seed, 2) * 300; /* Seals that an older release left unmerged. */
        struct load loads[2];

        clear_shard();
        for (uint32_t i = 0; i < databases; i++)
            loads[i] = make_load(&seed, &shard.databases[i]);
        for (uint32_t seals = 0; seals < SEALS; seals++) {
            shard.index++;
            set_today(FIRST_TODAY + seals / SEALS_PER_DAY);
            for (uint32_t i = 0; i < databases; i++)
                run_seal(&seed, &loads[i], i);
            if (seals >= neglected && seals % 2 == 0)
                (void)compact(unquiet);
            if (seals >= SEALS / 2)
                most = max_u32(most, shard.count);
        }
        settle();
        days = count_days();
        cr_assert_leq(most, 128 + 32 * days, "round %d: %u segments for %u days", round, most,
                      days);
        cr_assert_leq(shard.rewritten_bytes, 20 * shard.sealed_bytes, "round %d", round);
    }
}

/* ---- Particular loads ---------------------------------------------------------------------- */

/* One seal for each day, with the same rows in each database. */
static void write_days(uint32_t days, uint32_t databases, uint32_t bytes, bool compacts)
{
    for (uint32_t day = 0; day < days; day++) {
        shard.index++;
        for (uint32_t i = 0; i < databases; i++) {
            put(shard.today, bytes, 0);
            seal(i, 1);
        }
        set_today(shard.today + 1);
        if (compacts)
            settle();
    }
}

Test(compact_plan_loads, spans_are_a_small_part_of_the_retention_and_are_written_once)
{
    static const uint32_t retention_days[] = {47, 48, 365, 768, 1500};
    static const uint32_t span_days[] = {1, 2, 8, 32, 32};

    for (size_t i = 0; i < sizeof span_days / sizeof *span_days; i++) {
        int64_t widest_ns = 0;

        clear_shard();
        shard.databases[0].retention.age_ns = (uint64_t)DAY_NS * retention_days[i];
        write_days(retention_days[i] + 100, 1, 5000, true);
        for (uint32_t at = 0; at < shard.count; at++)
            widest_ns = max_i64(widest_ns, shard.segments[at].time_max_ns -
                                               shard.segments[at].time_min_ns + 1);
        cr_assert_eq(widest_ns, span_days[i] * DAY_NS);
        cr_assert_leq(shard.count, retention_days[i] / span_days[i] + span_days[i] + 1);
        cr_assert_leq(shard.rewritten_bytes, shard.sealed_bytes);
    }
}

Test(compact_plan_loads, a_shorter_retention_frees_the_expired_part_of_a_span)
{
    shard.databases[0].retention.age_ns = (uint64_t)DAY_NS * 4000;
    write_days(24 + 32, 1, 5000, true); /* This ends with a whole span. */
    cr_assert_eq(shard.count, 2);
    shard.databases[0].retention.age_ns = (uint64_t)DAY_NS * 25;
    set_today(shard.today);
    settle();
    cr_assert(shard.count == 1 && shard.rows[0].count == 25);
}

Test(compact_plan_loads, spans_are_a_small_part_of_a_size_limit)
{
    enum { LIMIT = 4 << 20 };

    shard.databases[0].retention.bytes = LIMIT;
    write_days(640, 1, 5000, true);
    for (uint32_t i = 0; i < shard.count; i++)
        cr_assert_leq(shard.segments[i].bytes, LIMIT / 64);
    cr_assert_lt(shard.count, 100);
}

Test(compact_plan_loads, ten_years_of_days_shrink_in_a_few_plans)
{
    write_days(3650, 3, 500, false);
    settle();
    cr_assert_leq(shard.count, 3 * (3650 / 32 + 1 + 32));
    cr_assert_leq(shard.plans, 3);
}

/* Each seal of such an import has an oldest part, which is in the way of all earlier days. */
Test(compact_plan_loads, an_import_in_the_order_of_time_keeps_that_order)
{
    for (uint32_t day = 0; day < 960; day++) {
        put(day, 500, 0);
        if (day % 32 == 20) {
            shard.index++;
            seal(0, 11);
        }
    }
    shard.index++;
    seal(0, 11);
    settle();
    cr_assert_leq(shard.count, 2 * 31);
    for (uint32_t i = 0; i < shard.count; i++)
        cr_assert_leq(shard.rows[i].count, 32);
}

Test(compact_plan_loads, a_clock_that_is_years_ahead_adds_no_file_for_each_day)
{
    for (uint32_t day = 0; day < 640; day++) {
        shard.index++;
        put(4000 + day, 100, 0);
        seal(0, 1);
        set_today(shard.today + 1);
        settle();
    }
    cr_assert_eq(shard.count, 640 / 32);
}

/* Each span that the small rows form lies between two versions of the large day. */
Test(compact_plan_loads, spans_between_the_versions_of_a_day_form_no_pile)
{
    for (uint32_t seals = 0; seals < 1000; seals++) {
        shard.index++;
        put(64, 0, seals % 2 == 0 ? 100000 : 100);
        if (seals % 2 == 1)
            put(65, 0, 100);
        seal(0, 64);
        settle();
        cr_assert_leq(shard.count, 3 * FANOUT, "after %u seals", seals);
    }
}

Test(compact_plan_loads, a_pile_of_oldest_parts_does_not_absorb_large_days)
{
    for (uint32_t day = 0; day < 100; day++) {
        shard.index++;
        put(0, 16, 0);
        put(4000, 16, 0);
        put(4001 + day, 16, 0);
        seal(0, 1);
        write_days(1, 1, 1 << 20, true);
    }
    for (uint32_t i = 0; i < shard.count; i++)
        cr_assert(shard.segments[i].bytes < 1 << 20 || shard.rows[i].count == 1);
}
