#include "client/cli/read/csv_layout.h"

#include "client/cli/read/csv_header.h"

/* RUN_ENOUGH rows outweigh any preamble with dates. Times are sought in COLUMNS_MAX columns. */
enum { RUN_ENOUGH = 8, SAMPLE_MAX = 32, COLUMNS_MAX = 2049, HEADERS_MAX = 16, NAMES_MAX = 64 };

struct search {
    const struct draft *draft;
    const struct csv_layout_record *records;
    size_t count;
    struct csv_cells *cells;
    char separator;
    bool has_titles; /* A record names a time column, but no row has a time in it. */
};

/* Consecutive records with times in one column. */
struct run {
    size_t first, length;
    uint32_t at, width, cell_count;
    enum draft_time_kind kind;
    char separator;
    bool is_constant; /* It has one number in all rows. */
};

bool csv_layout_is_empty(struct slice record)
{
    /* DOS ends a file with 0x1a. */
    for (size_t i = 0; i < record.size; i++)
        if (record.data[i] == '\0' || strchr(" ,;\t\"\x1a", record.data[i]) == NULL)
            return false;
    return true;
}

static bool split(const struct search *search, size_t at)
{
    return at < search->count &&
           csv_cells_split(search->cells, search->records[at].text, search->separator) == ERR_OK;
}

static enum draft_time_kind kind_at(const struct search *search, uint32_t at)
{
    return draft_time_kind(search->draft, csv_cells_at(search->cells, at));
}

static uint32_t width_of(const struct csv_cells *cells)
{
    uint32_t width = cells->count;

    while (width > 0 && csv_cells_at(cells, width - 1).size == 0)
        width--;
    return width;
}

static uint64_t hash_at(const struct csv_cells *cells, uint32_t at)
{
    struct slice text = csv_cells_at(cells, at);

    return key_hash(text.data, text.size);
}

/* ---- By titles ----------------------------------------------------------------------------- */

/* Whether the title, --tags or the table makes a column a tag. `tags` is as the sink gives it. */
static bool is_tag(const struct intake_options *options, struct slice title, struct slice tags)
{
    struct reader reader = reader_on(tags.data, tags.size);
    bool found =
        title.size > 4 && slice_is_any_case((struct slice){title.data + title.size - 4, 4}, ":tag");

    for (size_t i = 0; i < options->tag_count; i++)
        found |= draft_is_named(title, options->tags[i]);
    while (!found && reader_left(&reader) > 0) {
        struct slice name;

        name.data = reader_string(&reader, tags.size, &name.size);
        found = slice_equal(name, title);
    }
    return found;
}

/* List the tags of the header in `cells`. If the table cannot be read, the survey reports that. */
static size_t list_tags(const struct search *search, uint32_t listed[TAG_COUNT_MAX])
{
    const struct intake_options *options = search->draft->options;
    const struct intake_sink *sink = search->draft->sink;
    struct bytes tags = {0};
    size_t count = 0;

    if (options->table != NULL &&
        sink->tags(sink->ctx, slice_from_text(options->table), &tags) != ERR_OK)
        bytes_clear(&tags);
    for (uint32_t at = 0; at < search->cells->count && count < TAG_COUNT_MAX; at++)
        if (is_tag(options, csv_cells_at(search->cells, at), bytes_text(&tags)))
            listed[count++] = at;
    bytes_fini(&tags);
    return count;
}

/* A hash of what could be the tags of the row in `cells`: its texts, and the listed columns. */
static uint64_t hash_tags(const struct search *search, const uint32_t *listed, size_t count,
                          uint32_t clock_at)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < count; i++)
        hash = 31 * hash + hash_at(search->cells, listed[i]);
    for (uint32_t at = 0; at < search->cells->count; at++)
        if (at != clock_at && cell_look(csv_cells_at(search->cells, at)) == CELL_TEXT)
            hash = 31 * hash + hash_at(search->cells, at);
    return hash;
}

/* Whether a column must be the time of day of the dates: nothing else could tell two rows of one
 * day apart. */
static bool needs_clock(const struct search *search, size_t header, size_t first, uint32_t date_at,
                        uint32_t clock_at)
{
    uint64_t days[SAMPLE_MAX], clocks[SAMPLE_MAX];
    uint32_t listed[TAG_COUNT_MAX];
    bool changes = false;
    size_t count;

    if (!split(search, first) || kind_at(search, clock_at) != DRAFT_TIME_CLOCK ||
        !split(search, header))
        return false;
    count = list_tags(search, listed);
    for (size_t i = 0; i < SAMPLE_MAX && split(search, first + i); i++) {
        if (kind_at(search, date_at) != DRAFT_TIME_DATE)
            break;
        if (kind_at(search, clock_at) != DRAFT_TIME_CLOCK)
            return false;
        days[i] = 31 * hash_tags(search, listed, count, clock_at) + hash_at(search->cells, date_at);
        clocks[i] = hash_at(search->cells, clock_at);
        for (size_t other = 0; other < i; other++)
            changes |= days[other] == days[i] && clocks[other] != clocks[i];
    }
    return changes;
}

