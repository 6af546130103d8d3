#include "client/cli/rewrite/rewrite_page.h"

#include <stdlib.h>

#include "client/cli/output/cli_print.h"
#include "client/common/formats/field_fit.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/series_selector.h"
#include "storage/query/digest_hash.h"
#include "storage/text/quote.h"

enum {
    GROUP_RUNS_MAX = 4096,
    PAGE_BYTES = 4 << 20,
    SMALL_PAGE_BYTES = 1024, /* For tests. */
};

struct rewrite_sorted_run {
    const struct rewrite_run *run;
    int64_t first_ns;
    int64_t reach_ns; /* The latest time of this run and the earlier ones with the same hash. */
};

void rewrite_page_fini(struct rewrite_page *page)
{
    columns_fini(&page->columns);
    bytes_fini(&page->keys);
    bytes_fini(&page->arrays);
    free(page->fields);
    free(page->runs);
    free(page->sorted);
    *page = (struct rewrite_page){0};
}

static enum err no_page_memory(void)
{
    return err_set(ERR_NO_MEMORY, "a page of rows");
}

static enum err too_wide(void)
{
    return err_set(ERR_LIMIT, "the selected rows have more than about a thousand fields: rewrite "
                              "fewer series or one field at a time, with --where or --field");
}

/* ---- Runs ---------------------------------------------------------------------------------- */

static struct slice tag_at(const struct column *column, uint32_t row)
{
    return column->present[row] ? columns_text(column, row) : (struct slice){"", 0};
}

/* Find the first row after `first` that belongs to another series. */
static uint32_t end_of_run(const struct columns *columns, uint32_t first)
{
    uint32_t end = first + 1;
    const struct column *tags[TAG_COUNT_MAX * 4], *column = columns->columns;
    uint32_t count = 0;

    for (; column < columns->columns + columns->count && count < TAG_COUNT_MAX * 4; column++)
        if (column->kind == COLUMN_TAG)
            tags[count++] = column;
    for (; end < columns->rows; end++) {
        for (uint32_t i = 0; i < count; i++)
            if ((tags[i]->values[end] != tags[i]->values[first] ||
                 tags[i]->present[end] != tags[i]->present[first]) &&
                !slice_equal(tag_at(tags[i], end), tag_at(tags[i], first)))
                return end;
        for (const struct column *more = column; more < columns->columns + columns->count; more++)
            if (more->kind == COLUMN_TAG && !slice_equal(tag_at(more, end), tag_at(more, first)))
                return end;
    }
    return end;
}

/* Append the key of a row's series, with the tags that `change` gives it unless that is NULL. */
static enum err put_key(struct rewrite_page *page, const struct rewrite_job *job, const char *table,
                        const struct rewrite_request *change, uint32_t row)
{
    struct tag tags[TAG_COUNT_MAX + REWRITE_TAGS_MAX];
    char key[KEY_SIZE_MAX];
    size_t count = 0, size = 0;

    for (uint32_t i = 0; i < page->columns.count && count < TAG_COUNT_MAX; i++) {
        const struct column *column = &page->columns.columns[i];

        if (column->kind == COLUMN_TAG && tag_at(column, row).size > 0 &&
            (change == NULL || rewrite_request_tag(change, column->name) == NULL))
            tags[count++] = (struct tag){slice_from_text(column->name), tag_at(column, row)};
    }
    for (uint32_t i = 0; change != NULL && i < change->tag_count; i++)
        if (change->tags[i].value[0] != '\0')
            tags[count++] = (struct tag){slice_from_text(change->tags[i].name),
                                         slice_from_text(change->tags[i].value)};
    if (count <= TAG_COUNT_MAX)
        size = key_write(policy_storage_name(&job->storage), slice_from_text(table), tags, count,
                         key, sizeof key);
    if (size == 0)
        return err_set(ERR_LIMIT, "a series would get more than %d tags or %d bytes of names",
                       TAG_COUNT_MAX, KEY_SIZE_MAX);
    bytes_put_string(&page->keys, key, size);
    return ERR_OK;
}

/* Rows that are read from the targets are not changed again. */
static enum err find_runs(struct rewrite_page *page, const struct rewrite_job *job, bool is_target)
{
    const struct rewrite_request *request = job->request;
    const char *table = rewrite_request_target_table(request);
    struct reader keys;
    enum err err = ERR_OK;

