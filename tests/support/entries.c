#include "tests/support/entries.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/types.h"
#include "storage/block/block_builder.h"
#include "storage/block/block_mixed.h"
#include "storage/block/block_reader.h"
#include "storage/block/series_selector.h"
#include "storage/block/tombstone.h"

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static struct slice database_of(const char *table)
{
    const char *slash = strchr(table, '/');

    return slash == NULL ? text("db") : (struct slice){table, (size_t)(slash - table)};
}

static struct slice name_of(const char *table)
{
    const char *slash = strchr(table, '/');

    return text(slash == NULL ? table : slash + 1);
}

size_t entries_key(const char *table, const char *host, char *ret_key)
{
    struct tag tag = {text("host"), text(host)};
    size_t size = key_write(database_of(table), name_of(table), &tag, 1, ret_key, 256);

    CHECK(size > 0);
    return size;
}

static void add_value(struct block_builder *builder, const struct entries_value *value)
{
    enum err err;

    if (value->field == NULL)
        return;
    if (value->type == FIELD_STRING)
        err = block_builder_string(builder, value->field, strlen(value->field), value->text,
                                   strlen(value->text));
    else
        err = block_builder_value(builder, value->field, strlen(value->field), value->type,
                                  value->bits);
    CHECK(err == ERR_OK);
}

static bool same_row(const struct entries_value *a, const struct entries_value *b)
{
    return strcmp(a->table, b->table) == 0 && strcmp(a->host, b->host) == 0 &&
           a->time_ns == b->time_ns;
}

/* Find the series of the row that begins with `values`, in the mixed section of its fields. */
static uint32_t find_mixed(struct block_builder *builder, const struct entries_value *values,
                           size_t count, struct slice key)
{
    struct bytes section = {0};
    uint32_t series;

    block_mixed_begin_key(database_of(values->table), &section);
    for (size_t i = 0; i < count && same_row(values, &values[i]); i++)
        bytes_put_slice(&section, text(values[i].field));
    CHECK(block_builder_mixed_series(
              builder, bytes_slice(&section), key,
              key_hash(key.data, key.size) + key_hash(section.data, section.size),
              values->id == 0 ? BLOCK_ID_NONE : values->id - 1, &series) == ERR_OK);
    bytes_fini(&section);
    return series;
}

static struct buf *make_block(const struct entries_from *from, const struct entries_value *values,
                              size_t count, bool mixes)
{
    struct entry_header header = {.kind = ENTRY_BLOCK,
                                  .shard = from->shard,
                                  .producer = from->producer,
                                  .epoch = from->epoch,
                                  .sequence = from->sequence};
    struct block_builder *builder;
    struct buf *entry = NULL;
    enum err err = block_builder_new(&builder);

    CHECK(err == ERR_OK);
    for (size_t i = 0; i < count; i++) {
        char key[256];
        char table_key[256];
        size_t size = entries_key(values[i].table, values[i].host, key);
        size_t table_size = key_write_table(database_of(values[i].table), name_of(values[i].table),
                                            table_key, sizeof table_key);
        bool is_first = i == 0 || !same_row(&values[i - 1], &values[i]);
        uint32_t series = 0;

        if (!mixes || name_of(values[i].table).data[0] != 'm')
            err =
                block_builder_series(builder, key, size, table_size, key_hash(key, size),
                                     values[i].id == 0 ? BLOCK_ID_NONE : values[i].id - 1, &series);
        else if (is_first)
            series = find_mixed(builder, values + i, count - i, (struct slice){key, size});
        CHECK(err == ERR_OK);
        if (values[i].field != NULL && is_first) {
            err = block_builder_row(builder, series, values[i].time_ns);
            CHECK(err == ERR_OK);
        }
        add_value(builder, &values[i]);
    }
    err = block_builder_finish(builder, sizeof header, &entry, NULL);
    CHECK(err == ERR_OK);
    block_builder_free(builder);
    header.size = entry->size;
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
    return entry;
}

struct buf *entries_block(const struct entries_from *from, const struct entries_value *values,
                          size_t count)
{
    return make_block(from, values, count, false);
}

