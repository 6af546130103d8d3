#include "client/cli/read/draft.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "client/common/formats/field_fit.h"
#include "client/common/formats/line_write.h"
#include "storage/text/quote.h"

enum {
    PIECE_SIZE = 4 << 20,      /* Bytes of values after which a row continues in another piece. */
    SPILLS_MAX = 3,            /* NAME_string may exist with another type, and so on. */
    REST_FIELDS_MAX = 1 << 16, /* A segment holds no more fields of one table. */
};

#define LIST_ADVICE                                                                          \
    "confirm numbers with --decimal point or --decimal comma, or keep texts with the title " \
    "NAME:string"

/* An element of draft.rest. */
struct deferred_field {
    struct slice name;
    struct draft_value value;
};

void draft_reset(struct draft *draft)
{
    /* The table has the tags of the earlier files, even if their rows are still on their way. */
    for (uint32_t i = 0; i < draft->known.index.used; i++)
        draft->known.columns[i].is_tag |= draft->known.columns[i].was_tag;
    draft->lines_before += draft->line;
    draft->line = draft->surveyed_lines = 0;
    draft->only_counts = draft->ours = false;
    draft_fold_clear(&draft->fold);
    draft->fold.is_paired = false;
    draft->orders = (struct date_order){0};
    draft->doubts = (struct time_doubts){0};
    draft->rivals = (struct time_rivals){0};
    draft->is_time_guessed = false;
    draft->separator = 0;
    draft->saw_point = draft->saw_comma = false;
    draft->dates = draft->options->dates;
    draft->topics = 0;
}

void draft_fini(struct draft *draft)
{
    known_fini(&draft->known);
    repeats_clear(&draft->repeats);
    repeats_clear(&draft->surveyed);
    draft_fold_clear(&draft->fold);
    bytes_fini(&draft->rest);
}

void draft_note(struct draft *draft, enum draft_topic topic, const char *format, ...)
{
    char text[2 * ERR_DETAIL_MAX];
    va_list args;

    if (draft->surveying || (topic != DRAFT_COLUMN && (draft->topics >> topic & 1)))
        return;
    draft->topics |= 1U << topic;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    draft->sink->note(draft->sink->ctx, draft->line, text);
}

enum err draft_blame(struct draft *draft, enum err err)
{
    if (err != ERR_INVALID && err != ERR_LIMIT && err != ERR_TYPE_CONFLICT)
        return err;
    if (!draft->surveying)
        draft->sink->bad(draft->sink->ctx, draft->line);
    return ERR_OK;
}

void draft_lose(struct draft *draft)
{
    if (!draft->surveying)
        draft->sink->lost(draft->sink->ctx, draft->line);
}

void draft_remember(struct quote *names, uint32_t *count, uint32_t capacity, struct quote name)
{
    for (uint32_t i = 0; i < *count; i++)
        if (strcmp(names[i].text, name.text) == 0)
            return;
    if (*count < capacity)
        names[(*count)++] = name;
}

void draft_omit(struct draft *draft, struct slice name)
{
    struct intake_summary *summary = &draft->summary;

    draft_remember(summary->omitted, &summary->omitted_count, INTAKE_OMITTED_MAX, quote(name));
}

/* ---- Collecting ---------------------------------------------------------------------------- */

/* `column` may be NULL if it has not been looked up. `role` is its role unless it has one. */
static enum err add_tag(struct draft *draft, struct slice name, struct known_column *column,
                        enum known_role role, struct slice value)
{
    enum err err;

    if (draft->row.tag_count == TAG_COUNT_MAX)
        return err_set(ERR_LIMIT, "more than %d tags", TAG_COUNT_MAX);
    if (column == NULL &&
        (err = known_find(&draft->known, draft->row.table, name, &column)) != ERR_OK)
        return err;
    column->role = column->role != KNOWN_UNDECIDED ? column->role : role;
    column->was_tag |= name.size > 0;
    draft->has_series_hash = false;
    draft->row.tags[draft->row.tag_count++] = (struct tag){name, value};
    return ERR_OK;
}

static enum err check_constants(const struct draft *draft, struct slice name)
{
    for (size_t i = 0; i < draft->options->constant_count; i++)
        if (slice_equal(draft->options->constants[i].name, name))
            return err_set(ERR_CANCELED,
                           "--tag: the row has its own \"%s\": choose another name, or use --omit",
                           quote(name).text);
    return ERR_OK;
}

enum err draft_begin(struct draft *draft, struct slice table, bool ours)
{
    const char *given = draft->options->table;
    enum err err;

