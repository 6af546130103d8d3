/*
 * changes_feed.c - the change feed of millrace_changes.h.
 *
 * Each shard has a cursor, which moves through passes (changes_reader.h) and is saved in a mark.
 *
 * A cursor in memory is valid only while the feed's continuity lasts (continuity.h). A mark is
 * rolled back with the rows, so it is always valid, and a named feed returns to it after an
 * interruption.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/changes/changes_cursor.h"
#include "client/lib/changes/changes_reader.h"
#include "client/lib/client_policy.h"
#include "client/lib/mark_call.h"
#include "client/lib/query.h"
#include "client/millrace_changes.h"
#include "storage/base/check.h"
#include "storage/text/quote.h"

/* One call reads at most this much of a shard, so that the other shards get their turn and the
 * caller can commit. */
enum { TURN_BYTES = 4 << 20, TURN_PAGES = 256 };
/* After this many interruptions, a call fails with ERR_UNAVAILABLE. */
enum { ATTEMPTS_MAX = 3 };

struct feed_shard {
    struct changes_cursor cursor;
    struct changes_tables tables; /* The tables of the open pass, if `listed` is set. */
    bool listed;
    bool must_reload; /* The cursor is from before an interruption. */
    bool unsaved;     /* The cursor has passed rows since it was saved. */
    uint64_t version; /* The version of the mark. */
    uint64_t losses;  /* The mark's lost.count when the feed was opened. */
    uint64_t lost_at; /* The log index of the last of those losses, or 0. */
    /* A commit failed, but may have saved `doubted`. That save is retried before any later one,
     * which would otherwise conflict with it. */
    bool in_doubt;
    struct changes_cursor doubted;
};

struct millrace_feed {
    struct millrace *m; /* Borrowed. */
    struct policy_storage storage;
    char name[MARK_NAME_MAX + 1]; /* Empty if the feed has no name. */
    /* Owned. It holds the table, or "" for all, and the conditions. */
    struct message_query selection;
    bool is_checked; /* Its conditions have been checked since there are rows to deliver. */
    uint32_t timeout_ms;
    uint32_t
        generation; /* Log indexes and series ids are valid only in this recovery generation. */
    struct continuity continuity;
    struct millrace_feed_state state;
    uint32_t shard_count;
    struct feed_shard shards[];
};

static struct mark_key key_of(const struct millrace_feed *feed)
{
    return (struct mark_key){.database = policy_storage_name(&feed->storage),
                             .kind = MARK_POSITION,
                             .name = slice_from_text(feed->name)};
}

static struct changes_range range_of(struct millrace_feed *feed, uint32_t shard)
{
    return (struct changes_range){.storage = feed->storage.text,
                                  .shard = shard,
                                  .since = feed->shards[shard].cursor.since,
                                  .upto = feed->shards[shard].cursor.upto,
                                  .from_ns = INT64_MIN,
                                  .to_ns = INT64_MAX,
                                  .timeout_ms = feed->timeout_ms,
                                  .continuity = &feed->continuity};
}

static enum err history_changed(void)
{
    return err_set(ERR_SEQUENCE, "the site was restored or recovered while the feed was open, or "
                                 "its disks went back: open the feed again");
}

static enum err check_generation(const struct millrace_feed *feed)
{
    uint32_t generation = atomic_load_explicit(&feed->m->io->site_era, memory_order_relaxed);

    return generation == feed->generation ? ERR_OK : history_changed();
}

static enum err get_mark(struct millrace_feed *feed, uint32_t number, struct mark_reply *reply)
{
    struct mark_request request = {.shard = number, .op = MARK_GET, .mark.key = key_of(feed)};

    return mark_call_within(feed->m, &feed->continuity, &request, reply);
}

static void set_version(struct millrace_feed *feed, struct feed_shard *shard, uint64_t version)
{
    feed->state.version += version - shard->version;
    shard->version = version;
}

/* ---- Interruptions ------------------------------------------------------------------------- */

/* Whether a mark is the one that this feed has last loaded or saved. */
static bool is_own_mark(const struct feed_shard *shard, const struct mark *mark)
{
    return mark->version == shard->version || (shard->in_doubt && mark->version > shard->version &&
                                               mark->ranges[0].since == shard->doubted.since &&
                                               mark->ranges[0].upto == shard->doubted.upto);
}

