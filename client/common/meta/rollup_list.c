#include "client/common/meta/rollup_list.h"

#include "storage/base/check.h"

/* ---- One query ----------------------------------------------------------------------------- */

static void put_query(const struct rollup *rollup, struct bytes *out)
{
    const struct slice parts[] = {rollup->database, rollup->name, rollup->source, rollup->target,
                                  rollup->text};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        bytes_put_string(out, parts[i].data, parts[i].size);
}

static void get_query(struct reader *reader, bool only_key, struct rollup *rollup)
{
    rollup->database = reader_text(reader, 1, NAME_SIZE_MAX);
    rollup->name = reader_text(reader, 1, ROLLUP_NAME_MAX);
    rollup->source = reader_text(reader, only_key ? 0 : 1, NAME_SIZE_MAX);
    rollup->target = reader_text(reader, only_key ? 0 : 1, NAME_SIZE_MAX);
    rollup->text = reader_text(reader, only_key ? 0 : 1, ROLLUP_TEXT_MAX);
}

/* ---- Reading ------------------------------------------------------------------------------- */

uint64_t rollup_list_version(struct slice list)
{
    struct reader reader = reader_on(list.data, list.size);

    return reader_u64(&reader);
}

struct reader rollup_list_open(struct slice list)
{
    struct reader reader = reader_on(list.data, list.size);

    if (list.size > 0)
        (void)reader_u64(&reader);
    return reader;
}

bool rollup_list_next(struct reader *reader, struct rollup *ret_rollup)
{
    struct rollup rollup;

    if (reader_left(reader) == 0)
        return false;
    rollup.id = reader_u64(reader);
    get_query(reader, false, &rollup);
    reader->bad |= rollup.id == 0;
    if (!reader->bad)
        *ret_rollup = rollup;
    return !reader->bad;
}

bool rollup_list_find(struct slice list, struct slice database, struct slice name,
                      struct rollup *ret_rollup)
{
    struct reader reader = rollup_list_open(list);
    struct rollup rollup;

    while (rollup_list_next(&reader, &rollup)) {
        if (slice_equal(rollup.database, database) && slice_equal(rollup.name, name)) {
            *ret_rollup = rollup;
            return true;
        }
    }
    return false;
}

/* Count the queries of one source, or all queries if `source` is NULL. */
static uint32_t count_queries(struct slice list, const struct slice *source)
{
    struct reader reader = rollup_list_open(list);
    struct rollup rollup;
    uint32_t count = 0;

    while (rollup_list_next(&reader, &rollup))
        count += source == NULL || slice_equal(rollup.source, *source);
    return count;
}

uint32_t rollup_list_readers(struct slice list, struct slice source)
{
    return count_queries(list, &source);
}

enum err rollup_list_check(struct slice list)
{
    struct reader reader = rollup_list_open(list);
    struct rollup rollup;
    uint32_t count = 0;

    while (count++ < ROLLUPS_MAX && rollup_list_next(&reader, &rollup))
        reader.bad |= rollup_list_readers(list, rollup.source) > ROLLUPS_PER_SOURCE;
    if (!reader_done(&reader) || list.size > ROLLUP_LIST_SIZE_MAX ||
        (list.size > 0 && rollup_list_version(list) == 0))
        return err_set(ERR_CORRUPT, "the list of continuous queries is corrupt");
    return ERR_OK;
}

/* ---- Changes ------------------------------------------------------------------------------- */

void rollup_list_put_change(const struct rollup_change *change, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)change->op);
    bytes_put_u64(out, change->version);
    put_query(&change->rollup, out);
}

enum err rollup_list_get_change(struct slice bytes, struct rollup_change *ret_change)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    uint8_t op = reader_u8(&reader);
    struct rollup_change change = {.version = reader_u64(&reader)};

    get_query(&reader, op == ROLLUP_DROP, &change.rollup);
    if (!reader_done(&reader) || (op != ROLLUP_CREATE && op != ROLLUP_DROP))
        return err_set(ERR_INVALID, "malformed change to a continuous query");
    change.op = (enum rollup_op)op;
    *ret_change = change;
    return ERR_OK;
}

