/*
 * A program that runs for long: it makes small queries and writes, and keeps their latest results.
 * test_small_requests.py compiles it, and stores the value N + 0.5 for each pump N.
 *
 *     small_requests NODES ROUNDS
 *
 * A round makes five requests for each pump, and replaces its two results. It then prints the bytes
 * that the program has allocated, and waits for a line of input.
 */
#include <malloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/millrace_arrow.h"
#include "client/millrace_messages.h"

enum { PUMPS = 1000, WRITES_IN_FLIGHT = 50 };

#define READING_NS INT64_C(1700000000000000000)

struct pump {
    char id[8];
    double bar;
    struct millrace_result *result; /* Owned; NULL before the first round. */
    struct ArrowArray batch;        /* Owned, if `result` is set. */
};

static struct millrace *m;
static struct millrace_messages *messages;

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "small_requests: %s\n", what);
    exit(1);
}

static void succeed(enum millrace_code code)
{
    if (code != MILLRACE_OK)
        require(false, millrace_last_error(NULL));
}

static void check_result(const struct millrace_result *result, const struct pump *pump)
{
    struct millrace_value value;

    require(millrace_result_rows(result) == 1 &&
                millrace_result_get(result, 0, millrace_result_columns(result) - 1, &value) &&
                value.as.f == pump->bar,
            "a result is wrong");
}

/* The results have outlived thousands of other requests. */
static void check_and_free(struct pump *pump)
{
    const struct ArrowArray *column = pump->batch.children[1];

    check_result(pump->result, pump);
    require(column->length == 1 &&
                ((const double *)column->buffers[1])[column->offset] == pump->bar,
            "a batch is wrong");
    millrace_result_free(pump->result);
    pump->batch.release(&pump->batch);
}

static void keep_result(struct pump *pump)
{
    const struct millrace_condition where = {"id", "=", pump->id};
    const struct millrace_query query = {
        .table = "pump", .where = &where, .where_count = 1, .last = 1};

    succeed(millrace_query(m, &query, &pump->result));
}

static void keep_batch(struct pump *pump)
{
    struct millrace_cursor *cursor;
    struct ArrowArrayStream stream;
    char text[96];

    (void)snprintf(text, sizeof text,
                   "SELECT bar FROM pump WHERE id = '%s' ORDER BY time DESC LIMIT 1", pump->id);
    succeed(millrace_influxql(m, text, NULL, &cursor));
    succeed(millrace_cursor_stream(cursor, &stream));
    require(stream.get_next(&stream, &pump->batch) == 0 && pump->batch.release != NULL,
            "a stream has no batch");
    stream.release(&stream);
    millrace_cursor_close(cursor);
}

static void read_selector(const struct pump *pump)
{
    struct millrace_cursor *cursor;
    const struct millrace_result *part;
    char text[32];

    (void)snprintf(text, sizeof text, "pump_bar{id=\"%s\"}", pump->id);
    succeed(millrace_promql(m, text, READING_NS, READING_NS, 0, NULL, &cursor));
    succeed(millrace_cursor_next(cursor, &part));
    check_result(part, pump);
    millrace_cursor_close(cursor);
}

static void take_result(void *ctx, uint64_t number, enum millrace_code code, const char *text)
{
    (void)ctx, (void)number;
    require(code == MILLRACE_OK, text);
}

/* Most rows are not awaited, or the disk would set the pace. */
static void write_rows(const struct pump *pump, int64_t time_ns, bool waits)
{
    const struct millrace_tag tag = {"id", pump->id};
    const struct millrace_value value = millrace_double("open", 0.5);
    const struct millrace_message row = {"valve", &tag, 1, &value, 1, time_ns + 1};
    uint32_t series;

    succeed(millrace_series(m, "valve", &tag, 1, &series));
    succeed(millrace_write(m, series, time_ns, &value, 1));
    succeed(waits ? millrace_messages_write(messages, &row)
                  : millrace_messages_send(messages, &row, 0));
    (void)millrace_messages_answers(messages, take_result, NULL);
    if (waits)
        succeed(millrace_flush(m, UINT32_MAX));
}

static void run_round(struct pump *pumps, long round)
{
    struct mallinfo2 heap;

    for (int i = 0; i < PUMPS; i++) {
        if (pumps[i].result != NULL)
            check_and_free(&pumps[i]);
        keep_result(&pumps[i]);
        keep_batch(&pumps[i]);
        read_selector(&pumps[i]);
        write_rows(&pumps[i], READING_NS + 2 * round, (i + 1) % WRITES_IN_FLIGHT == 0);
    }
    heap = mallinfo2();
    require(printf("%zu\n", heap.uordblks + heap.hblkhd) > 0 && fflush(stdout) == 0 &&
                getchar() == '\n',
            "the test has ended");
}

int main(int argc, char **argv)
{
    static struct pump pumps[PUMPS];
    struct millrace_options options = {0};

    require(argc == 3, "usage: small_requests NODES ROUNDS");
    options.nodes = argv[1];
    succeed(millrace_open(&options, &m));
    succeed(millrace_messages_open(&options, NULL, &messages));
    for (int i = 0; i < PUMPS; i++) {
        (void)snprintf(pumps[i].id, sizeof pumps[i].id, "%d", i);
        pumps[i].bar = i + 0.5;
    }
    for (long round = 0; round < strtol(argv[2], NULL, 10); round++)
        run_round(pumps, round);
    succeed(millrace_messages_close(messages));
    succeed(millrace_close(m));
    for (int i = 0; i < PUMPS && pumps[i].result != NULL; i++)
        check_and_free(&pumps[i]);
    return 0;
}
