/*
 * uplink_sender.c - the scheduler of an uplink.
 *
 * Problem. The center has to end up with the latest version of every value, over a network that may
 * be down for days. Gateways may crash or run at the same time, and rows are overwritten and
 * deleted while they are being sent. After an outage, new rows should not wait for the backlog.
 *
 * Approach. There is no queue. Each round, the sender reads each shard's mark and begins a *pass*
 * over the rows that the shard has logged since. A pass is read and written one page at a time. Its
 * progress goes into a checkpoint, which is saved in the mark once the target has acknowledged the
 * pages before it. Sending a row twice does no harm, so any failure is handled by discarding the
 * unsaved progress and reading the marks again.
 *
 * Example. A mark has `since` 9120, and the shard has applied 9164. The sender lists the tables
 * that changed in (9120, 9164], saves the mark as its owner, and writes pages 41 and 42. The pass
 * ends, so it takes a checkpoint with `since` 9164 that waits for page 42. If the target settles
 * page 42, the checkpoint is saved. If the connection breaks after page 41, the mark stays at 9120,
 * and the next claim sends both pages again.
 *
 * Invariants:
 *
 * 1. A mark never counts a row as sent before its page is settled (uplink_shard_save()).
 * 2. A page or a delete is sent only after this sender has become the owner of the shard's mark, so
 *    an earlier sender cannot advance the mark past it (write_part(), uplink_delete_step()).
 * 3. No pass begins with an end below a log index that any span of its shard has had. It would read
 *    older versions than the mark counts as sent (begin_pass()). A repeat ends where its span had
 *    been, so the mark counts no later version as sent.
 * 4. A page never overtakes a delete of its table and times, and a delete never overtakes a page
 *    (check_deletes(), target_remove()).
 * 5. The center gets a receipt only while all that it lacks is due in the saved marks, and each
 *    later page is in a journal (may_store_receipt(), write_part()).
 */
#include "client/uplink/send/uplink_sender.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/uplink/send/uplink_delete.h"
#include "client/uplink/send/uplink_identity.h"
#include "client/uplink/send/uplink_plan.h"
#include "client/uplink/send/uplink_shard.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"

/* The time between the checkpoints of a long pass. After a broken connection, what was sent in that
 * time is sent again. */
#define CHECKPOINT_NS ((uint64_t)NS_PER_S)
#define PAGES_MIN_NS  ((uint64_t)NS_PER_S / 2)
#define RETRY_NS      ((uint64_t)NS_PER_S)
/* When a page that waits for a delete is read again. */
#define HELD_NS ((uint64_t)NS_PER_S / 10)

/* The sender's state for one shard, and when that shard is next served. */
struct slot {
    struct uplink_shard shard;
    bool poll_due, live_due; /* What is still to be done in this round. */
    uint64_t retry_ns;
    struct err_note error;
};

struct uplink_sender {
    const struct uplink_config *config;
    struct uplink_source *source;
    struct target *target;
    struct uplink_shared shared;
    struct uplink_identity identity;
    bool has_news;             /* For uplink_identity_check(). */
    struct uplink_clock clock; /* When this step began. */
    uint64_t round_ns;         /* When the next round begins. */
    uint64_t began_ns;         /* When this round began; 0 once all of its marks have been read. */
    uint32_t live_turn, backlog_turn, delete_turn;
    struct uplink_share share;
    struct uplink_delete deletion;
    struct err_note target_error; /* The target's error in this step, if any. */
    uint64_t rows;
    /* The progress that the target has acknowledged, and that which waits for a page. */
    struct uplink_progress progress, next_progress;
    uint64_t progress_page;
    struct slot slots[];
};

struct uplink_sender *uplink_sender_new(const struct uplink_config *config,
                                        struct uplink_source *source, struct target *target,
                                        uint64_t seed)
{
    struct uplink_sender *sender =
        calloc(1, sizeof *sender + source->shards * sizeof *sender->slots);

    if (sender == NULL)
        return NULL;
    sender->config = config;
    sender->source = source;
    sender->target = target;
    sender->shared = (struct uplink_shared){
        .source = source,
        .config = config,
        .key = {slice_from_text(source->storage), MARK_UPLINK,
                slice_from_text(config->target.name)},
        .wants_deletes = config->forwards_deletes,
        .wants_pruning = config->forwards_pruning,
        .can_verify = !config->is_http,
    };
    sender->deletion = (struct uplink_delete){.config = config, .target = target};
    rand_init(&sender->shared.random, seed);
    sender->shared.history = source->history;
    uplink_identity_init(&sender->identity, config, source, target, ~seed);
    for (uint32_t i = 0; i < source->shards; i++) {
        sender->slots[i].shard.shared = &sender->shared;
        sender->slots[i].shard.index = i;
    }
    return sender;
}