    bytes_clear(&page->keys);
    for (uint32_t row = 0, end; row < page->rows && err == ERR_OK; row = end) {
        end = end_of_run(&page->columns, row);
        if (!ARRAY_GROW(page->runs, page->run_capacity, page->run_count, 64))
            return no_page_memory();
        page->runs[page->run_count++] = (struct rewrite_run){.first = row, .count = end - row};
        err = put_key(page, job, is_target ? table : request->rows.table, NULL, row);
        if (err == ERR_OK)
            err = put_key(page, job, table, is_target ? NULL : request, row);
    }
    if (err != ERR_OK || page->keys.failed)
        return err != ERR_OK ? err : no_page_memory();
    keys = reader_on(page->keys.data, page->keys.size);
    for (struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++) {
        run->source = reader_slice(&keys, KEY_SIZE_MAX);
        run->target = reader_slice(&keys, KEY_SIZE_MAX);
        run->hash = key_hash(run->target.data, run->target.size);
        run->stays =
            !is_target && request->field_count == 0 && slice_equal(run->source, run->target);
    }
    return ERR_OK;
}

/* ---- Values -------------------------------------------------------------------------------- */

static void convert_values(struct rewrite_column *field, const struct rewrite_scale *scale,
                           uint32_t rows)
{
    for (uint32_t row = 0; row < rows; row++) {
        struct line_field value = {.type = field->source->type, .bits = field->before[row]};

        if (field->cells[row] == 0)
            continue;
        if (scale != NULL
                ? !rewrite_scale_apply(scale, value.type, value.bits, field->type, &value.bits)
                : !field_fit_value(&value, field->type))
            field->cells[row] |= REWRITE_MISFIT;
        field->after[row] = value.bits;
    }
}

static enum err convert_field(struct rewrite_page *page, struct rewrite_job *job,
                              struct rewrite_column *field)
{
    struct rewrite_target target;
    enum err err = rewrite_job_target(job, field->name, field->source->type, &target);

    if (err != ERR_OK)
        return err;
    field->name = target.name;
    field->type = target.type;
    if (target.scale != NULL || target.type != field->source->type)
        convert_values(field, target.scale, page->rows);
    else
        field->after = field->before;
    return err;
}

/* Two fields of one row may get the same name. */
static void find_rival_fields(struct rewrite_page *page, const struct rewrite_column *renamed)
{
    for (struct rewrite_column *field = page->fields; field < page->fields + page->field_count;
         field++) {
        if (field == renamed || strcmp(field->name, renamed->name) != 0)
            continue;
        page->has_equal_names = true;
        for (uint32_t row = 0; row < page->rows; row++)
            if (field->cells[row] != 0 && renamed->cells[row] != 0)
                renamed->cells[row] |= REWRITE_RIVAL;
    }
}

/* Give a field its arrays, from `memory`, which has FIELD_WORDS words for each row. */
enum { FIELD_WORDS = 5 };

static void fill_field(struct rewrite_page *page, const struct column *source, uint64_t *memory)
{
    struct rewrite_column *field = &page->fields[page->field_count++];
    size_t rows = page->rows;

    *field = (struct rewrite_column){.source = source,
                                     .name = source->name,
                                     .hash = key_hash(source->name, strlen(source->name)),
                                     .type = source->type,
                                     .before = source->values,
                                     .after = memory,
                                     .found = memory + rows,
                                     .expected = memory + 3 * rows,
                                     .cells = (uint8_t *)(memory + 4 * rows)};
    static_assert(REWRITE_VALUE == 1, "the flag is copied from `present`");
    memcpy(field->cells, source->present, rows);
    for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++)
        if (run->stays)
            memset(field->cells + run->first, 0, run->count);
    for (size_t row = 0; row < rows; row++)
        page->value_count += field->cells[row];
    if (source->type != FIELD_STRING)
        return;
    field->before = memory + 2 * rows;
    for (uint32_t row = 0; row < rows; row++)
        field->before[row] = key_hash(tag_at(source, row).data, tag_at(source, row).size);
}

static enum err fill_fields(struct rewrite_page *page, struct rewrite_job *job, bool is_target)
{
    const struct columns *columns = &page->columns;
    size_t words = (size_t)page->rows * FIELD_WORDS, count = 0;
    uint64_t *memory;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < columns->count; i++)
        count += columns->columns[i].kind == COLUMN_FIELD;
    bytes_clear(&page->arrays);
    memory = (uint64_t *)(void *)bytes_add(&page->arrays, (count * words + 1) * sizeof *memory);
    if (memory == NULL || !ARRAY_RESERVE(page->fields, page->field_capacity, columns->count))
        return no_page_memory();
    for (uint32_t i = 0; i < columns->count; i++)
        if (columns->columns[i].kind == COLUMN_FIELD)
            fill_field(page, &columns->columns[i], memory + page->field_count * words);
    for (uint32_t i = 0; !is_target && i < page->field_count && err == ERR_OK; i++)
        err = convert_field(page, job, &page->fields[i]);
    for (uint32_t i = 0; i < page->field_count && err == ERR_OK; i++)
        if (page->fields[i].name != page->fields[i].source->name)
            find_rival_fields(page, &page->fields[i]);
    return err;
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct page_reading {
    struct columns *columns;
    struct err_note failure;
};

