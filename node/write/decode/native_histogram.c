#include "node/write/decode/native_histogram.h"

#include <math.h>

#include "node/write/decode/protobuf_fields.h"

enum {
    COUNT_INT = PROTOBUF_VARINT(1),
    COUNT_FLOAT = PROTOBUF_FIXED64(2),
    SUM = PROTOBUF_FIXED64(3),
    SCHEMA = PROTOBUF_VARINT(4),
    ZERO_COUNT_INT = PROTOBUF_VARINT(6),
    ZERO_COUNT_FLOAT = PROTOBUF_FIXED64(7),
    TIME = PROTOBUF_VARINT(15),
    CUSTOM_BOUND = PROTOBUF_FIXED64(16),
    SPAN_OFFSET = PROTOBUF_VARINT(1),
    SPAN_LENGTH = PROTOBUF_VARINT(2),
};

/* The field number of a side's spans. Its integer and its float counts have the next two. */
enum side { NEGATIVE = 8, POSITIVE = 11 };

enum { SCHEMA_CUSTOM = -53 };

static enum err malformed(void)
{
    return err_set(ERR_INVALID, "the histogram is not valid protobuf, or is truncated");
}

static bool is_count(double count)
{
    return count >= 0 && isfinite(count);
}

/* ---- Buckets ------------------------------------------------------------------------------- */

/* A position in the buckets of one side. */
struct buckets {
    struct reader spans;
    struct protobuf_list deltas, floats;
    enum side side;
    uint32_t left; /* The buckets of the current span that were not read yet. */
    int64_t index; /* That of the current bucket. */
    uint64_t sum;  /* The sum of the deltas so far, in two's complement. */
    double count;  /* That of the current bucket. */
};

static struct buckets buckets_on(struct slice message, enum side side)
{
    return (struct buckets){.spans = protobuf_on(message),
                            .deltas = protobuf_list_on(message, PROTOBUF_VARINT(side + 1)),
                            .floats = protobuf_list_on(message, PROTOBUF_FIXED64(side + 2)),
                            .side = side,
                            .index = -1};
}

/* Advance to the next bucket, or return ERR_END. */
static enum err next_bucket(struct buckets *buckets)
{
    struct protobuf_fields fields;
    struct slice span;
    bool has_count = true;
    uint64_t number;

    while (buckets->left == 0 &&
           protobuf_fields_next(&buckets->spans, PROTOBUF_BYTES(buckets->side), &span)) {
        if (!protobuf_fields_read(&fields, span))
            return malformed();
        buckets->index +=
            protobuf_fields_signed((uint32_t)protobuf_fields_number(&fields, SPAN_OFFSET));
        buckets->left = (uint32_t)protobuf_fields_number(&fields, SPAN_LENGTH);
    }
    if (protobuf_list_next(&buckets->deltas, &number)) {
        buckets->sum += (uint64_t)protobuf_fields_signed(number);
        buckets->count = (double)(int64_t)buckets->sum;
    } else if (protobuf_list_next(&buckets->floats, &number)) {
        buckets->count = float_from_bits(number);
    } else {
        has_count = false;
    }
    if (protobuf_list_is_corrupt(&buckets->deltas) || protobuf_list_is_corrupt(&buckets->floats))
        return malformed();
    if (has_count != (buckets->left > 0))
        return err_set(ERR_INVALID, "the histogram's spans and counts differ in length");
    if (!has_count)
        return ERR_END;
    buckets->left--;
    buckets->index++;
    return is_count(buckets->count)
               ? ERR_OK
               : err_set(ERR_INVALID, "a bucket has the count %g", buckets->count);
}

static enum err add_exponential(struct slice message, const char *ranges, int64_t schema,
                                double zero_count, double count, struct classic_point *point)
{
    struct buckets negative = buckets_on(message, NEGATIVE);
    struct buckets positive = buckets_on(message, POSITIVE);
    struct classic_ladder ladder;
    enum err err = classic_ladder_init(&ladder, ranges, point->name, schema, count);

    if (err != ERR_OK)
        return err;
    classic_ladder_add_zero(&ladder, zero_count);
    while ((err = next_bucket(&negative)) == ERR_OK)
        classic_ladder_add_negative(&ladder, negative.index, negative.count);
    if (err != ERR_END)
        return err;
    while ((err = next_bucket(&positive)) == ERR_OK)
        classic_ladder_add(&ladder, positive.index, positive.count);
    return err == ERR_END ? classic_point_ladder(point, &ladder) : err;
}

