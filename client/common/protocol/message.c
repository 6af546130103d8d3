#include "client/common/protocol/message_internal.h"

#include <inttypes.h>
#include <string.h>

#include "client/common/formats/line_protocol.h"
#include "storage/base/check.h"
#include "storage/block/keyed_rows.h"
#include "storage/block/removal.h"
#include "storage/text/quote.h"

enum err message_malformed(const char *frame, size_t size)
{
    return err_set(ERR_INVALID,
                   "%s frame of %zu bytes: missing or oversized field, or trailing data", frame,
                   size);
}

enum err message_out_of_range(const char *frame, const char *field, uint64_t value)
{
    return err_set(ERR_INVALID, "%s frame: %s is %" PRIu64 ", which is out of range", frame, field,
                   value);
}

void message_put_text(struct slice text, struct bytes *out)
{
    bytes_put_string(out, text.data, text.size < MESSAGE_TEXT_MAX ? text.size : MESSAGE_TEXT_MAX);
}

/* Read ids of series. Compares by division, since a product of 32 bits could wrap. */
static const uint8_t *take_ids(struct reader *r, uint32_t count)
{
    if (count > reader_left(r) / sizeof(uint32_t))
        r->bad = true;
    return r->bad ? NULL : reader_take(r, count * sizeof(uint32_t));
}

/* ---- HELLO --------------------------------------------------------------------------------- */

/* The version is the first field in all versions of the protocol. So even a much newer peer can be
 * told which version is spoken here. */
static enum err check_version(const char *frame, const struct reader *reader, uint32_t version)
{
    if (!reader->bad && version != PROTOCOL_VERSION)
        return err_set(ERR_VERSION,
                       "%s frame: the other side uses protocol version %" PRIu32
                       ", but this side uses %d: run compatible releases",
                       frame, version, (int)PROTOCOL_VERSION);
    return ERR_OK;
}

void message_put_hello(const struct message_hello *message, struct bytes *out)
{
    bytes_put_u32(out, message->version);
    bytes_put_u8(out, message->role);
    bytes_put_u64(out, message->cluster);
    bytes_put_u64(out, message->server);
    bytes_put_u32(out, message->worker);
    message_put_text(message->agent, out);
}

enum err message_get_hello(const void *bytes, size_t size, struct message_hello *ret)
{
    struct reader r = reader_on(bytes, size);
    enum err err;

    ret->version = reader_u32(&r);
    err = check_version("HELLO", &r, ret->version);
    if (err != ERR_OK)
        return err;
    ret->role = reader_u8(&r);
    ret->cluster = reader_u64(&r);
    ret->server = reader_u64(&r);
    ret->worker = reader_u32(&r);
    ret->agent = reader_slice(&r, MESSAGE_TEXT_MAX);
    if (!reader_done(&r))
        return message_malformed("HELLO", size);
    if (ret->role != ROLE_CLIENT && ret->role != ROLE_PEER)
        return message_out_of_range("HELLO", "role", ret->role);
    return ERR_OK;
}

void message_put_hello_ok(const struct message_hello_ok *message, struct bytes *out)
{
    bytes_put_u32(out, message->version);
    bytes_put_u64(out, message->cluster);
    bytes_put_u64(out, message->server);
    bytes_put_u32(out, message->shards);
    bytes_put_u32(out, message->frame_max);
    message_put_text(message->agent, out);
}

enum err message_get_hello_ok(const void *bytes, size_t size, struct message_hello_ok *ret)
{
    struct reader r = reader_on(bytes, size);
    enum err err;

    ret->version = reader_u32(&r);
    err = check_version("HELLO_OK", &r, ret->version);
    if (err != ERR_OK)
        return err;
    ret->cluster = reader_u64(&r);
    ret->server = reader_u64(&r);
    ret->shards = reader_u32(&r);
    ret->frame_max = reader_u32(&r);
    ret->agent = reader_slice(&r, MESSAGE_TEXT_MAX);
    if (!reader_done(&r))
        return message_malformed("HELLO_OK", size);
    if (ret->shards > TOPOLOGY_SHARDS_MAX)
        return message_out_of_range("HELLO_OK", "number of shards", ret->shards);
    return ERR_OK;
}