/* The first part is taken over, which saves a copy: the reader frees it right afterward. */
static int take_part(void *ctx, const struct millrace_result *part)
{
    struct page_reading *reading = ctx;
    struct columns *columns = (struct columns *)(uintptr_t)&part->columns;

    if (reading->columns->count == 0) {
        *reading->columns = *columns;
        *columns = (struct columns){0};
        return 0;
    }
    err_save(&reading->failure, columns_append(reading->columns, columns));
    return reading->failure.code != ERR_OK;
}

static void clear_page(struct rewrite_page *page)
{
    columns_fini(&page->columns);
    page->columns = (struct columns){0};
    page->rows = page->field_count = page->run_count = 0;
    page->value_count = 0;
    page->has_equal_names = page->is_written = false;
}

/* Append the rows from *place on, as many as one response has. */
static enum err add_rows(struct rewrite_page *page, struct rewrite_job *job,
                         const struct changes_range *range, struct changes_page what,
                         struct query_place *place)
{
    struct page_reading reading = {.columns = &page->columns};
    enum err err;

    what.on_part = take_part;
    what.ctx = &reading;
    err = changes_reader_page(job->m, range, &what, place);
    if (reading.failure.code == ERR_LIMIT)
        return too_wide();
    return reading.failure.code != ERR_OK ? err_restore(&reading.failure) : err;
}

static enum err convert_rows(struct rewrite_page *page, struct rewrite_job *job, bool is_target)
{
    enum err err;

    if (page->columns.rows == 0)
        return ERR_OK;
    if (page->columns.columns[0].kind != COLUMN_TIME)
        return err_set(ERR_INVALID, "a page of rows has no times");
    page->rows = page->columns.rows;
    page->times_ns = (const int64_t *)page->columns.columns[0].values;
    err = find_runs(page, job, is_target);
    return err == ERR_OK ? fill_fields(page, job, is_target) : err;
}

static int compare_runs(const void *left, const void *right)
{
    const struct rewrite_sorted_run *a = left, *b = right;

    if (a->run->hash != b->run->hash)
        return a->run->hash < b->run->hash ? -1 : 1;
    return (a->first_ns > b->first_ns) - (a->first_ns < b->first_ns);
}

static int64_t last_time(const struct rewrite_page *page, const struct rewrite_run *run)
{
    return page->times_ns[run->first + run->count - 1];
}

/* The fields of wide rows arrive in several batches, so their times repeat. */
static bool has_split_rows(const struct rewrite_page *page)
{
    for (uint32_t i = 0; i < page->run_count; i++) {
        const struct rewrite_run *run = page->sorted[i].run;

        if (i > 0 && slice_equal(run->source, page->sorted[i - 1].run->source))
            return true;
        for (uint32_t row = run->first + 1; row < run->first + run->count; row++)
            if (page->times_ns[row] <= page->times_ns[row - 1])
                return true;
    }
    return false;
}

static enum err sort_runs(struct rewrite_page *page)
{
    struct rewrite_sorted_run *sorted;

    if (!ARRAY_RESERVE(page->sorted, page->sorted_capacity, page->run_count + 1))
        return no_page_memory();
    sorted = page->sorted;
    for (uint32_t i = 0; i < page->run_count; i++)
        sorted[i] = (struct rewrite_sorted_run){&page->runs[i], page->times_ns[page->runs[i].first],
                                                last_time(page, &page->runs[i])};
    qsort(sorted, page->run_count, sizeof *sorted, compare_runs);
    for (uint32_t i = 1; i < page->run_count; i++)
        if (sorted[i].run->hash == sorted[i - 1].run->hash)
            sorted[i].reach_ns = max_i64(sorted[i].reach_ns, sorted[i - 1].reach_ns);
    return has_split_rows(page) ? too_wide() : ERR_OK;
}

