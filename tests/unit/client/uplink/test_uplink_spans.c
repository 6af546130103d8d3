#include "client/uplink/uplink_spans.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/base/rand.h"

static struct uplink_spans spans;

static struct mark read_mark(const char *path, char *buffer, size_t size)
{
    FILE *file = fopen(path, "rb");
    struct mark mark = {.range_count = 2, .ranges = {{INT64_MIN, 90, 500}, {14, 800, 0}}};

    cr_assert_not_null(file);
    mark.state = (struct slice){buffer, fread(buffer, 1, size, file)};
    fclose(file);
    return mark;
}

static struct mark golden_mark(char *buffer, size_t size)
{
    return read_mark(GOLDEN_DIR "/uplink_state_v1.bin", buffer, size);
}

Test(uplink_spans, version_1_is_read_and_written_as_it_was)
{
    char buffer[256];
    struct mark mark = golden_mark(buffer, sizeof buffer), written = {0};
    struct bytes state = {0};

    cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_OK);
    cr_assert(spans.owner == 0x1122334455667788 && spans.target == 77 && spans.suspect);
    cr_assert(spans.verified_ns == 5000 && spans.deleted == 300);
    cr_assert(spans.refill.tombstone == 400 && spans.refill.shard == 2);
    cr_assert(strcmp(spans.refill.place.table, "valve") == 0 &&
              spans.refill.place.at.time_ns == -9);
    cr_assert(spans.span[0].sent_ns == 1000 && spans.span[0].began_ns == 2000);
    cr_assert(strcmp(spans.span[0].place.table, "pump") == 0 &&
              spans.span[0].place.at.series == 41);
    cr_assert(spans.span[1].since == 800 && spans.span[1].sent_ns == 3000);
    cr_assert_eq(uplink_spans_write(&spans, &written, &state), ERR_OK);
    cr_assert(slice_equal(written.state, mark.state) && written.range_count == 2);
    cr_assert_arr_eq(written.ranges, mark.ranges, 2 * sizeof *mark.ranges);
    bytes_fini(&state);
}

Test(uplink_spans, so_are_its_optional_members)
{
    char buffer[256];
    struct mark mark = read_mark(GOLDEN_DIR "/uplink_state_v1_full.bin", buffer, sizeof buffer);
    struct mark written = {0};
    struct bytes state = {0};

    cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_OK);
    cr_assert(spans.history == 0xabcdef);
    cr_assert(spans.refill.tombstone == 400 && spans.span[1].sent_ns == 3000);
    cr_assert_eq(uplink_spans_write(&spans, &written, &state), ERR_OK);
    cr_assert(slice_equal(written.state, mark.state));
    bytes_fini(&state);
}

Test(uplink_spans, a_state_that_is_cut_short_or_newer_is_refused)
{
    char buffer[256];
    struct mark mark = golden_mark(buffer, sizeof buffer);

    while (--mark.state.size > 0) {
        cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_INVALID);
        cr_assert(spans.count == 1 && spans.span[0].since == 0);
    }
    cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_OK);
    cr_assert(spans.span[0].upto == 500 && spans.span[0].place.table[0] == '\0');
    mark = golden_mark(buffer, sizeof buffer);
    buffer[0] = UPLINK_SPANS_VERSION + 1;
    cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_VERSION);
}

Test(uplink_spans, resend_rewinds_only_its_range_and_always_changes_the_mark)
{
    struct mark mark = {.range_count = 1, .ranges = {{INT64_MIN, 90, 0}}};
    struct bytes first = {0}, second = {0};

    cr_assert_eq(uplink_spans_resend(&mark, 10, 20, &first), ERR_OK);
    cr_assert_eq(mark.range_count, 3);
    cr_assert_arr_eq(mark.ranges,
                     ((struct mark_range[]){{INT64_MIN, 90, 0}, {10, 0, 0}, {20, 90, 0}}),
                     3 * sizeof *mark.ranges);
    cr_assert_eq(uplink_spans_resend(&mark, 10, 20, &second), ERR_OK);
    cr_assert(mark.range_count == 3 && memcmp(first.data, second.data, first.size) != 0);
    cr_assert_eq(uplink_spans_resend(&mark, INT64_MIN, INT64_MAX, &first), ERR_OK);
    cr_assert(mark.range_count == 1 && mark.ranges[0].since == 0);
    bytes_fini(&first);
    bytes_fini(&second);
}

