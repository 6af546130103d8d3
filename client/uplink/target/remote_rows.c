/* - turns pages into blocks for the center, with its names for series and fields. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/message.h"
#include "client/lib/rows.h"
#include "client/uplink/target/remote_internal.h"
#include "client/uplink/target/target_page.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/quota.h"
#include "storage/block/block.h"
#include "storage/text/quote.h"

/* How long the center's default policy is cached. The sender pauses each time that it is
 * requested. */
#define RESOLVED_NS UINT64_C(300000000000)

enum { NAME_COST = 64 }; /* The bytes that a cached series or field takes besides its name. */

/* A field of the page, and how it is stored at the center. */
struct mapping {
    const struct column *column;
    struct slice name; /* Its name there, borrowed from the table; empty if it cannot be stored. */
    bool renamed;
    bool over_quota; /* It has no name because a quota has refused it. */
    /* Another field of the page whose own name is this new name. That one takes precedence. */
    const struct column *rival;
};

struct writer {
    struct remote *remote;
    struct target_page_reader reader;
    struct mapping *mappings;  /* Owned. One for each of the reader's fields. */
    struct line_field *fields; /* Owned, and of the same length. It holds the fields of one row. */
    struct table *table;       /* NULL until the first series was found. */
    uint64_t now_ns;
    char quota_error[ERR_DETAIL_MAX]; /* The center's last error about a quota. */
};

/* ---- Collecting ---------------------------------------------------------------------------- */

static void on_rows(void *ctx)
{
    (void)ctx; /* No timer is needed, because remote_rows_flush() decides when rows leave. */
}

enum err remote_rows_open(struct remote *remote)
{
    struct rows_options options = {.shards = remote->shard_count,
                                   .batch_rows = BLOCK_ROWS_MAX,
                                   .bytes_max = SIZE_MAX,
                                   .on_batch = remote_shards_add,
                                   .on_rows = on_rows,
                                   .ctx = remote};

    for (uint32_t i = 0; remote->names != NULL && i < names_series_count(remote->names); i++) {
        struct series *series = names_series_at(remote->names, i);

        names_set_id(series, 0, BLOCK_ID_NONE);
        series->batch = 0;
    }
    remote->resolved_ns = 0;
    return rows_new(&options, &remote->rows);
}

void remote_rows_close(struct remote *remote)
{
    rows_free(remote->rows);
    remote->rows = NULL;
    remote->collected_page = remote->collected_values = remote->collected_bytes = 0;
}

void remote_rows_forget(struct remote *remote)
{
    CHECK(remote->flight_bytes == 0);
    CHECK(remote->collected_values == 0);
    for (uint32_t i = 0; remote->shards != NULL && i < remote->shard_count; i++)
        remote->shards[i].cutoff_ends_ns = 0;
    names_free(remote->names);
    remote->names = NULL;
    remote->names_bytes = 0;
    remote->types_changed = false;
}

/* Build blocks from all collected rows. `open_page` is the page that may still get more rows, or 0
 * if none is being written. */
static enum err cut(struct remote *remote, uint64_t open_page)
{
    uint64_t before = remote->flight_bytes;
    enum err err = rows_cut_all(remote->rows);

    if (err != ERR_OK)
        return err;
    if (remote->collected_values > 0)
        pace_encoded(&remote->pace, remote->collected_values, remote->flight_bytes - before);
    remote->collected_values = remote->collected_bytes = 0;
    remote->collected_page = open_page;
    remote_shards_settle(remote);
    return remote->failure.code == ERR_OK ? ERR_OK : err_restore(&remote->failure);
}

enum err remote_rows_flush(struct remote *remote)
{
    return cut(remote, 0);
}

/* In the middle of a page, send what was collected, and wait until at most `bytes` are in
 * flight. */
static enum err send_down_to(struct remote *remote, uint64_t bytes)
{
    enum err err = cut(remote, remote->target.state.written);

