#include "client/cli/rewrite/rewrite_record.h"

#include <stdio.h>

#include "client/lib/client.h"
#include "storage/base/check.h"

/* ---- Entries ------------------------------------------------------------------------------- */

static void put_entry(const struct rewrite_entry *entry, struct bytes *out)
{
    const struct slice texts[] = {entry->storage, entry->table, entry->options, entry->conditions,
                                  entry->scales};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        CHECK(texts[i].size <= REWRITE_TEXT_MAX);
        bytes_put_slice(out, texts[i]);
    }
    bytes_put_u64(out, (uint64_t)entry->from_ns);
    bytes_put_u64(out, (uint64_t)entry->to_ns);
    bytes_put_u64(out, (uint64_t)entry->time_ns);
    bytes_put_u8(out, entry->is_abandoned);
}

bool rewrite_record_next(struct reader *history, struct rewrite_entry *ret_entry)
{
    struct rewrite_entry entry;

    if (reader_left(history) == 0)
        return false;
    entry.storage = reader_text(history, 1, NAME_SIZE_MAX);
    entry.table = reader_text(history, 1, NAME_SIZE_MAX);
    entry.options = reader_slice(history, REWRITE_TEXT_MAX);
    entry.conditions = reader_slice(history, REWRITE_TEXT_MAX);
    entry.scales = reader_slice(history, REWRITE_TEXT_MAX);
    entry.from_ns = (int64_t)reader_u64(history);
    entry.to_ns = (int64_t)reader_u64(history);
    entry.time_ns = (int64_t)reader_u64(history);
    entry.is_abandoned = reader_bool(history);
    if (!history->bad)
        *ret_entry = entry;
    return !history->bad;
}

bool rewrite_record_is_same(const struct rewrite_entry *a, const struct rewrite_entry *b)
{
    return slice_equal(a->storage, b->storage) && slice_equal(a->table, b->table) &&
           slice_equal(a->options, b->options);
}

/* Whether no series can meet both lists of conditions. */
static bool are_disjoint(struct slice left, struct slice right)
{
    for (struct reader a = reader_on(left.data, left.size); reader_left(&a) > 0;) {
        struct slice tag = reader_slice(&a, REWRITE_TEXT_MAX);
        unsigned negated = reader_u8(&a);
        struct slice value = reader_slice(&a, REWRITE_TEXT_MAX);

        for (struct reader b = reader_on(right.data, right.size); reader_left(&b) > 0;) {
            bool same_tag = slice_equal(tag, reader_slice(&b, REWRITE_TEXT_MAX));
            unsigned negations = negated + reader_u8(&b);
            bool same_value = slice_equal(value, reader_slice(&b, REWRITE_TEXT_MAX));

            if (same_tag && negations == (same_value ? 1u : 0u))
                return true;
        }
    }
    return false;
}

static bool share_scale(struct slice left, struct slice right)
{
    for (struct reader a = reader_on(left.data, left.size); reader_left(&a) > 0;) {
        struct slice field = reader_slice(&a, NAME_SIZE_MAX);
        uint64_t factor = reader_u64(&a);

        for (struct reader b = reader_on(right.data, right.size); reader_left(&b) > 0;) {
            bool same_field = slice_equal(field, reader_slice(&b, NAME_SIZE_MAX));

            if (reader_u64(&b) == factor && same_field)
                return true;
        }
    }
    return false;
}

bool rewrite_record_overlaps(const struct rewrite_entry *a, const struct rewrite_entry *b)
{
    return slice_equal(a->storage, b->storage) && slice_equal(a->table, b->table) &&
           a->from_ns < b->to_ns && b->from_ns < a->to_ns && share_scale(a->scales, b->scales) &&
           !are_disjoint(a->conditions, b->conditions);
}

/* ---- Documents ----------------------------------------------------------------------------- */

static enum err open_record(struct slice bytes, struct reader *ret_reader)
{
    *ret_reader = reader_on(bytes.data, bytes.size);
    return reader_u8(ret_reader) <= REWRITE_RECORD_VERSION
               ? ERR_OK
               : err_set(ERR_VERSION, "a later release has recorded this site's rewrites: use it");
}

static enum err corrupt_record(void)
{
    return err_set(ERR_CORRUPT, "the site's record of rewrites is malformed");
}

static void put_place(struct query_place place, struct bytes *out)
{
    bytes_put_u32(out, place.series);
    bytes_put_u64(out, (uint64_t)place.time_ns);
}

static struct query_place get_place(struct reader *reader)
{
    uint32_t series = reader_u32(reader);

    return (struct query_place){series, (int64_t)reader_u64(reader)};
}

void rewrite_record_put_progress(const struct rewrite_progress *progress, struct bytes *out)
{
    bytes_put_u8(out, REWRITE_RECORD_VERSION);
    put_entry(&progress->entry, out);
    bytes_put_u64(out, progress->id);
    bytes_put_u64(out, progress->owner);
    bytes_put_u64(out, progress->site);
    bytes_put_u8(out, progress->stage);
    bytes_put_u64(out, (uint64_t)progress->newest_ns);
    bytes_put_u64(out, progress->values);
    bytes_put_u64(out, progress->refused);
}