void uplink_sender_free(struct uplink_sender *sender)
{
    if (sender == NULL)
        return;
    for (uint32_t i = 0; i < sender->source->shards; i++)
        uplink_shard_fini(&sender->slots[i].shard);
    uplink_delete_fini(&sender->deletion);
    uplink_identity_fini(&sender->identity);
    free(sender);
}

/* ---- Failures of the site ------------------------------------------------------------------ */

/* When to retry a shard that has failed. A request that times out blocks all other shards too, so
 * the pause is twice as long as the failed step, which limits such requests to a third of the
 * time. */
static uint64_t retry_time(struct uplink_sender *sender)
{
    uint64_t now_ns = sender->source->ops->clock(sender->source).now_ns;

    return now_ns + RETRY_NS + 2 * (now_ns - sender->clock.now_ns);
}

/* Record the outcome of a shard's work. A conflict is not a failure, since the mark is simply
 * loaded again. */
static void conclude(struct uplink_sender *sender, struct slot *slot, enum err err)
{
    if (sender->target_error.code != ERR_OK)
        return;
    if (err != ERR_OK && err != ERR_SEQUENCE) {
        err_save(&slot->error, err_wrap(err, "shard %u", slot->shard.index));
        slot->retry_ns = retry_time(sender);
    } else {
        slot->error.code = ERR_OK;
    }
    if (!slot->shard.loaded)
        slot->poll_due = true;
}

static bool is_ready(const struct uplink_sender *sender, const struct slot *slot)
{
    return slot->shard.loaded && slot->retry_ns <= sender->clock.now_ns;
}

static bool all_loaded(const struct uplink_sender *sender)
{
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        if (!sender->slots[i].shard.loaded)
            return false;
    }
    return true;
}

/* ---- Claims -------------------------------------------------------------------------------- */

static uint64_t hash_with(uint64_t hash, const char *text)
{
    uint64_t pair[2] = {hash, text != NULL ? key_hash(text, strlen(text)) : 0};

    return key_hash(pair, sizeof pair);
}

/* Hash everything that decides whether and where a row is stored. If the hash changes, the target
 * may lack rows that the marks count as sent. Addresses are not included. */
static uint64_t identify(const struct uplink_sender *sender)
{
    const struct target_state *state = &sender->target->state;
    /* While `refills` is 0, the hash equals the one that release 0.6.0 has stored in the marks. */
    uint64_t center[2] = {state->cluster + sender->identity.record.refills, state->generation};
    uint64_t hash = hash_with(key_hash(center, sizeof center), sender->target->options.into);

    hash = hash_with(hash_with(hash, state->tag.name), state->tag.value);
    for (uint32_t i = 0; i < sender->config->table_count; i++)
        hash = hash_with(hash, sender->config->tables[i]);
    return hash | 1;
}

/* Identify the uplink's receipts. This stays the same if the center is restored or the site is
 * invited again, but not if the database of either end is another one. */
static uint64_t receipt_key(const struct uplink_sender *sender)
{
    const struct uplink_identity *identity = &sender->identity;
    uint64_t words[] = {identity->record.history, identity->center_database};
    uint64_t hash = hash_with(key_hash(words, sizeof words), sender->config->target.name);

    return hash_with(hash_with(hash, sender->source->storage), identity->record.tag) | 1;
}

enum err uplink_sender_claim(struct uplink_sender *sender)
{
    enum err err;

    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[i];

        sender->clock = sender->source->ops->clock(sender->source);
        err = uplink_shard_prepare(&slot->shard);
        conclude(sender, slot, err);
        if (err != ERR_OK)
            break;
    }
    err = uplink_identity_claim(&sender->identity);
    if (err == ERR_OK)
        err = uplink_receipt_begin(&sender->shared.receipt, sender->target, receipt_key(sender),
                                   sender->source->ops->clock(sender->source));
    sender->progress = sender->next_progress = (struct uplink_progress){0};
    if (err == ERR_OK) {
        sender->shared.target = identify(sender);
        /* A takeover changes the history, which makes the shards skip their waiting deletes.
         * Another copy of this site may have forwarded them already. */
        sender->shared.history = sender->source->history ^ sender->identity.record.takeover << 1;
    }
    sender->round_ns = sender->began_ns = 0;
    return err;
}