    if (err == ERR_OK)
        err = remote_connection_turn(remote->conn, 0);
    while (err == ERR_OK && remote->flight_bytes > bytes)
        err = remote_connection_turn(remote->conn, UINT64_MAX);
    return err;
}

/* ---- The center's policy ------------------------------------------------------------------- */

enum err remote_rows_resolve(struct remote *remote, struct policy_storage *ret_storage)
{
    struct remote_call call = {.type = FRAME_RESOLVE};
    enum err err;

    bytes_put_text(&call.request, remote->target.options.into);
    err = remote_connection_call(remote->conn, &call, 1);
    if (err == ERR_OK &&
        (call.response.size == 0 ||
         !policy_join((struct slice){(const char *)call.response.data, call.response.size},
                      (struct slice){"", 0}, ret_storage)))
        err = err_set(ERR_INVALID, "invalid response of %zu bytes to RESOLVE", call.response.size);
    bytes_fini(&call.request);
    bytes_fini(&call.response);
    return err;
}

/* Make sure that the cache of names exists, is for the policy that `into` refers to now, and is
 * within its size limit. */
static enum err renew_names(struct remote *remote)
{
    struct policy_storage storage;
    enum err err;

    if (remote->resolved_ns != 0 && clk_now_ns() - remote->resolved_ns < RESOLVED_NS &&
        remote->names_bytes <= REMOTE_NAMES_BYTES)
        return ERR_OK;
    err = remote_rows_resolve(remote, &storage);
    if (err == ERR_OK && remote->names != NULL &&
        (remote->names_bytes > REMOTE_NAMES_BYTES ||
         !slice_equal(names_database(remote->names), policy_storage_name(&storage)))) {
        err = send_down_to(remote, 0); /* Blocks in flight point to their series. */
        if (err == ERR_OK)
            remote_rows_forget(remote);
    }
    if (err == ERR_OK && remote->names == NULL)
        err = names_new(policy_storage_name(&storage), remote->shard_count, &remote->names);
    if (err == ERR_OK)
        remote->resolved_ns = clk_now_ns();
    return err;
}

/* ---- Fields -------------------------------------------------------------------------------- */

/* Give a field a name at the center, or an empty one if `name` is not valid. */
static enum err name_field(struct writer *writer, struct mapping *mapping, struct slice name)
{
    uint32_t count = writer->table->field_count;
    struct field *field;
    enum err err = names_field(writer->table, name.data, name.size, &field);

    mapping->name =
        err == ERR_OK ? (struct slice){field->name, field->size} : (struct slice){"", 0};
    if (writer->table->field_count > count)
        writer->remote->names_bytes += name.size + NAME_COST;
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

/* Find a field that was named before. The result is borrowed until another field is added. */
static struct field *field_of(const struct writer *writer, struct slice name)
{
    struct field *field = NULL;

    CHECK(names_field(writer->table, name.data, name.size, &field) == ERR_OK);
    return field;
}

/* Skip the new fields of a group that has reached its quota. Waiting for the quota would let one
 * device stop the rows of all others. Returns ERR_END, or ERR_LIMIT if no field belongs to that
 * group. */
static enum err skip_group(struct writer *writer, struct slice table_key,
                           const struct remote_call *call)
{
    enum err err = ERR_LIMIT;

    for (uint32_t i = 0; i < writer->reader.field_count; i++) {
        struct mapping *mapping = &writer->mappings[i];
        struct quota_groups groups = quota_groups_of_field(table_key, mapping->name);

        if (mapping->name.size > 0 && field_of(writer, mapping->name)->type == 0 &&
            quota_groups_have(&groups, call->full_group)) {
            mapping->name.size = 0;
            mapping->over_quota = true;
            err = ERR_END;
        }
    }
    (void)snprintf(writer->quota_error, sizeof writer->quota_error, "%.*s",
                   (int)call->response.size, (const char *)call->response.data);
    return err_set(err, "%s", writer->quota_error);
}

static enum err request_types(struct writer *writer, struct message_declare *request,
                              struct message_declare *decided)
{
    struct remote_call call = {.type = FRAME_DECLARE};
    enum err err;

