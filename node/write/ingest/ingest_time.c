/* Assigns the site's time to rows that have none, by the rules of stamps.h. */
#include "node/write/ingest/ingest_internal.h"
#include "storage/base/check.h"

static_assert(CACHE_FIELDS_MAX <= UINT8_MAX + 1, "the number of a cached field has one byte");

/* ---- Unrelated rows ------------------------------------------------------------------------ */

bool ingest_reserve_times(struct ingest *ingest, uint64_t count, int64_t *ret_first_ns)
{
    int64_t now_ns = site_time_now(&ingest->worker->node->time);

    if (now_ns <= SITE_TIME_UNKNOWN)
        return false;
    *ret_first_ns = stamps_reserve(now_ns, count);
    return true;
}

bool ingest_time_alone(struct ingest_request *request, int64_t *ret_time_ns)
{
    struct ingest *ingest = request->ingest;

    /* Workers would slow each other down if they reserved one time after the other. */
    if (ingest->spare_ns == ingest->spare_end_ns) {
        int64_t now_ns = site_time_now(&ingest->worker->node->time);

        if (now_ns <= SITE_TIME_UNKNOWN) {
            request->now_ns = now_ns;
            return false;
        }
        ingest->spare_ns = stamps_reserve(now_ns, STAMPS_RANGE_MIN);
        ingest->spare_end_ns = ingest->spare_ns + STAMPS_RANGE_MIN;
    }
    *ret_time_ns = ingest->spare_ns++;
    return true;
}

/* ---- The rows of a request ----------------------------------------------------------------- */

static void add_field(struct stamps_fields *fields, const struct cached_table *table, uint32_t at,
                      struct slice name)
{
    const struct cached_field *cached = series_cache_find_field(table, at, name);

    /* A table's cache is full, and stays so. Equal hashes only split a row. */
    stamps_fields_add(fields, cached != NULL
                                  ? cached->number
                                  : (uint32_t)key_hash(name.data, name.size) | CACHE_FIELDS_MAX);
}

static void begin(struct ingest_request *request)
{
    /* A slow request may have begun long ago, which would pass for a clock that was set back. */
    int64_t now_ns = site_time_now(&request->ingest->worker->node->time);

    CHECK(request->now_ns > SITE_TIME_UNKNOWN);
    stamps_begin(
        &request->stamps,
        stamps_reserve(now_ns > SITE_TIME_UNKNOWN ? now_ns : request->now_ns, STAMPS_RANGE_MIN),
        STAMPS_RANGE_MIN);
}

/* The time of a row that has the run's `undated` fields. */
static int64_t take(struct ingest_request *request, const struct cached_series *series,
                    uint32_t number)
{
    struct ingest *ingest = request->ingest;
    struct stamps *stamps = &request->stamps;
    size_t bytes = stamps_bytes(stamps);
    int64_t time_ns;

    if (!stamps_has_begun(stamps))
        begin(request);
    if (request->is_stream)
        return stamps_take_alone(stamps, number);
    if (request->removals != ingest->cache.removals && bytes > 0)
        stamps_renew(stamps);
    request->removals = ingest->cache.removals;
    if (!stamps_try(stamps, series->tag, &ingest->run.undated, &time_ns))
        time_ns = stamps_take(stamps, series->tag, &ingest->run.undated);
    if (stamps_bytes(stamps) != bytes)
        ingest_hold(request, request->held - bytes + stamps_bytes(stamps));
    return time_ns;
}

/* Note the fields of the run's row. Those of the last one are still there if it had the same. */
static void follow_run(struct ingest_run *run, const struct cached_table *table)
{
    if (run->undated_serial == run->serial || run->request->is_stream)
        return;
    run->undated_serial = run->serial;
    stamps_fields_clear(&run->undated);
    for (uint32_t i = 0; i < run->count; i++) {
        if (i < table->field_count && table->fields[i].name == run->numbers[i].name.data)
            stamps_fields_add(&run->undated, table->fields[i].number);
        else
            add_field(&run->undated, table, i, run->numbers[i].name);
    }
}

int64_t ingest_time_of_run(struct ingest_run *run, const struct cached_series *series,
                           uint32_t number)
{
    follow_run(run, series->table);
    return take(run->request, series, number);
}

int64_t ingest_time_of_row(struct ingest_request *request, const struct cached_series *series,
                           const struct line *row, uint32_t number)
{
    struct ingest_run *run = &request->ingest->run;

    run->undated_serial = 0;
    stamps_fields_clear(&run->undated);
    for (uint32_t i = 0; i < row->field_count && !request->is_stream; i++)
        add_field(&run->undated, series->table, i, row->fields[i].name);
    return take(request, series, number);
}