    if (table.size == 0 && given == NULL)
        return err_set(ERR_INVALID, "the row has no \"table\": specify one with --table");
    if (table.size == 0)
        table = (struct slice){given, strlen(given)};
    else if (given != NULL && !slice_equal(table, (struct slice){given, strlen(given)}))
        return err_set(ERR_CANCELED,
                       "--table does not apply, because the row names its own table \"%s\": use "
                       "--format instead, or change the name in the file",
                       quote(table).text);
    draft->row.table = table;
    draft->row.tag_count = draft->row.field_count = 0;
    draft->row.has_time = true;
    draft->has_series_hash = false;
    draft->piece++;
    draft->time.is_local = false;
    draft->field = (struct slice){"", 0};
    draft->text_size = 0;
    bytes_clear(&draft->rest);
    draft->ours = ours;
    draft->may_replace = draft->states_tags = draft->continues = draft->keeps_own_tags = false;
    draft->any_bytes = draft->options->encoding == ENCODING_BYTES;
    err = known_reserve(&draft->known);
    for (size_t i = 0; i < draft->options->constant_count && err == ERR_OK; i++)
        err = add_tag(draft, draft->options->constants[i].name, NULL, KNOWN_UNDECIDED,
                      draft->options->constants[i].value);
    return err;
}

bool draft_has_tag(const struct draft *draft, struct slice name)
{
    for (uint32_t i = 0; i < draft->row.tag_count; i++)
        if (slice_equal(draft->row.tags[i].name, name))
            return true;
    return false;
}

/* `column` is the result of known_seek(). */
static enum err take_tag(struct draft *draft, struct slice name, struct known_column *column,
                         struct slice value)
{
    bool is_new = column == NULL || column->role == KNOWN_UNDECIDED;
    struct slice listed = name;
    /* --tags may name what is a tag anyway. */
    bool is_listed = is_new && draft_is_listed(draft, &listed, false) && slice_equal(listed, name);
    enum err err;

    if (value.size == 0)
        return ERR_OK;
    draft_time_see_column(draft, name, value);
    for (size_t i = 0; is_new && draft->keeps_own_tags && i < draft->options->constant_count; i++) {
        if (slice_equal(draft->row.tags[i].name, name)) {
            draft->row.tags[i].value = value;
            return ERR_OK;
        }
    }
    err = is_new ? check_constants(draft, name) : ERR_OK;
    return err == ERR_OK
               ? add_tag(draft, name, column, is_listed ? KNOWN_LISTED : KNOWN_UNLISTED, value)
               : err;
}

enum err draft_tag(struct draft *draft, struct slice name, struct slice value)
{
    return take_tag(draft, name, known_seek(&draft->known, draft->row.table, name), value);
}

/* Count a trimmed value for the type of its column, unless a survey has done so. A string field
 * goes on counting, which tells whether a later number is a reading or one of its texts. */
static inline void count_value(const struct draft *draft, struct known_column *column,
                               struct draft_value value)
{
    if (column->counted == KNOWN_UNSOUGHT) {
        const struct known_column *same =
            draft->counted != NULL ? known_find_same(draft->counted, column) : NULL;

        column->counted = same != NULL ? KNOWN_WHOLLY : KNOWN_PARTLY;
        column->vote = same != NULL ? same->vote : column->vote;
        column->typed |= same != NULL ? same->typed : 0;
    }
    if (value.type != 0) {
        column->typed |= (uint8_t)(1U << value.type);
        return;
    }
    if (!draft->surveying && column->type != 0 && column->type != FIELD_STRING)
        return;
    if (((column->counted == KNOWN_WHOLLY && !draft->options->is_pipe) ||
         (!draft->surveying && draft->line < draft->surveyed_lines)) &&
        known_type(column) != 0)
        return;
    if (value.form == DRAFT_QUOTED)
        vote_add_string(&column->vote, value.text);
    else
        vote_add(&column->vote, value.text, value.plain, value.form == DRAFT_INTEGER);
}

/* Learn the decimal separator from a cell that is not a string. Returns false if the cell stands
 * for a missing value. */
static bool weigh_cell(struct draft *draft, struct slice name, struct slice text,
                       struct cell_plain plain)
{
    enum cell_look look;

    if (plain.look == CELL_TEXT && draft->saw_point && text.size > 0 && *text.data >= '0' &&
        *text.data <= '9' && memchr(text.data, ',', text.size) == NULL)
        return true; /* A number with an exponent shows nothing new. */
    look = cell_look_of(plain, text);
    draft->saw_point |= look == CELL_POINT;
    draft->saw_comma |= look == CELL_COMMA;
    if (look == CELL_MISSING && text.size > 0)
        draft_note(draft, DRAFT_MISSING,
                   "column \"%s\": \"%s\" and similar values are treated as missing",
                   quote(name).text, quote(text).text);
    return look != CELL_MISSING;
}

