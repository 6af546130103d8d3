#include "client/cli/read/json_row.h"

#include <stdlib.h>

#include "storage/text/epoch.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

#define WORD(text) ((struct slice){text, sizeof(text) - 1})

/* Lists are sought this deep. What surrounds them is read again for each row, so it is limited. */
enum { LIST_DEPTH_MAX = 4, AROUND_SIZE_MAX = 64 << 10 };

/* The rule detects no shapes and no times, so every scalar becomes a field. */
#define DECODER_RULE "- {topic: t, table: t, format: json, flatten: true, time: arrival}"
#define DECODER_ROOT "v"

void json_row_fini(struct json_row *rows)
{
    bytes_fini(&rows->buffer);
    bytes_fini(&rows->database);
    bytes_fini(&rows->time_name);
    bytes_fini(&rows->nested);
    if (rows->decoder != NULL)
        payload_free(rows->decoder);
    if (rows->rules != NULL)
        payload_rules_free(rows->rules);
    free(rows->decoded);
}

void json_row_rewind(struct json_row *rows, bool is_new)
{
    rows->arrays = 0;
    rows->has_time_name = false;
    rows->has_named_time &= !is_new;
}

/* ---- Members ------------------------------------------------------------------------------- */

/* Append the members of the object that comes next. */
static enum err list_members(struct json_row *rows)
{
    struct slice name;
    bool first = true;
    enum err err;

    while ((err = json_text_member(&rows->json, &first, &name)) == ERR_OK) {
        const char *value = rows->json.at;

        if (rows->count == JSON_ROW_MEMBERS_MAX)
            return err_set(ERR_LIMIT, "more than %d members", JSON_ROW_MEMBERS_MAX);
        err = json_text_skip(&rows->json);
        if (err != ERR_OK)
            return err;
        rows->members[rows->count++] = (struct json_row_member){
            .name = name, .value = value, .text = {value, (size_t)(rows->json.at - value)}};
    }
    return err == ERR_END ? ERR_OK : err;
}

static bool is_container(const struct json_row_member *member)
{
    return member->value != NULL && (*member->value == '{' || *member->value == '[');
}

static bool is_omitted(struct draft *draft, struct slice name)
{
    for (size_t i = 0; i < draft->options->omitted_count; i++) {
        if (draft_is_named(name, draft->options->omitted[i])) {
            draft_omit(draft, name);
            return true;
        }
    }
    return false;
}

/* Go to the last member of this name, if its value begins with `opening`, or with anything if that
 * is 0. */