static uint64_t since_at(int64_t time_ns)
{
    uint32_t at = 0;

    while (uplink_spans_end(&spans, at) <= time_ns)
        at++;
    return spans.span[at].since;
}

Test(uplink_spans, no_rewound_timestamp_is_lost_when_spans_run_out)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        bool rewound[400] = {false};
        struct rand random;

        rand_init(&random, seed);
        uplink_spans_init(&spans);
        spans.span[0].since = 7;
        for (int i = 0; i < 30; i++) {
            int64_t from_ns = (int64_t)rand_below(&random, 398);

            uplink_spans_rewind(&spans, from_ns, from_ns + 2);
            rewound[from_ns] = rewound[from_ns + 1] = true;
        }
        for (int64_t time_ns = 0; time_ns < 400; time_ns++)
            cr_assert(!rewound[time_ns] || since_at(time_ns) == 0, "seed %d", (int)seed);
        cr_assert(since_at(-1) == 7 && since_at(400) == 7, "seed %d repeats too much", (int)seed);
    }
}

Test(uplink_spans, a_join_keeps_a_pass_only_if_both_spans_have_it)
{
    uplink_spans_init(&spans);
    spans.span[0] = (struct uplink_span){INT64_MIN, .since = 5, .upto = 9, .place = {"t", {3, 0}}};
    uplink_spans_split(&spans, 100);
    uplink_spans_join(&spans, 0);
    cr_assert(spans.count == 1 && spans.span[0].upto == 9 && spans.span[0].place.at.series == 3);
    uplink_spans_split(&spans, 100);
    spans.span[1] = (struct uplink_span){100, .since = 30};
    uplink_spans_join(&spans, 0);
    cr_assert(spans.span[0].since == 5 && spans.span[0].upto == 0);
}

Test(uplink_spans, version_2_adds_repeats_and_the_journal)
{
    char buffer[256];
    struct mark mark = read_mark(GOLDEN_DIR "/uplink_state_v2.bin", buffer, sizeof buffer);
    struct mark written = {0};
    struct bytes state = {0};

    cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_OK);
    cr_assert(spans.span[0].repeat.upto == 500 && spans.span[0].repeat.tables == 6);
    cr_assert(spans.span[0].repeat.fills && spans.span[1].repeat.upto == 0);
    cr_assert(spans.known.count == 1 && spans.journal.live.entries[0].stamp == 1200);
    cr_assert(spans.journal.late.count == 1 && spans.journal.late.entries[0].first_ns == -5);
    cr_assert_eq(uplink_spans_write(&spans, &written, &state), ERR_OK);
    cr_assert(slice_equal(written.state, mark.state));
    mark.ranges[0].upto = 499;
    cr_assert_eq(uplink_spans_read(&spans, &mark), ERR_INVALID, "the pass is not its repeat");
    bytes_fini(&state);
}

Test(uplink_spans, a_repeat_keeps_where_its_span_had_been_also_in_a_join)
{
    uplink_spans_init(&spans);
    spans.span[0].since = 90;
    uplink_spans_repeat(&spans, (struct uplink_range){10, 20, 1, false}, 50);
    uplink_spans_repeat(&spans, (struct uplink_range){20, 30, 2, true}, 40);
    cr_assert(spans.count == 4 && spans.span[0].since == 90 && spans.span[3].since == 90);
    cr_assert(spans.span[1].since == 50 && spans.span[1].repeat.upto == 90);
    uplink_spans_join(&spans, 1);
    cr_assert(spans.span[1].since == 40 && spans.span[1].repeat.upto == 90);
    cr_assert(spans.span[1].repeat.tables == 3 && spans.span[1].repeat.fills);
    uplink_spans_rewind(&spans, 10, 30);
    cr_assert(spans.span[1].since == 0 && spans.span[1].repeat.upto == 0);
}
