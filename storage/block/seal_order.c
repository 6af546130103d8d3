#include "storage/block/seal_order.h"

#include <inttypes.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/entry.h"
#include "storage/block/removal.h"

enum { UPGRADE_VERSION = 4, SPARSE_VERSION = 5 };

static void put_compaction(const struct seal_compaction *compaction, struct bytes *out)
{
    CHECK(compaction->count <= SEAL_INPUTS_MAX);
    bytes_put_u32(out, compaction->count);
    for (uint32_t i = 0; i < compaction->count; i++)
        bytes_put_u64(out, compaction->inputs[i]);
}

void seal_order_put_cuts(const struct seal_cuts *cuts, struct bytes *out)
{
    CHECK(cuts->count <= SEAL_CUTS_PER_DATABASE);
    bytes_put_string(out, cuts->database.data, cuts->database.size);
    bytes_put_u8(out, (uint8_t)cuts->count);
    for (uint32_t i = 0; i < cuts->count; i++)
        bytes_put_u64(out, cuts->indexes[i]);
}

void seal_order_put_loss(const struct seal_loss *loss, struct bytes *out)
{
    bytes_put_string(out, loss->key.database.data, loss->key.database.size);
    bytes_put_u8(out, (uint8_t)loss->key.kind);
    bytes_put_string(out, loss->key.name.data, loss->key.name.size);
    bytes_put_u64(out, (uint64_t)loss->first_ns);
    bytes_put_u64(out, (uint64_t)loss->last_ns);
}

static void put_delete(const struct seal_delete *deletion, struct bytes *out)
{
    bytes_put_u8(out, deletion->flags);
    bytes_put_u64(out, (uint64_t)deletion->time_ns);
    bytes_put_u64(out, deletion->receipt.source);
    bytes_put_u64(out, deletion->receipt.index);
    bytes_put_u64(out, (uint64_t)deletion->receipt.time_ns);
}

/* Leave out what is empty at the end: older programs know only that form. */
static void put_end(const struct seal_content *content, struct bytes *out)
{
    bool has_lists = content->cuts.size > 0 || content->losses.size > 0 || content->deletion.on ||
                     content->upgrades;
    uint8_t flags = 0;

    for (uint32_t i = 0; i < content->database_count; i++)
        flags |= content->databases[i].flags;
    if (content->clean_count == 0 && flags == 0 && !has_lists)
        return;
    bytes_put_u32(out, content->clean_count);
    for (uint32_t i = 0; i < content->clean_count; i++) {
        bytes_put_u64(out, content->cleans[i].number);
        bytes_put_u64(out, content->cleans[i].index);
    }
    for (uint32_t i = 0; (flags != 0 || has_lists) && i < content->database_count; i++)
        bytes_put_u8(out, content->databases[i].flags);
    if (!has_lists)
        return;
    bytes_put_string(out, content->cuts.data, content->cuts.size);
    bytes_put_string(out, content->losses.data, content->losses.size);
    if (content->deletion.on)
        put_delete(&content->deletion, out);
    if (content->upgrades)
        bytes_put_u8(out, content->sparse ? SPARSE_VERSION : UPGRADE_VERSION);
    if (content->extended)
        bytes_put_u32(out, content->empty_count);
    for (uint32_t i = 0; i < content->empty_count; i++)
        bytes_put_u64(out, content->empties[i]);
}

static uint32_t compactions_max(bool extended)
{
    return extended ? SEAL_COMPACTIONS_MAX : SEAL_COMPACTIONS_PLAIN_MAX;
}

struct buf *seal_order_entry(uint32_t shard, uint64_t upto, const struct seal_content *content)
{
    struct entry_header header = {.kind = ENTRY_SEAL, .shard = shard};
    struct bytes bytes = {0};
    struct buf *entry = NULL;

    CHECK(content->database_count <= SEAL_DATABASES_MAX);
    CHECK(content->compaction_count <= compactions_max(content->extended));
    CHECK(content->empty_count <= (content->extended ? SEAL_EMPTIES_MAX : 0));
    CHECK(content->upgrades || !content->extended);
    CHECK(content->extended || !content->sparse);
    CHECK(content->clean_count <= SEAL_CLEANS_MAX);
    bytes_put_u64(&bytes, upto);
    bytes_put_u32(&bytes, content->database_count);
    for (uint32_t i = 0; i < content->database_count; i++) {
        const struct seal_database *database = &content->databases[i];

        bytes_put_string(&bytes, database->name.data, database->name.size);
        bytes_put_u64(&bytes, (uint64_t)database->window_ns);
        bytes_put_u64(&bytes, (uint64_t)database->cutoff_ns);
        bytes_put_u64(&bytes, database->drop);
    }
    bytes_put_string(&bytes, content->tombstone.data, content->tombstone.size);
    bytes_put_u32(&bytes, content->compaction_count);
    for (uint32_t i = 0; i < content->compaction_count; i++)
        put_compaction(&content->compactions[i], &bytes);
    put_end(content, &bytes);
    entry = entry_new(header, &bytes);
    bytes_fini(&bytes);
    return entry;
}

