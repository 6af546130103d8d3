#include "client/common/protocol/config_wire.h"

#include <stdlib.h>

#include "client/common/protocol/frame.h"

static bool has_report(unsigned op)
{
    return op == CONFIG_FLOWS || op == CONFIG_BACKUP || op == CONFIG_CENTER ||
           op == CONFIG_SAVE_FILES || op == CONFIG_REWRITE;
}

void config_wire_put_request(const struct config_request *request, struct bytes *out)
{
    bytes_put_u8(out, request->op);
    bytes_put_u8(out, request->flags);
    bytes_put_slice(out, request->prefix);
    bytes_put_u32(out, request->count);
    for (uint32_t i = 0; i < request->count; i++) {
        const struct config_edit *item = &request->edits[i];

        bytes_put_slice(out, item->edit.name);
        bytes_put_u64(out, item->base);
        bytes_put_u8(out, item->edit.drop);
        bytes_put_slice(out, item->edit.body);
    }
    if (has_report(request->op))
        bytes_put_slice(out, request->report);
}

static enum err malformed(void)
{
    return err_set(ERR_INVALID, "malformed CONFIG request");
}

static enum err get_edit(struct reader *reader, struct config_edit *edits, uint32_t at)
{
    struct document_edit *edit = &edits[at].edit;

    edit->name = reader_slice(reader, FRAME_PAYLOAD_MAX);
    edits[at].base = reader_u64(reader);
    edit->drop = reader_bool(reader);
    edit->body = reader_slice(reader, edit->drop ? 0 : FRAME_PAYLOAD_MAX);
    for (uint32_t i = 0; i < at; i++)
        reader->bad |= slice_equal(edits[i].edit.name, edit->name);
    if (reader->bad)
        return malformed();
    return documents_check(&(struct documents){0},
                           &(struct documents_change){.edits = edit, .count = 1});
}

enum err config_wire_get_request(struct slice bytes, struct config_request *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct config_request request = {0};
    enum err err = ERR_OK;

    request.op = reader_u8(&reader);
    request.flags = reader_u8(&reader);
    request.prefix = reader_slice(&reader, DOCUMENT_NAME_MAX);
    request.count = reader_u32(&reader);
    if (request.op < CONFIG_READ || request.op > CONFIG_REWRITE || request.op == CONFIG_RETIRED ||
        request.flags > CONFIG_FLAGS || request.count > DOCUMENTS_COUNT_MAX)
        return malformed();
    request.edits = calloc(request.count + 1, sizeof *request.edits);
    if (request.edits == NULL)
        return err_set(ERR_NO_MEMORY, "a CONFIG request");
    for (uint32_t i = 0; i < request.count && err == ERR_OK; i++)
        err = get_edit(&reader, request.edits, i);
    if (has_report(request.op))
        request.report = reader_slice(&reader, FRAME_PAYLOAD_MAX);
    if (err == ERR_OK && !reader_done(&reader))
        err = malformed();
    if (err == ERR_OK)
        *ret = request;
    else
        free(request.edits);
    return err;
}

void config_wire_put_outcome(const struct config_outcome *outcome, struct bytes *out)
{
    bytes_put_u8(out, outcome->result);
    bytes_put_u64(out, outcome->version);
    bytes_put_u8(out, outcome->demands);
    bytes_put_slice(out, outcome->settings);
}

enum err config_wire_get_outcome(struct slice bytes, struct config_outcome *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct config_outcome outcome;

    outcome.result = reader_u8(&reader);
    outcome.version = reader_u64(&reader);
    outcome.demands = reader_u8(&reader);
    outcome.settings = reader_slice(&reader, FRAME_PAYLOAD_MAX);
    if (!reader_done(&reader) || outcome.result > CONFIG_CONFLICT)
        return err_set(ERR_INVALID, "malformed response to CONFIG");
    *ret = outcome;
    return ERR_OK;
}

void config_wire_put_listing(const struct config_listing *listing, struct bytes *out)
{
    bytes_put_u64(out, listing->barrier);
    bytes_put_u8(out, listing->barrier_is_undo);
    documents_put(&listing->documents, out);
}

enum err config_wire_get_listing(struct slice bytes, struct config_listing *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct config_listing listing = {0};
    enum err err;

    listing.barrier = reader_u64(&reader);
    listing.barrier_is_undo = reader_bool(&reader);
    err = documents_get((struct slice){(const char *)reader.at, reader_left(&reader)},
                        &listing.documents);
    if (err == ERR_OK)
        *ret = listing;
    return err;
}

void config_wire_erase_listing(struct config_listing *listing)
{
    uint32_t count;
    const struct document *secrets =
        documents_with_prefix(&listing->documents, DOCUMENT_SECRETS, &count);

    for (uint32_t i = 0; i < count; i++)
        explicit_bzero(secrets[i].body->bytes, secrets[i].body->size);
    documents_fini(&listing->documents);
}
