#include "client/uplink/send/uplink_shard.h"

#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/fault.h"

void uplink_shard_fini(struct uplink_shard *shard)
{
    mark_call_fini(&shard->reply);
    bytes_fini(&shard->checkpoint.state);
    changes_reader_fini(&shard->live_list.tables);
    changes_reader_fini(&shard->backlog_list.tables);
}

/* Send a request for the mark. If the response shows a version that this request has not produced,
 * somebody else has changed the mark, and the working copy is obsolete. */
static enum err call(struct uplink_shard *shard, struct mark_request *request)
{
    struct uplink_source *source = shard->shared->source;
    uint64_t version = shard->reply.mark.version;
    enum err err;

    request->shard = shard->index;
    request->mark.key = shard->shared->key;
    err = source->ops->mark(source, request, &shard->reply);
    shard->deletes = reader_on(shard->reply.mark.deletes.data, shard->reply.mark.deletes.size);
    shard->removals = reader_on(shard->reply.mark.removals.data, shard->reply.mark.removals.size);
    if ((request->op != MARK_SET || err != ERR_OK) && shard->reply.mark.version != version)
        shard->loaded = false;
    return err;
}

/* ---- Deletes ------------------------------------------------------------------------------- */

/* Take the next delete in log order, which is the older of the first tombstone and the first
 * removal. */
static bool next_delete(struct reader *tombstones, struct reader *removals,
                        struct removal *ret_removal, struct slice *ret_bytes)
{
    struct reader other_tombstones = *tombstones, other_removals = *removals;
    bool has_removal = removals_next(&other_removals, ret_removal, ret_bytes);
    struct tombstone bare;

    if (!tombstones_next(&other_tombstones, &bare, NULL) ||
        (has_removal && ret_removal->tombstone.index < bare.index)) {
        *removals = other_removals;
        return has_removal;
    }
    *tombstones = other_tombstones;
    *ret_removal = (struct removal){.flags = REMOVAL_INCOMPLETE |
                                             (tombstone_is_pruning(&bare) ? REMOVAL_PRUNING : 0),
                                    .tombstone = bare};
    if (ret_bytes != NULL)
        *ret_bytes = (struct slice){"", 0};
    return true;
}

bool uplink_shard_delete(struct uplink_shard *shard, struct removal *ret_removal,
                         struct slice *ret_bytes)
{
    struct reader tombstones = shard->deletes, removals = shard->removals;

    while (shard->shared->wants_deletes &&
           next_delete(&tombstones, &removals, ret_removal, ret_bytes)) {
        if (ret_removal->tombstone.index > shard->spans.deleted)
            return true;
        shard->deletes = tombstones;
        shard->removals = removals;
    }
    return false;
}

bool uplink_shard_forwards(const struct uplink_shard *shard, const struct removal *removal)
{
    return shard->shared->wants_deletes &&
           ((removal->flags & REMOVAL_PRUNING) == 0 || shard->shared->wants_pruning);
}

void uplink_shard_refuse(struct uplink_shard *shard, const struct removal *removal, const char *why)
{
    struct mark_gap times = removal_times(removal);

    mark_gap_add(&shard->shared->refused, 1, times.first_ns, times.last_ns);
    (void)snprintf(shard->shared->refusal, sizeof shard->shared->refusal, "%s", why);
}

static bool has_settings(const struct uplink_shard *shard)
{
    return shard->reply.mark.wants_deletes == shard->shared->wants_deletes &&
           shard->reply.mark.wants_pruning == shard->shared->wants_pruning;
}

/* ---- Loading ------------------------------------------------------------------------------- */

static void suspect_all(struct uplink_spans *spans)
{
    spans->suspect = true;
    spans->known = (struct uplink_tables){0};
}

/* Encode the state for a mark that is created or gets new settings. A new mark records the history
 * at once, because deletes may already wait in it when a backup is taken. Bare tombstones that the
 * new settings discard may lack their refill (end_refill()), so a verification has to make up for
 * that. */
static enum err prepare_state(struct uplink_shard *shard, struct mark *mark)
{
    struct uplink_spans *spans = &shard->spans;
    enum err err = uplink_spans_read(spans, mark);

    if (err != ERR_OK)
        return err;
    if (mark->version == 0)
        spans->history = shard->shared->history;
    if (mark->deletes.size > 0)
        suspect_all(spans);
    spans->refill.tombstone = 0;
    return uplink_spans_write(spans, mark, &shard->checkpoint.state);
}

enum err uplink_shard_prepare(struct uplink_shard *shard)
{
    struct mark_request request = {.op = MARK_GET};
    enum err err = call(shard, &request);

    CHECK(!shard->loaded);
    if (err != ERR_OK || (shard->reply.mark.version != 0 && has_settings(shard)))
        return err;
    request = (struct mark_request){.op = MARK_SET, .mark = shard->reply.mark};
    request.mark.wants_deletes = shard->shared->wants_deletes;
    request.mark.wants_pruning = shard->shared->wants_pruning;
    err = prepare_state(shard, &request.mark);
    if (err == ERR_OK)
        err = call(shard, &request);
    return err == ERR_SEQUENCE ? ERR_OK : err;
}

