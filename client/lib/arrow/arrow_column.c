#include "client/lib/arrow/arrow_column.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "storage/text/encoding.h"

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory for a record batch");
}

/* ---- Building ------------------------------------------------------------------------------ */

static size_t values_size(unsigned kind, uint32_t rows)
{
    if (kind == FIELD_BOOL)
        return rows / 8 + 1;
    return (size_t)rows * (kind == STATEMENT_TAG ? sizeof(int32_t) : sizeof(uint64_t));
}

/* Mapping the pages of a large buffer at once is much faster than a fault for each. It is only a
 * hint, which kernels before 5.14 reject. */
static void populate(uint8_t *memory, size_t size)
{
    enum { PAGE_MAX = 64 * 1024 };
    size_t skipped = -(uintptr_t)memory % PAGE_MAX;

    if (size >= 2 * PAGE_MAX)
        (void)madvise(memory + skipped, size - skipped, MADV_POPULATE_WRITE);
}

enum err arrow_column_begin(struct arrow_column *column, uint32_t rows)
{
    arrow_column_fini(column);
    column->valid = calloc(rows / 8 + 1, 1);
    if (column->kind != FIELD_STRING)
        column->values = calloc(values_size(column->kind, rows), 1);
    if (column->valid == NULL || (column->values == NULL && column->kind != FIELD_STRING))
        return no_memory();
    if (column->values != NULL)
        populate(column->values, values_size(column->kind, rows));
    return ERR_OK;
}

void arrow_column_fini(struct arrow_column *column)
{
    free(column->valid);
    free(column->values);
    bytes_fini(&column->text);
    bytes_fini(&column->starts);
    key_index_fini(&column->index);
    *column = (struct arrow_column){.kind = column->kind};
}

static void set_bit(uint8_t *bits, uint32_t row)
{
    bits[row / 8] |= (uint8_t)(1u << row % 8);
}

static void set_bits(uint8_t *bits, uint32_t from, uint32_t to)
{
    for (; from < to && from % 8 != 0; from++)
        set_bit(bits, from);
    for (; from < to && to % 8 != 0; to--)
        set_bit(bits, to - 1);
    memset(bits + from / 8, 0xff, (to - from) / 8);
}

/* Set a bit for each flag that is not 0. The sum carries that into the high bit of its byte, and
 * the product gathers those bits. */
static void set_present(uint8_t *bits, uint32_t row, uint32_t count, const uint8_t *flags)
{
    const uint64_t low = UINT64_C(0x7f7f7f7f7f7f7f7f);
    uint32_t i = 0;

    for (uint64_t eight; i + 8 <= count; i += 8) {
        memcpy(&eight, flags + i, 8);
        eight = ((((eight & low) + low) | eight) & ~low) * UINT64_C(0x0002040810204081) >> 56;
        bits[(row + i) / 8] |= (uint8_t)(eight << row % 8);
        bits[(row + i) / 8 + 1] |= (uint8_t)(eight << row % 8 >> 8);
    }
    for (; i < count; i++)
        bits[(row + i) / 8] |= (uint8_t)((flags[i] != 0) << (row + i) % 8);
}

void arrow_column_set_many(struct arrow_column *column, uint32_t row, uint32_t count,
                           const uint8_t *present, const uint8_t *values)
{
    uint8_t *bools = column->values;

    if (present == NULL)
        set_bits(column->valid, row, row + count);
    else
        set_present(column->valid, row, count, present);
    if (column->kind != FIELD_BOOL)
        memcpy((uint64_t *)column->values + row, values, count * sizeof(uint64_t));
    for (uint32_t i = 0; column->kind == FIELD_BOOL && i < count; i++)
        bools[(row + i) / 8] |= (uint8_t)((values[i * sizeof(uint64_t)] != 0) << (row + i) % 8);
}

void arrow_column_set_bool(struct arrow_column *column, uint32_t row, bool value)
{
    set_bit(column->valid, row);
    if (value)
        set_bit(column->values, row);
}

