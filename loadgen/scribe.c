#include "loadgen/scribe.h"

#include <stdlib.h>
#include <string.h>

/* Bytes that the parts of a line may take, with room for whole pieces. */
enum { HEAD_MAX = WORKLOAD_TAGS_MAX * 64, FIELD_MAX = 64, TIME_MAX = 64 };
enum { TIME_LOW = 100000000 };

#define SET_PIECE(piece, ...) \
    ((piece)->size = (uint8_t)snprintf((piece)->text, sizeof(piece)->text, __VA_ARGS__))

bool scribe_init(struct scribe *scribe, const struct workload *workload, uint32_t writer)
{
    char room[16];

    *scribe = (struct scribe){.workload = workload, .writer = writer, .time_high = UINT64_MAX};
    for (uint32_t f = 0; f < workload->fields; f++)
        SET_PIECE(&scribe->fields[f], "%c%s=", f == 0 ? ' ' : ',',
                  workload_field(workload, f, room));
    if (workload->kind == WORKLOAD_TSBS) {
        scribe->heads = calloc(workload->series / workload->writers + 1, sizeof *scribe->heads);
        return scribe->heads != NULL;
    }
    SET_PIECE(&scribe->before, "%s,%s=d", workload_table(workload), workload_series_tag(workload));
    if (workload->run[0] != '\0')
        SET_PIECE(&scribe->after, "," WORKLOAD_RUN_TAG "=%s", workload->run);
    return true;
}

void scribe_fini(struct scribe *scribe)
{
    if (scribe->heads == NULL)
        return;
    for (uint32_t i = 0; i <= scribe->workload->series / scribe->workload->writers; i++)
        free(scribe->heads[i]);
    free(scribe->heads);
}

static char *put_piece(char *out, const struct scribe_piece *piece)
{
    memcpy(out, piece, sizeof *piece);
    return out + piece->size;
}

/* Exactly so many digits. */
static char *put_digits(char *out, uint32_t value, int count)
{
    for (int i = count - 1; i >= 0; i--, value /= 10)
        out[i] = (char)('0' + value % 10);
    return out + count;
}

static char *put_number(char *out, uint32_t value)
{
    int count = 1;

    for (uint64_t limit = 10; value >= limit; limit *= 10)
        count++;
    return put_digits(out, value, count);
}

static char *put_head(struct scribe *scribe, uint32_t series, char *out)
{
    struct workload_tag tags[WORKLOAD_TAGS_MAX];
    const char *start = out;
    uint32_t count;
    char **known;

    if (scribe->heads == NULL)
        return put_piece(put_number(put_piece(out, &scribe->before), series), &scribe->after);
    known = &scribe->heads[series / scribe->workload->writers];
    if (*known != NULL)
        return stpcpy(out, *known);
    count = workload_tags(scribe->workload, series, tags);
    out = stpcpy(out, workload_table(scribe->workload));
    for (uint32_t i = 0; i < count; i++) {
        *out++ = ',';
        out = stpcpy(out, tags[i].name);
        *out++ = '=';
        out = stpcpy(out, tags[i].value);
    }
    *known = strdup(start); /* Without memory it is made again. */
    return out;
}

static char *put_value(char *out, int64_t value, bool integer)
{
    uint32_t amount = (uint32_t)llabs(value);

    if (value < 0)
        *out++ = '-';
    out = put_number(out, integer ? amount : amount / 100);
    *out++ = integer ? 'i' : '.';
    return integer ? out : put_digits(out, amount % 100, 2);
}

static char *put_time(struct scribe *scribe, uint64_t time_ns, char *out)
{
    if (time_ns / TIME_LOW != scribe->time_high) {
        scribe->time_high = time_ns / TIME_LOW;
        SET_PIECE(&scribe->time, " %llu", (unsigned long long)scribe->time_high);
    }
    return put_digits(put_piece(out, &scribe->time), (uint32_t)(time_ns % TIME_LOW), 8);
}

void scribe_put(struct scribe *scribe, uint64_t row, struct bytes *out)
{
    const struct workload *workload = scribe->workload;
    uint32_t series = workload_row_series(workload, scribe->writer, row);
    char *at = (char *)bytes_add(out, HEAD_MAX + workload->fields * FIELD_MAX + TIME_MAX);

    if (at == NULL)
        return;
    at = put_head(scribe, series, at);
    for (uint32_t f = 0; f < workload->fields; f++)
        at = put_value(put_piece(at, &scribe->fields[f]), workload_value(workload, series, row, f),
                       workload_is_integer(workload));
    at = put_time(scribe, (uint64_t)workload_time(workload, scribe->writer, row), at);
    *at++ = '\n';
    out->size = (size_t)(at - (char *)out->data);
}
