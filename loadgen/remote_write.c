#include "loadgen/remote_write.h"

#include "loadgen/scribe.h"
#include "storage/base/clk.h"

/* The constant parts of a TimeSeries. Each field has a key and a size before it. */
#define BEFORE_METRIC "\x0a\x55\x0a\x1d\x0a\x08__name__\x12\x11" WORKLOAD_METRIC_PREFIX
#define BEFORE_DEVICE "\x0a\x13\x0a\006device\x12\011d"
#define BEFORE_VALUE  "\x0a\x0b\x0a\x03job\x12\x04" WORKLOAD_JOB "\x12\x12\x09"

enum {
    METRIC_AT = sizeof BEFORE_METRIC - 1,
    LABELS_AT = METRIC_AT + WORKLOAD_METRIC_DIGITS,
    DEVICE_AT = LABELS_AT + sizeof BEFORE_DEVICE - 1,
    VALUE_AT = DEVICE_AT + WORKLOAD_DEVICE_DIGITS + sizeof BEFORE_VALUE - 1,
    TIME_AT = VALUE_AT + sizeof(double) + 1,
    TIME_SIZE = 8, /* A varint may be longer than its value needs. */
    ROW_SIZE = TIME_AT + TIME_SIZE,
    PARTS = 4,
    TIME_KEY = 0x10,
    LITERAL_SIZE_MAX = 60, /* A longer literal of Snappy has a longer tag. */
    COPY_TAG = 2,          /* A copy whose distance has two bytes. */
};

static_assert(ROW_SIZE == 2 + 0x55, "a TimeSeries begins with its size");
static_assert(VALUE_AT - LABELS_AT <= LITERAL_SIZE_MAX, "the longest part is one literal");

void remote_write_begin(uint32_t row_count, struct bytes *out)
{
    bytes_put_varint(out, (uint64_t)row_count * ROW_SIZE);
}

static char *put_literal(char *out, const char *part, size_t size)
{
    *out = (char)((size - 1) << 2);
    memcpy(out + 1, part, size);
    return out + 1 + size;
}

/* Write the bytes of a row from `at` to `end`, as a copy if the row before has the same ones. */
static char *put_part(char *out, const char *row, size_t at, size_t end, bool is_repeated)
{
    if (!is_repeated)
        return put_literal(out, row + at, end - at);
    out[0] = (char)((end - at - 1) << 2 | COPY_TAG);
    out[1] = ROW_SIZE;
    out[2] = 0;
    return out + 3;
}

static void set_digits(char *out, uint32_t number, unsigned count)
{
    char digits[8];

    (void)scribe_put_digits(digits, number, count);
    memcpy(out, digits, count);
}

static void set_time(char *out, int64_t time_ns)
{
    uint64_t rest = (uint64_t)time_ns / NS_PER_MS;

    for (int i = 0; i < TIME_SIZE; i++, rest >>= 7)
        out[i] = (char)((rest & 0x7f) | (i < TIME_SIZE - 1 ? 0x80 : 0));
}

void remote_write_put(const struct workload *workload, const struct workload_batch *batch,
                      struct bytes *out)
{
    char row[ROW_SIZE] = BEFORE_METRIC "00000" BEFORE_DEVICE "00000000" BEFORE_VALUE;
    char *at = (char *)bytes_add(out, (size_t)batch->count * (ROW_SIZE + PARTS));
    uint32_t previous_device = UINT32_MAX;

    if (at == NULL)
        return;
    row[TIME_AT - 1] = TIME_KEY;
    for (uint32_t i = 0; i < batch->count; i++) {
        uint32_t device = batch->series[i] / workload->metrics;
        double value = batch->values[i] / 100.0;

        set_digits(row + METRIC_AT, batch->series[i] % workload->metrics, WORKLOAD_METRIC_DIGITS);
        if (device != previous_device)
            set_digits(row + DEVICE_AT, device, WORKLOAD_DEVICE_DIGITS);
        memcpy(row + VALUE_AT, &value, sizeof value);
        if (i == 0 || batch->times_ns[i] != batch->times_ns[i - 1])
            set_time(row + TIME_AT, batch->times_ns[i]);
        at = put_part(at, row, 0, METRIC_AT, i > 0);
        at = put_part(at, row, METRIC_AT, LABELS_AT, false);
        at = put_part(at, row, LABELS_AT, VALUE_AT, device == previous_device);
        at = put_part(at, row, VALUE_AT, ROW_SIZE, false);
        previous_device = device;
    }
    out->size = (size_t)(at - (char *)out->data);
}