static struct changes_page selection_of(const struct rewrite_job *job)
{
    return (struct changes_page){.table = job->request->rows.table,
                                 .where = job->where,
                                 .where_count = job->where_count,
                                 .fields = job->fields,
                                 .field_count = job->field_count,
                                 .filter = job->request->filter,
                                 .bytes =
                                     FAULT("rewrite.small_pages") ? SMALL_PAGE_BYTES : PAGE_BYTES};
}

enum err rewrite_page_read(struct rewrite_page *page, struct rewrite_job *job,
                           const struct changes_range *range, struct query_place *place)
{
    enum err err;

    clear_page(page);
    err = add_rows(page, job, range, selection_of(job), place);
    if (err == ERR_OK)
        err = convert_rows(page, job, false);
    return err == ERR_OK ? sort_runs(page) : err;
}

/* The series before that of `end` come first, and then the earlier rows of that one. */
enum err rewrite_page_read_again(struct rewrite_page *page, struct rewrite_job *job,
                                 const struct changes_range *range, struct query_place place,
                                 struct query_place end)
{
    struct changes_page what = selection_of(job);
    struct changes_range last = *range;
    enum err err = ERR_OK;

    clear_page(page);
    what.series_end = end.series;
    while (err == ERR_OK && place.series < end.series)
        err = add_rows(page, job, range, what, &place);
    last.to_ns = min_i64(last.to_ns, end.time_ns);
    what.series_end = end.series + 1;
    if (place.series != end.series)
        place = (struct query_place){end.series, INT64_MIN};
    while (err == ERR_OK && place.series == end.series && end.series != QUERY_PLACE_END &&
           max_i64(last.from_ns, place.time_ns) < last.to_ns)
        err = add_rows(page, job, &last, what, &place);
    if (err == ERR_OK)
        err = convert_rows(page, job, false);
    return err == ERR_OK ? sort_runs(page) : err;
}

/* ---- Joining ------------------------------------------------------------------------------- */

struct page_lookup {
    struct rewrite_page *page;
    struct rewrite_job *job;
    enum rewrite_cell flag;
    bool expects_copies;        /* The page is written, and has all fields, as a digest does. */
    struct rewrite_page other;  /* The rows that have come back. */
    struct changes_page what;   /* The query of the present group. */
    struct changes_range range; /* Likewise. */
    struct query_match where[QUERY_TAGS_MAX];
    struct bytes values[QUERY_TAGS_MAX]; /* The texts of `where`. */
    const char *fields[REWRITE_FIELDS_MAX];
    /* The runs of the present group, which one query looks up in one shard. */
    const struct rewrite_run *group[GROUP_RUNS_MAX];
    uint32_t group_count;
    struct slice texts[GROUP_RUNS_MAX];
    /* The pairs of fields of `page` and `other` that have the same target. */
    struct field_pair {
        struct rewrite_column *own;
        const struct rewrite_column *other;
    } * pairs;
    uint32_t pair_count, pair_capacity;
};

static void join_fields(enum rewrite_cell flag, const struct field_pair *pair, uint32_t row,
                        uint32_t other_row, uint32_t count)
{
    uint8_t *cells = pair->own->cells + row;
    const uint8_t *others = pair->other->cells + other_row;

    if (flag == REWRITE_FOUND)
        memcpy(pair->own->found + row, pair->other->before + other_row, count * sizeof(uint64_t));
    for (uint32_t i = 0; flag != REWRITE_STALE && i < count; i++)
        cells[i] |= (uint8_t)((cells[i] & others[i] & REWRITE_VALUE) * flag);
    for (uint32_t i = 0; flag == REWRITE_STALE && i < count; i++)
        if ((cells[i] & REWRITE_FOUND) != 0 && others[i] == REWRITE_VALUE &&
            pair->own->found[row + i] == pair->other->after[other_row + i])
            cells[i] |= REWRITE_STALE;
}

static void join_rows(const struct page_lookup *lookup, const struct rewrite_run *own,
                      const struct rewrite_run *other)
{
    const int64_t *own_ns = lookup->page->times_ns, *other_ns = lookup->other.times_ns;
    uint32_t a = own->first, b = other->first, a_end = a + own->count, b_end = b + other->count;

    while (a < a_end && b < b_end) {
        uint32_t count = 0;

        while (a + count < a_end && b + count < b_end && own_ns[a + count] == other_ns[b + count])
            count++;
        for (uint32_t i = 0; i < lookup->pair_count && count > 0; i++)
            join_fields(lookup->flag, &lookup->pairs[i], a, b, count);
        if (count > 0) {
            a += count;
            b += count;
        } else if (own_ns[a] < other_ns[b]) {
            a++;
        } else {
            b++;
        }
    }
}

