#include "loadgen/workload.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"

enum {
    LATE_BANDS = 6,
    LATE_ONE_IN = 10,
    STEP_MIN_NS = 8, /* Times stay behind the clock up to 125 M rows/s. */
    STEP_MAX_NS = 1000000,
    NEIGHBOURS = 1024, /* Sensors that change places with each other. */
    STRIDE = 7919,     /* A prime above that: its multiples reach each place once. */
};

static_assert(PLAN_SERIES_MAX <= 1 << WORKLOAD_SERIES_BITS, "a row's number holds any series");

void workload_init(struct workload *workload, const struct plan *plan, int64_t start_ns)
{
    *workload = (struct workload){.kind = plan->workload,
                                  .series = plan->series,
                                  .fields = plan->fields,
                                  .metrics = plan->metrics,
                                  .writers = plan->writers,
                                  .seed = plan->seed,
                                  .start_ns = start_ns,
                                  .step_ns = 1,
                                  .bands = plan->workload == WORKLOAD_LATE ? LATE_BANDS + 1 : 1};
    /* Begin with the next whole millisecond. */
    if (plan_is_independent(plan->workload) || plan->workload == WORKLOAD_METRICS)
        workload->start_ns += NS_PER_MS - start_ns % NS_PER_MS;
    if (plan->workload == WORKLOAD_SENSORS) {
        uint64_t step_ns = plan->rate == 0 ? STEP_MIN_NS : 1000000000 / plan->rate;

        workload->step_ns = step_ns > STEP_MAX_NS ? STEP_MAX_NS : (uint32_t)step_ns;
    }
    if (plan->workload == WORKLOAD_LATE || plan->workload == WORKLOAD_NEW_SERIES)
        (void)snprintf(workload->run, sizeof workload->run, "%llx",
                       (unsigned long long)start_ns / 1000000);
    workload->as_json =
        plan->protocol == PLAN_MQTT && plan->workload != WORKLOAD_TSBS && workload->run[0] == '\0';
}

void workload_renew(struct workload *workload, const struct plan *plan, int64_t start_ns,
                    uint64_t slots)
{
    /* Late rows keep their series. Going on where they ended keeps the bands apart. */
    if (workload->kind == WORKLOAD_LATE)
        workload->start_ns = workload_slot_ns(workload, 0, slots);
    else
        workload_init(workload, plan, start_ns);
}

const char *workload_table(const struct workload *workload)
{
    static const char *const tables[] = {
        [WORKLOAD_RANDOM] = "load_random", [WORKLOAD_ROWS] = "load_rows",
        [WORKLOAD_TSBS] = "cpu",           [WORKLOAD_SENSORS] = "load_sensors",
        [WORKLOAD_SINGLE] = "load_single", [WORKLOAD_LATE] = "load_late",
        [WORKLOAD_BURSTS] = "load_bursts", [WORKLOAD_NEW_SERIES] = "load_new",
        [WORKLOAD_REPLAY] = "load_rows",   [WORKLOAD_DEVICES] = "load_devices",
        [WORKLOAD_IDLE] = "load_idle",     [WORKLOAD_METRICS] = WORKLOAD_METRIC_PREFIX,
        [WORKLOAD_SPARSE] = "load_sparse", [WORKLOAD_SPARSE_SHARED] = "load_sparse_shared"};

    return tables[workload->kind];
}

uint32_t workload_table_fields(const struct workload *workload)
{
    if (workload->kind == WORKLOAD_SPARSE)
        return workload->series * workload->metrics;
    return workload->kind == WORKLOAD_SPARSE_SHARED ? workload->metrics : workload->fields;
}

const char *workload_field(const struct workload *workload, uint32_t field, char *room)
{
    static const char *const tsbs[] = {
        "usage_user", "usage_system",  "usage_idle",  "usage_nice",  "usage_iowait",
        "usage_irq",  "usage_softirq", "usage_steal", "usage_guest", "usage_guest_nice"};
    static const char *const measured[] = {"temp",    "humidity", "pressure", "battery",
                                           "voltage", "current",  "power",    "flow"};

    if (plan_is_independent(workload->kind) && field < sizeof measured / sizeof *measured)
        return measured[field];
    if (workload->kind == WORKLOAD_TSBS)
        return tsbs[field];
    if (workload->fields == 1 && !plan_is_sparse(workload->kind))
        return "value";
    (void)snprintf(room, 16, "%s%u", plan_is_sparse(workload->kind) ? WORKLOAD_SPARSE_PREFIX : "f",
                   field);
    return room;
}

bool workload_is_integer(const struct workload *workload)
{
    return workload->kind == WORKLOAD_TSBS;
}

const char *workload_series_tag(const struct workload *workload)
{
    return workload->kind == WORKLOAD_TSBS ? "hostname" : workload->as_json ? "topic" : "device";
}