    request->table_key = (struct slice){(const char *)writer->table->key, writer->table->key_size};
    message_put_declare(request, &call.request);
    err = remote_connection_call(writer->remote->conn, &call, 1);
    if (err == ERR_OK && call.full_group != 0)
        err = skip_group(writer, request->table_key, &call);
    if (err == ERR_OK)
        err = message_get_declare(call.response.data, call.response.size, decided);
    if (err == ERR_OK && decided->count != request->count)
        err = err_set(ERR_INVALID, "%u fields were declared, but the response has %u",
                      request->count, decided->count);
    for (uint32_t i = 0; err == ERR_OK && i < request->count; i++)
        field_of(writer, request->fields[i].name)->type = (enum field_type)decided->fields[i].type;
    request->count = 0;
    bytes_fini(&call.request);
    bytes_fini(&call.response);
    return err;
}

/* Have the center decide the types that are not known yet. Returns ERR_END if some fields were
 * skipped, and the others have to be declared again. */
static enum err try_declare(struct writer *writer)
{
    struct message_declare *both = NULL;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < writer->reader.field_count && err == ERR_OK; i++) {
        const struct mapping *mapping = &writer->mappings[i];

        if (mapping->name.size == 0 || field_of(writer, mapping->name)->type != 0)
            continue;
        if (both == NULL && (both = calloc(2, sizeof *both)) == NULL)
            return err_set(ERR_NO_MEMORY, "a declaration");
        both->fields[both->count++] =
            (struct message_declare_field){mapping->name, (uint8_t)mapping->column->type};
        if (both->count == FIELD_COUNT_MAX)
            err = request_types(writer, both, both + 1);
    }
    if (err == ERR_OK && both != NULL && both->count > 0)
        err = request_types(writer, both, both + 1);
    free(both);
    return err;
}

static enum err declare(struct writer *writer)
{
    enum err err = ERR_END;

    /* Each attempt but the last skips at least one field. */
    for (uint32_t i = 0; i <= writer->reader.field_count && err == ERR_END; i++)
        err = try_declare(writer);
    return err;
}

static bool conflicts(const struct writer *writer, const struct mapping *mapping)
{
    return mapping->name.size > 0 && field_of(writer, mapping->name)->type != mapping->column->type;
}

static void note_rename(const struct writer *writer, struct mapping *mapping)
{
    const struct target_options *options = &writer->remote->target.options;

    for (uint32_t i = 0; i < writer->reader.field_count; i++)
        if (!writer->mappings[i].renamed && slice_equal(writer->mappings[i].name, mapping->name))
            mapping->rival = writer->mappings[i].column;
    if (options->on_rename != NULL)
        options->on_rename(options->ctx, writer->reader.page->table,
                           slice_from_text(mapping->column->name), mapping->name);
}

/* Decide the name of each field at the center. A field is first declared under its own name. If
 * that has another type, it is declared under the name with a type suffix. If that conflicts too,
 * its values are skipped. */
static enum err map_fields(struct writer *writer)
{
    uint32_t count = writer->reader.field_count;
    char buffer[TARGET_NAME_SIZE];
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        writer->mappings[i].column = writer->reader.fields[i];
        err = name_field(writer, &writer->mappings[i],
                         slice_from_text(writer->reader.fields[i]->name));
    }
    if (err == ERR_OK)
        err = declare(writer);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct mapping *mapping = &writer->mappings[i];

        mapping->renamed = conflicts(writer, mapping);
        if (mapping->renamed)
            err = name_field(writer, mapping,
                             target_name_field(mapping->name, mapping->column->type, buffer));
    }
    if (err == ERR_OK)
        err = declare(writer);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct mapping *mapping = &writer->mappings[i];

        if (conflicts(writer, mapping))
            mapping->name.size = 0;
        else if (mapping->renamed && mapping->name.size > 0)
            note_rename(writer, mapping);
    }
    return err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* Find or add the series of a row. ERR_INVALID and ERR_LIMIT mean that it can have no key at the
 * center. */
