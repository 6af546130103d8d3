#include "client/cli/read/json_row.h"

#include <stdlib.h>

#include "storage/text/epoch.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

#define WORD(text) ((struct slice){text, sizeof(text) - 1})

/* What surrounds a list is read again for each row, so it is limited. */
enum { AROUND_SIZE_MAX = 64 << 10 };

/* The rule detects no shapes and no times, so every scalar becomes a field. */
#define DECODER_RULE "- {topic: t, table: t, format: json, flatten: true, time: arrival}"
#define DECODER_ROOT "v"
#define DATED_ROOT   "d" /* For the members with is_dated. It is as long as the other. */

void json_row_fini(struct json_row *rows)
{
    bytes_fini(&rows->buffer);
    bytes_fini(&rows->database);
    bytes_fini(&rows->time_name);
    bytes_fini(&rows->joined);
    for (size_t i = 0; i <= JSON_ROW_DEPTH_MAX; i++)
        bytes_fini(&rows->levels[i].guess);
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
    for (size_t i = 0; i <= JSON_ROW_DEPTH_MAX; i++) {
        bytes_clear(&rows->levels[i].guess);
        rows->levels[i].has_named_time &= !is_new;
    }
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

/* As go_to(), and mark the member as used. */
static bool take(struct json_row *rows, struct slice name, char opening)
{
    struct json_row_member *member = go_to(rows, name, opening);

    if (member != NULL)
        member->used = true;
    return member != NULL;
}

/* The text of a scalar member without its quotes, but with its escapes. */
static struct slice plain_text(const struct json_row_member *member)
{
    if (member->value != NULL && *member->value == '"')
        return (struct slice){member->text.data + 1, member->text.size - 2};
    return member->text;
}

/* Read a member that is a string, if it is there and *text is still empty. */
static enum err take_string(struct json_row *rows, struct slice name, struct slice *text)
{
    return text->size == 0 && take(rows, name, '"') ? json_text_scalar(&rows->json, text) : ERR_OK;
}

/* ---- The time ------------------------------------------------------------------------------ */

static struct json_row_member *find_named_time(struct json_row *rows, const struct draft *draft,
                                               uint32_t first)
{
    struct json_row_member *found = NULL;
    unsigned best = 1;

    for (uint32_t i = rows->count; draft->options->time == NULL && i-- > first;)
        if (slice_equal(rows->members[i].name, WORD("time")) && !is_container(&rows->members[i]) &&
            !rows->members[i].is_dated)
            return &rows->members[i];
    for (uint32_t i = first; i < rows->count; i++) {
        unsigned rank = draft_time_rank(draft, rows->members[i].name);

        if (rank >= best && !is_container(&rows->members[i]) && !rows->members[i].is_dated) {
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
        enum draft_time_kind kind;

        if (member->used || member->is_dated || is_container(member))
            continue;
        kind = draft_time_kind(draft, plain_text(member));
        if (kind >= least) {
            least = kind + 1;
            found = member;
        }
    }
    return found;
}

/* The members from `first` on are the row's own. One guess holds for all rows of a depth. */
static struct json_row_member *find_time(struct json_row *rows, struct draft *draft, uint32_t first,
                                         unsigned depth)
{
    struct json_row_member *found = find_named_time(rows, draft, first);
    struct json_row_level *level = &rows->levels[depth];

    level->has_named_time |= found != NULL;
    draft->is_time_guessed = !level->has_named_time && draft->options->time == NULL;
    if (level->has_named_time)
        return found;
    if (level->guess.size == 0) {
        found = guess_time(rows, draft, first, DRAFT_TIME_UNIX);
        if (found != NULL)
            bytes_put(&level->guess, found->name.data, found->name.size);
        return found;
    }
    for (uint32_t i = first; i < rows->count; i++)
        if (slice_equal(rows->members[i].name, bytes_text(&level->guess)))
            found = &rows->members[i];
    return found;
}

/* Whether the member is the first of a flattened array of times. */
static bool begins_times(const struct json_row *rows, const struct draft *draft,
                         const struct json_row_member *member)
{
    const struct json_row_member *next = member + 1;
    size_t size = member->name.size;

    return member->value == NULL && next < rows->members + rows->count && size > 2 &&
           next->name.size == size && memcmp(member->name.data, next->name.data, size - 1) == 0 &&
           memcmp(member->name.data + size - 2, "_0", 2) == 0 &&
           draft_time_kind(draft, next->text) >= DRAFT_TIME_UNIX;
}

/* Put the members of the earlier parts of --time before the text, with spaces between them. */
static enum err join_time(struct json_row *rows, const struct draft *draft, struct slice *text)
{
    bytes_clear(&rows->joined);
    for (size_t i = 0; i < draft->options->part_count; i++) {
        struct json_row_member *part = NULL;

        for (uint32_t at = 0; at < rows->count; at++)
            if (draft_is_named(rows->members[at].name, draft->options->parts[i]) &&
                !is_container(&rows->members[at]))
                part = &rows->members[at];
        if (part == NULL)
            return err_set(ERR_INVALID, "--time: the row has no \"%s\"", draft->options->parts[i]);
        part->used = true;
        bytes_put(&rows->joined, plain_text(part).data, plain_text(part).size);
        bytes_put_u8(&rows->joined, ' ');
    }
    bytes_put(&rows->joined, text->data, text->size);
    *text = bytes_text(&rows->joined);
    return rows->joined.failed ? err_set(ERR_NO_MEMORY, "the parts of a time") : ERR_OK;
}

static enum err take_time(struct json_row *rows, struct draft *draft, uint32_t first,
                          unsigned depth)
{
    struct json_row_member *found = find_time(rows, draft, first, depth);
    struct slice text;
    enum err err = ERR_OK;

    if (found == NULL)
        return err_set(ERR_INVALID,
                       "the row has no \"%s\": specify the timestamp member with --time",
                       draft->options->time ? draft->options->time : "time");
    if (draft->is_time_guessed && begins_times(rows, draft, found))
        return err_set(ERR_CANCELED,
                       "\"%s\" is the first of an array of times, which cannot be matched with "
                       "arrays of values: convert the file to one object for each time",
                       quote(found->name).text);
    found->used = true;
    if (!rows->has_time_name || !slice_equal(found->name, bytes_text(&rows->time_name))) {
        bytes_clear(&rows->time_name);
        bytes_put(&rows->time_name, found->name.data, found->name.size);
        rows->has_time_name = true;
        draft_time_title(draft, WORD(""), found->name);
    }
    text = found->text;
    if (found->value != NULL) {
        rows->json.at = found->value;
        err = json_text_scalar(&rows->json, &text);
    }
    if (err == ERR_OK && draft->options->part_count > 0 &&
        !draft_is_named(found->name, draft->options->time_title))
        err = join_time(rows, draft, &text);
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

/* Check a value without quotes. Returns ERR_END for null. With `integers`, a number without a
 * point is an integer. */
static enum err read_bare(struct slice name, struct slice text, bool integers,
                          struct draft_value *value)
{
    struct cell_plain plain = cell_scan(text);
    enum cell_look look = cell_look_of(plain, text);

    *value = (struct draft_value){text, look == CELL_WHOLE && integers ? DRAFT_INTEGER : DRAFT_BARE,
                                  0, plain};
    if (look != CELL_TEXT && look != CELL_MISSING && look != CELL_COMMA)
        return ERR_OK;
    if (slice_equal(text, WORD("null")))
        return ERR_END;
    return err_wrap(err_set(ERR_INVALID, "JSON: %s needs double quotes", quote(text).text),
                    "\"%s\"", quote(name).text);
}

/* Read the value that comes next. Errors are as above, or ERR_NOT_FOUND for a container. */
static enum err read_value(struct json_text *json, struct slice name, bool integers,
                           struct draft_value *value)
{
    char c = json_text_peek(json);
    enum err err;

    *value = (struct draft_value){.form = c == '"' ? DRAFT_QUOTED : DRAFT_BARE};
    err = c == '{' || c == '[' ? read_wrapped(json, value) : json_text_scalar(json, &value->text);
    if (err == ERR_OK && c != '"' && c != '{')
        return read_bare(name, value->text, integers, value);
    if (err == ERR_NOT_FOUND)
        return err_set(ERR_NOT_FOUND, "\"%s\": expected a number, a string or a boolean",
                       quote(name).text);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "\"%s\"", quote(name).text);
}

/* The same for a member that is not from the decoder. */
static enum err read_member(struct json_row *rows, const struct json_row_member *member,
                            struct slice name, struct draft_value *value)
{
    rows->json.at = member->value;
    return *member->value == '"' || is_container(member)
               ? read_value(&rows->json, name, false, value)
               : read_bare(name, member->text, false, value);
}

/* ---- Flattening ---------------------------------------------------------------------------- */

/* Add a member to those for the decoder. The dated ones come first. */
static void put_nested(struct json_row *rows, struct slice name, struct slice text, bool is_dated)
{
    if (rows->nested.size > 0 && is_dated == rows->is_nested_dated) {
        bytes_put_u8(&rows->nested, ',');
    } else {
        bytes_put_text(&rows->nested, rows->nested.size == 0 ? "{" : "},");
        bytes_put_text(&rows->nested, is_dated ? "\"" DATED_ROOT "\":{" : "\"" DECODER_ROOT "\":{");
    }
    rows->is_nested_dated = is_dated;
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
                                     .is_string = field->type == FIELD_STRING,
                                     .is_dated = root > 0 && *field->name.data == *DATED_ROOT};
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
    return (struct draft_value){member->text, member->is_string ? DRAFT_QUOTED : DRAFT_BARE,
                                .type = 0};
}

/* Add a member of "fields". `is_path` is set for one from the decoder. */
static enum err add_field(struct draft *draft, struct slice name, struct draft_value value,
                          bool is_path)
{
    struct slice tag = name;

    if (!draft->ours && draft_is_listed(draft, &tag, is_path) && !draft_has_tag(draft, name))
        return draft_tag(draft, tag, value.text);
    return draft_field(draft, name, value);
}

/* Add the members of an object, as tags or as fields. Nested fields are left for the decoder. */
static enum err add_members(struct json_row *rows, struct draft *draft, bool tags)
{
    struct json_text *json = &rows->json;
    struct slice name;
    bool first = true;
    enum err err;

    while ((err = json_text_member(json, &first, &name)) == ERR_OK) {
        const char *start = json->at;
        struct draft_value value;

        if (draft_is_omitted(draft, name, false)) {
            err = json_text_skip(json);
        } else if ((err = read_value(json, name, draft->ours, &value)) == ERR_OK) {
            err = tags ? draft_tag(draft, name, value.text) : add_field(draft, name, value, false);
        } else if (err == ERR_NOT_FOUND) {
            err = tags ? ERR_INVALID : json_text_skip(json);
            put_nested(rows, name, (struct slice){start, (size_t)(json->at - start)}, false);
        } else if (err == ERR_END) {
            (void)draft_is_listed(draft, &name, false); /* null counts as an occurrence. */
        }
        if (err != ERR_OK && err != ERR_END)
            return err;
    }
    return err == ERR_END ? ERR_OK : err;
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

/* Flatten the objects and arrays among the members, and what put_nested() has been given. */
static enum err flatten_members(struct json_row *rows, struct draft *draft)
{
    for (int is_dated = 1; is_dated >= 0; is_dated--) {
        for (uint32_t i = 0; i < rows->count; i++) {
            struct json_row_member *member = &rows->members[i];
            struct json_text json;
            struct draft_value value;

            if (!is_container(member) || member->used || member->is_dated != is_dated)
                continue;
            json = rows->json;
            json.at = member->value;
            if (!draft_is_omitted(draft, member->name, false) &&
                read_wrapped(&json, &value) != ERR_OK)
                put_nested(rows, member->name, member->text, member->is_dated);
        }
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
    struct slice tag = name;
    bool is_path = member->value == NULL, is_listed = false;
    enum err err = member->used || draft_is_omitted(draft, name, is_path) ? ERR_END : ERR_OK;

    *marked |= kind == 't' && err == ERR_OK;
    if (err == ERR_OK && !is_path)
        err = read_member(rows, member, name, &value);
    /* --tags may name what is not stored. For the usual member, draft_column() consults it. */
    if ((err != ERR_OK || is_path || kind != 0 || *marked) && !is_container(member))
        is_listed = draft_is_listed(draft, &tag, is_path);
    if (err != ERR_OK)
        return err == ERR_END || err == ERR_NOT_FOUND ? ERR_OK : err;
    if (kind == 't')
        return draft_tag(draft, name, value.text);
    if (kind == 'f' || (*marked && has_tag_of_name(rows, name)))
        return member->is_dated ? ERR_OK : draft_field(draft, name, value);
    return is_listed ? draft_tag(draft, tag, value.text)
                     : draft_column(draft, name, &value, member->is_dated);
}

/* The members before `first` surround the list that has the row. */
static enum err read_flat(struct json_row *rows, struct draft *draft, uint32_t first,
                          unsigned depth)
{
    struct slice table = {"", 0};
    bool marked = false;
    enum err err = draft->options->table ? ERR_OK : take_string(rows, WORD("measurement"), &table);

    if (err == ERR_OK)
        err = draft_begin(draft, table, false);
    if (err == ERR_INVALID && go_to(rows, WORD("table"), '"'))
        return err_set(ERR_INVALID, "the row has no \"fields\"; flat objects need --table");
    bytes_clear(&rows->nested);
    if (err == ERR_OK)
        err = flatten_members(rows, draft);
    if (err == ERR_OK)
        err = take_time(rows, draft, first, depth);
    for (uint32_t i = 0; i < rows->count && err == ERR_OK; i++)
        err = add_member(rows, draft, &rows->members[i], &marked);
    return err == ERR_OK ? draft_end(draft) : err;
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

/* Add a member that stands beside "fields", or comes from the decoder. */
static enum err add_other(struct json_row *rows, struct draft *draft,
                          const struct json_row_member *member)
{
    bool is_decoded = member->value == NULL, marked = false;
    struct draft_value value = decoded_value(member);
    enum err err = ERR_OK;

    if (!is_decoded && !draft_has_tag(draft, member->name))
        return add_member(rows, draft, member, &marked);
    if (draft_is_omitted(draft, member->name, is_decoded))
        return ERR_OK;
    if (!is_decoded)
        err = read_member(rows, member, member->name, &value);
    if (err != ERR_OK)
        return err == ERR_END || err == ERR_NOT_FOUND ? ERR_OK : err;
    return add_field(draft, member->name, value, is_decoded);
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
    draft->states_tags = ours;
    bytes_clear(&rows->nested);
    if (err == ERR_OK)
        err = take_time(rows, draft, 0, 0);
    if (err == ERR_OK && take(rows, WORD("tags"), 0) && *rows->json.at != 'n')
        err = add_members(rows, draft, true);
    if (err == ERR_OK && take(rows, WORD("fields"), '{'))
        err = add_members(rows, draft, false);
    if (err == ERR_OK)
        err = check_database(rows);
    if (err == ERR_OK)
        err = flatten_members(rows, draft);
    for (uint32_t i = 0; i < rows->count && err == ERR_OK; i++)
        if (!rows->members[i].used)
            err = add_other(rows, draft, &rows->members[i]);
    draft->names.needs_tags |= err == ERR_OK && !ours;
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

    if (!is_container(member) || depth == JSON_ROW_DEPTH_MAX ||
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

/* Whether an object with lists is a row itself. A date without the name of a time makes it one only
 * beside a number; otherwise it describes the list, as the start of a period does. */
static bool has_own_time(struct json_row *rows, const struct draft *draft, uint32_t first)
{
    const struct json_row_member *named = find_named_time(rows, draft, first);
    bool has_number = false;

    if (named != NULL)
        return draft_time_kind(draft, plain_text(named)) >= DRAFT_TIME_UNIX ||
               draft->options->unit_ns != 0;
    for (uint32_t i = first; i < rows->count; i++)
        has_number |=
            !is_container(&rows->members[i]) && cell_look(rows->members[i].text) >= CELL_WHOLE;
    return has_number && guess_time(rows, draft, first, DRAFT_TIME_DATE) != NULL;
}

/* Read the row of an object with lists, and leave only the tags of its members to them. */
static enum err read_own_row(struct json_row *rows, struct draft *draft, uint32_t first,
                             unsigned depth)
{
    char *scratch = rows->json.scratch;
    uint32_t count = rows->count;
    enum err err = draft_blame(draft, read_flat(rows, draft, first, depth));

    rows->count = count;
    rows->json.scratch = scratch;
    for (uint32_t i = first; i < count; i++)
        rows->members[i].is_dated = true;
    return err;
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

        if (i >= first && is_container(member) && !draft_is_omitted(draft, member->name, false))
            has_lists |= member->used = member->is_list = has_list(rows, draft, i, depth);
        if (!member->used && !draft_is_omitted(draft, member->name, false))
            around += member->name.size + member->text.size;
    }
    if (!has_lists)
        return read_flat(rows, draft, first, depth);
    if (around > AROUND_SIZE_MAX)
        return err_set(ERR_LIMIT,
                       "each row of a list gets the members around it, which have more than %d "
                       "KiB: leave some out with --omit",
                       AROUND_SIZE_MAX >> 10);
    if (has_own_time(rows, draft, first))
        err = read_own_row(rows, draft, first, depth);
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
        else if (draft_is_omitted(draft, label.name, false))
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
    draft_expect(draft, draft->row.time_ns, draft->row.time_ns);
    if (draft->surveying)
        return ERR_OK;
    draft_time_report(draft, unit_ns);
    if (epoch_doubt(draft->row.time_ns, unit_ns, doubt)) {
        if (draft->options->unit_ns == 0)
            return err_set(ERR_INVALID, "%s", doubt);
        draft_note(draft, DRAFT_PRECISION, "%s", doubt);
    }
    if (!slice_equal(value, WORD("null")))
        err = draft_field(draft, WORD("value"),
                          (struct draft_value){value, DRAFT_BARE, .type = FIELD_FLOAT});
    return err == ERR_OK ? draft_end(draft) : err;
}

/* The members beside a series belong to none of its times. */
static enum err check_others(const struct json_row *rows, struct draft *draft)
{
    for (uint32_t i = 0; i < rows->count; i++) {
        struct slice name = rows->members[i].name;

        if (!rows->members[i].used && !draft_is_omitted(draft, name, false))
            return err_set(ERR_CANCELED,
                           "\"%s\" stands beside a series, and has no time: leave it out with "
                           "--omit, or move it into \"metric\" to make it a tag",
                           quote(name).text);
    }
    return ERR_OK;
}

static enum err read_series(struct json_row *rows, struct draft *draft)
{
    enum err err = begin_series(&rows->json, draft);
    struct json_text times = rows->json, values = rows->json;
    size_t time_count = 0, value_count = 0;
    bool first_time = true, first_value = true;

    times.at = take(rows, WORD("timestamps"), '[') ? rows->json.at : NULL;
    values.at = take(rows, WORD("values"), '[') ? rows->json.at : NULL;
    if (err == ERR_OK && times.at != NULL && values.at != NULL)
        err = check_others(rows, draft);
    if (err != ERR_OK || (draft->surveying && draft->sink->expect == NULL))
        return err;
    rows->has_time_name = draft->is_time_guessed = false;
    draft_time_title(draft, WORD(""), WORD("timestamps"));
    if (times.at == NULL || values.at == NULL)
        return err_set(ERR_INVALID, "a \"metric\" needs the arrays \"values\" and \"timestamps\"");
    err = count_items(times, &time_count);
    if (err == ERR_OK)
        err = count_items(values, &value_count);
    if (err == ERR_OK && time_count != value_count)
        err = err_set(ERR_INVALID, "it has %s and %s", plural(value_count, "value").text,
                      plural(time_count, "timestamp").text);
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
    return take(rows, WORD("metric"), '{') ? read_series(rows, draft)
                                           : read_object(rows, draft, 0, 0);
}
