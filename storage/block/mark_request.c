#include "storage/block/mark_request.h"

#include "storage/base/buf.h"
#include "storage/base/types.h"
#include "storage/block/entry.h"

enum { OP_KNOWS_REMOVALS = 128, RESPONSE_CONFLICT = 1, RESPONSE_KNOWS_REMOVALS = 2 };

/* ---- Reports ------------------------------------------------------------------------------- */

static void put_text(struct slice text, struct bytes *out)
{
    bytes_put_string(out, text.data, text.size < MARK_TEXT_MAX ? text.size : MARK_TEXT_MAX);
}

static void put_report(const struct mark_report *report, struct bytes *out)
{
    put_text(report->sender, out);
    put_text(report->target, out);
    put_text(report->error, out);
    put_text(report->notice, out);
    bytes_put_u64(out, report->lag_ms);
    bytes_put_u64(out, report->sent_rows);
    bytes_put_u64(out, report->sent_bytes);
    bytes_put_u64(out, report->errors);
}

static void get_report(struct reader *reader, struct mark_report *report)
{
    report->sender = reader_slice(reader, MARK_TEXT_MAX);
    report->target = reader_slice(reader, MARK_TEXT_MAX);
    report->error = reader_slice(reader, MARK_TEXT_MAX);
    report->notice = reader_slice(reader, MARK_TEXT_MAX);
    report->lag_ms = reader_u64(reader);
    report->sent_rows = reader_u64(reader);
    report->sent_bytes = reader_u64(reader);
    report->errors = reader_u64(reader);
}

/* ---- Requests ------------------------------------------------------------------------------ */

/* Encode only the members that the owner sets. An owner usually saves a mark that it has read, and
 * its tombstones need not be sent back. */
static void put_owned(struct mark mark, struct bytes *out)
{
    mark.advanced_ns = 0;
    mark.overflow = mark.lost = (struct mark_gap){0};
    mark.delete_count = 0;
    mark.client = mark.deletes = mark.removals = (struct slice){"", 0};
    mark_put(&mark, out);
}

static bool may_name_client(const struct mark_request *request)
{
    return request->mark.key.kind == MARK_POSITION &&
           (request->op == MARK_SET || request->op == MARK_REMOVE);
}

static void put_client(const struct mark_request *request, struct bytes *out)
{
    if (!may_name_client(request) || (request->client.size == 0 && !request->is_admin))
        return;
    bytes_put_string(out, request->client.data, request->client.size);
    bytes_put_u8(out, request->is_admin);
}

static void get_client(struct reader *reader, struct mark_request *request)
{
    uint8_t is_admin;

    if (!may_name_client(request) || reader_left(reader) == 0)
        return;
    request->client = reader_slice(reader, MARK_NAME_MAX);
    is_admin = reader_u8(reader);
    request->is_admin = is_admin != 0;
    reader->bad |= is_admin > 1 || (is_admin == 0 && request->client.size == 0);
}

void mark_request_put(const struct mark_request *request, struct bytes *out)
{
    const struct mark_key *key = &request->mark.key;

    bytes_put_u32(out, request->shard);
    bytes_put_u8(out, (uint8_t)(request->op + (request->knows_removals ? OP_KNOWS_REMOVALS : 0)));
    if (request->op == MARK_SET) {
        put_owned(request->mark, out);
        put_client(request, out);
        return;
    }
    bytes_put_string(out, key->database.data, key->database.size);
    bytes_put_u8(out, (uint8_t)key->kind);
    if (request->op != MARK_LIST)
        bytes_put_string(out, key->name.data, key->name.size);
    if (request->op == MARK_REMOVE)
        bytes_put_u64(out, request->mark.version);
    if (request->op == MARK_CLEAR) {
        bytes_put_u64(out, request->deletes_upto);
        bytes_put_u64(out, request->overflow_upto);
    }
    if (request->op == MARK_REPORT)
        put_report(&request->report, out);
    put_client(request, out);
}

static enum err get_with_key(struct reader *reader, struct mark_request *request)
{
    struct mark_key *key = &request->mark.key;

    key->database = reader_slice(reader, NAME_SIZE_MAX);
    key->kind = (enum mark_kind)reader_u8(reader);
    if (request->op == MARK_LIST) {
        reader->bad |= key->kind < MARK_POSITION || key->kind >= MARK_KIND_END;
        return ERR_OK;
    }
    key->name = reader_slice(reader, NAME_SIZE_MAX);
    if (request->op == MARK_REMOVE)
        request->mark.version = reader_u64(reader);
    if (request->op == MARK_CLEAR) {
        request->deletes_upto = reader_u64(reader);
        request->overflow_upto = reader_u64(reader);
    }
    if (request->op == MARK_REPORT)
        get_report(reader, &request->report);
    return mark_key_check(key);
}