/* What the value of that tag has before the number of the series. */
static void series_prefix(const struct workload *workload, char ret_prefix[WORKLOAD_TEXT_MAX])
{
    if (workload->as_json)
        (void)stpcpy(stpcpy(ret_prefix, workload_table(workload)), "/d");
    else
        (void)stpcpy(ret_prefix, workload->kind == WORKLOAD_TSBS ? "host_" : "d");
}

/* The prefix and the number, without the cost of snprintf(). */
static void name_device(const struct workload *workload, uint32_t series, char *ret_name)
{
    size_t digits = 1;

    for (uint32_t rest = series; rest >= 10; rest /= 10)
        digits++;
    series_prefix(workload, ret_name);
    ret_name += strlen(ret_name) - 1;
    ret_name[digits + 1] = '\0';
    for (; digits > 0; digits--, series /= 10)
        ret_name[digits] = (char)('0' + series % 10);
}

uint32_t workload_tags(const struct workload *workload, uint32_t series,
                       struct workload_tag *ret_tags)
{
    static const char *const names[WORKLOAD_TAGS_MAX] = {
        "arch",    "datacenter",          "hostname",        "os",  "rack", "region",
        "service", "service_environment", "service_version", "team"};
    static const char *const regions[] = {"us-east-1", "us-west-1", "eu-west-1", "eu-central-1",
                                          "ap-south-1"};
    static const char *const teams[] = {"SF", "NYC", "LON", "CHI"};
    uint64_t bits = rand_mix(workload->seed ^ series);
    const char *region = regions[bits % 5];

    if (workload->kind != WORKLOAD_TSBS) {
        ret_tags[0].name = workload_series_tag(workload);
        name_device(workload, series, ret_tags[0].value);
        ret_tags[1].name = WORKLOAD_RUN_TAG;
        memcpy(ret_tags[1].value, workload->run, sizeof workload->run);
        return workload->run[0] == '\0' ? 1 : 2;
    }
    for (uint32_t i = 0; i < WORKLOAD_TAGS_MAX; i++)
        ret_tags[i].name = names[i];
    (void)snprintf(ret_tags[0].value, WORKLOAD_TEXT_MAX, "%s", bits & 8 ? "x64" : "x86");
    (void)snprintf(ret_tags[1].value, WORKLOAD_TEXT_MAX, "%s%c", region,
                   (char)('a' + bits / 16 % 3));
    (void)snprintf(ret_tags[2].value, WORKLOAD_TEXT_MAX, "host_%u", series);
    (void)snprintf(ret_tags[3].value, WORKLOAD_TEXT_MAX, "%s",
                   bits & 64 ? "Ubuntu16.10" : "Debian12");
    (void)snprintf(ret_tags[4].value, WORKLOAD_TEXT_MAX, "%u", (unsigned)(bits / 128 % 100));
    (void)snprintf(ret_tags[5].value, WORKLOAD_TEXT_MAX, "%s", region);
    (void)snprintf(ret_tags[6].value, WORKLOAD_TEXT_MAX, "%u", (unsigned)(bits / 65536 % 20));
    (void)snprintf(ret_tags[7].value, WORKLOAD_TEXT_MAX, "%s", bits & 256 ? "production" : "test");
    (void)snprintf(ret_tags[8].value, WORKLOAD_TEXT_MAX, "%u", (unsigned)(bits / 1024 % 2));
    (void)snprintf(ret_tags[9].value, WORKLOAD_TEXT_MAX, "%s", teams[bits / 2048 % 4]);
    return WORKLOAD_TAGS_MAX;
}

int64_t workload_series_of(const struct workload *workload, const char *tag_value)
{
    char prefix[WORKLOAD_TEXT_MAX], written[WORKLOAD_TEXT_MAX];
    unsigned long series;
    size_t size;

    series_prefix(workload, prefix);
    size = strlen(prefix);
    if (strncmp(tag_value, prefix, size) != 0)
        return -1;
    series = strtoul(tag_value + size, NULL, 10);
    if (series >= workload->series)
        return -1;
    /* The text has to be exactly what was written: "d05" is not one of ours. */
    (void)snprintf(written, sizeof written, "%s%0*lu", prefix,
                   workload->kind == WORKLOAD_METRICS ? WORKLOAD_DEVICE_DIGITS : 1, series);
    return strcmp(written, tag_value) == 0 ? (int64_t)series : -1;
}

/* Where the range of a writer of `metrics` begins. */
static uint32_t first_series(const struct workload *workload, uint32_t writer)
{
    return (uint32_t)((uint64_t)workload->series * writer / workload->writers);
}

static uint32_t own_series(const struct workload *workload, uint32_t writer)
{
    if (workload->kind == WORKLOAD_METRICS)
        return first_series(workload, writer + 1) - first_series(workload, writer);
    return (workload->series - writer + workload->writers - 1) / workload->writers;
}