void uplink_sender_end(struct uplink_sender *sender)
{
    const struct target_state *state = &sender->target->state;
    bool settled = state->settled == state->written && sender->target_error.code == ERR_OK;
    enum err err = ERR_OK;

    /* After one save has failed, the others would probably time out too, so they are skipped. */
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct uplink_shard *shard = &sender->slots[i].shard;
        bool saves = shard->loaded && shard->owned && (err == ERR_OK || err == ERR_SEQUENCE);

        if (saves && settled && shard->changed) {
            shard->checkpoint.open = false;
            err = uplink_shard_checkpoint(shard, state->written, sender->clock.now_ns);
        }
        if (saves && shard->checkpoint.open && shard->checkpoint.page <= state->settled)
            err = uplink_shard_save(shard, state->settled);
        shard->loaded = false;
    }
    /* No saved position has passed these values, so the next claim finds and counts them again. */
    sender->shared.refused = (struct mark_gap){0};
    sender->deletion.shard = NULL;
    sender->target_error.code = ERR_OK;
}

void uplink_sender_refused(struct uplink_sender *sender, const struct target_refusal *refusal)
{
    struct uplink_shared *shared = &sender->shared;

    mark_gap_add(&shared->refused, refusal->values, refusal->first_ns, refusal->last_ns);
    (void)snprintf(shared->refusal, sizeof shared->refusal, "%s", refusal->text);
}

void uplink_sender_renamed(struct uplink_sender *sender, struct slice table, struct slice as)
{
    uplink_identity_renamed(&sender->identity, table, as);
}

/* ---- Pages --------------------------------------------------------------------------------- */

struct reading {
    struct uplink_sender *sender;
    struct changes_range range;
    struct uplink_list *list;
    struct uplink_shard *shard;
    bool knows_deletes; /* The mark has been read again since the page was read. */
    /* Why the page was not written; ERR_END if it has to wait for a delete. */
    struct err_note held;
    bool live;
    struct uplink_repeat repeat; /* That of the span. */
    const char *table;
    uint64_t values;
};

static bool same_range(const struct changes_range *a, const struct changes_range *b)
{
    return a->storage == b->storage && a->shard == b->shard && a->since == b->since &&
           a->upto == b->upto && a->from_ns == b->from_ns && a->to_ns == b->to_ns;
}

static enum err list_tables(struct reading *reading)
{
    struct uplink_source *source = reading->sender->source;
    struct uplink_list *list = reading->list;
    enum err err;

    if (same_range(&list->range, &reading->range))
        return ERR_OK;
    list->range.storage = NULL;
    err = source->ops->tables(source, &reading->range, &list->tables);
    if (err == ERR_OK)
        list->range = reading->range;
    return err;
}

/* Move `place` to the first table that has rows left, starting with its own. Returns false if there
 * is none. */
static bool find_table(const struct reading *reading, struct uplink_place *place)
{
    const struct changes_tables *tables = &reading->list->tables;
    uint32_t low = 0, high = tables->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = strcmp(tables->tables[middle].name, place->table);

        if (order < 0 || (order == 0 && place->at.series == QUERY_PLACE_END))
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < tables->count; low++) {
        const char *name = tables->tables[low].name;

        if (!uplink_config_has_table(reading->sender->config, name) ||
            (reading->repeat.upto != 0 && !uplink_journal_has_table(reading->repeat.tables, name)))
            continue;
        if (strcmp(name, place->table) != 0) {
            (void)snprintf(place->table, sizeof place->table, "%s", name);
            place->at = CHANGES_PLACE_FIRST;
        }
        return true;
    }
    return false;
}

/* Check that no delete has to go before a page, and return ERR_END if one does. The page may have
 * rows that were written after a delete that the sender has not seen yet, so the mark is read again
 * first. */
static enum err check_deletes(struct reading *reading, const struct target_page *page)
{
    enum err err = ERR_OK;

