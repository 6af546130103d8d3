#include "client/cli/read/csv_header.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/text/quote.h"

/* The widest result of a query. Headers other than those of exports are compared title by title. */
enum { FOREIGN_COLUMNS_MAX = 2049 };

static uint32_t find(const struct csv_cells *cells, const char *words)
{
    for (uint32_t i = 0; i < cells->count; i++)
        if (cell_among(csv_cells_at(cells, i), words))
            return i;
    return CSV_NONE;
}

uint32_t csv_header_find(const struct csv_cells *titles, const char *option)
{
    uint32_t number = draft_column_number(option);

    for (uint32_t i = 0; i < titles->count; i++)
        if (draft_is_named(csv_cells_at(titles, i), option))
            return i;
    return number > 0 && number <= titles->count ? number - 1 : CSV_NONE;
}

uint32_t csv_header_find_time(const struct draft *draft, const struct csv_cells *cells)
{
    uint32_t found = CSV_NONE;
    unsigned best = 0;

    for (uint32_t i = 0; i < cells->count; i++) {
        unsigned rank = draft_time_rank(draft, cell_trim(cells->texts[i]));

        if (rank > best) {
            best = rank;
            found = i;
        }
    }
    return found;
}

static bool is_clock(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < '0' || text.data[i] > ':')
            return false;
    return memchr(text.data, ':', text.size) != NULL;
}

static bool fits(const struct draft *draft, const struct csv_cells *cells)
{
    int64_t ns;

    if (cells->filled < 2 || csv_header_find_time(draft, cells) == CSV_NONE)
        return false;
    for (uint32_t i = 0; i < cells->count; i++)
        if (calendar_read(csv_cells_at(cells, i), NULL, &ns) == ERR_OK ||
            is_clock(csv_cells_at(cells, i)))
            return false;
    return true;
}

char csv_header_separator(const struct draft *draft, struct slice record, struct csv_cells *cells)
{
    /* Names contain commas more often than semicolons or tabs. Those in our own exports may contain
     * all three. */
    bool ours = record.size > 5 && memcmp(record.data, "time,", 5) == 0;

    for (const char *separator = ours ? "," : "\t;,"; *separator != '\0'; separator++)
        if (csv_cells_split(cells, record, *separator) == ERR_OK && fits(draft, cells))
            return *separator;
    return 0;
}

/* ---- Titles -------------------------------------------------------------------------------- */

/* Give the column the role that a type name stands for. Returns false if `word` is not a type
 * name. */
static bool set_type(struct csv_column *column, struct slice word)
{
    static const char *const names[FIELD_TYPE_END] = {
        "tag ",          "float double ", "integer int long ", "unsigned uint unsignedLong ",
        "boolean bool ", "string "};

    for (unsigned type = 0; type < FIELD_TYPE_END; type++) {
        if (cell_among(word, names[type])) {
            column->role = type == 0 ? CSV_TAG : CSV_FIELD;
            column->type = type;
            return true;
        }
    }
    return false;
}

/* Take ":tag", ":float", ... off the column's name. */
static bool take_type(struct csv_column *column)
{
    struct slice name = column->name;
    const char *colon = memrchr(name.data, ':', name.size);
    size_t size = colon == NULL ? 0 : (size_t)(colon - name.data);

    if (size == 0 || !set_type(column, (struct slice){colon + 1, name.size - size - 1}))
        return false;
    column->name.size = size;
    return true;
}

/* Whether a blank follows each separator. */
static bool is_padded(const struct csv_cells *titles)
{
    for (uint32_t i = 1; i < titles->count; i++)
        if (titles->quoted[i] || (titles->texts[i].size > 0 && *titles->texts[i].data != ' '))
            return false;
    return true;
}

static bool read_ours(struct csv_header *header)
{
    const struct csv_cells *titles = &header->titles;

    if (!slice_equal(titles->texts[0], (struct slice){"time", 4}) || is_padded(titles))
        return false;
    for (uint32_t i = 1; i < header->count; i++) {
        header->columns[i] = (struct csv_column){.name = titles->texts[i]};
        if (!take_type(&header->columns[i]))
            return false;
    }
    return true;
}

static enum err read_ordinary(struct csv_header *header, const struct draft *draft)
{
    const struct csv_cells *titles = &header->titles;
    const struct csv_column *odd = NULL;
    bool typed = false;