/* Join a column of dates with a neighbor that must be their time of day. */
static void find_clock(const struct search *search, size_t header, size_t first, uint32_t at,
                       struct csv_layout *layout)
{
    const uint32_t neighbors[] = {at + 1, at > 0 ? at - 1 : CSV_NONE};

    for (size_t i = 0; i < 2 && layout->line == 0; i++)
        if (needs_clock(search, header, first, at, neighbors[i]))
            *layout = (struct csv_layout){.line = search->records[header].line,
                                          .separator = search->separator,
                                          .time_at = neighbors[i],
                                          .date_at = at};
}

/* Whether the record in `cells`, which names a time column, has times in that column. */
static bool check_titles(const struct search *search, size_t header, struct csv_layout *layout)
{
    const struct intake_options *options = search->draft->options;
    uint32_t at = csv_header_find_time(search->draft, search->cells);
    uint32_t width = width_of(search->cells);
    bool has_date = csv_header_find(search->cells, "date") != CSV_NONE;

    for (size_t i = header + 1; i <= header + SAMPLE_MAX && i < search->count; i++) {
        enum draft_time_kind kind = split(search, i) ? kind_at(search, at) : DRAFT_TIME_NONE;

        if (width_of(search->cells) > width ||
            (search->cells->count < width && kind < DRAFT_TIME_DATE))
            continue;
        if (kind == DRAFT_TIME_DATE && options->time == NULL && !options->keeps_last)
            find_clock(search, header, i, at, layout);
        if (kind > DRAFT_TIME_CLOCK || (kind == DRAFT_TIME_CLOCK && has_date) ||
            (kind != DRAFT_TIME_NONE && (options->time != NULL || options->unit_ns != 0)))
            return true;
    }
    return false;
}

/* R begins each row with its name, and gives that column no title. All rows then have one more cell
 * than the header, and their times are one column further than its title says. */
static bool has_row_names(const struct search *search, size_t header)
{
    uint32_t at, count, rows = 0;

    if (!split(search, header))
        return false;
    at = csv_header_find_time(search->draft, search->cells);
    count = search->cells->count;
    for (; rows < SAMPLE_MAX && split(search, header + 1 + rows); rows++)
        if (search->cells->count != count + 1 || kind_at(search, at + 1) < DRAFT_TIME_CLOCK ||
            kind_at(search, at + 1) <= kind_at(search, at))
            return false;
    return rows > 0;
}

static bool find_by_titles(struct search *search, struct csv_layout *layout)
{
    /* A number in --time may be a title as well, but would also match the values of rows. */
    size_t count = draft_column_number(search->draft->options->time) > 0 ? 1 : search->count;

    for (size_t i = 0; i < count && i < search->count; i++) {
        struct slice text = search->records[i].text;

        if (memmem(text.data, text.size < 10 ? text.size : 10, "#datatype", 9) != NULL ||
            (logger_detect(text) != LOGGER_NONE && count > 1))
            return true;
        search->separator = csv_header_separator(search->draft, text, search->cells);
        search->has_titles = search->separator != 0;
        if (!search->has_titles)
            continue;
        if (check_titles(search, i, layout))
            return true;
        layout->has_row_names = has_row_names(search, i);
        return layout->has_row_names;
    }
    return false;
}

/* ---- By cells ------------------------------------------------------------------------------ */

/* Choose the time column of the record in `cells`. A date with a time of day is a whole time. */
static bool begin_run(const struct search *search, struct run *run)
{
    uint32_t number = draft_column_number(search->draft->options->time);

    run->width = width_of(search->cells);
    run->cell_count = search->cells->count;
    run->kind = DRAFT_TIME_CLOCK;
    if (number > 0) {
        run->at = number - 1;
        run->kind = kind_at(search, run->at);
        return run->kind != DRAFT_TIME_NONE && run->width > 1;
    }
    for (uint32_t at = 0, best = DRAFT_TIME_CLOCK; at < run->width && at < COLUMNS_MAX; at++) {
        enum draft_time_kind kind = kind_at(search, at), rank = kind;

        if (kind == DRAFT_TIME_DATE && kind_at(search, at + 1) == DRAFT_TIME_CLOCK)
            rank = DRAFT_TIME_WHOLE;
        if (rank > best) {
            best = rank;
            run->at = at;
            run->kind = kind;
        }
    }
    return run->kind > DRAFT_TIME_CLOCK && run->width > 1;
}

/* A number that never changes is more likely the serial number of a device than a time. */
static void measure_run(const struct search *search, struct run *run)
{
    enum draft_time_kind least = run->kind < DRAFT_TIME_UNIX ? run->kind : DRAFT_TIME_UNIX;
    uint64_t first = hash_at(search->cells, run->at);
    bool changes = false;

    for (run->length = 1; run->length < RUN_ENOUGH && split(search, run->first + run->length);
         run->length++) {
        if (kind_at(search, run->at) < least || search->cells->count < run->width ||
            width_of(search->cells) > run->cell_count)
            break;
        changes |= hash_at(search->cells, run->at) != first;
    }
    for (size_t i = run->length; run->kind == DRAFT_TIME_UNIX && !changes &&
                                 run->length == RUN_ENOUGH && split(search, run->first + i);
         i++)
        changes = hash_at(search->cells, run->at) != first;
    run->is_constant =
        run->kind == DRAFT_TIME_UNIX && !changes && search->draft->options->time == NULL;
}

