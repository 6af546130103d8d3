/*
 * The library's share of bench_rewrite.py. It connects to $MILLRACE_NODE.
 *
 *     bench.copy SERIES FIELDS ROWS    write so many rows of each series to the table "meter"
 *     bench.copy TABLE                 read that table, and write it to TABLE
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/millrace.h"
#include "storage/base/check.h"
#include "storage/base/rand.h"

enum { FIELDS_MAX = 10 };

static const char *target;

/* Readings with two decimals, about a second apart, in the order in which devices send them. */
static void fill(struct millrace *m, unsigned long series, unsigned long fields, unsigned long rows)
{
    static const char *const names[FIELDS_MAX] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
    uint32_t *numbers = calloc(series, sizeof *numbers);
    struct millrace_value values[FIELDS_MAX];
    struct rand rand;

    CHECK(numbers != NULL && fields <= FIELDS_MAX);
    rand_init(&rand, 1);
    for (unsigned long i = 0; i < series; i++) {
        char id[24];
        struct millrace_tag tags[] = {{"hall", "north"}, {"id", id}};

        (void)snprintf(id, sizeof id, "%lu", i);
        CHECK(millrace_series(m, "meter", tags, 2, &numbers[i]) == MILLRACE_OK);
    }
    for (uint64_t at = 0; at < (uint64_t)series * rows; at++) {
        uint64_t time_ms = UINT64_C(1700000000000) + at / series * 1000 + rand_below(&rand, 20);

        for (unsigned long i = 0; i < fields; i++)
            values[i] = millrace_double(names[i], (double)rand_below(&rand, 10000) / 100);
        CHECK(millrace_write(m, numbers[at % series], (int64_t)time_ms * 1000000, values, fields) ==
              MILLRACE_OK);
    }
    free(numbers);
}

/* The columns are the time, the two tags and the fields. */
static int copy_part(void *ctx, const struct millrace_result *part)
{
    size_t fields = millrace_result_columns(part) - 3;
    struct millrace_value time, tag, values[FIELDS_MAX];
    char id[24] = "";
    uint32_t series = 0;

    for (size_t row = 0; row < millrace_result_rows(part); row++) {
        CHECK(millrace_result_get(part, row, 0, &time) && millrace_result_get(part, row, 2, &tag));
        if (tag.as.s.size != strlen(id) || memcmp(tag.as.s.data, id, tag.as.s.size) != 0) {
            struct millrace_tag tags[] = {{"hall", "north"}, {"id", id}};

            (void)snprintf(id, sizeof id, "%.*s", (int)tag.as.s.size, tag.as.s.data);
            CHECK(millrace_series(ctx, target, tags, 2, &series) == MILLRACE_OK);
        }
        for (size_t i = 0; i < fields; i++)
            CHECK(millrace_result_get(part, row, 3 + i, &values[i]));
        CHECK(millrace_write(ctx, series, time.as.i, values, fields) == MILLRACE_OK);
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct millrace *m;

    CHECK(argc == 2 || argc == 4);
    target = argv[1];
    CHECK(millrace_open(&(struct millrace_options){0}, &m) == MILLRACE_OK);
    if (argc == 4)
        fill(m, strtoul(argv[1], NULL, 10), strtoul(argv[2], NULL, 10), strtoul(argv[3], NULL, 10));
    else
        CHECK(millrace_scan(m, &(struct millrace_query){.table = "meter"}, copy_part, m) ==
              MILLRACE_OK);
    CHECK(millrace_flush(m, UINT32_MAX) == MILLRACE_OK);
    return millrace_close(m) != MILLRACE_OK;
}
