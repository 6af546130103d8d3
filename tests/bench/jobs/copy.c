/*
 * The yardstick of a rewrite: a program that reads rows and writes them again, through the library.
 * It connects to $MILLRACE_NODE. jobs/rewrites.py compiles it.
 *
 *     copy SOURCE TARGET [FIELD...]    copy these fields of a table, or all, to the table TARGET
 */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/millrace.h"

enum { TAGS_MAX = 8, FIELDS_MAX = 32, TEXT_MAX = 256 };

struct copy {
    struct millrace *m;
    const char *target;
    char texts[TAGS_MAX][TEXT_MAX]; /* The tag values of `series`. */
    size_t sizes[TAGS_MAX];
    uint32_t series;
};

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "copy: %s\n", what);
    exit(1);
}

static void succeed(const struct copy *copy, enum millrace_code code)
{
    if (code != MILLRACE_OK)
        require(false, millrace_last_error(copy->m));
}

/* Look the series up only if it differs from that of the previous row. */
static void find_series(struct copy *copy, const struct millrace_result *part, size_t row,
                        size_t tag_count)
{
    struct millrace_tag tags[TAGS_MAX];
    bool is_new = row == 0;

    for (size_t i = 0; i < tag_count; i++) {
        struct millrace_value tag;

        require(millrace_result_get(part, row, 1 + i, &tag) && tag.as.s.size < TEXT_MAX,
                "a tag is missing or too long");
        tags[i] = (struct millrace_tag){tag.name, copy->texts[i]};
        if (tag.as.s.size == copy->sizes[i] &&
            memcmp(tag.as.s.data, copy->texts[i], tag.as.s.size) == 0)
            continue;
        memcpy(copy->texts[i], tag.as.s.data, tag.as.s.size);
        copy->texts[i][tag.as.s.size] = '\0';
        copy->sizes[i] = tag.as.s.size;
        is_new = true;
    }
    if (is_new)
        succeed(copy, millrace_series(copy->m, copy->target, tags, tag_count, &copy->series));
}

/* The columns are the time, the tags and the fields. */
static int copy_part(void *ctx, const struct millrace_result *part)
{
    struct copy *copy = ctx;
    size_t columns = millrace_result_columns(part), rows = millrace_result_rows(part), tags = 0;

    for (size_t i = 0; i < columns; i++)
        tags += millrace_result_kind(part, i) == MILLRACE_TAG;
    require(tags <= TAGS_MAX && columns <= 1 + tags + FIELDS_MAX, "the table has too many columns");
    for (size_t row = 0; row < rows; row++) {
        struct millrace_value time, values[FIELDS_MAX];
        size_t count = 0;

        require(millrace_result_get(part, row, 0, &time), "a row has no time");
        find_series(copy, part, row, tags);
        for (size_t i = 1 + tags; i < columns; i++)
            count += (size_t)millrace_result_get(part, row, i, &values[count]);
        succeed(copy, millrace_write(copy->m, copy->series, time.as.i, values, count));
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct copy copy = {0};
    struct millrace_query query = {0};

    require(argc >= 3, "usage: copy SOURCE TARGET [FIELD...]");
    query.table = argv[1];
    copy.target = argv[2];
    query.fields = (const char *const *)argv + 3;
    query.field_count = (size_t)argc - 3;
    succeed(&copy, millrace_connect(NULL, &copy.m));
    succeed(&copy, millrace_scan(copy.m, &query, copy_part, &copy));
    succeed(&copy, millrace_flush(copy.m, UINT32_MAX));
    return millrace_close(copy.m) != MILLRACE_OK;
}
