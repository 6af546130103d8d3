#include "client/common/protocol/registry_wire.h"

#include <string.h>

enum { FLAG_FIRST = 1, FLAG_SHARED = 2, FLAGS_END = 4 };

static struct slice get_hops(struct reader *reader)
{
    struct slice hops = reader_slice(reader, REGISTRY_HOPS_MAX * sizeof(struct registry_hop));

    reader->bad |= hops.size % sizeof(struct registry_hop) != 0;
    return hops;
}

const char *registry_wire_state_name(enum registry_state state)
{
    static const char *const names[REGISTRY_STATE_END] = {"active", "superseded", "refused",
                                                          "clone", "cycle"};

    return names[state];
}

/* ---- Sources ------------------------------------------------------------------------------- */

void registry_wire_put_source(const struct registry_source *source, struct bytes *out)
{
    const struct slice texts[] = {source->into,     source->tag,     source->name,
                                  source->database, source->host,    source->table,
                                  source->field,    source->storage, source->hops};
    const uint64_t numbers[] = {
        source->installation, source->origin, source->counter,          source->nonce,
        source->previous,     source->token,  source->incarnation,      source->id,
        source->takeover,     source->parent, (uint64_t)source->seen_ns};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        bytes_put_slice(out, texts[i]);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        bytes_put_varint(out, numbers[i]);
    bytes_put_u8(out, (uint8_t)source->state);
    bytes_put_u8(out, (uint8_t)(source->is_first * FLAG_FIRST | source->is_shared * FLAG_SHARED));
}

void registry_wire_get_source(struct reader *reader, struct registry_source *ret)
{
    uint64_t *numbers[] = {&ret->installation, &ret->origin, &ret->counter,     &ret->nonce,
                           &ret->previous,     &ret->token,  &ret->incarnation, &ret->id,
                           &ret->takeover,     &ret->parent};
    unsigned state, flags;

    ret->into = reader_text(reader, 0, NAME_SIZE_MAX);
    ret->tag = reader_text(reader, 0, REGISTRY_TAG_MAX);
    ret->name = reader_text(reader, 0, REGISTRY_NAME_MAX);
    ret->database = reader_text(reader, 0, NAME_SIZE_MAX);
    ret->host = reader_text(reader, 0, REGISTRY_NAME_MAX);
    ret->table = reader_text(reader, 0, NAME_SIZE_MAX);
    ret->field = reader_text(reader, 0, NAME_SIZE_MAX);
    ret->storage = reader_text(reader, 0, NAME_SIZE_MAX);
    ret->hops = get_hops(reader);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        *numbers[i] = reader_varint(reader);
    ret->seen_ns = (int64_t)reader_varint(reader);
    state = reader_u8(reader);
    flags = reader_u8(reader);
    reader->bad |= state >= REGISTRY_STATE_END || flags >= FLAGS_END || ret->into.size == 0 ||
                   ret->counter == 0 || ret->nonce == 0 || ret->seen_ns < 0;
    ret->state = reader->bad ? REGISTRY_ACTIVE : (enum registry_state)state;
    ret->is_first = (flags & FLAG_FIRST) != 0;
    ret->is_shared = (flags & FLAG_SHARED) != 0;
}

/* ---- Requests ------------------------------------------------------------------------------ */

void registry_wire_put_request(const struct registry_request *request, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)request->op);
    if (request->op == REGISTRY_GET || request->op == REGISTRY_SET) {
        bytes_put_slice(out, request->database);
        bytes_put_slice(out, request->name);
        bytes_put_slice(out, request->tables);
        bytes_put_u64(out, request->version);
        bytes_put_slice(out, request->state);
    } else if (request->op == REGISTRY_CLAIM) {
        registry_wire_put_source(&request->source, out);
        bytes_put_u8(out, request->insists);
    } else if (request->op == REGISTRY_LIST) {
        bytes_put_slice(out, request->database);
    } else {
        bytes_put_u64(out, request->id);
    }
}

static void get_uplink(struct reader *reader, struct registry_request *request)
{
    struct reader tables;

    request->database = reader_text(reader, 0, NAME_SIZE_MAX);
    request->name = reader_text(reader, 0, REGISTRY_NAME_MAX);
    request->tables = reader_slice(reader, REGISTRY_TABLES_SIZE_MAX);
    request->version = reader_u64(reader);
    request->state = reader_slice(reader, REGISTRY_STATE_MAX);
    tables = reader_on(request->tables.data, request->tables.size);
    while (reader_left(&tables) > 0)
        (void)reader_text(&tables, 0, NAME_SIZE_MAX);
    reader->bad |= tables.bad || request->database.size == 0 || request->name.size == 0;
}

enum err registry_wire_get_request(struct slice bytes, struct registry_request *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct registry_request request = {.database = {"", 0}};
    unsigned op = reader_u8(&reader);

    if (op == 0 || op >= REGISTRY_OP_END)
        return err_set(ERR_INVALID, "REGISTRY: unknown operation %u", op);
    request.op = (enum registry_op)op;
    if (op == REGISTRY_GET || op == REGISTRY_SET) {
        get_uplink(&reader, &request);
    } else if (op == REGISTRY_CLAIM) {
        registry_wire_get_source(&reader, &request.source);
        request.insists = reader_bool(&reader);
    } else if (op == REGISTRY_LIST) {
        request.database = reader_text(&reader, 0, NAME_SIZE_MAX);
    } else {
        request.id = reader_u64(&reader);
    }
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "REGISTRY: malformed request of %zu bytes", bytes.size);
    *ret = request;
    return ERR_OK;
}

/* ---- Views --------------------------------------------------------------------------------- */

void registry_wire_put_view(const struct registry_view *view, struct bytes *out)
{
    bytes_put_u64(out, view->installation);
    bytes_put_u64(out, view->place);
    bytes_put_u64(out, view->incarnation);
    bytes_put_u8(out, view->exists);
    bytes_put_u8(out, view->conflict);
    bytes_put_u64(out, view->version);
    bytes_put_slice(out, view->state);
    bytes_put_u32(out, view->missing_count);
    bytes_put_slice(out, view->missing);
    bytes_put_slice(out, view->upstream);
}

enum err registry_wire_get_view(struct slice bytes, struct registry_view *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct registry_view view;

    view.installation = reader_u64(&reader);
    view.place = reader_u64(&reader);
    view.incarnation = reader_u64(&reader);
    view.exists = reader_bool(&reader);
    view.conflict = reader_bool(&reader);
    view.version = reader_u64(&reader);
    view.state = reader_slice(&reader, REGISTRY_STATE_MAX);
    view.missing_count = reader_u32(&reader);
    view.missing = reader_text(&reader, 0, NAME_SIZE_MAX);
    view.upstream = get_hops(&reader);
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "REGISTRY: malformed response of %zu bytes", bytes.size);
    *ret = view;
    return ERR_OK;
}