    for (uint32_t i = 0; i < header->count; i++) {
        struct csv_column *column = &header->columns[i];
        char kind = draft_take_kind(&column->name);

        if (kind != 0)
            column->role = kind == 't' ? CSV_TAG : CSV_FIELD;
        else if (take_type(column))
            typed = true;
        else if (i != header->time_at && memchr(column->name.data, ':', column->name.size) != NULL)
            odd = column;
        if (i != header->time_at && column->role == CSV_OPEN && !header->joins &&
            draft_is_named(column->name, "date")) {
            header->parts[0] = i;
            header->part_count = 1;
        }
    }
    if (draft->logger.kind == LOGGER_HOBO && find(titles, "# ") == 0)
        header->columns[0].role = CSV_OTHER; /* Row numbers, which restart with each export. */
    if (typed && odd != NULL)
        return err_set(ERR_INVALID,
                       "invalid column \"%s\" in the header: expected NAME, NAME:tag, NAME:float, "
                       "NAME:integer, NAME:unsigned, NAME:boolean or NAME:string",
                       quote(odd->name).text);
    if (find(titles, "name ") == 0 && find(titles, "tags ") == 1 && header->time_at == 2) {
        header->table_at = 0;
        header->columns[1].role = CSV_TAG_LIST;
    } else if (draft->options->table == NULL) {
        header->table_at = find(titles, "name ") == 0 && header->time_at == 1
                               ? 0
                               : find(titles, "measurement _measurement iox::measurement ");
    }
    header->is_influx = header->table_at == 0 && find(titles, "name ") == 0;
    return ERR_OK;
}

/* ---- Annotations --------------------------------------------------------------------------- */

static enum err read_datatype(struct csv_header *header, uint32_t at)
{
    struct slice word = csv_cells_at(&header->datatypes, at);
    struct csv_column *column = &header->columns[at];
    bool is_time =
        cell_among((struct slice){word.data, word.size < 8 ? word.size : 8}, "dateTime time ");

    if (is_time && header->time_at == CSV_NONE)
        header->time_at = at;
    else if (cell_among(word, "measurement "))
        header->table_at = at;
    else if (cell_among(word, "ignored ignore "))
        column->role = CSV_OTHER;
    else if (cell_among(word, "field "))
        column->role = CSV_FIELD;
    else if (is_time || cell_among(word, "duration base64Binary "))
        *column = (struct csv_column){column->name, CSV_FIELD, FIELD_STRING};
    else if (word.size > 0 && !set_type(column, word))
        return err_set(ERR_INVALID,
                       "column \"%s\" has the #datatype \"%s\": expected double, long, "
                       "unsignedLong, boolean, string, tag, measurement, dateTime or ignored",
                       quote(column->name).text, quote(word).text);
    return ERR_OK;
}

static enum err read_annotated(struct csv_header *header, const struct draft *draft)
{
    const struct csv_cells *titles = &header->titles;
    uint32_t value_at = find(titles, "_value "), result_at = find(titles, "result ");
    uint32_t number_at = find(titles, "table ");
    /* The text is the result of a query. */
    bool is_result = result_at != CSV_NONE && number_at != CSV_NONE;

    if (draft->options->time == NULL && find(titles, "_time ") != CSV_NONE)
        header->time_at = find(titles, "_time ");
    header->table_at = find(titles, "_measurement ");
    header->field_at = value_at == CSV_NONE ? CSV_NONE : find(titles, "_field ");
    header->keeps_blanks = !is_padded(titles);
    for (uint32_t i = 0; i < header->count; i++) {
        struct csv_column *column = &header->columns[i];
        bool narrow = header->field_at != CSV_NONE;
        enum err err = ERR_OK;

        if ((is_result && (i == result_at || i == number_at)) || i == header->field_at ||
            cell_among(column->name, "_start _stop "))
            column->role = CSV_OTHER;
        else if (column->role != CSV_UNNAMED)
            err = read_datatype(header, i);
        if (err != ERR_OK)
            return err;
        if (column->role >= CSV_UNNAMED)
            continue;
        if (narrow && i == value_at)
            column->role = CSV_VALUE;
        else if (cell_among(csv_cells_at(&header->groups, i), "true ") ||
                 (narrow && (column->role == CSV_OPEN || column->type == FIELD_STRING)))
            column->role = CSV_TAG;
        else if (is_result && column->type == FIELD_STRING)
            column->role = CSV_OPEN; /* A query may have taken a tag out of the group. */
    }
    return ERR_OK;
}

/* ---- All ----------------------------------------------------------------------------------- */

