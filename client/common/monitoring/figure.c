#include "client/common/monitoring/figure.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/metric.h"

#define EACH_FIGURE(figure, table) \
    for (const struct figure *figure = (table); figure->type != FIGURE_END; figure++)

static const void *member_of(const struct figure *figure, const void *record)
{
    return (const char *)record + figure->offset;
}

/* NULL: the member is no text. */
static const char *text_of(const struct figure *figure, const void *record)
{
    const void *member = member_of(figure, record);

    if (figure->type == FIGURE_TEXT_POINTER)
        return *(const char *const *)member;
    return figure->type == FIGURE_TEXT ? member : NULL;
}

static double real_of(const struct figure *figure, const void *record)
{
    return *(const double *)member_of(figure, record);
}

static int64_t integer_of(const struct figure *figure, const void *record)
{
    const void *member = member_of(figure, record);

    switch (figure->type) {
    case FIGURE_FLAG:
        return *(const bool *)member;
    case FIGURE_U32:
        return *(const uint32_t *)member;
    case FIGURE_U64:
        return (int64_t)min_u64(*(const uint64_t *)member, INT64_MAX);
    case FIGURE_I64:
        return *(const int64_t *)member;
    default:
        CHECK(text_of(figure, record) != NULL);
        return text_of(figure, record)[0] != '\0';
    }
}

/* NULL: the record is not shown. */
static const void *record_at(struct figure_list list, size_t at)
{
    const void *record = (const char *)list.records + at * list.size;

    return list.is_shown == NULL || list.is_shown(record) ? record : NULL;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static json_t *value_json(const struct figure *figure, const void *record)
{
    int64_t integer;

    if (figure->type == FIGURE_REAL)
        return json_real(real_of(figure, record));
    if (text_of(figure, record) != NULL)
        return problem_text(text_of(figure, record));
    integer = integer_of(figure, record);
    if (figure->type == FIGURE_FLAG)
        return json_boolean(integer);
    return integer == FIGURE_UNKNOWN ? json_null() : json_integer(integer);
}

json_t *figure_json(const struct figure *table, const void *record)
{
    json_t *object = json_object();

    EACH_FIGURE (figure, table) {
        if (figure->key != NULL &&
            json_object_set_new(object, figure->key, value_json(figure, record)) != 0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

json_t *figure_list_json(const struct figure *table, struct figure_list list)
{
    json_t *array = json_array();

    for (size_t at = 0; at < list.count; at++) {
        if (record_at(list, at) != NULL)
            (void)json_array_append_new(array, figure_json(table, record_at(list, at)));
    }
    return array;
}

void figure_read(const struct figure *table, const json_t *object, void *ret_record)
{
    EACH_FIGURE (figure, table) {
        void *member = (char *)ret_record + figure->offset;
        uint64_t number = (uint64_t)max_i64(problem_integer(object, figure->key), 0);

        if (figure->type == FIGURE_FLAG) {
            *(bool *)member = problem_flag(object, figure->key);
        } else if (figure->type == FIGURE_U32) {
            *(uint32_t *)member = (uint32_t)min_u64(number, UINT32_MAX);
        } else if (figure->type == FIGURE_U64) {
            *(uint64_t *)member = number;
        } else {
            CHECK(figure->type == FIGURE_TEXT);
            (void)snprintf(member, figure->size, "%s", problem_string(object, figure->key));
        }
    }
}

/* ---- Metrics --------------------------------------------------------------------------------- */

static void put_labels(const struct figure *table, const void *record, struct bytes *out)
{
    bool has_any = false;

    EACH_FIGURE (figure, table) {
        if (figure->label == NULL)
            continue;
        metric_put_sample(out, "%c%s", has_any ? ',' : '{', figure->label);
        if (text_of(figure, record) != NULL)
            metric_put_label(out, "=", slice_from_text(text_of(figure, record)));
        else
            metric_put_sample(out, "=\"%" PRId64 "\"", integer_of(figure, record));
        has_any = true;
    }
    bytes_put_text(out, has_any ? "}" : "");
}

static void put_sample(const struct figure *table, const struct figure *figure, const void *record,
                       struct bytes *out)
{
    if (figure->type == FIGURE_I64 && integer_of(figure, record) == FIGURE_UNKNOWN)
        return;
    bytes_put_text(out, figure->metric);
    put_labels(table, record, out);
    if (figure->type == FIGURE_REAL)
        metric_put_sample(out, " %.12g\n", real_of(figure, record));
    else
        metric_put_sample(out, " %" PRId64 "\n", integer_of(figure, record));
}

void figure_list_metrics(const struct figure *table, struct figure_list list, struct bytes *out)
{
    EACH_FIGURE (figure, table) {
        if (figure->metric == NULL)
            continue;
        metric_put_header(out, figure->metric,
                          strcmp(strrchr(figure->metric, '_'), "_total") == 0 ? "counter" : "gauge",
                          figure->help);
        for (size_t at = 0; at < list.count; at++) {
            if (record_at(list, at) != NULL)
                put_sample(table, figure, record_at(list, at), out);
        }
    }
}

void figure_metrics(const struct figure *table, const void *record, struct bytes *out)
{
    figure_list_metrics(table, (struct figure_list){.records = record, .count = record != NULL},
                        out);
}