static bool is_full(const struct draft *draft)
{
    return draft->row.field_count == LINE_FIELDS_MAX || draft->text_size >= PIECE_SIZE;
}

static enum err defer_field(struct draft *draft, struct deferred_field field)
{
    if (draft->rest.size == REST_FIELDS_MAX * sizeof field)
        return err_set(ERR_LIMIT, "more than %d fields", REST_FIELDS_MAX);
    bytes_put(&draft->rest, &field, sizeof field);
    return draft->rest.failed ? err_set(ERR_NO_MEMORY, "the fields of a wide row") : ERR_OK;
}

static void drop_field(struct draft *draft, uint32_t at)
{
    size_t after = --draft->row.field_count - at;

    memmove(&draft->row.fields[at], &draft->row.fields[at + 1], after * sizeof *draft->row.fields);
    memmove(&draft->slots[at], &draft->slots[at + 1], after * sizeof *draft->slots);
}

/* Two members of a JSON object may end up with one name. Take the earlier out of the row. */
static void drop_namesake(struct draft *draft, const struct known_column *column, struct slice text)
{
    struct line *row = &draft->row;

    for (uint32_t i = 0; i < row->field_count; i++) {
        if (draft->slots[i].column != column)
            continue;
        if (!slice_equal(row->fields[i].text, text)) {
            (void)err_set(ERR_INVALID,
                          "the row has \"%s\" twice, so its value \"%s\" is not stored",
                          quote(column->name).text, quote(row->fields[i].text).text);
            draft_lose(draft);
        }
        drop_field(draft, i);
        return;
    }
}

/* "" and "none" are values only of a string field. They must not create one, so look the field up
 * without that. The row is borrowed for the request. */
static enum err look_up_type(struct draft *draft, struct known_column *column)
{
    struct line *row = &draft->row;
    struct line_field first = row->fields[0];
    uint32_t count = row->field_count;
    enum err err;

    row->fields[0] = (struct line_field){.name = column->name};
    row->field_count = 1;
    err = draft->sink->peek(draft->sink->ctx, row, draft->any_bytes);
    column->type = row->fields[0].type;
    column->is_looked_up = true;
    row->fields[0] = first;
    row->field_count = count;
    return err;
}

/* `column` may be NULL if it has not been looked up. */
static enum err add_field(struct draft *draft, struct slice name, struct known_column *column,
                          const struct draft_value *value)
{
    struct slice text = cell_trim(value->text);
    enum field_type type = value->type;
    bool is_stated = type != 0;
    struct cell_plain plain = value->plain;
    uint32_t at;
    enum err err = ERR_OK;

    if (draft->logger.kind == LOGGER_TOA5 && cell_among(value->text, "NAN INF -INF ")) {
        draft_note(draft, DRAFT_MISSING,
                   "column \"%s\": NAN and INF mark failed measurements, and are not stored",
                   quote(name).text);
        return ERR_OK;
    }
    if (is_full(draft))
        return defer_field(draft, (struct deferred_field){name, *value});
    if (column == NULL)
        err = known_find(&draft->known, draft->row.table, name, &column);
    if (err != ERR_OK)
        return err;
    if (plain.look == CELL_TEXT && value->form != DRAFT_QUOTED)
        plain = cell_scan(text);
    count_value(draft, column, (struct draft_value){text, value->form, type, plain});
    if (draft->only_counts)
        return ERR_OK;
    if (draft->surveying)
        draft_time_see_column(draft, name, text);
    if (!is_stated) {
        if (draft->surveying && !draft->ours)
            draft_rivals_value(draft, column, text);
        if (column->type == 0 && !draft->surveying && !column->is_looked_up &&
            cell_look(text) == CELL_MISSING)
            err = look_up_type(draft, column);
        type = column->type != 0 ? column->type : known_type(column);
    }
    if (err != ERR_OK || (value->text.size == 0 && type != FIELD_STRING && !draft->ours))
        return err;
    if (value->form == DRAFT_CELL && type != FIELD_STRING && !weigh_cell(draft, name, text, plain))
        return ERR_OK;
    if (draft->surveying)
        column->shown = type;
    if (column->piece == draft->piece)
        drop_namesake(draft, column, value->text);
    column->piece = draft->piece;
    at = draft->row.field_count++;
    draft->row.fields[at] = (struct line_field){.name = name, .type = type, .text = value->text};
    draft->slots[at] = (struct draft_slot){column, plain, value->form, .is_stated = is_stated};
    draft->text_size += value->text.size;
    if (at == 0)
        (void)draft_repeat_begin(draft);
    return ERR_OK;
}