static uint32_t string_count(const struct arrow_column *column)
{
    return (uint32_t)(column->starts.size / sizeof(int32_t));
}

/* Begin string number `at`. The ones that were skipped are empty. */
static void begin_string(struct arrow_column *column, uint32_t at)
{
    while (string_count(column) <= at && !column->starts.failed)
        bytes_put_u32(&column->starts, (uint32_t)column->text.size);
}

static enum err check_text(const struct arrow_column *column)
{
    if (column->text.size > INT32_MAX)
        return err_set(ERR_LIMIT, "a record batch has over 2 GiB of text in one column");
    return column->text.failed || column->starts.failed ? no_memory() : ERR_OK;
}

static struct slice string_at(const void *owner, uint32_t at)
{
    const struct arrow_column *column = owner;
    const uint32_t *starts = (const void *)column->starts.data;
    size_t end = at + 1 < string_count(column) ? starts[at + 1] : column->text.size;

    return (struct slice){(const char *)column->text.data + starts[at], end - starts[at]};
}

static bool find_entry(const struct arrow_column *column, struct slice text, uint32_t *ret_entry)
{
    *ret_entry =
        key_index_find(&column->index, column, string_at, text, key_hash(text.data, text.size));
    return *ret_entry != KEY_INDEX_NONE;
}

/* Entries must differ after their conversion to UTF-8. */
static enum err add_entry(struct arrow_column *column, struct slice stored, uint32_t *ret_entry)
{
    struct bytes buffer = {0};
    struct slice text = encoding_as_utf8(stored, &buffer);
    enum err err = ERR_OK;

    if (buffer.failed || key_index_reserve(&column->index, 1) != ERR_OK) {
        err = no_memory();
    } else if (!find_entry(column, text, ret_entry)) {
        *ret_entry = string_count(column);
        begin_string(column, *ret_entry);
        bytes_put(&column->text, text.data, text.size);
        err = check_text(column);
        if (err == ERR_OK)
            key_index_add(&column->index, key_hash(text.data, text.size), *ret_entry);
    }
    bytes_fini(&buffer);
    return err;
}

enum err arrow_column_set_text(struct arrow_column *column, uint32_t from, uint32_t to,
                               struct slice text)
{
    uint32_t entry = 0;
    enum err err = ERR_OK;

    if (column->kind == FIELD_STRING) {
        for (uint32_t row = from; row < to; row++) {
            set_bit(column->valid, row);
            begin_string(column, row);
            encoding_put_utf8(&column->text, text);
        }
        return check_text(column);
    }
    if (from < to && !find_entry(column, text, &entry))
        err = add_entry(column, text, &entry);
    if (err != ERR_OK)
        return err;
    set_bits(column->valid, from, to);
    for (uint32_t *at = (uint32_t *)column->values + from, *end = at + (to - from); at < end; at++)
        *at = entry;
    return ERR_OK;
}

/* ---- Arrays -------------------------------------------------------------------------------- */

struct array_data {
    void *buffers[3];             /* Owned. */
    struct ArrowArray **pointers; /* Owned: to the children. */
    /* For a dictionary, the number of other arrays that share this data. */
    _Atomic size_t sharers;
    struct ArrowArray dictionary;
    struct ArrowArray children[];
};

static void release_array(struct ArrowArray *array)
{
    struct array_data *data = array->private_data;

    array->release = NULL;
    if (atomic_fetch_sub(&data->sharers, 1) > 0)
        return;
    for (int64_t i = 0; i < array->n_children; i++) {
        if (data->children[i].release != NULL)
            data->children[i].release(&data->children[i]);
    }
    if (data->dictionary.release != NULL)
        data->dictionary.release(&data->dictionary);
    for (size_t i = 0; i < 3; i++)
        free(data->buffers[i]);
    free(data->pointers);
    free(data);
}