static void join_run(const struct page_lookup *lookup, const struct rewrite_run *other)
{
    const struct rewrite_sorted_run *sorted = lookup->page->sorted;
    int64_t first_ns = lookup->other.times_ns[other->first];
    uint32_t low = 0, high = lookup->page->run_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        uint64_t hash = sorted[middle].run->hash;

        if (hash < other->hash || (hash == other->hash && sorted[middle].reach_ns < first_ns))
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < lookup->page->run_count && sorted[low].run->hash == other->hash &&
           sorted[low].first_ns <= last_time(&lookup->other, other);
         low++) {
        const struct rewrite_run *own = sorted[low].run;

        if (slice_equal(own->target, other->target) &&
            (lookup->flag == REWRITE_FOUND ||
             slice_equal(own->source, other->source) == (lookup->flag == REWRITE_STALE)))
            join_rows(lookup, own, other);
    }
}

static enum err join_pages(struct page_lookup *lookup)
{
    const struct rewrite_page *page = lookup->page, *other = &lookup->other;

    lookup->pair_count = 0;
    for (uint32_t a = 0; a < page->field_count; a++) {
        for (uint32_t b = 0; b < other->field_count; b++) {
            if (strcmp(page->fields[a].name, other->fields[b].name) != 0)
                continue;
            if (!ARRAY_GROW(lookup->pairs, lookup->pair_capacity, lookup->pair_count, 16))
                return no_page_memory();
            lookup->pairs[lookup->pair_count++] =
                (struct field_pair){&page->fields[a], &other->fields[b]};
        }
    }
    for (uint32_t i = 0; i < other->run_count; i++)
        join_run(lookup, &other->runs[i]);
    return ERR_OK;
}

/* ---- Looking up ---------------------------------------------------------------------------- */

/* How many bytes more a byte takes in a pattern. Any needless escape, such as \x20 for a space,
 * would make a node compile the pattern, instead of looking its words up (pattern.h). */
static const uint8_t escape_sizes[256] = {
    [0] = 3,   ['\\'] = 1, ['.'] = 1, ['['] = 1, [']'] = 1, ['('] = 1, [')'] = 1, ['{'] = 1,
    ['}'] = 1, ['*'] = 1,  ['+'] = 1, ['?'] = 1, ['^'] = 1, ['$'] = 1, ['|'] = 1};

static size_t alternative_size(struct slice text)
{
    size_t size = 1 + text.size;

    for (size_t i = 0; i < text.size; i++)
        size += escape_sizes[(uint8_t)text.data[i]];
    return size;
}

static void put_alternative(struct slice text, bool is_first, struct bytes *out)
{
    bytes_put_text(out, is_first ? "" : "|");
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = (uint8_t)text.data[i];

        if (escape_sizes[byte] > 0)
            bytes_put_text(out, byte == 0 ? "\\x0" : "\\");
        bytes_put_u8(out, byte == 0 ? '0' : byte);
    }
}

/* A query takes only so many conditions. Without one, it returns more rows than necessary. */
static void add_condition_on(struct page_lookup *lookup, struct query_match condition)
{
    if (lookup->what.where_count < QUERY_TAGS_MAX)
        lookup->where[lookup->what.where_count++] = condition;
}

/* Select the values that a tag has in the group. */
static enum err select_values(struct page_lookup *lookup, const struct column *tag)
{
    struct bytes *text = &lookup->values[lookup->what.where_count];
    uint32_t count = 0;

    /* Neighbors often share a value, which then needs no sorting. */
    for (uint32_t i = 0; i < lookup->group_count; i++) {
        lookup->texts[count] = tag_at(tag, lookup->group[i]->first);
        count += count == 0 || !slice_equal(lookup->texts[count], lookup->texts[count - 1]);
    }
    count = series_selector_set_sort(lookup->texts, count);
    bytes_clear(text);
    if (count == 1)
        bytes_put(text, lookup->texts[0].data, lookup->texts[0].size);
    for (uint32_t i = 0; count > 1 && i < count; i++)
        put_alternative(lookup->texts[i], i == 0, text);
    bytes_put_u8(text, 0);
    if (text->failed)
        return no_page_memory();
    add_condition_on(lookup, (struct query_match){tag->name, (const char *)text->data,
                                                  count == 1 ? QUERY_EQUAL : QUERY_MATCHES});
    return ERR_OK;
}

static enum err select_series(struct page_lookup *lookup)
{
    const struct rewrite_request *request = lookup->job->request;
    const struct columns *columns = &lookup->page->columns;
    enum err err = ERR_OK;