enum err mark_request_get(const void *bytes, size_t size, struct mark_request *ret)
{
    struct reader reader = reader_on(bytes, size);
    struct mark_request request = {0};
    uint8_t op;
    enum err err;

    request.shard = reader_u32(&reader);
    op = reader_u8(&reader);
    request.op = (enum mark_op)(op & ~OP_KNOWS_REMOVALS);
    request.knows_removals = (op & OP_KNOWS_REMOVALS) != 0;
    if (request.op < MARK_GET || request.op >= MARK_OP_END)
        return err_set(ERR_INVALID, "MARK request: operation %u is unknown", (unsigned)request.op);
    err =
        request.op == MARK_SET ? mark_get(&reader, &request.mark) : get_with_key(&reader, &request);
    if (err != ERR_OK)
        return err;
    get_client(&reader, &request);
    if (!reader_done(&reader) || request.mark.deletes.size > 0 || request.mark.removals.size > 0)
        return err_set(ERR_INVALID, "malformed MARK request of %zu bytes", size);
    *ret = request;
    return ERR_OK;
}

/* ---- Responses ----------------------------------------------------------------------------- */

void mark_request_put_response(const struct mark_response *response, struct bytes *out)
{
    bytes_put_u64(out, response->applied_index);
    bytes_put_u64(out, (uint64_t)response->cutoff_ns);
    bytes_put_u8(out, (uint8_t)(response->conflict * RESPONSE_CONFLICT |
                                response->knows_removals * RESPONSE_KNOWS_REMOVALS));
}

void mark_request_put_item(const struct mark_item *item, struct bytes *out)
{
    mark_put(&item->mark, out);
    bytes_put_u64(out, item->backlog.rows);
    bytes_put_u64(out, item->backlog.bytes);
    bytes_put_u64(out, (uint64_t)item->backlog.oldest_ns);
    bytes_put_u64(out, item->backlog.lag_ms);
    bytes_put_u64(out, item->backlog.expires_ms);
    put_report(&item->report, out);
}

static enum err get_item(struct reader *reader, struct mark_item *item)
{
    enum err err = mark_get(reader, &item->mark);

    item->backlog.rows = reader_u64(reader);
    item->backlog.bytes = reader_u64(reader);
    item->backlog.oldest_ns = (int64_t)reader_u64(reader);
    item->backlog.lag_ms = reader_u64(reader);
    item->backlog.expires_ms = reader_u64(reader);
    get_report(reader, &item->report);
    return err;
}

enum err mark_request_get_response(const void *bytes, size_t size, struct mark_response *ret)
{
    struct reader reader = reader_on(bytes, size);
    struct mark_response response;
    struct mark_item item;
    uint8_t flags;
    enum err err = ERR_OK;

    response.applied_index = reader_u64(&reader);
    response.cutoff_ns = (int64_t)reader_u64(&reader);
    flags = reader_u8(&reader);
    response.conflict = (flags & RESPONSE_CONFLICT) != 0;
    response.knows_removals = (flags & RESPONSE_KNOWS_REMOVALS) != 0;
    response.items = reader;
    while (err == ERR_OK && reader_left(&reader) > 0)
        err = get_item(&reader, &item);
    if (err != ERR_OK)
        return err;
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "malformed response to MARK of %zu bytes", size);
    *ret = response;
    return ERR_OK;
}

bool mark_request_next(struct mark_response *response, struct mark_item *ret_item)
{
    return reader_left(&response->items) > 0 && get_item(&response->items, ret_item) == ERR_OK;
}

/* ---- Log entries --------------------------------------------------------------------------- */

struct buf *mark_request_entry(const struct mark_request *request, int64_t time_ns)
{
    struct entry_header header = {.kind = ENTRY_MARK, .shard = request->shard};
    struct bytes bytes = {0};
    struct buf *entry;

    bytes_put_u64(&bytes, (uint64_t)time_ns);
    mark_request_put(request, &bytes);
    entry = entry_new(header, &bytes);
    bytes_fini(&bytes);
    return entry;
}

enum err mark_request_read_entry(const struct buf *entry, struct mark_request *ret,
                                 int64_t *ret_time_ns)
{
    struct reader reader = reader_on(entry->bytes, entry->size);
    struct mark_request request;
    int64_t time_ns;
    enum err err;

    (void)reader_take(&reader, sizeof(struct entry_header));
    time_ns = (int64_t)reader_u64(&reader);
    err = mark_request_get(reader.at, reader_left(&reader), &request);
    if (err != ERR_OK)
        return err;
    if (request.op != MARK_SET && request.op != MARK_REMOVE && request.op != MARK_CLEAR)
        return err_set(ERR_INVALID, "operation %u changes no mark", (unsigned)request.op);
    *ret = request;
    *ret_time_ns = time_ns;
    return ERR_OK;
}