/* ---- ERROR --------------------------------------------------------------------------------- */

void message_put_error(const struct message_error *message, struct bytes *out)
{
    bytes_put_u32(out, err_public((enum err)message->code));
    bytes_put_u64(out, message->leader);
    bytes_put_u32(out, message->retry_ms);
    bytes_put_u64(out, (uint64_t)message->cutoff_ns);
    message_put_text(message->text, out);
    bytes_put_u32(out, message->id_count);
    bytes_put(out, message->ids, (size_t)message->id_count * sizeof(uint32_t));
    if (message->reason != REASON_NONE) {
        bytes_put_u32(out, message->reason);
        bytes_put_u64(out, message->about);
    }
}

/* Where there is no reason, the payload ends before it. */
static void get_reason(struct reader *r, struct message_error *ret)
{
    bool given = reader_left(r) > 0;

    ret->reason = given ? reader_u32(r) : REASON_NONE;
    ret->about = given ? reader_u64(r) : 0;
    if (given && ret->reason == REASON_NONE)
        r->bad = true;
}

enum err message_get_error(const void *bytes, size_t size, struct message_error *ret)
{
    struct reader r = reader_on(bytes, size);

    ret->code = reader_u32(&r);
    ret->leader = reader_u64(&r);
    ret->retry_ms = reader_u32(&r);
    ret->cutoff_ns = (int64_t)reader_u64(&r);
    ret->text = reader_slice(&r, MESSAGE_TEXT_MAX);
    ret->id_count = reader_u32(&r);
    ret->ids = take_ids(&r, ret->id_count);
    get_reason(&r, ret);
    if (!reader_done(&r))
        return message_malformed("ERROR", size);
    if (ret->code == ERR_OK || ret->code >= ERR_PUBLIC_COUNT)
        return message_out_of_range("ERROR", "code", ret->code);
    return ERR_OK;
}

/* ---- TOPOLOGY ------------------------------------------------------------------------------ */

void message_put_topology(const struct message_topology *message, struct bytes *out)
{
    CHECK(message->nodes <= TOPOLOGY_NODES_MAX);
    CHECK(message->shards <= TOPOLOGY_SHARDS_MAX);

    bytes_put_u32(out, message->nodes);
    for (uint32_t i = 0; i < message->nodes; i++) {
        bytes_put_u64(out, message->node[i].server);
        bytes_put_string(out, message->node[i].host,
                         strnlen(message->node[i].host, sizeof message->node[i].host - 1));
        bytes_put_u16(out, message->node[i].native_port);
        bytes_put_u16(out, message->node[i].http_port);
        bytes_put_u8(out, message->node[i].up);
    }
    bytes_put_u32(out, message->shards);
    for (uint32_t i = 0; i < message->shards; i++)
        bytes_put_u64(out, message->leader[i]);
}

static enum err get_topology_node(struct reader *r, struct message_topology *ret, uint32_t at)
{
    struct slice host;
    uint8_t up;

    ret->node[at].server = reader_u64(r);
    host = reader_slice(r, sizeof ret->node[at].host - 1);
    ret->node[at].native_port = reader_u16(r);
    ret->node[at].http_port = reader_u16(r);
    up = reader_u8(r);
    if (up > 1)
        return message_out_of_range("TOPOLOGY_OK", "up", up);
    if (memchr(host.data, 0, host.size) != NULL)
        return message_out_of_range("TOPOLOGY_OK", "a byte of a host's name", 0);
    memcpy(ret->node[at].host, host.data, host.size);
    ret->node[at].host[host.size] = '\0';
    ret->node[at].up = up == 1;
    return ERR_OK;
}

enum err message_get_topology(const void *bytes, size_t size, struct message_topology *ret)
{
    struct reader r = reader_on(bytes, size);

    ret->nodes = reader_u32(&r);
    if (ret->nodes > TOPOLOGY_NODES_MAX)
        return message_out_of_range("TOPOLOGY_OK", "number of nodes", ret->nodes);
    for (uint32_t i = 0; i < ret->nodes; i++) {
        enum err err = get_topology_node(&r, ret, i);

        if (err != ERR_OK)
            return err;
    }
    ret->shards = reader_u32(&r);
    if (ret->shards > TOPOLOGY_SHARDS_MAX)
        return message_out_of_range("TOPOLOGY_OK", "number of shards", ret->shards);
    for (uint32_t i = 0; i < ret->shards; i++)
        ret->leader[i] = reader_u64(&r);
    if (!reader_done(&r))
        return message_malformed("TOPOLOGY_OK", size);
    return ERR_OK;
}