/* A name that no field can have costs only its value. */
static bool check_name(struct draft *draft, struct slice name)
{
    if (name.size > 0 && name.size <= NAME_SIZE_MAX)
        return true;
    (void)err_set(ERR_LIMIT, "the name \"%s\" must have 1 to %d bytes", quote(name).text,
                  NAME_SIZE_MAX);
    draft_lose(draft);
    return false;
}

enum err draft_field(struct draft *draft, struct slice name, struct draft_value value)
{
    return check_name(draft, name) ? add_field(draft, name, NULL, &value) : ERR_OK;
}

static enum err learn_tags(struct draft *draft)
{
    struct known_column *column;
    struct bytes names = {0};
    struct reader reader;
    enum err err = known_find(&draft->known, draft->row.table, (struct slice){"", 0}, &column);

    if (err != ERR_OK || column->is_tag)
        return err;
    column->is_tag = true;
    err = draft->sink->tags(draft->sink->ctx, draft->row.table, &names);
    reader = reader_on(names.size > 0 ? (const char *)names.data : "", names.size);
    while (err == ERR_OK && reader_left(&reader) > 0) {
        struct slice name;

        name.data = reader_string(&reader, names.size, &name.size);
        err = known_find(&draft->known, draft->row.table, name, &column);
        if (err == ERR_OK)
            column->is_tag = true;
    }
    bytes_fini(&names);
    return err;
}

/* Decide the role of a column that has none. *ret_column is left alone unless it is KNOWN_OPEN. */
static enum err decide_role(struct draft *draft, struct slice name, struct slice value,
                            struct known_column **ret_column)
{
    enum err err;

    if (draft_is_listed(draft, &name, false))
        return draft_tag(draft, name, value);
    draft->names.needs_tags = true;
    if (!check_name(draft, name))
        return ERR_OK;
    err = check_constants(draft, name);
    if (err == ERR_OK)
        err = learn_tags(draft);
    if (err == ERR_OK)
        err = known_find(&draft->known, draft->row.table, name, ret_column);
    if (err == ERR_OK)
        (*ret_column)->role = KNOWN_OPEN;
    return err;
}

enum err draft_column(struct draft *draft, struct slice name, const struct draft_value *value,
                      bool only_tag)
{
    struct known_column *column = known_seek(&draft->known, draft->row.table, name);

    if (column == NULL || (column->role != KNOWN_OPEN && column->role != KNOWN_LISTED)) {
        struct known_column *open = NULL;
        enum err err = decide_role(draft, name, value->text, &open);

        if (open == NULL)
            return err;
        column = open;
    }
    if (column->role == KNOWN_LISTED || column->is_tag)
        return take_tag(draft, name, column, value->text);
    return only_tag ? ERR_OK : add_field(draft, name, column, value);
}

/* ---- Values -------------------------------------------------------------------------------- */

/* Choose the decimal separator for 1,234 or 1.234, from the file's other numbers and its column
 * separator. Returns 0 if they do not decide it. */
static char settle_mark(struct draft *draft, struct slice text, enum draft_form form)
{
    bool has_point = memchr(text.data, '.', text.size) != NULL;
    bool point = draft->saw_point, comma = draft->saw_comma;

    if (form != DRAFT_CELL)
        return has_point ? '.' : 0;
    if (has_point && (comma ? point && draft->separator == ',' : point || draft->separator != ';'))
        return '.';
    if (point == comma)
        return 0;
    draft_note(draft, DRAFT_DECIMAL,
               "\"%s\" is read with a decimal %s, like other numbers in the input",
               quote(text).text, comma ? "comma" : "point");
    return comma ? ',' : '.';
}

static char mark_of(struct draft *draft, struct slice text, const struct draft_slot *slot)
{
    enum cell_look look;

    if (slot->form >= DRAFT_BARE)
        return '.';
    if (draft->options->decimal != 0)
        return draft->options->decimal;
    if (draft->saw_point && !draft->saw_comma &&
        (slot->plain.look != CELL_TEXT ? slot->plain.separator != ','
                                       : memchr(text.data, ',', text.size) == NULL))
        return '.';
    look = cell_look_of(slot->plain, text);
    if (look == CELL_EITHER)
        return settle_mark(draft, text, slot->form);
    return look == CELL_COMMA || look == CELL_TEXT ? ',' : '.';
}