static struct json_row_member *go_to(struct json_row *rows, struct slice name, char opening)
{
    for (uint32_t i = rows->count; i-- > 0;) {
        struct json_row_member *member = &rows->members[i];

        if (member->value != NULL && slice_equal(member->name, name) &&
            (opening == 0 || *member->value == opening)) {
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

/* ---- The time ------------------------------------------------------------------------------ */

static struct json_row_member *find_named_time(struct json_row *rows, const struct draft *draft,
                                               uint32_t first)
{
    struct json_row_member *found = NULL;
    unsigned best = 1;

    for (uint32_t i = rows->count; draft->options->time == NULL && i-- > first;)
        if (slice_equal(rows->members[i].name, WORD("time")) && !is_container(&rows->members[i]))
            return &rows->members[i];
    for (uint32_t i = first; i < rows->count; i++) {
        unsigned rank = draft_time_rank(draft, rows->members[i].name);

        if (rank >= best && !is_container(&rows->members[i])) {
            best = rank;
            found = &rows->members[i];
        }
    }
    return found;
}

/* The first member from `first` on whose value is of the best kind, and at least of `least`. */
static struct json_row_member *guess_time(struct json_row *rows, const struct draft *draft,
                                          uint32_t first, enum draft_time_kind least)
{
    struct json_row_member *found = NULL;

    for (uint32_t i = first; i < rows->count && draft->options->time == NULL; i++) {
        struct json_row_member *member = &rows->members[i];
        struct slice text = member->text;
        enum draft_time_kind kind;

        if (member->used || is_container(member))
            continue;
        if (member->value != NULL && *member->value == '"')
            text = (struct slice){text.data + 1, text.size - 2};
        kind = draft_time_kind(draft, text);
        if (kind >= least) {
            least = kind + 1;
            found = member;
        }
    }
    return found;
}

/* The members from `first` on are the row's own. One guess holds for the whole text. */
static struct json_row_member *find_time(struct json_row *rows, const struct draft *draft,
                                         uint32_t first)
{
    struct json_row_member *found = find_named_time(rows, draft, first);

    rows->has_named_time |= found != NULL;
    if (rows->has_named_time)
        return found;
    if (!rows->has_time_name)
        return guess_time(rows, draft, first, DRAFT_TIME_UNIX);
    for (uint32_t i = first; i < rows->count; i++)
        if (slice_equal(rows->members[i].name, bytes_text(&rows->time_name)))
            found = &rows->members[i];
    return found;
}

static enum err take_time(struct json_row *rows, struct draft *draft, uint32_t first)
{
    struct json_row_member *found = find_time(rows, draft, first);
    struct slice text;
    enum err err;

    if (found == NULL)
        return err_set(ERR_INVALID,
                       "the row has no \"%s\": specify the timestamp member with --time",
                       draft->options->time ? draft->options->time : "time");
    found->used = true;
    if (!rows->has_time_name || !slice_equal(found->name, bytes_text(&rows->time_name))) {
        bytes_clear(&rows->time_name);
        bytes_put(&rows->time_name, found->name.data, found->name.size);
        rows->has_time_name = true;
        draft_time_title(draft, WORD(""), found->name);
    }
    if (found->value == NULL)
        return draft_time(draft, found->text);
    rows->json.at = found->value;
    err = json_text_scalar(&rows->json, &text);
    return err == ERR_OK ? draft_time(draft, text) : err;
}

/* ---- Values -------------------------------------------------------------------------------- */

/* Read {"unsigned":7} or {"float":"nan"}. Returns ERR_NOT_FOUND for another object or an array. */
static enum err read_wrapped(struct json_text *json, struct draft_value *value)
{
    struct json_text copy = *json;
    struct slice name;
    bool first = true;

    if (json_text_peek(&copy) != '{' || json_text_member(&copy, &first, &name) != ERR_OK ||
        !cell_among(name, "float unsigned "))
        return ERR_NOT_FOUND;
    value->type = cell_among(name, "float ") ? FIELD_FLOAT : FIELD_UINT;
    if (json_text_scalar(&copy, &value->text) != ERR_OK ||
        json_text_member(&copy, &first, &name) != ERR_END)
        return ERR_NOT_FOUND;
    *json = copy;
    return ERR_OK;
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
    if (err == ERR_NOT_FOUND)
        return err_set(ERR_NOT_FOUND, "\"%s\": expected a number, a string or a boolean",
                       quote(name).text);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "\"%s\"", quote(name).text);
}

/* ---- Flattening ---------------------------------------------------------------------------- */

/* Add a member to those for the decoder. */
static void put_nested(struct json_row *rows, struct slice name, struct slice text)
{
    bytes_put_text(&rows->nested, rows->nested.size == 0 ? "{\"" DECODER_ROOT "\":{" : ",");
    quoted_text_json(&rows->nested, name);
    bytes_put_u8(&rows->nested, ':');
    bytes_put(&rows->nested, text.data, text.size);
}

static enum err open_decoder(struct json_row *rows)
{
    if (rows->decoder == NULL)
        rows->decoder = payload_new();
    if (rows->decoded == NULL)
        rows->decoded = malloc(sizeof *rows->decoded);
    if (rows->decoder == NULL || rows->decoded == NULL || rows->nested.failed)
        return err_set(ERR_NO_MEMORY, "the nested values of a row");
    return rows->rules != NULL ? ERR_OK
                               : payload_rules_read("import", WORD(DECODER_RULE), "", &rows->rules);
}

static enum err append_decoded(struct json_row *rows)
{
    for (uint32_t i = 0; i < rows->decoded->field_count; i++) {
        const struct line_field *field = &rows->decoded->fields[i];
        size_t root = field->name.size > sizeof DECODER_ROOT ? sizeof DECODER_ROOT : 0;

        if (rows->count == JSON_ROW_MEMBERS_MAX)
            return err_set(ERR_LIMIT, "more than %d values", JSON_ROW_MEMBERS_MAX);
        rows->members[rows->count++] =
            (struct json_row_member){.name = {field->name.data + root, field->name.size - root},
                                     .text = field->text,
                                     .is_string = field->type == FIELD_STRING};
    }
    return ERR_OK;
}

/* Append the scalars of what put_nested() was given to the members. */
static enum err flatten(struct json_row *rows, struct draft *draft)
{
    struct payload_message message = {.topic = WORD("t"), .client = WORD("")};
    struct payload_result result;
    enum err err;

    if (rows->nested.size == 0 && !rows->nested.failed)
        return ERR_OK;
    bytes_put_text(&rows->nested, "}}");
    message.bytes = bytes_text(&rows->nested);
    err = open_decoder(rows);
    if (err == ERR_OK)
        err = payload_decode(rows->decoder, rows->rules, &message, &result);
    if (err != ERR_OK)
        return err;
    if (result.verdict == PAYLOAD_REJECTED || result.left_out > 0) {
        (void)err_set(ERR_INVALID, "nested values: %s",
                      result.verdict == PAYLOAD_REJECTED ? result.reason : result.left_out_reason);
        draft_lose(draft);
    }
    for (uint32_t i = 0; i < result.row_count && err == ERR_OK; i++) {
        payload_row(rows->decoder, i, 0, rows->decoded);
        err = append_decoded(rows);
    }
    return err;
}

static struct draft_value decoded_value(const struct json_row_member *member)
{
    return (struct draft_value){member->text, member->is_string ? DRAFT_QUOTED : DRAFT_BARE, 0};
}

/* Add the members of an object, as tags or as fields. */
static enum err add_members(struct json_row *rows, struct draft *draft, bool tags)
{
    struct json_text *json = &rows->json;
    uint32_t count = rows->count;
    struct slice name;
    bool first = true;
    enum err err;

    bytes_clear(&rows->nested);
    while ((err = json_text_member(json, &first, &name)) == ERR_OK) {
        const char *start = json->at;
        struct draft_value value;

        if (is_omitted(draft, name)) {
            err = json_text_skip(json);
        } else if ((err = read_value(json, name, draft->ours, &value)) == ERR_OK) {
            err = tags ? draft_tag(draft, name, value.text) : draft_field(draft, name, value);
        } else if (err == ERR_NOT_FOUND) {
            err = tags ? ERR_INVALID : json_text_skip(json);
            put_nested(rows, name, (struct slice){start, (size_t)(json->at - start)});
        }
        if (err != ERR_OK && err != ERR_END)
            return err;
    }
    if (err == ERR_END)
        err = flatten(rows, draft);
    for (uint32_t i = count; i < rows->count && err == ERR_OK; i++)
        if (!is_omitted(draft, rows->members[i].name))
            err = draft_field(draft, rows->members[i].name, decoded_value(&rows->members[i]));
    return err;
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
    draft->may_replace |= ours; /* Overlapping exports are how overwrites travel as files. */
    if (err == ERR_OK)
        err = take_time(rows, draft, 0);
    if (err == ERR_OK && go_to(rows, WORD("tags"), 0) && *rows->json.at != 'n')
        err = add_members(rows, draft, true);
    if (err == ERR_OK && go_to(rows, WORD("fields"), '{'))
        err = add_members(rows, draft, false);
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

static enum err flatten_members(struct json_row *rows, struct draft *draft)
{
    bytes_clear(&rows->nested);
    for (uint32_t i = 0; i < rows->count; i++) {
        struct json_row_member *member = &rows->members[i];
        struct json_text json = rows->json;
        struct draft_value value;

        if (member->used || !is_container(member))
            continue;
        json.at = member->value;
        if (!is_omitted(draft, member->name) && read_wrapped(&json, &value) != ERR_OK)
            put_nested(rows, member->name, member->text);
    }
    return flatten(rows, draft);
}

/* `marked` is set once a tag has come with "::tag". Tags are printed before fields. */
static enum err add_member(struct json_row *rows, struct draft *draft,
                           const struct json_row_member *member, bool *marked)
{
    struct draft_value value = decoded_value(member);
    struct slice name = member->name;
    char kind = draft_take_kind(&name);
    enum err err = ERR_OK;

    if (member->used || is_omitted(draft, name))
        return ERR_OK;
    *marked |= kind == 't';
    if (member->value != NULL) {
        rows->json.at = member->value;
        err = read_value(&rows->json, name, false, &value);
    }
    if (err != ERR_OK)
        return err == ERR_END || err == ERR_NOT_FOUND ? ERR_OK : err;
    if (kind == 't')
        return draft_tag(draft, name, value.text);
    if (kind == 'f' || (*marked && has_tag_of_name(rows, name)))
        return draft_field(draft, name, value);
    return draft_column(draft, name, value);
}

/* The members before `first` surround the list that has the row. */
static enum err read_flat(struct json_row *rows, struct draft *draft, uint32_t first)
{
    struct slice table = {"", 0};
    bool marked = false;
    enum err err = draft->options->table ? ERR_OK : take_string(rows, WORD("measurement"), &table);

    if (err == ERR_OK)
        err = draft_begin(draft, table, false);
    if (err == ERR_INVALID && go_to(rows, WORD("table"), '"'))
        return err_set(ERR_INVALID, "the row has no \"fields\"; flat objects need --table");
    if (err == ERR_OK)
        err = flatten_members(rows, draft);
    if (err == ERR_OK)
        err = take_time(rows, draft, first);
    for (uint32_t i = 0; i < rows->count && err == ERR_OK; i++)
        err = add_member(rows, draft, &rows->members[i], &marked);
    return err == ERR_OK ? draft_end(draft) : err;
}

/* ---- Lists --------------------------------------------------------------------------------- */

/* Whether a member is a list whose first object has a time, or an object with such a list. */
static bool has_list(struct json_row *rows, const struct draft *draft, uint32_t at, unsigned depth)
{
    const struct json_row_member *member = &rows->members[at];
    char *scratch = rows->json.scratch;
    uint32_t count = rows->count;
    bool is_array = *member->value == '[', first = true, found = false;

    if (!is_container(member) || depth == LIST_DEPTH_MAX ||
        memchr(member->text.data, '[', member->text.size) == NULL)
        return false;
    rows->json.at = member->value;
    if ((!is_array || json_text_element(&rows->json, &first) == ERR_OK) &&
        json_text_peek(&rows->json) == '{' && list_members(rows) == ERR_OK) {
        found = is_array && (find_named_time(rows, draft, count) != NULL ||
                             guess_time(rows, draft, count, DRAFT_TIME_DATE) != NULL);
        for (uint32_t i = count; i < rows->count && !found; i++)
            found = has_list(rows, draft, i, depth + 1);
    }
    rows->count = count;
    rows->json.scratch = scratch;
    return found;
}

static enum err read_object(struct json_row *rows, struct draft *draft, uint32_t first,
                            unsigned depth);

/* Read the object that comes next, with the present members around it. */
static enum err enter(struct json_row *rows, struct draft *draft, unsigned depth)
{
    char *scratch = rows->json.scratch;
    uint32_t count = rows->count;
    enum err err = list_members(rows);

    if (err == ERR_OK)
        err = read_object(rows, draft, count, depth + 1);
    rows->count = count;
    rows->json.scratch = scratch;
    return draft_blame(draft, err);
}

static enum err read_list(struct json_row *rows, struct draft *draft, const char *start,
                          unsigned depth)
{
    struct json_text list = rows->json;
    bool first = true;
    enum err err;

    rows->json.at = list.at = start;
    if (*start == '{')
        return enter(rows, draft, depth);
    while ((err = json_text_element(&list, &first)) == ERR_OK) {
        rows->json.at = list.at;
        err = json_text_skip(&list);
        if (err == ERR_OK)
            err = enter(rows, draft, depth);
        if (err != ERR_OK)
            return err;
    }
    return err == ERR_END ? ERR_OK : err;
}

/* Read an object whose own members begin at `first`: its lists, or else its one row. */
static enum err read_object(struct json_row *rows, struct draft *draft, uint32_t first,
                            unsigned depth)
{
    bool has_lists = false;
    size_t around = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < rows->count; i++) {
        struct json_row_member *member = &rows->members[i];

        if (i >= first && is_container(member) && !is_omitted(draft, member->name))
            has_lists |= member->used = member->is_list = has_list(rows, draft, i, depth);
        if (!member->used && !is_omitted(draft, member->name))
            around += member->name.size + member->text.size;
    }
    if (!has_lists)
        return read_flat(rows, draft, first);
    if (around > AROUND_SIZE_MAX)
        return err_set(ERR_LIMIT,
                       "each row of a list gets the members around it, which have more than %d "
                       "KiB: leave some out with --omit",
                       AROUND_SIZE_MAX >> 10);
    for (uint32_t i = first; i < rows->count && err == ERR_OK; i++)
        if (rows->members[i].is_list)
            err = read_list(rows, draft, rows->members[i].value, depth);
    return err;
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
        else if (is_omitted(draft, label.name))
            continue;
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
    draft_time_report(draft, unit_ns);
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
    rows->has_time_name = false;
    draft_time_title(draft, WORD(""), WORD("timestamps"));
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
    /* No string is kept more than twice: --time may name a member that has another use. */
    bytes_clear(&rows->buffer);
    rows->json =
        (struct json_text){record.data, record.data, record.data + record.size,
                           (char *)bytes_add(&rows->buffer, 2 * record.size), .as_bytes = false};
    if (rows->json.scratch == NULL)
        return err_set(ERR_NO_MEMORY, "a record of %zu bytes", record.size);
    rows->count = 0;
    err = list_members(rows);
    if (err != ERR_OK)
        return err;
    if (go_to(rows, WORD("fields"), '{'))
        return read_nested(rows, draft);
    return go_to(rows, WORD("metric"), '{') ? read_series(rows, draft)
                                            : read_object(rows, draft, 0, 0);
}