static struct array_data *new_array(struct ArrowArray *array, uint32_t rows, int buffers,
                                    uint32_t children)
{
    struct array_data *data = calloc(1, sizeof *data + children * sizeof *data->children);

    if (data == NULL || (children > 0 && !(data->pointers = calloc(children, sizeof(void *))))) {
        free(data);
        return NULL;
    }
    for (uint32_t i = 0; i < children; i++)
        data->pointers[i] = &data->children[i];
    *array = (struct ArrowArray){.length = rows,
                                 .n_buffers = buffers,
                                 .n_children = children,
                                 .buffers = (const void **)(void *)data->buffers,
                                 .children = data->pointers,
                                 .release = release_array,
                                 .private_data = data};
    return data;
}

enum err arrow_column_batch(uint32_t rows, uint32_t count, struct ArrowArray *ret_batch)
{
    return new_array(ret_batch, rows, 1, count) != NULL ? ERR_OK : no_memory();
}

/* A short result must not keep the memory of a whole batch. */
static void *trimmed(void *memory, size_t size)
{
    void *smaller = realloc(memory, size > 0 ? size : 1); /* A size of 0 would free it. */

    return smaller != NULL ? smaller : memory;
}

static enum err move_strings(struct arrow_column *column, uint32_t count, struct array_data *data)
{
    begin_string(column, count);
    bytes_put_u8(&column->text, 0); /* Some consumers reject a buffer that is NULL. */
    if (check_text(column) != ERR_OK)
        return no_memory();
    data->buffers[1] = trimmed(column->starts.data, column->starts.size);
    data->buffers[2] = trimmed(column->text.data, column->text.size);
    column->starts = column->text = (struct bytes){0};
    return ERR_OK;
}

enum err arrow_column_export(struct arrow_column *column, uint32_t rows, struct ArrowArray *array)
{
    struct array_data *data = new_array(array, rows, column->kind == FIELD_STRING ? 3 : 2, 0);
    uint32_t entries = string_count(column);

    if (data == NULL)
        return no_memory();
    array->null_count = rows;
    for (uint32_t i = 0; i <= rows / 8; i++)
        array->null_count -= column->valid[i] == 0xff ? 8 : __builtin_popcount(column->valid[i]);
    if (array->null_count > 0) {
        data->buffers[0] = trimmed(column->valid, rows / 8 + 1);
        column->valid = NULL;
    }
    if (column->kind == FIELD_STRING)
        return move_strings(column, rows, data);
    data->buffers[1] = trimmed(column->values, values_size(column->kind, rows));
    column->values = NULL;
    if (column->kind != STATEMENT_TAG)
        return ERR_OK;
    array->dictionary = &data->dictionary;
    data = new_array(array->dictionary, entries, 3, 0);
    return data != NULL ? move_strings(column, entries, data) : no_memory();
}

/* ---- One dictionary for many batches ------------------------------------------------------- */

/* Add the entries of an array's dictionary to `all`, and make its indexes refer to those. */
static enum err renumber(struct arrow_column *all, struct ArrowArray *array)
{
    const struct ArrowArray *own = array->dictionary;
    const uint32_t *starts = own->buffers[1];
    uint32_t *indexes = ((struct array_data *)array->private_data)->buffers[1];
    uint32_t *entries = calloc((size_t)own->length + 1, sizeof *entries);
    enum err err = entries != NULL ? ERR_OK : no_memory();

    for (int64_t i = 0; i < own->length && err == ERR_OK; i++) {
        struct slice text = {(const char *)own->buffers[2] + starts[i], starts[i + 1] - starts[i]};

        if (!find_entry(all, text, &entries[i]))
            err = add_entry(all, text, &entries[i]);
    }
    for (int64_t row = 0; row < array->length && err == ERR_OK; row++)
        indexes[row] = entries[indexes[row]]; /* A null has index 0. */
    free(entries);
    return err;
}