enum err rewrite_record_get_progress(struct slice bytes, struct rewrite_progress *ret_progress)
{
    struct rewrite_progress progress;
    struct reader reader;

    if (open_record(bytes, &reader) != ERR_OK)
        return ERR_VERSION;
    if (!rewrite_record_next(&reader, &progress.entry))
        return corrupt_record();
    progress.id = reader_u64(&reader);
    progress.owner = reader_u64(&reader);
    progress.site = reader_u64(&reader);
    progress.stage = reader_u8(&reader);
    progress.newest_ns = (int64_t)reader_u64(&reader);
    progress.values = reader_u64(&reader);
    progress.refused = reader_u64(&reader);
    if (!reader_done(&reader) || progress.stage > REWRITE_CONVERTED)
        return corrupt_record();
    *ret_progress = progress;
    return ERR_OK;
}

void rewrite_record_put_cursor(const struct rewrite_cursor *cursor, struct bytes *out)
{
    bytes_put_u8(out, REWRITE_RECORD_VERSION);
    bytes_put_u64(out, cursor->id);
    bytes_put_u64(out, cursor->owner);
    put_place(cursor->place, out);
    put_place(cursor->end, out);
    bytes_put_u64(out, cursor->digest);
    bytes_put_u64(out, (uint64_t)cursor->newest_ns);
    bytes_put_u64(out, cursor->values);
    bytes_put_u64(out, cursor->refused);
}

bool rewrite_record_get_cursor(struct slice bytes, struct rewrite_cursor *ret_cursor)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    bool is_known = reader_u8(&reader) == REWRITE_RECORD_VERSION;
    struct rewrite_cursor cursor;

    cursor.id = reader_u64(&reader);
    cursor.owner = reader_u64(&reader);
    cursor.place = get_place(&reader);
    cursor.end = get_place(&reader);
    cursor.digest = reader_u64(&reader);
    cursor.newest_ns = (int64_t)reader_u64(&reader);
    cursor.values = reader_u64(&reader);
    cursor.refused = reader_u64(&reader);
    if (!is_known || !reader_done(&reader))
        return false;
    *ret_cursor = cursor;
    return true;
}

/* Append the entries of a history, except the oldest ones that make up `excess` bytes. Those of
 * rewrites in place are left out only if the others are not enough. */
static void put_newest(struct reader history, size_t excess, struct bytes *out)
{
    struct rewrite_entry entry;
    size_t of_moves = 0, in_place;
    const uint8_t *start = history.at;

    for (struct reader all = history; rewrite_record_next(&all, &entry); start = all.at)
        of_moves += entry.scales.size == 0 && of_moves < excess ? (size_t)(all.at - start) : 0;
    in_place = excess > of_moves ? excess - of_moves : 0;
    for (start = history.at; rewrite_record_next(&history, &entry); start = history.at) {
        size_t size = (size_t)(history.at - start);
        size_t *to_skip = entry.scales.size == 0 ? &of_moves : &in_place;

        if (*to_skip == 0)
            bytes_put(out, start, size);
        *to_skip -= size < *to_skip ? size : *to_skip;
    }
}

void rewrite_record_put_history(struct reader history, const struct rewrite_entry *entry,
                                struct bytes *out)
{
    size_t size = reader_left(&history);

    bytes_put_u8(out, REWRITE_RECORD_VERSION);
    put_newest(history, size > REWRITE_HISTORY_SIZE_MAX ? size - REWRITE_HISTORY_SIZE_MAX : 0, out);
    if (entry != NULL)
        put_entry(entry, out);
}

enum err rewrite_record_get_history(struct slice bytes, struct reader *ret_history)
{
    struct rewrite_entry entry;
    struct reader history, rest;

    if (open_record(bytes, &history) != ERR_OK)
        return ERR_VERSION;
    for (rest = history; rewrite_record_next(&rest, &entry);)
        continue;
    if (!reader_done(&rest))
        return corrupt_record();
    *ret_history = history;
    return ERR_OK;
}

/* ---- At the site --------------------------------------------------------------------------- */

static enum err exchange(struct millrace *m, const struct config_request *request,
                         struct bytes *response)
{
    struct bytes payload = {0};

    config_wire_put_request(request, &payload);
    return client_order(m, FRAME_CONFIG, &payload, response);
}

enum err rewrite_record_load(struct millrace *m, struct rewrite_records *records)
{
    const struct documents *all = &records->listing.documents;
    const struct document *progress, *history;
    struct bytes response = {0};
    enum err err = exchange(m, &(struct config_request){.op = CONFIG_REWRITE}, &response);