/* Constant numbers are the last resort. The survey refuses them, and can then name their column. */
static struct run find_rows(struct search *search)
{
    struct run best = {0}, constant = {0};

    for (size_t i = 0; i < search->count && i <= CSV_ABOVE_MAX && best.length < RUN_ENOUGH; i++) {
        for (const char *separator = "\t;,"; *separator != '\0'; separator++) {
            struct run run = {.first = i, .separator = *separator};

            search->separator = *separator;
            if (!split(search, i) || !begin_run(search, &run))
                continue;
            measure_run(search, &run);
            if (run.is_constant) {
                if (run.length > 1 && run.length > constant.length)
                    constant = run;
            } else if (run.length > best.length ||
                       (run.length == best.length && run.separator == best.separator &&
                        run.width > best.width)) {
                best = run;
            }
        }
    }
    return best.length > 0 ? best : constant;
}

/* Rate the record in `cells` as the header of the rows: its distinct names count, and words more
 * than numbers. 0 rules it out. */
static unsigned rate_header(const struct search *search, const struct run *run, uint32_t width_max)
{
    const struct csv_cells *cells = search->cells;
    uint32_t width = width_of(cells);
    unsigned rating = 0;

    if (width < run->width || width > width_max || kind_at(search, run->at) != DRAFT_TIME_NONE ||
        cell_is_error(csv_cells_at(cells, run->at)))
        return 0;
    for (uint32_t at = 0; at < width && at < NAMES_MAX; at++) {
        struct slice name = csv_cells_at(cells, at);
        bool is_new = name.size > 0 && at != run->at;

        for (uint32_t other = 0; other < at && is_new; other++)
            is_new = !slice_equal(csv_cells_at(cells, other), name);
        if (is_new)
            rating += cell_look(name) < CELL_WHOLE ? 2 : 1;
    }
    return rating;
}

/* The column of the other half of a time: the nearest time of day after a date, or the reverse. */
static uint32_t find_partner(const struct search *search, const struct run *run)
{
    enum draft_time_kind wanted = run->kind == DRAFT_TIME_DATE ? DRAFT_TIME_CLOCK : DRAFT_TIME_DATE;

    if (kind_at(search, run->at + 1) == wanted)
        return run->at + 1;
    return run->at > 0 && kind_at(search, run->at - 1) == wanted ? run->at - 1 : CSV_NONE;
}

/* The record with the most names above the rows, or NULL. A run ends where the width changes, so
 * more rows may precede it. A header that is wider than the run is the last resort. */
static const struct csv_layout_record *find_header(const struct search *search,
                                                   const struct run *run)
{
    const uint32_t limits[] = {run->cell_count + 1, CSV_CELLS_MAX};
    const struct csv_layout_record *found = NULL;
    size_t first = run->first;
    unsigned best = 0;

    while (first > 0 && split(search, first - 1) && kind_at(search, run->at) == run->kind)
        first--;
    for (size_t limit = 0; limit < 2 && found == NULL; limit++) {
        for (size_t i = first; i-- > 0 && first - i <= HEADERS_MAX;) {
            unsigned rating = split(search, i) ? rate_header(search, run, limits[limit]) : 0;

            if (rating > best) {
                best = rating;
                found = &search->records[i];
            }
        }
    }
    return found;
}

static bool find_by_cells(struct search *search, struct csv_layout *layout)
{
    const struct intake_options *options = search->draft->options;
    struct run run = find_rows(search);
    const struct csv_layout_record *header;

    search->separator = run.separator;
    if (run.length == 0 || !split(search, run.first) ||
        (search->has_titles && options->time == NULL && run.kind < DRAFT_TIME_DATE))
        return false;
    *layout = (struct csv_layout){
        search->records[run.first].line,  true, run.separator, run.at, CSV_NONE, run.width,
        .is_guess = options->time == NULL};
    if (options->time == NULL && run.kind == DRAFT_TIME_DATE &&
        find_partner(search, &run) != CSV_NONE) {
        layout->date_at = run.at;
        layout->time_at = find_partner(search, &run);
    }
    header = find_header(search, &run);
    if (header != NULL) {
        layout->line = header->line;
        layout->is_bare = false;
    }
    if (layout->is_bare && search->has_titles && options->time == NULL)
        *layout = (struct csv_layout){0};
    return true;
}

bool csv_layout_find(struct csv_layout *layout, const struct draft *draft,
                     const struct csv_layout_record *records, size_t count, struct csv_cells *cells)
{
    struct search search = {draft, records, count, cells, 0, false};
    const char *time = draft->options->time;

    *layout = (struct csv_layout){0};
    if (find_by_titles(&search, layout))
        return true;
    return (time == NULL || draft_column_number(time) > 0) && find_by_cells(&search, layout);
}