    if (!reading->knows_deletes && reading->sender->config->forwards_deletes)
        err = uplink_shard_refresh(reading->shard);
    reading->knows_deletes = true;
    return err == ERR_OK && uplink_delete_holds(reading->shard, page) ? ERR_END : err;
}

static void note_page(struct reading *reading, const struct columns *columns)
{
    struct uplink_receipt *receipt = &reading->sender->shared.receipt;
    struct uplink_journal_entry page = {.stamp = receipt->current.stamp,
                                        .since = reading->range.since,
                                        .tables = uplink_journal_table(reading->table)};

    CHECK(columns->columns[0].kind == COLUMN_TIME);
    receipt->has_pages = true;
    if (reading->shard->spans.has_journal)
        receipt->has_late_rows |= uplink_journal_note(&reading->shard->spans.journal, page,
                                                      (const int64_t *)columns->columns[0].values,
                                                      columns->rows, receipt->current.edge_ns);
}

static int write_part(void *ctx, const struct millrace_result *part)
{
    struct reading *reading = ctx;
    struct uplink_sender *sender = reading->sender;
    const struct columns *columns = &part->columns;
    struct target_page page = {slice_from_text(reading->table), columns, 0, columns->rows};
    enum err err = check_deletes(reading, &page);

    if (err != ERR_OK) {
        err_save(&reading->held, err);
        return 1;
    }
    CHECK(reading->shard->loaded);
    CHECK(reading->shard->owned);
    note_page(reading, columns);
    err = uplink_identity_write(&sender->identity, &page, reading->repeat.fills);
    if (err != ERR_OK) {
        err_save(&sender->target_error, err);
        return 1;
    }
    sender->rows += columns->rows;
    for (uint32_t i = 0; i < columns->count; i++)
        reading->values += columns->columns[i].kind == COLUMN_FIELD ? columns->rows : 0;
    return 0;
}

/* Send the page at `place`, and advance `place`. Returns ERR_END once no page is left. A page that
 * has to wait for a delete is dropped, and read again later. */
static enum err send_page(struct reading *reading, struct uplink_place *place)
{
    struct uplink_sender *sender = reading->sender;
    struct changes_page page = {
        .table = place->table,
        .bytes = uplink_plan_page_bytes(target_capacity(sender->target), reading->live),
        .by_values = true,
        .on_part = write_part,
        .ctx = reading};
    enum err err = list_tables(reading);

    if (err != ERR_OK)
        return err;
    if (!find_table(reading, place))
        return ERR_END;
    reading->table = place->table;
    err = sender->source->ops->page(sender->source, &reading->range, &page, &place->at);
    uplink_plan_count(&sender->share, reading->live, reading->values);
    if (reading->held.code == ERR_END) {
        sender->slots[reading->shard->index].poll_due = true;
        sender->slots[reading->shard->index].retry_ns = sender->clock.now_ns + HELD_NS;
        return ERR_OK;
    }
    if (reading->held.code != ERR_OK)
        return err_restore(&reading->held);
    return err == ERR_OK && !find_table(reading, place) ? ERR_END : err;
}

/* ---- Passes -------------------------------------------------------------------------------- */

static struct reading reading_of(struct uplink_sender *sender, struct uplink_shard *shard,
                                 uint32_t at)
{
    const struct uplink_span *span = &shard->spans.span[at];
    bool live = at + 1 == shard->spans.count;

    return (struct reading){.sender = sender,
                            .range = {sender->source->storage, shard->index, span->since,
                                      span->upto, span->from_ns,
                                      uplink_spans_end(&shard->spans, at), 0, NULL},
                            .list = live ? &shard->live_list : &shard->backlog_list,
                            .shard = shard,
                            .live = live,
                            .repeat = span->repeat};
}

static void end_pass(struct uplink_sender *sender, struct uplink_shard *shard, uint32_t at)
{
    struct uplink_span *span = &shard->spans.span[at];

    DCHECK(span->upto >= span->since);
    DCHECK(span->upto <= shard->highest);
    span->since = span->upto;
    span->sent_ns = span->began_ns;
    span->upto = 0;
    shard->changed |= span->repeat.upto != 0;
    span->repeat = (struct uplink_repeat){0};
    shard->changed |=
        uplink_plan_join(&shard->spans, sender->clock.site_ns, sender->config->every_ns);
    shard->urgent = shard->changed;
}

