#include "client/cli/data/cli_guard.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "client/cli/output/cli_print.h"
#include "client/cli/read/repeats.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/query/marker.h"
#include "storage/text/quote.h"

enum { SUSPECTS_ENOUGH = 1 << 19, TAGS_SHOWN = 8 }; /* A batch may add as many suspects again. */

struct cli_guard_suspect {
    uint64_t key;   /* A hash of its destination, series, timestamp and field. It is not 0. */
    uint64_t value; /* The cli_held_hash() of the stored value. */
    uint64_t row;   /* The number of the row that differs from it, or 0 once it is cleared. */
};

void cli_guard_fini(struct cli_guard *guard)
{
    free(guard->suspects);
    key_index_fini(&guard->index);
    cli_vacancy_fini(&guard->vacancy);
    cli_held_fini(&guard->held);
}

enum err cli_guard_refuse_blind(void)
{
    return err_set(
        ERR_CANCELED,
        "this client may not read the database, so the import cannot check whether it "
        "would replace stored values: check --db, give the client the role reader for it, or add "
        "--replace to store the rows without that check");
}

void cli_guard_expect(struct cli_guard *guard, struct slice table, struct cli_vacancy_range range)
{
    if (guard->m != NULL &&
        cli_vacancy_want(&guard->vacancy, guard->scope, table, range, &(bool){false}) != ERR_OK)
        cli_guard_expect_anything(guard);
}

void cli_guard_expect_anything(struct cli_guard *guard)
{
    guard->has_overlap = true;
}

/* ---- Suspects ------------------------------------------------------------------------------ */

static uint64_t key_of_place(const struct cli_guard *guard, const struct line *row,
                             uint64_t series_hash, struct slice field)
{
    uint64_t words[] = {guard->scope, series_hash, (uint64_t)row->time_ns,
                        key_hash(field.data, field.size)};

    return key_hash(words, sizeof words) | 1;
}

static struct slice key_of_suspect(const void *owner, uint32_t at)
{
    const struct cli_guard *guard = owner;

    return (struct slice){(const char *)&guard->suspects[at].key, sizeof(uint64_t)};
}

static struct cli_guard_suspect *find_suspect(const struct cli_guard *guard, uint64_t key)
{
    uint32_t at = key_index_find(&guard->index, guard, key_of_suspect,
                                 (struct slice){(const char *)&key, sizeof key}, key);

    return at != KEY_INDEX_NONE ? &guard->suspects[at] : NULL;
}

static enum err add_suspect(struct cli_guard *guard, struct cli_guard_suspect suspect)
{
    uint32_t at = guard->index.used;

    if (find_suspect(guard, suspect.key) != NULL)
        return ERR_OK;
    if (!ARRAY_GROW(guard->suspects, guard->suspect_capacity, at, 256) ||
        key_index_reserve(&guard->index, 1) != ERR_OK)
        return err_set(ERR_NO_MEMORY, "the values that differ from stored ones");
    guard->suspects[at] = suspect;
    key_index_add(&guard->index, suspect.key, at);
    return ERR_OK;
}

/* The last value of a place decides whether its suspect is cleared. */
static void review_suspects(struct cli_guard *guard, const struct line *row, uint64_t number)
{
    uint64_t series_hash = repeats_series_hash(row, (struct slice){0});

    for (const struct line_field *field = row->fields; field < row->fields + row->field_count;
         field++) {
        struct cli_guard_suspect *suspect =
            find_suspect(guard, key_of_place(guard, row, series_hash, field->name));

        if (suspect != NULL)
            suspect->row = suspect->value == cli_held_hash(field) ? 0 : number;
    }
}

/* Count the suspects that are not cleared. Returns the one of the first row, or NULL. */
static const struct cli_guard_suspect *count_suspects(struct cli_guard *guard)
{
    const struct cli_guard_suspect *first = NULL;

    guard->differences = 0;
    for (uint32_t i = 0; i < guard->index.used; i++) {
        const struct cli_guard_suspect *suspect = &guard->suspects[i];

        guard->differences += suspect->row != 0;
        if (suspect->row != 0 && (first == NULL || suspect->row < first->row))
            first = suspect;
    }
    return first;
}

static void forget_suspects(struct cli_guard *guard)
{
    key_index_fini(&guard->index);
    guard->index = (struct key_index){0};
    guard->described_row = 0;
    guard->refusal[0] = '\0';
}

/* ---- Differences --------------------------------------------------------------------------- */

struct spelled {
    char text[sizeof(struct quote) + 2];
};

static struct spelled spell(const struct line_field *field)
{
    struct spelled spelled;

    if (field->type == FIELD_STRING)
        (void)snprintf(spelled.text, sizeof spelled.text, "\"%s\"", quote(field->text).text);
    else if (field->type == FIELD_FLOAT && marker_is(field->bits))
        (void)snprintf(spelled.text, sizeof spelled.text, "a staleness marker");
    else
        *number_text_value(spelled.text, field->type, field->bits) = '\0';
    return spelled;
}

