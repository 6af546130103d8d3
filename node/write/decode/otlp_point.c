#include "node/write/decode/otlp_point.h"

#include <inttypes.h>
#include <math.h>

#include "node/write/decode/protobuf_fields.h"
#include "storage/base/clk.h"

enum {
    START_TIME = PROTOBUF_FIXED64(2),
    TIME = PROTOBUF_FIXED64(3),
    NUMBER_DOUBLE = PROTOBUF_FIXED64(4),
    NUMBER_INT = PROTOBUF_FIXED64(6),
    COUNT = PROTOBUF_FIXED64(4),
    SUM = PROTOBUF_FIXED64(5),
    FLAGS = PROTOBUF_VARINT(8),
    HISTOGRAM_FLAGS = PROTOBUF_VARINT(10), /* For both types of histograms. */
    HISTOGRAM_COUNT = PROTOBUF_FIXED64(6),
    HISTOGRAM_BOUND = PROTOBUF_FIXED64(7),
    EXPONENTIAL_SCALE = PROTOBUF_VARINT(6),
    EXPONENTIAL_ZERO_COUNT = PROTOBUF_FIXED64(7),
    EXPONENTIAL_POSITIVE = PROTOBUF_BYTES(8),
    EXPONENTIAL_NEGATIVE = PROTOBUF_BYTES(9),
    BUCKETS_OFFSET = PROTOBUF_VARINT(1),
    BUCKETS_COUNT = PROTOBUF_VARINT(2),
    SUMMARY_QUANTILE = PROTOBUF_BYTES(6),
    QUANTILE_RANK = PROTOBUF_FIXED64(1),
    QUANTILE_VALUE = PROTOBUF_FIXED64(2),
};

enum { NO_RECORDED_VALUE = 1 };

#define YEAR_1971_NS (UINT64_C(365) * 24 * 3600 * 1000 * NS_PER_MS)

static enum err malformed(void)
{
    return err_set(ERR_INVALID, "the data point is not valid protobuf, or is truncated");
}

unsigned otlp_point_attributes_key(enum otlp_type type)
{
    return PROTOBUF_BYTES(type == OTLP_HISTOGRAM ? 9u : type == OTLP_EXPONENTIAL ? 1u : 7u);
}

static enum err add_number(const struct protobuf_fields *fields, struct classic_point *point)
{
    uint64_t bits = protobuf_fields_number(fields, NUMBER_DOUBLE);

    if (protobuf_fields_has(fields, NUMBER_INT)) {
        int64_t whole = (int64_t)protobuf_fields_number(fields, NUMBER_INT);
        double value = (double)whole;

        point->is_rounded = value >= 0x1p63 || (int64_t)value != whole;
        bits = float_to_bits(value);
    } else if (!protobuf_fields_has(fields, NUMBER_DOUBLE) && !point->is_stale) {
        return err_set(ERR_INVALID, "the data point has no value");
    }
    classic_point_add(point, CLASSIC_VALUE, bits);
    return ERR_OK;
}

static enum err add_buckets(struct slice message, double observations, struct classic_point *point)
{
    struct protobuf_list bounds = protobuf_list_on(message, HISTOGRAM_BOUND);
    struct protobuf_list counts = protobuf_list_on(message, HISTOGRAM_COUNT);
    uint32_t bound_count = 0, bucket_count = 0;
    uint64_t bound, count = 0;
    double total = 0;

    for (; protobuf_list_next(&bounds, &bound); bound_count++) {
        enum err err = ERR_OK;

        bucket_count += protobuf_list_next(&counts, &count);
        total += (double)count;
        if (bound != float_to_bits(INFINITY)) /* Some senders list it, but it always follows. */
            err = classic_point_bound(point, CLASSIC_BUCKET, float_from_bits(bound),
                                      float_to_bits(total));
        if (err != ERR_OK)
            return err;
    }
    for (; protobuf_list_next(&counts, &count); bucket_count++)
        total += (double)count;
    if (protobuf_list_is_corrupt(&bounds) || protobuf_list_is_corrupt(&counts))
        return malformed();
    if (bucket_count + bound_count == 0 || point->is_stale)
        return ERR_OK;
    if (bucket_count != bound_count + 1)
        return err_set(ERR_INVALID,
                       "the histogram has %u bounds, so it needs %u counts, but has %u",
                       bound_count, bound_count + 1, bucket_count);
    return classic_point_check_count(point, total, observations);
}