/* Bucket i ends at bound i. The bucket after the last bound ends at +Inf. */
static enum err add_custom(struct slice message, double zero_count, double count,
                           struct classic_point *point)
{
    struct protobuf_list bounds = protobuf_list_on(message, CUSTOM_BOUND);
    struct buckets buckets = buckets_on(message, POSITIVE);
    struct buckets negative = buckets_on(message, NEGATIVE);
    enum err next, err = ERR_OK;
    double total = 0;
    uint64_t bound;

    if (zero_count != 0 || next_bucket(&negative) != ERR_END)
        return err_set(
            ERR_INVALID,
            "the histogram has custom bounds, but also a zero bucket or negative buckets");
    next = next_bucket(&buckets);
    point->is_native = true;
    for (int64_t index = 0; err == ERR_OK; index++) {
        if (next == ERR_OK && buckets.index == index) {
            total += buckets.count;
            next = next_bucket(&buckets);
        }
        if (!protobuf_list_next(&bounds, &bound))
            break;
        err = classic_point_bound(point, CLASSIC_BUCKET, float_from_bits(bound),
                                  float_to_bits(total));
    }
    if (err != ERR_OK)
        return err;
    if (protobuf_list_is_corrupt(&bounds))
        return malformed();
    if (next == ERR_OK)
        return err_set(ERR_INVALID, "the histogram has a custom bucket without a bound");
    return next == ERR_END ? classic_point_check_count(point, total, count) : next;
}

/* ---- The histogram ------------------------------------------------------------------------- */

static enum err read_labels(struct slice head, struct classic_point *point)
{
    struct reader rest = protobuf_on(head);
    struct protobuf_field field;
    enum err err = ERR_OK;

    while (err == ERR_OK && protobuf_next(&rest, &field)) {
        struct tag label;

        err = remote_write_label(field.bytes, &label);
        if (err == ERR_OK && point->name.size == 0 && slice_is(label.name, "__name__"))
            point->name = label.value;
        else if (err == ERR_OK)
            err = classic_point_label(point, label);
    }
    if (err == ERR_OK && point->name.size == 0)
        return err_set(ERR_INVALID, "the label __name__ is missing");
    if (err == ERR_OK && point->name.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name of the metric exceeds %d bytes", NAME_SIZE_MAX);
    return err;
}

static double count_of(const struct protobuf_fields *fields, unsigned as_int, unsigned as_float)
{
    return protobuf_fields_has(fields, as_float)
               ? float_from_bits(protobuf_fields_number(fields, as_float))
               : (double)protobuf_fields_number(fields, as_int);
}

enum err native_histogram_read(struct slice head, struct slice message, const char *ranges,
                               struct classic_point *point)
{
    struct protobuf_fields fields;
    double count, zero_count;
    int64_t schema;
    enum err err;

    classic_point_init(point, (struct slice){"", 0});
    if ((err = read_labels(head, point)) != ERR_OK ||
        (err = classic_point_check_size(message)) != ERR_OK)
        return err;
    if (!protobuf_fields_read(&fields, message))
        return malformed();
    if (remote_write_time((int64_t)protobuf_fields_number(&fields, TIME), &point->time_ns) !=
        ERR_OK)
        return ERR_INVALID;
    point->is_stale = protobuf_fields_number(&fields, SUM) == REMOTE_WRITE_STALE_BITS;
    count = count_of(&fields, COUNT_INT, COUNT_FLOAT);
    zero_count = count_of(&fields, ZERO_COUNT_INT, ZERO_COUNT_FLOAT);
    if (!is_count(count) || !is_count(zero_count))
        return err_set(ERR_INVALID, "the histogram has the count %g, and %g in its zero bucket",
                       count, zero_count);
    schema = protobuf_fields_signed((uint32_t)protobuf_fields_number(&fields, SCHEMA));
    err = schema == SCHEMA_CUSTOM
              ? add_custom(message, zero_count, count, point)
              : add_exponential(message, ranges, schema, zero_count, count, point);
    if (err != ERR_OK)
        return err;
    classic_point_add(point, CLASSIC_BUCKET, float_to_bits(count));
    classic_point_add(point, CLASSIC_COUNT, float_to_bits(count));
    classic_point_add(point, CLASSIC_SUM, protobuf_fields_number(&fields, SUM));
    return ERR_OK;
}