uint64_t workload_rows(const struct workload *workload, uint32_t writer)
{
    return workload->kind == WORKLOAD_NEW_SERIES ? own_series(workload, writer) : UINT64_MAX;
}

/* In each round every sensor has one turn, somewhere among those of its neighbours. */
static uint32_t jittered(const struct workload *workload, uint32_t own, uint64_t row)
{
    uint32_t place = (uint32_t)(row % own), within = place % NEIGHBOURS, first = place - within;
    uint32_t count = own - first < NEIGHBOURS ? own - first : NEIGHBOURS;
    uint32_t shift = (uint16_t)rand_mix(workload->seed ^ (row - within));

    return first + (within * STRIDE + shift) % count;
}

static inline uint32_t scheduled_series(const struct workload *workload, uint32_t writer,
                                        uint64_t row)
{
    uint32_t own = own_series(workload, writer);
    uint64_t place;

    if (workload->kind == WORKLOAD_RANDOM)
        place = rand_mix(workload->seed ^ (row << 8) ^ writer) % own;
    else if (workload->kind == WORKLOAD_SENSORS)
        place = jittered(workload, own, row);
    else
        place = row % own;
    return (uint32_t)place * workload->writers + writer;
}

static uint32_t device_series(uint64_t row)
{
    return (uint32_t)(row % (1u << WORKLOAD_SERIES_BITS));
}

uint32_t workload_row_series(const struct workload *workload, uint32_t writer, uint64_t row)
{
    if (workload->kind == WORKLOAD_METRICS)
        return first_series(workload, writer) + (uint32_t)(row % own_series(workload, writer));
    return plan_is_independent(workload->kind) ? device_series(row)
                                               : scheduled_series(workload, writer, row);
}

static inline int64_t scheduled_time(const struct workload *workload, uint32_t writer, uint64_t row)
{
    uint64_t slot = row * workload->writers + writer;
    uint64_t chance = rand_mix(workload->seed + slot) >> 32;
    uint32_t band = 0;

    if (workload->kind == WORKLOAD_LATE && chance % LATE_ONE_IN == 0)
        band = 1 + (uint32_t)(chance / LATE_ONE_IN % LATE_BANDS);
    return workload_slot_ns(workload, band, slot) + (int64_t)(chance * workload->step_ns >> 32);
}

static int64_t device_time(const struct workload *workload, uint64_t row)
{
    return workload->start_ns + (int64_t)(row >> WORKLOAD_SERIES_BITS) * NS_PER_MS;
}

int64_t workload_time(const struct workload *workload, uint32_t writer, uint64_t row)
{
    if (workload->kind == WORKLOAD_METRICS)
        return workload->start_ns + (int64_t)(row / own_series(workload, writer)) * NS_PER_MS;
    return plan_is_independent(workload->kind) ? device_time(workload, row)
                                               : scheduled_time(workload, writer, row);
}

/* A row must not have a field twice, so each one is drawn from its own share of the names. */
uint32_t workload_row_field(const struct workload *workload, uint32_t series, uint64_t row,
                            uint32_t nth)
{
    uint32_t first = nth * workload->metrics / workload->fields;
    uint32_t end = (nth + 1) * workload->metrics / workload->fields;
    uint64_t chance = rand_mix(rand_mix(workload->seed + row) ^ ((uint64_t)series << 8) ^ nth);

    if (!plan_is_sparse(workload->kind))
        return nth;
    return (workload->kind == WORKLOAD_SPARSE ? series * workload->metrics : 0) + first +
           (uint32_t)(chance % (end - first));
}

static inline int64_t value_of(const struct workload *workload, uint32_t series, uint64_t row,
                               uint32_t field)
{
    uint64_t base = rand_mix(workload->seed ^ ((uint64_t)series << 8) ^ field);
    uint64_t noise = rand_mix(base ^ row);

    /* Each series and field has a level of its own, with some noise, like the values of sensors. */
    if (workload_is_integer(workload))
        return (int64_t)(base % 90 + noise % 10);
    return (int64_t)(base % 10000) + (int64_t)(noise % 201) - 100;
}

int64_t workload_value(const struct workload *workload, uint32_t series, uint64_t row,
                       uint32_t field)
{
    return value_of(workload, series, row, field);
}

bool workload_locate_sample(const struct workload *workload, uint32_t series, int64_t time_ns,
                            uint32_t *ret_writer, uint64_t *ret_row)
{
    uint32_t writer =
        (uint32_t)(((series + UINT64_C(1)) * workload->writers - 1) / workload->series);
    uint64_t after_ns = (uint64_t)time_ns - (uint64_t)workload->start_ns;

    if (series >= workload->series || time_ns < workload->start_ns || after_ns % NS_PER_MS != 0)
        return false;
    *ret_writer = writer;
    *ret_row = after_ns / NS_PER_MS * own_series(workload, writer) + series -
               first_series(workload, writer);
    return true;
}