static enum err reload_shard(struct millrace_feed *feed, uint32_t number)
{
    struct feed_shard *shard = &feed->shards[number];
    struct mark_reply reply = {0};
    enum err err = get_mark(feed, number, &reply);

    if (err == ERR_OK)
        err = check_generation(feed);
    if (err == ERR_OK && !is_own_mark(shard, &reply.mark))
        err = err_set(ERR_SEQUENCE, "position \"%s\" %s: open the feed again",
                      quote(key_of(feed).name).text,
                      reply.mark.version > shard->version ? "was saved by another reader"
                      : reply.mark.version == 0 ? "was dropped, or the site's disks went back"
                                                : "went back with the site's disks");
    if (err == ERR_OK)
        err = changes_cursor_get(&reply.mark, &shard->cursor);
    if (err == ERR_OK) {
        set_version(feed, shard, reply.mark.version);
        shard->must_reload = shard->unsaved = shard->in_doubt = false;
    }
    mark_call_fini(&reply);
    return err;
}

/* Drop what an interruption has made invalid. A feed without a name has nothing to return to. */
static enum err resume(struct millrace_feed *feed)
{
    bool is_broken = feed->continuity.is_broken;
    enum err err = ERR_OK;

    if (is_broken) {
        continuity_restart(&feed->continuity);
        feed->state.interruptions++;
    }
    for (uint32_t i = 0; i < feed->shard_count && is_broken; i++) {
        feed->shards[i].listed = false;
        feed->shards[i].must_reload = feed->name[0] != '\0';
    }
    for (uint32_t i = 0; i < feed->shard_count && err == ERR_OK; i++)
        if (feed->shards[i].must_reload)
            err = reload_shard(feed, i);
    return err;
}

static bool should_retry(const struct millrace_feed *feed, uint32_t *attempts)
{
    return feed->continuity.is_broken && ++*attempts < ATTEMPTS_MAX;
}

/* ---- Saving -------------------------------------------------------------------------------- */

static enum err save_cursor(struct millrace_feed *feed, uint32_t number,
                            const struct changes_cursor *cursor)
{
    struct feed_shard *shard = &feed->shards[number];
    struct mark_request request = {
        .shard = number, .op = MARK_SET, .mark = mark_initial(key_of(feed))};
    struct mark_reply reply = {0};
    struct bytes state = {0};
    enum err err = check_generation(feed);

    request.mark.version = shard->version;
    if (err == ERR_OK)
        err = changes_cursor_put(cursor, &state, &request.mark);
    if (err == ERR_OK)
        err = mark_call_within(feed->m, &feed->continuity, &request, &reply);
    if (reply.response.conflict)
        err = err_set(err, "position \"%s\" was %s: only one reader at a time can use a name",
                      quote(request.mark.key.name).text,
                      reply.mark.version == 0 ? "dropped" : "saved by another reader");
    if (err == ERR_OK) {
        set_version(feed, shard, reply.mark.version);
        feed->state.lost |= reply.mark.lost.count > shard->losses;
    }
    mark_call_fini(&reply);
    bytes_fini(&state);
    return err;
}

static enum err save_shard(struct millrace_feed *feed, uint32_t number)
{
    struct feed_shard *shard = &feed->shards[number];
    enum err err = shard->in_doubt ? save_cursor(feed, number, &shard->doubted) : ERR_OK;

    if (err != ERR_OK)
        return err;
    shard->doubted = shard->cursor;
    err = save_cursor(feed, number, &shard->cursor);
    shard->in_doubt = shard->unsaved = err != ERR_OK;
    return err;
}

static enum err save(struct millrace_feed *feed)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < feed->shard_count && err == ERR_OK; i++)
        if (feed->shards[i].unsaved)
            err = save_shard(feed, i);
    return err;
}

enum millrace_code millrace_changes_commit(struct millrace_feed *feed)
{
    uint32_t attempts = 0;
    enum err err;

    if (feed->name[0] == '\0')
        return client_fail(feed->m,
                           err_set(ERR_INVALID, "a feed without a name has no position to save"));
    do {
        err = resume(feed);
        if (err == ERR_OK)
            err = save(feed);
    } while (should_retry(feed, &attempts));
    return err == ERR_OK ? MILLRACE_OK : client_fail(feed->m, err);
}

/* ---- Opening ------------------------------------------------------------------------------- */