/* ---- DECLARE ------------------------------------------------------------------------------- */

void message_put_declare(const struct message_declare *message, struct bytes *out)
{
    CHECK(message->count <= FIELD_COUNT_MAX);

    bytes_put_string(out, message->table_key.data, message->table_key.size);
    bytes_put_u32(out, message->count);
    for (uint32_t i = 0; i < message->count; i++) {
        bytes_put_string(out, message->fields[i].name.data, message->fields[i].name.size);
        bytes_put_u8(out, message->fields[i].type);
    }
}

static enum err get_types(const void *bytes, size_t size, uint8_t type_min,
                          struct message_declare *ret)
{
    struct reader r = reader_on(bytes, size);

    ret->table_key = reader_slice(&r, KEY_SIZE_MAX);
    ret->count = reader_u32(&r);
    if (ret->count > FIELD_COUNT_MAX)
        return message_out_of_range("DECLARE", "number of fields", ret->count);
    for (uint32_t i = 0; i < ret->count; i++) {
        struct message_declare_field *field = &ret->fields[i];

        field->name = reader_slice(&r, NAME_SIZE_MAX);
        field->type = reader_u8(&r);
        if (r.bad)
            break;
        if (field->name.size == 0)
            return message_out_of_range("DECLARE", "size of a field's name", 0);
        if (field->type < type_min || field->type >= FIELD_TYPE_END)
            return message_out_of_range("DECLARE", "type", field->type);
    }
    if (!reader_done(&r))
        return message_malformed("DECLARE", size);
    if (!key_is_table(ret->table_key))
        return err_set(ERR_INVALID, "DECLARE frame: %zu bytes that are not a table key",
                       ret->table_key.size);
    return ERR_OK;
}

enum err message_get_declare(const void *bytes, size_t size, struct message_declare *ret)
{
    return get_types(bytes, size, FIELD_FLOAT, ret);
}

enum err message_get_lookup(const void *bytes, size_t size, struct message_declare *ret)
{
    return get_types(bytes, size, 0, ret);
}

/* ---- DELETE -------------------------------------------------------------------------------- */

/* These are bits in the number of the shard. */
#define DELETE_FENCED  UINT32_C(0x80000000)
#define DELETE_LOCAL   UINT32_C(0x40000000)
#define DELETE_REMOVAL UINT32_C(0x20000000)
#define DELETE_RECEIPT UINT32_C(0x10000000)

void message_put_delete(const struct message_delete *message, struct bytes *out)
{
    bytes_put_u32(out, message->shard | (message->fence.producer != 0 ? DELETE_FENCED : 0) |
                           (message->is_local ? DELETE_LOCAL : 0) |
                           (message->is_removal ? DELETE_REMOVAL : 0) |
                           (message->receipt.source != 0 ? DELETE_RECEIPT : 0));
    if (message->fence.producer != 0) {
        bytes_put_u64(out, message->fence.producer);
        bytes_put_u32(out, message->fence.epoch);
        bytes_put_u64(out, message->fence.sequence);
    }
    if (message->receipt.source == 0) {
        bytes_put(out, message->tombstone.data, message->tombstone.size);
        return;
    }
    bytes_put_u64(out, message->receipt.source);
    bytes_put_u64(out, message->receipt.index);
    bytes_put_u64(out, (uint64_t)message->receipt.time_ns);
}

static enum err get_receipt(struct reader *reader, size_t size, struct message_delete *message)
{
    message->shard -= DELETE_RECEIPT;
    message->tombstone = (struct slice){"", 0};
    message->receipt.source = reader_u64(reader);
    message->receipt.index = reader_u64(reader);
    message->receipt.time_ns = (int64_t)reader_u64(reader);
    if (!reader_done(reader) || message->receipt.source == 0 || message->fence.producer == 0 ||
        message->is_local || message->is_removal)
        return message_malformed("DELETE", size);
    return ERR_OK;
}

