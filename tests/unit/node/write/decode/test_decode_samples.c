/*
 * The fast path of remote write, for a series with one sample, must equal the general decoder.
 * tests/integration/write/test_prometheus.py covers the protocol itself.
 */
#include "client/common/formats/protobuf.h"
#include "node/query/remote_storage/snappy.h"
#include "node/write/decode/decode_samples.h"
#include "tests/fuzz/series_walk.h"
#include "tests/support/seed.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"

#define TIME_MS UINT64_C(1700000000000)

TestSuite(decode_samples, .init = open_ingest, .fini = close_ingest);

/* Append `inner` as a field, and free it. */
static void put_nested(struct bytes *out, uint8_t key, struct bytes *inner)
{
    protobuf_put_bytes(out, key, bytes_text(inner));
    bytes_fini(inner);
}

static void put_series(struct bytes *out, struct slice name, uint64_t bits, uint64_t time_ms)
{
    struct bytes series = {0}, part = {0};

    protobuf_put_bytes(&part, LABEL_NAME, slice_from_text("__name__"));
    protobuf_put_bytes(&part, LABEL_VALUE, name);
    put_nested(&series, PROTOBUF_BYTES(1), &part);
    if (bits != 0) {
        bytes_put_u8(&part, SAMPLE_VALUE);
        bytes_put_u64(&part, bits);
    }
    protobuf_put(&part, SAMPLE_TIME, time_ms);
    put_nested(&series, PROTOBUF_BYTES(2), &part);
    put_nested(out, PROTOBUF_BYTES(1), &series);
}

/* Both paths have a shortcut for the usual sample, so compare it with the fields one by one. */
static void check_sample(const char *message, size_t size, const struct line *line)
{
    struct reader rest = protobuf_on((struct slice){message, size});
    struct protobuf_field field;
    uint64_t bits = 0, time_ms = 0;

    CHECK(protobuf_next(&rest, &field));
    rest = protobuf_on(field.bytes);
    while (field.key != PROTOBUF_BYTES(2))
        CHECK(protobuf_next(&rest, &field));
    for (rest = protobuf_on(field.bytes); protobuf_next(&rest, &field);)
        *(field.key == SAMPLE_VALUE ? &bits : &time_ms) = field.number;
    CHECK(reader_done(&rest));
    CHECK(line->fields[0].bits == bits);
    CHECK((uint64_t)line->time_ns == time_ms * 1000000);
}

/* Compare both paths on a message. Returns whether the fast one takes its first series. */
static bool compare_paths(const struct bytes *message)
{
    static struct series_source source;
    static struct line line;
    char *copy = memcpy(malloc(message->size), message->data, message->size);
    struct remote_write write;
    size_t size = 0;

    if (remote_write_open((struct slice){copy, message->size}, 1, &write) == ERR_OK) {
        series_source_init_write(&source, &write, "");
        size = series_source_peek_single(&source, &line);
        if (size > 0)
            check_sample(copy, size, &line);
        series_walk(&source, NULL);
    }
    free(copy);
    return size > 0;
}

Test(decode_samples, the_fast_path_reads_the_same_after_any_flipped_bit)
{
    uint64_t seed = seed_of_run("single samples");
    char name[150];

    memset(name, 'a', sizeof name);
    for (size_t size = 1; size <= sizeof name; size++) {
        uint64_t time_ms = seed_next(&seed) >> (20 + seed_below(&seed, 10));
        struct bytes message = {0};

        put_series(&message, (struct slice){name, size}, size % 3 ? seed_next(&seed) : 0, time_ms);
        put_series(&message, (struct slice){name, 1}, size % 2, TIME_MS);
        cr_assert_eq(compare_paths(&message), protobuf_varint_size(time_ms) == 6);
        for (size_t bit = 0; bit < 8 * message.size; bit++) {
            message.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
            (void)compare_paths(&message);
            message.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
        bytes_fini(&message);
    }
}

/* Begin a request with a sample for each letter, which names its metric. */
static void post(const char *metrics)
{
    struct ingest_options options = {.database = "db", .remote_write_version = 1};
    struct bytes message = {0}, body = {0};
    struct ingest_request *request = NULL;

    for (size_t i = 0; metrics[i] != '\0'; i++)
        put_series(&message, (struct slice){metrics + i, 1}, i, TIME_MS + i);
    bytes_put_varint(&body, message.size);
    snappy_put_literal(&body, bytes_text(&message));
    cr_assert_eq(decode_samples_begin(ingest, &options, done_cb, NULL, &request), ERR_OK);
    ingest_input(request, (const char *)body.data, body.size, true);
    bytes_fini(&message);
    bytes_fini(&body);
}

Test(decode_samples, a_cached_series_is_rejected_like_a_new_one)
{
    give(begin(false), "x value=true 1", true);
    settle();
    for (unsigned round = 1; round <= 2; round++) {
        post("abxaxb");
        settle();
        cr_assert_eq(result.accepted, 4);
        cr_assert_eq(result.rejected, 2);
        cr_assert_eq(errors[0].line, 3);
        cr_assert_eq(errors[1].line, 5);
        cr_assert_str_eq(errors[0].original, "x");
        cr_assert_not_null(strstr(errors[0].text, "type conflict"));
        cr_assert_eq(stored_rows, 1 + 4 * round);
    }
}

Test(decode_samples, a_cached_series_that_waits_for_its_type_is_stored_once)
{
    post("a");
    post("aab");
    cr_assert_eq(asked_count, 2);
    settle();
    cr_assert_eq(done_count, 2);
    cr_assert_eq(stored_rows, 4);
}