/* Whether the mark has to be saved after a pass that found no rows. The shard estimates the backlog
 * from the saved mark, and includes rows that were deleted before they were read. Such rows can
 * follow a position that is new or rewound, or that has a loss. */
static bool may_count_deleted_rows(const struct mark *saved)
{
    uint64_t since = saved->ranges[saved->range_count - 1].since;

    return since == 0 || since < saved->lost.index;
}

/* Whether no span has been sent beyond the log index at which a new pass would end. */
static bool is_highest(const struct uplink_shard *shard)
{
    for (uint32_t i = 0; i < shard->spans.count; i++) {
        const struct uplink_span *span = &shard->spans.span[i];

        if (uplink_spans_reached(span) > shard->highest || span->upto > shard->highest)
            return false;
    }
    return true;
}

/* Begin a pass over one span. A live pass ends at the shard's applied index, and a pass of the
 * backlog at the end of the latest live pass. A pass without rows ends at once, and is usually no
 * reason to save the mark. */
static enum err begin_pass(struct uplink_sender *sender, struct uplink_shard *shard, uint32_t at)
{
    struct uplink_span *span = &shard->spans.span[at];
    struct reading reading = reading_of(sender, shard, at);
    const struct changes_tables *tables = &reading.list->tables;
    enum err err;

    DCHECK(span->upto == 0);
    DCHECK(is_highest(shard));
    if (span->repeat.upto != 0) {
        span->upto = span->repeat.upto;
        span->began_ns = 0;
        span->place = (struct uplink_place){.at = CHANGES_PLACE_FIRST};
        if (reading.live)
            (void)uplink_plan_split(&shard->spans, sender->clock.site_ns, sender->config->every_ns);
        return ERR_OK;
    }
    reading.range.upto = reading.live ? 0 : shard->highest;
    reading.list->range.storage = NULL;
    err = list_tables(&reading);
    if (err != ERR_OK)
        return err;
    if (tables->state.applied_index < shard->highest) {
        shard->loaded = false;
        return err_set(ERR_UNAVAILABLE, "its log ends before the uplink's position");
    }
    if (reading.live)
        shard->highest = reading.list->range.upto = tables->state.applied_index;
    span->upto = shard->highest;
    span->began_ns =
        reading.live ? sender->clock.site_ns : shard->spans.span[shard->spans.count - 1].sent_ns;
    span->place = (struct uplink_place){.at = CHANGES_PLACE_FIRST};
    if (tables->count == 0) {
        shard->changed |= reading.live && may_count_deleted_rows(&shard->reply.mark);
        end_pass(sender, shard, at);
    } else if (reading.live) {
        shard->listed_ns = shard->listed_ns != 0 ? shard->listed_ns : sender->clock.now_ns;
        (void)uplink_plan_split(&shard->spans, sender->clock.site_ns, sender->config->every_ns);
    }
    return ERR_OK;
}

static enum err continue_pass(struct uplink_sender *sender, struct uplink_shard *shard, uint32_t at)
{
    struct reading reading = reading_of(sender, shard, at);
    enum err err = uplink_shard_own(shard);

    if (err != ERR_OK)
        return err;
    DCHECK(reading.range.upto != 0); /* A page without that bound could overtake `highest`. */
    err = send_page(&reading, &shard->spans.span[at].place);
    shard->changed |= err == ERR_OK || err == ERR_END;
    if (err == ERR_END)
        end_pass(sender, shard, at);
    return err == ERR_END ? ERR_OK : err;
}

static struct uplink_span *live_span(struct slot *slot)
{
    return &slot->shard.spans.span[slot->shard.spans.count - 1];
}

static enum err poll_mark(struct uplink_sender *sender, struct slot *slot)
{
    struct uplink_shard *shard = &slot->shard;
    int64_t site_ns = sender->clock.site_ns, every_ns = sender->config->every_ns;
    enum err err = uplink_shard_poll(shard);

    if (err != ERR_OK || !shard->loaded)
        return err;
    slot->poll_due = false;
    slot->live_due = true;
    shard->changed |= uplink_plan_join(&shard->spans, site_ns, every_ns);
    if (live_span(slot)->upto != 0)
        (void)uplink_plan_split(&shard->spans, site_ns, every_ns);
    return ERR_OK;
}

/* Read the mark of one shard, or begin its live pass. Like all functions named try_, this does one
 * piece of work, or returns false if there is none. */