static bool has_new_tables(const struct uplink_shard *shard)
{
    const struct uplink_config *config = shard->shared->config;

    for (uint32_t i = 0; i < config->table_count; i++) {
        if (!uplink_spans_has_table(&shard->spans.known, config->tables[i]))
            return true;
    }
    return config->table_count == 0 && !shard->spans.known.is_all;
}

/* Repeat what was sent after the center's receipt. The center has everything else, or has changed
 * it on purpose, which a verification then reports. */
static void repeat_after(struct uplink_shard *shard, struct target_receipt receipt)
{
    struct uplink_journal_entry lost[UPLINK_JOURNAL_LATE_MAX + 1];
    struct uplink_spans *spans = &shard->spans;
    uint32_t count = uplink_journal_after(&spans->journal, receipt.stamp, receipt.edge_ns, lost);

    for (uint32_t i = 0; i < count && !FAULT("rule.journal"); i++)
        uplink_spans_repeat(spans,
                            (struct uplink_range){lost[i].first_ns,
                                                  lost[i].last_ns + (lost[i].last_ns < INT64_MAX),
                                                  lost[i].tables, false},
                            lost[i].since);
    spans->suspect |= has_new_tables(shard);
    spans->verified_ns = 0;
}

void uplink_shard_trust(struct uplink_shard *shard)
{
    const struct uplink_config *config = shard->shared->config;

    shard->spans.suspect = false;
    shard->spans.known = uplink_spans_tables(config->tables, config->table_count);
}

/* The target is not the one that the mark was saved for, so it may lack what the mark counts as
 * sent. A site without a receipt is verified. A target that cannot be verified gets everything
 * again. */
static void adopt_target(struct uplink_shard *shard)
{
    struct uplink_shared *shared = shard->shared;
    struct uplink_spans *spans = &shard->spans;

    if (spans->target == 0)
        spans->verified_ns = shared->source->ops->clock(shared->source).site_ns;
    else if (shared->receipt.found.stamp != 0 && spans->has_journal)
        repeat_after(shard, shared->receipt.found);
    else if (shared->can_verify)
        suspect_all(spans);
    else
        uplink_spans_rewind(spans, INT64_MIN, INT64_MAX);
    shard->changed = spans->target != 0;
    spans->target = shared->target;
}

/* Finish what a gateway of release 0.6 may have left undone. It deleted by the condition, and then
 * sent the later rows again. It may have stopped in between, even before it could note that in the
 * mark. */
static void end_refill(struct uplink_shard *shard)
{
    struct uplink_spans *spans = &shard->spans;
    struct removal oldest;
    struct slice bytes;

    if (uplink_shard_delete(shard, &oldest, &bytes) && bytes.size == 0 && spans->target != 0) {
        const struct tombstone *tombstone = &oldest.tombstone;

        if (spans->refill.tombstone == tombstone->index)
            uplink_spans_rewind(spans, tombstone->first_ns,
                                tombstone->last_ns + (tombstone->last_ns < INT64_MAX));
        suspect_all(spans);
    }
    spans->refill.tombstone = 0;
}

/* Skip the waiting deletes of a site that was restored or recovered. They may have been forwarded
 * after the backup was taken, and the target may have the only copy of rows that were written again
 * since. */
static void skip_deletes(struct uplink_shard *shard)
{
    struct removal skipped;

    while (uplink_shard_delete(shard, &skipped, NULL)) {
        if (uplink_shard_forwards(shard, &skipped))
            uplink_shard_refuse(
                shard, &skipped,
                "a delete was not forwarded, because the site was restored or "
                "recovered while it waited: repeat it at the center if its rows are "
                "still there");
        shard->spans.deleted = skipped.tombstone.index;
    }
    shard->changed = true;
}

/* Make the working copy from the mark that was just read. The new owner is only chosen here, and
 * takes effect when the mark is next saved. */
static enum err load(struct uplink_shard *shard)
{
    struct uplink_spans *spans = &shard->spans;
    enum err err = uplink_spans_read(spans, &shard->reply.mark);

    if (err != ERR_OK)
        return err;
    DCHECK(shard->shared->target != 0);
    shard->loaded = true;
    shard->owned = shard->changed = shard->urgent = shard->checkpoint.open = false;
    shard->live_list.range.storage = shard->backlog_list.range.storage = NULL;
    shard->has_unsaved_loss = spans->target != 0 && spans->target != shard->shared->target;
    shard->saved_deleted = spans->deleted;
    shard->listed_ns = shard->highest = 0;
    for (uint32_t i = 0; i < spans->count; i++) {
        uint64_t index =
            spans->span[i].upto != 0 ? spans->span[i].upto : uplink_spans_reached(&spans->span[i]);

        shard->highest = index > shard->highest ? index : shard->highest;
    }
    spans->owner = rand_next(&shard->shared->random);
    if (spans->target == 0)
        shard->unsent_upto = shard->reply.response.applied_index;
    end_refill(shard);
    if (spans->target != shard->shared->target)
        adopt_target(shard);
    if (spans->history != 0 && spans->history != shard->shared->history)
        skip_deletes(shard);
    if (!spans->suspect)
        uplink_shard_trust(shard);
    spans->history = shard->shared->history;
    shard->changed |= shard->reply.mark.version == 0;
    return ERR_OK;
}

