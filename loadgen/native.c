/* Rows through libmillrace: blocks to the leaders of their shards. */
#include <stdlib.h>
#include <string.h>

#include "loadgen/run.h"
#include "storage/base/clk.h"
#include "storage/base/huge.h"

enum { CLOCK_ROWS = 64, FLUSH_MS = 30000 };

struct native {
    struct run_writer *writer;
    struct millrace *client;
    /* Owned. For each series of this writer the client's number plus 1; 0: not asked for yet. */
    uint32_t *series;
    /* The series of the next rows, and their entries of `series`, by row % CLOCK_ROWS. */
    uint32_t coming[CLOCK_ROWS], known[CLOCK_ROWS];
    char names[PLAN_FIELDS_MAX][16];
    struct millrace_value values[PLAN_FIELDS_MAX];
};

static void acknowledged(void *ctx, const struct millrace_ack *ack)
{
    struct run_writer *writer = ctx;
    uint64_t first = (uint64_t)(uintptr_t)ack->tags[0];
    uint64_t due_ns = run_due_ns(writer, first);

    if (due_ns == 0 || due_ns > ack->sent_ns)
        due_ns = ack->sent_ns;
    if (ack->code != MILLRACE_OK) {
        run_error(writer, ack->code, ack->text);
        run_fail(writer, due_ns);
        return;
    }
    run_count(writer, ack->rows, ack->points, 1);
    histogram_record(&writer->latency, ack->done_ns - due_ns);
    if (writer->run->plan.verify) {
        for (uint32_t i = 0; i < ack->rows; i++)
            ledger_acknowledge(&writer->ledger, (uint64_t)(uintptr_t)ack->tags[i]);
    }
}

static enum millrace_code find_series(struct native *native, uint32_t series, uint32_t *ret)
{
    const struct workload *workload = &native->writer->run->workload;
    uint32_t *known = &native->series[series / workload->writers];
    struct workload_tag tags[WORKLOAD_TAGS_MAX];
    struct millrace_tag pairs[WORKLOAD_TAGS_MAX];
    enum millrace_code code;
    uint32_t count;

    if (*known == 0) {
        count = workload_tags(workload, series, tags);
        for (uint32_t i = 0; i < count; i++)
            pairs[i] = (struct millrace_tag){tags[i].name, tags[i].value};
        code = millrace_series(native->client, workload_table(workload), pairs, count, ret);
        if (code != MILLRACE_OK)
            return code;
        *known = *ret + 1;
    }
    *ret = *known - 1;
    return MILLRACE_OK;
}

/* In random order each handle misses the cache. Loaded together, they wait once. */
static void look_ahead(struct native *native, uint64_t row)
{
    const struct workload *workload = &native->writer->run->workload;

    for (uint32_t i = 0; i < CLOCK_ROWS; i++) {
        native->coming[i] = workload_row_series(workload, native->writer->number, row + i);
        native->known[i] = native->coming[i] / workload->writers;
    }
    for (uint32_t i = 0; i < CLOCK_ROWS; i++)
        native->known[i] = native->series[native->known[i]];
}

static enum millrace_code write_row(struct native *native, uint64_t row)
{
    struct run_writer *writer = native->writer;
    const struct workload *workload = &writer->run->workload;
    uint32_t series = native->coming[row % CLOCK_ROWS];
    uint32_t known = native->known[row % CLOCK_ROWS], handle = known - 1;
    enum millrace_code code = known > 0 ? MILLRACE_OK : find_series(native, series, &handle);

    if (code != MILLRACE_OK)
        return code;
    for (uint32_t f = 0; f < workload->fields; f++) {
        int64_t value = workload_value(workload, series, row, f);

        if (workload_is_integer(workload))
            native->values[f].as.i = value;
        else
            native->values[f].as.f = (double)value / 100.0;
    }
    millrace_tag_rows(native->client, (void *)(uintptr_t)row);
    return millrace_write(native->client, handle, workload_time(workload, writer->number, row),
                          native->values, workload->fields);
}