    lookup->what.where_count = 0;
    for (uint32_t i = 0; lookup->flag == REWRITE_FOUND && i < request->tag_count; i++)
        add_condition_on(lookup, (struct query_match){request->tags[i].name, request->tags[i].value,
                                                      QUERY_EQUAL});
    for (uint32_t i = 0; lookup->flag != REWRITE_FOUND && i < lookup->job->where_count; i++)
        add_condition_on(lookup, lookup->job->where[i]);
    for (uint32_t i = 0;
         i < columns->count && lookup->what.where_count < QUERY_TAGS_MAX && err == ERR_OK; i++)
        if (columns->columns[i].kind == COLUMN_TAG &&
            rewrite_request_tag(request, columns->columns[i].name) == NULL)
            err = select_values(lookup, &columns->columns[i]);
    return err;
}

/* A digest does not hash the names of fields, so each field's is weighted by its name. */
static uint64_t weigh(struct slice name, uint64_t count, uint64_t hash)
{
    return (hash + count) * (key_hash(name.data, name.size) | 1);
}

/* The digest that the targets of a run have if they hold its new values, and nothing else. */
static uint64_t expected_digest(const struct rewrite_page *page, const struct rewrite_run *run)
{
    struct key_parts parts;
    uint64_t series = 0, digest = 0;

    CHECK(key_parse(run->target.data, run->target.size, &parts) == 0);
    for (size_t i = 0; i < parts.tag_count; i++)
        series += digest_hash_tag(parts.tags[i].name, parts.tags[i].value);
    series = rand_mix(series);
    for (const struct rewrite_column *field = page->fields;
         field < page->fields + page->field_count; field++) {
        uint64_t count = 0, hash = 0;

        for (uint32_t row = run->first; row < run->first + run->count; row++) {
            if (field->cells[row] == 0)
                continue;
            count++;
            hash +=
                digest_hash_value(digest_hash_row(series, page->times_ns[row]), field->after[row]);
        }
        digest += weigh(slice_from_text(field->name), count, hash);
    }
    return digest;
}

/* Add the digest of the group's targets. */
static enum err add_stored_digest(struct page_lookup *lookup, uint64_t *digest)
{
    struct query *query = changes_reader_query(&lookup->range, lookup->what.table);
    struct millrace_result result = {0};
    const struct column *names, *counts, *hashes;
    enum err err;

    if (query == NULL)
        return ERR_NO_MEMORY;
    query_set_digest(query);
    query->where_count = lookup->what.where_count;
    memcpy(query->where, lookup->where, sizeof lookup->where);
    err = rewrite_job_fetch(lookup->job, query, &result);
    names = columns_find(&result.columns, COLUMN_TAG, "field");
    counts = columns_find(&result.columns, COLUMN_FIELD, "count");
    hashes = columns_find(&result.columns, COLUMN_FIELD, "hash");
    for (uint32_t row = 0; names && counts && hashes && row < result.columns.rows; row++)
        *digest += weigh(columns_text(names, row), counts->values[row], hashes->values[row]);
    result_fini(&result);
    free(query);
    return err;
}

/* Compare by digests, which is cheaper than reading the rows. If they differ, nothing is known,
 * since the query may also have covered other rows. */
static enum err find_by_digest(struct page_lookup *lookup, bool *ret_found)
{
    const struct rewrite_page *page = lookup->page;
    uint64_t stored = 0, expected = 0;
    enum err err = add_stored_digest(lookup, &stored);

    for (uint32_t i = 0; i < lookup->group_count; i++)
        expected += expected_digest(page, lookup->group[i]);
    *ret_found = err == ERR_OK && stored == expected;
    for (struct rewrite_column *field = page->fields;
         *ret_found && field < page->fields + page->field_count; field++) {
        struct rewrite_column copy = {.before = field->after, .cells = field->cells};

        for (uint32_t i = 0; i < lookup->group_count; i++) {
            const struct rewrite_run *run = lookup->group[i];

            join_fields(REWRITE_FOUND, &(struct field_pair){field, &copy}, run->first, run->first,
                        run->count);
        }
    }
    return err;
}

static enum err look_up_group(struct page_lookup *lookup)
{
    const struct rewrite_page *page = lookup->page;
    struct changes_range *range = &lookup->range;
    struct query_place place = CHANGES_PLACE_FIRST;
    int64_t last_ns = INT64_MIN;
    bool is_found = false;
    enum err err = select_series(lookup);