/* Remove finished deletes from the mark. MARK_CLEAR compares no version, so it may remove only
 * those that a saved mark counts as done. */
static enum err clear_done(struct uplink_shard *shard)
{
    struct mark_request request = {.op = MARK_CLEAR, .deletes_upto = shard->saved_deleted};
    const struct mark *mark = &shard->reply.mark;
    struct reader tombstones = reader_on(mark->deletes.data, mark->deletes.size);
    struct reader removals = reader_on(mark->removals.data, mark->removals.size);
    struct removal oldest;

    if (!shard->shared->wants_deletes)
        request.deletes_upto = shard->reply.response.applied_index;
    if (!next_delete(&tombstones, &removals, &oldest, NULL) ||
        oldest.tombstone.index > request.deletes_upto)
        return ERR_OK;
    return call(shard, &request);
}

enum err uplink_shard_poll(struct uplink_shard *shard)
{
    enum err err = call(shard, &(struct mark_request){.op = MARK_GET});

    if (err == ERR_OK && !shard->loaded)
        err = load(shard);
    if (err == ERR_OK && !shard->spans.has_journal && shard->shared->can_verify &&
        shard->shared->source->has_journals) {
        shard->spans.has_journal = true;
        shard->changed |= shard->reply.mark.ranges[0].since != 0;
    }
    if (err == ERR_OK && !has_settings(shard))
        shard->changed = shard->urgent = true;
    return err == ERR_OK ? clear_done(shard) : err;
}

enum err uplink_shard_refresh(struct uplink_shard *shard)
{
    enum err err = call(shard, &(struct mark_request){.op = MARK_GET});

    return err == ERR_OK && !shard->loaded ? err_set(ERR_SEQUENCE, "its position has changed")
                                           : err;
}

/* ---- Saving -------------------------------------------------------------------------------- */

enum err uplink_shard_checkpoint(struct uplink_shard *shard, uint64_t page, uint64_t now_ns)
{
    enum err err;

    CHECK(!shard->checkpoint.open);
    CHECK(shard->loaded);
    err = uplink_spans_write(&shard->spans, &shard->checkpoint.mark, &shard->checkpoint.state);
    if (err != ERR_OK)
        return err;
    shard->checkpoint.open = true;
    shard->checkpoint.page = page;
    shard->checkpoint.taken_ns = now_ns;
    shard->checkpoint.deleted = shard->spans.deleted;
    shard->checkpoint.listed_ns = shard->listed_ns;
    if (shard->spans.span[shard->spans.count - 1].upto == 0)
        shard->listed_ns = 0;
    shard->changed = shard->urgent = false;
    return ERR_OK;
}

enum err uplink_shard_save(struct uplink_shard *shard, uint64_t settled)
{
    struct mark_request request = {.op = MARK_SET, .mark = shard->checkpoint.mark};
    struct uplink_shared *shared = shard->shared;
    const struct mark_gap *refused = &shared->refused;
    enum err err;

    CHECK(shard->loaded);
    CHECK(shard->checkpoint.open);
    CHECK(shard->checkpoint.page <= settled);
    DCHECK(shard->checkpoint.deleted >= shard->saved_deleted);
    request.mark.version = shard->reply.mark.version;
    request.mark.wants_deletes = shared->wants_deletes;
    request.mark.wants_pruning = shard->shared->wants_pruning;
    request.mark.refused = shard->reply.mark.refused;
    request.mark.refusal =
        refused->count > 0 ? slice_from_text(shared->refusal) : shard->reply.mark.refusal;
    mark_gap_add(&request.mark.refused, refused->count, refused->first_ns, refused->last_ns);
    err = call(shard, &request);
    if (err != ERR_OK)
        return err;
    shared->refused = (struct mark_gap){0};
    shard->has_unsaved_loss = false;
    shard->saved_deleted = shard->checkpoint.deleted;
    shard->checkpoint.open = false;
    shard->owned = true;
    return ERR_OK;
}

enum err uplink_shard_own(struct uplink_shard *shard)
{
    struct uplink_source *source = shard->shared->source;
    enum err err;

    if (shard->owned)
        return ERR_OK;
    /* Nothing was sent since the mark was loaded, so there is no page to wait for. */
    shard->checkpoint.open = false;
    err = uplink_shard_checkpoint(shard, 0, source->ops->clock(source).now_ns);
    return err == ERR_OK ? uplink_shard_save(shard, 0) : err;
}