/* Check and copy the table and the conditions, by encoding them as a query and decoding that. */
static enum err take_selection(struct millrace_feed *feed,
                               const struct millrace_feed_options *options)
{
    struct millrace_query wanted = {
        .table = "all", .where = options->where, .where_count = options->where_count};
    struct query *query = NULL;
    struct bytes bytes = {0};
    enum err err = ERR_OK;

    if (options->table != NULL)
        wanted.table = options->table;
    for (size_t i = 0; i < options->where_count; i++)
        if (options->where[i].tag == NULL || options->where[i].value == NULL)
            return err_set(ERR_INVALID, "a condition requires a tag and a value");
    err = query_make(feed->m, &wanted, &query);
    if (err != ERR_OK)
        return err;
    message_put_query(query, 0, 0, &bytes);
    err = bytes.failed ? err_set(ERR_NO_MEMORY, "the conditions of a feed")
                       : message_get_query(bytes.data, bytes.size, &feed->selection);
    if (options->table == NULL)
        feed->selection.query.table = "";
    bytes_fini(&bytes);
    free(query);
    return err == ERR_INVALID ? err_wrap(err, "a name or value is empty or too long") : err;
}

/* The hash is stored in the marks, so it must never change. It does not depend on the order of the
 * conditions. */
static uint64_t hash_selection(const struct query *query)
{
    uint64_t sum = key_hash(query->table, strlen(query->table));

    for (uint32_t i = 0; i < query->where_count; i++) {
        const struct query_match *match = &query->where[i];
        uint64_t parts[] = {key_hash(match->name, strlen(match->name)),
                            key_hash(match->value, strlen(match->value)), match->op};

        sum += key_hash(parts, sizeof parts);
    }
    return sum;
}

static enum err load_shard(struct millrace_feed *feed, uint32_t number)
{
    struct feed_shard *shard = &feed->shards[number];
    uint64_t selection = shard->cursor.selection;
    struct mark_reply reply = {0};
    enum err err = get_mark(feed, number, &reply);

    if (err == ERR_OK && reply.mark.version != 0)
        err = changes_cursor_get(&reply.mark, &shard->cursor);
    if (err == ERR_OK && shard->cursor.selection != selection)
        err = err_set(ERR_INVALID, "it was created for another table or other conditions: use "
                                   "the same ones, choose another name, or drop it");
    set_version(feed, shard, reply.mark.version);
    shard->losses = reply.mark.lost.count;
    shard->lost_at = reply.mark.lost.index;
    shard->unsaved = reply.mark.version == 0;
    feed->state.is_new |= reply.mark.version == 0;
    /* A loss before the position was already reported to the feed that moved past it. */
    feed->state.lost |= shard->lost_at > shard->cursor.since;
    mark_call_fini(&reply);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "position \"%s\"", quote(key_of(feed).name).text);
}

/* Check the permission, with a query that returns nothing. */
static enum err check_site(struct millrace_feed *feed)
{
    struct changes_range range = range_of(feed, 0);
    struct changes_tables tables = {0};
    enum err err;

    range.since = UINT64_MAX;
    err = changes_reader_tables(feed->m, &range, &tables);
    changes_reader_fini(&tables);
    return err;
}

/* Have the node check the names in the conditions. Only a new feed of the stored rows needs its
 * negated tags to exist. Another must not stop because the series that it excludes have gone, or
 * are yet to come. It therefore selects missing tags in place of its negations, which the node
 * refuses only for a field, or a name in the wrong case. */
static enum err check_names(const struct millrace_feed *feed, bool is_new)
{
    static const char *const ops[] = {"=", "!=", "=~", "!~"};
    const struct query *selection = &feed->selection.query;
    struct millrace_condition where[QUERY_TAGS_MAX];

    for (uint32_t i = 0; i < selection->where_count; i++) {
        const struct query_match *match = &selection->where[i];

        CHECK(match->op <= QUERY_NOT_MATCHES);
        where[i] = is_new || !query_op_is_negated(match->op)
                       ? (struct millrace_condition){match->name, ops[match->op], match->value}
                       : (struct millrace_condition){match->name, "=", ""};
    }
    return query_check(feed->m, &(struct millrace_query){
                                    .table = selection->table[0] != '\0' ? selection->table : NULL,
                                    .where = where,
                                    .where_count = selection->where_count,
                                    .timeout_ms = feed->timeout_ms});
}

/* Move a new cursor to the end of its shard. A named feed also counts the values that it skips. */
static enum err skip_stored(struct millrace_feed *feed, uint32_t number)
{
    const char *only = feed->selection.query.table;
    struct changes_range range = range_of(feed, number);
    struct changes_tables tables = {0};
    enum err err;