static enum err find_series(struct writer *writer, uint32_t row, struct series **ret_series)
{
    struct names *names = writer->remote->names;
    uint32_t known = names_series_count(names), number = 0;
    struct tag tags[TAG_COUNT_MAX];
    size_t count = 0;
    enum err err = target_page_tags(&writer->reader, row, tags, &count);

    if (err == ERR_OK)
        err = names_series(names, writer->reader.page->table, tags, count, &number);
    if (err != ERR_OK)
        return err;
    *ret_series = names_series_at(names, number);
    if (number == known)
        writer->remote->names_bytes += (*ret_series)->key_size + NAME_COST;
    return ERR_OK;
}

/* Add the first `count` of writer->fields, which take about `bytes` before compression. */
static enum err add_row(struct writer *writer, struct series *series, uint32_t row, uint32_t count,
                        uint64_t bytes, bool has_text)
{
    struct remote *remote = writer->remote;
    int64_t time_ns = (int64_t)writer->reader.times[row];
    enum err err = ERR_OK;

    if (remote->collected_bytes + bytes > REMOTE_BLOCK_BYTES && remote->collected_values > 0)
        err = send_down_to(remote, REMOTE_FLIGHT_BYTES);
    if (err != ERR_OK)
        return err;
    if (has_text)
        err = rows_add(remote->rows, series, writer->table, time_ns, writer->fields, count,
                       (struct batch_tag){0});
    else
        err = rows_queue(remote->rows, series, writer->table, time_ns, writer->fields, count, 0,
                         (struct batch_tag){0});
    if (has_text && (err == ERR_TOO_LARGE || err == ERR_LIMIT)) {
        for (uint32_t i = 0; i < count; i++)
            target_page_skip(&writer->reader, TARGET_TOO_LARGE, row, writer->fields[i].type,
                             writer->fields[i].bits, err_detail());
        return ERR_OK;
    }
    remote->collected_values += count;
    remote->collected_bytes += bytes;
    return err;
}

static void skip_value(struct writer *writer, const struct mapping *mapping, uint32_t row)
{
    char why[ERR_DETAIL_MAX] = "";

    if (!mapping->over_quota && writer->reader.skipped[TARGET_REJECTED].values == 0)
        (void)snprintf(why, sizeof why,
                       "field \"%s\" cannot be stored as %s at the center, and its name with "
                       "\"_%s\" is taken or invalid too",
                       quote(slice_from_text(mapping->column->name)).text,
                       field_type_name(mapping->column->type),
                       field_type_name(mapping->column->type));
    target_page_skip(&writer->reader, TARGET_REJECTED, row, mapping->column->type,
                     mapping->column->values[row], mapping->over_quota ? writer->quota_error : why);
}

/* Add one row. If it is too wide or too large for a block, it is sent in parts, which the center
 * merges. */
static enum err write_row(struct writer *writer, struct series *series, uint32_t row)
{
    uint64_t bytes = 0;
    uint32_t count = 0;
    bool has_text = false;

    for (uint32_t i = 0; i < writer->reader.field_count; i++) {
        const struct mapping *mapping = &writer->mappings[i];
        const struct column *column = mapping->column;
        struct slice text = {"", 0};
        struct line_field *field;

        if (!column->present[row])
            continue;
        if (mapping->name.size == 0 || (mapping->rival != NULL && mapping->rival->present[row])) {
            skip_value(writer, mapping, row);
            continue;
        }
        if (column->type == FIELD_STRING)
            text = columns_text(column, row);
        if (count == FIELD_COUNT_MAX || (count > 0 && bytes + text.size > REMOTE_BLOCK_BYTES)) {
            enum err err = add_row(writer, series, row, count, bytes, has_text);

            if (err != ERR_OK)
                return err;
            bytes = count = 0;
        }
        field = &writer->fields[count++];
        field->name = mapping->name;
        field->type = column->type;
        if (column->type == FIELD_STRING)
            field->text = text;
        else
            field->bits = column->values[row];
        has_text |= column->type == FIELD_STRING;
        bytes += sizeof(uint64_t) + text.size;
    }
    return count == 0 ? ERR_OK : add_row(writer, series, row, count, bytes, has_text);
}