static enum err check_removal(const struct message_delete *message)
{
    struct removal removal;
    enum err err = removal_get(message->tombstone, &removal);

    if (err == ERR_OK &&
        (message->fence.producer == 0 || message->is_local ||
         !tombstone_is_wide(&removal.tombstone) || removal.tombstone.choice.size > 0))
        return message_malformed("DELETE", message->tombstone.size);
    return err;
}

enum err message_get_delete(const void *bytes, size_t size, struct message_delete *ret)
{
    struct reader r = reader_on(bytes, size);
    struct tombstone tombstone;

    ret->shard = reader_u32(&r);
    ret->is_local = (ret->shard & DELETE_LOCAL) != 0;
    ret->is_removal = (ret->shard & DELETE_REMOVAL) != 0;
    ret->shard &= ~(DELETE_LOCAL | DELETE_REMOVAL);
    ret->fence = (struct message_fence){0};
    if (ret->shard & DELETE_FENCED) {
        ret->shard -= DELETE_FENCED;
        ret->fence.producer = reader_u64(&r);
        ret->fence.epoch = reader_u32(&r);
        ret->fence.sequence = reader_u64(&r);
        r.bad |= ret->fence.producer == 0;
    }
    if (r.bad)
        return message_malformed("DELETE", size);
    ret->receipt = (struct message_receipt){0};
    if (ret->shard & DELETE_RECEIPT)
        return get_receipt(&r, size, ret);
    ret->tombstone = (struct slice){(const char *)r.at, reader_left(&r)};
    return ret->is_removal ? check_removal(ret) : keyed_rows_get(ret->tombstone, &tombstone, &r);
}

/* ---- WRITE --------------------------------------------------------------------------------- */

void message_put_write_ok(const struct message_write_ok *message, struct bytes *out)
{
    bytes_put_u32(out, message->shard);
    bytes_put_u64(out, message->sequence);
    bytes_put_u64(out, message->index);
    bytes_put_u32(out, message->rows);
    bytes_put_u8(out, message->duplicate);
    bytes_put_u32(out, message->id_count);
    bytes_put(out, message->ids, (size_t)message->id_count * sizeof(uint32_t));
    if (message->time.clock != 0) {
        bytes_put_u64(out, message->time.clock);
        bytes_put_u64(out, message->time.ms);
    }
}

enum err message_get_write_ok(const void *bytes, size_t size, struct message_write_ok *ret)
{
    struct reader r = reader_on(bytes, size);
    uint8_t duplicate;

    ret->shard = reader_u32(&r);
    ret->sequence = reader_u64(&r);
    ret->index = reader_u64(&r);
    ret->rows = reader_u32(&r);
    duplicate = reader_u8(&r);
    ret->id_count = reader_u32(&r);
    ret->ids = take_ids(&r, ret->id_count);
    ret->time = (struct leader_time){0};
    if (reader_left(&r) > 0) {
        ret->time.clock = reader_u64(&r);
        ret->time.ms = reader_u64(&r);
        r.bad |= ret->time.clock == 0;
    }
    if (!reader_done(&r))
        return message_malformed("WRITE_OK", size);
    if (duplicate > 1)
        return message_out_of_range("WRITE_OK", "duplicate", duplicate);
    ret->duplicate = duplicate == 1;
    return ERR_OK;
}

/* ---- Databases ------------------------------------------------------------------------------ */

void message_put_database(const struct message_database *message, struct bytes *out)
{
    bytes_put_u8(out, message->op);
    bytes_put_u8(out, message->sets_retention || message->with_policies);
    bytes_put_u64(out, message->retention_ns);
    bytes_put_u8(out, message->sets_bytes);
    bytes_put_u64(out, message->retention_bytes);
    bytes_put_u8(out, message->sets_series);
    bytes_put_u64(out, message->series_max);
    bytes_put_string(out, message->name.data, message->name.size);
    if (!message->sets_default && message->first_policy.size == 0)
        return;
    bytes_put_u8(out, message->sets_default);
    bytes_put_string(out, message->first_policy.size > 0 ? message->first_policy.data : "",
                     message->first_policy.size);
}

enum err message_get_database(const void *bytes, size_t size, struct message_database *ret)
{
    struct reader r = reader_on(bytes, size);

