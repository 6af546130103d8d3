/* Later releases read checkpoints, so the names and texts here must not change. */
#include <criterion/criterion.h>

#include "node/rules/evaluate/rule_rows.h"

#define LABELS "\011alertname\003Hot\002id\0021,"
#define TEXT   "9:alertname,3:Hot,2:id,2:1,,"

static struct rule_group group = {.interval_ms = 1000, .offset_ms = 500};
static const struct rule_set set = {.groups = &group};
static const struct rule rule = {.id = 0xf0, .is_alert = true};
static const char *const fields[] = {"evaluated", "active",  "fired",
                                     "resolved",  "missing", "sample"};
static double values[] = {9000, 5000, 7000, 0, 8000, 2.5};

static bool is(struct slice text, const char *expected)
{
    return slice_equal(text, slice_from_text(expected));
}

Test(rule_rows, a_checkpoint_names_its_site_and_ignores_the_query_offset)
{
    struct rule_alert alert = {
        .labels = slice_from_text(LABELS), .value = 2.5, .ms = {9000, 5000, 7000, 0, 8000}};
    static struct line row;
    struct job_rows rows = {0};
    struct bytes query = {0};
    struct slice head = {0};
    struct reader reader;

    rule_rows_put(&set, &rule, 0x0f, &alert, 9000, &rows);
    reader = reader_on(rows.bytes.data, rows.bytes.size);
    cr_assert_eq(job_rows_next(&reader, &head, &row), ERR_OK);
    cr_assert(is(row.table, "ALERTS_CHECKPOINT") && row.time_ns == 9000000000);
    cr_assert(is(row.tags[0].value, TEXT) && is(row.tags[1].value, "00000000000000ff"));
    for (int i = 0; i < 6; i++)
        cr_assert(is(row.fields[i].name, fields[i]) &&
                  row.fields[i].bits == float_to_bits(values[i]));
    cr_assert_eq(job_rows_next(&reader, &head, &row), ERR_OK);
    cr_assert(is(row.table, "ALERTS") && row.time_ns == 8500000000);
    (void)rule_rows_query(&set, &rule, 0x0f, 9000, 0, &query);
    bytes_put_u8(&query, 0);
    cr_assert_not_null(strstr((const char *)query.data, "rule=\"00000000000000ff\""));
    bytes_fini(&query);
    job_rows_fini(&rows);
}

Test(rule_rows, restoring_skips_malformed_labels)
{
    static const char *const texts[] = {TEXT, "1:b,1:x,1:a,1:x,", "9:a,"};
    struct bytes labels[18] = {{0}}, state = {0};
    struct promql_series series[18];
    struct promql_set found = {.grid.start_ms = 60000, .series = series, .count = 18};
    struct rule_alert alert;
    struct slice rest;
    int64_t latest_ms = 0;

    for (int i = 0; i < 18; i++) {
        promql_labels_put(&labels[i], PROMQL_NAME_LABEL, slice_from_text(fields[i / 3]));
        promql_labels_put(&labels[i], slice_from_text("alert"), slice_from_text(texts[i % 3]));
        series[i] =
            (struct promql_series){.labels = bytes_slice(&labels[i]), .values = &values[i / 3]};
    }
    cr_assert_eq(rule_rows_restore(&set, &rule, 0, &found, &latest_ms, &state), ERR_OK);
    rest = bytes_slice(&state);
    cr_assert(rule_state_next(&rest, &alert) && rest.size == 0 && latest_ms == 9000);
    cr_assert(is(alert.labels, LABELS) && alert.value == 2.5);
    cr_assert(alert.ms[RULE_ACTIVE] == 5000 && alert.ms[RULE_MISSING] == 8000);
    for (int i = 0; i < 18; i++)
        bytes_fini(&labels[i]);
    bytes_fini(&state);
}

/* Restore a recorded series whose last sample is at 8.5 s. */
static struct bytes restore_series(uint64_t site)
{
    struct promql_series series = {.labels = slice_from_text(LABELS), .values = &(double){8.5}};
    struct promql_set found = {.series = &series, .count = 1};
    struct bytes state = {0};
    int64_t latest_ms = 0;

    cr_assert_eq(rule_rows_restore(&set, &(struct rule){.id = 1}, site, &found, &latest_ms, &state),
                 ERR_OK);
    return state;
}

Test(rule_rows, a_repeated_evaluation_keeps_a_sample_that_it_does_not_produce)
{
    struct bytes state = restore_series(0);

    for (int64_t now_ms = 9000; now_ms <= 10000; now_ms += 1000) {
        struct rule_timing timing = {.now_ms = now_ms, .for_ms = INT64_MAX};
        struct job_rows rows = {0};
        struct bytes next = {0};
        struct rule_alert alert;
        struct slice rest;

        (void)rule_state_advance(bytes_slice(&state), (struct slice){0}, &timing, &next);
        bytes_fini(&state);
        state = next;
        rest = bytes_slice(&state);
        cr_assert(rule_state_next(&rest, &alert));
        rule_rows_put(&set, &(struct rule){.name = {"r", 1}}, 0, &alert, now_ms, &rows);
        cr_assert_eq(rows.bytes.size > 0, now_ms > 9000, "only the next one writes, to end it");
        job_rows_fini(&rows);
    }
    bytes_fini(&state);
}

Test(rule_rows, a_center_leaves_the_recorded_series_of_other_sites_alone)
{
    struct bytes state = restore_series(0x0f);

    cr_assert_eq(state.size, 0);
    bytes_fini(&state);
}

/* The evaluation time may be a whole interval ago, and the predecessor's interval was shorter. */
Test(rule_rows, restoring_finds_checkpoints_that_are_newer_than_the_evaluation_time)
{
    struct bytes query = {0};

    group.interval_ms = 300000;
    cr_assert_eq(rule_rows_query(&set, &rule, 0, 9000, 0, &query), 9000 + 300000 + RULE_AHEAD_MS);
    bytes_put_u8(&query, 0);
    cr_assert_not_null(strstr((const char *)query.data, "[4260000ms]"));
    bytes_fini(&query);
}

Test(rule_rows, the_checkpoint_of_an_alarm_has_its_track)
{
    static const char *const names[] = {"seen",  "nanos", "since", "status",
                                        "began", "ended", "owed"};
    double stored[RULE_ROWS_ALARM_FIELDS] = {9000, 5000,          7000, 0,    0,
                                             2.5,  1767000000000, 1,    5000, 6};
    struct bytes labels = {0};
    struct rule_alert alert;

    for (uint32_t i = 0; i < RULE_ROWS_ALARM_FIELDS; i++)
        cr_assert_str_eq(rule_rows_field(i), i < 6 ? fields[i] : names[i - 6]);
    cr_assert(rule_rows_read_alarm(slice_from_text(TEXT), stored, &labels, &alert));
    cr_assert(is(alert.labels, LABELS) && alert.ms[RULE_FIRED] == 7000 && alert.value == 2.5);
    cr_assert(alert.track.seen_ns == 1767000000000000001 && alert.track.since_ms == 5000);
    cr_assert(alert.track.phase == ALARM_FIRING && alert.track.is_unknown);
    bytes_fini(&labels);
    stored[9] = 3;
    cr_assert(!rule_rows_read_alarm(slice_from_text(TEXT), stored, &labels, &alert));
}