    if (err == ERR_INVALID)
        err = err_set(ERR_VERSION, "the site cannot record a rewrite: upgrade all of its nodes");
    if (err == ERR_OK)
        err = config_wire_get_listing(bytes_text(&response), &records->listing);
    bytes_fini(&response);
    if (err != ERR_OK)
        return err;
    progress = documents_find(all, slice_from_text(CONFIG_REWRITE_PROGRESS));
    history = documents_find(all, slice_from_text(CONFIG_REWRITE_HISTORY));
    if (progress != NULL) {
        err = rewrite_record_get_progress(document_body(progress), &records->progress);
        records->has_progress = err == ERR_OK;
        records->progress_version = progress->version;
    }
    if (err == ERR_OK && history != NULL) {
        err = rewrite_record_get_history(document_body(history), &records->history);
        records->history_version = history->version;
    }
    return err;
}

enum err rewrite_record_find_rules(struct millrace *m, const char *table, const char *name,
                                   struct config_listing *ret_listing)
{
    struct bytes words = {0}, response = {0};
    struct config_request request = {.op = CONFIG_REWRITE};
    enum err err;

    bytes_put_slice(&words, slice_from_text(table));
    bytes_put_slice(&words, slice_from_text(name));
    request.report = bytes_text(&words);
    err = words.failed ? err_set(ERR_NO_MEMORY, "a request") : exchange(m, &request, &response);
    if (err == ERR_OK)
        err = config_wire_get_listing(bytes_text(&response), ret_listing);
    bytes_fini(&words);
    bytes_fini(&response);
    return err;
}

void rewrite_record_fini(struct rewrite_records *records)
{
    documents_fini(&records->listing.documents);
    *records = (struct rewrite_records){0};
}

static enum err change_records(struct millrace *m, struct rewrite_records *records,
                               struct config_request request, const struct rewrite_entry *entry,
                               const char *event)
{
    char object[DOCUMENT_NAME_MAX + 1], detail[REWRITE_TEXT_MAX + 64] = "";
    struct config_outcome outcome;
    struct bytes response = {0};
    enum err err;

    (void)snprintf(object, sizeof object, "%.*s: %.*s", (int)entry->storage.size,
                   entry->storage.data, (int)entry->table.size, entry->table.data);
    if (event != NULL)
        (void)snprintf(detail, sizeof detail, "%s:%.*s", event, (int)entry->options.size,
                       entry->options.data);
    request.op = CONFIG_REWRITE;
    request.prefix = slice_from_text(object);
    request.report = slice_from_text(detail);
    err = exchange(m, &request, &response);
    if (err == ERR_OK)
        err = config_wire_get_outcome(bytes_text(&response), &outcome);
    bytes_fini(&response);
    if (err != ERR_OK)
        return err;
    if (outcome.result == CONFIG_CONFLICT)
        return err_set(ERR_SEQUENCE, REWRITE_TAKEN_OVER);
    records->progress_version = outcome.version;
    if (request.count == 2)
        records->history_version = outcome.version;
    return ERR_OK;
}

/* The first save stores the history again. It thus fails if the same rewrite has been run to its
 * end since the history was read. */
enum err rewrite_record_save(struct millrace *m, struct rewrite_records *records,
                             const struct rewrite_progress *progress, const char *event)
{
    struct config_edit edits[] = {
        {{.name = slice_from_text(CONFIG_REWRITE_PROGRESS)}, records->progress_version},
        {{.name = slice_from_text(CONFIG_REWRITE_HISTORY)}, records->history_version}};
    struct config_request request = {.edits = edits, .count = edits[0].base == 0 ? 2 : 1};
    struct bytes body = {0}, history = {0};
    enum err err;

    rewrite_record_put_progress(progress, &body);
    if (request.count == 2)
        rewrite_record_put_history(records->history, NULL, &history);
    edits[0].edit.body = bytes_text(&body);
    edits[1].edit.body = bytes_text(&history);
    err = body.failed || history.failed
              ? err_set(ERR_NO_MEMORY, "the progress of a rewrite")
              : change_records(m, records, request, &progress->entry, event);
    bytes_fini(&body);
    bytes_fini(&history);
    return err;
}

enum err rewrite_record_end(struct millrace *m, struct rewrite_records *records,
                            const struct rewrite_entry *entry, bool remembers, const char *event)
{
    struct config_edit edits[] = {
        {{.name = slice_from_text(CONFIG_REWRITE_PROGRESS), .drop = true},
         records->progress_version},
        {{.name = slice_from_text(CONFIG_REWRITE_HISTORY)}, records->history_version}};
    struct config_request request = {.edits = edits, .count = remembers ? 2 : 1};
    struct bytes body = {0};
    enum err err;

    rewrite_record_put_history(records->history, entry, &body);
    edits[1].edit.body = bytes_text(&body);
    err = body.failed ? err_set(ERR_NO_MEMORY, "the list of rewrites")
                      : change_records(m, records, request, entry, event);
    bytes_fini(&body);
    return err;
}
