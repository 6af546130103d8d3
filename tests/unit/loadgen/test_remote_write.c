/* A request of remote write decodes to the rows of its workload. */
#include "loadgen/remote_write.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "client/common/formats/protobuf.h"
#include "storage/base/clk.h"

enum { WRITER = 1, FIRST_ROW = 5, ROWS = 200, UNPACKED_MAX = 1 << 16 };

/* Decompress the two kinds of Snappy's elements that a request has. */
static struct slice unpack(const struct bytes *request)
{
    static char out[UNPACKED_MAX];
    struct reader in = reader_on(request->data, request->size);
    uint64_t size = reader_varint(&in), at = 0;

    cr_assert_leq(size, sizeof out);
    while (reader_left(&in) > 0) {
        uint8_t tag = reader_u8(&in);
        uint16_t distance = (tag & 3) == 2 ? reader_u16(&in) : 0;

        cr_assert((tag & 3) == 0 ? tag >> 2 < 60 : distance > 0 && distance <= at);
        cr_assert_lt(at + (tag >> 2), size);
        for (int i = 0; i <= tag >> 2; i++, at++)
            out[at] = (char)(distance > 0 ? (uint8_t)out[at - distance] : reader_u8(&in));
    }
    cr_assert(!in.bad && at == size);
    return (struct slice){out, (size_t)size};
}

static struct protobuf_field next(struct reader *message, uint64_t key)
{
    struct protobuf_field field;

    cr_assert(protobuf_next(message, &field) && field.key == key);
    return field;
}

static void expect_label(struct reader *series, const char *name, const char *value)
{
    struct reader label = protobuf_on(next(series, PROTOBUF_BYTES(1)).bytes);

    cr_assert(slice_equal(next(&label, LABEL_NAME).bytes, slice_from_text(name)));
    cr_assert(slice_equal(next(&label, LABEL_VALUE).bytes, slice_from_text(value)), "%s", value);
}

static void expect_row(const struct workload *workload, uint64_t row, struct reader series)
{
    uint32_t number = workload_row_series(workload, WRITER, row), writer;
    int64_t time_ns = workload_time(workload, WRITER, row);
    double value = (double)workload_value(workload, number, row, 0) / 100;
    struct reader sample;
    uint64_t bits, found;
    char text[32];

    (void)snprintf(text, sizeof text, "load_metric_%05u", number % workload->metrics);
    expect_label(&series, "__name__", text);
    (void)snprintf(text, sizeof text, "d%08u", number / workload->metrics);
    expect_label(&series, "device", text);
    expect_label(&series, "job", "load");
    sample = protobuf_on(next(&series, PROTOBUF_BYTES(2)).bytes);
    memcpy(&bits, &value, sizeof bits);
    cr_assert_eq(next(&sample, SAMPLE_VALUE).number, bits);
    cr_assert_eq((int64_t)next(&sample, SAMPLE_TIME).number * NS_PER_MS, time_ns);
    cr_assert_eq(reader_left(&series) + reader_left(&sample), 0);
    cr_assert(workload_locate_sample(workload, number, time_ns, &writer, &found));
    cr_assert(writer == WRITER && found == row);
}

Test(remote_write, a_request_has_the_rows_of_its_batches)
{
    static struct workload_batch batch;
    const struct plan plan = {
        .workload = WORKLOAD_METRICS, .series = 1000, .fields = 1, .metrics = 7, .writers = 3};
    struct workload workload;
    struct bytes request = {0};
    struct reader rows;

    workload_init(&workload, &plan, INT64_C(1800000000123456789));
    remote_write_begin(2 * ROWS, &request);
    for (uint64_t i = 0; i < 2; i++) {
        batch.count = 0;
        workload_batch_add(&workload, WRITER, FIRST_ROW + i * ROWS, ROWS, &batch);
        remote_write_put(&workload, &batch, &request);
    }
    rows = protobuf_on(unpack(&request));
    cr_assert_lt(request.size, reader_left(&rows) / 2);
    for (uint64_t row = FIRST_ROW; row < FIRST_ROW + 2 * ROWS; row++)
        expect_row(&workload, row, protobuf_on(next(&rows, PROTOBUF_BYTES(1)).bytes));
    cr_assert_eq(reader_left(&rows), 0);
    bytes_fini(&request);
}
