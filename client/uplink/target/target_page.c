#include "client/uplink/target/target_page.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/codec/column_string.h"

static enum err add_tag(struct target_page_reader *reader, const struct column *column)
{
    struct target_page_tag *tag = &reader->tags[reader->tag_count++];
    char buffer[TARGET_NAME_SIZE];

    tag->column = column;
    tag->name = target_name_tag(&reader->target->state.tag, slice_from_text(column->name), buffer);
    if (tag->name.data != buffer)
        return ERR_OK;
    tag->name.data = tag->renamed = strdup(buffer);
    return tag->renamed != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "the name of a tag");
}

enum err target_page_open(struct target_page_reader *reader, struct target *target,
                          const struct target_page *page)
{
    const struct columns *columns = page->columns;
    enum err err = ERR_OK;

    CHECK((uint64_t)page->first + page->count <= columns->rows);
    *reader = (struct target_page_reader){
        .target = target,
        .page = page,
        .tags = calloc(columns->count + 1, sizeof *reader->tags),
        .fields = calloc(columns->count + 1, sizeof(const struct column *)),
    };
    if (reader->tags == NULL || reader->fields == NULL)
        return err_set(ERR_NO_MEMORY, "a page of %u columns", columns->count);
    for (uint32_t i = 0; i < columns->count && page->count > 0 && err == ERR_OK; i++) {
        const struct column *column = &columns->columns[i];

        if (memchr(column->present + page->first, 1, page->count) == NULL)
            continue;
        if (column->kind == COLUMN_TIME)
            reader->times = column->values;
        else if (column->kind == COLUMN_TAG)
            err = add_tag(reader, column);
        else
            reader->fields[reader->field_count++] = column;
    }
    if (err == ERR_OK && reader->field_count > 0 && reader->times == NULL)
        return err_set(ERR_INVALID, "a page of rows has no timestamps");
    return err;
}

void target_page_close(struct target_page_reader *reader)
{
    for (enum target_reason reason = 0; reason < TARGET_REASONS; reason++) {
        struct target_refusal *refusal = &reader->skipped[reason];

        refusal->reason = reason;
        refusal->table = reader->page->table;
        refusal->text = reader->why[reason];
        if (refusal->values > 0)
            target_refuse(reader->target, refusal);
    }
    for (uint32_t i = 0; i < reader->tag_count; i++)
        free(reader->tags[i].renamed);
    free(reader->tags);
    free(reader->fields);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

bool target_page_begins_series(const struct target_page_reader *reader, uint32_t row)
{
    if (row == reader->page->first)
        return true;
    for (uint32_t i = 0; i < reader->tag_count; i++) {
        const struct column *column = reader->tags[i].column;

        if (column->present[row] != column->present[row - 1])
            return true;
        if (column->present[row] && column->values[row] != column->values[row - 1] &&
            !slice_equal(columns_text(column, row), columns_text(column, row - 1)))
            return true;
    }
    return false;
}

enum err target_page_tags(const struct target_page_reader *reader, uint32_t row,
                          struct tag ret_tags[TAG_COUNT_MAX], size_t *ret_count)
{
    const struct target_tag *own = &reader->target->state.tag;
    size_t count = 0;

    if (own->name[0] != '\0')
        ret_tags[count++] = (struct tag){slice_from_text(own->name), slice_from_text(own->value)};
    for (uint32_t i = 0; i < reader->tag_count; i++) {
        const struct target_page_tag *tag = &reader->tags[i];

        if (!tag->column->present[row] || column_string_size(tag->column->values[row]) == 0)
            continue;
        if (count == TAG_COUNT_MAX)
            return err_set(ERR_LIMIT, "a series has more than %d tags with that of the site",
                           (int)TAG_COUNT_MAX);
        ret_tags[count++] = (struct tag){tag->name, columns_text(tag->column, row)};
    }
    *ret_count = count;
    return ERR_OK;
}

/* ---- Values that are skipped --------------------------------------------------------------- */

void target_page_widen(struct target_refusal *refusal, int64_t time_ns, uint64_t values)
{
    if (refusal->values == 0 || time_ns < refusal->first_ns)
        refusal->first_ns = time_ns;
    if (refusal->values == 0 || time_ns > refusal->last_ns)
        refusal->last_ns = time_ns;
    refusal->values += values;
}

void target_page_skip(struct target_page_reader *reader, enum target_reason reason, uint32_t row,
                      enum field_type type, uint64_t bits, const char *why)
{
    if (!target_page_is_value(type, bits))
        return;
    if (reader->skipped[reason].values == 0)
        (void)snprintf(reader->why[reason], sizeof reader->why[reason], "%s", why);
    target_page_widen(&reader->skipped[reason], (int64_t)reader->times[row], 1);
}

void target_page_skip_row(struct target_page_reader *reader, enum target_reason reason,
                          uint32_t row, const char *why)
{
    for (uint32_t i = 0; i < reader->field_count; i++) {
        const struct column *column = reader->fields[i];

        if (column->present[row])
            target_page_skip(reader, reason, row, column->type, column->values[row], why);
    }
}