    range->from_ns = INT64_MAX;
    for (uint32_t i = 0; i < lookup->group_count; i++) {
        range->from_ns = min_i64(range->from_ns, page->times_ns[lookup->group[i]->first]);
        last_ns = max_i64(last_ns, last_time(page, lookup->group[i]));
    }
    range->to_ns = last_ns + (last_ns < INT64_MAX);
    if (err == ERR_OK && lookup->expects_copies)
        err = find_by_digest(lookup, &is_found);
    while (err == ERR_OK && !is_found && place.series != QUERY_PLACE_END) {
        clear_page(&lookup->other);
        err = add_rows(&lookup->other, lookup->job, range, lookup->what, &place);
        if (err == ERR_OK)
            err = convert_rows(&lookup->other, lookup->job, lookup->flag == REWRITE_FOUND);
        if (err == ERR_OK)
            err = join_pages(lookup);
    }
    return err;
}

/* Whether the lookup's shard can have what is looked up for a run. */
static bool may_have_rows(const struct page_lookup *lookup, const struct rewrite_run *run)
{
    uint64_t hash =
        lookup->flag == REWRITE_STALE ? key_hash(run->source.data, run->source.size) : run->hash;

    return !run->stays && (lookup->flag == REWRITE_RIVAL ||
                           key_shard(hash, lookup->job->shards) == lookup->range.shard);
}

/* The most bytes that a run adds to the patterns of its group. */
static size_t patterns_size(const struct rewrite_page *page, const struct rewrite_run *run)
{
    size_t size = 0;

    for (uint32_t i = 0; i < page->columns.count; i++)
        if (page->columns.columns[i].kind == COLUMN_TAG)
            size += alternative_size(tag_at(&page->columns.columns[i], run->first));
    return size;
}

/* Look up the runs from `first` up to `end` in the lookup's shard, in as few groups as possible. */
static enum err look_up_runs(struct page_lookup *lookup, uint32_t first, uint32_t end)
{
    const struct rewrite_run *runs = lookup->page->runs;
    enum err err = ERR_OK;

    for (uint32_t at = first; at < end && err == ERR_OK;) {
        size_t bytes = 0;

        for (lookup->group_count = 0; at < end && lookup->group_count < GROUP_RUNS_MAX; at++) {
            if (!may_have_rows(lookup, &runs[at]))
                continue;
            bytes += patterns_size(lookup->page, &runs[at]);
            if (bytes > QUERY_PATTERN_MAX && lookup->group_count > 0)
                break;
            lookup->group[lookup->group_count++] = &runs[at];
        }
        if (lookup->group_count > 0)
            err = look_up_group(lookup);
    }
    return err;
}

/* The first and the last run may be small parts of long series. In a group, they would be read for
 * the times of the other runs too. */
static enum err look_up_shard(struct page_lookup *lookup)
{
    uint32_t count = lookup->page->run_count, second = min_u32(count, 1);
    uint32_t last = max_u32(count - second, second);
    enum err err = look_up_runs(lookup, 0, second);

    if (err == ERR_OK)
        err = look_up_runs(lookup, second, last);
    return err == ERR_OK ? look_up_runs(lookup, last, count) : err;
}

static void begin_lookup(struct page_lookup *lookup)
{
    struct rewrite_job *job = lookup->job;
    const struct rewrite_request *request = job->request;
    bool of_targets = lookup->flag == REWRITE_FOUND;

    lookup->what.field_count =
        of_targets ? rewrite_job_target_fields(job, lookup->fields) : job->field_count;
    lookup->what.table = of_targets ? rewrite_request_target_table(request) : request->rows.table;
    lookup->what.where = lookup->where;
    lookup->what.fields = of_targets ? lookup->fields : job->fields;
    lookup->what.bytes = PAGE_BYTES;
    if (lookup->flag == REWRITE_RIVAL)
        lookup->what.filter = request->filter;
    lookup->range = rewrite_job_range(job, 0);
    if (lookup->flag == REWRITE_STALE)
        lookup->range.upto = job->mark.mark.ranges[0].since;
}

enum err rewrite_page_look_up(struct rewrite_page *page, struct rewrite_job *job,
                              enum rewrite_cell flag, uint64_t since)
{
    struct page_lookup *lookup = calloc(1, sizeof *lookup);
    enum err err = ERR_OK;