static void read_database(struct reader *reader, struct seal_database *ret_database)
{
    ret_database->name = reader_slice(reader, NAME_SIZE_MAX);
    ret_database->window_ns = (int64_t)reader_u64(reader);
    ret_database->cutoff_ns = (int64_t)reader_u64(reader);
    ret_database->drop = reader_u64(reader);
}

static struct seal_compaction read_compaction(struct reader *reader)
{
    struct seal_compaction compaction = {.count = reader_u32(reader)};

    if (compaction.count == 0 || compaction.count > SEAL_INPUTS_MAX)
        reader->bad = true;
    for (uint32_t i = 0; i < compaction.count && !reader->bad; i++)
        compaction.inputs[i] = reader_u64(reader);
    return compaction;
}

static struct seal_clean read_clean(struct reader *reader)
{
    uint64_t number = reader_u64(reader);

    return (struct seal_clean){number, reader_u64(reader)};
}

static void check_cleans(struct seal_order *order, struct reader *reader)
{
    if (reader->bad || reader_left(reader) == 0)
        return;
    order->cleans_left = reader_u32(reader);
    order->cleans = *reader;
    if ((order->cleans_left == 0 && reader_left(reader) == 0) ||
        order->cleans_left > SEAL_CLEANS_MAX)
        reader->bad = true;
    for (uint32_t i = 0; i < order->cleans_left && !reader->bad; i++)
        (void)read_clean(reader);
}

static void check_flags(struct seal_order *order, struct reader *reader)
{
    uint8_t flags = 0;

    order->flags = *reader;
    if (reader->bad || reader_left(reader) == 0)
        return;
    for (uint32_t i = 0; i < order->left; i++)
        flags |= reader_u8(reader);
    if ((flags == 0 && reader_left(reader) == 0) || flags > (SEAL_RETIRES | SEAL_REOPENS))
        reader->bad = true;
}

static struct reader read_list(struct reader *reader)
{
    struct slice list = reader_slice(reader, ENTRY_SIZE_MAX);

    return reader_on(list.data, list.size);
}

static void check_delete(struct seal_delete *deletion, struct reader *reader)
{
    /* The version of segments is not a valid set of flags, so the first byte tells them apart. */
    if (reader_left(reader) == 0 || reader->at[0] >= UPGRADE_VERSION)
        return;
    deletion->on = true;
    deletion->flags = reader_u8(reader);
    deletion->time_ns = (int64_t)reader_u64(reader);
    deletion->receipt.source = reader_u64(reader);
    deletion->receipt.index = reader_u64(reader);
    deletion->receipt.time_ns = (int64_t)reader_u64(reader);
    reader->bad |= deletion->flags > (REMOVAL_PRUNING | REMOVAL_LOCAL);
}

static void check_empties(struct seal_order *order, struct reader *reader)
{
    order->extended = !reader->bad && reader_left(reader) > 0;
    if (!order->extended)
        return;
    order->empties_left = reader_u32(reader);
    order->empties = *reader;
    if (order->empties_left > SEAL_EMPTIES_MAX)
        reader->bad = true;
    else
        (void)reader_take(reader, order->empties_left * sizeof(uint64_t));
}

static void check_lists(struct seal_order *order, struct reader *reader)
{
    struct seal_order rest;
    struct seal_cuts cuts;
    struct seal_loss loss;
    uint8_t version;
    bool has_any;

    if (reader_left(reader) == 0)
        return;
    order->cuts = read_list(reader);
    order->losses = read_list(reader);
    check_delete(&order->deletion, reader);
    order->upgrades = reader_left(reader) > 0;
    version = order->upgrades ? reader_u8(reader) : UPGRADE_VERSION;
    order->sparse = version == SPARSE_VERSION;
    check_empties(order, reader);
    reader->bad |= order->sparse ? !order->extended : version != UPGRADE_VERSION;
    has_any = order->deletion.on || order->upgrades;
    rest = *order;
    while (seal_order_cuts(&rest, &cuts) || seal_order_loss(&rest, &loss))
        has_any = true;
    reader->bad |= !has_any || !reader_done(&rest.cuts) || !reader_done(&rest.losses);
}