    ret->op = reader_u8(&r);
    ret->sets_retention = reader_bool(&r);
    ret->retention_ns = reader_u64(&r);
    ret->sets_bytes = reader_bool(&r);
    ret->retention_bytes = reader_u64(&r);
    ret->sets_series = reader_bool(&r);
    ret->series_max = reader_u64(&r);
    ret->name = reader_slice(&r, NAME_SIZE_MAX);
    ret->with_policies = ret->op == DATABASE_LIST && ret->sets_retention;
    ret->sets_default = false;
    ret->first_policy = (struct slice){"", 0};
    if (reader_left(&r) > 0) {
        ret->sets_default = reader_bool(&r);
        ret->first_policy = reader_slice(&r, NAME_SIZE_MAX);
        r.bad |= !ret->sets_default && ret->first_policy.size == 0;
    }
    if (!reader_done(&r) || !policy_is_name(ret->first_policy))
        return message_malformed("DATABASE", size);
    if (ret->op < DATABASE_CREATE || ret->op > DATABASE_LIST)
        return message_out_of_range("DATABASE", "op", ret->op);
    if ((ret->name.size == 0) != (ret->op == DATABASE_LIST))
        return message_out_of_range("DATABASE", "size of the name", ret->name.size);
    if (memchr(ret->name.data, 0, ret->name.size) != NULL)
        return message_out_of_range("DATABASE", "a byte of the name", 0);
    return ERR_OK;
}

void message_put_database_info(const struct message_database_info *info, struct bytes *out)
{
    /* No name is empty, so an empty one announces the state of policies. */
    if (info->policies.moved || info->policies.first.size > 0) {
        bytes_put_string(out, "", 0);
        policy_put(&info->policies, out);
    }
    bytes_put_string(out, info->name.data, info->name.size);
    bytes_put_u64(out, info->retention_ns);
    bytes_put_u64(out, info->retention_bytes);
    bytes_put_u64(out, info->series_max);
    bytes_put_u64(out, info->window_ns);
}

enum err message_get_database_info(const void *bytes, size_t size, size_t *at,
                                   struct message_database_info *ret)
{
    struct reader r;

    if (*at >= size)
        return ERR_END;
    r = reader_on((const uint8_t *)bytes + *at, size - *at);
    ret->name = reader_slice(&r, NAME_SIZE_MAX);
    ret->policies = (struct policy_state){0};
    if (ret->name.size == 0) {
        policy_get(&r, &ret->policies);
        ret->name = reader_slice(&r, NAME_SIZE_MAX);
    }
    ret->retention_ns = reader_u64(&r);
    ret->retention_bytes = reader_u64(&r);
    ret->series_max = reader_u64(&r);
    ret->window_ns = reader_u64(&r);
    if (r.bad || ret->name.size == 0)
        return message_malformed("DATABASE_OK", size);
    *at = size - reader_left(&r);
    return ERR_OK;
}

/* ---- Single rows ---------------------------------------------------------------------------- */

void message_put_use(const struct message_use *use, struct bytes *out)
{
    bytes_put_string(out, use->database.data, use->database.size);
    bytes_put_string(out, use->precision.data, use->precision.size);
}

enum err message_get_use(const void *payload, size_t size, struct message_use *ret_use)
{
    struct reader reader = reader_on(payload, size);
    struct message_use use;

    use.database = reader_slice(&reader, size);
    use.precision = reader_slice(&reader, size);
    if (!reader_done(&reader))
        return err_set(ERR_INVALID,
                       "USE of %zu bytes: expected two strings, database and precision", size);
    if (use.database.size == 0 || use.database.size > NAME_SIZE_MAX ||
        memchr(use.database.data, '\0', use.database.size) != NULL)
        return err_set(ERR_INVALID, "USE of database \"%s\": expected 1 to %d bytes without NUL",
                       quote(use.database).text, (int)NAME_SIZE_MAX);
    if (line_time_unit(use.precision.data, use.precision.size) == 0)
        return err_set(ERR_INVALID, "USE with precision \"%s\": expected ns, us, ms, s, m or h",
                       quote(use.precision).text);
    *ret_use = use;
    return ERR_OK;
}