    range.since = feed->name[0] != '\0' ? 0 : UINT64_MAX;
    err = changes_reader_tables(feed->m, &range, &tables);
    if (err == ERR_OK)
        feed->shards[number].cursor.since = tables.state.applied_index;
    for (uint32_t i = 0; err == ERR_OK && i < tables.count; i++) {
        if (only[0] == '\0' || strcmp(tables.tables[i].name, only) == 0)
            feed->state.skipped_values += tables.tables[i].values;
    }
    changes_reader_fini(&tables);
    return err;
}

/* Load or create the cursors. If only some shards have the position, the others start from the
 * beginning, which may repeat rows but misses none. */
static enum err find_position(struct millrace_feed *feed, bool from_now)
{
    bool is_named = feed->name[0] != '\0', is_new = true;
    enum err err;

    continuity_restart(&feed->continuity);
    feed->state.version = feed->state.skipped_values = 0;
    for (uint32_t i = 0; i < feed->shard_count; i++)
        feed->shards[i] =
            (struct feed_shard){.cursor.selection = hash_selection(&feed->selection.query)};
    err = check_site(feed);
    for (uint32_t i = 0; i < feed->shard_count && err == ERR_OK; i++) {
        if (is_named)
            err = load_shard(feed, i);
        is_new &= feed->shards[i].version == 0;
    }
    if (err == ERR_OK)
        err = check_names(feed, is_new && !from_now);
    for (uint32_t i = 0; i < feed->shard_count && err == ERR_OK && is_new && from_now; i++)
        err = skip_stored(feed, i);
    return err == ERR_OK && is_named ? save(feed) : err;
}

static enum err open_feed(struct millrace_feed *feed, const struct millrace_feed_options *options)
{
    struct millrace *m = feed->m;
    uint32_t attempts = 0;
    enum err err;

    if (options->size < sizeof *options)
        return err_set(ERR_INVALID, "millrace_feed_options.size must be the size of the struct");
    feed->timeout_ms = options->timeout_ms;
    err = take_selection(feed, options);
    if (err == ERR_OK)
        err = client_policy_resolve(m, m->database, &feed->storage);
    feed->generation = atomic_load_explicit(&m->io->site_era, memory_order_relaxed);
    feed->state.generation = feed->generation;
    if (err == ERR_OK && options->name != NULL) {
        struct mark_key key = key_of(feed);

        key.name = slice_from_text(options->name);
        if (mark_key_check(&key) != ERR_OK)
            return err_set(ERR_INVALID,
                           "the name of a position must be 1 to %d bytes of UTF-8 "
                           "without control characters",
                           (int)MARK_NAME_MAX);
        (void)snprintf(feed->name, sizeof feed->name, "%s", options->name);
    }
    if (err != ERR_OK)
        return err;
    do
        err = find_position(feed, options->from_now != 0);
    while (should_retry(feed, &attempts));
    return err;
}

enum millrace_code millrace_changes_open(struct millrace *m,
                                         const struct millrace_feed_options *options,
                                         struct millrace_feed **ret_feed)
{
    uint32_t shards = io_shards(m->io);
    struct millrace_feed *feed = calloc(1, sizeof *feed + shards * sizeof *feed->shards);
    enum err err;

    if (feed == NULL)
        return client_fail(m, err_set(ERR_NO_MEMORY, "a feed of %u shards", shards));
    feed->m = m;
    feed->shard_count = shards;
    err = open_feed(feed, options);
    if (err != ERR_OK) {
        millrace_changes_close(feed);
        return client_fail(m, err);
    }
    *ret_feed = feed;
    return MILLRACE_OK;
}

const struct millrace_feed_state *millrace_changes_state(const struct millrace_feed *feed)
{
    return &feed->state;
}