/* Check the compactions and all that follows them. */
static enum err check_compactions(struct seal_order *order, struct reader *reader)
{
    order->compactions_left = reader_u32(reader);
    order->compactions = *reader;
    if (order->compactions_left > SEAL_COMPACTIONS_MAX)
        reader->bad = true;
    for (uint32_t i = 0; i < order->compactions_left && !reader->bad; i++)
        (void)read_compaction(reader);
    check_cleans(order, reader);
    check_flags(order, reader);
    check_lists(order, reader);
    if (reader_done(reader) && order->compactions_left <= compactions_max(order->extended))
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "a seal with %u compactions and %u clean segments ends too early or too late",
                   order->compactions_left, order->cleans_left);
}

static enum err check_tombstone(const struct seal_order *order, struct seal_order *ret_order)
{
    struct tombstone tombstone;
    enum err err = tombstone_get(order->tombstone.data, order->tombstone.size, &tombstone);

    if (err == ERR_OK)
        *ret_order = *order;
    return err;
}

enum err seal_order_read(const struct buf *entry, struct seal_order *ret_order)
{
    struct seal_order order = {.upto = 0};
    struct reader reader;

    if (entry->size < sizeof(struct entry_header))
        return err_set(ERR_INVALID, "a seal of %u bytes", entry->size);
    order.reader = reader_on(entry->bytes + sizeof(struct entry_header),
                             entry->size - sizeof(struct entry_header));
    order.upto = reader_u64(&order.reader);
    order.left = reader_u32(&order.reader);
    reader = order.reader;
    if (reader.bad || order.left > SEAL_DATABASES_MAX)
        return err_set(ERR_INVALID, "a seal of %u bytes for %u databases", entry->size, order.left);
    for (uint32_t i = 0; i < order.left; i++) {
        struct seal_database database;

        read_database(&reader, &database);
        if (reader.bad || database.name.size == 0 || database.window_ns < SEAL_WINDOW_MIN_NS)
            return err_set(ERR_INVALID,
                           "a seal: database %u of %u has no name, or windows of %" PRId64 " ns", i,
                           order.left, database.window_ns);
    }
    order.tombstone = reader_slice(&reader, TOMBSTONE_SIZE_MAX);
    if (check_compactions(&order, &reader) != ERR_OK)
        return ERR_INVALID;
    if (order.tombstone.size > 0)
        return check_tombstone(&order, ret_order);
    *ret_order = order;
    return ERR_OK;
}

bool seal_order_next(struct seal_order *order, struct seal_database *ret_database)
{
    if (order->left == 0)
        return false;
    order->left--;
    read_database(&order->reader, ret_database);
    ret_database->flags = reader_left(&order->flags) > 0 ? reader_u8(&order->flags) : 0;
    return true;
}

bool seal_order_compaction(struct seal_order *order, struct seal_compaction *ret_compaction)
{
    if (order->compactions_left == 0)
        return false;
    order->compactions_left--;
    *ret_compaction = read_compaction(&order->compactions);
    return true;
}

bool seal_order_clean(struct seal_order *order, struct seal_clean *ret_clean)
{
    if (order->cleans_left == 0)
        return false;
    order->cleans_left--;
    *ret_clean = read_clean(&order->cleans);
    return true;
}

bool seal_order_empty(struct seal_order *order, uint64_t *ret_number)
{
    if (order->empties_left == 0)
        return false;
    order->empties_left--;
    *ret_number = reader_u64(&order->empties);
    return true;
}

bool seal_order_cuts(struct seal_order *order, struct seal_cuts *ret_cuts)
{
    struct reader *reader = &order->cuts;
    struct seal_cuts cuts = {0};

    if (reader_left(reader) == 0)
        return false;
    cuts.database = reader_slice(reader, NAME_SIZE_MAX);
    cuts.count = reader_u8(reader);
    reader->bad |= cuts.count == 0 || cuts.count > SEAL_CUTS_PER_DATABASE;
    for (uint32_t i = 0; i < cuts.count && !reader->bad; i++) {
        cuts.indexes[i] = reader_u64(reader);
        reader->bad |= i > 0 && cuts.indexes[i] <= cuts.indexes[i - 1];
    }
    if (!reader->bad)
        *ret_cuts = cuts;
    return !reader->bad;
}

bool seal_order_loss(struct seal_order *order, struct seal_loss *ret_loss)
{
    struct reader *reader = &order->losses;
    struct seal_loss loss;

    if (reader_left(reader) == 0)
        return false;
    loss.key.database = reader_slice(reader, NAME_SIZE_MAX);
    loss.key.kind = (enum mark_kind)reader_u8(reader);
    loss.key.name = reader_slice(reader, MARK_NAME_MAX);
    loss.first_ns = (int64_t)reader_u64(reader);
    loss.last_ns = (int64_t)reader_u64(reader);
    reader->bad |= loss.first_ns > loss.last_ns;
    if (!reader->bad)
        *ret_loss = loss;
    return !reader->bad;
}
