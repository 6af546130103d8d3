#include "client/cli/read/json_row.h"

#include "storage/text/epoch.h"
#include "storage/text/quote.h"

#define WORD(text) ((struct slice){text, sizeof(text) - 1})

void json_row_fini(struct json_row *rows)
{
    bytes_fini(&rows->buffer);
    bytes_fini(&rows->database);
}

/* ---- Members ------------------------------------------------------------------------------- */

static enum err list_members(struct json_row *rows)
{
    struct slice name;
    bool first = true;
    enum err err;

    rows->count = 0;
    while ((err = json_text_member(&rows->json, &first, &name)) == ERR_OK) {
        if (rows->count == JSON_ROW_MEMBERS_MAX)
            return err_set(ERR_LIMIT, "more than %d members", JSON_ROW_MEMBERS_MAX);
        rows->members[rows->count++] = (struct json_row_member){name, rows->json.at, false};
        err = json_text_skip(&rows->json);
        if (err != ERR_OK)
            return err;
    }
    return err == ERR_END ? ERR_OK : err;
}

/* Go to the last member of this name, if its value begins with `opening`, or with anything if that
 * is 0. */
static struct json_row_member *go_to(struct json_row *rows, struct slice name, char opening)
{
    for (uint32_t i = rows->count; i-- > 0;) {
        struct json_row_member *member = &rows->members[i];

        if (slice_equal(member->name, name) && (opening == 0 || *member->value == opening)) {
            rows->json.at = member->value;
            return member;
        }
    }
    return NULL;
}

/* Read a member that is a string, if it is there and *text is still empty. */
static enum err take_string(struct json_row *rows, struct slice name, struct slice *text)
{
    struct json_row_member *member = text->size == 0 ? go_to(rows, name, '"') : NULL;

    if (member == NULL)
        return ERR_OK;
    member->used = true;
    return json_text_scalar(&rows->json, text);
}

static enum err take_time(struct json_row *rows, struct draft *draft)
{
    struct json_row_member *found = NULL;
    struct slice text;
    unsigned best = 1;
    enum err err;

    if (draft->options->time == NULL)
        found = go_to(rows, WORD("time"), 0);
    for (uint32_t i = found == NULL ? 0 : rows->count; i < rows->count; i++) {
        unsigned rank = draft_time_rank(draft, rows->members[i].name);

        if (rank >= best) {
            best = rank;
            found = &rows->members[i];
        }
    }
    if (found == NULL)
        return err_set(ERR_INVALID,
                       "the row has no \"%s\": specify the timestamp member with --time",
                       draft->options->time ? draft->options->time : "time");
    found->used = true;
    draft_time_title(draft, found->name);
    rows->json.at = found->value;
    err = json_text_scalar(&rows->json, &text);
    return err == ERR_OK ? draft_time(draft, text) : err;
}

/* ---- Values -------------------------------------------------------------------------------- */

/* Read {"unsigned":7} or {"float":"nan"}. */
static enum err read_wrapped(struct json_text *json, struct draft_value *value)
{
    struct slice name;
    bool first = true;

    if (json_text_member(json, &first, &name) == ERR_OK && cell_among(name, "float unsigned ")) {
        value->type = cell_among(name, "float ") ? FIELD_FLOAT : FIELD_UINT;
        if (json_text_scalar(json, &value->text) == ERR_OK &&
            json_text_member(json, &first, &name) == ERR_END)
            return ERR_OK;
    }
    return err_set(ERR_INVALID, "expected a number, a string or a boolean, {\"unsigned\":...} or "
                                "{\"float\":\"...\"}; other objects and arrays are not stored");
}

/* Returns ERR_END for null. With `integers`, a number without a point is an integer. */
static enum err read_value(struct json_text *json, struct slice name, bool integers,
                           struct draft_value *value)
{
    char c = json_text_peek(json);
    enum err err;

    *value = (struct draft_value){.form = c == '"' ? DRAFT_QUOTED : DRAFT_BARE};
    err = c == '{' || c == '[' ? read_wrapped(json, value) : json_text_scalar(json, &value->text);
    if (err == ERR_OK && c != '"' && c != '{') {
        enum cell_look look = cell_look(value->text);

        if (slice_equal(value->text, WORD("null")))
            return ERR_END;
        if (look == CELL_TEXT || look == CELL_MISSING || look == CELL_COMMA)
            err = err_set(ERR_INVALID, "JSON: %s needs double quotes", quote(value->text).text);
        if (look == CELL_WHOLE && integers)
            value->form = DRAFT_INTEGER;
    }
    return err == ERR_OK ? ERR_OK : err_wrap(err, "\"%s\"", quote(name).text);
}