static enum err add_side(struct slice message, struct classic_ladder *ladder,
                         void (*add)(struct classic_ladder *ladder, int64_t end, double count))
{
    struct protobuf_list counts = protobuf_list_on(message, BUCKETS_COUNT);
    struct protobuf_fields fields;
    uint64_t count;
    int64_t index;

    if (!protobuf_fields_read(&fields, message))
        return malformed();
    /* In OTLP, the index of a bucket gives its lower bound. */
    index = protobuf_fields_signed((uint32_t)protobuf_fields_number(&fields, BUCKETS_OFFSET));
    while (protobuf_list_next(&counts, &count))
        add(ladder, ++index, (double)count);
    return protobuf_list_is_corrupt(&counts) ? malformed() : ERR_OK;
}

static enum err add_exponential(const struct protobuf_fields *fields, const char *ranges,
                                struct classic_point *point)
{
    uint32_t scale = (uint32_t)protobuf_fields_number(fields, EXPONENTIAL_SCALE);
    struct classic_ladder ladder;
    enum err err = classic_ladder_init(&ladder, ranges, point->name, protobuf_fields_signed(scale),
                                       (double)protobuf_fields_number(fields, COUNT));

    if (err != ERR_OK)
        return err;
    classic_ladder_add_zero(&ladder,
                            (double)protobuf_fields_number(fields, EXPONENTIAL_ZERO_COUNT));
    err = add_side(protobuf_fields_bytes(fields, EXPONENTIAL_NEGATIVE), &ladder,
                   classic_ladder_add_negative);
    if (err == ERR_OK)
        err = add_side(protobuf_fields_bytes(fields, EXPONENTIAL_POSITIVE), &ladder,
                       classic_ladder_add);
    return err == ERR_OK ? classic_point_ladder(point, &ladder) : err;
}

/* The specification wants the quantiles in ascending order. */
static enum err add_quantiles(struct slice message, struct classic_point *point)
{
    struct reader rest = protobuf_on(message);
    struct protobuf_fields fields;
    struct slice quantile;
    enum err err = ERR_OK;

    while (err == ERR_OK && protobuf_fields_next(&rest, SUMMARY_QUANTILE, &quantile)) {
        if (!protobuf_fields_read(&fields, quantile))
            return malformed();
        err = classic_point_bound(point, CLASSIC_QUANTILE,
                                  float_from_bits(protobuf_fields_number(&fields, QUANTILE_RANK)),
                                  protobuf_fields_number(&fields, QUANTILE_VALUE));
    }
    return err;
}

static enum err read_time(const struct protobuf_fields *fields, struct classic_point *point)
{
    uint64_t time_ns = protobuf_fields_number(fields, TIME);

    if (time_ns == 0)
        return err_set(ERR_INVALID, "the data point has no timestamp: set timeUnixNano");
    /* In a coarser unit, many readings would share a millisecond of 1970. */
    if (time_ns < YEAR_1971_NS)
        return err_set(
            ERR_INVALID,
            "timestamp %" PRIu64
            " ns is in 1970: give timeUnixNano in nanoseconds, and set the sender's clock",
            time_ns);
    if (time_ns > INT64_MAX)
        return err_set(ERR_INVALID, "timestamp %" PRIu64 " ns is after the year 2262", time_ns);
    point->time_ns = (int64_t)(time_ns - time_ns % NS_PER_MS);
    return ERR_OK;
}

enum err otlp_point_read(enum otlp_type type, struct slice message, const char *ranges,
                         struct classic_point *point, uint64_t *ret_start_ns)
{
    bool is_histogram = type == OTLP_HISTOGRAM || type == OTLP_EXPONENTIAL;
    struct protobuf_fields fields;
    uint64_t count;
    enum err err;

    if (classic_point_check_size(message) != ERR_OK)
        return ERR_LIMIT;
    if (!protobuf_fields_read(&fields, message))
        return malformed();
    if (read_time(&fields, point) != ERR_OK)
        return ERR_INVALID;
    *ret_start_ns = protobuf_fields_number(&fields, START_TIME);
    point->is_stale = (protobuf_fields_number(&fields, is_histogram ? HISTOGRAM_FLAGS : FLAGS) &
                       NO_RECORDED_VALUE) != 0;
    if (type == OTLP_GAUGE || type == OTLP_SUM)
        return add_number(&fields, point);
    err = type == OTLP_HISTOGRAM
              ? add_buckets(message, (double)protobuf_fields_number(&fields, COUNT), point)
          : type == OTLP_EXPONENTIAL ? add_exponential(&fields, ranges, point)
                                     : add_quantiles(message, point);
    if (err != ERR_OK)
        return err;
    count = float_to_bits((double)protobuf_fields_number(&fields, COUNT));
    if (is_histogram)
        classic_point_add(point, CLASSIC_BUCKET, count);
    classic_point_add(point, CLASSIC_COUNT, count);
    /* A histogram that can have negative values has no sum. */
    if (!is_histogram || point->is_stale || protobuf_fields_has(&fields, SUM))
        classic_point_add(point, CLASSIC_SUM, protobuf_fields_number(&fields, SUM));
    return ERR_OK;
}