static bool is_too_old(const struct writer *writer, const struct series *series, uint32_t row)
{
    const struct remote_shard *shard = &writer->remote->shards[series->shard];

    return writer->now_ns < shard->cutoff_ends_ns &&
           (int64_t)writer->reader.times[row] < shard->cutoff_ns;
}

/* Begin the rows of a series. If they have to be skipped, *series is set to NULL and `why` to the
 * reason. */
static enum err begin_series(struct writer *writer, uint32_t row, struct series **series,
                             struct err_note *why)
{
    enum err err = find_series(writer, row, series);

    if (err != ERR_OK) {
        *series = NULL;
        err_save(why, err);
        return err == ERR_NO_MEMORY ? err : ERR_OK;
    }
    if (names_id(*series, 0) == BLOCK_ID_NONE)
        writer->remote->collected_bytes += (*series)->key_size;
    if (writer->table != NULL)
        return ERR_OK;
    writer->table = names_table(writer->remote->names, (*series)->table);
    return map_fields(writer);
}

static enum err write_rows(struct writer *writer)
{
    const struct target_page *page = writer->reader.page;
    struct series *series = NULL;
    struct err_note why = {.code = ERR_OK};
    enum err err = ERR_OK;

    for (uint32_t row = page->first; row < page->first + page->count && err == ERR_OK; row++) {
        if (target_page_begins_series(&writer->reader, row))
            err = begin_series(writer, row, &series, &why);
        if (err != ERR_OK)
            break;
        if (series == NULL)
            target_page_skip_row(&writer->reader, TARGET_TOO_LARGE, row, why.detail);
        else if (is_too_old(writer, series, row))
            target_page_skip_row(&writer->reader, TARGET_TOO_OLD, row,
                                 "the center's database does not retain rows of this age");
        else
            err = write_row(writer, series, row);
    }
    return err;
}

static enum err write_page(struct writer *writer)
{
    enum err err = renew_names(writer->remote);

    if (err != ERR_OK)
        return err;
    writer->mappings = calloc(writer->reader.field_count + 1, sizeof *writer->mappings);
    writer->fields = calloc(writer->reader.field_count + 1, sizeof *writer->fields);
    if (writer->mappings == NULL || writer->fields == NULL)
        return err_set(ERR_NO_MEMORY, "a page of %u fields", writer->reader.field_count);
    return write_rows(writer);
}

enum err remote_rows_write(struct remote *remote, const struct target_page *page)
{
    struct writer writer = {.remote = remote, .now_ns = clk_now_ns()};
    enum err err = target_page_open(&writer.reader, &remote->target, page);
    struct err_note note;

    if (remote->collected_page == 0)
        remote->collected_page = remote->target.state.written;
    if (err == ERR_OK && page->count > 0)
        err = write_page(&writer);
    err_save(&note, err);
    target_page_close(&writer.reader);
    free(writer.mappings);
    free(writer.fields);
    if (err != ERR_OK)
        return err_restore(&note);
    if (remote->collected_values == 0 || remote->collected_values > pace_page(&remote->pace) / 2)
        err = cut(remote, 0);
    if (err == ERR_OK)
        err = remote_connection_turn(remote->conn, 0);
    while (err == ERR_OK && remote->flight_bytes > REMOTE_FLIGHT_BYTES)
        err = remote_connection_turn(remote->conn, UINT64_MAX);
    return err;
}