static bool try_round(struct uplink_sender *sender)
{
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[i];
        enum err err;

        if (slot->retry_ns > sender->clock.now_ns)
            continue;
        if (slot->poll_due) {
            err = poll_mark(sender, slot);
        } else if (slot->shard.loaded && slot->live_due && live_span(slot)->upto == 0) {
            err = begin_pass(sender, &slot->shard, slot->shard.spans.count - 1);
            slot->live_due = err != ERR_OK || live_span(slot)->repeat.upto != 0;
        } else {
            continue;
        }
        conclude(sender, slot, err);
        return true;
    }
    return false;
}

static bool try_live(struct uplink_sender *sender)
{
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[(sender->live_turn + i) % sender->source->shards];

        if (is_ready(sender, slot) && live_span(slot)->upto != 0) {
            sender->live_turn = slot->shard.index + 1;
            conclude(sender, slot,
                     continue_pass(sender, &slot->shard, slot->shard.spans.count - 1));
            return true;
        }
    }
    return false;
}

static bool try_backlog(struct uplink_sender *sender)
{
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[(sender->backlog_turn + i) % sender->source->shards];
        struct uplink_shard *shard = &slot->shard;
        uint32_t at;

        if (is_ready(sender, slot) && uplink_plan_backlog(&shard->spans, &at)) {
            sender->backlog_turn = shard->index + 1;
            conclude(sender, slot,
                     shard->spans.span[at].upto == 0 ? begin_pass(sender, shard, at)
                                                     : continue_pass(sender, shard, at));
            return true;
        }
    }
    return false;
}

/* ---- Deletes ------------------------------------------------------------------------------- */

/* Continue the delete that is in progress, if its shard is ready. Switching to another one would
 * make it start over. */
static bool try_delete(struct uplink_sender *sender)
{
    struct uplink_delete *deletion = &sender->deletion;
    uint32_t first = deletion->shard != NULL ? deletion->shard->index : sender->delete_turn;

    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[(first + i) % sender->source->shards];
        enum err err;

        if (!is_ready(sender, slot) || !uplink_delete_is_due(&slot->shard))
            continue;
        sender->delete_turn = slot->shard.index + 1;
        if (!slot->shard.owned) {
            deletion->shard = NULL;
            conclude(sender, slot, uplink_shard_own(&slot->shard));
        } else if ((err = uplink_delete_step(deletion, &slot->shard)) != ERR_OK) {
            err_save(&sender->target_error, err);
        }
        return true;
    }
    return false;
}

/* ---- Steps --------------------------------------------------------------------------------- */

static uint64_t checkpoint_time(const struct uplink_shard *shard)
{
    if (!shard->loaded || !shard->changed || shard->checkpoint.open)
        return UINT64_MAX;
    return shard->urgent ? 0 : shard->checkpoint.taken_ns + CHECKPOINT_NS;
}

static bool try_save(struct uplink_sender *sender)
{
    const struct target_state *state = &sender->target->state;

    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[i];
        struct uplink_shard *shard = &slot->shard;
        enum err err;

        if (!is_ready(sender, slot))
            continue;
        if (checkpoint_time(shard) <= sender->clock.now_ns)
            err = uplink_shard_checkpoint(shard, state->written, sender->clock.now_ns);
        else if (shard->checkpoint.open && shard->checkpoint.page <= state->settled)
            err = uplink_shard_save(shard, state->settled);
        else
            continue;
        if (err != ERR_OK || !shard->checkpoint.open)
            conclude(sender, slot, err);
        return true;
    }
    return false;
}

static uint64_t wake_time(const struct uplink_sender *sender)
{
    uint64_t now_ns = sender->clock.now_ns, wake_ns = sender->round_ns;

    for (uint32_t i = 0; i < sender->source->shards; i++) {
        const struct slot *slot = &sender->slots[i];
        uint64_t due_ns = slot->retry_ns > now_ns ? slot->retry_ns : checkpoint_time(&slot->shard);

        wake_ns = due_ns < wake_ns ? due_ns : wake_ns;
    }
    return wake_ns;
}

/* Send one delete or page. Deletes go first, because pages may be waiting for them. The fault
 * reverses that, so that the simulator can show what goes wrong. */