struct buf *entries_mixed_block(const struct entries_from *from, const struct entries_value *values,
                                size_t count)
{
    return make_block(from, values, count, true);
}

struct buf *entries_seal(uint32_t shard, uint64_t upto)
{
    return entries_drop(shard, upto, NULL, 0);
}

struct buf *entries_drop(uint32_t shard, uint64_t upto, const struct seal_database *databases,
                         uint32_t count)
{
    struct buf *entry = seal_order_entry(
        shard, upto, &(struct seal_content){.databases = databases, .database_count = count});

    CHECK(entry != NULL);
    return entry;
}

struct buf *entries_delete(uint32_t shard, uint64_t upto, const char *table, const char *host,
                           int64_t first_ns, int64_t last_ns)
{
    struct tombstone tombstone = {.first_ns = first_ns, .last_ns = last_ns};
    struct bytes bytes = {0};
    struct buf *entry;
    char key[256];

    tombstone.table_key =
        (struct slice){key, key_write_table(database_of(table), name_of(table), key, sizeof key)};
    if (host != NULL) {
        tombstone.conditions[0].tag = text("host");
        tombstone.conditions[0].value = text(host);
        tombstone.condition_count = 1;
    }
    tombstone_put(&tombstone, &bytes);
    entry = seal_order_entry(shard, upto,
                             &(struct seal_content){.tombstone = {(char *)bytes.data, bytes.size}});
    CHECK(entry != NULL);
    bytes_fini(&bytes);
    return entry;
}

struct buf *entries_delete_part(const struct entries_part *part)
{
    struct bytes tables = {0}, choice = {0}, fields = {0}, bytes = {0};
    struct buf *entry;

    series_selector_set_put(&(struct slice){"cpu", 3}, 1, &tables);
    if (part->field != NULL)
        series_selector_set_put(&(struct slice){part->field, strlen(part->field)}, 1, &fields);
    if (part->host != NULL) {
        size_t begun = series_selector_begin(SERIES_SELECTOR_IN, &choice);

        bytes_put_string(&choice, "host", 4);
        series_selector_set_put(&(struct slice){part->host, strlen(part->host)}, 1, &choice);
        series_selector_end(begun, &choice);
    }
    tombstone_put(&(struct tombstone){.table_key = {"\2db", 3},
                                      .first_ns = part->first_ns,
                                      .last_ns = part->last_ns,
                                      .tables = {(char *)tables.data, tables.size},
                                      .choice = {(char *)choice.data, choice.size},
                                      .fields = {(char *)fields.data, fields.size},
                                      .rows = part->rows},
                  &bytes);
    entry = seal_order_entry(0, 0,
                             &(struct seal_content){.tombstone = {(char *)bytes.data, bytes.size}});
    CHECK(entry != NULL);
    bytes_fini(&tables);
    bytes_fini(&choice);
    bytes_fini(&fields);
    bytes_fini(&bytes);
    return entry;
}

struct buf *entries_compact(uint32_t shard, uint64_t upto,
                            const struct seal_compaction *compactions, uint32_t count)
{
    return entries_clean(shard, upto, NULL, 0, compactions, count);
}

struct buf *entries_clean(uint32_t shard, uint64_t upto, const struct seal_clean *cleans,
                          uint32_t clean_count, const struct seal_compaction *compactions,
                          uint32_t count)
{
    struct buf *entry = seal_order_entry(shard, upto,
                                         &(struct seal_content){.compactions = compactions,
                                                                .compaction_count = count,
                                                                .cleans = cleans,
                                                                .clean_count = clean_count});

    CHECK(entry != NULL);
    return entry;
}

void entries_stamp(struct buf *entry, const uint32_t *ids)
{
    uint8_t *block = entry->bytes + sizeof(struct entry_header);
    struct block_view view;

    CHECK(block_view(block, entry->size - sizeof(struct entry_header), true, &view) == ERR_OK);
    block_stamp(block, &view, ids);
}

struct buf *entries_copy(const struct buf *entry)
{
    struct buf *copy = buf_new(entry->size);

    CHECK(copy != NULL);
    memcpy(copy->bytes, entry->bytes, entry->size);
    copy->size = entry->size;
    return copy;
}