/* Add the members of an object, as tags or as fields. */
static enum err add_members(struct json_text *json, struct draft *draft, bool tags)
{
    struct slice name;
    bool first = true;
    enum err err;

    while ((err = json_text_member(json, &first, &name)) == ERR_OK) {
        struct draft_value value;

        err = read_value(json, name, draft->ours, &value);
        if (err == ERR_OK)
            err = tags ? draft_tag(draft, name, value.text) : draft_field(draft, name, value);
        if (err != ERR_OK && err != ERR_END)
            return err;
    }
    return err == ERR_END ? ERR_OK : err;
}

/* ---- Nested -------------------------------------------------------------------------------- */

/* Refuse rows of a second database: importing them would mix both into one. */
static enum err check_database(struct json_row *rows)
{
    struct slice name = {"", 0}, first = {(const char *)rows->database.data, rows->database.size};
    enum err err = take_string(rows, WORD("database"), &name);

    if (err != ERR_OK || name.size == 0 || slice_equal(name, first))
        return err;
    if (first.size > 0)
        return err_set(ERR_INVALID,
                       "the row belongs to database \"%s\", but earlier rows belong to \"%s\": "
                       "import one database at a time",
                       quote(name).text, quote(first).text);
    if (name.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "invalid database name of %zu bytes", name.size);
    bytes_put(&rows->database, name.data, name.size);
    return rows->database.failed ? err_set(ERR_NO_MEMORY, "a name") : ERR_OK;
}

static enum err read_nested(struct json_row *rows, struct draft *draft)
{
    struct slice encoding = {"", 0}, table = {"", 0};
    enum err err = take_string(rows, WORD("encoding"), &encoding);
    bool ours;

    rows->json.as_bytes = slice_equal(encoding, WORD("bytes"));
    if (err == ERR_OK)
        err = take_string(rows, WORD("table"), &table);
    ours = table.size > 0;
    if (err == ERR_OK)
        err = take_string(rows, WORD("measurement"), &table);
    if (err == ERR_OK)
        err = take_string(rows, WORD("name"), &table);
    if (err == ERR_OK)
        err = draft_begin(draft, table, ours);
    draft->any_bytes |= rows->json.as_bytes;
    if (err == ERR_OK)
        err = take_time(rows, draft);
    if (err == ERR_OK && go_to(rows, WORD("tags"), 0) && *rows->json.at != 'n')
        err = add_members(&rows->json, draft, true);
    if (err == ERR_OK && go_to(rows, WORD("fields"), '{'))
        err = add_members(&rows->json, draft, false);
    if (err == ERR_OK)
        err = check_database(rows);
    return err == ERR_OK ? draft_end(draft) : err;
}

/* ---- Flat ---------------------------------------------------------------------------------- */

/* Whether another member is "NAME::tag", which leaves the field for this one. */
static bool has_tag_of_name(const struct json_row *rows, struct slice name)
{
    for (uint32_t i = 0; i < rows->count; i++) {
        struct slice other = rows->members[i].name;

        if (other.size > name.size && draft_take_kind(&other) == 't' && slice_equal(other, name))
            return true;
    }
    return false;
}

static enum err read_flat(struct json_row *rows, struct draft *draft)
{
    struct slice table = {"", 0};
    bool marked = false; /* A tag has come with "::tag". Tags are printed before fields. */
    enum err err = draft->options->table ? ERR_OK : take_string(rows, WORD("measurement"), &table);

    if (err == ERR_OK)
        err = draft_begin(draft, table, false);
    if (err != ERR_OK && go_to(rows, WORD("table"), '"'))
        return err_set(ERR_INVALID, "the row has no \"fields\"; flat objects need --table");
    if (err == ERR_OK)
        err = take_time(rows, draft);
    for (uint32_t i = 0; i < rows->count && err == ERR_OK; i++) {
        struct slice name = rows->members[i].name;
        char kind = draft_take_kind(&name);
        struct draft_value value;

        rows->json.at = rows->members[i].value;
        err = rows->members[i].used ? ERR_END : read_value(&rows->json, name, false, &value);
        marked |= kind == 't';
        if (err != ERR_OK)
            err = err == ERR_END ? ERR_OK : err;
        else if (kind == 't')
            err = draft_tag(draft, name, value.text);
        else if (kind == 'f' || (marked && has_tag_of_name(rows, name)))
            err = draft_field(draft, name, value);
        else
            err = draft_column(draft, name, value);
    }
    return err == ERR_OK ? draft_end(draft) : err;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err begin_series(struct json_text *json, struct draft *draft)
{
    struct tag labels[TAG_COUNT_MAX];
    struct slice table = {"", 0};
    struct tag label;
    size_t count = 0;
    bool first = true;
    enum err err;

    while ((err = json_text_member(json, &first, &label.name)) == ERR_OK &&
           (err = json_text_scalar(json, &label.value)) == ERR_OK) {
        if (json->at[-1] != '"' && slice_equal(label.value, WORD("null")))
            continue;
        if (slice_equal(label.name, WORD("__name__")))
            table = label.value;
        else if (count == TAG_COUNT_MAX)
            return err_set(ERR_LIMIT, "more than %d tags", TAG_COUNT_MAX);
        else
            labels[count++] = label;
    }
    if (err == ERR_END)
        err = draft_begin(draft, table, false);
    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = draft_tag(draft, labels[i].name, labels[i].value);
    return err;
}

static enum err count_items(struct json_text json, size_t *ret_count)
{
    struct slice text;
    bool first = true;
    enum err err;