enum err draft_check_lists(const struct draft *draft)
{
    bool has_comma = draft->saw_comma && !draft->saw_point;

    for (uint32_t i = 0; i < draft->known.index.used && draft->options->decimal == 0; i++) {
        const struct known_column *column = &draft->known.columns[i];
        const struct vote *vote = &column->vote;

        if (!field_type_is_number(column->shown) || !field_type_is_number(vote_type(vote)))
            continue;
        if (draft->separator == ',' && draft->saw_point && vote_has_only_couples(vote))
            return err_set(ERR_CANCELED,
                           "column \"%s\" has commas, but other numbers have decimal points: keep "
                           "lists with --decimal point or the title NAME:string, or confirm "
                           "numbers with the title NAME:float",
                           quote(column->name).text);
        if (vote_doubts(vote, CELL_TRIPLES) && (vote_has_groups(vote, CELL_TRIPLES) ||
                                                (!has_comma && vote_has_groups(vote, CELL_PAIR))))
            return err_set(ERR_CANCELED,
                           "column \"%s\" has groups of three digits, which may be lists or "
                           "numbers: " LIST_ADVICE,
                           quote(column->name).text);
    }
    return ERR_OK;
}

/* Check a number whose type the file does not state, and which may lie beyond the survey. A value
 * that would change is left unread, so that it spills. */
static enum err check_number(struct draft *draft, uint32_t at, struct slice text, char mark)
{
    const struct line_field *field = &draft->row.fields[at];
    struct draft_slot *slot = &draft->slots[at];
    enum cell_groups groups = cell_groups_of(slot->plain, text);
    bool is_float = draft->ours && slot->form == DRAFT_BARE;

    if (groups == CELL_LIST || (field->type == FIELD_FLOAT && !is_float && !slot->plain.has_value &&
                                cell_is_large(text, mark) && !cell_fits_float(text, mark))) {
        slot->is_read = false;
        return ERR_OK;
    }
    if (groups == CELL_THOUSANDS && !vote_has_groups(&slot->column->vote, groups))
        vote_add(&slot->column->vote, text, slot->plain, false);
    if (groups != CELL_UNGROUPED && draft->options->decimal == 0 &&
        vote_doubts(&slot->column->vote, groups) && slot->spills == 0 &&
        !(groups == CELL_PAIR && mark == ','))
        return err_set(ERR_INVALID, "\"%s\" may be a list or a number: " LIST_ADVICE,
                       quote(text).text);
    if (text.size > 1 && *text.data == '0' && field->type == FIELD_FLOAT &&
        cell_look_of(slot->plain, text) == CELL_WHOLE)
        draft_note(draft, DRAFT_ZEROS,
                   "column \"%s\": \"%s\" is stored as a number; a tag or NAME:string keeps zeros",
                   quote(field->name).text, quote(text).text);
    return ERR_OK;
}

/* Whether a cell of a string field is a reading, with which no query could compute there. A number
 * among many texts, an identifier, or one with a leading zero is a text like the others. */
static bool is_reading(struct draft *draft, const struct draft_slot *slot, struct slice text)
{
    struct known_column *column = slot->column;

    if (!cell_has_digit_first(text) || cell_look(text) < CELL_WHOLE)
        return false;
    if (vote_has_identifiers(&column->vote) && !column->had_number)
        draft_note(draft, DRAFT_COLUMN,
                   "column \"%s\": values such as \"%s\" look like identifiers, and are stored as "
                   "strings; the title NAME:float makes them numbers",
                   quote(column->name).text, quote(text).text);
    else if (slot->form == DRAFT_QUOTED && !column->had_number)
        draft_note(draft, DRAFT_COLUMN,
                   "column \"%s\": \"%s\" is stored as a string, because it is in quotes and its "
                   "field is not numeric; to get numbers, remove the quotes",
                   quote(column->name).text, quote(text).text);
    column->had_number = true;
    return slot->form != DRAFT_QUOTED && field_type_is_number(vote_type(&column->vote)) &&
           !(column->typed >> FIELD_STRING & 1) &&
           !(text.size > 1 && *text.data == '0' && cell_look(text) == CELL_WHOLE);
}

/* The type that a value has by its own syntax. No digit of an integer is lost. */
static enum field_type own_type(struct slice text, enum draft_form form, char mark)
{
    enum cell_look look = cell_look(text);
    uint64_t bits;