bool workload_locate(const struct workload *workload, int64_t time_ns, uint32_t *ret_writer,
                     uint64_t *ret_row)
{
    for (uint32_t band = 0; band < workload->bands; band++) {
        int64_t first_ns = workload_slot_ns(workload, band, 0);
        uint64_t slot = ((uint64_t)time_ns - (uint64_t)first_ns) / workload->step_ns;
        uint32_t writer = (uint32_t)(slot % workload->writers);

        if (time_ns < first_ns)
            continue;
        if (workload_time(workload, writer, slot / workload->writers) != time_ns)
            return false;
        *ret_writer = writer;
        *ret_row = slot / workload->writers;
        return true;
    }
    return false;
}

/* ---- Batches --------------------------------------------------------------------------------- */

static_assert((WORKLOAD_WHOLE_MAX + 1) * 100 <= INT16_MAX, "a batch holds any value");

/* The series of consecutive rows. Within a round, or within a group of neighbors, each is a fixed
 * step from the one before, so only the first needs a division. */
static void fill_scheduled_series(const struct workload *workload, uint32_t writer, uint64_t row,
                                  uint32_t count, uint32_t *ret_series)
{
    uint32_t own = own_series(workload, writer), writers = workload->writers;

    for (uint32_t i = 0; i < count;) {
        uint32_t place = (uint32_t)((row + i) % own), first = 0, size = own, step = 1, at = place;

        if (workload->kind == WORKLOAD_SENSORS) {
            first = place - place % NEIGHBOURS;
            size = min_u32(own - first, NEIGHBOURS);
            step = STRIDE % size;
            at = jittered(workload, own, row + i) - first;
        }
        for (uint32_t end = min_u32(count, i + first + size - place); i < end; i++) {
            ret_series[i] = (first + at) * writers + writer;
            at = at + step >= size ? at + step - size : at + step;
        }
    }
}

static void fill_samples(const struct workload *workload, uint32_t writer, uint64_t row,
                         uint32_t count, uint32_t *ret_series, int64_t *ret_times_ns)
{
    uint32_t end = first_series(workload, writer + 1);

    for (uint32_t i = 0; i < count;) {
        uint32_t series = workload_row_series(workload, writer, row + i);
        int64_t time_ns = workload_time(workload, writer, row + i);

        for (; i < count && series < end; i++) {
            ret_series[i] = series++;
            ret_times_ns[i] = time_ns;
        }
    }
}

static void fill_sparse(const struct workload *workload, const uint32_t *series, uint64_t row,
                        uint32_t count, uint16_t *ret_fields, int16_t *ret_values)
{
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t nth = 0; nth < workload->fields; nth++) {
            uint32_t field = workload_row_field(workload, series[i], row + i, nth);

            *ret_fields++ = (uint16_t)field;
            *ret_values++ = (int16_t)value_of(workload, series[i], row + i, field);
        }
    }
}

void workload_batch_add(const struct workload *workload, uint32_t writer, uint64_t row,
                        uint32_t count, struct workload_batch *batch)
{
    /* Without a copy, the compiler must assume that each store has changed the workload. */
    const struct workload copy = *workload;
    uint32_t *series = &batch->series[batch->count];
    int64_t *times_ns = &batch->times_ns[batch->count];
    int16_t *values = &batch->values[batch->count * copy.fields];
    uint16_t *fields = &batch->fields[batch->count * copy.fields];

    CHECK(count <= WORKLOAD_BATCH_MAX - batch->count);
    batch->count += count;
    if (plan_is_independent(copy.kind)) {
        for (uint32_t i = 0; i < count; i++) {
            series[i] = device_series(row + i);
            times_ns[i] = device_time(&copy, row + i);
        }
    } else if (copy.kind == WORKLOAD_METRICS) {
        fill_samples(&copy, writer, row, count, series, times_ns);
    } else {
        if (copy.kind != WORKLOAD_RANDOM)
            fill_scheduled_series(&copy, writer, row, count, series);
        for (uint32_t i = 0; copy.kind == WORKLOAD_RANDOM && i < count; i++)
            series[i] = scheduled_series(&copy, writer, row + i);
        for (uint32_t i = 0; i < count; i++)
            times_ns[i] = scheduled_time(&copy, writer, row + i);
    }
    if (plan_is_sparse(copy.kind)) {
        fill_sparse(&copy, series, row, count, fields, values);
        return;
    }
    for (uint32_t f = 0; f < copy.fields; f++) {
        for (uint32_t i = 0; i < count; i++)
            values[i * copy.fields + f] = (int16_t)value_of(&copy, series[i], row + i, f);
    }
}