static bool try_page(struct uplink_sender *sender, bool *ret_live)
{
    bool owed = uplink_plan_is_owed(&sender->share);
    bool rows_first = FAULT("rule.delete_once");

    *ret_live = false;
    if ((!rows_first && try_delete(sender)) || (owed && try_backlog(sender)))
        return true;
    if (owed)
        sender->share.owed = 0;
    *ret_live = try_live(sender);
    return *ret_live || (!owed && try_backlog(sender)) || (rows_first && try_delete(sender));
}

static bool may_store_receipt(const struct uplink_sender *sender)
{
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        const struct uplink_shard *shard = &sender->slots[i].shard;

        if (!shard->loaded || !shard->spans.has_journal || shard->spans.suspect ||
            shard->has_unsaved_loss)
            return false;
    }
    return true;
}

static enum err store_receipt_if_due(struct uplink_sender *sender, bool is_idle)
{
    struct uplink_receipt *receipt = &sender->shared.receipt;
    int64_t every_ns = sender->config->every_ns;

    if (!uplink_receipt_is_due(receipt, every_ns, is_idle, sender->clock.now_ns) ||
        !may_store_receipt(sender))
        return ERR_OK;
    return uplink_receipt_store(receipt, sender->target, receipt_key(sender), every_ns,
                                sender->clock);
}

/* Rounds keep their rhythm, unless the sender has fallen a whole round behind. */
static void begin_round(struct uplink_sender *sender)
{
    uint64_t now_ns = sender->clock.now_ns, every_ns = (uint64_t)sender->config->every_ns;

    sender->round_ns = now_ns - sender->round_ns < every_ns && sender->round_ns != 0
                           ? sender->round_ns + every_ns
                           : now_ns + every_ns;
    sender->began_ns = now_ns;
    for (uint32_t i = 0; i < sender->source->shards; i++)
        sender->slots[i].poll_due = true;
}

/* All marks of this round have been read. If that took most of the round, postpone the next one, so
 * that pages get their share of the time. */
static void end_polls(struct uplink_sender *sender)
{
    uint64_t now_ns = sender->clock.now_ns, took_ns = now_ns - sender->began_ns;
    uint64_t earliest_ns = now_ns + (took_ns < PAGES_MIN_NS ? took_ns : PAGES_MIN_NS);

    if (sender->round_ns < earliest_ns)
        sender->round_ns = earliest_ns;
    sender->began_ns = 0;
}

enum err uplink_sender_step(struct uplink_sender *sender, uint64_t *ret_wake_ns)
{
    const struct target_state *state = &sender->target->state;
    bool live;
    enum err err;

    CHECK(state->claimed);
    sender->clock = sender->source->ops->clock(sender->source);
    if (sender->began_ns == 0 && sender->round_ns <= sender->clock.now_ns)
        begin_round(sender);
    DCHECK(sender->target_error.code == ERR_OK); /* uplink_sender_end() follows an error. */
    *ret_wake_ns = 0;
    if (try_save(sender))
        return ERR_OK;
    if (try_round(sender)) {
        sender->has_news = true;
        return ERR_OK;
    }
    err = uplink_identity_check(&sender->identity, sender->has_news, sender->deletion.count);
    sender->has_news = false;
    if (err != ERR_OK)
        return err;
    if (sender->began_ns != 0)
        end_polls(sender);
    if (target_capacity(sender->target) == 0 || !try_page(sender, &live))
        *ret_wake_ns = wake_time(sender);
    else if (!live) /* Live pages share blocks, and a wait would flush each by itself. */
        *ret_wake_ns = sender->clock.now_ns;
    if (sender->target_error.code != ERR_OK)
        return err_restore(&sender->target_error);
    return store_receipt_if_due(sender, *ret_wake_ns > sender->clock.now_ns &&
                                            state->settled == state->written);
}

/* ---- Status and verification --------------------------------------------------------------- */

static enum uplink_doubt doubt_of(const struct uplink_sender *sender)
{
    bool is_old = false, repeats = false;

    if (!sender->shared.can_verify || !all_loaded(sender))
        return UPLINK_NO_DOUBT;
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        const struct uplink_spans *spans = &sender->slots[i].shard.spans;

        if (spans->suspect)
            return UPLINK_DOUBT_TARGET;
        is_old |= sender->clock.site_ns - spans->verified_ns > UPLINK_VERIFY_EVERY_NS;
        for (uint32_t at = 0; at < spans->count; at++)
            repeats |= spans->span[at].repeat.upto != 0;
    }
    /* Hours with repeats would only be found pending. */
    return is_old && !repeats ? UPLINK_DOUBT_AGE : UPLINK_NO_DOUBT;
}