enum err rollup_list_allows(struct slice list, const struct rollup_change *change)
{
    enum { OVERHEAD = 32 }; /* Bytes for the version, an ID and five lengths. */
    const struct rollup *own = &change->rollup;
    struct rollup known;
    bool exists = rollup_list_find(list, own->database, own->name, &known);
    size_t size = OVERHEAD + own->database.size + own->name.size + own->source.size +
                  own->target.size + own->text.size;

    if (change->version != rollup_list_version(list))
        return err_set(ERR_SEQUENCE, "the continuous queries were changed meanwhile; retry");
    if (change->op == ROLLUP_DROP)
        return exists ? ERR_OK : err_set(ERR_NOT_FOUND, "continuous query not found");
    if (exists)
        return err_set(ERR_INVALID, "continuous query already exists");
    if (count_queries(list, NULL) >= ROLLUPS_MAX || list.size + size > ROLLUP_LIST_SIZE_MAX ||
        rollup_list_readers(list, own->source) >= ROLLUPS_PER_SOURCE)
        return err_set(ERR_LIMIT,
                       "a site can have %d continuous queries of %d KiB in all, and %d that read "
                       "one retention policy: combine some with INTO :MEASUREMENT",
                       (int)ROLLUPS_MAX, ROLLUP_LIST_SIZE_MAX / 1024, (int)ROLLUPS_PER_SOURCE);
    return ERR_OK;
}

/* Remove the query `name`, or all queries of the database if `name` is NULL. The version changes
 * only if a query is removed. */
static void remove_queries(struct bytes *list, uint64_t index, struct slice database,
                           const struct slice *name)
{
    struct reader reader = rollup_list_open(bytes_slice(list));
    size_t kept = sizeof index;
    struct rollup rollup;

    for (const uint8_t *at = reader.at; rollup_list_next(&reader, &rollup); at = reader.at) {
        if (slice_equal(rollup.database, database) &&
            (name == NULL || slice_equal(rollup.name, *name)))
            continue;
        memmove(list->data + kept, at, (size_t)(reader.at - at));
        kept += (size_t)(reader.at - at);
    }
    if (kept >= list->size)
        return;
    list->size = kept;
    memcpy(list->data, &index, sizeof index);
}

static enum err add_query(struct bytes *list, uint64_t index, const struct rollup *rollup)
{
    struct reader others = rollup_list_open(bytes_slice(list));
    struct bytes longer = {0};

    bytes_put_u64(&longer, index);
    bytes_put(&longer, others.at, reader_left(&others));
    /* The index alone is not a safe ID. A restored site uses log indexes again, and the marks of
     * its shards may still list another query that had this one. */
    bytes_put_u64(&longer, (key_hash(rollup->text.data, rollup->text.size) + 2 * index) | 1);
    put_query(rollup, &longer);
    if (longer.failed) {
        bytes_fini(&longer);
        return err_set(ERR_NO_MEMORY, "the list of continuous queries");
    }
    bytes_fini(list);
    *list = longer;
    return ERR_OK;
}

enum err rollup_list_apply(struct bytes *list, uint64_t index, const struct rollup_change *change)
{
    enum err err = rollup_list_allows(bytes_slice(list), change);

    CHECK(index > 0);
    if (err != ERR_OK)
        return err;
    if (change->op == ROLLUP_CREATE)
        return add_query(list, index, &change->rollup);
    remove_queries(list, index, change->rollup.database, &change->rollup.name);
    return ERR_OK;
}

void rollup_list_drop_database(struct bytes *list, uint64_t index, struct slice database)
{
    remove_queries(list, index, database, NULL);
}