static void describe(struct cli_guard *guard, const struct cli_held_difference *difference)
{
    const struct line *row = difference->row;
    char tags[TAGS_SHOWN * 2 * sizeof(struct quote) + 1] = "", time[CLI_PRINT_CELL_MAX];

    for (uint32_t i = 0; i < row->tag_count && i < TAGS_SHOWN; i++)
        (void)snprintf(tags + strlen(tags), sizeof tags - strlen(tags), ",%s=%s",
                       quote(row->tags[i].name).text, quote(row->tags[i].value).text);
    cli_print_time(row->time_ns, time);
    (void)snprintf(guard->refusal, sizeof guard->refusal,
                   "%.900s: line %" PRIu64 ": %s%s%s at %s: \"%s\" is stored as %s, but the input "
                   "has %s",
                   guard->name, difference->origin->line, quote(row->table).text, tags,
                   row->tag_count > TAGS_SHOWN ? ",..." : "", time, quote(row->fields->name).text,
                   spell(&difference->stored).text, spell(row->fields).text);
}

static enum err on_difference(void *ctx, const struct cli_held_difference *difference)
{
    struct cli_guard *guard = ctx;
    const struct line *row = difference->row;
    struct cli_guard_suspect suspect = {
        key_of_place(guard, row, repeats_series_hash(row, (struct slice){0}), row->fields->name),
        cli_held_hash(&difference->stored), difference->origin->number};

    if (guard->described_row == 0 || suspect.row < guard->described_row ||
        suspect.key == guard->wanted_key) {
        describe(guard, difference);
        guard->described_row = suspect.row;
        guard->described_key = suspect.key;
    }
    return suspect.key == guard->wanted_key ? ERR_CANCELED : add_suspect(guard, suspect);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static const struct line *withhold(struct cli_guard *guard, const struct line *row)
{
    uint64_t series_hash = repeats_series_hash(row, (struct slice){0});
    struct line *kept = &guard->kept;

    kept->table = row->table;
    kept->tag_count = row->tag_count;
    memcpy(kept->tags, row->tags, row->tag_count * sizeof *row->tags);
    kept->has_time = true;
    kept->time_ns = row->time_ns;
    kept->field_count = 0;
    for (const struct line_field *field = row->fields; field < row->fields + row->field_count;
         field++) {
        const struct cli_guard_suspect *suspect =
            find_suspect(guard, key_of_place(guard, row, series_hash, field->name));

        if (suspect == NULL || suspect->value == cli_held_hash(field))
            kept->fields[kept->field_count++] = *field;
    }
    return kept;
}

static enum err on_review(void *ctx, const struct line *row, const struct cli_held_origin *origin)
{
    review_suspects(ctx, row, origin->number);
    return ERR_OK;
}

static enum err on_release(void *ctx, const struct line *row, const struct cli_held_origin *origin)
{
    struct cli_guard *guard = ctx;
    enum err err = ERR_OK;

    if (guard->index.used > 0)
        row = withhold(guard, row);
    if (row->field_count > 0)
        err = guard->release(guard->ctx, row, origin);
    if (err != ERR_INVALID && err != ERR_LIMIT && err != ERR_TYPE_CONFLICT)
        return err;
    guard->reject(guard->ctx, origin->line);
    return ERR_OK;
}

/* The failure of a query must not pass for the fault of one row, or of the input. */
static enum err fail_comparison(enum err err)
{
    struct err_note cause;

    err_save(&cause, err);
    return err_set(err == ERR_UNAVAILABLE || err == ERR_TIMEOUT ? err : ERR_IO,
                   "cannot compare the rows with the stored ones: %s", cause.detail);
}

/* In STORE, decide whether the import goes on in spite of its suspects. */
static enum err weigh_batch(struct cli_guard *guard, bool is_last)
{
    if (guard->may_withhold)
        CHECK(cli_held_release(&guard->held, &(struct cli_held_sink){guard, NULL, on_review}) ==
              ERR_OK);
    if (count_suspects(guard) == NULL) {
        forget_suspects(guard);
        return ERR_OK;
    }
    if (find_suspect(guard, guard->described_key)->row == 0) {
        guard->described_row = 0;
        (void)snprintf(
            guard->refusal, sizeof guard->refusal,
            "%.900s: values differ from the stored ones; import it as a file to see which",
            guard->name);
    }
    if (!guard->may_withhold || is_last || guard->index.used >= SUSPECTS_ENOUGH)
        return ERR_CANCELED;
    guard->differences = 0;
    return ERR_OK;
}

/* Wait until queries see the rows that were released. Their rejections are reported elsewhere. */
static enum err await_rows(const struct cli_guard *guard)
{
    enum millrace_code code = millrace_flush(guard->m, UINT32_MAX);

    return code == MILLRACE_TIMEOUT || code == MILLRACE_UNAVAILABLE
               ? err_set((enum err)code, "%s", millrace_last_error(guard->m))
               : ERR_OK;
}

static enum err flush(struct cli_guard *guard, bool is_last)
{
    const struct cli_held_sink sink = {guard, on_difference, on_release};
    bool are_vacant = true;
    enum err err = guard->has_doubtful ? await_rows(guard) : ERR_OK;