/* Take out the columns of --omit, and an unnamed first one, which has the numbers of the rows. */
static enum err omit_columns(struct csv_header *header, struct draft *draft)
{
    const struct intake_options *options = draft->options;

    for (size_t i = 0; i < options->omitted_count; i++) {
        uint32_t number = draft_column_number(options->omitted[i]);
        bool found = false;

        for (uint32_t at = 0; at < header->count; at++) {
            if (!draft_is_named(header->columns[at].name, options->omitted[i]))
                continue;
            found = true;
            if (header->columns[at].role != CSV_OTHER)
                draft_omit(draft, header->columns[at].name);
            header->columns[at].role = CSV_OTHER;
        }
        if (!found && number > 0 && number <= header->count) {
            found = true;
            if (header->columns[number - 1].role != CSV_OTHER)
                draft_omit(draft, header->columns[number - 1].name);
            header->columns[number - 1].role = CSV_OTHER;
        } else if (!found && header->table_at == CSV_NONE) {
            return err_set(ERR_CANCELED, "--omit: the header has no column \"%s\"",
                           options->omitted[i]);
        }
        if (found && i < INTAKE_NAMES_MAX)
            draft->names.omitted[i] = true;
    }
    if (header->columns[0].role == CSV_UNNAMED) {
        header->columns[0].role = CSV_OTHER;
        if (header->datatypes.count + header->groups.count == 0 && header->table_at == CSV_NONE)
            draft_omit(draft, (struct slice){"", 0});
    }
    return ERR_OK;
}

/* Whether an earlier column has the name and the role. A tag and a field may share a name. */
static bool is_repeated(struct csv_header *header, uint32_t at)
{
    struct csv_column *one = &header->columns[at];

    for (struct csv_column *other = header->columns; other < one; other++) {
        if (one->role > CSV_FIELD || other->role > CSV_FIELD ||
            !slice_equal(one->name, other->name))
            continue;
        if ((one->role == CSV_TAG) == (other->role == CSV_TAG))
            return true;
        if (other->role == CSV_OPEN)
            other->role = CSV_FIELD;
        if (one->role == CSV_OPEN)
            one->role = CSV_FIELD;
    }
    return false;
}

static bool is_unique(const struct csv_header *header, uint32_t at)
{
    for (uint32_t i = 0; i < header->count; i++)
        if (i != at && slice_equal(header->columns[i].name, header->columns[at].name))
            return false;
    return true;
}

/* A column without a title of its own is named after its number, as in column_3 or power_3. */
static enum err name_columns(struct csv_header *header, struct draft *draft)
{
    enum { SUFFIX_MAX = 16 };
    size_t capacity = header->titles.buffer.size + (size_t)header->count * SUFFIX_MAX;
    char *out;

    bytes_clear(&header->names);
    out = (char *)bytes_add(&header->names, capacity);
    if (out == NULL)
        return err_set(ERR_NO_MEMORY, "a header of %u columns", (unsigned)header->count);
    for (uint32_t at = 0; at < header->count; at++) {
        struct csv_column *column = &header->columns[at];
        struct slice title = column->name;
        bool is_unnamed = column->role == CSV_UNNAMED;

        if (!is_unnamed && !is_repeated(header, at))
            continue;
        memcpy(out, title.data, title.size);
        column->name.data = out;
        column->name.size += (size_t)snprintf(out + title.size, SUFFIX_MAX, "%s_%u",
                                              is_unnamed ? "column" : "", (unsigned)at + 1);
        out += column->name.size;
        if (is_unnamed)
            column->role = CSV_OPEN;
        else
            draft_note(draft, DRAFT_TWICE,
                       "the header has \"%s\" twice, so column %u is named \"%s\"; --omit %u "
                       "leaves it out",
                       quote(title).text, (unsigned)at + 1, quote(column->name).text,
                       (unsigned)at + 1);
        if (!is_unique(header, at))
            return err_set(ERR_CANCELED, "column %u has no title of its own: use --omit %u",
                           (unsigned)at + 1, (unsigned)at + 1);
    }
    return ERR_OK;
}

static enum err check_options(const struct csv_header *header, struct draft *draft)
{
    const struct intake_options *options = draft->options;
    bool open = false;