void millrace_changes_close(struct millrace_feed *feed)
{
    if (feed == NULL)
        return;
    for (uint32_t i = 0; i < feed->shard_count; i++)
        changes_reader_fini(&feed->shards[i].tables);
    message_query_fini(&feed->selection);
    free(feed);
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct turn {
    millrace_changes_cb on_rows;
    void *ctx;
    const char *table;
    uint64_t bytes; /* Delivered from the current shard. */
};

static int deliver(void *ctx, const struct millrace_result *part)
{
    struct turn *turn = ctx;

    turn->bytes += (uint64_t)part->columns.rows * part->columns.count * sizeof(uint64_t);
    for (uint32_t i = 0; i < part->columns.count; i++)
        turn->bytes += part->columns.columns[i].text.size;
    return turn->on_rows(turn->ctx, turn->table, part);
}

/* List the tables of the open pass, or of a new one. */
static enum err list_tables(struct millrace_feed *feed, uint32_t number)
{
    struct feed_shard *shard = &feed->shards[number];
    struct changes_cursor *cursor = &shard->cursor;
    struct changes_range range = range_of(feed, number);
    enum err err = changes_reader_tables(feed->m, &range, &shard->tables);
    uint64_t applied = shard->tables.state.applied_index;

    if (err == ERR_OK)
        err = applied < cursor->since || applied < cursor->upto ? history_changed()
                                                                : check_generation(feed);
    if (err != ERR_OK)
        return err;
    if (cursor->upto == 0) {
        cursor->upto = applied;
        cursor->table[0] = '\0';
    }
    shard->listed = true;
    return ERR_OK;
}

/* Move the cursor to a table that has rows left. Returns false if the pass is complete. */
static bool seek_table(const struct millrace_feed *feed, struct feed_shard *shard)
{
    const char *only = feed->selection.query.table;
    struct changes_cursor *cursor = &shard->cursor;

    for (uint32_t i = 0; i < shard->tables.count; i++) {
        const char *name = shard->tables.tables[i].name;
        int order = strcmp(name, cursor->table);

        if (order < 0 || (order == 0 && cursor->place.series == QUERY_PLACE_END) ||
            (only[0] != '\0' && strcmp(name, only) != 0))
            continue;
        if (order > 0) {
            (void)snprintf(cursor->table, sizeof cursor->table, "%s", name);
            cursor->place = CHANGES_PLACE_FIRST;
        }
        return true;
    }
    return false;
}

/* Deliver one turn of a shard's rows. *ret_current is set if the shard has no rows left that were
 * acknowledged before this call. */
static enum err read_shard(struct millrace_feed *feed, uint32_t number, struct turn *turn,
                           bool *ret_current)
{
    struct feed_shard *shard = &feed->shards[number];
    struct changes_cursor *cursor = &shard->cursor;
    struct changes_page page = {.table = cursor->table,
                                .where = feed->selection.query.where,
                                .where_count = feed->selection.query.where_count,
                                .by_values = true,
                                .on_part = deliver,
                                .ctx = turn};
    bool is_new = cursor->upto == 0;
    enum err err = shard->listed ? check_generation(feed) : list_tables(feed, number);

    turn->table = cursor->table;
    turn->bytes = 0;
    *ret_current = false;
    for (uint32_t pages = 0; err == ERR_OK && seek_table(feed, shard); pages++) {
        struct changes_range range = range_of(feed, number);

        if (pages == TURN_PAGES || turn->bytes >= TURN_BYTES)
            return ERR_OK;
        err = feed->is_checked ? ERR_OK : check_names(feed, false);
        feed->is_checked = err == ERR_OK;
        if (err == ERR_OK)
            err = changes_reader_page(feed->m, &range, &page, &cursor->place);
        shard->unsaved |= err == ERR_OK;
    }
    if (err != ERR_OK)
        return err;
    /* Do not save a cursor that has passed no rows of this database. The save is itself a log
     * entry, so an idle feed would never stop saving. Lost rows count as passed, or else every
     * later feed would report them again. */
    shard->unsaved |= shard->tables.count > 0 || !is_new || shard->lost_at > cursor->since;
    shard->listed = false;
    DCHECK(cursor->upto >= cursor->since);
    cursor->since = cursor->upto;
    cursor->upto = 0;
    *ret_current = is_new;
    return ERR_OK;
}

enum millrace_code millrace_changes(struct millrace_feed *feed, millrace_changes_cb on_rows,
                                    void *ctx)
{
    struct turn turn = {.on_rows = on_rows, .ctx = ctx};
    uint32_t attempts = 0;
    bool all_current;
    enum err err;

    do {
        all_current = true;
        err = resume(feed);
        for (uint32_t i = 0; i < feed->shard_count && err == ERR_OK; i++) {
            bool current;

            err = read_shard(feed, i, &turn, &current);
            all_current &= current;
        }
    } while (should_retry(feed, &attempts));
    if (err != ERR_OK)
        return client_fail(feed->m, err);
    return all_current ? MILLRACE_END : MILLRACE_OK;
}
