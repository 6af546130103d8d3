/*
 * draft_repeat.c - decides whether a row may replace an earlier one of the same import (draft.h).
 */
#include <inttypes.h>

#include "client/cli/read/draft.h"

static struct repeats *repeats_of(struct draft *draft)
{
    return draft->surveying ? &draft->surveyed : &draft->repeats;
}

/* Whether the row may replace an earlier one. */
static bool may_replace(const struct draft *draft, bool is_in_own_file)
{
    return draft->options->keeps_last || (draft->states_tags && draft->options->replaces) ||
           (draft->may_replace && is_in_own_file);
}

/* Rows that may replace any other are compared only to be counted. That is not worth a cache miss
 * for each row once the count has become inexact. */
static bool is_pointless(struct draft *draft)
{
    return repeats_of(draft)->has_forgotten &&
           may_replace(draft, draft->lines_before == 0 && !draft->options->has_more_texts);
}

bool draft_repeat_begin(struct draft *draft)
{
    uint64_t column = known_number(&draft->known, draft->slots[0].column);

    if (is_pointless(draft))
        return false;
    if (draft->continues || draft->has_series_hash)
        repeats_continue(repeats_of(draft), &draft->row, column);
    else
        repeats_begin(repeats_of(draft), &draft->row, column);
    draft->has_series_hash = true;
    return true;
}

/* Say how the user can keep the row apart from the one in line `earlier` of the import. */
static enum err explain_repeat(const struct draft *draft, uint64_t earlier)
{
    if (draft->options->tag_count > 0 && draft_check_names(draft) != ERR_OK)
        return err_wrap(ERR_CANCELED, "the row would overwrite an earlier one");
    if (earlier <= draft->lines_before && draft->states_tags)
        return err_set(ERR_CANCELED,
                       "the row has the same tags and timestamp as a row of an earlier file, and "
                       "other values: import each file with its own --tag NAME=VALUE, or add "
                       "--replace to keep the later row");
    if (draft->states_tags)
        return err_set(ERR_CANCELED,
                       "the row has the same tags and timestamp as line %" PRIu64 ", and other "
                       "values: import the rows of each device with its own --tag NAME=VALUE, or "
                       "add --replace to keep the later row",
                       earlier - draft->lines_before);
    if (draft->options->is_blind)
        return err_set(ERR_CANCELED,
                       "the row would overwrite an earlier one with the same timestamp: name the "
                       "tag columns with --tags, or the zone of local times with --zone; keeping "
                       "the later row needs the role reader");
    if (earlier <= draft->lines_before)
        return err_set(ERR_CANCELED,
                       "the row has the same tags and timestamp as a row of an earlier file, and "
                       "other values: import each file with its own --tag NAME=VALUE, name tag "
                       "columns with --tags, or add --tags '' to keep the later row");
    if (draft->rivals.clock.text[0] != '\0')
        return draft_rivals_check(draft);
    return err_set(ERR_CANCELED,
                   "the row has the same timestamp as line %" PRIu64
                   " and would overwrite it: name the tag columns with --tags%s, or a finer time "
                   "with --time; --tags '' keeps the later row",
                   earlier - draft->lines_before,
                   draft->time.is_local && draft->options->zone == NULL
                       ? ", the zone of local times with --zone"
                       : "");
}

/* A survey has not converted the value yet, but 5 and 5.0 must be equal for it too. */
static uint64_t hash_value(const struct line_field *field, const struct draft_slot *slot)
{
    uint64_t bits;

    if (slot->is_read ? field->type != FIELD_STRING
                      : slot->form == DRAFT_TYPED && slot->own_type != FIELD_STRING)
        return field->bits;
    if (field->type == FIELD_FLOAT &&
        cell_read_of(slot->plain, cell_trim(field->text), FIELD_FLOAT, '.', &bits))
        return bits;
    return key_hash(field->text.data, field->text.size);
}

enum err draft_repeat_check(struct draft *draft, struct repeats_result *ret_result)
{
    const struct line *row = &draft->row;
    bool is_open;
    enum err err;

    *ret_result = (struct repeats_result){0};
    draft->is_doubtful = false;
    if (!row->has_time || is_pointless(draft))
        return ERR_OK;
    for (uint32_t i = 0; i < row->field_count; i++) {
        draft->hashes[i].column = known_number(&draft->known, draft->slots[i].column);
        draft->hashes[i].hash = hash_value(&row->fields[i], &draft->slots[i]);
    }
    err = repeats_add(repeats_of(draft), row, draft->hashes, draft->lines_before + draft->line,
                      ret_result);
    is_open = ret_result->is_within && !draft->surveying &&
              (draft->repeats.has_forgotten || draft->known.forgotten > 0);
    draft->is_doubtful = is_open && draft->options->checks_doubtful && !may_replace(draft, true);
    draft->summary.is_partial |= is_open && !draft->is_doubtful;
    if (err != ERR_OK || ret_result->changed == 0 ||
        may_replace(draft, ret_result->line > draft->lines_before))
        return err;
    return explain_repeat(draft, ret_result->line);
}