static enum err unify_column(struct ArrowArray *batches, size_t count, int64_t at)
{
    struct arrow_column all = {.kind = STATEMENT_TAG};
    struct ArrowArray shared = {0};
    struct array_data *data = NULL;
    enum err err = ERR_OK;

    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = renumber(&all, batches[i].children[at]);
    if (err == ERR_OK)
        data = new_array(&shared, string_count(&all), 3, 0);
    if (err == ERR_OK)
        err = data != NULL ? move_strings(&all, string_count(&all), data) : no_memory();
    for (size_t i = 0; i < count && data != NULL && err == ERR_OK; i++) {
        struct ArrowArray *dictionary = batches[i].children[at]->dictionary;

        dictionary->release(dictionary);
        *dictionary = shared;
        data->sharers++;
    }
    if (shared.release != NULL)
        shared.release(&shared);
    arrow_column_fini(&all);
    return err;
}

enum millrace_code millrace_unify_dictionaries(struct ArrowArray *batches, size_t count)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < count; i++) {
        bool fits =
            batches[i].release == release_array && batches[i].n_children == batches[0].n_children;

        for (int64_t at = 0; fits && at < batches[i].n_children; at++)
            fits = batches[i].children[at]->release == release_array &&
                   (batches[i].children[at]->dictionary == NULL) ==
                       (batches[0].children[at]->dictionary == NULL);
        if (!fits)
            return (enum millrace_code)err_set(ERR_INVALID, "expected the batches of one result");
    }
    for (int64_t at = 0; count > 1 && at < batches[0].n_children && err == ERR_OK; at++) {
        if (batches[0].children[at]->dictionary != NULL)
            err = unify_column(batches, count, at);
    }
    return (enum millrace_code)err;
}

/* ---- Schemas ------------------------------------------------------------------------------- */

struct schema_data {
    char *name;                    /* Owned. */
    struct ArrowSchema **pointers; /* Owned: to the children. */
    struct ArrowSchema dictionary;
    struct ArrowSchema children[];
};

static void release_schema(struct ArrowSchema *schema)
{
    struct schema_data *data = schema->private_data;

    for (int64_t i = 0; i < schema->n_children; i++) {
        if (data->children[i].release != NULL)
            data->children[i].release(&data->children[i]);
    }
    if (data->dictionary.release != NULL)
        data->dictionary.release(&data->dictionary);
    free(data->name);
    free(data->pointers);
    free(data);
    schema->release = NULL;
}

static enum err new_schema(struct ArrowSchema *schema, const char *format, const char *name,
                           uint32_t children)
{
    struct schema_data *data = calloc(1, sizeof *data + children * sizeof *data->children);

    if (data == NULL)
        return no_memory();
    data->name = strdup(name);
    data->pointers = calloc(children + 1, sizeof(void *));
    for (uint32_t i = 0; i < children && data->pointers != NULL; i++)
        data->pointers[i] = &data->children[i];
    *schema = (struct ArrowSchema){.format = format,
                                   .name = data->name,
                                   .flags = format[0] == '+' ? 0 : ARROW_FLAG_NULLABLE,
                                   .n_children = children,
                                   .children = data->pointers,
                                   .release = release_schema,
                                   .private_data = data};
    return data->name != NULL && data->pointers != NULL ? ERR_OK : no_memory();
}

enum err arrow_column_schema(uint32_t count, struct ArrowSchema *ret_schema)
{
    return new_schema(ret_schema, "+s", "", count);
}

enum err arrow_column_describe(const struct arrow_column *column, const char *name,
                               struct ArrowSchema *schema)
{
    static const char *const formats[] = {
        [FIELD_FLOAT] = "g",  [FIELD_INT] = "l",    [FIELD_UINT] = "L",
        [FIELD_BOOL] = "b",   [FIELD_STRING] = "u", [STATEMENT_TIME] = "tsn:UTC",
        [STATEMENT_TAG] = "i"};
    enum err err = new_schema(schema, formats[column->kind], name, 0);

    if (err != ERR_OK || column->kind != STATEMENT_TAG)
        return err;
    schema->dictionary = &((struct schema_data *)schema->private_data)->dictionary;
    return new_schema(schema->dictionary, "u", "", 0);
}
