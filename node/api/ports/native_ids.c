#include "node/api/ports/native_ids.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "client/common/protocol/message.h"
#include "node/worker/old_ids.h"
#include "node/worker/worker.h"
#include "storage/base/buf.h"
#include "storage/block/block_reader.h"

enum { RETRY_MS = 50 };

bool native_ids_can_forget(struct native_ids_client client)
{
    return client.level >= LEVEL_FORGETTING || client.is_uplink;
}

static bool may_be_stale(struct native_ids_client client)
{
    return client.level < LEVEL_CONNECTION_IDS && !client.is_uplink && client.epoch > 1;
}

bool native_ids_are_told(struct native_ids_client client)
{
    return native_ids_can_forget(client) && !may_be_stale(client);
}

static bool has_ids(const struct buf *entry)
{
    struct block_header header;

    if (entry->size < sizeof(struct entry_header) + sizeof header)
        return false;
    memcpy(&header, entry->bytes + sizeof(struct entry_header), sizeof header);
    return header.known > 0;
}

/* A new site has none, even before its meta group has said so. */
static bool has_old_ids(const struct node *node)
{
    return old_ids_are_kept() && !atomic_load(&node->founding.active);
}

/* List all IDs of the block as forgotten (client/common/protocol/forgotten_ids.h). */
static enum err list_ids(struct write_request *request)
{
    struct block_view view;

    if (block_view(request->entry->bytes + sizeof(struct entry_header),
                   request->entry->size - sizeof(struct entry_header), true, &view) != ERR_OK)
        return err_wrap(ERR_INVALID, "shard %u: write of %u bytes", request->shard,
                        request->entry->size);
    request->ids = malloc(view.header.known * sizeof *request->ids);
    if (request->ids == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to list %u series", view.header.known);
    block_view_ids(&view, 0, view.header.known, request->ids);
    for (uint32_t i = 0; i < view.header.known; i++) {
        if (i == 0 || request->ids[i] != request->ids[request->id_count - 1])
            request->ids[request->id_count++] = request->ids[i];
    }
    request->route.answer.reason = REASON_FORGOTTEN;
    return err_set(ERR_NOT_FOUND, "shard %u needs the keys of this batch's series", request->shard);
}

bool native_ids_check(struct native_ids_client client, struct write_request *request)
{
    enum err err;

    if (native_ids_are_told(client) || !has_ids(request->entry))
        return true;
    if (native_ids_can_forget(client)) {
        err = list_ids(request);
    } else if (may_be_stale(client) && !has_old_ids(request->route.origin->node)) {
        err = err_set(ERR_NOT_FOUND,
                      "this writer uses series IDs that the site may not have assigned, as after "
                      "it was made anew or restored; restart the writer, or upgrade its library");
    } else {
        old_ids_note_use(worker_now_ms());
        return true;
    }
    answer_set(&request->route.answer, err, 0, err == ERR_NO_MEMORY ? RETRY_MS : 0);
    return false;
}