    if (form == DRAFT_QUOTED)
        return FIELD_STRING;
    if (look == CELL_BOOLEAN)
        return FIELD_BOOL;
    if (form == DRAFT_INTEGER || cell_is_large(text, mark))
        return cell_read(text, FIELD_INT, mark, &bits)    ? FIELD_INT
               : cell_read(text, FIELD_UINT, mark, &bits) ? FIELD_UINT
                                                          : FIELD_STRING;
    return look >= CELL_WHOLE && cell_read(text, FIELD_FLOAT, mark, &bits) ? FIELD_FLOAT
                                                                           : FIELD_STRING;
}

static bool has_field(const struct line *row, struct slice name)
{
    for (uint32_t i = 0; i < row->field_count; i++)
        if (slice_equal(row->fields[i].name, name))
            return true;
    return false;
}

/* Whether the input has values of its own under this name, which a spilled one could replace. */
static bool is_taken(const struct draft *draft, const struct known_column *column)
{
    const struct known_column *same =
        draft->counted != NULL ? known_find_same(draft->counted, column) : NULL;

    return has_field(&draft->row, column->name) || column->typed != 0 ||
           (same != NULL && same->typed != 0);
}

/* Move a value to the field NAME_TYPE. Returns ERR_INVALID if there is no such name left. */
static enum err spill(struct draft *draft, uint32_t at, enum field_type type)
{
    struct line_field *field = &draft->row.fields[at];
    struct draft_slot *slot = &draft->slots[at];
    struct known_column *column = slot->column;
    bool is_first = slot->spills == 0;
    bool is_text = field->type == FIELD_STRING && slot->form == DRAFT_CELL;
    char name[NAME_SIZE_MAX + 16];
    size_t size = field->name.size;
    enum err err;

    memcpy(name, field->name.data, size);
    do {
        size += (size_t)snprintf(name + size, sizeof name - size, "_%s", field_type_name(type));
        if (size > NAME_SIZE_MAX || slot->spills++ == SPILLS_MAX)
            return err_set(ERR_INVALID, "\"%s\" is not a valid %s", quote(field->text).text,
                           field_type_name(field->type));
        err =
            known_find(&draft->known, draft->row.table, (struct slice){name, size}, &slot->column);
        if (err != ERR_OK)
            return err;
    } while (is_taken(draft, slot->column));
    if (is_first && column->spills++ == 0)
        draft_note(draft, DRAFT_COLUMN,
                   "column \"%s\": \"%s\" %s %s; such values are kept in \"%s\"%s",
                   quote(field->name).text, quote(field->text).text,
                   is_text                     ? "is a number, but the field is a"
                   : slot->form == DRAFT_TYPED ? "does not fit the type"
                                               : "is not a valid",
                   field_type_name(field->type), quote(slot->column->name).text,
                   is_text ? ", unless the title is NAME:string" : "");
    column->shown = field->type;
    field->name = slot->column->name;
    field->type = slot->column->type != 0 ? slot->column->type : type;
    slot->is_stated = false;
    return ERR_OK;
}

static enum err fit_typed(struct draft *draft, uint32_t at)
{
    struct line_field *field = &draft->row.fields[at], own = *field;
    struct draft_slot *slot = &draft->slots[at];
    struct bytes spelled = {0};
    enum err err;

    own.type = (enum field_type)slot->own_type;
    slot->is_read = field_fit_value(&own, field->type);
    field->bits = own.bits;
    if (slot->is_read)
        return ERR_OK;
    /* Only the first value of a column is named, unless one cannot be kept. */
    if (own.type != FIELD_STRING &&
        (slot->column->spills == 0 || slot->spills > 0 || own.name.size + 16 > NAME_SIZE_MAX) &&
        line_write_field(true, slice_from_text("v"), own.type, own.bits, own.text, &spelled) &&
        !spelled.failed)
        field->text = (struct slice){(const char *)spelled.data + 3, spelled.size - 3};
    err = spill(draft, at, own.type);
    field->text = own.text;
    bytes_fini(&spelled);
    return err;
}

/* Convert a value, or make it spill, after which it has to be read again. */
static enum err read_value(struct draft *draft, uint32_t at)
{
    struct line_field *field = &draft->row.fields[at];
    struct draft_slot *slot = &draft->slots[at];
    struct slice text = cell_trim(field->text);
    enum err err = ERR_OK;
    char mark;