    CHECK(flag == REWRITE_FOUND || flag == REWRITE_RIVAL || flag == REWRITE_STALE);
    if (lookup == NULL)
        return no_page_memory();
    lookup->page = page;
    lookup->job = job;
    lookup->flag = flag;
    lookup->expects_copies = flag == REWRITE_FOUND && page->is_written && job->field_count == 0;
    begin_lookup(lookup);
    lookup->range.since = since;
    for (uint32_t i = 0; flag == REWRITE_FOUND && i < page->field_count; i++)
        for (uint8_t *cell = page->fields[i].cells, *end = cell + page->rows; cell < end; cell++)
            *cell &= (uint8_t)~REWRITE_FOUND;
    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        lookup->range.shard = shard;
        err = look_up_shard(lookup);
    }
    for (uint32_t i = 0; job->request->replaces && i < page->field_count; i++)
        for (uint8_t *cell = page->fields[i].cells, *end = cell + page->rows; cell < end; cell++)
            *cell |= (*cell & REWRITE_FOUND) != 0 ? REWRITE_STALE : 0;
    for (uint32_t i = 0; i < QUERY_TAGS_MAX; i++)
        bytes_fini(&lookup->values[i]);
    rewrite_page_fini(&lookup->other);
    free(lookup->pairs);
    free(lookup);
    return err;
}

/* ---- Refusals ------------------------------------------------------------------------------ */

static void put_series_name(struct slice key, struct bytes *out)
{
    struct key_parts parts;

    CHECK(key_parse(key.data, key.size, &parts) == 0);
    bytes_put_text(out, quote(parts.table).text);
    for (size_t i = 0; i < parts.tag_count; i++) {
        bytes_put_text(out, ",");
        bytes_put_text(out, quote(parts.tags[i].name).text);
        bytes_put_text(out, "=");
        bytes_put_text(out, quote(parts.tags[i].value).text);
    }
}

/* Append "SERIES FIELD", and "=VALUE" for a number or a boolean. */
static void put_value(struct slice key, const char *name, enum field_type type,
                      const uint64_t *bits, struct bytes *out)
{
    put_series_name(key, out);
    bytes_put_text(out, " ");
    bytes_put_text(out, quote(slice_from_text(name)).text);
    if (bits != NULL && type != FIELD_STRING)
        number_text_put(out, slice_from_text("="), type, *bits);
}

void rewrite_page_note_refusal(const struct rewrite_page *page, struct rewrite_job *job,
                               const struct rewrite_column *field, uint32_t row)
{
    const struct rewrite_run *run = page->runs;
    uint8_t cell = field->cells[row];
    struct bytes *out = &job->why;
    char time[CLI_PRINT_CELL_MAX];

    if (job->refused++ > 0)
        return;
    while (row >= run->first + run->count)
        run++;
    cli_print_time(page->times_ns[row], time);
    bytes_clear(out);
    put_value(run->source, field->source->name, field->source->type, &field->before[row], out);
    bytes_put_text(out, " at ");
    bytes_put_text(out, time);
    if ((cell & REWRITE_MISFIT) != 0) {
        bytes_put_text(out, field_type_is_number(field->source->type) ? " gives a value that"
                                                                      : " is no number, or");
        bytes_put_text(out, " does not fit the ");
        bytes_put_text(out, field_type_name(field->type));
        bytes_put_text(out, " field \"");
        bytes_put_text(out, quote(slice_from_text(field->name)).text);
        bytes_put_text(out, "\". Store it in a new field, with --rename-field");
    } else if ((cell & REWRITE_RIVAL) != 0) {
        bytes_put_text(out, " and another selected value would both become ");
        put_value(run->target, field->name, field->type, NULL, out);
        bytes_put_text(out, ". Select only one of them, or delete the other");
    } else {
        bytes_put_text(out, " would replace ");
        put_value(run->target, field->name, field->type, &field->found[row], out);
        bytes_put_text(out, ". Select other times, delete the wrong one, or add --replace");
    }
}

static void put_row_name(const struct rewrite_page *page, const struct rewrite_run *run,
                         uint32_t row, struct bytes *out)
{
    char time[CLI_PRINT_CELL_MAX];

    cli_print_time(page->times_ns[row], time);
    put_series_name(run->source, out);
    bytes_put_text(out, " at ");
    bytes_put_text(out, time);
}

void rewrite_page_note_doubt(const struct rewrite_page *page, struct rewrite_job *job)
{
    job->refused += page->value_count;
    bytes_clear(&job->why);
    bytes_put_text(&job->why, "the interruption has left only some values converted from ");
    put_row_name(page, page->runs, 0, &job->why);
    bytes_put_text(&job->why, " to ");
    put_row_name(page, &page->runs[page->run_count - 1], page->rows - 1, &job->why);
    bytes_put_text(&job->why, ", and later changes hide which. Check those series, and the ones "
                              "between them in an export, against a backup");
}