/* The shards differ only if a gateway has stopped between two of their saves. */
static struct uplink_tables known_tables(const struct uplink_sender *sender)
{
    const struct uplink_tables *known = NULL;

    for (uint32_t i = 0; i < sender->source->shards; i++) {
        const struct uplink_spans *spans = &sender->slots[i].shard.spans;

        if (!spans->suspect)
            continue;
        if (known != NULL &&
            (known->is_all != spans->known.is_all || known->count != spans->known.count ||
             memcmp(known->hashes, spans->known.hashes, sizeof known->hashes) != 0))
            return (struct uplink_tables){0};
        known = &spans->known;
    }
    return known != NULL ? *known : (struct uplink_tables){0};
}

/* The spans run ahead of the target, so their progress counts only once their pages are settled. */
static void follow_progress(struct uplink_sender *sender)
{
    const struct target_state *state = &sender->target->state;
    struct uplink_progress next = {INT64_MAX, INT64_MAX};

    if (!state->claimed || state->settled < sender->progress_page)
        return;
    sender->progress = sender->next_progress;
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        const struct uplink_shard *shard = &sender->slots[i].shard;

        if (!shard->loaded || shard->spans.suspect)
            return;
        uplink_plan_progress(&shard->spans, &next);
    }
    sender->next_progress = next;
    sender->progress_page = state->written;
    if (state->settled == state->written)
        sender->progress = next;
}

static bool is_idle(struct slot *slot)
{
    struct uplink_shard *shard = &slot->shard;
    struct removal removal;

    return shard->loaded && !slot->poll_due && !slot->live_due && !shard->changed &&
           !shard->checkpoint.open && shard->spans.count == 1 && live_span(slot)->upto == 0 &&
           !uplink_shard_delete(shard, &removal, NULL);
}

void uplink_sender_status(struct uplink_sender *sender, struct uplink_status *ret_status)
{
    uint64_t now_ns = sender->source->ops->clock(sender->source).now_ns, oldest_ns = now_ns;

    follow_progress(sender);
    *ret_status = (struct uplink_status){.is_idle = true,
                                         .known = known_tables(sender),
                                         .progress = sender->progress,
                                         .rows = sender->rows,
                                         .deletes = sender->deletion.count,
                                         .target = sender->shared.target,
                                         .doubt = doubt_of(sender)};
    for (uint32_t i = 0; i < sender->source->shards; i++) {
        struct slot *slot = &sender->slots[i];
        const struct uplink_shard *shard = &slot->shard;
        uint64_t listed_ns = shard->checkpoint.open && shard->checkpoint.listed_ns != 0
                                 ? shard->checkpoint.listed_ns
                                 : shard->listed_ns;

        if (slot->error.code != ERR_OK)
            ret_status->site_error = slot->error;
        if (shard->loaded && listed_ns != 0 && listed_ns < oldest_ns)
            oldest_ns = listed_ns;
        ret_status->is_idle &= is_idle(slot);
    }
    ret_status->lag_ns = now_ns - oldest_ns;
    ret_status->hours_different = sender->identity.record.hours_different;
    ret_status->has_sources = sender->identity.view.upstream.size > 0;
    ret_status->has_token = sender->identity.record.token != 0;
    uplink_identity_describe(&sender->identity, ret_status->error, ret_status->notice);
}

bool uplink_sender_verified(struct uplink_sender *sender, const struct uplink_verified *verified)
{
    if (!all_loaded(sender))
        return false;
    if (verified->target == sender->shared.target)
        uplink_identity_verified(&sender->identity, verified->hours_left);
    for (uint32_t i = 0; i < sender->source->shards && verified->target == sender->shared.target;
         i++) {
        struct uplink_shard *shard = &sender->slots[i].shard;

        for (uint32_t k = 0; k < verified->range_count; k++)
            uplink_spans_repeat(&shard->spans, verified->ranges[k], 0);
        if (verified->doubt == UPLINK_DOUBT_TARGET)
            uplink_shard_trust(shard);
        shard->spans.verified_ns = verified->is_unsure ? 0 : verified->began_ns;
        shard->changed = shard->urgent = shard->has_unsaved_loss = true;
        shard->checkpoint.open = false; /* It lacks the repeats. */
    }
    return true;
}