    if (header->table_at == CSV_NONE && options->table == NULL && draft->logger.table[0] == '\0')
        return err_set(ERR_CANCELED,
                       "the CSV file does not name a table: specify one with --table");
    for (uint32_t at = 0; at < header->count; at++) {
        struct slice name = header->columns[at].name;

        open |= header->columns[at].role == CSV_OPEN;
        (void)draft_is_listed(draft, &name, false); /* It counts even if its cells are empty. */
    }
    /* In a file of several tables, each may have other tags. */
    for (size_t i = 0; i < options->tag_count && open && header->table_at == CSV_NONE; i++) {
        bool found = false;

        for (uint32_t at = 0; at < header->count; at++)
            found |= draft_is_named(header->columns[at].name, options->tags[i]);
        if (!found)
            return err_set(ERR_CANCELED, "--tags: the header has no column \"%s\"",
                           options->tags[i]);
    }
    return ERR_OK;
}

static enum err read_foreign(struct csv_header *header, const struct draft *draft)
{
    const struct csv_cells *titles = &header->titles;

    if (header->count > FOREIGN_COLUMNS_MAX)
        return err_set(ERR_LIMIT,
                       "a header of more than %d columns must begin with time and state every "
                       "type, as in NAME:tag or NAME:float",
                       FOREIGN_COLUMNS_MAX);
    for (uint32_t i = 0; i < header->count; i++) {
        struct slice name = csv_cells_at(titles, i);

        header->columns[i] = (struct csv_column){name, name.size > 0 ? CSV_OPEN : CSV_UNNAMED, 0};
    }
    if (header->datatypes.count + header->groups.count > 0 ||
        (find(titles, "_time ") != CSV_NONE && find(titles, "_field _measurement ") != CSV_NONE))
        return read_annotated(header, draft);
    return read_ordinary(header, draft);
}

/* Find the columns of the time, by --time, the layout or the titles. */
static enum err place_time(struct csv_header *header, const struct draft *draft,
                           const struct csv_layout *layout)
{
    const struct intake_options *options = draft->options;

    header->time_at =
        layout != NULL ? layout->time_at : csv_header_find_time(draft, &header->titles);
    header->part_count = 0;
    if (layout != NULL && layout->date_at != CSV_NONE)
        header->parts[header->part_count++] = layout->date_at;
    if (!draft_is_named(csv_cells_at(&header->titles, header->time_at), options->time_title)) {
        for (size_t i = 0; i < options->part_count && i < CSV_PARTS_MAX; i++) {
            header->parts[header->part_count] = csv_header_find(&header->titles, options->parts[i]);
            if (header->parts[header->part_count++] == CSV_NONE)
                return err_set(ERR_CANCELED, "--time: the header has no column \"%s\"",
                               options->parts[i]);
        }
    }
    header->joins = header->part_count > 0;
    if (layout != NULL && header->time_at >= header->titles.count)
        return err_set(ERR_INVALID, "the header has no column %u", (unsigned)header->time_at + 1);
    if (layout != NULL && header->time_at >= header->count)
        header->count = header->time_at + 1;
    return ERR_OK;
}

enum err csv_header_read(struct csv_header *header, struct draft *draft,
                         const struct csv_layout *layout)
{
    enum err err;

    free(header->columns);
    header->columns = calloc(header->titles.count, sizeof *header->columns);
    if (header->columns == NULL)
        return err_set(ERR_NO_MEMORY, "a header of %u columns", (unsigned)header->titles.count);
    header->count = header->titles.count;
    while (header->count > 1 && csv_cells_at(&header->titles, header->count - 1).size == 0)
        header->count--;
    err = place_time(header, draft, layout);
    if (err != ERR_OK)
        return err;
    draft->is_time_guessed = layout != NULL && layout->is_guess;
    header->may_escape = header->time_at == 0 && !header->titles.quoted[0];
    if (header->may_escape)
        (void)csv_cells_unescape(&header->titles);
    header->table_at = header->field_at = CSV_NONE;
    header->is_influx = false;
    header->ours = header->keeps_blanks = header->time_at == 0 && read_ours(header);
    err = header->ours ? ERR_OK : read_foreign(header, draft);
    if (err != ERR_OK)
        return err;
    if (header->time_at == CSV_NONE)
        return err_set(ERR_INVALID,
                       "the header has no column _time: specify the time column with --time");
    header->columns[header->time_at] =
        (struct csv_column){cell_trim(header->titles.texts[header->time_at]), CSV_OTHER, 0};
    if (header->table_at != CSV_NONE)
        header->columns[header->table_at].role = CSV_OTHER;
    err = omit_columns(header, draft);
    if (err == ERR_OK && !header->ours)
        err = name_columns(header, draft);
    return err == ERR_OK ? check_options(header, draft) : err;
}