    if (field->type == FIELD_STRING && slot->form < DRAFT_BARE && slot->spills == 0) {
        slot->is_read = slot->is_stated || draft->ours || !is_reading(draft, slot, text);
        if (slot->is_read)
            return ERR_OK;
    }
    mark = mark_of(draft, text, slot);
    if (mark == 0)
        return err_set(ERR_INVALID,
                       "\"%s\" may have a decimal or a thousands separator: use --decimal comma or "
                       "--decimal point",
                       quote(text).text);
    if (field->type == FIELD_STRING)
        slot->is_read = (slot->spills > 0 || cell_is_large(text, mark)) &&
                        own_type(text, slot->form, mark) == FIELD_STRING;
    else if (field->type == FIELD_BOOL && !slot->is_stated && cell_look(text) >= CELL_WHOLE)
        slot->is_read = false; /* It may be a reading that happens to be 0 or 1. */
    else
        slot->is_read = cell_read_of(slot->plain, text, field->type, mark, &field->bits);
    if (slot->is_read && !slot->is_stated && field_type_is_number(field->type))
        err = check_number(draft, at, text, mark);
    return err != ERR_OK || slot->is_read ? err
                                          : spill(draft, at, own_type(text, slot->form, mark));
}

/* If a field's type at the site is not known yet, get the types from the sink, and cache them. A
 * type that the file states is kept. */
static enum err settle_types(struct draft *draft)
{
    enum field_type stated[LINE_FIELDS_MAX];
    struct line_field *fields = draft->row.fields;
    uint32_t count = draft->row.field_count;
    bool open = false;
    enum err err;

    for (uint32_t i = 0; i < count; i++) {
        open |= !draft->slots[i].is_stated && draft->slots[i].column->type == 0;
        stated[i] = fields[i].type;
    }
    if (!open)
        return ERR_OK;
    err = draft->sink->types(draft->sink->ctx, &draft->row, draft->any_bytes);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (draft->slots[i].is_stated || draft->slots[i].is_read)
            fields[i].type = stated[i];
        else
            draft->slots[i].column->type = fields[i].type;
    }
    return err;
}

/* Read the values whose types the file states. They then have to fit their fields like those of a
 * typed row. An invalid one stays as it is, and is reported with the others. */
static enum err read_stated(struct draft *draft)
{
    for (uint32_t i = 0; i < draft->row.field_count; i++) {
        struct line_field *field = &draft->row.fields[i];
        struct draft_slot *slot = &draft->slots[i];
        enum err err = slot->is_stated ? read_value(draft, i) : ERR_OK;

        if (err != ERR_OK && err != ERR_INVALID)
            return err;
        if (!slot->is_stated || !slot->is_read)
            continue;
        *slot =
            (struct draft_slot){slot->column, .form = DRAFT_TYPED, .own_type = (uint8_t)field->type,
                                .is_read = slot->column->type == field->type};
        field->type = known_type(slot->column);
    }
    return ERR_OK;
}

/* Convert all values, and take those out of the row that cannot be stored. */
static enum err read_values(struct draft *draft)
{
    struct line *row = &draft->row;