static void generate(struct native *native)
{
    struct run_writer *writer = native->writer;
    uint64_t row = 0, end = workload_rows(&writer->run->workload, writer->number);
    bool single = writer->run->plan.workload == WORKLOAD_SINGLE;
    enum millrace_code code = MILLRACE_OK;

    for (; row < end; row++) {
        /* A look at the clock costs as much as a row, so it is spared where no time has passed. */
        if ((row % CLOCK_ROWS == 0 || single || code != MILLRACE_OK ||
             run_due_ns(writer, row) > writer->now_ns) &&
            !run_pace(writer, row))
            break;
        if (row % LEDGER_CHUNK_ROWS == 0 && writer->run->plan.verify &&
            ledger_reserve(&writer->ledger, row + LEDGER_CHUNK_ROWS) != ERR_OK) {
            run_error(writer, MILLRACE_NO_MEMORY, err_detail());
            break;
        }
        if (row % CLOCK_ROWS == 0)
            look_ahead(native, row);
        code = write_row(native, row);
        if (code != MILLRACE_OK) {
            run_error(writer, code, millrace_last_error(native->client));
            run_fail(writer, writer->now_ns);
            if (code == MILLRACE_TYPE_CONFLICT || code == MILLRACE_INVALID)
                end = row + 1; /* The next rows would be refused too. */
        } else if (single) {
            (void)millrace_flush(native->client, FLUSH_MS); /* acknowledged() counts errors. */
        }
    }
    writer->sent = row;
}

static void replay(struct native *native)
{
    struct run_writer *writer = native->writer;
    const char *text;
    uint64_t last_row;
    size_t size;

    while ((size = run_replay(writer, &text, &last_row)) > 0) {
        uint64_t rows = 0, bad = 0;
        enum millrace_code code;

        millrace_tag_rows(native->client, (void *)(uintptr_t)last_row);
        code = millrace_write_lines(native->client, text, size, 1, &rows, &bad);
        if (code != MILLRACE_OK || bad > 0)
            run_error(writer, code == MILLRACE_OK ? MILLRACE_INVALID : code,
                      millrace_last_error(native->client));
        writer->sent += rows + bad;
    }
}

void native_writer(struct run_writer *writer)
{
    const struct plan *plan = &writer->run->plan;
    struct millrace_options options = {.nodes = plan->nodes,
                                       .database = plan->database,
                                       .batch_rows = plan->batch < 65536 ? plan->batch : 65536,
                                       .on_ack = acknowledged,
                                       .ctx = writer};
    struct native *native = calloc(1, sizeof *native);
    size_t size = ((size_t)plan->series / plan->writers + 1) * sizeof *native->series;
    enum millrace_code code;

    if (native != NULL)
        native->series = huge_alloc(size);
    if (native == NULL || native->series == NULL) {
        free(native);
        run_error(writer, MILLRACE_NO_MEMORY, "no memory for a writer");
        return;
    }
    memset(native->series, 0, size);
    native->writer = writer;
    for (uint32_t f = 0; f < plan->fields; f++) {
        native->values[f].name = workload_field(&writer->run->workload, f, native->names[f]);
        native->values[f].type =
            workload_is_integer(&writer->run->workload) ? MILLRACE_INT_TYPE : MILLRACE_FLOAT_TYPE;
    }
    code = millrace_open_as(&options, NULL, &native->client);
    if (code != MILLRACE_OK) {
        run_error(writer, code, millrace_last_error(NULL));
    } else {
        run_begin(writer);
        if (plan->workload == WORKLOAD_REPLAY)
            replay(native);
        else
            generate(native);
        code = millrace_flush(native->client, FLUSH_MS);
        if (code != MILLRACE_OK)
            run_error(writer, code, millrace_last_error(native->client));
        writer->ended_ns = clk_now_ns();
        (void)millrace_close(native->client);
    }
    huge_free(native->series, size);
    free(native);
}