    for (*ret_count = 0; (err = json_text_item(&json, &first, &text)) == ERR_OK;)
        ++*ret_count;
    return err == ERR_END ? ERR_OK : err;
}

static enum err add_sample(struct draft *draft, struct slice time, struct slice value)
{
    int64_t unit_ns = draft->options->unit_ns != 0 ? draft->options->unit_ns : 1000000;
    char doubt[EPOCH_DOUBT_SIZE];
    enum err err = epoch_read(time, unit_ns, &draft->row.time_ns);

    if (err == ERR_NOT_FOUND)
        err = err_set(ERR_INVALID, "expected milliseconds since 1970");
    if (err != ERR_OK)
        return err_wrap(err, "invalid timestamp \"%s\"", quote(time).text);
    if (epoch_doubt(draft->row.time_ns, unit_ns, doubt))
        draft_note(draft, DRAFT_PRECISION, "%s", doubt);
    if (!slice_equal(value, WORD("null")))
        err =
            draft_field(draft, WORD("value"), (struct draft_value){value, DRAFT_BARE, FIELD_FLOAT});
    return err == ERR_OK ? draft_end(draft) : err;
}

static enum err read_series(struct json_row *rows, struct draft *draft)
{
    enum err err = begin_series(&rows->json, draft);
    struct json_text times = rows->json, values = rows->json;
    size_t time_count = 0, value_count = 0;
    bool first_time = true, first_value = true;

    if (err != ERR_OK || draft->surveying)
        return err;
    times.at = go_to(rows, WORD("timestamps"), '[') ? rows->json.at : NULL;
    values.at = go_to(rows, WORD("values"), '[') ? rows->json.at : NULL;
    if (times.at == NULL || values.at == NULL)
        return err_set(ERR_INVALID, "a \"metric\" needs the arrays \"values\" and \"timestamps\"");
    err = count_items(times, &time_count);
    if (err == ERR_OK)
        err = count_items(values, &value_count);
    if (err == ERR_OK && time_count != value_count)
        err = err_set(ERR_INVALID, "it has %zu values and %zu timestamps", value_count, time_count);
    for (size_t i = 0; i < time_count && err == ERR_OK; i++) {
        struct slice time, value;

        err = json_text_item(&times, &first_time, &time);
        values.scratch = times.scratch;
        if (err == ERR_OK)
            err = json_text_item(&values, &first_value, &value);
        if (err == ERR_OK)
            err = draft_blame(draft, add_sample(draft, time, value));
    }
    return err;
}

/* ---- All ----------------------------------------------------------------------------------- */

enum err json_row_read(struct json_row *rows, struct draft *draft, struct slice record)
{
    char c = record.data[0];
    enum err err;

    if (c != '\0' && strchr(" \t\r\n,[]", c) != NULL) {
        rows->arrays += c == '[';
        rows->arrays -= c == ']' && rows->arrays > 0;
        return ERR_OK;
    }
    if (c != '{') {
        rows->arrays = 0; /* Their ends may be in what is left out. */
        return err_set(ERR_INVALID, "JSON: expected an object, not \"%s\"%s", quote(record).text,
                       c == '/' || c == '#' ? ": JSON has no comments" : "");
    }
    /* No string is read more than twice: --time may name a member that has another use. */
    bytes_clear(&rows->buffer);
    rows->json =
        (struct json_text){record.data, record.data, record.data + record.size,
                           (char *)bytes_add(&rows->buffer, 2 * record.size), .as_bytes = false};
    if (rows->json.scratch == NULL)
        return err_set(ERR_NO_MEMORY, "a record of %zu bytes", record.size);
    err = list_members(rows);
    if (err != ERR_OK)
        return err;
    if (go_to(rows, WORD("fields"), '{'))
        return read_nested(rows, draft);
    return go_to(rows, WORD("metric"), '{') ? read_series(rows, draft) : read_flat(rows, draft);
}