    for (bool again = true; again;) {
        enum err err = settle_types(draft);

        again = false;
        for (uint32_t i = 0; i < row->field_count && err == ERR_OK;) {
            err = draft->slots[i].is_read               ? ERR_OK
                  : draft->slots[i].form == DRAFT_TYPED ? fit_typed(draft, i)
                                                        : read_value(draft, i);
            if (err != ERR_INVALID) {
                again |= !draft->slots[i++].is_read;
                continue;
            }
            (void)err_wrap(err, "column \"%s\"", quote(row->fields[i].name).text);
            draft_lose(draft);
            drop_field(draft, i);
            err = ERR_OK;
        }
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* ---- Ending -------------------------------------------------------------------------------- */

static void count_row(struct draft *draft, struct repeats_result repeat)
{
    struct intake_summary *summary = &draft->summary;
    const struct line *row = &draft->row;

    if (summary->rows == 0 || row->time_ns < summary->first_ns)
        summary->first_ns = row->time_ns;
    if (summary->rows == 0 || row->time_ns > summary->last_ns)
        summary->last_ns = row->time_ns;
    summary->rows++;
    summary->replaced += repeat.changed > 0;
    summary->duplicates += repeat.same == row->field_count;
    summary->repeated_values += repeat.changed + repeat.same;
    for (uint32_t i = 0; i < row->field_count; i++) {
        draft->slots[i].column->shown = row->fields[i].type;
        draft->slots[i].column->values++;
    }
}

static enum err store(struct draft *draft)
{
    struct repeats_result repeat;
    enum err err = read_stated(draft);

    if (err == ERR_OK)
        err = read_values(draft);
    if (err != ERR_OK || draft->row.field_count == 0)
        return err;
    err = draft_repeat_check(draft, &repeat);
    if (err == ERR_OK)
        err = draft->sink->row(draft->sink->ctx, &draft->row, draft->any_bytes);
    if (err == ERR_OK)
        count_row(draft, repeat);
    return err;
}

static enum err end_piece(struct draft *draft)
{
    struct repeats_result repeat;
    enum err err = ERR_OK;

    if (draft->row.field_count > 0 && !draft_repeat_begin(draft))
        draft->summary.is_partial |= !draft->surveying;
    if (draft->row.field_count > 0 && !draft->surveying)
        err = store(draft);
    else if (draft->row.field_count > 0 && !draft->options->keeps_last)
        err = draft_repeat_check(draft, &repeat);
    draft->row.field_count = 0;
    draft->piece++;
    draft->text_size = 0;
    return err == ERR_OK ? known_reserve(&draft->known) : err;
}

enum err draft_end(struct draft *draft)
{
    struct deferred_field field;
    enum err err;

    draft->names.has_rows = true;
    if (draft->only_counts)
        return ERR_OK;
    if (draft->row.field_count == 0 && draft->ours)
        return err_set(ERR_INVALID, "the row has no field values");
    err = draft_time_resolve(draft);
    if (err == ERR_OK && draft->row.field_count == 0)
        draft_note(draft, DRAFT_EMPTY, "rows without field values are skipped");
    for (size_t at = 0; at < draft->rest.size && err == ERR_OK; at += sizeof field) {
        memcpy(&field, draft->rest.data + at, sizeof field);
        if (is_full(draft))
            err = end_piece(draft);
        if (err == ERR_OK)
            err = draft_field(draft, field.name, field.value);
    }
    bytes_clear(&draft->rest);
    return err == ERR_OK ? end_piece(draft) : err;
}

/* ---- Typed rows ---------------------------------------------------------------------------- */

static enum err add_typed(struct draft *draft, const struct line_field *field)
{
    struct known_column *column;
    enum err err = known_find(&draft->known, draft->row.table, field->name, &column);
    uint32_t at = 0;

    if (err != ERR_OK)
        return err;
    count_value(draft, column, (struct draft_value){.type = field->type});
    if (draft->only_counts)
        return ERR_OK;
    if (column->piece != draft->piece)
        at = draft->row.field_count++;
    while (column->piece == draft->piece && draft->slots[at].column != column)
        at++;
    if (column->piece == draft->piece && !draft->may_replace && !draft->options->replaces &&
        (field->type == FIELD_STRING ? !slice_equal(draft->row.fields[at].text, field->text)
                                     : draft->row.fields[at].bits != field->bits)) {
        (void)err_set(ERR_INVALID, "the row has \"%s\" twice, so its first value is not stored",
                      quote(field->name).text);
        draft_lose(draft);
    }
    column->piece = draft->piece;
    draft->row.fields[at] = (struct line_field){
        .name = field->name,
        .type = known_type(column),
        .bits = field->bits,
        .text = field->type == FIELD_STRING ? field->text : (struct slice){"", 0}};
    draft->slots[at] =
        (struct draft_slot){column, .form = DRAFT_TYPED, .own_type = (uint8_t)field->type,
                            .is_read = column->type == field->type};
    return ERR_OK;
}

enum err draft_typed_row(struct draft *draft, const struct intake_typed *typed)
{
    const struct line *row = typed->row;
    uint64_t rows = draft->summary.rows;
    enum err err = ERR_OK;

    draft->continues = typed->continues && draft->can_continue;
    if (!draft->continues) {
        err = draft_begin(draft, row->table, false);
        draft->keeps_own_tags = typed->keeps_own_tags;
        for (uint32_t i = 0; i < row->tag_count && err == ERR_OK && !draft->only_counts; i++)
            err = draft_tag(draft, row->tags[i].name, row->tags[i].value);
    }
    draft->states_tags = true;
    draft->may_replace = typed->may_replace;
    draft->any_bytes = typed->any_bytes;
    draft->row.has_time = row->has_time;
    draft->row.time_ns = row->time_ns;
    if (row->has_time)
        draft_expect(draft, row->time_ns, row->time_ns);
    for (uint32_t i = 0; i < row->field_count && err == ERR_OK; i++)
        err = add_typed(draft, &row->fields[i]);
    if (err == ERR_OK)
        err = end_piece(draft);
    draft->can_continue = err == ERR_OK && (draft->surveying || draft->summary.rows > rows);
    return err;
}
