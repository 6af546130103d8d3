/* The scribe writes what printf() would, within the space that it has announced. */
#include "loadgen/scribe.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/base/clk.h"

enum { WRITER = 1, ROWS = 4 * WORKLOAD_BATCH_MAX };

static struct workload_batch batch;

static void print_row(const struct workload *workload, uint64_t row, FILE *out)
{
    struct workload_tag tags[WORKLOAD_TAGS_MAX];
    uint32_t series = workload_row_series(workload, WRITER, row);
    uint32_t count = workload_tags(workload, series, tags);
    long long time_ns = workload_time(workload, WRITER, row);
    char buffer[16];

    (void)fputs(workload->as_json ? tags[0].value : workload_table(workload), out);
    for (uint32_t i = 0; !workload->as_json && i < count; i++)
        (void)fprintf(out, ",%s=%s", tags[i].name, tags[i].value);
    for (uint32_t f = 0; f < workload->fields; f++) {
        const char *name = workload_field(workload, f, buffer);
        double value = (double)workload_value(workload, series, row, f);

        if (workload->as_json)
            (void)fprintf(out, "%c\"%s\":", f == 0 ? '{' : ',', name);
        else
            (void)fprintf(out, "%c%s=", f == 0 ? ' ' : ',', name);
        if (workload_is_integer(workload))
            (void)fprintf(out, "%.0fi", value);
        else
            (void)fprintf(out, "%.2f", value / 100);
    }
    if (plan_is_independent(workload->kind))
        (void)fprintf(out, ",\"ts\":%lld}", time_ns / NS_PER_MS);
    else if (workload->as_json)
        (void)fprintf(out, ",\"ts\":%lld}", time_ns);
    else
        (void)fprintf(out, " %lld\n", time_ns);
}

static void expect_text(struct plan plan)
{
    struct workload workload;
    struct scribe scribe;
    struct bytes text = {0};
    char *expected;
    size_t size;
    FILE *out = open_memstream(&expected, &size);

    plan.writers = 4;
    plan.series = plan.workload == WORKLOAD_RANDOM ? PLAN_SERIES_MAX : 1003;
    /* Nearly all digits of the time soon change. */
    workload_init(&workload, &plan, INT64_C(1799999999999999000));
    cr_assert(scribe_init(&scribe, &workload));
    for (uint32_t i = 0; i < ROWS; i++) {
        uint64_t row = plan_is_independent(plan.workload) ? workload_device_row(i % 99, i / 99) : i;

        workload_batch_add(&workload, WRITER, row, 1, &batch);
        print_row(&workload, row, out);
        if (batch.count == WORKLOAD_BATCH_MAX) {
            scribe_put_lines(&scribe, &batch, &text);
            batch.count = 0;
        }
    }
    cr_assert_eq(fclose(out), 0);
    cr_assert_eq(text.size, size, "workload %u", plan.workload);
    cr_assert_arr_eq(text.data, expected, size, "workload %u", plan.workload);
    scribe_fini(&scribe);
    bytes_fini(&text);
    free(expected);
}

Test(scribe, writes_line_protocol)
{
    for (enum plan_workload kind = WORKLOAD_RANDOM; kind <= WORKLOAD_NEW_SERIES; kind++)
        expect_text((struct plan){.workload = kind, .fields = 10});
}

Test(scribe, writes_json)
{
    expect_text((struct plan){.protocol = PLAN_MQTT, .workload = WORKLOAD_SENSORS, .fields = 1});
    expect_text((struct plan){.protocol = PLAN_MQTT, .workload = WORKLOAD_DEVICES, .fields = 10});
}

Test(scribe, a_row_stays_within_its_space)
{
    static char space[SCRIBE_ROW_MAX + 64];

    for (enum plan_workload kind = WORKLOAD_RANDOM; kind <= WORKLOAD_IDLE; kind++) {
        struct plan plan = {.protocol = PLAN_MQTT,
                            .workload = kind,
                            .series = 1000,
                            .fields = kind == WORKLOAD_TSBS ? 10 : PLAN_FIELDS_MAX,
                            .writers = 1};
        struct workload workload;
        struct scribe scribe;

        workload_init(&workload, &plan, INT64_C(1800000000000000000));
        cr_assert(scribe_init(&scribe, &workload));
        batch.count = 0;
        workload_batch_add(&workload, 0, 999, 1, &batch);
        memset(space, '~', sizeof space);
        (void)scribe_put_values(&scribe, &batch, 0,
                                scribe_put_series(&scribe, batch.series[0], space));
        for (size_t at = scribe.row_size_max; at < sizeof space; at++)
            cr_assert_eq(space[at], '~');
        scribe_fini(&scribe);
    }
}