    if (err == ERR_OK)
        err = cli_vacancy_probe(&guard->vacancy, guard->m, guard->timeout_ms, &are_vacant);
    guard->has_overlap |= !are_vacant && guard->pass == CLI_GUARD_SURVEY;
    if (err == ERR_OK && (!are_vacant || guard->has_doubtful) && !cli_held_is_empty(&guard->held))
        err = cli_held_compare(&guard->held, guard->m, guard->timeout_ms, &sink);
    if (err == ERR_DENIED)
        err = cli_guard_refuse_blind();
    else if (err != ERR_OK && err != ERR_CANCELED)
        err = fail_comparison(err);
    if (err == ERR_OK && guard->pass == CLI_GUARD_STORE && guard->index.used > 0)
        err = weigh_batch(guard, is_last);
    if (err == ERR_OK && guard->pass == CLI_GUARD_STORE)
        err = cli_held_release(&guard->held, &sink);
    if (guard->pass == CLI_GUARD_COMPARE && !guard->has_enough) {
        guard->end_row = guard->rows + 1;
        guard->has_enough = guard->index.used >= SUSPECTS_ENOUGH;
    }
    cli_held_clear(&guard->held);
    guard->held_since_ns = 0;
    guard->has_doubtful = false;
    return err;
}

enum err cli_guard_flush(struct cli_guard *guard)
{
    return flush(guard, false);
}

enum err cli_guard_end(struct cli_guard *guard)
{
    return flush(guard, true);
}

/* Whether the row can do no harm, whatever its table has. The files that were compared still have
 * to take over the NaNs of the site. */
static bool is_settled(const struct cli_guard *guard, const struct line *row,
                       const struct cli_held_origin *origin)
{
    if (guard->m == NULL || guard->was_empty || !row->has_time)
        return true;
    if (guard->pass == CLI_GUARD_COMPARE)
        return guard->has_enough || origin->number < guard->first_row;
    return guard->has_overlap && !guard->is_pipe &&
           !(origin->has_vague_nan && isnan(float_from_bits(row->fields->bits)));
}

enum err cli_guard_row(struct cli_guard *guard, const struct line *row,
                       struct cli_held_origin origin)
{
    bool stores = guard->pass == CLI_GUARD_STORE, passes;
    enum err err = ERR_OK;

    DCHECK(guard->pass != CLI_GUARD_SURVEY);
    origin.number = ++guard->rows;
    if (guard->pass == CLI_GUARD_CONFIRM) {
        if (row->has_time)
            review_suspects(guard, row, origin.number);
        return ERR_OK;
    }
    origin.is_doubtful &= stores && guard->m != NULL;
    guard->has_doubtful |= origin.is_doubtful;
    passes = !origin.is_doubtful && is_settled(guard, row, &origin);
    if (!passes && !origin.is_doubtful)
        err = cli_vacancy_want(&guard->vacancy, guard->scope, row->table,
                               (struct cli_vacancy_range){row->time_ns, row->time_ns}, &passes);
    if (err != ERR_OK)
        return err;
    if (passes)
        return stores ? guard->release(guard->ctx, row, &origin) : ERR_OK;
    if (guard->held_since_ns == 0)
        guard->held_since_ns = clk_now_ns();
    err = cli_held_add(&guard->held, row, &origin);
    return err == ERR_OK && cli_held_is_full(&guard->held) ? cli_guard_flush(guard) : err;
}

/* ---- Passes -------------------------------------------------------------------------------- */

/* After CONFIRM, refuse the import, or choose the row at which the comparison goes on. */
static enum err weigh_suspects(struct cli_guard *guard)
{
    const struct cli_guard_suspect *first = count_suspects(guard);

    if (first != NULL && find_suspect(guard, guard->described_key)->row != 0)
        return ERR_CANCELED;
    guard->first_row = first != NULL ? first->row : guard->end_row;
    guard->wanted_key = first != NULL ? first->key : 0;
    guard->pass =
        first != NULL || guard->end_row <= guard->rows ? CLI_GUARD_COMPARE : CLI_GUARD_STORE;
    forget_suspects(guard);
    return ERR_OK;
}

enum err cli_guard_advance(struct cli_guard *guard)
{
    enum err err = ERR_OK;

    CHECK(guard->pass != CLI_GUARD_STORE);
    CHECK(cli_held_is_empty(&guard->held));
    if (guard->pass == CLI_GUARD_SURVEY)
        guard->pass = guard->has_overlap ? CLI_GUARD_COMPARE : CLI_GUARD_STORE;
    else if (guard->pass == CLI_GUARD_COMPARE)
        guard->pass = guard->index.used > 0 ? CLI_GUARD_CONFIRM : CLI_GUARD_STORE;
    else
        err = weigh_suspects(guard);
    guard->rows = 0;
    guard->has_enough = false;
    return err;
}
